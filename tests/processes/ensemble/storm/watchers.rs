//! Watches of all changes, which move between servers during the faults; and their combined history.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt as _;
use quorate_client::{Client, Event, Reason, WatchEvent, WatchKind};
use tokio::sync::watch;

/// Interval of progress events. The client leaves a server after three intervals without an event.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(300);

/// All changes of a txn, in order.
pub(super) type Txn = Vec<Event>;

/// The changes that a watch has received.
#[derive(Debug, Default)]
pub(super) struct WatchedChanges {
    pub(super) txns: BTreeMap<u64, Txn>,
    /// All changes up to this zxid were received.
    pub(super) through: u64,
    /// Number of times that a server's history did not reach back to the last change, so that another server was used.
    pub(super) moved: u32,
}

/// Watches all changes after the zxid `after`. Returns when `last_zxid` is set and all changes up to this zxid were
/// received. Each of the `clients` prefers a different server.
pub(super) async fn follow(
    clients: Vec<Client>,
    after: u64,
    mut last_zxid: watch::Receiver<Option<u64>>,
) -> WatchedChanges {
    let mut watched = WatchedChanges { through: after, ..WatchedChanges::default() };
    // The last received change, after which the next watch starts.
    let mut position = (after, None);
    for client in clients.iter().cycle() {
        let watch = client.watch("/").kind(WatchKind::Recursive).with_data().progress_interval(PROGRESS_INTERVAL);
        let mut watch = watch.from(position.0, position.1).start();
        loop {
            let end = *last_zxid.borrow_and_update();
            if let Some(end) = end.filter(|end| *end <= watched.through) {
                // Later txns, such as the expiry of a session, may not have reached all watches.
                watched.txns.retain(|zxid, _| *zxid <= end);
                return watched;
            }
            let event = tokio::select! {
                event = watch.next() => event,
                // The sender is dropped only after all watches have ended.
                _ = last_zxid.changed() => continue,
            };
            match event.expect("a watch ends with an error") {
                Ok(WatchEvent::Events(events)) => {
                    for event in events {
                        assert!(event.zxid >= watched.through, "{event:?} arrived after {:#x}", watched.through);
                        position = (event.zxid, Some(event.index));
                        let txn = watched.txns.entry(event.zxid).or_default();
                        assert_eq!(event.index as usize, txn.len(), "{event:?} after {txn:?}");
                        txn.push(event);
                    }
                    // Events of a txn arrive in one item.
                    watched.through = watched.through.max(position.0);
                }
                Ok(WatchEvent::Progress { zxid }) => {
                    assert!(zxid >= watched.through, "progress goes back to {zxid:#x} from {:#x}", watched.through);
                    watched.through = zxid;
                    position = (zxid, None);
                }
                Ok(WatchEvent::Created { .. }) => {}
                Ok(other) => panic!("unexpected event {other:?}"),
                // This server has received a snapshot, and has no history before the snapshot.
                Err(error) if error.reason() == Reason::Compacted => {
                    watched.moved += 1;
                    tokio::time::sleep(PROGRESS_INTERVAL).await;
                    break;
                }
                Err(error) => panic!("a watch ends with {error:?}"),
            }
        }
    }
    unreachable!("the clients are repeated")
}

/// Checks that all watches received the same history, and returns it.
///
/// # Panics
/// If two watches differ.
pub(super) fn merge(watchers: Vec<WatchedChanges>) -> BTreeMap<u64, Txn> {
    let mut watchers = watchers.into_iter();
    let first = watchers.next().expect("at least one watch");
    for (number, other) in (2..).zip(watchers) {
        for zxid in first.txns.keys().chain(other.txns.keys()) {
            assert_eq!(first.txns.get(zxid), other.txns.get(zxid), "watcher {number}, txn {zxid:#x}");
        }
    }
    first.txns
}
