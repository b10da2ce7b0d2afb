//! `Pending`: prepares txns on the leader. It decides requests against the applied tree and all txns that are proposed
//! but not yet applied.
//!
//! The overlay contains the state as it will be after all pending txns. Each request is prepared after a savepoint, so
//! a failed request leaves no trace, not even a used sequence number. The content of `Pending` is not replicated: a
//! leader that loses its role discards it.

mod change;
mod create;
mod delete;
mod expiry;
mod explanation;
mod overhead;
mod overlay;
mod preparation;
mod protection;
mod quota_access;
mod request_ids;
mod restore;
mod revocations;
mod session;
mod sums;
mod tenant;

use alloc::collections::VecDeque;
use alloc::format;
use alloc::sync::Arc;

use quorate_types::limits::{HIGHEST_TXN_BYTES, WriteLimits};
use quorate_types::txn::{RequestKind, Route};
use quorate_types::{
    Author, Caller, Code, Error, RequestId, Response, SessionId, TakeoverStep, TenantName, TimelineId, Txn, TxnBody,
    TxnOp, Update, WriteOp, Zxid,
};
use smallvec::SmallVec;

use self::overlay::Overlay;
use self::preparation::{Policy, Preparation};
use self::request_ids::PendingRequestIds;
use crate::author::author_of;
use crate::stored_results::ClientKey;
use crate::{Tree, quotas, tenants};

/// Maximum expected difference between the wall clocks of two leaders. If the wall clock is behind the last timestamp
/// by at most this, the next txn gets the same timestamp. If it is further behind, the last timestamp came from a wrong
/// clock, and the next txn gets the time of the wall clock.
pub const CLOCK_SKEW_MAX_MS: i64 = 1_000;

#[derive(Clone, Copy, Debug)]
pub struct PrepareRequest<'a> {
    pub op: &'a Update,
    pub caller: &'a Caller,
    /// [`SessionId::NONE`] if the request has no session.
    pub session: SessionId,
    pub request_id: Option<RequestId>,
    /// [`quorate_types::Request::in_doubt_since_ms`].
    pub in_doubt_since_ms: Option<i64>,
    pub route: Route,
    /// The zxid of the txn, if the request results in a txn.
    pub zxid: Zxid,
    /// Time by the leader's wall clock.
    pub wall_ms: i64,
    /// The id of the new session, if the request opens a session.
    pub new_session: SessionId,
}

/// The result of preparing a request.
#[derive(Clone, Debug, PartialEq)]
pub enum Prepared {
    /// A txn, to be proposed at once at the zxid of the request. Its data shares memory with the request.
    Txn(Txn),
    /// A response without a txn. It is valid once everything that is pending now is committed.
    Answer(Response),
    /// The same request is already pending at this zxid. The reply to the pending request also answers this request.
    Pending(Zxid),
}

/// The txns that are proposed and not yet applied.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq))]
pub struct Pending {
    overlay: Overlay,
    request_ids: PendingRequestIds,
    /// Oldest first.
    in_flight: VecDeque<InFlight>,
    /// Timestamp of the last prepared txn.
    last_time_ms: i64,
    records_authors: bool,
    /// The pending step of a restore, see [`Pending::must_wait`].
    restore_step: Option<PendingStep>,
    /// The last pending txn that sets a quota or changes a tenant, see [`Pending::must_wait`].
    limits_change: Option<Zxid>,
    /// The pending txn that begins a phase of a takeover, see [`Pending::must_wait`].
    phase_change: Option<Zxid>,
    /// The pending step of deleting tenants.
    tenant_cleanup: Option<Zxid>,
    /// The tenant of the last such step. Deleted tenants take turns.
    last_cleaned: Option<TenantName>,
    policy: Policy,
}

/// A step of a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingStep {
    zxid: Zxid,
    /// Whether the step completes the restore. If so, later requests must wait, to be decided against the restored
    /// znodes.
    is_last: bool,
}

