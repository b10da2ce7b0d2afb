//! The position of a client in the changes of a watch: `<zxid>.<index>`.
//!
//! The watches of one stream advance independently while they catch up, so an event id lists one position for each
//! watch, in the order of the watches. With the id alone, any gateway can resume every watch after its last delivered
//! event. The event id ends with the id of the [timeline] of the zxids.
//!
//! Where callers have credentials, a position also says for which names and roles it holds. A part of the caller's hash
//! is packed into an index that is too large for any change:
//!
//! ```text
//! after a txn:   zxid      .  0 1  denied (1 bit)   caller (29 bits)
//! within a txn:  zxid - 1  .  1    index (17 bits)  caller (14 bits)
//! ```

use quorate_json::Hex;

use crate::condition::timeline;
use crate::header::write_decimal;

/// The id of events within a state, from which no watch can resume.
pub(crate) const WITHIN_STATE: &str = "0x0-ffffffffffffffff";

const WITHIN_TXN: u32 = 1 << 31;
const AFTER_TXN: u32 = 1 << 30;
const IS_DENIED: u32 = 1 << 29;
const INDEX_UNIT: u32 = 1 << 14;
/// Above the number of a session's ephemerals, which one txn deletes. Leaves out [`WatchPosition::DENIED`].
const PACKED_INDEX_MAX: u32 = WITHIN_TXN / INDEX_UNIT - 2;

/// The position after one change, or, without an index, after all changes of a txn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WatchPosition {
    pub(crate) zxid: u64,
    /// Index of the last delivered change within the txn; `None` after all changes of the txn.
    pub(crate) index: Option<u32>,
    /// A part of the hash of the names and roles for which the changes were delivered.
    pub(crate) caller: Option<u32>,
}

impl WatchPosition {
    /// In an id, the index after all changes of a txn for a watch that lacks access. Its client may resume with another
    /// token. No txn has that many changes.
    pub(crate) const DENIED: u32 = u32::MAX - 1;

    /// The position after all changes up to and including `zxid`.
    pub(crate) fn after(zxid: u64) -> WatchPosition {
        WatchPosition { zxid, index: None, caller: None }
    }

    /// The same position for the caller with this [id](quorate_client::Watches::caller_id), whose last bit is constant.
    pub(crate) fn of(self, caller_id: Option<u64>) -> WatchPosition {
        WatchPosition { caller: caller_id.map(|id| (id >> 1) as u32), ..self }
    }

    /// Whether the position is known to be that of another caller.
    pub(crate) fn is_of_other_than(self, caller_id: u64) -> bool {
        self.caller.is_some() && self.pack() != self.of(Some(caller_id)).pack()
    }

    fn pack(self) -> (u64, Option<u32>) {
        match (self.index, self.caller) {
            (None, Some(caller)) => (self.zxid, Some(AFTER_TXN + caller % IS_DENIED)),
            (Some(Self::DENIED), Some(caller)) => (self.zxid, Some(AFTER_TXN + IS_DENIED + caller % IS_DENIED)),
            (Some(index @ ..=PACKED_INDEX_MAX), Some(caller)) if self.zxid > 0 => {
                (self.zxid - 1, Some(WITHIN_TXN + index * INDEX_UNIT + caller % INDEX_UNIT))
            }
            _ => (self.zxid, self.index),
        }
    }

    fn unpack(zxid: u64, index: Option<u32>) -> Option<WatchPosition> {
        let (zxid, index, caller) = match index {
            Some(bits @ AFTER_TXN..WITHIN_TXN) => {
                (zxid, (bits & IS_DENIED != 0).then_some(Self::DENIED), Some(bits % IS_DENIED))
            }
            Some(bits @ WITHIN_TXN..Self::DENIED) => {
                (zxid.checked_add(1)?, Some((bits - WITHIN_TXN) / INDEX_UNIT), Some(bits % INDEX_UNIT))
            }
            _ => (zxid, index, None),
        };
        Some(WatchPosition { zxid, index, caller })
    }

    /// Parses `0x10` or `0x10.3`.
    pub(crate) fn parse(text: &str) -> Option<WatchPosition> {
        let (zxid, index) = match text.split_once('.') {
            Some((zxid, index)) => (zxid, Some(parse_index(index)?)),
            None => (text, None),
        };
        WatchPosition::unpack(Hex::parse(zxid)?.0, index)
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
        out: &mut Vec<u8>,
    ) {
        for (at, (zxid, index)) in positions.into_iter().map(WatchPosition::pack).enumerate() {
            if at > 0 {
                out.push(b',');
            }
            Hex(zxid).write(out);
            if let Some(index) = index {
                out.push(b'.');
                write_decimal(index, out);
            }
        }
        timeline::write(timeline, out);
    }
}

fn parse_index(text: &str) -> Option<u32> {
    text.bytes().all(|digit| digit.is_ascii_digit()).then(|| text.parse().ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(positions: impl IntoIterator<Item = WatchPosition>, timeline: Option<u64>) -> String {
        let mut text = Vec::new();
        WatchPosition::write_list(positions, timeline, &mut text);
        String::from_utf8(text).unwrap()
    }

    #[test]
    fn position_round_trips() {
        for position in [
            WatchPosition::after(0),
            WatchPosition { zxid: 7, index: None, caller: Some(IS_DENIED - 1) },
            WatchPosition { zxid: 7, index: Some(WatchPosition::DENIED), caller: Some(0) },
            WatchPosition { zxid: 7, index: Some(WatchPosition::DENIED), caller: None },
            WatchPosition { zxid: 7, index: Some(0), caller: Some(0) },
            WatchPosition { zxid: 7, index: Some(PACKED_INDEX_MAX), caller: Some(INDEX_UNIT - 1) },
            WatchPosition { zxid: 0x1_0000_0002, index: Some(0), caller: None },
            WatchPosition { zxid: u64::MAX, index: Some(u32::MAX), caller: None },
        ] {
            assert_eq!(WatchPosition::parse(&id([position], None)), Some(position));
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
        let one = WatchPosition { zxid: 1, index: Some(2), caller: None };
        assert_eq!(WatchPosition::parse_list("0x1.2", 3), Some((vec![one; 3], None)));
        assert_eq!(WatchPosition::parse_list("0x1.2,0x5", 2), Some((vec![one, WatchPosition::after(5)], None)));
        assert_eq!(WatchPosition::parse_list("0x1.2,0x5", 3), None);
        assert_eq!(WatchPosition::parse_list("0x1.2,", 2), None);
        let text = id([one, WatchPosition::after(5)], Some(0xab));
        assert_eq!(text, "0x1.2,0x5-00000000000000ab");
        assert_eq!(WatchPosition::parse_list(&text, 2), Some((vec![one, WatchPosition::after(5)], Some(0xab))));
    }
}
