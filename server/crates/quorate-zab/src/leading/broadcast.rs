//! Phase 3 of a leader: it proposes records, and commits each once a quorum has logged it. All servers then deliver the
//! records in order.

use alloc::vec::Vec;
use quorate_types::{Frame, FrameKind, LogPosition, Zxid};

use super::learner::Stage as LearnerStage;
use super::{Leader, Stage};
use crate::decision::{Decision, DropCause};
use crate::local::Local;
use crate::message::{ConnectionId, Message, VotingStatus};
use crate::output::Output;

impl Leader {
    /// Logs a new record. The next [`crate::Zab::flush`] sends it to the learners.
    pub(crate) fn propose(
        &mut self,
        kind: FrameKind,
        zxid: Zxid,
        payload: &[u8],
        local: &mut Local,
        out: &mut Vec<Output>,
    ) {
        assert!(self.stage == Stage::Broadcast, "proposed before the leader was established");
        assert_eq!(zxid, local.history.last().next(), "proposed another zxid than the next one");
        local.extend(kind, zxid, payload, out);
    }

    /// Handles a learner's report of its last durable record.
    pub(super) fn on_ack(
        &mut self,
        connection: ConnectionId,
        durable: Zxid,
        voting_status: VotingStatus,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) {
        let Some(learner) = self.learners.get_mut(&connection) else { return };
        // The first acknowledgement answers the plan.
        let proves_delivery = learner.matched != Zxid::ZERO && durable > learner.matched;
        if !learner.record_ack(durable, local.now_ms) {
            // The learner acknowledges a record that was not sent to it.
            self.drop_learner(connection, DropCause::InvalidMessage, local, out);
            return;
        }
        learner.voting_status = voting_status;
        match learner.stage {
            LearnerStage::Snapshot { base } if durable == base.zxid => learner.stream_from(base),
            _ => {}
        }
        let is_congested = learner.heartbeat.is_congested;
        self.record_heartbeat(connection, is_congested, proves_delivery, local);
        self.advance_commit(local, out);
    }

    /// Commits the records that are durable at a quorum of every active configuration. The leader's own disk counts
    /// like the disk of any other voter.
    pub(super) fn advance_commit(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        let Some(marker) = self.marker else { return };
        let has = |server| match server == local.me() {
            true => local.durable,
            false => self.intact_learner(server).map_or(Zxid::ZERO, |learner| learner.matched),
        };
        let reached = local.configs.quorum_zxid(has);
        // Records of older epochs are never committed by counting, only together with the marker.
        if reached < marker {
            return;
        }
        local.commit = local.commit.max(reached);
        local.deliver(out);
        // The marker is committed now. Its delivery can still wait for this server's own disk, if that disk is far
        // behind or short of space.
        if self.stage == Stage::Synchronizing && local.history.delivered() >= marker {
            self.enter_stage(Stage::Broadcast, local);
            out.push(Output::Decision(match local.has_leader {
                true => Decision::BeganEpoch { epoch: self.epoch },
                false => Decision::BecameLeader { epoch: self.epoch, leaderless_ms: local.leaderless_ms() },
            }));
            local.has_leader = true;
            local.failure_detector.record_success();
            local.join_attempts.on_progress();
            out.push(Output::Established(self.epoch));
        }
        self.finish_reconfig(local, out);
    }

    pub(super) fn send_all(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        let connections: Vec<ConnectionId> = self.learners.keys().copied().collect();
        for connection in connections {
            self.send_next(connection, local, out);
        }
    }

    fn send_next(&mut self, connection: ConnectionId, local: &mut Local, out: &mut Vec<Output>) {
        let limits = local.config.limits;
        while let Some(learner) = self.learners.get_mut(&connection)
            && learner.stage == (LearnerStage::Streaming { read: None })
            && learner.has_window(&limits)
        {
            let sent = learner.sent.zxid;
            let through = self.send_limit(connection, local);
            if sent >= through {
                break;
            }
            let Some(learner) = self.learners.get_mut(&connection) else { break };
            let bytes_max = learner.append_bytes_max(&limits);
            match intact_records(learner.sent, through, bytes_max, local) {
                Some(frames) => self.send_records(connection, frames, local, out),
                None => {
                    let token = local.disk_queue.next_read_token();
                    learner.stage = LearnerStage::Streaming { read: Some(token) };
                    out.push(Output::ReadLog { token, after: sent, bytes_max });
                }
            }
        }
        self.send_commit(connection, local, out);
    }

    /// The last record that may be sent to a learner now: to a voter or the target of a log recovery all records, to
    /// other learners only committed ones.
    fn send_limit(&self, connection: ConnectionId, local: &Local) -> Zxid {
        let server = self.learners.get(&connection).map(|learner| learner.server);
        if server.is_some_and(|server| local.configs.is_voter(server) || self.log_target == Some(server)) {
            local.history.last()
        } else {
            local.commit.min(local.history.last())
        }
    }

    /// Sends records that continue those sent before, up to [`Leader::send_limit`].
    pub(super) fn send_records(
        &mut self,
        connection: ConnectionId,
        mut frames: Vec<Frame>,
        local: &Local,
        out: &mut Vec<Output>,
    ) {
        let through = self.send_limit(connection, local);
        frames.truncate(frames.partition_point(|frame| frame.zxid() <= through));
        if frames.is_empty() {
            return;
        }
        let Some(learner) = self.learners.get_mut(&connection) else { return };
        let prev: LogPosition = learner.sent;
        learner.record_sent(&frames, local.now_ms);
        learner.sent_commit = local.commit;
        let commit = local.commit;
        let digest = local.digest;
        self.send(connection, local, out, |epoch| Message::Append { epoch, prev, frames, commit, digest });
    }

    /// Sends the last commit, if no append has contained it. Once in each epoch, sends [`Message::UpToDate`] instead.
    fn send_commit(&mut self, connection: ConnectionId, local: &mut Local, out: &mut Vec<Output>) {
        let Some(learner) = self.learners.get_mut(&connection) else { return };
        if !matches!(learner.stage, LearnerStage::Streaming { .. }) {
            return;
        }
        let commit = local.commit;
        let digest = local.digest;
        let has_marker = self.marker.is_some_and(|marker| learner.matched >= marker);
        if self.stage == Stage::Broadcast && has_marker && !learner.is_up_to_date {
            learner.is_up_to_date = true;
            learner.sent_commit = commit;
            self.send(connection, local, out, |epoch| Message::UpToDate { epoch, commit });
        } else if commit > learner.sent_commit {
            learner.sent_commit = commit;
            self.send(connection, local, out, |epoch| Message::Commit { epoch, commit, digest });
        }
    }
}

/// The next records after `sent`, from memory. `None` if they have to be read from the log, because they are no longer
/// in memory, or because a bit of one has flipped there: the learner would refuse that record at each attempt.
fn intact_records(sent: LogPosition, through: Zxid, bytes_max: usize, local: &mut Local) -> Option<Vec<Frame>> {
    let frames = local.history.read(sent.zxid, through, local.config.limits.append_records_max, bytes_max)?;
    let mut prev = sent;
    for frame in &frames {
        if !frame.has_intact_header() || !frame.continues(prev.zxid, prev.chain) {
            local.damaged_record = local.damaged_record.max(Some(frame.zxid()));
            return None;
        }
        prev = LogPosition { zxid: frame.zxid(), chain: frame.chain() };
    }
    Some(frames)
}
