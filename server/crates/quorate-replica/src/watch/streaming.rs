//! Creates and removes streaming watches.

use alloc::format;
use alloc::sync::Arc;

use quorate_tree::Tree;
use quorate_types::{Caller, Code, Error, OutboxId, Resume, StreamWatch, WatchId, Zxid};

use super::Watches;
use super::initial::InitialState;
use super::job::{Job, JobKind};
use super::registry::GroupKey;
use super::streams::{Streams, WatchProgress};
use super::tenant_counts;
use crate::{Delivery, Effects, WatchItem};

/// Minimum interval of progress markers, in milliseconds.
const PROGRESS_MS_MIN: u32 = 100;

/// Maximum interval of progress markers, in milliseconds.
const PROGRESS_MS_MAX: u32 = 600_000;

/// The reason for canceling a watch that cannot begin.
struct Rejection {
    error: Error,
    resume: Zxid,
    compacted: Option<Zxid>,
}

/// Where the events of a watch begin.
enum StartPoint {
    /// With the next change.
    Now,
    /// With the current state.
    Initial,
    /// After a past change.
    After(Resume),
}

impl Watches {
    /// Creates a watch, or cancels it with the reason.
    pub(super) fn create(
        &mut self,
        tree: &Tree,
        outbox: OutboxId,
        caller: &Arc<Caller>,
        watch: &StreamWatch,
        out: &mut Effects,
    ) {
        if let Err(Rejection { error, resume, compacted }) = self.try_create(tree, outbox, caller, watch, out) {
            let item = WatchItem::Canceled { error: Some(error), resume, compacted };
            out.outbox.push((outbox, Delivery::to_watch(watch.id, item)));
        }
    }

    fn try_create(
        &mut self,
        tree: &Tree,
        outbox: OutboxId,
        caller: &Arc<Caller>,
        watch: &StreamWatch,
        out: &mut Effects,
    ) -> Result<(), Rejection> {
        let sent_zxid = self.remove(outbox, watch.id);
        if let Some(sent_zxid) = sent_zxid {
            // The rejection is a `Canceled` with this id, which no event may follow. So the existing watch ends, too.
            let detail = format!(
                "this connection already has a watch with the id {}; both are canceled: use another id",
                watch.id.0
            );
            return Err(Rejection {
                error: Error::new(Code::BadArguments, detail),
                resume: sent_zxid,
                compacted: None,
            });
        }
        let resume = watch.start.map_or(Zxid::ZERO, last_complete_zxid);
        let refuse = |error| Rejection { error, resume, compacted: None };
        tree.check_tenant(watch.path.as_str(), caller).map_err(refuse)?;
        let progress_ms = self.progress_ms(watch).map_err(refuse)?;
        let start_point = start_point(watch).map_err(refuse)?;
        let streaming_max = self.config.streaming_max;
        if self.streams_of(outbox).watches.len() >= streaming_max {
            let detail = format!("a connection may have at most {streaming_max} watches; cancel one first");
            return Err(refuse(Error::new(Code::QuotaExceeded, detail)));
        }
        let weight = tenant_counts::weight(watch.path.as_str());
        self.allowance(tree, caller, Some(&watch.path)).check(weight).map_err(refuse)?;
        let mut key = GroupKey::new(outbox, watch, progress_ms, caller, &self.group_memory);
        key.check_not_being_replaced(tree).map_err(refuse)?;
        if let Some(expected) = watch.access {
            let found = *key.access.insert(key.find_access(tree));
            let has_changed = watch.start.is_some_and(|start| {
                // After COMPACTED, a client that is locked out would load an empty state.
                found.is_denied && start.zxid < self.history.start_for(&key.path, caller, tree)
                    || expected.was_denied && !found.is_denied
                    || expected.caller_id.is_some_and(|id| id != found.caller_id)
                    || key.has_other_access_since(resume, &self.history, tree)
            });
            if has_changed || found.is_denied && expected.is_required {
                let (error, compacted) = key.access_error(tree);
                return Err(Rejection { error, resume, compacted });
            }
        }
        let progress = match start_point {
            StartPoint::Now => {
                out.outbox.push((outbox, Delivery::to_watch(watch.id, WatchItem::Created(tree.applied(), key.access))));
                WatchProgress::Live(self.live.add(&key, &[watch.id]))
            }
            StartPoint::Initial => {
                // `Created` is sent when the state is read, because its zxid is only known then.
                self.queue(outbox);
                WatchProgress::Initializing(
                    self.streams_of(outbox).add_job(JobKind::Initial(InitialState { watch: watch.id, key })),
                )
            }
            StartPoint::After(start) => self.resume(tree, &key, watch.id, start, out)?,
        };
        let streams = self.streams.get_mut(&outbox).expect("`streams_of` has created the streams of the outbox");
        self.streaming_by_tenant.assign(&mut streams.tenant, caller.tenant.as_ref(), streams.weight);
        self.streaming_by_tenant.add(streams.tenant.as_ref(), weight);
        streams.add_weight(watch.id, weight);
        self.streaming += 1;
        streams.watches.insert(watch.id, progress);
        Ok(())
    }

