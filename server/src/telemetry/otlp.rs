//! `SpanSender`: exports spans to an OpenTelemetry collector, with OTLP over gRPC.
//!
//! Each span of a sampled trace is one `tracing` event with the target `quorate::span`, emitted when the span ends. The
//! gateway has a span for an HTTP request, the client for a call, the server for an operation. The fields of the event:
//!
//! | field | what it is |
//! | --- | --- |
//! | `span` | name of the span |
//! | `kind` | `server` or `client` |
//! | `parent` | parent span, in the format of `traceparent` |
//! | `span_id` | id of the span, if other spans have it as their parent |
//! | `began_ns` | start, in ns since 1970; the end is the time of the event |
//! | `failed` | error message |
//! | `.._at_ns` | time of a span event, in ns since 1970 |
//! | any other | attribute |

use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use opentelemetry::trace::{
    Event as SpanEvent, SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState,
};
use opentelemetry::{InstrumentationScope, Key, KeyValue, StringValue, Value};
use opentelemetry_otlp::tonic_types::transport::{Certificate, ClientTlsConfig, Identity};
use opentelemetry_otlp::{SpanExporter, WithExportConfig, WithTonicConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{BatchSpanProcessor, SpanData, SpanEvents, SpanLinks, SpanProcessor};
use quorate_client::TraceContext;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::LookupSpan;

const TARGET: &str = "quorate::span";

/// Maximum time to send the last spans at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Sends spans in batches, from a thread of its own. Clones share the thread.
#[derive(Clone, Debug)]
pub(super) struct SpanSender {
    processor: Arc<BatchSpanProcessor>,
}

impl SpanSender {
    /// Creates a sender for the collector at `endpoint`, which need not run yet. Environment variables `OTEL_..` apply.
    /// Must be called within the Tokio runtime, which makes the connection.
    ///
    /// # Errors
    /// If `endpoint` is not a valid URL.
    pub(super) fn new(endpoint: &str) -> anyhow::Result<SpanSender> {
        let mut exporter = SpanExporter::builder().with_tonic().with_endpoint(endpoint);
        if endpoint.starts_with("https:") {
            exporter = exporter.with_tls_config(tls_config()?);
        }
        let exporter = exporter.build().with_context(|| format!("cannot send spans to {endpoint}"))?;
        let mut processor = BatchSpanProcessor::builder(exporter).build();
        processor.set_resource(&resource());
        Ok(SpanSender { processor: Arc::new(processor) })
    }

    /// Returns the `tracing` layer that turns events into spans.
    pub(super) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>(&self) -> impl Layer<S> + use<S> {
        let scope = InstrumentationScope::builder("quorate").with_version(env!("CARGO_PKG_VERSION")).build();
        let layer = SpanLayer { processor: Arc::clone(&self.processor), scope };
        layer.with_filter(Targets::new().with_target(TARGET, Level::TRACE))
    }

    /// Sends the remaining spans.
    pub(super) async fn stop(self) {
        // The shutdown blocks its thread until the spans are sent. The connection needs the runtime's only thread.
        let stopped = tokio::task::spawn_blocking(move || self.processor.shutdown_with_timeout(SHUTDOWN_TIMEOUT));
        if let Ok(Err(error)) = stopped.await {
            tracing::warn!(%error, "cannot send the last spans");
        }
    }
}

/// Chooses between the `configured` collector and the variable for traces alone. That one replaces the general variable,
/// and is the default of the setting.
pub(super) fn choose_collector(configured: Option<&str>) -> Option<String> {
    if variable("OTEL_SDK_DISABLED").is_some_and(|disabled| disabled.eq_ignore_ascii_case("true")) {
        return None;
    }
    let configured = configured.filter(|collector| !collector.is_empty()).map(str::to_owned);
    let is_replaced = configured.is_none() || configured == variable("OTEL_EXPORTER_OTLP_ENDPOINT");
    if is_replaced { variable("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT").or(configured) } else { configured }
}

/// The CA certificate of the collector, by default those of the system, and the certificate of this client.
fn tls_config() -> anyhow::Result<ClientTlsConfig> {
    let read = |name: &str| {
        let file = ["TRACES_", ""].iter().find_map(|signal| variable(&format!("OTEL_EXPORTER_OTLP_{signal}{name}")));
        file.map(|file| quorate_text::read(&file).with_context(|| format!("cannot read {file}"))).transpose()
    };
    let config = match read("CERTIFICATE")? {
        Some(ca) => ClientTlsConfig::new().ca_certificate(Certificate::from_pem(ca)),
        None => ClientTlsConfig::new().with_native_roots(),
    };
    Ok(match read("CLIENT_CERTIFICATE")?.zip(read("CLIENT_KEY")?) {
        Some((certificate, key)) => config.identity(Identity::from_pem(certificate, key)),
        None => config,
    })
}

/// In OpenTelemetry, an empty variable is not set.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// The OpenTelemetry resource: the service name, which the environment can override, and the version.
fn resource() -> Resource {
    let builder = || Resource::builder().with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")));
    let resource = builder().build();
    let name = resource.get(&Key::from_static_str("service.name")).map(|name| name.to_string());
    match name {
        Some(name) if !name.starts_with("unknown_service") => resource,
        _ => builder().with_service_name("quorate").build(),
    }
}

struct SpanLayer {
    processor: Arc<BatchSpanProcessor>,
    scope: InstrumentationScope,
}

impl<S: Subscriber> Layer<S> for SpanLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut fields = SpanFields::default();
        event.record(&mut fields);
        if let Some(span) = fields.into_span(SystemTime::now(), &self.scope) {
            self.processor.on_end(span);
        }
    }
}

