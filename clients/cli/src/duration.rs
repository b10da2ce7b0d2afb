//! Parser of durations on the command line.

use std::time::Duration;

/// Parses `500ms`, `10s`, `2m`, `1h`, or a number of seconds.
pub(crate) fn parse(text: &str) -> Result<Duration, String> {
    let time = parse_or_zero(text)?;
    if time.as_millis() == 0 { Err("the time must be greater than 0".to_owned()) } else { Ok(time) }
}

/// Does the same as [`parse`], but refuses a number alone, which zkCli takes as milliseconds.
pub(crate) fn parse_with_unit(text: &str) -> Result<Duration, String> {
    match text.parse::<u64>() {
        Ok(number @ 1..) => Err(format!("the unit is missing: write {number}s for seconds, or {number}ms")),
        Ok(0) | Err(_) => parse(text),
    }
}

/// Does the same as [`parse`], but accepts 0.
pub(crate) fn parse_or_zero(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok().map(Duration::from_secs);
    match seconds.or_else(|| quorate_text::duration::parse(text)) {
        None => Err(format!("`{text}` is not a time: write 500ms, 10s, 2m or 1h")),
        Some(time) if time > Duration::from_millis(u64::MAX) => Err(format!("`{text}` is too long a time")),
        Some(time) => Ok(time),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_units() {
        for (text, milliseconds) in [("500ms", 500), ("10s", 10_000), ("3", 3_000), ("2m", 120_000), ("1h", 3_600_000)]
        {
            assert_eq!(parse(text), Ok(Duration::from_millis(milliseconds)), "{text}");
        }
        for invalid in ["", "s", "-1s", "0", "500us", "99999999999999999h"] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }
}
