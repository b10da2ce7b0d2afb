//! `quorate token`: keys and tokens for servers with an auth file. These commands use the server's code; only `revoke`
//! and `revocations` need a server.

use std::collections::BTreeMap;
use std::io::{self, BufRead, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use quorate_auth::{self as auth, Authenticator, TokenContent, TokenRequest, VerificationBudget, VerifiedToken};
use quorate_cli::{Failure, Global, Printer, RevocationDocument, escape_line, print_message, rfc3339, with_exit_codes};
use quorate_client::Client;
use quorate_server::config::LogFormat;
use serde::Serialize;
use serde_json::Value;

use crate::telemetry::Telemetry;

const EXAMPLES: &str = "\
Examples:
  quorate token keygen local
  quorate token mint --key local.key --subject me
  quorate token inspect --auth auth.toml < me.token
  quorate token revoke --subject local/me

`quorate serve --auth auth.toml` accepts tokens of this key if auth.toml has:
  [issuer.local]
  keys = \"local.pub\"";

const KEYGEN_EXAMPLES: &str = "\
Examples:
  quorate token keygen local           writes local.key and local.pub
  quorate token keygen /etc/quorate/ci";

const MINT_EXAMPLES: &str = "\
Examples:
  export QUORATE_TOKEN=$(quorate token mint --key local.key --subject me)
  quorate token mint --key local.key --subject me --scope cluster:admin --ttl 8h
  quorate token mint --key local.key --subject app --role writers --role readers
  quorate token mint --key local.key --subject app --tenant shop --auth auth.toml

Servers limit scopes and lifetime: `scopes` and `lifetime_max` of the issuer in
the auth file. The tenant needs `tenant_claim = \"/tenant\"` there. With --auth,
a token that the servers would refuse is an error.";

const INSPECT_EXAMPLES: &str = "\
Examples:
  quorate token inspect < me.token
  quorate token inspect --auth auth.toml < me.token
  quorate token inspect                    asks for a token, or takes yours";

const REVOKE_EXAMPLES: &str = "\
Examples:
  quorate token revoke --leaked < me.token   this token, and its caller's others
  quorate token revoke --subject local/me    all tokens of this caller
  quorate token revoke --tenant shop         all tokens of this tenant
  quorate token revoke --tenant shop --subject local/me

The servers refuse tokens that were issued until now, and end the streams that
depend on them. Tokens that are issued later are accepted.";

const REVOCATIONS_EXAMPLES: &str = "\
Examples:
  quorate token revocations
  quorate token revocations --output json";

/// Maximum bytes of standard input. Longer texts are no tokens.
const INPUT_BYTES_MAX: u64 = 64 * 1024;

#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Create keys and tokens for servers with an auth file
    #[command(subcommand, after_help = EXAMPLES, after_long_help = with_exit_codes(EXAMPLES))]
    Token(Token),
}

#[derive(Subcommand, Debug)]
pub(crate) enum Token {
    /// Generate a key pair: NAME.key signs tokens, NAME.pub verifies them
    #[command(after_help = KEYGEN_EXAMPLES, after_long_help = with_exit_codes(KEYGEN_EXAMPLES))]
    Keygen(Keygen),
    /// Print a new token
    #[command(after_help = MINT_EXAMPLES, after_long_help = with_exit_codes(MINT_EXAMPLES))]
    Mint(Mint),
    /// Print the content of a token from standard input, without its signature
    #[command(after_help = INSPECT_EXAMPLES, after_long_help = with_exit_codes(INSPECT_EXAMPLES))]
    Inspect(Inspect),
    /// Revoke the current tokens of a caller or a tenant
    #[command(after_help = REVOKE_EXAMPLES, after_long_help = with_exit_codes(REVOKE_EXAMPLES))]
    Revoke(Revoke),
    /// List the revocations in force
    #[command(after_help = REVOCATIONS_EXAMPLES, after_long_help = with_exit_codes(REVOCATIONS_EXAMPLES))]
    Revocations,
}

