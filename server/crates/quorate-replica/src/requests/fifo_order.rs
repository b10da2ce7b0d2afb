//! The order of one client's requests: each has the result that it would have if it had waited for the one before.
//!
//! **The problem.** A client sends many requests without waiting for the replies. Its writes go through the leader,
//! while its own server answers its reads. A read has to see the client's earlier writes, and must not see its later
//! ones.
//!
//! **The mechanism** is ZooKeeper's *FIFO client order*, with *pipelining*. The unanswered requests of each client
//! stand in a [`Lane`].
//!
//! **The rule.** A read waits until the requests before it in the lane are answered. A write does not wait for the
//! reads before it: it is proposed at once, and these reads are answered just before its txn is applied. That is
//! correct even for linearizable reads. The write was proposed after they had arrived, so the state before its txn has
//! all that was committed by then.
//!
//! A write is *deferred*, with all requests behind it, if one of the requests before it could not be answered at that
//! moment, or if their replies would be too large (`pipeline::pending_reads`). Snapshot pressure defers writes in the
//! same way.
//!
//! **An example.** A client sends `set /a 1`, `get /a` and `set /a 2` together. Both writes are proposed in one batch,
//! as 3:7 and 3:8, and need one sync of the disk. The server applies 3:7, answers the read with 1, and then applies
//! 3:8.
//!
//! **The rejected alternative** is to hold each write back until the reads before it are answered. That is simpler, but
//! a client that alternates between reads and writes then gets only one write into each batch: 100 writes would wait
//! for 100 syncs.

use alloc::format;

use quorate_types::{Code, Error, LocalOp, Op, OutboxId, Request, Tag};

use crate::agreement::Serving;
use crate::pipeline::Lane;
use crate::replica::Replica;
use crate::sessions::SessionUse;
use crate::unanswered::{Arrival, LocalRequest, Waiting};
use crate::{limits, timeline};

impl Replica {
    /// Takes a new request of a client, and normally begins it at once. It waits if earlier requests of the same client
    /// have to come first. A write also waits while a snapshot in progress has no memory for the old value that the
    /// write would replace.
    pub(crate) fn handle_request(&mut self, outbox: OutboxId, tag: Tag, request: Request) {
        let Some(lane) = self.cx.pipeline.get(outbox) else { return };
        if !lane.has_capacity() {
            let max = limits::WAITING_PER_OUTBOX_MAX;
            let detail = format!("a connection may have at most {max} unanswered requests; wait for replies");
            return self.close_with_error(outbox, Error::new(Code::Throttled, detail));
        }
        if lane.awaits_batch && !matches!(request.op, Op::Local(LocalOp::Touch)) {
            self.keep_alives.hurry();
        }
        if lane.first_deferred().is_none() {
            if let Some(threshold) = self.pressure.throttles(&request, &self.cx) {
                let request = self.touch_session(outbox, request);
                return self.pressure.hold(threshold, outbox, tag, request, &mut self.cx);
            }
            if self.may_begin(outbox, lane, &request) {
                return self.begin_request(outbox, tag, request);
            }
        }
        let request = self.touch_session(outbox, request);
        self.cx.pipeline.defer(outbox, tag, request);
    }

    /// Extends the session of a request that has to wait, and returns the request unchanged. The client has shown that
    /// it is alive, so its session must not expire because this server delays the request.
    fn touch_session(&mut self, outbox: OutboxId, mut request: Request) -> Request {
        let named = request.session;
        let attached = self.cx.tree.session(self.cx.pipeline.session(outbox));
        request.session = named.or(attached.map(|session| (session.id, session.secret)));
        self.sessions.touch_if_valid(&request, SessionUse::Read, &self.cx);
        request.session = named;
        request
    }

    /// Whether a request may begin although earlier ones of the same client are unanswered. Only a write may have to
    /// wait: it begins only if all reads before it can be answered at the moment before its txn is applied.
    fn may_begin(&self, outbox: OutboxId, lane: &Lane, request: &Request) -> bool {
        if lane.is_idle() || matches!(request.op, Op::Local(_) | Op::Leader(_)) {
            return true;
        }
        let Some(first_bytes) = self.estimate_first_reply(outbox, lane) else { return false };
        lane.pending_reads.admits_write(first_bytes, self.reservations.spare_bytes)
            && (lane.pending_reads.is_empty() || self.cx.agreement.serving() != Serving::No)
    }

    /// The expected size of the reply to a client's oldest request, if that is a read which has begun, and otherwise 0.
    /// Returns `None` if the client's later writes have to wait for that request.
    fn estimate_first_reply(&self, outbox: OutboxId, lane: &Lane) -> Option<usize> {
        let Some(tag) = lane.first_in_progress() else { return Some(0) };
        let Waiting::Local(first) = self.cx.unanswered.get(outbox, tag)? else { return None };
        if !self.is_served_by_next_commit(&first.request, first.arrival) {
            return None;
        }
        lane.pending_reads.estimate(&first.request.op, &self.cx.tree)
    }

    /// Whether a read can be answered from the state just before any write that begins now. It cannot if it asks for a
    /// zxid that is not committed yet, or for one from before the restore of a backup. Nor can a keep-alive for a
    /// session that this server did not know when it arrived.
    fn is_served_by_next_commit(&self, request: &Request<LocalOp>, arrival: Arrival) -> bool {
        !arrival.is_unheard
            && request.min_zxid <= self.cx.agreement.zab.commit()
            && timeline::is_current(request, &self.cx.tree)
    }

