//! Reassignment: gives a data directory to another server identity, with its history or as an empty directory.
//!
//! Segments and snapshots contain the id of their ensemble, so the data is copied into the next generation with the new
//! identity. One write of the meta record then switches to this identity and generation. So a crash leaves the complete
//! directory of either the old or the new server.

use quorate_types::{ClusterId, Epoch, Frame, FrameKind, LogHints, LogPosition, ServerId, Zxid};

use crate::Disk;
use crate::layout::DataDir;
use crate::log::{Log, LogIdentity};
use crate::meta::{self, Completeness, Meta};
use crate::snapshot::{FLUSH_BYTES, FileSource, SnapshotError, SnapshotHeader, SnapshotWriter};
use crate::storage::{OpenError, Options, Recovered, Storage};

/// Bytes of records that are copied at a time.
const COPY_BYTES: usize = 4 * 1024 * 1024;

impl<D: Disk> Storage<D> {
    /// Gives the directory of a server that ran alone to `server_id` of `cluster_id`, with its whole history. The log
    /// continues with the marker of a new epoch under the new identity. `marker` is the payload of this record.
    ///
    /// To be called only if no other server has acknowledged records of the old server, because the old server's
    /// promises and votes are not transferred.
    ///
    /// # Errors
    /// After an error, the directory still belongs to the old server, or, if only the last write has failed, perhaps to
    /// the new server. The data is complete in both cases. The next start removes the other copy.
    pub fn reassign(
        disk: D,
        options: &Options,
        cluster_id: ClusterId,
        server_id: ServerId,
        marker: &[u8],
    ) -> Result<(), OpenError> {
        let (mut storage, found) = Storage::open(disk, options)?;
        let dir = storage.log.dir().clone();
        let epoch = found.meta.accepted_epoch.max(found.last.zxid.epoch()).next();
        let meta = Meta {
            cluster_id,
            server_id,
            accepted_epoch: epoch,
            accepted_leader: Some(server_id),
            completeness: Completeness::Complete,
            generation: found.meta.generation + 1,
            durable_batch: 0,
            copied_from: None,
            salt: found.meta.salt,
        };
        dir.create_generation(meta.generation)?;
        copy_snapshot(&storage, &dir, &found, &meta)?;
        let identity = LogIdentity { cluster_id, generation: meta.generation, salt: meta.salt };
        Log::create(&dir, identity, storage.log.start())?;
        let (mut log, _) = Log::open(&dir, identity, options.segment_bytes, 0)?;
        // A single server has committed everything that it has logged.
        let hints = LogHints { commit: found.last.zxid, ..LogHints::default() };
        loop {
            let frames = storage.log.read(log.last().zxid, COPY_BYTES)?;
            if frames.is_empty() {
                break;
            }
            log.append(&frames, &hints)?;
        }
        let LogPosition { chain, .. } = log.last();
        log.append(&[Frame::encode(FrameKind::Marker, Zxid::new(epoch, 0), chain, marker)], &hints)?;
        log.close()?;
        storage.meta.reassign(&meta)?;
        Ok(())
    }

    /// The server that owns a directory, read without a lock; `None` if the meta record cannot be read.
    pub fn owner(disk: D) -> Option<(ClusterId, ServerId)> {
        Storage::read_meta(disk).map(|meta| (meta.cluster_id, meta.server_id))
    }

    /// The meta record of a directory, read without a lock; `None` if it cannot be read.
    pub fn read_meta(disk: D) -> Option<crate::Meta> {
        meta::read_unlocked(&DataDir::unlocked(disk)).ok()
    }

    /// Gives a directory to another server as if it were empty. To be called only if no client has written to it.
    ///
    /// # Errors
    /// See [`Storage::reassign`].
    pub fn reassign_empty(
        disk: D,
        options: &Options,
        cluster_id: ClusterId,
        server_id: ServerId,
        completeness: Completeness,
    ) -> Result<(), OpenError> {
        let (mut storage, found) = Storage::open(disk, options)?;
        let Meta { generation, salt, .. } = found.meta;
        let meta = Meta {
            cluster_id,
            server_id,
            accepted_epoch: Epoch(0),
            accepted_leader: None,
            completeness,
            generation: generation + 1,
            durable_batch: 0,
            copied_from: None,
            salt,
        };
        let dir = storage.log.dir().clone();
        dir.create_generation(meta.generation)?;
        let identity = LogIdentity { cluster_id, generation: meta.generation, salt };
        Log::create(&dir, identity, LogPosition::default())?;
        storage.meta.reassign(&meta)?;
        Ok(())
    }
}

