//! Translates `zoo.cfg`, ZooKeeper's configuration file, and ZooKeeper's Java properties to settings.
//!
//! ```text
//! text ─▶ properties ─┬▶ keys: which keys have no effect, and why ─▶ warnings
//!                     └▶ translation, servers, certificates ─▶ Settings; keys without a setting: ZooCfgExtras
//! ```
//! ZooKeeper's ports, for clients and for other servers, accept connections from other hosts, as in ZooKeeper. The HTTP
//! and gRPC APIs, which ZooKeeper lacks, listen on loopback unless `insecure` is set. A line `quorate.KEY=VALUE`
//! changes a setting of Quorate; ZooKeeper ignores such lines.

mod certificates;
mod keys;
mod logins;
mod properties;
mod relative_paths;
mod servers;
mod translation;
mod unimported_data;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_net::tls::TlsFiles;
use quorate_peers::PeerTlsFiles;
use quorate_text::nearest::suggestion;

pub use self::certificates::find_store;
pub use self::logins::jaas_path;
use self::properties::Properties;
pub(super) use self::properties::decode;
pub use self::translation::GRPC_PORT_OFFSET;
use self::translation::{HttpAccess, Translation};
pub use self::unimported_data::UnimportedData;
use super::Settings;
use super::toml_settings::{TomlError, parse_toml};

/// Prefix of the Java properties that are keys of `zoo.cfg`.
const PREFIX: &str = "zookeeper.";

/// Prefixes of ZooKeeper's other Java properties.
const BARE_PREFIXES: [&str; 5] = ["jute.", "readonlymode.", "znode.", logins::JAAS, logins::REALM];

/// Prefix of keys that only Quorate has.
const OWN_PREFIX: &str = "quorate.";

/// Prefixes of the keys in a `dynamicConfigFile`, besides its version.
const DYNAMIC_PREFIXES: [&str; 3] = ["server.", "group.", "weight."];

/// Beginnings of the keys that concern only ZooKeeper's own processes, and would be translated or rejected. Quorate may
/// run beside these processes, and has its own settings between servers.
const PROCESS_PREFIXES: [&str; 8] = [
    "admin.",
    "electionPortBindRetry",
    "initLimit",
    "metricsProvider.",
    "quorum.",
    "ssl.quorum.",
    "sslQuorum",
    "syncLimit",
];

/// Parts of a `zoo.cfg` without a setting of their own.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ZooCfgExtras {
    /// ZooKeeper's ports, for clients and for other servers, accept connections from other hosts.
    pub allow_remote: bool,
    /// The HTTP and gRPC APIs use any free port if the configured one is in use.
    pub port_fallback: bool,
    /// The ensemble's members follow the list of servers (`reconfigEnabled=false`).
    pub defines_membership: bool,
    /// Certificates for ZooKeeper's clients, if they differ from those of the other APIs.
    pub zookeeper_tls: Option<TlsFiles>,
    /// Java class that checks the certificates of ZooKeeper's clients.
    pub auth_provider: Option<String>,
    /// ZooKeeper's clients with TLS need version 1.3.
    pub requires_tls13: bool,
    /// Certificates for connections between servers.
    pub peer_tls: Option<PeerTlsFiles>,
    /// Warning for an ensemble that uses `peer_tls` and does not verify the host names of servers that connect.
    pub caller_warning: Option<String>,
    /// Interval at which empty containers and expired znodes are deleted.
    pub expiry_interval_ms: Option<u64>,
    /// `initLimit` and `syncLimit`, for the response to `conf`.
    pub tick_limits: [Option<u64>; 2],
    /// ZooKeeper's data, if the directories have any.
    pub unimported: Option<UnimportedData>,
    /// `dataDir` and `dataLogDir`.
    pub data_dirs: Vec<PathBuf>,
    /// Pairs of a setting and the `zoo.cfg` key from which it follows. An error about the setting names the key.
    pub keys_by_setting: Vec<(&'static str, &'static str)>,
    pub warnings: Vec<String>,
    /// Further warnings for a server with an auth file.
    pub auth_file_warnings: Vec<String>,
}

/// Whether a configuration file is a `zoo.cfg`: its name ends in `.cfg`, or it sets `dataDir`.
pub(super) fn is_zoo_cfg(path: &Path, text: &str) -> bool {
    let sets_data_dir = || properties::parse(text).is_ok_and(|properties| properties.contains_key("dataDir"));
    path.extension().is_some_and(|extension| extension == "cfg") || sets_data_dir()
}

/// Translates a `zoo.cfg`. `flags` are the settings from the flags and the environment. The file overrides their Java
/// properties, as in ZooKeeper.
pub(super) fn read(text: &str, flags: &Settings) -> Result<Settings, String> {
    let mut properties = java_keys(&flags.property);
    properties.extend(file_keys(text)?);
    let path_warning = flags.config.as_deref().and_then(|file| relative_paths::resolve(&mut properties, file));
    if let Some(path) = properties.get("dynamicConfigFile") {
        let bytes =
            quorate_text::read(path).map_err(|error| format!("cannot read dynamicConfigFile {path}: {error}"))?;
        let is_dynamic = |key: &str| DYNAMIC_PREFIXES.iter().any(|prefix| key.starts_with(prefix));
        properties.extend(properties::parse(&decode(&bytes))?.into_iter().filter(|(key, _)| is_dynamic(key)));
    }
    let quorate_settings = take_quorate_keys(&mut properties)?;
    let http_access = match flags.insecure.or(quorate_settings.insecure) {
        _ if restricts_http(&properties, [&quorate_settings, flags]) => HttpAccess::Restricted,
        Some(true) => HttpAccess::Remote,
        Some(false) | None => HttpAccess::Local,
    };
    let overriding = flags.clone().or(quorate_settings.clone());
    let translation = Translation::of(properties, http_access, &overriding)?;
    let mut translated = translation.into_settings()?;
    translated.zoo_cfg.warnings.extend(path_warning);
    Ok(quorate_settings.or(translated))
}

