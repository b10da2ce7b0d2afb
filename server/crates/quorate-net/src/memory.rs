//! `Memory`: admission control by memory. It counts what the process uses its memory for, and decides whether one more
//! connection, stream or watch may come in.
//!
//! **The problem.** The system kills a process that exceeds its memory, and all its clients then move to the next
//! server and overload that one, too. Clients differ in importance: a crowd of subscribers must not take the memory
//! that a session needs for its connection.
//!
//! **The mechanism** is *admission control with priorities*, on the basis of memory accounting. Each allocation whose
//! number or size a client decides is counted in a [`Category`], by an estimate.
//!
//! **The rule.** The program and the replicated state take what they need, and the rest is for clients.
//!
//! - *Long-lived* things, such as connections and watches, cannot wait, so each is admitted or refused at once. The
//!   less important a category is, the sooner it is refused.
//! - What they leave is divided into equal *shares* for *transient* data, such as requests and replies. That data waits
//!   while its share is used up: see [`crate::flow`].
//!
//! **An example.** A process has 1,024 MiB, of which the program takes 40 and the state 584. That leaves 400 MiB for
//! clients, in 40 steps of 10 MiB. Once all long-lived things together take 340 MiB, new subscribers are refused. New
//! connections are still admitted up to 380 MiB. At 340 MiB, each share for transient data is a sixth of the remaining
//! 60 MiB, so 10 MiB of large requests can be in memory at a time.
//!
//! **The rejected alternative** is to refuse clients by the resident memory of the process. That figure includes freed
//! memory that the allocator keeps for reuse. After one peak, a server would go on refusing although it has memory.

use std::sync::atomic::{AtomicUsize, Ordering};

use quorate_types::{Code, Error};

/// The memory of this process. It admits everything until [`Memory::set_limit`] is called.
pub static PROCESS: Memory = Memory::new();

const MIB: usize = 1024 * 1024;

/// The estimated memory that the process takes without any client: its code, and the records on their way to the log.
const PROGRAM_BYTES: usize = 32 * MIB;

/// The estimated memory of one API thread: its copy of the routes, and the caches that the allocator keeps for it.
const THREAD_BYTES: usize = 2 * MIB;

/// Long-lived things get at least this much memory, even if the replicated state leaves less. So a server whose limit
/// was lowered below the size of its data still serves that data, and an operator can connect to delete some.
const CLIENTS_BYTES_MIN: usize = 48 * MIB;

/// The categories of long-lived things, the most important first. The memory for clients is divided into [`STEPS`]
/// equal steps. The first category is refused when only one step is free, the second one when two are free, and so on.
const LONG_LIVED: [Category; 6] = [
    Category::OtherStreams,
    Category::Connections,
    Category::LockWaits,
    Category::Downloads,
    Category::Watches,
    Category::Subscribers,
];
const STEPS: usize = 40;

/// The number of equal shares into which the free memory is divided. Each of the four categories of transient data gets
/// one. The other two cover temporary copies of that data, and the fragmentation that it causes.
const SHARES: usize = 6;
const SHARE_BYTES_MIN: usize = 2 * MIB;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Category {
    Program,
    Znodes,
    History,
    Connections,
    Subscribers,
    /// Calls that wait for a lock.
    LockWaits,
    /// The streams that are no subscribers: those that keep sessions alive, carry pipelined calls, or send trees.
    OtherStreams,
    /// Trees and backups that are being sent over HTTP, and a subtree that is being read from the log.
    Downloads,
    Watches,
    /// The reservations in the pool's inbound budget.
    Requests,
    /// The reservations in the pool's outbound budget.
    QueuedReplies,
    /// Large values that the tree no longer has, but that stay in memory until slow clients have read them.
    UnsentReplies,
    /// Overwritten versions of znodes that are kept for a snapshot, or for a client that reads a subtree at one zxid.
    OldVersions,
}

/// The spelling of each category in the labels of metrics, and in `quorate status`.
const NAMES: [(Category, &str); 13] = [
    (Category::Program, "program"),
    (Category::Znodes, "znodes"),
    (Category::History, "history"),
    (Category::Connections, "connections"),
    (Category::Subscribers, "subscribers"),
    (Category::LockWaits, "lock_waits"),
    (Category::OtherStreams, "other_streams"),
    (Category::Downloads, "downloads"),
    (Category::Watches, "watches"),
    (Category::Requests, "requests"),
    (Category::QueuedReplies, "queued_replies"),
    (Category::UnsentReplies, "unsent_replies"),
    (Category::OldVersions, "old_versions"),
];

