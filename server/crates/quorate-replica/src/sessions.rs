//! `Sessions`: the lifetimes of sessions. Each request extends its session, and the leader ends those whose timeout has
//! passed. [`ownership`] decides which connection a session belongs to.

pub(crate) mod directory;
mod ends;
mod ownership;
pub(crate) mod table;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use quorate_tree::{GradualMap, Prepared, Session, Tree};
use quorate_types::{
    Caller, Code, Error, LeaderOp, OutboxId, Reply, Request, Scopes, SessionId, SessionQuery, SessionSecret, Tag, Txn,
    Update, Zxid,
};
use quorate_zab::ConnectionId;

use self::directory::{ClientReport, Directory};
use self::ends::Ends;
use self::ownership::OwnerLocation;
use self::table::{CloseReason, SessionTable};
use crate::context::Context;
use crate::decision::EndCause;
use crate::deletion_budget::DeletionBudget;
use crate::effect::{Delivery, SessionEnd};
use crate::errors::session_expired;
use crate::limits;
use crate::messages::{ToLeader, ToLearner};
use crate::unanswered::Requester;

/// Approximate length of the txn that ends a session without ephemerals, with a charge for the txn itself.
const END_BYTES: usize = 256;

/// Approximate length of the deletion of an ephemeral in that txn.
const EPHEMERAL_BYTES: usize = 128;

/// What a request does with its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionUse {
    /// Possible until the session has ended.
    Read,
    /// Possible until the end of the session is proposed.
    Write,
    /// Like [`SessionUse::Write`], also for a session that belongs to no tenant yet.
    Bind,
    /// Like [`SessionUse::Write`], but only for a caller that [`sustains`] the session.
    KeepAlive,
}

#[derive(Debug)]
pub(crate) struct Sessions {
    table: SessionTable,
    directory: Directory,
    ends: Ends,
    /// On a learner: sessions with requests since the last report to the leader.
    touched: BTreeSet<SessionId>,
    /// The start of each session's grace period. While this server does not read a client's requests, it
    /// [extends](Sessions::excuse) the session for at most one timeout. The next request ends the grace period.
    excused_since_ms: BTreeMap<SessionId, u64>,
    /// Sessions with a request that came after the proposal of their expiry, each with a zxid that includes the proposal.
    expiring: BTreeMap<SessionId, Zxid>,
    /// On a leader: the owners at all servers.
    owners: GradualMap<SessionId, OwnerLocation>,
    /// On a leader: sessions whose binding to a tenant is proposed, and not applied yet.
    binding: BTreeSet<SessionId>,
    /// Number of the last [`table::Grant`] of this server.
    last_grant: u64,
    expiry_budget: DeletionBudget,
    /// Approximate length of the txns that would end all sessions, at the last flush.
    all_ends_bytes: usize,
}

impl Sessions {
    pub(crate) fn new(hash_seed: u64) -> Sessions {
        Sessions {
            table: SessionTable::new(hash_seed),
            directory: Directory::new(hash_seed),
            ends: Ends::default(),
            touched: BTreeSet::new(),
            excused_since_ms: BTreeMap::new(),
            expiring: BTreeMap::new(),
            owners: GradualMap::new(hash_seed),
            binding: BTreeSet::new(),
            last_grant: 0,
            expiry_budget: DeletionBudget::default(),
            all_ends_bytes: 0,
        }
    }

    // ---- Lifetimes -------------------------------------------------------------------------------------------------

    /// Advances the clock of the timeouts. Call it before anything else in a step.
    pub(crate) fn advance(&mut self, now_ms: u64) {
        self.table.advance(now_ms);
    }

    /// Starts the timeout of every session again.
    pub(crate) fn restart_timeouts(&mut self, tree: &Tree) {
        for session in tree.sessions() {
            self.table.start_timeout(session.id, session.timeout_ms);
        }
    }

    /// Handles the txn that opens a session at `time_ms`.
    pub(crate) fn on_opened(&mut self, id: SessionId, timeout_ms: u32, time_ms: i64) {
        self.table.start_timeout(id, timeout_ms);
        self.directory.on_opened(id, time_ms);
    }

    pub(crate) fn mark_closing(&mut self, id: SessionId) {
        self.table.mark_closing(id, CloseReason::Closed);
    }

    pub(crate) fn mark_binding(&mut self, id: SessionId) {
        self.binding.insert(id);
    }

    /// On a leader: whether a pending txn binds the session to a tenant.
    pub(crate) fn is_binding(&self, id: SessionId) -> bool {
        self.binding.contains(&id)
    }

    pub(crate) fn on_bound(&mut self, id: SessionId) {
        self.binding.remove(&id);
    }

