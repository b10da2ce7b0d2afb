//! `Issuer`: verifies the tokens of one issuer.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use quorate_net::tls::FileStatus;
use quorate_net::tls::rotating::FileList;
use quorate_types::{Identity, Scopes, TenantName};
use serde_json::Value;

use super::claims::{check_name, now, numeric_date, roles, scopes, subject, tenants};
use super::kept_keys::KeptKeys;
use super::key_set::{Candidate, KeySet, MissingKey};
use super::remote_keys::RemoteKeys;
use super::token::{UnverifiedToken, quote};
use super::verified_tokens::Fingerprint;
use crate::file::{IssuerSettings, KeySource};
use crate::named_file::{Faults, NamedFile};
use crate::tenant::IgnoredTenants;
use crate::{AuthFileError, IssuerKeys, LEEWAY, Provider, Rights, TokenError, VerifiedToken};

pub(crate) struct Issuer {
    settings: IssuerSettings,
    pub(crate) keys: Keys,
}

/// The public keys of an issuer.
pub(crate) enum Keys {
    File(NamedFile<KeySet>),
    Remote(Arc<RemoteKeys>),
}

/// Why a token is refused.
pub(crate) enum Refusal {
    Final(TokenError),
    KeyNotFetched(AwaitedKey),
}

/// The key of a token that the issuer may have published since the last fetch.
pub(crate) struct AwaitedKey {
    keys: Arc<RemoteKeys>,
    /// Number of fetches that had ended when the key was looked up.
    ended: u64,
    /// For callers that do not wait.
    error: TokenError,
}

impl AwaitedKey {
    /// Waits until a further fetch has ended. Returns `false` if the keys cannot be fetched now.
    pub(crate) async fn wait(&self) -> bool {
        self.keys.wait(self.ended).await
    }
}

impl Refusal {
    pub(crate) fn into_error(self) -> TokenError {
        match self {
            Refusal::Final(error) | Refusal::KeyNotFetched(AwaitedKey { error, .. }) => error,
        }
    }
}

impl From<TokenError> for Refusal {
    fn from(error: TokenError) -> Refusal {
        Refusal::Final(error)
    }
}

impl From<String> for Refusal {
    fn from(reason: String) -> Refusal {
        TokenError::Invalid(reason).into()
    }
}

impl Issuer {
    /// Reads the files of the settings. `earlier` are the issuers of the previous auth file: at an unchanged URL, their
    /// keys stay in use until the first fetch. Fetched keys are kept in `data_dir`, if there is one.
    pub(crate) fn load(
        settings: IssuerSettings,
        data_dir: Option<&Path>,
        status: &FileStatus,
        faults: Faults,
        files: &mut FileList,
        earlier: &[Issuer],
    ) -> Result<Issuer, AuthFileError> {
        let keys = match &settings.keys {
            KeySource::File(path) => {
                let in_use = earlier.iter().filter_map(|issuer| match &issuer.keys {
                    Keys::File(file) => Some(file),
                    Keys::Remote(_) => None,
                });
                Keys::File(NamedFile::load(path, status, faults, in_use, KeySet::read, KeySet::salvage)?)
            }
            KeySource::Remote(location) => {
                if let Some(ca) = &location.ca {
                    files.add(ca);
                }
                if faults == Faults::Refused {
                    location.check_files()?;
                }
                let in_use = earlier.iter().find_map(|issuer| match &issuer.keys {
                    Keys::Remote(keys) if keys.location() == location => Some(keys),
                    Keys::File(_) | Keys::Remote(_) => None,
                });
                let kept = data_dir.map(|dir| KeptKeys::new(dir, &settings.name));
                let known = in_use.and_then(|keys| keys.current());
                let keys = RemoteKeys::new(&settings.name, location.clone(), known, kept, status);
                Keys::Remote(Arc::new(keys.with_endpoints(in_use.and_then(|keys| keys.endpoints()))))
            }
        };
        Ok(Issuer { settings, keys })
    }

