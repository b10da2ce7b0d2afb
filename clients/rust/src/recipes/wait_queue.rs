//! `WaitQueue` and `Contender`: the queue behind locks, elections and semaphores.
//!
//! Each contender is an ephemeral sequential znode in a directory. It waits only for the nearest of the earlier znodes
//! that block it.
//!
//! Invariant: a contender's znode is deleted soon after its `Contender` is dropped, even if the reply to the creation
//! of the znode was lost, and no matter at which await the future was dropped. At the latest it is deleted with the
//! session.

use std::sync::Arc;

use bytes::Bytes;
use tokio::runtime::Handle;

use super::changes::wait_until_gone;
use super::names::{ContenderKind, ContenderName, Guid};
use super::paths::join_path;
use super::retry::{Retry, retry, retry_without_route};
use super::znodes::{delete, ensure_directory, list_all_pages, list_names, list_with_data, settle_earlier_writes};
use crate::core::backoff::Backoff;
use crate::session::SessionHandle;
use crate::{CreateMode, Data, Error, Reason, Session};

/// The directory of a queue, and the session that uses it.
#[derive(Clone, Debug)]
pub(super) struct WaitQueue {
    pub(super) session: SessionHandle,
    pub(super) directory: Arc<str>,
}

/// A contender in the queue of a lock or election. See [`super::Lock::contenders`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standing {
    /// Path of the contender's znode.
    pub path: String,
    /// Sequence number. The contender with the smallest number is served first.
    pub number: u64,
    /// Data of the contender's znode.
    pub data: Option<Bytes>,
}

impl WaitQueue {
    pub(super) fn new(session: &Session, directory: String) -> WaitQueue {
        WaitQueue { session: session.handle(), directory: directory.into() }
    }

    pub(super) fn warn_if_held(&self, is_shared: bool) {
        self.session.held_locks.warn_if_blocking(&self.directory, is_shared);
    }

    /// Lists contenders in their order: at least the one at `path`, and the nearest one that blocks it.
    async fn names_up_to(&self, path: &str) -> Result<Vec<ContenderName>, Error> {
        let own = path.rsplit('/').next().unwrap_or(path);
        let children = list_all_pages(self.session.client.children(&*self.directory).for_contender(own)).await?;
        let mut names: Vec<ContenderName> =
            children.iter().filter_map(|child| ContenderName::parse(&child.name)).collect();
        names.sort_unstable_by_key(|name| name.number);
        Ok(names)
    }

    /// Lists all contenders with their data, in their order.
    pub(super) async fn contenders(&self) -> Result<Vec<Standing>, Error> {
        let children = list_with_data(&self.session.client, &self.directory).await?;
        let to_contender = |child: crate::Child| {
            let name = ContenderName::parse(&child.name)?;
            Some(Standing { path: join_path(&self.directory, &child.name), number: name.number, data: child.data })
        };
        let mut contenders: Vec<Standing> = children.into_iter().filter_map(to_contender).collect();
        contenders.sort_unstable_by_key(|contender| contender.number);
        Ok(contenders)
    }
}

/// The znode of a contender.
#[derive(Clone, Debug)]
pub(super) struct QueueEntry {
    pub(super) path: String,
    pub(super) czxid: u64,
}

/// A contender that has joined the queue, or is joining it. Dropping this leaves the queue.
#[derive(Debug)]
pub(super) struct Contender {
    pub(super) queue: WaitQueue,
    guid: Guid,
    /// `None` until the reply to the creation arrives. The znode can exist before that.
    entry: Option<QueueEntry>,
    /// Set when there is no znode to delete.
    has_left: bool,
    runtime: Handle,
}

impl Contender {
    /// Joins the end of the queue.
    pub(super) async fn join(
        queue: &WaitQueue,
        kind: ContenderKind,
        data: &Data,
    ) -> Result<(Contender, QueueEntry), Error> {
        let guid = Guid::new(queue.session.session_id);
        let runtime = Handle::current();
        let mut contender = Contender { queue: queue.clone(), guid, entry: None, has_left: false, runtime };
        let entry = queue.session.while_alive(contender.create(kind, data)).await?;
        contender.entry = Some(entry.clone());
        Ok((contender, entry))
    }

