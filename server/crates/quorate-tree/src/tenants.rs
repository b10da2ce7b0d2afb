//! `Tenants`: the registered tenants and the revoked tokens.
//!
//! The registry consists of znodes, as quotas do, so the log, snapshots and the digest contain it:
//!
//! | znode | contents |
//! | --- | --- |
//! | `/zookeeper/tenants` | nothing; its mzxid changes when a record is deleted |
//! | `/zookeeper/tenants/NAME` | state and limits of a tenant, see [`record`] |
//! | `/zookeeper/tenants/NAME/revocation-..` | tokens of the tenant that are refused; a TTL znode |
//! | `/zookeeper/tenants/NAME/checkpoint` | only with long-lived tokens: see [`revocations`] |
//! | `/zookeeper/tenants/-/..` | the same for tokens that are refused in all tenants, and outside of tenants |
//!
//! Only changes of tenants write these znodes ([`crate::pending`]). The znodes of a tenant are at and below its *root*,
//! `/tenants/NAME`. [`Tree::check_tenant`] decides who may use them.

mod read;
mod record;
mod restored;
mod revocations;
mod usage;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_types::tenant::TENANTS;
use quorate_types::{Caller, Code, Error, NodeKind, TenantId, TenantLimits, TenantName, TenantState, Zxid, path};

pub(crate) use self::read::unknown_tenant;
pub(crate) use self::record::{CHECKPOINT, Checkpoint, REVOCATION, RecordData, revocation_name, revocation_text};
pub(crate) use self::revocations::{EXTENDED_TTL_MS, Revocations, TOKENS_EXPIRE_MS, seconds_of};
use self::revocations::{Kind, Parent};
pub use self::revocations::{LIFETIME_S_MAX, SHORT_LIFETIME_S_MAX};
pub(crate) use self::usage::{TenantUsages, covered_sessions, znode_overhead};
use crate::acl::{is_super, tenant_hash};
use crate::znode::{Znode, ZnodeId};
use crate::{Tree, reserved};

/// Name of the znode whose revocations apply to all tokens. No tenant can have it.
pub(crate) const ALL: &str = "-";

/// The registered tenants and the revoked tokens at one zxid. Shared by [`Arc`]: a change does not affect the tenants
/// that other owners of the [`Arc`] see.
#[derive(Clone, Debug, Default)]
pub struct Tenants {
    by_root: BTreeMap<Arc<str>, TenantRecord>,
    /// Revocations that apply to all tokens.
    revocations: Revocations,
    /// The last txn that deleted a record. Before that txn, callers without a tenant could not see the changes of the
    /// deleted tenant's znodes.
    last_deletion: Zxid,
}

/// A registered tenant.
#[derive(Clone, Debug)]
pub struct TenantRecord {
    pub name: TenantName,
    pub id: TenantId,
    pub state: TenantState,
    pub limits: TenantLimits,
    /// The last change of the state or the limits.
    pub mzxid: Zxid,
    /// The time of that change.
    pub(crate) mtime_ms: i64,
    revocations: Revocations,
}

impl TenantRecord {
    /// The txn with which the last restore of this tenant has begun.
    #[must_use]
    pub fn last_restore(&self) -> Option<Zxid> {
        (self.revocations.parent == Parent::ReturnedTenant).then_some(self.id.0)
    }
}

/// The tokens that one or more revocations refuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Revoked<'a> {
    /// `None` for the tokens of all tenants, and those without one.
    pub tenant: Option<&'a TenantName>,
    /// `ISSUER/SUBJECT`; empty for all subjects.
    pub subject: &'a str,
    /// The tokens were issued until then, in seconds since the Unix epoch.
    pub until_s: u64,
}

