//! Valid requests in an unusual envelope: with trailers, or with a long authority.

use bytes::Bytes;
use h2::client::Builder;
use http::{HeaderMap, HeaderValue, Request, StatusCode, Uri};
use quorate_tests::harness::{Gateway, Server, http2, wait};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// An empty message, which is a valid `ListProvidersRequest`.
const MESSAGE: &[u8] = &[0; 5];

#[tokio::test]
async fn trailers_of_a_grpc_request_are_ignored() {
    let server = Server::start();
    let (mut requests, _connection) = http2::connect(server.address("grpc"), &Builder::new()).await;
    for (status, details) in [("0", "!"), ("13", "")] {
        let head = http2::grpc_head("ClusterService/ListProviders").body(()).unwrap();
        let (response, mut upload) = requests.send_request(head, false).unwrap();
        upload.send_data(Bytes::from_static(MESSAGE), false).unwrap();
        let mut trailers = HeaderMap::new();
        trailers.insert("grpc-status", HeaderValue::from_static(status));
        trailers.insert("grpc-status-details-bin", HeaderValue::from_static(details));
        upload.send_trailers(trailers).unwrap();
        let mut body = wait::on("the response", response).await.unwrap().into_body();
        wait::on("the message", body.data()).await.expect("the call succeeds").unwrap();
        assert_eq!(wait::on("the status", body.trailers()).await.unwrap().unwrap()["grpc-status"], "0");
    }
}

#[tokio::test]
async fn trailers_of_a_grpc_web_request_are_ignored() {
    let server = Server::start();
    for (content_type, message) in [("grpc-web", MESSAGE), ("grpc-web-text", b"AAAAAAA=")] {
        let head = format!(
            "POST /quorate.v1.ClusterService/ListProviders HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\
             content-type: application/{content_type}\r\ntransfer-encoding: chunked\r\n\r\n{:x}\r\n",
            message.len()
        );
        let end = b"\r\n0\r\ngrpc-status: 0\r\ngrpc-status-details-bin: !\r\n\r\n";
        let mut socket = TcpStream::connect(server.address("grpc")).await.unwrap();
        socket.write_all(&[head.as_bytes(), message, end].concat()).await.unwrap();
        let mut response = Vec::new();
        wait::on("the response", socket.read_to_end(&mut response)).await.unwrap();
        let response = String::from_utf8_lossy(&response);
        assert!(response.contains("grpc-status:0"), "{response}");
    }
}

#[tokio::test]
async fn authority_counts_towards_the_limit_of_the_header() {
    let server = Server::start();
    let gateway = Gateway::start(&[server.address("grpc")], &[]);
    for address in [server.address("http"), gateway.address()] {
        let (mut requests, _connection) = http2::connect(address, &Builder::new()).await;
        let long = format!("localhost:{}", "0".repeat(66_000));
        for (authority, expected) in
            [(&*long, StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE), ("localhost", StatusCode::OK)]
        {
            let uri = Uri::builder().scheme("http").authority(authority).path_and_query("/v1/json/znodes/");
            let head = Request::get(uri.build().unwrap()).body(()).unwrap();
            let (response, _) = requests.send_request(head, true).unwrap();
            assert_eq!(wait::on("the response", response).await.unwrap().status(), expected);
        }
    }
}
