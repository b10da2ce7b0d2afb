//! SessionTable, SessionTruth, Ephemerals, NoEarlyExpiry: a session is opened once and ends once. Only txns in between
//! belong to the session, and its ephemerals are deleted with it. No leader expires a session that was touched in time.
//! The owner is notified of the end.

use std::collections::{BTreeMap, BTreeSet};

use quorate_replica::DiskOp;
use quorate_tree::Tree;
use quorate_types::{FrameKind, ListedSession, ServerId, SessionId, Txn, TxnBody, Zxid, path};

use super::tenants::path_in_tenant;
use crate::sim::server::Id;

/// A session in the history.
struct Session {
    timeout_ms: u64,
    /// Set when the session has ended. Until the owner is notified, it may receive only states before this zxid.
    ended: Option<Zxid>,
}

impl Session {
    fn is_open(&self) -> bool {
        self.ended.is_none()
    }
}

/// How many touches a server has reported when it sends a message.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReportedTouches {
    /// In earlier turns. These reports arrive before the message.
    earlier: usize,
    /// With the report of the same turn, which may follow the message, and be lost with the connection.
    all: usize,
}

/// Session touches, from the view of one server.
#[derive(Default)]
struct Touches {
    /// Touches by the server's own clients, in order. After a change of leader, old entries become [`SessionId::NONE`]
    /// instead of being removed, because reports in flight refer to touches by index.
    touched: Vec<SessionId>,
    reported: ReportedTouches,
    /// On a leader: the touches of each process as of its last message, and when that turn's first message arrived.
    received: BTreeMap<(Id, u64), (ReportedTouches, u64)>,
    /// On a leader: time of the last touch of each session, on the leader's clock.
    last_touch_ms: BTreeMap<SessionId, u64>,
    /// On a leader: start of its leadership, which extends all sessions.
    leads_since_ms: Option<u64>,
}

pub(crate) struct Sessions {
    sessions: BTreeMap<SessionId, Session>,
    servers: Vec<Touches>,
    pub(crate) expired: u64,
    /// Requests for a session whose client has left before the reply. Each may leave a session that has to expire.
    pub(crate) unanswered_opens: u64,
}

impl Sessions {
    pub(crate) fn new(servers: usize) -> Sessions {
        let servers = (0..servers).map(|_| Touches::default()).collect();
        Sessions { sessions: BTreeMap::new(), servers, expired: 0, unanswered_opens: 0 }
    }

    /// SessionTruth: a client is notified of the end of its session only after the end was committed.
    pub(crate) fn check_reported_end(&self, id: SessionId) {
        let is_open = self.sessions.get(&id).is_some_and(Session::is_open);
        assert!(!is_open, "SessionTruth: {id} is open, but its client was notified of its end");
    }

    /// SessionTruth: a listed session was opened by a committed txn, with this timeout.
    pub(crate) fn check_listed(&self, listed: &ListedSession) {
        let timeout_ms = self.sessions.get(&listed.id).map(|session| session.timeout_ms);
        assert_eq!(timeout_ms, Some(listed.timeout_ms.into()), "SessionTruth: {listed:?}");
    }

    pub(crate) fn on_commit(&mut self, zxid: Zxid, txn: &Txn) {
        let is_open = |sessions: &BTreeMap<SessionId, Session>, id| sessions.get(&id).is_some_and(Session::is_open);
        match txn.body {
            TxnBody::OpenSession { id, timeout_ms, .. } => {
                let session = Session { timeout_ms: u64::from(timeout_ms), ended: None };
                let before = self.sessions.insert(id, session);
                assert!(before.is_none(), "SessionTable: {id} is opened again at {zxid:?}");
            }
            TxnBody::BindSession { id, .. } => {
                assert!(is_open(&self.sessions, id), "SessionTable: {id} is bound at {zxid:?}, but is not open");
            }
            TxnBody::CloseSession { id, .. } => {
                assert!(is_open(&self.sessions, id), "SessionTable: {id} ends at {zxid:?}, but is not open");
                // The owner still receives replies and events at the zxid of the end itself.
                self.sessions.get_mut(&id).expect("the session is open").ended = Some(Zxid(zxid.0 + 1));
            }
            TxnBody::Ops { .. }
            | TxnBody::Restore(_)
            | TxnBody::RestoreTenant(_)
            | TxnBody::SetTimelineId(_)
            | TxnBody::Takeover(_) => {
                let id = txn.session;
                let may_act = id == SessionId::NONE || is_open(&self.sessions, id);
                assert!(may_act, "Ephemerals: the txn at {zxid:?} belongs to {id}, which is not open");
            }
        }
    }

    /// A restore at `zxid` ends all sessions.
    pub(crate) fn on_restore(&mut self, zxid: Zxid) {
        self.sessions.values_mut().filter(|session| session.is_open()).for_each(|session| session.ended = Some(zxid));
    }

    /// SessionTruth: the owner of a session has received the state at `zxid` without a notification of the session's
    /// end, so the session may not have ended before.
    pub(crate) fn check_shown_to_owner(&self, id: SessionId, zxid: Zxid) {
        let ended = self.sessions.get(&id).and_then(|session| session.ended);
        let is_open = ended.is_none_or(|ended| ended > zxid);
        assert!(is_open, "SessionTruth: {id} had ended by {zxid:?}, but its owner was not notified");
    }

