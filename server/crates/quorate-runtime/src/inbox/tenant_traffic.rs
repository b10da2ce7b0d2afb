//! `TenantTraffic`: counts and limits the open streams and the requests of a tenant at this server. The limits are read
//! at each use, so that changed ones apply at once.

use std::collections::HashMap;
use std::ops::AddAssign;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use foldhash::fast::FixedState;
use quorate_net::flow::{Flow, StreamKind};
use quorate_sync::{Mutex, MutexGuard, RwLock};
use quorate_types::limits::TENANTS_MAX;
use quorate_types::{Code, Error, HeapBytes, LocalOp, Op, TenantLimits, TenantName, Update, WatchOp};
use tokio::time::Instant;

use super::token_bucket::TokenBucket;
use crate::published::Registry;

/// The time that the stream of an evicted reader gets to close, before the client that needs a place tries again.
const EVICTION_MS: u32 = 250;

/// The cost of requests, which counts towards the maximum rates of a tenant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    pub(crate) requests: u64,
    /// Size of the paths, data and ACLs in writes.
    pub(crate) written_bytes: u64,
}

impl Cost {
    /// Requests that keep a session alive, and those that end a session or a watch, cost nothing: the rates must not
    /// delay them.
    pub fn of(op: &Op) -> Cost {
        match op {
            Op::Local(LocalOp::Touch | LocalOp::AttachSession { .. } | LocalOp::Watch(WatchOp::Cancel(_)))
            | Op::Update(Update::BindSession | Update::CloseSession) => Cost::default(),
            Op::Update(update) => Cost { requests: 1, written_bytes: update.heap_bytes() as u64 },
            Op::Local(_) | Op::Leader(_) | Op::Reconfigure(_) | Op::EndSession(_) => {
                Cost { requests: 1, written_bytes: 0 }
            }
        }
    }
}

impl AddAssign for Cost {
    fn add_assign(&mut self, other: Cost) {
        self.requests += other.requests;
        self.written_bytes += other.written_bytes;
    }
}

/// The traffic of all tenants with callers at this server.
pub struct Traffic {
    registry: Registry,
    flow: Flow,
    by_tenant: RwLock<HashMap<TenantName, Arc<TenantTraffic>, FixedState>>,
}

impl Traffic {
    pub(crate) fn new(registry: Registry, flow: Flow) -> Traffic {
        Traffic { registry, flow, by_tenant: RwLock::default() }
    }

    /// Returns the traffic of a tenant.
    pub fn of(&self, tenant: &TenantName) -> Arc<TenantTraffic> {
        if let Some(known) = self.by_tenant.read().get(tenant) {
            return Arc::clone(known);
        }
        let mut by_tenant = self.by_tenant.write();
        if by_tenant.len() >= TENANTS_MAX {
            // Forgets tenants without open streams. Otherwise, deleted tenants would stay here forever.
            by_tenant.retain(|_, traffic| Arc::strong_count(traffic) > 1);
        }
        let new = || Arc::new(TenantTraffic::new(tenant.clone(), Arc::clone(&self.registry), self.flow.clone()));
        Arc::clone(by_tenant.entry(tenant.clone()).or_insert_with(new))
    }

    pub(crate) fn counts_of(&self, tenant: &TenantName) -> TrafficCounts {
        self.by_tenant.read().get(tenant).map_or_else(TrafficCounts::default, |traffic| traffic.counts())
    }
}

#[derive(Debug)]
pub struct TenantTraffic {
    tenant: TenantName,
    /// Contains the limits.
    registry: Registry,
    flow: Flow,
    /// By [`StreamKind`].
    streams: [AtomicU64; 3],
    buckets: Mutex<Buckets>,
    requests: AtomicU64,
    written_bytes: AtomicU64,
    throttled: AtomicU64,
}

#[derive(Debug)]
struct Buckets {
    requests: TokenBucket,
    written_bytes: TokenBucket,
}

/// The place of requests in the queues of both buckets.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place {
    requests: u64,
    written_bytes: u64,
    /// What was taken from the buckets, if the rates are limited.
    cost: Cost,
}

/// Totals of a tenant at this server. They begin again at 0 after [`Traffic::of`] has forgotten the tenant.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TrafficCounts {
    pub(crate) served: Cost,
    /// Requests that were refused or delayed because of a rate.
    pub(crate) throttled: u64,
}

impl TenantTraffic {
    fn new(tenant: TenantName, registry: Registry, flow: Flow) -> TenantTraffic {
        let buckets = Buckets { requests: TokenBucket::new(), written_bytes: TokenBucket::new() };
        TenantTraffic {
            tenant,
            registry,
            flow,
            streams: Default::default(),
            buckets: Mutex::new(buckets),
            requests: AtomicU64::new(0),
            written_bytes: AtomicU64::new(0),
            throttled: AtomicU64::new(0),
        }
    }

    pub(crate) fn limits(&self) -> TenantLimits {
        self.registry.read().get(&self.tenant).map_or_else(TenantLimits::default, |record| record.limits)
    }

    /// Counts a stream or a connection as long as the returned value exists.
    ///
    /// # Errors
    /// [`Code::QuotaExceeded`] if the tenant has too many. If the reader of one has paused for the read timeout, that
    /// one is evicted, and the error is [`Code::Throttled`], so that the client tries again.
    pub fn open_stream(self: &Arc<Self>) -> Result<OpenStream, Error> {
        self.open_stream_of(StreamKind::Ordinary)
    }

