//! `quorate undo`.

mod from_disk;
mod selective;

use quorate_client::recipes::{CachedTree, Lock};
use quorate_client::{Acl, Client, CreateMode, TreeNode};
use quorate_tests::harness::{Server, ServerOptions, WAIT_MAX};
use serde_json::json;
use tokio::time::timeout;

use super::terminal::{Terminal, check, client_of, read};
use super::{Cli, parse_zxid};
use crate::security::auth_files::AuthFiles;

/// A server with authors and the tenant `shop`, and the terminals of an operator and of two members.
struct Shop {
    server: Server,
    operator: Terminal,
    ann: Terminal,
    bob: Terminal,
    files: AuthFiles,
}

impl Shop {
    fn start() -> Shop {
        Shop::start_with("")
    }

    fn start_with(options: &str) -> Shop {
        let files = AuthFiles::create();
        let mut arguments = files.server_arguments();
        arguments.extend(options.split_whitespace().map(str::to_owned));
        let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
        let operator = Terminal::with_token(&server, &files, "olga --scope cluster:admin,cluster:read,super");
        let ann = Terminal::with_token(&server, &files, "ann --tenant shop");
        let bob = Terminal::with_token(&server, &files, "bob --tenant shop");
        operator.ok("tenant create shop");
        Shop { server, operator, ann, bob, files }
    }
}

fn content(znodes: Vec<TreeNode>) -> Vec<impl PartialEq + std::fmt::Debug> {
    Vec::from_iter(znodes.into_iter().map(|znode| (znode.path, znode.data, znode.acl)))
}

