//! The names of contenders, such as `_c_GUID-lock-0000000007`. The number orders them, and the marker before it is the
//! mode. All client libraries read names in the same way: see `tests/conformance/names.json`.

use alloc::format;
use alloc::string::String;

use crate::SessionId;

/// Minimum number of digits of a sequential znode's number.
const DIGITS_MIN: usize = 10;

/// The markers of Curator and kazoo.
const MARKERS: [(&str, LockMode); 6] = [
    (marker(LockMode::Exclusive), LockMode::Exclusive),
    (marker(LockMode::Read), LockMode::Read),
    (marker(LockMode::Write), LockMode::Write),
    ("latch-", LockMode::Exclusive),
    ("__lock__", LockMode::Exclusive),
    ("__rlock__", LockMode::Read),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockMode {
    Exclusive,
    Read,
    /// As `Exclusive`, with another marker.
    Write,
}

/// Ordered like the queue.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Contender<'a> {
    number: u64,
    pub name: &'a str,
    pub mode: LockMode,
}

impl Contender<'_> {
    /// Returns `None` for a child that is no contender.
    pub fn parse(name: &str) -> Option<Contender<'_>> {
        let (head, digits) = name.split_at(name.len() - name.bytes().rev().take_while(u8::is_ascii_digit).count());
        let (_, mode) = MARKERS.into_iter().find(|(marker, _)| head.ends_with(marker))?;
        (digits.len() >= DIGITS_MIN).then_some(Contender { number: digits.parse().ok()?, name, mode })
    }

    pub fn blocks(&self, other: &Contender<'_>) -> bool {
        self < other && (self.mode, other.mode) != (LockMode::Read, LockMode::Read)
    }
}

/// The beginning of the name of an attempt's contender. Curator expects a UUID there.
pub fn prefix(session: SessionId, sequence: u64) -> String {
    let digits = format!("{:016x}{sequence:016x}", session.0);
    format!("_c_{}-{}-{}-{}-{}-", &digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..])
}

pub const fn marker(mode: LockMode) -> &'static str {
    match mode {
        LockMode::Exclusive => "lock-",
        LockMode::Read => "__READ__",
        LockMode::Write => "__WRIT__",
    }
}

#[cfg(test)]
mod tests {
    use alloc::borrow::ToOwned as _;
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn names_of_all_libraries_are_parsed() {
        let file = include_str!("../../../../tests/conformance/names.json");
        let rows: Vec<&str> = file.lines().filter_map(|line| line.strip_prefix("    [\"")).collect();
        assert!(rows.len() > 10, "{rows:?}");
        for row in rows {
            let (name, expected) = row.trim_end_matches([']', ',']).split_once("\", ").unwrap();
            let found = Contender::parse(name).map_or("null, null".to_owned(), |Contender { number, mode, .. }| {
                format!("{number}, {:?}", if mode == LockMode::Read { "shared" } else { "exclusive" })
            });
            assert_eq!(found, expected, "{name}");
        }
    }
}
