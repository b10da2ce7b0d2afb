//! A seeded test of the trees of the past. The model keeps a copy of the whole state after each txn.

use std::collections::BTreeMap;
use std::format;
use std::string::String;
use std::vec;

use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use quorate_tree::{WalkItem, acl};
use quorate_types::path::{self, is_at_or_below};
use quorate_types::{
    Acl, AclEntry, FrameKind, Identity, Perms, PointInTime, SubtreeEntry, TenantChange, TenantLimits, TenantName,
    TreeNode, Txn, TxnBody, TxnOp,
};

use super::*;

const SEEDS: u64 = 40;
const ROUNDS: usize = 4;
const WRITES_PER_ROUND: usize = 40;

const WRITER: u64 = 1;
const READER: u64 = 2;

/// `a-b` sorts between `a` and the children of `a`.
const NAMES: [&str; 3] = ["a", "a-b", "b"];
const ROOTS: [&str; 3] = ["/app", "/tenants/shop", "/tenants/bank"];

/// A state of the server, with its znodes in the order of a stream.
struct Copy {
    zxid: Zxid,
    time_ms: i64,
    znodes: BTreeMap<Vec<String>, TreeNode>,
}

impl Copy {
    fn get(&self, path: &str) -> Option<&TreeNode> {
        self.znodes.get(&names_of(path))
    }
}

struct Run {
    rng: TestRng,
    server: Server,
    history_bytes: usize,
    session: SessionId,
    copies: Vec<Copy>,
    /// The snapshot from which the server has started.
    snapshot: Zxid,
    /// How often each kind of answer has occurred.
    answers: BTreeMap<&'static str, usize>,
}

fn names_of(path: &str) -> Vec<String> {
    path::components(path).map(String::from).collect()
}

fn lineage_of(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| path::parent(path))
}

fn entry(user: &str, perms: Perms) -> AclEntry {
    AclEntry { perms, scheme: "digest".into(), id: format!("{user}:secret") }
}

fn caller(user: &str, tenant: Option<&str>) -> Caller {
    let identity = Identity { scheme: "digest".into(), id: format!("{user}:secret") };
    Caller { tenant: tenant.map(|name| TenantName::new(name).unwrap()), ..Caller::new(vec![identity]) }
}

impl Run {
    fn new(seed: u64) -> Run {
        let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
        let history_bytes = if seed.is_multiple_of(2) { 1 << 20 } else { 24_000 };
        let server = Server::start(Config { history_bytes, ..config() }, Vec::new(), Promise::default(), Zxid::ZERO);
        let session = SessionId::NONE;
        let mut run = Run {
            rng,
            server,
            history_bytes,
            session,
            copies: Vec::new(),
            snapshot: Zxid::ZERO,
            answers: BTreeMap::new(),
        };
        run.connect();
        for name in ["shop", "bank"] {
            let name = TenantName::new(name).unwrap();
            run.write(Update::Tenant(TenantChange::Create {
                name,
                limits: TenantLimits::default().into(),
                adopt: false,
            }));
        }
        run
    }

    fn below(&mut self, end: usize) -> usize {
        self.rng.next_u32() as usize % end
    }

    fn connect(&mut self) {
        self.server.replica.watches.set_slice_items(5);
        self.server.sync_all();
        self.copy_state();
        self.server.open(WRITER, Order::None);
        self.server.open(READER, Order::None);
    }

    fn copy_state(&mut self) {
        let tree = &mut self.server.replica.cx.tree;
        if self.copies.last().is_some_and(|copy| copy.zxid == tree.applied()) {
            return;
        }
        let view = tree.open_view();
        let mut walk = tree.walk(view, "/").unwrap();
        let mut znodes = BTreeMap::new();
        while let Some(WalkItem { path, stat, data, acl, kind, creations: _ }) = tree.walk_next(&mut walk) {
            znodes.insert(names_of(&path), TreeNode { path, stat, data, acl, kind });
        }
        tree.close_view(view);
        self.copies.push(Copy { zxid: tree.applied(), time_ms: tree.last_time_ms(), znodes });
    }

    /// Many random writes are refused. Those have no effect.
    fn write(&mut self, update: Update) {
        self.server.now.wall_ms += self.below(3) as i64;
        let session = self.session.is_some().then_some((self.session, SECRET));
        self.server.request(WRITER, 0, Request { session, ..Request::new(update, Arc::new(Caller::server())) });
        self.server.sync_all();
        self.session = self.server.replica.tree().sessions().next().map_or(SessionId::NONE, |session| session.id);
        self.copy_state();
    }

