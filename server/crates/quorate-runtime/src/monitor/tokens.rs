//! `Tokens`: whose tokens this server accepts, and which long-lived ones expire soon.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_auth::{Authenticator, IssuerKeys, LongLivedToken};
use quorate_proto::v1;
use quorate_sync::Mutex;

/// Maximum number of reported tokens. A longer list would hide the other problems.
const REPORTED_MAX: usize = 20;

#[derive(Default)]
pub(super) struct Tokens {
    /// With the uptime at which they last changed. `None` before the first update.
    issuers: Mutex<Option<(Vec<IssuerKeys>, u64)>>,
    expiring: Mutex<Vec<v1::ExpiringToken>>,
}

impl Tokens {
    pub(super) fn update(&self, authenticator: &Authenticator, uptime_ms: u64) {
        let current = authenticator.issuer_keys();
        let has_changed = self.issuers.lock().as_ref().is_none_or(|(known, _)| *known != current);
        if has_changed {
            *self.issuers.lock() = Some((current, uptime_ms));
        }
        let expiring = authenticator.tokens_in_use().into_iter();
        let expiring = expiring.filter(|token| token.expires_soon(SystemTime::now()));
        *self.expiring.lock() = expiring.take(REPORTED_MAX).map(describe_token).collect();
    }

    pub(super) fn issuers(&self, uptime_ms: u64) -> Option<v1::TokenIssuers> {
        let (issuers, changed_ms) = self.issuers.lock().clone()?;
        let issuers = issuers.into_iter().map(describe_issuer).collect();
        Some(v1::TokenIssuers { issuers, unchanged_ms: uptime_ms.saturating_sub(changed_ms) })
    }

    pub(super) fn expiring(&self) -> Vec<v1::ExpiringToken> {
        self.expiring.lock().clone()
    }
}

fn describe_issuer(IssuerKeys { name, issuer, keys, allows_long_lived }: IssuerKeys) -> v1::TokenIssuer {
    v1::TokenIssuer { name, issuer, has_remote_keys: keys.is_none(), keys: keys.unwrap_or_default(), allows_long_lived }
}

fn describe_token(LongLivedToken { expires, subject, tenant, .. }: LongLivedToken) -> v1::ExpiringToken {
    let expires_ms = expires.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
    v1::ExpiringToken { subject, tenant: tenant.map(|name| name.to_string()).unwrap_or_default(), expires_ms }
}
