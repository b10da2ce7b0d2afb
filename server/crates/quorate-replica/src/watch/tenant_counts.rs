//! `TenantCounts`: the number of watches of each tenant at this server. The watches of callers without a tenant are not
//! counted. A watch with a long path counts as several, so that the number bounds the memory.

use alloc::collections::BTreeMap;
use alloc::format;

use quorate_types::{Code, Error, TenantLimits, TenantName};

/// A watch counts once for each started part of its path of this length.
const PATH_BYTES_PER_WATCH: usize = 1024;

/// A tenant that has a limit of data, but none of watches, may have one watch for this many bytes of data.
const DATA_BYTES_PER_WATCH: u64 = 256;

/// Such a tenant may have this many watches, however low its limit of data is.
const DERIVED_MAX_MIN: u64 = 100_000;

/// The number of watches as which a watch at this path counts.
pub(super) fn weight(path: &str) -> usize {
    path.len().div_ceil(PATH_BYTES_PER_WATCH)
}

#[derive(Clone, Debug, Default)]
pub(super) struct TenantCounts(BTreeMap<TenantName, usize>);

impl TenantCounts {
    pub(super) fn of(&self, tenant: &TenantName) -> usize {
        self.0.get(tenant).copied().unwrap_or_default()
    }

    pub(super) fn add(&mut self, tenant: Option<&TenantName>, count: usize) {
        if let Some(tenant) = tenant
            && count > 0
        {
            *self.0.entry(tenant.clone()).or_default() += count;
        }
    }

    pub(super) fn subtract(&mut self, tenant: Option<&TenantName>, count: usize) {
        let Some(tenant) = tenant else { return };
        if let Some(left) = self.0.get_mut(tenant) {
            *left -= count;
            if *left == 0 {
                self.0.remove(tenant);
            }
        }
    }

    /// Moves the `count` watches of a connection from the tenant in `counted_for` to `tenant`, and stores `tenant` in
    /// `counted_for`. The tenant changes when a ZooKeeper client authenticates after it has added watches.
    pub(super) fn assign(&mut self, counted_for: &mut Option<TenantName>, tenant: Option<&TenantName>, count: usize) {
        if counted_for.as_ref() != tenant {
            self.subtract(counted_for.as_ref(), count);
            self.add(tenant, count);
            *counted_for = tenant.cloned();
        }
    }
}

/// How many watches a caller may add.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct WatchAllowance {
    /// The limit of the caller's tenant; `None` for no limit.
    max: Option<u64>,
    /// The watches that count towards the limit.
    used: usize,
    lacks_memory: bool,
}

impl WatchAllowance {
    pub(super) const NO_MEMORY: WatchAllowance = WatchAllowance { max: None, used: 0, lacks_memory: true };

    pub(super) fn new(limits: &TenantLimits, used: usize) -> WatchAllowance {
        let derived = limits.bytes.map(|bytes| (bytes / DATA_BYTES_PER_WATCH).max(DERIVED_MAX_MIN));
        WatchAllowance { max: limits.watches.or(derived), used, lacks_memory: false }
    }

    /// # Errors
    /// [`Code::QuotaExceeded`] if the caller may not add `new` watches, and [`Code::Throttled`] if no caller may.
    pub(super) fn check(self, new: usize) -> Result<(), Error> {
        match self.max {
            Some(max) if new > 0 && (self.used + new) as u64 > max => {
                let detail = format!(
                    "your tenant may have {max} watches at each server, and a watch counts once for each \
                     {PATH_BYTES_PER_WATCH} bytes of its path; remove some watches first, or ask the operators of this \
                     service for a higher limit `watches`"
                );
                Err(Error::new(Code::QuotaExceeded, detail))
            }
            _ if new > 0 && self.lacks_memory => {
                let detail = "the server has no memory for further watches (process_memory_limit); use another server";
                Err(Error::new(Code::Throttled, detail))
            }
            _ => Ok(()),
        }
    }
}
