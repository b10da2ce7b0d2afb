//! `Caller`: one loop of an application, which makes a round of calls, waits for their outcomes, and makes the next.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

/// The libraries' default, and the time limit of a large transfer.
const CALL_SECONDS: u64 = 10;
const TRANSFER_SECONDS: u64 = 60;

pub(super) const TRANSFERS: usize = 3;
pub(super) const TRANSFER_BYTES: usize = 600_000;
const PIPELINED_WRITES: usize = 20;

/// After this number of successful rounds in a row, the calls count as working again.
const ROUNDS_TO_RESUME: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Calls {
    Writes,
    Reads,
    LargeWrites,
    LargeReads,
    Pipelines,
}

pub(super) struct Caller {
    pub(super) calls: Calls,
    /// The znode that it reads, or the parent of those that it creates.
    pub(super) path: String,
    rounds: Vec<Round>,
    is_stopped: bool,
}

struct Round {
    began: Instant,
    calls: Vec<Call>,
}

struct Call {
    path: String,
    outcome: Outcome,
}

#[derive(Debug, PartialEq)]
enum Outcome {
    Pending,
    Done,
    Failed { reason: String, maybe_applied: bool },
}

impl Round {
    fn is_pending(&self) -> bool {
        self.calls.iter().any(|call| call.outcome == Outcome::Pending)
    }

    fn is_success(&self) -> bool {
        self.calls.iter().all(|call| call.outcome == Outcome::Done)
    }
}

impl Caller {
    pub(super) fn new(calls: Calls, path: String) -> Caller {
        Caller { calls, path, rounds: Vec::new(), is_stopped: false }
    }

    pub(super) fn writes(&self) -> bool {
        !matches!(self.calls, Calls::Reads | Calls::LargeReads)
    }

    fn transfers(&self) -> bool {
        matches!(self.calls, Calls::LargeReads | Calls::LargeWrites)
    }

    pub(super) fn stop(&mut self) {
        self.is_stopped = true;
    }

    pub(super) fn is_idle(&self) -> bool {
        !self.rounds.last().is_some_and(Round::is_pending)
    }

    /// Returns the operation of the next round, if that is due.
    pub(super) fn next_operation(&mut self) -> Option<Value> {
        let interval = Duration::from_millis(match self.calls {
            Calls::Reads => 500,
            Calls::Writes | Calls::Pipelines => 1_000,
            Calls::LargeWrites | Calls::LargeReads => 2_000,
        });
        let is_early = self.rounds.last().is_some_and(|last| last.began.elapsed() < interval);
        let is_complete = self.transfers() && self.rounds.len() == TRANSFERS;
        if self.is_stopped || !self.is_idle() || is_early || is_complete {
            return None;
        }
        let name = |index: usize| format!("{}/w{}.{index}-", self.path, self.rounds.len());
        let paths = match self.calls {
            Calls::Reads | Calls::LargeReads => vec![self.path.clone()],
            Calls::Writes | Calls::LargeWrites => vec![name(0)],
            Calls::Pipelines => (0..PIPELINED_WRITES).map(name).collect(),
        };
        let path = &paths[0];
        let operation = match self.calls {
            Calls::Reads => json!({"op": "read", "path": path, "seconds": CALL_SECONDS}),
            Calls::LargeReads => json!({"op": "read", "path": path, "seconds": TRANSFER_SECONDS}),
            Calls::Writes => json!({"op": "append", "path": path, "seconds": CALL_SECONDS, "size": 0}),
            Calls::LargeWrites => {
                json!({"op": "append", "path": path, "seconds": TRANSFER_SECONDS, "size": TRANSFER_BYTES})
            }
            Calls::Pipelines => json!({"op": "pipeline", "paths": paths}),
        };
        let calls = paths.into_iter().map(|path| Call { path, outcome: Outcome::Pending }).collect();
        self.rounds.push(Round { began: Instant::now(), calls });
        Some(operation)
    }

    pub(super) fn on_line(&mut self, line: &Value) {
        let mut calls = self.rounds.last_mut().into_iter().flat_map(|round| &mut round.calls);
        let Some(call) = calls.find(|call| line["path"] == call.path) else { return };
        call.outcome = match line["error"].as_str() {
            Some(reason) => Outcome::Failed { reason: reason.to_owned(), maybe_applied: line["maybe_applied"] == true },
            None => Outcome::Done,
        };
    }

    /// Whether all transfers have ended, or the other calls work again since this time.
    pub(super) fn has_recovered_since(&self, time: Instant) -> bool {
        if self.transfers() {
            return self.rounds.len() == TRANSFERS && self.is_idle();
        }
        let finished = self.rounds.iter().rev().filter(|round| !round.is_pending());
        finished.take_while(|round| round.began > time && round.is_success()).count() >= ROUNDS_TO_RESUME
    }

    /// The reason of the first transfer that has failed.
    pub(super) fn failed_transfer(&self) -> Option<&str> {
        let mut calls = self.rounds.iter().flat_map(|round| &round.calls);
        calls.find_map(|call| match &call.outcome {
            Outcome::Failed { reason, .. } if self.transfers() => Some(reason.as_str()),
            _ => None,
        })
    }

    /// Compares the outcomes of the writes with the znodes that they have `created`, in the order of creation.
    pub(super) fn check_writes(&self, created: &[String], orders_rounds: bool) -> Result<(), String> {
        let mut end_of_earlier_rounds = None;
        for round in &self.rounds {
            let mut previous = None;
            let mut end = end_of_earlier_rounds;
            for Call { path, outcome } in &round.calls {
                let prefix = path.rsplit_once('/').unwrap().1;
                let positions: Vec<usize> = (0..created.len()).filter(|at| created[*at].contains(prefix)).collect();
                let is_explained = match outcome {
                    Outcome::Done => positions.len() == 1,
                    Outcome::Failed { maybe_applied: false, .. } => positions.is_empty(),
                    Outcome::Failed { maybe_applied: true, .. } | Outcome::Pending => positions.len() <= 1,
                };
                if !is_explained {
                    return Err(format!("a write took effect {} times: {path} {outcome:?}", positions.len()));
                }
                let Some(position) = positions.first().copied() else { continue };
                let overtakes_its_round = orders_rounds && Some(position) < previous;
                if overtakes_its_round || Some(position) < end_of_earlier_rounds {
                    return Err(format!("a write took effect out of order: {path}"));
                }
                previous = Some(position);
                // A write without a reply may take effect after later ones.
                if *outcome == Outcome::Done {
                    end = end.max(Some(position));
                }
            }
            end_of_earlier_rounds = end;
        }
        Ok(())
    }
}
