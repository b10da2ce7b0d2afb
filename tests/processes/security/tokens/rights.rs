//! Callers get the rights that the operator wrote, and the operator can see them.

use std::fs;

use http::StatusCode;
use quorate_client::{Acl, Client, Error, Reason};
use quorate_jute::Request;
use quorate_tests::harness::{CertificateAuthority, Ensemble, EnsembleOptions, Server, ServerOptions, wait};
use rcgen::{DistinguishedName, SanType};
use serde_json::{Value, json};

use super::get;
use super::issuer::{Issuer, SCOPES};
use super::site::{ALL_SCOPES, Site, TENANTS};
use super::zookeeper::{NO_AUTH, call};

/// The exit code of a denied command.
const DENIED: i32 = 5;

const TWO_TENANTS: &str = "
[[grant]]
to = 'role:test/shop-admins'
tenant = 'shop'
scopes = ['tenant:admin']
[[grant]]
to = 'role:test/bank-members'
tenant = 'bank'";

fn acl(text: &str) -> Acl {
    text.parse().unwrap()
}

/// Whether a request was allowed. It must not fail for another reason.
#[track_caller]
fn is_allowed<T>(result: Result<T, Error>) -> bool {
    result.map_err(|error| assert_eq!(error.reason(), Reason::NoAuth, "{error}")).is_ok()
}

#[tokio::test]
async fn administrator_of_one_tenant_is_a_plain_member_of_another() {
    let settings = "anonymous = ['znode:write']\ntenant_claim = '/tenant'\ntenant_required = false";
    let site = Site::start(&format!("{settings}{ALL_SCOPES}{TWO_TENANTS}")).await;
    let both = json!({"roles": ["shop-admins", "bank-members"]});
    for tenant in TENANTS {
        site.root().with_tenant(tenant).create("/secret", "x").acl(acl("jwt:test/owner:cdrwa")).await.unwrap();
        assert_eq!(is_allowed(site.client(&both).with_tenant(tenant).get("/secret").await), tenant == "shop");
    }
    let explained = site.run(&both, "quorate --tenant bank access explain /secret read", DENIED);
    for part in ["tenant:admin, in tenant shop (does not count here)", "the ACL of /secret does not grant you READ"] {
        assert!(explained.contains(part), "{explained}");
    }
    let explained = site.run(&both, "quorate --tenant shop access explain /secret read", 0);
    assert!(explained.contains("tenant:admin passes every ACL"), "{explained}");

    // A ZooKeeper client has one tenant. Neither a token for none, nor `anonymous`, adds scopes there.
    let read = Request::GetData { path: "/tenants/bank/secret".into(), watch: false };
    let write = Request::SetData { path: "/tenants/bank".into(), data: None, version: -1 };
    let reader = json!({"roles": ["bank-members"], "scope": "znode:read"});
    let mut zookeeper = site.zookeeper(&[json!({"scope": "tenant:admin znode:write"}), reader]).await;
    assert_eq!([call(&mut zookeeper, 1, &read).await, call(&mut zookeeper, 2, &write).await], [Some(NO_AUTH); 2]);
    // The same if the token has the scope. A name that no tenant has may be another one for the tenant of the grant.
    for (named, is_admin) in [("shop", false), ("bank", true), ("bank-inc", true)] {
        let claims = json!({"roles": ["bank-members"], "scope": "znode:read tenant:admin", "tenant": named});
        let by_grpc = is_allowed(site.client(&claims).get("/secret").await);
        assert_eq!(
            [by_grpc, call(&mut site.zookeeper(&[claims]).await, 1, &read).await == Some(0)],
            [is_admin; 2],
            "{named}"
        );
    }
    site.run(&Site::root_claims(), "quorate tenant delete shop --yes", 0);
    assert_eq!(call(&mut site.zookeeper(&[both]).await, 1, &read).await, Some(NO_AUTH));
}

