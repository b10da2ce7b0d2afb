//! `World`: a tree, its watches, and their deliveries as lines of text.
//!
//! `1: w7 events@2 +/a=x =/b -/c<y` are events for watch 7 of outbox 1, by the txn with the counter 2: `/a` was created
//! with the data `x`, the data of `/b` was changed, and `/c` was deleted, whose data was `y`.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_tree::{Pending, Prepared};
use quorate_types::txn::RequestKind;
use quorate_types::{
    Acl, AclEntry, ChangeKind, Event, Identity, NodeKind, Path, Perms, Route, SessionId, Stat, StreamWatch, Txn,
    TxnBody, TxnOp, Update, WatchScope,
};

use super::super::*;
use crate::{Delivery, WatchItem, ZkEvent};

/// One operation of a txn.
#[derive(Clone, Debug)]
pub(in crate::watch) enum TestOp {
    Create(String, Option<Bytes>, Acl),
    Set(String, Option<Bytes>),
    SetAcl(String, Acl),
    Delete(String),
}

pub(in crate::watch) fn create(path: &str) -> TestOp {
    TestOp::Create(path.into(), None, Acl::OPEN)
}

pub(in crate::watch) fn create_with(path: &str, data: &str, acl: &Acl) -> TestOp {
    TestOp::Create(path.into(), Some(Bytes::copy_from_slice(data.as_bytes())), acl.clone())
}

pub(in crate::watch) fn set(path: &str, data: &str) -> TestOp {
    TestOp::Set(path.into(), Some(Bytes::copy_from_slice(data.as_bytes())))
}

pub(in crate::watch) fn delete(path: &str) -> TestOp {
    TestOp::Delete(path.into())
}

/// An ACL with all permissions for this user only.
pub(in crate::watch) fn only(user: &str) -> Acl {
    Acl::new(vec![AclEntry { perms: Perms::ALL, scheme: "digest".into(), id: format!("{user}:secret") }])
}

pub(in crate::watch) fn anyone() -> Arc<Caller> {
    Arc::new(Caller::anonymous())
}

/// A caller with the identity in the ACL of [`only`].
pub(in crate::watch) fn user(user: &str) -> Arc<Caller> {
    Arc::new(Caller::new(vec![Identity { scheme: "digest".into(), id: format!("{user}:secret") }]))
}

pub(in crate::watch) fn path(path: &str) -> Path {
    Path::new(path).unwrap()
}

/// A request for a watch with default options.
pub(in crate::watch) fn spec(id: u64, scope: WatchScope, at: &str) -> StreamWatch {
    StreamWatch {
        id: WatchId(id),
        path: path(at),
        scope,
        start: None,
        send_initial: false,
        with_data: false,
        with_previous_data: false,
        exclude: Default::default(),
        progress_ms: 0,
        access: None,
    }
}

/// The present counters of a znode. The txn of its next change contains the next number.
#[derive(Clone, Debug, Default)]
struct ZnodeCounters {
    creations: u64,
    version: i32,
    aversion: i32,
}

pub(in crate::watch) struct World {
    pub(in crate::watch) tree: Tree,
    pub(in crate::watch) watches: Watches,
    pub(in crate::watch) out: Effects,
    pub(in crate::watch) now: Now,
    /// All changes so far.
    pub(in crate::watch) log: Vec<Change>,
    counters: BTreeMap<String, ZnodeCounters>,
    zxid: Zxid,
}

impl World {
    pub(in crate::watch) fn new(history_bytes: usize, config: WatchConfig) -> World {
        World {
            tree: Tree::new(7),
            watches: Watches::new(ChangeHistory::new(Zxid::ZERO, history_bytes), config),
            out: Effects::default(),
            now: Now::default(),
            log: Vec::new(),
            counters: BTreeMap::new(),
            zxid: Zxid(1 << 32),
        }
    }

    pub(in crate::watch) fn with_default_config() -> World {
        World::new(1 << 24, WatchConfig::default())
    }

    /// Applies a txn with these operations.
    pub(in crate::watch) fn txn(&mut self, changes: &[TestOp]) -> Zxid {
        let ops = changes.iter().map(|change| self.prepare(change)).collect();
        self.apply(TxnBody::Ops { kind: RequestKind::Multi, ops })
    }