#[tokio::test]
async fn member_of_a_tenant_sees_who_deleted_a_subtree_and_has_it_back_with_one_command() {
    let Shop { server, ann, operator, .. } = &Shop::start();
    let client = Client::builder().addresses([server.address("grpc")]).token(&ann.token).build();
    ann.ok("create /app");
    let creates = (0..1_500).map(|number| {
        let path = if number < 30 { format!("/app/{number}") } else { format!("/app/{}/{number}", number % 30) };
        let acl: Acl = format!("jwt:local/ann:cdrwa,jwt:local/user{}:r", number % 7).parse().unwrap();
        client.create(path, number.to_string()).acl(acl)
    });
    creates.fold(client.multi(), |multi, create| multi.add(create)).await.unwrap().into_result().unwrap();
    let before = read(&client, "/app").await;
    let cache = CachedTree::start(&client, "/app");
    cache.ready().await.unwrap();
    let session = client.open_session(WAIT_MAX).await.unwrap();
    let held = Lock::new(&session, "/other/lock").acquire().await.unwrap();

    ann.ok("deleteall /app --yes");
    let zxid = client.create("/other/later", "stays").await.unwrap().stat.czxid;
    let others = read(&client, "/other").await;
    let history = ann.ok("history -R /app --limit 1");
    assert!(history.lines().next().unwrap().ends_with(r#" author="jwt:local/ann""#), "{history}");

    check(ann.run("undo /app --dry-run"), 0, "local/ann\": 1501 deleted\ndry run: 1501 to create");
    assert_eq!(client.sync().await.unwrap().zxid, zxid);
    check(ann.ask("undo /app", || "y"), 0, "1501 created, 0 updated, 0 deleted");
    assert_eq!(client.sync().await.unwrap().zxid, zxid + 1);
    assert_eq!(content(read(&client, "/app").await), content(before));
    timeout(WAIT_MAX, cache.up_to(zxid + 1)).await.unwrap().unwrap();
    assert_eq!(Vec::from_iter(cache.all().iter().map(|znode| znode.stat.czxid)), [zxid + 1; 1_501]);
    assert_eq!(read(&client, "/other").await, others);
    assert!(held.is_held());
    check(operator.run("stat /app"), 3, "");
}

#[test]
fn last_change_is_undone_or_all_since_a_zxid_or_a_time() {
    let server = Server::start();
    let it = Terminal::of(&server);
    check(it.run("undo /app"), 1, "nothing to undo");
    it.all_ok(&["create -p /app/a 1", "create /app/b 1", "create /apple 1"]);
    let first = &it.json("create /app/c 1")["stat"];
    it.all_ok(&["set /app/a 2", "setAcl /app/c world:anyone:rwd", "delete /app/b", "set /apple 2"]);
    it.ok("create -t 1h /app/lease");

    // The lease does not count as the last change.
    assert_eq!(check(it.run("undo /app"), 2, "needs --yes"), "create /app/b\n");
    check(it.ask("undo /app", || "n"), 1, "nothing was changed");
    let plan = "update /app/a\n  -\"2\"\n  +\"1\"\ncreate /app/b\n  +\"1\"\ndelete /app/c\n  -\"1\"\n";
    for point in ["czxid", "ctime"].map(|key| first[key].as_str().unwrap()) {
        assert_eq!(it.ok(&format!("undo /app --before {point} --dry-run --show-values")), plan);
        assert_eq!(it.ok(&format!("undo /app --at {point} --dry-run")), "update /app/a\ncreate /app/b\n");
    }
    check(it.run("undo /app --before 0x10000003"), 2, "before the first transaction");
    check(it.run("undo /app --before 0x100000099"), 1, "there is no zxid 0x100000098 yet");
    check(it.run("undo /app --at 1ms"), 0, "nothing to undo");
    check(it.run("undo /ap --at 1ms"), 3, "there was no such znode");

    assert_eq!(it.ok("undo /app --yes"), "create /app/b\n");
    assert_eq!(check(it.run("undo /app --yes"), 0, "looks like an undo of 0x"), "delete /app/b\n");
    let result = it.json(&format!("undo /app --at {} --yes", first["czxid"].as_str().unwrap()));
    assert_eq!(result["changes"].as_array().unwrap().len(), 2);
    assert_eq!(result["transactions"].as_array().unwrap().len(), 4);
    assert_eq!(result["zxid"], first["czxid"]);
    let values = ["/app/a", "/app/b", "/app/c", "/apple"].map(|path| it.ok(&format!("get {path}")));
    assert_eq!(values.each_ref().map(|value| value.trim()), ["1", "1", "1", "2"]);
    assert_eq!(it.ok("getAcl /app/c"), "world:anyone:drw\n", "an existing znode keeps its ACL");
}

#[test]
fn undo_writes_nothing_if_a_znode_has_changed_since_the_preview() {
    let server = Server::start();
    let it = Terminal::of(&server);
    let interferences: [&[&str]; 6] = [
        &["set /app/changed 3"],
        &["setAcl /app/changed world:anyone:rw"],
        &["delete /app/changed", "create /app/changed 3", "set /app/changed 2"],
        &["create /app/deleted other"],
        &["set /app/created other"],
        &["create /app/created/child"],
    ];
    for lines in interferences {
        it.all_ok(&["create -p /app/changed 1", "create /app/deleted"]);
        let zxid = it.last_zxid();
        it.all_ok(&["set /app/changed 2", "delete /app/deleted", "create /app/created"]);
        let mut before = String::new();
        let interfere = || {
            it.all_ok(lines);
            before = it.ok("export /app");
            "y"
        };
        check(it.ask(&format!("undo /app --at {zxid}"), interfere), 4, "");
        assert_eq!(it.ok("export /app"), before, "{lines:?}");
        it.ok("deleteall /app --yes");
    }

    it.all_ok(&["create -p /app/changed 1", "create /app/other 1", "set /app/changed 2"]);
    let change_others = || {
        it.all_ok(&["set /app/other 2", "create /app/new"]);
        "y"
    };
    check(it.ask("undo /app", change_others), 0, "0 created, 1 updated, 0 deleted");
    assert_eq!(it.ok("get /app/other").trim(), "2");
    it.ok("stat /app/new");
}

#[tokio::test]
async fn sessions_locks_and_leases_are_left_alone() {
    let server = Server::start();
    let it = Terminal::of(&server);
    let client = client_of(&server);
    let session = client.open_session(WAIT_MAX).await.unwrap();
    it.all_ok(&["create -p /app/color blue", "create /app/taken 1", "create -t 1h /app/lease 1"]);
    it.ok("create -t 1h /app/old");
    let released = Lock::new(&session, "/app/old-lock").acquire().await.unwrap();
    session.create("/app/gone", "").mode(CreateMode::Ephemeral).await.unwrap();
    let zxid = it.last_zxid();

    it.all_ok(&["set /app/color red", "delete /app/taken", "set /app/lease 2", "delete /app/old", "delete /app/gone"]);
    it.ok("create /app/members");
    released.release().await.unwrap();
    session.create("/app/members/a", "").mode(CreateMode::Ephemeral).await.unwrap();
    session.create("/app/taken", "2").mode(CreateMode::Ephemeral).await.unwrap();
    let held = Lock::new(&session, "/app/lock").acquire().await.unwrap();
    let before = read(&client, "/app/lock").await;

    let omitted = "were to expire:\n  /app/gone\n  /app/old\n";
    let plan = check(it.run(&format!("undo /app --at {zxid} --yes")), 0, omitted);
    let expected = [
        "update /app/color",
        "keep   /app/lease: it has a time to live",
        "keep   /app/members: a znode below it stays",
        "keep   /app/members/a: it is ephemeral",
        "keep   /app/taken: it is ephemeral",
    ];
    assert_eq!(Vec::from_iter(plan.lines()), expected);
    assert_eq!(read(&client, "/app/lock").await, before);
    assert!(held.is_held());
    assert_eq!(client.get("/app/taken").await.unwrap().stat.version, 0);
}

#[test]
fn what_the_caller_cannot_read_is_left_alone() {
    let Shop { ann, bob, .. } = &Shop::start();
    let private = "jwt:local/bob:cdrwa";
    ann.ok("create -p /app/color blue");
    for name in ["deleted", "changed", "opened"] {
        bob.ok(&format!("create /app/{name} secret {private}"));
    }
    bob.ok("create /app/closed public");
    let zxid = ann.last_zxid();
    bob.all_ok(&["delete /app/deleted", "set /app/changed 2", "set /app/opened 2", "set /app/closed 2"]);
    bob.all_ok(&["setAcl /app/opened world:anyone:cdrwa", &format!("setAcl /app/closed {private}")]);
    bob.all_ok(&["create /app/new", &format!("create /app/new/key secret {private}"), "set /app/color red"]);
    let others =
        |it: &Terminal| ["changed", "opened", "closed", "new/key"].map(|name| it.json(&format!("stat /app/{name}")));
    let before = others(bob);

    let output = ann.run(&format!("undo /app --at {zxid} --yes --show-values"));
    assert!(!format!("{output:?}").contains("secret"), "{output:?}");
    let plan = check(output, 0, "0 created, 1 updated, 0 deleted");
    assert!(plan.contains("keep   /app/opened: its earlier state is unknown"), "{plan}");
    assert_eq!(others(bob), before);
    check(bob.run("stat /app/deleted"), 3, "");
    bob.ok(&format!("setAcl /app/opened {private}"));
    check(bob.run(&format!("undo /app --at {zxid} --yes")), 0, "1 created, 3 updated, 2 deleted");
}

#[test]
fn private_value_does_not_go_back_into_a_znode_that_others_can_read() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["protect /team", "create /team/key secret"]);
    ann.all_ok(&["create /taken secret auth::cdrwa", "create /opened secret auth::cdrwa"]);
    ann.ok("create /shared secret auth::cdrwa");
    let zxid = ann.last_zxid();
    let undo = |path: &str| ann.run(&format!("undo {path} --at {zxid} --yes"));
    let both = "jwt:local/ann:cdrwa,jwt:local/bob:cdrwa";
    ann.all_ok(&["deleteall /team --yes", "delete /taken", "set /opened public", "setAcl /opened world:anyone:cdrwa"]);
    bob.all_ok(&["create /team", &format!("create /taken default {both}")]);
    check(undo("/team"), 1, "/team was protected at that point");
    check(undo("/taken"), 1, "/taken was private at that point");
    check(undo("/opened"), 1, "/opened was private at that point");
    assert!(!check(bob.run("tree --data /"), 5, "1 znode that you may not read").contains("secret"));

    ann.all_ok(&["protect /team", "setAcl /taken auth::cdrwa", "setAcl /opened auth::cdrwa"]);
    ann.all_ok(&["set /shared wrong", &format!("setAcl /shared {both}")]);
    check(undo("/"), 0, "1 created, 3 updated");
}

