//! ZooKeeper's clients for Java, Python and C log in, and get the names that they have with ZooKeeper.

use std::process::Stdio;
use std::time::Duration;

use quorate_tests::harness::{CertificateAuthority, Server, wait};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::sleep;

use super::realm::{HOST, Realm, assert_contains, at, source, tools, with_libraries};
use crate::compat::clients::{self, run};

async fn log_in_with_java(realm: &Realm, address: &str, properties: &[&str], sections: &[&str]) -> String {
    run(realm.java(properties).arg(clients::source("Login.java")).arg(address).args(sections), Stdio::null()).await
}

/// The C client, with the tickets in the default cache.
pub(super) fn c_client(address: &str, host: &str, path: &str) -> Command {
    let mut client = with_libraries(Command::new(tools().join("c")));
    client.args([address, host, path]);
    client
}

/// `Renewal.java`, which runs until this is dropped.
pub(super) struct Renewal {
    process: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Renewal {
    pub(super) fn start(realm: &Realm, address: &str, properties: &[&str]) -> Renewal {
        let mut java = realm.java(properties);
        java.arg(source("Renewal.java")).arg(address).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = java.kill_on_drop(true).spawn().unwrap();
        Renewal { lines: BufReader::new(process.stdout.take().unwrap()).lines(), process }
    }

    /// Returns the session and the user.
    pub(super) async fn ask(&mut self) -> String {
        self.process.stdin.as_mut().unwrap().write_all(b"\n").await.unwrap();
        wait::on("an answer of the client", self.lines.next_line()).await.unwrap().unwrap()
    }
}

#[tokio::test]
async fn java_clients_have_the_names_that_zookeeper_gives_them() {
    let Some(realm) = Realm::enter().await else { return };
    realm.kinit("alice").await;
    let short = ["kerberos.removeHostFromPrincipal=true", "kerberos.removeRealmFromPrincipal=true"];
    let rules =
        r"security.auth_to_local=RULE:[2:$1@$0](kafka@.*)s/ka(.*)@.*/$1s/RULE:[1:$1@$0](.*@\QCORP.COM\E)s/@.*//";
    let settings: [(&[&str], [&str; 3]); 3] = [
        (&[], ["kafka/broker.example.com@EXAMPLE.COM", "alice@EXAMPLE.COM", "bob@CORP.COM"]),
        (
            &[short[0], short[1], "superUser=alice", "sasl.serverconfig=WithoutRealm"],
            ["kafka", "alice", "bob@CORP.COM"],
        ),
        (
            &[short[1], rules, "sessionRequireClientSASLAuth=true"],
            ["fkas/broker.example.com", "alice@EXAMPLE.COM", "bob"],
        ),
    ];
    for (index, (properties, names)) in settings.into_iter().enumerate() {
        let zookeeper = realm.zookeeper(&index.to_string(), properties).await;
        let quorate = realm.quorate(properties);
        let sections = ["Client", "Cache", "OtherRealm", "Super", "None"];
        let expected = log_in_with_java(&realm, &at(HOST, &zookeeper.address().to_string()), &[], &sections).await;
        for name in names {
            assert_contains(&expected, &[&format!("user: [{name}]")]);
        }
        assert_eq!(log_in_with_java(&realm, &at(HOST, quorate.address("zookeeper")), &[], &sections).await, expected);
        for address in [&zookeeper.address().to_string(), quorate.address("zookeeper")] {
            realm.zkcli(address, &[], "create /of-others x digest:user:AAAA:r").await;
            for (section, is_super) in [("Super", false), ("Cache", properties.contains(&"superUser=alice"))] {
                let read = realm.zkcli(address, &[&format!("sasl.clientconfig={section}")], "get /of-others").await;
                assert_contains(&read, &[if is_super { "\nx\n" } else { "Insufficient permission" }]);
            }
        }
    }
}

#[tokio::test]
async fn java_client_logs_in_over_tls_where_a_login_is_required() {
    let Some(realm) = Realm::enter().await else { return };
    let authority = CertificateAuthority::new();
    let files = authority.issue("127.0.0.1");
    let mut options = realm.options(&["sessionRequireClientSASLAuth=true"]);
    let tls =
        format!("--zookeeper-tls 127.0.0.1:0 --tls-cert {} --tls-key {}", files.cert.display(), files.key.display());
    options.arguments.extend(tls.split(' ').map(str::to_owned));
    let server = Server::start_with(options);
    let properties = [
        "client.secure=true",
        "clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
        &format!("ssl.trustStore.location={}", authority.ca().display()),
        "server.principal=zookeeper/zk1.example.com@EXAMPLE.COM",
    ];
    let address = server.address("zookeeper_tls");
    let user = "kafka/broker.example.com@EXAMPLE.COM";
    let output = log_in_with_java(&realm, address, &properties, &["Client", "None"]).await;
    assert_contains(&output, &["login: SaslAuthenticated", user, "read: 1", "read: SESSIONCLOSEDREQUIRESASLAUTH"]);
    assert_contains(&realm.zkcli(address, &properties, "whoami").await, &[user]);
}

#[tokio::test]
async fn kazoo_and_the_c_client_log_in_with_each_cipher_of_the_kdc() {
    let Some(mut realm) = Realm::enter().await else { return };
    let server = realm.quorate(&["sessionRequireClientSASLAuth=true"]);
    let address = at(HOST, server.address("zookeeper"));
    let log_in = async |path: &str| {
        let mut kazoo = with_libraries(Command::new(clients::source("../kazoo/run")));
        kazoo.env("PYTHONPATH", tools().join("python")).arg("python").arg(source("login.py"));
        kazoo.args([&address, &format!("{path}-kazoo")]);
        for mut client in [kazoo, c_client(&address, HOST, &format!("{path}-c"))] {
            assert_eq!(run(&mut client, Stdio::null()).await, "sasl:alice@EXAMPLE.COM\n", "{client:?}");
        }
    };
    // The server gets new keys while it runs.
    for cipher in ["aes128-cts-hmac-sha1-96", "aes256-cts-hmac-sha384-192", "arcfour-hmac"] {
        realm.administer(&format!("ktadd -k REALM/zookeeper.keytab -e {cipher}:normal zookeeper/{HOST}")).await;
        realm.kinit("-r 1h alice").await;
        log_in(&format!("/{cipher}")).await;
    }
    realm.run("bin/kinit -R").await;
    log_in("/renewed").await;
    realm.stop_kdc().await;
    log_in("/without-kdc").await;
}

#[tokio::test]
async fn session_outlives_its_ticket_and_continues_with_a_renewed_one() {
    const LIFE: Duration = Duration::from_secs(15);
    const SKEW_SECONDS: u64 = 15;
    let Some(realm) = Realm::enter().await else { return };
    let seconds = LIFE.as_secs();
    realm
        .administer(&format!("addprinc -randkey -maxlife {seconds}s mayfly\nktadd -k REALM/clients.keytab mayfly"))
        .await;
    let mut options = realm.options_with_skew(SKEW_SECONDS);
    options.arguments.extend(["--zookeeper", "127.0.0.1:2181"].map(str::to_owned));
    let mut server = Server::start_with(options);

    let properties = ["sasl.clientconfig=ShortLived", "kerberos.minReLoginTimeMs=500"];
    let mut client = Renewal::start(&realm, &format!("{HOST}:2181"), &properties);
    let first = client.ask().await;
    assert!(first.ends_with(" mayfly@EXAMPLE.COM"), "{first}");
    sleep(LIFE + Duration::from_secs(SKEW_SECONDS + 1)).await;
    assert_eq!(client.ask().await, first);
    server.stop();
    server.restart();
    assert_eq!(client.ask().await, first);
}
