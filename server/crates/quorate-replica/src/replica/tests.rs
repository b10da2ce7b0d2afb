//! Tests of a single replica, which leads alone. Each test decides when the disk reports operations as durable.

mod expiry;
mod long_lists;
mod past_trees;
mod quotas;
mod reservations;
mod restores;
mod snapshots;
mod tenants;
mod timelines;
mod work_budget;
mod write_budget;

use std::sync::Arc;
use std::vec::Vec;

use bytes::Bytes;
use quorate_types::{
    Caller, ClusterId, Consistency, CreateMode, Epoch, LocalOp, LogPosition, Op, Path, Precondition, ReadOp, Reply,
    Request, Response, ServerId, SessionId, SessionSecret, StreamTree, StreamWatch, Tag, TimelineId, Update, WatchId,
    WatchOp, WatchScope, WriteOp, Zxid,
};
use quorate_zab::Promise;

use super::*;
use crate::effect::{DiskOp, SessionEnd, WatchItem};
use crate::{Order, RecoveredState, Recovery};

const SECRET: SessionSecret = SessionSecret([7; 16]);

struct Server {
    replica: Replica,
    now: Now,
    /// Submitted operations that are not durable yet.
    submitted: Vec<DiskOp>,
    /// The durable records.
    log: Vec<quorate_types::Frame>,
    /// The durable promise.
    promise: Promise,
}

fn config() -> Config {
    // A turn has room for the largest multi.
    Config { hash_seed: 1, write_budget_bytes: limits::WORK_BUDGET_BYTES, ..Config::new(ServerId(1), ClusterId(9), 1) }
}

impl Server {
    /// A new server that is an established leader.
    fn new() -> Server {
        let mut server = Server::start(config(), Vec::new(), Promise::default(), Zxid::ZERO);
        server.sync_all();
        assert!(server.replica.status().serving);
        server
    }

    /// Starts a server with this log and promise on its disk. It knows that the log is committed up to `commit`.
    fn start(config: Config, log: Vec<quorate_types::Frame>, promise: Promise, commit: Zxid) -> Server {
        let state = RecoveredState { promise, commit, ..RecoveredState::empty() };
        let mut recovery = Recovery::new(config, state, Tree::new(1));
        log.iter().cloned().for_each(|frame| recovery.push(frame).unwrap());
        let now = Now { monotonic_ms: 1_000, wall_ms: 1_700_000_000_000 };
        let mut server = Server { replica: recovery.finish(now), now, submitted: Vec::new(), log, promise };
        server.flush();
        server
    }

    /// Ends a turn, and submits its disk operations.
    fn flush(&mut self) {
        self.replica.flush(self.now);
        self.submitted.append(&mut self.replica.effects_mut().disk);
    }

    /// Executes a turn with one input.
    fn step(&mut self, input: Input) {
        self.replica.step(input, self.now);
        self.flush();
    }

    /// The disk reports the oldest `count` operations as durable.
    fn sync(&mut self, count: usize) {
        let mut last = 0;
        for op in self.submitted.drain(..count).collect::<Vec<_>>() {
            match op {
                DiskOp::Append { token, frame } => {
                    last = token;
                    self.log.push(frame);
                }
                DiskOp::Promise { token, accepted_epoch, accepted_leader } => {
                    last = token;
                    self.promise = Promise { epoch: accepted_epoch, leader: Some(accepted_leader) };
                }
                DiskOp::Purge { .. } => {}
                other => panic!("a standalone server does not request {other:?}"),
            }
        }
        let boot_id = self.replica.cx.config.boot_id;
        self.step(Input::Disk(DiskInput::Synced { boot_id, token: last }));
    }

    /// The disk reports everything, and the server takes as many turns as it needs to apply that.
    fn sync_all(&mut self) {
        while !self.submitted.is_empty() || self.replica.cx.agreement.unapplied_bytes() > 0 {
            self.sync(self.submitted.len());
        }
    }

    fn set_timeline_id(&mut self, id: TimelineId) {
        self.replica.step(Input::NameTimeline(id), self.now);
        self.flush();
        self.sync_all();
    }

    fn open(&mut self, outbox: u64, order: Order) {
        self.step(Input::Client(ClientInput::Open { outbox: OutboxId(outbox), order }));
    }

    /// Sends a request on an outbox. `tag` identifies its reply.
    fn request(&mut self, outbox: u64, tag: u64, request: Request) {
        self.step(Input::Client(ClientInput::Request { outbox: OutboxId(outbox), tag: Tag(tag), request }));
    }

