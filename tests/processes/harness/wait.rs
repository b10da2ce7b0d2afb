//! How tests wait: for an outcome, and with one deadline. The deadline only ends a test that hangs. What has to be
//! quick is checked with [`strict`](super::strict).

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// The deadline of every wait, and the timeout of each call and session whose timeout is not the subject of its test.
pub const WAIT_MAX: Duration = Duration::from_secs(120);

/// The pause between the first polls. It grows with the wait.
const PAUSE_MIN: Duration = Duration::from_millis(5);

/// What a poll returns. `true`, `Some` and `Ok` end the wait. The last `Err` is shown if the wait fails.
pub trait Outcome {
    type Value;

    /// The awaited value, or what the poll has seen instead.
    fn into_result(self) -> Result<Self::Value, String>;
}

impl Outcome for bool {
    type Value = ();

    fn into_result(self) -> Result<(), String> {
        self.then_some(()).into_result()
    }
}

impl<T> Outcome for Option<T> {
    type Value = T;

    fn into_result(self) -> Result<T, String> {
        self.ok_or_else(|| "it has not happened".to_owned())
    }
}

impl<T, E: Debug> Outcome for Result<T, E> {
    type Value = T;

    fn into_result(self) -> Result<T, String> {
        self.map_err(|seen| format!("last saw {seen:?}"))
    }
}

/// Awaits a future, such as the next message of a stream.
///
/// # Panics
/// At the deadline.
pub async fn on<T>(what: &str, future: impl IntoFuture<Output = T>) -> T {
    tokio::time::timeout(WAIT_MAX, future).await.unwrap_or_else(|_| panic!("timed out waiting for {what}"))
}

/// Polls a state until it is the awaited one.
///
/// # Panics
/// At the deadline.
pub async fn until<O: Outcome>(what: &str, mut poll: impl AsyncFnMut() -> O) -> O::Value {
    let began = Instant::now();
    loop {
        let seen = match on(what, poll()).await.into_result() {
            Ok(value) => return value,
            Err(seen) => seen,
        };
        tokio::time::sleep(next_pause(what, began, &seen)).await;
    }
}

/// [`until`] for code that is not async.
///
/// # Panics
/// At the deadline.
pub fn until_blocking<O: Outcome>(what: &str, mut poll: impl FnMut() -> O) -> O::Value {
    let began = Instant::now();
    loop {
        match poll().into_result() {
            Ok(value) => return value,
            Err(seen) => std::thread::sleep(next_pause(what, began, &seen)),
        }
    }
}

fn next_pause(what: &str, began: Instant, seen: &str) -> Duration {
    assert!(began.elapsed() < WAIT_MAX, "timed out waiting for {what}: {seen}");
    PAUSE_MIN.max(began.elapsed() / 50)
}
