//! `Restore`: replaces the ensemble's state, or a tenant's znodes, with a backup.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{Stream, StreamExt as _, TryFutureExt as _, stream};
use quorate_proto::v1;
use v1::restore_request::Part;

use crate::connection::responses::Responses;
use crate::core::{Core, TIMEOUT_MAX};
use crate::reply::header::Header;
use crate::{Client, Error};

/// Maximum size of a piece in a request. By default, servers reject messages of more than 8 MiB.
const PIECE_BYTES_MAX: usize = 1024 * 1024;

impl Client {
    /// Replaces the whole state with a backup, or only [that of a tenant](Restore::tenant). `pieces` are the bytes of
    /// the snapshot file, in pieces of any size. A restore of the whole state ends all sessions and watches. Writes
    /// since the backup are lost. If the call fails, nothing has changed, unless [`Error::maybe_applied`] is true.
    pub fn restore<S: Stream<Item = Bytes> + Send + 'static>(&self, pieces: S) -> Restore<S> {
        Restore::new(self, pieces)
    }
}

/// Builder of a restore. Awaiting the builder sends the backup. See [`Client::restore`].
#[must_use = "a backup is restored when this is awaited"]
#[derive(Debug)]
pub struct Restore<S> {
    client: Client,
    pieces: S,
    head: v1::RestoreHead,
    timeout: Option<Duration>,
}

/// Result of a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restored {
    /// Server that replied.
    pub header: Header,
    /// Txn that replaced the state.
    pub zxid: u64,
    /// Zxid of the state in the backup.
    pub backup_zxid: u64,
}

impl<S: Stream<Item = Bytes> + Send + 'static> Restore<S> {
    fn new(client: &Client, pieces: S) -> Restore<S> {
        Restore { client: client.clone(), pieces, head: v1::RestoreHead::default(), timeout: None }
    }

    /// Accepts a backup of another ensemble.
    pub fn force_cluster(mut self) -> Self {
        self.head.force_cluster = true;
        self
    }

    /// Accepts a backup that gives more access to existing znodes than their ACLs do now, or that ends the protection of
    /// a subtree. [`Restore::send_with_warnings`] names these subtrees.
    pub fn allow_wider_access(mut self) -> Self {
        self.head.allow_wider_access = true;
        self
    }

    /// Replaces only the znodes of this tenant, which must be suspended. If the call fails and
    /// [`Error::maybe_applied`] is true, some of the tenant's znodes may be missing: restore the backup again.
    pub fn tenant(mut self, name: impl Into<String>) -> Self {
        self.head.tenant = name.into();
        self
    }

    /// Sets the znode in the backup that becomes the root of the tenant. Default: the tenant's own root.
    pub fn subtree(mut self, path: impl Into<String>) -> Self {
        self.head.from = path.into();
        self
    }

    /// Sets the time limit. Default: none.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Sends the backup.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send(self) -> Result<Restored, Error> {
        self.send_with_warnings().await.map(|(restored, _warnings)| restored)
    }

    /// As [`Restore::send`]. Also returns a sentence for each subtree whose access has widened.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send_with_warnings(self) -> Result<(Restored, Vec<String>), Error> {
        let pieces = self.pieces.flat_map(|piece| stream::iter(split_piece(piece)));
        let parts = stream::iter([Part::Head(self.head)]).chain(pieces.map(Part::Piece));
        let requests = parts.map(|part| v1::RestoreRequest { part: Some(part) });
        let response = send(&self.client.core, requests, self.timeout).await?;
        let restored = Restored {
            header: response.header.as_ref().map(Header::from).unwrap_or_default(),
            zxid: response.zxid,
            backup_zxid: response.backup_zxid,
        };
        Ok((restored, response.warnings))
    }
}

impl<S: Stream<Item = Bytes> + Send + 'static> IntoFuture for Restore<S> {
    type Output = Result<Restored, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

/// Splits a piece into pieces of at most [`PIECE_BYTES_MAX`].
fn split_piece(mut rest: Bytes) -> impl Iterator<Item = Bytes> {
    std::iter::from_fn(move || {
        let piece = rest.split_to(rest.len().min(PIECE_BYTES_MAX));
        (!piece.is_empty()).then_some(piece)
    })
}

/// Sends the backup. Without a `timeout`, only the steps before the first request have a time limit.
async fn send(
    core: &Core,
    requests: impl Stream<Item = v1::RestoreRequest> + Send + 'static,
    timeout: Option<Duration>,
) -> Result<v1::RestoreResponse, Error> {
    let deadline = core.deadline(Some(timeout.unwrap_or(TIMEOUT_MAX)));
    let start_deadline = deadline.min(core.deadline(None));
    let connection = core.connection(start_deadline).await?;
    // The pieces can be read only once, so there is no second attempt with a newer token.
    let transport = core.authorize(start_deadline, &connection).await?;
    let call = transport.open(None, Box::pin(requests));
    let reply = core.await_reply(deadline, &connection, call.and_then(Responses::single)).await;
    let response = reply.map_err(|error| error.of_sent_write().without_unsafe_retry_delay())?;
    core.call_connections().record_header(&connection, response.header.as_ref());
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_piece_is_split() {
        let bytes: Vec<u8> = (0..=250).cycle().take(2 * PIECE_BYTES_MAX + 1).collect();
        let pieces: Vec<Bytes> = split_piece(Bytes::from(bytes.clone())).collect();
        let lengths: Vec<usize> = pieces.iter().map(Bytes::len).collect();
        assert_eq!(lengths, [PIECE_BYTES_MAX, PIECE_BYTES_MAX, 1]);
        assert!(pieces.into_iter().flatten().eq(bytes), "the pieces differ from the file");
    }
}
