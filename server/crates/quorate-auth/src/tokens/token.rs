//! `UnverifiedToken`: the content of a token (RFC 7519) before its signature is verified.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::Algorithm;
use quorate_net::panics::fail_point;
use serde_json::Value;

use super::claims::{now, numeric_date};
use super::public_key::{ALGORITHMS, parse_algorithm};
use crate::LEEWAY;

/// Maximum size of a token: twice that of Entra ID with all of its 200 groups.
pub(crate) const BYTES_MAX: usize = 24 * 1024;

/// Types of tokens: that of RFC 7519, and that of RFC 9068 for access tokens.
const TYPES: [&str; 2] = ["jwt", "at+jwt"];

/// Optional first part of a type (RFC 7515, section 4.1.9).
const MEDIA_TYPE: &str = "application/";

/// Maximum number of characters of a claim in an error message.
const QUOTED_MAX: usize = 100;

#[derive(Debug)]
pub(crate) struct UnverifiedToken {
    pub(crate) header: Value,
    pub(crate) claims: Value,
}

impl UnverifiedToken {
    /// Decodes a token. Errors never contain a part of it.
    pub(crate) fn parse(token: &str) -> Result<UnverifiedToken, String> {
        fail_point("panic-in-token", token);
        if token.len() > BYTES_MAX {
            return Err(format!("it has {} bytes; the maximum is {BYTES_MAX}", token.len()));
        }
        let parts: Vec<&str> = token.split('.').collect();
        let [header, claims, _signature] = parts.as_slice() else {
            return Err("it is not a JSON Web Token, which has three parts".to_owned());
        };
        let decode = |part: &str, name: &str| {
            let json = URL_SAFE_NO_PAD.decode(part).ok().and_then(|json| serde_json::from_slice(&json).ok());
            json.filter(Value::is_object).ok_or_else(|| format!("its {name} is malformed"))
        };
        Ok(UnverifiedToken { header: decode(header, "header")?, claims: decode(claims, "claim set")? })
    }

    /// Checks the header, except for the key, and returns the algorithm of the signature.
    pub(crate) fn algorithm(&self) -> Result<Algorithm, String> {
        let is_known = |name: &Value| {
            let name = name.as_str().map(str::to_ascii_lowercase).unwrap_or_default();
            TYPES.contains(&name.strip_prefix(MEDIA_TYPE).unwrap_or(&name))
        };
        if let Some(other) = self.header.get("typ").filter(|name| !is_known(name)) {
            return Err(format!("its type is {}, not JWT or at+jwt", quote(other)));
        }
        if self.header.get("crit").is_some() {
            return Err("its header requires an extension (`crit`)".to_owned());
        }
        let name = self.header.get("alg").unwrap_or(&Value::Null);
        let algorithm = name.as_str().and_then(parse_algorithm);
        algorithm.ok_or_else(|| format!("its algorithm is {}: use {ALGORITHMS}", quote(name)))
    }

    /// Returns the id of the key that has signed the token.
    pub(crate) fn key_id(&self) -> Result<Option<&str>, String> {
        match self.header.get("kid") {
            None => Ok(None),
            Some(Value::String(id)) => Ok(Some(id)),
            Some(_) => Err("its key id (`kid`) is not a string".to_owned()),
        }
    }

    /// Whether the token has expired according to its claims. Then its signature does not matter.
    pub(crate) fn has_expired(&self) -> bool {
        numeric_date(&self.claims, "exp").is_ok_and(|expires| expires.saturating_add(LEEWAY.as_secs()) <= now())
    }

    /// Returns the claim `iss`.
    pub(crate) fn issuer(&self) -> Result<&str, String> {
        self.claims.get("iss").and_then(Value::as_str).ok_or_else(|| "it has no issuer (`iss`)".to_owned())
    }
}

/// Formats a value from a token for an error message: without control characters, and truncated, so that the message
/// never has a whole token.
pub(crate) fn quote(value: &Value) -> String {
    let text = value.to_string();
    let mut quoted: String = text.chars().filter(|character| !character.is_control()).take(QUOTED_MAX).collect();
    if text.chars().count() > QUOTED_MAX {
        quoted.push_str("..");
    }
    quoted
}
