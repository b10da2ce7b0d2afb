//! Clients of the HTTP API that show that they are alive: by writes of a TTL znode, or by long polls in a session.

use http::{Method, StatusCode};
use quorate_tests::harness::{RestClient, Server};
use serde_json::{Value, json};

async fn get(rest: &RestClient, target: &str) -> Value {
    let response = rest.get(target).await.unwrap();
    assert_eq!(response.status, StatusCode::OK, "{target}: {response:?}");
    response.json()
}

#[tokio::test]
async fn late_heartbeat_creates_a_znode_that_expires_again() {
    let server = Server::start();
    let rest = server.rest();
    for _ in 0..2 {
        let created = rest.put("/v1/znodes/web/a?mode=ttl&ttl_ms=100&parents=true", "up").await.unwrap();
        assert_eq!(created.status, StatusCode::CREATED, "{created:?}");
        let from = created.json()["stat"]["czxid"].as_str().unwrap().to_owned();
        let poll = get(&rest, &format!("/v1/watch?path=/web/a&wait=60s&from={from}")).await;
        assert_eq!(poll["events"][0]["type"], "deleted", "{poll}");
    }
}

#[tokio::test]
async fn heartbeats_refresh_a_znode_and_can_be_repeated() {
    let server = Server::start();
    let rest = server.rest();
    let target = "/v1/znodes/web/a?mode=ttl&ttl_ms=600000&parents=true";
    for (key, status, version) in [("a", 201, 0), ("a", 201, 0), ("b", 200, 1), ("b", 200, 1)] {
        let written = rest.send(Method::PUT, target, &[("idempotency-key", key)], "up").await.unwrap();
        assert_eq!((written.status.as_u16(), &written.json()["stat"]["version"]), (status, &json!(version)));
    }
    let absent = [("if-none-match", "*")];
    rest.send(Method::PUT, "/v1/znodes/web/b?mode=ttl&ttl_ms=700000", &absent, "up").await.unwrap();
    let tree = get(&rest, "/v1/tree/web").await;
    let ttls: Vec<_> = tree["znodes"].as_array().unwrap().iter().map(|znode| znode["ttl_ms"].as_u64()).collect();
    assert_eq!(ttls, [None, Some(600_000), Some(700_000)]);

    assert_eq!(rest.put("/v1/znodes/db/a?mode=ttl&ttl_ms=1", "up").await.unwrap().reason(), "NO_PARENT");
    for query in ["mode=ttl", "ttl_ms=1", "mode=ttl&ttl_ms=0", "mode=ephemeral", "mode=ttl-sequential&ttl_ms=1"] {
        let refused = rest.put(&format!("/v1/znodes/web/a?{query}"), "up").await.unwrap();
        assert_eq!(refused.status, StatusCode::BAD_REQUEST, "{query}");
    }
}

#[tokio::test]
async fn long_poll_keeps_its_session_alive_only_on_request() {
    let server = Server::start();
    let rest = server.rest();
    let opened = rest.send(Method::POST, "/v1/sessions", &[], r#"{"timeout_ms":4000}"#).await.unwrap().json();
    let field = |name: &str| opened[name].as_str().unwrap();
    let session = [("quorate-session", field("session_id")), ("quorate-session-secret", field("secret"))];
    let created = rest.send(Method::POST, "/v1/znodes/a?mode=ephemeral", &session, "").await.unwrap();
    assert_eq!(created.status, StatusCode::CREATED, "{created:?}");
    let poll =
        async |query: &str| rest.send(Method::GET, &format!("/v1/watch?path=/a&{query}"), &session, "").await.unwrap();
    assert_eq!(poll("wait=6s&keep_session=true").await.json()["events"], json!([]));
    assert_eq!(poll("wait=60s").await.json()["events"][0]["type"], "deleted");
    assert_eq!(poll("wait=6s&keep_session=true").await.reason(), "SESSION_EXPIRED");

    assert_eq!(poll("keep_session=true").await.status, StatusCode::BAD_REQUEST, "a stream has no end");
    let without_session = rest.get("/v1/watch?path=/a&wait=1s&keep_session=true").await.unwrap();
    assert_eq!(without_session.status, StatusCode::BAD_REQUEST);
}
