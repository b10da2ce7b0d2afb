//! `Route`: what was measured on the way to one other server, and the time limits that follow from it.
//!
//! A limit is its value in [`Timing`], which suits a LAN, and [`ROUND_TRIPS`] round trips. It grows after it has
//! turned out too short, and shrinks again.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_sync::Mutex;
use quorate_types::ServerId;
use quorate_zab::Input;
use tokio::time::Instant;

use super::config::Timing;

/// Round trips in each limit. TCP repeats a lost packet after up to three, and the answer takes one more.
pub(super) const ROUND_TRIPS: u32 = 4;

/// Factor by which the limit of a dial grows at most.
const DIAL_GROWTH_MAX: u32 = 8;

/// Intervals of [`Timing::keepalive`] for which a link waits for the answer to a ping, without false alarms.
const PING_INTERVALS_MIN: u32 = 3;
/// The same, after the worst false alarms.
const PING_INTERVALS_MAX: u32 = 16;
/// A silence of more intervals was a real outage, which is no reason to notice the next one later.
const FALSE_ALARM_INTERVALS_MAX: u32 = 12;

/// The time in which a timeout that a false suspicion has raised shrinks to a half.
const RAISED_TIMEOUT_HALF_LIFE: Duration = Duration::from_secs(60);

/// A round trip is reported again if it has changed by more than this, and by more than an eighth.
const NOTABLE_CHANGE: Duration = Duration::from_millis(3);

#[derive(Debug)]
pub(super) struct Route {
    peer: ServerId,
    timing: Timing,
    /// Increases when bytes arrive in a session with the server.
    arrivals: AtomicU64,
    measured: Mutex<Measured>,
}

#[derive(Debug, Default)]
struct Measured {
    round_trip: Duration,
    reported_round_trip: Option<Duration>,
    /// Time from the TCP connection to the reply to the hello, in the last successful dial. Behind a proxy, this is all
    /// that a dial shows of the distance.
    handshake: Duration,
    /// Dials in a row that have timed out.
    timeouts: u32,
    /// The timeout to which false suspicions have raised that of a link's pings, and the time from which it decays.
    raised_timeout: Option<(Duration, Instant)>,
    /// When the ping was sent for which the last link has waited in vain.
    silent_since: Option<Instant>,
}

impl Route {
    pub(super) fn new(peer: ServerId, timing: Timing) -> Route {
        Route { peer, timing, arrivals: AtomicU64::new(0), measured: Mutex::default() }
    }

