//! `Watches`: streaming watches and ZooKeeper watches, and the events that they get.
//!
//! ```text
//!                               ┌──────────── history ────────────┐
//! Initializing ──Synced──▶ CatchingUp: cohorts, in slices ──▶ Live: in `on_applied`      streaming watches
//! (a view of the tree)          └─ changes no longer in the history: LAGGED              (registry, fanout)
//! zookeeper: tables by path, in `on_applied`                                             ZooKeeper watches
//! ```
//! Long work is done in *slices* of some milliseconds, between which other requests are served. A *view* of the tree
//! shows the state at one zxid while writes continue, and *pins* the old versions of the znodes that change. A *cohort*
//! is a set of watches at the same position in the history.
//!
//! | file | contents |
//! | --- | --- |
//! | `streaming` | creates and removes streaming watches |
//! | `live`, `registry`, `event_fanout` | find the watches of a change, and build one item for all equal events |
//! | `catchup`, `recent` | watches behind the end of the history, and recent events for reuse |
//! | `job`, `initial`, `tree_stream`, `traversal` | the state of a subtree at one zxid |
//! | `rollback`, `past_znodes` | the state of a subtree at an earlier zxid |
//! | `visibility`, `tenant_counts` | the boundary between tenants, and the number of watches of each tenant |
//! | `work`, `slice`, `streams` | the work that is done in slices, as fast as the clients read |
//! | `turns` | which of the large initial states and trees are sent at the same time |
//! | `access` | ends the watches whose callers have gained or lost access |
//! | `replaced` | ends streams when the state, or that of a tenant, is replaced |
//! | `zookeeper`, `tables` | ZooKeeper watches |
//! | `sample` | who watches what, for operators |
//!
//! Invariants:
//! - A streaming watch gets every matching change after its start once and in order, all changes of one txn in one
//!   item. Otherwise it ends with an error and the zxid from which another one can resume.
//! - The ACLs at the time of a change decide who gets its event: READ on the znode or, for a watch of children, on
//!   their parent. An event contains data only for callers with READ on the znode itself.
//! - Before any ACL, the tenant of the caller decides: see [`quorate_tree::Tree::check_tenant`].
//! - The order of deliveries never depends on the order of a hash map.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_tree::Tree;
use quorate_types::contender::Contender;
use quorate_types::{
    Author, ByteCounter, Caller, Change, Code, Error, Now, OutboxId, Path, ReadOp, Response, StreamTree, Tag,
    TenantName, WatchId, WatchOp, WatchSummary, Zxid,
};

use crate::history::{ChangeHistory, Changes, TxnChanges};
use crate::{Effects, Map, SpareMemory, limits};

mod access;
mod catchup;
mod event_fanout;
pub(crate) mod ids;
mod initial;
mod job;
mod live;
mod past_znodes;
mod recent;
mod registry;
mod replaced;
pub(crate) mod replay;
mod rollback;
pub(crate) mod sample;
mod slice;
mod streaming;
mod streams;
mod tables;
mod tenant_counts;
mod traversal;
mod tree_stream;
mod turns;
mod visibility;
mod work;
mod zookeeper;

use event_fanout::EventFanout;
use job::JobKind;
use live::LiveWatches;
use streams::Streams;
use tenant_counts::{TenantCounts, WatchAllowance};
use traversal::Traversal;
use tree_stream::TreeStream;
use zookeeper::ZooKeeperWatches;

/// Limits of watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WatchConfig {
    /// Affects only the layout of hash maps, never the deliveries.
    pub(crate) hash_seed: u64,
    /// Maximum number of streaming watches of one outbox.
    pub(crate) streaming_max: usize,
    /// Maximum number of paths with ZooKeeper watches of one outbox.
    pub(crate) zookeeper_max: usize,
    /// Maximum number of views that stay open for fast readers, and of trees that are streamed to one outbox.
    pub(crate) views_max: usize,
    /// Maximum number of further views for slow readers.
    pub(crate) slow_views_max: usize,
    /// See [`limits::READ_TIMEOUT_MS`].
    pub(crate) read_timeout_ms: u64,
    /// Maximum number of bytes that one view pins.
    pub(crate) pinned_bytes_max: usize,
    /// Bytes that one slice emits. Also the maximum that an outbox gets in slices before its client reads.
    pub(crate) slice_bytes: usize,
    /// Znodes or changes that one slice reads.
    pub(crate) slice_items: usize,
    /// Watches of closed outboxes that one slice removes: more than the requests of a turn create.
    pub(crate) removed_max: usize,
    /// Default interval of progress markers, in milliseconds.
    pub(crate) progress_ms: u32,
}

