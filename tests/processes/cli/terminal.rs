//! `Terminal`: runs the commands of one caller, as they would be typed.

use std::io::{Read as _, Write as _};
use std::os::unix::fs::symlink;
use std::process::{Command, Stdio};

use futures_util::TryStreamExt as _;
use quorate_client::{Client, TreeNode};
use quorate_tests::harness::{Server, remove_settings, server_binary};
use serde_json::Value;

use super::{Cli, CommandOutput, parse_zxid, run_to_end};
use crate::security::auth_files::AuthFiles;

/// Runs commands in a directory of their own, in which `data` is the server's data directory.
pub(super) struct Terminal {
    pub(super) cli: Cli,
    pub(super) dir: tempfile::TempDir,
    pub(super) token: String,
}

impl Terminal {
    pub(super) fn of(server: &Server) -> Terminal {
        let dir = tempfile::tempdir().unwrap();
        symlink(server.data_dir(), dir.path().join("data")).unwrap();
        Terminal { cli: Cli::of(server), dir, token: String::new() }
    }

    /// `caller` is a subject, which other options of `quorate token mint` may follow.
    pub(super) fn with_token(server: &Server, files: &AuthFiles, caller: &str) -> Terminal {
        Terminal { token: files.mint(&format!("--subject {caller}")), ..Terminal::of(server) }
    }

    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = self.cli.command(&Vec::from_iter(line.split_whitespace()));
        command.current_dir(&self.dir).env("QUORATE_TOKEN", &self.token);
        command
    }

    pub(super) fn run(&self, line: &str) -> CommandOutput {
        run_to_end(self.command(line), b"")
    }

    #[track_caller]
    pub(super) fn ok(&self, line: &str) -> String {
        check(self.run(line), 0, "")
    }

    #[track_caller]
    pub(super) fn all_ok(&self, lines: &[&str]) {
        for line in lines {
            self.ok(line);
        }
    }

    #[track_caller]
    pub(super) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("--output json {line}"))).unwrap()
    }

    /// The last zxid, as it is typed.
    pub(super) fn last_zxid(&self) -> String {
        format!("{:#x}", parse_zxid(&self.json("sync /")["zxid"]))
    }

    pub(super) fn pipe(&self, from: &str, into: &str) -> [CommandOutput; 2] {
        let mut writer = self.command(from).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let read = self.command(into).stdin(writer.stdout.take().unwrap()).output().unwrap();
        [writer.wait_with_output().unwrap(), read].map(|output| {
            let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
            CommandOutput { code: output.status.code().unwrap(), stdout, stderr }
        })
    }

    /// Runs a command on a terminal, types a line ahead, and returns all that the terminal has shown.
    pub(super) fn show(&self, line: &str, typed: &str) -> String {
        run_to_end(self.on_terminal(line), format!("{typed}\n").as_bytes()).stdout
    }

    fn on_terminal(&self, line: &str) -> Command {
        let mut script = Command::new("script");
        remove_settings(&mut script);
        script.args(["-qec", &format!("'{}' {line}", server_binary().display()), "/dev/null"]);
        script.env("QUORATE_SERVER", &self.cli.servers).env("QUORATE_TOKEN", &self.token);
        script.current_dir(&self.dir);
        script
    }

    /// Runs a command on a terminal, and answers its question with the result of `answer`. The returned `stderr` has
    /// all that the terminal has shown.
    pub(super) fn ask(&self, line: &str, answer: impl FnOnce() -> &'static str) -> CommandOutput {
        let mut child = self.on_terminal(line).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut screen = child.stdout.take().unwrap();
        let mut shown = Vec::new();
        while !shown.ends_with(b"[y/N] ") {
            let mut byte = [0];
            assert_eq!(screen.read(&mut byte).unwrap(), 1, "no question: {}", String::from_utf8_lossy(&shown));
            shown.extend(byte);
        }
        writeln!(child.stdin.as_ref().unwrap(), "{}", answer()).unwrap();
        screen.read_to_end(&mut shown).unwrap();
        let code = child.wait().unwrap().code().unwrap();
        CommandOutput { code, stdout: String::new(), stderr: String::from_utf8(shown).unwrap() }
    }
}

/// Checks the exit code, and a part of standard error. Returns standard output.
#[track_caller]
pub(super) fn check(output: CommandOutput, code: i32, message: &str) -> String {
    assert!(output.code == code && output.stderr.contains(message), "{}: {}", output.code, output.stderr);
    output.stdout
}

pub(super) fn client_of(server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).build()
}

pub(super) async fn read(client: &Client, top: &str) -> Vec<TreeNode> {
    client.stream_tree(top).with_data().with_acl().await.unwrap().try_collect().await.unwrap()
}
