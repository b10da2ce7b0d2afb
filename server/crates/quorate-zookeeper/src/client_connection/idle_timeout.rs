//! `IdleTimeout`: ends a connection whose client does nothing, where the expiry of a session cannot do so. A read-only
//! connection has no session, and one whose client does not read never gets as far as that news.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::{Instant, Sleep};

pub(super) struct IdleTimeout {
    timeout: Duration,
    sleep: Pin<Box<Sleep>>,
}

impl IdleTimeout {
    pub(super) fn new(timeout: Duration) -> IdleTimeout {
        IdleTimeout { timeout, sleep: Box::pin(tokio::time::sleep(timeout)) }
    }

    /// Waits until the client has been idle for the timeout. `is_active` means that it has just done something.
    pub(super) fn poll_elapsed(&mut self, is_active: bool, cx: &mut Context<'_>) -> Poll<()> {
        if is_active {
            self.sleep.as_mut().reset(Instant::now() + self.timeout);
        }
        self.sleep.as_mut().poll(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_request_restarts_the_timeout() {
        const TIMEOUT: Duration = Duration::from_secs(4);
        let mut idle_timeout = IdleTimeout::new(TIMEOUT);
        let began = Instant::now();
        tokio::time::sleep(TIMEOUT / 2).await;
        let mut has_received = true;
        std::future::poll_fn(|cx| idle_timeout.poll_elapsed(std::mem::take(&mut has_received), cx)).await;
        assert!(began.elapsed() >= TIMEOUT / 2 + TIMEOUT, "{:?}", began.elapsed());
    }
}
