//! A server refuses a ticket or cannot verify it, and its log names the cause and the remedy.

use std::process::Stdio;
use std::time::Duration;

use quorate_jute::{Reader, ReplyHeader, Request};
use quorate_kerberos::{Credentials, Initiator};
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Server, SmallDisk};
use tokio::process::Command;

use super::clients::c_client;
use super::realm::{HOST, Realm, assert_contains, tools, wait_for_line};
use crate::compat::clients::run;

const AUTH_FAILED: i32 = -115;

/// Begins a login with the tickets in the default cache.
fn begin(host: &str) -> (Initiator, Vec<u8>) {
    Initiator::begin(Credentials::from_cache(None, None).unwrap(), &format!("zookeeper/{host}")).unwrap()
}

async fn connect(server: &Server) -> Connection {
    Connection::connect(server.address("zookeeper").parse().unwrap(), &Connection::new_session(10_000)).await.unwrap().0
}

/// Returns the token of the server, or its error.
async fn send(connection: &mut Connection, token: &[u8]) -> Result<Vec<u8>, i32> {
    connection.push(1, &Request::Sasl { token: Some(token) });
    connection.flush().await.unwrap();
    let message = connection.message().await.unwrap().expect("the server answers");
    let mut reader = Reader::new(&message);
    match ReplyHeader::decode(&mut reader).unwrap().error {
        0 => Ok(reader.buffer().unwrap().unwrap_or_default().to_vec()),
        error => Err(error),
    }
}

/// Sends a ticket to a server, which has to refuse it with all `parts` in a line of its log.
async fn check_refusal(server: &Server, ticket: &[u8], parts: &[&str]) {
    assert_eq!(send(&mut connect(server).await, ticket).await, Err(AUTH_FAILED), "{parts:?}");
    wait_for_line(server, &[parts, &["authentication rejected"]].concat()).await;
}

#[tokio::test]
async fn wrong_tickets_are_refused_with_their_cause() {
    let Some(realm) = Realm::enter().await else { return };
    realm.kinit("alice").await;
    let server = realm.quorate(&[]);
    let ticket = begin(HOST).1;
    send(&mut connect(&server).await, &ticket).await.unwrap();
    check_refusal(&server, &ticket, &["Request is a replay", "use TLS"]).await;

    let other = begin("zk2.example.com").1;
    check_refusal(&realm.quorate(&[]), &other, &["zookeeper/zk2.example.com", "for another principal"]).await;
    check_refusal(&realm.quorate(&["sasl.serverconfig=Password"]), &other, &["add Krb5LoginModule"]).await;
    let invalid_rule = realm.quorate(&["security.auth_to_local=RULES"]);
    check_refusal(&invalid_rule, &begin(HOST).1, &["auth_to_local is invalid"]).await;

    let mut options = realm.options(&["kerberos.removeRealmFromPrincipal=true"]);
    options.arguments.push(format!("-Djava.security.krb5.conf={}", realm.path("no.conf")));
    check_refusal(&Server::start_with(options.clone()), &begin(HOST).1, &["set default_realm"]).await;
    options.arguments.push("-Djava.security.krb5.realm=EXAMPLE.COM".to_owned());
    let with_realm = Server::start_with(options);
    assert_contains(&realm.zkcli(with_realm.address("zookeeper"), &[], "whoami").await, &["broker.example.com\n"]);

    // The client has its ticket, so only the server sees its clock.
    let server = realm.quorate(&[]);
    let mut late = c_client(server.address("zookeeper"), HOST, "/late");
    late.env("LD_PRELOAD", tools().join("libraries/faketime/libfaketimeMT.so.1")).env("FAKETIME", "+10m");
    assert_contains(&run(&mut late, Stdio::null()).await, &["authentication failed"]);
    wait_for_line(&server, &["Clock skew too great", "timedatectl"]).await;

    realm.administer(&format!("cpw -randkey zookeeper/{HOST}")).await;
    realm.kinit("alice").await;
    check_refusal(&realm.quorate(&[]), &begin(HOST).1, &["kvno 3", "export the keytab again"]).await;
}

#[tokio::test]
async fn right_key_is_accepted_under_any_version_but_only_for_the_servers_principal() {
    let Some(realm) = Realm::enter().await else { return };
    realm.administer("ktadd -k REALM/zookeeper.keytab zookeeper/zk2.example.com").await;
    // The keys stay the same, and their versions in the KDC rise.
    for host in [HOST, "zk2.example.com"] {
        realm.administer(&format!("modprinc -kvno 7 zookeeper/{host}")).await;
    }
    realm.kinit("alice").await;
    let server = realm.quorate(&[]);
    let ticket = begin(HOST).1;
    send(&mut connect(&server).await, &ticket).await.unwrap();
    assert_eq!(send(&mut connect(&server).await, &ticket).await, Err(AUTH_FAILED), "a replay");
    assert_eq!(send(&mut connect(&server).await, &begin("zk2.example.com").1).await, Err(AUTH_FAILED));
    assert_contains(&realm.zkcli(server.address("zookeeper"), &[], "whoami").await, &["sasl: kafka/"]);
}

#[tokio::test]
async fn expired_ticket_is_named_by_server_and_client() {
    let Some(realm) = Realm::enter().await else { return };
    let server = Server::start_with(realm.options_with_skew(1));
    realm.kinit("-l 5s alice").await;
    let ticket = begin(HOST).1;
    tokio::time::sleep(Duration::from_secs(8)).await;
    check_refusal(&server, &ticket, &["Ticket expired", "kinit"]).await;
    let output = realm.zkcli(server.address("zookeeper"), &["sasl.clientconfig=Cache"], "whoami").await;
    assert_contains(&output, &["continuing without a login", "expired", "kinit"]);
}

