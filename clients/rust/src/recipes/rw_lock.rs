//! `RwLock`: a fair distributed read-write lock.

use super::guard::Guard;
use super::names::{ContenderKind, ContenderName, LockMode};
use super::wait_queue::{Contender, Standing, WaitQueue};
use crate::{Data, Error, Session};

/// A fair read-write lock among all sessions that use the same path: many readers or one writer. Readers wait for all
/// earlier writers, so writers do not starve.
///
/// The lock is not reentrant, and a reader that requests the write lock deadlocks. Its guarantees are those of
/// [`super::Lock`]. [Fencing tokens](Guard::token) increase from writer to writer.
///
/// Curator's `InterProcessReadWriteLock`, or kazoo's `ReadLock` and `WriteLock`, on the same path use the same queue.
/// But Curator ignores kazoo's locks, so never use both on the same path. kazoo recognizes the znodes of this library
/// only with `extra_lock_patterns`: `["__WRIT__"]` for a `ReadLock`, `["__WRIT__", "__READ__"]` for a `WriteLock`. A
/// reader watches the last writer before it, a writer the last contender before it.
/// ```no_run
/// # async fn example(session: quorate_client::Session) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::RwLock;
///
/// let lock = RwLock::new(&session, "/locks/catalogue");
/// let reading = lock.read().await?;
/// reading.release().await?;
/// let writing = lock.write().await?;
/// writing.release().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct RwLock {
    queue: WaitQueue,
    data: Data,
}

impl RwLock {
    /// Creates a lock at a path, for a session.
    #[must_use]
    pub fn new(session: &Session, path: impl Into<String>) -> RwLock {
        RwLock { queue: WaitQueue::new(session, path.into()), data: Data::null() }
    }

    /// Sets the data of the contender's znode, which others can read. Default: null.
    #[must_use]
    pub fn data(mut self, data: impl Into<Data>) -> RwLock {
        self.data = data.into();
        self
    }

    /// Waits for a read lock, behind all earlier writers. Dropping the future leaves the queue.
    ///
    /// # Errors
    /// See [`Error`]. Fails when the session is lost.
    pub async fn read(&self) -> Result<Guard, Error> {
        self.queue.warn_if_held(true);
        let (contender, entry) = Contender::join(&self.queue, ContenderKind::Read, &self.data).await?;
        contender.wait_for_turn(last_writer).await?;
        Ok(Guard::of_lock(contender, entry, true))
    }

    /// Acquires a read lock if no writer holds the lock or waits for it.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn try_read(&self) -> Result<Option<Guard>, Error> {
        let (contender, entry) = Contender::join(&self.queue, ContenderKind::Read, &self.data).await?;
        Ok(contender.leave_if_blocked(last_writer).await?.map(|holder| Guard::of_lock(holder, entry, true)))
    }

    /// Waits for the write lock, behind all earlier contenders. Dropping the future leaves the queue.
    ///
    /// # Errors
    /// See [`Error`]. Fails when the session is lost.
    pub async fn write(&self) -> Result<Guard, Error> {
        self.queue.warn_if_held(false);
        let (contender, entry) = Contender::join(&self.queue, ContenderKind::Write, &self.data).await?;
        contender.wait_for_turn(|before| before.last()).await?;
        Ok(Guard::of_lock(contender, entry, false))
    }

    /// Lists the holders and the waiting contenders, in their order.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn contenders(&self) -> Result<Vec<Standing>, Error> {
        self.queue.contenders().await
    }
}

fn last_writer(before: &[ContenderName]) -> Option<&ContenderName> {
    before.iter().rev().find(|contender| contender.mode == LockMode::Exclusive)
}
