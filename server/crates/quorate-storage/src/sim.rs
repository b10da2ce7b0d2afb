//! `SimDisk`: a disk in memory that fails like real disks. The seed determines all failures.
//!
//! A [`SimDisk`] is a handle that belongs to one run of a process. [`SimDisk::crash`] ends that run, decides which data
//! is left, and returns the handle for the next run. Afterwards the old handles, and the files opened with them, return
//! errors.

mod faults;
mod file;
mod machine;
mod rng;

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub use self::faults::{Crash, Faults};
use self::machine::Machine;
pub use self::rng::{Ppm, Rng};
use crate::{Disk, DiskFile};

/// A handle to a simulated disk.
#[derive(Clone)]
pub struct SimDisk {
    machine: Arc<Mutex<Machine>>,
    /// The run of the process: the value of [`Machine::boot`] when the handle was created.
    boot: u64,
}

impl SimDisk {
    #[must_use]
    pub fn new(seed: u64, faults: Faults) -> SimDisk {
        SimDisk { machine: Arc::new(Mutex::new(Machine::new(seed, faults))), boot: 0 }
    }

    /// Ends the process, and with [`Crash::Power`] the machine. Returns the handle for the next process.
    #[must_use = "handles from before the crash only return errors"]
    pub fn crash(&self, crash: Crash) -> SimDisk {
        let mut machine = self.machine();
        machine.crash(crash);
        SimDisk { machine: Arc::clone(&self.machine), boot: machine.boot }
    }

    /// Copies the disk, so that a test can try several continuations.
    #[must_use]
    pub fn fork(&self) -> SimDisk {
        SimDisk { machine: Arc::new(Mutex::new(self.machine().clone())), boot: self.boot }
    }

    /// Makes later random decisions depend on another seed.
    pub fn reseed(&self, seed: u64) {
        self.machine().rng = Rng::new(seed);
    }

    /// Changes the faults from now on. `sector_bytes` must stay the same.
    pub fn set_faults(&self, faults: Faults) {
        let mut machine = self.machine();
        assert_eq!(faults.sector_bytes, machine.faults.sector_bytes, "the size of the sectors must not change");
        machine.faults = faults;
    }

    #[must_use]
    pub fn faults(&self) -> Faults {
        self.machine().faults.clone()
    }

    /// The number of operations so far that have changed the disk.
    #[must_use]
    pub fn operations(&self) -> u64 {
        self.machine().operations
    }

    /// Stops the machine in the middle of an operation, counted as by [`SimDisk::operations`]. This operation and all
    /// later operations fail until [`SimDisk::crash`] is called.
    pub fn stop_at(&self, operation: u64) {
        self.machine().stop_at = Some(operation);
    }

    #[must_use]
    pub fn paths(&self) -> Vec<String> {
        self.machine().paths()
    }

    /// Changes the content of a file, unnoticed by open handles.
    ///
    /// # Panics
    /// If there is no such file.
    pub fn tamper(&self, path: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut machine = self.machine();
        let sector_bytes = machine.faults.sector_bytes;
        let id = machine.find(path).unwrap_or_else(|error| panic!("cannot tamper with {path}: {error}"));
        let file = machine.file(id);
        let mut content = vec![0; file.len() as usize];
        file.read(&mut content, 0, sector_bytes);
        change(&mut content);
        file.replace(&content, sector_bytes);
    }

    /// Makes the sector at `offset` of a file unreadable, until the content is [changed](SimDisk::tamper).
    ///
    /// # Panics
    /// If there is no such file.
    pub fn make_unreadable(&self, path: &str, offset: u64) {
        let mut machine = self.machine();
        let sector = offset / machine.faults.sector_bytes as u64;
        let id = machine.find(path).unwrap_or_else(|error| panic!("cannot make {path} unreadable: {error}"));
        machine.file(id).unreadable = Some(sector);
    }

