//! Tests of a full disk: the log reports it while space is left for records in flight, and no data is damaged.

use quorate_storage::sim::{Crash, Faults, Rng};
use quorate_storage::{
    Completeness, Disk, DiskFile, Disposal, LogError, Meta, OpenError, SimDisk, SnapshotError, Space, Storage,
};
use quorate_types::{ClusterId, Zxid};

use super::model::{
    CLUSTER, KEEPS_LOG_SPACE, Model, SALT, SERVER, hints, initialized, open, options, receive_snapshot, write_snapshot,
};

/// The probability 1, in parts per million.
const CERTAIN: u32 = 1_000_000;

/// Prepares as much space for the log as possible.
fn prepare(storage: &mut Storage<SimDisk>) -> Space {
    loop {
        match storage.log.prepare_spare().unwrap() {
            Space::Unfinished => {}
            space => return space,
        }
    }
}

fn disk(capacity_bytes: u64) -> SimDisk {
    SimDisk::new(4, Faults { capacity_bytes, ..Faults::default() })
}

fn used_bytes(disk: &SimDisk) -> u64 {
    disk.paths().iter().map(|path| disk.open(path).unwrap().len().unwrap()).sum()
}

fn resize(disk: &SimDisk, capacity_bytes: u64) {
    disk.set_faults(Faults { capacity_bytes, ..disk.faults() });
}

/// Appends single records until the log is full. Returns their number.
fn append_until_full(storage: &mut Storage<SimDisk>, model: &mut Model) -> usize {
    let mut rng = Rng::new(9);
    for count in 0.. {
        let frame = model.small_frame(&mut rng);
        match storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)) {
            Ok(()) => model.frames.push(frame),
            Err(LogError::Full(_)) => return count,
            Err(error) => panic!("{error}"),
        }
    }
    unreachable!("the disk is finite")
}

#[test]
fn used_spare_is_replaced() {
    let (mut storage, _) = initialized(&disk(1_000_000));
    let mut model = Model::new();
    let mut rng = Rng::new(9);
    for _ in 0..3 {
        assert_eq!(prepare(&mut storage), Space::Ready);
        let mut appended = 0;
        while storage.log.space() == Space::Ready {
            let frame = model.small_frame(&mut rng);
            storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)).unwrap();
            model.frames.push(frame);
            appended += 1;
            assert!(appended < 1_000, "more than a segment was appended");
        }
        assert_eq!(storage.log.space(), Space::Unfinished);
    }
}

#[test]
fn low_space_is_reported_one_segment_ahead() {
    let disk = disk(60_000);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    assert_eq!(prepare(&mut storage), Space::Ready);
    let mut low_at = None;
    let mut rng = Rng::new(9);
    for count in 0.. {
        let frame = model.small_frame(&mut rng);
        if storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)).is_err() {
            break;
        }
        model.frames.push(frame);
        if prepare(&mut storage) == Space::Low && low_at.is_none() {
            low_at = Some(count);
        }
    }
    let after_low: usize = model.frames[low_at.unwrap()..].iter().map(|frame| frame.bytes().len()).sum();
    // A segment of 16 KiB, less its header and the overhead of each of these small records.
    assert!(after_low > 7_000, "only {after_low} bytes between the warning and the end");
    assert_eq!(storage.log.space(), Space::Low);
    resize(&disk, 200_000);
    assert_eq!(prepare(&mut storage), Space::Ready, "new free space is noticed");
}

#[test]
fn log_grows_after_new_segment_could_not_be_removed() {
    let disk = disk(u64::MAX);
    let (mut storage, _) = initialized(&disk);
    disk.set_faults(Faults { full_dirs: CERTAIN, ..disk.faults() });
    for _ in 0..3 {
        assert_eq!(storage.log.prepare_spare().unwrap(), Space::Low);
    }
    disk.set_faults(Faults { full_dirs: 0, ..disk.faults() });
    assert_eq!(prepare(&mut storage), Space::Ready);
    let mut model = Model::new();
    model.frames = model.new_frames(&mut Rng::new(1), 100);
    storage.log.append(&model.frames, &hints(Zxid::ZERO)).unwrap();
    let (mut storage, recovered) = open(&disk.crash(Crash::Power)).unwrap();
    model.check(&mut storage, &recovered).unwrap();
}