    fn send(&mut self, outbox: u64, tag: u64, op: impl Into<Op>) {
        self.request(outbox, tag, request(op));
    }

    /// Advances the time while the disk reports everything.
    fn advance(&mut self, ms: u64) {
        for _ in 0..ms / limits::TICK_MS {
            self.now.monotonic_ms += limits::TICK_MS;
            self.now.wall_ms += limits::TICK_MS as i64;
            self.step(Input::Tick { received_until_ms: self.now.monotonic_ms });
            self.sync_all();
        }
    }

    /// Advances the time while the disk reports nothing.
    fn stall(&mut self, ms: u64) {
        for _ in 0..ms / limits::TICK_MS {
            self.now.monotonic_ms += limits::TICK_MS;
            self.step(Input::Tick { received_until_ms: self.now.monotonic_ms });
        }
    }

    /// Sends a write with a deadline while the disk reports nothing. Returns the error with which the write times out,
    /// [`limits::REFUSAL_MARGIN_MS`] before this deadline.
    fn time_out(&mut self, write: Update) -> Error {
        let outbox = 99;
        let deadline_ms = self.now.monotonic_ms + 1_000;
        self.open(outbox, Order::None);
        self.request(outbox, 1, Request { deadline_ms, ..request(write) });
        self.stall(1_000 - limits::REFUSAL_MARGIN_MS);
        match self.take_deliveries().pop() {
            Some(Delivery::Reply { response: Err(error), .. }) => error,
            other => panic!("{other:?}"),
        }
    }

    fn take_deliveries(&mut self) -> Vec<Delivery> {
        self.replica.effects_mut().outbox.drain(..).map(|(_, delivery)| delivery).collect()
    }

    /// Takes the replies, as `(tag, error code)`.
    fn take_replies(&mut self) -> Vec<(u64, Option<Code>)> {
        let replied = |delivery| match delivery {
            Delivery::Reply { tag, response, .. } => Some((tag.0, response.err().map(|error| error.code()))),
            _ => None,
        };
        self.take_deliveries().into_iter().filter_map(replied).collect()
    }

    fn open_session(&mut self, outbox: u64, tag: u64) -> SessionId {
        self.send(outbox, tag, Update::OpenSession { timeout_ms: 1_000, secret: SECRET });
        self.sync_all();
        match self.take_deliveries().pop() {
            Some(Delivery::Reply { response: Ok(Reply::Session { id, .. }), .. }) => id,
            other => panic!("{other:?}"),
        }
    }
}

fn request(op: impl Into<Op>) -> Request {
    Request::new(op, Arc::new(Caller::anonymous()))
}

fn path(text: &str) -> Path {
    Path::new(text).unwrap()
}

fn create(at: &str, mode: CreateMode) -> Update {
    let acl = quorate_types::Acl::OPEN.entries();
    Update::Write(WriteOp::Create { path: path(at), data: Some(Bytes::from_static(b"x")), acl, mode, parents: false })
}

fn delete(at: &str) -> Update {
    Update::Write(WriteOp::Delete { path: path(at), precondition: Precondition::None })
}

fn stream(at: &str) -> LocalOp {
    LocalOp::StreamTree(StreamTree { path: path(at), with_data: true, depth_max: u32::MAX, search: None, at: None })
}

fn stream_watch(id: u64, at: &str) -> StreamWatch {
    StreamWatch {
        id: WatchId(id),
        path: path(at),
        scope: WatchScope::Node,
        start: None,
        send_initial: false,
        with_data: false,
        with_previous_data: false,
        exclude: quorate_types::ChangeFilter::default(),
        progress_ms: 0,
        access: None,
    }
}

fn get(at: &str) -> LocalOp {
    LocalOp::Read { op: ReadOp::Get { path: path(at) }, watch: false }
}

#[test]
fn requests_before_closing_a_session_are_answered() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    let id = server.open_session(1, 0);
    let attach = Request { session: Some((id, SECRET)), ..request(LocalOp::AttachSession { exclusive: true }) };
    server.request(1, 1, attach);
    server.sync_all();
    server.take_deliveries();
    // The read waits for the write before it. Meanwhile the end of the session is proposed.
    server.send(1, 2, create("/a", CreateMode::Persistent));
    server.send(1, 3, get("/a"));
    server.send(1, 4, Update::CloseSession);
    server.send(1, 5, get("/a"));
    server.sync_all();
    assert_eq!(server.take_replies(), [(2, None), (3, None), (4, None), (5, Some(Code::SessionExpired))]);
}

