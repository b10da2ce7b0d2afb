//! Random tests that compare streaming watches with a simple model. The model has all changes in one list, and finds
//! the expected events of each watch by a loop over the list.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use proptest::prelude::*;
use quorate_types::{Acl, ChangeFilter, ChangeKind, Event, Resume, Stat, StreamWatch, WatchScope, path};

use super::super::*;
use super::world::{TestOp, World, anyone, only, spec, user};
use crate::{Delivery, WatchItem};

/// The paths of random changes. `/` is watched, too.
const PATHS: [&str; 9] = ["/a", "/a/b", "/a/b/c", "/a/b/d", "/a/bb", "/ab", "/ab/c", "/ab/c/d", "/ab/c/d/e"];

/// Znodes that always exist.
const RESERVED: [&str; 4] = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

/// A random action. All combinations of numbers are valid.
#[derive(Clone, Debug)]
enum Action {
    /// The operations of a txn, each with its kind, the index of its path, and a number that determines data and ACL:
    /// see [`Run::txn`].
    Txn(Vec<(u8, u8, u8)>),
    Create {
        outbox: u64,
        id: u64,
        options: WatchOptions,
    },
    Cancel {
        outbox: u64,
        id: u64,
    },
    Lagged {
        outbox: u64,
        id: u64,
    },
    Ready {
        outbox: u64,
    },
    Close {
        outbox: u64,
    },
    Work,
    Tick(u64),
}

#[derive(Clone, Debug)]
struct WatchOptions {
    scope: WatchScope,
    /// Index in [`PATHS`]; the index after the last one stands for `/`.
    path: usize,
    start: Start,
    /// Whether the caller is ann, the only user who may read secret znodes.
    is_ann: bool,
    with_data: bool,
    with_previous_data: bool,
    exclude: u8,
}

#[derive(Clone, Copy, Debug)]
enum Start {
    Now,
    Initial,
    /// After the change with this index in an earlier txn. The first number counts back from the last txn: 0 is the
    /// last txn, and -1 the next one, which does not exist yet.
    TxnsBack(i64, u32),
    /// Where the last watch with the same id ended.
    LastEnd,
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let outbox_and_id = || (0..3u64, 0..4u64);
    let scope = prop_oneof![Just(WatchScope::Node), Just(WatchScope::Children), Just(WatchScope::Recursive)];
    let start = prop_oneof![
        2 => Just(Start::Now),
        3 => Just(Start::Initial),
        3 => (-1..20i64, prop_oneof![Just(u32::MAX), 0..3u32]).prop_map(|(back, index)| Start::TxnsBack(back, index)),
        4 => Just(Start::LastEnd),
    ];
    let exclude = prop_oneof![3 => Just(0u8), 1 => 0..16u8];
    let options = (scope, 0..=PATHS.len(), start, any::<[bool; 3]>(), exclude).prop_map(
        |(scope, path, start, [is_ann, with_data, with_previous_data], exclude)| WatchOptions {
            scope,
            path,
            start,
            is_ann,
            with_data,
            with_previous_data,
            exclude,
        },
    );
    let action = prop_oneof![
        12 => prop::collection::vec((0..8u8, 0..PATHS.len() as u8, 0..100u8), 0..4).prop_map(Action::Txn),
        8 => (outbox_and_id(), options).prop_map(|((outbox, id), options)| Action::Create { outbox, id, options }),
        1 => outbox_and_id().prop_map(|(outbox, id)| Action::Cancel { outbox, id }),
        1 => outbox_and_id().prop_map(|(outbox, id)| Action::Lagged { outbox, id }),
        4 => (0..3u64).prop_map(|outbox| Action::Ready { outbox }),
        1 => (0..3u64).prop_map(|outbox| Action::Close { outbox }),
        8 => Just(Action::Work),
        1 => (1..6_000u64).prop_map(Action::Tick),
    ];
    prop::collection::vec(action, 1..150)
}

/// The state of a znode.
#[derive(Clone, Debug, PartialEq)]
struct State {
    stat: Stat,
    data: Option<Bytes>,
    acl: Acl,
}

/// The existing znodes by path.
type States = BTreeMap<String, State>;

/// A watch, and what its client has received.
#[derive(Debug)]
struct Client {
    watch: StreamWatch,
    is_ann: bool,
    /// The applied zxid at the creation of the watch.
    applied: Zxid,
    has_begun: bool,
    /// While the initial state is sent: the part that the client has received.
    initial: Option<Vec<Event>>,
    /// The client has received everything up to this change.
    seen: Resume,
    /// The state that results from the received events.
    shown: BTreeMap<String, Option<Bytes>>,
}

