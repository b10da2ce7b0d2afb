//! `PollSender`: sends requests to the inbox from a `poll` function.

use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use quorate_types::{Request, Tag, TenantLimits};
use tokio::time::{Instant, Sleep};

use crate::inbox::tenant_traffic::{Cost, Place, TenantTraffic};
use crate::inbox::{Closed, RequestSender};

/// Requests to be sent, with their tags.
pub type Outgoing = Vec<(Tag, Request)>;

/// Sends one batch at a time.
pub struct PollSender {
    requests: RequestSender,
    /// `None` if no rate limits the requests.
    pacer: Option<Box<Pacer>>,
}

impl PollSender {
    pub fn new(requests: RequestSender) -> PollSender {
        PollSender { requests, pacer: None }
    }

    /// Keeps the requests within the rates of a tenant.
    pub fn limit_rates(&mut self, traffic: Arc<TenantTraffic>) {
        self.pacer = Some(Box::new(Pacer::new(traffic)));
    }

    /// Whether no request waits for a rate.
    pub fn is_idle(&self) -> bool {
        self.pacer.as_ref().is_none_or(|pacer| pacer.is_idle())
    }

    /// Sends the waiting requests, then `outgoing`. Requests may stay in `outgoing` while earlier ones are processed.
    pub fn poll_send(&mut self, outgoing: &mut Outgoing, cx: &mut Context<'_>) -> Poll<Result<(), Closed>> {
        while !outgoing.is_empty() || !self.is_idle() {
            let held = self.pacer.iter().flat_map(|pacer| pacer.held());
            let ops = held.chain(&*outgoing).map(|(_, request)| &request.op);
            ready!(self.requests.poll_ready(cx, ops))?;
            let batch = match &mut self.pacer {
                None => std::mem::take(outgoing),
                Some(pacer) => ready!(pacer.poll_next(outgoing, cx)),
            };
            self.requests.push(batch)?;
        }
        Poll::Ready(Ok(()))
    }
}

/// Number of batches that a stream sends in a second if it uses the whole rate. The streams of a tenant alternate
/// after each batch.
const BATCHES_PER_SECOND: u64 = 100;

/// Maximum time until a changed limit applies to waiting requests.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Keeps the requests of a stream within the rates of its tenant. If a request were refused, later ones in the
/// pipeline would overtake it. So the requests wait, and the stream reads no others meanwhile.
struct Pacer {
    traffic: Arc<TenantTraffic>,
    /// The requests that wait.
    held: VecDeque<(Tag, Request)>,
    /// Number of requests in the next batch, and their place. `None` before they have one.
    next: Option<(usize, Place)>,
    sleep: Pin<Box<Sleep>>,
}

impl Pacer {
    fn new(traffic: Arc<TenantTraffic>) -> Pacer {
        Pacer { traffic, held: VecDeque::new(), next: None, sleep: Box::pin(tokio::time::sleep(Duration::ZERO)) }
    }

    fn is_idle(&self) -> bool {
        self.held.is_empty()
    }

    /// The requests that wait.
    fn held(&self) -> &VecDeque<(Tag, Request)> {
        &self.held
    }

    /// Returns the next batch once it can be sent. The batch is empty if no requests wait, here or in `outgoing`.
    fn poll_next(&mut self, outgoing: &mut Outgoing, cx: &mut Context<'_>) -> Poll<Outgoing> {
        let TenantLimits { request_rate, write_rate, .. } = self.traffic.limits();
        if self.held.is_empty() {
            if request_rate.is_none() && write_rate.is_none() {
                return Poll::Ready(std::mem::take(outgoing));
            }
            self.held = std::mem::take(outgoing).into();
        }
        if self.held.is_empty() {
            return Poll::Ready(Outgoing::new());
        }
        let (count, place) = match self.next {
            Some(next) => next,
            None => {
                let (count, cost) = self.next_batch(request_rate, write_rate);
                let place = self.traffic.reserve(cost);
                if !self.traffic.delay(place).is_zero() {
                    self.traffic.count_throttled(count as u64);
                }
                *self.next.insert((count, place))
            }
        };
        loop {
            let delay = self.traffic.delay(place);
            if delay.is_zero() {
                self.next = None;
                let batch = self.held.drain(..count).collect();
                if self.held.is_empty() {
                    // An idle stream releases its memory.
                    self.held = VecDeque::new();
                }
                return Poll::Ready(batch);
            }
            self.sleep.as_mut().reset(Instant::now() + delay.min(CHECK_INTERVAL));
            ready!(self.sleep.as_mut().poll(cx));
        }
    }