#[test]
fn write_is_acknowledged_once_it_is_durable() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.send(1, 2, create("/b", CreateMode::Persistent));
    assert_eq!(server.take_replies(), []);
    server.sync(1);
    assert_eq!(server.take_replies(), [(1, None)]);
    server.sync(1);
    assert_eq!(server.take_replies(), [(2, None)]);
}

#[test]
fn completed_disk_operations_of_another_incarnation_are_ignored() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.step(Input::Disk(DiskInput::Synced { boot_id: 77, token: 1_000 }));
    assert_eq!(server.take_replies(), []);
}

#[test]
fn read_waits_only_for_earlier_writes_of_its_outbox() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.open(2, Order::Fifo);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.send(1, 2, get("/a"));
    server.send(1, 3, delete("/a"));
    server.send(1, 4, get("/a"));
    server.send(2, 5, get("/a"));
    assert_eq!(server.take_replies(), [(5, Some(Code::NoNode))]);
    server.sync_all();
    assert_eq!(server.take_replies(), [(1, None), (2, None), (3, None), (4, Some(Code::NoNode))]);
}

#[test]
fn errors_wait_for_pending_writes() {
    let mut server = Server::new();
    server.open(1, Order::None);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.send(1, 2, create("/a", CreateMode::Persistent));
    server.send(1, 3, delete("/nothing"));
    assert_eq!(server.take_replies(), []);
    server.sync_all();
    assert_eq!(server.take_replies(), [(1, None), (2, Some(Code::NodeExists)), (3, Some(Code::NoNode))]);
    server.send(1, 4, delete("/nothing"));
    assert_eq!(server.take_replies(), [(4, Some(Code::NoNode))], "without pending writes it is answered immediately");
}

#[test]
fn requests_do_not_wait_for_a_streamed_tree() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.send(1, 1, stream("/"));
    server.send(1, 2, get("/"));
    server.send(1, 3, stream("/nothing"));
    server.step(Input::Client(ClientInput::Ready { outbox: OutboxId(1) }));
    let mut replies = server.take_replies();
    replies.sort_unstable_by_key(|(tag, _)| *tag);
    assert_eq!(replies, [(1, None), (2, None), (3, Some(Code::NoNode))]);
}

#[test]
fn watch_event_precedes_the_reply_to_its_write() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.send(1, 1, LocalOp::Watch(WatchOp::Create(stream_watch(1, "/a"))));
    server.send(1, 2, create("/a", CreateMode::Persistent));
    server.sync_all();
    let order: Vec<&str> = server
        .take_deliveries()
        .iter()
        .map(|delivery| match delivery {
            Delivery::Watch { item: WatchItem::Created(..), .. } => "watching",
            Delivery::Watch { item: WatchItem::Events(_), .. } => "event",
            Delivery::Reply { tag: Tag(1), .. } => "watch done",
            Delivery::Reply { .. } => "reply",
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(order, ["watching", "watch done", "event", "reply"]);
}

#[test]
fn expired_session_loses_its_ephemerals_and_notifies_its_outbox() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    let id = server.open_session(1, 1);
    server.request(
        1,
        2,
        Request { session: Some((id, SECRET)), ..request(LocalOp::AttachSession { exclusive: true }) },
    );
    server.send(1, 3, create("/e", CreateMode::Ephemeral));
    server.sync_all();
    assert_eq!(server.take_replies(), [(2, None), (3, None)]);
    for _ in 0..5 {
        server.advance(800);
        server.send(1, 4, LocalOp::Touch);
    }
    assert!(server.replica.tree().stat("/e").is_some());
    server.take_deliveries();
    server.advance(1_500);
    assert_eq!(server.take_deliveries(), [Delivery::Session { id, end: SessionEnd::Expired }]);
    assert!(server.replica.tree().stat("/e").is_none());
    server.send(1, 5, create("/f", CreateMode::Ephemeral));
    assert_eq!(server.take_replies(), [(5, Some(Code::SessionExpired))]);
}

#[test]
fn waiting_touch_keeps_the_session_alive() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    let id = server.open_session(1, 1);
    server.request(
        1,
        2,
        Request { session: Some((id, SECRET)), ..request(LocalOp::AttachSession { exclusive: true }) },
    );
    server.send(1, 3, create("/slow", CreateMode::Persistent));
    for tag in 4..40 {
        server.stall(100);
        server.send(1, tag, LocalOp::Touch);
    }
    server.sync_all();
    assert_eq!(server.take_replies().len(), 38);
    assert!(server.replica.tree().session(id).is_some());
}

