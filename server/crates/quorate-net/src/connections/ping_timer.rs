//! `PingTimer`: keeps HTTP/2's pings from closing a connection whose client reads its socket slowly.
//!
//! A ping waits behind the replies in the buffers of sockets and proxies. At 30 kB/s, one megabyte of them delays its
//! answer by 35 s, although the client reads all the time. hyper would close the connection, because it looks only for
//! that answer. But it takes its timers from us, and an HTTP/2 connection uses them for nothing but pings. So these
//! timers do not expire until the socket has shown no sign of life for a whole ping interval.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use quorate_sync::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep_until};

#[derive(Clone)]
pub struct PingTimer {
    ping_interval: Duration,
    last_sign_of_life: Arc<Mutex<Instant>>,
}

/// The socket of a [`PingTimer`]. Its signs of life are bytes from the client, and a write that continues after it was
/// blocked. Other writes only fill the system's buffer, so they also succeed for a client that is frozen.
pub struct Watched<I> {
    io: I,
    is_blocked: bool,
    last_sign_of_life: Arc<Mutex<Instant>>,
}

struct PingSleep {
    timer: PingTimer,
    sleep: Pin<Box<Sleep>>,
}

impl PingTimer {
    /// Returns the timer for an HTTP/2 connection, and the socket that this connection has to use.
    pub fn watch<I>(io: I, ping_interval: Duration) -> (PingTimer, Watched<I>) {
        let last_sign_of_life = Arc::new(Mutex::new(Instant::now()));
        let timer = PingTimer { ping_interval, last_sign_of_life: Arc::clone(&last_sign_of_life) };
        (timer, Watched { io, is_blocked: false, last_sign_of_life })
    }
}

impl hyper::rt::Timer for PingTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn hyper::rt::Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: std::time::Instant) -> Pin<Box<dyn hyper::rt::Sleep>> {
        Box::pin(PingSleep { timer: self.clone(), sleep: Box::pin(sleep_until(deadline.into())) })
    }

    fn now(&self) -> std::time::Instant {
        Instant::now().into_std()
    }
}

impl hyper::rt::Sleep for PingSleep {}

impl Future for PingSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(self.sleep.as_mut().poll(cx));
            let silent_at = *self.timer.last_sign_of_life.lock() + self.timer.ping_interval;
            if silent_at <= Instant::now() {
                return Poll::Ready(());
            }
            self.sleep.as_mut().reset(silent_at);
        }
    }
}

impl<I> Watched<I> {
    fn on_write<T>(&mut self, written: Poll<T>) -> Poll<T> {
        if self.is_blocked && written.is_ready() {
            *self.last_sign_of_life.lock() = Instant::now();
        }
        self.is_blocked = written.is_pending();
        written
    }
}

impl<I: AsyncRead + Unpin> AsyncRead for Watched<I> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let read = ready!(Pin::new(&mut self.io).poll_read(cx, buffer));
        *self.last_sign_of_life.lock() = Instant::now();
        Poll::Ready(read)
    }
}

impl<I: AsyncWrite + Unpin> AsyncWrite for Watched<I> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.io).poll_write(cx, bytes);
        self.on_write(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.io).poll_write_vectored(cx, slices);
        self.on_write(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // An encrypted stream accepts bytes before it writes them, so a flush can block too.
        let flushed = Pin::new(&mut self.io).poll_flush(cx);
        self.on_write(flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
