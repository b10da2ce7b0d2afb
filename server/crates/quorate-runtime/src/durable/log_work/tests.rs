//! Tests with a full disk, with too many open files, and of confirmations.

use quorate_storage::sim::{Crash, Faults};
use quorate_storage::{Disk, DiskFile, Options, Salt, SimDisk, Storage};
use quorate_types::{ClusterId, Epoch, FrameKind, LogHints, LogPosition, Zxid};

use super::*;

const INCARNATION: u64 = 7;

/// Several times the size that one call of [`LogWork::idle`] fills.
const SEGMENT_BYTES: u64 = 1024 * 1024;

/// The probability 1, in parts per million.
const CERTAIN: u32 = 1_000_000;

/// A log on a simulated disk, and the records that were appended.
struct Fixture {
    disk: SimDisk,
    work: LogWork<SimDisk>,
    last: LogPosition,
    token: u64,
    frames: Vec<Frame>,
}

impl Fixture {
    fn new() -> Fixture {
        let disk = SimDisk::new(1, Faults::default());
        Storage::initialize(disk.clone(), ClusterId(1), ServerId(1), quorate_storage::Completeness::Complete, Salt(1))
            .unwrap();
        let (Storage { log, meta, .. }, _) = open(&disk);
        let work = LogWork::new(log, meta, INCARNATION);
        Fixture { disk, work, last: LogPosition::default(), token: 0, frames: Vec::new() }
    }

    /// Reserves a spare segment.
    fn prepare_space(&mut self) {
        while self.idle().unfinished {}
        assert!(self.work.log.has_spare());
    }

    fn fill_the_disk(&self) {
        self.limit(0);
    }

    fn free_space(&self) {
        self.limit(u64::MAX);
    }

    fn limit(&self, capacity_bytes: u64) {
        self.disk.set_faults(Faults { capacity_bytes, ..self.disk.faults() });
    }

    /// Sets how often a file cannot be opened, in parts per million.
    fn set_too_many_files(&self, too_many_files: u32) {
        self.disk.set_faults(Faults { too_many_files, ..self.disk.faults() });
    }

    /// Sets how often a file cannot be removed for lack of space, in parts per million.
    fn set_full_dirs(&self, full_dirs: u32) {
        self.disk.set_faults(Faults { full_dirs, ..self.disk.faults() });
    }

    fn used_bytes(&self) -> u64 {
        self.disk.paths().iter().map(|path| self.disk.open(path).unwrap().len().unwrap()).sum()
    }

    /// Returns an append of a record with `bytes` bytes.
    fn append(&mut self, bytes: usize) -> DiskOp {
        let LogPosition { zxid, chain } = self.last;
        let (kind, zxid) = match zxid {
            Zxid::ZERO => (FrameKind::Marker, Zxid::new(Epoch(1), 0)),
            last => (FrameKind::Txn, last.next()),
        };
        let frame = Frame::encode(kind, zxid, chain, &vec![zxid.counter() as u8; bytes]);
        self.last = LogPosition { zxid, chain: frame.chain() };
        self.frames.push(frame.clone());
        self.token += 1;
        DiskOp::Append { token: self.token, frame }
    }

    fn promise(&mut self, epoch: u32) -> DiskOp {
        self.token += 1;
        DiskOp::Promise { token: self.token, accepted_epoch: Epoch(epoch), accepted_leader: ServerId(1) }
    }

    /// Returns the reports for the replica, except those of the room.
    fn write(&mut self, ops: Vec<DiskOp>) -> Vec<DiskInput> {
        without_room(self.write_with_room(ops))
    }

    fn write_with_room(&mut self, mut ops: Vec<DiskOp>) -> Vec<DiskInput> {
        let done = self.work.write(&mut ops, &LogHints::default()).unwrap();
        assert!(ops.is_empty());
        done.inputs
    }

    fn idle(&mut self) -> LogDone {
        let done = self.work.idle(&LogHints::default()).unwrap();
        LogDone { inputs: without_room(done.inputs), ..done }
    }

    /// Writes until the disk is known to be full, with no operation waiting.
    fn write_until_low(&mut self) {
        while !self.work.is_low() {
            let op = self.append(100_000);
            assert_eq!(self.write(vec![op]), [synced(self.token)]);
            self.idle();
        }
    }

