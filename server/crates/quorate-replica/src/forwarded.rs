//! `Forwarded`: requests that were sent to the leader, and that it has not answered: writes, and requests for the
//! ownership of a session. A request counts even after its client has gone, because it is still under way.

use alloc::vec::Vec;

use quorate_types::{OutboxId, Tag};

use crate::Map;

#[derive(Debug)]
pub(crate) struct Forwarded {
    /// With the bytes of their messages; 0 for requests whose size no client decides.
    requests: Map<(OutboxId, Tag), usize>,
    bytes: usize,
}

impl Forwarded {
    pub(crate) fn new(seed: u64) -> Forwarded {
        Forwarded { requests: Map::with_hasher(foldhash::fast::FixedState::with_seed(seed)), bytes: 0 }
    }

    pub(crate) fn insert(&mut self, request: (OutboxId, Tag), bytes: usize) {
        self.bytes += bytes;
        self.bytes -= self.requests.insert(request, bytes).unwrap_or(0);
    }

    pub(crate) fn remove(&mut self, request: &(OutboxId, Tag)) -> Option<usize> {
        let bytes = self.requests.remove(request)?;
        self.bytes -= bytes;
        Some(bytes)
    }

    pub(crate) fn take(&mut self) -> Vec<(OutboxId, Tag)> {
        self.bytes = 0;
        self.requests.drain().map(|(request, _)| request).collect()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }
}
