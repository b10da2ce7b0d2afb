//! `Provider`: identity providers on loopback. Their documents, key sets and tokens have the shape of the real ones.

use std::process::{Command, Stdio};
use std::sync::{Arc, LazyLock, Mutex};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rcgen::{KeyPair, PKCS_RSA_SHA256, SigningKey};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::issuer::{encode, join, now};

/// The kinds of providers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Keycloak,
    Okta,
    Auth0,
    Entra,
    Google,
    Kubernetes,
    GitHubActions,
}

impl Kind {
    pub(super) const ALL: [Kind; 7] =
        [Kind::Keycloak, Kind::Okta, Kind::Auth0, Kind::Entra, Kind::Google, Kind::Kubernetes, Kind::GitHubActions];

    /// Path of the issuer, and path of its keys.
    fn paths(self) -> (&'static str, &'static str) {
        match self {
            Kind::Keycloak => ("/realms/corp", "/realms/corp/protocol/openid-connect/certs"),
            Kind::Okta => ("/oauth2/default", "/oauth2/default/v1/keys"),
            // The issuer ends with a slash.
            Kind::Auth0 => ("/", "/.well-known/jwks.json"),
            Kind::Entra => (
                "/72f988bf-0000-41af-91ab-2d7cd011db47/v2.0",
                "/72f988bf-0000-41af-91ab-2d7cd011db47/discovery/v2.0/keys",
            ),
            Kind::Google => ("", "/oauth2/v3/certs"),
            Kind::Kubernetes => ("", "/openid/v1/jwks"),
            Kind::GitHubActions => ("", "/.well-known/jwks"),
        }
    }

    /// Name of the issuer in the auth file.
    pub(super) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// Whether tokens can be requested for some scopes only.
    pub(super) fn has_scopes(self) -> bool {
        matches!(self, Kind::Keycloak | Kind::Okta | Kind::Auth0 | Kind::Entra)
    }
}

/// A key pair of a provider. The real ones have RSA keys, too.
pub(super) struct SigningPair {
    id: &'static str,
    pair: KeyPair,
    /// The modulus in the form of a JSON Web Key.
    modulus: String,
}

/// The keys of all providers, because generating one takes long.
pub(super) static OLDER: LazyLock<SigningPair> = LazyLock::new(|| SigningPair::generate("older-8kRz"));
pub(super) static NEWER: LazyLock<SigningPair> = LazyLock::new(|| SigningPair::generate("newer-Qp3v"));

impl SigningPair {
    fn generate(id: &'static str) -> SigningPair {
        let openssl = |arguments: &str, input: &[u8]| {
            let mut program = Command::new("openssl");
            let program = program.args(arguments.split(' ')).stdin(Stdio::piped()).stdout(Stdio::piped());
            let mut program = program.stderr(Stdio::null()).spawn().unwrap();
            std::io::Write::write_all(&mut program.stdin.take().unwrap(), input).unwrap();
            let output = program.wait_with_output().unwrap();
            assert!(output.status.success(), "openssl {arguments}");
            String::from_utf8(output.stdout).unwrap()
        };
        let pem = openssl("genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048", &[]);
        let modulus = openssl("rsa -noout -modulus", pem.as_bytes());
        let digits = modulus.trim().strip_prefix("Modulus=").unwrap();
        let bytes =
            (0..digits.len() / 2).map(|index| u8::from_str_radix(&digits[2 * index..2 * index + 2], 16).unwrap());
        let modulus = URL_SAFE_NO_PAD.encode(bytes.collect::<Vec<u8>>());
        let pair = KeyPair::from_pem_and_sign_algo(&pem, &PKCS_RSA_SHA256).unwrap();
        SigningPair { id, pair, modulus }
    }
}

/// What a provider does with requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Up,
    /// Closes all connections.
    Down,
    /// Responds when the mode has changed.
    Slow,
}

struct State {
    keys: Mutex<Vec<&'static SigningPair>>,
    mode: watch::Sender<Mode>,
    /// Whether requests without `User-Agent` get the status 403.
    has_firewall: bool,
}

/// A provider, which serves its documents until it is dropped with its runtime.
pub(super) struct Provider {
    pub(super) kind: Kind,
    address: String,
    state: Arc<State>,
}

