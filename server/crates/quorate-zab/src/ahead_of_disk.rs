//! `AheadOfDisk`: the size of the records that are delivered, but not yet durable on this server's disk.

use quorate_types::Zxid;

/// An upper bound of that size, in constant memory. Delivered bytes are counted in two groups, and a group is forgotten
/// when all its records are durable.
#[derive(Clone, Debug)]
pub(crate) struct AheadOfDisk {
    /// See [`crate::Zab::set_bytes_ahead_max`].
    pub(crate) bytes_max: u64,
    /// The last record of the older group.
    older_end: Zxid,
    older_bytes: u64,
    newer_bytes: u64,
}

impl AheadOfDisk {
    pub(crate) fn new(bytes_max: u64) -> AheadOfDisk {
        AheadOfDisk { bytes_max, older_end: Zxid::ZERO, older_bytes: 0, newer_bytes: 0 }
    }

    /// Whether another record may be delivered before it is durable.
    pub(crate) fn has_room(&self) -> bool {
        self.older_bytes + self.newer_bytes < self.bytes_max
    }

    pub(crate) fn add(&mut self, bytes: usize) {
        self.newer_bytes += bytes as u64;
    }

    /// Forgets the records that are durable.
    pub(crate) fn shorten(&mut self, durable: Zxid, delivered: Zxid) {
        if durable >= self.older_end {
            let newer_bytes = core::mem::take(&mut self.newer_bytes);
            self.older_end = delivered;
            self.older_bytes = newer_bytes;
        }
        if durable >= delivered {
            self.older_bytes = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::Epoch;

    use super::*;

    #[test]
    fn size_stays_below_its_maximum_and_advances_with_the_disk() {
        let zxid = |counter| Zxid::new(Epoch(1), counter);
        let mut ahead = AheadOfDisk::new(100);
        let mut delivered = 0;
        for durable in 0..50 {
            delivered = delivered.max(durable);
            ahead.shorten(zxid(durable), zxid(delivered));
            while ahead.has_room() {
                ahead.add(10);
                delivered += 1;
            }
            assert!((1..=10).contains(&(delivered - durable)), "{delivered} delivered, {durable} durable");
        }
    }
}