    /// As [`TenantTraffic::open_stream`], for any kind.
    pub fn open_stream_of(self: &Arc<Self>, kind: StreamKind) -> Result<OpenStream, Error> {
        let stream = OpenStream { traffic: Arc::clone(self), kind };
        let earlier = stream.counter().fetch_add(1, Ordering::Relaxed);
        match self.limits().streams {
            Some(max) if earlier >= max => Err(self.refuse_stream(kind, max)),
            _ => Ok(stream),
        }
    }

    fn refuse_stream(&self, kind: StreamKind, max: u64) -> Error {
        let limit =
            format!("the limit `streams` of your tenant allows {max} open streams and connections at each server");
        if kind != StreamKind::Optional && self.flow.free_place(&self.tenant, kind) {
            let detail = format!("{limit}; one that nobody reads is being closed, so retry in {EVICTION_MS} ms");
            return Error::new(Code::Throttled, detail).with_retry_after_ms(EVICTION_MS);
        }
        Error::new(Code::QuotaExceeded, format!("{limit}; close some first, or use another server"))
    }

    /// Admits requests that can be refused. They may take more than the rate has left; the next ones then wait longer.
    ///
    /// # Errors
    /// [`Code::Throttled`] with the time to wait, if the tenant exceeds a rate.
    pub fn admit(&self, cost: Cost) -> Result<(), Error> {
        let TenantLimits { request_rate, write_rate, .. } = self.limits();
        if request_rate.is_none() && write_rate.is_none() {
            return Ok(());
        }
        let (mut buckets, now) = self.lock_buckets();
        let request_delay = buckets.requests.delay(cost.requests, request_rate, now);
        let write_delay = buckets.written_bytes.delay(cost.written_bytes, write_rate, now);
        let delay = request_delay.max(write_delay);
        if delay.is_zero() {
            buckets.requests.take(cost.requests, request_rate, now);
            buckets.written_bytes.take(cost.written_bytes, write_rate, now);
            return Ok(());
        }
        drop(buckets);
        self.count_throttled(1);
        let limit = if write_delay > request_delay { "write_rate" } else { "request_rate" };
        let delay_ms = u32::try_from(delay.as_micros().div_ceil(1_000)).unwrap_or(u32::MAX);
        let detail = format!("the limit `{limit}` of your tenant is reached at this server; retry in {delay_ms} ms");
        Err(Error::new(Code::Throttled, detail).with_retry_after_ms(delay_ms))
    }

    /// Counts the bytes of a write whose call was admitted before their number was known.
    pub fn charge_bytes(&self, op: &Op) {
        let rate = self.limits().write_rate;
        let (mut buckets, now) = self.lock_buckets();
        buckets.written_bytes.take(Cost::of(op).written_bytes, rate, now);
    }

    /// Reads the time under the lock, so that it never goes back for the buckets.
    fn lock_buckets(&self) -> (MutexGuard<'_, Buckets>, Instant) {
        (self.buckets.lock(), Instant::now())
    }

    /// Reserves the next place for requests that cannot be refused.
    pub(crate) fn reserve(&self, cost: Cost) -> Place {
        let TenantLimits { request_rate, write_rate, .. } = self.limits();
        let (mut buckets, now) = self.lock_buckets();
        Place {
            requests: buckets.requests.take_place(cost.requests, request_rate, now),
            written_bytes: buckets.written_bytes.take_place(cost.written_bytes, write_rate, now),
            cost,
        }
    }

    /// Leaves the place of requests that will not be served.
    pub(crate) fn leave(&self, place: Place) {
        let mut buckets = self.buckets.lock();
        buckets.requests.leave_place(place.requests, place.cost.requests);
        buckets.written_bytes.leave_place(place.written_bytes, place.cost.written_bytes);
    }

    /// Returns the time until the requests at a place can be served; zero if they can be now.
    pub(crate) fn delay(&self, place: Place) -> Duration {
        let TenantLimits { request_rate, write_rate, .. } = self.limits();
        let (mut buckets, now) = self.lock_buckets();
        let request_delay = buckets.requests.delay_at(place.requests, request_rate, now);
        request_delay.max(buckets.written_bytes.delay_at(place.written_bytes, write_rate, now))
    }

    pub(crate) fn count_served(&self, served: Cost) {
        self.requests.fetch_add(served.requests, Ordering::Relaxed);
        self.written_bytes.fetch_add(served.written_bytes, Ordering::Relaxed);
    }

    pub(crate) fn count_throttled(&self, requests: u64) {
        self.throttled.fetch_add(requests, Ordering::Relaxed);
    }

    pub(crate) fn counts(&self) -> TrafficCounts {
        let load = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let served = Cost { requests: load(&self.requests), written_bytes: load(&self.written_bytes) };
        TrafficCounts { served, throttled: load(&self.throttled) }
    }
}

/// An open stream or connection of a tenant.
#[derive(Debug)]
pub struct OpenStream {
    traffic: Arc<TenantTraffic>,
    kind: StreamKind,
}

impl OpenStream {
    pub fn traffic(&self) -> &Arc<TenantTraffic> {
        &self.traffic
    }

    pub fn kind(&self) -> StreamKind {
        self.kind
    }

    /// Counts this stream among those of another kind.
    ///
    /// # Errors
    /// [`Code::QuotaExceeded`] if the tenant has too many of them.
    pub fn change_to(&mut self, kind: StreamKind) -> Result<(), Error> {
        *self = self.traffic.open_stream_of(kind)?;
        Ok(())
    }

    fn counter(&self) -> &AtomicU64 {
        &self.traffic.streams[self.kind as usize]
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.counter().fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;
