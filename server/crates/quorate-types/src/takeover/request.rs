//! `TakeoverRequest`: what operators ask of the leader about a takeover, and what servers report to it.

use alloc::string::String;
use alloc::vec::Vec;

use super::Takeover;
use crate::{Epoch, ServerId, SessionId, Zxid};

/// Operators get a [`TakeoverStatus`], once the request has had its effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TakeoverRequest {
    Status,
    /// Makes this ensemble decide.
    Switch(Switch),
    /// Stops all writes, so that ZooKeeper can be started with an export of the state.
    Back,
    /// Gives up the way back.
    End {
        /// Accepts a ZooKeeper that may still run, or has late writes.
        is_forced: bool,
    },
    /// From the leader's connection with ZooKeeper.
    Source(Source),
    /// From the leader's connection with ZooKeeper: the sentinel has returned, and the state contains it.
    Sentinel {
        /// The beginning of the [`super::Phase::Closing`] in which the sentinel was sent, after all relays were closed.
        closing: Zxid,
    },
    /// From each server with relays.
    Relays(RelayReport),
}

impl TakeoverRequest {
    /// Whether an operator asks for another phase.
    #[must_use]
    pub fn is_command(&self) -> bool {
        matches!(self, TakeoverRequest::Switch(_) | TakeoverRequest::Back | TakeoverRequest::End { .. })
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Switch {
    /// Ends by opening the relays again.
    pub rehearses: bool,
    /// Servers whose processes are stopped, so that they have no relays.
    pub stopped: Vec<ServerId>,
    /// Accepts different digests and rules, clients that bypass the relays or may, and relays that do not reach ZooKeeper.
    pub is_forced: bool,
    /// Sends no sentinel, because ZooKeeper is lost. So are its txns that were not followed yet.
    pub is_without_zookeeper: bool,
    /// Time after which the relays open again if the switch is not decided; 0 for the default.
    pub abort_after_ms: u32,
}

/// The leader's connection with ZooKeeper.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Source {
    pub state: SourceState,
    /// The address of ZooKeeper's leader; empty without a connection.
    pub address: String,
    /// The epoch of that leader.
    pub epoch: Epoch,
    /// Age of the oldest txn that was received and is not applied yet.
    pub lag_ms: u64,
    /// Why the last connection has ended or could not be made, and what to do; empty while all is well.
    pub problem: String,
    /// Writes that ZooKeeper has committed since this ensemble decides.
    pub late_writes: u64,
    /// Whether ZooKeeper's configuration has addresses for clients, which Curator prefers to its connect string.
    pub announces_addresses: bool,
}

impl Source {
    #[must_use]
    pub fn absent(problem: String) -> Source {
        Source { state: SourceState::Absent, problem, ..Source::default() }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub enum SourceState {
    /// ZooKeeper may run nevertheless.
    #[default]
    Disconnected = 0,
    /// Receives or stores ZooKeeper's state.
    Loading = 1,
    /// Receives each txn when ZooKeeper commits it.
    Live = 2,
    /// All of ZooKeeper's servers were tried, and none leads with the followed data.
    Absent = 3,
}

/// The open relays of one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Relays {
    pub server: ServerId,
    pub connections: u32,
    /// Those of the connections that have TLS, and whose sessions are therefore unknown.
    pub encrypted: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelayReport {
    pub relays: Relays,
    /// The sessions that were relayed since the last report.
    pub sessions: Vec<SessionId>,
    pub findings: Findings,
}

/// What a server has found out at ZooKeeper's client port. Each text says what to do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// Why the relays do not reach ZooKeeper.
    pub problem: Option<String>,
    /// In what the server would treat clients differently.
    pub differences: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TakeoverStatus {
    pub takeover: Takeover,
    pub source: Source,
    pub znodes: u64,
    pub sessions: u64,
    /// Number of sessions whose clients use ZooKeeper without a relay.
    pub bypassing: u64,
    /// The recent reports without a problem, by server.
    pub relays: Vec<Relays>,
    /// Why a switch would be refused now, each with what to do.
    pub obstacles: Vec<String>,
    /// After a switch: the time from its beginning until clients were served or relayed again.
    pub paused_ms: u64,
}
