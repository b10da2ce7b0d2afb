//! `Link`: the way between one client and its server, which is the same in both directions.

use std::io;
use std::time::Duration;

use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tokio_util::either::Either;

const STEP_BYTES: usize = 16 * 1024;

/// A thin link makes up for a late timer, but saves no more than this of its idle time.
const CATCH_UP_MAX: Duration = Duration::from_millis(200);

/// More than a handshake, and less than a large value.
const BYTES_BEFORE_STALL: usize = 20_000;

pub(super) type Socket = Either<TcpStream, DuplexStream>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Link {
    Fast,
    /// Has this many bytes per second.
    Thin(usize),
    /// Stops for good within the first large message, as if the client were suspended.
    Stalling,
}

impl Link {
    /// The connection breaks when `tasks` is dropped.
    pub(super) async fn connect(self, address: &str, tasks: &mut JoinSet<()>) -> Socket {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_nodelay(true).unwrap();
        if let Link::Thin(_) = self {
            // The large packets and buffers of loopback would hide the pace from the server.
            SockRef::from(&socket).set_tcp_mss(1_400).unwrap();
            socket.set_recv_buffer_size(2 * STEP_BYTES as u32).unwrap();
        }
        let mut stream = socket.connect(address.parse().unwrap()).await.unwrap();
        if self == Link::Fast {
            return Either::Left(stream);
        }
        let (near, far) = tokio::io::duplex(STEP_BYTES);
        tasks.spawn(async move {
            let (from_server, to_server) = stream.split();
            let (from_client, to_client) = tokio::io::split(far);
            tokio::select! {
                _ = self.carry(from_server, to_client) => {}
                _ = self.carry(from_client, to_server) => {}
            }
        });
        Either::Right(near)
    }

    async fn carry(self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
        let mut step = vec![0; STEP_BYTES];
        let mut carried_bytes = 0;
        let mut due = Instant::now();
        while let bytes @ 1.. = from.read(&mut step).await? {
            carried_bytes += bytes;
            if let Link::Thin(rate) = self {
                due = due.max(Instant::now() - CATCH_UP_MAX) + Duration::from_secs_f64(bytes as f64 / rate as f64);
                sleep_until(due).await;
            }
            to.write_all(&step[..bytes]).await?;
            if self == Link::Stalling && carried_bytes > BYTES_BEFORE_STALL {
                std::future::pending::<()>().await;
            }
        }
        Ok(())
    }
}
