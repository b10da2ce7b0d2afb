//! Authentication: decides who a caller is, and what it may request.
//!
//! | module | holds |
//! | --- | --- |
//! | `file`, `file_info` | the auth file: parsing and validation, and its metric |
//! | `named_file` | the files with keys and users that it names |
//! | `grants`, `rights` | what the auth file gives to identities, and what a caller has in all |
//! | `rules` | the auth file with its keys, in use |
//! | `tokens` | signed tokens, and the keys of their issuers |
//! | [`sasl`] | logins with a password or with Kerberos, as in ZooKeeper |
//! | [`tenant`] | the tenant of a caller, and revoked tokens |
//! | `authorization` | the headers with a token, a password and a tenant |
//! | `digests` | the identities of ZooKeeper's scheme `digest` |
//! | [`operator_password`] | the credential of the super user on a server without an auth file |
//! | `logins` | which clients have to authenticate |
//! | `rule_changes`, `held_token` | open streams and connections, which follow changed rules |
//! | `budget` | limits the cost of the tokens of one connection |
//!
//! Without an auth file, tokens prove nothing, and a caller has [`Scopes::default`], unless it lacks an identity that
//! [`Logins`] requires. Errors, logs and debug output never contain a token, a password or a private key.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod authorization;
mod budget;
mod digests;
mod duration;
mod error;
mod file;
mod file_info;
mod grants;
mod held_token;
mod logins;
mod named_file;
pub mod operator_password;
mod rights;
mod rule_changes;
mod rules;
pub mod sasl;
mod secret;
pub mod tenant;
mod tokens;

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate_net::tls::FileStatus;
use quorate_net::tls::rotating::Rotating;
use quorate_types::limits::IDENTITIES_MAX;
use quorate_types::{Caller, Identity, Scopes, TenantName};
use tokio::time::{self, Instant};

pub use self::authorization::{HeaderError, basic_credentials, bearer_token, requested_tenant};
pub use self::budget::VerificationBudget;
pub use self::digests::Digests;
pub use self::duration::parse_duration;
pub use self::error::{AuthFileError, TokenError};
pub use self::file_info::AuthFileInfo;
pub use self::grants::{Grant, Placement};
pub use self::held_token::HeldToken;
pub use self::logins::Logins;
use self::named_file::Faults;
pub use self::rights::Rights;
use self::rule_changes::RuleChanges;
pub use self::rule_changes::RuleListener;
use self::rules::Rules;
pub use self::sasl::kerberos_login::KerberosLogin;
pub use self::sasl::principal_names::PrincipalNames;
pub use self::sasl::sasl_client::{SaslClient, SaslPort};
pub use self::sasl::sasl_login::SaslLogin;
pub use self::sasl::sasl_users::SaslUsers;
pub(crate) use self::secret::is_same_secret;
use self::tenant::IgnoredTenants;
use self::tokens::issuer::Refusal;
pub use self::tokens::long_lived::{LongLivedToken, Usage};
pub use self::tokens::mint::{KeyFiles, TokenContent, TokenRequest, generate_key, inspect, mint};
pub use self::tokens::provider::{ConsoleClient, Endpoints, Provider};

/// Permitted difference between the clocks of issuers and servers. Tokens are accepted for this time after they expire.
pub const LEEWAY: Duration = Duration::from_secs(30);

/// Maximum time that a call waits for the key of its token. Usual deadlines of calls are longer, so that the client can
/// still retry.
const KEY_WAIT_MAX: Duration = Duration::from_secs(5);

/// Decides who a caller is, and what it may request. Clones share their state.
#[derive(Clone)]
pub struct Authenticator(Option<AuthState>);

#[derive(Clone)]
struct AuthState {
    rules: Arc<Rotating<Arc<Rules>, AuthFileError>>,
    changes: Arc<RuleChanges>,
    status: FileStatus,
}

