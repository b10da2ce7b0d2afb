//! `Failure`: the failure of a command, with its message and exit code.

use std::fmt;
use std::io;

use quorate_client::{Error, Reason};
use serde::Serialize;

/// Meaning of the exit codes, for `--help`.
pub const EXIT_CODES: &str = "\
Exit codes:
  0  done
  1  other failure
  2  wrong usage
  3  no such znode, parent, tenant or server
  4  precondition failed, for example: the znode exists, has another version
     or has children, or a server is not ready
  5  permission denied
  6  no server reachable, or the ensemble has no quorum
  7  timed out, also while waiting for a lock or for leadership
  8  lock or leadership lost";

/// Appends the exit codes to the examples, for the long help.
pub fn with_exit_codes(examples: &str) -> String {
    format!("{examples}\n\n{EXIT_CODES}")
}

/// Failure of a command.
#[derive(Debug)]
pub enum Failure {
    /// The client library returned an error.
    Client(Error),
    /// A change of a multi failed, so none was made.
    Change {
        /// Number of the change, from 1.
        number: usize,
        /// Total number of changes in the multi.
        total: usize,
        /// Error of the change.
        error: Error,
    },
    /// A transaction of `apply` or `undo` failed, or `setAcl -R` was refused at its top.
    Apply {
        /// Number of changes in the transactions before it.
        made: u64,
        /// Error of the transaction.
        error: Error,
    },
    /// The request timed out because the ensemble has no quorum.
    NoQuorum {
        /// Text that names the missing servers and says what to do; `None` if they are not known.
        missing: Option<String>,
        /// The timeout error.
        error: Error,
    },
    /// `undo` would destroy later changes. The text lists them, and says what to do.
    Conflict(String),
    /// Invalid arguments.
    Usage(String),
    /// Other failure. The text has the cause and what to do.
    Other(String),
    /// Timed out while waiting for a lock or for leadership.
    WaitTimeout(String),
    /// The lock or leadership was lost.
    Lost(String),
    /// The command of `lock` or `elect` failed, was ended by a signal or could not be started; or a signal ended this
    /// program while it waited for the lock, for leadership, or for a step of a takeover.
    Ended {
        /// Exit code, 1 to 255.
        code: u8,
        /// Error message; `None` if the command has printed its own.
        message: Option<String>,
    },
    /// The reader of standard output has closed it. Not an error.
    BrokenPipe,
}

impl Failure {
    /// Creates the failure of an operation on a file, on standard input or on standard output. `what` says what failed:
    /// "cannot read a.txt".
    pub fn io(what: &str, error: &io::Error) -> Failure {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Failure::BrokenPipe,
            _ => Failure::Other(format!("{what}: {error}")),
        }
    }

    /// Exit code: see [`EXIT_CODES`].
    pub fn code(&self) -> u8 {
        match self {
            Failure::Apply { made: 1.., .. } => 1,
            Failure::Client(error) | Failure::Change { error, .. } | Failure::Apply { error, .. } => {
                match exit_code(error.reason()) {
                    // Scripts take these codes for a refusal without any effect.
                    3..=5 if error.maybe_applied() => exit_code(Reason::Timeout),
                    code => code,
                }
            }
            Failure::NoQuorum { .. } => exit_code(Reason::Unavailable),
            Failure::Usage(_) => 2,
            Failure::Other(_) => 1,
            Failure::Conflict(_) => 4,
            Failure::WaitTimeout(_) => 7,
            Failure::Lost(_) => 8,
            Failure::Ended { code, .. } => *code,
            Failure::BrokenPipe => 0,
        }
    }

    /// Formats the failure as JSON, for standard error.
    pub fn to_json(&self) -> String {
        let document = match self {
            Failure::Client(error) => ErrorDocument::of(error, None),
            Failure::Apply { made, error } => {
                ErrorDocument { maybe_applied: *made > 0 || error.maybe_applied(), ..ErrorDocument::of(error, None) }
            }
            Failure::Change { number, error, .. } => ErrorDocument::of(error, Some(*number)),
            Failure::NoQuorum { missing, error } => ErrorDocument {
                reason: Reason::Unavailable.as_str(),
                message: missing.as_deref().unwrap_or(NO_QUORUM),
                ..ErrorDocument::of(error, None)
            },
            Failure::Usage(message) => ErrorDocument::other("USAGE", message),
            Failure::Other(message) => ErrorDocument::other("FAILED", message),
            Failure::Conflict(message) => ErrorDocument::other("BAD_VERSION", message),
            Failure::WaitTimeout(message) => ErrorDocument::other("IN_VAIN", message),
            Failure::Lost(message) => ErrorDocument::other("LOST", message),
            Failure::Ended { message, .. } => ErrorDocument::other("ENDED", message.as_deref().unwrap_or_default()),
            Failure::BrokenPipe => ErrorDocument::other("FAILED", "standard output was closed"),
        };
        serde_json::to_string(&Envelope { error: document }).unwrap_or_default()
    }
}

