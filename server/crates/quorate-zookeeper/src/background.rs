//! `Background`: encodes and drops large responses in another thread, so that the driver and other clients need not
//! wait for that.

use std::sync::Arc;

use quorate_net::panics::{Panicked, contain};
use tokio::sync::Semaphore;

/// Runs one job at a time, which leaves the other processors to the server. Clones share their state.
#[derive(Clone)]
pub(super) struct Background(Arc<Semaphore>);

impl Background {
    pub(super) fn new() -> Background {
        Background(Arc::new(Semaphore::new(1)))
    }

    /// Waits for the earlier jobs, and only then for `input`, so that waiting jobs need no memory for their inputs.
    /// Returns what `encode` makes of the input, unless it panics.
    pub(super) async fn run<I: Send + 'static, T: Send + 'static>(
        &self,
        input: impl Future<Output = I>,
        encode: impl FnOnce(I) -> T + Send + 'static,
    ) -> Result<T, Panicked> {
        let permit = Arc::clone(&self.0).acquire_owned().await.expect("the semaphore is never closed");
        let input = input.await;
        let job = move || {
            let _permit = permit;
            contain(|| encode(input))
        };
        match tokio::task::spawn_blocking(job).await {
            Ok(output) => output,
            // The runtime shuts down, and drops this task, too.
            Err(_) => std::future::pending().await,
        }
    }
}
