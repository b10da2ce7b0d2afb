//! `Disk`: the threads that wait for the storage device.
//!
//! The log thread writes all submitted records as one batch and syncs once. Records that are submitted during a sync
//! form the next batch. The snapshot thread writes the state in the background, with pauses in which the log has the
//! device. A third thread writes each [`Confirmation`]. This module schedules the work of these threads;
//! [`crate::durable`] does the work.
//!
//! A failed write or sync of the log ends the process, because the content of the device is then unknown, and the
//! kernel reports such a failure only once. A deleted or replaced data directory also ends the process, because the
//! next start would not find acknowledged writes. A full disk is no failure, nor are too many open files: writes are
//! rejected until the log can grow.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use quorate_peers::ReceivePermit;
use quorate_replica::{DiskInput, DiskOp, Effects, SnapshotOp, SpaceLevel};
use quorate_storage::{LogError, RealDisk, SnapshotError, SnapshotInfo};
use quorate_sync::{Condvar, Mutex};
use quorate_types::LogHints;

use crate::durable::{Confirmation, LogDone, LogWork, NextConfirmation, SnapshotWork};
use crate::inbox::Inbox;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::summary::Summary;

/// Exit code after a failure of the storage device, or the loss of the data directory (`EX_IOERR`).
pub const EXIT_IO_ERROR: i32 = 74;

/// Interval between checks of a full disk for free space.
const FULL_RETRY: Duration = Duration::from_millis(200);

/// Idle time after which the log thread reserves space. If a client waits for each reply, it sends its next request
/// sooner, so this request does not wait for the reservation.
const IDLE_AFTER: Duration = Duration::from_millis(1);

/// A write that arrives while the log thread reserves space has to wait for that. After a step that took at least
/// [`SLOW_STEP`], the next one begins only once the log thread was idle for this multiple of its duration.
const SLOW_STEP_PAUSE: u32 = 20;
const SLOW_STEP: Duration = Duration::from_millis(20);

/// Interval between checks that the files of the log are still in the data directory.
const CHECK_FILES_INTERVAL: Duration = Duration::from_millis(500);

/// A snapshot is written at one chunk in this interval: 64 MiB per second. That leaves the driver, which encodes the
/// chunks, and the device to the writes of clients for most of the time.
const CHUNK_INTERVAL: Duration = Duration::from_millis(1);
/// Maximum delay that the following chunks make up for.
const CHUNK_DELAY_MAX: Duration = Duration::from_millis(20);
/// After a chunk, the log has the device for at least as long as the chunk took, up to this maximum.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// What to do if too many files are open.
const RAISE_FILE_LIMIT: &str = "raise the limit of open files (`ulimit -n`, or `LimitNOFILE=` of the systemd unit)";

#[derive(Debug)]
enum LogJob {
    Op(DiskOp),
    /// A snapshot was received from the leader, and stored beside the current data.
    Received(SnapshotInfo),
    /// Metadata of the batch that consists of the preceding operations.
    Hints(LogHints),
}

#[derive(Debug)]
enum SnapshotJob {
    Op(SnapshotOp),
    /// A snapshot was received from the leader, and stored beside the current data. The permit is held until the
    /// snapshot is adopted or discarded.
    Received(SnapshotInfo, ReceivePermit),
    /// The received snapshot will not be adopted.
    Discard,
}

/// Owns the disk threads and their queues.
pub struct Disk {
    log: Arc<DiskQueue<LogJob>>,
    snapshots: Arc<DiskQueue<SnapshotJob>>,
    threads: [JoinHandle<()>; 3],
}

