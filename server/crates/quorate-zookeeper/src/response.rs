//! Converts replies of the replica to ZooKeeper's responses.

use quorate_jute::request::MultiHeader;
use quorate_jute::writer::Put;
use quorate_jute::{Acl, OpCode, OpResult, ReplyHeader, Response, Text};
use quorate_net::internal_errors::unexpected_reply;
use quorate_types::{Code, Reply, Zxid};

use super::output::Output;
use super::request::{ReplyFormat, error};

/// Appends the result of a request that expects this `format`.
pub(super) fn put_reply(
    xid: i32,
    zxid: Zxid,
    result: quorate_types::Response,
    format: &ReplyFormat,
    output: &mut Output,
) {
    let header = |error| ReplyHeader { xid, zxid, error };
    match (result, format) {
        (Ok(read @ (Reply::Data { .. } | Reply::ChildNames { .. })), _) => {
            header(0).encode(&mut output.encoded);
            put_read(read, format, output);
        }
        (Ok(Reply::MultiRead(responses)), ReplyFormat::Multi(formats)) => {
            header(0).encode(&mut output.encoded);
            put_multi_read(responses, formats, output);
        }
        (result, _) => match to_response(&result, format) {
            Ok(response) => {
                header(0).encode(&mut output.encoded);
                response.encode(&mut output.encoded);
            }
            Err(error) => header(error).encode(&mut output.encoded),
        },
    }
}

/// Appends a value or a list of names, without copying a large one.
fn put_read(read: Reply, format: &ReplyFormat, output: &mut Output) {
    let stat = match read {
        Reply::Data { data, stat } => {
            output.put_value(data);
            stat
        }
        Reply::ChildNames { names, stat } => {
            output.put_names(names);
            stat
        }
        other => unreachable!("{other:?} has no value and no names"),
    };
    if *format == ReplyFormat::Full {
        output.encoded.put_stat(&stat);
    }
}

/// Appends the results of a multi-read. `responses` lacks the refused reads, which were not sent to the replica.
fn put_multi_read(responses: Vec<quorate_types::Response>, formats: &[ReplyFormat], output: &mut Output) {
    let mut responses = responses.into_iter();
    for format in formats {
        let result = match format {
            ReplyFormat::Refused(error) => Err(*error),
            _ => match responses.next() {
                Some(Ok(read @ Reply::Data { .. })) => Ok((OpCode::GetData, read)),
                Some(Ok(read @ Reply::ChildNames { .. })) => Ok((OpCode::GetChildren, read)),
                Some(Err(failed)) => Err(failed.code().zookeeper()),
                Some(Ok(_)) | None => Err(unexpected_reply().code().zookeeper()),
            },
        };
        match result {
            Ok((opcode, read)) => {
                MultiHeader { kind: opcode.number(), done: false, error: 0 }.encode(&mut output.encoded);
                put_read(read, format, output);
            }
            Err(error) => OpResult::Error(error).encode(&mut output.encoded),
        }
    }
    MultiHeader::END.encode(&mut output.encoded);
}

/// Converts a result that has no values and no names of children.
///
/// # Errors
/// Returns ZooKeeper's error code.
fn to_response<'a>(result: &'a quorate_types::Response, format: &'a ReplyFormat) -> Result<Response<'a>, i32> {
    let reply = result.as_ref().map_err(|failed| failed.code().zookeeper())?;
    Ok(match (format, reply) {
        (ReplyFormat::Empty, _) => Response::Empty,
        (ReplyFormat::NoError, _) => Response::NoError,
        (ReplyFormat::Path(path), _) => Response::Path(Text(path.as_deref())),
        (ReplyFormat::WithoutStat, Reply::Created { path, .. }) => Response::Path(path.as_str().into()),
        (ReplyFormat::Full, Reply::Created { path, stat }) => Response::Created(path.as_str().into(), *stat),
        (_, Reply::Changed { stat } | Reply::Exists(Some(stat))) => Response::Stat(*stat),
        (_, Reply::Exists(None)) => return Err(Code::NoNode.zookeeper()),
        (_, Reply::Acl { acl, stat }) => Response::Acl(acl.iter().map(Acl::from).collect(), *stat),
        (_, Reply::Ephemerals(paths)) => Response::Names(paths.iter().map(|path| path.as_str().into()).collect()),
        (_, Reply::Count(count)) => Response::Count(i32::try_from(*count).unwrap_or(i32::MAX)),
        (ReplyFormat::Multi(formats), Reply::Multi(responses)) => Response::Multi(multi_results(responses, formats)),
        // The replica never returns another reply type.
        _ => return Err(unexpected_reply().code().zookeeper()),
    })
}