    /// Whether the log begins after its first record.
    fn is_purged(&self) -> bool {
        self.work.log.start().zxid > Zxid::ZERO
    }

    /// Calls `idle` until space is reported. Returns the reports of each call.
    fn idle_until_not_low(&mut self) -> Vec<DiskInput> {
        let mut reports = Vec::new();
        let mut steps = 0;
        while self.work.is_low() {
            reports.extend(self.idle().inputs);
            steps += 1;
            assert!(steps < 10, "free space is not reported: {reports:?}");
        }
        reports
    }

    /// Checks that all records and the promise survive a power loss.
    fn check_after_power_loss(self, accepted_epoch: Epoch) {
        // Recovery needs some space.
        self.free_space();
        let disk = self.disk.crash(Crash::Power);
        let (storage, found) = open(&disk);
        assert_eq!(storage.log.read(Zxid::ZERO, usize::MAX).unwrap(), self.frames);
        assert_eq!(found.meta.accepted_epoch, accepted_epoch);
    }
}

fn open(disk: &SimDisk) -> (Storage<SimDisk>, quorate_storage::Recovered) {
    Storage::open(disk.clone(), &Options { segment_bytes: SEGMENT_BYTES, ..Options::default() }).unwrap()
}

fn synced(token: u64) -> DiskInput {
    DiskInput::Synced { boot_id: INCARNATION, token }
}

fn without_room(mut inputs: Vec<DiskInput>) -> Vec<DiskInput> {
    inputs.retain(|input| !matches!(input, DiskInput::Room { .. }));
    inputs
}

const EXHAUSTED: DiskInput = DiskInput::Space(SpaceLevel::Exhausted);
const AMPLE: DiskInput = DiskInput::Space(SpaceLevel::Ample);

#[test]
fn accepts_writes_when_spare_is_reserved() {
    let mut fixture = Fixture::new();
    fixture.prepare_space();
    fixture.fill_the_disk();
    fixture.write_until_low();
    assert_eq!(fixture.idle(), LogDone { inputs: vec![], unfinished: true }, "a full disk is reported once");

    fixture.free_space();
    assert_eq!(fixture.idle(), LogDone { inputs: vec![AMPLE], unfinished: true });
    assert!(!fixture.work.is_low());
    let mut steps = 0;
    while fixture.idle().unfinished {
        steps += 1;
    }
    assert!(steps > 2, "the spare was filled in {steps} steps, too few for this test");
}

#[test]
fn full_disk_is_detected_before_pending_writes_fail() {
    let mut fixture = Fixture::new();
    fixture.prepare_space();
    fixture.fill_the_disk();
    fixture.write_until_low();
    // Clients are rejected now, but their earlier writes still succeed.
    let ops = (0..5).map(|_| fixture.append(100_000)).collect();
    assert_eq!(fixture.write(ops), [synced(fixture.token)]);
    fixture.check_after_power_loss(Epoch(0));
}

#[test]
fn waiting_operations_are_written_in_order() {
    let mut fixture = Fixture::new();
    fixture.fill_the_disk();
    let too_large = 2 * SEGMENT_BYTES as usize;
    let ops = vec![fixture.promise(1), fixture.append(too_large), fixture.promise(2), fixture.append(10)];
    assert_eq!(fixture.write(ops), [synced(1), EXHAUSTED], "operations before the large record succeed");
    let op = fixture.append(20);
    assert_eq!(fixture.write(vec![op]), [], "later operations wait, too");
    assert_eq!(fixture.idle(), LogDone { inputs: vec![], unfinished: true });

    fixture.free_space();
    let reports: Vec<DiskInput> = (0..2).flat_map(|_| fixture.idle().inputs).collect();
    assert_eq!(reports, [synced(fixture.token), AMPLE], "one step writes, one reserves the next spare");
    fixture.check_after_power_loss(Epoch(2));
}

