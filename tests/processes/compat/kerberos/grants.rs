//! With an auth file, a principal has the scopes and the tenant of its grant, for as long as the grant exists.

use std::process::Stdio;

use quorate_tests::harness::{
    Ensemble, EnsembleOptions, Server, ServerOptions, quorate_command, released_binary, wait,
};
use tokio::process::Command;

use super::realm::{Realm, assert_contains, wait_for_line};
use crate::compat::clients::run;

const AUTH_FILE: &str = r#"
sasl_users = "users.conf"
grant = [
    { to = "sasl:kafka", tenant = "shop", scopes = ["znode:read", "znode:write"] },
    { to = "sasl:alice", scopes = ["super"] },
]
"#;

const USERS: &str = r#"Server {
    a.Krb5LoginModule required principal="*" useKeyTab=true keyTab="REALM/zookeeper.keytab";
    a.DigestLoginModule required user_carol="carol's";
};"#;

fn start(realm: &Realm, auth_file: &str) -> Server {
    Server::start_with(options(realm, auth_file))
}

fn options(realm: &Realm, auth_file: &str) -> ServerOptions {
    realm.write("users.conf", USERS);
    let mut options =
        realm.options(&["kerberos.removeHostFromPrincipal=true", "kerberos.removeRealmFromPrincipal=true"]);
    let files = [realm.write("auth.toml", auth_file), realm.path("audit.log")];
    options.arguments.extend(["--auth", &files[0], "--audit-log", &files[1], "--audit-writes"].map(str::to_owned));
    options
}

