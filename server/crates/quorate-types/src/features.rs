//! `Features`: protocol changes since the first release.
//!
//! Servers are updated one at a time. A new message between servers, a new kind of txn or a higher limit may be used
//! only after every server that it concerns has announced support for it. Each such change has one bit here. A server
//! announces its bits in the hello of every connection to another server. The first release announces none.
//!
//! [`Features::QUOTA_ENFORCEMENT`] and [`Features::OPERATORS_BY_ACLS`] are no protocol changes: they report settings.

bitflags::bitflags! {
    /// A set of features. Read it with `from_bits_retain`, because it may contain bits that only later releases define.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct Features: u64 {
        /// A leader accepts the member lists that other servers send it from their configuration files.
        const MEMBER_LISTS = 1 << 0;

        /// A txn may have an earlier timestamp than the txn before it.
        const TIMES_STEP_BACK = 1 << 1;

        /// A learner listens at a new address when the leader asks, before a configuration contains that address.
        const ADDRESS_CHECKS = 1 << 2;

        /// In the data of `/zookeeper/config`, `version=` is the mzxid of this znode, and the server that is
        /// `server.0` in `zoo.cfg` is also `server.0`, although its id in Quorate is 254.
        const CONFIG_VERSIONS = 1 << 3;

        /// The replicated state contains a [`crate::Timeline`].
        const TIMELINES = 1 << 4;

        /// The replicated state contains tenants, and each session belongs to at most one of them.
        const TENANTS = 1 << 5;

        /// Records may exceed the limits of the first release, see [`crate::limits`].
        const HIGHER_LIMITS = 1 << 6;

        /// The server, as a leader, rejects writes that exceed hard limits of quotas.
        const QUOTA_ENFORCEMENT = 1 << 7;

        /// A leader accepts reports of the clients of sessions, and requests for the list of sessions.
        const SESSION_LISTS = 1 << 8;

        /// The replicated state can contain a [`crate::Takeover`], and a leader accepts requests about it.
        const TAKEOVER = 1 << 9;

        /// A leader accepts reports of little disk space, and its list of members may name such servers.
        const LOW_DISKS = 1 << 10;

        /// A learner accepts the notice that sessions which it has reported are expiring.
        const EXPIRY_NOTICES = 1 << 11;

        /// A learner that is handed the leadership during discovery sends its log to the former leader, and hands it
        /// back.
        const LOG_RECOVERY = 1 << 12;

        /// A leader knows the ACL entries of [`crate::SubtreeEntry`], and a learner tells it which creates have no ACL.
        const PROTECTED_SUBTREES = 1 << 13;

        /// A server answers the queries of other members for its figures and its load.
        const QUERIES = 1 << 14;

        /// A leader accepts a forced end of a takeover, and reports of relays that do not reach ZooKeeper.
        const TAKEOVER_CHECKS = 1 << 15;

        /// A leader accepts the requests of callers with more than [`crate::limits::PROOFS_MAX`] identities.
        const MANY_ROLES = 1 << 16;

        /// A leader extends a session when a client claims it, so a learner need not vouch for that client.
        const EXTENDING_CLAIMS = 1 << 17;

        /// A leader answers a write without a txn before it reports the commit of any write that it has decided later.
        /// The barrier is the last txn before the write, or zero if the answer does not depend on znodes.
        const ORDERED_ANSWERS = 1 << 18;

        /// A server sends filler on request, and a leader accepts the report that other links are faster than its own.
        const LINK_COMPARISONS = 1 << 19;

        /// A server announces the [`crate::IncarnationId`] of its history, and keeps it in its snapshots.
        const INCARNATIONS = 1 << 20;

        /// A server takes part in checksum votes, in which all servers verify their states at one zxid.
        const CHECKSUM_VOTES = 1 << 21;

        /// A server lets writes wait while the snapshot of another server lacks memory.
        const SNAPSHOT_PRESSURE = 1 << 22;

        /// A leader accepts writes with [`crate::Request::in_doubt_since_ms`].
        const DOUBTS = 1 << 23;

        /// A txn may create a copy: see [`crate::SubtreeEntry::FOR_COPIES`].
        const COPIES = 1 << 24;

        /// A txn may name its [`crate::Author`].
        const AUTHORS = 1 << 25;

        /// A server answers queries for its events. A leader accepts [`crate::Request::is_by_operator`] and
        /// [`crate::ClientStream::Absent`].
        const EVENTS = 1 << 26;

        /// A leader knows [`crate::SubtreeEntry::Default`].
        const DEFAULT_ACLS = 1 << 27;

        /// A leader accepts a [`crate::TenantChange::Revoke`] with the time of a token.
        const DATED_REVOCATIONS = 1 << 28;

        /// The server takes only callers whom no ACL restricts for operators.
        const OPERATORS_BY_ACLS = 1 << 29;
    }
}

impl Features {
    pub const NONE: Features = Features::empty();

    /// All changes of the protocol that this release supports.
    pub const ALL: Features =
        Features::all().difference(Features::QUOTA_ENFORCEMENT.union(Features::OPERATORS_BY_ACLS));
}
