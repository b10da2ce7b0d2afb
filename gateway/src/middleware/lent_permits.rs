//! `LentPermits`: lets a route wait for long before it knows the status of its response.
//!
//! If contenders kept their request permits while they wait, they could keep the holder from releasing the lock.

use std::sync::Arc;

use futures_util::FutureExt as _;
use http::request::Parts;
use quorate_client::Reason;
use quorate_sync::Mutex;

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

/// From now on, the request counts neither as one in progress nor as slow. The route has to count it elsewhere.
pub(crate) fn give_back(parts: &Parts) {
    if let Some(LentPermits(permits)) = parts.extensions.get() {
        *permits.lock() = None;
    }
}

/// Awaits `wait` until the gateway shuts down, after [`give_back`]. The request is dropped first, because it keeps a
/// buffer of its connection.
pub(crate) fn wait_as_stream<F: Future>(
    gateway: &Gateway,
    parts: Parts,
    wait: F,
) -> impl Future<Output = Result<F::Output, Problem>> {
    give_back(&parts);
    let is_write = !parts.method.is_safe();
    gateway.config.shutdown.run_until_cancelled(wait).map(move |output| {
        let detail = "this gateway is shutting down; send the request to another one";
        output.ok_or_else(|| Problem::new(Reason::Unavailable, detail).with_maybe_applied(is_write))
    })
}
