//! Every crash point: a short sequence of all operations is stopped in the middle of its first change to the disk, then
//! in the middle of the second, and so on. For each stop, several losses of power and a crash of the process alone are
//! tried.

use quorate_storage::sim::{Crash, Faults, Rng};
use quorate_storage::{Disk, MetaError, OpenError, SimDisk, Storage};
use quorate_types::Zxid;

use super::model::{CLUSTER, Model, SALT, SERVER, hints, initialized, open, options};
use super::run::{Interrupted, Run, Step};

/// Crashes that are tried for each stop.
const CRASHES: u64 = 8;

const SEQUENCE: [fn(&mut Run) -> Step; 23] = [
    Run::append,
    Run::confirm,
    Run::prepare_spare,
    Run::append,
    Run::snapshot,
    Run::append,
    Run::write_meta,
    Run::append,
    Run::snapshot,
    Run::append,
    Run::truncate,
    Run::confirm,
    Run::append,
    Run::purge,
    Run::append,
    Run::snapshot,
    Run::purge,
    Run::truncate,
    Run::install,
    Run::append,
    Run::confirm,
    Run::snapshot,
    Run::shut_down,
];

/// Runs the sequence up to a stop. Returns the disk and its possible states; `None` if the stop is after the end.
fn run(stop_at: u64) -> Option<(SimDisk, Vec<Model>)> {
    let mut run = Run::on(SimDisk::new(5, Faults::default()), Rng::new(17));
    run.disk.stop_at(run.disk.operations() + stop_at);
    for operation in SEQUENCE {
        if let Err(Interrupted(candidates)) = operation(&mut run) {
            return Some((run.disk, candidates));
        }
    }
    None
}

#[test]
fn recovery_succeeds_at_every_crash_point() {
    let mut points = 0;
    for stop_at in 1.. {
        let Some((disk, candidates)) = run(stop_at) else { break };
        points += 1;
        for crash in 0..CRASHES {
            let disk = disk.fork();
            disk.reseed(stop_at * CRASHES + crash);
            let disk = disk.crash(if crash == 0 { Crash::Process } else { Crash::Power });
            check_and_continue(&disk, &candidates, &format!("stopped at {stop_at}, crash {crash}"));
        }
    }
    assert!(points > 100, "only {points} changes");
}

/// Checks that the recovered state is one of the candidates, survives another loss of power, and accepts records.
fn check_and_continue(disk: &SimDisk, candidates: &[Model], context: &str) {
    let (mut storage, recovered) = open(disk).unwrap_or_else(|error| panic!("{context}: {error}"));
    let found = candidates.iter().find(|model| model.check(&mut storage, &recovered).is_ok());
    let mut model = found.unwrap_or_else(|| panic!("{context}: {recovered:?}")).clone();
    drop(storage);
    let disk = disk.crash(Crash::Power);
    let (mut storage, recovered) = open(&disk).unwrap_or_else(|error| panic!("{context}: {error}"));
    model.check(&mut storage, &recovered).unwrap_or_else(|difference| panic!("{context}: {difference}"));
    let frames = model.new_frames(&mut Rng::new(3), 5);
    storage.log.append(&frames, &hints(model.base.zxid)).unwrap();
    model.frames.extend(frames);
    let disk = disk.crash(Crash::Power);
    let (mut storage, recovered) = open(&disk).unwrap_or_else(|error| panic!("{context}: {error}"));
    model.check(&mut storage, &recovered).unwrap_or_else(|difference| panic!("{context}: {difference}"));
}

#[test]
fn interrupted_initialization_can_be_repeated() {
    for stop_at in 1..20 {
        for crash in 0..CRASHES {
            let disk = SimDisk::new(stop_at * CRASHES + crash, Faults::default());
            disk.stop_at(stop_at);
            let result =
                Storage::initialize(disk.clone(), CLUSTER, SERVER, quorate_storage::Completeness::Complete, SALT);
            let disk = disk.crash(if crash == 0 { Crash::Process } else { Crash::Power });
            if open(&disk).is_err() {
                assert!(result.is_err(), "a reported initialization is lost");
                Storage::initialize(disk.clone(), CLUSTER, SERVER, quorate_storage::Completeness::Complete, SALT)
                    .unwrap();
            }
            let (mut storage, recovered) = open(&disk).unwrap();
            Model::new().check(&mut storage, &recovered).unwrap();
        }
    }
}

#[test]
fn interrupted_start_over_keeps_damaged_data() {
    let disk = SimDisk::new(5, Faults::default());
    let (mut storage, _) = initialized(&disk);
    let frames = Model::new().new_frames(&mut Rng::new(1), 20);
    storage.log.append(&frames, &hints(Zxid::ZERO)).unwrap();
    let last = storage.log.last();
    drop(storage);
    let segment = disk.paths().into_iter().rfind(|path| path.ends_with(".qlog")).unwrap();
    let damaged_segment = segment.replace("gen-", "damaged-");
    let start_over = |disk: &SimDisk| Storage::start_over(disk.clone(), &options(), CLUSTER, SERVER, SALT).map(drop);
    for has_meta in [true, false] {
        if !has_meta {
            disk.remove("meta").unwrap();
            disk.sync_dir("").unwrap();
        }
        let mut switched = 0;
        for stop_at in 1.. {
            let stopped = disk.fork();
            stopped.stop_at(stopped.operations() + stop_at);
            let is_done = start_over(&stopped).is_ok();
            for crash in 0..CRASHES {
                let context = format!("with a meta record: {has_meta}, stopped at {stop_at}, crash {crash}");
                let disk = stopped.fork();
                disk.reseed(stop_at * CRASHES + crash);
                let disk = disk.crash(if crash == 0 { Crash::Process } else { Crash::Power });
                match open(&disk) {
                    // The data is still in use.
                    Ok((_, recovered)) if recovered.last == last => continue,
                    Ok(_) => switched += u64::from(!is_done),
                    Err(OpenError::Meta(MetaError::Missing)) if !has_meta => start_over(&disk).unwrap(),
                    Err(error) => panic!("{context}: {error}"),
                }
                assert!(disk.paths().contains(&damaged_segment), "{context}: {:?}", disk.paths());
            }
            if is_done {
                break;
            }
        }
        assert!(switched > CRASHES, "only {switched} crashes after the switch to the new generation");
    }
}
