//! `FailureDetector`: decides how long a server waits for another one before it suspects that the other has failed.
//!
//! **The problem.** A silent server may be dead, or only slow. A timeout that is too long delays the failover. One that
//! is too short is worse: it ends a healthy leader, and the new election meets the same slow network, so the ensemble
//! may never settle. No fixed value suits both one rack and three continents.
//!
//! **The mechanism** is an *adaptive failure detector*. Any bytes from a server count as its *heartbeat*. The timeout
//! for each server follows measurements, as TCP's retransmission timeout does.
//!
//! **The rule.** The timeout starts at [`Timing::sync_limit_ms`], and stays there on a quiet local network.
//!
//! - It grows by four round trips to the server.
//! - After a *false suspicion*, which is a long silence of a server that was alive, it grows to twice that silence. It
//!   at most doubles in one step, and the addition halves with each minute without another false suspicion.
//! - Of these two extensions, the larger one counts, up to [`Timing::timeout_extension_ms_max`].
//! - It is capped near the cost of an election. Beyond that, waiting for a dead leader costs more than replacing a live
//!   one by mistake. An election costs round trips, and it aborts any large transfer in progress.
//! - After a pause of this process, the others get a grace period of one ping and its answer before any is suspected.
//!
//! **An example.** With the default of 500 ms, a server 150 ms away gets a timeout of 1,100 ms. On a local network, one
//! silence of 1,500 ms from a live server raises the timeout to 1,000 ms. A second one raises it only to the cap, which
//! is 1,250 ms there. A few quiet minutes later, it is back near 500 ms.
//!
//! **The rejected alternative** is the fixed timeout of ZooKeeper, which an operator has to tune for the worst network.
//! Its usual value of 10 s then also delays each failover on a good one.

use alloc::collections::BTreeMap;
use quorate_types::ServerId;

use crate::config::Timing;

/// The number of round trips that a timeout includes. TCP needs about two to retransmit a lost packet, and the
/// retransmission may be lost, too.
const ROUND_TRIPS: u64 = 4;

/// The time after which the peak of the round trips to a server counts only half. It is short, because the queues that
/// cause such peaks fill and drain within seconds.
const ROUND_TRIP_HALF_LIFE_MS: u64 = 2_000;

/// The time after which the addition to the timeout that a false suspicion has caused counts only half.
const FALSE_SUSPICION_HALF_LIFE_MS: u64 = 60_000;

/// A silence that has lasted for more than this many timeouts was a real outage, even if the server comes back. It does
/// not raise the timeout, because waiting for its end would have been worse than an election.
const OUTAGE_TIMEOUTS: u64 = 4;

/// The estimated number of round trips from the start of an election to the first commit of the new leader.
const ELECTION_ROUND_TRIPS: u64 = 20;

/// An election would abort a large transfer between two servers, so the timeout may grow by the duration of recent
/// transfers. After this time, such a duration counts only half.
const TRANSFER_HALF_LIFE_MS: u64 = 10_000;

/// While bulk data fills a link, the gaps between its arrivals are added up to measure the duration of the transfer. A
/// gap above this length is a stall of the link, and is left out of that sum.
const TRANSFER_GAP_MS: u64 = 250;

/// The last sign of life from a server: a ping, the answer to one, or any other bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Heartbeat {
    pub(crate) at_ms: u64,
    /// Pings or their answers are queued behind bulk data. Such a link is full and likely to lose packets, so the wait
    /// for the next heartbeat is twice the usual timeout, within its cap.
    pub(crate) is_congested: bool,
    /// For how long bulk data has been arriving, not counting stalls. It is 0 on a link that is not congested.
    transfer_ms: u64,
}

