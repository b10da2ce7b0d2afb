//! `Contender`: a client that competes with another one for a lock, by the rules of the client libraries. It counts its
//! session's timeout from its keep-alives, and repeats a write with the same request id at another server. It tells
//! [`Promises`] what a library would tell its caller.

use std::sync::Arc;

use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, Order};
use quorate_storage::sim::Rng;
use quorate_types::{
    Acl, Caller, Code, CreateMode, LocalOp, Op, Path, Precondition, Reply, Request, RequestId, Response, Scopes,
    SessionId, SessionSecret, Tag, Update, WriteOp,
};

use super::clients::Connection;
use super::invariants::promises::{LOCK, Promises};
use super::server::Id;
use super::world::{Event, World};

/// Maximum interval between two actions.
const INTERVAL_MAX_US: u64 = 150_000;

/// Time without a reply after which the contender leaves its server.
const STALL_US: u64 = 1_000_000;

/// Maximum time until a server detects that the contender has left.
const UNNOTICED_US: u64 = 5_000_000;

/// The timeout of each session.
const TIMEOUT_US: u64 = 1_000_000;

pub(crate) struct Contender {
    rng: Rng,
    /// Attaches its session to an ordered connection, as the Rust client does. Otherwise its calls are unary.
    attaches: bool,
    connection: Option<Connection>,
    is_attached: bool,
    session: Option<(SessionId, SessionSecret)>,
    next_keep_alive_us: u64,
    /// The requests without a reply, each with its tag and the time at which it was sent.
    in_flight: Vec<(Tag, Op, u64)>,
    /// The unfinished write.
    call: Option<Call>,
    /// Deletes the contender's znode, if it has created one.
    release: Option<WriteOp>,
    /// The last tag, which also numbers the calls.
    last_tag: u64,
}

struct Call {
    op: WriteOp,
    sequence: u64,
    /// An earlier attempt may have taken effect, or may still do so.
    is_in_doubt: bool,
}

impl Contender {
    pub(crate) fn new(rng: Rng, attaches: bool) -> Contender {
        Contender {
            rng,
            attaches,
            connection: None,
            is_attached: false,
            session: None,
            next_keep_alive_us: 0,
            in_flight: Vec::new(),
            call: None,
            release: None,
            last_tag: 0,
        }
    }

    pub(crate) fn on_crash(&mut self, id: Id) {
        if self.connection.is_some_and(|connection| connection.server == id) {
            self.leave();
        }
    }

    fn leave(&mut self) -> Option<Connection> {
        let is_writing = self.is_writing();
        if let Some(call) = &mut self.call {
            call.is_in_doubt |= is_writing;
        }
        self.in_flight.clear();
        self.is_attached = false;
        self.connection.take()
    }

    fn is_writing(&self) -> bool {
        self.in_flight.iter().any(|(_, op, _)| matches!(op, Op::Update(Update::Write(_))))
    }

    fn next_request(&mut self, now_us: u64, promises: &mut Promises) -> Option<(Tag, Request)> {
        self.last_tag += 1;
        let mut request_id = None;
        let op: Op = match self.session {
            None if self.in_flight.is_empty() => {
                let timeout_ms = (TIMEOUT_US / 1_000) as u32;
                Update::OpenSession { timeout_ms, secret: SessionSecret::default() }.into()
            }
            None => return None,
            Some(_) if self.attaches && !self.is_attached => {
                self.is_attached = true;
                LocalOp::AttachSession { exclusive: true }.into()
            }
            Some(_) if now_us >= self.next_keep_alive_us => {
                self.next_keep_alive_us = now_us + TIMEOUT_US / 3;
                LocalOp::Touch.into()
            }
            Some(_) if self.is_writing() => return None,
            Some((session, _)) => {
                // A holder keeps the lock for a while.
                if self.call.is_none() && self.release.is_some() && self.rng.below(20) > 0 {
                    return None;
                }
                let sequence = self.last_tag;
                let call = self.call.get_or_insert_with(|| {
                    promises.on_release(session);
                    let op = self.release.take().unwrap_or_else(|| create(session, sequence));
                    Call { op, sequence, is_in_doubt: false }
                });
                request_id =
                    Some(RequestId { client: 0, sequence: call.sequence, acknowledged_through: call.sequence - 1 });
                Update::Write(call.op.clone()).into()
            }
        };
        self.in_flight.push((Tag(self.last_tag), op.clone(), now_us));
        let scopes = if is_unproven(Tag(self.last_tag), &op) { Scopes::NONE } else { Scopes::default() };
        let caller = Arc::new(Caller { scopes, ..Caller::anonymous() });
        let request = Request { session: self.session, request_id, ..Request::new(op, caller) };
        Some((Tag(self.last_tag), request))
    }

