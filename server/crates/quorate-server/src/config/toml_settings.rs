//! Parses settings in TOML.

use super::{Settings, find_nearest, keys_and_variables};

pub(super) enum TomlError {
    UnknownKey {
        key: String,
        /// Known key that may be meant.
        nearest: Option<String>,
    },
    /// Invalid TOML, or a value of the wrong type.
    Malformed(String),
}

pub(super) fn parse_toml(text: &str) -> Result<Settings, TomlError> {
    let malformed = |error: toml::de::Error| TomlError::Malformed(error.to_string().trim_end().to_owned());
    let table: toml::Table = text.parse().map_err(malformed)?;
    let known: Vec<String> = keys_and_variables().map(|(key, _)| key).filter(|key| key != "config").collect();
    for key in table.keys() {
        if !known.contains(key) {
            let nearest = find_nearest(key, known.iter().map(String::as_str)).map(str::to_owned);
            return Err(TomlError::UnknownKey { key: key.clone(), nearest });
        }
    }
    // Parsed for each part instead of with `serde(flatten)`, which would lose the line numbers in errors.
    let zookeeper = toml::from_str(text).map_err(malformed)?;
    let takeover = toml::from_str(text).map_err(malformed)?;
    Ok(Settings { zookeeper, takeover, ..toml::from_str(text).map_err(malformed)? })
}
