//! `TokenBucket`: limits a rate. The bucket holds the tokens of one second.
//!
//! A request that can be refused needs a token at once. Other requests take their tokens in advance, and wait in a
//! queue until the bucket gets these tokens. However long the queue is, half of the rate is reserved for the requests
//! that can be refused. The other half always shortens the queue. So neither kind can keep the other from being served.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

const MICROS_PER_SECOND: u128 = 1_000_000;

/// First value of the counters of [`Tokens`]. It is not 0, because [`Tokens::refilled`] can also decrease.
const START: u64 = 1 << 62;

/// In all methods, `rate` is the number of tokens per second; `None` for no limit.
#[derive(Debug)]
pub(super) struct TokenBucket {
    all: Tokens,
    /// Half of the tokens in `all`, for requests that can be refused. Requests that wait cannot take this half.
    reserved: Tokens,
}

impl TokenBucket {
    pub(super) fn new() -> TokenBucket {
        TokenBucket { all: Tokens::new(), reserved: Tokens::new() }
    }

    /// Returns the time until a request that can be refused gets a token; zero if it gets one now, or if it needs none.
    pub(super) fn delay(&mut self, count: u64, rate: Option<u64>, now: Instant) -> Duration {
        let Some(rate) = rate else { return Duration::ZERO };
        if count == 0 {
            return Duration::ZERO;
        }
        let delay = self.all.delay(rate, now);
        if rate < 2 { delay } else { delay.min(self.reserved.delay(rate / 2, now)) }
    }

    /// Takes tokens for a request that can be refused and that has no delay. The request may take more tokens than
    /// there are.
    pub(super) fn take(&mut self, count: u64, rate: Option<u64>, now: Instant) {
        let Some(rate) = rate else { return };
        if count == 0 {
            return;
        }
        if self.reserved.delay(rate / 2, now).is_zero() {
            self.reserved.take(count, rate / 2, now);
        }
        if self.all.delay(rate, now).is_zero() {
            self.all.take(count, rate, now);
        } else {
            // The tokens come out of the reserved half, so the requests that wait get theirs later.
            self.all.refilled = self.all.refilled.saturating_sub(count);
        }
    }

    /// Takes tokens for requests that wait. Returns their place in the queue; 0 if they need no tokens.
    pub(super) fn take_place(&mut self, count: u64, rate: Option<u64>, now: Instant) -> u64 {
        match rate {
            Some(rate) if count > 0 => self.all.take(count, rate, now),
            _ => 0,
        }
    }

    /// Returns the tokens that were taken for a place. Only the places behind it move forward.
    pub(super) fn leave_place(&mut self, place: u64, count: u64) {
        if place > 0 {
            self.all.return_tokens(place, count);
        }
    }

    /// Returns the time until a place is served.
    pub(super) fn delay_at(&mut self, place: u64, rate: Option<u64>, now: Instant) -> Duration {
        // Requests that wait can use half of the bucket at once.
        rate.map_or(Duration::ZERO, |rate| self.all.time_until(place, rate / 2, rate, now))
    }
}

#[derive(Debug)]
struct Tokens {
    /// Counts the tokens that were taken.
    taken: u64,
    /// Counts those that were refilled until `updated`.
    refilled: u64,
    updated: Instant,
    /// Returned tokens that `refilled` has not reached: their number, by the value of `taken` before they were taken.
    returned: BTreeMap<u64, u64>,
}

impl Tokens {
    fn new() -> Tokens {
        Tokens { taken: START, refilled: START, updated: Instant::now(), returned: BTreeMap::new() }
    }

    /// Returns the time until there is a token.
    fn delay(&mut self, rate: u64, now: Instant) -> Duration {
        self.time_until(self.taken + 1, rate, rate, now)
    }

    /// Takes tokens, even if there are none. Returns the count before them.
    fn take(&mut self, count: u64, rate: u64, now: Instant) -> u64 {
        self.refill(rate, now);
        self.taken += count;
        self.taken - count
    }

    /// Returns `count` tokens. `before` is the value of `taken` before they were taken.
    fn return_tokens(&mut self, before: u64, mut count: u64) {
        // Adjacent entries are merged, so that clients that try again and again do not fill the memory.
        count += self.returned.remove(&(before + count)).unwrap_or(0);
        let previous = self.returned.range_mut(..before).next_back();
        match previous {
            Some((start, length)) if *start + *length == before => *length += count,
            _ => {
                self.returned.insert(before, count);
            }
        }
        self.skip_returned();
    }

    /// Moves `refilled` past returned tokens, which need no time.
    fn skip_returned(&mut self) {
        while let Some(next) = self.returned.first_entry()
            && *next.key() <= self.refilled
        {
            self.refilled += next.remove();
        }
        self.refilled = self.refilled.min(self.taken);
    }

    /// Returns how many of the first `taken` tokens still have to be refilled.
    fn missing(&self, taken: u64) -> u64 {
        let returned: u64 = self.returned.range(..taken).map(|(_, count)| count).sum();
        taken.saturating_sub(self.refilled).saturating_sub(returned)
    }

