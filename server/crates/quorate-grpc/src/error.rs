//! Converts errors to gRPC statuses and messages, by the table in `quorate_types::code`.
//!
//! A call that fails as a whole gets a gRPC status with `google.rpc` details. An operation on a Channel or in a Multi,
//! and the end of a watch, get a [`v1::Error`] with the same content.

use std::borrow::Cow;
use std::collections::HashMap;
use std::time::Duration;

use quorate_proto::rpc::{Method, MethodKind};
use quorate_proto::v1;
use quorate_runtime::published::Header;
use quorate_types::{Code, Error, LeaderOp, Op, Request, Update, WriteOp, Zxid};
use tonic::Status;
use tonic_types::{ErrorDetail, ErrorDetails, StatusExt};

use super::convert::Refusal;
use super::credentials::CredentialError;
use super::route::reply_header;

/// Domain of all `google.rpc.ErrorInfo` details.
pub(super) const DOMAIN: &str = "quorate";

/// `name` of the error for a request above a rate limit of its tenant. It distinguishes this error from that of an
/// overloaded server.
const TENANT_THROTTLED: &str = "TENANT_THROTTLED";

/// Suggested retry delay for retryable errors without a delay of their own: the typical time of an election.
const RETRY_AFTER_MS: u32 = 100;

/// Maximum size of the message in a status. This limit and the next two keep the metadata below 8 KiB. If a status has
/// more metadata, many clients report `RESOURCE_EXHAUSTED` instead. The message is sent three times: percent-encoded,
/// and twice in the details, which are encoded in base64.
const MESSAGE_BYTES_MAX: usize = 700;
/// Maximum size of the path in `google.rpc.ErrorInfo`.
const PATH_BYTES_MAX: usize = 1_024;
/// Maximum size of the path in the other details.
const SUBJECT_BYTES_MAX: usize = 256;

/// Effect of sending a failed request again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Idempotency {
    /// No effect.
    Read,
    /// No harm: a write with a request id is applied once, a session closes once, and a second session expires unused.
    RepeatableWrite,
    /// The write may be applied twice.
    Write,
}

impl Idempotency {
    /// For a call whose requests are not known.
    pub(super) fn of_method(method: Method) -> Idempotency {
        match method.kind() {
            MethodKind::Read | MethodKind::Download => Idempotency::Read,
            MethodKind::RepeatableWrite => Idempotency::RepeatableWrite,
            MethodKind::Write => Idempotency::Write,
        }
    }

    pub(super) fn of(request: &Request) -> Idempotency {
        match request.op {
            Op::Leader(LeaderOp::Takeover(ref request)) if request.is_command() => Idempotency::Write,
            Op::Leader(_) | Op::Local(_) => Idempotency::Read,
            Op::Update(Update::OpenSession { .. } | Update::CloseSession) | Op::EndSession(_) => {
                Idempotency::RepeatableWrite
            }
            Op::Update(_) | Op::Reconfigure(_) if request.request_id.is_some() => Idempotency::RepeatableWrite,
            Op::Update(_) | Op::Reconfigure(_) => Idempotency::Write,
        }
    }

    /// Returns whether a write may have been applied; `None` for reads, and if the code already shows that it was not.
    fn maybe_applied(self, error: &Error) -> Option<bool> {
        let is_ambiguous = self != Idempotency::Read && (error.maybe_applied() || error.code().is_ambiguous());
        is_ambiguous.then_some(error.maybe_applied())
    }

    /// Returns the delay after which a retry is useful and safe.
    fn retry_after_ms(self, error: &Error) -> Option<u32> {
        let is_harmful = self == Idempotency::Write && error.maybe_applied();
        (error.code().is_retryable() && !is_harmful).then(|| error.retry_after_ms().unwrap_or(RETRY_AFTER_MS))
    }
}

/// Returns the status for an error of the replica, whose state was at `zxid`. `header` is the server's current state.
pub(super) fn status(error: &Error, zxid: Zxid, header: Header, idempotency: Idempotency) -> Status {
    status_of_field(error, field_of(error.code()), zxid, header, idempotency)
}