    fn any_path(&mut self, root: &str) -> String {
        let names = (0..self.below(4)).map(|_| format!("/{}", NAMES[self.below(NAMES.len())]));
        std::iter::once(String::from(root)).chain(names).collect()
    }

    fn any_acl(&mut self) -> Vec<AclEntry> {
        match self.below(10) {
            0 => vec![entry("alice", Perms::ALL)],
            1 => vec![entry("alice", Perms::READ), entry("bob", Perms::ALL)],
            2 => vec![entry("alice", Perms::ALL), entry("bob", Perms::READ)],
            3 => vec![entry("bob", Perms::ALL), SubtreeEntry::Protected.with(Perms(0))],
            _ => Acl::OPEN.entries(),
        }
    }

    fn any_data(&mut self) -> Option<Bytes> {
        let len = [None, Some(0), Some(3), Some(3), Some(20), Some(quorate_types::SHARED_VALUE_BYTES)][self.below(6)];
        len.map(|len| Bytes::from(vec![self.below(256) as u8; len]))
    }

    fn any_op(&mut self, at: &str) -> WriteOp {
        let precondition = Precondition::None;
        match self.below(10) {
            0..=2 => {
                use CreateMode::{Container, Ephemeral, Persistent, PersistentSequential, Ttl};
                let modes = [Persistent, Persistent, PersistentSequential, Ephemeral, Container, Ttl { ttl_ms: 9_000 }];
                let mode = modes[self.below(modes.len())];
                let acl = if self.below(2) == 0 { Acl::default_entries() } else { self.any_acl() };
                WriteOp::Create { path: path(at), data: self.any_data(), acl, mode, parents: true }
            }
            // The copy of an item of a queue lets the counter of its parent skip numbers.
            3 => {
                let acl = [Acl::OPEN.entries(), vec![SubtreeEntry::Numbered.with(Perms(0))]].concat();
                let item = path(&format!("{at}/item-{:010}", self.below(100)));
                WriteOp::Create { path: item, data: None, acl, mode: CreateMode::Persistent, parents: true }
            }
            4..=6 => {
                WriteOp::SetData { path: path(at), data: self.any_data(), precondition, create: Some(self.any_acl()) }
            }
            7 | 8 => WriteOp::SetAcl { path: path(at), acl: self.any_acl(), precondition },
            _ => WriteOp::Delete { path: path(at), precondition },
        }
    }

    fn write_anything(&mut self) {
        let root = ROOTS[self.below(5).saturating_sub(2)];
        let at = self.any_path(root);
        let update = match self.below(12) {
            0 if self.session.is_some() => Update::CloseSession,
            0 | 1 if !self.session.is_some() => Update::OpenSession { timeout_ms: 10_000, secret: SECRET },
            2 => Update::DeleteTree { path: path(&at), max: 100 },
            // Several changes of one znode in one txn, whose order matters.
            3..=5 => Update::Multi((0..2 + self.below(3)).map(|_| self.any_op(&at)).collect()),
            _ => Update::Write(self.any_op(&at)),
        };
        self.write(update);
    }

    /// Starts the server from a snapshot of a random state, with a log that begins at or before that state.
    fn restart(&mut self) {
        let log = std::mem::take(&mut self.server.log);
        let in_snapshot = 1 + self.below(log.len());
        let mut tree = Tree::new(1);
        let mut agreed = quorate_zab::History::from_snapshot(&RecoveredState::empty().base);
        for frame in &log[..in_snapshot] {
            match frame.kind() {
                FrameKind::Txn => _ = tree.apply(frame.zxid(), &Txn::decode(frame.payload()).unwrap()),
                _ => tree.advance(frame.zxid()),
            }
            agreed.append(frame.clone());
            agreed.deliver(frame.zxid());
        }
        self.snapshot = tree.applied();
        let Server { promise, now, .. } = self.server;
        let commit = log.last().unwrap().zxid();
        let state = RecoveredState { promise, commit, base: agreed.snapshot_base(), ..RecoveredState::empty() };
        let mut recovery = Recovery::new(Config { history_bytes: self.history_bytes, ..config() }, state, tree);
        for frame in &log[self.below(in_snapshot + 1)..] {
            recovery.push(frame.clone()).unwrap();
        }
        self.server = Server { replica: recovery.finish(now), now, submitted: Vec::new(), log, promise };
        self.server.flush();
        self.connect();
    }