impl Disk {
    /// Starts the threads, which report to `inbox`.
    pub fn start(
        log_work: LogWork<RealDisk>,
        snapshot_work: SnapshotWork<RealDisk>,
        inbox: &Inbox,
        metrics: &Arc<Metrics>,
    ) -> std::io::Result<Disk> {
        let log = Arc::new(DiskQueue::default());
        let snapshots = Arc::new(DiskQueue::default());
        let confirmations = Arc::new(DiskQueue::default());
        let log_thread = LogThread {
            jobs: Arc::clone(&log),
            confirmations: Arc::clone(&confirmations),
            work: log_work,
            hints: LogHints::default(),
            inbox: inbox.clone(),
            metrics: Arc::clone(metrics),
        };
        let snapshot_thread = SnapshotThread {
            jobs: Arc::clone(&snapshots),
            work: snapshot_work,
            permit: None,
            snapshot_began: Instant::now(),
            next_chunk_at: Instant::now(),
            inbox: inbox.clone(),
            metrics: Arc::clone(metrics),
        };
        let thread = |name: &str| std::thread::Builder::new().name(name.to_owned());
        let threads = [
            thread("log").spawn(move || log_thread.run())?,
            thread("snapshot").spawn(move || snapshot_thread.run())?,
            thread("confirmation").spawn(move || write_confirmations(&confirmations))?,
        ];
        Ok(Disk { log, snapshots, threads })
    }

    /// Queues the disk operations of a turn. Never blocks.
    pub(crate) fn submit(&self, effects: &mut Effects) {
        if !effects.disk.is_empty() {
            self.log.push(effects.disk.drain(..).map(LogJob::Op).chain([LogJob::Hints(effects.hints)]));
        }
        if !effects.snapshot.is_empty() {
            self.snapshots.push(effects.snapshot.drain(..).map(SnapshotJob::Op));
        }
    }

    /// Announces a snapshot that was received from the leader. Must be called before the replica processes the
    /// snapshot.
    pub(crate) fn announce_received(&self, info: SnapshotInfo, permit: ReceivePermit) {
        self.log.push([LogJob::Received(info.clone())]);
        self.snapshots.push([SnapshotJob::Received(info, permit)]);
    }

    /// Releases the permit of a received snapshot that will not be adopted.
    pub(crate) fn discard_received(&self) {
        self.snapshots.push([SnapshotJob::Discard]);
    }

    /// Stops the threads: finishes and closes the log, and aborts a snapshot in progress.
    pub(crate) async fn stop(self) {
        self.snapshots.close();
        self.log.close();
        let join = || self.threads.into_iter().all(|thread| thread.join().is_ok());
        if !matches!(tokio::task::spawn_blocking(join).await, Ok(true)) {
            tracing::error!("a disk thread has panicked: report this as a bug");
        }
    }
}

struct LogThread {
    jobs: Arc<DiskQueue<LogJob>>,
    confirmations: Arc<DiskQueue<Confirmation<RealDisk>>>,
    work: LogWork<RealDisk>,
    hints: LogHints,
    inbox: Inbox,
    metrics: Arc<Metrics>,
}

