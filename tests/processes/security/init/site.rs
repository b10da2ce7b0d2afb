//! `Site`: the machine of an operator, and hosts with the paths and the user of the Debian package. The operator types
//! the steps that `quorate init` prints, and those of the manual, as they stand.

use std::fs;

use quorate_tests::harness::Server;
use regex::Regex;
use serde_json::Value;
use tempfile::TempDir;

use super::terminal::{Terminal, commands_in};

pub(super) const FOUNDERS: [&str; 3] = ["a.example", "b.example", "c.example"];

pub(super) const BECOME_OPERATOR: &str = ". quorate-ensemble/operator/settings.sh";

pub(super) struct Site {
    pub(super) terminal: Terminal,
    dir: TempDir,
}

impl Site {
    /// The operator is in an empty directory, and nothing runs on the five hosts yet.
    pub(super) fn new() -> Site {
        Site::with_hosts(5)
    }

    pub(super) fn with_hosts(count: u8) -> Site {
        let dir = tempfile::tempdir().unwrap();
        let mut terminal = Terminal::open("bash", dir.path());
        terminal.run(include_str!("hosts.sh"));
        let hosts: Vec<String> = (0..count).map(host_name).collect();
        terminal.run(&format!("create_hosts {}", hosts.join(" ")));
        Site { terminal, dir }
    }

    /// Founds an ensemble on the first three hosts, and ends as its operator.
    pub(super) fn found(&mut self) {
        self.follow("quorate init a.example b.example c.example", &FOUNDERS);
        self.terminal.run(BECOME_OPERATOR);
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.dir.path().join(file)).unwrap()
    }

    pub(super) fn run_on(&mut self, hosts: &[impl AsRef<str>], command: &str) {
        for host in hosts {
            self.terminal.run(&format!("on {} '{}'", host.as_ref(), command.replace('\'', r"'\''")));
        }
    }

    pub(super) fn wait_until_ready(&mut self, hosts: &[impl AsRef<str>]) {
        for host in hosts {
            let host = host.as_ref();
            self.terminal
                .wait_for(&format!("curl -sf http://{host}:7183/readyz || ! tail .machines/*/var/log/journal"));
        }
    }

    /// Runs a command of `quorate init` for these hosts, and then the steps that it prints. Returns the number of
    /// commands besides those that copy files and start servers.
    pub(super) fn follow(&mut self, init: &str, hosts: &[impl AsRef<str>]) -> usize {
        self.follow_where(init, hosts, |_| true)
    }

    /// Like `follow`, but only with the steps whose text applies.
    pub(super) fn follow_where(
        &mut self,
        init: &str,
        hosts: &[impl AsRef<str>],
        applies: impl Fn(&str) -> bool,
    ) -> usize {
        let instructions = self.terminal.run(init);
        assert_eq!(Server::find_secret(&instructions), None);
        let other_hosts = Regex::new(r"On each other host \((.*)\)").unwrap();
        let mut count = 1;
        for (text, command) in commands_in(&instructions).into_iter().filter(|(text, _)| applies(text)) {
            if let Some(found) = other_hosts.captures(&text) {
                self.run_on(&found[1].split(", ").collect::<Vec<_>>(), &command);
                continue;
            }
            if ["On each host", "On the host", "On a new machine"].iter().any(|place| text.contains(place)) {
                self.run_on(hosts, &command);
                continue;
            }
            if text.contains("When all servers run") || text.contains("is up to date") {
                self.wait_until_ready(hosts);
            }
            if text.contains("is up to date") {
                let pending = r#"grep -E '"(amnesiac|synchronizing)":true' <<< "$members""#;
                self.terminal.wait_for(&format!("members=$(quorate members --output json) && ! {pending}"));
            }
            let printed = self.terminal.run(&command);
            assert!(!printed.contains("warning") && !printed.contains("quorate:"), "{command}: {printed}");
            count += usize::from(!command.starts_with("scp "));
        }
        count
    }

    /// Runs the commands in a part of the manual. Those that begin with `sudo` are for each of the hosts.
    pub(super) fn follow_page(&mut self, page: &str, hosts: &[impl AsRef<str>]) {
        for command in commands_of_page(page) {
            if command.starts_with("sudo ") {
                self.run_on(hosts, &command);
            } else if command.ends_with("/readyz") {
                self.wait_until_ready(hosts);
            } else {
                self.terminal.run(&command);
            }
        }
    }

    /// Returns `None` if the server does not answer.
    pub(super) fn status_at(&mut self, host: &str) -> Option<Value> {
        let (_, printed) = self.terminal.attempt(&format!("quorate --server https://{host}:7181 status --output json"));
        serde_json::from_str(&printed).ok()
    }

    /// Waits until `quorate status` at a host reports a problem with this text.
    pub(super) fn wait_for_problem(&mut self, host: &str, text: &str) {
        let status = format!("status=$(quorate --server https://{host}:7181 status)");
        self.terminal.wait_for(&format!(r#"{status}; echo "$status"; [[ $status == *'{text}'* ]]"#));
    }

    pub(super) fn wait_until_healthy(&mut self) {
        let status = "status=$(quorate status --output json)";
        self.terminal.wait_for(&format!(r#"{status}; echo "$status"; [[ $status == *'"problems":[]'* ]]"#));
    }
}

/// Returns `a.example` for 0, and so on.
pub(super) fn host_name(index: u8) -> String {
    format!("{}.example", char::from(b'a' + index))
}

/// Returns the part of a page below a heading of any level, up to the next heading.
pub(super) fn section<'a>(page: &'a str, heading: &str) -> &'a str {
    let (_, below) = page.split_once(&format!("# {heading}\n")).unwrap();
    below.split("\n#").next().unwrap()
}

/// Returns the commands after the prompts, each with its continued lines or its here-document.
pub(super) fn commands_of_page(page: &str) -> Vec<String> {
    let command = Regex::new(r"(?m)^ *\$ (.*<< END\n(?:.*\n)*?END|(?:.*\\\n)*.*)").unwrap();
    command.captures_iter(page).map(|found| found[1].to_owned()).collect()
}
