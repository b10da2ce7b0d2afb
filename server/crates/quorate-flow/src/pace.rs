//! `Pace`: whether a peer makes progress in one direction.

/// A peer makes progress if it takes or sends this much in [`STALL_MS`]: 4 KiB per second.
pub const PROGRESS_BYTES: u64 = 16 * 1024;

/// Longer than a few retransmissions, or a client's collection of garbage.
pub const STALL_MS: u64 = 4_000;

/// Fewer bytes are no sign of life, so that a peer cannot keep a message for days with a byte now and then.
const LIFE_BYTES_MIN: u64 = 1024;

/// The time of the slowest client for what a gateway reads ahead: the window of a stream, and one message.
const AHEAD_MS_MAX: u64 = 2 * 1024 * 1024 * STALL_MS / PROGRESS_BYTES;

/// What an account counts for one direction by itself, without a lock.
#[derive(Clone, Copy, Debug, Default)]
pub struct Traffic {
    /// All bytes that the peer has taken or sent.
    pub moved_bytes: u64,
    /// The bytes that only wait for the peer, including values that it shares with others.
    pub owed_bytes: usize,
    /// The memory that the account has without room.
    pub floor_bytes: usize,
    /// The peer takes much at once for a client of its own, so it may pause for as long as that client may need.
    pub reads_ahead: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pace {
    moved_bytes: u64,
    moved_bytes_at_life: u64,
    moved_bytes_at_progress: u64,
    pub(crate) owed_bytes: usize,
    /// The peer still owes some of what it owed at the previous sweep.
    pub(crate) is_behind: bool,
    was_its_turn: bool,
    pub(crate) silent_ms: u64,
    stalled_ms: u64,
    ahead_ms: u64,
}

impl Pace {
    /// Counts `elapsed_ms` against the peer only if it was the peer's turn at both ends of that time.
    pub(crate) fn observe(&mut self, traffic: Traffic, is_its_turn: bool, elapsed_ms: u64) {
        let Traffic { moved_bytes, owed_bytes, .. } = traffic;
        let step_bytes = moved_bytes - self.moved_bytes;
        if traffic.reads_ahead {
            let earned_ms = step_bytes * STALL_MS / PROGRESS_BYTES;
            self.ahead_ms = (self.ahead_ms.saturating_sub(elapsed_ms) + earned_ms).min(AHEAD_MS_MAX);
        }
        self.is_behind = step_bytes < self.owed_bytes as u64;
        let is_to_blame = self.is_behind && self.was_its_turn && is_its_turn;
        self.silent_ms += elapsed_ms;
        if !is_to_blame || moved_bytes - self.moved_bytes_at_life >= LIFE_BYTES_MIN {
            (self.silent_ms, self.moved_bytes_at_life) = (0, moved_bytes);
        }
        self.stalled_ms += elapsed_ms;
        if !is_to_blame || moved_bytes - self.moved_bytes_at_progress >= PROGRESS_BYTES {
            (self.stalled_ms, self.moved_bytes_at_progress) = (0, moved_bytes);
        }
        (self.moved_bytes, self.owed_bytes, self.was_its_turn) = (moved_bytes, owed_bytes, is_its_turn);
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.stalled_ms > STALL_MS && self.ahead_ms == 0
    }
}
