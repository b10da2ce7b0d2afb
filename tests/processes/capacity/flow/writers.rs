//! Clients that send large values: they wait for room, tenants share it, and the operator sees a shortage.

use std::future::ready;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use http::Method;
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::{channel_item, channel_reply};
use quorate_tests::harness::{RestClient, Server, quorate_command, strict, wait};
use tokio::time::timeout;
use tokio_stream::wrappers::UnboundedReceiverStream;

use super::link::Link;
use super::peer::{Api, on_channel, result_of};
use super::stage::{Stage, all, check_memory, start, start_with_tenants};
use super::{CLOSED_AS_STALLED, LARGE_BYTES, sized, text};
use crate::apis::grpc_client::GrpcClient;
use crate::security::auth_files::AuthFiles;

/// More large writes than a server of 128 MiB has room for.
const TOO_MANY: usize = 24;

/// Makes progress, but holds its room for longer than a message may wait.
const CRAWLING: Link = Link::Thin(20_000);

/// The timeout of a session, which is shorter than a message may wait.
const TIMEOUT: Duration = Duration::from_secs(8);

async fn wait_for_shortage(rest: &RestClient) {
    wait::until("a message that waits", async || rest.metric("quorate_pool_waiting").await > 0).await;
}

/// Waits until `quorate status` reports a shortage with all of these texts.
async fn wait_for_status(server: &Server, token: Option<&str>, texts: &[&str]) {
    let mut status = tokio::process::Command::from(quorate_command());
    status.args(["--server", server.address("grpc"), "status"]).envs(token.map(|token| ("QUORATE_TOKEN", token)));
    wait::until("the shortage in the status", async || {
        let shown = String::from_utf8(status.output().await.unwrap().stdout).unwrap();
        texts.iter().chain(&["is short of memory"]).all(|text| shown.contains(text)).then_some(()).ok_or(shown)
    })
    .await;
}

#[tokio::test]
async fn strict_writers_that_come_together_all_succeed() {
    for (mib, percent) in sized(vec![(128, 0)], vec![(256, 0), (512, 90)]) {
        let server = start(mib, "");
        let value = text(LARGE_BYTES);
        let stage = Stage::new(&server, None).await;
        stage.fill(percent, LARGE_BYTES).await;
        for apis in [&[Api::ZooKeeper], Api::ALL] {
            let mut writers = stage.peers(sized(TOO_MANY, 60), apis, Link::Fast).await;
            all(&mut writers, async |peer| peer.write("/large", &value).await).await;
        }
        check_memory(&format!("60 writers together, {percent} % full"), server.pid(), mib);
    }
}

#[tokio::test]
async fn strict_low_bandwidth_writers_and_readers_finish_in_a_shortage() {
    let name = "thin writers and readers";
    let server = start(128, "");
    let value = text(LARGE_BYTES);
    let stage = Stage::new(&server, None).await;
    // Each transfer outlasts the time after which a client without progress is closed.
    let mut thin = stage.peers(TOO_MANY, Api::ALL, Link::Thin(170_000)).await;
    let transfers = all(&mut thin, async |peer| {
        peer.write("/large", &value).await?;
        peer.read("/large", &value).await
    });
    let rest = server.rest();
    stage.beside_healthy(name, async { tokio::join!(transfers, wait_for_shortage(&rest)) }).await;
    check_memory(name, server.pid(), 128);
}

#[tokio::test]
async fn strict_stalled_writers_are_closed_for_those_that_wait() {
    for api in [Api::Http1, Api::Http2, Api::Grpc, Api::Channel, Api::ZooKeeper] {
        let name = format!("stalled writers over {api:?}");
        let value = text(LARGE_BYTES);
        let server = start(128, "--read-timeout-ms 300000");
        let stage = Stage::new(&server, None).await;
        let rest = server.rest();
        let mut writers = stage.peers(2, &[api, Api::Gateway], Link::Fast).await;
        let _stalled = stage.spawn_writers(TOO_MANY, &[api], Link::Stalling).await;
        wait_for_shortage(&rest).await;
        stage.beside_healthy(&name, all(&mut writers, async |peer| peer.write("/large", &value).await)).await;
        wait_for_status(&server, None, &["closed for memory", ": stalled, "]).await;
        assert!(rest.metric(CLOSED_AS_STALLED).await > 0);
        check_memory(&name, server.pid(), 128);
    }
}

