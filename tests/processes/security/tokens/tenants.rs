//! Teams that share servers, as typed in a shell: operators create a tenant for each team, and the tokens of its
//! members name the tenant.

use std::fs;
use std::process::Output;
use std::thread;
use std::time::Duration;

use futures_util::StreamExt as _;
use http::StatusCode;
use quorate_client::{Client, CreateMode, Error, Watch, WatchEvent};
use quorate_jute::{ConnectRequest, Create, OpCode, Request};
use quorate_proto::v1;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_tests::harness::{Ensemble, EnsembleOptions, FileKinds, Server, ServerOptions, WAIT_MAX, wait};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::zookeeper::{authenticate, call};
use super::{shell, wait_for_status};
use crate::security::auth_files::AuthFiles;

const OPERATOR: &str = "--subject operator --scope znode:read,cluster:read,cluster:admin";
const SUPER_USER: &str = "--subject root --scope super";
const ALICE: &str = "--subject alice --tenant shop";
const BOB: &str = "--subject bob --tenant bank";
const CAROL: &str = "--subject carol --tenant shop";

/// A user with a token, who types commands in the directory with the key of the issuer.
#[derive(Clone)]
pub(super) struct User<'a> {
    files: &'a AuthFiles,
    server: &'a Server,
    pub(super) token: String,
}

