//! `Rules`: the safety rules of the protocol. Any one of them can be disabled.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// A server responds to LEADERINFO, or proposes an epoch, only when its promise is durable.
    PersistPromiseBeforeResponse,
    /// A server promises an epoch to one leader only.
    PromiseEpochToOneLeader,
    /// A prospective leader does not count the promise of a server with a later last zxid than its own.
    CountNoLaterLog,
    /// Without a quorum, a server copies only a log that ends later than its own.
    BorrowOnlyLaterLog,
    /// A learner truncates its log to the common prefix before it appends records.
    TruncateDivergentSuffix,
    /// A snapshot that replaces a learner's log includes the whole common prefix.
    SnapshotIncludesCommonPrefix,
    /// A server acknowledges only durable records, and a leader counts only its own durable records.
    AckOnlyDurableRecords,
    /// A leader commits nothing before its own marker, which is the first record of its epoch, is acknowledged by a
    /// quorum. Older records are committed with the marker.
    CommitFromOwnMarker,
    /// A server whose disk was wiped counts in no quorum.
    ExcludeAmnesiacsFromQuorums,
    /// An amnesiac server counts again when it has the marker of an epoch whose discovery finished after the server had
    /// joined the leader. A log that has caught up is not sufficient.
    ReadmitInLaterEpoch,
}

/// All rules, or all but one.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Rules {
    disabled: Option<Rule>,
}

impl Rules {
    pub(crate) fn without(rule: Rule) -> Rules {
        Rules { disabled: Some(rule) }
    }

    pub(crate) fn enforces(self, rule: Rule) -> bool {
        self.disabled != Some(rule)
    }
}
