//! `Features`: protocol changes since the first release.
//!
//! Servers are updated one at a time. A new message between servers, a new kind of txn or a higher limit may be used
//! only after every server that it concerns has announced support for it. Each such change has one bit here. A server
//! announces its bits in the hello of every connection to another server. The first release announces none.
//!
//! [`Features::QUOTA_ENFORCEMENT`] is no protocol change: it reports a setting of the server.

use core::ops::{BitAnd, BitOr};

/// A set of features. May contain bits that only later releases define.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Features(pub u64);

impl Features {
    pub const NONE: Features = Features(0);

    /// A leader accepts the member lists that other servers send it from their configuration files.
    pub const MEMBER_LISTS: Features = Features(1 << 0);

    /// A txn may have an earlier timestamp than the txn before it.
    pub const TIMES_STEP_BACK: Features = Features(1 << 1);

    /// A learner listens at a new address when the leader asks, before a configuration contains that address.
    pub const ADDRESS_CHECKS: Features = Features(1 << 2);

    /// In the data of `/zookeeper/config`, `version=` is the mzxid of this znode, and the server that is `server.0` in
    /// `zoo.cfg` is also `server.0`, although its id in Quorate is 254.
    pub const CONFIG_VERSIONS: Features = Features(1 << 3);

    /// The replicated state contains a [`crate::Timeline`].
    pub const TIMELINES: Features = Features(1 << 4);

    /// The replicated state contains tenants, and each session belongs to at most one of them.
    pub const TENANTS: Features = Features(1 << 5);

    /// Records may exceed the limits of the first release, see [`crate::limits`].
    pub const HIGHER_LIMITS: Features = Features(1 << 6);

    /// A leader accepts reports of the clients of sessions, and requests for the list of sessions.
    pub const SESSION_LISTS: Features = Features(1 << 8);

    /// The replicated state can contain a [`crate::Takeover`], and a leader accepts requests about it.
    pub const TAKEOVER: Features = Features(1 << 9);

    /// A leader accepts reports of little disk space, and its list of members may name such servers.
    pub const LOW_DISKS: Features = Features(1 << 10);

    /// A learner accepts the notice that sessions which it has reported are expiring.
    pub const EXPIRY_NOTICES: Features = Features(1 << 11);

    /// A learner that is handed the leadership during discovery sends its log to the former leader, and hands it back.
    pub const LOG_LOANS: Features = Features(1 << 12);

    /// A leader knows the ACL entries of [`crate::SubtreeEntry`], and a learner tells it which creates have no ACL.
    pub const PROTECTED_SUBTREES: Features = Features(1 << 13);

    /// A server answers the queries of other members for its figures and its load.
    pub const QUERIES: Features = Features(1 << 14);

    /// A leader accepts a forced end of a takeover, and reports of relays that do not reach ZooKeeper.
    pub const TAKEOVER_CHECKS: Features = Features(1 << 15);

    /// A leader accepts the requests of callers with more than [`crate::limits::PROOFS_MAX`] identities.
    pub const MANY_ROLES: Features = Features(1 << 16);

    /// A leader extends a session when a client claims it, so a learner need not vouch for that client.
    pub const EXTENDING_CLAIMS: Features = Features(1 << 17);

    /// A leader answers a write without a txn before it reports the commit of any write that it has decided later. The
    /// barrier is the last txn before the write, or zero if the answer does not depend on znodes.
    pub const ORDERED_ANSWERS: Features = Features(1 << 18);

    /// A server sends filler on request, and a leader accepts the report that other links are faster than its own.
    pub const LINK_COMPARISONS: Features = Features(1 << 19);

    /// A server announces the [`crate::FoundingId`] of its history, and keeps it in its snapshots.
    pub const FOUNDINGS: Features = Features(1 << 20);

    /// A server takes part in polls, in which all servers check their states at one zxid.
    pub const POLLS: Features = Features(1 << 21);

    /// A server lets writes wait while the snapshot of another server lacks memory.
    pub const SNAPSHOT_PRESSURE: Features = Features(1 << 22);

    /// A leader accepts writes with [`crate::Request::in_doubt_since_ms`].
    pub const DOUBTS: Features = Features(1 << 23);

    /// A txn may create a copy: see [`crate::SubtreeEntry::FOR_COPIES`].
    pub const COPIES: Features = Features(1 << 24);

    /// A txn may name its [`crate::Author`].
    pub const AUTHORS: Features = Features(1 << 25);

    pub const ALL: Features = Features(
        Features::MEMBER_LISTS.0
            | Features::TIMES_STEP_BACK.0
            | Features::ADDRESS_CHECKS.0
            | Features::CONFIG_VERSIONS.0
            | Features::TIMELINES.0
            | Features::TENANTS.0
            | Features::PROTECTED_SUBTREES.0
            | Features::HIGHER_LIMITS.0
            | Features::SESSION_LISTS.0
            | Features::TAKEOVER.0
            | Features::LOW_DISKS.0
            | Features::QUERIES.0
            | Features::TAKEOVER_CHECKS.0
            | Features::EXPIRY_NOTICES.0
            | Features::MANY_ROLES.0
            | Features::EXTENDING_CLAIMS.0
            | Features::ORDERED_ANSWERS.0
            | Features::LINK_COMPARISONS.0
            | Features::FOUNDINGS.0
            | Features::POLLS.0
            | Features::DOUBTS.0
            | Features::COPIES.0
            | Features::AUTHORS.0
            | Features::SNAPSHOT_PRESSURE.0
            | Features::LOG_LOANS.0,
    );

    /// The server, as a leader, rejects writes that exceed hard limits of quotas. Not in [`Features::ALL`], because it
    /// depends on a setting of the server.
    pub const QUOTA_ENFORCEMENT: Features = Features(1 << 7);

    #[must_use]
    pub const fn contains(self, wanted: Features) -> bool {
        self.0 & wanted.0 == wanted.0
    }
}

impl BitAnd for Features {
    type Output = Features;

    fn bitand(self, other: Features) -> Features {
        Features(self.0 & other.0)
    }
}

impl BitOr for Features {
    type Output = Features;

    fn bitor(self, other: Features) -> Features {
        Features(self.0 | other.0)
    }
}
