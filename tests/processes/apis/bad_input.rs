//! Requests that the server has to reject, in valid HTTP and gRPC: each gets its specified error, and changes no znode.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use http::Method;
use prost::Message;
use quorate_proto::v1;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_simulation::report;
use quorate_tests::harness::{HttpResponse, RestClient, Server};
use quorate_types::limits::{DATA_BYTES_MAX, MULTI_OPS_MAX};
use tonic::metadata::BinaryMetadataValue;
use tonic::{Code, Request, Status};
use tonic_types::StatusExt;

/// A request (method, target, headers, body), with the expected status and reason.
type RejectedRequest<'a> = (Method, &'a str, &'a [(&'a str, &'a str)], &'a str, u16, &'a str);

/// A session secret in the right format: 16 bytes in base64.
const SECRET: &str = "AAECAwQFBgcICQoLDA0ODw";

#[tokio::test]
async fn rejected_http_requests_get_problem_documents() {
    let server = Server::start();
    let rest = server.rest();
    let before = server.stats();
    let envelope = &[("content-type", "application/vnd.quorate+json")];
    let requests: &[RejectedRequest<'_>] = &[
        (Method::GET, "/v1/znodes/%zz", &[], "", 400, "INVALID_PATH"),
        (Method::GET, "/v1/znodes/a%00b", &[], "", 400, "INVALID_PATH"),
        (Method::GET, "/v1/znodes/%ff%fe", &[], "", 400, "INVALID_PATH"),
        (Method::GET, "/v1/znodes/a//b", &[], "", 400, "INVALID_PATH"),
        (Method::GET, "/v1/znodes/a%2F%2Fb", &[], "", 400, "INVALID_PATH"),
        (Method::GET, "/v1/znodes/a%2F..%2Fb", &[], "", 400, "INVALID_PATH"),
        (Method::PUT, "/v1/znodes/trailing/", &[], "x", 400, "INVALID_PATH"),
        (Method::GET, "/v1/znodes/nowhere", &[], "", 404, "NO_NODE"),
        (Method::GET, "/v1/children/nowhere", &[], "", 404, "NO_NODE"),
        (Method::POST, "/v1/znodes/no/parent", &[], "x", 409, "NO_PARENT"),
        (Method::POST, "/v1/znodes/a?mode=eternal", &[], "x", 400, "BAD_ARGUMENTS"),
        (Method::POST, "/v1/znodes/a?mode=ttl", &[], "x", 400, "BAD_ARGUMENTS"),
        (Method::POST, "/v1/znodes/a?moed=ttl", &[], "x", 400, "BAD_ARGUMENTS"),
        (Method::POST, "/v1/znodes/a?mode=ephemeral", &[], "x", 409, "SESSION_REQUIRED"),
        (Method::PUT, "/v1/znodes/a?version=soon", &[], "x", 400, "BAD_ARGUMENTS"),
        (Method::PUT, "/v1/znodes/zookeeper?version=77", &[], "x", 412, "BAD_VERSION"),
        (Method::PUT, "/v1/znodes/a", envelope, "{\"data\":", 400, "BAD_ARGUMENTS"),
        (Method::PUT, "/v1/znodes/a", envelope, "[1,2]", 400, "BAD_ARGUMENTS"),
        (Method::PUT, "/v1/znodes/a", envelope, "{\"data\":\"x\",\"encoding\":\"rot13\"}", 400, "BAD_ARGUMENTS"),
        (Method::PUT, "/v1/znodes/a", &[("if-match", "no quotes")], "x", 400, "BAD_ARGUMENTS"),
        (Method::GET, "/v1/znodes/a", &[("quorate-min-zxid", "yesterday")], "", 400, "BAD_ARGUMENTS"),
        (Method::GET, "/v1/znodes/a", &[("quorate-session", "0x1")], "", 400, "BAD_ARGUMENTS"),
        (Method::GET, "/v1/watch", &[], "", 400, "BAD_ARGUMENTS"),
        (Method::GET, "/v1/watch?path=relative", &[], "", 400, "INVALID_PATH"),
        (Method::GET, "/v1/watch?path=/a&from=here", &[], "", 400, "BAD_ARGUMENTS"),
        (Method::GET, "/v1/children/?limit=0", &[], "", 400, "BAD_ARGUMENTS"),
        (Method::GET, "/v1/children/?page_token=forged", &[], "", 400, "BAD_ARGUMENTS"),
        (Method::DELETE, "/v1/znodes/", &[], "", 400, "BAD_ARGUMENTS"),
        (
            Method::POST,
            "/v1/sessions",
            &[("content-type", "application/json")],
            "{\"timeout\":1}",
            400,
            "BAD_ARGUMENTS",
        ),
        (Method::DELETE, "/v1/sessions/0x77", &[("quorate-session-secret", SECRET)], "", 409, "SESSION_EXPIRED"),
    ];
    for (method, target, headers, body, status, reason) in requests {
        let response = rest.send(method.clone(), target, headers, *body).await.unwrap();
        check_problem(&response, *status, reason, &format!("{method} {target} {body}"));
    }
    let wrong_method = rest.send(Method::PATCH, "/v1/znodes/a", &[], "").await.unwrap();
    assert_eq!(wrong_method.status, 405);
    assert_eq!(rest.get("/v2/nothing").await.unwrap().status, 404);
    check_large_bodies(&rest).await;
    assert_eq!(rest.get("/v1/znodes/a").await.unwrap().status, 404, "a rejected request has created a znode");
    check_serving(&server).await;
    // Besides the list, there are a wrong method, an unknown route, and two large bodies.
    report::note(&format!(
        "bad input: {} rejected HTTP requests; server before: {before}; after: {}",
        requests.len() + 4,
        server.stats()
    ));
}

