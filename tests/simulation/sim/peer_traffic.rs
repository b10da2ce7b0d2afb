//! Traffic between servers: links, connections, and the messages on them.

use quorate_peers::round_trip;
use quorate_replica::Input;
use quorate_types::Features;
use quorate_zab::{ConnectionId, Message, Notification, Origin};

use super::network::{InFlightMessage, connection_id, record_bytes, split_connection_id, wire_bytes};
use super::server::{Id, SnapshotSlot};
use super::world::{Event, World};

const DIAL_TIMEOUT_US: u64 = 500_000;

const ARRIVING_US: u64 = quorate_zab::Input::ARRIVING_MS * 1000;

/// Interval at which a blocked message is retried.
const BLOCKED_RETRY_US: u64 = 20_000;

/// Maximum time until both ends of a connection detect that it is cut.
const CUT_DETECTION_US: u64 = 30_000;

/// Maximum time until a peer detects that a process has ended.
const CRASH_DETECTION_US: u64 = 20_000;

/// Maximum time until a peer detects that a process has ended, if the connection stays half-open: no packet reports
/// the end.
const HALF_OPEN_DETECTION_US: u64 = 4_000_000;

/// A link that is cut counts as down after one to two of these intervals.
const LINK_PING_US: u64 = 500_000;

/// Round trips until a connection is open: for TCP, TLS and the hello.
const DIAL_ROUND_TRIPS: u64 = 3;

impl World {
    fn latency_us(&mut self, from: Id, to: Id) -> u64 {
        let (min_us, range_us) = if self.faults_stopped { (50, 500) } else { self.swarm.network.latency_us };
        let latency_us = min_us + self.rngs.network.below(range_us) + self.distance_us(from, to);
        latency_us.max(self.network.clogged_until_us(from, to).saturating_sub(self.now_us))
    }

    fn distance_us(&self, from: Id, to: Id) -> u64 {
        if self.faults_stopped || from.0 % 3 == to.0 % 3 { 0 } else { self.swarm.network.distance_us }
    }

    /// The time that a connection needs to put `bytes` on the wire.
    pub(crate) fn transmission_us(&self, bytes: usize) -> u64 {
        let rate = if self.faults_stopped { 0 } else { self.swarm.network.bytes_per_second };
        (bytes as u64 * 1_000_000).checked_div(rate).unwrap_or(0)
    }

    fn is_noticed_late(&self) -> bool {
        self.swarm.network.is_like_tcp && !self.faults_stopped
    }

    /// Gives a server an input that is no message. [`World::arrive`] handles messages.
    pub(crate) fn push_peer_input(&mut self, id: Id, input: quorate_zab::Input) {
        if let Some(process) = &mut self.servers[id.0].process {
            process.arrivals.push_peer_event(Input::Peer(input));
            self.wake(id);
        }
    }

    // ---- Links -----------------------------------------------------------------------------------------------------

    /// After a short delay, updates the state of all links from and to a server.
    pub(crate) fn check_links_of(&mut self, id: Id) {
        for other in self.ids().into_iter().filter(|other| *other != id) {
            for (from, to) in [(id, other), (other, id)] {
                let is_late = self.is_noticed_late() && !self.network.passes_both_ways(from, to);
                let in_us = 1_000 + self.rngs.network.below(30_000);
                let in_us = if is_late { in_us + self.rngs.network.below(LINK_PING_US) + LINK_PING_US } else { in_us };
                self.schedule(in_us, None, Event::CheckLink { from, to });
            }
        }
    }

    pub(crate) fn check_all_links(&mut self) {
        for id in self.ids() {
            self.check_links_of(id);
        }
    }

