//! `WatchTracker`: sends the watch requests of a stream and tracks their results, to know when the stream ends, and to
//! report a watch whose request failed.
//!
//! The replica sends the result of a request as a watch item, and the reply after it. But if a watch begins with the
//! current state, `Created` follows the reply.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use quorate_replica::WatchItem;
use quorate_runtime::poll_sender::Outgoing;
use quorate_types::{Code, Error, LocalOp, Request, Tag, WatchId, WatchOp, Zxid};

use super::options::Call;

/// Flag in the tags of watch requests. The result of such a request is sent to the client as a watch item, not as a
/// reply.
const WATCH_FLAG: u64 = 1 << 63;

#[derive(Default)]
pub(super) struct WatchTracker {
    /// Watches that were created and have not ended.
    active: HashSet<WatchId>,
    /// Requests without a reply, in order.
    pending: VecDeque<PendingWatchRequest>,
    /// Number of tracked requests, for unique tags.
    count: u64,
}

struct PendingWatchRequest {
    tag: Tag,
    id: WatchId,
    is_create: bool,
    /// For a create request: whether the replica has rejected it.
    is_rejected: bool,
    /// The error of a rejected watch with the same id, for the final item of the watch that this request ends.
    refusal: Option<Error>,
}

impl WatchTracker {
    /// Sends a request that creates a watch.
    pub(super) fn create(&mut self, id: WatchId, request: Request, outgoing: &mut Outgoing) {
        outgoing.push((self.track(id, true, None), request));
    }

    /// Sends the client's request to cancel a watch.
    pub(super) fn cancel(&mut self, id: WatchId, call: &Call, outgoing: &mut Outgoing) {
        outgoing.push((self.track(id, false, None), cancel_request(call, id)));
    }

    pub(super) fn cancel_all(&mut self, call: &Call, outgoing: &mut Outgoing) {
        for id in self.active.clone() {
            self.cancel(id, call, outgoing);
        }
    }

    /// Called when the gRPC API rejects a new watch. Returns the final item of the watch, with the error. Returns
    /// `None` if an active watch has the same id: the active watch is then canceled, and its final item has the error.
    pub(super) fn refuse(
        &mut self,
        id: WatchId,
        refusal: Error,
        call: &Call,
        outgoing: &mut Outgoing,
    ) -> Option<WatchItem> {
        let is_active =
            self.active.contains(&id) || self.pending.iter().any(|pending| pending.id == id && pending.is_create);
        if !is_active {
            return Some(rejected(refusal));
        }
        outgoing.push((self.track(id, false, Some(refusal)), cancel_request(call, id)));
        None
    }

    fn track(&mut self, id: WatchId, is_create: bool, refusal: Option<Error>) -> Tag {
        let tag = Tag(WATCH_FLAG | self.count);
        self.count += 1;
        self.pending.push_back(PendingWatchRequest { tag, id, is_create, is_rejected: false, refusal });
        tag
    }

    /// Whether a reply with this tag belongs to a watch request.
    pub(super) fn is_watch_tag(tag: Tag) -> bool {
        tag.0 & WATCH_FLAG != 0
    }

    /// Processes an item for the client. If a watch has ended because another one with the same id was rejected, adds
    /// the error of the rejected watch to the item.
    pub(super) fn on_item(&mut self, watches: &[WatchId], item: &mut WatchItem) {
        match item {
            WatchItem::Created(..) => self.active.extend(watches),
            WatchItem::Canceled { error, .. } => {
                // The replica rejects a second watch with the same id by this code, and ends the first.
                let is_duplicate = error.as_ref().is_some_and(|error| error.code() == Code::BadArguments);
                for id in watches {
                    let was_active = self.active.remove(id);
                    if let Some(pending) = self.pending.iter_mut().find(|pending| pending.id == *id) {
                        // An active watch that ended for another reason did so before the replica received the request.
                        pending.is_rejected = !was_active || is_duplicate;
                        if let Some(refusal) = pending.refusal.take() {
                            *error = Some(refusal);
                        }
                    }
                }
            }
            WatchItem::Events(_) | WatchItem::Synced(_) | WatchItem::Progress(_) => {}
        }
    }

    /// Returns the watch of a request without a reply.
    pub(super) fn watch_of(&self, tag: Tag) -> Option<WatchId> {
        self.index_of(tag).map(|index| self.pending[index].id)
    }

    fn index_of(&self, tag: Tag) -> Option<usize> {
        self.pending.binary_search_by_key(&tag.0, |pending| pending.tag.0).ok()
    }

