//! `Salt`: distinguishes the log's own batches from bytes that a client has stored.

/// A random number that is kept secret in the data directory.
///
/// After a torn batch, recovery searches the following bytes for a later batch, and so reads data that clients have
/// stored. If a client could forge the header of a batch, the forged header would prove a loss that never happened, and
/// the server would refuse to start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Salt(pub u64);

impl Salt {
    /// The mark in the headers of a segment's batches, which differs for every segment.
    pub(crate) fn mark(self, segment_id: u64) -> Mark {
        Mark(self.0 ^ segment_id)
    }

    /// The salt of a log in which this segment has this mark.
    pub(crate) fn of(mark: Mark, segment_id: u64) -> Salt {
        Salt(mark.0 ^ segment_id)
    }
}

/// See [`Salt::mark`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Mark(pub(crate) u64);
