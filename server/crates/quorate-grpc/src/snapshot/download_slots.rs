//! `DownloadSlots`: limits the backups that a server streams at a time.
//!
//! A client may pause its download for as long as it likes, for example to wait for a passphrase. But it holds a slot,
//! and an open file, whose space the disk does not get back even if the snapshot is purged. So a download that has
//! paused for the read timeout is evicted when one of the two is needed. Its client gets the reason when it reads on.

use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_sync::Mutex;
use quorate_types::{Code, Error};
use tokio::time::Instant;

/// Maximum concurrent downloads. Each keeps a file open and reads the disk until its client has everything.
const DOWNLOADS_MAX: usize = 4;

/// `F` is the open file.
pub(super) struct DownloadSlots<F> {
    slots: Mutex<Vec<Weak<Slot<F>>>>,
    read_timeout: Duration,
}

/// Is free again when it is dropped or evicted.
pub(super) struct Slot<F> {
    state: Mutex<State<F>>,
    read_timeout: Duration,
}

enum State<F> {
    /// The server opens or reads the file.
    Busy,
    /// The client has to take what was read last.
    Waiting {
        file: F,
        since: Instant,
    },
    Evicted(Need),
}

/// Why a download is evicted.
#[derive(Clone, Copy, Debug)]
pub(super) enum Need {
    Slot,
    DiskSpace,
}

impl<F> DownloadSlots<F> {
    pub(super) fn new(read_timeout: Duration) -> DownloadSlots<F> {
        DownloadSlots { slots: Mutex::default(), read_timeout }
    }

    /// Returns a free slot, or else that of the download that has paused longest.
    ///
    /// # Errors
    /// [`Code::Throttled`] if all downloads have moved within the read timeout.
    pub(super) fn acquire(&self) -> Result<Arc<Slot<F>>, Error> {
        let mut slots = self.slots.lock();
        let mut taken: Vec<_> = slots.iter().filter_map(Weak::upgrade).filter(|slot| !slot.is_evicted()).collect();
        if taken.len() >= DOWNLOADS_MAX {
            taken.sort_by_cached_key(|slot| slot.pause());
            if !taken.pop().is_some_and(|slowest| slowest.evict_if_paused(Need::Slot)) {
                let detail = format!("{DOWNLOADS_MAX} clients are already downloading a snapshot; try again later");
                return Err(Error::new(Code::Throttled, detail));
            }
        }
        let slot = Arc::new(Slot { state: Mutex::new(State::Busy), read_timeout: self.read_timeout });
        *slots = taken.iter().chain([&slot]).map(Arc::downgrade).collect();
        Ok(slot)
    }
}

impl<F> Slot<F> {
    /// Keeps the file while the client takes what was read from it.
    pub(super) fn park(&self, file: F) {
        *self.state.lock() = State::Waiting { file, since: Instant::now() };
    }

    /// Takes the parked file, to read more of it.
    ///
    /// # Errors
    /// [`Code::Lagged`] if the download was evicted.
    pub(super) fn resume(&self) -> Result<F, Error> {
        let mut state = self.state.lock();
        match std::mem::replace(&mut *state, State::Busy) {
            State::Waiting { file, .. } => Ok(file),
            State::Evicted(need) => {
                *state = State::Evicted(need);
                Err(Error::new(Code::Lagged, need.explanation()))
            }
            State::Busy => unreachable!("a download parks its file after each read"),
        }
    }

    /// Closes the file if the client has paused for the read timeout. Returns whether it has done so.
    pub(super) fn evict_if_paused(&self, need: Need) -> bool {
        let mut state = self.state.lock();
        let is_paused = matches!(&*state, State::Waiting { since, .. } if since.elapsed() >= self.read_timeout);
        if is_paused {
            *state = State::Evicted(need);
            tracing::info!(needed = ?need, "backup ended: its client has paused, and the server needs what it holds");
        }
        is_paused
    }

    pub(super) fn is_evicted(&self) -> bool {
        matches!(*self.state.lock(), State::Evicted(_))
    }

    fn pause(&self) -> Duration {
        match &*self.state.lock() {
            State::Waiting { since, .. } => since.elapsed(),
            State::Busy | State::Evicted(_) => Duration::ZERO,
        }
    }
}

impl Need {
    fn explanation(self) -> &'static str {
        match self {
            Need::Slot => {
                "the download paused for read_timeout_ms, and the server needed its slot for another backup; take \
                 the backup again"
            }
            Need::DiskSpace => {
                "the download paused for read_timeout_ms, and the server needed the disk space of its snapshot; take \
                 the backup again"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const READ_TIMEOUT: Duration = Duration::from_secs(30);

    #[tokio::test(start_paused = true)]
    async fn only_the_longest_pause_above_the_timeout_gives_up_its_slot_and_its_file() {
        let slots = DownloadSlots::new(READ_TIMEOUT);
        let file = Arc::new(());
        let downloads: Vec<_> = (0..DOWNLOADS_MAX).map(|_| slots.acquire().unwrap()).collect();
        // The first download waits for the server, however long that takes.
        for download in downloads[1..].iter().rev() {
            download.park(Arc::clone(&file));
            advance(Duration::from_secs(1)).await;
        }
        assert_eq!(slots.acquire().err().unwrap().code(), Code::Throttled);

        advance(100 * READ_TIMEOUT).await;
        assert_eq!(Arc::strong_count(&file), 4);
        let newcomer = slots.acquire().unwrap();
        assert_eq!(Arc::strong_count(&file), 3);
        assert!(downloads[3].resume().unwrap_err().to_string().contains("another backup"));
        assert!(downloads[1].resume().is_ok() && downloads[2].resume().is_ok());
        assert!(slots.acquire().is_err());

        drop(newcomer);
        assert!(slots.acquire().is_ok());
    }
}
