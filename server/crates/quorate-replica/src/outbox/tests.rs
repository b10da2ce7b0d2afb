//! Limits of an outbox, and cancellations of watches. Random tests compare the outbox with a model that recounts all
//! bytes at each step.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec;
use bytes::Bytes;
use proptest::prelude::*;
use quorate_types::{ChangeKind, Epoch, Event, Reply, Stat, Tag};

use super::*;

const LIMITS: OutboxLimits = OutboxLimits { bytes_max: 16_000, watch_bytes_max: 4_000, low_water_bytes: 2_000 };

fn event(zxid: u64, data_bytes: usize) -> Event {
    Event {
        kind: ChangeKind::DataChanged,
        zxid: z(zxid),
        index: 0,
        path: String::from("/a"),
        stat: Stat::default(),
        data: Some(Bytes::from(vec![0; data_bytes])),
        previous_data: None,
    }
}

fn z(counter: u64) -> Zxid {
    Zxid(Zxid::new(Epoch(1), 0).0 + counter)
}

fn events(ids: &[u64], zxid: u64, data_bytes: usize) -> Delivery {
    let watches = ids.iter().map(|id| WatchId(*id)).collect();
    Delivery::Watch { watches, item: WatchItem::Events(Arc::from([event(zxid, data_bytes)])) }
}

fn item(id: u64, item: WatchItem) -> Delivery {
    Delivery::Watch { watches: WatchId(id).into(), item }
}

fn reply(tag: u64) -> Delivery {
    Delivery::Reply { tag: Tag(tag), zxid: z(0), response: Ok(Reply::Synced) }
}

fn pop_all(outbox: &mut Outbox) -> Vec<Delivery> {
    let mut popped = Vec::new();
    outbox.pop(&mut popped, usize::MAX);
    popped
}

/// The zxid from which the client of watch `id` can resume; `None` if the watch was not canceled.
fn resume_of(deliveries: &[Delivery], id: u64) -> Option<Zxid> {
    deliveries.iter().find_map(|delivery| match delivery {
        Delivery::Watch { watches, item: WatchItem::Canceled { error: Some(error), resume, .. } }
            if watches[..] == [WatchId(id)] =>
        {
            assert_eq!(error.code(), Code::Lagged);
            Some(*resume)
        }
        _ => None,
    })
}

/// The zxids of the events of watch `id`.
fn zxids_of(deliveries: &[Delivery], id: u64) -> Vec<Zxid> {
    let mut zxids = Vec::new();
    for delivery in deliveries {
        if let Delivery::Watch { watches, item: WatchItem::Events(events) } = delivery
            && watches.contains(&WatchId(id))
        {
            zxids.extend(events.iter().map(|event| event.zxid));
        }
    }
    zxids
}

#[test]
fn deliveries_are_popped_in_order_up_to_the_requested_size() {
    let mut outbox = Outbox::new(LIMITS);
    let pushed = [reply(1), events(&[7], 1, 10), reply(2), events(&[7, 8], 2, 10), reply(3)];
    pushed.iter().for_each(|delivery| outbox.push(delivery.clone()));
    let mut popped = Vec::new();
    outbox.pop(&mut popped, 1);
    assert_eq!(popped, pushed[..1]);
    outbox.pop(&mut popped, delivery_bytes(&pushed[1]) + delivery_bytes(&pushed[2]));
    assert_eq!(popped, pushed[..3]);
    outbox.pop(&mut popped, usize::MAX);
    assert_eq!(popped, pushed);
    assert!(outbox.is_empty() && outbox.bytes() == 0);
}

