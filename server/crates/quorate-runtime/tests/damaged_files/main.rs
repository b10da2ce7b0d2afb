//! Flipped bits in the files of a stopped or a running server: the replica and its disk threads on a simulated disk.
#![allow(clippy::unwrap_used)]

mod server;

use quorate_replica::limits::CHECK_PAUSE_MS;
use quorate_replica::{DiskOp, SnapshotOp};
use quorate_runtime::durable::RecoverError;
use quorate_storage::sim::{Crash, Faults};
use quorate_storage::{Disk, DiskFile, SimDisk};
use quorate_types::{LocalOp, Zxid};

use self::server::{Server, open};

/// A file, and an offset in it. The places in the log compare in the order of their records.
type Place = (String, usize);

/// A server with several segments and two snapshots. The second ends with `/n11`, in the segment that is written.
fn sample(seed: u64) -> Server {
    let mut server = Server::new(seed);
    for number in 0..14 {
        server.create(&format!("/n{number:02}"), 20);
        if number == 3 || number == 11 {
            server.take_snapshot();
        }
    }
    server
}

fn files(disk: &SimDisk, ending: &str) -> impl Iterator<Item = (String, Vec<u8>)> {
    disk.paths().into_iter().filter(move |path| path.ends_with(ending)).map(|path| {
        let file = disk.open(&path).unwrap();
        let mut content = vec![0; file.len().unwrap() as usize];
        file.read_at(&mut content, 0).unwrap();
        (path, content)
    })
}

/// Every fifth byte that is in use, which hits each kind of field in some batch.
fn places(disk: &SimDisk, ending: &str) -> Vec<Place> {
    let used = files(disk, ending).flat_map(|(path, content)| {
        (0..content.len()).filter(move |at| content[*at] != 0).map(move |at| (path.clone(), at))
    });
    used.step_by(5).collect()
}

fn find_in_log(disk: &SimDisk, text: &str) -> Vec<Place> {
    let found = files(disk, ".qlog").flat_map(|(path, content)| {
        let offsets = (0..content.len()).filter(move |at| content[*at..].starts_with(text.as_bytes()));
        offsets.map(move |at| (path.clone(), at))
    });
    found.collect()
}

fn flip(disk: &SimDisk, (path, at): &Place) {
    disk.tamper(path, |content| content[*at] ^= 1 << (at % 8));
}

fn flip_record(disk: &SimDisk, path: &str) {
    flip(disk, &find_in_log(disk, path)[0]);
}

/// Checks that the state survives a crash, and that no damage is left.
fn check_healed(server: &Server) {
    let mut next = Server::start(server.disk.crash(Crash::Process)).unwrap();
    next.run(6);
    assert_eq!((next.digest(), next.damaged_files, next.found.damaged_snapshots), (server.digest(), 0, Vec::new()));
}

#[test]
fn start_skips_damage_only_before_the_snapshot() {
    let server = sample(1);
    let digest = server.digest();
    let disk = server.disk.clone();
    server.log.close().unwrap();
    let disk = disk.crash(Crash::Power);
    let batches = find_in_log(&disk, "QBAT");
    let covered = find_in_log(&disk, "/n11").remove(0);
    // The last batch only marks the clean shutdown.
    let needed = batches.iter().find(|batch| **batch > covered).unwrap()..batches.last().unwrap();
    assert!(batches[0].0 < covered.0 && covered.0 == needed.end.0, "{batches:?}");
    for place in places(&disk, ".qlog") {
        let disk = disk.fork();
        flip(&disk, &place);
        if needed.contains(&&place) {
            assert!(open(&disk).is_err_and(|error| error.is_damage()), "{place:?}");
            flip_record(&disk, "/n01");
            assert!(open(&disk).is_err_and(|error| error.is_damage()), "{place:?} and earlier damage");
            continue;
        }
        let mut server = Server::start(disk).unwrap_or_else(|error| panic!("{place:?}: {error}"));
        server.run(12);
        assert_eq!((server.digest(), server.damaged_files), (digest, u32::from(place < *needed.start)), "{place:?}");
        check_healed(&server);
    }
}

