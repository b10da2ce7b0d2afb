//! `CallerClients`: clients that send calls with the credentials and the chosen tenants of the gateway's callers.
//!
//! A Channel is a gRPC stream that carries many calls of one caller. The credentials and the chosen tenant determine
//! the caller, so each combination of them has Channels of its own, and a slow request delays only requests of the same
//! caller. The Channels share the connections. All callers without credentials count as one caller. Their Channels
//! close when idle, too, so that the metrics of the servers show whether there are still such callers.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quorate_client::Client;
use quorate_sync::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{self, Instant};
use tokio_util::task::AbortOnDropHandle;

use crate::caller::authorization::Authorization;
use crate::caller::tenant::CallerTenant;

/// Maximum number of callers whose Channels stay open between requests. A caller counts once for each thread on which
/// it has Channels.
pub(crate) const CLIENTS_MAX: usize = 1_024;
/// Time without a new request after which the Channels of a caller are closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Number of checks for idle clients within the timeout.
const CHECKS_PER_TIMEOUT: u32 = 6;

/// See [`key`].
type ClientsByKey = Mutex<HashMap<Box<str>, CallerClient>>;

pub(crate) struct CallerClients {
    /// The gateway's own client, without the credentials of a caller.
    base: Client,
    by_key: Arc<ClientsByKey>,
    /// One for each client, on all threads.
    permits: Arc<Semaphore>,
    /// Started with the first client.
    sweeper: OnceLock<AbortOnDropHandle<()>>,
}

struct CallerClient {
    client: Client,
    tenant: CallerTenant,
    used_at: Instant,
    _permit: OwnedSemaphorePermit,
}

impl CallerClients {
    /// Creates clients that have the connections and settings of `base`.
    pub(crate) fn new(base: Client) -> CallerClients {
        let permits = Arc::new(Semaphore::new(CLIENTS_MAX));
        CallerClients { base, by_key: Arc::default(), permits, sweeper: OnceLock::new() }
    }

    /// As [`CallerClients::new`], but within the same limit as these clients.
    pub(crate) fn for_another_thread(&self, base: Client) -> CallerClients {
        CallerClients { permits: Arc::clone(&self.permits), ..CallerClients::new(base) }
    }

    /// Returns the client for these credentials and the chosen tenant, or for all callers without credentials. If there
    /// are too many clients already, the result is a client for only this request, which opens no Channels.
    pub(crate) fn get(&self, authorization: Option<Authorization<'_>>, tenant: Option<&str>) -> (Client, CallerTenant) {
        let key = key(authorization, tenant);
        if let Some(known) = self.by_key.lock().get_mut(&*key) {
            known.used_at = Instant::now();
            return (known.client.clone(), known.tenant.clone());
        }
        // The credentials are parsed without the lock, under which a panic would abort the process.
        let client = match authorization {
            Some(authorization) => authorization.client(&self.base),
            None => self.base.with_own_channels(),
        };
        let client = match tenant {
            Some(tenant) => client.with_tenant(tenant),
            None => client,
        };
        let tenant = match authorization {
            Some(Authorization::Token(_)) => CallerTenant::of(&client),
            Some(Authorization::Password(_)) | None => CallerTenant::default(),
        };
        // The servers refuse invented tokens, but accept invented passwords. Those must leave space for tokens.
        let reserved = match authorization {
            Some(Authorization::Password(_)) => CLIENTS_MAX / 2,
            Some(Authorization::Token(_)) | None => 0,
        };
        let permit = match Arc::clone(&self.permits).try_acquire_owned() {
            Ok(permit) if self.permits.available_permits() >= reserved => permit,
            _ => return (client.unary(), tenant),
        };
        let new = CallerClient { client, tenant, used_at: Instant::now(), _permit: permit };
        self.sweeper.get_or_init(|| AbortOnDropHandle::new(tokio::spawn(sweep(Arc::clone(&self.by_key)))));
        let mut by_key = self.by_key.lock();
        let kept = by_key.entry(key.into()).or_insert(new);
        (kept.client.clone(), kept.tenant.clone())
    }