impl Tenants {
    /// Whether there are neither tenants nor revoked tokens.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_root.is_empty() && self.revocations.is_empty()
    }

    /// Whether there are tenants, or tokens were ever revoked.
    #[must_use]
    pub fn can_refuse_tokens(&self) -> bool {
        !self.by_root.is_empty() || self.revocations.creations > 0
    }

    #[must_use]
    pub fn get(&self, name: &TenantName) -> Option<&TenantRecord> {
        self.by_root.get(name.root())
    }

    /// Sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = &TenantRecord> {
        self.by_root.values()
    }

    pub(crate) fn count(&self) -> usize {
        self.by_root.len()
    }

    /// Whether several tenants have this id. An id is the zxid of a txn, so a tenant from the backup of another
    /// ensemble can have the id of a present tenant.
    pub(crate) fn is_shared(&self, id: TenantId) -> bool {
        self.by_root.values().filter(|record| record.id == id).count() > 1
    }

    /// The registered tenant to which the znode at `path` belongs.
    #[must_use]
    pub fn owner_of(&self, path: &str) -> Option<&TenantRecord> {
        self.owner_with_root(path).map(|(_, record)| record)
    }

    pub(crate) fn owner_with_root(&self, path: &str) -> Option<(&Arc<str>, &TenantRecord)> {
        if self.by_root.is_empty() {
            return None;
        }
        self.by_root.get_key_value(root_in(path)?)
    }

    /// Whether `path` is the root of a tenant.
    pub(crate) fn is_root(&self, path: &str) -> bool {
        self.by_root.contains_key(path)
    }

    /// Whether the subtree at `path` contains the root of a tenant.
    pub(crate) fn has_root_in(&self, path: &str) -> bool {
        let is_above = path::is_at_or_below(TENANTS, path);
        if is_above { !self.by_root.is_empty() } else { self.is_root(path) }
    }

    /// Whether a token is revoked. `issued_s` is the time at which it was issued, in seconds since the Unix epoch.
    /// `subject` is `ISSUER/SUBJECT`, as in an ACL entry with the scheme `jwt`.
    #[must_use]
    pub fn is_revoked(&self, tenant: Option<&TenantName>, subject: &str, issued_s: u64) -> bool {
        let in_tenant = tenant.and_then(|name| self.get(name)).map(|record| &record.revocations);
        self.revocations.include(subject, issued_s)
            || in_tenant.is_some_and(|revocations| revocations.include(subject, issued_s))
    }

    /// The revoked tokens of a tenant, or with `None` those that are revoked everywhere, sorted by subject.
    pub fn revoked_in<'a>(&'a self, tenant: Option<&'a TenantName>) -> impl Iterator<Item = Revoked<'a>> {
        let revocations = match tenant {
            Some(name) => self.get(name).map(|record| &record.revocations),
            None => Some(&self.revocations),
        };
        let latest = revocations.into_iter().flat_map(Revocations::latest);
        latest.map(move |(subject, until_s)| Revoked { tenant, subject, until_s })
    }

    /// Whether a long-lived token is older than its tenant, or than a revocation that may have been forgotten.
    #[must_use]
    pub fn is_too_old(&self, tenant: Option<&TenantName>, issued_s: u64, now_s: u64) -> bool {
        let in_tenant = tenant.and_then(|name| self.get(name)).map(|record| &record.revocations);
        in_tenant.into_iter().chain([&self.revocations]).any(|revocations| issued_s < revocations.valid_from_s(now_s))
    }

    /// The revocations that concern callers, by the name of their parent.
    pub(crate) fn revocations(&self) -> impl Iterator<Item = (&str, &Revocations)> {
        let has_callers = |record: &&TenantRecord| matches!(record.state, TenantState::Active | TenantState::Suspended);
        let of_tenants = self.iter().filter(has_callers).map(|record| (record.name.as_str(), &record.revocations));
        core::iter::once((ALL, &self.revocations)).chain(of_tenants)
    }

    fn revocations_mut(&mut self, parent: &str) -> Option<&mut Revocations> {
        if parent == ALL {
            return Some(&mut self.revocations);
        }
        self.by_root.get_mut(path::join(TENANTS, parent).as_str()).map(|record| &mut record.revocations)
    }
}

/// The beginning of `path` that has the form of a tenant's root, `/tenants/NAME`. There need not be such a tenant.
fn root_in(path: &str) -> Option<&str> {
    let name = quorate_types::tenant::name_in_path(path)?;
    Some(&path[..TENANTS.len() + 1 + name.len()])
}

/// Whether the znode at `path` belongs to the registry.
#[must_use]
pub fn is_registry(path: &str) -> bool {
    path::is_at_or_below(path, reserved::TENANT_REGISTRY)
}

/// Whether the znode at `path` is a record in the registry, and not a revocation.
pub(crate) fn is_record(path: &str) -> bool {
    path::parent(path) == Some(reserved::TENANT_REGISTRY)
}

