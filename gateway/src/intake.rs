//! `Intake`: keeps a value in the memory of a separate gateway once, although the servers send it for each reader.
//!
//! Invariant: a reader gets a known value only in place of one that it has received, and that is equal in every byte.

use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_net::flow::{Account, Direction, Flow, Room, TenantName};
use quorate_net::memory::{Charge, PROCESS, Use};
use xxhash_rust::xxh3::xxh3_64;

/// The messages of the servers count as this tenant, so that they do not queue behind the uploads of slow clients.
const TENANT: &str = "from-servers";

/// Time from a refused claim to the next one.
const CLAIM_PAUSE: Duration = Duration::from_millis(100);

/// Wide windows only save time, so they get at most half a share: a twelfth of the free memory.
const WIDE_WINDOWS_DIVISOR: usize = 2;

type ValuesByHash = Mutex<HashMap<u64, Weak<Kept>>>;

pub(crate) struct Intake {
    flow: Flow,
    account: Account,
    values: Arc<ValuesByHash>,
    /// Each wide window has a reference, so that this counts them.
    wide_windows: Arc<()>,
}

struct Kept {
    data: Box<[u8]>,
    hash: u64,
    values: Arc<ValuesByHash>,
    _charge: Charge,
}

struct Reference(Arc<Kept>);

impl Intake {
    pub(crate) fn new(flow: &Flow) -> Intake {
        // It owes nothing, so it is never closed: the client library notices a server that stalls.
        let account = flow.open(None, |_| {});
        account.enter_tenant(&TenantName::new(TENANT).expect("the name is valid"));
        Intake { flow: flow.clone(), account, values: Arc::default(), wide_windows: Arc::default() }
    }
}

impl quorate_client::Intake for Intake {
    fn admit(&self, bytes: usize) -> BoxFuture<'static, Box<dyn Send + Sync>> {
        let (flow, account) = (self.flow.clone(), self.account.clone());
        Box::pin(async move {
            loop {
                let room = claim_until_granted(&account, Direction::Arriving, bytes).await;
                // Further values wait for the readers of the kept ones, who need no admission to finish.
                if PROCESS.used(Use::Unsent) <= flow.size_bytes() {
                    return Box::new(room) as Box<_>;
                }
                drop(room);
                tokio::time::sleep(CLAIM_PAUSE).await;
            }
        })
    }

    fn reserve_window(&self, bytes: usize) -> Option<Box<dyn Debug + Send + Sync>> {
        let window = Arc::clone(&self.wide_windows);
        let reserved_bytes = (Arc::strong_count(&window) - 1) * bytes;
        if reserved_bytes > PROCESS.share() / WIDE_WINDOWS_DIVISOR {
            return None;
        }
        Some(Box::new((window, PROCESS.admit(Use::Subscribers, bytes).ok()?)))
    }

    fn share(&self, value: &[u8]) -> Bytes {
        let hash = xxh3_64(value);
        let known = self.values.lock().get(&hash).and_then(Weak::upgrade);
        Bytes::from_owner(Reference(known.filter(|known| *known.data == *value).unwrap_or_else(|| {
            let _charge = PROCESS.charge(Use::Unsent, value.len());
            let kept = Arc::new(Kept { data: value.into(), hash, values: Arc::clone(&self.values), _charge });
            self.values.lock().insert(hash, Arc::downgrade(&kept));
            kept
        })))
    }
}

/// For a stream, which has no way to tell its client of a refusal.
pub(crate) async fn claim_until_granted(account: &Account, direction: Direction, bytes: usize) -> Room {
    loop {
        if let Ok(room) = account.claim(direction, bytes, 0).await {
            return room;
        }
        // A wait for us must not look like a stall of the client.
        account.moved(direction, bytes);
        tokio::time::sleep(CLAIM_PAUSE).await;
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
    use quorate_client::Intake as _;

    use super::*;

    #[test]
    fn equal_values_are_kept_once_while_they_have_readers() {
        let intake = Intake::new(&crate::Config::default().flow);
        let [first, other, second] = [b"one", b"two", b"one"].map(|value| intake.share(value));
        assert_eq!((first.as_ptr(), &*other), (second.as_ptr(), &b"two"[..]));
        drop((first, other));
        assert_eq!(intake.values.lock().len(), 1);
    }
}
