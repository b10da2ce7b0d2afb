//! `FsyncLatency`: how long a disk takes to make a batch of records durable. A leader measures its own disk by that
//! disk's reports, and the disk of each learner by the learner's acknowledgements.

/// A measurement expires once the disk has been idle for this long. The latency then counts as 0.
const EXPIRY_MS: u64 = 60_000;

/// Operations that are submitted while others are in progress form the next batch, which begins when those end. So the
/// latency is the time between two completions, or from the submission to the completion if the disk was idle.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FsyncLatency {
    /// When the batch in progress began; `None` while the disk is idle.
    busy_since_ms: Option<u64>,
    /// The duration of the last batch.
    last_ms: u64,
    /// When the last batch ended.
    ended_ms: u64,
}

impl FsyncLatency {
    /// Notes that an operation was submitted.
    pub(crate) fn begin(&mut self, now_ms: u64) {
        self.busy_since_ms.get_or_insert(now_ms);
    }

    /// Notes that operations have completed. `continues` says that others are still in progress, which begins a new
    /// batch.
    pub(crate) fn end(&mut self, now_ms: u64, continues: bool) {
        if let Some(since_ms) = self.busy_since_ms {
            self.last_ms = now_ms.saturating_sub(since_ms);
            self.ended_ms = now_ms;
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
        let is_recent = self.is_busy() || now_ms < self.ended_ms + EXPIRY_MS;
        if is_recent { self.last_ms.max(self.busy_ms(now_ms)) } else { 0 }
    }
}