    fn on_reply(&mut self, tag: Tag, response: Response, now_us: u64, promises: &mut Promises) {
        // Requests of an earlier session are forgotten.
        let Some(index) = self.in_flight.iter().position(|(sent, ..)| *sent == tag) else { return };
        let (_, op, sent_us) = self.in_flight.remove(index);
        if let (Op::Update(Update::OpenSession { secret, .. }), Ok(Reply::Session { id, .. })) = (&op, &response) {
            self.session = Some((*id, *secret));
            self.is_attached = false;
        }
        let Some((session, _)) = self.session else { return };
        match (op, &response) {
            (Op::Update(Update::Write(_)), _) => self.on_write_reply(session, &response, now_us, promises),
            (_, Ok(_)) => promises.on_kept_alive(session, sent_us, TIMEOUT_US),
            (_, Err(_)) => {}
        }
        if response.as_ref().is_err_and(|error| error.code() == Code::SessionExpired) {
            // A write that waits for its repetition fails with its session.
            if self.call.is_some() && !self.is_writing() {
                self.on_write_reply(session, &response, now_us, promises);
            }
            promises.on_release(session);
            self.session = None;
            self.call = None;
            self.release = None;
            self.in_flight.clear();
        }
    }

    fn on_write_reply(&mut self, session: SessionId, response: &Response, now_us: u64, promises: &mut Promises) {
        let call = self.call.take().expect("a write belongs to a call");
        match response {
            Ok(Reply::Created { stat, .. }) => {
                promises.on_acquired(session, now_us);
                let path = Path::new(LOCK).unwrap();
                let precondition = Precondition::Mzxid(stat.mzxid);
                self.release = Some(WriteOp::Delete { path, precondition });
            }
            Ok(_) => {}
            Err(error) if error.code() == Code::Unavailable => {
                self.call = Some(Call { is_in_doubt: call.is_in_doubt || error.maybe_applied(), ..call });
            }
            Err(error) => {
                let maybe_applied = error.maybe_applied() || call.is_in_doubt;
                if let (false, WriteOp::Create { data: Some(token), .. }) = (maybe_applied, call.op) {
                    promises.on_not_applied(token);
                }
            }
        }
    }
}

/// Whether the contender attaches its session like a ZooKeeper client, before it has sent its token.
fn is_unproven(tag: Tag, op: &Op) -> bool {
    tag.0.is_multiple_of(3) && matches!(op, Op::Local(LocalOp::AttachSession { .. }))
}

/// Creates the lock, with data that no other call has.
fn create(session: SessionId, sequence: u64) -> WriteOp {
    let path = Path::new(LOCK).unwrap();
    let data = Some(format!("{session} {sequence}").into());
    WriteOp::Create { path, data, acl: Acl::OPEN.entries(), mode: CreateMode::Ephemeral, parents: true }
}

impl World {
    /// The contender reads its replies, may move to another server, and sends a request.
    pub(crate) fn run_contender(&mut self, index: usize) {
        let is_closed = self.read_contender_deliveries(index);
        let now_us = self.now_us;
        let stops = self.faults_stopped;
        let contender = &mut self.contenders[index];
        let is_stalled = contender.in_flight.first().is_some_and(|(.., sent_us)| now_us > sent_us + STALL_US);
        if (stops || is_closed || is_stalled || contender.rng.below(30) == 0)
            && let Some(Connection { server, incarnation, outbox }) = contender.leave()
        {
            let in_us = if stops || is_closed { 0 } else { contender.rng.below(UNNOTICED_US) };
            self.schedule_at(now_us + in_us, Some(incarnation), Event::ClientDisconnected(server, outbox));
        }
        if stops {
            return;
        }
        self.send_contender_request(index);
        let rng = &mut self.contenders[index].rng;
        // After a pause of about the timeout, the next keep-alive races with the expiry of the session.
        let pause_us = if rng.below(25) == 0 { TIMEOUT_US * 9 / 10 } else { 0 };
        let in_us = pause_us + rng.below(INTERVAL_MAX_US) + rng.below(1 + pause_us / 10);
        self.schedule(in_us, None, Event::RunContender(index));
    }

    /// Returns whether the server has closed the connection.
    fn read_contender_deliveries(&mut self, index: usize) -> bool {
        let Some(Connection { server, outbox, .. }) = self.contenders[index].connection else { return false };
        let Some(deliveries) = self.receive(server, outbox, usize::MAX) else { return true };
        for delivery in deliveries {
            self.print(|| format!("contender {index} <- {delivery:?}"));
            match delivery {
                Delivery::Reply { tag, response, .. } => {
                    self.contenders[index].on_reply(tag, response, self.now_us, &mut self.checker.promises);
                }
                Delivery::Close(_) => return true,
                // The reply to the next request says why.
                _ => {}
            }
        }
        false
    }

    fn send_contender_request(&mut self, index: usize) {
        let running = self.running_ids();
        if self.contenders[index].connection.is_none() && !running.is_empty() {
            let contender = &mut self.contenders[index];
            let id = running[contender.rng.below(running.len() as u64) as usize];
            let order = if contender.attaches { Order::Fifo } else { Order::None };
            self.contenders[index].connection = Some(self.open_outbox(id, order, OutboxLimits::default()));
        }
        let contender = &mut self.contenders[index];
        let Some(Connection { server, outbox, .. }) = contender.connection else { return };
        let Some((tag, request)) = contender.next_request(self.now_us, &mut self.checker.promises) else { return };
        self.print(|| format!("contender {index} -> {} {tag:?} {:?}", server.server_id(), request.op));
        let process = self.servers[server.0].process.as_mut().expect("connections end with their process");
        process.api.send(outbox, tag, request);
        self.wake(server);
    }
}