/// One run of random actions.
struct Run {
    world: World,
    /// The state at each zxid.
    states: BTreeMap<Zxid, States>,
    /// By outbox and id of the watch.
    clients: BTreeMap<(u64, u64), Client>,
    /// The resume zxids of ended watches, by outbox and id.
    ended: BTreeMap<(u64, u64), Zxid>,
    /// Bytes emitted in slices since the outbox was read.
    unread: BTreeMap<OutboxId, usize>,
    config: WatchConfig,
}

/// The position after all changes of a txn.
fn complete(zxid: Zxid) -> Resume {
    Resume { zxid, index: u32::MAX }
}

impl Client {
    fn may_read(&self, acl: &Acl) -> bool {
        acl.is_open() || self.is_ann || *acl != only("ann")
    }

    /// The event that the client has to get for a change, if any.
    fn expected_event(&self, change: &Change) -> Option<Event> {
        let changes_children = change.kind != ChangeKind::DataChanged;
        let at = self.watch.path.as_str();
        let is_child = path::parent(&change.path) == Some(at);
        let (is_sent, may_see) = match self.watch.scope {
            WatchScope::Node => (change.path == at && self.may_read(&change.acl), true),
            WatchScope::Recursive => (path::is_at_or_below(&change.path, at) && self.may_read(&change.acl), true),
            WatchScope::Children if change.path == at => (changes_children && self.may_read(&change.acl), true),
            WatchScope::Children => {
                (is_child && changes_children && self.may_read(&change.parent_acl), self.may_read(&change.acl))
            }
        };
        let shows_previous_data = self.watch.with_previous_data && may_see && self.may_read(&change.previous_acl);
        (is_sent && !self.watch.exclude.contains(change.kind)).then(|| Event {
            kind: change.kind,
            zxid: change.zxid,
            index: change.index,
            path: change.path.clone(),
            stat: change.stat,
            data: change.data.clone().filter(|_| self.watch.with_data && may_see),
            previous_data: change.previous_data.clone().filter(|_| shows_previous_data),
        })
    }

    /// The events that the client still expects up to `end`.
    fn expected_up_to(&self, log: &[Change], end: Zxid) -> Vec<Event> {
        let is_between =
            |change: &&Change| Resume { zxid: change.zxid, index: change.index } > self.seen && change.zxid <= end;
        log.iter().filter(is_between).filter_map(|change| self.expected_event(change)).collect()
    }

    /// The expected initial state at `zxid`.
    fn expected_initial(&self, states: &States, zxid: Zxid) -> Vec<Event> {
        let at = self.watch.path.as_str();
        let may_read_top = states.get(at).is_some_and(|top| self.may_read(&top.acl));
        let mut expected: Vec<Event> = states
            .iter()
            .filter_map(|(path, state)| {
                let may_read = self.may_read(&state.acl);
                let is_sent = match self.watch.scope {
                    WatchScope::Node => path == at && may_read,
                    WatchScope::Children => may_read_top && (path == at || path::parent(path) == Some(at)),
                    WatchScope::Recursive => path::is_at_or_below(path, at) && may_read,
                };
                is_sent.then(|| Event {
                    kind: ChangeKind::Created,
                    zxid,
                    index: u32::MAX,
                    path: path.clone(),
                    stat: state.stat,
                    data: state.data.clone().filter(|_| self.watch.with_data && may_read),
                    previous_data: None,
                })
            })
            .collect();
        expected.sort_by(|one, other| path::components(&one.path).cmp(path::components(&other.path)));
        expected
    }

    /// Applies received events to the state that the client shows.
    fn show(&mut self, events: &[Event]) {
        for event in events {
            match event.kind {
                ChangeKind::Created | ChangeKind::DataChanged => {
                    self.shown.insert(event.path.clone(), event.data.clone());
                }
                ChangeKind::Deleted => {
                    self.shown.remove(&event.path);
                }
            }
        }
    }
}

impl Run {
    fn new(history_bytes: usize, config: WatchConfig) -> Run {
        let world = World::new(history_bytes, config);
        let clients = BTreeMap::new();
        let ended = BTreeMap::new();
        let unread = BTreeMap::new();
        let mut run = Run { world, states: BTreeMap::new(), clients, ended, unread, config };
        run.record_state();
        run
    }

    fn record_state(&mut self) {
        let tree = &self.world.tree;
        let state = |at: &&str| {
            let stat = tree.stat(at)?;
            let data = tree.data(&super::world::path(at))?;
            Some((String::from(*at), State { stat, data, acl: tree.acl(at)? }))
        };
        let states = PATHS.iter().chain(&RESERVED).filter_map(state).collect();
        self.states.insert(tree.applied(), states);
    }