    pub(crate) fn check_link(&mut self, from: Id, to: Id) {
        if !self.is_running(from) {
            return;
        }
        if !self.keeps_link(from, to) {
            // The server itself has ended the link, so `LinkDown` is not reported.
            self.network.links_up.remove(&(from, to));
            return;
        }
        let incarnation = self.servers[to.0].incarnation;
        let is_up = self.is_running(to) && self.network.passes_both_ways(from, to);
        let was_up = self.network.links_up.get(&(from, to)).copied();
        if was_up.is_some_and(|previous| !is_up || previous != incarnation) {
            self.network.links_up.remove(&(from, to));
            self.push_peer_input(from, quorate_zab::Input::LinkDown(to.server_id()));
        }
        self.check_refusal(from, to);
        if is_up && was_up != Some(incarnation) {
            self.network.links_up.insert((from, to), incarnation);
            let ms = 2 * self.distance_us(from, to) / 1000;
            self.push_peer_input(from, quorate_zab::Input::RoundTrip { peer: to.server_id(), ms });
            self.push_peer_input(from, quorate_zab::Input::LinkUp(to.server_id()));
        }
    }

    fn check_refusal(&mut self, from: Id, to: Id) {
        let is_refusing = !self.is_running(to) && self.network.passes_both_ways(from, to);
        if is_refusing == self.network.refused_links.contains(&(from, to)) {
            return;
        }
        // A paused process does not dial, and its next attempt takes time.
        let pause_us = self.servers[from.0].paused_until_us.saturating_sub(self.now_us);
        if pause_us > 0 {
            self.schedule(pause_us + LINK_PING_US, None, Event::CheckLink { from, to });
            return;
        }
        if is_refusing {
            self.network.refused_links.insert((from, to));
        } else {
            self.network.refused_links.remove(&(from, to));
        }
        self.push_peer_input(from, quorate_zab::Input::Refusing { peer: to.server_id(), is_refusing });
    }

    fn keeps_link(&self, from: Id, to: Id) -> bool {
        self.servers[from.0].process.as_ref().is_some_and(|process| process.members.contains(&to))
    }

    /// Sends a notification on the link from `from` to `to`. If `from` keeps no such link, uses the link that `to`
    /// keeps.
    pub(crate) fn notify(&mut self, from: Id, to: Id, notification: Notification) {
        let link = if self.keeps_link(from, to) { (from, to) } else { (to, from) };
        if self.network.links_up.contains_key(&link) {
            let mut in_us = self.latency_us(from, to);
            if self.swarm.network.is_like_tcp {
                let last_us = self.network.notified_at_us.entry((from, to)).or_default();
                *last_us = (*last_us).max(self.now_us + in_us);
                in_us = *last_us - self.now_us;
            }
            let notification = Box::new(notification);
            self.schedule(in_us, Some(to), Event::Notified { from, to, notification });
        }
    }

    pub(crate) fn receive_notification(
        &mut self,
        from: Id,
        to: Id,
        incarnation: Option<u64>,
        notification: Notification,
    ) {
        let is_same = incarnation == Some(self.servers[to.0].incarnation);
        if is_same && self.network.passes(from, to) {
            let Notification { role, vote, epoch, .. } = notification;
            let vote = vote.map(|vote| vote.leader.0);
            self.print(|| format!("{} tells {}: {role:?} {vote:?} {epoch:?}", from.server_id(), to.server_id()));
            self.push_peer_input(to, quorate_zab::Input::Notified { from: from.server_id(), notification });
        }
    }

    // ---- Connections -----------------------------------------------------------------------------------------------

    pub(crate) fn dial(&mut self, from: Id, to: Id) {
        let in_us = self.latency_us(from, to) + (2 * DIAL_ROUND_TRIPS - 1) * self.distance_us(from, to);
        self.schedule(in_us, Some(from), Event::Dial { from, to });
    }

    pub(crate) fn finish_dial(&mut self, from: Id, to: Id, incarnation: Option<u64>) {
        if !self.is_running(from) || incarnation != Some(self.servers[from.0].incarnation) {
            return;
        }
        let responds = self.is_running(to) && self.servers[to.0].paused_until_us <= self.now_us;
        if !responds || !self.network.passes_both_ways(from, to) {
            let is_refused = !self.is_running(to) && self.network.passes_both_ways(from, to);
            let delay_us = if is_refused { 0 } else { DIAL_TIMEOUT_US };
            return self.schedule(delay_us, Some(from), Event::DialFailed { from, to });
        }
        let process = |id: Id| (id, self.servers[id.0].incarnation);
        let [dialing, accepting] = self.network.open(process(from), process(to));
        let connected = |connection, peer: Id, origin| quorate_zab::Input::Connected {
            connection,
            peer: peer.server_id(),
            origin,
            features: Features::ALL,
        };
        let accepted = connected(accepting, from, Origin::Accepted);
        let dialed = connected(dialing, to, Origin::Dialed);
        self.push_peer_input(to, accepted);
        self.push_peer_input(from, dialed);
    }

