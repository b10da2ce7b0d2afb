//! `Names`: a compact list of the names of a znode's children.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;

/// Names that are joined by `/`, which no name contains. No name is empty.
#[derive(Clone, Debug)]
pub struct Names {
    storage: Storage,
    count: usize,
}

#[derive(Clone, Debug)]
enum Storage {
    Own(String),
    /// The parts of a long list, which the replies to several clients share. No part is empty.
    Shared(Box<[Arc<str>]>),
}

impl Names {
    /// A list of `count` names that shares its parts. Each part has at least one name.
    #[must_use]
    pub fn from_parts(parts: Box<[Arc<str>]>, count: usize) -> Names {
        Names { storage: Storage::Shared(parts), count }
    }

    /// Consecutive parts of the list. Each has at least one name, and `/` between its names.
    pub fn parts(&self) -> impl Iterator<Item = &str> + Clone {
        let (own, shared) = match &self.storage {
            Storage::Own(joined) => (Some(joined.as_str()).filter(|joined| !joined.is_empty()), &[][..]),
            Storage::Shared(parts) => (None, &parts[..]),
        };
        own.into_iter().chain(shared.iter().map(|part| &**part))
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> + Clone {
        self.parts().flat_map(|part| part.split('/'))
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Bytes of all names, including the separators.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.parts().map(|part| part.len() + 1).sum::<usize>().saturating_sub(1)
    }
}

impl Default for Names {
    fn default() -> Names {
        Names { storage: Storage::Own(String::new()), count: 0 }
    }
}

impl PartialEq for Names {
    fn eq(&self, other: &Names) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Names {}

impl<'a> FromIterator<&'a str> for Names {
    fn from_iter<I: IntoIterator<Item = &'a str>>(names: I) -> Names {
        let mut joined = String::new();
        let mut count = 0;
        for name in names {
            if count > 0 {
                joined.push('/');
            }
            joined.push_str(name);
            count += 1;
        }
        Names { storage: Storage::Own(joined), count }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    #[test]
    fn names_keep_their_order() {
        for names in [&[][..], &["a"], &["b", "a", "ü b"]] {
            let all: Names = names.iter().copied().collect();
            assert_eq!(all.iter().collect::<Vec<_>>(), names);
            assert_eq!((all.len(), all.is_empty()), (names.len(), names.is_empty()));
            assert_eq!(all.bytes(), names.join("/").len());
        }
    }

    #[test]
    fn list_of_parts_equals_list_of_names() {
        let shared = Names::from_parts(["a/b".into(), "c".into()].into(), 3);
        assert_eq!((shared.bytes(), shared), (5, ["a", "b", "c"].into_iter().collect()));
    }
}
