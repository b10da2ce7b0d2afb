//! `Outsiders`: the servers that call this one in the name of its ensemble, although it knows no address of them.
//!
//! Usually such a server was started before it was added, or was removed. But if its data is from another incarnation,
//! there are two ensembles with one name, and clients may write to both. That happens when servers with outdated
//! settings lose their disks, and found a new ensemble before the other members reach them.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_types::{IncarnationId, ServerId};

use super::hello::HelloRefusal;

/// A refused server dials again within a second. After this time without a call, it counts as stopped.
const SILENCE_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Outsiders {
    own_incarnation: Option<IncarnationId>,
    /// The last call of each one that has data.
    calls: BTreeMap<ServerId, (IncarnationId, Instant)>,
}

impl Outsiders {
    pub(super) fn own_incarnation(&self) -> Option<IncarnationId> {
        self.own_incarnation
    }

    pub(super) fn set_own_incarnation(&mut self, id: Option<IncarnationId>) {
        self.own_incarnation = id;
    }

    pub(super) fn record_call(&mut self, from: ServerId, incarnation: Option<IncarnationId>, now: Instant) {
        match incarnation {
            Some(incarnation) => self.calls.insert(from, (incarnation, now)),
            None => self.calls.remove(&from),
        };
    }

    pub(super) fn forget(&mut self, member: ServerId) {
        self.calls.remove(&member);
    }

    /// Returns the running outsiders of other incarnations. Those that are `linked` need not call again.
    pub(super) fn foreign(&self, linked: &[ServerId], now: Instant) -> Vec<ServerId> {
        let is_running = |server: &ServerId| linked.contains(server) || now - self.calls[server].1 < SILENCE_MAX;
        self.calls.keys().copied().filter(|server| self.is_foreign(*server)).filter(is_running).collect()
    }

    /// Returns why the server `own` cannot verify the certificate of the outsider `from`, and what to do.
    pub(super) fn refusal(&self, own: ServerId, from: ServerId) -> HelloRefusal {
        HelloRefusal::Certificate(if self.is_foreign(from) {
            format!(
                "server {own} does not know server {from}, and serves another founding of an ensemble with this name, so \
                 clients may write to both: run `quorate status` at server {own}"
            )
        } else if self.own_incarnation.is_none() {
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
        self.own_incarnation.zip(self.calls.get(&server)).is_some_and(|(own, (other, _))| own != *other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_running_servers_of_another_incarnation_are_foreign() {
        let mut outsiders = Outsiders::default();
        let now = Instant::now();
        for (server, incarnation) in [(4, Some(7)), (5, Some(7)), (6, Some(1)), (7, None)] {
            outsiders.record_call(ServerId(server), incarnation.map(IncarnationId), now);
        }
        assert_eq!(outsiders.foreign(&[], now), []);
        outsiders.set_own_incarnation(Some(IncarnationId(1)));
        assert_eq!(outsiders.foreign(&[], now), [ServerId(4), ServerId(5)]);
        assert_eq!(outsiders.foreign(&[ServerId(5)], now + SILENCE_MAX), [ServerId(5)]);
        outsiders.record_call(ServerId(5), None, now);
        assert_eq!(outsiders.foreign(&[ServerId(5)], now), [ServerId(4)]);
    }
}
