//! Sizes in bytes, as people write and read them.

use bytesize::ParseOptions;

const UNITS: [(&str, u64); 4] = [("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("B", 1)];

/// Parses sizes such as `5000`, `64KiB` or `2GB`.
///
/// # Errors
/// A message that shows the format. `64M` and `100.000` are errors, because people disagree on what they mean.
pub fn parse(text: &str) -> Result<u64, String> {
    let size = ParseOptions::default().reject_short_units().parse(text);
    // The parser saturates.
    let size = size.ok().map(|size| size.as_u64()).filter(|&size| size < u64::MAX && !text.contains('.'));
    size.ok_or_else(|| format!("`{text}` is not a size: write 5000, 64KiB, 100MiB or 2GiB"))
}

/// Formats a size, rounded down, in the largest unit in which it is exact or has at least two digits.
#[must_use]
pub fn format(size: u64) -> String {
    let is_precise = |unit: u64| size / unit >= 10 || (size >= unit && size.is_multiple_of(unit));
    let (name, unit) = UNITS.into_iter().find(|(_, unit)| is_precise(*unit)).unwrap_or(("B", 1));
    format!("{}{name}", size / unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_units() {
        for (text, size) in
            [("0", 0), ("5000", 5_000), ("7B", 7), ("64KiB", 65_536), ("2 GiB", 2 << 30), ("5MB", 5_000_000)]
        {
            assert_eq!(parse(text), Ok(size), "{text}");
        }
        for invalid in ["", "MiB", "-1", "64M", "0.5", "100.000", "99999999999GiB"] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn formatted_sizes_are_short() {
        for (size, text) in
            [(0, "0B"), (5_000, "5000B"), (100 << 20, "100MiB"), ((57 << 20) + 1, "57MiB"), (1025 << 20, "1025MiB")]
        {
            assert_eq!(format(size), text);
        }
    }
}