#[test]
fn only_writes_that_a_disk_stores_are_measured() {
    let mut server = Server::new();
    server.open(1, Order::None);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.now.monotonic_ms += 30;
    server.sync_all();
    let queue_ms = server.replica.cx.pipeline.load.queue_ms();
    assert!(queue_ms > 30, "{queue_ms}");
    let check = WriteOp::Check { path: path("/a"), precondition: Precondition::None };
    server.send(1, 2, Update::Multi([check].into()));
    assert_eq!(server.take_replies(), [(1, None), (2, None)]);
    assert_eq!(server.replica.cx.pipeline.load.queue_ms(), queue_ms);
}

#[test]
fn session_does_not_expire_while_requests_are_delayed() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    let id = server.open_session(1, 1);
    let received_until_ms = server.now.monotonic_ms;
    for _ in 0..100 {
        server.now.monotonic_ms += limits::TICK_MS;
        server.step(Input::Tick { received_until_ms });
    }
    server.sync_all();
    assert!(server.replica.tree().session(id).is_some());
    server.advance(500);
    assert!(server.replica.tree().session(id).is_none(), "there was no request");
}

#[test]
fn wrong_secret_is_rejected_and_does_not_extend_the_session() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    let id = server.open_session(1, 1);
    for tag in 2..6 {
        server.advance(500);
        let wrong_secret = Some((id, SessionSecret([8; 16])));
        server.request(1, tag, Request { session: wrong_secret, ..request(LocalOp::Touch) });
    }
    assert_eq!(server.take_replies().last(), Some(&(5, Some(Code::SessionExpired))));
}

#[test]
fn request_without_its_scope_extends_the_session() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    let id = server.open_session(1, 1);
    let session = server.replica.tree().session(id).map(|session| (id, session.secret));
    let caller = Arc::new(Caller { scopes: quorate_types::Scopes::ZNODE_WRITE, ..Caller::anonymous() });
    for tag in 2..10 {
        server.advance(500);
        server.request(1, tag, Request { session, ..Request::new(get("/"), Arc::clone(&caller)) });
    }
    assert_eq!(server.take_replies().last(), Some(&(9, Some(Code::NoAuth))));
    assert!(server.replica.tree().session(id).is_some());
}

#[test]
fn previous_owner_of_a_moved_session_is_closed() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.open(2, Order::Fifo);
    let id = server.open_session(1, 1);
    let attach = Request { session: Some((id, SECRET)), ..request(LocalOp::AttachSession { exclusive: true }) };
    server.request(1, 2, attach.clone());
    server.take_deliveries();
    server.request(2, 3, attach);
    let delivered: Vec<_> =
        server.replica.effects_mut().outbox.drain(..).filter(|(outbox, _)| *outbox == OutboxId(1)).collect();
    let [(_, moved), (_, closed)] = &delivered[..] else { panic!("{delivered:?}") };
    assert!(matches!(moved, Delivery::Session { end: SessionEnd::Moved, .. }), "{delivered:?}");
    assert!(matches!(closed, Delivery::Close(error) if error.code() == Code::SessionMoved), "{delivered:?}");
    server.send(1, 4, get("/"));
    assert_eq!(server.take_replies(), []);
}

#[test]
fn request_waits_for_min_zxid_unless_it_is_unknown() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.open(2, Order::None);
    let wanted = server.replica.cx.agreement.zab.history().last();
    server.request(2, 2, Request { min_zxid: wanted, ..request(get("/a")) });
    server.request(2, 3, Request { min_zxid: Zxid(wanted.0 + 5), ..request(get("/a")) });
    server.request(2, 4, Request { min_zxid: Zxid(wanted.0 + 5), ..request(delete("/a")) });
    assert_eq!(server.take_replies(), [(3, Some(Code::ZxidUnknown)), (4, Some(Code::ZxidUnknown))]);
    server.sync_all();
    assert_eq!(server.take_replies(), [(1, None), (2, None)]);
}

#[test]
fn parked_request_of_a_closed_outbox_is_dropped() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    let id = server.open_session(1, 1);
    let attach = Request { session: Some((id, SECRET)), ..request(LocalOp::AttachSession { exclusive: true }) };
    server.request(1, 2, attach.clone());
    server.open(2, Order::Fifo);
    server.send(2, 1, create("/a", CreateMode::Persistent));
    server.open(3, Order::Fifo);
    server.request(3, 1, Request { min_zxid: server.replica.cx.agreement.zab.history().last(), ..attach });
    server.step(Input::Client(ClientInput::Closed { outbox: OutboxId(3) }));
    server.take_deliveries();
    server.sync_all();
    assert_eq!(server.take_deliveries().len(), 1, "only the write is answered: the session has not moved");
}

