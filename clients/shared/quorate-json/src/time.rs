//! Times in the format of RFC 3339, in UTC, with milliseconds.

use std::fmt;

use serde::{Serialize, Serializer};

/// Start of the year 0, the first year in RFC 3339, in milliseconds since the Unix epoch.
const FIRST_MS: i64 = -62_167_219_200_000;

/// Milliseconds since the Unix epoch, formatted as `2026-11-21T09:08:35.120Z`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timestamp(pub i64);

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = jiff::Timestamp::from_millisecond(self.0.max(FIRST_MS)).unwrap_or(jiff::Timestamp::MAX);
        write!(f, "{time:.3}")
    }
}

impl Serialize for Timestamp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Parses an RFC 3339 time into milliseconds since the Unix epoch. Seconds and their fraction are optional. Returns
/// `None` for invalid times and for times before 1970.
pub fn parse_rfc3339(text: &str) -> Option<i64> {
    let time: jiff::Timestamp = text.parse().ok()?;
    Some(time.as_millisecond()).filter(|milliseconds| *milliseconds >= 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rfc3339(milliseconds: i64) -> String {
        Timestamp(milliseconds).to_string()
    }

    #[test]
    fn formats_calendar_dates() {
        for (milliseconds, text) in [
            (0, "1970-01-01T00:00:00.000Z"),
            (-1, "1969-12-31T23:59:59.999Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (1_795_252_115_120, "2026-11-21T09:08:35.120Z"),
            (4_107_542_399_999, "2100-02-28T23:59:59.999Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00.000Z"),
            (253_402_207_200_000, "9999-12-30T22:00:00.000Z"),
            (FIRST_MS, "0000-01-01T00:00:00.000Z"),
        ] {
            assert_eq!(rfc3339(milliseconds), text);
            // Times before 1970 are formatted, but not parsed.
            let parsed = (0..i64::MAX).contains(&milliseconds).then_some(milliseconds);
            assert_eq!(parse_rfc3339(text), parsed, "{text}");
        }
        assert_eq!(rfc3339(i64::MIN), rfc3339(FIRST_MS));
        assert_eq!(rfc3339(i64::MAX), "9999-12-30T22:00:00.999Z");
    }

    #[test]
    fn parses_common_notations() {
        let check =
            |text, expected: Option<&str>| assert_eq!(parse_rfc3339(text).map(rfc3339).as_deref(), expected, "{text}");
        check("2026-11-21T09:08:35Z", Some("2026-11-21T09:08:35.000Z"));
        check("2026-11-21 09:08Z", Some("2026-11-21T09:08:00.000Z"));
        check("2026-11-21T09:08:35.5Z", Some("2026-11-21T09:08:35.500Z"));
        check("2026-11-21T09:08:35.123456Z", Some("2026-11-21T09:08:35.123Z"));
        check("2026-03-01T00:30:00+01:00", Some("2026-02-28T23:30:00.000Z"));
        check("2028-02-28T23:30:00-01:30", Some("2028-02-29T01:00:00.000Z"));
        for invalid in [
            "",
            "now",
            "2026-11-21",
            "2026-11-21T09:08:35",
            "2026-02-29T00:00Z",
            "2026-13-01T00:00Z",
            "2026-00-01T00:00Z",
        ] {
            check(invalid, None);
        }
        for invalid in [
            "2026-11-00T00:00Z",
            "2026-11-21T24:00Z",
            "2026-11-21T+9:08Z",
            "é026-11-21T00:00+01:00",
            "1969-12-31T23:59Z",
        ] {
            check(invalid, None);
        }
        check("99999999999999999999-01-01T00:00Z", None);
    }
}
