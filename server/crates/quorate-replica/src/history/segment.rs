//! `Segment`: the changes of consecutive txns, packed together.
//!
//! ```text
//! txns     zxid, time, author, end of its changes    index from txns to changes
//! changes  kind, end of its path, end of its body    fields for matching watches, readable without unpacking
//! paths    text
//! bodies   flags | ACLs | stat | before image | previous data | data
//! ```
//! A change of an ordinary znode takes about 60 bytes besides its path and data, and shares four allocations. Changes
//! of ACLs are rare and have no events, so they stand in a list of their own.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::size_of;

use bytes::Bytes;
use quorate_types::{
    Acl, AclChange, AclEntry, Author, BeforeImage, Change, ChangeKind, Event, SHARED_VALUE_BYTES, Stat, Zxid,
};

use super::packing::{DeltaBase, Unpacker, put_before_image, put_stat, put_varint};
use super::quiet::ChangedSubtrees;
use super::{PastState, TxnChanges};

/// Estimated overhead of an allocation, in bytes.
const ALLOCATION_BYTES: usize = 16;

/// Size of the header of a *blob*: a large value, which the history shares with the tree and with events.
const BLOB_HEADER_BYTES: usize = 48;

/// Number of recent ACLs that a new one is compared with. Most znodes have one of a few ACLs.
const ACLS_COMPARED: usize = 8;

/// Number of recent authors that a new one is compared with.
const AUTHORS_COMPARED: usize = 8;

/// Number of the lists in a segment. Each is an allocation.
const LISTS: usize = 8;

/// The index that stands for no author in a [`TxnHeader`].
const NO_AUTHOR: u32 = u32::MAX;

/// Flags in the first byte of a body: which fields follow, and in which form.
mod flags {
    pub(super) const DATA: u8 = 1;
    pub(super) const DATA_IS_BLOB: u8 = 2;
    pub(super) const PREVIOUS: u8 = 4;
    pub(super) const PREVIOUS_IS_BLOB: u8 = 8;
    pub(super) const ACL: u8 = 16;
    pub(super) const PARENT_ACL: u8 = 32;
    pub(super) const BEFORE_IMAGE: u8 = 64;
    pub(super) const PREVIOUS_ACL: u8 = 128;
}

/// Txns with their changes. Only the last segment of a history is incomplete.
#[derive(Debug)]
pub(super) struct Segment {
    /// The sequence number of the first txn, as counted by [`super::ChangeHistory`].
    first: u64,
    pub(super) subtrees: ChangedSubtrees,
    txns: Vec<TxnHeader>,
    changes: Vec<ChangeHeader>,
    paths: String,
    bodies: Vec<u8>,
    /// Restricted ACLs. Bodies refer to them by index.
    pub(super) acls: Vec<Acl>,
    /// Large data. Bodies refer to it by index.
    blobs: Vec<Bytes>,
    authors: Vec<Author>,
    /// In the order of their txns.
    acl_changes: Vec<StoredAclChange>,
    /// Memory of the content of `acls`, `blobs`, `authors` and `acl_changes`.
    external_bytes: usize,
    /// Bytes of the blobs that are previous data.
    pub(super) overwritten_bytes: usize,
    /// The mtime of the first change. Other mtimes are stored as differences from it.
    time_ms: i64,
}

#[derive(Clone, Copy, Debug)]
struct TxnHeader {
    zxid: Zxid,
    /// The stat of a deletion does not tell when it happened.
    time_ms: i64,
    /// Index after the txn's last change in [`Segment::changes`].
    changes_end: u32,
    /// Index in [`Segment::authors`], or [`NO_AUTHOR`].
    author: u32,
}

/// What it takes to roll back the change of an ACL.
#[derive(Debug)]
pub(crate) struct StoredAclChange {
    zxid: Zxid,
    /// See [`AclChange::index`].
    index: u32,
    pub(crate) path: Box<str>,
    pub(crate) acl_before: Acl,
    pub(crate) aversion_before: i32,
}

#[derive(Debug)]
struct ChangeHeader {
    /// End of the path in [`Segment::paths`]. The path begins where the previous one ends.
    path_end: u32,
    /// End of the body in [`Segment::bodies`].
    body_end: u32,
    kind: ChangeKind,
}

