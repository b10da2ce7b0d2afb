//! `Membership`: requests about the members and the leader of the ensemble. Any server accepts them, and the leader
//! decides.
//!
//! A reconfiguration is handled like a write: its record in the log contains the route of the answer. The client's
//! server answers once it has applied the record that makes the new configuration final.

mod address_checks;
mod change;
pub(crate) mod config_znode;
mod member_lists;
pub(crate) mod no_leader;
mod transfers;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::{BufMut, Bytes};
use quorate_types::codec::{DecodeError, Reader};
use quorate_types::{
    Code, Error, Frame, LeaderOp, Members, MembersChange, OutboxId, Reply, Request, Response, Route, ServerId, Tag,
    Zxid,
};
use quorate_zab::NotReconfigured;

use self::address_checks::{AddressChecks, RequestedChange};
use self::change::{apply_change, apply_request, in_progress};
use self::member_lists::MemberLists;
use self::transfers::Transfers;
use crate::context::Context;
use crate::limits;
use crate::messages::ToLeader;
use crate::unanswered::Requester;

/// Takes the place of the route in the record of a reconfiguration that no client has requested.
const NO_ROUTE: &[u8] = &[];

/// The unanswered requests about members and leadership.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    /// Local requests for the members, and until when each waits for the leader's answer.
    member_queries: BTreeMap<(OutboxId, Tag), u64>,
    transfers: Transfers,
    /// The applied change that is not final yet: its version, and the route of its answer.
    changing: Option<(Zxid, Route)>,
    /// While leading: clients whose requested change was already in progress, by the version of the new configuration.
    duplicates: BTreeMap<Zxid, Vec<Requester>>,
    address_checks: AddressChecks,
    member_lists: MemberLists,
}

impl Membership {
    // ---- Member queries and transfers of leadership ----------------------------------------------------------------

    /// Forwards a local client's request for the members to the leader, or answers it if this server does not follow one.
    /// The pipeline already waits for the reply.
    pub(crate) fn request_list(
        &mut self,
        outbox: OutboxId,
        tag: Tag,
        request: Request<()>,
        low_disks: Vec<ServerId>,
        cx: &mut Context,
    ) {
        match cx.ask_leader(outbox, tag, &request.with(LeaderOp::Members)) {
            true => drop(self.member_queries.insert((outbox, tag), cx.now_ms() + limits::MEMBERS_WAIT_MS)),
            false => Membership::list(Requester::Local(outbox, tag), low_disks, cx),
        }
    }

    pub(crate) fn list(requester: Requester, low_disks: Vec<ServerId>, cx: &mut Context) {
        let mut ensemble = cx.agreement.zab.ensemble();
        ensemble.low_disks = low_disks;
        // The answer depends on no applied state, so it is valid immediately.
        cx.answer_requester(requester, Zxid::ZERO, Ok(Reply::Ensemble(ensemble.into())));
    }

    /// As [`Membership::request_list`], for a transfer of leadership to the server in the request.
    pub(crate) fn request_transfer(
        &mut self,
        outbox: OutboxId,
        tag: Tag,
        request: Request<Option<ServerId>>,
        cx: &mut Context,
    ) {
        let requester = Requester::Local(outbox, tag);
        let target = request.op;
        match cx.ask_leader(outbox, tag, &request.with(LeaderOp::TransferLeadership { target })) {
            true => self.transfers.add(requester, target, cx.agreement.leader(), cx),
            false => self.transfer(requester, target, cx),
        }
    }

    pub(crate) fn transfer(&mut self, requester: Requester, target: Option<ServerId>, cx: &mut Context) {
        self.transfers.begin(requester, target, cx);
    }

    /// Removes a forwarded request that the leader has answered. Returns `false` if there is no such request.
    pub(crate) fn finish_forwarded(&mut self, outbox: OutboxId, tag: Tag) -> bool {
        self.transfers.finish_forwarded(outbox, tag) || self.member_queries.remove(&(outbox, tag)).is_some()
    }

    // ---- Changes of the leader -------------------------------------------------------------------------------------

    pub(crate) fn on_leader_found(&mut self, cx: &mut Context) {
        self.transfers.on_leader_found(cx);
    }

    pub(crate) fn begin_to_follow(&mut self, cx: &mut Context) {
        self.member_lists.send(cx);
    }