#[test]
fn full_log_is_unchanged_and_recovers() {
    let disk = disk(70_000);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    assert!(append_until_full(&mut storage, &mut model) > 10);
    assert_eq!(storage.log.last(), model.last());
    resize(&disk, 140_000);
    assert!(append_until_full(&mut storage, &mut model) > 10);
    let disk = disk.crash(Crash::Power);
    resize(&disk, 0);
    assert!(matches!(open(&disk), Err(OpenError::Full(_))));
    resize(&disk, 200_000);
    let (mut storage, recovered) = open(&disk).unwrap();
    model.check(&mut storage, &recovered).unwrap();
}

#[test]
fn start_succeeds_with_low_space() {
    let mut disk = disk(60_000);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    let mut rng = Rng::new(9);
    while prepare(&mut storage) != Space::Low {
        let frame = model.small_frame(&mut rng);
        storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)).unwrap();
        model.frames.push(frame);
    }
    for crash in [Crash::Process, Crash::Power, Crash::Power] {
        disk = disk.crash(crash);
        let (mut storage, recovered) = open(&disk).unwrap();
        model.check(&mut storage, &recovered).unwrap();
    }
}

#[test]
fn failed_snapshot_becomes_reserve() {
    let disk = disk(u64::MAX);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    let frames = model.new_frames(&mut Rng::new(1), 30);
    storage.log.append(&frames, &hints(Zxid::ZERO)).unwrap();
    model.frames = frames;
    let header = model.snapshot_header(model.last().zxid);
    let paths = disk.paths();
    // Even a snapshot without content is longer than 150 bytes.
    resize(&disk, used_bytes(&disk) + 150);
    let refused = write_snapshot(&storage, &header).err();
    assert!(matches!(refused, Some(SnapshotError::Full(_))), "{refused:?}");
    let left: Vec<String> = disk.paths().into_iter().filter(|path| !paths.contains(path)).collect();
    assert_eq!(left, ["gen-0000000001/reserve.tmp"]);
    resize(&disk, u64::MAX);
    write_snapshot(&storage, &header).unwrap();
}

#[test]
fn reserve_fits_snapshot_on_full_disk() {
    let disk = disk(300_000);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    let reserved = storage.snapshots.reserve(50_000, KEEPS_LOG_SPACE).unwrap();
    assert_eq!(reserved, 50_000);
    append_until_full(&mut storage, &mut model);
    resize(&disk, 0);
    let last = model.last().zxid;
    let header = model.snapshot_header(last);
    let info = write_snapshot(&storage, &header).unwrap();
    storage.snapshots.add(info);
    let oldest = storage.snapshots.purge_all_but_newest(Disposal::Remove).unwrap();
    assert_eq!(oldest, Some(last));
    storage.log.purge(last, Disposal::Remove).unwrap();
    model.snapshots.insert(last);
    resize(&disk, 300_000);
    assert!(append_until_full(&mut storage, &mut model) > 10, "the purge has released no space");
    assert_eq!(storage.log.last(), model.last());
}

#[test]
fn start_on_full_disk_uses_reserve() {
    let disk = disk(100_000);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    storage.snapshots.reserve(20_000, KEEPS_LOG_SPACE).unwrap();
    append_until_full(&mut storage, &mut model);
    drop(storage);
    let used_bytes = used_bytes(&disk);
    for crash in [Crash::Process, Crash::Power, Crash::Process] {
        let disk = disk.crash(crash);
        resize(&disk, used_bytes);
        let (mut storage, recovered) = open(&disk).unwrap();
        model.check(&mut storage, &recovered).unwrap();
    }
}

