//! Tests with messages that real clients and a real server have exchanged, and with invalid messages.

use alloc::string::String;
use alloc::vec::Vec;
use std::format;

use bytes::{BufMut, Bytes, BytesMut};
use proptest::prelude::*;
use quorate_types::zookeeper::password;
use quorate_types::{SessionId, Stat, Zxid};

use crate::request::SetWatches;
use crate::{
    Acl, ConnectRequest, ConnectResponse, Create, DecodeError, Notification, OpCode, OpResult, Reader, ReplyHeader,
    Request, RequestHeader, Response, frame,
};

const SESSION: u64 = 0x0100_0123_4567_0000;

fn from_hex(hex: &str) -> Bytes {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Decodes a frame in hexadecimal, and returns its message.
fn decode_frame(frame: &str) -> Bytes {
    let mut received = BytesMut::from(&from_hex(frame)[..]);
    let message = frame::take(&mut received, frame::BYTES_MAX).unwrap().unwrap();
    assert!(received.is_empty());
    message
}

/// Encodes a frame with one message, in hexadecimal.
fn encode_frame(encode: impl FnOnce(&mut BytesMut)) -> String {
    let mut out = BytesMut::new();
    frame::put(&mut out, encode);
    to_hex(&out)
}

#[test]
fn handshakes_match_real_clients_and_servers() {
    let new = "0000002d000000000000000000000000000075300000000000000000000000100000000000000000000000000000000000";
    let request = ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: 30_000,
        session_id: 0,
        password: Some(&[0; 16]),
        read_only: Some(false),
    };
    assert_eq!(ConnectRequest::decode(&decode_frame(new)), Ok(request));
    assert_eq!(encode_frame(|out| request.encode(out)), new);

    let resumed = "0000002c000000000000000000000010000075300100012345670000000000104be494d27cc739baa123244a251a7415";
    let password = password(SessionId(SESSION)).0;
    let request = ConnectRequest {
        last_zxid_seen: Zxid(0x10),
        session_id: SESSION,
        password: Some(&password),
        read_only: None,
        ..request
    };
    assert_eq!(ConnectRequest::decode(&decode_frame(resumed)), Ok(request));
    assert_eq!(encode_frame(|out| request.encode(out)), resumed);

    let granted = "0000002500000000000075300100012345670000000000104be494d27cc739baa123244a251a741500";
    let response = ConnectResponse {
        protocol_version: 0,
        timeout_ms: 30_000,
        session_id: SESSION,
        password,
        read_only: Some(false),
    };
    assert_eq!(ConnectResponse::decode(&decode_frame(granted)), Ok(response));
    assert_eq!(encode_frame(|out| response.encode(out)), granted);
    let expired = "0000002500000000000000000000000000000000000000100000000000000000000000000000000000";
    assert_eq!(encode_frame(|out| ConnectResponse::expired(Some(false)).encode(out)), expired);
}

#[test]
fn passwords_match_zookeeper() {
    let check = |id, expected| assert_eq!(to_hex(&password(SessionId(id)).0), expected);
    check(1, "054cc74a37327db215e702e20c73f005");
    check(0x1_0000_0000_0000, "f22acd4a97e69d6d20a49bb638eadb38");
    check(SESSION, "4be494d27cc739baa123244a251a7415");
}

