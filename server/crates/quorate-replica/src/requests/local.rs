//! The requests that this server answers itself, from a state that is recent enough for them.

use alloc::boxed::Box;
use alloc::format;

use quorate_types::{
    Code, Consistency, Error, LocalOp, OutboxId, PointInTime, ReadOp, Reply, Request, Response, SessionId, StreamTree,
    StreamWatch, Tag, TimelineClaim, WatchOp, Zxid,
};

use crate::context::Context;
use crate::errors::{deadline_exceeded, other_timeline};
use crate::inspection::inspect;
use crate::outbox::{DELIVERY_BYTES, own_response_bytes};
use crate::reads::counts::{CountRequest, Counted};
use crate::replica::Replica;
use crate::reservations::{Demand, Reservations};
use crate::sessions::SessionUse;
use crate::unanswered::{Arrival, Awaits, LocalRequest, Waiting};
use crate::{limits, reads, takeover, timeline};

impl Replica {
    /// Answers a local request, now or as soon as possible. The pipeline already waits for the reply.
    pub(crate) fn handle_local(&mut self, outbox: OutboxId, tag: Tag, request: Request<LocalOp>, arrival: Arrival) {
        self.try_answer(LocalRequest::new(outbox, tag, request, arrival, self.cx.now_ms()));
    }

    pub(crate) fn try_answer(&mut self, local: LocalRequest) {
        let outbox = local.outbox;
        let tag = local.tag;
        match self.answer_or_wait(local) {
            Ok(None) => {}
            Ok(Some((zxid, response))) => self.cx.answer_at(zxid, outbox, tag, response),
            Err(error) => self.cx.answer(outbox, tag, Err(error)),
        }
    }

    /// Returns the response and the zxid of its state; `None` if the request has to wait, or if the responsible
    /// component answers it.
    fn answer_or_wait(&mut self, mut local: LocalRequest) -> Result<Option<(Zxid, Response)>, Error> {
        if local.request.deadline_ms <= self.cx.now_ms() {
            return Err(deadline_exceeded());
        }
        if let Some(installation) = &self.installation
            && !matches!(local.request.op, LocalOp::Status)
        {
            // The stand-in has the zxid of the old state, which the snapshot need not exceed.
            let zxid = installation.zxid.max(Zxid(self.cx.tree.applied().0 + 1));
            self.cx.wait(Awaits::Applied(zxid), Waiting::Local(local));
            return Ok(None);
        }
        if local.arrival.is_unheard && self.hear_keep_alive(&local.request) {
            local.arrival = self.cx.arrival();
            local.has_read_index = false;
        }
        if !timeline::is_current(&local.request, &self.cx.tree) {
            return self.wait_for_timeline(local);
        }
        let request = &mut local.request;
        if let (TimelineClaim::WithoutId, Some(current)) = (request.timeline, self.cx.tree.timeline()) {
            // Without the id of the timeline, only old zxids are valid. The request is checked again after a wait, and
            // its `min_zxid` may then be a read index, which is recent.
            request.timeline = TimelineClaim::Id(current.id);
        }
        if let LocalOp::Watch(WatchOp::Create(StreamWatch { start: Some(start), .. })) = &request.op {
            // A watch must not resume at a server that does not know the last change that its client has received.
            request.min_zxid = request.min_zxid.max(start.zxid);
        }
        if let LocalOp::StreamTree(StreamTree { at: Some(point), .. }) = request.op {
            // This server may not have applied all txns up to that point yet.
            match point {
                PointInTime::Zxid(zxid) => request.min_zxid = request.min_zxid.max(zxid),
                PointInTime::TimeMs(_) if request.consistency == Consistency::Local => {}
                PointInTime::TimeMs(_) => request.consistency = Consistency::Linearizable,
            }
        }
        let session_check = self.sessions.validate(request, use_of_local(&request.op), &self.cx);
        if !local.has_read_index {
            // The session may have been opened at another server just before.
            let is_session_unknown = session_check.as_ref().is_err_and(|error| error.code() == Code::SessionExpired);
            let is_linearizable =
                matches!(request.op, LocalOp::Sync) || request.consistency == Consistency::Linearizable;
            let needs_read_index =
                is_linearizable || is_session_unknown || self.staleness.is_too_old_for(request, &self.cx);
            if needs_read_index {
                local.has_read_index = true;
                let Some(zxid) = self.cx.read_index_for(local.arrival) else {
                    return Ok(self.wait_for_read_index(local));
                };
                request.min_zxid = request.min_zxid.max(zxid);
            }
        }
        if self.cx.tree.applied() < request.min_zxid {
            self.cx.agreement.check_min_zxid(request.min_zxid)?;
            return Ok(self.wait_for_min_zxid(local));
        }
        takeover::check_local(request, &self.cx)?;
        let is_ending = session_check.as_ref().is_err_and(|error| error.code() == Code::SessionExpired);
        let is_doubted = is_ending || session_check.is_ok() && request.op == LocalOp::Touch;
        let doubted = if is_doubted { request.session } else { None };
        match doubted.and_then(|(session, _)| self.sessions.proposed_end(session, &self.cx)) {
            None => session_check?,
            // The end comes after a later write of this client.
            Some(_) if local.is_due => {}
            // The session lives on if the proposal is lost.
            Some(through) => {
                self.cx.wait(Awaits::Applied(through), Waiting::Local(local));
                return Ok(None);
            }
        }
        let Some(local) = self.long_lists.add_if_long(local, &self.cx) else { return Ok(None) };
        Ok(self.execute(local))
    }

