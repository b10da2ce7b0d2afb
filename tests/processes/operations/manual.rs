//! The commands and programs of the README and the tutorial run as they are printed, with the default ports.
//!
//! In the output on a page, `...` stands for any text. A block of `text` without a drawing is further output of a program
//! that keeps running. A block of `python` names its file in its first line.

use std::collections::HashMap;
use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use quorate_tests::harness::{
    Server, ServerOptions, enter_own_network, is_in_own_network, remove_settings, server_binary, wait, wait_for_exit,
};
use regex::{Captures, Regex};

/// Commands that stay in their terminal.
const KEEP_RUNNING: [&str; 5] = ["quorate serve", "quorate dev-cluster", "curl -sN", "greeter.py", "reporter.py"];

/// Commands that change nothing. A reader repeats them if a change has not arrived yet.
const LOOK: [&str; 5] = [" get ", " ls ", " members", "caller.py", "curl -s http"];

/// The process ids and the zxid on a page that stand for those of a real run.
const PLACEHOLDER: &str = r"\b(?:4[1-3]\d\d|0x10000002a)\b";

struct Reader {
    dir: PathBuf,
    /// The commands that each new terminal begins with.
    setup: String,
    /// The real value of each placeholder on the page.
    values: HashMap<String, String>,
    running: Vec<Terminal>,
}

/// Dropping it kills its programs.
struct Terminal {
    shell: Child,
    output: tempfile::NamedTempFile,
}

impl Terminal {
    fn text(&self) -> String {
        fs::read_to_string(&self.output).unwrap()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        if let Ok(None) = self.shell.try_wait() {
            let group = rustix::process::Pid::from_child(&self.shell);
            let _ = rustix::process::kill_process_group(group, rustix::process::Signal::KILL);
            let _ = self.shell.wait();
        }
    }
}

impl Reader {
    fn new(dir: &Path) -> Reader {
        Reader { dir: dir.to_owned(), setup: String::new(), values: HashMap::new(), running: Vec::new() }
    }

    fn follow(&mut self, page: &str) {
        for block in page.split("```").skip(1).step_by(2) {
            match block.split_once('\n').unwrap() {
                ("python", code) => fs::write(self.dir.join(code.split_whitespace().nth(1).unwrap()), code).unwrap(),
                ("text", drawing) if !drawing.is_ascii() => {}
                ("text", printed) => {
                    let expected = pattern(printed);
                    wait::until_blocking(printed, || {
                        self.running.iter().any(|terminal| expected.is_match(&terminal.text()))
                    });
                }
                ("console", steps) => {
                    for step in format!("\n{steps}").split("\n$ ").skip(1) {
                        let (command, printed) = step.split_once('\n').unwrap_or((step, ""));
                        self.run(command, printed);
                    }
                }
                (language, _) => panic!("a block of {language:?} would not be run"),
            }
        }
    }

