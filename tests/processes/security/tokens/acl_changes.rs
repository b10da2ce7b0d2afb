//! Who gains and loses access by `protect`, `access`, `setAcl` and `import`, and what these commands say about it.

use quorate_client::recipes::Lock;
use quorate_client::{Client, CreateMode};
use quorate_tests::harness::{Server, WAIT_MAX, server_binary};
use quorate_tree::acl::digest_identity;
use serde_json::{Value, json};

use super::protection::start_shop;
use super::tenants::User;
use crate::security::auth_files::AuthFiles;

const TEAM: &str = "jwt:local/owner:cdrwa,jwt:local/member:cdrwa";
const WITHOUT_TENANT: &str = "--subject me --scope znode:read,znode:write,cluster:read";
const NO_READ: &str = "does not grant you READ";

fn users<'a>(files: &'a AuthFiles, server: &'a Server) -> [User<'a>; 3] {
    ["owner", "member", "web"].map(|name| User::new(files, server, &format!("--subject {name} --tenant shop")))
}

fn client_of(user: &User<'_>, server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).token(&user.token).build()
}

#[track_caller]
fn says(user: &User<'_>, command: &str, code: i32, texts: &[&str]) -> String {
    let output = user.run(&format!("set +e; {command} 2>&1; echo exit $?"));
    let has_texts = texts.iter().all(|text| output.contains(text));
    assert!(has_texts && output.ends_with(&format!("exit {code}\n")), "{command}: {output}");
    output
}

fn json_of(user: &User<'_>, arguments: &str) -> Value {
    serde_json::from_str(&user.run(&format!("quorate --output json {arguments} || true"))).unwrap()
}

/// Makes `/team` too large for one txn.
async fn enlarge(client: &Client) {
    for _ in 0..11 {
        let job = || client.create("/team/job-", "").mode(CreateMode::PersistentSequential);
        (0..920).fold(client.multi(), |multi, _| multi.add(job())).await.unwrap().into_result().unwrap();
    }
}

#[test]
fn import_names_who_gains_access_or_inherits() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, member, _] = users(&files, &server);
    owner.run(&format!("quorate protect /app {TEAM}; quorate create /app/key x auth::r; quorate protect /prod"));
    for format in ["ndjson", "json", "tar"] {
        owner.run(&format!("quorate export /app --format {format} --file app"));
        let import = format!("quorate import app --to /prod/{format}");
        for options in [" --dry-run", "-kept", "-skip --existing skip"] {
            says(&owner, &format!("{import}{options}"), 0, &[":\n  jwt:local/member:cdrwa, first at /prod/"]);
        }
        says(&owner, &format!("{import} --inherit-acl"), 0, &[&format!("of the file:\n  /prod/{format}/key\n")]);
        owner.run(&format!("quorate create /prod/{format}/password hush"));
        member.fail(&format!("quorate get /prod/{format}/password"), 5, NO_READ);
    }
    says(&owner, "quorate --chroot /prod/tar import app -n", 0, &["jwt:local/member:cdrwa, first at /app"]);
    says(&owner, "quorate import app --to /prod --existing skip", 0, &["1 znode created"]);
    owner.fail("quorate import app --to /open --inherit-acl", 1, "/open could become open");
    assert_eq!(owner.run("quorate import app --to /open 2>&1"), "2 znodes created\n");
}

#[test]
fn protect_warns_before_it_widens_or_locks_out() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, _, web] = users(&files, &server);
    owner.run(&format!("quorate protect /team {TEAM}; quorate create /team/a; quorate create /team/key x auth::cdrwa"));
    let typed = |answer: &str, command: &str| format!("echo {answer} | script -qec '{command}' /dev/null");
    let widen = "quorate protect /team auth::cdrwa,jwt:local/web:r";
    says(&owner, &typed("n", widen), 1, &["[y/N]", "nothing was changed"]);
    web.fail("quorate get /team/key", 5, NO_READ);
    says(&owner, widen, 0, &["alone:\n  /team/key gains jwt:local/web:r\n/team is protected"]);

    let lock_out = "quorate protect /billing role:corp/billing:cdrwa";
    says(&owner, &typed("n", lock_out), 1, &["only a super user"]);
    says(&owner, "quorate stat /billing", 3, &[]);
    says(&owner, lock_out, 0, &["have no issuer `corp`", "only a super user", "/billing is protected"]);
    says(&owner, &typed("y", "quorate protect /a auth::r"), 0, &["no caller gets the permission `a`", "[y/N]"]);
    says(&owner, &typed("n", "quorate protect /b auth::r --yes"), 0, &["/b is protected"]);
    says(&owner, &typed("n", "quorate protect /c role:local/c:cdrwa"), 0, &["names you", "/c is protected"]);
}

