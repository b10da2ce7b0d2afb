//! Damaged files: a start returns the history or a prefix of it, or a typed error. It never panics, never returns data
//! that was not written, and never silently loses records that the remaining data proves to have been durable.

use std::sync::LazyLock;

use proptest::prelude::*;
use quorate_storage::sim::{Crash, Faults, Rng};
use quorate_storage::{
    Completeness, Disk, InitializeError, LogError, OpenError, Recovered, SimDisk, SnapshotError, Storage,
};
use quorate_types::{Epoch, LogPosition, ServerId, Zxid};

use super::model::{
    CLUSTER, Model, SALT, SERVER, content, hints, initialized, open, options, position, receive_snapshot,
    write_snapshot,
};

/// The length of a segment's header, after which the first batch begins.
const SEGMENT_HEADER_BYTES: usize = 4096;

/// An offset from the beginning of a batch that lies within its first record.
const RECORD_BYTE: usize = 130;

/// A directory with several segments and snapshots, and its expected content.
struct Sample {
    disk: SimDisk,
    model: Model,
    /// The last record that the meta record proves to be durable.
    watermark: LogPosition,
    before_last_batch: LogPosition,
}

/// The log of the sample was not closed, so nothing proves that its last batch was durable.
static SAMPLE: LazyLock<Sample> = LazyLock::new(|| {
    let disk = SimDisk::new(1, Faults::default());
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    let mut rng = Rng::new(2);
    let mut watermark = LogPosition::default();
    let mut before_last_batch = LogPosition::default();
    for batch in 0..60 {
        let frames = if batch < 10 { vec![model.small_frame(&mut rng)] } else { model.new_frames(&mut rng, 5) };
        before_last_batch = model.last();
        storage.log.append(&frames, &hints(before_last_batch.zxid)).unwrap();
        model.frames.extend(frames);
        if batch % 16 == 15 {
            let header = model.snapshot_header(model.last().zxid);
            let info = write_snapshot(&storage, &header).unwrap();
            storage.snapshots.add(info);
            model.snapshots.insert(header.position.zxid);
        }
        if batch == 50 {
            model.meta.accepted_epoch = Epoch(99);
            model.meta.durable_batch = storage.log.durable_batch();
            storage.meta.write(&model.meta).unwrap();
            watermark = model.last();
        }
    }
    drop(storage);
    Sample { disk: disk.crash(Crash::Power), model, watermark, before_last_batch }
});

#[derive(Clone, Debug)]
enum Damage {
    FlipBit { at: usize, bit: u8 },
    Fill { at: usize, len: usize, byte: u8 },
    Copy { from: usize, to: usize, len: usize },
    Shorten { to: usize },
    Extend { by: usize, byte: u8 },
}

impl Damage {
    fn apply(&self, content: &mut Vec<u8>) {
        let bytes = content.len();
        let range = |at: usize, len: usize| {
            let start = at % bytes.max(1);
            start.min(bytes)..(start + len).min(bytes)
        };
        match *self {
            Damage::FlipBit { at, bit } => content[range(at, 1)].iter_mut().for_each(|byte| *byte ^= 1 << (bit % 8)),
            Damage::Fill { at, len, byte } => content[range(at, len)].fill(byte),
            Damage::Copy { from, to, len } => {
                let source = content[range(from, len)].to_vec();
                let target = range(to, source.len());
                let len = target.len();
                content[target].copy_from_slice(&source[..len]);
            }
            Damage::Shorten { to } => content.truncate(to % bytes.max(1)),
            Damage::Extend { by, byte } => content.resize(content.len() + by, byte),
        }
    }
}

fn damage() -> impl Strategy<Value = Damage> {
    let at = any::<usize>;
    prop_oneof![
        3 => (at(), any::<u8>()).prop_map(|(at, bit)| Damage::FlipBit { at, bit }),
        1 => (at(), 1..9000usize, prop_oneof![Just(0), any::<u8>()])
            .prop_map(|(at, len, byte)| Damage::Fill { at, len, byte }),
        1 => (at(), at(), 1..9000usize).prop_map(|(from, to, len)| Damage::Copy { from, to, len }),
        1 => at().prop_map(|to| Damage::Shorten { to }),
        1 => (1..9000usize, any::<u8>()).prop_map(|(by, byte)| Damage::Extend { by, byte }),
    ]
}

fn damaged(damages: &[(prop::sample::Index, Damage)]) -> SimDisk {
    let disk = SAMPLE.disk.fork();
    let paths = disk.paths();
    for (index, damage) in damages {
        disk.tamper(&paths[index.index(paths.len())], |content| damage.apply(content));
    }
    disk
}

