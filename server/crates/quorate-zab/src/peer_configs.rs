//! `PeerConfigs`: newer configurations, which other servers have reported and this server's log does not hold.
//!
//! They help to find a leader, and never decide what a quorum is. Of each server, only the last reported configuration
//! is kept: an earlier one may never have been committed, and may have been truncated since.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use quorate_types::{Member, Members, ServerId, Zxid};

#[derive(Clone, Debug, Default)]
pub(crate) struct PeerConfigs {
    reported: BTreeMap<ServerId, Members>,
}

impl PeerConfigs {
    /// Stores the configuration that `from` has reported. `version` is the version of this server's newest
    /// configuration.
    pub(crate) fn update(&mut self, from: ServerId, members: &Members, version: Zxid) {
        if members.version <= version {
            self.reported.remove(&from);
        } else if self.reported.get(&from) != Some(members) {
            self.reported.insert(from, members.clone());
        }
    }

    /// Removes the configurations that are not newer than `version`.
    pub(crate) fn remove_through(&mut self, version: Zxid) {
        self.reported.retain(|_, members| members.version > version);
    }

    pub(crate) fn newest(&self) -> Option<&Members> {
        self.reported.values().max_by_key(|members| members.version)
    }

    /// The servers in all reported configurations, each with its role and address in the newest of them.
    pub(crate) fn servers(&self) -> BTreeMap<ServerId, Member> {
        let mut reported: Vec<&Members> = self.reported.values().collect();
        reported.sort_by_key(|members| members.version);
        reported.into_iter().flat_map(|members| members.servers.clone()).collect()
    }

    /// Whether a reported configuration names `server` as a voter.
    pub(crate) fn is_voter(&self, server: ServerId) -> bool {
        self.reported.values().any(|members| members.is_voter(server))
    }
}