    pub(in crate::watch) fn apply(&mut self, body: TxnBody) -> Zxid {
        self.zxid = self.zxid.next();
        let txn =
            Txn { time_ms: 0, session: SessionId::NONE, request: None, route: Route::default(), author: None, body };
        self.watches.history.add_tenant_restore(self.zxid, &txn, &self.tree);
        let changes = self.tree.apply(self.zxid, &txn);
        self.log.extend(changes.iter().cloned());
        self.watches.on_applied(&self.tree, self.zxid, None, changes, &mut self.out);
        self.zxid
    }

    /// Lets a leader decide an update that no client has requested, and applies the txn.
    pub(in crate::watch) fn decide(&mut self, update: impl Into<Update>) -> Zxid {
        let zxid = self.zxid.next();
        match Pending::new(7).prepare_internal(&self.tree, &update.into(), SessionId::NONE, zxid, 0) {
            Prepared::Txn(txn) => self.apply(txn.body),
            other => panic!("{other:?}"),
        }
    }

    /// Lets a leader carry out the next step of deleting tenants.
    pub(in crate::watch) fn clean_up(&mut self, wall_ms: i64) -> Zxid {
        match Pending::new(7).prepare_tenant_cleanup(&self.tree, self.zxid.next(), wall_ms) {
            Some(Prepared::Txn(txn)) => self.apply(txn.body),
            other => panic!("{other:?}"),
        }
    }

    /// Converts an operation, as the leader does.
    fn prepare(&mut self, change: &TestOp) -> TxnOp {
        let mut counters_of = |path: &str| self.counters.entry(path.into()).or_default().clone();
        match change {
            TestOp::Create(path, data, acl) => {
                self.counters.insert(path.clone(), ZnodeCounters::default());
                let parent = self.counters.entry(quorate_types::path::parent(path).unwrap().into()).or_default();
                parent.creations += 1;
                TxnOp::Create {
                    path: path.clone(),
                    data: data.clone(),
                    acl: acl.clone(),
                    kind: NodeKind::Persistent,
                    parent_creations: parent.creations,
                    copied_creations: None,
                    parent_acl: Acl::OPEN,
                }
            }
            TestOp::Set(path, data) => {
                let version = counters_of(path).version + 1;
                self.counters.get_mut(path).unwrap().version = version;
                let stat = Stat { version, ..Stat::default() };
                TxnOp::SetData { path: path.clone(), data: data.clone(), stat, acl: Acl::OPEN }
            }
            TestOp::SetAcl(path, acl) => {
                let aversion = counters_of(path).aversion + 1;
                self.counters.get_mut(path).unwrap().aversion = aversion;
                TxnOp::SetAcl { path: path.clone(), acl: acl.clone(), stat: Stat { aversion, ..Stat::default() } }
            }
            TestOp::Delete(path) => {
                self.counters.remove(path);
                TxnOp::Delete { path: path.clone(), stat: Stat::default(), acl: Acl::OPEN, parent_acl: Acl::OPEN }
            }
        }
    }

    pub(in crate::watch) fn create_watch(&mut self, outbox: u64, caller: &Arc<Caller>, watch: &StreamWatch) {
        let response = self.operate(outbox, caller, &WatchOp::Create(watch.clone()));
        assert_eq!(response, None);
    }

    pub(in crate::watch) fn operate(&mut self, outbox: u64, caller: &Arc<Caller>, op: &WatchOp) -> Option<Response> {
        self.watches.operate(&mut self.tree, OutboxId(outbox), caller, op, self.now, &mut self.out)
    }

    /// Executes a read with the `watch` flag.
    pub(in crate::watch) fn read(&mut self, outbox: u64, caller: &Arc<Caller>, op: &ReadOp) -> Result<(), Error> {
        let response = self.tree.read(op, caller, SessionId::NONE);
        self.watches.add_read_watch(&self.tree, OutboxId(outbox), caller, op, &response)
    }

    /// Executes one slice. Returns whether there is more work.
    pub(in crate::watch) fn work(&mut self) -> bool {
        self.watches.work(&mut self.tree, &mut crate::reservations::Reservations::default(), &mut self.out)
    }

    pub(in crate::watch) fn ready(&mut self, outbox: u64) {
        self.watches.on_ready(OutboxId(outbox));
    }

    pub(in crate::watch) fn close(&mut self, outbox: u64) {
        self.watches.on_closed(&mut self.tree, OutboxId(outbox));
        while self.watches.remove_closed() {}
    }

    pub(in crate::watch) fn tick(&mut self, ms: u64) {
        self.now.monotonic_ms += ms;
        self.watches.tick(&self.tree, self.now, &mut self.out);
    }

