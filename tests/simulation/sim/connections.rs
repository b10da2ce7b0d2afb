//! Connections of clients: connecting, leaving, sending requests and reading deliveries.

use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, Order, SpaceLevel};
use quorate_types::{OutboxId, Request, Tag, TenantName};

use super::clients::{ClientContext, Connection};
use super::server::{Id, Server};
use super::world::{Event, World};

/// Time without a response after which a client opens a new connection.
const RESPONSE_TIMEOUT_US: u64 = 5_000_000;

/// Maximum time until a server detects that a client has left without closing its connection.
const UNNOTICED_US: u64 = 8_000_000;

/// Maximum time until the leader knows that a disk is no longer full.
const SPACE_REPORT_MAX_US: u64 = 5_000_000;

/// Approximate maximum size of the deliveries that a client reads at once.
const READ_BYTES: usize = 64 << 10;

impl World {
    /// The client may move to a random server, and sends requests.
    pub(crate) fn run_client(&mut self, index: usize) {
        let think_us = self.swarm.clients.think_us;
        let client = &mut self.clients[index];
        let in_us = think_us / 2 + client.rng.below(think_us);
        // In some runs, the first client is mostly idle, so that its session may expire.
        let is_idle = index == 0 && client.rng.below(self.swarm.clients.first_client_interval) > 0;
        self.schedule(in_us, None, Event::RunClient(index));
        if is_idle && !self.faults_stopped {
            return;
        }
        if self.clients[index].connection.is_some() && self.should_disconnect(index) {
            self.disconnect_client(index);
        }
        if self.clients[index].connection.is_none() && !self.connect_client(index) {
            return;
        }
        if self.clients_paused {
            return self.restart_watch(index);
        }
        for _ in 0..=self.clients[index].rng.below(4) {
            if self.clients[index].outstanding() >= self.swarm.clients.outstanding {
                break;
            }
            if !self.send_next_request(index) {
                break;
            }
        }
    }

    fn should_disconnect(&mut self, index: usize) -> bool {
        let client = &mut self.clients[index];
        let may_wait = client.outstanding() == 0 || self.now_us < client.last_delivery_us + RESPONSE_TIMEOUT_US;
        !may_wait || (!self.clients_paused && client.rng.chance(self.swarm.clients.moves))
    }

    pub(crate) fn disconnect_client(&mut self, index: usize) {
        let client = &mut self.clients[index];
        let Some(connection) = client.on_disconnect(&mut self.checker) else { return };
        let Connection { server, outbox, .. } = connection;
        let is_cut = client.link.is_cut(self.now_us);
        self.abandon_link(index, connection);
        let client = &mut self.clients[index];
        let is_unnoticed = !self.faults_stopped && (is_cut || client.rng.chance(self.swarm.clients.moves_unnoticed));
        let in_us = client.rng.below(if is_unnoticed { UNNOTICED_US } else { 2_000 });
        self.count(if is_unnoticed { "clients left without notice" } else { "clients left" });
        self.schedule(in_us, Some(server), Event::ClientDisconnected(server, outbox));
    }

    /// The server detects that a client has left.
    pub(crate) fn detect_disconnect(&mut self, id: Id, incarnation: Option<u64>, outbox: OutboxId) {
        if incarnation != Some(self.servers[id.0].incarnation) {
            return;
        }
        let Some(process) = &mut self.servers[id.0].process else { return };
        process.api.close(outbox);
        self.wake(id);
    }

    fn connect_client(&mut self, index: usize) -> bool {
        let running = self.running_ids();
        if running.is_empty() {
            return false;
        }
        let client = &mut self.clients[index];
        let id = running[client.rng.below(running.len() as u64) as usize];
        self.connect_client_to(index, id);
        true
    }

    fn connect_client_to(&mut self, index: usize, id: Id) {
        // A resumed watch may get more events at once than these limits allow. Until faults stop, such a watch is
        // canceled as lagging and resumed again.
        let small_limits = OutboxLimits { bytes_max: 1 << 20, watch_bytes_max: 8_000, low_water_bytes: 2_000 };
        let limits = if self.faults_stopped { OutboxLimits::default() } else { small_limits };
        let connection = self.open_outbox_in(self.clients[index].tenant.clone(), id, Order::Fifo, limits);
        self.print(|| format!("client {index} connects to {} as {:?}", id.server_id(), connection.outbox));
        self.clients[index].on_connect(connection, self.now_us);
    }

    /// Opens a connection to a running server.
    pub(crate) fn open_outbox(&mut self, id: Id, order: Order, limits: OutboxLimits) -> Connection {
        self.open_outbox_in(None, id, order, limits)
    }

    fn open_outbox_in(&mut self, tenant: Option<TenantName>, id: Id, order: Order, limits: OutboxLimits) -> Connection {
        let server = &mut self.servers[id.0];
        let incarnation = server.incarnation;
        let process = server.process.as_mut().expect("the server runs");
        process.next_outbox += 1;
        let outbox = OutboxId(process.next_outbox);
        process.api.open(outbox, tenant, order, limits);
        self.wake(id);
        Connection { server: id, incarnation, outbox }
    }

