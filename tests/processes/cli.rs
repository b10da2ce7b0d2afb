//! The client commands of `quorate`, run against real servers.

mod apply;
mod authors;
mod backups;
mod bench;
mod changes;
mod control_characters;
mod copies;
mod daemons;
mod ensembles;
mod exports;
mod failures;
mod guesses;
mod import_checks;
mod interruptions;
mod lock_processes;
mod locks;
mod logs;
mod malformed_statuses;
mod manuals;
mod multis;
mod offline_exports;
mod past;
mod point_in_time;
mod restored_acls;
mod shell;
mod sidecar;
mod temporary;
mod terminal;
mod text_files;
mod transcripts;
mod trouble;
mod undo;
mod versions;
mod watching;
mod write_gate;
mod znodes;

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

use quorate_tests::harness::{Server, quorate_command, send_signal};
use serde_json::Value;

/// All visible commands, except `help` and those that run servers or gateways.
const COMMANDS: &[&str] = &[
    "put",
    "create",
    "get",
    "set",
    "ls",
    "stat",
    "delete",
    "deleteall",
    "getAcl",
    "setAcl",
    "setquota",
    "listquota",
    "delquota",
    "whoami",
    "token",
    "recover",
    "set-aside",
    "tenant",
    "multi",
    "getEphemerals",
    "getAllChildrenNumber",
    "sync",
    "watch",
    "addWatch",
    "removewatches",
    "lock",
    "elect",
    "register",
    "tree",
    "search",
    "history",
    "sessions",
    "export",
    "import",
    "apply",
    "undo",
    "status",
    "events",
    "top",
    "du",
    "protect",
    "access",
    "members",
    "config",
    "reconfig",
    "transfer-leadership",
    "bench",
    "version",
    "shell",
    "backup",
    "restore",
    "snapshot",
    "import-zookeeper",
    "export-zookeeper",
    "takeover",
    "log",
    "completions",
    "man",
];

/// Runs commands against one server or several servers.
struct Cli {
    /// The addresses of the servers, separated by commas.
    servers: String,
}

/// The result of a command.
#[derive(Debug)]
struct CommandOutput {
    code: i32,
    stdout: String,
    stderr: String,
}

impl Cli {
    fn of(server: &Server) -> Cli {
        Cli::at(server.address("grpc"))
    }

    fn at(addresses: &str) -> Cli {
        Cli { servers: addresses.to_owned() }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = program(arguments);
        command.env("QUORATE_SERVER", &self.servers);
        command
    }

    fn run(&self, arguments: &[&str]) -> CommandOutput {
        self.run_with(arguments, b"")
    }

    /// Runs a command with this standard input.
    fn run_with(&self, arguments: &[&str], input: &[u8]) -> CommandOutput {
        run_to_end(self.command(arguments), input)
    }

    /// Runs a command that must succeed. Returns its standard output.
    #[track_caller]
    fn run_ok(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
        output.stdout
    }

    /// Runs commands that must succeed, one on each line, in one process.
    #[track_caller]
    fn run_lines(&self, lines: &[&str]) {
        let output = self.run_with(&["shell"], lines.join("\n").as_bytes());
        assert_eq!(output.code, 0, "{lines:?}: {output:?}");
    }

    /// Runs a command that must succeed. Returns the JSON object that it prints.
    #[track_caller]
    fn json(&self, arguments: &[&str]) -> Value {
        let mut objects = self.json_lines(arguments);
        assert_eq!(objects.len(), 1, "{arguments:?}: {objects:?}");
        objects.remove(0)
    }

    /// Runs a command that must succeed. Returns the JSON objects that it prints, one on each line.
    #[track_caller]
    fn json_lines(&self, arguments: &[&str]) -> Vec<Value> {
        let stdout = self.run_ok(&[&["--output", "json"], arguments].concat());
        stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Runs a command that must fail with this exit code and this standard error.
    #[track_caller]
    fn run_failing(&self, arguments: &[&str], code: i32, stderr: &str) {
        let output = self.run(arguments);
        assert_eq!((output.code, output.stderr.as_str(), output.stdout.as_str()), (code, stderr, ""), "{arguments:?}");
    }

    /// Starts a command in the background.
    fn start(&self, arguments: &[&str]) -> RunningCommand {
        RunningCommand::start(&mut self.command(arguments))
    }
}

/// A running command. Killed when dropped.
struct RunningCommand {
    child: Child,
    /// `None` after [`RunningCommand::stop_reading`].
    stdout: Option<BufReader<ChildStdout>>,
}

impl RunningCommand {
    fn start(command: &mut Command) -> RunningCommand {
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        RunningCommand { child, stdout: Some(stdout) }
    }

