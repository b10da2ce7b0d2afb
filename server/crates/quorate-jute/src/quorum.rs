//! The packets between ZooKeeper's leader and an observer (`org.apache.zookeeper.server.quorum`), which are the same
//! from 3.4 to 3.9. Packets have no length before them.
//!
//! ```text
//! observer: ObserverInfo        AckEpoch                                   Ack            Ack
//! leader:             LeaderInfo       Diff | Trunc | Snap, txns, NewLeader    txns, UpToDate    (txn | Ping)*
//! ```

use alloc::vec::Vec;

use bytes::{BufMut, BytesMut};
use quorate_types::{SessionId, Zxid};

use crate::writer::Put;
use crate::{DecodeError, OpCode, Reader};

/// The server id of an observer. ZooKeeper's own ids are much lower, and the id of a voter would count in quorums.
const OBSERVER_ID: i64 = 1 << 20;

const PROTOCOL_VERSION: i32 = 0x1_0000;

/// Begins each [`AuthPacket`].
const AUTH_MAGIC: u64 = 0xa0db_cafe_cafe_1234_u64.wrapping_neg();

// Types of packets (`Leader`).
const REQUEST: i32 = 1;
const PROPOSAL: i32 = 2;
const ACK: i32 = 3;
const PING: i32 = 5;
const INFORM: i32 = 8;
const NEW_LEADER: i32 = 10;
const UP_TO_DATE: i32 = 12;
const DIFF: i32 = 13;
const TRUNC: i32 = 14;
const SNAP: i32 = 15;
const OBSERVER_INFO: i32 = 16;
const LEADER_INFO: i32 = 17;
const ACK_EPOCH: i32 = 18;
const INFORM_AND_ACTIVATE: i32 = 19;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ToLeader {
    /// With zxid 0: one with an epoch could raise the next epoch of ZooKeeper.
    ObserverInfo,
    /// Asks for the txns after this one. Has epoch -1, which the leader does not count.
    AckEpoch(Zxid),
    Ack(Zxid),
    /// Answers [`FromLeader::Ping`], and keeps no session alive.
    Ping(Zxid),
    /// A request in a session that does not exist. The leader commits it as a failed txn of this session.
    Sentinel(SessionId),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FromLeader {
    /// With the first zxid of the leader's epoch.
    LeaderInfo(Zxid),
    /// The observer's history is a part of the leader's.
    Diff,
    /// The observer has txns that the leader has not applied.
    Trunc,
    /// A snapshot follows, and a signature: see [`crate::disk::SnapshotDecoder::of_stream`]. It contains at least the
    /// txns up to this one.
    Snap(Zxid),
    /// A txn, for [`crate::disk::LogRecord::decode`]. An observer gets only txns that are committed, or will be before
    /// [`FromLeader::UpToDate`].
    Txn {
        zxid: Zxid,
        record: Vec<u8>,
    },
    NewLeader {
        zxid: Zxid,
        /// The lines `server.N`, as in `/zookeeper/config`; empty in 3.4.
        configuration: Vec<u8>,
    },
    /// The leader has a quorum, and the observer has all txns that its snapshot may contain.
    UpToDate,
    Ping(Zxid),
    /// A packet that an observer without clients ignores, such as the commit of a txn that it has got.
    Other,
}

/// A step of SASL, before all other packets (`QuorumAuthPacket`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuthPacket<'a> {
    pub status: AuthStatus,
    pub token: Option<&'a [u8]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthStatus {
    InProgress = 0,
    Success = 1,
    Error = -1,
}

impl ToLeader {
    pub fn encode(self, out: &mut BytesMut) {
        let mut data = BytesMut::new();
        let (kind, zxid) = match self {
            ToLeader::ObserverInfo => {
                data.put_i64(OBSERVER_ID);
                data.put_i32(PROTOCOL_VERSION);
                (OBSERVER_INFO, Zxid::ZERO)
            }
            ToLeader::AckEpoch(zxid) => {
                data.put_i32(-1);
                (ACK_EPOCH, zxid)
            }
            ToLeader::Ack(zxid) => (ACK, zxid),
            ToLeader::Ping(zxid) => (PING, zxid),
            ToLeader::Sentinel(session) => {
                // The session, an xid, and the deletion of the root, which would fail in any session.
                data.put_u64(session.0);
                data.put_i32(1);
                data.put_i32(OpCode::Delete.number());
                data.put_text("/".into());
                data.put_i32(-1);
                (REQUEST, Zxid(u64::MAX))
            }
        };
        out.put_i32(kind);
        out.put_u64(zxid.0);
        out.put_buffer(Some(&data));
        // No identities.
        out.put_count(None);
    }
}

