//! The end of a session as an event, with only what its [`Viewer`] may see.

use quorate_proto::peer::v1::EventsQuestion;
use quorate_proto::peer::v1::events_question::Sessions;
use quorate_proto::v1;
use quorate_replica::decision::{EndCause, EndedSession, Ephemeral, Operator};
use quorate_tree::LockRole;
use quorate_types::{Elapsed, SessionClient, TenantId, TenantName, Zxid, path, semaphore};

/// A caller that may list sessions. It sees their ends, and their paths, by the rules of that list.
pub(super) enum Viewer {
    /// Sees everything.
    Super,
    /// Sees all sessions, but no paths in tenants.
    Operator,
    /// Sees the sessions of its tenant, with the paths below the tenant's root.
    Tenant(TenantId, TenantName),
}

impl Viewer {
    pub(super) fn of(question: &EventsQuestion) -> Option<Viewer> {
        Some(match question.sessions.as_ref()? {
            Sessions::All(all) if all.with_paths_in_tenants => Viewer::Super,
            Sessions::All(_) => Viewer::Operator,
            Sessions::OfTenant(tenant) => {
                Viewer::Tenant(TenantId(Zxid(tenant.id)), TenantName::new(&tenant.name).ok()?)
            }
        })
    }

    pub(super) fn sees_tenant(&self, tenant: Option<&(TenantId, TenantName)>) -> bool {
        match self {
            Viewer::Super | Viewer::Operator => true,
            Viewer::Tenant(own_id, own_name) => tenant.is_some_and(|(id, name)| id == own_id && name == own_name),
        }
    }

    /// `top` is in the viewer's own paths.
    pub(super) fn sees_below(&self, ephemeral: &Ephemeral, top: &str) -> bool {
        self.path_of(ephemeral).is_some_and(|own| path::is_at_or_below(own, top))
    }

    fn path_of<'a>(&self, ephemeral: &'a Ephemeral) -> Option<&'a str> {
        let path = ephemeral.path.as_str();
        match self {
            Viewer::Super => Some(path),
            Viewer::Operator => (!ephemeral.is_in_tenant).then_some(path),
            Viewer::Tenant(_, name) => name.contains(path).then(|| name.leave(path)),
        }
    }
}

pub(super) fn of(session: &EndedSession, viewer: &Viewer) -> v1::ClusterEvent {
    let visible = session.ephemerals.iter().filter_map(|ephemeral| Some((viewer.path_of(ephemeral)?, ephemeral.role)));
    let visible: Vec<(&str, Option<LockRole>)> = visible.collect();
    let held = visible.iter().filter(|(_, role)| *role == Some(LockRole::Holder));
    let ended = v1::EndedSession {
        session_id: session.id.0,
        timeout_ms: session.timeout_ms,
        tenant: session.tenant.as_ref().map(|(_, name)| name.to_string()).unwrap_or_default(),
        client: session.client.clone().map(crate::monitor::wire_client),
        operator: match &session.cause {
            EndCause::EndedByOperator(operator) => operator.identity.clone(),
            _ => String::new(),
        },
        ephemeral_count: session.ephemeral_count,
        ephemerals: visible.iter().map(|(path, _)| (*path).to_owned()).collect(),
        held_locks: held.map(|(contender, _)| lock_of(contender).to_owned()).collect(),
    };
    let text = format!("{} {}{}", subject(session), predicate(session), possessions(&visible, session.ephemeral_count));
    v1::ClusterEvent {
        time_ms: session.time_ms,
        first_time_ms: session.time_ms,
        count: 1,
        kind: "session_ended".to_owned(),
        cause: <&str>::from(&session.cause).to_owned(),
        text,
        zxid: session.zxid.0,
        session: Some(ended),
        ..v1::ClusterEvent::default()
    }
}

