//! `Client`: writes, reads, watches and keeps a session, over one connection at a time to any server. It compares each
//! reply with earlier replies.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use quorate_replica::{Delivery, SessionEnd};
use quorate_simulation::linearizability::Action;
use quorate_storage::sim::Rng;
use quorate_types::{
    Acl, AclEntry, Caller, Code, Consistency, CreateMode, Error, ListedSession, LocalOp, Op, Origin, OutboxId, Path,
    Perms, Precondition, ReadOp, Reply, Request, RequestId, Response, SessionId, SessionSecret, SubtreeEntry, Tag,
    TenantChange, TenantLimits, TenantName, Update, WriteOp, Zxid,
};

use super::client_links::ClientLink;
use super::invariants::Checker;
use super::invariants::lifetimes::DIRECTORY;
use super::invariants::shared_znodes::{OperationId, SHARED};
use super::invariants::watching::WatchChecker;
use super::invariants::writes::Write;
use super::server::Id;
use super::swarm::ClientSwarm;

/// The kind of a request, with the data that are needed to check its reply.
enum RequestKind {
    Write(Write, Option<RequestId>),
    OpenSession(SessionSecret),
    Attach,
    CloseSession,
    Watch,
    CreateTenant,
    /// A request whose reply needs no check.
    Other,
    /// A read of the client's register (see [`Write::Register`]). `at_least` has the greatest acknowledged value, and
    /// the zxid of its txn. If the client has an exclusive session, the reply has to show this value or a greater one,
    /// unless a restore has removed the txn.
    Read {
        path: String,
        at_least: Option<(u64, Zxid)>,
    },
    /// An operation on a shared znode, with the path if it is a read.
    Shared(OperationId, Option<String>),
}

struct InFlightRequest {
    kind: RequestKind,
    session: SessionId,
    /// The reply has to show the state at this zxid or a later one.
    at_least: Zxid,
    /// If the request succeeds, it has led to a new txn.
    is_new: bool,
    /// The leader refuses the request only if its session has ended or moved.
    is_certain: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Connection {
    pub(crate) server: Id,
    pub(crate) incarnation: u64,
    pub(crate) outbox: OutboxId,
}

pub(crate) struct Client {
    id: u64,
    pub(crate) tenant: Option<TenantName>,
    /// Only in runs with operators.
    origin: Option<Arc<Origin>>,
    /// The client still has to create its tenant.
    lacks_tenant: bool,
    pub(crate) rng: Rng,
    pub(crate) connection: Option<Connection>,
    pub(crate) is_read_due: bool,
    pub(crate) link: ClientLink,
    /// Time of the last delivery, or of the last moment without requests in flight.
    pub(crate) last_delivery_us: u64,
    next_tag: u64,
    in_flight: BTreeMap<u64, InFlightRequest>,
    uses_sessions: bool,
    /// The client attaches its session exclusively to its connection.
    attaches: bool,
    /// The client has just opened a session that it does not attach, so it can send the next request at once.
    pub(crate) has_new_session: bool,
    session: Option<(SessionId, SessionSecret)>,
    /// The session is attached to the current connection.
    is_attached: bool,
    next_value: u64,
    /// The client's register exists.
    has_register: bool,
    /// The greatest acknowledged value of the client's register, and the zxid of its txn.
    register: Option<(u64, Zxid)>,
    sequence: u64,
    /// Writes of unknown outcome, each with its request id and its session ([`SessionId::NONE`] without one). A retry
    /// needs the same id and session: otherwise, the write could be executed twice.
    retries: Vec<(Write, RequestId, SessionId)>,
    pub(crate) watch: WatchChecker,
    /// The greatest zxid that the client has received.
    seen: Zxid,
    /// The client has left a connection before an attach request was answered. The request may still take effect.
    has_unanswered_attach: bool,
}

/// The parts of the simulation that a client uses to choose a request.
pub(crate) struct ClientContext<'a> {
    pub(crate) checker: &'a mut Checker,
    pub(crate) swarm: &'a ClientSwarm,
    /// Monotonic clock of the client's server.
    pub(crate) server_ms: u64,
}