#[derive(Args, Debug)]
pub(crate) struct Keygen {
    /// Path of both files without their extensions; existing files are not replaced
    name: PathBuf,
}

#[derive(Args, Debug)]
pub(crate) struct Mint {
    /// Private key, as written by `quorate token keygen`
    #[arg(long, value_name = "FILE")]
    key: PathBuf,

    /// Name of the client that will use the token
    #[arg(long, value_name = "NAME")]
    subject: String,

    /// Scope of the token; may be repeated [default: znode:read and znode:write]
    #[arg(long, value_delimiter = ',', value_name = "SCOPE,..")]
    scope: Vec<String>,

    /// Role of that client; may be repeated [default: none]
    #[arg(long, value_name = "ROLE")]
    role: Vec<String>,

    /// Tenant of that client [default: none]
    #[arg(long, value_name = "NAME")]
    tenant: Option<String>,

    /// Issuer, as in the auth file [default: name of the key file without its extension]
    #[arg(long, value_name = "ISSUER")]
    issuer: Option<String>,

    /// Audience, as in the auth file [default: quorate]
    #[arg(long, value_name = "AUDIENCE")]
    audience: Option<String>,

    /// Time for which the token is valid: 15m, 1h, 7d, 365d
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = auth::parse_duration)]
    ttl: Duration,

    /// Print the token only if a server with this auth file accepts it
    #[arg(long, value_name = "FILE")]
    auth: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(crate) struct Inspect {
    /// Also verify the token, as a server with this auth file does
    #[arg(long, value_name = "FILE")]
    auth: Option<PathBuf>,
}

#[derive(Args, Debug)]
#[group(required = true, multiple = true)]
pub(crate) struct Revoke {
    /// Revoke only tokens of this tenant [default: your own tenant, if you have one]
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    tenant: Option<String>,

    /// Revoke only tokens of this caller, as in ACL entries with the scheme `jwt`
    #[arg(long, value_name = "ISSUER/SUBJECT", value_parser = NonEmptyStringValueParser::new())]
    subject: Option<String>,

    /// Revoke the token on standard input, and the other tokens of its caller
    #[arg(long, conflicts_with_all = ["tenant", "subject"])]
    leaked: bool,
}

#[derive(Serialize)]
struct KeyDocument {
    private_key: String,
    public_key: String,
}

#[derive(Serialize)]
struct TokenDocument {
    token: String,
}

#[derive(Serialize)]
struct ContentDocument {
    #[serde(flatten)]
    content: TokenContent,
    #[serde(skip_serializing_if = "Option::is_none")]
    issued: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires: Option<String>,
    /// What the token proves, if it was verified.
    #[serde(flatten)]
    proof: Option<ProofDocument>,
}

#[derive(Serialize)]
struct ProofDocument {
    identities: Vec<IdentityDocument>,
    /// The tenants that the caller can choose from.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tenants: Vec<String>,
    scopes: Vec<&'static str>,
    /// For the tenants in which grants add to `scopes`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    scopes_in: BTreeMap<String, Vec<&'static str>>,
}

impl ProofDocument {
    fn new(verified: &VerifiedToken) -> ProofDocument {
        let identities = verified.identities.iter();
        let identities =
            identities.map(|identity| IdentityDocument { scheme: identity.scheme.clone(), id: identity.id.clone() });
        let rights = &verified.rights;
        let scopes_in = rights.tenants.iter().map(|name| (name.to_string(), rights.scopes_in(Some(name.as_str()))));
        let scopes_in = scopes_in.filter(|(_, scopes)| *scopes != rights.scopes());
        ProofDocument {
            identities: identities.collect(),
            tenants: rights.tenants.iter().map(ToString::to_string).collect(),
            scopes: rights.scopes().names().collect(),
            scopes_in: scopes_in.map(|(tenant, scopes)| (tenant, scopes.names().collect())).collect(),
        }
    }
}

#[derive(Serialize)]
struct IdentityDocument {
    scheme: String,
    id: String,
}

