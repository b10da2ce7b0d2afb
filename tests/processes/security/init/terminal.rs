//! `Terminal`: a shell in which a test types one command after another, so that variables last.

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use quorate_tests::harness::{remove_settings, server_binary, wait};
use rustix::process::{Pid, Signal, kill_process_group};

/// Precedes the exit code of each command in the output.
const END_MARK: &str = "end of the command: ";

/// Dropping it kills the shell, and all that the shell has started.
pub(super) struct Terminal {
    shell: Child,
    output: BufReader<ChildStdout>,
}

impl Terminal {
    /// `shell` is `sh` or `bash`. It finds the program under test as `quorate`.
    pub(super) fn open(shell: &str, dir: &Path) -> Terminal {
        let path = format!("{}:{}", server_binary().parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut command = Command::new(shell);
        remove_settings(&mut command);
        command.current_dir(dir).env("PATH", path).env("no_proxy", "*").process_group(0);
        let mut shell = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        Terminal { output: BufReader::new(shell.stdout.take().unwrap()), shell }
    }

    /// Returns the exit code, and standard output with standard error.
    pub(super) fn attempt(&mut self, command: &str) -> (i32, String) {
        let typed = format!("{{ {command}\n}} < /dev/null 2>&1; printf '\\n{END_MARK}%s\\n' $?\n");
        self.shell.stdin.as_mut().unwrap().write_all(typed.as_bytes()).unwrap();
        let mut printed = String::new();
        loop {
            let mut line = String::new();
            assert_ne!(self.output.read_line(&mut line).unwrap(), 0, "the shell has ended at {command}: {printed}");
            match line.strip_prefix(END_MARK) {
                Some(code) => return (code.trim().parse().unwrap(), printed.trim_end().to_owned()),
                None => printed += &line,
            }
        }
    }

    /// Runs a command that has to succeed.
    pub(super) fn run(&mut self, command: &str) -> String {
        let (code, printed) = self.attempt(command);
        assert_eq!(code, 0, "{command}: {printed}");
        printed
    }

    /// Repeats a command until it succeeds.
    pub(super) fn wait_for(&mut self, command: &str) {
        wait::until_blocking(command, || match self.attempt(command) {
            (0, _) => Ok(()),
            failed => Err(failed),
        });
    }

    /// Runs a command that has to fail with this exit code, and with a message that has this text.
    pub(super) fn run_failing(&mut self, command: &str, code: i32, text: &str) {
        let (actual, printed) = self.attempt(command);
        assert!(actual == code && printed.contains(text), "{command}: exit code {actual}: {printed}");
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = kill_process_group(Pid::from_child(&self.shell), Signal::KILL);
        let _ = self.shell.wait();
    }
}

/// Returns the commands in printed instructions, which are their indented lines, each with the text that precedes it.
pub(super) fn commands_in(instructions: &str) -> Vec<(String, String)> {
    let mut commands = Vec::new();
    let mut text = String::new();
    let mut is_after_command = false;
    for line in instructions.replace("\\\n", "").lines().filter(|line| !line.is_empty()) {
        if line.starts_with(' ') {
            commands.push((text.clone(), line.trim().to_owned()));
        } else if is_after_command {
            text = line.to_owned();
        } else {
            text = format!("{text} {line}");
        }
        is_after_command = line.starts_with(' ');
    }
    commands
}
