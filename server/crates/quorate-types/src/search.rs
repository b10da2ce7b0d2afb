//! `Search`: a text that the names or the data of znodes may contain.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use core::ops::Range;

use memchr::memmem;

/// Bytes of data that an excerpt has before and after the text: together about a line.
const CONTEXT_BYTES: usize = 40;

/// The parts of a znode that are searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchTarget {
    Names,
    Data,
    Both,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Search {
    /// In lower case, unless `matches_case` is set.
    text: Vec<u8>,
    target: SearchTarget,
    matches_case: bool,
}

impl Search {
    /// Unless `matches_case` is set, the letters A to Z are the same as a to z.
    #[must_use]
    pub fn new(text: &str, target: SearchTarget, matches_case: bool) -> Search {
        let text = if matches_case { text.as_bytes().to_vec() } else { text.as_bytes().to_ascii_lowercase() };
        Search { text, target, matches_case }
    }

    #[must_use]
    pub fn text_bytes(&self) -> usize {
        self.text.len()
    }

    #[must_use]
    pub fn reads_data(&self) -> bool {
        self.target != SearchTarget::Names
    }

    /// Whether names are searched, and the last name in `path` contains the text.
    #[must_use]
    pub fn is_in_name(&self, path: &str) -> bool {
        let name = path.rsplit('/').next().unwrap_or_default();
        self.target != SearchTarget::Data && self.find(name.as_bytes()).is_some()
    }

    /// The offset of the first occurrence of the text, if data is searched.
    #[must_use]
    pub fn find_in_data(&self, data: &[u8]) -> Option<usize> {
        self.reads_data().then(|| self.find(data))?
    }

    /// The bytes around the occurrence at `offset`. An excerpt of UTF-8 is UTF-8.
    #[must_use]
    pub fn excerpt(&self, data: &[u8], offset: usize) -> Range<usize> {
        let is_boundary = |at: &usize| data.get(*at).is_none_or(|byte| byte & 0b1100_0000 != 0b1000_0000);
        let end = offset + self.text.len();
        let first = (offset.saturating_sub(CONTEXT_BYTES)..offset).find(is_boundary);
        let last = (end..=data.len().min(end + CONTEXT_BYTES)).rfind(is_boundary);
        first.unwrap_or(offset)..last.unwrap_or(end)
    }

    /// Takes linear time, for any text and any bytes.
    fn find(&self, bytes: &[u8]) -> Option<usize> {
        let bytes = if self.matches_case { Cow::Borrowed(bytes) } else { Cow::Owned(bytes.to_ascii_lowercase()) };
        memmem::find(&bytes, &self.text)
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    #[test]
    fn only_the_chosen_parts_are_searched() {
        let found = |target| {
            let search = Search::new("db", target, false);
            (search.is_in_name("/app/DB-1"), search.find_in_data(b"host=Db"))
        };
        assert_eq!(found(SearchTarget::Both), (true, Some(5)));
        assert_eq!(found(SearchTarget::Names), (true, None));
        assert_eq!(found(SearchTarget::Data), (false, Some(5)));
        assert!(!Search::new("db", SearchTarget::Both, false).is_in_name("/db/host"), "only the last name counts");
        assert!(!Search::new("db", SearchTarget::Both, true).is_in_name("/DB"));
    }

    #[test]
    fn excerpt_of_text_has_whole_characters() {
        let search = Search::new("x", SearchTarget::Data, false);
        let data = format!("{0}x{0}", "漢".repeat(100));
        let excerpt = search.excerpt(data.as_bytes(), search.find_in_data(data.as_bytes()).unwrap());
        assert_eq!(&data[excerpt], format!("{0}x{0}", "漢".repeat(13)));
        assert_eq!(search.excerpt(b"x", 0), 0..1);
        assert_eq!(search.excerpt(b"\x80x\x80", 1), 1..3);
    }
}
