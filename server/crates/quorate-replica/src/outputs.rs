//! Handles the outputs of agreement: committed records, messages of other servers, and changes of the leader.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_tree::Tree;
use quorate_types::codec::request::Forwarded;
use quorate_types::takeover::{FollowedChange, Phase};
use quorate_types::{
    Code, Error, Frame, FrameKind, LeaderOp, LogPosition, OutboxId, ServerId, SessionId, Tag, TakeoverStep, Txn,
    TxnBody, Zxid,
};
use quorate_zab::{ConnectionId, Output, PeerOutput};

use crate::agreement::Serving;
use crate::context::ConfirmedReadIndex;
use crate::decision::Decision;
use crate::effect::{AddressCheck, DiskOp, Halted, SnapshotOp};
use crate::errors::{outcome_unknown, session_moved};
use crate::installation::Installation;
use crate::learner_requests::{LearnerRequest, LearnerRequests};
use crate::membership::Membership;
use crate::messages::{ToLeader, ToLearner};
use crate::replica::Replica;
use crate::sessions::SessionUse;
use crate::takeover;
use crate::unanswered::{Awaits, Requester, Waiting};
use crate::work_budget::updates_of;
use crate::writes::decode;

impl Replica {
    pub(crate) fn handle_output(&mut self, output: Output) {
        match output {
            Output::Append { token, frame } => {
                self.in_flight.add(token, frame.bytes().len());
                self.cx.effects.disk.push(DiskOp::Append { token, frame });
            }
            Output::Promise { token, promise } => {
                let accepted_epoch = promise.epoch;
                let accepted_leader = promise.leader.unwrap_or_default();
                self.submit(token, DiskOp::Promise { token, accepted_epoch, accepted_leader });
            }
            Output::Truncate { token, after } => self.submit(token, DiskOp::Truncate { token, after }),
            Output::Readmit { token } => self.submit(token, DiskOp::Readmit { token }),
            Output::InstallSnapshot { token, base } => {
                self.replace_state(base.zxid, Tree::discard_content);
                self.installation = Some(Installation::new(base.zxid));
                self.scrubber.save_source(&mut self.cx);
                self.submit(token, DiskOp::Install { token, base });
            }
            Output::ReadLog { token, after, bytes_max } => {
                self.cx.effects.disk.push(DiskOp::Read { token, after, bytes_max });
            }
            Output::Deliver(frame) => self.deliver(&frame),
            Output::Restored(position) => self.install_received(position),
            Output::Established(epoch) => {
                if !matches!(self.cx.agreement.serving(), Serving::Leading(_)) {
                    self.sessions.restart_timeouts(&self.cx.tree);
                }
                self.cx.agreement.set_leading(epoch);
                self.begin_to_lead();
            }
            Output::Following { leader, .. } => {
                self.cx.agreement.set_following(leader);
                self.begin_to_follow();
            }
            Output::Looking => self.on_leader_lost(),
            Output::ReadIndex { id, zxid } => self.on_read_index_confirmed(id, zxid),
            Output::FromLearner { connection, server, payload } => self.on_learner_message(connection, server, payload),
            Output::FromLeader(payload) => self.on_leader_message(payload),
            Output::Digest(digest) => self.scrubber.on_leader_digest(digest, &mut self.cx),
            Output::Decision(decision) => self.cx.effects.decisions.push(Decision::Agreement(decision)),
            Output::Halt(halt) => drop(self.cx.effects.halted.get_or_insert(Halted::Agreement(halt))),
            Output::Peer(output) => {
                if let PeerOutput::MembersChanged(members) = &output {
                    self.cx.agreement.on_members_changed(members);
                }
                if let PeerOutput::ReceiveSnapshot { from, base, .. } = &output {
                    self.scrubber.on_snapshot_fetched(*from, base.zxid);
                }
                self.cx.effects.peers.push(output);
            }
        }
    }

    fn submit(&mut self, token: u64, op: DiskOp) {
        self.in_flight.last_token = token;
        self.cx.effects.disk.push(op);
    }

    // ---- Committed records -----------------------------------------------------------------------------------------

