//! `IdleCheck`: notices that an idle connection was dropped.
//!
//! A NAT can forget an idle connection, or that of a frozen process, without telling either end. With one address, the
//! stall timeout would then take the whole time of a call. A shorter stall timeout would give a slow ensemble a storm
//! of reconnections. So only the first call after a pause is suspicious, if nothing arrives soon after it. A health
//! check makes sure that a slow server sends something, too. A paused server sends nothing, so the client breaks the
//! connection only if the same address responds on another one. Behind a balancer, that may be another server, so the
//! client never breaks a connection with something that it could not repeat.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::AbortHandle;
use quorate_proto::rpc::transport::HealthCheck;
use quorate_sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::{Connection, Dialer, HEALTH_TIMEOUT, is_response, standard_services};
use crate::session::clock;

/// Time without a call or a slow transfer after which a connection is idle.
const IDLE_AFTER: Duration = Duration::from_secs(10);

/// Time after which the client sends the health check. Most calls have their reply by then.
const CHECK_DELAY: Duration = Duration::from_secs(1);

/// Time after which the client tries another connection.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// A server that continues after a pause may serve the other connection first, by up to this time.
const CATCH_UP: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(super) struct IdleCheck {
    /// Breaks the connection when it is aborted.
    breaker: AbortHandle,
    dialer: Arc<Dialer>,
    /// By the [clock of sessions](clock). Their keep-alives do not count.
    last_call_at: Mutex<Instant>,
    /// Each [`Unrepeatable`] has a reference.
    unrepeatable: Arc<()>,
}

/// Stands for a download or a write that the end of its connection would fail for good. While it exists, no check
/// breaks the connection.
#[derive(Debug)]
pub(crate) struct Unrepeatable {
    _reference: Option<Arc<()>>,
}

impl IdleCheck {
    pub(super) fn new(breaker: AbortHandle, dialer: Arc<Dialer>) -> IdleCheck {
        IdleCheck { breaker, dialer, last_call_at: Mutex::new(clock::now()), unrepeatable: Arc::default() }
    }
}

impl Connection {
    pub(crate) fn begin_unrepeatable(&self) -> Unrepeatable {
        Unrepeatable { _reference: self.idle_check.as_ref().map(|check| Arc::clone(&check.unrepeatable)) }
    }

    /// Records that a call is sent now. Starts a check if the connection was idle, unless `stall_timeout` ends first.
    pub(crate) fn record_call(self: &Arc<Self>, stall_timeout: Duration) {
        let Some(IdleCheck { breaker, dialer, last_call_at, unrepeatable }) = &self.idle_check else { return };
        let now = clock::now();
        let last_call_at = std::mem::replace(&mut *last_call_at.lock(), now);
        let is_idle = now - last_call_at >= IDLE_AFTER && !self.transfers.has_moved_within(IDLE_AFTER);
        if !is_idle || stall_timeout <= CHECK_TIMEOUT {
            return;
        }
        let connection = Arc::downgrade(self);
        let breaker = breaker.clone();
        let dialer = Arc::clone(dialer);
        let unrepeatable = Arc::downgrade(unrepeatable);
        let address_index = self.address_index;
        let transfers = self.transfers.clone();
        let reads = transfers.reads();
        let sent_at = Instant::now();
        // The health check would be queued behind a large request. Pings find out about such a connection.
        let is_silent = move || transfers.reads() == reads && !transfers.has_upload_since(sent_at);
        tokio::spawn(async move {
            sleep_until(sent_at + CHECK_DELAY).await;
            if is_silent()
                && let Some(responding) = connection.upgrade().map(|connection| connection.send_marker())
                && timeout_at(sent_at + CHECK_TIMEOUT, responding).await.is_err()
                && is_silent()
                && responds_on_new_connection(&dialer, address_index).await
            {
                sleep(CATCH_UP).await;
                if is_silent() && unrepeatable.strong_count() == 1 {
                    breaker.abort();
                }
            }
        });
    }
}

/// A handshake is not enough, because a proxy does that itself.
async fn responds_on_new_connection(dialer: &Dialer, address_index: usize) -> bool {
    let Ok(dialed) = dialer.dial(address_index).await else { return false };
    let checked = timeout(HEALTH_TIMEOUT, standard_services::check_health(dialed.channel, HealthCheck::Writes)).await;
    dialed.breaker.abort();
    checked.is_ok_and(|outcome| is_response(&outcome))
}
