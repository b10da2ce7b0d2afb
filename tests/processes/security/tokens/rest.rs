//! The operations of the HTTP API, and the commands of ZooKeeper's AdminServer.

use std::collections::BTreeSet;

use http::{Method, StatusCode};
use quorate_tests::harness::{Gateway, HttpResponse, RestClient, Server};

use super::access::{Access, Answer, CLUSTER_ADMIN, CLUSTER_READ, Caller, Callers, Outcome, ZNODE_READ, ZNODE_WRITE};
use super::issuer::{Issuer, SCOPES};
use super::tenant_access::{SHOP, TenantCallers};
use super::{get, request_metrics};
use crate::apis::curl::routes::{check_refusals, check_vanishing_waiter};
use crate::apis::curl::{expect, hold_of};

/// Each row has an operation as in the OpenAPI document, what the operation needs, and the target and the body of a
/// request. In both, `~` stands for the parent of the znodes: see [`below`].
const ROWS: &[(&str, Access, &str, &str)] = &[
    ("GET /livez", Access::Open, "/livez", ""),
    ("GET /readyz", Access::Open, "/readyz", ""),
    ("GET /readyz/local", Access::Open, "/readyz/local", ""),
    ("GET /docs", Access::Open, "/docs", ""),
    ("GET /openapi.json", Access::Open, "/openapi.json", ""),
    ("GET /v1/gateway", Access::Open, "/v1/gateway", ""),
    ("GET /metrics", CLUSTER_READ, "/metrics", ""),
    ("GET /v1/znodes/{path}", ZNODE_READ, "/v1/znodes~/a", ""),
    ("HEAD /v1/znodes/{path}", ZNODE_READ, "/v1/znodes~/a", ""),
    ("PUT /v1/znodes/{path}", ZNODE_WRITE, "/v1/znodes~/a", "x"),
    ("POST /v1/znodes/{path}", ZNODE_WRITE, "/v1/znodes~/b", "x"),
    ("DELETE /v1/znodes/{path}", ZNODE_WRITE, "/v1/znodes~/c", ""),
    ("GET /v1/json/znodes/{path}", ZNODE_READ, "/v1/json/znodes~/a", ""),
    ("HEAD /v1/json/znodes/{path}", ZNODE_READ, "/v1/json/znodes~/a", ""),
    ("PUT /v1/json/znodes/{path}", ZNODE_WRITE, "/v1/json/znodes~/a", r#"{"data":"x"}"#),
    ("POST /v1/json/znodes/{path}", ZNODE_WRITE, "/v1/json/znodes~/b", r#"{"data":"x"}"#),
    ("DELETE /v1/json/znodes/{path}", ZNODE_WRITE, "/v1/json/znodes~/c", ""),
    ("GET /v1/json/watch", ZNODE_READ, "/v1/json/watch?path=~/a&wait=1ms", ""),
    ("GET /v1/children/{path}", ZNODE_READ, "/v1/children~/a", ""),
    ("GET /v1/stats/{path}", ZNODE_READ, "/v1/stats~/a", ""),
    ("GET /v1/tree/{path}", ZNODE_READ, "/v1/tree~/a", ""),
    ("GET /v1/search/{path}", ZNODE_READ, "/v1/search~/a?text=x", ""),
    ("GET /v1/sizes/{path}", ZNODE_READ, "/v1/sizes~/a", ""),
    ("GET /v1/history/{path}", ZNODE_READ, "/v1/history~/a", ""),
    ("GET /v1/acls/{path}", ZNODE_READ, "/v1/acls~/a", ""),
    ("PUT /v1/acls/{path}", ZNODE_WRITE, "/v1/acls~/c", r#"{"acl":[]}"#),
    ("POST /v1/access-checks", ZNODE_READ, "/v1/access-checks", r#"{"path":"~/a","perms":"r"}"#),
    ("POST /v1/multi", ZNODE_WRITE, "/v1/multi", r#"{"operations":[{"op":"check","path":"~/a"}]}"#),
    // No `~`, since callers without a tenant would get the status 200 with an error for the read, not the status 403.
    ("POST /v1/multi", ZNODE_READ, "/v1/multi", r#"{"operations":[{"op":"get","path":"/"}]}"#),
    ("GET /v1/watch", ZNODE_READ, "/v1/watch?path=~/a&wait=1ms", ""),
    ("GET /v1/locks/{path}", ZNODE_READ, "/v1/locks~/lock", ""),
    ("GET /v1/holders/{path}", ZNODE_READ, "/v1/holders~/lock", ""),
    // With a session that does not exist, these end after their first read. A test below has the scope for their writes.
    ("POST /v1/locks/{path}", ZNODE_READ, "/v1/locks/attempt", ""),
    ("PUT /v1/locks/{path}", ZNODE_READ, "/v1/locks/attempt", ""),
    ("DELETE /v1/locks/{path}", ZNODE_READ, "/v1/locks/attempt", ""),
    ("POST /v1/sessions", ZNODE_READ, "/v1/sessions", ""),
    ("GET /v1/sessions/{id}", ZNODE_READ, "/v1/sessions/0x1", ""),
    ("DELETE /v1/sessions/{id}", ZNODE_READ, "/v1/sessions/0x1", ""),
    ("POST /v1/sessions/{id}/keepalive", ZNODE_READ, "/v1/sessions/0x1/keepalive", ""),
    ("GET /v1/sessions", CLUSTER_READ, "/v1/sessions", ""),
    // Without the secret.
    ("DELETE /v1/sessions/{id}", CLUSTER_ADMIN, "/v1/sessions/0x2", ""),
    ("GET /v1/whoami", Access::Token, "/v1/whoami", ""),
    ("GET /v1/cluster", CLUSTER_READ, "/v1/cluster", ""),
    ("GET /v1/cluster/servers", CLUSTER_READ, "/v1/cluster/servers", ""),
    ("GET /v1/cluster/events", CLUSTER_READ, "/v1/cluster/events", ""),
    ("GET /v1/cluster/load", CLUSTER_READ, "/v1/cluster/load", ""),
    ("GET /v1/cluster/members", CLUSTER_READ, "/v1/cluster/members", ""),
    ("PUT /v1/cluster/members", CLUSTER_ADMIN, "/v1/cluster/members", r#"{"members":[]}"#),
    ("POST /v1/cluster/members", CLUSTER_ADMIN, "/v1/cluster/members", r#"{"remove":[200]}"#),
    ("POST /v1/cluster/leader", CLUSTER_ADMIN, "/v1/cluster/leader", ""),
    ("GET /v1/cluster/snapshot", CLUSTER_ADMIN, "/v1/cluster/snapshot", ""),
    ("PUT /v1/cluster/snapshot", CLUSTER_ADMIN, "/v1/cluster/snapshot", ""),
    ("GET /v1/tenants", CLUSTER_READ, "/v1/tenants", ""),
    ("POST /v1/tenants", CLUSTER_ADMIN, "/v1/tenants", r#"{"name":"temporary"}"#),
    ("GET /v1/tenants/{name}", CLUSTER_READ, "/v1/tenants/temporary", ""),
    ("PUT /v1/tenants/{name}", CLUSTER_ADMIN, "/v1/tenants/temporary", r#"{"suspended":true}"#),
    ("DELETE /v1/tenants/{name}", CLUSTER_ADMIN, "/v1/tenants/temporary", ""),
    ("POST /v1/tenants/{name}/revocations", CLUSTER_ADMIN, "/v1/tenants/temporary/revocations", ""),
    ("GET /v1/revocations", CLUSTER_ADMIN, "/v1/revocations", ""),
    ("POST /v1/revocations", CLUSTER_ADMIN, "/v1/revocations", r#"{"subject":"test/other"}"#),
    ("GET /v1/tenant", ZNODE_READ, "/v1/tenant", ""),
];

/// Returns the target and the body of a request for znodes below `root`, which is empty for `/`.
fn below(root: &str, target: &str, body: &str) -> [String; 2] {
    [target, body].map(|text| text.replace('~', root))
}

async fn send(rest: &RestClient, operation: &str, [target, body]: &[String; 2], caller: &Caller) -> HttpResponse {
    let (method, _) = operation.split_once(' ').unwrap();
    // The body of this stream has no end.
    let method = if target.starts_with("/v1/holders") { Method::HEAD } else { method.parse().unwrap() };
    let fields = caller.headers();
    let mut headers: Vec<(&str, &str)> = fields.iter().map(|(name, value)| (*name, value.as_str())).collect();
    if body.starts_with('{') {
        headers.push(("content-type", "application/json"));
    }
    let is_attempt = target == "/v1/locks/attempt";
    if is_attempt {
        headers.extend([("quorate-session", "0x1"), ("idempotency-key", "1")]);
    }
    if is_attempt || target.starts_with("/v1/sessions/0x1") {
        headers.push(("quorate-session-secret", "AAECAwQFBgcICQoLDA0ODw"));
    }
    rest.send(method, target, &headers, body.clone()).await.unwrap()
}

fn answer(response: &HttpResponse) -> Answer {
    let outcome = match response.status {
        StatusCode::UNAUTHORIZED => Outcome::Unauthenticated,
        StatusCode::FORBIDDEN => Outcome::Denied,
        _ => return (Outcome::Admitted, String::new()),
    };
    (outcome, String::from_utf8_lossy(&response.body).into_owned())
}

/// Sends a request. Checks that the response tells a refused caller whether to send a token, another token, or a token
/// with more scopes.
async fn send_checked(rest: &RestClient, operation: &str, request: &[String; 2], caller: Caller) -> Answer {
    let response = send(rest, operation, request, &caller).await;
    let challenge = match response.status {
        StatusCode::UNAUTHORIZED if caller.token.is_some() => r#"Bearer realm="quorate", error="invalid_token""#,
        StatusCode::UNAUTHORIZED => r#"Bearer realm="quorate""#,
        StatusCode::FORBIDDEN => r#"Bearer realm="quorate", error="insufficient_scope""#,
        _ => "",
    };
    assert_eq!(response.header("www-authenticate"), challenge, "{operation}: {response:?}");
    answer(&response)
}

/// Returns the paths of the AdminServer's commands, as the server lists them.
async fn command_paths(callers: &Callers, rest: &RestClient) -> Vec<String> {
    let list = get(rest, "/commands", Some(&callers.issuer.token(&["cluster:read"]))).await;
    let list = String::from_utf8(list.body.to_vec()).unwrap();
    let names = list.lines().filter_map(|line| line.strip_suffix("</a>")?.split_once('>'));
    let paths: Vec<String> = names.map(|(_, name)| format!("/commands/{name}")).collect();
    assert!(paths.len() > 20, "{list}");
    ["/commands".to_owned()].into_iter().chain(paths).collect()
}

/// Requests each operation, and each command.
pub(super) async fn check(callers: &Callers, server: &Server) {
    let rest = server.rest();
    for &(operation, access, target, body) in ROWS {
        let request = below("", target, body);
        callers.check(operation, access, async |caller| send_checked(&rest, operation, &request, caller).await).await;
    }
    for path in command_paths(callers, &rest).await {
        let operation = format!("GET {path}");
        let request = [path, String::new()];
        callers
            .check(&operation, CLUSTER_READ, async |caller| send_checked(&rest, &operation, &request, caller).await)
            .await;
    }
}

#[tokio::test]
async fn each_operation_needs_its_scope() {
    let callers = Callers::new();
    let server = callers.issuer.start_server(&[]);
    let document = server.rest().get("/openapi.json").await.unwrap().json();
    let mut operations = BTreeSet::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        let methods = item.as_object().unwrap().iter().filter(|(_, operation)| operation["responses"].is_object());
        operations.extend(methods.map(|(method, _)| format!("{} {path}", method.to_uppercase())));
    }
    assert_eq!(operations, ROWS.iter().map(|(operation, ..)| (*operation).to_owned()).collect());
    check(&callers, &server).await;
    request_metrics(&server, &callers.issuer).await;
}

/// All operations that need a scope for changes are refused, and no others but those of sessions and locks.
#[tokio::test]
async fn read_only_gateway_refuses_each_change() {
    let issuer = Issuer::new(&[]);
    let server = issuer.start_server(&["--http-read-only"]);
    let caller = Caller { token: Some(issuer.token(&SCOPES)), tenant: None };
    for &(operation, access, target, body) in ROWS {
        let response = send(&server.rest(), operation, &below("", target, body), &caller).await;
        let is_write = [ZNODE_WRITE, CLUSTER_ADMIN].contains(&access)
            || operation.contains(" /v1/sessions")
            || operation.contains(" /v1/locks");
        let is_refused = response.status == StatusCode::FORBIDDEN && response.reason() == "READ_ONLY";
        assert_eq!(is_refused, is_write && !operation.starts_with("GET"), "{operation}: {response:?}");
    }
}

/// A caller who may do something without a token is told that a token could allow more.
#[tokio::test]
async fn refused_anonymous_callers_are_asked_for_a_token() {
    let issuer = Issuer::new(&["znode:read"]);
    let server = issuer.start_server(&[]);
    for (method, target) in [(Method::PUT, "/v1/znodes/a"), (Method::GET, "/metrics"), (Method::GET, "/commands")] {
        let refused = server.rest().send(method, target, &[], "").await.unwrap();
        let expected = (StatusCode::FORBIDDEN, r#"Bearer realm="quorate""#);
        assert_eq!((refused.status, refused.header("www-authenticate")), expected, "{target}: {refused:?}");
    }
    request_metrics(&server, &issuer).await;
}

#[tokio::test]
async fn each_operation_checks_the_tenant() {
    let tenants = TenantCallers::start(&[]).await;
    let rest = tenants.server.rest();
    for &(operation, access, target, body) in ROWS {
        let [inside, outside] = ["", SHOP].map(|root| below(root, target, body));
        tenants
            .check(operation, access, [&inside, &outside], async |caller, request| {
                answer(&send(&rest, operation, request, &caller).await)
            })
            .await;
    }
    for path in command_paths(&tenants.callers, &rest).await {
        let operation = format!("GET {path}");
        let request = [path, String::new()];
        tenants
            .check(&operation, CLUSTER_READ, [&request; 2], async |caller, request| {
                answer(&send(&rest, &operation, request, &caller).await)
            })
            .await;
    }
    request_metrics(&tenants.server, &tenants.callers.issuer).await;
}

#[tokio::test]
async fn separate_gateway_takes_locks_as_its_caller() {
    let TenantCallers { callers: Callers { issuer, .. }, server } = &TenantCallers::start(&[]).await;
    let gateway = Gateway::start(&[server.address("grpc")], &["--tokens"]);
    let token = issuer.token(&SCOPES);
    let rest = gateway.rest().with_token(&token);
    expect(&gateway.rest(), "POST /v1/locks/new", &[], 401).await;
    for [has, lacks] in [["znode:read", "znode:write"], ["znode:write", "znode:read"]] {
        let refused = expect(&rest.with_token(&issuer.token(&[has])), "POST /v1/locks/new", &[], 403).await;
        assert!(refused["detail"].as_str().unwrap().contains(lacks), "{refused}");
    }
    check_refusals(&rest).await;
    check_vanishing_waiter(&rest, gateway.address(), &format!("Authorization: Bearer {token}")).await;

    let [shop, other] = ["shop", "other"].map(|tenant| rest.with_token(&issuer.token_in(tenant)));
    let mut events = shop.events("/v1/holders/a", None).await.unwrap();
    let mut next_holder = async || events.next().await.unwrap().unwrap().json()["holders"][0]["path"].clone();
    assert!(next_holder().await.is_null());
    expect(&other, "POST /v1/locks/a", &[], 201).await;
    let held = expect(&shop, "POST /v1/locks/a", &[], 201).await;
    assert!(held["check"]["path"].as_str().unwrap().starts_with("/a/"));
    assert_eq!(next_holder().await, held["check"]["path"]);
    // Another tenant cannot use the session of the hold.
    expect(&other, "DELETE /v1/locks/a", &hold_of(&held), 401).await;
    expect(&shop, "PUT /v1/locks/a", &hold_of(&held), 200).await;
    expect(&shop, "DELETE /v1/locks/a", &hold_of(&held), 204).await;
    assert!(next_holder().await.is_null());
}
