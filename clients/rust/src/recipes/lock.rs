//! `Lock`: a fair distributed lock.

use super::guard::Guard;
use super::names::ContenderKind;
use super::wait_queue::{Contender, Standing, WaitQueue};
use crate::{Data, Error, Session};

/// A fair lock among all sessions that use the same path: one holder at a time, in the order of their requests.
///
/// No two live sessions hold the lock at the same time. But a holder may not notice in time that its session has ended:
/// see [`Guard`] for the remedy.
///
/// The lock is not reentrant: acquiring it twice is a deadlock. See [`super::ReentrantLock`].
///
/// Curator's `InterProcessMutex` or kazoo's `Lock` on the same path uses the same queue. But Curator ignores kazoo's
/// locks, so never use both on the same path. kazoo recognizes the znodes of this library only with
/// `extra_lock_patterns=["-lock-"]`. Each contender watches only the contender before it. The znode at the path is a
/// container, which is deleted some seconds after the last contender has left.
/// ```no_run
/// # async fn example(session: quorate_client::Session) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::Lock;
///
/// let lock = Lock::new(&session, "/locks/report").data("host-7");
/// let guard = lock.acquire().await?;
/// println!("acquired, with token {}", guard.token());
/// guard.release().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Lock {
    queue: WaitQueue,
    data: Data,
}

impl Lock {
    /// Creates a lock at a path, for a session.
    #[must_use]
    pub fn new(session: &Session, path: impl Into<String>) -> Lock {
        Lock { queue: WaitQueue::new(session, path.into()), data: Data::null() }
    }

    /// Sets the data of the contender's znode, which others can read. Default: null.
    #[must_use]
    pub fn data(mut self, data: impl Into<Data>) -> Lock {
        self.data = data.into();
        self
    }

    /// Waits for the lock. Dropping the future leaves the queue.
    ///
    /// # Errors
    /// See [`Error`]. Fails when the session is lost.
    pub async fn acquire(&self) -> Result<Guard, Error> {
        self.queue.warn_if_held(false);
        let (contender, entry) = Contender::join(&self.queue, ContenderKind::Lock, &self.data).await?;
        contender.wait_for_turn(|before| before.last()).await?;
        Ok(Guard::of_lock(contender, entry, false))
    }

    /// Acquires the lock if no other session holds it or waits for it.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn try_acquire(&self) -> Result<Option<Guard>, Error> {
        let (contender, entry) = Contender::join(&self.queue, ContenderKind::Lock, &self.data).await?;
        Ok(contender.leave_if_blocked(|before| before.last()).await?.map(|holder| Guard::of_lock(holder, entry, false)))
    }

    /// Lists the holder and the waiting contenders, in their order.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn contenders(&self) -> Result<Vec<Standing>, Error> {
        self.queue.contenders().await
    }
}