    fn machine(&self) -> MutexGuard<'_, Machine> {
        // The lock is poisoned if a test panicked. No other test uses the same machine.
        self.machine.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Carries out a change. If the machine stops in the middle, the change happens with a probability of 1/2.
    fn change<T>(&self, change: impl FnOnce(&mut Machine) -> io::Result<T>) -> io::Result<T> {
        let mut machine = self.machine();
        if machine.begin(self.boot)? {
            return change(&mut machine);
        }
        if machine.rng.coin() {
            change(&mut machine)?;
        }
        Err(stopped())
    }
}

fn stopped() -> io::Error {
    io::Error::other("the simulated machine stops")
}

/// The lock of a simulated disk.
pub struct SimLock {
    disk: SimDisk,
}

impl Drop for SimLock {
    fn drop(&mut self) {
        let mut machine = self.disk.machine();
        if machine.boot == self.disk.boot {
            machine.locked = false;
        }
    }
}

impl Disk for SimDisk {
    type File = SimFileHandle;
    /// The id of the directory.
    type Dir = u64;
    type Lock = SimLock;

    fn lock(&self, _path: &str) -> io::Result<SimLock> {
        let mut machine = self.machine();
        machine.check_alive(self.boot)?;
        if std::mem::replace(&mut machine.locked, true) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        drop(machine);
        Ok(SimLock { disk: self.clone() })
    }

    fn create(&self, path: &str) -> io::Result<SimFileHandle> {
        let created = self.change(|machine| {
            machine.check_open_files()?;
            machine.create(path)
        });
        created.map(|id| SimFileHandle::new(&mut self.machine(), self, id))
    }

    /// The file is always on another volume, which has no faults.
    fn create_unnamed(&self, _bytes: u64) -> io::Result<SimFileHandle> {
        SimDisk::new(0, Faults::default()).create("unnamed")
    }

    fn open(&self, path: &str) -> io::Result<SimFileHandle> {
        let mut machine = self.machine();
        machine.check_alive(self.boot)?;
        machine.check_open_files()?;
        let id = machine.find(path)?;
        Ok(SimFileHandle::new(&mut machine, self, id))
    }

    fn list(&self, dir: &str) -> io::Result<Vec<String>> {
        let mut machine = self.machine();
        machine.check_alive(self.boot)?;
        machine.check_open_files()?;
        machine.list(dir)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.change(|machine| machine.rename(from, to))
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.change(|machine| {
            machine.check_space_for_dirs()?;
            machine.remove(path)
        })
    }

    fn create_dir(&self, dir: &str) -> io::Result<()> {
        self.change(|machine| machine.create_dir(dir))
    }

    fn remove_dir(&self, dir: &str) -> io::Result<()> {
        self.change(|machine| machine.remove_dir(dir))
    }

    fn open_dir(&self, dir: &str) -> io::Result<u64> {
        let mut machine = self.machine();
        machine.check_alive(self.boot)?;
        machine.check_open_files()?;
        machine.dir_of(dir)
    }

    fn sync_opened_dir(&self, dir: &u64) -> io::Result<()> {
        self.change(|machine| {
            machine.check_space_for_dirs()?;
            if machine.rng.chance(machine.faults.sync_error) {
                return Err(io::Error::other("simulated sync error"));
            }
            machine.sync_dir(*dir);
            Ok(())
        })
    }

    fn free_bytes(&self) -> io::Result<u64> {
        let machine = self.machine();
        machine.check_alive(self.boot)?;
        Ok(machine.free_bytes())
    }

    fn is_in_place(&self) -> io::Result<bool> {
        self.machine().check_alive(self.boot).map(|()| true)
    }

    fn is_file_in_place(&self, path: &str, file: &SimFileHandle) -> io::Result<bool> {
        let machine = self.machine();
        machine.check_alive(self.boot)?;
        Ok(machine.find(path).is_ok_and(|id| id == file.id))
    }
}

/// An open file of a simulated disk.
pub struct SimFileHandle {
    disk: SimDisk,
    id: u64,
}

impl SimFileHandle {
    fn new(machine: &mut Machine, disk: &SimDisk, id: u64) -> SimFileHandle {
        machine.open_handle(id);
        SimFileHandle { disk: disk.clone(), id }
    }