#[test]
fn lagging_watch_is_canceled_alone_and_resumes_at_first_unread_event() {
    let mut outbox = Outbox::new(LIMITS);
    outbox.push(item(1, WatchItem::Created(z(5), None)));
    outbox.push(item(2, WatchItem::Created(z(5), None)));
    outbox.push(events(&[1, 2], 6, 0));
    assert_eq!(zxids_of(&pop_all(&mut outbox), 1), [z(6)]);
    for zxid in 10..30 {
        outbox.push(events(&[1], zxid, 100));
    }
    outbox.push(events(&[2], 30, 100));
    assert_eq!(outbox.take_lagged(), [WatchId(1)]);
    assert_eq!(outbox.take_lagged(), []);
    // Items that the replica sends before it gets `Lagged` are dropped.
    outbox.push(events(&[1, 2], 31, 100));
    let popped = pop_all(&mut outbox);
    assert_eq!(zxids_of(&popped, 1), []);
    assert_eq!(resume_of(&popped, 1), Some(z(9)));
    assert_eq!(zxids_of(&popped, 2), [z(30), z(31)]);
    // The id can be used again, also by a watch that is rejected.
    outbox.finish_cancellation(WatchId(1));
    let rejected = item(1, WatchItem::Canceled { error: None, resume: z(9), compacted: Some(z(9)) });
    outbox.push(rejected.clone());
    assert_eq!(pop_all(&mut outbox), [rejected]);
    outbox.push(item(1, WatchItem::Created(z(9), None)));
    outbox.push(events(&[1], 10, 100));
    assert_eq!(zxids_of(&pop_all(&mut outbox), 1), [z(10)]);
}

#[test]
fn id_of_a_lagging_watch_can_be_used_again_in_the_same_turn() {
    let mut outbox = Outbox::new(LIMITS);
    (1..20).for_each(|zxid| outbox.push(events(&[1], zxid, 100)));
    outbox.push(item(1, WatchItem::Canceled { error: None, resume: z(19), compacted: None }));
    outbox.push(item(1, WatchItem::Created(z(19), None)));
    assert_eq!(outbox.take_lagged(), [WatchId(1)]);
    assert!(!outbox.finish_cancellation(WatchId(1)), "the replica must not remove the new watch");
    outbox.push(events(&[1], 20, 100));
    let popped = pop_all(&mut outbox);
    assert_eq!((resume_of(&popped, 1), zxids_of(&popped, 1)), (Some(z(0)), vec![z(20)]));
}

#[test]
fn unread_items_of_a_canceled_watch_do_not_affect_a_new_one_with_its_id() {
    let mut outbox = Outbox::new(LIMITS);
    // Nine such events exceed the limit of a watch.
    let push = |outbox: &mut Outbox, zxids: Range<u64>| {
        zxids.for_each(|zxid| outbox.push(events(&[1], zxid, 100)));
    };
    outbox.push(item(1, WatchItem::Created(z(0), None)));
    push(&mut outbox, 1..10);
    outbox.push(item(1, WatchItem::Canceled { error: None, resume: z(9), compacted: None }));
    outbox.push(item(1, WatchItem::Created(z(9), None)));
    push(&mut outbox, 10..19);
    assert_eq!(outbox.take_lagged(), []);
    push(&mut outbox, 19..20);
    assert_eq!(outbox.take_lagged(), [WatchId(1)]);
    let popped = pop_all(&mut outbox);
    assert_eq!(resume_of(&popped, 1), Some(z(9)));
    assert_eq!(zxids_of(&popped, 1), (1..10).map(z).collect::<Vec<_>>());
}

#[test]
fn second_watch_with_the_id_of_a_lagging_one_is_rejected() {
    let mut outbox = Outbox::new(LIMITS);
    (1..60).for_each(|zxid| outbox.push(events(&[1], zxid, 100)));
    let error = Some(Error::new(Code::BadArguments, "this connection already has a watch with the id 1"));
    let rejection = item(1, WatchItem::Canceled { error, resume: z(59), compacted: None });
    outbox.push(rejection.clone());
    let popped = pop_all(&mut outbox);
    assert_eq!((popped.len(), popped.last()), (2, Some(&rejection)), "{popped:?}");
}

