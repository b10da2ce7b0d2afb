//! `Hold`: the znodes by which this program holds a lock.

use std::num::NonZeroUsize;

use futures_util::future::select_all;
use quorate_client::recipes::{Fence, Guard, Lock, RwLock, Semaphore};
use quorate_client::{Error, Session};

/// How many may hold a lock at once.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sharing {
    /// Leadership is such a lock, too, as in Curator's `LeaderSelector`.
    Exclusive,
    Shared,
    /// A shared lock and a permit. The permit alone would let an exclusive holder of the path run at the same time.
    Limited(NonZeroUsize),
}

pub(crate) struct Hold {
    lock: Guard,
    permit: Option<Guard>,
}

impl Hold {
    /// Returns `None` if the lock is not free, unless it `waits`.
    pub(super) async fn acquire(
        session: &Session,
        path: &str,
        data: String,
        sharing: Sharing,
        waits: bool,
    ) -> Result<Option<Hold>, Error> {
        let exclusive = Lock::new(session, path).data(data.clone());
        let shared = RwLock::new(session, path).data(data.clone());
        let lock = match (sharing == Sharing::Exclusive, waits) {
            (true, true) => Some(exclusive.acquire().await?),
            (true, false) => exclusive.try_acquire().await?,
            (false, true) => Some(shared.read().await?),
            (false, false) => shared.try_read().await?,
        };
        let Some(lock) = lock else { return Ok(None) };
        let Sharing::Limited(limit) = sharing else { return Ok(Some(Hold { lock, permit: None })) };
        let semaphore = Semaphore::new(session, path, limit.get()).data(data);
        let permit = if waits { Some(lock.run(semaphore.acquire()).await??) } else { semaphore.try_acquire().await? };
        Ok(permit.is_some().then_some(Hold { lock, permit }))
    }

    fn guards(&self) -> impl Iterator<Item = &Guard> {
        self.permit.iter().chain([&self.lock])
    }

    pub(super) fn fence(&self) -> Fence {
        self.permit.as_ref().unwrap_or(&self.lock).fence()
    }

    pub(super) fn is_held(&self) -> bool {
        self.guards().all(Guard::is_held)
    }

    pub(super) async fn lost(&self) -> Error {
        let losses = select_all(self.guards().map(|guard| Box::pin(guard.lost())));
        losses.await.0
    }
}
