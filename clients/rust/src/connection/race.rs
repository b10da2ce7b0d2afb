//! Attempts to connect that overlap: a server that hangs delays the next one only briefly, and a distant one still has
//! all its time.

use std::future::Future;
use std::io;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

/// Time after which the next address is tried, too (RFC 8305, section 5).
pub(super) const NEXT_ADDRESS_DELAY: Duration = Duration::from_millis(250);

/// Connects to the first IP address of a host at which the handshake succeeds. TCP alone proves nothing: the kernel of
/// a hanging server still accepts connections.
pub(super) async fn connect<F, T>(host_and_port: &str, handshake: impl Fn(TcpStream) -> F) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    let handshake = &handshake;
    let attempts = lookup_host(host_and_port).await?.map(|address| async move {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        handshake(stream).await
    });
    let connected = first_success(Vec::from_iter(attempts), NEXT_ADDRESS_DELAY).await;
    connected.map_err(|mut errors| errors.pop().unwrap_or_else(|| io::Error::other("the name has no IP address")))
}

/// Returns the result of the first attempt that succeeds. Starts an attempt when the one before has failed, or has
/// taken `delay`.
pub(super) async fn first_success<F, T, E>(attempts: impl IntoIterator<Item = F>, delay: Duration) -> Result<T, Vec<E>>
where
    F: Future<Output = Result<T, E>>,
{
    let mut errors = Vec::new();
    let mut running = FuturesUnordered::new();
    for attempt in attempts {
        running.push(attempt);
        match timeout(delay, running.next()).await {
            Ok(Some(Ok(success))) => return Ok(success),
            Ok(Some(Err(error))) => errors.push(error),
            Ok(None) | Err(_) => {}
        }
    }
    while let Some(outcome) = running.next().await {
        match outcome {
            Ok(success) => return Ok(success),
            Err(error) => errors.push(error),
        }
    }
    Err(errors)
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::Instant;

    use super::*;

    /// Outcome of an attempt in these tests.
    #[derive(Clone, Copy)]
    enum Outcome {
        Connected(u32),
        Refused,
        NoReply,
    }

    async fn attempt(outcome: Outcome) -> io::Result<u32> {
        match outcome {
            Outcome::Connected(server) => Ok(server),
            Outcome::Refused => Err(io::ErrorKind::ConnectionRefused.into()),
            Outcome::NoReply => pending().await,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn dead_addresses_do_not_hide_a_live_one() {
        use Outcome::{Connected, NoReply, Refused};
        for (outcomes, delays) in [
            (&[Connected(1), Connected(2)][..], 0),
            (&[Refused, Connected(1)], 0),
            (&[NoReply, Connected(1)], 1),
            (&[NoReply, Refused, NoReply, Connected(1), Refused], 2),
        ] {
            let began = Instant::now();
            let connected = first_success(outcomes.iter().copied().map(attempt), NEXT_ADDRESS_DELAY).await;
            assert_eq!(connected.ok(), Some(1));
            assert_eq!(began.elapsed().as_millis() / NEXT_ADDRESS_DELAY.as_millis(), delays);
        }
        let refused = first_success([Refused, Refused].map(attempt), NEXT_ADDRESS_DELAY).await;
        assert_eq!(refused.map_err(|errors| errors.len()), Err(2));
    }
}