/// What a token proves.
#[derive(Debug)]
pub struct VerifiedToken {
    /// `jwt:ISSUER/SUBJECT`, followed by `role:ISSUER/ROLE` for each role. If the token has the scope `super`, the last
    /// one is the identity of the super user.
    pub identities: Vec<Identity>,
    /// `ISSUER/SUB` with the claim `sub`, if the auth file takes the subject from another claim. Revocations of this
    /// subject apply too, so that choosing that claim makes no revoked token valid again.
    pub replaced_subject: Option<String>,
    pub rights: Rights,
    /// Not empty only for a caller without a tenant.
    pub ignored_tenants: IgnoredTenants,
    /// The claim `iat`, in seconds since the Unix epoch.
    pub issued_s: u64,
    /// The claim `exp`. The token is accepted until [`LEEWAY`] later.
    pub expires: SystemTime,
    /// `None` unless the token is long-lived: valid for more than 7 days.
    pub usage: Option<Arc<Usage>>,
}

/// What servers have to agree on to accept the same tokens of an issuer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IssuerKeys {
    /// In the auth file.
    pub name: String,
    /// The claim `iss`.
    pub issuer: String,
    /// The thumbprints of the keys, sorted. `None` for keys at a URL, which each server fetches at other times.
    pub keys: Option<Vec<String>>,
    pub allows_long_lived: bool,
}

impl VerifiedToken {
    /// Returns the time for which the token is still accepted.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        (self.expires + LEEWAY).duration_since(SystemTime::now()).unwrap_or_default()
    }

    /// Returns why servers that have the tenant in this token refuse it: the auth file puts the caller into none.
    #[must_use]
    pub fn ignored_tenant(&self) -> Option<TokenError> {
        let name = self.ignored_tenants.names().first()?;
        Some(TokenError::TenantIgnored(name.clone(), self.issuer().to_owned()))
    }

    /// Returns the name of the issuer in the auth file, which has no `/`.
    pub(crate) fn issuer(&self) -> &str {
        self.subject().split_once('/').map_or("", |(issuer, _)| issuer)
    }

    /// Returns `ISSUER/SUBJECT`.
    #[must_use]
    pub fn subject(&self) -> &str {
        self.identities.first().map_or("", |identity| identity.id.as_str())
    }

    /// Whether both tokens prove the same identities, in any order.
    pub fn has_same_identities(&self, other: &VerifiedToken) -> bool {
        self.identities.len() == other.identities.len()
            && self.identities.iter().all(|identity| other.identities.contains(identity))
    }
}

impl Authenticator {
    /// For a server without an auth file.
    #[must_use]
    pub fn disabled() -> Authenticator {
        Authenticator(None)
    }

    /// Reads the auth file, and the keys in files that it names. Keys at URLs are fetched by
    /// [`Authenticator::keep_fresh`].
    ///
    /// # Errors
    /// If one of the files cannot be used.
    pub fn load(file: &Path) -> Result<Authenticator, AuthFileError> {
        Authenticator::load_with(file, None, Faults::Refused, |_| Ok(()))
    }

    /// As [`Authenticator::load`], but accepts the faults in keys and users with which a running server goes on.
    ///
    /// # Errors
    /// If the auth file cannot be used, or if it is unknown what is left in a file that it names.
    pub fn load_for_start(file: &Path) -> Result<Authenticator, AuthFileError> {
        Authenticator::load_with(file, None, Faults::Reported, |_| Ok(()))
    }

    /// As [`Authenticator::load_for_start`]. Keys at URLs are kept in `data_dir`, for the next start. With
    /// `requires_credentials`, an auth file that gives any scope to callers without a token is an error, also when the
    /// file changes.
    ///
    /// # Errors
    /// As for [`Authenticator::load_for_start`].
    pub fn load_for_server(
        file: &Path,
        data_dir: &Path,
        requires_credentials: bool,
    ) -> Result<Authenticator, AuthFileError> {
        let path = file.to_owned();
        Authenticator::load_with(file, Some(data_dir), Faults::Reported, move |rules| {
            if !requires_credentials || rules.anonymous.is_empty() {
                return Ok(());
            }
            let reason = "anonymous: it must be empty, because clients on other hosts can connect; set --insecure if \
                          the network is trusted";
            Err(AuthFileError::new(&path, reason))
        })
    }

