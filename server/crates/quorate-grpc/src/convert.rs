//! Converts protobuf messages to [`quorate_types`], and back. Only the form of requests is checked here, not whether
//! the replicated state allows them. Data is never copied.
//!
//! This file has what several kinds of messages share: refusals, paths, stats and ACLs.

pub(crate) mod history;
mod members;
mod read;
mod reply;
mod sessions;
mod tenant;
#[cfg(test)]
mod tests;
mod watch;
mod write;

pub(super) use members::{
    members, members_response, parse_server_id, public_address, reconfigure, reconfigure_response, transfer_leadership,
    transfer_response,
};
pub(super) use quorate_net::internal_errors::unexpected_reply;
pub(super) use read::{
    check_access, count_descendants, exists, get, get_acl, get_ephemerals, get_size, list_changes, list_children,
    multi_read, search, stream_tree, sync,
};
pub(super) use reply::{ReplyContext, channel_result, response};
pub(super) use sessions::{end_session, end_session_response, list_sessions, list_sessions_response};
pub(super) use tenant::{
    create_tenant, delete_tenant, delete_tenant_response, get_tenant, get_tenant_response, list_tenants,
    list_tenants_response, revoke_tokens, revoke_tokens_response, update_tenant,
};
pub(super) use watch::{create_watch, watch_item, watch_item_content};
pub(super) use write::{create, delete, multi, set_acl, set_data};

use std::borrow::Cow;

use quorate_proto::v1;
use quorate_runtime::telemetry::span::Span;
use quorate_types::limits::{ACL_ENTRIES_MAX, ACL_ID_BYTES_MAX, MULTI_OPS_MAX};
use quorate_types::{Acl, AclEntry, Code, Error, NodeKind, Op, Path, Perms, Role, Stat, TreeNode};

/// A parsed operation, and its options, which [`Call::build_request`](super::options::Call::build_request) evaluates.
#[derive(Debug, PartialEq)]
pub(super) struct ParsedRequest {
    pub(super) op: Op,
    pub(super) options: Option<v1::RequestOptions>,
}

impl ParsedRequest {
    pub(super) fn new(op: impl Into<Op>, options: Option<v1::RequestOptions>) -> ParsedRequest {
        ParsedRequest { op: op.into(), options }
    }

    /// Starts a span of this server if the caller's trace is sampled.
    pub(super) fn span(&self) -> Option<Span> {
        Span::begin(&self.options.as_ref()?.traceparent)
    }
}

pub(super) fn parse_path(path: String) -> Result<Path, Refusal> {
    Path::new(path).map_err(|error| Refusal::new("path", Code::InvalidPath, error.to_string()))
}

/// Converts the operations of a Multi or MultiRead. Errors name the index of the operation.
fn convert_operations<T, Converted>(
    operations: Vec<T>,
    convert: impl Fn(T) -> Result<Converted, Refusal>,
) -> Result<Vec<Converted>, Refusal> {
    if operations.len() > MULTI_OPS_MAX {
        let detail = format!("{} elements, more than the maximum of {MULTI_OPS_MAX}", operations.len());
        return Err(Refusal::new("operations", Code::TooLarge, detail));
    }
    operations
        .into_iter()
        .enumerate()
        .map(|(index, operation)| {
            convert(operation).map_err(|refusal| refusal.within(format_args!("operations[{index}]")))
        })
        .collect()
}

/// Rejects options of an operation in a Multi or MultiRead. Only the whole request has options.
fn reject_options(options: Option<v1::RequestOptions>) -> Result<(), Refusal> {
    match options {
        None => Ok(()),
        Some(_) => Err(Refusal::bad("options", "only allowed for the whole request, not for one operation")),
    }
}

/// The error for a request that does not reach the replica, because it is malformed or exceeds a limit.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Refusal {
    /// Path of the field in the request, for example `operations[3].create.mode`. Empty if no field is wrong.
    pub(super) field: Cow<'static, str>,
    pub(super) error: Error,
}

impl Refusal {
    pub(super) fn new(field: &'static str, code: Code, detail: impl Into<String>) -> Refusal {
        Refusal { field: Cow::Borrowed(field), error: Error::new(code, format!("{field}: {}", detail.into())) }
    }

    /// Returns an error that concerns no single field.
    pub(super) fn of_request(error: Error) -> Refusal {
        Refusal { field: Cow::Borrowed(""), error }
    }

