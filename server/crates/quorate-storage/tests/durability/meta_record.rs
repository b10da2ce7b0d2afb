//! The meta record after a failed sync: the next start reads a record that was never durable, and must not damage the
//! durable one.

use quorate_storage::sim::{Crash, Faults};
use quorate_storage::{Meta, SimDisk};
use quorate_types::Epoch;

use super::model::{initialized, open};

/// The probability 1, in parts per million.
const CERTAIN: u32 = 1_000_000;

#[test]
fn interrupted_start_keeps_durable_promise() {
    let disk = SimDisk::new(1, Faults { torn: CERTAIN, ..Faults::default() });
    let (mut storage, _) = initialized(&disk);
    let promise = |epoch| Meta { accepted_epoch: Epoch(epoch), ..storage.meta.get().clone() };
    let durable = promise(5);
    let lost = promise(6);
    storage.meta.write(&durable).unwrap();
    disk.set_faults(Faults { sync_error: CERTAIN, ..disk.faults() });
    storage.meta.write(&lost).unwrap_err();
    disk.set_faults(Faults { sync_error: 0, ..disk.faults() });
    let disk = disk.crash(Crash::Process);
    let mut found = [0; 2];
    for attempt in 0..100 {
        let disk = disk.fork();
        disk.reseed(attempt);
        // Opening writes the record again, to make it durable. The machine stops in the middle of this write, or of the
        // sync after it.
        disk.stop_at(disk.operations() + 1 + attempt % 2);
        open(&disk).err().unwrap();
        let (storage, _) = open(&disk.crash(Crash::Power)).unwrap();
        let meta = storage.meta.get();
        assert!(*meta == durable || *meta == lost, "attempt {attempt}: {meta:?}");
        found[usize::from(*meta == lost)] += 1;
    }
    assert!(found.iter().all(|count| *count > 0), "one of the two records was never found: {found:?}");
}

#[test]
fn promise_is_durable_after_start() {
    let disk = SimDisk::new(1, Faults { torn: CERTAIN, ..Faults::default() });
    let (mut storage, _) = initialized(&disk);
    let promise = Meta { accepted_epoch: Epoch(6), ..storage.meta.get().clone() };
    disk.set_faults(Faults { sync_error: CERTAIN, ..disk.faults() });
    storage.meta.write(&promise).unwrap_err();
    disk.set_faults(Faults { sync_error: 0, ..disk.faults() });
    let disk = disk.crash(Crash::Process);
    let (storage, recovered) = open(&disk).unwrap();
    assert_eq!(recovered.meta, promise);
    drop(storage);
    let (_, recovered) = open(&disk.crash(Crash::Power)).unwrap();
    assert_eq!(recovered.meta, promise);
}