#[tokio::test]
async fn operator_asks_about_others_only_where_it_may_read_the_acl() {
    let site = Site::start(&format!("{ALL_SCOPES}{TWO_TENANTS}")).await;
    let owner = json!({"sub": "owner"});
    let operator = json!({"sub": "olga", "scope": "znode:read cluster:admin"});
    site.run(&owner, "quorate protect /own; quorate protect /team auth::cdrwa,jwt:test/olga:r,role:test/web:rw", 0);
    for (asker, question, code, part) in [
        (&operator, "/team write --as jwt:test/a --as role:test/web", 0, "the ACL of /team has role:test/web:rw"),
        (&operator, "/team write --as jwt:test/a", DENIED, "does not grant you WRITE"),
        (&operator, "/team read --as role:test/bank-members", 2, "in tenant bank"),
        (&Site::root_claims(), "/ read --as role:test/bank-members --tenant bank", 0, "allowed"),
        (&Site::root_claims(), "/ delete", 1, "cannot be deleted"),
        (&operator, "/team write", DENIED, "needs the scope znode:write"),
        (&operator, "/own --as jwt:test/owner", DENIED, "does not grant you READ or ADMIN"),
        (&operator, "/own/missing --as jwt:test/owner", DENIED, "does not grant you READ or ADMIN"),
        (&operator, "/own", 0, "the ACL of /own does not grant you READ"),
        (&owner, "/team --as role:unknown/web", DENIED, "needs the scope cluster:admin"),
    ] {
        let answer = site.run(asker, &format!("quorate access explain {question}"), code);
        assert!(answer.contains(part) && (*asker == owner || !answer.contains("test/owner")), "{question}: {answer}");
    }
}

#[tokio::test]
async fn services_of_a_mesh_are_different_callers() {
    let grant = |to: &str, scopes: &str| format!("[[grant]]\nto = 'x509:{to}'\nscopes = [{scopes}]\n");
    let of_services =
        ["a", "b"].map(|name| grant(&format!("URI=spiffe://mesh/sa/{name}"), "'znode:read', 'znode:write'"));
    let site =
        Site::start_with(&(grant("", "'super'") + &of_services.concat()), Some(CertificateAuthority::new())).await;
    let uri = |name| vec![SanType::URI(format!("spiffe://mesh/sa/{name}").try_into().unwrap())];
    let [a, b] = ["a", "b"].map(|name| site.certified(DistinguishedName::new(), uri(name)));
    a.create("/a", "x").acl(acl("auth::cdrwa").for_subtree()).await.unwrap();
    assert!(is_allowed(a.get("/a").await) && !is_allowed(b.get("/a").await));
    let nameless = site.certified(DistinguishedName::new(), Vec::new());
    assert_eq!(nameless.get("/").await.unwrap_err().reason(), Reason::AuthFailed);
    assert!(site.server.log().contains("no caller has an empty name"));

    a.create("/old", "x").acl(acl("x509::cdrwa")).await.unwrap();
    assert!(!is_allowed(a.get("/old").await));
    site.run(&Site::root_claims(), "quorate access remove / x509: --successor x509:URI=spiffe://mesh/sa/a", 0);
    assert!(is_allowed(a.get("/old").await) && !is_allowed(b.get("/old").await));
}

#[tokio::test]
async fn token_that_has_lost_its_last_scope_gets_only_its_grants() {
    let grant = "[[grant]]\nto = 'jwt:test/me'\nscopes = ['cluster:read']";
    let both = "znode:read znode:write cluster:read";
    let read = "znode:read cluster:read";
    let none = "cluster:read";
    for (setting, expected) in [
        ("", [read, none, none, none]),
        ("scope_required = false", [read, both, both, both]),
        ("scope_required = true", [read, none, none, none]),
        ("scope_prefix = 'quorate/'", [none, none, none, read]),
    ] {
        let site = Site::start(&format!("scope_claim = '/permissions'\n{setting}\n{grant}")).await;
        let claims = [json!(["znode:read"]), json!([]), Value::Null, json!("quorate/znode:read other/znode:write")];
        for (claim, expected) in claims.into_iter().zip(expected) {
            let caller = site.client(&json!({"permissions": claim})).caller().await.unwrap();
            assert_eq!(caller.scopes().join(" "), expected, "{setting}: {claim}");
        }
    }
}

