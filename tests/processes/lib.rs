//! A harness for tests of real processes: servers and ensembles, networks that can be cut, disks that fail, clocks that
//! jump, and a real ZooKeeper. Also the runner of the conformance vectors.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod conformance;
pub mod harness;
