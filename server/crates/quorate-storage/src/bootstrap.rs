//! `Bootstrap`: makes the directory of a server that starts with a given state, from an empty directory or from one
//! whose data the state replaces.
//!
//! The state is written first, as a snapshot, then the log that continues it, and the meta record last. Until the meta
//! record names the new generation, an empty directory stays empty, and another one keeps its data.

use quorate_types::{ClusterId, Epoch, ServerId};

use crate::error::IoError;
use crate::layout::DataDir;
use crate::log::Log;
use crate::meta::{Completeness, Meta, MetaFile};
use crate::snapshot::{self, FileSource, SnapshotError, SnapshotHeader, SnapshotInfo, SnapshotWriter};
use crate::storage::{InitializeError, first_meta, greatest_generation, lock, log_identity, prepare, release_reserves};
use crate::{Disk, Salt, damaged, meta};

/// A locked data directory with data, damaged or not, for another server or another state.
pub struct Replacement<D: Disk> {
    dir: DataDir<D>,
}

impl<D: Disk> Replacement<D> {
    /// Locks the directory, and changes nothing yet.
    ///
    /// # Errors
    /// See [`InitializeError`].
    pub fn lock(disk: D) -> Result<Replacement<D>, InitializeError> {
        Ok(Replacement { dir: lock(disk)?.ok_or(InitializeError::Locked)? })
    }

    /// Prepares the directory for a server that counts in quorums from its first start. [`Bootstrap::finish`] sets the
    /// old data aside, with its meta record, in the directory [`crate::layout::replaced_dir`].
    ///
    /// # Errors
    /// The directory keeps its data.
    pub fn begin(self, cluster_id: ClusterId, server_id: ServerId, salt: Salt) -> Result<Bootstrap<D>, IoError> {
        let Replacement { dir } = self;
        let current = meta::read_unlocked(&dir).ok().map(|meta| meta.generation);
        if let Some(current) = current.filter(|current| dir.generations().is_ok_and(|all| all.contains(current))) {
            damaged::set_aside_if_marked(&dir, current)?;
        }
        for generation in dir.generations()? {
            // An interrupted attempt.
            if Some(generation) != current && damaged::is_marked(&dir, generation)? {
                dir.remove_generation(generation)?;
            }
        }
        release_reserves(&dir)?;
        let generations = dir.generations()?;
        let replaced = current.filter(|current| generations.contains(current)).or(generations.into_iter().max());
        let generation = greatest_generation(&dir)? + 1;
        dir.create_generation(generation)?;
        damaged::mark_replacement(&dir, generation)?;
        let meta = first_meta(cluster_id, server_id, salt, Completeness::Complete, generation);
        Ok(Bootstrap { dir, meta, replaced })
    }
}

/// A locked data directory that gets its new state with [`Bootstrap::finish`].
pub struct Bootstrap<D: Disk> {
    dir: DataDir<D>,
    meta: Meta,
    /// The generation with the data to replace.
    replaced: Option<u64>,
}

impl<D: Disk> Bootstrap<D> {
    /// Prepares an empty directory for a server that counts in quorums from its first start. `salt` has to be random:
    /// see [`Salt`].
    ///
    /// # Errors
    /// See [`InitializeError`].
    pub fn new(
        disk: D,
        cluster_id: ClusterId,
        server_id: ServerId,
        salt: Salt,
    ) -> Result<Bootstrap<D>, InitializeError> {
        let (dir, generation) = prepare(disk)?;
        let meta = first_meta(cluster_id, server_id, salt, Completeness::Complete, generation);
        Ok(Bootstrap { dir, meta, replaced: None })
    }

    /// Begins to write the state.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    ///
    /// # Panics
    /// If `header` names another ensemble.
    pub fn begin_snapshot(&self, header: &SnapshotHeader) -> Result<SnapshotWriter<D>, SnapshotError> {
        assert_eq!(header.cluster_id, self.meta.cluster_id, "snapshot of another ensemble");
        SnapshotWriter::create(&self.dir, self.meta.generation, header, snapshot::FLUSH_BYTES, FileSource::New)
    }