#[test]
fn member_cannot_keep_the_owner_from_protecting() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, member, _] = users(&files, &server);
    // Inside a tenant, `/tenants` is an ordinary znode.
    owner.run(&format!("quorate protect / {TEAM}; quorate create -p /tenants/key hush"));
    member.run("quorate create -p /notes/a x auth::cdrwa; quorate create /shown x auth::cdrwa,jwt:local/owner:r");
    member.run("quorate create /blind x auth::cdrwa,jwt:local/owner:a; quorate create /blind/x");
    let output = says(&owner, "quorate protect /", 1, &["below:\n  /notes/a\n", "change:\n  /shown\n"]);
    assert!(!output.contains("is protected"), "{output}");
    for path in ["/", "/notes", "/tenants/key", "/blind", "/blind/x"] {
        member.fail(&format!("quorate get {path}"), 5, NO_READ);
    }
    assert!(!member.run("quorate history /tenants/key || true").contains("hush"));
    assert_eq!(json_of(&owner, "protect /")["unchanged"], json!({"unreadable": ["/notes/a"], "denied": ["/shown"]}));
}

#[tokio::test]
async fn refused_protection_changes_nothing() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, member, _] = users(&files, &server);
    let client = client_of(&owner, &server);
    owner.run("quorate create /team '' auth::cdrwa,world:anyone:r; quorate create /team/z");
    let entries = |count| (1..count).fold("auth::cdrwa".to_owned(), |acl, at| format!("{acl},jwt:local/{at}:r"));
    let refuse = |user: &User<'_>, acl: &str, code, text| {
        user.fail(&format!("quorate protect /team {acl}"), code, text);
        assert_eq!(owner.run("quorate getAcl /team/z"), "world:anyone:cdrwa\n");
    };
    for is_large in [false, true] {
        if is_large {
            enlarge(&client).await;
        }
        refuse(&owner, &entries(128), 1, "maximum");
        refuse(&owner, &format!("jwt:local/{}:a", "x".repeat(600)), 1, "512 bytes");
        refuse(&owner, "auth::cdrwa,jwt:web:r", 2, "not a valid id");
        refuse(&member, "auth::cdrwa", 5, "does not grant you ADMIN");
    }
    owner.run(&format!("quorate protect /full {}; quorate access add /full jwt:local/web:r", entries(126)));
    owner.fail("quorate access remove /full jwt:local/web:r", 2, "without permissions");
    member.fail("quorate access add /team jwt:local/web:r", 5, "does not grant you ADMIN");
    owner.fail("quorate access add /team jwt:web:r --dry-run", 2, "not a valid id");
    assert_eq!(owner.run("quorate getAcl /team/z"), "world:anyone:cdrwa\n");
}

#[test]
fn add_leaves_stricter_znodes_and_other_entries_alone() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, _, web] = users(&files, &server);
    owner.run(&format!(
        "quorate protect /team {TEAM}; quorate protect /team/inner {TEAM}; quorate create /team/key x auth::cdrwa
         quorate create /team/key/part x {TEAM}; quorate create /team/key-2 x {TEAM},ip:::1:r"
    ));
    assert_eq!(owner.run("quorate access add /team jwt:local/web:r -n"), "/team\n/team/key-2\n");
    web.fail("quorate get /team", 5, NO_READ);
    let unchanged = json!({"protected": ["/team/inner"], "stricter": ["/team/key"]});
    let expected =
        json!({"path": "/team", "changed": ["/team", "/team/key-2"], "unchanged": unchanged, "dry_run": false});
    assert_eq!(json_of(&owner, "access add /team jwt:local/web:r"), expected);
    says(&owner, "quorate access add /team jwt:local/web:r", 0, &["  /team/key\n", "0 znodes changed"]);
    owner.run(&format!("quorate create /team/new; quorate create /team/ours x {TEAM}"));
    owner.run("quorate access add /team jwt:local/web:w");
    assert_eq!(
        owner.run("quorate getAcl /team/key-2").replace('\n', ","),
        format!("{TEAM},ip:::1:r,jwt:local/web:rw,")
    );
    web.run("quorate set /team/new x");
    for path in ["key", "key/part", "inner", "ours"] {
        assert!(!owner.run(&format!("quorate getAcl /team/{path}")).contains("web"), "{path}");
    }
    says(&owner, "quorate access remove /team ip:::1", 0, &["1 znode changed"]);
    for entry in ["auth::r", "x509::r", "jwt:local/web", "jwt:local/web:", "subtree:protected:", TEAM] {
        owner.fail(&format!("quorate access add /team {entry}"), 2, "invalid value");
    }
    says(&owner, "quorate access add /missing jwt:local/web:r", 3, &[]);
}

