//! A revocation refuses the leaked token, or is refused itself. Operators can list those in force.

use std::fs;

use http::{Method, StatusCode};
use quorate_client::Reason;
use serde_json::{Value, json};

use super::issuer::now;
use super::site::{ALL_SCOPES, Site};

/// The exit code for a wrong argument.
const USAGE: i32 = 2;

fn operator() -> Value {
    json!({"sub": "olga", "scope": "cluster:admin"})
}

#[tokio::test]
async fn subject_of_an_unknown_issuer_is_refused() {
    let site = Site::start(ALL_SCOPES).await;
    let refusal = site.run(&operator(), "quorate token revoke --subject tests/billing", USAGE);
    assert!(refusal.contains("no issuer \"tests\"") && refusal.contains("root, test"), "{refusal}");
    assert!(site.run(&operator(), "quorate token revocations", 0).contains("no tokens are revoked"));
}

#[tokio::test]
async fn leaked_token_is_revoked_although_the_clock_of_its_issuer_is_ahead() {
    let site = Site::start(ALL_SCOPES).await;
    let rest = site.server.rest().with_token(&site.issuer.token_with(&operator()));
    for subject in ["by-command", "by-http"] {
        let claims = json!({"sub": subject, "iat": now() + 29});
        let token = site.issuer.token_with(&claims);
        site.client(&claims).get("/").await.unwrap();
        if subject == "by-command" {
            fs::write(site.file("leaked"), format!("{token}\r\n")).unwrap();
            let printed = site.run(&operator(), "quorate token revoke --leaked < leaked", 0);
            assert!(printed.contains("test/by-command"), "{printed}");
        } else {
            let body = json!({"token": token}).to_string();
            let revoked = rest.send(Method::POST, "/v1/revocations", &[("content-type", "application/json")], body);
            assert_eq!(revoked.await.unwrap().status, StatusCode::NO_CONTENT);
        }
        assert_eq!(site.client(&claims).get("/").await.unwrap_err().reason(), Reason::AuthFailed, "{subject}");
    }
    for (input, part) in [("", "nothing was revoked"), ("a.b.c", "nothing was revoked")] {
        let refusal = site.run(&operator(), &format!("echo '{input}' | quorate token revoke --leaked"), USAGE);
        assert!(refusal.contains(part), "{refusal}");
    }
    let listed = rest.get("/v1/revocations").await.unwrap().json();
    let subjects = Vec::from_iter(listed["revocations"].as_array().unwrap().iter().map(|it| &it["subject"]));
    assert_eq!(subjects, ["test/by-command", "test/by-http"]);
}

#[tokio::test]
async fn administrator_of_a_tenant_revokes_and_lists_only_its_tokens() {
    let site = Site::start(&format!("tenant_claim = '/tenant'{ALL_SCOPES}")).await;
    let administrator = site.client(&json!({"sub": "ann", "tenant": "shop", "scope": "tenant:admin"}));
    let [of_shop, of_bank] = ["shop", "bank"].map(|tenant| json!({"sub": tenant, "tenant": tenant}));
    let refusal = administrator.revoke_leaked_token(site.issuer.token_with(&of_bank)).await.unwrap_err();
    assert_eq!(refusal.reason(), Reason::BadArguments, "{refusal}");
    site.client(&of_bank).get("/").await.unwrap();
    assert_eq!(administrator.revoke_leaked_token(site.issuer.token_with(&of_shop)).await.unwrap(), "test/shop");
    assert_eq!(site.client(&of_shop).get("/").await.unwrap_err().reason(), Reason::AuthFailed);

    let root = site.root();
    root.revoke_tokens().tenant("bank").await.unwrap();
    let own = administrator.revocations("").await.unwrap().revocations;
    assert_eq!(Vec::from_iter(own.iter().map(|it| (&*it.tenant, &*it.subject))), [("shop", "test/shop")]);

    // More than one page.
    let revoke = |number: usize| root.revoke_tokens().subject(format!("test/{number}")).send();
    for first in (0..1_000).step_by(50) {
        futures_util::future::try_join_all((first..first + 50).map(revoke)).await.unwrap();
    }
    let lines = site.run(&operator(), "quorate token revocations", 0);
    assert_eq!(lines.lines().count(), 1_002);
    assert!(lines.contains("all callers in tenant bank\n") && lines.ends_with("test/shop in tenant shop\n"), "{lines}");
}
