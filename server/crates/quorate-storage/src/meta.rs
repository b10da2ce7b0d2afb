//! `MetaFile`: the file of the meta record, which holds the identity of a server and its promises to leaders.
//!
//! ```text
//! slot 0: record in sector 0, the same record in sector 1 | slot 1: the next record, in sectors 2 and 3
//! ```
//! Writes alternate between the slots. So an interrupted write, which was never reported as done, leaves the other slot
//! intact. Both sectors of a slot hold the same record, so that damage to one sector does not bring back the previous
//! promise: a server that returns to an earlier accepted epoch could help to elect two leaders.

use quorate_types::{ClusterId, Epoch, ServerId};
use thiserror::Error;

use crate::bytes_le::{FieldReader, FieldWriter, crc32c};
use crate::error::{During, IoError};
use crate::layout::{DataDir, META, META_TMP};
use crate::log::LogError;
use crate::{Disk, DiskFile, Salt};

/// The version of all formats in a data directory.
pub const FORMAT: u32 = 1;

const MAGIC: u64 = u64::from_le_bytes(*b"QRTEMETA");
const SECTOR_BYTES: usize = 4096;
const SECTORS_PER_SLOT: usize = 2;
const SLOTS: usize = 2;
const FILE_BYTES: usize = SLOTS * SECTORS_PER_SLOT * SECTOR_BYTES;
const RECORD_BYTES: usize = 64;

/// The length of the magic number and the checksum, which covers all that follows it in the record.
const PREFIX_BYTES: usize = 8 + 4;

/// Whether a disk holds everything that its server has promised or acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Completeness {
    /// The disk holds everything.
    Complete = 1,
    /// Data was lost, or may have been: the server follows, but counts in no quorum until it has copied everything.
    Incomplete = 2,
    /// The disk was empty: the server counts in no quorum until it has copied everything. But if the disks of all
    /// founding voters were empty, they start a new ensemble, and there is nothing to copy.
    New = 3,
}

/// The durable state of a server besides its history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meta {
    pub cluster_id: ClusterId,
    pub server_id: ServerId,
    /// The greatest epoch that was promised to a leader.
    pub accepted_epoch: Epoch,
    /// The leader that `accepted_epoch` was promised to.
    pub accepted_leader: Option<ServerId>,
    /// Decides whether the server counts in quorums.
    pub completeness: Completeness,
    /// The server whose state this one has copied, until another server has confirmed that state.
    pub copied_from: Option<ServerId>,
    /// The current generation of log and snapshots.
    pub generation: u64,
    /// The sequence of a batch: all batches of this generation's log up to this one are durable. With it, recovery
    /// distinguishes lost records from records that were never acknowledged. The value may lag behind while
    /// batches follow each other, because each batch also names the last durable one. See [`MetaFile::confirm`].
    pub durable_batch: u64,
    /// Part of every batch of the log. Chosen when the directory is initialized, and never changed.
    pub salt: Salt,
}

/// Why the meta record could not be read or written.
#[derive(Debug, Error)]
pub enum MetaError {
    /// The directory was never initialized.
    #[error("the data directory is not initialized: it has no meta record. Check the path of the directory")]
    Missing,
    /// Neither slot holds a valid record.
    #[error("the meta record is damaged in both of its slots, so the accepted epoch is lost")]
    Damaged,
    /// A valid record of an unknown format.
    #[error(
        "the data directory has format {0}, but this version can only read format {FORMAT}: start the version that \
         wrote the directory, or a later one"
    )]
    Format(u32),
    /// The file system failed. After a failed write the content is unknown, so the process has to end.
    #[error(transparent)]
    Io(#[from] IoError),
}

pub struct MetaFile<D: Disk> {
    file: D::File,
    meta: Meta,
    sequence: u64,
    failed: bool,
    /// A crash or a full disk may have interrupted a write to the slot that does not have the record.
    may_be_torn: bool,
}