/// At a follower, because the leader decides, and has to learn who is an operator, and all roles of a caller.
#[tokio::test]
async fn quota_on_or_above_private_znodes_needs_the_right_to_administer_them() {
    let issuer = Issuer::new(&[]);
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments: issuer.server_arguments(), ..Default::default() });
    let client =
        |id, token: String| Client::builder().addresses([ensemble.server(id).address("grpc")]).token(token).build();
    let operator = client(1, issuer.token(&SCOPES));
    wait::until("all servers are connected", async || operator.create_tenant("shop").await.is_ok()).await;
    let follower = operator.status().await.unwrap().leader_id as u8 % 3 + 1;
    let roles: Vec<String> = (1..=200).map(|number| number.to_string()).collect();
    let [owner, other, operator] =
        [json!({"sub": "owner", "roles": roles}), json!({"sub": "other"}), json!({"scope": SCOPES})]
            .map(|claims| client(follower, issuer.token_with(&claims)));
    for (path, entries) in [
        ("/apps", "world:anyone:cdrwa"),
        ("/apps/open", "world:anyone:cdrwa"),
        ("/apps/team", "role:test/200:cdrwa,subtree:protected:"),
        ("/plain", "auth::cdrwa"),
    ] {
        owner.create(path, "").acl(acl(entries)).await.unwrap();
    }
    for (top, allowed) in [
        ("/apps/open", [true, true]),
        ("/apps/team", [false, true]),
        ("/apps/team/future", [false, true]),
        ("/apps", [false, true]),
        ("/plain", [false, true]),
        ("/tenants", [false, false]),
        ("/tenants/shop/app", [false, false]),
    ] {
        let dir = format!("/zookeeper/quota{top}");
        let limits = format!("/zookeeper/quota{top}/zookeeper_limits");
        for (caller, expected) in [&other, &owner].into_iter().zip(allowed) {
            let created = is_allowed(caller.create(&limits, "countHardLimit=1").parents().await);
            if !created {
                operator.create(&limits, "countHardLimit=1").parents().await.unwrap();
            }
            let changed = is_allowed(caller.set(&limits, "").await);
            let locked = is_allowed(caller.set_acl(&dir, Acl::open()).await);
            assert_eq!([created, changed, locked], [expected; 3], "{top}");
            let deleted = is_allowed(caller.delete(&dir).recursive(100).await);
            assert_eq!(deleted, expected || top == "/apps", "{top}");
            if !deleted {
                operator.delete(&dir).recursive(100).await.unwrap();
            }
        }
    }
}

#[tokio::test]
async fn quotas_cannot_be_set_aside_in_advance_nor_occupy_the_leader() {
    let issuer = Issuer::new(&[]);
    let server = issuer.start_server(&[]);
    let other = Client::builder().addresses([server.address("grpc")]).token(issuer.token_with(&json!({}))).build();
    assert!(!is_allowed(other.create("/zookeeper/quota/tenants/zookeeper_limits", "").parents().await));
    assert!(!is_allowed(other.create("/zookeeper/quota/tenants", "").acl(acl("auth::cdrwa")).await));
    let limits = "/zookeeper/quota/a/zookeeper_limits";
    for path in [&"/a".repeat(100), limits] {
        other.create(path, "").parents().await.unwrap();
    }
    let repeated = (0..1_000).fold(other.multi(), |multi, _| multi.add(other.set(limits, ""))).await;
    assert!(format!("{repeated:?}").contains("requests of their own"));
}

#[tokio::test]
async fn without_an_auth_file_only_protection_keeps_quotas_off() {
    let server = Server::start();
    let other = Client::builder().addresses([server.address("grpc")]).build();
    for (top, entries, expected) in
        [("/plain", acl("auth::cdrwa"), true), ("/team", acl("auth::cdrwa").for_subtree(), false)]
    {
        other.with_password("a", "b").create(top, "").acl(entries).await.unwrap();
        let limits = other.create(format!("/zookeeper/quota{top}/zookeeper_limits"), "count=1").parents().await;
        assert_eq!(is_allowed(limits), expected, "{top}");
    }
}