    fn wait_for_min_zxid(&mut self, local: LocalRequest) -> Option<(Zxid, Response)> {
        self.cx.wait(Awaits::Applied(local.request.min_zxid), Waiting::Local(local));
        None
    }

    fn wait_for_reservation(&mut self, local: LocalRequest, bytes: usize) -> Option<(Zxid, Response)> {
        self.reservations.postpone(local, bytes);
        None
    }

    fn wait_for_read_index(&mut self, local: LocalRequest) -> Option<(Zxid, Response)> {
        match local.request.op {
            LocalOp::Touch => self.keep_alives.add_to_batch(local, &mut self.cx),
            _ => self.cx.wait(Awaits::ReadIndex(self.cx.pipeline.turn), Waiting::Local(local)),
        }
        None
    }

    /// Handles a request whose zxids are from a timeline that this server does not know. Perhaps the server is only
    /// behind, so the request is decided once everything that is committed now is applied.
    fn wait_for_timeline(&mut self, local: LocalRequest) -> Result<Option<(Zxid, Response)>, Error> {
        let is_up_to_date = local.has_read_index && self.cx.tree.applied() >= local.request.min_zxid;
        if self.cx.agreement.is_standalone_leader() || is_up_to_date {
            return Err(other_timeline());
        }
        if local.has_read_index {
            return Ok(self.wait_for_min_zxid(local));
        }
        // The request's own `min_zxid` does not matter: it is either committed by now, or from another timeline.
        let request = Request { min_zxid: Zxid::ZERO, ..local.request };
        Ok(self.wait_for_read_index(LocalRequest { request, has_read_index: true, ..local }))
    }

