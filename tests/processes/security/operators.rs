//! Servers without an auth file: who may take backups, restore them, change the members, and reach other sessions.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use futures_util::stream;
use http::{Method, StatusCode};
use quorate_client::recipes::Lock;
use quorate_client::{Acl, Client, Error, Reason};
use quorate_tests::harness::{
    CertificateAuthority, Ensemble, EnsembleOptions, Server, ServerOptions, WAIT_MAX, free_address, wait,
};

use super::tokens::shell;
use crate::ensemble::restore::take_backup;

fn client(server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build()
}

fn operator(server: &Server) -> Client {
    let credentials = fs::read_to_string(server.data_dir().join("operator.password")).unwrap();
    let (name, password) = credentials.trim().split_once(':').unwrap();
    client(server).with_password(name, password)
}

fn acl(text: &str) -> Acl {
    text.parse().unwrap()
}

/// Whether the caller may list the sessions. A refusal has to name the password.
async fn is_operator(caller: &Client) -> bool {
    caller.sessions().await.map_err(|refusal| assert_names_password(&refusal)).is_ok()
}

#[track_caller]
fn assert_names_password(refusal: &Error) {
    assert!(refusal.reason() == Reason::NoAuth && refusal.message().contains("/operator.password"), "{refusal}");
}

#[tokio::test]
async fn caller_whom_an_acl_restricts_needs_the_password_at_each_server() {
    let ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let owner = client(ensemble.server(1)).with_password("owner", "own");
    let backup = take_backup(&client(ensemble.server(1))).await;
    owner.create("/secret", "x").acl(acl("auth::cdrwa")).await.unwrap();
    let session = owner.open_session(WAIT_MAX).await.unwrap();
    for id in 1..=3 {
        let server = ensemble.server(id);
        let outsider = client(server);
        outsider.sync().await.unwrap();
        assert_names_password(&outsider.snapshot().await.err().unwrap());
        assert_names_password(&outsider.restore(stream::iter(backup.clone())).allow_wider_access().await.unwrap_err());
        assert_names_password(&outsider.end_session(session.id()).await.unwrap_err());
        let json = [("content-type", "application/json")];
        let removal =
            server.rest().send(Method::POST, "/v1/cluster/members", &json, r#"{"remove":[3]}"#).await.unwrap();
        assert_eq!(removal.status, StatusCode::FORBIDDEN, "{removal:?}");
        assert!(!is_operator(&outsider).await);
        assert!(is_operator(&outsider.with_password("owner", "own")).await && is_operator(&operator(server)).await);
        take_backup(&operator(server)).await;
    }
    let file = ensemble.server(2).data_dir().join("operator.password");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let command = format!("quorate --password-file {} reconfig --remove 3", file.display());
    let mut shell = shell(file.parent().unwrap(), &command);
    let output = shell.env("QUORATE_SERVER", ensemble.server(2).address("grpc")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
async fn leader_refuses_what_a_follower_with_an_outdated_tree_has_admitted() {
    let ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let follower = ensemble.others(leader)[0];
    let outsider = client(ensemble.server(follower));
    assert!(is_operator(&outsider).await);
    ensemble.network().slow_down(leader, follower, Duration::from_secs(2));
    let owner = client(ensemble.server(leader)).with_password("owner", "own");
    owner.create("/secret", "x").acl(acl("auth::cdrwa")).await.unwrap();
    let http = ensemble.server(follower).rest();
    let json = [("content-type", "application/json")];
    let removal = http.send(Method::POST, "/v1/cluster/members", &json, format!(r#"{{"remove":[{follower}]}}"#));
    let (may_list, removal) = tokio::join!(is_operator(&outsider), removal);
    assert!(!may_list);
    assert_eq!(removal.unwrap().status, StatusCode::FORBIDDEN);
}

/// As while the servers get an auth file, or `insecure`, one after another.
#[tokio::test]
async fn follower_with_other_settings_decides_who_is_an_operator_there() {
    let own_arguments = [(3, vec!["--insecure".to_owned()])].into();
    let ensemble = Ensemble::start_with(EnsembleOptions { own_arguments, ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let at_leader = client(ensemble.server(1));
    wait::until("server 1 to lead", async || at_leader.transfer_leadership().to(1).await).await;
    at_leader.with_password("owner", "own").create("/secret", "x").acl(acl("auth::cdrwa")).await.unwrap();
    assert!(!is_operator(&at_leader).await);
    assert!(is_operator(&client(ensemble.server(3))).await);
}

#[tokio::test]
async fn only_the_acls_of_users_count() {
    let mut server = Server::start();
    let anonymous = client(&server);
    let session = anonymous.open_session(WAIT_MAX).await.unwrap();
    let _held = Lock::new(&session, "/lock").acquire().await.unwrap();
    assert!(is_operator(&anonymous).await);
    for entries in ["world:anyone:r", "world:anyone:cdrw", "world:anyone:cdwa", "ip:10.0.0.1:cdrwa"] {
        anonymous.create("/restricted", "").acl(acl(entries)).await.unwrap();
        assert!(!is_operator(&anonymous).await, "{entries}");
        anonymous.delete("/restricted").await.unwrap();
        assert!(is_operator(&anonymous).await, "{entries}");
    }

    // From a snapshot, and with the same password.
    anonymous.create("/restricted", "").acl(acl("world:anyone:r")).await.unwrap();
    take_backup(&operator(&server)).await;
    let password = fs::read(server.data_dir().join("operator.password")).unwrap();
    server.kill();
    server.restart();
    assert_eq!(fs::read(server.data_dir().join("operator.password")).unwrap(), password);
    assert!(!is_operator(&client(&server)).await);
    operator(&server).delete("/restricted").await.unwrap();
    assert!(is_operator(&client(&server)).await);
}

#[tokio::test]
async fn every_caller_is_an_operator_in_a_trusted_network() {
    let server = Server::start_with(ServerOptions { arguments: vec!["--insecure".to_owned()], ..Default::default() });
    client(&server).with_password("owner", "own").create("/secret", "x").acl(acl("auth::cdrwa")).await.unwrap();
    take_backup(&client(&server)).await;
}

#[tokio::test]
async fn backup_of_an_ensemble_that_was_founded_separately_is_refused() {
    let [staging, production] = [(); 2].map(|()| Ensemble::start());
    let mut backups = Vec::new();
    for ensemble in [&staging, &production] {
        ensemble.wait_until_serving(&[1, 2, 3]).await;
        let data_dir = ensemble.server(1).data_dir();
        let dump = || String::from_utf8(shell(&data_dir, "quorate log dump . 2>&1").output().unwrap().stdout).unwrap();
        wait::until_blocking("the founding id", || dump().contains("founding 0x"));
        ensemble.wait_until_converged().await;
    }
    let [staging, production] = [&staging, &production].map(|ensemble| client(ensemble.server(1)));
    production.create("/app", "production").await.unwrap();
    for ensemble in [&staging, &production] {
        backups.push(take_backup(ensemble).await);
    }
    let restore = |client: &Client, from: usize| client.restore(stream::iter(backups[from].clone()));
    let refusal = restore(&production, 0).await.unwrap_err();
    assert!(refusal.message().contains("founding id") && !refusal.maybe_applied(), "{refusal}");
    restore(&production, 1).await.unwrap();
    // It has nothing to lose.
    restore(&staging, 1).await.unwrap();
    restore(&production, 0).force_cluster().await.unwrap();
}

#[tokio::test]
async fn server_that_is_no_member_gets_no_data_for_a_certificate_of_a_client() {
    let authority = CertificateAuthority::new();
    for checks_names in [true, false] {
        let [member, stranger] = [1, 2].map(|id| format!("{id}={}", free_address()));
        let start = |id: u8, name: &str, members: &str, checks_names: bool| {
            let own = authority.issue(name);
            let files = [("cert", own.cert), ("key", own.key), ("ca", authority.ca())];
            let mut arguments = Vec::from(files.map(|(name, file)| format!("--peer-tls-{name}={}", file.display())));
            arguments.extend([format!("--server-id={id}"), format!("--member={members}")]);
            arguments.extend((!checks_names).then(|| "--peer-tls-names=false".to_owned()));
            Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
        };
        let server = start(1, "127.0.0.1", &member, checks_names);
        client(&server).create("/secret", "x").await.unwrap();
        let stranger = start(2, "alice", &format!("{member},{stranger}:observer"), false);
        let status = async || stranger.rest().get("/v1/znodes/secret").await.unwrap().status;
        if checks_names {
            server.wait_for_log("first add the server").await;
            assert_eq!(status().await, StatusCode::SERVICE_UNAVAILABLE);
        } else {
            wait::until("the copy", async || status().await == StatusCode::OK).await;
        }
    }
}
