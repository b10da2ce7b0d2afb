//! The routes for locks, in a server and in a separate gateway. `tokens::rest` has them with tokens and tenants.

use std::time::{Duration, Instant};

use http::Method;
use quorate_tests::harness::{Gateway, RestClient, Server, ServerOptions, send_signal, strict, wait};
use serde_json::{Value, json};

use super::{Shell, children, expect, hold_of, queue_becomes, sessions_become};

async fn send_json(rest: &RestClient, method: Method, target: &str, body: Value) -> u16 {
    rest.send(method, target, &[("content-type", "application/json")], body.to_string()).await.unwrap().status.as_u16()
}

#[tokio::test]
async fn hold_works_through_any_gateway_until_it_is_lost() {
    let server = Server::start();
    let origin = "https://app.example";
    let gateway = Gateway::start(&[server.address("grpc")], &["--cors-origins", origin, "--log", "debug"]);
    let rest = server.rest();
    let other = gateway.rest();
    let held = expect(&rest, "POST /v1/locks/a/b?data=x%20y&timeout_ms=200000", &[], 201).await;
    assert!(held["valid_ms"].as_u64() >= Some(200_000));
    let znode = held["check"]["path"].as_str().unwrap();
    let stat = rest.get(&format!("/v1/znodes{znode}")).await.unwrap();
    let token = u64::from_str_radix(&stat.header("quorate-stat-czxid")[2..], 16).unwrap().to_string();
    assert_eq!(held["token"], token);
    let holder = json!({
        "path": znode, "mode": "exclusive", "token": token, "data": "x y", "encoding": "utf8",
        "session_id": stat.header("quorate-stat-ephemeral-owner"),
    });
    assert_eq!(expect(&other, "GET /v1/locks/a/b", &[], 200).await["holders"], json!([holder]));
    assert_eq!(expect(&other, "POST /v1/locks/a/b", &[], 409).await["name"], "LOCK_HELD");

    let preflight = [
        ("origin", origin),
        ("access-control-request-method", "PUT"),
        ("access-control-request-headers", "quorate-hold"),
    ];
    let allowed = other.send(Method::OPTIONS, "/v1/locks/a/b", &preflight, "").await.unwrap();
    assert!(allowed.header("access-control-allow-headers").contains("quorate-hold"));
    let hold = hold_of(&held);
    expect(&other, "DELETE /v1/locks/a/mistyped", &hold, 400).await;
    assert!(expect(&other, "PUT /v1/locks/a%2Fb", &hold, 200).await["valid_ms"].as_u64() >= Some(200_000));
    let check = async || send_json(&other, Method::POST, "/v1/multi", json!({"operations": [held["check"]]})).await;
    assert_eq!(check().await, 200);

    expect(&rest, &format!("DELETE /v1/znodes{znode}"), &[], 204).await;
    assert_eq!(check().await, 404);
    assert_eq!(expect(&other, "PUT /v1/locks/a/b", &hold, 404).await["name"], "LOCK_LOST");
    for rest in [&other, &rest] {
        expect(rest, "DELETE /v1/locks/a/b", &hold, 204).await;
    }
    assert_eq!(expect(&other, "PUT /v1/locks/a/b", &hold, 409).await["code"], "SESSION_EXPIRED");
}

