//! Tests of the removal of damaged data, and of loading a snapshot from the leader.

use bytes::Bytes;
use quorate_peers::SnapshotReceiver;
use quorate_storage::sim::Faults;
use quorate_storage::{Completeness, Disk, DiskFile, Options, Salt, SimDisk, Storage};
use quorate_types::{Epoch, Frame, FrameKind, LogHints, LogPosition, ServerId};

use super::*;

const CLUSTER: ClusterId = ClusterId(1);
const SERVER: ServerId = ServerId(1);
const DAMAGED_BYTES: usize = 500_000;

fn work_on(disk: SimDisk, Storage { log, meta, snapshots }: Storage<SimDisk>) -> SnapshotWork<SimDisk> {
    SnapshotWork::new(snapshots, DiskScrubber::new(disk, &crate::durable::LogWork::new(log, meta, 1)), CLUSTER, 1)
}

/// Returns a full disk on which the server has set damaged data aside.
fn full_disk_with_damaged_data() -> (SimDisk, SnapshotWork<SimDisk>) {
    let disk = SimDisk::new(1, Faults::default());
    let options = Options { segment_bytes: 16 * 1024, ..Options::default() };
    Storage::initialize(disk.clone(), CLUSTER, SERVER, Completeness::Complete, Salt(1)).unwrap();
    let (mut storage, _) = Storage::open(disk.clone(), &options).unwrap();
    let record = Frame::encode(FrameKind::Marker, Zxid::new(Epoch(1), 0), 0, &vec![1; DAMAGED_BYTES]);
    storage.log.append(&[record], &LogHints::default()).unwrap();
    drop(storage);
    let (storage, _) = Storage::start_over(disk.clone(), &options, CLUSTER, SERVER, Salt(1)).unwrap();
    let capacity_bytes = disk.paths().iter().map(|path| disk.open(path).unwrap().len().unwrap()).sum();
    disk.set_faults(Faults { capacity_bytes, ..disk.faults() });
    (disk.clone(), work_on(disk, storage))
}

fn has_damaged_data(disk: &SimDisk) -> bool {
    disk.paths().iter().any(|path| path.starts_with("damaged-"))
}

#[test]
fn removes_damaged_data_for_next_snapshot_with_leader() {
    let (disk, mut work) = full_disk_with_damaged_data();
    let bytes = DAMAGED_BYTES as u64 / 2;
    let mut reserve = |has_leader| {
        let reserve = SnapshotOp::Reserve { bytes, keeps_log_space: false, has_leader };
        (work.carry_out(reserve, || true).unwrap(), has_damaged_data(&disk))
    };
    assert_eq!(reserve(false), (Some(DiskInput::SnapshotSpace { bytes: 0 }), true));
    assert_eq!(reserve(true), (Some(DiskInput::SnapshotSpace { bytes }), false));
}

#[test]
fn removes_damaged_data_for_snapshot_from_leader() {
    let (disk, work) = full_disk_with_damaged_data();
    let header = || SnapshotHeader {
        cluster_id: CLUSTER,
        position: LogPosition { zxid: Zxid::new(Epoch(1), 0), chain: 1 },
        epochs: vec![(Epoch(1), 0)],
        config: Bytes::new(),
    };
    let first = SnapshotReceiver::begin(work.dir(), header()).map(|_| ());
    assert!(matches!(first, Err(SnapshotError::Full(_))), "{first:?}");
    assert!(!has_damaged_data(&disk));
    assert!(SnapshotReceiver::begin(work.dir(), header()).is_ok(), "the second attempt succeeds");
}

#[test]
fn snapshot_that_does_not_match_its_digest_is_not_loaded() {
    let disk = SimDisk::new(1, Faults::default());
    Storage::initialize(disk.clone(), CLUSTER, SERVER, Completeness::Complete, Salt(1)).unwrap();
    let mut work = work_on(disk.clone(), Storage::open(disk, &Options::default()).unwrap().0);
    let mut tree = quorate_tree::Tree::new(1);
    let position = LogPosition { zxid: Zxid::new(Epoch(1), 0), chain: 1 };
    tree.advance(position.zxid);
    let content = quorate_tree::SnapshotEncoder::new(&mut tree).next_chunk(&tree, usize::MAX).unwrap();
    let mut load = |content: Bytes, digest| {
        let header = SnapshotHeader { cluster_id: CLUSTER, position, epochs: Vec::new(), config: Bytes::new() };
        let mut receiver = SnapshotReceiver::begin(work.dir(), header).unwrap();
        receiver.chunk(&content).unwrap();
        let footer = SnapshotFooter { digest, ..SnapshotFooter::default() };
        work.set_received(receiver.finish(&footer, || ()).unwrap().info);
        work.carry_out(SnapshotOp::Load, || true)
    };
    assert!(matches!(load(content.clone(), tree.digest()), Ok(Some(DiskInput::SnapshotLoaded(_)))));
    assert!(matches!(load(content.clone(), tree.digest() ^ 1), Err(SnapshotError::Corrupt(_))));
    assert!(matches!(load(content.slice(..content.len() - 1), tree.digest()), Err(SnapshotError::Corrupt(_))));
}
