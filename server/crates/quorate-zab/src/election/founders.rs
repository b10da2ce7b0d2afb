//! If no operator has declared an ensemble to be new, it begins once all its founding voters are reachable and blank.
//!
//! A server is *blank* if it has never promised or logged anything, as far as its disk shows. Such a server may have
//! lost its data, so it counts in no quorum. If all servers are blank, no quorum is possible. In this case, a server
//! counts once all other founding voters have reported that they are blank. Only reports since the start of this server
//! are used. Counting is then safe:
//!
//! - No voter's disk holds a committed record.
//! - No leader relies on a promise that this server has lost with its disk. Such a leader would have durably promised
//!   the epoch itself, and would not be blank.
//!
//! If any server reports that it is not blank, an ensemble exists already, perhaps with other voters than the founding
//! ones. Then this server waits until a leader readmits it, like every amnesiac server.
//!
//! It also waits after [`crate::Input::UnknownPeer`], because that peer cannot report anything. For example, an ensemble
//! has grown from servers 1 to 3 to five, and the first three have lost their disks, and still list only each other.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use quorate_types::{Members, ServerId};

use crate::local::Local;
use crate::message::{Notification, VotingStatus};
use crate::output::Output;

/// How long the founding voters wait for each other's votes before they elect a leader. A server that misses the
/// election may have to be readmitted before it counts.
const FOUNDERS_WAIT_MS: u64 = 1_000;

/// What other servers have reported about their data.
#[derive(Clone, Debug, Default)]
pub(super) struct Founders {
    /// The servers whose last notification in this election says that they are blank.
    blank: BTreeSet<ServerId>,
    /// The servers whose last notification in this election says that they have promised or logged something.
    with_data: BTreeSet<ServerId>,
    /// [`Local::readmit`] was called, and its record is not durable yet.
    is_submitted: bool,
    /// When this server began to count.
    counts_since_ms: Option<u64>,
}

impl Founders {
    pub(super) fn on_notification(&mut self, from: ServerId, notification: &Notification, local: &Local) {
        self.blank.remove(&from);
        self.with_data.remove(&from);
        if !notification.is_blank {
            self.with_data.insert(from);
        } else if have_same_voters(&notification.members, &local.config.founding) {
            // Otherwise the sender belongs to another ensemble.
            self.blank.insert(from);
        }
    }

    /// Calls [`Local::readmit`], so that this server counts, if all founding voters are blank.
    pub(super) fn begin_ensemble_if_all_blank(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        let Some(awaited) = self.awaited_founders(local) else { return };
        if awaited.is_empty() && !self.is_submitted {
            self.is_submitted = true;
            local.readmit(out);
        }
    }

    /// The other founding voters that have not yet reported that they are blank; `None` if this server cannot take part
    /// in the beginning of an ensemble.
    pub(super) fn awaited_founders(&self, local: &Local) -> Option<Vec<ServerId>> {
        let founding = &local.config.founding;
        let is_founder = founding.servers.contains_key(&local.me()) && founding.voters().next().is_some();
        if local.voting_status == VotingStatus::Voter || !is_founder || !local.is_blank() || !self.with_data.is_empty()
        {
            return None;
        }
        let is_awaited = |server: &ServerId| *server != local.me() && !self.blank.contains(server);
        Some(founding.voters().filter(is_awaited).collect())
    }

    /// Handles the disk's report that operations are durable. Returns whether this server has just begun to count.
    pub(super) fn on_synced(&mut self, local: &Local) -> bool {
        let is_durable = self.is_submitted && local.voting_status == VotingStatus::Voter;
        if is_durable {
            self.is_submitted = false;
            self.counts_since_ms = Some(local.now_ms);
        }
        is_durable
    }

    /// Whether the election has to wait for the votes of all founders: see [`FOUNDERS_WAIT_MS`].
    pub(super) fn waits_for_founders(&self, local: &Local) -> bool {
        self.counts_since_ms.is_some_and(|since_ms| local.now_ms < since_ms + FOUNDERS_WAIT_MS)
    }
}

/// Whether two configurations have the same voters, at any addresses.
fn have_same_voters(one: &Members, other: &Members) -> bool {
    one.voters().eq(other.voters())
}
