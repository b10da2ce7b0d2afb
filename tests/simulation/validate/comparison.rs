//! `ModelComparison`: runs each step on the model and on the tree, and compares all that clients can observe.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use bytes::Bytes;
use quorate_simulation::model::{Model, UpdateRequest, UpdateResult};
use quorate_tree::Prepared;
use quorate_types::{
    Caller, Change, ChangeKind, Code, CreateMode, Epoch, Path, Precondition, ReadOp, Reply, RequestId, Response,
    SessionId, SessionSecret, Stat, Update, WriteOp, Zxid, path,
};

use super::step::{self, Condition, PathRef, ReadStep, SmallRequestId, Step, UpdateStep};
use super::tree_under_test::TreeUnderTest;

/// Errors that the long history has to produce. A history without them would test too little.
const EXPECTED_ERRORS: &[Code] = &[
    Code::BadArguments,
    Code::InvalidAcl,
    Code::NoNode,
    Code::NoParent,
    Code::NodeExists,
    Code::BadVersion,
    Code::NotEmpty,
    Code::NoChildrenForEphemerals,
    Code::NoAuth,
    Code::SessionExpired,
    Code::SessionRequired,
    Code::TooMany,
    Code::QuotaExceeded,
    Code::RequestIdReused,
    Code::RequestIdForgotten,
];

/// Totals of one history, or of several.
#[derive(Clone, Debug, Default)]
pub(super) struct Totals {
    txns: usize,
    changes: usize,
    reads: usize,
    /// Successful requests with an id that led to no txn. Most repeat an earlier request.
    repeated: usize,
    /// Repeated requests whose first txn was still pending.
    repeated_pending: usize,
    /// The largest number of txns that were pending at once.
    pending_max: usize,
    /// Number of errors by code.
    errors: BTreeMap<u8, usize>,
}

pub(super) struct ModelComparison {
    /// The model after all pending txns.
    model: Model,
    /// The model at the applied zxid.
    applied: Model,
    /// For each pending txn, oldest first: the expected changes and response, and the model after the txn.
    expected: VecDeque<(Zxid, Vec<Change>, Response, Model)>,
    tree: TreeUnderTest,
    /// Open and closed sessions, newest first.
    sessions: Vec<SessionId>,
    /// Requests with an id, newest first.
    sent_with_id: VecDeque<UpdateRequest>,
    next_zxid: Zxid,
    wall_ms: i64,
    pub(super) totals: Totals,
}

impl ModelComparison {
    pub(super) fn new() -> ModelComparison {
        ModelComparison {
            model: Model::new(),
            applied: Model::new(),
            expected: VecDeque::new(),
            tree: TreeUnderTest::new(),
            sessions: Vec::new(),
            sent_with_id: VecDeque::new(),
            next_zxid: Zxid::new(Epoch(1), 1),
            wall_ms: 1_700_000_000_000,
            totals: Totals::default(),
        }
    }

    pub(super) fn run(&mut self, step: &Step) -> Result<(), String> {
        self.wall_ms += 1;
        match step {
            Step::Write { session, user, id, op } => {
                let op = self.resolve_update(op);
                self.write(op, user.caller(), self.resolve_session(*session), id.map(SmallRequestId::request_id))
            }
            Step::Repeat { back } => match self.sent_with_id.get(usize::from(*back)).cloned() {
                Some(UpdateRequest { op, caller, session, request_id, .. }) => {
                    self.write(op, caller, session, request_id)
                }
                None => Ok(()),
            },
            Step::Read { session, user, op } => {
                let op = self.resolve_read(op);
                let session = self.resolve_session(*session);
                self.read(&op, &user.caller(), session)
            }
            Step::Open { timeout_ms } => {
                let secret = SessionSecret([self.sessions.len() as u8; 16]);
                let op = Update::OpenSession { timeout_ms: *timeout_ms, secret };
                self.sessions.insert(0, self.new_session());
                self.write(op, Caller::anonymous(), SessionId::NONE, None)
            }
            Step::Close { session } => {
                self.write(Update::CloseSession, Caller::anonymous(), self.resolve_session(*session), None)
            }
            Step::Apply { count } => (0..*count).try_for_each(|_| self.apply()),
            Step::Clock { by_ms } => {
                self.wall_ms += by_ms;
                Ok(())
            }
        }
    }