    /// Processes the reply to a watch request. If the request failed before a watch existed, returns the final item of
    /// the watch. Otherwise returns `None`: the replica sends the result as a watch item.
    pub(super) fn on_reply(
        &mut self,
        tag: Tag,
        failed: Option<Error>,
        call: &Call,
        outgoing: &mut Outgoing,
    ) -> Option<(WatchId, WatchItem)> {
        let index = self.index_of(tag)?;
        let PendingWatchRequest { id, is_create, is_rejected, .. } = self.pending.remove(index)?;
        let Some(error) = failed else {
            if is_create && !is_rejected {
                self.active.insert(id);
            }
            return None;
        };
        if !is_create || !self.active.contains(&id) {
            return Some((id, rejected(error)));
        }
        // An active watch with the same id has to end, too, and its final item gets the error. A later request for this
        // id ends the active watch anyway.
        if let Some(later) = self.pending.iter_mut().find(|later| later.id == id) {
            later.refusal = Some(error);
        } else {
            outgoing.push((self.track(id, false, Some(error)), cancel_request(call, id)));
        }
        None
    }

    /// Number of requests without a reply.
    pub(super) fn pending(&self) -> usize {
        self.pending.len()
    }

    /// Whether there are no active watches and no pending requests.
    pub(super) fn is_empty(&self) -> bool {
        self.active.is_empty() && self.pending.is_empty()
    }
}

/// Returns the final item of a watch that was not created. The watch has delivered nothing, so there is no zxid from
/// which another watch could resume.
fn rejected(error: Error) -> WatchItem {
    WatchItem::Canceled { error: Some(error), resume: Zxid::ZERO, compacted: None }
}

/// Returns the request that cancels a watch. It has no session and no deadline: after the end of one of them, the
/// replica would reject the request, and the watch would continue.
fn cancel_request(call: &Call, id: WatchId) -> Request {
    let request = Request::new(LocalOp::Watch(WatchOp::Cancel(id)), Arc::clone(&call.caller));
    Request { origin: call.origin.audited(), ..request }
}

#[cfg(test)]
mod tests {
    use quorate_types::Op;

    use super::*;

    const ID: WatchId = WatchId(1);

    fn canceled(code: Option<Code>) -> WatchItem {
        let error = code.map(|code| Error::new(code, ""));
        WatchItem::Canceled { error, resume: Zxid(1), compacted: None }
    }

    /// A tracker, and the requests that it has sent.
    struct Fixture {
        watches: WatchTracker,
        call: Call,
        outgoing: Outgoing,
    }

    impl Fixture {
        fn new() -> Fixture {
            Fixture { watches: WatchTracker::default(), call: Call::anonymous(), outgoing: Outgoing::new() }
        }

        /// Sends a create request, and returns its tag.
        fn create(&mut self, id: WatchId) -> Tag {
            let request = Request::new(LocalOp::Sync, Arc::clone(&self.call.caller));
            self.watches.create(id, request, &mut self.outgoing);
            self.last_tag()
        }

        /// Creates a watch that begins with the next change.
        fn start(&mut self, id: WatchId) {
            let tag = self.create(id);
            self.watches.on_item(&[id], &mut WatchItem::Created(Zxid(1), None));
            self.succeed(tag);
        }

        /// Sends the client's request to cancel a watch, and returns its tag.
        fn cancel(&mut self, id: WatchId) -> Tag {
            self.watches.cancel(id, &self.call, &mut self.outgoing);
            self.last_tag()
        }

        fn refuse(&mut self, id: WatchId, refusal: &Error) -> Option<WatchItem> {
            self.watches.refuse(id, refusal.clone(), &self.call, &mut self.outgoing)
        }

        fn last_tag(&self) -> Tag {
            self.outgoing.last().unwrap().0
        }

        fn succeed(&mut self, tag: Tag) {
            assert_eq!(self.watches.on_reply(tag, None, &self.call, &mut self.outgoing), None);
        }

        fn fail(&mut self, tag: Tag, error: &Error) -> Option<(WatchId, WatchItem)> {
            self.watches.on_reply(tag, Some(error.clone()), &self.call, &mut self.outgoing)
        }

        /// Delivers the final item of a watch. Returns the error that the client gets.
        fn end(&mut self, id: WatchId, code: Option<Code>) -> Option<Error> {
            let mut item = canceled(code);
            self.watches.on_item(&[id], &mut item);
            let WatchItem::Canceled { error, .. } = item else { panic!("{item:?}") };
            error
        }
    }

    #[test]
    fn is_empty_after_last_watch() {
        let mut fixture = Fixture::new();
        assert!(fixture.watches.is_empty());
        fixture.start(ID);
        fixture.start(WatchId(2));
        let cancel = fixture.cancel(ID);
        fixture.end(ID, None);
        fixture.succeed(cancel);
        assert!(!fixture.watches.is_empty());
        fixture.end(WatchId(2), Some(Code::Lagged));
        assert!(fixture.watches.is_empty());
    }

