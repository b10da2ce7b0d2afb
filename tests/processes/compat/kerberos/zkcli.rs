//! `zkCli.sh` logs in with the JAAS file and the properties of Java's client, or says why it cannot.

use quorate_tests::harness::Server;

use super::realm::{Realm, assert_contains, at};

#[tokio::test]
async fn zkcli_logs_in_to_quorate_and_to_zookeeper() {
    let Some(realm) = Realm::enter().await else { return };
    realm.kinit("super").await;
    let zookeeper = realm.zookeeper("zookeeper", &[]).await;
    let quorate = realm.quorate(&[]);
    for address in [&zookeeper.address().to_string(), quorate.address("zookeeper")] {
        for (host, section, user) in [
            ("zk1.example.com", "Client", "kafka/broker.example.com@EXAMPLE.COM"),
            ("alias.example.com", "Cache", "super@EXAMPLE.COM"),
            ("127.0.0.1", "CacheOrKeytab", "alice@EXAMPLE.COM"),
            ("localhost", "OtherRealm", "bob@CORP.COM"),
        ] {
            let output = realm.zkcli(&at(host, address), &[&format!("sasl.clientconfig={section}")], "whoami").await;
            assert_contains(&output, &["state:SaslAuthenticated", &format!("sasl: {user}\n")]);
        }
        let upper_case = realm.zkcli(address, &["server.principal=zookeeper/ZK1.Example.com"], "whoami").await;
        assert_contains(&upper_case, &["sasl: kafka/"]);
        let wrong = realm.zkcli(address, &["server.principal=zookeeper/zk2.example.com"], "ls /").await;
        assert_contains(&wrong, &["the server refused it", "[zookeeper]"]);
    }
    let digest = realm
        .zookeeper("digest", &["sasl.serverconfig=Passwords", "fips-mode=false", "allowSaslFailedClients=true"])
        .await;
    let output = realm.zkcli(&digest.address().to_string(), &["sasl.clientconfig=Password"], "whoami").await;
    assert_contains(&output, &["sasl: carol\n"]);
    realm.write("jaas.conf", &realm.read("jaas.conf").replace("username=\"carol", "username=\"eve"));
    let output = realm.zkcli(&digest.address().to_string(), &["sasl.clientconfig=Password"], "ls /").await;
    assert_contains(&output, &["or refused the login", "[zookeeper]"]);
}

#[tokio::test]
async fn zkcli_says_why_it_continues_without_a_login() {
    let Some(mut realm) = Realm::enter().await else { return };
    let server = realm.quorate(&[]);
    let without_sasl = Server::start();
    let address = at("alias.example.com", server.address("zookeeper"));
    let check = async |realm: &Realm, address: &str, properties: &[&str], parts: &[&str]| {
        let output = realm.zkcli(address, properties, "ls /").await;
        assert_contains(&output, &[parts, &["continuing without a login", "[zookeeper]"]].concat());
    };
    for (property, parts) in [
        ("sasl.clientconfig=Cache", ["No Kerberos credentials available", "kinit"]),
        ("sasl.clientconfig=NotInKeytab", ["zookeeper.keytab", "klist -k"]),
        ("sasl.clientconfig=NoKeytab", ["no.keytab", "klist -k"]),
        ("sasl.clientconfig=Other", ["jaas.conf", "the section Other is missing"]),
        ("sasl.client.canonicalize.hostname=false", ["zookeeper/alias.example.com@EXAMPLE.COM not found", "host name"]),
        ("sasl.client.username=zk", ["zk/zk1.example.com@EXAMPLE.COM not found", "host name"]),
    ] {
        check(&realm, &address, &[property], &parts).await;
    }
    check(&realm, without_sasl.address("zookeeper"), &[], &["the server has no SASL"]).await;
    assert!(realm.zkcli(&address, &["sasl.client=false"], "whoami").await.ends_with("User\nip: 127.0.0.1\n"));

    realm.administer("cpw -randkey kafka/broker.example.com").await;
    check(&realm, &address, &[], &["clients.keytab", "export the keytab again"]).await;
    realm.administer("delprinc kafka/broker.example.com").await;
    check(&realm, &address, &[], &["not found in Kerberos database", "check `principal`"]).await;
    realm.stop_kdc().await;
    check(&realm, &address, &[], &["Cannot contact any KDC", "krb5.conf"]).await;
    let _silent_kdc = std::net::UdpSocket::bind("127.0.0.1:88").unwrap();
    let short_sessions = realm.quorate(&["minSessionTimeout=4000", "maxSessionTimeout=8000"]);
    check(&realm, short_sessions.address("zookeeper"), &[], &["no ticket within 4s"]).await;
}
