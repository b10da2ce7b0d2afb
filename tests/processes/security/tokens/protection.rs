//! A protected subtree, and another token of the same tenant: every way to create a znode, against every way to get at
//! it.
//!
//! Each way creates its znodes below a name with [`SECRET`], which no response to the other token may contain. The same
//! attempts have to succeed on a znode that its creator has opened, which shows that they can.

use std::collections::BTreeSet;

use futures_util::StreamExt as _;
use http::Method;
use quorate_client::recipes::{
    Barrier, Counter, LeaderLatch, Lock, LockingQueue, PersistentEphemeral, Queue, RwLock, Semaphore,
};
use quorate_client::{Acl, Client, CreateMode, Error, Reason, WatchEvent, WatchKind};
use quorate_jute::{Create, OpCode, Request};
use quorate_proto::v1;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_tests::harness::{RestClient, Server, WAIT_MAX};

use super::tenants::User;
use super::zookeeper::{authenticate, call};
use crate::security::auth_files::AuthFiles;

const SECRET: &str = "hush";

/// What the owner types before the subtree is protected. `$AT` is a path that does not exist yet.
const BEFORE: &[&str] = &[
    "quorate create -p $AT/deep/value hush",
    "quorate create -p $AT/readable hush world:anyone:ra,auth::cdrwa",
    "http -X POST $URL/v1/locks$AT/held?timeout_ms=300000",
];

/// What the owner types afterwards. `/template` is an export of open znodes.
const AFTER: &[&str] = &[
    "quorate create $AT hush",
    "quorate create -s $AT- hush",
    "quorate create -c $AT",
    "quorate create -t 300s $AT hush",
    "quorate create -p $AT/parent/value hush",
    "quorate create -p $AT/parent/own hush auth::cdrwa && quorate create $AT/parent/own/child hush",
    "quorate create -p $AT/parent/open x world:anyone:cdrwa && quorate delete $AT/parent/open",
    "quorate set --upsert $AT hush",
    r#"quorate multi "create $AT hush" "create $AT/child hush""#,
    "quorate import template --to $AT",
    "quorate create -p $AT/a/b hush && quorate export $AT --file part && quorate import part --to $AT/copy",
    "http -X PUT -d hush $URL/v1/znodes$AT",
    "http -X PUT -d hush $URL/v1/znodes$AT/parent/value?parents=true",
    "http -X POST -d hush \"$URL/v1/znodes$AT/queue/job-?mode=sequential&parents=true\"",
    r#"http -d "{\"operations\":[{\"op\":\"create\",\"path\":\"$AT\",\"data\":\"hush\"}]}" $URL/v1/multi"#,
    r#"http -X POST "$URL/v1/locks$AT/parent/lock?timeout_ms=300000&data=hush""#,
];