impl Tree {
    /// The registered tenants. They are unchanged as long as the [`Arc`] is the same.
    #[must_use]
    pub fn tenants(&self) -> &Arc<Tenants> {
        &self.tenants
    }

    /// Updates the registry after the znode at `path` was created, changed or deleted. `data` is the data of the znode
    /// or, if it was deleted, its last data. Revocations are only created and deleted.
    pub(crate) fn update_tenants(&mut self, path: &str, data: &[u8]) {
        let Some(below) = path.strip_prefix(reserved::TENANT_REGISTRY) else { return };
        let found = self.lookup(path);
        if below.is_empty() {
            let changed = found.map(|id| &self.slab[id]).filter(|registry| registry.version != 0);
            let last_deletion = changed.map_or(Zxid::ZERO, |registry| registry.mzxid);
            Arc::make_mut(&mut self.tenants).last_deletion = last_deletion;
        } else if let Some(below) = below.strip_prefix('/') {
            match below.split_once('/') {
                None => self.update_record(below, found),
                Some((parent, CHECKPOINT)) => self.update_checkpoint(parent, found),
                Some((parent, name)) => self.update_revocation(parent, name, data, found),
            }
            self.update_parent(below.split_once('/').map_or(below, |(parent, _)| parent));
        }
    }

    /// Reads the registry of a loaded state.
    pub(crate) fn load_tenants(&mut self) {
        for entry in self.registry() {
            self.update_tenants(&entry.path, entry.data.as_deref().unwrap_or_default());
        }
    }

    fn update_record(&mut self, name: &str, found: Option<ZnodeId>) {
        // No tenant has the name `ALL`.
        let Ok(name) = TenantName::new(name) else { return };
        let tenants = Arc::make_mut(&mut self.tenants);
        let before = tenants.by_root.remove(name.root());
        let znode = found.map(|id| &self.slab[id]);
        let parsed = znode.and_then(|znode| Some((znode, RecordData::parse(znode.bytes())?)));
        let Some((znode, RecordData { id, state, limits })) = parsed else {
            self.tenant_usages.remove(name.root());
            self.results.remove_tenant(tenant_hash(&name));
            return;
        };
        let revocations = before.map(|record| record.revocations).unwrap_or_default();
        let mzxid = znode.mzxid;
        let mtime_ms = znode.mtime_ms;
        let record = TenantRecord { name: name.clone(), id, state, limits, mzxid, mtime_ms, revocations };
        tenants.by_root.insert(name.root().into(), record);
        if !self.tenant_usages.contains(name.root()) {
            self.add_tenant_usage(&name);
            self.results.add_tenant(tenant_hash(&name));
        }
    }

    /// Copies what the revocations below the znode `parent` need to know about it.
    fn update_parent(&mut self, parent: &str) {
        let znode = self.lookup(&path::join(reserved::TENANT_REGISTRY, parent)).map(|id| &self.slab[id]);
        let Some(revocations) = Arc::make_mut(&mut self.tenants).revocations_mut(parent) else { return };
        revocations.creations = znode.map_or(0, Znode::creations);
        revocations.created_s = znode.map_or(0, |znode| seconds_of(znode.stat().ctime_ms));
        revocations.parent = match znode.and_then(|znode| Some((znode, RecordData::parse(znode.bytes())?))) {
            Some((znode, record)) if znode.stat().czxid == record.id.0 => Parent::NewTenant,
            Some(_) => Parent::ReturnedTenant,
            None => Parent::All,
        };
    }

    fn update_checkpoint(&mut self, parent: &str, found: Option<ZnodeId>) {
        let znode = found.map(|id| &self.slab[id]);
        let Some(revocations) = Arc::make_mut(&mut self.tenants).revocations_mut(parent) else { return };
        revocations.checkpoint = znode.and_then(|znode| Checkpoint::parse(znode.bytes()));
        // A restore writes the checkpoint in the txn that creates its parent. Taking a new parent for a restored one does
        // no harm: it has no revocation yet.
        revocations.is_restored = znode.is_some_and(|znode| znode.mzxid == self.slab[znode.parent].stat().czxid);
    }

