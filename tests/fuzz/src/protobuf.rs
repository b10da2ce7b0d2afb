//! `Protos`: the methods of a gRPC API, and encoded messages for them. Both come from the descriptors, so a new method
//! or field is fuzzed without a change here.

use std::collections::HashMap;

use bytes::BufMut as _;
use prost::Message as _;
use prost::encoding::{WireType, encode_key, encode_varint};
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};

use crate::choices::Choices;
use crate::vocabulary::Vocabulary;

/// Without these fields, a request is refused at once. So they are there unless the input leaves them out, while all
/// others are there only if the input asks for them.
const USUAL_FIELDS: [&str; 14] = [
    "acl",
    "cluster_id",
    "hold",
    "id",
    "members",
    "name",
    "path",
    "perms",
    "role",
    "scheme",
    "secret",
    "session_id",
    "text",
    "timeout_ms",
];

/// A message stops growing at this size, so that nested lists of long texts do not take all the time.
const MESSAGE_BYTES_MAX: usize = 256 * 1024;

pub(crate) struct Protos {
    pub(crate) methods: Vec<Method>,
    /// By their full names, which begin with a dot.
    messages: HashMap<String, DescriptorProto>,
}

pub(crate) struct Method {
    pub(crate) path: String,
    pub(crate) request_type: String,
    pub(crate) has_request_stream: bool,
}

impl Protos {
    pub(crate) fn new(descriptors: &[u8]) -> Protos {
        let mut protos = Protos { methods: Vec::new(), messages: HashMap::new() };
        for file in FileDescriptorSet::decode(descriptors).expect("the descriptors are valid").file {
            let package = file.package();
            for message in &file.message_type {
                protos.messages.insert(format!(".{package}.{}", message.name()), message.clone());
            }
            for service in &file.service {
                protos.methods.extend(service.method.iter().map(|method| Method {
                    path: format!("/{package}.{}/{}", service.name(), method.name()),
                    request_type: method.input_type().to_owned(),
                    has_request_stream: method.client_streaming(),
                }));
            }
        }
        protos
    }

    /// Returns an encoded message of this type. That of an unknown type has arbitrary text in one field.
    pub(crate) fn message(&self, type_name: &str, vocabulary: &Vocabulary, choices: &mut Choices<'_>) -> Vec<u8> {
        let mut out = Vec::new();
        let Some(descriptor) = self.messages.get(type_name) else {
            put_bytes(1 + choices.below(8) as u32, &choices.vary(""), &mut out);
            return out;
        };
        let in_oneof = |field: &&FieldDescriptorProto| field.oneof_index.is_some() && !field.proto3_optional();
        let (alternatives, plain): (Vec<_>, Vec<_>) = descriptor.field.iter().partition(in_oneof);
        let is_optional = descriptor.oneof_decl.first().is_some_and(|oneof| oneof.name() == "precondition");
        if !alternatives.is_empty() && (!is_optional || choices.one_in(3)) {
            let chosen = *choices.pick(&alternatives);
            self.put_field(chosen, vocabulary, choices, &mut out);
        }
        for field in plain {
            let count = match field.label() {
                Label::Repeated => *choices.pick(&[1, 0, 2, 3]),
                _ if USUAL_FIELDS.contains(&field.name()) => usize::from(!choices.one_in(16)),
                _ => usize::from(choices.one_in(3)),
            };
            for _ in 0..count {
                self.put_field(field, vocabulary, choices, &mut out);
            }
        }
        out
    }

    fn put_field(
        &self,
        field: &FieldDescriptorProto,
        vocabulary: &Vocabulary,
        choices: &mut Choices<'_>,
        out: &mut Vec<u8>,
    ) {
        if out.len() > MESSAGE_BYTES_MAX {
            return;
        }
        let tag = field.number().unsigned_abs();
        let name = field.name();
        match field.r#type() {
            Type::Message | Type::Group => put_bytes(tag, &self.message(field.type_name(), vocabulary, choices), out),
            Type::String => put_bytes(tag, &vocabulary.text(name, choices), out),
            Type::Bytes => put_bytes(tag, &vocabulary.bytes(name, choices), out),
            Type::Bool => put_varint(tag, 1, out),
            Type::Enum => put_varint(tag, *choices.pick(&[1, 2, 1, 2, 3, 3, 4, 5, 6, 7, 0, 99, u64::MAX]), out),
            Type::Int32 | Type::Int64 | Type::Uint32 | Type::Uint64 | Type::Sint32 | Type::Sint64 => {
                put_varint(tag, vocabulary.number(name, choices), out);
            }
            Type::Fixed64 | Type::Sfixed64 | Type::Double => {
                encode_key(tag, WireType::SixtyFourBit, out);
                out.put_u64_le(vocabulary.number(name, choices));
            }
            Type::Fixed32 | Type::Sfixed32 | Type::Float => {
                encode_key(tag, WireType::ThirtyTwoBit, out);
                out.put_u32_le(vocabulary.number(name, choices) as u32);
            }
        }
    }
}

/// Appends a message with the prefix of gRPC. Sometimes the message or its prefix is wrong.
pub(crate) fn put_framed(message: &[u8], choices: &mut Choices<'_>, body: &mut Vec<u8>) {
    let message = if choices.one_in(16) { &choices.distort(message) } else { message };
    body.put_u8(if choices.one_in(64) { choices.byte() } else { 0 });
    body.put_u32(if choices.one_in(32) { choices.number() as u32 } else { message.len() as u32 });
    body.put_slice(message);
}

fn put_varint(tag: u32, value: u64, out: &mut Vec<u8>) {
    encode_key(tag, WireType::Varint, out);
    encode_varint(value, out);
}

fn put_bytes(tag: u32, value: &[u8], out: &mut Vec<u8>) {
    encode_key(tag, WireType::LengthDelimited, out);
    encode_varint(value.len() as u64, out);
    out.put_slice(value);
}