/// Requests of the HTTP API about the znode `~`. They succeed in this order if it is open.
const HTTP: &[(Method, &str, &str)] = &[
    (Method::GET, "/v1/znodes~", ""),
    (Method::GET, "/v1/stats~", ""),
    (Method::GET, "/v1/acls~", ""),
    (Method::GET, "/v1/children~?with=data", ""),
    (Method::GET, "/v1/tree~", ""),
    (Method::GET, "/v1/search~?text=h", ""),
    (Method::GET, "/v1/history~", ""),
    (Method::GET, "/v1/history~?recursive=true", ""),
    (Method::GET, "/v1/sizes~", ""),
    (Method::GET, "/v1/locks~", ""),
    (Method::POST, "/v1/locks~", ""),
    (Method::PUT, "/v1/znodes~", "x"),
    (Method::PUT, "/v1/znodes~/new", "x"),
    (Method::PUT, "/v1/acls~", r#"{"acl":[{"scheme":"world","id":"anyone","perms":"cdrwa"}]}"#),
    (Method::POST, "/v1/multi", r#"{"operations":[{"op":"set","path":"~","data":"x"}]}"#),
    (Method::DELETE, "/v1/znodes~?recursive=true", ""),
];

/// Commands that look at the whole tree of the tenant.
const SWEEPS: &[&str] = &[
    "quorate export / --ephemerals --partial",
    "quorate search hush || [ $? = 5 ]",
    "quorate tree / || [ $? = 5 ]",
    "quorate history -R /",
    "quorate du / -n 1000; quorate du /billing || true; quorate du /opened",
];

/// A team with a token for the tenant `shop`, and a connection to each API.
struct Team<'a> {
    user: User<'a>,
    client: Client,
    rest: RestClient,
    zookeeper: Connection,
}

impl<'a> Team<'a> {
    async fn new(files: &'a AuthFiles, server: &'a Server, name: &str) -> Team<'a> {
        let user = User::new(files, server, &format!("--subject {name} --tenant shop"));
        let client = Client::builder().addresses([server.address("grpc")]).token(&user.token).build();
        let address = server.address("zookeeper").parse().unwrap();
        let (mut zookeeper, _) = Connection::connect(address, &Connection::new_session(300_000)).await.unwrap();
        assert_eq!(authenticate(&mut zookeeper, &user.token).await, Some(0));
        Team { rest: server.rest().with_token(&user.token), user, client, zookeeper }
    }

    fn create_each(&self, ways: &[&str], name: &str) {
        let http = r#"http() { curl -sSf -H "Authorization: Bearer $QUORATE_TOKEN" "$@"; }"#;
        let lines = ways.iter().enumerate().map(|(at, way)| format!("AT=/billing/{SECRET}-{name}{at}\n{way}\n"));
        self.user.run(&format!("{http}\n{}", lines.collect::<String>()));
    }

    /// Tries to read, change and delete a znode through each API. Returns each attempt, and whether it was allowed.
    async fn attempts(&mut self, path: &str) -> Vec<(String, bool)> {
        let mut attempts = Vec::new();
        let is_allowed = |result: Result<(), Error>| result.err().is_none_or(|error| error.reason() != Reason::NoAuth);
        let client = &self.client;
        let read = client.multi_read().add(client.get(path)).await.unwrap().results.remove(0);
        for (name, result) in [
            ("Get", client.get(path).await.map(drop)),
            ("Exists", client.exists(path).await.map(drop)),
            ("ListChildren", client.children(path).await.map(drop)),
            ("CountDescendants", client.count_descendants(path).await.map(drop)),
            ("MultiRead", read.map(drop)),
            ("SetData", client.set(path, None::<bytes::Bytes>).upsert().await.map(drop)),
            ("SetAcl", client.set_acl(path, Acl::open()).await.map(drop)),
            ("protect", client.set_acl(path, Acl::open().for_subtree()).await.map(drop)),
            ("Delete", client.delete(path).version(12_345).await.map(drop)),
        ] {
            attempts.push((format!("gRPC {name}"), is_allowed(result)));
        }
        let outside = format!("/tenants/shop{path}");
        let at = || outside.as_str().into();
        let version = 12_345;
        for request in [
            Request::GetData { path: at(), watch: true },
            Request::Exists { path: at(), watch: true },
            Request::GetChildren { path: at(), watch: true, with_stat: true },
            Request::GetAcl { path: at() },
            Request::SetData { path: at(), data: None, version },
            Request::SetAcl { path: at(), acl: Some(vec![OPEN_ACL]), version },
            Request::Delete { path: at(), version },
        ] {
            const NO_AUTH: i32 = -102;
            let error = call(&mut self.zookeeper, 1, &request).await.unwrap();
            attempts.push((format!("ZooKeeper {request:?}"), error != NO_AUTH));
        }
        for (method, target, body) in HTTP {
            let target = target.replace('~', path);
            let body = body.replace('~', path);
            let response = self.rest.send(method.clone(), &target, &[], body).await.unwrap();
            attempts.push((format!("{method} {target}: {}", response.status), response.status.is_success()));
        }
        attempts
    }
}

async fn paths_below(client: &Client, top: &str) -> Vec<String> {
    client.stream_tree(top).await.unwrap().map(|node| node.unwrap().path).collect().await
}

/// Returns the events of a watch up to the one for the znode `/last`.
async fn events_until_last(mut watch: quorate_client::Watch) -> Result<String, Error> {
    let mut text = String::new();
    loop {
        let event = watch.next().await.unwrap()?;
        text += &format!("{event:?}\n");
        // The initial state is sorted, and has `/billing` before `/last`.
        if matches!(event, WatchEvent::Events(events) if events.iter().any(|event| event.path == "/last")) {
            return Ok(text);
        }
    }
}

pub(super) fn start_shop(files: &AuthFiles) -> Server {
    let server = files.start_server();
    User::new(files, &server, "--subject operator --scope cluster:admin").run("quorate tenant create shop");
    server
}

