//! Commands that read: `get`, `ls`, `stat`, `tree`, `getEphemerals`, `getAllChildrenNumber`, `sync` and `status`.

use quorate_tests::harness::Server;
use serde_json::json;

use super::{Cli, parse_zxid};

/// Creates a small tree with null, empty, text and binary data. Returns a `Cli` for the server.
fn create_sample(server: &Server) -> Cli {
    let cli = Cli::of(server);
    let creates = ["create /app", "create -p /app/config/port 8080", "create -b /app/binary AP8="];
    cli.run_lines(&[&creates[..], &["create /app/empty ''"]].concat());
    cli
}

#[test]
fn get_prints_data_as_bytes_base64_hex_and_json() {
    let server = Server::start();
    let cli = create_sample(&server);
    assert_eq!(cli.run_ok(&["get", "/app/config/port"]), "8080");
    assert_eq!(cli.run_ok(&["get", "--base64", "/app/binary"]), "AP8=\n");
    let dump = "00000000  38 30 38 30                                      |8080|\n";
    assert_eq!(cli.run_ok(&["get", "-x", "/app/config/port"]), dump);
    assert_eq!(cli.run_ok(&["get", "/app/empty"]), "");
    // For null data, a note is on standard error, since text on standard output would look like data.
    let null = cli.run(&["get", "/app"]);
    assert_eq!((null.code, null.stdout.as_str(), null.stderr.as_str()), (0, "", "/app has null data\n"));

    let with_stat = cli.run_ok(&["get", "-s", "/app/config/port"]);
    let (data, stat) = with_stat.split_once('\n').unwrap();
    assert_eq!(data, "8080");
    assert_eq!(format!("{stat}mode = persistent\n"), cli.run_ok(&["stat", "/app/config/port"]));
    assert!(stat.starts_with("cZxid = 0x1") && stat.contains("\ndataVersion = 0\n"), "{stat}");

    let text = cli.json(&["get", "/app/config/port"]);
    assert_eq!(
        (&text["path"], &text["data"], &text["encoding"]),
        (&json!("/app/config/port"), &json!("8080"), &json!("utf8"))
    );
    assert_eq!((&text["stat"]["version"], &text["stat"]["data_length"]), (&json!(0), &json!(4)));
    assert!(text["stat"]["mtime"].as_str().unwrap().ends_with('Z') && text["stat"]["mtime_ms"].is_u64(), "{text}");
    let binary = cli.json(&["get", "/app/binary"]);
    assert_eq!((&binary["data"], &binary["encoding"]), (&json!("AP8="), &json!("base64")));
    assert_eq!(cli.json(&["get", "/app"])["data"], json!(null));
    assert_eq!(cli.json(&["get", "/app/empty"])["data"], json!(""));
}

#[test]
fn ephemerals_are_listed_by_owner_and_descendants_are_counted() {
    let server = Server::start();
    let cli = create_sample(&server);
    assert_eq!(cli.run_ok(&["getAllChildrenNumber", "/app"]), "4\n");
    assert_eq!(cli.json(&["get-all-children-number", "/app/config"]), json!({"path": "/app/config", "count": 1}));

    let mut first = cli.start(&["create", "-e", "/app/first"]);
    let mut second = cli.start(&["create", "-e", "-p", "/other/second"]);
    assert_eq!((first.next_line(), second.next_line()), ("/app/first".to_owned(), "/other/second".to_owned()));
    let all = cli.json_lines(&["getEphemerals", "--all"]);
    let paths: Vec<_> = all.iter().map(|znode| &znode["path"]).collect();
    assert_eq!(paths, ["/app/first", "/other/second"]);
    let owner = all[0]["ephemeral_owner"].as_str().unwrap();
    assert_eq!(cli.run_ok(&["getEphemerals", "--owner", owner]), "/app/first\n");
    assert_eq!(cli.run_ok(&["getEphemerals", "--all", "/app"]), format!("/app/first {owner}\n"));
    let unspecified = cli.run(&["getEphemerals"]);
    assert_eq!((unspecified.code, unspecified.stderr.contains("use --owner or --all")), (2, true), "{unspecified:?}");
    let output = cli.run_with(&["shell"], b"create -e /mine\ngetEphemerals\ngetEphemerals /app\n");
    assert_eq!(
        (output.code, output.stdout.as_str()),
        (0, "/mine\n/mine\n"),
        "`getEphemerals` in a shell does not list exactly the ephemerals of the shell's session: {output:?}"
    );
}