    /// Completes the directory after the state is written. The history continues after this state, in epochs after
    /// `promised`, which becomes the accepted epoch.
    ///
    /// # Errors
    /// A directory that was empty is unusable, and has to be removed. Another one has its old or its new state, and may
    /// be replaced again.
    ///
    /// # Panics
    /// If `promised` is less than the epoch of the state.
    pub fn finish(self, state: &SnapshotInfo, promised: Epoch) -> Result<(), IoError> {
        let Bootstrap { dir, meta, replaced } = self;
        assert!(promised >= state.position.zxid.epoch(), "{promised:?} is before the epoch of {state:?}");
        Log::create(&dir, log_identity(&meta), state.position)?;
        if let Some(replaced) = replaced {
            damaged::keep_meta(&dir, replaced)?;
        }
        let generation = meta.generation;
        MetaFile::create(&dir, Meta { accepted_epoch: promised, ..meta })?;
        damaged::set_aside_if_marked(&dir, generation)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use quorate_types::{Frame, FrameKind, LogHints, LogPosition, Zxid};

    use super::*;
    use crate::sim::{Crash, Faults, SimDisk};
    use crate::{OpenError, Options, SnapshotFooter, Storage};

    const CLUSTER: ClusterId = ClusterId(3);
    const SERVER: ServerId = ServerId(2);
    const STATE: LogPosition = LogPosition { zxid: Zxid::new(Epoch(5), 80), chain: 77 };
    const FOOTER: SnapshotFooter = SnapshotFooter { digest: 9, counts: [1, 0, 0, 0] };

    #[derive(Debug)]
    struct Failed;

    fn run_bootstrap(disk: &SimDisk) -> Result<(), Failed> {
        write_state(Bootstrap::new(disk.clone(), CLUSTER, SERVER, Salt(1)).map_err(|_| Failed)?)
    }

    fn run_replacement(disk: &SimDisk) -> Result<(), Failed> {
        let locked = Replacement::lock(disk.clone()).map_err(|_| Failed)?;
        write_state(locked.begin(CLUSTER, SERVER, Salt(1)).map_err(|_| Failed)?)
    }

    fn write_state(bootstrap: Bootstrap<SimDisk>) -> Result<(), Failed> {
        let epochs = vec![(STATE.zxid.epoch(), STATE.zxid.counter())];
        let header = SnapshotHeader { cluster_id: CLUSTER, position: STATE, epochs, config: Bytes::new() };
        let mut writer = bootstrap.begin_snapshot(&header).map_err(|_| Failed)?;
        writer.write_chunk(&Bytes::from_static(b"content")).map_err(|_| Failed)?;
        let info = writer.finish(&FOOTER, || true).map_err(|_| Failed)?.ok_or(Failed)?;
        bootstrap.finish(&info, Epoch(6)).map_err(|_| Failed)
    }

    fn assert_has_state(disk: &SimDisk) {
        let (mut storage, recovered) = Storage::open(disk.clone(), &Options::default()).unwrap();
        assert_eq!((recovered.start, recovered.last, recovered.commit), (STATE, STATE, STATE.zxid));
        assert_eq!((recovered.meta.accepted_epoch, recovered.meta.completeness), (Epoch(6), Completeness::Complete));
        assert_eq!(recovered.epochs, [(Epoch(5), 80)]);
        assert_eq!(recovered.snapshot.map(|(info, _, footer)| (info.position, footer)), Some((STATE, FOOTER)));
        let marker = Frame::encode(FrameKind::Marker, Zxid::new(Epoch(7), 0), STATE.chain, b"");
        storage.log.append(&[marker], &LogHints::default()).unwrap();
    }

    #[test]
    fn server_continues_from_initial_state() {
        let disk = SimDisk::new(1, Faults::default());
        run_bootstrap(&disk).unwrap();
        assert!(run_bootstrap(&disk).is_err(), "a directory with data was overwritten");
        let disk = disk.crash(Crash::Power);
        assert_has_state(&disk);
        let (_, recovered) = Storage::open(disk.crash(Crash::Power), &Options::default()).unwrap();
        assert_eq!(recovered.last.zxid, Zxid::new(Epoch(7), 0));
    }

    #[test]
    fn crash_leaves_complete_or_uninitialized_directory() {
        let mut second_attempts = 0;
        for stop_at in 1..40 {
            for attempt in 0..8 {
                let disk = SimDisk::new(stop_at * 8 + attempt, Faults::default());
                disk.stop_at(stop_at);
                let result = run_bootstrap(&disk);
                let disk = disk.crash(if attempt == 0 { Crash::Process } else { Crash::Power });
                match Storage::open(disk.clone(), &Options::default()).map(drop) {
                    Ok(()) => assert_has_state(&disk),
                    Err(OpenError::Meta(crate::MetaError::Missing)) => {
                        assert!(result.is_err(), "a completed bootstrap is lost");
                        // A new attempt removes an incomplete snapshot, but never overwrites a complete one.
                        if !disk.paths().iter().any(|path| path.ends_with(".qsnap")) {
                            second_attempts += 1;
                            run_bootstrap(&disk).unwrap();
                            assert_has_state(&disk);
                        }
                    }
                    Err(error) => panic!("stopped at {stop_at}, attempt {attempt}: {error}"),
                }
            }
        }
        assert!(second_attempts > 50, "only {second_attempts} second attempts");
    }

    /// A server with one record.
    fn with_data(seed: u64) -> SimDisk {
        let disk = SimDisk::new(seed, Faults::default());
        Storage::initialize(disk.clone(), ClusterId(7), ServerId(1), Completeness::Complete, Salt(5)).unwrap();
        let (mut storage, _) = Storage::open(disk.clone(), &Options::default()).unwrap();
        let marker = Frame::encode(FrameKind::Marker, Zxid::new(Epoch(1), 0), 0, b"");
        storage.log.append(&[marker], &LogHints::default()).unwrap();
        drop(storage);
        disk.crash(Crash::Process)
    }

    #[test]
    fn interrupted_replacement_leaves_the_old_or_the_new_data() {
        let mut outcomes = [0, 0];
        for stop_at in 1..60 {
            for attempt in 0..4 {
                let disk = with_data(stop_at * 4 + attempt);
                disk.stop_at(disk.operations() + stop_at);
                let result = run_replacement(&disk);
                let disk = disk.crash(if attempt == 0 { Crash::Process } else { Crash::Power });
                // A start may come before the next attempt, or not.
                let checked = if attempt % 2 == 0 { disk.clone() } else { disk.fork() };
                let (_, found) = Storage::open(checked, &Options::default()).unwrap();
                let is_new = found.meta.cluster_id == CLUSTER;
                assert!(is_new || result.is_err(), "a completed replacement is lost");
                assert_eq!(found.last.zxid, if is_new { STATE.zxid } else { Zxid::new(Epoch(1), 0) });
                outcomes[usize::from(is_new)] += 1;
                if !is_new {
                    run_replacement(&disk).unwrap();
                }
                let (_, found) = Storage::open(disk.clone(), &Options::default()).unwrap();
                assert_eq!((found.meta.cluster_id, found.last), (CLUSTER, STATE));
                let kept = disk.paths().into_iter().filter(|path| path.starts_with("before-recovery-"));
                let kept: Vec<String> = kept.map(|path| path.rsplit('/').next().unwrap().to_owned()).collect();
                let has = |name: &str| kept.iter().any(|kept| kept.starts_with(name));
                assert!(has("meta") && has("log-"), "stopped at {stop_at}, attempt {attempt}: {kept:?}");
            }
        }
        assert!(outcomes.iter().all(|count| *count > 10), "{outcomes:?}");
    }
}