#[tokio::test]
async fn only_a_complete_and_unchanged_exchange_logs_in() {
    let Some(realm) = Realm::enter().await else { return };
    realm.kinit("alice").await;
    let server = realm.quorate(&["sessionRequireClientSASLAuth=true"]);
    let cut: fn(&mut Vec<u8>) = |token| token.truncate(token.len() / 2);
    let flip: fn(&mut Vec<u8>) = |token| *token.last_mut().unwrap() ^= 1;
    let add: fn(&mut Vec<u8>) = |token| token.push(0);
    let empty: fn(&mut Vec<u8>) = Vec::clear;
    let damages = [(0, cut), (0, flip), (1, add), (2, cut), (2, flip), (2, empty)];
    // After this many tokens, the client sends a damaged one, or a request.
    let cases = damages.into_iter().map(|(sent, damage)| (sent, Some(damage)));
    for (sent, damage) in cases.chain((0..=3).map(|sent| (sent, None))) {
        let mut connection = connect(&server).await;
        let (mut client, mut token) = begin(HOST);
        for _ in 0..sent {
            token = client.handle(&send(&mut connection, &token).await.unwrap()).unwrap().unwrap_or_default();
        }
        if let Some(damage) = damage {
            damage(&mut token);
            assert_eq!(send(&mut connection, &token).await, Err(AUTH_FAILED), "after {sent} tokens");
            continue;
        }
        connection.push(2, &Request::WhoAmI);
        connection.flush().await.unwrap();
        let reply = ReplyHeader::decode(&mut Reader::new(&connection.message().await.unwrap().unwrap())).unwrap();
        assert_eq!(reply.error == 0, sent == 3, "after {sent} tokens");
    }
}

#[tokio::test]
async fn server_starts_without_what_kerberos_needs_and_uses_it_once_it_is_there() {
    let Some(realm) = Realm::enter().await else { return };
    realm.kinit("alice").await;
    let tickets = [(); 4].map(|()| begin(HOST).1);
    let maps = std::fs::read_to_string("/proc/self/maps").unwrap();
    let library = maps.split_whitespace().find(|word| word.contains("/libgssapi_krb5.so")).unwrap();
    run(Command::new("mount").args(["--bind", "/dev/null", library]), Stdio::null()).await;
    let keytab = realm.path("zookeeper.keytab");
    let saved = realm.path("saved.keytab");
    std::fs::rename(&keytab, &saved).unwrap();
    let mut options = realm.options(&["sasl.serverconfig=AnyPrincipalOrPassword"]);
    options.environment.push(("KRB5RCACHEDIR".to_owned(), realm.path("replays")));
    let server = Server::start_with(options);

    wait_for_line(&server, &["WARN", "no client can log in with Kerberos", "install libgssapi-krb5-2"]).await;
    check_refusal(&server, &tickets[0], &["install libgssapi-krb5-2"]).await;
    let address = server.address("zookeeper");
    assert_contains(&realm.zkcli(address, &["sasl.clientconfig=Password"], "whoami").await, &["sasl: carol"]);
    assert_contains(&realm.zkcli(address, &[], "ls /").await, &["install libgssapi-krb5-2", "[zookeeper]"]);

    run(Command::new("umount").arg(library), Stdio::null()).await;
    check_refusal(&server, &tickets[1], &[&keytab, "klist -k"]).await;
    std::fs::rename(saved, keytab).unwrap();
    check_refusal(&server, &tickets[2], &["KRB5RCACHEDIR"]).await;
    std::fs::create_dir(realm.path("replays")).unwrap();
    assert_contains(&realm.zkcli(address, &[], "whoami").await, &["sasl: kafka/broker.example.com@EXAMPLE.COM"]);
    send(&mut connect(&server).await, &tickets[3]).await.unwrap();
}

#[tokio::test]
async fn full_disk_and_hanging_keytab_affect_only_logins() {
    let Some(realm) = Realm::enter().await else { return };
    realm.kinit("alice").await;
    let disk = SmallDisk::mount(1 << 20);
    let mut options = realm.options(&[]);
    options.environment.push(("KRB5RCACHEDIR".to_owned(), disk.path().display().to_string()));
    let mut server = Server::start_with(options);
    let ballast = disk.path().join("ballast");
    std::fs::write(&ballast, vec![0; 2 << 20]).unwrap_err();
    check_refusal(&server, &begin(HOST).1, &["No space left", "KRB5RCACHEDIR"]).await;
    std::fs::remove_file(ballast).unwrap();
    let ticket = begin(HOST).1;
    send(&mut connect(&server).await, &ticket).await.unwrap();
    server.kill();
    server.restart();
    check_refusal(&server, &ticket, &["Request is a replay"]).await;

    // Opening a pipe waits for a writer. The clients never read their replies.
    std::fs::remove_file(realm.path("zookeeper.keytab")).unwrap();
    run(Command::new("mkfifo").arg(realm.path("zookeeper.keytab")), Stdio::null()).await;
    let mut waiting = Vec::new();
    for _ in 0..8 {
        let mut connection = connect(&server).await;
        connection.push(1, &Request::Sasl { token: Some(&begin(HOST).1) });
        connection.flush().await.unwrap();
        waiting.push(connection);
    }
    assert_contains(&realm.zkcli(server.address("zookeeper"), &["sasl.client=false"], "create /a").await, &["Created"]);
    server.stop();
}
