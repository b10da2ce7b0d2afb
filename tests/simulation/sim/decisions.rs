//! `Decisions`: what the servers have decided and why, in the words of `quorate events`. A seed that fails prints the
//! last ones. They are no part of the trace.

use std::collections::VecDeque;

use quorate_replica::Decision;

use super::server::Id;
use super::world::World;

/// Number of decisions that a failure prints.
const PRINTED_MAX: usize = 100;

/// Each with its time in microseconds and its server, the oldest first.
#[derive(Default)]
pub(crate) struct Decisions(VecDeque<(u64, Id, Decision)>);

impl World {
    pub(crate) fn record_decision(&mut self, id: Id, decision: Decision) {
        self.print(|| format!("server {} {}", id.server_id(), describe(&decision)));
        self.count(match &decision {
            Decision::Agreement(decision) => decision.cause(),
            Decision::Requested { request, .. } => request.into(),
            Decision::SessionEnded(session) => (&session.cause).into(),
        });
        if self.decisions.0.len() == PRINTED_MAX {
            self.decisions.0.pop_front();
        }
        self.decisions.0.push_back((self.now_us, id, decision));
    }
}

impl Drop for Decisions {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        let line = |(at_us, id, decision): &(u64, Id, Decision)| {
            format!("{:>10.3} server {} {}\n", *at_us as f64 / 1000.0, id.server_id(), describe(decision))
        };
        eprint!("the last decisions, by simulated ms:\n{}", self.0.iter().map(line).collect::<String>());
    }
}

fn describe(decision: &Decision) -> String {
    match decision {
        Decision::Agreement(decision) => decision.to_string(),
        Decision::Requested { request, .. } => format!("was asked to {request}"),
        Decision::SessionEnded(session) => format!("ended session {}: {:?}", session.id, session.cause),
    }
}
