//! The routes, from HTTP to gRPC and back, with a fake server.

mod acls;
mod browsers;
mod cluster;
mod connections;
mod event_streams;
mod fake_server;
mod flow;
mod limits;
mod multi;
mod operations;
mod problems;
mod sessions;
mod tenants;
mod tokens;
mod trees;
mod znodes;

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use http::request::Builder;
use http::{HeaderMap, Request, StatusCode};
use http_body_util::BodyExt;
use quorate_net::flow::Flow;
use quorate_net::threads::ApiThreads;
use quorate_proto::v1;
use serde_json::Value;
use tower::ServiceExt;

use self::fake_server::{FakeServer, Operation, Reply};
use crate::{Config, router};

/// The stat of all znodes on the fake server. Most fields have different values, so that a test detects swapped fields.
const STAT: v1::Stat = v1::Stat {
    czxid: 0x1_0000_0002,
    mzxid: 0x1_0000_0007,
    pzxid: 0x1_0000_0009,
    ctime_ms: 1_795_252_115_120,
    mtime_ms: 1_795_252_202_007,
    version: 3,
    cversion: 4,
    aversion: 5,
    ephemeral_owner: 0,
    data_length: 5,
    num_children: 2,
};

/// A response with its whole body.
#[derive(Debug)]
struct TestResponse {
    status: StatusCode,
    headers: HeaderMap,
    body: Bytes,
}

impl TestResponse {
    fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |value| value.to_str().unwrap())
    }

    fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {:?}", self.body))
    }

    /// Returns the status and, for a problem, its code.
    fn status_and_code(&self) -> (u16, String) {
        let is_problem = self.header("content-type") == "application/problem+json";
        let code = is_problem.then(|| self.json()["code"].as_str().unwrap().to_owned());
        (self.status.as_u16(), code.unwrap_or_default())
    }
}

/// A running pool that soon closes a client that moves nothing.
fn impatient_flow() -> Flow {
    let flow = Flow::new(std::time::Duration::from_millis(500));
    tokio::spawn(flow.clone().run(ApiThreads::start(0).unwrap()));
    flow
}

fn gateway(fake: &FakeServer) -> Router {
    router(fake.builder(), Config::default())
}

async fn send(gateway: &Router, request: Builder, body: impl Into<Body>) -> TestResponse {
    let response = gateway.clone().oneshot(request.body(body.into()).unwrap()).await.unwrap();
    let (parts, body) = response.into_parts();
    TestResponse { status: parts.status, headers: parts.headers, body: read_body(body).await.unwrap() }
}

/// Drops each piece, as a connection does: a body waits for that.
async fn read_body(mut body: Body) -> Result<Bytes, axum::Error> {
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        bytes.extend_from_slice(&frame?.into_data().unwrap());
    }
    Ok(bytes.into())
}

fn request(method: &str, uri: &str) -> Builder {
    Request::builder().method(method).uri(uri)
}

async fn get(gateway: &Router, uri: &str) -> TestResponse {
    send(gateway, request("GET", uri), Body::empty()).await
}

/// Creates a server on which every znode has `STAT` and the data `hello`.
fn znode_server() -> FakeServer {
    znode_server_with(Bytes::from_static(b"hello"))
}

/// Creates a server on which every znode has `STAT` and this data.
fn znode_server_with(data: Bytes) -> FakeServer {
    FakeServer::with_replies(move |operation| match operation {
        Operation::Get(_) => Reply::Get(v1::GetResponse { data: Some(data.clone()), stat: Some(STAT), header: None }),
        Operation::Exists(_) => Reply::Exists(v1::ExistsResponse { stat: Some(STAT), header: None }),
        Operation::SetData(_) => Reply::SetData(v1::SetDataResponse { stat: Some(STAT), created: false, header: None }),
        Operation::Create(create) => {
            Reply::Create(v1::CreateResponse { path: create.path.clone(), stat: Some(STAT), header: None })
        }
        Operation::Delete(_) => Reply::Delete(v1::DeleteResponse { deleted: 1, header: None }),
        Operation::ListChildren(_) => Reply::ListChildren(v1::ListChildrenResponse {
            children: Vec::new(),
            stat: Some(STAT),
            more: false,
            header: None,
        }),
        _ => fake_server::rejection(v1::ErrorReason::Unimplemented),
    })
}