impl<'a> User<'a> {
    /// `options` are those of `quorate token mint`.
    pub(super) fn new(files: &'a AuthFiles, server: &'a Server, options: &str) -> User<'a> {
        User { files, server, token: files.mint(options) }
    }

    /// The same user at another server.
    pub(super) fn at(&self, server: &'a Server) -> User<'a> {
        User { server, ..self.clone() }
    }

    fn output_of(&self, commands: &str) -> Output {
        let mut shell = shell(self.files.dir(), commands);
        shell.env("QUORATE_TOKEN", &self.token).env("QUORATE_SERVER", self.server.address("grpc"));
        let output = shell.env("URL", format!("http://{}", self.server.address("http"))).output().unwrap();
        assert_eq!(Server::find_secret(&output.stderr), None, "{commands}");
        output
    }

    /// Runs commands that must succeed. Returns their standard output.
    #[track_caller]
    pub(super) fn run(&self, commands: &str) -> String {
        let output = self.output_of(commands);
        assert!(output.status.success(), "{commands}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Runs a command that must fail with this exit code and an error that contains `text`.
    #[track_caller]
    pub(super) fn fail(&self, command: &str, code: i32, text: &str) {
        let output = self.output_of(command);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(code) && error.contains(text), "{command}: {output:?}");
    }
}

#[tokio::test]
async fn teams_see_only_their_own_znodes() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let user = |options: &str| User::new(&files, &server, options);
    let [operator, root, alice, bob] = [OPERATOR, SUPER_USER, ALICE, BOB].map(user);
    operator.run("quorate tenant create shop\nquorate tenant create bank");
    alice.run(r#"curl -sSf -X PUT -d blue -H "Authorization: Bearer $QUORATE_TOKEN" $URL/v1/znodes/config"#);

    let read = r#"curl -sSf -H "Authorization: Bearer $QUORATE_TOKEN" $URL/v1/znodes/config"#;
    assert_eq!((alice.run("quorate get /config"), alice.run(read)), ("blue".to_owned(), "blue".to_owned()));
    let mut request = tonic::Request::new(v1::GetRequest { path: "/config".into(), options: None });
    request.metadata_mut().insert("authorization", format!("Bearer {}", alice.token).parse().unwrap());
    let znode = ZnodeServiceClient::new(server.grpc().await).get(request).await.unwrap().into_inner();
    assert_eq!(znode.data.as_deref(), Some(&b"blue"[..]));
    assert_eq!(alice.run("quorate ls /"), "config\n");
    assert!(alice.run("quorate whoami").contains("tenant: shop\n"));

    assert_eq!(bob.run("quorate ls /"), "");
    bob.fail("quorate get /config", 3, "there is no such znode");
    bob.fail("quorate --tenant shop get /config", 5, "a tenant that you are not in");
    operator.fail("quorate get /tenants/shop/config", 5, "this znode belongs to a tenant");
    for command in ["quorate get /tenants/shop/config", "quorate --tenant shop get /config"] {
        assert_eq!(root.run(command), "blue", "{command}");
    }
}

#[test]
fn settings_are_shared_read_only_as_the_manual_says() {
    let (_, section) = include_str!("../../../../docs/operating/tenants.md").split_once("## Share settings").unwrap();
    let block = |fence: &str| section.split_once(fence).unwrap().1.split_once("```").unwrap().0;
    let files = AuthFiles::create();
    let auth_file = files.dir().join("auth.toml");
    fs::write(&auth_file, fs::read_to_string(&auth_file).unwrap() + block("```toml")).unwrap();
    let server = files.start_server();
    let user = |options: &str| User::new(&files, &server, options);
    let owner = user("--subject paula --tenant common --role platform");
    let reader = user(&format!("{ALICE} --role shop --scope znode:read,znode:write,tenant:admin"));
    user(OPERATOR).run("quorate tenant create shop\nquorate tenant create common");
    owner.run("quorate create /earlier red");
    user(SUPER_USER).run(block("```sh"));
    owner.run("quorate set /earlier blue\nquorate create /later blue");

    for path in ["/earlier", "/later"] {
        for write in ["set @ red", "delete @", "create @/child", "create @-sibling", "setAcl @ world:anyone:cdrwa"] {
            reader.fail(&format!("quorate --tenant common {}", write.replace('@', path)), 5, "ACL");
        }
        assert_eq!(reader.run(&format!("quorate --tenant common get {path}")), "blue");
    }
    reader.run("quorate --tenant shop create /own");
}

#[tokio::test]
async fn sessions_searches_and_histories_stay_in_their_tenant() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let user = |options: &str| User::new(&files, &server, options);
    let [operator, alice, bob] = [OPERATOR, ALICE, BOB].map(user);
    let [shop_admin, bank_admin] = [CAROL, BOB].map(|name| user(&format!("{name} --scope znode:read,tenant:admin")));
    operator.run("quorate tenant create shop\nquorate tenant create bank");
    alice.run("quorate create /key needle");
    let client = Client::builder().addresses([server.address("grpc")]).token(alice.token.clone()).build();
    let session = client.open_session(WAIT_MAX).await.unwrap();
    session.create("/lock", "").mode(CreateMode::Ephemeral).await.unwrap();

    assert_eq!(alice.run("quorate search needle"), "/key \"needle\"\n");
    assert_eq!(bob.run("quorate search needle\nquorate history /key") + &operator.run("quorate search needle"), "");
    operator.fail("quorate history /tenants/shop/key", 5, "this znode belongs to a tenant");
    let [own, others, outside] = [&alice, &bob, &operator].map(|user| user.run("quorate history -R /"));
    assert!(own.contains("  created /key version=0 data=\"needle\"\n"), "{own}");
    assert!(!others.contains("key") && !outside.contains("shop"), "{others}{outside}");

    let list = "quorate sessions --output json";
    alice.fail(list, 5, "tenant:admin");
    assert_eq!(bank_admin.run(list), "");
    let [own, operators] = [&shop_admin, &operator].map(|user| serde_json::from_str::<Value>(&user.run(list)).unwrap());
    assert_eq!((&own["client"]["caller"], &own["ephemerals"]), (&json!("jwt:local/alice"), &json!(["/lock"])));
    let seen = ["tenant", "ephemeral_count", "ephemerals"].map(|field| operators[field].clone());
    assert_eq!(seen, [json!("shop"), json!(1), json!([])], "paths in a tenant are not for operators");

    let end = format!("quorate sessions {:#x} --end --yes", session.id());
    alice.fail(&end, 5, "tenant:admin");
    bank_admin.output_of(&end);
    assert_eq!(alice.run("quorate ls /"), "key\nlock\n");
    shop_admin.run(&end);
    assert_eq!(alice.run("quorate ls /"), "key\n");
}

