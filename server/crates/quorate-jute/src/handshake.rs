//! The first message in each direction: the client names its session or requests a new one, and the server grants or
//! refuses it.

use bytes::{BufMut, BytesMut};
use quorate_types::Zxid;

use crate::writer::Put;
use crate::{DecodeError, Reader};

/// The first message of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectRequest<'a> {
    /// Always 0.
    pub protocol_version: i32,
    /// The greatest zxid in a reply that the client has received.
    pub last_zxid_seen: Zxid,
    /// The session timeout that the client requests, in milliseconds.
    pub timeout_ms: i32,
    /// The client's session; 0 requests a new one.
    pub session_id: u64,
    /// Proves that the session belongs to the client.
    pub password: Option<&'a [u8]>,
    /// Whether the client accepts a server without a quorum. Clients older than 3.4 do not send this field.
    pub read_only: Option<bool>,
}

/// The first message of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectResponse {
    /// Always 0.
    pub protocol_version: i32,
    /// The granted session timeout in milliseconds; 0 if the session has ended.
    pub timeout_ms: i32,
    /// 0 if the session has ended.
    pub session_id: u64,
    /// The client sends this password when it resumes the session.
    pub password: [u8; 16],
    /// Whether this server has no quorum. Sent only to clients that have sent [`ConnectRequest::read_only`]: other
    /// clients fail on the additional byte (ZOOKEEPER-4814).
    pub read_only: Option<bool>,
}

impl<'a> ConnectRequest<'a> {
    pub fn decode(message: &'a [u8]) -> Result<ConnectRequest<'a>, DecodeError> {
        let mut reader = Reader::new(message);
        Ok(ConnectRequest {
            protocol_version: reader.i32()?,
            last_zxid_seen: Zxid(reader.u64()?),
            timeout_ms: reader.i32()?,
            session_id: reader.u64()?,
            password: reader.buffer()?,
            read_only: reader.bool().ok(),
        })
    }

    pub fn encode(&self, out: &mut BytesMut) {
        out.put_i32(self.protocol_version);
        out.put_u64(self.last_zxid_seen.0);
        out.put_i32(self.timeout_ms);
        out.put_u64(self.session_id);
        out.put_buffer(self.password);
        if let Some(read_only) = self.read_only {
            out.put_bool(read_only);
        }
    }
}

impl ConnectResponse {
    /// Reports that the session has ended, in a form that each client understands: the clients for Java and Python
    /// check the timeout, the client for Go checks the session's id, and the client for C compares the id with that in
    /// its request.
    #[must_use]
    pub fn expired(read_only: Option<bool>) -> ConnectResponse {
        ConnectResponse { protocol_version: 0, timeout_ms: 0, session_id: 0, password: [0; 16], read_only }
    }

    /// Returns [`DecodeError::Truncated`] if the message is too short, or if the password does not have 16 bytes.
    pub fn decode(message: &[u8]) -> Result<ConnectResponse, DecodeError> {
        let mut reader = Reader::new(message);
        Ok(ConnectResponse {
            protocol_version: reader.i32()?,
            timeout_ms: reader.i32()?,
            session_id: reader.u64()?,
            password: reader.buffer()?.unwrap_or_default().try_into().map_err(|_| DecodeError::Truncated)?,
            read_only: reader.bool().ok(),
        })
    }

    pub fn encode(&self, out: &mut BytesMut) {
        out.put_i32(self.protocol_version);
        out.put_i32(self.timeout_ms);
        out.put_u64(self.session_id);
        out.put_buffer(Some(&self.password));
        if let Some(read_only) = self.read_only {
            out.put_bool(read_only);
        }
    }
}
