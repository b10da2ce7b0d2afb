//! Preparation of opening and closing sessions.

use alloc::string::String;
use alloc::vec::Vec;

use quorate_types::limits::SESSION_TIMEOUT_MS_MIN;
use quorate_types::txn::Deleted;
use quorate_types::{Error, NodeKind, SessionId, SessionSecret, TxnBody, path, zookeeper};

use super::overlay::ZnodeState;
use super::preparation::Preparation;

/// Maximum encoded length of the list of a closed session's ephemerals. A txn omits a longer list. A watch history that
/// is rebuilt from the log then begins after that txn.
const DELETED_BYTES_MAX: usize = 1024 * 1024;

impl Preparation<'_> {
    pub(super) fn open_session(
        &mut self,
        id: SessionId,
        timeout_ms: u32,
        secret: SessionSecret,
    ) -> Result<TxnBody, Error> {
        assert!(id.is_some(), "a session is opened without an id");
        assert!(!self.overlay.session_exists(self.tree, id), "the new session {id} exists already");
        let timeout_ms = timeout_ms.clamp(SESSION_TIMEOUT_MS_MIN, self.policy.limits.session_timeout_ms);
        let is_derived = secret == SessionSecret::AS_IN_ZOOKEEPER && self.tree.takeover.is_some();
        let secret = if is_derived { zookeeper::password(id) } else { secret };
        let tenant = self.tenant_for_session()?;
        self.overlay.open_session(self.zxid, id, tenant);
        Ok(TxnBody::OpenSession { id, timeout_ms, secret, tenant })
    }

    /// Deletes the session's ephemerals, including pending ones. Later requests see the session as expired.
    pub(super) fn close_session(&mut self) -> TxnBody {
        let id = self.session;
        let mut paths = self.tree.ephemerals(id);
        paths.extend(self.overlay.created_by(id).map(String::from));
        paths.sort_unstable();
        paths.dedup();
        self.overlay.reserve(paths.len());
        let mut deleted = Some(Vec::new());
        let mut bytes = 0;
        let mut count = 0;
        // Siblings are usually adjacent, so their parent is updated once for all of them.
        let mut parent: Option<(String, ZnodeState)> = None;
        for path in paths {
            let Some(state) = self.znode(&path).filter(|state| state.kind == NodeKind::Ephemeral(id)) else { continue };
            let parent_path = path::parent(&path).expect("the root is not ephemeral");
            if parent.as_ref().is_none_or(|(path, _)| path != parent_path) {
                self.set_parent(parent.take());
            }
            let (_, parent) = parent.get_or_insert_with(|| {
                let state = self.znode(parent_path).expect("the parent of an existing znode exists");
                (String::from(parent_path), state)
            });
            let removed: Deleted = self.remove_from_parent(&path, state, parent);
            count += 1;
            bytes += removed.encoded_len();
            if bytes > DELETED_BYTES_MAX {
                deleted = None;
            }
            if let Some(deleted) = &mut deleted {
                deleted.push(removed);
            }
        }
        self.set_parent(parent);
        self.overlay.remove_ephemerals(self.zxid, self.tree, id, count);
        self.overlay.close_session(self.zxid, self.tree, id);
        TxnBody::CloseSession { id, deleted }
    }

    fn set_parent(&mut self, znode: Option<(String, ZnodeState)>) {
        if let Some((path, state)) = znode {
            self.set(&path, Some(state));
        }
    }
}
