//! LogContinuity, LogMatching, LeaderUnique, EpochMonotone, PromiseTruth, PrefixConsistency, CommitTruth, AckTruth,
//! NoCommittedTruncation, AppliedBound, SnapshotTruth, ConfigSafety, Digest: all servers have one history. Committed
//! records are durable on a quorum of every active configuration, and no server truncates them. The state at a zxid is
//! always the same on every server.

use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use quorate_replica::DiskOp;
use quorate_storage::Completeness;
use quorate_types::{Change, Epoch, Frame, FrameKind, Members, ServerId, Status, Txn, TxnBody, TxnOp, Zxid};
use quorate_zab::{Configs, Lineage, Message, Promise};

use super::past_trees::PastTrees;
use super::restores::Restores;
use super::watching::is_readable;
use crate::sim::server::Id;

/// A record that a server has logged.
struct Record {
    frame: Frame,
    prev: Zxid,
    /// Servers on whose disks the record was durable while their data were complete, as a bit mask.
    held_by: u32,
    /// The active configurations after this record.
    configs: Rc<Configs>,
}

impl Record {
    fn is_held_by_quorum_of(&self, configs: &Configs) -> bool {
        configs.is_quorum(|server| self.held_by & (1 << Id::of(server).0) != 0)
    }
}

/// The log of one server, according to its disk operations and their results.
#[derive(Default)]
struct ServerCopy {
    /// All records since the beginning of the history, durable or not.
    log: Vec<Zxid>,
    /// The last durable record.
    durable: Zxid,
    /// Number of records in `log` that the server has applied.
    applied: usize,
    /// The last record that the server has acknowledged as durable to other servers.
    acked: Zxid,
    promised: Epoch,
    /// The newest snapshot since the start of the process.
    snapshot: Zxid,
}

/// The common history of the ensemble, and each server's copy of it.
pub(crate) struct EnsembleHistory {
    founding: Rc<Configs>,
    /// The configuration after each record that ended a reconfiguration, by its version.
    final_configs: BTreeMap<Zxid, Rc<Configs>>,
    records: HashMap<Zxid, Record>,
    /// All applied records, in order.
    committed: Vec<Zxid>,
    leaders: BTreeMap<Epoch, ServerId>,
    /// The leader to which each server has promised each epoch; only promises with `is_counted` in their `AckEpoch`.
    /// Reset when the server loses its disk.
    promised_to: BTreeMap<(Id, Epoch), ServerId>,
    copies: Vec<ServerCopy>,
    /// The greatest zxid that any client has received.
    acknowledged: Zxid,
    /// Digest of each state that any server has had.
    digests: BTreeMap<Zxid, u128>,
}

impl EnsembleHistory {
    pub(crate) fn new(founding: Members, servers: usize) -> EnsembleHistory {
        EnsembleHistory {
            founding: Rc::new(Configs::of(founding)),
            final_configs: BTreeMap::new(),
            records: HashMap::new(),
            committed: Vec::new(),
            leaders: BTreeMap::new(),
            promised_to: BTreeMap::new(),
            copies: (0..servers).map(|_| ServerCopy::default()).collect(),
            acknowledged: Zxid::ZERO,
            digests: BTreeMap::new(),
        }
    }

    /// A replica has submitted an operation to its log thread. Returns whether the operation appends a record that no
    /// server has logged before.
    pub(crate) fn on_submit(&mut self, id: Id, op: &DiskOp) -> bool {
        match op {
            DiskOp::Append { frame, .. } => return self.on_append(id, frame),
            DiskOp::Truncate { after, .. } => {
                self.truncate(id, *after);
                let copy = &mut self.copies[id.0];
                copy.acked = copy.acked.min(*after);
            }
            DiskOp::Install { base, .. } => {
                let index = self.committed.binary_search(&base.zxid);
                let index = index
                    .unwrap_or_else(|_| panic!("PrefixConsistency: {id:?} installs {base:?}, which was never applied"));
                assert_eq!(
                    self.records[&base.zxid].frame.chain(),
                    base.chain,
                    "PrefixConsistency: chain hash of the snapshot that {id:?} installs"
                );
                self.truncate(id, base.zxid);
                let copy = &mut self.copies[id.0];
                copy.log = self.committed[..=index].to_vec();
                copy.acked = copy.acked.min(base.zxid);
            }
            DiskOp::Promise { .. }
            | DiskOp::Readmit { .. }
            | DiskOp::CopiedFrom(_)
            | DiskOp::Read { .. }
            | DiskOp::Purge { .. } => {}
        }
        false
    }

