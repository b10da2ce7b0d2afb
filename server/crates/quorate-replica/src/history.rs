//! `ChangeHistory`: a window of the latest changes of the replicated state. Watches resume from it, users list it, and
//! the trees of the past are rolled back with it.
//!
//! Changes are packed in segments of many txns, and the window drops whole segments. Watches are matched with the
//! packed changes, and only matching changes are unpacked.
//!
//! Invariant: the window contains every change of every txn in `(start, end]`, and no other change. If some changes of
//! this range are unknown or too large, the window is cleared and begins after them: this is a *gap*.
//!
//! The log lacks the values that its txns have overwritten. So the changes that a restarted server reads from the log
//! before its snapshot serve watches, but cannot be rolled back: see `past_state`.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_tree::Tree;
use quorate_types::{AclChange, Author, Change, ChangeKind, Path, Resume, SHARED_VALUE_BYTES, TenantName, Zxid};

mod acl_log;
mod changes;
mod packing;
mod past_state;
mod protections;
mod quiet;
mod segment;
mod znode_changes;

pub(crate) use acl_log::LoggedAcl;
pub(crate) use changes::{ChangeRef, Changes};
pub use past_state::PastState;
use protections::Protection;
use quiet::LastChanges;
pub(crate) use quiet::Prefixes;
pub(crate) use segment::{PackedChange, Step, StoredAclChange};
use segment::{Segment, StoredTxn};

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
    /// The sequence number of the next txn. Only gaps and txns that change znodes or ACLs are counted.
    next: u64,
    /// The window contains the changes after this zxid.
    start: Zxid,
    /// The window contains the changes up to this zxid.
    end: Zxid,
    /// The oldest state to which the changes in the window can be rolled back. Never before `start`.
    oldest_state: PastState,
    /// The last state in which a restore was replacing the znodes of each tenant.
    restored_tenants: BTreeMap<TenantName, PastState>,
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

/// What a committed txn has changed.
#[derive(Debug)]
pub(crate) struct TxnChanges<'a> {
    pub(crate) zxid: Zxid,
    pub(crate) time_ms: i64,
    pub(crate) author: Option<&'a Author>,
    pub(crate) changes: Vec<Change>,
    pub(crate) acl_changes: &'a [AclChange],
}

impl<'a> TxnChanges<'a> {
    /// A txn without an author that has changed no ACL.
    pub(crate) fn new(zxid: Zxid, time_ms: i64, changes: Vec<Change>) -> TxnChanges<'a> {
        TxnChanges { zxid, time_ms, author: None, changes, acl_changes: &[] }
    }

    /// The record that `tree` has just applied, with the `changes` that it has returned.
    pub(crate) fn applied(tree: &'a Tree, author: Option<&'a Author>, changes: Vec<Change>) -> TxnChanges<'a> {
        let acl_changes = tree.acl_changes();
        TxnChanges { zxid: tree.applied(), time_ms: tree.last_time_ms(), author, changes, acl_changes }
    }

    /// Bytes of the paths and data.
    fn content_bytes(&self) -> usize {
        let data = |data: &Option<Bytes>| data.as_ref().map_or(0, Bytes::len);
        let of_znodes = self.changes.iter().map(|it| it.path.len() + data(&it.data) + data(&it.previous_data));
        let of_acls = self.acl_changes.iter().map(|change| change.path.len());
        of_znodes.chain(of_acls).sum()
    }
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
                self.cursor = HistoryCursor { txn: segment.sequences().end, from: 0 };
                skipped = Some(segment);
            }
            self.segment += 1;
        }
        skipped.map(Segment::last_zxid)
    }

    /// Returns the next txn and its changes, which are none if it has changed only ACLs; `None` at the end.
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
        let segments = VecDeque::new();
        let protections = VecDeque::new();
        ChangeHistory {
            segments,
            next: 0,
            start,
            end: start,
            oldest_state: PastState { zxid: start, time_ms: 0 },
            restored_tenants: BTreeMap::new(),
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
    pub(crate) fn push(&mut self, txn: TxnChanges<'_>) {
        let zxid = txn.zxid;
        assert!(zxid >= self.end, "the history is at {:?} and cannot go back to {zxid:?}", self.end);
        self.end = zxid;
        if txn.changes.is_empty() && txn.acl_changes.is_empty() {
            return;
        }
        self.add_acl_changes(zxid, txn.acl_changes);
        for Change { kind, index, path, stat, .. } in &txn.changes {
            let prefixes = Prefixes::of(path);
            self.last_changes.add(prefixes, Resume { zxid, index: *index });
            self.open_segment().subtrees.add(prefixes);
            // During a takeover, the reserved znodes keep the stats that they have in ZooKeeper.
            if *kind != ChangeKind::Deleted && stat.mzxid != zxid || path.starts_with("/zookeeper/") {
                self.last_without_stat.add(prefixes, Resume { zxid, index: u32::MAX });
            }
        }
        if txn.content_bytes() > self.bytes_max.min(STORED_TXN_BYTES_MAX) {
            return self.clear(PastState { zxid, time_ms: txn.time_ms });
        }
        self.open_segment().push(txn);
        self.next += 1;
        while self.bytes() > self.bytes_max {
            self.drop_oldest_segment();
        }
    }

    /// Appends changes that `tree` already contains, and whose data are parts of a batch of the log.
    pub(crate) fn push_logged(&mut self, mut txn: TxnChanges<'_>, tree: &Tree) {
        for Change { path, data, .. } in &mut txn.changes {
            if let Some(data) = data.as_mut().filter(|data| data.len() >= SHARED_VALUE_BYTES) {
                let stored = Path::new_long(path.as_str()).ok().and_then(|path| tree.data(&path)?);
                *data = stored.filter(|stored| *stored == *data).unwrap_or_else(|| Bytes::copy_from_slice(data));
            }
        }
        self.push(txn);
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
        self.limit_rollbacks_to(oldest.last_state());
        if !self.segments.is_empty() {
            self.complete_bytes -= oldest.bytes();
            self.complete_overwritten_bytes -= oldest.overwritten_bytes;
        }
    }

    /// Lets the window begin after the txn with this zxid and time, because changes up to it are unknown.
    pub fn push_gap(&mut self, zxid: Zxid, time_ms: i64) {
        assert!(zxid >= self.end, "the history is at {:?} and cannot go back to {zxid:?}", self.end);
        self.known_after = zxid;
        self.clear(PastState { zxid, time_ms });
    }

    fn clear(&mut self, state: PastState) {
        // A new sequence number invalidates cursors at the end, too.
        self.next += 1;
        self.segments.clear();
        self.complete_bytes = 0;
        self.complete_overwritten_bytes = 0;
        self.start = state.zxid;
        self.end = state.zxid;
        self.limit_rollbacks_to(state);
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
        let has_all_changes = is_after_whole_txn || resume.index + 1 >= change_count;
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

    /// The txns up to `last`, newest first.
    pub(crate) fn txns_through(&self, last: Zxid) -> impl Iterator<Item = StoredTxn<'_>> {
        let older = self.segments.partition_point(|segment| segment.last_zxid() < last);
        let txns = self.segments.iter().take(older + 1).rev().flat_map(Segment::newest_txns);
        txns.skip_while(move |txn| txn.zxid > last)
    }
}

#[cfg(test)]
mod tests;
