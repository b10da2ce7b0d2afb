//! Space for the log: new segments, and the spare segment, which is prepared while no records arrive.

use std::io::ErrorKind;

use super::segment::{DATA_OFFSET, Index, Segment};
use super::{Log, LogError, Space};
use crate::error::{During, IoError};
use crate::layout;
use crate::{Disk, DiskFile};
use quorate_types::LogPosition;

/// Bytes that one [`Log::prepare_spare`] zeroes and syncs. This takes about half a millisecond, for which an append may
/// have to wait.
const FILL_STEP_BYTES: usize = 256 * 1024;
static ZEROS: [u8; FILL_STEP_BYTES] = [0; FILL_STEP_BYTES];

impl<D: Disk> Log<D> {
    /// Takes one short step to prepare space: reserves a spare segment, or fills a part of the spare or of the current
    /// segment with zeros. To be called when no records wait to be appended, and regularly under constant load. This
    /// call reports a full disk before an append fails. It also removes replaced segments that are left because the
    /// disk was full.
    ///
    /// Reserving space is not enough: the first write to reserved space changes the metadata of the file, so the sync
    /// also waits for the journal of the file system. On ext4 and a virtual disk, the 90th percentile of a sync is
    /// 134 µs on reserved space, 90 µs on zeroed space and 133 µs on a growing file.
    ///
    /// # Errors
    /// All are fatal. If the disk is full, or too many files are open, the result is [`Space::Low`], and
    /// [`Log::shortage`] has the reason.
    ///
    /// # Panics
    /// After a fatal error.
    pub fn prepare_spare(&mut self) -> Result<Space, LogError> {
        assert!(!self.failed, "log used after a failed write");
        let released = self.empty_spare().and_then(|()| self.remove_replaced());
        let prepared = released.and_then(|()| self.prepare_step().map_err(LogError::retryable_or_fatal));
        self.shortage = None;
        self.space = match prepared {
            Ok(true) => Space::Ready,
            Ok(false) => Space::Unfinished,
            Err(error) if !error.is_fatal() => {
                self.shortage = Some(error);
                Space::Low
            }
            Err(error) => {
                self.failed = true;
                return Err(error);
            }
        };
        Ok(self.space)
    }

    /// Whether the space of a spare segment is reserved, even if it is not filled yet. The next segment then needs no
    /// space and no extra sync.
    #[must_use]
    pub fn has_spare(&self) -> bool {
        self.spare.as_ref().is_some_and(|spare| spare.allocated >= self.segment_bytes)
    }

    /// Returns `true` once everything is prepared. The spare is reserved before the current segment is filled: under
    /// load there may be no time for both, and filled space is soon overwritten.
    fn prepare_step(&mut self) -> Result<bool, IoError> {
        let mut spare = match self.spare.take() {
            Some(spare) => spare,
            None => self.create_segment()?,
        };
        let is_reserved = spare.allocated >= self.segment_bytes;
        let reserved = if is_reserved { Ok(()) } else { reserve(&mut spare, self.segment_bytes) };
        self.spare = Some(spare);
        reserved?;
        if !is_reserved || fill_step(self.segments.last_mut().expect("a log has a segment"))? {
            return Ok(false);
        }
        self.spare.as_mut().map_or(Ok(true), |spare| fill_step(spare).map(|filled| !filled))
    }

    /// A segment with space for `bytes`, including the header: the spare if there is one.
    pub(super) fn take_segment(&mut self, bytes: u64) -> Result<Segment<D::File>, LogError> {
        let mut segment = match self.spare.take() {
            Some(spare) => spare,
            None => self.create_segment().map_err(LogError::retryable_or_fatal)?,
        };
        if segment.allocated < bytes || segment.allocated == 0 {
            let reserved = match reserve(&mut segment, bytes.max(self.segment_bytes)) {
                // A segment of less than the usual size is better than none.
                Err(error) if error.is_full() => reserve(&mut segment, bytes),
                reserved => reserved,
            };
            if let Err(error) = reserved {
                self.spare = Some(segment);
                return Err(LogError::retryable_or_fatal(error));
            }
        }
        if self.space == Space::Ready {
            self.space = Space::Unfinished;
        }
        Ok(segment)
    }