/// The options that select the revoked tokens; `null` for an absent option.
#[derive(Serialize)]
struct RevokedDocument {
    tenant: Option<String>,
    subject: Option<String>,
}

#[derive(Serialize)]
struct RevocationsDocument {
    revocations: Vec<RevocationDocument>,
}

/// Runs the command and prints its result or error.
pub(crate) async fn run(Command::Token(command): Command, global: Global) -> ExitCode {
    // In these commands, --tenant names the tenant of the tokens, not that of the caller.
    let global = Global { tenant: None, ..global };
    quorate_cli::run_with(global.clone(), async |client, printer| match command {
        Token::Keygen(keygen) => keygen.run(printer),
        Token::Mint(mint) => mint.run(printer).await,
        Token::Inspect(inspect) => inspect.run(&global, printer).await,
        Token::Revoke(revoke) => revoke.run(client, printer).await,
        Token::Revocations => list_revocations(client, printer).await,
    })
    .await
}

impl Keygen {
    fn run(self, printer: &mut Printer) -> Result<(), Failure> {
        let files = auth::generate_key(&self.name).map_err(Failure::Other)?;
        let [private_key, public_key] = [files.private, files.public].map(|path| path.display().to_string());
        if printer.is_json() {
            return printer.json(&KeyDocument { private_key, public_key });
        }
        printer.line(&format!("{private_key}  signs tokens: keep it secret"))?;
        printer.line(&format!("{public_key}  verifies them: `keys` of an issuer in the auth file of the servers"))
    }
}

impl Mint {
    async fn run(self, printer: &mut Printer) -> Result<(), Failure> {
        let Mint { key, subject, scope: scopes, role: roles, tenant, issuer, audience, ttl: lifetime, auth } = self;
        let request = TokenRequest { subject, scopes, roles, tenant, issuer, audience, lifetime };
        let token = auth::mint(&key, &request).map_err(Failure::Other)?;
        match auth {
            Some(file) => {
                if let Some(ignored) = verify(&file, &token).await?.ignored_tenant() {
                    return Err(Failure::Other(ignored.to_string()));
                }
            }
            None => {
                if let Some(settings) = request.needed_settings() {
                    print_message(format_args!(
                        "quorate: servers accept this token only if their auth file has {settings} for its issuer; \
                         --auth FILE checks this"
                    ));
                }
            }
        }
        if printer.is_json() { printer.json(&TokenDocument { token }) } else { printer.line(&token) }
    }
}

impl Inspect {
    async fn run(self, global: &Global, printer: &mut Printer) -> Result<(), Failure> {
        let token = read_token(global)?;
        let content = auth::inspect(&token).map_err(Failure::Other)?;
        let verified = match &self.auth {
            None => Ok(None),
            Some(file) => verify(file, &token).await.map(Some),
        };
        let (verified, refused) = match verified {
            Ok(verified) => (verified, None),
            Err(refused) => (None, Some(refused)),
        };
        if let Some(ignored) = verified.as_ref().and_then(|verified| verified.ignored_tenant()) {
            print_message(format_args!("quorate: servers that have this tenant refuse the token: {ignored}"));
        }
        let proof = verified.as_deref().map(ProofDocument::new);
        let [issued, expires] = ["iat", "exp"].map(|claim| format_time(&content.claims[claim]));
        let document = ContentDocument { content, issued, expires, proof };
        if printer.is_json() {
            printer.json(&document)?;
        } else {
            let text = serde_json::to_string_pretty(&document).map_err(|error| Failure::Other(error.to_string()))?;
            printer.data(format!("{text}\n").as_bytes())?;
        }
        refused.map_or(Ok(()), Err)
    }
}