    pub(crate) fn fail_dial(&mut self, from: Id, to: Id, incarnation: Option<u64>) {
        if incarnation == Some(self.servers[from.0].incarnation) {
            self.push_peer_input(from, quorate_zab::Input::DialFailed { peer: to.server_id() });
        }
    }

    pub(crate) fn send(&mut self, id: Id, connection: ConnectionId, message: Message) {
        let now_us = self.now_us;
        let Some((this_end, other)) = self.network.ends(connection) else { return };
        let to = other.server;
        if !this_end.is_open || other.is_ending {
            return;
        }
        let origin = if split_connection_id(connection).1 == 0 { Origin::Dialed } else { Origin::Accepted };
        let message = if self.swarm.network.encodes_messages { round_trip(&message, origin) } else { message };
        if self.is_checked(id) {
            self.checker.history.on_send(id, to.server_id(), &message);
        }
        let reported_touches = self.checker.sessions.reported_touches(id);
        let is_established = |epoch| self.checker.history.last().epoch() >= epoch;
        if matches!(message, Message::Handoff { epoch, .. } if !is_established(epoch)) {
            self.count("handoffs for log recovery");
        }
        let latency_us = self.latency_us(id, to);
        let transmission_us = self.transmission_us(wire_bytes(&message));
        let bytes = record_bytes(&message);
        let window = self.swarm.window;
        let Some((_, other)) = self.network.ends(connection) else { return };
        if let Message::Append { frames, .. } = &message {
            let in_flight = other.record_bytes;
            assert!(in_flight < window.window_bytes, "BoundedMemory: {in_flight} bytes are in flight to {to:?}");
            let is_bounded = frames.len() == 1 || bytes <= window.append_bytes_max;
            assert!(is_bounded, "BoundedMemory: {} records with {bytes} bytes in one append", frames.len());
        }
        other.record_bytes += bytes;
        other.incoming.push_back(InFlightMessage { message, reported_touches });
        other.sent_until_us = other.sent_until_us.max(now_us) + transmission_us;
        other.last_arrival_us = other.last_arrival_us.max(other.sent_until_us + latency_us);
        let at_us = other.last_arrival_us;
        let connection = other.connection;
        self.schedule_at(at_us, None, Event::Arrive(connection));
        if transmission_us > ARRIVING_US {
            let arriving = Event::Arriving { connection, until_us: at_us };
            self.schedule_at(at_us - transmission_us + ARRIVING_US, None, arriving);
        }
    }

    /// More bytes of a message arrive, which is complete at `until_us`.
    pub(crate) fn arrive_in_part(&mut self, connection: ConnectionId, until_us: u64) {
        let passes = self.network.passes_next(connection);
        let Some((this_end, _)) = self.network.ends(connection) else { return };
        if !this_end.is_open || this_end.incoming.is_empty() || self.now_us >= until_us {
            return;
        }
        let to = this_end.server;
        if passes {
            self.count("parts of messages");
            self.push_peer_input(to, quorate_zab::Input::Arriving(connection));
        }
        self.schedule(ARRIVING_US, None, Event::Arriving { connection, until_us });
    }

    /// The next message arrives at this end of a connection. After the last message, this end is closed if the other
    /// end is closed.
    pub(crate) fn arrive(&mut self, connection: ConnectionId) {
        let Some((this_end, _)) = self.network.ends(connection) else { return };
        if !this_end.is_open {
            return;
        }
        let to = this_end.server;
        let is_ending = this_end.is_ending;
        let passes = self.network.passes_next(connection);
        if !passes && (!is_ending || self.is_noticed_late()) {
            // The message waits until the partition ends.
            return self.schedule(BLOCKED_RETRY_US, None, Event::Arrive(connection));
        }
        let Some((this_end, _)) = self.network.ends(connection) else { return };
        if !passes {
            this_end.incoming.clear();
        }
        match this_end.incoming.pop_front() {
            Some(InFlightMessage { message, reported_touches }) => {
                this_end.record_bytes -= record_bytes(&message);
                if let Some(process) = &mut self.servers[to.0].process {
                    let input = Input::Peer(quorate_zab::Input::Message { connection, message });
                    process.arrivals.peers.push_back((input, reported_touches));
                    self.wake(to);
                }
            }
            None if this_end.is_ending => {
                this_end.is_open = false;
                self.push_peer_input(to, quorate_zab::Input::Disconnected(connection));
                self.network.remove_closed();
            }
            None => {}
        }
    }

