//! Decodes arbitrary messages of ZooKeeper's client protocol. Decoding must not panic or exceed the memory limit that
//! `tests/fuzz/run` sets, and encoding the result must give an equivalent message.

use bytes::BytesMut;
use quorate_jute::{
    ConnectRequest, ConnectResponse, Notification, OpCode, Reader, ReplyHeader, Request, RequestHeader, Response, frame,
};

use crate::hits;

pub(super) const HANDSHAKES: &str = include_str!("../../seeds/handshakes.txt");
pub(super) const REQUESTS: &str = include_str!("../../seeds/requests.txt");
const REPLIES: &str = include_str!("../../seeds/replies.txt");

pub(super) fn seeds() -> Vec<Vec<u8>> {
    [HANDSHAKES, REQUESTS, REPLIES].into_iter().flat_map(messages_in).collect()
}

/// A file of seeds has a message in each line, in hexadecimal and without its length.
pub(super) fn messages_in(file: &str) -> impl Iterator<Item = Vec<u8>> {
    let byte = |digits: &str| u8::from_str_radix(digits, 16).expect("a seed is hexadecimal");
    let decode = move |line: &str| (0..line.len()).step_by(2).map(|at| byte(&line[at..at + 2])).collect();
    file.lines().filter(|line| !line.starts_with('#')).map(decode)
}

pub(super) fn run(message: &[u8]) {
    check_handshakes(message);
    check_frames(message);
    check_request(message);
    check_reply(message);
}

fn check_request(message: &[u8]) {
    let mut reader = Reader::new(message);
    let Ok(RequestHeader { opcode, .. }) = RequestHeader::decode(&mut reader) else { return };
    let Some(opcode) = OpCode::from_number(opcode) else { return };
    let body = reader.rest();
    let Ok(request) = Request::decode(opcode, &mut reader) else { return };
    hits::count(format!("{opcode:?}"), "decoded");
    let mut encoded = BytesMut::new();
    request.encode(&mut encoded);
    let body = &body[..body.len() - reader.rest().len()];
    assert_eq!(encoded.len(), body.len(), "length of {request:?}");
    // Some bytes may differ without a change of meaning: any nonzero byte is `true`, and a null list of watches is
    // decoded as an empty list. Bytes of a multi are not compared, because its headers have fields that the decoded
    // request lacks.
    let is_equivalent = |(encoded, received): (&u8, &u8)| {
        encoded == received || (*encoded == 1 && *received != 0) || (*encoded, *received) == (0, 0xff)
    };
    let is_multi = matches!(opcode, OpCode::Multi | OpCode::MultiRead);
    assert!(is_multi || encoded.iter().zip(body).all(is_equivalent), "{request:?} is encoded differently");
    assert_eq!(Request::decode(opcode, &mut Reader::new(&encoded)), Ok(request));
}

/// Replies do not name their operation, so the last byte of the input selects an operation.
fn check_reply(message: &[u8]) {
    let Some((choice, message)) = message.split_last() else { return };
    let opcode = OpCode::ALL[usize::from(*choice) % OpCode::ALL.len()];
    let mut reader = Reader::new(message);
    if ReplyHeader::decode(&mut reader).is_err() {
        return;
    }
    if let Ok(response) = Response::decode(opcode, &mut reader.clone()) {
        let mut encoded = BytesMut::new();
        response.encode(&mut encoded);
        assert_eq!(Response::decode(opcode, &mut Reader::new(&encoded)), Ok(response));
    }
    if let Ok(notification) = Notification::decode(&mut reader) {
        let mut encoded = BytesMut::new();
        notification.encode(&mut encoded);
        assert_eq!(Notification::decode(&mut Reader::new(&encoded)), Ok(notification));
    }
}

fn check_handshakes(message: &[u8]) {
    if let Ok(request) = ConnectRequest::decode(message) {
        let mut encoded = BytesMut::new();
        request.encode(&mut encoded);
        assert_eq!(ConnectRequest::decode(&encoded), Ok(request));
    }
    if let Ok(response) = ConnectResponse::decode(message) {
        let mut encoded = BytesMut::new();
        response.encode(&mut encoded);
        assert_eq!(ConnectResponse::decode(&encoded), Ok(response));
    }
}

/// Checks that the messages taken from a stream, and the bytes left over, are those of the stream.
fn check_frames(bytes: &[u8]) {
    let mut received = BytesMut::from(bytes);
    let mut offset = 0;
    while let Ok(Some(message)) = frame::take(&mut received, frame::BYTES_MAX) {
        offset += frame::LENGTH_BYTES;
        assert_eq!(message, bytes[offset..offset + message.len()]);
        offset += message.len();
    }
    assert_eq!(received, bytes[offset..]);
}
