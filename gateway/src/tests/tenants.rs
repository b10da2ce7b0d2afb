//! Tenants, and the revocation of tokens.

use serde_json::json;

use super::fake_server::{TENANT_MZXID, TenantRequest};
use super::*;

const TAG: &str = "\"0x100000004\"";

/// The values of limits that are missing in the `limits` of a request.
const DEFAULT_LIMITS: v1::TenantLimits = v1::TenantLimits {
    znodes: Some(100_000),
    bytes: Some(100 * 1024 * 1024),
    sessions: Some(1_000),
    watches: Some(10_000),
    streams: Some(1_000),
    request_rate: None,
    write_rate: None,
};

/// Returns the document of a tenant on the fake server.
fn document(name: &str) -> Value {
    let limits = json!({
        "znodes": 500, "bytes": null, "sessions": null, "watches": null, "streams": null, "request_rate": 20,
        "write_rate": null,
    });
    let usage = json!({ "znodes": 7, "bytes": 50, "sessions": 1 });
    json!({ "name": name, "state": "active", "limits": limits, "usage": usage, "mzxid": "0x100000004" })
}

async fn send_json(gateway: &Router, method: &str, uri: &str, body: &str) -> TestResponse {
    send(gateway, request(method, uri).header("content-type", "application/json"), body.to_owned()).await
}

#[tokio::test]
async fn tenants_are_listed_in_pages() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    let first = get(&gateway, "/v1/tenants?limit=1").await.json();
    assert_eq!(first["tenants"], json!([document("bank")]));
    let next = first["next_page_token"].as_str().unwrap();
    let second = get(&gateway, &format!("/v1/tenants?page_token={next}")).await;
    assert_eq!(second.json(), json!({ "tenants": [document("shop")], "next_page_token": null }));
    assert_eq!((second.header("cache-control"), second.header("quorate-zxid")), ("no-store", "0x5eed:0x100000010"));
    let sent = [(String::new(), 1), ("bank".to_owned(), 0)];
    let sent = sent.map(|(after, limit)| TenantRequest::List(v1::ListTenantsRequest { after, limit }));
    assert_eq!(fake.take_tenant_requests(), sent);
    for query in ["limit=0", "limit=1001", "page_token=AAAA", "after=bank"] {
        let refused = get(&gateway, &format!("/v1/tenants?{query}")).await;
        assert_eq!(refused.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()), "{query}");
    }
    assert_eq!(fake.take_tenant_requests(), []);
}

#[tokio::test]
async fn tenant_is_read() {
    let gateway = gateway(&znode_server());
    for (uri, name) in [("/v1/tenants/bank", "bank"), ("/v1/tenant", "shop")] {
        let response = get(&gateway, uri).await;
        assert_eq!((response.header("etag"), response.json()), (TAG, document(name)), "{uri}");
    }
    assert_eq!(get(&gateway, "/v1/tenants/none").await.status_and_code(), (404, "NO_NODE".to_owned()));
}

#[tokio::test]
async fn tenant_is_created() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    let limits = v1::TenantLimits { znodes: Some(5), bytes: None, ..DEFAULT_LIMITS };
    for (body, limits, adopt) in [
        (r#"{"name":"new"}"#, None, false),
        (r#"{"name":"new","limits":{"znodes":5,"bytes":null},"adopt":true}"#, Some(limits), true),
    ] {
        let created = send_json(&gateway, "POST", "/v1/tenants", body).await;
        assert_eq!((created.status, created.header("location")), (StatusCode::CREATED, "/v1/tenants/new"), "{body}");
        assert_eq!((created.header("etag"), created.json()), (TAG, document("new")));
        let sent = v1::CreateTenantRequest { name: "new".to_owned(), limits, adopt };
        assert_eq!(fake.take_tenant_requests(), [TenantRequest::Create(sent)], "{body}");
    }
    let existing = send_json(&gateway, "POST", "/v1/tenants", r#"{"name":"shop"}"#).await;
    assert_eq!(existing.status_and_code(), (409, "NODE_EXISTS".to_owned()));
}

#[tokio::test]
async fn tenant_is_changed_under_if_match() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    for (tag, body, status, limits, suspended, mzxid) in [
        (TAG, r#"{"suspended":true}"#, 200, None, Some(true), Some(TENANT_MZXID)),
        ("*", r#"{"limits":{}}"#, 200, Some(DEFAULT_LIMITS), None, None),
        ("\"0x1\"", r#"{"suspended":false}"#, 412, None, Some(false), Some(1)),
    ] {
        let request = request("PUT", "/v1/tenants/shop").header("content-type", "application/json");
        let response = send(&gateway, request.header("if-match", tag), body).await;
        assert_eq!(response.status.as_u16(), status, "{body}");
        let sent = v1::UpdateTenantRequest { name: "shop".to_owned(), limits, suspended, mzxid };
        assert_eq!(fake.take_tenant_requests(), [TenantRequest::Update(sent)], "{body}");
    }
}

#[tokio::test]
async fn tenant_is_deleted() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    let deleted = send(&gateway, request("DELETE", "/v1/tenants/shop"), "").await;
    assert_eq!((deleted.status, deleted.body.len()), (StatusCode::NO_CONTENT, 0));
    let sent = v1::DeleteTenantRequest { name: "shop".to_owned() };
    assert_eq!(fake.take_tenant_requests(), [TenantRequest::Delete(sent)]);
    let conditional = send(&gateway, request("DELETE", "/v1/tenants/shop").header("if-match", TAG), "").await;
    assert_eq!(conditional.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()));
    assert_eq!(fake.take_tenant_requests(), []);
}

#[tokio::test]
async fn tokens_are_revoked() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    for (uri, body, tenant, subject) in [
        ("/v1/tenants/shop/revocations", "", "shop", ""),
        ("/v1/tenants/shop/revocations", r#"{"subject":"corp/alice"}"#, "shop", "corp/alice"),
        ("/v1/revocations", r#"{"subject":"corp/alice"}"#, "", "corp/alice"),
    ] {
        let revoked = send_json(&gateway, "POST", uri, body).await;
        assert_eq!(revoked.status, StatusCode::NO_CONTENT, "{uri} {body}");
        let sent = v1::RevokeTokensRequest { tenant: tenant.to_owned(), subject: subject.to_owned() };
        assert_eq!(fake.take_tenant_requests(), [TenantRequest::Revoke(sent)], "{uri} {body}");
    }
}

#[tokio::test]
async fn invalid_change_is_not_forwarded() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    for (method, uri, body) in [
        ("POST", "/v1/tenants", ""),
        ("POST", "/v1/tenants", "{}"),
        ("POST", "/v1/tenants", r#"{"name":"new","limits":{"nodes":1}}"#),
        ("PUT", "/v1/tenants/shop", "{}"),
        ("PUT", "/v1/tenants/shop", r#"{"state":"suspended"}"#),
        ("PUT", "/v1/tenants/shop", r#"{"limits":{"znodes":-1}}"#),
        ("POST", "/v1/tenants/shop/revocations", r#"{"subject":""}"#),
        ("POST", "/v1/tenants//revocations", r#"{"subject":"corp/alice"}"#),
        ("POST", "/v1/revocations", ""),
        ("POST", "/v1/revocations", r#"{"subject":""}"#),
    ] {
        let refused = send_json(&gateway, method, uri, body).await;
        assert_eq!(refused.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()), "{method} {uri} {body}");
    }
    assert_eq!(fake.take_tenant_requests(), []);
}