#[test]
fn replica_is_busy_while_too_many_bytes_wait_for_the_disk() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    let read = ReadOp::Get { path: path(&std::format!("/{}", "x".repeat(1_000))) };
    let large_read = || LocalOp::MultiRead(std::vec![read.clone(); 4_000].into());
    let mut tag = 2;
    while !server.replica.workload().is_busy() {
        assert!(tag < 100, "waiting bytes are not limited");
        server.send(1, tag, large_read());
        tag += 1;
    }
    server.sync_all();
    while server.replica.workload().has_work() {
        server.flush();
    }
    assert!(!server.replica.workload().is_busy());
    assert_eq!(server.take_replies().len() as u64, tag - 1);
}

#[test]
fn full_disk_rejects_writes_and_serves_reads() {
    let mut server = Server::new();
    server.open(1, Order::None);
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Low)));
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.send(1, 2, get("/"));
    assert_eq!(server.take_replies(), [(2, None)], "writes wait for a snapshot that frees space");
    server.advance(limits::DISK_FULL_WAIT_MS + limits::TICK_MS);
    assert_eq!(server.take_replies(), [(1, Some(Code::DiskFull))]);
    let id = server.open_session(1, 3);
    server.send(1, 4, create("/a", CreateMode::Persistent));
    server.request(1, 5, Request { session: Some((id, SECRET)), ..request(Update::CloseSession) });
    server.sync_all();
    assert_eq!(server.take_replies(), [(4, Some(Code::DiskFull)), (5, None)]);
    assert!(!server.replica.status().serving);
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Ample)));
    assert!(!server.replica.status().serving, "there is no space for the next snapshot yet");
    server.step(Input::Disk(DiskInput::SnapshotSpace { bytes: u64::MAX }));
    server.send(1, 6, create("/a", CreateMode::Persistent));
    server.sync_all();
    assert_eq!(server.take_replies(), [(6, None)]);
}

#[test]
fn writes_succeed_if_space_is_freed_in_time() {
    let mut server = Server::new();
    server.open(1, Order::None);
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Exhausted)));
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.send(1, 2, create("/a/b", CreateMode::Persistent));
    server.advance(limits::DISK_FULL_WAIT_MS / 2);
    assert_eq!(server.take_replies(), []);
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Ample)));
    server.step(Input::Disk(DiskInput::SnapshotSpace { bytes: u64::MAX }));
    server.advance(limits::TICK_MS);
    server.sync_all();
    assert_eq!(server.take_replies(), [(1, None), (2, None)]);
}

#[test]
fn writes_between_two_epochs_are_held_and_then_applied() {
    let config = Config { counter_soft_max: 2, ..config() };
    let mut server = Server::start(config, Vec::new(), Promise::default(), Zxid::ZERO);
    server.open(1, Order::Fifo);
    for tag in 1..=7 {
        server.send(1, tag, create(&std::format!("/{tag}"), CreateMode::Persistent));
    }
    server.request(1, 8, Request { consistency: Consistency::Linearizable, ..request(get("/7")) });
    server.sync_all();
    assert_eq!(server.take_replies().len(), 8);
    assert_eq!(server.replica.status().epoch.0, 4);
    assert_eq!(server.replica.status().applied, server.replica.status().logged);
}

#[test]
fn held_write_of_a_closed_outbox_is_dropped() {
    let config = Config { counter_soft_max: 2, ..config() };
    let mut server = Server::start(config, Vec::new(), Promise::default(), Zxid::ZERO);
    server.sync_all();
    server.open(1, Order::Fifo);
    server.open(2, Order::Fifo);
    for tag in 1..=3 {
        server.send(1, tag, create(&std::format!("/{tag}"), CreateMode::Persistent));
    }
    server.send(2, 1, create("/4", CreateMode::Persistent));
    assert_eq!(server.replica.cx.unanswered.requests().0, 2, "the other two writes got the last zxids of the epoch");
    server.step(Input::Client(ClientInput::Closed { outbox: OutboxId(1) }));
    server.sync_all();
    let exists = [1, 2, 3, 4].map(|tag| server.replica.tree().stat(&std::format!("/{tag}")).is_some());
    assert_eq!(exists, [true, true, false, true]);
    assert_eq!(server.replica.cx.unanswered.requests(), (0, 0));
}

#[test]
fn zxid_of_a_later_epoch_is_unknown_only_to_a_standalone_leader() {
    let mut server = Server::new();
    let last = server.replica.cx.agreement.zab.history().last();
    let code = |server: &Server, zxid| server.replica.cx.agreement.check_min_zxid(zxid).err().map(|error| error.code());
    let later = Zxid::new(last.epoch().next(), 1);
    assert_eq!([last.next(), later].map(|zxid| code(&server, zxid)), [Some(Code::ZxidUnknown); 2]);
    server.replica.cx.agreement.is_standalone = false;
    assert_eq!([last.next(), later].map(|zxid| code(&server, zxid)), [Some(Code::ZxidUnknown), None]);
}

