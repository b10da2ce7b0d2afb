//! `Revocations`: the revoked tokens of one tenant, or those that are revoked everywhere.
//!
//! **The problem.** A revocation is a TTL znode that lasts 8 days, and so outlasts every token of up to 7. A *long-lived*
//! token is valid for up to a year. A leader that accepts such tokens therefore *extends* each revocation: it replaces
//! the znode by one that lasts a year. But any other leader extends nothing. It can record a
//! revocation, and forget it 8 days later.
//!
//! **The mechanism** is gap detection by sequence numbers. Revocations are sequential znodes, and a [`Checkpoint`]
//! beside them says up to which number they were extended. A missing number after that is a forgotten revocation.
//!
//! **The rule.** After a gap, long-lived tokens that are older than 7 days are refused. A forgotten revocation is at
//! least 8 days old, so it cannot concern a newer token.
//!
//! **A restore** numbers the znodes anew, which closes any gap. So the leader also renews the checkpoint twice a day. If
//! a restore finds one of the last week, no later revocation can have expired. An older one counts as a gap. That also
//! covers a tenant that was deleted with its revocations, and returns with a backup.
//!
//! **An example.** The checkpoint is at 5. During a rollback, revocation 5 is created. If the upgrade comes 3 days later,
//! the leader extends it, and all other tokens stay valid. After 9 days, the parent has had 6 children, but number 5 is
//! gone. The leader then notes in the checkpoint that the tokens of before day 2 are refused.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use super::record::Checkpoint;

const DAY_S: u64 = 24 * 60 * 60;

/// The longest lifetime of a token that is not long-lived, in seconds.
pub const SHORT_LIFETIME_S_MAX: u64 = 7 * DAY_S;

/// The longest lifetime of any token, in seconds: a leap year.
pub const LIFETIME_S_MAX: u64 = 366 * DAY_S;

/// Time after which all tokens have expired, except long-lived ones. It includes a day for wrong clocks.
pub(crate) const TOKENS_EXPIRE_MS: u64 = (SHORT_LIFETIME_S_MAX + DAY_S) * 1_000;

/// Time after which long-lived tokens have expired, too.
pub(crate) const EXTENDED_TTL_MS: u64 = (LIFETIME_S_MAX + DAY_S) * 1_000;

/// Age at which a checkpoint is renewed. With a rollback of a week, it is still less than [`TOKENS_EXPIRE_MS`].
const RENEWAL_S: u64 = DAY_S / 2;

/// A token may be this much older than its tenant, because the clock of its issuer may be behind.
const CLOCK_DIFFERENCE_S_MAX: u64 = 30;

#[derive(Clone, Debug, Default)]
pub(crate) struct Revocations {
    /// The revocations of each subject, sorted. A revocation is a time in seconds since the Unix epoch: tokens that
    /// were issued until then are refused. The empty subject stands for all subjects.
    by_subject: BTreeMap<String, Vec<u64>>,
    by_number: BTreeMap<u64, Kind>,
    pub(super) checkpoint: Option<Checkpoint>,
    /// A restore has numbered the znodes anew, and has thereby closed any gap.
    pub(super) is_restored: bool,
    /// The number of children that their parent has ever had, which is also the number of the next one.
    pub(super) creations: u64,
    /// When their parent was created or restored; 0 without one.
    pub(super) created_s: u64,
    pub(super) parent: Parent,
}

/// The znode that has the revocations as its children.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Parent {
    #[default]
    All,
    /// The record of a tenant, which is as old as the tenant.
    NewTenant,
    /// The record of a tenant that was restored, or has got the name of a deleted one.
    ReturnedTenant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Of one subject, for 8 days.
    OfSubject,
    /// Of all subjects, for 8 days. Its txn has deleted the earlier znodes, which it includes.
    OfAll,
    Extended,
}

impl Revocations {
    pub(super) fn is_empty(&self) -> bool {
        self.by_subject.is_empty()
    }

    pub(super) fn include(&self, subject: &str, issued_s: u64) -> bool {
        let until_s = |subject: &str| self.by_subject.get(subject).and_then(|seconds| seconds.last().copied());
        until_s("").max(until_s(subject)).is_some_and(|until_s| issued_s <= until_s)
    }