impl Client {
    pub(crate) fn new(id: u64, rng: Rng, attaches: bool, tenant: Option<TenantName>, has_origin: bool) -> Client {
        let address = Some(([10, 0, 0, 1], id as u16).into());
        let watched = match (id.is_multiple_of(2), &tenant) {
            (true, None) => "/".to_owned(),
            (true, Some(tenant)) => tenant.root().to_owned(),
            (false, tenant) => format!("{}/r", root_of(tenant.as_ref())),
        };
        Client {
            id,
            origin: has_origin.then(|| Arc::new(Origin::new("grpc", address))),
            lacks_tenant: tenant.is_some(),
            tenant,
            rng,
            connection: None,
            is_read_due: false,
            link: ClientLink::default(),
            last_delivery_us: 0,
            next_tag: 1,
            in_flight: BTreeMap::new(),
            uses_sessions: id % 4 != 3,
            attaches,
            has_new_session: false,
            session: None,
            is_attached: false,
            next_value: 1,
            has_register: false,
            register: None,
            sequence: 0,
            retries: Vec::new(),
            watch: WatchChecker::new(id, watched),
            seen: Zxid::ZERO,
            has_unanswered_attach: false,
        }
    }

    /// Number of requests in flight.
    pub(crate) fn outstanding(&self) -> usize {
        self.in_flight.len()
    }

    pub(crate) fn tags_in_flight(&self) -> Vec<u64> {
        self.in_flight.keys().copied().collect()
    }

    /// The connection has ended: the server has crashed or closed it, or the client has left.
    pub(crate) fn on_disconnect(&mut self, checker: &mut Checker) -> Option<Connection> {
        let connection = self.connection.take()?;
        self.watch.on_disconnect();
        let mut unanswered: BTreeMap<SessionId, Vec<Tag>> = BTreeMap::new();
        for (tag, in_flight) in std::mem::take(&mut self.in_flight) {
            if in_flight.is_certain {
                unanswered.entry(in_flight.session).or_default().push(Tag(tag));
            }
            match in_flight.kind {
                RequestKind::Write(write, id) => {
                    checker.writes.on_lost(&write);
                    self.retries.extend(id.map(|id| (write, id, in_flight.session)));
                }
                RequestKind::Attach => self.has_unanswered_attach = true,
                RequestKind::OpenSession(_) => checker.sessions.unanswered_opens += 1,
                _ => {}
            }
        }
        // When a session ends, the server drops only the writes of this session. So each session is checked alone.
        for unanswered in unanswered.into_values() {
            checker.order.on_disconnect(connection.server.server_id(), connection.outbox, unanswered);
        }
        Some(connection)
    }

    /// The server has closed the connection. `error` says whether the unanswered writes may have been applied.
    pub(crate) fn on_closed(&mut self, error: &Error, checker: &mut Checker) {
        for in_flight in self.in_flight.values().filter(|_| !error.maybe_applied()) {
            if let RequestKind::Write(write, None) = &in_flight.kind {
                checker.writes.on_reply(write, Zxid::ZERO, &Err(error.clone()));
            }
        }
    }

    pub(crate) fn on_connect(&mut self, connection: Connection, now_us: u64) {
        assert!(self.connection.replace(connection).is_none(), "a client has two connections");
        self.last_delivery_us = now_us;
        self.is_attached = false;
        self.link = ClientLink::default();
    }

    /// The leader may reject the writes in flight, because a disk is full.
    pub(crate) fn expect_rejections(&mut self) {
        self.in_flight.values_mut().for_each(|request| request.is_certain = false);
    }

    fn send(&mut self, kind: RequestKind, session: SessionId, at_least: Zxid) -> Tag {
        let tag = self.next_tag;
        self.next_tag += 1;
        // A request with an id may get a cached reply.
        let is_new = matches!(&kind, RequestKind::Write(_, None));
        let is_certain = matches!(&kind, RequestKind::Write(Write::Unique { .. }, _));
        self.in_flight.insert(tag, InFlightRequest { kind, session, at_least, is_new, is_certain });
        Tag(tag)
    }

