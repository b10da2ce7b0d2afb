//! `Issuer`: signs tokens, also invalid ones, and has an auth file that accepts the valid ones.

use std::fs;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_tests::harness::{Server, ServerOptions};
use rcgen::{KeyPair, PKCS_ED25519, SigningKey};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::security::auth_files::server_arguments;

/// All scopes that the auth file permits to tokens.
pub(super) const SCOPES: [&str; 4] = ["znode:read", "znode:write", "cluster:read", "cluster:admin"];

/// The issuer of the tokens that name a tenant. Its key is also that of the issuer `test`.
const TEAMS: &str = "teams";

pub(crate) struct Issuer {
    key: KeyPair,
    /// Has the auth file and the public key.
    dir: TempDir,
    /// The time in the tokens. It stays the same, so tokens with the same claims are equal.
    created: u64,
}

/// Returns the seconds since the Unix epoch.
pub(super) fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()
}

/// Encodes header and claims of a token. The signature is of this text.
pub(super) fn encode(header: &Value, claims: &Value) -> String {
    let [header, claims] = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    format!("{header}.{claims}")
}

/// Appends a signature, which may be forged.
pub(super) fn join(message: &str, signature: &[u8]) -> String {
    format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature))
}

impl Issuer {
    /// Generates a key, and writes an auth file that gives these scopes to anonymous callers.
    pub(crate) fn new(anonymous: &[&str]) -> Issuer {
        let key = KeyPair::generate_for(&PKCS_ED25519).unwrap();
        let issuer = Issuer { key, dir: tempfile::tempdir().unwrap(), created: now() };
        issuer.publish_key_of(&issuer);
        issuer.permit_anonymous(anonymous);
        issuer
    }

    /// Replaces the scopes of anonymous callers.
    pub(super) fn permit_anonymous(&self, scopes: &[&str]) {
        let issuer = |name: &str| format!("[issuer.{name}]\nkeys = \"test.pub\"\nscopes = {SCOPES:?}\n");
        let test = issuer("test");
        let teams = issuer(TEAMS);
        let text = format!("anonymous = {scopes:?}\n{test}{teams}tenant_claim = \"/tenant\"\n");
        fs::write(self.auth_file(), text).unwrap();
    }

    /// Replaces the public key. Servers then accept only the tokens of `signer`.
    pub(crate) fn publish_key_of(&self, signer: &Issuer) {
        fs::write(self.dir.path().join("test.pub"), signer.public_key_pem()).unwrap();
    }

    pub(crate) fn public_key_pem(&self) -> String {
        self.key.public_key_pem()
    }

    /// The 32 bytes of the public key.
    pub(super) fn public_key_bytes(&self) -> &[u8] {
        self.key.public_key_raw()
    }

    pub(crate) fn auth_file(&self) -> PathBuf {
        self.dir.path().join("auth.toml")
    }

    /// The arguments of a server with the auth file, as [`server_arguments`] returns them.
    pub(super) fn server_arguments(&self) -> Vec<String> {
        server_arguments(&self.auth_file())
    }

    /// Starts a server with the auth file.
    pub(super) fn start_server(&self, more_arguments: &[&str]) -> Server {
        let mut arguments = self.server_arguments();
        arguments.extend(more_arguments.iter().map(|argument| (*argument).to_owned()));
        Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
    }

    /// Returns the claims of a valid token, with these changes. A claim with the value null is left out.
    pub(super) fn claims(&self, changes: &Value) -> Value {
        let issued = self.created;
        let expires = self.created + 3_600;
        let scope = "znode:read znode:write";
        let mut claims =
            json!({"iss": "test", "sub": "me", "aud": "quorate", "iat": issued, "exp": expires, "scope": scope});
        let members = claims.as_object_mut().unwrap();
        members.extend(changes.as_object().unwrap().clone());
        members.retain(|_, value| !value.is_null());
        claims
    }

    /// Signs a token with exactly this content.
    pub(super) fn sign(&self, header: &Value, claims: &Value) -> String {
        let message = encode(header, claims);
        let signature = self.key.sign(message.as_bytes()).unwrap();
        join(&message, &signature)
    }

    /// Returns a token with these changes of its claims.
    pub(crate) fn token_with(&self, changes: &Value) -> String {
        self.sign(&json!({"alg": "EdDSA", "typ": "JWT"}), &self.claims(changes))
    }

    /// Returns a valid token with these scopes.
    pub(crate) fn token(&self, scopes: &[&str]) -> String {
        self.token_with(&json!({"scope": scopes.join(" ")}))
    }

    /// Returns a valid token with all scopes, for a caller in a tenant.
    pub(super) fn token_in(&self, tenant: &str) -> String {
        self.token_with(&json!({"iss": TEAMS, "tenant": tenant, "scope": SCOPES.join(" ")}))
    }
}