    /// Extends the file to `len` bytes, or as far as there is space.
    fn grow(&self, machine: &mut Machine, len: u64) -> io::Result<()> {
        let sector_bytes = machine.faults.sector_bytes;
        let free_bytes = machine.free_bytes();
        let file = machine.file(self.id);
        let old = file.len();
        if len <= old {
            return Ok(());
        }
        file.set_len(len.min(old.saturating_add(free_bytes)), sector_bytes);
        if len - old > free_bytes { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }

    fn write(&self, machine: &mut Machine, parts: &[&[u8]], offset: u64) -> io::Result<()> {
        let len = parts.iter().map(|part| part.len() as u64).sum::<u64>();
        self.grow(machine, offset + len)?;
        let (file, rng, faults) = machine.file_and_rng(self.id);
        let mut offset = offset;
        if rng.chance(faults.misdirected_write) {
            let size = faults.sector_bytes as u64;
            let wrong_sector = rng.below((file.len() - len) / size + 1) * size;
            offset = (wrong_sector + offset % size).min(file.len() - len);
        }
        let is_full = rng.chance(faults.overcommitted);
        let fails = rng.chance(faults.write_error) || is_full;
        let mut left = if fails { rng.below(len + 1) as usize } else { len as usize };
        for part in parts {
            let part = &part[..left.min(part.len())];
            file.write(part, offset, faults.sector_bytes);
            offset += part.len() as u64;
            left -= part.len();
        }
        match (is_full, fails) {
            (true, _) => Err(io::ErrorKind::StorageFull.into()),
            (false, true) => Err(io::Error::other("simulated write error")),
            (false, false) => Ok(()),
        }
    }
}

impl Drop for SimFileHandle {
    fn drop(&mut self) {
        let mut machine = self.disk.machine();
        if machine.boot == self.disk.boot {
            machine.close_handle(self.id);
        }
    }
}

impl DiskFile for SimFileHandle {
    fn try_clone(&self) -> io::Result<SimFileHandle> {
        Ok(SimFileHandle::new(&mut self.disk.machine(), &self.disk, self.id))
    }

    fn write_at(&mut self, parts: &[&[u8]], offset: u64) -> io::Result<()> {
        self.disk.change(|machine| self.write(machine, parts, offset))
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut machine = self.disk.machine();
        machine.check_alive(self.disk.boot)?;
        let (file, rng, faults) = machine.file_and_rng(self.id);
        if rng.chance(faults.read_error) {
            return Err(io::Error::other("simulated read error"));
        }
        if file.is_unreadable(buf.len(), offset, faults.sector_bytes) {
            return Err(rustix::io::Errno::IO.into());
        }
        Ok(file.read(buf, offset, faults.sector_bytes))
    }

    fn sync_data(&mut self) -> io::Result<()> {
        self.disk.change(|machine| {
            let (file, rng, faults) = machine.file_and_rng(self.id);
            if rng.chance(faults.sync_error) {
                file.fail_to_sync();
                return Err(io::Error::other("simulated sync error"));
            }
            if rng.chance(faults.overcommitted) {
                file.fail_to_sync();
                return Err(io::ErrorKind::StorageFull.into());
            }
            file.sync(faults.sector_bytes);
            Ok(())
        })
    }

    fn allocate(&mut self, len: u64) -> io::Result<()> {
        self.disk.change(|machine| self.grow(machine, len))
    }

    fn set_len(&mut self, len: u64) -> io::Result<()> {
        self.disk.change(|machine| {
            let sector_bytes = machine.faults.sector_bytes;
            let old = machine.file(self.id).len();
            if len > old {
                return self.grow(machine, len);
            }
            if len < old && machine.faults.shortening_needs_space && machine.free_bytes() == 0 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            machine.file(self.id).set_len(len, sector_bytes);
            Ok(())
        })
    }

    fn len(&self) -> io::Result<u64> {
        let mut machine = self.disk.machine();
        machine.check_alive(self.disk.boot)?;
        Ok(machine.file(self.id).len())
    }

    fn drop_cache(&self, _end: Option<u64>) {}
}

#[cfg(test)]
mod tests;
