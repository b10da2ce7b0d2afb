//! The *roll call* with which a server finds out, after a pause of its process, that no member was recovered meanwhile.
//!
//! **The problem.** A server that was frozen must not vote before it knows of any forced recovery: see
//! `forced_recovery`. Waiting a fixed time for announcements is safe, but would delay every election that follows a
//! pause. And the messages that the server reads after the pause prove nothing, because they may have waited in its
//! sockets since before the recovery.
//!
//! **The mechanism** is a challenge and a response. The server's notifications carry a number that is new with each
//! pause, and the other servers echo it in theirs. A notification with that echo was sent after the pause.
//!
//! **The rule.** The server may vote as soon as each other member, observers included, has answered or is vouched for.
//! A server *vouches* for a member whose host refuses its connections, if it has been running for the whole wait itself
//! and knows of no recovery. It does not vouch for a silent member, which may be serving behind a partition. Otherwise
//! the fixed wait applies.
//!
//! **An example.** Server 3 is stopped, and server 2 pauses for 4 s. When it continues, server 1 answers within a round
//! trip and vouches for server 3, so the two elect a leader at once. Had server 1 been frozen, too, neither could
//! vouch, and both would wait 2 s for server 3.

use alloc::vec::Vec;
use quorate_types::ServerId;

use crate::local::Local;

/// The part of a [`crate::Notification`] that belongs to roll calls.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RollCall {
    /// The number of the sender's own roll call, while it has one.
    pub challenge: Option<u64>,
    /// The challenge in the last notification that the sender has from the receiver.
    pub echo: Option<u64>,
    /// The members for which the sender vouches.
    pub vouches_for: Vec<ServerId>,
}

impl Local {
    /// What this server tells another one.
    pub(crate) fn roll_call_for(&self, receiver: ServerId) -> RollCall {
        RollCall {
            challenge: self.challenge(),
            echo: self.links.roll_call(receiver).and_then(|theirs| theirs.challenge),
            vouches_for: self.vouches_for(),
        }
    }

    /// Records a notification's roll call. Returns whether it has a new challenge, which this server has to answer.
    pub(crate) fn record_roll_call(&mut self, from: ServerId, roll_call: &RollCall) -> bool {
        let earlier = self.links.roll_call(from).and_then(|earlier| earlier.challenge);
        self.links.set_roll_call(from, roll_call.clone());
        roll_call.challenge.is_some() && roll_call.challenge != earlier
    }

    /// Whether all other members have answered since the last pause, or are vouched for.
    pub(crate) fn has_completed_roll_call(&self) -> bool {
        let others = || self.reported_members.keys().copied().filter(|server| *server != self.me());
        let is_vouched_for = |absent: ServerId| {
            let mut answers = others().filter_map(|server| self.answer_of(server));
            !self.links.is_up(absent) && answers.any(|answer| answer.vouches_for.contains(&absent))
        };
        others().all(|server| self.answer_of(server).is_some() || is_vouched_for(server))
    }

    fn vouches_for(&self) -> Vec<ServerId> {
        let has_waited = self.now_ms >= self.started_ms + self.config.timing.start_wait_ms && !self.was_just_frozen();
        if !has_waited || self.awaits_announcements() || self.knows_of_recovery() {
            return Vec::new();
        }
        self.reported_members.keys().copied().filter(|server| self.links.is_refusing(*server)).collect()
    }

    /// The end of the wait after a pause serves as its number, because no two pauses have the same.
    fn challenge(&self) -> Option<u64> {
        self.was_just_frozen().then_some(self.freeze_grace_until_ms)
    }

    /// What a server has reported since this server's last pause.
    fn answer_of(&self, server: ServerId) -> Option<&RollCall> {
        let challenge = self.challenge()?;
        self.links.roll_call(server).filter(|answer| answer.echo == Some(challenge))
    }
}
