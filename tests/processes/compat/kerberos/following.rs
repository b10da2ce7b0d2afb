//! Quorate follows and takes over an ensemble in which servers and clients log in with Kerberos.

use std::process::Stdio;
use std::time::Duration;

use quorate_tests::harness::zookeeper::{ZooKeeper, ZooKeeperOptions};
use quorate_tests::harness::{Server, ServerOptions, free_address, quorate_command, wait};
use tokio::process::Command;

use super::clients::Renewal;
use super::realm::{Realm, assert_contains};
use crate::compat::clients::run;
use crate::compat::takeover::PATIENCE;

const PRINCIPALS: &str = "
addprinc -randkey zkquorum/127.0.0.1
addpol -maxfailure 3 strict
addprinc -randkey -policy strict +requires_preauth learner/127.0.0.1
ktadd -k REALM/old.keytab learner/127.0.0.1
addprinc -randkey learner/elsewhere
ktadd -k REALM/quorum.keytab zkquorum/127.0.0.1 learner/127.0.0.1 learner/elsewhere
";

const SETTINGS: [&str; 5] = [
    "quorum.auth.enableSasl=true",
    "quorum.auth.learnerRequireSasl=true",
    "quorum.auth.serverRequireSasl=true",
    "quorum.auth.kerberos.servicePrincipal=zkquorum/_HOST",
    "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
];

fn takeover(server: &Server) -> Command {
    let mut command = Command::from(quorate_command());
    command.args(["--server", server.address("grpc"), "takeover"]);
    command
}

async fn wait_for_status(server: &Server, expected: &str) {
    wait::until(expected, async || {
        let status = String::from_utf8(takeover(server).arg("status").output().await.unwrap().stdout).unwrap();
        if status.contains(expected) { Ok(()) } else { Err(status) }
    })
    .await;
}

#[tokio::test]
async fn zookeeper_with_kerberos_is_followed_and_taken_over() {
    let Some(realm) = Realm::enter().await else { return };
    realm.administer(PRINCIPALS).await;
    let java_arguments = realm.properties(&[]);
    let options = ZooKeeperOptions { java_arguments, settings: SETTINGS.map(str::to_owned).into() };
    let zookeeper = ZooKeeper::start_ensemble(&realm.installation, realm.path("zk").as_ref(), 3, &options).await;
    let start = |login_file: &str, further: &str| {
        let follow: Vec<String> = zookeeper.iter().map(|server| server.quorum_address().to_string()).collect();
        let mut options = realm.options(&[]);
        let arguments = format!("--follow-zookeeper {} --follow-zookeeper-login-file {login_file}", follow.join(","));
        options.arguments.extend(arguments.split(' ').chain(further.split_whitespace()).map(str::to_owned));
        Server::start_with(options)
    };
    let login = realm.path("jaas.conf");
    let principal = "--follow-zookeeper-principal zkquorum/_HOST";
    let elsewhere = realm.read("jaas.conf").replace("learner/127.0.0.1", "learner/elsewhere");
    wait_for_status(&start(&login, ""), "zkquorum/localhost@EXAMPLE.COM not found").await;
    wait_for_status(&start(&realm.write("elsewhere.conf", &elsewhere), principal), "needs a host of its lines").await;
    // A server without a keytab would lock all clients out.
    let relay = format!("--follow-zookeeper {} --relay-zookeeper {}", free_address(), zookeeper[0].address());
    let arguments = relay.split(' ').map(str::to_owned).collect();
    let without_keytab = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    wait_for_status(&without_keytab, "not ready  ZooKeeper accepts logins with SASL").await;
    drop(without_keytab);

    // Attempts with an old keytab must not make the KDC lock the principal of ZooKeeper's servers.
    let old = realm.write("old.conf", &realm.read("jaas.conf").replace("quorum.keytab", "old.keytab"));
    let server = start(&old, &format!("{principal} --relay-zookeeper {}", zookeeper[0].address()));
    wait_for_status(&server, "export the keytab again").await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    std::fs::copy(realm.path("quorum.keytab"), realm.path("old.keytab")).unwrap();
    wait_for_status(&server, " ms behind").await;

    let address = server.address("zookeeper");
    let mut client = Renewal::start(&realm, address, &[]);
    let before = client.ask().await;
    assert_contains(&realm.zkcli(address, &[], "create /own x auth::cdrwa").await, &["Created"]);
    wait_for_status(&server, "of which 0 bypass Quorate").await;
    assert_contains(&run(takeover(&server).arg(PATIENCE), Stdio::null()).await, &["leading after"]);
    drop(zookeeper);
    assert_eq!(client.ask().await, before);
    assert_contains(&before, &[" kafka/broker.example.com@EXAMPLE.COM"]);
    assert_contains(&realm.zkcli(address, &[], "get /own").await, &["x\n"]);
    assert_contains(&realm.zkcli(address, &["sasl.client=false"], "get /own").await, &["Insufficient permission"]);
}
