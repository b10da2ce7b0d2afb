//! An undo takes back only what was wrong, and gives nobody access that they had lost.

use quorate_client::{Acl, Client, WatchEvent, WatchKind};
use quorate_tests::harness::Server;
use tokio_stream::StreamExt as _;

use super::{Shop, Terminal, check};

fn values<const N: usize>(it: &Terminal, paths: [&str; N]) -> [String; N] {
    paths.map(|path| it.ok(&format!("get {path}")).trim().to_owned())
}

#[test]
fn one_transaction_goes_back_once_and_later_changes_stay() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["put /app/db/host a", "put /app/db/port 1", "put /app/color blue", "put /app/password old"]);
    ann.ok("deleteall /app/db --yes");
    let deletion = ann.last_zxid();
    bob.ok("set /app/password new");
    ann.ok("set /app/color red");
    let change = ann.last_zxid();
    ann.ok("create /app/junk");
    let creation = ann.last_zxid();
    bob.ok("create /app/later");

    let undo = format!("undo /app --only {deletion} --yes");
    assert_eq!(check(ann.run(&undo), 0, "3 deleted"), "create /app/db\ncreate /app/db/host\ncreate /app/db/port\n");
    assert_eq!(values(ann, ["/app/db/port", "/app/color", "/app/password"]), ["1", "red", "new"]);
    let before = ann.last_zxid();
    check(bob.run(&undo), 0, "nothing to undo");
    assert_eq!(ann.last_zxid(), before);

    let undo = format!("undo /app --only {change},{creation} --only {deletion} --yes");
    assert_eq!(ann.ok(&undo), "update /app/color\ndelete /app/junk\n");
    check(ann.run(&undo), 0, "nothing to undo");
    ann.ok("stat /app/later");
    check(ann.run(&format!("undo /app/db --only {change}")), 1, &format!("no transaction {change} has changed"));
    check(ann.run(&format!("undo /app --only {change} --before 1m")), 2, "cannot be used with");
}

#[test]
fn later_change_of_the_same_znode_is_a_conflict() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["put /app/a 1", "put /app/b 1", "put /app/dir/c 1"]);
    std::fs::write(ann.dir.path().join("txn"), "set /app/a 2\nset /app/b 2\ndelete /app/dir/c\ncreate /outside\n")
        .unwrap();
    ann.ok("multi --file txn");
    let mistake = ann.last_zxid();
    bob.ok("set /app/b 3");
    let later = ann.last_zxid();
    bob.ok("delete /app/dir");
    let before = ann.last_zxid();

    let undo = format!("undo /app --only {mistake} --yes");
    let output = ann.run(&undo);
    for text in [&format!("/app/b zxid={later} "), "/app/dir zxid=", "author=\"jwt:local/bob\"", "add --exclude"] {
        assert!(output.code == 4 && output.stderr.contains(text), "{output:?}");
    }
    assert_eq!(ann.last_zxid(), before);
    check(ann.run(&format!("{undo} --exclude b --exclude /app/dir")), 0, "also changed znodes outside of /app");
    assert_eq!(values(ann, ["/app/a", "/app/b"]), ["1", "3"]);
    ann.ok(&format!("{undo} --only {later},{before}"));
    assert_eq!(values(ann, ["/app/a", "/app/b", "/app/dir/c"]), ["1", "1", "1"]);
}

#[test]
fn deployment_goes_back_without_the_change_of_a_colleague() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["put /app/password old", "put /app/shared 1"]);
    let start = ann.last_zxid();
    bob.all_ok(&["set /app/password new", "set /app/shared 2"]);
    for number in 0..12 {
        ann.ok(&format!("put /app/keys/{number} wrong"));
    }
    ann.ok("set /app/shared wrong");
    bob.ok("create /app/keys/own");

    let sums = "  and 6 earlier transactions\nby author:\n  \
                \"jwt:local/ann\": 13 created, 1 changed in 13 transactions\n  \
                \"jwt:local/bob\": 1 created, 2 changed in 3 transactions\n";
    check(ann.run(&format!("undo /app --at {start} --dry-run")), 0, sums);
    let undo = format!("undo /app --at {start} --author jwt:local/ann --yes");
    let plan = check(ann.run(&undo), 0, "0 created, 1 updated, 12 deleted");
    assert!(plan.ends_with("keep   /app/keys/own: another transaction has created it\n"), "{plan}");
    assert_eq!(values(ann, ["/app/password", "/app/shared"]), ["new", "2"]);
    check(ann.run(&undo), 0, "nothing to undo");
    check(ann.run(&format!("undo /app --at {start} --author jwt:local/an")), 1, "no transaction of jwt:local/an has");
    check(ann.run("undo /app --author jwt:local/ann"), 2, "--before");
}

#[test]
fn queue_and_heartbeat_can_be_left_out() {
    let server = Server::start();
    let it = Terminal::of(&server);
    it.all_ok(&["put /app/color blue", "put /app/beat 0", "create /app/queue", "create -s /app/queue/job-"]);
    let start = it.last_zxid();
    it.all_ok(&[
        "set /app/color red",
        "delete /app/queue/job-0000000000",
        "create -s /app/queue/job-",
        "set /app/beat 1",
    ]);
    check(
        it.run(&format!("undo /app --at {start} --dry-run")),
        0,
        "finished ones return; see --exclude:\n  /app/queue",
    );
    let beat = || {
        it.ok("set /app/beat 2");
        "y"
    };
    check(
        it.ask(&format!("undo /app --at {start} --exclude queue --exclude beat"), beat),
        0,
        "0 created, 1 updated, 0 deleted",
    );
    assert_eq!(it.ok("ls /app/queue").trim(), "job-0000000001");
    it.ok("set /app/beat 3");
    assert!(it.ok("undo /app --exclude beat --dry-run").starts_with("update /app/color\n"));
    check(it.run("undo /app --exclude /other"), 2, "name a znode below /app");
}

