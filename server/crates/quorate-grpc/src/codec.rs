//! Decodes the messages of a call, within limits. A malformed message is the fault of the client.

use std::collections::HashMap;
use std::sync::LazyLock;

use bytes::Bytes;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use prost::{DecodeError, Message, Name};
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{FieldDescriptorProto, FileDescriptorSet};
use quorate_proto::v1;
use quorate_types::Code;
use tonic::Status;

use super::convert::Refusal;
use super::error;

pub(super) fn decode<M: Name + Default>(message: Bytes) -> Result<M, Status> {
    let malformed = |failed: DecodeError| Refusal::bad("message", failed.to_string());
    let counted = RepeatedFields::to_count::<M>(message.len()).map_or(Ok(()), |fields| fields.check(&message));
    counted.and_then(|()| M::decode(message).map_err(malformed)).map_err(|refusal| error::refused(&refusal))
}

/// Maximum number of elements in all repeated fields of one message. It allows the largest multi with 15 ACL entries
/// for each operation, which takes a few milliseconds to decode.
pub(super) const ELEMENTS_MAX: usize = 65_536;

/// Maximum number of operations in a Channel message, and of watches in a Subscribe request: the same as in a multi.
pub(super) const LIST_ELEMENTS_MAX: usize = quorate_types::limits::MULTI_OPS_MAX;

static SCHEMA: LazyLock<Schema> = LazyLock::new(|| Schema::new(v1::FILE_DESCRIPTOR_SET));

/// Counts the elements of a message's repeated fields before the message is decoded.
///
/// An empty element takes two bytes on the wire and hundreds in memory. So a message of 8 MiB, the maximum size, could
/// take more than a gigabyte, and decoding it would block the server for seconds. The protobuf descriptors show which
/// fields are repeated. Fields without repeated fields inside are skipped, so a scan is cheap.
///
/// Index in [`Schema::types`] of a message type with repeated fields.
#[derive(Clone, Copy)]
pub(super) struct RepeatedFields(usize);

impl RepeatedFields {
    /// Returns `None` if a message of this length cannot have too many elements. Each takes at least a byte.
    pub(super) fn to_count<M: Name>(bytes: usize) -> Option<RepeatedFields> {
        if bytes > ELEMENTS_MAX { RepeatedFields::of::<M>() } else { None }
    }

    /// Returns `None` if the message type has no repeated fields.
    fn of<M: Name>() -> Option<RepeatedFields> {
        let index = SCHEMA.by_name.get(M::NAME).copied();
        index.filter(|index| !SCHEMA.types[*index].is_empty()).map(RepeatedFields)
    }

    /// Rejects a message with too many elements, or with elements that cannot be counted.
    pub(super) fn check(self, message: &[u8]) -> Result<(), Refusal> {
        let mut count = 0;
        match SCHEMA.count(self.0, message, &mut count) {
            Ok(()) if count <= ELEMENTS_MAX => Ok(()),
            Ok(()) => Err(Refusal::new("message", Code::TooLarge, format!("has more than {ELEMENTS_MAX} elements"))),
            Err(malformed) => Err(Refusal::bad("message", malformed.to_string())),
        }
    }
}

/// A repeated field, or a field whose message contains repeated fields.
struct Field {
    number: u32,
    is_repeated: bool,
    content: Content,
}

enum Content {
    /// A message, by the index of its type.
    Message(usize),
    /// Packed numbers.
    Packed,
    /// One string, or bytes.
    Single,
}

/// All message types, each with its repeated fields and the fields that contain some.
struct Schema {
    by_name: HashMap<String, usize>,
    types: Vec<Vec<Field>>,
}

impl Schema {
    fn new(descriptors: &[u8]) -> Schema {
        let files = FileDescriptorSet::decode(descriptors).expect("the compiled-in descriptors are valid");
        let messages: Vec<_> = files.file.iter().flat_map(|file| &file.message_type).collect();
        let by_name: HashMap<_, _> =
            messages.iter().enumerate().map(|(index, message)| (message.name().to_owned(), index)).collect();
        let type_fields =
            |fields: &[FieldDescriptorProto]| fields.iter().map(|descriptor| field(descriptor, &by_name)).collect();
        let mut types: Vec<Vec<Field>> = messages.iter().map(|message| type_fields(&message.field)).collect();
        // Removes the fields without repeated fields inside. Types that become empty make further fields irrelevant.
        loop {
            let empty: Vec<bool> = types.iter().map(Vec::is_empty).collect();
            let before: usize = types.iter().map(Vec::len).sum();
            let is_relevant =
                |field: &Field| field.is_repeated || matches!(field.content, Content::Message(index) if !empty[index]);
            for type_fields in &mut types {
                type_fields.retain(is_relevant);
            }
            if types.iter().map(Vec::len).sum::<usize>() == before {
                return Schema { by_name, types };
            }
        }
    }

    /// Adds the number of elements in `message`, whose type has this index, to `count`. Stops early above the maximum.
    fn count(&self, index: usize, mut message: &[u8], count: &mut usize) -> Result<(), DecodeError> {
        while !message.is_empty() && *count <= ELEMENTS_MAX {
            let (number, wire_type) = decode_key(&mut message)?;
            let field = self.types[index].iter().find(|field| field.number == number);
            let (Some(field), WireType::LengthDelimited) = (field, wire_type) else {
                // An unpacked number is one element. Other fields here have nothing to count.
                *count += usize::from(field.is_some());
                skip_field(wire_type, number, &mut message, DecodeContext::default())?;
                continue;
            };
            let start = message;
            skip_field(wire_type, number, &mut message, DecodeContext::default())?;
            let mut content = &start[..start.len() - message.len()];
            decode_varint(&mut content)?;
            match field.content {
                Content::Message(inner) => {
                    *count += usize::from(field.is_repeated);
                    self.count(inner, content, count)?;
                }
                // The last byte of each varint has no continuation bit.
                Content::Packed => *count += content.iter().filter(|byte| **byte < 0x80).count(),
                Content::Single => *count += 1,
            }
        }
        Ok(())
    }
}