impl LogThread {
    fn run(mut self) {
        let mut jobs = Vec::new();
        let mut ops = Vec::new();
        // Whether `LogWork::idle` has more to do. At the start it may have to reserve a spare segment.
        let mut unfinished = true;
        let started = Instant::now();
        let mut last_check = started;
        let mut idle_since = started;
        let mut pause = Duration::ZERO;
        loop {
            let idle_after = match (unfinished, self.work.is_low()) {
                (true, false) => IDLE_AFTER.max(pause),
                (true, true) => FULL_RETRY,
                (false, _) => CHECK_FILES_INTERVAL,
            };
            let now = Instant::now();
            let mut wait = idle_after.saturating_sub(now - idle_since).min(CHECK_FILES_INTERVAL);
            match self.work.next_confirmation(now - started) {
                NextConfirmation::Nothing => {}
                NextConfirmation::After(time) => wait = wait.min(time),
                NextConfirmation::Due(confirmation) => self.confirmations.push([confirmation]),
            }
            let taken = self.jobs.take(&mut jobs, Some(wait));
            let began = Instant::now();
            let is_idle_work_due = began - idle_since >= idle_after;
            let done = match taken {
                TakeResult::Items => self.write(&mut jobs, &mut ops).and_then(|done| {
                    self.report(done);
                    self.work.keep_space()
                }),
                TakeResult::Closed => break,
                TakeResult::Nothing if !is_idle_work_due => Ok(LogDone { unfinished, ..LogDone::default() }),
                TakeResult::Nothing if unfinished => self.work.idle(&self.hints),
                TakeResult::Nothing => Ok(LogDone::default()),
            };
            if taken == TakeResult::Items || is_idle_work_due {
                idle_since = Instant::now();
                let took = idle_since - began;
                pause = if took >= SLOW_STEP { SLOW_STEP_PAUSE * took } else { Duration::ZERO };
            }
            unfinished = self.report(done.unwrap_or_else(|error| exit_with_io_error(&error)));
            if last_check.elapsed() >= CHECK_FILES_INTERVAL {
                if self.work.check_files().unwrap_or_else(|error| exit_with_io_error(&error)) {
                    tracing::warn!("the file `meta` was deleted from the data directory, and is written again");
                }
                // Other programs may have filled the volume, long before the log needs its next segment.
                if !unfinished {
                    let done = self.work.idle(&self.hints).unwrap_or_else(|error| exit_with_io_error(&error));
                    unfinished = self.report(done);
                }
                last_check = Instant::now();
            }
        }
        self.confirmations.close();
        if let Err(error) = self.work.close() {
            tracing::warn!(error = %error, "cannot close the log; the next start will verify it");
        }
    }

    /// Writes one batch. Leaves `jobs` and `ops` empty.
    fn write(&mut self, jobs: &mut Vec<LogJob>, ops: &mut Vec<DiskOp>) -> Result<LogDone, LogError> {
        let mut record_bytes = Summary::default();
        let mut last_record_bytes = 0;
        for job in jobs.drain(..) {
            match job {
                LogJob::Op(op) => {
                    if let DiskOp::Append { frame, .. } = &op {
                        last_record_bytes = frame.bytes().len() as u64;
                        record_bytes.add(last_record_bytes);
                    }
                    ops.push(op);
                }
                LogJob::Received(info) => self.work.set_received(info),
                LogJob::Hints(hints) => self.hints = hints,
            }
        }
        let began = Instant::now();
        let done = self.work.write(ops, &self.hints)?;
        if record_bytes.count > 0 {
            self.metrics.observe_log_batch(&record_bytes, last_record_bytes, began.elapsed());
        }
        Ok(done)
    }

    /// Sends the reports to the replica, and logs changes of the free space. Returns whether [`LogWork::idle`] has more
    /// to do.
    fn report(&self, done: LogDone) -> bool {
        for input in done.inputs {
            match input {
                DiskInput::Space(level @ (SpaceLevel::Low | SpaceLevel::Exhausted)) => {
                    log_shortage(level, self.work.shortage());
                }
                DiskInput::Space(SpaceLevel::Short) => {
                    tracing::warn!("disk space short: snapshots are taken early; free some space")
                }
                DiskInput::Space(SpaceLevel::Ample) => tracing::info!("space for the log available again"),
                DiskInput::LogDamaged { is_new: true, .. } => _ = self.metrics.damaged_files.inc(),
                _ => {}
            }
            self.inbox.shared().report(input);
        }
        done.unfinished
    }
}

/// Writes the newest confirmation in the queue, until the queue is closed.
fn write_confirmations(queue: &DiskQueue<Confirmation<RealDisk>>) {
    let mut taken = Vec::new();
    let mut unwritten = None;
    while queue.take(&mut taken, unwritten.is_some().then_some(FULL_RETRY)) != TakeResult::Closed {
        let newest = taken.drain(..).next_back().or(unwritten);
        unwritten = newest.filter(|newest| !newest.write().unwrap_or_else(|error| exit_with_io_error(&error)));
    }
}

struct SnapshotThread {
    jobs: Arc<DiskQueue<SnapshotJob>>,
    work: SnapshotWork<RealDisk>,
    /// Permit of a received snapshot that is not adopted yet.
    permit: Option<ReceivePermit>,
    /// Start of the current snapshot.
    snapshot_began: Instant,
    next_chunk_at: Instant,
    inbox: Inbox,
    metrics: Arc<Metrics>,
}

