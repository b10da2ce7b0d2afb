//! `Directory`: what operators want to know about sessions, besides the replicated state: since when each exists, and
//! which client keeps it alive.
//!
//! Only the server that a client is connected to knows the client. Learners report their clients to the leader when
//! they change, and to each new leader. Only the list of sessions, and the reports of their ends, depend on the
//! directory.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_tree::{GradualMap, Session, Tree};
use quorate_types::limits::{LISTED_EPHEMERALS_MAX, PAGE_BYTES_MAX, SESSIONS_PAGE_MAX};
use quorate_types::{
    Caller, ClientStream, ListedSession, Origin, SessionClient, SessionId, SessionPage, SessionQuery, TenantId,
    TokenEnd,
};
use quorate_zab::ConnectionId;

use super::table::SessionTable;
use crate::context::Context;
use crate::decision::{EndCause, proven_identity};
use crate::messages::ToLeader;
use crate::previous_release;

/// Maximum number of clients that a learner reports in one tick: about 100 KiB.
const REPORTED_MAX: usize = 1_000;

/// A client, as a learner reports it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ClientReport {
    pub(crate) session: SessionId,
    /// Time since the learner last heard from the client. Of two clients of a session, the later one counts.
    pub(crate) idle_ms: u64,
    pub(crate) client: SessionClient,
}

#[derive(Debug)]
struct KnownClient {
    client: SessionClient,
    /// When the client last kept the session alive, on this server's monotonic clock. May be before its start.
    seen_ms: i64,
    source: Source,
    /// The leader was told that this local client has no stream.
    is_reported_streamless: bool,
}

/// What a [`SessionClient`] was made from.
#[derive(Debug)]
enum Source {
    /// A request to this server.
    Request(Arc<Origin>, Arc<Caller>),
    /// A report of the learner on this connection.
    Report(ConnectionId),
}

impl KnownClient {
    fn is_local(&self) -> bool {
        matches!(self.source, Source::Request(..))
    }

    /// Also finds out whether a local client has a stream at all. A ZooKeeper client has one before it is attached.
    fn stream(&self, id: SessionId, table: &SessionTable) -> ClientStream {
        match (&self.source, self.client.stream) {
            (Source::Request(origin, _), ClientStream::Open) if origin.api != "zookeeper" && !table.is_attached(id) => {
                ClientStream::Absent
            }
            (_, stream) => stream,
        }
    }
}

#[derive(Debug)]
pub(super) struct Directory {
    /// Time of the txn that opened each session, if this server has applied the txn since it loaded its state.
    opened_ms: GradualMap<SessionId, i64>,
    /// When this server has loaded its state, by the wall clock.
    loaded_ms: i64,
    clients: GradualMap<SessionId, KnownClient>,
    /// Sessions whose client is connected to this server, and unknown to the leader.
    unreported: BTreeSet<SessionId>,
}

impl Directory {
    pub(super) fn new(hash_seed: u64) -> Directory {
        Directory {
            opened_ms: GradualMap::new(hash_seed),
            loaded_ms: 0,
            clients: GradualMap::new(hash_seed),
            unreported: BTreeSet::new(),
        }
    }

    /// The state was read from the disk, or replaced by a snapshot.
    pub(super) fn on_state_loaded(&mut self, cx: &Context) {
        self.loaded_ms = cx.now.wall_ms;
        self.opened_ms.retain(|id| cx.tree.session(*id).is_some());
        self.clients.retain(|id| cx.tree.session(*id).is_some());
        self.unreported.retain(|id| cx.tree.session(*id).is_some());
    }

    pub(super) fn on_opened(&mut self, id: SessionId, time_ms: i64) {
        self.opened_ms.insert(id, time_ms);
    }

    pub(super) fn on_ended(&mut self, id: SessionId) {
        self.opened_ms.remove(&id);
        self.clients.remove(&id);
        self.unreported.remove(&id);
    }

    // ---- Clients ---------------------------------------------------------------------------------------------------

