//! `SimDisk`: a disk that carries out operations in order, with a delay. In a crash, it can lose unfinished operations.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_types::{Frame, LogPosition, Zxid};
use quorate_zab::{Configs, DurableState, History, LogRead, Promise, SnapshotBase, VotingStatus};

#[derive(Clone, Debug)]
pub(crate) enum DiskOp {
    Append(Frame),
    Truncate(Zxid),
    Install(SnapshotBase),
    Promise(Promise),
    Readmit,
}

/// The durable data of a server, and the operations in flight.
#[derive(Clone, Debug)]
pub(crate) struct SimDisk {
    pub(crate) promise: Promise,
    pub(crate) voting_status: VotingStatus,
    pub(crate) may_bootstrap: bool,
    /// The snapshots, oldest first. The oldest was taken where the log begins.
    pub(crate) snapshots: Vec<SnapshotBase>,
    pub(crate) log_start: LogPosition,
    pub(crate) log: Vec<Frame>,
    /// The last record that was known to be committed when the last record was written.
    pub(crate) commit_hint: Zxid,
    pub(crate) in_flight: VecDeque<(u64, DiskOp)>,
}

impl SimDisk {
    /// An empty disk. With `VotingStatus::Voter`, the server was declared part of a new ensemble.
    pub(crate) fn new(voting_status: VotingStatus) -> SimDisk {
        let beginning = SnapshotBase { position: LogPosition::default(), epochs: Vec::new(), configs: Bytes::new() };
        SimDisk {
            promise: Promise::default(),
            voting_status,
            may_bootstrap: voting_status == VotingStatus::Amnesiac,
            snapshots: vec![beginning],
            log_start: LogPosition::default(),
            log: Vec::new(),
            commit_hint: Zxid::ZERO,
            in_flight: VecDeque::new(),
        }
    }

    /// Makes the next operation durable, and returns it with its token. `commit` is the server's last commit.
    pub(crate) fn complete(&mut self, commit: Zxid) -> Option<(u64, DiskOp)> {
        let (token, op) = self.in_flight.pop_front()?;
        self.carry_out(&op, commit);
        Some((token, op))
    }

    fn carry_out(&mut self, op: &DiskOp, commit: Zxid) {
        match op {
            DiskOp::Append(frame) => {
                let last = self.last();
                assert!(frame.continues(last.zxid, last.chain), "{:?} logged after {last:?}", frame.zxid());
                self.log.push(frame.clone());
                self.commit_hint = self.commit_hint.max(commit.min(frame.zxid()));
            }
            DiskOp::Truncate(after) => {
                assert!(*after >= self.newest_snapshot().position.zxid, "truncated to before a snapshot");
                self.log.retain(|frame| frame.zxid() <= *after);
                assert_eq!(self.last().zxid, *after, "truncated to a record that is not in the log");
            }
            DiskOp::Install(base) => {
                self.snapshots = vec![base.clone()];
                self.log_start = base.position;
                self.log.clear();
                self.commit_hint = base.position.zxid;
            }
            DiskOp::Promise(promise) => self.promise = *promise,
            DiskOp::Readmit => self.voting_status = VotingStatus::Voter,
        }
    }

    /// Simulates a crash. Of the operations in flight, only the first `log_ops_kept` on the log, and the first
    /// `meta_ops_kept` on the promise and the voting status, are still completed.
    pub(crate) fn crash(&mut self, log_ops_kept: usize, meta_ops_kept: usize, commit: Zxid) {
        let mut log_ops_left = log_ops_kept;
        let mut meta_ops_left = meta_ops_kept;
        for (_, op) in std::mem::take(&mut self.in_flight) {
            let left = match op {
                DiskOp::Append(_) | DiskOp::Truncate(_) | DiskOp::Install(_) => &mut log_ops_left,
                DiskOp::Promise(_) | DiskOp::Readmit => &mut meta_ops_left,
            };
            if *left > 0 {
                *left -= 1;
                self.carry_out(&op, commit);
            }
        }
    }

    /// The state that a process finds when it starts on this disk.
    pub(crate) fn durable_state(&self) -> DurableState {
        let base = self.newest_snapshot();
        let mut history = History::from_snapshot(base);
        for frame in self.log.iter().filter(|frame| frame.zxid() > base.position.zxid) {
            history.append(frame.clone());
        }
        DurableState {
            promise: self.promise,
            voting_status: self.voting_status,
            may_bootstrap: self.may_bootstrap,
            history,
            commit: self.commit_hint,
            log_start: self.log_start.zxid,
            snapshot: (base.position.zxid > Zxid::ZERO).then_some(base.position),
        }
    }

    /// Reads the records after `after`: at least one, and at most `bytes_max` if there are several.
    pub(crate) fn read(&self, after: Zxid, bytes_max: usize) -> LogRead {
        let Some(chain) = self.chain_at(after) else { return LogRead::NotInLog };
        let mut bytes = 0;
        let fits = |frame: &&Frame| {
            bytes += frame.bytes().len();
            bytes <= bytes_max || bytes == frame.bytes().len()
        };
        let frames = self.log.iter().filter(|frame| frame.zxid() > after).take_while(fits).cloned().collect();
        LogRead::Found { after: LogPosition { zxid: after, chain }, frames }
    }

    /// The chain hash of a record that is in the log.
    pub(crate) fn chain_at(&self, zxid: Zxid) -> Option<u64> {
        if zxid == self.log_start.zxid {
            return Some(self.log_start.chain);
        }
        let found = self.log.binary_search_by_key(&zxid, Frame::zxid).ok()?;
        Some(self.log[found].chain())
    }

    /// Whether the history up to `zxid`, with this chain hash, is durable on this disk, in the log or in a snapshot.
    pub(crate) fn holds(&self, zxid: Zxid, chain: u64) -> bool {
        zxid <= self.log_start.zxid || self.chain_at(zxid) == Some(chain)
    }

    pub(crate) fn last(&self) -> LogPosition {
        self.log.last().map_or(self.log_start, |frame| LogPosition { zxid: frame.zxid(), chain: frame.chain() })
    }

    pub(crate) fn newest_snapshot(&self) -> &SnapshotBase {
        self.snapshots.last().unwrap()
    }

    /// Removes the log up to the newest snapshot, and all older snapshots. Returns the zxid of the snapshot, after
    /// which the log now begins.
    pub(crate) fn purge(&mut self) -> Zxid {
        let base = self.newest_snapshot().clone();
        self.log.retain(|frame| frame.zxid() > base.position.zxid);
        self.log_start = base.position;
        self.snapshots = vec![base];
        self.log_start.zxid
    }

    /// The configurations at the end of the durable log.
    pub(crate) fn configs(&self, founding: &Configs) -> Configs {
        let at_base = History::from_snapshot(self.newest_snapshot()).configs().cloned();
        let base = self.newest_snapshot().position.zxid;
        let later = self.log.iter().filter(|frame| frame.zxid() > base);
        later
            .fold(at_base.unwrap_or_else(|| founding.clone()), |configs, frame| configs.after(frame).unwrap_or(configs))
    }
}
