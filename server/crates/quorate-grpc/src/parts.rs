//! Encodes a response of any type around its large values, which are not copied.
//!
//! prost copies all that it encodes. So each large value is replaced by one byte, and the rest is encoded twice, with
//! different such bytes. Where the encodings differ, a value belongs. Each field around such a place is a message,
//! whose length has to be corrected.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::{BufMut as _, Bytes};
use prost::DecodeError;
use prost::encoding::{DecodeContext, decode_key, decode_varint, encode_varint, skip_field};
use quorate_proto::rpc::Response;
use quorate_proto::rpc::framing::PREFIX_BYTES;
use quorate_types::SHARED_VALUE_BYTES;

/// The bytes that [`encode`] does not copy.
pub(super) fn shared_bytes(message: &mut Response) -> usize {
    let mut bytes = 0;
    message.visit_values(&mut |value| bytes += if is_shared(value) { value.len() } else { 0 });
    bytes
}

pub(super) fn is_shared(value: &Bytes) -> bool {
    value.len() >= SHARED_VALUE_BYTES
}

/// Returns the message with its prefix, in parts of which none is empty.
pub(super) fn encode(mut message: Response) -> VecDeque<Bytes> {
    let mut taken = Vec::new();
    message.visit_values(&mut |value| {
        taken.push(is_shared(value).then(|| std::mem::replace(value, Bytes::from_static(&[0]))));
    });
    let frame = message.encode();
    if taken.iter().all(Option::is_none) {
        return [frame].into();
    }
    let mut is_taken = taken.iter().map(Option::is_some);
    message.visit_values(&mut |value| {
        if is_taken.next() == Some(true) {
            *value = Bytes::from_static(&[1]);
        }
    });
    insert_values(&frame, &message.encode(), taken)
}

fn insert_values(frame: &[u8], other: &[u8], taken: Vec<Option<Bytes>>) -> VecDeque<Bytes> {
    let places = (0..frame.len()).filter(|place| frame[*place] != other[*place]);
    let mut values = places.zip(taken.into_iter().flatten()).collect();
    let message = expand(frame, PREFIX_BYTES..frame.len(), &mut values).expect("prost has encoded it");
    let mut whole = Expanded { own: vec![0], values: Vec::new() };
    whole.own.put_u32(message.bytes().try_into().expect("all limits of messages are far below 4 GiB"));
    whole.append(message);
    let own = Bytes::from(whole.own);
    let mut start = 0;
    let mut parts = VecDeque::new();
    for (place, value) in whole.values {
        parts.extend([own.slice(start..place), value]);
        start = place;
    }
    parts.extend((start < own.len()).then(|| own.slice(start..)));
    parts
}

/// An encoding with its true lengths, and the values with their places in `own`.
#[derive(Default)]
struct Expanded {
    own: Vec<u8>,
    values: Vec<(usize, Bytes)>,
}

impl Expanded {
    fn bytes(&self) -> usize {
        self.own.len() + self.values.iter().map(|(_, value)| value.len()).sum::<usize>()
    }

    fn append(&mut self, other: Expanded) {
        self.values.extend(other.values.into_iter().map(|(place, value)| (self.own.len() + place, value)));
        self.own.extend(other.own);
    }
}

