//! `Network`: the links and connections between servers. A connection delivers messages in order until it is cut. Then
//! the last messages in each direction may be lost.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_types::ServerId;
use quorate_zab::{ConnectionId, Message};

/// One end of a connection, and the messages on their way to it.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    pub(crate) server: ServerId,
    /// The server at this end has neither closed the connection, nor received [`quorate_zab::Input::Disconnected`].
    pub(crate) is_open: bool,
    pub(crate) incoming: VecDeque<Message>,
    /// When the last message of `incoming` arrives. Later messages do not overtake it.
    pub(crate) last_arrival_ms: u64,
    /// The connection has ended. The server at this end still receives `incoming`, and then `Disconnected`.
    pub(crate) has_ended: bool,
}

/// A connection between two servers: the end that dialed, and the end that accepted.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    pub(crate) endpoints: [Endpoint; 2],
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Network {
    pub(crate) connections: BTreeMap<ConnectionId, Connection>,
    next_connection: u64,
    /// Pairs of servers: messages from the first to the second are blocked.
    blocked: BTreeSet<(ServerId, ServerId)>,
    /// Pairs of servers: the first has received `Input::LinkUp` for the second.
    pub(crate) links_up: BTreeSet<(ServerId, ServerId)>,
}

impl Network {
    /// Whether messages from one server to another pass.
    pub(crate) fn passes(&self, from: ServerId, to: ServerId) -> bool {
        !self.blocked.contains(&(from, to))
    }

    pub(crate) fn passes_both_ways(&self, a: ServerId, b: ServerId) -> bool {
        self.passes(a, b) && self.passes(b, a)
    }

    pub(crate) fn block(&mut self, from: ServerId, to: ServerId) {
        self.blocked.insert((from, to));
    }

    pub(crate) fn heal(&mut self) {
        self.blocked.clear();
    }

    pub(crate) fn open(&mut self, dialing: ServerId, accepting: ServerId) -> ConnectionId {
        self.next_connection += 1;
        let end = |server| Endpoint {
            server,
            is_open: true,
            incoming: VecDeque::new(),
            last_arrival_ms: 0,
            has_ended: false,
        };
        let connection = ConnectionId(self.next_connection);
        self.connections.insert(connection, Connection { endpoints: [end(dialing), end(accepting)] });
        connection
    }

    /// The end of the connection at `server`, and the other end.
    pub(crate) fn endpoints(
        &mut self,
        connection: ConnectionId,
        server: ServerId,
    ) -> Option<(&mut Endpoint, &mut Endpoint)> {
        let [dialing, accepting] = &mut self.connections.get_mut(&connection)?.endpoints;
        Some(if dialing.server == server { (dialing, accepting) } else { (accepting, dialing) })
    }

    /// The open connections of `server`.
    pub(crate) fn connections_of(&self, server: ServerId) -> Vec<ConnectionId> {
        let is_open =
            |connection: &Connection| connection.endpoints.iter().any(|end| end.server == server && end.is_open);
        self.connections.iter().filter(|(_, connection)| is_open(connection)).map(|(id, _)| *id).collect()
    }

    /// Removes the connections that both ends have closed.
    pub(crate) fn remove_closed(&mut self) {
        self.connections.retain(|_, connection| connection.endpoints.iter().any(|end| end.is_open));
    }
}
