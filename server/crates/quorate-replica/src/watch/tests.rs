//! Tests of streaming watches and streamed trees. Most compare deliveries as lines of text: see `world`.

mod access;
mod acl;
mod memory;
mod model;
mod past;
mod replaced;
mod scale;
mod streaming;
mod tenants;
mod trees;
pub(in crate::watch) mod world;
