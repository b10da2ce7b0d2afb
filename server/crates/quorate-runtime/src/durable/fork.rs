//! `Fork`: what `quorate recover` writes. The data of a stopped server becomes the first state of a new incarnation,
//! whose only member is a standalone server. The agreement crate's module `forced_recovery` says what happens when that
//! server meets the members of the old history.

use quorate_storage::{Disk, Replacement, Salt, SnapshotError, SnapshotFooter, SnapshotHeader};
use quorate_tree::{CHUNK_BYTES_MAX, SnapshotEncoder, Tree, strip_timeline};
use quorate_types::{ClusterId, Epoch, IncarnationId, LogPosition, ServerId};
use quorate_zab::{Configs, Lineage};

pub struct Fork {
    /// The newest state that could be read.
    pub tree: Tree,
    /// The last record in `tree`.
    pub position: LogPosition,
    /// As in the header of a snapshot.
    pub epochs: Vec<(Epoch, u32)>,
    /// That of the old history.
    pub lineage: Lineage,
    /// The greatest epoch that the old data shows. The new history continues in later ones.
    pub promised: Epoch,
}

impl Fork {
    /// Replaces the data in the directory. The ids and the salt have to be random. Calls `on_written` with the size of
    /// each chunk.
    ///
    /// # Errors
    /// The directory has its old or its new data, and may be replaced again.
    pub fn write<D: Disk>(
        self,
        locked: Replacement<D>,
        cluster_id: ClusterId,
        incarnation_id: IncarnationId,
        salt: Salt,
        mut on_written: impl FnMut(usize),
    ) -> Result<(), SnapshotError> {
        let Fork { mut tree, position, epochs, lineage, promised } = self;
        let timeline = tree.timeline().map(|timeline| timeline.id);
        let lineage = lineage.recovered(incarnation_id, timeline, position.zxid);
        let config = Configs::new([ServerId::MIN]).with_lineage(lineage).encode();
        // The state differs from the old one at this zxid, by its timeline. With another hash, no old log leads to it,
        // not even that of a server which announces nothing about its history.
        let position = LogPosition { chain: position.chain ^ incarnation_id.0, ..position };

        let bootstrap = locked.begin(cluster_id, ServerId::MIN, salt)?;
        let mut writer = bootstrap.begin_snapshot(&SnapshotHeader { cluster_id, position, epochs, config })?;
        let mut footer = SnapshotFooter { digest: tree.digest(), counts: [tree.znode_count() as u64, 0, 0, 0] };
        let mut encoder = SnapshotEncoder::new(&mut tree);
        let mut is_first = true;
        while let Some(mut chunk) = encoder.next_chunk(&tree, CHUNK_BYTES_MAX) {
            if std::mem::take(&mut is_first) {
                // The lost records may have been seen by clients, so their zxids are not valid any more.
                let (stripped, term) = strip_timeline(chunk);
                chunk = stripped;
                footer.digest = footer.digest.wrapping_sub(term);
            }
            writer.write_chunk(&chunk)?;
            on_written(chunk.len());
        }
        let written = writer.finish(&footer, || true)?.expect("a snapshot that is always wanted is not abandoned");
        Ok(bootstrap.finish(&written, promised)?)
    }
}

/// The payload of the marker with which the data of a standalone server becomes that of the member `server`. It has no
/// lineage, so the history keeps its own.
#[must_use]
pub fn assignment_marker(server: ServerId) -> Vec<u8> {
    [&[server.0][..], &Configs::new([server]).encode()].concat()
}