#[test]
fn watch_that_lags_in_its_initial_state_cannot_resume() {
    let mut outbox = Outbox::new(LIMITS);
    outbox.push(item(1, WatchItem::Created(z(50), None)));
    for _ in 0..20 {
        outbox.push(events(&[1], 50, 100));
    }
    let popped = pop_all(&mut outbox);
    assert_eq!(popped.first(), Some(&item(1, WatchItem::Created(z(50), None))));
    assert_eq!(resume_of(&popped, 1), Some(Zxid::ZERO));

    outbox.push(item(2, WatchItem::Created(z(50), None)));
    outbox.push(events(&[2], 50, 100));
    pop_all(&mut outbox);
    outbox.push(item(2, WatchItem::Synced(z(50))));
    for zxid in 70..90 {
        outbox.push(events(&[2], zxid, 100));
    }
    assert_eq!(resume_of(&pop_all(&mut outbox), 2), Some(z(50)));
}

#[test]
fn single_item_above_every_limit_is_delivered() {
    let mut outbox = Outbox::new(LIMITS);
    for zxid in 1..5 {
        outbox.push(events(&[1, 2], zxid, 20_000));
        assert_eq!(outbox.take_lagged(), []);
        assert_eq!(zxids_of(&pop_all(&mut outbox), 2), [z(zxid)]);
    }
    assert!(!outbox.is_lost());
}

#[test]
fn large_item_after_a_small_one_is_delivered() {
    let mut outbox = Outbox::new(LIMITS);
    outbox.push(events(&[1], 1, 0));
    outbox.push(events(&[1], 2, LIMITS.watch_bytes_max));
    assert_eq!(outbox.take_lagged(), []);
    assert_eq!(zxids_of(&pop_all(&mut outbox), 1), [z(1), z(2)]);
}

#[test]
fn slices_and_one_large_value_are_no_lag() {
    let mut outbox = Outbox::new(LIMITS);
    (1..=4).for_each(|zxid| outbox.push_paced(events(&[1], zxid, 1_000)));
    outbox.push(events(&[1], 5, LIMITS.watch_bytes_max));
    outbox.push(item(1, WatchItem::Progress(z(5))));
    outbox.push(events(&[1], 6, 1_000));
    assert_eq!(outbox.take_lagged(), []);
    outbox.push(events(&[1], 7, 0));
    let popped = pop_all(&mut outbox);
    assert_eq!((resume_of(&popped, 1), zxids_of(&popped, 1)), (Some(z(0)), vec![]));
}

#[test]
fn shared_events_count_once_and_shared_values_not_at_all() {
    let own_bytes = |copies: Vec<Delivery>| {
        let mut outboxes: Vec<_> = copies.iter().map(|_| Outbox::new(LIMITS)).collect();
        outboxes.iter_mut().zip(copies).for_each(|(outbox, copy)| outbox.push(copy));
        outboxes.iter().map(Outbox::own_bytes).sum::<usize>()
    };
    assert!((3_000..4_000).contains(&own_bytes(vec![events(&[1], 1, 3_000); 10])));
    assert_eq!(own_bytes(vec![events(&[1], 1, SHARED_VALUE_BYTES)]), delivery_bytes(&events(&[1], 1, 0)));
}

#[test]
fn large_reply_leaves_space_for_later_deliveries() {
    let mut outbox = Outbox::new(LIMITS);
    let data = Some(Bytes::from(vec![0; 10 * LIMITS.bytes_max]));
    let response = Ok(Reply::Data { data, stat: Stat::default() });
    outbox.push(Delivery::Reply { tag: Tag(1), zxid: z(1), response });
    outbox.push(events(&[1], 2, 1_000));
    assert!(!outbox.is_lost());
    assert_eq!((pop_all(&mut outbox).len(), outbox.bytes()), (2, 0));
}

#[test]
fn large_watch_item_leaves_space_for_other_deliveries() {
    let mut outbox = Outbox::new(LIMITS);
    outbox.push(item(1, WatchItem::Created(z(1), None)));
    outbox.push(events(&[1], 2, 10 * LIMITS.bytes_max));
    outbox.push(reply(1));
    assert!(!outbox.is_lost());
    assert_eq!((pop_all(&mut outbox).len(), outbox.bytes()), (3, 0));
}

