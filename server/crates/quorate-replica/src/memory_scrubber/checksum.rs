//! `Checksum`: what one server finds when it scans its whole state, and what follows from the checksums of several
//! servers.

use alloc::collections::BTreeMap;

use quorate_types::{ServerId, Zxid};
use quorate_zab::Configs;

/// The result of a vote: the checksum of each server that has answered, all for the state at the same zxid.
pub(crate) type Checksums = BTreeMap<ServerId, Checksum>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Checksum {
    /// The digest that the scan has computed from the content equals the one that the server has updated with each txn.
    Valid { digest: u128, origin: Option<CopyOrigin> },
    /// The scan has computed another digest than the stored one. So something other than a txn, such as a flipped bit,
    /// has changed the content or the stored digest.
    Corrupt,
}

/// The server from which a state was copied as a snapshot, and the zxid of that snapshot. A copy has every fault of its
/// source, so a server reports its origin in votes until another server has confirmed the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CopyOrigin {
    pub(crate) from: ServerId,
    pub(crate) zxid: Zxid,
}

pub(super) fn has_valid_quorum(checksums: &Checksums, configs: &Configs) -> bool {
    configs.is_quorum(|server| matches!(checksums.get(&server), Some(Checksum::Valid { .. })))
}

/// Whether a copied state with this digest no longer depends on trusting its source. That is so if a third server has
/// reached the same digest without copying, or if all voters have answered and none of them differs.
pub(super) fn is_confirmed(origin: CopyOrigin, digest: u128, checksums: &Checksums, configs: &Configs) -> bool {
    let independent = Checksum::Valid { digest, origin: None };
    if checksums.iter().any(|(server, checksum)| *server != origin.from && *checksum == independent) {
        return true;
    }
    let is_missing_voter = |server: &ServerId| configs.is_voter(*server) && !checksums.contains_key(server);
    let is_equal = |checksum: &Checksum| matches!(checksum, Checksum::Valid { digest: other, .. } if *other == digest);
    !configs.servers().keys().any(is_missing_voter) && checksums.values().all(is_equal)
}

/// Whether several servers are corrupt, and the rest is no quorum. Bits do not flip on several machines at once, so the
/// likely cause is then a bug in the scan itself, and restarting these servers would only stop the ensemble.
pub(super) fn is_common_failure(checksums: &Checksums, configs: &Configs) -> bool {
    let failures = checksums.values().filter(|checksum| **checksum == Checksum::Corrupt).count();
    failures > 1 && !configs.is_quorum(|server| checksums.get(&server) != Some(&Checksum::Corrupt))
}

/// The digest on which a quorum of valid servers agrees, if there is one. It takes at least two servers, so a sole
/// voter cannot outvote an observer. A server whose state began as a copy counts only if its origin `is_trusted`.
pub(super) fn majority_digest(
    checksums: &Checksums,
    configs: &Configs,
    is_trusted: impl Fn(CopyOrigin) -> bool,
) -> Option<u128> {
    let digest_of = |server: ServerId| match *checksums.get(&server)? {
        Checksum::Valid { digest, origin } => origin.is_none_or(&is_trusted).then_some(digest),
        Checksum::Corrupt => None,
    };
    let digests = || checksums.keys().filter_map(|server| digest_of(*server));
    digests().find(|digest| {
        let is_shared = digests().filter(|other| other == digest).count() > 1;
        is_shared && configs.is_quorum(|server| digest_of(server) == Some(*digest))
    })
}
