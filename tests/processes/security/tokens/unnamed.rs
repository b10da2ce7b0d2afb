//! Callers to whom neither their token nor the auth file gives a scope, and the grants that their refusals name.

use std::fs;

use http::StatusCode;
use quorate_client::{Acl, Client, Error, Reason};
use quorate_jute::Request;
use quorate_tests::harness::{CertificateAuthority, Ensemble, EnsembleOptions, Gateway, wait};
use rcgen::{DistinguishedName, SanType};
use regex::Regex;
use serde_json::json;

use super::issuer::{Issuer, SCOPES};
use super::site::{ALL_SCOPES, Site, write_rules};
use super::zookeeper::{NO_AUTH, call};

/// Returns the grant that a refusal describes, as it stands in an auth file.
#[track_caller]
fn grant_in(refusal: &Error) -> String {
    assert_eq!(refusal.reason(), Reason::NoAuth, "{refusal}");
    let lines = Regex::new(r"`(\[\[grant\]\])` with `(.*?)` and `(.*?)`").unwrap();
    let (_, lines) = lines.captures(refusal.message()).unwrap_or_else(|| panic!("{refusal}")).extract::<3>();
    lines.join("\n")
}

#[tokio::test]
async fn account_of_a_provider_is_admitted_by_the_grant_in_its_refusal() {
    let site = Site::start("").await;
    let claims = json!({"sub": "a \"b\"", "scope": "openid profile"});
    let account = site.client(&claims);
    assert_eq!(account.create("/a", "").await.unwrap_err().reason(), Reason::NoAuth);
    let read = Request::GetData { path: "/".into(), watch: false };
    let mut zookeeper = site.zookeeper(&[]).await;
    super::zookeeper::authenticate(&mut zookeeper, &site.issuer.token_with(&claims)).await;
    assert_ne!(call(&mut zookeeper, 1, &read).await, Some(0));

    write_rules(&site.issuer, &grant_in(&account.get("/").await.unwrap_err()));
    wait::until("the grant to apply", async || account.get("/").await).await;
    assert_eq!(account.create("/a", "").await.unwrap_err().reason(), Reason::NoAuth);
    let write = Request::SetData { path: "/".into(), data: None, version: -1 };
    assert_eq!(call(&mut site.zookeeper(&[claims]).await, 1, &write).await, Some(NO_AUTH));
    site.server.wait_for_log("request denied").await;
}

#[tokio::test]
async fn certificate_is_admitted_by_the_grant_in_its_refusal() {
    let site = Site::start_with("", Some(CertificateAuthority::new())).await;
    let certified =
        |name: &str| site.certified(DistinguishedName::new(), vec![SanType::DnsName(name.try_into().unwrap())]);
    let [named, other] = ["named", "other"].map(certified);
    write_rules(&site.issuer, &grant_in(&named.get("/").await.unwrap_err()));
    wait::until("the grant to apply", async || named.create("/a", "").await).await;
    assert_eq!(other.get("/a").await.unwrap_err().reason(), Reason::NoAuth);
    assert_eq!(other.delete("/a").await.unwrap_err().reason(), Reason::NoAuth);
}

#[tokio::test]
async fn gateway_lends_its_certificate_only_on_request() {
    let authority = CertificateAuthority::new();
    let own = authority.issue("gateway");
    let files = [("ca", authority.ca()), ("cert", own.cert), ("key", own.key)];
    let tls = files.map(|(name, file)| format!("--{name}={}", file.display()));
    let grant = r"[[grant]]
        to = 'x509:CN=gateway,O=Example\, Inc.'
        scopes = ['znode:read', 'znode:write']";
    let site =
        Site::start_with(&format!("tenant_claim = '/tenant'\ntenant_required = false\n{grant}"), Some(authority)).await;
    let server = format!("https://{}", site.server.address("grpc"));
    let start = |more: &[&str]| Gateway::start(&[&server], &[&tls.each_ref().map(String::as_str)[..], more].concat());
    let [gateway, lending] = [start(&[]), start(&["--lend-identity"])];

    let [of_tenant, of_reader] =
        [json!({"tenant": "shop"}), json!({"scope": "znode:read"})].map(|claims| site.issuer.token_with(&claims));
    let put = async |gateway: &Gateway, token: Option<&str>| {
        let rest = token.map_or_else(|| gateway.rest(), |token| gateway.rest().with_token(token));
        rest.put("/v1/znodes/a", "x").await.unwrap().status
    };
    assert_eq!(put(&gateway, None).await, StatusCode::UNAUTHORIZED);
    assert_eq!(put(&gateway, Some("invalid")).await, StatusCode::UNAUTHORIZED);
    assert_eq!(put(&gateway, Some(&of_reader)).await, StatusCode::FORBIDDEN);
    assert_eq!(put(&gateway, Some(&of_tenant)).await, StatusCode::CREATED);
    site.root().get("/tenants/shop/a").await.unwrap();
    assert_eq!(site.root().get("/a").await.unwrap_err().reason(), Reason::NoNode);
    assert_eq!(put(&lending, None).await, StatusCode::CREATED);
    site.root().get("/a").await.unwrap();
}

#[tokio::test]
async fn tenant_claim_that_is_added_to_a_running_server_applies_at_once() {
    let site = Site::start(ALL_SCOPES).await;
    let without_tenant = site.client(&json!({}));
    without_tenant.get("/").await.unwrap();
    let text = fs::read_to_string(site.issuer.auth_file()).unwrap();
    fs::write(site.issuer.auth_file(), format!("{text}tenant_claim = '/tenant'\n")).unwrap();
    let is_refused = async || without_tenant.get("/").await.err().filter(|error| error.reason() == Reason::AuthFailed);
    let refusal = wait::until("the refusal", is_refused).await;
    assert!(refusal.message().contains("tenant_required = false"), "{refusal}");
}

/// At each server, because a follower has to tell the leader whether the caller is an operator.
#[tokio::test]
async fn only_operators_change_the_acls_that_concern_all_callers() {
    let issuer = Issuer::new(&["cluster:read"]);
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments: issuer.server_arguments(), ..Default::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let own: Acl = "auth::cdrwa".parse().unwrap();
    for (id, path) in (1..=3).flat_map(|id| ["/", "/zookeeper", "/zookeeper/quota"].map(|path| (id, path))) {
        let client = |token| Client::builder().addresses([ensemble.server(id).address("grpc")]).token(token).build();
        let service = client(issuer.token_with(&json!({"sub": "service"})));
        for acl in [own.clone(), own.clone().for_subtree()] {
            let grant = grant_in(&service.set_acl(path, acl).await.unwrap_err());
            assert!(grant.contains("jwt:test/service") && grant.contains("cluster:admin"), "{path} at {id}: {grant}");
        }
        let in_multi = service.multi().add(service.set_acl(path, own.clone())).outcomes().await.unwrap();
        assert!(!in_multi.committed, "{path} at {id}");
        client(issuer.token(&SCOPES)).set_acl(path, Acl::open()).await.unwrap();
    }
}