    /// The next request, with its tag.
    pub(crate) fn next_request(&mut self, context: &mut ClientContext<'_>) -> Option<(Tag, Request)> {
        let (kind, op, request_id) =
            if self.can_send() { self.choose_request(context) } else { self.prepare(context)? };
        let session = self.session.map_or(SessionId::NONE, |(id, _)| id);
        if let RequestKind::Write(write, _) = &kind {
            context.checker.writes.on_send(write);
        }
        let is_read = matches!(op, Op::Local(LocalOp::Read { .. }));
        // Operations on shared znodes are checked for linearizability. The other reads use all consistency levels.
        let consistency = match &kind {
            RequestKind::Shared(..) => Consistency::Linearizable,
            _ if is_read => {
                [Consistency::Local, Consistency::Session, Consistency::Linearizable][self.rng.below(3) as usize]
            }
            _ => Consistency::Local,
        };
        // A repeated request may have been executed earlier.
        let must_be_current = (matches!(op, Op::Update(_)) && request_id.is_none())
            || consistency == Consistency::Linearizable
            || matches!(op, Op::Local(LocalOp::Sync));
        let acknowledged = if must_be_current { context.checker.history.last_acknowledged() } else { Zxid::ZERO };
        let at_least = self.seen.max(acknowledged);
        if consistency == Consistency::Local && matches!(kind, RequestKind::Read { .. }) {
            // The result is not used, but regression seeds depend on this draw.
            let _ = self.rng.coin();
        }
        let tag = self.send(kind, session, at_least);
        let deadline_ms = if self.rng.below(4) == 0 { context.server_ms + self.rng.below(3_000) } else { u64::MAX };
        if deadline_ms != u64::MAX
            && let Some(in_flight) = self.in_flight.get_mut(&tag.0)
        {
            in_flight.is_certain = false;
        }
        let request = Request {
            session: self.session,
            consistency,
            request_id,
            min_zxid: self.seen,
            deadline_ms,
            ..self.request(op)
        };
        Some((tag, request))
    }

    /// Whether the client may send requests other than those of [`Client::prepare`]. A client first needs its tenant.
    /// If it uses sessions, it also needs a session, attached to the connection if the client attaches its sessions.
    fn can_send(&self) -> bool {
        let has_session = self.session.is_some() && (self.is_attached || !self.attaches);
        !self.lacks_tenant && (!self.uses_sessions || has_session)
    }

    /// Whether the client attaches its sessions exclusively. Its writes on an old connection then never take effect
    /// after writes on the current connection.
    pub(crate) fn has_exclusive_session(&self) -> bool {
        self.uses_sessions && self.attaches
    }

    /// The request that creates the tenant, or opens or attaches a session; `None` while such a request is in flight.
    fn prepare(&mut self, context: &ClientContext<'_>) -> Option<(RequestKind, Op, Option<RequestId>)> {
        let is_preparation = |in_flight: &InFlightRequest| {
            matches!(in_flight.kind, RequestKind::CreateTenant | RequestKind::OpenSession(_) | RequestKind::Attach)
        };
        if self.in_flight.values().any(is_preparation) {
            return None;
        }
        if let Some(name) = self.tenant.clone().filter(|_| self.lacks_tenant) {
            let limits = TenantLimits { znodes: None, bytes: None, sessions: None, ..TenantLimits::default() };
            let change = TenantChange::Create { name, limits: limits.into(), adopt: false };
            return Some((RequestKind::CreateTenant, Op::Update(Update::Tenant(change)), None));
        }
        if self.session.is_some() {
            return Some((RequestKind::Attach, Op::Local(LocalOp::AttachSession { exclusive: true }), None));
        }
        let mut secret = SessionSecret::default();
        secret.0[..8].copy_from_slice(&self.rng.next_u64().to_le_bytes());
        let timeout_ms = (context.swarm.timeout_ms + self.rng.below(2_000)) as u32;
        Some((RequestKind::OpenSession(secret), Op::Update(Update::OpenSession { timeout_ms, secret }), None))
    }

