//! `Telemetry`: logging of servers and gateways; with the feature `otel` also traces.

mod log_throttle;
#[cfg(feature = "otel")]
mod otlp;

use std::io::IsTerminal;

use anyhow::Context as _;
use quorate_server::config::LogFormat;
use tracing::Subscriber;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::ParseError;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt as _;

use self::log_throttle::LogThrottle;

/// Must be stopped before the process ends, so that the last spans and counts of lines are sent.
pub(crate) struct Telemetry {
    throttle: LogThrottle,
    #[cfg(feature = "otel")]
    spans: Option<otlp::SpanSender>,
}

impl Telemetry {
    /// Starts logging, and sending spans to `collector`. Must be called within the Tokio runtime.
    ///
    /// # Errors
    /// If `level` or `collector` is invalid.
    #[cfg_attr(not(feature = "otel"), expect(unused_variables, reason = "only the feature `otel` uses `collector`"))]
    pub(crate) fn start(level: &str, format: LogFormat, collector: Option<&str>) -> anyhow::Result<Telemetry> {
        let filter = parse_filter(level).with_context(|| {
            format!("log cannot be {level:?} (use a level such as info, or a list such as info,quorate=debug)")
        })?;
        let throttle = LogThrottle::default();
        tokio::spawn(throttle.clone().run());
        let registry = tracing_subscriber::registry().with(throttle.clone());
        #[cfg(feature = "otel")]
        if let Some(collector) = otlp::choose_collector(collector) {
            let spans = otlp::SpanSender::new(&collector)?;
            registry.with(log_layer(format).with_filter(filter)).with(spans.layer()).init();
            return Ok(Telemetry { throttle, spans: Some(spans) });
        }
        registry.with(filter).with(log_layer(format)).init();
        Ok(Telemetry {
            throttle,
            #[cfg(feature = "otel")]
            spans: None,
        })
    }

    /// Logs how many lines were left out, and sends the remaining spans.
    pub(crate) async fn stop(self) {
        self.throttle.end_interval();
        #[cfg(feature = "otel")]
        if let Some(spans) = self.spans {
            spans.stop().await;
        }
    }
}

/// Parses the setting `log`: a level, or a list of modules with their levels.
fn parse_filter(setting: &str) -> Result<EnvFilter, ParseError> {
    let setting = setting.replace("quorate_server::peers", "quorate_peers");
    // The messages of the TLS library have the contents of handshakes. The servers report failures themselves.
    EnvFilter::try_new(format!("{setting},rustls=off"))
}

/// Returns the layer that writes events to standard error.
fn log_layer<S: Subscriber + for<'a> LookupSpan<'a>>(format: LogFormat) -> Box<dyn Layer<S> + Send + Sync> {
    let colors = std::io::stderr().is_terminal();
    let log = tracing_subscriber::fmt::layer().with_ansi(colors).with_writer(std::io::stderr);
    match format {
        LogFormat::Text => log.boxed(),
        LogFormat::Json => log.json().boxed(),
    }
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    #[test]
    fn modules_are_selected_by_the_beginnings_of_their_names() {
        for (setting, expected) in [
            ("info", [false, false]),
            ("info,quorate=debug", [true, true]),
            ("info,quorate_peers=debug", [true, false]),
            ("info,quorate_server::peers=debug", [true, false]),
        ] {
            let filtered = tracing_subscriber::registry().with(parse_filter(setting).unwrap());
            let _guard = tracing::subscriber::set_default(filtered);
            let dial = tracing::enabled!(target: "quorate_peers::dial", Level::DEBUG);
            let disk = tracing::enabled!(target: "quorate_runtime::disk", Level::DEBUG);
            assert_eq!([dial, disk], expected, "{setting}");
        }
        assert!(parse_filter("quorate=loud").is_err());
    }
}
