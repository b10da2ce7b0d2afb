//! `Model`: a naive implementation of the replicated tree.
//!
//! It is written from the documented semantics, for clarity and not for speed: a map of whole paths, no pending txns,
//! and a copy of the whole state to undo a failed multi. The replicated tree has to respond to the same requests in the
//! same way.

mod access;
mod quotas;
mod read;
mod reply_cache;
mod write;
mod znode;

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{
    Acl, Caller, Change, Code, Error, Reply, RequestId, Response, SessionId, Update, WriteOp, Zxid, limits,
};

pub use znode::ModelZnode;

use quotas::Limits;
use reply_cache::ReplyCache;

/// An update request, with the values that the leader adds.
#[derive(Clone, Debug)]
pub struct UpdateRequest {
    pub op: Update,
    pub caller: Caller,
    /// The session of the request, or [`SessionId::NONE`].
    pub session: SessionId,
    /// Makes the request idempotent.
    pub request_id: Option<RequestId>,
    /// Zxid of the txn, if the request leads to one.
    pub zxid: Zxid,
    /// Wall clock of the leader, in ms.
    pub wall_ms: i64,
    /// Id for the session that an [`Update::OpenSession`] opens.
    pub new_session: SessionId,
}

/// The result of an update request.
#[derive(Clone, Debug)]
pub struct UpdateResult {
    pub response: Response,
    /// Changes of znodes, in order.
    pub changes: Vec<Change>,
    /// Whether the request led to a txn.
    pub is_committed: bool,
}

/// The replicated state.
#[derive(Clone, Debug)]
pub struct Model {
    znodes: BTreeMap<String, ModelZnode>,
    /// Open sessions.
    sessions: BTreeSet<SessionId>,
    reply_cache: ReplyCache,
    /// Time of the last txn, in ms.
    time_ms: i64,
    /// Quotas before the current request. A changed quota limits only later requests.
    quotas: BTreeMap<String, Limits>,
}

impl Default for Model {
    fn default() -> Model {
        Model::new()
    }
}

impl Model {
    #[must_use]
    pub fn new() -> Model {
        Model {
            znodes: znode::reserved(),
            sessions: BTreeSet::new(),
            reply_cache: ReplyCache::default(),
            time_ms: 0,
            quotas: BTreeMap::new(),
        }
    }

    #[must_use]
    pub fn znodes(&self) -> &BTreeMap<String, ModelZnode> {
        &self.znodes
    }

    /// Open sessions.
    pub fn sessions(&self) -> impl Iterator<Item = SessionId> {
        self.sessions.iter().copied()
    }

    /// Names of the children, in the order of their bytes.
    #[must_use]
    pub fn children(&self, path: &str) -> Vec<String> {
        let prefix = if path == "/" { String::from("/") } else { format!("{path}/") };
        let below = self.znodes.keys().filter_map(|other| other.strip_prefix(&prefix));
        below.filter(|rest| !rest.is_empty() && !rest.contains('/')).map(str::to_owned).collect()
    }

