//! Tests of four-letter words and commands for operators.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_types::{AclEntry, Caller, Path, Perms, Precondition, WriteOp};
use quorate_zookeeper::commands;
use serde_json::Value;

use super::*;

const WORDS: [&str; 18] = [
    "conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok", "srst", "srvr", "stat",
    "stmk", "wchc", "wchp", "wchs",
];

impl TestServer {
    async fn with_words(words: &[&str]) -> TestServer {
        let words = words.iter().map(|word| (*word).to_owned()).collect();
        TestServer::start(ZooKeeperSettings { zookeeper_words: Some(words), ..ZooKeeperSettings::default() }).await
    }

    pub(super) async fn word(&self, word: &str) -> String {
        self.send_raw(word.as_bytes(), false).await
    }

    /// Sends bytes, optionally half-closes the connection, and returns the response.
    async fn send_raw(&self, text: &[u8], half_close: bool) -> String {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        stream.write_all(text).await.unwrap();
        if half_close {
            stream.shutdown().await.unwrap();
        }
        let mut response = String::new();
        tokio::time::timeout(TIMEOUT, stream.read_to_string(&mut response)).await.unwrap().unwrap();
        response
    }

    pub(super) async fn command(&self, name: &str) -> Value {
        serde_json::from_str(&self.server.zookeeper().command(name).await.text).unwrap()
    }

    /// Connects a client with an ephemeral znode and two watches.
    async fn connect_busy(&self) -> Client {
        let mut client = self.connect().await;
        assert_eq!(client.call(create("/here", 1)).await, "Path(\"/here\")");
        assert_eq!(client.call(get("/here", true)).await, "Some(\"x\")");
        client.call(Request::GetChildren { path: "/".into(), watch: true, with_stat: false }).await;
        client
    }
}

#[tokio::test]
async fn all_words_work_with_and_without_half_close() {
    let server = TestServer::with_words(&["*"]).await;
    for word in WORDS {
        for (text, half_close) in [(word.to_owned(), false), (word.to_owned(), true), (format!("{word}\n"), true)] {
            let response = server.send_raw(text.as_bytes(), half_close).await;
            assert!(!response.is_empty() && !response.contains("not currently serving"), "{text:?}: {response:?}");
        }
    }
    assert_eq!(server.word("ruok").await, "imok");
    assert_eq!(server.word("isro").await, "rw");
    assert_eq!(server.word("reqs").await, "");
    server.stop().await;
}

#[tokio::test]
async fn rejects_disabled_words_except_srvr() {
    let server = TestServer::with_words(&["ruok"]).await;
    assert_eq!(server.word("stat").await, "stat is not executed because it is not in the whitelist.\n");
    assert_eq!(server.word("ruok").await, "imok");
    assert!(server.word("srvr").await.contains("\nMode: standalone\nNode count: 5\n"));
    assert_eq!(server.word("what").await, "");
    server.stop().await;
}

