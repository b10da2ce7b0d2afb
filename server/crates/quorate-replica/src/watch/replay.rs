//! `Replay`: answers a question about the past from a snapshot and the log after it, instead of the history in memory.
//!
//! **The problem.** All znodes share the history in memory, so a busy ensemble forgets a mistake within minutes. The
//! log on disk reaches further, but lacks what its txns have overwritten.
//!
//! **The mechanism.** A replay applies the log to an [`Excerpt`] of the tree, up to the present. The excerpt and a
//! history of its own then answer with the same code, and so by the same rules of access, as the server's own.
//!
//! **The rule.** Up to the point that the question names, the replay follows everything in the subtree. After it, it
//! follows only what decides access: which znodes exist, their ACLs, and the tenants.
//!
//! Txns before the *horizon*, where the retention ends, only advance the excerpt. So a replay reveals no more than one
//! that begins with a snapshot of that time.
//!
//! **An example.** A user asks for `/app` as it was last night. The replay loads its 1,500 znodes from a snapshot with
//! a million, applies the changes of `/app` up to that time, and opens a view. Of the million txns since then, only one
//! matters: it has removed a reader from `/app/secrets`, who therefore does not get that znode.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_tree::{Excerpt, Scope, Tenants, acl};
use quorate_types::{
    Acl, Caller, Change, ChangeKind, Code, Error, Frame, FrameKind, HistoryQuery, Perms, PointInTime, Reply, Restore,
    RestoreTarget, SessionId, StreamTree, Tag, TakeoverStep, Txn, TxnBody, Zxid, path,
};

use super::slice::Slice;
use super::traversal::Traversal;
use super::tree_stream::TreeStream;
use crate::history::{ChangeHistory, PastState, TxnChanges};
use crate::writes::{UnknownTxn, decode};
use crate::{Delivery, limits};

/// The size of a replay's history: about 250,000 small changes. A longer list takes a further replay for each such
/// part.
const HISTORY_BYTES: usize = 32 * 1024 * 1024;

/// The znodes in one delivery take about this much.
const DELIVERY_BYTES: usize = 64 * 1024;

/// Estimated memory of an entry of [`Past::deleted_with`] besides its path.
const DELETION_BYTES: usize = 96;

/// The tag of all deliveries.
const TAG: Tag = Tag(0);

#[derive(Clone, Debug)]
pub enum Question {
    /// Has a point in time.
    Tree(StreamTree),
    /// The changes up to `since` are not needed.
    Changes { query: HistoryQuery, since: Option<PointInTime>, needed: NeededChanges },
}

/// A list leaves out the txns that have none of these changes.
#[derive(Clone, Copy, Debug)]
pub enum NeededChanges {
    All,
    NotEphemeral,
    /// Of znodes that are not ephemeral.
    Deletions,
}

impl Question {
    /// `tenants` are those of the present.
    #[must_use]
    pub fn scope(&self, caller: &Caller, tenants: Option<Arc<Tenants>>) -> Scope {
        let depth_max = match self {
            Question::Tree(request) => request.depth_max,
            Question::Changes { query, .. } if query.recursive => u32::MAX,
            Question::Changes { .. } => 0,
        };
        let is_outside = caller.tenant.is_none() && !acl::is_super(caller);
        Scope::new(self.top(), depth_max, if is_outside { tenants } else { None })
    }

    /// Whether a replay from this state answers the whole question.
    #[must_use]
    pub fn is_covered_from(&self, PastState { zxid, time_ms }: PastState) -> bool {
        let (Question::Tree(StreamTree { at: point, .. }) | Question::Changes { since: point, .. }) = self;
        point.is_some_and(|point| point.includes(zxid, time_ms))
    }

    /// Whether a replay from this state answers a part of the question.
    #[must_use]
    pub fn is_begun_from(&self, state: PastState) -> bool {
        match self {
            Question::Tree(_) => self.is_covered_from(state),
            Question::Changes { query, .. } => (Zxid(state.zxid.0 + 1), 0) < query.before,
        }
    }

