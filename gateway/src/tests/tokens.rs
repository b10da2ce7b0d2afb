//! Tokens of callers.

use serde_json::json;
use v1::watch_item::Item;

use super::fake_server::Credentials;
use super::*;
use crate::caller::clients::CLIENTS_MAX;

/// Creates a gateway that passes tokens on to the server, which requires them.
fn gateway_with_tokens(fake: &FakeServer) -> Router {
    router(fake.builder(), Config { passes_tokens: true, ..Config::default() })
}

fn request_of(token: &str, uri: &str) -> Builder {
    request("GET", uri).header("authorization", format!("Bearer {token}"))
}

fn forwarded(authorization: &str, tenant: &str) -> Credentials {
    Credentials { authorization: authorization.to_owned(), tenant: tenant.to_owned(), is_forwarded: true }
}

#[tokio::test]
async fn each_caller_has_a_channel_with_its_token() {
    let fake = znode_server().requiring_tokens();
    let gateway = gateway_with_tokens(&fake);
    for token in ["alice", "operator", "alice"] {
        assert_eq!(send(&gateway, request_of(token, "/v1/znodes/a"), "").await.status, StatusCode::OK, "{token}");
    }
    assert_eq!(fake.take_credentials(), [forwarded("Bearer alice", ""), forwarded("Bearer operator", "")]);
    let without_token = get(&gateway, "/v1/znodes/a").await;
    assert_eq!(without_token.status_and_code(), (401, "AUTH_FAILED".to_owned()));
    // The newest zxid is known only from the requests of other callers.
    assert_eq!((without_token.header("quorate-zxid"), without_token.json().get("zxid")), ("", None));
    assert_eq!(fake.take_credentials(), [forwarded("", "")]);
}

#[tokio::test]
async fn each_chosen_tenant_has_a_channel() {
    let fake = znode_server().requiring_tokens();
    let gateway = gateway_with_tokens(&fake);
    for tenant in ["shop", "bank", "shop"] {
        let sent = request_of("alice", "/v1/znodes/a").header("quorate-tenant", tenant);
        assert_eq!(send(&gateway, sent, "").await.status, StatusCode::OK, "{tenant}");
    }
    assert_eq!(fake.take_credentials(), [forwarded("Bearer alice", "shop"), forwarded("Bearer alice", "bank")]);
    let without_tenant = send(&gateway, request_of("alice", "/v1/znodes/a"), "").await;
    assert_eq!((without_tenant.status, fake.take_credentials()), (StatusCode::OK, vec![forwarded("Bearer alice", "")]));
}

#[tokio::test]
async fn refused_tenant_is_a_problem() {
    let gateway = gateway_with_tokens(&znode_server().requiring_tokens());
    let choose = async |tenant: &str| {
        let sent = request_of("alice", "/v1/znodes/a").header("quorate-tenant", tenant);
        send(&gateway, sent, "").await
    };
    let other = choose("other").await;
    assert_eq!(other.status_and_code(), (403, "NO_AUTH".to_owned()));
    assert_eq!(other.header("www-authenticate"), r#"Bearer realm="quorate", error="insufficient_scope""#);
    // Another token does not help, so there is no error code.
    let suspended = choose("idle").await;
    assert_eq!(suspended.status_and_code(), (403, "NO_AUTH".to_owned()));
    assert_eq!(suspended.header("www-authenticate"), r#"Bearer realm="quorate""#);
    assert_eq!(suspended.json()["name"], "TENANT_SUSPENDED");
    assert_eq!(choose("shop, bank").await.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()));
    let without_token = request("GET", "/v1/znodes/a").header("quorate-tenant", "shop");
    assert_eq!(send(&gateway, without_token, "").await.status_and_code(), (401, "AUTH_FAILED".to_owned()));
}

#[tokio::test]
async fn gateway_without_tokens_rejects_chosen_tenant() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    let choose = |uri| request_of("alice", uri).header("quorate-tenant", "shop");
    let refused = send(&gateway, choose("/v1/znodes/a"), "").await;
    assert_eq!(refused.status_and_code(), (501, "UNIMPLEMENTED".to_owned()));
    assert!(refused.json()["detail"].as_str().unwrap().contains("--lend-identity"));
    assert_eq!(fake.take_operations(), []);
    assert_eq!(send(&gateway, choose("/livez"), "").await.status, StatusCode::OK);
}