/// The entries of the overlay that a pending txn changed. They are removed when the txn is applied, unless a later txn
/// changed them again.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq))]
struct InFlight {
    zxid: Zxid,
    paths: SmallVec<[Arc<str>; 2]>,
    sessions: SmallVec<[SessionId; 1]>,
    /// The client and the sequence of the request, if it has a request id.
    request_key: Option<(ClientKey, u64)>,
}

impl Pending {
    #[must_use]
    pub fn new(hash_seed: u64) -> Pending {
        Pending {
            overlay: Overlay::new(hash_seed),
            request_ids: PendingRequestIds::new(hash_seed),
            in_flight: VecDeque::new(),
            last_time_ms: i64::MIN,
            records_authors: false,
            restore_step: None,
            limits_change: None,
            phase_change: None,
            tenant_cleanup: None,
            last_cleaned: None,
            policy: Policy { enforces_quotas: true, limits: WriteLimits::default() },
        }
    }

    /// Sets whether hard limits of quotas are enforced, which is the default.
    #[must_use]
    pub fn with_quota_enforcement(self, enforces_quotas: bool) -> Pending {
        Pending { policy: Policy { enforces_quotas, ..self.policy }, ..self }
    }

    /// Replaces the default limits of requests.
    #[must_use]
    pub fn with_limits(self, limits: WriteLimits) -> Pending {
        Pending { policy: Policy { limits, ..self.policy }, ..self }
    }

    /// Sets whether txns name their authors. By default they do not.
    #[must_use]
    pub fn with_authors(self, records_authors: bool) -> Pending {
        Pending { records_authors, ..self }
    }

    /// Whether all requests must wait for pending txns: while the last step of a restore or a new phase of a takeover
    /// is pending, and while a change of a quota or a tenant is, because the usage is counted when it is applied.
    #[must_use]
    pub fn is_blocked(&self) -> bool {
        self.limits_change.or(self.phase_change).is_some() || self.restore_step.is_some_and(|step| step.is_last)
    }

    /// Whether `op` must wait for pending txns. A step of a restore also waits for the step before it.
    #[must_use]
    pub fn must_wait(&self, op: &Update) -> bool {
        self.is_blocked() || self.restore_step.is_some() && matches!(op, Update::Restore(_))
    }