    /// The deletions after `zxid`, each with the last ACL of its znode.
    fn deletions_after(&self, zxid: Zxid) -> Vec<(String, Acl)> {
        let mut deletions = Vec::new();
        for frame in self.server.log.iter().filter(|frame| frame.zxid() > zxid && frame.kind() == FrameKind::Txn) {
            match Txn::decode(frame.payload()).unwrap().body {
                TxnBody::Ops { ops, .. } => deletions.extend(ops.into_iter().filter_map(|op| match op {
                    TxnOp::Delete { path, acl, .. } => Some((path, acl)),
                    _ => None,
                })),
                TxnBody::CloseSession { deleted, .. } => {
                    deletions.extend(deleted.unwrap().into_iter().map(|deleted| (deleted.path, deleted.acl)));
                }
                _ => {}
            }
        }
        deletions
    }

    /// The tops of the subtrees whose last protection came after `zxid`, and does not let the caller read.
    fn protected_after(&self, zxid: Zxid, caller: &Caller) -> Vec<String> {
        let mut protections = BTreeMap::new();
        for frame in self.server.log.iter().filter(|frame| frame.zxid() > zxid && frame.kind() == FrameKind::Txn) {
            let TxnBody::Ops { ops, .. } = Txn::decode(frame.payload()).unwrap().body else { continue };
            for op in ops {
                if let TxnOp::SetAcl { path, acl, .. } = op
                    && acl.protects_subtree()
                {
                    protections.insert(path, acl);
                }
            }
        }
        protections.retain(|_, acl| !acl::permits(acl, caller, Perms::READ));
        protections.into_keys().collect()
    }

    /// The first state that the server has to have for this request.
    fn oldest(&self, request: &StreamTree, caller: &Caller) -> Zxid {
        let tenant_created = self.server.replica.tree().visible_since(request.path.as_str(), caller);
        self.snapshot.max(self.server.replica.watches.history().start()).max(tenant_created)
    }

    fn expected(&self, then: &Copy, request: &StreamTree, caller: &Caller) -> Result<Vec<TreeNode>, Code> {
        let top = request.path.as_str();
        let now = self.copies.last().unwrap();
        let deletions = self.deletions_after(then.zxid);
        let may = |acl: &Acl, perms| acl::permits(acl, caller, perms);
        let is_in_own_tenant = |path: &str| {
            let owner = ROOTS[1..].iter().copied().find(|root| is_at_or_below(path, root));
            acl::is_super(caller) || owner == caller.tenant.as_ref().map(TenantName::root)
        };
        let nearest = lineage_of(top).find_map(|path| now.get(path)).unwrap();
        if !is_in_own_tenant(top) || !may(&nearest.acl, Perms::READ) {
            return Err(Code::NoAuth);
        }
        let protected = self.protected_after(then.zxid, caller);
        let is_protected = |path: &str| protected.iter().any(|top| is_at_or_below(path, top));
        if then.zxid < self.oldest(request, caller) {
            return Err(Code::Compacted);
        }
        if is_protected(top) {
            return Err(Code::NoAuth);
        }
        if deletions.iter().any(|(path, acl)| path != top && is_at_or_below(top, path) && !may(acl, Perms::READ)) {
            return Err(Code::NoAuth);
        }
        let may_always = |znode: &TreeNode, perms| {
            let last = deletions.iter().find(|(path, _)| *path == znode.path).map(|(_, acl)| acl);
            let present = now.get(&znode.path).map(|znode| &znode.acl);
            [Some(&znode.acl), last, present].into_iter().flatten().all(|acl| may(acl, perms))
        };
        let is_readable = |path: &str| {
            is_in_own_tenant(path) && !is_protected(path) && may_always(then.get(path).unwrap(), Perms::READ)
        };
        then.get(top).ok_or(Code::NoNode)?;
        if !is_readable(top) {
            return Err(Code::NoAuth);
        }
        let mut znodes = Vec::new();
        for znode in then.znodes.values().filter(|znode| is_at_or_below(&znode.path, top)) {
            let lineage: Vec<&str> = lineage_of(&znode.path).take_while(|path| *path != top).collect();
            if lineage.len() <= request.depth_max as usize && lineage.into_iter().all(is_readable) {
                let masked = Acl::new(znode.acl.entries().into_iter().map(acl::masked_entry).collect());
                let acl = if may_always(znode, Perms::ADMIN) { znode.acl.clone() } else { masked };
                znodes.push(TreeNode { acl, ..znode.clone() });
            }
        }
        Ok(znodes)
    }