/// As [`status`], for a call that is made of several requests. `name` is that of an error that only such calls have.
pub(super) fn named(error: &Error, name: Option<&str>, header: Header, idempotency: Idempotency) -> Status {
    build(error, Some(header), field_of(error.code()), name.or(name_of(error)), idempotency)
}

/// As [`status`], for a request whose `limited` field can exceed a limit of the leader, see [`limited_field`].
pub(super) fn status_with_limit(
    error: &Error,
    limited: Option<&str>,
    zxid: Zxid,
    header: Header,
    idempotency: Idempotency,
) -> Status {
    let field = if error.code() == Code::TooLarge { limited } else { field_of(error.code()) };
    status_of_field(error, field, zxid, header, idempotency)
}

fn status_of_field(error: &Error, field: Option<&str>, zxid: Zxid, header: Header, idempotency: Idempotency) -> Status {
    // The zxid is zero if the request did not reach the replica.
    let state = if zxid == Zxid::ZERO { header } else { Header { zxid, ..header } };
    build(error, Some(state), field, None, idempotency)
}

/// Returns the field of a request that can exceed a limit of the leader.
pub(super) fn limited_field(op: &Op) -> Option<&'static str> {
    match op {
        Op::Update(Update::Write(WriteOp::Create { .. } | WriteOp::SetData { .. })) => Some("data"),
        Op::Update(Update::Multi(_)) => Some("operations"),
        Op::Update(_) | Op::Reconfigure(_) | Op::EndSession(_) | Op::Leader(_) | Op::Local(_) => None,
    }
}

/// Returns the status for a request that was rejected before it reached the replica.
pub(super) fn refused(refusal: &Refusal) -> Status {
    build(&refusal.error, None, Some(&refusal.field), name_of(&refusal.error), Idempotency::Write)
}

/// As [`refused`], for a request with options. If its `min_zxid` is from another ensemble, the status shows the state
/// of this ensemble, from which the client then takes its next `min_zxid`.
pub(super) fn refused_with_options(refusal: &Refusal, header: Header) -> Status {
    let state = (refusal.error.code() == Code::ZxidUnknown).then_some(header);
    build(&refusal.error, state, Some(&refusal.field), name_of(&refusal.error), Idempotency::Write)
}

/// Returns the status for an error that leaves no write in doubt, such as the end of a stream of events.
pub(super) fn plain(error: &Error) -> Status {
    build(error, None, None, None, Idempotency::Read)
}

/// Returns the status for a call or a stream that ended without replies to all its requests.
pub(super) fn unanswered(error: &Error, idempotency: Idempotency) -> Status {
    build(error, None, None, None, idempotency)
}

/// Returns the status for a stream that ends because of a wrong or incomplete request. `pending` is the highest
/// [`Idempotency`] of the earlier requests without a reply: writes among them may have been applied.
pub(super) fn with_unanswered(status: Status, pending: Idempotency) -> Status {
    if pending == Idempotency::Read {
        return status;
    }
    let mut details = status.get_error_details_vec();
    // A retry could apply the earlier writes twice.
    details.retain(|detail| pending != Idempotency::Write || !matches!(detail, ErrorDetail::RetryInfo(_)));
    with_metadata(&status, details, "maybe_applied", "true")
}

/// Returns the status with these details, and one more entry in their metadata.
fn with_metadata(status: &Status, mut details: Vec<ErrorDetail>, key: &str, value: &str) -> Status {
    for detail in &mut details {
        if let ErrorDetail::ErrorInfo(info) = detail {
            info.metadata.insert(key.to_owned(), value.to_owned());
        }
    }
    Status::with_error_details_vec(status.code(), status.message(), details)
}

/// Returns the status for a call that was refused because of its caller's credentials.
pub(super) fn unauthenticated(refused: &CredentialError) -> Status {
    let status = build(&refused.to_error(), None, None, refused.name(), Idempotency::Write);
    let CredentialError::Token(refused) = refused else { return status };
    let Some(tenants) = refused.choices() else { return status };
    with_metadata(&status, status.get_error_details_vec(), "tenants", &tenants)
}