    /// Handles a failed write into a new segment. If the disk is full, the segment becomes the spare again.
    pub(super) fn put_back(&mut self, mut segment: Segment<D::File>, error: IoError) -> LogError {
        if !error.is_full() {
            self.failed = true;
            return error.into();
        }
        segment.end = DATA_OFFSET;
        segment.allocated = 0;
        segment.filled = 0;
        segment.index = Index::default();
        self.spare = Some(segment);
        self.has_failed_spare = true;
        self.empty_spare().err().unwrap_or(LogError::Full(error))
    }

    /// Durably empties a spare to which a write has failed. Until then, no records may be written to other segments: a
    /// loss of power could restore the spare's header, and the spare would replace these records.
    pub(super) fn empty_spare(&mut self) -> Result<(), LogError> {
        if !self.has_failed_spare {
            return Ok(());
        }
        let Some(spare) = &mut self.spare else { return Ok(()) };
        let emptied = spare.file.set_len(0).and_then(|()| spare.file.sync_data());
        match emptied.during("empty", &spare.path) {
            Ok(()) => {
                self.has_failed_spare = false;
                Ok(())
            }
            Err(error) if error.is_full() => Err(LogError::Full(error)),
            Err(error) => {
                self.failed = true;
                Err(error.into())
            }
        }
    }

    /// The number of bytes that can still be appended without the spare segment, unless other files take the space.
    ///
    /// # Errors
    /// All are fatal.
    pub fn available_bytes(&self) -> Result<u64, LogError> {
        let reserved = self.segments.last().map_or(0, Segment::available);
        Ok(reserved.saturating_add(self.free_bytes()?))
    }

    /// The free bytes of the device, without the space that the log has reserved.
    ///
    /// # Errors
    /// All are fatal.
    pub fn free_bytes(&self) -> Result<u64, LogError> {
        Ok(self.dir.disk.free_bytes().during("measure the free space of", "the data directory")?)
    }

    fn create_segment(&mut self) -> Result<Segment<D::File>, IoError> {
        let id = self.next_segment_id;
        let path = layout::segment(self.identity.generation, id);
        let created = match self.dir.disk.create(&path) {
            // An earlier attempt could not remove the file, which is still empty.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => self.dir.disk.open(&path),
            created => created,
        };
        let file = created.during("create", &path)?;
        if let Err(error) = self.sync_dir() {
            if error.is_full() {
                // The next attempt uses the same id. Otherwise the empty file, if it stays, could become the oldest
                // segment, which would look like damage.
                self.dir.remove(&path)?;
            }
            return Err(error);
        }
        self.next_segment_id += 1;
        Ok(Segment {
            id,
            mark: self.identity.salt.mark(id),
            path,
            file,
            start: LogPosition::default(),
            last: LogPosition::default(),
            end: DATA_OFFSET,
            allocated: 0,
            filled: 0,
            index: Index::default(),
        })
    }

    /// Releases the unused space of the newest segment: after a start, records go into a new segment.
    pub(super) fn trim(&mut self) -> Result<(), IoError> {
        let newest = self.segments.last_mut().expect("a log has a segment");
        if newest.allocated > newest.end {
            newest.file.set_len(newest.end).during("shorten", &newest.path)?;
            newest.allocated = newest.end;
        }
        Ok(())
    }
}

/// Reserves `len` bytes for a segment. If the disk is full, the segment keeps no space.
fn reserve<F: DiskFile>(segment: &mut Segment<F>, len: u64) -> Result<(), IoError> {
    match segment.file.allocate(len).during("reserve space for", &segment.path) {
        Ok(()) => {
            segment.allocated = len;
            Ok(())
        }
        Err(error) => {
            if error.is_full() {
                segment.file.set_len(0).during("shorten", &segment.path)?;
                segment.allocated = 0;
                segment.filled = 0;
            }
            Err(error)
        }
    }
}

/// Zeroes the next part of the reserved space that was never written. Returns `false` if there is no such part.
fn fill_step<F: DiskFile>(segment: &mut Segment<F>) -> Result<bool, IoError> {
    let from = segment.filled.max(segment.end);
    let len = segment.allocated.saturating_sub(from).min(FILL_STEP_BYTES as u64);
    if len == 0 {
        return Ok(false);
    }
    segment.file.write_at(&[&ZEROS[..len as usize]], from).during("write", &segment.path)?;
    segment.file.sync_data().during("sync", &segment.path)?;
    segment.filled = from + len;
    Ok(true)
}
