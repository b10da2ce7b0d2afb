//! `Segment`: the changes of consecutive txns, packed together.
//!
//! ```text
//! txns     zxid, time, end of its changes            index from txns to changes
//! changes  kind, end of its path, end of its body    fields for matching watches, readable without unpacking
//! paths    text
//! bodies   flags | ACLs | stat | previous data | data
//! ```
//! A change of an ordinary znode takes about 55 bytes besides its path and data, and shares four allocations.

use alloc::string::String;
use alloc::vec::Vec;
use core::mem::size_of;

use bytes::Bytes;
use quorate_types::{Acl, AclEntry, Change, ChangeKind, Event, SHARED_VALUE_BYTES, SessionId, Stat, Zxid};

use super::quiet::ChangedSubtrees;

/// Estimated overhead of an allocation, in bytes.
const ALLOCATION_BYTES: usize = 16;

/// Size of the header of a *blob*: a large value, which the history shares with the tree and with events.
const BLOB_HEADER_BYTES: usize = 48;

/// Number of recent ACLs that a new one is compared with. Most znodes have one of a few ACLs.
const ACLS_COMPARED: usize = 8;

/// Flags in the first byte of a body: which fields follow, and in which form.
mod flags {
    pub(super) const DATA: u8 = 1;
    pub(super) const DATA_IS_BLOB: u8 = 2;
    pub(super) const PREVIOUS: u8 = 4;
    pub(super) const PREVIOUS_IS_BLOB: u8 = 8;
    pub(super) const ACL: u8 = 16;
    pub(super) const PARENT_ACL: u8 = 32;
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
    /// Memory of the content of `acls` and `blobs`.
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
            external_bytes: 0,
            overwritten_bytes: 0,
            time_ms: 0,
        }
    }

    pub(super) fn push(&mut self, zxid: Zxid, time_ms: i64, mut changes: Vec<Change>) {
        if let (true, Some(change)) = (self.changes.is_empty(), changes.first()) {
            self.time_ms = change.stat.mtime_ms;
        }
        for (index, change) in changes.iter_mut().enumerate() {
            let is_next = change.zxid == zxid && change.index as usize == index;
            assert!(is_next, "change {index} of {zxid:?} is marked as change {} of {:?}", change.index, change.zxid);
            self.push_change(change);
        }
        self.txns.push(TxnHeader { zxid, time_ms, changes_end: self.changes.len() as u32 });
    }

    /// Moves large data out of the change, and copies the rest.
    fn push_change(&mut self, change: &mut Change) {
        let Change { kind, zxid, index: _, path, stat, data, previous_data, acl, parent_acl } = change;
        let is_blob = |data: &Option<Bytes>| data.as_ref().is_some_and(|data| data.len() >= SHARED_VALUE_BYTES);
        let flag = |is_set: bool, flag: u8| if is_set { flag } else { 0 };
        self.bodies.push(
            flag(data.is_some(), flags::DATA)
                | flag(is_blob(data), flags::DATA_IS_BLOB)
                | flag(previous_data.is_some(), flags::PREVIOUS)
                | flag(is_blob(previous_data), flags::PREVIOUS_IS_BLOB)
                | flag(!acl.is_open(), flags::ACL)
                | flag(!parent_acl.is_open(), flags::PARENT_ACL),
        );
        self.put_acl(acl);
        self.put_acl(parent_acl);
        // The length is known from the data, so the difference in the stat is zero.
        let known_len = data.as_ref().or(previous_data.as_ref()).map_or(0, |data| data.len() as u32);
        let stat = Stat { data_length: stat.data_length.wrapping_sub(known_len), ..*stat };
        put_stat(&mut self.bodies, &stat, DeltaBase { zxid: *zxid, time_ms: self.time_ms });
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
        let (path_end, body_end) = (self.paths.len() as u32, self.bodies.len() as u32);
        self.changes.push(ChangeHeader { path_end, body_end, kind: *kind });
    }

    /// Appends the index of an ACL, unless the ACL is the open one, for which a flag is enough.
    fn put_acl(&mut self, acl: &Acl) {
        let Some(entries) = acl.restricted() else { return };
        let first_compared = self.acls.len().saturating_sub(ACLS_COMPARED);
        let known = self.acls[first_compared..].iter().position(|known| known == acl).map(|at| first_compared + at);
        let at = known.unwrap_or_else(|| {
            self.external_bytes += acl_bytes(entries);
            self.acls.push(acl.clone());
            self.acls.len() - 1
        });
        put_varint(&mut self.bodies, at as u64);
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
    }

    /// Memory of the segment, including the overhead of allocations. Shared ACLs and blobs count in full.
    pub(super) fn bytes(&self) -> usize {
        size_of::<Segment>()
            + 6 * ALLOCATION_BYTES
            + self.txns.capacity() * size_of::<TxnHeader>()
            + self.changes.capacity() * size_of::<ChangeHeader>()
            + self.paths.capacity()
            + self.bodies.capacity()
            + self.acls.capacity() * size_of::<Acl>()
            + self.blobs.capacity() * size_of::<Bytes>()
            + self.external_bytes
    }

    /// Like [`Segment::bytes`], without unused capacity.
    pub(super) fn used_bytes(&self) -> usize {
        size_of::<Segment>()
            + 6 * ALLOCATION_BYTES
            + self.txns.len() * size_of::<TxnHeader>()
            + self.changes.len() * size_of::<ChangeHeader>()
            + self.paths.len()
            + self.bodies.len()
            + self.acls.len() * size_of::<Acl>()
            + self.blobs.len() * size_of::<Bytes>()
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
        self.txns.last().expect("a segment has at least one txn").zxid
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

    /// The zxid, the time and the changes of each txn, newest first.
    pub(super) fn newest_txns(&self) -> impl Iterator<Item = (Zxid, i64, Packed<'_>)> {
        self.txns.iter().enumerate().rev().map(|(at, &TxnHeader { zxid, time_ms, changes_end: end })| {
            let start = self.changes_before(at);
            (zxid, time_ms, Packed { segment: self, zxid, txn_start: start, start, end })
        })
    }

    /// Number of changes before the txn at this index.
    fn changes_before(&self, txn: usize) -> u32 {
        if txn == 0 { 0 } else { self.txns[txn - 1].changes_end }
    }
}

