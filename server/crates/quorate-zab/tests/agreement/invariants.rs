//! The invariants, checked at every step. The message of each failure begins with the invariant's name.

use std::collections::BTreeMap;

use quorate_types::{Epoch, Frame, FrameKind, LogPosition, Role, ServerId, Zxid};
use quorate_zab::{Configs, ConnectionId, Message, Phase, Promise, VotingStatus, Zab};

use crate::disk::{DiskOp, SimDisk};
use crate::oracle::{Committed, Oracle};
use crate::world::World;

/// Checks a record that a server logs.
///
/// ElectionSafety: an epoch has one leader. LogContinuity: every record continues the previous one. LogMatching: if two
/// logs have a record with the same zxid, they are identical up to this record. ProcessConsistency: if a follower has
/// the marker of its leader's epoch, its log is a prefix of the leader's log. ConfigSafety: the two records of a
/// reconfiguration alternate, and the second is logged only once the first is committed.
pub(crate) fn check_append(world: &mut World, id: ServerId, frame: &Frame) {
    let position = LogPosition { zxid: frame.zxid(), chain: frame.chain() };
    let oracle = &mut world.oracle;
    let last = oracle.history(id).last().copied().unwrap_or_default();
    assert!(frame.continues(last.zxid, last.chain), "LogContinuity: {id:?} logs {position:?} after {last:?}");
    let known = *oracle.records.entry(position.zxid).or_insert((position.chain, frame.kind()));
    assert_eq!(
        known.0, position.chain,
        "LogMatching: {id:?} logs a record {:?} that differs on another server",
        position.zxid
    );
    if frame.kind() == FrameKind::Marker {
        let leader = ServerId(frame.payload()[0]);
        let first = *oracle.leaders.entry(position.zxid.epoch()).or_insert(leader);
        assert_eq!(first, leader, "ElectionSafety: two leaders of {:?}", position.zxid.epoch());
        if leader == id {
            check_leader_completeness(oracle, id, position.zxid.epoch());
            oracle.count_event("epoch begun");
        }
    }
    if matches!(frame.kind(), FrameKind::Reconfig | FrameKind::ConfigFinal) {
        check_config_safety(oracle, id, frame);
    }
    oracle.history(id).push(position);
    let leader = world.zab(id).and_then(Zab::leader).filter(|leader| *leader != id);
    let is_same_epoch = |zab: &&Zab| zab.role() == Role::Leading && zab.epoch() == position.zxid.epoch();
    if leader.and_then(|leader| world.zab(leader)).filter(is_same_epoch).is_some() {
        let oracle = &mut world.oracle;
        let length = oracle.history(id).len();
        let expected = oracle.history(leader.unwrap()).get(length - 1).copied();
        assert_eq!(Some(position), expected, "ProcessConsistency: {id:?} logs another record than {leader:?}");
    }
}

/// LeaderCompleteness: when a leader finishes the discovery of `epoch`, its log contains every record that leaders of
/// earlier epochs have committed.
fn check_leader_completeness(oracle: &mut Oracle, id: ServerId, epoch: Epoch) {
    let history = oracle.histories.entry(id).or_default();
    for (index, committed) in oracle.committed.iter().enumerate().filter(|(_, committed)| committed.epoch < epoch) {
        let has = history.get(index) == Some(&committed.position);
        assert!(has, "LeaderCompleteness: {id:?} begins {epoch:?} without {:?}", committed.position.zxid);
    }
}

fn check_config_safety(oracle: &mut Oracle, id: ServerId, frame: &Frame) {
    let kinds: Vec<(Zxid, FrameKind)> =
        oracle.history(id).clone().iter().map(|position| (position.zxid, oracle.records[&position.zxid].1)).collect();
    let before = kinds.iter().rev().find(|(_, kind)| matches!(kind, FrameKind::Reconfig | FrameKind::ConfigFinal));
    let is_joint = before.is_some_and(|(_, kind)| *kind == FrameKind::Reconfig);
    let is_second = frame.kind() == FrameKind::ConfigFinal;
    assert_eq!(is_joint, is_second, "ConfigSafety: {id:?} logs {:?} after {before:?}", frame.kind());
    if is_second {
        let begun = before.unwrap().0;
        assert!(oracle.index_of(begun).is_some(), "ConfigSafety: {begun:?} is final before it is committed");
        oracle.count_event("reconfigured");
    }
}

