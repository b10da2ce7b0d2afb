//! `TestEnsemble`: the trees of a leader and a follower without networking, and functions that build requests.

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::txn::Route;
use quorate_types::{
    AclEntry, Caller, Change, Code, CreateMode, Epoch, Error, Path, Perms, Precondition, ReadOp, Reply, RequestId,
    Response, SessionId, SessionSecret, Stat, Txn, Update, WriteOp, Zxid,
};

use crate::{CONTAINER_GRACE_MS, ExpiredZnode, ExpirySweep, Pending, PrepareRequest, Prepared, Tree};

/// The leader applies the txns that it prepared. The follower encodes and decodes each txn before applying it. After
/// each txn, both must have the same digest.
pub(crate) struct TestEnsemble {
    pub(crate) leader: Tree,
    pub(crate) follower: Tree,
    pub(crate) pending: Pending,
    proposed: VecDeque<(Zxid, Txn)>,
    pub(crate) caller: Caller,
    pub(crate) session: SessionId,
    pub(crate) request_id: Option<RequestId>,
    pub(crate) wall_ms: i64,
    /// Zxid of the last proposed txn.
    pub(crate) last: Zxid,
    /// All changes that were applied since the last [`TestEnsemble::run`] proposed a txn, including those of that txn.
    pub(crate) changes: Vec<Change>,
    next_session: u64,
}

impl TestEnsemble {
    pub(crate) fn new() -> TestEnsemble {
        TestEnsemble {
            leader: Tree::new(1),
            follower: Tree::new(2),
            pending: Pending::new(3),
            proposed: VecDeque::new(),
            caller: Caller::anonymous(),
            session: SessionId::NONE,
            request_id: None,
            wall_ms: 1000,
            last: Zxid::new(Epoch(1), 0),
            changes: Vec::new(),
            next_session: 0x0100_0000_0000_0001,
        }
    }

    /// Applies all pending txns if the request has to wait for them.
    pub(crate) fn wait_for(&mut self, op: &Update) {
        if self.pending.must_wait(op) {
            self.apply_all();
        }
    }

    /// Sets the wall clock, and advances the clock of the lifetimes by the difference, unless the wall clock went back.
    pub(crate) fn advance_clock(&mut self, until_wall_ms: i64) {
        let elapsed_ms = u64::try_from(until_wall_ms - self.wall_ms).unwrap_or(0);
        self.wall_ms = until_wall_ms;
        [&mut self.leader, &mut self.follower].into_iter().for_each(|tree| tree.advance_clock(elapsed_ms));
    }

    /// Prepares a request, and leaves its txn pending.
    pub(crate) fn prepare(&mut self, op: &Update) -> Prepared {
        self.wait_for(op);
        let zxid = self.last.next();
        let request = PrepareRequest {
            op,
            caller: &self.caller,
            session: self.session,
            request_id: self.request_id,
            in_doubt_since_ms: None,
            route: Route::default(),
            zxid,
            wall_ms: self.wall_ms,
            new_session: SessionId(self.next_session),
        };
        let prepared = self.pending.prepare(&self.leader, &request);
        self.propose(&prepared);
        prepared
    }

    pub(crate) fn prepare_expiry(&mut self, expired: &ExpiredZnode) -> Prepared {
        // An expiry has no `Update`. It waits for the same txns as any request that is not a step of a restore.
        self.wait_for(&Update::CloseSession);
        let prepared =
            self.pending.prepare_expiry(&self.leader, core::slice::from_ref(expired), self.last.next(), self.wall_ms);
        self.propose(&prepared);
        prepared
    }

    /// Carries out the next step of deleting tenants. Returns whether there was one.
    pub(crate) fn clean_up(&mut self) -> bool {
        self.wait_for(&Update::CloseSession);
        let step = self.pending.prepare_tenant_cleanup(&self.leader, self.last.next(), self.wall_ms);
        self.carry_out(step)
    }

