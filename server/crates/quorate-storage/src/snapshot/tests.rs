//! Tests of writing, reading, copying and purging snapshots, and of damaged files.

use std::cell::Cell;

use bytes::Bytes;
use quorate_types::{ClusterId, Epoch, LogPosition, Zxid};

use super::*;
use crate::sim::{Crash, Faults, SimDisk};

const CLUSTER: ClusterId = ClusterId(3);

fn open(disk: &SimDisk) -> Snapshots<SimDisk> {
    let dir = DataDir::lock(disk.clone()).unwrap();
    if dir.generations().unwrap().is_empty() {
        dir.create_generation(1).unwrap();
    }
    Snapshots::open(
        &dir,
        CLUSTER,
        1,
        SnapshotOptions { kept_min: 2, flush_bytes: 100, segment_bytes: 0, archives: false },
    )
    .unwrap()
}

fn header(zxid: u64) -> SnapshotHeader {
    SnapshotHeader {
        cluster_id: CLUSTER,
        position: LogPosition { zxid: Zxid(zxid), chain: zxid * 7 },
        epochs: vec![(Epoch(1), 9), (Epoch(4), 2)],
        config: Bytes::from_static(b"config"),
    }
}

fn footer(zxid: u64) -> SnapshotFooter {
    SnapshotFooter { digest: u128::from(zxid) << 70, counts: [zxid, 0, u64::MAX, 1] }
}

fn chunk(zxid: u64, index: u64) -> Bytes {
    Bytes::from(format!("chunk {index} of {zxid}").repeat(20))
}

fn write(snapshots: &mut Snapshots<SimDisk>, zxid: u64) {
    write_with(snapshots, zxid, &footer(zxid));
}

fn write_extra(snapshots: &mut Snapshots<SimDisk>, zxid: u64) {
    let mut footer = footer(zxid);
    footer.set_extra(true);
    write_with(snapshots, zxid, &footer);
}

fn write_with(snapshots: &mut Snapshots<SimDisk>, zxid: u64, footer: &SnapshotFooter) {
    let mut writer = snapshots.begin(&header(zxid)).unwrap();
    (0..3).for_each(|index| writer.write_chunk(&chunk(zxid, index)).unwrap());
    let info = writer.finish(footer, || true).unwrap().unwrap();
    snapshots.add(info);
}

fn zxids(snapshots: &Snapshots<SimDisk>) -> Vec<u64> {
    snapshots.list().map(|info| info.position.zxid.0).collect()
}

#[test]
fn snapshot_round_trips() {
    let mut snapshots = open(&SimDisk::new(1, Faults::default()));
    write(&mut snapshots, 5);
    let mut reader = snapshots.read(Zxid(5)).unwrap();
    assert_eq!(reader.header(), &header(5));
    for index in 0..3 {
        assert_eq!(reader.next_chunk().unwrap(), Some(chunk(5, index)));
    }
    assert_eq!(reader.footer(), None);
    assert_eq!(reader.next_chunk().unwrap(), None);
    assert_eq!(reader.next_chunk().unwrap(), None);
    assert_eq!(reader.footer(), Some(&footer(5)));
    assert!(matches!(snapshots.read(Zxid(6)), Err(SnapshotError::NotFound(Zxid(6)))));
}

#[test]
fn unfinished_snapshot_is_removed() {
    let disk = SimDisk::new(1, Faults::default());
    let mut snapshots = open(&disk);
    write(&mut snapshots, 5);
    let files =
        |disk: &SimDisk| disk.paths().into_iter().filter(|path| !path.ends_with("reserve.tmp")).collect::<Vec<_>>();
    let paths = files(&disk);
    let mut writer = snapshots.begin(&header(9)).unwrap();
    writer.write_chunk(&chunk(9, 0)).unwrap();
    assert_ne!(files(&disk), paths);
    drop(writer);
    assert_eq!(files(&disk), paths, "the file of a dropped writer becomes reserved space");
    let mut writer = snapshots.begin(&header(9)).unwrap();
    (0..9).for_each(|index| writer.write_chunk(&chunk(9, index)).unwrap());
    let calls = Cell::new(0);
    let is_wanted = || calls.replace(calls.get() + 1) < 3;
    assert_eq!(writer.finish(&footer(9), is_wanted).unwrap(), None);
    assert_eq!(
        (calls.get(), files(&disk)),
        (4, paths.clone()),
        "the file of an unwanted snapshot becomes reserved space"
    );
    let mut writer = snapshots.begin(&header(9)).unwrap();
    writer.write_chunk(&chunk(9, 0)).unwrap();
    let disk = disk.crash(Crash::Process);
    drop(writer);
    assert_ne!(files(&disk), paths);
    assert_eq!(zxids(&open(&disk)), [5]);
    assert_eq!(files(&disk), paths, "the next start removes the incomplete snapshot");
}

