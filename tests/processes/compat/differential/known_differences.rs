//! Intended or unavoidable differences between Quorate and ZooKeeper, with their reasons.

use quorate_jute::OpCode;

use super::compare::Difference;
use super::generator::BAD_PATHS;
use super::observation::{Observation, ObservationKind};
use super::run::RESUMED;

pub(super) struct KnownDifference {
    pub(super) reason: &'static str,
    /// Whether the servers' trees may differ afterwards. The rest of the sequence is then not compared.
    pub(super) ends_comparison: bool,
    matches: fn(&Difference<'_>) -> bool,
}

/// All known differences. Any other difference is an error.
pub(super) const KNOWN: &[KnownDifference] = &[
    KnownDifference {
        reason: "a multi of reads that contains a write: ZooKeeper sends the end of a list of results after the error",
        ends_comparison: false,
        matches: |difference| {
            // The end of a list takes 9 bytes.
            difference.field == "trailing bytes"
                && difference.zookeeper_text("trailing bytes") == "9"
                && difference.is_in_reply_to(MULTI_READ)
        },
    },
    KnownDifference {
        reason: "characters above U+FFFF are returned unchanged: ZooKeeper corrupts them",
        ends_comparison: false,
        matches: |difference| {
            // ZooKeeper encodes each of the two surrogates in 3 bytes, and none of the 6 bytes is valid UTF-8.
            difference.field == "path"
                && difference.quorate_text("path").replace('\u{1f980}', "\u{fffd}".repeat(6).as_str())
                    == difference.zookeeper_text("path")
        },
    },
    KnownDifference {
        reason: "in Quorate, a session keeps its timeout, even if a reconnecting client requests another timeout",
        ends_comparison: false,
        matches: |difference| difference.field == "timeout" && difference.quorate_text("outcome") == RESUMED,
    },
    KnownDifference {
        reason: "in Quorate, an invalid path takes precedence over other errors, because paths are checked first",
        ends_comparison: false,
        matches: |difference| {
            let both = [difference.zookeeper, difference.quorate];
            let [Some((_, zookeeper)), Some((_, quorate))] = both.map(|observation| observation?.outcome()) else {
                return false;
            };
            // For an invalid path, Quorate returns `NO_NODE` to reads and most deletes, and `BAD_ARGUMENTS` to others.
            zookeeper != 0 && [BAD_ARGUMENTS, NO_NODE].contains(&quorate) && difference.contains_bad_path()
        },
    },
    KnownDifference {
        reason: "in Quorate, an invalid operation of a multi takes precedence over failures of the operations before it",
        ends_comparison: false,
        matches: |difference| {
            let is_invalid = |index| difference.quorate_text(&format!("{index}.error")) == BAD_ARGUMENTS.to_string();
            difference.is_in_reply_to(MULTI) && (0..MULTI_OPS_MAX).any(is_invalid)
        },
    },
    KnownDifference {
        reason: "ZooKeeper checks the quota of pipelined requests before it has applied the requests before them",
        ends_comparison: true,
        matches: |difference| !difference.pipelined.is_empty() && difference.only_one_fails_with(QUOTA_EXCEEDED),
    },
    KnownDifference {
        reason: "ZooKeeper checks pipelined writes against the old ACL until it has applied a change of that ACL",
        ends_comparison: true,
        matches: |difference| {
            let mut all_but_last = difference.pipelined.iter().rev().skip(1);
            all_but_last.any(|request| request.opcode == SET_ACL) && difference.only_one_fails_with(NO_AUTH)
        },
    },
];

/// Values of `KeeperException.Code`.
const BAD_ARGUMENTS: i32 = -8;
const NO_NODE: i32 = -101;
const NO_AUTH: i32 = -102;
const QUOTA_EXCEEDED: i32 = -125;

const MULTI: i32 = OpCode::Multi.number();
const MULTI_READ: i32 = OpCode::MultiRead.number();
const SET_ACL: i32 = OpCode::SetAcl.number();

/// More operations than any multi of the comparison has.
const MULTI_OPS_MAX: usize = 16;

impl Difference<'_> {
    /// Whether exactly one of the servers has replied with this error.
    fn only_one_fails_with(&self, error: i32) -> bool {
        let fails =
            |reply: Option<&Observation>| reply.and_then(Observation::outcome).is_some_and(|(_, code)| code == error);
        fails(self.zookeeper) != fails(self.quorate)
    }

    /// Whether the difference is in the reply to a request with this opcode.
    fn is_in_reply_to(&self, opcode: i32) -> bool {
        let Some(Observation { kind: ObservationKind::Reply(request), .. }) = self.zookeeper else { return false };
        request.opcode == opcode
    }

    /// Whether the difference is in the reply to a request that contains one of [`BAD_PATHS`].
    fn contains_bad_path(&self) -> bool {
        let Some(Observation { kind: ObservationKind::Reply(request), .. }) = self.zookeeper else { return false };
        // With its length, because a bad path can also be a part of a valid one.
        let encode = |path: &str| [&(path.len() as u32).to_be_bytes(), path.as_bytes()].concat();
        let contains = |encoded: &[u8]| request.body.windows(encoded.len()).any(|part| part == encoded);
        BAD_PATHS.iter().any(|path| contains(&encode(path)))
    }

    /// Returns the text of a field; empty if ZooKeeper sent no such field.
    fn zookeeper_text(&self, field: &str) -> &str {
        self.zookeeper.and_then(|observation| observation.text_of(field)).unwrap_or_default()
    }

    /// Returns the text of a field; empty if Quorate sent no such field.
    fn quorate_text(&self, field: &str) -> &str {
        self.quorate.and_then(|observation| observation.text_of(field)).unwrap_or_default()
    }
}

/// Returns the index of a difference in [`KNOWN`]; `None` if the difference is unknown.
pub(super) fn find(difference: &Difference<'_>) -> Option<usize> {
    KNOWN.iter().position(|known| (known.matches)(difference))
}