impl Heartbeat {
    pub(crate) fn at(at_ms: u64) -> Heartbeat {
        Heartbeat { at_ms, is_congested: false, transfer_ms: 0 }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct FailureDetector {
    timing: Timing,
    /// The time of the last tick.
    tick_ms: u64,
    /// The clock by which silences are measured. It lags one tick behind, because only then is it certain that all
    /// heartbeats which had arrived by that time are processed.
    heard_until_ms: u64,
    /// After this process was paused, the clock for silences stands still until this time. The other servers get one
    /// ping interval and one round trip to answer again.
    grace_until_ms: u64,
    round_trips: BTreeMap<ServerId, RoundTrips>,
    /// For each server, the longest recent time for which a transfer has filled the link with it.
    transfers: BTreeMap<ServerId, Peak>,
    /// What recent false suspicions add to the shortest timeout. It applies to all servers.
    addition: Peak,
    /// The attempts to lead or to follow that have timed out since this server last had a leader.
    failed_attempts: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct RoundTrips {
    last_ms: u64,
    /// The shortest round trip so far, which estimates the distance without any time in queues.
    shortest_ms: u64,
    peak: Peak,
}

/// The maximum of a series of measurements, which decays exponentially: it halves with each full half-life.
#[derive(Clone, Copy, Debug, Default)]
struct Peak {
    ms: u64,
    at_ms: u64,
}

impl Peak {
    fn value_ms(self, now_ms: u64, half_life_ms: u64) -> u64 {
        let half_lives = now_ms.saturating_sub(self.at_ms) / half_life_ms;
        self.ms >> half_lives.min(63)
    }

    /// Adds a measurement. One that reaches at least half of the present peak restarts the decay, and a smaller one is
    /// ignored.
    fn observe(&mut self, ms: u64, now_ms: u64, half_life_ms: u64) {
        let value_ms = self.value_ms(now_ms, half_life_ms);
        if 2 * ms >= value_ms {
            *self = Peak { ms: ms.max(value_ms), at_ms: now_ms };
        }
    }
}

impl FailureDetector {
    pub(crate) fn new(timing: Timing) -> FailureDetector {
        FailureDetector {
            timing,
            tick_ms: 0,
            heard_until_ms: 0,
            grace_until_ms: 0,
            round_trips: BTreeMap::new(),
            transfers: BTreeMap::new(),
            addition: Peak::default(),
            failed_attempts: 0,
        }
    }

    pub(crate) fn tick(&mut self, now_ms: u64) {
        let previous_ms = core::mem::replace(&mut self.tick_ms, now_ms);
        if now_ms >= self.grace_until_ms {
            self.heard_until_ms = previous_ms;
        }
        let was_paused = now_ms - previous_ms > self.timing.sync_limit_ms / 2;
        // A pause during a grace period does not extend that period. Otherwise a process that is paused again and again
        // would never suspect any server.
        let is_in_grace = self.heard_until_ms != previous_ms;
        if was_paused && !is_in_grace {
            let round_trip_ms = self.round_trips.values().map(|trips| trips.last_ms).max().unwrap_or(0);
            self.grace_until_ms =
                now_ms + self.timing.ping_ms + round_trip_ms.min(self.timing.timeout_extension_ms_max);
        }
    }

    pub(crate) fn record_round_trip(&mut self, peer: ServerId, ms: u64, now_ms: u64) {
        let trips = self.round_trips.entry(peer).or_insert(RoundTrips { shortest_ms: ms, ..RoundTrips::default() });
        trips.last_ms = ms;
        trips.shortest_ms = trips.shortest_ms.min(ms);
        trips.peak.observe(ms, now_ms, ROUND_TRIP_HALF_LIFE_MS);
    }

    /// Returns the heartbeat for bytes that have just arrived from `peer`, whose previous heartbeat was `last`. On a
    /// congested link, this also measures for how long the transfer has been running.
    pub(crate) fn next_heartbeat(
        &mut self,
        peer: ServerId,
        last: Heartbeat,
        is_congested: bool,
        now_ms: u64,
    ) -> Heartbeat {
        if !is_congested {
            return Heartbeat::at(now_ms);
        }
        let gap_ms = now_ms - last.at_ms;
        let mut transfer_ms = last.transfer_ms;
        if last.is_congested && gap_ms <= TRANSFER_GAP_MS {
            transfer_ms += gap_ms;
        }
        self.transfers.entry(peer).or_default().observe(transfer_ms, now_ms, TRANSFER_HALF_LIFE_MS);
        Heartbeat { at_ms: now_ms, is_congested, transfer_ms }
    }

    /// Records that `peer` is alive after a silence that began at `since_ms`. If that silence came near the timeout or
    /// exceeded it, the timeout grows to twice the silence, but at most to twice its present value. A silence that was
    /// so long that it was a real outage changes nothing.
    pub(crate) fn record_silence(&mut self, peer: ServerId, since_ms: u64) {
        let silence_ms = self.silence_ms(since_ms);
        if 2 * silence_ms < self.timing.sync_limit_ms {
            return;
        }
        let timeout_ms = self.timeout_ms(peer);
        let was_outage = silence_ms > (OUTAGE_TIMEOUTS * timeout_ms).min(2 * self.cap_ms(peer));
        if !was_outage {
            let addition_ms = 2 * silence_ms.min(timeout_ms) - self.timing.sync_limit_ms;
            self.addition.observe(addition_ms, self.tick_ms, FALSE_SUSPICION_HALF_LIFE_MS);
        }
    }

    pub(crate) fn record_failed_attempt(&mut self) {
        self.failed_attempts = self.failed_attempts.saturating_add(1);
    }

    pub(crate) fn record_success(&mut self) {
        self.failed_attempts = 0;
    }

    /// The duration of a silence that began at `since_ms`. It ends at the last moment up to which this process has
    /// certainly handled all heartbeats, so a pause of this process does not count yet.
    pub(crate) fn silence_ms(&self, since_ms: u64) -> u64 {
        self.heard_until_ms.saturating_sub(since_ms)
    }

    /// How long `peer` may be silent before it is suspected, on a link that is not congested.
    pub(crate) fn timeout_ms(&self, peer: ServerId) -> u64 {
        let base_ms = self.timing.sync_limit_ms;
        let for_distance_ms = ROUND_TRIPS.saturating_mul(self.round_trip_ms(peer));
        let for_false_suspicions_ms = self.addition.value_ms(self.tick_ms, FALSE_SUSPICION_HALF_LIFE_MS);
        let extension_ms = for_distance_ms.max(for_false_suspicions_ms).min(self.timing.timeout_extension_ms_max);
        (base_ms + extension_ms).min(self.cap_ms(peer))
    }

    /// The time at which `peer` will be suspected, unless another heartbeat follows the `last` one.
    pub(crate) fn deadline_ms(&self, peer: ServerId, last: Heartbeat) -> u64 {
        let factor = if last.is_congested { 2 } else { 1 };
        last.at_ms + (factor * self.timeout_ms(peer)).min(self.cap_ms(peer))
    }

    /// Whether a deadline has passed. That takes two ticks after the deadline, so that a heartbeat which has arrived in
    /// time, but still waits in a queue of this process, is handled first.
    pub(crate) fn has_passed(&self, deadline_ms: u64) -> bool {
        self.heard_until_ms >= deadline_ms
    }

    pub(crate) fn is_suspected(&self, peer: ServerId, last: Heartbeat) -> bool {
        self.has_passed(self.deadline_ms(peer, last))
    }

    /// How long `peer` may take to answer a notification in an election, before this server stops counting on its vote.
    pub(crate) fn answer_timeout_ms(&self, peer: ServerId) -> u64 {
        self.timeout_ms(peer) / 2
    }

    /// How long an elected leader and its followers may take to connect to each other. That is twice the timeout of the
    /// slowest of `peers`, with exponential backoff: each failed attempt doubles it, up to `init_limit_ms`.
    pub(crate) fn attempt_timeout_ms(&self, peers: impl IntoIterator<Item = ServerId>) -> u64 {
        let timeouts = peers.into_iter().map(|peer| self.timeout_ms(peer));
        let first_ms = 2 * timeouts.max().unwrap_or(self.timing.sync_limit_ms);
        let backed_off_ms = first_ms << self.failed_attempts.min(16);
        backed_off_ms.min(self.timing.init_limit_ms.max(first_ms))
    }

    fn round_trip_ms(&self, peer: ServerId) -> u64 {
        let Some(trips) = self.round_trips.get(&peer) else { return 0 };
        trips.peak.value_ms(self.tick_ms, ROUND_TRIP_HALF_LIFE_MS).max(trips.last_ms)
    }

    /// The longest wait for `peer` that is still cheaper than an election. An election takes round trips, and aborts a
    /// transfer in progress. It also has a fixed cost on the fastest network, because it fails the writes in flight.
    fn cap_ms(&self, peer: ServerId) -> u64 {
        let base_ms = self.timing.sync_limit_ms;
        // The upper limit of the timeout uses the shortest and the last round trip, but not their recent peak. A
        // passing stall of the network raises the peak, and must not raise the limit along with the timeout.
        let trips = self.round_trips.get(&peer).copied().unwrap_or_default();
        let election_ms = base_ms * 5 / 2 + ELECTION_ROUND_TRIPS * trips.shortest_ms;
        // On a full link, round trips take much longer than the shortest one. The cap still has to allow for them.
        let full_link_ms = base_ms + ROUND_TRIPS * trips.last_ms.min(self.timing.timeout_extension_ms_max);
        let transfer_ms =
            self.transfers.get(&peer).map_or(0, |peak| peak.value_ms(self.tick_ms, TRANSFER_HALF_LIFE_MS));
        election_ms.max(full_link_ms) + transfer_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEAR: ServerId = ServerId(1);
    const FAR: ServerId = ServerId(2);

    fn listen_until(detector: &mut FailureDetector, now_ms: u64) {
        detector.tick_ms = now_ms;
        detector.heard_until_ms = now_ms;
    }

    #[test]
    fn timeout_follows_the_round_trip_to_each_server() {
        let mut detector = FailureDetector::new(Timing::default());
        detector.record_round_trip(FAR, 400, 0);
        detector.record_round_trip(FAR, 150, 0);
        assert_eq!([NEAR, FAR].map(|peer| detector.timeout_ms(peer)), [500, 2_100]);
        listen_until(&mut detector, 10_000);
        assert_eq!(detector.timeout_ms(FAR), 1_100);
    }

    #[test]
    fn timeout_grows_with_false_suspicions_and_shrinks_again() {
        let mut detector = FailureDetector::new(Timing::default());
        let mut timeout_after = |now_ms, silence_ms: u64| {
            listen_until(&mut detector, now_ms);
            detector.record_silence(NEAR, now_ms - silence_ms);
            detector.timeout_ms(NEAR)
        };
        assert_eq!([(1_000, 200), (9_000, 5_000)].map(|(at, ms)| timeout_after(at, ms)), [500, 500]);
        assert_eq!([20_000, 30_000, 80_000].map(|at_ms| timeout_after(at_ms, 1_500)), [1_000, 1_250, 1_250]);
        assert_eq!(
            [130_000, 140_000, 200_000, 260_000].map(|at_ms| timeout_after(at_ms, 0)),
            [1_250, 1_250, 1_000, 750]
        );
    }

    #[test]
    fn long_transfer_raises_the_cap_but_a_stalled_one_does_not() {
        let mut detector = FailureDetector::new(Timing::default());
        listen_until(&mut detector, 1_000);
        detector.record_silence(NEAR, 0);
        let waits_ms = [(NEAR, 1_000), (FAR, 50)].map(|(peer, gap_ms)| {
            let arrive = |last, now_ms| detector.next_heartbeat(peer, last, true, now_ms);
            let last = (0..4_000).step_by(gap_ms).fold(Heartbeat::at(0), arrive);
            detector.deadline_ms(peer, last) - last.at_ms
        });
        assert_eq!(waits_ms, [1_250, 2_000]);
    }

    #[test]
    fn pause_of_this_process_is_no_silence_of_others() {
        let mut detector = FailureDetector::new(Timing::default());
        for now_ms in [1_000, 2_000, 2_049] {
            detector.tick(now_ms);
        }
        detector.record_silence(NEAR, 1_000);
        assert!(!detector.is_suspected(NEAR, Heartbeat::at(1_000)));
        detector.tick(2_050);
        assert!(detector.is_suspected(NEAR, Heartbeat::at(1_000)));
    }

    #[test]
    fn each_failed_attempt_doubles_the_time_of_the_next() {
        let mut detector = FailureDetector::new(Timing::default());
        for expected_ms in [1_000, 2_000, 4_000, 8_000, 10_000, 10_000] {
            assert_eq!(detector.attempt_timeout_ms([NEAR]), expected_ms);
            detector.record_failed_attempt();
        }
        detector.record_success();
        assert_eq!(detector.attempt_timeout_ms([NEAR]), 1_000);
    }
}
