//! `Machine`: the directories and files of one simulated computer, and the effects of a crash.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::file::SimFile;
use super::rng::Rng;
use super::{Crash, Faults};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Entry {
    File(u64),
    Dir(u64),
}

#[derive(Clone, Debug, Default)]
struct SimDir {
    /// The entries that processes see.
    live: BTreeMap<String, Entry>,
    /// The entries on the device.
    durable: BTreeMap<String, Entry>,
    /// The changes since the last sync. A loss of power keeps or loses each change as a whole.
    pending: Vec<Vec<(String, Option<Entry>)>>,
}

impl SimDir {
    fn change(&mut self, change: Vec<(String, Option<Entry>)>) {
        apply(&mut self.live, &change);
        self.pending.push(change);
    }
}

fn apply(entries: &mut BTreeMap<String, Entry>, change: &[(String, Option<Entry>)]) {
    for (name, entry) in change {
        match entry {
            Some(entry) => entries.insert(name.clone(), *entry),
            None => entries.remove(name),
        };
    }
}

const ROOT: u64 = 0;

/// The state behind all handles of one simulated disk.
#[derive(Clone, Debug)]
pub(super) struct Machine {
    pub(super) rng: Rng,
    pub(super) faults: Faults,
    /// The number of crashes. Handles from before the last crash only return errors.
    pub(super) boot: u64,
    pub(super) locked: bool,
    /// The number of operations so far that change the disk.
    pub(super) operations: u64,
    /// The number of the operation in which the machine stops.
    pub(super) stop_at: Option<u64>,
    /// The machine has stopped. All operations fail until the crash is carried out.
    halted: bool,
    dirs: BTreeMap<u64, SimDir>,
    files: BTreeMap<u64, SimFile>,
    /// The number of open handles of each file. A removed file exists until the last one is closed.
    handles: BTreeMap<u64, usize>,
    next_id: u64,
}

impl Machine {
    pub(super) fn new(seed: u64, faults: Faults) -> Machine {
        assert!(faults.sector_bytes.is_power_of_two(), "sectors of {} bytes", faults.sector_bytes);
        Machine {
            rng: Rng::new(seed),
            faults,
            boot: 0,
            locked: false,
            operations: 0,
            stop_at: None,
            halted: false,
            dirs: BTreeMap::from([(ROOT, SimDir::default())]),
            files: BTreeMap::new(),
            handles: BTreeMap::new(),
            next_id: ROOT + 1,
        }
    }

    pub(super) fn check_alive(&self, boot: u64) -> io::Result<()> {
        if self.halted || boot != self.boot {
            Err(io::Error::other("the simulated machine has stopped"))
        } else {
            Ok(())
        }
    }

    /// Fails if too many files are open: see [`Faults::too_many_files`].
    pub(super) fn check_open_files(&mut self) -> io::Result<()> {
        if self.rng.chance(self.faults.too_many_files) { Err(rustix::io::Errno::MFILE.into()) } else { Ok(()) }
    }

