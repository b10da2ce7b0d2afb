//! Applies txns to the state.
//!
//! Applying makes no decisions. [`Tree::apply`] panics if a txn does not fit the state: either the leader's decision
//! was wrong, or this server's history differs from the leader's. The txn that closes a session may omit its
//! ephemerals: the tree finds them, and deletes them in the order of their paths.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::txn::RequestFingerprint;
use quorate_types::{
    Acl, AclChange, BeforeImage, Change, ChangeKind, NodeKind, OverwrittenStat, SessionId, SessionSecret, Stat,
    TenantId, Txn, TxnBody, TxnOp, Zxid, path,
};

use crate::digest::Digest;
use crate::sessions::Session;
use crate::stored_results::{ClientKey, StoredResult};
use crate::znode::{NewZnode, Znode, ZnodeId};
use crate::{Tree, reserved, sessions, znode};

/// The txn of a change, and the position of the change in the txn.
#[derive(Clone, Copy)]
pub(crate) struct Context {
    pub(crate) zxid: Zxid,
    pub(crate) time_ms: i64,
    /// Number of earlier changes of the txn.
    pub(crate) index: u32,
}

impl Tree {
    /// Applies a committed txn, and returns its changes for watches.
    ///
    /// # Panics
    /// If the txn does not fit the state.
    pub fn apply(&mut self, zxid: Zxid, txn: &Txn) -> Vec<Change> {
        self.advance(zxid);
        self.last_time_ms = txn.time_ms;
        let context = Context { zxid, time_ms: txn.time_ms, index: 0 };
        let mut changes = Vec::new();
        match &txn.body {
            TxnBody::Ops { kind: _, ops } => {
                changes.reserve_exact(ops.len());
                for op in ops {
                    let index = changes.len() as u32;
                    changes.extend(self.apply_op(Context { index, ..context }, op));
                }
                set_previous_acls(&mut changes, &self.acl_changes);
            }
            TxnBody::OpenSession { id, timeout_ms, secret, tenant } => {
                self.open_session(*id, *timeout_ms, *secret, *tenant)
            }
            TxnBody::BindSession { id, timeout_ms: _, tenant } => self.bind_session(*id, *tenant),
            TxnBody::CloseSession { id, deleted } => {
                self.close_session(context, *id, &mut changes);
                let listed = deleted.as_ref().map_or(changes.len(), Vec::len);
                let owned = changes.len();
                assert!(listed == owned, "the txn that closes session {id} lists {listed} of its {owned} ephemerals");
            }
            TxnBody::Restore(step) => self.apply_restore(zxid, step),
            TxnBody::RestoreTenant(part) => self.apply_tenant_restore(context, part),
            TxnBody::SetTimelineId(id) => self.set_timeline_id(zxid, *id),
            TxnBody::Takeover(step) => self.apply_takeover(zxid, step, &mut changes),
        }
        if let Some(fingerprint) = &txn.request {
            self.store_result(zxid, txn, fingerprint);
        }
        changes
    }

    /// The ACLs that the last txn has replaced, in order.
    #[must_use]
    pub fn acl_changes(&self) -> &[AclChange] {
        &self.acl_changes
    }

