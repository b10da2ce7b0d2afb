//! The links and connections of the world: opening, sending, receiving, closing and cutting.

use quorate_types::{Features, ServerId};
use quorate_zab::{ConnectionId, Input, Message, Origin};

use crate::network::{Connection, Endpoint};
use crate::world::{Event, World};

impl World {
    /// Schedules a check of the links between two servers, which go up or down with the network and the processes.
    pub(crate) fn check_links(&mut self, a: ServerId, b: ServerId) {
        for (from, to) in [(a, b), (b, a)] {
            let in_ms = self.rng.range(1, 30);
            self.schedule(in_ms, None, Event::CheckLink { from, to });
        }
    }

    pub(crate) fn check_link(&mut self, from: ServerId, to: ServerId) {
        let is_up = self.zab(to).is_some() && self.network.passes_both_ways(from, to);
        let was_up = self.network.links_up.contains(&(from, to));
        if is_up && !was_up {
            self.network.links_up.insert((from, to));
            let now_ms = self.clock(from);
            let announced = Input::Announced { peer: to, features: self.features(to) };
            self.with(from, |zab, out| zab.step(now_ms, announced, out));
            self.step(from, Input::LinkUp(to));
        } else if was_up && !is_up {
            self.network.links_up.remove(&(from, to));
            self.step(from, Input::LinkDown(to));
        }
    }

    fn features(&self, id: ServerId) -> Features {
        if self.config.previous_release.contains(&id) { Features::BASELINE } else { Features::ALL }
    }

    pub(crate) fn dial(&mut self, from: ServerId, to: ServerId) {
        let is_accepted = self.zab(to).is_some() && self.servers[&to].paused_until_ms <= self.now_ms;
        if !is_accepted || !self.network.passes_both_ways(from, to) {
            return self.step(from, Input::DialFailed { peer: to });
        }
        let connection = self.network.open(from, to);
        for (id, peer, origin) in [(to, from, Origin::Accepted), (from, to, Origin::Dialed)] {
            self.step(id, Input::Connected { connection, peer, origin, features: self.features(peer) });
        }
    }

    pub(crate) fn send(&mut self, id: ServerId, connection: ConnectionId, message: Message) {
        let latency_ms = self.random_in(self.config.latency_ms);
        let now_ms = self.now_ms;
        let Some((own_end, other_end)) = self.network.endpoints(connection, id) else { return };
        if !own_end.is_open || other_end.has_ended {
            return;
        }
        other_end.incoming.push_back(message);
        other_end.last_arrival_ms = other_end.last_arrival_ms.max(now_ms + latency_ms);
        let to = other_end.server;
        let in_ms = other_end.last_arrival_ms - now_ms;
        self.schedule(in_ms, None, Event::Arrive(connection, to));
    }

    /// Delivers the next message of a connection to `to`, or the end of the connection.
    pub(crate) fn deliver_next(&mut self, connection: ConnectionId, to: ServerId) {
        let Some((own_end, other_end)) = self.network.endpoints(connection, to) else { return };
        if !own_end.is_open {
            return;
        }
        let from = other_end.server;
        let has_ended = own_end.has_ended;
        let passes = self.network.passes(from, to);
        if !passes && !has_ended {
            // The message stays on its way until the network lets it pass.
            return self.schedule(20, None, Event::Arrive(connection, to));
        }
        let Some((own_end, _)) = self.network.endpoints(connection, to) else { return };
        if !passes {
            // The connection has ended, so the network does not deliver the blocked messages later.
            own_end.incoming.clear();
        }
        match own_end.incoming.pop_front() {
            Some(message) => self.step(to, Input::Message { connection, message }),
            None if own_end.has_ended => {
                own_end.is_open = false;
                self.step(to, Input::Disconnected(connection));
                self.network.remove_closed();
            }
            None => {}
        }
    }

    /// Closes a connection of the server `id`. The other server still receives all messages that were sent before,
    /// unless the connection is cut or the network blocks them.
    pub(crate) fn close(&mut self, id: ServerId, connection: ConnectionId) {
        let Some((own_end, other_end)) = self.network.endpoints(connection, id) else { return };
        own_end.is_open = false;
        own_end.incoming.clear();
        other_end.has_ended = true;
        let to = other_end.server;
        let last_ms = other_end.last_arrival_ms;
        let in_ms = last_ms.saturating_sub(self.now_ms) + self.random_in(self.config.latency_ms);
        self.schedule(in_ms, None, Event::Arrive(connection, to));
    }

    /// Cuts a connection: in each direction, the last messages that are on their way are lost.
    pub(crate) fn cut(&mut self, connection: ConnectionId) {
        let Some(Connection { endpoints: [a, b] }) = self.network.connections.get(&connection) else { return };
        let count = |from: &Endpoint, to: &Endpoint| match self.network.passes(from.server, to.server) {
            true => to.incoming.len(),
            false => 0,
        };
        let incoming = [count(b, a), count(a, b)];
        for (index, count) in incoming.into_iter().enumerate() {
            let kept = self.rng.range(0, count as u64);
            let in_ms = self.rng.range(0, 30);
            let Some(Connection { endpoints }) = self.network.connections.get_mut(&connection) else { return };
            let end = &mut endpoints[index];
            end.incoming.truncate(kept as usize);
            end.has_ended = true;
            let to = end.server;
            for extra_ms in 0..=kept {
                self.schedule(in_ms + extra_ms, None, Event::Arrive(connection, to));
            }
        }
        self.oracle.count_event("connection cut");
    }
}
