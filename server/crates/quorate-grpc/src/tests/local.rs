//! Tests of the calls of this process's gateway: their messages are not encoded, and the usual checks apply.

use std::future::poll_fn;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use quorate_proto::rpc::transport::{Call, HealthCheck, Requests, Responses, Transport as _};
use quorate_proto::rpc::{self, RequestMessage, ResponseMessage as _};
use quorate_proto::v1;
use quorate_types::{Reply, Stat, Zxid};
use tonic::{Code, Status};

use super::check_status;
use super::mock_driver::MockDriver;
use crate::codec::ELEMENTS_MAX;
use crate::{Config, LocalTransport};

struct OneRequest(Option<rpc::Request>);

impl Requests for OneRequest {
    fn poll_request(&mut self, _: &mut Context<'_>) -> Poll<Option<rpc::Request>> {
        Poll::Ready(self.0.take())
    }
}

fn start(config: Config) -> (MockDriver, LocalTransport) {
    let (driver, api) = MockDriver::new(config);
    (driver, LocalTransport::new(api))
}

fn call<Q: RequestMessage>(request: Q) -> Call {
    let requests = Box::new(OneRequest(Some(request.into_variant())));
    Call { method: Q::METHOD, metadata: HeaderMap::new(), timeout: None, requests }
}

async fn next(responses: &mut Box<dyn Responses>) -> Result<Option<rpc::Response>, Status> {
    poll_fn(|cx| responses.poll_response(cx)).await
}

async fn refusal(transport: &LocalTransport, call: Call) -> Status {
    transport.call(call).await.err().expect("the call is refused")
}

fn create() -> v1::CreateRequest {
    v1::CreateRequest { path: "/a".into(), ..Default::default() }
}

#[tokio::test]
async fn value_is_not_copied() {
    let (mut driver, transport) = start(Config::default());
    let value = Bytes::from(vec![7; 900_000]);
    let answer = async {
        let (tag, _) = driver.call().await;
        driver.reply(tag, Zxid(6), Ok(Reply::Data { data: Some(value.clone()), stat: Stat::default() }));
    };
    let (responses, ()) =
        tokio::join!(transport.call(call(v1::GetRequest { path: "/a".into(), options: None })), answer);
    let mut responses = responses.unwrap();
    let response = v1::GetResponse::from_variant(next(&mut responses).await.unwrap().unwrap()).unwrap();
    assert_eq!(response.data.unwrap().as_ptr(), value.as_ptr());
    assert!(next(&mut responses).await.unwrap().is_none());
}

#[tokio::test]
async fn limit_of_the_length_applies() {
    let (_driver, transport) = start(Config { message_bytes_max: 1_000, ..Config::default() });
    let request = v1::CreateRequest { data: Some(vec![7; 1_000].into()), ..create() };
    check_status(&refusal(&transport, call(request)).await, Code::InvalidArgument, "TOO_LARGE");
}

#[tokio::test]
async fn limit_of_the_elements_applies() {
    let (_driver, transport) = start(Config::default());
    let acl = Some(v1::Acl { entries: vec![v1::AclEntry::default(); ELEMENTS_MAX + 1] });
    let status = refusal(&transport, call(v1::CreateRequest { acl, ..create() })).await;
    assert!(status.message().contains("more than 65536 elements"), "{status}");
}

#[tokio::test]
async fn metadata_is_checked() {
    let (_driver, transport) = start(Config::default());
    let mut call = call(create());
    call.metadata.insert("quorate-tenant", "shop".parse().unwrap());
    assert_eq!(refusal(&transport, call).await.message(), crate::error::tenants_unsupported().message());
}

#[tokio::test(start_paused = true)]
async fn write_without_a_reply_is_in_doubt_at_its_deadline() {
    let (_driver, transport) = start(Config::default());
    let status = refusal(&transport, Call { timeout: Some(Duration::from_secs(1)), ..call(create()) }).await;
    check_status(&status, Code::DeadlineExceeded, "DEADLINE_EXCEEDED");
    assert!(status.message().contains("may have been applied"), "{status}");
}

#[tokio::test(start_paused = true)]
async fn stream_frees_its_outbox_at_its_deadline() {
    let (mut driver, transport) = start(Config::default());
    let tree = call(v1::StreamTreeRequest { path: "/a".into(), ..Default::default() });
    let mut responses = transport.call(Call { timeout: Some(Duration::from_secs(1)), ..tree }).await.unwrap();
    check_status(&next(&mut responses).await.unwrap_err(), Code::DeadlineExceeded, "DEADLINE_EXCEEDED");
    let (outbox, _) = driver.opened().await;
    driver.batch().await;
    assert_eq!(driver.closed().await, outbox.id());
}

#[tokio::test]
async fn health_follows_the_replica() {
    let (driver, transport) = start(Config::default());
    for is_serving in [true, false] {
        driver.publish(Zxid(6), is_serving);
        assert_eq!(transport.check_health(HealthCheck::Writes).await.unwrap(), is_serving);
    }
}