#[tokio::test]
async fn scope_for_backups_ignores_the_acl_of_the_root_and_allows_nothing_else() {
    let site = Site::start(ALL_SCOPES).await;
    site.run(&json!({"sub": "other", "scope": "znode:read znode:write cluster:admin"}), "quorate protect /", 0);
    site.run(&json!({"scope": "cluster:admin"}), "quorate backup refused", DENIED);
    let job = json!({"scope": "cluster:backup"});
    assert!(site.run(&job, "quorate backup file; mkdir all; quorate backup all --keep 2", 0).contains("verified"));
    let download = get(&site.server.rest(), "/v1/cluster/snapshot", Some(&site.issuer.token_with(&job))).await;
    assert_eq!(download.status, StatusCode::OK);
    site.root().set_acl("/", Acl::open()).await.unwrap();
    for command in
        ["restore file --yes", "get /", "create /a", "status", "tenant create x", "token revoke --tenant shop"]
    {
        site.run(&job, &format!("quorate {command}"), DENIED);
    }
}

#[tokio::test]
async fn operator_sees_the_total_of_private_subtrees_but_no_name_inside() {
    let site = Site::start(ALL_SCOPES).await;
    site.run(&json!({"sub": "owner"}), "quorate protect /team", 0);
    for top in ["/team", "/tenants/shop"] {
        site.root().create(format!("{top}/hush/hush"), vec![0; 100_000]).parents().await.unwrap();
    }
    let operator = site.client(&json!({"scope": "znode:read cluster:read"}));
    for (path, data_bytes) in [("/team", 100_000), ("/tenants", 100_000), ("/", 200_000)] {
        let size = operator.size(path).await.unwrap();
        assert!(
            size.total.data_bytes / 1_000 == data_bytes / 1_000 && !format!("{size:?}").contains("hush"),
            "{size:?}"
        );
    }
    assert_eq!(operator.size("/").await.unwrap().biggest[1].path, "/team");
    assert!(!is_allowed(operator.size("/team/hush").await) && !is_allowed(operator.size("/tenants/shop/hush").await));
    assert!(site.client(&json!({})).size("/").await.unwrap().total.data_bytes < 1_000);
}

#[tokio::test]
async fn audit_log_has_new_acls_addresses_and_revoked_subjects() {
    let issuer = Issuer::new(&[]);
    let auth = issuer.auth_file();
    let log = issuer.auth_file().with_file_name("audit");
    let arguments = vec![format!("--auth={}", auth.display()), format!("--audit-log={}", log.display())];
    let server = Server::start_with(ServerOptions { arguments, ..Default::default() });
    let mut shell = super::shell(
        log.parent().unwrap(),
        "quorate protect /given jwt:test/you:cdrwa
        quorate setAcl / auth::cdrwa,digest:bob:aGFzaA==:r
        quorate token revoke --subject test/thief",
    );
    let done = shell
        .env("QUORATE_SERVER", server.address("grpc"))
        .env("QUORATE_TOKEN", issuer.token(&SCOPES))
        .output()
        .unwrap();
    assert!(done.status.success(), "{done:?}");
    let stolen = issuer.token_with(&json!({"sub": "thief"}));
    let mut expected = vec![
        json!({"path": "/given", "acl": ["jwt:test/you:cdrwa", "subtree:protected:"], "result": "OK"}),
        json!({"action": "set_acl", "path": "/", "acl": ["jwt:test/me:cdrwa", "digest:bob:x:r"], "result": "OK"}),
    ];
    for (number, target) in (2..).zip(["v1/znodes/a", "v1/whoami", "v1/watch?path=/", "v1/sizes/a", "metrics"]) {
        let address = std::net::IpAddr::from([127, 0, 0, number]);
        let http = reqwest::Client::builder().no_proxy().local_address(address).build().unwrap();
        let request = || http.get(format!("http://{}/{target}", server.address("http")));
        for request in [request(), request().bearer_auth(&stolen)] {
            assert_eq!(request.send().await.unwrap().status(), StatusCode::UNAUTHORIZED);
        }
        expected.push(json!({"api": "http", "client": address, "reason": "missing"}));
        expected.push(json!({"api": "http", "client": address, "reason": "revoked", "subject": "test/thief"}));
    }
    for fields in expected {
        let has_fields = |line: Value| fields.as_object().unwrap().iter().all(|(name, value)| line[name] == *value);
        let is_logged =
            async || fs::read_to_string(&log).unwrap().lines().flat_map(serde_json::from_str).any(has_fields);
        wait::until(&fields.to_string(), is_logged).await;
    }
}