/// Returns the status for a stream that has ended because of its caller's credentials. `pending` is the highest
/// [`Idempotency`] of the requests without a reply.
pub(super) fn credentials_ended(cause: &CredentialError, pending: Idempotency) -> Status {
    let error = cause.to_error().with_maybe_applied(pending != Idempotency::Read);
    build(&error, None, None, cause.name(), pending)
}

/// Returns the status for a call that a gateway passes on for a client, to a server that ignores the client's token.
pub(super) fn forwarding_refused() -> Status {
    let text = "this server has no auth file, so it ignores the tokens that the gateway passes on: start the servers \
                with `auth`, or the gateway without `--tokens`";
    let details = ErrorDetails::with_error_info(Code::BadArguments.reason(), DOMAIN, HashMap::<String, String>::new());
    Status::with_error_details(tonic::Code::FailedPrecondition, text, details)
}

/// Returns the status for a call that manages or chooses a tenant, at a server without an auth file.
pub(super) fn tenants_unsupported() -> Status {
    let detail = "this server has no auth file, so it has no tenants: start the servers with `auth`";
    plain(&Error::new(Code::Unimplemented, detail))
}

/// Returns the message for an error within a response.
pub(super) fn message(error: &Error, idempotency: Idempotency) -> v1::Error {
    v1::Error {
        reason: reason(error.code()).into(),
        message: message_text(error),
        path: error.path().map(str::to_owned),
        retry_after_ms: idempotency.retry_after_ms(error),
        maybe_applied: idempotency.maybe_applied(error),
        name: name_of(error).map(str::to_owned),
    }
}

/// Returns the `name` of an error, if it is more specific than the code. Of the errors with the code `Throttled`, only
/// those for the rates of a tenant have a retry delay of their own.
fn name_of(error: &Error) -> Option<&'static str> {
    let is_throttled = error.code() == Code::Throttled && error.retry_after_ms().is_some();
    is_throttled.then_some(TENANT_THROTTLED)
}

fn build(
    error: &Error,
    state: Option<Header>,
    field: Option<&str>,
    name: Option<&str>,
    idempotency: Idempotency,
) -> Status {
    let code = error.code();
    let text = shorten(&message_text(error), MESSAGE_BYTES_MAX).into_owned();
    let subject = shorten(error.path().unwrap_or_default(), SUBJECT_BYTES_MAX);

    let mut metadata = HashMap::new();
    if let Some(path) = error.path() {
        metadata.insert("path".to_owned(), shorten(path, PATH_BYTES_MAX).into_owned());
    }
    if let Some(state) = state {
        let v1::ReplyHeader { cluster_id, timeline_id, zxid, .. } = reply_header(&state);
        for (key, value) in [("cluster_id", cluster_id), ("timeline_id", timeline_id), ("zxid", zxid)] {
            metadata.insert(key.to_owned(), format!("{value:#x}"));
        }
    }
    if let Some(name) = name {
        metadata.insert("name".to_owned(), name.to_owned());
    }
    if let Some(maybe_applied) = idempotency.maybe_applied(error) {
        metadata.insert("maybe_applied".to_owned(), maybe_applied.to_string());
    }
    let mut details = ErrorDetails::with_error_info(code.reason(), DOMAIN, metadata);

    let grpc = tonic::Code::from(i32::from(code.grpc()));
    if let Some(ms) = idempotency.retry_after_ms(error) {
        details.set_retry_info(Some(Duration::from_millis(ms.into())));
    }
    if let (tonic::Code::InvalidArgument, Some(field)) = (grpc, field) {
        details.add_bad_request_violation(field, text.clone());
    }
    match code {
        Code::QuotaExceeded | Code::DiskFull | Code::Throttled => {
            details.add_quota_failure_violation(if subject.is_empty() { "server" } else { &*subject }, text.clone());
        }
        Code::BadVersion
        | Code::NotEmpty
        | Code::NoChildrenForEphemerals
        | Code::SessionExpired
        | Code::SessionMoved
        | Code::SessionRequired
        | Code::TooMany
        | Code::RequestIdForgotten
        | Code::ReconfigInProgress
        | Code::RestoreInProgress
        | Code::ServersNotReady => {
            details.add_precondition_failure_violation(code.reason(), subject, text.clone());
        }
        Code::InvalidPath
        | Code::BadArguments
        | Code::InvalidAcl
        | Code::NoNode
        | Code::NoParent
        | Code::NodeExists
        | Code::NoAuth
        | Code::AuthFailed
        | Code::TooLarge
        | Code::Unavailable
        | Code::DeadlineExceeded
        | Code::Compacted
        | Code::Lagged
        | Code::NoWatcher
        | Code::RequestIdReused
        | Code::ZxidUnknown
        | Code::NotApplied
        | Code::Unimplemented
        | Code::DigestMismatch
        | Code::Internal
        | Code::NoServer => {}
    }
    Status::with_error_details(grpc, text, details)
}

