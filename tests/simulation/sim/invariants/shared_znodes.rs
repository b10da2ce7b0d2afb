//! Linearizable: the operations of all clients on shared znodes are linearizable.

use quorate_simulation::linearizability::{Action, Answer, LogicalClock, Operation, Outcome, check};
use quorate_tree::Tree;
use quorate_types::{Acl, Code, CreateMode, LocalOp, Op, Path, Precondition, ReadOp, Reply, Response, Update, WriteOp};

use super::restores::StepOutcome;
use super::writes::data;
use crate::sim::backup::Backup;

/// Znodes that all clients read and write.
pub(crate) const SHARED: [&str; 2] = ["/shared/0", "/shared/1"];

/// Step limit of the checker, far above what a run needs.
const STEPS_MAX: u64 = 1_000_000;

/// Maximum number of unanswered operations on one znode. Each may take effect at any later time, or never, which makes
/// the check expensive.
const UNANSWERED_MAX: usize = 12;

/// Client number of the restorer.
const RESTORER: usize = usize::MAX - 1;

/// Index of an operation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OperationId(usize);

/// All operations of a run on shared znodes.
#[derive(Default)]
pub(crate) struct SharedZnodes {
    clock: LogicalClock,
    /// `None` for operations that were refused for a reason that does not depend on the znode.
    operations: Vec<Option<Operation>>,
}

impl SharedZnodes {
    /// Whether any shared znode has too many unanswered operations.
    pub(crate) fn is_any_saturated(&self) -> bool {
        SHARED.iter().any(|path| self.is_saturated(path))
    }

    /// Whether the znode has so many unanswered operations that clients must not add more.
    pub(crate) fn is_saturated(&self, path: &str) -> bool {
        let is_unanswered = |operation: &&Operation| operation.path == path && !operation.answer.is_answered();
        self.operations.iter().flatten().filter(is_unanswered).count() >= UNANSWERED_MAX
    }

    pub(crate) fn start_operation(&mut self, client: u64, path: &str, action: Action) -> (OperationId, Op) {
        (self.add_operation(client as usize, path, action), to_op(Path::new(path).unwrap(), action))
    }

    fn add_operation(&mut self, client: usize, path: &str, action: Action) -> OperationId {
        let path = path.to_owned();
        let called = self.clock.now();
        let answer = Answer::Lost { until: None };
        self.operations.push(Some(Operation { client, path, action, called, answer }));
        OperationId(self.operations.len() - 1)
    }

    /// A restore is about to replace the state, shared znodes included.
    pub(crate) fn start_restore(&mut self, backup: &Backup) -> Vec<OperationId> {
        let znode = |path| backup.value(path).map(|(version, data)| (parse_value(&data), version));
        SHARED.map(|path| self.add_operation(RESTORER, path, Action::Restore { znode: znode(path) })).to_vec()
    }

    /// The restore got a response.
    pub(crate) fn on_restore_response(&mut self, ids: &[OperationId], outcome: StepOutcome) {
        let at = self.clock.now();
        for OperationId(index) in ids {
            let operation = &mut self.operations[*index];
            match (outcome, &mut *operation) {
                (StepOutcome::Done(_), Some(done)) => done.answer = Answer::Seen { at, outcome: Outcome::Restored },
                (StepOutcome::Refused, _) => *operation = None,
                (StepOutcome::Unknown | StepOutcome::Done(_), _) => {}
            }
        }
    }

    /// An operation got a response.
    pub(crate) fn on_reply(&mut self, OperationId(index): OperationId, response: &Response) {
        let outcome = match response {
            Ok(reply) => parse_outcome(reply),
            Err(error) => match error.code() {
                Code::NoNode => Outcome::Absent,
                Code::NodeExists => Outcome::Exists,
                Code::BadVersion => Outcome::BadVersion,
                // The outcome stays unknown.
                _ if error.maybe_applied() => return,
                Code::Unavailable
                | Code::DeadlineExceeded
                | Code::DiskFull
                | Code::SessionExpired
                | Code::SessionMoved
                | Code::Throttled => {
                    self.operations[index] = None;
                    return;
                }
                other => panic!("ErrorTruth: an operation on a shared znode failed with {other:?}"),
            },
        };
        let at = self.clock.now();
        self.operations[index].as_mut().expect("an operation is answered once").answer = Answer::Seen { at, outcome };
    }

    /// Checks all operations together with the final state. Returns the number of operations.
    pub(crate) fn check(self, tree: &Tree) -> u64 {
        let SharedZnodes { clock, operations } = self;
        let mut operations: Vec<Operation> = operations.into_iter().flatten().collect();
        let mut paths: Vec<String> = operations.iter().map(|operation| operation.path.clone()).collect();
        paths.sort();
        paths.dedup();
        for path in paths {
            let outcome = match (tree.stat(&path), data(tree, &path)) {
                (Some(stat), Some(text)) => found(text.as_bytes(), stat.version),
                _ => Outcome::Absent,
            };
            let called = clock.now();
            let answer = Answer::Seen { at: clock.now(), outcome };
            operations.push(Operation { client: usize::MAX, path, action: Action::Get, called, answer });
        }
        match check(&operations, STEPS_MAX) {
            Ok(checked) => checked.operations as u64,
            Err(difference) => panic!("Linearizable: {difference}"),
        }
    }
}

fn to_op(path: Path, action: Action) -> Op {
    let data = |value: u64| Some(value.to_string().into());
    let precondition = |version: Option<i32>| version.map_or(Precondition::None, Precondition::Version);
    Op::Update(Update::Write(match action {
        Action::Get => return Op::Local(LocalOp::Read { op: ReadOp::Get { path }, watch: false }),
        Action::Create { value } => {
            let acl = Acl::OPEN.entries();
            let mode = CreateMode::Persistent;
            WriteOp::Create { path, data: data(value), acl, mode, parents: true }
        }
        Action::Set { value, version } => {
            WriteOp::SetData { path, data: data(value), precondition: precondition(version), create: None }
        }
        Action::Delete { version } => WriteOp::Delete { path, precondition: precondition(version) },
        Action::Restore { .. } => unreachable!("a backup is restored in steps"),
    }))
}

fn parse_outcome(reply: &Reply) -> Outcome {
    match reply {
        Reply::Created { stat, .. } | Reply::Changed { stat } => Outcome::Written { version: stat.version },
        Reply::Deleted => Outcome::Deleted,
        Reply::Data { data, stat } => found(data.as_deref().unwrap_or_default(), stat.version),
        other => panic!("unexpected reply: {other:?}"),
    }
}

fn found(data: &[u8], version: i32) -> Outcome {
    Outcome::Found { value: parse_value(data), version }
}

fn parse_value(data: &[u8]) -> u64 {
    let text = std::str::from_utf8(data).expect("a shared znode holds text");
    text.parse().expect("a shared znode holds a number")
}