    /// Time until the session expires without further requests, in milliseconds.
    pub(crate) fn remaining_ms(&self, id: SessionId) -> u64 {
        self.table.remaining_ms(id)
    }

    /// On a leader: lets sessions expire. Client requests of the last `backlog_ms` may still wait in the driver.
    /// Therefore a session expires only `backlog_ms` after its timeout.
    pub(crate) fn find_expired(&mut self, backlog_ms: u64, cx: &Context) {
        // Without a quorum, this server may not hear the clients of others, and its own ones get no answers.
        let silence_ms = cx.agreement.zab.silence_ms();
        self.table.discount(if cx.agreement.zab.is_unusual_silence(silence_ms) { silence_ms } else { 0 });
        self.table.find_expired(backlog_ms.max(silence_ms));
    }

    /// Proposes the end of some expired sessions. Call it once in each turn; `may_end` is whether this server decides
    /// that. Returns whether the next turn can end more without waiting for anything.
    pub(crate) fn end_expired(&mut self, may_end: bool, cx: &mut Context) -> bool {
        let all_bytes = cx.tree.session_count() * END_BYTES + cx.tree.ephemeral_count() * EPHEMERAL_BYTES;
        let created_bytes = all_bytes.saturating_sub(core::mem::replace(&mut self.all_ends_bytes, all_bytes));
        if !may_end {
            self.expiry_budget = DeletionBudget::default();
            return false;
        }
        self.expiry_budget.begin_turn(created_bytes, cx);
        let mut alive_max = limits::SLICE_ITEMS;
        let wall_ms = cx.now.wall_ms;
        while self.table.has_due() {
            if alive_max == 0 || !self.expiry_budget.has_room() {
                return self.expiry_budget.has_room_in_next_turn();
            }
            let mut bytes = 0;
            let last = cx.agreement.zab.history().last();
            let mut expired = None;
            let can_propose = cx.propose_internal(|pending, tree, zxid| {
                let id = self.table.next_expired(&mut alive_max)?;
                expired = Some((id, zxid));
                let prepared = pending.prepare_internal(tree, &Update::CloseSession, id, zxid, wall_ms);
                // The txn omits a long list of ephemerals.
                let ephemerals = tree.session(id).map_or(0, |session| session.ephemerals as usize);
                let txn_bytes = if let Prepared::Txn(txn) = &prepared { txn.encoded_len() } else { 0 };
                bytes = txn_bytes.max(END_BYTES + ephemerals * EPHEMERAL_BYTES);
                Some(prepared)
            });
            if !can_propose {
                return false;
            }
            if let Some((id, zxid)) = expired.filter(|(_, zxid)| *zxid == cx.agreement.zab.history().last()) {
                self.ends.on_expiry_proposed(id, zxid, self.directory.expiry_cause(id, &self.table, cx), &cx.tree);
            }
            self.expiry_budget.charge(bytes, last, cx);
        }
        false
    }

    /// Notifies the attached outboxes of a session that has ended.
    pub(crate) fn on_ended(&mut self, id: SessionId, cx: &mut Context) {
        self.owners.remove(&id);
        self.directory.on_ended(id);
        let (reason, attached) = self.table.remove(id);
        let end = match reason {
            CloseReason::Expired => SessionEnd::Expired,
            CloseReason::Closed => SessionEnd::Closed,
        };
        for outbox in attached {
            if cx.pipeline.contains(outbox) {
                cx.effects.outbox.push((outbox, Delivery::Session { id, end }));
            }
        }
    }

    /// Expires all sessions after a backup has replaced the state, because the locks that their clients held are gone.
    pub(crate) fn on_backup_restored(&mut self, ended: impl Iterator<Item = SessionId>, cx: &mut Context) {
        for id in ended {
            self.table.mark_closing(id, CloseReason::Expired);
            self.on_ended(id, cx);
        }
        self.table.clear();
        self.clear_leader_state();
    }

    /// The state was read from the disk, or replaced by a snapshot from the leader.
    pub(crate) fn on_state_loaded(&mut self, cx: &Context) {
        self.table.clear();
        self.restart_timeouts(&cx.tree);
        self.directory.on_state_loaded(cx);
        self.ends.on_state_loaded();
    }

    // ---- Heartbeats ------------------------------------------------------------------------------------------------