#[derive(Debug)]
pub struct Memory {
    /// The bytes that the process may use, or 0 for no limit.
    limit: AtomicUsize,
    /// The bytes of each [`Category`]: the sum of its [`Charge`]s and of its last measurement.
    used: [AtomicUsize; NAMES.len()],
    /// The last value that [`Memory::set`] has reported for each category, which the next report replaces.
    measured: [AtomicUsize; NAMES.len()],
}

/// Counts bytes in one category of the process's memory until this value is dropped.
#[derive(Debug)]
pub struct Charge {
    used: &'static AtomicUsize,
    bytes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the server is at its limit of memory (process_memory_limit); retry later, or use another server")]
pub struct NoMemory;

impl From<NoMemory> for Error {
    fn from(refusal: NoMemory) -> Error {
        Error::new(Code::Throttled, refusal.to_string())
    }
}

impl Memory {
    const fn new() -> Memory {
        Memory {
            limit: AtomicUsize::new(0),
            used: [const { AtomicUsize::new(0) }; NAMES.len()],
            measured: [const { AtomicUsize::new(0) }; NAMES.len()],
        }
    }

    /// Sets the bytes that the process may use, or 0 for no limit. The number of API `threads` determines how much of
    /// that the program itself takes.
    pub fn set_limit(&self, limit: u64, threads: usize) {
        self.limit.store(limit.try_into().unwrap_or(0), Ordering::Relaxed);
        self.set(Category::Program, PROGRAM_BYTES + threads * THREAD_BYTES);
    }

    /// The bytes that the process may use, or 0 for no limit.
    pub fn limit(&self) -> usize {
        self.limit.load(Ordering::Relaxed)
    }

    pub fn used(&self, category: Category) -> usize {
        self.used[category as usize].load(Ordering::Relaxed)
    }

    /// The name and the bytes of each category, for metrics and for `quorate status`.
    pub fn uses(&self) -> impl Iterator<Item = (&'static str, u64)> {
        NAMES.into_iter().map(|(category, name)| (name, self.used(category) as u64))
    }

    /// Reports a new measurement of a category, which replaces the previous one. Charges of the same category count in
    /// addition.
    pub fn set(&self, category: Category, bytes: usize) {
        let before = self.measured[category as usize].swap(bytes, Ordering::Relaxed);
        self.used[category as usize].fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
    }

    /// Counts memory that is allocated already, and so cannot be refused.
    pub fn charge(&'static self, category: Category, bytes: usize) -> Charge {
        let mut charge = Charge { used: &self.used[category as usize], bytes: 0 };
        charge.set(bytes);
        charge
    }

    /// Counts the memory of a new thing, or refuses the thing if its category has reached its threshold.
    pub fn admit(&'static self, category: Category, bytes: usize) -> Result<Charge, NoMemory> {
        if self.can_admit(category) { Ok(self.charge(category, bytes)) } else { Err(NoMemory) }
    }

    /// Whether the process would admit one more thing of this category. The size of that thing does not matter, so the
    /// last one may exceed the threshold.
    pub fn can_admit(&self, category: Category) -> bool {
        let Some(rank) = LONG_LIVED.iter().position(|long_lived| *long_lived == category) else {
            return self.used(category) < self.share();
        };
        let step_bytes = self.bytes_for_clients() / STEPS;
        let free_steps = rank + 1;
        self.long_lived_bytes() < step_bytes * (STEPS - free_steps)
    }

    /// Whether some subscribers have to be disconnected. That happens if the replicated state has grown since they were
    /// admitted, so that a more important category, that of downloads, is now refused.
    pub fn has_too_many_subscribers(&self) -> bool {
        !self.can_admit(Category::Downloads)
    }

    /// The bytes that each category of transient data may take now.
    pub fn share(&self) -> usize {
        let free_bytes = self.bytes_beside_state().saturating_sub(self.long_lived_bytes());
        (free_bytes / SHARES).max(SHARE_BYTES_MIN)
    }

    fn bytes_for_clients(&self) -> usize {
        self.bytes_beside_state().max(CLIENTS_BYTES_MIN)
    }

    fn bytes_beside_state(&self) -> usize {
        // The allocator rounds each allocation up to a size class, which adds at most an eighth.
        let state_bytes = (self.used(Category::Znodes) + self.used(Category::History)) / 8 * 9;
        match self.limit() {
            0 => usize::MAX,
            limit => limit.saturating_sub(self.used(Category::Program) + state_bytes),
        }
    }

    fn long_lived_bytes(&self) -> usize {
        LONG_LIVED.into_iter().map(|category| self.used(category)).sum()
    }
}

impl Charge {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            self.used.fetch_add(bytes.wrapping_sub(self.bytes), Ordering::Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests;
