//! Tests of agreement between simulated servers: scenarios, many of which reproduce known bugs of ZooKeeper, and a
//! random walk that searches for new bugs.
//!
//! | file | holds |
//! | --- | --- |
//! | `rng` | the only source of randomness: the same seed gives the same run |
//! | `disk` | a disk that can lose operations in flight in a crash |
//! | `network` | links, and connections that lose their last messages when they are cut |
//! | `world`, `storage`, `connections` | servers, their disks, and the network, on one virtual clock |
//! | `oracle` | a record of everything that was ever logged, durable, promised or committed on any server |
//! | `invariants` | the invariants, checked at every step |
//! | `faults` | the faults that the random walk injects, and how often |
//! | `walk` | the random walk: a phase with faults, then one without, in which all servers have to converge |
//! | `mutations` | deliberate errors, compiled only by `tests/mutations/run` |
//! | `scenarios` | scenarios, each named after the behaviour that it checks |

#![allow(clippy::unwrap_used)]

mod connections;
mod disk;
mod faults;
mod invariants;
#[cfg(quorate_mutations)]
mod mutations;
mod network;
mod oracle;
mod rng;
mod scenarios;
mod storage;
mod walk;
mod world;
