//! `KeySet`: the public keys of an issuer, from PEM or from a JSON Web Key Set.

use std::collections::BTreeSet;
use std::path::Path;

use jsonwebtoken::Algorithm;
use rustls::pki_types::pem::{PemObject, SectionKind};
use serde::Deserialize;
use serde_json::{Value, json};

use super::public_key::{Jwk, PublicKey};
use crate::AuthFileError;

/// End of the first line of every private key in PEM.
const PRIVATE_KEY: &str = "PRIVATE KEY-----";

/// The first bytes of a key set from some web servers.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Empty only after the issuer has withdrawn all keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeySet(Vec<PublicKey>);

#[derive(Deserialize)]
struct JwkSet {
    keys: Vec<Value>,
}

/// The key for a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Candidate<'a> {
    pub(crate) key: &'a PublicKey,
    /// Whether the token names the key. Otherwise the key is the only one of the issuer, and its signature decides.
    pub(crate) is_named: bool,
}

/// Why a set has no key for a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MissingKey {
    UnknownId,
    /// The token names no key, and the set has this number of keys.
    Ambiguous(usize),
}

impl KeySet {
    pub(crate) fn read(path: &Path) -> Result<KeySet, AuthFileError> {
        let bytes = quorate_text::read(path).map_err(|error| AuthFileError::new(path, error))?;
        if String::from_utf8_lossy(&bytes).contains(PRIVATE_KEY) {
            let public = path.with_extension("pub");
            let reason = format!(
                "it has a private key, which only the issuer needs: give the file with the public key, usually {}",
                public.display()
            );
            return Err(AuthFileError::new(path, reason));
        }
        KeySet::parse(&bytes).map_err(|reason| AuthFileError::new(path, reason))
    }

    /// Parses PEM or a JSON Web Key Set.
    pub(crate) fn parse(bytes: &[u8]) -> Result<KeySet, String> {
        let keys = match as_json(bytes) {
            Some(json) => parse_jwk_set(json)?,
            None => parse_pem(bytes).into_iter().collect::<Result<_, _>>()?,
        };
        if keys.is_empty() {
            return Err("it has no public key".to_owned());
        }
        Ok(KeySet(keys))
    }

    /// Returns the public keys that are left in a file which [`KeySet::read`] refuses; `None` for malformed JSON.
    pub(crate) fn salvage(bytes: &[u8]) -> Option<KeySet> {
        match as_json(bytes) {
            Some(json) => {
                let document: Value = serde_json::from_slice(json).ok()?;
                Some(KeySet(document["keys"].as_array().into_iter().flatten().filter_map(usable_key).collect()))
            }
            None => Some(KeySet(parse_pem(bytes).into_iter().flatten().collect())),
        }
    }

    /// The same for a response. Only a list of keys withdraws any: all else may be the error page of a proxy.
    /// Also returns a document with only these keys, so that no private key is written to the disk.
    pub(crate) fn salvage_response(bytes: &[u8]) -> Option<(KeySet, String)> {
        let document: Value = serde_json::from_slice(as_json(bytes)?).ok()?;
        let usable = document["keys"].as_array()?.iter().filter_map(|jwk| Some((usable_key(jwk)?, jwk)));
        let (keys, jwks): (Vec<PublicKey>, Vec<&Value>) = usable.unzip();
        Some((KeySet(keys), json!({ "keys": jwks }).to_string()))
    }

    /// Returns the key for a token with this key id and algorithm. The only key of an issuer needs no id, in the token or
    /// in the set.
    pub(crate) fn find(&self, id: Option<&str>, algorithm: Algorithm) -> Result<Candidate<'_>, MissingKey> {
        if let Some(id) = id {
            // Keys of different types may have the same id (RFC 7517, section 4.5).
            let named = || self.0.iter().filter(|key| key.has_id(id));
            if let Some(key) = named().find(|key| key.algorithm == algorithm).or_else(|| named().next()) {
                return Ok(Candidate { key, is_named: true });
            }
        }
        match (id, self.0.as_slice()) {
            (None, [key]) => Ok(Candidate { key, is_named: false }),
            (Some(_), [key]) if !key.has_given_id => Ok(Candidate { key, is_named: false }),
            (Some(_), _) => Err(MissingKey::UnknownId),
            (None, keys) => Err(MissingKey::Ambiguous(keys.len())),
        }
    }

    /// Identifies the keys, whatever their order and their format.
    pub(crate) fn thumbprints(&self) -> Vec<String> {
        let thumbprints: BTreeSet<String> = self.0.iter().map(PublicKey::thumbprint).collect();
        thumbprints.into_iter().collect()
    }

    /// Returns the ids of keys that `newer` lacks.
    pub(crate) fn ids_missing_in<'a>(&'a self, newer: &'a KeySet) -> impl Iterator<Item = &'a str> {
        self.0.iter().flat_map(PublicKey::ids).filter(|id| !newer.0.iter().any(|key| key.has_id(id)))
    }
}

fn usable_key(jwk: &Value) -> Option<PublicKey> {
    PublicKey::from_jwk(&Jwk::deserialize(jwk).ok().filter(|jwk| !jwk.is_private())?).ok()
}

fn as_json(bytes: &[u8]) -> Option<&[u8]> {
    Some(bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes)).filter(|json| json.trim_ascii_start().starts_with(b"{"))
}

