//! `Sessions`: the open sessions. The time until a session expires is not replicated: the leader tracks it, and closes
//! an expired session by a txn.

use alloc::collections::{BTreeMap, BTreeSet};
use core::ops::Bound;

use quorate_types::{SessionId, SessionSecret, TenantId};
use xxhash_rust::xxh3::xxh3_128;

use crate::znode::ZnodeId;

/// The replicated part of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Session {
    pub id: SessionId,
    pub timeout_ms: u32,
    pub secret: SessionSecret,
    /// Number of ephemerals.
    pub ephemerals: u32,
    /// [`TenantId::NONE`] if the session belongs to no tenant.
    pub tenant: TenantId,
}

#[derive(Debug)]
struct SessionState {
    timeout_ms: u32,
    secret: SessionSecret,
    ephemerals: BTreeSet<ZnodeId>,
    tenant: TenantId,
    /// Memory of its stored results; 0 without a tenant.
    result_bytes: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Sessions {
    by_id: BTreeMap<SessionId, SessionState>,
    ephemeral_count: usize,
    /// Number of open sessions of each tenant.
    by_tenant: BTreeMap<TenantId, u64>,
    /// Memory of the stored results of each tenant's sessions. Contains only tenants with open sessions.
    result_bytes: BTreeMap<TenantId, u64>,
}

impl Sessions {
    pub(crate) fn open(&mut self, id: SessionId, timeout_ms: u32, secret: SessionSecret, tenant: TenantId) {
        let state = SessionState { timeout_ms, secret, ephemerals: BTreeSet::new(), tenant, result_bytes: 0 };
        let before = self.by_id.insert(id, state);
        assert!(before.is_none(), "the new session {id} exists already");
        self.add_to_tenant(tenant);
    }

    /// Binds a session that has no tenant yet.
    pub(crate) fn bind(&mut self, id: SessionId, tenant: TenantId) {
        let state = self.by_id.get_mut(&id).unwrap_or_else(|| panic!("session {id}, which is bound, does not exist"));
        let before = core::mem::replace(&mut state.tenant, tenant);
        assert!(!before.is_some(), "session {id} is bound to a second tenant");
        self.add_to_tenant(tenant);
    }

    fn add_to_tenant(&mut self, tenant: TenantId) {
        if tenant.is_some() {
            *self.by_tenant.entry(tenant).or_default() += 1;
        }
    }

    /// Number of open sessions of a tenant.
    pub(crate) fn count_of(&self, tenant: TenantId) -> u64 {
        self.by_tenant.get(&tenant).copied().unwrap_or_default()
    }

    /// Notes the memory of a session's stored results, if the session belongs to a tenant.
    pub(crate) fn set_result_bytes(&mut self, id: SessionId, bytes: impl FnOnce() -> usize) {
        if !self.by_tenant.is_empty()
            && let Some(state) = self.by_id.get_mut(&id).filter(|state| state.tenant.is_some())
        {
            let before = core::mem::replace(&mut state.result_bytes, bytes() as u64);
            let sum = self.result_bytes.entry(state.tenant).or_default();
            *sum = *sum - before + state.result_bytes;
        }
    }

    /// Memory of the stored results of a tenant's sessions.
    pub(crate) fn result_bytes_of(&self, tenant: TenantId) -> u64 {
        self.result_bytes.get(&tenant).copied().unwrap_or_default()
    }

    pub(crate) fn close(&mut self, id: SessionId) {
        self.set_result_bytes(id, || 0);
        let state =
            self.by_id.remove(&id).unwrap_or_else(|| panic!("session {id}, which is to be closed, does not exist"));
        let left = state.ephemerals.len();
        assert!(left == 0, "session {id} is closed with {left} ephemerals left");
        if let Some(count) = self.by_tenant.get_mut(&state.tenant) {
            *count -= 1;
            if *count == 0 {
                self.by_tenant.remove(&state.tenant);
                self.result_bytes.remove(&state.tenant);
            }
        }
    }

    pub(crate) fn get(&self, id: SessionId) -> Option<Session> {
        self.by_id.get(&id).map(|state| session_of(id, state))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Session> {
        self.by_id.iter().map(|(id, state)| session_of(*id, state))
    }

    pub(crate) fn iter_after(&self, after: SessionId) -> impl Iterator<Item = Session> {
        self.by_id.range((Bound::Excluded(after), Bound::Unbounded)).map(|(id, state)| session_of(*id, state))
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Number of ephemerals of all sessions.
    pub(crate) fn ephemeral_count(&self) -> usize {
        self.ephemeral_count
    }

    /// In no particular order.
    pub(crate) fn ephemerals(&self, id: SessionId) -> impl Iterator<Item = ZnodeId> {
        self.by_id.get(&id).into_iter().flat_map(|state| state.ephemerals.iter().copied())
    }

    pub(crate) fn add_ephemeral(&mut self, id: SessionId, znode: ZnodeId) {
        let state = self.by_id.get_mut(&id);
        let state = state.unwrap_or_else(|| panic!("session {id}, which creates an ephemeral, does not exist"));
        assert!(state.ephemerals.insert(znode), "session {id} owns the new znode {znode:?} already");
        self.ephemeral_count += 1;
    }

    pub(crate) fn remove_ephemeral(&mut self, id: SessionId, znode: ZnodeId) {
        let state = self.by_id.get_mut(&id);
        let state = state.unwrap_or_else(|| panic!("session {id}, which owned a deleted ephemeral, does not exist"));
        assert!(state.ephemerals.remove(&znode), "session {id} does not own its ephemeral {znode:?}");
        self.ephemeral_count -= 1;
    }
}

fn session_of(id: SessionId, state: &SessionState) -> Session {
    let ephemerals = state.ephemerals.len() as u32;
    Session { id, timeout_ms: state.timeout_ms, secret: state.secret, ephemerals, tenant: state.tenant }
}

/// The digest term of a session. Its ephemerals have terms of their own.
pub(crate) fn digest_term(id: SessionId, timeout_ms: u32, secret: SessionSecret, tenant: TenantId) -> u128 {
    let mut bytes = [0; 8 + 4 + 16 + 8];
    bytes[..8].copy_from_slice(&id.0.to_le_bytes());
    bytes[8..12].copy_from_slice(&timeout_ms.to_le_bytes());
    bytes[12..28].copy_from_slice(&secret.0);
    bytes[28..].copy_from_slice(&tenant.0.0.to_le_bytes());
    // Servers of earlier releases, which know no tenants, compute the same term for a session without a tenant.
    xxh3_128(if tenant.is_some() { &bytes } else { &bytes[..28] })
}
