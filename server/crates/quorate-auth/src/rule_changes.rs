//! `RuleChanges`: notifies open streams and connections that the auth file, a key, or the registry of tenants has
//! changed, so that they verify their credentials again.
//!
//! There may be thousands of listeners. So they are woken in batches, between which requests are served. A
//! listener that is polled before its batch sees a change of the registry, too. So once a server has confirmed a
//! revocation, none of its threads begins another request with that token.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::task::Context;
use std::time::Duration;

use futures_util::task::AtomicWaker;
use quorate_sync::Mutex;
use tokio::sync::Notify;
use tokio::time;

/// Number of listeners that are woken at once after a change of the auth file or of a key. Each of them verifies a
/// signature, which takes about 0.1 ms.
const BATCH: usize = 4;

/// Number of listeners that are woken at once after a change of the registry, which leaves verified tokens in the
/// cache.
const REGISTRY_BATCH: usize = 64;

/// Time between two batches.
const PAUSE: Duration = Duration::from_millis(1);

#[derive(Default)]
pub(super) struct RuleChanges {
    /// Also has some listeners that were dropped.
    listeners: Mutex<Vec<Weak<Signal>>>,
    /// Starts the next round of [`RuleChanges::wake_listeners`].
    announced: Notify,
    /// Whether the auth file or a key has changed since the last round.
    has_new_rules: AtomicBool,
    /// Number of changes of the registry.
    registry_changes: Arc<AtomicU64>,
}

/// Belongs to one open stream or connection. The default is for credentials that are verified only once.
#[derive(Default)]
pub struct RuleListener(Option<Arc<Signal>>);

struct Signal {
    is_set: AtomicBool,
    task: AtomicWaker,
    registry_changes: Arc<AtomicU64>,
    /// The value of `registry_changes` at the last poll.
    seen_changes: AtomicU64,
}

impl RuleChanges {
    pub(super) fn listen(&self) -> RuleListener {
        // Set at first: the rules may have changed since the credentials were verified.
        let signal = Arc::new(Signal {
            is_set: AtomicBool::new(true),
            task: AtomicWaker::new(),
            registry_changes: Arc::clone(&self.registry_changes),
            seen_changes: AtomicU64::new(0),
        });
        let mut listeners = self.listeners.lock();
        if listeners.len() == listeners.capacity() {
            listeners.retain(|listener| listener.strong_count() > 0);
            // At least half of the space is free afterwards, so this is rarely repeated.
            let open = listeners.len();
            listeners.reserve(open + 1);
        }
        listeners.push(Arc::downgrade(&signal));
        RuleListener(Some(signal))
    }

    /// Notifies all listeners that the auth file or a key has changed.
    pub(super) fn announce(&self) {
        self.has_new_rules.store(true, Ordering::Release);
        self.announced.notify_one();
    }

    /// Notifies all listeners that the registry of tenants has changed.
    pub(super) fn announce_registry(&self) {
        self.registry_changes.fetch_add(1, Ordering::Release);
        self.announced.notify_one();
    }

    /// Wakes the listeners after each announcement, forever.
    pub(super) async fn wake_listeners(&self) {
        loop {
            self.announced.notified().await;
            let batch_size = if self.has_new_rules.swap(false, Ordering::AcqRel) { BATCH } else { REGISTRY_BATCH };
            let open: Vec<Arc<Signal>> = self.listeners.lock().iter().filter_map(Weak::upgrade).collect();
            for batch in open.chunks(batch_size) {
                for signal in batch {
                    signal.is_set.store(true, Ordering::Release);
                    signal.task.wake();
                }
                time::sleep(PAUSE).await;
            }
        }
    }
}

impl RuleListener {
    /// Whether the credentials have to be verified again. If not, the task is woken when that changes.
    pub fn poll_changed(&self, cx: &Context<'_>) -> bool {
        self.0.as_ref().is_some_and(|signal| {
            // Registered before the check, so that a concurrent change is either seen here or wakes the task.
            signal.task.register(cx.waker());
            let changes = signal.registry_changes.load(Ordering::Acquire);
            let has_new_registry = signal.seen_changes.swap(changes, Ordering::Relaxed) != changes;
            signal.is_set.swap(false, Ordering::AcqRel) || has_new_registry
        })
    }

    /// Whether the registry has changed since the last poll. Cheap enough for every request.
    pub fn has_new_registry(&self) -> bool {
        self.0.as_ref().is_some_and(|signal| {
            signal.registry_changes.load(Ordering::Acquire) != signal.seen_changes.load(Ordering::Relaxed)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::task::Poll;

    use tokio::time::Instant;

    use super::*;

    const LISTENERS: u32 = 100;

    async fn changed(listener: &RuleListener) {
        std::future::poll_fn(|cx| if listener.poll_changed(cx) { Poll::Ready(()) } else { Poll::Pending }).await;
    }

    #[tokio::test(start_paused = true)]
    async fn all_listeners_are_woken_one_batch_after_another() {
        let changes = Arc::new(RuleChanges::default());
        let waking = Arc::clone(&changes);
        tokio::spawn(async move { waking.wake_listeners().await });
        let listeners: Vec<RuleListener> = (0..LISTENERS).map(|_| changes.listen()).collect();
        // New listeners begin with a check.
        for listener in &listeners {
            changed(listener).await;
        }
        let start = Instant::now();
        changes.announce();
        changed(&listeners[0]).await;
        assert!(start.elapsed() < PAUSE);
        for listener in &listeners[1..] {
            changed(listener).await;
        }
        let batches = LISTENERS / BATCH as u32;
        assert!(start.elapsed() >= PAUSE * (batches - 1), "{:?}", start.elapsed());

        let start = Instant::now();
        changes.announce_registry();
        for listener in &listeners {
            changed(listener).await;
        }
        assert!(start.elapsed() < PAUSE * (batches / 2), "{:?}", start.elapsed());
    }

    #[test]
    fn dropped_listeners_are_forgotten() {
        let changes = RuleChanges::default();
        let open: Vec<RuleListener> = (0..10).map(|_| changes.listen()).collect();
        (0..10_000).for_each(|_| drop(changes.listen()));
        let known = changes.listeners.lock().len();
        assert!((open.len()..100).contains(&known), "{known}");
    }
}
