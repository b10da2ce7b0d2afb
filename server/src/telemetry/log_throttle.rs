//! `LogThrottle`: keeps clients from flooding the log.
//!
//! One client that loads a cache from a busy server can cause 26,000 warnings of slow requests in 7 s. So each
//! statement that clients can trigger writes at most [`LINES_MAX`] lines in an [`INTERVAL`], and one more line tells
//! how many were left out. The audit log and the levels `debug` and `trace` stay complete.

use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use quorate_net::log_rate_limiter::take_suppressed_about_clients;
use tracing::callsite::Identifier;
use tracing::field::Field;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

const LINES_MAX: u64 = 10;
const INTERVAL: Duration = Duration::from_secs(10);

/// The modules whose lines clients can cause, each with the least severe level of these lines.
const THROTTLED: [(&str, Level); 15] = [
    ("quorate_auth::tokens::claim_reports", Level::INFO),
    ("quorate_gateway", Level::INFO),
    ("quorate_grpc", Level::INFO),
    ("quorate_net::connections::admission", Level::INFO),
    ("quorate_net::flow", Level::INFO),
    ("quorate_net::internal_errors", Level::INFO),
    ("quorate_net::subscribers", Level::INFO),
    ("quorate_net::tls::acceptor", Level::INFO),
    ("quorate_net::tls::subject", Level::INFO),
    ("quorate_runtime::delivery_queue", Level::INFO),
    ("quorate_runtime::events", Level::INFO),
    ("quorate_runtime::telemetry::slow", Level::INFO),
    ("quorate_runtime::telemetry::status_reporter", Level::WARN),
    ("quorate_zookeeper", Level::INFO),
    // A gateway has a watch of the client library for each of its subscribers.
    ("quorate_client", Level::INFO),
];

/// Clones share their counts.
#[derive(Clone, Default)]
pub(super) struct LogThrottle(Arc<Mutex<HashMap<Identifier, Statement>>>);

/// A statement that has logged in the present interval.
struct Statement {
    level: Level,
    first_message: String,
    count: u64,
}

impl LogThrottle {
    /// Ends one interval after the other. Never returns.
    pub(super) async fn run(self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            self.end_interval();
        }
    }

    /// Logs how many lines were left out, and lets each statement log again.
    pub(super) fn end_interval(&self) {
        let statements = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        for Statement { level, first_message, count } in statements.into_values() {
            report(level, &first_message, count.saturating_sub(LINES_MAX));
        }
        report(Level::INFO, "repetitions of lines about clients", take_suppressed_about_clients());
    }
}

fn report(level: Level, line: &str, count: u64) {
    match count {
        0 => {}
        _ if level == Level::INFO => tracing::info!(line, count, "similar lines left out"),
        _ => tracing::warn!(line, count, "similar lines left out"),
    }
}

fn is_throttled(metadata: &Metadata<'_>) -> bool {
    // A level is greater if it is less severe.
    THROTTLED.iter().any(|(module, level)| metadata.level() <= level && metadata.target().starts_with(module))
}

fn message_of(event: &Event<'_>) -> String {
    let mut message = String::new();
    event.record(&mut |field: &Field, value: &dyn Debug| {
        if field.name() == "message" {
            message = format!("{value:?}");
        }
    });
    message
}

impl<S: Subscriber> Layer<S> for LogThrottle {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let metadata = event.metadata();
        if !is_throttled(metadata) {
            return true;
        }
        let mut statements = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let first = || Statement { level: *metadata.level(), first_message: message_of(event), count: 0 };
        let statement = statements.entry(metadata.callsite()).or_insert_with(first);
        statement.count += 1;
        statement.count <= LINES_MAX
    }
}
