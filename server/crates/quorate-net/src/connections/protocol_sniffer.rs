//! `ProtocolSniffer`: detects the HTTP version from the first bytes of a connection, and replays these bytes. gRPC uses
//! HTTP/2; browsers use HTTP/1 if the connection has no TLS.
//!
//! `hyper_util::server::conn::auto` does the same, but its callers cannot limit the time until the version is known: a
//! silent client could keep its connection forever. It also replays the bytes in a read of their own, after which hyper
//! doubles its buffer.

use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// The HTTP/2 connection preface (RFC 9113, 3.4).
const PREFACE: &[u8; 24] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HttpVersion {
    Http1,
    Http2,
}

/// A byte stream that starts again with the inspected bytes.
pub struct ProtocolSniffer<I> {
    io: I,
    first: [u8; PREFACE.len()],
    /// Number of bytes in `first`.
    first_bytes: u8,
    /// Number of bytes in `first` that were replayed.
    replayed_bytes: u8,
}

impl<I: AsyncRead + Unpin> ProtocolSniffer<I> {
    /// Waits until the HTTP version is known. Returns `None` if the client disconnects first.
    pub async fn sniff(mut io: I) -> Option<(HttpVersion, ProtocolSniffer<I>)> {
        let mut first = [0; PREFACE.len()];
        let mut count = 0;
        let version = loop {
            match io.read(&mut first[count..]).await {
                Ok(0) | Err(_) => return None,
                Ok(more) => count += more,
            }
            if first[..count] != PREFACE[..count] {
                break HttpVersion::Http1;
            }
            if count == PREFACE.len() {
                break HttpVersion::Http2;
            }
        };
        Some((version, ProtocolSniffer { io, first, first_bytes: count as u8, replayed_bytes: 0 }))
    }
}

impl<I: AsyncRead + Unpin> AsyncRead for ProtocolSniffer<I> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<std::io::Result<()>> {
        if self.replayed_bytes < self.first_bytes {
            let replayed = &self.first[self.replayed_bytes.into()..self.first_bytes.into()];
            let replayed = &replayed[..replayed.len().min(into.remaining())];
            into.put_slice(replayed);
            self.replayed_bytes += replayed.len() as u8;
            if into.remaining() > 0 {
                let _ = Pin::new(&mut self.io).poll_read(cx, into)?;
            }
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.io).poll_read(cx, into)
    }
}

impl<I: AsyncWrite + Unpin> AsyncWrite for ProtocolSniffer<I> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, from: &[u8]) -> Poll<std::io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, from)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[std::io::IoSlice<'_>],
    ) -> Poll<std::io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, from)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;

    /// Returns the detected version and all readable bytes for a client that sends `pieces` and disconnects.
    async fn sniff(pieces: &[&[u8]]) -> Option<(HttpVersion, Vec<u8>)> {
        let (mut client, io) = tokio::io::duplex(64);
        let sending = async {
            for piece in pieces {
                client.write_all(piece).await.unwrap();
                tokio::task::yield_now().await;
            }
            drop(client);
        };
        let receiving = async {
            let (version, mut io) = ProtocolSniffer::sniff(io).await?;
            let mut received = Vec::new();
            io.read_to_end(&mut received).await.unwrap();
            Some((version, received))
        };
        tokio::join!(sending, receiving).1
    }

    #[tokio::test]
    async fn detects_http_version_and_replays_first_bytes() {
        let (head, tail) = PREFACE.split_at(7);
        let whole = [PREFACE, &b"and more"[..]].concat();
        assert_eq!(sniff(&[PREFACE]).await, Some((HttpVersion::Http2, PREFACE.to_vec())));
        assert_eq!(sniff(&[head, tail, b"and more"]).await, Some((HttpVersion::Http2, whole)));
        for request in [&b"POST / HTTP/1.1\r\n\r\n"[..], b"PUT /", b"P!", b"PRI * HTTP/2.0\r\n\r\nSX"] {
            assert_eq!(sniff(&[request]).await, Some((HttpVersion::Http1, request.to_vec())));
        }
        assert_eq!(sniff(&[head]).await, None, "disconnected within the preface");
        assert_eq!(sniff(&[]).await, None);
    }
}