    /// A server has received a request of this session, at this time on its clock. `is_reported`: the server reports
    /// the touch to its leader.
    pub(crate) fn touch(&mut self, server: Id, session: SessionId, leads: bool, is_reported: bool, now_ms: u64) {
        let touches = &mut self.servers[server.0];
        if leads {
            touches.last_touch_ms.insert(session, now_ms);
        } else if is_reported {
            touches.touched.push(session);
        }
    }

    /// A turn with a tick reports all touches so far to the leader.
    pub(crate) fn on_turn(&mut self, server: Id, has_ticked: bool) {
        let touches = &mut self.servers[server.0];
        let earlier = touches.reported.all;
        touches.reported = ReportedTouches { earlier, all: if has_ticked { touches.touched.len() } else { earlier } };
    }

    pub(crate) fn reported_touches(&self, server: Id) -> ReportedTouches {
        self.servers[server.0].reported
    }

    /// A leader has received a message from this process. A report counts once it has surely arrived, and then from the
    /// earliest time at which it may have arrived.
    pub(crate) fn on_message(&mut self, leader: Id, sender: (Id, u64), reported: ReportedTouches, now_ms: u64) {
        let (last, last_ms) = self.servers[leader.0].received.get(&sender).copied().unwrap_or_default();
        let since_ms = if reported.all > last.all { now_ms } else { last_ms };
        self.servers[leader.0].received.insert(sender, (reported, since_ms));
        for index in last.earlier..reported.earlier {
            // After a change of leader, the index may be invalid. Its touch is then unknown.
            if let Some(session) = self.servers[sender.0.0].touched.get(index).copied().filter(|id| id.is_some()) {
                let touch_ms = self.servers[leader.0].last_touch_ms.entry(session).or_default();
                *touch_ms = (*touch_ms).max(if index < last.all { last_ms } else { now_ms });
            }
        }
    }

    /// The leader of a server has changed. `leads`: this server is the new leader.
    pub(crate) fn on_leader_change(&mut self, server: Id, leads: bool, now_ms: u64) {
        let mut touched = std::mem::take(&mut self.servers[server.0].touched);
        touched.fill(SessionId::NONE);
        let reported = ReportedTouches { earlier: touched.len(), all: touched.len() };
        let leads_since_ms = leads.then_some(now_ms);
        self.servers[server.0] = Touches { touched, reported, leads_since_ms, ..Touches::default() };
        for touches in &mut self.servers {
            touches.received.retain(|(sender, _), _| *sender != server);
        }
    }

    /// NoEarlyExpiry: checks whether a proposal expires a session too early.
    pub(crate) fn on_submit(&mut self, server: Id, op: &DiskOp, leads: bool, now_ms: u64) {
        let DiskOp::Append { frame, .. } = op else { return };
        if !leads || frame.kind() != FrameKind::Txn {
            return;
        }
        let txn = Txn::decode(frame.payload()).expect("the server has encoded it in this turn");
        match txn.body {
            TxnBody::CloseSession { id, .. } if txn.route.server == ServerId::default() => {
                self.check_expiry(server, id, now_ms)
            }
            _ => {}
        }
    }

    fn check_expiry(&mut self, server: Id, id: SessionId, now_ms: u64) {
        self.expired += 1;
        let touches = &self.servers[server.0];
        let last_touch_ms = touches.last_touch_ms.get(&id).copied().max(touches.leads_since_ms);
        let (Some(last_touch_ms), Some(session)) = (last_touch_ms, self.sessions.get(&id)) else { return };
        let idle_ms = now_ms - last_touch_ms;
        assert!(
            idle_ms >= session.timeout_ms,
            "NoEarlyExpiry: {server:?} expires {id} after {idle_ms} of {} ms",
            session.timeout_ms
        );
    }

    /// Compares the sessions and ephemerals of a tree with the history.
    pub(crate) fn check(&self, tree: &Tree) {
        let open: BTreeSet<SessionId> =
            self.sessions.iter().filter(|(_, session)| session.is_open()).map(|(id, _)| *id).collect();
        let actual: BTreeSet<SessionId> = tree.sessions().map(|session| session.id).collect();
        assert_eq!(actual, open, "SessionTable: open sessions");
        let owned: usize = tree.sessions().map(|session| session.ephemerals as usize).sum();
        assert_eq!(owned, tree.ephemeral_count(), "Ephemerals: number of ephemerals of all sessions");
        for session in tree.sessions() {
            let ephemerals = tree.ephemerals(session.id);
            assert_eq!(
                ephemerals.len(),
                session.ephemerals as usize,
                "Ephemerals: number of ephemerals of {}",
                session.id
            );
            for ephemeral in ephemerals {
                let path = path_in_tenant(&ephemeral);
                assert!(path::is_at_or_below(path, "/e"), "Ephemerals: unexpected path {ephemeral}");
                let stat = tree.stat(&ephemeral).expect("an owned znode exists");
                assert_eq!(stat.ephemeral_owner, session.id, "Ephemerals: owner of {ephemeral}");
            }
        }
    }
}
