//! `PointInTimeState`: the state at an earlier time, rebuilt from a snapshot and the records after it in a server's
//! log. The server may be running or stopped.

use std::fmt::Display;
use std::path::Path;

use bytes::Bytes;
use clap::Args;
use quorate_cli::{Failure, Past, parse_rfc3339, print_message, rfc3339};
use quorate_client::PointInTime;
use quorate_replica::RecoveredState;
use quorate_server::config::recover_command;
use quorate_storage::{ReadOnlyLog, RealDisk, SnapshotFooter, SnapshotFramer, SnapshotHeader};
use quorate_tree::{SnapshotEncoder, Tree};
use quorate_types::{Frame, FrameKind, LogPosition, Restore, Txn, TxnBody, Zxid};
use quorate_zab::SnapshotBase;
use serde::Serialize;

use super::inspect;
use super::snapshot_verifier::VerifiedSnapshot;
use crate::logs::{self, Record, parse_zxid};
use crate::random_u64;

/// Size of the chunks in which the state is encoded.
const CHUNK_BYTES: usize = 256 * 1024;

/// The txn or time at which the replay stops; by default the end of the log.
#[derive(Args, Debug)]
#[group(multiple = false)]
pub(super) struct ReplayLimit {
    /// Stop before this txn, for example a delete by mistake
    #[arg(long, value_name = "ZXID", value_parser = parse_zxid, requires = "log")]
    before: Option<Zxid>,

    /// Stop after this txn
    #[arg(long, value_name = "ZXID", value_parser = parse_zxid, requires = "log")]
    to: Option<Zxid>,

    /// Stop after the last txn up to this time, such as 2026-11-21T09:08:35Z
    #[arg(long, value_name = "TIME", value_parser = parse_time, requires = "log")]
    to_time: Option<i64>,
}

impl From<Past> for ReplayLimit {
    fn from(past: Past) -> ReplayLimit {
        let none = ReplayLimit { before: None, to: None, to_time: None };
        match (past.before(), past.point()) {
            (Some(PointInTime::Zxid(zxid)), _) => ReplayLimit { before: Some(Zxid(zxid)), ..none },
            (_, Some(PointInTime::Zxid(zxid))) => ReplayLimit { to: Some(Zxid(zxid)), ..none },
            (_, Some(PointInTime::TimeMs(time_ms))) => ReplayLimit { to_time: Some(time_ms), ..none },
            (_, None) => none,
        }
    }
}

fn parse_time(text: &str) -> Result<i64, String> {
    parse_rfc3339(text)
        .ok_or_else(|| "use a time such as 2026-11-21T09:08:35Z, or 2026-11-21T10:08:35+01:00".to_owned())
}

pub(super) struct PointInTimeState {
    pub(super) verified: VerifiedSnapshot,
    pub(super) summary: ReplaySummary,
    pub(super) tree: Tree,
}

/// How the state was rebuilt.
#[derive(Debug, Serialize)]
pub(super) struct ReplaySummary {
    /// The snapshot at the start: a file, or an empty tree.
    from: String,
    /// The last txn in the state.
    #[serde(skip_serializing_if = "Option::is_none")]
    with: Option<Record>,
    /// The first txn after the state.
    #[serde(skip_serializing_if = "Option::is_none")]
    without: Option<Record>,
}

