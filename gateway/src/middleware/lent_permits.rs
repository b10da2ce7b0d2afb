//! `LentPermits`: lets a route wait for long before it knows the status of its response.
//!
//! If contenders kept their request permits while they wait, they could keep the holder from releasing the lock.

use std::sync::Arc;

use http::request::Parts;
use parking_lot::Mutex;
use quorate_client::Reason;

use super::Permits;
use crate::gateway::Gateway;
use crate::problem::Problem;

/// The permits of a request, shared by the middleware and the route.
#[derive(Clone)]
pub(super) struct LentPermits(Arc<Mutex<Option<Permits>>>);

impl LentPermits {
    pub(super) fn new(permits: Permits, parts: &mut Parts) -> LentPermits {
        let lent = LentPermits(Arc::new(Mutex::new(Some(permits))));
        parts.extensions.insert(lent.clone());
        lent
    }

    pub(super) fn has_waited(&self) -> bool {
        self.0.lock().is_none()
    }
}

/// Awaits `wait` until the gateway shuts down. The request counts as an open stream meanwhile, and never as slow.
pub(crate) async fn wait_as_stream<F: Future>(gateway: &Gateway, parts: &Parts, wait: F) -> Result<F::Output, Problem> {
    let _permit = gateway.acquire_stream_permit()?;
    if let Some(LentPermits(permits)) = parts.extensions.get() {
        *permits.lock() = None;
    }
    gateway.config.shutdown.run_until_cancelled(wait).await.ok_or_else(|| {
        Problem::new(Reason::Unavailable, "this gateway is shutting down; send the request to another one")
            .with_maybe_applied(!parts.method.is_safe())
    })
}
