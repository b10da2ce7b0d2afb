//! Passes client requests to the components that serve them. Writes go to the leader; this server answers local
//! requests itself.

mod fifo_order;
mod local;

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use quorate_tree::{Prepared, check_scope};
use quorate_types::{
    Caller, Code, Error, LeaderOp, LocalOp, Op, OutboxId, Proposal, Reconfigure, Request, SessionId, Tag,
    TakeoverRequest, TxnBody, Update, Zxid,
};

use crate::agreement::Serving;
use crate::decision::{Decision, EndCause, Operator, OperatorRequest};
use crate::errors::{deadline_exceeded, deadline_passed_before_start, other_timeline, session_expired, snapshot_full};
use crate::messages::encode_request;
use crate::replica::Replica;
use crate::restores::epoch_to_exceed;
use crate::sessions::{SessionUse, secret_for_operator};
use crate::takeover::{self, TakeoverControl};
use crate::unanswered::{Arrival, Awaits, HeldWrite, LocalRequest, Requester, Waiting};
use crate::work_budget::updates_of;
use crate::{operators, previous_release, timeline, writes};

impl Replica {
    /// Begins a request that keeps the order of its outbox: see [`Replica::handle_request`].
    fn begin_request(&mut self, outbox: OutboxId, tag: Tag, mut request: Request) {
        let arrival = self.cx.arrival();
        let has_scope = check_scope(&request.op, &request.caller);
        let permission = has_scope.and_then(|()| operators::check(&request.op, &request.caller, &self.cx));
        let Some((lane, load)) = self.cx.pipeline.lane_and_load(outbox) else { return };
        lane.track_consistency(&request);
        let lane_session = lane.session;
        // A new session does not depend on the previous one, which may have ended.
        let is_opening = matches!(request.op, Op::Update(Update::OpenSession { .. }));
        if request.session.is_none() && lane_session.is_some() && !is_opening {
            request.session = self.cx.tree.session(lane_session).map(|session| (lane_session, session.secret));
            if request.session.is_none() {
                lane.add_request(tag);
                return self.cx.answer(outbox, tag, Err(session_expired()));
            }
        }
        if let Err(error) = permission {
            lane.add_request(tag);
            // ZooKeeper's clients send no pings while they get replies, even if all of those are refusals.
            self.sessions.touch_if_valid(&request, SessionUse::Read, &self.cx);
            return self.cx.answer(outbox, tag, Err(error));
        }
        if let Some(requested) = OperatorRequest::of(&request.op, &request.caller) {
            let operator = Operator::of(&request.caller);
            self.cx.effects.decisions.push(Decision::Requested { operator, request: requested });
        }
        let (op, request) = request.split();
        match op {
            Op::Update(op) => {
                let request = request.with(Proposal::Update(op));
                lane.add_write(tag, load.add_write(&request));
                self.handle_write(outbox, tag, request);
            }
            Op::Reconfigure(op) => {
                let request = request.with(Proposal::Reconfigure(op));
                lane.pending_reads.is_blocked = true;
                lane.add_write(tag, load.add_write(&request));
                self.handle_write(outbox, tag, request);
            }
            Op::EndSession(id) => match secret_for_operator(id, &request.caller, &self.cx.tree) {
                Ok(secret) => {
                    // Without an origin, because the operator is not the client of the session.
                    let request = Request { session: Some((id, secret)), origin: None, request_id: None, ..request };
                    let request =
                        Request { is_by_operator: true, ..request.with(Proposal::Update(Update::CloseSession)) };
                    lane.add_write(tag, load.add_write(&request));
                    self.handle_write(outbox, tag, request);
                }
                Err(error) => {
                    lane.add_request(tag);
                    self.cx.answer(outbox, tag, Err(error));
                }
            },
            Op::Leader(op) => {
                lane.pending_reads.is_blocked = true;
                lane.add_request(tag);
                let cx = &mut self.cx;
                match op {
                    LeaderOp::Members => {
                        self.membership.request_list(outbox, tag, request, self.disk_space.low_disks(cx), cx)
                    }
                    LeaderOp::TransferLeadership { target } => {
                        self.membership.request_transfer(outbox, tag, request.with(target), cx);
                    }
                    LeaderOp::Sessions(query) => self.sessions.request_list(outbox, tag, request.with(query), cx),
                    LeaderOp::Takeover(op) => {
                        if let Some((op, caller)) = TakeoverControl::forward(outbox, tag, request.with(op), cx) {
                            self.handle_takeover(Requester::Local(outbox, tag), op, &caller);
                        }
                    }
                }
            }
            // Later requests do not wait for a streamed tree, whose reply follows its last znode.
            Op::Local(op @ LocalOp::StreamTree(_)) => self.handle_local(outbox, tag, request.with(op), arrival),
            Op::Local(LocalOp::Touch) if lane.is_idle() => {
                lane.add_request(tag);
                self.handle_local(outbox, tag, request.with(LocalOp::Touch), Arrival { is_unheard: true, ..arrival });
            }
            Op::Local(LocalOp::Touch) => {
                let request = request.with(LocalOp::Touch);
                let is_unheard = !self.hear_keep_alive(&request);
                self.enqueue(outbox, tag, request, Arrival { is_unheard, ..arrival });
            }
            Op::Local(op) if lane.is_idle() => {
                lane.add_request(tag);
                self.handle_local(outbox, tag, request.with(op), arrival);
            }
            Op::Local(op) => {
                // The request keeps its session alive from its arrival, even if the writes before it take long.
                self.sessions.touch_if_valid(&request, SessionUse::Read, &self.cx);
                self.enqueue(outbox, tag, request.with(op), arrival);
            }
        }
    }

