//! Reads the state in a snapshot or a backup, with the decoder of the server.

use quorate_storage::{SnapshotParser, SnapshotPart};
use quorate_tree::{SnapshotDecoder, Tree};

/// Seed for the hashes of paths in memory. The state is the same with any seed.
const HASH_SEED: u64 = 1;

/// Reads the state in a complete snapshot, which is given in pieces.
pub(crate) fn decode_snapshot(pieces: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Tree {
    let mut parser = SnapshotParser::default();
    let mut decoder = SnapshotDecoder::new(HASH_SEED);
    pieces.into_iter().for_each(|piece| parser.push(piece.as_ref()));
    while let Some(part) = parser.next().unwrap() {
        if let SnapshotPart::Chunk(chunk) = part {
            decoder.push(&chunk).unwrap();
        }
    }
    parser.finish().unwrap();
    decoder.finish().unwrap()
}
