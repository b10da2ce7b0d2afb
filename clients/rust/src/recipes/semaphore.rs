//! `Semaphore`: a fair distributed semaphore.

use super::changes::wait_for_children;
use super::guard::Guard;
use super::lock::Lock;
use super::names::{ContenderKind, split_number};
use super::paths::join_path;
use super::wait_queue::{Contender, WaitQueue};
use super::znodes::list_names;
use crate::{Data, Error, Reason, Session};

/// A limited number of permits for all sessions that use the same path, granted in the order of the requests.
///
/// Live sessions together hold at most `permits` permits, if all sessions use the same number.
///
/// [Fencing tokens](Guard::token) are unique and increase. But the tokens of all holders are valid at the same time, so
/// a resource cannot reject smaller tokens: use [`super::Fence::check`], or a [`Lock`].
///
/// Uses the znodes of Curator's `InterProcessSemaphoreV2`: `leases` has one znode for each permit that is held, and
/// `locks` the queue. Only the first session of the queue watches `leases`, so a released permit wakes one session.
/// ```no_run
/// # async fn example(session: quorate_client::Session) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::Semaphore;
///
/// let downloads = Semaphore::new(&session, "/semaphores/downloads", 3);
/// let permit = downloads.acquire().await?;
/// permit.release().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Semaphore {
    lock: Lock,
    leases: WaitQueue,
    permits: usize,
    data: Data,
}

impl Semaphore {
    /// Creates a semaphore at a path, for a session.
    #[must_use]
    pub fn new(session: &Session, path: impl Into<String>, permits: usize) -> Semaphore {
        let path = path.into();
        let lock = Lock::new(session, join_path(&path, "locks"));
        Semaphore { lock, leases: WaitQueue::new(session, join_path(&path, "leases")), permits, data: Data::null() }
    }

    /// Sets the data of the holder's znode, which others can read. Default: null.
    #[must_use]
    pub fn data(mut self, data: impl Into<Data>) -> Semaphore {
        self.data = data.into();
        self
    }

    /// Waits for a permit. Dropping the future leaves the queue.
    ///
    /// # Errors
    /// See [`Error`]. Fails when the session is lost.
    pub async fn acquire(&self) -> Result<Guard, Error> {
        let lock_guard = self.lock.acquire().await?;
        let WaitQueue { session, directory } = &self.leases;
        let (contender, entry) = Contender::join(&self.leases, ContenderKind::Lease, &self.data).await?;
        // The lock keeps other waiters from adding leases, so this wait ends when enough holders have left.
        let has_permit = wait_for_children(&session.client, directory, |leases| {
            if !leases.contains_key(&entry.path) {
                return Some(Err(Error::new(Reason::NoNode, "the permit's znode was deleted")));
            }
            (leases.len() <= self.permits).then_some(Ok(()))
        });
        session.while_alive(async { has_permit.await? }).await?;
        drop(lock_guard);
        Ok(Guard::new(contender, entry))
    }

    /// Acquires a permit if one is free. It may overtake a waiting session that has not yet noticed the free permit.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn try_acquire(&self) -> Result<Option<Guard>, Error> {
        // The lock may be busy although permits are free. The limit holds without it: each later lease counts this one.
        let WaitQueue { session, directory } = &self.leases;
        let (contender, entry) = Contender::join(&self.leases, ContenderKind::Lease, &self.data).await?;
        let leases = session.while_alive(list_names(&session.client, directory)).await?;
        let number = |name: &str| split_number(name).map(|(_, number)| number);
        if leases.iter().filter(|lease| number(lease) < number(&entry.path)).count() < self.permits {
            return Ok(Some(Guard::new(contender, entry)));
        }
        contender.leave().await.map(|_| None)
    }
}