    /// Extends the session of a keep-alive, also at the leader before the next read index. Returns `false` if the
    /// session is not valid on this server.
    fn hear_keep_alive(&mut self, request: &Request<LocalOp>) -> bool {
        let is_urgent = request.session.is_some_and(|(session, _)| self.sessions.is_half_over(session));
        let Some(session) = self.sessions.touch_if_valid(request, SessionUse::Write, &self.cx) else { return false };
        self.keep_alives.on_heard(session, &self.cx);
        if is_urgent {
            self.keep_alives.hurry();
        }
        true
    }

    /// Reports the keep-alives that wait to a new leader, which may have restarted the timeouts before they were sent.
    pub(crate) fn report_waiting_keep_alives(&mut self) {
        let begun = self.cx.unanswered.keep_alives().map(|local| &local.request);
        let valid = |request| self.sessions.touch_if_valid(request, SessionUse::Write, &self.cx);
        let sessions: BTreeSet<SessionId> = begun.chain(self.cx.pipeline.keep_alives()).filter_map(valid).collect();
        for session in sessions {
            self.keep_alives.on_heard(session, &self.cx);
        }
        self.keep_alives.report(&mut self.cx);
    }

    pub(crate) fn handle_takeover(&mut self, requester: Requester, request: TakeoverRequest, caller: &Caller) {
        if let TakeoverRequest::Relays(report) = &request {
            // For the list of sessions. They expire only in ZooKeeper.
            self.sessions.touch_all(report.sessions.iter().copied());
        }
        self.takeover.handle(requester, request, caller, &mut self.cx);
    }

    // ---- Writes ----------------------------------------------------------------------------------------------------