    /// Carries out the next step of extending revocations. Returns whether there was one.
    pub(crate) fn extend_revocations(&mut self) -> bool {
        self.wait_for(&Update::CloseSession);
        let step = self.pending.prepare_extension(&self.leader, self.last.next(), self.wall_ms);
        self.carry_out(step)
    }

    fn carry_out(&mut self, step: Option<Prepared>) -> bool {
        match step {
            None => false,
            Some(prepared @ Prepared::Txn(_)) => {
                self.propose(&prepared);
                self.apply_all();
                true
            }
            Some(other) => panic!("{other:?}"),
        }
    }

    fn propose(&mut self, prepared: &Prepared) {
        if let Prepared::Txn(txn) = prepared {
            self.last = self.last.next();
            self.next_session += 1;
            self.proposed.push_back((self.last, txn.clone()));
        }
    }

    /// Applies the oldest pending txn to both trees. Returns whether there was a pending txn.
    pub(crate) fn apply_one(&mut self) -> bool {
        let Some((zxid, txn)) = self.proposed.pop_front() else { return false };
        let changes = self.leader.apply(zxid, &txn);
        let expected = match txn.changes(zxid) {
            Some(changes_of_txn) => changes_of_txn,
            None => changes.clone(),
        };
        let as_logged = |change: Change| Change {
            previous_data: None,
            previous_acl: quorate_types::Acl::OPEN,
            before_image: None,
            ..change
        };
        let without_previous: Vec<_> = changes.iter().cloned().map(as_logged).collect();
        let expected: Vec<_> = expected.into_iter().map(as_logged).collect();
        assert_eq!(without_previous, expected, "the txn lists other changes than the tree makes");

        let decoded = Txn::decode(Bytes::from(txn.encode())).unwrap();
        assert_eq!(self.follower.apply(zxid, &decoded), changes);
        assert_eq!(self.follower.digest(), self.leader.digest());
        self.pending.remove_applied(zxid);
        self.changes.extend(changes);
        true
    }

    pub(crate) fn apply_all(&mut self) {
        while self.apply_one() {}
    }

    /// Prepares and applies a request, after all pending txns.
    pub(crate) fn run(&mut self, op: &Update) -> Response {
        match self.prepare(op) {
            Prepared::Answer(response) => response,
            Prepared::Pending(zxid) => panic!("the same request is already pending at {zxid}"),
            Prepared::Txn(txn) => {
                self.changes.clear();
                self.apply_all();
                Ok(crate::reply(self.last, &txn))
            }
        }
    }

    pub(crate) fn write(&mut self, op: WriteOp) -> Response {
        self.run(&Update::Write(op))
    }

    /// Applies a write that must succeed. Returns the stat in its reply.
    pub(crate) fn must(&mut self, op: WriteOp) -> Option<Stat> {
        match self.write(op.clone()) {
            Ok(Reply::Created { stat, .. } | Reply::Changed { stat }) => Some(stat),
            Ok(_) => None,
            Err(error) => panic!("{op:?} failed: {error}"),
        }
    }

    pub(crate) fn read(&self, op: &ReadOp) -> Response {
        let reply = self.leader.read(op, &self.caller, self.session);
        assert_eq!(self.follower.read(op, &self.caller, self.session), reply);
        reply
    }

    pub(crate) fn stat(&self, path: &str) -> Stat {
        let stat = self.leader.stat(path).unwrap_or_else(|| panic!("{path} does not exist"));
        assert_eq!(self.follower.stat(path), Some(stat));
        stat
    }

    pub(crate) fn children(&self, path: &str) -> Vec<String> {
        let op = ReadOp::Children {
            path: to_path(path),
            after: String::new(),
            limit: 0,
            with_stat: false,
            with_data: false,
        };
        match self.leader.read(&op, &Caller::server(), SessionId::NONE) {
            Ok(Reply::Children { children, .. }) => children.into_iter().map(|child| child.name).collect(),
            other => panic!("{other:?}"),
        }
    }

