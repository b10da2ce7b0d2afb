//! `Path`: valid paths of znodes. Every API applies the same rules.

use alloc::string::String;
use core::fmt;

use crate::limits::{HIGHEST_PATH_BYTES, PATH_BYTES_MAX, PATH_COMPONENTS_MAX};

/// The shortest suffix of a sequential znode.
const SEQUENCE_SUFFIX: &str = "0000000000";

/// An absolute, valid path: `/`, or `/` and non-empty components separated by `/`.
///
/// The rules are ZooKeeper's (`PathUtils.validatePath`), applied to code points, and the maxima [`HIGHEST_PATH_BYTES`]
/// and [`PATH_COMPONENTS_MAX`]. No component is empty, `.` or `..`. Forbidden characters are control characters
/// (U+0000-001F, U+007F-009F), surrogates and private-use characters (U+D800-F8FF), U+FFF0-FFFF, and everything above
/// U+FFFF (two surrogates in Java).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Path(String);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathError {
    NotAbsolute,
    /// Ends with `/`, and is not the root.
    TrailingSlash,
    /// Offset in bytes of the empty component.
    EmptyComponent(usize),
    /// Offset in bytes of the component `.` or `..`.
    RelativeComponent(usize),
    /// Offset in bytes of a forbidden character.
    BadCharacter(usize),
    TooLong {
        bytes: usize,
        max: usize,
    },
    /// More than [`PATH_COMPONENTS_MAX`] components.
    TooDeep,
}

impl Path {
    /// A path of at most [`PATH_BYTES_MAX`].
    ///
    /// # Errors
    /// [`PathError`] for the first violated rule.
    pub fn new(path: impl Into<String>) -> Result<Path, PathError> {
        Path::with_limit(path.into(), PATH_BYTES_MAX)
    }

    /// A path of at most [`HIGHEST_PATH_BYTES`].
    ///
    /// # Errors
    /// [`PathError`] for the first violated rule.
    pub fn new_long(path: impl Into<String>) -> Result<Path, PathError> {
        Path::with_limit(path.into(), HIGHEST_PATH_BYTES)
    }

    /// The path that a sequential create requests. It may end with `/`, because the server appends digits.
    ///
    /// # Errors
    /// [`PathError`] if the path with digits at its end is invalid.
    pub fn new_sequential_prefix(path: impl Into<String>) -> Result<Path, PathError> {
        Path::prefix_with_limit(path.into(), PATH_BYTES_MAX)
    }

    /// As [`Path::new_sequential_prefix`], for a path of at most [`HIGHEST_PATH_BYTES`].
    ///
    /// # Errors
    /// [`PathError`] if the path with digits at its end is invalid.
    pub fn new_long_sequential_prefix(path: impl Into<String>) -> Result<Path, PathError> {
        Path::prefix_with_limit(path.into(), HIGHEST_PATH_BYTES)
    }

    fn with_limit(path: String, bytes_max: usize) -> Result<Path, PathError> {
        validate(&path, bytes_max)?;
        Ok(Path(path))
    }

    fn prefix_with_limit(mut path: String, bytes_max: usize) -> Result<Path, PathError> {
        let length = path.len();
        path.push_str(SEQUENCE_SUFFIX);
        validate(&path, bytes_max)?;
        path.truncate(length);
        Ok(Path(path))
    }

    #[must_use]
    pub fn root() -> Path {
        Path(String::from("/"))
    }