    /// Forwards a local client's write to the leader. If this server follows no leader, decides the write, or holds it
    /// until that is possible. The pipeline already waits for the reply.
    fn handle_write(&mut self, outbox: OutboxId, tag: Tag, request: Request<Proposal>) {
        let requester = Requester::Local(outbox, tag);
        if !timeline::is_write_current(&request, &self.cx.tree) {
            return self.cx.answer(outbox, tag, Err(other_timeline()));
        }
        if !self.cx.agreement.is_following() || self.cx.unanswered.has(Awaits::Leader) {
            return self.decide(requester, request);
        }
        if request.deadline_ms <= self.cx.now_ms() {
            return self.cx.answer(outbox, tag, Err(deadline_passed_before_start()));
        }
        let of_leader = self.cx.agreement.zab.features_of(self.cx.agreement.leader());
        let checked = writes::check_operations(&request).and(previous_release::check(&request, of_leader));
        if let Err(error) = checked {
            return self.cx.answer(outbox, tag, Err(error));
        }
        // A write that cannot be forwarded keeps its entries, because the next leader may know them.
        let adapted = previous_release::adapt(&request, of_leader);
        let remaining_ms = match request.deadline_ms {
            u64::MAX => u64::MAX,
            deadline_ms => deadline_ms - self.cx.now_ms(),
        };
        let owns_session = request.session.is_some_and(|(session, _)| self.sessions.is_owner(session, outbox));
        let message = encode_request(outbox, tag, remaining_ms, owns_session, adapted.as_ref().unwrap_or(&request));
        if let Err(error) = writes::check_message(&message) {
            return self.cx.answer(outbox, tag, Err(error));
        }
        let bytes = message.len();
        // The commit of this write confirms the keep-alives before it.
        self.keep_alives.report(&mut self.cx);
        match self.cx.agreement.forward(message) {
            Ok(()) => {
                // The leader extends the session's deadline. This server also extends its own copy, which shows
                // later whether the session has expired or was closed.
                self.sessions.touch_if_valid(&request, use_of_write(&request.op), &self.cx);
                self.cx.forwarded.insert((outbox, tag), bytes);
            }
            Err(_) => self.decide(requester, request),
        }
    }

    /// Decides and proposes a write, or holds it until that is possible.
    pub(crate) fn decide(&mut self, requester: Requester, request: Request<Proposal>) {
        if let Err(error) = self.admit(requester, &request) {
            return match error.code() {
                code if self.may_be_admitted_soon(&request, code) => self.cx.hold(requester, request),
                // If another server leads by now, it may have opened the session, or bound it to a tenant.
                Code::SessionExpired | Code::AuthFailed => self.cx.answer_without_txn(requester, Err(error)),
                _ => self.cx.refuse(requester, error),
            };
        }
        let must_wait = match &request.op {
            Proposal::Update(update) => self.cx.pending.must_wait(update),
            Proposal::Reconfigure(_) => self.cx.pending.is_blocked(),
        };
        if self.cx.unanswered.has(Awaits::Leader) || must_wait {
            return self.cx.hold(requester, request);
        }
        let Ok(zxid) = self.cx.agreement.next_zxid() else { return self.cx.hold(requester, request) };
        match epoch_to_exceed(&request, zxid, &self.cx.tree) {
            Ok(None) => self.propose(zxid, requester, &request),
            Ok(Some(epoch)) => {
                self.cx.hold(requester, request);
                self.cx.agreement.begin_epoch_above(epoch);
            }
            Err(error) => self.cx.answer_without_txn(requester, Err(error)),
        }
    }

    fn admit(&mut self, requester: Requester, request: &Request<Proposal>) -> Result<(), Error> {
        if request.deadline_ms <= self.cx.now_ms() {
            return Err(deadline_passed_before_start());
        }
        let leads = self.cx.agreement.is_established_leader();
        // This comes before the checks below, because even a request that they reject keeps its session alive.
        match leads {
            true => self.sessions.validate(request, use_of_write(&request.op), &self.cx)?,
            false => _ = self.sessions.touch_if_valid(request, use_of_write(&request.op), &self.cx),
        }
        self.disk_space.admit(&request.op)?;
        let is_reconfiguration = matches!(request.op, Proposal::Reconfigure(_));
        if leads && is_reconfiguration && !operators::may_reconfigure(&request.caller, &self.cx) {
            operators::check_again(requester, &request.caller, &self.cx)?;
        }
        if let Proposal::Update(update) = &request.op
            && leads
        {
            takeover::check_write(update, &request.caller, &self.cx)?;
            self.memory.check(update, self.cx.config.memory_limit, &self.cx.tree)?;
            if self.pressure.refuses(update, &self.cx) {
                return Err(snapshot_full());
            }
        }
        self.cx.agreement.check_min_zxid(request.min_zxid)
    }

