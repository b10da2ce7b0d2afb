//! Commands that write: `create`, `set`, `delete`, `deleteall` and `setAcl`.

use futures_util::future::try_join_all;
use http::Method;
use quorate_client::{Acl, Client};
use quorate_tests::harness::{Server, WAIT_MAX};
use serde_json::json;

use super::Cli;

#[test]
fn create_supports_persistent_sequential_container_and_ttl_znodes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    assert_eq!(cli.run_ok(&["create", "/app"]), "/app\n");
    assert_eq!(cli.run_ok(&["create", "-s", "/app/job-", "first"]), "/app/job-0000000000\n");
    assert_eq!(cli.run_ok(&["create", "-s", "/app/job-", "second"]), "/app/job-0000000001\n");
    assert_eq!(cli.run_ok(&["create", "-c", "/app/container"]), "/app/container\n");
    assert_eq!(cli.run_ok(&["create", "-t", "1h", "/app/hour"]), "/app/hour\n");
    assert_eq!(cli.run_ok(&["create", "/app/secret", "x", "world:anyone:r"]), "/app/secret\n");
    assert_eq!(cli.run_ok(&["getAcl", "/app/secret"]), "world:anyone:r\n");
    let created = cli.json(&["create", "-p", "/far/down/here", "data"]);
    assert_eq!((&created["path"], &created["stat"]["data_length"]), (&json!("/far/down/here"), &json!(4)));
    // An export has the mode of each znode.
    let export = cli.run_ok(&["export", "/app"]);
    let mode = |path: &str| {
        let mut lines = export.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
        let znode = lines.find(|line| line["path"] == path && line.get("mode").is_some());
        let znode = znode.unwrap_or_else(|| panic!("no {path} in {export}"));
        (znode["mode"].as_str().unwrap().to_owned(), znode["ttl_ms"].as_u64())
    };
    assert_eq!(mode("/app/job-0000000000"), ("persistent".to_owned(), None));
    assert_eq!(mode("/app/container"), ("container".to_owned(), None));
    assert_eq!(mode("/app/hour"), ("ttl".to_owned(), Some(3_600_000)));
}

#[test]
fn ephemeral_znode_exists_until_its_command_is_terminated() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let mut creating = cli.start(&["create", "-e", "/leader", "host-1"]);
    assert_eq!(creating.next_line(), "/leader");
    assert_eq!(cli.run_ok(&["get", "/leader"]), "host-1");
    assert!(cli.run_ok(&["tree", "/"]).contains("leader (ephemeral)\n"));
    creating.terminate();
    let ended = creating.wait();
    assert_eq!((ended.code, ended.stderr.as_str()), (0, "/leader exists until this command is interrupted\n"));
    cli.run_failing(&["get", "/leader"], 3, "quorate: /leader: there is no such znode\n");
}

#[test]
fn data_is_read_from_arguments_files_and_standard_input() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), b"line\nline\n").unwrap();
    let path = file.path().to_str().unwrap();
    cli.run_ok(&["create", "/file", "--file", path]);
    assert_eq!(cli.run_ok(&["get", "/file"]), "line\nline\n");
    assert_eq!(cli.run_with(&["set", "/file", "-"], b"piped").code, 0);
    assert_eq!(cli.run_ok(&["get", "/file"]), "piped");
    assert_eq!(cli.run_with(&["set", "-b", "/file", "-"], b"aGk=\n").code, 0);
    assert_eq!(cli.run_ok(&["get", "/file"]), "hi");
    cli.run_ok(&["set", "/file", "-1"]);
    assert_eq!(cli.run_ok(&["get", "/file"]), "-1", "the negative number was not stored as data");
    cli.run_ok(&["set", "/file", "--null"]);
    assert_eq!(cli.json(&["get", "/file"])["data"], json!(null));
    cli.run_failing(
        &["set", "/file", "-b", "?"],
        2,
        "quorate: the data is not valid base64: Invalid symbol 63, offset 0.\n",
    );
    let missing = "quorate: cannot read /nowhere: No such file or directory (os error 2)\n";
    cli.run_failing(&["set", "/file", "-f", "/nowhere"], 1, missing);
    cli.run_failing(&["set", "/file"], 2, "quorate: no data is given: use an argument, `-`, --file or --null\n");
}

