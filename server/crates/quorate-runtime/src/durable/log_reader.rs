//! `LogReader`: finds the snapshot from which a [`Replay`] has to begin, and feeds it the files. It also prunes the
//! archive. Any thread can use it while the disk threads write.
//!
//! If a file cannot be read, or a restore is in the way, the replay begins again at a later snapshot. After a restore,
//! the history ends there. After a file that cannot be read, a question that reaches further back is an error.

use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::sync::Arc;

use quorate_replica::history::PastState;
use quorate_replica::{Interruption, Question, Replay};
use quorate_storage::archive::Base;
use quorate_storage::{Disk, IoError, LogError, Retention, SnapshotError, StoredLog};
use quorate_sync::Mutex;
use quorate_tree::{Excerpt, ExcerptDecoder, Scope, TenantRecord, Tenants, time_and_timeline};
use quorate_types::{Caller, Code, Error, Frame, LogPosition, Timeline, TimelineId, Txn, TxnBody, Zxid};

use super::LogWork;
use super::disk_scrubber::Segments;

/// The memory for ACLs that the subtree may turn out to need. Beyond it, a snapshot may have to be read twice.
const SPARE_ACL_BYTES: usize = 4 * 1024 * 1024;

/// The number of records within which the first leader of an ensemble has chosen the id of its timeline.
const FIRST_RECORDS: usize = 64;

#[derive(Clone)]
pub struct LogReader<D: Disk> {
    disk: D,
    segments: Arc<Mutex<Segments>>,
    hash_seed: u64,
    /// The newest base from which a replay has met a damaged file.
    damaged: Arc<Mutex<Option<Zxid>>>,
}

/// How far back the files reach.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reach {
    /// The time of the oldest state from which the log can be replayed; 0 for the empty state.
    pub since_ms: Option<i64>,
    /// Whether a damaged file hides earlier states.
    pub is_damaged: bool,
    pub archive_bytes: u64,
}

/// The part of the log that a replay may reveal.
#[derive(Clone, Copy, Debug)]
pub struct Span {
    /// The time at which the retention ends.
    pub horizon_ms: i64,
    pub present: Zxid,
}

/// How far a replay has come.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    pub percent: u32,
    pub subtree_bytes: usize,
    pub history_bytes: usize,
}

/// Why a replay from one base has not reached the present.
enum Failure {
    Barrier(PastState),
    /// A file was purged meanwhile.
    Purged,
    /// The text is for the server's log.
    Unreadable(String),
    /// Another base would not help.
    Final(Error),
}

fn unreadable(error: impl std::fmt::Display) -> Failure {
    Failure::Unreadable(error.to_string())
}

impl From<SnapshotError> for Failure {
    fn from(error: SnapshotError) -> Failure {
        match error {
            SnapshotError::NotFound(_) => Failure::Purged,
            error => unreadable(error),
        }
    }
}

impl From<LogError> for Failure {
    fn from(error: LogError) -> Failure {
        match error {
            LogError::Io(error) if error.source.kind() == ErrorKind::NotFound => Failure::Purged,
            error => unreadable(error),
        }
    }
}

impl<D: Disk> LogReader<D> {
    pub(super) fn new(disk: D, log: &LogWork<D>, hash_seed: u64) -> LogReader<D> {
        LogReader { disk, segments: Arc::clone(&log.segments), hash_seed, damaged: Arc::default() }
    }

    /// The last durable record.
    #[must_use]
    pub fn last(&self) -> Zxid {
        self.segments.lock().extents.last().map_or(Zxid::ZERO, |extent| extent.last())
    }

    /// Removes from the archive what `retention` does not keep. `timeline` and `tenants` are those of the present.
    ///
    /// # Errors
    /// None is fatal. If a file cannot be read, nothing is removed: it may be readable again at the next call.
    pub fn prune(
        &self,
        retention: &Retention,
        timeline: Option<Timeline>,
        tenants: Option<&Tenants>,
        now_ms: i64,
    ) -> Result<Reach, IoError> {
        let log = self.list()?;
        let Bases { usable: mut bases, timelines, failure } = bases_of(&log);
        if let Some(error) = failure {
            return Err(error);
        }
        mark_restores(&mut bases, &timelines, tenants);
        let (Some(oldest), archive_bytes) = log.prune(&bases, retention, now_ms)? else { return Ok(Reach::default()) };
        let is_replaced = |id: &Option<TimelineId>| id.zip(timeline).is_some_and(|(id, current)| id != current.id);
        let first_current = timelines.iter().rposition(is_replaced).map_or(0, |last| last + 1);
        let damaged = self.damaged.lock().filter(|damaged| *damaged >= oldest.zxid);
        let is_intact = |base: &&Base| base.zxid >= oldest.zxid && Some(base.zxid) > damaged;
        let since_ms = bases[first_current..].iter().find(is_intact).map(|base| base.time_ms);
        Ok(Reach { since_ms, is_damaged: damaged.is_some(), archive_bytes })
    }

