//! LifetimeTruth: no TTL znode and no container is deleted before the end of its lifetime, even if the servers' wall
//! clocks are wrong and servers restart. TxnTimes: when wall clocks are correct, so are the times of txns.

use std::collections::BTreeMap;

use quorate_tree::{CLOCK_SKEW_MAX_MS, CONTAINER_GRACE_MS};
use quorate_types::{NodeKind, Txn, TxnBody, TxnOp, path};

use super::tenants::path_in_tenant;
use crate::sim::server::Clock;

/// Parent of all TTL znodes and containers. Their names are not reused.
pub(crate) const DIRECTORY: &str = "/fleeting";

struct Lifetime {
    since_us: u64,
    lifetime_ms: u64,
}

pub(crate) struct Lifetimes {
    by_path: BTreeMap<String, Lifetime>,
    /// Maximum error of the speed of clocks, in parts per million.
    drift: u64,
    /// The wall clocks of all servers are correct, so the times of txns are checked.
    pub(crate) are_clocks_correct: bool,
}

impl Lifetimes {
    pub(crate) fn new(drift: u64) -> Lifetimes {
        Lifetimes { by_path: BTreeMap::new(), drift, are_clocks_correct: false }
    }

    pub(crate) fn on_propose(&self, txn: &Txn, now_us: u64) {
        let expected_ms = Clock::correct_wall_ms(now_us);
        let drift_ms = now_us / 1000 * self.drift / 1_000_000;
        let wrong_by_ms = txn.time_ms.abs_diff(expected_ms);
        let allowed_ms = Clock::WALL_ERROR_MAX_MS + drift_ms + CLOCK_SKEW_MAX_MS as u64 + 1;
        assert!(
            !self.are_clocks_correct || wrong_by_ms <= allowed_ms,
            "TxnTimes: a txn has the time {} instead of {expected_ms}",
            txn.time_ms
        );
    }

    pub(crate) fn on_commit(&mut self, txn: &Txn, now_us: u64) {
        let TxnBody::Ops { ops, .. } = &txn.body else { return };
        for op in ops {
            match op {
                TxnOp::Create { path, kind: NodeKind::Ttl { ttl_ms }, .. } => self.begin(path, *ttl_ms, now_us),
                TxnOp::Delete { path, .. } => {
                    self.on_delete(path, now_us);
                    let is_container = |path: &&str| path::parent(path_in_tenant(path)) == Some(DIRECTORY);
                    if let Some(container) = path::parent(path).filter(is_container) {
                        self.begin(container, CONTAINER_GRACE_MS, now_us);
                    }
                }
                _ => {}
            }
        }
    }

    fn begin(&mut self, path: &str, lifetime_ms: u64, now_us: u64) {
        self.by_path.insert(path.to_owned(), Lifetime { since_us: now_us, lifetime_ms });
    }

    fn on_delete(&mut self, path: &str, now_us: u64) {
        let Some(Lifetime { since_us, lifetime_ms }) = self.by_path.remove(path) else { return };
        // As measured by the fastest possible clock, rounded up.
        let age_ms = (now_us - since_us) / 1000 * (1_000_000 + self.drift) / 1_000_000 + 2;
        assert!(age_ms >= lifetime_ms, "LifetimeTruth: {path} was deleted after {age_ms} ms of {lifetime_ms}");
    }

    /// A restore has replaced the state: all lifetimes start again.
    pub(crate) fn on_restore(&mut self, now_us: u64) {
        self.by_path.values_mut().for_each(|lifetime| lifetime.since_us = now_us);
    }
}
