//! Codec of the Channel RPC, for requests that are already encoded.
//!
//! The generated client takes messages by value. But each operation has to stay with its call until the reply, in case
//! it has to be sent again. So this client encodes operations itself, without a clone.

use bytes::{BufMut as _, Bytes, BytesMut};
use prost::Message as _;
use quorate_proto::{framing, v1};

use crate::credentials::token::Token;

/// Path of the RPC.
pub(super) const PATH: &str = "/quorate.v1.SessionService/Channel";

/// Tags of the fields of `ChannelRequest`: field number and wire type 2 (length-delimited).
const ATTACH: u8 = 1 << 3 | 2;
const OPERATIONS: u8 = 2 << 3 | 2;

/// Appends the field `attach` to an encoded `ChannelRequest`.
pub(super) fn put_attach(message: &mut BytesMut, attach: &v1::SessionCredential) {
    message.put_u8(ATTACH);
    attach.encode_length_delimited(message).expect("a BytesMut grows");
}

/// Appends one element of the field `operations`.
pub(super) fn put_operation(message: &mut BytesMut, operation: &v1::ChannelOperation) {
    message.put_u8(OPERATIONS);
    operation.encode_length_delimited(message).expect("a BytesMut grows");
}

/// Appends the field `token`.
pub(super) fn put_token(message: &mut BytesMut, token: &Token) {
    // A message with only this field has the same encoding as the field alone.
    let field = v1::ChannelRequest { token: Some(token.text().to_owned()), ..Default::default() };
    field.encode(message).expect("a BytesMut grows");
}

/// Puts the prefix of gRPC before an encoded `ChannelRequest`.
pub(super) fn frame(message: Bytes) -> Bytes {
    let mut frame = framing::prefix(message.len());
    frame.put(message);
    frame.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoded_parts_form_a_channel_request() {
        let attach = v1::SessionCredential { session_id: 7, secret: Bytes::from_static(b"0123456789abcdef") };
        let get = v1::GetRequest { path: "/a".into(), options: None };
        let operation =
            v1::ChannelOperation { id: 3, timeout_ms: 10, operation: Some(v1::channel_operation::Operation::Get(get)) };
        let mut bytes = BytesMut::new();
        put_attach(&mut bytes, &attach);
        put_operation(&mut bytes, &operation);
        put_operation(&mut bytes, &v1::ChannelOperation::default());
        put_token(&mut bytes, &Token::parse("abc").expect("valid"));
        let operations = vec![operation, v1::ChannelOperation::default()];
        let message = v1::ChannelRequest { attach: Some(attach), operations, token: Some("abc".into()) };
        assert_eq!(bytes, message.encode_to_vec());
    }
}