    /// Returns the time until all but `ahead` of the first `taken` tokens are refilled.
    fn time_until(&mut self, taken: u64, ahead: u64, rate: u64, now: Instant) -> Duration {
        self.refill(rate, now);
        match self.missing(taken).saturating_sub(ahead) {
            0 => Duration::ZERO,
            missing => (self.updated + duration(missing, rate)).saturating_duration_since(now),
        }
    }

    fn refill(&mut self, rate: u64, now: Instant) {
        let missing = self.missing(self.taken);
        let elapsed = now.saturating_duration_since(self.updated);
        let count = elapsed.as_micros() * u128::from(rate) / MICROS_PER_SECOND;
        if count >= u128::from(missing) {
            self.refilled = self.taken;
            self.updated = now;
            self.returned.clear();
        } else if count > 0 {
            self.refilled += count as u64;
            self.updated += duration(count as u64, rate);
            self.skip_returned();
        }
    }
}

/// Returns the time in which the bucket gets this number of tokens.
fn duration(tokens: u64, rate: u64) -> Duration {
    let micros = (u128::from(tokens) * MICROS_PER_SECOND).div_ceil(u128::from(rate.max(1)));
    Duration::from_micros(u64::try_from(micros).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    const RATE: Option<u64> = Some(100);

    #[tokio::test(start_paused = true)]
    async fn bucket_holds_the_tokens_of_one_second() {
        let mut bucket = TokenBucket::new();
        // Time without requests does not add up.
        tokio::time::advance(Duration::from_secs(60)).await;
        let mut take_all = || {
            let now = Instant::now();
            let mut count = 0;
            while bucket.delay(1, RATE, now).is_zero() {
                bucket.take(1, RATE, now);
                count += 1;
            }
            (count, bucket.delay(1, RATE, now))
        };
        assert_eq!(take_all(), (100, Duration::from_millis(10)));
        tokio::time::advance(Duration::from_millis(9)).await;
        assert_eq!(take_all(), (0, Duration::from_millis(1)));
        tokio::time::advance(Duration::from_millis(251)).await;
        assert_eq!(take_all(), (26, Duration::from_millis(10)));
    }

    #[tokio::test(start_paused = true)]
    async fn large_request_delays_the_next_one() {
        let mut bucket = TokenBucket::new();
        let now = Instant::now();
        bucket.take(1_000, RATE, now);
        assert_eq!(bucket.delay(1, RATE, now), Duration::from_millis(9_010));
        // A changed rate applies at once.
        assert_eq!(bucket.delay(1, Some(1_000), now), Duration::from_millis(1));
        assert_eq!([bucket.delay(1, None, now), bucket.delay(0, RATE, now)], [Duration::ZERO; 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn left_place_moves_only_later_places_forward() {
        let mut bucket = TokenBucket::new();
        let now = Instant::now();
        let [_, second, third, fourth] = [250, 300, 100, 100].map(|count| bucket.take_place(count, RATE, now));
        let delays_ms =
            |bucket: &mut TokenBucket| [second, fourth].map(|place| bucket.delay_at(place, RATE, now).as_millis());
        assert_eq!(delays_ms(&mut bucket), [2_000, 6_000]);
        bucket.leave_place(third, 100);
        assert_eq!(delays_ms(&mut bucket), [2_000, 5_000]);
        bucket.leave_place(second, 300);
        assert_eq!(bucket.delay_at(fourth, RATE, now), Duration::from_secs(2));
    }

    #[tokio::test(start_paused = true)]
    async fn place_that_is_left_late_does_not_overfill_the_bucket() {
        let mut bucket = TokenBucket::new();
        let place = bucket.take_place(1_000, RATE, Instant::now());
        tokio::time::advance(Duration::from_secs(60)).await;
        let now = Instant::now();
        assert_eq!(bucket.delay_at(place, RATE, now), Duration::ZERO);
        bucket.leave_place(place, 1_000);
        bucket.take(100, RATE, now);
        assert_eq!(bucket.delay(1, RATE, now), Duration::from_millis(10));
    }

    /// Returns the number of admitted requests, and of those that were sent after they had waited, within ten seconds.
    async fn serve(waiting: usize) -> (u64, u64) {
        let mut bucket = TokenBucket::new();
        let mut admitted = 0;
        let mut sent = 0;
        let mut places: Vec<u64> = (0..waiting).map(|_| bucket.take_place(1, RATE, Instant::now())).collect();
        for _ in 0..10_000 {
            let now = Instant::now();
            if bucket.delay(1, RATE, now).is_zero() {
                bucket.take(1, RATE, now);
                admitted += 1;
            }
            for place in &mut places {
                if bucket.delay_at(*place, RATE, now).is_zero() {
                    *place = bucket.take_place(1, RATE, now);
                    sent += 1;
                }
            }
            tokio::time::advance(Duration::from_millis(1)).await;
        }
        (admitted, sent)
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_and_admitted_requests_share_the_rate() {
        for waiting in [1, 10, 200] {
            let (admitted, sent) = serve(waiting).await;
            // The rate of ten seconds, and the tokens that the bucket has at first.
            assert!((1_000..=1_110).contains(&(admitted + sent)), "{admitted} + {sent}");
            assert!(admitted >= 400 && sent >= 8, "{admitted} admitted, {sent} sent, {waiting} waiting");
        }
    }
}