    /// `None` unless people can sign in to the web console at this issuer.
    pub(crate) fn provider(&self) -> Option<Provider> {
        let IssuerSettings { name, issuer, console, .. } = &self.settings;
        let endpoints = match &self.keys {
            Keys::File(_) => None,
            Keys::Remote(keys) => keys.endpoints(),
        };
        Some(Provider { name: name.clone(), issuer: issuer.clone(), client: console.clone()?, endpoints })
    }

    pub(crate) fn settings(&self) -> &IssuerSettings {
        &self.settings
    }

    /// Whether tokens with this claim `iss` are of this issuer.
    pub(crate) fn has_issued(&self, issuer: &str) -> bool {
        self.settings.issuer == issuer
    }

    /// Returns the current keys; `None` before the first fetch.
    pub(crate) fn current_keys(&self) -> Option<Arc<KeySet>> {
        match &self.keys {
            Keys::File(keys) => Some(keys.current()),
            Keys::Remote(keys) => keys.current(),
        }
    }

    pub(crate) fn describe_keys(&self) -> IssuerKeys {
        let keys = match &self.keys {
            Keys::File(keys) => Some(keys.current().thumbprints()),
            Keys::Remote(_) => None,
        };
        IssuerKeys {
            name: self.settings.name.clone(),
            issuer: self.settings.issuer.clone(),
            keys,
            allows_long_lived: self.allows_long_lived_tokens(),
        }
    }

    pub(crate) fn allows_long_lived_tokens(&self) -> bool {
        self.settings.lifetime_max > crate::file::SHORT_LIFETIME_MAX
    }

    /// Verifies a token of this issuer. Also returns the keys on which the result depends.
    pub(crate) fn verify(
        &self,
        token: &str,
        content: &UnverifiedToken,
    ) -> Result<(VerifiedToken, Arc<KeySet>), Refusal> {
        let algorithm = content.algorithm()?;
        let (keys, ended) = match &self.keys {
            Keys::File(keys) => (Some(keys.current()), 0),
            Keys::Remote(keys) => keys.snapshot(),
        };
        let name = &self.settings.name;
        let key_id = content.key_id()?;
        // `id` stands for the key that the issuer may have published since the last fetch.
        let missing_key = |id: &str, reason: String| match &self.keys {
            Keys::Remote(remote) if !remote.is_missing(Fingerprint::of(id), keys.as_ref()) => {
                let error = TokenError::KeysUnavailable(name.clone());
                Refusal::KeyNotFetched(AwaitedKey { keys: Arc::clone(remote), ended, error })
            }
            Keys::Remote(_) | Keys::File(_) => reason.into(),
        };
        let unknown_id = || format!("issuer {name} has no such key (`kid`)");
        let Some(known) = &keys else { return Err(missing_key(key_id.unwrap_or(token), unknown_id())) };
        let Candidate { key, is_named } = known.find(key_id, algorithm).map_err(|missing| match missing {
            MissingKey::UnknownId => missing_key(key_id.unwrap_or(token), unknown_id()),
            MissingKey::Ambiguous(count) => {
                missing_key(token, format!("it names no key (`kid`), and issuer {name} has {count}"))
            }
        })?;
        let wrong_key = |reason: String| match (is_named, key_id) {
            (true, _) => reason.into(),
            // `key` is the only known key, and the issuer may have replaced it.
            (false, Some(_)) => missing_key(token, unknown_id()),
            (false, None) => missing_key(token, reason),
        };
        if key.algorithm != algorithm {
            return Err(wrong_key(format!("its algorithm is {algorithm:?}, but its key is for {:?}", key.algorithm)));
        }
        let (message, signature) = token.rsplit_once('.').unwrap_or_default();
        let is_signed = jsonwebtoken::crypto::verify(signature, message.as_bytes(), &key.decoding_key(), algorithm);
        if !is_signed.unwrap_or(false) {
            return Err(wrong_key(format!("its signature is not of a key of issuer {name}")));
        }
        let verified = self.check_claims(&content.claims)?;
        if verified.remaining().is_zero() {
            return Err(TokenError::Expired.into());
        }
        Ok((verified, Arc::clone(known)))
    }

