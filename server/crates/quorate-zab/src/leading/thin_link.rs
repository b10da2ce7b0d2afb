//! A leader steps down if its own links are much thinner than those among a quorum without it. The followers measure
//! that. A transfer of leadership is no remedy, because it would wait for the records that are stuck.

use quorate_types::ServerId;

use super::Leader;
use crate::local::Local;

/// For how long a follower's report counts: longer than the interval at which it compares its links.
const REPORT_MS: u64 = 15_000;

impl Leader {
    /// Notes that `server` receives much faster from each of `faster` than from this leader.
    pub(crate) fn on_faster_links(&mut self, server: ServerId, faster: &[ServerId], local: &Local) {
        if local.configs.is_quorum(|voter| voter == server || faster.contains(&voter)) {
            for other in faster.iter().chain([&server]) {
                // The link may be so full that a server cannot even connect to report.
                if *other == server && self.intact_learner(server).is_some() || self.connection_with(*other).is_none() {
                    self.faster_links_ms.insert(*other, local.now_ms);
                }
            }
        }
    }

    pub(super) fn gives_way_to_faster_links(&self, local: &mut Local) -> bool {
        let has_reported =
            |voter| self.faster_links_ms.get(&voter).is_some_and(|at_ms| local.now_ms < at_ms + REPORT_MS);
        let gives_way = local.configs.is_quorum(has_reported);
        if gives_way {
            local.failed_as_leader_ms = Some(local.now_ms);
            // The news may take that long to get through.
            local.abstains_until_ms = local.now_ms + local.config.timing.init_limit_ms;
        }
        gives_way
    }
}