/// Reads public keys and the keys of certificates, each section by itself.
fn parse_pem(bytes: &[u8]) -> Vec<Result<PublicKey, String>> {
    const BEGIN: &str = "\n-----BEGIN ";
    let text = String::from_utf8_lossy(bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes));
    let text = format!("\n{text}").replace('\r', "\n").replace(" RSA PUBLIC KEY-", " PUBLIC KEY-");
    let parse = |section: &str| match <(SectionKind, Vec<u8>)>::pem_slice_iter(format!("{BEGIN}{section}").as_bytes())
        .next()?
    {
        Ok((SectionKind::PublicKey, der)) => Some(PublicKey::from_der(&der)),
        Ok((SectionKind::Certificate, der)) => Some(PublicKey::from_certificate(&der)),
        Ok(_) => None,
        Err(_) => Some(Err("it is malformed PEM".to_owned())),
    };
    text.split(BEGIN).skip(1).filter_map(parse).collect()
}

/// Ignores keys that cannot verify tokens: many issuers publish some.
fn parse_jwk_set(bytes: &[u8]) -> Result<Vec<PublicKey>, String> {
    let set: JwkSet = serde_json::from_slice(bytes).map_err(|_| "it is not a JSON Web Key Set".to_owned())?;
    let mut keys = Vec::new();
    let mut reason = None;
    for jwk in set.keys {
        let Ok(jwk) = serde_json::from_value::<Jwk>(jwk) else {
            reason = Some("a key is malformed".to_owned());
            continue;
        };
        if jwk.is_private() {
            return Err("it has a private key, which only the issuer needs: give the public keys".to_owned());
        }
        match PublicKey::from_jwk(&jwk) {
            Ok(key) => keys.push(key),
            Err(unusable) => reason = Some(unusable),
        }
    }
    match reason {
        Some(reason) if keys.is_empty() => Err(format!("it has no usable key: {reason}")),
        _ => Ok(keys),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const X: &str = "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo";

    #[test]
    fn unusable_keys_of_a_set_are_ignored() {
        let key = |kid: &str| json!({"kty": "OKP", "crv": "Ed25519", "kid": kid, "x": X});
        let parse = |keys: Value| KeySet::parse(json!({ "keys": keys }).to_string().as_bytes());
        let secret = json!({"kty": "oct", "kid": "c", "k": "c2VjcmV0"});
        let set = parse(json!([secret, key("a"), {"kty": 7}, key("b")])).unwrap();
        let find = |set: &KeySet, id| set.find(id, Algorithm::EdDSA).map(|found| found.key.id.clone());
        assert_eq!(find(&set, Some("b")).as_deref(), Ok("b"));
        assert_eq!(find(&set, Some("c")), Err(MissingKey::UnknownId));
        assert_eq!(find(&set, None), Err(MissingKey::Ambiguous(2)));
        assert!(find(&parse(json!([key("a")])).unwrap(), None).is_ok());

        assert!(parse(json!([secret])).unwrap_err().contains("unsupported type"));
        assert!(parse(json!([])).unwrap_err().contains("no public key"));
        let private = json!({"kty": "OKP", "crv": "Ed25519", "x": X, "d": "c2VjcmV0"});
        assert!(parse(json!([key("a"), private])).unwrap_err().contains("private key"));
    }

    #[test]
    fn keys_of_different_types_may_have_one_id() {
        let point = json!({"kty": "EC", "crv": "P-256", "kid": "a", "x": X, "y": X});
        let edwards = json!({"kty": "OKP", "crv": "Ed25519", "alg": "Ed25519", "kid": "a", "x": X});
        for keys in [json!([point, edwards]), json!([edwards, point])] {
            let set = KeySet::parse(json!({ "keys": keys }).to_string().as_bytes()).unwrap();
            for algorithm in [Algorithm::EdDSA, Algorithm::ES256] {
                assert_eq!(set.find(Some("a"), algorithm).unwrap().key.algorithm, algorithm);
            }
        }
    }

    #[test]
    fn only_key_without_id_fits_every_id() {
        let set = |keys: Value| KeySet::parse(json!({ "keys": keys }).to_string().as_bytes()).unwrap();
        let unnamed = json!({"kty": "OKP", "crv": "Ed25519", "x": X});
        let other = json!({"kty": "EC", "crv": "P-256", "x": X, "y": X});
        let find = |set: &KeySet, id| set.find(Some(id), Algorithm::EdDSA).map(|found| found.is_named);
        assert_eq!(find(&set(json!([unnamed])), "any"), Ok(false));
        assert_eq!(find(&set(json!([unnamed, other])), "any"), Err(MissingKey::UnknownId));
        assert_eq!(find(&set(json!([unnamed, other])), "kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k"), Ok(true));
    }

    #[test]
    fn other_content_is_an_error() {
        for (content, part) in [
            ("", "no public key"),
            ("{}", "not a JSON Web Key Set"),
            ("-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n", "malformed"),
            ("-----BEGIN PUBLIC KEY-----\nAAAA\n", "malformed PEM"),
        ] {
            let error = KeySet::parse(content.as_bytes()).unwrap_err();
            assert!(error.contains(part), "{content}: {error}");
        }
    }
}
