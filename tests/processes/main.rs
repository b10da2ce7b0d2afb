//! Tests of real server processes through all APIs, and checks of the source files (`tidy`).
//! They use namespaces, `/proc` and socket filters.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used)]

mod apis;
mod capacity;
mod cli;
mod clients;
mod compat;
mod disks;
mod ensemble;
mod operations;
mod random;
mod rust_client;
mod security;
mod tidy;
mod zookeeper;

use std::time::Duration;

/// Pause between the writes of a client that writes until its test stops it. Most of the processor time remains for the
/// servers and for other tests.
const WRITE_PAUSE: Duration = Duration::from_millis(2);
