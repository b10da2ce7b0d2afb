//! The copy of ZooKeeper's state, the connection by which it is made, and what the operator is told.

use std::process::Stdio;

use quorate_client::{Consistency, Reason, WatchEvent};
use quorate_jute::{Acl, Request};
use quorate_tests::harness::zookeeper::create_flags::{CONTAINER, EPHEMERAL, PERSISTENT, PERSISTENT_SEQUENTIAL, TTL};
use quorate_tests::harness::zookeeper::{OPEN_ACL, ZooKeeperOptions};
use quorate_tests::harness::{
    CertificateAuthority, Server, ServerOptions, free_address, quorate_command, send_signal, wait,
};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;
use tokio::time::Duration;
use tokio_stream::StreamExt as _;

use super::PATIENCE;
use super::fleet::{Fleet, FleetOptions, Unfollowed};
use super::session::{Session, create, create_with, delete, set};
use crate::compat::clients::source;

const READ_ONLY: Acl<'static> = Acl { perms: 1, ..OPEN_ACL };

const JAAS: &str = r#"
QuorumServer { org.apache.zookeeper.server.auth.DigestLoginModule required user_zk="between-servers"; };
QuorumLearner { org.apache.zookeeper.server.auth.DigestLoginModule required username="zk" password="between-servers"; };
"#;

/// Makes every kind of txn below `top`.
async fn write_everything(session: &mut Session, top: &str) {
    let [null, guarded, queue, item, lease, member, missing] =
        ["null", "guarded", "queue", "queue/item-", "lease", "member", "missing"].map(|name| format!("{top}/{name}"));
    let requests = [
        create(top, Some(b"blue"), PERSISTENT),
        create(&null, None, PERSISTENT),
        create_with(&guarded, Some(b"read only"), PERSISTENT, READ_ONLY),
        create(&queue, Some(b""), CONTAINER),
        create(&lease, Some(b"an hour"), TTL),
        create(&member, Some(b"here"), EPHEMERAL),
        Request::Multi(vec![create(&item, None, PERSISTENT_SEQUENTIAL), set(top, b"green"), delete(&null)]),
        Request::Multi(vec![set(top, b"never"), delete(&missing)]),
        Request::SetAcl { path: lease.as_str().into(), acl: Some(vec![OPEN_ACL, READ_ONLY]), version: -1 },
        delete(&missing),
        create(&null, None, PERSISTENT),
    ];
    assert_eq!(session.call_all(&requests).await, [0, 0, 0, 0, 0, 0, 0, 0, 0, -101, 0]);
}

/// Waits until Quorate has compared its state with ZooKeeper's after a new txn, and has found it equal.
async fn check_digest(fleet: &Fleet, session: &mut Session) {
    let before = fleet.takeover(&["status"]).await["digest_zxid"].clone();
    session.call(set("/", b"compared")).await;
    let is_new = |status: &Value| !status["digest_zxid"].is_null() && status["digest_zxid"] != before;
    assert_eq!(fleet.wait_for_status("a comparison", is_new).await["digest_equal"], true);
}

fn only_obstacle_names(status: &Value, text: &str) -> bool {
    matches!(status["obstacles"].as_array().unwrap().as_slice(), [only] if only.to_string().contains(text))
}