#[test]
fn user_learns_what_an_undo_leaves_out() {
    let server = Server::start();
    let it = Terminal::of(&server);
    it.all_ok(&["create /acl value", "setAcl /acl world:anyone:ra"]);
    check(it.run("undo /acl --yes"), 1, "the last change is that of the ACL of /acl");

    it.ok("put /kind/key value");
    let zxid = it.last_zxid();
    it.all_ok(&["delete /kind/key", "create -t 1h /kind/key value"]);
    let plan = check(it.run(&format!("undo /kind --at {zxid}")), 0, "apart from the kept znodes");
    assert_eq!(plan, "keep   /kind/key: it has a time to live\n");

    it.all_ok(&["put /batches/a 1", "put /batches/b 2"]);
    let first = format!("{:#x}", parse_zxid(&it.json("sync")["zxid"]) + 1);
    check(it.ask("deleteall /batches --batch 2", || "y"), 0, &format!("`quorate undo` with --before {first}"));
    check(it.run("undo /batches --dry-run"), 0, "an earlier transaction has deleted znodes here, too");
    check(it.run(&format!("undo /batches --before {first} --yes")), 0, "3 created");
}

#[test]
fn opened_znode_comes_back_open_for_a_caller_who_cannot_see_the_protection() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["protect /team", "create /team/part x jwt:local/ann:cdrwa,jwt:local/bob:cdrwa"]);
    ann.ok("create /team/part/motd hello world:anyone:cdrwa");
    bob.all_ok(&["delete /team/part/motd", "undo /team/part --yes"]);
    assert_eq!(bob.ok("getAcl /team/part/motd"), "world:anyone:cdrwa\n");
}

