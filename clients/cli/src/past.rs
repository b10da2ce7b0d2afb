//! `Past`: the options that name a state of the past.

use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use quorate_client::PointInTime;
use quorate_json::{Timestamp, parse_rfc3339};

use crate::document::{hex, parse_id};
use crate::exit::Failure;

/// Names a state of the past.
#[derive(Args, Clone, Copy, Debug, Default)]
#[group(multiple = false)]
#[command(about = None, long_about = None)]
pub struct Past {
    /// Use the state just before this transaction or time: 0x100000007, 2026-11-21T09:08:35Z, or 10m for ten minutes
    /// ago
    #[arg(long, value_name = "ZXID|TIME", value_parser = parse_named)]
    before: Option<Named>,

    /// Use the state just after this transaction, or at this time
    #[arg(long, visible_aliases = ["to", "to-time"], value_name = "ZXID|TIME", value_parser = parse_named)]
    at: Option<Named>,
}

/// A point as the user has named it.
#[derive(Clone, Copy, Debug)]
struct Named {
    point: PointInTime,
    is_age: bool,
}

/// The zxid of the first record of every ensemble.
const FIRST_ZXID: u64 = 1 << 32;

/// A Unix time, or a zxid that lacks a digit, would name the empty tree before the first txn.
pub(crate) fn check_zxid(point: PointInTime) -> Result<(), Failure> {
    match point {
        PointInTime::Zxid(zxid) if zxid <= FIRST_ZXID => Err(Failure::Usage(format!(
            "{} is before the first transaction: `quorate history -R` shows the zxids, and a time looks like \
             2026-11-21T09:08:35Z",
            hex(zxid)
        ))),
        _ => Ok(()),
    }
}

impl Past {
    /// The point that `--before` names.
    #[must_use]
    pub fn before(self) -> Option<PointInTime> {
        self.before.map(|named| named.point)
    }

    /// The point that either option names.
    pub(crate) fn named(self) -> Option<PointInTime> {
        self.before.or(self.at).map(|named| named.point)
    }

    /// If the point was named by its age: the option that names the same point in every run.
    pub(crate) fn age_as_time(self) -> Option<String> {
        let Named { point: PointInTime::TimeMs(time_ms), is_age: true } = self.before.or(self.at)? else { return None };
        let option = if self.before.is_some() { "--before" } else { "--at" };
        Some(format!("{option} {}", Timestamp(time_ms)))
    }

    /// As [`Past::point`], for asking a server.
    pub(crate) fn checked_point(self) -> Result<Option<PointInTime>, Failure> {
        // The state at the first record is the oldest one that an error can name.
        if self.point() != Some(PointInTime::Zxid(FIRST_ZXID)) {
            self.named().map(check_zxid).transpose()?;
        }
        Ok(self.point())
    }

    /// The last point that belongs to the state; `None` if no option is given.
    #[must_use]
    pub fn point(self) -> Option<PointInTime> {
        match self.before() {
            Some(PointInTime::Zxid(zxid)) => Some(PointInTime::Zxid(zxid.saturating_sub(1))),
            Some(PointInTime::TimeMs(time_ms)) => Some(PointInTime::TimeMs(time_ms - 1)),
            None => self.named(),
        }
    }
}

fn parse_named(text: &str) -> Result<Named, String> {
    Ok(Named { point: parse_point(text)?, is_age: parse_age(text).is_some() })
}

pub(crate) fn parse_point(text: &str) -> Result<PointInTime, String> {
    if let Ok(zxid) = parse_id(text) {
        return Ok(PointInTime::Zxid(zxid));
    }
    let forms = "use a zxid such as 0x100000007, a time such as 2026-11-21T09:08:35Z, or an age such as 10m or 2d";
    parse_rfc3339(text).or_else(|| parse_age(text)).map(PointInTime::TimeMs).ok_or_else(|| forms.to_owned())
}

/// Returns the time that long ago, by the clock of this host.
fn parse_age(text: &str) -> Option<i64> {
    let then = SystemTime::now().checked_sub(quorate_text::duration::parse(text)?)?;
    then.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn point_is_a_zxid_a_time_or_an_age() {
        assert_eq!(parse_point("0x10"), Ok(PointInTime::Zxid(16)));
        assert_eq!(parse_point("16"), Ok(PointInTime::Zxid(16)));
        assert_eq!(parse_point("1970-01-01T01:00:02+01:00"), Ok(PointInTime::TimeMs(2_000)));
        let [earlier_ms, later_ms] = ["2h", "1h"].map(|age| parse_age(age).expect("valid"));
        assert!(later_ms - earlier_ms >= 3_600_000);
        for invalid in ["", "1f", "2026-11-21", "yesterday", "9999999h"] {
            assert!(parse_point(invalid).is_err(), "{invalid}");
        }
    }
}