    /// Drops the client for a caller that the servers have refused, so that refused callers do not use up the limit.
    /// Their next request gets a new client. With the old one it would wait, because a Channel delays its next attempt
    /// after a refusal.
    pub(crate) fn forget(&self, authorization: Option<Authorization<'_>>, tenant: Option<&str>) {
        self.by_key.lock().remove(&*key(authorization, tenant));
    }
}

/// The key of a caller's client: its credentials, which are empty for callers without any, and the tenant after a
/// space. Only callers with credentials can choose a tenant.
fn key<'a>(authorization: Option<Authorization<'a>>, tenant: Option<&str>) -> Cow<'a, str> {
    let credentials = authorization.map(Authorization::key).unwrap_or_default();
    match tenant {
        None => credentials,
        Some(tenant) => Cow::Owned(format!("{credentials} {tenant}")),
    }
}

/// Drops idle clients at regular intervals, and never returns. Requests in progress keep their clients.
async fn sweep(by_key: Arc<ClientsByKey>) {
    let mut ticks = time::interval(IDLE_TIMEOUT / CHECKS_PER_TIMEOUT);
    loop {
        let now = ticks.tick().await;
        by_key.lock().retain(|_, known| now.duration_since(known.used_at) < IDLE_TIMEOUT);
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    fn token(text: &str) -> Option<Authorization<'_>> {
        Some(Authorization::Token(text))
    }

    fn kept_keys(clients: &CallerClients) -> Vec<String> {
        clients.by_key.lock().keys().map(|key| key.as_ref().to_owned()).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn idle_client_is_dropped() {
        let clients = CallerClients::new(Client::builder().build());
        drop([token("idle"), None, token("active")].map(|caller| clients.get(caller, None)));
        assert_eq!(kept_keys(&clients).len(), 3);
        time::sleep(IDLE_TIMEOUT / 2).await;
        drop(clients.get(token("active"), None));
        time::sleep(IDLE_TIMEOUT * 3 / 4).await;
        assert_eq!(kept_keys(&clients), ["active"]);
    }

    #[tokio::test]
    async fn each_tenant_of_a_token_has_a_client() {
        let clients = CallerClients::new(Client::builder().build());
        for tenant in [None, Some("shop"), Some("bank"), Some("shop")] {
            drop(clients.get(token("alice"), tenant));
        }
        clients.forget(token("alice"), Some("bank"));
        let mut kept = kept_keys(&clients);
        kept.sort_unstable();
        assert_eq!(kept, ["alice", "alice shop"]);
    }

    #[tokio::test]
    async fn clients_above_the_limit_have_no_channels_and_are_not_kept() {
        let clients = CallerClients::new(Client::builder().build());
        let is_unary =
            |number: usize| format!("{:?}", clients.get(token(&number.to_string()), None)).contains("dispatch: Unary");
        assert!(!(0..CLIENTS_MAX).any(is_unary) && is_unary(CLIENTS_MAX));
        let kept = kept_keys(&clients);
        assert_eq!((kept.len(), kept.contains(&CLIENTS_MAX.to_string())), (CLIENTS_MAX, false));
    }

    #[tokio::test]
    async fn passwords_leave_space_for_tokens() {
        let clients = CallerClients::new(Client::builder().build());
        for number in 0..CLIENTS_MAX {
            let encoded = STANDARD.encode(format!("{number}:"));
            drop(clients.get(Some(Authorization::Password(&encoded)), None));
        }
        assert_eq!(kept_keys(&clients).len(), CLIENTS_MAX / 2);
        drop(clients.get(token("alice"), None));
        assert!(kept_keys(&clients).contains(&"alice".to_owned()));
    }
}