    /// Reads about `bytes_max` bytes of the deliveries of an outbox. `None` if its connection has ended.
    pub(crate) fn receive(&mut self, id: Id, outbox: OutboxId, bytes_max: usize) -> Option<Vec<Delivery>> {
        let api = &mut self.servers[id.0].process.as_mut()?.api;
        let mut deliveries = api.receive(outbox, bytes_max)?;
        if api.has_arrivals() {
            self.wake(id);
        }
        if let Some(flipped) = &self.servers[id.0].flipped {
            deliveries.iter_mut().for_each(|delivery| flipped.excuse(delivery));
        }
        Some(deliveries)
    }

    /// Whether a server may reject writes for lack of disk space: a disk is full, or was full until recently, and the
    /// leader may not know that the disk has space again.
    fn may_reject_writes(&self) -> bool {
        let is_full = |server: &Server| {
            server.process.as_ref().is_some_and(|process| process.refuses_writes || process.level >= SpaceLevel::Low)
        };
        self.disk_emptied_us.is_some_and(|emptied_us| self.now_us < emptied_us + SPACE_REPORT_MAX_US)
            || self.servers.iter().any(is_full)
    }

    /// Sends the client's next request. Returns false if there is none.
    fn send_next_request(&mut self, index: usize) -> bool {
        let may_reject_writes = self.may_reject_writes();
        let client = &mut self.clients[index];
        let Some(Connection { server, .. }) = client.connection else { return false };
        let server_ms = self.servers[server.0].clock.now(self.now_us).monotonic_ms;
        let context = &mut ClientContext { checker: &mut self.checker, swarm: &self.swarm.clients, server_ms };
        let Some((tag, request)) = client.next_request(context) else { return false };
        if may_reject_writes {
            client.expect_rejections();
        }
        self.send_request(index, tag, request);
        true
    }

    fn send_request(&mut self, index: usize, tag: Tag, request: Request) {
        let now_us = self.now_us;
        self.print(|| format!("client {index} -> {tag:?} {:?}", request.op));
        let client = &mut self.clients[index];
        if client.outstanding() == 1 {
            client.last_delivery_us = now_us;
        }
        self.send_to_server(index, tag, request);
    }

    fn restart_watch(&mut self, index: usize) {
        if !self.clients[index].watch.is_running {
            let (tag, request) = self.clients[index].start_watch();
            self.send_request(index, tag, request);
        }
    }

    /// A client sends a write that has to succeed, to this server or to any.
    pub(crate) fn probe(&mut self, index: usize, server: Option<Id>) {
        // The session may have ended, so the write uses none.
        self.disconnect_client(index);
        self.clients[index].abandon_session();
        server.into_iter().for_each(|id| self.connect_client_to(index, id));
        if server.is_some() || self.connect_client(index) {
            let (tag, request) = self.clients[index].probe(&mut self.checker);
            self.send_request(index, tag, request);
        }
    }

    /// Schedules that the client of this outbox reads its deliveries.
    pub(crate) fn schedule_read(&mut self, id: Id, outbox: OutboxId) {
        let incarnation = self.servers[id.0].incarnation;
        let is_same = |connection: &Connection| *connection == Connection { server: id, incarnation, outbox };
        if self.administrator.connection.as_ref().is_some_and(is_same) {
            return self.schedule_administrator_read();
        }
        if self.restorer.connection.as_ref().is_some_and(is_same) {
            return self.schedule_restorer_read();
        }
        let Some(index) = self.clients.iter().position(|client| client.connection.as_ref().is_some_and(is_same)) else {
            return;
        };
        let client = &mut self.clients[index];
        if !std::mem::replace(&mut client.is_read_due, true) {
            let in_us = 20 + client.rng.below(self.swarm.clients.read_us);
            self.schedule(in_us, None, Event::ReadClientDeliveries(index));
        }
    }

    /// A client reads its deliveries.
    pub(crate) fn read_client_deliveries(&mut self, index: usize) {
        let deliveries_blocked_until_us = self.clients[index].link.deliveries_blocked_until_us;
        if deliveries_blocked_until_us > self.now_us && !self.faults_stopped {
            return self.schedule_at(deliveries_blocked_until_us, None, Event::ReadClientDeliveries(index));
        }
        self.clients[index].is_read_due = false;
        let Some(Connection { server, outbox, .. }) = self.clients[index].connection else { return };
        let Some(batch) = self.receive(server, outbox, READ_BYTES) else { return };
        let has_more = !batch.is_empty();
        if has_more {
            self.clients[index].last_delivery_us = self.now_us;
        }
        for delivery in batch {
            self.print(|| format!("client {index} <- {delivery:?}"));
            if let Delivery::Close(error) = delivery {
                self.count("connections closed");
                self.clients[index].on_closed(&error, &mut self.checker);
                self.clients[index].on_disconnect(&mut self.checker);
                let incarnation = Some(self.servers[server.0].incarnation);
                return self.detect_disconnect(server, incarnation, outbox);
            }
            self.clients[index].receive(delivery, &mut self.checker);
        }
        if has_more {
            self.schedule_read(server, outbox);
        }
        if std::mem::take(&mut self.clients[index].has_new_session) && !self.clients_paused {
            self.send_next_request(index);
        }
    }

    /// The process of a server has ended, and with it all client connections.
    pub(crate) fn disconnect_clients_of(&mut self, id: Id) {
        for client in &mut self.clients {
            if client.connection.is_some_and(|connection| connection.server == id) {
                client.on_disconnect(&mut self.checker);
            }
        }
        self.contenders.iter_mut().for_each(|contender| contender.on_crash(id));
        self.administrator.on_crash(id);
        self.restorer.on_crash(id);
        self.anonymous_reader.on_crash(id);
    }
}
