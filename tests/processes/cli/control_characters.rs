//! What another user wrote neither adds lines to the output nor commands the terminal.

use std::path::Path;
use std::process::Command;

use quorate_tests::harness::{Server, remove_settings, server_binary};

use super::{Cli, run_to_end};

const WRITTEN: &str = "a\u{1b}[2J\n\u{9b}b";
const SHOWN: &str = r"a\u{1b}[2J\n\u{9b}b";

fn zk_cli(server: &Server, arguments: &[&str]) -> Command {
    let mut script = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../bin/zkCli.sh"));
    remove_settings(&mut script);
    script.env("QUORATE_BIN", server_binary()).args(["-server", server.address("zookeeper")]).args(arguments);
    script
}

#[test]
fn text_is_escaped_and_json_is_not() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let acl = format!("world:anyone:cdrwa,sasl:{WRITTEN}:r");
    cli.run_ok(&["create", "/a", WRITTEN, &acl]);
    cli.run_ok(&["create", "/b"]);
    cli.run_ok(&["protect", "/b/inner", &acl]);
    let invalid = format!("ip:{WRITTEN}:r");
    for output in [
        cli.run(&["getAcl", "/a"]),
        cli.run(&["protect", "/b", "ip:127.0.0.1:cdrwa"]),
        cli.run(&["history", "/a"]),
        cli.run(&["search", "2J"]),
        cli.run(&["setAcl", "/a", &invalid]),
        cli.run_with(&["shell"], b"getAcl /a"),
        run_to_end(zk_cli(&server, &["getAcl", "/a"]), b""),
    ] {
        let text = output.stdout + &output.stderr;
        assert!(text.contains(SHOWN) && !text.contains(['\u{1b}', '\u{9b}']), "{text:?}");
    }
    assert_eq!(cli.json(&["getAcl", "/a"])["acl"][1]["id"], WRITTEN);
    let refused = cli.run(&["--output", "json", "snapshot", "inspect", WRITTEN]);
    let error: serde_json::Value = serde_json::from_str(&refused.stderr).unwrap();
    assert!(error["error"]["message"].as_str().unwrap().contains(WRITTEN), "{error}");
}

#[test]
fn data_is_escaped_only_for_a_terminal() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let data = "a\u{1b}[2J\r\\\tb\r\nc";
    cli.run_ok(&["create", "/a", data]);
    for mut command in [cli.command(&["get", "/a"]), zk_cli(&server, &["get", "/a"])] {
        assert!(command.output().unwrap().stdout.trim_ascii_end().ends_with(data.as_bytes()));
        let shown = rexpect::session::spawn_command(command, Some(20_000)).unwrap().exp_eof().unwrap();
        assert!(shown.replace('\r', "").contains("a\\u{1b}[2J\\r\\\tb\nc"), "{shown:?}");
    }
}
