//! `ReceiveLimiter`: flow control for what a separate gateway receives from the servers. A large message waits for a
//! reservation. And equal values are kept in memory once, although the servers send a copy for each reader.
//!
//! Invariant: a reader gets a kept value only in place of one that a server has sent to this reader, and that is equal
//! in every byte. So sharing never shows a client what it may not read.

use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_net::flow::{Account, Direction, Flow, Reservation, TenantName};
use quorate_net::memory::{Category, Charge, PROCESS};
use quorate_sync::Mutex;
use xxhash_rust::xxh3::xxh3_64;

/// In the pool, the messages from the servers count as a tenant of their own. The pool is fair among tenants, so these
/// messages do not queue behind the uploads of slow clients.
const TENANT: &str = "from-servers";

/// The pause after a refused reservation, before the next attempt.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// A wide HTTP/2 window only makes the watch of a distant server faster. So all such windows together get only half as
/// much memory as, for example, large requests do. That is a twelfth of the free memory.
const WIDE_WINDOWS_DIVISOR: usize = 2;

type ValuesByHash = Mutex<HashMap<u64, Weak<Kept>>>;

pub(crate) struct ReceiveLimiter {
    flow: Flow,
    account: Account,
    values: Arc<ValuesByHash>,
    /// Each stream with a wide window holds a clone, so the reference count is the number of such windows, plus one.
    wide_windows: Arc<()>,
}

struct Kept {
    data: Box<[u8]>,
    hash: u64,
    values: Arc<ValuesByHash>,
    _charge: Charge,
}

struct Reference(Arc<Kept>);

impl ReceiveLimiter {
    pub(crate) fn new(flow: &Flow) -> ReceiveLimiter {
        // This account has no backlog, so the pool never evicts it. The client library notices a server that stalls.
        let account = flow.open(None, |_| {});
        account.enter_tenant(&TenantName::new(TENANT).expect("the name is valid"));
        ReceiveLimiter { flow: flow.clone(), account, values: Arc::default(), wide_windows: Arc::default() }
    }
}

impl quorate_client::ReceiveLimiter for ReceiveLimiter {
    fn admit(&self, bytes: usize) -> BoxFuture<'static, Box<dyn Send + Sync>> {
        let flow = self.flow.clone();
        let account = self.account.clone();
        Box::pin(async move {
            loop {
                let reservation = reserve_until_granted(&account, Direction::Inbound, bytes).await;
                // New messages wait while the values that slow clients have yet to read exceed the pool's budget. That
                // cannot deadlock, because those clients need no further message from a server to finish.
                if PROCESS.used(Category::UnsentReplies) <= flow.size_bytes() {
                    return Box::new(reservation) as Box<_>;
                }
                drop(reservation);
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        })
    }

    fn reserve_window(&self, bytes: usize) -> Option<Box<dyn Debug + Send + Sync>> {
        let window = Arc::clone(&self.wide_windows);
        let reserved_bytes = (Arc::strong_count(&window) - 1) * bytes;
        if reserved_bytes > PROCESS.share() / WIDE_WINDOWS_DIVISOR {
            return None;
        }
        Some(Box::new((window, PROCESS.admit(Category::Subscribers, bytes).ok()?)))
    }

    fn share(&self, value: &[u8]) -> Bytes {
        let hash = xxh3_64(value);
        let known = self.values.lock().get(&hash).and_then(Weak::upgrade);
        if let Some(known) = known
            && *known.data == *value
        {
            return Bytes::from_owner(Reference(known));
        }
        let _charge = PROCESS.charge(Category::UnsentReplies, value.len());
        let kept = Arc::new(Kept { data: value.into(), hash, values: Arc::clone(&self.values), _charge });
        self.values.lock().insert(hash, Arc::downgrade(&kept));
        Bytes::from_owner(Reference(kept))
    }
}

/// Repeats a refused reservation until it is granted. A stream needs that, because it has sent its status already, and
/// cannot answer with an error that the client would retry.
pub(crate) async fn reserve_until_granted(account: &Account, direction: Direction, bytes: usize) -> Reservation {
    loop {
        if let Ok(reservation) = account.reserve(direction, bytes, 0).await {
            return reservation;
        }
        // This wait is our fault, so it counts as progress. Otherwise the pool could evict the client as stalled.
        account.record_progress(direction, bytes);
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

impl AsRef<[u8]> for Reference {
    fn as_ref(&self) -> &[u8] {
        &self.0.data
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        let mut values = self.values.lock();
        if values.get(&self.hash).is_some_and(|known| known.strong_count() == 0) {
            values.remove(&self.hash);
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::ReceiveLimiter as _;

    use super::*;

    #[test]
    fn equal_values_are_kept_once_while_they_have_readers() {
        let receive_limiter = ReceiveLimiter::new(&crate::Config::default().flow);
        let [first, other, second] = [b"one", b"two", b"one"].map(|value| receive_limiter.share(value));
        assert_eq!((first.as_ptr(), &*other), (second.as_ptr(), &b"two"[..]));
        drop((first, other));
        assert_eq!(receive_limiter.values.lock().len(), 1);
    }
}