#[derive(Serialize)]
struct Envelope<'a> {
    error: ErrorDocument<'a>,
}

#[derive(Serialize)]
struct ErrorDocument<'a> {
    reason: &'a str,
    message: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<&'a str>,
    /// Number of the failed change of a multi, from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    change: Option<usize>,
    maybe_applied: bool,
}

impl<'a> ErrorDocument<'a> {
    fn of(error: &'a Error, change: Option<usize>) -> ErrorDocument<'a> {
        ErrorDocument {
            reason: error.reason().as_str(),
            message: error.message(),
            path: error.path(),
            change,
            maybe_applied: error.maybe_applied(),
        }
    }

    fn other(reason: &'a str, message: &'a str) -> ErrorDocument<'a> {
        ErrorDocument { reason, message, path: None, change: None, maybe_applied: false }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Client(error)
    }
}

fn exit_code(reason: Reason) -> u8 {
    match reason {
        Reason::InvalidPath | Reason::BadArguments | Reason::InvalidAcl => 2,
        Reason::NoNode | Reason::NoParent | Reason::NoServer => 3,
        Reason::NodeExists
        | Reason::BadVersion
        | Reason::NotEmpty
        | Reason::NoChildrenForEphemerals
        | Reason::TooMany
        | Reason::ReconfigInProgress
        | Reason::RestoreInProgress
        | Reason::ServersNotReady => 4,
        Reason::NoAuth | Reason::AuthFailed => 5,
        Reason::Unreachable | Reason::ConnectionLost | Reason::Unavailable => 6,
        Reason::Timeout | Reason::DeadlineExceeded => 7,
        Reason::SessionExpired
        | Reason::SessionMoved
        | Reason::SessionRequired
        | Reason::TooLarge
        | Reason::QuotaExceeded
        | Reason::Throttled
        | Reason::DiskFull
        | Reason::Compacted
        | Reason::Lagged
        | Reason::NoWatcher
        | Reason::RequestIdReused
        | Reason::RequestIdForgotten
        | Reason::ZxidUnknown
        | Reason::NotApplied
        | Reason::Unimplemented
        | Reason::DigestMismatch
        | Reason::Internal
        | Reason::Closed
        | Reason::Protocol => 1,
    }
}

