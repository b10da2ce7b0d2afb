//! `Probed`: a connection on which calls can ask to notice soon that their client's host has vanished.
//!
//! A call that waits may keep a session alive on behalf of its client, and with the session its locks. Meanwhile TCP
//! probes the host often. That would be too costly for all connections, and too impatient.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::either::Either;

use crate::tls::Io;

/// If the server sends something in the meantime, TCP counts anew. So a host is given up within twice this silence.
const STRICT: Limits =
    Limits { idle: Duration::from_secs(2), interval: Duration::from_secs(1), silence: Some(Duration::from_secs(7)) };

#[derive(Clone, Copy)]
struct Limits {
    idle: Duration,
    interval: Duration,
    #[cfg_attr(not(target_os = "linux"), expect(dead_code))]
    silence: Option<Duration>,
}

impl Limits {
    /// Returns the limits that the socket had.
    fn apply(self, socket: &SockRef<'_>) -> io::Result<Limits> {
        let before = Limits { idle: socket.tcp_keepalive_time()?, interval: socket.tcp_keepalive_interval()?, ..self };
        socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(self.idle).with_interval(self.interval))?;
        #[cfg(target_os = "linux")]
        let before = Limits { silence: socket.tcp_user_timeout()?, ..before };
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(self.silence)?;
        Ok(before)
    }
}

/// The handle of a connection for its calls. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Prober(Arc<Demand>);

#[derive(Debug, Default)]
struct Demand {
    calls: AtomicUsize,
    /// The task that reads the connection, and owns its socket.
    reader: AtomicWaker,
}

/// The host is probed often while this value exists.
#[derive(Debug)]
pub struct Probing(Arc<Demand>);

impl Prober {
    #[must_use]
    pub fn begin(&self) -> Probing {
        self.0.calls.fetch_add(1, Ordering::Relaxed);
        self.0.reader.wake();
        Probing(Arc::clone(&self.0))
    }
}

impl Drop for Probing {
    fn drop(&mut self) {
        self.0.calls.fetch_sub(1, Ordering::Relaxed);
        self.0.reader.wake();
    }
}

pub struct Probed {
    io: Io,
    prober: Prober,
    /// Set while the strict limits apply.
    usual: Option<Limits>,
}

impl Probed {
    pub fn new(io: Io, prober: Prober) -> Probed {
        Probed { io, prober, usual: None }
    }

    fn follow_demand(&mut self, cx: &Context<'_>) {
        self.prober.0.reader.register(cx.waker());
        let is_wanted = self.prober.0.calls.load(Ordering::Relaxed) > 0;
        if is_wanted != self.usual.is_some() {
            let socket = SockRef::from(match &self.io {
                Either::Left(plain) => plain,
                Either::Right(tls) => tls.get_ref().0,
            });
            // The listener has warned if the system lacks these options.
            let previous = self.usual.unwrap_or(STRICT).apply(&socket).ok();
            self.usual = if is_wanted { previous } else { None };
        }
    }
}

impl AsyncRead for Probed {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.follow_demand(cx);
        Pin::new(&mut self.io).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Probed {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
