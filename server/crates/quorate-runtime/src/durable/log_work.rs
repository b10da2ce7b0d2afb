//! `LogWork`: writes the log, with one sync for a whole batch, and the meta record, which has the accepted epoch.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use quorate_replica::{DiskInput, DiskOp, SpaceLevel};
use quorate_storage::{Completeness, Disk, Disposal, Log, LogError, Meta, MetaFile, SnapshotInfo, Space};
use quorate_sync::Mutex;
use quorate_types::{Frame, LogHints, ServerId, Zxid};
use quorate_zab::LogRead;

use super::confirmation::{Confirmation, ConfirmationTimer, NextConfirmation};
use super::disk_scrubber::{Segments, report_log_damage};

/// Number of batches without idle time after which the log thread reserves a spare segment anyway.
const BUSY_BATCHES_MAX: u32 = 4;

/// Space counts as short if there is room for fewer segments than this, besides the spare one.
const SHORT_SEGMENTS: u64 = 16;

/// Space for the log below which even deletes are rejected.
const EXHAUSTED_BYTES: u64 = 512 * 1024;

/// Maximum of [`DiskInput::Room`], so that it does not change on a large disk.
const ROOM_BYTES_MAX: u64 = 1 << 30;

/// The state of the log thread.
pub struct LogWork<D: Disk> {
    log: Log<D>,
    /// Locked while a [`Confirmation`] is written. Only operations that have to change the record wait for that.
    pub(super) meta: Arc<Mutex<MetaFile<D>>>,
    pub(super) segments: Arc<Mutex<Segments>>,
    confirmation_timer: ConfirmationTimer,
    boot_id: u64,
    /// See [`quorate_storage::Options::archives`].
    pub(super) archives: bool,
    /// Operations that wait for disk space, in order.
    waiting: VecDeque<DiskOp>,
    /// Why the first waiting operation has failed.
    refusal: Option<LogError>,
    /// Zxid up to which the log has to be purged: that of the oldest snapshot that is kept. `None` once that is done.
    pending_purge: Option<Zxid>,
    /// Snapshot that was received from the leader, for [`DiskOp::Install`].
    received: Option<SnapshotInfo>,
    /// The level that was last reported to the replica.
    level: SpaceLevel,
    /// The room that was last reported to the replica; `None` before the first batch.
    room_bytes: Option<u64>,
    /// Size of the records that were appended since the room was measured.
    unmeasured_bytes: u64,
    /// Batches since the last step that reserved space.
    busy_batches: u32,
    /// Buffer of [`LogWork::append_records`].
    frames: Vec<Frame>,
}

/// Result of an operation of [`LogWork`].
#[derive(Debug, Default, PartialEq)]
pub struct LogDone {
    /// Reports for the replica, in order.
    pub inputs: Vec<DiskInput>,
    /// Whether [`LogWork::idle`] has more to do.
    pub unfinished: bool,
}

impl<D: Disk> LogWork<D> {
    pub(crate) fn new(log: Log<D>, meta: MetaFile<D>, boot_id: u64) -> LogWork<D> {
        let mut segments = Segments::default();
        segments.update(&log);
        LogWork {
            log,
            segments: Arc::new(Mutex::new(segments)),
            meta: Arc::new(Mutex::new(meta)),
            confirmation_timer: ConfirmationTimer::default(),
            boot_id,
            archives: false,
            waiting: VecDeque::new(),
            refusal: None,
            pending_purge: None,
            received: None,
            level: SpaceLevel::Ample,
            room_bytes: None,
            unmeasured_bytes: 0,
            busy_batches: 0,
            frames: Vec::new(),
        }
    }

    /// Announces a snapshot that was received from the leader. Must be called before the replica processes the
    /// snapshot.
    pub fn set_received(&mut self, info: SnapshotInfo) {
        self.received = Some(info);
    }

    /// Calls [`LogWork::write`], then [`LogWork::keep_space`].
    ///
    /// # Errors
    /// The process must end, because the content of the disk is unknown.
    pub fn carry_out(&mut self, ops: &mut Vec<DiskOp>, hints: &LogHints) -> Result<LogDone, LogError> {
        let mut done = self.write(ops, hints)?;
        let kept = self.keep_space()?;
        done.inputs.extend(kept.inputs);
        done.unfinished = kept.unfinished;
        Ok(done)
    }

