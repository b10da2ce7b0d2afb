//! The table of error codes, and the rendering of problems.

use http::Method;
use http_body_util::BodyExt;
use serde_json::{Value, json};

use super::*;

/// Every reason of the servers with its HTTP status.
const TABLE: [(Reason, u16); 35] = [
    (Reason::InvalidPath, 400),
    (Reason::BadArguments, 400),
    (Reason::InvalidAcl, 400),
    (Reason::NoNode, 404),
    (Reason::NoParent, 409),
    (Reason::NodeExists, 409),
    (Reason::BadVersion, 412),
    (Reason::NotEmpty, 409),
    (Reason::NoChildrenForEphemerals, 409),
    (Reason::NoAuth, 403),
    (Reason::AuthFailed, 401),
    (Reason::SessionExpired, 409),
    (Reason::SessionMoved, 409),
    (Reason::SessionRequired, 409),
    (Reason::TooLarge, 413),
    (Reason::QuotaExceeded, 507),
    (Reason::Throttled, 429),
    (Reason::DiskFull, 507),
    (Reason::Unavailable, 503),
    (Reason::DeadlineExceeded, 504),
    (Reason::Compacted, 410),
    (Reason::Lagged, 503),
    (Reason::NoWatcher, 404),
    (Reason::TooMany, 409),
    (Reason::RequestIdReused, 422),
    (Reason::RequestIdForgotten, 409),
    (Reason::ZxidUnknown, 409),
    (Reason::NotApplied, 409),
    (Reason::Unimplemented, 501),
    (Reason::DigestMismatch, 500),
    (Reason::Internal, 500),
    (Reason::ReconfigInProgress, 409),
    (Reason::ServersNotReady, 409),
    (Reason::NoServer, 404),
    (Reason::RestoreInProgress, 409),
];

const REJECTIONS: [Rejection; 8] = [
    Rejection::NoRoute,
    Rejection::MethodNotAllowed,
    Rejection::RequestTimeout,
    Rejection::UnsupportedMediaType,
    Rejection::UriTooLong,
    Rejection::HeaderTooLarge,
    Rejection::HostRefused,
    Rejection::OriginRefused,
];

async fn render(problem: &Problem, method: Method, format: ProblemFormat) -> (Response<()>, Vec<u8>) {
    let instance = "/v1/znodes/a";
    let request_id = "r-1";
    let zxid = Some(Hex(0x10));
    let is_idempotent = method.is_safe();
    let has_token = false;
    let uses_tokens = false;
    let context = RequestContext { instance, request_id, zxid, is_idempotent, has_token, uses_tokens, format };
    let mut response = problem.clone().into_response();
    problem.render(&context, &mut response);
    let (parts, body) = response.into_parts();
    (Response::from_parts(parts, ()), body.collect().await.unwrap().to_bytes().to_vec())
}

#[tokio::test(flavor = "current_thread")]
async fn every_reason_has_status_and_code() {
    for (reason, status) in TABLE {
        let problem = Problem::new(reason, "why");
        let (response, body) = render(&problem, Method::GET, ProblemFormat::Json).await;
        assert_eq!(response.status().as_u16(), status);
        let document: Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(document["code"], reason.as_str());
        assert_eq!(document["status"], status);
        assert_eq!(
            document["type"],
            format!("urn:quorate:problem:{}", reason.as_str().to_lowercase().replace('_', "-"))
        );
        assert_eq!(response.headers().contains_key(RETRY_AFTER), matches!(status, 429 | 503), "{reason}");
        assert_eq!(response.headers().contains_key(WWW_AUTHENTICATE), status == 401, "{reason}");
    }
}

#[test]
fn connection_errors_map_to_api_reasons() {
    let code = |reason| Problem::new(reason, "").code();
    assert_eq!(code(Reason::Unreachable), "UNAVAILABLE");
    assert_eq!(code(Reason::ConnectionLost), "UNAVAILABLE");
    assert_eq!(code(Reason::Closed), "UNAVAILABLE");
    assert_eq!(code(Reason::Timeout), "DEADLINE_EXCEEDED");
    assert_eq!(code(Reason::Protocol), "INTERNAL");
}

#[test]
fn codes_are_unique() {
    let codes = TABLE.iter().map(|(reason, _)| ProblemKind::from(*reason)).chain(REJECTIONS.map(ProblemKind::from));
    let mut codes: Vec<_> = codes.map(|kind| (kind.code, kind.title)).collect();
    assert!(codes.iter().all(|(_, title)| !title.is_empty()));
    codes.sort_unstable();
    codes.dedup_by_key(|(code, _)| *code);
    assert_eq!(codes.len(), TABLE.len() + REJECTIONS.len());
}

