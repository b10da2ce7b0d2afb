//! Tests with keys, tokens and auth files that they create.

mod files;
mod key_server;
mod key_tls;
mod minting;
mod tenants;
mod verification;

use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING, EcdsaKeyPair, EcdsaSigningAlgorithm,
    Ed25519KeyPair, KeyPair, RSA_PKCS1_SHA256, RSA_PSS_SHA256, RsaEncoding, RsaKeyPair, RsaPublicKeyComponents,
};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::*;
use crate::tokens::{claims, crypto};

/// A file with an RSA key, because `ring` cannot generate one.
const RSA_KEY: &[u8] = include_bytes!("../../quorate-net/src/tls/store/samples/x509-v1.pem");

/// A key pair that signs tokens, also invalid ones.
enum Signer {
    Ed25519(Ed25519KeyPair),
    Ecdsa(&'static str, EcdsaKeyPair),
    Rsa(&'static str, &'static dyn RsaEncoding, RsaKeyPair),
}

impl Signer {
    fn ed25519() -> Signer {
        let pkcs8 = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
        Signer::Ed25519(Ed25519KeyPair::from_pkcs8(pkcs8.as_ref()).unwrap())
    }

    fn ecdsa(name: &'static str, algorithm: &'static EcdsaSigningAlgorithm) -> Signer {
        let random = SystemRandom::new();
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        Signer::Ecdsa(name, EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).unwrap())
    }

    fn rsa(name: &'static str, encoding: &'static dyn RsaEncoding) -> Signer {
        let key = PrivatePkcs8KeyDer::from_pem_slice(RSA_KEY).unwrap();
        Signer::Rsa(name, encoding, RsaKeyPair::from_pkcs8(key.secret_pkcs8_der()).unwrap())
    }

    /// One signer for each algorithm.
    fn all() -> Vec<Signer> {
        vec![
            Signer::ed25519(),
            Signer::ecdsa("ES256", &ECDSA_P256_SHA256_FIXED_SIGNING),
            Signer::ecdsa("ES384", &ECDSA_P384_SHA384_FIXED_SIGNING),
            Signer::rsa("RS256", &RSA_PKCS1_SHA256),
            Signer::rsa("PS256", &RSA_PSS_SHA256),
        ]
    }

    fn algorithm(&self) -> &'static str {
        match self {
            Signer::Ed25519(_) => "EdDSA",
            Signer::Ecdsa(name, _) | Signer::Rsa(name, _, _) => name,
        }
    }

    /// The public key. Its id is the name of the algorithm.
    fn jwk(&self) -> Value {
        let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        let algorithm = self.algorithm();
        match self {
            Signer::Ed25519(pair) => {
                json!({"kid": algorithm, "kty": "OKP", "crv": "Ed25519", "x": encode(pair.public_key().as_ref())})
            }
            Signer::Ecdsa(_, pair) => {
                let point: &[u8] = pair.public_key().as_ref();
                let (x, y) = point[1..].split_at(point.len() / 2);
                let curve = if algorithm == "ES256" { "P-256" } else { "P-384" };
                json!({"kid": algorithm, "kty": "EC", "crv": curve, "x": encode(x), "y": encode(y)})
            }
            Signer::Rsa(_, _, pair) => {
                let RsaPublicKeyComponents { n, e } = RsaPublicKeyComponents::<Vec<u8>>::from(pair.public_key());
                json!({"kid": algorithm, "kty": "RSA", "alg": algorithm, "n": encode(&n), "e": encode(&e)})
            }
        }
    }

    /// Signs a token with exactly this content.
    fn sign(&self, header: &Value, claims: &Value) -> String {
        let [header, claims] = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
        let message = format!("{header}.{claims}");
        let signature = match self {
            Signer::Ed25519(pair) => pair.sign(message.as_bytes()).as_ref().to_vec(),
            Signer::Ecdsa(_, pair) => pair.sign(&SystemRandom::new(), message.as_bytes()).unwrap().as_ref().to_vec(),
            Signer::Rsa(_, encoding, pair) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                pair.sign(*encoding, &SystemRandom::new(), message.as_bytes(), &mut signature).unwrap();
                signature
            }
        };
        format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    /// Returns a valid token, except for the given changes. A claim with the value null is left out.
    fn token(&self, header_changes: &Value, claim_changes: &Value) -> String {
        let mut header = json!({"alg": self.algorithm(), "typ": "JWT", "kid": self.algorithm()});
        let now = claims::now();
        let mut claims = json!({"iss": "test", "sub": "me", "aud": "quorate", "iat": now, "exp": now + 600});
        claims["scope"] = json!("znode:read znode:write");
        for (part, changes) in [(&mut header, header_changes), (&mut claims, claim_changes)] {
            let part = part.as_object_mut().unwrap();
            part.extend(changes.as_object().unwrap().clone());
            part.retain(|_, value| !value.is_null());
        }
        self.sign(&header, &claims)
    }
}

/// A directory with an auth file.
struct AuthDir(TempDir);

impl AuthDir {
    fn new(auth_file: &str) -> AuthDir {
        let dir = AuthDir(tempfile::tempdir().unwrap());
        dir.write("auth.toml", auth_file);
        dir
    }

    /// The auth file has the issuer `test` with the keys of these signers, and `settings` for it.
    fn with_issuer(signers: &[Signer], settings: &str) -> AuthDir {
        let dir = AuthDir::new(&format!("[issuer.test]\nkeys = \"keys.json\"\n{settings}"));
        dir.write_keys(signers);
        dir
    }

    fn write_keys(&self, signers: &[Signer]) {
        let keys: Vec<Value> = signers.iter().map(Signer::jwk).collect();
        self.write("keys.json", &json!({ "keys": keys }).to_string());
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path(name), text).unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn load(&self) -> Result<Authenticator, String> {
        Authenticator::load(&self.path("auth.toml")).map_err(|error| error.to_string())
    }
}

/// Verifies a token on a new connection.
fn verify(authenticator: &Authenticator, token: &str) -> Result<Arc<VerifiedToken>, TokenError> {
    authenticator.verify_now(token, &VerificationBudget::default())
}

/// Formats identities as ACLs do.
fn names(identities: &[Identity]) -> Vec<String> {
    identities.iter().map(|Identity { scheme, id }| format!("{scheme}:{id}")).collect()
}
