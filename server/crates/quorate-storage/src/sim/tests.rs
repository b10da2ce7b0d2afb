//! Tests: the simulated disk loses only data that a real disk may lose.

use super::*;

fn read(disk: &SimDisk, path: &str) -> Option<Vec<u8>> {
    let file = disk.open(path).ok()?;
    let mut bytes = vec![0; file.len().unwrap() as usize];
    assert_eq!(file.read_at(&mut bytes, 0).unwrap(), bytes.len());
    Some(bytes)
}

/// The contents of the file `f` that are possible after the actions and a crash.
fn outcomes(crash: Crash, actions: impl Fn(&SimDisk)) -> std::collections::BTreeSet<Option<Vec<u8>>> {
    let mut outcomes = std::collections::BTreeSet::new();
    for seed in 0..200 {
        let disk = SimDisk::new(seed, Faults { sector_bytes: 4, torn: 0, ..Faults::default() });
        actions(&disk);
        outcomes.insert(read(&disk.crash(crash), "f"));
    }
    outcomes
}

#[test]
fn synced_data_survives_power_loss() {
    let outcomes = outcomes(Crash::Power, |disk| {
        let mut file = disk.create("f").unwrap();
        file.write_at(&[b"dura", b"ble!"], 0).unwrap();
        file.sync_data().unwrap();
        disk.sync_dir("").unwrap();
    });
    assert_eq!(outcomes.into_iter().collect::<Vec<_>>(), [Some(b"durable!".to_vec())]);
}

#[test]
fn unsynced_sectors_are_lost_independently() {
    let outcomes = outcomes(Crash::Power, |disk| {
        let mut file = disk.create("f").unwrap();
        file.allocate(8).unwrap();
        file.sync_data().unwrap();
        disk.sync_dir("").unwrap();
        file.write_at(&[b"aaaabbbb"], 0).unwrap();
    });
    let expected =
        [b"\0\0\0\0\0\0\0\0", b"\0\0\0\0bbbb", b"aaaa\0\0\0\0", b"aaaabbbb"].map(|bytes| Some(bytes.to_vec()));
    assert_eq!(outcomes.into_iter().collect::<Vec<_>>(), expected);
}

#[test]
fn process_crash_loses_nothing() {
    let outcomes = outcomes(Crash::Process, |disk| {
        disk.create("f").unwrap().write_at(&[b"aaaabbbb"], 0).unwrap();
    });
    assert_eq!(outcomes.into_iter().collect::<Vec<_>>(), [Some(b"aaaabbbb".to_vec())]);
}

#[test]
fn unsynced_rename_may_be_lost() {
    let outcomes = outcomes(Crash::Power, |disk| {
        let mut file = disk.create("old").unwrap();
        file.write_at(&[b"1234"], 0).unwrap();
        file.sync_data().unwrap();
        disk.sync_dir("").unwrap();
        disk.rename("old", "f").unwrap();
    });
    assert_eq!(outcomes.into_iter().collect::<Vec<_>>(), [None, Some(b"1234".to_vec())]);
}

#[test]
fn unsynced_truncation_may_be_undone() {
    let outcomes = outcomes(Crash::Power, |disk| {
        let mut file = disk.create("f").unwrap();
        file.write_at(&[b"12345678"], 0).unwrap();
        file.sync_data().unwrap();
        disk.sync_dir("").unwrap();
        file.set_len(2).unwrap();
    });
    assert_eq!(outcomes.into_iter().collect::<Vec<_>>(), [Some(b"12".to_vec()), Some(b"12345678".to_vec())]);
}

#[test]
fn data_of_failed_sync_is_lost_with_power() {
    let disk = SimDisk::new(1, Faults::default());
    let mut file = disk.create("f").unwrap();
    disk.sync_dir("").unwrap();
    file.allocate(4).unwrap();
    file.sync_data().unwrap();
    file.write_at(&[b"gone"], 0).unwrap();
    disk.set_faults(Faults { sync_error: 1_000_000, ..Faults::default() });
    file.sync_data().unwrap_err();
    disk.set_faults(Faults::default());
    file.sync_data().unwrap();
    let disk = disk.crash(Crash::Process);
    assert_eq!(read(&disk, "f").unwrap(), b"gone");
    assert_eq!(read(&disk.crash(Crash::Power), "f").unwrap(), [0; 4]);
}

#[test]
fn flipped_bit_keeps_unsynced_data() {
    let disk = SimDisk::new(1, Faults { rot: 1_000_000, ..Faults::default() });
    let mut file = disk.create("f").unwrap();
    file.write_at(&[b"old"], 0).unwrap();
    file.sync_data().unwrap();
    file.write_at(&[b"new"], 0).unwrap();
    let bytes = read(&disk.crash(Crash::Process), "f").unwrap();
    let flipped: u32 = bytes.iter().zip(b"new").map(|(found, written)| (found ^ written).count_ones()).sum();
    assert!(flipped <= 1, "{bytes:?}");
}

#[test]
fn full_disk_accepts_data_after_removal() {
    let disk = SimDisk::new(1, Faults { capacity_bytes: 100, ..Faults::default() });
    disk.create("a").unwrap().allocate(60).unwrap();
    let mut file = disk.create("b").unwrap();
    assert_eq!(file.allocate(60).unwrap_err().kind(), io::ErrorKind::StorageFull);
    file.set_len(0).unwrap();
    disk.remove("a").unwrap();
    file.allocate(60).unwrap();
}

#[test]
fn crash_invalidates_handles_and_releases_lock() {
    let disk = SimDisk::new(1, Faults::default());
    let mut file = disk.create("f").unwrap();
    let _lock = disk.lock("LOCK").unwrap();
    assert_eq!(disk.lock("LOCK").err().unwrap().kind(), io::ErrorKind::WouldBlock);
    let next = disk.crash(Crash::Process);
    let _next_lock = next.lock("LOCK").unwrap();
    file.write_at(&[b"late"], 0).unwrap_err();
    disk.remove("f").unwrap_err();
    assert_eq!(read(&next, "f").unwrap(), b"");
}

#[test]
fn machine_stops_at_requested_operation() {
    let disk = SimDisk::new(1, Faults::default());
    disk.stop_at(2);
    let mut file = disk.create("f").unwrap();
    file.write_at(&[b"perhaps"], 0).unwrap_err();
    assert_eq!(disk.operations(), 2);
    disk.open("f").err().unwrap();
    disk.crash(Crash::Process).open("f").unwrap();
}

#[test]
fn removed_file_exists_until_it_is_closed() {
    let disk = SimDisk::new(0, Faults::default());
    let mut file = disk.create("f").unwrap();
    file.write_at(&[b"1234"], 0).unwrap();
    disk.remove("f").unwrap();
    disk.sync_dir("").unwrap();
    let mut content = [0; 4];
    assert_eq!(file.read_at(&mut content, 0).unwrap(), 4);
    assert_eq!(&content, b"1234");
    assert_eq!(disk.machine().file_count(), 1);

    drop(file);
    disk.sync_dir("").unwrap();
    assert_eq!(disk.machine().file_count(), 0, "a removed and closed file still uses memory");
}