/// Translates the Java properties in `settings`, for a server without a `zoo.cfg`. A property has no effect if
/// `settings` also has the setting itself.
pub(super) fn read_java(settings: &Settings) -> Result<Settings, String> {
    translate_part(java_keys(&settings.property), settings, Translation::into_java_settings)
}

/// Does the same as [`read_java`], and adds the rules for clients from the `zoo.cfg` of a ZooKeeper.
pub(super) fn read_client_rules(text: &str, settings: &Settings) -> Result<Settings, String> {
    let mut rules = file_keys(text)?;
    if !rules.contains_key("dataDir") {
        return Err("dataDir is missing: zookeeper_config has to name the zoo.cfg of a ZooKeeper".to_owned());
    }
    rules.retain(|key, _| !PROCESS_PREFIXES.iter().any(|prefix| key.starts_with(prefix)));
    // ZooKeeper's key stores may be on another host.
    rules.retain(|key, _| settings.tls_cert.is_none() || !key.starts_with("ssl."));
    let mut properties = java_keys(&settings.property);
    properties.extend(rules);
    translate_part(properties, settings, Translation::into_settings_with_zookeepers_defaults)
}

fn translate_part(
    mut properties: Properties,
    settings: &Settings,
    translate: fn(Translation) -> Result<Settings, String>,
) -> Result<Settings, String> {
    let quorate_settings = take_quorate_keys(&mut properties)?;
    let overriding = settings.clone().or(quorate_settings.clone());
    Ok(quorate_settings.or(translate(Translation::of(properties, HttpAccess::Local, &overriding)?)?))
}

fn file_keys(text: &str) -> Result<Properties, String> {
    Ok(properties::parse(text)?.into_iter().map(|(key, value)| (without_prefix(&key).to_owned(), value)).collect())
}

/// Returns the Java properties that configure the server, under their names in a `zoo.cfg`. The other properties
/// configure Java itself.
fn java_keys(java: &[String]) -> Properties {
    let properties = java.iter().map(|property| property.split_once('=').unwrap_or((property, "")));
    let prefixes = [&BARE_PREFIXES[..], &[PREFIX, OWN_PREFIX]].concat();
    let is_known = |key: &str| prefixes.iter().any(|prefix| key.starts_with(prefix));
    let known = properties.filter(|(key, _)| is_known(key));
    known.map(|(key, value)| (without_prefix(key).to_owned(), value.trim().to_owned())).collect()
}

/// Whether the keys of the AdminServer disable it or its backups, or protect it in a way that the HTTP API does not.
/// The HTTP API then listens on loopback only, unless the setting `http` names another address.
fn restricts_http(properties: &Properties, settings: [&Settings; 2]) -> bool {
    let is_one_of = |key: &str, values: &[&str]| {
        properties.get(key).is_some_and(|value| values.iter().any(|known| known.eq_ignore_ascii_case(value)))
    };
    let enabled = ["admin.enableServer", "admin.snapshot.enabled", "admin.restore.enabled"];
    enabled.iter().any(|key| properties.contains_key(*key) && !is_one_of(key, &["true", "yes"]))
        || is_one_of("admin.forceHttps", &["true", "yes"]) && settings.iter().all(|source| source.tls_cert.is_none())
        || is_one_of("admin.needClientAuth", &["true", "yes"])
            && settings.iter().all(|source| source.tls_client_ca.is_none())
}

/// Parses a file of Java properties, such as the client configuration of ZooKeeper.
///
/// # Errors
/// The number of an invalid line, and what is wrong.
pub fn java_properties(bytes: &[u8]) -> Result<BTreeMap<String, String>, String> {
    properties::parse(&decode(bytes))
}

fn without_prefix(key: &str) -> &str {
    key.strip_prefix(PREFIX).unwrap_or(key)
}

/// Removes the keys that only Quorate has, and parses them like a TOML file.
fn take_quorate_keys(properties: &mut Properties) -> Result<Settings, String> {
    let mut table = toml::Table::new();
    for (key, value) in properties.extract_if(OWN_PREFIX.to_owned().., |key, _| key.starts_with(OWN_PREFIX)) {
        let key = key.strip_prefix(OWN_PREFIX).unwrap_or(&key);
        table.insert(key.to_owned(), parse_value(key, value));
    }
    parse_toml(&table.to_string()).map_err(|problem| match problem {
        TomlError::UnknownKey { key, nearest } => {
            let nearest = nearest.map(|nearest| format!("{OWN_PREFIX}{nearest}"));
            format!("unknown key {OWN_PREFIX}{key}{}", suggestion(nearest.as_deref()))
        }
        TomlError::Malformed(message) => format!("in the {OWN_PREFIX} keys: {message}"),
    })
}

/// Parses the value of a setting. In a `zoo.cfg`, strings have no quotes. So the value is a string if it is not valid
/// TOML, and also if the setting is a string, such as a cluster name that consists of digits.
fn parse_value(setting: &str, text: String) -> toml::Value {
    let is_accepted = |value: &toml::Value| {
        let table: toml::Table = [(setting.to_owned(), value.clone())].into_iter().collect();
        parse_toml(&table.to_string()).is_ok()
    };
    let parsed = format!("value = {text}").parse().ok().and_then(|mut table: toml::Table| table.remove("value"));
    let string = toml::Value::String(text);
    match parsed {
        Some(parsed) if is_accepted(&parsed) || !is_accepted(&string) => parsed,
        _ => string,
    }
}

#[cfg(test)]
mod tests;