    /// Appends this path to `root`, which must not be `/`: within `/a`, the path `/b` becomes `/a/b`, and `/` becomes
    /// `/a`.
    ///
    /// # Errors
    /// [`PathError::TooLong`].
    pub fn within(&self, root: &str) -> Result<Path, PathError> {
        let below = if self.is_root() { "" } else { &self.0 };
        let mut path = String::with_capacity(root.len() + below.len());
        path.push_str(root);
        path.push_str(below);
        check_length(&path, PATH_BYTES_MAX)?;
        Ok(Path(path))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    #[must_use]
    pub fn into_string(self) -> String {
        self.0
    }

    #[must_use]
    pub fn is_root(&self) -> bool {
        self.0.len() == 1
    }

    /// `None` for the root.
    #[must_use]
    pub fn parent(&self) -> Option<&str> {
        parent(&self.0)
    }

    /// The last component; empty for the root and for a sequential prefix that ends with `/`.
    #[must_use]
    pub fn name(&self) -> &str {
        name(&self.0)
    }

    pub fn components(&self) -> impl Iterator<Item = &str> {
        components(&self.0)
    }
}

/// The parent of a valid path; `None` for the root.
#[must_use]
pub fn parent(path: &str) -> Option<&str> {
    match path.rfind('/') {
        _ if path.len() <= 1 => None,
        Some(0) => Some("/"),
        Some(slash) => Some(&path[..slash]),
        None => None,
    }
}

/// The last component of a valid path; empty for the root.
#[must_use]
pub fn name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or("")
}

/// The components of a valid path, from the root down.
pub fn components(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|component| !component.is_empty())
}

/// The path of the child `name` of `parent`.
#[must_use]
pub fn join(parent: &str, name: &str) -> String {
    let mut path = String::with_capacity(parent.len() + 1 + name.len());
    if parent.len() > 1 {
        path.push_str(parent);
    }
    path.push('/');
    path.push_str(name);
    path
}

