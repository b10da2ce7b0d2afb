//! `Network`: the state of the network between servers. A learner and its leader have a connection, which delivers
//! messages in order; if the connection breaks, the last messages are lost. Election notifications are sent on links,
//! which may lose and reorder them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_zab::{ConnectionId, Message};

use super::invariants::sessions::ReportedTouches;
use super::server::Id;

#[derive(Clone, Debug)]
pub(crate) struct InFlightMessage {
    pub(crate) message: Message,
    pub(crate) reported_touches: ReportedTouches,
}

/// One end of a connection, with the messages on their way to it.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    pub(crate) server: Id,
    /// Identifies the process of the server. The connection ends with that process.
    pub(crate) incarnation: u64,
    pub(crate) connection: ConnectionId,
    /// The process has neither closed the connection nor detected that the connection has ended.
    pub(crate) is_open: bool,
    pub(crate) incoming: VecDeque<InFlightMessage>,
    /// Bytes of the records in `incoming`.
    pub(crate) record_bytes: usize,
    /// Arrival time of the last message. Later messages do not arrive earlier.
    pub(crate) last_arrival_us: u64,
    /// When the other end has put the last message on the wire.
    pub(crate) sent_until_us: u64,
    /// The other end is closed, or the connection is broken. This end receives `incoming`, and is then closed.
    pub(crate) is_ending: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct PeerConnection {
    /// First the end that has dialed, then the end that has accepted.
    pub(crate) ends: [Endpoint; 2],
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Network {
    pub(crate) connections: BTreeMap<u64, PeerConnection>,
    next_connection: u64,
    /// Messages from the first to the second server are blocked.
    blocked: BTreeSet<(Id, Id)>,
    /// Large packets from and to these servers vanish, as behind a tunnel with a small MTU.
    pub(crate) holes: BTreeSet<Id>,
    /// Messages from the first to the second server do not arrive before this time.
    clogged_until_us: BTreeMap<(Id, Id), u64>,
    /// When the last notification from the first server arrives at the second.
    pub(crate) notified_at_us: BTreeMap<(Id, Id), u64>,
    /// Links that were reported to the first server as up, with the incarnation of the second server.
    pub(crate) links_up: BTreeMap<(Id, Id), u64>,
    /// The links whose server was last told that the other host refuses them.
    pub(crate) refused_links: BTreeSet<(Id, Id)>,
}

/// The largest message that passes a hole.
const PACKET_BYTES: usize = 1_400;

pub(crate) fn record_bytes(message: &Message) -> usize {
    match message {
        Message::Append { frames, .. } => frames.iter().map(|frame| frame.bytes().len()).sum(),
        _ => 0,
    }
}

/// About the size of a message on the wire.
pub(crate) fn wire_bytes(message: &Message) -> usize {
    match message {
        Message::ToLeader { payload, .. } | Message::ToLearner { payload, .. } => 40 + payload.len(),
        other => 40 + record_bytes(other),
    }
}

/// The id of an end: the reverse of [`split_connection_id`].
pub(crate) fn connection_id(number: u64, end: u64) -> ConnectionId {
    ConnectionId(number * 2 + end)
}

/// The key in `Network::connections`, and the index in `PeerConnection::ends`.
pub(crate) fn split_connection_id(connection: ConnectionId) -> (u64, usize) {
    (connection.0 / 2, (connection.0 % 2) as usize)
}

impl Network {
    /// Whether messages from `from` can reach `to`.
    pub(crate) fn passes(&self, from: Id, to: Id) -> bool {
        from == to || !self.blocked.contains(&(from, to))
    }

    pub(crate) fn passes_both_ways(&self, a: Id, b: Id) -> bool {
        self.passes(a, b) && self.passes(b, a)
    }

    pub(crate) fn block(&mut self, from: Id, to: Id) {
        self.blocked.insert((from, to));
    }

    pub(crate) fn block_both_ways(&mut self, a: Id, b: Id) {
        self.blocked.extend([(a, b), (b, a)]);
    }

    /// Whether the next message on its way to this end can arrive. Later ones wait behind it.
    pub(crate) fn passes_next(&mut self, connection: ConnectionId) -> bool {
        let Some((this_end, other)) = self.ends(connection) else { return false };
        let is_large = this_end.incoming.front().is_some_and(|next| wire_bytes(&next.message) > PACKET_BYTES);
        let from = other.server;
        let to = this_end.server;
        self.passes(from, to) && !(is_large && (self.holes.contains(&from) || self.holes.contains(&to)))
    }

    /// Removes all blocks from and to a server.
    pub(crate) fn unblock(&mut self, id: Id) {
        self.blocked.retain(|(from, to)| *from != id && *to != id);
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.blocked.is_empty() && self.holes.is_empty()
    }

    pub(crate) fn heal(&mut self) {
        self.blocked.clear();
        self.holes.clear();
        self.clogged_until_us.clear();
    }

    pub(crate) fn clog(&mut self, from: Id, to: Id, until_us: u64) {
        self.clogged_until_us.insert((from, to), until_us);
    }

    /// Time before which no message from `from` arrives at `to`.
    pub(crate) fn clogged_until_us(&self, from: Id, to: Id) -> u64 {
        self.clogged_until_us.get(&(from, to)).copied().unwrap_or(0)
    }

    /// Opens a connection between two servers, given with their incarnations. Returns the ids of its ends.
    pub(crate) fn open(&mut self, dialing: (Id, u64), accepting: (Id, u64)) -> [ConnectionId; 2] {
        self.next_connection += 1;
        let connections = [0, 1].map(|end| connection_id(self.next_connection, end));
        let end = |(server, incarnation), connection| Endpoint {
            server,
            incarnation,
            connection,
            is_open: true,
            incoming: VecDeque::new(),
            record_bytes: 0,
            last_arrival_us: 0,
            sent_until_us: 0,
            is_ending: false,
        };
        let ends = [end(dialing, connections[0]), end(accepting, connections[1])];
        self.connections.insert(self.next_connection, PeerConnection { ends });
        connections
    }

    /// The end with this id, and the other end.
    pub(crate) fn ends(&mut self, connection: ConnectionId) -> Option<(&mut Endpoint, &mut Endpoint)> {
        let (number, end) = split_connection_id(connection);
        let [dialing, accepting] = &mut self.connections.get_mut(&number)?.ends;
        Some(if end == 0 { (dialing, accepting) } else { (accepting, dialing) })
    }

    /// The open ends of connections at a server.
    pub(crate) fn connections_of(&self, server: Id) -> Vec<ConnectionId> {
        let ends = self.connections.values().flat_map(|connection| &connection.ends);
        ends.filter(|end| end.server == server && end.is_open).map(|end| end.connection).collect()
    }

    /// Removes connections whose ends are both closed.
    pub(crate) fn remove_closed(&mut self) {
        self.connections.retain(|_, connection| connection.ends.iter().any(|end| end.is_open));
    }
}