#[test]
fn covered_damage_does_not_hide_the_loss_of_the_last_batch() {
    let Server { disk, log, .. } = sample(1);
    log.close().unwrap();
    let (path, at) = find_in_log(&disk, "QBAT").into_iter().nth_back(1).unwrap();
    disk.tamper(&path, |content| content.truncate(at));
    flip_record(&disk, "/n01");
    assert!(open(&disk.crash(Crash::Power)).is_err_and(|error| error.is_damage()));
}

#[test]
fn running_server_finds_and_repairs_each_flip_once() {
    for (ending, snapshots) in [(".qlog", 3), (".qsnap", 3), ("meta", 2)] {
        let places = places(&sample(1).disk, ending);
        assert!(places.len() > 10, "{places:?}");
        for place in places {
            let mut server = sample(1);
            flip(&server.disk, &place);
            server.run(17);
            assert_eq!((server.damaged_files, server.written_snapshots), (1, snapshots), "{place:?}");
            check_healed(&server);
        }
    }
}

#[test]
fn unreadable_sector_is_repaired() {
    let mut server = sample(1);
    let (path, at) = find_in_log(&server.disk, "/n13").remove(0);
    server.disk.make_unreadable(&path, at as u64);
    server.run(6);
    check_healed(&server);
}

#[test]
fn start_skips_an_unreadable_sector_only_before_the_snapshot() {
    for (record, is_covered) in [("/n01", true), ("/covered", true), ("/needed", false)] {
        let mut server = sample(1);
        server.create("/fills-a-segment", 3_000);
        server.create("/covered", 700);
        server.take_snapshot();
        server.create("/needed", 20);
        let (path, at) = find_in_log(&server.disk, record).remove(0);
        assert_eq!(path == find_in_log(&server.disk, "/needed")[0].0, record != "/n01");
        server.disk.make_unreadable(&path, at as u64);
        let started = Server::start(server.disk.crash(Crash::Process));
        assert_eq!(started.is_ok(), is_covered, "{record}");
        if let Ok(mut next) = started {
            next.run(6);
            assert_eq!((next.digest(), next.damaged_files), (server.digest(), 1));
            check_healed(&next);
        }
    }
}

#[test]
fn snapshot_that_a_start_skips_is_counted_and_replaced() {
    let server = sample(1);
    flip(&server.disk, places(&server.disk, ".qsnap").last().unwrap());
    let mut next = Server::start(server.disk.crash(Crash::Process)).unwrap();
    next.run(12);
    assert_eq!((next.damaged_files, next.written_snapshots), (1, 1));
    check_healed(&next);
}

#[test]
fn running_server_knows_whether_it_could_start() {
    for place in [".qlog", ".qsnap"].into_iter().flat_map(|ending| places(&sample(1).disk, ending)) {
        let mut server = sample(1);
        flip(&server.disk, &place);
        let could_start = server.could_start();
        let next = Server::start(server.disk.crash(Crash::Process));
        assert_eq!(could_start, next.is_ok_and(|next| next.digest() == server.digest()), "{place:?}");
    }
}

#[test]
fn power_loss_during_a_start_and_its_repair_loses_nothing() {
    for (seed, record) in (0..).zip(["/n01", "/n10", "/n11"].repeat(3)) {
        let server = sample(seed);
        flip_record(&server.disk, record);
        let damaged = server.disk.crash(Crash::Power);
        for stop_at in damaged.operations() + 1.. {
            let disk = damaged.fork();
            disk.stop_at(stop_at);
            if let Ok(mut interrupted) = Server::start(disk.clone()) {
                interrupted.run(6);
            }
            if disk.operations() < stop_at {
                break;
            }
            let mut next = Server::start(disk.crash(Crash::Power)).unwrap();
            next.run(6);
            assert_eq!(next.digest(), server.digest(), "seed {seed}, operation {stop_at}");
            check_healed(&next);
        }
    }
}

