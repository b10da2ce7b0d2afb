//! `Servers`: what the replies on a connection have shown about their servers.
//!
//! A connection is *balanced* if a proxy passes its streams to different servers. A stream whose server fails is then
//! replaced alone. A new connection would spread all streams over all servers again, so that another one would fail.
//!
//! A stall can also come from a *backlog*: more small replies than the link carries, which no stream can overtake. Only a
//! new connection gets rid of that.

use std::time::Duration;

use tokio::time::Instant;

use crate::{Header, Role};

/// Time without a reply that shows that the connection has no backlog.
const BACKLOG_PAUSE: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct Servers {
    /// Of the first reply.
    first_id: Option<u32>,
    /// Set when a reply has come from another server.
    pub(super) is_balanced: bool,
    /// Time of the last reply of a server that has a leader.
    served_at: Option<Instant>,
    /// The first such time after the last pause.
    busy_since: Option<Instant>,
    /// The latest time at which a call or a keep-alive was sent that has its reply.
    answered_call_sent_at: Option<Instant>,
    /// Time at which a server first reported that it has no leader, since `served_at`.
    pub(super) looking_since: Option<Instant>,
}

impl Servers {
    pub(super) fn record(&mut self, header: &Header) {
        if header.server_id != 0 {
            self.is_balanced |= *self.first_id.get_or_insert(header.server_id) != header.server_id;
        }
        if header.role == Role::Looking {
            return;
        }
        let now = Instant::now();
        if self.served_at.is_none_or(|served_at| now - served_at >= BACKLOG_PAUSE) {
            self.busy_since = Some(now);
        }
        self.served_at = Some(now);
        self.looking_since = None;
    }

    pub(super) fn record_answered_call(&mut self, sent_at: Instant) {
        self.answered_call_sent_at = self.answered_call_sent_at.max(Some(sent_at));
    }

    pub(super) fn is_silent_unlike(&self, server_id: u32, within: Duration) -> bool {
        !self.is_balanced && self.first_id != Some(server_id) && !is_within(self.served_at, within)
    }

    pub(super) fn has_other(&self, within: Duration) -> bool {
        let is_busy = is_within(self.served_at, BACKLOG_PAUSE) && !is_within(self.busy_since, within / 2);
        let has_backlog = is_busy && !is_within(self.answered_call_sent_at, within);
        // A reply at the start of the wait may have left a proxy that has died since.
        let is_alive = is_within(self.served_at, within / 2) || is_within(self.answered_call_sent_at, within * 7 / 8);
        self.is_balanced && is_within(self.served_at, within) && is_alive && !has_backlog
    }
}

fn is_within(time: Option<Instant>, duration: Duration) -> bool {
    time.is_some_and(|time| time.elapsed() < duration)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn stall_behind_a_backlog_takes_the_balanced_connection() {
        for (gap_ms, answered_ago_s, is_kept) in [(100, 4, false), (100, 2, true), (600, 4, true)] {
            let mut servers = Servers::default();
            for count in 0..40 {
                tokio::time::advance(Duration::from_millis(gap_ms)).await;
                servers.record(&Header { server_id: 1 + count % 2, role: Role::Following, ..Header::default() });
            }
            servers.record_answered_call(Instant::now() - Duration::from_secs(answered_ago_s));
            assert_eq!(servers.has_other(Duration::from_secs(3)), is_kept, "{gap_ms} {answered_ago_s}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn reply_that_was_under_way_when_the_stall_began_keeps_no_connection() {
        for (silence_ms, round_trip_ms, is_kept) in [(2_900, 50, false), (2_000, 950, false), (2_000, 50, true)] {
            let mut servers = Servers { is_balanced: true, ..Servers::default() };
            servers.record(&Header { role: Role::Following, ..Header::default() });
            servers.record_answered_call(Instant::now() - Duration::from_millis(round_trip_ms));
            tokio::time::advance(Duration::from_millis(silence_ms)).await;
            assert_eq!(servers.has_other(Duration::from_secs(3)), is_kept, "{silence_ms} {round_trip_ms}");
        }
    }
}