    /// Applies all pending txns, and compares once more after a restart from a snapshot.
    pub(super) fn finish(&mut self) -> Result<(), String> {
        while !self.expected.is_empty() {
            self.apply()?;
        }
        self.tree.restart_from_snapshot()?;
        self.tree.compare(&self.applied)
    }

    fn write(
        &mut self,
        op: Update,
        caller: Caller,
        session: SessionId,
        request_id: Option<RequestId>,
    ) -> Result<(), String> {
        while self.tree.must_wait(&op) {
            self.apply()?;
        }
        let zxid = self.next_zxid;
        let wall_ms = self.wall_ms;
        let new_session = self.sessions.first().copied();
        let new_session = new_session.unwrap_or_default();
        let request = UpdateRequest { op, caller, session, request_id, zxid, wall_ms, new_session };
        if request_id.is_some() {
            self.sent_with_id.push_front(request.clone());
            self.sent_with_id.truncate(8);
        }
        let expected = self.model.write(&request);
        self.totals.count(&expected, &request);
        match self.tree.prepare(&request) {
            Prepared::Txn(txn) => {
                let reply = Ok(quorate_tree::reply(zxid, &txn));
                if !expected.is_committed {
                    return Err(format!("the tree proposes {txn:?}, the model responds {:?}", expected.response));
                }
                compare_responses(&reply, &expected.response)?;
                self.next_zxid = zxid.next();
                self.expected.push_back((zxid, expected.changes, expected.response, self.model.clone()));
                self.totals.pending_max = self.totals.pending_max.max(self.expected.len());
                Ok(())
            }
            Prepared::Answer(response) => {
                if expected.is_committed {
                    return Err(format!("the tree responds {response:?}, the model commits {:?}", expected.response));
                }
                compare_responses(&response, &expected.response)
            }
            Prepared::Pending(pending) => {
                self.totals.repeated_pending += 1;
                let first = self.expected.iter().find(|(zxid, ..)| *zxid == pending);
                let (_, _, response, _) = first
                    .ok_or_else(|| format!("the tree refers to the pending txn {pending:?}, which does not exist"))?;
                compare_responses(response, &expected.response)
            }
        }
    }

    fn read(&mut self, op: &ReadOp, caller: &Caller, session: SessionId) -> Result<(), String> {
        self.totals.reads += 1;
        let response = self.tree.applied().read(op, caller, session);
        compare_responses(&response, &self.applied.read(op, caller, session))
    }

    fn apply(&mut self) -> Result<(), String> {
        let Some((zxid, expected, _, model)) = self.expected.pop_front() else { return Ok(()) };
        let changes = self.tree.apply()?;
        self.totals.changes += changes.len();
        self.applied = model;
        compare_changes(&changes, &expected).map_err(|difference| format!("applying {zxid:?}: {difference}"))?;
        self.tree.compare(&self.applied).map_err(|difference| format!("after {zxid:?}: {difference}"))
    }

    fn new_session(&self) -> SessionId {
        SessionId(0x0100_0000_0000_0001 + self.sessions.len() as u64)
    }

    /// The newest session for 1, the second newest for 2, and so on, open or closed; [`SessionId::NONE`] for 0.
    fn resolve_session(&self, number: u8) -> SessionId {
        let index = usize::from(number).checked_sub(1);
        index.and_then(|index| self.sessions.get(index)).copied().unwrap_or(SessionId::NONE)
    }

    fn resolve_update(&self, op: &UpdateStep) -> Update {
        match op {
            UpdateStep::Single(step) => Update::Write(self.resolve_write(step)),
            UpdateStep::Multi(steps) => Update::Multi(steps.iter().map(|step| self.resolve_write(step)).collect()),
            UpdateStep::DeleteTree { path, max } => Update::DeleteTree { path: self.resolve_path(path), max: *max },
        }
    }

