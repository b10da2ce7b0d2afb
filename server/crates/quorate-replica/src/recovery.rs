//! `Recovery`: builds a replica from a snapshot and the log after it.

use alloc::vec::Vec;
use bytes::Bytes;
use core::hash::BuildHasher;
use foldhash::fast::FixedState;
use quorate_tree::Tree;
use quorate_types::{Frame, FrameKind, IncarnationId, LogPosition, Now, ServerId, TimelineId, Zxid};
use quorate_zab::{Configs, DurableState, Promise, SnapshotBase, VotingStatus, Zab};

use crate::config::Config;
use crate::history::{ChangeHistory, PastState, TxnChanges};
use crate::replica::Replica;
use crate::watch::{WatchConfig, Watches};
use crate::writes::{UnknownTxn, decode};

/// The durable state of a server besides its log records.
#[derive(Clone, Debug)]
pub struct RecoveredState {
    pub promise: Promise,
    pub voting_status: VotingStatus,
    /// See [`DurableState::may_bootstrap`].
    pub may_bootstrap: bool,
    /// The base of the newest snapshot; the position before the first record if there is no snapshot.
    pub base: SnapshotBase,
    /// The last zxid that is known to be committed.
    pub commit: Zxid,
    /// The zxid before the first record in the log.
    pub log_start: Zxid,
    /// See [`crate::DiskOp::CopiedFrom`].
    pub copied_from: Option<ServerId>,
}

impl RecoveredState {
    /// The state of an empty disk.
    #[must_use]
    pub fn empty() -> RecoveredState {
        RecoveredState {
            promise: Promise::default(),
            voting_status: VotingStatus::Voter,
            may_bootstrap: false,
            base: SnapshotBase { position: LogPosition::default(), epochs: Vec::new(), configs: Bytes::new() },
            commit: Zxid::ZERO,
            log_start: Zxid::ZERO,
            copied_from: None,
        }
    }
}

/// A replica that is being recovered. The caller pushes all records of the log, in order. Records up to the snapshot's
/// zxid are not applied again: they only rebuild the watch history.
#[derive(Debug)]
pub struct Recovery {
    config: Config,
    state: RecoveredState,
    tree: Tree,
    log: quorate_zab::History,
    watch_history: ChangeHistory,
    /// The timelines that restores among the replayed txns have ended.
    ended_timelines: Vec<TimelineId>,
    last_pushed: Option<Zxid>,
    /// Number of pushed records after the snapshot.
    replayed_records: u64,
    /// Bytes of those records.
    replayed_bytes: u64,
}

impl Recovery {
    /// Begins with `tree`, the state of the snapshot.
    #[must_use]
    pub fn new(config: Config, state: RecoveredState, tree: Tree) -> Recovery {
        let base = state.base.position.zxid;
        assert_eq!(tree.applied(), base, "the recovered tree and the snapshot have different zxids");
        Recovery {
            watch_history: empty_history(base, &tree, &config),
            log: quorate_zab::History::from_snapshot(&state.base),
            state: RecoveredState { commit: state.commit.max(base), ..state },
            config,
            tree,
            ended_timelines: Vec::new(),
            last_pushed: None,
            replayed_records: 0,
            replayed_bytes: 0,
        }
    }

    /// Adds the next record of the log.
    ///
    /// # Errors
    /// [`UnknownTxn`] if a later release has written a txn. The recovery cannot continue.
    ///
    /// # Panics
    /// If the record does not follow the previous one. The storage has already checked that it does.
    pub fn push(&mut self, frame: Frame) -> Result<(), UnknownTxn> {
        let zxid = frame.zxid();
        if let Some(last) = self.last_pushed {
            assert!(zxid.follows(last), "the record {zxid:?} does not follow the previous one, {last:?}");
        }
        let is_first = self.last_pushed.replace(zxid).is_none();
        if zxid <= self.state.base.position.zxid {
            return self.rebuild_watch_history(&frame, is_first);
        }
        self.replayed_records += 1;
        self.replayed_bytes += frame.bytes().len() as u64;
        self.log.append(frame);
        while let Some(frame) = self.log.deliver(self.state.commit) {
            self.apply(&frame)?;
        }
        Ok(())
    }

