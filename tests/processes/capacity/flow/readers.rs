//! Clients that take large values and initial states: thin ones finish, and stalled ones delay no other.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_tests::harness::{Gateway, Server, SlowProxy, Speed, strict, wait};
use tokio::time::{interval, sleep, timeout};

use super::link::Link;
use super::peer::{Api, Peer};
use super::stage::{Stage, all, check_memory, start, start_with_tenants};
use super::{CLOSED_AS_STALLED, LARGE_BYTES, sized, text};
use crate::security::auth_files::AuthFiles;

const THIN_RATE: usize = 100_000;

/// Longer than the time after which a client counts as stalled.
const STALL: Duration = Duration::from_secs(6);

/// What the system may hold for a client that does not read.
const UNSENT_BYTES_MAX: usize = 256 * 1024;

#[tokio::test]
async fn strict_low_bandwidth_subscribers_get_a_large_change_at_the_pace_of_their_links() {
    let full = vec![(60, &[Api::Http1][..]), (60, &[Api::Grpc]), (150, &[Api::Http1]), (150, Api::ALL)];
    for (count, apis) in sized(vec![(60, Api::ALL)], full) {
        send_change_over_low_bandwidth_links(count, apis).await;
    }
}

#[tokio::test]
#[ignore = "needs an idle machine: tests/run --long strict"]
async fn strict_thousand_low_bandwidth_event_streams_get_a_large_change() {
    send_change_over_low_bandwidth_links(1_000, &[Api::Http1]).await;
}

#[tokio::test]
#[ignore = "needs an idle machine: tests/run --long strict"]
async fn strict_thousand_low_bandwidth_watches_get_a_large_change() {
    send_change_over_low_bandwidth_links(1_000, &[Api::Grpc]).await;
}

async fn send_change_over_low_bandwidth_links(count: usize, apis: &[Api]) {
    let name = format!("{count} thin subscribers over {apis:?}");
    let mib = sized(128, 256);
    let server = start(mib, "");
    let value = text(LARGE_BYTES);
    let stage = Stage::new(&server, None).await;
    let mut thin = stage.peers(count, apis, Link::Thin(THIN_RATE)).await;
    all(&mut thin, async |peer| peer.watch("/large", false).await).await;
    let change = async {
        let write = async { stage.client.set("/large", value.clone()).await.unwrap() };
        tokio::join!(write, all(&mut thin, async |peer| peer.event(&value).await)).1
    };
    // The largest crowds keep the thread of the test so busy that it would measure itself.
    let took = if count < 1_000 { stage.beside_healthy(&name, change).await } else { change.await };
    check_memory(&name, server.pid(), mib);
    let needed = Duration::from_secs((LARGE_BYTES / THIN_RATE) as u64);
    strict::at_most(&format!("{name}: all have the change"), took, needed * 3 / 2);
}

#[tokio::test]
async fn strict_stalled_readers_of_a_full_server_delay_no_other_client() {
    let name = "stalled readers of a full server";
    let mib = sized(128, 256);
    let value = text(LARGE_BYTES);
    let server = start(mib, "--read-timeout-ms 300000");
    let stage = Stage::new(&server, None).await;
    let paths = stage.fill(90, LARGE_BYTES).await;
    let mut stalled = stage.peers(sized(10, 50), &[Api::ZooKeeper], Link::Stalling).await;
    stalled.extend(stage.peers(sized(12, 60), Api::ALL, Link::Stalling).await);
    // A separate gateway takes the replies for its clients.
    let direct = stalled.iter().filter(|peer| peer.api != Api::Gateway).count() as u64;
    let mut reads = join_all(stalled.iter_mut().zip(paths.iter().cycle()).map(|(peer, path)| peer.read(path, &value)));
    stage.beside_healthy(name, async { timeout(STALL, &mut reads).await.unwrap_err() }).await;
    for api in ["zookeeper", "grpc", "http"] {
        let bytes = longest_send_queue(&server, api);
        assert!(bytes <= UNSENT_BYTES_MAX, "the system holds {bytes} bytes for one client of {api}");
    }

    // From here on, only the readers keep their values in memory.
    for path in &paths {
        stage.client.set(path, value.clone()).await.unwrap();
    }
    // On a busy machine, the pool's clock lags, and some readers count as stalled only after the shortage has ended.
    // They stay, but their values fit into the pool.
    let spared_max = sized(server.rest().metric("quorate_pool_size_bytes").await / LARGE_BYTES as u64, 0);
    wait::until("the end of the stalled readers", async || {
        let closed = server.rest().metric(CLOSED_AS_STALLED).await;
        (closed + spared_max >= direct).then_some(()).ok_or(closed)
    })
    .await;
    check_memory(name, server.pid(), mib);
}

/// See `proc_net(5)`.
fn longest_send_queue(server: &Server, api: &str) -> usize {
    let port = format!(":{:04X}", server.address(api).parse::<std::net::SocketAddr>().unwrap().port());
    let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
    let sockets = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let own = sockets.filter(|fields| fields[1].ends_with(&port));
    own.map(|fields| usize::from_str_radix(&fields[4][..8], 16).unwrap()).max().unwrap()
}

