//! `Failure`: why a command failed, in the words of ZooKeeper's shell.

use std::{fmt, io};

use quorate_types::Code;
use quorate_types::path::PathError;

/// Numbers of `KeeperException.Code`.
pub(super) const CONNECTION_LOSS: i32 = Code::Unavailable.zookeeper();
pub(super) const MARSHALLING_ERROR: i32 = -5;
pub(super) const NO_NODE: i32 = Code::NoNode.zookeeper();
pub(super) const NO_WATCHER: i32 = Code::NoWatcher.zookeeper();
pub(super) const SESSION_EXPIRED: i32 = Code::SessionExpired.zookeeper();
pub(super) const AUTH_FAILED: i32 = Code::AuthFailed.zookeeper();
const BAD_ARGUMENTS: i32 = Code::BadArguments.zookeeper();
pub(super) const BAD_VERSION: i32 = Code::BadVersion.zookeeper();
const INVALID_ACL: i32 = Code::InvalidAcl.zookeeper();
const NEW_CONFIG_NO_QUORUM: i32 = Code::ServersNotReady.zookeeper();
const NODE_EXISTS: i32 = Code::NodeExists.zookeeper();
const NOT_EMPTY: i32 = Code::NotEmpty.zookeeper();
const NOT_READ_ONLY: i32 = -119;
pub(super) const NO_AUTH: i32 = Code::NoAuth.zookeeper();
const NO_CHILDREN_FOR_EPHEMERALS: i32 = Code::NoChildrenForEphemerals.zookeeper();
const QUOTA_EXCEEDED: i32 = Code::QuotaExceeded.zookeeper();
const RECONFIG_IN_PROGRESS: i32 = Code::ReconfigInProgress.zookeeper();

/// Codes that are shown as `KeeperErrorCode = NAME`.
const NAMES: [(i32, &str); 16] = [
    (-1, "SystemError"),
    (-2, "RuntimeInconsistency"),
    (-3, "DataInconsistency"),
    (CONNECTION_LOSS, "ConnectionLoss"),
    (MARSHALLING_ERROR, "MarshallingError"),
    (-6, "Unimplemented"),
    (-7, "OperationTimeout"),
    (-100, "APIError"),
    (SESSION_EXPIRED, "Session expired"),
    (AUTH_FAILED, "AuthFailed"),
    (-118, "Session moved"),
    (-120, "Ephemeral node on local session"),
    (NO_WATCHER, "No such watcher"),
    (-123, "Reconfig is disabled"),
    (-124, "Session closed because client failed to authenticate"),
    (-127, "Op throttled due to high load"),
];

#[derive(Debug)]
pub(super) enum Failure {
    /// The server refused the request, or there is no connection.
    Refused {
        /// Number of a `KeeperException.Code`.
        code: i32,
        /// Path in the request; may be empty.
        path: String,
    },
    UnknownCommand(String),
    /// Invalid arguments, or another failure.
    Other(String),
    /// Standard output was closed.
    Output(io::Error),
}

impl Failure {
    /// Exit code of `zkCli.sh`.
    pub(super) fn exit_code(&self) -> u8 {
        match self {
            Failure::UnknownCommand(_) => 127,
            Failure::Refused { .. } | Failure::Other(_) | Failure::Output(_) => 1,
        }
    }

    /// The znode does not exist.
    pub(super) fn no_node(path: &str) -> Failure {
        Failure::Refused { code: NO_NODE, path: path.to_owned() }
    }

    /// Whether the znode does not exist.
    pub(super) fn is_no_node(&self) -> bool {
        matches!(self, Failure::Refused { code: NO_NODE, .. })
    }

    pub(super) fn invalid_path(path: &str, error: PathError) -> Failure {
        let because = |reason: &str, at| format!("Invalid path string \"{path}\" caused by {reason} @{at}");
        Failure::Other(match error {
            _ if path.is_empty() => "Path length must be > 0".to_owned(),
            PathError::NotAbsolute => "Path must start with / character".to_owned(),
            PathError::TrailingSlash => "Path must not end with / character".to_owned(),
            PathError::EmptyComponent(at) => because("empty node name specified", at),
            PathError::RelativeComponent(at) => because("relative paths not allowed", at),
            PathError::BadCharacter(at) => because("invalid character", at),
            other => format!("Invalid path string \"{path}\": {other}"),
        })
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::Output(error)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (code, path) = match self {
            Failure::Refused { code, path } => (*code, path),
            Failure::UnknownCommand(name) => return write!(f, "Command not found: {name}"),
            Failure::Other(text) => return f.write_str(text),
            Failure::Output(error) => return write!(f, "cannot write to standard output: {error}"),
        };
        let sentence = match code {
            NO_NODE => "Node does not exist:",
            NODE_EXISTS => "Node already exists:",
            NOT_EMPTY => "Node not empty:",
            NO_CHILDREN_FOR_EPHEMERALS => "Ephemerals cannot have children:",
            NOT_READ_ONLY => "Not a read-only call:",
            INVALID_ACL => "Acl is not valid :",
            NO_AUTH => "Insufficient permission :",
            BAD_ARGUMENTS => "Arguments are not valid :",
            BAD_VERSION => "version No is not valid :",
            QUOTA_EXCEEDED => "Quota has exceeded :",
            RECONFIG_IN_PROGRESS => return f.write_str("Another reconfiguration is in progress: try again later"),
            NEW_CONFIG_NO_QUORUM => {
                return f.write_str(
                    "No quorum of the new configuration is connected and up to date: try again when its servers are",
                );
            }
            code => {
                match NAMES.iter().find(|(number, _)| *number == code) {
                    Some((_, name)) => write!(f, "KeeperErrorCode = {name}")?,
                    None => write!(f, "KeeperErrorCode = Unknown error {code}")?,
                }
                return if path.is_empty() { Ok(()) } else { write!(f, " for {path}") };
            }
        };
        write!(f, "{sentence} {path}")
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::Path;

    use super::*;

    #[test]
    fn messages_are_those_of_zookeepers_shell() {
        let check = |code, path: &str, text: &str| {
            assert_eq!(Failure::Refused { code, path: path.to_owned() }.to_string(), text);
        };
        check(-101, "/a", "Node does not exist: /a");
        check(-110, "/a", "Node already exists: /a");
        check(-103, "/a", "version No is not valid : /a");
        check(-4, "/a", "KeeperErrorCode = ConnectionLoss for /a");
        check(-123, "", "KeeperErrorCode = Reconfig is disabled");
        check(-999, "/a", "KeeperErrorCode = Unknown error -999 for /a");
        let path = |path: &str| Failure::invalid_path(path, Path::new(path).unwrap_err()).to_string();
        assert_eq!(path(""), "Path length must be > 0");
        assert_eq!(path("a"), "Path must start with / character");
        assert_eq!(path("/a/"), "Path must not end with / character");
        assert_eq!(path("/e1//b"), r#"Invalid path string "/e1//b" caused by empty node name specified @4"#);
    }
}
