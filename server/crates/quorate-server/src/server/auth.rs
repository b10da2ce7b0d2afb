//! Starts the authentication of callers.

use quorate_auth::{AuthFileInfo, Authenticator, operator_password};
use quorate_replica::operators::Operators;
use quorate_runtime::handles::Handles;

use super::StartError;
use super::tasks::Tasks;
use crate::config::{Config, quote_absolute};

/// Also refuses the faults in keys and users with which a server starts.
pub(super) fn check(config: &Config) -> Result<(), StartError> {
    config.auth.as_deref().map(Authenticator::load).transpose().map(drop).map_err(StartError::Auth)
}

pub(super) fn load(config: &Config) -> Result<Authenticator, StartError> {
    let Some(file) = &config.auth else { return Ok(Authenticator::disabled()) };
    Authenticator::load_for_server(file, &config.data_dir, config.requires_credentials).map_err(StartError::Auth)
}

pub(super) fn operators(config: &Config) -> Operators {
    if config.auth.is_some() || config.trusts_callers {
        return Operators::ByScope;
    }
    Operators::Unrestricted { password_file: quote_absolute(&operator_password::path_in(&config.data_dir)) }
}

/// Returns the configuration with the operator's password, unless there is an auth file. A server also starts without
/// that password, because a full disk must not keep it down.
pub(super) fn with_operator_password(config: &Config) -> Config {
    let mut config = config.clone();
    if config.auth.is_some() {
        return config;
    }
    let path = operator_password::path_in(&config.data_dir);
    match operator_password::digest(&path) {
        Ok(digest) => config.zookeeper.api.operator_digest = Some(digest),
        Err(error) => tracing::error!(path = %path.display(), %error, "no operator's password until the next start"),
    }
    config
}

/// Follows the changes of the auth file, and reports them in the metrics and in the audit log.
pub(super) fn start(authenticator: &Authenticator, Handles { metrics, audit, .. }: &Handles, tasks: &Tasks) {
    metrics.register(|registry| registry.register_collector(Box::new(AuthFileInfo(authenticator.clone()))));
    if let Some(status) = authenticator.file_status() {
        metrics.files.add("auth", status);
    }
    let audit = audit.clone();
    let on_change = move || {
        if let Some(audit) = &audit {
            audit.record_auth_file();
        }
    };
    tasks.tracker.spawn(authenticator.clone().keep_fresh_and_report(tasks.stop.clone().cancelled_owned(), on_change));
}