    /// Notes that a client of this server uses an open session.
    pub(super) fn on_request(&mut self, id: SessionId, origin: &Arc<Origin>, caller: &Arc<Caller>, cx: &Context) {
        let seen_ms = cx.now_ms().cast_signed();
        if let Some(known) = self.clients.get_mut(&id)
            && let Source::Request(known_origin, known_caller) = &known.source
            && (known_origin.api, known_origin.address) == (origin.api, origin.address)
            && known_caller == caller
            && known.client.stream == ClientStream::Open
        {
            known.seen_ms = seen_ms;
            return;
        }
        let client = SessionClient {
            server: cx.config.server,
            api: origin.api.into(),
            address: origin.address.as_ref().map(ToString::to_string).unwrap_or_default(),
            caller: proven_identity(caller),
            stream: ClientStream::Open,
        };
        let source = Source::Request(Arc::clone(origin), Arc::clone(caller));
        self.clients.insert(id, KnownClient { client, seen_ms, source, is_reported_streamless: false });
        if cx.agreement.is_following() {
            self.unreported.insert(id);
        }
    }

    /// Corrects what was noted while the client waited for its stream to be attached: it had no stream then, or its
    /// former stream has closed.
    pub(super) fn on_attached(&mut self, id: SessionId) {
        let Some(known) = self.clients.get_mut(&id).filter(|known| known.is_local()) else { return };
        if known.is_reported_streamless || known.client.stream != ClientStream::Open {
            known.client.stream = ClientStream::Open;
            self.unreported.insert(id);
        }
    }

    pub(super) fn on_token_ended(&mut self, id: SessionId, end: TokenEnd) {
        if let Some(known) = self.clients.get_mut(&id).filter(|known| known.is_local()) {
            known.client.stream = ClientStream::Refused(end);
        }
    }

    /// Notes that the last connection or stream of a session at this server has ended.
    pub(super) fn on_disconnected(&mut self, id: SessionId, cx: &Context) {
        let Some(known) = self.clients.get_mut(&id).filter(|known| known.is_local()) else { return };
        if known.client.stream == ClientStream::Open {
            known.client.stream = ClientStream::Closed;
        }
        if cx.agreement.is_following() {
            self.unreported.insert(id);
        }
    }

    pub(super) fn begin_to_follow(&mut self) {
        self.unreported = self.clients.iter().filter(|(_, known)| known.is_local()).map(|(id, _)| *id).collect();
    }

    /// On a learner: reports new clients to the leader.
    pub(super) fn report(&mut self, table: &SessionTable, cx: &mut Context) {
        if self.unreported.is_empty() || !cx.agreement.is_following() {
            return;
        }
        let of_leader = cx.agreement.zab.features_of(cx.agreement.leader());
        let report = |session| {
            let known = self.clients.get_mut(&session)?;
            let mut client = known.client.clone();
            client.stream = previous_release::stream_for(known.stream(session, table), of_leader);
            known.is_reported_streamless = client.stream == ClientStream::Absent;
            Some(ClientReport { session, idle_ms: cx.now_ms().saturating_sub_signed(known.seen_ms), client })
        };
        let sessions = core::iter::from_fn(|| self.unreported.pop_first()).take(REPORTED_MAX);
        let reports = sessions.filter_map(report).collect();
        cx.agreement.send_to_leader(&ToLeader::Clients(reports));
    }

    /// On a leader: notes the clients of a learner.
    pub(super) fn on_reports(&mut self, connection: ConnectionId, reports: Vec<ClientReport>, cx: &Context) {
        for ClientReport { session, idle_ms, client } in reports {
            let seen_ms = cx.now_ms().cast_signed().saturating_sub_unsigned(idle_ms);
            // The reports of one server arrive in order, but their delays make `seen_ms` inexact.
            let known = self.clients.get(&session);
            let is_later = known.is_none_or(|known| known.client.server == client.server || known.seen_ms <= seen_ms);
            if is_later && cx.pending.is_session_open(&cx.tree, session) {
                let source = Source::Report(connection);
                self.clients.insert(session, KnownClient { client, seen_ms, source, is_reported_streamless: false });
            }
        }
    }

    pub(super) fn client(&self, id: SessionId) -> Option<SessionClient> {
        let mut client = self.clients.get(&id)?.client.clone();
        client.stream = match client.stream {
            ClientStream::Open | ClientStream::Absent => ClientStream::Open,
            ClientStream::Closed | ClientStream::Refused(_) => ClientStream::Closed,
        };
        Some(client)
    }