#[test]
fn removed_reader_does_not_come_back_with_the_znodes() {
    let Shop { ann, bob, .. } = &Shop::start();
    let shared = "jwt:local/ann:cdrwa,jwt:local/bob:r";
    for (top, how) in [("/protected", "access remove /protected jwt:local/bob"), ("/open", "protect /open")] {
        if top == "/protected" {
            ann.all_ok(&["protect /protected", "access add /protected jwt:local/bob:r"]);
        }
        ann.all_ok(&[&format!("put {top}/dir/key good"), &format!("put {top}/early good")]);
        bob.ok(&format!("get {top}/dir/key"));
        let start = ann.last_zxid();
        ann.all_ok(&[&format!("set {top}/dir/key bad"), &format!("delete {top}/early"), how]);
        let acls = || ["", "/dir", "/dir/key"].map(|below| ann.ok(&format!("getAcl {top}{below}")));
        let expected = acls();
        for deleted in [format!("{top}/dir"), top.to_owned()] {
            ann.ok(&format!("deleteall {deleted} --yes"));
            check(ann.run(&format!("undo {top} --at {start} --yes")), 0, "without the access that was taken away");
            assert_eq!(acls(), expected, "{deleted}");
            assert_eq!(values(ann, [&format!("{top}/dir/key")]), ["good"]);
            check(bob.run(&format!("get {top}/early")), 5, "");
        }
    }

    // Without a protection, and by the zxid of the deletion.
    ann.all_ok(&[&format!("create /plain x {shared}"), &format!("create /plain/key x {shared}"), "delete /plain/key"]);
    let deletion = ann.last_zxid();
    ann.ok("setAcl /plain jwt:local/ann:cdrwa");
    ann.ok(&format!("undo /plain/key --only {deletion} --yes"));
    check(bob.run("get /plain/key"), 5, "");
}

#[test]
fn lost_access_stays_lost_if_parents_were_deleted_or_znodes_were_created_again() {
    let Shop { ann, bob, .. } = &Shop::start();
    let own = "jwt:local/ann:cdrwa";
    let shared = "jwt:local/ann:cdrwa,jwt:local/bob:r";
    let cases = [
        (shared, format!("setAcl TOP {own}; delete TOP")),
        (shared, format!("delete TOP; create TOP x {own}")),
        (shared, format!("create TOP/key x {own}; delete TOP/key")),
        ("world:anyone:cdrwa", format!("setAcl TOP {own}")),
        ("world:anyone:cdrwa", "protect TOP; delete TOP".to_owned()),
        (shared, format!("setAcl TOP {own}; delete TOP; create TOP")),
        (shared, format!("delete TOP; create TOP; setAcl TOP {own}; delete TOP; create TOP")),
        (shared, format!("create TOP/key; setAcl TOP/key {own}; delete TOP/key; create TOP/key; delete TOP/key")),
        ("world:anyone:cdrwa", "protect TOP; delete TOP; create TOP".to_owned()),
        ("world:anyone:cdrwa", format!("protect TOP {shared}; delete TOP; protect TOP")),
        ("world:anyone:cdrwa", format!("protect TOP {shared}; delete TOP; protect TOP; delete TOP; create -c TOP")),
        (shared, format!("delete TOP; create TOP x {own}; delete TOP; create -c TOP; delete TOP")),
    ];
    for (number, (acl, later)) in cases.iter().enumerate() {
        let top = format!("/{number}");
        ann.all_ok(&[&format!("create {top} x {acl}"), &format!("create {top}/key good {acl}")]);
        ann.ok(&format!("delete {top}/key"));
        let deletion = ann.last_zxid();
        ann.all_ok(&Vec::from_iter(later.replace("TOP", &top).split("; ")));
        check(ann.run(&format!("undo {top}/key --before {deletion} --yes")), 0, "without the access");
        assert_eq!(values(ann, [&format!("{top}/key")]), ["good"]);
        check(bob.run(&format!("get {top}/key")), 5, "");
    }

    // Whoever creates a znode again gains nothing by its ACL.
    ann.all_ok(&[&format!("create /secret good {shared}"), "delete /secret"]);
    let deletion = ann.last_zxid();
    bob.all_ok(&["create /secret x jwt:local/bob:cdrwa,jwt:local/ann:cdrwa,jwt:local/eve:r", "delete /secret"]);
    ann.ok(&format!("undo /secret --before {deletion} --yes"));
    assert!(!ann.ok("getAcl /secret").contains("eve"));
}

#[test]
fn znode_with_another_acl_than_its_parent_keeps_an_owner_and_no_removed_user() {
    let Shop { ann, .. } = &Shop::start();
    let own = "jwt:local/ann:cdrwa";
    let open = "world:anyone:cdrwa";
    let bobs = "jwt:local/bob:cdrwa,jwt:local/ann:r";
    let both = "jwt:local/bob:cdrwa,jwt:local/ann:cdrwa";
    let public = "jwt:local/ann:cdrwa,world:anyone:r";
    let shared = "jwt:local/ann:cdrwa,jwt:local/bob:r";
    let everybodys = "jwt:local/ann:cdrwa,world:anyone:cdrwa";
    let drop_box = "jwt:local/ann:cdrwa,world:anyone:w";
    // The ACLs of the parent and of the znode, the commands after its deletion, and the ACL that it comes back with.
    let cases = [
        (public, open, "protect TOP".to_owned(), own),
        (public, open, "delete TOP/dir; protect TOP/dir".to_owned(), own),
        (public, open, format!("setAcl TOP/dir {own}"), own),
        (open, "jwt:local/bob:cdrwa,jwt:local/ann:r,world:anyone:cdrwa", format!("setAcl TOP/dir {own}"), both),
        (public, drop_box, format!("setAcl TOP/dir {own}"), drop_box),
        (open, shared, format!("setAcl TOP/dir jwt:local/bob:r,{own}; delete TOP/dir; create TOP/dir x {own}"), own),
        (
            own,
            shared,
            format!("delete TOP/dir; create TOP/dir x {shared}; delete TOP/dir; create TOP/dir x {own}"),
            shared,
        ),
        (own, shared, format!("protect TOP {shared}"), shared),
        (own, bobs, "protect TOP".to_owned(), bobs),
        (own, bobs, format!("setAcl TOP/dir {own},jwt:local/bob:cdrwa; delete TOP/dir; create TOP/dir x {own}"), bobs),
        (own, own, format!("setAcl TOP/dir {open}; delete TOP/dir; create TOP/dir x world:anyone:cr,{bobs}"), own),
        (everybodys, own, format!("delete TOP/dir; create TOP/dir x {bobs},world:anyone:c"), own),
    ];
    for (number, (parent, acl, later, expected)) in cases.into_iter().enumerate() {
        let top = format!("/{number}");
        let key = format!("/{number}/dir/key");
        ann.all_ok(&[&format!("create {top} x {parent}"), &format!("create {top}/dir x {parent}")]);
        ann.all_ok(&[&format!("create {key} good {acl}"), &format!("delete {key}")]);
        let deletion = ann.last_zxid();
        ann.all_ok(&Vec::from_iter(later.replace("TOP", &top).split("; ")));
        ann.ok(&format!("undo {key} --before {deletion} --yes"));
        assert_eq!(Vec::from_iter(ann.ok(&format!("getAcl {key}")).lines()).join(","), expected, "{later}");
    }
}