    /// Reads the next line, without its newline; empty at the end of the output.
    fn next_line(&mut self) -> String {
        let mut line = String::new();
        self.stdout.as_mut().expect("standard output is open").read_line(&mut line).unwrap();
        line.trim_end_matches('\n').to_owned()
    }

    /// Reads standard error up to the end of a line with this text, and no further.
    #[track_caller]
    fn wait_for_message(&mut self, text: &str) {
        let mut lines = BufReader::with_capacity(1, self.child.stderr.as_mut().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().contains(text)), "no message with {text:?}");
    }

    /// Closes the command's standard output.
    fn stop_reading(&mut self) {
        self.stdout = None;
    }

    fn terminate(&self) {
        self.signal("TERM");
    }

    fn signal(&self, name: &str) {
        send_signal(self.child.id(), name);
    }

    /// Waits until the command exits. Returns the rest of its output.
    fn wait(mut self) -> CommandOutput {
        let mut stdout = String::new();
        let mut stderr = String::new();
        if let Some(printed) = &mut self.stdout {
            printed.read_to_string(&mut stdout).unwrap();
        }
        if let Some(printed) = &mut self.child.stderr {
            printed.read_to_string(&mut stderr).unwrap();
        }
        CommandOutput { code: self.child.wait().unwrap().code().unwrap(), stdout, stderr }
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        // The command may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn program(arguments: &[&str]) -> Command {
    let mut command = quorate_command();
    command.args(arguments);
    command
}

/// Runs a command with this standard input until it exits.
fn run_to_end(mut command: Command, input: &[u8]) -> CommandOutput {
    // `create` gives a hint if it has a pipe that it does not read.
    let stdin = if input.is_empty() { Stdio::null() } else { Stdio::piped() };
    let mut child = command.stdin(stdin).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    if let Some(mut stdin) = child.stdin.take() {
        // A command that does not read standard input may have closed it.
        let _ = stdin.write_all(input);
    }
    let output = child.wait_with_output().unwrap();
    assert_eq!(Server::find_secret(&output.stderr), None, "standard error contains a secret");
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    CommandOutput { code: output.status.code().unwrap(), stdout, stderr }
}

/// Parses a zxid in JSON output: a string with `0x` and hexadecimal digits.
fn parse_zxid(text: &Value) -> u64 {
    let text = text.as_str().unwrap_or_else(|| panic!("{text} is not a zxid"));
    u64::from_str_radix(text.strip_prefix("0x").unwrap(), 16).unwrap()
}

#[test]
fn help_and_version_are_printed() {
    let print = |arguments: &[&str]| {
        let output = run_to_end(program(arguments), b"");
        assert_eq!((output.code, output.stderr.as_str()), (0, ""), "{arguments:?}");
        output.stdout
    };
    let help = print(&["--help"]);
    // The help begins with the first steps. Then it lists the commands in groups, and then the options.
    let (start, groups) = help.split_once("\nServers:\n").unwrap();
    let first_steps = start.lines().filter_map(|line| line.strip_prefix("  quorate ")?.split(' ').next());
    assert_eq!(Vec::from_iter(first_steps), ["serve", "put", "get", "ls", "watch"]);
    let commands = groups.lines().take_while(|line| *line != "Options:").filter_map(|line| line.strip_prefix("  "));
    let mut names: Vec<&str> = commands.filter_map(|line| line.split_whitespace().next()).collect();
    let mut expected = [&["serve", "dev-cluster", "init", "gateway", "help"], COMMANDS].concat();
    names.sort_unstable();
    expected.sort_unstable();
    assert_eq!(names, expected);
    assert!(help.contains("--token-file"), "{help}");
    let help = print(&["create", "--help"]);
    assert!(help.contains("--server") && !help.contains("--token-file"), "{help}");
    assert!(help.contains("Exit codes:\n  0  done") && help.contains("  quorate create"), "{help}");
    assert_eq!(
        print(&["--version"]).split_whitespace().take(2).collect::<Vec<_>>(),
        ["quorate", env!("CARGO_PKG_VERSION")]
    );
}
