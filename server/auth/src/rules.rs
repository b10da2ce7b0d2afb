//! `Rules`: the auth file with the keys that it names, and the tokens that were verified with them.

use std::path::Path;
use std::sync::Arc;

use quorate_net::tls::rotating::FileList;
use quorate_types::{Caller, Identity, Scopes, TenantName};
use tokio::task::JoinSet;

use super::file::{AuthFile, IssuerSettings};
use super::grants::{Grant, Grants};
use super::rule_changes::RuleChanges;
use super::tenant::{self, IgnoredTenants, TENANT_SCOPES};
use super::{AuthFileError, Provider, Rights, SaslUsers, TokenError, VerificationBudget, VerifiedToken};
use crate::tokens::claim_reports::ClaimReports;
use crate::tokens::claims;
use crate::tokens::issuer::{Issuer, Keys, Refusal};
use crate::tokens::remote_keys::RemoteKeys;
use crate::tokens::token::{UnverifiedToken, quote};
use crate::tokens::verified_tokens::{Entry, Fingerprint, VerifiedTokens};

pub(super) struct Rules {
    /// Identifies the content of the auth file, without the files that it names.
    pub(super) hash: String,
    /// Scopes of callers without a token.
    pub(super) anonymous: Scopes,
    /// `None` if the auth file names no file with users.
    pub(super) sasl_users: Option<Arc<SaslUsers>>,
    issuers: Vec<Issuer>,
    grants: Grants,
    verified: VerifiedTokens,
    reports: ClaimReports,
}

impl Rules {
    /// Reads the auth file and the files that it names. Keys at URLs are kept in `data_dir`.
    pub(super) fn load(
        path: &Path,
        data_dir: Option<&Path>,
        files: &mut FileList,
        previous: Option<&Arc<Rules>>,
    ) -> Result<Rules, AuthFileError> {
        files.add(path);
        let AuthFile { hash, anonymous, sasl_users, mut issuers, grants } = AuthFile::read(path)?;
        let sasl_users = sasl_users.map(|file| {
            files.add(&file);
            let missing = || AuthFileError::new(&file, format!("the section {} is missing", SaslUsers::SECTION));
            SaslUsers::read(&file, SaslUsers::SECTION)?.map(Arc::new).ok_or_else(missing)
        });
        let sasl_users = sasl_users.transpose()?;
        if let Some(warning) = sasl_users.as_ref().and_then(|users| users.keytab_warning()) {
            tracing::warn!("{warning}");
        }
        for settings in &mut issuers {
            let mut earlier = previous.iter().flat_map(|rules| &rules.issuers).map(Issuer::settings);
            if let Some(earlier) = earlier.find(|earlier| earlier.name == settings.name) {
                settings.succeed(earlier);
            }
        }
        let reports = ClaimReports::new(&issuers);
        let issuers = issuers.into_iter().map(|settings| {
            let earlier = previous.into_iter().flat_map(|rules| rules.remote_keys());
            Issuer::load(settings, data_dir, files, earlier)
        });
        let issuers = issuers.collect::<Result<Vec<Issuer>, _>>()?;
        for IssuerSettings { name, .. } in issuers.iter().map(Issuer::settings).filter(|issuer| issuer.takes_over()) {
            tracing::warn!(
                issuer = %name,
                "tenant_claim is new: until the next start, callers without a tenant are accepted as before; set \
                 tenant_required to false to go on so, or to true to refuse them now"
            );
        }
        let verified = previous.map(|rules| VerifiedTokens::successor_of(&rules.verified)).unwrap_or_default();
        Ok(Rules { hash, anonymous, sasl_users, issuers, grants, verified, reports })
    }

    /// Whether a caller can be in this tenant.
    pub(super) fn has_callers_in(&self, tenant: &TenantName) -> bool {
        self.issuers.iter().any(|issuer| issuer.settings().tenant_claim.is_some()) || self.grants.name(tenant)
    }

    pub(super) fn new_tenant_claims(&self) -> Vec<String> {
        let issuers = self.issuers.iter().map(Issuer::settings);
        issuers.filter(|issuer| issuer.takes_over()).map(|issuer| issuer.name.clone()).collect()
    }

    pub(super) fn providers(&self) -> Vec<Provider> {
        self.issuers.iter().filter_map(Issuer::provider).collect()
    }

    fn remote_keys(&self) -> impl Iterator<Item = &Arc<RemoteKeys>> {
        self.issuers.iter().filter_map(|issuer| match &issuer.keys {
            Keys::Remote(keys) => Some(keys),
            Keys::File(_) => None,
        })
    }

    /// Starts to fetch keys by URL, until the returned set is dropped. Announces replaced keys in `changes`.
    pub(super) fn fetch_keys(&self, changes: &Arc<RuleChanges>) -> JoinSet<()> {
        let mut fetches = JoinSet::new();
        for keys in self.remote_keys() {
            let (keys, changes) = (Arc::clone(keys), Arc::clone(changes));
            fetches.spawn(async move { keys.keep_fresh(|| changes.announce()).await });
        }
        fetches
    }

    /// Returns the rights of a caller without a token. Only a certificate and SASL prove an identity then. A principal
    /// of Kerberos also needs a grant, because a realm has many who are not users of this ensemble.
    pub(super) fn rights_without_token(&self, identities: &[Identity]) -> Rights {
        let with_kerberos = self.sasl_users.as_ref().filter(|users| users.kerberos.is_some());
        let is_proven = |identity: &&Identity| match identity.scheme.as_str() {
            "x509" => true,
            "sasl" => {
                with_kerberos.is_none_or(|users| users.password(&identity.id).is_some()) || self.grants.has(identity)
            }
            _ => false,
        };
        let mut proven = identities.iter().filter(is_proven).peekable();
        if proven.peek().is_none() {
            return Rights { scopes: self.anonymous, tenants: Vec::new() };
        }
        let Grant { scopes, tenants } = self.grants.of(proven);
        let scopes = scopes.union(self.anonymous).union(Scopes::ZNODE_READ).union(Scopes::ZNODE_WRITE);
        let tenants = tenants.unwrap_or_default();
        Rights { scopes: tenant::limit_scopes(scopes, tenants.first()), tenants }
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
        let Grant { scopes, tenants } = self.grants.of(&token.identities);
        let scopes = token.scopes.union(scopes);
        let is_placed_by_grant = tenants.is_some();
        token.tenants = tenants.map_or_else(|| self.issuers[issuer].tenants(&content.claims), Ok)?;
        if token.tenants.is_empty() && !is_placed_by_grant {
            self.issuers[issuer].check_missing_tenant(scopes)?;
            if self.issuers[issuer].settings().tenant_claim.is_some() && TENANT_SCOPES.contains(scopes) {
                self.reports.report_missing_tenant(&token);
            }
            token.ignored_tenants = IgnoredTenants::new(claims::minted_tenants(&content.claims));
        }
        token.scopes = tenant::limit_scopes(scopes, token.tenants.first());
        if token.scopes.contains(Scopes::SUPER) {
            token.identities.extend(Caller::server().identities);
        }
        Ok(Entry { token: Arc::new(token), issuer, keys })
    }
}
