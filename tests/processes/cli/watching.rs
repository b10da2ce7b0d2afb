//! `watch`, `addWatch`, and the option `-w` of `get`, `stat` and `ls`.

use quorate_tests::harness::{Server, ServerOptions};
use serde_json::{Value, json};

use super::{Cli, parse_zxid};

#[test]
fn watch_prints_the_initial_state_and_then_each_change() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "-p", "/app/a", "1"]);
    let czxid = parse_zxid(&cli.json(&["stat", "/app/a"])["stat"]["czxid"]);
    let mut watching = cli.start(&["watch", "-R", "/app", "--initial", "--data", "--count", "5"]);
    assert_eq!(watching.next_line(), format!("created /app zxid={czxid:#x} version=0 data=null"));
    assert_eq!(watching.next_line(), format!("created /app/a zxid={czxid:#x} version=0 data=\"1\""));
    cli.run_ok(&["set", "/app/a", "two\nlines"]);
    assert_eq!(watching.next_line(), format!("changed /app/a zxid={:#x} version=1 data=\"two\\nlines\"", czxid + 1));
    cli.run_ok(&["create", "/app/b", "-b", "/w=="]);
    assert_eq!(watching.next_line(), format!("created /app/b zxid={:#x} version=0 data=(1 bytes)", czxid + 2));
    cli.run_ok(&["delete", "/app/b"]);
    assert_eq!(watching.next_line(), format!("deleted /app/b zxid={:#x} version=0", czxid + 3));
    let ended = watching.wait();
    assert_eq!((ended.code, ended.stdout.as_str()), (0, ""), "`watch --count 5` failed or printed more");
    assert_eq!(ended.stderr, "-- end of the present state; changes follow\n");
}

#[test]
fn watch_resumes_after_a_given_change_despite_a_kill() {
    let mut server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/app"]);
    let watch = ["--output", "json", "watch", "-R", "/app"];
    let mut watching = cli.start(&[&watch[..], &["--initial"]].concat());
    let parse = |line: String| serde_json::from_str::<Value>(&line).unwrap();
    let initial = parse(watching.next_line());
    assert_eq!((&initial["event"], &initial["index"]), (&json!("created"), &json!(u32::MAX)));
    assert_eq!(parse(watching.next_line())["event"], json!("synced"));
    cli.run_ok(&["create", "-p", "/app/a/b"]);
    let last = parse(watching.next_line());
    assert_eq!((&last["event"], &last["path"], &last["index"]), (&json!("created"), &json!("/app/a"), &json!(0)));
    drop(watching);
    // These changes, before and after a kill, are made while no watch is open.
    cli.run_ok(&["set", "/app/a", "1"]);
    server.kill();
    server.restart();
    let cli = Cli::of(&server);
    cli.run_ok(&["deleteall", "/app/a", "--yes"]);

    let from = format!("{}.0", last["zxid"].as_str().unwrap());
    let events = cli.json_lines(&["watch", "-R", "/app", "--from", &from, "-n", "4", "--data"]);
    let changes: Vec<_> =
        events.iter().map(|event| (event["event"].as_str().unwrap(), event["path"].as_str().unwrap())).collect();
    // `--from` names the first change of a txn. So the watch starts with the second change of this txn.
    let expected = [("created", "/app/a/b"), ("changed", "/app/a"), ("deleted", "/app/a/b"), ("deleted", "/app/a")];
    assert_eq!(changes, expected);
    // Scripts read the same fields of all events, also where they have no meaning.
    for event in [&events[0], &events[2]] {
        assert_eq!((event.get("data"), event.get("encoding")), (Some(&Value::Null), Some(&json!("utf8"))));
    }
    assert_eq!(parse_zxid(&events[0]["zxid"]), parse_zxid(&last["zxid"]));
    assert_eq!((&events[2]["zxid"], &events[3]["index"]), (&events[3]["zxid"], &json!(1)));
    // Without an index, `--from` skips the whole txn.
    let after = cli.json_lines(&["watch", "-R", "/app", "--from", last["zxid"].as_str().unwrap(), "-n", "1"]);
    assert_eq!(after[0]["event"], json!("changed"));
}

