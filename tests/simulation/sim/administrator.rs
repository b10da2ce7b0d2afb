//! `Administrator`: a client that changes the members, transfers leadership and lists sessions. It sends one request at
//! a time to any server, and sometimes repeats a request.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, Order};
use quorate_storage::sim::Rng;
use quorate_types::{
    Caller, LeaderOp, MemberRole, MembersChange, NewMember, Op, OutboxId, Reconfigure, Reply, Request, Response,
    SessionId, SessionQuery, Tag,
};

use super::clients::Connection;
use super::invariants::administration::{AdminOutcome, AdminRequest};
use super::server::Id;
use super::world::{Event, World};

/// Time without a response after which the administrator opens a new connection.
const RESPONSE_TIMEOUT_US: u64 = 7_000_000;

/// Maximum delay before a response is read.
const READ_DELAY_MAX_US: u64 = 1_000;

/// A peer address on which no server can listen.
pub(crate) const UNAVAILABLE_ADDRESS: &[u8] = b"taken";

pub(crate) struct Administrator {
    rng: Rng,
    pub(crate) connection: Option<Connection>,
    is_read_due: bool,
    next_tag: u64,
    pub(crate) pending: Option<AdminRequest>,
    /// The last operation, if it is worth repeating: it succeeded, or its outcome is unknown.
    repeat: Option<Op>,
    /// Tags of requests whose outcome was reported as unknown. Without FIFO order, a second response may follow.
    unresolved: BTreeSet<Tag>,
    /// The response to the last request.
    pub(crate) response: Option<Response>,
}

impl Administrator {
    pub(crate) fn new(rng: Rng) -> Administrator {
        Administrator {
            rng,
            connection: None,
            is_read_due: false,
            next_tag: 1,
            pending: None,
            repeat: None,
            unresolved: BTreeSet::new(),
            response: None,
        }
    }

    pub(crate) fn on_crash(&mut self, id: Id) {
        if self.connection.take_if(|connection| connection.server == id).is_some() {
            self.pending = None;
        }
    }
}

impl World {
    pub(crate) fn schedule_administration(&mut self) {
        let every_us = self.swarm.administration.every_ms * 1000;
        if every_us > 0 {
            let in_us = self.administrator.rng.below(2 * every_us);
            self.schedule(in_us, None, Event::Administer);
        }
    }

    /// Starts the next operation, unless one is in flight.
    pub(crate) fn administer(&mut self) {
        self.schedule_administration();
        if self.faults_stopped {
            return;
        }
        if let Some(AdminRequest { since_us, .. }) = self.administrator.pending {
            if self.now_us < since_us + RESPONSE_TIMEOUT_US {
                return;
            }
            self.disconnect_administrator();
        } else if self.administrator.rng.below(3) == 0 {
            self.disconnect_administrator();
        }
        let op = self.choose_admin_op();
        self.send_admin_request(op);
    }

    fn choose_admin_op(&mut self) -> Op {
        let Administrator { rng, repeat, .. } = &mut self.administrator;
        if let Some(op) = repeat.take()
            && rng.coin()
        {
            return op;
        }
        match rng.below(10) {
            1..4 if self.swarm.has_operators => {
                LeaderOp::Sessions(SessionQuery::Page { after: SessionId::NONE, limit: 100 }).into()
            }
            0 => Op::Leader(LeaderOp::Members),
            _ if rng.chance(self.swarm.administration.transfers) => {
                let to = rng.below(self.servers.len() as u64 + 1) as usize;
                Op::Leader(LeaderOp::TransferLeadership {
                    target: (to < self.servers.len()).then(|| Id(to).server_id()),
                })
            }
            _ => self.choose_members(),
        }
    }

    /// A random change of the members.
    fn choose_members(&mut self) -> Op {
        let current = self.checker.history.active_members();
        let next_tag = self.administrator.next_tag;
        let rng = &mut self.administrator.rng;
        let mut add = BTreeMap::new();
        let mut remove = BTreeSet::new();
        let is_small = rng.coin();
        for id in (0..self.servers.len()).map(Id) {
            // Some changes name about one server, others name all servers.
            if is_small && rng.below(self.servers.len() as u64) > 0 {
                continue;
            }
            match rng.below(4) {
                0 => drop(remove.insert(id.server_id())),
                1 => drop(add.insert(id.server_id(), new_member(MemberRole::Observer))),
                _ => drop(add.insert(id.server_id(), new_member(MemberRole::Participant))),
            }
        }
        for (server, member) in &mut add {
            // Computed, not drawn at random: an additional draw would change the runs of regression seeds.
            member.address = Some(Bytes::from_static(match (next_tag + u64::from(server.0)) % 8 {
                0 => UNAVAILABLE_ADDRESS,
                1 | 2 => b"one",
                3 => b"another",
                _ => b"",
            }));
        }
        if add.is_empty() && remove.is_empty() {
            // An empty change would only create a new version, and ConfigSafety expects every change to change members.
            return Op::Leader(LeaderOp::Members);
        }
        let if_version = [None, Some(current.version)][rng.below(2) as usize];
        let change = if !is_small && rng.coin() {
            MembersChange::Replace(add)
        } else {
            MembersChange::Incremental { add, remove }
        };
        Op::Reconfigure(Reconfigure { change, if_version })
    }

