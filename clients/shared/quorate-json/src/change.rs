//! The changes in the history of a znode.

use std::borrow::Cow;

use bytes::Bytes;
use quorate_client::{History, ZnodeKind};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{AuthorDocument, Encoding, Hex, StatDocument, Timestamp};

/// A past change of a znode.
#[derive(Serialize, ToSchema)]
#[schema(as = PastChange)]
pub struct ChangeDocument<'a> {
    /// `created`, `changed` or `deleted`.
    #[schema(example = "changed")]
    r#type: &'static str,
    /// The znode.
    #[schema(required = false, example = "/app/color")]
    path: &'a str,
    /// The txn of the change.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// Index of the change within its txn.
    #[schema(example = 0)]
    index: u32,
    /// Time of the txn, on the leader's clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = String, required = false, format = DateTime, example = "2026-11-21T09:10:02.007Z")]
    time: Option<Timestamp>,
    /// Who has made the txn. Null if the servers did not record that: see their setting `record_authors`.
    #[schema(required = false)]
    author: Option<AuthorDocument>,
    /// The kind of the znode: `persistent`, `ephemeral`, `container` or `ttl`. Missing if the server has read the
    /// change from its log at its start.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = String, required = false, example = "persistent")]
    mode: Option<&'static str>,
    /// Whether the txn has also changed znodes that are not at or below the listed path. Missing if it has not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false, example = false)]
    reaches_outside: bool,
    /// The metadata after the change; for a deletion, the last one.
    stat: StatDocument,
    /// The data after the change, in the given `encoding`; null for null data and for a deletion.
    #[schema(value_type = Option<String>, required, example = "blue")]
    data: Option<Cow<'a, str>>,
    /// Encoding of `data`.
    encoding: Encoding,
    /// The data before the change. Null if it was null, or if the server has read the change from its log at its start.
    #[schema(required)]
    previous: Option<PreviousDocument<'a>>,
}

/// The data before a change.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PreviousData)]
pub struct PreviousDocument<'a> {
    /// The data, in the given `encoding`.
    #[schema(value_type = String, example = "green")]
    data: Option<Cow<'a, str>>,
    /// Encoding of `data`.
    encoding: Encoding,
}

impl<'a> PreviousDocument<'a> {
    /// Takes the result of [`crate::data_text`].
    pub fn new((data, encoding): (Option<Cow<'a, str>>, Encoding)) -> PreviousDocument<'a> {
        PreviousDocument { data, encoding }
    }
}

impl<'a> ChangeDocument<'a> {
    /// The change at the position `at` of a page. `data_text` encodes data: see [`crate::data_text`].
    pub fn new(
        page: &'a History,
        at: usize,
        data_text: impl Fn(Option<&'a Bytes>) -> (Option<Cow<'a, str>>, Encoding),
    ) -> ChangeDocument<'a> {
        let change = &page.changes[at];
        let (data, encoding) = data_text(change.data.as_ref());
        let previous = change.previous_data.as_ref().map(|previous| PreviousDocument::new(data_text(Some(previous))));
        ChangeDocument {
            r#type: change.kind.as_str(),
            path: &change.path,
            zxid: Hex(change.zxid),
            index: change.index,
            time: page.times_ms.get(at).copied().map(Timestamp),
            author: page.authors.get(at).and_then(Option::as_ref).map(AuthorDocument::from),
            mode: page.kinds.get(at).copied().flatten().map(ZnodeKind::as_str),
            reaches_outside: page.reaches_outside.get(at) == Some(&true),
            stat: StatDocument::from(&change.stat),
            data,
            encoding,
            previous,
        }
    }
}
