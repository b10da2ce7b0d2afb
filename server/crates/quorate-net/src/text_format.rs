//! `TextFormat`: the formats in which metrics are scraped.

use std::fmt;

use prometheus_client::encoding::{prometheus_text, text};
use prometheus_client::registry::Registry;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextFormat {
    OpenMetrics,
    /// The older format of Prometheus.
    Prometheus,
}

impl TextFormat {
    /// Appends all metrics of a registry.
    ///
    /// # Errors
    /// If a metric cannot be written in this format.
    pub fn encode(self, registry: &Registry, out: &mut String) -> fmt::Result {
        match self {
            TextFormat::OpenMetrics => text::encode(out, registry),
            TextFormat::Prometheus => prometheus_text::encode(out, registry),
        }
    }
}