    /// Adds the changes of a record that the snapshot contains to the watch history.
    fn rebuild_watch_history(&mut self, frame: &Frame, is_first: bool) -> Result<(), UnknownTxn> {
        if is_first {
            // The log does not contain earlier changes.
            self.watch_history = empty_history(Zxid(frame.zxid().0 - 1), &self.tree, &self.config);
        }
        match frame.kind() {
            FrameKind::Txn => {
                let txn = decode(frame.zxid(), frame.payload())?;
                self.watch_history.add_protections(frame.zxid(), &txn);
                self.watch_history.add_unknown_acl_changes(frame.zxid(), &txn);
                match txn.changes(frame.zxid()) {
                    Some(changes) => {
                        let changes = TxnChanges::new(frame.zxid(), txn.time_ms, changes);
                        let author = txn.author.as_ref();
                        self.watch_history.push_logged(TxnChanges { author, ..changes }, &self.tree);
                    }
                    // The record does not list its changes, so no watch can resume from before it.
                    None => self.watch_history.push_gap(frame.zxid(), txn.time_ms),
                }
            }
            FrameKind::Marker | FrameKind::Reconfig | FrameKind::ConfigFinal => {
                self.watch_history.push(TxnChanges::new(frame.zxid(), 0, Vec::new()));
            }
        }
        Ok(())
    }

    fn apply(&mut self, frame: &Frame) -> Result<(), UnknownTxn> {
        let zxid = frame.zxid();
        match frame.kind() {
            FrameKind::Txn => {
                let txn = decode(zxid, frame.payload())?;
                if txn.replaces_state() {
                    self.ended_timelines.extend(self.tree.timeline().map(|timeline| timeline.id));
                }
                self.watch_history.add_tenant_restore(zxid, &txn, &self.tree);
                let changes = self.tree.apply(zxid, &txn);
                self.watch_history.add_protections(zxid, &txn);
                match txn.replaces_state() {
                    true => self.watch_history.push_gap(zxid, txn.time_ms),
                    false => self.watch_history.push(TxnChanges::applied(&self.tree, txn.author.as_ref(), changes)),
                }
            }
            FrameKind::Marker | FrameKind::Reconfig | FrameKind::ConfigFinal => {
                self.tree.advance(zxid);
                self.watch_history.push(TxnChanges::new(zxid, 0, Vec::new()));
            }
        }
        Ok(())
    }

    /// The state after all committed records so far.
    #[must_use]
    pub fn tree(&self) -> &Tree {
        &self.tree
    }

    /// The configurations at the end of the log. If the log has none, [`Config::founding`] applies.
    #[must_use]
    pub fn configs(&self) -> Option<&Configs> {
        self.log.configs()
    }

    /// Starts the replica after all records were pushed.
    #[must_use]
    pub fn finish(self, now: Now) -> Replica {
        let RecoveredState { promise, voting_status, may_bootstrap, base, commit, log_start, copied_from } = self.state;
        let me = self.config.server;
        let founding = self.config.founding.clone();
        let is_quorum = match self.log.configs() {
            Some(configs) => configs.is_quorum(|server| server == me),
            None => founding.servers.len() == 1,
        };
        // A server that is a quorum by itself has committed everything in its log, and no client may read an earlier
        // state.
        let commit = if is_quorum { self.log.last() } else { commit };
        let zab_config = quorate_zab::Config {
            incarnation_id: IncarnationId(FixedState::default().hash_one((self.config.hash_seed, self.config.boot_id))),
            counter_soft_max: self.config.counter_soft_max,
            timing: self.config.timing,
            limits: self.config.agreement_limits,
            ..quorate_zab::Config::new(me, founding)
        };
        let snapshot_zxid = base.position.zxid;
        let snapshot = (snapshot_zxid != Zxid::ZERO).then_some(base.position);
        let durable_state =
            DurableState { promise, voting_status, may_bootstrap, history: self.log, commit, log_start, snapshot };
        let mut zab = Zab::new(zab_config, durable_state);
        let present_timeline = self.tree.timeline().map(|timeline| timeline.id);
        for timeline in self.ended_timelines.into_iter().chain(present_timeline) {
            zab.note_timeline(timeline);
        }
        let watches = Watches::new(
            self.watch_history,
            WatchConfig {
                hash_seed: self.config.hash_seed,
                read_timeout_ms: self.config.read_timeout_ms,
                ..WatchConfig::default()
            },
        );
        let mut replica = Replica::new(self.config, zab, self.tree, snapshot_zxid, watches);
        if let Some(source) = copied_from {
            // The copy may be older than this snapshot, but a later zxid only makes others trust it less.
            replica.scrubber.on_snapshot_fetched(source, snapshot_zxid);
        }
        replica.start(self.replayed_records, self.replayed_bytes, now);
        replica
    }
}

/// A history that begins after `start`, and cannot be rolled back beyond the state of the `snapshot`.
fn empty_history(start: Zxid, snapshot: &Tree, config: &Config) -> ChangeHistory {
    let mut history = ChangeHistory::new(start, config.history_bytes);
    history.limit_rollbacks_to(PastState { zxid: snapshot.applied(), time_ms: snapshot.last_time_ms() });
    history
}
