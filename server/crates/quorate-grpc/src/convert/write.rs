//! Converts requests that change the tree.

use bytes::Bytes;
use quorate_net::panics::fail_point;
use quorate_proto::v1;
use quorate_types::limits::{DELETE_TREE_MAX, HIGHEST_DATA_BYTES, TTL_MS_MAX};
use quorate_types::{Code, CreateMode, Path, Precondition, Update, WriteOp, Zxid};

use super::{
    ParsedRequest, Refusal, acl_entries, acl_entries_or_default, convert_operations, parse_path, reject_options,
};

pub(crate) fn create(request: v1::CreateRequest) -> Result<ParsedRequest, Refusal> {
    let (op, options) = create_op(request)?;
    Ok(ParsedRequest::new(Update::Write(op), options))
}

pub(crate) fn set_data(request: v1::SetDataRequest) -> Result<ParsedRequest, Refusal> {
    let (op, options) = set_data_op(request)?;
    Ok(ParsedRequest::new(Update::Write(op), options))
}

pub(crate) fn set_acl(request: v1::SetAclRequest) -> Result<ParsedRequest, Refusal> {
    let (op, options) = set_acl_op(request)?;
    Ok(ParsedRequest::new(Update::Write(op), options))
}

pub(crate) fn delete(request: v1::DeleteRequest) -> Result<ParsedRequest, Refusal> {
    if !request.recursive {
        let (op, options) = delete_op(request)?;
        return Ok(ParsedRequest::new(Update::Write(op), options));
    }
    let v1::DeleteRequest { path, precondition, recursive: _, recursive_max, options } = request;
    if precondition.is_some() {
        return Err(Refusal::bad("precondition", "not allowed with `recursive`"));
    }
    let max = match recursive_max {
        0 => DELETE_TREE_MAX,
        1..=DELETE_TREE_MAX => recursive_max,
        _ => return Err(Refusal::bad("recursive_max", format!("must be at most {DELETE_TREE_MAX}"))),
    };
    Ok(ParsedRequest::new(Update::DeleteTree { path: parse_path(path)?, max }, options))
}

pub(crate) fn multi(request: v1::MultiRequest) -> Result<ParsedRequest, Refusal> {
    let v1::MultiRequest { operations, options } = request;
    Ok(ParsedRequest::new(Update::Multi(convert_operations(operations, write_op)?), options))
}

/// Converts one operation of a Multi.
fn write_op(operation: v1::MultiOperation) -> Result<WriteOp, Refusal> {
    use v1::multi_operation::Operation;
    let (name, converted) = match operation.operation {
        Some(Operation::Create(create)) => ("create", create_op(create)),
        Some(Operation::Delete(delete)) if delete.recursive => {
            ("delete", Err(Refusal::bad("recursive", "not allowed in a Multi")))
        }
        Some(Operation::Delete(delete)) => ("delete", delete_op(delete)),
        Some(Operation::SetData(set)) => ("set_data", set_data_op(set)),
        Some(Operation::SetAcl(set)) => ("set_acl", set_acl_op(set)),
        Some(Operation::Check(check)) => ("check", check_op(check).map(|op| (op, None))),
        None => return Err(Refusal::bad("operation", "missing, or unknown to this server")),
    };
    converted.and_then(|(op, options)| reject_options(options).map(|()| op)).map_err(|refusal| refusal.within(name))
}

/// An operation, and the options of its message.
type OpAndOptions = (WriteOp, Option<v1::RequestOptions>);

fn create_op(request: v1::CreateRequest) -> Result<OpAndOptions, Refusal> {
    let v1::CreateRequest { path, data, mode, ttl_ms, acl, create_parents, keep_value, options } = request;
    let mode = match create_mode(mode, ttl_ms)? {
        CreateMode::Container if keep_value => CreateMode::DIRECTORY,
        _ if keep_value => return Err(Refusal::bad("keep_value", "only allowed with the mode CONTAINER")),
        mode => mode,
    };
    let path = if mode.is_sequential() {
        Path::new_sequential_prefix(path).map_err(|error| Refusal::new("path", Code::InvalidPath, error.to_string()))?
    } else {
        parse_path(path)?
    };
    let op = WriteOp::Create {
        path,
        data: checked_data(data)?,
        acl: acl_entries_or_default(acl)?,
        mode,
        parents: create_parents,
    };
    Ok((op, options))
}

