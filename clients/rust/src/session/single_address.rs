//! Gets a single keep-alive past a faulty server if the client has only one address, such as that of a balancer.
//!
//! The stall timeout of such a client is the whole time of a call, which can be all that the session has. A shorter
//! one would never let a slow ensemble reply. So the keep-alive goes on waiting, and a copy takes a second connection.
//! The address may also be that of one slow server, so the first connection stays unless another server has replied.

use std::future::pending;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::KeptAlive;
use super::queue_bypass::touch;
use crate::core::Core;
use crate::{Header, SessionCredential, Timeline};

/// The time between two checks. A session of 10 s gets three of them if its keep-alives are sent after a third.
const PATIENCE: Duration = Duration::from_secs(2);

/// The reply to any other keep-alive can show that the ensemble is no longer slow.
const LATENCY_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Runs while a keep-alive is unanswered. Returns only if a copy of it has a reply.
pub(super) async fn avoid_faulty_server(core: &Core, session: &SessionCredential, sent_at: Instant) -> KeptAlive {
    let connections = core.call_connections();
    if connections.address_count() > 1 {
        return pending().await;
    }
    let fresh = &core.channel_connections.fresh;
    let mut checked_at = sent_at;
    loop {
        sleep_until(checked_at + PATIENCE).await;
        // Copies would only add to the load of a slow ensemble or link.
        while !core.keep_alive_latency.is_late(sent_at) {
            sleep(LATENCY_CHECK_INTERVAL).await;
        }
        checked_at = Instant::now();
        let Some(connection) = connections.current().filter(|it| it.grpc_channel.is_some()) else { continue };
        // On a balanced connection, the health check may reach another server than the keep-alive.
        if !connection.is_balanced() && connection.check_health().await {
            continue;
        }
        let copied_at = Instant::now();
        let deadline = copied_at + PATIENCE;
        let Ok(second) = timeout_at(deadline, fresh.get(connections)).await else { continue };
        let Ok((_, reply)) = touch(core, &second, session, deadline).await else { continue };
        core.keep_alive_latency.record(copied_at);
        fresh.keep(second);
        let header = reply.header.unwrap_or_default();
        core.observed.record(Header::from(&header), Timeline::of(&header));
        if connection.is_silent_unlike(header.server_id, PATIENCE) {
            connections.retire(&connection);
        }
        return KeptAlive { timeout: Duration::from_millis(reply.timeout_ms.into()), zxid: header.zxid };
    }
}