    fn may_be_admitted_soon(&self, request: &Request<Proposal>, refusal: Code) -> bool {
        let tree = &self.cx.tree;
        let pending = &self.cx.pending;
        self.cx.agreement.is_established_leader()
            && match refusal {
                // A leader with a slow disk may be behind learners whose clients already use the session.
                Code::SessionExpired => request
                    .session
                    .is_some_and(|(id, _)| tree.session(id).is_none() && pending.is_session_open(tree, id)),
                Code::DiskFull => self.disk_space.is_freeing_space(self.cx.now_ms()),
                // A learner may have bound the session to the caller's tenant already, and this leader not yet.
                Code::AuthFailed => request.session.is_some_and(|(id, _)| self.sessions.is_binding(id)),
                _ => false,
            }
    }

    fn propose(&mut self, zxid: Zxid, requester: Requester, request: &Request<Proposal>) {
        let update = match &request.op {
            Proposal::Update(update) => update,
            Proposal::Reconfigure(Reconfigure { change, if_version }) => {
                return self.membership.reconfigure(requester, change, *if_version, &mut self.cx);
            }
        };
        let prepared = writes::prepare(zxid, requester, update, request, &mut self.cx);
        let budget = match requester {
            Requester::Local(..) => &mut self.decide_budget,
            Requester::Remote { .. } => &mut self.learner_requests.budget,
        };
        budget.charge(writes::work_of(update, &prepared, &self.cx));
        match prepared {
            Prepared::Txn(txn) => {
                match (update, request.session) {
                    (Update::CloseSession, Some((session, _))) => self.sessions.mark_closing(session),
                    (Update::BindSession, Some((session, _))) => self.sessions.mark_binding(session),
                    // The restore is not idle. Some of its txns do not show that when they are applied: a restore into
                    // a tenant, for example, also closes sessions, as clients do.
                    (Update::Restore(_), _) => self.restores.on_step(self.cx.now_ms()),
                    _ => {}
                }
                if let TxnBody::CloseSession { id, .. } = txn.body {
                    self.sessions.on_end_proposed(id, zxid, end_cause(update, request));
                }
                self.cx.agreement.propose(zxid, &txn);
            }
            Prepared::Answer(response) => self.cx.answer_without_txn(requester, response),
            Prepared::Pending(zxid) => {
                let txn = self.cx.agreement.pending_txn(zxid);
                budget.charge_updates(updates_of(&txn));
                self.cx.answer_without_txn(requester, Ok(quorate_tree::reply(zxid, &txn)));
            }
        }
    }

    // ---- Requests that have waited ---------------------------------------------------------------------------------

    /// Retries everything that waits for a leader.
    pub(crate) fn resume_writes(&mut self) {
        for waiting in self.cx.unanswered.take(Awaits::Leader) {
            self.resume(waiting);
        }
    }

    /// Continues with everything for which the current state is sufficient, until the budget is spent.
    pub(crate) fn resume_applied(&mut self) {
        while !self.cx.pipeline.budget.is_spent()
            && let Some(waiting) = self.cx.unanswered.next_applied(self.cx.tree.applied())
        {
            self.resume(waiting);
        }
    }

    /// Continues with something that has waited. It may have to wait again. Nothing is done for a closed outbox: its
    /// client may have continued at another server, and the request could create a watch that never ends.
    pub(crate) fn resume(&mut self, waiting: Waiting) {
        match waiting {
            Waiting::Write(held) => self.resume_write(held),
            Waiting::Local(local) if !self.cx.pipeline.contains(local.outbox) => {}
            Waiting::Local(local) => self.try_answer(local),
            Waiting::Claim { requester, session } => {
                self.sessions.grant(requester, session, self.cx.read_index.zxid, &mut self.cx);
            }
            // A learner delays the answer itself until it has applied everything up to `barrier`.
            Waiting::Answer { requester, barrier, response }
                if requester.local().is_none() || self.cx.tree.applied() >= barrier =>
            {
                self.cx.answer_requester(requester, barrier, response);
            }
            answer @ Waiting::Answer { barrier, .. } => self.cx.wait(Awaits::Applied(barrier), answer),
            Waiting::Staleness { requested_ms } => self.staleness.on_read_index(self.cx.read_index.zxid, requested_ms),
        }
    }

