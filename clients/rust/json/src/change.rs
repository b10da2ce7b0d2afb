//! The changes in the history of a znode.

use std::borrow::Cow;

use bytes::Bytes;
use quorate_client::Event;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Encoding, Hex, StatDocument};

/// A past change of a znode.
#[derive(Serialize, ToSchema)]
#[schema(as = PastChange)]
pub struct ChangeDocument<'a> {
    /// `created`, `changed` or `deleted`.
    #[schema(example = "changed")]
    r#type: &'static str,
    /// The txn of the change.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// Index of the change within its txn.
    #[schema(example = 0)]
    index: u32,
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
#[derive(Serialize, ToSchema)]
#[schema(as = PreviousData)]
struct PreviousDocument<'a> {
    /// The data, in the given `encoding`.
    #[schema(value_type = String, example = "green")]
    data: Option<Cow<'a, str>>,
    /// Encoding of `data`.
    encoding: Encoding,
}

impl<'a> ChangeDocument<'a> {
    /// `data_text` encodes data: see [`crate::data_text`].
    pub fn new(
        change: &'a Event,
        data_text: impl Fn(Option<&'a Bytes>) -> (Option<Cow<'a, str>>, Encoding),
    ) -> ChangeDocument<'a> {
        let (data, encoding) = data_text(change.data.as_ref());
        let previous = change.previous_data.as_ref().map(|previous| {
            let (data, encoding) = data_text(Some(previous));
            PreviousDocument { data, encoding }
        });
        let (r#type, zxid, stat) = (change.kind.as_str(), Hex(change.zxid), StatDocument::from(&change.stat));
        ChangeDocument { r#type, zxid, index: change.index, stat, data, encoding, previous }
    }
}
