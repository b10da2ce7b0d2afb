//! `Patience`: how long a server waits for others. A limit that is too short is worse than one that is too long,
//! because the new connection or election meets the same network. So limits follow what was measured: they grow with the
//! round trip, with silences that ended well and with failed attempts, and shrink again when those are long ago.
//!
//! But waiting is worth no more than the election that it may save. That costs round trips, and the transfer that it
//! interrupts. On a local network both are short, so no history makes a server wait long there.
//!
//! On a quiet local network nothing is added, and the limit of silence is [`Timing::sync_limit_ms`].

use alloc::collections::BTreeMap;
use quorate_types::ServerId;

use crate::config::Timing;

/// Round trips that the limit of silence includes: TCP needs about two to repair a loss, and may lose the repair.
const ROUND_TRIPS: u64 = 4;

/// Time after which a long round trip counts half. Queues fill and drain within seconds.
const ROUND_TRIP_HALF_LIFE_MS: u64 = 2_000;

/// Time after which the addition for a long silence counts half.
const SILENCE_HALF_LIFE_MS: u64 = 60_000;

/// A silence of more than this many limits was an outage. Waiting for its end would not have been better.
const OUTAGE_LIMITS: u64 = 4;

/// Round trips of an election, up to the first commit.
const ELECTION_ROUND_TRIPS: u64 = 20;

/// Time after which a long transfer counts half.
const TRANSFER_HALF_LIFE_MS: u64 = 10_000;

/// A longer time between two contacts is a stall, and says nothing about the rate of the link.
const TRANSFER_GAP_MS: u64 = 250;

/// The last sign of life of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Contact {
    pub(crate) at_ms: u64,
    /// Pings or their answers wait behind other data. Such a link is full, and likely to lose packets.
    pub(crate) is_congested: bool,
    /// For how long such data have kept arriving.
    transfer_ms: u64,
}