impl PointInTimeState {
    /// Replays the log in the data directory `dir` until the limit. Starts from the backup. If there is none, starts
    /// from the newest snapshot in `dir` that is old enough.
    pub(super) fn rebuild(backup: Option<&Path>, dir: &Path, until: &ReplayLimit) -> Result<PointInTimeState, Failure> {
        let log = until.open_log(dir)?;
        let limit = until.last_zxid(dir, &log)?;
        let base = match backup {
            Some(backup) => Base::read(backup)?,
            None => Base::newest_snapshot(dir, &log, limit)?.ok_or_else(|| too_old(dir, &log, limit))?,
        };
        base.check_log_continues(dir, &log)?;
        let zxid = base.position().zxid;
        let time_ms = base.tree.last_time_ms();
        let too_new = |name: &str| {
            let time = rfc3339(time_ms);
            Failure::Other(format!("{name} is too new: it has the state at {zxid}, from {time}. Use an older backup"))
        };
        if zxid > limit {
            return Err(too_new(&base.name));
        }
        let state = base.replay(dir, &log, limit)?;
        // If txns were replayed, the last one is not later than the requested time, even if a leader's clock was ahead
        // before and the base has a later time.
        if state.summary.with.is_none() && until.to_time.is_some_and(|time| time_ms > time) {
            return Err(too_new(&state.summary.from));
        }
        until.check(&state)?;
        Ok(state)
    }

    /// Replays the whole log, from the newest snapshot in `dir`. `None` if no readable snapshot reaches the log.
    pub(super) fn newest(dir: &Path, log: &ReadOnlyLog<RealDisk>) -> Result<Option<PointInTimeState>, Failure> {
        let last = log.last().zxid;
        let base = Base::newest_snapshot(dir, log, last)?;
        let Some(base) = base.filter(|base| base.position().zxid >= log.start().zxid) else { return Ok(None) };
        base.check_log_continues(dir, log)?;
        base.replay(dir, log, last).map(Some)
    }

    pub(super) fn into_parts(self) -> (VerifiedSnapshot, Tree) {
        (self.verified, self.tree)
    }

    /// Encodes the state as a backup file.
    pub(super) fn into_chunks(self) -> (ReplaySummary, impl Iterator<Item = Bytes> + Send + use<>) {
        let PointInTimeState { verified, summary, mut tree } = self;
        let mut footer = SnapshotFooter { digest: verified.digest, ..SnapshotFooter::default() };
        footer.counts[0] = verified.znodes;
        let (mut framer, head) = SnapshotFramer::begin(&verified.header);
        let mut encoder = SnapshotEncoder::new(&mut tree);
        let mut has_ended = false;
        let rest = std::iter::from_fn(move || {
            if has_ended {
                return None;
            }
            let Some(content) = encoder.next_chunk(&tree, CHUNK_BYTES) else {
                has_ended = true;
                return Some(Bytes::copy_from_slice(&framer.end(&footer)));
            };
            Some(Bytes::from([&framer.chunk_header(&content)[..], &content].concat()))
        });
        (summary, std::iter::once(head).chain(rest))
    }
}

impl ReplaySummary {
    pub(super) fn lines(&self) -> Vec<String> {
        let record =
            |name, record: &Option<Record>| record.as_ref().map(|record| format!("{name:<8} {}", record.line()));
        let from = format!("from     {}", self.from);
        [Some(from), record("with", &self.with), record("without", &self.without)].into_iter().flatten().collect()
    }
}

impl ReplayLimit {
    fn requested_zxid(&self) -> Option<Zxid> {
        self.to.or(self.before.map(|before| Zxid(before.0.saturating_sub(1))))
    }

    /// Opens the log in the data directory `dir`. If it is damaged, opens the part that reaches the limit.
    fn open_log(&self, dir: &Path) -> Result<ReadOnlyLog<RealDisk>, Failure> {
        let mut parts = logs::open(dir)?;
        let Some(damage) = parts.iter().find_map(ReadOnlyLog::damage).cloned() else { return Ok(parts.swap_remove(0)) };
        for index in 0..parts.len() {
            let part = &parts[index];
            let last = parts[index].last().zxid;
            let reaches_limit = match self.requested_zxid() {
                Some(requested) => requested <= last,
                None => self.to_time.is_some() && self.last_zxid(dir, part)? < last,
            };
            let is_newest_state = self.requested_zxid().is_none() && part.damage().is_none();
            if reaches_limit || is_newest_state {
                return Ok(parts.swap_remove(index));
            }
        }
        Err(Failure::Other(format!(
            "{}: {damage}. For the state before the damage, add `--to {}`. To start the server again with the newest \
             state that can be read: {}",
            dir.display(),
            damage.after,
            recover_command(dir)
        )))
    }

