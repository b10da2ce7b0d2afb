//! The znodes of semaphores. Their waiters take turns at an inner lock, which is no lock to the program.
//!
//! Curator and our libraries keep that lock at `PATH/locks`. Its holder adds a lease to `PATH/leases`, and releases the
//! lock once that lease is among the permitted ones. kazoo keeps the lock at `PATH-__lock__`.
//! `quorate lock --limit` takes a shared lock at `PATH` before it asks for its permit.

use crate::path;

/// Returns the semaphore of a znode that is named like a lease.
pub fn of_lease(lease: &str) -> Option<&str> {
    let leases = path::parent(lease)?;
    let is_lease = lease.trim_end_matches(|c: char| c.is_ascii_digit()).ends_with("lease-");
    if is_lease && path::name(leases) == "leases" { path::parent(leases) } else { None }
}

/// Returns the semaphore of a lock that is named like an inner one. That name is also common for ordinary locks.
pub fn of_inner_lock(lock: &str) -> Option<&str> {
    if path::name(lock) == "locks" { path::parent(lock) } else { None }
}

/// Returns the semaphore of a lock that is named like kazoo's inner one.
pub fn of_kazoo_lock(lock: &str) -> Option<&str> {
    lock.strip_suffix("-__lock__")
}

/// Returns the semaphore of a znode that is known to be a lease, or a contender for an inner lock.
pub fn of(znode: &str) -> &str {
    let parent = path::parent(znode).unwrap_or("/");
    of_kazoo_lock(parent).or(path::parent(parent)).unwrap_or("/")
}