#[test]
fn ls_stat_and_tree_print_the_sample() {
    let server = Server::start();
    let cli = create_sample(&server);
    assert_eq!(cli.run_ok(&["ls"]), "app\nzookeeper\n");
    assert_eq!(cli.run_ok(&["ls", "/app"]), "binary\nconfig\nempty\n");
    assert_eq!(cli.run_ok(&["ls", "-R", "/app"]), "/app\n/app/binary\n/app/config\n/app/config/port\n/app/empty\n");
    let with_stat = cli.run_ok(&["ls", "-s", "/app"]);
    assert!(with_stat.starts_with("binary\nconfig\nempty\ncZxid = ") && with_stat.ends_with("numChildren = 3\n"));
    let drawing = "/app\n├── binary\n├── config\n│   └── port\n└── empty\n";
    assert_eq!(cli.run_ok(&["tree", "/app"]), drawing);
    assert_eq!(cli.run_ok(&["tree", "/app", "--depth", "1"]), "/app\n├── binary\n├── config\n└── empty\n");
    assert_eq!(cli.run_ok(&["tree", "/app", "--depth", "0"]), "/app\n");
    let with_data = "/app\n├── binary = (2 bytes)\n├── config\n│   └── port = \"8080\"\n└── empty = \"\"\n";
    assert_eq!(cli.run_ok(&["tree", "/app", "--data"]), with_data);

    let listing = cli.json(&["ls", "/app"]);
    assert_eq!((&listing["path"], &listing["children"]), (&json!("/app"), &json!(["binary", "config", "empty"])));
    assert_eq!(listing["stat"]["num_children"], json!(3));
    assert_eq!(
        cli.json_lines(&["ls", "-R", "/app/config"]),
        [json!({"path": "/app/config"}), json!({"path": "/app/config/port"})]
    );
    assert_eq!(cli.json_lines(&["ls", "-R", "-s", "/app/config"])[1]["stat"]["data_length"], json!(4));
    let stat = cli.json(&["stat", "/app/config"]);
    assert_eq!((&stat["path"], &stat["stat"]["ephemeral_owner"]), (&json!("/app/config"), &json!(null)));
    assert_eq!(
        parse_zxid(&stat["stat"]["czxid"]),
        parse_zxid(&stat["stat"]["pzxid"]),
        "parent and child were created in the same txn"
    );
    let tree = cli.json_lines(&["tree", "/app", "--data"]);
    let shown: Vec<_> = tree.iter().map(|znode| (znode["path"].as_str().unwrap(), &znode["data"])).collect();
    let null = json!(null);
    let port = json!("8080");
    let binary = json!("AP8=");
    let empty = json!("");
    let expected = [
        ("/app", &null),
        ("/app/binary", &binary),
        ("/app/config", &null),
        ("/app/config/port", &port),
        ("/app/empty", &empty),
    ];
    assert_eq!(shown, expected);
    assert!(cli.json_lines(&["tree", "/app"])[1].get("data").is_none(), "data is printed without --data");
}

#[test]
fn closed_pipe_is_not_an_error() {
    let server = Server::start();
    let cli = Cli::of(&server);
    // More data than the buffer of a pipe can hold.
    for name in ["/a", "/b"] {
        assert_eq!(cli.run_with(&["create", name, "-"], &vec![b'x'; 300_000]).code, 0);
    }
    let mut exporting = cli.start(&["export"]);
    assert!(exporting.next_line().starts_with("{\"quorate_export\":1"));
    exporting.stop_reading();
    let ended = exporting.wait();
    assert_eq!((ended.code, ended.stderr.as_str()), (0, ""));
}

#[test]
fn sync_and_status_print_the_last_zxid() {
    let server = Server::start();
    let cli = create_sample(&server);
    let last = parse_zxid(&cli.json(&["stat", "/app/empty"])["stat"]["czxid"]);
    assert_eq!(cli.run_ok(&["sync"]), format!("{last:#x}\n"));
    assert_eq!(cli.json(&["sync", "/"]), json!({"zxid": format!("{last:#x}")}));

    let status = cli.run_ok(&["status"]);
    let row = |name: &str| {
        let line = status.lines().find(|line| line.trim_start().starts_with(name));
        line.unwrap_or_else(|| panic!("no {name} in {status}")).trim_start()[name.len()..].trim().to_owned()
    };
    assert!(row("server").starts_with("1 (leading), version "), "{status}");
    assert_eq!((row("serving").as_str(), row("leader").as_str()), ("yes", "this server"));
    assert_eq!((row("zxid"), row("disk").as_str()), (format!("{last:#x}"), "ok"));
    assert!(status.lines().all(|line| !line.ends_with(' ')), "{status}");

    let status = cli.json(&["status"]);
    assert_eq!(
        (&status["server_id"], &status["role"], &status["serving"]),
        (&json!(1), &json!("leading"), &json!(true))
    );
    assert_eq!((parse_zxid(&status["zxid"]), parse_zxid(&status["durable_zxid"])), (last, last));
    // The root, `/zookeeper` with its descendants, and the sample.
    assert_eq!((&status["znodes"], &status["disk_full"]), (&json!(9), &json!(false)));
    let [member] = status["members"].as_array().unwrap().as_slice() else { panic!("{status}") };
    assert_eq!(
        (&member["server_id"], &member["role"], parse_zxid(&member["zxid"])),
        (&json!(1), &json!("leading"), last)
    );
    assert_eq!(status["digest"].as_str().unwrap().len(), 32);
}
