//! `SubtreeSize`: how much space a subtree takes, and which of its parts take the most.

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::AddAssign;

use crate::Path;

#[derive(Clone, Debug, PartialEq)]
pub struct SizeQuery {
    pub path: Path,
    /// Maximum length of [`SubtreeSize::biggest`].
    pub limit: u32,
}

/// Sums over a znode and its descendants. Sizes are ordered by their memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Size {
    /// An estimate: names, data, and what each znode takes besides.
    pub memory_bytes: u64,
    pub data_bytes: u64,
    pub znodes: u64,
}

impl AddAssign for Size {
    fn add_assign(&mut self, other: Size) {
        self.memory_bytes += other.memory_bytes;
        self.data_bytes += other.data_bytes;
        self.znodes += other.znodes;
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct SubtreeSize {
    pub total: Size,
    /// Number of znodes that are left out with their descendants, because the caller may not read them.
    pub unreadable: u64,
    /// The children with the biggest subtrees, in descending order.
    pub biggest: Vec<ChildSize>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ChildSize {
    pub path: String,
    pub size: Size,
    /// The deepest descendant whose subtree has more than half of the child's memory.
    pub mostly_in: Option<String>,
}

impl ChildSize {
    #[must_use]
    pub fn path_bytes(&self) -> usize {
        self.path.len() + self.mostly_in.as_ref().map_or(0, String::len)
    }
}