#[tokio::test]
async fn session_and_key_name_an_attempt() {
    let server = Server::start();
    let rest = server.rest();
    let session = expect(&rest, "POST /v1/sessions", &[], 201).await;
    let [id, secret] = ["session_id", "secret"].map(|field| session[field].as_str().unwrap());
    let key = |key| [("quorate-session", id), ("quorate-session-secret", secret), ("idempotency-key", key)];
    let read = "POST /v1/locks/a?mode=read";
    let write = "POST /v1/locks/a?mode=write&keep_place=true&wait=1ms";
    let without_key = expect(&rest, read, &key("1")[..2], 400).await;
    assert!(without_key["detail"].as_str().unwrap().starts_with("Idempotency-Key: "), "{without_key}");
    let first = expect(&rest, read, &key("1"), 201).await;
    assert_eq!(expect(&rest, read, &key("1"), 201).await["token"], first["token"]);
    expect(&rest, read, &key("2"), 201).await;
    expect(&rest, write, &key("3"), 409).await;
    assert_eq!(expect(&rest, "PUT /v1/locks/a", &key("3"), 409).await["name"], "LOCK_HELD");
    assert_eq!(queue_becomes(&rest, "/a", 2, 1).await["holders"][1]["mode"], "read");
    expect(&rest, "DELETE /v1/locks/a", &hold_of(&first), 204).await;
    expect(&rest, "DELETE /v1/locks/a", &key("2"), 204).await;
    expect(&rest, write, &key("3"), 201).await;
    assert_eq!(expect(&rest, read, &key("2"), 404).await["name"], "LOCK_LOST");
    assert_eq!(queue_becomes(&rest, "/a", 1, 0).await["holders"][0]["mode"], "write");
}

/// Checks that refused requests say why, and leave neither a znode nor a session.
pub(crate) async fn check_refusals(rest: &RestClient) {
    rest.put("/v1/znodes/value", "x").await.unwrap();
    rest.put("/v1/znodes/closed", "").await.unwrap();
    let acl = json!({"acl": [{"scheme": "world", "id": "anyone", "perms": "cr"}]});
    assert_eq!(send_json(rest, Method::PUT, "/v1/acls/closed", acl).await, 200);
    for (request, header, status, words) in [
        ("POST /v1/locks/value?timeout_ms=300000", None, 400, "has a value"),
        ("POST /v1/locks/closed?wait=1s&timeout_ms=300000", None, 403, "does not grant you DELETE"),
        ("POST /v1/locks/new?wait=61s", None, 400, "wait must be at most 60 s"),
        ("POST /v1/locks/new?timeout_ms=600000", None, 400, "timeout_ms: must be at most 300000"),
        ("POST /v1/locks/new?keep_place=true", None, 400, "keep_place: needs a session"),
        ("POST /v1/locks/new?mode=shared", None, 400, "`read`"),
        ("POST /v1/locks/new", Some(("idempotency-key", "a")), 400, "Idempotency-Key: needs a session"),
        ("PUT /v1/locks/new", None, 400, "Quorate-Hold is missing"),
        ("PUT /v1/locks/new?timeout_ms=1", None, 400, "unknown field"),
        ("DELETE /v1/locks/new", Some(("quorate-hold", "null")), 400, "invalid Quorate-Hold"),
        ("GET /v1/locks/new?wait=2m", None, 400, "wait must be at most 60 s"),
        ("GET /v1/locks/new?from=0x100000002", None, 400, "`next`"),
    ] {
        let problem = expect(rest, request, header.as_slice(), status).await;
        assert!(problem["detail"].as_str().unwrap().contains(words), "{request}: {problem}");
    }
    assert_eq!(send_json(rest, Method::POST, "/v1/locks/new", json!({"data": "x"})).await, 400);
    expect(rest, "GET /v1/znodes/new", &[], 404).await;
    assert_eq!([children(rest, "/value").await, children(rest, "/closed").await], [0, 0]);
    sessions_become(rest, 0).await;
}