impl Segment {
    /// An empty segment whose first txn gets the sequence number `first`. The capacity is a little more than the size
    /// of `previous`.
    pub(super) fn new(first: u64, previous: Option<&Segment>) -> Segment {
        let capacity = |len: fn(&Segment) -> usize| previous.map_or(0, |previous| len(previous) + len(previous) / 8);
        Segment {
            first,
            subtrees: ChangedSubtrees::default(),
            txns: Vec::with_capacity(capacity(|previous| previous.txns.len())),
            changes: Vec::with_capacity(capacity(|previous| previous.changes.len())),
            paths: String::with_capacity(capacity(|previous| previous.paths.len())),
            bodies: Vec::with_capacity(capacity(|previous| previous.bodies.len())),
            acls: Vec::new(),
            blobs: Vec::new(),
            authors: Vec::new(),
            acl_changes: Vec::new(),
            external_bytes: 0,
            overwritten_bytes: 0,
            time_ms: 0,
        }
    }

    pub(super) fn push(&mut self, txn: TxnChanges<'_>) {
        let TxnChanges { zxid, time_ms, author, mut changes, acl_changes } = txn;
        if let (true, Some(change)) = (self.changes.is_empty(), changes.first()) {
            self.time_ms = change.stat.mtime_ms;
        }
        for (index, change) in changes.iter_mut().enumerate() {
            let is_next = change.zxid == zxid && change.index as usize == index;
            assert!(is_next, "change {index} of {zxid:?} is marked as change {} of {:?}", change.index, change.zxid);
            self.push_change(change);
        }
        for change in acl_changes {
            self.push_acl_change(zxid, change);
        }
        let author = author.map_or(NO_AUTHOR, |author| self.index_of_author(author));
        self.txns.push(TxnHeader { zxid, time_ms, changes_end: self.changes.len() as u32, author });
    }

    fn push_acl_change(&mut self, zxid: Zxid, change: &AclChange) {
        let &AclChange { ref path, ref before, after: _, aversion_before, index } = change;
        let acl_before = self.index_of_acl(before).map_or(Acl::OPEN, |at| self.acls[at].clone());
        self.external_bytes += ALLOCATION_BYTES + path.len();
        self.acl_changes.push(StoredAclChange { zxid, index, path: path.as_str().into(), acl_before, aversion_before });
    }

    /// Adds the author unless a recent txn has the same.
    fn index_of_author(&mut self, author: &Author) -> u32 {
        let at = recent_position(&self.authors, AUTHORS_COMPARED, author).unwrap_or_else(|| {
            self.external_bytes += author.identity().map_or(0, |identity| ALLOCATION_BYTES + identity.len());
            self.authors.push(author.clone());
            self.authors.len() - 1
        });
        at as u32
    }

    /// Moves large data out of the change, and copies the rest.
    fn push_change(&mut self, change: &mut Change) {
        let Change {
            kind,
            zxid,
            index: _,
            path,
            stat,
            data,
            previous_data,
            previous_acl,
            acl,
            parent_acl,
            before_image,
        } = change;
        let is_blob = |data: &Option<Bytes>| data.as_ref().is_some_and(|data| data.len() >= SHARED_VALUE_BYTES);
        let flag = |is_set: bool, flag: u8| if is_set { flag } else { 0 };
        self.bodies.push(
            flag(data.is_some(), flags::DATA)
                | flag(is_blob(data), flags::DATA_IS_BLOB)
                | flag(previous_data.is_some(), flags::PREVIOUS)
                | flag(is_blob(previous_data), flags::PREVIOUS_IS_BLOB)
                | flag(!acl.is_open(), flags::ACL)
                | flag(!parent_acl.is_open(), flags::PARENT_ACL)
                | flag(!previous_acl.is_open(), flags::PREVIOUS_ACL)
                | flag(before_image.is_some(), flags::BEFORE_IMAGE),
        );
        self.put_acl(acl);
        self.put_acl(parent_acl);
        self.put_acl(previous_acl);
        // The length is known from the data, so the difference in the stat is zero.
        let known_len = data.as_ref().or(previous_data.as_ref()).map_or(0, |data| data.len() as u32);
        let stat = Stat { data_length: stat.data_length.wrapping_sub(known_len), ..*stat };
        let base = DeltaBase { zxid: *zxid, time_ms: self.time_ms };
        put_stat(&mut self.bodies, &stat, base);
        if let Some(image) = *before_image {
            put_before_image(&mut self.bodies, image, &stat, base);
        }
        if is_blob(previous_data) {
            self.overwritten_bytes += previous_data.as_ref().map_or(0, Bytes::len);
            self.put_blob(previous_data.take());
        } else if let Some(data) = previous_data {
            put_varint(&mut self.bodies, data.len() as u64);
            self.bodies.extend_from_slice(data);
        }
        if is_blob(data) {
            self.put_blob(data.take());
        } else if let Some(data) = data {
            self.bodies.extend_from_slice(data);
        }
        self.paths.push_str(path);
        let path_end = self.paths.len() as u32;
        let body_end = self.bodies.len() as u32;
        self.changes.push(ChangeHeader { path_end, body_end, kind: *kind });
    }

