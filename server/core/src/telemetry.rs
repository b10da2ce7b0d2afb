//! Observability: metrics, spans of traces, the log of slow requests, the log of status changes.

#[cfg(test)]
pub(crate) mod captured_log;
mod commit;
pub(crate) mod log_rate_limiter;
pub(crate) mod metrics;
pub(crate) mod operations;
pub(crate) mod process;
pub(crate) mod slow;
pub(crate) mod span;
pub(crate) mod stage_times;
pub(crate) mod status_reporter;
pub(crate) mod summary;

pub(crate) use self::commit::commit;
pub use self::commit::set_commit;
use self::process::TextFormat;

/// Returns the standard metrics of the process, without the end mark of the OpenMetrics text format.
#[must_use]
pub fn process_metrics() -> String {
    process::usage().map(|usage| usage.standard_metrics(TextFormat::OpenMetrics)).unwrap_or_default()
}
