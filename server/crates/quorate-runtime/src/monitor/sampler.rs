//! `Sampler`: a random sample of the last minute's requests.
//!
//! A request that is not sampled costs its API thread one random number, and one read of a value that rarely changes.
//! Each sample stands for as many requests as it was chosen among, so the sums are right although the chance changes.

use std::cell::Cell;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crossbeam_utils::CachePadded;
use quorate_sync::Mutex;
use quorate_types::{Caller, Origin, SessionId};

use crate::telemetry::operations::Access;

pub(super) const WINDOW_MS: u64 = 60_000;

/// Samples of a second after which the chance is halved. So a second has this many samples, plus as many for each
/// doubling of the load within that second: fewer than 2,000 for a million requests.
const STEP: usize = 128;

/// Maximum samples of a second, even if the recorder stalls.
const SECOND_MAX: usize = 16 * STEP;

thread_local! {
    static RANDOM: Cell<u64> = const { Cell::new(0x9e37_79b9_7f4a_7c15) };
}

/// The sender of a request, or the owner of a watch.
#[derive(Clone, Debug)]
pub(crate) struct Sender {
    pub(crate) origin: Arc<Origin>,
    pub(crate) forwarded_for: Option<IpAddr>,
    pub(crate) caller: Arc<Caller>,
    pub(crate) session: SessionId,
}

#[derive(Clone, Debug)]
pub(crate) struct Sample {
    pub(crate) sender: Sender,
    pub(crate) place: quorate_proto::v1::Place,
    pub(crate) access: Access,
    /// Number of requests that the sample stands for.
    pub(crate) weight: u64,
}

#[derive(Debug, Default)]
pub struct Sampler {
    /// A request is sampled if its random number has none of these bits, which are the lowest ones.
    mask: CachePadded<AtomicU64>,
    seconds: Mutex<Seconds>,
}

#[derive(Debug, Default)]
struct Seconds {
    /// With the uptime at which each began.
    past: VecDeque<(u64, Arc<Vec<Sample>>)>,
    current: (u64, Vec<Sample>),
}

impl Sampler {
    /// Returns the weight of the request if it is to be sampled.
    #[inline]
    pub(crate) fn draw(&self) -> Option<u64> {
        // Marsaglia's xorshift. Counting down would keep hitting the same request of a client's cycle.
        let mut random = RANDOM.get();
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        RANDOM.set(random);
        let mask = self.mask.load(Ordering::Relaxed);
        (random & mask == 0).then_some(mask + 1)
    }

    pub(crate) fn add(&self, sample: Sample) {
        let (_, samples) = &mut self.seconds.lock().current;
        if samples.len() < SECOND_MAX {
            samples.push(sample);
            if samples.len().is_multiple_of(STEP) {
                self.mask.store(self.mask.load(Ordering::Relaxed) * 2 + 1, Ordering::Relaxed);
            }
        }
    }

    /// Ends a second, and sets the chance so that the same load would give at most [`STEP`] samples in the next one.
    pub(super) fn end_second(&self, uptime_ms: u64) {
        let mut seconds = self.seconds.lock();
        let (began_ms, samples) = std::mem::replace(&mut seconds.current, (uptime_ms, Vec::new()));
        let requests: u64 = samples.iter().map(|sample| sample.weight).sum();
        self.mask.store(requests.div_ceil(STEP as u64).next_power_of_two() - 1, Ordering::Relaxed);
        seconds.past.push_back((began_ms, Arc::new(samples)));
        let outdated = seconds.past.iter().take_while(|(began_ms, _)| began_ms + WINDOW_MS < uptime_ms).count();
        let outdated: Vec<_> = seconds.past.drain(..outdated).collect();
        // Requests need not wait while their memory is freed.
        drop((seconds, outdated));
    }

    /// Returns the samples of the window, and the uptime at which it begins.
    pub(super) fn window(&self) -> (u64, Vec<Arc<Vec<Sample>>>) {
        let Seconds { past, current } = &*self.seconds.lock();
        let samples = past.iter().map(|(_, samples)| Arc::clone(samples)).chain([Arc::new(current.1.clone())]);
        (past.front().map_or(current.0, |(began_ms, _)| *began_ms), samples.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends `rates[n]` requests in second `n`, of which every fourth is a write. Returns the samples.
    fn sample(rates: impl IntoIterator<Item = u64>) -> Vec<Sample> {
        let origin = Arc::new(Origin::new("grpc", None));
        let sender = Sender { origin, forwarded_for: None, caller: Arc::default(), session: SessionId::NONE };
        let sampler = Sampler::default();
        for (second, rate) in (1..).zip(rates) {
            for (number, weight) in (0..rate).filter_map(|number| Some((number, sampler.draw()?))) {
                let access = if number % 4 == 0 { Access::Write } else { Access::Read };
                sampler.add(Sample { sender: sender.clone(), place: Default::default(), access, weight });
            }
            sampler.end_second(second * 1_000);
        }
        sampler.window().1.iter().flat_map(|second| second.iter().cloned()).collect()
    }

    #[test]
    fn low_load_is_exact_after_a_burst_has_left_the_window() {
        let samples = sample([1_000_000].into_iter().chain([100; 65]));
        assert_eq!((samples.len(), samples.iter().all(|sample| sample.weight == 1)), (6_000, true));
    }

    #[test]
    fn high_load_is_estimated_from_few_samples() {
        for (rates, samples_max) in [([100_000, 100_000], 10_000), ([0, 200_000], 45_000)] {
            let samples = sample(rates.into_iter().cycle().take(60));
            let writes = samples.iter().filter(|sample| sample.access == Access::Write);
            let writes: u64 = writes.map(|sample| sample.weight).sum();
            assert!(writes.abs_diff(1_500_000) < 150_000 && samples.len() < samples_max, "{writes} {}", samples.len());
        }
    }
}
