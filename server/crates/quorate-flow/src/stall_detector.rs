//! `StallDetector`: measures whether one client keeps its bytes moving in one direction.
//!
//! The detector has two timers, which run only while the server waits for the client. A client is *stalled* if it has
//! transferred less than [`PROGRESS_BYTES`] in [`STALL_MS`]. It is *silent* for as long as it transfers next to
//! nothing.

/// A client makes progress if it reads or sends this many bytes within [`STALL_MS`], which is 4 KiB per second.
pub const PROGRESS_BYTES: u64 = 16 * 1024;

/// The time without progress after which a client is stalled. It is longer than a few retransmissions of TCP, or a
/// pause of the client's garbage collector.
pub const STALL_MS: u64 = 4_000;

/// A client stays silent until it has transferred this many bytes. Otherwise it could keep a reservation for days by
/// sending one byte now and then.
const SIGN_OF_LIFE_BYTES: u64 = 1024;

/// The longest pause that a gateway can earn by reading ahead. A gateway buffers up to 2 MiB for its own client: the
/// window of a stream, and one message. This is how long the slowest acceptable client takes to read them.
const PAUSE_CREDIT_MS_MAX: u64 = 2 * 1024 * 1024 * STALL_MS / PROGRESS_BYTES;

/// The counters of one account for one direction. The connection updates them without a lock, and each sweep of the
/// pool reads them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Traffic {
    /// All bytes that the client has read or sent since the account was opened.
    pub transferred_bytes: u64,
    /// The bytes that the client has yet to read or send. A large value counts here in full for each of its readers,
    /// although it is in memory only once.
    pub backlog_bytes: usize,
    /// The memory of the account's messages that are too small to need a reservation.
    pub unmetered_bytes: usize,
    /// The client is a gateway that reads in bursts, and then pauses until its own client has caught up. Each burst
    /// earns it a pause in which it does not count as stalled.
    pub reads_ahead: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StallDetector {
    /// [`Traffic::transferred_bytes`] at the last sweep.
    transferred_bytes: u64,
    /// [`Traffic::backlog_bytes`] at the last sweep.
    pub(crate) backlog_bytes: usize,
    /// Between the last two sweeps, the client has not cleared the backlog that it had at the first of them.
    pub(crate) is_behind: bool,
    /// At the last sweep, the client could have transferred bytes, because it was not waiting for a reservation.
    was_unblocked: bool,
    /// The time since the client last transferred [`SIGN_OF_LIFE_BYTES`].
    silence: Timer,
    /// The time since the client last transferred [`PROGRESS_BYTES`].
    stall: Timer,
    /// For how much longer the client may read nothing without counting as stalled. Only an HTTP gateway gets such
    /// credit: it reads a burst into its buffer, and then pauses while its own client consumes that.
    pause_credit_ms: u64,
}

/// Measures the time that a client takes for a certain number of bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Timer {
    elapsed_ms: u64,
    /// [`Traffic::transferred_bytes`] when the timer started.
    start_bytes: u64,
}

impl StallDetector {
    /// Takes the counters of one sweep, `elapsed_ms` after the previous one. `is_unblocked` is false while the client
    /// waits for a reservation. The time counts against the client only if it was unblocked at both sweeps.
    pub(crate) fn observe(&mut self, traffic: Traffic, is_unblocked: bool, elapsed_ms: u64) {
        let new_bytes = traffic.transferred_bytes - self.transferred_bytes;
        if traffic.reads_ahead {
            let earned_ms = new_bytes * STALL_MS / PROGRESS_BYTES;
            let remaining_ms = self.pause_credit_ms.saturating_sub(elapsed_ms);
            self.pause_credit_ms = (remaining_ms + earned_ms).min(PAUSE_CREDIT_MS_MAX);
        }

        self.is_behind = new_bytes < self.backlog_bytes as u64;
        if self.is_behind && self.was_unblocked && is_unblocked {
            self.silence.advance(elapsed_ms, traffic.transferred_bytes, SIGN_OF_LIFE_BYTES);
            self.stall.advance(elapsed_ms, traffic.transferred_bytes, PROGRESS_BYTES);
        } else {
            self.silence.restart(traffic.transferred_bytes);
            self.stall.restart(traffic.transferred_bytes);
        }

        self.transferred_bytes = traffic.transferred_bytes;
        self.backlog_bytes = traffic.backlog_bytes;
        self.was_unblocked = is_unblocked;
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.stall.elapsed_ms > STALL_MS && self.pause_credit_ms == 0
    }

    pub(crate) fn silent_ms(&self) -> u64 {
        self.silence.elapsed_ms
    }
}

impl Timer {
    /// Adds `elapsed_ms` to the timer, or restarts it if the client has transferred `required_bytes` since its start.
    fn advance(&mut self, elapsed_ms: u64, transferred_bytes: u64, required_bytes: u64) {
        self.elapsed_ms += elapsed_ms;
        if transferred_bytes - self.start_bytes >= required_bytes {
            self.restart(transferred_bytes);
        }
    }

    fn restart(&mut self, transferred_bytes: u64) {
        *self = Timer { elapsed_ms: 0, start_bytes: transferred_bytes };
    }
}