#[test]
fn deleted_ancestors_come_back_as_they_were_and_without_their_other_children() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["create /app top jwt:local/ann:cdrwa", "create /app/host a world:anyone:cdrwa", "create /app/port 1"]);
    let acl = ann.ok("getAcl /app");
    ann.ok("deleteall /app --yes");
    check(bob.run("undo /app/host --yes"), 5, "on its ancestors");
    assert_eq!(ann.ok("undo /app/host --yes"), "create /app\ncreate /app/host\n");
    assert_eq!(ann.ok("getAcl /app"), acl);
    assert_eq!(ann.ok("get /app").trim(), "top");
}

#[test]
fn opened_part_of_a_protected_subtree_comes_back_open() {
    let Shop { ann, bob, operator, .. } = &Shop::start();
    ann.all_ok(&["protect /team", "create /team/key secret", "create -p /team/public/motd hello"]);
    ann.all_ok(&["setAcl /team/public world:anyone:cdrwa", "setAcl /team/public/motd world:anyone:cdrwa"]);
    ann.ok("create /team/public/draft secret jwt:local/ann:cdrwa");
    let acls =
        || ["", "/key", "/public", "/public/motd", "/public/draft"].map(|it| ann.ok(&format!("getAcl /team{it}")));
    let before = acls();
    let zxid = ann.last_zxid();
    operator.ok(&format!("backup {}/saved", ann.dir.path().display()));
    for top in ["/team/public/motd", "/team/public", "/team"] {
        let check_restored = |way: &str| {
            assert_eq!(acls(), before, "{top} by {way}");
            assert_eq!(bob.ok("get /team/public/motd").trim(), "hello");
            check(bob.run("get /team/key"), 5, "");
        };
        let delete = format!("deleteall {top} --yes");
        ann.all_ok(&[&format!("export {top} --file present"), &delete, &format!("apply present --to {top}")]);
        check_restored("an export");
        for source in [format!("--at {zxid}"), "--backup saved --tenant shop".to_owned()] {
            ann.all_ok(&[&delete, &format!("undo {top} {source} --yes")]);
            check_restored("undo");
            ann.all_ok(&[&delete, &format!("export {top} {source} --file past"), &format!("apply past --to {top}")]);
            check_restored(&source);
        }
    }
}

#[test]
fn name_with_ten_digits_changes_no_counter_and_a_queue_keeps_its_numbers() {
    let server = Server::start();
    let it = Terminal::of(&server);
    it.all_ok(&["create -p /releases/1700000000/notes", "create -p /app/releases/1700000000", "create /app/queue"]);
    it.all_ok(&["create -s /app/queue/job-", "create -s /app/queue/job-", "delete /app/queue/job-0000000000"]);
    let number_in = |parent: &str| {
        let path = it.ok(&format!("create -s {parent}/"));
        it.ok(&format!("delete {path}"));
        path.trim().rsplit('/').next().unwrap().parse::<u32>().unwrap()
    };
    for top in ["/releases/1700000000", "/app"] {
        it.ok(&format!("export {top} --file saved"));
        for restore in [format!("undo {top} --yes"), format!("apply saved --to {top}"), "import saved".to_owned()] {
            it.all_ok(&[&format!("deleteall {top} --yes"), &restore]);
            for parent in ["/releases", "/app/releases"] {
                assert!(number_in(parent) < 100, "{restore}");
                assert!(it.json(&format!("stat {parent}"))["stat"]["cversion"].as_i64().unwrap() > 0, "{restore}");
            }
            assert!(number_in("/app/queue") > 1, "{restore}");
        }
    }
}

