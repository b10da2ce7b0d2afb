//! Reads the configuration file, and the Java properties that ZooKeeper's scripts pass.

use std::path::{Path, PathBuf};

use super::toml_settings::{TomlError, parse_toml};
use super::{ConfigError, LocationError, MemberList, Settings, volumes, zoo_cfg};

/// The configuration file from which a server has its members.
#[derive(Clone, Debug, PartialEq)]
pub struct MemberFile {
    path: PathBuf,
    flags: Box<Settings>,
}

impl MemberFile {
    /// Returns `None` unless the `flags` leave the members to a file.
    pub(super) fn of(flags: &Settings) -> Option<MemberFile> {
        match (&flags.config, &flags.member) {
            (Some(path), None) => Some(MemberFile { path: path.clone(), flags: Box::new(flags.clone()) }),
            _ => None,
        }
    }

    /// Returns the members that the next start would have; `None` if the file cannot be used.
    #[must_use]
    pub fn read(&self) -> Option<MemberList> {
        read(&self.path, &self.flags).ok()?.member
    }
}

/// Reads a configuration file, in TOML or a `zoo.cfg`, and adds the settings that follow from Java properties. `flags`
/// has these properties, and the other settings from flags and the environment.
pub(super) fn read(path: &Path, flags: &Settings) -> Result<Settings, ConfigError> {
    let bytes = quorate_text::read(path).map_err(|source| ConfigError::Unreadable { path: path.to_owned(), source })?;
    let malformed = |message| ConfigError::Malformed { path: path.to_owned(), message };
    let text = zoo_cfg::decode(&bytes);
    if zoo_cfg::is_zoo_cfg(path, &text) {
        // `myid` is in `dataDir`.
        let explain = |message| missing_data_dir(&text).map_or_else(|| malformed(message), ConfigError::Location);
        return zoo_cfg::read(&text, flags).map_err(explain);
    }
    let text = quorate_text::to_string(&bytes[..]).map_err(|error| malformed(error.to_string()))?;
    let settings = parse_toml(&text).map_err(|problem| match problem {
        TomlError::UnknownKey { key, nearest } => ConfigError::UnknownKey { path: path.to_owned(), key, nearest },
        TomlError::Malformed(message) => malformed(message),
    })?;
    let properties = read_properties(&flags.clone().or(settings.clone()))?;
    Ok(settings.or(properties))
}

/// Returns an error if the `dataDir` of a `zoo.cfg` is empty because its volume is not mounted.
fn missing_data_dir(text: &str) -> Option<LocationError> {
    let data_dir = PathBuf::from(zoo_cfg::java_properties(text.as_bytes()).ok()?.remove("dataDir")?);
    let has_files = std::fs::read_dir(&data_dir).is_ok_and(|mut entries| entries.next().is_some());
    if has_files {
        return None;
    }
    let volume = volumes::missing_volume(&data_dir)?;
    let remedy = "If the volume no longer exists, delete its line in /etc/fstab".to_owned();
    Some(LocationError::Unmounted { configured: data_dir, volume, remedy })
}

/// Returns the settings that the Java properties and the `zookeeper_config` in `settings` specify. A key has no effect
/// if `settings` also has the setting itself.
pub(super) fn read_properties(settings: &Settings) -> Result<Settings, ConfigError> {
    let Some(path) = &settings.zookeeper.zookeeper_config else {
        return zoo_cfg::read_java(settings).map_err(ConfigError::Property);
    };
    let bytes = quorate_text::read(path).map_err(|source| ConfigError::Unreadable { path: path.clone(), source })?;
    zoo_cfg::read_client_rules(&zoo_cfg::decode(&bytes), settings)
        .map_err(|message| ConfigError::Malformed { path: path.clone(), message })
}
