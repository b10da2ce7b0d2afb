//! `Pool`: a connection to each instance of a service.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tonic::Status;
use tonic::codegen::http::Uri;
use tonic::transport::{self, Channel, Endpoint};

use crate::Client;
use crate::core::backoff::Backoff;
use crate::recipes::task::Task;
use crate::recipes::{CacheState, CachedChildren};

/// Time for which the last instances stay when all are gone: after an outage, they may register anew at the same moment.
/// Calls wait as long for the first list.
const GRACE: Duration = Duration::from_secs(5);

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Pool {
    /// By address.
    links: BTreeMap<Arc<str>, Link>,
    /// Why there is no instance.
    vacancy: Option<String>,
}

#[derive(Debug, Default)]
enum Link {
    #[default]
    Connecting,
    Up(Channel),
    Down(String),
}

impl Pool {
    /// Returns whether the instance was taken for connected.
    pub(super) fn reconnect(&mut self, address: &str) -> bool {
        self.links.get_mut(address).filter(|link| matches!(link, Link::Up(_))).map(std::mem::take).is_some()
    }

    /// `None` while it is worth waiting.
    fn choose(&self, turn: usize) -> Option<Result<(Arc<str>, Channel), Status>> {
        let mut up = self.links.iter().filter(|(_, link)| matches!(link, Link::Up(_)));
        let chosen = turn.checked_rem(up.clone().count()).and_then(|index| up.nth(index));
        match chosen.or_else(|| self.links.iter().max_by_key(|(_, link)| matches!(link, Link::Connecting))) {
            Some((address, Link::Up(channel))) => Some(Ok((Arc::clone(address), channel.clone()))),
            Some((_, Link::Connecting)) => None,
            Some((address, Link::Down(cause))) => {
                Some(Err(Status::unavailable(format!("no instance can be reached; {address}: {cause}"))))
            }
            None => self.vacancy.as_ref().map(|cause| Err(Status::unavailable(cause))),
        }
    }
}

/// Returns the address and the connection of the instance whose turn it is.
pub(super) async fn pick(pool: &watch::Sender<Pool>, turn: usize) -> Result<(Arc<str>, Channel), Status> {
    let mut changes = pool.subscribe();
    loop {
        if let Some(chosen) = changes.borrow_and_update().choose(turn) {
            return chosen;
        }
        changes.changed().await.expect("the sender is borrowed");
    }
}

/// Keeps the pool equal to the children of a path.
pub(super) async fn follow(
    client: Client,
    path: String,
    endpoint: impl Fn(&str) -> Result<Endpoint, transport::Error>,
    pool: watch::Sender<Pool>,
) {
    let mut cache = CachedChildren::start(&client, &path);
    let mut tasks = BTreeMap::<Arc<str>, Task>::new();
    let mut grace_ends = None;
    let mut reported = BTreeSet::new();
    loop {
        let mut states = cache.states();
        let mut health = cache.health().states();
        let state = states.borrow_and_update().clone();
        let stale = health.borrow_and_update().clone();
        let mut listed = BTreeMap::<Arc<str>, Endpoint>::new();
        let mut skipped = BTreeSet::new();
        for instance in cache.all() {
            let address = address_in(instance.data.as_deref().unwrap_or_default()).map_err(str::to_owned);
            match address.and_then(|address| Ok((endpoint(&address).map_err(describe)?, address))) {
                Ok((endpoint, address)) => listed.extend([(address.into(), endpoint)]),
                Err(cause) => skipped.extend([format!("{}: {cause}", instance.path)]),
            }
        }
        for cause in skipped.difference(&reported) {
            tracing::warn!(cause, "instance skipped");
        }
        let vacancy = match (stale.map(|stale| stale.error), skipped.first()) {
            (Some(error), _) if error.is_retryable() => format!("Quorate unreachable, so {path} is unknown: {error}"),
            (Some(error), _) => format!("not allowed to list {path}: {error}"),
            (None, Some(cause)) => format!("no instances that can be called; {cause}"),
            (None, None) => format!("no instances are registered at {path}"),
        };
        reported = skipped;

        let needs_grace = listed.is_empty() && (!tasks.is_empty() || state == CacheState::Filling);
        grace_ends = needs_grace.then(|| grace_ends.unwrap_or_else(|| Instant::now() + GRACE));
        let pending = grace_ends.filter(|end| *end > Instant::now());
        if pending.is_none() {
            tasks.retain(|address, _| listed.contains_key(address));
            pool.send_modify(|pool| {
                let link = |address: &Arc<str>| (Arc::clone(address), pool.links.remove(address).unwrap_or_default());
                *pool = Pool { links: listed.keys().map(link).collect(), vacancy: Some(vacancy) };
            });
            for (address, endpoint) in listed {
                let connect = || Task::spawn(stay_connected(Arc::clone(&address), endpoint, pool.clone()));
                tasks.entry(Arc::clone(&address)).or_insert_with(connect);
            }
        }
        tokio::select! {
            _ = states.changed() => {}
            _ = health.changed() => {}
            () = sleep_until(pending.unwrap_or_else(Instant::now)), if pending.is_some() => {}
            () = sleep(GRACE), if matches!(state, CacheState::Ended(_)) => cache = CachedChildren::start(&client, &path),
        }
    }
}

