//! `Outbox`: the queue between a replica and one client, with a byte limit for the whole queue and one for each watch.
//!
//! If the unread items of a watch exceed its limit, the watch is canceled when it gets another item, and no other watch
//! is affected. Its queued items are replaced by one `Canceled` item with the code `LAGGED`, from which another watch
//! can resume without a gap, unless a part of the initial state was replaced. An outbox that exceeds its own limit is
//! *lost*: its content is replaced by one [`Delivery::Close`], and its connection has to be closed.
//!
//! Thousands of watches may share one item, so the cost of an item must not depend on their number. As long as all
//! queued items together fit the limit of one watch, no bytes are counted per watch. Above that limit, bytes are
//! counted per watch until the queued items have shrunk to half of the limit. The items of a canceled watch stay in the
//! queue: they are dropped when they reach the front, and removed earlier only if the outbox would otherwise be lost.

mod sizes;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use quorate_types::{Code, Error, SHARED_VALUE_BYTES, WatchId, Zxid};

use self::sizes::item_bytes;
pub(crate) use self::sizes::{DELIVERY_BYTES, event_bytes, listed_change_bytes, node_bytes};
pub use self::sizes::{delivery_bytes, own_delivery_bytes, own_response_bytes, response_bytes};
use crate::{Delivery, WatchIds, WatchItem};

/// Number of deliveries for which an empty queue keeps its memory.
const IDLE_CAPACITY: usize = 64;

/// Limits of an outbox, as estimates of memory: see [`delivery_bytes`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutboxLimits {
    /// Limit of the whole queue. A single delivery counts as at most three quarters of the limit, so that others fit
    /// beside a large one.
    pub bytes_max: usize,
    /// Limit of each watch. While the queued items of a watch are within this limit, it accepts another item of any
    /// size. That item counts as at most three quarters of the limit, so that one large value is no lag by itself.
    pub watch_bytes_max: usize,
    /// The replica gets [`crate::ClientInput::Ready`] once at least this much was read and at most this much is left.
    /// Must be less than a slice ([`crate::limits::SLICE_BYTES`]): each slice of a streamed tree or watch is sent after
    /// the `Ready` for the previous one, so reading a single slice has to cause a `Ready`.
    pub low_water_bytes: usize,
}

impl Default for OutboxLimits {
    /// A watch can have about 2,500 unread small events. An outbox can have sixteen such watches.
    fn default() -> OutboxLimits {
        OutboxLimits { bytes_max: 16 * 1024 * 1024, watch_bytes_max: 1024 * 1024, low_water_bytes: 128 * 1024 }
    }
}

impl OutboxLimits {
    /// The bytes that count for a delivery of this size.
    fn counted_bytes(&self, bytes: usize) -> usize {
        bytes.min(self.bytes_max / 4 * 3)
    }
}

/// The result of [`Outbox::pop`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Popped {
    /// The replica has to get [`crate::ClientInput::Ready`].
    pub ready: bool,
    /// The [`Delivery::Close`] was read, and nothing follows it.
    pub closed: bool,
}

#[derive(Debug)]
struct Entry {
    delivery: Delivery,
    bytes: usize,
    /// See [`Outbox::own_bytes`].
    own_bytes: usize,
    /// What counts towards the limit of each of its watches.
    lag_bytes: usize,
}

/// The queued items of a watch.
#[derive(Debug)]
struct QueuedItems {
    /// Sequence number of the first item. Earlier items with the same watch id belong to a watch that has ended.
    first: u64,
    bytes: usize,
}

/// The items to drop after the outbox has canceled a watch.
#[derive(Debug, Default)]
struct Cancellation {
    /// The sequence numbers of the items. There are several ranges if several watches with the same id were canceled.
    dropped: Vec<Range<u64>>,
    /// New items are dropped, too, until the replica has ended the watch.
    drops_new: bool,
}