#[test]
fn lost_outbox_keeps_only_its_close() {
    let mut outbox = Outbox::new(LIMITS);
    for tag in 0..200 {
        outbox.push(reply(tag));
    }
    assert!(outbox.is_lost());
    let popped = pop_all(&mut outbox);
    assert!(matches!(popped.as_slice(), [Delivery::Close(error)] if error.code() == Code::Lagged), "{popped:?}");
    outbox.push(reply(1));
    assert_eq!(outbox.pop(&mut Vec::new(), 1), Popped { ready: false, closed: true });
}

#[test]
fn items_of_canceled_watches_do_not_exhaust_the_outbox() {
    let mut outbox = Outbox::new(LIMITS);
    for round in 0..20 {
        let id = 100 + round;
        for step in 0..20 {
            outbox.push(events(&[id], 1 + round * 20 + step, 100));
        }
        if round % 2 == 0 {
            outbox.push(events(&[1], 1_000 + round, 0));
        }
    }
    assert!(!outbox.is_lost());
    assert_eq!(outbox.take_lagged().len(), 20);
    let popped = pop_all(&mut outbox);
    assert_eq!(zxids_of(&popped, 1).len(), 10);
    assert_eq!(resume_of(&popped, 119), Some(z(380)));
}

#[test]
fn close_is_the_last_delivery_and_is_reported_once_read() {
    let mut outbox = Outbox::new(LIMITS);
    outbox.push(reply(1));
    outbox.push(Delivery::Close(Error::new(Code::SessionMoved, "")));
    outbox.push(reply(2));
    let mut popped = Vec::new();
    assert_eq!(outbox.pop(&mut popped, 1), Popped { ready: false, closed: false });
    assert_eq!(outbox.pop(&mut popped, 1), Popped { ready: false, closed: true });
    assert_eq!(popped.len(), 2);
    assert!(!outbox.is_lost());
}

#[test]
fn ready_is_reported_once_a_slice_was_read() {
    let mut outbox = Outbox::new(LIMITS);
    let slice = LIMITS.low_water_bytes;
    for zxid in 1..100 {
        outbox.push(events(&[1], zxid, slice));
        let mut ready_count = 0;
        while !outbox.is_empty() {
            ready_count += usize::from(outbox.pop(&mut Vec::new(), 1).ready);
        }
        assert_eq!(ready_count, 1, "after {zxid}");
    }
    // A small delivery is not enough.
    outbox.push(reply(1));
    assert!(!outbox.pop(&mut Vec::new(), 1).ready);
}

/// The rules without optimizations: bytes are recounted each time they are needed.
#[derive(Default)]
struct Model {
    /// Each delivery with its watches that are not canceled, and its size.
    queue: Vec<(Vec<u64>, Delivery, usize)>,
    /// Canceled watches whose new items are dropped.
    drops_new: BTreeSet<u64>,
    lagged: Vec<WatchId>,
    is_lost: bool,
}

impl Model {
    /// Bytes that count towards the limit of a watch. Items before a `Created` or `Canceled` belong to an earlier
    /// watch.
    fn usage(&self, id: u64) -> usize {
        let with_id = self.queue.iter().rev().filter(|(ids, _, _)| ids.contains(&id));
        let items = with_id.take_while(|(_, delivery, _)| !is_first_or_last(delivery));
        items.map(|(_, _, bytes)| (*bytes).min(LIMITS.watch_bytes_max / 4 * 3)).sum()
    }

    fn bytes(&self) -> usize {
        self.queue.iter().map(|(_, _, bytes)| bytes).sum()
    }

