//! The results of a multi in JSON.

use std::borrow::Cow;

use quorate_client::{Error, MultiResult, ReadResult, Stat};
use quorate_json::acl::{self, AclEntryDocument};
use quorate_json::{Encoding, StatDocument};
use serde::Serialize;
use utoipa::ToSchema;

use super::batch::RequestedOperation;
use crate::problem::{FailureDocument, Problem};
use crate::response::Values;
use crate::routes::children::{self, ChildDocument};

/// The result of one operation. Its fields depend on the operation.
#[derive(Default, Serialize, ToSchema)]
#[schema(as = OperationResult)]
pub(crate) struct ResultDocument<'a> {
    /// The type of the operation.
    #[schema(example = "create")]
    op: &'static str,
    /// The path of the znode. For `create`, it includes the digits that a sequential mode has appended.
    #[schema(example = "/app/jobs/job-0000000001")]
    path: &'a str,
    /// The znode's metadata; for a change, the metadata after it. For `exists`: null if the znode does not exist.
    /// Missing for `delete` and `check`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<StatDocument>, required = false)]
    stat: Option<Option<StatDocument>>,
    /// For `set`: `upsert` created the znode.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    created: Option<bool>,
    /// For `delete`: number of deleted znodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    deleted: Option<u32>,
    /// For `get`: the data, in the given `encoding`; null for null data.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, required = false, example = "hello")]
    data: Option<Option<Cow<'a, str>>>,
    /// Encoding of `data`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    encoding: Option<Encoding>,
    /// For `get_acl`: the entries.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    acl: Option<Vec<AclEntryDocument>>,
    /// For `children`: a page of children, ordered by the bytes of their names.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    children: Option<Vec<ChildDocument<'a>>>,
    /// For `children`: start of the next page; null for the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, required = false)]
    next_page_token: Option<Option<String>>,
    /// For a failed read: the error. Then the result has only `op`, `path` and this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    error: Option<FailureDocument>,
}

impl<'a> ResultDocument<'a> {
    /// Describes the result of an applied change.
    pub(super) fn of_change(
        requested: &'a RequestedOperation,
        result: &'a Result<MultiResult, Error>,
    ) -> ResultDocument<'a> {
        let document = ResultDocument { op: requested.op, path: &requested.path, ..ResultDocument::default() };
        match result {
            Ok(MultiResult::Created(created)) => {
                ResultDocument { path: &created.path, stat: stat_field(&created.stat), ..document }
            }
            Ok(MultiResult::Updated(updated)) => {
                ResultDocument { stat: stat_field(&updated.stat), created: Some(updated.created), ..document }
            }
            Ok(MultiResult::AclSet(updated)) => ResultDocument { stat: stat_field(&updated.stat), ..document },
            Ok(MultiResult::Deleted(deleted)) => ResultDocument { deleted: Some(deleted.count), ..document },
            Ok(MultiResult::Checked) => document,
            Err(error) => document.failed(error),
        }
    }

    /// Describes the result of a read.
    pub(super) fn of_read(
        requested: &'a RequestedOperation,
        result: &'a Result<ReadResult, Error>,
        values: &Values,
    ) -> ResultDocument<'a> {
        let document = ResultDocument { op: requested.op, path: &requested.path, ..ResultDocument::default() };
        match result {
            Ok(ReadResult::Znode(znode)) => {
                let (text, encoding) = values.text(znode.data.as_ref());
                ResultDocument { data: Some(text), encoding: Some(encoding), stat: stat_field(&znode.stat), ..document }
            }
            Ok(ReadResult::Existence(existence)) => {
                ResultDocument { stat: Some(existence.stat.as_ref().map(StatDocument::from)), ..document }
            }
            Ok(ReadResult::Acl(found)) => {
                ResultDocument { acl: Some(acl::to_documents(&found.acl)), stat: stat_field(&found.stat), ..document }
            }
            Ok(ReadResult::Children(found)) => {
                let documents =
                    found.children.iter().map(|child| ChildDocument::new(child, requested.child_details, values));
                ResultDocument {
                    children: Some(documents.collect()),
                    next_page_token: Some(children::next_page_token(&requested.path, found)),
                    stat: stat_field(&found.stat),
                    ..document
                }
            }
            Err(error) => document.failed(error),
        }
    }

    fn failed(self, error: &Error) -> ResultDocument<'a> {
        ResultDocument { error: Some(Problem::from(error.clone()).summary()), ..self }
    }
}

/// Returns the field `stat` for a znode that exists.
fn stat_field(stat: &Stat) -> Option<Option<StatDocument>> {
    Some(Some(StatDocument::from(stat)))
}