    /// Applies a committed record: changes the state, then notifies watches, then answers the client.
    fn deliver(&mut self, frame: &Frame) {
        if self.cx.effects.halted.is_some() {
            // This record belongs to a state that this server could not reach.
            return;
        }
        let zxid = frame.zxid();
        assert!(self.installation.is_none(), "{zxid:?} is delivered while a snapshot is installed");
        self.apply_budget.charge_bytes(frame.bytes().len());
        match frame.kind() {
            FrameKind::Txn => match decode(zxid, frame.payload()) {
                Ok(txn) => self.apply(zxid, &txn),
                Err(unknown) => {
                    self.cx.effects.halted = Some(Halted::UnknownTxn(unknown));
                    return;
                }
            },
            FrameKind::Marker | FrameKind::Reconfig | FrameKind::ConfigFinal => {
                self.cx.tree.advance(zxid);
                self.watches.on_applied(&self.cx.tree, zxid, None, Vec::new(), &mut self.cx.effects);
                match frame.kind() {
                    FrameKind::Reconfig => self.membership.on_change_applied(frame),
                    FrameKind::ConfigFinal => self.membership.on_change_final(frame, &mut self.cx),
                    FrameKind::Txn | FrameKind::Marker => {}
                }
            }
        }
        for outbox in self.watches.take_outdated() {
            self.close_with_error(
                outbox,
                Error::new(Code::Unavailable, "a watched tenant was restored; read it again"),
            );
        }
        self.scrubber.on_applied(&mut self.cx);
        self.resume_applied();
    }

    fn apply(&mut self, zxid: Zxid, txn: &Txn) {
        while let Some((outbox, write)) = self.cx.pipeline.next_decided_before(zxid) {
            self.answer_requests_before(outbox, write);
        }
        if txn.route.server == self.cx.config.server {
            self.answer_requests_before(txn.route.outbox, txn.route.tag);
        }
        let sessions: Option<Vec<SessionId>> =
            txn.replaces_state().then(|| self.cx.tree.sessions().map(|session| session.id).collect());
        self.sessions.report_ends(zxid, txn, &mut self.cx);
        self.watches.history_mut().add_tenant_restore(zxid, txn, &self.cx.tree);
        let changes = self.cx.tree.apply(zxid, txn);
        self.apply_budget.charge_updates(updates_of(txn).max(changes.len()));
        let is_awaited = self.cx.pending.remove_applied(zxid);
        self.watches.history_mut().add_protections(zxid, txn);
        let first_event = self.cx.effects.outbox.len();
        match sessions {
            Some(ended) => {
                self.sessions.on_backup_restored(ended.into_iter(), &mut self.cx);
                // ZooKeeper's state has sessions.
                self.sessions.on_state_loaded(&self.cx);
                self.takeover.on_state_loaded(&self.cx.tree);
                self.counts.on_state_replaced();
                self.snapshots.on_state_replaced();
                self.scrubber.on_state_replaced();
                self.watches.on_state_replaced(&self.cx.tree, zxid, &mut self.cx.effects);
            }
            None => self.watches.on_applied(&self.cx.tree, zxid, txn.author.as_ref(), changes, &mut self.cx.effects),
        }
        self.apply_budget.charge_events(self.cx.effects.outbox.len() - first_event);
        if txn.route.server == self.cx.config.server {
            let events = &self.cx.effects.outbox[first_event..];
            self.cx.pipeline.on_write_applied(txn.route.outbox, txn.route.tag, events);
        }
        match txn.body {
            TxnBody::Restore(_) | TxnBody::RestoreTenant(_) => self.restores.on_step(self.cx.now_ms()),
            TxnBody::OpenSession { id, timeout_ms, .. } => self.sessions.on_opened(id, timeout_ms, txn.time_ms),
            TxnBody::BindSession { id, .. } => self.sessions.on_bound(id),
            _ => {}
        }
        if txn.completes_restore() && self.cx.tree.takeover().is_none_or(|takeover| !takeover.phase.follows()) {
            self.snapshots.on_restored(zxid);
        }
        self.answer_write(zxid, txn);
        if let TxnBody::CloseSession { id, .. } = txn.body {
            self.sessions.on_ended(id, &mut self.cx);
        }
        if let TxnBody::Takeover(step) = &txn.body {
            self.on_takeover_step(step);
        }
        // Writes may have waited for this txn, or for a session that this server did not know yet.
        let may_resume_writes =
            is_awaited || matches!(txn.body, TxnBody::OpenSession { .. } | TxnBody::BindSession { .. });
        if may_resume_writes && self.cx.agreement.is_established_leader() {
            self.resume_writes();
        }
    }