impl SnapshotThread {
    fn run(mut self) {
        let mut jobs = Vec::new();
        while self.jobs.take(&mut jobs, None) != TakeResult::Closed {
            for job in jobs.drain(..) {
                if self.jobs.is_closed() {
                    // The writer deletes an incomplete snapshot. The next start writes another one.
                    return;
                }
                match job {
                    SnapshotJob::Op(op) => self.carry_out(op),
                    SnapshotJob::Received(info, permit) => {
                        self.work.set_received(info);
                        self.permit = Some(permit);
                    }
                    SnapshotJob::Discard => self.permit = None,
                }
            }
        }
    }

    fn carry_out(&mut self, op: SnapshotOp) {
        let began = Instant::now();
        if let SnapshotOp::Begin { base, .. } = &op {
            self.snapshot_began = began;
            tracing::info!(zxid = %base.position.zxid, "snapshot started");
        }
        let is_load = op == SnapshotOp::Load;
        let is_adoption = matches!(op, SnapshotOp::Adopt { .. });
        let input = match self.work.carry_out(op, || !self.jobs.is_closed()) {
            Ok(None) => {
                if is_adoption {
                    self.permit = None;
                }
                return;
            }
            Ok(Some(input)) => input,
            Err(SnapshotError::Io(error)) if is_load && error.is_too_many_files() => {
                self.jobs.pause(FULL_RETRY);
                DiskInput::SnapshotLoading
            }
            Err(error) if is_load => {
                tracing::error!(
                    %error,
                    "cannot load the leader's snapshot, stopping. The data is unchanged: check the disk, and start the \
                     server again"
                );
                std::process::exit(EXIT_IO_ERROR)
            }
            Err(error) => {
                let remedy = match &error {
                    SnapshotError::Io(error) if error.is_too_many_files() => RAISE_FILE_LIMIT,
                    _ => "check the disk",
                };
                tracing::error!(error = %error, "cannot write snapshot: {remedy}");
                self.metrics.snapshot_failed();
                DiskInput::SnapshotFailed
            }
        };
        match &input {
            DiskInput::Checked(checked) if checked.damage.is_some() => _ = self.metrics.damaged_files.inc(),
            DiskInput::BackupWritten(zxid) => tracing::info!(%zxid, "temporary snapshot written for a backup"),
            DiskInput::SnapshotWritten { position, .. } => {
                let took = self.snapshot_began.elapsed();
                let took_ms = took.as_millis() as u64;
                tracing::info!(zxid = %position.zxid, took_ms, "snapshot written and verified");
                self.metrics.snapshot_written(took);
            }
            _ => {}
        }
        let pauses = input == DiskInput::SnapshotReady && !self.work.must_hurry();
        // The driver encodes the next chunk during the pause.
        self.inbox.shared().report(input);
        if pauses {
            let now = Instant::now();
            self.next_chunk_at = (self.next_chunk_at + CHUNK_INTERVAL + CHUNK_DELAY_MAX).max(now) - CHUNK_DELAY_MAX;
            self.jobs.pause((self.next_chunk_at - now).max(now - began).min(PAUSE_MAX));
        }
    }
}

/// Logs why writes are rejected, and what to do.
fn log_shortage(level: SpaceLevel, shortage: Option<&LogError>) {
    let error = shortage.map(tracing::field::display);
    match shortage {
        Some(LogError::TooManyFiles(_)) => tracing::error!(
            ?level,
            error,
            "too many open files: writes are rejected until the log can open a file. If this recurs, {RAISE_FILE_LIMIT}"
        ),
        _ => {
            tracing::error!(?level, error, "disk full: writes are rejected until a snapshot or an operator frees space")
        }
    }
}

