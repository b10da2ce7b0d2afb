//! Finds the values of znodes in a response, so that large ones can be shared and need not be copied.

use std::any::Any;

use bytes::Bytes;

use crate::v1;
use crate::v1::{channel_item, channel_reply, multi_result, watch_item};

type Visit<'a> = &'a mut dyn FnMut(&mut Bytes);

/// Visits the values in a response of any type, in the order in which they are encoded.
pub fn for_each(message: &mut dyn Any, visit: Visit<'_>) {
    if let Some(v1::GetResponse { data, .. }) = message.downcast_mut() {
        data.iter_mut().for_each(visit);
    } else if let Some(v1::ChannelResponse { items, .. }) = message.downcast_mut() {
        items.iter_mut().flat_map(|item| &mut item.item).for_each(|item| in_channel_item(item, visit));
    } else if let Some(v1::WatchResponse { items, .. }) = message.downcast_mut() {
        items.iter_mut().for_each(|item| in_watch_item(item, visit));
    } else if let Some(v1::ListChildrenResponse { children, .. }) = message.downcast_mut() {
        children.iter_mut().flat_map(|child| &mut child.data).for_each(visit);
    } else if let Some(v1::MultiReadResponse { results, .. }) = message.downcast_mut() {
        results.iter_mut().for_each(|result| match &mut result.result {
            Some(multi_result::Result::Get(get)) => for_each(get, visit),
            Some(multi_result::Result::ListChildren(list)) => for_each(list, visit),
            _ => {}
        });
    } else if let Some(v1::StreamTreeResponse { nodes, .. }) = message.downcast_mut() {
        nodes.iter_mut().flat_map(|node| &mut node.data).for_each(visit);
    } else if let Some(v1::ListChangesResponse { changes, .. }) = message.downcast_mut() {
        in_events(changes, visit);
    } else if let Some(v1::ObserveResponse { holders, .. }) = message.downcast_mut() {
        holders.iter_mut().flat_map(|holder| &mut holder.data).for_each(visit);
    }
}

fn in_channel_item(item: &mut channel_item::Item, visit: Visit<'_>) {
    match item {
        channel_item::Item::Reply(reply) => match &mut reply.result {
            Some(channel_reply::Result::Get(get)) => for_each(get, visit),
            Some(channel_reply::Result::ListChildren(list)) => for_each(list, visit),
            Some(channel_reply::Result::MultiRead(read)) => for_each(read, visit),
            _ => {}
        },
        channel_item::Item::Watch(item) => in_watch_item(item, visit),
        channel_item::Item::Session(_) => {}
    }
}

fn in_watch_item(item: &mut v1::WatchItem, visit: Visit<'_>) {
    if let Some(watch_item::Item::Events(v1::WatchEvents { events })) = &mut item.item {
        in_events(events, visit);
    }
}

fn in_events(events: &mut [v1::Event], visit: Visit<'_>) {
    events.iter_mut().flat_map(|event| [&mut event.data, &mut event.previous_data]).flatten().for_each(visit);
}
