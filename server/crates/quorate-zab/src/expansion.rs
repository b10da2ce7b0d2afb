//! The growth of an ensemble from one server to several: the log names this server as the only member, but the
//! configuration file now names others, too.
//!
//! The server continues to lead alone, and the others, which are empty, follow it as learners. Once a quorum of the
//! configured voters is up to date, the replica adds them by an ordinary reconfiguration. So the configuration file
//! never decides what a quorum is.
//!
//! Two servers with different histories cannot become one ensemble, because one history would be lost. So before a
//! server leads alone, it waits a moment for notifications of the other configured servers, and halts if one of them
//! has another history. If both servers lead already, because they could not reach each other, the server with the
//! greater id looks for a leader again, and then halts.

use quorate_types::{Members, Role, ServerId, Zxid};

use crate::local::Local;
use crate::message::{Notification, VotingStatus};

impl Local {
    /// The configured members, if the log names this server as the only member and the configuration file names others.
    /// `None` after a reconfiguration: from then on, the file does not determine the members.
    pub(crate) fn expansion(&self) -> Option<&Members> {
        let configured = &self.config.founding;
        let is_only_member = |members: &Members| {
            members.version == Zxid::ZERO && members.servers.len() == 1 && members.servers.contains_key(&self.me())
        };
        let has_others = configured.servers.len() > 1 && configured.servers.contains_key(&self.me());
        let runs_alone = self.configs.pending().is_none() && self.configs.newest().is_some_and(is_only_member);
        (has_others && runs_alone).then_some(configured)
    }

    /// Whether every other configured voter has sent a notification. Then this server need not wait before it leads.
    pub(crate) fn have_all_reported(&self, configured: &Members) -> bool {
        let has_reported = |server: ServerId| self.links.is_up(server) && self.links.notification(server).is_some();
        configured.voters().all(|server| server == self.me() || has_reported(server))
    }

    /// Whether the sender has a history that is no copy of this server's history. Every copy names this server as a
    /// member, unless this server was removed later. A removed server that lost its disk is amnesiac, and may have
    /// received only the beginning of the sender's history.
    pub(crate) fn has_other_history(&self, notification: &Notification) -> bool {
        let may_be_removed = self.voting_status == VotingStatus::Amnesiac;
        let names_me = notification.members.servers.contains_key(&self.me());
        self.expansion().is_some() && !may_be_removed && !notification.is_blank && !names_me
    }

    /// Whether this server, which leads an ensemble of one, has to look for a leader again, because another server that
    /// is configured as a member of the same ensemble leads, too.
    pub(crate) fn yields_to(&self, from: ServerId, notification: &Notification) -> bool {
        // A leader with a copy of this server's history has continued that history, so this server has to follow.
        let has_copy = notification.members.servers.contains_key(&self.me());
        self.expansion().is_some() && notification.role == Role::Leading && (from < self.me() || has_copy)
    }
}
