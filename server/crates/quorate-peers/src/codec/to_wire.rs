//! Encodes messages to be sent.

use bytes::{BufMut, Bytes, BytesMut};
use prost::{encode_length_delimiter, length_delimiter_len};
use quorate_proto::peer::v1;
use quorate_proto::rpc::framing::PREFIX_BYTES;
use quorate_types::{Epoch, Frame, LogPosition, Role};
use quorate_zab::{Ancestor, Digest, Message, Notification, Plan, Provenance, Refusal, VotingStatus};

use super::pieces::PiecesMut;
use v1::session_request::Body as Request;
use v1::session_response::Body as Response;

/// Maximum size of a message without its records, payloads and lists.
const FIXED_BYTES: usize = 128;

/// Numbers of the fields that are encoded here, and not by generated code, to avoid copies.
const TO_LEADER_FIELD: u32 = 8;
const APPEND_FIELD: u32 = 19;
const TO_LEARNER_FIELD: u32 = 26;
const FRAMES_FIELD: u32 = 5;
const PAYLOAD_FIELD: u32 = 2;

/// Returns an upper bound of the encoded size of a message, without the gRPC prefix.
pub(crate) fn message_bytes(message: &Message) -> usize {
    // Encoded sizes: at most 5 bytes for the key and length of a record, 8 for an id, and at most 14 for the end of an
    // epoch.
    let list_or_payload = match message {
        Message::Append { frames, .. } => frames.iter().map(|frame| frame.bytes().len() + 5).sum(),
        Message::ToLeader { payload, .. } | Message::ToLearner { payload, .. } => payload.len(),
        Message::ReadIndex { ids, .. } | Message::ReadIndexOk { ids, .. } => ids.len() * 8,
        Message::AckEpoch { epochs, .. } => epochs.len() * 14,
        Message::FollowerInfo { .. }
        | Message::NeedEpoch { .. }
        | Message::Ack { .. }
        | Message::Pong { .. }
        | Message::LeaderInfo { .. }
        | Message::SyncPlan { .. }
        | Message::Commit { .. }
        | Message::UpToDate { .. }
        | Message::Ping { .. }
        | Message::Handoff { .. }
        | Message::Refused(_) => 0,
    };
    FIXED_BYTES + list_or_payload
}

/// Appends a message between a leader and a learner.
pub(crate) fn put_message(message: &Message, out: &mut PiecesMut) {
    match message {
        Message::Append { epoch, prev, frames, commit, digest } => {
            let append = v1::Append {
                epoch: epoch.0,
                prev: Some(wire_position(*prev)),
                commit_zxid: commit.0,
                digest: Some(wire_digest(*digest)),
                frames: Vec::new(),
            };
            put_with_tail(APPEND_FIELD, &append, FRAMES_FIELD, frames.iter().map(Frame::bytes), out);
        }
        Message::ToLeader { epoch, payload } => {
            let to_leader = v1::ToLeader { epoch: epoch.0, payload: Bytes::new() };
            put_with_tail(TO_LEADER_FIELD, &to_leader, PAYLOAD_FIELD, [payload].into_iter(), out);
        }
        Message::ToLearner { epoch, payload } => {
            let to_learner = v1::ToLearner { epoch: epoch.0, payload: Bytes::new() };
            put_with_tail(TO_LEARNER_FIELD, &to_learner, PAYLOAD_FIELD, [payload].into_iter(), out);
        }
        Message::FollowerInfo { .. }
        | Message::AckEpoch { .. }
        | Message::NeedEpoch { .. }
        | Message::Ack { .. }
        | Message::Pong { .. }
        | Message::ReadIndex { .. } => put(&v1::SessionRequest { body: from_learner(message) }, out),
        Message::LeaderInfo { .. }
        | Message::SyncPlan { .. }
        | Message::Commit { .. }
        | Message::UpToDate { .. }
        | Message::Ping { .. }
        | Message::ReadIndexOk { .. }
        | Message::Handoff { .. }
        | Message::Refused(_) => put(&v1::SessionResponse { body: from_leader(message) }, out),
    }
}

/// Appends a message with its gRPC prefix.
pub(crate) fn put(message: &impl prost::Message, out: &mut PiecesMut) {
    let bytes = message.encoded_len();
    let buffer = out.buffer();
    buffer.reserve(PREFIX_BYTES + bytes);
    put_prefix(bytes, buffer);
    message.encode_raw(buffer);
}

