//! `Guard`: a lock, permit or leadership that a session holds.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, Semaphore, watch};

use super::changes::wait_until_gone;
use super::fence::Fence;
use super::retry::{Retry, retry_without_route};
use super::wait_queue::{Contender, QueueEntry};
use crate::session::SessionHandle;
use crate::session::held_locks::HeldLock;
use crate::{Error, Reason};

/// Time after which a guard begins to watch its znode. Many are released sooner, and need no watch.
const WATCH_DELAY: Duration = Duration::from_millis(20);

/// Streams are limited, so only this many guards of a process watch their znodes unasked. The others rely on the
/// roll call of their session.
static WATCHES: Semaphore = Semaphore::const_new(32);

/// A held lock, permit or leadership. [`Guard::release`] releases it, and so does dropping the guard.
///
/// The guard is **lost** when the session ends, when the ensemble was not reached for the session's timeout, or when
/// the guard's znode is deleted. Then another session may hold the same lock. [`Guard::is_held`], [`Guard::lost`] and
/// [`Guard::run`] measure the timeout with this process's clock. On Linux and macOS it includes the time during which
/// the machine is suspended, and the loss is reported within 100 ms after a resume. But if a process is suspended right
/// after a check, it does not notice the loss in time. So exclusive work needs more than the guard:
///
/// - for znodes, [`Fence::check`] in the same multi;
/// - for other resources, [`Guard::token`], sent with each change, so that the resource can reject tokens that are
///   smaller than the largest so far.
#[must_use = "the guard is released when it is dropped"]
#[derive(Debug)]
pub struct Guard {
    contender: Contender,
    entry: QueueEntry,
    /// Why the znode is not being watched.
    failure: watch::Receiver<Option<Error>>,
    /// Notified when the owner waits for the loss.
    interest: Arc<Notify>,
    /// `None` for a permit or a latch.
    held_lock: Option<HeldLock>,
}

impl Guard {
    pub(super) fn new(contender: Contender, entry: QueueEntry) -> Guard {
        let session = contender.queue.session.clone();
        let path = entry.path.clone();
        let (sender, failure) = watch::channel(None);
        let guard = Guard { contender, entry, failure, interest: Arc::default(), held_lock: None };
        let interest = Arc::clone(&guard.interest);
        tokio::spawn(async move {
            tokio::select! {
                () = sender.closed() => {}
                () = watch_znode(&session, &path, &interest, &sender) => {}
            }
        });
        guard
    }

    /// Returns the guard of a lock.
    pub(super) fn of_lock(contender: Contender, entry: QueueEntry, is_shared: bool) -> Guard {
        let held_lock = contender.queue.session.held_locks.add(&contender.queue.directory, is_shared);
        let mut guard = Guard::new(contender, entry);
        guard.held_lock = Some(held_lock);
        guard
    }

    /// Fencing token: see [`Fence::token`].
    #[must_use]
    pub fn token(&self) -> u64 {
        self.entry.czxid
    }

    /// Returns the token and the precondition for changes that need this guard.
    #[must_use]
    pub fn fence(&self) -> Fence {
        Fence::new(self.contender.queue.session.client.clone(), self.entry.path.clone(), self.entry.czxid)
    }

    /// Whether the session is known to be alive now, and the guard's znode has not been seen to go. Never waits.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.ensure_held().is_ok()
    }

    pub(super) fn ensure_held(&self) -> Result<(), Error> {
        self.contender.queue.session.ensure_alive()?;
        self.failure.borrow().clone().filter(is_loss).map_or(Ok(()), Err)
    }

    /// Returns when the guard is lost, with the reason.
    pub async fn lost(&self) -> Error {
        self.interest.notify_one();
        let mut failure = self.failure.clone();
        tokio::select! {
            biased;
            error = self.contender.queue.session.lost() => error,
            Some(error) = async { failure.wait_for(Option::is_some).await.ok()?.clone() } => error,
        }
    }

    /// Runs `work` while the guard is held. Drops the unfinished work when the guard is lost.
    ///
    /// # Errors
    /// The reason of the loss.
    pub async fn run<F: Future>(&self, work: F) -> Result<F::Output, Error> {
        tokio::select! {
            biased;
            error = self.lost() => Err(error),
            done = work => Ok(done),
        }
    }

    /// Releases the lock, permit or leadership: when this returns, other sessions can acquire it. Dropping the guard
    /// does the same in the background.
    ///
    /// # Errors
    /// See [`Error`]. If the session has ended, the guard was lost with it. If the ensemble rejects the release, for
    /// example because of a full disk, the release is retried in the background until it succeeds.
    pub async fn release(self) -> Result<(), Error> {
        self.contender.leave().await.map(|_| ())
    }
}

/// A holder that may not see its znode cannot count on it.
fn is_loss(error: &Error) -> bool {
    matches!(error.reason(), Reason::NoNode | Reason::NoAuth)
}

fn deleted() -> Error {
    Error::new(Reason::NoNode, "the guard's znode was deleted")
}

/// Returns the loss, if a read shows it.
async fn look(session: &SessionHandle, path: &str) -> Option<Error> {
    match session.client.exists(path).await {
        Ok(found) => found.stat.is_none().then(deleted),
        Err(error) => Some(error).filter(is_loss),
    }
}

/// Returns when the znode is gone. A proxy or a quota may refuse watches alone, while the session lives on.
async fn watch_or_look(session: &SessionHandle, path: &str) -> Result<(), Error> {
    match wait_until_gone(&session.client, path).await {
        Err(error) if matches!(error.reason(), Reason::Unimplemented | Reason::QuotaExceeded) => {
            Err(look(session, path).await.unwrap_or(error))
        }
        watched => watched,
    }
}

async fn watch_znode(session: &SessionHandle, path: &str, interest: &Notify, failure: &watch::Sender<Option<Error>>) {
    tokio::time::sleep(WATCH_DELAY).await;
    let permit = WATCHES.try_acquire();
    while permit.is_err() {
        tokio::select! {
            () = interest.notified() => break,
            () = session.roll_call.missed(&session.client, path) => {}
        }
        if let Some(loss) = look(session, path).await {
            failure.send_replace(Some(loss));
            return;
        }
    }
    let mut retries = Retry::default();
    loop {
        let error = retry_without_route(|| watch_or_look(session, path)).await.err().unwrap_or_else(deleted);
        failure.send_replace(Some(error.clone()));
        if is_loss(&error) || session.has_ended() {
            return;
        }
        retries.wait(&error).await;
        failure.send_replace(None);
    }
}
