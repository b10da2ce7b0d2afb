//! `ChangeHistory`: a window of the latest changes of the replicated state, from which watches resume.
//!
//! Changes are packed in segments of many txns, and the window drops whole segments. Watches are matched with the
//! packed changes, and only matching changes are unpacked.
//!
//! Invariant: the window contains every change of every txn in `(start, end]`, and no other change. If some changes of
//! this range are unknown or too large, the window is cleared and begins after them: this is a *gap*.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_tree::Tree;
use quorate_types::{Change, ChangeKind, Path, Resume, SHARED_VALUE_BYTES, Zxid};

mod acl_log;
mod changes;
mod protections;
mod quiet;
mod segment;
mod znode_changes;

pub(crate) use acl_log::LoggedAcl;
pub(crate) use changes::{ChangeRef, Changes};
use protections::Protection;
use quiet::LastChanges;
pub(crate) use quiet::Prefixes;
use segment::Segment;

/// Size at which a segment is complete, so that some hundred ordinary changes share its overhead.
const SEGMENT_BYTES: usize = 64 * 1024;

/// Minimum number of segments in a full window. Small windows have smaller segments, so that a dropped segment is a
/// small part of the window.
const SEGMENTS_MIN: usize = 16;

/// Maximum size of a stored txn, because offsets within a segment have 32 bits.
const STORED_TXN_BYTES_MAX: usize = 1 << 30;

/// A bounded window of committed changes. The size includes all memory of a change, so `bytes_max` also limits the
/// number of changes.
#[derive(Debug)]
pub struct ChangeHistory {
    /// No segment is empty, and only the last one is incomplete.
    segments: VecDeque<Segment>,
    /// The sequence number of the next txn. Only gaps and txns with changes are counted.
    next: u64,
    /// The window contains the changes after this zxid.
    start: Zxid,
    /// The window contains the changes up to this zxid.
    end: Zxid,
    /// Size of all segments but the last.
    complete_bytes: usize,
    /// Their part of [`ChangeHistory::overwritten_bytes`].
    complete_overwritten_bytes: usize,
    bytes_max: usize,
    /// Oldest first.
    protections: VecDeque<Protection>,
    /// The last txn that has replaced znodes of a tenant. The history lacks the changes of such txns.
    pub(crate) last_tenant_restore: Zxid,
    /// Oldest first.
    acl_log: Vec<LoggedAcl>,
    /// The next two fields cover all changes after this zxid.
    known_after: Zxid,
    last_changes: LastChanges,
    /// Of the changes that no zxid in a stat shows, such as those of ACLs.
    last_without_stat: LastChanges,
}

/// A position in the history: before the change with index `from` in the txn with sequence number `txn`.
///
/// The position stays the same while the window moves. [`ChangeHistory::read`] detects that the window has moved past
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct HistoryCursor {
    txn: u64,
    from: u32,
}

/// Reads the window from a [`HistoryCursor`], txn by txn.
#[derive(Debug)]
pub(crate) struct HistoryReader<'a> {
    segments: &'a VecDeque<Segment>,
    /// Index of the segment that contains the next txn, or of the segment before that one.
    segment: usize,
    cursor: HistoryCursor,
}

impl<'a> HistoryReader<'a> {
    pub(crate) fn cursor(&self) -> HistoryCursor {
        self.cursor
    }

    /// Moves past the segments that have no change at or below these paths. Returns the last txn that it has skipped.
    pub(crate) fn skip_others(&mut self, paths: &[Prefixes]) -> Option<Zxid> {
        let mut skipped = None;
        while let Some(segment) = self.segments.get(self.segment) {
            if self.cursor.txn < segment.sequences().end {
                if paths.iter().any(|path| segment.subtrees.may_contain(*path)) {
                    break;
                }
                (self.cursor, skipped) = (HistoryCursor { txn: segment.sequences().end, from: 0 }, Some(segment));
            }
            self.segment += 1;
        }
        skipped.map(Segment::last_zxid)
    }