/// Appends a message with a single field of bytes.
pub(crate) fn put_bytes_field(field: u32, content: &Bytes, out: &mut PiecesMut) {
    put_prefix(field_bytes(field, content.len()), out.buffer());
    put_field(field, content, out);
}

/// Appends a message whose only field, `field`, is another message. That inner message has the fields of `head`, and
/// one field `tail_field` for each item of `tail`.
fn put_with_tail<'a>(
    field: u32,
    head: &impl prost::Message,
    tail_field: u32,
    tail: impl Iterator<Item = &'a Bytes> + Clone,
    out: &mut PiecesMut,
) {
    let head_bytes = head.encoded_len();
    let tail_bytes: usize = tail.clone().map(|bytes| field_bytes(tail_field, bytes.len())).sum();
    let buffer = out.buffer();
    put_prefix(field_bytes(field, head_bytes + tail_bytes), buffer);
    put_key(field, head_bytes + tail_bytes, buffer);
    buffer.reserve(head_bytes);
    head.encode_raw(buffer);
    for bytes in tail {
        put_field(tail_field, bytes, out);
    }
}

/// Appends the gRPC prefix of a message that is not compressed.
fn put_prefix(message_bytes: usize, buffer: &mut BytesMut) {
    buffer.put_u8(0);
    buffer.put_u32(u32::try_from(message_bytes).expect("messages are far smaller than 4 GiB"));
}

fn put_field(field: u32, content: &Bytes, out: &mut PiecesMut) {
    put_key(field, content.len(), out.buffer());
    out.put(content);
}

fn put_key(field: u32, content_bytes: usize, buffer: &mut BytesMut) {
    let grows = "the buffer grows";
    encode_length_delimiter(key(field), buffer).expect(grows);
    encode_length_delimiter(content_bytes, buffer).expect(grows);
}

fn field_bytes(field: u32, content_bytes: usize) -> usize {
    length_delimiter_len(key(field)) + length_delimiter_len(content_bytes) + content_bytes
}

/// Returns the key of a length-delimited field.
fn key(field: u32) -> usize {
    const LENGTH_DELIMITED: u32 = 2;
    (field << 3 | LENGTH_DELIMITED) as usize
}

fn from_learner(message: &Message) -> Option<Request> {
    let body = match message {
        Message::FollowerInfo { accepted_epoch, config_version, voting_status, provenance } => {
            Request::FollowerInfo(v1::FollowerInfo {
                accepted_epoch: accepted_epoch.0,
                config_version: config_version.0,
                founding_id: provenance.lineage.incarnation_id.map(|id| id.0),
                provenance: Some(wire_provenance(provenance)),
                standing: wire_voting_status(*voting_status),
            })
        }
        Message::AckEpoch { epoch, is_counted, last, delivered, epochs } => Request::AckEpoch(v1::AckEpoch {
            epoch: epoch.0,
            counts: *is_counted,
            last: Some(wire_position(*last)),
            delivered_zxid: delivered.0,
            epochs: epochs.iter().map(wire_epoch_end).collect(),
        }),
        Message::NeedEpoch { at_least } => Request::NeedEpoch(v1::NeedEpoch { at_least: at_least.0 }),
        Message::Ack { epoch, durable, voting_status } => Request::Ack(v1::Ack {
            epoch: epoch.0,
            durable_zxid: durable.0,
            standing: wire_voting_status(*voting_status),
        }),
        Message::Pong { epoch, seq, delivered, progress } => {
            Request::Pong(v1::Pong { epoch: epoch.0, seq: *seq, delivered_zxid: delivered.0, progress: *progress })
        }
        Message::ReadIndex { epoch, ids } => Request::ReadIndex(v1::ReadIndex { epoch: epoch.0, ids: ids.clone() }),
        _ => return None,
    };
    Some(body)
}

