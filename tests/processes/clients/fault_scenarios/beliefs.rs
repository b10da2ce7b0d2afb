//! `Beliefs`: what each consumer shows, and whether it has said that this may be wrong.

use std::time::Instant;

use quorate_tests::harness::wait;
use serde_json::Value;
use tokio::sync::mpsc::UnboundedReceiver;

use crate::clients::reports::Line;

#[derive(Debug, Default)]
pub(super) struct Belief {
    pub(super) owner: &'static str,
    /// The index in the lines of its owner.
    pub(super) source: usize,
    pub(super) kind: &'static str,
    pub(super) path: String,
    /// Empty for a registration.
    pub(super) shows: String,
    pub(super) is_current: bool,
    /// Whether its health says that it cannot decode the data.
    pub(super) is_invalid: bool,
    pub(super) has_worked: bool,
    pub(super) has_ended: bool,
    /// Whether it was stale since it last showed the truth.
    pub(super) was_alarmed: bool,
    pub(super) reason: String,
    /// When it last said whether it is current.
    pub(super) reported_at: Option<Instant>,
    /// What it has said to people.
    pub(super) message: String,
}

impl Belief {
    pub(super) fn has_reason(&self, is_silence: bool) -> bool {
        let has_warned = !matches!(&*self.reason, "" | "TIMEOUT") || self.has_ended;
        has_warned && (is_silence || !self.reason.contains("no server has confirmed"))
    }

    pub(super) fn is_lock(&self) -> bool {
        self.kind == "lock"
    }

    fn set_stale(&mut self, reason: Option<&str>) {
        self.is_current = reason.is_none();
        self.reason = reason.unwrap_or_default().to_owned();
        self.reported_at = Some(Instant::now());
        self.has_worked |= self.is_current;
        self.was_alarmed |= !self.is_current;
    }

    pub(super) fn on_line_of_library(&mut self, line: &Value) {
        match line.as_str() {
            Some(log) if log.contains(&self.path) && log.contains("not current") => {
                self.was_alarmed = true;
                self.reason = log.to_owned();
                self.message += log;
            }
            Some(log) if log.contains(&self.path) && log.contains("invalid") => self.message += log,
            _ if line["path"] != self.path => {}
            _ if line["invalid"].is_boolean() => self.is_invalid = line["invalid"] == true,
            _ if line.get("shows").is_some() => self.shows = line["shows"].as_str().unwrap_or_default().to_owned(),
            _ => {
                self.message += line["message"].as_str().unwrap_or_default();
                self.has_ended |= line["ended"].is_string();
                self.set_stale(line["ended"].as_str().or(line["stale"].as_str()));
            }
        }
    }

    fn on_line_of_command(&mut self, line: &Value) {
        self.message += line.as_str().unwrap_or_default();
        let says = |texts: &[&str]| line.as_str().is_some_and(|line| texts.iter().any(|text| line.contains(text)));
        if let Some(data) = line["data"].as_str().or(line["holders"][0]["data"].as_str()) {
            data.clone_into(&mut self.shows);
            self.set_stale(None);
        } else if line.is_null() {
            self.has_ended = true;
        } else if says(&["not current", ": lost ", "cannot register"]) {
            self.set_stale(line.as_str());
        } else if says(&["current again", ": registered"]) {
            self.set_stale(None);
        }
    }
}

pub(super) struct Beliefs {
    pub(super) all: Vec<Belief>,
    pub(super) lines: UnboundedReceiver<Line>,
}

impl Beliefs {
    /// Waits until the condition holds for all consumers at once.
    pub(super) async fn wait(&mut self, what: &str, holds: impl Fn(&Belief) -> bool) {
        wait::until(what, async || self.check(&holds)).await;
    }

    #[track_caller]
    pub(super) fn assert(&mut self, what: &str, holds: impl Fn(&Belief) -> bool) {
        assert_eq!(self.check(holds), Ok(()), "expected: {what}");
    }

    /// The error lists the consumers for which the condition does not hold.
    pub(super) fn check(&mut self, holds: impl Fn(&Belief) -> bool) -> Result<(), String> {
        self.read_lines();
        let others: Vec<&Belief> = self.all.iter().filter(|it| !holds(it)).collect();
        if others.is_empty() { Ok(()) } else { Err(format!("{others:?}")) }
    }

    fn read_lines(&mut self) {
        while let Ok((source, line)) = self.lines.try_recv() {
            println!("{source} {line}");
            for belief in self.all.iter_mut().filter(|belief| belief.source == source) {
                assert!(!line.is_null() || belief.owner == "command", "the program has ended: {belief:?}");
                if belief.owner == "command" {
                    belief.on_line_of_command(&line)
                } else {
                    belief.on_line_of_library(&line)
                }
                assert!(
                    !belief.has_ended
                        || !belief.has_worked
                        || matches!(belief.kind, "watch" | "lock" | "worker" | "reader" | "idler"),
                    "it has given up: {belief:?}"
                );
            }
        }
    }
}
