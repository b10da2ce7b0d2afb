//! `Global`: the options of all client commands.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use quorate_client::{Builder, Client, Consistency, Tls};

use crate::duration;
use crate::exit::Failure;
use crate::password::Password;

/// Variable with a token. No option takes a token, since other users of the host can see the options of a process.
pub(crate) const TOKEN_VARIABLE: &str = "QUORATE_TOKEN";

/// Variable with the name of a tenant. clap does not read this variable, because it would also set the options --tenant
/// of `quorate token`, which have another meaning.
const TENANT_VARIABLE: &str = "QUORATE_TENANT";

/// Options of all client commands.
#[derive(Args, Clone, Debug)]
// Without `about = None`, clap shows the comment above as the description of each program with these options.
#[command(next_help_heading = "Client options", about = None, long_about = None)]
pub struct Global {
    /// Addresses of the ensemble's servers
    #[arg(
        long,
        alias = "endpoints",
        global = true,
        env = "QUORATE_SERVER",
        value_name = "HOST:PORT,..",
        value_delimiter = ',',
        default_value = "127.0.0.1:7181"
    )]
    pub server: Vec<String>,

    /// CA certificate for verifying servers, in PEM; turns TLS on. Without it, servers with https:// are verified by
    /// the CAs that this system trusts
    #[arg(long, alias = "cacert", global = true, env = "QUORATE_CA", value_name = "FILE")]
    pub ca: Option<PathBuf>,

    /// Client certificate, in PEM
    #[arg(long, global = true, env = "QUORATE_CERT", value_name = "FILE", requires = "key")]
    pub cert: Option<PathBuf>,

    /// Private key of the client certificate, in PEM
    #[arg(long, global = true, env = "QUORATE_KEY", value_name = "FILE", requires = "cert")]
    pub key: Option<PathBuf>,

    /// Name in the servers' certificates, if it differs from the host name in --server
    #[arg(long, global = true, env = "QUORATE_SERVER_NAME", value_name = "NAME")]
    pub server_name: Option<String>,

    /// File with the bearer token that authenticates the caller, read again when it changes [default: the token itself
    /// in the variable QUORATE_TOKEN]
    #[arg(long, global = true, env = "QUORATE_TOKEN_FILE", value_name = "FILE")]
    pub token_file: Option<PathBuf>,

    /// File with NAME:PASSWORD, which authenticate the caller for ACLs of the scheme `digest`, instead of a token
    #[arg(long, global = true, env = "QUORATE_PASSWORD_FILE", value_name = "FILE")]
    pub password_file: Option<PathBuf>,

    /// Tenant whose znodes the command uses, for tokens of several tenants and for super users [default: the name in
    /// the variable QUORATE_TENANT]
    #[arg(long, global = true, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub tenant: Option<String>,

    /// Whether QUORATE_TENANT has no effect, because the command concerns all tenants.
    #[arg(skip)]
    pub ignores_tenant_variable: bool,

    /// Whether the command outlasts outages, so that it had better repeat a silent attempt to connect.
    #[arg(skip)]
    pub keeps_trying: bool,

    /// Root znode of this command: with /apps/red, the path /color is /apps/red/color
    #[arg(long, global = true, value_name = "PATH", value_parser = parse_chroot)]
    pub chroot: Option<String>,

    /// Timeout of a request: 500ms, 10s, 2m
    #[arg(long, global = true, value_name = "TIME", default_value = "10s", value_parser = duration::parse)]
    pub timeout: Duration,

    /// How new the state has to be for commands that show znodes, such as `get`, and for `backup`
    #[arg(long, global = true, value_enum, value_name = "LEVEL")]
    pub consistency: Option<Freshness>,

    /// Output format
    #[arg(long, global = true, value_enum, default_value_t = OutputFormat::Text)]
    pub output: OutputFormat,
}

/// The values of `--consistency`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Freshness {
    /// One server's state, which needs no quorum and may be old
    Local,
    /// At most 5 s old
    Session,
    /// With every acknowledged write; the default
    Linearizable,
}

impl From<Freshness> for Consistency {
    fn from(freshness: Freshness) -> Consistency {
        match freshness {
            Freshness::Local => Consistency::Local,
            Freshness::Session => Consistency::Session,
            Freshness::Linearizable => Consistency::Linearizable,
        }
    }
}

/// Output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// Plain text
    #[default]
    Text,
    /// One JSON object per result, each on a line
    Json,
}