    fn resume(
        &mut self,
        tree: &Tree,
        key: &GroupKey,
        watch: WatchId,
        start: Resume,
        out: &mut Effects,
    ) -> Result<WatchProgress, Rejection> {
        let applied = tree.applied();
        let sent_zxid = last_complete_zxid(start);
        if start.zxid > applied {
            let detail = format!(
                "the watch begins after {}, but this server has only applied {applied}; try again, or another server",
                start.zxid
            );
            return Err(Rejection { error: Error::new(Code::ZxidUnknown, detail), resume: sent_zxid, compacted: None });
        }
        if key.was_replaced_since(start.zxid, &self.history, tree) {
            let error = Error::new(Code::Compacted, "a tenant was restored; start again from the current state");
            return Err(Rejection { error, resume: sent_zxid, compacted: Some(self.history.last_tenant_restore) });
        }
        if start.zxid >= tree.visible_since(&key.path, &key.caller)
            && self.history.is_quiet(&key.path, key.scope, start, tree)
        {
            out.outbox.push((key.outbox, Delivery::to_watch(watch, WatchItem::Created(sent_zxid, key.access))));
            if sent_zxid < applied {
                out.outbox.push((key.outbox, Delivery::to_watch(watch, WatchItem::Progress(applied))));
            }
            return Ok(WatchProgress::Live(self.live.add(key, &[watch])));
        }
        let oldest = self.history.start_for(&key.path, &key.caller, tree);
        let cursor = if start.zxid >= oldest { self.history.cursor_after(start) } else { None };
        let Some(cursor) = cursor else {
            let reach = crate::history::PastState { zxid: oldest, time_ms: self.history.time_at(oldest) };
            let detail = format!(
                "the watch begins after {}, but the history only after {reach}; start again from the current state",
                start.zxid
            );
            let error = Error::new(Code::Compacted, detail);
            return Err(Rejection { error, resume: sent_zxid, compacted: Some(oldest) });
        };
        out.outbox.push((key.outbox, Delivery::to_watch(watch, WatchItem::Created(sent_zxid, key.access))));
        Ok(self.add_at_cursor(key, watch, sent_zxid, cursor))
    }

    /// Adds a watch whose client has everything up to `sent_zxid`, which is the position `cursor` in the history. The
    /// watch is live if that is the end of the history, and otherwise catches up.
    pub(super) fn add_at_cursor(
        &mut self,
        key: &GroupKey,
        watch: WatchId,
        sent_zxid: Zxid,
        cursor: crate::history::HistoryCursor,
    ) -> WatchProgress {
        if cursor == self.history.end_cursor() {
            return WatchProgress::Live(self.live.add(key, &[watch]));
        }
        self.queue(key.outbox);
        let (cohort, member) = self.streams_of(key.outbox).catch_up.add(cursor, sent_zxid, key, watch);
        WatchProgress::CatchingUp(cohort, member)
    }

    /// Cancels a watch at the request of its client.
    pub(super) fn cancel(&mut self, applied: Zxid, outbox: OutboxId, watch: WatchId, out: &mut Effects) {
        let item = match self.remove(outbox, watch) {
            Some(sent_zxid) => WatchItem::Canceled { error: None, resume: sent_zxid.min(applied), compacted: None },
            None => {
                let error = Error::new(Code::NoWatcher, format!("this connection has no watch {}", watch.0));
                WatchItem::Canceled { error: Some(error), resume: Zxid::ZERO, compacted: None }
            }
        };
        out.outbox.push((outbox, Delivery::to_watch(watch, item)));
    }

