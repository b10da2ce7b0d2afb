//! Reads of the registry.

use alloc::vec::Vec;

use quorate_types::limits::TENANTS_PAGE_MAX;
use quorate_types::tenant::TENANTS;
use quorate_types::{Caller, Code, Error, Reply, Response, Tenant, TenantName, TenantQuery, TenantUsage, path};

use super::TenantRecord;
use crate::Tree;

impl Tree {
    /// Answers a query of tenants. The caller's scopes were checked.
    pub fn read_tenants(&self, query: &TenantQuery, caller: &Caller) -> Response {
        let one = |name: &TenantName| {
            let record = self.tenants.get(name).ok_or_else(|| unknown_tenant(name))?;
            Ok(Reply::Tenants { tenants: Vec::from([self.tenant(record)]), more: false })
        };
        match query {
            TenantQuery::Own => match &caller.tenant {
                Some(name) => one(name),
                None => Err(Error::new(Code::BadArguments, "you have no tenant: name one")),
            },
            TenantQuery::One(name) => one(name),
            TenantQuery::All { after, limit } => {
                let limit = match limit {
                    0 => TENANTS_PAGE_MAX,
                    limit => (*limit).min(TENANTS_PAGE_MAX),
                } as usize;
                // All roots have the same prefix, so their order is that of the names.
                let after = path::join(TENANTS, after);
                let mut records = self
                    .tenants
                    .by_root
                    .range::<str, _>((core::ops::Bound::Excluded(after.as_str()), core::ops::Bound::Unbounded));
                let tenants = records.by_ref().take(limit).map(|(_, record)| self.tenant(record)).collect();
                Ok(Reply::Tenants { tenants, more: records.next().is_some() })
            }
        }
    }

    /// What a tenant uses; nothing if it is not registered.
    #[must_use]
    pub fn tenant_usage(&self, name: &TenantName) -> TenantUsage {
        let usage = self.tenant_usages.of(name.root());
        let sessions = self.tenants.get(name).map_or(0, |record| self.sessions.count_of(record.id));
        TenantUsage { znodes: usage.znodes as u64, bytes: usage.bytes as u64, sessions }
    }

    /// Number of znodes of all tenants, without the roots.
    pub(crate) fn znodes_below_tenant_roots(&self) -> u64 {
        self.tenants.iter().map(|record| self.tenant_usage(&record.name).znodes.saturating_sub(1)).sum()
    }

    fn tenant(&self, record: &TenantRecord) -> Tenant {
        let TenantRecord { name, id: _, state, limits, mzxid, .. } = record;
        let usage = self.tenant_usage(name);
        let overhead = self.tenant_overhead(record);
        Tenant { name: name.clone(), state: *state, limits: *limits, usage, overhead, mzxid: *mzxid }
    }
}

pub(crate) fn unknown_tenant(name: &TenantName) -> Error {
    Error::new(Code::NoNode, alloc::format!("there is no tenant {name}"))
}
