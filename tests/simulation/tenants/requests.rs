//! Random requests. They depend only on the random numbers of a group, and on what the client has received: a client
//! that receives the same sends the same.

use bytes::Bytes;
use quorate_storage::sim::Rng;
use quorate_types::{
    Acl, AclEntry, ChangeFilter, CreateMode, HistoryQuery, Inspection, LeaderOp, LocalOp, Op, Path, Perms,
    Precondition, PreviousWatches, ReadOp, RequestId, Search, SearchTarget, SessionId, SessionQuery, StreamTree,
    StreamWatch, TenantChange, TenantQuery, Update, WatchClass, WatchId, WatchOp, WatchScope, WriteOp, Zxid,
};

use super::client::{Client, Naming, SECRET};
use super::history::tenant_of;

/// The znodes of each group. There are few, so that requests often concern the same ones.
const PATHS: &[&str] = &["/", "/a", "/a/b", "/a/b/c", "/a/d", "/b", "/b/e"];

/// Paths that are mostly outside of a client's tenant, if the client uses the paths of the tree. To other clients of a
/// tenant, these are paths below its root.
const OUTSIDE: &[&str] = &[
    "/",
    "/a",
    "/zookeeper",
    "/zookeeper/config",
    "/zookeeper/tenants/shop",
    "/tenants",
    "/tenants/shop",
    "/tenants/shop/a",
    "/tenants/shop-2",
    "/tenants/shop-2/a",
    "/tenants/shop-3",
    "/tenants/shop-3/a",
];

/// An id that no session has. Replaces the session of another tenant if there is none, as in a run without that tenant.
const NO_SESSION: SessionId = SessionId(u64::MAX);

/// A request that a client may send next.
#[derive(Clone)]
pub(super) struct Draft {
    pub(super) op: Op,
    pub(super) session: Option<SessionId>,
    pub(super) request_id: Option<RequestId>,
    /// The request has the session of another tenant, or [`NO_SESSION`].
    pub(super) is_intrusion: bool,
    is_repeated: bool,
}

impl Draft {
    fn new(op: impl Into<Op>, session: Option<SessionId>) -> Draft {
        Draft { op: op.into(), session, request_id: None, is_intrusion: false, is_repeated: false }
    }

    /// Whether the response is the same if earlier requests of the group are not durable yet.
    pub(super) fn may_be_pipelined(&self) -> bool {
        !self.is_repeated && changes_znodes(&self.op)
    }
}

fn changes_znodes(op: &Op) -> bool {
    matches!(op, Op::Update(Update::Write(_) | Update::Multi(_) | Update::DeleteTree { .. }))
}

fn pick<T: Copy>(choices: &[T], rng: &mut Rng) -> T {
    choices[rng.below(choices.len() as u64) as usize]
}

impl Client {
    /// Draws a request. `foreign` is an open session of another tenant.
    pub(super) fn draft(&mut self, foreign: Option<SessionId>, rng: &mut Rng) -> Draft {
        if self.session.is_none() && rng.below(3) == 0 {
            let timeout_ms = 1_000 + rng.below(4_000) as u32;
            return Draft::new(Update::OpenSession { timeout_ms, secret: SECRET }, None);
        }
        if self.session.is_some() && !self.has_bound_session && matches!(self.naming, Naming::ZooKeeper(_)) {
            return Draft::new(Update::BindSession, self.session);
        }
        if rng.below(20) == 0 {
            let session = foreign.unwrap_or(NO_SESSION);
            return match rng.below(6) {
                0 => Draft::new(LeaderOp::Sessions(SessionQuery::One(session)), None),
                1 => Draft { is_intrusion: true, ..Draft::new(Op::EndSession(session), None) },
                _ => Draft { is_intrusion: true, ..Draft::new(draw_session_op(rng), Some(session)) },
            };
        }
        if rng.below(20) == 0
            && let Some(repeatable) = &self.repeatable
        {
            return Draft { is_repeated: true, ..repeatable.clone() };
        }
        let op = self.draw_op(rng);
        let session = self.session.filter(|_| rng.below(4) > 0);
        let has_id = changes_znodes(&op) && rng.coin();
        self.last_sequence += u64::from(has_id);
        let client = u128::from(self.index);
        let sequence = self.last_sequence;
        let id = RequestId { client, sequence, acknowledged_through: sequence.saturating_sub(3) };
        Draft { request_id: has_id.then_some(id), ..Draft::new(op, session) }
    }

