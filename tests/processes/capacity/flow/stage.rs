//! `Stage`: a server as the clients of one tenant see it, with a separate gateway, and healthy clients beside a load.

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use http::Method;
use quorate_client::Client;
use quorate_client::recipes::Lock;
use quorate_tests::harness::{Gateway, ProcessStats, RestClient, Server, ServerOptions, WAIT_MAX, strict, wait};
use tokio::task::JoinSet;

use super::link::Link;
use super::peer::{Api, Member, Peer, Result};
use super::{LARGE_BYTES, text};
use crate::security::auth_files::AuthFiles;

/// What a healthy client is promised beside any load.
const DELAY_MAX: Duration = Duration::from_secs(1);

const HEALTHY_BYTES: usize = 8_000;
const HEALTHY_PAUSE: Duration = Duration::from_millis(200);

/// The arguments of a server with this limit of memory, at which ZooKeeper's clients may be many, and need not ping.
pub(super) fn arguments(mib: u64, further: &str) -> Vec<String> {
    let zookeeper = "--zookeeper-connections-per-address 0 --zookeeper-tick-ms 15000";
    format!("--process-memory-limit {mib}MiB {zookeeper} {further}").split_whitespace().map(str::to_owned).collect()
}

pub(super) fn start(mib: u64, further: &str) -> Server {
    Server::start_with(ServerOptions { arguments: arguments(mib, further), ..ServerOptions::default() })
}

/// Also returns the token of an operator, and members of the tenants `shop` and `bank`.
pub(super) async fn start_with_tenants(mib: u64, files: &AuthFiles) -> (Server, String, [Member; 2]) {
    start_with_tenants_and(mib, "", files).await
}

/// As [`start_with_tenants`], with further arguments.
pub(super) async fn start_with_tenants_and(
    mib: u64,
    further: &str,
    files: &AuthFiles,
) -> (Server, String, [Member; 2]) {
    let server = start(mib, &format!("{further} --auth {}", files.dir().join("auth.toml").display()));
    let token = files.mint("--subject operator --scope cluster:read,cluster:admin");
    let tenants = ["shop", "bank"];
    let operator =
        Client::builder().addresses([server.address("grpc")]).token(&token).request_timeout(WAIT_MAX).build();
    for tenant in tenants {
        operator.create_tenant(tenant).await.unwrap();
    }
    let member = |tenant| Member { tenant, token: files.mint(&format!("--subject app --tenant {tenant}")) };
    (server, token, tenants.map(member))
}

pub(super) fn check_memory(load: &str, pid: u32, mib: u64) {
    let peak_mib = ProcessStats::of(pid).anonymous_peak_bytes().div_ceil(1 << 20);
    strict::at_most(&format!("{load}: peak of anonymous memory in MiB"), peak_mib, mib);
}

/// Lets all peers do something at once, and none may fail. Returns the time until the last has finished.
pub(super) async fn all(peers: &mut [Peer], act: impl AsyncFn(&mut Peer) -> Result<()>) -> Duration {
    let began = Instant::now();
    let acts = peers.iter_mut().map(async |peer| act(peer).await.err().map(|error| (peer.api, error)));
    let failures: Vec<_> = wait::on("the clients", join_all(acts)).await.into_iter().flatten().collect();
    assert!(failures.is_empty(), "{} of {} clients have failed: {failures:?}", failures.len(), peers.len());
    began.elapsed()
}

/// Has the znode `/large`, which is empty at first.
pub(super) struct Stage<'a> {
    server: &'a Server,
    pub(super) gateway: Gateway,
    pub(super) client: Client,
    rest: RestClient,
    member: Option<Member>,
}

