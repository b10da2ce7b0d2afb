//! `Reading`: what one server finds when it hashes its whole state, and what follows from the readings of several.

use alloc::collections::BTreeMap;

use quorate_types::ServerId;
use quorate_zab::Configs;

/// The readings of the states at one zxid.
pub(crate) type Readings = BTreeMap<ServerId, Reading>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reading {
    /// The content has the digest that the server has kept up with each txn, which is this one.
    Sound(u128),
    /// Something else than a txn has changed the content, or the digest.
    Unsound,
}

/// Whether so many servers fail their own check that the rest is no quorum. Bits do not flip on several machines at
/// once, so the check itself is then the likely fault.
pub(super) fn is_common_failure(readings: &Readings, configs: &Configs) -> bool {
    let failures = readings.values().filter(|reading| **reading == Reading::Unsound).count();
    failures > 1 && !configs.is_quorum(|server| readings.get(&server) != Some(&Reading::Unsound))
}

/// The state on which a quorum agrees. One server is not enough, even if it is the only voter.
pub(super) fn agreed(readings: &Readings, configs: &Configs) -> Option<Reading> {
    readings.values().copied().find(|reading| {
        *reading != Reading::Unsound
            && readings.values().filter(|other| *other == reading).count() > 1
            && configs.is_quorum(|server| readings.get(&server) == Some(reading))
    })
}