    /// Queues a request that this server answers by itself, such as a read, behind the unanswered requests of the same
    /// client.
    pub(super) fn enqueue(&mut self, outbox: OutboxId, tag: Tag, request: Request<LocalOp>, arrival: Arrival) {
        let Some(lane) = self.cx.pipeline.get(outbox) else { return };
        let reply_bytes = if self.is_served_by_next_commit(&request, arrival) {
            lane.pending_reads.estimate(&request.op, &self.cx.tree)
        } else {
            None
        };
        self.cx.pipeline.enqueue(outbox, tag, request, arrival, reply_bytes);
    }

    /// Begins the requests that had to wait and now may go on, until this iteration of the event loop has done enough
    /// work.
    pub(crate) fn begin_deferred(&mut self) {
        while self.has_budget_for_deferred()
            && let Some(outbox) = self.cx.pipeline.next_continuing()
        {
            while self.may_begin_first_deferred(outbox) {
                if !self.has_budget_for_deferred() {
                    return self.cx.pipeline.continue_later(outbox);
                }
                let (tag, request) = self.cx.pipeline.take_deferred(outbox).expect("there is a first one");
                self.begin_late(outbox, tag, request);
            }
        }
        while self.has_budget_for_deferred()
            && let Some((outbox, tag, request)) =
                self.pressure.next_released(self.memory.spare.share_bytes, &mut self.cx)
        {
            self.begin_late(outbox, tag, request);
        }
    }

    fn may_begin_first_deferred(&mut self, outbox: OutboxId) -> bool {
        let Some(lane) = self.cx.pipeline.get(outbox) else { return false };
        let Some(request) = lane.first_deferred() else { return false };
        if !self.may_begin(outbox, lane, request) || self.pressure.holds_deferred(outbox, request, &self.cx) {
            return false;
        }
        // A tenant that has its maximum of writes in flight has to wait. A client with no request in progress is
        // exempt, because only the reply to such a request would make it try again.
        let tenant = request.caller.tenant.as_ref();
        lane.is_idle() || !tenant.is_some_and(|tenant| self.workload().has_full_window(tenant))
    }

    /// Begins a request that had to wait. Its work is charged to the pipeline's budget, so that it does not use up the
    /// budget for newly arrived requests.
    fn begin_late(&mut self, outbox: OutboxId, tag: Tag, request: Request) {
        // The event loop limits its work in each iteration. A leader counts the work of checking a write, but a
        // follower, which only forwards it, would count nothing. So the size of the request is counted here.
        self.cx.pipeline.budget.charge_bytes(request.memory_bytes());
        let budget_of_new_requests = core::mem::take(&mut self.decide_budget);
        self.begin_request(outbox, tag, request);
        let spent = core::mem::replace(&mut self.decide_budget, budget_of_new_requests);
        self.cx.pipeline.budget.charge(spent);
    }

    /// Whether another deferred request may begin in this iteration of the event loop. Deferred requests may use twice
    /// the usual limit of writes in flight. New requests stop at the usual limit, so they cannot starve the deferred
    /// ones.
    pub(crate) fn has_budget_for_deferred(&self) -> bool {
        !self.cx.pipeline.budget.is_spent() && !self.workload().has_reached_write_limits(2)
    }

    /// Answers all requests of an outbox that precede `write`. It is called at the last moment at which the state does
    /// not yet show that write or anything later. If a read cannot be answered now, the connection is closed: the
    /// client can handle that, but not a reply that is out of order.
    pub(crate) fn answer_requests_before(&mut self, outbox: OutboxId, write: Tag) {
        let Some(later) = self.cx.pipeline.get(outbox).and_then(|lane| lane.count_from(write)) else { return };
        // These answers cannot be postponed, so they get a fresh budget. Their cost then counts as that of applying the
        // txn.
        let usual_budget = core::mem::take(&mut self.cx.pipeline.budget);
        let mut last_tried = None;
        while !self.cx.pipeline.budget.has_spent(limits::PENDING_READS_WORK_MAX)
            && self.cx.pipeline.get(outbox).is_some_and(|lane| lane.has_requests_before(later))
            && let Some(first) = self.take_first_request(outbox, last_tried)
        {
            last_tried = first.requester().and_then(|requester| requester.local()).map(|(_, tag)| tag);
            match first {
                Waiting::Local(mut local) => {
                    // A linearizable read may have been told to wait for a zxid that includes the client's later write.
                    // The present state is recent enough for it, so that wait is cut short.
                    local.request.min_zxid = local.request.min_zxid.min(self.cx.tree.applied());
                    self.try_answer(LocalRequest { has_read_index: true, is_due: true, ..local });
                }
                answer => self.resume(answer),
            }
        }
        let spent = core::mem::replace(&mut self.cx.pipeline.budget, usual_budget);
        self.apply_budget.charge(spent);
        if self.cx.pipeline.get(outbox).is_some_and(|lane| lane.has_reads_before(later)) {
            let detail = "this server could not answer your reads before your next write took effect; connect again";
            self.close_with_error(outbox, Error::new(Code::Unavailable, detail));
        }
    }

    /// Takes the oldest unanswered request of a client from wherever it waits. Returns `None` if that is the request
    /// which was just `tried`, because it has gone back to waiting, and another attempt would not answer it either.
    fn take_first_request(&mut self, outbox: OutboxId, tried: Option<Tag>) -> Option<Waiting> {
        if let Some((tag, request, arrival)) = self.cx.pipeline.take_first_local(outbox) {
            return Some(Waiting::Local(LocalRequest::new(outbox, tag, request, arrival, self.cx.now_ms())));
        }
        let lane = self.cx.pipeline.get_mut(outbox)?;
        lane.awaits_batch = false;
        let tag = lane.first_in_progress().or(lane.first_write())?;
        if Some(tag) == tried {
            return None;
        }
        self.cx.unanswered.take_of(outbox, tag, self.cx.tree.applied())
    }
}