    /// The error for a question that is older than the log.
    #[must_use]
    pub fn too_old(&self, oldest: PastState) -> Error {
        let detail = format!(
            "at this server, the history of this subtree reaches back to {oldest} only: ask for a later state; for \
             earlier ones, an operator can run `quorate export` or `quorate undo` with --backup"
        );
        Error::at(Code::Compacted, self.top(), detail)
    }

    #[must_use]
    pub fn top(&self) -> &str {
        let (Question::Tree(StreamTree { path, .. }) | Question::Changes { query: HistoryQuery { path, .. }, .. }) =
            self;
        path.as_str()
    }

    fn is_after(&self, zxid: Zxid, time_ms: i64) -> bool {
        match self {
            Question::Tree(request) => request.at.is_some_and(|point| !point.includes(zxid, time_ms)),
            Question::Changes { query, .. } => (zxid, 0) >= query.before,
        }
    }
}

/// Why a replay cannot go on.
#[derive(Debug)]
pub enum Interruption {
    /// A restore or ZooKeeper has changed the subtree in this txn. Only a replay from a later snapshot can answer.
    Barrier(PastState),
    /// The question is older than this state at the horizon.
    Expired(PastState),
    UnknownTxn(UnknownTxn),
}

#[derive(Debug)]
pub struct Replay {
    question: Question,
    caller: Arc<Caller>,
    excerpt: Excerpt,
    history: ChangeHistory,
    /// The zxid at which the replay has begun.
    base: Zxid,
    /// The horizon and the last state before it, until a txn has reached the horizon.
    expired: Option<(i64, PastState)>,
    /// Whether the log before `base` exists, but could not be read.
    follows_damage: bool,
    /// Whether the last restore of a tenant concerns the subtree.
    is_restore_inside: bool,
    /// Set once the replay has passed the point of the question.
    past: Option<Past>,
}

/// The state at the point of the question, and the deletions since.
#[derive(Debug)]
struct Past {
    traversal: Traversal,
    /// The last ACLs of the znodes of that state, unless they were open.
    deleted_with: BTreeMap<String, Acl>,
    /// The last ACL of the first deleted ancestor that the caller could not read.
    closed_ancestor: Option<Acl>,
    bytes: usize,
}

impl Replay {
    /// Begins with the excerpt of a snapshot, for the [scope](Question::scope) of the question.
    #[must_use]
    pub fn new(question: Question, caller: Arc<Caller>, excerpt: Excerpt, horizon_ms: i64) -> Replay {
        let base = PastState { zxid: excerpt.tree().applied(), time_ms: excerpt.tree().last_time_ms() };
        Replay {
            question,
            caller,
            excerpt,
            history: history_from(base),
            base: base.zxid,
            expired: Some((horizon_ms, base)),
            follows_damage: false,
            is_restore_inside: false,
            past: None,
        }
    }

    /// Lets a list of changes say that there are earlier ones. The request for those then fails.
    pub fn mark_after_damage(&mut self) {
        self.follows_damage = true;
    }

    /// The memory of the subtree, which has no limit of its own.
    #[must_use]
    pub fn subtree_bytes(&self) -> usize {
        self.excerpt.tree().memory_in_use() + self.past.as_ref().map_or(0, |past| past.bytes)
    }

    #[must_use]
    pub fn history_bytes(&self) -> usize {
        self.history.bytes()
    }