    /// Checks that the caller may use the session of its request, and extends the session's deadline.
    pub(crate) fn validate<O>(
        &mut self,
        request: &Request<O>,
        session_use: SessionUse,
        cx: &Context,
    ) -> Result<(), Error> {
        let Some((id, secret)) = &request.session else { return Ok(()) };
        let Some(session) = cx.tree.session(*id) else { return Err(session_expired()) };
        if !may_use(&session, secret, &request.caller, session_use, &cx.tree) {
            // A caller in another tenant gets the same text, even with the right secret.
            return Err(Error::new(Code::AuthFailed, "wrong secret for this session; send the one it was opened with"));
        }
        let is_sustained = sustains(&session, &request.caller);
        if !is_sustained && session_use == SessionUse::KeepAlive {
            let detail = "your credentials cannot keep this session alive: send a token with the rights that it had";
            return Err(Error::new(Code::NoAuth, detail));
        }
        let is_ending = if is_sustained { !self.touch(*id, request, cx) } else { self.table.is_closing(*id) };
        if is_ending && cx.agreement.is_established_leader() && session_use != SessionUse::Read {
            return Err(session_expired());
        }
        Ok(())
    }

    /// Extends the session's deadline when a request begins to wait. [`Sessions::validate`] reports an invalid session
    /// later, when the request is processed. Returns the session if it is valid.
    pub(crate) fn touch_if_valid<O>(
        &mut self,
        request: &Request<O>,
        session_use: SessionUse,
        cx: &Context,
    ) -> Option<SessionId> {
        let (id, secret) = request.session?;
        let session = cx.tree.session(id)?;
        if !may_use(&session, &secret, &request.caller, session_use, &cx.tree) || !sustains(&session, &request.caller) {
            return None;
        }
        self.touch(id, request, cx);
        Some(id)
    }

    /// Whether half of the session's timeout has passed since its last request to this server.
    pub(crate) fn is_half_over(&self, id: SessionId) -> bool {
        self.table.is_half_over(id)
    }

    /// Extends a session whose requests this server does not read. That ends after one timeout, so that a dead client
    /// still loses its locks.
    pub(crate) fn excuse(&mut self, id: SessionId, cx: &Context) {
        let Some(session) = cx.tree.session(id) else { return };
        if !self.excused_since_ms.contains_key(&id) {
            self.excused_since_ms.retain(|other, _| cx.tree.session(*other).is_some());
        }
        if cx.now_ms() < *self.excused_since_ms.entry(id).or_insert(cx.now_ms()) + u64::from(session.timeout_ms) {
            self.touched.extend(cx.agreement.is_following().then_some(id));
            self.touch_all([id]);
        }
    }

    /// Extends the session's deadline, on a learner also at the leader. Returns `false` if the session is ending.
    fn touch<O>(&mut self, id: SessionId, request: &Request<O>, cx: &Context) -> bool {
        self.excused_since_ms.remove(&id);
        if let Some(origin) = &request.origin {
            self.directory.on_request(id, origin, &request.caller, cx);
        }
        if cx.agreement.is_following() {
            self.touched.insert(id);
        }
        let is_extended = self.table.touch(id).is_some();
        if !is_extended && self.table.is_expiring(id) {
            self.on_expiring([id], cx.agreement.zab.history().last());
        }
        is_extended
    }

    /// Notes that the leader has proposed the expiry of these sessions, in txns up to `through`.
    pub(crate) fn on_expiring(&mut self, sessions: impl IntoIterator<Item = SessionId>, through: Zxid) {
        self.expiring.extend(sessions.into_iter().map(|session| (session, through)));
    }

    /// If this server knows that the end of an open session is proposed: a zxid that includes the proposal. Once the
    /// state is beyond it and still has the session, the proposal was lost with its leader.
    pub(crate) fn proposed_end(&self, id: SessionId, cx: &Context) -> Option<Zxid> {
        cx.tree.session(id)?;
        let is_closing = cx.agreement.is_established_leader() && self.table.is_closing(id);
        let through = if is_closing { cx.agreement.zab.history().last() } else { *self.expiring.get(&id)? };
        (through > cx.tree.applied()).then_some(through)
    }

    /// On a learner: reports to the leader which sessions are alive, and their clients.
    pub(crate) fn report_touched(&mut self, cx: &mut Context) {
        if cx.agreement.is_following() && !self.touched.is_empty() {
            let touched = core::mem::take(&mut self.touched).into_iter().collect();
            cx.agreement.send_to_leader(&ToLeader::Touched(touched));
        }
        self.directory.report(&self.table, cx);
        self.expiring.retain(|_, through| *through > cx.tree.applied());
    }

    /// On a leader: handles the report of a learner, and tells the learner for which sessions it came too late. That
    /// notice precedes the read index by which the learner confirms keep-alives.
    pub(crate) fn on_touched(&mut self, connection: ConnectionId, mut sessions: Vec<SessionId>, cx: &mut Context) {
        sessions.retain(|session| self.table.touch(*session).is_none() && self.table.is_expiring(*session));
        if !sessions.is_empty() {
            let through = cx.agreement.zab.history().last();
            cx.agreement.send_to_learner(connection, &ToLearner::Expiring { sessions, through });
        }
    }

