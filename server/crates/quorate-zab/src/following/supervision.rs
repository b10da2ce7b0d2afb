//! Heartbeats between a learner and its leader, and when the learner gives up on the leader.
//!
//! On a low-bandwidth link, pings wait for seconds behind records. So any bytes from the leader count as a heartbeat,
//! and the learner tells the leader unasked that they arrive.

use alloc::vec::Vec;
use quorate_types::{Role, ServerId};

use super::{Follower, Stage};
use crate::decision::LeaveCause;
use crate::local::Local;
use crate::message::{ConnectionId, Message, Notification};
use crate::output::{Output, PeerOutput};
use crate::zab::Transition;

impl Follower {
    pub(crate) fn on_arriving(&mut self, connection: ConnectionId, local: &mut Local, out: &mut Vec<Output>) {
        if self.connection == Some(connection) {
            self.record_heartbeat(true, local);
            self.progress += 1;
            self.pong_if_overdue(local, out);
        }
    }

    pub(super) fn record_heartbeat(&mut self, is_congested: bool, local: &mut Local) {
        if self.expects_pings() {
            local.failure_detector.record_silence(self.leader, self.heartbeat.at_ms);
        }
        self.heartbeat = local.failure_detector.next_heartbeat(self.leader, self.heartbeat, is_congested, local.now_ms);
    }

    /// Tells the leader that its data arrive, if no ping has arrived between them for some time.
    pub(super) fn pong_if_overdue(&mut self, local: &Local, out: &mut Vec<Output>) {
        if self.expects_pings() && local.now_ms >= self.last_pong_ms + 2 * local.config.timing.ping_ms {
            self.heartbeat.is_congested = true;
            self.pong(Message::UNASKED, local, out);
        }
    }

    pub(super) fn pong(&mut self, seq: u64, local: &Local, out: &mut Vec<Output>) {
        self.last_pong_ms = local.now_ms;
        let delivered = local.history.delivered();
        let progress = self.progress;
        self.send(local, out, |epoch| Message::Pong { epoch, seq, delivered, progress });
    }

    /// Leaves a leader that has begun a new election. The end of the connection may wait behind data that never arrive.
    pub(crate) fn on_notification(&mut self, from: ServerId, notification: &Notification) -> Option<Transition> {
        if from != self.leader {
            return None;
        }
        let has_led = core::mem::replace(&mut self.has_led, notification.role == Role::Leading);
        (has_led && notification.role == Role::Looking).then_some(Transition::Leave(LeaveCause::LeaderSteppedDown))
    }

    pub(crate) fn tick(&mut self, local: &mut Local, out: &mut Vec<Output>) -> Option<Transition> {
        let deadline_ms = self.deadline_ms(local);
        if local.failure_detector.has_passed(deadline_ms) {
            let timeout_ms = deadline_ms - self.heartbeat.at_ms;
            let cause = if self.expects_pings() {
                local.links.set_given_up(self.leader, self.heartbeat.at_ms);
                LeaveCause::LeaderSilent { silence_ms: self.silence_ms(local), timeout_ms }
            } else {
                local.failure_detector.record_failed_attempt();
                LeaveCause::NoEpoch { timeout_ms }
            };
            return Some(Transition::Leave(cause));
        }
        if self.redial_at_ms.take_if(|at_ms| local.now_ms >= *at_ms).is_some() {
            out.push(Output::Peer(PeerOutput::Dial { to: self.leader }));
        }
        None
    }

    pub(crate) fn wake_ms(&self, local: &Local) -> u64 {
        self.redial_at_ms.unwrap_or(u64::MAX).min(self.deadline_ms(local)).max(local.now_ms + 1)
    }

    pub(crate) fn silence_ms(&self, local: &Local) -> u64 {
        local.failure_detector.silence_ms(self.heartbeat.at_ms)
    }

    /// A leader with an epoch sends pings. Before that, the leader may need more time to find a quorum.
    fn expects_pings(&self) -> bool {
        !matches!(self.stage, Stage::Dialing | Stage::AwaitingEpoch)
    }

    /// When this server gives up on the leader.
    fn deadline_ms(&self, local: &Local) -> u64 {
        match self.expects_pings() {
            true => local.failure_detector.deadline_ms(self.leader, self.heartbeat),
            false => self.heartbeat.at_ms + local.failure_detector.attempt_timeout_ms([self.leader]),
        }
    }
}