    /// Returns the next txn and its changes, at least one; `None` at the end.
    #[inline]
    pub(crate) fn next(&mut self) -> Option<(Zxid, Changes<'a>)> {
        let HistoryCursor { txn, from } = self.cursor;
        loop {
            if let Some((zxid, changes)) = self.segments.get(self.segment)?.changes(txn, from) {
                self.cursor = HistoryCursor { txn: txn + 1, from: 0 };
                return Some((zxid, Changes::Packed(changes)));
            }
            self.segment += 1;
        }
    }
}

impl ChangeHistory {
    /// An empty window that begins after `start` and takes at most `bytes_max` bytes.
    #[must_use]
    pub fn new(start: Zxid, bytes_max: usize) -> ChangeHistory {
        let (segments, protections) = (VecDeque::new(), VecDeque::new());
        ChangeHistory {
            segments,
            next: 0,
            start,
            end: start,
            complete_bytes: 0,
            complete_overwritten_bytes: 0,
            bytes_max,
            protections,
            last_tenant_restore: Zxid::ZERO,
            acl_log: Vec::new(),
            known_after: start,
            last_changes: LastChanges::new(bytes_max),
            last_without_stat: LastChanges::new(bytes_max),
        }
    }

    /// Appends the changes of a txn, and drops the oldest segments above the limit.
    pub fn push(&mut self, zxid: Zxid, time_ms: i64, changes: Vec<Change>) {
        assert!(zxid >= self.end, "the history is at {:?} and cannot go back to {zxid:?}", self.end);
        self.end = zxid;
        if changes.is_empty() {
            return;
        }
        for Change { kind, index, path, stat, .. } in &changes {
            let prefixes = Prefixes::of(path);
            self.last_changes.add(prefixes, Resume { zxid, index: *index });
            self.open_segment().subtrees.add(prefixes);
            // During a takeover, the reserved znodes keep the stats that they have in ZooKeeper.
            if *kind != ChangeKind::Deleted && stat.mzxid != zxid || path.starts_with("/zookeeper/") {
                self.last_without_stat.add(prefixes, Resume { zxid, index: u32::MAX });
            }
        }
        if changes.iter().map(content_bytes).sum::<usize>() > self.bytes_max.min(STORED_TXN_BYTES_MAX) {
            return self.clear(zxid);
        }
        self.open_segment().push(zxid, time_ms, changes);
        self.next += 1;
        while self.bytes() > self.bytes_max {
            self.drop_oldest_segment();
        }
    }

    /// Appends changes that `tree` already contains, and whose data are parts of a batch of the log.
    pub(crate) fn push_logged(&mut self, zxid: Zxid, time_ms: i64, mut changes: Vec<Change>, tree: &Tree) {
        for Change { path, data, .. } in &mut changes {
            if let Some(data) = data.as_mut().filter(|data| data.len() >= SHARED_VALUE_BYTES) {
                let stored = Path::new_long(path.as_str()).ok().and_then(|path| tree.data(&path)?);
                *data = stored.filter(|stored| *stored == *data).unwrap_or_else(|| Bytes::copy_from_slice(data));
            }
        }
        self.push(zxid, time_ms, changes);
    }

    /// Returns the segment for the next txn.
    fn open_segment(&mut self) -> &mut Segment {
        let bytes_max = SEGMENT_BYTES.min(self.bytes_max / SEGMENTS_MIN);
        // The capacity of a new segment may already exceed `bytes_max`.
        let is_open =
            self.segments.back().is_some_and(|last| last.sequences().is_empty() || last.used_bytes() < bytes_max);
        if !is_open {
            let previous = self.segments.back().filter(|last| last.used_bytes() <= 2 * bytes_max);
            let segment = Segment::new(self.next, previous);
            if let Some(last) = self.segments.back_mut() {
                last.shrink();
                self.complete_bytes += last.bytes();
                self.complete_overwritten_bytes += last.overwritten_bytes;
            }
            self.segments.push_back(segment);
        }
        self.segments.back_mut().expect("a segment was added")
    }

