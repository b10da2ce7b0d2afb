//! `Takeover`: how far an ensemble has taken the place of a ZooKeeper ensemble, as part of the replicated state.
//!
//! ```text
//!          ┌──────────────── ZooKeeper runs again ──────────────────┐
//!          ▼                                                        │
//!      Following ──▶ Closing ──▶ Leading ◀───────────────────▶ Returning
//!          ▲            │           │
//!          └── abort ───┘           └──▶ Ended
//! ```
//!
//! Invariant: at most one of the two systems acknowledges writes. A server relays clients to ZooKeeper only while it is
//! in [`Takeover::relaying`], and [`Phase::Leading`] begins only once that set is empty.

mod followed;
mod request;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;

pub use self::followed::{FollowedChange, FollowedOp, FollowedTxn};
pub use self::request::{Findings, RelayReport, Relays, Source, SourceState, Switch, TakeoverRequest, TakeoverStatus};
use crate::{ServerId, Zxid};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Phase {
    /// ZooKeeper decides. The state is a copy of ZooKeeper's, and ZooKeeper's clients are relayed to it.
    Following = 1,
    /// The relays close, and new clients wait.
    Closing = 2,
    /// This ensemble decides. Sessions of ZooKeeper's clients still get ZooKeeper's passwords, so that it can return.
    Leading = 3,
    /// The state stays as it is until ZooKeeper runs with an export of it. Clients wait.
    Returning = 4,
    /// This ensemble decides, for good.
    Ended = 5,
}

impl Phase {
    pub const ALL: [Phase; 5] = [Phase::Following, Phase::Closing, Phase::Leading, Phase::Returning, Phase::Ended];

    /// Whether this ensemble accepts writes and keeps sessions alive.
    #[must_use]
    pub const fn decides(self) -> bool {
        matches!(self, Phase::Leading | Phase::Ended)
    }

    /// Whether ZooKeeper's txns change the state.
    #[must_use]
    pub const fn follows(self) -> bool {
        matches!(self, Phase::Following | Phase::Closing)
    }

    /// Whether this phase may come next after `before`; `None` is a state without a takeover.
    #[must_use]
    pub const fn may_follow(self, before: Option<Phase>) -> bool {
        matches!(
            (before, self),
            (None | Some(Phase::Closing | Phase::Returning), Phase::Following)
                | (Some(Phase::Following), Phase::Closing)
                | (Some(Phase::Closing | Phase::Returning), Phase::Leading)
                | (Some(Phase::Leading), Phase::Returning | Phase::Ended)
        )
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Phase::Following => "following",
            Phase::Closing => "closing",
            Phase::Leading => "leading",
            Phase::Returning => "returning",
            Phase::Ended => "ended",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Takeover {
    pub phase: Phase,
    /// The txn that began the phase.
    pub since: Zxid,
    /// The last txn of ZooKeeper that the state contains. `None` until ZooKeeper's state is loaded, and if it has to be
    /// loaded again.
    pub followed: Option<Zxid>,
    /// `None` until a txn of ZooKeeper had a digest. They have one since ZooKeeper 3.6.
    pub compared: Option<Comparison>,
    /// The servers that may have open relays.
    pub relaying: BTreeSet<ServerId>,
}

/// The last comparison of the state with ZooKeeper's digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// ZooKeeper's txn after which the states were compared.
    pub zxid: Zxid,
    pub is_equal: bool,
    /// The digests are equal only with [`crate::zookeeper::ascii_path`]. Such a comparison is stored as a difference.
    pub needs_ascii: bool,
}

/// A txn of a takeover.
#[derive(Clone, Debug, PartialEq)]
pub enum TakeoverStep {
    Begin(Phase),
    /// Permits a server to relay.
    OpenRelays(ServerId),
    /// Confirms that a server has no relays.
    CloseRelays {
        server: ServerId,
        /// The beginning of the [`Phase::Closing`] that this answers. A late confirmation does not count for a later
        /// one.
        closing: Zxid,
    },
    Follow(Box<FollowedTxn>),
}

impl Takeover {
    /// The state when following begins at `zxid`.
    #[must_use]
    pub fn new(zxid: Zxid) -> Takeover {
        Takeover { phase: Phase::Following, since: zxid, followed: None, compared: None, relaying: BTreeSet::new() }
    }

    /// Whether a server with this state may relay. After its start, a server has to catch up with a leader first: the
    /// state on its disk may be from before its own confirmation.
    #[must_use]
    pub fn permits_relays(&self, server: ServerId) -> bool {
        self.phase == Phase::Following && self.relaying.contains(&server)
    }

    /// The step that a server without open relays owes. `wants_relays` if it has an address to relay clients to.
    #[must_use]
    pub fn owed_step(&self, server: ServerId, wants_relays: bool) -> Option<TakeoverStep> {
        match (self.phase, self.relaying.contains(&server)) {
            (Phase::Following, false) if wants_relays => Some(TakeoverStep::OpenRelays(server)),
            (Phase::Closing, true) => Some(TakeoverStep::CloseRelays { server, closing: self.since }),
            _ => None,
        }
    }

    /// Whether all relays are closed, so that ZooKeeper has committed every write that a client knows of.
    #[must_use]
    pub fn awaits_sentinel(&self) -> bool {
        self.phase == Phase::Closing && self.relaying.is_empty()
    }

    /// Whether the state is no copy of ZooKeeper's yet.
    #[must_use]
    pub fn is_loading(&self) -> bool {
        self.phase.follows() && self.followed.is_none()
    }

    /// Whether the last comparison has found a difference.
    #[must_use]
    pub fn differs(&self) -> bool {
        self.compared.is_some_and(|compared| !compared.is_equal)
    }
}