#[derive(Debug)]
pub struct Outbox {
    limits: OutboxLimits,
    queue: VecDeque<Entry>,
    /// Sequence number of the first queued delivery.
    front: u64,
    /// Size of all queued deliveries.
    bytes: usize,
    own_bytes: usize,
    /// The sum of all [`Entry::lag_bytes`]: an upper bound for each watch.
    watch_bytes: usize,
    /// The zxid at which each watch was created. Events up to that zxid belong to the initial state.
    start_zxids: BTreeMap<WatchId, Zxid>,
    /// The queued items of each watch, except for `Created` and `Canceled`; `None` while `watch_bytes` is small.
    queued_by_watch: Option<BTreeMap<WatchId, QueuedItems>>,
    /// Canceled watches whose queued or new items have to be dropped.
    canceled: BTreeMap<WatchId, Cancellation>,
    /// Watches canceled since the last [`Outbox::take_lagged`].
    lagged: Vec<WatchId>,
    /// Bytes read or dropped since the last `ready`.
    read_bytes: usize,
    /// A [`Delivery::Close`] is queued or was read.
    is_closing: bool,
    is_lost: bool,
}

impl Outbox {
    #[must_use]
    pub fn new(limits: OutboxLimits) -> Outbox {
        Outbox {
            limits,
            queue: VecDeque::new(),
            front: 0,
            bytes: 0,
            own_bytes: 0,
            watch_bytes: 0,
            start_zxids: BTreeMap::new(),
            queued_by_watch: None,
            canceled: BTreeMap::new(),
            lagged: Vec::new(),
            read_bytes: 0,
            is_closing: false,
            is_lost: false,
        }
    }

    /// Queues a delivery, or drops it if a [`Delivery::Close`] precedes it. Call [`Outbox::take_lagged`] and
    /// [`Outbox::is_lost`] afterwards.
    pub fn push(&mut self, delivery: Delivery) {
        self.push_with(delivery, self.limits.watch_bytes_max / 4 * 3);
    }

    /// As [`Outbox::push`], for a slice. The replica sends those only as fast as the client reads, so they are no lag.
    pub fn push_paced(&mut self, delivery: Delivery) {
        // One byte keeps the item among the [`QueuedItems`] of its watches.
        self.push_with(delivery, 1);
    }

    fn push_with(&mut self, delivery: Delivery, lag_bytes_max: usize) {
        if self.is_closing {
            return;
        }
        if let Delivery::Watch { watches, item } = delivery {
            self.push_watch(watches, item, lag_bytes_max);
        } else {
            self.is_closing = matches!(delivery, Delivery::Close(_));
            self.append(delivery);
        }
        if self.bytes > self.limits.bytes_max {
            self.enforce_limit();
        }
    }

    /// Moves deliveries to `into` until about `bytes_max` bytes are moved, at least one if there is one.
    pub fn pop(&mut self, into: &mut Vec<Delivery>, bytes_max: usize) -> Popped {
        let mut moved = 0;
        while let Some(Entry { delivery, bytes, own_bytes, lag_bytes }) = self.queue.front_mut() {
            let bytes = *bytes;
            let mut has_recipients = true;
            if let Delivery::Watch { watches, item } = delivery {
                drop_canceled(&self.canceled, self.front, watches, item);
                has_recipients = !watches.is_empty();
                if has_recipients && moved > 0 && moved + bytes > bytes_max {
                    break;
                }
                subtract_bytes(self.queued_by_watch.as_mut(), self.front, watches, item, *lag_bytes);
                self.watch_bytes -= *lag_bytes;
            } else if moved > 0 && moved + bytes > bytes_max {
                break;
            }
            self.bytes -= bytes;
            self.own_bytes -= *own_bytes;
            self.read_bytes += bytes;
            self.front += 1;
            let entry = self.queue.pop_front();
            if has_recipients {
                moved += bytes;
                into.extend(entry.map(|entry| entry.delivery));
            }
        }
        self.stop_counting_if_low();
        let ready = self.read_bytes >= self.limits.low_water_bytes && self.bytes <= self.limits.low_water_bytes;
        self.read_bytes = if ready { 0 } else { self.read_bytes };
        Popped { ready, closed: self.is_closing && self.queue.is_empty() }
    }

    /// Returns the watches that the outbox has canceled since the last call. Call [`Outbox::finish_cancellation`] for
    /// each of them before the replica gets any other input for this outbox.
    pub fn take_lagged(&mut self) -> Vec<WatchId> {
        core::mem::take(&mut self.lagged)
    }