    fn act(&mut self, action: &Action) {
        self.execute(action);
        self.check_deliveries();
    }

    /// Executes an action, and leaves its deliveries in `world`.
    fn execute(&mut self, action: &Action) {
        match action {
            Action::Txn(ops) => self.txn(ops),
            Action::Create { outbox, id, options } => self.create(*outbox, *id, options),
            Action::Cancel { outbox, id } => {
                let op = WatchOp::Cancel(WatchId(*id));
                self.world.operate(*outbox, &anyone(), &op);
            }
            Action::Lagged { outbox, id } => {
                self.world.watches.on_lagged(OutboxId(*outbox), WatchId(*id));
                if let Some(client) = self.clients.remove(&(*outbox, *id)) {
                    let is_complete = client.has_begun && client.initial.is_none();
                    let ended =
                        if is_complete && client.seen.index == u32::MAX { client.seen.zxid } else { Zxid::ZERO };
                    self.ended.insert((*outbox, *id), ended);
                }
            }
            Action::Ready { outbox } => {
                // A client that got no slice has nothing to read, so its outbox does not become ready. Watches must not
                // wait for that.
                if self.unread.remove(&OutboxId(*outbox)).is_some() {
                    self.world.ready(*outbox);
                }
            }
            Action::Close { outbox } => {
                self.world.close(*outbox);
                self.unread.remove(&OutboxId(*outbox));
                self.clients.retain(|(of, _), _| of != outbox);
            }
            Action::Work => {
                self.world.work();
                self.check_outbox_bytes();
            }
            Action::Tick(ms) => self.world.tick(*ms),
        }
    }

    /// Applies a txn with the operations that are possible.
    fn txn(&mut self, ops: &[(u8, u8, u8)]) {
        let mut existing: BTreeSet<&str> =
            PATHS.into_iter().filter(|path| self.world.tree.stat(path).is_some()).collect();
        let mut changes = Vec::new();
        for (kind, at, value) in ops {
            let at = PATHS[*at as usize];
            let parent = path::parent(at).unwrap();
            let data = (value % 5 > 0).then(|| Bytes::from(alloc::vec![b'x'; usize::from(*value)]));
            let acl = if value % 3 == 0 { only("ann") } else { Acl::OPEN };
            let exists = existing.contains(at);
            let has_children = existing.iter().any(|path| path::parent(path) == Some(at));
            match kind {
                0..3 if !exists && (parent == "/" || existing.contains(parent)) => {
                    existing.insert(at);
                    changes.push(TestOp::Create(at.into(), data, acl));
                }
                0..5 if exists => changes.push(TestOp::Set(at.into(), data)),
                5 if exists => changes.push(TestOp::SetAcl(at.into(), acl)),
                5..8 if exists && !has_children => {
                    existing.remove(at);
                    changes.push(TestOp::Delete(at.into()));
                }
                _ => {}
            }
        }
        self.world.txn(&changes);
        self.record_state();
    }

    fn create(&mut self, outbox: u64, id: u64, options: &WatchOptions) {
        let WatchOptions { scope, path, start, is_ann, with_data, with_previous_data, exclude } = options;
        let applied = self.world.tree.applied();
        let start = match start {
            Start::Now | Start::Initial => None,
            Start::TxnsBack(back, index) => {
                let zxid = Zxid(applied.0.saturating_add_signed(-back));
                Some(Resume { zxid, index: *index })
            }
            Start::LastEnd => Some(complete(self.ended.get(&(outbox, id)).copied().unwrap_or(applied))),
        };
        let watch = StreamWatch {
            start,
            send_initial: matches!(options.start, Start::Initial),
            with_data: *with_data,
            with_previous_data: *with_previous_data,
            exclude: ChangeFilter(*exclude),
            ..spec(id, *scope, PATHS.get(*path).unwrap_or(&"/"))
        };
        let caller = if *is_ann { user("ann") } else { anyone() };
        // If the id is in use, the server creates no watch and ends the existing one. So the existing client stays
        // here, and is checked when its watch ends.
        self.clients.entry((outbox, id)).or_insert_with(|| Client {
            watch: watch.clone(),
            is_ann: *is_ann,
            applied,
            has_begun: false,
            initial: None,
            seen: start.unwrap_or(complete(applied)),
            shown: BTreeMap::new(),
        });
        self.world.create_watch(outbox, &caller, &watch);
    }

