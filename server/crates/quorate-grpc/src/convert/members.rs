//! Converts members and their addresses. The replica stores the addresses of a member as bytes, which are an encoded
//! [`peer::v1::MemberAddress`].

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use prost::Message as _;
use quorate_net::address::port_of;
use quorate_proto::{peer, v1};
use quorate_types::limits::ADDRESS_BYTES_MAX;
use quorate_types::{
    Ensemble, LeaderOp, Member, MemberRole, MemberState, MemberStatus, MembersChange, NewMember, Reconfigure, Reply,
    Role, ServerId, Zxid,
};

use super::reply::ReplyContext;
use super::{ParsedRequest, Refusal, wire_role};

type Header = Option<v1::ReplyHeader>;

pub(crate) fn reconfigure(request: v1::ReconfigureRequest) -> Result<ParsedRequest, Refusal> {
    use v1::reconfigure_request::Change;
    let v1::ReconfigureRequest { change, version } = request;
    let change = match change {
        None => return Err(Refusal::bad("change", "set either `members` or `steps`")),
        Some(Change::Members(v1::MemberList { members })) => {
            MembersChange::Replace(new_members("members", members).map_err(|refusal| refusal.within("members"))?)
        }
        Some(Change::Steps(v1::MemberSteps { add, remove_ids })) => {
            let ids = remove_ids.into_iter().map(|id| parse_server_id("remove_ids", id));
            let steps = new_members("add", add).and_then(|add| {
                Ok(MembersChange::Incremental { add, remove: ids.collect::<Result<BTreeSet<_>, _>>()? })
            });
            steps.map_err(|refusal| refusal.within("steps"))?
        }
    };
    Ok(ParsedRequest::new(Reconfigure { change, if_version: version.map(Zxid) }, None))
}

pub(crate) fn transfer_leadership(request: v1::TransferLeadershipRequest) -> Result<ParsedRequest, Refusal> {
    let target = request.server_id.map(|id| parse_server_id("server_id", id)).transpose()?;
    Ok(ParsedRequest::new(LeaderOp::TransferLeadership { target }, None))
}

pub(crate) fn members(v1::MembersRequest {}: v1::MembersRequest) -> Result<ParsedRequest, Refusal> {
    Ok(ParsedRequest::new(LeaderOp::Members, None))
}

fn new_members(field: &'static str, specs: Vec<v1::MemberSpec>) -> Result<BTreeMap<ServerId, NewMember>, Refusal> {
    let mut servers = BTreeMap::new();
    for (index, spec) in specs.into_iter().enumerate() {
        let locate = |refusal: Refusal| refusal.within(format_args!("{field}[{index}]"));
        let (id, member) = new_member(spec).map_err(locate)?;
        if servers.insert(id, member).is_some() {
            return Err(locate(Refusal::bad("server_id", format!("server {id} is listed twice"))));
        }
    }
    Ok(servers)
}

fn new_member(spec: v1::MemberSpec) -> Result<(ServerId, NewMember), Refusal> {
    let v1::MemberSpec { server_id, membership, address } = spec;
    let role = match v1::Membership::try_from(membership) {
        Ok(v1::Membership::Unspecified | v1::Membership::Participant) => MemberRole::Participant,
        Ok(v1::Membership::Observer) => MemberRole::Observer,
        Err(_) => return Err(Refusal::bad("membership", format!("{membership} is unknown to this server"))),
    };
    let address = address.map(encode_address).transpose()?;
    Ok((parse_server_id("server_id", server_id)?, NewMember { role, address }))
}

pub(crate) fn parse_server_id(field: &'static str, id: u32) -> Result<ServerId, Refusal> {
    let valid = u8::try_from(id).ok().map(ServerId).filter(|id| (ServerId::MIN..=ServerId::MAX).contains(id));
    valid.ok_or_else(|| Refusal::bad(field, format!("{id} is not a server id (1 to 255)")))
}