    fn on_append(&mut self, id: Id, frame: &Frame) -> bool {
        let zxid = frame.zxid();
        let log = &mut self.copies[id.0].log;
        let prev = log.last().copied().unwrap_or(Zxid::ZERO);
        let prev_chain = self.records.get(&prev).map_or(0, |record| record.frame.chain());
        assert!(frame.continues(prev, prev_chain), "LogContinuity: {id:?} logs {zxid:?} after {prev:?}");
        log.push(zxid);
        let is_new = !self.records.contains_key(&zxid);
        match self.records.get(&zxid) {
            Some(known) => {
                assert_eq!(known.frame.chain(), frame.chain(), "LogMatching: {id:?} logs another record at {zxid:?}")
            }
            None => {
                let configs = self.configs_after(prev, frame);
                self.records.insert(zxid, Record { frame: frame.clone(), prev, held_by: 0, configs });
            }
        }
        if frame.kind() == FrameKind::Marker {
            let leader = ServerId(frame.payload()[0]);
            let first = *self.leaders.entry(zxid.epoch()).or_insert(leader);
            assert_eq!(first, leader, "LeaderUnique: two leaders of {:?}", zxid.epoch());
        }
        is_new
    }

    /// ConfigSafety: a reconfiguration has two records. The first changes the members, and is committed before the
    /// second is written. The second has the same members. Reconfigurations do not overlap. Returns the active
    /// configurations after the record.
    fn configs_after(&mut self, prev: Zxid, frame: &Frame) -> Rc<Configs> {
        let zxid = frame.zxid();
        let before = self.configs_at(prev);
        let Some(after) = before.after(frame) else { return before };
        let after = Rc::new(after);
        match frame.kind() {
            FrameKind::Reconfig => {
                let newest = before.newest();
                let pending = after.pending().expect("a change has begun");
                assert!(before.pending().is_none(), "ConfigSafety: {zxid:?} begins a change during another change");
                assert_eq!(pending.version, zxid, "ConfigSafety: version of the members after {zxid:?}");
                let is_new = newest.is_none_or(|newest| newest.servers != pending.servers);
                assert!(is_new, "ConfigSafety: {zxid:?} changes nothing");
            }
            FrameKind::ConfigFinal => {
                assert_eq!(before.pending(), after.newest(), "ConfigSafety: {zxid:?} ends another change");
                let version = after.newest().expect("a `ConfigFinal` record has members").version;
                let is_committed = self.records[&version].is_held_by_quorum_of(&self.records[&version].configs);
                assert!(is_committed, "ConfigSafety: {zxid:?} ends a change that is not committed");
                self.final_configs.insert(version, Rc::clone(&after));
            }
            FrameKind::Marker => {
                let incarnation_id = before.incarnation_id().or(after.incarnation_id());
                let overruled = after.lineage().overruled.clone();
                let lineage = Lineage { incarnation_id, overruled, ..before.lineage().clone() };
                let expected = Configs::clone(&before).with_lineage(lineage);
                assert_eq!(
                    expected, *after,
                    "ConfigSafety: the marker {zxid:?} changes the members or the incarnation"
                );
            }
            FrameKind::Txn => unreachable!("a txn changes no configuration"),
        }
        after
    }

    fn configs_at(&self, zxid: Zxid) -> Rc<Configs> {
        Rc::clone(self.records.get(&zxid).map_or(&self.founding, |record| &record.configs))
    }

    /// The active configurations at the end of a server's log.
    pub(crate) fn configs_of(&self, id: Id) -> Rc<Configs> {
        self.configs_at(self.copies[id.0].log.last().copied().unwrap_or(Zxid::ZERO))
    }

    /// The configurations whose quorums a server may still use: those at the ends of all logs, except those that a
    /// later final configuration has replaced.
    pub(crate) fn live_configs(&self) -> Vec<Rc<Configs>> {
        let version = self.final_members().version;
        let mut live = vec![self.configs_at(self.last())];
        for id in (0..self.copies.len()).map(Id) {
            let configs = self.configs_of(id);
            if configs.newest().is_some_and(|newest| newest.version >= version) && !live.contains(&configs) {
                live.push(configs);
            }
        }
        live
    }

