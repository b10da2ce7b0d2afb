//! `Snapshot`: a backup of the whole state, received as a stream of bytes.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{Stream, stream};
use quorate_proto::v1;
use quorate_sync::Mutex;
use v1::snapshot_response::Part;

use super::rpc::{Rpc, RpcOperation};
use crate::connection::authorized_transport::AuthorizedTransport;
use crate::connection::responses::Responses;
use crate::connection::{Connection, Unrepeatable};
use crate::core::Core;
use crate::reply::header::Header;
use crate::{CallOptions, Client, Error, Reason};

/// Default time limit until the metadata arrives. Before that, the server writes the snapshot to its disk.
const METADATA_TIMEOUT: Duration = Duration::from_secs(600);

impl Client {
    /// Takes a backup: a snapshot file with the whole state as of one zxid, while writes continue. The call needs all
    /// permissions on `/`. The file has the data of all znodes, regardless of their ACLs, and includes all txns that
    /// the server had applied when the call arrived.
    ///
    /// ```no_run
    /// # async fn example(client: quorate_client::Client, file: &mut std::fs::File)
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// use futures_util::StreamExt as _;
    ///
    /// let mut snapshot = client.snapshot().await?;
    /// while let Some(piece) = snapshot.next().await {
    ///     std::io::Write::write_all(file, &piece?)?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn snapshot(&self) -> TakeSnapshot {
        TakeSnapshot::new(self)
    }

    /// Reports that a backup is verified and stored, for the server's metric `quorate_backup_timestamp_seconds`.
    pub fn report_backup(&self) -> Rpc<v1::ReportBackupRequest> {
        Rpc::new(self, v1::ReportBackupRequest {})
    }
}

impl RpcOperation for v1::ReportBackupRequest {
    type Request = v1::ReportBackupRequest;
    type Output = ();

    fn into_request(self, _: &Client) -> Self::Request {
        self
    }

    fn output(_: v1::ReportBackupResponse, _: &Client) {}
}

/// Builder of a backup. Awaiting the builder starts the backup. See [`Client::snapshot`].
#[must_use = "a snapshot is taken when this is awaited"]
#[derive(Clone, Debug)]
pub struct TakeSnapshot {
    client: Client,
    options: CallOptions,
    with_timeline: bool,
}

impl TakeSnapshot {
    fn new(client: &Client) -> TakeSnapshot {
        TakeSnapshot { client: client.clone(), options: CallOptions::default(), with_timeline: false }
    }

    /// Sets all options. The time limit applies until the metadata of the snapshot arrives. Before that, the server
    /// writes the snapshot to its disk, so the default is 10 minutes.
    pub fn options(mut self, options: CallOptions) -> Self {
        self.options = options;
        self
    }

    /// Includes the id of the timeline, so that the backup has the digest that [`Client::digest`] returns.
    pub fn with_timeline(mut self) -> Self {
        self.with_timeline = true;
        self
    }

    /// Starts the backup. Returns when the metadata of the snapshot has arrived.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send(self) -> Result<Snapshot, Error> {
        let request = v1::SnapshotRequest { options: self.options.to_wire(), with_timeline: self.with_timeline };
        let timeout = self.options.timeout.unwrap_or(METADATA_TIMEOUT);
        let (connection, head, stream) = open(&self.client.core, request, timeout).await?;
        self.client.core.call_connections().record_header(&connection, head.header.as_ref());
        let header = head.header.as_ref().map(Header::from).unwrap_or_default();
        let v1::SnapshotHead { header: _, zxid, bytes, digest, znodes } = head;
        let _unrepeatable = connection.begin_unrepeatable();
        Ok(Snapshot { header, zxid, bytes, digest, znodes, stream, _unrepeatable, received_bytes: 0, has_ended: false })
    }
}

impl IntoFuture for TakeSnapshot {
    type Output = Result<Snapshot, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

/// Starts the stream. Returns the metadata of the snapshot and the rest of the stream.
async fn open(
    core: &Core,
    mut request: v1::SnapshotRequest,
    timeout: Duration,
) -> Result<(Arc<Connection>, v1::SnapshotHead, Mutex<Responses<v1::SnapshotResponse>>), Error> {
    let deadline = core.deadline(Some(timeout));
    core.observed.require(&mut request.options);
    let start = |transport: AuthorizedTransport| {
        let call = transport.open(None, stream::iter([request.clone()]));
        async move {
            let mut stream = call.await?;
            Ok((stream.message().await?, Mutex::new(stream)))
        }
    };
    let (connection, (first, stream)) = core.start_download(deadline, start).await?;
    match first.and_then(|first| first.part) {
        Some(Part::Head(head)) => Ok((connection, head, stream)),
        _ => Err(Error::new(Reason::Protocol, "the server sent a snapshot without metadata")),
    }
}

/// Stream of the bytes of a snapshot file. The file is complete if the stream ends without an error.
#[derive(Debug)]
pub struct Snapshot {
    /// Server that sends the snapshot, and its ensemble.
    pub header: Header,
    /// Zxid of the state in the snapshot.
    pub zxid: u64,
    /// Size of the file in bytes.
    pub bytes: u64,
    /// Hash of the state, 16 bytes.
    pub digest: Bytes,
    /// Number of znodes, including the built-in ones.
    pub znodes: u64,
    /// Never locked: it makes this stream `Sync`.
    stream: Mutex<Responses<v1::SnapshotResponse>>,
    _unrepeatable: Unrepeatable,
    received_bytes: u64,
    has_ended: bool,
}

impl Snapshot {
    /// Returns the next bytes of the file; `None` if `part` is its end.
    fn process_part(&mut self, part: Option<Part>) -> Option<Result<Bytes, Error>> {
        match part {
            Some(Part::Piece(piece)) => {
                self.received_bytes += piece.len() as u64;
                Some(Ok(piece))
            }
            Some(Part::End(end)) if end.bytes == self.received_bytes && end.bytes == self.bytes => None,
            Some(Part::End(_)) => {
                let text = format!("received {} bytes of the snapshot, expected {}", self.received_bytes, self.bytes);
                Some(Err(Error::new(Reason::Protocol, text)))
            }
            Some(Part::Head(_)) | None => {
                Some(Err(Error::new(Reason::Protocol, "the server sent an unexpected message within a snapshot")))
            }
        }
    }
}

impl Stream for Snapshot {
    type Item = Result<Bytes, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let next = match ready!(self.stream.get_mut().poll_message(context)).transpose() {
            Some(Ok(message)) => self.process_part(message.part),
            Some(Err(status)) => Some(Err(Error::from(status).of_download())),
            None => {
                Some(Err(Error::new(Reason::ConnectionLost, "the connection broke before the end of the snapshot")))
            }
        };
        self.has_ended = !matches!(next, Some(Ok(_)));
        Poll::Ready(next)
    }
}