async fn stay_connected(address: Arc<str>, endpoint: Endpoint, pool: watch::Sender<Pool>) {
    let limit = endpoint.get_connect_timeout().unwrap_or(CONNECT_TIMEOUT);
    let endpoint = endpoint.connect_timeout(limit);
    let mut failures = 0;
    loop {
        // The endpoint's own limit leaves out the handshakes.
        let link = match timeout(limit, endpoint.connect()).await {
            Ok(connected) => connected.map_or_else(|error| Link::Down(describe(error)), Link::Up),
            Err(elapsed) => Link::Down(elapsed.to_string()),
        };
        failures = if matches!(link, Link::Up(_)) { 0 } else { failures + 1 };
        pool.send_if_modified(|pool| pool.links.get_mut(&address).map(|present| *present = link).is_some());
        match failures {
            0 => drop(pool.subscribe().wait_for(|it| matches!(it.links.get(&address), Some(Link::Connecting))).await),
            _ => sleep(Backoff::RETRY.random_wait(failures)).await,
        }
    }
}

fn describe(error: transport::Error) -> String {
    super::root_cause(&error).to_string()
}

fn address_in(data: &[u8]) -> Result<String, &'static str> {
    let text = match serde_json::from_slice::<Value>(data) {
        Ok(instance) if instance["enabled"] == false => return Err("it is not enabled"),
        Ok(instance) => {
            let port = if instance["port"].is_null() { &instance["sslPort"] } else { &instance["port"] };
            match instance["address"].as_str().unwrap_or_default().trim_matches(['[', ']']) {
                host if host.contains(':') => format!("[{host}]:{port}"),
                host => format!("{host}:{port}"),
            }
        }
        Err(_) => String::from_utf8_lossy(data).into_owned(),
    };
    let uri = text.trim().parse::<Uri>().unwrap_or_default();
    let address = uri.host().filter(|host| !host.is_empty()).zip(uri.port_u16());
    address.map(|(host, port)| format!("{host}:{port}")).ok_or("its data is neither HOST:PORT nor Curator's JSON")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_in_all_forms() {
        for (data, expected) in [
            (" search-1:80\r\n", Some("search-1:80")),
            ("http://[::1]:80/", Some("[::1]:80")),
            (r#"{"address":"::1","port":null,"sslPort":443}"#, Some("[::1]:443")),
            (r#"{"address":"a","port":80,"enabled":false}"#, None),
            (r#"{"port":80}"#, None),
            ("search-1", None),
            ("a:65536", None),
            ("", None),
        ] {
            assert_eq!(address_in(data.as_bytes()).ok().as_deref(), expected, "{data}");
        }
    }
}
