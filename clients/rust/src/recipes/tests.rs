//! Tests of recipes against fake servers with faults: see [`crate::fake`].

mod doubts;
mod leaders;
mod locks;

use std::time::Duration;

use crate::Session;
use crate::fake::FakeEnsemble;

pub(super) const TIMEOUT: Duration = Duration::from_secs(6);

pub(super) async fn session(fake: &FakeEnsemble) -> Session {
    fake.client().open_session(TIMEOUT).await.expect("opened")
}

/// Waits until `check` returns true.
pub(super) async fn eventually(what: &str, mut check: impl FnMut() -> bool) {
    for _ in 0..10_000 {
        if check() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    panic!("this did not happen: {what}");
}

/// Polls a future up to `times` times, then drops it. Returns the output if the future finished. Other tasks run
/// between the polls. During the first 100 polls, Tokio's paused clock stands still.
pub(super) async fn poll_times<T>(times: usize, future: impl Future<Output = T>) -> Option<T> {
    let mut future = std::pin::pin!(future);
    for polls in 0..times {
        let other_tasks = async {
            match polls {
                ..100 => tokio::task::yield_now().await,
                _ => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        };
        tokio::select! {
            biased;
            done = &mut future => return Some(done),
            () = other_tasks => {}
        }
    }
    None
}
