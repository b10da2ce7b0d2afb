//! `Poll`: collects the readings of all servers at one zxid, and sends all of them to each server.
//!
//! The leader only carries the readings: each server judges for itself. A server without a leader polls only itself.

use alloc::collections::BTreeMap;

use quorate_types::{Features, ServerId, Zxid};
use quorate_zab::ConnectionId;

use super::reading::{Reading, Readings};
use crate::context::Context;
use crate::messages::ToLearner;

/// How long a poll waits for the other servers after the leader's own reading, besides the time that this one took.
const WAIT_MS: u64 = 3_000;

#[derive(Debug)]
pub(super) struct Poll {
    pub(super) zxid: Zxid,
    learners: BTreeMap<ServerId, ConnectionId>,
    readings: Readings,
    began_ms: u64,
    ends_ms: u64,
}

impl Poll {
    /// Asks all members, and the `requester`, which may follow without being one.
    pub(super) fn begin(requester: ServerId, cx: &mut Context) -> Poll {
        let zab = &cx.agreement.zab;
        let servers = zab.members().into_keys().chain([requester]);
        let able = servers.filter(|server| zab.features_of(*server).contains(Features::POLLS));
        let learners: BTreeMap<_, _> = able.filter_map(|server| Some((server, zab.connection_with(server)?))).collect();
        // No learner is beyond this commit, and the question reaches it before any later commit does.
        let zxid = if learners.is_empty() { cx.tree.applied() } else { zab.commit() };
        for connection in learners.values() {
            cx.agreement.send_to_learner(*connection, &ToLearner::Poll(zxid));
        }
        Poll { zxid, learners, readings: Readings::new(), began_ms: cx.now_ms(), ends_ms: u64::MAX }
    }

    pub(super) fn add(&mut self, server: ServerId, reading: Reading, cx: &Context) {
        self.readings.insert(server, reading);
        if server == cx.config.server {
            self.ends_ms = cx.now_ms() + (cx.now_ms() - self.began_ms) + WAIT_MS;
        }
    }

    pub(super) fn is_over(&self, cx: &Context) -> bool {
        let stays = |server: &&ServerId| cx.agreement.zab.connection_with(**server) == Some(self.learners[server]);
        let mut awaited = self.learners.keys().filter(stays).chain([&cx.config.server]);
        awaited.all(|server| self.readings.contains_key(server)) || cx.now_ms() >= self.ends_ms
    }

    pub(super) fn finish(self, cx: &mut Context) -> Readings {
        let message = ToLearner::Readings(self.readings.clone());
        self.learners.into_values().for_each(|connection| cx.agreement.send_to_learner(connection, &message));
        self.readings
    }
}
