//! Explains paths that begin with `~`. Only a shell replaces that by the home directory, and only at the start of a
//! word, so in a file or in `--data-dir=~/q` it is an ordinary name.
//!
//! The server does not replace it either, because servers may have their data in a directory with this name.

use std::path::PathBuf;

use super::{ConfigError, Settings};

const CAUSE: &str = "`~` is an ordinary name here, and not the home directory";

/// Returns warnings for the paths that the server creates, and an error for a file that it would not find.
pub(super) fn check(settings: &Settings) -> Result<Vec<String>, ConfigError> {
    let read = [
        ("auth", &settings.auth),
        ("tls_cert", &settings.tls_cert),
        ("tls_key", &settings.tls_key),
        ("tls_client_ca", &settings.tls_client_ca),
        ("peer_tls_cert", &settings.peer_tls_cert),
        ("peer_tls_key", &settings.peer_tls_key),
        ("peer_tls_ca", &settings.peer_tls_ca),
    ];
    if let Some((setting, path)) = with_tilde(&read).find(|(_, path)| !path.exists()) {
        let reason = format!("there is no such file, because {CAUSE}; write the whole path");
        return Err(ConfigError::Invalid { setting, value: path.display().to_string(), reason });
    }
    let created = [("data_dir", &settings.data_dir), ("audit_log", &settings.audit_log)];
    let warning = |(setting, path): (&str, &PathBuf)| {
        let absolute = std::path::absolute(path).unwrap_or_else(|_| path.clone());
        format!("{setting} is {}, because {CAUSE}; write the whole path", absolute.display())
    };
    Ok(with_tilde(&created).map(warning).collect())
}

fn with_tilde<'a>(paths: &[(&'static str, &'a Option<PathBuf>)]) -> impl Iterator<Item = (&'static str, &'a PathBuf)> {
    let given = paths.iter().filter_map(|(setting, path)| Some((*setting, path.as_ref()?)));
    given.filter(|(_, path)| path.starts_with("~"))
}