    fn on_takeover_step(&mut self, step: &TakeoverStep) {
        match step {
            TakeoverStep::Follow(txn) => {
                let (FollowedChange::OpenSession { id, .. } | FollowedChange::CloseSession(id)) = txn.change else {
                    return;
                };
                match self.cx.tree.session(id) {
                    Some(session) => self.sessions.on_opened(id, session.timeout_ms, txn.time_ms),
                    None => self.sessions.on_ended(id, &mut self.cx),
                }
                return self.takeover.on_session_changed(id, &self.cx);
            }
            TakeoverStep::Begin(Phase::Leading) => self.sessions.restart_timeouts(&self.cx.tree),
            // ZooKeeper would refuse clients that have seen a later zxid than that of the export.
            TakeoverStep::Begin(Phase::Returning) => {
                for outbox in self.cx.pipeline.ordered() {
                    self.close_with_error(outbox, takeover::undecided(&self.cx));
                }
            }
            TakeoverStep::Begin(_) | TakeoverStep::OpenRelays(_) | TakeoverStep::CloseRelays { .. } => {}
        }
        self.takeover.advance(&mut self.cx);
    }

    fn answer_write(&mut self, zxid: Zxid, txn: &Txn) {
        if txn.route.server == self.cx.config.server {
            self.cx.answer_applied(zxid, txn.route.outbox, txn.route.tag, quorate_tree::reply(zxid, txn));
        }
    }

    /// Ends the installation of the snapshot from a leader.
    fn install_received(&mut self, position: LogPosition) {
        let Some(tree) = self.installation.take().and_then(Installation::into_tree) else {
            panic!("the snapshot at {position:?} is installed, but was never loaded")
        };
        assert_eq!(tree.applied(), position.zxid, "the installed snapshot is not the loaded one");
        self.replace_state(position.zxid, |_| tree);
        self.expiry.save_ages_soon();
        self.snapshots.on_snapshot_installed(position.zxid);
        self.cx.effects.snapshot.push(SnapshotOp::Adopt { zxid: position.zxid });
    }

    /// Replaces the state because of the leader's snapshot at `zxid`: first by a stand-in, then by the snapshot. The
    /// changes between the two states are unknown, so clients have to reconnect and restore their watches.
    fn replace_state(&mut self, zxid: Zxid, replacement: impl FnOnce(&mut Tree) -> Tree) {
        let error = Error::new(Code::Unavailable, "this server has installed a newer state; connect again");
        for outbox in self.cx.pipeline.ordered() {
            self.close_with_error(outbox, error.clone());
        }
        // The snapshot may contain the txns of forwarded writes, which this server then never applies. The leader need
        // not have been lost: a new epoch synchronizes its learners on their old connections.
        let mut forwarded: Vec<(OutboxId, Tag)> = self.cx.forwarded.take();
        forwarded.sort_unstable();
        for (outbox, tag) in forwarded {
            let detail =
                "this server has installed a newer state; the write may have been applied: read before you retry";
            self.cx.answer(outbox, tag, Err(Error::new(Code::Unavailable, detail).with_maybe_applied(true)));
        }
        self.snapshots.fail_waiters(&error, &mut self.cx);
        let ages = self.cx.tree.ages().clone();
        let mut tree = replacement(&mut self.cx.tree);
        tree.inherit_values(&self.cx.tree);
        self.cx.tree = tree;
        self.cx.tree.resume_ages(ages);
        self.cx.pending.clear();
        self.snapshots.on_state_replaced();
        self.scrubber.on_state_replaced();
        self.sessions.on_state_loaded(&self.cx);
        self.counts.on_state_replaced();
        // Unordered outboxes stay open. Their watches end, because they have missed changes.
        self.watches.on_state_replaced(&self.cx.tree, zxid, &mut self.cx.effects);
    }

    // ---- Leaders ---------------------------------------------------------------------------------------------------

    /// Handles the beginning of this server's leadership, or of a new epoch in which it continues to lead.
    fn begin_to_lead(&mut self) {
        self.membership.on_leader_found(&mut self.cx);
        self.sessions.begin_to_lead(&mut self.cx);
        self.on_leader_found();
    }

    fn begin_to_follow(&mut self) {
        self.sessions.begin_to_follow(&mut self.cx);
        self.report_waiting_keep_alives();
        self.membership.begin_to_follow(&mut self.cx);
        self.disk_space.report(&mut self.cx);
        self.membership.on_leader_found(&mut self.cx);
        self.on_leader_found();
    }

    /// Resumes everything that waits for a leader.
    fn on_leader_found(&mut self) {
        self.resume_writes();
        for turn in self.cx.unanswered.turns() {
            match self.cx.agreement.is_standalone {
                true => self.on_read_index_confirmed(turn, self.cx.agreement.zab.commit()),
                false => {
                    let _ = self.cx.agreement.zab.read_index(turn);
                }
            }
        }
        self.staleness.on_leader_found(&mut self.cx);
        self.scrubber.on_leader_changed();
        self.resume_applied();
    }