    /// Checks the claims of a signed token, except for its issuer and its expiry, and returns what the token proves,
    /// without grants and tenants.
    fn check_claims(&self, claims: &Value) -> Result<VerifiedToken, String> {
        let settings = &self.settings;
        if claims.get("cnf").is_some() {
            return Err("it is bound to a key of the caller (`cnf`), which this server cannot check".to_owned());
        }
        self.check_audience(claims)?;
        if claims.get("nbf").is_some() && numeric_date(claims, "nbf")? > now() + LEEWAY.as_secs() {
            return Err("it is not valid yet (`nbf`): check the clocks".to_owned());
        }
        let issued = numeric_date(claims, "iat")?;
        let expires = numeric_date(claims, "exp")?;
        if issued > now() + LEEWAY.as_secs() {
            return Err("it was issued in the future (`iat`): check the clocks".to_owned());
        }
        let lifetime = expires.saturating_sub(issued);
        let lifetime_max = settings.lifetime_max.as_secs();
        if lifetime > lifetime_max {
            return Err(format!(
                "it is valid for {lifetime} s; the maximum is {lifetime_max} s: `lifetime_max` of issuer {}",
                settings.name
            ));
        }
        let sub = claims.get("sub").and_then(Value::as_str).unwrap_or_default();
        check_name("its subject (`sub`)", sub)?;
        let subject = if settings.subject_claims.is_empty() { sub } else { subject(claims, &settings.subject_claims)? };
        let roles = roles(claims, &settings.roles_claim, settings.roles.as_deref())?;
        let identity = |scheme: &str, name: &str| {
            let id = format!("{}/{name}", settings.name);
            Identity { scheme: scheme.to_owned(), id }
        };
        let roles = roles.into_iter().map(|role| identity("role", role));
        let named = scopes(claims, &settings.scope_claim, &settings.scope_prefix)?;
        let asked = if named.is_empty() && !settings.scope_required { Scopes::ZNODES } else { named };
        Ok(VerifiedToken {
            identities: std::iter::once(identity("jwt", subject)).chain(roles).collect(),
            replaced_subject: (subject != sub).then(|| identity("jwt", sub).id),
            rights: Rights::new(asked.intersection(settings.scopes), Vec::new()),
            ignored_tenants: IgnoredTenants::default(),
            issued_s: issued,
            expires: UNIX_EPOCH + Duration::from_secs(expires),
            usage: None,
        })
    }

    /// Checks the audience, which is a text or a list.
    fn check_audience(&self, claims: &Value) -> Result<(), String> {
        let IssuerSettings { audience: expected, audience_claims: pointers, .. } = &self.settings;
        let found = pointers.iter().find_map(|pointer| Some((pointer, claims.pointer(pointer)?)));
        let (pointer, audience) = found.unwrap_or((&pointers[0], &Value::Null));
        let is_expected = |name: &Value| name.as_str().is_some_and(|name| expected.iter().any(|known| known == name));
        if is_expected(audience) || audience.as_array().is_some_and(|names| names.iter().any(is_expected)) {
            return Ok(());
        }
        Err(format!("its audience (`{}`) is {}, not {}", &pointer[1..], quote(audience), expected.join(" or ")))
    }

    /// Returns the tenants that a token names.
    pub(crate) fn tenants(&self, claims: &Value) -> Result<Vec<TenantName>, String> {
        let IssuerSettings { tenant_claim, tenant_prefix, .. } = &self.settings;
        tenant_claim.as_deref().map_or(Ok(Vec::new()), |pointer| tenants(claims, pointer, tenant_prefix.as_deref()))
    }

    /// Called for a token without a tenant. If the issuer has a `tenant_claim`, only operators may have such a token:
    /// a mistyped `tenant_claim` must not take all callers out of their tenants.
    pub(crate) fn check_missing_tenant(&self, scopes: Scopes) -> Result<(), String> {
        match &self.settings.tenant_claim {
            Some(pointer) if self.settings.tenant_required && Scopes::OF_TENANTS.contains(scopes) => Err(format!(
                "it names no tenant at {pointer}, the `tenant_claim` of issuer {}; only tokens with the scope `super` \
                 or a `cluster:` scope need none, unless the issuer has `tenant_required = false`",
                self.settings.name
            )),
            Some(_) | None => Ok(()),
        }
    }
}