    /// Removes a watch without a delivery. Returns the txn up to which everything was sent, which is [`Zxid::ZERO`]
    /// during an initial state; `None` if the watch does not exist.
    pub(super) fn remove(&mut self, outbox: OutboxId, watch: WatchId) -> Option<Zxid> {
        let streams = self.streams.get_mut(&outbox)?;
        let progress = streams.watches.remove(&watch)?;
        self.streaming -= 1;
        let weight = streams.subtract_weight(&[watch]);
        self.streaming_by_tenant.subtract(streams.tenant.as_ref(), weight);
        Some(match progress {
            WatchProgress::Live(member) => {
                let moved = self.live.remove(member);
                streams.move_watch(moved, progress);
                self.history.end()
            }
            WatchProgress::CatchingUp(cohort, member) => {
                let (moved, sent_zxid) = streams.catch_up.remove(cohort, member);
                streams.move_watch(moved, progress);
                sent_zxid
            }
            WatchProgress::Initializing(job) => {
                self.remove_job(outbox, job);
                Zxid::ZERO
            }
        })
    }

    /// Removes a job, and keeps its traversal until [`Watches::close_abandoned_views`].
    pub(super) fn remove_job(&mut self, outbox: OutboxId, job: u64) {
        let removed = self.streams.get_mut(&outbox).and_then(|streams| streams.take_job(job));
        if let Some(traversal) = removed.and_then(Job::into_traversal) {
            self.end_viewing(outbox);
            self.abandoned.push(traversal);
        }
    }

    /// Ends all streams of an outbox. [`Watches::remove_closed`] removes its watches.
    pub(super) fn close_streams(&mut self, outbox: OutboxId) {
        let Some(mut streams) = self.streams.remove(&outbox) else { return };
        self.streaming -= streams.watches.len();
        self.streaming_by_tenant.subtract(streams.tenant.as_ref(), streams.weight);
        self.end_viewing(outbox);
        self.abandoned.extend(streams.jobs.pop_first().and_then(|(_, job)| job.into_traversal()));
        self.closed.insert(outbox, streams);
    }

    /// Removes one slice of the watches of closed outboxes. Returns whether any are left.
    pub(super) fn remove_closed(&mut self) -> bool {
        let mut left = self.config.removed_max;
        while left > 0
            && let Some(mut first) = self.closed.first_entry()
        {
            left -= 1;
            let streams = first.get_mut();
            match streams.watches.pop_last() {
                Some((_, progress @ WatchProgress::Live(member))) => {
                    streams.move_watch(self.live.remove(member), progress);
                }
                Some((_, WatchProgress::CatchingUp(..) | WatchProgress::Initializing(_))) => {}
                None => drop(first.remove()),
            }
        }
        self.zookeeper.remove_closed(self.config.removed_max) || !self.closed.is_empty()
    }

    /// Removes the deliveries from the index `first` on that are for the watches of closed outboxes.
    pub(super) fn discard_for_closed(&self, first: usize, out: &mut Effects) {
        if !self.closed.is_empty() {
            out.outbox.extract_if(first.., |(outbox, _)| self.closed.contains_key(outbox)).for_each(drop);
        }
    }

    /// Returns the streams of an outbox. Creates empty ones for a new outbox.
    pub(super) fn streams_of(&mut self, outbox: OutboxId) -> &mut Streams {
        let free_bytes = self.config.slice_bytes;
        let hash_seed = self.config.hash_seed;
        self.streams.entry(outbox).or_insert_with(|| Streams::new(free_bytes, hash_seed))
    }

    fn progress_ms(&self, watch: &StreamWatch) -> Result<u32, Error> {
        match watch.progress_ms {
            0 => Ok(self.config.progress_ms),
            PROGRESS_MS_MIN..=PROGRESS_MS_MAX => Ok(watch.progress_ms),
            other => {
                let range = format!("{PROGRESS_MS_MIN} to {PROGRESS_MS_MAX} ms, or 0 for the default");
                let detail = format!("invalid progress interval of {other} ms; expected {range}");
                Err(Error::new(Code::BadArguments, detail))
            }
        }
    }
}

fn start_point(watch: &StreamWatch) -> Result<StartPoint, Error> {
    match (watch.send_initial, watch.start) {
        (false, None) => Ok(StartPoint::Now),
        (false, Some(start)) => Ok(StartPoint::After(start)),
        (true, None) => Ok(StartPoint::Initial),
        (true, Some(_)) => {
            let detail = "a watch can begin with the current state or after a given zxid, but not with both";
            Err(Error::new(Code::BadArguments, detail))
        }
    }
}

/// The last txn whose changes all precede `resume`: the previous txn if `resume` is within one.
fn last_complete_zxid(resume: Resume) -> Zxid {
    match resume.index {
        u32::MAX => resume.zxid,
        _ => Zxid(resume.zxid.0.saturating_sub(1)),
    }
}