/// Copies the newest snapshot, if there is one.
fn copy_snapshot<D: Disk>(
    storage: &Storage<D>,
    dir: &DataDir<D>,
    found: &Recovered,
    meta: &Meta,
) -> Result<(), OpenError> {
    let Some((info, header, footer)) = &found.snapshot else { return Ok(()) };
    let copy = || {
        let header = SnapshotHeader { cluster_id: meta.cluster_id, ..header.clone() };
        let mut reader = storage.snapshots.read(info.position.zxid)?;
        let mut writer = SnapshotWriter::create(dir, meta.generation, &header, FLUSH_BYTES, FileSource::New)?;
        while let Some(chunk) = reader.next_chunk()? {
            writer.write_chunk(&chunk)?;
        }
        writer.finish(footer, || true)
    };
    match copy() {
        Ok(_) => Ok(()),
        Err(SnapshotError::Io(error) | SnapshotError::Full(error)) => Err(error.into()),
        Err(SnapshotError::Corrupt(corruption)) => Err(OpenError::Corrupt(corruption)),
        Err(SnapshotError::NotFound(zxid)) => unreachable!("the snapshot at {zxid} was just read"),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::sim::{Crash, Faults, SimDisk};
    use crate::{Salt, SnapshotFooter, SnapshotInfo};

    const ALONE: (ClusterId, ServerId) = (ClusterId(3), ServerId(1));
    const MEMBER: (ClusterId, ServerId) = (ClusterId(9), ServerId(2));
    const FOOTER: SnapshotFooter = SnapshotFooter { digest: 9, counts: [1, 0, 0, 0] };
    const SNAPSHOT: Zxid = Zxid::new(Epoch(1), 2);
    const LAST: Zxid = Zxid::new(Epoch(1), 3);

    fn options() -> Options {
        Options { segment_bytes: 64 * 1024, ..Options::default() }
    }

    /// A server that ran alone: a marker, three txns, and a snapshot after the second txn.
    fn alone() -> SimDisk {
        let disk = SimDisk::new(1, Faults::default());
        Storage::initialize(disk.clone(), ALONE.0, ALONE.1, Completeness::Complete, Salt(1)).unwrap();
        let (mut storage, found) = Storage::open(disk.clone(), &options()).unwrap();
        storage.meta.write(&Meta { accepted_epoch: Epoch(1), accepted_leader: Some(ALONE.1), ..found.meta }).unwrap();
        for counter in 0..=LAST.counter() {
            let kind = if counter == 0 { FrameKind::Marker } else { FrameKind::Txn };
            let zxid = Zxid::new(Epoch(1), counter);
            let frame = Frame::encode(kind, zxid, storage.log.last().chain, b"payload");
            storage.log.append(&[frame], &LogHints::default()).unwrap();
            if zxid == SNAPSHOT {
                let epochs = vec![(Epoch(1), counter)];
                let position = storage.log.last();
                let header = SnapshotHeader { cluster_id: ALONE.0, position, epochs, config: Bytes::new() };
                let mut writer = storage.snapshots.begin(&header).unwrap();
                writer.write_chunk(&Bytes::from_static(b"content")).unwrap();
                writer.finish(&FOOTER, || true).unwrap().unwrap();
            }
        }
        disk.crash(Crash::Process)
    }

    fn reassign(disk: &SimDisk) -> Result<(), OpenError> {
        Storage::reassign(disk.clone(), &options(), MEMBER.0, MEMBER.1, b"new")
    }

    /// Returns the server that owns the directory. Checks that no data is missing.
    fn owner(disk: SimDisk) -> (ClusterId, ServerId) {
        let (storage, found) = Storage::open(disk, &options()).unwrap();
        let owner = (found.meta.cluster_id, found.meta.server_id);
        let (info, _, footer): (SnapshotInfo, _, _) = found.snapshot.unwrap();
        assert_eq!((info.position.zxid, footer), (SNAPSHOT, FOOTER));
        let frames = storage.log.read(Zxid::ZERO, usize::MAX).unwrap();
        let txns = frames.iter().filter(|frame| frame.kind() == FrameKind::Txn);
        assert_eq!(txns.map(Frame::zxid).last(), Some(LAST));
        let last = if owner == MEMBER { Zxid::new(Epoch(2), 0) } else { LAST };
        assert_eq!((found.last.zxid, found.meta.accepted_epoch), (last, last.epoch()));
        assert_eq!((found.meta.completeness, found.meta.salt), (Completeness::Complete, Salt(1)));
        owner
    }

    #[test]
    fn reassign_keeps_history_and_begins_new_epoch() {
        let disk = alone();
        assert_eq!(owner(disk.clone()), ALONE);
        reassign(&disk).unwrap();
        assert_eq!(owner(disk.crash(Crash::Power)), MEMBER);
    }

    #[test]
    fn crash_leaves_one_complete_directory() {
        let mut owners = [0, 0];
        for stop_at in (1..80).step_by(3) {
            for crash in [Crash::Process, Crash::Power] {
                let disk = alone();
                disk.stop_at(disk.operations() + stop_at);
                let is_reported = reassign(&disk).is_ok();
                let disk = disk.crash(crash);
                let is_member = owner(disk.clone()) == MEMBER;
                assert!(is_member || !is_reported, "a reported reassignment is lost");
                owners[usize::from(is_member)] += 1;
                if !is_member {
                    reassign(&disk).unwrap();
                    assert_eq!(owner(disk), MEMBER);
                }
            }
        }
        assert!(owners.iter().all(|count| *count > 4), "{owners:?}");
    }

    #[test]
    fn reassign_empty_drops_history() {
        let disk = SimDisk::new(1, Faults::default());
        Storage::initialize(disk.clone(), ALONE.0, ALONE.1, Completeness::Complete, Salt(1)).unwrap();
        let (mut storage, found) = Storage::open(disk.clone(), &options()).unwrap();
        storage.meta.write(&Meta { accepted_epoch: Epoch(1), ..found.meta }).unwrap();
        let marker = Frame::encode(FrameKind::Marker, Zxid::new(Epoch(1), 0), 0, b"");
        storage.log.append(&[marker], &LogHints::default()).unwrap();
        drop(storage);
        Storage::reassign_empty(disk.clone(), &options(), MEMBER.0, MEMBER.1, Completeness::New).unwrap();
        let (_, found) = Storage::open(disk.crash(Crash::Power), &options()).unwrap();
        assert_eq!((found.meta.cluster_id, found.meta.server_id), MEMBER);
        assert_eq!((found.meta.completeness, found.meta.accepted_epoch), (Completeness::New, Epoch(0)));
        assert_eq!(found.last, LogPosition::default());
    }
}
