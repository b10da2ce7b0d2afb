//! Claims of identity providers: where their tokens have scopes, roles and groups.

use std::fs;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::{Method, StatusCode};
use quorate_client::Client;
use quorate_jute::Request;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{RestClient, Server};
use serde_json::{Value, json};

use super::issuer::{Issuer, SCOPES, now};
use super::site::Site;
use super::zookeeper::{authenticate, call};
use super::{get, request_metrics};

/// Returns the status of a write with a token that has these claims.
async fn write(rest: &RestClient, issuer: &Issuer, claims: Value) -> StatusCode {
    let bearer = format!("Bearer {}", issuer.token_with(&claims));
    rest.send(Method::PUT, "/v1/znodes/a", &[("authorization", &bearer)], "x").await.unwrap().status
}

#[tokio::test]
async fn scopes_of_okta_and_entra_limit_their_tokens() {
    let issuer = Issuer::new(&[]);
    let server = issuer.start_server(&[]);
    let rest = server.rest();
    for (mut claims, status) in [
        // Okta writes a list, Entra ID a text.
        (json!({"scp": ["znode:read"]}), StatusCode::FORBIDDEN),
        (json!({"scp": "znode:read access_as_user"}), StatusCode::FORBIDDEN),
        // Names of other services allow nothing.
        (json!({"scp": ["openid", "profile"]}), StatusCode::FORBIDDEN),
        (json!({"scp": ["znode:write"]}), StatusCode::CREATED),
        (json!({"scp": "znode:write access_as_user"}), StatusCode::OK),
    ] {
        claims["scope"] = Value::Null;
        assert_eq!(write(&rest, &issuer, claims.clone()).await, status, "{claims}");
    }
    request_metrics(&server, &issuer).await;
}

#[tokio::test]
async fn log_names_a_configured_claim_that_no_token_has() {
    let issuer = Issuer::new(&[]);
    let text = fs::read_to_string(issuer.auth_file()).unwrap();
    // The name of the claim is a URL, as Auth0 demands, and its slashes are not escaped.
    let roles_claim = "[issuer.test]\nroles_claim = \"/https://corp.example/roles\"\n";
    fs::write(issuer.auth_file(), text.replace("[issuer.test]\n", roles_claim)).unwrap();
    let server = issuer.start_server(&[]);
    let token = issuer.token_with(&json!({"https://corp.example/roles": ["operators"]}));
    let caller = get(&server.rest(), "/v1/whoami", Some(&token)).await;
    assert_eq!(caller.status, StatusCode::OK, "{caller:?}");
    let log = server.log();
    assert!(log.contains("/https:~1~1corp.example~1roles"), "{log}");
    assert_eq!(Server::find_secret(log), None);
    request_metrics(&server, &issuer).await;
}

#[tokio::test]
async fn only_groups_that_are_tenants_count_in_each_api() {
    let issuer = Issuer::new(&[]);
    let server = issuer.start_server(&[]);
    let client = |token: &str| Client::builder().addresses([server.address("grpc")]).token(token).build();
    let operator = client(&issuer.token(&SCOPES));
    let token = issuer.token_with(&json!({"iss": "teams", "tenant": ["/shop", "/All Staff", "/staff", "/bank"]}));
    let refused = client(&token).caller().await.unwrap_err();
    assert!(refused.message().ends_with("`quorate tenant create`: bank, shop, staff"), "{refused}");

    operator.create_tenant("shop").await.unwrap();
    assert_eq!(client(&token).caller().await.unwrap().tenant(), Some("shop"));
    let address = server.address("zookeeper").parse().unwrap();
    let (mut zookeeper, _) = Connection::connect(address, &Connection::new_session(300_000)).await.unwrap();
    assert_eq!(authenticate(&mut zookeeper, &token).await, Some(0));
    let read = Request::GetData { path: "/tenants/shop".into(), watch: false };
    // Each change of the registry makes the connection verify its token again.
    operator.create_tenant("other").await.unwrap();
    assert_eq!(call(&mut zookeeper, 1, &read).await, Some(0));

    operator.create_tenant("bank").await.unwrap();
    assert_eq!(client(&token).caller().await.unwrap_err().tenants(), ["bank", "shop"]);
    assert_eq!(get(&server.rest(), "/v1/whoami", Some(&token)).await.json()["tenants"], json!(["bank", "shop"]));
    assert_eq!(call(&mut zookeeper, 2, &read).await, None);
    request_metrics(&server, &issuer).await;
}

#[tokio::test]
async fn tokens_of_entra_id_with_all_groups_work_in_each_api() {
    let site = Site::start("roles_claim = '/groups'\nlifetime_max = '25h'").await;
    let groups: Vec<String> = (0..200).map(|number| format!("{number:08}-c9e6-4f4e-9d5b-0f3a7c1b2d4e")).collect();
    // The further claim takes the token near its limit, and its header beyond one frame of HTTP/2.
    let claims = json!({"groups": groups, "iat": now() - 300, "exp": now() + 86_400, "more": "x".repeat(10_000)});
    site.run(&claims, &format!("quorate create /a x role:test/{}:r; quorate get /a", groups[199]), 0);
    assert_eq!(get(&site.server.rest(), "/v1/znodes/a", Some(&site.issuer.token_with(&claims))).await.body, "x");
    let read = Request::GetData { path: "/a".into(), watch: false };
    assert_eq!(call(&mut site.zookeeper(&[claims]).await, 1, &read).await, Some(0));
}

#[tokio::test]
async fn service_token_of_cognito_needs_audience_claim() {
    for (setting, expected) in [("", [false, false, true]), ("audience_claim = '/client_id'", [true, false, false])] {
        let site = Site::start(setting).await;
        let claims =
            [json!({"aud": null, "client_id": "quorate"}), json!({"aud": null, "client_id": "other"}), json!({})];
        for (claims, is_accepted) in claims.iter().zip(expected) {
            assert_eq!(site.client(claims).caller().await.is_ok(), is_accepted, "{setting}: {claims}");
        }
    }
}

#[tokio::test]
async fn only_the_keys_for_tokens_in_a_bundle_of_spiffe_count() {
    let issuer = Issuer::new(&[]);
    let authority = Issuer::new(&[]);
    let key = |of: &Issuer, usage| json!({"kty": "OKP", "crv": "Ed25519", "use": usage, "x": URL_SAFE_NO_PAD.encode(of.public_key_bytes())});
    let bundle = json!({"keys": [key(&authority, "x509-svid"), key(&issuer, "jwt-svid")], "spiffe_sequence": 1});
    fs::write(issuer.auth_file().with_file_name("test.pub"), bundle.to_string()).unwrap();
    let server = issuer.start_server(&[]);
    let claims = json!({"sub": "spiffe://mesh/sa/web"});
    assert_eq!(write(&server.rest(), &issuer, claims.clone()).await, StatusCode::CREATED);
    assert_eq!(write(&server.rest(), &authority, claims).await, StatusCode::UNAUTHORIZED);
}