/// Checks that an opened directory holds a prefix of the history and valid snapshots. Returns the end of the prefix.
fn check_prefix(storage: &Storage<SimDisk>, recovered: &Recovered) -> LogPosition {
    let model = &SAMPLE.model;
    assert_eq!(model.position(recovered.last.zxid), Some(recovered.last), "the last record was never written");
    let mut after = recovered.start.zxid;
    loop {
        let frames = match storage.log.read(after, 10_000) {
            Ok(frames) => frames,
            Err(LogError::Corrupt(_)) => break,
            Err(error) => panic!("{error}"),
        };
        let Some(last) = frames.last() else { break };
        after = last.zxid();
        frames.iter().for_each(|frame| assert_eq!(model.position(frame.zxid()), Some(position(frame))));
    }
    for info in storage.snapshots.list() {
        let zxid = info.position.zxid;
        let mut chunks = Vec::new();
        let end = storage.snapshots.read(zxid).and_then(|mut reader| {
            while let Some(chunk) = reader.next_chunk()? {
                chunks.push(chunk);
            }
            Ok(())
        });
        assert!(content(zxid).starts_with(&chunks), "a chunk of snapshot {zxid:?} was never written");
        match end {
            Ok(()) => assert_eq!(chunks, content(zxid)),
            Err(error) => assert!(matches!(error, SnapshotError::Corrupt(_)), "{error}"),
        }
    }
    recovered.last
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn flipped_bit_is_detected_or_only_loses_last_batch(
        index: prop::sample::Index, at: usize, bit: u8,
    ) {
        let disk = damaged(&[(index, Damage::FlipBit { at, bit })]);
        if let Ok((storage, recovered)) = open(&disk) {
            let last = check_prefix(&storage, &recovered);
            prop_assert!(last == SAMPLE.model.last() || last == SAMPLE.before_last_batch, "lost: {recovered:?}");
            prop_assert_eq!(&recovered.meta, &SAMPLE.model.meta);
        }
    }

    #[test]
    fn damage_never_adds_records_or_silently_loses_durable_ones(
        damages in prop::collection::vec((any::<prop::sample::Index>(), damage()), 1..4),
    ) {
        let disk = damaged(&damages);
        if let Ok((storage, recovered)) = open(&disk) {
            let last = check_prefix(&storage, &recovered);
            if recovered.meta == SAMPLE.model.meta {
                prop_assert!(last.zxid >= SAMPLE.watermark.zxid, "lost: {recovered:?}");
            }
        }
    }

    #[test]
    fn arbitrary_file_content_does_not_panic(
        index: prop::sample::Index, bytes in prop::collection::vec(any::<u8>(), 0..10_000),
    ) {
        let disk = SAMPLE.disk.fork();
        let paths = disk.paths();
        disk.tamper(&paths[index.index(paths.len())], |content| *content = bytes);
        if let Ok((storage, recovered)) = open(&disk) {
            check_prefix(&storage, &recovered);
        }
    }
}

#[test]
fn missing_file_with_proven_records_is_detected() {
    for path in SAMPLE.disk.paths() {
        let disk = SAMPLE.disk.fork();
        disk.remove(&path).unwrap();
        let Ok((storage, recovered)) = open(&disk) else { continue };
        assert!(check_prefix(&storage, &recovered).zxid >= SAMPLE.watermark.zxid, "{path}");
    }
}

#[test]
fn error_names_file_and_offset() {
    let disk = without_snapshots();
    let path = disk.paths().into_iter().find(|path| path.ends_with(".qlog")).unwrap();
    let mut offset = 0;
    disk.tamper(&path, |content| {
        // Begins after the magic number of the first batch, so this finds the second batch.
        let search_start = SEGMENT_HEADER_BYTES + 8;
        let found = content[search_start..].windows(4).position(|bytes| bytes == b"QBAT");
        offset = search_start + found.unwrap();
        content[offset + RECORD_BYTE] ^= 1;
    });
    match open(&disk).err().unwrap() {
        OpenError::Corrupt(corruption) => {
            assert_eq!((corruption.file, corruption.offset), (path, offset as u64));
            assert_eq!(corruption.after, SAMPLE.model.frames[0].zxid());
        }
        other => panic!("{other}"),
    }
}

#[test]
fn damaged_newest_snapshot_falls_back_to_previous() {
    let disk = SAMPLE.disk.fork();
    let newest = disk.paths().into_iter().rfind(|path| path.ends_with(".qsnap")).unwrap();
    disk.tamper(&newest, |content| *content.last_mut().unwrap() ^= 1);
    let (mut storage, recovered) = open(&disk).unwrap();
    let expected: Vec<Zxid> = SAMPLE.model.snapshots.iter().rev().copied().collect();
    assert_eq!(recovered.snapshot.unwrap().0.position.zxid, expected[1]);
    assert_eq!(recovered.damaged_snapshots.len(), 1);
    assert_eq!(storage.snapshots.purge().unwrap(), Some(expected[2]), "a damaged snapshot counts as kept");
}