    fn draw_op(&self, rng: &mut Rng) -> Op {
        match rng.below(100) {
            0..32 => Update::Write(self.draw_write(rng)).into(),
            32..36 => match &self.created {
                Some((path, mzxid)) => {
                    let data = draw_data(rng);
                    let precondition = Precondition::Mzxid(*mzxid);
                    WriteOp::SetData { path: path.clone(), data, precondition, create: None }.into()
                }
                None => LocalOp::Sync.into(),
            },
            36..46 => Update::Multi((0..=rng.below(4)).map(|_| self.draw_write(rng)).collect()).into(),
            46..50 => Update::DeleteTree { path: self.draw_path(rng), max: pick(&[1, 3, 1_000], rng) }.into(),
            50..64 => LocalOp::Read { op: self.draw_read(rng), watch: rng.coin() }.into(),
            64..67 => LocalOp::MultiRead((0..3).map(|_| self.draw_read(rng)).collect::<Vec<_>>().into()).into(),
            67..84 => LocalOp::Watch(self.draw_watch(rng)).into(),
            84..88 => {
                let path = self.draw_path(rng);
                let with_data = rng.coin();
                let depth_max = pick(&[1, u32::MAX], rng);
                let text = pick(&[None, None, Some("a"), Some("shop")], rng);
                let search = text.map(|text| Box::new(Search::new(text, SearchTarget::Both, false)));
                LocalOp::StreamTree(StreamTree { path, with_data, depth_max, search, at: None }).into()
            }
            88..92 => draw_session_op(rng),
            92 => LocalOp::Tenants(TenantQuery::Own).into(),
            93 => LocalOp::Size(quorate_types::SizeQuery { path: self.draw_path(rng), limit: 2 }).into(),
            drawn @ 94..96 => {
                let path = self.draw_path(rng);
                let recursive = drawn == 95;
                LocalOp::History(HistoryQuery { path, recursive, before: (Zxid(u64::MAX), 0), limit: 1 }).into()
            }
            96 => LeaderOp::Sessions(SessionQuery::Page { after: SessionId::NONE, limit: 100 }).into(),
            _ => draw_operator_op(rng),
        }
    }

    fn draw_path(&self, rng: &mut Rng) -> Path {
        let is_outside = rng.below(8) == 0;
        let path = Path::new(pick(if is_outside { OUTSIDE } else { PATHS }, rng)).unwrap();
        match &self.naming {
            Naming::ZooKeeper(tenant) if !is_outside => path.within(tenant.root()).unwrap(),
            _ => path,
        }
    }

    fn draw_write(&self, rng: &mut Rng) -> WriteOp {
        let path = self.draw_path(rng);
        let data = draw_data(rng);
        let precondition =
            if rng.below(6) == 0 { Precondition::Version(rng.below(3) as i32) } else { Precondition::None };
        match rng.below(16) {
            0..8 => draw_create(path, data, rng),
            8..10 => WriteOp::Delete { path, precondition },
            10..12 => WriteOp::SetData { path, data, precondition, create: None },
            12 | 13 => WriteOp::SetData { path, data, precondition: Precondition::None, create: Some(draw_acl(rng)) },
            14 => WriteOp::SetAcl { path, acl: draw_acl(rng), precondition },
            _ => WriteOp::Check { path, precondition: pick(&[precondition, Precondition::NotExists], rng) },
        }
    }

    fn draw_read(&self, rng: &mut Rng) -> ReadOp {
        let path = self.draw_path(rng);
        match rng.below(9) {
            0 | 1 => ReadOp::Get { path },
            2 => ReadOp::Exists { path },
            3 => {
                let after = String::new();
                let limit = rng.below(3) as u32;
                ReadOp::Children { path, after, limit, with_stat: true, with_data: rng.coin() }
            }
            4 => ReadOp::ChildNames { path },
            5 => ReadOp::GetAcl { path },
            6 => ReadOp::Access { path },
            7 => ReadOp::Ephemerals { prefix: if rng.coin() { String::new() } else { path.into_string() } },
            _ => ReadOp::CountDescendants { path },
        }
    }

