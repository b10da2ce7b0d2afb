//! Gets a single keep-alive past a faulty server if the client has only one address, such as that of a balancer.
//!
//! The stall timeout of such a client is the whole time of a call, which can be all that the session has. A shorter
//! one would never let a slow ensemble reply. So the keep-alive goes on waiting, and the client looks for a fault.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep};

use crate::connection::Connection;
use crate::dispatch::Dispatch;
use crate::dispatch::operation::WireOperation;
use crate::dispatch::request::Response;
use crate::{CallOptions, Client};

/// The time between two checks. A session of 10 s gets three of them if its keep-alives are sent after a third.
const PATIENCE: Duration = Duration::from_secs(2);

/// Runs while `keep_alive` is unanswered. Returns only if a copy of it has a reply.
pub(super) async fn avoid_faulty_server(client: &Client, keep_alive: WireOperation) -> Response {
    let connections = client.core.call_connections();
    if connections.address_count() > 1 {
        return pending().await;
    }
    let unary = Client { dispatch: Dispatch::Unary, ..client.clone() };
    let mut copies = FuturesUnordered::new();
    loop {
        let stalled = tokio::select! {
            Some(outcome) = copies.next() => match outcome {
                Ok(response) => return response,
                Err(_) => continue,
            },
            stalled = wait_for_stall(connections.current()) => stalled,
        };
        let Some(connection) = stalled else { continue };
        if connection.is_balanced() {
            // The proxy passes a new stream to the next server.
            copies.push(unary.execute(keep_alive.clone(), false, CallOptions::default()));
        } else if !connection.check_health().await {
            connections.abandon(&connection);
        }
    }
}

/// Returns `None` if there is no connection that could be replaced.
async fn wait_for_stall(connection: Option<Arc<Connection>>) -> Option<Arc<Connection>> {
    let Some(connection) = connection.filter(|connection| connection.grpc_channel.is_some()) else {
        sleep(PATIENCE).await;
        return None;
    };
    connection.unless_stalled(Instant::now(), PATIENCE, pending::<()>()).await;
    Some(connection)
}