/// Maximum number of paths with ZooKeeper watches of one outbox. ZooKeeper has no such limit, and a client that caches
/// a large tree has two watches for each znode. So this limit is generous: the watches take about 100 MB.
const ZOOKEEPER_WATCHES_PER_OUTBOX_MAX: usize = 200_000;

/// Estimated memory of a streaming watch besides its group, and what it adds until it is live. The `Streams` of its
/// outbox are part of the API's estimate for a stream.
const WATCH_BYTES: usize = 80;
const BEHIND_BYTES: usize = 350;

impl Default for WatchConfig {
    fn default() -> WatchConfig {
        WatchConfig {
            hash_seed: 0,
            streaming_max: limits::WATCHES_PER_OUTBOX_MAX,
            zookeeper_max: ZOOKEEPER_WATCHES_PER_OUTBOX_MAX,
            views_max: limits::STREAMED_TREES_MAX,
            slow_views_max: limits::SLOW_STREAMED_TREES_MAX,
            read_timeout_ms: limits::READ_TIMEOUT_MS,
            pinned_bytes_max: limits::PINNED_BYTES_MAX,
            slice_bytes: limits::SLICE_BYTES,
            slice_items: limits::SLICE_ITEMS,
            removed_max: limits::SLICE_ITEMS + limits::SLICE_ITEMS / 2,
            progress_ms: limits::PROGRESS_MS,
        }
    }
}

/// All watches of a server's clients, and the trees that are streamed to them.
#[derive(Debug)]
pub(crate) struct Watches {
    config: WatchConfig,
    pub(crate) spare_memory: SpareMemory,
    history: ChangeHistory,
    live: LiveWatches,
    zookeeper: ZooKeeperWatches,
    streams: Map<OutboxId, Streams>,
    /// The streams of closed outboxes whose watches are not removed yet.
    closed: BTreeMap<OutboxId, Streams>,
    /// Outboxes with work for the next slices, each once.
    runnable: VecDeque<OutboxId>,
    /// Outboxes whose first job has a view that stays open between slices.
    viewing: BTreeSet<OutboxId>,
    /// Those of them that have a turn, which clients that read slowly have given up.
    turns: BTreeSet<OutboxId>,
    /// Outboxes whose first job waits until fewer than `views_max` have a turn.
    waiting_for_view: VecDeque<OutboxId>,
    /// Outboxes that were queued because a view is free, and have not run since.
    woken: BTreeSet<OutboxId>,
    /// Traversals that are no longer needed. Their views are closed at the next access to the tree.
    abandoned: Vec<Traversal>,
    /// Number of streaming watches of all outboxes.
    streaming: usize,
    /// Number of streaming watches of each tenant.
    streaming_by_tenant: TenantCounts,
    /// Counts each group, wherever it is.
    group_memory: ByteCounter,
    fanout: EventFanout,
    /// The tenant whose znodes a restore is replacing.
    replaced_tenant: Option<TenantName>,
    /// See [`Watches::take_outdated`].
    outdated: Vec<OutboxId>,
}

impl Watches {
    pub(crate) fn new(history: ChangeHistory, config: WatchConfig) -> Watches {
        let seed = config.hash_seed;
        Watches {
            config,
            spare_memory: SpareMemory::default(),
            history,
            live: LiveWatches::new(seed),
            zookeeper: ZooKeeperWatches::new(seed, config.zookeeper_max),
            streams: Map::with_hasher(foldhash::fast::FixedState::with_seed(seed)),
            closed: BTreeMap::new(),
            runnable: VecDeque::new(),
            viewing: BTreeSet::new(),
            turns: BTreeSet::new(),
            waiting_for_view: VecDeque::new(),
            woken: BTreeSet::new(),
            abandoned: Vec::new(),
            streaming: 0,
            streaming_by_tenant: TenantCounts::default(),
            group_memory: ByteCounter::default(),
            fanout: EventFanout::new(seed),
            replaced_tenant: None,
            outdated: Vec::new(),
        }
    }