    /// Writes a batch: first the operations that already wait for disk space, then `ops`. Leaves `ops` empty.
    ///
    /// # Errors
    /// The process must end, because the content of the disk is unknown.
    pub fn write(&mut self, ops: &mut Vec<DiskOp>, hints: &LogHints) -> Result<LogDone, LogError> {
        self.waiting.extend(ops.drain(..));
        self.leave_condemned_segment()?;
        self.purge_first()?;
        self.refusal = None;
        let mut done = LogDone::default();
        let written = self.run_waiting(hints, &mut done.inputs);
        self.segments.lock().update(&self.log);
        // Before the replica learns that the batch is durable: it then applies as much more as there is room for.
        let is_measurement_due = match &written {
            Ok(_) => self.room_bytes.is_none() || self.unmeasured_bytes >= self.log.segment_bytes(),
            Err((_, error)) => !error.is_fatal(),
        };
        if is_measurement_due {
            self.report_room(self.log.free_bytes()?, &mut done);
        }
        match written {
            Ok(None) => {}
            Ok(Some(token)) => done.inputs.push(DiskInput::Synced { boot_id: self.boot_id, token }),
            Err((_, error)) if error.is_fatal() => return Err(error),
            Err((token, error)) => {
                let synced = token.map(|token| DiskInput::Synced { boot_id: self.boot_id, token });
                done.inputs.extend(synced);
                self.refusal = Some(error);
                self.report_level(SpaceLevel::Exhausted, &mut done);
            }
        }
        self.busy_batches += 1;
        done.unfinished = self.is_unfinished();
        Ok(done)
    }

    /// Reserves a spare segment if the log thread was not idle for some batches, and checks whether a full disk has
    /// space again. To be called after the replica got the reports of a batch, so that no client waits for this step.
    ///
    /// # Errors
    /// The process must end.
    pub fn keep_space(&mut self) -> Result<LogDone, LogError> {
        let mut done = LogDone::default();
        let wants_spare = !self.log.has_spare() && self.log.space() == Space::Unfinished;
        if self.is_low() || (wants_spare && self.busy_batches >= BUSY_BATCHES_MAX) {
            let space = self.prepare_space()?;
            self.report_space(space, &mut done)?;
        }
        done.unfinished = self.is_unfinished();
        Ok(done)
    }

    /// Reserves space for later batches, in small steps, and retries the operations and the purge that wait for space.
    ///
    /// # Errors
    /// The process must end.
    pub fn idle(&mut self, hints: &LogHints) -> Result<LogDone, LogError> {
        let mut done = LogDone::default();
        let space = self.prepare_space()?;
        if !self.waiting.is_empty() || self.pending_purge.is_some() {
            done = self.write(&mut Vec::new(), hints)?;
        }
        self.report_space(space, &mut done)?;
        done.unfinished = self.is_unfinished();
        Ok(done)
    }

    fn is_unfinished(&self) -> bool {
        self.log.space() != Space::Ready || !self.waiting.is_empty()
    }

    fn prepare_space(&mut self) -> Result<Space, LogError> {
        self.busy_batches = 0;
        self.log.prepare_spare()
    }

    /// To be called whenever the log thread is about to wait for operations. `now` is the time since any fixed moment.
    pub fn next_confirmation(&mut self, now: Duration) -> NextConfirmation<D> {
        self.confirmation_timer.next(&self.log, &self.meta, now)
    }

    /// Whether the disk is (almost) full, so that an immediate retry is useless.
    #[must_use]
    pub fn is_low(&self) -> bool {
        self.level >= SpaceLevel::Low
    }

    /// Why the log cannot grow: the disk is full, or too many files are open. `None` if it can.
    #[must_use]
    pub fn shortage(&self) -> Option<&LogError> {
        self.refusal.as_ref().or(self.log.shortage())
    }

    /// Checks that the next start will find the log and the meta record. Returns whether the meta record was deleted,
    /// and is written again. On a full disk or during a confirmation, that is left to the next check.
    ///
    /// # Errors
    /// The process must end, because the data directory was deleted, moved or replaced.
    pub fn check_files(&mut self) -> Result<bool, LogError> {
        match self.log.check_files(self.meta.try_lock().as_deref_mut()) {
            Err(error) if !error.is_fatal() => Ok(false),
            checked => checked,
        }
    }

    /// Confirms the last batch, and closes the log.
    ///
    /// # Errors
    /// The next start must verify the log.
    pub fn close(self) -> Result<(), LogError> {
        Confirmation::of(&self.log, &self.meta).write()?;
        self.log.close()
    }