#[test]
fn watch_that_ends_within_a_txn_shows_how_to_continue() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let start = cli.json(&["create", "/app"])["stat"]["czxid"].as_str().unwrap().to_owned();
    let created = cli.json(&["create", "-p", "/app/a/b"])["stat"]["czxid"].as_str().unwrap().to_owned();
    let watch = |from: &str| cli.run(&["watch", "-R", "/app", "--from", from, "--count", "1"]);
    let first = watch(&start);
    assert_eq!(first.stdout, format!("created /app/a zxid={created} version=0\n"));
    let position = format!("{created}.0");
    let message = format!("-- the txn has more changes; to continue with them, use --from {position}\n");
    assert_eq!(first.stderr, message);
    let second = watch(&position);
    assert_eq!((second.stdout, second.stderr), (format!("created /app/a/b zxid={created} version=0\n"), String::new()));
}

#[test]
fn watch_from_a_compacted_zxid_fails_with_a_remedy() {
    let arguments = ["--history-bytes", "16KiB"].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/app"]);
    for _ in 0..4 {
        assert_eq!(cli.run_with(&["set", "/app", "-"], &vec![b'x'; 8_000]).code, 0);
    }
    let output = cli.run(&["watch", "/app", "--from", "0x1"]);
    assert_eq!((output.code, output.stdout.as_str()), (1, ""), "{output:?}");
    assert!(output.stderr.ends_with("\n  use --initial instead of --from\n"), "{output:?}");
}

#[test]
fn get_stat_and_ls_can_wait_for_the_next_change() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/app", "1"]);
    let mut get = cli.start(&["get", "-w", "/app"]);
    let mut stat = cli.start(&["stat", "-w", "/app"]);
    let mut ls = cli.start(&["ls", "-w", "/"]);
    assert_eq!(
        (get.next_line(), ls.next_line(), ls.next_line()),
        ("1".to_owned(), "app".to_owned(), "zookeeper".to_owned())
    );
    let stat_lines: Vec<String> = (0..12).map(|_| stat.next_line()).collect();
    assert!(stat_lines[6] == "dataVersion = 0", "{stat_lines:?}");
    // The watch starts at the zxid of the printed state, so it misses no change.
    let changed = cli.json(&["set", "/app", "2"])["stat"]["mzxid"].as_str().unwrap().to_owned();
    let line = format!("changed /app zxid={changed} version=1\n");
    for waiting in [get, stat] {
        let ended = waiting.wait();
        assert_eq!((ended.code, ended.stdout.as_str(), ended.stderr.as_str()), (0, line.as_str(), ""));
    }
    let created = cli.json(&["create", "/new"])["stat"]["czxid"].as_str().unwrap().to_owned();
    assert_eq!(
        ls.wait().stdout,
        format!("created /new zxid={created} version=0\n"),
        "`ls -w` ends with an event that does not change the children"
    );
}

#[test]
fn watch_of_children_has_only_their_creations_and_deletions() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let start = cli.json(&["create", "/app"])["stat"]["czxid"].as_str().unwrap().to_owned();
    cli.run_lines(&["create /app/a 1", "set /app/a 2", "create /app/a/deep", "create /app/b"]);
    let events = cli.json_lines(&["watch", "--children", "/app", "--from", &start, "-n", "2"]);
    let paths: Vec<_> = events.iter().map(|event| event["path"].as_str().unwrap()).collect();
    assert_eq!(paths, ["/app/a", "/app/b"]);
    // Without `--children`, the events are the creation and the data changes of the znode itself.
    let events = cli.json_lines(&["watch", "/app/a", "--from", &start, "-n", "2"]);
    let kinds: Vec<_> = events.iter().map(|event| event["event"].as_str().unwrap()).collect();
    assert_eq!(kinds, ["created", "changed"]);
}

#[test]
fn add_watch_outside_of_a_shell_prints_changes_until_interrupted() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "-p", "/app/a"]);
    let mut watching = cli.start(&["addWatch", "/app"]);
    let writing = std::thread::spawn({
        let server = server.address("grpc").to_owned();
        // The watch starts at some time during these changes. They end when the znode is deleted.
        move || (1..).find(|count| Cli::at(&server).run(&["set", "/app/a", &count.to_string()]).code != 0)
    });
    let version = |line: String| line.rsplit_once("version=").unwrap().1.parse::<u64>().unwrap();
    let first = version(watching.next_line());
    assert_eq!([version(watching.next_line()), version(watching.next_line())], [first + 1, first + 2]);
    cli.run_ok(&["delete", "/app/a"]);
    writing.join().unwrap();
    let refused = "quorate: removewatches needs `quorate shell`: elsewhere, end the command that watches, for example \
                   by Ctrl-C\n";
    cli.run_failing(&["removewatches", "/app"], 2, refused);
}