/// NoCommittedTruncation: no record that a leader has committed is removed from a log.
pub(crate) fn check_truncation(oracle: &mut Oracle, id: ServerId, after: Zxid) {
    let history = oracle.history(id);
    let keep = history.partition_point(|position| position.zxid <= after);
    let removed = history.split_off(keep);
    check_no_committed_truncation(oracle, id, &removed);
    let crosses_epochs = removed.first().is_some_and(|first| first.zxid.epoch() > after.epoch());
    oracle.count_event(if crosses_epochs { "truncated across epochs" } else { "truncated" });
}

fn check_no_committed_truncation(oracle: &Oracle, id: ServerId, removed: &[LogPosition]) {
    for position in removed {
        let index = oracle.index_of(position.zxid);
        let is_committed = index.is_some_and(|index| oracle.committed[index].position == *position);
        assert!(!is_committed, "NoCommittedTruncation: {id:?} removes {:?}", position.zxid);
    }
}

/// PrefixConsistency (Agreement, Total order and Integrity in the paper): every server delivers, without gaps, a prefix
/// of the sequence of committed records.
pub(crate) fn check_delivery(oracle: &mut Oracle, id: ServerId, frame: &Frame) {
    let position = LogPosition { zxid: frame.zxid(), chain: frame.chain() };
    let next = oracle.delivered.entry(id).or_default();
    let expected = oracle.committed.get(*next).map(|committed| committed.position);
    *next += 1;
    assert_eq!(Some(position), expected, "PrefixConsistency: {id:?} delivers another record than the committed one");
    oracle.acknowledged = oracle.acknowledged.max(position.zxid);
}

/// Checks NoCommittedTruncation and PrefixConsistency after the installation of a snapshot.
pub(crate) fn check_restore(oracle: &mut Oracle, id: ServerId, position: LogPosition) {
    let index = oracle.index_of(position.zxid).filter(|index| oracle.committed[*index].position == position);
    let Some(index) = index else { panic!("PrefixConsistency: {id:?} restores {position:?}, which is not committed") };
    let prefix: Vec<LogPosition> = oracle.committed[..=index].iter().map(|committed| committed.position).collect();
    let history = oracle.history(id);
    let removed: Vec<LogPosition> = history.iter().filter(|old| old.zxid > position.zxid).copied().collect();
    *history = prefix;
    check_no_committed_truncation(oracle, id, &removed);
    let before = oracle.delivered.insert(id, index + 1);
    assert!(before <= Some(index + 1), "PrefixConsistency: {id:?} goes back from {before:?} to {}", index + 1);
    oracle.count_event("snapshot installed");
}

/// Resets the oracle's data about a server to the content of the server's disk, when the process starts.
pub(crate) fn reset_server(oracle: &mut Oracle, id: ServerId, zab: &Zab, disk: &SimDisk) {
    let base = zab.history().delivered();
    let count = if base == Zxid::ZERO { 0 } else { oracle.index_of(base).map_or(0, |index| index + 1) };
    oracle.delivered.insert(id, count);
    let last = disk.last().zxid;
    let purged: Vec<LogPosition> = {
        let start = disk.log_start.zxid;
        let count = if start == Zxid::ZERO { 0 } else { oracle.index_of(start).unwrap() + 1 };
        oracle.committed[..count].iter().map(|committed| committed.position).collect()
    };
    let logged = disk.log.iter().map(|frame| LogPosition { zxid: frame.zxid(), chain: frame.chain() });
    *oracle.history(id) = purged.into_iter().chain(logged).collect();
    assert_eq!(oracle.history(id).last().map_or(Zxid::ZERO, |position| position.zxid), last);
}

