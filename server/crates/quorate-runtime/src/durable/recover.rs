//! Recovers a replica from the data directory.

use quorate_replica::{Config, RecoveredState, Recovery, UnknownTxn};
use quorate_storage::{
    Completeness, Disk, LogError, MetaError, OpenError, Options, RealDisk, SnapshotError, Snapshots, Storage,
};
use quorate_tree::{SnapshotDecoder, Tree, TxnAges};
use quorate_types::{ClusterId, Epoch, ServerId, Zxid};
use quorate_zab::{Promise, SnapshotBase, VotingStatus};
use thiserror::Error;

use crate::durable::disk_scrubber::DiskScrubber;
use crate::durable::{LogReader, LogWork, SnapshotWork};

/// Bytes of the log that are read at once.
const READ_BYTES: usize = 4 * 1024 * 1024;

pub struct Recovered<D: Disk> {
    pub recovery: Recovery,
    /// State of the log thread.
    pub log: LogWork<D>,
    /// State of the snapshot thread.
    pub snapshots: SnapshotWork<D>,
    pub reader: LogReader<D>,
    /// Content of the data directory.
    pub found: quorate_storage::Recovered,
}

/// The data could not be recovered. No acknowledged record was removed.
#[derive(Debug, Error)]
pub enum RecoverError {
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    UnknownTxn(#[from] UnknownTxn),
    #[error("cannot read the snapshot at zxid {zxid}: {error}")]
    LaterSnapshot { zxid: Zxid, error: quorate_tree::SnapshotError },
    /// The content is invalid, although its checksums match.
    #[error("invalid content of the snapshot at zxid {zxid}: {reason}")]
    State { zxid: Zxid, reason: String },
    /// The meta record is older than the log, because both copies of the newest meta record are damaged.
    #[error(
        "the meta record is older than the log: its accepted epoch is {epoch}, but the log ends at zxid {last}",
        epoch = promised.0
    )]
    Promise {
        /// Accepted epoch in the meta record.
        promised: Epoch,
        /// Last record of the log.
        last: Zxid,
    },
}

impl RecoverError {
    /// Whether the data is damaged or outdated, so that copying the data of other servers would help.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        match self {
            RecoverError::Open(OpenError::Corrupt(_) | OpenError::Meta(MetaError::Damaged))
            | RecoverError::State { .. }
            | RecoverError::Promise { .. } => true,
            RecoverError::Open(_)
            | RecoverError::Log(_)
            | RecoverError::Snapshot(_)
            | RecoverError::UnknownTxn(_)
            | RecoverError::LaterSnapshot { .. } => false,
        }
    }
}

/// [`recover`] for a server. It is not generic, so that its code is compiled with this crate, which is optimized.
pub fn recover_real(
    disk: RealDisk,
    options: &Options,
    config: &dyn Fn(ServerId, ClusterId) -> Config,
    progress: &mut dyn FnMut(Zxid, Zxid),
) -> Result<Recovered<RealDisk>, RecoverError> {
    recover(disk, options, config, progress)
}

