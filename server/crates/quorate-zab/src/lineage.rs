//! `Lineage`: the incarnation of a history, and its relations to other incarnations. Each marker and each snapshot
//! repeats it.
//!
//! ```text
//! incarnation id u64 | count u8 | ancestors ... | count u8 | overruled ids u64 ...
//! ```
//! Both lists are left out if they are empty, and so is everything if there is no id. The first formats end before the
//! id or after it.

use alloc::vec::Vec;
use quorate_types::codec::{DecodeError, Reader};
use quorate_types::{IncarnationId, TimelineId, Zxid};

/// The maximum length of each list of incarnations or timelines that a server stores or announces. Beyond it, the
/// oldest entry is dropped. A small number is enough, because only an operator's recovery or restore adds an entry.
const ENTRIES_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lineage {
    pub incarnation_id: Option<IncarnationId>,
    /// The histories from which operators have recovered this one, oldest first.
    pub ancestors: Vec<Ancestor>,
    /// The incarnations that an operator has forked from this history by mistake, while a majority was still serving
    /// it. Their servers have to halt: see `forced_recovery`.
    pub overruled: Vec<IncarnationId>,
}

/// The history from which an operator has forked a new incarnation with `quorate recover`, and the point of that fork.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ancestor {
    pub incarnation_id: Option<IncarnationId>,
    /// A second random id of the old history, which is part of its state, and changes only with a restore. It
    /// identifies a disk whose format has no incarnation id.
    pub timeline: Option<TimelineId>,
    /// The last record that the recovered disk had.
    pub zxid: Zxid,
}

impl Lineage {
    /// The lineage of a new incarnation that begins with the state of this history at `zxid`, which has `timeline`.
    #[must_use]
    pub fn recovered(&self, incarnation_id: IncarnationId, timeline: Option<TimelineId>, zxid: Zxid) -> Lineage {
        let mut ancestors = self.ancestors.clone();
        remember(&mut ancestors, Ancestor { incarnation_id: self.incarnation_id, timeline, zxid });
        Lineage { incarnation_id: Some(incarnation_id), ancestors, overruled: Vec::new() }
    }

    /// The zxid at which this history was last recovered.
    #[must_use]
    pub fn recovered_at(&self) -> Option<Zxid> {
        self.ancestors.last().map(|ancestor| ancestor.zxid)
    }

    /// Completes the lineage of a record with that of the records `before` it. A record in one of the first
    /// formats lacks the id or the lists, which does not mean that they were removed.
    pub(crate) fn inherit(&mut self, before: &Lineage) {
        self.incarnation_id = self.incarnation_id.or(before.incarnation_id);
        if self.ancestors.is_empty() {
            self.ancestors.clone_from(&before.ancestors);
        }
        if self.overruled.is_empty() {
            self.overruled.clone_from(&before.overruled);
        }
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let Some(incarnation_id) = self.incarnation_id else { return };
        out.extend(incarnation_id.0.to_le_bytes());
        if self.ancestors.is_empty() && self.overruled.is_empty() {
            return;
        }
        out.push(self.ancestors.len() as u8);
        for ancestor in &self.ancestors {
            put_optional(out, ancestor.incarnation_id.map(|id| id.0));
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
            lineage.incarnation_id = Some(IncarnationId(reader.u64()?));
        }
        if reader.remaining() == 0 {
            return Ok(lineage);
        }
        for _ in 0..reader.u8()? {
            let incarnation_id = read_optional(reader)?.map(IncarnationId);
            let timeline = read_optional(reader)?.map(TimelineId);
            lineage.ancestors.push(Ancestor { incarnation_id, timeline, zxid: reader.zxid()? });
        }
        for _ in 0..reader.u8()? {
            lineage.overruled.push(IncarnationId(reader.u64()?));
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
        let founded = Lineage { incarnation_id: Some(IncarnationId(7)), ..Lineage::default() };
        assert_eq!(encoded(&founded), 7_u64.to_le_bytes());
    }

    #[test]
    fn newest_ancestors_are_kept_and_decoded() {
        let mut lineage = Lineage::default();
        for number in 1..=300 {
            let timeline = (number % 2 == 0).then_some(TimelineId(number));
            lineage = lineage.recovered(IncarnationId(number), timeline, Zxid(number));
            lineage.overruled.push(IncarnationId(0));
            assert_eq!(Lineage::decode(&mut Reader::new(encoded(&lineage).into())).as_ref(), Ok(&lineage));
        }
        assert_eq!(lineage.ancestors.len(), ENTRIES_MAX);
        assert_eq!(lineage.recovered_at(), Some(Zxid(300)));
    }
}