/// Checks that a message agrees with the sender's disk when the message is sent.
///
/// AckTruth: acknowledged records are durable. PromiseTruth: when a server promises an epoch, or asks others to promise
/// it, the server's own promise is durable, and so is the log that it reports. PromiseUniqueness: in each epoch, a
/// server's promise counts for only one leader.
pub(crate) fn check_message(world: &mut World, id: ServerId, connection: ConnectionId, message: &Message) {
    let disk = &world.servers[&id].disk;
    match message {
        Message::Ack { durable, voting_status, .. } => {
            let history = &world.oracle.histories.get(&id).cloned().unwrap_or_default();
            let chain = history.iter().rev().find(|position| position.zxid == *durable).map(|position| position.chain);
            let holds = *durable == Zxid::ZERO || chain.is_some_and(|chain| disk.holds(*durable, chain));
            assert!(holds, "AckTruth: {id:?} acknowledges {durable:?} and has {:?}", disk.last());
            assert_eq!(*voting_status, disk.voting_status, "AckTruth: {id:?} reports a wrong voting status");
        }
        Message::AckEpoch { epoch, is_counted, last, .. } => {
            assert!(disk.promise.epoch >= *epoch, "PromiseTruth: {id:?} has durably promised only {:?}", disk.promise);
            assert_eq!(disk.last(), *last, "PromiseTruth: {id:?} reports a log that is not durable");
            let leader = world.network.endpoints(connection, id).map(|(_, other_end)| other_end.server).unwrap();
            if *is_counted {
                let disk = &world.servers[&id].disk;
                let expected = Promise { epoch: *epoch, leader: Some(leader) };
                assert_eq!(disk.promise, expected, "PromiseTruth: {id:?} has promised the epoch to another leader");
                assert_eq!(
                    disk.voting_status,
                    VotingStatus::Voter,
                    "PromiseTruth: the promise of {id:?} counts, but it is amnesiac"
                );
                let first = *world.oracle.promised.entry((id, *epoch)).or_insert(leader);
                assert_eq!(first, leader, "PromiseUniqueness: {id:?} has promised {epoch:?} to two leaders");
            }
        }
        Message::LeaderInfo { epoch } => {
            let expected = Promise { epoch: *epoch, leader: Some(id) };
            assert_eq!(disk.promise, expected, "PromiseTruth: {id:?} asks for an epoch that it has not promised");
        }
        Message::Handoff { epoch, .. } if !world.oracle.leaders.contains_key(epoch) => {
            world.oracle.count_event("handoff for log recovery");
        }
        Message::Append { frames, .. } => check_bounded_memory(world, id, connection, frames.len()),
        _ => {}
    }
}

/// BoundedMemory: the records in flight to one learner are at most those of the window and one more append.
fn check_bounded_memory(world: &mut World, id: ServerId, connection: ConnectionId, records: usize) {
    let limits = world.config.limits;
    let Some((_, other_end)) = world.network.endpoints(connection, id) else { return };
    let count = |message: &Message| if let Message::Append { frames, .. } = message { frames.len() } else { 0 };
    let in_flight = other_end.incoming.iter().map(count).sum::<usize>() + records;
    // An append of records that were read from the log is limited only by its bytes. A record has more than 20 bytes.
    let max = limits.window_records + limits.append_records_max.max(limits.append_bytes_max / 20);
    assert!(in_flight <= max, "BoundedMemory: {in_flight} records are in flight to {:?}", other_end.server);
}

/// Notes that an operation of a server's disk is durable.
pub(crate) fn record_durable(world: &mut World, id: ServerId, op: &DiskOp) {
    let is_voter = world.servers[&id].disk.voting_status == VotingStatus::Voter;
    match op {
        DiskOp::Append(frame) if is_voter => {
            world.oracle.durable_at.entry(frame.zxid()).or_default().insert(id);
        }
        DiskOp::Install(_) | DiskOp::Readmit if is_voter => {
            let last = world.servers[&id].disk.last().zxid;
            let zxids: Vec<Zxid> =
                world.oracle.history(id).iter().map(|position| position.zxid).filter(|zxid| *zxid <= last).collect();
            for zxid in zxids {
                world.oracle.durable_at.entry(zxid).or_default().insert(id);
            }
        }
        DiskOp::Append(_) | DiskOp::Install(_) | DiskOp::Readmit | DiskOp::Truncate(_) | DiskOp::Promise(_) => {}
    }
    // For txns, `check_commit_truth` does this check often enough.
    let is_txn = matches!(op, DiskOp::Append(frame) if frame.kind() == FrameKind::Txn);
    if !is_txn && !matches!(op, DiskOp::Promise(_)) {
        check_committed_never_lost(world);
    }
    if matches!(op, DiskOp::Readmit) {
        let is_founding = world.servers[&id].disk.last().zxid == Zxid::ZERO;
        world.oracle.count_event(if is_founding { "counts as founder" } else { "readmitted" });
    }
}

/// AppliedBound: delivered records are committed, and in the log of the same server.
pub(crate) fn check_applied_bound(world: &World, id: ServerId) {
    let Some(zab) = world.zab(id) else { return };
    let delivered = zab.history().delivered();
    let commit = zab.commit();
    let last = zab.history().last();
    assert!(
        delivered <= commit.min(last),
        "AppliedBound: {id:?} has delivered {delivered:?}, committed {commit:?}, logged {last:?}"
    );
}

