//! Flow control: bounds the memory of the bytes that are on their way between a process and its clients.
//!
//! **The problem.** A server produces replies faster than a slow client reads them, and a crowd can send large requests
//! faster than the server handles them. Without a bound, these bytes pile up until the system kills the process.
//!
//! **The mechanism** is *backpressure* by memory reservations, with *eviction of slow consumers*. All APIs share one
//! [`Pool`], which has a budget for each [`Direction`]. Each connection or stream has an *account* in the pool.
//!
//! **The rule.**
//!
//! - A message of up to [`UNMETERED_BYTES`] needs no reservation, so pings and locks never wait.
//! - A larger message reserves its memory before it is read or encoded, and waits while the budget is used up. Freed
//!   memory goes to the waiting tenant that holds least (`budget`).
//! - While anything waits, the holders that make no progress (`stall_detector`) are evicted, the largest first. A
//!   reader is never evicted while the process has enough memory (`eviction`).
//!
//! **An example.** The inbound budget is 8 MiB, of which 1 MiB is headroom for tenants that hold nothing. Seven clients
//! of tenant A have each reserved 1 MiB for an upload, and two of them stop sending. An eighth upload of A has to wait,
//! while the first upload of tenant B gets the headroom at once. After 4 s, both silent clients count as stalled. One
//! eviction frees enough for the waiting upload, so the other stalled client stays until its read timeout.
//!
//! **The rejected alternative** is a buffer limit and a write timeout for each connection. The sum of such limits grows
//! with the number of connections, so it bounds nothing. And a timeout ends a healthy slow reader, such as a backup
//! that waits for a passphrase, although no other client needs its memory.
//!
//! This crate has no clock, socket or lock, so a seeded simulation runs the real code. `quorate_net::flow` adds them.
#![no_std]

extern crate alloc;

mod budget;
mod eviction;
mod pool;
mod stall_detector;

pub use budget::{ReservationId, ReservationRequest, ReservationState, TenantUsage, WAIT_MS_MAX};
pub use eviction::EvictionCause;
pub use pool::{AccountId, Pool};
pub use stall_detector::{PROGRESS_BYTES, STALL_MS, Traffic};

/// The unmetered allowance: the memory that a message may take without a reservation. It is enough for pings, locks,
/// and a value of 8 kB in base64.
pub const UNMETERED_BYTES: usize = 16 * 1024;

/// The unit among which the pool shares its memory fairly. All callers without a tenant count as the tenant `None`.
pub type Tenant = Option<quorate_types::TenantName>;

/// Each direction has a budget of its own. A request keeps its memory until it is answered, so with a common budget,
/// requests could take all of it and leave none for the replies that would free it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    /// From clients to this process.
    Inbound,
    /// From this process to clients.
    Outbound,
}

impl Direction {
    pub const BOTH: [Direction; 2] = [Direction::Inbound, Direction::Outbound];
}
