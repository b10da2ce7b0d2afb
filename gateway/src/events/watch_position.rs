//! The position of a client in the changes of a watch: `<zxid>.<index>`.
//!
//! The watches of one stream advance independently while they catch up, so an event id lists one position for each
//! watch, in the order of the watches. With the id alone, any gateway can resume every watch after its last delivered
//! event. The event id ends with the id of the [timeline] of the zxids.

use std::fmt::{self, Write};

use quorate_json::Hex;

use crate::condition::timeline;

/// The position after one change, or, without an index, after all changes of a txn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WatchPosition {
    pub(crate) zxid: u64,
    /// Index of the last delivered change within the txn; `None` after all changes of the txn.
    pub(crate) index: Option<u32>,
}

impl WatchPosition {
    /// In an id, the index after all changes of a txn for a watch that lacks access. Its client may resume with another
    /// token. No txn has that many changes, so older gateways understand the position, too.
    pub(crate) const DENIED: u32 = u32::MAX - 1;

    /// The position after all changes up to and including `zxid`.
    pub(crate) fn after(zxid: u64) -> WatchPosition {
        WatchPosition { zxid, index: None }
    }

    /// Parses `0x10` or `0x10.3`.
    pub(crate) fn parse(text: &str) -> Option<WatchPosition> {
        let (zxid, index) = match text.split_once('.') {
            Some((zxid, index)) => (zxid, Some(parse_index(index)?)),
            None => (text, None),
        };
        Some(WatchPosition { zxid: Hex::parse(zxid)?.0, index })
    }

    /// Parses an event id: a position for each watch, or a single position for all of them, then the id of the
    /// timeline, if any.
    pub(crate) fn parse_list(text: &str, watch_count: usize) -> Option<(Vec<WatchPosition>, Option<u64>)> {
        let (text, timeline) = timeline::split(text);
        let positions = text.split(',').map(WatchPosition::parse).collect::<Option<Vec<_>>>()?;
        match positions.as_slice() {
            [single] => Some((vec![*single; watch_count], timeline)),
            _ => (positions.len() == watch_count).then_some((positions, timeline)),
        }
    }

    /// Appends an event id to `out`.
    pub(crate) fn write_list(
        positions: impl IntoIterator<Item = WatchPosition>,
        timeline: Option<u64>,
        out: &mut String,
    ) {
        for (at, position) in positions.into_iter().enumerate() {
            if at > 0 {
                out.push(',');
            }
            write!(out, "{position}").expect("writing to a string succeeds");
        }
        timeline::push(timeline, out);
    }
}

fn parse_index(text: &str) -> Option<u32> {
    text.bytes().all(|digit| digit.is_ascii_digit()).then(|| text.parse().ok())?
}

impl fmt::Display for WatchPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Hex(self.zxid).fmt(f)?;
        match self.index {
            Some(index) => write!(f, ".{index}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_round_trips() {
        for position in [
            WatchPosition::after(0),
            WatchPosition { zxid: 0x1_0000_0002, index: Some(0) },
            WatchPosition { zxid: u64::MAX, index: Some(u32::MAX) },
        ] {
            assert_eq!(WatchPosition::parse(&position.to_string()), Some(position));
        }
    }

    #[test]
    fn malformed_position_is_rejected() {
        for text in
            ["", ".", "1", "16.2", "0x", "0x1.", "0x1.x", "0x1.-1", "0x1.+1", "0x1.4294967296", "0x1.0.0", "0x1 "]
        {
            assert_eq!(WatchPosition::parse(text), None, "{text:?}");
        }
    }

    #[test]
    fn list_has_one_position_per_watch_or_one_for_all() {
        let one = WatchPosition { zxid: 1, index: Some(2) };
        assert_eq!(WatchPosition::parse_list("0x1.2", 3), Some((vec![one; 3], None)));
        assert_eq!(WatchPosition::parse_list("0x1.2,0x5", 2), Some((vec![one, WatchPosition::after(5)], None)));
        assert_eq!(WatchPosition::parse_list("0x1.2,0x5", 3), None);
        assert_eq!(WatchPosition::parse_list("0x1.2,", 2), None);
        let mut text = String::new();
        WatchPosition::write_list([one, WatchPosition::after(5)], Some(0xab), &mut text);
        assert_eq!(text, "0x1.2,0x5-00000000000000ab");
        assert_eq!(WatchPosition::parse_list(&text, 2), Some((vec![one, WatchPosition::after(5)], Some(0xab))));
    }
}