#[test]
fn foreign_or_reordered_chunks_are_rejected() {
    let disk = SimDisk::new(1, Faults::default());
    let mut snapshots = open(&disk);
    write(&mut snapshots, 5);
    write(&mut snapshots, 6);
    let five = layout::snapshot(1, Zxid(5));
    let six = layout::snapshot(1, Zxid(6));
    let mut bytes = Vec::new();
    disk.tamper(&five, |content| bytes.clone_from(content));
    let starts: Vec<usize> = bytes.windows(4).enumerate().filter(|(_, tag)| tag == b"CHNK").map(|(at, _)| at).collect();
    let chunk_range = |index: usize| starts[index]..starts[index] + (starts[1] - starts[0]);
    disk.tamper(&six, |content| content[chunk_range(1)].copy_from_slice(&bytes[chunk_range(1)]));
    disk.tamper(&five, |content| {
        content.copy_within(chunk_range(0), starts[1]);
    });
    for zxid in [5, 6] {
        assert!(matches!(snapshots.verify(Zxid(zxid)), Err(SnapshotError::Corrupt(_))));
    }
    assert_eq!(zxids(&snapshots), [0u64; 0]);
    assert_eq!(snapshots.damaged().len(), 2);
}

#[test]
fn truncated_snapshot_is_rejected() {
    let disk = SimDisk::new(1, Faults::default());
    let mut snapshots = open(&disk);
    write(&mut snapshots, 5);
    let path = layout::snapshot(1, Zxid(5));
    let mut bytes = Vec::new();
    disk.tamper(&path, |content| bytes.clone_from(content));
    for len in 0..bytes.len() {
        disk.tamper(&path, |content| *content = bytes[..len].to_vec());
        let read = snapshots.read(Zxid(5)).and_then(SnapshotReader::read_to_end);
        assert!(matches!(read, Err(SnapshotError::Corrupt(_))), "cut at {len}: {read:?}");
    }
    disk.tamper(&path, |content| *content = [&bytes[..], b"more"].concat());
    assert!(matches!(snapshots.verify(Zxid(5)), Err(SnapshotError::Corrupt(_))));
}

#[test]
fn purge_keeps_newest_verified_snapshots() {
    let disk = SimDisk::new(1, Faults::default());
    let mut snapshots = open(&disk);
    write(&mut snapshots, 1);
    assert_eq!(snapshots.purge().unwrap(), None);
    (2..=5).for_each(|zxid| write(&mut snapshots, zxid));
    let disk = disk.crash(Crash::Process);
    disk.tamper(&layout::snapshot(1, Zxid(4)), |content| content[300] ^= 1);
    let mut snapshots = open(&disk);
    assert_eq!(snapshots.purge().unwrap(), Some(Zxid(3)), "5 and 3 are undamaged");
    assert_eq!(zxids(&snapshots), [3, 5]);
    assert_eq!(snapshots.purge().unwrap(), Some(Zxid(3)));
}

#[test]
fn extra_snapshots_replace_only_each_other_also_after_a_restart() {
    let disk = SimDisk::new(1, Faults::default());
    let mut snapshots = open(&disk);
    write(&mut snapshots, 1);
    write(&mut snapshots, 2);
    for zxid in 3..=5 {
        write_extra(&mut snapshots, zxid);
        assert_eq!(snapshots.purge().unwrap(), Some(Zxid(1)));
    }
    assert_eq!(zxids(&snapshots), [1, 2, 4, 5]);

    let mut snapshots = open(&disk.crash(Crash::Process));
    write(&mut snapshots, 6);
    assert_eq!(snapshots.purge().unwrap(), Some(Zxid(2)));
    write(&mut snapshots, 7);
    assert_eq!(snapshots.purge().unwrap(), Some(Zxid(6)));
    assert_eq!(zxids(&snapshots), [6, 7]);
}

#[test]
fn extra_snapshot_replaces_others_if_space_is_short() {
    let disk = SimDisk::new(1, Faults::default());
    let mut snapshots = open(&disk);
    write(&mut snapshots, 1);
    write(&mut snapshots, 2);
    write_extra(&mut snapshots, 3);
    let capacity_bytes = snapshots.list().map(|info| info.file_bytes).sum();
    disk.set_faults(Faults { capacity_bytes, ..disk.faults() });
    assert_eq!(snapshots.purge().unwrap(), Some(Zxid(2)));
    assert_eq!(snapshots.purge_all_but_newest(Disposal::Remove).unwrap(), Some(Zxid(3)));
}