    fn push(&mut self, delivery: Delivery) {
        if self.is_lost {
            return;
        }
        match &delivery {
            Delivery::Watch { watches, item } => self.push_watch(watches.iter().map(|id| id.0).collect(), item),
            other => self.queue.push((Vec::new(), other.clone(), delivery_bytes(other))),
        }
        if self.bytes() > LIMITS.bytes_max && self.queue.len() > 1 {
            self.queue.retain(|(ids, delivery, _)| !ids.is_empty() || !matches!(delivery, Delivery::Watch { .. }));
            if self.bytes() > LIMITS.bytes_max - LIMITS.bytes_max / 8 {
                self.is_lost = true;
                self.queue = Vec::new();
                self.lagged = Vec::new();
            }
        }
    }

    fn push_watch(&mut self, mut ids: Vec<u64>, item: &WatchItem) {
        ids.retain(|id| !self.drops_new.contains(id));
        if ids.is_empty() {
            return;
        }
        let bytes = item_bytes(ids.len(), item);
        let mut lagging = Vec::new();
        if matches!(item, WatchItem::Events(_) | WatchItem::Progress(_)) {
            lagging = ids.iter().copied().filter(|id| self.usage(*id) > LIMITS.watch_bytes_max).collect();
        }
        lagging.sort_unstable();
        for id in &lagging {
            let with_id = self.queue.iter_mut().rev().filter(|(ids, _, _)| ids.contains(id));
            for (ids, _, _) in with_id.take_while(|(_, delivery, _)| !is_first_or_last(delivery)) {
                ids.retain(|other| other != id);
            }
            let canceled = WatchItem::Canceled { error: None, resume: Zxid::ZERO, compacted: None };
            self.queue.push((vec![*id], self::item(*id, canceled.clone()), item_bytes(1, &canceled)));
            self.drops_new.insert(*id);
            self.lagged.push(WatchId(*id));
        }
        ids.retain(|id| !lagging.contains(id));
        if !ids.is_empty() {
            let watches = ids.iter().map(|id| WatchId(*id)).collect();
            self.queue.push((ids, Delivery::Watch { watches, item: item.clone() }, bytes));
        }
    }

    fn pop(&mut self, bytes_max: usize) -> Vec<Delivery> {
        let mut moved = 0;
        let mut popped = Vec::new();
        while let Some((ids, delivery, bytes)) = self.queue.first().cloned() {
            let is_canceled = ids.is_empty() && matches!(delivery, Delivery::Watch { .. });
            if !is_canceled && moved > 0 && moved + bytes > bytes_max {
                break;
            }
            self.queue.remove(0);
            if !is_canceled {
                moved += bytes;
                popped.push(match delivery {
                    Delivery::Watch { item, .. } => {
                        Delivery::Watch { watches: ids.into_iter().map(WatchId).collect(), item }
                    }
                    other => other,
                });
            }
        }
        popped
    }
}

/// Whether the delivery is the first or last item of a watch.
fn is_first_or_last(delivery: &Delivery) -> bool {
    matches!(delivery, Delivery::Watch { item: WatchItem::Created(..) | WatchItem::Canceled { .. }, .. })
}

/// Removes the errors and resume zxids of cancellations, which the model does not compute.
fn strip_reasons(mut deliveries: Vec<Delivery>) -> Vec<Delivery> {
    for delivery in &mut deliveries {
        if let Delivery::Watch { item: WatchItem::Canceled { error, resume, .. }, .. } = delivery {
            *error = None;
            *resume = Zxid::ZERO;
        }
    }
    deliveries
}

