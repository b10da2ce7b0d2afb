//! `LockingQueue`: a queue whose entries return if their worker fails.

use std::collections::HashSet;

use bytes::Bytes;
use tokio::runtime::Handle;

use super::changes::wait_for_event;
use super::names::Guid;
use super::paths::join_path;
use super::queue::{Entry, Queue};
use super::retry::{Retry, retry};
use super::znodes::{delete_version, ensure_directory, list_names, settle_earlier_writes};
use crate::session::SessionHandle;
use crate::{Child, CreateMode, Data, Error, EventKind, MultiReply, MultiResult, Reason, Session, WatchKind};

/// A priority queue whose entries are taken, and then completed or returned (kazoo's `LockingQueue`). When the session
/// of a worker ends, its entry returns to the queue. Below the queue's path, `entries` has the entries, and `taken` the
/// claims of the workers.
///
/// Each entry is completed once: [`Taken::complete`] succeeds for one worker, and only if no other worker has taken the
/// entry meanwhile. The work itself may run more than once if sessions end. So protect its other effects with
/// [`Taken::token`], or make them idempotent.
/// ```no_run
/// # async fn example(session: quorate_client::Session) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::LockingQueue;
///
/// let jobs = LockingQueue::new(&session, "/queues/jobs");
/// jobs.put("paint the fence").await?;
/// let job = jobs.take().await?;
/// println!("working on {:?}", job.data());
/// job.complete().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct LockingQueue {
    session: SessionHandle,
    entries: Queue,
    taken: String,
}

/// A taken entry. Dropping this returns the entry to the queue.
#[must_use = "the entry returns to the queue when this is dropped"]
#[derive(Debug)]
pub struct Taken {
    claim: EntryClaim,
    entry: String,
    data: Bytes,
    token: u64,
}

/// The znode by which a worker claims an entry. While the worker tries to create the znode, it may not exist yet, or
/// another worker may have created it. Dropping this deletes the znode if it belongs to this worker.
#[derive(Debug)]
struct EntryClaim {
    session: SessionHandle,
    path: String,
    /// Data of the znode, which identifies its worker.
    guid: Guid,
    /// Whether this worker may have a znode to delete.
    may_have_znode: bool,
    runtime: Handle,
}

impl LockingQueue {
    /// Creates a queue at a path, for a session.
    #[must_use]
    pub fn new(session: &Session, path: impl Into<String>) -> LockingQueue {
        let path = path.into();
        let entries = Queue::new(session, join_path(&path, "entries"));
        LockingQueue { session: session.handle(), entries, taken: join_path(&path, "taken") }
    }

    /// Adds an entry with priority 100.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put(&self, data: impl Into<Data>) -> Result<(), Error> {
        self.entries.put(data).await
    }

    /// Adds an entry with a priority, at most 999. Entries with the smallest priority are taken first.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put_with_priority(&self, data: impl Into<Data>, priority: u16) -> Result<(), Error> {
        self.entries.put_with_priority(data, priority).await
    }

    /// Waits for an entry and takes the first one. If the future is dropped, no entry is taken.
    ///
    /// # Errors
    /// See [`Error`]. Fails when the session is lost, and with [`Reason::NoAuth`] if the first entry is not readable.
    pub async fn take(&self) -> Result<Taken, Error> {
        self.session.while_alive(self.take_first()).await
    }

    async fn take_first(&self) -> Result<Taken, Error> {
        let client = &self.session.client;
        loop {
            // If no entry is free, the watch below reports all changes after this zxid.
            let since = retry(|| client.sync().send()).await?.zxid;
            let taken: HashSet<String> = list_names(client, &self.taken).await?.into_iter().collect();
            let mut after = String::new();
            loop {
                let page = match self.entries.page(&after).await {
                    Ok(page) => page,
                    Err(error) if error.reason() == Reason::NoNode => break,
                    Err(error) => return Err(error),
                };
                for entry in page.children.iter().filter(|entry| !taken.contains(&entry.name)) {
                    if let Some(taken) = self.try_take(entry).await? {
                        return Ok(taken);
                    }
                }
                match page.children.last() {
                    Some(last) if page.more => after.clone_from(&last.name),
                    Some(_) | None => break,
                }
            }
            let deleted_claims =
                client.watch(&self.taken).kind(WatchKind::Children).from(since, None).exclude(EventKind::Created);
            wait_for_event(client, &[self.entries.watch_new_entries(since), deleted_claims]).await?;
        }
    }

    /// Takes an entry, unless another worker has taken it.
    async fn try_take(&self, child: &Child) -> Result<Option<Taken>, Error> {
        let client = &self.session.client;
        let Entry { path: entry, mzxid, data } = self.entries.entry(child)?;
        let guid = Guid::new(self.session.session_id);
        let path = join_path(&self.taken, &child.name);
        let claim_data = guid.as_str().to_owned();
        let mut claim =
            EntryClaim { session: self.session.clone(), path, guid, may_have_znode: true, runtime: Handle::current() };
        let create = client.create(&claim.path, claim_data).mode(CreateMode::Ephemeral);
        let multi = client.multi().add(client.check(&entry).mzxid(mzxid)).add(create);
        let mut retries = Retry::default();
        loop {
            let error = match multi.clone().send().await.and_then(MultiReply::into_result) {
                Ok(results) => {
                    let created = results.into_iter().find_map(|result| match result {
                        MultiResult::Created(created) => Some(created.stat.czxid),
                        _ => None,
                    });
                    let token = created.ok_or_else(Error::unexpected_reply)?;
                    return Ok(Some(Taken { claim, entry, data, token }));
                }
                Err(error) => error,
            };
            if error.maybe_applied()
                && let Some(token) = find_claim(&claim.session, &claim.path, &claim.guid).await?
            {
                return Ok(Some(Taken { claim, entry, data, token }));
            }
            let failure = match error.reason() {
                // Another worker has claimed or completed the entry.
                Reason::NodeExists | Reason::NoNode | Reason::BadVersion => {
                    claim.may_have_znode = false;
                    return Ok(None);
                }
                Reason::NoParent => ensure_directory(client, &self.taken).await.err(),
                _ => retries.wait_if_retryable(error).await.err(),
            };
            if let Some(error) = failure {
                claim.may_have_znode = false;
                return Err(error);
            }
        }
    }
}

