//! Text that people write or save: settings, tokens, passwords, certificates, exports.
//!
//! Editors and shells on Windows begin a file with a byte order mark, which also says whether the file is in UTF-16.
//! Everything here returns the text in UTF-8 without the mark. Other input, such as Latin-1, passes unchanged.

#[cfg(feature = "units")]
pub mod duration;
pub mod nearest;
#[cfg(feature = "units")]
pub mod size;

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;

/// Reads a text file.
///
/// # Errors
/// The file cannot be read, has a zero byte, or is damaged UTF-16.
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    read_all(decode(File::open(path)?)?)
}

/// Reads a file that may also be binary, such as a key store.
///
/// # Errors
/// The file cannot be read.
pub fn read_text_or_binary(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    read_all(to_utf8(File::open(path)?))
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
    String::from_utf8(read_all(decode(input)?)?).map_err(|error| {
        let before = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
        invalid(&format!("line {line} is not in UTF-8: save the file as UTF-8"))
    })
}

/// Returns a reader of the text, for input that may be long or arrives slowly. It fails at a zero byte, and at damage
/// in UTF-16.
///
/// # Errors
/// The beginning of the input cannot be read.
pub fn decode(input: impl Read) -> io::Result<impl Read> {
    let mut input = BufReader::new(input);
    let is_utf16 = matches!(input.fill_buf()?.first(), Some(0xfe | 0xff));
    Ok(Text { decoded: to_utf8(input), is_utf16, last: [0; 3] })
}

fn to_utf8(input: impl Read) -> impl Read {
    // The decoder drops the end of its last character if the caller's buffer has no room for it.
    BufReader::new(DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input))
}

fn read_all(mut input: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// What the decoder puts in place of damage: U+FFFD.
const REPLACEMENT: [u8; 3] = [0xef, 0xbf, 0xbd];

/// Refuses zero bytes, of which UTF-16 without a mark is full, and the replacements in damaged UTF-16.
struct Text<R> {
    decoded: R,
    is_utf16: bool,
    /// The last bytes of decoded UTF-16. A read may end within a character.
    last: [u8; 3],
}

impl<R: Read> Read for Text<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.decoded.read(buffer)?;
        let text = &buffer[..length];
        if text.contains(&0) {
            return Err(invalid("it has a zero byte, as binary files and UTF-16 without a mark do: use text in UTF-8"));
        }
        if self.is_utf16 {
            for &byte in text {
                self.last = [self.last[1], self.last[2], byte];
                if self.last == REPLACEMENT {
                    return Err(invalid("it is damaged UTF-16: save the file as UTF-8"));
                }
            }
        }
        Ok(length)
    }
}

fn invalid(message: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_encodings_give_the_same_text() {
        // The odd length puts some pairs of surrogates across the ends of the buffer.
        let text = "/ä \u{1f512}\r\n".repeat(20_000);
        let marked = format!("\u{feff}{text}");
        let utf16 = |to_bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(to_bytes).collect();
        for file in [text.clone().into(), marked.clone().into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            let file: Vec<u8> = file;
            assert!(to_string(&file[..]).is_ok_and(|read| read == text), "{:?}", &file[..4]);
        }
    }

    #[test]
    fn other_input_passes_unchanged() {
        // The last two are the starts of key stores: PKCS #12 and JKS.
        for input in [&b""[..], b"1", b"caf\xe9", b"\xef\xbb", b"\x30\x82\x00", b"\xfe\xed\xfe\xed"] {
            assert_eq!(read_all(to_utf8(input)).expect("memory is readable"), input);
        }
    }

    #[test]
    fn damaged_utf16_is_refused() {
        // One more byte, as `echo >> file` leaves it, at each place in the reader's buffer.
        let extended = (0..130).map(|length| [&b"\xff\xfe"[..], &b"a\0".repeat(length), b"\n"].concat());
        let half_of_a_pair = b"\xfe\xff\xd8\x3d\0a".to_vec();
        for input in extended.chain([half_of_a_pair]) {
            let read = to_string(&input[..]);
            assert!(read.is_err_and(|error| error.to_string().contains("damaged UTF-16")), "{input:?}");
        }
        assert!(to_string("\u{fffd}".as_bytes()).is_ok_and(|text| text == "\u{fffd}"));
    }

    #[test]
    fn error_names_the_invalid_line_or_encoding() {
        for (input, part) in [(&b"a\nb\n\xe4\n"[..], "line 3"), (b"a\0b\0", "zero byte"), (b"\0a\0b", "zero byte")] {
            assert!(to_string(input).is_err_and(|error| error.to_string().contains(part)), "{input:?}");
        }
    }
}