impl Global {
    /// Returns the settings of a client with these options, but without the token and the tenant. A gateway uses these
    /// settings: the requests of its callers must not have the token and the tenant of its operator.
    #[must_use]
    pub fn builder(&self) -> Builder {
        let builder = Client::builder().addresses(self.server.iter().map(String::as_str)).request_timeout(self.timeout);
        match self.tls() {
            Some(tls) => builder.tls(tls),
            None => builder,
        }
    }

    /// Creates a client with these options.
    ///
    /// # Errors
    /// The password file cannot be read.
    pub fn client(&self) -> Result<Client, Failure> {
        self.build_client(self.builder())
    }

    /// Creates a client with the user's token and tenant from `builder`, which is [`Global::builder`] with further
    /// settings.
    pub(crate) fn build_client(&self, builder: Builder) -> Result<Client, Failure> {
        if self.consistency.is_some() {
            return Err(Failure::Usage(
                "--consistency is only for commands that show znodes, such as get, and for backup".to_owned(),
            ));
        }
        let builder = self.add_tenant(self.add_token(builder)?);
        // An equal share for each server leaves time for the other servers if one does not respond.
        let connect_timeout =
            self.timeout / u32::try_from(self.server.len()).unwrap_or(u32::MAX).max(1 + u32::from(self.keeps_trying));
        let client = builder.connect_timeout(connect_timeout).fail_fast(true).build();
        let with_chroot = self.chroot.as_ref().map(|path| client.chroot(path).expect("clap has checked the path"));
        Ok(with_chroot.unwrap_or(client))
    }

    fn add_token(&self, builder: Builder) -> Result<Builder, Failure> {
        Ok(match (&self.password_file, &self.token_file, read_variable(TOKEN_VARIABLE)) {
            (Some(file), _, _) => Password::read(file)?.add_to(builder),
            (None, Some(file), _) => builder.token_file(file),
            (None, None, Some(token)) => builder.token(token),
            (None, None, None) => builder,
        })
    }

    fn add_tenant(&self, builder: Builder) -> Builder {
        match self.tenant() {
            Some(tenant) => builder.tenant(tenant),
            None => builder,
        }
    }

    /// Returns the name of the tenant that the user has chosen.
    #[must_use]
    pub fn tenant(&self) -> Option<String> {
        let variable = || if self.ignores_tenant_variable { None } else { read_variable(TENANT_VARIABLE) };
        self.tenant.clone().or_else(variable)
    }

    /// Returns the scheme and the credentials for `addauth` of ZooKeeper's protocol: the user's password or token.
    ///
    /// # Errors
    /// The file with the password or the token cannot be read.
    pub fn read_credentials(&self) -> Result<Option<(&'static str, String)>, Failure> {
        if let Some(file) = &self.password_file {
            return Ok(Some(("digest", Password::read(file)?.into_credentials())));
        }
        let token = match &self.token_file {
            Some(file) => {
                let failed = |error| Failure::io(&format!("cannot read the token file {}", file.display()), &error);
                Some(quorate_text::read_to_string(file).map_err(failed)?.trim().to_owned())
            }
            None => read_variable(TOKEN_VARIABLE),
        };
        Ok(token.map(|token| ("jwt", token)))
    }

    /// Whether an option turns TLS on for all addresses.
    #[must_use]
    pub fn has_tls_option(&self) -> bool {
        self.ca.is_some() || self.cert.is_some() || self.server_name.is_some()
    }

    /// Returns the TLS settings; `None` without TLS options. Then only connections to `https://` addresses use TLS.
    fn tls(&self) -> Option<Tls> {
        self.has_tls_option().then(|| {
            let ca = self.ca.iter().fold(Tls::new(), |tls, ca| tls.ca_file(ca));
            let identity = self.cert.iter().zip(&self.key);
            let tls = identity.fold(ca, |tls, (cert, key)| tls.identity_files(cert, key));
            self.server_name.iter().fold(tls, |tls, name| tls.server_name(name.as_str()))
        })
    }
}

/// Returns the value of an environment variable that is set and not empty.
fn read_variable(name: &str) -> Option<String> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(|value| value.to_string_lossy().into_owned())
}

/// Checks a chroot.
fn parse_chroot(text: &str) -> Result<String, quorate_client::Error> {
    Client::builder().build().chroot(text).map(|_| text.to_owned())
}
