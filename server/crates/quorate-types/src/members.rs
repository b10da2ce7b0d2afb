//! `Members`: one configuration of the ensemble, in the form in which it is logged.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use bytes::Bytes;

use crate::codec::{self, DecodeError, Reader};
use crate::limits::ADDRESS_BYTES_MAX;
use crate::{ServerId, Zxid};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Zxid of the record that introduced the configuration; [`Zxid::ZERO`] for the founding configuration.
    pub version: Zxid,
    pub servers: BTreeMap<ServerId, Member>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub role: MemberRole,
    /// Encoded by the runtime, and opaque to this crate.
    pub address: Bytes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum MemberRole {
    Participant = 1,
    Observer = 2,
}

/// A requested change of the configuration, as in ZooKeeper's `reconfig`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembersChange {
    /// Replaces all members (ZooKeeper's non-incremental mode).
    Replace(BTreeMap<ServerId, NewMember>),
    Incremental {
        /// New members, and members whose role or address changes.
        add: BTreeMap<ServerId, NewMember>,
        /// Servers that are no members are ignored.
        remove: BTreeSet<ServerId>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewMember {
    pub role: MemberRole,
    /// Encoded by the runtime, and opaque to this crate. `None` keeps the present address of a member.
    pub address: Option<Bytes>,
}

impl Members {
    /// The configuration of a new ensemble: these voters, without addresses.
    pub fn founding(voters: impl IntoIterator<Item = ServerId>) -> Members {
        let member = || Member { role: MemberRole::Participant, address: Bytes::new() };
        Members { version: Zxid::ZERO, servers: voters.into_iter().map(|server| (server, member())).collect() }
    }

    /// The servers with a vote, in the order of their ids.
    pub fn voters(&self) -> impl Iterator<Item = ServerId> + '_ {
        self.servers.iter().filter(|(_, member)| member.role == MemberRole::Participant).map(|(server, _)| *server)
    }

    #[must_use]
    pub fn is_voter(&self, server: ServerId) -> bool {
        self.servers.get(&server).is_some_and(|member| member.role == MemberRole::Participant)
    }

    /// Appends the binary format: `version u64 | count u8 | (server u8 | role u8 | length u32 | address) ...`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.version.0.to_le_bytes());
        let count = u8::try_from(self.servers.len()).expect("at most 255 servers have valid ids");
        out.push(count);
        for (server, member) in &self.servers {
            assert!(member.address.len() <= ADDRESS_BYTES_MAX, "address has {} bytes", member.address.len());
            out.extend_from_slice(&[server.0, member.role as u8]);
            out.extend_from_slice(&(member.address.len() as u32).to_le_bytes());
            out.extend_from_slice(&member.address);
        }
    }

    /// Decodes the payload of a [`crate::FrameKind::Reconfig`] record: the new configuration, and the bytes by which
    /// the leader's replica identifies the client that waits for the reply.
    pub fn decode_reconfig(payload: Bytes) -> Result<(Members, Bytes), DecodeError> {
        let mut reader = Reader::new(payload);
        let members = Members::decode(&mut reader)?;
        let context = reader.raw(reader.remaining())?;
        Ok((members, context))
    }

    pub fn decode(reader: &mut Reader) -> Result<Members, DecodeError> {
        let version = reader.zxid()?;
        let mut servers = BTreeMap::new();
        for _ in 0..reader.u8()? {
            let server = codec::members::decode_server_id(reader.u8()?)?;
            let role = codec::members::decode_role(reader.u8()?)?;
            let address = codec::members::read_address(reader)?;
            if servers.insert(server, Member { role, address }).is_some() {
                return Err(DecodeError::Invalid("member list: duplicate server id"));
            }
        }
        Ok(Members { version, servers })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn members_roundtrip_and_invalid_bytes_are_rejected() {
        let mut members = Members::founding([ServerId(1), ServerId(7)]);
        members.version = Zxid(77);
        let observer = Member { role: MemberRole::Observer, address: Bytes::from_static(b"host:1") };
        members.servers.insert(ServerId(9), observer);
        let mut bytes = vec![];
        members.encode(&mut bytes);
        let mut reader = Reader::new(Bytes::from(bytes.clone()));
        assert_eq!(Members::decode(&mut reader), Ok(members.clone()));
        assert_eq!(reader.finish(), Ok(()));
        assert_eq!(members.voters().collect::<Vec<_>>(), [ServerId(1), ServerId(7)]);
        for cut in 0..bytes.len() {
            let mut reader = Reader::new(Bytes::copy_from_slice(&bytes[..cut]));
            assert_eq!(Members::decode(&mut reader), Err(DecodeError::Short), "{cut}");
        }
        let role_of_first_member = 8 + 1 + 1;
        bytes[role_of_first_member] = 3;
        assert!(Members::decode(&mut Reader::new(Bytes::from(bytes))).is_err());
    }
}
