//! Fuzz targets: functions that hand arbitrary bytes to a part of Quorate, and panic if it misbehaves.
//!
//! `tests/fuzz/run` runs one of them under libFuzzer. The tests of this crate run each with its seeds and with seeded
//! random input.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod choices;
mod deployment;
mod envelope;
pub mod hits;
mod json;
mod protobuf;
mod released;
mod targets;
#[cfg(test)]
mod tests;
mod vocabulary;

pub use self::targets::{TARGETS, Target};
