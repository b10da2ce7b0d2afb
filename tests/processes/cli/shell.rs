//! `quorate shell`, with commands from a pipe and from a terminal.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use quorate_tests::harness::{Server, WAIT_MAX, remove_settings, send_signal, server_binary, wait_for_exit};
use rexpect::session::PtySession;

use super::Cli;

const COMMANDS: &[u8] = b"# a comment
create -p '/app/two words' 1
create -e /app/alive x
stat /app/alive
get -w /app/alive
set /app/alive y

ls /app --output json
";

#[test]
fn piped_commands_share_one_session() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let output = cli.run_with(&["shell"], COMMANDS);
    assert_eq!(output.code, 0, "{output:?}");
    assert!(output.stdout.starts_with("/app/two words\n/app/alive\ncZxid = "), "{output:?}");
    assert!(output.stdout.contains(r#"{"path":"/app","children":["alive","two words"],"#), "{output:?}");
    assert!(output.stderr.contains("is open until the shell ends"), "{output:?}");
    assert_eq!(cli.run_ok(&["ls", "/app"]), "two words\n", "an ephemeral znode remains after the end of the shell");
}

#[test]
fn piped_commands_end_at_the_first_failure_without_keep_going() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let input = b"create /a\nget /missing\nfrobnicate\nget 'open\ncreate /b\n";
    let output = cli.run_with(&["shell"], input);
    assert_eq!((output.code, output.stdout.as_str()), (3, "/a\n"), "{output:?}");
    cli.run_ok(&["delete", "/a"]);
    let output = cli.run_with(&["shell", "--keep-going"], input);
    assert_eq!((output.code, output.stdout.as_str()), (2, "/a\n/b\n"), "{output:?}");
    assert!(output.stderr.contains("/missing: there is no such znode"), "{output:?}");
    assert!(output.stderr.contains("unrecognized subcommand 'frobnicate'"), "{output:?}");
    assert!(output.stderr.contains("close the quote"), "{output:?}");
}

#[test]
fn ctrl_c_ends_a_shell_that_waits_for_the_next_piped_line() {
    let server = Server::start();
    let mut command = Cli::of(&server).command(&["shell"]);
    let mut shell = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut input = shell.stdin.take().unwrap();
    input.write_all(b"create /a\n").unwrap();
    let mut printed = String::new();
    BufReader::new(shell.stdout.take().unwrap()).read_line(&mut printed).unwrap();
    assert_eq!(printed, "/a\n");
    send_signal(shell.id(), "INT");
    wait_for_exit(&mut shell);
}

#[test]
fn commands_that_read_standard_input_are_refused() {
    let server = Server::start();
    let cli = Cli::of(&server);
    for line in ["set / -", "create /a -", "import -", "multi", "multi 'set / -'", "deleteall /zookeeper/quota"] {
        let output = cli.run_with(&["shell"], format!("{line}\nls\n").as_bytes());
        assert_eq!((output.code, output.stdout.as_str()), (2, ""), "{line}: {output:?}");
    }
}

#[test]
fn removewatches_selects_watches_by_path_and_kind() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/a", "1"]);
    let input = b"get -w /a\nremovewatches /a -c\nremovewatches /a -d\nremovewatches /a\naddWatch -m PERSISTENT /a\n\
                  removewatches /a -r\nremovewatches /a -p\n";
    let output = cli.run_with(&["shell", "--keep-going"], input);
    // Refused: `-c` without a watch of children, a second removal of the same watch, `-r` without a recursive watch.
    let refused = "quorate: this shell has no such watch of /a\n";
    assert_eq!((output.code, output.stderr), (1, refused.repeat(3)));
}

/// Starts a shell at a terminal of this type (`TERM`). Entered lines are stored in the file `history`.
fn open_terminal(cli: &Cli, history: &Path, terminal_type: &str) -> PtySession {
    let mut command = cli.command(&["shell", "--history", history.to_str().unwrap()]);
    command.env("TERM", terminal_type).env_remove("QUORATE_HISTORY");
    start_at_terminal(command)
}

fn start_at_terminal(command: Command) -> PtySession {
    rexpect::session::spawn_command(command, Some(WAIT_MAX.as_millis() as u64)).unwrap()
}

/// Waits until the terminal shows a text. The text must not be a number: the port in the prompt could contain it.
fn wait_for_text(terminal: &mut PtySession, text: &str) {
    terminal.exp_string(text).unwrap_or_else(|error| panic!("no {text:?}: {error}"));
}