    /// Each subject in order, with its latest revocation.
    pub(super) fn latest(&self) -> impl Iterator<Item = (&str, u64)> {
        self.by_subject.iter().filter_map(|(subject, seconds)| Some((subject.as_str(), *seconds.last()?)))
    }

    pub(super) fn add(&mut self, number: u64, kind: Kind, subject: &str, until_s: u64) {
        self.by_number.insert(number, kind);
        let seconds = self.by_subject.entry(String::from(subject)).or_default();
        let at = seconds.partition_point(|second| *second <= until_s);
        seconds.insert(at, until_s);
    }

    pub(super) fn remove(&mut self, number: u64, subject: &str, until_s: u64) {
        self.by_number.remove(&number);
        let Some(seconds) = self.by_subject.get_mut(subject) else { return };
        if let Ok(at) = seconds.binary_search(&until_s) {
            seconds.remove(at);
        }
        if seconds.is_empty() {
            self.by_subject.remove(subject);
        }
    }

    /// The checkpoint, which after a restore is the first child, and covers no revocation.
    pub(crate) fn current_checkpoint(&self) -> Option<Checkpoint> {
        let renumbered = |checkpoint| Checkpoint { number: 0, extended_below: 0, ..checkpoint };
        if self.is_restored { self.checkpoint.map(renumbered) } else { self.checkpoint }
    }

    fn extended_below(&self) -> u64 {
        self.current_checkpoint().map_or(0, |checkpoint| checkpoint.extended_below)
    }

    /// Whether the checkpoint is missing or old, or does not cover all revocations that there have been.
    pub(crate) fn need_checkpoint(&self, now_s: u64) -> bool {
        let is_recent = self.checkpoint.is_some_and(|checkpoint| now_s < checkpoint.complete_s + RENEWAL_S);
        !is_recent || self.extended_below() != self.creations
    }

    /// The numbers of the revocations that last only 8 days, in order.
    pub(crate) fn unextended(&self) -> impl Iterator<Item = u64> {
        let later = self.by_number.range(self.extended_below()..);
        later.filter(|(_, kind)| **kind != Kind::Extended).map(|(number, _)| *number)
    }

    fn has_gap(&self) -> bool {
        let mut first = self.extended_below();
        if let Some((number, _)) = self.by_number.range(first..).rfind(|(_, kind)| **kind == Kind::OfAll) {
            first = *number;
        }
        let has_later_checkpoint = self.current_checkpoint().is_some_and(|checkpoint| checkpoint.number >= first);
        let present = self.by_number.range(first..).count() as u64 + u64::from(has_later_checkpoint);
        first + present < self.creations
    }

    /// Whether a revocation may have expired before the last restore, without being extended.
    fn may_hide_gap(&self, checkpoint: Checkpoint) -> bool {
        self.is_restored && self.created_s > checkpoint.complete_s + RENEWAL_S + SHORT_LIFETIME_S_MAX
    }

    /// The first second whose long-lived tokens are accepted.
    pub(crate) fn valid_from_s(&self, now_s: u64) -> u64 {
        let recorded_s = match (self.checkpoint, self.parent) {
            (Some(checkpoint), _) if self.may_hide_gap(checkpoint) => {
                checkpoint.valid_from_s.max(unaffected_from_s(self.created_s))
            }
            (Some(checkpoint), _) => checkpoint.valid_from_s,
            (None, Parent::NewTenant) => self.created_s.saturating_sub(CLOCK_DIFFERENCE_S_MAX),
            (None, Parent::ReturnedTenant) => unaffected_from_s(self.created_s),
            (None, Parent::All) => 0,
        };
        if self.has_gap() { recorded_s.max(unaffected_from_s(now_s)) } else { recorded_s }
    }
}

pub(crate) fn seconds_of(time_ms: i64) -> u64 {
    u64::try_from(time_ms / 1_000).unwrap_or_default()
}

/// The first second whose tokens no forgotten revocation can concern.
fn unaffected_from_s(now_s: u64) -> u64 {
    now_s.saturating_sub(SHORT_LIFETIME_S_MAX)
}
