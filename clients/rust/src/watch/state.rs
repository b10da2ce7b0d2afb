//! `WatchState`: the position of a watch, and how it resumes after a broken stream. No I/O.
//!
//! Invariant: each change is returned exactly once, in order. A watch cannot resume within its initial state, because
//! events of the initial state have no order. If the stream breaks there, the watch returns a `Reset`, and then the
//! whole initial state again.

use quorate_proto::v1;
use v1::watch_item::Item;

use super::event::{Event, WatchEvent};
use crate::chroot::Chroot;
use crate::{Error, Reason, Timeline};

/// Position of the last change that was returned: its txn and its index within the txn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct WatchPosition {
    zxid: u64,
    index: u32,
}

impl WatchPosition {
    /// Returns the position after all changes of a txn.
    fn after_txn(zxid: u64) -> WatchPosition {
        WatchPosition { zxid, index: u32::MAX }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// No server has started the watch.
    New,
    /// Within the initial state.
    Initial {
        /// Whether a part of the initial state was returned.
        has_returned_part: bool,
    },
    /// All changes up to this position were returned.
    Live(WatchPosition),
    Ended,
}

#[derive(Debug)]
pub(super) struct WatchState {
    request: v1::WatchCreate,
    /// Chroot of the client.
    root: Chroot,
    /// If the history is compacted, restart with the present state instead of ending.
    restart_when_compacted: bool,
    /// Whether other names or roles count as a compacted history.
    compares_caller: bool,
    /// Whether [`WatchEvent::Created`] was returned.
    has_started: bool,
    phase: Phase,
    /// Timeline of the position in `phase`, if the server sent one.
    timeline: Option<Timeline>,
    /// Until the watch has had a position.
    allows_stale_start: bool,
    /// Whether the present attempt accepts a server's state of any age.
    is_local: bool,
    /// Why the items since the last start may not be the truth.
    doubt: Option<Error>,
}

/// What the stream has to do after an item.
#[derive(Debug, PartialEq)]
pub(super) enum Action {
    Ignore,
    Emit(WatchEvent),
    /// Restart the watch on the same stream, after returning the event, if any.
    Restart(Option<WatchEvent>),
    /// Continue all watches of the stream on another server, because of this error.
    ChangeServer(Error),
    End(Option<Error>),
}

impl WatchState {
    pub(super) fn new(request: v1::WatchCreate, root: Chroot, restart_when_compacted: bool) -> WatchState {
        WatchState {
            request,
            root,
            restart_when_compacted,
            compares_caller: restart_when_compacted,
            has_started: false,
            phase: Phase::New,
            timeline: None,
            allows_stale_start: false,
            is_local: false,
            doubt: None,
        }
    }

    pub(super) fn allowing_stale_start(self, allows_stale_start: bool) -> WatchState {
        WatchState { allows_stale_start, ..self }
    }

    pub(super) fn comparing_caller(self, compares_caller: bool) -> WatchState {
        WatchState { compares_caller: self.compares_caller || compares_caller, ..self }
    }

    pub(super) fn caller_id(&self) -> Option<u64> {
        self.request.access.map(|access| access.caller_id).filter(|id| *id != 0)
    }

    pub(super) fn doubt(&self) -> Option<&Error> {
        self.doubt.as_ref()
    }

    pub(super) fn is_local(&self) -> bool {
        self.is_local
    }

    pub(super) fn has_ended(&self) -> bool {
        self.phase == Phase::Ended
    }

    pub(super) fn is_live(&self) -> bool {
        matches!(self.phase, Phase::Live(_))
    }

    /// Whether the position is in this txn or a later one.
    pub(super) fn has_reached(&self, zxid: u64) -> bool {
        matches!(self.phase, Phase::Live(position) if position.zxid >= zxid)
    }

    pub(super) fn has_started(&self) -> bool {
        self.has_started
    }

    pub(super) fn end(&mut self) {
        self.phase = Phase::Ended;
    }

    /// Returns the request that starts or resumes the watch on a server that has applied at least `min_zxid`.
    pub(super) fn request(
        &self,
        watch_id: u64,
        cluster_id: Option<u64>,
        min_zxid: Option<v1::ZxidBound>,
    ) -> v1::WatchCreate {
        let mut request = v1::WatchCreate { watch_id, ..self.request.clone() };
        let mut bound = if self.is_local { None } else { min_zxid };
        if let Phase::Live(position) = self.phase {
            // The position says what the server has to have, so its leader need not be asked again.
            if let Some(options) = &mut request.options
                && options.consistency() == v1::Consistency::Linearizable
            {
                options.set_consistency(v1::Consistency::Session);
            }
            request.start_zxid = Some(position.zxid);
            request.start_index = (position.index != u32::MAX).then_some(position.index);
            request.send_initial = false;
            if let Some(timeline) = self.timeline {
                request.options.get_or_insert_default().timeline_id = Some(timeline.id);
            }
            // A server that is behind this position has to catch up first.
            bound = cluster_id.map(|cluster_id| v1::ZxidBound {
                cluster_id,
                zxid: position.zxid.max(min_zxid.map_or(0, |bound| bound.zxid)),
            });
        }
        if self.is_local {
            request.options.get_or_insert_default().set_consistency(v1::Consistency::Local);
        }
        if let Some(bound) = bound {
            let required = &mut request.options.get_or_insert_default().min_zxid;
            if required.is_none_or(|set| set.cluster_id == bound.cluster_id && set.zxid < bound.zxid) {
                *required = Some(bound);
            }
        }
        request
    }