/// Ends the process after a failure of the storage device, or the loss of the data directory.
fn exit_with_io_error(error: &LogError) -> ! {
    match error {
        LogError::Missing(_) => tracing::error!(
            %error,
            "data directory missing, stopping: the next start would not find acknowledged writes. Restore the data \
             directory, or start with an empty one"
        ),
        _ => tracing::error!(
            %error,
            "storage device failed, stopping: its content is unknown. Check the device and its file system, then start \
             the server again, which verifies its data"
        ),
    }
    std::process::exit(EXIT_IO_ERROR)
}

/// A queue from the driver to a disk thread, which takes all items at once.
///
/// The queue has no limit of its own, because the replica limits the pending items. So a push never waits for the disk.
#[derive(Debug)]
pub(crate) struct DiskQueue<T> {
    state: Mutex<State<T>>,
    filled: Condvar,
}

#[derive(Debug)]
struct State<T> {
    items: Vec<T>,
    closed: bool,
}

/// What [`DiskQueue::take`] has taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TakeResult {
    Items,
    /// No items yet.
    Nothing,
    /// No items, and there will be none, because the queue is closed.
    Closed,
}

impl<T> Default for DiskQueue<T> {
    fn default() -> Self {
        DiskQueue { state: Mutex::new(State { items: Vec::new(), closed: false }), filled: Condvar::new() }
    }
}

impl<T> DiskQueue<T> {
    pub(crate) fn push(&self, items: impl IntoIterator<Item = T>) {
        self.state.lock().items.extend(items);
        self.filled.notify_one();
    }

    pub(crate) fn close(&self) {
        self.state.lock().closed = true;
        self.filled.notify_one();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().closed
    }

    /// Moves all items to `into`, which must be empty. If there are none, waits for at most `wait`, or without a limit
    /// if `wait` is `None`.
    pub(crate) fn take(&self, into: &mut Vec<T>, wait: Option<Duration>) -> TakeResult {
        assert!(into.is_empty(), "{} items were not processed", into.len());
        let mut state = self.state.lock();
        if state.items.is_empty() && !state.closed {
            match wait {
                Some(Duration::ZERO) => {}
                Some(wait) => {
                    self.filled.wait_for(state.for_condvar(), wait);
                }
                None => self.filled.wait_while(state.for_condvar(), |state| state.items.is_empty() && !state.closed),
            }
        }
        std::mem::swap(&mut state.items, into);
        match (into.is_empty(), state.closed) {
            (false, _) => TakeResult::Items,
            (true, false) => TakeResult::Nothing,
            (true, true) => TakeResult::Closed,
        }
    }

    /// Sleeps for `pause`, or until the queue is closed. New items do not end the pause.
    pub(crate) fn pause(&self, pause: Duration) {
        let deadline = std::time::Instant::now() + pause;
        let mut state = self.state.lock();
        while !state.closed && !self.filled.wait_until(state.for_condvar(), deadline).timed_out() {}
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn takes_all_items_in_order() {
        let queue = DiskQueue::default();
        queue.push([1, 2]);
        queue.push([3]);
        let mut items = Vec::new();
        assert_eq!(queue.take(&mut items, None), TakeResult::Items);
        assert_eq!(items, [1, 2, 3]);
        items.clear();
        assert_eq!(queue.take(&mut items, Some(Duration::ZERO)), TakeResult::Nothing);
        queue.push([4]);
        queue.close();
        assert_eq!(queue.take(&mut items, None), TakeResult::Items);
        items.clear();
        assert_eq!(queue.take(&mut items, None), TakeResult::Closed);
    }

    #[test]
    fn push_and_close_wake_the_thread() {
        let queue = Arc::new(DiskQueue::default());
        let thread = std::thread::spawn({
            let queue = Arc::clone(&queue);
            move || {
                let mut items = Vec::new();
                let mut sum = 0;
                while queue.take(&mut items, None) == TakeResult::Items {
                    sum += items.drain(..).sum::<u32>();
                }
                sum
            }
        });
        for item in 1..=100 {
            queue.push([item]);
        }
        queue.close();
        assert_eq!(thread.join().unwrap(), 5050);
    }
}
