//! `Issuer`: the issuers of tokens that `quorate init` sets up, each with a key of its own.

use std::fmt;

use clap::ValueEnum;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Issuer {
    /// Signs short-lived tokens with any scope
    Local,
    /// Signs long-lived tokens for the znodes of tenants
    Services,
    /// Signs long-lived tokens for the backup job
    Backups,
}

impl Issuer {
    /// Those of a new ensemble.
    pub(super) const INITIAL: [Issuer; 2] = [Issuer::Local, Issuer::Services];

    /// Its part of the auth file.
    pub(super) fn settings(self) -> &'static str {
        match self {
            Issuer::Local => include_str!("auth.toml"),
            Issuer::Services => include_str!("services.toml"),
            Issuer::Backups => include_str!("backups.toml"),
        }
    }

    pub(super) fn private_key_name(self) -> String {
        format!("{self}.key")
    }

    pub(super) fn public_key_name(self) -> String {
        format!("{self}.pub")
    }
}

/// Its name in the auth file, and that of its key.
impl fmt::Display for Issuer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Issuer::Local => "local",
            Issuer::Services => "services",
            Issuer::Backups => "backups",
        })
    }
}