#[test]
fn partly_written_records_are_not_repeated() {
    let mut fixture = Fixture::new();
    // Two such records fill a batch. There is space for one batch, but not for two.
    let large = 4_000_000;
    fixture.limit(fixture.used_bytes() + 2 * large as u64 + SEGMENT_BYTES);
    let ops = vec![fixture.append(10), fixture.append(large), fixture.append(large), fixture.append(large)];
    assert_eq!(fixture.write(ops), [synced(3), EXHAUSTED]);

    fixture.free_space();
    assert_eq!(fixture.idle_until_not_low(), [synced(fixture.token), AMPLE]);
    fixture.check_after_power_loss(Epoch(0));
}

#[test]
fn beginning_of_a_batch_is_written_if_the_rest_does_not_fit() {
    let mut fixture = Fixture::new();
    fixture.prepare_space();
    fixture.limit(fixture.used_bytes());
    // The current segment and the spare take one such record each.
    let ops = (0..5).map(|_| fixture.append(600_000)).collect();
    assert_eq!(fixture.write(ops), [synced(2), EXHAUSTED]);
    fixture.free_space();
    fixture.idle_until_not_low();
    fixture.check_after_power_loss(Epoch(0));
}

#[test]
fn room_is_reported_before_the_batch_that_has_used_it() {
    let mut fixture = Fixture::new();
    fixture.prepare_space();
    fixture.limit(fixture.used_bytes() + (SHORT_SEGMENTS + 4) * SEGMENT_BYTES);
    let mut write = |count, bytes| {
        let ops = (0..count).map(|_| fixture.append(bytes)).collect();
        fixture.write_with_room(ops)
    };
    assert_eq!(write(1, 10), [DiskInput::Room { bytes: 2 * SEGMENT_BYTES }, synced(1)]);
    assert_eq!(write(1, 10), [synced(2)]);
    assert_eq!(write(8, 1_000_000), [DiskInput::Room { bytes: 0 }, synced(10)]);
}

#[test]
fn free_space_is_detected_under_load() {
    let mut fixture = Fixture::new();
    fixture.prepare_space();
    fixture.fill_the_disk();
    fixture.write_until_low();
    fixture.free_space();
    // Deletes and closed sessions are still written, without a pause between them.
    let mut inputs = Vec::new();
    for _ in 0..BUSY_BATCHES_MAX {
        let mut ops = vec![fixture.append(100)];
        inputs.extend(fixture.work.carry_out(&mut ops, &LogHints::default()).unwrap().inputs);
    }
    assert!(inputs.contains(&AMPLE), "{inputs:?}");
    assert!(!fixture.work.is_low());
}

#[test]
fn purge_on_a_full_disk_needs_no_free_descriptor() {
    let mut fixture = Fixture::new();
    fixture.prepare_space();
    fixture.fill_the_disk();
    fixture.write_until_low();
    fixture.set_too_many_files(CERTAIN);
    let ops = vec![DiskOp::Purge { oldest_kept: fixture.last.zxid }, fixture.append(10)];
    assert_eq!(fixture.write(ops), [synced(fixture.token)]);
    assert!(fixture.is_purged());
}

#[test]
fn failed_purge_delays_no_write_and_is_repeated() {
    for is_disk_full in [false, true] {
        let mut fixture = Fixture::new();
        fixture.prepare_space();
        if is_disk_full {
            fixture.fill_the_disk();
            fixture.write_until_low();
        } else {
            // More than a segment holds.
            for _ in 0..15 {
                let op = fixture.append(100_000);
                fixture.write(vec![op]);
            }
        }
        fixture.set_full_dirs(CERTAIN);
        let ops = vec![DiskOp::Purge { oldest_kept: fixture.last.zxid }, fixture.append(10)];
        assert_eq!(fixture.write(ops), [synced(fixture.token)], "disk full: {is_disk_full}");
        assert!(!fixture.is_purged());
        fixture.set_full_dirs(0);
        fixture.idle();
        assert!(fixture.is_purged(), "disk full: {is_disk_full}");
    }
}

#[test]
fn archive_gives_way_to_a_full_disk_but_not_to_too_many_open_files() {
    let mut fixture = Fixture::new();
    fixture.work.archives = true;
    fixture.set_too_many_files(CERTAIN);
    fixture.idle();
    assert!(fixture.work.is_low() && !fixture.work.segments.lock().lacks_space);
    fixture.set_too_many_files(0);
    fixture.fill_the_disk();
    fixture.idle();
    assert!(fixture.work.segments.lock().lacks_space);
}