#[tokio::test]
async fn first_tenant_of_an_ensemble_in_use_changes_no_rights_of_others() {
    let files = AuthFiles::create();
    let auth_file = files.dir().join("auth.toml");
    let complete = fs::read_to_string(&auth_file).unwrap();
    fs::write(&auth_file, complete.replace("tenant_claim = \"/tenant\"\n", "")).unwrap();
    let server = files.start_server();
    let user = |options: &str| User::new(&files, &server, options);
    let [operator, app, alice] = [OPERATOR, "--subject app", ALICE].map(user);
    app.run("quorate create /payroll secret");
    let client = Client::builder().addresses([server.address("grpc")]).token(app.token.as_str()).build();
    let mut watch = client.watch("/payroll").with_data().start();
    assert!(matches!(next_item(&mut watch).await, Ok(WatchEvent::Created { .. })));

    // The auth file ignores the tenant of the token, so the token is refused.
    let missing = "`tenant_claim = \"/tenant\"`";
    let created = operator.output_of("quorate tenant create shop");
    assert!(created.status.success() && String::from_utf8_lossy(&created.stderr).contains(missing), "{created:?}");
    for command in ["get /payroll", "delete /payroll", "create /mine x", "whoami"] {
        alice.fail(&format!("quorate {command}"), 5, missing);
    }
    assert_eq!(app.run("quorate get /payroll"), "secret");

    // The operator follows the manual. The token then is in its tenant, and the application goes on.
    fs::write(&auth_file, format!("{complete}tenant_required = false\n")).unwrap();
    wait_for_status(&server.rest(), "/v1/whoami", Some(&alice.token), StatusCode::OK).await;
    assert_eq!(alice.run("quorate ls /"), "");
    assert_eq!(app.run("quorate get /payroll"), "secret");
    client.set("/payroll", "more").await.unwrap();
    assert_eq!(next_data(&mut watch).await, ["more"]);
    server.wait_for_log("local/app").await;
}

#[test]
fn revoked_tokens_and_deleted_tenants_are_refused() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let user = |options: &str| User::new(&files, &server, options);
    let [operator, root, alice, carol] = [OPERATOR, SUPER_USER, ALICE, CAROL].map(user);
    operator.run("quorate tenant create shop");
    alice.run("quorate create /config blue");

    operator.run("quorate token revoke --subject local/alice");
    alice.fail("quorate get /config", 5, "the token was revoked");
    assert_eq!(carol.run("quorate get /config"), "blue");
    // Tokens of the same second are refused, too.
    thread::sleep(Duration::from_secs(1));
    assert_eq!(user(ALICE).run("quorate get /config"), "blue");

    operator.run("quorate tenant delete shop --yes");
    carol.fail("quorate get /config", 5, "there is no tenant shop");
    // The server deletes the znodes after the response.
    wait::until_blocking("the deletion of the znodes", || root.run("quorate ls /tenants").is_empty());
    assert!(operator.run("quorate tenant list").contains("deleted"));
}

/// Returns the data in the next events.
async fn next_data(watch: &mut Watch) -> Vec<String> {
    loop {
        if let WatchEvent::Events(events) = next_item(watch).await.unwrap() {
            let data = events.into_iter().map(|event| String::from_utf8(event.data.unwrap().to_vec()).unwrap());
            return data.collect();
        }
    }
}

async fn next_item(watch: &mut Watch) -> Result<WatchEvent, Error> {
    let item = wait::on("an item", watch.next()).await;
    item.expect("the watch ends with an error")
}