/// Returns `text`, or its beginning and its end if it has more than `bytes_max` bytes.
fn shorten(text: &str, bytes_max: usize) -> Cow<'_, str> {
    const GAP: &str = "…";
    if text.len() <= bytes_max {
        return Cow::Borrowed(text);
    }
    let half = (bytes_max - GAP.len()) / 2;
    let mut head = half;
    let mut tail = text.len() - half;
    while !text.is_char_boundary(head) {
        head -= 1;
    }
    while !text.is_char_boundary(tail) {
        tail += 1;
    }
    Cow::Owned(format!("{}{GAP}{}", &text[..head], &text[tail..]))
}

/// Returns the request field that an error of the replica refers to.
fn field_of(code: Code) -> Option<&'static str> {
    match code {
        Code::InvalidPath => Some("path"),
        Code::InvalidAcl => Some("acl"),
        Code::RequestIdReused => Some("options.request_id"),
        _ => None,
    }
}

/// Returns the detail of an error; without a detail, its reason and path.
fn message_text(error: &Error) -> String {
    if error.detail().is_empty() { error.to_string() } else { error.detail().to_owned() }
}

/// Converts a code. The protobuf enum has the same numbers, which a test checks.
fn reason(code: Code) -> v1::ErrorReason {
    v1::ErrorReason::try_from(code as i32).unwrap_or(v1::ErrorReason::Internal)
}

#[cfg(test)]
mod tests {
    use quorate_auth::TokenError;
    use quorate_types::{ClusterId, Timeline, TimelineId};

    use super::*;

    fn header() -> Header {
        let timeline = Timeline { id: TimelineId(u64::MAX), last_zxid_without_id: Zxid::ZERO };
        Header { cluster: ClusterId(u64::MAX - 1), timeline: Some(timeline), zxid: Zxid(9), ..Header::default() }
    }

    #[test]
    fn codes_match_protobuf_enum() {
        for code in Code::ALL {
            let reason = v1::ErrorReason::try_from(*code as i32).unwrap();
            assert_eq!(reason.as_str_name(), format!("ERROR_REASON_{}", code.reason()));
        }
        assert!(v1::ErrorReason::try_from(Code::ALL.len() as i32 + 1).is_err(), "the API has a reason without a code");
    }

    #[test]
    fn status_matches_code_table() {
        for code in Code::ALL {
            let error = Error::at(*code, "/a", "because");
            let status = status(&error, Zxid(0x1_0000_0002), header(), Idempotency::Read);
            assert_eq!(status.code() as i32, i32::from(code.grpc()), "{code:?}");
            assert_eq!(status.message(), "because");
            let details = status.get_error_details();
            let info = details.error_info().unwrap();
            assert_eq!((info.reason.as_str(), info.domain.as_str()), (code.reason(), "quorate"));
            assert_eq!(info.metadata["path"], "/a");
            assert_eq!(info.metadata["zxid"], "0x100000002");
            assert_eq!(details.retry_info().is_some(), code.is_retryable(), "{code:?}");

            let message = message(&error, Idempotency::Read);
            assert_eq!(message.reason, *code as i32);
            assert_eq!(message.path.as_deref(), Some("/a"));
            assert_eq!(message.retry_after_ms.is_some(), code.is_retryable(), "{code:?}");
        }
    }