async fn check_large_bodies(rest: &RestClient) {
    let body = vec![b'x'; quorate_types::limits::DATA_BYTES_MAX + 1];
    let response = rest.put("/v1/znodes/a", body).await.unwrap();
    check_problem(&response, 413, "TOO_LARGE", "a body one byte above the limit");
    // The server may close the connection before the whole body is sent.
    if let Ok(response) = rest.put("/v1/znodes/a", vec![b'x'; 64 << 20]).await {
        assert_eq!(response.status, 413);
    }
}

fn check_problem(response: &HttpResponse, status: u16, reason: &str, request: &str) {
    let text = String::from_utf8_lossy(&response.body);
    assert_eq!((response.status.as_u16(), response.reason().as_str()), (status, reason), "{request}: {text}");
    assert_eq!(response.header("content-type"), "application/problem+json", "{request}");
}

fn check_too_large(status: &Status, field: &str) {
    check_status(status, Code::InvalidArgument, "TOO_LARGE");
    let details = status.get_error_details();
    let fields = details.bad_request().map(|bad| bad.field_violations.iter().map(|bad| &*bad.field).collect());
    assert_eq!(fields, Some(vec![field]), "{status:?}");
}

#[tokio::test]
async fn rejected_grpc_requests_get_reasons() {
    let server = Server::start();
    let channel = server.grpc().await;
    let mut znodes = ZnodeServiceClient::new(channel.clone());
    let get = |path: &str| v1::GetRequest { path: path.to_owned(), options: None };

    // Invalid session metadata.
    let in_session = |id: &str, secret: &[u8]| {
        let mut request = Request::new(get("/"));
        request.metadata_mut().insert("quorate-session-id", id.parse().unwrap());
        request.metadata_mut().insert_bin("quorate-session-secret-bin", BinaryMetadataValue::from_bytes(secret));
        request
    };
    check_status(
        &znodes.get(in_session("77", &[7; 16])).await.unwrap_err(),
        Code::FailedPrecondition,
        "SESSION_EXPIRED",
    );
    check_status(&znodes.get(in_session("xyz", &[7; 16])).await.unwrap_err(), Code::InvalidArgument, "BAD_ARGUMENTS");
    check_status(&znodes.get(in_session("77", &[7; 3])).await.unwrap_err(), Code::InvalidArgument, "BAD_ARGUMENTS");

    // A session with a wrong secret, and with the right secret.
    let opened = SessionServiceClient::new(channel.clone()).open(v1::OpenRequest { timeout_ms: 300_000 }).await;
    let opened = opened.unwrap().into_inner();
    let forged = in_session(&format!("{:x}", opened.session_id), &[0; 16]);
    check_status(&znodes.get(forged).await.unwrap_err(), Code::Unauthenticated, "AUTH_FAILED");
    let owned = in_session(&format!("{:x}", opened.session_id), &opened.secret);
    znodes.get(owned).await.unwrap();

    // Undefined enum values, an id of the wrong length, and an empty ACL.
    let unknown_mode = v1::CreateRequest { path: "/a".into(), mode: 99, ..v1::CreateRequest::default() };
    check_status(&znodes.create(unknown_mode).await.unwrap_err(), Code::InvalidArgument, "BAD_ARGUMENTS");
    let options = Some(v1::RequestOptions { consistency: 99, ..v1::RequestOptions::default() });
    let unknown_consistency = v1::GetRequest { path: "/".into(), options };
    check_status(&znodes.get(unknown_consistency).await.unwrap_err(), Code::InvalidArgument, "BAD_ARGUMENTS");
    let short_id = v1::RequestId { client_id: vec![1, 2, 3].into(), sequence: 1, acknowledged_through: 0 };
    let options = Some(v1::RequestOptions { request_id: Some(short_id), ..v1::RequestOptions::default() });
    let with_short_id = v1::CreateRequest { path: "/a".into(), options, ..v1::CreateRequest::default() };
    check_status(&znodes.create(with_short_id).await.unwrap_err(), Code::InvalidArgument, "BAD_ARGUMENTS");
    let no_acl = v1::SetAclRequest { path: "/".into(), ..v1::SetAclRequest::default() };
    check_status(&znodes.set_acl(no_acl).await.unwrap_err(), Code::InvalidArgument, "INVALID_ACL");

    // Data and operations above the limits of the leader.
    let data = Some(vec![0; DATA_BYTES_MAX + 1].into());
    let above = v1::SetDataRequest { path: "/".into(), data: data.clone(), ..v1::SetDataRequest::default() };
    check_too_large(&znodes.set_data(above).await.unwrap_err(), "data");
    let above = v1::CreateRequest { path: "/a".into(), data, ..v1::CreateRequest::default() };
    check_too_large(&znodes.create(above).await.unwrap_err(), "data");
    let check = v1::CheckRequest { path: "/".into(), precondition: None };
    let check = v1::MultiOperation { operation: Some(v1::multi_operation::Operation::Check(check)) };
    let above = v1::MultiRequest { operations: vec![check; MULTI_OPS_MAX + 1], options: None };
    check_too_large(&znodes.multi(above).await.unwrap_err(), "operations");

    // A message far above the limit.
    let data = Some(vec![0; 80 << 20].into());
    let huge = v1::SetDataRequest { path: "/".into(), data, ..v1::SetDataRequest::default() };
    let mut large = ZnodeServiceClient::new(channel.clone()).max_encoding_message_size(128 << 20);
    check_status(&large.set_data(huge).await.unwrap_err(), Code::InvalidArgument, "TOO_LARGE");
    znodes.get(get("/")).await.expect("the connection stays open");
    check_serving(&server).await;
}