fn create_mode(mode: i32, ttl_ms: u64) -> Result<CreateMode, Refusal> {
    let Ok(parsed) = v1::CreateMode::try_from(mode) else {
        return Err(Refusal::bad("mode", format!("{mode} is unknown to this server")));
    };
    let (mode, takes_ttl) = match parsed {
        v1::CreateMode::Unspecified | v1::CreateMode::Persistent => (CreateMode::Persistent, false),
        v1::CreateMode::PersistentSequential => (CreateMode::PersistentSequential, false),
        v1::CreateMode::Ephemeral => (CreateMode::Ephemeral, false),
        v1::CreateMode::EphemeralSequential => (CreateMode::EphemeralSequential, false),
        v1::CreateMode::Container => (CreateMode::Container, false),
        v1::CreateMode::Ttl => (CreateMode::Ttl { ttl_ms }, true),
        v1::CreateMode::TtlSequential => (CreateMode::TtlSequential { ttl_ms }, true),
    };
    match (takes_ttl, ttl_ms) {
        (false, 0) | (true, 1..=TTL_MS_MAX) => Ok(mode),
        (false, _) => Err(Refusal::bad("ttl_ms", "only allowed with a TTL mode")),
        (true, _) => Err(Refusal::bad("ttl_ms", format!("must be 1 to {TTL_MS_MAX} with a TTL mode"))),
    }
}

fn set_data_op(request: v1::SetDataRequest) -> Result<OpAndOptions, Refusal> {
    use v1::set_data_request::Precondition as Wire;
    let v1::SetDataRequest { path, data, precondition, upsert, acl, options } = request;
    if acl.is_some() && !upsert {
        return Err(Refusal::bad("acl", "only allowed with `upsert`"));
    }
    let precondition = match precondition {
        None => Precondition::None,
        Some(Wire::Version(version)) => Precondition::Version(version),
        Some(Wire::Mzxid(mzxid)) => Precondition::Mzxid(Zxid(mzxid)),
    };
    let create = if upsert { Some(acl_entries_or_default(acl)?) } else { None };
    Ok((WriteOp::SetData { path: parse_path(path)?, data: checked_data(data)?, precondition, create }, options))
}

fn delete_op(request: v1::DeleteRequest) -> Result<OpAndOptions, Refusal> {
    use v1::delete_request::Precondition as Wire;
    let v1::DeleteRequest { path, precondition, recursive: _, recursive_max, options } = request;
    if recursive_max != 0 {
        return Err(Refusal::bad("recursive_max", "only allowed with `recursive`"));
    }
    let precondition = match precondition {
        None => Precondition::None,
        Some(Wire::Version(version)) => Precondition::Version(version),
        Some(Wire::Mzxid(mzxid)) => Precondition::Mzxid(Zxid(mzxid)),
    };
    Ok((WriteOp::Delete { path: parse_path(path)?, precondition }, options))
}

fn set_acl_op(request: v1::SetAclRequest) -> Result<OpAndOptions, Refusal> {
    use v1::set_acl_request::Precondition as Wire;
    let v1::SetAclRequest { path, acl, precondition, options } = request;
    let Some(acl) = acl else {
        return Err(Refusal::new("acl", Code::InvalidAcl, "missing"));
    };
    let precondition = match precondition {
        None => Precondition::None,
        Some(Wire::Aversion(aversion)) => Precondition::Version(aversion),
        Some(Wire::Mzxid(mzxid)) => Precondition::Mzxid(Zxid(mzxid)),
    };
    Ok((WriteOp::SetAcl { path: parse_path(path)?, acl: acl_entries(acl)?, precondition }, options))
}

fn check_op(request: v1::CheckRequest) -> Result<WriteOp, Refusal> {
    use v1::check_request::Precondition as Wire;
    let v1::CheckRequest { path, precondition } = request;
    let precondition = match precondition {
        None => Precondition::None,
        Some(Wire::Version(version)) => Precondition::Version(version),
        Some(Wire::Mzxid(mzxid)) => Precondition::Mzxid(Zxid(mzxid)),
        Some(Wire::NotExists(true)) => Precondition::NotExists,
        Some(Wire::NotExists(false)) => return Err(Refusal::bad("not_exists", "must be true or unset")),
    };
    Ok(WriteOp::Check { path: parse_path(path)?, precondition })
}

/// Rejects data above the highest limit that can be configured, so that it does not occupy the inbox. The leader
/// applies the configured limit.
fn checked_data(data: Option<Bytes>) -> Result<Option<Bytes>, Refusal> {
    fail_point("panic-in-request", data.as_deref().unwrap_or_default());
    match &data {
        Some(bytes) if bytes.len() > HIGHEST_DATA_BYTES => {
            let detail = format!("{} bytes, more than the maximum of {HIGHEST_DATA_BYTES}", bytes.len());
            Err(Refusal::new("data", Code::TooLarge, detail))
        }
        Some(_) | None => Ok(data),
    }
}