fn field(descriptor: &FieldDescriptorProto, by_name: &HashMap<String, usize>) -> Field {
    let content = match descriptor.r#type() {
        Type::Message => {
            let name = descriptor.type_name().rsplit('.').next().unwrap_or_default();
            // All messages are in the same package, which the tests check.
            Content::Message(by_name[name])
        }
        Type::String | Type::Bytes => Content::Single,
        _ => Content::Packed,
    };
    Field { number: descriptor.number().unsigned_abs(), is_repeated: descriptor.label() == Label::Repeated, content }
}

#[cfg(test)]
mod tests {
    use v1::channel_operation::Operation;

    use super::*;

    fn count<M: Message + Name>(message: &M) -> usize {
        let mut count = 0;
        if let Some(RepeatedFields(index)) = RepeatedFields::of::<M>() {
            SCHEMA.count(index, &message.encode_to_vec(), &mut count).unwrap();
        }
        count
    }

    fn acl(entries: usize) -> Option<v1::Acl> {
        Some(v1::Acl { entries: vec![v1::AclEntry { perms: 1, scheme: "world".into(), id: "anyone".into() }; entries] })
    }

    fn multi(creates: usize) -> v1::MultiRequest {
        let create = v1::CreateRequest { path: "/a".into(), acl: acl(2), ..Default::default() };
        let operation = v1::multi_operation::Operation::Create(create);
        v1::MultiRequest { operations: vec![v1::MultiOperation { operation: Some(operation) }; creates], options: None }
    }

    #[test]
    fn counts_nested_elements() {
        assert_eq!(count(&v1::CreateRequest { acl: acl(3), ..Default::default() }), 3);
        assert_eq!(count(&multi(5)), 5 * (1 + 2));
        let operation = |operation| v1::ChannelOperation { id: 7, timeout_ms: 1, operation: Some(operation) };
        let watch = v1::WatchCreate { path: "/a".into(), exclude: vec![1, 2, 300], ..Default::default() };
        let get = v1::GetRequest { path: "/a".into(), options: None };
        let operations = vec![
            operation(Operation::Multi(multi(5))),
            operation(Operation::Watch(watch)),
            operation(Operation::Get(get)),
        ];
        assert_eq!(count(&v1::ChannelRequest { attach: None, operations, token: None }), 3 + 15 + 3);
    }

    #[test]
    fn skips_messages_without_repeated_fields() {
        assert!(RepeatedFields::of::<v1::GetRequest>().is_none());
        assert!(RepeatedFields::of::<v1::DeleteRequest>().is_none());
        assert!(RepeatedFields::of::<v1::KeepAliveRequest>().is_none());
        assert!(RepeatedFields::of::<v1::ChannelRequest>().is_some());
    }

    #[test]
    fn counts_packed_and_unpacked_numbers() {
        let repeated_fields = RepeatedFields::of::<v1::WatchCreate>().unwrap();
        // Field 9 as unpacked varints, the encoding of proto2.
        assert_eq!(repeated_fields.check(&[9 << 3, 1].repeat(ELEMENTS_MAX)), Ok(()));
        assert_eq!(
            repeated_fields.check(&[9 << 3, 1].repeat(ELEMENTS_MAX + 1)).unwrap_err().error.code(),
            Code::TooLarge
        );
        let packed = v1::WatchCreate { exclude: vec![1; ELEMENTS_MAX + 1], ..Default::default() };
        assert_eq!(repeated_fields.check(&packed.encode_to_vec()).unwrap_err().error.code(), Code::TooLarge);
    }

    #[test]
    fn rejects_too_many_empty_elements() {
        // `operations: {}`, two bytes each.
        let check = |repeated_fields: Option<RepeatedFields>, key: u8, count: usize| {
            repeated_fields.unwrap().check(&[key, 0].repeat(count))
        };
        let read = RepeatedFields::of::<v1::MultiReadRequest>();
        assert_eq!(check(read, 0x0a, ELEMENTS_MAX), Ok(()));
        assert_eq!(check(read, 0x0a, 4 << 20).unwrap_err().error.code(), Code::TooLarge);
        assert_eq!(
            check(RepeatedFields::of::<v1::ChannelRequest>(), 0x12, 3 << 20).unwrap_err().error.code(),
            Code::TooLarge
        );
        assert_eq!(
            check(RepeatedFields::of::<v1::SubscribeRequest>(), 0x0a, 3 << 20).unwrap_err().error.code(),
            Code::TooLarge
        );
        assert_eq!(check(RepeatedFields::of::<v1::Acl>(), 0x0a, 3 << 20).unwrap_err().error.code(), Code::TooLarge);
    }

    #[test]
    fn rejects_malformed_messages() {
        let repeated_fields = RepeatedFields::of::<v1::MultiReadRequest>().unwrap();
        for malformed in [&[0x0a, 5, 1][..], &[0x0a], &[0xff; 11], &[0x0f]] {
            assert_eq!(repeated_fields.check(malformed).unwrap_err().error.code(), Code::BadArguments, "{malformed:?}");
        }
    }
}
