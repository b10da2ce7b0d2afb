//! The setting `log`: a level, or a list of modules with their levels.
//!
//! A line of the log names the module that wrote it. Filters may also name the modules of a server as parts of
//! `quorate_server`, such as `quorate_server::peers=debug`: released programs had these names, and users keep their
//! filters.

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// Other names of modules that log, each with the module that it stands for.
const ALIASES: &[(&str, &str)] = &[
    ("quorate_server::audit", "quorate_runtime::audit"),
    ("quorate_server::auth", "quorate_auth"),
    ("quorate_server::auth", "quorate_auth::tokens"),
    ("quorate_server::auth::tenant", "quorate_runtime::admission"),
    ("quorate_server::connections", "quorate_net::connections"),
    ("quorate_server::connections::relocation", "quorate_peers::relocation"),
    ("quorate_server::grpc", "quorate_grpc"),
    ("quorate_server::peers", "quorate_peers"),
    ("quorate_server::runtime::clock", "quorate_runtime::clock"),
    ("quorate_server::runtime::delivery_queue", "quorate_runtime::delivery_queue"),
    ("quorate_server::runtime::disk", "quorate_runtime::disk"),
    ("quorate_server::runtime::durable", "quorate_runtime::durable"),
    ("quorate_server::runtime::durable::snapshot_work", "quorate_storage"),
    ("quorate_server::server::serving", "quorate_grpc::api"),
    ("quorate_server::takeover", "quorate_takeover"),
    ("quorate_server::takeover::follower", "quorate_takeover::observer"),
    ("quorate_server::telemetry", "quorate_runtime::telemetry"),
    ("quorate_server::tls", "quorate_net::tls"),
    ("quorate_server::zookeeper", "quorate_zookeeper"),
];

pub(super) fn parse(setting: &str) -> Result<EnvFilter, ParseError> {
    // Of two directives for one module the later one counts, so the more specific ones come last.
    let mut directives: Vec<&str> = setting.split(',').map(str::trim).collect();
    directives.sort_by_key(|directive| split(directive).0.len());
    let translated = directives.into_iter().flat_map(translate);
    // The messages of the TLS library have the contents of handshakes. The servers report failures themselves.
    let all: Vec<String> = translated.chain([setting.to_owned(), "rustls=off".to_owned()]).collect();
    EnvFilter::try_new(all.join(","))
}

/// Returns the directive for each module that it selects by an alias. A directive selects every name that begins with
/// its own.
fn translate(directive: &str) -> impl Iterator<Item = String> {
    let (name, rest) = split(directive);
    ALIASES.iter().filter_map(move |(alias, module)| match name.strip_prefix(alias) {
        Some(inner) => Some(format!("{module}{inner}{rest}")),
        // Shorter names, such as `quorate`, already select the module.
        None => (alias.starts_with(name) && !module.starts_with(name)).then(|| format!("{module}{rest}")),
    })
}

/// Splits `NAME[SPAN]=LEVEL` after the name.
fn split(directive: &str) -> (&str, &str) {
    directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()))
}

#[cfg(test)]
mod tests {
    use tracing::Level;
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;

    /// Returns the modules, of a few, whose lines of the level `debug` pass the filter.
    fn debugged(setting: &str) -> String {
        let _guard = tracing::subscriber::set_default(tracing_subscriber::registry().with(parse(setting).unwrap()));
        let modules = [
            ("dial", tracing::enabled!(target: "quorate_peers::dial", Level::DEBUG)),
            ("link", tracing::enabled!(target: "quorate_peers::link", Level::DEBUG)),
            ("keys", tracing::enabled!(target: "quorate_auth::tokens::remote_keys", Level::DEBUG)),
            ("disk", tracing::enabled!(target: "quorate_runtime::disk", Level::DEBUG)),
            ("slow", tracing::enabled!(target: "quorate_runtime::telemetry::slow", Level::DEBUG)),
            ("data", tracing::enabled!(target: "quorate_server::server::data", Level::DEBUG)),
            ("http", tracing::enabled!(target: "quorate_gateway::serve", Level::DEBUG)),
        ];
        modules.iter().filter(|(_, is_enabled)| *is_enabled).map(|(name, _)| *name).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn modules_are_selected_by_their_names_and_by_their_aliases() {
        for (setting, expected) in [
            ("info", ""),
            ("info,quorate=debug", "dial link keys disk slow data http"),
            ("info,quorate_peers::dial=debug", "dial"),
            ("quorate_server=debug", "dial link keys disk slow data"),
            ("debug,quorate_server=info", "http"),
            ("quorate_server::runtime", "disk"),
            ("quorate_server::auth::remote_keys=debug", "keys"),
            ("quorate_server::peers=info,quorate_server=debug", "keys disk slow data"),
            ("quorate_server::peers::link=warn,quorate_server::peers=debug", "dial"),
            ("quorate_server=debug,quorate_peers=info", "keys disk slow data"),
        ] {
            assert_eq!(debugged(setting), expected, "{setting}");
        }
    }

    #[test]
    fn invalid_level_is_an_error() {
        assert!(parse("quorate_server=loud").is_err());
    }
}
