//! The binary format of membership changes and of the ensemble's status.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use bytes::{BufMut, Bytes};

use crate::codec::{self, DecodeError, Reader, put_option_u64};
use crate::limits::ADDRESS_BYTES_MAX;
use crate::{Ensemble, Epoch, MemberRole, MemberState, MemberStatus, MembersChange, NewMember, ServerId, Zxid};

/// Length of a server id and a [`NewMember`] without an address.
const NEW_MEMBER_BYTES_MIN: usize = 3;

/// Length of a [`MemberStatus`] with an empty address and without optional numbers.
const MEMBER_STATUS_BYTES_MIN: usize = 13;

pub(crate) fn decode_server_id(id: u8) -> Result<ServerId, DecodeError> {
    match (ServerId::MIN..=ServerId::MAX).contains(&ServerId(id)) {
        true => Ok(ServerId(id)),
        false => Err(DecodeError::Invalid("server id")),
    }
}

pub(crate) fn decode_role(number: u8) -> Result<MemberRole, DecodeError> {
    match number {
        1 => Ok(MemberRole::Participant),
        2 => Ok(MemberRole::Observer),
        _ => Err(DecodeError::Invalid("role of a member")),
    }
}

pub(crate) fn read_address(reader: &mut Reader) -> Result<Bytes, DecodeError> {
    match reader.u32()? as usize {
        length if length <= ADDRESS_BYTES_MAX => reader.raw(length),
        _ => Err(DecodeError::Invalid("length of an address")),
    }
}

const REPLACE: u8 = 1;
const INCREMENTAL: u8 = 2;

pub(super) fn put_change(out: &mut Vec<u8>, change: &MembersChange) {
    match change {
        MembersChange::Replace(servers) => {
            out.put_u8(REPLACE);
            put_new_members(out, servers);
        }
        MembersChange::Incremental { add, remove } => {
            out.put_u8(INCREMENTAL);
            put_new_members(out, add);
            out.put_u32_le(remove.len() as u32);
            for server in remove {
                out.put_u8(server.0);
            }
        }
    }
}

pub(super) fn read_change(reader: &mut Reader) -> Result<MembersChange, DecodeError> {
    Ok(match reader.u8()? {
        REPLACE => MembersChange::Replace(read_new_members(reader)?),
        INCREMENTAL => {
            let add = read_new_members(reader)?;
            let mut remove = BTreeSet::new();
            for _ in 0..reader.count(1)? {
                if !remove.insert(decode_server_id(reader.u8()?)?) {
                    return Err(DecodeError::Invalid("member list: duplicate server id"));
                }
            }
            MembersChange::Incremental { add, remove }
        }
        _ => return Err(DecodeError::Invalid("change of the members")),
    })
}

fn put_new_members(out: &mut Vec<u8>, servers: &BTreeMap<ServerId, NewMember>) {
    out.put_u32_le(servers.len() as u32);
    for (server, NewMember { role, address }) in servers {
        out.put_u8(server.0);
        out.put_u8(*role as u8);
        match address {
            None => out.put_u8(0),
            Some(address) => {
                out.put_u8(1);
                codec::put_buffer(out, address);
            }
        }
    }
}

fn read_new_members(reader: &mut Reader) -> Result<BTreeMap<ServerId, NewMember>, DecodeError> {
    let mut servers = BTreeMap::new();
    for _ in 0..reader.count(NEW_MEMBER_BYTES_MIN)? {
        let id = decode_server_id(reader.u8()?)?;
        let role = decode_role(reader.u8()?)?;
        let address = if reader.bool()? { Some(read_address(reader)?) } else { None };
        if servers.insert(id, NewMember { role, address }).is_some() {
            return Err(DecodeError::Invalid("member list: duplicate server id"));
        }
    }
    Ok(servers)
}

/// A bit beside the state of a member.
const LOW_DISK: u8 = 0x80;

pub(super) fn put_ensemble(out: &mut Vec<u8>, ensemble: &Ensemble) {
    out.put_u8(ensemble.reported_by.0);
    out.put_u8(ensemble.leader.0);
    out.put_u32_le(ensemble.epoch.0);
    out.put_u64_le(ensemble.version.0);
    put_option_u64(out, ensemble.pending.map(|version| version.0));
    out.put_u8(ensemble.quorum);
    out.put_u32_le(ensemble.members.len() as u32);
    for member in &ensemble.members {
        out.put_u8(member.server.0);
        out.put_u8(member.role.map_or(0, |role| role as u8));
        codec::put_buffer(out, &member.address);
        out.put_u8(member.state as u8 | if ensemble.low_disks.contains(&member.server) { LOW_DISK } else { 0 });
        out.put_u8(u8::from(member.is_amnesiac));
        out.put_u8(u8::from(member.is_synchronizing));
        put_option_u64(out, member.zxid.map(|zxid| zxid.0));
        put_option_u64(out, member.behind);
        put_option_u64(out, member.lag_ms);
        put_option_u64(out, member.latency_ms);
    }
}

pub(super) fn read_ensemble(reader: &mut Reader) -> Result<Ensemble, DecodeError> {
    let mut ensemble = Ensemble {
        reported_by: ServerId(reader.u8()?),
        leader: ServerId(reader.u8()?),
        epoch: Epoch(reader.u32()?),
        version: reader.zxid()?,
        pending: reader.option_u64()?.map(Zxid),
        quorum: reader.u8()?,
        members: Vec::new(),
        low_disks: Vec::new(),
    };
    for _ in 0..reader.count(MEMBER_STATUS_BYTES_MIN)? {
        let server = decode_server_id(reader.u8()?)?;
        let role = reader.u8()?;
        let address = read_address(reader)?;
        let state = reader.u8()?;
        ensemble.low_disks.extend((state & LOW_DISK != 0).then_some(server));
        ensemble.members.push(MemberStatus {
            server,
            role: (role != 0).then(|| decode_role(role)).transpose()?,
            address,
            state: decode_state(state & !LOW_DISK)?,
            is_amnesiac: reader.bool()?,
            is_synchronizing: reader.bool()?,
            zxid: reader.option_u64()?.map(Zxid),
            behind: reader.option_u64()?,
            lag_ms: reader.option_u64()?,
            latency_ms: reader.option_u64()?,
        });
    }
    Ok(ensemble)
}

fn decode_state(number: u8) -> Result<MemberState, DecodeError> {
    Ok(match number {
        0 => MemberState::Unknown,
        1 => MemberState::Unreachable,
        2 => MemberState::Looking,
        3 => MemberState::Following,
        4 => MemberState::Leading,
        5 => MemberState::Observing,
        _ => return Err(DecodeError::Invalid("state of a member")),
    })
}
