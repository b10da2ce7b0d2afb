//! Text output of results.

use std::borrow::Cow;
use std::fmt::Write as _;

use bytes::Bytes;
use quorate_client::{Event, Stat};
pub(crate) use quorate_json::words::{count_of, format_duration, format_size};

use crate::document::hex;
use crate::rfc3339;

/// Writes control characters as `\n` or `\u{1b}`, so that the text of another user can neither add lines nor command
/// the terminal. Backslashes stay: scripts read paths and ids that have them.
pub fn escape_line(text: &str) -> Cow<'_, str> {
    if !text.contains(char::is_control) {
        return text.into();
    }
    escape_unless(text, |_| false).into()
}

/// As [`escape_line`], but keeps line breaks and tabs. Bytes that are not UTF-8 become `\xff`.
pub fn escape_lines(text: impl AsRef<[u8]>) -> String {
    let is_layout = |rest: &str| rest.starts_with(['\n', '\t']) || rest.starts_with("\r\n");
    let chunks = text.as_ref().utf8_chunks();
    chunks.map(|chunk| escape_unless(chunk.valid(), is_layout) + &chunk.invalid().escape_ascii().to_string()).collect()
}

/// `is_kept` gets the text from a control character on.
fn escape_unless(text: &str, is_kept: impl Fn(&str) -> bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for (at, character) in text.char_indices() {
        match character.is_control() && !is_kept(&text[at..]) {
            true => escaped.extend(character.escape_debug()),
            false => escaped.push(character),
        }
    }
    escaped
}

/// Formats a stat like zkCli, but with RFC 3339 times.
pub(crate) fn stat_block(stat: &Stat) -> String {
    let lines = [
        ("cZxid", hex(stat.czxid)),
        ("ctime", rfc3339(stat.ctime_ms)),
        ("mZxid", hex(stat.mzxid)),
        ("mtime", rfc3339(stat.mtime_ms)),
        ("pZxid", hex(stat.pzxid)),
        ("cversion", stat.cversion.to_string()),
        ("dataVersion", stat.version.to_string()),
        ("aclVersion", stat.aversion.to_string()),
        ("ephemeralOwner", hex(stat.ephemeral_owner)),
        ("dataLength", stat.data_length.to_string()),
        ("numChildren", stat.num_children.to_string()),
    ];
    lines.iter().fold(String::new(), |mut block, (name, value)| {
        // Writing to a String cannot fail.
        let _ = writeln!(block, "{name} = {value}");
        block
    })
}

/// Formats bytes as a hex dump: offset, hexadecimal digits, characters.
pub(crate) fn hex_dump(data: &[u8]) -> String {
    let mut table = String::new();
    for (at, row) in data.chunks(16).enumerate() {
        let digits: Vec<String> = row.iter().map(|byte| format!("{byte:02x}")).collect();
        let shown = |byte: &u8| if byte.is_ascii_graphic() || *byte == b' ' { char::from(*byte) } else { '.' };
        let characters: String = row.iter().map(shown).collect();
        let _ = writeln!(table, "{:08x}  {:<47}  |{characters}|", at * 16, digits.join(" "));
    }
    table
}

/// Formats a change on one line. Line breaks in data are escaped; binary data is shown by its size. An event has
/// previous data only if its watch has asked for it.
pub(crate) fn event_line(event: &Event, with_data: bool) -> String {
    let Event { kind, path, zxid, stat, data, previous_data, .. } = event;
    let mut line = format!("{:<7} {path} zxid={} version={}", kind.as_str(), hex(*zxid), stat.version);
    if with_data {
        let _ = write!(line, " data={}", data.as_ref().map_or("null".to_owned(), data_on_a_line));
    }
    if let Some(previous) = previous_data {
        let _ = write!(line, " previous={}", data_on_a_line(previous));
    }
    line
}

/// Formats data on one line: text in quotes, with line breaks escaped; binary data by its size.
pub(crate) fn data_on_a_line(data: &Bytes) -> String {
    match std::str::from_utf8(data) {
        Ok(text) => format!("{text:?}"),
        Err(_) => format!("({} bytes)", data.len()),
    }
}

/// Returns the last segment of a path; the root's is `/`.
pub(crate) fn name_of(path: &str) -> &str {
    match path.rsplit_once('/') {
        Some((_, name)) if !name.is_empty() => name,
        _ => path,
    }
}

/// Returns the number of segments of a path.
pub(crate) fn depth_of(path: &str) -> usize {
    if path == "/" { 0 } else { path.matches('/').count() }
}

/// Returns the start of a path or a name that may be too long for a message.
pub(crate) fn shorten(text: &str) -> String {
    const CHARACTERS_MAX: usize = 200;
    text.char_indices().nth(CHARACTERS_MAX).map_or_else(|| text.to_owned(), |(end, _)| format!("{}...", &text[..end]))
}

#[cfg(test)]
mod tests {
    use quorate_client::EventKind;

    use super::*;

    #[test]
    fn stat_has_the_format_of_zkcli() {
        let stat = Stat { czxid: 16, version: 3, num_children: 2, ..Stat::default() };
        let block = stat_block(&stat);
        let lines: Vec<_> = block.lines().collect();
        assert_eq!(lines.len(), 11);
        assert_eq!(lines[0], "cZxid = 0x10");
        assert_eq!(lines[6], "dataVersion = 3");
        assert_eq!(lines[8], "ephemeralOwner = 0x0");
    }

    #[test]
    fn hex_dump_has_16_bytes_in_a_row() {
        let dump = hex_dump(b"0123456789abcdef\n");
        let expected = "\
00000000  30 31 32 33 34 35 36 37 38 39 61 62 63 64 65 66  |0123456789abcdef|
00000010  0a                                               |.|\n";
        assert_eq!(dump, expected);
    }

    #[test]
    fn event_is_one_line() {
        let event = Event {
            zxid: 16,
            index: 0,
            kind: EventKind::Changed,
            path: "/a".into(),
            stat: Stat { version: 2, ..Stat::default() },
            data: Some(Bytes::from_static(b"x\ny")),
            previous_data: None,
        };
        assert_eq!(event_line(&event, false), "changed /a zxid=0x10 version=2");
        assert_eq!(event_line(&event, true), r#"changed /a zxid=0x10 version=2 data="x\ny""#);
    }

    #[test]
    fn paths_have_names_and_depths() {
        assert_eq!((name_of("/"), depth_of("/")), ("/", 0));
        assert_eq!((name_of("/a/b"), depth_of("/a/b")), ("b", 2));
    }

    #[test]
    fn nouns_agree_with_their_counts() {
        let texts = [(0, "znode"), (1, "znode"), (1, "watch"), (2, "watch")].map(|(count, noun)| count_of(count, noun));
        assert_eq!(texts, ["0 znodes", "1 znode", "1 watch", "2 watches"]);
    }
}