    /// The newest final configuration that any server has applied.
    pub(crate) fn final_members(&self) -> Members {
        self.configs_at(self.last()).present().expect("an ensemble has members").clone()
    }

    /// The members of all active configurations.
    pub(crate) fn active_members(&self) -> Members {
        let configs = self.configs_at(self.last());
        Members { servers: configs.servers(), ..configs.newest().expect("an ensemble has members").clone() }
    }

    /// The members of a version, if any server has logged this version.
    pub(crate) fn members_of(&self, version: Zxid) -> Option<&Members> {
        match version {
            Zxid::ZERO => self.founding.newest(),
            _ => self.records.get(&version)?.configs.pending().filter(|members| members.version == version),
        }
    }

    /// The newest version in any server's log. A truncation may remove an uncommitted version.
    pub(crate) fn newest_version(&self) -> Zxid {
        let newest = self.copies.iter().filter_map(|copy| self.records.get(copy.log.last()?)?.configs.newest());
        newest.map(|members| members.version).max().unwrap_or(Zxid::ZERO)
    }

    /// Whether the configuration of this version is committed and final.
    pub(crate) fn is_final(&self, version: Zxid) -> bool {
        version <= self.final_members().version && self.final_configs.contains_key(&version) || version == Zxid::ZERO
    }

    /// The records of committed reconfigurations, in order.
    pub(crate) fn reconfigs(&self) -> impl Iterator<Item = &Frame> {
        let frames = self.committed.iter().map(|zxid| &self.records[zxid].frame);
        frames.filter(|frame| frame.kind() == FrameKind::Reconfig)
    }

    /// Removes the records after `after` from a server's log.
    fn truncate(&mut self, id: Id, after: Zxid) {
        let log = &mut self.copies[id.0].log;
        let kept = log.partition_point(|zxid| *zxid <= after);
        for zxid in log.drain(kept..) {
            let is_committed = self.committed.binary_search(&zxid).is_ok();
            assert!(!is_committed, "NoCommittedTruncation: {id:?} truncates the committed record {zxid:?}");
        }
    }

    /// The log thread has made an operation durable.
    pub(crate) fn on_durable(&mut self, id: Id, op: &DiskOp, completeness: Completeness) {
        let copy = &mut self.copies[id.0];
        match op {
            DiskOp::Append { frame, .. } => copy.durable = frame.zxid(),
            DiskOp::Truncate { after, .. } => copy.durable = copy.durable.min(*after),
            DiskOp::Install { base, .. } => copy.durable = base.zxid,
            DiskOp::Promise { .. }
            | DiskOp::Readmit { .. }
            | DiskOp::CopiedFrom(_)
            | DiskOp::Read { .. }
            | DiskOp::Purge { .. } => {}
        }
        self.mark_held(id, completeness);
    }

    /// Marks the durable records of a server, if its data are complete.
    fn mark_held(&mut self, id: Id, completeness: Completeness) {
        if completeness != Completeness::Complete {
            return;
        }
        let copy = &self.copies[id.0];
        let bit = 1 << id.0;
        let durable = copy.log.partition_point(|zxid| *zxid <= copy.durable);
        for zxid in copy.log[..durable].iter().rev() {
            let record = self.records.get_mut(zxid).expect("every logged record is in `records`");
            if record.held_by & bit != 0 {
                break;
            }
            record.held_by |= bit;
        }
    }

    /// Checks the status of a server after a turn.
    pub(crate) fn on_turn(&mut self, id: Id, status: &Status) {
        assert!(
            status.applied <= status.committed.min(status.logged) && status.durable <= status.logged,
            "AppliedBound: {id:?} has applied records that are not committed: {status:?}"
        );
        let copy = &mut self.copies[id.0];
        let snapshot = status.snapshot;
        assert!(
            snapshot >= copy.snapshot,
            "SnapshotTruth: the newest snapshot of {id:?} went back from {:?} to {snapshot:?}",
            copy.snapshot
        );
        copy.snapshot = snapshot;
    }

