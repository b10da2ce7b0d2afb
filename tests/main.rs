//! Tests of real server processes through all APIs, and checks of the source files (`tidy`).
//! They use namespaces, `/proc` and socket filters.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used)]

mod clients;
mod cluster;
mod compat;
mod tidy;
