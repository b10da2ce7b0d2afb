//! The deterministic part of one server: agreement, replicated state, sessions, watches and the request pipeline,
//! without I/O and without a clock.
//!
//! [`Replica::step`] handles one [`Input`] at a given time, and appends the resulting [`Effects`]. The driver calls it
//! in production, and the simulator in tests. A *turn* is a batch of steps that ends with [`Replica::flush`].
//!
//! The replica is composed of components. A component owns its state, and keeps no reference to another component. It
//! works with the shared `context`, which also collects the work for other components. If a method needs a second
//! component, [`Replica`] passes it as an argument.
//!
//! | file | contents |
//! | --- | --- |
//! | [`replica`] | the components, the loop that handles their results, and periodic tasks |
//! | `requests/` | passes client requests to the components, and keeps the order of each client |
//! | `outputs` | passes the outputs of agreement to the components |
//! | `context` | what all components share: `agreement`, `pipeline`, `unanswered` and more |
//! | `unanswered` | requests that wait for a leader or a later state, and answers that are not valid yet |
//! | `writes`, `reads/` | the txns and limits of writes, reads of the tree, long lists and counts of descendants |
//! | `learner_requests` | forwarded requests that wait for the budget of a turn |
//! | `staleness` | how old the state may be, and which reads it can serve |
//! | `sessions/` | session timeouts, and the one outbox that owns a session |
//! | `keep_alives` | makes sure that the leader has heard of a keep-alive before it is answered |
//! | `membership/` | reconfiguration and transfer of leadership; `config_znode`: the configuration for clients |
//! | `snapshots`, `in_flight`, `disk_space`, `memory` | the state on disk, and limits of disk space and memory |
//! | `snapshot_pressure` | writes that wait while a snapshot lacks memory |
//! | `memory_scrubber/` | verifies the state in memory, and holds votes that decide which server is wrong |
//! | `restores` | the replacement of the state by a backup |
//! | `takeover` | the phases of taking over a ZooKeeper ensemble, and what clients may do in each |
//! | `expiry`, `deletion_budget` | deletion of empty containers and expired TTL znodes, and the pace of expiry |
//! | `tenants` | the deletion of a tenant's data, and the extension of revocations |
//! | `previous_release` | writes for a leader that is not upgraded yet |
//! | `timeline` | rejects zxids from before the restore of a backup, or from another ensemble |
//! | [`history`], `watch/` | the window of past changes, and the watches |
//! | [`input`], [`effect`], `messages` | inputs, effects and messages between replicas, as plain data |
//! | [`decision`] | what operators learn about elections, their own requests, and the ends of sessions |
//! | [`outbox`] | the bounded queue between a replica and one client |
//! | `reservations` | flow control: the memory for replies and slices, for which an outbox may have to wait |
//! | [`recovery`] | builds a replica from a snapshot and a log |
//! | `status`, `inspection`, `errors` | figures and lists for operators, and errors that several components return |
//! | [`config`], [`limits`], `work_budget` | settings, limits, and the maximum work of one turn |
//!
//! Invariants:
//! - Only the thread that calls `step` changes the state.
//! - A watch event is emitted before any reply that shows the change. Only a watch that resumes from the past may be
//!   behind replies, until it has caught up.
//! - An effect that depends on the disk is emitted only after the disk has reported.
//! - Every queue has a maximum in [`limits`].
//! - Work whose size clients decide is done in slices, one in each turn. Only a single txn is never divided.
#![no_std]
#![cfg_attr(test, allow(clippy::unwrap_used))]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod agreement;
pub mod config;
mod context;
pub mod decision;
mod deletion_budget;
mod disk_space;
pub mod effect;
mod errors;
mod expiry;
pub mod forwarded;
pub mod history;
mod in_flight;
pub mod input;
mod inspection;
mod installation;
mod keep_alives;
mod learner_requests;
pub mod limits;
mod membership;
mod memory;
mod memory_scrubber;
mod messages;
pub mod operators;
pub mod outbox;
mod outputs;
mod pipeline;
mod previous_release;
mod reads;
pub mod recovery;
pub mod replica;
mod requests;
mod reservations;
mod restores;
mod sessions;
mod snapshot_pressure;
mod snapshots;
mod staleness;
mod status;
mod takeover;
mod tenants;
mod timeline;
mod unanswered;
mod watch;
mod work_budget;
mod writes;

pub use config::Config;
pub use decision::Decision;
pub use effect::{AddressCheck, Delivery, DiskOp, Effects, Halted, SessionEnd, SnapshotOp, WatchItem, ZkEvent};
pub use input::{Checked, ClientInput, Control, Damage, DiskInput, Input, LoadedState, Order, SpaceLevel};
pub use memory::{Footprint, SpareMemory};
pub use messages::reencode_payload;
pub use outbox::Outbox;
pub use recovery::{RecoveredState, Recovery};
pub use replica::{Replica, Workload};
pub use reservations::{Demand, OutboxReservation};
pub use watch::ids::WatchIds;
pub use watch::replay::{Interruption, NeededChanges, Question, Replay};
pub use watch::sample::SampledWatch;
pub use writes::UnknownTxn;

/// A hash map with the seed [`Config::hash_seed`]. Its iteration order must not affect any result. It
/// rehashes all entries when it grows: see [`quorate_tree::GradualMap`] for more than one entry per connection.
pub(crate) type Map<K, V> = hashbrown::HashMap<K, V, foldhash::fast::FixedState>;