    /// Describes the pending change that requests [must wait](Pending::must_wait) for.
    #[must_use]
    pub fn awaited_change(&self) -> Option<&'static str> {
        match (self.limits_change, self.restore_step) {
            (Some(_), _) => Some("a change of a quota or a tenant"),
            (None, Some(_)) => Some("the restore of a backup"),
            (None, None) => self.phase_change.map(|_| "the next phase of a takeover"),
        }
    }

    /// Decides a request. A txn is pending until [`Pending::remove_applied`].
    ///
    /// # Panics
    /// If `request.zxid` is not after all pending and applied txns, or if the request [must wait](Pending::must_wait).
    pub fn prepare(&mut self, tree: &Tree, request: &PrepareRequest<'_>) -> Prepared {
        let author = self.records_authors.then(|| author_of(request.caller));
        self.prepare_as(author, tree, request)
    }

    fn prepare_as(&mut self, author: Option<Author>, tree: &Tree, request: &PrepareRequest<'_>) -> Prepared {
        let latest = self.in_flight.back().map_or(tree.applied(), |last| last.zxid.max(tree.applied()));
        assert!(request.zxid > latest, "the zxid of a new txn is {:?}, which is not after {latest:?}", request.zxid);
        assert!(!self.must_wait(request.op), "the request at {:?} must wait for pending txns", request.zxid);
        // A new session is independent of the session in which it is requested.
        let is_opening = matches!(request.op, Update::OpenSession { .. });
        let session = if is_opening { SessionId::NONE } else { request.session };
        self.try_prepare(author, tree, &PrepareRequest { session, ..*request })
            .unwrap_or_else(|error| Prepared::Answer(Err(error)))
    }

    /// Prepares a write of the server itself.
    pub fn prepare_internal(
        &mut self,
        tree: &Tree,
        op: &Update,
        session: SessionId,
        zxid: Zxid,
        wall_ms: i64,
    ) -> Prepared {
        let caller = &Caller::server();
        let new_session = SessionId::NONE;
        let request = PrepareRequest {
            op,
            caller,
            session,
            request_id: None,
            in_doubt_since_ms: None,
            route: Route::default(),
            zxid,
            wall_ms,
            new_session,
        };
        // The server closes a session only if the session has expired.
        let author = if *op == Update::CloseSession { Author::Expiry } else { Author::Server };
        self.prepare_as(self.records_authors.then_some(author), tree, &request)
    }

    /// Prepares changes by the server itself, which can also change the registry of tenants.
    fn prepare_changes(
        &mut self,
        tree: &Tree,
        zxid: Zxid,
        wall_ms: i64,
        author: Author,
        kind: RequestKind,
        prepare: impl FnOnce(&mut Preparation<'_>) -> Result<(), Error>,
    ) -> Prepared {
        let caller = Caller::server();
        let time_ms = self.time_ms(tree, wall_ms);
        let mut preparation = Preparation {
            overlay: &mut self.overlay,
            tree,
            caller: &caller,
            session: SessionId::NONE,
            zxid,
            time_ms,
            policy: self.policy,
            ops: SmallVec::new(),
            quota_visits: 0,
        };
        let decision = prepare(&mut preparation).map(|()| preparation.into_decision(kind));
        let response = match decision {
            Ok(Decision::Body(body)) => {
                return self.add_own_txn(zxid, time_ms, author, body);
            }
            Ok(Decision::Answer(response)) => response,
            Err(error) => Err(error),
        };
        self.overlay.roll_back();
        Prepared::Answer(response)
    }

    /// Prepares the txn that gives the timeline its id.
    pub fn prepare_timeline_id(&mut self, tree: &Tree, id: TimelineId, zxid: Zxid, wall_ms: i64) -> Prepared {
        self.add_own_txn(zxid, self.time_ms(tree, wall_ms), Author::Server, TxnBody::SetTimelineId(id))
    }

    /// Makes a txn pending for whose reply no client waits.
    fn add_own_txn(&mut self, zxid: Zxid, time_ms: i64, author: Author, body: TxnBody) -> Prepared {
        let author = self.records_authors.then_some(author);
        let txn = Txn { time_ms, session: SessionId::NONE, request: None, route: Route::default(), author, body };
        self.add_in_flight(zxid, &txn);
        Prepared::Txn(txn)
    }

    /// Removes the txns up to `zxid`, which have been applied to the tree. Returns whether requests [had to
    /// wait](Pending::must_wait) for them.
    pub fn remove_applied(&mut self, zxid: Zxid) -> bool {
        while self.in_flight.front().is_some_and(|oldest| oldest.zxid <= zxid) {
            let Some(txn) = self.in_flight.pop_front() else { break };
            self.overlay.remove_applied(txn.zxid, &txn.paths, &txn.sessions);
            if let Some((key, sequence)) = txn.request_key {
                self.request_ids.remove_applied(txn.zxid, key, sequence);
            }
        }
        let restore_step = self.restore_step.take_if(|step| step.zxid <= zxid);
        let limits_change = self.limits_change.take_if(|change| *change <= zxid);
        self.tenant_cleanup.take_if(|step| *step <= zxid);
        let phase_change = self.phase_change.take_if(|change| *change <= zxid);
        restore_step.is_some() || limits_change.or(phase_change).is_some()
    }

    /// Discards everything, because the server is no longer the leader.
    pub fn clear(&mut self) {
        self.overlay.clear();
        self.request_ids.clear();
        self.in_flight.clear();
        self.last_time_ms = i64::MIN;
        self.restore_step = None;
        self.limits_change = None;
        self.tenant_cleanup = None;
        self.phase_change = None;
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.in_flight.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Number of znodes that the pending txns change. A recursive delete looks at all of them.
    #[must_use]
    pub fn changed_znodes(&self) -> usize {
        self.overlay.len()
    }

    /// Whether no trace of earlier txns is left.
    #[cfg(test)]
    pub(crate) fn is_clean(&self) -> bool {
        let are_empty = self.overlay.is_empty() && self.request_ids.is_empty() && self.in_flight.is_empty();
        are_empty && (self.restore_step, self.limits_change, self.tenant_cleanup) == (None, None, None)
    }

    fn try_prepare(
        &mut self,
        author: Option<Author>,
        tree: &Tree,
        request: &PrepareRequest<'_>,
    ) -> Result<Prepared, Error> {
        if let Update::Write(op) = request.op {
            preparation::check_arguments(op, &self.policy.limits)?;
        }
        self.check_session(tree, request)?;
        let fingerprint = match request.request_id {
            None => None,
            Some(id) => {
                let fingerprint = request_ids::fingerprint(request, id);
                if let Some(known) = self.request_ids.lookup(tree, request.session, &fingerprint)? {
                    return Ok(known);
                }
                request_ids::check_doubt(tree, request, &fingerprint, self.policy.limits.txn_bytes)?;
                Some(fingerprint)
            }
        };
        let time_ms = self.time_ms(tree, request.wall_ms);
        let decided = self.decide(tree, request, time_ms);
        let body = match decided {
            Ok(Decision::Body(body)) => body,
            Ok(Decision::Answer(response)) => {
                self.overlay.roll_back();
                return Ok(Prepared::Answer(response));
            }
            Err(error) => {
                self.overlay.roll_back();
                return Err(error);
            }
        };
        // The servers only copy a followed txn, and ZooKeeper does not tell who has made it.
        let author = if matches!(body, TxnBody::Takeover(TakeoverStep::Follow(_))) { None } else { author };
        let txn = Txn { time_ms, session: request.session, request: fingerprint, route: request.route, author, body };
        // ZooKeeper has applied its own limits to the txns that it has committed.
        let is_followed = matches!(txn.body, TxnBody::Takeover(_));
        let bytes = txn.encoded_len();
        let max = if is_followed { HIGHEST_TXN_BYTES } else { self.policy.limits.txn_bytes };
        if bytes > max {
            self.overlay.roll_back();
            let detail = format!("the txn would have {bytes} bytes; the maximum is {max}");
            return Err(Error::new(Code::TooLarge, detail));
        }
        self.check_result(tree, request, &txn).inspect_err(|_| self.overlay.roll_back())?;
        self.add_in_flight(request.zxid, &txn);
        Ok(Prepared::Txn(txn))
    }

    /// The timestamp of the next txn: the time of the wall clock, or the last timestamp if the clock is only slightly
    /// behind that timestamp, see [`CLOCK_SKEW_MAX_MS`].
    fn time_ms(&self, tree: &Tree, wall_ms: i64) -> i64 {
        let last_ms = if self.in_flight.is_empty() { tree.last_time_ms() } else { self.last_time_ms };
        let ignores_last = last_ms.saturating_sub(wall_ms) > CLOCK_SKEW_MAX_MS;
        if ignores_last { wall_ms } else { wall_ms.max(last_ms) }
    }

    /// Whether the session is open after all pending txns.
    #[must_use]
    pub fn is_session_open(&self, tree: &Tree, session: SessionId) -> bool {
        self.overlay.is_session_open(tree, session)
    }

    fn check_session(&self, tree: &Tree, request: &PrepareRequest<'_>) -> Result<(), Error> {
        match request.op {
            Update::BindSession | Update::CloseSession if !request.session.is_some() => {
                Err(Error::new(Code::SessionRequired, "binding or closing a session needs its id in the request"))
            }
            _ if request.session.is_some() && !self.overlay.is_session_open(tree, request.session) => {
                let detail = format!("session {} has expired, was closed or never existed", request.session);
                Err(Error::new(Code::SessionExpired, detail))
            }
            _ => Ok(()),
        }
    }

    fn decide(&mut self, tree: &Tree, request: &PrepareRequest<'_>, time_ms: i64) -> Result<Decision, Error> {
        match request.op {
            Update::Tenant(change) => return self.decide_tenant(tree, request, time_ms, change),
            Update::Restore(step) => return self.decide_restore(tree, request, time_ms, step),
            Update::Takeover(step) => {
                return tree
                    .check_takeover(request.zxid, step)
                    .map(|()| Decision::Body(TxnBody::Takeover(step.clone())));
            }
            _ => {}
        }
        let mut preparation = Preparation::new(&mut self.overlay, tree, request, time_ms, self.policy);
        match request.op {
            Update::Write(op) => {
                preparation.write(op, RequestKind::Single)?;
                Ok(preparation.into_decision(RequestKind::Single))
            }
            Update::Multi(ops) => decide_multi(preparation, ops),
            Update::DeleteTree { path, max } => {
                preparation.delete_tree(path, *max)?;
                Ok(preparation.into_decision(RequestKind::DeleteTree))
            }
            Update::OpenSession { timeout_ms, secret } => {
                preparation.open_session(request.new_session, *timeout_ms, *secret).map(Decision::Body)
            }
            Update::BindSession => preparation.bind_session(),
            Update::CloseSession => Ok(Decision::Body(preparation.close_session())),
            Update::Restore(_) | Update::Tenant(_) | Update::Takeover(_) => {
                unreachable!("decided above, with the permissions of the server")
            }
        }
    }

    fn add_in_flight(&mut self, zxid: Zxid, txn: &Txn) {
        let (paths, sessions) = self.overlay.set_savepoint();
        let request_key = txn
            .request
            .as_ref()
            .map(|fingerprint| self.request_ids.add(zxid, ClientKey::new(txn.session, fingerprint), fingerprint));
        match &txn.body {
            TxnBody::Restore(_) => self.restore_step = Some(PendingStep { zxid, is_last: txn.replaces_state() }),
            TxnBody::RestoreTenant(part) => self.restore_step = Some(PendingStep { zxid, is_last: part.is_last() }),
            TxnBody::Takeover(TakeoverStep::Begin(_)) => self.phase_change = Some(zxid),
            _ => {}
        }
        if paths.iter().any(|path| quotas::target_of_limits(path).is_some()) || changes_tenant(&txn.body) {
            self.limits_change = Some(zxid);
        }
        self.in_flight.push_back(InFlight { zxid, paths, sessions, request_key });
        self.last_time_ms = txn.time_ms;
    }
}

/// Whether the txn changes the record of a tenant. Requests need not wait for revocations of tokens, which are znodes
/// below the record.
fn changes_tenant(body: &TxnBody) -> bool {
    let TxnBody::Ops { ops, .. } = body else { return false };
    ops.iter().any(|op| match op {
        TxnOp::Create { path, .. } | TxnOp::Delete { path, .. } | TxnOp::SetData { path, .. } => {
            tenants::is_record(path)
        }
        TxnOp::SetAcl { .. } | TxnOp::Check => false,
    })
}

/// The result of deciding a new request.
enum Decision {
    Body(TxnBody),
    Answer(Response),
}

fn decide_multi(mut preparation: Preparation<'_>, ops: &[WriteOp]) -> Result<Decision, Error> {
    let limits = preparation.policy.limits;
    if ops.len() > limits.multi_ops {
        let detail = format!("the multi has {} operations; the maximum is {}", ops.len(), limits.multi_ops);
        return Err(Error::new(Code::TooLarge, detail));
    }
    preparation.check_single_tenant(ops)?;
    for (index, op) in ops.iter().enumerate() {
        let prepared =
            preparation::check_arguments(op, &limits).and_then(|()| preparation.write(op, RequestKind::Multi));
        if let Err(error) = prepared {
            return Ok(Decision::Answer(crate::reply::failed_multi(ops.len(), index, &error)));
        }
    }
    Ok(preparation.into_decision(RequestKind::Multi))
}
