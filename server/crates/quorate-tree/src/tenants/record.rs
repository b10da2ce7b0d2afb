//! The text of the znodes in the registry: `key=value` lines for a tenant and a checkpoint, and a time with a subject for
//! a revocation.
//!
//! A missing limit means no limit. Unknown keys are ignored, so that later releases can add some.

use alloc::format;
use alloc::string::String;
use core::fmt::Write;

use bytes::Bytes;
use quorate_types::{TenantId, TenantLimits, TenantState, Zxid};

/// Prefix of the names of revocations, which are sequential.
pub(crate) const REVOCATION: &str = "revocation-";

/// Name of the znode with a [`Checkpoint`]. It sorts before the revocations, so a restore makes it the first child.
pub(crate) const CHECKPOINT: &str = "checkpoint";

/// The content of a tenant's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecordData {
    pub(crate) id: TenantId,
    pub(crate) state: TenantState,
    pub(crate) limits: TenantLimits,
}

const STATES: [(TenantState, &str); 4] = [
    (TenantState::Active, "active"),
    (TenantState::Suspended, "suspended"),
    (TenantState::Deleting, "deleting"),
    (TenantState::Deleted, "deleted"),
];

impl RecordData {
    /// `None` for a text without a valid id and state.
    pub(crate) fn parse(text: &[u8]) -> Option<RecordData> {
        let text = core::str::from_utf8(text).ok()?;
        let number = |key: &str| number_in(text, key);
        let id = TenantId(Zxid(number("id")?));
        let state = value_in(text, "state")?;
        let (state, _) = STATES.iter().find(|(_, name)| *name == state)?;
        let limits = TenantLimits {
            znodes: number("znodes"),
            bytes: number("bytes"),
            sessions: number("sessions"),
            watches: number("watches"),
            streams: number("streams"),
            request_rate: number("request_rate"),
            write_rate: number("write_rate"),
        };
        id.is_some().then_some(RecordData { id, state: *state, limits })
    }

    pub(crate) fn to_bytes(self) -> Bytes {
        let RecordData { id, state, limits } = self;
        let state = STATES.iter().find(|(known, _)| *known == state).map_or("", |(_, name)| name);
        let mut text = format!("id={}\nstate={state}\n", id.0.0);
        let TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate } = limits;
        for (key, limit) in [
            ("znodes", znodes),
            ("bytes", bytes),
            ("sessions", sessions),
            ("watches", watches),
            ("streams", streams),
            ("request_rate", request_rate),
            ("write_rate", write_rate),
        ] {
            if let Some(limit) = limit {
                writeln!(text, "{key}={limit}").expect("writing to a string does not fail");
            }
        }
        Bytes::from(text)
    }
}

/// How far a leader has extended the revocations beside this znode: see [`super::revocations`].
///
/// The text has no space, unlike that of a revocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Checkpoint {
    /// The number that this znode would have if it were sequential.
    pub(crate) number: u64,
    /// The revocations with lower numbers were extended, or are accounted for in `valid_from_s`.
    pub(crate) extended_below: u64,
    /// The last second in which a leader has found all revocations extended.
    pub(crate) complete_s: u64,
    /// Long-lived tokens that were issued before this second are refused.
    pub(crate) valid_from_s: u64,
}

impl Checkpoint {
    pub(super) fn parse(text: &[u8]) -> Option<Checkpoint> {
        let text = core::str::from_utf8(text).ok()?;
        Some(Checkpoint {
            number: number_in(text, "number")?,
            extended_below: number_in(text, "extended_below")?,
            complete_s: number_in(text, "complete")?,
            valid_from_s: number_in(text, "valid_from")?,
        })
    }

    pub(crate) fn to_bytes(self) -> Bytes {
        let Checkpoint { number, extended_below, complete_s, valid_from_s } = self;
        Bytes::from(format!(
            "number={number}\nextended_below={extended_below}\ncomplete={complete_s}\nvalid_from={valid_from_s}\n"
        ))
    }
}

fn value_in<'a>(text: &'a str, wanted: &str) -> Option<&'a str> {
    text.lines().filter_map(|line| line.split_once('=')).find(|(key, _)| *key == wanted).map(|(_, value)| value)
}

fn number_in(text: &str, key: &str) -> Option<u64> {
    value_in(text, key)?.parse().ok()
}

/// The name of the revocation with this sequence number.
pub(crate) fn revocation_name(number: u64) -> String {
    format!("{REVOCATION}{number:010}")
}

/// The data of a revocation: the last second in which a refused token was issued, and the subject.
pub(crate) fn revocation_text(until_s: u64, subject: Option<&str>) -> Bytes {
    let text: String = format!("{until_s} {}", subject.unwrap_or_default());
    Bytes::from(text)
}

pub(super) fn parse_revocation(text: &[u8]) -> Option<(u64, &str)> {
    let (until_s, subject) = core::str::from_utf8(text).ok()?.split_once(' ')?;
    Some((until_s.parse().ok()?, subject))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_read_as_written() {
        let limits = TenantLimits { znodes: None, request_rate: Some(7), ..TenantLimits::default() };
        for (state, _) in STATES {
            let record = RecordData { id: TenantId(Zxid(9)), state, limits };
            assert_eq!(RecordData::parse(&record.to_bytes()), Some(record));
        }
        let later = b"id=9\nstate=active\ncolour=red\n";
        assert_eq!(RecordData::parse(later).map(|record| record.limits.znodes), Some(None));
        for invalid in [&b""[..], b"id=0\nstate=active", b"id=9", b"id=9\nstate=on", b"\xff"] {
            assert_eq!(RecordData::parse(invalid), None);
        }
    }

    #[test]
    fn revocations_have_a_time_and_a_subject() {
        assert_eq!(parse_revocation(&revocation_text(7, Some("local/a b"))), Some((7, "local/a b")));
        assert_eq!(parse_revocation(&revocation_text(7, None)), Some((7, "")));
        assert_eq!(parse_revocation(b"7"), None);
    }
}