#[tokio::test]
async fn suspended_team_is_disconnected_until_its_tenant_is_resumed() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let user = |options: &str| User::new(&files, &server, options);
    let [operator, root, alice] = [OPERATOR, SUPER_USER, ALICE].map(user);
    operator.run("quorate tenant create shop");

    let client = Client::builder().addresses([server.address("grpc")]).token(alice.token.as_str()).build();
    let zxid = client.create("/config", "blue").await.unwrap().stat.czxid;
    let mut watch = client.watch("/config").from(zxid, None).with_data().start();
    client.set("/config", "green").await.unwrap();
    assert_eq!(next_data(&mut watch).await, ["green"]);

    let address = server.address("zookeeper").parse().unwrap();
    let (mut zookeeper, session) = Connection::connect(address, &Connection::new_session(300_000)).await.unwrap();
    let session = session.expect("the server opens a session");
    assert_eq!(authenticate(&mut zookeeper, &alice.token).await, Some(0));
    let opcode = OpCode::Create;
    let path = "/tenants/shop/alice".into();
    let flags = create_flags::EPHEMERAL;
    let ephemeral = Create { opcode, path, data: None, acl: Some(vec![OPEN_ACL]), flags, ttl_ms: 0 };
    assert_eq!(call(&mut zookeeper, 1, &Request::Create(ephemeral)).await, Some(0));

    operator.run("quorate tenant suspend shop");
    let error = loop {
        if let Err(error) = next_item(&mut watch).await {
            break error;
        }
    };
    assert_eq!(error.reason_name(), "TENANT_SUSPENDED");
    assert_eq!(wait::on("the end of the connection", zookeeper.message()).await.unwrap(), None);
    alice.fail("quorate get /config", 5, "tenant shop is suspended");
    root.run("quorate set /tenants/shop/config red");

    // The watch misses no change, and the session of the ZooKeeper client is still open.
    operator.run("quorate tenant resume shop");
    let mut watch = client.watch("/config").from(zxid, None).with_data().start();
    assert_eq!([next_data(&mut watch).await, next_data(&mut watch).await].concat(), ["green", "red"]);
    let session_id = session.session_id;
    let password = Some(&session.password[..]);
    let resume = ConnectRequest { session_id, password, ..Connection::new_session(300_000) };
    let (mut zookeeper, resumed) = Connection::connect(address, &resume).await.unwrap();
    assert_eq!(resumed.map(|resumed| resumed.session_id), Some(session_id));
    assert_eq!(authenticate(&mut zookeeper, &alice.token).await, Some(0));
    let exists = Request::Exists { path: "/tenants/shop/alice".into(), watch: false };
    assert_eq!(call(&mut zookeeper, 1, &exists).await, Some(0));
}

#[tokio::test]
async fn team_reads_while_its_writes_wait_for_a_slow_disk() {
    let files = AuthFiles::create();
    let options =
        ServerOptions { arguments: files.server_arguments(), allows_faults: true, ..ServerOptions::default() };
    let server = Server::start_with(options);
    let [operator, alice] = [OPERATOR, ALICE].map(|options| User::new(&files, &server, options));
    operator.run("quorate tenant create shop");
    let connect = |user: &User<'_>| Client::builder().addresses([server.address("grpc")]).token(user.token.as_str());
    let operator = connect(&operator).build();
    let client = connect(&alice).request_timeout(WAIT_MAX).build();
    let created = client.create("/config", "blue").await.unwrap().stat.czxid;

    server.faults().hang(FileKinds::LOG);
    let mut writes = JoinSet::new();
    for client in vec![client.clone(); 100] {
        writes.spawn(async move { client.set("/config", "green").await });
    }
    // Until the window of the tenant is full.
    wait::until("a write to begin", async || operator.status().await.unwrap().logged_zxid != created).await;
    for _ in 0..10 {
        assert_eq!(client.get("/config").await.unwrap().stat.mzxid, created, "the read has waited for a write");
    }
    server.faults().repair_disk();
    assert!(writes.join_all().await.iter().all(Result::is_ok));
}

#[tokio::test]
async fn new_tenant_is_immediately_usable_at_all_servers() {
    let files = AuthFiles::create();
    let arguments = files.server_arguments();
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    let servers = [1, 2, 3].map(|id| ensemble.server(id));
    for server in servers {
        wait_for_status(&server.rest(), "/readyz", None, StatusCode::OK).await;
    }
    let operator = User::new(&files, servers[0], OPERATOR);
    for (number, server) in servers.into_iter().enumerate() {
        operator.at(server).run(&format!("quorate tenant create team-{number}"));
        let member = User::new(&files, server, &format!("--subject member --tenant team-{number}"));
        for (other, server) in servers.into_iter().enumerate().filter(|(other, _)| *other != number) {
            member.at(server).run(&format!("quorate create /{other} x"));
        }
        assert_eq!(member.run("quorate sync > /dev/null\nquorate ls / | wc -l").trim(), "2");
    }

    let member = User::new(&files, servers[0], "--subject member --tenant team-0");
    for (command, status) in [("suspend", StatusCode::FORBIDDEN), ("resume", StatusCode::OK)] {
        operator.run(&format!("quorate tenant {command} team-0"));
        for server in servers {
            wait_for_status(&server.rest(), "/v1/znodes/1", Some(&member.token), status).await;
        }
    }
}
