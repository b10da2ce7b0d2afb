//! Retries for recipes.

use crate::core::backoff::Backoff;
use crate::{Error, Reason};

/// Counts failed attempts, and waits between attempts.
#[derive(Debug, Default)]
pub(super) struct Retry {
    failures: u32,
    /// Whether a rejection was logged as a warning. Later ones are logged for debugging only.
    has_warned: bool,
}

impl Retry {
    /// Waits before the next attempt.
    ///
    /// # Errors
    /// The given error, if it is not retryable.
    pub(super) async fn wait_if_retryable(&mut self, error: Error) -> Result<(), Error> {
        if !error.is_retryable() {
            return Err(error);
        }
        self.wait(&error).await;
        Ok(())
    }

    /// Waits before the next attempt, also after errors that are not retryable: for background work, which has no
    /// caller to report to.
    pub(super) async fn wait(&mut self, error: &Error) {
        self.failures += 1;
        let backoff = if error.is_retryable() { Backoff::RETRY } else { Backoff::REFUSED };
        if error.is_retryable() || self.has_warned {
            tracing::debug!(%error, "retrying request of a recipe");
        } else {
            self.has_warned = true;
            tracing::warn!(%error, "request of a recipe rejected, retrying");
        }
        tokio::time::sleep(backoff.random_wait(self.failures).max(error.retry_after().unwrap_or_default())).await;
    }
}

/// Repeats a call until it succeeds or fails with an error that is not retryable. For calls that are harmless to
/// repeat.
pub(super) async fn retry<T, C>(call: impl FnMut() -> C) -> Result<T, Error>
where
    C: Future<Output = Result<T, Error>>,
{
    retry_unless(|error| !error.is_retryable(), call).await
}

/// Does the same as [`retry`], but returns the error of a write that may have been applied.
pub(super) async fn retry_unless_applied<T, C>(call: impl FnMut() -> C) -> Result<T, Error>
where
    C: Future<Output = Result<T, Error>>,
{
    retry_unless(|error| error.maybe_applied() || !error.is_retryable(), call).await
}

/// Repeats a call while servers are unavailable or their disks are full: for background work. The ensemble transfers
/// leadership to a server with free disk space, if there is one.
pub(super) async fn retry_while_unavailable<T, C>(call: impl FnMut() -> C) -> Result<T, Error>
where
    C: Future<Output = Result<T, Error>>,
{
    retry_unless(|error| !error.is_retryable() && error.reason() != Reason::DiskFull, call).await
}

/// Repeats the wait of a contender that has its znode. Every server has the calls that it still needs, so
/// [`Reason::Unimplemented`] means that a proxy has lost its route.
pub(super) async fn retry_without_route<T, C>(call: impl FnMut() -> C) -> Result<T, Error>
where
    C: Future<Output = Result<T, Error>>,
{
    retry_unless(|error| error.reason() != Reason::Unimplemented, call).await
}

async fn retry_unless<T, C>(is_final: impl Fn(&Error) -> bool, mut call: impl FnMut() -> C) -> Result<T, Error>
where
    C: Future<Output = Result<T, Error>>,
{
    let mut retries = Retry::default();
    loop {
        match call().await {
            Ok(done) => return Ok(done),
            Err(error) if is_final(&error) => return Err(error),
            Err(error) => retries.wait(&error).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn first_rejection_is_a_warning_even_after_other_failures() {
        let mut retries = Retry::default();
        retries.wait(&Error::new(Reason::ConnectionLost, "the connection broke")).await;
        assert!(!retries.has_warned);
        retries.wait(&Error::new(Reason::DiskFull, "the disk is full")).await;
        assert!(retries.has_warned);
    }
}