    /// Adds the changes of a txn to the history, and emits their events. Call it for every txn after `tree` has applied
    /// it, and before any reply that contains its changes.
    pub(crate) fn on_applied(
        &mut self,
        tree: &Tree,
        zxid: Zxid,
        author: Option<&Author>,
        changes: Vec<Change>,
        out: &mut Effects,
    ) {
        assert_eq!(tree.applied(), zxid, "events are emitted as soon as a txn is applied");
        self.follow_tenant_restore(tree, out);
        self.check_live_access(tree, &changes, out);
        if !changes.is_empty() {
            self.zookeeper.on_applied(tree.tenants(), &changes, out);
            let first = out.outbox.len();
            self.live.emit(tree.tenants(), Changes::Applied(&changes), &mut self.fanout, out);
            self.discard_for_closed(first, out);
        }
        self.history.push(TxnChanges::applied(tree, author, changes));
    }

    /// Creates, removes or checks watches. Operations on streaming watches return `None`: an item of the watch answers
    /// them. Operations on ZooKeeper watches return a response, and emit the events that a restored watch has missed.
    pub(crate) fn operate(
        &mut self,
        tree: &mut Tree,
        outbox: OutboxId,
        caller: &Arc<Caller>,
        op: &WatchOp,
        now: Now,
        out: &mut Effects,
    ) -> Option<Response> {
        self.live.set_time(now.monotonic_ms);
        match op {
            WatchOp::Create(watch) => self.create(tree, outbox, caller, watch, out),
            WatchOp::Cancel(watch) => self.cancel(tree.applied(), outbox, *watch, out),
            WatchOp::AddPersistent { .. }
            | WatchOp::RemoveWatches { .. }
            | WatchOp::Restore(_)
            | WatchOp::UpdateCaller => {
                let allowance = self.allowance(tree, caller, None);
                return Some(self.zookeeper.operate(tree, allowance, outbox, caller, op, out));
            }
        }
        self.close_abandoned_views(tree);
        None
    }

    /// Registers the one-shot watch of a read with ZooKeeper's `watch` flag, if `response` allows one.
    ///
    /// # Errors
    /// [`Code::QuotaExceeded`] if the outbox or the caller's tenant has too many watches. The read has to fail then,
    /// because no watch was registered.
    pub(crate) fn add_read_watch(
        &mut self,
        tree: &Tree,
        outbox: OutboxId,
        caller: &Arc<Caller>,
        op: &ReadOp,
        response: &Response,
    ) -> Result<(), Error> {
        let path = if let ReadOp::Get { path } | ReadOp::Exists { path } = op { Some(path) } else { None };
        let allowance = self.allowance(tree, caller, path);
        self.zookeeper.add_read_watch(allowance, outbox, caller, op, response)
    }

    /// The number of watches that the caller may add before its tenant reaches its limit.
    fn allowance(&self, tree: &Tree, caller: &Caller, path: Option<&Path>) -> WatchAllowance {
        // The wait for a lock is a watch of the contender before it.
        if !self.spare_memory.may_add_watches && path.is_none_or(|path| Contender::parse(path.name()).is_none()) {
            return WatchAllowance::NO_MEMORY;
        }
        let Some(tenant) = &caller.tenant else { return WatchAllowance::default() };
        let used = self.streaming_by_tenant.of(tenant) + self.zookeeper.tables().paths_of_tenant(tenant);
        tree.tenants().get(tenant).map(|record| WatchAllowance::new(&record.limits, used)).unwrap_or_default()
    }

    /// Begins to stream a tree. [`Watches::work`] emits its content, or an error.
    ///
    /// # Errors
    /// [`Code::NoAuth`] if the znode is outside of the caller's tenant, [`Code::NoNode`] if it does not exist, and
    /// [`Code::Throttled`] if the outbox streams too many trees. Nothing is emitted then.
    pub(crate) fn stream_tree(
        &mut self,
        tree: &mut Tree,
        outbox: OutboxId,
        tag: Tag,
        caller: &Arc<Caller>,
        request: &StreamTree,
    ) -> Result<(), Error> {
        let path = request.path.as_str();
        tree.check_tenant(path, caller)?;
        if request.at.is_none() && tree.stat(path).is_none() {
            return Err(Error::at(Code::NoNode, path, "there is no such znode"));
        }
        let views_max = self.config.views_max;
        let streams = self.streams_of(outbox);
        if streams.tree_count() >= views_max {
            let detail = format!("this connection already streams {views_max} trees; wait until one is complete");
            return Err(Error::new(Code::Throttled, detail));
        }
        streams.add_job(JobKind::Tree(TreeStream::new(tag, Arc::clone(caller), request)));
        self.queue(outbox);
        Ok(())
    }