#[tokio::test]
async fn words_and_commands_report_the_same() {
    let server = TestServer::with_words(&["*"]).await;
    let client = server.connect_busy().await;
    let id = format!("{:#x}", client.session);
    let signed = (client.session as i64).to_string();

    let cons = server.word("cons").await;
    let line = cons.lines().find(|line| line.contains("sid=")).unwrap();
    let expected = format!("[1](queued=0,recved=4,sent=4,sid={id},lop=GETC,est=");
    assert!(line.contains(&expected) && line.contains(",to=10000,lcxid=0x3,lzxid=0x1"), "{line}");
    let connections = server.command("cons").await;
    assert_eq!((&connections["command"], &connections["error"]), (&"connections".into(), &Value::Null));
    assert_eq!(connections["connections"][0]["last_operation"], "GETC");
    assert_eq!(connections["connections"][0]["packets_received"], 4);

    let dump = server.word("dump").await;
    for part in ["Session Sets (1)/(1):\n1 expire at ", &format!("Sessions with Ephemerals (1):\n{id}:\n\t/here\n")] {
        assert!(dump.contains(part), "{part} is missing in {dump}");
    }
    assert_eq!(server.command("dump").await["session_id_to_ephemeral_paths"][&signed][0], "/here");

    assert_eq!(server.word("wchs").await, "1 connections watching 2 paths\nTotal watches:2\n");
    assert_eq!(server.word("wchc").await, format!("{id}\n\t/\n\t/here\n\n"));
    assert_eq!(server.word("wchp").await, format!("/\n\t{id}\n/here\n\t{id}\n\n"));
    assert_eq!(server.command("wchs").await["num_total_watches"], 2);
    assert_eq!(server.command("watches").await["session_id_to_watched_paths"][&signed][1], "/here");
    assert_eq!(server.command("wchp").await["path_to_session_ids"]["/here"][0].to_string(), signed);

    let received = async || server.command("srvr").await["server_stats"]["packets_received"].as_u64().unwrap();
    let received_before = received().await;
    assert_eq!(server.word("crst").await, "Connection stats reset.\n");
    assert!(received().await > received_before, "`crst` resets no totals");
    let cons = server.word("cons").await;
    assert!(cons.contains(&format!("(queued=0,recved=0,sent=0,sid={id},lop=NA,")), "{cons}");
    assert_eq!(server.word("srst").await, "Server stats reset.\n");
    assert!(received().await < received_before, "`srst` resets the totals");
    server.stop().await;
}

#[tokio::test]
async fn all_commands_have_a_response() {
    let server = TestServer::with_words(&["*"]).await;
    for name in commands::names() {
        let response = server.command(name).await;
        let is_refused = ["initial_configuration", "leader", "restore", "snapshot"].contains(&name);
        assert_eq!((&response["command"], response["error"].is_null()), (&name.into(), !is_refused), "{response}");
    }
    assert_eq!(server.command("sysp").await["java.version"], "0.0.0");
    assert_eq!(server.command("orst").await["command"], "observer_connection_stat_reset");
    assert_eq!(server.command("what").await["error"], "Unknown command: what");

    // After the loop, because one of the commands resets the statistics.
    let _client = server.connect_busy().await;
    let words = server.word("mntr").await;
    let words: BTreeSet<&str> = words.lines().map(|line| line.split_once('\t').unwrap().0).collect();
    let monitor = server.command("mntr").await;
    let names = monitor.as_object().unwrap().keys().filter(|name| !["command", "error"].contains(&name.as_str()));
    assert_eq!(names.map(|name| format!("zk_{name}")).collect::<Vec<_>>(), words.into_iter().collect::<Vec<_>>());
    assert_eq!((&monitor["znode_count"], &monitor["ephemerals_count"]), (&6.into(), &1.into()));
    assert_eq!((&monitor["watch_count"], &monitor["cnt_updatelatency"]), (&2.into(), &2.into()));
    server.stop().await;
}

#[tokio::test]
async fn configuration_is_reported_regardless_of_acls() {
    let words = Some(vec!["conf".to_owned()]);
    let server = TestServer::start_with(Settings {
        server_id: Some(1),
        member: Some("1=127.0.0.1:0".parse().unwrap()),
        initialize: Some(true),
        zookeeper: ZooKeeperSettings { zookeeper_words: words, ..ZooKeeperSettings::default() },
        ..Settings::default()
    })
    .await;
    let acl = vec![AclEntry { perms: Perms::READ, scheme: "ip".to_owned(), id: "192.0.2.1".to_owned() }];
    let path = Path::new(quorate_tree::CONFIG).unwrap();
    let set_acl = WriteOp::SetAcl { path, acl, precondition: Precondition::None };
    let set_acl = quorate_types::Request::new(set_acl, Arc::new(Caller::server()));
    server.server.handles().inbox.call(set_acl).await.response.unwrap();

    assert_eq!(server.connect().await.call(get(quorate_tree::CONFIG, false)).await, "error -102");
    let conf = server.word("conf").await;
    // The members follow this heading.
    assert!(conf.contains("\nmembership: \n"), "{conf}");
    assert_eq!(server.command("configuration").await["error"], Value::Null);
    server.stop().await;
}