    fn apply_op(&mut self, context: Context, op: &TxnOp) -> Option<Change> {
        match op {
            TxnOp::Create { path, data, acl, kind, parent_creations, parent_acl: _, copied_creations } => {
                let create = |tree: &mut Tree| {
                    let Some(creations) = *copied_creations else {
                        return tree.create(context, path, data.as_ref(), acl, *kind, *parent_creations);
                    };
                    let parent = path::parent(path).expect("no txn creates the root");
                    let overwritten = OverwrittenStat::of_parent(tree.raise_creations(parent, parent_creations - 1));
                    let change = tree.create(context, path, data.as_ref(), acl, *kind, *parent_creations);
                    tree.raise_creations(path, creations.into());
                    Change { before_image: Some(BeforeImage { kind: *kind, overwritten }), ..change }
                };
                let is_copy = self.takeover.as_ref().is_some_and(|takeover| !takeover.phase.decides());
                Some(if is_copy { self.hide_from_zookeeper(create) } else { create(self) })
            }
            TxnOp::Delete { path, stat: _, acl: _, parent_acl: _ } => {
                let id = self.lookup(path).unwrap_or_else(|| panic!("the txn deletes {path}, which does not exist"));
                Some(self.delete(context, id, path))
            }
            TxnOp::SetData { path, data, stat, acl: _ } => {
                Some(self.set_data(context, path, data.as_ref(), stat.version))
            }
            TxnOp::SetAcl { path, acl, stat } => {
                self.set_acl(context, path, acl, stat.aversion);
                None
            }
            TxnOp::Check => None,
        }
    }

    pub(crate) fn create(
        &mut self,
        Context { zxid, time_ms, index }: Context,
        path: &str,
        data: Option<&Bytes>,
        acl: &Acl,
        kind: NodeKind,
        parent_creations: u64,
    ) -> Change {
        let parent_path = path::parent(path).expect("no txn creates the root");
        let name = path::name(path);
        let parent = self.lookup(parent_path).unwrap_or_else(|| panic!("the parent of the new {path} does not exist"));
        let before = &self.slab[parent];
        let creations = before.creations() + 1;
        assert!(
            creations == parent_creations,
            "{path} is child number {creations} created under its parent, but number {parent_creations} in the txn"
        );
        assert!(!before.kind().owner().is_some(), "the parent of the new {path} is ephemeral");
        let overwritten = OverwrittenStat::of_parent(before.stat());

        let acl_id = self.acls.acquire(acl);
        let data_slice = data.map(|data| &data[..]);
        let last_view = self.views.last_view();
        let new = NewZnode { parent, name, data: data_slice, kind, acl: acl_id, zxid, time_ms, last_view };
        let id = self.slab.insert(Znode::new(&new, &self.values));
        self.index.insert(&self.slab, id);
        self.update_stat(parent, parent_path, |tree| {
            tree.link(parent, id);
            tree.slab[parent].set_creations_and_pzxid(creations, zxid);
        });
        self.deadlines.update(parent, &self.slab[parent]);
        self.begin_lifetime(id, path);
        self.count_overhead(id, path, 1);
        if let NodeKind::Ephemeral(session) = kind {
            self.add_ephemeral(session, id);
        }
        self.add_usage(id, path);
        self.update_quota(path);
        self.update_tenants(path, data_slice.unwrap_or_default());
        self.update_digest(id, path, Digest::add);
        Change {
            kind: ChangeKind::Created,
            zxid,
            index,
            path: String::from(path),
            stat: self.slab[id].stat(),
            data: self.slab[id].shared_data().or_else(|| data.cloned()),
            previous_data: None,
            previous_acl: Acl::OPEN,
            acl: acl.clone(),
            parent_acl: self.acl_of(parent).clone(),
            before_image: Some(BeforeImage { kind, overwritten }),
        }
    }

    /// Counts children as created and deleted, until the znode has had this many. Returns its stat before that.
    fn raise_creations(&mut self, path: &str, creations: u64) -> Stat {
        let id = self.lookup(path).unwrap_or_else(|| panic!("the txn counts children of {path}, which does not exist"));
        let before = self.slab[id].stat();
        let creations = creations.max(self.slab[id].creations());
        self.update_stat(id, path, |tree| tree.slab[id].set_creations_and_pzxid(creations, before.pzxid));
        self.deadlines.update(id, &self.slab[id]);
        before
    }