#[tokio::test]
async fn strict_tenant_that_holds_all_room_delays_no_other_and_is_named() {
    let files = AuthFiles::create();
    let value = text(LARGE_BYTES);
    let (server, operator, [shop, bank]) = start_with_tenants(128, &files).await;
    let shop = Stage::new(&server, Some(shop)).await;
    let bank = Stage::new(&server, Some(bank)).await;
    let rest = server.rest().with_token(&operator);
    let _crawling = shop.spawn_writers(2 * TOO_MANY, Api::ALL, CRAWLING).await;
    wait_for_status(&server, Some(&operator), &["messages of shop", "largest holders", " of shop: "]).await;
    assert_eq!(rest.metric("quorate_process_memory_limit_bytes").await, 128 << 20);
    assert!(rest.metric(r#"quorate_process_memory_use_bytes{use="requests"}"#).await > LARGE_BYTES as u64);

    let mut writers = bank.peers(Api::ALL.len(), Api::ALL, Link::Fast).await;
    let took = all(&mut writers, async |peer| peer.write("/large", &value).await).await;
    strict::at_most("large writes beside a tenant that holds all room", took, Duration::from_secs(1));
}

#[tokio::test]
async fn session_outlives_its_timeout_while_its_keep_alive_is_behind_a_waiting_write() {
    let server = start(128, "");
    let stage = Stage::new(&server, None).await;
    let crawling = stage.spawn_writers(TOO_MANY, &[Api::Http1], CRAWLING).await;
    wait_for_shortage(&server.rest()).await;

    let (requests, unsent) = tokio::sync::mpsc::unbounded_channel();
    let send = |id, operation| requests.send(on_channel(id, operation)).unwrap();
    let mut grpc = GrpcClient::connect(&server).await;
    let attach = Some(grpc.open_session(TIMEOUT.as_millis() as u32).await);
    requests.send(v1::ChannelRequest { attach, ..Default::default() }).unwrap();
    send(1, Operation::KeepAlive(v1::KeepAliveRequest::default()));
    let channel = grpc.sessions.channel(UnboundedReceiverStream::new(unsent)).await;
    let items = channel.unwrap().into_inner().flat_map(|response| stream::iter(response.unwrap().items));
    let mut items = items.skip_while(|it| ready(matches!(it.item, Some(channel_item::Item::Session(_)))));
    let mut reply = async || result_of(wait::on("a reply", items.next()).await.unwrap()).unwrap();
    reply().await;
    let path = "/large".into();
    let data = Some(text(LARGE_BYTES));
    send(2, Operation::SetData(v1::SetDataRequest { path, data, ..Default::default() }));
    send(3, Operation::KeepAlive(v1::KeepAliveRequest::default()));
    timeout(TIMEOUT * 5 / 4, reply()).await.expect_err("the write waits");

    drop(crawling);
    assert!(matches!(reply().await, channel_reply::Result::SetData(_)));
    let channel_reply::Result::KeepAlive(kept) = reply().await else { panic!("the keep-alive is answered next") };
    assert_eq!(kept.state(), v1::SessionState::Alive);
}

#[tokio::test]
async fn library_keeps_its_session_while_its_write_waits() {
    let server = start(128, "");
    let stage = Stage::new(&server, None).await;
    let crawling = stage.spawn_writers(TOO_MANY, &[Api::Http1], CRAWLING).await;
    wait_for_shortage(&server.rest()).await;
    let session = stage.client.open_session(TIMEOUT).await.unwrap();
    let mut write = Box::pin(session.set("/large", text(LARGE_BYTES)).into_future());
    timeout(TIMEOUT * 5 / 4, &mut write).await.expect_err("the write waits");
    assert_ne!(session.remaining(), Duration::ZERO, "its locks would count as lost");
    drop(crawling);
    write.await.unwrap();
    stage.client.keep_alive_once(session.credential()).await.unwrap();
}

#[tokio::test]
async fn small_writes_at_a_gateway_pass_large_ones_that_wait_for_room() {
    let server = start(128, "");
    let value = text(LARGE_BYTES);
    let stage = Stage::new(&server, None).await;
    let rest = server.rest();
    let crawling = stage.spawn_writers(TOO_MANY, &[Api::Http1], CRAWLING).await;
    wait_for_shortage(&rest).await;
    let gateway = stage.gateway.rest();
    let data = str::from_utf8(&value).unwrap();
    let multi = format!(r#"{{"operations":[{{"op":"set","path":"/large","data":"{data}"}}]}}"#);
    let multi = gateway.send(Method::POST, "/v1/multi", &[("content-type", "application/json")], multi);
    let mut multi = Box::pin(multi);
    timeout(Duration::from_secs(1), &mut multi).await.expect_err("the multi waits");
    // More than the window of request ids in which the multi is the oldest.
    let mut writers = stage.peers(300, &[Api::Gateway], Link::Fast).await;
    all(&mut writers, async |peer| peer.write("/large", &text(100)).await).await;
    drop(crawling);
    assert_eq!(multi.await.unwrap().status, 200);
    writers[0].read("/large", &value).await.unwrap();
}
