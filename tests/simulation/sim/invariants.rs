//! The invariants, in one file for each group. A failure message starts with the name of its invariant.
//!
//! | invariant | checked by |
//! | --- | --- |
//! | LeaderUnique, EpochMonotone, PromiseTruth, ConfigSafety | `history`, at every turn and restart |
//! | LogContinuity, LogMatching, PrefixConsistency, SnapshotTruth, Digest | `history`, at every turn and restart |
//! | AckTruth, CommitTruth, AppliedBound, NoCommittedTruncation | `history`, at every turn and restart |
//! | SessionTable, SessionTruth, Ephemerals, NoEarlyExpiry | `sessions` |
//! | SessionPromise, OneHolder, NotApplied | `promises`, by what the contenders for a lock are told |
//! | ReadYourWrites, MonotonicReads | `reads`, against every value that a znode had |
//! | Timeliness | `timeliness`, at every reply to an anonymous reader |
//! | SessionFifo | `order`, `pipelines`, and the clients themselves |
//! | OneReply | `replies`, at every reply |
//! | SessionFence | the clients themselves, when their session moves; `races` |
//! | ClientZxid, SyncFresh, RealTime | the clients themselves, at every reply |
//! | LifetimeTruth, TxnTimes | `lifetimes`; `quiescence` checks that znodes are deleted after their lifetime |
//! | WatchOrder, WatchAccess | `watching` |
//! | PastTree | `past_trees`, at the end |
//! | ErrorTruth | the clients themselves and `shared_znodes`, at every reply |
//! | AckedWrites | `writes`, at the end |
//! | Linearizable | `shared_znodes`, by a checker that ignores zxids; it also checks errors |
//! | RestoreTruth | `restores`, at every committed step and every response; the restored state at the end |
//! | AdminTruth | `administration`, at every response to the administrator |
//! | BoundedMemory | `peer_traffic`, at every message |
//! | BoundedWork | `world`, at every event |
//! | NoCorruption | `driver`, `faults`: no crash is reported as corruption, and no corruption as another error |
//! | Liveness, Stability, QuotaTruth | `quiescence` |
//! | Progress, NoElection | `progress` |
//! | TenantUsage | `tenants`, before the last sessions end and at the end |
//! | Divergence | `driver`: only a server with a flipped bit or a foreign disk halts, and only for that reason |
//! | AlarmTruth | `alarms`, at every turn and at the end; `driver`, at every check of a file |
//! | Repair | `flips`, `bad_servers`: a wrong state is replaced in bounded time, and only if that can help |
//! | ForeignApart | `foreign_disks`, at every turn of a server with a foreign disk |
//! | NoRollback, MajorityStays | `recoveries` |
//! | Deterministic | `sim`: two runs of a seed are equal |
//! | NoPanic | assertions in the servers, which end the run |
//!
//! `history` records what the production storage has written. Agreement, TotalOrder, Integrity, LocalPrimaryOrder,
//! GlobalPrimaryOrder and CommittedNeverLost follow from LogMatching, and from the fact that every committed record was
//! durable on a quorum.
//!
//! LeaderCompleteness and ProcessConsistency need the internal state of agreement. The random tests of `quorate-zab`
//! check them.

pub(crate) mod administration;
pub(crate) mod alarms;
pub(crate) mod history;
pub(crate) mod lifetimes;
pub(crate) mod order;
pub(crate) mod past_trees;
pub(crate) mod promises;
pub(crate) mod reads;
pub(crate) mod replies;
pub(crate) mod restores;
pub(crate) mod sessions;
pub(crate) mod shared_znodes;
pub(crate) mod tenants;
pub(crate) mod timeliness;
pub(crate) mod watching;
pub(crate) mod writes;

use quorate_replica::DiskOp;
use quorate_types::{FrameKind, Members, Status, Txn, TxnBody, Zxid};

use self::administration::Administration;
use self::history::EnsembleHistory;
use self::lifetimes::Lifetimes;
use self::order::CommitOrder;
use self::promises::Promises;
use self::reads::Reads;
use self::replies::Replies;
use self::restores::Restores;
use self::sessions::Sessions;
use self::shared_znodes::SharedZnodes;
use self::timeliness::Timeliness;
use self::writes::Writes;
use super::server::Id;