impl Revoke {
    async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let revoked = if self.leaked { revoke_leaked(client).await? } else { self.revoke_selected(client).await? };
        if printer.is_json() {
            return printer.json(&revoked);
        }
        let of_subject = revoked.subject.map(|subject| format!(" of {}", escape_line(&subject))).unwrap_or_default();
        print_message(format_args!("revoked: the servers refuse tokens{of_subject} that were issued until now"));
        Ok(())
    }

    async fn revoke_selected(self, client: &Client) -> Result<RevokedDocument, Failure> {
        let Revoke { tenant, subject, .. } = self;
        let mut call = client.revoke_tokens();
        if let Some(tenant) = &tenant {
            call = call.tenant(tenant);
        }
        if let Some(subject) = &subject {
            call = call.subject(subject);
        }
        call.await?;
        Ok(RevokedDocument { tenant, subject })
    }
}

/// The token comes from standard input, because other users of the host can see arguments.
async fn revoke_leaked(client: &Client) -> Result<RevokedDocument, Failure> {
    if io::stdin().is_terminal() {
        print_message("Paste the leaked token, and press Enter and Ctrl-D.");
    }
    let subject = client.revoke_leaked_token(read_all_input()?).await?;
    Ok(RevokedDocument { tenant: None, subject: Some(subject) })
}

async fn list_revocations(client: &Client, printer: &mut Printer) -> Result<(), Failure> {
    let mut revocations = Vec::new();
    let mut next = Some(String::new());
    while let Some(after) = next {
        let page = client.revocations(after).await?;
        revocations.extend(page.revocations.into_iter().map(RevocationDocument::from));
        next = page.next;
    }
    if printer.is_json() {
        return printer.json(&RevocationsDocument { revocations });
    }
    if revocations.is_empty() {
        print_message("no tokens are revoked");
    }
    for RevocationDocument { tenant, subject, issued_until } in revocations {
        let subject = subject.unwrap_or_else(|| "all callers".to_owned());
        let tenant = tenant.map(|name| format!(" in tenant {name}")).unwrap_or_default();
        printer.line(&format!("issued until {issued_until}  {subject}{tenant}"))?;
    }
    Ok(())
}

fn read_all_input() -> Result<String, Failure> {
    let text = quorate_text::to_string(io::stdin().lock().take(INPUT_BYTES_MAX));
    Ok(text.map_err(|error| Failure::io("cannot read standard input", &error))?.trim().to_owned())
}

/// The time within which all lines of a pasted text arrive.
const PASTE_TIME: Duration = Duration::from_millis(100);

/// Reads the token from standard input. At a terminal, an empty line stands for the user's own token.
fn read_token(global: &Global) -> Result<String, Failure> {
    if !io::stdin().is_terminal() {
        return read_all_input();
    }
    print_message("Paste a token and press Enter, or only press Enter for your own token.");
    for line in io::stdin().lock().lines() {
        let line = line.map_err(|error| Failure::io("cannot read standard input", &error))?;
        if !line.trim().is_empty() {
            return Ok(line.trim().to_owned());
        }
        // A pasted text can begin with an empty line.
        std::thread::sleep(PASTE_TIME);
        if rustix::io::ioctl_fionread(io::stdin()).is_ok_and(|bytes| bytes > 0) {
            continue;
        }
        if let Some(("jwt", token)) = global.read_credentials()? {
            print_message("This is your own token:");
            return Ok(token);
        }
        print_message("You have no token in QUORATE_TOKEN or a token file. Paste one.");
    }
    Ok(String::new())
}

/// Verifies a token as a server does. Errors of key servers are logged.
async fn verify(file: &Path, token: &str) -> Result<Arc<VerifiedToken>, Failure> {
    let authenticator = Authenticator::load(file).map_err(|error| Failure::Other(error.to_string()))?;
    let telemetry = Telemetry::start("error", LogFormat::Text, None);
    let telemetry = telemetry.map_err(|error| Failure::Other(format!("{error:#}")))?;
    tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
    let verified = authenticator.verify(token, &VerificationBudget::default()).await;
    telemetry.stop().await;
    verified.map_err(|error| Failure::Other(error.to_string()))
}

/// Formats a claim with seconds since the Unix epoch; `None` if it is no time.
fn format_time(claim: &Value) -> Option<String> {
    claim.as_f64().map(|seconds| rfc3339((seconds * 1_000.0) as i64))
}