    /// Checks that no outbox got more bytes in slices than its budget, except for the last txn or part of an initial
    /// state.
    fn check_outbox_bytes(&mut self) {
        let mut before = None;
        for (outbox, delivery) in &self.world.out.outbox {
            if let Delivery::Watch { item: WatchItem::Events(events), .. } = delivery {
                let unread = self.unread.entry(*outbox).or_default();
                let txn = (*outbox, complete(events[0].zxid));
                let is_same_txn = before == Some(txn) && events[0].index < u32::MAX;
                assert!(
                    is_same_txn || *unread < self.config.slice_bytes,
                    "{outbox:?} already has {unread} unread bytes"
                );
                *unread += events.iter().map(crate::outbox::event_bytes).sum::<usize>();
                before = Some(txn);
            }
        }
    }

    fn check_deliveries(&mut self) {
        for (outbox, delivery) in self.world.take() {
            let Delivery::Watch { watches, item } = delivery else { panic!("{delivery:?}") };
            let distinct: BTreeSet<WatchId> = watches.iter().copied().collect();
            assert_eq!(distinct.len(), watches.len(), "sent twice: {watches:?} {item:?}");
            for watch in watches.iter() {
                self.check_item((outbox.0, watch.0), &item);
            }
        }
    }

    fn check_item(&mut self, watch: (u64, u64), item: &WatchItem) {
        let Some(client) = self.clients.get_mut(&watch) else {
            let is_unknown = |error: &Error| error.code() == Code::NoWatcher;
            let is_answer = matches!(item, WatchItem::Canceled { error: Some(error), .. } if is_unknown(error));
            return assert!(is_answer, "{watch:?} has ended, but gets {item:?}");
        };
        let log = &self.world.log;
        match item {
            WatchItem::Created(zxid, _) => {
                assert!(!client.has_begun, "{watch:?} begins twice");
                client.has_begun = true;
                match client.watch.start {
                    Some(Resume { zxid: start, index: u32::MAX }) => assert_eq!(*zxid, start),
                    Some(Resume { zxid: start, .. }) => assert_eq!(zxid.0, start.0.saturating_sub(1)),
                    None if client.watch.send_initial => {
                        assert!(*zxid >= client.applied);
                        client.initial = Some(Vec::new());
                        client.seen = complete(*zxid);
                    }
                    None => assert_eq!(*zxid, client.applied),
                }
            }
            WatchItem::Events(events) if client.initial.is_some() => {
                client.initial.as_mut().unwrap().extend(events.iter().cloned());
            }
            WatchItem::Events(events) => {
                assert!(client.has_begun);
                let zxid = events.last().expect("an item has events").zxid;
                assert_eq!(client.expected_up_to(log, zxid), events.to_vec(), "{watch:?} {:?}", client.seen);
                client.seen = complete(zxid);
                client.show(events);
            }
            WatchItem::Synced(zxid) => {
                let initial = client.initial.take().expect("`Synced` follows an initial state");
                assert_eq!(client.seen, complete(*zxid));
                assert_eq!(initial, client.expected_initial(&self.states[zxid], *zxid), "{watch:?} at {zxid:?}");
                client.show(&initial);
            }
            WatchItem::Progress(zxid) => {
                assert!(client.has_begun && client.initial.is_none());
                assert!(*zxid >= client.seen.zxid);
                assert_eq!(client.expected_up_to(log, *zxid), [], "{watch:?} has skipped these events");
                client.seen = client.seen.max(complete(*zxid));
            }
            WatchItem::Canceled { error, resume, compacted } => {
                self.ended.insert(watch, *resume);
                let client = self.clients.remove(&watch).unwrap();
                check_end(&client, log, error.as_ref(), *resume, *compacted);
            }
        }
    }

    /// Lets all outboxes read, and checks that all watches have received everything.
    fn finish(&mut self) {
        loop {
            (0..3).for_each(|outbox| self.act(&Action::Ready { outbox }));
            let has_more = self.world.work();
            self.check_outbox_bytes();
            self.check_deliveries();
            if !has_more && self.unread.is_empty() {
                break;
            }
        }
        assert!(!self.world.watches.streams.values().any(Streams::has_work), "this work is never continued");
        let end = self.world.tree.applied();
        for (watch, client) in &self.clients {
            assert!(client.has_begun && client.initial.is_none(), "{watch:?} lacks `Created` or `Synced`");
            assert_eq!(client.expected_up_to(&self.world.log, end), [], "{watch:?} lacks these events");
            let shows_all = client.watch.send_initial
                && client.is_ann
                && client.watch.with_data
                && client.watch.scope == WatchScope::Recursive
                && client.watch.exclude == ChangeFilter::default();
            if shows_all {
                let at = client.watch.path.as_str();
                let existing = self.states[&end].iter().filter(|(path, _)| path::is_at_or_below(path, at));
                let existing: BTreeMap<_, _> =
                    existing.map(|(path, state)| (path.clone(), state.data.clone())).collect();
                assert_eq!(client.shown, existing, "{watch:?}");
            }
        }
        assert_eq!(self.world.tree.view_count(), 0);
        assert_eq!(self.world.watches.count(), self.clients.len());
        (0..3).for_each(|outbox| self.world.close(outbox));
        assert_eq!(self.world.watches.count(), 0);
    }
}