/// Whether the valid path `path` equals `ancestor` or is below it.
#[must_use]
pub fn is_at_or_below(path: &str, ancestor: &str) -> bool {
    ancestor.len() <= 1 || path.strip_prefix(ancestor).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn check_length(path: &str, max: usize) -> Result<(), PathError> {
    if path.len() > max { Err(PathError::TooLong { bytes: path.len(), max }) } else { Ok(()) }
}

fn validate(path: &str, bytes_max: usize) -> Result<(), PathError> {
    let bytes = path.as_bytes();
    if bytes.first() != Some(&b'/') {
        return Err(PathError::NotAbsolute);
    }
    check_length(path, bytes_max)?;
    if bytes.len() == 1 {
        return Ok(());
    }
    if bytes.last() == Some(&b'/') {
        return Err(PathError::TrailingSlash);
    }
    let mut begin = 1;
    let mut components = 1;
    let mut at = 1;
    // Every request has a path, so this loop handles ASCII characters without decoding them.
    while let Some(byte) = bytes.get(at) {
        match byte {
            b'/' => {
                check_component(&bytes[begin..at], begin)?;
                begin = at + 1;
                components += 1;
                if components > PATH_COMPONENTS_MAX {
                    return Err(PathError::TooDeep);
                }
            }
            0x20..=0x7e => {}
            _ => match path[at..].chars().next() {
                Some(c) if !is_forbidden(c) => at += c.len_utf8() - 1,
                _ => return Err(PathError::BadCharacter(at)),
            },
        }
        at += 1;
    }
    check_component(&bytes[begin..], begin)
}

/// Checks a component that begins at byte `at` of its path.
fn check_component(component: &[u8], at: usize) -> Result<(), PathError> {
    match component {
        b"" => Err(PathError::EmptyComponent(at)),
        b"." | b".." => Err(PathError::RelativeComponent(at)),
        _ => Ok(()),
    }
}

fn is_forbidden(c: char) -> bool {
    matches!(c, '\u{0}'..='\u{1f}' | '\u{7f}'..='\u{9f}' | '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..='\u{10ffff}')
}

impl AsRef<str> for Path {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

impl fmt::Display for PathError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PathError::NotAbsolute => f.write_str("a path must begin with '/'"),
            PathError::TrailingSlash => f.write_str("a path must not end with '/'"),
            PathError::EmptyComponent(at) => write!(f, "empty component at byte {at}: remove the extra '/'"),
            PathError::RelativeComponent(at) => write!(f, "component '.' or '..' at byte {at}: use the full path"),
            PathError::BadCharacter(at) => write!(
                f,
                "forbidden character at byte {at}: control characters, private-use characters and characters from \
                 U+FFF0 on are not allowed"
            ),
            PathError::TooLong { bytes, max } => write!(f, "{bytes} bytes, more than the maximum of {max}"),
            PathError::TooDeep => write!(f, "more than {PATH_COMPONENTS_MAX} names"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    #[test]
    fn paths_follow_the_rules_of_zookeeper() {
        let check = |path: &str, expected| assert_eq!(Path::new(path).err(), expected, "{path:?}");
        check("/", None);
        check("/a/b", None);
        check("/a b/ü/漢", None);
        check("/...", None);
        check("", Some(PathError::NotAbsolute));
        check("a", Some(PathError::NotAbsolute));
        check("/a/", Some(PathError::TrailingSlash));
        check("/a//b", Some(PathError::EmptyComponent(3)));
        check("/a/./b", Some(PathError::RelativeComponent(3)));
        check("/a/..", Some(PathError::RelativeComponent(3)));
        check("/a\u{0}", Some(PathError::BadCharacter(2)));
        check("/a\u{1f}", Some(PathError::BadCharacter(2)));
        check("/ab/\u{7f}", Some(PathError::BadCharacter(4)));
        check("/\u{e000}", Some(PathError::BadCharacter(1)));
        check("/\u{fff0}", Some(PathError::BadCharacter(1)));
        check("/\u{1f600}", Some(PathError::BadCharacter(1)));
        check("/ü/ü\u{80}", Some(PathError::BadCharacter(6)));
        check("/ü//\u{80}", Some(PathError::EmptyComponent(4)));
        let too_long = |bytes, max| Some(PathError::TooLong { bytes, max });
        check(&"/x".repeat(PATH_BYTES_MAX), too_long(2 * PATH_BYTES_MAX, PATH_BYTES_MAX));
        let longest = alloc::format!("/{}", "x".repeat(HIGHEST_PATH_BYTES - 1));
        assert_eq!(Path::new_long(longest.as_str()).map(|path| path.as_str().len()), Ok(HIGHEST_PATH_BYTES));
        let too_long = too_long(HIGHEST_PATH_BYTES + 1, HIGHEST_PATH_BYTES);
        assert_eq!(Path::new_long(alloc::format!("{longest}x")).err(), too_long);
        assert_eq!(Path::new("/x".repeat(PATH_COMPONENTS_MAX)).err(), None);
        assert_eq!(Path::new_long("/x".repeat(PATH_COMPONENTS_MAX + 1)).err(), Some(PathError::TooDeep));
    }

    #[test]
    fn sequential_prefix_may_end_with_slash() {
        assert_eq!(Path::new_sequential_prefix("/q/").map(|p| p.as_str().len()), Ok(3));
        assert_eq!(Path::new_sequential_prefix("/q//").err(), Some(PathError::EmptyComponent(3)));
        assert_eq!(Path::new_sequential_prefix("").err(), Some(PathError::NotAbsolute));
    }

    #[test]
    fn sequential_prefix_leaves_space_for_the_suffix() {
        let check = |new: fn(String) -> Result<Path, PathError>, max: usize| {
            let longest = alloc::format!("/{}", "x".repeat(max - SEQUENCE_SUFFIX.len() - 1));
            assert_eq!(new(longest.clone()).map(Path::into_string), Ok(longest.clone()));
            assert_eq!(new(longest + "x").err(), Some(PathError::TooLong { bytes: max + 1, max }));
        };
        check(Path::new_sequential_prefix, PATH_BYTES_MAX);
        check(Path::new_long_sequential_prefix, HIGHEST_PATH_BYTES);
    }

    #[test]
    fn paths_have_parents_names_and_components() {
        let path = Path::new("/a/b/c").unwrap();
        assert_eq!(path.parent(), Some("/a/b"));
        assert_eq!(path.name(), "c");
        assert_eq!(path.components().collect::<Vec<_>>(), ["a", "b", "c"]);
        assert_eq!(Path::new("/a").unwrap().parent(), Some("/"));
        assert_eq!(Path::root().parent(), None);
        assert!(is_at_or_below("/a/b", "/a") && is_at_or_below("/a", "/a") && is_at_or_below("/x", "/"));
        assert!(!is_at_or_below("/ab", "/a"));
    }
}
