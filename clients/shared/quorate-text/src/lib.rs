//! Text that people write or save: settings, tokens, passwords, certificates, exports.
//!
//! Editors and shells on Windows begin a file with a byte order mark, or save it in UTF-16. Everything here returns the
//! text in UTF-8 without the mark. Other input, such as Latin-1 or a binary key store, passes unchanged.

pub mod duration;
pub mod nearest;

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

/// Reads a file.
///
/// # Errors
/// The file cannot be read, or is damaged UTF-16.
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    decode(File::open(path)?)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads a file that must be Unicode.
///
/// # Errors
/// The file cannot be read, or is neither UTF-8 nor UTF-16.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    to_string(File::open(path)?)
}

/// Reads input that must be Unicode, to its end.
///
/// # Errors
/// The input cannot be read, or is neither UTF-8 nor UTF-16.
pub fn to_string(input: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    decode(input)?.read_to_end(&mut bytes)?;
    String::from_utf8(bytes).map_err(|error| {
        let before = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
        invalid(&format!("line {line} is not in UTF-8"))
    })
}

/// Returns a reader of the text, for input that may be long or arrives slowly. Waits for the first two bytes.
///
/// # Errors
/// The input cannot be read.
pub fn decode<'a>(mut input: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut first = Vec::new();
    input.by_ref().take(2).read_to_end(&mut first)?;
    if first == b"\xef\xbb" {
        input.by_ref().take(1).read_to_end(&mut first)?;
    }
    // Without a mark, the zero byte in the first character shows UTF-16.
    let is_big_endian = match first[..] {
        [0xff, 0xfe] | [1..0x80, 0] => Some(false),
        [0xfe, 0xff] | [0, 1..0x80] => Some(true),
        _ => None,
    };
    if matches!(first[..], [0xff, 0xfe] | [0xfe, 0xff] | [0xef, 0xbb, 0xbf]) {
        first.clear();
    }
    let input = io::Cursor::new(first).chain(input);
    Ok(match is_big_endian {
        Some(is_big_endian) => {
            Box::new(Utf16 { input: BufReader::new(Box::new(input)), is_big_endian, decoded: io::Cursor::default() })
        }
        None => Box::new(input),
    })
}

/// Converts UTF-16 to UTF-8.
struct Utf16<'a> {
    input: BufReader<Box<dyn Read + 'a>>,
    is_big_endian: bool,
    decoded: io::Cursor<String>,
}

impl Utf16<'_> {
    /// Decodes the input that has arrived. Waits for more only to complete a character.
    fn decode_next(&mut self) -> io::Result<String> {
        let mut units = Vec::new();
        let is_incomplete = |units: &[u16]| units.last().is_none_or(|last| (0xd800..0xdc00).contains(last));
        while is_incomplete(&units) || self.input.buffer().len() >= 2 {
            let mut pair = [0; 2];
            if self.input.read(&mut pair[..1])? == 0 {
                break;
            }
            if self.input.read(&mut pair[1..])? == 0 {
                return Err(invalid("it is damaged UTF-16"));
            }
            units.push(if self.is_big_endian { u16::from_be_bytes(pair) } else { u16::from_le_bytes(pair) });
        }
        String::from_utf16(&units).map_err(|_| invalid("it is damaged UTF-16"))
    }
}

impl Read for Utf16<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.decoded.position() == self.decoded.get_ref().len() as u64 {
            self.decoded = io::Cursor::new(self.decode_next()?);
        }
        self.decoded.read(buffer)
    }
}

fn invalid(problem: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{problem}: save the file as UTF-8"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_encodings_give_the_same_text() {
        // The odd length puts some pairs of surrogates across the ends of the buffer.
        let text = "/ä \u{1f512}\r\n".repeat(20_000);
        for marked in [text.clone(), format!("\u{feff}{text}")] {
            let utf16 = |to_bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(to_bytes).collect();
            for file in [marked.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
                assert!(to_string(&file[..]).is_ok_and(|read| read == text), "{:?}", &file[..4]);
            }
        }
    }

    #[test]
    fn other_input_passes_unchanged() {
        // The last two are the starts of key stores: PKCS #12 and JKS.
        for input in [&b""[..], b"1", b"caf\xe9", b"\xef\xbb", b"\x30\x82\x00", b"\xfe\xed\xfe\xed"] {
            let mut read = Vec::new();
            decode(input).and_then(|mut text| text.read_to_end(&mut read)).expect("memory is readable");
            assert_eq!(read, input);
        }
    }

    #[test]
    fn error_names_the_invalid_line_or_encoding() {
        for (input, part) in
            [(&b"a\nb\n\xe4\n"[..], "line 3"), (b"\xff\xfea\0b", "UTF-16"), (b"\xff\xfe\0\xd8", "UTF-16")]
        {
            assert!(to_string(input).is_err_and(|error| error.to_string().contains(part)), "{input:?}");
        }
    }
}