    fn choose_request(&mut self, context: &mut ClientContext<'_>) -> (RequestKind, Op, Option<RequestId>) {
        if !self.watch.is_running {
            return (RequestKind::Watch, Op::Local(LocalOp::Watch(self.watch.begin())), None);
        }
        if self.rng.coin()
            && let Some((write, id, session)) = self.retries.pop()
            && session == self.session.map_or(SessionId::NONE, |(id, _)| id)
        {
            let op = self.op_of(&write, context);
            return (RequestKind::Write(write, Some(id)), op, Some(id));
        }
        match self.rng.below(100) {
            0..3 => (RequestKind::Other, self.create_expiring(), None),
            3..22 => {
                let path = self.unique_path("u");
                self.write(Write::Unique { path }, context)
            }
            22..38 => {
                let token = self.unique_name();
                self.write_with_id(Write::Sequential { token }, context)
            }
            38..52 => {
                let path = self.register_path();
                let value = self.unique_value();
                self.write(Write::Register { path, value, is_ordered: self.has_exclusive_session() }, context)
            }
            // One at a time: concurrent operations of one client would weaken the check.
            52..66 if !self.in_flight.values().any(|in_flight| matches!(in_flight.kind, RequestKind::Shared(..))) => {
                let path = SHARED[self.rng.below(SHARED.len() as u64) as usize];
                let path = format!("{}{path}", self.root());
                match context.checker.shared_znodes.is_saturated(&path) {
                    true => (RequestKind::Other, Op::Local(LocalOp::Sync), None),
                    false => self.shared_operation(&path, context),
                }
            }
            66..74 => {
                let path = Path::new(self.unique_path("e")).unwrap();
                let acl = Acl::OPEN.entries();
                let mode = CreateMode::Ephemeral;
                (
                    RequestKind::Other,
                    Op::Update(Update::Write(WriteOp::Create { path, data: None, acl, mode, parents: true })),
                    None,
                )
            }
            74..77 if context.swarm.has_protection => (RequestKind::Other, self.change_secret(), None),
            74..78 => (RequestKind::Other, Op::Local(LocalOp::Touch), None),
            78..80 => match self.session.filter(|_| self.origin.is_some()) {
                Some((id, _)) => (RequestKind::CloseSession, Op::EndSession(id), None),
                None => (RequestKind::CloseSession, Op::Update(Update::CloseSession), None),
            },
            80..84 => (RequestKind::Other, self.multi(SHARED[self.id as usize % SHARED.len()]), None),
            84 if context.swarm.has_protection => (RequestKind::Other, self.protect(), None),
            84 => (RequestKind::Other, self.change_quota(), None),
            85 => {
                let path = Path::new(format!("{}/m", self.root())).unwrap();
                (RequestKind::Other, Op::Update(Update::DeleteTree { path, max: 100 }), None)
            }
            86..89 => (RequestKind::Other, Op::Local(LocalOp::Sync), None),
            _ => {
                let path = self.register_path();
                let op = Op::Local(LocalOp::Read {
                    op: ReadOp::Get { path: Path::new(path.as_str()).unwrap() },
                    watch: false,
                });
                (RequestKind::Read { path, at_least: self.register }, op, None)
            }
        }
    }

    /// An operation on a znode that all clients read and write.
    fn shared_operation(
        &mut self,
        path: &str,
        context: &mut ClientContext<'_>,
    ) -> (RequestKind, Op, Option<RequestId>) {
        let value = (self.id << 32) | self.unique_value();
        let version = if self.rng.coin() { None } else { Some(self.rng.below(3) as i32) };
        let action = match self.rng.below(10) {
            0..2 => Action::Create { value },
            2..6 => Action::Set { value, version },
            6..7 => Action::Delete { version },
            _ => Action::Get,
        };
        let (id, op) = context.checker.shared_znodes.start_operation(self.id, path, action);
        let is_read = matches!(op, Op::Local(LocalOp::Read { .. }));
        (RequestKind::Shared(id, is_read.then(|| path.to_owned())), op, None)
    }