impl FromLeader {
    /// # Errors
    /// [`DecodeError::Truncated`] until the whole packet has arrived.
    pub fn decode(reader: &mut Reader<'_>) -> Result<FromLeader, DecodeError> {
        let kind = reader.i32()?;
        let zxid = Zxid(reader.u64()?);
        let data = reader.buffer()?.unwrap_or_default();
        let _identities = reader.vec(8, |reader| Ok((reader.text()?, reader.text()?)))?;
        Ok(match kind {
            LEADER_INFO => FromLeader::LeaderInfo(zxid),
            DIFF => FromLeader::Diff,
            TRUNC => FromLeader::Trunc,
            SNAP => FromLeader::Snap(zxid),
            PROPOSAL | INFORM => FromLeader::Txn { zxid, record: data.to_vec() },
            // The id of the next leader comes first.
            INFORM_AND_ACTIVATE => FromLeader::Txn { zxid, record: data.get(8..).unwrap_or_default().to_vec() },
            NEW_LEADER => FromLeader::NewLeader { zxid, configuration: data.to_vec() },
            UP_TO_DATE => FromLeader::UpToDate,
            PING => FromLeader::Ping(zxid),
            1..=19 => FromLeader::Other,
            _ => return Err(DecodeError::Operation(kind)),
        })
    }
}

impl<'a> AuthPacket<'a> {
    pub fn encode(self, out: &mut BytesMut) {
        out.put_u64(AUTH_MAGIC);
        out.put_i32(self.status as i32);
        out.put_buffer(self.token);
    }

    /// # Errors
    /// [`DecodeError::Truncated`] until the whole packet has arrived.
    pub fn decode(reader: &mut Reader<'a>) -> Result<AuthPacket<'a>, DecodeError> {
        let magic = reader.u64()?;
        let status = reader.i32()?;
        let status = match (magic, status) {
            (AUTH_MAGIC, 0) => AuthStatus::InProgress,
            (AUTH_MAGIC, 1) => AuthStatus::Success,
            (AUTH_MAGIC, _) => AuthStatus::Error,
            _ => return Err(DecodeError::Operation((magic >> 32) as i32)),
        };
        Ok(AuthPacket { status, token: reader.buffer()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(kind: i32, data: Option<&[u8]>) -> BytesMut {
        let mut out = BytesMut::new();
        out.put_i32(kind);
        out.put_u64(7);
        out.put_buffer(data);
        out.put_count(None);
        out
    }

    #[test]
    fn packets_are_decoded_once_they_are_complete() {
        let txn = FromLeader::Txn { zxid: Zxid(7), record: b"txn".to_vec() };
        for (bytes, expected) in [
            (packet(INFORM, Some(b"txn")), txn.clone()),
            (packet(INFORM_AND_ACTIVATE, Some(b"\0\0\0\0\0\0\0\x02txn")), txn),
            (packet(SNAP, None), FromLeader::Snap(Zxid(7))),
            (packet(ACK, None), FromLeader::Other),
        ] {
            assert_eq!(FromLeader::decode(&mut Reader::new(&bytes)), Ok(expected));
            for end in 0..bytes.len() {
                assert_eq!(FromLeader::decode(&mut Reader::new(&bytes[..end])), Err(DecodeError::Truncated), "{end}");
            }
        }
    }

    #[test]
    fn answers_of_other_ports_are_refused() {
        assert_eq!(FromLeader::decode(&mut Reader::new(&packet(20, None))), Err(DecodeError::Operation(20)));
        assert!(matches!(AuthPacket::decode(&mut Reader::new(&packet(PING, None))), Err(DecodeError::Operation(_))));
    }
}
