//! `History`: the part of this server's log that agreement keeps in memory.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use bytes::BytesMut;
use quorate_types::codec::Reader;
use quorate_types::{Epoch, Frame, FrameKind, LogPosition, Zxid};

use crate::input::SnapshotBase;
use crate::quorum::Configs;

/// Maximum number of epochs that a snapshot lists, so that the list fits into one message between servers. Older epochs
/// are not needed: a learner whose log ends in one of them receives a snapshot.
pub const SNAPSHOT_EPOCHS_MAX: usize = 512 * 1024;

/// The end of the log, its epochs, its configurations, and its newest records: all records that are not delivered yet,
/// and some delivered ones, for learners that lag a little.
///
/// Invariant: `start <= delivered <= last`. `frames` holds exactly the records in `(start, last]`, in order. Each
/// record continues the previous one, by zxid and by chain hash.
#[derive(Clone, Debug)]
pub struct History {
    /// The record before the first of `frames`.
    start: LogPosition,
    delivered: LogPosition,
    last: LogPosition,
    /// Each epoch in the history with its last counter, oldest first. The oldest ones are missing if the history began
    /// with a snapshot that lists [`SNAPSHOT_EPOCHS_MAX`] epochs.
    epochs: Vec<(Epoch, u32)>,
    frames: VecDeque<Frame>,
    /// The number of delivered records in `frames`.
    delivered_count: usize,
    /// The bytes of these records.
    delivered_bytes: usize,
    /// Maximum of `delivered_bytes`.
    cache_bytes_max: usize,
    /// The active configurations, oldest first, each entry with the zxid of the record that made them active. The first
    /// entry applies at `delivered`, unless no configuration is known there.
    configs: VecDeque<(Zxid, Configs)>,
    /// The buffer for the records that this server encodes.
    buffer: BytesMut,
}

impl History {
    /// A history that ends at the record `base`, which has the chain hash `chain`. All its records are delivered: the
    /// replicated state includes them. `epochs` lists the epochs up to `base` as in [`SnapshotBase`].
    #[must_use]
    pub fn new(base: Zxid, chain: u64, epochs: Vec<(Epoch, u32)>) -> History {
        if base != Zxid::ZERO {
            assert_eq!(epochs.last(), Some(&(base.epoch(), base.counter())), "epoch table does not end at {base:?}");
        }
        let base = LogPosition { zxid: base, chain };
        History {
            start: base,
            delivered: base,
            last: base,
            epochs,
            frames: VecDeque::new(),
            delivered_count: 0,
            delivered_bytes: 0,
            cache_bytes_max: 0,
            configs: VecDeque::new(),
            buffer: BytesMut::new(),
        }
    }

    /// A history that ends at the position of a snapshot.
    ///
    /// # Panics
    /// If the configurations cannot be decoded. The snapshot was verified, so only a later version can have written it.
    #[must_use]
    pub fn from_snapshot(base: &SnapshotBase) -> History {
        let LogPosition { zxid, chain } = base.position;
        let mut history = History::new(zxid, chain, base.epochs.clone());
        if !base.configs.is_empty() {
            match Configs::decode(&mut Reader::new(base.configs.clone())) {
                Ok(configs) => history.configs.push_back((zxid, configs)),
                Err(error) => panic!("the configuration of the snapshot at {zxid:?} cannot be read: {error}"),
            }
        }
        history
    }

    /// Adds the next record.
    ///
    /// # Panics
    /// If the record does not continue the history.
    pub fn append(&mut self, frame: Frame) {
        let zxid = frame.zxid();
        assert!(
            self.try_append(frame),
            "the record {zxid:?} does not follow {:?}, or has another chain hash",
            self.last.zxid
        );
    }

    /// Adds the next record. Returns `false` if the record does not continue the history.
    pub(crate) fn try_append(&mut self, frame: Frame) -> bool {
        let continues = frame.continues(self.last.zxid, self.last.chain);
        if continues {
            self.push(frame);
        }
        continues
    }

    /// Adds a record that is known to continue this history.
    fn push(&mut self, frame: Frame) {
        self.last = LogPosition { zxid: frame.zxid(), chain: frame.chain() };
        let zxid = self.last.zxid;
        match self.epochs.last_mut() {
            Some((epoch, counter)) if *epoch == zxid.epoch() => *counter = zxid.counter(),
            Some(_) | None => self.epochs.push((zxid.epoch(), zxid.counter())),
        }
        if frame.kind() != FrameKind::Txn {
            let before = self.configs().cloned().unwrap_or_default();
            self.configs.extend(before.after(&frame).map(|configs| (zxid, configs)));
        }
        self.frames.push_back(frame);
    }