    /// Fails if a directory cannot change for lack of space: see [`Faults::full_dirs`].
    pub(super) fn check_space_for_dirs(&mut self) -> io::Result<()> {
        if self.rng.chance(self.faults.full_dirs) { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }

    /// Counts an operation that changes the disk. Returns `Ok(false)` if the machine stops in the middle of the
    /// operation. The caller then carries out the change or not, and returns an error in both cases.
    pub(super) fn begin(&mut self, boot: u64) -> io::Result<bool> {
        self.check_alive(boot)?;
        self.operations += 1;
        self.halted = self.stop_at.is_some_and(|at| self.operations >= at);
        Ok(!self.halted)
    }

    pub(super) fn crash(&mut self, crash: Crash) {
        if crash == Crash::Power {
            for dir in self.dirs.values_mut() {
                for change in std::mem::take(&mut dir.pending) {
                    if self.rng.coin() {
                        apply(&mut dir.durable, &change);
                    }
                }
                dir.live = dir.durable.clone();
            }
            for file in self.files.values_mut() {
                file.lose_power(&self.faults, &mut self.rng);
            }
        }
        for file in self.files.values_mut() {
            if self.rng.chance(self.faults.rot) {
                file.flip_bit(&mut self.rng);
            }
        }
        self.handles.clear();
        let (dirs, files) = self.in_use();
        self.dirs.retain(|id, _| dirs.contains(id));
        self.files.retain(|id, _| files.contains(id));
        self.boot += 1;
        self.locked = false;
        self.halted = false;
        self.stop_at = None;
    }

    pub(super) fn open_handle(&mut self, id: u64) {
        *self.handles.entry(id).or_default() += 1;
    }

    /// Closes a handle of the current run of the process.
    pub(super) fn close_handle(&mut self, id: u64) {
        if let Some(count) = self.handles.get_mut(&id) {
            *count -= 1;
            if *count == 0 {
                self.handles.remove(&id);
            }
        }
    }

    /// The directories and files that a name leads to, and the open files.
    fn in_use(&self) -> (BTreeSet<u64>, BTreeSet<u64>) {
        let mut dirs = BTreeSet::from([ROOT]);
        let mut files = self.handles.keys().copied().collect::<BTreeSet<_>>();
        let mut unvisited = vec![ROOT];
        while let Some(id) = unvisited.pop() {
            let dir = &self.dirs[&id];
            let pending = dir.pending.iter().flatten().filter_map(|(_, entry)| entry.as_ref());
            for entry in dir.live.values().chain(dir.durable.values()).chain(pending) {
                match *entry {
                    Entry::File(id) => {
                        files.insert(id);
                    }
                    Entry::Dir(id) if dirs.insert(id) => unvisited.push(id),
                    Entry::Dir(_) => {}
                }
            }
        }
        (dirs, files)
    }

    /// The id of the directory at a path.
    pub(super) fn dir_of(&self, path: &str) -> io::Result<u64> {
        path.split('/').filter(|part| !part.is_empty()).try_fold(ROOT, |dir, part| {
            match self.dirs[&dir].live.get(part) {
                Some(Entry::Dir(id)) => Ok(*id),
                Some(Entry::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
                None => Err(io::ErrorKind::NotFound.into()),
            }
        })
    }

    /// The id of the directory that contains `path`, and the name in it.
    fn parent_of<'p>(&self, path: &'p str) -> io::Result<(u64, &'p str)> {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        Ok((self.dir_of(parent)?, name))
    }

    fn dir_mut(&mut self, id: u64) -> &mut SimDir {
        self.dirs.get_mut(&id).expect("entries lead to directories that exist")
    }

    fn entry(&self, path: &str) -> io::Result<Entry> {
        let (parent, name) = self.parent_of(path)?;
        self.dirs[&parent].live.get(name).copied().ok_or(io::ErrorKind::NotFound.into())
    }

    fn add(&mut self, path: &str, entry: impl FnOnce(u64) -> Entry) -> io::Result<u64> {
        let (parent, name) = self.parent_of(path)?;
        if self.dirs[&parent].live.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let id = self.next_id;
        self.next_id += 1;
        self.dir_mut(parent).change(vec![(name.to_owned(), Some(entry(id)))]);
        Ok(id)
    }

    pub(super) fn create(&mut self, path: &str) -> io::Result<u64> {
        let id = self.add(path, Entry::File)?;
        self.files.insert(id, SimFile::default());
        Ok(id)
    }

    pub(super) fn create_dir(&mut self, path: &str) -> io::Result<()> {
        let id = self.add(path, Entry::Dir)?;
        self.dirs.insert(id, SimDir::default());
        Ok(())
    }

    pub(super) fn find(&self, path: &str) -> io::Result<u64> {
        match self.entry(path)? {
            Entry::File(id) => Ok(id),
            Entry::Dir(_) => Err(io::ErrorKind::IsADirectory.into()),
        }
    }

    pub(super) fn list(&self, path: &str) -> io::Result<Vec<String>> {
        Ok(self.dirs[&self.dir_of(path)?].live.keys().cloned().collect())
    }

    pub(super) fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        let (parent, old) = self.parent_of(from)?;
        let (other, new) = self.parent_of(to)?;
        assert_eq!(parent, other, "{from} renamed into another directory");
        let entry = self.entry(from)?;
        self.dir_mut(parent).change(vec![(old.to_owned(), None), (new.to_owned(), Some(entry))]);
        Ok(())
    }

    pub(super) fn remove(&mut self, path: &str) -> io::Result<()> {
        self.find(path)?;
        let (parent, name) = self.parent_of(path)?;
        self.dir_mut(parent).change(vec![(name.to_owned(), None)]);
        Ok(())
    }

    pub(super) fn remove_dir(&mut self, path: &str) -> io::Result<()> {
        if !self.list(path)?.is_empty() {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        let (parent, name) = self.parent_of(path)?;
        self.dir_mut(parent).change(vec![(name.to_owned(), None)]);
        Ok(())
    }

    pub(super) fn sync_dir(&mut self, id: u64) {
        let dir = self.dir_mut(id);
        dir.durable = dir.live.clone();
        dir.pending.clear();
        let (_, files) = self.in_use();
        self.files.retain(|id, _| files.contains(id));
    }

    pub(super) fn file(&mut self, id: u64) -> &mut SimFile {
        self.files.get_mut(&id).expect("open files exist until a crash")
    }

    pub(super) fn file_and_rng(&mut self, id: u64) -> (&mut SimFile, &mut Rng, &Faults) {
        let file = self.files.get_mut(&id).expect("open files exist until a crash");
        (file, &mut self.rng, &self.faults)
    }

    /// The number of bytes by which all files together may still grow.
    pub(super) fn free_bytes(&self) -> u64 {
        let named = self.dirs.values().flat_map(|dir| dir.live.values());
        let used = named.map(|entry| if let Entry::File(id) = entry { self.files[id].len() } else { 0 });
        self.faults.capacity_bytes.saturating_sub(used.sum())
    }

    #[cfg(test)]
    pub(super) fn file_count(&self) -> usize {
        self.files.len()
    }

    pub(super) fn paths(&self) -> Vec<String> {
        let mut paths = Vec::new();
        let mut unvisited = vec![(ROOT, String::new())];
        while let Some((id, prefix)) = unvisited.pop() {
            for (name, entry) in &self.dirs[&id].live {
                match entry {
                    Entry::File(_) => paths.push(format!("{prefix}{name}")),
                    Entry::Dir(id) => unvisited.push((*id, format!("{prefix}{name}/"))),
                }
            }
        }
        paths.sort_unstable();
        paths
    }
}
