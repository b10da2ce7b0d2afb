//! The event loop around the deterministic replica, and its queues.
//!
//! | queue | from | to | purpose |
//! | --- | --- | --- | --- |
//! | [`inbox`] | APIs, peers, disk threads | replica | the only input; of each client, it has at most one batch of requests |
//! | `inbox/handover` | an API thread, and the driver | the other | one wake-up of a thread for many requests or replies |
//! | `delivery_queue` | replica | one client's stream | limits the unread data of a client |
//! | `pending_calls` | replica | unary calls | a slot in a table instead of an allocation for each call |
//! | `DiskQueue` in [`disk`] | replica | a disk thread | taken as a whole, so that one sync serves many records |
//!
//! [`driver`] is the loop: drain, step, flush, dispatch. [`scheduler`] decides what each of its turns does. [`disk`] has
//! the log thread and the snapshot thread, which run the code in [`durable`]. The other parts of a server use the
//! runtime through its [`handles`]. They read [`published`] without a request to the replica, and report to
//! [`telemetry`] and to the [`audit`] log. [`events`] keeps the causes of elections and of the ends of sessions.
//! [`monitor`] collects the figures, the load and the events of all servers. [`disk_history`] reads the past from the
//! log.
//!
//! Tenants are served fairly, and have limits:
//!
//! | module | holds |
//! | --- | --- |
//! | [`admission`] | whether the tenant of a caller is active, and its token not revoked |
//! | `inbox/tenant_queues` | the requests that are not begun, with a queue for each tenant |
//! | `inbox/tenant_traffic` | the limits of streams and rates, with a `token_bucket` for each rate |
//! | [`poll_sender`] | sends to the inbox from a `poll` function; holds the requests that wait because of a rate |
//!
//! Invariants: exactly one task changes the replica's state. No lock is held across an await. Every queue is bounded.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod admission;
pub mod audit;
pub mod client_origin;
pub mod clock;
pub mod delivery_queue;
pub mod disk;
pub mod disk_history;
pub mod driver;
pub mod durable;
pub mod events;
pub mod handles;
pub mod inbox;
#[cfg(any(test, feature = "mock-driver"))]
pub mod mock_driver;
pub mod monitor;
mod pending_calls;
pub mod poll_sender;
pub mod published;
pub mod scheduler;
pub mod takeover_view;
pub mod telemetry;