#[test]
fn start_uses_reserve_if_segment_cannot_be_shortened() {
    let disk = disk(u64::MAX);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    let frame = model.small_frame(&mut Rng::new(9));
    storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)).unwrap();
    model.frames.push(frame);
    storage.snapshots.reserve(20_000, KEEPS_LOG_SPACE).unwrap();
    drop(storage);
    disk.set_faults(Faults { shortening_needs_space: true, ..disk.faults() });
    resize(&disk, used_bytes(&disk));
    let (mut storage, recovered) = open(&disk).unwrap();
    model.check(&mut storage, &recovered).unwrap();
}

#[test]
fn start_over_succeeds_on_full_disk() {
    let disk = disk(100_000);
    let (mut storage, _) = initialized(&disk);
    storage.snapshots.reserve(20_000, KEEPS_LOG_SPACE).unwrap();
    append_until_full(&mut storage, &mut Model::new());
    drop(storage);
    let (storage, _) = Storage::start_over(disk.clone(), &options(), CLUSTER, SERVER, SALT).unwrap();
    let damaged = |disk: &SimDisk| disk.paths().iter().filter(|path| path.starts_with("damaged-")).count();
    assert!(damaged(&disk) > 1);
    let before = storage.log.free_bytes().unwrap();
    assert!(storage.snapshots.dir().remove_damaged_generations());
    assert_eq!(damaged(&disk), 0);
    assert!(storage.log.free_bytes().unwrap() > before + 50_000);
    assert!(!storage.snapshots.dir().remove_damaged_generations(), "a damaged generation was left");
}

#[test]
fn failed_start_leaves_no_files() {
    let disk = disk(70_000);
    let (mut storage, _) = initialized(&disk);
    append_until_full(&mut storage, &mut Model::new());
    let disk = disk.crash(Crash::Process);
    resize(&disk, 0);
    let file_counts: Vec<usize> = (0..3)
        .map(|_| {
            assert!(matches!(open(&disk), Err(OpenError::Full(_))));
            disk.paths().len()
        })
        .collect();
    assert_eq!(file_counts[0], file_counts[2], "{:?}", disk.paths());
}

#[test]
fn damaged_data_is_removed_once_server_is_complete() {
    let disk = disk(u64::MAX);
    let (mut storage, _) = initialized(&disk);
    let frames = Model::new().new_frames(&mut Rng::new(1), 100);
    storage.log.append(&frames, &hints(Zxid::ZERO)).unwrap();
    drop(storage);
    drop(Storage::start_over(disk.clone(), &options(), CLUSTER, SERVER, SALT).unwrap());
    // Leaves too little space for a start that removes nothing.
    let fill = || resize(&disk, used_bytes(&disk) - options().segment_bytes);
    let has_damaged_data = || disk.paths().iter().any(|path| path.starts_with("damaged-"));
    fill();
    assert!(matches!(open(&disk), Err(OpenError::Full(_))));
    assert!(has_damaged_data(), "damaged data was removed before the server had a copy");
    resize(&disk, u64::MAX);
    let (mut storage, _) = open(&disk).unwrap();
    let meta = Meta { completeness: Completeness::Complete, ..storage.meta.get().clone() };
    storage.meta.write(&meta).unwrap();
    drop(storage);
    fill();
    open(&disk).unwrap();
    assert!(!has_damaged_data());
}

#[test]
fn damaged_data_of_other_ensemble_is_kept() {
    let disk = disk(u64::MAX);
    let (mut storage, _) = initialized(&disk);
    let frames = Model::new().new_frames(&mut Rng::new(1), 10);
    storage.log.append(&frames, &hints(Zxid::ZERO)).unwrap();
    drop(storage);
    disk.remove("meta").unwrap();
    let (storage, _) = Storage::start_over(disk.clone(), &options(), ClusterId(1), SERVER, SALT).unwrap();
    assert!(!storage.snapshots.dir().remove_damaged_generations());
    assert!(disk.paths().iter().any(|path| path.starts_with("damaged-")));
}

