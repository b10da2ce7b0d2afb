//! The transport between the servers of an ensemble: connections, encoding and authentication. `quorate_zab::message`
//! documents the messages.
//!
//! Each server has a *link* to each other server, for the notifications of elections. A *session* connects a learner
//! with its leader; it has nothing to do with the sessions of clients. A *snapshot* transfer belongs to a session. A
//! *query* fetches figures for an operator.
//!
//! | module | holds |
//! | --- | --- |
//! | [`transport`], [`sink`] | the interface to the driver: executes outputs of agreement, and reports inputs for it |
//! | [`limits`], [`config`], `route` | limits, and how timeouts follow what was measured |
//! | [`hello`], [`tls`] | identity of servers, and its verification |
//! | `dial`, `accept`, `address_book`, `names` | outgoing and incoming connections |
//! | `call` | one call on its own HTTP/2 connection |
//! | `socket`, `keepalive` | signs of life: arriving bytes, and the pings of links |
//! | `codec` | encoding of messages |
//! | `session`, `link`, [`snapshot`], `query` | the four kinds of calls |
//! | `outbound` | queue from the driver to the task of a call |
//! | `outsiders` | callers that are no members, and may belong to a second ensemble |
//! | `own_address` | addresses at which this server listens for other servers |
//! | `snapshot_receiver` | writes a received snapshot to the disk; the simulator runs it, too |
//! | `configured_member`, [`server_lines`], `zookeeper_id` | the addresses and ids of members, as users and ZooKeeper write them |
//! | [`relocation`] | moves the APIs when the addresses of this member change |
//! | `shared` | state that the tasks share |
//!
//! Invariants:
//! - Every call starts with a hello. Of a refused one, the driver learns at most the id of an unknown caller.
//! - The messages of a session are reported in order, and then, once, the end of the session.
//! - After the driver has closed a session, nothing of the session is reported, not even its end.
//! - Only the task of a call waits for the server at the other end. The driver never waits.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod accept;
mod address_book;
mod call;
mod codec;
mod comparison;
pub mod config;
mod configured_member;
mod dial;
pub mod hello;
mod keepalive;
pub mod limits;
mod link;
mod names;
mod outbound;
mod outsiders;
mod own_address;
mod query;
pub mod relocation;
mod route;
pub mod server_lines;
mod session;
mod shared;
pub mod sink;
pub mod snapshot;
mod snapshot_receiver;
mod socket;
pub mod tls;
pub mod transport;
mod zookeeper_id;

pub use address_book::member_address;
pub use codec::{DecodeError, message_from_leader, round_trip};
pub use config::{Config, LastFeatures, LastMembers, Timing};
pub use configured_member::ConfiguredMember;
pub use hello::{HelloRefusal, Identity, PROTOCOL_VERSION};
pub use names::{LastAddresses, LookUp};
pub use outsiders::OwnData;
pub use query::{Answerer, Queries, Unanswered};
pub use sink::Sink;
pub use snapshot::{ReceivePermit, Received};
pub use snapshot_receiver::{ReceivedSnapshot, SnapshotReceiver};
pub use tls::{NameCheck, PeerTlsFiles};
pub use transport::Peers;
pub use zookeeper_id::ZooKeeperId;

#[cfg(test)]
mod tests;