#[test]
fn remove_takes_an_identity_out_and_names_what_is_left() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, member, web] = users(&files, &server);
    owner.run(&format!(
        "quorate protect /team {TEAM}; quorate protect /team/inner {TEAM}; quorate create /team/inner/key hush
         quorate create /team/public x {TEAM},world:anyone:r; quorate create /team/web hush auth::cdrwa,jwt:local/web:r"
    ));
    member.run("quorate create /team/own x auth::cdrwa");
    member.run("quorate create /team/shown x auth::cdrwa,jwt:local/owner:r,role:local/other:a");
    let remove = "access remove /team jwt:local/member";
    let planned = json_of(&owner, &format!("{remove} --dry-run"));
    assert_eq!(planned["unchanged"], json!({"unreadable": ["/team/own"], "denied": ["/team/shown"]}));
    assert!(member.run("quorate history /team/inner/key").contains("hush"));
    let texts = ["world:anyone still", "/team/public", "  /team/own\n", "  /team/shown\n", "4 znodes changed"];
    says(&owner, &format!("quorate {remove}"), 1, &texts);
    member.fail("quorate get /team/inner/key", 5, NO_READ);
    owner.run("quorate delete /team/own; quorate delete /team/shown; quorate access remove /team jwt:local/web");
    owner.run("quorate delete /team/inner/key; quorate delete /team/web");
    assert_eq!(member.run("quorate history /team/inner/key") + &web.run("quorate history /team/web"), "");

    says(&owner, "quorate access remove /team jwt:local/stranger", 0, &["no ACL in /team has"]);
    says(&owner, "quorate access remove /team jwt:local/owner", 1, &["without an administrator", "0 znodes changed"]);
    says(&owner, "quorate access remove /team jwt:local/owner --successor jwt:local/web", 0, &["3 znodes changed"]);
    assert_eq!(web.run("quorate getAcl /team"), "jwt:local/web:cdrwa\nsubtree:protected:\n");
}

#[test]
fn super_user_repairs_acls_with_the_empty_certificate_name() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, ..] = users(&files, &server);
    let root = User::new(&files, &server, "--subject root --scope super");
    owner.run("quorate create /shared x auth::cdrwa,x509::r");
    root.run("quorate protect /a x509::cdrwa; quorate create /a/b; quorate create /other x x509:CN=a:r");
    says(&root, "quorate access remove / x509: --dry-run", 1, &["/tenants/shop/shared\n", ":\n  /a\n  /a/b\n"]);
    root.fail("quorate access remove / x509: --successor jwt:a --dry-run", 2, "not a valid id");
    root.run("quorate access remove / x509: --successor x509:CN=a,O=b");
    assert_eq!(root.run("quorate getAcl /a/b"), "x509:CN=a,O=b:cdrwa\n");
    assert_eq!(owner.run("quorate getAcl /shared"), "jwt:local/owner:cdrwa\n");
}

#[tokio::test]
async fn held_lock_stays_held_and_read_only() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, _, web] = users(&files, &server);
    owner.run(&format!("quorate protect /team {TEAM}"));
    owner.run(
        r#"curl -sSf -H "Authorization: Bearer $QUORATE_TOKEN" -X POST $URL/v1/locks/team/lock?timeout_ms=300000"#,
    );
    says(&owner, "quorate access add /team jwt:local/web:cdrwa", 0, &["1 znode of held locks"]);
    let session = client_of(&web, &server).open_session(WAIT_MAX).await.unwrap();
    assert!(Lock::new(&session, "/team/lock").try_acquire().await.unwrap().is_none());
    says(&owner, "quorate access remove /team jwt:local/member", 1, &["of held locks"]);
    let admin = User::new(&files, &server, "--subject admin --tenant shop --scope znode:read,znode:write,tenant:admin");
    owner.run("quorate protect /team");
    admin.run("quorate access add /team jwt:local/web:cdrwa");
    let acls = owner.run("for name in $(quorate ls /team/lock); do quorate getAcl /team/lock/$name || true; done");
    assert!(acls.contains("jwt:local/owner:r\njwt:local/web:r\n"), "{acls}");
}

#[tokio::test]
async fn access_changes_in_a_large_subtree_while_it_grows() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, ..] = users(&files, &server);
    let client = client_of(&owner, &server);
    owner.run("quorate protect /team");
    enlarge(&client).await;
    for (change, filter) in [("add /team jwt:local/web:r", "-v"), ("remove /team jwt:local/web", "")] {
        let mut command = super::shell(files.dir(), &format!("quorate access {change}"));
        command.env("QUORATE_TOKEN", &owner.token).env("QUORATE_SERVER", server.address("grpc"));
        let mut command = command.spawn().unwrap();
        while command.try_wait().unwrap().is_none() {
            client.create("/team/late-", "").mode(CreateMode::PersistentSequential).await.unwrap();
        }
        assert!(command.wait().unwrap().success());
        owner.run("quorate export /team --file all");
        assert_eq!(owner.run(&format!("grep local/owner all | grep {filter} local/web || true")), "");
    }
}

