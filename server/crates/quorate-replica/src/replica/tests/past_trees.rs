//! A seeded test of the trees of the past. The model keeps a copy of the whole state after each txn.

use std::collections::BTreeMap;
use std::format;
use std::string::String;
use std::vec;

use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use quorate_tree::{Excerpt, ExcerptDecoder, SnapshotEncoder, WalkItem, acl, strip_timeline};
use quorate_types::path::{self, is_at_or_below};
use quorate_types::{
    Acl, AclEntry, Error, FrameKind, HistoryQuery, Identity, Perms, PointInTime, Restore, SubtreeEntry, TenantChange,
    TenantLimits, TenantName, TreeNode, Txn, TxnBody, TxnOp,
};

use super::*;
use crate::history::PastState;
use crate::{Question, Replay};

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
    /// Only if the server may read its log: its snapshots, oldest first, after the empty state.
    on_disk: Option<Vec<(Zxid, Vec<u8>)>>,
    /// The last restore.
    restored: Zxid,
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
    fn new(seed: u64, history_bytes: usize, reads_log: bool) -> Run {
        let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
        let server = Server::start(Config { history_bytes, ..config() }, Vec::new(), Promise::default(), Zxid::ZERO);
        let session = SessionId::NONE;
        let mut run = Run {
            rng,
            server,
            history_bytes,
            session,
            copies: Vec::new(),
            snapshot: Zxid::ZERO,
            on_disk: reads_log.then(|| vec![(Zxid::ZERO, Vec::new())]),
            restored: Zxid::ZERO,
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

    fn encode_state(&mut self) -> Vec<u8> {
        let tree = &mut self.server.replica.cx.tree;
        let mut encoder = SnapshotEncoder::new(tree);
        let bytes = std::iter::from_fn(|| encoder.next_chunk(tree, 4096)).flatten().collect();
        encoder.close(tree);
        bytes
    }

    /// Also purges the oldest snapshot if there are more than four.
    fn take_snapshot(&mut self) {
        let snapshot = (self.server.replica.tree().applied(), self.encode_state());
        let Some(snapshots) = &mut self.on_disk else { return };
        snapshots.push(snapshot);
        if snapshots.len() > 4 {
            snapshots.remove(0);
        }
    }

    /// Makes a backup, writes something, and restores the backup.
    fn restore(&mut self) {
        let backup = self.server.replica.tree().applied();
        let (bytes, timeline_term) = strip_timeline(self.encode_state().into());
        let digest = self.server.replica.tree().digest().wrapping_sub(timeline_term);
        self.write_anything();
        self.session = SessionId::NONE;
        self.write(Update::Restore(Restore::Begin { backup }));
        let id = self.server.replica.tree().applied();
        for step in [Restore::Chunk { id, index: 0, bytes }, Restore::Finish { id, digest }] {
            self.session = SessionId::NONE;
            self.write(Update::Restore(step));
        }
        self.restored = self.server.replica.tree().applied();
        assert_eq!(self.server.replica.watches.history().start(), self.restored, "the restore has failed");
        if let Some(zxid) = self.server.write_snapshot() {
            self.server.report_snapshot_written(zxid);
        }
        self.take_snapshot();
    }

    /// Answers from the last snapshot that covers the question, or else from the oldest one.
    fn replay(&self, question: &Question, caller: &Caller) -> Result<Vec<Delivery>, Code> {
        let decode = |(zxid, bytes): &(Zxid, Vec<u8>)| {
            let scope = question.scope(caller, Some(Arc::clone(self.server.replica.tree().tenants())));
            if *zxid == Zxid::ZERO {
                return Excerpt::new(scope, 1);
            }
            let mut decoder = ExcerptDecoder::new(scope, 1, bytes.len() % 4 * 500);
            loop {
                for chunk in bytes.chunks(1_000) {
                    decoder.push(chunk).unwrap();
                }
                decoder = match decoder.finish().unwrap() {
                    core::ops::ControlFlow::Break(excerpt) => return excerpt,
                    core::ops::ControlFlow::Continue(second_pass) => second_pass,
                };
            }
        };
        let covers = |excerpt: &Excerpt| {
            question
                .is_covered_from(PastState { zxid: excerpt.tree().applied(), time_ms: excerpt.tree().last_time_ms() })
        };
        let snapshots = self.on_disk.as_ref().unwrap();
        let excerpt = match question {
            Question::Tree(_) => snapshots.iter().rev().map(decode).find(covers).ok_or(Code::Compacted)?,
            Question::Changes { .. } => decode(&snapshots[0]),
        };
        let base = excerpt.tree().applied();
        let mut replay = Replay::new(question.clone(), Arc::new(caller.clone()), excerpt, i64::MIN);
        for frame in self.server.log.iter().filter(|frame| frame.zxid() > base) {
            replay.push(frame).map_err(|_| Code::Compacted)?;
        }
        let mut deliveries = Vec::new();
        replay.answer(|delivery| {
            deliveries.push(delivery);
            true
        });
        Ok(deliveries)
    }

    fn read_from_log(&mut self, request: &StreamTree, caller: &Caller) -> Result<(Zxid, Vec<TreeNode>), Code> {
        *self.answers.entry("from the log").or_default() += 1;
        let mut znodes = Vec::new();
        for delivery in self.replay(&Question::Tree(request.clone()), caller)? {
            match delivery {
                Delivery::Tree { nodes, .. } => znodes.extend(nodes),
                Delivery::Reply { response: Ok(Reply::TreeStreamed { zxid, .. }), .. } => return Ok((zxid, znodes)),
                Delivery::Reply { response: Err(error), .. } if znodes.is_empty() => return Err(error.code()),
                other => panic!("{other:?}"),
            }
        }
        panic!("the tree does not end");
    }

    /// Starts the server from a snapshot of a random state, with a log that begins at or before that state.
    fn restart(&mut self) {
        let log = std::mem::take(&mut self.server.log);
        // No snapshot is taken during a restore.
        let before_restore = log.iter().take_while(|frame| frame.zxid() < self.restored).count();
        let in_snapshot = before_restore + 1 + self.below(log.len() - before_restore);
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
        let in_memory = self.snapshot.max(self.server.replica.watches.history().start());
        let on_disk = self.on_disk.as_ref().map_or(in_memory, |snapshots| snapshots[0].0.max(self.restored));
        in_memory.min(on_disk).max(tenant_created)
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
        let is_busy = self.below(50) == 0 && self.on_disk.is_none();
        let found = match self.read(&request, caller, is_busy) {
            Err(Code::Compacted) if self.on_disk.is_some() => self.read_from_log(&request, caller),
            found => found,
        };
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

fn callers() -> [Caller; 6] {
    [
        Caller::server(),
        Caller::anonymous(),
        caller("alice", None),
        caller("bob", None),
        caller("alice", Some("shop")),
        caller("bob", Some("bank")),
    ]
}

/// Returns how often each kind of answer has occurred.
fn check_all_states(seeds: u64, new_run: impl Fn(u64) -> Run) -> BTreeMap<&'static str, usize> {
    let mut answers: BTreeMap<&str, usize> = BTreeMap::new();
    for seed in 0..seeds {
        std::println!("seed {seed}");
        let mut run = new_run(seed);
        for _ in 0..ROUNDS {
            for _ in 0..WRITES_PER_ROUND {
                run.write_anything();
                match run.on_disk.is_some().then(|| run.below(300)) {
                    Some(0) => run.restore(),
                    Some(1..=10) => run.take_snapshot(),
                    _ => {}
                }
            }
            if run.below(3) == 0 {
                run.restart();
            }
            for at in 0..run.copies.len() {
                for caller in &callers() {
                    run.check(at, caller);
                }
            }
        }
        assert_eq!((run.server.replica.tree().view_count(), run.server.replica.watches.rolled_back_bytes()), (0, 0));
        *answers.entry("restored runs").or_default() += usize::from(run.restored != Zxid::ZERO);
        for (kind, count) in run.answers {
            *answers.entry(kind).or_default() += count;
        }
    }
    std::println!("{answers:?}");
    for kind in ["by zxid", "by time", "COMPACTED", "NO_AUTH", "NO_NODE"] {
        assert!(answers[kind] > 25 * seeds as usize, "{answers:?}");
    }
    answers
}

#[test]
fn each_earlier_state_equals_its_copy_or_is_refused() {
    check_all_states(SEEDS, |seed| Run::new(seed, if seed.is_multiple_of(2) { 1 << 20 } else { 24_000 }, false));
}

#[test]
fn each_earlier_state_in_the_log_equals_its_copy_or_is_refused() {
    let answers = check_all_states(SEEDS / 2, |seed| Run::new(seed, 2_000, true));
    assert!(answers["from the log"] > 20_000 && answers["restored runs"] > 2, "{answers:?}");
}

#[test]
fn log_lists_the_same_changes_as_the_memory() {
    let mut listed = 0;
    for seed in 0..SEEDS {
        let mut run = Run::new(seed, 1 << 20, true);
        for _ in 0..ROUNDS * WRITES_PER_ROUND {
            run.write_anything();
        }
        for caller in callers().iter().cycle().take(60) {
            let root = ROOTS[run.below(ROOTS.len())];
            let top = if run.below(8) == 0 { String::from("/") } else { run.any_path(root) };
            let at = run.below(run.copies.len());
            let before = (run.copies[at].zxid, run.below(3) as u32);
            // In memory, the protection of a descendant also ends the list of a single znode.
            let recursive = run.below(3) > 0 || !acl::is_super(caller);
            let query = HistoryQuery { path: path(&top), recursive, before, limit: 1_000 };
            let replica = &run.server.replica;
            let expected = replica.watches.history().changes_of(&query, caller, replica.tree());
            let deliveries = run
                .replay(
                    &Question::Changes { query: query.clone(), since: None, needed: crate::NeededChanges::All },
                    caller,
                )
                .unwrap();
            let found = match &deliveries[..] {
                [Delivery::Reply { response: Ok(Reply::History(page)), .. }] => Ok((&page.changes, page.since)),
                [Delivery::Reply { response: Err(error), .. }] => Err(error.code()),
                other => panic!("{other:?}"),
            };
            let expected = expected.as_ref().map(|(page, _)| (&page.changes, page.since)).map_err(Error::code);
            assert_eq!(found, expected, "seed {seed}: {query:?} of {caller:?}");
            listed += found.map_or(0, |(changes, _)| changes.len());
        }
    }
    assert!(listed > 2_000, "{listed}");
}