    /// Prefix of the paths that the client uses.
    fn root(&self) -> &str {
        root_of(self.tenant.as_ref())
    }

    fn register_path(&self) -> String {
        format!("{}/r/{}", self.root(), self.id)
    }

    fn unique_value(&mut self) -> u64 {
        self.next_value += 1;
        self.next_value
    }

    fn unique_name(&mut self) -> String {
        let value = self.unique_value();
        format!("{}-{value}", self.id)
    }

    fn unique_path(&mut self, parent: &str) -> String {
        let name = self.unique_name();
        format!("{}/{parent}/{name}", self.root())
    }

    /// A multi that creates and sets znodes. Some multis contain a check that may fail, or always fails.
    fn multi(&mut self, shared_path: &str) -> Op {
        let parent = format!("{}/m", self.root());
        let path = |name: &str| Path::new(format!("{parent}/{name}")).unwrap();
        let create = |path: Path| WriteOp::Create {
            path,
            data: Some(Bytes::from_static(b"multi")),
            acl: Acl::OPEN.entries(),
            mode: CreateMode::Persistent,
            parents: true,
        };
        let name = self.rng.below(5).to_string();
        let unique_name = self.unique_name();
        let set = |path: Path| WriteOp::SetData {
            path,
            data: None,
            precondition: Precondition::None,
            create: Some(Acl::OPEN.entries()),
        };
        let mut ops = vec![
            set(Path::new(parent.as_str()).unwrap()),
            create(path(&format!("{name}-{unique_name}"))),
            set(path(&name)),
        ];
        match self.rng.below(4) {
            0 => ops.push(WriteOp::Check { path: path(&name), precondition: Precondition::Version(3) }),
            // The check always fails, so the write to the shared znode needs no linearizability check.
            1 => {
                ops.push(set(Path::new(format!("{}{shared_path}", self.root())).unwrap()));
                ops.push(WriteOp::Check { path: path("never"), precondition: Precondition::None });
            }
            _ => {}
        }
        Op::Update(Update::Multi(ops))
    }

    /// Creates a znode that the ensemble has to delete by itself: one with a TTL, or a container without children.
    fn create_expiring(&mut self) -> Op {
        let name = self.unique_name();
        let parent = format!("{}{DIRECTORY}", self.root());
        let path = |name: &str| Path::new(format!("{parent}/{name}")).unwrap();
        let create = |path, mode| WriteOp::Create { path, data: None, acl: Acl::OPEN.entries(), mode, parents: true };
        if self.rng.coin() {
            return Op::Update(Update::Write(create(
                path(&name),
                CreateMode::Ttl { ttl_ms: 1 + self.rng.below(5_000) },
            )));
        }
        let child = path(&format!("{name}/child"));
        Op::Update(Update::Multi(vec![
            create(path(&name), CreateMode::Container),
            create(child.clone(), CreateMode::Persistent),
            WriteOp::Delete { path: child, precondition: Precondition::None },
        ]))
    }

    /// Sets, changes or removes a quota on the znodes that multis create.
    fn change_quota(&mut self) -> Op {
        let path = Path::new("/zookeeper/quota/m/zookeeper_limits").unwrap();
        let data = Some(format!("countHardLimit={}", self.rng.below(20)).into());
        let acl = Acl::OPEN.entries();
        let mode = CreateMode::Persistent;
        let precondition = Precondition::None;
        Op::Update(Update::Write(match self.rng.below(4) {
            0 => WriteOp::Delete { path, precondition },
            1 => WriteOp::SetData { path, data, precondition, create: None },
            _ => WriteOp::Create { path, data, acl, mode, parents: true },
        }))
    }

