//! The names by which the log shows where a line comes from, and by which the setting `log` selects lines.
//!
//! Users filter and parse these names, so they do not follow the division of the server into crates: all its parts are
//! below `quorate_server`, such as `quorate_server::peers::dial`.

use std::io::{self, Write};

use tracing::Metadata;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;
use tracing_subscriber::fmt::MakeWriter;

/// Names in the log, each with the module that it stands for. Other modules keep their own names.
const NAMES: &[(&str, &str)] = &[
    ("quorate_server::audit", "quorate_runtime::audit"),
    ("quorate_server::auth", "quorate_auth"),
    ("quorate_server::auth", "quorate_auth::tokens"),
    ("quorate_server::auth::tenant", "quorate_runtime::admission"),
    ("quorate_server::connections", "quorate_net::connections"),
    ("quorate_server::connections::relocation", "quorate_peers::relocation"),
    ("quorate_server::events", "quorate_runtime::events"),
    ("quorate_server::grpc", "quorate_grpc"),
    ("quorate_server::internal_errors", "quorate_net::internal_errors"),
    ("quorate_server::peers", "quorate_peers"),
    ("quorate_server::runtime::clock", "quorate_runtime::clock"),
    ("quorate_server::runtime::delivery_queue", "quorate_runtime::delivery_queue"),
    ("quorate_server::runtime::disk", "quorate_runtime::disk"),
    ("quorate_server::runtime::durable", "quorate_runtime::durable"),
    ("quorate_server::runtime::durable::file_check", "quorate_runtime::durable::disk_scrubber"),
    ("quorate_server::runtime::durable::snapshot_work", "quorate_storage::snapshot::dir"),
    ("quorate_server::server::serving", "quorate_grpc::api"),
    ("quorate_server::takeover", "quorate_takeover"),
    ("quorate_server::takeover::follower", "quorate_takeover::observer"),
    ("quorate_server::telemetry", "quorate_runtime::telemetry"),
    ("quorate_server::threads", "quorate_net::threads"),
    ("quorate_server::tls", "quorate_net::tls"),
    ("quorate_server::zookeeper", "quorate_zookeeper"),
];

/// Parses the setting `log`: a level, or a list of names with their levels.
pub(super) fn parse_filter(setting: &str) -> Result<EnvFilter, ParseError> {
    // Of two directives for one module the later one counts, so the more specific ones come last.
    let mut directives: Vec<&str> = setting.split(',').map(str::trim).collect();
    directives.sort_by_key(|directive| split(directive).0.len());
    let translated = directives.into_iter().flat_map(translate);
    // The messages of the TLS library have the contents of handshakes. The servers report failures themselves.
    let all: Vec<String> = translated.chain([setting.to_owned(), "rustls=off".to_owned()]).collect();
    EnvFilter::try_new(all.join(","))
}

/// Returns the directive for each module that it selects by a name in [`NAMES`]. A directive selects every name that
/// begins with its own.
fn translate(directive: &str) -> impl Iterator<Item = String> {
    let (name, rest) = split(directive);
    NAMES.iter().filter_map(move |(shown, module)| match name.strip_prefix(shown) {
        Some(inner) => Some(format!("{module}{inner}{rest}")),
        // Shorter names, such as `quorate`, already select the module.
        None => (shown.starts_with(name) && !module.starts_with(name)).then(|| format!("{module}{rest}")),
    })
}

/// Splits `NAME[SPAN]=LEVEL` after the name.
fn split(directive: &str) -> (&str, &str) {
    directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()))
}

/// Standard error, for lines that have the name of their module.
pub(super) struct Stderr;

/// Writes one line, in which it replaces the name of the module.
pub(super) struct Line(Option<String>);

impl MakeWriter<'_> for Stderr {
    type Writer = Line;

    fn make_writer(&self) -> Line {
        Line(None)
    }

    fn make_writer_for(&self, metadata: &Metadata<'_>) -> Line {
        Line(Some(metadata.target().to_owned()))
    }
}

impl Write for Line {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let renamed = self.0.take().and_then(|module| rename(str::from_utf8(line).ok()?, &module));
        io::stderr().write_all(renamed.as_ref().map_or(line, String::as_bytes))?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

/// Returns the line with the name that stands for its module; `None` if the module keeps its own.
fn rename(line: &str, module: &str) -> Option<String> {
    let (shown, own) = NAMES.iter().filter(|(_, own)| module.starts_with(own)).max_by_key(|(_, own)| own.len())?;
    // The texts of users follow the name in a line of text, and precede it in JSON.
    let start = if line.starts_with('{') { line.rfind(module) } else { line.find(module) }?;
    Some([&line[..start], shown, &line[start + own.len()..]].concat())
}

#[cfg(test)]
mod tests {
    use tracing::Level;
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;

    /// Returns the modules, of a few, whose lines of the level `debug` pass the filter.
    fn debugged(setting: &str) -> String {
        let _guard =
            tracing::subscriber::set_default(tracing_subscriber::registry().with(parse_filter(setting).unwrap()));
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
    fn modules_are_selected_by_their_names_and_by_those_in_the_log() {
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
    fn lines_show_the_name_of_their_module_and_keep_the_texts_of_users() {
        let module = "quorate_auth::tokens::key_url";
        let text = |name| format!("INFO {name}: refused path=/{module}");
        let json = |name| format!(r#"{{"fields":{{"path":"/{module}"}},"target":"{name}"}}"#);
        assert_eq!(rename(&text(module), module), Some(text("quorate_server::auth::key_url")));
        assert_eq!(rename(&json(module), module), Some(json("quorate_server::auth::key_url")));
        assert_eq!(rename(&text("quorate::audit"), "quorate::audit"), None);
    }

    #[test]
    fn invalid_level_is_an_error() {
        assert!(parse_filter("quorate_server=loud").is_err());
    }
}