/// Checks the end of a watch: a client that resumes from `resume` misses no event and gets none twice.
fn check_end(client: &Client, log: &[Change], error: Option<&Error>, resume: Zxid, compacted: Option<Zxid>) {
    if !client.has_begun {
        match error.map(Error::code) {
            Some(Code::Compacted) => {
                let start = client.watch.start.unwrap();
                let oldest = compacted.unwrap();
                assert!(start.zxid < oldest || (start.zxid == oldest && start.index < u32::MAX));
            }
            Some(Code::ZxidUnknown) => assert!(client.watch.start.unwrap().zxid > client.applied),
            // It was canceled, or its id was used again, before its initial state began.
            Some(Code::BadArguments) | None => assert_eq!(resume, Zxid::ZERO),
            other => panic!("rejected for {other:?}"),
        }
        return;
    }
    match error.map(Error::code) {
        Some(Code::Lagged | Code::BadArguments) | None => {}
        other => panic!("ended for {other:?}"),
    }
    if client.initial.is_some() {
        return assert_eq!(resume, Zxid::ZERO, "a partial initial state cannot be resumed");
    }
    assert_eq!(client.expected_up_to(log, resume), [], "resuming from {resume:?} misses this");
    let last_complete = if client.seen.index == u32::MAX { client.seen.zxid } else { Zxid(client.seen.zxid.0 - 1) };
    assert!(resume >= last_complete, "resuming from {resume:?} repeats events up to {last_complete:?}");
}

#[test]
fn watches_that_resume_before_within_and_after_one_txn_all_catch_up() {
    let mut run = Run::new(1 << 20, WatchConfig::default());
    run.txn(&[(0, 0, 1)]);
    run.txn(&[(0, 1, 1), (0, 2, 1), (0, 3, 1)]);
    run.txn(&[(0, 0, 2)]);
    for (id, (back, index)) in (0..).zip([(2, u32::MAX), (1, 0), (1, 1), (1, u32::MAX)]) {
        let options = WatchOptions {
            scope: WatchScope::Recursive,
            path: 0,
            start: Start::TxnsBack(back, index),
            is_ann: false,
            with_data: false,
            with_previous_data: false,
            exclude: 0,
        };
        run.act(&Action::Create { outbox: 0, id, options });
    }
    run.finish();
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn watch_gets_every_change_once_in_order_or_ends_with_a_resume_zxid(
        actions in actions(),
        history_bytes in prop_oneof![0..5_000usize, Just(1 << 20)],
        slice_bytes in prop_oneof![1..700usize, 1..3_000usize],
        (slice_items, views_max) in (1..12usize, prop_oneof![3 => Just(1usize), 1 => Just(2)]),
        pinned_bytes_max in 0..5_000usize,
        (hash_seed, has_all_znodes) in any::<(u64, bool)>(),
    ) {
        let config = WatchConfig {
            hash_seed,
            slice_bytes,
            slice_items,
            views_max,
            pinned_bytes_max,
            ..WatchConfig::default()
        };
        let mut run = Run::new(history_bytes, config);
        if has_all_znodes {
            run.txn(&[0, 1, 2, 3, 4, 5, 6, 7, 8].map(|at| (0, at, 1)));
        }
        actions.iter().for_each(|action| run.act(action));
        run.finish();
    }

    #[test]
    fn deliveries_do_not_depend_on_the_hash_seed(actions in actions(), seeds in any::<[u64; 2]>()) {
        let emitted = seeds.map(|hash_seed| {
            let config = WatchConfig { slice_bytes: 500, slice_items: 7, views_max: 1, ..WatchConfig::default() };
            let mut run = Run::new(10_000, WatchConfig { hash_seed, ..config });
            let mut emitted = Vec::new();
            for action in &actions {
                run.execute(action);
                emitted.extend(run.world.out.outbox.iter().cloned());
                run.check_deliveries();
            }
            emitted
        });
        prop_assert_eq!(&emitted[0], &emitted[1]);
    }
}
