//! The servers of an ensemble.

use std::time::Duration;

use quorate_client::{Member, MemberAddress, MemberSpec, Members, Membership};
use serde::Serialize;
use utoipa::ToSchema;

use crate::Hex;

/// The ensemble's servers.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Members)]
pub struct MembersDocument<'a> {
    /// Version of the configuration: the zxid of the reconfiguration that created it, `0x0` for the initial one. The
    /// ETag has the same version, for `If-Match`.
    #[schema(value_type = String, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    pub version: Hex,
    /// Version of the configuration that is being introduced; null if there is none.
    #[schema(value_type = Option<String>, required, example = json!(null), pattern = "^0x[0-9a-f]{1,16}$")]
    pub pending_version: Option<Hex>,
    /// Number of voters in a quorum.
    #[schema(example = 2)]
    pub quorum: u32,
    /// The leader; null if none is known.
    #[schema(required, example = 1)]
    pub leader_id: Option<u32>,
    /// The server that provided this list: the leader, if it answered.
    #[schema(example = 1)]
    pub told_by_id: u32,
    /// The members of the ensemble, and other servers that follow the leader, which can be added as members.
    pub members: Vec<MemberDocument<'a>>,
}

/// A server, and another one that it cannot reach.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = CutLink)]
pub struct CutLinkDocument {
    /// The server that tries to connect.
    #[schema(example = 1, minimum = 1, maximum = 255)]
    pub from_id: u32,
    /// The server that it cannot reach.
    #[schema(example = 2, minimum = 1, maximum = 255)]
    pub to_id: u32,
}

impl From<&(u32, u32)> for CutLinkDocument {
    fn from(&(from_id, to_id): &(u32, u32)) -> CutLinkDocument {
        CutLinkDocument { from_id, to_id }
    }
}

/// One server of the ensemble. Fields that the reporting server (`told_by_id`) does not know are null.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Member)]
pub struct MemberDocument<'a> {
    /// The server's id.
    #[schema(example = 1, minimum = 1, maximum = 255)]
    pub server_id: u32,
    /// The server's current role: `leading`, `following`, `observing`, `looking`, `unreachable` or `unknown`.
    #[schema(example = "leading")]
    pub role: &'static str,
    /// The server's membership in the configuration: `participant` or `observer`; null if it is not a member.
    #[schema(required, example = "participant")]
    pub membership: Option<&'static str>,
    /// The epoch of `zxid`. Only the command line has this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(ignore)]
    pub epoch: Option<Option<u64>>,
    /// The last txn known to be durable on the server.
    #[schema(value_type = Option<String>, required, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    pub zxid: Option<Hex>,
    /// Number of committed txns that the server lacks.
    #[schema(required, example = 0)]
    pub behind: Option<u64>,
    /// Time since the oldest txn that the server lacks was committed, to within 100 ms.
    #[schema(required, example = 0)]
    pub lag_ms: Option<u64>,
    /// Round-trip time of the leader's last ping.
    #[schema(required, example = 1)]
    pub latency_ms: Option<u64>,
    /// The server is receiving the leader's state.
    pub synchronizing: bool,
    /// The server may have lost txns that it acknowledged. Its vote does not count before it has caught up with a
    /// leader.
    pub amnesiac: bool,
    /// The server's addresses; null if the configuration has none.
    #[schema(required)]
    pub addresses: Option<AddressesDocument<'a>>,
}

/// The addresses of a server, each `host:port`.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Addresses)]
pub struct AddressesDocument<'a> {
    /// For the other servers.
    #[schema(example = "s1.example:7182")]
    pub peer: &'a str,
    /// For gRPC clients.
    #[schema(required, example = "s1.example:7181")]
    pub grpc: Option<&'a str>,
    /// For HTTP clients.
    #[schema(required, example = "s1.example:7180")]
    pub http: Option<&'a str>,
    /// For ZooKeeper clients.
    #[schema(required, example = "s1.example:2181")]
    pub zookeeper: Option<&'a str>,
}

/// The configuration in force.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ClusterConfiguration)]
pub struct ConfigurationDocument<'a> {
    /// Version of the configuration: the zxid of the reconfiguration that created it, `0x0` for the initial one.
    #[schema(value_type = String, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    pub version: Hex,
    /// All members.
    pub members: Vec<ConfiguredMemberDocument<'a>>,
}

/// One member of a configuration.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ConfiguredMember)]
pub struct ConfiguredMemberDocument<'a> {
    /// The server's id.
    #[schema(example = 1, minimum = 1, maximum = 255)]
    pub server_id: u32,
    /// Whether the server votes: `participant` or `observer`.
    #[schema(example = "participant")]
    pub membership: &'static str,
    /// The server's addresses; null if the configuration has none.
    #[schema(required)]
    pub addresses: Option<AddressesDocument<'a>>,
}

/// The leader.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Leader)]
pub struct LeaderDocument {
    /// The new leader's id.
    #[schema(example = 2)]
    pub leader_id: u32,
}

impl<'a> From<&'a Members> for MembersDocument<'a> {
    fn from(members: &'a Members) -> MembersDocument<'a> {
        MembersDocument {
            version: Hex(members.version),
            pending_version: members.pending_version.map(Hex),
            quorum: members.quorum,
            leader_id: (members.leader_id != 0).then_some(members.leader_id),
            told_by_id: members.told_by_id,
            members: members.members.iter().map(MemberDocument::from).collect(),
        }
    }
}

impl<'a> From<&'a Member> for MemberDocument<'a> {
    fn from(member: &'a Member) -> MemberDocument<'a> {
        MemberDocument {
            server_id: member.server_id,
            role: member.state.as_str(),
            membership: member.membership.map(Membership::as_str),
            epoch: None,
            zxid: member.zxid.map(Hex),
            behind: member.behind,
            lag_ms: member.lag.map(milliseconds),
            latency_ms: member.latency.map(milliseconds),
            synchronizing: member.synchronizing,
            amnesiac: member.amnesiac,
            addresses: member.address.as_ref().map(AddressesDocument::from),
        }
    }
}

impl<'a> From<&'a MemberAddress> for AddressesDocument<'a> {
    fn from(address: &'a MemberAddress) -> AddressesDocument<'a> {
        AddressesDocument {
            peer: &address.peer,
            grpc: address.grpc.as_deref(),
            http: address.http.as_deref(),
            zookeeper: address.zookeeper.as_deref(),
        }
    }
}

impl<'a> ConfigurationDocument<'a> {
    pub fn new(version: u64, members: &'a [MemberSpec]) -> ConfigurationDocument<'a> {
        let members = members.iter().map(ConfiguredMemberDocument::from).collect();
        ConfigurationDocument { version: Hex(version), members }
    }
}

impl<'a> From<&'a MemberSpec> for ConfiguredMemberDocument<'a> {
    fn from(spec: &'a MemberSpec) -> ConfiguredMemberDocument<'a> {
        ConfiguredMemberDocument {
            server_id: spec.server_id,
            membership: spec.membership.as_str(),
            addresses: spec.address.as_ref().map(AddressesDocument::from),
        }
    }
}

fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
