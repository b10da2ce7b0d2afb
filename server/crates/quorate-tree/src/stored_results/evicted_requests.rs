//! `EvictedRequests`: hashes of the requests whose results were evicted last, so that their retries are refused.
//!
//! A client such as `curl --retry` does not say that an attempt is a retry. Without its result, the retry would seem
//! new, and be applied again. A hash takes a tenth of the memory of a result.
//!
//! The hashes are in neither the digest nor the snapshots. A server knows the evictions of the txns that it has
//! applied.

use alloc::collections::{BTreeSet, VecDeque};

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::ClientKey;

/// A minute of 10,000 evictions a second, in about 13 MB.
pub(crate) const EVICTED_MAX: usize = 600_000;

/// Estimated memory of a hash in both collections.
const HASH_BYTES: usize = 22;

#[derive(Debug, Default)]
pub(super) struct EvictedRequests {
    hashes: BTreeSet<u64>,
    /// The same hashes, oldest first.
    order: VecDeque<u64>,
}

impl EvictedRequests {
    pub(super) fn add(&mut self, key: ClientKey, sequence: u64, operation: u64) {
        if self.order.len() == EVICTED_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.hashes.remove(&oldest);
        }
        let hash = hash_of(key, sequence, operation);
        if self.hashes.insert(hash) {
            self.order.push_back(hash);
        }
    }

    pub(super) fn contains(&self, key: ClientKey, sequence: u64, operation: u64) -> bool {
        !self.hashes.is_empty() && self.hashes.contains(&hash_of(key, sequence, operation))
    }

    pub(super) fn allocated_bytes(&self) -> usize {
        self.order.len() * HASH_BYTES
    }
}

fn hash_of(key: ClientKey, sequence: u64, operation: u64) -> u64 {
    let client = xxh3_64_with_seed(&key.to_bytes(), sequence);
    xxh3_64_with_seed(&operation.to_le_bytes(), client)
}