impl Taken {
    /// Data of the entry.
    #[must_use]
    pub fn data(&self) -> &Bytes {
        &self.data
    }

    /// Fencing token: greater than those of all previous workers of this entry.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.token
    }

    /// Deletes the entry from the queue.
    ///
    /// # Errors
    /// [`Reason::NoNode`] or [`Reason::BadVersion`] if this worker lost the entry with its session, so that another
    /// worker may have taken it; see also [`Error`].
    pub async fn complete(mut self) -> Result<(), Error> {
        let client = &self.claim.session.client;
        let claim_check = client.check(&self.claim.path).mzxid(self.token);
        let multi =
            client.multi().add(claim_check).add(client.delete(&self.entry)).add(client.delete(&self.claim.path));
        let mut retries = Retry::default();
        loop {
            match multi.clone().send().await.and_then(MultiReply::into_result) {
                Ok(_) => {
                    self.claim.may_have_znode = false;
                    return Ok(());
                }
                Err(error) if error.maybe_applied() => return Err(error),
                Err(error) => retries.wait_if_retryable(error).await?,
            }
        }
    }

    /// Returns the entry to the queue: when this returns, other workers can take it. Dropping the [`Taken`] does the
    /// same in the background.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn give_back(mut self) -> Result<(), Error> {
        delete_version(&self.claim.session.client, &self.claim.path, self.token).await?;
        self.claim.may_have_znode = false;
        Ok(())
    }
}

impl Drop for EntryClaim {
    fn drop(&mut self) {
        if !self.may_have_znode || self.session.has_ended() {
            return;
        }
        let session = self.session.clone();
        let path = self.path.clone();
        let guid = self.guid.clone();
        self.runtime.spawn(async move {
            let mut retries = Retry::default();
            while let Err(error) = delete_claim(&session, &path, &guid).await {
                if session.has_ended() {
                    return;
                }
                // Retry until the deletion succeeds: other workers cannot take the entry before.
                retries.wait(&error).await;
            }
        });
    }
}

async fn delete_claim(session: &SessionHandle, path: &str, guid: &Guid) -> Result<(), Error> {
    match find_claim(session, path, guid).await? {
        Some(mzxid) => delete_version(&session.client, path, mzxid).await,
        None => Ok(()),
    }
}

/// Waits until the outcome of all writes in flight is final. Then returns the mzxid of the claim, if it exists and has
/// this guid.
async fn find_claim(session: &SessionHandle, path: &str, guid: &Guid) -> Result<Option<u64>, Error> {
    settle_earlier_writes(&session.client, &format!("{path}-{}", guid.as_str())).await?;
    match retry(|| session.client.get(path).send()).await {
        Ok(znode) => Ok((znode.data.as_deref() == Some(guid.as_str().as_bytes())).then_some(znode.stat.mzxid)),
        Err(error) if error.reason() == Reason::NoNode => Ok(None),
        Err(error) => Err(error),
    }
}
