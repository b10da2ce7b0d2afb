//! `Lineage`: the founding of a history, and its relations to other foundings. Each marker and each snapshot repeats it.
//!
//! ```text
//! founding id u64 | count u8 | ancestors ... | count u8 | overruled ids u64 ...
//! ```
//! Both lists are left out if they are empty, and so is everything if there is no id. Earlier releases stop reading
//! before the id or after it, and drop the rest from the markers and snapshots that they write.

use alloc::vec::Vec;
use quorate_types::codec::{DecodeError, Reader};
use quorate_types::{FoundingId, TimelineId, Zxid};

/// Maximum length of each list in a lineage or a provenance, beyond which the oldest entry is dropped. Only an action
/// of an operator adds an entry.
const ENTRIES_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lineage {
    pub founding_id: Option<FoundingId>,
    /// The histories from which operators have recovered this one, oldest first.
    pub ancestors: Vec<Ancestor>,
    /// The recoveries from this history that a serving majority has overruled: see `recovery`.
    pub overruled: Vec<FoundingId>,
}

/// A history as it was when an operator recovered a disk with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ancestor {
    pub founding_id: Option<FoundingId>,
    /// Identifies the history on disks that lack its founding id.
    pub timeline: Option<TimelineId>,
    /// The last record that the recovered disk had.
    pub zxid: Zxid,
}

impl Lineage {
    /// The lineage of a new founding that begins with the state of this history at `zxid`, which has `timeline`.
    #[must_use]
    pub fn recovered(&self, founding_id: FoundingId, timeline: Option<TimelineId>, zxid: Zxid) -> Lineage {
        let mut ancestors = self.ancestors.clone();
        remember(&mut ancestors, Ancestor { founding_id: self.founding_id, timeline, zxid });
        Lineage { founding_id: Some(founding_id), ancestors, overruled: Vec::new() }
    }

    /// The zxid at which this history was last recovered.
    #[must_use]
    pub fn recovered_at(&self) -> Option<Zxid> {
        self.ancestors.last().map(|ancestor| ancestor.zxid)
    }

    /// Takes the parts that a record has left out from the lineage before that record.
    pub(crate) fn inherit(&mut self, before: &Lineage) {
        self.founding_id = self.founding_id.or(before.founding_id);
        if self.ancestors.is_empty() {
            self.ancestors.clone_from(&before.ancestors);
        }
        if self.overruled.is_empty() {
            self.overruled.clone_from(&before.overruled);
        }
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let Some(founding_id) = self.founding_id else { return };
        out.extend(founding_id.0.to_le_bytes());
        if self.ancestors.is_empty() && self.overruled.is_empty() {
            return;
        }
        out.push(self.ancestors.len() as u8);
        for ancestor in &self.ancestors {
            put_optional(out, ancestor.founding_id.map(|id| id.0));
            put_optional(out, ancestor.timeline.map(|id| id.0));
            out.extend(ancestor.zxid.0.to_le_bytes());
        }
        out.push(self.overruled.len() as u8);
        for id in &self.overruled {
            out.extend(id.0.to_le_bytes());
        }
    }

    pub(crate) fn decode(reader: &mut Reader) -> Result<Lineage, DecodeError> {
        let mut lineage = Lineage::default();
        if reader.remaining() > 0 {
            lineage.founding_id = Some(FoundingId(reader.u64()?));
        }
        if reader.remaining() == 0 {
            return Ok(lineage);
        }
        for _ in 0..reader.u8()? {
            let founding_id = read_optional(reader)?.map(FoundingId);
            let timeline = read_optional(reader)?.map(TimelineId);
            lineage.ancestors.push(Ancestor { founding_id, timeline, zxid: reader.zxid()? });
        }
        for _ in 0..reader.u8()? {
            lineage.overruled.push(FoundingId(reader.u64()?));
        }
        Ok(lineage)
    }
}

/// Adds an entry to a list that lacks it, within [`ENTRIES_MAX`].
pub(crate) fn remember<T: PartialEq>(list: &mut Vec<T>, entry: T) {
    if list.contains(&entry) {
        return;
    }
    if list.len() >= ENTRIES_MAX {
        list.remove(0);
    }
    list.push(entry);
}

fn put_optional(out: &mut Vec<u8>, number: Option<u64>) {
    out.push(number.is_some().into());
    if let Some(number) = number {
        out.extend(number.to_le_bytes());
    }
}

fn read_optional(reader: &mut Reader) -> Result<Option<u64>, DecodeError> {
    match reader.u8()? {
        0 => Ok(None),
        _ => reader.u64().map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(lineage: &Lineage) -> Vec<u8> {
        let mut bytes = Vec::new();
        lineage.encode(&mut bytes);
        bytes
    }

    #[test]
    fn history_without_recoveries_has_the_format_of_earlier_releases() {
        assert_eq!(encoded(&Lineage::default()), []);
        let founded = Lineage { founding_id: Some(FoundingId(7)), ..Lineage::default() };
        assert_eq!(encoded(&founded), 7_u64.to_le_bytes());
    }

    #[test]
    fn newest_ancestors_are_kept_and_decoded() {
        let mut lineage = Lineage::default();
        for number in 1..=300 {
            let timeline = (number % 2 == 0).then_some(TimelineId(number));
            lineage = lineage.recovered(FoundingId(number), timeline, Zxid(number));
            lineage.overruled.push(FoundingId(0));
            assert_eq!(Lineage::decode(&mut Reader::new(encoded(&lineage).into())).as_ref(), Ok(&lineage));
        }
        assert_eq!(lineage.ancestors.len(), ENTRIES_MAX);
        assert_eq!(lineage.recovered_at(), Some(Zxid(300)));
    }
}
