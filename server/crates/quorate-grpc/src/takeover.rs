//! `TakeoverService`: the phases of taking over a ZooKeeper ensemble, for operators.

use quorate_proto::rpc::TakeoverMethod;
use quorate_proto::v1;
use quorate_types::takeover::{Comparison, Phase, Relays, Source, SourceState, Switch};
use quorate_types::{Reply, TakeoverRequest, TakeoverStatus};

use super::convert::{ParsedRequest, Refusal, parse_server_id};
use super::incoming_call::IncomingCall;
use super::responses::Answer;

/// Longest time for which an operator may let clients wait. Their sessions would expire in ZooKeeper meanwhile.
const ABORT_AFTER_MS_MAX: u32 = 60_000;

pub(super) async fn serve(method: TakeoverMethod, call: IncomingCall<'_>) -> Answer {
    match method {
        TakeoverMethod::GetTakeover => {
            call.request(
                |v1::GetTakeoverRequest {}| parsed(TakeoverRequest::Status),
                |reply, _, header| Some(v1::GetTakeoverResponse { header, takeover: Some(describe(reply)?.0) }),
            )
            .await
        }
        TakeoverMethod::TakeOver => {
            call.request(switch, |reply, _, header| {
                let (takeover, paused_ms) = describe(reply)?;
                Some(v1::TakeOverResponse { header, takeover: Some(takeover), paused_ms })
            })
            .await
        }
        TakeoverMethod::ReturnToZooKeeper => {
            call.request(
                |v1::ReturnToZooKeeperRequest {}| parsed(TakeoverRequest::Back),
                |reply, _, header| Some(v1::ReturnToZooKeeperResponse { header, takeover: Some(describe(reply)?.0) }),
            )
            .await
        }
        TakeoverMethod::EndTakeover => {
            call.request(
                |v1::EndTakeoverRequest { force }| parsed(TakeoverRequest::End { is_forced: force }),
                |reply, _, header| Some(v1::EndTakeoverResponse { header, takeover: Some(describe(reply)?.0) }),
            )
            .await
        }
    }
}

#[expect(clippy::unnecessary_wraps, reason = "the result of a conversion")]
fn parsed(request: TakeoverRequest) -> Result<ParsedRequest, Refusal> {
    Ok(ParsedRequest::new(request, None))
}

fn switch(request: v1::TakeOverRequest) -> Result<ParsedRequest, Refusal> {
    let v1::TakeOverRequest { rehearse, mut stopped_server_ids, force, without_zookeeper, abort_after_ms } = request;
    if abort_after_ms > ABORT_AFTER_MS_MAX {
        return Err(Refusal::bad("abort_after_ms", format!("must be at most {ABORT_AFTER_MS_MAX}")));
    }
    stopped_server_ids.sort_unstable();
    stopped_server_ids.dedup();
    let stopped = stopped_server_ids.into_iter().map(|id| parse_server_id("stopped_server_ids", id));
    parsed(TakeoverRequest::Switch(Switch {
        rehearses: rehearse,
        stopped: stopped.collect::<Result<_, _>>()?,
        is_forced: force,
        is_without_zookeeper: without_zookeeper,
        abort_after_ms,
    }))
}

/// Also returns the pause of a switch.
fn describe(reply: Reply) -> Option<(v1::Takeover, u64)> {
    let Reply::Takeover(status) = reply else { return None };
    let TakeoverStatus { takeover, source, znodes, sessions, bypassing, relays, obstacles, paused_ms } = *status;
    let Source { state, address, epoch: _, lag_ms, problem, late_writes, announces_addresses: _ } = source;
    let phase = match takeover.phase {
        Phase::Following => v1::TakeoverPhase::Following,
        Phase::Closing => v1::TakeoverPhase::Closing,
        Phase::Leading => v1::TakeoverPhase::Leading,
        Phase::Returning => v1::TakeoverPhase::Returning,
        Phase::Ended => v1::TakeoverPhase::Ended,
    };
    let of_server = |Relays { server, connections, .. }| v1::ServerRelays { server_id: server.0.into(), connections };
    let described = v1::Takeover {
        phase: phase.into(),
        followed_zxid: takeover.followed.map(|zxid| zxid.0),
        digest: takeover
            .compared
            .map(|Comparison { zxid, is_equal, .. }| v1::DigestComparison { zxid: zxid.0, equal: is_equal }),
        zookeeper_leader: address,
        loading: state == SourceState::Loading,
        lag_ms,
        problem,
        znodes,
        sessions,
        bypassing_sessions: bypassing,
        relays: relays.into_iter().map(of_server).collect(),
        obstacles,
        late_writes,
    };
    Some((described, paused_ms))
}