    fn resume_write(&mut self, HeldWrite { requester, request, wait_until_ms, is_last_attempt }: HeldWrite) {
        match requester {
            Requester::Local(outbox, _) if !self.cx.pipeline.contains(outbox) => return,
            Requester::Local(outbox, tag) => {
                self.cx.pipeline.count_held(outbox, -1);
                self.handle_write(outbox, tag, request);
            }
            Requester::Remote { .. } => self.decide(requester, request),
        }
        if is_last_attempt {
            // The write waits no longer than before. Otherwise, each retry would move the rejection closer to the
            // client's deadline. If the client has time to repeat the write, the write may wait for the full time
            // again, so that a long restore does not close the client's connection.
            self.cx.unanswered.limit_wait(requester, wait_until_ms);
        }
    }

    /// Answers the requests that have waited for too long.
    pub(crate) fn time_out(&mut self) {
        let now_ms = self.cx.now_ms();
        let is_leaderless = self.cx.agreement.serving() == Serving::No && self.cx.agreement.zab.voter_count() != 1;
        self.cx.unanswered.shorten_waits(is_leaderless, now_ms);
        // An ordered outbox is closed if one of its writes has timed out while the client has time for another attempt:
        // its later writes must not be applied without that one. This comes first, because `close_with_error` reports
        // all writes that are not held as possibly applied.
        let is_timed_out = |held: &HeldWrite| held.wait_until_ms <= now_ms && !held.is_last_attempt;
        let timed_out = self.cx.unanswered.held_writes().filter(|(.., held)| is_timed_out(held));
        let timed_out: BTreeSet<OutboxId> = timed_out.map(|(outbox, ..)| outbox).collect();
        for outbox in timed_out.into_iter().filter(|outbox| self.cx.pipeline.is_ordered(*outbox)).collect::<Vec<_>>() {
            self.close_with_error(outbox, self.cx.undecided());
        }
        for (awaited, waiting) in self.cx.unanswered.take_timed_out(now_ms) {
            match waiting {
                Waiting::Write(HeldWrite { requester, request, .. }) => {
                    if let Some((outbox, _)) = requester.local() {
                        self.cx.pipeline.count_held(outbox, -1);
                    }
                    let error = match self.disk_space.admit(&request.op) {
                        Err(full) => full,
                        Ok(()) if request.deadline_ms > now_ms => self.cx.undecided(),
                        Ok(()) => {
                            let detail =
                                "no leader decided the write before its deadline; try again, or at another server";
                            Error::new(Code::DeadlineExceeded, detail)
                        }
                    };
                    self.cx.refuse(requester, error);
                }
                Waiting::Local(LocalRequest { outbox, tag, request, .. }) => {
                    let error = match awaited {
                        _ if request.deadline_ms <= now_ms => deadline_exceeded(),
                        Awaits::Applied(wanted) => {
                            let applied = self.cx.tree.applied();
                            let detail = format!(
                                "this server has applied {applied} and is still behind {wanted}; try another server"
                            );
                            Error::new(Code::Unavailable, detail)
                        }
                        Awaits::Leader | Awaits::Batch | Awaits::ReadIndex(_) => self.cx.no_leader(),
                    };
                    self.cx.answer(outbox, tag, Err(error));
                }
                // These end with the leader.
                Waiting::Claim { .. } | Waiting::Answer { .. } | Waiting::Staleness { .. } => {}
            }
        }
    }
}

/// Why a request ends a session.
fn end_cause(update: &Update, request: &Request<Proposal>) -> EndCause {
    match update {
        Update::Restore(_) => EndCause::BackupRestored,
        _ if request.is_by_operator => EndCause::EndedByOperator(Operator::of(&request.caller)),
        _ => EndCause::ClosedByOwner,
    }
}

fn use_of_write(op: &Proposal) -> SessionUse {
    match op {
        Proposal::Update(Update::BindSession) => SessionUse::Bind,
        _ => SessionUse::Write,
    }
}