#[test]
fn snapshot_that_began_before_the_damaged_record_is_no_repair() {
    let mut server = sample(1);
    server.send(LocalOp::Snapshot);
    server.send_create("/late", 20);
    server.work_on_log();
    flip_record(&server.disk, "/late");
    server.tick(CHECK_PAUSE_MS);
    server.run(1);
    assert_eq!((server.damaged_files, server.written_snapshots), (1, 4));
    check_healed(&server);
}

#[test]
fn damaged_record_that_is_not_applied_yet_gets_a_later_snapshot() {
    let mut server = sample(1);
    server.send_create("/late", 20);
    let effects = server.replica.effects_mut();
    // The replica does not get this report. The next one covers it.
    server.log.carry_out(&mut effects.disk, &effects.hints).unwrap();
    flip_record(&server.disk, "/late");
    server.run(12);
    assert_eq!((server.damaged_files, server.written_snapshots), (1, 3));
    server.create("/later", 20);
    assert_eq!((server.damaged_files, server.written_snapshots), (1, 4));
    check_healed(&server);
}

#[test]
fn files_that_grow_vanish_or_cannot_be_opened_are_not_damaged() {
    let mut server = sample(1);
    for number in 0..40 {
        server.create(&format!("/large-{number}"), 40_000);
        if number % 2 == 0 {
            server.take_snapshot();
        }
        server.run(1);
    }
    assert!(server.checked_bytes > 3_000_000, "{}", server.checked_bytes);
    server.disk.set_faults(Faults { too_many_files: 1_000_000, ..Faults::default() });
    server.run(12);
    assert_eq!(server.damaged_files, 0);
}

#[test]
fn one_failed_reading_is_no_damage() {
    let mut server = sample(1);
    // About ten readings of a snapshot fail.
    server.disk.set_faults(Faults { read_error: 300, ..Faults::default() });
    for _ in 0..2_000 {
        server.tick(CHECK_PAUSE_MS);
        server.settle();
    }
    assert_eq!(server.damaged_files, 0);
}

#[test]
fn ten_megabytes_are_checked_slowly_and_within_thirty_seconds() {
    let mut server = Server::new(1);
    (0..100).for_each(|number| server.create(&format!("/n{number:02}"), 50_000));
    server.take_snapshot();
    server.run(5);
    assert!((100_000..1_000_000).contains(&server.checked_bytes), "{}", server.checked_bytes);
    // The check has just passed this record.
    flip_record(&server.disk, "/n00");
    server.run(20);
    assert_eq!(server.damaged_files, 0);
    server.run(9);
    assert_eq!(server.damaged_files, 1);
}

#[test]
fn snapshot_without_its_digest_is_skipped_if_the_log_replaces_it() {
    let mut server = sample(1);
    server.send(LocalOp::Snapshot);
    let Some(SnapshotOp::Chunk(chunk)) = server.replica.effects_mut().snapshot.last_mut() else { panic!("no chunk") };
    let mut content = chunk.to_vec();
    content[chunk.windows(4).position(|bytes| bytes == b"xxxx").unwrap()] ^= 1;
    *chunk = content.into();
    server.run(1);
    let next = Server::start(server.disk.fork().crash(Crash::Power)).unwrap();
    assert_eq!((next.digest(), next.found.damaged_snapshots.len()), (server.digest(), 1));

    let oldest_kept = server.replica.tree().applied();
    server.create("/in-the-next-segment", 3_000);
    server.replica.effects_mut().disk.push(DiskOp::Purge { oldest_kept });
    server.work_on_log();
    assert!(matches!(open(&server.disk.crash(Crash::Process)), Err(RecoverError::State { .. })));
}

#[test]
fn wrong_digest_in_the_log_does_not_keep_a_server_down() {
    let mut server = sample(1);
    server.send_create("/last", 20);
    server.replica.effects_mut().hints.digest ^= 1;
    server.work_on_log();
    let disk = server.disk.crash(Crash::Power);
    assert_ne!(open(&disk).unwrap().found.digest.0, Zxid::ZERO);
    assert_eq!(Server::start(disk.crash(Crash::Power)).unwrap().digest(), server.digest());
}