    pub(crate) fn delete(&mut self, Context { zxid, index, .. }: Context, id: ZnodeId, path: &str) -> Change {
        assert!(!reserved::contains(path), "the txn deletes {path}, which is reserved");
        let parent_path = path::parent(path).unwrap_or("/");
        let children = self.slab[id].num_children();
        assert!(children == 0, "the txn deletes {path}, which has {children} children");
        let stat = self.slab[id].stat();
        let acl = self.acl_of(id).clone();

        self.update_digest(id, path, Digest::subtract);
        self.subtract_usage(id, path);
        self.save_version(id);
        self.count_overhead(id, path, -1);
        self.deadlines.remove(id);
        if let NodeKind::Ephemeral(session) = self.slab[id].kind() {
            self.sessions.remove_ephemeral(session, id);
            self.acls.count_ephemeral(self.slab[id].acl, -1);
        }
        let parent = self.slab[id].parent;
        let overwritten = OverwrittenStat::of_parent(self.slab[parent].stat());
        let before_image = BeforeImage { kind: self.slab[id].kind(), overwritten };
        self.update_stat(parent, parent_path, |tree| {
            tree.unlink(parent, id);
            let creations = tree.slab[parent].creations();
            tree.slab[parent].set_creations_and_pzxid(creations, zxid);
        });
        self.deadlines.update(parent, &self.slab[parent]);
        self.index.remove(&self.slab, id);
        let znode = self.slab.remove(id);
        self.acls.release(znode.acl);
        self.update_quota(path);
        self.update_tenants(path, znode.bytes());
        Change {
            kind: ChangeKind::Deleted,
            zxid,
            index,
            path: String::from(path),
            stat,
            data: None,
            previous_data: znode.into_data(),
            previous_acl: Acl::OPEN,
            acl,
            parent_acl: self.acl_of(parent).clone(),
            before_image: Some(before_image),
        }
    }

    pub(crate) fn set_data(&mut self, context: Context, path: &str, data: Option<&Bytes>, decided: i32) -> Change {
        let Context { zxid, time_ms, index } = context;
        let id = self.lookup(path).unwrap_or_else(|| panic!("the txn sets the data of {path}, which does not exist"));
        let version = reserved::next_data_version(path, self.slab[id].version);
        assert!(version == decided, "the new data version of {path} is {version}, but {decided} in the txn");
        self.save_version(id);
        self.update_digest(id, path, Digest::subtract);
        self.subtract_usage(id, path);
        let znode = &mut self.slab[id];
        let before_image = BeforeImage { kind: znode.kind(), overwritten: OverwrittenStat::of_znode(znode.stat()) };
        let previous_data = znode.replace_data(data.map(|data| &data[..]), &self.values);
        znode.version = version;
        znode.mzxid = zxid;
        znode.mtime_ms = time_ms;
        let stat = znode.stat();
        self.add_usage(id, path);
        self.update_quota(path);
        self.update_tenants(path, data.map_or(&[][..], |data| &data[..]));
        self.update_digest(id, path, Digest::add);
        if matches!(self.slab[id].kind(), NodeKind::Ttl { .. }) {
            self.deadlines.update(id, &self.slab[id]);
        }
        Change {
            kind: ChangeKind::DataChanged,
            zxid,
            index,
            path: String::from(path),
            stat,
            data: self.slab[id].shared_data().or_else(|| data.cloned()),
            previous_data,
            previous_acl: Acl::OPEN,
            acl: self.acl_of(id).clone(),
            // Not used: a data change does not change the parent's children.
            parent_acl: self.acl_of(id).clone(),
            before_image: Some(before_image),
        }
    }

    pub(crate) fn set_acl(&mut self, context: Context, path: &str, acl: &Acl, decided: i32) {
        let id = self.lookup(path).unwrap_or_else(|| panic!("the txn sets the ACL of {path}, which does not exist"));
        let aversion = znode::next_version(self.slab[id].aversion);
        assert!(aversion == decided, "the new ACL version of {path} is {aversion}, but {decided} in the txn");
        self.acl_changes.push(AclChange {
            path: path.into(),
            before: self.acl_of(id).clone(),
            after: acl.clone(),
            aversion_before: self.slab[id].aversion,
            index: context.index,
        });
        self.update_stat(id, path, |tree| {
            tree.replace_acl(id, path, acl);
            tree.slab[id].aversion = aversion;
        });
    }

