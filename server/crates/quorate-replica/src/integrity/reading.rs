//! `Reading`: what one server finds when it hashes its whole state, and what follows from the readings of several.

use alloc::collections::BTreeMap;

use quorate_types::{ServerId, Zxid};
use quorate_zab::Configs;

/// The readings of the states at one zxid.
pub(crate) type Readings = BTreeMap<ServerId, Reading>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reading {
    /// The content has the digest that the server has kept up with each txn.
    Sound { digest: u128, copied: Option<Copied> },
    /// Something other than a txn has changed the content, or the digest.
    Unsound,
}

/// The last snapshot that a server has fetched, until it [is confirmed](is_confirmed). It has any fault of its source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Copied {
    pub(crate) from: ServerId,
    pub(crate) zxid: Zxid,
}

pub(super) fn has_sound_quorum(readings: &Readings, configs: &Configs) -> bool {
    configs.is_quorum(|server| matches!(readings.get(&server), Some(Reading::Sound { .. })))
}

/// Whether a copy with this digest has more than the word of its source: another server has reached the same state by
/// itself, or no voter is left that could object.
pub(super) fn is_confirmed(copied: Copied, digest: u128, readings: &Readings, configs: &Configs) -> bool {
    let independent = Reading::Sound { digest, copied: None };
    let is_equal = |reading: &Reading| matches!(reading, Reading::Sound { digest: other, .. } if *other == digest);
    let lacks_voter =
        configs.servers().keys().any(|server| configs.is_voter(*server) && !readings.contains_key(server));
    readings.iter().any(|(server, reading)| *server != copied.from && *reading == independent)
        || !lacks_voter && readings.values().all(is_equal)
}

/// Whether so many servers fail their own check that the rest is no quorum. Bits do not flip on several machines at
/// once, so the check itself is then the likely fault.
pub(super) fn is_common_failure(readings: &Readings, configs: &Configs) -> bool {
    let failures = readings.values().filter(|reading| **reading == Reading::Unsound).count();
    failures > 1 && !configs.is_quorum(|server| readings.get(&server) != Some(&Reading::Unsound))
}

/// The digest on which a quorum of witnesses agrees. One server is not enough, even if it is the only voter. A server
/// whose state began as a copy is a witness only if that copy `is_trusted`.
pub(super) fn agreed(readings: &Readings, configs: &Configs, is_trusted: impl Fn(Copied) -> bool) -> Option<u128> {
    let witnessed = |server: ServerId| match *readings.get(&server)? {
        Reading::Sound { digest, copied } => copied.is_none_or(&is_trusted).then_some(digest),
        Reading::Unsound => None,
    };
    let digests = || readings.keys().filter_map(|server| witnessed(*server));
    digests().find(|digest| {
        let is_shared = digests().filter(|other| other == digest).count() > 1;
        is_shared && configs.is_quorum(|server| witnessed(server) == Some(*digest))
    })
}
