//! `Load`: the requests and replies that wait in a replica, in total and for each tenant. It keeps one tenant from
//! using up the limits that all clients share.
//!
//! The writes of all tenants pass through the same queues to the leader's log. The *window* of a tenant limits its
//! unanswered writes to the bytes that were recently answered within [`Load::queue_ms`]. So the writes of others wait
//! behind them for about that time, however costly the tenant's writes are, and neither a slow disk nor a distant
//! leader limits the tenant's rate.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use core::mem::take;

use quorate_types::{HeapBytes, Op, Request, TenantName, Update, WriteOp};

use crate::limits;

/// Minimum charge of a write, so that the limit of bytes in flight also bounds the number of records.
const WRITE_BYTES_MIN: usize = limits::IN_FLIGHT_BYTES_MAX.div_ceil(limits::IN_FLIGHT_RECORDS_MAX);

/// Minimum of [`Load::queue_ms`] while only one tenant uses this server: several syncs of a fast disk, so that the
/// tenant can use the whole capacity.
const QUEUE_MS_MIN: u64 = 10;

/// Minimum of [`Load::queue_ms`] while several tenants use this server.
const SHARED_QUEUE_MS_MIN: u64 = 3;

/// Minimum of [`Load::queue_ms`] as a multiple of the latency of a write. A write may have to wait for one sync of the
/// disk before its own, and some syncs take twice as long as the fastest. If writes took longer than
/// [`Load::queue_ms`], each window would be smaller than the one before.
const QUEUE_LATENCIES_MIN: u64 = 5;

/// Minimum window in bytes, which is also that of a tenant without earlier writes.
const WINDOW_MIN: usize = 8 * WRITE_BYTES_MIN;

/// Bytes of watch events that take as much of [`WINDOW_MIN`] as one byte of the write that has caused them, while
/// several tenants use this server. A write for thousands of watches takes as long as a hundred others, so eight such
/// writes would be too many.
const EVENT_BYTES_PER_BYTE: u64 = 16;

/// Half of the time for which a measured latency counts at most.
const LATENCY_PERIOD_MS: u64 = 10_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct Load {
    /// Bytes of the requests and replies of all clients that wait for earlier ones.
    waiting_bytes: usize,
    /// Bytes of the unanswered writes of callers without a tenant.
    common_write_bytes: usize,
    /// Contains no tenant without a load.
    tenants: BTreeMap<TenantName, TenantLoad>,
    /// When the windows were last computed.
    windows_ms: u64,
    pub(crate) now_ms: u64,
    /// Whether several tenants use this server.
    pub(crate) is_shared: bool,
    /// Number of unanswered writes.
    writes: usize,
    /// When a write arrived while no other was unanswered; `None` once its latency is measured.
    measured_since_ms: Option<u64>,
    /// Latency of such writes in milliseconds. The minimum, because most of them may wait for writes of other servers.
    latency_ms: RecentMin,
}

/// The load of one tenant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct TenantLoad {
    waiting_bytes: usize,
    /// Bytes of unanswered writes.
    write_bytes: usize,
    /// Bytes of the writes that were answered since the window was computed.
    answered_bytes: u64,
    /// Memory of the events that these writes have caused at this server.
    event_bytes: u64,
    /// Maximum of `write_bytes`. `None` stands for [`WINDOW_MIN`].
    window: Option<usize>,
}

/// The load of an unanswered write.
#[derive(Clone, Debug)]
pub(crate) struct WriteLoad {
    /// Boxed, because it would enlarge the slots of all clients.
    tenant: Option<Box<TenantName>>,
    pub(super) bytes: u32,
}

impl Load {
    pub(crate) fn waiting_bytes(&self) -> usize {
        self.waiting_bytes
    }

    /// Whether no request or reply is counted.
    pub(crate) fn is_idle(&self) -> bool {
        (self.waiting_bytes, self.common_write_bytes, self.writes) == (0, 0, 0) && self.tenants.is_empty()
    }

    /// Adds bytes that wait for earlier requests of the same outbox.
    pub(crate) fn add_waiting(&mut self, tenant: Option<&TenantName>, bytes: usize) {
        self.waiting_bytes += bytes;
        self.change(tenant, |load| load.waiting_bytes += bytes);
    }

    pub(crate) fn remove_waiting(&mut self, tenant: Option<&TenantName>, bytes: usize) {
        self.waiting_bytes -= bytes;
        self.change(tenant, |load| load.waiting_bytes -= bytes);
    }

    /// Adds a reply that waits for earlier ones of the same outbox. It counts for no tenant: most such replies are
    /// small, because a read is answered only after all earlier requests.
    pub(crate) fn add_reply(&mut self, bytes: usize) {
        self.waiting_bytes += bytes;
    }

    pub(crate) fn remove_reply(&mut self, bytes: usize) {
        self.waiting_bytes -= bytes;
    }

    /// Adds an unanswered write.
    pub(crate) fn add_write<O: HeapBytes>(&mut self, request: &Request<O>) -> WriteLoad {
        let bytes = request.memory_bytes().max(WRITE_BYTES_MIN);
        match &request.caller.tenant {
            None => self.common_write_bytes += bytes,
            tenant => self.change(tenant.as_ref(), |load| load.write_bytes += bytes),
        }
        self.writes += 1;
        if self.writes == 1 {
            self.measured_since_ms = Some(self.now_ms);
        }
        WriteLoad { tenant: request.caller.tenant.clone().map(Box::new), bytes: bytes as u32 }
    }

    pub(crate) fn remove_write(&mut self, WriteLoad { tenant, bytes }: WriteLoad) {
        self.writes -= 1;
        let bytes = bytes as usize;
        match tenant.as_deref() {
            None => self.common_write_bytes -= bytes,
            tenant => self.change(tenant, |load| {
                load.write_bytes -= bytes;
                load.answered_bytes += bytes as u64;
            }),
        }
    }