    fn draw_watch(&self, rng: &mut Rng) -> WatchOp {
        match rng.below(10) {
            0..6 => WatchOp::Create(self.draw_stream_watch(rng)),
            6 => WatchOp::Cancel(WatchId(rng.below(4))),
            7 => WatchOp::AddPersistent { path: self.draw_path(rng), recursive: rng.coin() },
            8 => {
                let classes = [WatchClass::Any, WatchClass::Data, WatchClass::PersistentRecursive];
                WatchOp::RemoveWatches { path: self.draw_path(rng), class: pick(&classes, rng), check_only: rng.coin() }
            }
            _ => {
                let mut paths = || -> Vec<Path> { (0..rng.below(3)).map(|_| self.draw_path(rng)).collect() };
                let data = paths();
                let exists = paths();
                let children = paths();
                let persistent = paths();
                let recursive = paths();
                let since = self.seen;
                WatchOp::Restore(Box::new(PreviousWatches { since, data, exists, children, persistent, recursive }))
            }
        }
    }

    fn draw_stream_watch(&self, rng: &mut Rng) -> StreamWatch {
        let start = self.last_event.filter(|_| rng.below(3) == 0);
        let scopes = [WatchScope::Node, WatchScope::Children, WatchScope::Recursive, WatchScope::Recursive];
        StreamWatch {
            id: WatchId(rng.below(4)),
            path: self.draw_path(rng),
            scope: pick(&scopes, rng),
            start,
            send_initial: start.is_none() && rng.coin(),
            with_data: rng.coin(),
            with_previous_data: rng.coin(),
            exclude: ChangeFilter::default(),
            progress_ms: 0,
            access: None,
        }
    }
}

fn draw_create(path: Path, data: Option<Bytes>, rng: &mut Rng) -> WriteOp {
    let mode = match rng.below(12) {
        0..5 => CreateMode::Persistent,
        5 | 6 => CreateMode::PersistentSequential,
        7 | 8 => CreateMode::Ephemeral,
        9 => CreateMode::EphemeralSequential,
        10 => CreateMode::Container,
        _ => CreateMode::Ttl { ttl_ms: 1 + rng.below(3_000) },
    };
    let has_prefix = mode.is_sequential() && !path.is_root() && rng.coin();
    let path = if has_prefix { Path::new_sequential_prefix(format!("{path}/")).unwrap() } else { path };
    WriteOp::Create { path, data, acl: draw_acl(rng), mode, parents: rng.below(4) == 0 }
}

fn draw_data(rng: &mut Rng) -> Option<Bytes> {
    pick(&[None, Some("x"), Some("a little longer")], rng).map(|text| Bytes::from_static(text.as_bytes()))
}

fn draw_acl(rng: &mut Rng) -> Vec<AclEntry> {
    let entry = |perms, scheme: &str, id: &str| AclEntry { perms, scheme: scheme.into(), id: id.into() };
    match rng.below(20) {
        0 => vec![entry(Perms::READ, "world", "anyone")],
        1 => vec![entry(Perms::ALL, "auth", "")],
        2 => vec![entry(Perms::ALL, "jwt", "local/alice"), entry(Perms::READ, "world", "anyone")],
        3 => vec![entry(Perms::ALL, "jwt", "local/alice"), entry(Perms(0), "subtree", "protected")],
        4..12 => Acl::default_entries(),
        _ => Acl::OPEN.entries(),
    }
}

/// An operation that concerns the session of the request.
fn draw_session_op(rng: &mut Rng) -> Op {
    match rng.below(6) {
        0 | 1 => LocalOp::Touch.into(),
        2 => LocalOp::AttachSession { exclusive: rng.coin() }.into(),
        3 => LocalOp::Read { op: ReadOp::Ephemerals { prefix: String::new() }, watch: false }.into(),
        4 => Update::BindSession.into(),
        _ => Update::CloseSession.into(),
    }
}

/// An operation for which the clients lack the scope.
fn draw_operator_op(rng: &mut Rng) -> Op {
    match rng.below(7) {
        0 => LocalOp::Status.into(),
        1 => LocalOp::Inspect(Inspection::Sessions).into(),
        2 => LocalOp::Inspect(Inspection::Watches).into(),
        3 => LocalOp::Snapshot.into(),
        4 => LocalOp::Tenants(TenantQuery::All { after: String::new(), limit: 0 }).into(),
        5 => LeaderOp::Members.into(),
        _ => Update::Tenant(TenantChange::Delete { name: tenant_of(1) }).into(),
    }
}
