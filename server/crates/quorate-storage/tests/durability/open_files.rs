//! Tests without a free file descriptor: failed operations can be repeated later. The space that is reserved for the
//! next snapshot is kept, because only a full disk needs it.

use quorate_storage::sim::{Crash, Faults, Rng};
use quorate_storage::{LogError, OpenError, SimDisk, Space};
use quorate_types::Zxid;

use super::model::{KEEPS_LOG_SPACE, Model, hints, initialized, open, receive_snapshot, write_snapshot};

/// Seeds of each test with random failures. Some attempts fail, and some succeed.
const SEEDS: u64 = 40;

/// Sets how often a file cannot be opened, in parts per million.
fn set_too_many_files(disk: &SimDisk, too_many_files: u32) {
    disk.set_faults(Faults { too_many_files, ..disk.faults() });
}

#[test]
fn log_grows_once_a_file_can_be_opened() {
    let disk = SimDisk::new(1, Faults::default());
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    let mut rng = Rng::new(9);
    set_too_many_files(&disk, 1_000_000);
    assert_eq!(storage.log.prepare_spare().unwrap(), Space::Low);
    let error = loop {
        let frame = model.small_frame(&mut rng);
        match storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)) {
            Ok(()) => model.frames.push(frame),
            Err(error) => break error,
        }
        assert!(model.frames.len() < 1_000, "the log needed no new file");
    };
    assert!(matches!(error, LogError::TooManyFiles(_)), "{error}");
    assert_eq!(storage.log.last(), model.last());
    set_too_many_files(&disk, 0);
    let frames = model.new_frames(&mut rng, 5);
    storage.log.append(&frames, &hints(Zxid::ZERO)).unwrap();
    model.frames.extend(frames);
    let (mut storage, recovered) = open(&disk.crash(Crash::Power)).unwrap();
    model.check(&mut storage, &recovered).unwrap();
}

#[test]
fn truncation_opens_no_file_if_spare_is_ready() {
    let disk = SimDisk::new(1, Faults::default());
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    let mut rng = Rng::new(9);
    let segments = || disk.paths().iter().filter(|path| path.ends_with(".qlog")).count();
    while segments() < 5 {
        let frame = model.small_frame(&mut rng);
        storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)).unwrap();
        model.frames.push(frame);
    }
    let kept = model.frames[0].zxid();
    set_too_many_files(&disk, 1_000_000);
    let error = storage.log.truncate_after(kept).unwrap_err();
    assert!(matches!(error, LogError::TooManyFiles(_)), "{error}");
    assert_eq!(storage.log.last(), model.last());
    set_too_many_files(&disk, 0);
    while storage.log.prepare_spare().unwrap() != Space::Ready {}
    set_too_many_files(&disk, 1_000_000);
    storage.log.truncate_after(kept).unwrap();
    model = model.truncated_after(kept);
    assert!(segments() < 5, "the replaced segments still exist");
    let frame = model.small_frame(&mut rng);
    storage.log.append(std::slice::from_ref(&frame), &hints(Zxid::ZERO)).unwrap();
    model.frames.push(frame);
    set_too_many_files(&disk, 0);
    let (mut storage, recovered) = open(&disk.crash(Crash::Power)).unwrap();
    model.check(&mut storage, &recovered).unwrap();
}

#[test]
fn failed_start_keeps_reserve() {
    let disk = SimDisk::new(1, Faults::default());
    let (storage, _) = initialized(&disk);
    storage.snapshots.reserve(20_000, KEEPS_LOG_SPACE).unwrap();
    drop(storage);
    let mut failed = 0;
    for seed in 0..SEEDS {
        let disk = disk.fork();
        disk.reseed(seed);
        set_too_many_files(&disk, 100_000);
        if let Err(error) = open(&disk) {
            assert!(matches!(&error, OpenError::Io(error) if error.is_too_many_files()), "{error}");
            failed += 1;
        }
        assert!(disk.paths().iter().any(|path| path.ends_with("reserve.tmp")), "seed {seed}");
    }
    assert!(failed > 0);
}

#[test]
fn failed_snapshot_leaves_no_unfinished_file() {
    let mut failed = 0;
    for seed in 0..SEEDS {
        let disk = SimDisk::new(seed, Faults::default());
        let (mut storage, _) = initialized(&disk);
        let mut model = Model::new();
        model.frames = model.new_frames(&mut Rng::new(seed), 5);
        storage.log.append(&model.frames, &hints(Zxid::ZERO)).unwrap();
        storage.snapshots.reserve(20_000, KEEPS_LOG_SPACE).unwrap();
        set_too_many_files(&disk, 200_000);
        let written = write_snapshot(&storage, &model.snapshot_header(model.last().zxid));
        failed += u32::from(written.is_err());
        let is_unfinished = |path: &String| path.ends_with(".tmp") && !path.ends_with("reserve.tmp");
        assert!(!disk.paths().iter().any(is_unfinished), "seed {seed}: {:?}", disk.paths());
    }
    assert!(failed > 0);
}

#[test]
fn installation_of_snapshot_can_be_repeated() {
    let mut repeated = 0;
    for seed in 0..SEEDS {
        let disk = SimDisk::new(seed, Faults::default());
        let (mut storage, _) = initialized(&disk);
        let mut model = Model::new();
        model.frames = model.new_frames(&mut Rng::new(seed), 5);
        storage.log.append(&model.frames, &hints(Zxid::ZERO)).unwrap();
        let header = model.snapshot_header(model.last().zxid);
        let info = receive_snapshot(&storage, &header).unwrap();
        set_too_many_files(&disk, 200_000);
        loop {
            match storage.log.switch_generation(&mut storage.meta, &info) {
                Ok(()) => break,
                Err(LogError::TooManyFiles(_)) => repeated += 1,
                Err(error) => panic!("seed {seed}: {error}"),
            }
        }
        set_too_many_files(&disk, 0);
        let (mut storage, recovered) = open(&disk.crash(Crash::Power)).unwrap();
        model.installed(&header).check(&mut storage, &recovered).unwrap();
    }
    assert!(repeated > 0, "no installation has failed");
}