    fn load_with(
        file: &Path,
        data_dir: Option<&Path>,
        first_faults: Faults,
        check: impl Fn(&Rules) -> Result<(), AuthFileError> + Send + Sync + 'static,
    ) -> Result<Authenticator, AuthFileError> {
        tokens::crypto::install();
        let file = file.to_owned();
        let data_dir = data_dir.map(Path::to_owned);
        let status = FileStatus::default();
        let of_named_files = status.clone();
        let rules = Rotating::<Arc<Rules>, AuthFileError>::load("auth file", &status, move |files, previous| {
            let faults = if previous.is_some() { Faults::Refused } else { first_faults };
            let rules = Rules::load(&file, data_dir.as_deref(), &of_named_files, faults, files, previous)?;
            check(&rules)?;
            if previous.is_some() {
                for warning in &rules.warnings {
                    tracing::warn!("{warning}");
                }
            }
            Ok(Arc::new(rules))
        })?;
        Ok(Authenticator(Some(AuthState { rules: Arc::new(rules), changes: Arc::default(), status })))
    }

    /// Reads changed files again, fetches keys at URLs, and notifies listeners of changes, until `stop`.
    pub async fn keep_fresh(self, stop: impl Future<Output = ()>) {
        self.keep_fresh_and_report(stop, || {}).await;
    }

    /// As [`Authenticator::keep_fresh`]. Calls `on_auth_file` for the auth file in use, and for each change of it
    /// or of a file that it names.
    pub async fn keep_fresh_and_report(
        self,
        stop: impl Future<Output = ()>,
        on_auth_file: impl Fn() + Clone + Send + 'static,
    ) {
        let Some(state) = self.0 else { return };
        tokio::select! {
            () = stop => {}
            () = state.keep_fresh(on_auth_file) => {}
            () = state.changes.wake_listeners() => {}
        }
    }

    /// Returns the notifications on which an open stream or connection verifies its credentials again.
    pub fn listen_for_changes(&self) -> RuleListener {
        self.0.as_ref().map(|state| state.changes.listen()).unwrap_or_default()
    }

    /// Notifies all [`RuleListener`]s that the registry of tenants has changed.
    pub fn announce_registry(&self) {
        if let Some(state) = &self.0 {
            state.changes.announce_registry();
        }
    }

    /// Whether the server has an auth file.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// Says which changes of the auth file, its keys and its users could not be applied. `None` without an auth file.
    pub fn file_status(&self) -> Option<FileStatus> {
        self.0.as_ref().map(|state| state.status.clone())
    }

    /// Returns what is valid in the auth file, but probably not meant.
    pub fn warnings(&self) -> Vec<String> {
        self.rules().map(|rules| rules.warnings.clone()).unwrap_or_default()
    }

    /// Returns the names of the issuers, as they appear in identities.
    pub fn issuers(&self) -> Vec<String> {
        self.rules().map(|rules| rules.issuer_names()).unwrap_or_default()
    }

    /// Returns the issuers with their keys, ordered by name.
    pub fn issuer_keys(&self) -> Vec<IssuerKeys> {
        self.rules().map(|rules| rules.issuer_keys()).unwrap_or_default()
    }

    /// Whether an issuer may sign tokens for more than 7 days.
    #[must_use]
    pub fn allows_long_lived_tokens(&self) -> bool {
        self.rules().is_some_and(|rules| rules.allows_long_lived_tokens())
    }

    /// Returns the long-lived tokens that callers use, the earliest expiry first.
    pub fn tokens_in_use(&self) -> Vec<LongLivedToken> {
        let in_use = |rules: Arc<Rules>| rules.long_lived.in_use(SystemTime::now(), tokens::claims::now());
        self.rules().map(in_use).unwrap_or_default()
    }

    /// Identifies the content of the auth file in use; `None` without one.
    #[must_use]
    pub fn file_hash(&self) -> Option<String> {
        self.rules().map(|rules| rules.hash.clone())
    }

    /// Whether callers without a token have any scope.
    #[must_use]
    pub fn allows_anonymous(&self) -> bool {
        self.rules().is_none_or(|rules| !rules.anonymous.is_empty())
    }

    /// Returns the rights of a caller without a token. `identities` are those of its connection.
    #[must_use]
    pub fn rights_without_token(&self, identities: &[Identity]) -> Rights {
        match self.rules() {
            Some(rules) => rules.rights_without_token(identities),
            None => Rights::new(Scopes::default(), Vec::new()),
        }
    }