    /// Stops dropping new items with the id of a canceled watch. Call it once all items of the watch were pushed.
    /// Returns whether the replica has to get [`crate::ClientInput::Lagged`] now. Otherwise, the replica has already
    /// ended the watch, and may have another one with this id.
    pub fn finish_cancellation(&mut self, watch: WatchId) -> bool {
        self.canceled.get_mut(&watch).is_some_and(|cancellation| core::mem::take(&mut cancellation.drops_new))
    }

    /// Replaces the whole queue, including replies to writes, by a close with `error`. Then the outbox is lost.
    pub fn disconnect(&mut self, error: Error) {
        self.is_lost = true;
        self.is_closing = true;
        self.queue = VecDeque::new();
        self.bytes = 0;
        self.own_bytes = 0;
        self.watch_bytes = 0;
        self.queued_by_watch = None;
        self.lagged = Vec::new();
        self.append(Delivery::Close(error.with_maybe_applied(true)));
    }

    /// Whether the connection has to be closed, even if the client reads nothing more.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.is_lost
    }

    /// Releases the memory of an empty queue. Call it regularly, because thousands of idle clients have empty queues.
    pub fn release_memory(&mut self) {
        if self.queue.is_empty() {
            self.queue = VecDeque::new();
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Queued bytes, including items of canceled watches that are not dropped yet.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// As [`Outbox::bytes`], without shared values, and with only this outbox's part of shared events.
    #[must_use]
    pub fn own_bytes(&self) -> usize {
        self.own_bytes
    }

    /// The bytes by which watches lag, which excludes [slices](Outbox::push_paced).
    #[must_use]
    pub fn lag_bytes(&self) -> usize {
        self.watch_bytes
    }

    fn append(&mut self, delivery: Delivery) {
        let bytes = self.limits.counted_bytes(delivery_bytes(&delivery));
        self.enqueue(delivery, bytes, 0);
    }

    fn enqueue(&mut self, delivery: Delivery, bytes: usize, lag_bytes: usize) {
        let mut own_bytes = if bytes < SHARED_VALUE_BYTES { bytes } else { own_delivery_bytes(&delivery) };
        if let Delivery::Watch { item: WatchItem::Events(events), .. } = &delivery {
            own_bytes = (own_bytes / Arc::strong_count(events)).max(DELIVERY_BYTES);
        }
        self.bytes += bytes;
        self.own_bytes += own_bytes;
        self.watch_bytes += lag_bytes;
        self.queue.push_back(Entry { delivery, bytes, own_bytes, lag_bytes });
    }

    fn push_watch(&mut self, mut watches: WatchIds, item: WatchItem, lag_bytes_max: usize) {
        match &item {
            WatchItem::Created(zxid, _) => {
                for watch in watches.iter() {
                    self.start_zxids.insert(*watch, *zxid);
                }
            }
            WatchItem::Canceled { .. } => {
                for watch in watches.iter() {
                    self.start_zxids.remove(watch);
                }
            }
            WatchItem::Events(_) | WatchItem::Synced(_) | WatchItem::Progress(_) => {}
        }
        if !self.canceled.is_empty() {
            let recipients = matches!(item, WatchItem::Canceled { .. }).then(|| watches.clone());
            // An item that cancels two watches is the only answer to the request for the second one.
            if !cancels_two_watches(&item) {
                watches.retain(|watch| !self.canceled.get(&watch).is_some_and(|cancellation| cancellation.drops_new));
            }
            // The replica has ended these watches, so new items with their ids belong to later requests.
            for watch in recipients.iter().flat_map(|recipients| recipients.iter()) {
                self.finish_cancellation(*watch);
            }
            if watches.is_empty() {
                // The sender of the item waits for `Ready`, so dropped bytes count as read.
                self.read_bytes += item_bytes(0, &item);
                return;
            }
        }
        let bytes = self.limits.counted_bytes(item_bytes(watches.len(), &item));
        let lag_bytes = bytes.min(lag_bytes_max);
        let max = self.limits.watch_bytes_max;
        if self.watch_bytes > max {
            self.start_counting();
        }
        if let Some(queued_by_watch) = &mut self.queued_by_watch {
            let mut lagging = BTreeMap::new();
            for watch in watches.iter() {
                // The size of the new item does not count. Otherwise a large item just after a small one would cancel
                // the watch again after each resumption, because a resuming watch gets both items together.
                if let Some(queued) = queued_by_watch.get(watch)
                    && queued.bytes > max
                    && !is_boundary(&item)
                {
                    lagging.insert(*watch, queued.first);
                }
            }
            watches.retain(|watch| !lagging.contains_key(&watch));
            add_bytes(queued_by_watch, self.front + self.queue.len() as u64, &watches, &item, lag_bytes);
            self.cancel(lagging);
        }
        if !watches.is_empty() {
            self.enqueue(Delivery::Watch { watches, item }, bytes, lag_bytes);
        }
    }

    /// Begins to count bytes per watch, including those that are already queued.
    fn start_counting(&mut self) {
        if self.queued_by_watch.is_some() {
            return;
        }
        let mut queued_by_watch = BTreeMap::new();
        for (sequence, entry) in (self.front..).zip(&self.queue) {
            if let Delivery::Watch { watches, item } = &entry.delivery {
                add_bytes(&mut queued_by_watch, sequence, watches, item, entry.lag_bytes);
            }
        }
        self.queued_by_watch = Some(queued_by_watch);
    }

    /// Stops counting per watch once no watch can be near its limit, and removes canceled watches without queued items.
    fn stop_counting_if_low(&mut self) {
        if self.watch_bytes <= self.limits.watch_bytes_max / 2 {
            self.queued_by_watch = None;
        }
        if self.queue.is_empty() {
            if !self.canceled.is_empty() {
                self.canceled.retain(|_, cancellation| cancellation.drops_new);
            }
            if self.queue.capacity() > IDLE_CAPACITY {
                self.queue.shrink_to(IDLE_CAPACITY);
            }
        }
    }

    /// Cancels lagging watches. `lagging` has the sequence number of the first item of each.
    fn cancel(&mut self, lagging: BTreeMap<WatchId, u64>) {
        if lagging.is_empty() {
            return;
        }
        let front = self.front;
        let end = self.front + self.queue.len() as u64;
        let resumes = self.find_resume_zxids(&lagging);
        for (watch, first) in lagging {
            let error = Error::new(Code::Lagged, "the client read the watch too slowly; create another watch");
            let resume = resumes.get(&watch).copied().unwrap_or(Zxid::ZERO);
            let item = WatchItem::Canceled { error: Some(error), resume, compacted: None };
            let delivery = Delivery::Watch { watches: watch.into(), item };
            let bytes = delivery_bytes(&delivery);
            self.enqueue(delivery, bytes, bytes);
            let cancellation = self.canceled.entry(watch).or_default();
            cancellation.dropped.retain(|range| range.end > front);
            cancellation.dropped.push(first..end);
            cancellation.drops_new = true;
            self.start_zxids.remove(&watch);
            if let Some(queued_by_watch) = &mut self.queued_by_watch {
                queued_by_watch.remove(&watch);
            }
            self.lagged.push(watch);
        }
    }

    /// For each lagging watch, the zxid up to which its client will have received everything: just before the first
    /// item that is still queued. [`Zxid::ZERO`] within an initial state, which cannot be resumed.
    fn find_resume_zxids(&self, lagging: &BTreeMap<WatchId, u64>) -> BTreeMap<WatchId, Zxid> {
        let mut resumes = BTreeMap::new();
        for (sequence, entry) in (self.front..).zip(&self.queue) {
            let Delivery::Watch { watches, item } = &entry.delivery else { continue };
            for watch in watches.iter() {
                if lagging.get(watch).is_none_or(|first| sequence < *first) || resumes.contains_key(watch) {
                    continue;
                }
                let resume = match item {
                    WatchItem::Created(..) | WatchItem::Canceled { .. } => continue,
                    WatchItem::Synced(zxid) | WatchItem::Progress(zxid) => *zxid,
                    WatchItem::Events(events) => {
                        let zxid = events.first().map_or(Zxid::ZERO, |event| event.zxid);
                        let is_initial = self.start_zxids.get(watch).is_some_and(|start| zxid <= *start);
                        if is_initial { Zxid::ZERO } else { Zxid(zxid.0.saturating_sub(1)) }
                    }
                };
                resumes.insert(*watch, resume);
            }
            if resumes.len() == lagging.len() {
                break;
            }
        }
        resumes
    }

    /// Removes items of canceled watches when the queue exceeds its limit. A sweep visits the whole queue, so sweeps
    /// have to be rare: the outbox is lost unless an eighth of the limit is free afterwards.
    fn enforce_limit(&mut self) {
        if !self.canceled.is_empty() {
            self.sweep();
        }
        if self.bytes > self.limits.bytes_max - self.limits.bytes_max / 8 {
            let max = self.limits.bytes_max;
            let detail = format!("the client read too slowly: more than {max} bytes were waiting; connect again");
            self.disconnect(Error::new(Code::Lagged, detail));
        }
    }

    /// Removes the queued items of canceled watches.
    fn sweep(&mut self) {
        let canceled = &self.canceled;
        let mut bytes = 0;
        let mut watch_bytes = 0;
        let mut sequence = self.front;
        self.queue.retain_mut(|entry| {
            let mut keep = true;
            if let Delivery::Watch { watches, item } = &mut entry.delivery {
                drop_canceled(canceled, sequence, watches, item);
                keep = !watches.is_empty();
                watch_bytes += if keep { entry.lag_bytes } else { 0 };
            }
            bytes += if keep { entry.bytes } else { 0 };
            sequence += 1;
            keep
        });
        self.read_bytes += self.bytes - bytes;
        self.bytes = bytes;
        self.watch_bytes = watch_bytes;
        self.own_bytes = self.queue.iter().map(|entry| entry.own_bytes).sum();
        // The sequence numbers have shifted. No item of a canceled watch is left, so none has to be dropped.
        self.queued_by_watch = None;
        for cancellation in self.canceled.values_mut() {
            cancellation.dropped.clear();
        }
        self.canceled.retain(|_, cancellation| cancellation.drops_new);
    }
}

/// Whether the item cancels two watches with the same id: an existing one, and another one that was requested.
fn cancels_two_watches(item: &WatchItem) -> bool {
    matches!(item, WatchItem::Canceled { error: Some(error), .. } if error.code() == Code::BadArguments)
}

/// Whether the item is the first or last one of a watch. Such an item does not count towards the limit of a watch, and
/// stays in the queue when the outbox cancels the watch.
fn is_boundary(item: &WatchItem) -> bool {
    match item {
        WatchItem::Created(..) | WatchItem::Canceled { .. } => true,
        WatchItem::Events(_) | WatchItem::Synced(_) | WatchItem::Progress(_) => false,
    }
}

/// Removes the canceled watches from the recipients of the item at `sequence`.
fn drop_canceled(canceled: &BTreeMap<WatchId, Cancellation>, sequence: u64, watches: &mut WatchIds, item: &WatchItem) {
    if canceled.is_empty() || is_boundary(item) {
        return;
    }
    watches.retain(|watch| {
        let is_dropped = |range: &Range<u64>| range.contains(&sequence);
        !canceled.get(&watch).is_some_and(|cancellation| cancellation.dropped.iter().any(is_dropped))
    });
}

/// Adds the item at `sequence` to the bytes of its watches.
fn add_bytes(
    queued_by_watch: &mut BTreeMap<WatchId, QueuedItems>,
    sequence: u64,
    watches: &[WatchId],
    item: &WatchItem,
    bytes: usize,
) {
    for watch in watches {
        if is_boundary(item) {
            // Later items with this id belong to another watch.
            queued_by_watch.remove(watch);
        } else {
            queued_by_watch.entry(*watch).or_insert(QueuedItems { first: sequence, bytes: 0 }).bytes += bytes;
        }
    }
}

/// Subtracts the item at `sequence`, which leaves the queue, from the bytes of its watches.
fn subtract_bytes(
    queued_by_watch: Option<&mut BTreeMap<WatchId, QueuedItems>>,
    sequence: u64,
    watches: &[WatchId],
    item: &WatchItem,
    bytes: usize,
) {
    let Some(queued_by_watch) = queued_by_watch else { return };
    if is_boundary(item) {
        return;
    }
    for watch in watches {
        if let Some(queued) = queued_by_watch.get_mut(watch).filter(|queued| queued.first <= sequence) {
            queued.bytes -= bytes;
            if queued.bytes == 0 {
                queued_by_watch.remove(watch);
            }
        }
    }
}

#[cfg(test)]
mod tests;
