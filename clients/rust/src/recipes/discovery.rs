//! `Services`: service discovery.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::watch;

use super::cache::{CacheState, CachedChildren, CachedZnode};
use super::paths::join_path;
use super::persistent_ephemeral::PersistentEphemeral;
use super::znodes::list_names;
use crate::{Client, Data, Error, Health};

/// Service discovery: instances are the znodes `<path>/<service>/<instance>`, as in Curator. The data of an instance
/// can be any bytes, for example an address; Curator's clients use JSON.
///
/// A failed instance is listed until its session ends, so callers have to handle instances that do not respond.
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use std::time::Duration;
/// use quorate_client::recipes::Services;
///
/// let services = Services::new(&client, "/services");
/// let offered = services.register("search", "host-7", "10.0.0.7:80", Duration::from_secs(10));
/// offered.present().await?;
///
/// let searchers = services.follow("search");
/// searchers.ready().await?;
/// println!("{:?}", searchers.round_robin().map(|instance| instance.data.clone()));
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Services {
    client: Client,
    path: String,
}

impl Services {
    /// Creates a handle for the services at a path.
    #[must_use]
    pub fn new(client: &Client, path: impl Into<String>) -> Services {
        Services { client: client.clone(), path: path.into() }
    }

    /// Lists the names of services that have instances, or had instances until recently.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn names(&self) -> Result<Vec<String>, Error> {
        list_names(&self.client, &self.path).await
    }

    /// Registers an instance until the returned value is dropped. `timeout` is the timeout of the session that owns the
    /// instance's znode.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use = "the instance is registered until this is dropped"]
    pub fn register(
        &self,
        service: &str,
        instance: &str,
        data: impl Into<Data>,
        timeout: Duration,
    ) -> PersistentEphemeral {
        PersistentEphemeral::start(&self.client, join_path(&join_path(&self.path, service), instance), data, timeout)
    }

    /// Follows the instances of a service until the returned value is dropped.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use]
    pub fn follow(&self, service: &str) -> Instances {
        let all = CachedChildren::start(&self.client, join_path(&self.path, service));
        Instances { all, picks: AtomicUsize::new(0) }
    }
}

/// Instances of a service.
#[derive(Debug)]
pub struct Instances {
    all: CachedChildren,
    /// Number of calls of [`Instances::round_robin`].
    picks: AtomicUsize,
}

impl Instances {
    /// Waits for the initial list.
    ///
    /// # Errors
    /// The error that ended the watch.
    pub async fn ready(&self) -> Result<(), Error> {
        self.all.ready().await
    }

    /// Returns all instances, sorted by name.
    #[must_use]
    pub fn all(&self) -> Vec<Arc<CachedZnode>> {
        self.all.all()
    }

    /// Whether the list is current.
    #[must_use]
    pub fn health(&self) -> Health {
        self.all.health()
    }

    /// Progress of the list, as a watch channel. Every change of the instances notifies the receiver.
    #[must_use]
    pub fn states(&self) -> watch::Receiver<CacheState> {
        self.all.states()
    }

    /// Returns the next instance in turn.
    #[must_use]
    pub fn round_robin(&self) -> Option<Arc<CachedZnode>> {
        let all = self.all();
        let index = self.picks.fetch_add(1, Ordering::Relaxed).checked_rem(all.len())?;
        all.into_iter().nth(index)
    }

    /// Returns a random instance.
    #[must_use]
    pub fn random(&self) -> Option<Arc<CachedZnode>> {
        let all = self.all();
        // If the system has no randomness, pick instances in turn.
        let Ok(random) = getrandom::u32() else { return self.round_robin() };
        let index = (random as usize).checked_rem(all.len())?;
        all.into_iter().nth(index)
    }
}