#[tokio::test]
async fn nothing_gets_out_of_a_protected_subtree() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let mut billing = Team::new(&files, &server, "billing").await;
    let mut web = Team::new(&files, &server, "web").await;
    let client = billing.client.clone();
    let before = client.create("/billing", "").await.unwrap().zxid;
    billing.user.run("quorate create -p /template/a/b hush && quorate export /template --file template");
    billing.user.run("quorate deleteall --yes /template");
    billing.create_each(BEFORE, "before");
    assert_eq!(billing.user.run("quorate protect /billing"), "/billing is protected\n");
    let protected = client.sync().await.unwrap().zxid;
    let reader = web.client.clone();
    let watch = || reader.watch("/").kind(WatchKind::Recursive).with_data().with_previous_data();
    let mut live = watch().start();
    live.next().await.unwrap().unwrap();

    billing.create_each(AFTER, "after");
    let at = |name: &str| format!("/billing/{SECRET}-{name}/znode");
    let session = client.open_session(WAIT_MAX).await.unwrap();
    session.create(at("ephemeral"), SECRET).mode(CreateMode::Ephemeral).parents().await.unwrap();
    let _lock = Lock::new(&session, at("lock")).acquire().await.unwrap();
    let _shared = RwLock::new(&session, at("shared")).try_read().await.unwrap().unwrap();
    let _permit = Semaphore::new(&session, at("semaphore"), 2).acquire().await.unwrap();
    let latch = LeaderLatch::start(&session, at("latch"), SECRET);
    latch.wait().await.unwrap();
    let instance = PersistentEphemeral::start(&client, at("instance"), SECRET, WAIT_MAX);
    instance.present().await.unwrap();
    Queue::new(&client, at("queue")).put(SECRET).await.unwrap();
    LockingQueue::new(&session, at("tasks")).put(SECRET).await.unwrap();
    Counter::new(&client, at("counter")).add(1).await.unwrap();
    Barrier::new(&client, at("barrier")).raise().await.unwrap();
    let unary = v1::CreateRequest { path: at("unary"), create_parents: true, ..Default::default() };
    let mut unary = tonic::Request::new(unary);
    unary.metadata_mut().insert("authorization", format!("Bearer {}", billing.user.token).parse().unwrap());
    ZnodeServiceClient::new(server.grpc().await).create(unary).await.unwrap();
    let path = format!("/tenants/shop/billing/{SECRET}-zookeeper");
    let acl = Some(vec![OPEN_ACL]);
    let flags = create_flags::PERSISTENT;
    let create = Create { opcode: OpCode::Create, path: path.as_str().into(), data: None, acl, flags, ttl_ms: 0 };
    assert_eq!(call(&mut billing.zookeeper, 1, &Request::Create(create)).await, Some(0));
    client.create("/last", "").await.unwrap();

    // The servers delete this empty container soon, and would then answer that it is missing.
    let deleted = client.delete(at("semaphore") + "/locks").await;
    assert!(deleted.err().is_none_or(|error| error.reason() == Reason::NoNode));
    let paths = paths_below(&client, "/billing").await;
    for path in &paths {
        let allowed: Vec<_> = web.attempts(path).await.into_iter().filter(|(_, is_allowed)| *is_allowed).collect();
        assert_eq!(allowed, [], "{path}");
    }
    let refused = web.rest.send(Method::DELETE, "/v1/znodes/billing?recursive=true", &[], "").await.unwrap().json();
    assert_eq!(refused["path"], "/billing", "{refused}");
    assert_eq!(paths_below(&client, "/billing").await, paths);
    for watch in [live, watch().from(protected, None).start(), watch().send_initial().start()] {
        // The path of a znode that its creator has opened is no secret.
        let events = events_until_last(watch).await.unwrap().replace("hush-after6/parent/open", "");
        assert!(!events.contains(SECRET), "{events}");
    }
    let replayed = events_until_last(watch().from(before, None).start()).await;
    assert_eq!(replayed.map_err(|error| error.reason()), Err(Reason::Compacted));
    let own = client.watch("/").kind(WatchKind::Recursive).from(before, None).start();
    assert!(events_until_last(own).await.unwrap().contains("hush-before0"));
    let deleted = format!("/billing/{SECRET}-before0/deep/value");
    client.delete(&deleted).await.unwrap();
    assert_eq!(web.client.history(&deleted).await.unwrap().changes, []);

    billing.user.run("quorate create /opened");
    for sweep in SWEEPS {
        assert!(!web.user.run(sweep).contains(SECRET), "{sweep}");
    }
    billing.user.run("quorate create /opened/hush hush");
    for sweep in SWEEPS {
        assert!(web.user.run(sweep).contains(SECRET), "{sweep}");
    }
    billing.user.run("quorate create /billing/public '' world:anyone:cdrwa && quorate create /billing/public/a");
    let attempts = web.attempts("/billing/public/a").await;
    assert_eq!(attempts.iter().filter(|(_, is_allowed)| !is_allowed).collect::<Vec<_>>(), [] as [&(String, bool); 0]);
    assert!(paths.len() > 60, "{paths:?}");
}

