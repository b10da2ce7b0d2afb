//! Parses durations: `90s`, `15m`, `1h`, `7d`.

use std::time::Duration;

/// Parses a duration of at least a second.
///
/// # Errors
/// A message that shows the format.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let duration = quorate_text::duration::parse(text).filter(|duration| duration.as_secs() > 0);
    duration.ok_or_else(|| match text.parse::<u32>() {
        Ok(number @ 1..) => format!("{text:?} has no unit: write {number}s for seconds, or for example 15m, 1h or 7d"),
        Ok(0) | Err(_) => format!("{text:?} is not a duration: write 90s, 15m, 1h or 7d"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_units() {
        for (text, seconds) in [("90s", 90), ("15m", 900), ("1h", 3_600), ("7d", 604_800)] {
            assert_eq!(parse_duration(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for invalid in ["", "1", "h", "0s", "-1h", "500ms", "1y", "99999999999999999999d", "9999999999999999d"] {
            assert!(parse_duration(invalid).is_err(), "{invalid}");
        }
    }
}
