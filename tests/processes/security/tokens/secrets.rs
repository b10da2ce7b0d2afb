//! The search for secrets in everything that servers show: it finds each kind, and nothing in ordinary lines.

use std::panic::catch_unwind;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use http::{HeaderMap, HeaderValue};
use quorate_proto::v1;
use quorate_tests::harness::zookeeper::DIGEST_CREDENTIALS;
use quorate_tests::harness::{Server, ServerOptions};
use rcgen::KeyPair;

use super::issuer::{Issuer, SCOPES};

/// Lines of logs, of an audit log, of metrics, and an error.
const ORDINARY: &str = r#"
2026-12-21T16:43:09.314126Z  INFO quorate_server::connections::descriptors: file descriptors open_files_max=20000
2026-12-21T16:43:09.320951Z  INFO quorate_server::server::data: data directory initialized data_dir=/tmp/quorate-test-WAbb4m/data cluster=5a1cae77224bc7ff
2026-12-21T16:43:09.377645Z  INFO quorate_server::peers::dial: peer unreachable peer=2 error=cannot connect to 127.0.0.1:41115: Connection refused (os error 111)
2026-12-21T16:43:09.075950Z  INFO quorate_server::telemetry::status_reporter: waiting for founding members awaited=[1, 2, 3, 4, 5, 6, 7]
2026-12-21T18:24:25.774913Z  INFO quorate_server::grpc::credentials: credentials refused client=None error=this server requires a token: send it in the header `authorization: Bearer TOKEN`
2026-12-21T18:24:19.138279Z DEBUG Connection{peer=Client}: h2::codec::framed_write: send frame=WindowUpdate { stream_id: StreamId(0), size_increment: 196609 }
2026-12-21T18:43:50.430205Z DEBUG Connection{peer=Server}: h2::codec::framed_write: send frame=Ping { ack: false, payload: [59, 124, 219, 112, 14, 239, 46, 11] }
2026-12-21T18:24:19.138279Z DEBUG quorate: session=SessionCredential(0x1) secret=SessionSecret(..) digest=4bf92f3577b34da6a3ce929d0e0e4736
{"time":"2026-12-21T18:24:25.774Z","server":4,"api":"http","action":"session","result":"AUTH_FAILED","reason":"secret"}
quorate_callers_total{proof="none"} 12345678901234567890
quorate: wrong password: -----BEGIN PUBLIC KEY----- is not a secret
"#;

#[test]
fn each_kind_of_secret_is_found_and_shortened() {
    let token = Issuer::new(&[]).token(&SCOPES);
    let parts: Vec<&str> = token.split('.').collect();
    let pem = KeyPair::generate().unwrap().serialize_pem();
    let mut headers = HeaderMap::new();
    headers.insert("authorization", HeaderValue::from_static("Basic bWU6cGFzc3dvcmQ="));
    let secret: [u8; 16] = std::array::from_fn(|index| (index * 73 + 5) as u8);
    let credential = v1::SessionCredential { session_id: 1, secret: secret.to_vec().into() };
    let password = DIGEST_CREDENTIALS[0];
    for text in [
        token.as_str(),
        parts[1],
        parts[2],
        pem.lines().next().unwrap(),
        pem.lines().nth(1).unwrap(),
        &format!("{headers:?}"),
        "Authorization: Bearer opaque-token",
        password,
        &format!("{:?}", password.as_bytes()),
        &URL_SAFE_NO_PAD.encode(secret),
        &STANDARD.encode(secret),
        &format!("{secret:?}"),
        &format!("{credential:?}"),
    ] {
        let found = Server::find_secret(format!("{ORDINARY}client sent {text}\n{ORDINARY}"));
        let found = found.unwrap_or_else(|| panic!("not found: {text}"));
        let number = ORDINARY.lines().count() + 1;
        assert!(found.starts_with(&format!("{number}: client sent ")) && !found.contains(text), "{found}");
    }
}

#[test]
fn ordinary_lines_have_no_secret() {
    assert_eq!(Server::find_secret(ORDINARY), None);
}

#[test]
fn server_that_writes_a_secret_fails_its_test() {
    let token = Issuer::new(&[]).token(&SCOPES);
    for file in ["log", "audit"] {
        let script = format!("echo 'client sent {token}' >> {file}; exec \"$0\" \"$@\"");
        let wrapper = ["sh", "-c", &script].map(str::to_owned).to_vec();
        let failed = catch_unwind(|| drop(Server::start_with(ServerOptions { wrapper, ..ServerOptions::default() })));
        let message = failed.unwrap_err().downcast::<String>().unwrap();
        assert!(message.contains(&format!("/{file}:1: client sent eyJ")) && !message.contains(&token), "{message}");
    }
}