    /// Encodes and adds the next record.
    pub fn extend(&mut self, kind: FrameKind, zxid: Zxid, payload: &[u8]) -> Frame {
        assert!(zxid.follows(self.last.zxid), "{zxid:?} does not follow {:?}", self.last.zxid);
        let frame = Frame::encode_next(&mut self.buffer, kind, zxid, self.last.chain, payload);
        self.push(frame.clone());
        frame
    }

    /// Returns the next undelivered record if its zxid is at most `through`. From then on, the record counts as
    /// delivered.
    pub fn deliver(&mut self, through: Zxid) -> Option<Frame> {
        let frame = self.frames.get(self.delivered_count).filter(|frame| frame.zxid() <= through)?.clone();
        self.delivered = LogPosition { zxid: frame.zxid(), chain: frame.chain() };
        self.delivered_count += 1;
        self.delivered_bytes += frame.bytes().len();
        self.trim();
        while self.configs.get(1).is_some_and(|(zxid, _)| *zxid <= self.delivered.zxid) {
            self.configs.pop_front();
        }
        Some(frame)
    }

    /// Removes every record after `after`.
    ///
    /// # Panics
    /// If a removed record was delivered, or if there is no record `after`.
    pub fn truncate(&mut self, after: Zxid) {
        assert!(after >= self.delivered.zxid, "{:?} is delivered, so {after:?} cannot be the end", self.delivered);
        let chain = self.chain_at(after).expect("`after` is the zxid of a record");
        while self.frames.back().is_some_and(|frame| frame.zxid() > after) {
            self.frames.pop_back();
        }
        while self.epochs.last().is_some_and(|(epoch, _)| *epoch > after.epoch()) {
            self.epochs.pop();
        }
        match self.epochs.last_mut() {
            Some((_, counter)) if after != Zxid::ZERO => *counter = after.counter(),
            Some(_) | None => self.epochs.clear(),
        }
        while self.configs.back().is_some_and(|(zxid, _)| *zxid > after) {
            self.configs.pop_back();
        }
        self.last = LogPosition { zxid: after, chain };
    }

    /// Sets how many bytes of delivered records are kept in memory.
    pub(crate) fn set_cache_limit(&mut self, cache_bytes_max: usize) {
        self.cache_bytes_max = cache_bytes_max;
        self.trim();
    }

    /// Drops the oldest delivered records, until the rest is within the limit.
    fn trim(&mut self) {
        while self.delivered_count > 0 && self.delivered_bytes > self.cache_bytes_max {
            let Some(frame) = self.frames.pop_front() else { return };
            self.start = LogPosition { zxid: frame.zxid(), chain: frame.chain() };
            self.delivered_count -= 1;
            self.delivered_bytes -= frame.bytes().len();
        }
    }

    #[must_use]
    pub fn last(&self) -> Zxid {
        self.last.zxid
    }

    #[must_use]
    pub fn last_position(&self) -> LogPosition {
        self.last
    }

    #[must_use]
    pub fn delivered(&self) -> Zxid {
        self.delivered.zxid
    }

    /// The newest epochs up to the last delivered record, at most [`SNAPSHOT_EPOCHS_MAX`], each with the counter of its
    /// last delivered record.
    fn delivered_epochs(&self) -> Vec<(Epoch, u32)> {
        let at = (self.delivered.zxid.epoch(), self.delivered.zxid.counter());
        let end = self.epochs.partition_point(|(epoch, _)| *epoch <= at.0);
        let newest = &self.epochs[end.saturating_sub(SNAPSHOT_EPOCHS_MAX)..end];
        newest.iter().map(|entry| (*entry).min(at)).collect()
    }

    /// The [`SnapshotBase`] of a snapshot that is taken now, which includes all delivered records.
    #[must_use]
    pub fn snapshot_base(&self) -> SnapshotBase {
        SnapshotBase {
            position: self.delivered,
            epochs: self.delivered_epochs(),
            configs: self.delivered_configs().map(Configs::encode).unwrap_or_default(),
        }
    }

    /// The number of records in `(after, through]`; 0 if the range is empty.
    pub(crate) fn records_between(&self, after: Zxid, through: Zxid) -> u64 {
        // The counters of an epoch begin at 0 and have no gaps.
        let in_earlier = |zxid: Zxid| {
            let epochs = self.epochs.iter().take_while(move |(epoch, _)| *epoch < zxid.epoch());
            epochs.map(|(_, last)| u64::from(*last) + 1).sum::<u64>()
        };
        let count = |zxid: Zxid| match zxid {
            Zxid::ZERO => 0,
            zxid => in_earlier(zxid) + u64::from(zxid.counter()) + 1,
        };
        count(through).saturating_sub(count(after))
    }

