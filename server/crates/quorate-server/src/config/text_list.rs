//! Lists of texts in a configuration file.

use serde::{Deserialize, Deserializer};

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a list of texts, or one text with commas")]
enum TextList {
    Text(String),
    List(Vec<String>),
}

/// Reads a list: `["a", "b"]`, or `"a,b"` as in the flag.
pub(super) fn read<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<String>>, D::Error> {
    Ok(Some(match TextList::deserialize(deserializer)? {
        TextList::Text(text) => text.split(',').map(|item| item.trim().to_owned()).collect(),
        TextList::List(items) => items,
    }))
}
