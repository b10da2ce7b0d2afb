//! The commands and programs of the README, the tutorial and the page on production run as they are printed, with the
//! default ports.
//!
//! In the output on a page, `...` stands for any text. A block of `text` without a drawing is further output of a program
//! that keeps running. A block of `python` names its file in its first line.

use std::collections::HashMap;
use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use quorate_tests::harness::{
    enter_own_network, is_in_own_network, remove_settings, replace_file, server_binary, wait, wait_for_exit,
};
use regex::{Captures, Regex};

/// Commands that stay in their terminal.
const KEEP_RUNNING: [&str; 5] = ["quorate serve", "quorate dev-cluster", "curl -sN", "greeter.py", "reporter.py"];

/// Commands that change nothing. A reader repeats them if a change has not arrived yet.
const LOOK: [&str; 5] = [" get ", " ls ", " members", "caller.py", "curl -s http"];

/// The process ids on a page.
const PID: &str = r"\b4[1-3]\d\d\b";

struct Reader {
    dir: PathBuf,
    /// The commands that each new terminal begins with.
    setup: String,
    /// The real process id for each one on the page.
    pids: HashMap<String, String>,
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
        Reader { dir: dir.to_owned(), setup: String::new(), pids: HashMap::new(), running: Vec::new() }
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
        let pid = Regex::new(PID).unwrap();
        let command = pid.replace(command, |shown: &Captures<'_>| self.pids[&shown[0]].clone());
        let is_one_of = |parts: &[&str]| parts.iter().any(|part| command.contains(part));
        if command.starts_with("export ") {
            self.setup += &format!("{command}\n");
        } else if is_one_of(&KEEP_RUNNING) {
            let (terminal, expected) = (self.open(&command), pattern(printed));
            wait::until_blocking(&command, || expected.is_match(&terminal.text()));
            let text = terminal.text();
            let real = expected.captures(&text).unwrap();
            let pids = pid.find_iter(printed).zip(real.iter().skip(1).flatten());
            self.pids.extend(pids.map(|(shown, real)| (shown.as_str().to_owned(), real.as_str().to_owned())));
            self.running.push(terminal);
        } else {
            let whole = Regex::new(&format!(r"\A{}\s*\z", pattern(printed))).unwrap();
            wait::until_blocking(&command, || {
                let mut terminal = self.open(&command);
                let is_as_printed = wait_for_exit(&mut terminal.shell).success() && whole.is_match(&terminal.text());
                assert!(is_as_printed || is_one_of(&LOOK), "{command}:\n{}", terminal.text());
                is_as_printed
            });
        }
    }

    /// Runs commands that have to succeed, with any output.
    fn run_once(&self, commands: &str) {
        let mut terminal = self.open(commands);
        assert!(wait_for_exit(&mut terminal.shell).success(), "{}", terminal.text());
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

/// Matches the printed output, and has a group for each process id.
fn pattern(printed: &str) -> Regex {
    let dots = Regex::new(r"\s*\.\.\.\s*").unwrap();
    let parts: Vec<String> = dots.split(printed.trim_end()).map(regex::escape).collect();
    Regex::new(&Regex::new(PID).unwrap().replace_all(&parts.join("(?s:.*?)"), r"(\d+)")).unwrap()
}

#[test]
fn readme_works_as_printed() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let dir = tempfile::tempdir().unwrap();
    let mut reader = Reader::new(dir.path());
    // What `cargo run` starts, after a build that is too slow for a test.
    reader.run("quorate serve", "serves; data is in quorate-data");
    reader.follow(include_str!("../../README.md"));
}

#[test]
fn page_on_apply_works_as_printed() {
    let (server, dir) = (quorate_tests::harness::Server::start(), tempfile::tempdir().unwrap());
    let page = include_str!("../../docs/using/apply.md");
    Reader::new(dir.path())
        .follow(&page.replace("$ quorate", &format!("$ quorate --server {}", server.address("grpc"))));
}

#[test]
fn tutorial_works_as_printed() {
    let page = include_str!("../../docs/using/tutorial.md");
    let (installation, rest) = page.split_once("Servers that work together").unwrap();
    let (building, breaking) = rest.split_once("## Kill a server").unwrap();
    let clone = Path::new(env!("CARGO_TARGET_TMPDIR")).join("tutorial");
    // The installation needs the package registry, which the own network lacks.
    if !is_in_own_network() {
        let _ = fs::remove_dir_all(&clone);
        fs::create_dir_all(&clone).unwrap();
        std::os::unix::fs::symlink(concat!(env!("CARGO_MANIFEST_DIR"), "/../clients"), clone.join("clients")).unwrap();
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

/// Stands in for three hosts, as the page says for a rehearsal: each is a directory with a loopback address of its own.
const HOSTS: &str = r#"
scp() {
    local home="${!#%.example:}"
    mkdir -p $home/{etc,var/lib,var/log}/quorate && cp "${@:1:$#-1}" $home
    sed -i "s|0.0.0.0|127.0.0.$(tr abc 123 <<< $home)|; s|= \"/|= \"$PWD/$home/|; 1i zookeeper = 'none'" $home/quorate.toml
}
sudo() { eval "$(sed "s|-[ug] quorate||; s| /etc| $PWD/etc|" <<< "$*")"; }
systemctl() { quorate serve --config etc/quorate/quorate.toml > log 2>&1 & }
trap 'kill $(jobs -p)' EXIT
export no_proxy='*'
"#;

/// What a service with an ordinary token tries afterwards.
const MISCHIEF: &str = r#"
quorate create /open-team
quorate tenant create shop
limits=/zookeeper/quota/future/zookeeper_limits
for attempt in 'protect /' 'setAcl / auth::cdrwa' 'setAcl /zookeeper/quota auth::cdrwa' 'setquota -N 1 /open-team' \
    "create -p "{$limits,${limits/future/alice},${limits/future/tenants}}" countHardLimit=1" 'get /alice/greeting'; do
    QUORATE_TOKEN=$(cat billing.token) quorate $attempt && exit 1 || [ $? = 5 ]
done
QUORATE_TOKEN=$(cat billing.token) quorate protect /billing
quorate setquota -N 100 /billing
QUORATE_TOKEN=$(cat backup.token) quorate backup second.snapshot
openssl verify -x509_strict -CAfile ca.pem server.pem
"#;

#[test]
fn steps_for_production_keep_ordinary_tokens_from_backups_and_quotas() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("hosts"), "127.0.0.1 a.example\n127.0.0.2 b.example\n127.0.0.3 c.example\n").unwrap();
    replace_file("/etc/hosts", &dir.path().join("hosts"));
    let (page, _) = include_str!("../../docs/operating/production.md").split_once("## Alerts").unwrap();
    let command = Regex::new(r"(?m)^\$ (.*<<'END'\n(?s:.*?)\nEND\n|(?:.*\\\n)*.*\n)").unwrap();
    let mut script = format!("set -e{HOSTS}");
    for block in page.split("```").skip(1).step_by(2) {
        let commands: String = command.captures_iter(block).map(|found| found[1].to_owned()).collect();
        if !commands.contains("systemctl") {
            script += &commands;
            continue;
        }
        for (id, host) in (1..).zip(["a", "b", "c"]) {
            script += &format!("cd {host}\n{}cd ..\n", commands.replace("server_id = 1", &format!("server_id = {id}")));
        }
        script += "for host in a b c; do until curl -sf http://$host.example:7183/readyz; do sleep 0.1; done; done\n";
    }
    Reader::new(dir.path()).run_once(&(script + MISCHIEF));
}
