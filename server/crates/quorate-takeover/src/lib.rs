//! Takes over a running ZooKeeper ensemble. The leader follows ZooKeeper as an observer, and every server relays
//! ZooKeeper's clients to it. The replica decides the [phase](quorate_types::takeover::Phase).
//!
//! ```text
//! ZooKeeper's leader ─▶ leader_link ─▶ protocol ─▶ observer ─▶ replica        on the leader, in a thread of its own
//!                       TLS, SASL                  load, translation, state
//!
//! ZooKeeper's client ─▶ gate ─▶ relay ─▶ ZooKeeper's client port             on every server
//!                         └───▶ the ZooKeeper API, once this ensemble decides
//! ```
//! Both parts read the [view](quorate_runtime::takeover_view::TakeoverView) that the driver publishes, and send
//! their steps and reports as requests.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod config;
mod gate;
mod leader_link;
mod load;
mod metrics;
mod observer;
mod problem;
mod protocol;
mod relay;
mod relay_check;
mod rule_check;
pub mod state;
mod translation;

use std::sync::Arc;
use std::time::Duration;

use quorate_runtime::handles::Handles;
use quorate_runtime::inbox::Inbox;
use quorate_types::{Caller, Op, Request, Response};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use self::config::TakeoverConfig;
pub use self::gate::{Admission, Gate, Port};
use self::metrics::TakeoverMetrics;
use self::observer::Observer;
pub use self::relay::Relay;
pub use self::rule_check::RuleCheck;

/// Maximum time for a request to the replica: longer than an election.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Starts this server's part in a takeover, until `stop`. Each relay takes one of the `permits` for connections.
///
/// # Errors
/// If a thread cannot be started.
pub fn start(
    config: &TakeoverConfig,
    Handles { inbox, published, clock, metrics, .. }: &Handles,
    permits: Arc<Semaphore>,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) -> std::io::Result<Gate> {
    let metrics = TakeoverMetrics::register(metrics);
    if !config.follow.is_empty() {
        let inbox = inbox.clone();
        let views = published.takeover();
        let metrics = metrics.clone();
        Observer::start(config.clone(), inbox, views, *clock, metrics, tasks.token(), stop.clone())?;
    }
    let (gate, keeper) = Gate::new(config, inbox.clone(), Arc::clone(published), permits, metrics);
    tasks.spawn(stop.clone().run_until_cancelled_owned(keeper.run()));
    Ok(gate)
}

/// Makes a request in the name of this server.
async fn call(inbox: &Inbox, op: impl Into<Op>) -> Response {
    let deadline_ms = inbox.deadline_ms(REQUEST_TIMEOUT);
    inbox.call(Request { deadline_ms, ..Request::new(op, Arc::new(Caller::server())) }).await.response
}
