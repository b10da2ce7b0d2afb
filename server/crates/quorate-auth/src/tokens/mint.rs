//! Keys and tokens for the command line: generates keys, signs tokens, and shows what a token contains.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use quorate_types::limits::ROLES_MAX;
use quorate_types::{Scopes, TenantName};
use ring::rand::{SecureRandom, SystemRandom};
use ring::signature::{Ed25519KeyPair, KeyPair};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject;
use serde::Serialize;
use serde_json::Value;

use super::claims::{TENANT_CLAIM, check_name, now};
use super::crypto;
use super::public_key::PublicKey;
use super::token::{BYTES_MAX, UnverifiedToken};
use crate::file::{AUDIENCE, DEFAULT_LIFETIME_MAX, LIFETIME_MAX, SHORT_LIFETIME_MAX, parse_scopes};

/// DER before the 32 bytes of an Ed25519 private key (RFC 8410, section 7).
const PRIVATE_KEY_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// DER before the 32 bytes of an Ed25519 public key (RFC 8410, section 4).
const PUBLIC_KEY_PREFIX: [u8; 12] = [0x30, 0x2a, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 3, 0x21, 0];

/// The files of a key pair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyFiles {
    /// Signs tokens. Only its owner can read it.
    pub private: PathBuf,
    /// Verifies tokens: `keys` of an issuer in the auth file.
    pub public: PathBuf,
}

/// What a new token contains.
#[derive(Clone, Debug)]
pub struct TokenRequest {
    pub subject: String,
    /// Names of scopes. Without any, the token can read and write znodes.
    pub scopes: Vec<String>,
    pub roles: Vec<String>,
    /// Written as the claim `tenant`. An auth file reads it with `tenant_claim = "/tenant"`.
    pub tenant: Option<String>,
    /// By default, the name of the key file without its extension.
    pub issuer: Option<String>,
    /// By default `quorate`, which is also the default in an auth file.
    pub audience: Option<String>,
    pub lifetime: Duration,
}

impl TokenRequest {
    /// Returns the settings that the issuer needs in the auth file of the servers, because such a token is refused by
    /// default; `None` if it needs none.
    #[must_use]
    pub fn needed_settings(&self) -> Option<String> {
        let hours = self.lifetime.as_secs().div_ceil(3_600);
        let needed = match self.lifetime > SHORT_LIFETIME_MAX {
            true => format!("{}d", hours.div_ceil(24)),
            false => format!("{hours}h"),
        };
        let lifetime = (self.lifetime > DEFAULT_LIFETIME_MAX).then(|| format!("`lifetime_max = \"{needed}\"`"));
        let tenant = self.tenant.as_ref().map(|_| format!("`tenant_claim = \"{TENANT_CLAIM}\"`"));
        let settings: Vec<String> = lifetime.into_iter().chain(tenant).collect();
        (!settings.is_empty()).then(|| settings.join(" and "))
    }
}

/// A token without its signature, so that it cannot be used.
#[derive(Clone, Debug, Serialize)]
pub struct TokenContent {
    pub header: Value,
    pub claims: Value,
}

#[derive(Serialize)]
struct Claims<'a> {
    iss: &'a str,
    sub: &'a str,
    aud: &'a str,
    iat: u64,
    exp: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant: Option<&'a str>,
    scope: String,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    roles: &'a [String],
}

/// Generates an Ed25519 key pair, and writes it to `NAME.key` and `NAME.pub`.
///
/// # Errors
/// If one of the files exists or cannot be written. The error names it.
pub fn generate_key(name: &Path) -> Result<KeyFiles, String> {
    let with_extension = |extension: &str| {
        let mut path = name.as_os_str().to_owned();
        path.push(extension);
        PathBuf::from(path)
    };
    let files = KeyFiles { private: with_extension(".key"), public: with_extension(".pub") };
    let mut seed = [0; 32];
    SystemRandom::new().fill(&mut seed).map_err(|_| "cannot generate random numbers".to_owned())?;
    let pair = Ed25519KeyPair::from_seed_unchecked(&seed).map_err(|error| error.to_string())?;
    let private = format_pem("PRIVATE KEY", &[&PRIVATE_KEY_PREFIX[..], &seed].concat());
    let public = format_pem("PUBLIC KEY", &[&PUBLIC_KEY_PREFIX[..], pair.public_key().as_ref()].concat());
    write_new(&files.private, 0o600, &private)?;
    write_new(&files.public, 0o644, &public).inspect_err(|_| {
        // A private key without its public key is of no use. This call has created the file, so no older key is lost.
        let _ = std::fs::remove_file(&files.private);
    })?;
    Ok(files)
}