/// The two shells that have `setAcl -R`, each with its exit code for a denial.
fn shells(server: &Server) -> [(String, i32); 2] {
    let program = server_binary().display();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../bin/zkCli.sh");
    let zookeepers = format!("QUORATE_BIN='{program}' '{script}' -server {}", server.address("zookeeper"));
    [("quorate".to_owned(), 5), (zookeepers, 1)]
}

#[test]
fn acl_for_the_whole_tree_is_for_operators() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let me = User::new(&files, &server, WITHOUT_TENANT);
    me.run("quorate create -p /a/b");
    for (shell, denied) in shells(&server) {
        for top in ["/", "/zookeeper"] {
            says(&me, &format!("{shell} setAcl -R {top} jwt:local/me:cdrwa"), denied, &[]);
        }
    }
    says(&me, "quorate protect /", 5, &["cluster:admin"]);
    let acls = "for path in / /a/b /zookeeper; do quorate getAcl $path; done";
    assert_eq!(me.run(acls), "world:anyone:cdrwa\n".repeat(3));

    let operator = User::new(&files, &server, &format!("{WITHOUT_TENANT},cluster:admin"));
    operator.run("quorate protect /; quorate access add / jwt:local/web:r; quorate access remove / jwt:local/web");
    assert_eq!(me.run(acls), "jwt:local/me:cdrwa\nsubtree:protected:\njwt:local/me:cdrwa\nworld:anyone:cdrwa\n");
    let server = start_shop(&files);
    says(&operator.at(&server), "quorate setAcl -R / jwt:local/me:cdrwa", 0, &["  /tenants/shop\n"]);
}

#[test]
fn recursive_set_acl_changes_nothing_below_a_refused_top() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let me = User::new(&files, &server, WITHOUT_TENANT);
    me.run("quorate create -p /h/a; quorate setAcl /h world:anyone:r");
    for (shell, denied) in shells(&server) {
        says(&me, &format!("{shell} setAcl -R /h jwt:local/me:cdrwa"), denied, &[]);
        assert_eq!(me.run("quorate getAcl /h/a"), "world:anyone:cdrwa\n");
    }
    assert_eq!(me.run("quorate setAcl -R /h world:anyone:r; quorate getAcl /h/a"), "world:anyone:r\n");
    me.run("quorate create -p /blind/a; quorate setAcl /blind auth::a");
    me.fail("quorate setAcl -R /blind auth::cdrwa", 5, &format!("nothing was changed: the ACL of /blind {NO_READ}"));
    me.fail("quorate setAcl -R /h auth::cdrwa", 5, "nothing was changed: the ACL of /h does not grant you ADMIN");
}

#[test]
fn repeated_set_acl_knows_only_the_hash_of_the_own_password() {
    let files = AuthFiles::create();
    let server = Server::start();
    let me = User::new(&files, &server, WITHOUT_TENANT);
    let login = "unset QUORATE_TOKEN; echo me:test > me; export QUORATE_PASSWORD_FILE=me";
    let [own, other] = ["me:test", "me:other"].map(|password| format!("digest:{}:r", digest_identity(password).id));
    for (shell, denied) in shells(&server) {
        me.run(&format!("{login}; quorate create -p /{denied}/a"));
        for (acl, code) in [(&*own, 0), (&*own, 0), ("auth::r", 0), (&*other, denied)] {
            says(&me, &format!("{login}; {shell} setAcl -R /{denied} {acl}"), code, &[]);
        }
    }
    // Without an auth file, every client is an operator.
    let [_, (shell, _)] = shells(&server);
    let acl = me.run(&format!("{login}; {shell} setAcl -R / {own}; quorate getAcl /zookeeper/quota"));
    assert!(acl.ends_with("digest:me:x:r\n"), "{acl}");
}

#[tokio::test]
async fn protected_subtree_of_another_team_fails_no_command_above_it() {
    let files = AuthFiles::create();
    let server = start_shop(&files);
    let [owner, member, _] = users(&files, &server);
    owner.run("quorate create /team '' world:anyone:crwa");
    member.run("quorate protect /team/theirs; quorate create /team/theirs/key");
    says(&owner, "quorate setAcl -R /team world:anyone:crwa", 0, &["  /team/theirs\n"]);
    enlarge(&client_of(&owner, &server)).await;
    says(&owner, "quorate protect /team", 0, &["/team is protected"]);
}