#[test]
fn older_acl_of_a_parent_takes_no_znode_from_its_owner() {
    let Shop { ann, bob, operator, .. } = &Shop::start();
    let own = "jwt:local/ann:cdrwa";
    let both = "jwt:local/ann:cdrwa,jwt:local/bob:cdrwa";
    let cases = [("set TOP bad", format!("setAcl TOP {both}")), ("delete TOP", format!("create TOP new {both}"))];
    for (number, (mistake, grant)) in cases.into_iter().enumerate() {
        let top = format!("/tenants/shop/{number}");
        let key = format!("/{number}/key");
        ann.ok(&format!("create /{number} good {own}"));
        let start = ann.last_zxid();
        operator.all_ok(&[&mistake.replace("TOP", &top), &grant.replace("TOP", &top)]);
        bob.ok(&format!("create {key} secret jwt:local/bob:cdrwa"));
        operator.ok(&format!("deleteall {top} --yes"));
        let deletion = ann.last_zxid();
        for path in [top.clone(), format!("{top}/key")] {
            let undo = format!("undo {path} --at {start} --author jwt:local/olga --yes");
            check(operator.run(&undo), 4, "undo their last deletion first");
        }
        operator.ok(&format!("undo {top}/key --only {deletion} --yes"));
        assert_eq!(values(bob, [&key]), ["secret"]);
        check(ann.run(&format!("get {key}")), 5, "");
    }

    // The older ACL is the wider one here.
    ann.all_ok(&[&format!("protect /team {both},jwt:local/eve:r"), "put /team/dir/key good", "set /team/dir bad"]);
    let first = ann.last_zxid();
    ann.all_ok(&["access remove /team jwt:local/eve", "deleteall /team/dir --yes"]);
    let second = ann.last_zxid();
    ann.all_ok(&["access remove /team jwt:local/bob", &format!("undo /team --only {first},{second} --yes")]);
    assert_eq!(ann.ok("getAcl /team/dir/key").trim(), own);
}

#[test]
fn work_of_others_between_two_deletions_stays() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["create /app anns", "delete /app"]);
    let first = ann.last_zxid();
    bob.ok("create /app bobs");
    let creation = ann.last_zxid();
    ann.all_ok(&["create /app/key", "deleteall /app --yes"]);
    check(ann.run(&format!("undo /app/key --only {first},{} --yes", ann.last_zxid())), 4, &format!("zxid={creation}"));
    check(ann.run(&format!("undo /app --before {first} --author jwt:local/ann")), 4, "leave out --author");

    ann.all_ok(&["create /app", "create -c /app/dir anns", "create /app/dir/a", "create /app/dir/b"]);
    ann.ok("delete /app/dir/a");
    let first = ann.last_zxid();
    bob.ok("set /app/dir bobs");
    ann.ok("deleteall /app/dir --yes");
    check(ann.run(&format!("undo /app --only {first},{} --yes", ann.last_zxid())), 0, "3 created");
    assert_eq!(values(ann, ["/app/dir"]), ["bobs"]);

    // Another container at the path has nothing to do with the key.
    ann.all_ok(&[
        "create /team",
        "create -c /team/dir config auth::cdrwa",
        "put /team/dir/key 1",
        "delete /team/dir/key",
    ]);
    let first = ann.last_zxid();
    bob.all_ok(&["delete /team/dir", "create -c /team/dir"]);
    ann.ok("deleteall /team --yes");
    ann.ok(&format!("undo /team --only {first},{} --yes", ann.last_zxid()));
    assert_eq!(values(ann, ["/team/dir"]), ["config"]);
    check(bob.run("get /team/dir"), 5, "");
}

#[test]
fn znode_of_a_stranger_locks_no_owner_out() {
    let Shop { ann, bob, .. } = &Shop::start();
    let cases = [
        ("jwt:local/ann:cdrwa", "create TOP/key x world:anyone:r; delete TOP/key"),
        ("jwt:local/ann:cdrwa", "create TOP/key; setAcl TOP/key world:anyone:r; delete TOP/key"),
        ("jwt:local/ann:cdrwa", "delete TOP; create TOP x world:anyone:cr,jwt:local/bob:a"),
        ("world:anyone:cdrwa", "create TOP/key x world:anyone:r; delete TOP/key"),
        ("world:anyone:cdrwa", "delete TOP; create TOP x world:anyone:r,jwt:local/bob:cdrwa; delete TOP; create TOP"),
        ("world:anyone:cdrwa", "create TOP/key x world:anyone:r,jwt:local/bob:cdrwa; delete TOP/key"),
    ];
    for (number, (acl, later)) in cases.into_iter().enumerate() {
        let top = format!("/{number}");
        ann.ok(&format!("create {top} x {acl},world:anyone:cdr"));
        ann.ok(&format!("create {top}/key good {acl}"));
        let expected = ann.ok(&format!("getAcl {top}/key"));
        ann.ok(&format!("delete {top}/key"));
        let deletion = ann.last_zxid();
        bob.all_ok(&Vec::from_iter(later.replace("TOP", &top).split("; ")));
        ann.ok(&format!("undo {top}/key --before {deletion} --yes"));
        assert_eq!(ann.ok(&format!("getAcl {top}/key")), expected, "{later}");
    }
}

