//! `Memory`: what the process uses its memory for, and what it has room for.
//!
//! The program and the replicated state take what they need. What they leave is for clients. Connections, streams and
//! watches *stay*, so they are admitted or refused. What those leave is divided into equal *shares* for the data that
//! passes through, and work waits while its share is used up: see [`crate::flow`].
//!
//! The sizes are estimates. The resident memory would be no basis for a refusal: it includes what the allocator has got
//! back and will use again.

use std::sync::atomic::{AtomicUsize, Ordering};

use quorate_types::{Code, Error};

/// The memory of this process. It has no limit until [`Memory::set_limit`].
pub static PROCESS: Memory = Memory::new();

const MIB: usize = 1024 * 1024;

/// The code, and the records on their way through the log.
const PROGRAM_BYTES: usize = 32 * MIB;

/// The routes of an API thread, and what the allocator keeps for it.
const THREAD_BYTES: usize = 2 * MIB;

/// What stays gets this much even if the state leaves less, so that all data that a server can load is served.
const CLIENTS_BYTES_MIN: usize = 48 * MIB;

/// What stays, the most needed first. Each kind leaves one more of the [`STEPS`] free than the kind before it.
const STAYING: [Use; 6] = [Use::Streams, Use::Connections, Use::Waits, Use::Downloads, Use::Watches, Use::Subscribers];
const STEPS: usize = 40;

/// One for each kind of data that passes through, and two for its copies and for the gaps that it leaves.
const SHARES: usize = 6;
const SHARE_BYTES_MIN: usize = 2 * MIB;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    Program,
    Znodes,
    History,
    Connections,
    Subscribers,
    /// Calls that wait for locks.
    Waits,
    /// Those of sessions, of pipelined calls, and of trees.
    Streams,
    /// Of trees and backups over HTTP.
    Downloads,
    Watches,
    /// The room of the pool for arriving bytes.
    Requests,
    /// The room of the pool for leaving bytes.
    Queued,
    /// Shared values that only their readers keep in memory.
    Unsent,
    /// Of znodes, for a snapshot or an initial state in progress.
    OldVersions,
}

const NAMES: [(Use, &str); 13] = [
    (Use::Program, "program"),
    (Use::Znodes, "znodes"),
    (Use::History, "history"),
    (Use::Connections, "connections"),
    (Use::Subscribers, "subscribers"),
    (Use::Waits, "lock_waits"),
    (Use::Streams, "other_streams"),
    (Use::Downloads, "downloads"),
    (Use::Watches, "watches"),
    (Use::Requests, "requests"),
    (Use::Queued, "queued_replies"),
    (Use::Unsent, "unsent_replies"),
    (Use::OldVersions, "old_versions"),
];

#[derive(Debug)]
pub struct Memory {
    /// 0 for none.
    limit: AtomicUsize,
    /// By [`Use`].
    used: [AtomicUsize; NAMES.len()],
    /// The part of each use that is not from charges.
    measured: [AtomicUsize; NAMES.len()],
}

/// Counts memory until it is dropped.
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

    /// Sets the limit, or 0 for none, of a process with this number of API threads.
    pub fn set_limit(&self, limit: u64, threads: usize) {
        self.limit.store(limit.try_into().unwrap_or(0), Ordering::Relaxed);
        self.set(Use::Program, PROGRAM_BYTES + threads * THREAD_BYTES);
    }

    /// 0 for none.
    pub fn limit(&self) -> usize {
        self.limit.load(Ordering::Relaxed)
    }

    pub fn used(&self, kind: Use) -> usize {
        self.used[kind as usize].load(Ordering::Relaxed)
    }

    /// The name and the size of each use.
    pub fn uses(&self) -> impl Iterator<Item = (&'static str, u64)> {
        NAMES.into_iter().map(|(kind, name)| (name, self.used(kind) as u64))
    }

    /// Replaces the last measurement of a use. Its charges count in addition.
    pub fn set(&self, kind: Use, bytes: usize) {
        let before = self.measured[kind as usize].swap(bytes, Ordering::Relaxed);
        self.used[kind as usize].fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
    }

    /// Counts memory that is in use already.
    pub fn charge(&'static self, kind: Use, bytes: usize) -> Charge {
        let mut charge = Charge { used: &self.used[kind as usize], bytes: 0 };
        charge.set(bytes);
        charge
    }

    /// Counts memory if there is room for it.
    pub fn admit(&'static self, kind: Use, bytes: usize) -> Result<Charge, NoMemory> {
        self.has_room(kind).then(|| self.charge(kind, bytes)).ok_or(NoMemory)
    }

    /// Whether one more thing of this kind fits.
    pub fn has_room(&self, kind: Use) -> bool {
        match STAYING.iter().position(|staying| *staying == kind) {
            Some(rank) => self.staying() < self.for_clients() / STEPS * (STEPS - 1 - rank),
            None => self.used(kind) < self.share(),
        }
    }

    /// Whether subscribers have to go, because the state has grown into the room that they were to leave.
    pub fn has_too_many_subscribers(&self) -> bool {
        !self.has_room(Use::Downloads)
    }

    /// The bytes for each kind of data that passes through.
    pub fn share(&self) -> usize {
        (self.left_by_state().saturating_sub(self.staying()) / SHARES).max(SHARE_BYTES_MIN)
    }

    fn for_clients(&self) -> usize {
        self.left_by_state().max(CLIENTS_BYTES_MIN)
    }

    fn left_by_state(&self) -> usize {
        // The allocator rounds sizes up, by at most an eighth.
        let taken = self.used(Use::Program) + (self.used(Use::Znodes) + self.used(Use::History)) / 8 * 9;
        match self.limit() {
            0 => usize::MAX,
            limit => limit.saturating_sub(taken),
        }
    }

    fn staying(&self) -> usize {
        STAYING.into_iter().map(|kind| self.used(kind)).sum()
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