#[test]
fn read_reports_damage_at_runtime() {
    let disk = SAMPLE.disk.fork();
    let (storage, recovered) = open(&disk).unwrap();
    let path = disk.paths().into_iter().find(|path| path.ends_with(".qlog")).unwrap();
    disk.tamper(&path, |content| content[SEGMENT_HEADER_BYTES + RECORD_BYTE] ^= 1);
    assert!(matches!(storage.log.read(recovered.start.zxid, usize::MAX), Err(LogError::Corrupt(_))));
}

#[test]
fn start_over_keeps_promises_and_is_incomplete() {
    let check = |disk: SimDisk, epoch| {
        let (mut storage, recovered) = Storage::start_over(disk.clone(), &options(), CLUSTER, SERVER, SALT).unwrap();
        assert_eq!(recovered.meta.completeness, Completeness::Incomplete);
        assert_eq!(recovered.meta.accepted_epoch, epoch);
        assert_eq!((recovered.last, recovered.snapshot), (LogPosition::default(), None));
        let mut model = Model::new();
        model.meta = recovered.meta;
        let frames = model.new_frames(&mut Rng::new(1), 10);
        storage.log.append(&frames, &hints(Zxid::ZERO)).unwrap();
        model.frames = frames;
        let (mut storage, recovered) = open(&disk.crash(Crash::Power)).unwrap();
        model.check(&mut storage, &recovered).unwrap();
    };
    check(damaged_segment(), Epoch(99));
    let disk = damaged_segment();
    disk.tamper("meta", |content| content.fill(0));
    check(disk, Epoch(0));
    let disk = damaged_segment();
    disk.remove("meta").unwrap();
    check(disk, Epoch(0));
}

#[test]
fn outdated_meta_record_removes_no_data() {
    let disk = SimDisk::new(1, Faults::default());
    let (mut storage, _) = initialized(&disk);
    let mut model = Model::new();
    model.frames = model.new_frames(&mut Rng::new(1), 5);
    storage.log.append(&model.frames, &hints(Zxid::ZERO)).unwrap();
    let info = receive_snapshot(&storage, &model.snapshot_header(model.last().zxid)).unwrap();
    storage.log.switch_generation(&mut storage.meta, &info).unwrap();
    storage.snapshots.adopt(info).unwrap();
    drop(storage);
    // The newest record is in the first half, and the other half names the generation that was replaced.
    disk.tamper("meta", |content| {
        let half = content.len() / 2;
        content[..half].fill(0);
    });
    let error = open(&disk).err().unwrap();
    assert!(matches!(error, OpenError::Corrupt(_)), "{error}");
    drop(Storage::start_over(disk.clone(), &options(), CLUSTER, SERVER, SALT).unwrap());
    let is_snapshot = |path: &String| path.starts_with("damaged-0000000002/") && path.ends_with(".qsnap");
    assert!(disk.paths().iter().any(is_snapshot), "{:?}", disk.paths());
}

fn without_snapshots() -> SimDisk {
    let disk = SAMPLE.disk.fork();
    disk.paths().iter().filter(|path| path.ends_with(".qsnap")).for_each(|path| disk.remove(path).unwrap());
    disk
}

fn damaged_segment() -> SimDisk {
    let disk = without_snapshots();
    let path = disk.paths().into_iter().find(|path| path.ends_with(".qlog")).unwrap();
    disk.tamper(&path, |content| content[SEGMENT_HEADER_BYTES + RECORD_BYTE] ^= 1);
    assert!(matches!(open(&disk), Err(OpenError::Corrupt(_))));
    disk
}

#[test]
fn data_without_meta_record_is_protected() {
    let disk = SAMPLE.disk.fork();
    disk.remove("meta").unwrap();
    assert!(matches!(open(&disk), Err(OpenError::Meta(_))));
    let result = Storage::initialize(disk.clone(), CLUSTER, ServerId(1), Completeness::Complete, SALT);
    assert!(matches!(result, Err(InitializeError::NotEmpty(_))), "{result:?}");
    let result = Storage::initialize(SAMPLE.disk.fork(), CLUSTER, ServerId(1), Completeness::Complete, SALT);
    assert!(matches!(result, Err(InitializeError::NotEmpty(_))), "{result:?}");
}

#[test]
fn new_initialization_keeps_damaged_data() {
    let disk = SimDisk::new(1, Faults::default());
    let start_over = || drop(Storage::start_over(disk.clone(), &options(), CLUSTER, SERVER, SALT).unwrap());
    drop(initialized(&disk));
    start_over();
    // An operator deletes everything except the damaged data.
    disk.paths().iter().filter(|path| !path.starts_with("damaged-")).for_each(|path| disk.remove(path).unwrap());
    drop(initialized(&disk));
    start_over();
    for dir in ["damaged-0000000001/", "damaged-0000000002/"] {
        assert!(disk.paths().iter().any(|path| path.starts_with(dir)), "{:?}", disk.paths());
    }
}