    fn drop_oldest_segment(&mut self) {
        let oldest = self.segments.pop_front().expect("only existing segments have bytes");
        self.start = oldest.last_zxid();
        if !self.segments.is_empty() {
            self.complete_bytes -= oldest.bytes();
            self.complete_overwritten_bytes -= oldest.overwritten_bytes;
        }
    }

    /// Clears the window, which then begins after `zxid`, because changes up to `zxid` are unknown.
    pub fn push_gap(&mut self, zxid: Zxid) {
        assert!(zxid >= self.end, "the history is at {:?} and cannot go back to {zxid:?}", self.end);
        self.known_after = zxid;
        self.clear(zxid);
    }

    fn clear(&mut self, zxid: Zxid) {
        // A new sequence number invalidates cursors at the end, too.
        self.next += 1;
        self.segments.clear();
        (self.complete_bytes, self.complete_overwritten_bytes) = (0, 0);
        self.start = zxid;
        self.end = zxid;
    }

    /// The oldest zxid from which a watch can resume: every later change is in the window.
    #[must_use]
    pub fn start(&self) -> Zxid {
        self.start
    }

    #[must_use]
    pub fn end(&self) -> Zxid {
        self.end
    }

    /// Memory of the window, including the overhead of allocations. ACLs that are shared with other changes or with the
    /// state count in full.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.complete_bytes + self.segments.back().map_or(0, Segment::bytes)
    }

    /// Bytes of the shared values that the changes in the window have replaced or deleted.
    pub(crate) fn overwritten_bytes(&self) -> usize {
        self.complete_overwritten_bytes + self.segments.back().map_or(0, |last| last.overwritten_bytes)
    }

    pub(crate) fn end_cursor(&self) -> HistoryCursor {
        HistoryCursor { txn: self.next, from: 0 }
    }

    /// The position just after the change at `resume`; `None` if the window begins later.
    pub(crate) fn cursor_after(&self, resume: Resume) -> Option<HistoryCursor> {
        let is_after_whole_txn = resume.index == u32::MAX;
        if resume.zxid < self.start || (resume.zxid == self.start && !is_after_whole_txn) {
            return None;
        }
        let older = self.segments.partition_point(|segment| segment.last_zxid() < resume.zxid);
        let found = self.segments.get(older).and_then(|segment| segment.find(resume.zxid));
        let Some((txn, zxid, change_count)) = found else { return Some(self.end_cursor()) };
        let cursor = HistoryCursor { txn, from: 0 };
        if zxid > resume.zxid {
            return Some(cursor);
        }
        let has_all_changes = is_after_whole_txn || resume.index >= change_count - 1;
        Some(if has_all_changes {
            HistoryCursor { txn: txn + 1, from: 0 }
        } else {
            HistoryCursor { from: resume.index + 1, ..cursor }
        })
    }

    /// A reader that begins at `cursor`; `None` if the window has moved past it.
    pub(crate) fn read(&self, cursor: HistoryCursor) -> Option<HistoryReader<'_>> {
        let segments = &self.segments;
        let later = segments.partition_point(|segment| segment.first() <= cursor.txn);
        let is_at_end = cursor.txn >= self.next;
        let segment = if is_at_end { segments.len() } else { later.checked_sub(1)? };
        Some(HistoryReader { segments, segment, cursor })
    }
}

/// Bytes of a change's path and data.
fn content_bytes(change: &Change) -> usize {
    let data = |data: &Option<Bytes>| data.as_ref().map_or(0, Bytes::len);
    change.path.len() + data(&change.data) + data(&change.previous_data)
}

#[cfg(test)]
mod tests;
