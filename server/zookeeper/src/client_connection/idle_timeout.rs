//! `IdleTimeout`: ends a read-only connection whose client sends nothing. Such a connection has no session by which the
//! replica would notice that the client is gone.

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

    /// Waits until the client has sent nothing for the timeout. `has_received` means that a request has just arrived.
    pub(super) fn poll_elapsed(&mut self, has_received: bool, cx: &mut Context<'_>) -> Poll<()> {
        if has_received {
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
        let (mut idle_timeout, began) = (IdleTimeout::new(TIMEOUT), Instant::now());
        tokio::time::sleep(TIMEOUT / 2).await;
        let mut has_received = true;
        std::future::poll_fn(|cx| idle_timeout.poll_elapsed(std::mem::take(&mut has_received), cx)).await;
        assert!(began.elapsed() >= TIMEOUT / 2 + TIMEOUT, "{:?}", began.elapsed());
    }
}
