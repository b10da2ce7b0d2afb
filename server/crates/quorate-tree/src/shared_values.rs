//! `SharedValues`: makes the one copy of each large value, and knows how much of them outlives its znode.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::{ByteCounter, CountedBytes};

/// Memory of a shared value besides its content: the headers through which znodes and readers refer to it.
pub(crate) const SHARING_BYTES: usize = 144;

#[derive(Debug, Default)]
pub(crate) struct SharedValues {
    own: Counters,
    /// Those of replaced states, whose values may still be read.
    inherited: Vec<Counters>,
}

#[derive(Clone, Debug, Default)]
struct Counters {
    allocated: ByteCounter,
    /// The part that a version of a znode has.
    stored: ByteCounter,
}

/// A value as its znode has it.
#[derive(Debug)]
pub(crate) struct StoredValue {
    pub(crate) bytes: Bytes,
    _stored: CountedBytes,
}

struct Allocation {
    content: Box<[u8]>,
    _allocated: CountedBytes,
}

impl AsRef<[u8]> for Allocation {
    fn as_ref(&self) -> &[u8] {
        &self.content
    }
}

impl SharedValues {
    /// Copies the value, which usually is a part of a buffer with many records.
    pub(crate) fn store(&self, value: &[u8]) -> StoredValue {
        let _stored = self.own.stored.count(value.len());
        let allocation = Allocation { content: value.into(), _allocated: self.own.allocated.count(value.len()) };
        StoredValue { bytes: Bytes::from_owner(allocation), _stored }
    }

    pub(crate) fn inherit(&mut self, replaced: &SharedValues) {
        self.inherited.extend(replaced.counters().filter(|it| it.allocated.bytes() > 0).cloned());
    }

    pub(crate) fn outliving_bytes(&self) -> usize {
        self.counters().map(|it| it.allocated.bytes().saturating_sub(it.stored.bytes())).sum()
    }

    fn counters(&self) -> impl Iterator<Item = &Counters> {
        self.inherited.iter().chain([&self.own])
    }
}
