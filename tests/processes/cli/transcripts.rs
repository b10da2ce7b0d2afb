//! Transcripts: the commands in each file of `transcripts/` are run in order against a new server. Output and exit
//! codes other than 0 must be as in the file.
//!
//! `SNAPSHOTS=overwrite` replaces the output in the files. Review the new output before you commit it.

use std::path::Path;
use std::process::Command;

use quorate_tests::harness::{Server, server_binary};
use snapbox::{Assert, Data, Redactions};

use super::{Cli, run_to_end};

/// Placeholders for output that differs between runs, and regular expressions that match this output.
const PLACEHOLDERS: [(&str, &str); 12] = [
    ("[COMMIT]", r"(?m)^ commit +(?<redacted>[0-9a-f]+|unknown)$"),
    ("[TIME]", r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"),
    ("[MS]", r#""[cm]time_ms":(?<redacted>\d{13})"#),
    ("[DIGEST]", r"(?<redacted>\b[0-9a-f]{32}\b)"),
    ("[CLUSTER]", r"cluster +(?<redacted>0x[0-9a-f]+)"),
    ("[ID]", r#""cluster_id":"(?<redacted>0x[0-9a-f]+)""#),
    ("[GUID]", r"_c_(?<redacted>[0-9a-f-]{36})-"),
    ("[NUMBER]", r"(lock-|__READ__)(?<redacted>\d{10})"),
    ("[PID]", r"\.(?<redacted>\d+)\.partial"),
    ("[UPTIME]", r"up +(?<redacted>\d+ s)"),
    ("[BYTES]", r"\((?<redacted>\d+) bytes, verified\)"),
    ("[AGO]", r#""(lag|latency|uptime)_ms":(?<redacted>\d+)"#),
];

/// Runs the commands of a file against a new server, and compares the output.
fn check_transcript(name: &str) {
    let server = Server::start();
    let cli = Cli::of(&server);
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("cli/transcripts").join(name);
    let expected = std::fs::read_to_string(&file).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let mut actual = String::new();
    let mut is_in_console = false;
    for line in expected.lines() {
        if let Some(language) = line.strip_prefix("```") {
            is_in_console = language == "console";
        }
        let command = line.strip_prefix("$ ").filter(|_| is_in_console);
        // The other lines of a console block are the expected output.
        if command.is_some() || !is_in_console || line.starts_with("```") {
            actual.push_str(&format!("{line}\n"));
        }
        command.into_iter().for_each(|command| actual.push_str(&run(&cli, command, dir.path())));
    }
    let mut redactions = Redactions::new();
    redactions.insert("[SERVER]", server.address("grpc").to_owned()).unwrap();
    redactions.insert("[VERSION]", env!("CARGO_PKG_VERSION")).unwrap();
    for (name, pattern) in PLACEHOLDERS {
        redactions.insert(name, regex::Regex::new(pattern).unwrap()).unwrap();
    }
    let assert = Assert::new().action_env("SNAPSHOTS").normalize_paths(false);
    assert.redact_with(redactions).eq(actual, Data::read_from(&file, None));
}

/// Runs a command in `sh`, in the directory `dir`. Returns its standard output and standard error, and its exit code
/// unless it is 0.
fn run(cli: &Cli, command: &str, dir: &Path) -> String {
    let template = cli.command(&[]);
    let mut shell = Command::new("sh");
    for (name, value) in template.get_envs() {
        match value {
            Some(value) => shell.env(name, value),
            None => shell.env_remove(name),
        };
    }
    let path = std::env::var("PATH").unwrap();
    let programs = server_binary().parent().unwrap().display().to_string();
    shell.env("PATH", format!("{programs}:{path}")).env("COLUMNS", "100").current_dir(dir);
    shell.args(["-c", &format!("{{ {command}; }} 2>&1")]);
    let output = run_to_end(shell, b"");
    let mut printed = output.stdout;
    if !printed.is_empty() && !printed.ends_with('\n') {
        printed.push('\n');
    }
    if output.code != 0 {
        printed.push_str(&format!("(exit code {})\n", output.code));
    }
    printed
}

#[test]
fn znode_transcript_is_current() {
    check_transcript("znodes.md");
}

#[test]
fn quota_transcript_is_current() {
    check_transcript("quotas.md");
}

#[test]
fn failure_transcript_is_current() {
    check_transcript("failures.md");
}

#[test]
fn search_transcript_is_current() {
    check_transcript("searches.md");
}

#[test]
fn multi_transcript_is_current() {
    check_transcript("multi.md");
}

#[test]
fn lock_transcript_is_current() {
    check_transcript("locks.md");
}

#[test]
fn export_transcript_is_current() {
    check_transcript("exports.md");
}

#[test]
fn server_transcript_is_current() {
    check_transcript("server.md");
}