#[test]
fn restart_recovers_the_same_state() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.open_session(1, 1);
    for tag in 2..50 {
        server.send(1, tag, create(&std::format!("/{tag}"), CreateMode::Persistent));
    }
    server.sync_all();
    let digest = server.replica.tree().digest();
    let applied = server.replica.tree().applied();
    for commit in [Zxid::ZERO, Zxid(applied.0 - 10), applied] {
        let again = Config { boot_id: 2, ..config() };
        let mut restarted = Server::start(again, server.log.clone(), server.promise, commit);
        assert_eq!(
            restarted.replica.tree().applied(),
            applied,
            "everything in the log is applied at once, so that clients cannot read an older state"
        );
        restarted.sync_all();
        assert_eq!(restarted.replica.tree().digest(), digest);
        assert_eq!(restarted.replica.tree().applied(), Zxid::new(applied.epoch().next(), 0));
    }
}

#[test]
fn replayed_records_count_towards_the_next_snapshot() {
    let config = Config { snapshot_records: 20, ..config() };
    let mut server = Server::start(config.clone(), Vec::new(), Promise::default(), Zxid::ZERO);
    server.open(1, Order::Fifo);
    for tag in 1..=15 {
        server.send(1, tag, create(&std::format!("/{tag}"), CreateMode::Persistent));
    }
    server.sync_all();
    assert!(server.replica.effects_mut().snapshot.is_empty());
    let mut server = Server::start(config, server.log, server.promise, Zxid::ZERO);
    server.sync_all();
    server.open(2, Order::Fifo);
    for tag in 1..=5 {
        server.send(2, tag, create(&std::format!("/again-{tag}"), CreateMode::Persistent));
        server.sync_all();
    }
    assert!(!server.replica.effects_mut().snapshot.is_empty());
}

#[test]
fn snapshot_is_written_in_chunks_during_writes() {
    let config = Config { snapshot_records: 20, ..config() };
    let mut server = Server::start(config, Vec::new(), Promise::default(), Zxid::ZERO);
    server.open(1, Order::Fifo);
    for tag in 1..=30 {
        server.send(1, tag, create(&std::format!("/{tag}"), CreateMode::Persistent));
        server.sync_all();
    }
    let mut ops: Vec<_> = server.replica.effects_mut().snapshot.drain(..).collect();
    while !matches!(ops.last(), Some(crate::SnapshotOp::Finish { .. })) {
        server.step(Input::Disk(DiskInput::SnapshotReady));
        ops.append(&mut server.replica.effects_mut().snapshot);
    }
    let crate::SnapshotOp::Begin { base, .. } = &ops[0] else { panic!("{ops:?}") };
    let zxid = base.position.zxid;
    server.step(Input::Disk(DiskInput::SnapshotWritten {
        position: LogPosition { zxid, chain: 0 },
        oldest_kept: Some(zxid),
    }));
    assert_eq!(server.submitted, [DiskOp::Purge { oldest_kept: zxid }]);
    let mut decoder = quorate_tree::SnapshotDecoder::new(1);
    for op in &ops {
        if let crate::SnapshotOp::Chunk(chunk) = op {
            decoder.push(chunk).unwrap();
        }
    }
    let restored = decoder.finish().unwrap();
    assert_eq!(restored.applied(), zxid);
    assert!(restored.stat("/15").is_some() && restored.stat("/30").is_none());
}

#[test]
fn unexpected_snapshot_is_ignored() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.sync_all();
    let zxid = server.replica.tree().applied();
    let before = server.replica.status().snapshot;
    server.step(Input::Disk(DiskInput::SnapshotWritten {
        position: LogPosition { zxid, chain: 0 },
        oldest_kept: Some(zxid),
    }));
    assert_eq!(server.replica.status().snapshot, before);
    assert_eq!(server.submitted, [], "the log is not purged");
}

