//! `UnaryCodec`: one codec for the unary calls of all operations, because tonic's code is compiled again for each codec.

use prost::Message;
use quorate_proto::v1;
use tonic::Status;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

use crate::transport::operation::{WireOperation, WireReply};

type HeaderAndReply = (Option<v1::ReplyHeader>, WireReply);

/// A request of any type, which encodes itself.
type AnyRequest = Box<dyn FnOnce(&mut EncodeBuf<'_>) + Send + Sync>;

type Decode = fn(&mut DecodeBuf<'_>) -> Result<HeaderAndReply, Status>;

#[derive(Clone, Copy)]
pub(super) struct UnaryCodec(Decode);

impl UnaryCodec {
    /// Returns the request of an operation, and the codec for its reply. `None` if the operation needs a stream.
    pub(super) fn of(operation: WireOperation) -> Option<(AnyRequest, UnaryCodec)> {
        use {WireOperation as Op, WireReply as Reply};
        Some(match operation {
            Op::Get(request) => pair(request, |from| decode(from, Reply::Get, |it| it.header)),
            Op::SetData(request) => pair(request, |from| decode(from, Reply::SetData, |it| it.header)),
            Op::Create(request) => pair(request, |from| decode(from, Reply::Create, |it| it.header)),
            Op::Delete(request) => pair(request, |from| decode(from, Reply::Delete, |it| it.header)),
            Op::Exists(request) => pair(request, |from| decode(from, Reply::Exists, |it| it.header)),
            Op::ListChildren(request) => pair(request, |from| decode(from, Reply::ListChildren, |it| it.header)),
            Op::GetAcl(request) => pair(request, |from| decode(from, Reply::GetAcl, |it| it.header)),
            Op::SetAcl(request) => pair(request, |from| decode(from, Reply::SetAcl, |it| it.header)),
            Op::Multi(request) => pair(request, |from| decode(from, Reply::Multi, |it| it.header)),
            Op::MultiRead(request) => pair(request, |from| decode(from, Reply::MultiRead, |it| it.header)),
            Op::Sync(request) => pair(request, |from| decode(from, Reply::Sync, |it| it.header)),
            Op::GetEphemerals(request) => pair(request, |from| decode(from, Reply::GetEphemerals, |it| it.header)),
            Op::CheckAccess(request) => pair(request, |from| decode(from, Reply::CheckAccess, |it| it.header)),
            Op::CountDescendants(request) => {
                pair(request, |from| decode(from, Reply::CountDescendants, |it| it.header))
            }
            Op::Open(request) => pair(request, |from| decode(from, Reply::Open, |it| it.header)),
            Op::Close(request) => pair(request, |from| decode(from, Reply::Close, |it| it.header)),
            Op::KeepAlive(_) | Op::Watch(_) | Op::CancelWatch(_) => return None,
        })
    }
}

fn pair(request: impl Message + 'static, decode: Decode) -> (AnyRequest, UnaryCodec) {
    (Box::new(move |out| request.encode_raw(out)), UnaryCodec(decode))
}

fn decode<R: Message + Default>(
    from: &mut DecodeBuf<'_>,
    variant: fn(R) -> WireReply,
    header: fn(&R) -> Option<v1::ReplyHeader>,
) -> Result<HeaderAndReply, Status> {
    let reply = R::decode(from).map_err(|error| Status::internal(error.to_string()))?;
    Ok((header(&reply), variant(reply)))
}

impl Codec for UnaryCodec {
    type Encode = AnyRequest;
    type Decode = HeaderAndReply;
    type Encoder = UnaryCodec;
    type Decoder = UnaryCodec;

    fn encoder(&mut self) -> UnaryCodec {
        *self
    }

    fn decoder(&mut self) -> UnaryCodec {
        *self
    }
}

impl Encoder for UnaryCodec {
    type Item = AnyRequest;
    type Error = Status;

    fn encode(&mut self, request: AnyRequest, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        request(out);
        Ok(())
    }
}

impl Decoder for UnaryCodec {
    type Item = HeaderAndReply;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<HeaderAndReply>, Status> {
        self.0(from).map(Some)
    }
}