    /// Handles a broken stream. Returns the event to emit, if any.
    pub(super) fn on_break(&mut self) -> Option<WatchEvent> {
        self.is_local = self.allows_stale_start;
        self.leave_initial_state()
    }

    fn leave_initial_state(&mut self) -> Option<WatchEvent> {
        let Phase::Initial { has_returned_part } = self.phase else { return None };
        self.phase = Phase::New;
        has_returned_part.then_some(WatchEvent::Reset)
    }

    /// Sets the timeline of the zxids that follow.
    pub(super) fn on_timeline(&mut self, timeline: Option<Timeline>) {
        self.timeline = timeline;
    }

    pub(super) fn on_item(&mut self, item: Item) -> Action {
        let action = match item {
            Item::Created(created) => self.on_created(created),
            Item::Events(events) => self.on_events(events.events),
            Item::Synced(synced) => match self.phase {
                Phase::Initial { .. } => {
                    self.phase = Phase::Live(WatchPosition::after_txn(synced.zxid));
                    Action::Emit(WatchEvent::Synced { zxid: synced.zxid })
                }
                Phase::New | Phase::Live(_) | Phase::Ended => Action::Ignore,
            },
            Item::Progress(progress) => match &mut self.phase {
                Phase::Live(position) if *position < WatchPosition::after_txn(progress.zxid) => {
                    *position = WatchPosition::after_txn(progress.zxid);
                    Action::Emit(WatchEvent::Progress { zxid: progress.zxid })
                }
                Phase::New | Phase::Initial { .. } | Phase::Live(_) | Phase::Ended => Action::Ignore,
            },
            Item::Canceled(canceled) => self.on_canceled(canceled),
        };
        self.allows_stale_start &= !self.is_live();
        action
    }

    fn on_created(&mut self, v1::WatchCreated { zxid, denied, caller_id }: v1::WatchCreated) -> Action {
        let had_doubt = self.doubt.is_some();
        self.doubt = match (denied, self.is_local) {
            (true, _) => Some(Error::new(Reason::NoAuth, "the ACL does not let you read the watched znode")),
            (_, true) => Some(Error::new(Reason::Unavailable, "it has started from a state that may be old")),
            (false, false) => None,
        };
        let access = self.request.access.get_or_insert_default();
        access.was_denied = denied;
        access.required |= !denied && caller_id != 0;
        // Another watch would have to end because of a token with other roles, even if they make no difference.
        access.caller_id = if self.compares_caller { caller_id } else { 0 };
        if self.phase == Phase::New {
            self.phase = match (self.request.send_initial, self.request.start_zxid) {
                (true, _) => Phase::Initial { has_returned_part: false },
                (false, Some(zxid)) => {
                    Phase::Live(WatchPosition { zxid, index: self.request.start_index.unwrap_or(u32::MAX) })
                }
                (false, None) => Phase::Live(WatchPosition::after_txn(zxid)),
            };
        }
        if std::mem::replace(&mut self.has_started, true) {
            let ends_doubt = had_doubt && self.phase == Phase::Live(WatchPosition::after_txn(zxid));
            return if ends_doubt { Action::Emit(WatchEvent::Progress { zxid }) } else { Action::Ignore };
        }
        Action::Emit(WatchEvent::Created { zxid })
    }

    fn on_events(&mut self, mut events: Vec<v1::Event>) -> Action {
        match &mut self.phase {
            Phase::Initial { has_returned_part } => *has_returned_part = true,
            Phase::Live(position) => {
                // After the watch has resumed, the server may repeat events.
                events.retain(|event| WatchPosition { zxid: event.zxid, index: event.index } > *position);
                let Some(last) = events.last() else { return Action::Ignore };
                *position = WatchPosition { zxid: last.zxid, index: last.index };
            }
            Phase::New | Phase::Ended => return Action::Ignore,
        }
        let to_event = |event: v1::Event| {
            let event = Event::from(event);
            Event { path: self.root.to_client(event.path), ..event }
        };
        Action::Emit(WatchEvent::Events(events.into_iter().map(to_event).collect()))
    }

    /// Whether the watch can restart with the present state if the servers do not know a zxid in its request. If the
    /// watch has never started and has no `start_zxid`, that zxid is the caller's `min_zxid`, which the restart would
    /// need, too.
    fn can_restart(&self) -> bool {
        self.has_started || self.request.start_zxid.is_some()
    }

    fn on_canceled(&mut self, canceled: v1::WatchCanceled) -> Action {
        let Some(error) = canceled.error.map(Error::from) else {
            self.phase = Phase::Ended;
            return Action::End(None);
        };
        match error.reason() {
            Reason::Compacted | Reason::ZxidUnknown if self.restart_when_compacted && self.can_restart() => {
                self.phase = Phase::New;
                self.request.send_initial = true;
                self.request.start_zxid = None;
                self.request.start_index = None;
                if let Some(options) = &mut self.request.options {
                    options.timeline_id = None;
                    if self.has_started {
                        // The first start has met the caller's condition. A new ensemble may never meet it.
                        options.min_zxid = None;
                    }
                }
                Action::Restart(Some(WatchEvent::Reset))
            }
            Reason::Lagged => {
                if let Phase::Live(position) = &mut self.phase {
                    *position = (*position).max(WatchPosition::after_txn(canceled.resume_zxid));
                }
                Action::Restart(self.leave_initial_state())
            }
            reason if reason.is_retryable() => Action::ChangeServer(error),
            _ => {
                self.phase = Phase::Ended;
                Action::End(Some(self.root.remove_from_error(error).at_zxid(canceled.compacted_zxid.unwrap_or(0))))
            }
        }
    }
}

#[cfg(test)]
mod tests;
