//! `Hex`: the text form of 64-bit ids in JSON, in headers and in event ids: `0x` and hexadecimal digits.
//!
//! As JSON numbers, the ids would lose bits in languages that have only floating-point numbers.

use std::fmt;

use bytes::BufMut;
use serde::{Serialize, Serializer};

/// `0x` and sixteen digits.
const TEXT_BYTES_MAX: usize = 18;

/// A zxid, a session id or a cluster id, formatted as `0x..`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hex(pub u64);

impl Hex {
    /// Parses `0x` and 1 to 16 hexadecimal digits of either case.
    pub fn parse(text: &str) -> Option<Hex> {
        let digits = text.strip_prefix("0x")?;
        if digits.len() > 16 || digits.starts_with('+') {
            return None;
        }
        u64::from_str_radix(digits, 16).ok().map(Hex)
    }

    /// Parses a zxid that a user has written: as [`Hex::parse`] does, or in decimal, as most programs print numbers.
    pub fn parse_hex_or_decimal(text: &str) -> Option<Hex> {
        let is_decimal = text.bytes().all(|byte| byte.is_ascii_digit());
        if is_decimal { text.parse().ok().map(Hex) } else { Hex::parse(text) }
    }

    /// Appends the text to `out`.
    pub fn write(self, out: &mut impl BufMut) {
        out.put_slice(self.bytes(&mut [0; TEXT_BYTES_MAX]));
    }

    fn text(self, buffer: &mut [u8; TEXT_BYTES_MAX]) -> &str {
        std::str::from_utf8(self.bytes(buffer)).expect("hexadecimal digits are ASCII")
    }

    fn bytes(self, buffer: &mut [u8; TEXT_BYTES_MAX]) -> &[u8] {
        let mut at = buffer.len();
        let mut rest = self.0;
        loop {
            at -= 1;
            buffer[at] = b"0123456789abcdef"[(rest & 15) as usize];
            rest >>= 4;
            if rest == 0 {
                break;
            }
        }
        at -= 2;
        buffer[at..at + 2].copy_from_slice(b"0x");
        &buffer[at..]
    }
}

impl fmt::Display for Hex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text(&mut [0; TEXT_BYTES_MAX]))
    }
}

impl Serialize for Hex {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.text(&mut [0; TEXT_BYTES_MAX]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hex_round_trips() {
        for number in [0, 1, 15, 16, 0x1_0000_0002, u64::MAX - 1, u64::MAX] {
            let text = Hex(number).to_string();
            assert_eq!(text, format!("{number:#x}"));
            assert_eq!(Hex::parse(&text), Some(Hex(number)));
            let mut written = Vec::new();
            Hex(number).write(&mut written);
            assert_eq!(written, text.as_bytes());
        }
        assert_eq!(Hex::parse("0xAbC"), Some(Hex(0xabc)));
    }

    #[test]
    fn malformed_hex_is_rejected() {
        for text in ["", "0x", "x1", "1", "0X1", "0x1g", "0x+1", "0x-1", " 0x1", "0x1 ", "0x10000000000000000"] {
            assert_eq!(Hex::parse(text), None, "{text:?}");
        }
    }
}