#[test]
fn requests_match_real_clients() {
    let open = Acl { perms: 31, scheme: "world".into(), id: "anyone".into() };
    let create = Create {
        opcode: OpCode::Create,
        path: "/a".into(),
        data: Some(b"x"),
        acl: Some(Vec::from([open])),
        flags: 0,
        ttl_ms: 0,
    };
    let check = |frame: &str, xid, request: Request<'_>| {
        let message = decode_frame(frame);
        let mut reader = Reader::new(&message);
        let header = RequestHeader::decode(&mut reader).unwrap();
        assert_eq!(header, RequestHeader { xid, opcode: request.opcode().number() });
        assert_eq!(Request::decode(request.opcode(), &mut reader), Ok(request.clone()));
        assert!(reader.rest().is_empty());
        assert_eq!(
            encode_frame(|out| {
                header.encode(out);
                request.encode(out);
            }),
            frame
        );
    };
    check(
        "000000320000000100000001000000022f610000000178000000010000001f00000005776f726c6400000006616e796f6e6500000000",
        1,
        Request::Create(create),
    );
    check("0000000f0000000200000004000000022f6101", 2, Request::GetData { path: "/a".into(), watch: true });
    check("00000008fffffffe0000000b", -2, Request::Ping);
    let credentials = Some(&b"user1:12345"[..]);
    check(
        "00000025fffffffc0000006400000000000000066469676573740000000b75736572313a3132333435",
        -4,
        Request::Auth { kind: 0, scheme: "digest".into(), credentials },
    );
    check(
        "0000003b000000030000000e0000000d00ffffffff000000022f61000000000000000500ffffffff000000022f61ffffffffffffffffffffffff01ffffffff",
        3,
        Request::Multi(Vec::from([
            Request::Check { path: "/a".into(), version: 0 },
            Request::SetData { path: "/a".into(), data: None, version: -1 },
        ])),
    );
    check("0000000800000004fffffff5", 4, Request::CloseSession);
}

#[test]
fn replies_match_real_server() {
    let check = |frame: &str, header: ReplyHeader, opcode, response: Response<'_>| {
        let message = decode_frame(frame);
        let mut reader = Reader::new(&message);
        assert_eq!(ReplyHeader::decode(&mut reader), Ok(header));
        if header.error == 0 {
            assert_eq!(Response::decode(opcode, &mut reader), Ok(response.clone()));
        }
        assert!(reader.rest().is_empty());
        assert_eq!(
            encode_frame(|out| {
                header.encode(out);
                response.encode(out);
            }),
            frame
        );
    };
    let header = |xid, zxid, error| ReplyHeader { xid, zxid: Zxid(zxid), error };
    check(
        "0000001600000001000000000000000200000000000000022f61",
        header(1, 2, 0),
        OpCode::Create,
        Response::Path("/a".into()),
    );
    check("00000010000000020000000000000002ffffff9b", header(2, 2, -101), OpCode::GetData, Response::Empty);
    check("00000010fffffffe000000000000000200000000", header(-2, 2, 0), OpCode::Ping, Response::Empty);
    check(
        "0000003300000003000000000000000400000000ffffffff00ffffff99ffffff99ffffffff00fffffffefffffffeffffffff01ffffffff",
        header(3, 4, 0),
        OpCode::Multi,
        Response::Multi(Vec::from([OpResult::Error(-103), OpResult::Error(-2)])),
    );
    let message = decode_frame("0000001effffffff0000000000000003000000000000000300000003000000022f61");
    let mut reader = Reader::new(&message);
    assert_eq!(ReplyHeader::decode(&mut reader), Ok(header(-1, 3, 0)));
    let notification = Notification { kind: Notification::DATA_CHANGED, path: "/a".into() };
    assert_eq!(Notification::decode(&mut reader), Ok(notification));
}

#[test]
fn frame_is_taken_when_complete() {
    let mut received = BytesMut::new();
    for byte in from_hex("00000008fffffffe0000000b") {
        assert_eq!(frame::take(&mut received, 8), Ok(None));
        received.put_u8(byte);
    }
    assert_eq!(frame::take(&mut received, 7), Err(frame::BadLength(8)));
    assert_eq!(frame::take(&mut received, 8), Ok(Some(from_hex("fffffffe0000000b"))));
    received.put_i32(-1);
    assert_eq!(frame::take(&mut received, 8), Err(frame::BadLength(-1)));
}