impl Provider {
    /// Starts a provider with the key [`OLDER`].
    pub(super) async fn start(kind: Kind, has_firewall: bool) -> Provider {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let keys = Mutex::new(vec![&*OLDER]);
        let mode = watch::Sender::new(Mode::Up);
        let state = Arc::new(State { keys, mode, has_firewall });
        let base = address.clone();
        let serving = Arc::clone(&state);
        tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let base = base.clone();
                let state = Arc::clone(&serving);
                // The server may give up earlier.
                tokio::spawn(async move { serve(stream, kind, &base, &state).await.ok() });
            }
        });
        Provider { kind, address, state }
    }

    pub(super) fn publish(&self, keys: &[&'static SigningPair]) {
        *self.state.keys.lock().unwrap() = keys.to_vec();
    }

    pub(super) fn set_mode(&self, mode: Mode) {
        self.state.mode.send_replace(mode);
    }

    fn issuer(&self) -> String {
        issuer(self.kind, &self.address)
    }

    /// Returns the section of the auth file. `token_file` has the token for the keys of Kubernetes.
    pub(super) fn settings(&self, token_file: &str) -> String {
        let name = self.kind.name();
        let issuer = self.issuer();
        let more = match self.kind {
            Kind::Kubernetes => format!("keys_token_file = {token_file:?}\n"),
            Kind::Keycloak => "roles_claim = \"/realm_access/roles\"\nroles = [\"quorate-*\"]\n".to_owned(),
            // Entra's tokens have the id of the application.
            Kind::Entra => "audience = [\"6731de76-14a6-49ae-97bc-6eba6914391e\"]\n".to_owned(),
            _ => String::new(),
        };
        let has_scopes = !matches!(self.kind, Kind::Google | Kind::Kubernetes | Kind::GitHubActions);
        format!("[issuer.{name}]\nissuer = {issuer:?}\nscope_required = {has_scopes}\n{more}")
    }

    /// Signs a token that expires in an hour, or a little later with a newer key. `scope` is requested where the
    /// provider has scopes.
    pub(super) fn token(&self, key: &SigningPair, scope: &str) -> String {
        let header = match self.kind {
            Kind::Okta | Kind::Kubernetes => json!({"alg": "RS256", "kid": key.id}),
            _ => json!({"alg": "RS256", "typ": "JWT", "kid": key.id}),
        };
        self.sign(key, &header, scope)
    }

    /// Returns a token with the id of a key that the provider does not have.
    pub(super) fn strange_token(&self, key_id: &str) -> String {
        self.sign(&OLDER, &json!({"alg": "RS256", "typ": "JWT", "kid": key_id}), "openid")
    }

    fn sign(&self, key: &SigningPair, header: &Value, scope: &str) -> String {
        let mut claims = claims(self.kind, scope);
        let issued = now();
        let common = claims.as_object_mut().unwrap();
        common.insert("iss".to_owned(), self.issuer().into());
        common.insert("iat".to_owned(), issued.into());
        let lifetime = if key.id == OLDER.id { 3_600 } else { 3_700 };
        common.insert("exp".to_owned(), (issued + lifetime).into());
        common.entry("aud").or_insert_with(|| "quorate".into());
        let message = encode(header, &claims);
        join(&message, &key.pair.sign(message.as_bytes()).unwrap())
    }
}

fn issuer(kind: Kind, address: &str) -> String {
    format!("{address}{}", kind.paths().0)
}