/// Converts the results of a multi. If an operation has failed, earlier operations would have succeeded, and later ones
/// were not checked.
fn multi_results<'a>(responses: &'a [quorate_types::Response], formats: &'a [ReplyFormat]) -> Vec<OpResult<'a>> {
    let is_cause =
        |response: &quorate_types::Response| response.as_ref().is_err_and(|failed| failed.code() != Code::NotApplied);
    let Some(failed) = responses.iter().position(is_cause) else {
        return responses.iter().zip(formats).map(|(response, format)| op_result(response, format)).collect();
    };
    let result = |(index, response): (usize, &'a quorate_types::Response)| match index.cmp(&failed) {
        std::cmp::Ordering::Less => OpResult::Error(0),
        std::cmp::Ordering::Equal => op_result(response, &ReplyFormat::Full),
        std::cmp::Ordering::Greater => OpResult::Error(error::RUNTIME_INCONSISTENCY),
    };
    responses.iter().enumerate().map(result).collect()
}

/// Converts the result of one operation.
fn op_result<'a>(response: &'a quorate_types::Response, format: &ReplyFormat) -> OpResult<'a> {
    match response {
        Err(failed) => OpResult::Error(failed.code().zookeeper()),
        Ok(Reply::Created { path, .. }) if *format == ReplyFormat::WithoutStat => OpResult::Path(path.as_str().into()),
        Ok(Reply::Created { path, stat }) => OpResult::Created(path.as_str().into(), *stat),
        Ok(Reply::Deleted) => OpResult::Deleted,
        Ok(Reply::Changed { stat }) => OpResult::Changed(*stat),
        Ok(Reply::Checked) => OpResult::Checked,
        // The replica never returns another reply type.
        Ok(_) => OpResult::Error(unexpected_reply().code().zookeeper()),
    }
}

/// Whether to close the connection instead of replying to this operation. ZooKeeper's servers do so when the result of
/// a request is unknown. The client then reconnects to another server.
pub(super) fn closes_connection(opcode: Option<OpCode>, response: &quorate_types::Response) -> bool {
    response.as_ref().is_err_and(|failed| match failed.code() {
        Code::Unavailable
        | Code::DeadlineExceeded
        | Code::ZxidUnknown
        | Code::SessionMoved
        | Code::Compacted
        | Code::Lagged
        | Code::DigestMismatch => true,
        // A lack of memory that passes. ZooKeeper's clients retry after a lost connection, but not after this error.
        Code::Throttled if failed.retry_after_ms().is_some() => true,
        // A client that restores its watches ignores an error, and would lose these watches unnoticed. It takes any
        // reply to a ping for a sign that its session is alive.
        Code::QuotaExceeded | Code::Throttled => {
            matches!(opcode, Some(OpCode::SetWatches | OpCode::SetWatches2 | OpCode::Ping))
        }
        Code::NoAuth => opcode == Some(OpCode::Ping),
        Code::InvalidPath
        | Code::BadArguments
        | Code::InvalidAcl
        | Code::NoNode
        | Code::NoParent
        | Code::NodeExists
        | Code::BadVersion
        | Code::NotEmpty
        | Code::NoChildrenForEphemerals
        | Code::AuthFailed
        | Code::SessionExpired
        | Code::SessionRequired
        | Code::TooLarge
        | Code::DiskFull
        | Code::NoWatcher
        | Code::TooMany
        | Code::RequestIdReused
        | Code::RequestIdForgotten
        | Code::NotApplied
        | Code::Unimplemented
        | Code::Internal
        | Code::ReconfigInProgress
        | Code::ServersNotReady
        | Code::NoServer
        | Code::RestoreInProgress => false,
    })
}
