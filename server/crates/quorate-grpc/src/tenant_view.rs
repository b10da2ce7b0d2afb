//! The view of a tenant, whose root is `/` to its callers: translates the paths in the output of the replica.
//! [`Call::build_request`](super::options::Call::build_request) translates those in requests.

use quorate_replica::{Delivery, WatchItem};
use quorate_types::{Reply, Response, TenantName};

/// Translates the paths in a delivery, except in the events of watches. Clients share these events, so
/// [`watch_item`](super::convert::watch_item) translates them when it converts them.
pub(super) fn translate(tenant: &TenantName, delivery: &mut Delivery) {
    match delivery {
        Delivery::Reply { response, .. } => translate_response(tenant, response),
        Delivery::Tree { nodes, .. } => {
            for node in nodes {
                node.path = tenant.leave(&node.path).to_owned();
            }
        }
        Delivery::Watch { item: WatchItem::Canceled { error, .. }, .. } => {
            *error = error.take().map(|failed| tenant.leave_error(failed));
        }
        Delivery::Close(error) => *error = tenant.leave_error(error.clone()),
        Delivery::Watch { .. } | Delivery::Notify { .. } | Delivery::Session { .. } => {}
    }
}

pub(super) fn translate_response(tenant: &TenantName, response: &mut Response) {
    let placeholder = Ok(Reply::Synced);
    *response = tenant.leave_response(std::mem::replace(response, placeholder));
}
