//! Streams that outlive their token: with a newer one they continue, and lose no event.

use std::fs;

use futures_util::StreamExt as _;
use http::{Method, StatusCode};
use quorate_client::{Client, Watch, WatchEvent};
use quorate_proto::v1;
use quorate_proto::v1::watch_item::Item;
use quorate_proto::v1::watch_request::Action;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_tests::harness::{HttpResponse, Server, wait};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::issuer::{Issuer, now};
use super::{get, request_metrics};

/// Time for which servers accept a token after its expiry, in seconds.
const LEEWAY: u64 = 30;

/// Time until the first token is refused, in seconds: enough to open all streams.
const REMAINING: u64 = 10;

/// Scopes of both tokens. A stream continues only with the same rights.
const SCOPES: &str = "znode:read znode:write";

/// A watch through gRPC, whose client sends the newer token on the stream.
pub(super) struct RawWatch {
    requests: mpsc::Sender<v1::WatchRequest>,
    responses: Streaming<v1::WatchResponse>,
}

impl RawWatch {
    pub(super) async fn start(server: &Server, path: &str, token: &str) -> RawWatch {
        RawWatch::start_as(server, path, Some(token)).await
    }

    pub(super) async fn start_as(server: &Server, path: &str, token: Option<&str>) -> RawWatch {
        let (requests, receiver) = mpsc::channel(2);
        let create = v1::WatchCreate { watch_id: 1, path: path.into(), ..v1::WatchCreate::default() };
        requests.send(v1::WatchRequest { action: Some(Action::Create(create)) }).await.unwrap();
        let mut call = tonic::Request::new(ReceiverStream::new(receiver));
        if let Some(token) = token {
            call.metadata_mut().insert("authorization", format!("Bearer {token}").parse().unwrap());
        }
        let responses = WatchServiceClient::new(server.grpc().await).watch(call).await.unwrap().into_inner();
        let mut watch = RawWatch { requests, responses };
        assert!(matches!(watch.next_items().await.unwrap()[..], [Item::Created(_)]));
        watch
    }

    /// Sends a newer token. The server may have ended the stream.
    pub(super) async fn renew(&self, token: &str) {
        let renewal = v1::WatchRequest { action: Some(Action::Token(token.to_owned())) };
        let _ = self.requests.send(renewal).await;
    }

    pub(super) async fn next_items(&mut self) -> Result<Vec<Item>, Status> {
        let response = wait::on("an item", self.responses.message()).await;
        let items = response?.expect("the stream has no end without an error").items;
        Ok(items.into_iter().filter_map(|item| item.item).collect())
    }

    /// Returns the versions of the znode in the next events, up to `last`.
    pub(super) async fn versions_until(&mut self, last: i32) -> Result<Vec<i32>, Status> {
        let mut versions = Vec::new();
        while versions.last() != Some(&last) {
            for item in self.next_items().await? {
                let Item::Events(v1::WatchEvents { events }) = item else { continue };
                versions.extend(events.into_iter().map(|event| event.stat.unwrap().version));
            }
        }
        Ok(versions)
    }
}

/// Returns the versions of the znode in the next events, up to `last`.
async fn versions_until(watch: &mut Watch, last: i32) -> Vec<i32> {
    let mut versions = Vec::new();
    while versions.last() != Some(&last) {
        let item = wait::on("an item", watch.next()).await;
        if let WatchEvent::Events(events) = item.expect("the watch continues").unwrap() {
            versions.extend(events.into_iter().map(|event| event.stat.version));
        }
    }
    versions
}

/// Returns the values of a field in the events of a complete stream.
fn fields<'a>(stream: &'a str, name: &str) -> Vec<&'a str> {
    let field = format!("{name}: ");
    stream.lines().filter_map(|line| line.strip_prefix(&field)).collect()
}

#[tokio::test]
async fn streams_continue_with_a_newer_token() {
    let issuer = Issuer::new(&[]);
    let server = issuer.start_server(&[]);
    let rest = server.rest();
    let newer = issuer.token_with(&json!({"scope": SCOPES}));
    let builder = Client::builder().addresses([server.address("grpc")]);
    builder.clone().token(newer.as_str()).build().create("/a", "0").await.unwrap();

    let older = issuer.token_with(&json!({"scope": SCOPES, "exp": now() + REMAINING - LEEWAY}));
    let dir = tempfile::tempdir().unwrap();
    let token_file = dir.path().join("token");
    fs::write(&token_file, &older).unwrap();
    let client = builder.token_file(&token_file).build();
    let mut watch = client.watch("/a").start();
    assert!(matches!(watch.next().await, Some(Ok(WatchEvent::Created { .. }))));
    let mut raw_watch = RawWatch::start(&server, "/a", &older).await;
    let event_stream = {
        let rest = rest.clone();
        let bearer = format!("Bearer {older}");
        let target = "/v1/watch?path=/a&data=true&initial=true";
        // The response is complete when the server ends the stream.
        tokio::spawn(async move { rest.send(Method::GET, target, &[("authorization", &bearer)], "").await.unwrap() })
    };
    // The first change is made on a Channel with the older token.
    client.set("/a", "1").await.unwrap();
    fs::write(&token_file, &newer).unwrap();
    raw_watch.renew(&newer).await;

    let ended: HttpResponse = wait::on("the end of the stream", event_stream).await.unwrap();
    let stream = String::from_utf8(ended.body.to_vec()).unwrap();
    assert!(ended.status == StatusCode::OK && stream.ends_with(": AUTH_FAILED\n\n"), "{stream}");
    let expired = get(&rest, "/v1/znodes/a", Some(&older)).await;
    assert_eq!((expired.status, &expired.json()["name"]), (StatusCode::UNAUTHORIZED, &json!("TOKEN_EXPIRED")));

    client.set("/a", "2").await.unwrap();
    assert_eq!(versions_until(&mut watch, 2).await, [1, 2]);
    assert_eq!(raw_watch.versions_until(2).await.unwrap(), [1, 2]);
    let last_id = *fields(&stream, "id").last().expect("the stream has an event");
    let bearer = format!("Bearer {newer}");
    let headers = [("authorization", bearer.as_str()), ("last-event-id", last_id)];
    let resumed = rest.send(Method::GET, "/v1/watch?path=/a&data=true&wait=10s", &headers, "").await.unwrap().json();
    let resumed: Vec<&Value> = resumed["events"].as_array().unwrap().iter().map(|event| &event["data"]).collect();
    assert_eq!(resumed, [&json!("2")], "after {stream}");
    assert_eq!(Server::find_secret(stream), None);
    request_metrics(&server, &issuer).await;
}