    /// Appends the index of an ACL, unless the ACL is the open one, for which a flag is enough.
    fn put_acl(&mut self, acl: &Acl) {
        if let Some(at) = self.index_of_acl(acl) {
            put_varint(&mut self.bodies, at as u64);
        }
    }

    /// Adds the ACL unless a recent change has the same. `None` for the open ACL.
    fn index_of_acl(&mut self, acl: &Acl) -> Option<usize> {
        let entries = acl.restricted()?;
        Some(recent_position(&self.acls, ACLS_COMPARED, acl).unwrap_or_else(|| {
            self.external_bytes += acl_bytes(entries);
            self.acls.push(acl.clone());
            self.acls.len() - 1
        }))
    }

    fn put_blob(&mut self, data: Option<Bytes>) {
        put_varint(&mut self.bodies, self.blobs.len() as u64);
        self.external_bytes += data.as_ref().map_or(0, Bytes::len) + ALLOCATION_BYTES + BLOB_HEADER_BYTES;
        self.blobs.extend(data);
    }

    /// Releases unused capacity, because nothing more will be appended.
    pub(super) fn shrink(&mut self) {
        self.txns.shrink_to_fit();
        self.changes.shrink_to_fit();
        self.paths.shrink_to_fit();
        self.bodies.shrink_to_fit();
        self.acls.shrink_to_fit();
        self.blobs.shrink_to_fit();
        self.authors.shrink_to_fit();
        self.acl_changes.shrink_to_fit();
    }

    /// Memory of the segment, including the overhead of allocations. Shared ACLs and blobs count in full.
    pub(super) fn bytes(&self) -> usize {
        size_of::<Segment>()
            + LISTS * ALLOCATION_BYTES
            + self.txns.capacity() * size_of::<TxnHeader>()
            + self.changes.capacity() * size_of::<ChangeHeader>()
            + self.paths.capacity()
            + self.bodies.capacity()
            + self.acls.capacity() * size_of::<Acl>()
            + self.blobs.capacity() * size_of::<Bytes>()
            + self.authors.capacity() * size_of::<Author>()
            + self.acl_changes.capacity() * size_of::<StoredAclChange>()
            + self.external_bytes
    }

    /// Like [`Segment::bytes`], without unused capacity.
    pub(super) fn used_bytes(&self) -> usize {
        size_of::<Segment>()
            + LISTS * ALLOCATION_BYTES
            + self.txns.len() * size_of::<TxnHeader>()
            + self.changes.len() * size_of::<ChangeHeader>()
            + self.paths.len()
            + self.bodies.len()
            + self.acls.len() * size_of::<Acl>()
            + self.blobs.len() * size_of::<Bytes>()
            + self.authors.len() * size_of::<Author>()
            + self.acl_changes.len() * size_of::<StoredAclChange>()
            + self.external_bytes
    }

    pub(super) fn first(&self) -> u64 {
        self.first
    }

    /// The sequence numbers of all txns.
    pub(super) fn sequences(&self) -> core::ops::Range<u64> {
        self.first..self.first + self.txns.len() as u64
    }

    pub(super) fn last_zxid(&self) -> Zxid {
        self.last_state().zxid
    }

    pub(super) fn first_time_ms(&self) -> i64 {
        self.txns.first().map_or(0, |txn| txn.time_ms)
    }

    /// The state after the last txn.
    pub(super) fn last_state(&self) -> PastState {
        let &TxnHeader { zxid, time_ms, .. } = self.txns.last().expect("a segment has at least one txn");
        PastState { zxid, time_ms }
    }

    /// Returns the first txn at or after `zxid`: its sequence number, its zxid, and the number of its changes.
    pub(super) fn find(&self, zxid: Zxid) -> Option<(u64, Zxid, u32)> {
        let at = self.txns.partition_point(|txn| txn.zxid < zxid);
        let txn = self.txns.get(at)?;
        Some((self.first + at as u64, txn.zxid, txn.changes_end - self.changes_before(at)))
    }

