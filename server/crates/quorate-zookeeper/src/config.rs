//! Settings of the ZooKeeper API. The names in parentheses are those in `zoo.cfg`.

use std::ops::RangeInclusive;

use quorate_auth::{Digests, Logins};
use quorate_jute::frame;

#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Range of session timeouts, in milliseconds; requested ones are clamped (`minSessionTimeout`,
    /// `maxSessionTimeout`).
    pub session_timeout_ms: RangeInclusive<u32>,
    /// Maximum size of a message (`jute.maxbuffer`).
    pub message_bytes_max: usize,
    /// Maximum connections from one address; 0: no limit (`maxClientCnxns`).
    pub connections_per_address_max: usize,
    /// Maximum connections whose clients must authenticate and have not done so yet. Opening the session of each costs
    /// a txn.
    pub unauthenticated_max: usize,
    /// Four-letter words in the whitelist (`4lw.commands.whitelist`). `srvr` is enabled even without it, and `isro`
    /// also by `serves_read_only`.
    pub words: AllowedWords,
    /// Digest of the super user, who bypasses ACLs: `super:` and the Base64 of the SHA-1 of `super:PASSWORD`
    /// (`DigestAuthenticationProvider.superDigest`).
    pub super_digest: Option<String>,
    /// See [`Digests::operator_digest`].
    pub operator_digest: Option<String>,
    /// Whether to serve reads without a quorum, to clients that accept read-only servers (`readonlymode.enabled`).
    pub serves_read_only: bool,
    /// Whether clients may change the membership (`reconfigEnabled`).
    pub allows_reconfig: bool,
    /// Whether clients may authenticate with the scheme `digest`, and name it in ACLs
    /// (`DigestAuthenticationProvider.enabled`).
    pub allows_digests: bool,
    /// Users of SASL, and the authentication that clients need (`java.security.auth.login.config`,
    /// `enforce.auth.schemes`).
    pub logins: Logins,
    /// Whether clients may create znodes with a time to live (`extendedTypesEnabled`).
    pub allows_ttls: bool,
    /// Whether clients pass every ACL (`skipACL`). Never with an auth file, and without effect while there are tenants.
    pub skips_acls: bool,
    /// ZooKeeper's unit of time, in milliseconds, which the reports for operators show (`tickTime`).
    pub tick_ms: u32,
}

/// Enabled four-letter words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AllowedWords {
    All,
    Only(Vec<String>),
}

impl Default for Config {
    fn default() -> Config {
        Config {
            session_timeout_ms: 4_000..=40_000,
            message_bytes_max: frame::BYTES_MAX,
            connections_per_address_max: 60,
            unauthenticated_max: 1_000,
            words: AllowedWords::Only(vec!["srvr".to_owned()]),
            super_digest: None,
            operator_digest: None,
            serves_read_only: false,
            allows_reconfig: false,
            allows_digests: true,
            logins: Logins::default(),
            allows_ttls: true,
            skips_acls: false,
            tick_ms: 2_000,
        }
    }
}

impl Config {
    /// Returns the rules of the scheme `digest`, which also apply to the other APIs.
    pub fn digests(&self) -> Digests {
        Digests {
            are_allowed: self.allows_digests,
            super_digest: self.super_digest.clone(),
            operator_digest: self.operator_digest.clone(),
        }
    }

    /// Whether a four-letter word is enabled. As in ZooKeeper, [`Config::serves_read_only`] enables `isro`, by which
    /// clients find a server with a quorum.
    #[must_use]
    pub fn allows_word(&self, word: &str) -> bool {
        self.words.allow(word) || word == "isro" && self.serves_read_only
    }
}

impl AllowedWords {
    #[must_use]
    pub fn allow(&self, word: &str) -> bool {
        match self {
            AllowedWords::All => true,
            AllowedWords::Only(words) => word == "srvr" || words.iter().any(|allowed| allowed == word),
        }
    }
}