    async fn create(&mut self, kind: ContenderKind, data: &Data) -> Result<QueueEntry, Error> {
        let WaitQueue { session, directory } = &self.queue;
        let path = join_path(directory, &self.guid.name(kind));
        let mut failures = 0;
        loop {
            let create = session.client.create(&path, data.clone()).mode(CreateMode::EphemeralSequential);
            let error = match create.send().await {
                Ok(created) => return Ok(QueueEntry { path: created.path, czxid: created.stat.czxid }),
                Err(error) => error,
            };
            if error.maybe_applied() {
                // If the znode exists, another attempt would leave it in the queue, where it would block all others.
                if let Some(path) = find_znodes(session, directory, &self.guid).await?.into_iter().next() {
                    let czxid = retry(|| session.client.get(&path).send()).await?.stat.czxid;
                    return Ok(QueueEntry { path, czxid });
                }
            }
            let failure = match error.reason() {
                Reason::NoNode | Reason::NoParent => ensure_directory(&session.client, directory).await.err(),
                _ if error.is_retryable() => None,
                _ => Some(error),
            };
            if let Some(error) = failure {
                self.has_left = true;
                return Err(error);
            }
            failures += 1;
            tokio::time::sleep(Backoff::RETRY.random_wait(failures)).await;
        }
    }

    /// Waits for this contender's turn. `select_blocker` selects the contender to wait for, from earlier contenders
    /// in their order.
    pub(super) async fn wait_for_turn(
        &self,
        select_blocker: impl Fn(&[ContenderName]) -> Option<&ContenderName>,
    ) -> Result<(), Error> {
        let wait = || async {
            while let Some(path) = self.find_blocker(&select_blocker).await? {
                wait_until_gone(&self.queue.session.client, &path).await?;
            }
            Ok(())
        };
        self.queue.session.while_alive(retry_without_route(wait)).await
    }

    /// Returns the path of the znode that blocks this contender, if any.
    pub(super) async fn find_blocker(
        &self,
        select_blocker: impl Fn(&[ContenderName]) -> Option<&ContenderName>,
    ) -> Result<Option<String>, Error> {
        let contenders = self.queue.names_up_to(self.entry.as_ref().map_or("", |entry| &entry.path)).await?;
        let own_index = contenders.iter().position(|contender| self.guid.owns(&contender.name));
        let Some(own_index) = own_index else {
            return Err(Error::new(Reason::NoNode, "the contender's znode was deleted"));
        };
        Ok(select_blocker(&contenders[..own_index]).map(|contender| join_path(&self.queue.directory, &contender.name)))
    }

    /// Returns this contender if it is its turn now.
    pub(super) async fn leave_if_blocked(
        self,
        select_blocker: impl Fn(&[ContenderName]) -> Option<&ContenderName>,
    ) -> Result<Option<Contender>, Error> {
        match self.queue.session.while_alive(self.find_blocker(select_blocker)).await? {
            None => Ok(Some(self)),
            Some(_) => self.leave().await.map(|_| None),
        }
    }

    /// Leaves the queue. Returns a zxid at which the contender's znode no longer existed.
    pub(super) async fn leave(mut self) -> Result<u64, Error> {
        let zxid = delete_entry(&self.queue.session, &self.queue.directory, &self.guid, self.entry.as_ref()).await;
        // If the session has ended, so has the znode. If another connection has taken over the session, this client
        // cannot delete the znode any more.
        self.has_left = zxid.is_ok() || self.queue.session.has_ended();
        zxid
    }
}

impl Drop for Contender {
    fn drop(&mut self) {
        if self.has_left || self.queue.session.has_ended() {
            return;
        }
        let WaitQueue { session, directory } = self.queue.clone();
        let guid = self.guid.clone();
        let entry = self.entry.take();
        self.runtime.spawn(async move {
            let mut retries = Retry::default();
            while let Err(error) = delete_entry(&session, &directory, &guid, entry.as_ref()).await {
                if session.has_ended() {
                    return;
                }
                // Retry until the deletion succeeds: the znode blocks all later contenders.
                retries.wait(&error).await;
            }
        });
    }
}

async fn delete_entry(
    session: &SessionHandle,
    directory: &str,
    guid: &Guid,
    entry: Option<&QueueEntry>,
) -> Result<u64, Error> {
    let paths = match entry {
        Some(entry) => vec![entry.path.clone()],
        None => find_znodes(session, directory, guid).await?,
    };
    let mut zxid = 0;
    for path in paths {
        zxid = delete(&session.client, &path).await?;
    }
    Ok(zxid)
}

/// Returns the paths of the znodes with a guid, once the outcome of all creations in flight is final.
async fn find_znodes(session: &SessionHandle, directory: &str, guid: &Guid) -> Result<Vec<String>, Error> {
    settle_earlier_writes(&session.client, &join_path(directory, guid.as_str())).await?;
    let children = list_names(&session.client, directory).await?;
    Ok(children.iter().filter(|name| guid.owns(name)).map(|name| join_path(directory, name)).collect())
}