    /// Sends a request over the current connection, or over a new connection to a random server.
    pub(crate) fn send_admin_request(&mut self, op: Op) {
        if self.administrator.connection.is_none() && !self.connect_administrator() {
            return;
        }
        let Some(Connection { server, outbox, .. }) = self.administrator.connection else { return };
        self.print(|| format!("administrator -> {}: {op:?}", server.server_id()));
        let tag = Tag(self.administrator.next_tag);
        self.administrator.next_tag += 1;
        self.administrator.pending = Some(AdminRequest::new(tag, op.clone(), self.now_us, &self.checker.history));
        let mut request = Request::new(op, Arc::new(Caller::anonymous()));
        if self.administrator.rng.coin() {
            request.deadline_ms = self.now_of(server).monotonic_ms + 1 + self.administrator.rng.below(10_000);
        }
        let Some(process) = &mut self.servers[server.0].process else { return };
        process.api.send(outbox, tag, request);
        self.wake(server);
    }

    fn connect_administrator(&mut self) -> bool {
        let running = self.running_ids();
        if running.is_empty() {
            return false;
        }
        let rng = &mut self.administrator.rng;
        let id = running[rng.below(running.len() as u64) as usize];
        let order = [Order::Fifo, Order::None][rng.below(2) as usize];
        let connection = self.open_outbox(id, order, OutboxLimits::default());
        self.administrator.connection = Some(connection);
        true
    }

    pub(crate) fn disconnect_administrator(&mut self) {
        self.administrator.pending = None;
        self.administrator.response = None;
        if let Some(Connection { server, outbox, .. }) = self.administrator.connection.take() {
            let in_us = self.administrator.rng.below(2_000);
            self.schedule(in_us, Some(server), Event::ClientDisconnected(server, outbox));
        }
    }

    pub(crate) fn schedule_administrator_read(&mut self) {
        if !std::mem::replace(&mut self.administrator.is_read_due, true) {
            let in_us = 20 + self.administrator.rng.below(READ_DELAY_MAX_US);
            self.schedule(in_us, None, Event::ReadAdministratorDeliveries);
        }
    }

    pub(crate) fn read_administrator_deliveries(&mut self) {
        self.administrator.is_read_due = false;
        let Some(Connection { server, outbox, .. }) = self.administrator.connection else { return };
        let Some(batch) = self.receive(server, outbox, usize::MAX) else { return };
        for delivery in batch {
            self.print(|| format!("administrator <- {delivery:?}"));
            match delivery {
                Delivery::Reply { tag, response, .. } => self.handle_admin_response(server, outbox, tag, response),
                Delivery::Close(_) => return self.disconnect_administrator(),
                other => panic!("unexpected delivery: {other:?}"),
            }
        }
    }

    fn handle_admin_response(&mut self, server: Id, outbox: OutboxId, tag: Tag, response: Response) {
        let Some(pending) = self.administrator.pending.take_if(|pending| pending.tag == tag) else {
            assert!(
                self.administrator.unresolved.remove(&tag),
                "AdminTruth: a second response to {tag:?}: {response:?}"
            );
            return;
        };
        let checker = &mut self.checker;
        let outcome =
            checker.administration.check_response(&pending, server.server_id(), outbox, &response, &checker.history);
        if let Ok(Reply::SessionPage(page)) = &response {
            for listed in &page.sessions {
                self.checker.sessions.check_listed(listed);
                self.clients.iter().for_each(|client| client.check_listed(listed));
                if listed.client.as_ref().is_some_and(|client| client.server != server.server_id()) {
                    self.count("listed clients of other servers");
                }
            }
        }
        if outcome == AdminOutcome::Unknown {
            self.administrator.unresolved.insert(tag);
        }
        if let Ok(Reply::Reconfigured(members)) = &response
            && members.voters().any(|voter| Id::of(voter).0 >= self.swarm.founders())
        {
            self.count("new servers that vote");
        }
        if let Ok(Reply::Reconfigured(members)) = &response
            && let Some(before) = self.checker.history.members_of(pending.version)
            && before.servers.keys().any(|old| self.is_running(Id::of(*old)) && !members.servers.contains_key(old))
        {
            self.count("removed servers that keep running");
        }
        self.administrator.repeat = (outcome != AdminOutcome::Refused).then_some(pending.op);
        self.administrator.response = Some(response);
    }
}

pub(crate) fn new_member(role: MemberRole) -> NewMember {
    NewMember { role, address: Some(Bytes::new()) }
}