#[tokio::test]
async fn past_of_a_protected_subtree_stays_hidden_after_a_restart() {
    let files = AuthFiles::create();
    let mut server = start_shop(&files);
    let billing = User::new(&files, &server, "--subject billing --tenant shop");
    billing.run("quorate create -p /billing/key hush && quorate protect /billing && quorate delete /billing/key");
    // The second start finds the txns in a snapshot.
    for takes_snapshot in [true, false] {
        server.kill();
        server.restart();
        let history = |name| User::new(&files, &server, name).run("quorate history /billing/key");
        assert_eq!(history("--subject web --tenant shop"), "");
        assert!(history("--subject billing --tenant shop").contains(SECRET));
        if takes_snapshot {
            User::new(&files, &server, "--subject root --scope super").run("quorate backup state");
        }
    }
}

#[tokio::test]
async fn children_of_a_private_znode_are_private_and_exports_keep_protection() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [billing, web] = ["billing", "web"].map(|name| format!("--subject {name} --tenant shop"));
    let [billing, web] = [billing, web].map(|options| User::new(&files, &server, &options));
    billing.run("quorate create /private '' auth::cdrwa && quorate create /t && quorate export /t --file template");
    let put = r#"curl -sSf -X PUT -H "Authorization: Bearer $QUORATE_TOKEN" $URL/v1/znodes"#;
    for (command, path) in [
        ("quorate create /private/a", "a"),
        ("quorate create -p /private/b/c", "b"),
        ("quorate create -p /private/b/d", "b/d"),
        ("quorate set --upsert /private/d x", "d"),
        ("quorate multi 'create /private/e'", "e"),
        ("quorate lock /private/g --exec -- quorate create /private/g/h", "g/h"),
        (&format!("{put}/private/http/a?parents=true"), "http/a"),
        ("mkdir files && echo x > files/a && quorate apply files --to /private/files", "files/a"),
    ] {
        assert!(!billing.run(&format!("{command} 2>&1")).contains("warning"), "{command}");
        assert_eq!(billing.run(&format!("quorate getAcl /private/{path}")), "jwt:local/billing:cdrwa\n", "{command}");
    }
    // A caller that names the open ACL gets it, and so does the copy of an open znode.
    billing.run("quorate create /private/named x world:anyone:cdrwa");
    let output = billing.run("quorate import template --to /private/f 2>&1");
    assert!(output.contains("is open to all callers, although /private is private"), "{output}");
    let mut team = Team::new(&files, &server, "billing").await;
    let path = "/tenants/shop/private/zookeeper".into();
    let acl = Some(vec![OPEN_ACL]);
    let create = Create { opcode: OpCode::Create, path, data: None, acl, flags: create_flags::PERSISTENT, ttl_ms: 0 };
    assert_eq!(call(&mut team.zookeeper, 1, &Request::Create(create)).await, Some(0));
    web.run("for name in named f zookeeper; do quorate get /private/$name; done");
    billing.run("quorate create /readable '' auth::cdrwa,world:anyone:r && quorate create /readable/a");
    web.run("quorate set /readable/a x");

    assert_eq!(billing.run("quorate protect /private && quorate create /private/h 2>&1").lines().count(), 2);
    assert_eq!(billing.run("quorate create /t/open 2>&1"), "/t/open\n");

    billing.run("quorate create /private/b/shared x world:anyone:cdrwa && quorate create /private/b/shared/a y");
    billing.run("quorate export /private --file private && quorate import private --to /copy");
    let acls = |top: &str| billing.run(&format!("for p in '' /b /b/shared/a; do quorate getAcl {top}$p; done"));
    let expected = "jwt:local/billing:cdrwa\nsubtree:protected:\njwt:local/billing:cdrwa\nworld:anyone:cdrwa\n";
    assert_eq!([acls("/private"), acls("/copy")], [expected, expected]);

    // A new ACL reaches the descendants, and a top without the entry protects nothing.
    billing.run("quorate protect /copy auth::cdrwa,jwt:local/web:r");
    assert_eq!(web.run("quorate get /copy/d"), "x");
    for command in ["setAcl /copy auth::cdrwa", "setAcl -R / world:anyone:cdrwa", "multi 'setAcl /copy auth::cdrwa'"] {
        billing.fail(&format!("quorate {command}"), 1, "--unprotect");
    }
    assert!(billing.run("quorate getAcl /copy").contains("subtree:protected"));
    assert_eq!(
        billing.run("quorate setAcl /copy auth::cdrwa --unprotect && quorate getAcl /copy"),
        "jwt:local/billing:cdrwa\n"
    );
    let modes = "touch old && chmod 644 old && for file in old new; do quorate export /private --file $file; done";
    assert_eq!(billing.run(&format!("{modes} > /dev/null; stat -c %a old new")), "600\n600\n");
    billing.run("quorate create -p /empty/key hush && quorate deleteall --yes /empty && quorate protect /empty");
    assert_eq!(web.run("quorate history /empty/key"), "");
    web.fail("quorate delete /empty", 5, "does not grant you ADMIN");
}

