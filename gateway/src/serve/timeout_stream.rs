//! `TimeoutStream`: a connection with a time limit for the client's first request header.
//!
//! Hyper's own time limit for request headers is too long for the first header, because it also limits how long a
//! connection may be idle. And it starts only when the HTTP version is known.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

use crate::serve::handshake::Transport;

/// The HTTP/2 connection preface (RFC 9113, section 3.4). A client that has sent it is checked by pings.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Pieces of up to this size together are copied into one.
const JOINED_BYTES_MAX: usize = 1024;

pub(crate) struct TimeoutStream {
    stream: Transport,
    /// Present until the first request header has arrived, or the client has turned out to use HTTP/2.
    opening: Option<Opening>,
}

/// The beginning of a connection.
struct Opening {
    received: FirstBytes,
    /// Time limit for the first request header.
    timer: Pin<Box<Sleep>>,
}

/// What the client has sent so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FirstBytes {
    /// The beginning of [`PREFACE`]. The value is the rest, which has not arrived.
    Preface(&'static [u8]),
    /// A part of an HTTP/1 header. An empty line ends the header.
    Header { is_line_empty: bool },
}

impl FirstBytes {
    /// Adds received bytes. Returns `None` if they complete the header, or if the client uses HTTP/2.
    fn add(self, bytes: &[u8]) -> Option<FirstBytes> {
        let mut is_line_empty = match self {
            FirstBytes::Preface(missing) if bytes.starts_with(missing) => return None,
            FirstBytes::Preface(missing) => match missing.strip_prefix(bytes) {
                Some(missing) => return Some(FirstBytes::Preface(missing)),
                None => false,
            },
            FirstBytes::Header { is_line_empty } => is_line_empty,
        };
        for byte in bytes {
            match byte {
                b'\n' if is_line_empty => return None,
                b'\n' => is_line_empty = true,
                b'\r' => {}
                _ => is_line_empty = false,
            }
        }
        Some(FirstBytes::Header { is_line_empty })
    }
}

impl TimeoutStream {
    /// Reads fail if the first request header has not arrived after `header_timeout`.
    pub(crate) fn new(stream: Transport, header_timeout: Duration) -> TimeoutStream {
        let opening = Opening { received: FirstBytes::Preface(PREFACE), timer: Box::pin(sleep(header_timeout)) };
        TimeoutStream { stream, opening: Some(opening) }
    }

    fn on_read(&mut self, bytes: &[u8]) {
        let Some(opening) = &mut self.opening else { return };
        match opening.received.add(bytes) {
            Some(received) => opening.received = received,
            None => self.opening = None,
        }
    }
}

impl AsyncRead for TimeoutStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        match Pin::new(&mut self.stream).poll_read(context, buffer) {
            Poll::Ready(read) => {
                self.on_read(&buffer.filled()[before..]);
                Poll::Ready(read)
            }
            Poll::Pending => {
                let Some(opening) = &mut self.opening else { return Poll::Pending };
                ready!(opening.timer.as_mut().poll(context));
                Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the client sent no request in time")))
            }
        }
    }
}

impl AsyncWrite for TimeoutStream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        // An event and its framing: the system takes one piece faster than three.
        let mut joined = [0; JOINED_BYTES_MAX];
        let bytes = slices.iter().map(|slice| slice.len()).sum();
        if bytes <= JOINED_BYTES_MAX {
            let bytes = io::Write::write_vectored(&mut &mut joined[..bytes], slices)?;
            return self.poll_write(context, &joined[..bytes]);
        }
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_line_ends_the_first_header() {
        let is_complete = |pieces: &[&[u8]]| {
            let started = Some(FirstBytes::Preface(PREFACE));
            pieces.iter().fold(started, |received, piece| received.and_then(|received| received.add(piece))).is_none()
        };
        for pieces in [
            &[PREFACE][..],
            &[&PREFACE[..9], &PREFACE[9..]],
            &[b"GET / HTTP/1.1\r\n\r\n"],
            &[b"P", b"UT / HTTP/1.1\r\nHost: a\r", b"\n\r", b"\nbody"],
            &[b"GET / HTTP/1.1\n\n"],
        ] {
            assert!(is_complete(pieces), "{pieces:?}");
        }
        for pieces in [&[&b""[..]][..], &[&PREFACE[..23]], &[b"GET / HTTP/1.1\r\nHost: a\r\n"], &[b"GET", b""]] {
            assert!(!is_complete(pieces), "{pieces:?}");
        }
    }
}