    /// Returns the number of requests in the next batch, and what they cost.
    fn next_batch(&self, request_rate: Option<u64>, write_rate: Option<u64>) -> (usize, Cost) {
        let part = |rate: Option<u64>| rate.map_or(u64::MAX, |rate| rate / BATCHES_PER_SECOND);
        let requests_max = part(request_rate);
        let written_bytes_max = part(write_rate);
        let mut count = 0;
        let mut total = Cost::default();
        for (_, request) in &self.held {
            if count > 0 && (total.requests >= requests_max || total.written_bytes >= written_bytes_max) {
                break;
            }
            total += Cost::of(&request.op);
            count += 1;
        }
        (count, total)
    }
}

impl Drop for Pacer {
    fn drop(&mut self) {
        if let Some((_, place)) = self.next {
            // The batch will not be sent. If it kept its place, other streams of the tenant would wait for it, and so
            // would a client that connects again and repeats its requests.
            self.traffic.leave(place);
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_net::flow::Flow;
    use std::task::Waker;

    use quorate_fixtures::registry::{name, registry};
    use quorate_types::{Caller, LocalOp, TenantChange};

    use super::*;
    use crate::inbox::tenant_traffic::Traffic;
    use crate::published::Registry;

    /// Sets the rate of requests of the tenant `shop`.
    fn set_rate(tenants: &Registry, request_rate: Option<u64>) {
        let limits = TenantLimits { request_rate, ..TenantLimits::default() };
        let change = TenantChange::Create { name: name("shop"), limits: limits.into(), adopt: false };
        *tenants.write() = registry(&[change]);
    }

    fn requests(count: u64) -> Outgoing {
        let caller = Arc::new(Caller::anonymous());
        (0..count).map(|tag| (Tag(tag), Request::new(LocalOp::Sync, Arc::clone(&caller)))).collect()
    }

    /// Returns the tags of the requests that can be sent now.
    fn sent(pacer: &mut Pacer, outgoing: &mut Outgoing) -> Vec<u64> {
        let mut tags = Vec::new();
        while let Poll::Ready(batch) = pacer.poll_next(outgoing, &mut Context::from_waker(Waker::noop()))
            && !batch.is_empty()
        {
            tags.extend(batch.iter().map(|(tag, _)| tag.0));
        }
        tags
    }

    #[tokio::test(start_paused = true)]
    async fn requests_are_sent_in_order_at_the_rate_of_the_tenant() {
        let tenants = Registry::default();
        set_rate(&tenants, Some(200));
        let traffic = Traffic::new(Arc::clone(&tenants), Flow::default()).of(&name("shop"));
        let mut pacer = Pacer::new(Arc::clone(&traffic));
        let mut outgoing = requests(1_000);
        // A stream can use half of the bucket at once.
        let first = sent(&mut pacer, &mut outgoing);
        assert!((100..=104).contains(&first.len()) && !pacer.is_idle(), "{}", first.len());
        let mut second = Vec::new();
        for _ in 0..100 {
            tokio::time::advance(Duration::from_millis(10)).await;
            second.extend(sent(&mut pacer, &mut outgoing));
        }
        assert!((198..=202).contains(&second.len()), "{}", second.len());
        assert!(traffic.counts().throttled > 0);
        set_rate(&tenants, None);
        let rest = sent(&mut pacer, &mut outgoing);
        assert!(first.into_iter().chain(second).chain(rest).eq(0..1_000) && pacer.is_idle());
    }

    #[tokio::test(start_paused = true)]
    async fn ended_streams_do_not_delay_others() {
        let tenants = Registry::default();
        set_rate(&tenants, Some(100));
        let traffic = Traffic::new(tenants, Flow::default()).of(&name("shop"));
        sent(&mut Pacer::new(Arc::clone(&traffic)), &mut requests(1_000));
        for _ in 0..1_000 {
            assert!(sent(&mut Pacer::new(Arc::clone(&traffic)), &mut requests(1)).is_empty());
        }
        tokio::time::advance(Duration::from_millis(20)).await;
        assert_eq!(sent(&mut Pacer::new(traffic), &mut requests(1)), [0]);
    }

    #[tokio::test(start_paused = true)]
    async fn streams_of_a_tenant_alternate() {
        let tenants = Registry::default();
        set_rate(&tenants, Some(1_000));
        let traffic = Traffic::new(tenants, Flow::default()).of(&name("shop"));
        let mut flood = (Pacer::new(Arc::clone(&traffic)), requests(5_000));
        let mut other = (Pacer::new(traffic), requests(1));
        sent(&mut flood.0, &mut flood.1);
        let mut waited_ms = 0;
        while sent(&mut other.0, &mut other.1).is_empty() {
            tokio::time::advance(Duration::from_millis(1)).await;
            waited_ms += 1;
            sent(&mut flood.0, &mut flood.1);
        }
        assert!(waited_ms <= 25, "{waited_ms} ms");
    }
}
