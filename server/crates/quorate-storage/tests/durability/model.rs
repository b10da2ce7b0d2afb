//! `Model`: the expected content of a data directory, in plain vectors.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_storage::sim::Rng;
use quorate_storage::{
    Completeness, Disk, Meta, OpenError, Options, Recovered, Salt, SnapshotError, SnapshotFooter, SnapshotHeader,
    SnapshotInfo, SnapshotWriter, Storage,
};
use quorate_types::{ClusterId, Epoch, Frame, FrameKind, LogHints, LogPosition, ServerId, Zxid};

pub(crate) const CLUSTER: ClusterId = ClusterId(0xc1a5_7e12);
pub(crate) const SERVER: ServerId = ServerId(2);
pub(crate) const SALT: Salt = Salt(0x5a17);

/// The argument `keeps_log_space` of `Snapshots::reserve`.
pub(crate) const KEEPS_LOG_SPACE: bool = true;

/// Segments are small, so that a schedule fills many of them.
pub(crate) fn options() -> Options {
    Options { segment_bytes: 16 * 1024, snapshots_kept: 2, snapshot_flush_bytes: 2000, archives: false }
}

#[derive(Clone, Debug)]
pub(crate) struct Model {
    pub(crate) meta: Meta,
    /// The beginning of this generation's log.
    pub(crate) base: LogPosition,
    base_epochs: Vec<(Epoch, u32)>,
    /// Every record since `base`, purged or not.
    pub(crate) frames: Vec<Frame>,
    /// Snapshots that must exist.
    pub(crate) snapshots: BTreeSet<Zxid>,
    /// Snapshots that may still exist: their removal was not reported, or a loss of power may undo it.
    pub(crate) removed: BTreeSet<Zxid>,
}

impl Model {
    pub(crate) fn new() -> Model {
        let meta = Meta {
            cluster_id: CLUSTER,
            server_id: SERVER,
            accepted_epoch: Epoch(0),
            accepted_leader: None,
            completeness: Completeness::Complete,
            generation: 1,
            durable_batch: 0,
            copied_from: None,
            salt: SALT,
        };
        Model {
            meta,
            base: LogPosition::default(),
            base_epochs: Vec::new(),
            frames: Vec::new(),
            snapshots: BTreeSet::new(),
            removed: BTreeSet::new(),
        }
    }

    pub(crate) fn last(&self) -> LogPosition {
        self.frames.last().map_or(self.base, position)
    }

    /// The position after a record.
    pub(crate) fn position(&self, zxid: Zxid) -> Option<LogPosition> {
        let all = std::iter::once(self.base).chain(self.frames.iter().map(position));
        all.into_iter().find(|position| position.zxid == zxid)
    }

    pub(crate) fn epochs_up_to(&self, zxid: Zxid) -> Vec<(Epoch, u32)> {
        let mut epochs: BTreeMap<Epoch, u32> = self.base_epochs.iter().copied().collect();
        for zxid in self.frames.iter().map(Frame::zxid).filter(|known| *known <= zxid) {
            epochs.insert(zxid.epoch(), zxid.counter());
        }
        epochs.into_iter().collect()
    }

    /// Creates records that continue the history.
    pub(crate) fn new_frames(&self, rng: &mut Rng, count: u64) -> Vec<Frame> {
        let mut last = self.last();
        let frame = |_| {
            let len = match rng.below(40) {
                0 => 20_000,
                1..=3 => rng.below(9_000),
                _ => rng.below(300),
            };
            new_frame(rng, &mut last, len)
        };
        (0..count).map(frame).collect()
    }

    /// Creates one record of an ordinary size that continues the history.
    pub(crate) fn small_frame(&self, rng: &mut Rng) -> Frame {
        new_frame(rng, &mut self.last(), 200)
    }

    /// The history up to a record.
    pub(crate) fn truncated_after(&self, zxid: Zxid) -> Model {
        let mut model = self.clone();
        model.frames.retain(|frame| frame.zxid() <= zxid);
        model
    }

    /// The generation that begins with an installed snapshot.
    pub(crate) fn installed(&self, header: &SnapshotHeader) -> Model {
        let meta = Meta { generation: self.meta.generation + 1, durable_batch: 0, ..self.meta.clone() };
        Model {
            meta,
            base: header.position,
            base_epochs: header.epochs.clone(),
            frames: Vec::new(),
            snapshots: BTreeSet::from([header.position.zxid]),
            removed: BTreeSet::new(),
        }
    }

    pub(crate) fn snapshot_header(&self, zxid: Zxid) -> SnapshotHeader {
        SnapshotHeader {
            cluster_id: CLUSTER,
            position: self.position(zxid).expect("a snapshot is taken of the history"),
            epochs: self.epochs_up_to(zxid),
            config: config(zxid),
        }
    }

    /// Compares an opened directory with this model. The error names the difference.
    pub(crate) fn check<D: Disk>(&self, storage: &mut Storage<D>, recovered: &Recovered) -> Result<(), String> {
        let expect = |holds: bool, what: String| if holds { Ok(()) } else { Err(what) };
        let last = self.last();
        expect(storage.meta.get() == &self.meta, format!("meta {:?}", storage.meta.get()))?;
        expect(recovered.last == last, format!("log ends at {:?} instead of {last:?}", recovered.last))?;
        expect(recovered.epochs == self.epochs_up_to(last.zxid), format!("epochs {:?}", recovered.epochs))?;
        expect(recovered.commit <= last.zxid, format!("commit {} beyond the end", recovered.commit))?;
        let start = storage.log.start();
        expect(self.position(start.zxid) == Some(start), format!("log begins at {start:?}"))?;
        let newest = recovered.snapshot.as_ref().map(|(info, ..)| info.position.zxid);
        let oldest_needed = self.snapshots.first().copied().unwrap_or(self.base.zxid);
        expect(start.zxid <= oldest_needed, format!("log begins at {start:?}, after {oldest_needed:?}"))?;
        expect(newest == self.snapshots.last().copied(), format!("newest snapshot {newest:?}"))?;
        self.check_records(storage, start)?;
        self.check_snapshots(storage)
    }

