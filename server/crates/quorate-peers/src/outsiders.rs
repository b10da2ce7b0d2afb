//! `Outsiders`: the servers that call this one in the name of its ensemble, although it knows no address of them.
//!
//! Usually such a server was started before it was added, or was removed. But if its data is from another incarnation,
//! there are two ensembles with one name, and clients may write to both. That happens when servers with outdated
//! settings lose their disks, and found a new ensemble before the other members reach them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_types::{IncarnationId, ServerId};

use super::hello::HelloRefusal;

/// Time after its last call for which an outsider is reported. It may have ended because it was outnumbered, although it
/// has the only real data.
const SILENCE_MAX: Duration = Duration::from_secs(600);

/// What the calls of this server announce about its data.
#[derive(Clone, Copy, Debug, Default)]
pub struct OwnData {
    pub incarnation: Option<IncarnationId>,
    /// The server has no data, and no sign that its ensemble has begun.
    pub is_new: bool,
}

#[derive(Debug, Default)]
pub(super) struct Outsiders {
    pub(super) own: OwnData,
    /// The last call of each one that has data.
    calls: BTreeMap<ServerId, (IncarnationId, Instant)>,
}

impl Outsiders {
    pub(super) fn record_call(&mut self, from: ServerId, incarnation: Option<IncarnationId>, now: Instant) {
        match incarnation {
            Some(incarnation) => self.calls.insert(from, (incarnation, now)),
            None => self.calls.remove(&from),
        };
    }

    pub(super) fn forget(&mut self, member: ServerId) {
        self.calls.remove(&member);
    }

    /// Returns the recent outsiders of other incarnations. Those that are `linked` need not call again.
    pub(super) fn foreign(&self, linked: &[ServerId], now: Instant) -> Vec<ServerId> {
        let is_recent = |server: &ServerId| linked.contains(server) || now - self.calls[server].1 < SILENCE_MAX;
        self.calls.keys().copied().filter(|server| self.is_foreign(*server)).filter(is_recent).collect()
    }

    /// Returns why the server `own` cannot verify the certificate of the outsider `from`, and what to do.
    pub(super) fn refusal(&self, own: ServerId, from: ServerId) -> HelloRefusal {
        HelloRefusal::Certificate(if self.is_foreign(from) {
            format!(
                "server {own} does not know server {from}, and serves another founding of an ensemble with this name, so \
                 clients may write to both: run `quorate status` at server {own}"
            )
        } else if self.own.incarnation.is_none() {
            format!(
                "server {from} has no known address, so its certificate cannot be verified: if server {own} has no data, \
                 list all servers in its `member`, and restart it. Otherwise first add server {from}, with `quorate \
                 reconfig --add {from}=HOST:PORT:observer`, or set peer_tls_names = false"
            )
        } else {
            format!(
                "server {from} has no known address, so its certificate cannot be verified: first add the server, with \
                 `quorate reconfig --add {from}=HOST:PORT:observer`, or set peer_tls_names = false"
            )
        })
    }

    fn is_foreign(&self, server: ServerId) -> bool {
        self.own.incarnation.zip(self.calls.get(&server)).is_some_and(|(own, (other, _))| own != *other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recent_callers_of_another_incarnation_are_foreign() {
        let mut outsiders = Outsiders::default();
        let now = Instant::now();
        for (server, incarnation) in [(4, Some(7)), (5, Some(7)), (6, Some(1)), (7, None)] {
            outsiders.record_call(ServerId(server), incarnation.map(IncarnationId), now);
        }
        assert_eq!(outsiders.foreign(&[], now), []);
        outsiders.own.incarnation = Some(IncarnationId(1));
        assert_eq!(outsiders.foreign(&[], now), [ServerId(4), ServerId(5)]);
        assert_eq!(outsiders.foreign(&[ServerId(5)], now + SILENCE_MAX), [ServerId(5)]);
        outsiders.record_call(ServerId(5), None, now);
        assert_eq!(outsiders.foreign(&[ServerId(5)], now), [ServerId(4)]);
    }
}
