//! Functions that wait for changes of znodes.

use std::collections::BTreeMap;

use futures_util::StreamExt as _;

use super::paths::parent_of;
use super::retry::{Retry, retry};
use crate::health::{Upkeep, WhenStale};
use crate::{Client, Error, Event, EventKind, Reason, Stat, Watch, WatchBuilder, WatchEvent, WatchKind};

/// Returns the next event of a watch.
///
/// # Errors
/// The error that ended the watch; [`Reason::ConnectionLost`] if it ended without one.
pub(super) async fn next_event(watch: &mut Watch) -> Result<WatchEvent, Error> {
    match watch.next().await {
        Some(event) => event,
        None => Err(end_of_watch()),
    }
}

fn quiet(watch: WatchBuilder) -> WatchBuilder {
    watch.owned_by(Upkeep::new(WhenStale::Nothing))
}

fn end_of_watch() -> Error {
    Error::new(Reason::ConnectionLost, "the watch has ended")
}

/// Returns when one of these watches has an event, or may have had an event that is no longer in the history. Each
/// watch needs a start ([`WatchBuilder::from`]): without one, a retry would miss the events before it.
pub(super) async fn wait_for_event(client: &Client, watches: &[WatchBuilder]) -> Result<(), Error> {
    let mut retries = Retry::default();
    loop {
        let mut all = client.watch_many(watches.iter().cloned().map(quiet));
        let error = loop {
            match all.next().await {
                Some((_, Ok(WatchEvent::Events(_)))) => return Ok(()),
                Some((_, Ok(_))) => {}
                // The history no longer includes the start of the watch, so there may have been an event.
                Some((_, Err(error))) if error.reason() == Reason::Compacted => return Ok(()),
                Some((_, Err(error))) => break error,
                None => break end_of_watch(),
            }
        };
        retries.wait_if_retryable(error).await?;
    }
}

/// Returns when the znode does not exist. Does not miss a deletion if a later txn creates the znode again.
pub(super) async fn wait_until_gone(client: &Client, path: &str) -> Result<(), Error> {
    loop {
        let mut existed = false;
        let decide = |znodes: &BTreeMap<String, Stat>| {
            let exists = znodes.contains_key(path);
            existed |= exists;
            (!exists).then_some(())
        };
        wait_until(client, path, WatchKind::Node, decide).await?;
        if existed {
            return Ok(());
        }
        // A watch reports nothing about a znode that the client may not read.
        match retry(|| client.exists(path).send()).await {
            Ok(existence) if existence.stat.is_none() => return Ok(()),
            Ok(_) => {}
            Err(error) if error.reason() == Reason::NoAuth => break,
            Err(error) => return Err(error),
        }
    }
    // A client that may read the parent sees in its children whether the znode exists. Without that permission, this
    // read fails; a watch would report no children, as if the znode were gone.
    let parent = parent_of(path);
    retry(|| client.children(parent).limit(1).send()).await?;
    wait_for_children(client, parent, |children| (!children.contains_key(path)).then_some(())).await
}

/// Returns when the path does not show the znode with this `czxid`.
pub(super) async fn wait_until_replaced(client: &Client, path: &str, czxid: u64) -> Result<(), Error> {
    let decide =
        |znodes: &BTreeMap<String, Stat>| znodes.get(path).is_none_or(|stat| stat.czxid != czxid).then_some(());
    wait_until(client, path, WatchKind::Node, decide).await
}

/// Returns when a znode was created or changed after the txn `after`. Returns the mzxid of that change.
pub(super) async fn wait_for_change(client: &Client, path: &str, after: u64) -> Result<u64, Error> {
    let decide =
        |znodes: &BTreeMap<String, Stat>| znodes.get(path).map(|stat| stat.mzxid).filter(|mzxid| *mzxid > after);
    wait_until(client, path, WatchKind::Node, decide).await
}

/// Watches the children of a znode until `decide` returns a value for their paths and stats.
pub(super) async fn wait_for_children<T>(
    client: &Client,
    path: &str,
    decide: impl FnMut(&BTreeMap<String, Stat>) -> Option<T>,
) -> Result<T, Error> {
    wait_until(client, path, WatchKind::Children, decide).await
}

/// Watches znodes until `decide` returns a value for their state. `decide` gets the state at the start of the watch,
/// then the state after each txn. It misses states only if the watch has to start again, for example because the
/// history is compacted.
async fn wait_until<T>(
    client: &Client,
    path: &str,
    kind: WatchKind,
    mut decide: impl FnMut(&BTreeMap<String, Stat>) -> Option<T>,
) -> Result<T, Error> {
    let mut retries = Retry::default();
    loop {
        let mut watch = quiet(client.watch(path)).kind(kind).send_initial().restart_when_compacted().start();
        let mut znodes = BTreeMap::new();
        let mut is_complete = false;
        let error = loop {
            match next_event(&mut watch).await {
                Ok(WatchEvent::Events(events)) => {
                    // A watch of children also reports the parent, which is not part of their state.
                    let relevant = events.into_iter().filter(|event| kind == WatchKind::Node || event.path != path);
                    for event in relevant {
                        apply(&mut znodes, event);
                    }
                }
                Ok(WatchEvent::Synced { .. }) => is_complete = true,
                Ok(WatchEvent::Reset) => {
                    znodes.clear();
                    is_complete = false;
                }
                Ok(WatchEvent::Created { .. } | WatchEvent::Progress { .. }) => {}
                Err(error) => break error,
            }
            if is_complete && let Some(decision) = decide(&znodes) {
                return Ok(decision);
            }
        };
        retries.wait_if_retryable(error).await?;
    }
}

fn apply(znodes: &mut BTreeMap<String, Stat>, event: Event) {
    match event.kind {
        EventKind::Created | EventKind::Changed => drop(znodes.insert(event.path, event.stat)),
        EventKind::Deleted => drop(znodes.remove(&event.path)),
        EventKind::Unknown => {}
    }
}