#[test]
fn invalid_lengths_and_operations_are_rejected() {
    let decode = |opcode, hex: &str| Request::decode(opcode, &mut Reader::new(&from_hex(hex))).err();
    assert_eq!(decode(OpCode::GetAcl, "7fffffff"), Some(DecodeError::Truncated));
    assert_eq!(decode(OpCode::GetAcl, "fffffffe"), Some(DecodeError::Length(-2)));
    // A hundred million paths in twelve bytes.
    assert_eq!(decode(OpCode::SetWatches, "000000000000000005f5e100"), Some(DecodeError::Truncated));
    // A read among writes, and a write among reads.
    assert_eq!(decode(OpCode::Multi, "0000000400ffffffff000000022f6100"), Some(DecodeError::Operation(4)));
    assert_eq!(decode(OpCode::MultiRead, "0000000200ffffffff000000022f61ffffffff"), Some(DecodeError::Operation(2)));
}

#[test]
fn opcodes_round_trip() {
    for opcode in OpCode::ALL {
        assert_eq!(OpCode::from_number(opcode.number()), Some(opcode));
    }
    let known = (-1_000..1_000).filter(|number| OpCode::from_number(*number).is_some()).count();
    assert_eq!(known, OpCode::ALL.len());
}

/// If `body` is a valid request or response, encodes and decodes it again, and compares the results.
fn check_round_trip(opcode: OpCode, body: &[u8]) {
    if let Ok(request) = Request::decode(opcode, &mut Reader::new(body)) {
        let mut again = BytesMut::new();
        request.encode(&mut again);
        assert!(again.len() <= body.len());
        assert_eq!(Request::decode(opcode, &mut Reader::new(&again)), Ok(request));
    }
    if let Ok(response) = Response::decode(opcode, &mut Reader::new(body)) {
        let mut again = BytesMut::new();
        response.encode(&mut again);
        assert_eq!(Response::decode(opcode, &mut Reader::new(&again)), Ok(response));
    }
}

/// Bytes that look like the fields of a message: small numbers, valid lengths, texts.
fn any_fields() -> impl Strategy<Value = Vec<u8>> {
    let part = prop_oneof![
        4 => (-2i32..20).prop_map(|number| number.to_be_bytes().to_vec()),
        2 => "/[a-c]{0,2}".prop_map(|text| [&(text.len() as i32).to_be_bytes()[..], text.as_bytes()].concat()),
        1 => any::<Vec<u8>>(),
        1 => any::<bool>().prop_map(|value| Vec::from([value.into()])),
        1 => Just(Vec::from([0xff; 4])),
    ];
    proptest::collection::vec(part, 0..12).prop_map(|parts| parts.concat())
}

proptest! {
    #[test]
    fn messages_round_trip(body in any_fields(), index in 0..OpCode::ALL.len()) {
        check_round_trip(OpCode::ALL[index], &body);
    }

    #[test]
    fn stat_round_trips(ids in any::<[u64; 4]>(), times in any::<[i64; 2]>(), versions in any::<[i32; 3]>()) {
        let stat = Stat {
            czxid: Zxid(ids[0]),
            mzxid: Zxid(ids[1]),
            pzxid: Zxid(ids[2]),
            ephemeral_owner: quorate_types::SessionId(ids[3]),
            ctime_ms: times[0],
            mtime_ms: times[1],
            version: versions[0],
            cversion: versions[1],
            aversion: versions[2],
            data_length: 7,
            num_children: 9,
        };
        let mut out = BytesMut::new();
        Response::Stat(stat).encode(&mut out);
        prop_assert_eq!(Response::decode(OpCode::SetData, &mut Reader::new(&out)), Ok(Response::Stat(stat)));
    }

    #[test]
    fn set_watches_round_trips(
        zxid in any::<u64>(),
        paths in proptest::collection::vec("/[a-z]{1,9}", 0..9),
        with_persistent: bool,
    ) {
        let texts = || paths.iter().map(|path| path.as_str().into()).collect::<Vec<_>>();
        let persistent = with_persistent.then(|| [texts(), texts()]);
        let data = texts();
        let exist = Vec::new();
        let child = texts();
        let watches = SetWatches { relative_zxid: Zxid(zxid), data, exist, child, persistent };
        let request = Request::SetWatches(watches);
        let mut out = BytesMut::new();
        request.encode(&mut out);
        prop_assert_eq!(Request::decode(request.opcode(), &mut Reader::new(&out)), Ok(request.clone()));
    }
}