    /// On a leader: what is known about the client of a session that expires now.
    pub(super) fn expiry_cause(&self, id: SessionId, table: &SessionTable, cx: &Context) -> EndCause {
        let Some(known) = self.clients.get(&id) else { return EndCause::ExpiredUnheard };
        // A learner reports all its clients again on each new connection.
        if matches!(known.source, Source::Report(connection) if !cx.agreement.zab.is_connected(connection)) {
            return EndCause::ExpiredServerLost;
        }
        match known.stream(id, table) {
            ClientStream::Open => EndCause::ExpiredSilent,
            ClientStream::Closed => EndCause::ExpiredDisconnected,
            ClientStream::Refused(TokenEnd::Expired) => EndCause::TokenExpired,
            ClientStream::Refused(TokenEnd::Revoked) => EndCause::TokenRevoked,
            ClientStream::Absent => EndCause::ExpiredUnrenewed,
        }
    }

    // ---- The list --------------------------------------------------------------------------------------------------

    /// Lists sessions. A caller in a tenant gets only those of its tenant.
    pub(super) fn list(&self, query: SessionQuery, caller: &Caller, table: &SessionTable, cx: &Context) -> SessionPage {
        let tree = &cx.tree;
        let Some(tenant) = tree.tenant_of(caller) else { return SessionPage::default() };
        let is_visible = |session: &Session| !tenant.is_some() || session.tenant == tenant;
        let tenants: BTreeMap<_, _> = tree.tenants().iter().map(|record| (record.id, &record.name)).collect();
        let describe = |session: Session| ListedSession {
            tenant: tenants.get(&session.tenant).copied().cloned(),
            ..self.describe(session, caller, table, cx)
        };
        let mut page = SessionPage { total: session_count(tenant, tree), ..SessionPage::default() };
        let (after, limit) = match query {
            SessionQuery::One(id) => {
                page.sessions.extend(tree.session(id).filter(is_visible).map(describe));
                return page;
            }
            SessionQuery::Page { after, limit } => (after, limit.min(SESSIONS_PAGE_MAX) as usize),
        };
        let mut bytes = 0;
        for session in tree.sessions_after(after).filter(is_visible) {
            if page.sessions.len() == limit || bytes >= PAGE_BYTES_MAX {
                page.more = true;
                break;
            }
            let listed = describe(session);
            bytes += listed.ephemerals.iter().map(|path| size_of::<String>() + path.len()).sum::<usize>();
            page.sessions.push(listed);
        }
        page
    }

    /// Describes a session, except for its tenant.
    fn describe(&self, session: Session, caller: &Caller, table: &SessionTable, cx: &Context) -> ListedSession {
        let tree = &cx.tree;
        let Session { id, timeout_ms, .. } = session;
        let mut ephemerals = tree.some_ephemerals(id, LISTED_EPHEMERALS_MAX);
        let opened_ms = self.opened_ms.get(&id).copied();
        let since_ms = opened_ms.unwrap_or_else(|| {
            let created = ephemerals.iter().filter_map(|path| tree.stat(path)).map(|stat| stat.ctime_ms);
            created.fold(self.loaded_ms, i64::min)
        });
        ephemerals.retain(|path| tree.is_visible(path, caller));
        ListedSession {
            id,
            timeout_ms,
            remaining_ms: cx.agreement.is_established_leader().then(|| table.remaining_ms(id)),
            age_ms: u64::try_from(cx.now.wall_ms.saturating_sub(since_ms)).unwrap_or(0),
            is_age_exact: opened_ms.is_some(),
            tenant: None,
            client: self.client(id),
            ephemeral_count: session.ephemerals,
            ephemerals,
        }
    }

    /// Whether anything is known about a session that is not open.
    pub(super) fn has_ended_sessions(&self, tree: &Tree) -> bool {
        self.opened_ms.keys().chain(self.clients.keys()).chain(&self.unreported).any(|id| tree.session(*id).is_none())
    }
}

fn session_count(tenant: TenantId, tree: &Tree) -> u64 {
    if tenant.is_some() { tree.session_count_of(tenant) } else { tree.session_count() as u64 }
}
