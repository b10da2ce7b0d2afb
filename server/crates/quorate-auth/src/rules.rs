//! `Rules`: the auth file with the keys that it names, and the tokens that were verified with them.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use quorate_net::tls::FileStatus;
use quorate_net::tls::rotating::FileList;
use quorate_types::{Caller, Identity, Scopes, TenantName};
use tokio::task::JoinSet;

use super::file::{AuthFile, IssuerSettings, SHORT_LIFETIME_MAX};
use super::grants::Grants;
use super::named_file::{Faults, NamedFile};
use super::rule_changes::RuleChanges;
use super::tenant::IgnoredTenants;
use super::{AuthFileError, IssuerKeys, Provider, Rights, SaslUsers, TokenError, VerificationBudget, VerifiedToken};
use crate::tokens::claim_reports::ClaimReports;
use crate::tokens::claims;
use crate::tokens::issuer::{Issuer, Keys, Refusal};
use crate::tokens::long_lived::{LongLivedToken, LongLivedTokens};
use crate::tokens::token::{UnverifiedToken, quote};
use crate::tokens::verified_tokens::{Entry, Fingerprint, VerifiedTokens};

pub(super) struct Rules {
    /// Identifies the content of the auth file, without the files that it names.
    pub(super) hash: String,
    /// Scopes of callers without a token.
    pub(super) anonymous: Scopes,
    /// `None` if the auth file names no file with users.
    sasl_users: Option<NamedFile<SaslUsers>>,
    pub(super) warnings: Vec<String>,
    issuers: Vec<Issuer>,
    grants: Grants,
    verified: VerifiedTokens,
    pub(super) long_lived: Arc<LongLivedTokens>,
    reports: ClaimReports,
}

impl Rules {
    /// Reads the auth file and the files that it names. Keys at URLs are kept in `data_dir`.
    pub(super) fn load(
        path: &Path,
        data_dir: Option<&Path>,
        status: &FileStatus,
        faults: Faults,
        files: &mut FileList,
        previous: Option<&Arc<Rules>>,
    ) -> Result<Rules, AuthFileError> {
        files.add(path);
        let AuthFile { hash, anonymous, sasl_users, issuers, grants, mut warnings } = AuthFile::read(path)?;
        let sasl_users = sasl_users.map(|file| {
            let in_use = previous.into_iter().flat_map(|rules| &rules.sasl_users);
            NamedFile::load(&file, status, faults, in_use, SaslUsers::read_for_server, SaslUsers::salvage)
        });
        let sasl_users = sasl_users.transpose()?;
        warnings.extend(sasl_users.as_ref().and_then(|users| users.current().keytab_warning()));
        let reports = ClaimReports::new(&issuers);
        let earlier = previous.map_or(&[][..], |rules| &rules.issuers);
        let issuers =
            issuers.into_iter().map(|settings| Issuer::load(settings, data_dir, status, faults, files, earlier));
        let issuers = issuers.collect::<Result<Vec<Issuer>, _>>()?;
        let verified = previous.map(|rules| VerifiedTokens::successor_of(&rules.verified)).unwrap_or_default();
        let long_lived = previous.map(|rules| Arc::clone(&rules.long_lived)).unwrap_or_default();
        Ok(Rules { hash, anonymous, sasl_users, warnings, issuers, grants, verified, long_lived, reports })
    }

    /// Whether a caller can be in this tenant.
    pub(super) fn has_callers_in(&self, tenant: &TenantName) -> bool {
        self.issuers.iter().any(|issuer| issuer.settings().tenant_claim.is_some()) || self.grants.name(tenant)
    }

    pub(super) fn providers(&self) -> Vec<Provider> {
        self.issuers.iter().filter_map(Issuer::provider).collect()
    }

    pub(super) fn issuer_names(&self) -> Vec<String> {
        self.issuers.iter().map(|issuer| issuer.settings().name.clone()).collect()
    }

    pub(super) fn issuer_keys(&self) -> Vec<IssuerKeys> {
        self.issuers.iter().map(Issuer::describe_keys).collect()
    }

    pub(super) fn allows_long_lived_tokens(&self) -> bool {
        self.issuers.iter().any(Issuer::allows_long_lived_tokens)
    }

    pub(super) fn sasl_users(&self) -> Option<Arc<SaslUsers>> {
        self.sasl_users.as_ref().map(NamedFile::current)
    }

