//! Flow control for all APIs: one pool of memory for the bytes between a process and its clients, and one rule for
//! which client has to go. It has no clock, socket or lock, so a seeded simulation runs the real code.
//!
//! A message of up to [`FLOOR_BYTES`] never comes here. A larger one needs *room*, and waits until there is some. Freed
//! room goes to the waiting tenant that holds least (`side`). While anything waits, holders that make no progress are
//! closed, the largest first. A reader is never closed while the server has enough memory (`rule`).
#![no_std]

extern crate alloc;

mod pace;
mod pool;
mod rule;
mod side;

pub use pace::{PROGRESS_BYTES, STALL_MS, Traffic};
pub use pool::{AccountId, Pool};
pub use rule::Cause;
pub use side::{Claim, RoomId, TenantUse, Verdict, WAIT_MS_MAX};

/// What an account may have without room: enough for pings, locks, and a value of 8 kB in base64.
pub const FLOOR_BYTES: usize = 16 * 1024;

/// All callers without a tenant count as one tenant.
pub type Tenant = Option<quorate_types::TenantName>;

/// Each direction has room of its own, so that a reply never waits for room that requests hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    Arriving,
    Leaving,
}

impl Direction {
    pub const BOTH: [Direction; 2] = [Direction::Arriving, Direction::Leaving];
}