/// The claims of an access token, or of an ID token if the provider has no access tokens for others.
fn claims(kind: Kind, scope: &str) -> Value {
    match kind {
        Kind::Keycloak => json!({
            "jti": "trrtcc:5d0c", "aud": ["quorate", "account"], "sub": "0a5f3a2e-5f0c-4d0f-9e0b-0f6f2c1d7b11",
            "typ": "Bearer", "azp": "app", "acr": "1", "allowed-origins": ["/*"],
            "realm_access": {"roles": ["default-roles-corp", "offline_access", "quorate-app"]},
            "resource_access": {"account": {"roles": ["manage-account", "view-profile"]}},
            "scope": format!("email profile {scope}"), "email_verified": false, "clientHost": "10.0.0.7",
            "preferred_username": "service-account-app", "clientAddress": "10.0.0.7", "client_id": "app",
        }),
        Kind::Okta => json!({
            "ver": 1, "jti": "AT.kVeZ", "cid": "0oa1b2c3", "sub": "0oa1b2c3",
            "scp": scope.split(' ').collect::<Vec<&str>>(),
        }),
        Kind::Auth0 => json!({
            "sub": "v3ry@clients", "azp": "v3ry", "gty": "client-credentials", "scope": scope,
            "https://corp.example/roles": ["operator"],
        }),
        Kind::Entra => json!({
            "aud": "6731de76-14a6-49ae-97bc-6eba6914391e", "nbf": now(), "aio": "k2RgYHgw", "azp": "11bed9b7",
            "azpacr": "1", "oid": "e1f7b3a5", "rh": "0.AXoA", "sub": "e1f7b3a5", "tid": "72f988bf", "uti": "x0",
            "ver": "2.0", "scp": scope,
        }),
        Kind::Google => json!({
            "azp": "1017.apps.googleusercontent.com", "sub": "101724", "email": "app@corp.iam.gserviceaccount.com",
            "email_verified": true,
        }),
        Kind::Kubernetes => json!({
            "aud": ["quorate"], "jti": "6a2e", "nbf": now(), "sub": "system:serviceaccount:shop:app",
            "kubernetes.io": {
                "namespace": "shop",
                "node": {"name": "node-1", "uid": "41f1"},
                "pod": {"name": "app-5d4f", "uid": "7c11"},
                "serviceaccount": {"name": "app", "uid": "99b0"},
            },
        }),
        Kind::GitHubActions => json!({
            "jti": "4f1e", "sub": "repo:octo-org/octo-repo:ref:refs/heads/main", "ref": "refs/heads/main",
            "repository": "octo-org/octo-repo", "repository_owner": "octo-org", "run_id": "7", "run_attempt": "1",
            "actor": "octocat", "workflow": "deploy", "event_name": "push", "ref_type": "branch",
            "job_workflow_ref": "octo-org/octo-repo/.github/workflows/deploy.yml@refs/heads/main",
            "runner_environment": "github-hosted", "nbf": now() - 600,
        }),
    }
}

/// The discovery document.
fn configuration(kind: Kind, address: &str) -> Value {
    let issuer = issuer(kind, address);
    let base = issuer.trim_end_matches('/');
    let mut document = json!({
        "issuer": issuer,
        "jwks_uri": format!("{address}{}", kind.paths().1),
        "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": ["RS256"],
    });
    let endpoints = !matches!(kind, Kind::Kubernetes | Kind::GitHubActions);
    for name in ["authorization_endpoint", "token_endpoint", "userinfo_endpoint"].into_iter().filter(|_| endpoints) {
        document[name] = format!("{base}/{}", name.trim_end_matches("_endpoint")).into();
    }
    document
}

/// The key set.
fn key_set(kind: Kind, keys: &[&SigningPair]) -> Value {
    let mut published: Vec<Value> = Vec::new();
    for SigningPair { id, modulus, .. } in keys {
        let mut key = json!({"kty": "RSA", "use": "sig", "kid": id, "n": modulus, "e": "AQAB"});
        if kind != Kind::Entra {
            key["alg"] = "RS256".into();
        }
        if matches!(kind, Kind::Keycloak | Kind::Auth0 | Kind::Entra | Kind::GitHubActions) {
            key["x5t"] = (*id).into();
            key["x5c"] = json!(["MIIC"]);
        }
        published.push(key);
    }
    if kind == Kind::Keycloak {
        // Keycloak also publishes a key for encryption.
        let mut other = published[0].clone();
        other["use"] = "enc".into();
        other["alg"] = "RSA-OAEP".into();
        other["kid"] = "encryption".into();
        published.insert(0, other);
    }
    json!({ "keys": published })
}

async fn serve(mut stream: TcpStream, kind: Kind, address: &str, state: &State) -> std::io::Result<()> {
    let mut mode = state.mode.subscribe();
    if *mode.borrow() == Mode::Down {
        return Ok(());
    }
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await?);
    }
    let _ = mode.wait_for(|mode| *mode != Mode::Slow).await;
    let head = String::from_utf8_lossy(&head).to_ascii_lowercase();
    let has = |header: &str| head.contains(&format!("\r\n{header}"));
    let path = head.split(' ').nth(1).unwrap_or_default();
    let discovery = format!("{}/.well-known/openid-configuration", kind.paths().0.trim_end_matches('/'));
    let (status, body) = if state.has_firewall && !has("user-agent: ") {
        ("403 Forbidden", "<html><h1>Access denied</h1></html>".to_owned())
    } else if kind == Kind::Kubernetes && !has("authorization: bearer ") {
        ("401 Unauthorized", json!({"kind": "Status", "reason": "Unauthorized"}).to_string())
    } else if path == discovery {
        ("200 OK", configuration(kind, address).to_string())
    } else if path == kind.paths().1 {
        ("200 OK", key_set(kind, &state.keys.lock().unwrap()).to_string())
    } else {
        ("404 Not Found", String::new())
    };
    let length = body.len();
    let response = format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}");
    stream.write_all(response.as_bytes()).await
}
