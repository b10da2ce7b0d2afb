//! `quorate dev-cluster --secure`: its printed steps, and what callers without a token can do.

use std::path::Path;

use quorate_tests::harness::wait;
use regex::Regex;

use super::terminal::{Terminal, commands_in};

/// The running command. Its servers end with it.
struct SecureCluster {
    terminal: Terminal,
    printed: String,
}

impl SecureCluster {
    fn start(dir: &Path) -> SecureCluster {
        let mut terminal = Terminal::open("sh", dir);
        terminal.run(": > printed; quorate dev-cluster --secure --base-port 0 > printed 2>&1 &");
        let printed = wait::until_blocking("the instructions", || {
            let printed = std::fs::read_to_string(dir.join("printed")).unwrap();
            if printed.contains("kill -USR1") { Ok(printed) } else { Err(printed) }
        });
        SecureCluster { terminal, printed }
    }

    /// The address of the first server, which follows this text in its line.
    fn address(&self, after: &str) -> String {
        Regex::new(&format!(r"server 1 .*{after}(\S+)")).unwrap().captures(&self.printed).unwrap()[1].to_owned()
    }

    fn stop(mut self) {
        self.terminal.run("kill $! && wait $!");
    }
}

#[test]
fn printed_steps_work_and_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = SecureCluster::start(dir.path());
    let elsewhere = tempfile::tempdir().unwrap();
    let mut terminal = Terminal::open("sh", elsewhere.path());
    // What the user has set for another ensemble does not get in the way.
    terminal.run("export QUORATE_TOKEN_FILE=/none QUORATE_TENANT=other");
    let steps = cluster.printed.split_once("\n\n").unwrap().1.split_once("To try a failure").unwrap().0;
    let commands: Vec<String> = commands_in(steps).into_iter().map(|(_, command)| command).collect();
    let printed: Vec<String> = commands.iter().map(|command| terminal.attempt(command)).map(succeeded).collect();
    // With the start of the cluster, the first write is the third command.
    assert_eq!(commands[1], "quorate put /color blue");
    let [_, _, color, _, list, tenants, token] = &printed[..] else { panic!("{commands:?}") };
    assert!(color.ends_with("blue") && list.contains("shop") && tenants.contains(r#""name":"shop""#), "{printed:?}");
    assert_eq!(token.split('.').count(), 3);
    assert!(!cluster.printed.contains(token), "a token would end up in logs");

    let ca = terminal.run(r#"cat "$QUORATE_CA""#);
    cluster.stop();
    let _restarted = SecureCluster::start(dir.path());
    terminal.run(&commands[0]);
    assert_eq!(terminal.run("quorate get /color"), "blue");
    assert_eq!(terminal.run(r#"cat "$QUORATE_CA""#), ca);
}

fn succeeded((code, printed): (i32, String)) -> String {
    assert_eq!(code, 0, "{printed}");
    printed
}

#[test]
fn without_a_token_no_api_reads_or_writes_a_znode() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = SecureCluster::start(dir.path());
    let [http, zookeeper] = ["HTTP ", "ZooKeeper "].map(|api| cluster.address(api));
    let mut terminal = Terminal::open("sh", dir.path());
    terminal.run(". quorate-dev-cluster/operator.sh && quorate put /a secret && token=$QUORATE_TOKEN");
    terminal.run("unset QUORATE_TOKEN && echo me:password > password");
    // Neither does a password help, nor the certificate of a server.
    let host = "quorate-dev-cluster/hosts/127.0.0.1";
    for credentials in ["", "--password-file password", &format!("--cert {host}/server.pem --key {host}/server.key")] {
        for command in ["get /a", "put /b x", "ls /", "watch /a", "export", "search secret", "backup b", "lock /l"] {
            terminal.run_failing(&format!("quorate {credentials} {command}"), 5, "");
        }
    }
    let mut status = |options: &str, path: &str| {
        terminal.run(&format!(r#"curl -s -o body -w '%{{http_code}}' --cacert "$QUORATE_CA" {options} '{http}{path}'"#))
    };
    for path in ["/v1/znodes/a", "/v1/tree/", "/v1/watch?path=/a", "/v1/history/a", "/v1/cluster/snapshot"] {
        assert_eq!(status("", path), "401", "{path}");
    }
    assert_eq!(status("-X PUT -d x", "/v1/znodes/b"), "401");
    for path in ["/livez", "/readyz", "/openapi.json", "/docs", "/v1/gateway", "/console/", "/console/main.js"] {
        assert_eq!(status("", path), "200", "{path}");
    }
    // ZooKeeper's port is on loopback, and has no TLS.
    let zookeeper_cli = format!("env -u QUORATE_CA quorate zookeeper-cli -- -server {zookeeper}");
    for command in ["get /a", "create /b x", "ls /"] {
        let (code, printed) = terminal.attempt(&format!("{zookeeper_cli} {command}"));
        assert!(code != 0 && !printed.contains("secret"), "{command}: {printed}");
    }
    assert!(terminal.run(&format!("QUORATE_TOKEN=$token {zookeeper_cli} get /a")).contains("secret"));
    terminal.run_failing("QUORATE_TOKEN=$token quorate get /b", 3, "no such znode");
}