/// Runs a command at a single server, and returns its output or its error.
async fn run(server: &Server, arguments: &[&str]) -> String {
    let mut command = Command::from(quorate_command());
    let output = command.args(["--server", server.address("grpc")]).args(arguments).output().await.unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// Waits until `takeover status` at a single server prints what is expected.
async fn wait_for_text(server: &Server, options: &[&str], is_expected: impl Fn(&str) -> bool) {
    wait::until("a status", async || {
        let status = run(server, &[options, &["takeover", "status"]].concat()).await;
        if is_expected(&status) { Ok(()) } else { Err(status) }
    })
    .await;
}

#[tokio::test]
async fn copy_is_exact_and_refusals_say_what_to_do() {
    let alone = Unfollowed::start(None, ZooKeeperOptions::default()).await;
    let mut direct = Session::open(alone.zookeeper[0].address()).await;
    write_everything(&mut direct, "/loaded").await;
    let mut fleet = alone.follow(Vec::new());
    fleet.wait_for_status("the state", |status| !status["followed_zxid"].is_null()).await;

    // The other APIs read and watch.
    let client = fleet.quorate.client(&[1, 2, 3]).build();
    client.sync().await.unwrap();
    let mut watch = client.watch("/followed").start();
    assert!(matches!(watch.next().await, Some(Ok(WatchEvent::Created { .. }))));
    write_everything(&mut direct, "/followed").await;
    check_digest(&fleet, &mut direct).await;
    let event = loop {
        if let WatchEvent::Events(mut events) = watch.next().await.unwrap().unwrap() {
            break events.remove(0);
        }
    };
    assert!(event.stat.czxid < event.zxid, "the stat has ZooKeeper's zxid, and the event Quorate's: {event:?}");
    for top in ["/loaded", "/followed"] {
        assert_eq!(fleet.output(&["get", top]).await.trim_end(), "green");
        assert_eq!(fleet.output(&["getAcl", &format!("{top}/guarded")]).await, "world:anyone:r\n");
    }
    // The client repeats a refused write until its timeout, which may come before the first refusal.
    wait::until("the reason for refusing a write", async || {
        let refused = client.set("/loaded", "red").timeout(Duration::from_millis(500)).await.unwrap_err();
        assert!(matches!(refused.reason(), Reason::Unavailable | Reason::Timeout), "{refused}");
        if refused.to_string().contains("follows ZooKeeper") { Ok(()) } else { Err(refused) }
    })
    .await;

    // A client that bypasses Quorate would stay with ZooKeeper.
    let refusal = fleet.refusal(&["takeover"]).await;
    assert!(refusal.contains(&format!("1 session bypasses Quorate: {:#x}.", direct.id())), "{refusal}");
    direct.call(Request::CloseSession).await;
    fleet.wait_until_ready().await;
    assert!(client.exists("/loaded/member").await.unwrap().stat.is_none());
    fleet.operates_at = Some(1);
    let ended = fleet.output(&["events", "--path", "/loaded/member"]).await;
    fleet.operates_at = None;
    assert!(ended.contains(&format!("session {:#x} was closed or expired by ZooKeeper", direct.id())), "{ended}");

    // Following stops at a znode that Quorate cannot store, and continues when it is gone.
    let mut relayed = Session::open(fleet.relay_address(0)).await;
    let user = format!("{}:hash", "u".repeat(600));
    relayed
        .call(create_with(
            "/odd",
            None,
            PERSISTENT,
            Acl { scheme: "digest".into(), id: user.as_str().into(), ..OPEN_ACL },
        ))
        .await;
    let names_znode =
        |status: &Value| status["problem"].as_str().is_some_and(|problem| problem.starts_with("/odd: its ACL"));
    fleet.wait_for_status("the refusal of a znode", names_znode).await;
    assert!(fleet.refusal(&["takeover"]).await.contains("change or delete it in ZooKeeper"));
    let refusal = fleet.refusal(&["takeover", "--without-zookeeper"]).await;
    assert!(refusal.contains("ZooKeeper may still run") || refusal.contains("ZooKeeper answers"), "{refusal}");
    relayed.call(delete("/odd")).await;
    fleet.wait_until_ready().await;
    check_digest(&fleet, &mut relayed).await;

    // A stopped server cannot confirm that its relays are closed.
    assert!(fleet.refusal(&["takeover", "--stopped", "3"]).await.contains("server 3 is not stopped"));
    fleet.quorate.kill(3);
    fleet.wait_for_status("the stopped server", |status| only_obstacle_names(status, "`--stopped 3`")).await;
    assert!(fleet.output(&["takeover", "--stopped", "3", PATIENCE]).await.ends_with("Stop ZooKeeper now.\n"));
    fleet.quorate.restart(3);
    // The restarted server last knew of open relays.
    relayed.resume_when_closed(fleet.relay_address(2)).await;
    relayed.call(create("/of-quorate", None, PERSISTENT)).await;
    assert!(client.exists("/of-quorate").consistency(Consistency::Linearizable).await.unwrap().stat.is_some());

    // ZooKeeper's own writes are reported.
    let mut late = Session::open(fleet.zookeeper[0].address()).await;
    wait::until("the report of a late write", async || {
        late.call(set("/loaded", b"late")).await;
        fleet.takeover(&["status"]).await["late_writes"] != 0
    })
    .await;
    assert!(
        fleet.output(&["takeover", "status"]).await.contains("in ZooKeeper since the takeover, which Quorate lacks")
    );

    // On the way back, ZooKeeper's old data must not replace the state.
    fleet.stop_zookeeper().await;
    let refusal = fleet.refusal(&["takeover", "--end"]).await;
    assert!(refusal.contains("late write") && !refusal.contains("still run"), "{refusal}");
    fleet.takeover(&["--back"]).await;
    let dir = fleet.zookeeper[0].data_dir();
    assert!(fleet.refusal(&["export-zookeeper", dir.to_str().unwrap()]).await.contains("has files"));
    // Some znodes have ACLs.
    assert!(
        fleet.refusal(&["export-zookeeper", dir.join("new").to_str().unwrap()]).await.contains("operator.password")
    );
    fleet.operates_at = Some(1);
    let refusal = fleet.refusal(&["export-zookeeper", dir.join("new").to_str().unwrap()]).await;
    assert!(refusal.contains("2 containers and 2 TTL znodes"), "{refusal}");
    fleet.start_zookeeper().await;
    let is_refused = |status: &Value| {
        status["problem"].as_str().is_some_and(|problem| problem.contains("does not run with an export"))
    };
    assert_eq!(fleet.wait_for_status("the refusal of old data", is_refused).await["phase"], "returning");
    fleet.stop_zookeeper().await;
    let before = fleet.output(&["export", "/followed"]).await;
    fleet.export().await;
    fleet.start_zookeeper().await;
    fleet
        .wait_for_status("the state", |status| status["phase"] == "following" && !status["followed_zxid"].is_null())
        .await;
    relayed.resume_when_closed(fleet.relay_address(1)).await;
    check_digest(&fleet, &mut relayed).await;
    let without_zxid =
        |export: &str| export.lines().filter(|line| line.contains("\"stat\"")).map(str::to_owned).collect::<Vec<_>>();
    assert_eq!(without_zxid(&fleet.output(&["export", "/followed"]).await), without_zxid(&before));
    relayed.call(delete("/of-quorate")).await;
    check_digest(&fleet, &mut relayed).await;

    // A ZooKeeper that has lost its data is not followed.
    assert!(fleet.refusal(&["takeover", "--without-zookeeper"]).await.contains("ZooKeeper answers"));
    fleet.stop_zookeeper().await;
    fleet.zookeeper.iter().for_each(|server| std::fs::remove_dir_all(server.data_dir().join("version-2")).unwrap());
    fleet.start_zookeeper().await;
    let has_lost_data =
        |status: &Value| status["problem"].as_str().is_some_and(|problem| problem.contains("has lost data"));
    fleet.wait_for_status("the refusal of an empty ZooKeeper", has_lost_data).await;
    fleet.stop_zookeeper().await;
    assert_eq!(fleet.takeover(&["--without-zookeeper"]).await["phase"], "leading");
    assert_eq!(fleet.output(&["get", "/followed"]).await.trim_end(), "green");
}

#[tokio::test]
async fn clients_that_could_reconnect_to_zookeeper_stand_in_the_way() {
    let auth_file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&auth_file, r#"anonymous = ["znode:read", "znode:write", "cluster:read", "cluster:admin"]"#)
        .unwrap();
    let arguments = split(&format!("--auth {}", auth_file.path().display()));
    let mut fleet = Fleet::start(FleetOptions { arguments, ..FleetOptions::default() }).await;
    let mut session = Session::open(fleet.relay_address(0)).await;
    // A report with the second relay is made after the first session was followed.
    check_digest(&fleet, &mut session).await;
    let mut second = Session::open(fleet.relay_address(0)).await;
    fleet.wait_for_status("the relays", |status| status["relayed_connections"] == 2).await;
    second.call(Request::CloseSession).await;

    // The servers finish a rehearsal whose command is interrupted.
    let leader = fleet.zookeeper[fleet.zookeeper_leader().await].pid();
    send_signal(leader, "STOP");
    let mut rehearsal = fleet.command(&["takeover", "--rehearse", PATIENCE]);
    let rehearsal = rehearsal.stderr(Stdio::piped()).spawn().unwrap();
    fleet.wait_for_status("the relays to close", |status| status["phase"] == "closing").await;
    send_signal(rehearsal.id().unwrap(), "INT");
    let interrupted = rehearsal.wait_with_output().await.unwrap();
    send_signal(leader, "CONT");
    assert_eq!(std::os::unix::process::ExitStatusExt::signal(&interrupted.status), Some(2));
    assert!(String::from_utf8_lossy(&interrupted.stderr).contains("the servers finish a step"), "{interrupted:?}");

    // A session that has left its relay looks like one that its client has given up.
    let status = fleet.wait_for_status("the relays to open", |status| status["phase"] == "following").await;
    assert_eq!(status["bypassing_sessions"], 0);
    session.resume_when_closed(fleet.zookeeper[0].address()).await;
    let refusal = fleet.refusal(&["takeover"]).await;
    assert!(refusal.contains(&format!("1 session has not returned: {:#x}.", session.id())), "{refusal}");
    session.call(Request::CloseSession).await;
    fleet.wait_until_ready().await;

    fleet.stop_zookeeper().await;
    for file in fleet.zookeeper.iter().map(|server| server.data_dir().with_file_name("zoo.cfg")) {
        let with_address = |line: &str| match line.strip_prefix("server.").and_then(|rest| rest.split_once('=')) {
            Some((id, _)) => format!("{line};{}\n", fleet.zookeeper[id.parse::<usize>().unwrap() - 1].address()),
            None => format!("{line}\n"),
        };
        std::fs::write(&file, std::fs::read_to_string(&file).unwrap().lines().map(with_address).collect::<String>())
            .unwrap();
    }
    let has_no_relays = |status: &Value| status["obstacles"].to_string().matches("cannot relay").count() == 3;
    assert_eq!(fleet.wait_for_status("failing relays", has_no_relays).await["relaying_servers"], serde_json::json!([]));
    fleet.start_zookeeper().await;
    fleet.wait_for_status("the addresses of ZooKeeper", |status| only_obstacle_names(status, "Curator")).await;
    assert_eq!(fleet.quorate.server(1).rest().get("/readyz").await.unwrap().status, 200);
    assert_eq!(fleet.takeover(&["--force", PATIENCE]).await["phase"], "leading");

    assert!(fleet.refusal(&["tenant", "create", "shop"]).await.contains("`quorate takeover --end` first"));
    assert!(fleet.refusal(&["takeover", "--end"]).await.contains("ZooKeeper still runs"));
    // A follower has to pass `force` on.
    let follower = fleet.quorate.client(&[fleet.quorate.leader().await % 3 + 1]).build();
    follower.force_end_of_takeover().await.unwrap();
    assert_eq!(fleet.takeover(&["--end", "--force"]).await["phase"], "ended");
    fleet.output(&["tenant", "create", "shop"]).await;
}

#[tokio::test]
async fn rules_that_differ_stand_in_the_way() {
    let login = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&login, r#"Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ann="pw"; };"#)
        .unwrap();
    let java_arguments = split(&format!(
        "-Dzookeeper.skipACL=yes -Djute.maxbuffer=4000000 -Djava.security.auth.login.config={}",
        login.path().display()
    ));
    let settings = split("maxSessionTimeout=60000 4lw.commands.whitelist=ruok,mntr");
    let alone = Unfollowed::start(None, ZooKeeperOptions { java_arguments: java_arguments.clone(), settings }).await;
    let mut direct = Session::open(alone.zookeeper[0].address()).await;
    for request in [
        create("/limited", None, PERSISTENT),
        create("/zookeeper/quota/limited", None, PERSISTENT),
        create("/zookeeper/quota/limited/zookeeper_limits", Some(b"count=-1,bytes=-1=;byteHardLimit=2"), PERSISTENT),
        create("/zookeeper/quota/limited/zookeeper_stats", Some(b"count=0,bytes=0"), PERSISTENT),
        Request::CloseSession,
    ] {
        direct.call(request).await;
    }
    let zoo_cfg = alone.zookeeper[0].data_dir().with_file_name("zoo.cfg").display().to_string();
    let relay = split(&format!("--zookeeper 127.0.0.1:0 --relay-zookeeper {}", alone.addresses()));
    let by_properties =
        ["ZooKeeper accepts logins with SASL", "ZooKeeper accepts requests above 1048575", "ZooKeeper checks no ACLs"];
    let by_file = ["/limited has a hard quota", "ZooKeeper answers mntr,ruok:", "session timeouts above 40000 ms"];
    let with_file = vec!["--zookeeper-config".to_owned(), zoo_cfg];
    for (arguments, expected) in [
        (Vec::new(), [by_properties, by_file].concat()),
        (with_file.clone(), by_properties.to_vec()),
        ([with_file, java_arguments].concat(), Vec::new()),
    ] {
        let arguments = [alone.follow_arguments(), relay.clone(), arguments].concat();
        let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
        let lists_exactly = |status: &str| {
            status.contains("at server 1")
                && status.matches("not ready").count() == expected.len()
                && expected.iter().all(|text| status.contains(text))
        };
        wait_for_text(&server, &[], lists_exactly).await;
        let outcome = run(&server, &["takeover", "--rehearse", PATIENCE]).await;
        assert!(outcome.contains(expected.first().unwrap_or(&"rehearsed in")), "{outcome}");
    }
    let mut direct = Session::open(alone.zookeeper[0].address()).await;
    assert_eq!(direct.call_all(&[delete("/zookeeper/quorate-check")]).await, [-101]);
}

#[tokio::test]
async fn required_login_and_other_digests_stand_in_the_way() {
    let settings = split("enforce.auth.enabled=true enforce.auth.schemes=digest");
    let java_arguments = split("-Dzookeeper.DigestAuthenticationProvider.digestAlg=SHA-256");
    let alone = Unfollowed::start(None, ZooKeeperOptions { settings, java_arguments }).await;
    let relay = split(&format!("--zookeeper 127.0.0.1:0 --relay-zookeeper {}", alone.addresses()));
    let arguments = [alone.follow_arguments(), relay].concat();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    wait_for_text(&server, &[], |status| status.contains("not ready  ZooKeeper requires a login")).await;
    wait_for_text(&server, &[], |status| status.contains("not ready  ZooKeeper hashes passwords")).await;
}

#[tokio::test]
async fn ip_acls_are_named_until_the_clients_are_relayed() {
    let is_named = |status: &str| status.contains("not ready  znodes have ACLs of the scheme ip");
    let acl = Acl { scheme: "ip".into(), id: "127.0.0.1".into(), ..OPEN_ACL };
    let create_local = || create_with("/local", None, PERSISTENT, acl);
    let alone = Unfollowed::start(None, ZooKeeperOptions::default()).await;
    let mut direct = Session::open(alone.zookeeper[0].address()).await;
    direct.call(create_local()).await;
    let start = |listener: &str| {
        let relay = split(&format!("--zookeeper {listener} --relay-zookeeper {}", alone.addresses()));
        let arguments = [alone.follow_arguments(), relay].concat();
        Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
    };

    // Step 1 of the manual: no client can be relayed yet.
    let server = start("none");
    wait_for_text(&server, &[], |status| status.contains(&format!("{:#x}", direct.id()))).await;
    let status = run(&server, &["takeover", "status"]).await;
    assert!(is_named(&status), "{status}");
    direct.call(delete("/local")).await;
    wait_for_text(&server, &[], |status| status.starts_with("following") && !is_named(status)).await;
    direct.call(create_local()).await;
    wait_for_text(&server, &[], is_named).await;
    direct.call(Request::CloseSession).await;
    wait_for_text(&server, &[], |status| status.contains("0 bypass") && !status.contains("not ready")).await;
    drop(server);

    // An operator who keeps the ACL needs no `--force`.
    let server = start("127.0.0.1:0");
    wait_for_text(&server, &[], |status| status.contains("at server 1") && !status.contains("not ready")).await;
    let _relayed = Session::open(server.address("zookeeper").parse().unwrap()).await;
    wait_for_text(&server, &[], |status| status.contains("1 connection") && !status.contains("not ready")).await;
    assert!(run(&server, &["takeover", PATIENCE]).await.starts_with("leading after"));
}

#[tokio::test]
async fn server_with_a_mistyped_relay_is_not_ready() {
    let other = Server::start();
    let own = free_address();
    for (target, expected) in [
        (free_address().to_string(), "does not listen: start ZooKeeper there, or correct relay_zookeeper"),
        // A name that the check of the settings does not know.
        (format!("127.1:{}", own.port()), "is this server's own address"),
        (other.address("zookeeper").to_owned(), "is a server of Quorate"),
    ] {
        let arguments =
            split(&format!("--follow-zookeeper {} --zookeeper {own} --relay-zookeeper {target}", free_address()));
        let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
        let expected = format!("not ready  server 1 cannot relay its clients: {target} {expected}");
        wait_for_text(&server, &[], |status| status.contains(&expected)).await;
        assert_eq!(server.rest().get("/readyz").await.unwrap().status, 503);
    }
}

#[tokio::test]
async fn newest_zookeeper_is_followed_with_tls_and_sasl() {
    follow_with_tls_and_sasl(None).await;
}

#[tokio::test]
async fn zookeeper_3_5_is_followed_with_tls_and_sasl() {
    follow_with_tls_and_sasl(Some("3.5.10")).await;
}

async fn follow_with_tls_and_sasl(version: Option<&'static str>) {
    let authority = CertificateAuthority::new();
    let files = authority.issue("127.0.0.1");
    let write = |name: &str, text: &str| {
        std::fs::write(authority.dir().join(name), text).unwrap();
        authority.dir().join(name).display().to_string()
    };
    let store =
        write("store.pem", &[&files.key, &files.cert].map(|file| std::fs::read_to_string(file).unwrap()).concat());
    let login = write("jaas.conf", JAAS);
    let wrong_login = write("wrong.conf", &JAAS.replace("password=\"", "password=\"not-"));
    let [ca, cert, key] = [&authority.ca(), &files.cert, &files.key].map(|file| file.display().to_string());
    let mut settings = split(
        "sslQuorum=true quorum.auth.enableSasl=true quorum.auth.learnerRequireSasl=true \
         quorum.auth.serverRequireSasl=true client.portUnification=true \
         authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider \
         serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
    );
    for prefix in ["ssl", "ssl.quorum"] {
        settings.extend([format!("{prefix}.keyStore.location={store}"), format!("{prefix}.trustStore.location={ca}")]);
    }
    let java_arguments =
        vec![format!("-Djava.security.auth.login.config={login}"), "-Dzookeeper.fips-mode=false".to_owned()];
    let alone = Unfollowed::start(version, ZooKeeperOptions { java_arguments, settings }).await;

    let tls = format!("--follow-zookeeper-cert {cert} --follow-zookeeper-key {key} --follow-zookeeper-ca {ca}");
    let start = |arguments: String| {
        let arguments =
            [alone.follow_arguments(), split(&format!("--tls-cert {cert} --tls-key {key} {arguments}"))].concat();
        Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
    };
    let wait_for = async |server: &Server, expected: &str| {
        wait_for_text(server, &["--ca", &ca], |status| status.contains(expected)).await;
    };
    for (arguments, expected) in [
        (String::new(), "follow_zookeeper_cert has to match its sslQuorum"),
        (tls.clone(), "follow_zookeeper_login_file its quorum.auth"),
        (format!("{tls} --follow-zookeeper-login-file {wrong_login}"), "refuses the login of zk"),
    ] {
        wait_for(&start(arguments), expected).await;
    }

    let relay = format!("--zookeeper-tls 127.0.0.1:0 --relay-zookeeper-tls {}", alone.addresses());
    let server = start(format!("{tls} --follow-zookeeper-login-file {login} {relay}"));
    let mut client = Command::new(source("../kazoo/run"));
    client.arg("python").arg(source("../takeover/tls_client.py")).args([
        server.address("zookeeper_tls"),
        &ca,
        &cert,
        &key,
    ]);
    let mut client = client.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let ready = BufReader::new(client.stdout.take().unwrap()).lines().next_line().await.unwrap();
    assert_eq!(ready.as_deref(), Some("ready"));
    wait_for(&server, "1, of which 0 bypass Quorate\nrelays     1 connection").await;
    assert!(run(&server, &["--ca", &ca, "takeover", PATIENCE]).await.starts_with("leading after"));
    drop((alone, client.stdin.take()));
    assert!(client.wait().await.unwrap().success());
}

fn split(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}