    /// Returns a `BAD_ARGUMENTS` error.
    pub(super) fn bad(field: &'static str, detail: impl Into<String>) -> Refusal {
        Refusal::new(field, Code::BadArguments, detail)
    }

    /// Prefixes the field with `outer`, the field that contains the rejected message.
    pub(super) fn within(self, outer: impl std::fmt::Display) -> Refusal {
        let error = Error::new(self.error.code(), format!("{outer}.{}", self.error.detail()));
        Refusal { field: Cow::Owned(format!("{outer}.{}", self.field)), error }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        refusal.error
    }
}

pub(super) fn wire_stat(stat: &Stat) -> v1::Stat {
    let Stat {
        czxid,
        mzxid,
        pzxid,
        ctime_ms,
        mtime_ms,
        version,
        cversion,
        aversion,
        ephemeral_owner,
        data_length,
        num_children,
    } = *stat;
    v1::Stat {
        czxid: czxid.0,
        mzxid: mzxid.0,
        pzxid: pzxid.0,
        ctime_ms,
        mtime_ms,
        version,
        cversion,
        aversion,
        ephemeral_owner: ephemeral_owner.0,
        data_length,
        num_children,
    }
}

/// Converts a client's ACL, and checks its size. The replica checks the schemes and ids.
pub(super) fn acl_entries(acl: v1::Acl) -> Result<Vec<AclEntry>, Refusal> {
    // Instructions are not stored. A request needs at most two.
    let instructions = acl.entries.iter().rev().take(2).filter(|it| it.scheme == "subtree" && it.id != "protected");
    let count = acl.entries.len() - instructions.count();
    if count > ACL_ENTRIES_MAX {
        let detail = format!("{count} entries, more than the maximum of {ACL_ENTRIES_MAX}");
        return Err(Refusal::new("acl", Code::TooLarge, detail));
    }
    acl.entries.into_iter().map(acl_entry).collect()
}

fn acl_entry(entry: v1::AclEntry) -> Result<AclEntry, Refusal> {
    let v1::AclEntry { perms, scheme, id } = entry;
    if scheme.len() + id.len() > ACL_ID_BYTES_MAX {
        let detail = format!("an entry's scheme and id have more than {ACL_ID_BYTES_MAX} bytes");
        return Err(Refusal::new("acl", Code::TooLarge, detail));
    }
    if perms & !Perms::ALL.0 != 0 {
        return Err(Refusal::new("acl", Code::InvalidAcl, format!("{perms:#x} has unknown permission bits")));
    }
    Ok(AclEntry { perms: Perms(perms), scheme, id })
}

/// Returns the default ACL if the client set none.
pub(super) fn acl_entries_or_default(acl: Option<v1::Acl>) -> Result<Vec<AclEntry>, Refusal> {
    acl.map_or_else(|| Ok(Acl::default_entries()), acl_entries)
}

pub(super) fn wire_acl(entries: Vec<AclEntry>) -> v1::Acl {
    let entry = |AclEntry { perms, scheme, id }| v1::AclEntry { perms: perms.0, scheme, id };
    v1::Acl { entries: entries.into_iter().map(entry).collect() }
}

pub(super) fn wire_role(role: Role) -> v1::Role {
    match role {
        Role::Looking => v1::Role::Looking,
        Role::Following => v1::Role::Following,
        Role::Leading => v1::Role::Leading,
        Role::Observing => v1::Role::Observing,
    }
}

/// Converts a znode of a streamed tree to its message.
#[must_use]
pub fn tree_node(node: TreeNode, with_acl: bool, for_copy: bool) -> v1::TreeNode {
    let TreeNode { path, stat, data, acl, kind } = node;
    let kind = if for_copy { kind } else { kind.effective(stat.data_length > 0) };
    let (mode, ttl_ms) = wire_mode(kind);
    v1::TreeNode {
        path,
        stat: Some(wire_stat(&stat)),
        data,
        acl: with_acl.then(|| wire_acl(acl.entries())),
        mode: mode.into(),
        ttl_ms,
    }
}

/// The mode of a znode, and its time to live or 0.
fn wire_mode(kind: NodeKind) -> (v1::CreateMode, u64) {
    match kind {
        NodeKind::Persistent => (v1::CreateMode::Persistent, 0),
        NodeKind::Ephemeral(_) => (v1::CreateMode::Ephemeral, 0),
        NodeKind::Container => (v1::CreateMode::Container, 0),
        NodeKind::Ttl { ttl_ms } => (v1::CreateMode::Ttl, ttl_ms),
    }
}
