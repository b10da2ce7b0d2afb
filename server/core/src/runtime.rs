//! The event loop around the deterministic replica, and its queues.
//!
//! | queue | from | to | purpose |
//! | --- | --- | --- | --- |
//! | [`inbox`] | APIs, peers, disk threads | replica | the only input; of each client, it has at most one batch of requests |
//! | `delivery_queue` | replica | one client's stream | limits the unread data of a client |
//! | `pending_calls` | replica | unary calls | a slot in a table instead of an allocation for each call |
//! | `DiskQueue` in [`disk`] | replica | a disk thread | taken as a whole, so that one sync serves many records |
//!
//! `driver` is the loop: drain, step, flush, dispatch. [`scheduler`] decides what each of its turns does. `disk` has the
//! log thread and the snapshot thread, which run the code in [`durable`]. `poll_sender` sends to the inbox from a `poll`
//! function. The APIs read `published` and `clock` without a request to the replica.
//!
//! Tenants take turns, and have limits:
//!
//! | module | holds |
//! | --- | --- |
//! | `inbox/turns` | the requests that are not begun, with a queue for each tenant |
//! | `inbox/tenant_traffic` | the limits of streams and rates, with a `token_bucket` for each rate |
//! | `poll_sender` | the requests of a stream that wait because of a rate |

pub(crate) mod client_origin;
pub(crate) mod clock;
pub mod delivery_queue;
pub mod disk;
pub(crate) mod driver;
pub mod durable;
pub mod inbox;
mod pending_calls;
pub(crate) mod poll_sender;
pub(crate) mod published;
pub mod scheduler;
