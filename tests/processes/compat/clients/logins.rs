//! A Java client that logs in with SASL. Servers and client use the same JAAS file.

use std::path::Path;
use std::process::Stdio;

use quorate_tests::harness::zookeeper::{Installation, ZooKeeper, ZooKeeperOptions};
use quorate_tests::harness::{Server, ServerOptions};

use super::{java, run, source};

/// Without this option, Java's clients and servers do not use DIGEST-MD5.
const WITHOUT_FIPS: &str = "-Dzookeeper.fips-mode=false";

#[tokio::test]
async fn java_client_logs_in_as_with_zookeeper() {
    let installation = Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
    let home = tempfile::tempdir().unwrap();
    let jaas = format!("-Djava.security.auth.login.config={}", source("jaas.conf").display());
    for (is_required, without_login) in [("false", "read: NOAUTH"), ("true", "read: SESSIONCLOSEDREQUIRESASLAUTH")] {
        let required = format!("-Dzookeeper.sessionRequireClientSASLAuth={is_required}");
        let options = ZooKeeperOptions {
            java_arguments: vec![jaas.clone(), required.clone(), WITHOUT_FIPS.to_owned()],
            settings: vec!["authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider".to_owned()],
        };
        let zookeeper = ZooKeeper::start(&installation, &home.path().join(is_required), &options).await;
        // Quorate accepts ZooKeeper's Java properties as arguments.
        let arguments = vec![jaas.clone(), required];
        let quorate = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
        let log_in = async |address: &str| {
            let mut client = java(&installation);
            client.args([jaas.as_str(), WITHOUT_FIPS]).arg(source("Login.java")).arg(address);
            client.args(["Bob", "Super", "WrongPassword", "UnknownUser", "None"]);
            run(&mut client, Stdio::null()).await
        };
        let expected = log_in(&zookeeper.address().to_string()).await;
        assert!(expected.contains("login: SaslAuthenticated") && expected.contains(without_login), "{expected}");
        assert_eq!(log_in(quorate.address("zookeeper")).await, expected);
    }
}
