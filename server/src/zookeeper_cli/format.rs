//! Output formats of ZooKeeper's shell.

use std::fmt::Write as _;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use quorate_types::{Perms, Stat};

/// Bytes on a line of [`hex_dump`].
const DUMP_BYTES: usize = 16;

/// Lines of a znode's metadata.
pub(super) fn stat(stat: &Stat) -> String {
    let zone = TimeZone::try_system().unwrap_or(TimeZone::UTC);
    format!(
        "cZxid = {}\nctime = {}\nmZxid = {}\nmtime = {}\npZxid = {}\ncversion = {}\ndataVersion = {}\naclVersion = {}\n\
         ephemeralOwner = {}\ndataLength = {}\nnumChildren = {}",
        stat.czxid,
        date(stat.ctime_ms, &zone),
        stat.mzxid,
        date(stat.mtime_ms, &zone),
        stat.pzxid,
        stat.cversion,
        stat.version,
        stat.aversion,
        stat.ephemeral_owner,
        stat.data_length,
        stat.num_children
    )
}

/// Formats milliseconds since the Unix epoch like Java's `Date`: `Mon Dec 21 18:53:07 UTC 2026`.
fn date(milliseconds: i64, zone: &TimeZone) -> String {
    let time = Timestamp::from_millisecond(milliseconds).unwrap_or_default();
    time.to_zoned_datetime(zone.clone()).strftime("%a %b %d %H:%M:%S %Z %Y").to_string()
}

/// Formats names as `[a, b]`.
pub(super) fn list<N: AsRef<str>>(names: &[N]) -> String {
    let names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
    format!("[{}]", names.join(", "))
}

/// Formats permissions as letters, such as `cdrwa`.
pub(super) fn permissions(granted: Perms) -> String {
    let letters =
        [(Perms::CREATE, 'c'), (Perms::DELETE, 'd'), (Perms::READ, 'r'), (Perms::WRITE, 'w'), (Perms::ADMIN, 'a')];
    letters.into_iter().filter(|(permission, _)| granted.intersects(*permission)).map(|(_, letter)| letter).collect()
}

/// Formats data as hexadecimal numbers and text, 16 bytes on a line; empty for empty data.
pub(super) fn hex_dump(data: &[u8]) -> String {
    if data.is_empty() {
        return String::new();
    }
    let line = "-".repeat(3 * DUMP_BYTES + 1);
    let numbers: String = (0..DUMP_BYTES).map(|column| format!("  {column:x}")).collect();
    let border = format!("+--------+{line}+{}+", "-".repeat(DUMP_BYTES));
    let mut dump = format!("         +{line}+\n         |{numbers} |\n{border}");
    for (row, bytes) in data.chunks(DUMP_BYTES).enumerate() {
        let hex: String = bytes.iter().map(|byte| format!(" {byte:02x}")).collect();
        let is_visible = |byte: &u8| matches!(byte, b' '..=b'~');
        let text: String = bytes.iter().map(|byte| if is_visible(byte) { char::from(*byte) } else { '.' }).collect();
        let offset = row * DUMP_BYTES;
        let hex_width = 3 * DUMP_BYTES;
        // Writing to a string cannot fail.
        let _ = write!(dump, "\n|{offset:08x}|{hex:hex_width$} |{text:DUMP_BYTES$}|");
    }
    format!("{dump}\n{border}")
}

#[cfg(test)]
mod tests {
    use quorate_types::{SessionId, Zxid};

    use super::*;

    #[test]
    fn stats_have_eleven_lines() {
        let ephemeral =
            Stat { czxid: Zxid(0x1_0000_0002), cversion: -1, ephemeral_owner: SessionId(0x2a), ..Stat::default() };
        let text = stat(&ephemeral);
        assert_eq!(text.lines().count(), 11);
        for line in ["cZxid = 0x100000002", "cversion = -1", "ephemeralOwner = 0x2a", "numChildren = 0"] {
            assert!(text.lines().any(|other| other == line), "{line} is missing in {text}");
        }
    }

    #[test]
    fn dates_are_those_of_java() {
        assert_eq!(date(0, &TimeZone::UTC), "Thu Jan 01 00:00:00 UTC 1970");
        assert_eq!(date(1_797_879_187_123, &TimeZone::UTC), "Mon Dec 21 18:53:07 UTC 2026");
    }

    #[test]
    fn data_is_dumped_in_hexadecimal() {
        let expected = "
         +-------------------------------------------------+
         |  0  1  2  3  4  5  6  7  8  9  a  b  c  d  e  f |
+--------+-------------------------------------------------+----------------+
|00000000| 6f 6e 65 0a 20 7e 7f ff 30 31 32 33 34 35 36 37 |one. ~..01234567|
|00000010| 38                                              |8               |
+--------+-------------------------------------------------+----------------+";
        assert_eq!(format!("\n{}", hex_dump(b"one\n ~\x7f\xff012345678")), expected);
        assert_eq!(hex_dump(b""), "");
    }

    #[test]
    fn lists_have_brackets_and_permissions_are_letters() {
        assert_eq!(list(&["a", "b"]), "[a, b]");
        assert_eq!(list::<&str>(&[]), "[]");
        assert_eq!(permissions(Perms::ALL), "cdrwa");
        assert_eq!(permissions(Perms::READ.union(Perms::ADMIN)), "ra");
    }
}
