//! Observability: metrics, spans of traces, the log of slow requests, the log of status changes.

mod commit;
pub mod metrics;
pub(crate) mod operations;
pub mod process;
pub mod slow;
pub mod span;
pub mod stage_times;
pub(crate) mod status_reporter;
pub mod summary;

pub use self::commit::commit;
pub use self::commit::set_commit;
use quorate_net::text_format::TextFormat;

/// Returns the standard metrics of the process, without the end mark of the OpenMetrics text format.
#[must_use]
pub fn process_metrics(format: TextFormat) -> String {
    process::usage().map(|usage| usage.standard_metrics(format)).unwrap_or_default()
}
pub mod trouble_log;