fn from_leader(message: &Message) -> Option<Response> {
    let body = match message {
        Message::LeaderInfo { epoch } => Response::LeaderInfo(v1::LeaderInfo { epoch: epoch.0 }),
        Message::SyncPlan { epoch, plan, base, readmits } => Response::SyncPlan(v1::SyncPlan {
            epoch: epoch.0,
            plan: wire_plan(*plan),
            base: Some(wire_position(*base)),
            readmits: *readmits,
        }),
        Message::Commit { epoch, commit, digest } => {
            Response::Commit(v1::Commit { epoch: epoch.0, commit_zxid: commit.0, digest: Some(wire_digest(*digest)) })
        }
        Message::UpToDate { epoch, commit } => {
            Response::UpToDate(v1::UpToDate { epoch: epoch.0, commit_zxid: commit.0 })
        }
        Message::Ping { epoch, seq, commit, digest } => Response::Ping(v1::Ping {
            epoch: epoch.0,
            seq: *seq,
            commit_zxid: commit.0,
            digest: Some(wire_digest(*digest)),
        }),
        Message::ReadIndexOk { epoch, ids, zxid } => {
            Response::ReadIndexOk(v1::ReadIndexOk { epoch: epoch.0, ids: ids.clone(), zxid: zxid.0 })
        }
        Message::Handoff { epoch, target } => {
            Response::Handoff(v1::Handoff { epoch: epoch.0, target_server_id: target.0.into() })
        }
        Message::Refused(refusal) => Response::Refused(v1::Refused { reason: Some(wire_refusal(refusal)) }),
        _ => return None,
    };
    Some(body)
}

/// Encodes a notification. Both servers of a link send this message.
pub(crate) fn wire_notification(notification: &Notification) -> v1::Notification {
    let Notification {
        role,
        round,
        vote,
        epoch,
        members,
        is_blank,
        is_answer,
        may_vote,
        unreachable,
        provenance,
        roll_call,
    } = notification;
    let role = match role {
        Role::Looking => v1::Role::Looking,
        Role::Following => v1::Role::Following,
        Role::Leading => v1::Role::Leading,
        Role::Observing => v1::Role::Observing,
    };
    let mut bytes = Vec::new();
    members.encode(&mut bytes);
    v1::Notification {
        role: role.into(),
        round: *round,
        vote: vote.map(|vote| v1::Vote { last_zxid: vote.last.0, leader_id: vote.leader.0.into() }),
        epoch: epoch.map(|epoch| epoch.0),
        members: bytes.into(),
        is_answer: *is_answer,
        founding_id: provenance.lineage.incarnation_id.map(|id| id.0),
        provenance: Some(wire_provenance(provenance)),
        is_blank: *is_blank,
        may_vote: Some(*may_vote),
        unreachable_ids: unreachable.iter().map(|server| server.0.into()).collect(),
        challenge: roll_call.challenge,
        echo: roll_call.echo,
        vouched_ids: roll_call.vouches_for.iter().map(|server| server.0.into()).collect(),
    }
}

fn wire_position(position: LogPosition) -> v1::Position {
    v1::Position { zxid: position.zxid.0, chain: position.chain }
}

fn wire_digest(digest: Digest) -> v1::Digest {
    v1::Digest { zxid: digest.zxid.0, high: (digest.value >> 64) as u64, low: digest.value as u64 }
}

fn wire_epoch_end((epoch, last_counter): &(Epoch, u32)) -> v1::EpochEnd {
    v1::EpochEnd { epoch: epoch.0, last_counter: *last_counter }
}

fn wire_voting_status(voting_status: VotingStatus) -> i32 {
    match voting_status {
        VotingStatus::Voter => v1::Standing::Voter.into(),
        VotingStatus::Amnesiac => v1::Standing::Amnesiac.into(),
    }
}

fn wire_plan(plan: Plan) -> i32 {
    match plan {
        Plan::Diff => v1::Plan::Diff.into(),
        Plan::Trunc => v1::Plan::Trunc.into(),
        Plan::Snap => v1::Plan::Snap.into(),
    }
}

fn wire_refusal(refusal: &Refusal) -> v1::refused::Reason {
    use v1::refused::Reason;
    match refusal {
        Refusal::NotLeading { hint } => {
            Reason::NotLeading(v1::NotLeading { leader_id: hint.map(|leader| leader.0.into()) })
        }
        Refusal::Diverged { common } => Reason::Diverged(v1::Diverged { common_zxid: common.0 }),
    }
}

fn wire_provenance(Provenance { lineage, timelines }: &Provenance) -> v1::Provenance {
    let ancestor = |ancestor: &Ancestor| v1::Ancestor {
        founding_id: ancestor.incarnation_id.map(|id| id.0),
        timeline_id: ancestor.timeline.map(|id| id.0),
        zxid: ancestor.zxid.0,
    };
    v1::Provenance {
        timeline_ids: timelines.iter().map(|id| id.0).collect(),
        ancestors: lineage.ancestors.iter().map(ancestor).collect(),
        overruled_ids: lineage.overruled.iter().map(|id| id.0).collect(),
    }
}
