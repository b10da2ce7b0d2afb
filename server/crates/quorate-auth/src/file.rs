//! `AuthFile`: parses and validates the auth file. Reads no other file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_text::nearest::{find_nearest, suggestion};
use quorate_types::{AclEntry, Caller, Identity, Perms, Scopes, TenantName};
use serde::Deserialize;

use super::AuthFileError;
use super::duration::parse_duration;
use super::grants::{Grant, Grants, Placement};
use crate::tokens::claims::{AUDIENCE_CLAIM, ROLES_CLAIM, SCOPE_CLAIM, TENANT_CLAIM};
use crate::tokens::key_client::KeyLocation;
use crate::tokens::key_url::KeyUrl;
use crate::tokens::provider::{ConsoleClient, ConsoleToken};
use crate::tokens::verified_tokens::Fingerprint;

/// Path of an issuer's OpenID configuration (OpenID Connect Discovery 1.0).
const OPENID_CONFIGURATION: &str = "/.well-known/openid-configuration";

/// Default audience of tokens.
pub(super) const AUDIENCE: &str = "quorate";

/// Default of `lifetime_max`.
pub(super) const DEFAULT_LIFETIME_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Highest value of `lifetime_max`.
pub(super) const LIFETIME_MAX: Duration = Duration::from_secs(quorate_tree::LIFETIME_S_MAX);

/// A token with a longer lifetime is *long-lived*.
pub(super) const SHORT_LIFETIME_MAX: Duration = Duration::from_secs(quorate_tree::SHORT_LIFETIME_S_MAX);

const TOP_LEVEL_SETTINGS: &[&str] = &["anonymous", "sasl_users", "issuer", "grant"];

const ISSUER_SETTINGS: &[&str] = &[
    "issuer",
    "audience",
    "audience_claim",
    "keys",
    "keys_ca",
    "keys_token_file",
    "subject_claim",
    "tenant_claim",
    "tenant_prefix",
    "tenant_required",
    "roles_claim",
    "roles",
    "scope_claim",
    "scope_prefix",
    "scope_required",
    "scopes",
    "lifetime_max",
    "console_client_id",
    "console_client_secret",
    "console_ends_session",
    "console_scopes",
    "console_token",
];

const GRANT_SETTINGS: &[&str] = &["to", "scopes", "tenant"];

#[derive(Debug)]
pub(super) struct AuthFile {
    /// Identifies the content.
    pub(super) hash: String,
    /// Scopes of callers without a token.
    pub(super) anonymous: Scopes,
    /// JAAS file with the users of SASL.
    pub(super) sasl_users: Option<PathBuf>,
    pub(super) issuers: Vec<IssuerSettings>,
    pub(super) grants: Grants,
    /// What is valid, but probably not meant.
    pub(super) warnings: Vec<String>,
}

#[derive(Debug)]
pub(super) struct IssuerSettings {
    /// Name in the auth file, and in identities.
    pub(super) name: String,
    /// Claim `iss` of the tokens.
    pub(super) issuer: String,
    /// The audience of a token must contain one of these.
    pub(super) audience: Vec<String>,
    /// JSON pointers to the audience, of which the first one in a token counts. Not empty.
    pub(super) audience_claims: Vec<String>,
    pub(super) keys: KeySource,
    /// JSON pointers to the name of the caller, of which the first one in a token counts. Empty for the claim `sub`.
    pub(super) subject_claims: Vec<String>,
    /// JSON pointer to the tenants in a token. `None` if the issuer's tokens name no tenant.
    pub(super) tenant_claim: Option<String>,
    /// What precedes the name of a tenant in that claim. `None` for nothing, or the `/` of a path.
    pub(super) tenant_prefix: Option<String>,
    /// Whether tokens without a tenant are refused, except for those of operators.
    pub(super) tenant_required: bool,
    /// JSON pointer to the roles in a token.
    pub(super) roles_claim: String,
    /// Patterns of the roles that are kept; `None` for all.
    pub(super) roles: Option<Vec<String>>,
    /// JSON pointer to the scopes in a token.
    pub(super) scope_claim: String,
    /// What precedes the name of a scope in that claim.
    pub(super) scope_prefix: String,
    /// Whether a token that names no scope asks for none.
    pub(super) scope_required: bool,
    /// The scopes that a token may have.
    pub(super) scopes: Scopes,
    /// Maximum time from `iat` to `exp`.
    pub(super) lifetime_max: Duration,
    /// `None` unless people can sign in to the web console at this issuer.
    pub(super) console: Option<ConsoleClient>,
}

