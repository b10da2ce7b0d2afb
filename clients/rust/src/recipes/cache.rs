//! Caches: in-memory copies of a znode, its children or its subtree, updated by a watch.
//!
//! Invariant: a cache always shows the complete state as of one zxid, never a part of a txn or of the initial state.
//! This zxid decreases only if the ensemble's data is replaced.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use bytes::Bytes;
use quorate_sync::RwLock;
use tokio::sync::watch;

use super::changes::next_event;
use super::paths::{join_path, name_of};
use super::task::Task;
use crate::health::{Upkeep, WhenStale};
use crate::{Client, Error, Event, EventKind, Health, Reason, Stat, WatchEvent, WatchKind};

/// A znode in a cache.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CachedZnode {
    /// Full path.
    pub path: String,
    /// Data; `None` is null.
    pub data: Option<Bytes>,
    /// Metadata as of the creation or the last change of the data. Its fields about children may be outdated.
    pub stat: Stat,
}

/// Progress of a cache.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CacheState {
    /// The initial state has not arrived yet.
    Filling,
    /// The cache shows the state as of this zxid. Txns that change nothing in the cache advance the zxid only at
    /// intervals.
    UpTo(u64),
    /// The ensemble rejected the first watch. Later failures only make the cache [stale](Cache::health).
    Ended(Error),
}

/// The common part of [`CachedNode`], [`CachedChildren`] and [`CachedTree`].
#[derive(Debug)]
pub struct Cache {
    path: String,
    shared: Arc<Shared>,
    _task: Task,
}

#[derive(Debug)]
struct Shared {
    /// By path.
    znodes: RwLock<BTreeMap<String, Arc<CachedZnode>>>,
    state: watch::Sender<CacheState>,
    upkeep: Arc<Upkeep>,
    /// Why the servers refuse the cache for now.
    refusal: RwLock<Option<Error>>,
}

impl Cache {
    /// `filter` returns whether a znode belongs to the cache. Its arguments are the path of the cache and that of the
    /// znode.
    fn start(client: &Client, path: String, kind: WatchKind, filter: fn(&str, &str) -> bool) -> Cache {
        let upkeep = Upkeep::new(WhenStale::Warn(format!("the cache of {path}")));
        let state = watch::Sender::new(CacheState::Filling);
        let shared = Arc::new(Shared { znodes: RwLock::default(), state, upkeep, refusal: RwLock::default() });
        let follow = follow(client.clone(), path.clone(), kind, filter, Arc::clone(&shared));
        Cache { path, shared, _task: Task::spawn(follow) }
    }

    /// Waits for the initial state.
    ///
    /// # Errors
    /// The error that ended the cache.
    pub async fn ready(&self) -> Result<(), Error> {
        self.up_to(0).await
    }

    /// Waits until the cache shows all changes up to a txn, for example up to a write of the caller. Servers report
    /// txns without matching changes only at intervals, so this can take some seconds for a txn that changed nothing in
    /// the cache.
    ///
    /// # Errors
    /// The error for which the servers refuse the cache.
    pub async fn up_to(&self, zxid: u64) -> Result<(), Error> {
        let mut states = self.states();
        loop {
            match &*states.borrow_and_update() {
                CacheState::UpTo(shown) if *shown >= zxid => return Ok(()),
                CacheState::UpTo(_) => self.refusal().map_or(Ok(()), Err)?,
                CacheState::Filling => {}
                CacheState::Ended(error) => return Err(error.clone()),
            }
            states.changed().await.map_err(|_| Error::new(Reason::Closed, "the cache has ended"))?;
        }
    }

    pub(super) fn refusal(&self) -> Option<Error> {
        self.shared.refusal.read().clone()
    }

    /// Whether the cache is current.
    #[must_use]
    pub fn health(&self) -> Health {
        self.shared.upkeep.health()
    }

    /// Progress of the cache, as a watch channel. Every change of the cache notifies the receiver.
    #[must_use]
    pub fn states(&self) -> watch::Receiver<CacheState> {
        self.shared.state.subscribe()
    }

    fn get(&self, path: &str) -> Option<Arc<CachedZnode>> {
        self.shared.znodes.read().get(path).cloned()
    }

    fn all(&self) -> Vec<Arc<CachedZnode>> {
        self.shared.znodes.read().values().cloned().collect()
    }
}

/// Updates a cache. After a refusal it loads the present state, because the caller may have other rights now.
async fn follow(client: Client, path: String, kind: WatchKind, filter: fn(&str, &str) -> bool, shared: Arc<Shared>) {
    let watch = client.watch(&path).kind(kind).send_initial().with_data().restart_when_compacted();
    let watch = watch.with_rules(client.core.cache_start);
    loop {
        let mut watch = watch.clone().owned_by(Arc::clone(&shared.upkeep)).start();
        // The initial state, shown when it is complete.
        let mut initial = Some(BTreeMap::new());
        let error = loop {
            match next_event(&mut watch).await {
                Ok(event) => shared.process(event, &mut initial, |event| filter(&path, &event.path)),
                Err(error) => break error,
            }
        };
        let can_start = error.is_retryable();
        if !can_start && shared.refusal.write().replace(error.clone()).is_none() {
            shared.state.send_modify(|_| {});
        }
        if let Err(error) = shared.upkeep.supervise(shared.upkeep.recover(error, can_start)).await {
            shared.state.send_replace(CacheState::Ended(error));
            return;
        }
    }
}

