//! `Pace`: how long a disk takes to make records durable. A leader measures its own disk by the reports of the disk, and
//! those of its learners by their acknowledgements.

/// For how long the duration of a batch says something about a disk that is idle since, in milliseconds.
const MEMORY_MS: u64 = 60_000;

/// Operations that are submitted while others are in progress form the next batch, which begins when those end. So the
/// pace is the time between two results, or since the submission to an idle disk.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pace {
    /// When the batch in progress began; `None` while the disk is idle.
    busy_since_ms: Option<u64>,
    /// The duration of the last batch.
    last_ms: u64,
    /// When the last batch ended.
    ended_ms: u64,
}

impl Pace {
    /// Notes that an operation was submitted.
    pub(crate) fn begin(&mut self, now_ms: u64) {
        self.busy_since_ms.get_or_insert(now_ms);
    }

    /// Notes that operations have completed. `continues`: others are still in progress.
    pub(crate) fn end(&mut self, now_ms: u64, continues: bool) {
        if let Some(since_ms) = self.busy_since_ms {
            (self.last_ms, self.ended_ms) = (now_ms.saturating_sub(since_ms), now_ms);
        }
        self.busy_since_ms = continues.then_some(now_ms);
    }

    /// Notes that the results of the operations in progress are no longer awaited.
    pub(crate) fn cancel(&mut self) {
        self.busy_since_ms = None;
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.busy_since_ms.is_some()
    }

    /// How long the disk has been busy without a result.
    pub(crate) fn busy_ms(&self, now_ms: u64) -> u64 {
        self.busy_since_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms))
    }

    /// The duration of the last batch, or of the one in progress if that already takes longer.
    pub(crate) fn ms(&self, now_ms: u64) -> u64 {
        let is_recent = self.is_busy() || now_ms < self.ended_ms + MEMORY_MS;
        if is_recent { self.last_ms.max(self.busy_ms(now_ms)) } else { 0 }
    }
}