#[derive(Debug)]
pub(super) enum KeySource {
    File(PathBuf),
    Remote(KeyLocation),
}

/// The file as written. `check_setting_names` has refused unknown settings.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RawFile {
    anonymous: Vec<String>,
    sasl_users: Option<PathBuf>,
    issuer: BTreeMap<String, RawIssuer>,
    grant: Vec<RawGrant>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RawIssuer {
    issuer: Option<String>,
    audience: Option<Vec<String>>,
    audience_claim: Option<Pointers>,
    keys: Option<String>,
    keys_ca: Option<PathBuf>,
    keys_token_file: Option<PathBuf>,
    subject_claim: Option<Pointers>,
    tenant_claim: Option<String>,
    tenant_prefix: Option<String>,
    tenant_required: Option<bool>,
    roles_claim: Option<String>,
    roles: Option<Vec<String>>,
    scope_claim: Option<String>,
    scope_prefix: Option<String>,
    scope_required: Option<bool>,
    scopes: Option<Vec<String>>,
    lifetime_max: Option<String>,
    console_client_id: Option<String>,
    console_client_secret: Option<String>,
    console_ends_session: Option<bool>,
    console_scopes: Option<Vec<String>>,
    console_token: Option<ConsoleToken>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "write a JSON pointer, or a list of them")]
enum Pointers {
    One(String),
    List(Vec<String>),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawGrant {
    to: String,
    #[serde(default)]
    scopes: Vec<String>,
    /// Replaces the tenants in a token. Empty for no tenant.
    tenant: Option<String>,
}

impl AuthFile {
    pub(super) fn read(path: &Path) -> Result<AuthFile, AuthFileError> {
        let text = quorate_text::read_to_string(path).map_err(|error| AuthFileError::new(path, error))?;
        let dir = path.parent().unwrap_or(Path::new(""));
        AuthFile::parse(&text, dir).map_err(|reason| AuthFileError::new(path, reason))
    }

