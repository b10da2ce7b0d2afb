//! `Learner`: the state of one learner, as its leader knows it, and the progress of sending records to this learner.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use quorate_types::{Epoch, Frame, LogPosition, ServerId, Zxid};

use crate::config::Limits;
use crate::failure_detector::Heartbeat;
use crate::fsync_latency::FsyncLatency;
use crate::links::FollowerInfo;
use crate::message::{Message, VotingStatus};

/// The size of the first appends on a connection. An append that is interrupted is sent again as a whole, so a link has
/// to show first that it carries larger ones.
const FIRST_APPEND_BYTES: usize = 64 * 1024;

/// A learner, from the beginning to the end of its connection.
///
/// Invariant: `matched <= sent.zxid`. Since its last [`Message::SyncPlan`], the learner was sent exactly the records
/// after that plan's `base`, up to `sent`, each once and in order. Synchronization and broadcast advance the same
/// position `sent`.
#[derive(Clone, Debug)]
pub(crate) struct Learner {
    pub(crate) server: ServerId,
    pub(crate) voting_status: VotingStatus,
    /// The greatest epoch that the learner has promised, or may have promised because this leader has asked for it.
    pub(crate) accepted_epoch: Epoch,
    pub(crate) stage: Stage,
    /// The epoch that the learner was last asked to promise. Every message to the learner names it.
    pub(crate) requested_epoch: Option<Epoch>,
    /// The requested epoch, until the learner answers with [`Message::AckEpoch`].
    pub(crate) awaited_epoch: Option<Epoch>,
    /// The epoch that the learner has last acknowledged. Messages from the learner have to name it: see
    /// [`Learner::accepts`].
    pub(crate) acked_epoch: Option<Epoch>,
    /// The learner connected before this leader had finished the discovery of the present epoch.
    pub(crate) joined_early: bool,
    /// The last record that was sent.
    pub(crate) sent: LogPosition,
    /// The last record that is known to be durable on the learner. Up to it, both logs are identical.
    pub(crate) matched: Zxid,
    /// The last committed zxid that was sent.
    pub(crate) sent_commit: Zxid,
    /// Whether the learner was sent [`Message::UpToDate`] in this epoch. Its log may lag behind again since then.
    pub(crate) is_up_to_date: bool,
    /// The sequence number of the latest ping that the learner has answered.
    pub(crate) last_pong: u64,
    /// The sequence number of the last ping before the learner's first plan.
    pub(crate) plan_ping: Option<u64>,
    /// The last proof that the learner receives this leader's messages.
    pub(crate) heartbeat: Heartbeat,
    /// When the learner's synchronization or durable log last made progress, or when the learner last had nothing to
    /// acknowledge.
    pub(crate) last_progress_ms: u64,
    /// The round trip time that was measured last.
    pub(crate) latency_ms: Option<u64>,
    /// The `progress` in the last [`Message::Pong`].
    progress: u64,
    /// How long the learner's disk takes.
    pub(crate) fsync_latency: FsyncLatency,
    /// The appends without an acknowledgement: last zxid, bytes and records of each.
    in_flight: VecDeque<(Zxid, usize, usize)>,
    in_flight_bytes: usize,
    in_flight_records: usize,
    acked_bytes: usize,
}

/// The step that a learner has reached.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Stage {
    /// The learner is, or will be, asked to promise an epoch.
    Discovery,
    /// The learner has acknowledged the epoch, and waits until discovery is finished.
    Promised(EpochAck),
    /// The leader reads its log after the record `common`, where the common prefix ends. `token` identifies the read.
    Planning { ack: EpochAck, common: Zxid, token: u64 },
    /// The learner installs the snapshot taken at `base`.
    Snapshot { base: LogPosition },
    /// The leader sends records to the learner: from memory, or from the log if `read` is the token of a read in
    /// progress.
    Streaming { read: Option<u64> },
}

/// The content of [`Message::AckEpoch`].
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct EpochAck {
    pub(crate) is_counted: bool,
    pub(crate) last: LogPosition,
    pub(crate) delivered: Zxid,
    pub(crate) epochs: Vec<(Epoch, u32)>,
}