    /// Answers requests for the members with this server's own view, because the leader is lost.
    pub(crate) fn on_leader_lost(&mut self, cx: &mut Context) {
        self.member_lists.clear();
        self.address_checks.clear();
        self.duplicates.clear();
        self.transfers.on_leader_lost();
        for (outbox, tag) in core::mem::take(&mut self.member_queries).into_keys() {
            cx.answer(outbox, tag, ensemble(cx));
        }
    }

    // ---- Time ------------------------------------------------------------------------------------------------------

    /// Answers requests that have timed out.
    pub(crate) fn answer_timed_out(&mut self, cx: &mut Context) {
        let now_ms = cx.now_ms();
        for ((outbox, tag), _) in self.member_queries.extract_if(.., |_, wait_until_ms| *wait_until_ms <= now_ms) {
            cx.answer(outbox, tag, ensemble(cx));
        }
        self.transfers.answer_timed_out(cx);
    }

    /// While leading: begins the reconfigurations that configuration files request, as soon as they are possible.
    /// Rejects the pending reconfiguration if its address checks have timed out.
    pub(crate) fn run_leader_tasks(&mut self, cx: &mut Context) {
        if let Some((change, version)) = self.member_lists.due_change(cx) {
            let newest = cx.agreement.zab.history().configs().and_then(|configs| configs.newest());
            if let Some(Ok(servers)) = newest.map(|newest| apply_change(newest, &change)) {
                let _ = cx.agreement.reconfigure(servers, Some(version), NO_ROUTE);
            }
        }
        // A standalone server was restarted with settings that name other members. They are added once a quorum of the
        // configured members has the data.
        if let Some(configured) = cx.agreement.zab.expansion().cloned() {
            let _ = cx.agreement.reconfigure(configured.servers, Some(Zxid::ZERO), NO_ROUTE);
        }
        self.address_checks.refuse_timed_out(cx);
    }

    // ---- Members ---------------------------------------------------------------------------------------------------

    /// Sets the member list of this server's configuration file, which an operator has changed. It is sent to every new
    /// leader.
    pub(crate) fn announce_member_list(&mut self, list: Members) {
        self.member_lists.own = Some(list);
    }

    /// While leading: adds the changed member list of a learner's configuration file.
    pub(crate) fn add_announced_member_list(&mut self, server: ServerId, list: Members) {
        self.member_lists.add_announced(server, list);
    }

    /// Changes the members. Must be called on a leader that can propose now.
    pub(crate) fn reconfigure(
        &mut self,
        requester: Requester,
        change: &MembersChange,
        if_version: Option<Zxid>,
        cx: &mut Context,
    ) {
        if !self.address_checks.begin(requester, change, if_version, cx) {
            self.propose(requester, change, if_version, cx);
        }
    }

    /// Handles the result of an address check. A learner forwards the result to the leader.
    pub(crate) fn on_address_checked(
        &mut self,
        number: u64,
        server: ServerId,
        refusal: Option<String>,
        cx: &mut Context,
    ) {
        if cx.agreement.is_following() {
            return cx.agreement.send_to_leader(&ToLeader::AddressChecked { number, refusal });
        }
        let checked = self.address_checks.on_address_checked(number, server, refusal, cx);
        if let Some(RequestedChange { requesters, change, if_version, .. }) = checked {
            for requester in requesters {
                self.propose(requester, &change, if_version, cx);
            }
        }
    }

    /// Proposes a change after all address checks.
    fn propose(&mut self, requester: Requester, change: &MembersChange, if_version: Option<Zxid>, cx: &mut Context) {
        match self.begin_change(requester, change, if_version, cx) {
            Ok(None) => {}
            Ok(Some(members)) => cx.answer_without_txn(requester, Ok(Reply::Reconfigured(members))),
            Err(error) => cx.answer_without_txn(requester, Err(error)),
        }
    }

