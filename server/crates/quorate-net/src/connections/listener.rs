//! `Listener`: accepts connections up to a limit.
//!
//! Further connections are accepted and closed at once: if they stayed in the backlog, their clients would wait for a
//! timeout.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::connections::admission::{Admission, Admitted};
use crate::connections::connection::Connection;
use crate::log_rate_limiter::LogRateLimiter;
use crate::threads::ApiThreads;

/// Length of the accept queue, for many clients that reconnect at the same time.
pub const BACKLOG: u32 = 8_192;

/// Pause after a failed accept, which usually means that file descriptors are exhausted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Interval between attempts to bind an address.
const BIND_INTERVAL: Duration = Duration::from_secs(1);

/// Bounds of the time for which the host of a client may be silent: several retransmissions, and what Linux accepts.
const SILENCE_MIN: Duration = Duration::from_secs(5);
const SILENCE_MAX: Duration = Duration::from_secs(12 * 3_600);

/// Binds `address` without listening yet: a port in use is detected before a long recovery, and clients do not connect
/// to a server that cannot answer.
pub fn bind(address: SocketAddr) -> std::io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

pub fn listen(socket: TcpSocket) -> std::io::Result<TcpListener> {
    socket.listen(BACKLOG)
}

/// Binds `address`. Retries while the previous process still uses the port, or the host does not have the address yet.
/// `attempts` is the maximum number of attempts, 0 for no limit.
pub async fn bind_with_retries(address: SocketAddr, attempts: u32) -> std::io::Result<TcpSocket> {
    let mut attempt = 1;
    loop {
        match bind(address) {
            Err(error)
                if matches!(error.kind(), ErrorKind::AddrInUse | ErrorKind::AddrNotAvailable)
                    && (attempts == 0 || attempt < attempts) =>
            {
                tracing::warn!(%address, attempt, %error, "cannot bind address; trying again");
                tokio::time::sleep(BIND_INTERVAL).await;
                attempt = attempt.saturating_add(1);
            }
            bound => return bound,
        }
    }
}

/// Binds `address`, or any free port if the port is in use and `port_fallback` is set.
pub async fn bind_with_fallback(address: SocketAddr, port_fallback: bool, attempts: u32) -> std::io::Result<TcpSocket> {
    if !port_fallback {
        return bind_with_retries(address, attempts).await;
    }
    match bind(address) {
        Err(error) if error.kind() == ErrorKind::AddrInUse => bind_free_port(address),
        bound => bound,
    }
}

/// Listens, with the fallback of [`bind_with_fallback`]: the port may be in use by now, because several sockets can
/// bind a port until one of them listens.
pub fn listen_with_fallback(socket: TcpSocket, port_fallback: bool) -> std::io::Result<TcpListener> {
    let address = socket.local_addr()?;
    match listen(socket) {
        Err(error) if port_fallback && error.kind() == ErrorKind::AddrInUse => listen(bind_free_port(address)?),
        listener => listener,
    }
}

fn bind_free_port(in_use: SocketAddr) -> std::io::Result<TcpSocket> {
    let socket = bind(SocketAddr::new(in_use.ip(), 0))?;
    tracing::warn!(
        %in_use,
        instead = %socket.local_addr()?,
        "port in use: listening on a free one, which changes at each start; free the port, or choose another with \
         quorate.grpc or quorate.http in the zoo.cfg"
    );
    Ok(socket)
}

/// Lets the system close the connections of this listener when the host of a client has vanished. Otherwise that takes
/// a quarter of an hour if the server sends data, and forever if it does not, while the client's streams count in
/// limits.
///
/// The same limit, one and a half times `read_timeout`, ends a connection whose client takes nothing from its socket.
pub fn detect_vanished_hosts(listener: &TcpListener, read_timeout: Duration) {
    let silence = silence_max(read_timeout);
    let interval = (silence / 9).max(Duration::from_secs(1));
    let probes = TcpKeepalive::new().with_time(silence * 2 / 3).with_interval(interval).with_retries(3);
    // Accepted sockets inherit the options.
    let socket = SockRef::from(listener);
    let result = socket.set_tcp_keepalive(&probes);
    #[cfg(target_os = "linux")]
    let result = result.and_then(|()| socket.set_tcp_user_timeout(Some(silence)));
    if let Err(error) = result {
        tracing::warn!(%error, "cannot set the timeouts of TCP: connections of vanished hosts will stay for long");
    }
}

/// The limit of [`detect_vanished_hosts`].
pub fn silence_max(read_timeout: Duration) -> Duration {
    (read_timeout.min(SILENCE_MAX) * 3 / 2).clamp(SILENCE_MIN, SILENCE_MAX)
}