impl Stage<'_> {
    pub(super) async fn new(server: &Server, member: Option<Member>) -> Stage<'_> {
        let gateway = Gateway::start(&[server.address("grpc")], member.as_ref().map(|_| "--tokens").as_slice());
        let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX);
        let client = member.iter().fold(client, |client, member| client.token(&member.token)).build();
        let rest = member.iter().fold(server.rest(), |rest, member| rest.with_token(&member.token));
        client.create("/large", "").await.unwrap();
        Stage { server, gateway, client, rest, member }
    }

    /// Connects `count` peers, which take the APIs in turn.
    pub(super) async fn peers(&self, count: usize, apis: &[Api], link: Link) -> Vec<Peer> {
        let mut peers = Vec::new();
        for &api in apis.iter().cycle().take(count) {
            let address = match api {
                Api::Http1 | Api::Http2 => self.server.address("http"),
                Api::Gateway => self.gateway.address(),
                Api::Grpc | Api::Channel => self.server.address("grpc"),
                Api::ZooKeeper => self.server.address("zookeeper"),
            };
            peers.push(Peer::connect(api, address, link, self.member.clone()).await.unwrap());
        }
        peers
    }

    /// Starts peers that each write a large value, until the result is dropped.
    pub(super) async fn spawn_writers(&self, count: usize, apis: &[Api], link: Link) -> JoinSet<Result<()>> {
        let writers = self.peers(count, apis, link).await.into_iter().zip(std::iter::repeat(text(LARGE_BYTES)));
        writers.map(|(mut peer, value)| async move { peer.write("/large", &value).await }).collect()
    }

    /// Fills this part of `memory_limit` with values of one size. Returns their paths.
    pub(super) async fn fill(&self, percent: u64, bytes: usize) -> Vec<String> {
        let limit = async || Some(self.rest.metric("quorate_state_memory_limit_bytes").await).filter(|it| *it > 0);
        let limit = wait::until("the limit in the metrics", limit).await;
        let value = text(bytes);
        let paths: Vec<_> = (0..limit * percent / 100 / bytes as u64).map(|at| format!("/full-{at:04}")).collect();
        for path in &paths {
            self.client.create(path, value.clone()).await.unwrap();
        }
        paths
    }

    /// Takes a free lock over HTTP, and hands it to a library that waits for it.
    pub(super) async fn pass_lock(&self) {
        let held = self.rest.send(Method::POST, "/v1/locks/job?timeout_ms=300000", &[], "").await.unwrap();
        assert_eq!(held.status, 201, "{held:?}");
        let session = self.client.open_session(WAIT_MAX).await.unwrap();
        let lock = Lock::new(&session, "/job");
        let hold = held.json()["hold"].as_str().unwrap().to_owned();
        let release = async {
            wait::until("a waiter", async || self.client.lock_holders("/job").await.unwrap().waiting == 1).await;
            self.rest.send(Method::DELETE, "/v1/locks/job", &[("quorate-hold", &hold)], "").await.unwrap()
        };
        let (guard, _) = tokio::join!(wait::on("the lock", lock.acquire()), release);
        guard.unwrap().release().await.unwrap();
    }

    /// Runs a load, while healthy clients of each API read, get events and take locks. None of them may fail.
    pub(super) async fn beside_healthy<T>(&self, name: &str, load: impl Future<Output = T>) -> T {
        let value = text(HEALTHY_BYTES);
        let is_over = Cell::new(false);
        self.client.set("/healthy", value.clone()).upsert().await.unwrap();
        let mut readers = self.peers(Api::ALL.len(), Api::ALL, Link::Fast).await;
        let mut watchers = self.peers(Api::ALL.len(), Api::ALL, Link::Fast).await;
        all(&mut watchers, async |peer| peer.watch("/healthy", false).await).await;
        let mut longest = [Duration::ZERO; 4];
        let healthy = async {
            while !is_over.get() {
                tokio::time::sleep(HEALTHY_PAUSE).await;
                let times = [
                    time(self.pass_lock()).await,
                    all(&mut readers, async |peer| peer.read("/healthy", &value).await).await,
                    time(async { self.client.set("/healthy", value.clone()).await.unwrap() }).await
                        + all(&mut watchers, async |peer| peer.event(&value).await).await,
                    time(async { assert_eq!(self.rest.get("/v1/tree/healthy").await.unwrap().status, 200) }).await,
                ];
                longest = std::array::from_fn(|at| longest[at].max(times[at]));
            }
        };
        let load = async {
            let result = load.await;
            is_over.set(true);
            result
        };
        let ((), result) = tokio::join!(Box::pin(healthy), Box::pin(load));
        let what = format!("{name}: a healthy client's lock, read, event and tree take up to {longest:.0?}");
        strict::at_most(&what, longest.into_iter().max().unwrap(), DELAY_MAX);
        result
    }
}

async fn time(work: impl Future) -> Duration {
    let began = Instant::now();
    work.await;
    began.elapsed()
}
