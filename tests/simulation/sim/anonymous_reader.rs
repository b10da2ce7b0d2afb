//! `AnonymousReader`: a client that reads one znode from a random server, in a unary call. Its requests have no
//! session and no minimum zxid, so its replies show whether servers keep to the maximum staleness of reads.

use std::sync::Arc;

use quorate_replica::Delivery;
use quorate_runtime::inbox::ClientItem;
use quorate_storage::sim::Rng;
use quorate_types::{Caller, Code, LocalOp, Op, Path, ReadOp, Request, Tag};

use super::clients::Connection;
use super::invariants::Checker;
use super::invariants::shared_znodes::SHARED;
use super::server::Id;
use super::world::{Event, World};

/// Maximum interval between two reads.
const INTERVAL_MAX_US: u64 = 200_000;

pub(crate) struct AnonymousReader {
    rng: Rng,
    connection: Option<Connection>,
    tag: Tag,
    path: &'static str,
    sent_us: u64,
    is_answered: bool,
}

impl AnonymousReader {
    pub(crate) fn new(rng: Rng) -> AnonymousReader {
        AnonymousReader { rng, connection: None, tag: Tag(0), path: SHARED[0], sent_us: 0, is_answered: false }
    }

    pub(crate) fn on_crash(&mut self, id: Id) {
        self.connection.take_if(|connection| connection.server == id);
    }

    pub(crate) fn awaits(&self, from: Connection, tag: Tag) -> bool {
        self.connection == Some(from) && self.tag == tag
    }

    /// Checks a delivery, if it is for this client.
    pub(crate) fn receive(&mut self, from: Connection, delivery: &Delivery, now_us: u64, checker: &mut Checker) {
        if !matches!(delivery, Delivery::Reply { tag, .. } if self.awaits(from, *tag)) {
            return;
        }
        self.is_answered = true;
        if let Delivery::Reply { zxid, response, .. } = delivery
            && response.as_ref().err().is_none_or(|error| error.code() == Code::NoNode)
        {
            checker.timeliness.check_reply(*zxid, self.sent_us, now_us);
            checker.reads.check_reply(self.path, *zxid, response);
        }
    }
}

impl World {
    pub(crate) fn schedule_anonymous_read(&mut self) {
        let in_us = self.anonymous_reader.rng.below(INTERVAL_MAX_US);
        self.schedule(in_us, None, Event::AnonymousRead);
    }

    /// Disconnects after the response, and sometimes without one. Without a connection, connects and reads again.
    pub(crate) fn run_anonymous_reader(&mut self) {
        let disconnects =
            self.faults_stopped || self.anonymous_reader.is_answered || self.anonymous_reader.rng.below(20) == 0;
        if disconnects {
            self.anonymous_reader.connection = None;
        }
        if self.faults_stopped {
            return;
        }
        if self.anonymous_reader.connection.is_none() {
            self.send_anonymous_read();
        }
        self.schedule_anonymous_read();
    }

    fn send_anonymous_read(&mut self) {
        let running = self.running_ids();
        if running.is_empty() {
            return;
        }
        let rng = &mut self.anonymous_reader.rng;
        let id = running[rng.below(running.len() as u64) as usize];
        let path = SHARED[rng.below(SHARED.len() as u64) as usize];
        let server = &mut self.servers[id.0];
        let Some(process) = &mut server.process else { return };
        let connection = Connection { server: id, incarnation: server.incarnation, outbox: process.calls };
        self.anonymous_reader.tag.0 += 1;
        self.anonymous_reader.path = path;
        self.anonymous_reader.is_answered = false;
        self.anonymous_reader.connection = Some(connection);
        self.anonymous_reader.sent_us = self.now_us;
        let op = Op::Local(LocalOp::Read {
            op: ReadOp::Get { path: Path::new(path).expect("shared paths are valid") },
            watch: false,
        });
        let request = Request::new(op, Arc::new(Caller::anonymous()));
        process.api.add(ClientItem::Call { tag: self.anonymous_reader.tag, request });
        self.wake(id);
    }
}
