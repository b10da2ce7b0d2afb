//! `Window`: limits the bytes of a snapshot that are on their way to what the link carries.
//!
//! TCP fills every queue on its path, and the leader's pings and appends would wait in the same queues: on a thin link
//! for seconds. So the sender measures how much the link delivers in a little more than its shortest round trip, and
//! sends no more than that ahead. The window never shrinks, so that other traffic cannot displace the transfer.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// The window before the first measurement: an eighth of a second at 2 Mbit/s.
const INITIAL_BYTES: usize = 32 * 1024;

/// The bytes may wait in queues for the shortest round trip divided by this, and at least for [`QUEUE_TIME_MIN`]. Until
/// the link is full, the window grows by the same share in each round trip.
const QUEUE_TIME_DIVISOR: u32 = 6;
const QUEUE_TIME_MIN: Duration = Duration::from_millis(25);

/// Number of messages in a window. The last one exceeds the window, so it has to be a small part.
const MESSAGES: usize = 16;

#[derive(Debug)]
pub(super) struct Window {
    bytes: usize,
    round_trip_min: Duration,
    unacknowledged: VecDeque<Sent>,
    unacknowledged_bytes: usize,
}

#[derive(Debug)]
struct Sent {
    at: Instant,
    bytes: usize,
    /// With the earlier messages that were unacknowledged then.
    bytes_ahead: usize,
}

impl Window {
    pub(super) fn new() -> Window {
        let unacknowledged = VecDeque::new();
        Window { bytes: INITIAL_BYTES, round_trip_min: Duration::MAX, unacknowledged, unacknowledged_bytes: 0 }
    }

    pub(super) fn has_room(&self) -> bool {
        self.unacknowledged_bytes < self.bytes
    }

    pub(super) fn message_bytes_max(&self) -> usize {
        self.bytes / MESSAGES
    }

    pub(super) fn on_sent(&mut self, bytes: usize, now: Instant) {
        self.unacknowledged_bytes += bytes;
        self.unacknowledged.push_back(Sent { at: now, bytes, bytes_ahead: self.unacknowledged_bytes });
    }

    /// Handles the acknowledgement of the oldest message. Returns `false` if there is none.
    pub(super) fn on_acknowledged(&mut self, now: Instant) -> bool {
        let Some(sent) = self.unacknowledged.pop_front() else { return false };
        self.unacknowledged_bytes -= sent.bytes;
        let round_trip = now - sent.at;
        self.round_trip_min = self.round_trip_min.min(round_trip);
        let allowed = self.round_trip_min + QUEUE_TIME_MIN.max(self.round_trip_min / QUEUE_TIME_DIVISOR);
        // At most twice what was delivered: a shaper lets a short burst pass at any speed.
        let factor = allowed.div_duration_f64(round_trip.max(allowed / 2));
        self.bytes = self.bytes.max((sent.bytes_ahead as f64 * factor) as usize);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends for 30 seconds over a link with an endless queue. Returns the longest wait in the queue, and the share of
    /// the last 15 seconds in which the link was busy.
    fn send(round_trip_ms: u64, mbit: f64) -> (Duration, f64) {
        let began = Instant::now();
        let half = Duration::from_secs(15);
        let mut window = Window::new();
        let mut acknowledgements = VecDeque::new();
        let mut now = began;
        let mut free_at = began;
        let mut wait_max = Duration::ZERO;
        let mut busy = Duration::ZERO;
        while now < began + 2 * half {
            while window.has_room() {
                let bytes = window.message_bytes_max();
                let takes = Duration::from_secs_f64(bytes as f64 * 8.0 / (mbit * 1e6));
                window.on_sent(bytes, now);
                free_at = free_at.max(now) + takes;
                wait_max = wait_max.max(free_at - now);
                busy += if now > began + half { takes } else { Duration::ZERO };
                acknowledgements.push_back(free_at + Duration::from_millis(round_trip_ms));
            }
            now = acknowledgements.pop_front().unwrap();
            assert!(window.on_acknowledged(now));
        }
        (wait_max, busy.div_duration_f64(half))
    }

    #[test]
    fn fills_the_link_but_not_its_queue() {
        for round_trip_ms in [1, 150, 400] {
            for mbit in [2.0, 20.0, 40.0] {
                let (wait_max, busy) = send(round_trip_ms, mbit);
                let link = format!("{round_trip_ms} ms, {mbit} Mbit/s");
                assert!(wait_max < Duration::from_millis(150), "{link}: a ping waits for {wait_max:?}");
                assert!(busy > 0.95, "{link}: only {busy} of the link is used");
            }
        }
    }
}