    /// Parses the text of a file in the directory `dir`.
    fn parse(text: &str, dir: &Path) -> Result<AuthFile, String> {
        let malformed = |error: toml::de::Error| error.to_string().trim_end().to_owned();
        let table: toml::Table = text.parse().map_err(malformed)?;
        check_setting_names(&table)?;
        let file: RawFile = toml::from_str(text).map_err(malformed)?;
        let anonymous = parse_scopes("anonymous", &file.anonymous)?;
        let excess = anonymous.intersection(Scopes::SUPER.union(Scopes::TENANT_ADMIN).union(Scopes::CLUSTER_BACKUP));
        if !excess.is_empty() {
            return Err(format!("anonymous: callers without a token cannot have the scope {excess}"));
        }
        let mut warnings = Vec::new();
        let issuers = file.issuer.into_iter().map(|(name, issuer)| issuer.complete(name, dir));
        let issuers: Vec<IssuerSettings> = issuers.collect::<Result<_, _>>()?;
        for (index, IssuerSettings { name, issuer, .. }) in issuers.iter().enumerate() {
            if let Some(other) = issuers[..index].iter().find(|other| other.issuer == *issuer) {
                return Err(format!("issuer.{name}: issuer.{} has the same issuer, {issuer:?}", other.name));
            }
        }
        let mut grants = Grants::default();
        for RawGrant { to, scopes, tenant } in file.grant {
            let scopes = parse_scopes(&format!("grant to {to:?}"), &scopes)?;
            let placement = match tenant.as_deref() {
                None => Ok(Placement::Unchanged),
                Some("") => Ok(Placement::Outside),
                Some(name) => TenantName::new(name).map(Placement::In),
            };
            let placement = placement.map_err(|error| format!("grant to {to:?}: {}", error.detail()))?;
            if to == "x509:" {
                let remedy = "`quorate whoami` shows the name of a certificate without a subject";
                warnings.push(format!("grant to {to:?}: no caller has an empty name; {remedy}"));
            }
            grants.add(Grant { to: parse_identity(&to, &issuers)?, scopes, placement });
        }
        let sasl_users = file.sasl_users.map(|file| dir.join(file));
        Ok(AuthFile { hash: Fingerprint::of(text).short(), anonymous, sasl_users, issuers, grants, warnings })
    }
}

impl RawIssuer {
    /// Adds the defaults, and validates the settings.
    fn complete(self, name: String, dir: &Path) -> Result<IssuerSettings, String> {
        let is_name_character = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if name.is_empty() || name.len() > 63 || !name.bytes().all(is_name_character) {
            return Err(format!("issuer {name:?}: use a name of 1 to 63 letters, digits, `-`, `_` and `.`"));
        }
        let in_issuer = |reason: String| format!("issuer.{name}: {reason}");
        let issuer = self.issuer.clone().unwrap_or_else(|| name.clone());
        let keys = self.key_source(&issuer, dir).map_err(in_issuer)?;
        let mut audience = self.audience.clone().unwrap_or_else(|| vec![AUDIENCE.to_owned()]);
        if audience.is_empty() {
            return Err(in_issuer("audience: name at least one".to_owned()));
        }
        let console = self.console_client(&audience).map_err(in_issuer)?;
        // The audience of an ID token is its client.
        audience.extend(console.iter().filter(|client| client.accepts_id_tokens).map(|client| client.id.clone()));
        let pointer = |key: &str, value: Option<String>, default: &str| {
            let value = value.unwrap_or_else(|| default.to_owned());
            let reason = || in_issuer(format!("{key}: write a JSON pointer, such as {default:?}, not {value:?}"));
            if value.starts_with('/') { Ok(value) } else { Err(reason()) }
        };
        let tenant_claim =
            self.tenant_claim.map(|claim| pointer("tenant_claim", Some(claim), TENANT_CLAIM)).transpose()?;
        for (key, is_set) in
            [("tenant_required", self.tenant_required.is_some()), ("tenant_prefix", self.tenant_prefix.is_some())]
        {
            if is_set && tenant_claim.is_none() {
                return Err(in_issuer(format!("{key}: set tenant_claim, too")));
            }
        }
        let pointers = |key: &str, claims: Option<Pointers>, example: &str| {
            let claims = match claims {
                None => Vec::new(),
                Some(Pointers::One(claim)) => vec![claim],
                Some(Pointers::List(claims)) => claims,
            };
            claims.into_iter().map(|claim| pointer(key, Some(claim), example)).collect::<Result<Vec<String>, String>>()
        };
        let subject_claims = pointers("subject_claim", self.subject_claim, "/preferred_username")?;
        let mut audience_claims = pointers("audience_claim", self.audience_claim, "/client_id")?;
        if audience_claims.is_empty() {
            audience_claims.push(AUDIENCE_CLAIM.to_owned());
        }
        let roles_claim = pointer("roles_claim", self.roles_claim, ROLES_CLAIM)?;
        let scope_claim = pointer("scope_claim", self.scope_claim, SCOPE_CLAIM)?;
        let scopes = match &self.scopes {
            None => Scopes::ZNODES,
            Some(scopes) => parse_scopes("scopes", scopes).map_err(in_issuer)?,
        };
        let lifetime_max = self.lifetime_max.as_deref().map_or(Ok(DEFAULT_LIFETIME_MAX), parse_duration);
        let lifetime_max = lifetime_max.map_err(|reason| in_issuer(format!("lifetime_max: {reason}")))?;
        if lifetime_max > LIFETIME_MAX {
            return Err(in_issuer("lifetime_max: the maximum is 366d".to_owned()));
        }
        let roles = self.roles;
        Ok(IssuerSettings {
            name,
            issuer,
            audience,
            audience_claims,
            keys,
            subject_claims,
            tenant_claim,
            tenant_prefix: self.tenant_prefix,
            tenant_required: self.tenant_required.unwrap_or(true),
            roles_claim,
            roles,
            scope_claim,
            scope_required: self.scope_required.unwrap_or(true),
            scope_prefix: self.scope_prefix.unwrap_or_default(),
            scopes,
            lifetime_max,
            console,
        })
    }

    fn console_client(&self, audiences: &[String]) -> Result<Option<ConsoleClient>, String> {
        let secret = self.console_client_secret.clone();
        let scopes = self.console_scopes.clone();
        let token = self.console_token;
        let ends_session = self.console_ends_session;
        match self.console_client_id.clone() {
            None if secret.is_none() && scopes.is_none() && token.is_none() && ends_session.is_none() => Ok(None),
            None => Err("console_client_id is missing, which the other settings for the console need".to_owned()),
            Some(_) if self.keys.is_some() => {
                Err("console_client_id: the console needs OpenID Connect Discovery, so remove `keys`".to_owned())
            }
            Some(id) => {
                let token = token.unwrap_or_default();
                let ends_session = ends_session.unwrap_or(true);
                ConsoleClient::new(id, secret, scopes, token, audiences, ends_session).map(Some)
            }
        }
    }

