//! Report of `hash`: a digest of the state, equal on all servers at the same zxid.

use std::fmt;

use quorate_types::Status;
use serde::Serialize;

/// ZooKeeper reports several digests, Quorate only that of the current state.
#[derive(Debug, Serialize)]
pub(crate) struct Digests {
    digests: [Digest; 1],
}

#[derive(Debug, Serialize)]
struct Digest {
    zxid: u64,
    /// Lower half of Quorate's digest, because ZooKeeper's digest has 64 bits.
    digest: u64,
}

impl Digests {
    pub(super) fn of(status: &Status) -> Digests {
        Digests { digests: [Digest { zxid: status.applied.0, digest: status.digest as u64 }] }
    }
}

impl fmt::Display for Digests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.digests.iter().try_for_each(|Digest { zxid, digest }| writeln!(f, "{zxid:x}: {digest}"))
    }
}