    /// Changes a znode that only watches read, or whether they may read it.
    fn change_secret(&mut self) -> Op {
        let path = Path::new(format!("{}/secret", self.root())).unwrap();
        let precondition = Precondition::None;
        let perms = if self.rng.coin() { Perms::ALL } else { Perms::WRITE.union(Perms::ADMIN) };
        let acl = vec![AclEntry { perms, scheme: "world".into(), id: "anyone".into() }];
        match self.rng.coin() {
            true => WriteOp::SetAcl { path, acl, precondition }.into(),
            false => WriteOp::SetData { path, data: None, precondition, create: Some(acl) }.into(),
        }
    }

    /// Gives all sequential znodes another ACL in one txn. All clients keep their permissions.
    fn protect(&mut self) -> Op {
        let user = AclEntry { perms: Perms::READ, scheme: "sasl".into(), id: format!("user{}", self.rng.below(3)) };
        let acl = [Acl::OPEN.entries(), vec![user, SubtreeEntry::Protected.with(Perms(0))]].concat();
        let path = Path::new(format!("{}/seq", self.root())).unwrap();
        WriteOp::SetAcl { path, acl, precondition: Precondition::None }.into()
    }

    fn write(&mut self, write: Write, context: &ClientContext<'_>) -> (RequestKind, Op, Option<RequestId>) {
        let op = self.op_of(&write, context);
        (RequestKind::Write(write, None), op, None)
    }

    /// A write with a request id.
    fn write_with_id(&mut self, write: Write, context: &ClientContext<'_>) -> (RequestKind, Op, Option<RequestId>) {
        self.sequence += 1;
        // No reply is acknowledged, so a request may be repeated until the cache is full.
        let id = RequestId { client: u128::from(self.id), sequence: self.sequence, acknowledged_through: 0 };
        let op = self.op_of(&write, context);
        (RequestKind::Write(write, Some(id)), op, Some(id))
    }

    fn op_of(&mut self, write: &Write, context: &ClientContext<'_>) -> Op {
        let acl = if context.swarm.has_protection { Acl::default_entries() } else { Acl::OPEN.entries() };
        let is_replaced = matches!(write, Write::Register { .. });
        let bytes_max = if is_replaced { context.swarm.value_bytes } else { context.swarm.kept_bytes };
        let padding = "x".repeat(self.rng.below(bytes_max) as usize);
        Op::Update(Update::Write(match write {
            Write::Unique { path } => {
                let path = Path::new(path.as_str()).unwrap();
                WriteOp::Create { path, data: Some(padding.into()), acl, mode: CreateMode::Persistent, parents: true }
            }
            Write::Sequential { token } => {
                let path = Path::new(format!("{}/seq/n-", self.root())).unwrap();
                let data = Some(token.clone().into());
                let mode = CreateMode::PersistentSequential;
                WriteOp::Create { path, data, acl, mode, parents: true }
            }
            Write::Register { path, value, .. } => {
                let path = Path::new(path.as_str()).unwrap();
                let data = Some(format!("{value} {padding}").into());
                match self.has_register {
                    true => WriteOp::SetData { path, data, precondition: Precondition::None, create: Some(acl) },
                    false => WriteOp::Create { path, data, acl, mode: CreateMode::Persistent, parents: true },
                }
            }
        }))
    }

    /// Handles a delivery from the outbox.
    pub(crate) fn receive(&mut self, delivery: Delivery, checker: &mut Checker) {
        match delivery {
            Delivery::Reply { tag, zxid, response } => {
                let in_flight = self.in_flight.remove(&tag.0).expect("each reply belongs to a request in flight");
                assert!(
                    self.in_flight.keys().all(|later| *later > tag.0),
                    "SessionFifo: the reply to {tag:?} came before the reply to an earlier request; in flight: {:?}",
                    self.tags_in_flight()
                );
                self.on_reply(in_flight, zxid, response, checker);
            }
            Delivery::Watch { watches, item } => {
                assert_eq!(watches[..], [self.watch.id], "an item belongs to other watches");
                if let Some(zxid) = WatchChecker::shown_zxid(&item) {
                    self.check_shown(zxid, checker);
                }
                self.watch.receive(&item);
            }
            Delivery::Session { id, end } => match end {
                SessionEnd::Moved => self.on_session_moved(id),
                SessionEnd::Expired | SessionEnd::Closed => {
                    checker.sessions.check_reported_end(id);
                    self.session = self.session.filter(|(current, _)| *current != id);
                }
            },
            other => panic!("unexpected delivery: {other:?}"),
        }
    }

