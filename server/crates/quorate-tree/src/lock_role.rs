//! `LockRole`: whether a znode holds a lock or a permit of a semaphore, or waits for one.

use quorate_types::contender::Contender;
use quorate_types::path;

use crate::Tree;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockRole {
    Holder,
    Waiter,
    /// The queue is too long to search.
    Undetermined,
    PermitHolder,
    PermitWaiter,
}

impl Tree {
    /// Returns `None` unless the znode is named like a contender. Compares it with at most `compared_max` siblings, and
    /// subtracts their number from it.
    #[must_use]
    pub fn lock_role(&self, path: &str, compared_max: &mut usize) -> Option<LockRole> {
        let own = Contender::parse(path::name(path))?;
        let lock = self.lookup(path::parent(path)?)?;
        for sibling in self.slab[lock].children()?.iter() {
            let Some(left) = compared_max.checked_sub(1) else { return Some(LockRole::Undetermined) };
            *compared_max = left;
            if Contender::parse(self.slab[sibling].name_str()).is_some_and(|other| other.blocks(&own)) {
                return Some(LockRole::Waiter);
            }
        }
        Some(LockRole::Holder)
    }

    /// Whether a semaphore at this path has holders.
    #[must_use]
    pub fn has_leases(&self, semaphore: &str) -> bool {
        let leases = self.lookup(&path::join(semaphore, "leases")).and_then(|leases| self.slab[leases].children());
        let first = leases.and_then(|leases| leases.iter().next());
        first.is_some_and(|lease| quorate_types::semaphore::of_lease(&self.path_of(lease)).is_some())
    }
}
