//! The metrics for `/metrics`, of the gateway and of the process that it belongs to.

use std::fmt;
use std::future::{Future, ready};
use std::pin::Pin;
use std::sync::Arc;

use prometheus_client::registry::Registry;
use quorate_net::text_format::TextFormat;

type ExpositionFuture = Pin<Box<dyn Future<Output = Result<String, fmt::Error>> + Send>>;

/// Source of `/metrics`: text that is written for each request, in the format that it asks for.
#[derive(Clone)]
pub struct Exposition(Arc<dyn Fn(TextFormat) -> ExpositionFuture + Send + Sync>);

impl Exposition {
    /// Uses the text that `render` returns.
    pub fn new<F, R>(render: F) -> Exposition
    where
        F: Fn(TextFormat) -> R + Send + Sync + 'static,
        R: Future<Output = Result<String, fmt::Error>> + Send + 'static,
    {
        Exposition(Arc::new(move |format| Box::pin(render(format))))
    }

    /// Exposes the metrics in `registry`.
    #[must_use]
    pub fn of(registry: Registry) -> Exposition {
        Exposition::new(move |format| {
            let mut output = String::new();
            ready(format.encode(&registry, &mut output).map(|()| output))
        })
    }

    pub(crate) async fn render(&self, format: TextFormat) -> Result<String, fmt::Error> {
        (self.0)(format).await
    }
}

impl fmt::Debug for Exposition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Exposition")
    }
}
