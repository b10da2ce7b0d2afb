//! Finds the values of znodes in a response, so that large ones can be shared and need not be copied.

use bytes::Bytes;

use super::Response;
use crate::v1;
use crate::v1::{channel_item, channel_reply, multi_result, watch_item};

type Visit<'a> = &'a mut dyn FnMut(&mut Bytes);

impl Response {
    /// Visits the values in the order in which they are encoded.
    pub fn visit_values(&mut self, visit: Visit<'_>) {
        match self {
            Response::Get(get) => in_get(get, visit),
            Response::ListChildren(list) => in_children(list, visit),
            Response::MultiRead(read) => in_multi_read(read, visit),
            Response::Channel(channel) => in_channel(channel, visit),
            Response::Watch(watch) => in_watch_items(&mut watch.items, visit),
            Response::Subscribe(subscribe) => in_watch_items(&mut subscribe.items, visit),
            Response::ListChanges(history) => in_events(&mut history.changes, visit),
            Response::StreamChanges(response) => {
                if let Some(page) = &mut response.page {
                    in_events(&mut page.changes, visit);
                }
            }
            Response::StreamTree(tree) => in_values(tree.nodes.iter_mut().map(|node| &mut node.data), visit),
            Response::Observe(lock) => in_values(lock.holders.iter_mut().map(|holder| &mut holder.data), visit),
            // The other responses have no values.
            _ => {}
        }
    }
}

fn in_channel(channel: &mut v1::ChannelResponse, visit: Visit<'_>) {
    for item in &mut channel.items {
        match &mut item.item {
            Some(channel_item::Item::Reply(reply)) => match &mut reply.result {
                Some(channel_reply::Result::Get(get)) => in_get(get, visit),
                Some(channel_reply::Result::ListChildren(list)) => in_children(list, visit),
                Some(channel_reply::Result::MultiRead(read)) => in_multi_read(read, visit),
                _ => {}
            },
            Some(channel_item::Item::Watch(item)) => in_watch_items(std::slice::from_mut(item), visit),
            Some(channel_item::Item::Session(_)) | None => {}
        }
    }
}

fn in_multi_read(read: &mut v1::MultiReadResponse, visit: Visit<'_>) {
    for result in &mut read.results {
        match &mut result.result {
            Some(multi_result::Result::Get(get)) => in_get(get, visit),
            Some(multi_result::Result::ListChildren(list)) => in_children(list, visit),
            _ => {}
        }
    }
}

fn in_get(get: &mut v1::GetResponse, visit: Visit<'_>) {
    in_values([&mut get.data], visit);
}

fn in_children(list: &mut v1::ListChildrenResponse, visit: Visit<'_>) {
    in_values(list.children.iter_mut().map(|child| &mut child.data), visit);
}

fn in_watch_items(items: &mut [v1::WatchItem], visit: Visit<'_>) {
    for item in items {
        if let Some(watch_item::Item::Events(v1::WatchEvents { events })) = &mut item.item {
            in_events(events, visit);
        }
    }
}

fn in_events(events: &mut [v1::Event], visit: Visit<'_>) {
    for event in events {
        in_values([&mut event.data, &mut event.previous_data], visit);
    }
}

fn in_values<'a>(values: impl IntoIterator<Item = &'a mut Option<Bytes>>, visit: Visit<'_>) {
    for value in values.into_iter().flatten() {
        visit(value);
    }
}