#[tokio::test]
async fn challenge_names_the_missing_token() {
    let gateway = gateway_with_tokens(&znode_server().requiring_tokens());
    for (authorization, uri, status, challenge) in [
        (None, "/v1/znodes/a", 401, r#"Bearer realm="quorate""#),
        (Some("Basic YWxpY2U6"), "/v1/znodes/a", 401, r#"Bearer realm="quorate""#),
        (Some("Bearer unknown"), "/v1/znodes/a", 401, r#"Bearer realm="quorate", error="invalid_token""#),
        (Some("Bearer alice"), "/v1/cluster", 403, r#"Bearer realm="quorate", error="insufficient_scope""#),
        (Some("bearer operator"), "/v1/cluster", 200, ""),
    ] {
        let sent = match authorization {
            Some(authorization) => request("GET", uri).header("authorization", authorization),
            None => request("GET", uri),
        };
        let response = send(&gateway, sent, "").await;
        assert_eq!((response.status.as_u16(), response.header("www-authenticate")), (status, challenge));
    }
    let expired = send(&gateway, request_of("expired", "/v1/znodes/a"), "").await;
    assert_eq!(expired.status_and_code(), (401, "AUTH_FAILED".to_owned()));
    assert_eq!(expired.json()["name"], "TOKEN_EXPIRED");
}

#[tokio::test]
async fn refused_password_is_no_invalid_token() {
    let fake = znode_server().requiring_tokens();
    let gateway = router(fake.builder(), Config { passes_tokens: true, passes_passwords: true, ..Config::default() });
    let refused = send(&gateway, request("GET", "/v1/znodes/a").header("authorization", "Basic YTpi"), "").await;
    assert_eq!((refused.status.as_u16(), refused.header("www-authenticate")), (401, r#"Bearer realm="quorate""#));
}

#[tokio::test]
async fn permission_denied_by_acl_needs_no_other_token() {
    let fake = || {
        FakeServer::with_replies(|_| {
            let reason = v1::ErrorReason::NoAuth.into();
            Reply::Error(v1::Error { reason, path: Some("/a".to_owned()), ..Default::default() })
        })
    };
    let without_tokens = send(&gateway(&fake()), request("GET", "/v1/znodes/a"), "").await;
    assert_eq!((without_tokens.status.as_u16(), without_tokens.header("www-authenticate")), (403, ""));
    let gateway = gateway_with_tokens(&fake().requiring_tokens());
    let refused = send(&gateway, request_of("alice", "/v1/znodes/a"), "").await;
    assert_eq!((refused.status.as_u16(), refused.header("www-authenticate")), (403, r#"Bearer realm="quorate""#));
}

#[tokio::test]
async fn wrong_session_secret_needs_no_other_token() {
    let gateway = gateway_with_tokens(&FakeServer::rejecting(v1::ErrorReason::AuthFailed).requiring_tokens());
    let refused = send(&gateway, request_of("alice", "/v1/znodes/a"), "").await;
    assert_eq!((refused.status.as_u16(), refused.header("www-authenticate")), (401, r#"Bearer realm="quorate""#));
}

#[tokio::test]
async fn refused_caller_is_forgotten() {
    let gateway = gateway_with_tokens(&znode_server().requiring_tokens());
    // These requests reach no server. They leave room for one more caller.
    for number in 1..CLIENTS_MAX {
        let missing = send(&gateway, request_of(&format!("caller-{number}"), "/v1/none"), "").await;
        assert_eq!(missing.status, StatusCode::NOT_FOUND);
    }
    let choose = |tenant: &str| request_of("alice", "/v1/znodes/a").header("quorate-tenant", tenant);
    for (refused, status) in [
        (request("GET", "/v1/znodes/a"), StatusCode::UNAUTHORIZED),
        (request_of("unknown", "/v1/znodes/a"), StatusCode::UNAUTHORIZED),
        (choose("other"), StatusCode::FORBIDDEN),
        (choose("idle"), StatusCode::FORBIDDEN),
    ] {
        assert_eq!(send(&gateway, refused, "").await.status, status);
    }
    // The fake server answers this request only on a Channel, which callers above the limit do not get.
    assert_eq!(send(&gateway, request_of("alice", "/v1/znodes/a"), "").await.status, StatusCode::OK);
}

#[tokio::test]
async fn open_resources_need_no_token() {
    let fake = znode_server().requiring_tokens();
    let gateway = gateway_with_tokens(&fake);
    for uri in ["/livez", "/readyz", "/openapi.json", "/docs"] {
        assert_eq!(get(&gateway, uri).await.status, StatusCode::OK, "{uri}");
        let basic = request("GET", uri).header("authorization", "Basic YWxpY2U6");
        assert_eq!(send(&gateway, basic, "").await.status, StatusCode::OK, "{uri}");
    }
    // `/readyz` makes only calls that need no token. They are not marked as forwarded, and servers do not count them as
    // calls without a token.
    assert!(fake.take_credentials().iter().all(|call| !call.is_forwarded));
    let unready = get(&gateway_with_tokens(&FakeServer::unready().requiring_tokens()), "/readyz").await;
    assert_eq!(unready.status_and_code(), (503, "UNAVAILABLE".to_owned()));
    assert!(unready.json()["detail"].as_str().unwrap().contains("does not accept writes"));
}

#[tokio::test]
async fn caches_keep_responses_for_their_caller() {
    let gateway = gateway_with_tokens(&znode_server().requiring_tokens());
    for (uri, cache_control) in [("/v1/znodes/a", "private, no-cache"), ("/v1/children/a", "no-store")] {
        let response = send(&gateway, request_of("alice", uri), "").await;
        assert_eq!((response.status, response.header("cache-control")), (StatusCode::OK, cache_control), "{uri}");
        let mut vary = response.headers.get_all("vary").iter();
        assert!(vary.any(|value| value == "authorization, quorate-tenant"), "{uri}: {response:?}");
    }
}

#[tokio::test]
async fn event_stream_ends_when_its_token_expires() {
    let fake = FakeServer::with_watch_items(|_| {
        let reason = v1::ErrorReason::AuthFailed.into();
        let name = Some("TOKEN_EXPIRED".to_owned());
        let error = Some(v1::Error { reason, name, ..Default::default() });
        let created = Item::Created(v1::WatchCreated { zxid: 0x10, ..Default::default() });
        vec![created, Item::Canceled(v1::WatchCanceled { error, ..Default::default() })]
    });
    let gateway = gateway_with_tokens(&fake.requiring_tokens());
    let watch = || request_of("alice", "/v1/watch?path=/a");
    let events = send(&gateway, watch(), "").await;
    assert!(events.body.ends_with(b"\n\n: AUTH_FAILED\n\n"), "{events:?}");
    let lines = send(&gateway, watch().header("accept", "application/x-ndjson"), "").await;
    assert!(lines.body.ends_with(b"{\"type\":\"end\",\"code\":\"AUTH_FAILED\"}\n"), "{lines:?}");
    // A client that reconnects with the same token gets an error, also if it is an `EventSource`.
    let reconnect = request_of("expired", "/v1/watch?path=/a").header("last-event-id", "0x10");
    let refused = send(&gateway, reconnect.header("accept", "text/event-stream"), "").await;
    assert_eq!(refused.status_and_code(), (401, "AUTH_FAILED".to_owned()));
}

#[tokio::test]
async fn whoami_describes_the_token() {
    let gateway = gateway_with_tokens(&znode_server().requiring_tokens());
    let response = send(&gateway, request_of("alice", "/v1/whoami"), "").await;
    let expected = json!({
        "identities": [{ "scheme": "jwt", "id": "corp/alice" }],
        "scopes": ["znode:read"],
        "token_expires": "2026-11-21T10:08:35.000Z",
        "token_expires_ms": 1_795_255_715_000_i64,
    });
    assert_eq!(response.json(), expected);
    let of_shop = send(&gateway, request_of("alice", "/v1/whoami").header("quorate-tenant", "shop"), "").await;
    assert_eq!(of_shop.json()["tenant"], "shop");
}

#[tokio::test]
async fn passwords_reach_the_servers() {
    let fake = znode_server();
    let gateway = router(fake.builder(), Config { passes_passwords: true, ..Config::default() });
    for (authorization, cache_control) in
        [("Basic YTpi", "private, no-cache"), ("Basic x", "no-cache"), ("Bearer alice", "no-cache")]
    {
        let sent = request("GET", "/v1/znodes/a").header("authorization", authorization);
        let response = send(&gateway, sent, "").await;
        assert_eq!((response.status, response.header("cache-control")), (StatusCode::OK, cache_control));
    }
    let sent = ["Basic YTpi", ""].map(|value| Credentials { is_forwarded: false, ..forwarded(value, "") });
    assert_eq!(fake.take_credentials(), sent);
}

#[tokio::test]
async fn gateway_ignores_tokens_by_default() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    for authorization in ["Bearer alice", "Basic YWxpY2U6"] {
        let sent = request("GET", "/v1/znodes/a").header("authorization", authorization);
        let response = send(&gateway, sent, "").await;
        assert_eq!((response.status, response.header("cache-control")), (StatusCode::OK, "no-cache"));
    }
    assert_eq!(fake.take_credentials(), [Credentials { is_forwarded: false, ..forwarded("", "") }]);
}