#[test]
fn znode_does_not_come_back_for_users_who_have_all_lost_access() {
    let Shop { ann, operator, .. } = &Shop::start();
    operator.all_ok(&["protect /team jwt:local/bob:cdrwa", "put /team/key secret", "deleteall /team --yes"]);
    let deletion = ann.last_zxid();
    operator.ok("protect /team jwt:local/eve:cdrwa");
    let undo = format!("undo /team --before {deletion} --yes");
    check(operator.run(&undo), 1, "all owners of /team/key have lost their access");
    operator.ok(&format!("{undo} --keep-owners"));
    assert_eq!(operator.ok("getAcl /team/key").trim(), "jwt:local/bob:cdrwa");
}

#[test]
fn znode_whose_owners_were_replaced_goes_to_nobody_else_and_keeps_an_owner() {
    let Shop { server, files, .. } = &Shop::start();
    let ann = &Terminal::with_token(server, files, "ann --tenant shop --role team");
    let admin = &Terminal::with_token(server, files, "tom --tenant shop --scope znode:read,znode:write,tenant:admin");
    let own = "jwt:local/ann:cdrwa";
    let served = "jwt:local/ann:cdrwa,jwt:local/web:r";
    let shared = "jwt:local/ann:cdrwa,jwt:local/web:r,jwt:local/bob:r";
    // The ACL of the znode, that of its parent after the deletion, and the one that the znode comes back with.
    let cases = [
        (own, "role:local/team:cdrwa", own),
        (own, "role:local/team:cdrwa,jwt:local/web:r,world:anyone:r", own),
        (shared, "role:local/team:cdrwa,jwt:local/web:r", served),
    ];
    for (number, (acl, later, expected)) in cases.into_iter().enumerate() {
        let key = format!("/{number}/key");
        ann.all_ok(&[&format!("create /{number} x {shared}"), &format!("create {key} secret {acl}")]);
        ann.ok(&format!("delete {key}"));
        let undo = format!("undo {key} --before {} --yes", ann.last_zxid());
        ann.ok(&format!("setAcl /{number} {later}"));
        // Only ann's own token shows that she has the role.
        check(admin.run(&undo), 1, "add --keep-owners");
        for (user, option) in [(ann, ""), (admin, "--keep-owners")] {
            user.ok(&format!("{undo} {option}"));
            assert_eq!(Vec::from_iter(ann.ok(&format!("getAcl {key}")).lines()).join(","), expected, "{later}");
            ann.ok(&format!("delete {key}"));
        }
    }
}

#[test]
fn earlier_value_goes_to_no_later_reader_and_keeps_an_owner() {
    let Shop { server, files, .. } = &Shop::start();
    let ann = &Terminal::with_token(server, files, "ann --tenant shop --role team");
    let admin = &Terminal::with_token(server, files, "tom --tenant shop --scope znode:read,znode:write,tenant:admin");
    let cases =
        ["jwt:local/ann:cdrwa,jwt:local/web:r", "role:local/team:cdrwa", "role:local/team:cdrwa,world:anyone:r"];
    for (number, later) in cases.into_iter().enumerate() {
        let key = format!("/{number}");
        ann.all_ok(&[
            &format!("create {key} secret jwt:local/ann:cdrwa,jwt:local/bob:cdw"),
            &format!("set {key} plain"),
        ]);
        let undo = format!("undo {key} --before {}", ann.last_zxid());
        ann.all_ok(&[&format!("setAcl {key} {later}"), &format!("delete {key}")]);
        if later.starts_with("role") {
            check(admin.run(&format!("{undo} --dry-run")), 1, "add --keep-owners");
        }
        ann.ok(&format!("{undo} --yes"));
        assert_eq!(ann.ok(&format!("getAcl {key}")).trim(), "jwt:local/ann:cdrwa", "{later}");
    }
}

#[test]
fn user_who_came_after_the_earlier_state_and_has_left_gets_nothing_back() {
    let Shop { ann, .. } = &Shop::start();
    let own = "jwt:local/ann:cdrwa";
    let cases = [
        format!("protect TOP {own},jwt:local/dave:r; deleteall TOP/dir --yes; access remove TOP jwt:local/dave"),
        format!("protect TOP {own},jwt:local/dave:r; delete TOP/dir/key; access remove TOP jwt:local/dave"),
    ];
    for (number, (later, undone)) in cases.iter().flat_map(|it| [(it, ""), (it, "/dir"), (it, "/dir/key")]).enumerate()
    {
        let top = format!("/{number}");
        ann.ok(&format!("put {top}/dir/key secret"));
        let start = ann.last_zxid();
        ann.all_ok(&Vec::from_iter(later.replace("TOP", &top).split("; ")));
        ann.ok(&format!("undo {top}{undone} --at {start} --yes"));
        for path in ["dir", "dir/key"] {
            assert_eq!(ann.ok(&format!("getAcl {top}/{path}")).trim(), own, "{path} after {later}, for {undone}");
        }
    }
}