    pub(crate) fn open_session(&mut self, id: SessionId, timeout_ms: u32, secret: SessionSecret, tenant: TenantId) {
        self.sessions.open(id, timeout_ms, secret, tenant);
        self.digest.add(sessions::digest_term(id, timeout_ms, secret, tenant));
    }

    fn bind_session(&mut self, id: SessionId, tenant: TenantId) {
        let session = self.session(id).unwrap_or_else(|| panic!("session {id}, which is bound, does not exist"));
        let Session { timeout_ms, secret, .. } = session;
        self.digest.subtract(sessions::digest_term(id, timeout_ms, secret, TenantId::NONE));
        self.sessions.bind(id, tenant);
        self.sessions.set_result_bytes(id, || self.results.bytes_of(ClientKey::of_session(id)));
        self.digest.add(sessions::digest_term(id, timeout_ms, secret, tenant));
    }

    /// Closes a session of a restored state before that state is used. Watches do not report the deleted ephemerals.
    pub(crate) fn close_restored_session(&mut self, zxid: Zxid, time_ms: i64, session: SessionId) {
        self.close_session(Context { zxid, time_ms, index: 0 }, session, &mut Vec::new());
    }

    /// Deletes the ephemerals in the order of their paths, because the ids of znodes differ between servers.
    pub(crate) fn close_session(&mut self, context: Context, session: SessionId, changes: &mut Vec<Change>) {
        let mut owned: Vec<_> = self.sessions.ephemerals(session).map(|id| (self.path_of(id), id)).collect();
        owned.sort_unstable();
        changes.reserve_exact(owned.len());
        for (path, id) in owned {
            let index = changes.len() as u32;
            changes.push(self.delete(Context { index, ..context }, id, &path));
        }
        let Session { id, timeout_ms, secret, tenant, ephemerals: _ } =
            self.sessions.get(session).unwrap_or_else(|| panic!("the closed session {session} does not exist"));
        self.digest.subtract(sessions::digest_term(id, timeout_ms, secret, tenant));
        self.sessions.close(session);
        self.results.close_session(&mut self.digest, session);
    }

    fn store_result(&mut self, zxid: Zxid, txn: &Txn, fingerprint: &RequestFingerprint) {
        // The results of a session's requests are deleted with the session.
        if txn.session.is_some() && self.sessions.get(txn.session).is_none() {
            return;
        }
        let reply = crate::reply::encode(&crate::reply(zxid, txn));
        let result = StoredResult {
            sequence: fingerprint.id.sequence,
            zxid,
            operation: fingerprint.operation,
            reply: reply.into_boxed_slice(),
        };
        let key = ClientKey::new(txn.session, fingerprint);
        self.results.store(&mut self.digest, key, fingerprint, result, txn.time_ms);
        self.sessions.set_result_bytes(txn.session, || self.results.bytes_of(key));
    }
}

/// A txn that opens a znode and replaces its secret has never shown that secret to the new readers.
fn set_previous_acls(changes: &mut [Change], acl_changes: &[AclChange]) {
    if acl_changes.is_empty() {
        return;
    }
    let mut acl_changes = acl_changes.iter().peekable();
    let mut guards: BTreeMap<&str, &Acl> = BTreeMap::new();
    for change in changes {
        while let Some(earlier) = acl_changes.next_if(|acl_change| acl_change.index <= change.index) {
            guards.entry(&earlier.path).or_insert(&earlier.before);
        }
        if let Some(guard) = guards.remove(change.path.as_str()) {
            change.previous_acl = guard.clone();
        }
    }
}
