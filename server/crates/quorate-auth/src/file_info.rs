//! `AuthFileInfo`: the metrics by which alerts find servers with different auth files or keys, and expiring tokens.

use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::info::Info;
use serde_json::{Value, json};

use super::{Authenticator, IssuerKeys};
use crate::tokens::verified_tokens::Fingerprint;

/// Value of the label for a server without an auth file.
const NONE: &str = "none";

pub struct AuthFileInfo(pub Authenticator);

impl fmt::Debug for AuthFileInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AuthFileInfo")
    }
}

impl Collector for AuthFileInfo {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let info = Info::new([("hash", self.0.file_hash().unwrap_or_else(|| NONE.to_owned()))]);
        let help = "Start of the SHA-256 of the auth file in use, or `none`";
        info.encode(encoder.encode_descriptor("auth_file", help, None, info.metric_type())?)?;

        let info = Info::new([("hash", hash_of(self.0.issuer_keys()))]);
        let help = "Identifies the issuers of tokens, and those of their keys that are in files";
        info.encode(encoder.encode_descriptor("token_keys", help, None, info.metric_type())?)?;

        let in_use = self.0.tokens_in_use();
        let expiring =
            ConstGauge::new(in_use.iter().filter(|token| token.expires_soon(SystemTime::now())).count() as u64);
        let help = "Long-lived tokens in use that are due to be replaced";
        expiring.encode(encoder.encode_descriptor("tokens_expiring", help, None, expiring.metric_type())?)?;

        let Some(first) = in_use.first() else { return Ok(()) };
        let expiry = ConstGauge::new(first.expires.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs());
        let help = "Earliest expiry of the long-lived tokens in use, in seconds since the Unix epoch";
        expiry.encode(encoder.encode_descriptor("token_expiry_timestamp_seconds", help, None, expiry.metric_type())?)
    }
}

/// Servers of different releases have to compute the same hash.
fn hash_of(issuers: Vec<IssuerKeys>) -> String {
    let to_fields =
        |IssuerKeys { name, issuer, keys, allows_long_lived }| json!([name, issuer, keys, allows_long_lived]);
    Fingerprint::of(&issuers.into_iter().map(to_fields).collect::<Value>().to_string()).short()
}