impl<D: Disk> MetaFile<D> {
    /// Creates the record as the last step of an initialization. Until it exists, the directory counts as empty.
    pub(crate) fn create(dir: &DataDir<D>, meta: Meta) -> Result<MetaFile<D>, IoError> {
        match dir.disk.remove(META_TMP) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error).during("remove", META_TMP)?,
            _ => {}
        }
        let mut file = dir.disk.create(META_TMP).during("create", META_TMP)?;
        let slot = encode_slot(&meta, 1);
        file.write_at(&[&slot, &slot], 0).during("write", META_TMP)?;
        file.sync_data().during("sync", META_TMP)?;
        dir.disk.rename(META_TMP, META).during("rename", META_TMP)?;
        dir.sync_dir("")?;
        Ok(MetaFile { file, meta, sequence: 1, failed: false, may_be_torn: false })
    }

    pub(crate) fn open(dir: &DataDir<D>) -> Result<MetaFile<D>, MetaError> {
        let (file, sequence, meta) = read_newest(dir)?;
        let mut opened = MetaFile { file, meta, sequence, failed: false, may_be_torn: true };
        // The record may be only in the page cache: the last process may have ended before its sync, or because of a
        // failed sync. The other slot then holds the only durable record. So the same bytes are written to the same
        // slot, which makes the record durable and cannot damage the other slot.
        opened.write_slot(&encode_slot(&opened.meta, sequence), sequence)?;
        Ok(opened)
    }

    /// The record on the disk.
    #[must_use]
    pub fn get(&self) -> &Meta {
        &self.meta
    }

    /// Replaces the record, durably.
    ///
    /// # Errors
    /// If the disk is full, the next start may find the old or the new record, and the call may be repeated. After any
    /// other error the process has to end: the kernel may have dropped the written data, so all later writes fail,
    /// too.
    ///
    /// # Panics
    /// If the identity differs, or if the accepted epoch or the generation would decrease.
    pub fn write(&mut self, meta: &Meta) -> Result<(), IoError> {
        let old = &self.meta;
        let identity = |meta: &Meta| (meta.cluster_id, meta.server_id, meta.salt);
        assert_eq!(identity(meta), identity(old), "the identity of a data directory cannot change");
        assert!(meta.accepted_epoch >= old.accepted_epoch, "{meta:?} has an earlier accepted epoch than {old:?}");
        assert!(meta.generation >= old.generation, "{meta:?} has an earlier generation than {old:?}");
        self.replace(meta)
    }

    /// Records that the log of `generation` is durable up to the batch `durable_batch`. From then on, recovery reports
    /// any loss of these batches as damage. Writes nothing if the record says so already, or names a later generation.
    ///
    /// # Errors
    /// See [`MetaFile::write`].
    pub fn confirm(&mut self, generation: u64, durable_batch: u64) -> Result<(), IoError> {
        if generation != self.meta.generation || durable_batch <= self.meta.durable_batch {
            return Ok(());
        }
        self.replace(&Meta { durable_batch, ..self.meta.clone() })
    }

    /// Replaces the record with the record of another server, which takes over the directory with a new generation.
    pub(crate) fn reassign(&mut self, meta: &Meta) -> Result<(), IoError> {
        assert!(meta.generation > self.meta.generation, "{meta:?} has no later generation than {:?}", self.meta);
        self.replace(meta)
    }

    /// Writes the record to a new file if its file was deleted. Returns whether it was.
    ///
    /// Until then, a promise may be lost with the deleted file. A start without the file does not count on promises:
    /// a member of an ensemble copies its data, and a standalone server makes no promises to others.
    pub(crate) fn restore_if_deleted(&mut self, dir: &DataDir<D>) -> Result<bool, LogError> {
        if dir.disk.is_file_in_place(META, &self.file).during("find", META)? {
            return Ok(false);
        }
        if dir.disk.list("").during("list", "")?.iter().any(|name| name == META) {
            return Err(LogError::Missing(META.to_owned()));
        }
        let restored = MetaFile::create(dir, self.meta.clone()).map_err(LogError::retryable_or_fatal)?;
        *self = restored;
        Ok(true)
    }

    /// Reads the file from the device, without delaying its owner. `false` is only a reason to call
    /// [`MetaFile::mend`], because the owner may be writing.
    pub fn looks_intact(disk: &D) -> bool {
        disk.open(META).is_ok_and(|file| (0..SLOTS).all(|slot| !is_damaged(&file, slot)))
    }

    /// Reads the file from the device, and writes it again if it is damaged. Returns whether it was.
    ///
    /// # Errors
    /// See [`MetaFile::write`].
    pub fn mend(&mut self) -> Result<bool, IoError> {
        let is_written = |slot| slot == self.sequence as usize % SLOTS || !self.may_be_torn;
        if !(0..SLOTS).any(|slot| is_written(slot) && is_damaged(&self.file, slot)) {
            return Ok(false);
        }
        (0..SLOTS).try_for_each(|_| self.replace(&self.meta.clone())).map(|()| true)
    }

    fn replace(&mut self, meta: &Meta) -> Result<(), IoError> {
        if self.failed {
            // No assertion: the thread whose write has failed may not have ended the process yet.
            return Err(std::io::Error::other("an earlier write has failed")).during("write", META);
        }
        let sequence = self.sequence + 1;
        self.may_be_torn = true;
        self.write_slot(&encode_slot(meta, sequence), sequence)?;
        self.may_be_torn = false;
        self.sequence = sequence;
        self.meta = meta.clone();
        Ok(())
    }

    fn write_slot(&mut self, slot: &[u8], sequence: u64) -> Result<(), IoError> {
        let offset = (sequence as usize % SLOTS * SECTORS_PER_SLOT * SECTOR_BYTES) as u64;
        let written = self
            .file
            .write_at(&[slot], offset)
            .during("write", META)
            .and_then(|()| self.file.sync_data().during("sync", META));
        // After a full disk the call may be repeated, because it writes the whole slot again.
        self.failed = written.as_ref().is_err_and(|error| !error.is_full());
        written
    }
}

