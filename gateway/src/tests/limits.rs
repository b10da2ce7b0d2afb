//! Requests that exceed a limit are rejected.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use http_body::Frame;
use http_body_util::StreamBody;

use super::*;

fn gateway_with(config: Config) -> Router {
    router(znode_server().builder(), config)
}

/// Returns a body that arrives in these pieces.
fn body_in(pieces: &[&'static str]) -> impl http_body::Body<Data = Bytes, Error = Infallible> + Send + use<> {
    let pieces: Vec<_> = pieces.iter().map(|piece| Ok(Frame::data(Bytes::from_static(piece.as_bytes())))).collect();
    StreamBody::new(stream::iter(pieces))
}

#[tokio::test]
async fn body_size_is_limited() {
    let gateway = gateway_with(Config { body_bytes_max: 10, ..Config::default() });
    let put = || request("PUT", "/v1/znodes/a");
    let too_large = (413, "TOO_LARGE".to_owned());
    assert_eq!(send(&gateway, put().header("content-length", "11"), "").await.status_and_code(), too_large);
    assert_eq!(send(&gateway, put(), "01234567890").await.status_and_code(), too_large);
    assert_eq!(send(&gateway, put(), Body::new(body_in(&["01234", "56789", "0"]))).await.status_and_code(), too_large);
    assert_eq!(send(&gateway, put(), "0123456789").await.status.as_u16(), 200);
}

#[tokio::test]
async fn pieces_of_body_are_joined() {
    let fake = znode_server();
    let gateway = gateway(&fake);
    for (given, expected) in [(vec!["one"], "one"), (vec!["one", "", " two", " three"], "one two three"), (vec![], "")]
    {
        send(&gateway, request("PUT", "/v1/znodes/a"), Body::new(body_in(&given))).await;
        let sent = fake.take_operations();
        let [Operation::SetData(sent)] = sent.as_slice() else { panic!("{sent:?}") };
        assert_eq!(sent.data.as_deref(), Some(expected.as_bytes()));
    }
}

#[tokio::test]
async fn stalled_body_times_out() {
    let gateway = gateway_with(Config { flow: impatient_flow(), ..Config::default() });
    let stalled = StreamBody::new(stream::pending::<Result<Frame<Bytes>, Infallible>>().boxed());
    let response = send(&gateway, request("PUT", "/v1/znodes/a"), Body::new(stalled)).await;
    assert_eq!(response.status_and_code(), (408, "REQUEST_TIMEOUT".to_owned()));
}

#[tokio::test]
async fn url_and_header_sizes_are_limited() {
    let gateway = gateway_with(Config { uri_bytes_max: 100, header_bytes_max: 200, ..Config::default() });
    let long = format!("/v1/znodes/{}", "x".repeat(100));
    assert_eq!(get(&gateway, &long).await.status_and_code(), (414, "URI_TOO_LONG".to_owned()));
    let query = format!("/v1/znodes/a?consistency={}", "x".repeat(100));
    assert_eq!(get(&gateway, &query).await.status_and_code(), (414, "URI_TOO_LONG".to_owned()));
    let large = request("GET", "/v1/znodes/a").header("x-large", "x".repeat(200));
    assert_eq!(send(&gateway, large, "").await.status_and_code(), (431, "HEADER_TOO_LARGE".to_owned()));
    let many = (0..8).fold(request("GET", "/v1/znodes/a"), |builder, at| builder.header(format!("x-{at}"), "y"));
    assert_eq!(send(&gateway, many, "").await.status_and_code(), (431, "HEADER_TOO_LARGE".to_owned()));
    assert_eq!(get(&gateway, "/v1/znodes/a").await.status.as_u16(), 200);
}

#[tokio::test]
async fn concurrent_requests_are_limited() {
    let config = Config { requests_max: 1, ..Config::default() };
    let gateway = gateway_with(config);
    let (sender, body) = tokio::sync::mpsc::channel::<Result<Frame<Bytes>, Infallible>>(1);
    let body = Body::new(StreamBody::new(tokio_stream::wrappers::ReceiverStream::new(body)));
    let slow = tokio::spawn({
        let gateway = gateway.clone();
        async move { send(&gateway, request("PUT", "/v1/znodes/a"), body).await }
    });
    tokio::task::yield_now().await;
    let refused = get(&gateway, "/v1/znodes/b").await;
    assert_eq!(refused.status_and_code(), (429, "THROTTLED".to_owned()));
    assert_eq!(refused.header("retry-after"), "1");
    assert_eq!(refused.header("ratelimit-policy"), "\"requests\";q=1;qu=\"concurrent-requests\"");
    assert_eq!(refused.header("ratelimit"), "\"requests\";r=0");
    // A supervisor must not restart a gateway because it is overloaded.
    for uri in ["/livez", "/readyz", "/metrics"] {
        assert_eq!(get(&gateway, uri).await.status.as_u16(), 200, "{uri}");
    }
    drop(sender);
    assert_eq!(slow.await.unwrap().status.as_u16(), 200);
    assert_eq!(get(&gateway, "/v1/znodes/b").await.status.as_u16(), 200);
}

#[tokio::test]
async fn caller_gets_half_of_the_free_requests() {
    let request_of = |credentials: &str, method| request(method, "/v1/znodes/a").header("authorization", credentials);
    // All callers with passwords count as one.
    for credentials in [["Bearer alice"; 3], ["Basic YTo=", "Basic Yjo=", "Basic Yzo="]] {
        let config = Config { requests_max: 4, passes_tokens: true, passes_passwords: true, ..Config::default() };
        let gateway = router(znode_server().requiring_tokens().builder(), config);
        for stalled in &credentials[..2] {
            let gateway = gateway.clone();
            let put = request_of(stalled, "PUT");
            let body = StreamBody::new(stream::pending::<Result<Frame<Bytes>, Infallible>>().boxed());
            tokio::spawn(async move { send(&gateway, put, Body::new(body)).await });
        }
        tokio::task::yield_now().await;
        let refused = send(&gateway, request_of(credentials[2], "GET"), "").await;
        assert_eq!(refused.status_and_code(), (429, "THROTTLED".to_owned()));
        assert_eq!(refused.header("ratelimit-policy"), "\"caller-requests\";q=2;qu=\"concurrent-requests\"");
        assert_eq!(send(&gateway, request_of("Bearer operator", "GET"), "").await.status.as_u16(), 200);
    }
}

#[tokio::test]
async fn rate_limit_of_a_tenant_is_reported_at_once() {
    let fake = FakeServer::with_replies(|_| {
        let reason = v1::ErrorReason::Throttled.into();
        let name = Some("TENANT_THROTTLED".to_owned());
        Reply::Error(v1::Error { reason, name, retry_after_ms: Some(1_200), ..Default::default() })
    });
    let fake = fake.requiring_tokens();
    let gateway = router(fake.builder(), Config { passes_tokens: true, ..Config::default() });
    for uri in ["/v1/znodes/a", "/v1/tenants/busy"] {
        let refused = send(&gateway, request("GET", uri).header("authorization", "Bearer alice"), "").await;
        assert_eq!((refused.status_and_code(), refused.header("retry-after")), ((429, "THROTTLED".to_owned()), "2"));
        assert_eq!(refused.json()["name"], "TENANT_THROTTLED", "{uri}");
    }
    assert_eq!((fake.take_operations().len(), fake.take_tenant_requests().len()), (1, 1), "nothing is repeated");
}

#[tokio::test]
async fn throttled_request_has_the_delay_of_the_server() {
    let fake = FakeServer::with_replies(|_| {
        let reason = v1::ErrorReason::Throttled.into();
        Reply::Error(v1::Error { reason, retry_after_ms: Some(1_200), ..Default::default() })
    });
    let gateway = router(fake.builder(), Config { request_timeout: Duration::from_secs(1), ..Config::default() });
    let refused = get(&gateway, "/v1/znodes/a").await;
    assert_eq!((refused.status_and_code(), refused.header("retry-after")), ((429, "THROTTLED".to_owned()), "2"));
    assert_eq!(refused.json()["retry_after_ms"], 1_200);
}
