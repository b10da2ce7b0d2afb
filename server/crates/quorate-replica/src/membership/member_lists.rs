//! `MemberLists`: reconfiguration by configuration files, as in ZooKeeper with `reconfigEnabled=false`. Operators edit
//! the list of servers in every file, and restart the servers one after another.
//!
//! Each server announces its changed list to the leader, with the version of the configuration to replace. Once a
//! majority of the voters announces the same list, the leader applies it, in the same steps as any reconfiguration. Half
//! of the voters is enough if they include all listed voters: a removed server cannot start with the list, so no
//! majority can announce a list that removes half of the voters. A list is obsolete once there is a newer configuration.

use alloc::collections::BTreeMap;

use bytes::Bytes;
use quorate_types::{Member, Members, MembersChange, NewMember, ServerId, Zxid};
use quorate_zab::Configs;

use crate::context::Context;
use crate::limits::MEMBER_LIST_RETRY_MS;
use crate::messages::ToLeader;

#[derive(Clone, Debug, Default)]
pub(super) struct MemberLists {
    /// From this server's file.
    pub(super) own: Option<Members>,
    /// While leading: from the other servers' files.
    announced: BTreeMap<ServerId, Members>,
    next_try_ms: u64,
}

impl MemberLists {
    pub(super) fn add_announced(&mut self, server: ServerId, list: Members) {
        self.announced.insert(server, list);
    }

    pub(super) fn clear(&mut self) {
        self.announced.clear();
        self.next_try_ms = 0;
    }

    /// Sends this server's list to the leader.
    pub(super) fn send(&self, cx: &mut Context) {
        if let Some(list) = self.own.clone() {
            cx.agreement.send_to_leader(&ToLeader::MemberList(list));
        }
    }

    /// While leading: returns the change that applies the list of a majority, and the version of the configuration to
    /// replace. Returns the change again after [`MEMBER_LIST_RETRY_MS`], because it can fail until a quorum of the new
    /// voters is ready.
    pub(super) fn due_change(&mut self, cx: &Context) -> Option<(MembersChange, Zxid)> {
        if cx.now_ms() < self.next_try_ms {
            return None;
        }
        let configs = cx.agreement.zab.history().configs()?;
        let list = self.majority_list(cx.config.server, configs)?.clone();
        self.next_try_ms = cx.now_ms() + MEMBER_LIST_RETRY_MS;
        let present = configs.newest().cloned().unwrap_or_default();
        let member = |(server, listed): (&ServerId, &Member)| {
            // New members have no address in the configuration: every server reads their addresses from its own file.
            let address = if present.servers.contains_key(server) { None } else { Some(Bytes::new()) };
            (*server, NewMember { role: listed.role, address })
        };
        Some((MembersChange::Replace(list.servers.iter().map(member).collect()), present.version))
    }

    /// The list that enough voters announce to replace the current configuration.
    fn majority_list(&self, me: ServerId, configs: &Configs) -> Option<&Members> {
        if configs.pending().is_some() {
            return None;
        }
        let present = configs.newest()?;
        let announced_by = |server| if server == me { self.own.as_ref() } else { self.announced.get(&server) };
        let candidates = self.announced.values().chain(&self.own);
        let mut wanted = candidates.filter(|list| list.version == present.version && !has_same_roles(list, present));
        wanted.find(|list| {
            let announces = |server: &ServerId| announced_by(*server) == Some(list);
            let is_half = 2 * present.voters().filter(announces).count() >= present.voters().count();
            configs.is_quorum(|server| announces(&server)) || is_half && list.voters().all(|server| announces(&server))
        })
    }
}

/// Whether two lists have the same servers with the same roles. Ignores addresses and versions.
fn has_same_roles(one: &Members, other: &Members) -> bool {
    let roles = |members: &Members| -> BTreeMap<ServerId, _> {
        members.servers.iter().map(|(server, member)| (*server, member.role)).collect()
    };
    roles(one) == roles(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: ServerId = ServerId(1);

    fn list(version: u64, servers: &[u8]) -> Members {
        Members { version: Zxid(version), ..Members::founding(servers.iter().map(|id| ServerId(*id))) }
    }

    /// The majority's list when servers 1, 2, .. announce `lists` and the configuration is `present`.
    fn majority_list(present: &Members, lists: &[Option<Members>]) -> Option<Members> {
        let mut member_lists = MemberLists { own: lists[0].clone(), ..MemberLists::default() };
        for (index, list) in lists.iter().enumerate().skip(1) {
            if let Some(list) = list {
                member_lists.add_announced(ServerId(index as u8 + 1), list.clone());
            }
        }
        member_lists.majority_list(ME, &Configs::of(present.clone())).cloned()
    }

    #[test]
    fn list_needs_a_majority_of_the_current_voters() {
        let five = list(7, &[1, 2, 3, 4, 5]);
        let three = list(7, &[1, 2, 3]);
        let new = || Some(three.clone());
        assert_eq!(majority_list(&five, &[new(), new()]), None);
        assert_eq!(majority_list(&five, &[new(), new(), Some(list(7, &[1, 2, 4]))]), None);
        assert_eq!(majority_list(&five, &[new(), new(), new()]), new());
        assert_eq!(majority_list(&five, &[None, new(), new(), new()]), new());
    }

    #[test]
    fn half_of_the_voters_can_remove_the_other_half() {
        let six = list(7, &[1, 2, 3, 4, 5, 6]);
        let new = Some(list(7, &[4, 5, 6]));
        assert_eq!(majority_list(&six, &[None, None, None, new.clone(), new.clone()]), None);
        assert_eq!(majority_list(&six, &[None, None, None, new.clone(), new.clone(), new.clone()]), new);
        let fewer = Some(list(7, &[5, 6]));
        assert_eq!(majority_list(&six, &[None, None, None, None, fewer.clone(), fewer]), None);
    }

    #[test]
    fn obsolete_and_unchanged_lists_are_ignored() {
        let stale = Some(list(6, &[1, 2]));
        assert_eq!(majority_list(&list(7, &[1, 2, 3]), &[stale.clone(), stale.clone(), stale]), None);
        let same = Some(list(7, &[1, 2, 3]));
        assert_eq!(majority_list(&list(7, &[1, 2, 3]), &[same.clone(), same.clone(), same]), None);
    }
}
