//! The id of a timeline at the end of entity tags and event ids: `-` and sixteen hexadecimal digits.
//!
//! A timeline is the history that zxids belong to. The same zxid means different changes in two ensembles, and in one
//! ensemble before and after a restore. The id of the timeline tells these changes apart.

use bytes::BufMut;

const ID_DIGITS: usize = 16;

/// Appends the id, if there is one, to an entity tag or an event id.
pub(crate) fn write(id: Option<u64>, out: &mut impl BufMut) {
    if let Some(id) = id {
        out.put_slice(&suffix(id));
    }
}

fn suffix(id: u64) -> [u8; 1 + ID_DIGITS] {
    let mut text = [b'-'; 1 + ID_DIGITS];
    for (at, digit) in text[1..].iter_mut().rev().enumerate() {
        *digit = b"0123456789abcdef"[(id >> (4 * at) & 15) as usize];
    }
    text
}

/// Splits `text` into the part before the id and the id, if there is one.
pub(crate) fn split(text: &str) -> (&str, Option<u64>) {
    let parts = text.rsplit_once('-').and_then(|(rest, digits)| Some((rest, parse(digits)?)));
    parts.map_or((text, None), |(rest, id)| (rest, Some(id)))
}

fn parse(digits: &str) -> Option<u64> {
    let is_id = digits.len() == ID_DIGITS && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    is_id.then(|| u64::from_str_radix(digits, 16).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeline_id_is_split_from_text() {
        let mut text = b"0x10.3,0x5".to_vec();
        write(None, &mut text);
        write(Some(0xab), &mut text);
        let text = String::from_utf8(text).unwrap();
        assert_eq!(text, "0x10.3,0x5-00000000000000ab");
        assert_eq!(split(&text), ("0x10.3,0x5", Some(0xab)));
        for other in ["", "0x10", "0x10-0x12-3", "0x10-0x12--3", "0x10-00000000000000a", "0x10-+0000000000000ab"] {
            assert_eq!(split(other), (other, None));
        }
    }
}
