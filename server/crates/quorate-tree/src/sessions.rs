//! `Sessions`: the open sessions. The time until a session expires is not replicated: the leader tracks it, and closes
//! an expired session by a txn.

use alloc::collections::{BTreeMap, BTreeSet};

use quorate_types::{SessionId, SessionSecret, TenantId};
use xxhash_rust::xxh3::xxh3_128;

use crate::paged_map::PagedMap;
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

#[derive(Clone, Debug)]
pub(crate) struct SessionState {
    pub(crate) session: Session,
    /// Memory of its stored results; 0 without a tenant.
    result_bytes: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Sessions {
    by_id: PagedMap<SessionId, SessionState>,
    /// Not in `by_id`, whose pages are copied.
    ephemerals: BTreeMap<SessionId, BTreeSet<ZnodeId>>,
    ephemeral_count: usize,
    /// Number of open sessions of each tenant.
    by_tenant: BTreeMap<TenantId, u64>,
    /// Memory of the stored results of each tenant's sessions. Contains only tenants with open sessions.
    result_bytes: BTreeMap<TenantId, u64>,
}

impl Sessions {
    pub(crate) fn open(&mut self, id: SessionId, timeout_ms: u32, secret: SessionSecret, tenant: TenantId) {
        assert!(self.get(id).is_none(), "the new session {id} exists already");
        let session = Session { id, timeout_ms, secret, ephemerals: 0, tenant };
        self.by_id.get_or_insert_with(id, || SessionState { session, result_bytes: 0 });
        self.add_to_tenant(tenant);
    }

    /// Binds a session that has no tenant yet.
    pub(crate) fn bind(&mut self, id: SessionId, tenant: TenantId) {
        let state = self.by_id.get_mut(&id).unwrap_or_else(|| panic!("session {id}, which is bound, does not exist"));
        let before = core::mem::replace(&mut state.session.tenant, tenant);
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
            && let Some(state) = self.by_id.get_mut(&id).filter(|state| state.session.tenant.is_some())
        {
            let before = core::mem::replace(&mut state.result_bytes, bytes() as u64);
            let sum = self.result_bytes.entry(state.session.tenant).or_default();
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
        let left = self.ephemerals.remove(&id).map_or(0, |ephemerals| ephemerals.len());
        assert!(left == 0, "session {id} is closed with {left} ephemerals left");
        if let Some(count) = self.by_tenant.get_mut(&state.session.tenant) {
            *count -= 1;
            if *count == 0 {
                self.by_tenant.remove(&state.session.tenant);
                self.result_bytes.remove(&state.session.tenant);
            }
        }
    }

    pub(crate) fn get(&self, id: SessionId) -> Option<Session> {
        self.by_id.get(&id).map(|state| state.session)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Session> {
        self.by_id.iter().map(|(_, state)| state.session)
    }

    pub(crate) fn iter_after(&self, after: SessionId) -> impl Iterator<Item = Session> {
        self.by_id.iter_from(after).skip_while(move |(id, _)| **id == after).map(|(_, state)| state.session)
    }

    pub(crate) fn share(&self) -> PagedMap<SessionId, SessionState> {
        self.by_id.clone()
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
        self.ephemerals.get(&id).into_iter().flatten().copied()
    }

    pub(crate) fn add_ephemeral(&mut self, id: SessionId, znode: ZnodeId) {
        let state = self.by_id.get_mut(&id);
        let state = state.unwrap_or_else(|| panic!("session {id}, which creates an ephemeral, does not exist"));
        state.session.ephemerals += 1;
        let is_new = self.ephemerals.entry(id).or_default().insert(znode);
        assert!(is_new, "session {id} owns the new znode {znode:?} already");
        self.ephemeral_count += 1;
    }

    pub(crate) fn remove_ephemeral(&mut self, id: SessionId, znode: ZnodeId) {
        let state = self.by_id.get_mut(&id);
        let state = state.unwrap_or_else(|| panic!("session {id}, which owned a deleted ephemeral, does not exist"));
        let was_owned = self.ephemerals.get_mut(&id).is_some_and(|ephemerals| ephemerals.remove(&znode));
        assert!(was_owned, "session {id} does not own its ephemeral {znode:?}");
        state.session.ephemerals -= 1;
        self.ephemeral_count -= 1;
    }
}

/// The digest term of a session. Its ephemerals have terms of their own.
pub(crate) fn digest_term(id: SessionId, timeout_ms: u32, secret: SessionSecret, tenant: TenantId) -> u128 {
    let mut bytes = [0; 8 + 4 + 16 + 8];
    bytes[..8].copy_from_slice(&id.0.to_le_bytes());
    bytes[8..12].copy_from_slice(&timeout_ms.to_le_bytes());
    bytes[12..28].copy_from_slice(&secret.0);
    bytes[28..].copy_from_slice(&tenant.0.0.to_le_bytes());
    // Stored digests have the shorter term for a session without a tenant.
    xxh3_128(if tenant.is_some() { &bytes } else { &bytes[..28] })
}