/// Checks that a waiting curl leaves the queue when it is killed, long before its wait or its session would end.
pub(crate) async fn check_vanishing_waiter(rest: &RestClient, address: &str, header: &str) {
    let held = expect(rest, "POST /v1/locks/busy?timeout_ms=300000", &[], 201).await;
    let shell = Shell::new(address);
    // The wait of this contender would run out before those of the killed ones.
    let earlier = expect(rest, "POST /v1/locks/busy?wait=1m&timeout_ms=300000", &[], 201);
    let (next, ()) = tokio::join!(earlier, async {
        queue_becomes(rest, "/busy", 1, 1).await;
        for version in ["--http1.1", "--http2-prior-knowledge"] {
            let script = format!(r#"curl -sS {version} -H "$H" -X POST "$Q/v1/locks/busy?wait=1m&timeout_ms=300000""#);
            let waiter = shell.start(&script, &[("H", header)]);
            queue_becomes(rest, "/busy", 1, 2).await;
            drop(waiter);
            queue_becomes(rest, "/busy", 1, 1).await;
        }
        expect(rest, "DELETE /v1/locks/busy", &hold_of(&held), 204).await;
    });
    expect(rest, "DELETE /v1/locks/busy", &hold_of(&next), 204).await;
    sessions_become(rest, 0).await;
}

#[tokio::test]
async fn failed_attempts_leave_nothing_behind() {
    // Every caller may list the sessions there, whatever the ACLs are.
    let arguments = vec!["--insecure".to_owned()];
    let server = Server::start_with(ServerOptions { arguments, ..Default::default() });
    check_refusals(&server.rest()).await;
    check_vanishing_waiter(&server.rest(), server.address("http"), "Accept: */*").await;
}

#[tokio::test]
async fn strict_long_poll_answers_when_the_holders_differ() {
    let server = Server::start();
    let rest = server.rest();
    let poll = async |previous: &Value, wait: &str| {
        let request = format!("GET /v1/locks/a?wait={wait}&from={}", previous["next"].as_str().unwrap());
        expect(&rest, &request, &[], 200).await
    };
    let waits_in_vain = async |previous: &Value| {
        rest.put("/v1/znodes/other", "x").await.unwrap();
        let started = Instant::now();
        assert_eq!(poll(previous, "300ms").await["next"], previous["next"]);
        assert!(started.elapsed() >= Duration::from_millis(300));
    };
    let began = Instant::now();
    let missing = expect(&rest, "GET /v1/locks/a", &[], 200).await;
    waits_in_vain(&missing).await;
    let (taken, held) = tokio::join!(poll(&missing, "1m"), async {
        waits_in_vain(&missing).await;
        expect(&rest, "POST /v1/locks/a", &[], 201).await
    });
    assert_eq!(taken["holders"][0]["token"], held["token"]);
    tokio::join!(waits_in_vain(&taken), expect(&rest, "POST /v1/locks/a", &[], 409));
    // Between two polls, the lock disappears without a trace, and then gets another holder.
    expect(&rest, "DELETE /v1/znodes/a?recursive=true", &[], 204).await;
    assert_eq!(poll(&taken, "1m").await["holders"], json!([]));
    let held = expect(&rest, "POST /v1/locks/a", &[], 201).await;
    assert_eq!(poll(&taken, "1m").await["holders"][0]["token"], held["token"]);
    strict::at_most("polls that may wait for a minute", began.elapsed(), Duration::from_secs(5));
}

#[tokio::test]
async fn waits_outlast_the_time_limit_and_end_at_shutdown() {
    let server = Server::start();
    let gateway = Gateway::start(&[server.address("grpc")], &["--timeout", "5s"]);
    let rest = gateway.rest();
    let shell = Shell::new(gateway.address());
    expect(&server.rest(), "POST /v1/locks/a?timeout_ms=300000", &[], 201).await;
    expect(&server.rest(), "POST /v1/locks/a?wait=1100ms", &[], 409).await;
    assert!(!server.log().contains("lock-waits"), "a wait is no slow request");
    let metrics = server.rest().get("/metrics").await.unwrap();
    for resource in ["locks", "lock-waits"] {
        let line = format!("quorate_gateway_request_duration_seconds_count{{resource=\"{resource}\"}} 1\n");
        assert!(String::from_utf8_lossy(&metrics.body).contains(&line), "{line}");
    }

    let mut stream = shell.start("curl -fsSN $Q/v1/holders/a", &[]);
    tokio::join!(
        expect(&rest, "POST /v1/locks/a?wait=1m&timeout_ms=300000", &[], 503),
        expect(&rest, "GET /v1/locks/a?wait=1m", &[], 503),
        async {
            wait::until("a heartbeat, after 10 s", async || stream.output().contains("\n\n: keep-alive\n\n")).await;
            queue_becomes(&rest, "/a", 1, 1).await;
            send_signal(gateway.pid(), "TERM");
        },
    );
    assert_eq!(stream.output().matches("\ndata: ").count(), 1);
    assert!(stream.succeeds().await);
    sessions_become(&server.rest(), 1).await;
}