/// Returns what the user can do about an error.
fn advice(error: &Error) -> Option<&'static str> {
    let can_be_about_tenant =
        matches!(error.reason(), Reason::NodeExists | Reason::BadArguments | Reason::NoAuth | Reason::AuthFailed);
    // A missing scope `tenant:admin` gets the same advice as other missing scopes.
    if can_be_about_tenant && error.message().contains("tenant") && !error.message().contains("the scope ") {
        return tenant_advice(error.message());
    }
    // These messages say what to do.
    let has_advice = ["ZooKeeper", "takeover", "`quorate status`"].iter().any(|word| error.message().contains(word));
    if has_advice && matches!(error.reason(), Reason::ServersNotReady | Reason::Unavailable) {
        return None;
    }
    Some(match error.reason() {
        Reason::NoParent => "create the parent first, or use `create --parents`",
        Reason::NodeExists => "change it with `set`, or append a number to the name with `create -s`",
        Reason::BadVersion => "the version does not match: read it again before you retry",
        Reason::NotEmpty => "delete its descendants, too, with `deleteall`",
        Reason::NoChildrenForEphemerals => "an ephemeral znode cannot have children: choose another parent",
        // The message names the scope.
        Reason::NoAuth if ["the scope ", "has no scope"].iter().any(|part| error.message().contains(part)) => {
            "use a token with this scope, or a grant in the servers' auth file; `quorate whoami` shows your scopes"
        }
        Reason::NoAuth if error.message().contains("operator's password") => {
            "each server has a password of its own, so name only that server in --server"
        }
        Reason::NoAuth if error.message().ends_with(" ADMIN") => {
            "`quorate whoami` shows your identities. The super user can change any ACL: use --password-file with the \
             file operator.password in the server's data directory, or a token with the scope super"
        }
        Reason::NoAuth => "`getAcl` shows the ACL; clients with the permission ADMIN can change it",
        Reason::AuthFailed if error.reason_name() == "TOKEN_EXPIRED" => {
            "get a new token, and set it with --token-file, QUORATE_TOKEN_FILE or QUORATE_TOKEN. If it is new, a clock \
             is wrong: `quorate token inspect` shows its times"
        }
        Reason::AuthFailed => "set a valid token with --token-file, QUORATE_TOKEN_FILE or QUORATE_TOKEN",
        Reason::Unreachable => {
            "check the address of the gRPC API (default port: 7181), and set it with --server or QUORATE_SERVER"
        }
        Reason::ConnectionLost | Reason::Unavailable => "retry, or use another server with --server",
        Reason::Timeout | Reason::DeadlineExceeded => "retry, or wait longer with --timeout",
        // The errors about the past name a path or an option, and say what to do.
        Reason::Compacted if error.path().is_none() && !error.message().contains(" --") => {
            "use --initial instead of --from"
        }
        Reason::ReconfigInProgress => "`quorate members` shows its progress",
        Reason::RestoreInProgress => "wait until it has finished; an interrupted restore is cancelled after 30 s",
        Reason::ServersNotReady => "`quorate members` shows which servers are connected and how far they are behind",
        Reason::NoServer => "`quorate members` lists all servers",
        Reason::DiskFull => {
            "`quorate status` shows the free space; if there is some, the server's log names its limit of open files"
        }
        _ => return None,
    })
}

/// Returns the option that a message about a tenant means. These messages already say what to do.
fn tenant_advice(message: &str) -> Option<&'static str> {
    if message.contains("adopt") {
        Some("--adopt takes them over")
    } else if message.contains("quorate-tenant") {
        Some("--tenant or QUORATE_TENANT sends this header")
    } else {
        None
    }
}

const NO_QUORUM: &str = "the ensemble has no quorum";

