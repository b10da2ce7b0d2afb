//! The keys of an export. An unknown key is refused: with `"acls"` instead of `"acl"`, a znode would be open to all.

use std::fmt;

use serde::de::{self, Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::text::shorten;

pub(super) const HEAD: &[&str] = &["quorate_export", "path", "zxid", "cluster_id", "znodes", "partial"];
pub(super) const ZNODE: &[&str] = &["path", "data", "encoding", "mode", "ttl_ms", "acl", "stat"];
/// The keys of a znode in an archive.
pub(super) const ATTRIBUTES: &[&str] = &["mode", "ttl_ms", "acl", "stat"];
pub(super) const ACL_ENTRY: &[&str] = &["scheme", "id", "perms"];

/// Keys for the remarks of users, in any object.
const REMARKS: [&str; 2] = ["note", "comment"];

/// Maximum size of all values of an object besides `data`: several times that of the longest path and ACL. Once
/// parsed, they take many times their size.
pub(super) const FIELDS_BYTES_MAX: usize = 1024 * 1024;

pub(super) const OTHER_LIMITS: &str = "a path can have 4096 bytes, and an ACL 128 entries of 512 bytes";

/// Maximum number of insertions, deletions, replacements and swaps between a misspelt key and the known one.
const DISTANCE_MAX: usize = 2;

/// Checks the keys of an object, and the size of its values.
pub(super) fn check(json: &str, known: &'static [&'static str]) -> Result<(), serde_json::Error> {
    serde_json::Deserializer::from_str(json).deserialize_map(Keys(known))
}

pub(super) fn check_key(key: &str, known: &[&str]) -> Result<(), String> {
    if known.contains(&key) || REMARKS.contains(&key) {
        return Ok(());
    }
    let key = shorten(key);
    let distances = known.iter().map(|known| (strsim::osa_distance(&key.to_lowercase(), known), known));
    Err(match distances.min().filter(|(distance, _)| *distance <= DISTANCE_MAX) {
        Some((_, meant)) => format!("unknown key `{key}`; did you mean `{meant}`?"),
        None => format!("unknown key `{key}`; the keys are {}, and `note` for remarks", known.join(", ")),
    })
}

pub(super) fn too_long(key: &str) -> String {
    format!("`{key}` is too long: {OTHER_LIMITS}")
}

struct Keys(&'static [&'static str]);

impl<'de> Visitor<'de> for Keys {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        let mut bytes = 0;
        while let Some(key) = object.next_key::<String>()? {
            check_key(&key, self.0).map_err(de::Error::custom)?;
            let value: &RawValue = object.next_value()?;
            bytes += if key == "data" { 0 } else { value.get().len() };
            if bytes > FIELDS_BYTES_MAX {
                return Err(de::Error::custom(too_long(&key)));
            }
        }
        Ok(())
    }
}