fn acl_bytes(entries: &[AclEntry]) -> usize {
    let texts = |entry: &AclEntry| entry.scheme.capacity() + entry.id.capacity() + 2 * ALLOCATION_BYTES;
    ALLOCATION_BYTES + entries.iter().map(|entry| size_of::<AclEntry>() + texts(entry)).sum::<usize>()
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
    pub(super) kind: ChangeKind,
    pub(super) path: &'a str,
    body: &'a [u8],
}

impl<'a> PackedChange<'a> {
    pub(super) fn acl(self) -> &'a Acl {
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

    /// Reads the next ACL of the body.
    fn next_acl(self, is_restricted: bool, body: &mut Unpacker<'a>) -> &'a Acl {
        if is_restricted { &self.segment.acls[body.varint() as usize] } else { &Acl::OPEN }
    }

    /// Unpacks the event for a watch.
    #[inline]
    pub(super) fn event(self, with_data: bool, with_previous_data: bool) -> Event {
        let PackedChange { segment, zxid, index, kind, path, body } = self;
        let mut body = Unpacker(body);
        let set_flags = body.byte();
        let has = |flag: u8| set_flags & flag != 0;
        self.next_acl(has(flags::ACL), &mut body);
        self.next_acl(has(flags::PARENT_ACL), &mut body);
        let mut stat = body.stat(DeltaBase { zxid, time_ms: segment.time_ms });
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
        let data = data.filter(|_| with_data).map(StoredData::share);
        let previous_data = previous.filter(|_| with_previous_data).map(StoredData::share);
        Event { kind, zxid, index, path: String::from(path), stat, data, previous_data }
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

/// The base values for the fields of a stat. Most fields are small or zero once these are subtracted.
#[derive(Clone, Copy, Debug)]
struct DeltaBase {
    /// The txn of the change.
    pub(super) zxid: Zxid,
    /// Approximately the time of that txn.
    pub(super) time_ms: i64,
}

const VARINT_BYTES_MAX: usize = 10;

const STAT_BYTES_MAX: usize = 2 + 11 * VARINT_BYTES_MAX;

/// Appends a number as LEB128: seven bits in each byte, the lowest first.
fn put_varint(out: &mut Vec<u8>, number: u64) {
    let mut bytes = [0; VARINT_BYTES_MAX];
    let len = write_varint(&mut bytes, 0, number);
    out.extend_from_slice(&bytes[..len]);
}

/// Writes a number at `at`. Returns the offset after it.
fn write_varint(bytes: &mut [u8], mut at: usize, mut number: u64) -> usize {
    while number >= 0x80 {
        bytes[at] = number as u8 | 0x80;
        at += 1;
        number >>= 7;
    }
    bytes[at] = number as u8;
    at + 1
}

/// Appends a stat: two bytes with a bit for each field that differs from its base value, then the differences.
fn put_stat(out: &mut Vec<u8>, stat: &Stat, base: DeltaBase) {
    let differences = [
        base.zxid.0.wrapping_sub(stat.czxid.0),
        base.zxid.0.wrapping_sub(stat.mzxid.0),
        stat.pzxid.0.wrapping_sub(stat.czxid.0),
        zigzag(stat.mtime_ms.wrapping_sub(base.time_ms)),
        zigzag(stat.mtime_ms.wrapping_sub(stat.ctime_ms)),
        zigzag(i64::from(stat.version)),
        zigzag(i64::from(stat.cversion)),
        zigzag(i64::from(stat.aversion)),
        stat.ephemeral_owner.0,
        u64::from(stat.data_length),
        u64::from(stat.num_children),
    ];
    let (mut bytes, mut len, mut present) = ([0; STAT_BYTES_MAX], 2, 0u16);
    for (at, difference) in differences.into_iter().enumerate() {
        if difference != 0 {
            present |= 1 << at;
            len = write_varint(&mut bytes, len, difference);
        }
    }
    bytes[..2].copy_from_slice(&present.to_le_bytes());
    out.extend_from_slice(&bytes[..len]);
}

/// Maps signed numbers near zero to small unsigned ones: 0, -1, 1, -2, 2 become 0, 1, 2, 3, 4.
fn zigzag(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)) as u64
}

fn unzigzag(number: u64) -> i64 {
    (number >> 1) as i64 ^ -((number & 1) as i64)
}

/// Reads packed data. This process has packed it, so it is well-formed.
#[derive(Clone, Copy, Debug)]
struct Unpacker<'a>(&'a [u8]);

