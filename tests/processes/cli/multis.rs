//! `multi`: several changes in one txn, from arguments, files and standard input.

use quorate_tests::harness::Server;
use serde_json::{Value, json};

use super::{Cli, parse_zxid};

#[test]
fn multi_changes_znodes_in_one_txn_and_prints_each_result() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/old"]);
    let creates = ["check /new --absent", "create /new", "create /new/a 'two words'", "create -s /new/job- x"];
    let changes = ["set /new/a y -v 0", "setAcl /new/a world:anyone:cra", "delete /old"];
    let printed = cli.run_ok(&[&["multi"], &creates[..], &changes[..]].concat());
    let expected = "check /new\ncreate /new\ncreate /new/a\ncreate /new/job-0000000001\nset /new/a version=1\n\
                    setAcl /new/a aversion=1\ndelete /old\n";
    assert_eq!(printed, expected);
    assert_eq!(cli.run_ok(&["get", "/new/a"]), "y");

    let created = cli.json(&["multi", "create /b 1", "create /c 2"]);
    let results = created["results"].as_array().unwrap();
    let changes: Vec<_> = results.iter().map(|result| (&result["op"], &result["path"])).collect();
    assert_eq!(changes, [(&json!("create"), &json!("/b")), (&json!("create"), &json!("/c"))]);
    assert!(results.iter().all(|result| result["stat"]["czxid"] == created["zxid"]), "several txns: {created}");
    assert_eq!(parse_zxid(&cli.json(&["stat", "/b"])["stat"]["czxid"]), parse_zxid(&created["zxid"]));
}

#[test]
fn failed_change_prevents_all_other_changes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/a", "1"]);
    let changes = ["multi", "create /b", "set /a 2 -v 7", "delete /missing"];
    let failed = cli.run(&changes);
    assert_eq!((failed.code, failed.stdout.as_str()), (4, ""), "{failed:?}");
    let expected = "quorate: nothing was changed, since change 2 of 3 failed: /a: ";
    assert!(failed.stderr.starts_with(expected) && failed.stderr.contains("expected version 7"), "{failed:?}");
    assert_eq!(cli.run_ok(&["ls"]), "a\nzookeeper\n");
    let failed = cli.run(&[&["--output", "json"], &changes[..]].concat());
    let error: Value = serde_json::from_str(&failed.stderr).unwrap();
    assert_eq!((&error["error"]["reason"], &error["error"]["change"]), (&json!("BAD_VERSION"), &json!(2)));

    // Invalid changes are refused without a connection.
    let cli = Cli::at("127.0.0.1:1");
    cli.run_failing(&["multi", "create /a", "get /a"], 2, "quorate: `get /a`: unrecognized subcommand 'get'\n");
    let session = "quorate: creating ephemeral znodes needs a session: use `quorate shell`\n";
    cli.run_failing(&["multi", "create -e /a"], 2, session);
    cli.run_failing(
        &["multi", "--file", "/nonexistent"],
        1,
        "quorate: cannot read /nonexistent: No such file or directory (os error 2)\n",
    );
}

#[test]
fn changes_are_read_from_files_pipes_and_a_shell() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("changes");
    std::fs::write(&file, "# a comment\ncreate /a 1\n\n  create /a/b '# no comment'\n").unwrap();
    assert_eq!(cli.run_ok(&["multi", "--file", file.to_str().unwrap()]), "create /a\ncreate /a/b\n");
    assert_eq!(cli.run_ok(&["get", "/a/b"]), "# no comment");
    let piped = cli.run_with(&["multi"], b"delete /a/b\ndelete /a\n");
    assert_eq!((piped.code, piped.stdout.as_str()), (0, "delete /a/b\ndelete /a\n"), "{piped:?}");
    let without_changes = cli.run_with(&["multi", "-f", "-"], b"").stderr;
    assert!(without_changes.starts_with("quorate: no changes are given: write them as arguments"), "{without_changes}");
    // Standard input has the changes, so it cannot have data as well.
    let refused = cli.run_with(&["multi"], b"create /a -\n");
    assert_eq!((refused.code, refused.stderr.contains("`-` cannot be used here")), (2, true), "{refused:?}");

    // In a shell, changes can create ephemeral znodes.
    let shell = b"multi 'create -e /here' 'create /stays'\nstat /here\ngetEphemerals\nmulti\n";
    let output = cli.run_with(&["shell"], shell);
    assert_eq!(output.code, 2, "{output:?}");
    assert!(output.stdout.starts_with("create /here\ncreate /stays\ncZxid"), "{output:?}");
    assert!(output.stdout.ends_with("mode = ephemeral\n/here\n"), "{output:?}");
    assert!(
        output
            .stderr
            .ends_with("the shell reads standard input: pass the data or the changes as arguments, or use a file\n"),
        "{output:?}"
    );
    assert_eq!(cli.run_ok(&["ls"]), "stays\nzookeeper\n");
}