#[test]
fn terminal_completes_paths_and_shows_watched_changes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "-p", "/application/config", "blue"]);
    let home = tempfile::tempdir().unwrap();
    let history = home.path().join("below/history");
    let mut terminal = open_terminal(&cli, &history, "xterm");
    wait_for_text(&mut terminal, "`help` lists commands");
    wait_for_text(&mut terminal, "> ");

    // The Tab key completes the path: at each level, only one name has the prefix.
    terminal.send("get -w /app\t/con\t\n").unwrap();
    terminal.flush().unwrap();
    wait_for_text(&mut terminal, "blue");
    cli.run_ok(&["set", "/application/config", "green"]);
    wait_for_text(&mut terminal, "changed /application/config");

    terminal.send_line("create -e /application/here").unwrap();
    wait_for_text(&mut terminal, "is open until the shell ends");
    // The watch runs in the background, so the shell accepts the next command.
    terminal.send_line("config -w").unwrap();
    wait_for_text(&mut terminal, "# version=");
    terminal.send_line("get /nothing").unwrap();
    wait_for_text(&mut terminal, "there is no such znode");

    // Ctrl-C ends the running command, but not the shell.
    terminal.send_line("watch /application --initial").unwrap();
    wait_for_text(&mut terminal, "end of the present state");
    terminal.send_control('c').unwrap();
    wait_for_text(&mut terminal, "interrupted");
    assert_eq!(cli.run_ok(&["ls", "/application"]), "config\nhere\n");
    terminal.send_line("redo 1").unwrap();
    wait_for_text(&mut terminal, "green");
    // The shell reads Ctrl-D only after it has shown its prompt.
    wait_for_text(&mut terminal, "> ");
    terminal.send_control('d').unwrap();
    terminal.exp_eof().unwrap();

    let children = cli.run_ok(&["ls", "/application"]);
    assert_eq!(children, "config\n", "an ephemeral znode remains after the end of the shell");
    let stored = std::fs::read_to_string(&history).unwrap();
    assert!(stored.contains("get -w /application/config") && stored.contains("redo 1"), "{stored}");
}

#[test]
fn confirmation_with_piped_output_fails_because_of_standard_output() {
    let server = Server::start();
    Cli::of(&server).run_ok(&["create", "/a"]);
    let mut command = Command::new("sh");
    remove_settings(&mut command);
    command.args(["-c", r#""$0" --server "$1" shell | cat"#]).arg(server_binary()).arg(server.address("grpc"));
    let mut terminal = start_at_terminal(command);
    terminal.send_line("deleteall /a").unwrap();
    wait_for_text(&mut terminal, "needs --yes: standard output is not a terminal");
    terminal.exp_eof().unwrap();
}

#[test]
fn completion_uses_the_identity_of_addauth() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let authenticate = "addauth digest me:secret";
    cli.run_lines(&[authenticate, "create /private x auth::cdrwa", "create /private/config blue"]);
    let home = tempfile::tempdir().unwrap();
    let mut terminal = open_terminal(&cli, &home.path().join("history"), "xterm");
    wait_for_text(&mut terminal, "> ");
    // `addauth` prints a message only if a session is open. Without a message to wait for, the shell could lose input.
    terminal.send_line("create -e /here").unwrap();
    wait_for_text(&mut terminal, "is open until the shell ends");
    terminal.send_line(authenticate).unwrap();
    wait_for_text(&mut terminal, "keeps its earlier identity");
    terminal.send("get /private/con\t\n").unwrap();
    terminal.flush().unwrap();
    wait_for_text(&mut terminal, "blue");
    terminal.send_line("quit").unwrap();
    terminal.exp_eof().unwrap();
}

#[test]
fn shell_works_on_a_dumb_terminal() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/a", "blue"]);
    let home = tempfile::tempdir().unwrap();
    let mut terminal = open_terminal(&cli, &home.path().join("history"), "dumb");
    wait_for_text(&mut terminal, "> ");
    terminal.send_line("get -w /a").unwrap();
    wait_for_text(&mut terminal, "blue");
    cli.run_ok(&["set", "/a", "green"]);
    wait_for_text(&mut terminal, "changed /a");
    terminal.send_line("quit").unwrap();
    terminal.exp_eof().unwrap();
}
