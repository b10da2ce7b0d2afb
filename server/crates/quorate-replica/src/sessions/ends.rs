//! `Ends`: the reports of sessions that end, for operators.
//!
//! The leader notes the cause when it proposes the end. The report is made when that txn is applied, so a proposal that
//! is lost with its leader reports nothing. The other servers report, without a cause, the sessions that had
//! ephemerals: then operators still learn who held a lock after that leader has restarted.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use quorate_tree::{LockRole, TenantRecord, Tenants, Tree};
use quorate_types::limits::LISTED_EPHEMERALS_MAX;
use quorate_types::takeover::FollowedChange;
use quorate_types::{SessionId, TakeoverStep, TenantId, TenantName, TenantState, Txn, TxnBody, Zxid, path, semaphore};

use super::directory::Directory;
use crate::context::Context;
use crate::decision::{Decision, EndCause, EndedSession, Ephemeral};

/// Maximum number of ephemerals that a report names.
const NAMED_MAX: usize = 8;

/// Maximum number of contenders that are compared to find the locks that one session held: some 50 µs of work.
const COMPARED_MAX: usize = 1_000;

/// Maximum number of sessions that are reported when a backup replaces the whole state.
const RESTORED_MAX: usize = 1_000;

#[derive(Debug, Default)]
pub(super) struct Ends {
    /// The open sessions whose end this server has proposed, with the zxid of the last such proposal.
    proposed: BTreeMap<SessionId, (Zxid, EndCause)>,
    tenants: TenantIndex,
}

impl Ends {
    pub(super) fn on_proposed(&mut self, id: SessionId, zxid: Zxid, cause: EndCause) {
        debug_assert_ne!(cause, EndCause::Unknown, "the server that proposes the end of {id} knows why");
        self.proposed.insert(id, (zxid, cause));
    }

    /// `of_client` is the cause as far as the session's client shows it.
    pub(super) fn on_expiry_proposed(&mut self, id: SessionId, zxid: Zxid, of_client: EndCause, tree: &Tree) {
        let tenant = tree.session(id).and_then(|session| self.tenants.find(session.tenant, tree));
        let cause = match tenant.map(|record| record.state) {
            // Another tenant may have its name by now.
            None if tree.session(id).is_some_and(|session| session.tenant.is_some()) => EndCause::TenantDeleted,
            None | Some(TenantState::Active) => of_client,
            Some(TenantState::Suspended) => EndCause::TenantSuspended,
            Some(TenantState::Deleting | TenantState::Deleted) => EndCause::TenantDeleted,
        };
        self.on_proposed(id, zxid, cause);
    }

    pub(super) fn on_state_loaded(&mut self) {
        self.proposed.clear();
    }

    /// Reports the sessions that a txn ends. Call it before the txn is applied.
    pub(super) fn report(&mut self, zxid: Zxid, txn: &Txn, directory: &Directory, cx: &mut Context) {
        for (id, cause) in self.ended_by(zxid, txn, cx) {
            let Some(session) = cx.tree.session(id) else { continue };
            if cause == EndCause::Unknown && session.ephemerals == 0 {
                continue;
            }
            let tenant = self.tenants.find(session.tenant, &cx.tree);
            let ended = EndedSession {
                id,
                zxid,
                time_ms: txn.time_ms,
                cause,
                timeout_ms: session.timeout_ms,
                tenant: tenant.map(|record| (record.id, record.name.clone())),
                client: directory.client(id),
                ephemeral_count: session.ephemerals,
                ephemerals: named_ephemerals(id, &cx.tree),
            };
            cx.effects.decisions.push(Decision::SessionEnded(Box::new(ended)));
        }
    }

