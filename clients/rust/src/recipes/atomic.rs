//! `Atomic` and `Counter`: values with atomic updates.

use std::marker::PhantomData;

use bytes::Bytes;

use super::retry::{retry, retry_unless_applied};
use super::value::Value;
use crate::core::backoff::Backoff;
use crate::{CallOptions, Client, Consistency, Error, Reason};

/// A value in a znode with atomic updates by many clients (Curator's `DistributedAtomicValue`).
///
/// No update is lost: if another client changes the value first, the update runs again on the new value. Clients do not
/// queue, so under contention an update can need many attempts. If the client cannot find out whether a write was
/// applied, the update fails with [`Error::maybe_applied`]. It has then taken effect once or not at all.
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::Atomic;
///
/// let motto = Atomic::<String>::new(&client, "/motto");
/// let now = motto.update(|motto| format!("{}!", motto.unwrap_or_default())).await?;
/// assert_eq!(motto.get().await?.map(|motto| motto.value), Some(now.value));
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Atomic<T> {
    client: Client,
    path: String,
    value: PhantomData<fn() -> T>,
}

/// A value and the txn that wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Versioned<T> {
    /// The value.
    pub value: T,
    /// Zxid of the txn that wrote the value. Each write of a znode has another mzxid.
    pub mzxid: u64,
}

impl<T> Clone for Atomic<T> {
    fn clone(&self) -> Atomic<T> {
        Atomic { client: self.client.clone(), path: self.path.clone(), value: PhantomData }
    }
}

impl<T: Value> Atomic<T> {
    /// Creates a handle for the value at a path.
    #[must_use]
    pub fn new(client: &Client, path: impl Into<String>) -> Atomic<T> {
        Atomic { client: client.clone(), path: path.into(), value: PhantomData }
    }

    /// Returns the newest value; `None` if the znode does not exist.
    ///
    /// # Errors
    /// See [`Error`]; [`Reason::BadArguments`] if the data is not a valid value.
    pub async fn get(&self) -> Result<Option<Versioned<T>>, Error> {
        self.read(Some(Consistency::Linearizable)).await
    }

    /// Sets the value unconditionally. Returns the zxid of the write.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn set(&self, value: &T) -> Result<u64, Error> {
        loop {
            match retry_unless_applied(|| self.client.set(&self.path, value.to_data()).upsert().send()).await {
                Ok(updated) => return Ok(updated.stat.mzxid),
                Err(error) if error.maybe_applied() => return Err(error),
                // An upsert does not create parents.
                Err(error) if matches!(error.reason(), Reason::NoParent | Reason::NoNode) => {}
                Err(error) => return Err(error),
            }
            if let Some(mzxid) = self.compare_and_set(None, value).await? {
                return Ok(mzxid);
            }
        }
    }

    /// Sets the value if the mzxid of the present value is `expected`. With `expected` = `None`, sets the value only if
    /// the znode does not exist. Returns the zxid of the write, or `None` if the value was not as expected.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn compare_and_set(&self, expected: Option<u64>, value: &T) -> Result<Option<u64>, Error> {
        let data = value.to_data();
        let written = match expected {
            None => {
                let create = self.client.create(&self.path, data).parents();
                retry_unless_applied(|| create.clone().send()).await.map(|created| created.stat.mzxid)
            }
            Some(mzxid) => {
                let set = self.client.set(&self.path, data).mzxid(mzxid);
                retry_unless_applied(|| set.clone().send()).await.map(|updated| updated.stat.mzxid)
            }
        };
        match written {
            Ok(mzxid) => Ok(Some(mzxid)),
            // A delayed attempt at a creation can still succeed. One at a replacement cannot: an mzxid never comes
            // back.
            Err(error) if expected.is_none() && error.maybe_applied() => Err(error),
            Err(error) if matches!(error.reason(), Reason::NodeExists | Reason::BadVersion | Reason::NoNode) => {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    /// Replaces the value with the result of `change`, which may be called several times. Returns the new value.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn update(&self, mut change: impl FnMut(Option<T>) -> T) -> Result<Versioned<T>, Error> {
        let mut failures = 0;
        loop {
            // A stale value is harmless: the write then fails, and the loop continues.
            let old = self.read(None).await?;
            let old_mzxid = old.as_ref().map(|old| old.mzxid);
            let value = change(old.map(|old| old.value));
            if let Some(mzxid) = self.compare_and_set(old_mzxid, &value).await? {
                return Ok(Versioned { value, mzxid });
            }
            failures += 1;
            tokio::time::sleep(Backoff::CONTENTION.random_wait(failures)).await;
        }
    }

    async fn read(&self, consistency: Option<Consistency>) -> Result<Option<Versioned<T>>, Error> {
        let options = CallOptions { consistency, ..CallOptions::default() };
        let get = self.client.get(&self.path).options(options);
        match retry(|| get.clone().send()).await {
            Ok(znode) => match T::from_data(&znode.data.unwrap_or_default()) {
                Ok(value) => Ok(Some(Versioned { value, mzxid: znode.stat.mzxid })),
                Err(problem) => Err(Error::new(Reason::BadArguments, format!("{}: {problem}", self.path))),
            },
            Err(error) if error.reason() == Reason::NoNode => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// A counter that many clients change (Curator's `DistributedAtomicLong`, kazoo's `Counter`, with kazoo's data format).
/// It is 0 until the first write. Its guarantees are those of [`Atomic`].
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use quorate_client::recipes::Counter;
///
/// let visitors = Counter::new(&client, "/counters/visitors");
/// println!("visitor number {}", visitors.add(1).await?);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Counter(Atomic<Count>);

/// A number in kazoo's format: kazoo's `Counter` creates an empty znode, which stands for 0.
#[derive(Clone, Debug)]
struct Count(i64);

impl Value for Count {
    fn to_data(&self) -> Bytes {
        self.0.to_data()
    }

    fn from_data(data: &[u8]) -> Result<Count, String> {
        if data.is_empty() { Ok(Count(0)) } else { i64::from_data(data).map(Count) }
    }
}

impl Counter {
    /// Creates a handle for the counter at a path.
    #[must_use]
    pub fn new(client: &Client, path: impl Into<String>) -> Counter {
        Counter(Atomic::new(client, path))
    }

    /// Adds `difference` and returns the new value. On overflow, the counter wraps around.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn add(&self, difference: i64) -> Result<i64, Error> {
        let add = |old: Option<Count>| Count(old.map_or(0, |Count(old)| old).wrapping_add(difference));
        let added = self.0.update(add).await?;
        Ok(added.value.0)
    }

    /// Returns the present value.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get(&self) -> Result<i64, Error> {
        Ok(self.0.get().await?.map_or(0, |present| present.value.0))
    }
}