    /// Checks the records that a server has applied, up to `through`. Returns those that no server had applied before.
    pub(crate) fn on_applied(&mut self, id: Id, through: Zxid) -> Vec<Frame> {
        let mut new = Vec::new();
        let copy = &mut self.copies[id.0];
        while let Some(zxid) = copy.log.get(copy.applied).filter(|zxid| **zxid <= through) {
            match self.committed.get(copy.applied) {
                Some(known) => {
                    assert_eq!(known, zxid, "PrefixConsistency: {id:?} applies another record than other servers")
                }
                None => {
                    let record = &self.records[zxid];
                    // Once a reconfiguration is final, later commits need a quorum of the new configuration only.
                    let latest = record.configs.pending().and_then(|pending| self.final_configs.get(&pending.version));
                    let is_quorum = record.is_held_by_quorum_of(&record.configs)
                        || latest.is_some_and(|configs| record.is_held_by_quorum_of(configs));
                    assert!(
                        is_quorum,
                        "CommitTruth: {id:?} applies {zxid:?}, which is only on the disks {:b}",
                        record.held_by
                    );
                    self.committed.push(*zxid);
                    new.push(record.frame.clone());
                }
            }
            copy.applied += 1;
        }
        let last = copy.applied.checked_sub(1).map_or(Zxid::ZERO, |last| copy.log[last]);
        assert_eq!(last, through, "AppliedBound: last record that {id:?} has applied");
        new
    }

    /// A server sends a message to another server.
    pub(crate) fn on_send(&mut self, id: Id, to: ServerId, message: &Message) {
        let copy = &mut self.copies[id.0];
        match message {
            Message::Ack { durable, .. } => {
                assert!(
                    *durable <= copy.durable,
                    "AckTruth: {id:?} acknowledges {durable:?}, but only {:?} is durable",
                    copy.durable
                );
                copy.acked = copy.acked.max(*durable);
            }
            Message::AckEpoch { epoch, is_counted, last, .. } => {
                assert_eq!(last.zxid, copy.durable, "AckTruth: last zxid of {id:?} in its promise of {epoch:?}");
                copy.acked = copy.acked.max(last.zxid);
                copy.promised = copy.promised.max(*epoch);
                if *is_counted {
                    let first = *self.promised_to.entry((id, *epoch)).or_insert(to);
                    assert_eq!(first, to, "PromiseTruth: {id:?} promises {epoch:?} to two leaders");
                }
            }
            Message::LeaderInfo { epoch } => copy.promised = copy.promised.max(*epoch),
            _ => {}
        }
    }

    /// Whether a disk still has all durable records and promises of the server. Unless the data were complete, the disk
    /// also has to say that they are incomplete.
    pub(crate) fn is_intact(&self, id: Id, found: &quorate_storage::Recovered, completeness: Completeness) -> bool {
        let copy = &self.copies[id.0];
        let claims_no_more =
            completeness == Completeness::Complete || found.meta.completeness == Completeness::Incomplete;
        claims_no_more && found.last.zxid >= copy.durable.max(copy.acked) && found.meta.accepted_epoch >= copy.promised
    }

    /// A process has started from the state on its disk.
    pub(crate) fn on_restart(&mut self, id: Id, found: &quorate_storage::Recovered, applied: Zxid) {
        let last = found.last;
        let ServerCopy { acked, promised, .. } = self.copies[id.0];
        assert!(last.zxid >= acked, "AckTruth: {id:?} has acknowledged {acked:?}, but restarts with {last:?}");
        let promise = Promise { epoch: found.meta.accepted_epoch, leader: found.meta.accepted_leader };
        assert!(
            promise.epoch >= promised,
            "EpochMonotone: {id:?} has promised {promised:?}, but restarts with {promise:?}"
        );
        let known = self.records.get(&last.zxid).map_or(0, |record| record.frame.chain());
        assert_eq!(known, last.chain, "LogMatching: {id:?} restarts with {last:?}, which no server has written");
        let mut uncommitted = Vec::new();
        let mut zxid = last.zxid;
        let common = loop {
            match self.committed.binary_search(&zxid) {
                Ok(index) => break index + 1,
                Err(_) if zxid == Zxid::ZERO => break 0,
                Err(_) => uncommitted.push(zxid),
            }
            zxid = self.records[&zxid].prev;
        };
        let log: Vec<Zxid> = self.committed[..common].iter().chain(uncommitted.iter().rev()).copied().collect();
        let applied = log.partition_point(|zxid| *zxid <= applied);
        let applied = applied.min(common);
        let snapshot = Zxid::ZERO;
        self.copies[id.0] = ServerCopy { applied, durable: last.zxid, log, acked, promised, snapshot };
        self.mark_held(id, found.meta.completeness);
    }