    /// Applies the next committed record.
    ///
    /// # Errors
    /// The replay is then no longer usable.
    pub fn push(&mut self, frame: &Frame) -> Result<(), Interruption> {
        let zxid = frame.zxid();
        if frame.kind() != FrameKind::Txn {
            self.pass_point_before(zxid, self.excerpt.tree().last_time_ms());
            self.excerpt.tree_mut().advance(zxid);
            return Ok(());
        }
        let txn = decode(zxid, frame.payload()).map_err(Interruption::UnknownTxn)?;
        if self.is_barrier(&txn) {
            return Err(Interruption::Barrier(PastState { zxid, time_ms: txn.time_ms }));
        }
        if let Some((horizon_ms, state)) = &mut self.expired
            && txn.time_ms < *horizon_ms
        {
            *state = PastState { zxid, time_ms: txn.time_ms };
            self.excerpt.apply(zxid, &txn);
            return Ok(());
        }
        self.pass_horizon().map_err(Interruption::Expired)?;
        self.pass_point_before(zxid, txn.time_ms);
        let mut changes = self.excerpt.apply(zxid, &txn);
        for change in self.excerpt.tree().acl_changes() {
            self.history.add_protection(zxid, txn.time_ms, &change.path, &change.after);
        }
        if let (Question::Tree(request), Some(past)) = (&self.question, &mut self.past) {
            for change in changes.iter().filter(|change| change.kind == ChangeKind::Deleted) {
                past.add_deletion(change, request.path.as_str(), &self.caller);
            }
        }
        changes.retain(|change| self.is_recorded(change));
        if changes.iter().any(|change| self.is_needed(change)) {
            let changes = TxnChanges::new(zxid, txn.time_ms, at_their_indexes(changes, zxid, &txn));
            self.history.push(TxnChanges { author: txn.author.as_ref(), ..changes });
        }
        Ok(())
    }

    /// Begins the history at the last expired state. Fails with that state if the question is older.
    fn pass_horizon(&mut self) -> Result<(), PastState> {
        let Some((_, state)) = self.expired.take() else { return Ok(()) };
        if !self.question.is_begun_from(state) {
            return Err(state);
        }
        self.base = state.zxid;
        self.history = history_from(state);
        Ok(())
    }

    fn is_barrier(&mut self, txn: &Txn) -> bool {
        match &txn.body {
            TxnBody::Restore(Restore::Chunk { index: 0, bytes, .. }) if RestoreTarget::is_encoded_in(bytes) => {
                let overlaps = |target: RestoreTarget| self.excerpt.scope().overlaps(target.tenant.root());
                self.is_restore_inside = RestoreTarget::decode(bytes.clone()).is_ok_and(overlaps);
                false
            }
            TxnBody::RestoreTenant(_) => self.is_restore_inside,
            TxnBody::Takeover(TakeoverStep::Follow(_)) => true,
            _ => txn.replaces_state(),
        }
    }

    fn pass_point_before(&mut self, zxid: Zxid, time_ms: i64) {
        if self.past.is_none() && self.question.is_after(zxid, time_ms) {
            self.past = Some(self.open_past());
            self.excerpt.ignore_data();
        }
    }

    fn open_past(&mut self) -> Past {
        let traversal = Traversal::open(self.excerpt.tree_mut(), self.question.top());
        Past { traversal, deleted_with: BTreeMap::new(), closed_ancestor: None, bytes: 0 }
    }

    fn is_recorded(&self, change: &Change) -> bool {
        match (&self.question, &self.past) {
            // The error for a state before a tenant's creation has the time of that txn.
            (Question::Tree(_), _) => quorate_tree::is_registry(&change.path),
            (Question::Changes { .. }, None) => self.excerpt.scope().contains(&change.path),
            (Question::Changes { .. }, Some(_)) => self.hides_earlier_changes(change),
        }
    }

    fn is_needed(&self, change: &Change) -> bool {
        let Question::Changes { needed, .. } = self.question else { return true };
        let is_ephemeral = change.stat.ephemeral_owner != SessionId::NONE;
        let is_asked_for = match needed {
            NeededChanges::All => true,
            NeededChanges::NotEphemeral => !is_ephemeral,
            NeededChanges::Deletions => !is_ephemeral && change.kind == ChangeKind::Deleted,
        };
        is_asked_for || self.hides_earlier_changes(change)
    }

    /// The deletion of a znode that the caller may not read hides the earlier changes at and below it.
    fn hides_earlier_changes(&self, change: &Change) -> bool {
        change.kind == ChangeKind::Deleted && !acl::permits(&change.acl, &self.caller, Perms::READ)
    }

