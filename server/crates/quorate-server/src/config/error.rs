//! `ConfigError`: reasons why a configuration is invalid.

use std::path::PathBuf;

use quorate_auth::AuthFileError;
use quorate_text::nearest::suggestion;
use thiserror::Error;

use super::LocationError;

#[derive(Debug, Error)]
pub enum ConfigError {
    #[error("cannot read the configuration file {path}")]
    Unreadable { path: PathBuf, source: std::io::Error },
    /// The file is not valid TOML, or a value has the wrong type.
    #[error("in the configuration file {path}: {message}")]
    Malformed { path: PathBuf, message: String },
    #[error("in the configuration file {path}: there is no setting {key:?}{}", suggestion(nearest.as_deref()))]
    UnknownKey {
        path: PathBuf,
        key: String,
        /// Known key that may be meant.
        nearest: Option<String>,
    },
    #[error("in the Java properties: {0}")]
    Property(String),
    /// The server would start with an empty tree beside ZooKeeper's data.
    #[error(
        "{} has ZooKeeper data that was not imported. Stop all ZooKeeper servers and import it: `{import}`; or start \
         with an empty tree: --leave-zookeeper-data", dir.display()
    )]
    NotImported { dir: PathBuf, import: String },
    #[error(transparent)]
    Location(#[from] LocationError),
    #[error(transparent)]
    Auth(#[from] AuthFileError),
    #[error("unknown environment variable {name}; did you mean {nearest}?")]
    UnknownVariable { name: String, nearest: String },
    /// A host name of this server has no address, perhaps only temporarily.
    #[error("{setting}: cannot resolve the host name in {address}")]
    Unresolved {
        /// Name of the setting, or key of the `zoo.cfg`.
        setting: &'static str,
        /// Host name and port.
        address: String,
        /// `None` for no limit.
        attempts_max: Option<u32>,
        source: std::io::Error,
    },
    #[error("{setting} cannot be {value}: {reason}")]
    Invalid {
        /// Name of the setting, or key of the `zoo.cfg`.
        setting: &'static str,
        value: String,
        /// What is wrong, and how to correct it.
        reason: String,
    },
}

impl ConfigError {
    /// Whether to retry after this number of attempts.
    #[must_use]
    pub fn is_retryable(&self, attempts: u32) -> bool {
        matches!(self, ConfigError::Unresolved { attempts_max, .. } if attempts_max.is_none_or(|max| attempts < max))
    }

    /// Whether the data directory is on a volume that is not mounted. It may be mounted before the next start.
    #[must_use]
    pub fn is_missing_volume(&self) -> bool {
        matches!(self, ConfigError::Location(LocationError::Unmounted { .. }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unresolved_name_has_its_cause_once() {
        let error = ConfigError::Unresolved {
            setting: "http",
            address: "a.example:7180".to_owned(),
            attempts_max: None,
            source: std::io::Error::other("no such name"),
        };
        let printed = format!("{:#}", anyhow::Error::from(error));
        assert_eq!(printed, "http: cannot resolve the host name in a.example:7180: no such name");
    }
}
