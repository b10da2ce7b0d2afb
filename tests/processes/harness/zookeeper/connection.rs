//! `Connection`: one TCP connection of a ZooKeeper client, which returns all messages in order.
//!
//! The client sends no pings, matches no replies with requests and never retries, so that tests see what the server
//! does.

use std::io;
use std::net::SocketAddr;

use bytes::{BufMut as _, Bytes, BytesMut};
use quorate_jute::{Acl, ConnectRequest, ConnectResponse, Request, RequestHeader, Text, frame};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

/// The user names and passwords that tests send in the scheme `digest`. No server may show them.
pub const DIGEST_CREDENTIALS: [&str; 4] = ["me:password-of-token-tests", "alice:secret", "bob:word", "user:password"];

/// The entry of the open ACL, which grants all permissions to all clients.
pub const OPEN_ACL: Acl<'static> = Acl { perms: 31, scheme: Text(Some(b"world")), id: Text(Some(b"anyone")) };

/// The `flags` of create requests: the numbers of ZooKeeper's `CreateMode`.
pub mod create_flags {
    pub const PERSISTENT: i32 = 0;
    pub const EPHEMERAL: i32 = 1;
    pub const PERSISTENT_SEQUENTIAL: i32 = 2;
    pub const EPHEMERAL_SEQUENTIAL: i32 = 3;
    pub const CONTAINER: i32 = 4;
    pub const TTL: i32 = 5;
    pub const TTL_SEQUENTIAL: i32 = 6;
}

/// Buffer space for one read.
const READ_BYTES: usize = 64 * 1024;

/// Maximum length of a message from the server.
const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// A connection on which a `ConnectRequest` was sent.
#[derive(Debug)]
pub struct Connection<S = TcpStream> {
    stream: S,
    /// Encoded requests that are not sent yet.
    outgoing: BytesMut,
    /// Received data that is not decoded yet.
    incoming: BytesMut,
}

impl Connection {
    /// The request for a new session with this timeout, as clients since 3.4 send it.
    #[must_use]
    pub fn new_session(timeout_ms: i32) -> ConnectRequest<'static> {
        ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: quorate_types::Zxid::ZERO,
            timeout_ms,
            session_id: 0,
            password: Some(&[0; 16]),
            read_only: Some(false),
        }
    }

    /// Connects and sends `request`. The response is `None` if the server closes the connection instead.
    ///
    /// # Errors
    /// If the connection fails, or the response is invalid.
    pub async fn connect(
        address: SocketAddr,
        request: &ConnectRequest<'_>,
    ) -> io::Result<(Connection, Option<ConnectResponse>)> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Connection::begin(stream, request).await
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// As [`Connection::connect`], on a stream that is connected, for example with TLS.
    ///
    /// # Errors
    /// If the connection fails, or the response is invalid.
    pub async fn begin(
        stream: S,
        request: &ConnectRequest<'_>,
    ) -> io::Result<(Connection<S>, Option<ConnectResponse>)> {
        let mut connection = Connection { stream, outgoing: BytesMut::new(), incoming: BytesMut::new() };
        frame::put(&mut connection.outgoing, |out| request.encode(out));
        connection.flush().await?;
        let Some(message) = connection.message().await? else { return Ok((connection, None)) };
        let response = ConnectResponse::decode(&message);
        let response = response.map_err(|error| io::Error::other(format!("{error:?} in the response {message:?}")))?;
        Ok((connection, Some(response)))
    }

    /// Encodes a request, to be sent by [`Connection::flush`].
    pub fn push(&mut self, xid: i32, request: &Request<'_>) {
        frame::put(&mut self.outgoing, |out| {
            RequestHeader { xid, opcode: request.opcode().number() }.encode(out);
            request.encode(out);
        });
    }

    /// Encodes a request whose body may be invalid, to be sent by [`Connection::flush`].
    pub fn push_raw(&mut self, xid: i32, opcode: i32, body: &[u8]) {
        frame::put(&mut self.outgoing, |out| {
            RequestHeader { xid, opcode }.encode(out);
            out.put_slice(body);
        });
    }

    /// Sends the encoded requests.
    ///
    /// # Errors
    /// If the connection is broken.
    pub async fn flush(&mut self) -> io::Result<()> {
        self.stream.write_all(&self.outgoing).await?;
        self.outgoing.clear();
        self.stream.flush().await
    }

    /// Waits for the next message, a reply or a notification; `None` if the server has closed the connection.
    ///
    /// # Errors
    /// If the connection is broken, or the message is invalid.
    pub async fn message(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            if let Some(message) = self.buffered_message()? {
                return Ok(Some(message));
            }
            // Without this, a read would only use the buffer space that is left after earlier messages.
            self.incoming.reserve(READ_BYTES);
            if self.stream.read_buf(&mut self.incoming).await? == 0 {
                return Ok(None);
            }
        }
    }

    /// Returns the next message if it has arrived already.
    ///
    /// # Errors
    /// If the message is invalid.
    pub fn buffered_message(&mut self) -> io::Result<Option<Bytes>> {
        frame::take(&mut self.incoming, MESSAGE_BYTES_MAX).map_err(io::Error::other)
    }
}