    fn resolve_write(&self, step: &step::WriteStep) -> WriteOp {
        match step.clone() {
            step::WriteStep::Create { path, data, acl, mode, parents, prefix } => {
                let mut path = self.resolve_path(&path);
                if prefix && mode.is_sequential() && !path.is_root() {
                    path = Path::new_sequential_prefix(format!("{path}/"))
                        .expect("a path with a trailing slash is a valid prefix");
                }
                WriteOp::Create { path, data, acl: acl.entries(), mode, parents }
            }
            step::WriteStep::Delete { path, condition } => {
                let path = self.resolve_path(&path);
                WriteOp::Delete { precondition: self.resolve_precondition(&path, condition, |stat| stat.version), path }
            }
            step::WriteStep::SetData { path, data, condition, create } => {
                let path = self.resolve_path(&path);
                let precondition = self.resolve_precondition(&path, condition, |stat| stat.version);
                WriteOp::SetData { precondition, path, data, create: create.map(step::TestAcl::entries) }
            }
            step::WriteStep::SetAcl { path, acl, condition } => {
                let path = self.resolve_path(&path);
                WriteOp::SetAcl {
                    precondition: self.resolve_precondition(&path, condition, |stat| stat.aversion),
                    path,
                    acl: acl.entries(),
                }
            }
            step::WriteStep::Check { path, condition, not_exists } => {
                let path = self.resolve_path(&path);
                let precondition = self.resolve_precondition(&path, condition, |stat| stat.version);
                WriteOp::Check { path, precondition: if not_exists { Precondition::NotExists } else { precondition } }
            }
            step::WriteStep::Quota { top, limits } => {
                let top = self.resolve_path(&top);
                let name = limits.map_or("zookeeper_stats", |_| "zookeeper_limits");
                let path = format!("/zookeeper/quota{}/{name}", if top.is_root() { "" } else { top.as_str() });
                let path = Path::new(path).expect("generated paths are short");
                let data = Some(Bytes::from_static(limits.unwrap_or_default().as_bytes()));
                if self.model.znodes().contains_key(path.as_str()) {
                    return WriteOp::SetData { path, data, precondition: Precondition::None, create: None };
                }
                let acl = step::TestAcl::Open.entries();
                let mode = CreateMode::Persistent;
                WriteOp::Create { path, data, acl, mode, parents: true }
            }
        }
    }

    /// `version` returns the version that the operation checks.
    fn resolve_precondition(&self, path: &Path, condition: Condition, version: fn(&Stat) -> i32) -> Precondition {
        let stat = self.model.znodes().get(path.as_str()).map(|znode| znode.stat).unwrap_or_default();
        match condition {
            Condition::None => Precondition::None,
            Condition::Version(expected) => Precondition::Version(expected),
            Condition::CurrentVersion => Precondition::Version(version(&stat)),
            Condition::CurrentMzxid => Precondition::Mzxid(stat.mzxid),
            Condition::RecentZxid(back) => Precondition::Mzxid(Zxid(self.next_zxid.0 - u64::from(back))),
        }
    }

    fn resolve_path(&self, path: &PathRef) -> Path {
        let text = match path {
            PathRef::Components(components) => format!("/{}", components.join("/")),
            PathRef::Existing(number) => {
                let paths = self.model.znodes();
                let index = usize::from(*number) % paths.len();
                paths.keys().nth(index).expect("the index is below the number of paths").clone()
            }
            PathRef::Reserved(number) => {
                let reserved = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];
                reserved[usize::from(*number)].to_owned()
            }
        };
        Path::new(text).expect("generated paths are valid")
    }

    fn resolve_read(&self, step: &ReadStep) -> ReadOp {
        match step {
            ReadStep::Get(path) => ReadOp::Get { path: self.resolve_path(path) },
            ReadStep::Exists(path) => ReadOp::Exists { path: self.resolve_path(path) },
            ReadStep::Children { path, after, limit, with_stat, with_data } => {
                let after = after.as_ref().map(|after| self.resolve_path(after).name().to_owned()).unwrap_or_default();
                let path = self.resolve_path(path);
                let limit = *limit;
                ReadOp::Children { path, after, limit, with_stat: *with_stat, with_data: *with_data }
            }
            ReadStep::ChildNames(path) => ReadOp::ChildNames { path: self.resolve_path(path) },
            ReadStep::GetAcl(path) => ReadOp::GetAcl { path: self.resolve_path(path) },
            ReadStep::Access(path) => ReadOp::Access { path: self.resolve_path(path) },
            ReadStep::Ephemerals(path) => ReadOp::Ephemerals { prefix: self.resolve_path(path).into_string() },
            ReadStep::Count(path) => ReadOp::CountDescendants { path: self.resolve_path(path) },
        }
    }
}

impl SmallRequestId {
    fn request_id(self) -> RequestId {
        RequestId {
            client: u128::from(self.client),
            sequence: u64::from(self.sequence),
            acknowledged_through: u64::from(self.acknowledged_through),
        }
    }
}