    /// SessionFence: a session moves only if an attach request from an earlier connection takes effect late.
    fn on_session_moved(&self, session: SessionId) {
        assert!(
            self.has_unanswered_attach,
            "SessionFence: {session} of client {} moved without an unanswered attach request",
            self.id
        );
    }

    /// The client has received the state at `zxid`.
    fn check_shown(&self, zxid: Zxid, checker: &Checker) {
        if let Some((session, _)) = self.session.filter(|_| self.is_attached) {
            checker.sessions.check_shown_to_owner(session, zxid);
        }
    }

    /// Checks the zxid of a reply.
    fn check_order(&mut self, at_least: Zxid, is_new: bool, zxid: Zxid, checker: &mut Checker) {
        if is_new {
            assert!(
                zxid > at_least,
                "RealTime: a write was sent after {at_least:?} was acknowledged, but has {zxid:?}"
            );
            assert!(zxid > self.seen, "SessionFifo: a request before the write of {zxid:?} has shown {:?}", self.seen);
        } else {
            let invariant = if zxid < self.seen { "ClientZxid" } else { "SyncFresh" };
            assert!(zxid >= at_least, "{invariant}: a reply shows {zxid:?}, which is before {at_least:?}");
        }
        self.seen = self.seen.max(zxid);
        self.watch.on_reply(zxid, checker.restores.last(zxid));
        self.check_shown(zxid, checker);
        checker.history.on_reply(zxid);
    }

    fn on_reply(&mut self, in_flight: InFlightRequest, zxid: Zxid, response: Response, checker: &mut Checker) {
        let code = response.as_ref().err().map(|error| error.code());
        assert_ne!(code, Some(Code::ZxidUnknown), "ErrorTruth: a zxid that a client has seen is rejected as unknown");
        if code == Some(Code::SessionExpired) {
            let is_opening = matches!(in_flight.kind, RequestKind::OpenSession(_));
            assert!(!is_opening, "ErrorTruth: a request for a new session fails with SESSION_EXPIRED");
            checker.sessions.check_reported_end(in_flight.session);
            self.session = self.session.filter(|(current, _)| *current != in_flight.session);
        }
        let shows_state = matches!(
            code,
            None | Some(
                Code::NoNode
                    | Code::NoParent
                    | Code::NodeExists
                    | Code::BadVersion
                    | Code::NotEmpty
                    | Code::QuotaExceeded
            )
        );
        if shows_state {
            let InFlightRequest { at_least, is_new, .. } = in_flight;
            self.check_order(at_least, is_new && code.is_none(), zxid, checker);
        }
        if code == Some(Code::SessionMoved) {
            self.on_session_moved(in_flight.session);
        }
        match (in_flight.kind, response) {
            (RequestKind::Write(write, _), response) => {
                checker.writes.on_reply(&write, zxid, &response);
                if let Write::Register { value, .. } = write {
                    self.has_register |= matches!(code, None | Some(Code::NodeExists));
                    self.register = self.register.max(response.is_ok().then_some((value, zxid)));
                }
            }
            (RequestKind::OpenSession(secret), Ok(Reply::Session { id, .. })) => {
                self.session = Some((id, secret));
                self.has_new_session = !self.attaches;
                self.is_attached = false;
                self.has_unanswered_attach = false;
            }
            (RequestKind::Attach, Ok(_)) => self.is_attached = true,
            // Another client may have created the tenant.
            (RequestKind::CreateTenant, _) => self.lacks_tenant &= !matches!(code, None | Some(Code::NodeExists)),
            (RequestKind::CloseSession, Ok(_)) => {
                self.session = self.session.filter(|(current, _)| *current != in_flight.session)
            }
            (RequestKind::Read { path, at_least }, response) => {
                checker.reads.check_reply(&path, zxid, &response);
                let value = match response {
                    Ok(Reply::Data { data, .. }) => {
                        let text = String::from_utf8(data.unwrap_or_default().to_vec()).unwrap();
                        Some(text.split_whitespace().next().unwrap().parse().unwrap())
                    }
                    Err(error) if error.code() == Code::NoNode => None,
                    _ => return,
                };
                let is_part = |(_, written): &(u64, Zxid)| checker.restores.is_part_of(*written, zxid);
                let at_least =
                    at_least.filter(is_part).filter(|_| self.has_exclusive_session()).map(|(value, _)| value);
                assert!(value >= at_least, "ReadYourWrites: a read returns {value:?} after {at_least:?} was written");
            }
            (RequestKind::Shared(id, path), response) => {
                if let Some(path) = path {
                    checker.reads.check_reply(&path, zxid, &response);
                }
                checker.shared_znodes.on_reply(id, &response);
            }
            (RequestKind::Watch, Err(_)) => self.watch.is_running = false,
            (
                RequestKind::OpenSession(_)
                | RequestKind::Attach
                | RequestKind::CloseSession
                | RequestKind::Watch
                | RequestKind::Other,
                _,
            ) => {}
        }
    }