    /// The configurations that are active at the end of the log; `None` if the log has none.
    #[must_use]
    pub fn configs(&self) -> Option<&Configs> {
        self.configs.back().map(|(_, configs)| configs)
    }

    /// The zxid of the record that made the configurations at the end of the log active.
    pub(crate) fn last_config_zxid(&self) -> Zxid {
        self.configs.back().map_or(Zxid::ZERO, |(zxid, _)| *zxid)
    }

    /// The configurations that are active at the last delivered record.
    #[must_use]
    pub fn delivered_configs(&self) -> Option<&Configs> {
        self.configs.front().filter(|(zxid, _)| *zxid <= self.delivered.zxid).map(|(_, configs)| configs)
    }

    /// The configurations that are active at `zxid`; `None` if a delivered record has changed them since.
    pub(crate) fn configs_at(&self, zxid: Zxid) -> Option<&Configs> {
        self.configs.iter().rfind(|(since, _)| *since <= zxid).map(|(_, configs)| configs)
    }

    /// The configurations that are active at the last delivered record or later, oldest first.
    pub(crate) fn recent_configs(&self) -> impl Iterator<Item = &Configs> {
        self.configs.iter().map(|(_, configs)| configs)
    }

    /// The epochs from the epoch of the last delivered record on. They suffice to find the common prefix with the
    /// leader's history, which contains all delivered records.
    #[must_use]
    pub(crate) fn recent_epochs(&self) -> Vec<(Epoch, u32)> {
        self.epochs.iter().filter(|(epoch, _)| *epoch >= self.delivered.zxid.epoch()).copied().collect()
    }

    /// The end of the longest common prefix with another history, whose newest epochs are `epochs`. `None` if none of
    /// them is in this history. A single leader wrote all records of an epoch, so the newest common epoch decides.
    ///
    /// If this history has lost its oldest epochs (see [`SNAPSHOT_EPOCHS_MAX`]), the other history may end in one of
    /// them. The result is then the end of the other history, which may be later than the common prefix. This is safe,
    /// because the learner receives a snapshot that includes this record.
    pub(crate) fn common_prefix(&self, epochs: &[(Epoch, u32)]) -> Option<Zxid> {
        epochs.iter().rev().find_map(|(epoch, other_counter)| {
            match self.epochs.binary_search_by_key(epoch, |(epoch, _)| *epoch) {
                Ok(found) => Some(Zxid::new(*epoch, self.epochs[found].1.min(*other_counter))),
                Err(0) if self.epochs.len() >= SNAPSHOT_EPOCHS_MAX => Some(Zxid::new(*epoch, *other_counter)),
                Err(_) => None,
            }
        })
    }

    /// The chain hash of a record, if it is in memory.
    pub(crate) fn chain_at(&self, zxid: Zxid) -> Option<u64> {
        if zxid == self.start.zxid {
            return Some(self.start.chain);
        }
        let found = self.frames.binary_search_by_key(&zxid, Frame::zxid).ok()?;
        Some(self.frames[found].chain())
    }

    /// A record that is in memory, as all are until they are delivered.
    #[must_use]
    pub fn get(&self, zxid: Zxid) -> Option<&Frame> {
        self.frames.get(self.frames.binary_search_by_key(&zxid, Frame::zxid).ok()?)
    }

    /// See [`crate::Zab::flip_cached_record`].
    pub(crate) fn flip(&mut self, age: usize, bit: usize) -> Option<Zxid> {
        let frame = &mut self.frames[self.delivered_count.checked_sub(age + 1)?];
        frame.flip(bit);
        Some(frame.zxid())
    }

    /// The first records in `(after, through]`, in order: at most `records_max`, and at most `bytes_max` unless the
    /// first record alone is larger. `None` if some of them are no longer in memory.
    pub(crate) fn read(&self, after: Zxid, through: Zxid, records_max: usize, bytes_max: usize) -> Option<Vec<Frame>> {
        if after < self.start.zxid {
            return None;
        }
        let first = self.frames.partition_point(|frame| frame.zxid() <= after);
        let mut bytes = 0;
        let fits = |frame: &&Frame| {
            bytes += frame.bytes().len();
            frame.zxid() <= through && (bytes <= bytes_max || bytes == frame.bytes().len())
        };
        Some(self.frames.range(first..).take(records_max).take_while(fits).cloned().collect())
    }
}

#[cfg(test)]
mod tests;
