//! `Mode`: the kind of a znode.

use std::time::Duration;

use quorate_client::{CreateMode, Error, Reason};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The kind of a new znode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// Exists until it is deleted.
    #[default]
    Persistent,
    /// Persistent, with ten digits appended to the name: the number of children created in the parent so far.
    Sequential,
    /// Deleted when the request's session ends.
    Ephemeral,
    /// Ephemeral, with digits appended.
    EphemeralSequential,
    /// Deleted 10 s after the deletion of its last child.
    Container,
    /// Deleted when it has had no child and no change of data for `ttl_ms`.
    Ttl,
    /// TTL, with digits appended.
    TtlSequential,
}

impl Mode {
    /// Combines the mode with the parameter `ttl_ms`, which only the TTL modes have.
    pub fn with_ttl(self, ttl_ms: Option<u64>) -> Result<CreateMode, Error> {
        let ttl = ttl_ms.map(Duration::from_millis);
        match (self, ttl) {
            (Mode::Ttl, Some(ttl)) => Ok(CreateMode::Ttl(ttl)),
            (Mode::TtlSequential, Some(ttl)) => Ok(CreateMode::TtlSequential(ttl)),
            (Mode::Ttl | Mode::TtlSequential, None) => {
                Err(Error::new(Reason::BadArguments, "the modes ttl and ttl-sequential require ttl_ms"))
            }
            (_, Some(_)) => {
                Err(Error::new(Reason::BadArguments, "ttl_ms is only for the modes ttl and ttl-sequential"))
            }
            (Mode::Persistent, None) => Ok(CreateMode::Persistent),
            (Mode::Sequential, None) => Ok(CreateMode::PersistentSequential),
            (Mode::Ephemeral, None) => Ok(CreateMode::Ephemeral),
            (Mode::EphemeralSequential, None) => Ok(CreateMode::EphemeralSequential),
            (Mode::Container, None) => Ok(CreateMode::Container),
        }
    }

    /// Returns the mode of `mode`, and its `ttl_ms` if it has one.
    pub fn split(mode: CreateMode) -> (Mode, Option<u64>) {
        let ttl_ms = |ttl: Duration| Some(u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX));
        match mode {
            CreateMode::Persistent => (Mode::Persistent, None),
            CreateMode::PersistentSequential => (Mode::Sequential, None),
            CreateMode::Ephemeral => (Mode::Ephemeral, None),
            CreateMode::EphemeralSequential => (Mode::EphemeralSequential, None),
            CreateMode::Container => (Mode::Container, None),
            CreateMode::Ttl(ttl) => (Mode::Ttl, ttl_ms(ttl)),
            CreateMode::TtlSequential(ttl) => (Mode::TtlSequential, ttl_ms(ttl)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modes_survive_json() {
        let hour = Duration::from_secs(3600);
        for mode in [CreateMode::Persistent, CreateMode::Ephemeral, CreateMode::Container, CreateMode::Ttl(hour)] {
            let (document, ttl_ms) = Mode::split(mode);
            assert_eq!(document.with_ttl(ttl_ms).unwrap(), mode);
        }
        assert!(Mode::Ttl.with_ttl(None).is_err() && Mode::Persistent.with_ttl(Some(1)).is_err());
    }
}