    /// Returns the last zxid to replay.
    fn last_zxid(&self, dir: &Path, log: &ReadOnlyLog<RealDisk>) -> Result<Zxid, Failure> {
        let last = log.last().zxid;
        if let Some(requested) = self.requested_zxid() {
            let too_short =
                || format!("{}: the log ends with {last}; another server's log may reach {requested}", dir.display());
            return if requested <= last { Ok(requested) } else { Err(Failure::Other(too_short())) };
        }
        let Some(time) = self.to_time else { return Ok(last) };
        // Txn times go back when a leader's clock was ahead and is corrected. So the replay ends with the last txn
        // whose time is not later than the requested one.
        let mut later = None;
        let mut failed = None;
        logs::visit(dir, log, Zxid::ZERO, |frame| {
            match time_of(&frame) {
                Ok(Some(at)) if at > time => drop(later.get_or_insert(frame.zxid())),
                Ok(Some(_)) => later = None,
                Ok(None) => {}
                Err(error) => failed = Some(replay_error(dir, &frame, &error)),
            }
            failed.is_none()
        })?;
        failed.map_or(Ok(later.map_or(last, |later| Zxid(later.0 - 1))), Err)
    }

    /// Whether the log ends before the requested time. It may then lack txns, because it is cut off or an old copy.
    pub(super) fn is_after_log(&self, state: &PointInTimeState) -> bool {
        state.summary.without.is_none() && self.to_time.is_some_and(|time| time > state.tree.last_time_ms())
    }

    /// Checks that the requested txn exists. With a mistyped zxid, the replay would stop at an unintended state.
    fn check(&self, state: &PointInTimeState) -> Result<(), Failure> {
        let is_at = |record: &Option<Record>, zxid: Zxid| record.as_ref().is_some_and(|record| record.is_at(zxid));
        let (requested, exists) = match (self.before, self.to) {
            (Some(before), _) => (before, is_at(&state.summary.without, before)),
            (None, Some(to)) => (to, is_at(&state.summary.with, to) || state.verified.header.position.zxid == to),
            (None, None) => return Ok(()),
        };
        let missing = || format!("txn {requested} is not in the log: see `quorate log dump`");
        if exists { Ok(()) } else { Err(Failure::Other(missing())) }
    }
}

/// The error for a `limit` before all readable snapshots.
fn too_old(dir: &Path, log: &ReadOnlyLog<RealDisk>, limit: Zxid) -> Failure {
    let snapshots = log.snapshots().unwrap_or_default();
    let oldest = snapshots.last().map_or(log.start().zxid, |(zxid, _)| *zxid);
    Failure::Other(format!("{} reaches back to {oldest} only: use a backup of {limit} or earlier", dir.display()))
}

/// Returns the time of a txn; `None` for other records.
fn time_of(frame: &Frame) -> Result<Option<i64>, String> {
    match frame.kind() {
        FrameKind::Txn => Txn::decode(frame.payload()).map(|txn| Some(txn.time_ms)).map_err(logs::undecodable),
        FrameKind::Marker | FrameKind::Reconfig | FrameKind::ConfigFinal => Ok(None),
    }
}

/// The state at which the replay starts.
struct Base {
    name: String,
    /// `None` for the empty tree before the first txn.
    header: Option<SnapshotHeader>,
    tree: Tree,
}

impl Base {
    fn read(file: &Path) -> Result<Base, Failure> {
        let (verified, tree) = inspect::read(file)?;
        Ok(Base { name: file.display().to_string(), header: Some(verified.header), tree })
    }