    /// Returns the zxid of the txn with this sequence number, and the txn's changes without the first `from` ones;
    /// `None` if the txn is in a later segment.
    #[inline]
    pub(super) fn changes(&self, sequence: u64, from: u32) -> Option<(Zxid, Packed<'_>)> {
        let at = (sequence - self.first) as usize;
        let TxnHeader { zxid, changes_end: end, .. } = *self.txns.get(at)?;
        let txn_start = self.changes_before(at);
        Some((zxid, Packed { segment: self, zxid, txn_start, start: txn_start.saturating_add(from).min(end), end }))
    }

    /// The txns, newest first.
    pub(super) fn newest_txns(&self) -> impl Iterator<Item = StoredTxn<'_>> {
        self.txns.iter().enumerate().rev().map(|(at, &TxnHeader { zxid, time_ms, changes_end: end, author })| {
            let start = self.changes_before(at);
            let changes = Packed { segment: self, zxid, txn_start: start, start, end };
            StoredTxn { zxid, time_ms, author: self.authors.get(author as usize), changes }
        })
    }

    /// Number of changes before the txn at this index.
    fn changes_before(&self, txn: usize) -> u32 {
        if txn == 0 { 0 } else { self.txns[txn - 1].changes_end }
    }
}

/// Looks for `wanted` among the last `compared` elements of a list.
fn recent_position<T: PartialEq>(list: &[T], compared: usize, wanted: &T) -> Option<usize> {
    let first = list.len().saturating_sub(compared);
    list[first..].iter().position(|known| known == wanted).map(|at| first + at)
}

fn acl_bytes(entries: &[AclEntry]) -> usize {
    let texts = |entry: &AclEntry| entry.scheme.capacity() + entry.id.capacity() + 2 * ALLOCATION_BYTES;
    ALLOCATION_BYTES + entries.iter().map(|entry| size_of::<AclEntry>() + texts(entry)).sum::<usize>()
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct StoredTxn<'a> {
    pub(crate) zxid: Zxid,
    pub(crate) time_ms: i64,
    pub(crate) author: Option<&'a Author>,
    /// Empty if the txn has changed only ACLs.
    pub(super) changes: Packed<'a>,
}

/// The effect of one operation of a txn.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step<'a> {
    Znode(PackedChange<'a>),
    Acl(&'a StoredAclChange),
}

impl<'a> StoredTxn<'a> {
    /// The changes of znodes and of ACLs, the last one first.
    pub(crate) fn steps_in_reverse(self) -> impl Iterator<Item = Step<'a>> {
        let all = &self.changes.segment.acl_changes;
        let through_txn = &all[..all.partition_point(|change| change.zxid <= self.zxid)];
        let mut acl_changes = through_txn.iter().rev().take_while(move |change| change.zxid == self.zxid).peekable();
        let mut remaining = self.changes.len();
        core::iter::from_fn(move || {
            if let Some(change) = acl_changes.next_if(|change| change.index as usize >= remaining) {
                return Some(Step::Acl(change));
            }
            remaining = remaining.checked_sub(1)?;
            Some(Step::Znode(self.changes.get(remaining)))
        })
    }
}

/// The changes of one txn, possibly without the first ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Packed<'a> {
    segment: &'a Segment,
    zxid: Zxid,
    /// Index of the txn's first change in the segment.
    txn_start: u32,
    /// The selected changes are those from `start` to `end`, exclusive.
    start: u32,
    end: u32,
}

impl<'a> Packed<'a> {
    #[inline]
    pub(super) fn len(self) -> usize {
        (self.end - self.start) as usize
    }

    /// Returns the zxid of the txn if the txn has a single change, and that change is selected.
    pub(super) fn single_txn(self) -> Option<Zxid> {
        (self.txn_start + 1 == self.end && self.start == self.txn_start).then_some(self.zxid)
    }

    /// Panics if `at` is out of range.
    #[inline]
    pub(super) fn get(self, at: usize) -> PackedChange<'a> {
        let position = self.start as usize + at;
        assert!(at < self.len(), "change {at} of {}", self.len());
        let segment = self.segment;
        let header = &segment.changes[position];
        let (path, body) = match position.checked_sub(1).map(|before| &segment.changes[before]) {
            Some(before) => (before.path_end, before.body_end),
            None => (0, 0),
        };
        PackedChange {
            segment,
            zxid: self.zxid,
            index: position as u32 - self.txn_start,
            kind: header.kind,
            path: &segment.paths[path as usize..header.path_end as usize],
            body: &segment.bodies[body as usize..header.body_end as usize],
        }
    }
}