#[test]
fn interrupted_snapshot_becomes_reserve() {
    let disk = disk(u64::MAX);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    model.frames = model.new_frames(&mut Rng::new(1), 5);
    storage.log.append(&model.frames, &hints(Zxid::ZERO)).unwrap();
    storage.snapshots.reserve(30_000, KEEPS_LOG_SPACE).unwrap();
    let writer = storage.snapshots.begin(&model.snapshot_header(model.last().zxid)).unwrap();
    let has_reserve = |disk: &SimDisk| disk.paths().iter().any(|path| path.ends_with("reserve.tmp"));
    assert!(!has_reserve(&disk), "the snapshot uses the file of the reserve");
    // A failed attempt to save the ages of txns leaves this file.
    drop(disk.create("gen-0000000001/ages.tmp").unwrap());
    let disk = disk.crash(Crash::Process);
    drop(writer);
    let (mut storage, recovered) = open(&disk).unwrap();
    let reserve = disk.open("gen-0000000001/reserve.tmp").unwrap();
    assert_eq!(reserve.len().unwrap(), 30_000);
    model.check(&mut storage, &recovered).unwrap();
    assert_eq!(storage.snapshots.reserve(30_000, KEEPS_LOG_SPACE).unwrap(), 30_000);
}

#[test]
fn snapshot_is_installed_once_space_is_free() {
    let disk = disk(u64::MAX);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    model.frames = model.new_frames(&mut Rng::new(1), 5);
    storage.log.append(&model.frames, &hints(Zxid::ZERO)).unwrap();
    let header = model.snapshot_header(model.last().zxid);
    let info = receive_snapshot(&storage, &header).unwrap();
    // Leaves space for the first segment of the new log, which is only a header, but not for the second.
    resize(&disk, used_bytes(&disk) + 5_000);
    let refused = storage.log.switch_generation(&mut storage.meta, &info);
    assert!(matches!(refused, Err(LogError::Full(_))), "{refused:?}");
    resize(&disk, u64::MAX);
    storage.log.switch_generation(&mut storage.meta, &info).unwrap();
    let (mut storage, recovered) = open(&disk.crash(Crash::Power)).unwrap();
    model.installed(&header).check(&mut storage, &recovered).unwrap();
}

#[test]
fn snapshot_is_installed_after_segments_could_not_be_removed() {
    let mut repeated = 0;
    for seed in 0..40 {
        let disk = SimDisk::new(seed, Faults::default());
        let (mut storage, _) = initialized(&disk);
        let mut model = Model::new();
        model.frames = model.new_frames(&mut Rng::new(seed), 5);
        storage.log.append(&model.frames, &hints(Zxid::ZERO)).unwrap();
        let header = model.snapshot_header(model.last().zxid);
        let info = receive_snapshot(&storage, &header).unwrap();
        disk.set_faults(Faults { full_dirs: 400_000, ..disk.faults() });
        loop {
            match storage.log.switch_generation(&mut storage.meta, &info) {
                Ok(()) => break,
                Err(LogError::Full(_)) => repeated += 1,
                Err(error) => panic!("seed {seed}: {error}"),
            }
        }
        disk.set_faults(Faults { full_dirs: 0, ..disk.faults() });
        let (mut storage, recovered) = open(&disk.crash(Crash::Power)).unwrap();
        model.installed(&header).check(&mut storage, &recovered).unwrap();
    }
    assert!(repeated > 0, "no installation has failed");
}