    /// The server's newest readable snapshot up to `limit`.
    fn newest_snapshot(dir: &Path, log: &ReadOnlyLog<RealDisk>, limit: Zxid) -> Result<Option<Base>, Failure> {
        let snapshots = log.snapshots().map_err(|error| Failure::Other(format!("{}: {error}", dir.display())))?;
        for (_, file) in snapshots.iter().filter(|(zxid, _)| *zxid <= limit) {
            match Base::read(&dir.join(file)) {
                Ok(base) => return Ok(Some(base)),
                Err(failure) => print_message(format_args!("-- {failure}; trying an older snapshot")),
            }
        }
        if log.start().zxid == Zxid::ZERO {
            return Ok(Some(Base { name: "an empty tree".to_owned(), header: None, tree: Tree::new(random_u64()?) }));
        }
        Ok(None)
    }

    fn position(&self) -> LogPosition {
        self.header.as_ref().map_or(LogPosition::default(), |header| header.position)
    }

    /// Checks that the log continues from this state.
    fn check_log_continues(&self, dir: &Path, log: &ReadOnlyLog<RealDisk>) -> Result<(), Failure> {
        let name = &self.name;
        let at = self.position();
        let dir = dir.display();
        let start = log.start().zxid;
        let last = log.last().zxid;
        let snapshot_cluster = self.header.as_ref().map(|header| header.cluster_id);
        let log_cluster = log.meta().cluster_id;
        let problem = if snapshot_cluster.is_some_and(|snapshot_cluster| snapshot_cluster != log_cluster) {
            format!("{name} and the log in {dir} belong to different ensembles")
        } else if at.zxid < start {
            format!(
                "there is a gap between {name}, which ends with {}, and the log in {dir}, which begins after {start}: \
                 use a newer backup, or omit the backup to start from the server's own snapshots",
                at.zxid
            )
        } else if at.zxid > last {
            format!("the log in {dir} ends with {last}, but {name} has the state at {}: use an older backup", at.zxid)
        } else if log.position(at.zxid).map_err(|error| Failure::Other(format!("{dir}: {error}")))? != Some(at) {
            format!(
                "{name} and the log in {dir} have different histories up to {}: \
                 use another backup, or omit the backup to start from the server's own snapshots",
                at.zxid
            )
        } else {
            return Ok(());
        };
        Err(Failure::Other(problem))
    }

    /// Applies the records up to `limit`.
    fn replay(self, dir: &Path, log: &ReadOnlyLog<RealDisk>, limit: Zxid) -> Result<PointInTimeState, Failure> {
        let Base { name, header, mut tree } = self;
        let base = header.map_or_else(
            || RecoveredState::empty().base,
            |SnapshotHeader { position, epochs, config, .. }| SnapshotBase { position, epochs, configs: config },
        );
        let mut history = quorate_zab::History::from_snapshot(&base);
        let mut with = None;
        let mut without = None;
        let mut failed = None;
        logs::visit(dir, log, Zxid(base.position.zxid.0 + 1), |frame| {
            let is_txn = frame.kind() == FrameKind::Txn;
            if frame.zxid() > limit {
                without = is_txn.then_some(frame);
                return without.is_none();
            }
            if let Err(error) = apply(&mut tree, &frame) {
                failed = Some(replay_error(dir, &frame, &error));
                return false;
            }
            history.append(frame.clone());
            history.deliver(limit);
            if is_txn {
                with = Some(frame);
            }
            true
        })?;
        if let Some(failed) = failed {
            return Err(failed);
        }
        let record = |frame: Option<Frame>| {
            let read = |frame: Frame| {
                Record::read(&frame).map_err(|error| replay_error(dir, &frame, &logs::undecodable(error)))
            };
            frame.map(read).transpose()
        };
        let summary = ReplaySummary { from: name, with: record(with)?, without: record(without)? };
        let SnapshotBase { position, epochs, configs: config } = history.snapshot_base();
        let own_id = log.meta().server_id;
        let commits_alone = history.configs().is_some_and(|configs| configs.is_quorum(|server| server == own_id));
        if !commits_alone && log.commit() < position.zxid {
            let dir = dir.display();
            let commit = log.commit();
            print_message(format_args!("-- the log in {dir} does not show whether txns after {commit} were committed"));
        }
        let header = SnapshotHeader { cluster_id: log.meta().cluster_id, position, epochs, config };
        Ok(PointInTimeState { verified: VerifiedSnapshot::new(header, &tree, None), summary, tree })
    }
}