#[tokio::test]
async fn grants_decide_what_a_principal_may_do() {
    let Some(realm) = Realm::enter().await else { return };
    realm.kinit("alice").await;
    let operator = realm.path("operator");
    run(Command::from(quorate_command()).args(["token", "keygen", &operator]), Stdio::null()).await;
    let issuer = "issuer.local = { keys = \"operator.pub\", scopes = [\"cluster:admin\"] }";
    let server = start(&realm, &format!("{AUTH_FILE}{issuer}"));
    let mut mint = quorate_command();
    mint.args(["token", "mint", "--key", &format!("{operator}.key"), "--issuer", "local", "--subject", "operator"]);
    let token = String::from_utf8(mint.args(["--scope", "cluster:admin"]).output().unwrap().stdout).unwrap();
    let mut create = Command::from(quorate_command());
    create.env("QUORATE_TOKEN", token.trim()).args(["--server", server.address("grpc"), "tenant", "create", "shop"]);
    run(&mut create, Stdio::null()).await;

    let zkcli = async |section: &str, command: &str| {
        realm.zkcli(server.address("zookeeper"), &[&format!("sasl.clientconfig={section}")], command).await
    };
    assert_contains(&zkcli("Client", "create /tenants/shop/own x sasl:kafka:cdrwa").await, &["Created"]);
    assert_contains(&zkcli("Client", "create /outside").await, &["Insufficient permission"]);
    assert_contains(&zkcli("Cache", "get /tenants/shop/own").await, &["x\n"]);
    for (section, user) in [("OtherRealm", "bob@CORP.COM"), ("Super", "super@EXAMPLE.COM")] {
        assert_contains(&zkcli(section, "ls /").await, &["the server refused it"]);
        wait_for_line(&server, &["add a [[grant]]", &format!("sasl:{user}")]).await;
    }
    for parts in [
        [r#""caller":"sasl:kafka""#, r#""tenant":"shop""#, r#""result":"OK""#],
        [r#""caller":"sasl:kafka""#, r#""path":"/outside""#, r#""result":"NO_AUTH""#],
        [r#""api":"zookeeper""#, r#""action":"authenticate""#, r#""reason":"invalid""#],
    ] {
        let has_line =
            async || realm.read("audit.log").lines().any(|line| parts.iter().all(|part| line.contains(part)));
        wait::until(&format!("{parts:?} in the audit log"), has_line).await;
    }
}

#[tokio::test]
async fn principal_without_a_grant_has_the_scopes_of_anonymous_callers() {
    let Some(realm) = Realm::enter().await else { return };
    let server = start(&realm, "sasl_users = \"users.conf\"\nanonymous = [\"znode:read\"]");
    let zkcli = async |section: &str, command: &str| {
        realm.zkcli(server.address("zookeeper"), &[&format!("sasl.clientconfig={section}")], command).await
    };
    assert_contains(&zkcli("Password", "create /a x sasl:kafka:r").await, &["Created"]);
    assert_contains(&zkcli("Client", "get /a").await, &["x\n"]);
    assert_contains(&zkcli("Client", "create /b").await, &["Insufficient permission"]);
    assert_contains(&zkcli("Super", "get /a").await, &["SaslAuthenticated", "Insufficient permission"]);
}

#[tokio::test]
async fn connection_ends_when_its_login_would_fail() {
    let Some(realm) = Realm::enter().await else { return };
    let auth_file = AUTH_FILE.replace(r#"tenant = "shop", "#, "");
    for (section, file, from, to, reason) in [
        ("Client", "auth.toml", "sasl:kafka", "sasl:other", "has withdrawn scopes"),
        ("Client", "users.conf", "Krb5LoginModule", "OtherLoginModule", "was removed"),
        ("Password", "users.conf", "user_carol", "user_other", "was removed"),
    ] {
        let server = start(&realm, &auth_file);
        let mut shell = realm.zkcli_command(server.address("zookeeper"), &[&format!("sasl.clientconfig={section}")]);
        let output = std::fs::File::create(realm.path("output")).unwrap();
        let _shell = shell.stdin(Stdio::piped()).stdout(output).stderr(Stdio::null()).spawn().unwrap();
        wait::until("a login", async || realm.read("output").contains("SaslAuthenticated")).await;
        // Other changes leave it open.
        realm.write("auth.toml", &auth_file.replace("sasl:alice", "sasl:dave"));
        wait::until("new rules", async || realm.read("audit.log").matches("auth_file").count() == 2).await;
        assert!(!server.log().contains("connection closed"));
        realm.write(file, &realm.read(file).replace(from, to));
        wait_for_line(&server, &["connection closed", reason]).await;
        drop(server);
        std::fs::remove_file(realm.path("audit.log")).unwrap();
    }
}

/// Follows the step in the changelog.
#[tokio::test]
#[ignore = "needs the released program: tests/run --long updates"]
async fn upgrade_keeps_the_rights_of_a_principal_with_a_grant() {
    let Some(realm) = Realm::enter().await else { return };
    let grant = |user: &str, scopes: &str| format!("[[grant]]\nto = 'sasl:{user}'\nscopes = {scopes}\n");
    let grants = ["kafka", "bob@CORP.COM"].map(|user| grant(user, "['cluster:read']"));
    let before = format!("sasl_users = 'users.conf'\n{}", grants.concat());
    let ServerOptions { mut arguments, environment, .. } = options(&realm, &before);
    // Servers cannot share an audit log.
    arguments.truncate(arguments.iter().position(|argument| argument == "--audit-log").unwrap());
    let program = Some(released_binary());
    let mut ensemble = Ensemble::start_with(EnsembleOptions { program, arguments, environment, ..Default::default() });
    let create = async |server: &Server, section: &str| {
        let ready = async || server.rest().get("/readyz").await.unwrap().status.is_success();
        wait::until("the server to be ready", ready).await;
        realm.zkcli(server.address("zookeeper"), &[&format!("sasl.clientconfig={section}")], "create -s /by-").await
    };
    assert_contains(&create(ensemble.server(1), "OtherRealm").await, &["Created"]);
    realm.write("auth.toml", &(before + &grant("kafka", "['znode:read', 'znode:write']")));
    for upgraded in 1..=3 {
        ensemble.update(upgraded);
        for id in 1..=3 {
            assert_contains(&create(ensemble.server(id), "Client").await, &["Created"]);
            assert_contains(&create(ensemble.server(id), "Password").await, &["Created"]);
        }
    }
    assert_contains(&create(ensemble.server(1), "OtherRealm").await, &["Insufficient permission"]);
}