    /// The disk of a server is lost, and with it everything that the server had acknowledged.
    pub(crate) fn on_wipe(&mut self, id: Id) {
        self.copies[id.0] = ServerCopy::default();
        self.promised_to.retain(|(server, _), _| *server != id);
    }

    /// A client has received a reply at `zxid`.
    pub(crate) fn on_reply(&mut self, zxid: Zxid) {
        let is_committed = zxid == Zxid::ZERO || self.committed.binary_search(&zxid).is_ok();
        assert!(is_committed, "CommitTruth: a reply shows {zxid:?}, which no server has applied");
        self.acknowledged = self.acknowledged.max(zxid);
    }

    pub(crate) fn last_acknowledged(&self) -> Zxid {
        self.acknowledged
    }

    /// The zxid of the last committed record.
    pub(crate) fn last(&self) -> Zxid {
        self.committed.last().copied().unwrap_or(Zxid::ZERO)
    }

    fn txns(&self) -> impl Iterator<Item = (Zxid, Txn)> + '_ {
        let frames = self.committed.iter().map(|zxid| &self.records[zxid].frame);
        frames
            .filter(|frame| frame.kind() == FrameKind::Txn)
            .map(|frame| (frame.zxid(), Txn::decode(frame.payload()).expect("an applied record can be decoded")))
    }

    /// The changes of all committed txns in order, except the txns that replace the whole state by a backup.
    pub(crate) fn changes(&self) -> Vec<Change> {
        let txns = self.txns().filter(|(_, txn)| !txn.replaces_state());
        txns.flat_map(|(zxid, txn)| txn.changes(zxid).expect("simulated sessions own few ephemerals")).collect()
    }

    /// The txns that have made a znode readable or unreadable, with its path.
    pub(crate) fn access_flips(&self) -> Vec<(Zxid, String)> {
        let mut readable = BTreeMap::new();
        let mut flips = Vec::new();
        for (zxid, txn) in self.txns() {
            if txn.replaces_state() {
                readable.clear();
            }
            let TxnBody::Ops { ops, .. } = &txn.body else { continue };
            for op in ops {
                if let TxnOp::Create { path, acl, .. } | TxnOp::SetAcl { path, acl, .. } = op
                    && readable.insert(path.clone(), is_readable(acl)) == Some(!is_readable(acl))
                {
                    flips.push((zxid, path.clone()));
                }
            }
        }
        flips
    }

    /// The digest of the state at `zxid`, if a sound server has had that state.
    pub(crate) fn digest_at(&self, zxid: Zxid) -> Option<u128> {
        self.digests.get(&zxid).copied()
    }

    /// Compares the digest of a state at `zxid` with an earlier digest.
    pub(crate) fn check_digest(&mut self, zxid: Zxid, digest: u128) {
        let before = *self.digests.entry(zxid).or_insert(digest);
        assert_eq!(before, digest, "Digest: the state at {zxid:?} differs from an earlier digest");
    }

    /// Applies the whole history to an empty tree, and compares each state with the digest of the servers' states.
    pub(crate) fn replay(&self, restores: &Restores, past_trees: &mut PastTrees) -> quorate_tree::Tree {
        let mut tree = quorate_tree::Tree::new(99);
        for (records_after, zxid) in (0..self.committed.len()).rev().zip(&self.committed) {
            let frame = &self.records[zxid].frame;
            match frame.kind() {
                FrameKind::Txn => {
                    tree.apply(*zxid, &Txn::decode(frame.payload()).expect("an applied record can be decoded"));
                    restores.check_state(&mut tree);
                }
                FrameKind::Marker | FrameKind::Reconfig | FrameKind::ConfigFinal => tree.advance(*zxid),
            }
            if let Some(digest) = self.digests.get(zxid) {
                assert_eq!(*digest, tree.digest(), "Digest: the history leads to another state at {zxid:?}");
            }
            past_trees.on_replayed(&mut tree, records_after);
        }
        tree
    }
}