/// Opens the storage and replays the log. Calls `progress` repeatedly with the zxid that the replay has reached, and
/// the last zxid of the log.
pub fn recover<D: Disk>(
    disk: D,
    options: &Options,
    config: impl FnOnce(ServerId, ClusterId) -> Config,
    mut progress: impl FnMut(Zxid, Zxid),
) -> Result<Recovered<D>, RecoverError> {
    let (mut storage, mut found) = Storage::open(disk.clone(), options)?;
    let config = config(found.meta.server_id, found.meta.cluster_id);
    let (mut tree, base) = loop {
        let Some((_, header, _)) = found.snapshot.clone() else {
            break (Tree::new(config.hash_seed), RecoveredState::empty().base);
        };
        let base = SnapshotBase { position: header.position, epochs: header.epochs, configs: header.config };
        match load(&storage.snapshots, base.position.zxid, config.hash_seed) {
            Err(RecoverError::State { zxid, reason }) => {
                match storage.skip_snapshot(&mut found, zxid, reason.clone()) {
                    Err(OpenError::Corrupt(_)) => return Err(RecoverError::State { zxid, reason }),
                    skipped => skipped?,
                }
            }
            tree => break (tree?, base),
        }
    };
    let Storage { log, meta, mut snapshots } = storage;
    let ages = snapshots.read_ages().map_err(OpenError::Io)?.and_then(|ages| TxnAges::decode(&ages));
    tree.resume_ages(ages.unwrap_or_default());
    if found.meta.accepted_epoch < found.last.zxid.epoch() {
        return Err(RecoverError::Promise { promised: found.meta.accepted_epoch, last: found.last.zxid });
    }
    let promise = Promise { epoch: found.meta.accepted_epoch, leader: found.meta.accepted_leader };
    let (voting_status, may_bootstrap) = match found.meta.completeness {
        Completeness::Complete => (VotingStatus::Voter, false),
        Completeness::Incomplete => (VotingStatus::Amnesiac, false),
        Completeness::New => (VotingStatus::Amnesiac, true),
    };
    let Config { boot_id, cluster, hash_seed, .. } = config;
    let at_snapshot = base.position.zxid;
    // Records before the snapshot are read, too: they rebuild the history from which watches resume.
    let mut after = log.start_before(at_snapshot, config.history_bytes as u64).zxid;
    let log_start = log.start().zxid;
    let commit = found.commit;
    let copied_from = found.meta.copied_from;
    let state = RecoveredState { promise, voting_status, may_bootstrap, base, commit, log_start, copied_from };
    let mut recovery = Recovery::new(config, state, tree);
    // The zxid is zero if no digest is known.
    let mut hinted = Some(found.digest).filter(|(zxid, _)| *zxid != Zxid::ZERO);
    loop {
        let frames = log.read(after, READ_BYTES)?;
        let Some(last) = frames.last() else { break };
        after = last.zxid();
        for frame in frames {
            recovery.push(frame)?;
            if let Some((zxid, digest)) = hinted.take_if(|(zxid, _)| *zxid == recovery.tree().applied())
                && recovery.tree().digest() != digest
            {
                // The hint came from memory, whereas the snapshot and the records have checksums.
                tracing::warn!(%zxid, "the last run had another state than its files, which count. Check the memory");
            }
        }
        progress(after, found.last.zxid);
    }
    let mut log = LogWork::new(log, meta, boot_id);
    log.archives = options.archives;
    let reader = LogReader::new(disk.clone(), &log, hash_seed);
    let mut scrubber = DiskScrubber::new(disk, &log);
    scrubber.condemn_skipped(&found, &mut snapshots);
    Ok(Recovered {
        recovery,
        log,
        snapshots: SnapshotWork::new(snapshots, scrubber, cluster, hash_seed),
        reader,
        found,
    })
}

fn load<D: Disk>(snapshots: &Snapshots<D>, zxid: Zxid, hash_seed: u64) -> Result<Tree, RecoverError> {
    let mut reader = snapshots.read(zxid)?;
    let mut decoder = SnapshotDecoder::new(hash_seed);
    let invalid = |error: quorate_tree::SnapshotError| match error.is_of_later_release() {
        true => RecoverError::LaterSnapshot { zxid, error },
        false => RecoverError::State { zxid, reason: error.to_string() },
    };
    while let Some(chunk) = reader.next_chunk()? {
        decoder.push(&chunk).map_err(invalid)?;
    }
    decoder.finish().map_err(invalid)
}

#[cfg(test)]
mod tests {
    use quorate_storage::sim::Faults;
    use quorate_storage::{Salt, SimDisk};
    use quorate_types::{Frame, FrameKind, LogHints};

    use super::*;

    #[test]
    fn rejects_log_newer_than_accepted_epoch() {
        let disk = SimDisk::new(1, Faults::default());
        Storage::initialize(disk.clone(), ClusterId(1), ServerId(1), Completeness::Complete, Salt(1)).unwrap();
        let (mut storage, _) = Storage::open(disk.clone(), &Options::default()).unwrap();
        let marker = Frame::encode(FrameKind::Marker, Zxid::new(Epoch(1), 0), 0, b"");
        storage.log.append(&[marker], &LogHints::default()).unwrap();
        drop(storage);
        let config = |server, cluster| Config::new(server, cluster, 1);
        match recover(disk, &Options::default(), config, |_, _| {}).map(|recovered| recovered.found) {
            Err(RecoverError::Promise { promised: Epoch(0), last }) => assert_eq!(last, Zxid::new(Epoch(1), 0)),
            other => panic!("{other:?}"),
        }
    }
}