    /// Returns the zxid that the server names, and the znodes. With `is_busy`, there are writes between the slices.
    fn read(&mut self, request: &StreamTree, caller: &Caller, is_busy: bool) -> Result<(Zxid, Vec<TreeNode>), Code> {
        self.server.take_deliveries();
        self.server.request(READER, 1, Request::new(LocalOp::StreamTree(request.clone()), Arc::new(caller.clone())));
        let mut znodes = Vec::new();
        loop {
            for delivery in self.server.take_deliveries() {
                match delivery {
                    Delivery::Tree { nodes, .. } => znodes.extend(nodes),
                    Delivery::Reply { response: Ok(Reply::TreeStreamed { zxid, .. }), .. } => {
                        return Ok((zxid, znodes));
                    }
                    Delivery::Reply { tag: Tag(1), response: Err(error), .. } => {
                        assert_eq!(znodes, [], "{error}");
                        return Err(error.code());
                    }
                    _ => {}
                }
            }
            if is_busy && self.below(10) == 0 {
                self.write_anything();
            }
            self.server.step(Input::Client(ClientInput::Ready { outbox: OutboxId(READER) }));
        }
    }

    fn check(&mut self, at: usize, caller: &Caller) {
        let own_root = caller.tenant.as_ref().map(TenantName::root);
        let top = match (self.below(8), own_root) {
            (0, None) => String::from("/"),
            (0 | 1, _) => String::from(ROOTS[self.below(ROOTS.len())]),
            (2..=4, _) => String::from(own_root.unwrap_or(ROOTS[0])),
            _ => self.any_path(own_root.unwrap_or(ROOTS[0])),
        };
        let depth_max = [0, 1, u32::MAX, u32::MAX][self.below(4)];
        let Copy { zxid, time_ms, .. } = self.copies[at];
        let is_last_at_its_time = self.copies.get(at + 1).is_some_and(|next| next.time_ms > time_ms);
        let mut request = StreamTree { path: path(&top), with_data: true, depth_max, search: None, at: None };
        // An older state can have the same time as the oldest one, or none if it is before the first txn.
        let is_by_time = is_last_at_its_time && self.below(3) == 0 && zxid >= self.oldest(&request, caller);
        request.at = Some(if is_by_time { PointInTime::TimeMs(time_ms) } else { PointInTime::Zxid(zxid) });

        let expected = self.expected(&self.copies[at], &request, caller);
        let is_busy = self.below(50) == 0;
        let found = self.read(&request, caller, is_busy);
        // The writes between the slices may have moved the history past the state.
        if is_busy && found == Err(Code::Compacted) && zxid < self.oldest(&request, caller) {
            return;
        }
        if let Ok((named, _)) = found {
            assert!(named == zxid || is_by_time && named < zxid, "{named:?} for {request:?}");
        }
        let kind =
            expected.as_ref().map_or_else(|code| code.reason(), |_| if is_by_time { "by time" } else { "by zxid" });
        *self.answers.entry(kind).or_default() += 1;
        assert_eq!(found.map(|(_, znodes)| znodes), expected, "{request:?} of {caller:?}");
    }
}

#[test]
fn each_earlier_state_equals_its_copy_or_is_refused() {
    let callers = [
        Caller::server(),
        Caller::anonymous(),
        caller("alice", None),
        caller("bob", None),
        caller("alice", Some("shop")),
        caller("bob", Some("bank")),
    ];
    let mut answers: BTreeMap<&str, usize> = BTreeMap::new();
    for seed in 0..SEEDS {
        std::println!("seed {seed}");
        let mut run = Run::new(seed);
        for _ in 0..ROUNDS {
            for _ in 0..WRITES_PER_ROUND {
                run.write_anything();
            }
            if run.below(3) == 0 {
                run.restart();
            }
            for at in 0..run.copies.len() {
                for caller in &callers {
                    run.check(at, caller);
                }
            }
        }
        assert_eq!((run.server.replica.tree().view_count(), run.server.replica.watches.rolled_back_bytes()), (0, 0));
        for (kind, count) in run.answers {
            *answers.entry(kind).or_default() += count;
        }
    }
    std::println!("{answers:?}");
    for kind in ["by zxid", "by time", "COMPACTED", "NO_AUTH", "NO_NODE"] {
        assert!(answers[kind] > 1_000, "{answers:?}");
    }
}
