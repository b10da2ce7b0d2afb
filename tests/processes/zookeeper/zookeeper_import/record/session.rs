//! `Session`: a ZooKeeper session over one connection, with one request at a time.

use std::error::Error;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::{Bytes, BytesMut};
use quorate_jute::{ConnectRequest, ConnectResponse, Reader, ReplyHeader, Request, RequestHeader, Response, frame};
use quorate_types::Zxid;

use super::recorded_state::{RecordedSession, RecordedZnode};

/// Session timeout. A recording takes less time.
const TIMEOUT_MS: i32 = 30_000;

/// Timeout of a read from the connection.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Session {
    stream: TcpStream,
    opened: ConnectResponse,
    xid: i32,
}

impl Session {
    /// Opens a new session, or reconnects to `known`: a session, and the last zxid that its client has seen.
    pub(crate) fn open(address: SocketAddr, known: Option<(&RecordedSession, u64)>) -> Result<Session, Box<dyn Error>> {
        let mut stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        stream.set_nodelay(true)?;
        let password = known.map_or(Ok(vec![0; 16]), |(session, _)| STANDARD.decode(&session.password))?;
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: Zxid(known.map_or(0, |(_, zxid)| zxid)),
            timeout_ms: TIMEOUT_MS,
            session_id: known.map_or(0, |(session, _)| session.id),
            password: Some(&password),
            read_only: Some(false),
        };
        let message = exchange(&mut stream, |out| request.encode(out))?;
        let opened = ConnectResponse::decode(&message)?;
        if opened.session_id == 0 {
            return Err("the session has expired".into());
        }
        Ok(Session { stream, opened, xid: 0 })
    }

    /// The session in the format of the recorded state.
    pub(crate) fn recorded(&self) -> RecordedSession {
        let ConnectResponse { session_id, timeout_ms, password, .. } = self.opened;
        RecordedSession { id: session_id, timeout_ms: timeout_ms as u32, password: STANDARD.encode(password) }
    }

    /// Sends a request, and passes the response or the error code to `take`. Returns the result of `take`, and the zxid
    /// in the response.
    pub(crate) fn send<T>(
        &mut self,
        request: &Request<'_>,
        take: impl FnOnce(Result<Response<'_>, i32>) -> T,
    ) -> Result<(T, Zxid), Box<dyn Error>> {
        self.xid += 1;
        let header = RequestHeader { xid: self.xid, opcode: request.opcode().number() };
        let message = exchange(&mut self.stream, |out| {
            header.encode(out);
            request.encode(out);
        })?;
        let mut reader = Reader::new(&message);
        let reply = ReplyHeader::decode(&mut reader)?;
        let response = match reply.error {
            0 => Ok(Response::decode(request.opcode(), &mut reader)?),
            error => Err(error),
        };
        Ok((take(response), reply.zxid))
    }

    /// Sends a write that must succeed. Returns the path of a created znode.
    pub(crate) fn write(&mut self, request: &Request<'_>) -> Result<String, Box<dyn Error>> {
        let (path, _) = self.send(request, |response| {
            response.map(|response| match response {
                Response::Path(path) | Response::Created(path, _) => path.to_str().into_owned(),
                _ => String::new(),
            })
        })?;
        path.map_err(|error| format!("{request:?} failed with error code {error}").into())
    }

    /// Reads a znode and the names of its children.
    pub(crate) fn read(&mut self, path: &str) -> Result<(RecordedZnode, Vec<String>), Box<dyn Error>> {
        let read_error = |error: i32| format!("reading {path} failed with error code {error}");
        let get = Request::GetData { path: path.into(), watch: false };
        let (data, _) = self.send(&get, |response| match response {
            Ok(Response::Data(data, stat)) => Ok((data.map(|data| STANDARD.encode(data)), stat)),
            other => Err(other.err().unwrap_or_default()),
        })?;
        let (acl, _) = self.send(&Request::GetAcl { path: path.into() }, |response| match response {
            Ok(Response::Acl(acl, _)) => {
                let entry = |entry: &quorate_jute::Acl<'_>| {
                    (entry.perms as u32, entry.scheme.to_str().into_owned(), entry.id.to_str().into_owned())
                };
                Ok(acl.iter().map(entry).collect())
            }
            other => Err(other.err().unwrap_or_default()),
        })?;
        let list = Request::GetChildren { path: path.into(), watch: false, with_stat: false };
        let (children, _) = self.send(&list, |response| match response {
            Ok(Response::Names(names)) => Ok(names.iter().map(|name| name.to_str().into_owned()).collect()),
            other => Err(other.err().unwrap_or_default()),
        })?;
        let (data, stat) = data.map_err(read_error)?;
        let znode = RecordedZnode {
            path: path.to_owned(),
            data,
            acl: acl.map_err(read_error)?,
            czxid: stat.czxid.0,
            mzxid: stat.mzxid.0,
            pzxid: stat.pzxid.0,
            ctime_ms: stat.ctime_ms,
            mtime_ms: stat.mtime_ms,
            version: stat.version,
            cversion: stat.cversion,
            aversion: stat.aversion,
            owner: stat.ephemeral_owner.0,
            children: stat.num_children,
        };
        Ok((znode, children.map_err(read_error)?))
    }

    /// Closes the session. Returns the zxid of the close.
    pub(crate) fn close(&mut self) -> Result<u64, Box<dyn Error>> {
        Ok(self.send(&Request::CloseSession, |_| ())?.1.0)
    }
}

/// Sends a message, and reads the response.
fn exchange(stream: &mut TcpStream, encode: impl FnOnce(&mut BytesMut)) -> Result<Bytes, Box<dyn Error>> {
    let mut out = BytesMut::new();
    frame::put(&mut out, encode);
    stream.write_all(&out)?;
    let mut length = [0; frame::LENGTH_BYTES];
    stream.read_exact(&mut length)?;
    let length = frame::length(&length, frame::BYTES_MAX)?.unwrap_or_default();
    let mut message = BytesMut::zeroed(length);
    stream.read_exact(&mut message)?;
    Ok(message.freeze())
}