    /// Executes all work, as if every client read its deliveries at once.
    pub(in crate::watch) fn settle(&mut self) {
        loop {
            let has_more = self.work();
            let mut waiting: Vec<OutboxId> = self.watches.streams.keys().copied().collect();
            waiting.retain(|outbox| {
                let streams = &self.watches.streams[outbox];
                streams.has_work() && streams.free_outbox_bytes == 0
            });
            if !has_more && waiting.is_empty() {
                break;
            }
            waiting.iter().for_each(|outbox| self.watches.on_ready(*outbox));
        }
    }

    /// Takes the deliveries since the last call.
    pub(in crate::watch) fn take(&mut self) -> Vec<(OutboxId, Delivery)> {
        core::mem::take(&mut self.out.outbox)
    }

    /// Takes the deliveries since the last call, as one line each.
    pub(in crate::watch) fn take_lines(&mut self) -> Vec<String> {
        self.take().iter().map(|(outbox, delivery)| format!("{}: {}", outbox.0, text(delivery))).collect()
    }
}

/// Formats a delivery. A zxid is written as its counter: `@4`.
pub(in crate::watch) fn text(delivery: &Delivery) -> String {
    match delivery {
        Delivery::Watch { watches, item } => {
            let names: Vec<String> = watches.iter().map(|watch| watch.0.to_string()).collect();
            format!("w{} {}", names.join(","), item_text(item))
        }
        Delivery::Notify { event, path, zxid } => format!("{} {path}{}", zk_text(*event), zxid_text(*zxid)),
        Delivery::Tree { tag, zxid, nodes } => {
            let nodes: Vec<String> = nodes.iter().map(|node| with_data(&node.path, node.data.as_ref())).collect();
            format!("t{}{} {}", tag.0, zxid_text(*zxid), nodes.join(" "))
        }
        Delivery::Reply { tag, zxid, response: Ok(_) } => format!("t{}{} end", tag.0, zxid_text(*zxid)),
        Delivery::Reply { tag, response: Err(error), .. } => format!("t{} {}", tag.0, error.code().reason()),
        Delivery::Session { .. } | Delivery::Close(_) => panic!("unexpected delivery: {delivery:?}"),
    }
}

fn item_text(item: &WatchItem) -> String {
    match item {
        WatchItem::Created(zxid, Some(access)) if access.is_denied => format!("denied{}", zxid_text(*zxid)),
        WatchItem::Created(zxid, _) => format!("created{}", zxid_text(*zxid)),
        WatchItem::Events(events) => {
            let zxids: BTreeSet<Zxid> = events.iter().map(|event| event.zxid).collect();
            assert_eq!(zxids.len(), 1, "an item has one zxid: {events:?}");
            let events: Vec<String> = events.iter().map(event_text).collect();
            format!("events{} {}", zxid_text(*zxids.first().unwrap()), events.join(" "))
        }
        WatchItem::Synced(zxid) => format!("synced{}", zxid_text(*zxid)),
        WatchItem::Progress(zxid) => format!("progress{}", zxid_text(*zxid)),
        WatchItem::Canceled { error, resume, compacted } => {
            let reason = error.as_ref().map_or("", |error| error.code().reason());
            let compacted = compacted.map_or(String::new(), |zxid| format!(" oldest{}", zxid_text(zxid)));
            format!("canceled {reason} resume{}{compacted}", zxid_text(*resume))
        }
    }
}

fn event_text(event: &Event) -> String {
    let sign = match event.kind {
        ChangeKind::Created => '+',
        ChangeKind::Deleted => '-',
        ChangeKind::DataChanged => '=',
    };
    let before = event.previous_data.as_ref().map_or(String::new(), |data| format!("<{}", data_text(data)));
    format!("{sign}{}{before}", with_data(&event.path, event.data.as_ref()))
}

fn with_data(path: &str, data: Option<&Bytes>) -> String {
    data.map_or(String::from(path), |data| format!("{path}={}", data_text(data)))
}

fn data_text(data: &Bytes) -> String {
    String::from_utf8_lossy(data).into_owned()
}

fn zxid_text(zxid: Zxid) -> String {
    if zxid == Zxid::ZERO { String::from("@none") } else { format!("@{}", zxid.counter()) }
}

fn zk_text(event: ZkEvent) -> &'static str {
    match event {
        ZkEvent::Node(ChangeKind::Created) => "created",
        ZkEvent::Node(ChangeKind::Deleted) => "deleted",
        ZkEvent::Node(ChangeKind::DataChanged) => "changed",
        ZkEvent::ChildrenChanged => "children",
    }
}