#[tokio::test]
async fn change_that_is_too_large_for_one_transaction_needs_steps() {
    let server = Server::start();
    let it = Terminal::of(&server);
    let client = client_of(&server);
    it.ok("create -p /team/app");
    for number in 0..20 {
        client.create(format!("/team/app/{number}"), vec![number; 500_000]).await.unwrap();
    }
    let before = read(&client, "/team/app").await;
    it.ok("deleteall /team/app --yes");
    let zxid = format!("{:#x}", client.sync().await.unwrap().zxid - 1);
    check(it.run("undo /team/app --yes"), 1, "--allow-steps");
    check(it.run("stat /team/app"), 3, "");
    it.ok("setquota -N 10 /team");
    check(it.run("undo /team/app --yes --allow-steps"), 1, &format!("to continue, name the same state: --at {zxid}"));
    it.ok("delquota /team");
    it.ok(&format!("undo /team/app --yes --allow-steps --at {zxid}"));
    assert!(content(read(&client, "/team/app").await) == content(before));
}

#[test]
fn operator_goes_back_further_with_a_log_or_a_backup_and_stays_in_the_tenant() {
    let mut shop = Shop::start();
    shop.ann.all_ok(&["create -p /app/host a", "create /app/port 1"]);
    let zxid = shop.ann.last_zxid();
    shop.operator.ok("backup old");
    shop.ann.all_ok(&["set /app/host b", "delete /app/port", "create /app/new"]);
    // The history of the next start begins with the snapshot of this backup.
    shop.operator.ok("backup new");
    shop.server.stop();
    shop.server.restart();
    let Shop { server, ann, operator, .. } = &mut shop;
    for terminal in [&mut *ann, &mut *operator] {
        terminal.cli = Cli::of(server);
    }
    check(ann.run("undo /app"), 1, "`quorate undo /app --only 0x");
    check(operator.run("undo /app --log data --tenant shop"), 2, "--log needs --before or --at");

    let plan = "update /app/host\ncreate /app/port\ndelete /app/new\n";
    for source in ["--backup old".to_owned(), format!("--backup old --log data --at {zxid}")] {
        assert_eq!(operator.ok(&format!("undo /app {source} --tenant shop --yes")), plan);
        assert_eq!(ann.ok("get /app/host").trim(), "a");
        check(operator.run(&format!("undo /app {source} --yes")), 3, "/app does not exist");
        check(operator.run("stat /app"), 3, "");
        ann.ok("undo /app --yes");
    }

    let stranger = Server::start();
    let it = Terminal::of(&stranger);
    it.ok("create /app");
    let backup = operator.dir.path().join("old");
    check(it.run(&format!("undo /app --backup {} --yes", backup.display())), 1, "from another ensemble");
}

#[test]
fn export_of_a_tenant_says_so_if_it_goes_elsewhere() {
    let Shop { ann, operator, .. } = &Shop::start();
    operator.ok("tenant create other");
    ann.ok("create -p /app/key secret");
    let source = format!("--log data --at {}", ann.last_zxid());
    ann.ok("deleteall /app --yes");
    operator.ok(&format!("export /app {source} --tenant shop --file saved"));
    let outside = "this export is from the tenant shop, but its znodes go outside of all tenants";
    for command in ["apply saved --to /app --dry-run", "import saved --dry-run", "apply saved --to /app"] {
        check(operator.run(command), 0, outside);
    }
    check(operator.run("import saved --tenant other"), 0, "go into the tenant other");
    let result = operator.json("apply saved --to /app --tenant other");
    assert_eq!(result["tenant_change"], json!({ "from": "shop", "to": "other" }));
    for command in ["apply saved --to /app --tenant shop", "apply saved --to /tenants/shop/copy"] {
        let output = operator.run(command);
        assert!(output.code == 0 && !output.stderr.contains("warning"), "{output:?}");
    }
}
