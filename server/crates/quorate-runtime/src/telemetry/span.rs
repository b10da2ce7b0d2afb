//! `Span`: this server's span in a sampled trace, logged when it ends.
//!
//! A span is one event of `tracing` with the target `quorate::span`. If the caller's trace is not sampled, or these
//! events are disabled, a request only costs a check of its `traceparent`.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_types::{Code, Error, Response, Zxid};

use crate::telemetry::stage_times::{StageTimes, are_spans_recorded};

/// Length of a `traceparent` (W3C Trace Context). Its last digit is odd if the trace is sampled.
const TRACEPARENT_BYTES: usize = 55;

/// The RPC that carries the operations of a Channel.
const CHANNEL_RPC: &str = "quorate.v1.SessionService/Channel";

/// Operations, each with its unary RPC.
const RPCS: [(&str, &str); 14] = [
    ("create", "quorate.v1.ZnodeService/Create"),
    ("delete", "quorate.v1.ZnodeService/Delete"),
    ("delete_tree", "quorate.v1.ZnodeService/Delete"),
    ("set_data", "quorate.v1.ZnodeService/SetData"),
    ("set_acl", "quorate.v1.ZnodeService/SetAcl"),
    ("multi", "quorate.v1.ZnodeService/Multi"),
    ("get", "quorate.v1.ZnodeService/Get"),
    ("exists", "quorate.v1.ZnodeService/Exists"),
    ("children", "quorate.v1.ZnodeService/ListChildren"),
    ("get_acl", "quorate.v1.ZnodeService/GetAcl"),
    ("ephemerals", "quorate.v1.ZnodeService/GetEphemerals"),
    ("count_descendants", "quorate.v1.ZnodeService/CountDescendants"),
    ("multi_read", "quorate.v1.ZnodeService/MultiRead"),
    ("sync", "quorate.v1.ZnodeService/Sync"),
];

/// The names of gRPC's status codes, by their numbers.
const STATUS_CODES: [&str; 17] = [
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];

/// The status codes that make a server's span an error, by OpenTelemetry's conventions. With the others, the server has
/// done its job.
const SERVER_ERRORS: [&str; 6] =
    ["UNKNOWN", "DEADLINE_EXCEEDED", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS"];

#[derive(Debug)]
pub struct Span {
    /// `traceparent` of the caller.
    parent: String,
    began: SystemTime,
}

impl Span {
    /// Returns `None` unless the caller's trace is sampled and span events are enabled.
    pub fn begin(traceparent: &str) -> Option<Span> {
        let last = traceparent.as_bytes().get(TRACEPARENT_BYTES - 1)?;
        let is_recorded = char::from(*last).to_digit(16).is_some_and(|digit| digit % 2 == 1);
        (is_recorded && are_spans_recorded()).then(|| Span { parent: traceparent.to_owned(), began: SystemTime::now() })
    }

    /// Logs the span, and when the txn `zxid` reached each stage on this server.
    pub fn end(self, api: &'static str, op: &'static str, zxid: Zxid, response: &Response, times: &StageTimes) {
        let Span { parent, began } = self;
        let code = response.as_ref().err().map(Error::code);
        let reason = code.map(Code::reason);
        let status_code = STATUS_CODES[usize::from(code.map_or(0, Code::grpc))];
        let error_type = SERVER_ERRORS.contains(&status_code).then_some(status_code);
        let failed = error_type.and(reason);
        let [proposed, durable, committed, applied] = times.of_txn(began, zxid).map(|at| at.map(nanoseconds));
        // Users' trace queries depend on the attribute name `door`.
        tracing::trace!(
            target: "quorate::span",
            span = op, kind = "server", parent, began_ns = nanoseconds(began), failed, door = api, %zxid,
            rpc.system.name = "grpc", rpc.method = rpc(api, op), rpc.status_code = status_code,
            "error.type" = error_type, reason,
            proposed_at_ns = proposed, durable_at_ns = durable, committed_at_ns = committed, applied_at_ns = applied,
        );
    }
}

/// Returns the RPC with which an operation arrived; `None` for rare operations.
fn rpc(api: &str, op: &str) -> Option<&'static str> {
    let single = || RPCS.iter().find(|(name, _)| *name == op).map(|(_, rpc)| *rpc);
    if api == "channel" { Some(CHANNEL_RPC) } else { single() }
}

/// Nanoseconds since the Unix epoch.
fn nanoseconds(at: SystemTime) -> u64 {
    u64::try_from(at.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rpc_depends_on_the_transport() {
        assert_eq!(rpc("channel", "set_data"), Some("quorate.v1.SessionService/Channel"));
        assert_eq!(rpc("call", "set_data"), Some("quorate.v1.ZnodeService/SetData"));
        assert_eq!(rpc("call", "unknown"), None);
    }

    #[test]
    fn starts_span_only_if_sampled_and_enabled() {
        let traceparent = |flags| format!("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-{flags}");
        for flags in ["00", "01", "03", "0a", "ff"] {
            assert!(Span::begin(&traceparent(flags)).is_none(), "{flags}");
        }
        tracing::subscriber::with_default(
            tracing_subscriber::fmt().with_max_level(tracing::Level::TRACE).finish(),
            || {
                for (flags, is_recorded) in
                    [("00", false), ("01", true), ("02", false), ("03", true), ("0a", false), ("0b", true)]
                {
                    assert_eq!(Span::begin(&traceparent(flags)).is_some(), is_recorded, "{flags}");
                }
                assert!(Span::begin("").is_none());
            },
        );
    }
}