    /// Ends a segment that a snapshot is to replace. A full disk needs the rest of its space, so a later batch does it.
    fn leave_condemned_segment(&mut self) -> Result<(), LogError> {
        if self.is_low() || !self.segments.lock().are_all_condemned() {
            return Ok(());
        }
        self.log.end_segment().or_else(|error| if error.is_fatal() { Err(error) } else { Ok(()) })
    }

    /// Repeats a purge that has failed. On a full disk, also executes the waiting purges first, because the other
    /// operations wait for the freed space. If a snapshot from the leader has to be installed, all operations keep
    /// their order, because a purge after the installation belongs to the new generation of the log.
    fn purge_first(&mut self) -> Result<(), LogError> {
        if self.is_low() && !self.waiting.iter().any(|op| matches!(op, DiskOp::Install { .. })) {
            for op in &self.waiting {
                if let DiskOp::Purge { oldest_kept } = op {
                    self.pending_purge = self.pending_purge.max(Some(*oldest_kept));
                }
            }
            self.waiting.retain(|op| !matches!(op, DiskOp::Purge { .. }));
        }
        self.purge()
    }

    /// Removes the log before the oldest snapshot that is kept. If this fails for lack of space, the next batch tries
    /// again, and no operation waits for it.
    fn purge(&mut self) -> Result<(), LogError> {
        let Some(oldest_kept) = self.pending_purge else { return Ok(()) };
        let disposal = if self.archives && !self.lacks_space() { Disposal::Archive } else { Disposal::Remove };
        match self.log.purge(oldest_kept, disposal) {
            Err(error) if !error.is_fatal() => Ok(()),
            purged => {
                self.pending_purge = None;
                purged
            }
        }
    }

    /// Executes the waiting operations. Returns the token of the last durable one, even if a later one fails.
    fn run_waiting(
        &mut self,
        hints: &LogHints,
        inputs: &mut Vec<DiskInput>,
    ) -> Result<Option<u64>, (Option<u64>, LogError)> {
        let mut durable = None;
        while let Some(op) = self.waiting.front() {
            let token = match op {
                DiskOp::Append { .. } => Some(self.append_what_fits(hints).map_err(|error| (durable, error))?),
                _ => self.run_one(inputs).map_err(|error| (durable, error))?,
            };
            durable = token.or(durable);
        }
        Ok(durable)
    }

    /// Executes the first waiting operation, which is not an append. Returns its token.
    fn run_one(&mut self, inputs: &mut Vec<DiskInput>) -> Result<Option<u64>, LogError> {
        let Some(op) = self.waiting.front() else { return Ok(None) };
        let token = op.token();
        match op {
            DiskOp::Append { .. } => unreachable!("appends are written together"),
            DiskOp::Promise { accepted_epoch, accepted_leader, .. } => {
                let accepted_leader = Some(*accepted_leader).filter(|leader| *leader != ServerId::default());
                self.write_meta(|meta| Meta { accepted_epoch: *accepted_epoch, accepted_leader, ..meta })?;
            }
            DiskOp::Readmit { .. } => self.write_meta(|meta| Meta { completeness: Completeness::Complete, ..meta })?,
            DiskOp::CopiedFrom(source) => self.write_meta(|meta| Meta { copied_from: *source, ..meta })?,
            DiskOp::Truncate { after, .. } => self.log.truncate_after(*after)?,
            DiskOp::Install { base, .. } => {
                let info = self.received.as_ref().filter(|info| info.position.zxid == base.zxid);
                let info = info.unwrap_or_else(|| panic!("the snapshot at {base:?} was not received"));
                self.log.switch_generation(&mut self.meta.lock(), info)?;
                // Kept until now, because the operation is repeated if the disk is full.
                self.received = None;
                // A purge that has failed belongs to the replaced log.
                self.pending_purge = None;
            }
            DiskOp::Read { token, after, bytes_max } => {
                let token = *token;
                let after = *after;
                let bytes_max = *bytes_max;
                inputs.push(match self.read(after, bytes_max) {
                    Err(error) if error.damaged_file().is_some() => {
                        DiskInput::LogDamaged { token, is_new: report_log_damage(&self.segments, &error) }
                    }
                    read => DiskInput::LogRead { token, read: read? },
                });
            }
            DiskOp::Purge { oldest_kept } => {
                self.pending_purge = self.pending_purge.max(Some(*oldest_kept));
                self.purge()?;
                // Under constant load there is no other confirmation, so even lost segments would go unnoticed.
                self.confirmation_timer.is_requested = true;
            }
        }
        self.waiting.pop_front();
        Ok(token)
    }