    #[test]
    fn details_show_the_state_of_the_server() {
        let check = |status: Status, expected: [&str; 3]| {
            let details = status.get_error_details();
            let metadata = &details.error_info().unwrap().metadata;
            let state = ["cluster_id", "timeline_id", "zxid"].map(|key| metadata.get(key).map_or("", String::as_str));
            assert_eq!(state, expected);
        };
        let [cluster, timeline] = ["0xfffffffffffffffe", "0xffffffffffffffff"];
        let error = Error::new(Code::Unavailable, "");
        check(status(&error, Zxid(5), header(), Idempotency::Read), [cluster, timeline, "0x5"]);
        check(status(&error, Zxid::ZERO, header(), Idempotency::Read), [cluster, timeline, "0x9"]);
        let refused = |code| refused_with_options(&Refusal::new("min_zxid", code, ""), header());
        check(refused(Code::ZxidUnknown), [cluster, timeline, "0x9"]);
        check(refused(Code::BadArguments), ["", "", ""]);
    }

    #[test]
    fn longest_path_fits_into_the_metadata() {
        let path = format!("/first/{}/last", "ü".repeat(4_096));
        for code in Code::ALL {
            let error = Error::at(*code, path.as_str(), format!("the ACL of {path} does not grant you READ"));
            let status = status(&error, Zxid(u64::MAX), header(), Idempotency::Write);
            let shown = status.get_error_details().error_info().unwrap().metadata["path"].clone();
            assert!(shown.starts_with("/first/ü") && shown.contains("ü…ü") && shown.ends_with("ü/last"), "{shown}");
            assert!(status.message().ends_with("does not grant you READ"), "{status:?}");
            let response: http::Response<tonic::body::Body> = status.into_http();
            let bytes: usize =
                response.headers().iter().map(|(name, value)| name.as_str().len() + value.len() + 32).sum();
            assert!(bytes < 8 * 1024, "{code:?}: {bytes} bytes");
        }
        assert_eq!(shorten("/a/b", 4), "/a/b");
    }

    #[test]
    fn only_safe_retries_get_a_retry_hint() {
        let retry = |code, idempotency, maybe_applied| {
            let error = Error::new(code, "d").with_maybe_applied(maybe_applied);
            let details = status(&error, Zxid(1), header(), idempotency).get_error_details();
            let in_metadata = details.error_info().unwrap().metadata.get("maybe_applied").map(|text| text == "true");
            let message = message(&error, idempotency);
            assert_eq!(
                (message.maybe_applied, message.retry_after_ms.is_some()),
                (in_metadata, details.retry_info().is_some())
            );
            (in_metadata, message.retry_after_ms.is_some())
        };
        assert_eq!(retry(Code::Unavailable, Idempotency::Write, true), (Some(true), false));
        assert_eq!(retry(Code::Unavailable, Idempotency::Write, false), (Some(false), true));
        assert_eq!(retry(Code::Unavailable, Idempotency::RepeatableWrite, true), (Some(true), true));
        assert_eq!(retry(Code::Unavailable, Idempotency::Read, true), (None, true));
        assert_eq!(retry(Code::DeadlineExceeded, Idempotency::Write, true), (Some(true), false));
        assert_eq!(retry(Code::DeadlineExceeded, Idempotency::RepeatableWrite, true), (Some(true), false));
        assert_eq!(retry(Code::Throttled, Idempotency::Write, false), (None, true));
        assert_eq!(retry(Code::NodeExists, Idempotency::Write, false), (None, false));
    }