#[tokio::test]
async fn write_that_arrives_after_its_deadline_is_refused() {
    let server = Server::start();
    for _ in 0..20 {
        let (status, details) = send_late_write(&server).await;
        assert_eq!((status.as_str(), details.contains("DEADLINE_EXCEEDED")), ("4", true), "{details}");
    }
    let mut znodes = ZnodeServiceClient::new(server.grpc().await);
    let root = znodes.get(v1::GetRequest { path: "/".into(), options: None }).await.unwrap().into_inner();
    assert_eq!(root.stat.unwrap().version, 0, "the late write was applied");
    check_serving(&server).await;
}

/// Sends a write whose deadline passes before the write arrives. This needs plain HTTP/2: a gRPC client would not wait
/// for the response. Returns the gRPC status and its details.
async fn send_late_write(server: &Server) -> (String, String) {
    let socket = tokio::net::TcpStream::connect(server.address("grpc")).await.unwrap();
    let (mut client, connection) = h2::client::handshake(socket).await.unwrap();
    tokio::spawn(connection);
    let request = http::Request::post(format!("http://{}/quorate.v1.ZnodeService/SetData", server.address("grpc")))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .header("grpc-timeout", "1n")
        .body(())
        .unwrap();
    let has_no_body = false;
    let is_last_data = true;
    let (response, mut body) = client.send_request(request, has_no_body).unwrap();
    let message = v1::SetDataRequest { path: "/".into(), ..v1::SetDataRequest::default() }.encode_to_vec();
    let length = (message.len() as u32).to_be_bytes();
    body.send_data([&[0], &length[..], &message].concat().into(), is_last_data).unwrap();
    let mut response = response.await.unwrap();
    let mut headers = response.headers().clone();
    if !headers.contains_key("grpc-status") {
        while let Some(data) = response.body_mut().data().await {
            data.unwrap();
        }
        headers = response.body_mut().trailers().await.unwrap().expect("a call ends with its status");
    }
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap().to_owned()).unwrap_or_default();
    let details = STANDARD_NO_PAD.decode(text("grpc-status-details-bin").trim_end_matches('=')).unwrap();
    (text("grpc-status"), String::from_utf8_lossy(&details).into_owned())
}

fn check_status(status: &Status, code: Code, reason: &str) {
    let info = status.get_details_error_info().map(|info| info.reason);
    assert_eq!((status.code(), info.as_deref()), (code, Some(reason)), "{status:?}");
}

/// Checks that the server still reads and writes, through gRPC and HTTP.
pub(crate) async fn check_serving(server: &Server) {
    let mut znodes = ZnodeServiceClient::new(server.grpc().await);
    let path = "/still-serves".to_owned();
    let request = v1::SetDataRequest { path: path.clone(), upsert: true, ..v1::SetDataRequest::default() };
    znodes.set_data(request).await.expect("the server still writes");
    znodes.get(v1::GetRequest { path, options: None }).await.expect("the server still reads");
    let response = server.rest().get("/v1/znodes/still-serves").await.expect("the HTTP API still responds");
    assert_eq!(response.status, 200);
}