/// Compares replies completely, and errors by their codes.
fn compare_responses(actual: &Response, expected: &Response) -> Result<(), String> {
    let is_equal = match (actual, expected) {
        (Ok(Reply::Multi(actual)), Ok(Reply::Multi(expected))) if actual.len() == expected.len() => {
            actual.iter().zip(expected).all(|(actual, expected)| compare_responses(actual, expected).is_ok())
        }
        (Ok(actual), Ok(expected)) => actual == expected,
        (Err(actual), Err(expected)) => actual.code() == expected.code(),
        _ => false,
    };
    if is_equal { Ok(()) } else { Err(format!("the tree responds {actual:?}, the model {expected:?}")) }
}

/// Compares the changes of one txn in order. If all are deletions (of a tree, or of a session's ephemerals), any order
/// with children before their parents is accepted.
fn compare_changes(actual: &[Change], expected: &[Change]) -> Result<(), String> {
    // Clients see before images only in the trees of the past, which the invariant `PastTree` checks.
    let actual: &[Change] = &Vec::from_iter(actual.iter().map(|change| Change {
        previous_acl: quorate_types::Acl::OPEN,
        before_image: None,
        ..change.clone()
    }));
    for (index, change) in actual.iter().enumerate() {
        if change.index != index as u32 {
            return Err(format!("change {index} has the index {}: {actual:?}", change.index));
        }
    }
    let only_deletions = expected.iter().all(|change| change.kind == ChangeKind::Deleted);
    if !only_deletions {
        return if actual == expected { Ok(()) } else { Err(describe_difference(actual, expected)) };
    }
    for (index, change) in actual.iter().enumerate() {
        let has_descendants = actual[index + 1..].iter().any(|later| path::is_at_or_below(&later.path, &change.path));
        if has_descendants {
            return Err(format!("{} is deleted before its descendants: {actual:?}", change.path));
        }
    }
    if sorted(actual) == sorted(expected) { Ok(()) } else { Err(describe_difference(actual, expected)) }
}

fn describe_difference(actual: &[Change], expected: &[Change]) -> String {
    format!("the changes are\n{actual:#?}\nin the model\n{expected:#?}")
}

fn sorted(changes: &[Change]) -> Vec<Change> {
    // The index is the only field that depends on the order of the deletions.
    let mut changes: Vec<Change> = changes.iter().map(|change| Change { index: 0, ..change.clone() }).collect();
    changes.sort_by(|a, b| a.path.cmp(&b.path));
    changes
}

impl Totals {
    fn count(&mut self, result: &UpdateResult, request: &UpdateRequest) {
        self.txns += usize::from(result.is_committed);
        let errors: Vec<Code> = match &result.response {
            Err(error) => vec![error.code()],
            Ok(Reply::Multi(results)) => {
                results.iter().filter_map(|result| result.as_ref().err()).map(|e| e.code()).collect()
            }
            Ok(_) => vec![],
        };
        for code in errors {
            *self.errors.entry(code as u8).or_default() += 1;
        }
        let is_repeated = request.request_id.is_some() && !result.is_committed && result.response.is_ok();
        self.repeated += usize::from(is_repeated);
    }

    pub(super) fn add(&mut self, other: &Totals) {
        self.txns += other.txns;
        self.changes += other.changes;
        self.reads += other.reads;
        self.repeated += other.repeated;
        self.repeated_pending += other.repeated_pending;
        self.pending_max = self.pending_max.max(other.pending_max);
        for (code, count) in &other.errors {
            *self.errors.entry(*code).or_default() += count;
        }
    }

    pub(super) fn assert_coverage(&self) {
        for code in EXPECTED_ERRORS {
            assert!(self.errors.contains_key(&(*code as u8)), "{} never happened", code.reason());
        }
        let has_repeated = self.repeated > 0 && self.repeated_pending > 0;
        assert!(has_repeated && self.pending_max > 3, "too few repeated requests or pending txns: {self}");
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} txns with {} changes, {} reads, {} repeated requests ({} of a pending txn), at most {} txns pending; \
             errors:",
            self.txns, self.changes, self.reads, self.repeated, self.repeated_pending, self.pending_max
        )?;
        for (code, count) in &self.errors {
            let reason = Code::from_number(*code).map_or("", Code::reason);
            write!(f, " {reason} {count}")?;
        }
        Ok(())
    }
}
