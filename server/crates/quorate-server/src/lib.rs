//! A whole Quorate server as a library: reads its settings, and assembles it from the other crates.
//!
//! | module | holds |
//! | --- | --- |
//! | [`config`] | settings and their sources, from which the configuration of each part is built |
//! | [`server`] | one running server: starts the parts, and stops them |
//! | [`admin`] | HTTP routes for operators |
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod admin;
pub mod config;
pub mod server;