    /// Starts or resumes the watch.
    pub(crate) fn start_watch(&mut self) -> (Tag, Request) {
        let op = Op::Local(LocalOp::Watch(self.watch.begin()));
        let tag = self.send(RequestKind::Watch, SessionId::NONE, Zxid::ZERO);
        (tag, self.request(op))
    }

    /// SessionTruth: the list of sessions names no other client for the session of this one.
    pub(crate) fn check_listed(&self, listed: &ListedSession) {
        if let Some(client) = listed.client.as_ref().filter(|_| self.session.is_some_and(|(id, _)| id == listed.id)) {
            assert_eq!(client.address, format!("10.0.0.1:{}", self.id), "SessionTruth: the client of {}", listed.id);
        }
    }

    pub(crate) fn has_tenant(&self) -> bool {
        self.tenant.is_some()
    }

    /// Continues without a tenant if the client has not created it yet. The first tenant can be created only while all
    /// members run, and some may have stopped forever.
    pub(crate) fn leave_missing_tenant(&mut self) {
        if std::mem::take(&mut self.lacks_tenant) {
            self.tenant = None;
            self.watch = WatchChecker::new(self.id, "/".to_owned());
        }
    }

    /// The client stops using its session, which then expires.
    pub(crate) fn abandon_session(&mut self) {
        self.uses_sessions = false;
        self.session = None;
    }

    /// A write that has to succeed.
    pub(crate) fn probe(&mut self, checker: &mut Checker) -> (Tag, Request) {
        let write = Write::Unique { path: self.unique_path("u") };
        checker.writes.on_send(&write);
        let Write::Unique { path } = &write else { unreachable!("`write` is a `Write::Unique`") };
        let path = Path::new(path.as_str()).unwrap();
        let acl = Acl::OPEN.entries();
        let mode = CreateMode::Persistent;
        let op = Op::Update(Update::Write(WriteOp::Create { path, data: None, acl, mode, parents: true }));
        let at_least = self.seen.max(checker.history.last_acknowledged());
        let tag = self.send(RequestKind::Write(write, None), SessionId::NONE, at_least);
        (tag, self.request(op))
    }

    fn request(&self, op: Op) -> Request {
        let caller = match op {
            Op::Update(Update::Tenant(_)) => Caller::server(),
            _ => Caller { tenant: self.tenant.clone(), ..Caller::anonymous() },
        };
        // A server refuses the clients of a tenant until it has applied the creation of the tenant.
        let min_zxid = if self.has_tenant() { self.seen } else { Zxid::ZERO };
        Request { min_zxid, origin: self.origin.clone(), ..Request::new(op, Arc::new(caller)) }
    }
}

fn root_of(tenant: Option<&TenantName>) -> &str {
    tenant.map_or("", TenantName::root)
}