#[test]
fn grant_on_the_parent_that_was_taken_back_changes_no_owner_and_no_reader() {
    let Shop { server, files, .. } = &Shop::start();
    let admin = &Terminal::with_token(server, files, "tom --tenant shop --scope znode:read,znode:write,tenant:admin");
    let named = |text: &str| text.replace("ann", "jwt:local/ann:cdrwa").replace('@', "jwt:local/");
    // The ACL of the znode, later ones of the znode and of its parent, and the one that the znode comes back with.
    let cases = [
        ("ann", "@dave:cdrwa", "@dave:cdrwa", "ann"),
        ("ann", "@dave:cdrwa", "ann", "@dave:cdrwa"),
        ("ann,@dave:rw,@eve:r", "ann,@dave:rw", "ann,@dave:cdrwa", "ann,@dave:rw"),
        ("ann,@bob:r", "ann,@dave:r", "ann,@dave:r", "ann"),
        ("world:anyone:cdrwa", "@dave:cdrwa", "@dave:cdrwa", "ann"),
        (
            "@dave:cdrwa,@eve:w,world:anyone:r",
            "@dave:cdrwa,world:anyone:r",
            "@dave:cdrwa",
            "@dave:cdrwa,world:anyone:r",
        ),
        ("@dave:cdrwa,world:anyone:r", "@dave:cdrwa,@web:rw,@eve:r", "@dave:cdrwa,@eve:r", "@dave:cdrwa,@web:r"),
    ];
    for (number, (acl, later, parents_later, expected)) in cases.into_iter().enumerate() {
        let run = |commands: &str| admin.all_ok(&Vec::from_iter(named(commands).split("; ")));
        let key = format!("/{number}/key");
        run(&format!("create /{number} x ann; create {key} secret {acl}"));
        let start = admin.last_zxid();
        run(&format!("setAcl {key} {later}; setAcl /{number} {parents_later}; delete {key}; setAcl /{number} ann"));
        admin.ok(&format!("undo /{number} --at {start} --yes"));
        assert_eq!(Vec::from_iter(admin.ok(&format!("getAcl {key}")).lines()).join(","), named(expected), "{number}");
    }
}

#[test]
fn later_acls_lock_nobody_out_who_was_not_removed() {
    let Shop { server, files, ann, bob, .. } = &Shop::start();
    let admin = &Terminal::with_token(server, files, "tom --tenant shop --scope znode:read,znode:write,tenant:admin");
    let run = |commands: &str| {
        let commands = commands.replace("ANN", "jwt:local/ann:cdrwa").replace("BOB", "jwt:local/bob:cdrwa");
        admin.all_ok(&Vec::from_iter(commands.split("; ")));
        admin.last_zxid()
    };
    // The private parent comes back without bob, which does not remove him from its child.
    let start = run("create /team; create /team/dir x ANN; create /team/dir/key v world:anyone:cdrwa");
    run("protect /team/dir ANN,BOB --yes; deleteall /team/dir --yes");
    ann.ok(&format!("undo /team --at {start} --yes"));
    bob.ok("get /team/dir/key");

    // She could not read the top at the time of the deletion.
    let start = run("create /lent x ANN; create /lent/dir x ANN; create /lent/dir/key secret ANN,BOB");
    run("setAcl /lent/dir/key ANN; setAcl /lent BOB; delete /lent/dir/key; setAcl /lent ANN");
    ann.ok(&format!("undo /lent --at {start} --yes"));
    check(bob.run("get /lent/dir/key"), 5, "");

    // Its successor was handed back.
    let start = run("create /key secret ANN");
    run("setAcl /key BOB; delete /key; create /key new BOB; setAcl /key ANN; delete /key");
    admin.ok(&format!("undo /key --at {start} --yes --keep-owners"));
    assert_eq!(values(ann, ["/key"]), ["secret"]);

    let start = run("create /box x ANN; create /box/key v");
    run("setAcl /box/key ANN; delete /box/key; setAcl /box world:anyone:cdrw");
    check(ann.run(&format!("undo /box --at {start} --yes")), 1, "add --keep-owners");
}

#[test]
fn public_znode_comes_back_for_those_whom_its_parent_still_names() {
    let Shop { server, files, .. } = &Shop::start();
    let admin = &Terminal::with_token(server, files, "tom --tenant shop --scope znode:read,znode:write,tenant:admin");
    // The earlier ACL of the znode, the later commands, and the ACL with which it comes back.
    let cases = [
        ("ALL:cdrwa", "access add KEY @eve:cdrwa; delete KEY; protect TOP ANN,BOB --yes", "ANN,BOB"),
        ("ALL:cdrwa", "protect KEY ANN --yes; delete KEY; protect TOP ANN,BOB --yes", "ANN,subtree:protected:"),
        (
            "ALL:cdrwa",
            "protect TOP ANN,BOB,ALL:r --yes; setAcl KEY ANN,@web:rw; delete KEY; access remove TOP ALL",
            "ANN,@web:rw",
        ),
        ("ALL:r,subtree:protected:", "delete KEY; setAcl TOP ANN", "ANN,subtree:protected:"),
        ("BOB,ALL:cdrwa", "delete KEY; protect TOP ANN,ALL:r --yes", "BOB,ALL:r,ANN"),
        ("ANN,ALL:r", "delete KEY; protect TOP ANN,@bob:r --yes", "ANN,@bob:r"),
        ("ANN,BOB,ALL:r", "setAcl KEY ANN,ALL:r; delete KEY; setAcl TOP ANN", "ANN"),
        ("ANN,@bob:r,ALL:r", "setAcl KEY ANN,ALL:r; delete KEY", "ANN,ALL:r"),
        ("ANN,@bob:r,ALL:r", "delete KEY; create KEY w; delete KEY", "ANN,@bob:r,ALL:r"),
    ];
    for (number, (acl, later, expected)) in cases.into_iter().enumerate() {
        let run = |commands: &str| {
            let commands = commands.replace("KEY", "TOP/key").replace("TOP", &format!("/{number}"));
            let commands = commands.replace("ANN", "@ann:cdrwa").replace("BOB", "@bob:cdrwa");
            let commands = commands.replace('@', "jwt:local/").replace("ALL", "world:anyone");
            admin.all_ok(&Vec::from_iter(commands.split("; ")));
        };
        run(&format!("create TOP; create KEY v {acl}; create TOP.expected x {expected}"));
        run(&format!("{later}; undo TOP --at {} --yes", admin.last_zxid()));
        let acl_of = |suffix: &str| admin.ok(&format!("getAcl /{number}{suffix}"));
        assert_eq!(acl_of("/key"), acl_of(".expected"), "{later}");
    }
}