#[tokio::test]
async fn strict_stalled_subscribers_delay_no_other_tenant() {
    let name = "stalled subscribers of another tenant";
    let mib = sized(128, 256);
    let files = AuthFiles::create();
    let (server, _, [shop, bank]) = start_with_tenants(mib, &files).await;
    let shop = Stage::new(&server, Some(shop)).await;
    let bank = Stage::new(&server, Some(bank)).await;
    let mut stalled = shop.peers(sized(30, 200), &[Api::Http1], Link::Stalling).await;
    stalled.extend(shop.peers(30, &[Api::Http2, Api::Gateway, Api::Grpc], Link::Stalling).await);
    all(&mut stalled, async |peer| peer.watch("/large", false).await).await;
    let change = async {
        shop.client.set("/large", text(500_000)).await.unwrap();
        sleep(STALL).await;
    };
    bank.beside_healthy(name, change).await;
    check_memory(name, server.pid(), mib);
}

#[tokio::test]
async fn strict_no_fast_reader_of_a_large_value_is_refused() {
    let name = "500 fast readers";
    let mib = sized(128, 256);
    let value = text(500_000);
    let server = start(mib, "");
    let stage = Stage::new(&server, None).await;
    stage.client.set("/large", value.clone()).await.unwrap();
    for apis in [&[Api::Http1], &[Api::Gateway], Api::ALL] {
        let mut readers = stage.peers(sized(100, 500), apis, Link::Fast).await;
        all(&mut readers, async |peer| peer.read("/large", &value).await).await;
    }
    check_memory(name, server.pid(), mib);
}

#[tokio::test]
async fn strict_initial_state_ends_although_other_changes_outrun_the_history() {
    let server = start(0, sized("--history-bytes 256KiB", ""));
    let stage = Stage::new(&server, None).await;
    let other = text(100_000);
    let mut ticks = interval(Duration::from_secs(1) / 30);
    let writes = async {
        loop {
            ticks.tick().await;
            stage.client.set("/large", other.clone()).await.unwrap();
        }
    };
    tokio::select! {
        () = writes => {}
        took = load_state(&stage, sized(300, 1_000), 20_000, Link::Thin(2_000_000)) => {
            strict::at_most("an initial state of 20 MB at 16 Mbit/s", took, Duration::from_secs(15));
        }
    }
}

#[tokio::test]
async fn initial_state_may_be_far_larger_than_watch_bytes() {
    let server = start(256, "--watch-bytes 256KiB");
    load_state(&Stage::new(&server, None).await, 500, 8_000, Link::Fast).await;
}

#[tokio::test]
async fn strict_distant_gateway_is_not_slowed_down_by_its_window() {
    let server = start(0, "");
    let stage = Stage::new(&server, None).await;
    let value = text(5_000);
    let change = text(LARGE_BYTES);
    stage.client.create("/state", value.clone()).await.unwrap();
    join_all((1..1_000).map(async |at| stage.client.create(format!("/state/{at}"), value.clone()).await.unwrap()))
        .await;
    let speed = Speed { delay: Duration::from_millis(40), bytes_per_second: None };
    let link = SlowProxy::start(&[server.address("grpc")], speed);
    let gateway = Gateway::start(&link.addresses(), &[]);
    let mut subscribers = [Peer::connect(Api::Gateway, gateway.address(), Link::Fast, None).await.unwrap()];
    let loaded = all(&mut subscribers, async |peer| {
        peer.watch("/state", true).await?;
        for _ in 0..1_000 {
            peer.event(&value).await?;
        }
        Ok(())
    })
    .await;
    stage.client.set("/state", change.clone()).await.unwrap();
    let changed = all(&mut subscribers, async |peer| peer.event(&change).await).await;
    let reserved = gateway.rest().metric(r#"quorate_process_memory_use_bytes{use="subscribers"}"#).await;
    assert!(reserved > 1 << 20, "the subscriber has only {reserved} bytes");
    strict::at_most("a state of 5 MB through a gateway that is 80 ms away", loaded, Duration::from_secs(2));
    strict::at_most("a change of 900 kB through that gateway", changed, Duration::from_millis(400));
}

/// Each kind of subscriber loads a state, and then gets a change of it. Returns the time of the load.
async fn load_state(stage: &Stage<'_>, znodes: usize, bytes: usize, link: Link) -> Duration {
    let value = text(bytes);
    stage.client.create("/state", value.clone()).await.unwrap();
    let create = async |at| stage.client.create(format!("/state/{at}"), value.clone()).await.unwrap();
    join_all((1..znodes).map(create)).await;
    let mut peers = stage.peers(4, &[Api::Http1, Api::Http2, Api::Gateway, Api::Grpc], link).await;
    let took = all(&mut peers, async |peer| {
        peer.watch("/state", true).await?;
        for _ in 0..znodes {
            peer.event(&value).await?;
        }
        Ok(())
    })
    .await;
    stage.client.set("/state", text(100)).await.unwrap();
    all(&mut peers, async |peer| peer.event(&text(100)).await).await;
    took
}
