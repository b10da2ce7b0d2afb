//! Calls of any gRPC method with encoded messages, and the descriptors that name all methods.

use bytes::{Buf, BufMut, Bytes};
use prost::Message;
use quorate_proto::v1;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::Channel;
use tonic::{Request, Status, Streaming};

/// Start of the names of services that gRPC itself defines. The descriptors of the API do not have them.
pub(super) const STANDARD: &str = "grpc.";

/// The parts of protobuf descriptors that name all entry points (`google/protobuf/descriptor.proto`).
#[derive(Clone, PartialEq, Message)]
struct FileSet {
    #[prost(message, repeated, tag = "1")]
    files: Vec<File>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct File {
    #[prost(message, repeated, tag = "4")]
    pub(super) types: Vec<MessageType>,
    #[prost(message, repeated, tag = "6")]
    services: Vec<Service>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct MessageType {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(message, repeated, tag = "2")]
    pub(super) fields: Vec<Field>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Field {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(int32, tag = "3")]
    pub(super) number: i32,
    /// A number of `FieldDescriptorProto.Type`.
    #[prost(int32, tag = "5")]
    pub(super) kind: i32,
    /// With a dot and the package before the name.
    #[prost(string, tag = "6")]
    pub(super) type_name: String,
    #[prost(int32, optional, tag = "9")]
    pub(super) oneof_index: Option<i32>,
}

#[derive(Clone, PartialEq, Message)]
struct Service {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, repeated, tag = "2")]
    methods: Vec<Method>,
}

#[derive(Clone, PartialEq, Message)]
struct Method {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    pub(super) input_type: String,
}

pub(super) fn described_files() -> Vec<File> {
    FileSet::decode(v1::FILE_DESCRIPTOR_SET).unwrap().files
}

/// Returns the names of all methods, and the types of their requests.
pub(super) fn described_methods(files: &[File]) -> Vec<(String, &str)> {
    let services = files.iter().flat_map(|file| &file.services);
    let methods = services.flat_map(|service| service.methods.iter().map(move |method| (&service.name, method)));
    methods.map(|(service, method)| (format!("{service}/{}", method.name), method.input_type.as_str())).collect()
}

/// Encodes a message with one field, which is a message, too.
pub(super) fn encode_field(number: i32, message: &[u8]) -> Vec<u8> {
    let mut encoded = Vec::new();
    // The key has the number of the field, and 2 for the wire type.
    for varint in [number as usize * 8 + 2, message.len()] {
        prost::encode_length_delimiter(varint, &mut encoded).unwrap();
    }
    encoded.extend_from_slice(message);
    encoded
}

/// A codec for messages that are already encoded.
#[derive(Clone, Copy, Debug)]
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = RawCodec;
    type Decoder = RawCodec;

    fn encoder(&mut self) -> RawCodec {
        RawCodec
    }

    fn decoder(&mut self) -> RawCodec {
        RawCodec
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(message);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, message: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        let length = message.remaining();
        Ok(Some(message.copy_to_bytes(length)))
    }
}

/// Sends one request to the method `Service/Method`.
pub(super) async fn send(
    connection: &Channel,
    name: &str,
    headers: &[(&'static str, String)],
    request: &[u8],
) -> Result<Streaming<Bytes>, Status> {
    let mut request = Request::new(tokio_stream::once(Bytes::copy_from_slice(request)));
    for (header, value) in headers {
        request.metadata_mut().insert(*header, value.parse().unwrap());
    }
    let package = if name.starts_with(STANDARD) { "" } else { "quorate.v1." };
    let path = format!("/{package}{name}").parse().unwrap();
    let mut grpc = tonic::client::Grpc::new(connection.clone());
    grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
    Ok(grpc.streaming(request, path, RawCodec).await?.into_inner())
}