/// Appended if a write may have taken effect.
const MAYBE_APPLIED: &str = "\n  the change may have taken effect: check before you retry";

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let error = match self {
            Failure::Client(error) => error,
            Failure::NoQuorum { missing, error } => {
                let maybe_applied = if error.maybe_applied() { MAYBE_APPLIED } else { "" };
                let missing = missing.as_deref().unwrap_or("`quorate members` shows which servers are missing");
                return write!(f, "{NO_QUORUM}\n  {missing}{maybe_applied}");
            }
            Failure::Change { number, total, error } => {
                write!(f, "nothing was changed, since change {number} of {total} failed: ")?;
                error
            }
            Failure::Apply { made, error } => {
                match made {
                    0 if error.maybe_applied() => {}
                    0 => f.write_str("nothing was changed: ")?,
                    _ => write!(f, "stopped after {made} changes: ")?,
                }
                if let Reason::BadVersion | Reason::NodeExists | Reason::NoNode | Reason::NotEmpty = error.reason() {
                    let path = crate::escape_line(error.path().unwrap_or("a znode"));
                    return write!(f, "{path} has changed meanwhile\n  --dry-run shows the present difference");
                }
                error
            }
            Failure::Usage(text)
            | Failure::Other(text)
            | Failure::Conflict(text)
            | Failure::WaitTimeout(text)
            | Failure::Lost(text) => {
                return f.write_str(text);
            }
            Failure::Ended { message, .. } => return f.write_str(message.as_deref().unwrap_or_default()),
            Failure::BrokenPipe => return f.write_str("standard output was closed"),
        };
        let message = crate::escape_line(error.message());
        match error.path() {
            // Many server messages already name the path.
            Some(path) if !error.message().contains(path) => write!(f, "{}: {message}", crate::escape_line(path))?,
            _ => f.write_str(&message)?,
        }
        // Messages about TLS already have advice.
        let has_advice =
            matches!(error.reason(), Reason::Unreachable | Reason::AuthFailed) && error.message().contains("TLS");
        if let Some(advice) = advice(error)
            && !has_advice
        {
            write!(f, "\n  {advice}")?;
        }
        if error.maybe_applied() {
            f.write_str(MAYBE_APPLIED)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_codes_are_as_documented() {
        let check = |reason, code| assert_eq!(Failure::Client(Error::new(reason, "")).code(), code, "{reason}");
        check(Reason::InvalidPath, 2);
        check(Reason::NoNode, 3);
        check(Reason::BadVersion, 4);
        check(Reason::NodeExists, 4);
        check(Reason::NoAuth, 5);
        check(Reason::Unreachable, 6);
        check(Reason::Unavailable, 6);
        check(Reason::Timeout, 7);
        check(Reason::TooLarge, 1);
        assert_eq!(Failure::io("x", &io::ErrorKind::BrokenPipe.into()).code(), 0);
        assert_eq!(Failure::io("x", &io::ErrorKind::NotFound.into()).code(), 1);
        for code in 0..=8 {
            assert!(EXIT_CODES.contains(&format!("\n  {code}  ")));
        }
    }

    #[test]
    fn errors_have_advice() {
        let failure = Failure::from(Error::new(Reason::NotEmpty, "the znode has children"));
        assert_eq!(failure.to_string(), "the znode has children\n  delete its descendants, too, with `deleteall`");
        let json = r#"{"error":{"reason":"NOT_EMPTY","message":"the znode has children","maybe_applied":false}}"#;
        assert_eq!(failure.to_json(), json);
        let check = |reason, message: &str, advice: Option<&str>| {
            let text = Failure::from(Error::new(reason, message)).to_string();
            let added = text.strip_prefix(message).expect("the message comes first");
            assert!(advice.map_or(added.is_empty(), |advice| added.contains(advice)), "{text}");
        };
        check(Reason::NoAuth, "this needs the scope cluster:admin, which you do not have", Some("`quorate whoami`"));
        check(Reason::NoAuth, "you need the permission READ", Some("`getAcl`"));
        check(Reason::NoAuth, "this needs the scope tenant:admin, which you do not have", Some("`quorate whoami`"));
        check(Reason::NoAuth, "the tenant is suspended", None);
        check(Reason::NodeExists, "delete the znodes, or let the tenant adopt them", Some("--adopt"));
        check(Reason::BadArguments, "choose a tenant with the header quorate-tenant", Some("QUORATE_TENANT"));
        check(Reason::Unreachable, "cannot connect to tenants.example:7181", Some("--server"));
        check(Reason::AuthFailed, "this server requires a token", Some("--token-file"));
        check(Reason::AuthFailed, "the token is not sent without TLS: write https://", None);
    }
}
