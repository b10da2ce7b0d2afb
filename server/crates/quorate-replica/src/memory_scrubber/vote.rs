//! `ChecksumVote`: collects the checksums of all servers at one zxid, and then sends all of them to each server.
//!
//! The leader only passes the checksums on, and has no more say than the others: each server judges for itself. A
//! server without a leader holds a vote in which only it takes part.

use alloc::collections::BTreeMap;

use quorate_types::{ServerId, Zxid};
use quorate_zab::ConnectionId;

use super::checksum::{Checksum, Checksums};
use crate::context::Context;
use crate::messages::ToLearner;

/// Once the leader has its own checksum, it waits for those of the others for as long again as its own scan took, plus
/// this time.
const WAIT_MS: u64 = 3_000;

#[derive(Debug)]
pub(super) struct ChecksumVote {
    pub(super) zxid: Zxid,
    learners: BTreeMap<ServerId, ConnectionId>,
    checksums: Checksums,
    began_ms: u64,
    deadline_ms: u64,
}

impl ChecksumVote {
    /// Asks all connected members for their checksums. It also asks the `requester`, which may be a learner that is no
    /// member yet.
    pub(super) fn begin(requester: ServerId, cx: &mut Context) -> ChecksumVote {
        let zab = &cx.agreement.zab;
        let mut learners = BTreeMap::new();
        for server in zab.members().into_keys().chain([requester]) {
            if let Some(connection) = zab.connection_with(server) {
                learners.insert(server, connection);
            }
        }
        // Every learner can still scan its state at the leader's last commit. None has applied a later txn, and this
        // request reaches it before any later commit does.
        let zxid = if learners.is_empty() { cx.tree.applied() } else { zab.commit() };
        for connection in learners.values() {
            cx.agreement.send_to_learner(*connection, &ToLearner::ChecksumVote(zxid));
        }
        ChecksumVote { zxid, learners, checksums: Checksums::new(), began_ms: cx.now_ms(), deadline_ms: u64::MAX }
    }

    pub(super) fn add(&mut self, server: ServerId, checksum: Checksum, cx: &Context) {
        self.checksums.insert(server, checksum);
        if server == cx.config.server {
            let own_scan_ms = cx.now_ms() - self.began_ms;
            self.deadline_ms = cx.now_ms() + own_scan_ms + WAIT_MS;
        }
    }

    /// Whether all checksums have arrived, or the deadline has passed. A learner whose connection has ended since it
    /// was asked will never answer, so it is not awaited.
    pub(super) fn is_over(&self, cx: &Context) -> bool {
        let is_awaited = |(server, connection): (&ServerId, &ConnectionId)| {
            let is_connected = cx.agreement.zab.connection_with(*server) == Some(*connection);
            is_connected && !self.checksums.contains_key(server)
        };
        let is_complete = self.checksums.contains_key(&cx.config.server) && !self.learners.iter().any(is_awaited);
        is_complete || cx.now_ms() >= self.deadline_ms
    }

    pub(super) fn finish(self, cx: &mut Context) -> Checksums {
        let message = ToLearner::Checksums(self.checksums.clone());
        for connection in self.learners.into_values() {
            cx.agreement.send_to_learner(connection, &message);
        }
        self.checksums
    }
}