impl<'a> Unpacker<'a> {
    #[inline]
    pub(super) fn byte(&mut self) -> u8 {
        let (byte, rest) = self.0.split_first().expect("packed data is complete");
        self.0 = rest;
        *byte
    }

    #[inline]
    pub(super) fn varint(&mut self) -> u64 {
        let (mut number, mut shift) = (0, 0);
        loop {
            let byte = self.byte();
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return number;
            }
            shift += 7;
        }
    }

    #[inline]
    pub(super) fn take(&mut self, len: usize) -> &'a [u8] {
        let (taken, rest) = self.0.split_at(len);
        self.0 = rest;
        taken
    }

    pub(super) fn rest(self) -> &'a [u8] {
        self.0
    }

    pub(super) fn stat(&mut self, base: DeltaBase) -> Stat {
        let low = self.byte();
        let mut present = u16::from_le_bytes([low, self.byte()]);
        let mut next = || {
            let is_present = present & 1 != 0;
            present >>= 1;
            if is_present { self.varint() } else { 0 }
        };
        let czxid = base.zxid.0.wrapping_sub(next());
        let mzxid = base.zxid.0.wrapping_sub(next());
        let pzxid = czxid.wrapping_add(next());
        let mtime_ms = base.time_ms.wrapping_add(unzigzag(next()));
        Stat {
            czxid: Zxid(czxid),
            mzxid: Zxid(mzxid),
            pzxid: Zxid(pzxid),
            mtime_ms,
            ctime_ms: mtime_ms.wrapping_sub(unzigzag(next())),
            version: unzigzag(next()) as i32,
            cversion: unzigzag(next()) as i32,
            aversion: unzigzag(next()) as i32,
            ephemeral_owner: SessionId(next()),
            data_length: next() as u32,
            num_children: next() as u32,
        }
    }
}