/// A change whose body is unpacked on demand.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PackedChange<'a> {
    segment: &'a Segment,
    zxid: Zxid,
    index: u32,
    pub(crate) kind: ChangeKind,
    pub(crate) path: &'a str,
    body: &'a [u8],
}

impl<'a> PackedChange<'a> {
    pub(crate) fn acl(self) -> &'a Acl {
        let mut body = Unpacker(self.body);
        let set_flags = body.byte();
        self.next_acl(set_flags & flags::ACL != 0, &mut body)
    }

    pub(super) fn parent_acl(self) -> &'a Acl {
        let mut body = Unpacker(self.body);
        let set_flags = body.byte();
        self.next_acl(set_flags & flags::ACL != 0, &mut body);
        self.next_acl(set_flags & flags::PARENT_ACL != 0, &mut body)
    }

    /// See [`Change::previous_acl`].
    pub(super) fn previous_acl(self) -> &'a Acl {
        let mut body = Unpacker(self.body);
        let set_flags = body.byte();
        self.next_acl(set_flags & flags::ACL != 0, &mut body);
        self.next_acl(set_flags & flags::PARENT_ACL != 0, &mut body);
        self.next_acl(set_flags & flags::PREVIOUS_ACL != 0, &mut body)
    }

    /// Reads the next ACL of the body.
    fn next_acl(self, is_restricted: bool, body: &mut Unpacker<'a>) -> &'a Acl {
        if is_restricted { &self.segment.acls[body.varint() as usize] } else { &Acl::OPEN }
    }

    /// Unpacks the event for a watch.
    #[inline]
    pub(super) fn event(self, with_data: bool, with_previous_data: bool) -> Event {
        self.unpack(with_data, with_previous_data).0
    }

    /// Unpacks the event, and the before image unless the change was read from the log.
    #[inline]
    pub(crate) fn unpack(self, with_data: bool, with_previous_data: bool) -> (Event, Option<BeforeImage>) {
        let PackedChange { segment, zxid, index, kind, path, body } = self;
        let mut body = Unpacker(body);
        let set_flags = body.byte();
        let has = |flag: u8| set_flags & flag != 0;
        self.next_acl(has(flags::ACL), &mut body);
        self.next_acl(has(flags::PARENT_ACL), &mut body);
        self.next_acl(has(flags::PREVIOUS_ACL), &mut body);
        let base = DeltaBase { zxid, time_ms: segment.time_ms };
        let mut stat = body.stat(base);
        let before_image = has(flags::BEFORE_IMAGE).then(|| body.before_image(&stat, base));
        let previous = has(flags::PREVIOUS).then(|| match has(flags::PREVIOUS_IS_BLOB) {
            true => StoredData::Blob(&segment.blobs[body.varint() as usize]),
            false => {
                let len = body.varint() as usize;
                StoredData::Inline(body.take(len))
            }
        });
        let data = has(flags::DATA).then(|| match has(flags::DATA_IS_BLOB) {
            true => StoredData::Blob(&segment.blobs[body.varint() as usize]),
            false => StoredData::Inline(body.rest()),
        });
        stat.data_length = stat.data_length.wrapping_add(data.or(previous).map_or(0, StoredData::len));
        let data = if with_data { data.map(StoredData::share) } else { None };
        let previous_data = if with_previous_data { previous.map(StoredData::share) } else { None };
        (Event { kind, zxid, index, path: String::from(path), stat, data, previous_data }, before_image)
    }
}

#[derive(Clone, Copy)]
enum StoredData<'a> {
    Inline(&'a [u8]),
    Blob(&'a Bytes),
}

impl StoredData<'_> {
    fn len(self) -> u32 {
        match self {
            StoredData::Inline(data) => data.len() as u32,
            StoredData::Blob(data) => data.len() as u32,
        }
    }

    /// Returns data for an event, without keeping the whole segment allocated.
    fn share(self) -> Bytes {
        match self {
            StoredData::Inline(data) => Bytes::copy_from_slice(data),
            StoredData::Blob(data) => data.clone(),
        }
    }
}
