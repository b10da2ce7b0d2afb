//! `ListedNames`: the names of one znode's children, collected in slices for clients that list all of them at once.
//!
//! Names are scattered over memory, so collecting a million takes too long for one turn. They are collected for each
//! chunk of the list, together with a reference to the chunk. A change copies a chunk that is shared. So the names of a
//! chunk are valid as long as the list has that very chunk, and the reply shows the present state.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_types::limits::CHILD_NAMES_BYTES_MAX;
use quorate_types::{Caller, Names, Path, Perms};

use super::Chunk;
use crate::Tree;
use crate::slab::Slab;
use crate::znode::ZnodeId;

#[derive(Debug, Default)]
pub(crate) struct ListedNames {
    parent: Option<ZnodeId>,
    /// The joined names of each chunk, by the address of the chunk.
    parts: BTreeMap<usize, (Arc<Chunk>, Arc<str>)>,
}

impl Tree {
    /// Whether the znode has more than `count` children, and the caller may list them.
    #[must_use]
    pub fn lists_more_than(&self, count: usize, path: &Path, caller: &Caller) -> bool {
        self.lookup(path.as_str()).is_some_and(|id| self.slab[id].num_children() as usize > count)
            && self.is_visible(path.as_str(), caller)
            && self.readable(path, caller, Perms::READ).is_ok()
    }

    /// Collects about `names_max` further names of the znode's children, and forgets those of any other znode. Returns
    /// whether a read of all names now finds what it needs.
    pub fn collect_child_names(&mut self, path: &Path, names_max: usize) -> bool {
        let Some(id) = self.lookup(path.as_str()) else { return true };
        let ListedNames { parent, parts } = &mut self.listed_names;
        if parent.replace(id) != Some(id) {
            parts.clear();
        }
        parts.retain(|_, (chunk, _)| Arc::strong_count(chunk) > 1);
        let mut collected = 0;
        let mut bytes = 0;
        for chunk in self.slab[id].children().into_iter().flat_map(|children| &children.chunks) {
            if bytes > CHILD_NAMES_BYTES_MAX {
                break;
            }
            if collected >= names_max {
                return false;
            }
            let (_, part) = parts.entry(address(chunk)).or_insert_with(|| {
                let part = joined_names(chunk, &self.slab);
                collected += chunk.ids.len().max(part.len() / ORDINARY_NAME_BYTES);
                (Arc::clone(chunk), part)
            });
            bytes += part.len() + 1;
        }
        true
    }

    /// Frees the names that [`Tree::collect_child_names`] has collected.
    pub fn forget_child_names(&mut self) {
        self.listed_names = ListedNames::default();
    }

    /// `None` if the names exceed [`CHILD_NAMES_BYTES_MAX`], with a separator after each.
    pub(crate) fn child_names(&self, id: ZnodeId) -> Option<Names> {
        let Some(children) = self.slab[id].children() else { return Some(Names::default()) };
        let mut bytes = 0;
        let mut fits = |text: &str| {
            bytes += text.len() + 1;
            bytes <= CHILD_NAMES_BYTES_MAX
        };
        let names = if self.listed_names.parent == Some(id) {
            let part = |chunk: &Arc<Chunk>| match self.listed_names.parts.get(&address(chunk)) {
                Some((_, part)) => Arc::clone(part),
                None => joined_names(chunk, &self.slab),
            };
            let parts = children.chunks.iter().map(part).take_while(|part| fits(part));
            Names::from_parts(parts.collect(), children.len() as usize)
        } else {
            children.iter().map(|child| self.slab[child].name_str()).take_while(|name| fits(name)).collect()
        };
        (bytes <= CHILD_NAMES_BYTES_MAX).then_some(names)
    }
}

/// Longer names count as several in a slice.
const ORDINARY_NAME_BYTES: usize = 64;

fn address(chunk: &Arc<Chunk>) -> usize {
    Arc::as_ptr(chunk).addr()
}

fn joined_names(chunk: &Chunk, slab: &Slab) -> Arc<str> {
    // In two passes, so that the processor waits for several znodes or names at a time.
    let names: Vec<&[u8]> = chunk.ids.iter().map(|id| slab[*id].name()).collect();
    String::from_utf8(names.join(&b'/')).expect("names are UTF-8").into()
}