    fn key_source(&self, issuer: &str, dir: &Path) -> Result<KeySource, String> {
        let is_url = |text: &str| text.contains("://");
        let (url, openid_issuer) = match &self.keys {
            Some(url) if is_url(url) => (KeyUrl::parse(url), None),
            Some(file) => {
                if self.keys_ca.is_some() || self.keys_token_file.is_some() {
                    return Err("keys_ca and keys_token_file are only for keys at a URL: remove them".to_owned());
                }
                return Ok(KeySource::File(dir.join(file)));
            }
            None if is_url(issuer) => {
                let url = format!("{}{OPENID_CONFIGURATION}", issuer.trim_end_matches('/'));
                (KeyUrl::parse(&url), Some(issuer.to_owned()))
            }
            None => {
                let reason = "keys is missing: set it to a URL, or to a file from `quorate token keygen`";
                return Err(reason.to_owned());
            }
        };
        let url = url.map_err(|reason| format!("keys: {reason}"))?;
        let in_dir = |file: &Option<PathBuf>| file.as_ref().map(|file| dir.join(file));
        let ca = in_dir(&self.keys_ca);
        let token_file = in_dir(&self.keys_token_file);
        Ok(KeySource::Remote(KeyLocation { url, openid_issuer, ca, token_file }))
    }
}

/// Refuses unknown settings, and names the nearest known one.
fn check_setting_names(file: &toml::Table) -> Result<(), String> {
    let check = |section: &str, table: &toml::Table, known: &[&str]| {
        let unknown = table.keys().find(|key| !known.contains(&key.as_str()));
        let Some(key) = unknown else { return Ok(()) };
        let nearest = find_nearest(key, known.iter().copied());
        Err(format!("{section}{key}: there is no such setting{}", suggestion(nearest)))
    };
    check("", file, TOP_LEVEL_SETTINGS)?;
    for (name, issuer) in file.get("issuer").and_then(toml::Value::as_table).into_iter().flatten() {
        if let Some(issuer) = issuer.as_table() {
            check(&format!("issuer.{name}."), issuer, ISSUER_SETTINGS)?;
        }
    }
    let grants = file.get("grant").and_then(toml::Value::as_array).into_iter().flatten();
    grants.filter_map(toml::Value::as_table).try_for_each(|grant| check("grant.", grant, GRANT_SETTINGS))
}

/// Parses the names of scopes. `setting` is for the error.
pub(super) fn parse_scopes(setting: &str, names: &[String]) -> Result<Scopes, String> {
    let parse = |name: &String| {
        Scopes::parse(name).ok_or_else(|| {
            let known = Scopes::ALL;
            let advice = match find_nearest(name, known.names()) {
                None => format!("; the scopes are {}", known.to_string().replace(' ', ", ")),
                nearest => suggestion(nearest),
            };
            format!("{setting}: there is no scope {name:?}{advice}")
        })
    };
    names.iter().map(parse).collect()
}

/// Parses the identity in a grant, which has the form `SCHEME:ID`, as in ACLs.
fn parse_identity(text: &str, issuers: &[IssuerSettings]) -> Result<Identity, String> {
    let invalid = |reason: &str| format!("grant to {text:?}: {reason}");
    let (scheme, id) = text.split_once(':').ok_or_else(|| invalid("write SCHEME:ID, as in an ACL"))?;
    match scheme {
        "world" | "ip" => {
            return Err(invalid("world and ip prove no identity; for callers without a token, set `anonymous`"));
        }
        "auth" => {
            return Err(invalid("auth stands for the caller of a request: name an identity, such as x509:SUBJECT"));
        }
        "digest" => {
            let reason = "any client can invent a password, so a digest proves no identity: name a certificate as \
                          x509:SUBJECT, a user of SASL as sasl:NAME, or a token as jwt:ISSUER/SUBJECT or \
                          role:ISSUER/ROLE";
            return Err(invalid(reason));
        }
        _ => {}
    }
    let entry = AclEntry { perms: Perms::ALL, scheme: scheme.to_owned(), id: id.to_owned() };
    let checked = quorate_tree::acl::normalize(&[entry], &Caller::anonymous());
    checked.map_err(|error| invalid(error.detail()))?;
    if let ("jwt" | "role", Some((issuer, _))) = (scheme, id.split_once('/'))
        && !issuers.iter().any(|known| known.name == issuer)
    {
        let nearest = find_nearest(issuer, issuers.iter().map(|known| known.name.as_str()));
        return Err(invalid(&format!("there is no issuer {issuer:?}{}", suggestion(nearest))));
    }
    Ok(Identity { scheme: scheme.to_owned(), id: id.to_owned() })
}