    /// Replays the log up to `present`, which has to be committed and durable. The answer has nothing that was gone
    /// before `horizon_ms`. Calls `on_progress` for each record and each chunk of the snapshot, and ends with its
    /// error.
    ///
    /// # Errors
    /// [`Code::Compacted`] if the log does not reach back far enough to answer anything.
    pub fn replay(
        &self,
        question: &Question,
        caller: &Arc<Caller>,
        tenants: Option<Arc<Tenants>>,
        Span { horizon_ms, present }: Span,
        mut on_progress: impl FnMut(Progress) -> Result<(), Error>,
    ) -> Result<Replay, Error> {
        let log = self.list().map_err(|error| damage_error(&error.to_string()))?;
        let Bases { usable: mut bases, failure, .. } = bases_of(&log);
        bases.retain(|base| base.zxid <= present);
        let last_expired = bases.iter().take_while(|base| base.time_ms < horizon_ms).count().checked_sub(1);
        let first = bases.iter().rposition(|base| question.is_covered_from(state_of(base))).max(last_expired);
        let scope = question.scope(caller, tenants);
        let mut barrier = None;
        let mut damage = match (failure, first) {
            (Some(error), None) => Some(damage_error(&error.to_string())),
            _ => None,
        };
        for base in &bases[first.unwrap_or(0)..] {
            if barrier.is_some_and(|barrier: PastState| base.zxid < barrier.zxid) {
                continue;
            }
            if !question.is_begun_from(state_of(base)) {
                let oldest = PastState { zxid: base.zxid, time_ms: base.time_ms.max(horizon_ms) };
                return Err(damage.unwrap_or_else(|| question.too_old(oldest)));
            }
            let replayed =
                self.load(&log, base.zxid, scope.clone(), &mut on_progress).and_then(|(excerpt, position)| {
                    let replay = Replay::new(question.clone(), Arc::clone(caller), excerpt, horizon_ms);
                    follow(replay, question, &log, position, present, &mut on_progress)
                });
            match replayed {
                Ok(mut replay) => {
                    self.record_intact(base.zxid);
                    if damage.is_some() {
                        replay.mark_after_damage();
                    }
                    return Ok(replay);
                }
                Err(Failure::Barrier(state)) => {
                    barrier = Some(state);
                    damage = None;
                }
                Err(Failure::Purged) => damage = Some(purged_error()),
                Err(Failure::Unreadable(reason)) => {
                    self.record_damaged(base.zxid);
                    damage = Some(damage_error(&reason));
                }
                Err(Failure::Final(error)) => return Err(error),
            }
        }
        let no_base = || Error::new(Code::Compacted, "this server has no snapshot from which to read its log yet");
        Err(damage.or(barrier.map(|barrier| question.too_old(barrier))).unwrap_or_else(no_base))
    }

    fn record_damaged(&self, base: Zxid) {
        let mut damaged = self.damaged.lock();
        *damaged = damaged.max(Some(base));
    }

    /// An error of the disk can pass.
    fn record_intact(&self, base: Zxid) {
        let mut damaged = self.damaged.lock();
        if damaged.is_some_and(|damaged| base <= damaged) {
            *damaged = None;
        }
    }

    fn list(&self) -> Result<StoredLog<D>, IoError> {
        let extents = self.segments.lock().extents.clone();
        StoredLog::list(self.disk.clone(), &extents)
    }

    fn load(
        &self,
        log: &StoredLog<D>,
        base: Zxid,
        scope: Scope,
        on_progress: &mut impl FnMut(Progress) -> Result<(), Error>,
    ) -> Result<(Excerpt, LogPosition), Failure> {
        if base == Zxid::ZERO {
            return Ok((Excerpt::new(scope, self.hash_seed), LogPosition::default()));
        }
        let mut decoder = ExcerptDecoder::new(scope, self.hash_seed, SPARE_ACL_BYTES);
        loop {
            let mut snapshot = log.read_snapshot(base)?;
            while let Some(chunk) = snapshot.next_chunk()? {
                decoder.push(&chunk).map_err(unreadable)?;
                let progress = Progress { percent: 0, subtree_bytes: decoder.memory_in_use(), history_bytes: 0 };
                on_progress(progress).map_err(Failure::Final)?;
            }
            decoder = match decoder.finish().map_err(unreadable)? {
                ControlFlow::Break(excerpt) => return Ok((excerpt, snapshot.header().position)),
                ControlFlow::Continue(second_pass) => second_pass,
            };
        }
    }
}

