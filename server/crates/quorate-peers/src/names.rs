//! `Names`: the addresses of the other servers' host names.
//!
//! Names are looked up in the background, so that a slow name server delays no connection to a known address. The
//! addresses of a name stay in use until a lookup returns others: a failed lookup removes none.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_sync::Mutex;
use tokio::sync::{Notify, watch};

use super::limits::ADDRESSES_MAX;

/// Duration from which a lookup is logged.
const SLOW_LOOKUP: Duration = Duration::from_millis(500);

/// Returns the addresses of `host:port`. May block.
pub type LookUp = fn(&str) -> io::Result<Vec<SocketAddr>>;

/// For each `host:port`, the address at which its server last answered.
pub type LastAddresses = watch::Sender<BTreeMap<String, SocketAddr>>;

pub(super) fn ask_system(name: &str) -> io::Result<Vec<SocketAddr>> {
    name.to_socket_addrs().map(Vec::from_iter)
}

#[derive(Debug)]
pub(super) struct Names {
    look_up: LookUp,
    last_addresses: LastAddresses,
    lookups: Mutex<BTreeMap<String, Lookups>>,
    /// Wakes all waiters when a lookup has returned a new address.
    pub(super) found: Notify,
    /// Wakes all waiters when a lookup has ended.
    ended: Notify,
}

/// The lookups of one name.
#[derive(Debug, Default)]
struct Lookups {
    /// The result of the last one that succeeded.
    addresses: Vec<SocketAddr>,
    /// Why the last one failed.
    error: Option<String>,
    was_slow: bool,
    is_running: bool,
}

impl Names {
    pub(super) fn new(look_up: LookUp, last_addresses: LastAddresses) -> Names {
        Names { look_up, last_addresses, lookups: Mutex::default(), found: Notify::new(), ended: Notify::new() }
    }

    /// Returns the known addresses of a name, first the one that last worked.
    pub(super) fn addresses(&self, name: &str) -> Vec<SocketAddr> {
        if let Ok(address) = name.parse() {
            return vec![address];
        }
        let last = self.last_addresses.borrow().get(name).copied();
        let mut addresses = self.lookups.lock().get(name).map(|known| known.addresses.clone()).unwrap_or_default();
        addresses.sort_by_key(|address| Some(*address) != last);
        addresses.truncate(ADDRESSES_MAX);
        if addresses.is_empty() { Vec::from_iter(last) } else { addresses }
    }

    /// Returns why the last lookup of a name has failed.
    pub(super) fn error(&self, name: &str) -> Option<String> {
        self.lookups.lock().get(name)?.error.clone()
    }

    pub(super) fn on_answered(&self, name: &str, address: SocketAddr) {
        if name.parse::<SocketAddr>().is_err() {
            self.last_addresses.send_if_modified(|last| last.insert(name.to_owned(), address) != Some(address));
        }
    }

    /// Forgets all other names.
    pub(super) fn retain(&self, names: &[String]) {
        self.lookups.lock().retain(|name, lookups| lookups.is_running || names.contains(name));
        self.last_addresses.send_if_modified(|last| last.extract_if(.., |name, _| !names.contains(name)).count() > 0);
    }

    /// Starts a lookup, unless one is running.
    pub(super) fn refresh(self: &Arc<Self>, name: &str) {
        if name.parse::<SocketAddr>().is_ok()
            || std::mem::replace(&mut self.lookups.lock().entry(name.to_owned()).or_default().is_running, true)
        {
            return;
        }
        let names = Arc::clone(self);
        let owned = name.to_owned();
        let began = Instant::now();
        // A lookup cannot be cancelled. In a blocking task of the runtime, it would delay the end of the process.
        let thread = std::thread::Builder::new().name("lookup".to_owned());
        if let Err(error) = thread.spawn(move || names.end_lookup(&owned, (names.look_up)(&owned), began)) {
            self.end_lookup(name, Err(error), began);
        }
    }

    /// Waits until no lookup of the name is running.
    pub(super) async fn wait_for(&self, name: &str) {
        loop {
            let ended = self.ended.notified();
            if !self.lookups.lock().get(name).is_some_and(|lookups| lookups.is_running) {
                return;
            }
            ended.await;
        }
    }

    fn end_lookup(&self, name: &str, result: io::Result<Vec<SocketAddr>>, began: Instant) {
        let known = self.addresses(name);
        let took = began.elapsed();
        let error = result.as_ref().err().map(io::Error::to_string);
        let was_slow = took >= SLOW_LOOKUP;
        let before = {
            let mut all = self.lookups.lock();
            let lookups = all.entry(name.to_owned()).or_default();
            let addresses = result.unwrap_or_else(|_| lookups.addresses.clone());
            std::mem::replace(lookups, Lookups { addresses, error: error.clone(), was_slow, is_running: false })
        };
        if self.addresses(name).iter().any(|address| !known.contains(address)) {
            self.found.notify_waiters();
        }
        self.ended.notify_waiters();
        // Only changes are logged: the name of a missing server is looked up again and again.
        let ms = took.as_millis() as u64;
        match error {
            Some(error) if before.error.is_none() => {
                tracing::warn!(name, %error, ms, ?known, "cannot resolve the name of a peer: check `getent hosts`");
            }
            None if was_slow && !before.was_slow => {
                tracing::warn!(name, ms, "resolving the name of a peer is slow: check the name servers");
            }
            _ => {}
        }
    }
}
