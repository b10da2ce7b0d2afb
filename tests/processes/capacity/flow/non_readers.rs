//! Clients that ask for trees, large values and backups, and never read them. They answer pings, so only an eviction
//! ends them.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use futures_util::future::try_join_all;
use h2::client::{Builder, ResponseFuture, SendRequest};
use prost::Message;
use quorate_client::{Client, Error};
use quorate_proto::rpc::framing;
use quorate_proto::v1;
use quorate_tests::harness::{Server, http2, strict, wait};

use super::stage::{Stage, check_memory, start_with_tenants};
use super::{LARGE_BYTES, text};
use crate::security::auth_files::AuthFiles;

/// The default of `read_timeout_ms`, and some time for the work that has waited.
const DELAY_MAX: Duration = Duration::from_secs(40);

const NON_READERS: usize = 2_000;
const TREE_ZNODES: usize = 2_000;

/// A request on a connection of its own, which lasts until this is dropped.
struct NonReader {
    _requests: SendRequest<Bytes>,
    _response: ResponseFuture,
}

impl NonReader {
    async fn start(address: &str, head: http::request::Builder, token: &str, body: Bytes) -> NonReader {
        let (mut requests, _) = http2::connect(address, &Builder::new()).await;
        let head = head.header("authorization", format!("Bearer {token}")).body(()).unwrap();
        let (response, mut stream) = requests.send_request(head, false).unwrap();
        stream.send_data(body, true).unwrap();
        NonReader { _requests: requests, _response: response }
    }

    async fn call(server: &Server, method: &str, token: &str, request: impl Message) -> NonReader {
        NonReader::start(server.address("grpc"), http2::grpc_head(method), token, framing::encode(&request)).await
    }

    async fn get(server: &Server, target: &str, token: &str) -> NonReader {
        let head = http::Request::get(format!("http://localhost{target}"));
        NonReader::start(server.address("http"), head, token, Bytes::new()).await
    }
}

#[tokio::test]
#[ignore = "needs an idle machine: tests/run --long strict"]
async fn strict_non_readers_delay_others_only_briefly_on_a_small_server() {
    check_non_readers(256).await;
}

#[tokio::test]
#[ignore = "needs an idle machine: tests/run --long strict"]
async fn strict_non_readers_delay_others_only_briefly_on_a_large_server() {
    check_non_readers(8_192).await;
}

async fn check_non_readers(mib: u64) {
    let name = format!("{NON_READERS} non-readers at {mib} MiB");
    let files = AuthFiles::create();
    let (server, backup_token, [shop, bank]) = start_with_tenants(mib, &files).await;
    let token = shop.token.clone();
    let backups = Client::builder().addresses([server.address("grpc")]).token(&backup_token).build();
    let shop = Stage::new(&server, Some(shop)).await;
    let bank = Stage::new(&server, Some(bank)).await;
    fill(&shop.client).await;
    fill(&bank.client).await;

    let began = Instant::now();
    let mut non_readers = Vec::new();
    for _ in 0..4 {
        let request = v1::SnapshotRequest::default();
        non_readers.push(NonReader::call(&server, "ClusterService/Snapshot", &backup_token, request).await);
    }
    for number in 0..NON_READERS {
        let tree = v1::StreamTreeRequest { path: "/tree".into(), with_data: true, ..Default::default() };
        let value = v1::GetRequest { path: "/large".into(), options: None };
        non_readers.push(match number % 8 {
            0..4 => NonReader::call(&server, "ZnodeService/StreamTree", &token, tree).await,
            4 | 5 => NonReader::get(&server, "/v1/tree/tree?with=data", &token).await,
            6 => NonReader::call(&server, "ZnodeService/Get", &token, value).await,
            _ => NonReader::get(&server, "/v1/znodes/large", &token).await,
        });
    }
    for round in ["at once", "after a minute"] {
        let delays = tokio::join!(
            time(async || backups.snapshot().await?.try_for_each(async |_| Ok(())).await),
            time(async || bank.client.get("/large").await.map(drop)),
            time(async || read_tree(&bank.client).await),
            time(async || read_tree(&shop.client).await),
        );
        let delays = <[Duration; 4]>::from(delays);
        let what = format!("{name}, {round}: a backup, another tenant's value and tree, their own tree: {delays:.1?}");
        strict::at_most(&what, delays.into_iter().max().unwrap(), DELAY_MAX);
        tokio::time::sleep_until((began + Duration::from_secs(60)).into()).await;
    }
    check_memory(&name, server.pid(), mib);
}

/// Creates a tree of 2 MB, and gives `/large` its value.
async fn fill(client: &Client) {
    client.set("/large", text(LARGE_BYTES)).await.unwrap();
    client.create("/tree", "").await.unwrap();
    try_join_all((1..TREE_ZNODES).map(|number| client.create(format!("/tree/{number}"), text(1_000)).send()))
        .await
        .unwrap();
}

async fn read_tree(client: &Client) -> Result<(), Error> {
    let tree = client.stream_tree("/tree").with_data().await?;
    assert_eq!(tree.try_collect::<Vec<_>>().await?.len(), TREE_ZNODES);
    Ok(())
}

/// Returns the time until an attempt succeeds.
async fn time(attempt: impl AsyncFnMut() -> Result<(), Error>) -> Duration {
    let began = Instant::now();
    wait::until("a request beside the non-readers", attempt).await;
    began.elapsed()
}