    /// Whether the next applied write shows a latency.
    pub(crate) fn is_measuring(&self) -> bool {
        self.measured_since_ms.is_some()
    }

    /// Called when the txn of an unanswered write is applied. Writes without a txn do not wait for a disk.
    pub(crate) fn on_write_applied(&mut self, write: &WriteLoad, event_bytes: impl Iterator<Item = usize>) {
        self.change(write.tenant.as_deref(), |load| load.event_bytes += event_bytes.sum::<usize>() as u64);
        if let Some(since_ms) = self.measured_since_ms.take() {
            self.latency_ms.add(self.now_ms - since_ms, self.now_ms);
        }
    }

    /// Time for which the writes of a tenant may wait for its earlier ones.
    pub(crate) fn queue_ms(&self) -> u64 {
        let ms_min = if self.is_shared { SHARED_QUEUE_MS_MIN } else { QUEUE_MS_MIN };
        ms_min.max(QUEUE_LATENCIES_MIN * self.latency_ms.get())
    }

    /// Computes the windows of all tenants, if enough time has passed for writes to be answered.
    pub(crate) fn tick(&mut self) {
        let elapsed_ms = self.now_ms - self.windows_ms;
        let queue_ms = self.queue_ms();
        let is_shared = self.is_shared;
        if elapsed_ms < queue_ms {
            return;
        }
        self.windows_ms = self.now_ms;
        self.tenants.retain(|_, load| {
            let answered = take(&mut load.answered_bytes);
            let events = take(&mut load.event_bytes);
            load.window = if answered > 0 {
                let events = if is_shared { events / EVENT_BYTES_PER_BYTE } else { 0 };
                let min = (WINDOW_MIN as u64 * answered).div_ceil(answered + events);
                Some(min.max(answered * queue_ms / elapsed_ms) as usize)
            } else {
                // A write that takes longer than one period must not enlarge the window.
                load.window.filter(|window| *window < WINDOW_MIN && load.write_bytes > 0)
            };
            *load != TenantLoad::default()
        });
    }

    /// Whether further writes of the tenant have to wait for replies. Its last write may have exceeded the window.
    pub(crate) fn has_full_window(&self, tenant: &TenantName) -> bool {
        self.tenants.get(tenant).is_some_and(|own| own.write_bytes >= own.window.unwrap_or(WINDOW_MIN))
    }

    /// Whether the tenant has to wait for replies, because it has used up its share of a limit. Its last write may have
    /// exceeded the share.
    pub(crate) fn has_used_share(&self, tenant: &TenantName, voters: usize) -> bool {
        let Some(own) = self.tenants.get(tenant) else { return false };
        let waiting_max = limits::share(limits::WAITING_BYTES_MAX, self.waiting_bytes, own.waiting_bytes);
        own.write_bytes >= write_share(voters) || (own.waiting_bytes > 0 && own.waiting_bytes >= waiting_max)
    }

    /// Whether the callers without a tenant have together written as much as one tenant may.
    pub(crate) fn is_common_share_used(&self, voters: usize) -> bool {
        self.common_write_bytes >= write_share(voters)
    }

    /// Changes the load of a tenant. Nothing is counted for callers without one.
    fn change(&mut self, tenant: Option<&TenantName>, change: impl FnOnce(&mut TenantLoad)) {
        let Some(tenant) = tenant else { return };
        let load = self.tenants.entry(tenant.clone()).or_default();
        change(load);
        if *load == TenantLoad::default() {
            self.tenants.remove(tenant);
        }
    }
}

/// The waiting bytes of a request that has not begun. Large values are left out: the pool bounds them without stopping
/// the small requests of other clients.
pub(crate) fn unpooled_bytes(request: &Request) -> usize {
    let of_write = |write: &WriteOp| match write {
        WriteOp::Create { data, .. } | WriteOp::SetData { data, .. } => data.as_ref().map_or(0, bytes::Bytes::len),
        WriteOp::Delete { .. } | WriteOp::SetAcl { .. } | WriteOp::Check { .. } => 0,
    };
    let value_bytes = match &request.op {
        Op::Update(Update::Write(write)) => of_write(write),
        Op::Update(Update::Multi(writes)) => writes.iter().map(of_write).sum(),
        _ => 0,
    };
    request.memory_bytes() - if value_bytes > limits::SMALL_VALUE_BYTES_MAX { value_bytes } else { 0 }
}

/// Maximum bytes of a tenant's unanswered writes at this server. The `voters` have equal shares of the bytes in flight,
/// and a tenant may use half of its server's share, so that it leaves room for others.
fn write_share(voters: usize) -> usize {
    limits::IN_FLIGHT_BYTES_MAX / (2 * voters.max(1))
}

/// The minimum of the values of the last seconds.
#[derive(Clone, Copy, Debug, Default)]
struct RecentMin {
    /// Minimum of the current period; `None` without a value.
    current: Option<u64>,
    /// Minimum of the period before.
    previous: Option<u64>,
    /// When the current period began.
    since_ms: u64,
}

impl RecentMin {
    /// Adds a value. Periods end only here, so without new values the minimum stays.
    fn add(&mut self, value: u64, now_ms: u64) {
        if now_ms - self.since_ms >= LATENCY_PERIOD_MS {
            *self = RecentMin { current: None, previous: self.current, since_ms: now_ms };
        }
        self.current = Some(self.current.map_or(value, |min| min.min(value)));
    }

    /// Returns the minimum, or 0 without a value.
    fn get(&self) -> u64 {
        self.current.into_iter().chain(self.previous).min().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests;
