//! Tests of recipes whose write is refused, while an earlier attempt at it is delayed.

use std::time::Duration;

use quorate_proto::v1::ErrorReason;

use super::{TIMEOUT, session};
use crate::Reason;
use crate::fake::{FakeEnsemble, Fault, WatchFault};
use crate::recipes::{Counter, Lock, PersistentEphemeral, Queue};

/// Longer than the delay of [`Fault::CutLate`].
const DELAY: Duration = Duration::from_secs(5);

#[tokio::test(start_paused = true)]
async fn counter_repeats_only_a_write_that_cannot_take_effect_later() {
    let fake = FakeEnsemble::default();
    let counter = Counter::new(&fake.client(), "/counter");
    fake.state.lock().faults.extend([Fault::None, Fault::CutLate, Fault::Refuse(ErrorReason::NodeExists)]);
    let error = counter.add(1).await.expect_err("the creation is in doubt");
    assert_eq!((error.reason(), error.maybe_applied()), (Reason::NodeExists, true));
    tokio::time::sleep(DELAY).await;
    fake.state.lock().faults.extend([Fault::None, Fault::CutBefore, Fault::Refuse(ErrorReason::BadVersion)]);
    assert_eq!(counter.add(1).await.expect("a conflict"), 2);
}

#[tokio::test(start_paused = true)]
async fn entry_is_not_put_again() {
    let fake = FakeEnsemble::default();
    fake.state.lock().faults.push_back(Fault::CutLate);
    let error = Queue::new(&fake.client(), "/queue").put("").await.expect_err("the entry is in doubt");
    assert_eq!((error.reason(), error.maybe_applied()), (Reason::NoParent, true));
}

#[tokio::test(start_paused = true)]
async fn contender_without_a_directory_gets_one_znode() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    session.sync().await.expect("connected");
    fake.state.lock().faults.push_back(Fault::CutLate);
    let _guard = Lock::new(&session, "/lock").acquire().await.expect("acquired");
    tokio::time::sleep(DELAY).await;
    assert_eq!(fake.state.lock().children("/lock").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn persistent_ephemeral_does_not_wait_for_its_own_znode() {
    let fake = FakeEnsemble::default();
    fake.client().create("/a", "").await.expect("created");
    let ephemeral = PersistentEphemeral::start(&fake.client(), "/a", "", TIMEOUT);
    fake.state.lock().watch_faults.push_back((0, WatchFault::Unavailable));
    while fake.state.lock().watches.is_empty() {
        tokio::task::yield_now().await;
    }
    // Before the next watch starts, a delayed attempt has replaced the znode.
    {
        let mut state = fake.state.lock();
        let (_, stat) = state.znodes.get_mut("/a").expect("exists");
        stat.czxid += 1;
        stat.ephemeral_owner = 1;
    }
    tokio::time::timeout(DELAY, ephemeral.present()).await.expect("in time").expect("present");
}
