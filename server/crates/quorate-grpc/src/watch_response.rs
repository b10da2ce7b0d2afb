//! `WatchResponse`: the response of both streams of `WatchService`, in the wire format of [`v1::WatchResponse`] and
//! [`v1::SubscribeResponse`].
//!
//! Thousands of watches of a stream may get the same events, so that their ids are most of each message. Therefore a
//! list of ids that equals the previous one is not encoded again.

use bytes::Bytes;
use prost::Message;
use quorate_proto::rpc::ResponseMessage;
use quorate_proto::v1;
use quorate_types::WatchId;

use super::link::Link;
use super::parts::is_shared;
use super::responses::Outbound;

#[derive(Clone, PartialEq, Message)]
pub(super) struct WatchResponse {
    #[prost(message, optional, tag = "1")]
    pub(super) header: Option<v1::ReplyHeader>,
    #[prost(message, repeated, tag = "2")]
    pub(super) items: Vec<Item>,
}

/// Has the wire format of [`v1::WatchItem`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct Item {
    /// The content of a packed field.
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) watch_ids: Bytes,
    #[prost(oneof = "v1::watch_item::Item", tags = "2, 3, 4, 5, 6")]
    pub(super) item: Option<v1::watch_item::Item>,
}

impl WatchResponse {
    /// Only a generated type can go to the gateway of this process, or share its values. `generated` makes one.
    pub(super) fn prepare<R: ResponseMessage>(
        self,
        link: &mut Link,
        generated: fn(Option<v1::ReplyHeader>, Vec<v1::WatchItem>) -> R,
    ) -> Outbound {
        if let Link::Network(link) = link
            && !self.items.iter().any(Item::has_shared_value)
        {
            return Outbound::Network(link.encode_by_copy(self));
        }
        let items = self.items.into_iter().map(|Item { mut watch_ids, item }| {
            let next = || (!watch_ids.is_empty()).then(|| prost::encoding::decode_varint(&mut watch_ids))?.ok();
            v1::WatchItem { watch_ids: std::iter::from_fn(next).collect(), item }
        });
        link.prepare(generated(self.header, items.collect()))
    }
}

impl Item {
    fn has_shared_value(&self) -> bool {
        let Some(v1::watch_item::Item::Events(v1::WatchEvents { events })) = &self.item else { return false };
        events.iter().flat_map(|event| [&event.data, &event.previous_data]).flatten().any(is_shared)
    }
}

/// Encodes lists of watch ids, and keeps the last one.
#[derive(Default)]
pub(super) struct WatchIdEncoder {
    last: Vec<WatchId>,
    encoded: Bytes,
}

impl WatchIdEncoder {
    pub(super) fn encode(&mut self, ids: &[WatchId]) -> Bytes {
        if self.last != ids {
            self.last.clear();
            self.last.extend_from_slice(ids);
            let mut encoded = Vec::with_capacity(2 * ids.len());
            for id in ids {
                prost::encoding::encode_varint(id.0, &mut encoded);
            }
            self.encoded = encoded.into();
        }
        self.encoded.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_decode_all_watch_ids() {
        let mut encoder = WatchIdEncoder::default();
        let created = v1::watch_item::Item::Created(v1::WatchCreated { zxid: 7, ..Default::default() });
        let lists = [vec![1], vec![1], vec![u64::MAX, 0, 300], (1..=5_000).collect::<Vec<u64>>(), vec![1]];
        let items = lists.iter().map(|ids| {
            let ids: Vec<WatchId> = ids.iter().copied().map(WatchId).collect();
            Item { watch_ids: encoder.encode(&ids), item: Some(created.clone()) }
        });
        let header = Some(v1::ReplyHeader { zxid: 9, ..Default::default() });
        let response = WatchResponse { header, items: items.collect() };
        let encoded = response.encode_to_vec();
        let items = lists.map(|watch_ids| v1::WatchItem { watch_ids, item: Some(created.clone()) }).to_vec();
        let decoded = v1::WatchResponse::decode(&encoded[..]).unwrap();
        assert_eq!(decoded, v1::WatchResponse { header, items: items.clone() });
        let subscribed = v1::SubscribeResponse::decode(&encoded[..]).unwrap();
        assert_eq!(subscribed, v1::SubscribeResponse { header, items });
    }
}