    fn write_meta(&self, change: impl FnOnce(Meta) -> Meta) -> Result<(), LogError> {
        let mut file = self.meta.lock();
        let meta = Meta { durable_batch: self.log.durable_batch(), ..change(file.get().clone()) };
        match file.write(&meta) {
            Err(error) if error.is_full() => Err(LogError::Full(error)),
            written => Ok(written?),
        }
    }

    fn read(&self, after: Zxid, bytes_max: usize) -> Result<LogRead, LogError> {
        let Some(after) = self.log.position(after)? else { return Ok(LogRead::NotInLog) };
        match self.log.read(after.zxid, bytes_max) {
            Ok(frames) => Ok(LogRead::Found { after, frames }),
            Err(LogError::NotInLog(_)) => Ok(LogRead::NotInLog),
            Err(error) => Err(error),
        }
    }

    /// Executes the appends at the front of the waiting operations, or some of them if not all fit: the replica may
    /// have applied the first ones, and can only then take the snapshot that frees space. Returns the last token.
    fn append_what_fits(&mut self, hints: &LogHints) -> Result<u64, LogError> {
        let mut count = self.waiting.iter().take_while(|op| matches!(op, DiskOp::Append { .. })).count();
        loop {
            match self.append_records(count, hints) {
                Err(error) if !error.is_fatal() && count > 1 => count /= 2,
                appended => return appended,
            }
        }
    }

    /// Executes the first `count` waiting operations, which are appends. Returns the last token.
    fn append_records(&mut self, count: usize, hints: &LogHints) -> Result<u64, LogError> {
        self.frames.clear();
        let mut last = 0;
        let mut bytes = 0;
        for op in self.waiting.range(..count) {
            let DiskOp::Append { token, frame } = op else { break };
            // Some of the records may have been written before the disk was full.
            if frame.zxid() > self.log.last().zxid {
                self.frames.push(frame.clone());
            }
            last = *token;
            bytes += frame.bytes().len() as u64;
        }
        self.log.append(&self.frames, hints)?;
        self.frames.clear();
        self.waiting.drain(..count);
        self.unmeasured_bytes += bytes;
        Ok(last)
    }

    fn report_space(&mut self, space: Space, done: &mut LogDone) -> Result<(), LogError> {
        let level = match space {
            Space::Low if !self.waiting.is_empty() || self.log.available_bytes()? < EXHAUSTED_BYTES => {
                SpaceLevel::Exhausted
            }
            Space::Low => SpaceLevel::Low,
            // A reserved spare segment is enough to accept writes. Filling it can wait.
            Space::Ready | Space::Unfinished if self.log.has_spare() && self.waiting.is_empty() => {
                let free_bytes = self.log.free_bytes()?;
                if self.room_bytes.is_some() {
                    self.report_room(free_bytes, done);
                }
                let is_short = free_bytes < SHORT_SEGMENTS * self.log.segment_bytes();
                if is_short { SpaceLevel::Short } else { SpaceLevel::Ample }
            }
            Space::Ready | Space::Unfinished => return Ok(()),
        };
        self.report_level(level, done);
        Ok(())
    }

    /// Reports half of the space above [`SHORT_SEGMENTS`] as room. The other half is left for the unused ends of
    /// segments, and for the reserve of the next snapshot.
    fn report_room(&mut self, free_bytes: u64, done: &mut LogDone) {
        let segment_bytes = self.log.segment_bytes();
        let segments = (free_bytes / segment_bytes).saturating_sub(SHORT_SEGMENTS).div_ceil(2);
        let bytes = ROOM_BYTES_MAX.min(segments * segment_bytes);
        self.unmeasured_bytes = 0;
        if self.room_bytes.replace(bytes) != Some(bytes) {
            done.inputs.push(DiskInput::Room { bytes });
        }
    }

    fn report_level(&mut self, level: SpaceLevel, done: &mut LogDone) {
        if self.level != level {
            self.level = level;
            done.inputs.push(DiskInput::Space(level));
        }
        if self.archives {
            self.segments.lock().lacks_space = self.lacks_space();
        }
    }

    /// Whether removing files would help.
    fn lacks_space(&self) -> bool {
        self.level != SpaceLevel::Ample && !matches!(self.shortage(), Some(LogError::TooManyFiles(_)))
    }
}

#[cfg(test)]
mod tests;
