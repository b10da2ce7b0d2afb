//! Each thread that serves clients has a second one for their TLS handshakes, from its first handshake on.
//!
//! A handshake takes as much CPU time as fifty requests, and after an outage all clients need one. On a thread of their
//! own, handshakes delay no request, and use the second core of a server that has no API threads.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::future::pending;
use std::io;

use quorate_sync::Mutex;
use tokio::runtime::{Builder, Handle};

/// By the [number](super::current) of the thread that they work for. They end with the process.
static RUNTIMES: Mutex<BTreeMap<usize, Handle>> = Mutex::new(BTreeMap::new());

/// Returns the runtime for the handshakes of this thread. It has only timers: a socket stays registered with the runtime
/// that has accepted it.
///
/// # Errors
/// If its thread cannot be started.
pub(crate) fn runtime() -> io::Result<Handle> {
    match RUNTIMES.lock().entry(super::current()) {
        Entry::Occupied(known) => Ok(known.get().clone()),
        Entry::Vacant(new) => {
            let runtime = super::start_runtime(name(*new.key()), Builder::enable_time, |it| it.block_on(pending()))?;
            Ok(new.insert(runtime).clone())
        }
    }
}

/// Returns the names and runtimes of the threads that were started.
pub(super) fn started() -> Vec<(String, Handle)> {
    RUNTIMES.lock().iter().map(|(number, runtime)| (name(*number), runtime.clone())).collect()
}

fn name(number: usize) -> String {
    format!("tls-{}", super::name(number))
}
