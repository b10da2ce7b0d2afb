//! Interleaves the entries of tenants in a queue, so that a tenant with many entries does not delay the others.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

/// Moves the first entry of each group to the front, then the second of each, and so on. Otherwise the order stays.
pub(crate) fn interleave<T, G: Ord>(queue: &mut VecDeque<T>, group_of: impl Fn(&T) -> G) {
    let mut counts: BTreeMap<G, usize> = BTreeMap::new();
    let mut entries: Vec<(usize, T)> = Vec::with_capacity(queue.len());
    for entry in queue.drain(..) {
        let count = counts.entry(group_of(&entry)).or_default();
        *count += 1;
        entries.push((*count, entry));
    }
    // Stable, unlike `sort_unstable_by_key`.
    entries.sort_by_key(|(position, _)| *position);
    queue.extend(entries.into_iter().map(|(_, entry)| entry));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_alternate_in_the_order_of_their_first_entries() {
        let mut queue: VecDeque<&str> = ["a1", "a2", "a3", "b1", "a4", "c1", "b2"].into();
        interleave(&mut queue, |entry| entry.as_bytes()[0]);
        assert_eq!(queue, ["a1", "b1", "c1", "a2", "b2", "a3", "a4"]);
    }
}
