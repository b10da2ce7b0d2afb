//! `OperatorDirectory`: the keys of the CA and for tokens, which no server needs, and the settings of a shell that
//! signs its own tokens with them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::anyhow;
use quorate_auth::TokenRequest;
use quorate_server::config::{quote, quote_absolute};

use super::authority::Authority;
use super::issuer::Issuer;
use super::new_files;

pub(super) const CA_CERTIFICATE: &str = "ca.pem";

/// Begins the line of the settings with the addresses of the servers.
const SERVERS_LINE: &str = "QUORATE_SERVER=";

/// The default of `quorate token mint`.
const TOKEN_LIFETIME: Duration = Duration::from_secs(60 * 60);

const OPERATOR_SUBJECT: &str = "operator";

/// Without `super`, so that the operator's usual token cannot reach into a tenant by mistake.
const OPERATOR_SCOPES: [&str; 5] = ["znode:read", "znode:write", "cluster:read", "cluster:backup", "cluster:admin"];

/// Whose token a shell gets.
pub(crate) enum User<'a> {
    Operator,
    /// A member of a tenant. The token is checked against the auth file.
    Member {
        subject: &'a str,
        tenant: &'a str,
        auth_file: &'a Path,
    },
}

#[derive(Clone)]
pub(crate) struct OperatorDirectory(PathBuf);

impl OperatorDirectory {
    pub(super) fn at(path: PathBuf) -> OperatorDirectory {
        OperatorDirectory(path)
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn ca_certificate(&self) -> PathBuf {
        self.0.join(CA_CERTIFICATE)
    }

    fn ca_key(&self) -> PathBuf {
        self.0.join("ca.key")
    }

    pub(super) fn token_key(&self, issuer: Issuer) -> PathBuf {
        self.0.join(issuer.private_key_name())
    }

    pub(super) fn public_token_key(&self, issuer: Issuer) -> PathBuf {
        self.0.join(issuer.public_key_name())
    }

    pub(super) fn settings_file(&self) -> PathBuf {
        self.0.join("settings.sh")
    }

    /// Creates the directory, with a new CA and new keys for tokens.
    pub(super) fn create(&self) -> anyhow::Result<Authority> {
        new_files::create_private_directory(&self.0)?;
        let authority = Authority::create(&self.ca_certificate(), &self.ca_key())?;
        for issuer in Issuer::INITIAL {
            self.generate_token_key(issuer)?;
        }
        Ok(authority)
    }

    pub(super) fn generate_token_key(&self, issuer: Issuer) -> anyhow::Result<()> {
        quorate_auth::generate_key(&self.0.join(issuer.to_string())).map(drop).map_err(|error| anyhow!(error))
    }

    /// Returns the settings with the addresses `after` in place of some of `before`. Returns `None` if the user has
    /// deleted the settings, or has put other addresses there.
    pub(super) fn settings_with_servers(&self, before: &[String], after: &[String]) -> Option<String> {
        let text = quorate_text::read_to_string(self.settings_file()).ok()?;
        let line = text.lines().find(|line| line.starts_with(SERVERS_LINE))?;
        let mut urls = line[SERVERS_LINE.len()..].trim_matches('\'').split(',');
        if !urls.all(|url| before.iter().any(|known| known == url)) {
            return None;
        }
        Some(text.replacen(line, &format!("{SERVERS_LINE}{}", quote(&after.join(","))), 1))
    }

    pub(super) fn authority(&self) -> anyhow::Result<Authority> {
        Authority::read(&self.ca_certificate(), &self.ca_key())
    }

    /// Signs a token of the operator.
    pub(crate) fn mint(&self) -> anyhow::Result<String> {
        let request = TokenRequest {
            subject: OPERATOR_SUBJECT.to_owned(),
            scopes: OPERATOR_SCOPES.map(str::to_owned).into(),
            roles: Vec::new(),
            tenant: None,
            issuer: None,
            audience: None,
            lifetime: TOKEN_LIFETIME,
        };
        quorate_auth::mint(&self.token_key(Issuer::Local), &request).map_err(|error| anyhow!(error))
    }

    /// Returns a script for a POSIX shell that sets the variables of the command line and the client libraries. It has
    /// no token in it, but signs a new one each time.
    pub(crate) fn settings(&self, user: &User<'_>, grpc_urls: &[String]) -> String {
        let (name, options) = match user {
            User::Operator => {
                let options = format!("--subject {OPERATOR_SUBJECT} --scope {}", OPERATOR_SCOPES.join(","));
                ("the operator".to_owned(), options)
            }
            User::Member { subject, tenant, auth_file } => {
                let options = format!("--subject {subject} --tenant {tenant} --auth {}", quote_absolute(auth_file));
                (format!("{subject} in the tenant {tenant}"), options)
            }
        };
        let keys = quote_absolute(&self.0);
        let token_key = Issuer::Local.private_key_name();
        let servers = quote(&grpc_urls.join(","));
        format!(
            r#"# Settings of the command line and the client libraries for {name}.
# Read this file into your shell with `. FILE`. When the token has expired, after an hour, do so again.

# The directory with the keys. If you move it, change this line.
quorate_keys={keys}

unset QUORATE_TOKEN_FILE QUORATE_PASSWORD_FILE QUORATE_TENANT QUORATE_CERT QUORATE_KEY QUORATE_SERVER_NAME
export QUORATE_SERVER QUORATE_CA QUORATE_TOKEN
{SERVERS_LINE}{servers}
QUORATE_CA="$quorate_keys/{CA_CERTIFICATE}"
QUORATE_TOKEN=$(quorate token mint --key "$quorate_keys/{token_key}" \
    {options})
"#
        )
    }
}
