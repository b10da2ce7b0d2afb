//! Durations as people write them: a whole number and a unit, such as `500ms` or `7d`.

use std::time::Duration;

const UNITS_MS: [(&str, u64); 5] = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];

/// Parses a duration in one of these `units`. Returns `None` for other text, and for more seconds than a `u64` holds.
#[must_use]
pub fn parse(text: &str, units: &[&str]) -> Option<Duration> {
    let number = text.trim_end_matches(|character: char| character.is_ascii_alphabetic());
    let (_, unit_ms) = UNITS_MS.iter().find(|(unit, _)| *unit == &text[number.len()..] && units.contains(unit))?;
    let ms = u128::from(number.parse::<u64>().ok()?) * u128::from(*unit_ms);
    Some(Duration::from_secs((ms / 1_000).try_into().ok()?) + Duration::from_millis((ms % 1_000) as u64))
}
