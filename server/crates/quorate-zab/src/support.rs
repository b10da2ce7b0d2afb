//! `Support`: which features the other servers support, even while they are down.
//!
//! A feature is used only if all members support it, and a member that is down announces nothing. So each server
//! remembers, for its next start, what all members have announced at the same time. It remembers nothing about a single
//! member: in the middle of an update, that member may well go back to its earlier release.

use alloc::collections::{BTreeMap, BTreeSet};
use quorate_types::{Features, IncarnationId, ServerId};

use crate::quorum::Configs;

/// The features that all members have announced at the same time, without those that one of them has lacked since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RememberedFeatures {
    pub features: Features,
    /// The other members of that time, without those that were removed since.
    pub members: BTreeSet<ServerId>,
    pub incarnation_id: Option<IncarnationId>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Support {
    /// The last announcement of each server since this process started, on a link or on a connection.
    announced: BTreeMap<ServerId, Features>,
    /// The servers that still run the program which has made their announcement, because their links are up.
    pub(crate) linked: BTreeSet<ServerId>,
    pub(crate) remembered: Option<RememberedFeatures>,
}

impl Support {
    pub(crate) fn announce(&mut self, server: ServerId, features: Features) {
        self.announced.insert(server, features);
    }

    /// The features that a server is known to support.
    pub(crate) fn of(&self, server: ServerId) -> Features {
        let remembered = self.remembered.as_ref().filter(|remembered| remembered.members.contains(&server));
        self.announced.get(&server).copied().or(remembered.map(|remembered| remembered.features)).unwrap_or_default()
    }

    /// Adapts what is remembered to the announcements, and to the configurations at the end of the log.
    pub(crate) fn update(&mut self, me: ServerId, configs: Option<&Configs>) {
        let earlier = self.remembered.take();
        let Some(configs) = configs else { return };
        let members: BTreeSet<ServerId> = configs.servers().into_keys().filter(|server| *server != me).collect();
        let incarnation_id = configs.incarnation_id();
        self.remembered = match members.is_subset(&self.linked) {
            true => Some(RememberedFeatures { features: Features::ALL, members, incarnation_id }),
            false => earlier.filter(|earlier| earlier.incarnation_id == incarnation_id),
        };
        let Some(RememberedFeatures { features, members, .. }) = &mut self.remembered else { return };
        members.retain(|server| configs.is_member(*server));
        let announced = members.iter().filter_map(|server| self.announced.get(server));
        *features = announced.fold(*features & Features::ALL, |common, one| common & *one);
    }
}