fn is_damaged(file: &impl DiskFile, slot: usize) -> bool {
    let mut bytes = [0; SECTORS_PER_SLOT * SECTOR_BYTES];
    let offset = (slot * bytes.len()) as u64;
    file.drop_cache(None);
    match file.read_at(&mut bytes, offset).during("read", META) {
        Ok(len) => !decode_newest(&bytes).is_ok_and(|(sequence, meta)| encode_slot(&meta, sequence) == bytes[..len]),
        Err(error) => error.is_device_error(),
    }
}

fn encode_slot(meta: &Meta, sequence: u64) -> [u8; SECTORS_PER_SLOT * SECTOR_BYTES] {
    let mut slot = [0; SECTORS_PER_SLOT * SECTOR_BYTES];
    for sector in slot.chunks_exact_mut(SECTOR_BYTES) {
        let record = &mut sector[..RECORD_BYTES];
        FieldWriter::at(record, PREFIX_BYTES)
            .u32(FORMAT)
            .u64(sequence)
            .u64(meta.cluster_id.0)
            .u32(meta.accepted_epoch.0)
            .u8(meta.server_id.0)
            .u8(meta.accepted_leader.map_or(0, |leader| leader.0))
            .u8(meta.completeness as u8)
            .u8(meta.copied_from.map_or(0, |source| source.0))
            .u64(meta.generation)
            .u64(meta.durable_batch)
            .u64(meta.salt.0);
        let crc = crc32c(&record[PREFIX_BYTES..]);
        FieldWriter::at(record, 0).u64(MAGIC).u32(crc);
    }
    slot
}

/// Reads the record without locking the directory.
pub(crate) fn read_unlocked<D: Disk>(dir: &DataDir<D>) -> Result<Meta, MetaError> {
    read_newest(dir).map(|(_, _, meta)| meta)
}

/// Returns the file, and the newest record in it with its sequence.
fn read_newest<D: Disk>(dir: &DataDir<D>) -> Result<(D::File, u64, Meta), MetaError> {
    let file = match dir.disk.open(META) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Err(MetaError::Missing),
        opened => opened.during("open", META)?,
    };
    let mut bytes = vec![0; FILE_BYTES];
    let len = file.read_at(&mut bytes, 0).during("read", META)?;
    let (sequence, meta) = decode_newest(&bytes[..len])?;
    Ok((file, sequence, meta))
}