/// CommitTruth: a record that a leader commits is durable at a quorum of every active configuration. The last committed
/// record is from the leader's own epoch: the marker or a later record.
pub(crate) fn check_commit_truth(world: &mut World, id: ServerId) {
    let Some(zab) = world.zab(id) else { return };
    let commit = zab.commit();
    let last = zab.history().last();
    let configs = zab.history().configs().cloned().unwrap_or_else(|| Configs::of(world.founding()));
    if commit <= world.oracle.committed.last().map_or(Zxid::ZERO, |committed| committed.position.zxid) {
        return;
    }
    assert!(commit <= last, "CommitTruth: {id:?} commits {commit:?}, which is not in its log");
    let leader = world.oracle.leaders.get(&commit.epoch()).copied();
    assert_eq!(leader, Some(id), "CommitTruth: {id:?} commits {commit:?} by counting the records of another leader");
    let durable_at = world.oracle.durable_at.get(&commit).cloned().unwrap_or_default();
    let is_quorum = configs.is_quorum(|server| durable_at.contains(&server));
    assert!(is_quorum, "CommitTruth: {commit:?} is durable only at {durable_at:?}, but {configs:?} is active");
    let oracle = &mut world.oracle;
    let history = oracle.history(id).clone();
    let committed_len = history.partition_point(|position| position.zxid <= commit);
    for (index, committed) in oracle.committed.iter().enumerate() {
        assert_eq!(history.get(index), Some(&committed.position), "CommitTruth: {id:?} lacks a committed record");
    }
    let epoch = commit.epoch();
    let new = history[oracle.committed.len()..committed_len].iter();
    oracle.committed.extend(new.map(|position| Committed { position: *position, epoch }));
    if commit.counter().is_multiple_of(8) {
        check_committed_never_lost(world);
    }
}

/// CommittedNeverLost: no server that lacks the last committed record could lead. Such a server would be followed only
/// by servers that also lack the record, and whose logs end no later. These followers and the server itself must not be
/// a quorum of the configurations in its log.
pub(crate) fn check_committed_never_lost(world: &mut World) {
    let Some(last) = world.oracle.committed.last().map(|committed| committed.position) else { return };
    let founding = Configs::of(world.founding());
    let lacks = |disk: &SimDisk| disk.voting_status == VotingStatus::Voter && !disk.holds(last.zxid, last.chain);
    let lacking: BTreeMap<ServerId, Zxid> = world
        .servers
        .iter()
        .filter(|(_, server)| lacks(&server.disk))
        .map(|(id, server)| (*id, server.disk.last().zxid))
        .collect();
    for (id, log) in &lacking {
        let configs = world.servers[id].disk.configs(&founding);
        let would_follow = |server| lacking.get(&server).is_some_and(|other_log| other_log <= log);
        let could_lead = configs.is_voter(*id) && configs.is_quorum(would_follow);
        assert!(!could_lead, "CommittedNeverLost: {id:?} could lead without {last:?}, which {lacking:?} lack");
    }
}

/// Notes what is durable on a server's disk after its process has ended.
pub(crate) fn record_survivors(world: &mut World, id: ServerId) {
    let disk = &world.servers[&id].disk;
    if disk.voting_status == VotingStatus::Voter {
        for frame in &disk.log {
            world.oracle.durable_at.entry(frame.zxid()).or_default().insert(id);
        }
    }
    check_committed_never_lost(world);
}

/// Establishment: when a leader is established, it has delivered all records up to the marker of its epoch.
pub(crate) fn check_established(world: &mut World, id: ServerId, epoch: Epoch) {
    let zab = world.zab(id).unwrap();
    assert_eq!(zab.phase(), Phase::Broadcast, "Establishment: {id:?} is established in the wrong phase");
    let has_marker = zab.history().delivered() >= Zxid::new(epoch, 0);
    assert!(has_marker, "Establishment: {id:?} is established before it has delivered the marker of {epoch:?}");
    world.oracle.count_event("established");
}

/// SyncFresh: a linearizable read waits for every record that was acknowledged to any client before the read was
/// requested.
pub(crate) fn check_read_fresh(oracle: &mut Oracle, read: u64, zxid: Zxid) {
    if let Some(acknowledged) = oracle.reads.remove(&read) {
        assert!(zxid >= acknowledged, "SyncFresh: read {read} waits for {zxid:?}, not for {acknowledged:?}");
        oracle.count_event("read answered");
    }
}