    /// Begins a change. If an equal change is not final yet, waits for it instead. Returns the members if they are
    /// already as requested and no change is needed. A request without servers only gives the configuration a new
    /// version, as in ZooKeeper.
    fn begin_change(
        &mut self,
        requester: Requester,
        change: &MembersChange,
        if_version: Option<Zxid>,
        cx: &mut Context,
    ) -> Result<Option<Members>, Error> {
        let configs = cx.agreement.zab.history().configs();
        let newest = configs.and_then(|configs| configs.newest()).cloned().unwrap_or_default();
        let is_changing = configs.is_some_and(|configs| configs.pending().is_some());
        let wanted = Members { version: newest.version, servers: apply_request(&newest, change, &cx.config)? };
        if !cx.config.has_peer_listener && wanted.servers.len() > newest.servers.len() {
            let detail = "this server runs alone, and others cannot connect to it: restart it with `server_id` and a \
                          `member` for each server, itself included (`myid` and `server.N` in a zoo.cfg)";
            return Err(Error::new(Code::ServersNotReady, detail));
        }
        match (wanted == newest, is_changing) {
            (true, false) if !change::is_empty(change) => return Ok(Some(newest)),
            (true, true) => {
                self.duplicates.entry(newest.version).or_default().push(requester);
                return Ok(None);
            }
            (false, _) | (true, false) => {}
        }
        let context = encode_route(requester.route(cx.config.server));
        match cx.agreement.reconfigure(wanted.servers.clone(), if_version, &context) {
            Ok(()) => Ok(None),
            Err(refused) => Err(not_reconfigured(refused, &wanted, if_version, cx)),
        }
    }

    /// Handles the committed record that begins a reconfiguration.
    pub(crate) fn on_change_applied(&mut self, frame: &Frame) {
        let zxid = frame.zxid();
        let decoded = Members::decode_reconfig(frame.payload()).and_then(|(_, context)| decode_route(context));
        match decoded {
            Ok(route) => self.changing = Some((zxid, route)),
            Err(error) => panic!("the committed reconfiguration {zxid} cannot be decoded: {error}"),
        }
    }

    /// Handles the record that makes a configuration final.
    pub(crate) fn on_change_final(&mut self, frame: &Frame, cx: &mut Context) {
        let zxid = frame.zxid();
        let members = match Members::decode(&mut Reader::new(frame.payload())) {
            Ok(members) => members,
            Err(error) => panic!("the committed configuration {zxid} cannot be decoded: {error}"),
        };
        for requester in self.duplicates.remove(&members.version).unwrap_or_default() {
            cx.answer_requester(requester, zxid, Ok(Reply::Reconfigured(members.clone())));
        }
        let Some((version, Route { server, outbox, tag })) = self.changing.take() else { return };
        if version == members.version && server == cx.config.server {
            cx.answer_applied(zxid, outbox, tag, Reply::Reconfigured(members));
        }
    }
}

fn ensemble(cx: &Context) -> Response {
    Ok(Reply::Ensemble(cx.agreement.zab.ensemble().into()))
}

/// The error for a change that cannot begin.
fn not_reconfigured(refused: NotReconfigured, wanted: &Members, if_version: Option<Zxid>, cx: &Context) -> Error {
    match refused {
        NotReconfigured::NotLeading | NotReconfigured::Later => cx.undecided(),
        NotReconfigured::InProgress => in_progress(),
        NotReconfigured::BadVersion { current } => {
            let expected = if_version.unwrap_or_default();
            let detail = format!("expected version {expected} of the configuration, found {current}");
            Error::new(Code::BadVersion, detail)
        }
        NotReconfigured::NoVoters => {
            Error::new(Code::BadArguments, "the new configuration has no voter: keep or add at least one participant")
        }
        NotReconfigured::NewQuorumNotReady => {
            let unready = cx.agreement.zab.unready_voters(wanted.voters());
            let unready: Vec<String> = unready.iter().map(|id| format!("{id}")).collect();
            let detail = format!(
                "a quorum of the new voters has to be connected and up to date; these are not: {}",
                unready.join(", ")
            );
            Error::new(Code::ServersNotReady, detail)
        }
    }
}

fn encode_route(route: Route) -> Vec<u8> {
    let mut out = Vec::with_capacity(1 + 2 * 8);
    out.put_u8(route.server.0);
    out.put_u64_le(route.outbox.0);
    out.put_u64_le(route.tag.0);
    out
}

/// Decodes the route of the answer. Returns the default route for [`NO_ROUTE`].
fn decode_route(context: Bytes) -> Result<Route, DecodeError> {
    if context.is_empty() {
        return Ok(Route::default());
    }
    let mut reader = Reader::new(context);
    let route = Route { server: ServerId(reader.u8()?), outbox: OutboxId(reader.u64()?), tag: Tag(reader.u64()?) };
    reader.finish()?;
    Ok(route)
}

#[cfg(test)]
mod tests;
