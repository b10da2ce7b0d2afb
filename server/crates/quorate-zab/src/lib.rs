//! Agreement on one history: ZooKeeper's atomic broadcast (Junqueira, Reed and Serafini, DSN 2011), with the new-leader
//! marker as a record of the log.
//!
//! [`Zab`] is a state machine without I/O and without a clock of its own. Txns are opaque payloads. The actions that it
//! requests are [`Output`]s. Each disk operation has a token, which the disk reports when the operation is durable;
//! nothing that depends on the operation is sent, counted or delivered before that.
//!
//! | word | meaning |
//! | --- | --- |
//! | learner | a server that follows a leader: a follower, an observer, or a joiner, which is no member yet |
//! | marker | the first record of an epoch, which is ZAB's NEWLEADER |
//! | link | the channel between any two servers, for notifications |
//! | connection | the channel from a learner to its leader, for all other messages |
//! | new epoch in place | a later epoch of an established leader, which begins without an election |
//! | to count | to be included in quorums |
//! | amnesiac | a server whose disk has lost data, or may have: it does not count until a leader readmits it |
//!
//! | file | holds |
//! | --- | --- |
//! | [`message`] | the messages between servers |
//! | [`input`] | the events that agreement handles |
//! | [`output`] | the actions that agreement requests |
//! | [`decision`] | the changes of roles that it reports, and all their causes |
//! | [`zab`] | the transitions between roles |
//! | `requests`, `status`, `view` | the methods of [`Zab`] that the replica calls: requests, and queries |
//! | `election/` | phase 0: which server should try to lead |
//! | `expansion` | the growth from one server to several |
//! | `incarnation` | cluster incarnations: how a server tells its own ensemble from another one with the same name |
//! | `forced_recovery` | what a recovered server and the members of its old history do when they meet |
//! | `lineage`, `provenance` | what a server stores and announces for these two purposes |
//! | `roll_call` | how a server that was frozen finds out that no member was recovered meanwhile |
//! | `join_attempts` | the back-off of a learner that cannot join its leader |
//! | `leading/` | the leader's side of phases 1 to 3, and what only a leader does |
//! | `following/` | the learner's side of phases 1 to 3 |
//! | `local` | the state that does not depend on the role |
//! | [`history`] | the log |
//! | `disk_queue` | the disk operations that are not durable yet |
//! | `fsync_latency` | how long a disk takes |
//! | `failure_detector` | how long a server waits for others |
//! | [`quorum`] | the one quorum predicate of all decisions |
//! | `peer_configs` | configurations that peers have reported |
//! | `links` | the links to other servers, and the connections with them |
//! | `support` | the features that the other servers support |
//! | [`config`] | the settings |
//!
//! The phases are those of the paper. Discovery: a quorum promises an epoch above every earlier epoch. Synchronization:
//! the leader's history and its marker reach a quorum. Broadcast: records are proposed, acknowledged and committed. A
//! single server goes through all phases, too.
//!
//! Safety rests on these rules:
//!
//! - A promise is durable before it counts. In each epoch, a server's promise counts for only one leader.
//! - No server in the leader's quorum of promises has a greater last zxid than the leader. So the leader has every
//!   committed record.
//! - A leader counts acknowledgements only of its marker and later records. With the marker, all records before it are
//!   committed.
//! - A quorum is a majority in every configuration that is active at the end of the leader's log.
//!
//! An election decides only which server tries to lead.
#![no_std]
#![cfg_attr(test, allow(clippy::unwrap_used))]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod ahead_of_disk;
pub mod config;
pub mod decision;
mod disk_queue;
mod election;
mod expansion;
mod failure_detector;
mod following;
mod forced_recovery;
mod fsync_latency;
pub mod history;
mod incarnation;
pub mod input;
mod join_attempts;
mod leading;
mod lineage;
mod links;
mod local;
pub mod message;
pub mod output;
mod peer_configs;
mod provenance;
pub mod quorum;
mod requests;
mod roll_call;
mod status;
mod support;
mod view;
pub mod zab;

pub use config::{Config, Limits, Timing};
pub use decision::{Decision, DropCause, HandoverCause, LeaveCause, StepDownCause};
pub use history::{History, SNAPSHOT_EPOCHS_MAX};
pub use input::{Input, LogRead, Origin, SnapshotBase};
pub use leading::reconfig::NotReconfigured;
pub use leading::transfer::NotTransferred;
pub use lineage::{Ancestor, Lineage};
pub use message::{ConnectionId, Digest, Message, Notification, Plan, Refusal, Vote, VotingStatus};
pub use output::{Halt, Output, PeerOutput, Promise};
pub use provenance::Provenance;
pub use quorate_types::{Member, MemberRole, Members};
pub use quorum::Configs;
pub use requests::NotProposed;
pub use roll_call::RollCall;
pub use support::RememberedFeatures;
pub use zab::{DurableState, Phase, Zab};
