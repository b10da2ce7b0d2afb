//! `ClaimReports`: says in the log what tokens lack although the auth file expects it. Such a token is accepted, so its
//! caller cannot see why it has no role, no scope, or no tenant.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use quorate_net::log_rate_limiter::LogRateLimiter;
use serde_json::Value;

use super::claims::{ROLES_CLAIM, SCOPE_CLAIM};
use crate::VerifiedToken;
use crate::file::IssuerSettings;

/// The reports since the auth file was loaded.
pub(crate) struct ClaimReports {
    /// For each issuer, in the order of the auth file.
    configured: Vec<Vec<ConfiguredClaim>>,
    limiter: LogRateLimiter,
}

struct ConfiguredClaim {
    /// Name in the auth file.
    setting: &'static str,
    /// JSON pointer.
    pointer: String,
    /// Whether a token had the claim, or a missing one was reported.
    is_settled: AtomicBool,
}

impl ClaimReports {
    pub(crate) fn new(issuers: &[IssuerSettings]) -> ClaimReports {
        let configured = issuers.iter().map(|issuer| {
            let claims =
                [("roles_claim", &issuer.roles_claim, ROLES_CLAIM), ("scope_claim", &issuer.scope_claim, SCOPE_CLAIM)];
            // Most tokens have none of the default claims.
            let claims = claims.into_iter().filter(|(_, pointer, default)| pointer != default);
            let claim = |(setting, pointer, _): (_, &String, _)| ConfiguredClaim {
                setting,
                pointer: pointer.clone(),
                is_settled: AtomicBool::new(false),
            };
            claims.map(claim).collect()
        });
        ClaimReports { configured: configured.collect(), limiter: LogRateLimiter::default() }
    }

    /// Called with the claims of each verified token of an issuer.
    pub(crate) fn check(&self, issuer: usize, settings: &IssuerSettings, claims: &Value) {
        for ConfiguredClaim { setting, pointer, is_settled } in &self.configured[issuer] {
            let is_missing = claims.pointer(pointer).is_none();
            if is_settled.swap(true, Ordering::Relaxed) || !is_missing {
                continue;
            }
            let issuer = settings.name.as_str();
            let is_id_token = settings.console.as_ref().is_some_and(|client| claims["aud"] == client.id);
            match find_unescaped(claims, pointer) {
                Some(correct) => tracing::warn!(
                    issuer, %setting, %pointer, %correct,
                    "tokens have the configured claim, but `/` in its name is written `~1` in the auth file"
                ),
                None if is_id_token => tracing::warn!(
                    issuer, %setting, %pointer,
                    "the console has sent an ID token, which lacks the configured claim: add the claim to ID tokens at \
                     the provider, or the issuer's audience to access tokens"
                ),
                None => tracing::warn!(issuer, %setting, %pointer, "no token has had the configured claim yet"),
            }
        }
    }

    /// Called for a token that is accepted without a tenant, although its issuer has a `tenant_claim`.
    pub(crate) fn report_missing_tenant(&self, token: &VerifiedToken) {
        let caller = token.subject();
        if self.limiter.allow(caller.to_owned(), Instant::now()) {
            tracing::warn!(caller, "token without a tenant accepted, because its issuer does not require one");
        }
    }
}

/// Returns the correct pointer if a claim has the text after the first `/` as its whole name, such as the URLs that
/// Auth0 demands.
fn find_unescaped(claims: &Value, pointer: &str) -> Option<String> {
    let name = pointer.strip_prefix('/')?;
    claims.get(name)?;
    Some(format!("/{}", name.replace('~', "~0").replace('/', "~1")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn url_as_a_name_has_to_be_escaped() {
        let claims = json!({"https://corp.example/roles": ["a"], "roles": ["b"]});
        let correct = find_unescaped(&claims, "/https://corp.example/roles").unwrap();
        assert_eq!(
            (correct.as_str(), &claims.pointer(&correct).unwrap()[0]),
            ("/https:~1~1corp.example~1roles", &json!("a"))
        );
        assert_eq!(find_unescaped(&claims, "/https://other.example/roles"), None);
    }
}
