//! A data directory whose meta record is missing or damaged. The log has all that is necessary to read it: the ensemble
//! in the header of each segment, and the salt in the first batch. The promises of the server are lost, so the rebuilt
//! record serves to read the directory, and never to start a server from it.

use quorate_types::ServerId;

use crate::error::{During, IoError};
use crate::layout::{self, DataDir, Name};
use crate::log::batch::{BatchHeader, HEADER_BYTES};
use crate::log::{DATA_OFFSET, SegmentHeader, segment_ids};
use crate::meta::{self, Completeness, Meta, MetaError};
use crate::storage::first_meta;
use crate::{Disk, DiskFile, Salt, damaged};

/// Reads the meta record. If it is missing or damaged, or names a missing generation, rebuilds it from the newest
/// generation with records. It then has the id of a standalone server, and no promise.
pub(crate) fn read_or_rebuild<D: Disk>(dir: &DataDir<D>) -> Result<Meta, MetaError> {
    let mut generations = dir.generations()?;
    let read = match meta::read_unlocked(dir) {
        Ok(meta) if !generations.contains(&meta.generation) => Ok(meta),
        Err(error @ (MetaError::Missing | MetaError::Damaged)) => Err(error),
        read => return read,
    };
    generations.sort_unstable_by(|a, b| b.cmp(a));
    let mut with_snapshot = None;
    for generation in generations {
        // The mark means that the generation was not finished.
        if damaged::is_marked(dir, generation)? {
            continue;
        }
        for id in segment_ids(dir, generation)? {
            let Some((header, first)) = read_beginning(dir, generation, id)? else { continue };
            let meta = |salt| first_meta(header.cluster_id, ServerId::MIN, salt, Completeness::Complete, generation);
            match first {
                Some(batch) => return Ok(meta(Salt::of(batch.mark, id))),
                // After a restore or a copy from the leader, the log is empty, so any salt will do.
                None if has_snapshot(dir, generation)? => drop(with_snapshot.get_or_insert(meta(Salt(0)))),
                None => {}
            }
        }
    }
    with_snapshot.map_or(read, Ok)
}

/// The header of a segment, and the header of its first batch if there is one. `None` if the first is not readable.
fn read_beginning<D: Disk>(
    dir: &DataDir<D>,
    generation: u64,
    id: u64,
) -> Result<Option<(SegmentHeader, Option<BatchHeader>)>, IoError> {
    let path = layout::segment(generation, id);
    let mut bytes = [0; DATA_OFFSET as usize + HEADER_BYTES];
    let read = dir.disk.open(&path).and_then(|file| file.read_at(&mut bytes, 0)).during("read", &path)?;
    let (block, batch) = bytes[..read].split_at(read.min(DATA_OFFSET as usize));
    let header = SegmentHeader::decode(block).filter(|header| header.segment_id == id);
    Ok(header.map(|header| (header, BatchHeader::decode_with_any_mark(batch))))
}

fn has_snapshot<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<bool, IoError> {
    let names = dir.names(&layout::generation_dir(generation))?;
    Ok(names.iter().any(|name| matches!(name, Name::Snapshot(_))))
}