impl Shared {
    /// Processes an item of the watch. `initial` collects the initial state, and is `None` once that is complete.
    fn process(
        &self,
        event: WatchEvent,
        initial: &mut Option<BTreeMap<String, Arc<CachedZnode>>>,
        filter: impl Fn(&Event) -> bool,
    ) {
        let zxid = match event {
            WatchEvent::Reset => {
                self.upkeep.interrupt(&Error::new(Reason::Compacted, "the present state is being loaded"));
                *initial = Some(BTreeMap::new());
                return;
            }
            WatchEvent::Events(events) => {
                let zxid = events.last().map(|event| event.zxid);
                let wanted = events.into_iter().filter(filter);
                match initial {
                    Some(next) => {
                        for event in wanted {
                            apply(next, event);
                        }
                        return;
                    }
                    None => {
                        let mut znodes = self.znodes.write();
                        for event in wanted {
                            apply(&mut znodes, event);
                        }
                    }
                }
                zxid
            }
            WatchEvent::Synced { zxid } => {
                if let Some(complete) = initial.take() {
                    *self.znodes.write() = complete;
                    *self.refusal.write() = None;
                    self.upkeep.confirm();
                }
                Some(zxid)
            }
            WatchEvent::Progress { zxid } if initial.is_none() => Some(zxid),
            WatchEvent::Progress { .. } | WatchEvent::Created { .. } => None,
        };
        if let Some(zxid) = zxid {
            self.state.send_replace(CacheState::UpTo(zxid));
        }
    }
}

fn apply(znodes: &mut BTreeMap<String, Arc<CachedZnode>>, event: Event) {
    let Event { kind, path, stat, data, .. } = event;
    match kind {
        EventKind::Created | EventKind::Changed => {
            znodes.insert(path.clone(), Arc::new(CachedZnode { path, data, stat }));
        }
        EventKind::Deleted => drop(znodes.remove(&path)),
        EventKind::Unknown => {}
    }
}

/// An in-memory copy of a znode (Curator's `NodeCache`).
///
/// Reads are local and may be stale: [`Cache::health`] tells whether they are. The cache goes back in time only
/// if the ensemble's data is replaced by older data. It recovers from broken connections, failed servers and a
/// compacted history. Without a connection it shows its last state.
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::CachedNode;
///
/// let limits = CachedNode::start(&client, "/config/limits");
/// limits.ready().await?;
/// println!("{:?}", limits.get().and_then(|znode| znode.data.clone()));
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct CachedNode(Cache);

impl Deref for CachedNode {
    type Target = Cache;

    fn deref(&self) -> &Cache {
        &self.0
    }
}

impl CachedNode {
    /// Starts the cache. It ends when it is dropped.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use]
    pub fn start(client: &Client, path: impl Into<String>) -> CachedNode {
        CachedNode(Cache::start(client, path.into(), WatchKind::Node, |root, path| path == root))
    }

    /// Returns the znode; `None` if the znode does not exist, and until the initial state has arrived.
    #[must_use]
    pub fn get(&self) -> Option<Arc<CachedZnode>> {
        self.0.get(&self.0.path)
    }
}

/// An in-memory copy of a znode's children and their data (Curator's `PathChildrenCache`). Its guarantees are those of
/// [`CachedNode`]. The cache also receives the events of deeper descendants, and ignores them.
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::CachedChildren;
///
/// let workers = CachedChildren::start(&client, "/workers");
/// workers.ready().await?;
/// for worker in workers.all() {
///     println!("{}", worker.path);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct CachedChildren(Cache);

impl Deref for CachedChildren {
    type Target = Cache;

    fn deref(&self) -> &Cache {
        &self.0
    }
}

impl CachedChildren {
    /// Starts the cache. It ends when it is dropped.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use]
    pub fn start(client: &Client, path: impl Into<String>) -> CachedChildren {
        // A watch of the kind `Children` does not report changes of the children's data.
        let is_child = |root: &str, path: &str| path != root && join_path(root, name_of(path)) == path;
        CachedChildren(Cache::start(client, path.into(), WatchKind::Recursive, is_child))
    }

    /// Returns a child by its name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<Arc<CachedZnode>> {
        self.0.get(&join_path(&self.0.path, name))
    }

    /// Returns all children as of one zxid, sorted by the bytes of their names.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<CachedZnode>> {
        self.0.all()
    }
}

/// An in-memory copy of a znode and its descendants (Curator's `TreeCache` and `CuratorCache`). Its guarantees are
/// those of [`CachedNode`].
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::CachedTree;
///
/// let routes = CachedTree::start(&client, "/routes");
/// let written = client.set("/routes/a/b", "east").await?;
/// routes.up_to(written.zxid).await?;
/// println!("{:?}", routes.get("/routes/a/b"));
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct CachedTree(Cache);

impl Deref for CachedTree {
    type Target = Cache;

    fn deref(&self) -> &Cache {
        &self.0
    }
}

impl CachedTree {
    /// Starts the cache. It ends when it is dropped.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use]
    pub fn start(client: &Client, path: impl Into<String>) -> CachedTree {
        CachedTree(Cache::start(client, path.into(), WatchKind::Recursive, |_, _| true))
    }

    /// Returns a znode by its path.
    #[must_use]
    pub fn get(&self, path: &str) -> Option<Arc<CachedZnode>> {
        self.0.get(path)
    }

    /// Returns all znodes as of one zxid, sorted by the bytes of their paths.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<CachedZnode>> {
        self.0.all()
    }
}