    /// Handles the loss of the leader, or of this server's leadership. Writes in flight have an unknown outcome. In an
    /// ordered outbox, a request may take effect only if all earlier ones did. So ordered outboxes with unanswered
    /// requests are closed, unless they only wait for a keep-alive, which the next leader can confirm.
    fn on_leader_lost(&mut self) {
        self.cx.agreement.set_leaderless();
        self.cx.pending.clear();
        self.learner_requests = LearnerRequests::default();
        self.sessions.clear_leader_state();
        self.disk_space.clear_learners();
        self.scrubber.on_leader_changed();
        self.staleness.on_leader_lost(self.cx.now_ms());
        let keeping_alive: BTreeSet<OutboxId> = self.cx.unanswered.keep_alives().map(|local| local.outbox).collect();
        for outbox in self.cx.pipeline.ordered_with_unanswered() {
            if keeping_alive.contains(&outbox) && self.cx.pipeline.has_begun_only_first(outbox) {
                continue;
            }
            let is_undecided = self.cx.pipeline.has_undecided_writes(outbox);
            let error = if is_undecided { outcome_unknown() } else { self.cx.no_leader() };
            self.close_with_error(outbox, error);
        }
        self.membership.on_leader_lost(&mut self.cx);
        self.takeover.on_leader_lost(&mut self.cx);
        let pipeline = &self.cx.pipeline;
        let refused = self.cx.unanswered.on_leader_lost(|outbox| pipeline.contains(outbox));
        let held: BTreeSet<(OutboxId, Tag)> =
            self.cx.unanswered.held_writes().map(|(outbox, tag, _)| (outbox, tag)).collect();
        let mut unanswered: Vec<(OutboxId, Tag)> = self.cx.forwarded.take();
        unanswered.extend(self.cx.pipeline.unordered_writes());
        unanswered.sort_unstable();
        unanswered.dedup();
        for (outbox, tag) in unanswered.into_iter().filter(|request| !held.contains(request)) {
            let is_refused = refused.contains(&(outbox, tag));
            let error = if is_refused { self.cx.no_leader() } else { outcome_unknown() };
            self.cx.answer(outbox, tag, Err(error));
        }
    }

    // ---- Read indexes ----------------------------------------------------------------------------------------------

    /// Handles a confirmed read index: requests that arrived until the end of `turn` have to read a state at `zxid` or
    /// later.
    fn on_read_index_confirmed(&mut self, turn: u64, zxid: Zxid) {
        if turn > self.cx.read_index.turn {
            self.cx.read_index = ConfirmedReadIndex { turn, zxid };
        }
        for mut waiting in self.cx.unanswered.take(Awaits::ReadIndex(turn)) {
            if let Waiting::Local(local) = &mut waiting {
                local.request.min_zxid = local.request.min_zxid.max(zxid);
                if self.cx.pipeline.budget.is_spent() {
                    self.cx.wait(Awaits::Applied(local.request.min_zxid), waiting);
                    continue;
                }
            }
            self.resume(waiting);
        }
    }

    // ---- Messages of other replicas --------------------------------------------------------------------------------

    fn on_leader_message(&mut self, payload: Bytes) {
        // A leader of a later release may send unknown messages. Requests that wait for an answer then time out.
        let Ok(message) = ToLearner::decode(payload) else { return };
        match message {
            ToLearner::Answer { outbox, tag, barrier, response } => {
                if self.cx.forwarded.remove(&(outbox, tag)).is_none() && !self.membership.finish_forwarded(outbox, tag)
                {
                    return;
                }
                if barrier != Zxid::ZERO {
                    self.cx.pipeline.on_decided(outbox, tag, barrier);
                }
                let requester = Requester::Local(outbox, tag);
                self.resume(Waiting::Answer { requester, barrier, response });
            }
            ToLearner::Granted { outbox, tag, session, grant } => {
                if self.cx.forwarded.remove(&(outbox, tag)).is_some() {
                    self.sessions.on_granted(outbox, tag, session, grant, &mut self.cx);
                }
            }
            ToLearner::Expiring { sessions, through } => self.sessions.on_expiring(sessions, through),
            ToLearner::Moved { session, outbox } => self.sessions.revoke_here(session, outbox, &mut self.cx),
            ToLearner::ChecksumVote(_) if self.installation.is_some() => {}
            ToLearner::ChecksumVote(zxid) => self.scrubber.on_vote_called(zxid, &mut self.cx),
            ToLearner::Checksums(checksums) => self.scrubber.judge(&checksums, &mut self.cx),
            ToLearner::Pressure(pressure) => self.pressure.on_reported(pressure, &self.cx),
            ToLearner::CheckAddress { number, address } => {
                self.cx.effects.addresses.push(AddressCheck { number, address })
            }
        }
    }