#[test]
fn replaced_segments_are_removed_once_space_is_free() {
    let disk = disk(u64::MAX);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    let mut rng = Rng::new(9);
    let segments = |disk: &SimDisk| disk.paths().iter().filter(|path| path.ends_with(".qlog")).count();
    while segments(&disk) < 5 {
        let frame = model.small_frame(&mut rng);
        storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)).unwrap();
        model.frames.push(frame);
    }
    assert_eq!(prepare(&mut storage), Space::Ready);
    disk.set_faults(Faults { full_dirs: CERTAIN, ..disk.faults() });
    let kept = model.frames[0].zxid();
    storage.log.truncate_after(kept).unwrap();
    model = model.truncated_after(kept);
    let frame = model.small_frame(&mut rng);
    storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)).unwrap();
    model.frames.push(frame);
    assert!(segments(&disk) > 5);
    assert_eq!(storage.log.prepare_spare().unwrap(), Space::Low);
    // Until the replaced segments are removed, the oldest segment must stay: the newest begins after a record in it.
    assert!(matches!(storage.log.purge(model.last().zxid, Disposal::Remove), Err(LogError::Full(_))));

    disk.set_faults(Faults { full_dirs: 0, ..disk.faults() });
    let restarted = disk.fork().crash(Crash::Power);
    let (mut reopened, recovered) = open(&restarted).unwrap();
    model.check(&mut reopened, &recovered).unwrap();
    assert!(segments(&restarted) < 4, "{:?}", restarted.paths());
    assert_eq!(prepare(&mut storage), Space::Ready);
    assert!(segments(&disk) < 4, "{:?}", disk.paths());
}

#[test]
fn start_ignores_replaced_segments_that_could_not_be_removed() {
    let mut left = 0;
    for seed in 0..40 {
        let disk = SimDisk::new(seed, Faults::default());
        let (mut storage, _) = initialized(&disk);
        let mut model = Model::new();
        let mut rng = Rng::new(seed);
        disk.set_faults(Faults { full_dirs: 400_000, ..disk.faults() });
        for _ in 0..200 {
            let frames = model.new_frames(&mut rng, 1);
            match storage.log.append(&frames, &hints(Zxid::ZERO)) {
                Ok(()) => model.frames.extend(frames),
                Err(error) => assert!(matches!(error, LogError::Full(_)), "seed {seed}: {error}"),
            }
            if rng.chance(50_000) {
                let count = rng.below(model.frames.len() as u64 + 1) as usize;
                let kept = count.checked_sub(1).map_or(Zxid::ZERO, |last| model.frames[last].zxid());
                match storage.log.truncate_after(kept) {
                    Ok(()) => model = model.truncated_after(kept),
                    Err(error) => assert!(matches!(error, LogError::Full(_)), "seed {seed}: {error}"),
                }
                // Removes only replaced segments, and fails if one of them is left.
                left += u32::from(storage.log.purge(Zxid::ZERO, Disposal::Remove).is_err());
            }
        }
        disk.set_faults(Faults { full_dirs: 0, ..disk.faults() });
        let (mut storage, recovered) = open(&disk.crash(Crash::Power)).unwrap();
        model.check(&mut storage, &recovered).unwrap();
    }
    assert!(left > 0, "all replaced segments were removed");
}

#[test]
fn overcommitted_space_leaves_log_unchanged() {
    let disk = disk(u64::MAX);
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    let mut rng = Rng::new(3);
    for round in 0..20 {
        let refused = model.new_frames(&mut rng, 1 + round % 3);
        disk.set_faults(Faults { overcommitted: CERTAIN, ..disk.faults() });
        let error = storage.log.append(&refused, &hints(Zxid::ZERO)).unwrap_err();
        assert!(matches!(error, LogError::Full(_)), "{error}");
        disk.set_faults(Faults { overcommitted: 0, ..disk.faults() });
        assert_eq!(storage.log.last(), model.last());
        // These records can be longer than the refused ones, and can need a new segment.
        let frames = model.new_frames(&mut rng, 1 + round % 5);
        storage.log.append(&frames, &hints(Zxid::ZERO)).unwrap();
        model.frames.extend(frames);
    }
    let (mut storage, recovered) = open(&disk.crash(Crash::Power)).unwrap();
    model.check(&mut storage, &recovered).unwrap();
}