#[test]
fn closed_parent_gives_a_znode_no_more_than_the_public_had_and_no_masked_digest() {
    let Shop { server, files, ann, .. } = &Shop::start();
    let admin = &Terminal::with_token(server, files, "tom --tenant shop --scope znode:read,znode:write,tenant:admin");
    let named = |text: &str| {
        let text =
            text.replace("TEAM", "DIGEST:cdrwa,@ann:cdrw").replace("DIGEST", "digest:adm:2jmj7l5rSw0yVb/vlWAYkK/YBwk=");
        text.replace('@', "jwt:local/").replace("ALL", "world:anyone")
    };
    // The earlier ACL of the parent and of the znode, what closes the parent, and the ACL that the znode gets.
    let cases = [
        ("@ann:cdrwa,ALL:r", "setAcl TOP @ann:cdrwa,@bob:cdrwa", Some("@ann:cdrwa,@bob:r")),
        ("ALL:cdrwa", "protect TOP TEAM --yes", Some("TEAM")),
        ("ALL:cdrwa", "setAcl TOP DIGEST:r,@ann:cdrw,@bob:cdrwa", Some("@ann:cdrw,@bob:cdrwa")),
        ("ALL:cdrwa", "setAcl TOP TEAM", None),
    ];
    for (number, (acl, later, expected)) in cases.into_iter().enumerate() {
        let run = |commands: &str| admin.ok(&named(commands).replace("TOP", &format!("/{number}")));
        for path in ["TOP", "TOP/dir", "TOP/dir/key"] {
            run(&format!("create {path} v {acl}"));
        }
        let undo = format!("undo /{number} --at {} --yes", admin.last_zxid());
        run("deleteall TOP/dir --yes");
        run(later);
        let Some(expected) = expected else {
            check(ann.run(&undo), 5, "also on its parent");
            continue;
        };
        ann.ok(&undo);
        assert_eq!(Vec::from_iter(run("getAcl TOP/dir/key").lines()).join(","), named(expected), "{later}");
    }

    // The protection begins above the chroot, and gets a further user after the deletion.
    admin.ok("put /top/dir/key v");
    let start = admin.last_zxid();
    admin.all_ok(&[&named("protect /top TEAM --yes"), "delete /top/dir/key", &named("access add /top @eve:r")]);
    ann.ok(&format!("--chroot /top/dir undo / --at {start} --yes"));
    let inherited = admin.ok("getAcl /top/dir");
    assert_eq!(admin.ok("getAcl /top/dir/key"), inherited);
    admin.ok("deleteall /top/dir --yes");
    ann.ok(&format!("--chroot /top/dir undo / --at {start} --yes"));
    assert_eq!(admin.ok("getAcl /top/dir/key"), inherited);
    admin.ok("deleteall /top/dir --yes");
    check(ann.run(&format!("--chroot /top/dir/key undo / --at {start} --yes")), 3, "parent /top/dir does not exist");

    // A part that was opened on purpose inherits nothing.
    admin.ok("create /top/open v world:anyone:cdrwa");
    let start = admin.last_zxid();
    admin.all_ok(&[&named("setAcl /top/open @bob:cdrwa,DIGEST:w,ALL:r"), "delete /top/open"]);
    check(ann.run(&format!("undo /top/open --at {start} --yes")), 0, "without passwords that you may not see");
    assert_eq!(admin.ok("getAcl /top/open"), named("@bob:cdrwa\nALL:r\n"));
}

#[test]
fn open_znode_does_not_inherit_digests_together_with_a_user_whom_it_had_lost() {
    let Shop { server, files, ann, bob, .. } = &Shop::start();
    let admin = &Terminal::with_token(server, files, "tom --tenant shop --scope znode:read,znode:write,tenant:admin");
    let team = "digest:adm:2jmj7l5rSw0yVb/vlWAYkK/YBwk=:r,jwt:local/ann:cdrw,jwt:local/eve:cdrwa";
    // What happens after a protection for the team and for bob, and ann's undo.
    let cases = [
        ("access remove KEY BOB; delete KEY", "undo TOP"),
        ("access remove DIR BOB; deleteall DIR --yes", "undo TOP"),
        ("access remove DIR BOB; deleteall DIR --yes", "--chroot DIR undo /"),
        ("access remove DIR BOB; deleteall DIR --yes; create DIR v", "undo KEY"),
        ("protect DIR TEAM --yes; deleteall DIR --yes", "undo TOP"),
        ("delete KEY; create KEY v; access remove KEY BOB; delete KEY", "undo TOP"),
        (
            "access remove TOP BOB; delete KEY; access add TOP BOB:r; create KEY v; access remove KEY BOB; delete KEY",
            "undo TOP",
        ),
    ];
    for (number, (later, undo)) in cases.into_iter().enumerate() {
        let named = |text: &str| {
            let text = text.replace("KEY", "DIR/key").replace("DIR", "TOP/dir").replace("TOP", &format!("/{number}"));
            text.replace("TEAM", team).replace("BOB", "jwt:local/bob")
        };
        admin.ok(&named("put KEY secret"));
        let start = admin.last_zxid();
        admin.ok(&named("protect TOP TEAM,BOB:r --yes"));
        for command in later.split("; ") {
            admin.ok(&named(command));
        }
        check(ann.run(&named(&format!("{undo} --at {start} --yes"))), 0, "without passwords that you may not see");
        assert_eq!(ann.ok(&named("get KEY")).trim_end(), "secret");
        assert_eq!(bob.run(&named("get KEY")).code, 5, "{later}");
    }
}