    /// One end closes the connection. The other end receives all messages that were sent before, if no fault occurs.
    pub(crate) fn close(&mut self, id: Id, connection: ConnectionId) {
        self.drop_transfers(id, connection);
        let now_us = self.now_us;
        let Some((this_end, other)) = self.network.ends(connection) else { return };
        if !this_end.is_open {
            return;
        }
        this_end.is_open = false;
        this_end.incoming.clear();
        other.is_ending = true;
        let to = other.server;
        let last_us = other.last_arrival_us;
        let other_connection = other.connection;
        let in_us = last_us.saturating_sub(now_us) + self.latency_us(id, to);
        self.schedule(in_us, None, Event::Arrive(other_connection));
        self.network.remove_closed();
    }

    /// A connection breaks: each direction loses a suffix of its messages in flight. `number` is the key in
    /// `Network::connections`.
    pub(crate) fn cut(&mut self, number: u64) {
        for end in 0..2 {
            self.break_endpoint(connection_id(number, end), CUT_DETECTION_US);
        }
    }

    /// Ends a connection at this end after a random number of its messages in flight. The remaining messages are lost.
    fn break_endpoint(&mut self, connection: ConnectionId, within_us: u64) {
        let Some((this_end, other)) = self.network.ends(connection) else { return };
        let from = other.server;
        let to = this_end.server;
        let in_flight = if self.network.passes(from, to) { self.in_flight_count(connection) } else { 0 };
        let kept = self.rngs.network.below(in_flight as u64 + 1);
        let in_us = self.rngs.network.below(within_us + 1);
        let Some((this_end, _)) = self.network.ends(connection) else { return };
        let lost = this_end.incoming.split_off(kept as usize);
        this_end.record_bytes -= lost.iter().map(|in_flight| record_bytes(&in_flight.message)).sum::<usize>();
        this_end.is_ending = true;
        // One event for each remaining message, and one for the end of the connection.
        for extra in 0..=kept {
            self.schedule(in_us + extra * 10, None, Event::Arrive(connection));
        }
    }

    fn in_flight_count(&mut self, connection: ConnectionId) -> usize {
        self.network.ends(connection).map_or(0, |(this_end, _)| this_end.incoming.len())
    }

    /// The process of a server has ended, and with it its connections and links. The other servers detect the end
    /// later.
    pub(crate) fn end_connections_of(&mut self, id: Id) {
        for connection in self.network.connections_of(id) {
            let Some((this_end, other)) = self.network.ends(connection) else { continue };
            this_end.is_open = false;
            this_end.incoming.clear();
            let other_connection = other.connection;
            let is_half_open = self.rngs.network.chance(self.swarm.network.half_open) && !self.faults_stopped;
            let within_us = if is_half_open { HALF_OPEN_DETECTION_US } else { CRASH_DETECTION_US };
            self.break_endpoint(other_connection, within_us);
        }
        self.network.links_up.retain(|(from, _), _| *from != id);
        self.network.refused_links.retain(|(from, _)| *from != id);
        self.network.remove_closed();
        self.check_links_of(id);
    }

    /// Drops the snapshots that were offered or received over an ended connection, unless the installation has begun.
    pub(crate) fn drop_transfers(&mut self, id: Id, connection: ConnectionId) {
        let Some(process) = &mut self.servers[id.0].process else { return };
        process.offered.remove(&connection);
        if matches!(&process.snapshot_slot, SnapshotSlot::Received(from) if *from == connection) {
            process.snapshot_slot = SnapshotSlot::Free;
        }
    }
}
