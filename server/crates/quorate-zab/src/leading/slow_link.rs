//! A leader steps down if its own links have much less bandwidth than those among a quorum of its followers. Such a
//! leader is alive, so the failure detector does not suspect it, but it slows down every write. The followers measure
//! the links.
//!
//! The leader does not transfer its leadership, because a transfer would wait for the records that are stuck on its
//! links.

use quorate_types::ServerId;

use super::Leader;
use crate::local::Local;

/// For how long a follower's report of faster links stays valid. It is longer than the interval at which a follower
/// compares its links, so the reports of a lasting problem leave no gaps.
const REPORT_MS: u64 = 15_000;

impl Leader {
    /// Handles the report that `server` receives data much faster from each server in `faster` than from this leader.
    pub(crate) fn on_faster_links(&mut self, server: ServerId, faster: &[ServerId], local: &Local) {
        if !local.configs.is_quorum(|voter| voter == server || faster.contains(&voter)) {
            return;
        }
        for &other in faster.iter().chain([&server]) {
            let is_reporter = other == server && self.intact_learner(server).is_some();
            // The leader's link may be so full that a server cannot even connect to send its own report. So this report
            // also counts for the servers that it names and that are not connected.
            let is_disconnected = self.connection_with(other).is_none();
            if is_reporter || is_disconnected {
                self.faster_links_ms.insert(other, local.now_ms);
            }
        }
    }

    pub(super) fn gives_way_to_faster_links(&self, local: &mut Local) -> bool {
        let has_reported =
            |voter| self.faster_links_ms.get(&voter).is_some_and(|at_ms| local.now_ms < at_ms + REPORT_MS);
        let gives_way = local.configs.is_quorum(has_reported);
        if gives_way {
            local.failed_as_leader_ms = Some(local.now_ms);
            // This server stays out of elections for a while. On its full links, the followers may need that long to
            // learn that it has stepped down, and to elect another leader.
            local.abstains_until_ms = local.now_ms + local.config.timing.init_limit_ms;
        }
        gives_way
    }
}