    /// Executes an update request.
    ///
    /// # Panics
    /// For steps of a restore and operations on tenants, which the model does not implement.
    pub fn write(&mut self, request: &UpdateRequest) -> UpdateResult {
        let checked = match &request.op {
            Update::Write(op) => Model::check_arguments(op),
            _ => Ok(()),
        };
        let checked = checked.and_then(|()| match request.op {
            Update::CloseSession => self.require_session(request.session),
            _ => self.check_session(request.session),
        });
        if let Err(error) = checked {
            return UpdateResult::failed(error);
        }
        if let Some(response) = self.reply_cache.get(request) {
            return UpdateResult { response, changes: Vec::new(), is_committed: false };
        }
        self.quotas = self.find_quotas();
        let before = may_fail_halfway(&request.op).then(|| self.clone());
        let time_before_ms = self.time_ms;
        // Times never go back, unless the clock of the last txn was ahead by more than a second.
        let is_ahead = self.time_ms - request.wall_ms > 1_000;
        self.time_ms = if is_ahead { request.wall_ms } else { self.time_ms.max(request.wall_ms) };
        let mut changes = Vec::new();
        let response = match &request.op {
            Update::Write(op) => self.write_one(op, request, &mut changes),
            Update::Multi(ops) => self.multi(ops, request, &mut changes),
            Update::DeleteTree { path, max } => self.delete_tree(path.as_str(), *max, request, &mut changes),
            Update::OpenSession { timeout_ms, secret: _ } => Ok(self.open_session(*timeout_ms, request.new_session)),
            Update::CloseSession => Ok(self.close_session(request, &mut changes)),
            other => panic!("the model does not implement {other:?}"),
        };
        match response {
            Ok(reply) if changes_something(&reply) => {
                self.reply_cache.insert(request, &reply);
                UpdateResult { response: Ok(reply), changes, is_committed: true }
            }
            unchanged => {
                // The request failed or only checked preconditions, so it leaves no changes.
                match before {
                    Some(before) => *self = before,
                    None => self.time_ms = time_before_ms,
                }
                UpdateResult { response: unchanged, changes: Vec::new(), is_committed: false }
            }
        }
    }

    /// Checks a request that may have a session.
    fn check_session(&self, session: SessionId) -> Result<(), Error> {
        if session.is_some() { self.require_session(session) } else { Ok(()) }
    }

    /// Checks a request that needs a session.
    fn require_session(&self, session: SessionId) -> Result<(), Error> {
        if !session.is_some() {
            return Err(error(Code::SessionRequired));
        }
        if self.sessions.contains(&session) { Ok(()) } else { Err(error(Code::SessionExpired)) }
    }

    fn open_session(&mut self, timeout_ms: u32, id: SessionId) -> Reply {
        let timeout_ms = timeout_ms.clamp(limits::SESSION_TIMEOUT_MS_MIN, limits::SESSION_TIMEOUT_MS_MAX);
        self.sessions.insert(id);
        Reply::Session { id, timeout_ms }
    }

    fn close_session(&mut self, request: &UpdateRequest, changes: &mut Vec<Change>) -> Reply {
        let owned: Vec<String> = self.ephemerals(request.session);
        for path in owned {
            self.remove(&path, request.zxid, changes);
        }
        self.sessions.remove(&request.session);
        self.reply_cache.remove_session(request.session);
        Reply::SessionClosed
    }

    /// Paths of a session's ephemeral znodes.
    #[must_use]
    pub fn ephemerals(&self, session: SessionId) -> Vec<String> {
        let owned = self.znodes.iter().filter(|(_, znode)| znode.kind.owner() == session && session.is_some());
        owned.map(|(path, _)| path.clone()).collect()
    }

    fn acl_of(&self, path: &str) -> Acl {
        Acl::new(self.znodes[path].acl.clone())
    }
}

impl UpdateResult {
    fn failed(error: Error) -> UpdateResult {
        UpdateResult { response: Err(error), changes: Vec::new(), is_committed: false }
    }
}

/// Whether a request with this reply needs a txn. Checks alone do not, nor does a failed multi.
fn changes_something(reply: &Reply) -> bool {
    match reply {
        Reply::Checked => false,
        Reply::Multi(results) => {
            results.iter().all(Result::is_ok) && results.iter().flatten().any(|result| *result != Reply::Checked)
        }
        _ => true,
    }
}

/// Whether an operation may fail after it has changed something. Most single operations check everything first.
fn may_fail_halfway(op: &Update) -> bool {
    let checks_first = matches!(
        op,
        Update::Write(WriteOp::Create { parents: false, .. } | WriteOp::SetData { .. } | WriteOp::Delete { .. })
    );
    !checks_first
}

/// An error without a message: only codes are compared.
fn error(code: Code) -> Error {
    Error::new(code, "")
}

fn parent_of(path: &str) -> Option<&str> {
    if path == "/" {
        return None;
    }
    let slash = path.rfind('/')?;
    Some(if slash == 0 { "/" } else { &path[..slash] })
}