    #[test]
    fn watch_with_initial_state_is_active_before_it_is_created() {
        let mut fixture = Fixture::new();
        let tag = fixture.create(ID);
        fixture.succeed(tag);
        assert!(!fixture.watches.is_empty());
        fixture.watches.on_item(&[ID], &mut WatchItem::Created(Zxid(1), None));
        fixture.end(ID, Some(Code::Lagged));
        assert!(fixture.watches.is_empty());
    }

    #[test]
    fn canceling_unknown_watch_keeps_others() {
        let mut fixture = Fixture::new();
        fixture.start(ID);
        let cancel = fixture.cancel(WatchId(9));
        fixture.end(WatchId(9), Some(Code::NoWatcher));
        fixture.succeed(cancel);
        assert!(!fixture.watches.is_empty());
        assert_eq!(fixture.watches.pending(), 0);
    }

    #[test]
    fn duplicate_id_ends_both_watches() {
        let mut fixture = Fixture::new();
        fixture.start(ID);
        let second = fixture.create(ID);
        fixture.end(ID, Some(Code::BadArguments));
        fixture.succeed(second);
        assert!(fixture.watches.is_empty());
    }

    #[test]
    fn rejected_watch_ends_watch_with_same_id() {
        let mut fixture = Fixture::new();
        let refusal = Error::new(Code::InvalidPath, "relative");
        assert_eq!(fixture.refuse(ID, &refusal), Some(rejected(refusal.clone())), "there is no such watch");
        fixture.start(ID);
        let by_client = fixture.cancel(ID);
        assert_eq!(fixture.refuse(ID, &refusal), None);
        let by_api = fixture.last_tag();
        assert_eq!(fixture.end(ID, None), None, "the client's own request comes first");
        fixture.succeed(by_client);
        assert_eq!(fixture.end(ID, Some(Code::NoWatcher)), Some(refusal));
        fixture.succeed(by_api);
        assert!(fixture.watches.is_empty());
    }

    #[test]
    fn id_can_be_reused_before_end_is_reported() {
        let mut fixture = Fixture::new();
        fixture.start(ID);
        let cancel = fixture.cancel(ID);
        let second = fixture.create(ID);
        fixture.end(ID, None);
        fixture.succeed(cancel);
        assert!(!fixture.watches.is_empty());
        fixture.watches.on_item(&[ID], &mut WatchItem::Created(Zxid(2), None));
        fixture.succeed(second);
        assert!(!fixture.watches.is_empty());
        assert_eq!(fixture.watches.pending(), 0);
    }

    #[test]
    fn unread_end_of_a_watch_does_not_reject_the_next_one() {
        let mut fixture = Fixture::new();
        fixture.start(ID);
        let second = fixture.create(ID);
        fixture.end(ID, Some(Code::Lagged));
        fixture.succeed(second);
        assert!(!fixture.watches.is_empty(), "`Created` and the initial state follow");
        fixture.watches.on_item(&[ID], &mut WatchItem::Created(Zxid(2), None));
        fixture.end(ID, None);
        assert!(fixture.watches.is_empty());
    }

    #[test]
    fn failed_create_request_cancels_watch_without_resume_zxid() {
        let mut fixture = Fixture::new();
        let tag = fixture.create(ID);
        assert!(WatchTracker::is_watch_tag(tag));
        let busy = Error::new(Code::Throttled, "busy");
        let item = WatchItem::Canceled { error: Some(busy.clone()), resume: Zxid::ZERO, compacted: None };
        assert_eq!(fixture.fail(tag, &busy), Some((ID, item)));
        assert!(fixture.watches.is_empty());
    }

    #[test]
    fn failed_create_request_ends_watch_with_same_id() {
        let behind = Error::new(Code::Unavailable, "behind");
        let mut fixture = Fixture::new();
        fixture.start(ID);
        let second = fixture.create(ID);
        assert_eq!(fixture.fail(second, &behind), None);
        let (cancel, request) = fixture.outgoing.last().unwrap().clone();
        assert_eq!(request.op, Op::from(LocalOp::Watch(WatchOp::Cancel(ID))));
        assert_eq!(fixture.end(ID, None), Some(behind));
        fixture.succeed(cancel);
        assert!(fixture.watches.is_empty());
    }

    #[test]
    fn failed_create_request_does_not_end_a_later_watch() {
        let behind = Error::new(Code::Unavailable, "behind");
        let mut fixture = Fixture::new();
        fixture.start(ID);
        let second = fixture.create(ID);
        let cancel = fixture.cancel(ID);
        let third = fixture.create(ID);
        assert_eq!(fixture.fail(second, &behind), None);
        assert_eq!(fixture.last_tag(), third, "the client's request already cancels the first watch");
        assert_eq!(fixture.end(ID, None), Some(behind));
        fixture.succeed(cancel);
        fixture.watches.on_item(&[ID], &mut WatchItem::Created(Zxid(2), None));
        fixture.succeed(third);
        assert!(!fixture.watches.is_empty());
    }
}