    /// Answers after the present was pushed: calls `deliver` as a replica would, until it returns `false`. For a list
    /// of changes, each page is a reply.
    pub fn answer(mut self, mut deliver: impl FnMut(Delivery) -> bool) {
        let zxid = self.excerpt.tree().applied();
        let failed = match (self.pass_horizon(), self.question.clone()) {
            (Err(oldest), question) => Err(question.too_old(oldest)),
            (Ok(()), Question::Tree(request)) => self.send_tree(&request, &mut deliver),
            (Ok(()), Question::Changes { query, .. }) => self.send_changes(query, &mut deliver),
        };
        if let Err(error) = failed {
            deliver(Delivery::Reply { tag: TAG, zxid, response: Err(error) });
        }
    }

    fn send_tree(&mut self, request: &StreamTree, deliver: &mut impl FnMut(Delivery) -> bool) -> Result<(), Error> {
        let past = self.past.take().unwrap_or_else(|| self.open_past());
        let Past { mut traversal, deleted_with, closed_ancestor, .. } = past;
        let tree = self.excerpt.tree();
        let mut stream = TreeStream::new(TAG, Arc::clone(&self.caller), request);
        match stream.begin_in_the_past(&traversal, tree, &self.history, deleted_with, closed_ancestor.as_slice()) {
            Err(error) if error.code() == Code::Compacted => {
                let oldest = self.history.oldest_state_for(self.question.top(), &self.caller, tree);
                return Err(self.question.too_old(oldest));
            }
            begun => begun?,
        }
        let mut is_wanted = true;
        while is_wanted {
            let bytes = DELIVERY_BYTES;
            let mut slice = Slice { items: limits::SLICE_ITEMS, bytes, outbox_bytes: bytes, available_bytes: bytes };
            let emit = |delivery| is_wanted = deliver(delivery);
            if let Some(response) = stream.advance(&mut traversal, tree, &self.history, &mut slice, emit) {
                deliver(Delivery::Reply { tag: TAG, zxid: tree.applied(), response });
                break;
            }
        }
        Ok(())
    }

    fn send_changes(&self, mut query: HistoryQuery, deliver: &mut impl FnMut(Delivery) -> bool) -> Result<(), Error> {
        let tree = self.excerpt.tree();
        loop {
            let (mut page, _) = self.history.changes_of(&query, &self.caller, tree)?;
            page.is_cut_short &= page.since > self.base || self.follows_damage;
            let next_before = page.next_before;
            let response = Ok(Reply::History(page.into()));
            let is_wanted = deliver(Delivery::Reply { tag: TAG, zxid: tree.applied(), response });
            match next_before {
                Some(before) if is_wanted => query.before = before,
                _ => return Ok(()),
            }
        }
    }
}

impl Past {
    fn add_deletion(&mut self, Change { path, stat, acl, .. }: &Change, top: &str, caller: &Caller) {
        if acl.is_open() {
            return;
        }
        if path != top && path::is_at_or_below(top, path) {
            if !acl::permits(acl, caller, Perms::READ) {
                self.closed_ancestor.get_or_insert_with(|| acl.clone());
            }
            return;
        }
        if stat.czxid <= self.traversal.zxid() {
            self.bytes += DELETION_BYTES + path.len();
            self.deleted_with.insert(path.clone(), acl.clone());
        }
    }
}

fn history_from(state: PastState) -> ChangeHistory {
    let mut history = ChangeHistory::new(state.zxid, HISTORY_BYTES);
    history.limit_rollbacks_to(state);
    history
}

/// Fills the gaps between some changes of a txn with its other changes, without their data. So each change has the
/// same index as in the history in memory, and a client can continue a list at any server.
fn at_their_indexes(changes: Vec<Change>, zxid: Zxid, txn: &Txn) -> Vec<Change> {
    let mut changes = changes.into_iter().peekable();
    let mut all = Vec::new();
    for other in txn.changes(zxid).unwrap_or_default() {
        let own = changes.next_if(|own| own.path == other.path && own.kind == other.kind);
        all.push(own.unwrap_or(Change { data: None, ..other }));
    }
    // The txn that closes a session may not list its changes.
    all.extend(changes);
    for (index, change) in (0..).zip(&mut all) {
        change.index = index;
    }
    all
}