#[test]
fn open_znode_inherits_digests_if_nobody_has_lost_access_to_it() {
    let Shop { server, files, ann, .. } = &Shop::start();
    let admin = &Terminal::with_token(server, files, "tom --tenant shop --scope znode:read,znode:write,tenant:admin");
    let team = "digest:adm:2jmj7l5rSw0yVb/vlWAYkK/YBwk=:cdrwa,jwt:local/ann:cdrw";
    // What happens after a protection for the team, and ann's undo.
    let cases = [
        ("deleteall DIR --yes; access add TOP jwt:local/eve:r", "--chroot DIR undo /"),
        ("deleteall DIR --yes; create DIR v; access add TOP jwt:local/eve:r", "undo KEY"),
        ("protect DIR TEAM --yes; deleteall DIR --yes", "undo TOP"),
        ("deleteall DIR --yes; create DIR v", "undo TOP"),
        ("delete KEY; create KEY v; access add TOP jwt:local/eve:r", "undo TOP"),
        ("deleteall DIR --yes; create DIR v; access add DIR jwt:local/eve:r", "undo TOP"),
        ("deleteall DIR --yes; put KEY v; access add DIR jwt:local/eve:r", "undo TOP"),
        ("deleteall DIR --yes; put KEY v; access add DIR jwt:local/eve:r", "--chroot DIR undo /"),
    ];
    for (number, (later, undo)) in cases.into_iter().enumerate() {
        let named = |text: &str| {
            let text = text.replace("KEY", "DIR/key").replace("DIR", "TOP/dir");
            text.replace("TOP", &format!("/{number}")).replace("TEAM", team)
        };
        admin.ok(&named("put KEY secret"));
        let start = admin.last_zxid();
        admin.ok(&named("protect TOP TEAM --yes"));
        for command in later.split("; ") {
            admin.ok(&named(command));
        }
        ann.ok(&named(&format!("{undo} --at {start} --yes")));
        assert_eq!(ann.ok(&named("get KEY")).trim_end(), "secret");
        let inherited = admin.ok(&named("getAcl DIR")).replace("subtree:protected:\n", "");
        assert!(inherited.contains("digest:adm:"), "{later}");
        assert_eq!(admin.ok(&named("getAcl KEY")), inherited, "{later}");
    }
}

#[test]
fn new_parent_makes_no_newcomer_of_one_who_has_lost_a_public_value() {
    let Shop { ann, .. } = &Shop::start();
    let cases = [
        "protect DIR ANN --yes; deleteall DIR --yes; create -p KEY x world:anyone:cdrwa",
        "protect DIR ANN --yes; deleteall DIR --yes; create -p KEY x world:anyone:cdrwa; setAcl DIR ANN,BOB; setAcl KEY ANN,BOB",
        "protect TOP ANN,BOB --yes; access remove DIR jwt:local/bob; deleteall DIR --yes; put KEY x; \
         access add DIR jwt:local/eve:r",
        "protect DIR ANN,BOB --yes; access remove DIR jwt:local/bob; deleteall DIR --yes; create DIR v ANN,BOB; \
         create KEY x ANN,BOB",
    ];
    for (number, later) in cases.into_iter().enumerate() {
        let named = |text: &str| {
            let text = text.replace("KEY", "DIR/key").replace("DIR", "TOP/dir").replace("TOP", &format!("/{number}"));
            text.replace("ANN", "jwt:local/ann:cdrwa").replace("BOB", "jwt:local/bob:r")
        };
        ann.ok(&named("put KEY secret"));
        let start = ann.last_zxid();
        ann.ok(&named("setAcl TOP ANN"));
        for command in later.split("; ") {
            ann.ok(&named(command));
        }
        check(ann.run(&named(&format!("undo TOP --at {start} --yes"))), 1, "would show the earlier content");
    }
}

#[test]
fn new_ancestor_that_the_caller_may_only_administer_prevents_no_undo() {
    let Shop { ann, .. } = &Shop::start();
    ann.ok("put /dir/key right");
    let start = ann.last_zxid();
    ann.all_ok(&["deleteall /dir --yes", "put /dir/key wrong", "setAcl /dir jwt:local/ann:a"]);
    ann.ok(&format!("undo /dir/key --at {start} --yes"));
    assert_eq!(ann.ok("get /dir/key").trim_end(), "right");
}

#[test]
fn value_goes_back_into_a_new_znode_unless_it_was_hidden_from_its_readers() {
    let Shop { server, files, ann, .. } = &Shop::start();
    let admin = &Terminal::with_token(server, files, "tom --tenant shop --scope znode:read,znode:write,tenant:admin");
    let own = "jwt:local/ann:cdrwa";
    let open = "world:anyone:cdrwa";
    let cases = [
        (own, "set KEY other; setAcl KEY role:local/team:cdrwa".to_owned(), 0),
        (own, "protect KEY".to_owned(), 0),
        (open, format!("set KEY other; setAcl KEY {own}"), 0),
        (open, format!("setAcl KEY {own}"), 1),
    ];
    for (number, (acl, later, status)) in cases.into_iter().enumerate() {
        let key = format!("/{number}");
        ann.ok(&format!("create {key} good {acl}"));
        let undo = format!("undo {key} --at {} --yes", ann.last_zxid());
        ann.all_ok(&Vec::from_iter(later.replace("KEY", &key).split("; ")));
        ann.all_ok(&[&format!("delete {key}"), &format!("create {key} new {acl}")]);
        check(admin.run(&undo), status, if status == 0 { "1 updated" } else { "was private at that point or later" });
    }
}

#[tokio::test]
async fn each_znode_gets_the_acl_that_was_set_just_before_its_deletion() {
    let Shop { server, ann, .. } = &Shop::start();
    let client = Client::builder().addresses([server.address("grpc")]).token(&ann.token).build();
    let own: Acl = "jwt:local/ann:cdrwa".parse().unwrap();
    let paths = Vec::from_iter((0..40).map(|number| format!("/app/{number}")));
    ann.ok("create /app");
    for path in &paths {
        client.create(path, "secret").await.unwrap();
    }
    let start = ann.last_zxid();
    for path in &paths {
        client.set_acl(path, own.clone()).await.unwrap();
        client.delete(path).await.unwrap();
    }
    check(ann.run(&format!("undo /app --at {start} --yes")), 0, "40 created");
    for path in &paths {
        assert_eq!(client.acl(path).await.unwrap().acl, own, "{path}");
    }
}