impl Server {
    /// Lets the replica encode the whole snapshot that it has begun, if any. Returns its zxid. The disk does not report
    /// the snapshot as written yet.
    fn write_snapshot(&mut self) -> Option<Zxid> {
        let mut zxid = None;
        loop {
            let manages_space = |op: &crate::SnapshotOp| {
                matches!(
                    op,
                    crate::SnapshotOp::Check { .. }
                        | crate::SnapshotOp::Thin
                        | crate::SnapshotOp::Reserve { .. }
                        | crate::SnapshotOp::YieldReserve
                )
            };
            let ops: Vec<_> = self.replica.effects_mut().snapshot.drain(..).filter(|op| !manages_space(op)).collect();
            if let Some(crate::SnapshotOp::Begin { base, .. }) = ops.first() {
                zxid = Some(base.position.zxid);
            }
            if matches!(ops.last()?, crate::SnapshotOp::Finish { .. }) {
                return zxid;
            }
            self.step(Input::Disk(DiskInput::SnapshotReady));
        }
    }

    /// Reports that the snapshot at `zxid` is durable and verified.
    fn report_snapshot_written(&mut self, zxid: Zxid) {
        self.step(Input::Disk(DiskInput::SnapshotWritten {
            position: LogPosition { zxid, chain: 0 },
            oldest_kept: None,
        }));
    }
}

#[test]
fn requested_snapshot_contains_everything_applied_before() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.open(2, Order::None);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.sync_all();
    let first = server.replica.tree().applied();
    server.take_replies();
    for tag in 2..=3 {
        server.send(2, tag, LocalOp::Snapshot);
    }
    assert_eq!(server.write_snapshot(), Some(first));
    server.send(1, 4, create("/b", CreateMode::Persistent));
    server.sync_all();
    let second = server.replica.tree().applied();
    server.send(2, 5, LocalOp::Snapshot);
    assert_eq!(server.take_replies(), [(4, None)], "the snapshot is not written yet");
    server.report_snapshot_written(first);
    assert_eq!(server.take_replies(), [(2, None), (3, None)], "one snapshot answers all earlier requests");
    assert_eq!(server.write_snapshot(), Some(second), "the later request needs a later state");
    server.report_snapshot_written(second);
    let taken = Delivery::Reply { tag: Tag(5), zxid: second, response: Ok(Reply::SnapshotTaken { zxid: second }) };
    assert_eq!(server.take_deliveries(), [taken]);
    server.send(2, 6, LocalOp::Snapshot);
    assert_eq!(
        (server.take_replies(), server.write_snapshot()),
        ([(6, None)].to_vec(), None),
        "the last snapshot is still current"
    );
}

#[test]
fn snapshot_requests_get_an_error_if_writing_fails() {
    let mut server = Server::new();
    server.open(1, Order::None);
    for tag in 0..=limits::SNAPSHOT_WAITERS_MAX as u64 {
        server.send(1, tag, LocalOp::Snapshot);
    }
    let last = limits::SNAPSHOT_WAITERS_MAX as u64;
    assert_eq!(server.take_replies(), [(last, Some(Code::Throttled))]);
    server.step(Input::Disk(DiskInput::SnapshotFailed));
    let expected: Vec<_> = (0..last).map(|tag| (tag, Some(Code::Unavailable))).collect();
    assert_eq!(server.take_replies(), expected);
    server.replica.effects_mut().snapshot.clear();
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Low)));
    server.send(1, 99, LocalOp::Snapshot);
    assert!(server.write_snapshot().is_some(), "a request begins another attempt");
    server.step(Input::Disk(DiskInput::SnapshotFailed));
    assert_eq!(server.take_replies(), [(99, Some(Code::DiskFull))]);
}

/// Returns a server that has written a snapshot and then applied a write, and the zxid of the snapshot.
fn server_with_snapshot() -> (Server, Zxid) {
    let mut server = Server::new();
    server.open(1, Order::None);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.sync_all();
    server.send(1, 2, LocalOp::Snapshot);
    let zxid = server.write_snapshot().unwrap();
    server.report_snapshot_written(zxid);
    server.send(1, 3, create("/b", CreateMode::Persistent));
    server.sync_all();
    server.step(Input::Disk(DiskInput::SnapshotSpace { bytes: u64::MAX }));
    server.replica.effects_mut().snapshot.clear();
    (server, zxid)
}

#[test]
fn installed_snapshot_is_followed_by_a_new_reserve() {
    let (mut server, newest) = server_with_snapshot();
    let has_reserved = |server: &mut Server| {
        server.advance(limits::TICK_MS);
        server.replica.effects_mut().snapshot.drain(..).any(|op| matches!(op, crate::SnapshotOp::Reserve { .. }))
    };
    // The first tick reserves space again, because the written snapshot has used the last reserve.
    has_reserved(&mut server);
    assert!(!has_reserved(&mut server), "the reserve is large enough");
    // A leader's snapshot was installed, and has used the reserved space.
    server.replica.snapshots.on_snapshot_installed(newest);
    assert!(has_reserved(&mut server));
}

