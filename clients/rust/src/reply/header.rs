//! `Header`: describes the server that sent a reply.

use quorate_proto::v1;

use crate::ZxidBound;

/// Header of every reply: the server that sent the reply, and the state of that server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Header {
    /// Id of the ensemble. The id never changes while the ensemble's data exists.
    pub cluster_id: u64,
    /// Id of the server, 1 to 255.
    pub server_id: u32,
    /// Role of the server.
    pub role: Role,
    /// Latest epoch in the server's log. Normally this is the epoch of the server's leader.
    pub epoch: u32,
    /// Last txn that the server had applied.
    pub zxid: u64,
}

impl Header {
    /// Returns this state as a lower bound for a later read on any server.
    #[must_use]
    pub fn bound(&self) -> ZxidBound {
        ZxidBound { cluster_id: self.cluster_id, zxid: self.zxid }
    }
}

impl From<&v1::ReplyHeader> for Header {
    fn from(header: &v1::ReplyHeader) -> Header {
        Header {
            cluster_id: header.cluster_id,
            server_id: header.server_id,
            role: header.role().into(),
            epoch: header.epoch,
            zxid: header.zxid,
        }
    }
}

/// The history in which zxids are valid. A zxid stands for different changes in two ensembles, and also in one ensemble
/// before and after a restore of a backup: these are different timelines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeline {
    /// Random; never 0.
    pub id: u64,
    /// Zxids up to this one are valid in this timeline even if they came without a timeline id.
    pub unnamed_zxid: u64,
}

impl Timeline {
    /// Returns the timeline of a reply; `None` while the ensemble has not named it yet.
    pub(crate) fn of(header: &v1::ReplyHeader) -> Option<Timeline> {
        (header.timeline_id != 0).then_some(Timeline { id: header.timeline_id, unnamed_zxid: header.unnamed_zxid })
    }
}

/// Role of a server in its ensemble.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// Not sent by the server.
    #[default]
    Unknown,
    /// Looks for a leader. Writes wait, and fail if there is no leader in time.
    Looking,
    /// Follows a leader and votes.
    Following,
    /// Leads the ensemble.
    Leading,
    /// Follows a leader without a vote.
    Observing,
}

impl Role {
    /// The name in lower case, as in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Role::Unknown => "unknown",
            Role::Looking => "looking",
            Role::Following => "following",
            Role::Leading => "leading",
            Role::Observing => "observing",
        }
    }
}

impl From<v1::Role> for Role {
    fn from(role: v1::Role) -> Role {
        match role {
            v1::Role::Unspecified => Role::Unknown,
            v1::Role::Looking => Role::Looking,
            v1::Role::Following => Role::Following,
            v1::Role::Leading => Role::Leading,
            v1::Role::Observing => Role::Observing,
        }
    }
}
