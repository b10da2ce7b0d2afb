//! Durations as people write them, such as `500ms`, `1h30m` or `7d`.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

/// Returns `None` for other text, for a negative duration, and for months and years, whose lengths vary.
#[must_use]
pub fn parse(text: &str) -> Option<Duration> {
    // `04:20:16` is more likely a time of day than a duration, and `1,500s` and `1.500s` have two readings.
    if text.contains([':', ',', '.']) {
        return None;
    }
    let span: Span = text.parse().ok()?;
    span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_units_of_a_fixed_length() {
        for (text, ms) in [("0s", 0), ("500ms", 500), ("1h30m", 5_400_000), ("7d", 604_800_000)] {
            assert_eq!(parse(text), Some(Duration::from_millis(ms)), "{text}");
        }
        for invalid in ["", "1", "s", "-1s", "5m ago", "1mo", "1y", "04:20:16", "1,500s", "86.400s", "9999999d"] {
            assert_eq!(parse(invalid), None, "{invalid}");
        }
    }
}
