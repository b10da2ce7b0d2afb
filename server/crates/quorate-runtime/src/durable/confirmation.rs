//! `Confirmation`: the note in the meta record that the last batch of the log is durable.
//!
//! Recovery takes an invalid last batch for an unfinished write, and drops it, unless something proves that the batch
//! was durable. Under load the next batch is that proof. When none follows, a confirmation is. It is in another file,
//! so it survives damage that takes the whole end of the log. Another thread writes it, so no batch waits for it.

use std::sync::Arc;
use std::time::Duration;

use quorate_storage::{Disk, Log, LogError, MetaFile};
use quorate_sync::Mutex;

/// Time without a batch after which the last one is confirmed. With its own sync, the confirmation is then durable
/// within the 100 ms that `docs/operating/disks.md` promises. More frequent batches cause no further sync.
const CONFIRM_AFTER: Duration = Duration::from_millis(80);

pub struct Confirmation<D: Disk> {
    meta: Arc<Mutex<MetaFile<D>>>,
    generation: u64,
    batch: u64,
}

impl<D: Disk> Confirmation<D> {
    pub(super) fn of(log: &Log<D>, meta: &Arc<Mutex<MetaFile<D>>>) -> Confirmation<D> {
        Confirmation { meta: Arc::clone(meta), generation: log.generation(), batch: log.durable_batch() }
    }

    /// Writes the meta record, unless it is up to date. Returns `false` if the disk is full: the call has to be
    /// repeated later, unless a newer confirmation replaces this one.
    ///
    /// # Errors
    /// The process must end.
    pub fn write(&self) -> Result<bool, LogError> {
        match self.meta.lock().confirm(self.generation, self.batch) {
            Ok(()) => Ok(true),
            Err(error) if error.is_full() => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}

/// The result of [`super::LogWork::next_confirmation`].
pub enum NextConfirmation<D: Disk> {
    /// None before the next batch.
    Nothing,
    /// Ask again after this time.
    After(Duration),
    /// To be written by another thread than that of the log.
    Due(Confirmation<D>),
}

/// Decides when a confirmation is due: once for each batch that no other batch follows in time.
#[derive(Default)]
pub(super) struct ConfirmationTimer {
    /// Generation and sequence of the last batch; `None` at the start, when the recovered log may need a confirmation.
    last_batch: Option<(u64, u64)>,
    due_at: Option<Duration>,
    /// A confirmation is due at once, even under load.
    pub(super) is_requested: bool,
}

impl ConfirmationTimer {
    pub(super) fn next<D: Disk>(
        &mut self,
        log: &Log<D>,
        meta: &Arc<Mutex<MetaFile<D>>>,
        now: Duration,
    ) -> NextConfirmation<D> {
        let last_batch = Some((log.generation(), log.durable_batch()));
        if self.last_batch != last_batch {
            self.last_batch = last_batch;
            self.due_at = Some(now + CONFIRM_AFTER);
        }
        if std::mem::take(&mut self.is_requested) {
            self.due_at = Some(now);
        }
        match self.due_at {
            None => NextConfirmation::Nothing,
            Some(due_at) if now < due_at => NextConfirmation::After(due_at - now),
            Some(_) => {
                self.due_at = None;
                NextConfirmation::Due(Confirmation::of(log, meta))
            }
        }
    }
}