pub(super) fn describe_operator(Operator { identity, ip }: &Operator) -> String {
    let who =
        if identity.is_empty() { "an anonymous operator".to_owned() } else { identity.escape_debug().to_string() };
    if ip.is_empty() { who } else { format!("{who} at {ip}") }
}

/// "session 0x1 of jwt:corp/billing at 10.0.0.9:5000 (grpc, server 2, tenant shop)"
fn subject(session: &EndedSession) -> String {
    let mut subject = format!("session {}", session.id);
    let mut details = Vec::new();
    if let Some(SessionClient { server, api, address, caller, .. }) = &session.client {
        if !caller.is_empty() {
            subject += &format!(" of {}", caller.escape_debug());
        }
        if !address.is_empty() {
            subject += &format!(" at {address}");
        }
        details.push(format!("{api}, server {server}"));
    }
    details.extend(session.tenant.as_ref().map(|(_, name)| format!("tenant {name}")));
    if details.is_empty() { subject } else { format!("{subject} ({})", details.join(", ")) }
}

fn predicate(session: &EndedSession) -> String {
    let expired = |evidence| format!("expired after its timeout of {}; {evidence}", Elapsed(session.timeout_ms.into()));
    match &session.cause {
        EndCause::ClosedByOwner => "was closed by its owner".to_owned(),
        EndCause::EndedByOperator(operator) => format!("was ended by {}", describe_operator(operator)),
        EndCause::ExpiredDisconnected => expired("its connection had closed"),
        EndCause::TokenExpired => expired("its client's token had expired"),
        EndCause::TokenRevoked => expired("its client's token was revoked"),
        EndCause::ExpiredSilent => expired("its connection was open, but silent"),
        EndCause::ExpiredUnrenewed => expired("its client, which keeps no stream open, sent no valid keep-alive"),
        EndCause::ExpiredServerLost => {
            expired("the leader had lost the client's server, and the client reached no other")
        }
        EndCause::ExpiredUnheard => expired("this leader never heard from its client"),
        EndCause::TenantSuspended => expired("by then its tenant was suspended, so no client could renew it"),
        EndCause::TenantDeleted => expired("its tenant was deleted"),
        EndCause::BackupRestored => "ended because a backup was restored".to_owned(),
        EndCause::EndedByZookeeper => "was closed or expired by ZooKeeper".to_owned(),
        EndCause::Unknown => "ended; only the leader of that time knew why, and it has not reported it".to_owned(),
    }
}

/// ". It held the lock /a, had the ephemeral znode /b, and had 3 more ephemeral znodes"
fn possessions(visible: &[(&str, Option<LockRole>)], count: u32) -> String {
    let describe = |&(path, role): &(&str, Option<LockRole>)| match role {
        Some(LockRole::Holder) => format!("held the lock {}", lock_of(path)),
        Some(LockRole::Undetermined) => format!("held or waited for the lock {}", lock_of(path)),
        Some(LockRole::Waiter) => format!("waited for the lock {}", lock_of(path)),
        Some(LockRole::PermitHolder) => format!("held a permit of the semaphore {}", semaphore::of(path)),
        Some(LockRole::PermitWaiter) => format!("waited for the semaphore {}", semaphore::of(path)),
        None => format!("had the ephemeral znode {path}"),
    };
    let mut parts: Vec<String> = visible.iter().map(describe).collect();
    // The waiter of a semaphore has two znodes.
    parts.dedup_by(|part, before| part == before && part.starts_with("waited"));
    let more = if parts.is_empty() { "" } else { " more" };
    match (count as usize).saturating_sub(visible.len()) {
        0 => {}
        1 => parts.push(format!("had 1{more} ephemeral znode")),
        unnamed => parts.push(format!("had {unnamed}{more} ephemeral znodes")),
    }
    match &parts[..] {
        [] => String::new(),
        [only] => format!(". It {only}"),
        [before @ .., last] => format!(". It {}, and {last}", before.join(", ")),
    }
}

fn lock_of(contender: &str) -> &str {
    path::parent(contender).unwrap_or("/")
}