    fn run(&mut self, command: &str, printed: &str) {
        let placeholder = Regex::new(PLACEHOLDER).unwrap();
        let command = placeholder.replace(command, |shown: &Captures<'_>| self.values[&shown[0]].clone());
        let is_one_of = |parts: &[&str]| parts.iter().any(|part| command.contains(part));
        if command.starts_with("export ") || command.starts_with(". ") {
            self.setup += &format!("{command}\n");
        } else if is_one_of(&KEEP_RUNNING) {
            let terminal = self.open(&command);
            let expected = pattern(printed);
            wait::until_blocking(&command, || expected.is_match(&terminal.text()));
            self.learn_values(printed, &terminal.text());
            self.running.push(terminal);
        } else {
            let whole = Regex::new(&format!(r"\A{}\s*\z", pattern(printed))).unwrap();
            let text = wait::until_blocking(&command, || {
                let mut terminal = self.open(&command);
                let is_as_printed = wait_for_exit(&mut terminal.shell).success() && whole.is_match(&terminal.text());
                assert!(is_as_printed || is_one_of(&LOOK), "{command}:\n{}", terminal.text());
                is_as_printed.then(|| terminal.text())
            });
            self.learn_values(printed, &text);
        }
    }

    fn learn_values(&mut self, printed: &str, output: &str) {
        let real = pattern(printed).captures(output).unwrap();
        for (shown, real) in Regex::new(PLACEHOLDER).unwrap().find_iter(printed).zip(real.iter().skip(1).flatten()) {
            self.values.insert(shown.as_str().to_owned(), real.as_str().to_owned());
        }
    }

    fn open(&self, command: &str) -> Terminal {
        let output = tempfile::NamedTempFile::new().unwrap();
        let path = format!("{}:{}", server_binary().parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut bash = Command::new("bash");
        remove_settings(&mut bash);
        bash.args(["-c", &format!("exec 2>&1\n{}{command}", self.setup)]).current_dir(&self.dir).process_group(0);
        // Python writes each line at once only to a terminal.
        bash.env("PATH", path).env("PYTHONUNBUFFERED", "1").env("no_proxy", "127.0.0.1");
        Terminal { shell: bash.stdin(Stdio::null()).stdout(File::create(&output).unwrap()).spawn().unwrap(), output }
    }
}

/// Matches the printed output, and has a group for each placeholder.
fn pattern(printed: &str) -> Regex {
    let dots = Regex::new(r"\s*\.\.\.\s*").unwrap();
    let parts: Vec<String> = dots.split(printed.trim_end()).map(regex::escape).collect();
    Regex::new(&Regex::new(PLACEHOLDER).unwrap().replace_all(&parts.join("(?s:.*?)"), r"(0x[0-9a-f]+|\d+)")).unwrap()
}

#[test]
fn readme_works_as_printed() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let dir = tempfile::tempdir().unwrap();
    let mut reader = Reader::new(dir.path());
    // What `cargo run` starts, after a build that is too slow for a test.
    reader.run("quorate serve", "serves; data is in quorate-data");
    let (with_one_server, with_tenants) =
        include_str!("../../../README.md").split_once("stop the server first").unwrap();
    reader.follow(with_one_server);
    reader.running.clear();
    wait::until_blocking("the end of the server", || std::net::TcpListener::bind("127.0.0.1:7180").is_ok());
    reader.follow(with_tenants);
}

#[test]
fn page_on_apply_works_as_printed() {
    let server = Server::start();
    let dir = tempfile::tempdir().unwrap();
    let page = include_str!("../../../docs/using/apply.md");
    Reader::new(dir.path())
        .follow(&page.replace("$ quorate", &format!("$ quorate --server {}", server.address("grpc"))));
}

#[test]
fn page_on_undo_works_as_printed() {
    let arguments = vec!["--record-authors".to_owned()];
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let dir = tempfile::tempdir().unwrap();
    let page = include_str!("../../../docs/using/undo.md");
    Reader::new(dir.path())
        .follow(&page.replace("$ quorate", &format!("$ quorate --server {}", server.address("grpc"))));
}

#[test]
fn tutorial_works_as_printed() {
    let page = include_str!("../../../docs/using/tutorial.md");
    let (installation, rest) = page.split_once("Servers that work together").unwrap();
    let (building, breaking) = rest.split_once("## Kill a server").unwrap();
    let clone = Path::new(env!("CARGO_TARGET_TMPDIR")).join("tutorial");
    // The installation needs the package registry, which the own network lacks.
    if !is_in_own_network() {
        let _ = fs::remove_dir_all(&clone);
        fs::create_dir_all(&clone).unwrap();
        std::os::unix::fs::symlink(concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients"), clone.join("clients"))
            .unwrap();
        // In one terminal, because of `cd`. pip may add a notice about its own version.
        let commands: Vec<&str> = installation.lines().filter_map(|line| line.strip_prefix("$ ")).collect();
        Reader::new(&clone).run(&commands.join(" && "), "...");
    }
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let mut reader = Reader::new(&clone.join("tutorial"));
    // Tests that run in the background would pass on that they ignore Ctrl-C.
    reader.follow(&building.replace("$ venv/", "$ exec env --default-signal=INT venv/"));
    // Usually it leads already.
    reader.run("quorate transfer-leadership 3", "...");
    reader.follow(breaking);
    // The first terminal has the servers.
    for terminal in &mut reader.running[1..] {
        let program = rustix::process::Pid::from_child(&terminal.shell);
        rustix::process::kill_process(program, rustix::process::Signal::INT).unwrap();
        wait_for_exit(&mut terminal.shell);
        assert!(!terminal.text().contains("Traceback"), "{}", terminal.text());
    }
}
