//! Invalid protocol data: random bytes, broken HTTP/2, truncated messages. The server at most closes the connection on
//! which such data arrive.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use quorate_proto::v1;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_simulation::report;
use quorate_tests::harness::Server;

use crate::apis::bad_input::check_serving;
use crate::random::Random;

const ROUNDS: usize = 100;

/// The HTTP/2 connection preface, and an empty SETTINGS frame.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// Types and flags of HTTP/2 frames.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const NO_FLAGS: u8 = 0;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// The stream of the only call on a connection.
const STREAM: u32 = 1;

/// Timeout of a read that waits for the end of a connection. The server may also wait for more data.
const READ_TIMEOUT: Duration = Duration::from_millis(20);

#[tokio::test]
async fn garbage_affects_only_its_own_connection() {
    let mut random = Random::new("garbage");
    let server = Server::start();
    let before = server.stats();
    // A valid connection, which has to stay open.
    let mut valid_client = ZnodeServiceClient::new(server.grpc().await);
    let rounds = ROUNDS * report::scale();
    let mut open = Vec::new();
    for round in 0..rounds {
        let bytes = make_garbage(round, &mut random);
        for api in ["grpc", "http"] {
            let mut stream = TcpStream::connect(server.address(api)).expect("the server accepts connections");
            stream.set_read_timeout(Some(READ_TIMEOUT)).unwrap();
            stream.set_write_timeout(Some(Duration::from_secs(5))).unwrap();
            // The server may close the connection before it has read everything.
            let _ = stream.write_all(&bytes);
            // Every eleventh, so that connections with each of the ten kinds of garbage stay open.
            if round % 11 == 0 {
                open.push(stream);
                continue;
            }
            // The server closes the connection, or waits for more data.
            if let Err(error) = stream.read_to_end(&mut Vec::new()) {
                let expected =
                    [ErrorKind::WouldBlock, ErrorKind::TimedOut, ErrorKind::ConnectionReset, ErrorKind::BrokenPipe];
                assert!(expected.contains(&error.kind()), "{error}");
            }
        }
        if round % 20 == 0 {
            let request = v1::GetRequest { path: "/".into(), options: None };
            valid_client.get(request).await.expect("the valid connection stays open");
        }
    }
    let during = server.stats();
    drop(open);
    check_serving(&server).await;
    let log = server.log();
    assert!(!log.contains("panicked"), "{log}");
    report::note(&format!(
        "garbage: {} connections with garbage; before: {before}; during: {during}; after: {}",
        2 * rounds,
        server.stats()
    ));
}

/// Returns invalid data. There are ten kinds, which alternate by `round`.
fn make_garbage(round: usize, random: &mut Random) -> Vec<u8> {
    let length = random.between(1, 3_000) as usize;
    match round % 10 {
        0 => random.bytes(length),
        1 => PREFACE[..random.between(1, PREFACE.len() as u64) as usize].to_vec(),
        2 => [PREFACE, &random.bytes(length)].concat(),
        3 => [PREFACE, &frame(random.next() as u8 % 12, random.next() as u8, random.next() as u32, random.bytes(200))]
            .concat(),
        // The header of a 16 MiB frame, without the frame.
        4 => [PREFACE, &[0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 1]].concat(),
        // The headers of a call, and a truncated message.
        5 => call_with_message(NO_FLAGS, [0, 0, 0, 1, 0], random),
        // A complete call with an invalid message.
        6 => call_with_message(END_STREAM, [0, 0, 0, 0, 10], random),
        // A compressed message without an agreed compression.
        7 => call_with_message(END_STREAM, [1, 0, 0, 0, 10], random),
        8 => [
            &b"GET /v1/znodes/ HTTP/1.1\r\nhost: localhost\r\ncontent-length: 99999999999999999999\r\n\r\n"[..],
            &random.bytes(length),
        ]
        .concat(),
        _ => [
            &b"PUT /v1/znodes/cut HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\nfffffff\r\n"[..],
            &random.bytes(length),
        ]
        .concat(),
    }
}

/// A call with a message of 10 random bytes. `prefix` has the message's compression flag and its stated length.
fn call_with_message(flags: u8, prefix: [u8; 5], random: &mut Random) -> Vec<u8> {
    let message = [&prefix[..], &random.bytes(10)].concat();
    [PREFACE, &call_headers(), &frame(DATA, flags, STREAM, message)].concat()
}

/// An HTTP/2 frame.
fn frame(kind: u8, flags: u8, stream: u32, payload: Vec<u8>) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    let mut bytes = vec![length[1], length[2], length[3], kind, flags];
    bytes.extend_from_slice(&stream.to_be_bytes());
    bytes.extend(payload);
    bytes
}

/// A HEADERS frame that starts a `Get` call. The headers are not compressed.
fn call_headers() -> Vec<u8> {
    let headers = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", "/quorate.v1.ZnodeService/Get"),
        (":authority", "localhost"),
        ("content-type", "application/grpc"),
        ("te", "trailers"),
    ];
    let mut block = Vec::new();
    for (name, value) in headers {
        block.extend([0, name.len() as u8]);
        block.extend(name.as_bytes());
        block.push(value.len() as u8);
        block.extend(value.as_bytes());
    }
    frame(HEADERS, END_HEADERS, STREAM, block)
}
