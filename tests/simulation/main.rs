//! CPU-bound tests: the simulator, the isolation of tenants, random histories of the tree compared with the model, and
//! model checking of the agreement protocol.
//!
//! They are a separate program, which is compiled with optimization. Tests of real processes mostly wait, and are
//! compiled without optimization.
#![allow(clippy::unwrap_used)]

mod protocol;
mod seeds;
mod sim;
mod tenants;
mod validate;

/// The server's allocator. The simulator spends most of its time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
