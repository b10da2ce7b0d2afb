//! Tests of a client whose server is in the same process.

use std::future::{poll_fn, ready};
use std::sync::Arc;

use quorate_proto::rpc::transport::{Call, HealthCheck, Outcome, Responses, Transport};
use tonic::Status;
use tonic::codegen::http::header::AUTHORIZATION;

use crate::Client;

/// Refuses each call with a description of what it has got.
#[derive(Debug)]
struct Echo;

impl Transport for Echo {
    fn call(&self, mut call: Call) -> Outcome<Box<dyn Responses>> {
        Box::pin(async move {
            let request = poll_fn(|context| call.requests.poll_request(context)).await;
            let token = call.metadata[AUTHORIZATION].to_str().unwrap();
            Err(Status::invalid_argument(format!("{} {token} {request:?}", call.method.path())))
        })
    }

    fn check_health(&self, check: HealthCheck) -> Outcome<bool> {
        Box::pin(ready(Ok(check == HealthCheck::LocalReads)))
    }
}

/// Over the network, this address would get no token, and could not be reached.
fn client() -> Client {
    Client::builder().addresses(["server.invalid:1"]).token("secret").in_process(Arc::new(Echo)).build()
}

#[tokio::test]
async fn calls_arrive_with_their_token_and_a_typed_request() {
    let client = client();
    for (error, method, request) in [
        (client.get("/color").await.err(), "SessionService/Channel", "/color"),
        (client.stream_tree("/colors").await.err(), "ZnodeService/StreamTree", "/colors"),
        (client.load(7).await.err(), "MonitorService/GetLoad", "limit: 7"),
        (client.create_tenant("shop").await.err(), "TenantService/CreateTenant", "shop"),
    ] {
        let error = error.unwrap();
        let expected = format!("/quorate.v1.{method} Bearer secret");
        assert!(error.message().starts_with(&expected) && error.message().contains(request), "{error}");
    }
}

#[tokio::test]
async fn health_checks_need_no_connection() {
    assert_eq!(client().is_serving().await, Ok(false));
    assert_eq!(client().serves_local_reads().await, Ok(true));
}