    /// Returns the rights that a caller with these identities would have. If they are those of a token, that token asks
    /// for `znode:read` and `znode:write`, and names `tenant`.
    ///
    /// # Errors
    /// Why there can be no such caller.
    pub fn suppose(&self, identities: &[Identity], tenant: Option<&TenantName>) -> Result<Rights, String> {
        let of_token = identities.iter().find(|identity| matches!(identity.scheme.as_str(), "jwt" | "role"));
        let Some(Identity { id, .. }) = of_token else { return Ok(self.rights_without_token(identities)) };
        let issuer = id.split('/').next().unwrap_or_default();
        self.rules().ok_or("this server has no auth file")?.suppose_token(issuer, identities, tenant)
    }

    /// Returns the missing setting if the auth file puts no caller into the tenant.
    pub fn find_obstacle(&self, tenant: &TenantName) -> Option<String> {
        let is_reachable = self.rules()?.has_callers_in(tenant);
        (!is_reachable).then(|| {
            format!(
                "the auth file puts no caller into tenant {tenant}: set `tenant_claim = \"{}\"` for the issuer of its \
                 tokens, or `tenant = \"{tenant}\"` in a grant",
                tokens::claims::TENANT_CLAIM
            )
        })
    }

    /// Returns the issuers at which people can sign in to the web console.
    pub fn providers(&self) -> Vec<Provider> {
        self.rules().map(|rules| rules.providers()).unwrap_or_default()
    }

    /// Returns the users of SASL from the file that the auth file names; `None` if it names none.
    pub fn sasl_users(&self) -> Option<Arc<SaslUsers>> {
        self.rules()?.sasl_users()
    }

    /// Verifies a token. If its key is unknown, waits for a fetch of the issuer's keys, for at most [`KEY_WAIT_MAX`].
    ///
    /// # Errors
    /// If the token is refused.
    pub async fn verify(&self, token: &str, budget: &VerificationBudget) -> Result<Arc<VerifiedToken>, TokenError> {
        self.verify_within(KEY_WAIT_MAX, token, budget).await
    }

    /// As [`Authenticator::verify`], with another limit.
    pub async fn verify_within(
        &self,
        wait_max: Duration,
        token: &str,
        budget: &VerificationBudget,
    ) -> Result<Arc<VerifiedToken>, TokenError> {
        let mut verified = self.try_verify(token, budget);
        // `budget` has already counted the token.
        let budget = VerificationBudget::default();
        let deadline = Instant::now() + wait_max;
        while let Err(Refusal::KeyNotFetched(key)) = &verified {
            let is_fetched = time::timeout_at(deadline, key.wait()).await.unwrap_or(false);
            // The auth file may have changed during the wait, so the token is verified again in any case.
            verified = self.try_verify(token, &budget);
            if !is_fetched {
                break;
            }
        }
        verified.map_err(Refusal::into_error)
    }

    /// Verifies a token with the keys that are known.
    ///
    /// # Errors
    /// If the token is refused.
    pub fn verify_now(&self, token: &str, budget: &VerificationBudget) -> Result<Arc<VerifiedToken>, TokenError> {
        self.try_verify(token, budget).map_err(Refusal::into_error)
    }

    fn try_verify(&self, token: &str, budget: &VerificationBudget) -> Result<Arc<VerifiedToken>, Refusal> {
        let rules = self.rules().ok_or_else(|| Refusal::from("this server has no auth file".to_owned()))?;
        rules.verify(token, budget)
    }

    fn rules(&self) -> Option<Arc<Rules>> {
        self.0.as_ref().map(|state| state.rules.current())
    }
}

impl AuthState {
    /// Reads changed files again, and fetches keys at URLs, forever.
    async fn keep_fresh(&self, on_auth_file: impl Fn() + Clone + Send + 'static) {
        loop {
            on_auth_file();
            let _tasks = self.rules.current().keep_fresh(&self.changes, on_auth_file.clone());
            self.rules.next_reload().await;
            tracing::info!("new auth file in use");
            self.changes.announce();
        }
    }
}

/// Sets the scopes of a caller. The scope `super` also adds the identity of the super user, because ACLs check only
/// identities.
pub fn set_scopes(caller: &mut Caller, scopes: Scopes) {
    if scopes.contains(Scopes::SUPER) && !quorate_tree::acl::is_super(caller) {
        // The leader would ignore requests of a caller with more identities. The super user needs no other identity.
        caller.identities.truncate(IDENTITIES_MAX - 1);
        caller.identities.extend(Caller::server().identities);
    }
    caller.scopes = scopes;
}

#[cfg(test)]
pub(crate) mod tests;
