//! `Queue`: a distributed priority queue.

use bytes::Bytes;

use super::changes::wait_for_event;
use super::paths::join_path;
use super::retry::{retry, retry_unless_applied};
use super::znodes::{ensure_directory, with_directory};
use crate::{Child, Children, Client, CreateMode, Data, Error, EventKind, Reason, WatchBuilder, WatchKind};

const PRIORITY_DEFAULT: u16 = 100;

/// Maximum priority: the names of entries have three digits for it.
const PRIORITY_MAX: u16 = 999;

/// Number of entries in one read: enough for several workers to find different entries, few enough for a fast read.
const PAGE_LENGTH: u32 = 32;

/// A priority queue: entries with the same priority are taken in the order in which they were added. Clients of kazoo's
/// `Queue` on the same path add and take the same entries.
///
/// Each entry goes to at most one worker. An entry is lost if its worker fails after taking it; where that matters, use
/// [`super::LockingQueue`]. If the client cannot find out whether a put or a take was applied, the call fails with
/// [`Error::maybe_applied`]. If the future of a take is dropped, an entry may be lost.
///
/// Split a queue of more than 100,000 entries: all entries are children of one znode.
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::Queue;
///
/// let jobs = Queue::new(&client, "/queues/jobs");
/// jobs.put("paint the fence").await?;
/// jobs.put_with_priority("put out the fire", 1).await?;
/// assert_eq!(jobs.take().await?.as_ref(), b"put out the fire");
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Queue {
    client: Client,
    path: String,
}

/// An entry that is still in the queue.
pub(super) struct Entry {
    pub(super) path: String,
    pub(super) mzxid: u64,
    pub(super) data: Bytes,
}

impl Queue {
    /// Creates a queue at a path.
    #[must_use]
    pub fn new(client: &Client, path: impl Into<String>) -> Queue {
        Queue { client: client.clone(), path: path.into() }
    }

    /// Adds an entry with priority 100.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put(&self, data: impl Into<Data>) -> Result<(), Error> {
        self.put_with_priority(data, PRIORITY_DEFAULT).await
    }

    /// Adds an entry with a priority, at most 999. Entries with the smallest priority are taken first.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put_with_priority(&self, data: impl Into<Data>, priority: u16) -> Result<(), Error> {
        if priority > PRIORITY_MAX {
            let detail = format!("the priority is {priority}, the maximum is {PRIORITY_MAX}");
            return Err(Error::new(Reason::BadArguments, detail));
        }
        let path = join_path(&self.path, &format!("entry-{priority:03}-"));
        let create = self.client.create(path, data).mode(CreateMode::PersistentSequential);
        loop {
            match retry_unless_applied(|| create.clone().send()).await {
                // After an attempt in doubt, the directory would let that attempt add the entry a second time.
                Err(error) if matches!(error.reason(), Reason::NoParent | Reason::NoNode) && !error.maybe_applied() => {
                    ensure_directory(&self.client, &self.path).await?;
                }
                outcome => return outcome.map(|_| ()),
            }
        }
    }

    /// Waits for an entry and takes the first one.
    ///
    /// # Errors
    /// See [`Error`]. Fails with [`Reason::NoAuth`] if the first entry is not readable.
    pub async fn take(&self) -> Result<Bytes, Error> {
        loop {
            let page = with_directory(&self.client, &self.path, || self.page("")).await?;
            for child in &page.children {
                let Entry { path, mzxid, data } = self.entry(child)?;
                match retry_unless_applied(|| self.client.delete(&path).mzxid(mzxid).send()).await {
                    Ok(_) => return Ok(data),
                    // Another worker has taken the entry. `BadVersion` means that a new entry has the same name: the
                    // numbers begin again after the ensemble has deleted the empty queue. A delayed attempt fails in
                    // the same way, because an mzxid never comes back.
                    Err(error) if matches!(error.reason(), Reason::NoNode | Reason::BadVersion) => {}
                    Err(error) => return Err(error),
                }
            }
            if page.children.is_empty() {
                wait_for_event(&self.client, &[self.watch_new_entries(page.zxid)]).await?;
            }
        }
    }

    /// Returns the number of entries.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn count(&self) -> Result<usize, Error> {
        match retry(|| self.client.exists(&self.path).send()).await {
            Ok(existence) => Ok(existence.stat.map_or(0, |stat| stat.num_children as usize)),
            Err(error) => Err(error),
        }
    }

    /// Returns the first entries after a name. Names sort in the order in which entries are taken.
    pub(super) async fn page(&self, after: &str) -> Result<Children, Error> {
        // The names of entries begin with `entry-`, and sort after `entry`.
        let after = if after.is_empty() { "entry" } else { after };
        let list = self.client.children(&self.path).after(after).limit(PAGE_LENGTH).with_data();
        let mut page = retry(|| list.clone().send()).await?;
        page.children.retain(|child| child.name.starts_with("entry-"));
        Ok(page)
    }

    /// Returns an entry of a page. An entry that is not readable is not taken, since its data would be lost.
    pub(super) fn entry(&self, child: &Child) -> Result<Entry, Error> {
        let path = join_path(&self.path, &child.name);
        match child.stat {
            Some(stat) => Ok(Entry { path, mzxid: stat.mzxid, data: child.data.clone().unwrap_or_default() }),
            None => Err(Error::new(Reason::NoAuth, format!("the ACL of {path} grants no read permission"))),
        }
    }

    /// Returns a watch of entries that were added after a txn.
    pub(super) fn watch_new_entries(&self, zxid: u64) -> WatchBuilder {
        self.client.watch(&self.path).kind(WatchKind::Children).from(zxid, None).exclude(EventKind::Deleted)
    }
}
