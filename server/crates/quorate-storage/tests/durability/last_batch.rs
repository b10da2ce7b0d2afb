//! Damage at the end of a log whose last batch is confirmed: a start returns the whole history, or reports the damage.

use quorate_storage::sim::{Crash, Faults, Rng};
use quorate_storage::{Disk, LogError, OpenError, ReadOnlyLog, SimDisk, Storage};
use quorate_types::Zxid;

use super::model::{Model, hints, initialized, open, receive_snapshot};

/// Shorter than the header of a batch, so that each batch is hit in its header, and in its records.
const DAMAGE_STEP_BYTES: usize = 53;

/// The part of each segment in which damage begins: enough for several batches.
const END_BYTES: usize = 1_000;

struct Server {
    disk: SimDisk,
    storage: Storage<SimDisk>,
    model: Model,
    rng: Rng,
}

impl Server {
    fn new() -> Server {
        let disk = SimDisk::new(3, Faults::default());
        let mut server = Server { storage: initialized(&disk).0, disk, model: Model::new(), rng: Rng::new(4) };
        (0..5).for_each(|_| server.append().unwrap());
        server
    }

    fn append(&mut self) -> Result<(), LogError> {
        let frames = vec![self.model.small_frame(&mut self.rng)];
        self.storage.log.append(&frames, &hints(Zxid::ZERO))?;
        self.model.frames.extend(frames);
        Ok(())
    }

    fn confirm(&mut self) {
        let Storage { log, meta, .. } = &mut self.storage;
        meta.confirm(log.generation(), log.durable_batch()).unwrap();
    }

    /// Tries each damage on a copy of the disk. Counts the starts that return another history without an error.
    fn count_silent_losses(&self) -> usize {
        let disk = self.disk.fork().crash(Crash::Power);
        disk.set_faults(Faults::default());
        let mut losses = 0;
        let mut try_damage = |damage: &dyn Fn(&SimDisk)| {
            let disk = disk.fork();
            damage(&disk);
            let read = ReadOnlyLog::open_damaged(disk.clone()).map(|parts| parts[0].damage().cloned());
            match open(&disk) {
                Ok((_, recovered)) => losses += usize::from(recovered.last != self.model.last()),
                // The beginning of the log is lost, so a snapshot is missing.
                Err(OpenError::Corrupt(damage)) if damage.batch.is_none() => {}
                Err(OpenError::Corrupt(damage)) => {
                    assert!(read.ok().is_none_or(|found| found == Some(damage)), "a reader misses the damage");
                }
                Err(error) => panic!("{error}"),
            }
        };
        for path in &segments(&disk) {
            try_damage(&|disk| disk.remove(path).unwrap());
            let mut used = 0;
            disk.tamper(path, |content| used = content.iter().rposition(|byte| *byte != 0).unwrap_or(0));
            for at in (used.saturating_sub(END_BYTES)..used).step_by(DAMAGE_STEP_BYTES) {
                try_damage(&|disk| disk.tamper(path, |content| content[at] ^= 1));
                try_damage(&|disk| disk.tamper(path, |content| content.truncate(at)));
                for sector in [512, 4096] {
                    let clear = |content: &mut Vec<u8>| content.chunks_mut(sector).nth(at / sector).unwrap().fill(0);
                    try_damage(&|disk| disk.tamper(path, clear));
                }
            }
        }
        losses
    }

    fn check(mut self) {
        assert!(self.count_silent_losses() > 0, "the damage is detected even without a confirmation");
        self.confirm();
        assert_eq!(self.count_silent_losses(), 0);
    }
}

fn segments(disk: &SimDisk) -> Vec<String> {
    disk.paths().into_iter().filter(|path| path.ends_with(".qlog")).collect()
}

#[test]
fn damage_after_an_append_is_detected() {
    Server::new().check();
}

#[test]
fn damage_to_the_first_batch_of_a_segment_is_detected() {
    let mut server = Server::new();
    let before = segments(&server.disk);
    while segments(&server.disk) == before {
        server.append().unwrap();
    }
    server.check();
}

#[test]
fn damage_after_a_restart_is_detected() {
    let mut server = Server::new();
    server.disk = server.disk.crash(Crash::Power);
    server.storage = open(&server.disk).unwrap().0;
    server.check();
}

#[test]
fn damage_after_a_truncation_is_detected() {
    let mut server = Server::new();
    let zxid = server.model.frames[2].zxid();
    server.storage.log.truncate_after(zxid).unwrap();
    server.model = server.model.truncated_after(zxid);
    server.check();
}

#[test]
fn damage_on_a_full_disk_is_detected() {
    let mut server = Server::new();
    server.disk.set_faults(Faults { capacity_bytes: 0, ..Faults::default() });
    while server.append().is_ok() {}
    server.check();
}

#[test]
fn confirmation_is_written_once_and_only_for_its_generation() {
    let mut server = Server::new();
    let generation = server.storage.log.generation();
    let batch = server.storage.log.durable_batch();
    server.confirm();
    let operations = server.disk.operations();
    server.confirm();
    server.storage.meta.confirm(generation, batch - 1).unwrap();
    assert_eq!(server.disk.operations(), operations);

    let info = receive_snapshot(&server.storage, &server.model.snapshot_header(server.model.last().zxid)).unwrap();
    server.storage.log.switch_generation(&mut server.storage.meta, &info).unwrap();
    server.storage.meta.confirm(generation, batch).unwrap();
    assert_eq!(open(&server.disk.crash(Crash::Power)).unwrap().1.last, server.model.last());
}