#[tokio::test(flavor = "current_thread")]
async fn document_omits_unset_fields() {
    let problem = Problem::new(Reason::NoNode, "there is no such znode").with_path("/a");
    let (response, body) = render(&problem, Method::GET, ProblemFormat::Json).await;
    assert_eq!(response.headers()[CONTENT_TYPE], "application/problem+json");
    assert_eq!(response.headers()[CACHE_CONTROL], "no-store");
    let expected = json!({
        "type": "urn:quorate:problem:no-node",
        "title": "The znode does not exist",
        "status": 404,
        "detail": "there is no such znode",
        "instance": "/v1/znodes/a",
        "code": "NO_NODE",
        "path": "/a",
        "zxid": "0x10",
        "request_id": "r-1",
    });
    assert_eq!(serde_json::from_slice::<Value>(&body).unwrap(), expected);
}

#[test]
fn first_path_is_kept() {
    let problem = Problem::new(Reason::NoNode, "").with_path("/a").with_path("/b");
    assert_eq!(problem.0.path.as_deref(), Some("/a"));
}

#[tokio::test(flavor = "current_thread")]
async fn retry_after_is_in_seconds_and_milliseconds() {
    let check = async |wait_ms: u64, seconds: &str| {
        let mut problem = Problem::new(Reason::Throttled, "");
        problem.0.retry_after = Some(Duration::from_millis(wait_ms));
        let (response, body) = render(&problem, Method::GET, ProblemFormat::Json).await;
        assert_eq!(response.headers()[RETRY_AFTER], seconds);
        assert_eq!(serde_json::from_slice::<Value>(&body).unwrap()["retry_after_ms"], wait_ms);
    };
    check(0, "1").await;
    check(1, "1").await;
    check(1_000, "1").await;
    check(1_001, "2").await;
}

#[tokio::test(flavor = "current_thread")]
async fn maybe_applied_write_has_no_retry_after() {
    let check = async |maybe_applied, method: Method, has_hint| {
        let mut problem = Problem::new(Reason::Unavailable, "");
        problem.0.maybe_applied = maybe_applied;
        let (response, body) = render(&problem, method, ProblemFormat::Json).await;
        let document: Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(response.headers().contains_key(RETRY_AFTER), has_hint);
        assert_eq!(document.get("retry_after_ms").is_some(), has_hint);
        assert_eq!(document["maybe_applied"] == true, maybe_applied);
    };
    check(true, Method::POST, false).await;
    check(false, Method::POST, true).await;
    check(false, Method::GET, true).await;
}

#[tokio::test(flavor = "current_thread")]
async fn failed_condition_changes_only_the_status() {
    let problem = Problem::new(Reason::NodeExists, "").into_failed_condition();
    let (response, body) = render(&problem, Method::GET, ProblemFormat::Json).await;
    assert_eq!(response.status(), StatusCode::PRECONDITION_FAILED);
    let document: Value = serde_json::from_slice(&body).unwrap();
    assert_eq!((&document["code"], &document["status"]), (&json!("NODE_EXISTS"), &json!(412)));
}

#[tokio::test(flavor = "current_thread")]
async fn html_problem_is_escaped() {
    let problem = Problem::bad_arguments("<script>alert('x')</script> & \"y\"").with_path("/<b>");
    let (response, body) = render(&problem, Method::GET, ProblemFormat::Html).await;
    assert_eq!(response.headers()[CONTENT_TYPE], "text/html; charset=utf-8");
    let page = String::from_utf8(body).unwrap();
    assert!(page.contains("&lt;script&gt;alert(&#39;x&#39;)&lt;/script&gt; &amp; &quot;y&quot;"), "{page}");
    assert!(page.contains("<code>/&lt;b&gt;</code>") && !page.contains("<script>"), "{page}");
}

#[test]
fn client_error_keeps_reason_and_message() {
    let problem = Problem::from(quorate_client::Error::new(Reason::BadVersion, "it has changed"));
    assert_eq!((problem.code(), problem.detail()), ("BAD_VERSION", "it has changed"));
    assert_eq!(problem.reason(), Some(Reason::BadVersion));
}

#[test]
fn grpc_field_names_are_replaced_or_removed() {
    let detail = |message: &str| {
        Problem::from(quorate_client::Error::new(Reason::ZxidUnknown, message.to_owned())).detail().to_owned()
    };
    assert_eq!(
        detail("options.min_zxid: belongs to ensemble 0x1, but this is 0x2"),
        "Quorate-Min-Zxid: belongs to ensemble 0x1, but this is 0x2"
    );
    assert_eq!(detail("piece: invalid backup: too short"), "invalid backup: too short");
    assert_eq!(detail("there is no such znode"), "there is no such znode");
}
