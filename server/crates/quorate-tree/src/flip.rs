//! `Flip`: a fault of the memory, which the simulator inflicts on a state.

use crate::Tree;
use crate::digest::Digest;

/// A bit of a znode's value that changes without a txn.
#[derive(Clone, Copy, Debug)]
pub struct Flip<'a> {
    pub path: &'a str,
    /// Counted from the start of the value, and on from there at its end.
    pub bit: usize,
    /// The bit flipped before the value was hashed, so that only a comparison with other servers can find it.
    pub is_in_digest: bool,
}

impl Tree {
    /// Returns `false` if there is no such znode, or its value is empty.
    pub fn flip(&mut self, Flip { path, bit, is_in_digest }: Flip<'_>) -> bool {
        let Some(id) = self.lookup(path).filter(|id| !self.slab[*id].bytes().is_empty()) else { return false };
        let mut value = self.slab[id].bytes().to_vec();
        let at = bit / 8 % value.len();
        value[at] ^= 1 << (bit % 8);
        if is_in_digest {
            self.save_version(id);
            self.update_digest(id, path, Digest::subtract);
        }
        self.slab[id].replace_data(Some(&value), &self.values);
        if is_in_digest {
            self.update_digest(id, path, Digest::add);
        }
        true
    }
}