    #[test]
    fn unanswered_writes_prevent_an_unsafe_retry() {
        let busy = Error::new(Code::Throttled, "busy");
        for (pending, maybe_applied, has_retry_delay) in [
            (Idempotency::Read, None, true),
            (Idempotency::RepeatableWrite, Some("true"), true),
            (Idempotency::Write, Some("true"), false),
        ] {
            let details = with_unanswered(unanswered(&busy, Idempotency::Write), pending).get_error_details();
            let found = details.error_info().unwrap().metadata.get("maybe_applied").map(String::as_str);
            assert_eq!((found, details.retry_info().is_some()), (maybe_applied, has_retry_delay), "{pending:?}");
        }
    }

    #[test]
    fn known_retry_delay_replaces_the_default() {
        let busy = Error::new(Code::Throttled, "busy");
        for (error, ms) in [(busy.clone().with_retry_after_ms(1_700), 1_700), (busy, RETRY_AFTER_MS)] {
            let retry_info =
                status(&error, Zxid(1), header(), Idempotency::Read).get_error_details().retry_info().cloned();
            assert_eq!(retry_info.unwrap().retry_delay, Some(Duration::from_millis(ms.into())));
            let message = message(&error, Idempotency::Read);
            assert_eq!(message.retry_after_ms, Some(ms));
            assert_eq!(message.name.is_some(), ms != RETRY_AFTER_MS);
        }
        let forbidden = Error::new(Code::NoAuth, "").with_retry_after_ms(1_700);
        assert_eq!(message(&forbidden, Idempotency::Read).retry_after_ms, None);
    }

    #[test]
    fn credential_errors_have_code_and_name() {
        let check = |error: TokenError, code: tonic::Code, name: Option<&str>, is_retryable: bool| {
            let status = unauthenticated(&error.into());
            let details = status.get_error_details();
            let found = details.error_info().unwrap().metadata.get("name").map(String::as_str);
            assert_eq!((status.code(), found, details.retry_info().is_some()), (code, name, is_retryable));
        };
        check(TokenError::Expired, tonic::Code::Unauthenticated, Some("TOKEN_EXPIRED"), false);
        check(TokenError::Invalid(String::new()), tonic::Code::Unauthenticated, Some("TOKEN_REFUSED"), false);
        check(TokenError::Throttled, tonic::Code::ResourceExhausted, None, true);
        check(TokenError::KeysUnavailable(String::new()), tonic::Code::Unavailable, None, true);
    }

    #[test]
    fn only_writes_without_request_id_may_apply_twice() {
        use quorate_types::{Caller, LocalOp, RequestId};
        let request = |op: Op| Request::new(op, std::sync::Arc::new(Caller::anonymous()));
        let write = request(Update::DeleteTree { path: quorate_types::Path::new("/a").unwrap(), max: 1 }.into());
        assert_eq!(Idempotency::of(&write), Idempotency::Write);
        let request_id = Some(RequestId { client: 1, sequence: 1, acknowledged_through: 0 });
        let with_request_id = Request { request_id, ..write };
        assert_eq!(Idempotency::of(&with_request_id), Idempotency::RepeatableWrite);
        assert_eq!(Idempotency::of(&request(Update::CloseSession.into())), Idempotency::RepeatableWrite);
        assert_eq!(Idempotency::of(&request(LocalOp::Sync.into())), Idempotency::Read);
    }

    #[test]
    fn details_name_field_precondition_or_quota() {
        let details =
            |code| status(&Error::at(code, "/a", "d"), Zxid(1), header(), Idempotency::Write).get_error_details();
        assert_eq!(details(Code::InvalidAcl).bad_request().unwrap().field_violations[0].field, "acl");
        let violated = details(Code::BadVersion);
        let violated = &violated.precondition_failure().unwrap().violations[0];
        assert_eq!((violated.r#type.as_str(), violated.subject.as_str()), ("BAD_VERSION", "/a"));
        assert_eq!(details(Code::QuotaExceeded).quota_failure().unwrap().violations[0].subject, "/a");
        assert!(details(Code::NoNode).bad_request().is_none());

        let refusal = Refusal::new("operations[2].create.mode", Code::BadArguments, "no such mode");
        let details = refused(&refusal).get_error_details();
        assert_eq!(details.bad_request().unwrap().field_violations[0].field, "operations[2].create.mode");
    }
}