/// Pushes the records after `position` up to `present`.
fn follow<D: Disk>(
    mut replay: Replay,
    question: &Question,
    log: &StoredLog<D>,
    position: LogPosition,
    present: Zxid,
    on_progress: &mut impl FnMut(Progress) -> Result<(), Error>,
) -> Result<Replay, Failure> {
    if position.zxid == present {
        return Ok(replay);
    }
    let mut push = |frame, percent| {
        replay.push(&frame).map_err(|interruption| match interruption {
            Interruption::Barrier(state) => Failure::Barrier(state),
            Interruption::Expired(oldest) => Failure::Final(question.too_old(oldest)),
            Interruption::UnknownTxn(error) => unreadable(error),
        })?;
        let progress =
            Progress { percent, subtree_bytes: replay.subtree_bytes(), history_bytes: replay.history_bytes() };
        on_progress(progress).map_err(Failure::Final)?;
        Ok(frame.zxid() == present)
    };
    let ended = log.visit(position, |frame, percent| match push(frame, percent) {
        Ok(false) => ControlFlow::Continue(()),
        ended => ControlFlow::Break(ended),
    });
    match ended? {
        ControlFlow::Break(ended) => ended.map(|_| replay),
        ControlFlow::Continue(()) => Err(unreadable(format_args!("the log lacks zxid {present}"))),
    }
}

/// The states from which a log can be replayed.
#[derive(Default)]
struct Bases {
    /// Oldest first, without the later snapshots whose beginning is corrupt or cannot be read.
    usable: Vec<Base>,
    /// The timeline of each of them, if that is known.
    timelines: Vec<Option<TimelineId>>,
    /// Why a snapshot is left out that may be intact.
    failure: Option<IoError>,
}

fn bases_of<D: Disk>(log: &StoredLog<D>) -> Bases {
    let mut bases = Bases::default();
    let mut previous_ms = i64::MIN;
    if log.start() == Zxid::ZERO {
        let first = first_timeline(log);
        bases.usable.push(Base::default());
        bases.timelines.push(first.map(|(id, _)| id));
        previous_ms = first.map_or(previous_ms, |(_, time_ms)| time_ms);
    }
    for zxid in log.snapshots() {
        let beginning = log.read_snapshot(zxid).and_then(|mut file| Ok((file.next_chunk()?, file.file_bytes())));
        let (chunk, bytes) = match beginning {
            Ok((Some(chunk), bytes)) => (chunk, bytes),
            // No other base can stand in for the oldest one. A replay from it fails, and so reports the damage.
            Err(SnapshotError::Corrupt(_)) if bases.usable.is_empty() => {
                bases.usable.push(Base { zxid, ..Base::default() });
                bases.timelines.push(None);
                continue;
            }
            Ok((None, _)) | Err(SnapshotError::Corrupt(_) | SnapshotError::NotFound(_)) => continue,
            Err(SnapshotError::Io(error) | SnapshotError::Full(error)) => {
                bases.failure = Some(error);
                continue;
            }
        };
        let Ok((time_ms, timeline)) = time_and_timeline(&chunk) else { continue };
        // A time from a clock that was behind would make all that came before seem expired.
        let follows_break = time_ms < previous_ms;
        bases.usable.push(Base { zxid, time_ms: time_ms.max(previous_ms), bytes, follows_break });
        previous_ms = time_ms;
        bases.timelines.push(timeline.map(|timeline| timeline.id));
    }
    bases
}

/// The timeline with which a log begins at the empty state, and the time of that txn.
fn first_timeline<D: Disk>(log: &StoredLog<D>) -> Option<(TimelineId, i64)> {
    let mut count = 0;
    let look_at = |frame: Frame, _| {
        count += 1;
        match Txn::decode(frame.payload()) {
            Ok(Txn { body: TxnBody::SetTimelineId(id), time_ms, .. }) => ControlFlow::Break(Some((id, time_ms))),
            _ if count == FIRST_RECORDS => ControlFlow::Break(None),
            _ => ControlFlow::Continue(()),
        }
    };
    log.visit(LogPosition::default(), look_at).ok()?.break_value()?
}

/// A restore of the whole state begins a new timeline. Of a tenant, only the last restore matters.
fn mark_restores(bases: &mut [Base], timelines: &[Option<TimelineId>], tenants: Option<&Tenants>) {
    for (base, pair) in bases.iter_mut().skip(1).zip(timelines.windows(2)) {
        base.follows_break |= pair[0] != pair[1];
    }
    for restore in tenants.into_iter().flat_map(Tenants::iter).filter_map(TenantRecord::last_restore) {
        if let Some(base) = bases.iter_mut().find(|base| base.zxid >= restore) {
            base.follows_break = true;
        }
    }
}

fn state_of(base: &Base) -> PastState {
    PastState { zxid: base.zxid, time_ms: base.time_ms }
}

/// Only the server's log gets the reason, which names files.
fn damage_error(reason: &str) -> Error {
    tracing::warn!(error = reason, "cannot read the past from the log");
    Error::new(Code::Unavailable, "a file of this server's log is damaged: ask another server")
}

fn purged_error() -> Error {
    Error::new(Code::Unavailable, "a file of this server's log was just purged: ask again")
}
