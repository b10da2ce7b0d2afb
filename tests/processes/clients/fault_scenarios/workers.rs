//! `Workers`: holders of locks in all libraries, at any addresses. Each has a lock and a session of its own.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use quorate_client::{Client, Tls};
use quorate_tests::harness::wait;
use serde_json::json;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::beliefs::{Belief, Beliefs};
use super::consumers::Reporter;
use super::stage::Stage;
use crate::clients::PROGRAMS;
use crate::clients::program::Program;
use crate::clients::reports::Line;

pub(super) struct Workers {
    pub(super) beliefs: Beliefs,
    programs: Vec<Program>,
    pub(super) rust: Client,
    lines: UnboundedSender<Line>,
}

impl Workers {
    /// The programs, and the Rust library.
    pub(super) const SOURCES: usize = PROGRAMS.len() + 1;

    pub(super) async fn start(addresses: &[&str], ca: Option<&Path>) -> Workers {
        let (lines, mut incoming) = unbounded_channel();
        let mut programs = Vec::new();
        for (source, (name, options)) in PROGRAMS.into_iter().enumerate() {
            let mut command = Command::new(format!("{}/../../clients/{name}/contender", env!("CARGO_MANIFEST_DIR")));
            command.args(options).arg(addresses.join(",")).envs(ca.map(|ca| ("CA_FILE", ca)));
            programs.push(Program::spawn(source, command, lines.clone()));
            programs[source].send(&json!({"op": "ping"}));
            assert_eq!(wait::on(name, incoming.recv()).await, Some((source, json!({}))));
        }
        let rust = Client::builder().addresses(addresses.iter().copied());
        let rust = if let Some(ca) = ca { rust.tls(Tls::new().ca_file(ca)) } else { rust }.build();
        Workers { beliefs: Beliefs { all: Vec::new(), lines: incoming }, programs, rust, lines }
    }

    /// The lock is `/SECONDS/NAME`, with the timeout of the session. Returns the name of the library.
    pub(super) fn add(&mut self, source: usize, kind: &'static str, path: &str) -> &'static str {
        let owner = Stage::PROGRAMS.get(source).unwrap_or(&"rust");
        self.beliefs.all.push(Belief { owner, source, kind, path: path.to_owned(), ..Belief::default() });
        let reporter = Reporter { source, kind, path: path.to_owned(), lines: self.lines.clone() };
        match self.programs.get_mut(source) {
            Some(program) => program.send(&json!({"op": "consume", "kind": kind, "path": path})),
            None => drop(tokio::spawn(reporter.use_library(self.rust.clone()))),
        }
        owner
    }

    /// Starts holders one after the other, so that their keep-alives come at different times.
    pub(super) async fn hold(&mut self, count: usize, kind: &'static str, seconds: u64) {
        for number in 0..count {
            self.add(number % Workers::SOURCES, kind, &format!("/{seconds}/{number}"));
            self.all_get_their_locks().await;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    pub(super) async fn all_get_their_locks(&mut self) {
        self.beliefs.wait("locks", |it| it.shows == "held").await;
    }

    pub(super) async fn all_keep_their_locks(&mut self, seconds: u64, through: &str) {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        self.beliefs.assert(&format!("no lock is lost through {through}"), |it| !it.has_ended);
    }
}
