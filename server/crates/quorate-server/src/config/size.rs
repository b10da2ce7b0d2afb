//! `Size`: a number of bytes with an optional unit.

use std::fmt;
use std::str::FromStr;

use serde::de::{self, Deserialize, Deserializer, Visitor};

/// Bytes, parsed from a plain number or one with a binary unit, such as `64MiB`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size(pub u64);

const UNITS: [(&str, u64); 4] = [("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30), ("B", 1)];

impl FromStr for Size {
    type Err = String;

    fn from_str(text: &str) -> Result<Size, String> {
        let unit = UNITS.iter().find_map(|(name, unit)| Some((text.strip_suffix(name)?, *unit)));
        let (digits, unit) = unit.unwrap_or((text, 1));
        let number: Option<u64> = digits.trim().parse().ok();
        number
            .and_then(|number| number.checked_mul(unit))
            .map(Size)
            .ok_or_else(|| format!("{text:?} is not a size: use bytes, or a number with KiB, MiB or GiB"))
    }
}

/// Uses the largest unit that is exact or leaves at least two digits, and rounds down.
impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_readable = |unit: u64| self.0 >= unit && self.0.is_multiple_of(unit) || self.0 / unit >= 10;
        let (name, unit) =
            [UNITS[2], UNITS[1], UNITS[0]].into_iter().find(|(_, unit)| is_readable(*unit)).unwrap_or(UNITS[3]);
        write!(f, "{}{name}", self.0 / unit)
    }
}

impl<'de> Deserialize<'de> for Size {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Size, D::Error> {
        struct SizeVisitor;

        impl Visitor<'_> for SizeVisitor {
            type Value = Size;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a number of bytes, or a string like \"64MiB\"")
            }

            fn visit_i64<E: de::Error>(self, bytes: i64) -> Result<Size, E> {
                u64::try_from(bytes).map(Size).map_err(|_| E::custom("a size cannot be negative"))
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Size, E> {
                text.parse().map_err(E::custom)
            }
        }

        deserializer.deserialize_any(SizeVisitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_sizes_with_and_without_units() {
        let check = |text: &str, expected: Option<u64>| assert_eq!(text.parse().ok(), expected.map(Size), "{text}");
        check("0", Some(0));
        check("1048576", Some(1 << 20));
        check("64MiB", Some(64 << 20));
        check("1 GiB", Some(1 << 30));
        check("3KiB", Some(3 << 10));
        check("7B", Some(7));
        check("64MB", None);
        check("MiB", None);
        check("-1", None);
        check("99999999999GiB", None);
    }

    #[test]
    fn formats_sizes_in_the_largest_readable_unit() {
        let check = |bytes: u64, expected: &str| assert_eq!(Size(bytes).to_string(), expected);
        check(0, "0B");
        check(5_000, "5000B");
        check(64 << 20, "64MiB");
        check((57 << 20) + 12_345, "57MiB");
        check((1 << 30) + (1 << 20), "1025MiB");
        check(252 << 30, "252GiB");
    }
}
