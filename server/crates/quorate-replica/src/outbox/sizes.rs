//! Estimates of the memory that deliveries take, by which queues and slices are limited.

use bytes::Bytes;
use quorate_types::{Author, Child, Event, ListedChange, Reply, Response, SHARED_VALUE_BYTES, TreeNode, WatchId};

use crate::{Delivery, WatchItem};

/// Estimated memory of a queued delivery besides its content.
pub(crate) const DELIVERY_BYTES: usize = 200;

/// Estimated memory of an event, child or znode besides its path and data.
const ELEMENT_BYTES: usize = 160;

/// Estimated memory of an ACL entry besides its scheme and id.
const ACL_ENTRY_BYTES: usize = 64;

/// Estimated memory of a path in a list besides its text.
const LISTED_PATH_BYTES: usize = 32;

/// Estimated memory of a delivery. Content that is shared with other outboxes counts in full.
#[must_use]
pub fn delivery_bytes(delivery: &Delivery) -> usize {
    match delivery {
        Delivery::Watch { watches, item } => item_bytes(watches.len(), item),
        Delivery::Reply { response, .. } => DELIVERY_BYTES + response_bytes(response),
        Delivery::Notify { path, .. } => DELIVERY_BYTES + path.len(),
        Delivery::Tree { nodes, .. } => DELIVERY_BYTES + nodes.iter().map(node_bytes).sum::<usize>(),
        Delivery::Session { .. } | Delivery::Close(_) => DELIVERY_BYTES,
    }
}

/// As [`delivery_bytes`], without the values that the delivery shares with the tree.
#[must_use]
pub fn own_delivery_bytes(delivery: &Delivery) -> usize {
    let shared_bytes = match delivery {
        Delivery::Watch { item: WatchItem::Events(events), .. } => shared_in_events(events.iter()),
        Delivery::Reply { response, .. } => shared_in_response(response),
        Delivery::Tree { nodes, .. } => shared_in(nodes.iter().flat_map(|node| &node.data)),
        Delivery::Watch { .. } | Delivery::Notify { .. } | Delivery::Session { .. } | Delivery::Close(_) => 0,
    };
    delivery_bytes(delivery) - shared_bytes
}

/// As [`response_bytes`], without the values that the response shares with the tree.
#[must_use]
pub fn own_response_bytes(response: &Response) -> usize {
    response_bytes(response) - shared_in_response(response)
}

fn shared_in_response(response: &Response) -> usize {
    match response {
        Ok(Reply::Data { data, .. }) => shared_in(data.iter()),
        Ok(Reply::Children { children, .. }) => shared_in(children.iter().flat_map(|child| &child.data).flatten()),
        Ok(Reply::MultiRead(responses)) => responses.iter().map(shared_in_response).sum(),
        Ok(Reply::History(page)) => shared_in_events(page.changes.iter().map(|change| &change.event)),
        _ => 0,
    }
}

fn shared_in_events<'a>(events: impl Iterator<Item = &'a Event>) -> usize {
    shared_in(events.flat_map(|event| event.data.iter().chain(&event.previous_data)))
}

fn shared_in<'a>(values: impl Iterator<Item = &'a Bytes>) -> usize {
    values.map(Bytes::len).filter(|bytes| *bytes >= SHARED_VALUE_BYTES).sum()
}

pub(super) fn item_bytes(watches: usize, item: &WatchItem) -> usize {
    let events = match item {
        WatchItem::Events(events) => events.iter().map(event_bytes).sum(),
        WatchItem::Created(..) | WatchItem::Synced(_) | WatchItem::Progress(_) | WatchItem::Canceled { .. } => 0,
    };
    DELIVERY_BYTES + watches * size_of::<WatchId>() + events
}

/// Estimated memory of an event within a delivery.
pub(crate) fn event_bytes(event: &Event) -> usize {
    let data = |data: &Option<Bytes>| data.as_ref().map_or(0, |data| data.len());
    ELEMENT_BYTES + event.path.len() + data(&event.data) + data(&event.previous_data)
}

