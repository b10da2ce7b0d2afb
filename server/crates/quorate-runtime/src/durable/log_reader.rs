//! `LogReader`: finds the snapshot from which a [`Replay`] has to begin, and feeds it the files. It also prunes the
//! archive. Any thread can use it while the disk threads write.
//!
//! If a file is damaged or was purged meanwhile, or a restore is in the way, the replay begins again at a later
//! snapshot. So each of these only shortens the history, and nothing but this answer is affected.

use std::ops::ControlFlow;
use std::sync::Arc;

use quorate_replica::history::PastState;
use quorate_replica::{Interruption, Question, Replay};
use quorate_storage::archive::Base;
use quorate_storage::{Disk, IoError, Retention, SnapshotError, StoredLog};
use quorate_sync::Mutex;
use quorate_tree::{Excerpt, ExcerptDecoder, Scope, Tenants, time_and_timeline};
use quorate_types::{Caller, Code, Error, LogPosition, Timeline, Zxid};

use super::LogWork;
use super::disk_scrubber::Segments;

/// The memory for ACLs that the subtree may turn out to need. Beyond it, a snapshot may have to be read twice.
const SPARE_ACL_BYTES: usize = 4 * 1024 * 1024;

#[derive(Clone)]
pub struct LogReader<D: Disk> {
    disk: D,
    segments: Arc<Mutex<Segments>>,
    hash_seed: u64,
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
    /// The text is for the server's log.
    Unreadable(String),
    /// Another base would not help.
    Final(Error),
}

fn unreadable(error: impl std::fmt::Display) -> Failure {
    Failure::Unreadable(error.to_string())
}

impl<D: Disk> LogReader<D> {
    pub(super) fn new(disk: D, log: &LogWork<D>, hash_seed: u64) -> LogReader<D> {
        LogReader { disk, segments: Arc::clone(&log.segments), hash_seed }
    }

    /// The last durable record.
    #[must_use]
    pub fn last(&self) -> Zxid {
        self.segments.lock().extents.last().map_or(Zxid::ZERO, |extent| extent.last())
    }

    /// Removes from the archive what `retention` does not keep. Returns the oldest state of the `current` timeline from
    /// which the log can be replayed.
    ///
    /// # Errors
    /// None is fatal. If a file cannot be read, nothing is removed: it may be readable again at the next call.
    pub fn prune(
        &self,
        retention: &Retention,
        current: Option<Timeline>,
        now_ms: i64,
    ) -> Result<Option<Base>, IoError> {
        let log = self.list()?;
        let Bases { readable: bases, first_current, failure } = bases_of(&log, current);
        if let Some(error) = failure {
            return Err(error);
        }
        let oldest = log.prune(&bases, retention, now_ms)?;
        let first_current = bases.get(first_current).copied();
        Ok(oldest.zip(first_current).map(|(oldest, first)| if oldest.zxid < first.zxid { first } else { oldest }))
    }

    /// Replays the log up to `present`, which has to be committed and durable. Calls `on_progress` for each record and
    /// each chunk of the snapshot, and ends with its error.
    ///
    /// # Errors
    /// [`Code::Compacted`] if the log does not reach back far enough to answer anything.
    pub fn replay(
        &self,
        question: &Question,
        caller: &Arc<Caller>,
        tenants: Option<Arc<Tenants>>,
        present: Zxid,
        mut on_progress: impl FnMut(Progress) -> Result<(), Error>,
    ) -> Result<Replay, Error> {
        let log = self.list().map_err(|error| damage_error(&error.to_string()))?;
        let mut bases = bases_of(&log, None).readable;
        bases.retain(|base| base.zxid <= present);
        let first = bases.iter().rposition(|base| question.is_covered_from(state_of(base))).unwrap_or(0);
        let scope = question.scope(caller, tenants);
        let mut barrier = None;
        let mut damage = None;
        for base in &bases[first..] {
            if barrier.is_some_and(|barrier: PastState| base.zxid < barrier.zxid) {
                continue;
            }
            if !question.is_begun_from(state_of(base)) {
                return Err(damage.unwrap_or_else(|| question.too_old(state_of(base))));
            }
            let replayed =
                self.load(&log, base.zxid, scope.clone(), &mut on_progress).and_then(|(excerpt, position)| {
                    let replay = Replay::new(question.clone(), Arc::clone(caller), excerpt);
                    follow(replay, &log, position, present, &mut on_progress)
                });
            match replayed {
                Ok(replay) => return Ok(replay),
                Err(Failure::Barrier(state)) => barrier = Some(state),
                Err(Failure::Unreadable(reason)) => damage = Some(damage_error(&reason)),
                Err(Failure::Final(error)) => return Err(error),
            }
        }
        let no_base = || Error::new(Code::Compacted, "this server has no snapshot from which to read its log yet");
        Err(damage.or(barrier.map(|barrier| question.too_old(barrier))).unwrap_or_else(no_base))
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
            let mut snapshot = log.read_snapshot(base).map_err(unreadable)?;
            while let Some(chunk) = snapshot.next_chunk().map_err(unreadable)? {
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
    match ended.map_err(unreadable)? {
        ControlFlow::Break(ended) => ended.map(|_| replay),
        ControlFlow::Continue(()) => Err(unreadable(format_args!("the log lacks zxid {present}"))),
    }
}

/// The states from which a log can be replayed.
#[derive(Default)]
struct Bases {
    /// Oldest first, without the snapshots whose beginning is corrupt or cannot be read.
    readable: Vec<Base>,
    /// The index after the last base that is known to be of an earlier timeline.
    first_current: usize,
    /// Why a snapshot is left out that may be intact.
    failure: Option<IoError>,
}

fn bases_of<D: Disk>(log: &StoredLog<D>, current: Option<Timeline>) -> Bases {
    let mut bases = Bases::default();
    if log.start() == Zxid::ZERO {
        bases.readable.push(Base::default());
    }
    for zxid in log.snapshots() {
        let beginning = log.read_snapshot(zxid).and_then(|mut file| Ok((file.next_chunk()?, file.file_bytes())));
        let (chunk, bytes) = match beginning {
            Ok((Some(chunk), bytes)) => (chunk, bytes),
            Ok((None, _)) | Err(SnapshotError::Corrupt(_) | SnapshotError::NotFound(_)) => continue,
            Err(SnapshotError::Io(error) | SnapshotError::Full(error)) => {
                bases.failure = Some(error);
                continue;
            }
        };
        let Ok((time_ms, timeline)) = time_and_timeline(&chunk) else { continue };
        bases.readable.push(Base { zxid, time_ms, bytes });
        if timeline.zip(current).is_some_and(|(timeline, current)| timeline.id != current.id) {
            bases.first_current = bases.readable.len();
        }
    }
    bases
}

fn state_of(base: &Base) -> PastState {
    PastState { zxid: base.zxid, time_ms: base.time_ms }
}

/// Only the server's log gets the reason, which names files.
fn damage_error(reason: &str) -> Error {
    tracing::warn!(error = reason, "cannot read the past from the log");
    Error::new(Code::Unavailable, "a file of this server's log is damaged, or was just purged: ask another server")
}