#[test]
fn full_disk_triggers_a_snapshot() {
    let (mut server, before) = server_with_snapshot();
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Low)));
    let ops = &server.replica.effects().snapshot;
    assert_eq!(ops[0], crate::SnapshotOp::Thin, "older snapshots are removed first");
    let crate::SnapshotOp::Begin { base, is_urgent: true } = &ops[1] else { panic!("{ops:?}") };
    let zxid = base.position.zxid;
    assert!(zxid > before);
    server.step(Input::Disk(DiskInput::SnapshotsThinned { oldest_kept: Some(before) }));
    assert_eq!(
        server.submitted,
        [DiskOp::Purge { oldest_kept: before }],
        "the log before the kept snapshot is removed before the new snapshot is written"
    );
    assert_eq!(server.write_snapshot(), Some(zxid));
    server.step(Input::Disk(DiskInput::SnapshotWritten {
        position: LogPosition { zxid, chain: 0 },
        oldest_kept: Some(zxid),
    }));
    assert_eq!(server.submitted.last(), Some(&DiskOp::Purge { oldest_kept: zxid }));
}

#[test]
fn damaged_data_may_be_removed_only_with_a_leader() {
    // The snapshot thread removes damaged data only if the last `Reserve` had `has_leader`.
    let has_leader = |mut server: Server| {
        server.advance(limits::TICK_MS);
        let reserves = |op: &crate::SnapshotOp| match op {
            crate::SnapshotOp::Reserve { has_leader, .. } => Some(*has_leader),
            _ => None,
        };
        server.replica.effects_mut().snapshot.iter().rev().find_map(reserves)
    };
    assert_eq!(has_leader(Server::new()), Some(true));
    let founding = quorate_zab::Members::founding([ServerId(1), ServerId(2), ServerId(3)]);
    let config = Config { founding, ..config() };
    let looking = Server::start(config, Vec::new(), Promise::default(), Zxid::ZERO);
    assert_eq!(has_leader(looking), Some(false));
}

#[test]
fn failed_snapshot_is_retried_after_a_pause_on_a_full_disk() {
    let (mut server, _) = server_with_snapshot();
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Exhausted)));
    server.write_snapshot().unwrap();
    server.step(Input::Disk(DiskInput::SnapshotFailed));
    assert_eq!(server.write_snapshot(), None);
    server.advance(limits::SNAPSHOT_RETRY_MS + limits::TICK_MS);
    assert!(server.write_snapshot().is_some());
}

#[test]
fn no_snapshot_begins_on_a_full_disk_without_enough_reserved_space() {
    let (mut server, _) = server_with_snapshot();
    server.step(Input::Disk(DiskInput::SnapshotSpace { bytes: 1 }));
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Exhausted)));
    server.advance(2 * limits::SNAPSHOT_RETRY_MS);
    assert_eq!(server.write_snapshot(), None);
    server.step(Input::Disk(DiskInput::SnapshotSpace { bytes: 1 }));
    assert_eq!(
        server.replica.effects_mut().snapshot.last(),
        Some(&crate::SnapshotOp::YieldReserve),
        "deletes need log space"
    );
    server.step(Input::Disk(DiskInput::SnapshotSpace { bytes: 1 << 20 }));
    server.advance(limits::SNAPSHOT_RETRY_MS + limits::TICK_MS);
    assert!(server.write_snapshot().is_some(), "there is enough space now");
}

#[test]
fn nothing_is_applied_after_an_unknown_txn() {
    use quorate_types::Frame;
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    for at in ["/a", "/b", "/c"] {
        server.send(1, 1, create(at, CreateMode::Persistent));
        server.sync_all();
    }
    let digest = Digest { zxid: server.replica.tree().applied(), value: server.replica.tree().digest() };
    let mut log = Vec::new();
    let mut chain = 0;
    let unknown = server.log.len() - 2;
    for (index, frame) in server.log.iter().enumerate() {
        let payload = if index == unknown { Bytes::from_static(b"\xff") } else { frame.payload() };
        let frame = Frame::encode(frame.kind(), frame.zxid(), chain, &payload);
        chain = frame.chain();
        log.push(frame);
    }
    let before = log[unknown - 1].zxid();
    let mut second = Server::start(config(), log, server.promise, before);
    second.replica.scrubber.on_leader_digest(digest, &mut second.replica.cx);
    second.sync_all();
    let halted = second.replica.effects().halted;
    let applied = second.replica.tree().applied();
    assert_eq!(applied, before);
    assert!(matches!(halted, Some(crate::Halted::UnknownTxn(_))));
}