/// A random action. `ids` and the numbers of `Progress` and `Begin` are ids of watches.
#[derive(Clone, Debug)]
enum Action {
    Events {
        ids: Vec<u64>,
        data_bytes: usize,
    },
    Progress(u64),
    Begin(u64),
    Reply,
    /// Reads about this many bytes.
    Pop(usize),
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let ids = prop::collection::btree_set(0..6u64, 1..5).prop_map(|ids| ids.into_iter().collect::<Vec<_>>());
    let action = prop_oneof![
        10 => (ids, prop_oneof![Just(0usize), 0..800usize, Just(5_000)])
            .prop_map(|(ids, data_bytes)| Action::Events { ids, data_bytes }),
        1 => (0..6u64).prop_map(Action::Progress),
        2 => (0..6u64).prop_map(Action::Begin),
        2 => Just(Action::Reply),
        5 => (1..6_000usize).prop_map(Action::Pop),
    ];
    prop::collection::vec(action, 1..200)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn outbox_matches_model(actions in actions()) {
        let mut outbox = Outbox::new(LIMITS);
        let mut model = Model::default();
        let mut unfinished = Vec::new();
        for (step, action) in actions.into_iter().enumerate() {
            let zxid = step as u64 + 1;
            let delivery = match action {
                Action::Events { ids, data_bytes } => events(&ids, zxid, data_bytes),
                Action::Progress(id) => item(id, WatchItem::Progress(z(zxid))),
                Action::Begin(id) => {
                    for watch in unfinished.drain(..) {
                        outbox.finish_cancellation(watch);
                        model.drops_new.remove(&watch.0);
                    }
                    item(id, WatchItem::Created(z(zxid), None))
                }
                Action::Reply => reply(zxid),
                Action::Pop(bytes_max) => {
                    let mut popped = Vec::new();
                    outbox.pop(&mut popped, bytes_max);
                    if model.is_lost {
                        prop_assert!(matches!(popped.as_slice(), [] | [Delivery::Close(_)]));
                    } else {
                        prop_assert_eq!(strip_reasons(popped), model.pop(bytes_max));
                    }
                    continue;
                }
            };
            outbox.push(delivery.clone());
            model.push(delivery);
            prop_assert_eq!(outbox.is_lost(), model.is_lost);
            let lagged = outbox.take_lagged();
            prop_assert_eq!(&lagged, &core::mem::take(&mut model.lagged));
            unfinished.extend(lagged);
            prop_assert!(model.is_lost || outbox.bytes() == model.bytes());
        }
    }

    /// A canceled watch has delivered all events up to its resume zxid, and none after it.
    #[test]
    fn resuming_client_gets_every_event_once(actions in actions()) {
        let mut outbox = Outbox::new(LIMITS);
        let mut sent: BTreeMap<u64, Vec<Zxid>> = BTreeMap::new();
        let mut received: BTreeMap<u64, Vec<Zxid>> = BTreeMap::new();
        let mut open: BTreeSet<u64> = BTreeSet::new();
        let actions = actions.into_iter().chain([Action::Pop(usize::MAX)]);
        for (step, action) in actions.enumerate() {
            let zxid = step as u64 + 1;
            match action {
                Action::Events { ids, data_bytes } => {
                    let ids: Vec<u64> = ids.into_iter().filter(|id| open.contains(id)).collect();
                    ids.iter().for_each(|id| sent.entry(*id).or_default().push(z(zxid)));
                    if !ids.is_empty() {
                        outbox.push(events(&ids, zxid, data_bytes));
                    }
                }
                Action::Progress(id) if open.contains(&id) => outbox.push(item(id, WatchItem::Progress(z(zxid)))),
                Action::Progress(_) => {}
                Action::Begin(id) => {
                    if open.insert(id) {
                        outbox.finish_cancellation(WatchId(id));
                        sent.insert(id, Vec::new());
                        received.insert(id, Vec::new());
                        outbox.push(item(id, WatchItem::Created(z(zxid), None)));
                    }
                }
                Action::Reply => outbox.push(reply(zxid)),
                Action::Pop(bytes_max) => {
                    let mut popped = Vec::new();
                    outbox.pop(&mut popped, bytes_max);
                    for (id, received) in &mut received {
                        received.extend(zxids_of(&popped, *id));
                        if let Some(resume) = resume_of(&popped, *id) {
                            let until: Vec<Zxid> = sent[id].iter().copied().filter(|zxid| *zxid <= resume).collect();
                            prop_assert_eq!(&*received, &until);
                            open.remove(id);
                        }
                    }
                }
            }
            if outbox.is_lost() {
                return Ok(());
            }
            outbox.take_lagged();
        }
        for id in open {
            prop_assert_eq!(&received[&id], &sent[&id]);
        }
    }
}