#[test]
fn history_tells_a_write_of_the_same_value_from_a_change() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_lines(&["create /a x", "set /a x", "set /a y"]);
    let history = cli.run(&["history", "-R", "/a"]).stdout;
    let changed: Vec<_> = history.lines().filter_map(|line| line.strip_prefix("  changed /a ")).collect();
    assert_eq!(changed, [r#"version=2 data="y" previous="x""#, "version=1 (version only)"]);
}

#[test]
fn set_and_delete_check_preconditions() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let created = cli.json(&["set", "/a", "1", "--upsert"]);
    assert_eq!((&created["created"], &created["stat"]["version"]), (&json!(true), &json!(0)));
    let changed = cli.json(&["set", "/a", "2", "-v", "0"]);
    assert_eq!((&changed["created"], &changed["stat"]["version"]), (&json!(false), &json!(1)));
    assert!(cli.run_ok(&["set", "-s", "/a", "3"]).contains("\ndataVersion = 2\n"));
    // -1 accepts any version.
    assert_eq!(cli.run_ok(&["set", "/a", "4", "-v", "-1"]), "");

    let mismatch =
        "quorate: /a: expected version 0, found 3\n  the version does not match: read it again before you retry\n";
    cli.run_failing(&["set", "/a", "5", "-v", "0"], 4, mismatch);
    cli.run_failing(&["delete", "/a", "-v", "0"], 4, mismatch);
    let mzxid = cli.json(&["stat", "/a"])["stat"]["mzxid"].as_str().unwrap().to_owned();
    let stale = cli.run(&["set", "/a", "5", "--if-mzxid", "0x1"]);
    assert_eq!(stale.code, 4, "{stale:?}");
    cli.run_ok(&["set", "/a", "5", "--if-mzxid", &mzxid]);
    assert_eq!(cli.run_ok(&["get", "/a"]), "5");
    assert_eq!(cli.json(&["delete", "/a", "-v", "4"]), json!({"path": "/a", "deleted": 1}));
    cli.run_failing(&["delete", "/a"], 3, "quorate: /a: there is no such znode\n");
}

#[test]
fn deleteall_needs_confirmation_and_can_delete_in_batches() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let create_subtree = || cli.run_lines(&["create -p /big/0/x", "create -p /big/1/x", "create -p /big/2/x"]);
    create_subtree();
    let unconfirmed = "quorate: deleting /big and its 6 descendants needs --yes: standard input is not a terminal\n";
    cli.run_failing(&["deleteall", "/big"], 2, unconfirmed);
    assert_eq!(cli.run_ok(&["ls", "/big"]), "0\n1\n2\n", "znodes were deleted without a confirmation");
    let deleted = cli.run(&["deleteall", "/big", "--yes"]);
    assert_eq!((deleted.code, deleted.stdout.as_str(), deleted.stderr.as_str()), (0, "", "7 znodes deleted\n"));
    create_subtree();
    // `rmr` is another name of `deleteall`.
    assert_eq!(cli.json(&["rmr", "/big", "-y", "-b", "2"]), json!({"path": "/big", "deleted": 7}));
    cli.run_failing(&["deleteall", "/big", "-y"], 3, "quorate: /big: there is no such znode\n");
}

#[tokio::test]
async fn deleteall_uses_batches_if_the_acls_do_not_fit_into_one_txn() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
    // With the longer ACL, a batch of the usual size is too large as well.
    for (entries, znodes) in [(11, 5_000), (60, 1_200)] {
        let others = (1..entries).map(|number| format!(",digest:user{number}:{}:r", "x".repeat(28)));
        let acl: Acl = format!("world:anyone:cdrwa{}", others.collect::<String>()).parse().unwrap();
        client.create("/big", "").acl(acl.clone()).await.unwrap();
        let create = |number| client.create(format!("/big/{number}"), "").acl(acl.clone()).into_future();
        try_join_all((1..znodes).map(create)).await.unwrap();

        let refused = server.rest().send(Method::DELETE, "/v1/znodes/big?recursive=true", &[], "").await.unwrap();
        assert_eq!(refused.reason(), "TOO_LARGE");
        assert!(refused.json()["detail"].as_str().unwrap().ends_with("delete parts of it first"), "{refused:?}");
        let output = cli.run(&["deleteall", "/big", "--yes"]);
        let expected = format!("the subtree does not fit into one txn, so it needs batches\n{znodes} znodes deleted\n");
        assert_eq!((output.code, output.stderr), (0, expected));
    }
}

