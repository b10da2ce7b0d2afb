//! Attempts to connect that overlap: a server that hangs delays the next one only briefly, and a distant one still has
//! all its time.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

/// Time after which the next address is tried, too (RFC 8305, section 5).
pub(super) const NEXT_ADDRESS_DELAY: Duration = Duration::from_millis(250);

/// Connects to the IP addresses of one name.
#[derive(Debug)]
pub(super) struct Race {
    /// Limits the lookup of the name, and each attempt from its own start.
    pub(super) timeout: Duration,
    /// Number of attempts since the last success. If a caller gives up in the middle of a race, the next race goes on
    /// with the addresses that were not tried.
    attempts: AtomicUsize,
}

impl Race {
    pub(super) fn new(timeout: Duration) -> Race {
        Race { timeout, attempts: AtomicUsize::new(0) }
    }

    /// Connects to the first IP address of a host at which the handshake succeeds. TCP alone proves nothing: the kernel
    /// of a hanging server still accepts connections.
    pub(super) async fn connect<F, T>(&self, host_and_port: &str, handshake: impl Fn(TcpStream) -> F) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>>,
    {
        let addresses = self.limit(lookup_host(host_and_port)).await?.collect();
        let handshake = &handshake;
        let attempt = |address| async move {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            handshake(stream).await
        };
        self.run(addresses, attempt).await
    }

    /// Fails an attempt that takes too long.
    pub(super) async fn limit<T>(&self, attempt: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, format!("timed out after {:?}", self.timeout));
        timeout(self.timeout, attempt).await.map_err(timed_out)?
    }

    async fn run<F, T>(&self, addresses: Vec<SocketAddr>, attempt: impl Fn(SocketAddr) -> F) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>>,
    {
        let mut addresses = alternate_families(addresses);
        let first = self.attempts.load(Ordering::Relaxed).checked_rem(addresses.len());
        addresses.rotate_left(first.ok_or_else(|| io::Error::other("the name has no IP address"))?);
        let attempt = &attempt;
        let attempts = addresses.into_iter().map(|address| async move {
            self.attempts.fetch_add(1, Ordering::Relaxed);
            self.limit(attempt(address)).await
        });
        match first_success(Vec::from_iter(attempts), NEXT_ADDRESS_DELAY).await {
            Ok(connected) => {
                self.attempts.store(0, Ordering::Relaxed);
                Ok(connected)
            }
            Err(mut errors) => Err(errors.pop().expect("each address has failed")),
        }
    }
}

/// Alternates IPv6 and IPv4, so that a family without a route delays the other only briefly (RFC 8305, section 4). The
/// first address stays first.
fn alternate_families(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let prefers_ipv6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let (preferred, others): (Vec<_>, Vec<_>) = addresses.into_iter().partition(|it| it.is_ipv6() == prefers_ipv6);
    let mut others = others.into_iter();
    let mut alternating = Vec::new();
    for address in preferred {
        alternating.push(address);
        alternating.extend(others.next());
    }
    alternating.extend(others);
    alternating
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

    /// Connects to a name with ten addresses, of which only the last answers.
    async fn connect_to_tenth(race: &Race) -> io::Result<u32> {
        let addresses = (1..=10).map(|port| SocketAddr::from(([192, 0, 2, 1], port))).collect();
        let outcome =
            |address: SocketAddr| if address.port() == 10 { Outcome::Connected(10) } else { Outcome::NoReply };
        race.run(addresses, |address| attempt(outcome(address))).await
    }

    #[tokio::test(start_paused = true)]
    async fn each_address_of_a_name_gets_its_attempt() {
        let race = Race::new(Duration::from_secs(2));
        assert_eq!(connect_to_tenth(&race).await.ok(), Some(10));
    }

    #[tokio::test(start_paused = true)]
    async fn callers_with_short_deadlines_reach_later_addresses() {
        let race = Race::new(Duration::from_secs(2));
        let call = async || timeout(Duration::from_millis(900), connect_to_tenth(&race)).await.is_ok();
        assert_eq!([call().await, call().await, call().await], [false, false, true]);
    }

    #[test]
    fn families_alternate() {
        let addresses = |texts: &str| texts.split(' ').map(|text| text.parse().unwrap()).collect::<Vec<SocketAddr>>();
        for (resolved, expected) in [
            ("[::1]:1 [::1]:2 [::1]:3 192.0.2.1:4", "[::1]:1 192.0.2.1:4 [::1]:2 [::1]:3"),
            ("192.0.2.1:1 [::1]:2 [::1]:3 [::1]:4 192.0.2.1:5", "192.0.2.1:1 [::1]:2 192.0.2.1:5 [::1]:3 [::1]:4"),
        ] {
            assert_eq!(alternate_families(addresses(resolved)), addresses(expected));
        }
    }
}
