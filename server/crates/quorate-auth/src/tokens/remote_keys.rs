//! `RemoteKeys`: the keys of an issuer that publishes them at a URL.
//!
//! A token whose key is unknown is wrong only if a fetch that began after the token's arrival lacks the key, too. Until
//! then, the issuer may have published the key a moment ago.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_net::tls::file_status::{FileStatus, Problem};
use quorate_sync::{Mutex, RwLock};
use tokio::time::Instant;

use super::fetch_schedule::{FetchSchedule, Fetched, INTERVAL, RETRY_INTERVAL};
use super::kept_keys::KeptKeys;
use super::key_client::{FetchedKeys, KeyClient, KeyLocation};
use super::key_set::KeySet;
use super::provider::Endpoints;
use super::verified_tokens::Fingerprint;

/// Maximum number of unknown keys that are remembered. Callers with others are told to retry.
const UNKNOWN_MAX: usize = 1_000;

/// Time for which an unknown key is known to be missing. Caches of the issuer may delay a new key that long. Callers
/// that insist on a wrong key cause fetches at this interval, which leaves the pauses of [`FetchSchedule`] short.
const MISSING_TIME: Duration = Duration::from_secs(15);

pub(crate) struct RemoteKeys {
    /// Name of the issuer, for the log.
    issuer: String,
    client: KeyClient,
    /// `None` if fetched keys are not kept on disk.
    kept: Option<KeptKeys>,
    current: RwLock<Current>,
    /// By unknown key: the number of fetches that began before a token with it arrived.
    unknown: Mutex<HashMap<Fingerprint, u64>>,
    schedule: FetchSchedule,
    problem: Arc<Problem>,
}

/// Result of the last successful fetch.
#[derive(Clone, Default)]
struct Current {
    /// `None` before the first success.
    keys: Option<Arc<KeySet>>,
    /// Number and end of the fetch; `None` for keys of an earlier one.
    fetched: Option<(u64, Instant)>,
}

impl RemoteKeys {
    /// `known` are the keys from an earlier fetch.
    pub(crate) fn new(
        issuer: &str,
        location: KeyLocation,
        known: Option<Arc<KeySet>>,
        kept: Option<KeptKeys>,
        status: &FileStatus,
    ) -> RemoteKeys {
        let client = KeyClient::new(location);
        let known = known.or_else(|| kept.as_ref()?.read(issuer, &client.location).map(Arc::new));
        RemoteKeys {
            issuer: issuer.to_owned(),
            client,
            kept,
            current: RwLock::new(Current { keys: known, fetched: None }),
            unknown: Mutex::default(),
            schedule: FetchSchedule::new(),
            problem: status.add_file(),
        }
    }

    /// Sets the endpoints from an earlier fetch, so that people can sign in before the next one has ended.
    pub(crate) fn with_endpoints(self, known: Option<Endpoints>) -> RemoteKeys {
        *self.client.endpoints.lock() = known;
        self
    }

    pub(crate) fn location(&self) -> &KeyLocation {
        &self.client.location
    }

    pub(crate) fn endpoints(&self) -> Option<Endpoints> {
        self.client.endpoints.lock().clone()
    }

    pub(crate) fn current(&self) -> Option<Arc<KeySet>> {
        self.current.read().keys.clone()
    }

    /// Returns the current keys, and the number of fetches that had ended before, for [`RemoteKeys::wait`].
    pub(crate) fn snapshot(&self) -> (Option<Arc<KeySet>>, u64) {
        let ended = self.schedule.ended();
        (self.current(), ended)
    }

    /// Returns whether the issuer lacks the key `id`, which is not in the keys `used`. Requests a fetch if that is
    /// uncertain.
    pub(crate) fn is_missing(&self, id: Fingerprint, used: Option<&Arc<KeySet>>) -> bool {
        let mut unknown = self.unknown.lock();
        let current = self.current.read().clone();
        if current.keys.as_ref() != used {
            // The key may be in the current keys.
            return false;
        }
        if let (Some((number, end)), Some(begun)) = (current.fetched, unknown.get(&id))
            && number > *begun
            && end.elapsed() < MISSING_TIME
        {
            return true;
        }
        let begun = self.schedule.request();
        let answered = current.fetched.map_or(0, |(number, _)| number);
        if unknown.len() >= UNKNOWN_MAX {
            unknown.retain(|_, begun| *begun >= answered);
        }
        if unknown.len() < UNKNOWN_MAX {
            let asked = unknown.entry(id).or_insert(begun);
            if *asked < answered {
                *asked = begun;
            }
        }
        false
    }

    /// Waits until more than `ended` fetches have ended. Returns `false` if the keys cannot be fetched now.
    pub(crate) async fn wait(&self, ended: u64) -> bool {
        self.schedule.wait(ended).await
    }

    /// Fetches the keys whenever a fetch is due. Calls `on_change` after each fetch that has returned other keys.
    pub(crate) async fn keep_fresh(&self, on_change: impl Fn()) {
        let mut known = self.current();
        let on_end = || {
            let current = self.current();
            if current != known {
                on_change();
                known = current;
            }
        };
        self.schedule.run(|| self.fetch(), on_end).await;
    }

    pub(crate) async fn fetch(&self) -> Fetched {
        let issuer = self.issuer.as_str();
        let number = self.schedule.ended() + 1;
        match self.client.fetch().await {
            Ok(FetchedKeys { keys, document, fault }) => {
                let next = if fault.is_some() { RETRY_INTERVAL } else { INTERVAL };
                *self.problem.lock() = fault.map(|error| {
                    tracing::error!(issuer, error, "the issuer's keys are faulty; those that it lacks are withdrawn");
                    format!(
                        "issuer {issuer} has faulty keys ({error}); those that it lacks are withdrawn. Check the issuer"
                    )
                });
                let is_changed = self.replace(keys, number);
                if let Some(kept) = self.kept.clone() {
                    let issuer = issuer.to_owned();
                    let location = self.location().clone();
                    // No token waits for the disk.
                    tokio::task::spawn_blocking(move || kept.write(&issuer, &location, &document, is_changed));
                }
                Fetched { has_failed: false, next }
            }
            Err(error) => {
                let has_keys = self.current.read().keys.is_some();
                let effect = if has_keys { "the previous ones stay in use" } else { "its tokens are refused" };
                *self.problem.lock() =
                    Some(format!("cannot fetch the keys of issuer {issuer} ({error}); {effect}. Check the issuer"));
                if has_keys {
                    tracing::warn!(issuer, error, "cannot fetch keys for tokens; the previous ones stay in use");
                } else {
                    tracing::error!(issuer, error, "cannot fetch keys for tokens; the issuer's tokens are refused");
                }
                Fetched { has_failed: true, next: if has_keys { RETRY_INTERVAL } else { Duration::ZERO } }
            }
        }
    }

    /// Sets the keys that the fetch with this number has returned. Returns whether they are new.
    fn replace(&self, keys: KeySet, number: u64) -> bool {
        let mut unknown = self.unknown.lock();
        let mut current = self.current.write();
        current.fetched = Some((number, Instant::now()));
        // The same keys stay in place, because verified tokens depend on them.
        if current.keys.as_deref() == Some(&keys) {
            return false;
        }
        tracing::info!(issuer = self.issuer, "tokens are now verified with new keys");
        // The tokens of a withdrawn key are refused at once.
        for id in current.keys.iter().flat_map(|previous| previous.ids_missing_in(&keys)) {
            unknown.insert(Fingerprint::of(id), number - 1);
        }
        current.keys = Some(Arc::new(keys));
        true
    }
}
