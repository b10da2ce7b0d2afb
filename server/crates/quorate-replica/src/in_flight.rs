//! `InFlightWrites`: counts the records that are submitted to the disk, and the bytes that are not durable yet. Clients
//! have to wait while too many bytes are not durable. The records and bytes since the last snapshot determine when the
//! next one is due.

use alloc::collections::VecDeque;

#[derive(Debug, Default)]
pub(crate) struct InFlightWrites {
    /// For each flush of the replica whose disk operations are not durable yet: the token of its last operation, and
    /// the value of `submitted_bytes` then.
    marks: VecDeque<(u64, u64)>,
    /// Since the start, including the records that were replayed then.
    pub(crate) submitted_bytes: u64,
    pub(crate) last_token: u64,
    synced_bytes: u64,
    /// Since the start, including the records that were replayed then.
    pub(crate) submitted_records: u64,
}

impl InFlightWrites {
    pub(crate) fn add(&mut self, token: u64, bytes: usize) {
        self.submitted_bytes += bytes as u64;
        self.submitted_records += 1;
        self.last_token = token;
    }

    /// Adds a mark for the bytes submitted so far: they are durable once the operation with the last token is.
    pub(crate) fn end_flush(&mut self) {
        if self.marks.back().is_none_or(|(token, _)| *token < self.last_token) {
            self.marks.push_back((self.last_token, self.submitted_bytes));
        }
    }

    pub(crate) fn on_synced(&mut self, token: u64) {
        while self.marks.front().is_some_and(|(mark, _)| *mark <= token) {
            if let Some((_, bytes)) = self.marks.pop_front() {
                self.synced_bytes = bytes;
            }
        }
    }

    /// Adds the records that were replayed from the log at start-up. They are durable, and count towards the next
    /// snapshot.
    pub(crate) fn add_replayed(&mut self, records: u64, bytes: u64) {
        self.submitted_records += records;
        self.submitted_bytes += bytes;
        self.synced_bytes += bytes;
    }

    /// Submitted bytes that are not durable yet.
    pub(crate) fn bytes(&self) -> u64 {
        self.submitted_bytes - self.synced_bytes
    }
}