    /// Follows the keys and the users, until the returned set is dropped. Announces new ones in `changes`.
    pub(super) fn keep_fresh(
        &self,
        changes: &Arc<RuleChanges>,
        on_file: impl Fn() + Clone + Send + 'static,
    ) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        let announced = Arc::clone(changes);
        let on_file = move || {
            announced.announce();
            on_file();
        };
        for issuer in &self.issuers {
            match &issuer.keys {
                Keys::File(file) => tasks.spawn(file.clone().keep_fresh(on_file.clone())),
                Keys::Remote(keys) => {
                    let keys = Arc::clone(keys);
                    let changes = Arc::clone(changes);
                    tasks.spawn(async move { keys.keep_fresh(|| changes.announce()).await })
                }
            };
        }
        tasks.extend(self.sasl_users.clone().map(|users| users.keep_fresh(on_file)));
        tasks
    }

    /// Returns the rights of a caller without a token: `anonymous`, and the grants of its certificate and its SASL login.
    /// A CA or a Kerberos realm vouches for many who are no users of this ensemble. Users with a password are named one
    /// by one, so they also get the scopes for znodes.
    pub(super) fn rights_without_token(&self, identities: &[Identity]) -> Rights {
        let has_password = |Identity { scheme, id }: &Identity| {
            scheme == "sasl" && self.sasl_users().is_some_and(|users| users.password(id).is_some())
        };
        let own =
            if identities.iter().any(has_password) { self.anonymous.union(Scopes::ZNODES) } else { self.anonymous };
        let proven = identities.iter().filter(|identity| matches!(identity.scheme.as_str(), "x509" | "sasl"));
        Rights::new(own, self.grants.of(proven))
    }

    /// Returns the rights of a token with the scopes `own`. `claimed` returns the tenants that it names.
    fn rights_of_token(
        &self,
        issuer: &Issuer,
        identities: &[Identity],
        own: Scopes,
        claimed: impl FnOnce() -> Result<Vec<TenantName>, String>,
    ) -> Result<Rights, String> {
        let mut rights = Rights::new(own, self.grants.of(identities));
        if !rights.is_placed_by_grant() {
            rights.tenants = claimed()?;
            if rights.tenants.is_empty() {
                issuer.check_missing_tenant(rights.scopes())?;
            }
        } else if own.contains(Scopes::TENANT_ADMIN) && !rights.tenants.is_empty() {
            rights.administered = claimed().unwrap_or_default();
        }
        Ok(rights)
    }

    /// See [`crate::Authenticator::suppose`].
    pub(super) fn suppose_token(
        &self,
        issuer: &str,
        identities: &[Identity],
        tenant: Option<&TenantName>,
    ) -> Result<Rights, String> {
        let found = self.issuers.iter().find(|known| known.settings().name == issuer);
        let found = found.ok_or_else(|| format!("the auth file has no issuer {issuer:?}"))?;
        let IssuerSettings { scopes, tenant_claim, roles, .. } = found.settings();
        let is_kept = |Identity { scheme, id }: &Identity| {
            id.split_once('/').is_some_and(|(of, name)| {
                of == issuer && (scheme == "jwt" || scheme == "role" && claims::is_kept(name, roles.as_deref()))
            })
        };
        if let Some(Identity { scheme, id }) = identities.iter().find(|identity| !is_kept(identity)) {
            return Err(format!("no token of issuer {issuer} proves {scheme}:{id}: see its `roles` in the auth file"));
        }
        let claimed = || Ok(tenant_claim.as_ref().and(tenant).cloned().into_iter().collect());
        let rights = self.rights_of_token(found, identities, scopes.intersection(Scopes::ZNODES), claimed);
        rights.map_err(|reason| format!("such a token is refused: {reason}"))
    }

    /// Verifies a token, or returns the cached result of an earlier verification.
    pub(super) fn verify(&self, token: &str, budget: &VerificationBudget) -> Result<Arc<VerifiedToken>, Refusal> {
        let fingerprint = Fingerprint::of(token);
        if let Some(known) = self.verified.get(fingerprint)
            && self.issuers[known.issuer].current_keys().is_some_and(|keys| Arc::ptr_eq(&keys, &known.keys))
        {
            let is_expired = known.token.remaining().is_zero();
            return if is_expired { Err(TokenError::Expired.into()) } else { Ok(known.token) };
        }
        let content = UnverifiedToken::parse(token);
        // Expired tokens do not use up the budget, because ZooKeeper's clients send all their earlier tokens whenever
        // they reconnect.
        if content.as_ref().is_ok_and(UnverifiedToken::has_expired) {
            return Err(TokenError::Expired.into());
        }
        // If a token was valid before a change of the auth file or of keys, it does not use up the budget, either: a
        // gateway sends many such tokens.
        let was_verified = self.verified.remove(fingerprint);
        if !was_verified && !budget.take() {
            return Err(TokenError::Throttled.into());
        }
        let verified = content.map_err(Refusal::from).and_then(|content| self.verify_unknown(token, &content));
        if let Err(Refusal::Final(error)) = &verified {
            tracing::debug!(token = fingerprint.short(), %error, "token refused");
        }
        let entry = verified?;
        self.verified.insert(fingerprint, entry.clone());
        Ok(entry.token)
    }

    fn verify_unknown(&self, token: &str, content: &UnverifiedToken) -> Result<Entry, Refusal> {
        let issuer = content.issuer()?;
        let issuer = self.issuers.iter().position(|known| known.has_issued(issuer)).ok_or_else(|| {
            Refusal::from(format!("its issuer (`iss`), {}, is not in the auth file", quote(&content.claims["iss"])))
        })?;
        let (mut token, keys) = self.issuers[issuer].verify(token, content)?;
        self.reports.check(issuer, self.issuers[issuer].settings(), &content.claims);
        let claimed = || self.issuers[issuer].tenants(&content.claims);
        token.rights = self.rights_of_token(&self.issuers[issuer], &token.identities, token.rights.own, claimed)?;
        let scopes = token.rights.scopes();
        if token.rights.tenants.is_empty() && !token.rights.is_placed_by_grant() {
            if self.issuers[issuer].settings().tenant_claim.is_some() && Scopes::OF_TENANTS.contains(scopes) {
                self.reports.report_missing_tenant(&token);
            }
            token.ignored_tenants = IgnoredTenants::new(claims::minted_tenants(&content.claims));
        }
        if scopes.contains(Scopes::SUPER) {
            token.identities.extend(Caller::server().identities);
        }
        let lifetime =
            token.expires.duration_since(UNIX_EPOCH + Duration::from_secs(token.issued_s)).unwrap_or_default();
        if lifetime > SHORT_LIFETIME_MAX {
            let tenant = match &token.rights.tenants[..] {
                [only] => Some(only.clone()),
                _ => None,
            };
            let described =
                LongLivedToken { subject: token.subject().to_owned(), tenant, expires: token.expires, lifetime };
            token.usage = Some(self.long_lived.usage_of(described));
        }
        Ok(Entry { token: Arc::new(token), issuer, keys })
    }
}