fn apply(tree: &mut Tree, frame: &Frame) -> Result<(), String> {
    let zxid = frame.zxid();
    if frame.kind() != FrameKind::Txn {
        tree.advance(zxid);
        return Ok(());
    }
    let txn = Txn::decode(frame.payload()).map_err(logs::undecodable)?;
    let restore = match &txn.body {
        TxnBody::Restore(Restore::Chunk { id, .. } | Restore::Finish { id, .. } | Restore::Abort { id }) => Some(*id),
        TxnBody::RestoreTenant(part) => Some(part.id()),
        _ => None,
    };
    if let Some(id) = restore.filter(|id| tree.restoring() != Some(*id)) {
        return Err(format!(
            "it belongs to a restore that began at {id}: start from a backup taken before or after that restore"
        ));
    }
    tree.apply(zxid, &txn);
    Ok(())
}

fn replay_error(dir: &Path, frame: &Frame, error: &dyn Display) -> Failure {
    Failure::Other(format!("{}: record {} cannot be replayed: {error}", dir.display(), frame.zxid()))
}

#[cfg(test)]
mod tests {
    use quorate_storage::{Completeness, Options, Salt, Storage};
    use quorate_types::txn::RequestKind;
    use quorate_types::{ClusterId, Epoch, LogHints, Route, ServerId, SessionId, TxnOp};

    use super::*;

    /// Writes the log of a server: a marker, and a txn at each of these times.
    fn write_log(dir: &Path, times_ms: &[i64]) {
        let disk = RealDisk::open(dir).unwrap();
        Storage::initialize(disk.clone(), ClusterId(1), ServerId(1), Completeness::Complete, Salt(1)).unwrap();
        let (mut storage, _) = Storage::open(disk, &Options::default()).unwrap();
        let leader_and_configs = [&[1][..], &quorate_zab::Configs::new([ServerId(1)]).encode()].concat();
        let mut frames = vec![Frame::encode(FrameKind::Marker, Zxid::new(Epoch(1), 0), 0, &leader_and_configs)];
        for time_ms in times_ms {
            let body = TxnBody::Ops { kind: RequestKind::Single, ops: std::iter::once(TxnOp::Check).collect() };
            let session = SessionId::NONE;
            let route = Route::default();
            let txn = Txn { time_ms: *time_ms, session, request: None, route, author: None, body };
            let last = frames.last().unwrap();
            frames.push(Frame::encode(FrameKind::Txn, last.zxid().next(), last.chain(), &txn.encode()));
        }
        storage.log.append(&frames, &LogHints::default()).unwrap();
    }

    #[test]
    fn replay_continues_from_backup_with_a_later_time() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("data");
        let backup = dir.path().join("backup");
        // The clock was ahead at the second txn.
        write_log(&log, &[1_000, 9_000, 2_000, 3_000]);
        let second = ReplayLimit { before: None, to: Some(Zxid::new(Epoch(1), 2)), to_time: None };
        let (_, chunks) = PointInTimeState::rebuild(None, &log, &second).unwrap().into_chunks();
        std::fs::write(&backup, chunks.flatten().collect::<Vec<u8>>()).unwrap();

        let rebuild = |time_ms| {
            let until = ReplayLimit { before: None, to: None, to_time: Some(time_ms) };
            PointInTimeState::rebuild(Some(&backup), &log, &until)
        };
        let state = rebuild(2_500).unwrap();
        assert_eq!((state.verified.header.position.zxid, state.tree.last_time_ms()), (Zxid::new(Epoch(1), 3), 2_000));
        let error = rebuild(1_500).map(drop).unwrap_err().to_string();
        assert!(error.contains("is too new"), "{error}");
    }
}