    fn on_learner_message(&mut self, connection: ConnectionId, server: ServerId, payload: Bytes) {
        let bytes = payload.len();
        // A learner of a later release may send unknown messages.
        let Ok(message) = ToLeader::decode(payload) else { return };
        match message {
            ToLeader::Request { outbox, tag, remaining_ms, owns_session, mut request } => {
                request.deadline_ms = self.cx.now_ms().saturating_add(remaining_ms);
                let request = LearnerRequest { connection, server, outbox, tag, owns_session, request, bytes };
                self.on_learner_request(request);
            }
            ToLeader::Touched(sessions) => self.sessions.on_touched(connection, sessions, &mut self.cx),
            ToLeader::Clients(reports) => self.sessions.on_clients_reported(connection, reports, &self.cx),
            ToLeader::Claim { outbox, tag, session } => {
                let requester = Requester::Remote { connection, server, outbox, tag };
                self.sessions.on_claim(requester, session, &mut self.cx);
            }
            ToLeader::Owns(sessions) => {
                for (session, owner) in sessions {
                    self.sessions.set_remote_owner(session, server, connection, owner, &mut self.cx);
                }
            }
            ToLeader::MemberList(list) => self.membership.add_announced_member_list(server, list),
            ToLeader::AddressChecked { number, refusal } => {
                self.membership.on_address_checked(number, server, refusal, &mut self.cx);
            }
            ToLeader::RequestChecksumVote => self.scrubber.begin_vote(server, &mut self.cx),
            ToLeader::Checksum { zxid, checksum } => self.scrubber.on_checksum(server, zxid, checksum, &self.cx),
            ToLeader::FasterLinks(faster) => self.cx.agreement.zab.on_faster_links(server, &faster),
            ToLeader::Pressure(pressure) => self.pressure.on_reported(pressure, &self.cx),
            ToLeader::DiskFull(is_full) => self.disk_space.set_learner_full(server, is_full),
            ToLeader::DiskLow(is_low) => self.disk_space.set_learner_low(server, is_low),
        }
    }

    fn on_learner_request(&mut self, forwarded: LearnerRequest) {
        if self.learner_requests.is_empty()
            && !self.learner_requests.budget.has_spent(self.cx.config.write_budget_bytes)
        {
            return self.handle_learner_request(forwarded);
        }
        self.sessions.touch_if_valid(&forwarded.request, SessionUse::Write, &self.cx);
        self.learner_requests.add(forwarded);
        self.resume_learner_requests();
    }

    /// Handles the requests of learners that wait, until their budget is spent.
    pub(crate) fn resume_learner_requests(&mut self) {
        while let Some(forwarded) = self.learner_requests.next(self.cx.config.write_budget_bytes) {
            self.handle_learner_request(forwarded);
        }
    }

    fn handle_learner_request(&mut self, forwarded: LearnerRequest) {
        let LearnerRequest { connection, server, outbox, tag, owns_session, request, bytes } = forwarded;
        self.learner_requests.budget.charge_bytes(bytes);
        let requester = Requester::Remote { connection, server, outbox, tag };
        let has_moved = |(session, _)| self.sessions.is_owned_elsewhere(session, server, outbox);
        if owns_session && request.session.is_some_and(has_moved) {
            return self.cx.refuse(requester, session_moved());
        }
        let (op, request) = request.split();
        match op {
            Forwarded::Propose(op) => self.decide(requester, request.with(op)),
            Forwarded::Leader(LeaderOp::Members) => {
                Membership::list(requester, self.disk_space.low_disks(&self.cx), &mut self.cx)
            }
            Forwarded::Leader(LeaderOp::TransferLeadership { target }) => {
                self.membership.transfer(requester, target, &mut self.cx);
            }
            Forwarded::Leader(LeaderOp::Sessions(query)) => {
                self.sessions.list(requester, query, &request.caller, &mut self.cx);
            }
            Forwarded::Leader(LeaderOp::Takeover(op)) => self.handle_takeover(requester, *op, &request.caller),
        }
    }
}
