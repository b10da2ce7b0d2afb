//! The environment variables of the settings.

use std::ffi::OsString;

use clap::Args;

use super::{ConfigError, Settings, find_nearest};

const ENVIRONMENT_PREFIX: &str = "QUORATE_";

/// Refuses misspelt variables.
pub(super) fn check_environment(names: impl Iterator<Item = OsString>) -> Result<(), ConfigError> {
    let known: Vec<String> = keys_and_variables().map(|(_, variable)| variable).collect();
    for name in names {
        let Some(name) = name.to_str().filter(|name| name.starts_with(ENVIRONMENT_PREFIX)) else { continue };
        if known.iter().any(|known| known == name) {
            continue;
        }
        // Other variables are ignored: test programs and container platforms also set some with this prefix.
        if let Some(nearest) = find_nearest(name, known.iter().map(String::as_str)) {
            return Err(ConfigError::UnknownVariable { name: name.to_owned(), nearest: nearest.to_owned() });
        }
    }
    Ok(())
}

/// Key and environment variable of every setting that has both.
pub(super) fn keys_and_variables() -> impl Iterator<Item = (String, String)> {
    let command = Settings::augment_args(clap::Command::new("serve"));
    let pairs: Vec<_> = command
        .get_arguments()
        .filter_map(|argument| {
            Some((argument.get_id().to_string(), argument.get_env()?.to_string_lossy().into_owned()))
        })
        .collect();
    pairs.into_iter()
}