/// The fields of an event, see the table at the top of this file.
#[derive(Default)]
struct SpanFields {
    name: String,
    is_client: bool,
    parent: Option<TraceContext>,
    span_id: Option<u64>,
    began: Option<SystemTime>,
    failed: Option<String>,
    events: Vec<(&'static str, SystemTime)>,
    attributes: Vec<KeyValue>,
}

impl SpanFields {
    fn into_span(self, end_time: SystemTime, scope: &InstrumentationScope) -> Option<SpanData> {
        let TraceContext { trace_id, span_id: parent, flags } = self.parent?;
        let span_id = self.span_id.or_else(|| getrandom::u64().ok())?;
        let context = |span_id: u64| {
            let trace = TraceId::from(trace_id);
            let span = SpanId::from(span_id);
            SpanContext::new(trace, span, TraceFlags::new(flags), false, TraceState::NONE)
        };
        let mut events = SpanEvents::default();
        let event = |(name, at)| SpanEvent::new(name, at, Vec::new(), 0);
        events.events = self.events.into_iter().map(event).collect();
        Some(SpanData {
            span_context: context(span_id),
            parent_span_id: SpanId::from(parent),
            parent_span_is_remote: true,
            span_kind: if self.is_client { SpanKind::Client } else { SpanKind::Server },
            name: Cow::Owned(self.name),
            start_time: self.began?,
            end_time,
            attributes: self.attributes,
            dropped_attributes_count: 0,
            events,
            links: SpanLinks::default(),
            status: self.failed.map_or(Status::Unset, Status::error),
            instrumentation_scope: scope.clone(),
        })
    }

    fn add_attribute(&mut self, field: &Field, value: impl Into<Value>) {
        self.attributes.push(KeyValue::new(field.name(), value.into()));
    }
}

impl Visit for SpanFields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        match (field.name(), field.name().strip_suffix("_at_ns")) {
            ("span_id", _) => self.span_id = Some(value),
            ("began_ns", _) => self.began = Some(UNIX_EPOCH + Duration::from_nanos(value)),
            (_, Some(name)) => self.events.push((name, UNIX_EPOCH + Duration::from_nanos(value))),
            _ => self.add_attribute(field, i64::try_from(value).unwrap_or(i64::MAX)),
        }
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.add_attribute(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add_attribute(field, value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "span" => value.clone_into(&mut self.name),
            "kind" => self.is_client = value == "client",
            "parent" => self.parent = value.parse().ok(),
            "failed" => self.failed = Some(value.to_owned()),
            _ => self.add_attribute(field, StringValue::from(value.to_owned())),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.record_str(field, &format!("{value:?}"));
    }
}
