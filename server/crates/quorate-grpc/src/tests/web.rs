//! Tests of gRPC-Web with an HTTP/1 client.

use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_REQUEST_METHOD, CONTENT_TYPE, HOST,
    ORIGIN,
};
use http::{HeaderMap, Method, Request, Response};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use prost::Message;
use quorate_net::connections::connection::Connection;
use quorate_proto::v1;
use quorate_types::{Reply, Stat, Zxid};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;

use super::mock_driver::MockDriver;
use crate::{Api, Config};

const PAGE: &str = "https://page.example";
const GET: &str = "/quorate.v1.ZnodeService/Get";
const GRPC_WEB: &str = "application/grpc-web+proto";

fn api() -> (MockDriver, Api) {
    MockDriver::new(Config { web_origins: vec![PAGE.to_owned()], ..Config::default() })
}

fn open(api: &Api) -> DuplexStream {
    let (near, far) = tokio::io::duplex(64 * 1024);
    let api = api.clone();
    let connection = Connection::new(None, &CancellationToken::new());
    tokio::spawn(async move { api.serve(far, connection, Vec::new(), CancellationToken::new()).await });
    near
}

async fn connect(api: &Api) -> SendRequest<Body> {
    let (client, connection) = handshake(TokioIo::new(open(api))).await.unwrap();
    tokio::spawn(connection);
    client
}

/// Encodes a message with its prefix.
fn with_prefix(message: &impl Message) -> Vec<u8> {
    let bytes = message.encode_to_vec();
    [&[0], &(bytes.len() as u32).to_be_bytes()[..], &bytes].concat()
}

fn get_a(content_type: &str, origin: Option<&str>) -> Request<Body> {
    let message = with_prefix(&v1::GetRequest { path: "/a".into(), options: None });
    let mut request = Request::post(GET).header(HOST, "localhost").header(CONTENT_TYPE, content_type);
    if let Some(origin) = origin {
        request = request.header(ORIGIN, origin);
    }
    request.body(Body::new(http_body_util::Full::from(message))).unwrap()
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).map_or("", |value| value.to_str().unwrap())
}

/// Replies to the next call, a Get.
async fn reply_to_get(driver: &mut MockDriver) {
    let (tag, _) = driver.call().await;
    driver.reply(tag, Zxid(6), Ok(Reply::Data { data: Some("hello".into()), stat: Stat::default() }));
}

async fn call(client: &mut SendRequest<Body>, driver: &mut MockDriver, request: Request<Body>) -> Response<Incoming> {
    let (response, ()) = tokio::join!(client.send_request(request), reply_to_get(driver));
    response.unwrap()
}

#[tokio::test]
async fn allowed_origin_can_call_and_gets_trailers_in_the_body() {
    let (mut driver, api) = api();
    let mut client = connect(&api).await;
    let preflight = Request::builder().method(Method::OPTIONS).uri(GET).header(HOST, "localhost").header(ORIGIN, PAGE);
    let names = "authorization,quorate-tenant,x-grpc-web,x-requested-with";
    let preflight = preflight.header("access-control-request-headers", names);
    let preflight = preflight.header(ACCESS_CONTROL_REQUEST_METHOD, "POST").body(Body::empty()).unwrap();
    let response = client.send_request(preflight).await.unwrap();
    assert_eq!(
        (response.status().as_u16(), text(response.headers(), ACCESS_CONTROL_ALLOW_ORIGIN.as_str())),
        (204, PAGE)
    );
    assert_eq!(text(response.headers(), ACCESS_CONTROL_ALLOW_HEADERS.as_str()), names);

    let response = call(&mut client, &mut driver, get_a(GRPC_WEB, Some(PAGE))).await;
    assert_eq!(response.status(), 200);
    assert_eq!(text(response.headers(), "content-type"), GRPC_WEB);
    assert_eq!(text(response.headers(), "access-control-allow-origin"), PAGE);
    let body = response.into_body().collect().await.unwrap().to_bytes();
    let length = u32::from_be_bytes(body[1..5].try_into().unwrap()) as usize;
    let (message, trailers) = body[5..].split_at(length);
    assert_eq!(v1::GetResponse::decode(message).unwrap().data.as_deref(), Some(&b"hello"[..]));
    assert_eq!(trailers[0], 0x80, "the trailers follow the message");
    assert!(String::from_utf8_lossy(&trailers[5..]).contains("grpc-status:0"), "{trailers:?}");
}

#[tokio::test]
async fn connection_stays_usable_if_the_last_chunk_follows_the_response() {
    const LAST_CHUNK: &[u8] = b"0\r\n\r\n";
    let (mut driver, api) = api();
    let mut socket = open(&api);
    let message = with_prefix(&v1::GetRequest { path: "/a".into(), options: None });
    let headers = format!("host: localhost\r\ncontent-type: {GRPC_WEB}\r\ntransfer-encoding: chunked");
    let head = format!("POST {GET} HTTP/1.1\r\n{headers}\r\n\r\n{:x}\r\n", message.len());
    for _ in 0..3 {
        socket.write_all(&[head.as_bytes(), &message, b"\r\n"].concat()).await.unwrap();
        reply_to_get(&mut driver).await;
        let mut response = Vec::new();
        while !response.ends_with(&[b"\r\n", LAST_CHUNK].concat()) {
            response.push(socket.read_u8().await.unwrap());
        }
        assert!(String::from_utf8_lossy(&response).contains("hello"), "{response:?}");
        socket.write_all(LAST_CHUNK).await.expect("the connection is open");
    }
}

#[tokio::test]
async fn rejects_other_origins() {
    let (_driver, api) = api();
    for origin in ["https://evil.example", "https://page.example:1", "http://localhost", "null", ""] {
        for content_type in [GRPC_WEB, "application/grpc"] {
            let mut client = connect(&api).await;
            let refused = client.send_request(get_a(content_type, Some(origin))).await.unwrap();
            assert_eq!((refused.status().as_u16(), refused.headers().get("access-control-allow-origin")), (403, None));
        }
    }
}

#[tokio::test]
async fn requests_without_origin_are_allowed() {
    let (mut driver, api) = api();
    let mut client = connect(&api).await;
    let response = call(&mut client, &mut driver, get_a(GRPC_WEB, None)).await;
    assert_eq!((response.status().as_u16(), response.headers().get("access-control-allow-origin")), (200, None));
}

#[tokio::test]
async fn rejects_plain_grpc_over_http_1() {
    let (_driver, api) = api();
    let mut client = connect(&api).await;
    for content_type in ["application/grpc", "application/grpc+proto", "text/plain"] {
        let refused = client.send_request(get_a(content_type, Some(PAGE))).await.unwrap();
        assert_eq!(refused.status(), 415, "{content_type}");
        let message = refused.into_body().collect().await.unwrap().to_bytes();
        assert!(message.ends_with(b"by default 7180\n"), "{message:?}");
    }
}