    pub(super) fn note_arrival(&self) {
        self.arrivals.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn arrivals(&self) -> u64 {
        self.arrivals.load(Ordering::Relaxed)
    }

    /// Returns an input for agreement, unless it knows about as much.
    pub(super) fn set_round_trip(&self, round_trip: Duration) -> Option<Input> {
        let mut measured = self.measured.lock();
        measured.round_trip = round_trip;
        let is_known = |reported: Duration| reported.abs_diff(round_trip) <= NOTABLE_CHANGE.max(reported / 8);
        if measured.reported_round_trip.is_some_and(is_known) {
            return None;
        }
        measured.reported_round_trip = Some(round_trip);
        Some(Input::RoundTrip { peer: self.peer, ms: round_trip.as_millis() as u64 })
    }

    /// The time for which one step of a dial may bring no answer.
    pub(super) fn dial_limit(&self) -> Duration {
        let Measured { round_trip, handshake, timeouts, .. } = *self.measured.lock();
        let usual = self.timing.dial + ROUND_TRIPS * round_trip;
        let grown = usual.max(2 * handshake).saturating_mul(2u32.saturating_pow(timeouts));
        grown.min(usual.max(DIAL_GROWTH_MAX * self.timing.dial))
    }

    /// The time after which an unanswered TCP connection is begun anew.
    pub(super) fn connect_interval(&self) -> Duration {
        self.timing.dial / 2 + 2 * self.measured.lock().round_trip
    }

    /// The time for which each of `addresses` is tried alone. A server that accepts two links closes the first, so an
    /// attempt that goes well must end before the hello of the next one is sent.
    pub(super) fn head_start(&self, addresses: usize) -> Duration {
        self.timing.dial / addresses.max(1) as u32 + self.measured.lock().handshake
    }

    pub(super) fn on_dialed(&self, handshake: Duration) {
        let mut measured = self.measured.lock();
        measured.handshake = handshake;
        measured.timeouts = 0;
    }

    pub(super) fn on_dial_failed(&self, has_timed_out: bool) {
        let mut measured = self.measured.lock();
        measured.timeouts = if has_timed_out { measured.timeouts.saturating_add(1) } else { 0 };
        // A link that is silent now is so for a reason.
        measured.raised_timeout = None;
    }

    /// The time for a whole query: TCP, TLS, the hello, and an answer that TCP's slow start spreads over round trips.
    pub(super) fn query_limit(&self) -> Duration {
        6 * self.timing.dial + 3 * ROUND_TRIPS * self.measured.lock().round_trip
    }

    /// The time for sending the last messages of a connection.
    pub(super) fn close_limit(&self) -> Duration {
        self.timing.close + ROUND_TRIPS * self.measured.lock().round_trip
    }

    /// The time for which a link waits for a sign of life.
    pub(super) fn ping_limit(&self, now: Instant) -> Duration {
        let measured = self.measured.lock();
        (PING_INTERVALS_MIN * self.timing.keepalive + ROUND_TRIPS * measured.round_trip)
            .max(measured.raised_timeout(now))
    }

    /// The time after which a link whose ping is unanswered fails in any case.
    pub(super) fn ping_limit_max(&self) -> Duration {
        PING_INTERVALS_MAX * self.timing.keepalive + ROUND_TRIPS * self.measured.lock().round_trip
    }

    /// The server was silent for this time, and has answered then. Links wait twice as long from now on, because TCP
    /// doubles its pauses: the same standstill can delay the next answer by that much.
    pub(super) fn on_silence_ended(&self, silence: Duration, now: Instant) {
        let mut measured = self.measured.lock();
        let raised_timeout = (2 * silence).min(PING_INTERVALS_MAX * self.timing.keepalive);
        if raised_timeout > measured.raised_timeout(now) {
            measured.raised_timeout = Some((raised_timeout, now));
        }
    }

    pub(super) fn on_link_silent(&self, since: Instant) {
        self.measured.lock().silent_since = Some(since);
    }

    pub(super) fn on_link_up(&self, now: Instant) {
        let silence = self.measured.lock().silent_since.take().map(|since| now - since);
        if let Some(silence) = silence.filter(|time| *time <= FALSE_ALARM_INTERVALS_MAX * self.timing.keepalive) {
            self.on_silence_ended(silence, now);
        }
    }
}

impl Measured {
    fn raised_timeout(&self, now: Instant) -> Duration {
        let Some((raised_timeout, since)) = self.raised_timeout else { return Duration::ZERO };
        raised_timeout.mul_f64(0.5f64.powf((now - since).div_duration_f64(RAISED_TIMEOUT_HALF_LIFE)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: ServerId = ServerId(2);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn dial_limit_grows_after_timeouts_and_follows_measurements() {
        let route = Route::new(PEER, Timing::default());
        for expected in [500, 1_000, 2_000].into_iter().chain([4_000; 100]) {
            assert_eq!(route.dial_limit(), ms(expected));
            route.on_dial_failed(true);
        }
        assert_eq!(route.connect_interval(), ms(250), "a healed link is found as quickly as ever");
        route.on_dialed(ms(800));
        assert_eq!(route.dial_limit(), ms(1_600));
        route.on_dialed(ms(1));
        assert_eq!(route.dial_limit(), ms(500));
        route.set_round_trip(ms(1_000));
        assert_eq!((route.dial_limit(), route.close_limit()), (ms(4_500), ms(5_000)));
    }

    #[test]
    fn link_timeout_is_extended_for_a_while_after_a_false_alarm_but_not_after_an_outage() {
        let route = Route::new(PEER, Timing::default());
        let began = Instant::now();
        let limit_after_silence = |from_ms, to_ms| {
            route.on_link_silent(began + ms(from_ms));
            route.on_link_up(began + ms(to_ms));
            route.ping_limit(began + ms(to_ms))
        };
        assert_eq!(limit_after_silence(0, 10_000), ms(750));
        assert_eq!(limit_after_silence(20_000, 21_500), ms(3_000));
        assert_eq!(route.ping_limit(began + ms(81_500)), ms(1_500));
        assert_eq!(route.ping_limit(began + ms(200_000)), ms(750));
        assert_eq!(limit_after_silence(300_000, 303_000), ms(4_000));
        route.on_dial_failed(true);
        assert_eq!(route.ping_limit(began + ms(303_000)), ms(750));
    }

    #[test]
    fn only_notable_changes_of_the_round_trip_are_reported() {
        let route = Route::new(PEER, Timing::default());
        let reported = [0, 2, 150, 160, 140, 170, 1].map(|sample| route.set_round_trip(ms(sample)));
        let expected = [0, 150, 170, 1].map(|ms| Input::RoundTrip { peer: PEER, ms });
        assert_eq!(Vec::from_iter(reported.into_iter().flatten()), expected);
    }
}