/// Signs a token with the private key in this file.
///
/// # Errors
/// If the key cannot be used, or if no server would accept the token.
pub fn mint(key: &Path, request: &TokenRequest) -> Result<String, String> {
    crypto::install();
    let unusable = |reason: &str| format!("cannot use {}: {reason}", key.display());
    let text = quorate_text::read(key).map_err(|error| unusable(&error.to_string()))?;
    let der = PrivatePkcs8KeyDer::from_pem_slice(&text);
    let der = der.map_err(|_| unusable("it has no private key; `quorate token keygen` writes one"))?;
    let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(der.secret_pkcs8_der());
    let pair = pair.map_err(|_| unusable("it is not an Ed25519 key; `quorate token keygen` writes one"))?;

    let TokenRequest { subject, scopes, roles, tenant, issuer, audience, lifetime } = request;
    check_name("the subject", subject)?;
    roles.iter().try_for_each(|role| check_name("a role", role))?;
    if roles.len() > ROLES_MAX {
        return Err(format!("the token has {} roles; the maximum is {ROLES_MAX}", roles.len()));
    }
    if *lifetime > LIFETIME_MAX {
        return Err("servers accept no token that is valid for more than 366d".to_owned());
    }
    parse_scopes("scope", scopes)?;
    if let Some(tenant) = tenant {
        TenantName::new(tenant).map_err(|error| error.detail().to_owned())?;
    }
    let file_name = key.file_stem().and_then(|name| name.to_str()).unwrap_or_default();
    let issued = now();
    let claims = Claims {
        iss: issuer.as_deref().unwrap_or(file_name),
        sub: subject,
        aud: audience.as_deref().unwrap_or(AUDIENCE),
        iat: issued,
        exp: issued + lifetime.as_secs(),
        tenant: tenant.as_deref(),
        // Always named, for issuers with `scope_required`.
        scope: if scopes.is_empty() { Scopes::ZNODES.to_string() } else { scopes.join(" ") },
        roles,
    };
    let mut header = Header::new(Algorithm::EdDSA);
    header.kid = Some(PublicKey::from_ed25519(pair.public_key().as_ref()).id);
    let key = EncodingKey::from_ed_der(der.secret_pkcs8_der());
    let token =
        jsonwebtoken::encode(&header, &claims, &key).map_err(|error| format!("cannot sign the token: {error}"))?;
    if token.len() > BYTES_MAX {
        return Err(format!(
            "the token would have {} bytes; the maximum is {BYTES_MAX}: give fewer roles",
            token.len()
        ));
    }
    Ok(token)
}

/// Decodes a token without verifying it.
///
/// # Errors
/// If the text is not a token. The error contains no part of it.
pub fn inspect(token: &str) -> Result<TokenContent, String> {
    let content = UnverifiedToken::parse(token).map_err(|reason| format!("this is no token: {reason}"))?;
    Ok(TokenContent { header: content.header, claims: content.claims })
}

/// Formats a key. Those of Ed25519 fit on one line.
fn format_pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der))
}

/// Writes a file that must not exist yet.
fn write_new(path: &Path, mode: u32, text: &str) -> Result<(), String> {
    let cannot_write = |error: io::Error| format!("cannot write {}: {error}", path.display());
    let created = OpenOptions::new().write(true).create_new(true).mode(mode).open(path);
    let mut file = created.map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => format!("{} exists: choose another name", path.display()),
        _ => cannot_write(error),
    })?;
    let written = file.write_all(text.as_bytes()).and_then(|()| file.sync_all());
    written.map_err(|error| {
        // An incomplete file is of no use, and would make the next attempt fail.
        let _ = std::fs::remove_file(path);
        cannot_write(error)
    })
}
