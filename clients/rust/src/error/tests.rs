//! Tests of the conversion and classification of errors.

use tonic_types::{ErrorDetails, StatusExt as _};

use super::*;

#[test]
fn status_and_channel_error_convert_to_the_same_error() {
    let mut details = ErrorDetails::with_error_info(
        "THROTTLED",
        "quorate",
        [("path".to_owned(), "/a".to_owned()), ("zxid".to_owned(), "0x10".to_owned())],
    );
    details.set_retry_info(Some(Duration::from_millis(250)));
    let status = tonic::Status::with_error_details(tonic::Code::ResourceExhausted, "busy", details);
    let on_channel = Error::from(v1::Error {
        reason: v1::ErrorReason::Throttled as i32,
        message: "busy".into(),
        path: Some("/a".into()),
        retry_after_ms: Some(250),
        name: None,
        maybe_applied: None,
    });
    let unary = Error::from(status);
    assert_eq!(unary, on_channel.at_zxid(16));
    assert_eq!(unary.to_string(), "THROTTLED /a: busy");
    assert!(unary.is_retryable() && !unary.maybe_applied());
}

#[test]
fn unknown_reason_maps_to_the_nearest_known_one() {
    let error_of = |reason: &str, metadata: &[(&str, &str)], code| {
        let metadata = metadata.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let details =
            ErrorDetails::with_error_info(reason, "quorate", metadata.collect::<std::collections::HashMap<_, _>>());
        Error::from(tonic::Status::with_error_details(code, "full", details))
    };
    let unknown = error_of("MEMORY_FULL", &[], tonic::Code::ResourceExhausted);
    let nearest = error_of("QUOTA_EXCEEDED", &[("name", "MEMORY_FULL")], tonic::Code::ResourceExhausted);
    let reason = v1::ErrorReason::QuotaExceeded as i32;
    let name = Some("MEMORY_FULL".to_owned());
    let on_channel = Error::from(v1::Error { reason, message: "full".into(), name, ..Default::default() });
    for error in [&unknown, &nearest, &on_channel] {
        assert_eq!((error.reason(), error.reason_name()), (Reason::QuotaExceeded, "MEMORY_FULL"));
        assert_eq!(error.to_string(), "MEMORY_FULL: full");
    }
    assert_eq!(error_of("NO_NODE", &[], tonic::Code::NotFound).reason_name(), "NO_NODE");
    assert!(error_of("NEW", &[], tonic::Code::Unavailable).is_retryable());
    assert!(!error_of("NEW", &[], tonic::Code::Aborted).of_sent_write().maybe_applied());
}

#[test]
fn foreign_status_is_classified_by_its_code() {
    let check = |code, reason| assert_eq!(Error::from(tonic::Status::new(code, "x")).reason(), reason);
    check(tonic::Code::Unavailable, Reason::ConnectionLost);
    check(tonic::Code::Cancelled, Reason::DeadlineExceeded);
    check(tonic::Code::Unimplemented, Reason::Unimplemented);
    check(tonic::Code::NotFound, Reason::Protocol);
    let foreign =
        ErrorDetails::with_error_info("NO_NODE", "example.org", std::collections::HashMap::<String, String>::new());
    let status = tonic::Status::with_error_details(tonic::Code::Unavailable, "", foreign);
    assert_eq!(Error::from(status).reason(), Reason::ConnectionLost);
}

#[test]
fn only_sent_writes_are_in_doubt() {
    let check =
        |reason, expected| assert_eq!(Error::new(reason, "").of_sent_write().maybe_applied(), expected, "{reason}");
    check(Reason::ConnectionLost, true);
    check(Reason::Timeout, true);
    check(Reason::Unavailable, true);
    check(Reason::BadVersion, false);
    check(Reason::Throttled, false);
    check(Reason::Unreachable, false);
    assert!(!Error::new(Reason::ConnectionLost, "").maybe_applied());
}

#[test]
fn rejected_stream_has_applied_no_write() {
    let is_unapplied = |error: Error| error.of_unopened_stream().states_not_applied();
    for reason in [Reason::AuthFailed, Reason::NoAuth, Reason::BadArguments, Reason::Throttled] {
        assert!(is_unapplied(Error::new(reason, "")), "{reason}");
    }
    assert!(!is_unapplied(Error::new(Reason::ConnectionLost, "")));
    // From a busy proxy, which may have forwarded requests.
    assert!(!is_unapplied(tonic::Status::resource_exhausted("").into()));
}

#[test]
fn server_states_whether_a_write_may_be_applied() {
    let stated = |maybe_applied: Option<bool>| {
        let metadata = maybe_applied.map(|stated| ("maybe_applied".to_owned(), stated.to_string()));
        let metadata: std::collections::HashMap<String, String> = metadata.into_iter().collect();
        let mut details = ErrorDetails::with_error_info("UNAVAILABLE", "quorate", metadata);
        details.set_retry_info(Some(Duration::from_millis(100)));
        let unary = Error::from(tonic::Status::with_error_details(tonic::Code::Unavailable, "x", details));
        let reason = v1::ErrorReason::Unavailable as i32;
        let on_channel =
            v1::Error { reason, message: "x".into(), retry_after_ms: Some(100), maybe_applied, ..Default::default() };
        assert_eq!(unary, Error::from(on_channel));
        let sent = unary.of_sent_write();
        (sent.maybe_applied(), sent.states_not_applied())
    };
    assert_eq!(stated(Some(true)), (true, false));
    assert_eq!(stated(Some(false)), (false, true));
    assert_eq!(stated(None), (true, false));
}

#[test]
fn write_in_doubt_loses_its_retry_delay() {
    let unavailable =
        v1::Error { reason: v1::ErrorReason::Unavailable as i32, retry_after_ms: Some(100), ..Default::default() };
    let read = Error::from(unavailable);
    assert_eq!(read.clone().of_sent_write().without_unsafe_retry_delay().retry_after(), None);
    assert_eq!(read.without_unsafe_retry_delay().retry_after(), Some(Duration::from_millis(100)));
}

#[test]
fn busy_proxy_leaves_a_write_in_doubt() {
    let proxy = Error::from(tonic::Status::resource_exhausted("too many requests"));
    assert_eq!(proxy.reason(), Reason::Throttled);
    assert!(!proxy.is_refused_by_busy_server() && proxy.of_sent_write().maybe_applied());
    let server = Error::from(v1::Error { reason: v1::ErrorReason::Throttled as i32, ..Default::default() });
    assert!(server.is_refused_by_busy_server() && !server.of_sent_write().maybe_applied());
}