    fn update_revocation(&mut self, parent: &str, name: &str, data: &[u8], found: Option<ZnodeId>) {
        let Some((until_s, subject)) = record::parse_revocation(data) else { return };
        let Some(number) = name.strip_prefix(REVOCATION).and_then(|number| number.parse().ok()) else { return };
        let Some(revocations) = Arc::make_mut(&mut self.tenants).revocations_mut(parent) else { return };
        let kind = match found.map(|id| self.slab[id].kind()) {
            None => return revocations.remove(number, subject, until_s),
            Some(NodeKind::Ttl { ttl_ms: EXTENDED_TTL_MS }) => Kind::Extended,
            Some(_) if subject.is_empty() => Kind::OfAll,
            Some(_) => Kind::OfSubject,
        };
        revocations.add(number, kind, subject, until_s);
    }

    /// The names of the children of the znode at `path`, sorted.
    fn names_below(&self, path: &str) -> Vec<String> {
        let children = self.lookup(path).and_then(|id| self.slab[id].children());
        children.into_iter().flat_map(|children| children.iter()).map(|id| self.slab[id].name_str().into()).collect()
    }
}

/// The path below a tenant's root that the callers of the tenant cannot use. Quotas that they set there would have no
/// effect, so they get an error.
const RESERVED: &str = "/zookeeper";

/// The boundary between tenants: which znodes a caller can use at all. Their ACLs apply as well.
impl Tree {
    /// The id of the caller's tenant; [`TenantId::NONE`] without one. `None` if the tenant is not registered.
    #[must_use]
    pub fn tenant_of(&self, caller: &Caller) -> Option<TenantId> {
        match &caller.tenant {
            None => Some(TenantId::NONE),
            Some(tenant) => self.tenants.get(tenant).map(|record| record.id),
        }
    }

    /// Checks that the znode at `path` belongs to the caller's tenant or, for a caller without a tenant, to none. The
    /// znode need not exist.
    ///
    /// # Errors
    /// [`Code::NoAuth`].
    pub fn check_tenant(&self, path: &str, caller: &Caller) -> Result<(), Error> {
        self.check_boundary(path, caller).map_err(|detail| Error::at(Code::NoAuth, String::from(path), detail))
    }

    /// Whether [`Tree::check_tenant`] succeeds.
    #[must_use]
    pub fn is_visible(&self, path: &str, caller: &Caller) -> bool {
        self.check_boundary(path, caller).is_ok()
    }

    /// The zxid before which no watch at `path` may resume: until then, znodes that the caller can use now may have
    /// belonged to a tenant that was deleted.
    #[must_use]
    pub fn visible_since(&self, path: &str, caller: &Caller) -> Zxid {
        let can_reach_tenants = || path::is_at_or_below(path, TENANTS) || path::is_at_or_below(TENANTS, path);
        match &caller.tenant {
            Some(tenant) => self.tenants.get(tenant).map_or(Zxid::ZERO, |record| record.id.0),
            None if can_reach_tenants() && !is_super(caller) => self.tenants.last_deletion,
            None => Zxid::ZERO,
        }
    }

    /// Returns the znode `/tenants` if the caller can use it, but cannot use the tenants below it.
    pub(crate) fn parent_of_hidden_tenants(&self, caller: &Caller) -> Option<ZnodeId> {
        let is_outside = self.tenants.count() > 0 && caller.tenant.is_none() && !is_super(caller);
        if is_outside { self.lookup(TENANTS) } else { None }
    }

    /// Whether a child of `/tenants` is the root of a tenant.
    pub(crate) fn is_tenant_root(&self, child: &Znode) -> bool {
        self.tenants.is_root(&path::join(TENANTS, child.name_str()))
    }

    /// Checks that the caller can use the path. The error says why the caller cannot.
    fn check_boundary(&self, path: &str, caller: &Caller) -> Result<(), &'static str> {
        let Some(tenant) = &caller.tenant else {
            return match self.tenants.owner_of(path) {
                Some(_) if !is_super(caller) => Err("this znode belongs to a tenant: use a token for the tenant"),
                _ => Ok(()),
            };
        };
        if !tenant.contains(path) {
            return Err("this is outside of your tenant");
        }
        if is_super(caller) {
            return Ok(());
        }
        let is_active = self.tenants.get(tenant).is_some_and(|record| record.state == TenantState::Active);
        if !is_active {
            return Err("your tenant is suspended or was deleted: ask the operators of this service");
        }
        let path_in_tenant = tenant.leave(path);
        if path::is_at_or_below(path_in_tenant, RESERVED) {
            return Err("tenants cannot use /zookeeper: the operators of this service set the limits of tenants");
        }
        Ok(())
    }
}