    fn check_records<D: Disk>(&self, storage: &Storage<D>, start: LogPosition) -> Result<(), String> {
        let mut expected = self.frames.iter().filter(|frame| frame.zxid() > start.zxid);
        let mut after = start.zxid;
        loop {
            let frames = storage.log.read(after, 3000).map_err(|error| format!("read after {after:?}: {error}"))?;
            let Some(last) = frames.last() else { break };
            after = last.zxid();
            for frame in frames {
                if expected.next() != Some(&frame) {
                    return Err(format!("unexpected record at {:?}", frame.zxid()));
                }
            }
        }
        expected.next().map_or(Ok(()), |frame| Err(format!("record {:?} is missing", frame.zxid())))
    }

    fn check_snapshots<D: Disk>(&self, storage: &mut Storage<D>) -> Result<(), String> {
        let listed: BTreeSet<Zxid> = storage.snapshots.list().map(|info| info.position.zxid).collect();
        if let Some(missing) = self.snapshots.difference(&listed).next() {
            return Err(format!("snapshot {missing:?} is missing"));
        }
        for zxid in listed {
            if !self.snapshots.contains(&zxid) && !self.removed.contains(&zxid) {
                return Err(format!("unexpected snapshot {zxid:?}"));
            }
            let mut reader = storage.snapshots.read(zxid).map_err(|error| error.to_string())?;
            let mut chunks = Vec::new();
            while let Some(chunk) = reader.next_chunk().map_err(|error| error.to_string())? {
                chunks.push(chunk);
            }
            if chunks != content(zxid) || reader.header().config != config(zxid) {
                return Err(format!("snapshot {zxid:?} has another content"));
            }
        }
        Ok(())
    }
}

fn new_frame(rng: &mut Rng, last: &mut LogPosition, len: u64) -> Frame {
    let is_marker = last.zxid == Zxid::ZERO || rng.chance(50_000);
    let (kind, zxid) = if is_marker {
        let epoch = Epoch(last.zxid.epoch().0 + 1 + rng.below(2) as u32);
        (FrameKind::Marker, Zxid::new(epoch, 0))
    } else {
        (FrameKind::Txn, last.zxid.next())
    };
    let payload: Vec<u8> = (0..len.div_ceil(8)).flat_map(|_| rng.next_u64().to_le_bytes()).collect();
    let frame = Frame::encode(kind, zxid, last.chain, &payload);
    *last = position(&frame);
    frame
}

pub(crate) fn position(frame: &Frame) -> LogPosition {
    LogPosition { zxid: frame.zxid(), chain: frame.chain() }
}

pub(crate) fn hints(commit: Zxid) -> LogHints {
    LogHints { commit, digest_zxid: commit, digest: u128::from(commit.0) * 3 }
}

fn config(zxid: Zxid) -> Bytes {
    Bytes::from(format!("configuration at {zxid}"))
}

pub(crate) fn content(zxid: Zxid) -> Vec<Bytes> {
    let mut rng = Rng::new(zxid.0);
    (0..rng.below(6)).map(|_| (0..rng.below(1500)).map(|_| rng.next_u64() as u8).collect()).collect()
}

pub(crate) fn footer(zxid: Zxid) -> SnapshotFooter {
    SnapshotFooter { digest: u128::from(zxid.0) << 40, counts: [zxid.0, 1, 2, 3] }
}

/// Writes a snapshot of the server's own state.
pub(crate) fn write_snapshot<D: Disk>(
    storage: &Storage<D>,
    header: &SnapshotHeader,
) -> Result<SnapshotInfo, SnapshotError> {
    write_content(storage.snapshots.begin(header)?, header.position.zxid)
}

/// Writes a snapshot that comes from the leader, into the next generation.
pub(crate) fn receive_snapshot<D: Disk>(
    storage: &Storage<D>,
    header: &SnapshotHeader,
) -> Result<SnapshotInfo, SnapshotError> {
    write_content(storage.snapshots.begin_install(header)?, header.position.zxid)
}

fn write_content<D: Disk>(mut writer: SnapshotWriter<D>, zxid: Zxid) -> Result<SnapshotInfo, SnapshotError> {
    for chunk in content(zxid) {
        writer.write_chunk(&chunk)?;
    }
    Ok(writer.finish(&footer(zxid), || true)?.expect("`is_wanted` returned true"))
}

/// Initializes and opens a directory.
pub(crate) fn initialized<D: Disk>(disk: &D) -> (Storage<D>, Recovered) {
    Storage::initialize(disk.clone(), CLUSTER, SERVER, Completeness::Complete, SALT).unwrap();
    open(disk).unwrap()
}

pub(crate) fn open<D: Disk>(disk: &D) -> Result<(Storage<D>, Recovered), OpenError> {
    Storage::open(disk.clone(), &options())
}
