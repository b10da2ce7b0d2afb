//! The operations of a multi in JSON.

use quorate_json::{Encoding, Mode, acl::AclEntryDocument};
use serde::Deserialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::problem::Problem;
use crate::representation::SentData;

/// One operation of a multi.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(tag = "op", rename_all = "snake_case")]
#[schema(as = Operation)]
pub(crate) enum Operation {
    /// Check a condition. If it does not hold, no operation of the multi is applied.
    Check(Check),
    /// Create a znode.
    Create(Create),
    /// Set a znode's data.
    Set(Set),
    /// Delete a znode that has no children.
    Delete(Delete),
    /// Replace a znode's ACL.
    SetAcl(SetAcl),
    /// Read data and stat.
    Get(Target),
    /// Read the stat. A missing znode is a result, not an error.
    Exists(Target),
    /// List children.
    Children(Children),
    /// Read the ACL.
    GetAcl(Target),
}

impl Operation {
    /// Parses one element of the list of operations.
    pub(crate) fn parse(element: &RawValue) -> Result<Operation, Problem> {
        serde_json::from_str(element.get())
            .map_err(|error| Problem::bad_arguments(format!("invalid operation: {error}")))
    }
}

/// A condition on a znode. Default: the znode exists.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = CheckOperation)]
pub(crate) struct Check {
    /// The znode.
    #[schema(example = "/app/lock")]
    pub(super) path: String,
    /// Expected `version`.
    pub(super) version: Option<i32>,
    /// Expected `mzxid`, in hexadecimal or in decimal.
    #[schema(example = "0x100000002", pattern = "^(0x[0-9a-fA-F]{1,16}|[0-9]{1,20})$")]
    pub(super) mzxid: Option<String>,
    /// The znode does not exist.
    #[serde(default)]
    pub(super) not_exists: bool,
}

/// Creates a znode.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = CreateOperation)]
pub(crate) struct Create {
    /// Path of the new znode. A sequential mode appends digits to the path, which may then end with `/`.
    #[schema(example = "/app/jobs/job-")]
    pub(super) path: String,
    /// The data: text in the given `encoding`, or null for null data, which is the default. Any other JSON value is
    /// stored as JSON text.
    #[serde(default)]
    #[schema(value_type = Value)]
    pub(super) data: SentData,
    /// Encoding of `data`.
    #[serde(default)]
    pub(super) encoding: Encoding,
    /// Kind of znode.
    #[serde(default)]
    pub(super) mode: Mode,
    /// For the TTL modes: the znode is deleted after this number of milliseconds without children and changes.
    #[schema(minimum = 1, maximum = 1_099_511_627_775_u64, example = 60_000)]
    pub(super) ttl_ms: Option<u64>,
    /// ACL of the znode. Default: the parent's ACL if the parent is private or in a protected subtree, and otherwise
    /// all permissions for all callers.
    pub(super) acl: Option<Vec<AclEntryDocument>>,
    /// Create missing ancestors too.
    #[serde(default)]
    pub(super) parents: bool,
}

/// Sets a znode's data.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = SetOperation)]
pub(crate) struct Set {
    /// The znode.
    #[schema(example = "/app/config")]
    pub(super) path: String,
    /// The data: text in the given `encoding`, or null for null data. Any other JSON value is stored as JSON text.
    #[schema(value_type = Value)]
    pub(super) data: SentData,
    /// Encoding of `data`.
    #[serde(default)]
    pub(super) encoding: Encoding,
    /// Expected `version`.
    #[schema(example = 3)]
    pub(super) version: Option<i32>,
    /// Expected `mzxid`, in hexadecimal or in decimal.
    #[schema(example = "0x100000002", pattern = "^(0x[0-9a-fA-F]{1,16}|[0-9]{1,20})$")]
    pub(super) mzxid: Option<String>,
    /// Create the znode if it does not exist: persistent, with all permissions for all callers. Not with `version` or
    /// `mzxid`.
    #[serde(default)]
    pub(super) upsert: bool,
}

/// Deletes a znode.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = DeleteOperation)]
pub(crate) struct Delete {
    /// The znode.
    #[schema(example = "/app/old")]
    pub(super) path: String,
    /// Expected `version`.
    #[schema(example = 3)]
    pub(super) version: Option<i32>,
    /// Expected `mzxid`, in hexadecimal or in decimal.
    #[schema(example = "0x100000002", pattern = "^(0x[0-9a-fA-F]{1,16}|[0-9]{1,20})$")]
    pub(super) mzxid: Option<String>,
}

/// Replaces a znode's ACL.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = SetAclOperation)]
pub(crate) struct SetAcl {
    /// The znode.
    #[schema(example = "/app/config")]
    pub(super) path: String,
    /// All entries of the new ACL.
    pub(super) acl: Vec<AclEntryDocument>,
    /// Expected `aversion`.
    #[schema(example = 0)]
    pub(super) aversion: Option<i32>,
}

/// Reads a znode.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ReadOperation)]
pub(crate) struct Target {
    /// The znode.
    #[schema(example = "/app/config")]
    pub(super) path: String,
}

/// Lists the children of a znode.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ChildrenOperation)]
pub(crate) struct Children {
    /// The parent.
    #[schema(example = "/app")]
    pub(super) path: String,
    /// Maximum number of children.
    #[schema(minimum = 1, maximum = 10_000, example = 100)]
    pub(super) limit: Option<u32>,
    /// Start of the page: the `next_page_token` of the previous page.
    pub(super) page_token: Option<String>,
    /// Details of each child besides its name: `stat`, `data`, or `stat,data`.
    #[schema(pattern = "^(stat|data)(,(stat|data))*$", example = "stat,data")]
    pub(super) with: Option<String>,
}