    fn ended_by(&mut self, zxid: Zxid, txn: &Txn, cx: &Context) -> Vec<(SessionId, EndCause)> {
        let if_leading = |cause| if cx.agreement.is_established_leader() { cause } else { EndCause::Unknown };
        match &txn.body {
            TxnBody::CloseSession { id, .. } => {
                let cause = match self.proposed.remove(id) {
                    Some((proposed, cause)) if proposed == zxid => cause,
                    _ => EndCause::Unknown,
                };
                vec![(*id, cause)]
            }
            TxnBody::Takeover(TakeoverStep::Follow(followed)) => match followed.change {
                FollowedChange::CloseSession(id) => vec![(id, if_leading(EndCause::EndedByZookeeper))],
                _ => Vec::new(),
            },
            _ if txn.replaces_state() => {
                let holders = cx.tree.sessions().filter(|session| session.ephemerals > 0).take(RESTORED_MAX);
                holders.map(|session| (session.id, if_leading(EndCause::BackupRestored))).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// Finds tenants by their ids, which the registry cannot.
#[derive(Debug, Default)]
struct TenantIndex {
    /// The registry from which `names` was made.
    registry: Arc<Tenants>,
    names: BTreeMap<TenantId, TenantName>,
}

impl TenantIndex {
    fn find<'a>(&mut self, id: TenantId, tree: &'a Tree) -> Option<&'a TenantRecord> {
        if !id.is_some() {
            return None;
        }
        if !Arc::ptr_eq(&self.registry, tree.tenants()) {
            self.registry = Arc::clone(tree.tenants());
            self.names = self.registry.iter().map(|record| (record.id, record.name.clone())).collect();
        }
        tree.tenants().get(self.names.get(&id)?)
    }
}

fn named_ephemerals(id: SessionId, tree: &Tree) -> Vec<Ephemeral> {
    let mut compared_max = COMPARED_MAX;
    let describe = |path: String| Ephemeral {
        role: tree.lock_role(&path, &mut compared_max),
        is_in_tenant: tree.tenants().owner_of(&path).is_some(),
        path,
    };
    let mut ephemerals: Vec<Ephemeral> =
        tree.some_ephemerals(id, LISTED_EPHEMERALS_MAX).into_iter().map(describe).collect();
    mark_semaphores(&mut ephemerals, tree);
    ephemerals.sort_by_key(|ephemeral| match ephemeral.role {
        Some(LockRole::Holder | LockRole::PermitHolder) => 0,
        Some(LockRole::Undetermined) => 1,
        None => 2,
        Some(LockRole::Waiter | LockRole::PermitWaiter) => 3,
    });
    ephemerals.truncate(NAMED_MAX);
    ephemerals.shrink_to_fit();
    ephemerals
}

/// A contender for the inner lock of a semaphore only waits for a permit. If it is the first, it has a lease already.
fn mark_semaphores(ephemerals: &mut [Ephemeral], tree: &Tree) {
    let mut awaited: Vec<(String, LockRole)> = Vec::new();
    for Ephemeral { path, role, .. } in ephemerals.iter_mut() {
        let lock = path::parent(path).unwrap_or("/");
        let inner_of = || semaphore::of_inner_lock(lock).filter(|semaphore| tree.has_leases(semaphore));
        if let Some(in_queue) = *role
            && let Some(semaphore) = semaphore::of_kazoo_lock(lock).or_else(inner_of)
        {
            awaited.push((semaphore.into(), in_queue));
            *role = Some(LockRole::PermitWaiter);
        } else if semaphore::of_lease(path).is_some() {
            *role = Some(LockRole::PermitHolder);
        }
    }
    for (semaphore, in_queue) in awaited {
        let is_lease = |ephemeral: &&mut Ephemeral| semaphore::of_lease(&ephemeral.path) == Some(&semaphore);
        if let (LockRole::Holder, Some(last_lease)) = (in_queue, ephemerals.iter_mut().rfind(is_lease)) {
            last_lease.role = Some(LockRole::PermitWaiter);
        }
        let is_shared_lock = |ephemeral: &&mut Ephemeral| {
            ephemeral.role == Some(LockRole::Holder) && path::parent(&ephemeral.path) == Some(&semaphore)
        };
        if let Some(shared_lock) = ephemerals.iter_mut().find(is_shared_lock) {
            shared_lock.role = Some(LockRole::Waiter);
        }
    }
}