/// Estimated memory of a change within a page of the history.
pub(crate) fn listed_change_bytes(change: &ListedChange) -> usize {
    event_bytes(&change.event) + change.author.as_ref().and_then(Author::identity).map_or(0, str::len)
}

/// Estimated memory of a znode within a delivery.
pub(crate) fn node_bytes(node: &TreeNode) -> usize {
    ELEMENT_BYTES + node.path.len() + node.data.as_ref().map_or(0, |data| data.len())
}

/// Estimated memory of the content of a response.
#[must_use]
pub fn response_bytes(response: &Response) -> usize {
    match response {
        Err(error) => error.detail().len() + error.path().map_or(0, str::len),
        Ok(Reply::Data { data, .. }) => data.as_ref().map_or(0, |data| data.len()),
        Ok(Reply::Created { path, .. }) => path.len(),
        Ok(Reply::Children { children, .. }) => {
            let data = |child: &Child| child.data.iter().flatten().map(|data| data.len()).sum::<usize>();
            children.iter().map(|child| ELEMENT_BYTES + child.name.len() + data(child)).sum()
        }
        Ok(Reply::ChildNames { names, .. }) => names.bytes(),
        Ok(Reply::Acl { acl, .. } | Reply::Access { entries: acl, .. }) => {
            acl.iter().map(|entry| ACL_ENTRY_BYTES + entry.scheme.len() + entry.id.len()).sum()
        }
        Ok(Reply::Ephemerals(paths)) => path_list_bytes(paths),
        Ok(Reply::Multi(responses) | Reply::MultiRead(responses)) => {
            responses.iter().map(|response| ELEMENT_BYTES + response_bytes(response)).sum()
        }
        Ok(Reply::History(page)) => page.changes.iter().map(listed_change_bytes).sum(),
        Ok(Reply::Verdicts(verdicts)) => verdicts.iter().map(|verdict| ELEMENT_BYTES + verdict.text_bytes()).sum(),
        Ok(Reply::Size(size)) => size.biggest.iter().map(|child| ELEMENT_BYTES + child.path_bytes()).sum(),
        Ok(Reply::SessionPage(page)) => {
            page.sessions.iter().map(|session| 2 * ELEMENT_BYTES + path_list_bytes(&session.ephemerals)).sum()
        }
        Ok(Reply::Status(_) | Reply::Takeover(_)) => ELEMENT_BYTES,
        Ok(Reply::Sessions(sessions)) => {
            sessions.iter().map(|session| ELEMENT_BYTES + path_list_bytes(&session.ephemerals)).sum()
        }
        Ok(Reply::WiderAccess(found)) => path_list_bytes(&found.subtrees),
        Ok(Reply::Watches(watches)) => watches.watched.iter().map(|(_, paths)| path_list_bytes(paths)).sum(),
        Ok(Reply::Ensemble(ensemble)) => {
            ensemble.members.iter().map(|member| ELEMENT_BYTES + member.address.len()).sum()
        }
        Ok(Reply::Reconfigured(members)) => {
            members.servers.values().map(|member| ELEMENT_BYTES + member.address.len()).sum()
        }
        Ok(Reply::Tenants { tenants, .. }) => {
            tenants.iter().map(|tenant| ELEMENT_BYTES + tenant.name.root().len()).sum()
        }
        Ok(
            Reply::Deleted
            | Reply::TreeDeleted { .. }
            | Reply::Changed { .. }
            | Reply::Checked
            | Reply::Exists(_)
            | Reply::Count(_)
            | Reply::Synced
            | Reply::Session { .. }
            | Reply::Touched { .. }
            | Reply::SessionClosed
            | Reply::WatchDone
            | Reply::TreeStreamed { .. }
            | Reply::SnapshotTaken { .. }
            | Reply::RestoreStep { .. }
            | Reply::LeadershipTransferred { .. },
        ) => 0,
    }
}

fn path_list_bytes(paths: &[alloc::string::String]) -> usize {
    paths.iter().map(|path| LISTED_PATH_BYTES + path.len()).sum()
}
