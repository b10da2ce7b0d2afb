//! Znode names of contenders: `_c_<guid>-lock-0000000007`, as in Curator, and the names of other libraries.
//!
//! The number orders the contenders. The marker before the number (`lock-`) is the kind of the contender. The guid
//! identifies the owner of a znode even if the reply to its creation was lost.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// Minimum number of digits of a sequential znode's number.
const DIGITS_MIN: usize = 10;

/// What a contender waits for. Determines the name of its znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ContenderKind {
    /// A lock, or leadership (Curator's `InterProcessMutex` and `LeaderSelector`).
    Lock,
    /// Leadership (Curator's `LeaderLatch`).
    Latch,
    /// A write lock (Curator's `InterProcessReadWriteLock`).
    Write,
    /// A read lock (Curator's `InterProcessReadWriteLock`).
    Read,
    /// A permit (Curator's `InterProcessSemaphoreV2`).
    Lease,
    /// Participation in a barrier or a partitioned set.
    Part,
}

impl ContenderKind {
    fn marker(self) -> &'static str {
        match self {
            ContenderKind::Lock => "lock-",
            ContenderKind::Latch => "latch-",
            ContenderKind::Write => "__WRIT__",
            ContenderKind::Read => "__READ__",
            ContenderKind::Lease => "lease-",
            ContenderKind::Part => "part-",
        }
    }
}

/// Whether several contenders can hold the lock together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LockMode {
    Exclusive,
    Shared,
}

/// Markers before the number in the names of Curator and kazoo. kazoo's are `__lock__` and `__rlock__`.
const MARKERS: [(&str, LockMode); 6] = [
    ("lock-", LockMode::Exclusive),
    ("latch-", LockMode::Exclusive),
    ("__WRIT__", LockMode::Exclusive),
    ("__lock__", LockMode::Exclusive),
    ("__READ__", LockMode::Shared),
    ("__rlock__", LockMode::Shared),
];

/// The parsed name of the znode of a contender for a lock or for leadership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ContenderName {
    /// Unique within the directory.
    pub(super) number: u64,
    pub(super) mode: LockMode,
    pub(super) name: String,
}

impl ContenderName {
    /// Returns `None` for other names, also for those of [`ContenderKind::Lease`] and [`ContenderKind::Part`].
    pub(super) fn parse(name: &str) -> Option<ContenderName> {
        let (head, number) = split_number(name)?;
        let (_, mode) = MARKERS.iter().find(|(marker, _)| head.ends_with(marker))?;
        Some(ContenderName { number, mode: *mode, name: name.to_owned() })
    }
}

/// Splits the number off the name of a sequential znode. Returns `None` for other names.
pub(super) fn split_number(name: &str) -> Option<(&str, u64)> {
    let head = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let digits = &name[head.len()..];
    if digits.len() < DIGITS_MIN { None } else { Some((head, digits.parse().ok()?)) }
}

/// Prefix of the names of one contender's znodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Guid(String);

impl Guid {
    /// Creates a unique guid for a session. The session id is unique in the ensemble, and the counter within the
    /// session.
    pub(super) fn new(session_id: u64) -> Guid {
        // The counter starts at a random number, because a session can continue in another process.
        static NEXT: LazyLock<AtomicU64> = LazyLock::new(|| AtomicU64::new(getrandom::u64().unwrap_or(0)));
        Guid::from_parts(session_id, NEXT.fetch_add(1, Ordering::Relaxed))
    }

    fn from_parts(high: u64, low: u64) -> Guid {
        let digits = format!("{high:016x}{low:016x}");
        let [a, b, c, d, e] = [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]];
        Guid(format!("_c_{a}-{b}-{c}-{d}-{e}-"))
    }

    /// Returns the prefix. The prefix alone is not the name of a contender, because it has no marker and no number.
    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the name up to the number, which the ensemble appends.
    pub(super) fn name(&self, kind: ContenderKind) -> String {
        format!("{}{}", self.0, kind.marker())
    }

    pub(super) fn owns(&self, name: &str) -> bool {
        name.starts_with(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_all_libraries_are_parsed() {
        let file = include_str!("../../../../tests/conformance/names.json");
        // Each row has a line of its own: `["lock-0000000007", 7, "exclusive"],`.
        let rows: Vec<&str> = file.lines().filter(|line| line.starts_with("    [")).collect();
        assert!(rows.len() > 10, "{rows:?}");
        for row in rows {
            let fields = row.trim().trim_start_matches('[').trim_end_matches([']', ',']);
            let [name, number, mode] = fields.split(", ").collect::<Vec<_>>()[..] else { panic!("{row}") };
            let expected = match mode {
                "null" => None,
                r#""exclusive""# => Some((number.to_owned(), LockMode::Exclusive)),
                r#""shared""# => Some((number.to_owned(), LockMode::Shared)),
                _ => panic!("{row}"),
            };
            let found = ContenderName::parse(name.trim_matches('"'));
            assert_eq!(found.map(|contender| (contender.number.to_string(), contender.mode)), expected, "{name}");
        }
    }

    #[test]
    fn own_names_are_parsed_and_have_one_owner() {
        let guid = Guid::new(1);
        let other = Guid::new(1);
        assert_ne!(guid, other);
        for (kind, mode) in [
            (ContenderKind::Lock, Some(LockMode::Exclusive)),
            (ContenderKind::Latch, Some(LockMode::Exclusive)),
            (ContenderKind::Write, Some(LockMode::Exclusive)),
            (ContenderKind::Read, Some(LockMode::Shared)),
            (ContenderKind::Lease, None),
            (ContenderKind::Part, None),
        ] {
            let name = format!("{}0000000003", guid.name(kind));
            assert!(guid.owns(&name) && !other.owns(&name));
            assert_eq!(ContenderName::parse(&name).map(|contender| contender.mode), mode);
        }
        let guid = Guid::from_parts(0x1234_5678_9abc_def0, 0x42);
        assert_eq!(guid.name(ContenderKind::Lock), "_c_12345678-9abc-def0-0000-000000000042-lock-");
    }
}