#[test]
fn too_many_open_files_are_not_reported_as_a_full_disk() {
    let mut fixture = Fixture::new();
    fixture.set_too_many_files(CERTAIN);
    fixture.idle();
    assert!(fixture.work.is_low());
    assert!(matches!(fixture.work.shortage(), Some(LogError::TooManyFiles(_))), "{:?}", fixture.work.shortage());
    let op = fixture.append(2 * SEGMENT_BYTES as usize);
    assert_eq!(fixture.write(vec![op]), [EXHAUSTED]);
    assert!(matches!(fixture.work.shortage(), Some(LogError::TooManyFiles(_))), "{:?}", fixture.work.shortage());

    fixture.set_too_many_files(0);
    fixture.fill_the_disk();
    fixture.idle();
    assert!(matches!(fixture.work.shortage(), Some(LogError::Full(_))), "{:?}", fixture.work.shortage());

    fixture.free_space();
    assert_eq!(fixture.idle_until_not_low(), [synced(fixture.token), AMPLE]);
    assert!(fixture.work.shortage().is_none(), "{:?}", fixture.work.shortage());
}

#[test]
fn snapshot_is_installed_when_space_is_free() {
    let mut fixture = Fixture::new();
    let base = LogPosition { zxid: Zxid::new(Epoch(3), 7), chain: 77 };
    // Directory of a received snapshot.
    fixture.disk.create_dir("gen-0000000002").unwrap();
    fixture.work.set_received(SnapshotInfo {
        position: base,
        generation: 2,
        file_bytes: 0,
        verified: true,
        is_extra: false,
    });
    fixture.fill_the_disk();
    fixture.token += 1;
    assert_eq!(fixture.write(vec![DiskOp::Install { token: fixture.token, base }]), [EXHAUSTED]);
    assert_eq!(fixture.idle(), LogDone { inputs: vec![], unfinished: true });

    fixture.free_space();
    assert_eq!(fixture.idle_until_not_low(), [synced(fixture.token), AMPLE]);
    fixture.last = base;
    let op = fixture.append(10);
    assert_eq!(fixture.write(vec![op]), [synced(fixture.token)], "the log does not continue after the snapshot");
}

#[test]
fn last_batch_is_confirmed_once_and_not_under_load() {
    let mut fixture = Fixture::new();
    let mut confirmed_at_ms = Vec::new();
    for now_ms in (0..10_000).step_by(10) {
        if now_ms <= 1_000 && now_ms % 50 == 0 {
            let op = fixture.append(10);
            fixture.write(vec![op]);
        }
        // Neither the preparation of space nor reads delay a confirmation.
        fixture.idle();
        fixture.write(vec![DiskOp::Read { token: 0, after: Zxid::ZERO, bytes_max: 1 }]);
        if let NextConfirmation::Due(confirmation) = fixture.work.next_confirmation(Duration::from_millis(now_ms)) {
            assert!(confirmation.write().unwrap());
            confirmed_at_ms.push(now_ms);
        }
    }
    assert_eq!(confirmed_at_ms, [1_080]);
    assert_eq!(fixture.work.meta.lock().get().durable_batch, fixture.work.log.durable_batch());
}

#[test]
fn records_do_not_wait_for_a_confirmation() {
    let mut fixture = Fixture::new();
    let meta = Arc::clone(&fixture.work.meta);
    let _being_written = meta.lock();
    let ops = vec![fixture.append(10), DiskOp::Purge { oldest_kept: Zxid::ZERO }, fixture.append(10)];
    assert_eq!(fixture.write(ops), [synced(2)]);
    assert!(!fixture.work.check_files().unwrap());
    assert!(matches!(fixture.work.next_confirmation(Duration::ZERO), NextConfirmation::Due(_)), "after the purge");
}

#[test]
fn clean_stop_confirms_the_last_batch() {
    let mut fixture = Fixture::new();
    let op = fixture.append(10);
    fixture.write(vec![op]);
    let last_batch = fixture.work.log.durable_batch();
    fixture.work.close().unwrap();
    assert_eq!(open(&fixture.disk.crash(Crash::Power)).1.meta.durable_batch, last_batch);
}