    /// On a leader: extends the deadlines of sessions.
    pub(crate) fn touch_all(&mut self, sessions: impl IntoIterator<Item = SessionId>) {
        for session in sessions {
            let _ = self.table.touch(session);
        }
    }

    // ---- Operators -------------------------------------------------------------------------------------------------

    /// Forwards a local client's request for the list of sessions to the leader. Without a leader that can answer it,
    /// answers with what this server knows.
    pub(crate) fn request_list(&self, outbox: OutboxId, tag: Tag, request: Request<SessionQuery>, cx: &mut Context) {
        let (query, request) = request.split();
        let request = request.with(LeaderOp::Sessions(query));
        if cx.agreement.is_following() && cx.ask_leader(outbox, tag, &request) {
            cx.forwarded.insert((outbox, tag), 0);
        } else {
            self.list(Requester::Local(outbox, tag), query, &request.caller, cx);
        }
    }

    pub(crate) fn list(&self, requester: Requester, query: SessionQuery, caller: &Caller, cx: &mut Context) {
        let page = |()| Reply::SessionPage(Box::new(self.directory.list(query, caller, &self.table, cx)));
        let response = crate::operators::check_again(requester, caller, cx).map(page);
        cx.pipeline.budget.charge_response(&response);
        cx.answer_requester(requester, cx.tree.applied(), response);
    }

    /// On a leader: notes the clients that a learner has reported.
    pub(crate) fn on_clients_reported(&mut self, connection: ConnectionId, reports: Vec<ClientReport>, cx: &Context) {
        self.directory.on_reports(connection, reports, cx);
    }

    /// On a leader: notes why the txn at `zxid`, which a request has caused, ends a session.
    pub(crate) fn on_end_proposed(&mut self, id: SessionId, zxid: Zxid, cause: EndCause) {
        self.ends.on_proposed(id, zxid, cause);
    }

    /// Reports the sessions that a txn ends. Call it before the txn is applied.
    pub(crate) fn report_ends(&mut self, zxid: Zxid, txn: &Txn, cx: &mut Context) {
        self.ends.report(zxid, txn, &self.directory, cx);
    }

    /// Whether this server keeps anything about a session that has ended.
    pub(crate) fn has_ended_sessions(&self, tree: &Tree) -> bool {
        self.directory.has_ended_sessions(tree)
    }

    // ---- Changes of the leader -------------------------------------------------------------------------------------

    pub(crate) fn begin_to_follow(&mut self, cx: &mut Context) {
        // If this server led before, the proposed ends of sessions may be lost: see `SessionTable::start_timeout`.
        self.restart_timeouts(&cx.tree);
        self.directory.begin_to_follow();
        self.report_owners(cx);
    }

    /// Clears the data that is only valid with the current leader.
    pub(crate) fn clear_leader_state(&mut self) {
        self.owners.clear();
        self.binding.clear();
        self.touched.clear();
    }
}

/// Returns the secret with which an operator's request closes a session. For a session that this server does not know,
/// any secret serves: the leader decides whether the session has ended.
///
/// # Errors
/// To a caller in a tenant, the sessions of others do not exist. Other callers need what a backup needs, which has the
/// secrets.
pub(crate) fn secret_for_operator(id: SessionId, caller: &Caller, tree: &Tree) -> Result<SessionSecret, Error> {
    if caller.tenant.is_none() {
        tree.check_full_access(caller)?;
    }
    match tree.session(id) {
        None => Ok(SessionSecret::default()),
        Some(session) if may_use(&session, &session.secret, caller, SessionUse::Write, tree) => Ok(session.secret),
        Some(_) => Err(session_expired()),
    }
}

/// Whether the caller may use a session: it has the secret, and is in the session's tenant. A caller without a tenant
/// may use all sessions, because a ZooKeeper client attaches its session again before it authenticates.
fn may_use(session: &Session, secret: &SessionSecret, caller: &Caller, session_use: SessionUse, tree: &Tree) -> bool {
    let is_of_tenant = || {
        tree.tenant_of(caller) == Some(session.tenant) || session_use == SessionUse::Bind && !session.tenant.is_some()
    };
    session.secret.matches(secret) && (caller.tenant.is_none() || is_of_tenant())
}

/// Whether the requests of a caller extend a session that it may use. The secret is not enough: a client whose token
/// has lapsed still knows it, and must not keep what it holds with the rights of an anonymous reader, or with none.
fn sustains(session: &Session, caller: &Caller) -> bool {
    let may_hold = caller.scopes.contains(Scopes::ZNODE_WRITE)
        || !caller.scopes.is_empty() && (session.ephemerals == 0 || caller.is_vouched_for());
    may_hold && (caller.tenant.is_some() || !session.tenant.is_some()) || quorate_tree::acl::is_super(caller)
}