/// Expands a message or a value in `frame`. Takes its `values`, which have their places in `frame`.
fn expand(frame: &[u8], range: Range<usize>, values: &mut VecDeque<(usize, Bytes)>) -> Result<Expanded, DecodeError> {
    let mut expanded = Expanded::default();
    let mut rest = &frame[range.clone()];
    if values.front().is_some_and(|(place, _)| *place == range.start) {
        expanded.values.extend(values.pop_front().map(|(_, value)| (0, value)));
        return Ok(expanded);
    }
    let place_of = |rest: &[u8]| range.end - rest.len();
    while !rest.is_empty() {
        let start = place_of(rest);
        let (number, wire_type) = decode_key(&mut rest)?;
        let mut content = rest;
        skip_field(wire_type, number, &mut rest, DecodeContext::default())?;
        if values.front().is_none_or(|(place, _)| *place >= place_of(rest)) {
            expanded.own.extend_from_slice(&frame[start..place_of(rest)]);
            continue;
        }
        expanded.own.extend_from_slice(&frame[start..place_of(content)]);
        decode_varint(&mut content)?;
        let inner = expand(frame, place_of(content)..place_of(rest), values)?;
        encode_varint(inner.bytes() as u64, &mut expanded.own);
        expanded.append(inner);
    }
    Ok(expanded)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use quorate_proto::rpc::ResponseMessage;
    use quorate_proto::v1::{self, channel_item, channel_reply, multi_result, watch_item};

    use super::*;

    /// The message has each of the values `count` times.
    fn check(message: impl ResponseMessage, values: &[Option<Bytes>], count: usize) {
        let mut message = message.into_variant();
        let expected = message.encode();
        let announced = shared_bytes(&mut message);
        let parts = Vec::from(encode(message));
        assert!(parts.concat() == expected && !parts.iter().any(Bytes::is_empty));
        let large = || values.iter().flatten().filter(|value| is_shared(value));
        assert_eq!(announced, count * large().map(Bytes::len).sum::<usize>());
        for value in large() {
            assert_eq!(parts.iter().filter(|part| part.as_ptr() == value.as_ptr()).count(), count);
        }
    }

    fn value() -> impl Strategy<Value = Option<Bytes>> {
        // At 16,384 bytes, a length takes one byte more.
        let length = prop_oneof![0..3_usize, SHARED_VALUE_BYTES - 1..SHARED_VALUE_BYTES + 1, 16_350..16_390_usize];
        proptest::option::of((0..3_u8, length).prop_map(|(byte, length)| Bytes::from(vec![byte; length])))
    }

    fn check_all(values: &[Option<Bytes>]) {
        let each = || values.iter().cloned();
        let get = v1::GetResponse { header: None, data: values[0].clone(), stat: Some(v1::Stat::default()) };
        let children = each().skip(1).map(|data| v1::Child { name: "a".into(), stat: None, data }).collect();
        let list = v1::ListChildrenResponse { children, more: true, ..Default::default() };
        let results = [multi_result::Result::Get(get.clone()), multi_result::Result::ListChildren(list.clone())];
        let results = results.map(|result| v1::MultiResult { result: Some(result) }).into();
        let read = channel_reply::Result::MultiRead(v1::MultiReadResponse { header: None, results });
        let event = |(data, previous_data)| v1::Event { data, previous_data, ..Default::default() };
        let events: Vec<_> = each().zip(each().rev()).map(event).collect();
        check(v1::ListChangesResponse { changes: events.clone(), ..Default::default() }, values, 2);
        let watch =
            v1::WatchItem { watch_ids: vec![1], item: Some(watch_item::Item::Events(v1::WatchEvents { events })) };
        check(v1::WatchResponse { header: None, items: vec![watch.clone()] }, values, 2);
        check(v1::SubscribeResponse { header: None, items: vec![watch.clone()] }, values, 2);
        let replies = [channel_reply::Result::Get(get), channel_reply::Result::ListChildren(list), read]
            .map(|result| channel_item::Item::Reply(v1::ChannelReply { id: 1, zxid: 2, result: Some(result) }));
        let items = replies.into_iter().chain([channel_item::Item::Watch(watch)]);
        let items = items.map(|item| v1::ChannelItem { item: Some(item) }).collect();
        check(v1::ChannelResponse { header: None, items }, values, 4);
        let nodes = each().map(|data| v1::TreeNode { data, ..Default::default() }).collect();
        check(v1::StreamTreeResponse { nodes, ..Default::default() }, values, 1);
        let holders = each().map(|data| v1::Holder { data, session_id: 1, ..Default::default() }).collect();
        check(v1::ObserveResponse { holders, ..Default::default() }, values, 1);
    }

    proptest! {
        #[test]
        fn parts_are_the_usual_encoding_and_share_large_values(values in proptest::collection::vec(value(), 1..5)) {
            check_all(&values);
        }
    }
}
