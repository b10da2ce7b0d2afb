//! `Features`: what a server announces in the hello of every connection to another server.
//!
//! Servers are updated one at a time. So a new message between servers, a new kind of txn or a higher limit has a bit
//! here, and is used only after every server that it concerns has announced that bit.
//!
//! Such a *gate* lives for one release. In the next one, its bit joins [`Features::BASELINE`], and its check is
//! deleted. No bit is ever reused.

bitflags::bitflags! {
    /// A set of features. Read it with `from_bits_retain`, because it may contain bits that only later releases define.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct Features: u64 {
        /// All changes of the protocol up to [`Features::BASELINE_RELEASE`]. A server that lacks one is refused. The
        /// bits are still announced, because that release checks them.
        const BASELINE = 0x7ff_ff7f;

        /// A leader knows [`crate::SubtreeEntry::Default`].
        const DEFAULT_ACLS = 1 << 27;

        /// A leader accepts a [`crate::TenantChange::Revoke`] with the time of a token.
        const DATED_REVOCATIONS = 1 << 28;

        /// A leader knows [`crate::ClientStream::Refused`].
        const REFUSED_STREAMS = 1 << 30;

        /// A setting: the server, as a leader, rejects writes that exceed hard limits of quotas.
        const QUOTA_ENFORCEMENT = 1 << 7;

        /// A setting: the server takes only callers whom no ACL restricts for operators.
        const OPERATORS_BY_ACLS = 1 << 29;
    }
}

impl Features {
    pub const NONE: Features = Features::empty();

    /// All changes of the protocol that this release supports, without the settings.
    pub const ALL: Features =
        Features::all().difference(Features::QUOTA_ENFORCEMENT).difference(Features::OPERATORS_BY_ACLS);

    /// The oldest release that can be in an ensemble with this one.
    pub const BASELINE_RELEASE: &str = "0.1.7";
}