#[tokio::test]
async fn no_earlier_caller_keeps_access_unnoticed() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [billing, web] = ["billing", "web"].map(|name| format!("--subject {name} --tenant shop"));
    let [billing, web] = [billing, web].map(|options| User::new(&files, &server, &options));
    web.run("quorate create -p /a/seen && quorate protect /a/seen world:anyone:cdrwa && quorate protect /a/unseen");
    let output = billing.run("quorate protect /a 2>&1");
    assert!(output.contains("/a/seen is protected by itself, and keeps its ACL world:anyone:cdrwa"), "{output}");
    assert!(output.contains("1 znode that you may not read"), "{output}");

    // The importer is in the ACL of a parent only while the import lasts, and so in those that are inherited from it.
    web.run("quorate create /t '' auth::cdrwa && quorate create /t/x && quorate create /t/x/y");
    web.run("quorate export /t --file template");
    billing.run("quorate import template --to /a/t");
    assert_eq!(web.run("for p in t t/x t/x/y; do quorate getAcl /a/$p; done"), "jwt:local/web:cdrwa\n".repeat(3));

    billing.run("quorate protect /b && quorate create /b/key hush && quorate export /b --file b");
    web.run("quorate create -p /c/key");
    billing.fail("quorate import b --to /c --existing overwrite", 1, "run `quorate protect /c` first");
    billing.run("quorate protect /c && quorate import b --to /c --existing overwrite");
    web.fail("quorate get /c/key", 5, "does not grant you READ");
}

#[tokio::test]
async fn subtree_that_exceeds_a_txn_is_protected_while_it_grows() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let Team { user, client, .. } = Team::new(&files, &server, "billing").await;
    client.create("/billing/jobs", "").parents().await.unwrap();
    let add_job = || client.create("/billing/jobs/", "").mode(CreateMode::PersistentSequential);
    for _ in 0..11 {
        (0..1_000).fold(client.multi(), |multi, _| multi.add(add_job())).await.unwrap().into_result().unwrap();
    }
    // An operator hands the subtree over to the team, whose ACL leaves the operator out.
    let operator = User::new(&files, &server, "--subject olga --tenant shop");
    let mut protect = super::shell(files.dir(), "quorate protect /billing jwt:local/billing:cdrwa");
    protect.env("QUORATE_TOKEN", &operator.token).env("QUORATE_SERVER", server.address("grpc"));
    let mut protect = protect.stdout(std::process::Stdio::null()).spawn().unwrap();
    while protect.try_wait().unwrap().is_none() {
        add_job().await.unwrap();
    }
    let acls = async || {
        let mut tree = client.stream_tree("/billing/jobs").with_acl().await.unwrap();
        let mut acls = BTreeSet::new();
        while let Some(node) = tree.next().await {
            acls.insert(node.unwrap().acl.unwrap().to_string());
        }
        Vec::from_iter(acls)
    };
    let found = acls().await;
    let is_unfinished = found != ["jwt:local/billing:cdrwa"];
    assert_eq!(protect.wait().unwrap().code(), Some(i32::from(is_unfinished)), "{found:?}");
    assert!(
        found.iter().all(|acl| acl.trim_end_matches(",jwt:local/olga:ra") == "jwt:local/billing:cdrwa"),
        "{found:?}"
    );
    assert_eq!(user.run("quorate protect /billing 2>&1"), "/billing is protected\n");
    assert_eq!(acls().await, ["jwt:local/billing:cdrwa"]);
    let size = user.run("quorate du /");
    assert!(size.lines().nth(2).is_some_and(|line| line.ends_with("/billing  /billing/jobs")), "{size}");
}