fn decode_newest(bytes: &[u8]) -> Result<(u64, Meta), MetaError> {
    let mut newest: Option<(u64, Meta)> = None;
    for sector in bytes.chunks_exact(SECTOR_BYTES) {
        if let Some((sequence, meta)) = decode_sector(sector)?
            && newest.as_ref().is_none_or(|(known, _)| sequence > *known)
        {
            newest = Some((sequence, meta));
        }
    }
    newest.ok_or(MetaError::Damaged)
}

/// The record of a sector; `None` if it is torn or damaged.
fn decode_sector(sector: &[u8]) -> Result<Option<(u64, Meta)>, MetaError> {
    let record = &sector[..RECORD_BYTES];
    let mut fields = FieldReader::from(record);
    if fields.u64() != MAGIC || fields.u32() != crc32c(&record[PREFIX_BYTES..]) {
        return Ok(None);
    }
    let format = fields.u32();
    if format != FORMAT {
        return Err(MetaError::Format(format));
    }
    let sequence = fields.u64();
    let cluster_id = ClusterId(fields.u64());
    let accepted_epoch = Epoch(fields.u32());
    let server_id = ServerId(fields.u8());
    let leader = fields.u8();
    let completeness = match fields.u8() {
        1 => Completeness::Complete,
        2 => Completeness::Incomplete,
        3 => Completeness::New,
        _ => return Ok(None),
    };
    let source = fields.u8();
    let meta = Meta {
        cluster_id,
        server_id,
        accepted_epoch,
        accepted_leader: (leader != 0).then_some(ServerId(leader)),
        completeness,
        copied_from: (source != 0).then_some(ServerId(source)),
        generation: fields.u64(),
        durable_batch: fields.u64(),
        salt: Salt(fields.u64()),
    };
    // Later numbers must not overflow.
    let is_in_range = sequence < u64::MAX / 2 && meta.generation < u64::MAX / 2;
    Ok(is_in_range.then_some((sequence, meta)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn meta(epoch: u32) -> Meta {
        Meta {
            cluster_id: ClusterId(7),
            server_id: ServerId(3),
            accepted_epoch: Epoch(epoch),
            accepted_leader: epoch.is_multiple_of(2).then_some(ServerId(2)),
            completeness: [Completeness::Incomplete, Completeness::Complete, Completeness::New][epoch as usize % 3],
            copied_from: epoch.is_multiple_of(3).then_some(ServerId(1)),
            generation: 4,
            durable_batch: 99,
            salt: Salt(u64::MAX - 1),
        }
    }

    fn file(older: u32, newer: u32) -> Vec<u8> {
        [encode_slot(&meta(older), 8), encode_slot(&meta(newer), 9)].concat()
    }

    #[test]
    fn newest_record_survives_one_damaged_sector() {
        assert_eq!(decode_newest(&file(5, 6)).unwrap(), (9, meta(6)));
        for damaged in 0..FILE_BYTES / SECTOR_BYTES {
            let mut bytes = file(5, 6);
            bytes[damaged * SECTOR_BYTES + 33] ^= 0x10;
            assert_eq!(decode_newest(&bytes).unwrap(), (9, meta(6)), "sector {damaged}");
        }
    }

    #[test]
    fn interrupted_write_keeps_previous_record() {
        let mut bytes = file(5, 6);
        bytes[2 * SECTOR_BYTES..].fill(0xee);
        assert_eq!(decode_newest(&bytes).unwrap(), (8, meta(5)));
        assert_eq!(decode_newest(&bytes[..2 * SECTOR_BYTES]).unwrap(), (8, meta(5)));
    }

    #[test]
    fn file_without_valid_record_is_damaged() {
        assert!(matches!(decode_newest(&[]), Err(MetaError::Damaged)));
        assert!(matches!(decode_newest(&vec![0; FILE_BYTES]), Err(MetaError::Damaged)));
        assert!(matches!(decode_newest(&file(5, 6)[..100]), Err(MetaError::Damaged)));
    }

    #[test]
    fn later_format_is_rejected() {
        let mut bytes = file(5, 6);
        bytes[PREFIX_BYTES] = 9;
        let crc = crc32c(&bytes[PREFIX_BYTES..RECORD_BYTES]);
        FieldWriter::at(&mut bytes, 8).u32(crc);
        assert!(matches!(decode_newest(&bytes), Err(MetaError::Format(9))));
    }
}