/// Encodes the `address` of a member for the replicated configuration.
fn encode_address(address: v1::MemberAddress) -> Result<Bytes, Refusal> {
    let v1::MemberAddress { peer, grpc, http, zookeeper } = address;
    if peer.is_empty() {
        return Err(Refusal::bad("address.peer", "missing; the other servers connect to it"));
    }
    for (field, text) in
        [("address.peer", &peer), ("address.grpc", &grpc), ("address.http", &http), ("address.zookeeper", &zookeeper)]
    {
        if !text.is_empty() && !matches!(port_of(text), Some(1..)) {
            return Err(Refusal::bad(field, format!("{text:?} is not `host:port`")));
        }
    }
    let address = peer::v1::MemberAddress { peer, grpc, http, zookeeper, ..peer::v1::MemberAddress::default() };
    let bytes = address.encode_to_vec();
    if bytes.len() > ADDRESS_BYTES_MAX {
        return Err(Refusal::bad(
            "address",
            format!("the addresses have {} bytes, more than the maximum of {ADDRESS_BYTES_MAX}", bytes.len()),
        ));
    }
    Ok(bytes.into())
}

pub(crate) fn members_response(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::MembersResponse> {
    let Reply::Ensemble(ensemble) = reply else { return None };
    let Ensemble { reported_by, leader, epoch: _, version, pending, quorum, members, low_disks } = *ensemble;
    Some(v1::MembersResponse {
        header,
        told_by_id: reported_by.0.into(),
        leader_id: leader.0.into(),
        version: version.0,
        pending_version: pending.map(|version| version.0),
        quorum: quorum.into(),
        members: members.into_iter().map(|status| member(status, &low_disks)).collect(),
    })
}

pub(crate) fn reconfigure_response(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::ReconfigureResponse> {
    let Reply::Reconfigured(members) = reply else { return None };
    let spec = |(id, Member { role, address }): (ServerId, Member)| v1::MemberSpec {
        server_id: id.0.into(),
        membership: membership(Some(role)).into(),
        address: decode_address(address),
    };
    let version = members.version.0;
    Some(v1::ReconfigureResponse { header, version, members: members.servers.into_iter().map(spec).collect() })
}

pub(crate) fn transfer_response(
    reply: Reply,
    _: &ReplyContext,
    header: Header,
) -> Option<v1::TransferLeadershipResponse> {
    let Reply::LeadershipTransferred { leader } = reply else { return None };
    Some(v1::TransferLeadershipResponse { header, leader_id: leader.0.into() })
}

fn member(status: MemberStatus, low_disks: &[ServerId]) -> v1::Member {
    let role = match status.state {
        MemberState::Unknown | MemberState::Unreachable => v1::Role::Unspecified,
        MemberState::Looking => wire_role(Role::Looking),
        MemberState::Following => wire_role(Role::Following),
        MemberState::Leading => wire_role(Role::Leading),
        MemberState::Observing => wire_role(Role::Observing),
    };
    v1::Member {
        server_id: status.server.0.into(),
        role: role.into(),
        zxid: status.zxid.map(|zxid| zxid.0),
        membership: membership(status.role).into(),
        address: decode_address(status.address),
        unreachable: status.state == MemberState::Unreachable,
        amnesiac: status.is_amnesiac,
        synchronizing: status.is_synchronizing,
        behind: status.behind,
        lag_ms: status.lag_ms,
        latency_ms: status.latency_ms,
        disk_low: low_disks.contains(&status.server),
    }
}

fn membership(role: Option<MemberRole>) -> v1::Membership {
    match role {
        None => v1::Membership::Unspecified,
        Some(MemberRole::Participant) => v1::Membership::Participant,
        Some(MemberRole::Observer) => v1::Membership::Observer,
    }
}

/// Returns `None` if there are no addresses, or if a later version has encoded them in another format.
fn decode_address(address: Bytes) -> Option<v1::MemberAddress> {
    peer::v1::MemberAddress::decode(address).ok().as_ref().and_then(public_address)
}

/// Returns the addresses that clients may see, or `None` if there are none.
pub(crate) fn public_address(address: &peer::v1::MemberAddress) -> Option<v1::MemberAddress> {
    let peer::v1::MemberAddress { peer, grpc, http, zookeeper, .. } = address.clone();
    (!peer.is_empty()).then_some(v1::MemberAddress { peer, grpc, http, zookeeper })
}