/// The state of all invariant checks.
pub(crate) struct Checker {
    pub(crate) history: EnsembleHistory,
    pub(crate) sessions: Sessions,
    pub(crate) promises: Promises,
    pub(crate) reads: Reads,
    pub(crate) timeliness: Timeliness,
    pub(crate) order: CommitOrder,
    pub(crate) replies: Replies,
    pub(crate) writes: Writes,
    pub(crate) shared_znodes: SharedZnodes,
    pub(crate) restores: Restores,
    pub(crate) administration: Administration,
    pub(crate) lifetimes: Lifetimes,
    /// Whether the content of txns is checked, which is possible only for those of the usual clients.
    pub(crate) checks_txns: bool,
    /// Ends when the servers go on with another incarnation. The usual clients then find no server, and `recoveries`
    /// checks the writes of its own.
    pub(crate) knows_history: bool,
}

impl Checker {
    pub(crate) fn new(founding: Members, servers: usize, staleness_ms: u64, drift: u64) -> Checker {
        Checker {
            history: EnsembleHistory::new(founding, servers),
            sessions: Sessions::new(servers),
            promises: Promises::new(drift),
            reads: Reads::default(),
            timeliness: Timeliness::new(staleness_ms),
            order: CommitOrder::default(),
            replies: Replies::default(),
            writes: Writes::default(),
            shared_znodes: SharedZnodes::default(),
            restores: Restores::default(),
            administration: Administration::default(),
            lifetimes: Lifetimes::new(drift),
            checks_txns: true,
            knows_history: true,
        }
    }

    /// A server has finished a turn, which submitted these disk operations.
    pub(crate) fn on_turn(&mut self, id: Id, status: &Status, disk: &[DiskOp], now_us: u64) {
        self.history.on_turn(id, status);
        // Records that a turn has applied before it truncated or replaced the log are checked before that operation.
        // The turn may also have applied records that it logged after a truncation.
        let removes = |op: &DiskOp| matches!(op, DiskOp::Truncate { .. } | DiskOp::Install { .. });
        let (before, after) = disk.split_at(disk.iter().position(removes).unwrap_or(disk.len()));
        before.iter().for_each(|op| self.on_submit(id, op, now_us));
        let applied_before = match after.first() {
            Some(DiskOp::Truncate { after, .. }) => status.applied.min(*after),
            _ => status.applied,
        };
        self.on_applied(id, applied_before, now_us);
        after.iter().for_each(|op| self.on_submit(id, op, now_us));
        if applied_before < status.applied {
            self.on_applied(id, status.applied, now_us);
        }
    }

    /// A server has applied its log up to `applied`.
    fn on_applied(&mut self, id: Id, applied: Zxid, now_us: u64) {
        for frame in self.history.on_applied(id, applied) {
            self.timeliness.on_commit(frame.zxid(), now_us);
            match frame.kind() {
                FrameKind::Txn if self.checks_txns => {
                    let txn = Txn::decode(frame.payload()).expect("an applied record can be decoded");
                    self.on_commit(frame.zxid(), &txn, now_us);
                }
                FrameKind::Marker => self.restores.drop_partial(),
                FrameKind::Txn | FrameKind::Reconfig | FrameKind::ConfigFinal => {}
            }
        }
    }

    fn on_commit(&mut self, zxid: Zxid, txn: &Txn, now_us: u64) {
        self.lifetimes.on_commit(txn, now_us);
        self.sessions.on_commit(zxid, txn);
        self.order.on_commit(txn.route);
        if let TxnBody::CloseSession { id, .. } = txn.body {
            self.promises.on_session_ended(id, now_us);
        }
        if let TxnBody::Restore(step) = &txn.body {
            if let Some(backup) = self.restores.on_commit(zxid, txn.route, step) {
                self.sessions.on_restore(zxid);
                self.reads.on_restore(zxid, &backup);
                self.lifetimes.on_restore(now_us);
            }
            return;
        }
        let changes = txn.changes(zxid).expect("simulated sessions own few ephemerals");
        for change in changes {
            self.promises.on_commit(&change);
            self.reads.on_commit(change);
        }
    }

    fn on_submit(&mut self, id: Id, op: &DiskOp, now_us: u64) {
        let is_new = self.history.on_submit(id, op);
        if let DiskOp::Append { frame, .. } = op
            && is_new
            && self.checks_txns
            && frame.kind() == FrameKind::Txn
        {
            let txn = Txn::decode(frame.payload()).expect("the server has encoded it in this turn");
            self.lifetimes.on_propose(&txn, now_us);
        }
    }
}