#[test]
fn each_znode_of_several_transactions_comes_from_its_own_time() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["protect /team", "put /team/color blue", "put /team/key secret", "set /team/color red"]);
    let first = ann.last_zxid();
    ann.all_ok(&["access add /team jwt:local/bob:r", "delete /team/key"]);
    let second = ann.last_zxid();
    ann.all_ok(&["access remove /team jwt:local/bob", &format!("undo /team --only {first},{second} --yes")]);
    assert_eq!(values(ann, ["/team/color", "/team/key"]), ["blue", "secret"]);
    check(bob.run("get /team/key"), 5, "");

    ann.all_ok(&["put /app old", "put /app/key 1", "delete /app/key"]);
    let first = ann.last_zxid();
    bob.ok("set /app new");
    ann.ok("delete /app");
    let undo = format!("undo /app/key --only {first},{} --yes", ann.last_zxid());
    ann.ok(&undo);
    assert_eq!(values(ann, ["/app", "/app/key"]), ["new", "1"]);
    check(ann.run(&undo), 0, "nothing to undo");

    // A library creates the parent again, and the server removes it.
    ann.all_ok(&["put /team config", "deleteall /team --yes"]);
    let deletion = ann.last_zxid();
    bob.all_ok(&["create -c /team", "delete /team"]);
    ann.ok(&format!("undo /team/key --only {deletion} --yes"));
    assert_eq!(values(ann, ["/team", "/team/key"]), ["config", "secret"]);
    check(bob.run("create /team/own"), 5, "");
}

#[test]
fn container_with_a_value_and_a_deleted_ancestor_are_conflicts() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["put /app/key anns", "put /app/dir/key 1", "delete /app/key"]);
    let first = ann.last_zxid();
    ann.ok("delete /app/dir/key");
    let second = ann.last_zxid();
    bob.ok("create -c /app/key bobs");
    let creation = ann.last_zxid();
    bob.all_ok(&["create /app/key/child", "delete /app/dir"]);
    let third = ann.last_zxid();
    check(ann.run(&format!("undo /app --only {first} --yes")), 4, "1 znode since:\n  /app/key zxid=");
    check(ann.run(&format!("undo /app --only {first},{creation} --yes")), 0, "1 updated");
    let output = ann.run(&format!("undo /app/dir/key --only {second} --yes"));
    assert!(!output.stderr.contains("--exclude"), "{output:?}");
    check(output, 4, &format!("  /app/dir zxid={third}"));
    check(ann.run(&format!("undo /app/dir/key --only {second},{third} --yes")), 0, "2 created");
}

#[test]
fn undo_warns_or_refuses_where_it_may_not_do_what_the_user_means() {
    let Shop { ann, bob, .. } = &Shop::start();
    ann.all_ok(&["put /app/a 1", "put /app/b 1", "delete /app/a", "delete /app/b"]);
    let start = ann.last_zxid();
    for option in ["--before", "--only"] {
        let hint = format!("has deleted znodes here, too: to undo it, pass its zxid to {option}");
        check(ann.run(&format!("undo /app {option} {start} --dry-run")), 0, &hint);
    }
    check(ann.run(&format!("undo /app --at {start} --exclude ./a")), 2, "no such znode");
    check(ann.run("undo /app --before 1m --author jwt:local/ann"), 2, "use --before 20");

    ann.all_ok(&["create /app/bad", "undo /app --yes"]);
    let output = ann.run("undo /app --dry-run");
    assert!(!output.stderr.contains("warning"), "{output:?}");
    check(output, 0, "this brings back what transaction");

    ann.ok("create /app/dir");
    bob.ok("create /app/dir/key");
    ann.ok("delete /app/dir/key");
    check(ann.run(&format!("undo /app --at {start} --author jwt:local/ann --yes")), 0, "1 created, 0 updated, 0 del");
}

#[tokio::test]
async fn secret_that_is_replaced_while_its_znode_opens_stays_secret() {
    let Shop { server, ann, bob, .. } = &Shop::start();
    let client_of = |it: &Terminal| Client::builder().addresses([server.address("grpc")]).token(&it.token).build();
    ann.all_ok(&["create /app", "create /app/set secret auth::cdrwa", "create /app/deleted secret auth::cdrwa"]);
    let start = client_of(ann).sync().await.unwrap().zxid;
    let watch = |it| client_of(it).watch("/app").kind(WatchKind::Recursive).with_previous_data();
    let mut live = [ann, bob].map(|it| watch(it).start());
    for watch in &mut live {
        watch.next().await.unwrap().unwrap();
    }
    let owner = client_of(ann);
    let opened =
        owner.multi().add(owner.set_acl("/app/set", Acl::open())).add(owner.set_acl("/app/deleted", Acl::open()));
    opened.add(owner.set("/app/set", "public")).add(owner.delete("/app/deleted")).await.unwrap().into_result().unwrap();

    for line in
        ["history -R /app".to_owned(), format!("history -R /app --since {start}"), "history /app/deleted".to_owned()]
    {
        assert!(ann.ok(&line).contains("previous=\"secret\""));
        let listed = bob.ok(&line);
        assert!(listed.contains("deleted") && !listed.contains("secret"), "{listed}");
    }
    let [of_ann, of_bob] = &mut live;
    assert!(format!("{:?}", of_ann.next().await).contains("secret"));
    while let Some(Ok(item)) = of_bob.next().await {
        assert!(!format!("{item:?}").contains("secret"), "{item:?}");
        if !matches!(item, WatchEvent::Progress { .. }) {
            break;
        }
    }
}

#[tokio::test]
async fn unix_time_is_not_taken_for_a_zxid() {
    let server = Server::start();
    let it = Terminal::of(&server);
    it.ok("create /app");
    for line in ["export / --at", "tree / --at", "tree / --before", "undo /app --only", "history /app --since"] {
        check(it.run(&format!("{line} 1800000000")), 2, "before the first transaction");
    }
    for query in ["at=1800000000", "at=1800000000&from_disk=true"] {
        assert_eq!(server.rest().get(&format!("/v1/tree/?{query}")).await.unwrap().status, 400);
    }
}