    /// Resumes the streams of an outbox whose client has read most deliveries.
    pub(crate) fn on_ready(&mut self, outbox: OutboxId) {
        if let Some(streams) = self.streams.get_mut(&outbox) {
            streams.free_outbox_bytes = self.config.slice_bytes;
            streams.blocked_since_ms = None;
            self.queue(outbox);
        }
    }

    /// Resumes the streams of an outbox that has been granted memory for them.
    pub(crate) fn on_granted(&mut self, outbox: OutboxId) {
        if self.streams.contains_key(&outbox) {
            self.queue(outbox);
        }
    }

    /// Whether the streams of an outbox only wait for one of the next slices.
    pub(crate) fn is_queued(&self, outbox: OutboxId) -> bool {
        self.streams.get(&outbox).is_some_and(|streams| streams.is_queued)
    }

    /// Removes a watch that its outbox has canceled, because the client reads too slowly.
    pub(crate) fn on_lagged(&mut self, outbox: OutboxId, watch: WatchId) {
        self.remove(outbox, watch);
    }

    /// Ends the watches and streams of a closed outbox. [`Watches::work`] removes them in slices.
    pub(crate) fn on_closed(&mut self, tree: &mut Tree, outbox: OutboxId) {
        self.zookeeper.on_closed(outbox);
        self.close_streams(outbox);
        self.close_abandoned_views(tree);
    }

    /// Sends progress markers to watches without recent events.
    pub(crate) fn tick(&mut self, tree: &Tree, now: Now, out: &mut Effects) {
        self.live.set_time(now.monotonic_ms);
        self.mark_progress(tree, out);
        self.update_turns(now.monotonic_ms, out);
        self.fanout.tick();
    }

    /// Makes a progress marker due for each watch.
    pub(crate) fn mark_all(&mut self) {
        self.live.mark_all();
    }

    /// Sends one slice of the progress markers that are due.
    fn mark_progress(&mut self, tree: &Tree, out: &mut Effects) {
        let first = out.outbox.len();
        self.live.mark_progress(tree.applied(), limits::SLICE_ITEMS, out);
        self.discard_for_closed(first, out);
    }

    /// Outboxes that have requested streaming watches or trees.
    pub(crate) fn outboxes(&self) -> impl Iterator<Item = OutboxId> + '_ {
        self.streams.keys().copied()
    }

    /// Number of all watches.
    pub(crate) fn count(&self) -> usize {
        self.streaming + self.zookeeper.count()
    }

    /// Estimated memory of all watches.
    pub(crate) fn bytes(&self) -> usize {
        let live = self.live.registry();
        let watches = self.streaming * WATCH_BYTES + self.streaming.saturating_sub(live.len()) * BEHIND_BYTES;
        watches + self.group_memory.bytes() + live.index_bytes() + self.zookeeper.tables().bytes()
    }

    /// Counts the ZooKeeper watches, and the connections and paths that have any.
    pub(crate) fn summary(&self) -> WatchSummary {
        let tables = self.zookeeper.tables();
        WatchSummary {
            connections: tables.watched().len() as u64,
            paths: tables.watched_path_count() as u64,
            watches: tables.count() as u64,
            watched: Vec::new(),
        }
    }

    /// The outbox and the watched paths of each connection with ZooKeeper watches, all in no particular order.
    pub(crate) fn watched(&self) -> impl Iterator<Item = (OutboxId, Vec<String>)> {
        let watched = self.zookeeper.tables().watched();
        watched.map(|(outbox, paths)| (outbox, paths.keys().map(|path| String::from(&**path)).collect()))
    }

    /// The oldest zxid from which a watch can resume.
    pub(crate) fn history(&self) -> &ChangeHistory {
        &self.history
    }

    pub(crate) fn history_mut(&mut self) -> &mut ChangeHistory {
        &mut self.history
    }

    #[cfg(test)]
    pub(crate) fn set_slice_items(&mut self, items: usize) {
        self.config.slice_items = items;
    }
}

#[cfg(test)]
mod tests;