impl Contact {
    pub(crate) fn at(at_ms: u64) -> Contact {
        Contact { at_ms, is_congested: false, transfer_ms: 0 }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Patience {
    timing: Timing,
    tick_ms: u64,
    /// The time of the tick before the last. What had arrived by then is handled, even if this process was held up.
    heard_until_ms: u64,
    /// After a pause of this process: when the answers to its next messages are due. `heard_until_ms` waits for that.
    resumes_ms: u64,
    round_trips: BTreeMap<ServerId, RoundTrips>,
    /// The longest recent time for which data have filled the link with each server.
    transfers: BTreeMap<ServerId, Peak>,
    /// By how much twice the longest recent silence of a server that was alive exceeds the shortest limit.
    addition: Peak,
    /// Attempts to lead or to follow that have run out of time since this server last had a leader.
    failed_attempts: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct RoundTrips {
    last_ms: u64,
    /// The distance, without the time in queues.
    shortest_ms: u64,
    peak: Peak,
}

/// The greatest recent value of a measurement.
#[derive(Clone, Copy, Debug, Default)]
struct Peak {
    ms: u64,
    at_ms: u64,
}

impl Peak {
    fn value_ms(self, now_ms: u64, half_life_ms: u64) -> u64 {
        self.ms >> (now_ms.saturating_sub(self.at_ms) / half_life_ms).min(63)
    }

    /// A measurement that is nearly as great as the peak keeps it from shrinking.
    fn observe(&mut self, ms: u64, now_ms: u64, half_life_ms: u64) {
        let value_ms = self.value_ms(now_ms, half_life_ms);
        if 2 * ms >= value_ms {
            *self = Peak { ms: ms.max(value_ms), at_ms: now_ms };
        }
    }
}

impl Patience {
    pub(crate) fn new(timing: Timing) -> Patience {
        let (round_trips, transfers, addition) = Default::default();
        Patience {
            timing,
            tick_ms: 0,
            heard_until_ms: 0,
            resumes_ms: 0,
            round_trips,
            transfers,
            addition,
            failed_attempts: 0,
        }
    }

    pub(crate) fn tick(&mut self, now_ms: u64) {
        let previous_ms = core::mem::replace(&mut self.tick_ms, now_ms);
        if now_ms >= self.resumes_ms {
            self.heard_until_ms = previous_ms;
        }
        if now_ms - previous_ms > self.timing.sync_limit_ms / 2 && self.heard_until_ms == previous_ms {
            let round_trip_ms = self.round_trips.values().map(|trips| trips.last_ms).max().unwrap_or(0);
            self.resumes_ms = now_ms + self.timing.ping_ms + round_trip_ms.min(self.timing.patience_ms);
        }
    }

    pub(crate) fn record_round_trip(&mut self, peer: ServerId, ms: u64, now_ms: u64) {
        let trips = self.round_trips.entry(peer).or_insert(RoundTrips { shortest_ms: ms, ..RoundTrips::default() });
        (trips.last_ms, trips.shortest_ms) = (ms, trips.shortest_ms.min(ms));
        trips.peak.observe(ms, now_ms, ROUND_TRIP_HALF_LIFE_MS);
    }

    /// Returns the contact with `peer` that follows `last`.
    pub(crate) fn next_contact(&mut self, peer: ServerId, last: Contact, is_congested: bool, now_ms: u64) -> Contact {
        if !is_congested {
            return Contact::at(now_ms);
        }
        let gap_ms = now_ms - last.at_ms;
        let transfer_ms = last.transfer_ms + if last.is_congested && gap_ms <= TRANSFER_GAP_MS { gap_ms } else { 0 };
        self.transfers.entry(peer).or_default().observe(transfer_ms, now_ms, TRANSFER_HALF_LIFE_MS);
        Contact { at_ms: now_ms, is_congested, transfer_ms }
    }

    /// Notes that `peer` is alive, which had been silent since `since_ms`. This at most doubles the limit.
    pub(crate) fn record_silence(&mut self, peer: ServerId, since_ms: u64) {
        let silence_ms = self.silence_ms(since_ms);
        if 2 * silence_ms < self.timing.sync_limit_ms {
            return;
        }
        let limit_ms = self.limit_ms(peer);
        if silence_ms <= (OUTAGE_LIMITS * limit_ms).min(2 * self.worthwhile_ms(peer)) {
            let addition_ms = 2 * silence_ms.min(limit_ms) - self.timing.sync_limit_ms;
            self.addition.observe(addition_ms, self.tick_ms, SILENCE_HALF_LIFE_MS);
        }
    }

    pub(crate) fn record_failed_attempt(&mut self) {
        self.failed_attempts = self.failed_attempts.saturating_add(1);
    }

    pub(crate) fn record_success(&mut self) {
        self.failed_attempts = 0;
    }

    /// The duration of a silence that began at `since_ms`, without the time in which this process did not listen.
    pub(crate) fn silence_ms(&self, since_ms: u64) -> u64 {
        self.heard_until_ms.saturating_sub(since_ms)
    }

    fn round_trip_ms(&self, peer: ServerId) -> u64 {
        let recent_ms =
            |trips: &RoundTrips| trips.peak.value_ms(self.tick_ms, ROUND_TRIP_HALF_LIFE_MS).max(trips.last_ms);
        self.round_trips.get(&peer).map_or(0, recent_ms)
    }

    /// The longest wait for `peer` that is better than an election. Even a free one fails the writes in flight.
    fn worthwhile_ms(&self, peer: ServerId) -> u64 {
        let transfer_ms =
            self.transfers.get(&peer).map_or(0, |peak| peak.value_ms(self.tick_ms, TRANSFER_HALF_LIFE_MS));
        // Not the peak, which two stalls in a row can raise.
        let RoundTrips { last_ms, shortest_ms, .. } = self.round_trips.get(&peer).copied().unwrap_or_default();
        let (election_ms, distance_ms) =
            (ELECTION_ROUND_TRIPS * shortest_ms, ROUND_TRIPS * last_ms.min(self.timing.patience_ms));
        // No less than a full link needs for its round trips.
        (self.timing.sync_limit_ms * 5 / 2 + election_ms).max(self.timing.sync_limit_ms + distance_ms) + transfer_ms
    }

    /// The limit of silence of a connection with `peer`.
    pub(crate) fn limit_ms(&self, peer: ServerId) -> u64 {
        let round_trip_ms = self.round_trip_ms(peer);
        let Timing { sync_limit_ms, patience_ms, .. } = self.timing;
        let by_distance_ms = sync_limit_ms.saturating_add(ROUND_TRIPS.saturating_mul(round_trip_ms));
        let by_silence_ms = sync_limit_ms + self.addition.value_ms(self.tick_ms, SILENCE_HALF_LIFE_MS);
        by_distance_ms.max(by_silence_ms).min(sync_limit_ms + patience_ms).min(self.worthwhile_ms(peer))
    }

    /// When `peer` counts as lost, unless there is another contact.
    pub(crate) fn deadline_ms(&self, peer: ServerId, last: Contact) -> u64 {
        last.at_ms + (self.limit_ms(peer) << u8::from(last.is_congested)).min(self.worthwhile_ms(peer))
    }

    /// Whether a deadline has passed. That needs two ticks, so that what has arrived meanwhile is handled first.
    pub(crate) fn has_passed(&self, deadline_ms: u64) -> bool {
        self.heard_until_ms >= deadline_ms
    }

    pub(crate) fn is_lost(&self, peer: ServerId, last: Contact) -> bool {
        self.has_passed(self.deadline_ms(peer, last))
    }

    /// How long `peer` may take to answer a notification.
    pub(crate) fn answer_ms(&self, peer: ServerId) -> u64 {
        self.limit_ms(peer) / 2
    }

    /// How long the slowest of `peers` may take to connect to an elected leader, or that leader to find its quorum.
    pub(crate) fn attempt_ms(&self, peers: impl IntoIterator<Item = ServerId>) -> u64 {
        let limit_ms = peers.into_iter().map(|peer| self.limit_ms(peer)).max().unwrap_or(self.timing.sync_limit_ms);
        (limit_ms << (1 + self.failed_attempts.min(16))).min(self.timing.init_limit_ms.max(2 * limit_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEAR: ServerId = ServerId(1);
    const FAR: ServerId = ServerId(2);

    fn listen_until(patience: &mut Patience, now_ms: u64) {
        (patience.tick_ms, patience.heard_until_ms) = (now_ms, now_ms);
    }

    #[test]
    fn limit_follows_the_round_trip_to_each_server() {
        let mut patience = Patience::new(Timing::default());
        [400, 150].into_iter().for_each(|ms| patience.record_round_trip(FAR, ms, 0));
        assert_eq!([NEAR, FAR].map(|peer| patience.limit_ms(peer)), [500, 2_100]);
        listen_until(&mut patience, 10_000);
        assert_eq!(patience.limit_ms(FAR), 1_100);
    }

    #[test]
    fn limit_grows_with_false_alarms_and_shrinks_again() {
        let mut patience = Patience::new(Timing::default());
        let mut limit_after = |now_ms, silence_ms: u64| {
            listen_until(&mut patience, now_ms);
            patience.record_silence(NEAR, now_ms - silence_ms);
            patience.limit_ms(NEAR)
        };
        assert_eq!([(1_000, 200), (9_000, 5_000)].map(|(at, ms)| limit_after(at, ms)), [500, 500]);
        assert_eq!([20_000, 30_000, 80_000].map(|at_ms| limit_after(at_ms, 1_500)), [1_000, 1_250, 1_250]);
        assert_eq!([130_000, 140_000, 200_000, 260_000].map(|at_ms| limit_after(at_ms, 0)), [1_250, 1_250, 1_000, 750]);
    }

    #[test]
    fn long_transfer_is_worth_more_patience_but_a_stalled_one_is_not() {
        let mut patience = Patience::new(Timing::default());
        listen_until(&mut patience, 1_000);
        patience.record_silence(NEAR, 0);
        let waits_ms = [(NEAR, 1_000), (FAR, 50)].map(|(peer, gap_ms)| {
            let arrive = |last, now_ms| patience.next_contact(peer, last, true, now_ms);
            let last = (0..4_000).step_by(gap_ms).fold(Contact::at(0), arrive);
            patience.deadline_ms(peer, last) - last.at_ms
        });
        assert_eq!(waits_ms, [1_250, 2_000]);
    }

    #[test]
    fn pause_of_this_process_is_no_silence_of_others() {
        let mut patience = Patience::new(Timing::default());
        [1_000, 2_000, 2_049].into_iter().for_each(|now_ms| patience.tick(now_ms));
        patience.record_silence(NEAR, 1_000);
        assert!(!patience.is_lost(NEAR, Contact::at(1_000)));
        patience.tick(2_050);
        assert!(patience.is_lost(NEAR, Contact::at(1_000)));
    }

    #[test]
    fn each_failed_attempt_doubles_the_time_of_the_next() {
        let mut patience = Patience::new(Timing::default());
        let attempts = [(); 6].map(|()| (patience.attempt_ms([NEAR]), patience.record_failed_attempt()).0);
        assert_eq!(attempts, [1_000, 2_000, 4_000, 8_000, 10_000, 10_000]);
        patience.record_success();
        assert_eq!(patience.attempt_ms([NEAR]), 1_000);
    }
}
