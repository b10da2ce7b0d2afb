//! Conversion of gRPC statuses to `Error`. The statuses come from Quorate servers, from proxies and from the gRPC
//! library.

use std::time::Duration;

use quorate_proto::v1;
use tonic_types::StatusExt as _;

use super::reason::Reason;
use super::{Body, Error};

/// Domain of Quorate's reasons in `google.rpc.ErrorInfo`.
const DOMAIN: &str = "quorate";

/// The range of `retry_after_ms` in the API. A longer delay is malformed, and would stop a watch forever.
const RETRY_AFTER_MAX: Duration = Duration::from_millis(u32::MAX as u64);

impl From<tonic::Status> for Error {
    fn from(status: tonic::Status) -> Error {
        let info = status.get_details_error_info().filter(|info| info.domain == DOMAIN);
        let known = |name: &str| v1::ErrorReason::from_str_name(&format!("ERROR_REASON_{name}"));
        let metadata = |key: &str| info.as_ref().and_then(|info| info.metadata.get(key)).cloned();
        let number = |key: &str| metadata(key).and_then(|text| parse_number(&text));
        let header = |cluster_id| v1::ReplyHeader {
            cluster_id,
            timeline_id: number("timeline_id").unwrap_or_default(),
            zxid: number("zxid").unwrap_or_default(),
            ..Default::default()
        };
        let (reason, name) = match &info {
            Some(info) => match known(&info.reason) {
                Some(reason) => (Reason::from_number(reason as i32), metadata("name")),
                None => (nearest_reason(status.code()), Some(info.reason.clone())),
            },
            None => (reason_of_foreign_status(&status), None),
        };
        let retry_delay = status.get_details_retry_info().and_then(|retry| retry.retry_delay);
        Error(Box::new(Body {
            reason,
            name,
            message: message_of(&status),
            path: metadata("path"),
            tenants: metadata("tenants").iter().flat_map(|names| names.split(", ")).map(str::to_owned).collect(),
            retry_after: retry_delay.filter(|delay| *delay <= RETRY_AFTER_MAX),
            zxid: number("zxid"),
            header: number("cluster_id").map(header),
            maybe_applied: false,
            is_foreign: info.is_none(),
            stated_maybe_applied: match info {
                Some(_) => metadata("maybe_applied").map(|text| text == "true"),
                // A busy proxy may have forwarded the request before it replied.
                None => (reason == Reason::Throttled).then_some(true),
            },
        }))
    }
}

/// Returns the closest known reason for a reason that is newer than this client. After a failure for any of the
/// returned reasons, the client sends a write again only if the write has a request id, or was certainly not applied.
fn nearest_reason(code: tonic::Code) -> Reason {
    use tonic::Code;
    match code {
        Code::InvalidArgument => Reason::BadArguments,
        Code::NotFound => Reason::NoNode,
        Code::AlreadyExists => Reason::NodeExists,
        Code::PermissionDenied => Reason::NoAuth,
        Code::Unauthenticated => Reason::AuthFailed,
        Code::ResourceExhausted => Reason::QuotaExceeded,
        Code::FailedPrecondition => Reason::ServersNotReady,
        Code::Aborted => Reason::BadVersion,
        Code::OutOfRange => Reason::ZxidUnknown,
        Code::Unimplemented => Reason::Unimplemented,
        Code::DeadlineExceeded => Reason::DeadlineExceeded,
        Code::Unavailable => Reason::Unavailable,
        Code::DataLoss => Reason::DigestMismatch,
        Code::Internal | Code::Unknown => Reason::Internal,
        Code::Ok | Code::Cancelled => Reason::Protocol,
    }
}

/// Returns the reason for a status from the gRPC library or from a proxy.
fn reason_of_foreign_status(status: &tonic::Status) -> Reason {
    use tonic::Code;
    match status.code() {
        Code::DeadlineExceeded => Reason::DeadlineExceeded,
        Code::Cancelled if is_of_transport(status) => Reason::ConnectionLost,
        // tonic's status for an expired deadline. A call that this client cancels is dropped and gets no status.
        Code::Cancelled => Reason::DeadlineExceeded,
        Code::Unimplemented => Reason::Unimplemented,
        Code::Unauthenticated => Reason::AuthFailed,
        Code::PermissionDenied => Reason::NoAuth,
        Code::ResourceExhausted => Reason::Throttled,
        Code::InvalidArgument => Reason::BadArguments,
        Code::OutOfRange => Reason::TooLarge,
        Code::Unavailable | Code::Unknown | Code::Internal | Code::Aborted => Reason::ConnectionLost,
        Code::Ok | Code::NotFound | Code::AlreadyExists | Code::FailedPrecondition | Code::DataLoss => Reason::Protocol,
    }
}

/// Whether a status stands for a reset stream or a broken connection.
fn is_of_transport(status: &tonic::Status) -> bool {
    let source = std::error::Error::source(status);
    let mut causes = std::iter::successors(source, |cause| cause.source());
    source.is_some() && !causes.any(|cause| cause.is::<tonic::TimeoutExpired>())
}

/// Returns the message of a status and of its causes: tonic's own message is only "transport error".
fn message_of(status: &tonic::Status) -> String {
    let mut message = status.message().to_owned();
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        let text = error.to_string();
        if !text.is_empty() && !message.contains(&text) {
            if !message.is_empty() {
                message.push_str(": ");
            }
            message.push_str(&text);
        }
        cause = error.source();
    }
    if message.is_empty() { status.code().description().to_owned() } else { message }
}

fn parse_number(text: &str) -> Option<u64> {
    match text.strip_prefix("0x") {
        Some(hexadecimal) => u64::from_str_radix(hexadecimal, 16).ok(),
        None => text.parse().ok(),
    }
}
