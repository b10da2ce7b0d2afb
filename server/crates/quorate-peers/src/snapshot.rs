//! Snapshot transfer from a leader to a learner, on its own connection. A thread of the leader reads the file, and a
//! thread of the learner writes it. All queues between them are bounded, so the slowest part limits the rate.
//!
//! The learner keeps what an interrupted transfer has brought, and the leader leaves that out if it offers the same file
//! again. The learner acknowledges what arrives: see `window`.

mod receive;
mod send;
mod window;

use bytes::Bytes;
use prost::Message as _;
use quorate_proto::peer::v1;
use quorate_proto::peer::v1::snapshot_response::Body;
use quorate_storage::snapshot::{CHUNK_BYTES_MAX, CONFIG_BYTES_MAX, COUNTS, EPOCHS_MAX};
use quorate_storage::{SnapshotError, SnapshotFooter, SnapshotHeader};
use quorate_types::{ClusterId, LogPosition, Zxid};
use quorate_zab::SNAPSHOT_EPOCHS_MAX;
use thiserror::Error;
use tokio::sync::OwnedSemaphorePermit;

pub(super) use self::receive::{IncomingSnapshot, receive};
pub(super) use self::send::{send, take_offer};
use super::call::CallError;
use super::codec::{self, DecodeError, PiecesMut};
use super::dial::DialError;
use crate::ReceivedSnapshot;

/// Field numbers of `SnapshotResponse.chunk` and `piece`, which are encoded here to avoid a copy.
const CHUNK_FIELD: u32 = 3;
const PIECE_FIELD: u32 = 5;

/// Maximum message size: a chunk, or the header with a configuration and epochs.
const MESSAGE_BYTES_MAX: usize = CHUNK_BYTES_MAX + 1024 * 1024;

/// Maximum encoded length of an epoch in a header.
const EPOCH_BYTES_MAX: usize = 14;

const _: () = assert!(SNAPSHOT_EPOCHS_MAX * EPOCH_BYTES_MAX + CONFIG_BYTES_MAX + 1024 < MESSAGE_BYTES_MAX);

pub struct Received {
    pub snapshot: ReceivedSnapshot,
    /// Held until the snapshot is adopted or discarded.
    pub permit: ReceivePermit,
}

/// Permit to store a received snapshot beside the current data. There is only one, and dropping it releases it.
#[derive(Debug)]
pub struct ReceivePermit(pub OwnedSemaphorePermit);

#[derive(Debug, Error)]
enum TransferError {
    #[error(transparent)]
    Dial(#[from] DialError),
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    File(#[from] SnapshotError),
    #[error("the snapshot was damaged on its way: check the network, and the memory of both hosts")]
    Checksum,
    #[error("the leader sent another snapshot than requested")]
    WrongSnapshot,
    #[error("the leader closed the call before the end of the snapshot")]
    Closed,
    #[error("the thread that accesses the snapshot file has ended unexpectedly")]
    Thread,
}

#[derive(Debug)]
enum Part {
    Start(Start),
    /// A piece of a chunk that is not its last.
    Piece(Bytes),
    /// A whole chunk, or its last piece.
    Chunk(Bytes),
    Footer(SnapshotFooter),
}

/// The fields of [`v1::SnapshotHeader`].
#[derive(Debug)]
struct Start {
    header: SnapshotHeader,
    file_bytes: u64,
    checksum: u32,
    offset: u64,
}

fn put_part(part: &Part, out: &mut PiecesMut) {
    let body = match part {
        Part::Chunk(chunk) => return codec::put_bytes_field(CHUNK_FIELD, chunk, out),
        Part::Piece(piece) => return codec::put_bytes_field(PIECE_FIELD, piece, out),
        Part::Start(Start { header, file_bytes, checksum, offset }) => Body::Header(v1::SnapshotHeader {
            zxid: header.position.zxid.0,
            chain: header.position.chain,
            epochs: header
                .epochs
                .iter()
                .map(|(epoch, counter)| v1::EpochEnd { epoch: epoch.0, last_counter: *counter })
                .collect(),
            config: header.config.clone(),
            file_bytes: *file_bytes,
            checksum: Some(*checksum),
            offset: *offset,
        }),
        Part::Footer(footer) => Body::Footer(v1::SnapshotFooter {
            digest_high: (footer.digest >> 64) as u64,
            digest_low: footer.digest as u64,
            counts: footer.counts.to_vec(),
        }),
    };
    codec::put(&v1::SnapshotResponse { body: Some(body) }, out);
}

fn decode_part(cluster_id: ClusterId, bytes: Bytes) -> Result<Part, DecodeError> {
    let part = match v1::SnapshotResponse::decode(bytes)?.body {
        Some(Body::Header(header)) => {
            if header.epochs.len() > EPOCHS_MAX || header.config.len() > CONFIG_BYTES_MAX {
                return Err(DecodeError::Invalid("header of a snapshot: too large"));
            }
            let position = LogPosition { zxid: Zxid(header.zxid), chain: header.chain };
            let epochs = header.epochs.into_iter().map(codec::epoch_end).collect::<Result<_, _>>()?;
            let v1::SnapshotHeader { config, file_bytes, checksum, offset, .. } = header;
            let checksum = checksum.ok_or(DecodeError::Invalid("header of a snapshot: no checksum"))?;
            let header = SnapshotHeader { cluster_id, position, epochs, config };
            Part::Start(Start { header, file_bytes, checksum, offset })
        }
        Some(Body::Piece(piece)) => Part::Piece(piece),
        Some(Body::Chunk(chunk)) => Part::Chunk(chunk),
        Some(Body::Footer(footer)) => {
            let counts: [u64; COUNTS] =
                footer.counts.try_into().map_err(|_| DecodeError::Invalid("counts of a snapshot"))?;
            let digest = u128::from(footer.digest_high) << 64 | u128::from(footer.digest_low);
            Part::Footer(SnapshotFooter { digest, counts })
        }
        Some(Body::HelloReply(_)) | None => return Err(DecodeError::Unexpected),
    };
    Ok(part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_header_that_cannot_be_stored() {
        let check = |header: v1::SnapshotHeader, expected: &str| {
            let message = v1::SnapshotResponse { body: Some(Body::Header(header)) };
            let error = decode_part(ClusterId(7), message.encode_to_vec().into()).unwrap_err();
            assert_eq!(error.to_string(), expected);
        };
        let epochs = |count: usize, epoch: u32| v1::SnapshotHeader {
            epochs: vec![v1::EpochEnd { epoch, last_counter: 0 }; count],
            ..v1::SnapshotHeader::default()
        };
        let config = Bytes::from(vec![0; CONFIG_BYTES_MAX + 1]);
        let too_large = "invalid header of a snapshot: too large";
        check(v1::SnapshotHeader { config, ..v1::SnapshotHeader::default() }, too_large);
        check(epochs(EPOCHS_MAX + 1, 1), too_large);
        check(epochs(1, 1 << 31), "invalid epoch");
    }
}
