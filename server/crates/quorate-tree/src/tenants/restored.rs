//! The registry after a restore. A backup undoes no revocation, suspension or deletion, so the present registry stays.
//! Tenants that only the backup has are suspended, because an operator may have deleted them for a reason.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::tenant::TENANTS;
use quorate_types::{Acl, NodeKind, TenantState, path};

use super::{REVOCATION, RecordData, revocation_name};
use crate::apply::Context;
use crate::{Tree, reserved};

/// A znode of the registry.
pub(super) struct Entry {
    pub(super) path: String,
    pub(super) data: Option<Bytes>,
    acl: Acl,
    kind: NodeKind,
}

impl Entry {
    fn is_revocation(&self) -> bool {
        path::name(&self.path).starts_with(REVOCATION)
    }

    /// Identifies this entry among those of the present registry and of the backup. For a revocation, the path is not
    /// enough: different revocations can have the same path.
    fn key(&self) -> (&str, Option<&[u8]>) {
        (self.path.as_str(), if self.is_revocation() { self.data.as_deref() } else { None })
    }

    /// Changes the state of a tenant, if this is its record and it has the state `from`.
    fn replace_state(&mut self, from: TenantState, to: TenantState) {
        let record = self.data.as_ref().and_then(|data| RecordData::parse(data));
        if let Some(record) = record.filter(|record| record.state == from) {
            self.data = Some(RecordData { state: to, ..record }.to_bytes());
        }
    }
}

impl Tree {
    /// Replaces the registry in this restored state. `replaced` is the state before the restore.
    pub(crate) fn keep_registry(&mut self, replaced: &Tree, context: Context) {
        let mut present = replaced.registry();
        let mut restored = self.registry();
        if present.is_empty() && self.tenants.is_empty() {
            return;
        }
        for entry in restored.iter().rev() {
            let id = self.lookup(&entry.path).expect("the znode was just listed");
            self.delete(context, id, &entry.path);
        }
        for entry in &mut present {
            // The znodes of a deleted tenant have returned with the backup.
            if self.lookup(&path::join(TENANTS, path::name(&entry.path))).is_some() {
                entry.replace_state(TenantState::Deleted, TenantState::Deleting);
            }
        }
        let known: BTreeSet<_> = present.iter().map(Entry::key).collect();
        restored.retain(|entry| !known.contains(&entry.key()));
        for entry in &mut restored {
            entry.replace_state(TenantState::Active, TenantState::Suspended);
        }
        let mut entries: Vec<&Entry> = present.iter().chain(&restored).collect();
        // Parents first.
        entries.sort_by(|a, b| a.path.cmp(&b.path));
        for entry in entries {
            self.restore_znode(context, entry);
        }
        self.create_missing_roots(context);
    }

    fn create_missing_roots(&mut self, context: Context) {
        let has_root = |state| matches!(state, TenantState::Active | TenantState::Suspended);
        let with_root = self.tenants.iter().filter(|record| has_root(record.state));
        let roots: Vec<String> = with_root.map(|record| String::from(record.name.root())).collect();
        for root in roots {
            for missing in [TENANTS, &root] {
                if self.lookup(missing).is_none() {
                    let path = String::from(missing);
                    let kind = NodeKind::Persistent;
                    self.restore_znode(context, &Entry { path, data: None, acl: Acl::OPEN, kind });
                }
            }
        }
    }

    /// All znodes of the registry, parents first.
    pub(super) fn registry(&self) -> Vec<Entry> {
        let mut entries = Vec::new();
        let mut paths = Vec::from([String::from(reserved::TENANT_REGISTRY)]);
        while let Some(path) = paths.pop() {
            let Some(id) = self.lookup(&path) else { continue };
            paths.extend(self.names_below(&path).iter().map(|name| path::join(&path, name)));
            let data = self.slab[id].read_data();
            let acl = self.acl_of(id).clone();
            let kind = self.slab[id].kind();
            entries.push(Entry { path, data, acl, kind });
        }
        entries
    }

    fn restore_znode(&mut self, context: Context, entry: &Entry) {
        let parent_path = path::parent(&entry.path).unwrap_or("/");
        let parent = self.lookup(parent_path).expect("parents are restored first");
        let creations = self.slab[parent].creations();
        // The suffix of the next revocation will be the number of earlier creations. So the restored ones must have
        // lower suffixes.
        let numbered = entry.is_revocation().then(|| path::join(parent_path, &revocation_name(creations)));
        let path = numbered.as_deref().unwrap_or(&entry.path);
        self.create(context, path, entry.data.as_ref(), &entry.acl, entry.kind, creations + 1);
    }
}