impl Learner {
    pub(crate) fn new(server: ServerId, info: &FollowerInfo, joined_early: bool, now_ms: u64) -> Learner {
        Learner {
            server,
            voting_status: info.voting_status,
            accepted_epoch: info.accepted_epoch,
            stage: Stage::Discovery,
            requested_epoch: None,
            awaited_epoch: None,
            acked_epoch: None,
            joined_early,
            sent: LogPosition::default(),
            matched: Zxid::ZERO,
            sent_commit: Zxid::ZERO,
            is_up_to_date: false,
            last_pong: 0,
            plan_ping: None,
            heartbeat: Heartbeat::at(now_ms),
            last_progress_ms: now_ms,
            latency_ms: None,
            progress: 0,
            fsync_latency: FsyncLatency::default(),
            in_flight: VecDeque::new(),
            in_flight_bytes: 0,
            in_flight_records: 0,
            acked_bytes: 0,
        }
    }

    /// Repeats discovery for a new epoch, on the same connection. Acknowledgements of records that were sent before may
    /// still arrive.
    pub(crate) fn restart_discovery(&mut self, now_ms: u64) {
        self.accepted_epoch = self.accepted_epoch.max(self.requested_epoch.unwrap_or_default());
        self.stage = Stage::Discovery;
        self.awaited_epoch = None;
        self.joined_early = true;
        self.is_up_to_date = false;
        self.last_progress_ms = now_ms;
        self.in_flight.clear();
        self.in_flight_bytes = 0;
        self.in_flight_records = 0;
        self.fsync_latency.cancel();
    }

    /// Whether a message from the learner is valid now: it has to name the epoch that the learner has last
    /// acknowledged. Promises and answers to pings are always valid, because they may arrive late.
    pub(crate) fn accepts(&self, message: &Message) -> bool {
        match message {
            Message::AckEpoch { .. } | Message::Pong { .. } => true,
            other => other.epoch().is_none() || other.epoch() == self.acked_epoch,
        }
    }

    /// From now on, the learner is sent the records after `base`.
    pub(crate) fn stream_from(&mut self, base: LogPosition) {
        self.sent = base;
        self.stage = Stage::Streaming { read: None };
    }

    pub(crate) fn record_sent(&mut self, frames: &[Frame], now_ms: u64) {
        let Some(last) = frames.last() else { return };
        if self.in_flight.is_empty() {
            self.last_progress_ms = now_ms;
        }
        let bytes = frames.iter().map(|frame| frame.bytes().len()).sum();
        self.sent = LogPosition { zxid: last.zxid(), chain: last.chain() };
        self.in_flight.push_back((last.zxid(), bytes, frames.len()));
        self.in_flight_bytes += bytes;
        self.in_flight_records += frames.len();
        self.fsync_latency.begin(now_ms);
    }

    /// Handles an acknowledgement. Returns `false` if it names a record that was not sent.
    pub(crate) fn record_ack(&mut self, durable: Zxid, now_ms: u64) -> bool {
        if durable > self.sent.zxid {
            return false;
        }
        let has_advanced = durable > self.matched;
        if has_advanced {
            self.matched = durable;
            self.last_progress_ms = now_ms;
        }
        while let Some((last, bytes, records)) = self.in_flight.front().copied()
            && last <= durable
        {
            self.in_flight.pop_front();
            self.in_flight_bytes -= bytes;
            self.in_flight_records -= records;
            self.acked_bytes = self.acked_bytes.saturating_add(bytes);
        }
        if has_advanced {
            self.fsync_latency.end(now_ms, self.has_unacked());
        }
        true
    }

    pub(crate) fn record_pong(&mut self, seq: u64, progress: u64, now_ms: u64) {
        self.last_pong = self.last_pong.max(seq);
        if progress != self.progress {
            self.progress = progress;
            self.last_progress_ms = now_ms;
        }
    }

    /// Whether more may be sent before the next acknowledgement.
    pub(crate) fn has_window(&self, limits: &Limits) -> bool {
        self.in_flight_bytes < limits.window_bytes && self.in_flight_records < limits.window_records
    }

    pub(crate) fn append_bytes_max(&self, limits: &Limits) -> usize {
        self.acked_bytes.max(FIRST_APPEND_BYTES).min(limits.append_bytes_max)
    }

    pub(crate) fn has_unacked(&self) -> bool {
        !self.in_flight.is_empty()
    }
}
