//! `AddressChecks`: checks the new addresses of servers before a reconfiguration.
//!
//! If a server does not listen at its configured address, the others cannot reach it after the next election. So before
//! the leader proposes a change of addresses, each affected server has to listen at its new address; otherwise the
//! change is rejected. Disconnected servers are not checked: they may be about to start at their new addresses.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::{Code, Error, Member, MembersChange, ServerId, Zxid};
use quorate_zab::Configs;

use super::change::{apply_request, in_progress};
use crate::context::Context;
use crate::effect::AddressCheck;
use crate::limits::ADDRESS_CHECK_MS;
use crate::messages::ToLearner;
use crate::unanswered::Requester;

/// While leading: the change whose addresses are being checked. Other changes are rejected meanwhile.
#[derive(Debug, Default)]
pub(super) struct AddressChecks {
    current: Option<RequestedChange>,
    next_number: u32,
}

/// A change that is proposed once all its new addresses are checked.
#[derive(Debug)]
pub(super) struct RequestedChange {
    /// Identifies the results of its checks.
    number: u64,
    pub(super) change: MembersChange,
    pub(super) if_version: Option<Zxid>,
    /// All clients that have requested this change.
    pub(super) requesters: Vec<Requester>,
    /// Servers that have not confirmed their new addresses.
    awaited: BTreeSet<ServerId>,
    wait_until_ms: u64,
}

impl AddressChecks {
    pub(super) fn clear(&mut self) {
        self.current = None;
    }

    /// Begins to check the new addresses of a change. Returns `false` if there are none, so that the caller can propose
    /// the change immediately. While a change is being checked, a request for the same change waits for the result, and
    /// other requests are rejected.
    pub(super) fn begin(
        &mut self,
        requester: Requester,
        change: &MembersChange,
        if_version: Option<Zxid>,
        cx: &mut Context,
    ) -> bool {
        if let Some(current) = &mut self.current {
            if current.change == *change && current.if_version == if_version {
                current.requesters.push(requester);
            } else {
                cx.answer_without_txn(requester, Err(in_progress()));
            }
            return true;
        }
        let new_addresses = new_addresses(change, if_version, cx);
        if new_addresses.is_empty() {
            return false;
        }
        // The epoch makes the number unique across leaders.
        let number = u64::from(cx.agreement.zab.epoch().0) << 32 | u64::from(self.next_number);
        self.next_number = self.next_number.wrapping_add(1);
        self.current = Some(RequestedChange {
            number,
            change: change.clone(),
            if_version,
            requesters: Vec::from([requester]),
            awaited: new_addresses.iter().map(|(server, _)| *server).collect(),
            wait_until_ms: cx.now_ms() + ADDRESS_CHECK_MS,
        });
        for (server, address) in new_addresses {
            match cx.agreement.zab.connection_with(server) {
                Some(connection) => {
                    cx.agreement.send_to_learner(connection, &ToLearner::CheckAddress { number, address })
                }
                // It is this server.
                None => cx.effects.addresses.push(AddressCheck { number, address }),
            }
        }
        true
    }

    /// Handles the result of one check. Returns the change once all servers listen at their new addresses.
    pub(super) fn on_address_checked(
        &mut self,
        number: u64,
        server: ServerId,
        refusal: Option<String>,
        cx: &mut Context,
    ) -> Option<RequestedChange> {
        let change = self.current.as_mut().filter(|change| change.number == number)?;
        change.awaited.remove(&server);
        if let Some(reason) = refusal {
            self.refuse(&format!("server {server} {reason}"), cx);
            return None;
        }
        self.current.take_if(|change| change.awaited.is_empty())
    }

    /// Rejects the change that is being checked if servers have not answered in time.
    pub(super) fn refuse_timed_out(&mut self, cx: &mut Context) {
        let timed_out = self.current.as_ref().filter(|change| change.wait_until_ms <= cx.now_ms());
        if let Some(RequestedChange { awaited, .. }) = timed_out {
            let servers = awaited.iter().map(|server| format!("{server}")).collect::<Vec<_>>().join(", ");
            let detail = format!(
                "no confirmation in time that these servers listen at their new addresses: {servers}; try again"
            );
            self.refuse(&detail, cx);
        }
    }

    fn refuse(&mut self, detail: &str, cx: &mut Context) {
        for requester in self.current.take().into_iter().flat_map(|change| change.requesters) {
            cx.answer_without_txn(requester, Err(Error::new(Code::ServersNotReady, detail)));
        }
    }
}

/// The connected servers that get new addresses. Empty if the change is impossible now: its proposal then returns
/// the error.
fn new_addresses(change: &MembersChange, if_version: Option<Zxid>, cx: &Context) -> Vec<(ServerId, Bytes)> {
    let zab = &cx.agreement.zab;
    let configs = zab.history().configs().filter(|configs| configs.pending().is_none());
    let present = configs.and_then(Configs::newest);
    let Some(present) = present.filter(|present| if_version.is_none_or(|version| version == present.version)) else {
        return Vec::new();
    };
    let is_connected = |server| server == cx.config.server || zab.connection_with(server).is_some();
    let is_moved = |(server, member): &(ServerId, Member)| {
        let before = present.servers.get(server).map(|before| &before.address);
        !member.address.is_empty() && before != Some(&member.address) && is_connected(*server)
    };
    let servers = apply_request(present, change, &cx.config).unwrap_or_default().into_iter().filter(is_moved);
    servers.map(|(server, member)| (server, member.address)).collect()
}
