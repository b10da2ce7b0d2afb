//! Explains access by trying it. Each action passes the checks of a real request, and a write is prepared on an overlay
//! that is then dropped. So an explanation cannot differ from the answer, nor reveal more than that would.

use alloc::format;
use alloc::vec::Vec;

use quorate_types::txn::RequestKind;
use quorate_types::{
    Acl, Caller, Code, CreateMode, Error, ExplanationQuery, LocalOp, Path, Permit, Perms, Precondition, ReadOp,
    SessionId, Verdict, WriteOp, path,
};

use super::Pending;
use super::overlay::Overlay;
use super::preparation::Preparation;
use crate::scope_check::usable_permissions;
use crate::{Tree, acl, check_scope};

impl Pending {
    /// Returns what would happen to each action in the applied state.
    ///
    /// # Errors
    /// If `asker` asks about another caller, and may not read the ACLs that decide.
    pub fn explain(&self, tree: &Tree, query: &ExplanationQuery, asker: &Caller) -> Result<Vec<Verdict>, Error> {
        let caller = query.other.as_deref().unwrap_or(asker);
        let at = query.path.as_str();
        let nearest =
            core::iter::successors(Some(at), |path| path::parent(path)).find(|path| tree.lookup(path).is_some());
        let nearest = nearest.expect("the root is never missing");
        let parent = match path::parent(at) {
            Some(parent) if nearest == at && !tree.tenants().is_root(at) => parent,
            _ => nearest,
        };
        if query.other.is_some() {
            tree.check_tenant(at, asker)?;
            for deciding in [nearest, parent].into_iter().filter_map(|path| Path::new(path).ok()) {
                try_read(tree, ReadOp::GetAcl { path: deciding }, asker)?;
            }
        }
        let verdict = |action, needed, deciding: &str, tried: Result<(), Error>| {
            let (_, mut entries) = acl::granted_permissions(&tree.acl(deciding).unwrap_or_default(), caller);
            entries.retain(|entry| entry.perms.intersects(needed));
            Verdict { action, outcome: tried.map(|()| Permit { path: deciding.into(), entries }) }
        };
        let path = || query.path.clone();
        let precondition = Precondition::None;
        let write = |op| self.try_write(tree, &op, caller);
        let create =
            |path, mode| write(WriteOp::Create { path, data: None, acl: Acl::default_entries(), mode, parents: true });
        let create_child = || match Path::new_sequential_prefix(format!("{}/", at.trim_end_matches('/'))) {
            Ok(prefix) => create(prefix, CreateMode::PersistentSequential),
            Err(_) => Err(Error::new(Code::InvalidPath, "the path is too long for a child")),
        };
        // Only a caller that gets as far as the ACL may learn whether the znode exists.
        let gets_to_acl = tree.is_visible(at, caller) && usable_permissions(caller).intersects(Perms::CREATE);
        let created =
            if nearest == at && gets_to_acl { create_child() } else { create(path(), CreateMode::Persistent) };
        let set_data = WriteOp::SetData { path: path(), data: None, precondition, create: None };
        let set_acl = WriteOp::SetAcl { path: path(), acl: Acl::OPEN.entries(), precondition };
        Ok(Vec::from([
            verdict("read", Perms::READ, at, try_read(tree, ReadOp::Get { path: path() }, caller)),
            verdict("write", Perms::WRITE, at, write(set_data)),
            verdict("create", Perms::CREATE, nearest, created),
            verdict("delete", Perms::DELETE, parent, write(WriteOp::Delete { path: path(), precondition })),
            verdict("admin", Perms::ADMIN, at, write(set_acl)),
        ]))
    }

    fn try_write(&self, tree: &Tree, op: &WriteOp, caller: &Caller) -> Result<(), Error> {
        check_scope(&op.clone().into(), caller)?;
        let overlay = &mut Overlay::new(tree.hash_seed);
        let session = SessionId::NONE;
        let policy = self.policy;
        let zxid = tree.applied();
        let time_ms = tree.last_time_ms();
        let ops = Default::default();
        Preparation { overlay, tree, caller, session, zxid, time_ms, policy, ops, quota_visits: 0 }
            .write(op, RequestKind::Single)
    }
}

fn try_read(tree: &Tree, op: ReadOp, caller: &Caller) -> Result<(), Error> {
    check_scope(&LocalOp::Read { op: op.clone(), watch: false }.into(), caller)?;
    tree.read(&op, caller, SessionId::NONE).map(drop)
}
