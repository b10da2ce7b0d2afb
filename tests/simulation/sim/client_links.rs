//! `ClientLink`: the network between a client and its server. Requests have a latency. The link may be cut in one
//! direction or both, which delays requests or deliveries. After a client has left, its requests may still arrive until
//! the server detects the disconnect.

use std::collections::VecDeque;

use quorate_types::{Request, Tag};

use super::clients::Connection;
use super::world::{Event, World};

/// Maximum delay of a request after its client has left.
const LATENESS_MAX_US: u64 = 3_000_000;

#[derive(Default)]
pub(crate) struct ClientLink {
    /// Requests on their way to the server, in order.
    in_flight: VecDeque<(Tag, Request)>,
    last_arrival_us: u64,
    requests_blocked_until_us: u64,
    pub(crate) deliveries_blocked_until_us: u64,
}

/// A request that arrives after its client has left.
pub(crate) struct LateRequest {
    connection: Connection,
    tag: Tag,
    request: Request,
}

impl ClientLink {
    pub(crate) fn is_cut(&self, now_us: u64) -> bool {
        self.requests_blocked_until_us.max(self.deliveries_blocked_until_us) > now_us
    }
}

impl World {
    pub(crate) fn send_to_server(&mut self, index: usize, tag: Tag, request: Request) {
        let latency_max_us = self.swarm.client_links.latency_us;
        let client = &mut self.clients[index];
        let Some(connection) = client.connection else { return };
        let latency_us = if latency_max_us > 0 && !self.faults_stopped { client.rng.below(latency_max_us) } else { 0 };
        let link = &mut client.link;
        let at_us = (self.now_us + latency_us).max(link.last_arrival_us).max(link.requests_blocked_until_us);
        if at_us <= self.now_us && link.in_flight.is_empty() {
            return self.deliver_to_server(connection, tag, request);
        }
        link.in_flight.push_back((tag, request));
        link.last_arrival_us = at_us;
        self.schedule_at(at_us, None, Event::DeliverRequest(index));
    }

    /// The next request arrives, unless the link is cut.
    pub(crate) fn deliver_request(&mut self, index: usize) {
        let client = &mut self.clients[index];
        let requests_blocked_until_us = client.link.requests_blocked_until_us;
        if requests_blocked_until_us > self.now_us {
            return self.schedule_at(requests_blocked_until_us, None, Event::DeliverRequest(index));
        }
        if let Some((tag, request)) = client.link.in_flight.pop_front()
            && let Some(connection) = client.connection
        {
            self.deliver_to_server(connection, tag, request);
        }
    }

    pub(crate) fn deliver_to_server(&mut self, connection: Connection, tag: Tag, request: Request) {
        let Connection { server, incarnation, outbox } = connection;
        if self.servers[server.0].incarnation != incarnation {
            return;
        }
        let Some(process) = &mut self.servers[server.0].process else { return };
        process.api.send(outbox, tag, request);
        self.wake(server);
    }

    /// A client has left this connection. Its requests in flight are lost or arrive late. Without an exclusive session,
    /// all are lost: a late write could replace a newer value of the client.
    pub(crate) fn abandon_link(&mut self, index: usize, connection: Connection) {
        let client = &mut self.clients[index];
        let in_flight = std::mem::take(&mut client.link).in_flight;
        let arrives_late = client.has_exclusive_session() && !in_flight.is_empty() && client.rng.coin();
        if !arrives_late || self.faults_stopped {
            return;
        }
        self.count("late requests");
        let mut in_us = 0;
        for (tag, request) in in_flight {
            in_us += self.clients[index].rng.below(LATENESS_MAX_US - in_us);
            let late = Box::new(LateRequest { connection, tag, request });
            self.schedule(in_us, None, Event::LateRequest(late));
        }
    }

    pub(crate) fn deliver_late_request(&mut self, late: LateRequest) {
        let LateRequest { connection, tag, request } = late;
        self.deliver_to_server(connection, tag, request);
    }

    /// Cuts the link of a random client, in one direction or both.
    pub(crate) fn cut_client_link(&mut self) {
        let index = self.rngs.faults.below(self.clients.len() as u64) as usize;
        let until_us = self.now_us + self.rngs.faults.below(self.swarm.client_links.cut_ms * 1000);
        let (blocks_requests, blocks_deliveries, event) = match self.rngs.faults.below(3) {
            0 => (false, true, "client links cut to the client"),
            1 => (true, false, "client links cut to the server"),
            _ => (true, true, "client links cut"),
        };
        let link = &mut self.clients[index].link;
        if blocks_requests {
            link.requests_blocked_until_us = until_us;
        }
        if blocks_deliveries {
            link.deliveries_blocked_until_us = until_us;
        }
        self.count(event);
    }
}
