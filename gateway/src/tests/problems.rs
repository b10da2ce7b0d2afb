//! Every failure is a problem.

use std::time::Duration;

use super::*;

/// Checks that a problem is complete and agrees with the response.
fn check_problem(response: &TestResponse, uri: &str) {
    assert_eq!(response.header("content-type"), "application/problem+json", "{uri}: {response:?}");
    let document = response.json();
    assert_eq!(document["status"], response.status.as_u16(), "{uri}");
    assert_eq!(document["request_id"], response.header("x-request-id"), "{uri}");
    assert_eq!(document["instance"], uri.split('?').next().unwrap(), "{uri}");
    for field in ["type", "title", "detail", "code"] {
        assert!(document[field].as_str().is_some_and(|text| !text.is_empty()), "{uri}: {field}");
    }
}

#[tokio::test]
async fn invalid_request_is_a_problem() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    // The gateway adds `quorate-zxid` to a problem only after a server has sent a zxid.
    get(&gateway, "/v1/znodes/a").await;
    fake.take_operations();
    let envelope = ("content-type", "application/vnd.quorate+json");
    let none = ("x-none", "");
    for (method, uri, header, body, status, code) in [
        ("GET", "/", none, "", 404, "NO_ROUTE"),
        ("GET", "/v1/znodes", none, "", 404, "NO_ROUTE"),
        ("GET", "/v2/znodes/a", none, "", 404, "NO_ROUTE"),
        ("GET", "//v1/znodes/a", none, "", 404, "NO_ROUTE"),
        ("GET", "/v1/sessions/", none, "", 404, "NO_ROUTE"),
        ("PATCH", "/v1/znodes/a", none, "", 405, "METHOD_NOT_ALLOWED"),
        ("OPTIONS", "/v1/znodes/", none, "", 405, "METHOD_NOT_ALLOWED"),
        ("POST", "/v1/children/a", none, "", 405, "METHOD_NOT_ALLOWED"),
        ("DELETE", "/v1/stats/", none, "", 405, "METHOD_NOT_ALLOWED"),
        ("PUT", "/v1/sessions", none, "", 405, "METHOD_NOT_ALLOWED"),
        ("POST", "/livez", none, "", 405, "METHOD_NOT_ALLOWED"),
        ("GET", "/v1/znodes/a/../b", none, "", 400, "INVALID_PATH"),
        ("GET", "/v1/znodes/%2e%2e/b", none, "", 400, "INVALID_PATH"),
        ("GET", "/v1/znodes//a", none, "", 400, "INVALID_PATH"),
        ("GET", "/v1/znodes/%ff", none, "", 400, "INVALID_PATH"),
        ("PUT", "/v1/znodes/a%00", none, "", 400, "INVALID_PATH"),
        ("GET", "/v1/children/a//b", none, "", 400, "INVALID_PATH"),
        ("GET", "/v1/stats/%zz", none, "", 400, "INVALID_PATH"),
        ("GET", "/v1/watch?path=a", none, "", 400, "INVALID_PATH"),
        ("GET", "/v1/watch?path=/a/..", none, "", 400, "INVALID_PATH"),
        ("GET", "/v1/watch", none, "", 400, "BAD_ARGUMENTS"),
        ("GET", "/v1/watch?path=/a&recursive=true&children=true", none, "", 400, "BAD_ARGUMENTS"),
        ("GET", "/v1/watch?path=/a&initial=true&from=0x1", none, "", 400, "BAD_ARGUMENTS"),
        ("GET", "/v1/watch?path=/a&from=1f", none, "", 400, "BAD_ARGUMENTS"),
        ("GET", "/v1/watch?path=/a&from=0x1,0x2", none, "", 400, "BAD_ARGUMENTS"),
        ("GET", "/v1/watch?path=/a", ("last-event-id", "7"), "", 400, "BAD_ARGUMENTS"),
        ("GET", "/v1/znodes/a?consistency=strong", none, "", 400, "BAD_ARGUMENTS"),
        ("GET", "/v1/znodes/a?x=1", none, "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a?version=", none, "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a?version", none, "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a?version=%31%", none, "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a?version=1.5", none, "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a?version=9999999999", none, "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a?version=1", ("if-match", "\"0x1\""), "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a", ("if-none-match", "\"0x1\""), "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a", ("if-match", "0x1"), "", 400, "BAD_ARGUMENTS"),
        ("POST", "/v1/znodes/a", ("if-match", "\"0x1\""), "", 400, "BAD_ARGUMENTS"),
        ("DELETE", "/v1/znodes/a", ("if-none-match", "*"), "", 400, "BAD_ARGUMENTS"),
        ("DELETE", "/v1/znodes/a?max=1", none, "", 400, "BAD_ARGUMENTS"),
        ("DELETE", "/v1/znodes/a?recursive=true&max=0", none, "", 400, "BAD_ARGUMENTS"),
        ("DELETE", "/v1/znodes/a?recursive=true&max=10001", none, "", 400, "BAD_ARGUMENTS"),
        ("DELETE", "/v1/znodes/a?recursive=true&version=3", none, "", 400, "BAD_ARGUMENTS"),
        ("DELETE", "/v1/znodes/a?recursive=true", ("if-match", "\"0x10\""), "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a", envelope, "{}", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a", envelope, "not json", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a", envelope, r#"{"data":"x","path":"/b"}"#, 400, "BAD_ARGUMENTS"),
        ("GET", "/v1/znodes/a", ("quorate-min-zxid", "7"), "", 400, "BAD_ARGUMENTS"),
        ("GET", "/v1/znodes/a", ("quorate-session", "0x1f"), "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a", ("idempotency-key", ""), "", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a", ("content-range", "bytes 0-1/9"), "xy", 400, "BAD_ARGUMENTS"),
        ("PUT", "/v1/znodes/a", ("content-encoding", "gzip"), "", 415, "UNSUPPORTED_MEDIA_TYPE"),
        ("GET", "/v1/znodes/a", ("host", "evil.example"), "", 421, "HOST_REFUSED"),
        ("PUT", "/v1/znodes/a", ("origin", "https://evil.example"), "", 403, "ORIGIN_REFUSED"),
        ("GET", "/readyz", ("origin", "null"), "", 403, "ORIGIN_REFUSED"),
    ] {
        let response = send(&gateway, request(method, uri).header(header.0, header.1), body).await;
        assert_eq!(response.status_and_code(), (status, code.to_owned()), "{method} {uri} {header:?}");
        check_problem(&response, uri);
        assert!(response.header("quorate-zxid").starts_with("0x5eed:0x"), "{method} {uri}");
        assert_eq!(status == 405, !response.header("allow").is_empty(), "{method} {uri}");
    }
    assert_eq!(fake.take_operations().len(), 0, "an invalid request was forwarded");
}

#[tokio::test]
async fn every_server_error_has_a_status() {
    for number in 1.. {
        let Ok(reason) = v1::ErrorReason::try_from(number) else {
            assert_eq!(number, 36, "a reason was added: add it to `problem/kind.rs`");
            return;
        };
        // The gateway retries temporary failures, unless the wait would end after the time limit. A retry just before
        // that limit would end with another error.
        let is_retried = matches!(reason, v1::ErrorReason::Throttled | v1::ErrorReason::Unavailable);
        let request_timeout = Duration::from_millis(if is_retried { 1_000 } else { 10_000 });
        let message = reason.as_str_name().to_owned();
        let retry_after_ms = is_retried.then_some(2_000);
        let error = v1::Error { reason: number, message, retry_after_ms, ..Default::default() };
        let fake = FakeServer::with_replies(move |_| v1::channel_reply::Result::Error(error.clone()));
        let gateway = router(fake.builder(), Config { request_timeout, ..Config::default() });
        let response = get(&gateway, "/v1/znodes/a").await;
        check_problem(&response, "/v1/znodes/a");
        let document = response.json();
        let code = reason.as_str_name().trim_start_matches("ERROR_REASON_");
        assert_eq!((&document["code"], &document["path"]), (&Value::from(code), &Value::from("/a")));
        assert!(document["detail"].as_str().unwrap().contains(code), "{document}");
    }
}

#[tokio::test]
async fn unreachable_servers_are_a_problem() {
    let servers = quorate_client::Client::builder()
        .connector(|_| async { Err::<tokio::io::DuplexStream, _>(std::io::Error::other("connection refused")) });
    let config = Config { request_timeout: Duration::from_millis(50), ..Config::default() };
    let config = Config { ready_timeout: Duration::from_millis(50), ..config };
    let gateway = router(servers, config);
    for uri in ["/v1/znodes/a", "/v1/watch?path=/a", "/readyz"] {
        let response = get(&gateway, uri).await;
        check_problem(&response, uri);
        assert_eq!(response.status_and_code(), (503, "UNAVAILABLE".to_owned()), "{uri}");
        assert_eq!((response.header("retry-after"), response.header("quorate-zxid")), ("1", ""), "{uri}");
    }
    // An `EventSource` reconnects only after the status 200.
    let browser = request("GET", "/v1/watch?path=/a").header("accept", "text/event-stream");
    let response = send(&gateway, browser, "").await;
    assert_eq!((response.status, response.header("content-type")), (StatusCode::OK, "text/event-stream"));
    assert_eq!(response.body, "retry: 1000\n\n: UNAVAILABLE\n\n");
}

#[tokio::test]
async fn timeout_without_quorum_names_the_cause() {
    let timeout = v1::ErrorReason::DeadlineExceeded;
    let gateway = gateway(&FakeServer::unready_rejecting(timeout));
    for (method, uri) in [("GET", "/v1/znodes/a"), ("PUT", "/v1/znodes/a"), ("POST", "/v1/sessions")] {
        let response = send(&gateway, request(method, uri), "").await;
        check_problem(&response, uri);
        assert_eq!(response.status_and_code(), (503, "UNAVAILABLE".to_owned()), "{method} {uri}");
        // A repeated write could be applied twice. A repeated request for a session is harmless: the first session
        // expires.
        let retry_after = if method == "PUT" { "" } else { "1" };
        assert_eq!(response.header("retry-after"), retry_after, "{method} {uri}");
        let problem = response.json();
        let detail = problem["detail"].as_str().unwrap();
        assert!(detail.contains("server 1 does not accept writes: it is leading, but"), "{method} {uri}: {detail}");
        assert_eq!(detail.contains("consistency=local"), method == "GET", "{method} {uri}: {detail}");
        assert_eq!(problem["maybe_applied"] == true, method != "GET", "{method} {uri}: {problem}");
    }
    let idempotent = request("PUT", "/v1/znodes/a").header("idempotency-key", "5f0c");
    assert_eq!(send(&gateway, idempotent, "").await.header("retry-after"), "1");
    // If the server has a quorum, the response stays a timeout.
    let response = get(&super::gateway(&FakeServer::rejecting(timeout)), "/v1/znodes/a").await;
    assert_eq!(response.status_and_code(), (504, "DEADLINE_EXCEEDED".to_owned()));
}

#[tokio::test]
async fn browser_gets_html_problem() {
    let gateway = gateway(&FakeServer::rejecting(v1::ErrorReason::NoNode));
    let response = send(&gateway, request("GET", "/v1/znodes/a").header("accept", "text/html,*/*;q=0.8"), "").await;
    assert_eq!((response.status.as_u16(), response.header("content-type")), (404, "text/html; charset=utf-8"));
    assert!(response.body.starts_with(b"<!doctype html>"));
}

#[tokio::test]
async fn valid_request_id_is_kept() {
    let gateway = gateway(&znode_server());
    let returned_id = async |id: &str| {
        let response = send(&gateway, request("GET", "/livez").header("x-request-id", id), "").await;
        response.header("x-request-id").to_owned()
    };
    assert_eq!(returned_id("checkout-7/a.b").await, "checkout-7/a.b");
    let first = returned_id("").await;
    let second = returned_id("").await;
    assert!(!first.is_empty() && first != second);
    for invalid in ["a b", "a\"b", "<b>", &"x".repeat(129), "a\tb"] {
        assert_ne!(returned_id(invalid).await, invalid);
    }
}