#[test]
fn purge_does_not_count_deleted_snapshots() {
    let disk = SimDisk::new(1, Faults::default());
    let mut snapshots = open(&disk);
    (1..=5).for_each(|zxid| write(&mut snapshots, zxid));
    let delete = |zxid| disk.remove(&layout::snapshot(1, Zxid(zxid))).unwrap();
    [1, 4].into_iter().for_each(delete);
    assert_eq!(snapshots.purge().unwrap(), Some(Zxid(3)), "5 and 3 exist");
    assert_eq!(zxids(&snapshots), [3, 5]);
    let disk = disk.crash(Crash::Process);
    let mut snapshots = open(&disk);
    write(&mut snapshots, 6);
    disk.remove(&layout::snapshot(1, Zxid(5))).unwrap();
    assert_eq!(snapshots.purge().unwrap(), Some(Zxid(3)), "6 and 3 exist");
    assert_eq!(zxids(&snapshots), [3, 6]);
}

/// Parses bytes in pieces of `size`.
fn parse(bytes: &[u8], size: usize) -> Result<Vec<SnapshotPart>, Damage> {
    let mut parser = SnapshotParser::default();
    let mut parts = Vec::new();
    for piece in bytes.chunks(size) {
        parser.push(piece);
        while let Some(part) = parser.next()? {
            parts.push(part);
        }
    }
    parser.finish().map(|()| parts)
}

#[test]
fn copy_is_parsed_in_pieces_of_any_size() {
    let mut snapshots = open(&SimDisk::new(1, Faults::default()));
    write(&mut snapshots, 5);
    let mut copy = snapshots.dir().copy(Zxid(5)).unwrap();
    assert_eq!((copy.header(), copy.footer()), (&header(5), &footer(5)));
    let mut bytes = Vec::new();
    while let Some(piece) = copy.next_piece().unwrap() {
        bytes.extend_from_slice(&piece);
    }
    assert_eq!((bytes.len() as u64, copy.next_piece().unwrap()), (copy.file_bytes(), None));
    let expected: Vec<_> = [SnapshotPart::Header(header(5))]
        .into_iter()
        .chain((0..3).map(|index| SnapshotPart::Chunk(chunk(5, index))))
        .chain([SnapshotPart::Footer(footer(5))])
        .collect();
    for size in [1, 3, 50, 1000, usize::MAX] {
        assert_eq!(parse(&bytes, size), Ok(expected.clone()), "in pieces of {size}");
    }
}

#[test]
fn every_changed_byte_is_detected() {
    let disk = SimDisk::new(1, Faults::default());
    let mut snapshots = open(&disk);
    write(&mut snapshots, 5);
    let path = layout::snapshot(1, Zxid(5));
    let mut bytes = Vec::new();
    disk.tamper(&path, |content| bytes.clone_from(content));
    let copied = || {
        let mut copy = snapshots.dir().copy(Zxid(5))?;
        while copy.next_piece()?.is_some() {}
        Ok::<_, SnapshotError>(())
    };
    for at in 0..bytes.len() {
        bytes[at] ^= 1;
        let damage = parse(&bytes, 100).expect_err("changed");
        // A wrong length is noticed once the following bytes have arrived, or at the end.
        let is_cut = damage.reason == "unexpected end of data";
        assert!(damage.offset <= at as u64 || is_cut, "byte {at}: {damage}");
        disk.tamper(&path, |content| content.clone_from(&bytes));
        assert!(matches!(copied(), Err(SnapshotError::Corrupt(_))), "byte {at}");
        bytes[at] ^= 1;
    }
    for len in 0..bytes.len() {
        let damage = parse(&bytes[..len], 100).expect_err("cut");
        assert_eq!((damage.offset, damage.reason), (len as u64, "unexpected end of data"));
    }
    bytes.push(0);
    assert_eq!(parse(&bytes, 100).map_err(|damage| damage.reason), Err("unexpected data after the end"));
}

proptest::proptest! {
    #[test]
    fn parser_never_panics(
        edits in proptest::collection::vec((proptest::prelude::any::<proptest::sample::Index>(), 0..=255u8), 1..9),
        size in 1..500usize,
    ) {
        let disk = SimDisk::new(1, Faults::default());
        write(&mut open(&disk), 5);
        let mut bytes = Vec::new();
        disk.tamper(&layout::snapshot(1, Zxid(5)), |content| bytes.clone_from(content));
        for (at, byte) in edits {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        let _ = parse(&bytes, size);
    }
}