#[test]
fn stopped_deleteall_counts_deleted_znodes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let creates = ["create -p /big/a", "create -p /big/locked/x", "create -p /big/z"];
    cli.run_lines(&[&creates[..], &["setAcl /big/locked world:anyone:ra"]].concat());
    let summary = "stopped: 1 znode deleted; to continue, resolve the error and repeat the command\nquorate: ";
    let stopped = cli.run(&["deleteall", "/big", "-y", "-b", "1"]);
    assert_eq!((stopped.code, stopped.stderr.starts_with(summary)), (5, true), "{stopped:?}");
    let stopped = cli.run(&["--output", "json", "deleteall", "/big", "-y", "-b", "1"]);
    assert_eq!((stopped.code, stopped.stdout.trim_end()), (5, r#"{"path":"/big","deleted":0}"#), "{stopped:?}");
    cli.run_ok(&["setAcl", "/big/locked", "world:anyone:cdrwa"]);
    assert_eq!(cli.json(&["deleteall", "/big", "-y", "-b", "1"]), json!({"path": "/big", "deleted": 4}));
}

#[test]
fn commands_for_subtrees_report_unreadable_znodes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_lines(&["create -p /app/secret/key", "setAcl /app/secret world:anyone:cdwa"]);
    let changed = cli.run(&["setAcl", "-R", "/app", "world:anyone:cdrwa"]);
    let expected =
        "not changed, with all descendants, because you may not read them:\n  /app/secret\n1 znode changed\n";
    assert_eq!((changed.code, changed.stderr.starts_with(expected)), (1, true), "{changed:?}");
    let exported = cli.run(&["export", "/app", "--partial"]);
    let end = r#"{"end":{"znodes":1,"partial":true}}"#;
    assert_eq!((exported.code, exported.stdout.lines().last()), (0, Some(end)), "{exported:?}");
    assert!(exported.stderr.starts_with("left out, with all descendants: 1 znode that "), "{exported:?}");
    let refused = cli.run(&["deleteall", "/app", "-y", "-b", "1"]);
    assert_eq!((refused.code, refused.stderr.contains("1 znode that you may not read")), (1, true), "{refused:?}");
    assert_eq!(cli.run_ok(&["ls", "/app"]), "secret\n");
}

#[test]
fn set_acl_replaces_the_acl() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/a"]);
    assert_eq!(cli.run_ok(&["getAcl", "/a"]), "world:anyone:cdrwa\n");
    let changed = cli.json(&["setAcl", "/a", "world:anyone:ra,digest:u:hash:cdrwa", "-v", "0"]);
    assert_eq!(changed["stat"]["aversion"], json!(1));
    assert!(cli.run_ok(&["setAcl", "-s", "/a", "world:anyone:ra"]).contains("\naclVersion = 2\n"));
    let acl = cli.json(&["getAcl", "/a"]);
    assert_eq!(acl["acl"], json!([{"scheme": "world", "id": "anyone", "perms": "ra"}]));
    assert!(cli.run_ok(&["get-acl", "-s", "/a"]).starts_with("world:anyone:ra\ncZxid = "));
    assert_eq!(cli.run(&["setAcl", "/a", "world:anyone:r", "-v", "0"]).code, 4);
    assert_eq!(cli.run(&["setAcl", "/a", "world:anyone"]).code, 2);
    let refused = "quorate: the ACL of /a does not grant you WRITE\n  \
                   `getAcl` shows the ACL; clients with the permission ADMIN can change it\n";
    cli.run_failing(&["set", "/a", "x"], 5, refused);
}

#[test]
fn stopped_recursive_set_acl_counts_all_results() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_lines(&["create -p /app/a/x", "setAcl /app/a world:anyone:r"]);
    let stopped = "stopped: 2 of 3 ACLs set, 1 failed, first error at /app/a; \
                   to continue, resolve the error and repeat the command; \
                   until then, parents may have interim ACLs, which lock out former readers but not writers\n\
                   quorate: the ACL of /app/a does not grant you ADMIN\n  \
                   `quorate whoami` shows your identities. The super user can change any ACL: use --password-file \
                   with the file operator.password in the server's data directory, or a token with the scope super\n";
    cli.run_failing(&["setAcl", "-R", "/app", "world:anyone:ra"], 5, stopped);
    assert_eq!(cli.run_ok(&["getAcl", "/app/a/x"]), "world:anyone:ra\n");
    let stopped = cli.run(&["--output", "json", "setAcl", "-R", "/app", "world:anyone:ra"]);
    let document = r#"{"path":"/app","changed":2,"failed":1,"unknown":0,"first_failed":"/app/a"}"#;
    assert_eq!((stopped.code, stopped.stdout.trim_end()), (5, document), "{stopped:?}");
}

#[test]
fn recursive_set_acl_can_be_repeated() {
    let server = Server::start();
    let cli = Cli::of(&server);
    // The root, /zookeeper and /zookeeper/quota. Clients cannot change the ACL of /zookeeper/config.
    assert_eq!(cli.json(&["setAcl", "-R", "/", "world:anyone:cdrwa"]), json!({"path": "/", "changed": 3}));
    // This ACL does not grant ADMIN, so the server refuses to set it again. `setAcl -R` ignores the refusal, since the
    // znode has the requested ACL already.
    cli.run_lines(&["create -p /app/a/x", "setAcl /app/a/x world:anyone:r"]);
    let set = ["setAcl", "-R", "/app", "world:anyone:r"];
    assert_eq!(cli.json(&set), json!({"path": "/app", "changed": 2}));
    assert_eq!(cli.json(&set), json!({"path": "/app", "changed": 0}));
}
