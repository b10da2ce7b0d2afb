//! The requests of an ordered outbox have the results that they would have if each waited for the one before.
//!
//! Writes need not wait for the reads before them, not even for linearizable ones: a write is proposed after these have
//! arrived, so the state just before its txn has all that was committed by then.

use alloc::format;

use quorate_types::{Code, Error, Features, LocalOp, Op, OutboxId, Request, Tag};

use crate::agreement::Serving;
use crate::pipeline::Lane;
use crate::replica::Replica;
use crate::sessions::SessionUse;
use crate::unanswered::{Arrival, LocalRequest, Waiting};
use crate::{limits, timeline};

impl Replica {
    /// Begins a request, or defers it.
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
        let is_next = lane.first_deferred().is_none();
        let stopping = self.pressure.stops(&request, &self.cx).filter(|_| is_next);
        if is_next && stopping.is_none() && self.may_begin(outbox, lane, &request) {
            return self.begin_request(outbox, tag, request);
        }
        // The request keeps its session alive from its arrival.
        let attached = self.cx.tree.session(lane.session).map(|session| (session.id, session.secret));
        let (named, in_session) = (request.session, Request { session: request.session.or(attached), ..request });
        self.sessions.touch_if_valid(&in_session, SessionUse::Read, &self.cx);
        let request = Request { session: named, ..in_session };
        match stopping {
            Some(stopping) => self.pressure.hold(stopping, outbox, tag, request, &mut self.cx),
            None => self.cx.pipeline.defer(outbox, tag, request),
        }
    }

    fn may_begin(&self, outbox: OutboxId, lane: &Lane, request: &Request) -> bool {
        if lane.is_idle() || matches!(request.op, Op::Local(_) | Op::Leader(_)) {
            return true;
        }
        let first_bytes =
            lane.first_in_progress().map_or(Some(0), |tag| match self.cx.unanswered.get(outbox, tag)? {
                Waiting::Local(first) if self.is_served_by_next_commit(&first.request, first.arrival) => {
                    lane.read_ahead.estimate(&first.request.op, &self.cx.tree)
                }
                _ => None,
            });
        first_bytes.is_some_and(|bytes| lane.read_ahead.admits_write(bytes, self.rooms.spare_bytes))
            && (lane.read_ahead.is_empty() || self.has_ordered_answers())
    }

    /// Otherwise a read may still wait behind a refused write when a later write is applied.
    pub(crate) fn has_ordered_answers(&self) -> bool {
        match self.cx.agreement.serving() {
            Serving::No => false,
            Serving::Leading(_) => true,
            Serving::Following(leader) => self.cx.agreement.zab.features_of(leader).contains(Features::ORDERED_ANSWERS),
        }
    }

    /// Whether the state before any write that begins now is recent enough for the request.
    fn is_served_by_next_commit(&self, request: &Request<LocalOp>, arrival: Arrival) -> bool {
        !arrival.is_unheard
            && request.min_zxid <= self.cx.agreement.zab.commit()
            && timeline::is_current(request, &self.cx.tree)
    }

    /// Lets a local request wait for the earlier ones of its outbox.
    pub(super) fn enqueue(&mut self, outbox: OutboxId, tag: Tag, request: Request<LocalOp>, arrival: Arrival) {
        let (is_served, tree) = (self.is_served_by_next_commit(&request, arrival), &self.cx.tree);
        self.cx
            .pipeline
            .enqueue(outbox, tag, request, arrival, |ahead, op| ahead.estimate(op, tree).filter(|_| is_served));
    }

    /// Begins deferred requests, until a budget is spent.
    pub(crate) fn begin_deferred(&mut self) {
        while self.has_room_for_deferred()
            && let Some(outbox) = self.cx.pipeline.next_continuing()
        {
            while let Some(lane) = self.cx.pipeline.get(outbox)
                && let Some(request) = lane.first_deferred()
                && self.may_begin(outbox, lane, request)
                && !self.pressure.holds_deferred(outbox, request, &self.cx)
                && (lane.is_idle()
                    || !request.caller.tenant.as_ref().is_some_and(|it| self.workload().has_full_window(it)))
            {
                if !self.has_room_for_deferred() {
                    return self.cx.pipeline.continue_later(outbox);
                }
                let (tag, request) = self.cx.pipeline.take_deferred(outbox).expect("there is a first one");
                self.begin_late(outbox, tag, request);
            }
        }
        while self.has_room_for_deferred()
            && let Some((outbox, tag, request)) =
                self.pressure.next_released(self.memory.spare.share_bytes, &mut self.cx)
        {
            self.begin_late(outbox, tag, request);
        }
    }

    fn begin_late(&mut self, outbox: OutboxId, tag: Tag, request: Request) {
        // Deciding is charged, too, but forwarding and queuing are not.
        self.cx.pipeline.budget.charge_bytes(request.memory_bytes());
        let of_new_requests = core::mem::take(&mut self.decide_budget);
        self.begin_request(outbox, tag, request);
        self.cx.pipeline.budget.charge(core::mem::replace(&mut self.decide_budget, of_new_requests));
    }

    /// New requests stop at half of this limit, so they cannot keep the deferred ones waiting.
    pub(crate) fn has_room_for_deferred(&self) -> bool {
        !self.cx.pipeline.budget.is_spent() && !self.workload().has_reached_write_limits(2)
    }

    /// Answers the requests before a write, because the next txn is that write or comes after it. They count as work for
    /// that txn. If that is not possible after all, the client loses its connection rather than its order.
    pub(crate) fn answer_requests_before(&mut self, outbox: OutboxId, write: Tag) {
        let Some(rest) = self.cx.pipeline.get(outbox).and_then(|lane| lane.count_from(write)) else { return };
        let of_turn = core::mem::take(&mut self.cx.pipeline.budget);
        let mut last = None;
        while !self.cx.pipeline.budget.has_spent(limits::READ_AHEAD_WORK_MAX)
            && self.cx.pipeline.get(outbox).is_some_and(|lane| lane.has_requests_before(rest))
            && let Some(first) = self.take_first_request(outbox, last)
        {
            last = first.requester().and_then(|requester| requester.local()).map(|(_, tag)| tag);
            match first {
                Waiting::Local(mut local) => {
                    // It may have got a read index that includes the write.
                    local.request.min_zxid = local.request.min_zxid.min(self.cx.tree.applied());
                    self.try_answer(LocalRequest { has_read_index: true, is_due: true, ..local });
                }
                answer => self.resume(answer),
            }
        }
        self.apply_budget.charge(core::mem::replace(&mut self.cx.pipeline.budget, of_turn));
        if self.cx.pipeline.get(outbox).is_some_and(|lane| lane.has_reads_before(rest)) {
            let detail = "this server could not answer your reads before your next write took effect; connect again";
            self.close_with_error(outbox, Error::new(Code::Unavailable, detail));
        }
    }

    /// Takes the first request of an outbox from wherever it waits, unless it has just been `tried`.
    fn take_first_request(&mut self, outbox: OutboxId, tried: Option<Tag>) -> Option<Waiting> {
        if let Some((tag, request, arrival)) = self.cx.pipeline.take_first_local(outbox) {
            return Some(Waiting::Local(LocalRequest::new(outbox, tag, request, arrival, self.cx.now_ms())));
        }
        let lane = self.cx.pipeline.get_mut(outbox)?;
        lane.awaits_batch = false;
        let tag = lane.first_in_progress().or(lane.first_write()).filter(|tag| Some(*tag) != tried)?;
        self.cx.unanswered.take_of(outbox, tag, self.cx.tree.applied())
    }
}