/// Keeps TCP from closing this socket when its client reads nothing for `pause`. The caller then has to end a client
/// that pauses for longer. The probes of [`detect_vanished_hosts`] go on: a longer limit would delay their verdict, too.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub fn allow_pause(socket: &TcpStream, pause: Duration) {
    #[cfg(target_os = "linux")]
    if let Ok(Some(allowed)) = SockRef::from(socket).tcp_user_timeout()
        && allowed < pause
        && let Err(error) = SockRef::from(socket).set_tcp_user_timeout(None)
    {
        tracing::debug!(%error, "cannot lift the timeout of TCP");
    }
}

/// Keeps the system from holding megabytes for each client that reads slowly, which a control group counts as memory of
/// the process. Data that is on its way does not count here, so distant clients lose no speed.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub fn limit_unsent_bytes(listener: &TcpListener) {
    #[cfg(target_os = "linux")]
    if let Err(error) = SockRef::from(listener).set_tcp_notsent_lowat(32 * 1024) {
        tracing::debug!(%error, "cannot limit the unsent bytes of sockets");
    }
}

/// Clones share their values.
#[derive(Clone, Debug, Default)]
pub struct ConnectionCounts {
    pub open: Gauge,
    /// Connections that were refused because of a limit.
    pub refused: Counter,
}

/// Returns the future that serves an accepted connection.
pub type Serve = Arc<dyn Fn(TcpStream, Connection) -> BoxFuture<'static, ()> + Send + Sync>;

/// The limits of a listening socket, and where its connections run.
pub struct Listener {
    pub threads: ApiThreads,
    pub admission: Admission,
    pub counts: ConnectionCounts,
    /// Tracks the tasks of all connections.
    pub tasks: TaskTracker,
    /// Cancelled to close all connections.
    pub abort: CancellationToken,
}

impl Listener {
    /// Runs the listener in a task, until `stop` or the returned token is cancelled.
    pub fn start(self, socket: TcpListener, stop: &CancellationToken, serve: Serve) -> CancellationToken {
        let closed = stop.child_token();
        let threads = self.threads.clone();
        let tasks = self.tasks.clone();
        threads.spawn_listener(socket, |socket| tasks.track_future(self.run(socket, closed.clone(), serve)));
        closed
    }

    /// Accepts connections until `stop`, and runs `serve` for each in a task.
    async fn run(self, socket: TcpListener, stop: CancellationToken, serve: Serve) {
        let log_limiter = LogRateLimiter::default();
        loop {
            let accepted = tokio::select! {
                () = stop.cancelled() => return,
                accepted = socket.accept() => accepted,
            };
            let (stream, client) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    if log_limiter.allow(error.to_string(), Instant::now()) {
                        tracing::warn!(error = %error, "accept failed; trying again");
                    }
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let connection = Connection::new(Some(client), &self.abort);
            let Some(admitted) = self.admission.admit(&connection) else {
                self.counts.refused.inc();
                continue;
            };
            if let Err(error) = stream.set_nodelay(true) {
                // The client has disconnected already.
                tracing::debug!(error = %error, client = %client, "connection setup failed");
                continue;
            }
            let open = OpenConnection::new(self.counts.open.clone(), admitted);
            let serve = Arc::clone(&serve);
            let tracked = self.tasks.token();
            let serve = move |stream| serve(stream, connection).map(|()| drop((open, tracked))).boxed();
            self.threads.spawn_connection(stream, Box::new(serve));
        }
    }
}

/// Holds the permits of an open connection, and counts it in the metrics, until dropped.
struct OpenConnection {
    open: Gauge,
    _admitted: Admitted,
}

impl OpenConnection {
    fn new(open: Gauge, admitted: Admitted) -> OpenConnection {
        open.inc();
        OpenConnection { open, _admitted: admitted }
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.open.dec();
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsFd as _;

    use quorate_fixtures::captured_log::CapturedLog;

    use super::*;

    #[tokio::test]
    async fn repeated_failures_to_accept_are_logged_once() {
        // Every accept on a socket that does not listen fails.
        let socket = bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let socket = std::net::TcpListener::from(socket.as_fd().try_clone_to_owned().unwrap());
        let listener = Listener {
            threads: ApiThreads::start(0).unwrap(),
            admission: Admission::new(1, &Arc::new(tokio::sync::Semaphore::new(1)), None),
            counts: ConnectionCounts::default(),
            tasks: TaskTracker::new(),
            abort: CancellationToken::new(),
        };
        let log = CapturedLog::start();
        let socket = TcpListener::from_std(socket).unwrap();
        let running = listener.run(socket, CancellationToken::new(), Arc::new(|_, _| Box::pin(async {})));
        tokio::time::timeout(5 * ACCEPT_PAUSE, running).await.unwrap_err();
        assert_eq!(log.count("accept failed"), 1);
    }
}