    /// Opens a session and uses it for later requests.
    pub(crate) fn open_session(&mut self) -> SessionId {
        self.session = SessionId::NONE;
        match self.run(&Update::OpenSession { timeout_ms: 10_000, secret: SessionSecret([7; 16]) }) {
            Ok(Reply::Session { id, .. }) => {
                self.session = id;
                id
            }
            other => panic!("{other:?}"),
        }
    }
}

impl Tree {
    /// The first `max` znodes of a sweep.
    pub(crate) fn expired_znodes(&self, max: usize) -> Vec<ExpiredZnode> {
        self.expired_with_grace(max, CONTAINER_GRACE_MS)
    }

    pub(crate) fn expired_with_grace(&self, max: usize, grace_ms: u64) -> Vec<ExpiredZnode> {
        let mut sweep = ExpirySweep::default();
        sweep.add_expired(self, grace_ms);
        core::iter::from_fn(|| sweep.next_batch(self, usize::MAX)).flat_map(|batch| batch.znodes).take(max).collect()
    }

    /// The time, by the clock of [`Tree::ages`], at which the next znode expires if nothing changes.
    pub(crate) fn next_expiry_ms(&self) -> Option<u64> {
        self.deadlines.earliest().map(|(_, due_ms)| due_ms + 1).min()
    }
}

pub(crate) fn to_path(text: &str) -> Path {
    Path::new(text).unwrap()
}

pub(crate) fn open_acl() -> Vec<AclEntry> {
    vec![entry(Perms::ALL, "world", "anyone")]
}

pub(crate) fn entry(perms: Perms, scheme: &str, id: &str) -> AclEntry {
    AclEntry { perms, scheme: scheme.into(), id: id.into() }
}

pub(crate) fn create_as(path: &str, mode: CreateMode) -> WriteOp {
    let path = if mode.is_sequential() { Path::new_long_sequential_prefix(path).unwrap() } else { to_path(path) };
    WriteOp::Create { path, data: Some(Bytes::from_static(b"data")), acl: open_acl(), mode, parents: false }
}

pub(crate) fn create(path: &str) -> WriteOp {
    create_as(path, CreateMode::Persistent)
}

pub(crate) fn create_with_acl(path: &str, acl: Vec<AclEntry>) -> WriteOp {
    WriteOp::Create { path: to_path(path), data: None, acl, mode: CreateMode::Persistent, parents: false }
}

pub(crate) fn create_quota(top: &str, limits: &str) -> WriteOp {
    let path = to_path(&alloc::format!("/zookeeper/quota{top}/zookeeper_limits"));
    let data = limits.as_bytes();
    let data = Some(Bytes::copy_from_slice(data));
    WriteOp::Create { path, data, acl: open_acl(), mode: CreateMode::Persistent, parents: true }
}

pub(crate) fn delete(path: &str) -> WriteOp {
    delete_if(path, Precondition::None)
}

pub(crate) fn delete_if(path: &str, precondition: Precondition) -> WriteOp {
    WriteOp::Delete { path: to_path(path), precondition }
}

pub(crate) fn set(path: &str, data: &str) -> WriteOp {
    set_if(path, data, Precondition::None)
}

pub(crate) fn set_if(path: &str, data: &str, precondition: Precondition) -> WriteOp {
    let data = Some(Bytes::copy_from_slice(data.as_bytes()));
    WriteOp::SetData { path: to_path(path), data, precondition, create: None }
}

pub(crate) fn set_acl(path: &str, acl: Vec<AclEntry>, precondition: Precondition) -> WriteOp {
    WriteOp::SetAcl { path: to_path(path), acl, precondition }
}

pub(crate) fn check(path: &str, precondition: Precondition) -> WriteOp {
    WriteOp::Check { path: to_path(path), precondition }
}

pub(crate) fn get(path: &str) -> ReadOp {
    ReadOp::Get { path: to_path(path) }
}

pub(crate) fn code<T>(result: Result<T, Error>) -> Option<Code> {
    result.err().map(|error| error.code())
}

pub(crate) fn created(response: Response) -> String {
    match response {
        Ok(Reply::Created { path, .. }) => path,
        other => panic!("{other:?}"),
    }
}
