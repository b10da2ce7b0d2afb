//! `SnapshotVerifier`: verifies a snapshot file while reading or receiving it: checksums, content and completeness.

use quorate_cli::Failure;
use quorate_storage::{Damage, SnapshotFooter, SnapshotHeader, SnapshotParser, SnapshotPart};
use quorate_tree::{SnapshotDecoder, Tree};
use thiserror::Error;

use crate::random_u64;

#[derive(Debug, Error)]
pub(super) enum InvalidSnapshot {
    #[error(transparent)]
    Damaged(#[from] Damage),
    #[error("the checksums match, but the content is invalid: {0}")]
    State(#[from] quorate_tree::SnapshotError),
    #[error("the checksums match, but the state differs from the header or the footer")]
    Mismatch,
}

/// Verifies a file piece by piece. Needs as much memory as the state in the file.
pub(super) struct SnapshotVerifier {
    parser: SnapshotParser,
    decoder: SnapshotDecoder,
    header: Option<SnapshotHeader>,
    footer: Option<SnapshotFooter>,
}

/// The description of a valid snapshot: its header, digest and sizes.
#[derive(Clone, Debug)]
pub(super) struct VerifiedSnapshot {
    pub(super) header: SnapshotHeader,
    /// Size of the file; `None` for a state without a file.
    pub(super) bytes: Option<u64>,
    pub(super) digest: u128,
    pub(super) znodes: u64,
    pub(super) data_bytes: u64,
    pub(super) sessions: u64,
    pub(super) ephemerals: u64,
}

impl SnapshotVerifier {
    pub(super) fn new() -> Result<SnapshotVerifier, Failure> {
        let parser = SnapshotParser::default();
        let decoder = SnapshotDecoder::new(random_u64()?);
        Ok(SnapshotVerifier { parser, decoder, header: None, footer: None })
    }

    pub(super) fn push(&mut self, piece: &[u8]) -> Result<(), InvalidSnapshot> {
        self.parser.push(piece);
        while let Some(part) = self.parser.next()? {
            match part {
                SnapshotPart::Header(header) => self.header = Some(header),
                SnapshotPart::Chunk(chunk) => self.decoder.push(&chunk)?,
                SnapshotPart::Footer(footer) => self.footer = Some(footer),
            }
        }
        Ok(())
    }

    /// Checks the end of the file. Also returns the state.
    pub(super) fn finish(self) -> Result<(VerifiedSnapshot, Tree), InvalidSnapshot> {
        self.parser.finish()?;
        let tree = self.decoder.finish()?;
        let (Some(header), Some(footer)) = (self.header, self.footer) else { return Err(InvalidSnapshot::Mismatch) };
        let actual = (tree.applied(), tree.digest(), tree.znode_count() as u64);
        if actual != (header.position.zxid, footer.digest, footer.counts[0]) {
            return Err(InvalidSnapshot::Mismatch);
        }
        Ok((VerifiedSnapshot::new(header, &tree, Some(self.parser.offset())), tree))
    }
}

impl VerifiedSnapshot {
    pub(super) fn new(header: SnapshotHeader, tree: &Tree, bytes: Option<u64>) -> VerifiedSnapshot {
        VerifiedSnapshot {
            header,
            bytes,
            digest: tree.digest(),
            znodes: tree.znode_count() as u64,
            data_bytes: tree.data_bytes() as u64,
            sessions: tree.session_count() as u64,
            ephemerals: tree.ephemeral_count() as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_seeds_differ() {
        // The debug output of the decoder contains the seed.
        let decoders = [(); 2].map(|()| format!("{:?}", SnapshotVerifier::new().unwrap().decoder));
        assert_ne!(decoders[0], decoders[1]);
    }
}