    /// Answers a request from the current state. Returns `None` if the answer follows later.
    fn execute(&mut self, local: LocalRequest) -> Option<(Zxid, Response)> {
        let LocalRequest { outbox, tag, request, .. } = local;
        let session = request.session.map_or(SessionId::NONE, |(id, _)| id);
        let cx = &mut self.cx;
        let response = match request.op {
            LocalOp::Read { op: ReadOp::CountDescendants { path }, .. } => {
                let caller = request.caller;
                let deadline_ms = request.deadline_ms;
                let counted = Counted::Descendants(path);
                return self.counts.count(CountRequest { outbox, tag, caller, counted, deadline_ms }, cx);
            }
            LocalOp::Size(query) => {
                let caller = request.caller;
                let deadline_ms = request.deadline_ms;
                let counted = Counted::Size(query);
                return self.counts.count(CountRequest { outbox, tag, caller, counted, deadline_ms }, cx);
            }
            LocalOp::Read { ref op, watch } => {
                let response = reads::read(&cx.tree, op, &request.caller, session, &mut cx.pipeline.budget);
                if let Err(bytes) = charge_reply(outbox, &response, &mut self.reservations, cx) {
                    return self.wait_for_reservation(LocalRequest { request, ..local }, bytes);
                }
                let watch_result = match watch {
                    true => self.watches.add_read_watch(&cx.tree, outbox, &request.caller, op, &response),
                    false => Ok(()),
                };
                watch_result.and(response)
            }
            LocalOp::MultiRead(ref read) => {
                let response = reads::multi_read(&cx.tree, read, &request.caller, session, &mut cx.pipeline.budget);
                if let Err(bytes) = charge_reply(outbox, &response, &mut self.reservations, cx) {
                    return self.wait_for_reservation(LocalRequest { request, ..local }, bytes);
                }
                response
            }
            LocalOp::Explain(query) => {
                // A create adds the missing parents, and the check of a quota visits its subtree.
                let path = query.path.as_str();
                let visited = if path.starts_with("/zookeeper/") { limits::SLICE_ITEMS } else { 0 };
                cx.pipeline.budget.charge_updates(path.matches('/').count() + visited);
                cx.pending.explain(&cx.tree, &query, &request.caller).map(Reply::Verdicts)
            }
            LocalOp::Sync => Ok(Reply::Synced),
            LocalOp::AttachSession { exclusive: true } if cx.tree.session(session).is_some() => {
                self.sessions.claim(outbox, tag, request, cx);
                return None;
            }
            LocalOp::AttachSession { .. } => self.sessions.attach(outbox, session, cx),
            LocalOp::Touch => match cx.tree.session(session) {
                // The leader has extended the session's deadline.
                Some(session) => Ok(Reply::Touched { timeout_ms: session.timeout_ms }),
                None => Err(crate::errors::session_required()),
            },
            LocalOp::Watch(op) => {
                cx.pipeline.budget.charge_watch_op(&op);
                let response =
                    self.watches.operate(&mut cx.tree, outbox, &request.caller, &op, cx.now, &mut cx.effects);
                // The answer to an operation on a streaming watch is an item of the watch. This reply only lets the
                // later requests of the outbox continue.
                response.unwrap_or(Ok(Reply::WatchDone))
            }
            LocalOp::StreamTree(StreamTree { at: Some(PointInTime::TimeMs(time_ms)), .. })
                if is_in_future(time_ms, cx) =>
            {
                Err(Error::new(Code::BadArguments, "that time is still in the future; check its time zone"))
            }
            LocalOp::StreamTree(StreamTree { at: Some(PointInTime::Zxid(zxid)), .. })
                if zxid < Zxid::FIRST && zxid != Zxid::ZERO && zxid != self.watches.history().start() =>
            {
                let detail = format!("zxid {zxid} is before the first transaction; is it a Unix time?");
                Err(Error::new(Code::BadArguments, detail))
            }
            LocalOp::StreamTree(wanted) => {
                match self.watches.stream_tree(&mut cx.tree, outbox, tag, &request.caller, &wanted) {
                    // The stream itself emits the reply, after the last znode.
                    Ok(()) => return None,
                    Err(error) => Err(error),
                }
            }
            LocalOp::History(query) => {
                let found = self.watches.history().changes_of(&query, &request.caller, &cx.tree);
                let response = found.map(|(page, compared)| {
                    cx.pipeline.budget.charge_changes(compared);
                    Reply::History(Box::new(page))
                });
                cx.pipeline.budget.charge_response(&response);
                response
            }
            LocalOp::Snapshot => match cx.tree.check_backup(&request.caller) {
                Ok(()) => self.snapshots.request(outbox, tag, cx)?,
                Err(error) => Err(error),
            },
            LocalOp::Status => Ok(Reply::Status(Box::new(self.status()))),
            LocalOp::Inspect(inspection) => {
                let response = inspect(inspection, &self.sessions, &self.watches, cx);
                cx.pipeline.budget.charge_response(&response);
                response
            }
            LocalOp::Tenants(query) => {
                let response = cx.tree.read_tenants(&query, &request.caller);
                cx.pipeline.budget.charge_response(&response);
                response
            }
        };
        Some((self.cx.tree.applied(), response))
    }
}

/// Takes the memory for the reply to a read, or returns the bytes for which the read has to wait. Only the reply shows
/// its size, so it is made again after the wait.
fn charge_reply(
    outbox: OutboxId,
    response: &Response,
    reservations: &mut Reservations,
    cx: &Context,
) -> Result<(), usize> {
    let bytes = DELIVERY_BYTES + own_response_bytes(response);
    if !reservations.fits_reply(outbox, bytes) && cx.pipeline.may_postpone(outbox) {
        return Err(bytes);
    }
    reservations.take(outbox, Demand::Reads, bytes);
    Ok(())
}

/// A session may still send reads while its end is proposed and not applied.
fn use_of_local(op: &LocalOp) -> SessionUse {
    match op {
        LocalOp::Read { .. }
        | LocalOp::MultiRead(_)
        | LocalOp::Sync
        | LocalOp::Watch(_)
        | LocalOp::History(_)
        | LocalOp::Explain(_)
        | LocalOp::Size(_) => SessionUse::Read,
        LocalOp::Touch => SessionUse::KeepAlive,
        _ => SessionUse::Write,
    }
}

/// For such a time a server would send the present tree, which the client takes for the past.
fn is_in_future(time_ms: i64, cx: &Context) -> bool {
    // The clock of the leader may be ahead of this server's.
    let now_ms = cx.now.wall_ms.max(cx.tree.last_time_ms());
    time_ms > now_ms.saturating_add(limits::CLIENT_CLOCK_LEAD_MS_MAX)
}
