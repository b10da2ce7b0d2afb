//! A lock has one holder, by what clients are told: no client counts on a session that the ensemble has let expire.
//!
//! Many clients hold a lock each through one server. Their keep-alives are spread over a whole interval, so that one
//! cut hits each of them at another moment. Rivals wait for the locks at the other servers.

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use http::Method;
use quorate_client::recipes::Lock;
use quorate_client::{CreateMode, Session};
use quorate_jute::{Create, OpCode, Request};
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_tests::harness::{Ensemble, EnsembleOptions, WAIT_MAX, strict, wait};
use tokio::sync::Barrier;
use tokio::time::{interval, sleep, timeout};

use super::client;

const TIMEOUT: Duration = Duration::from_secs(3);

/// The interval of keep-alives.
const INTERVAL: Duration = Duration::from_secs(1);

/// The number of holders of each kind.
const PHASES: u32 = 10;

#[derive(Clone, Copy, Debug)]
enum Kind {
    Library,
    Rest,
    /// A client of ZooKeeper that only sends pings.
    Pings,
    /// A client of ZooKeeper that reads all the time, and therefore sends no pings.
    Reads,
}

const ALL_KINDS: &[Kind] = &[Kind::Library, Kind::Rest, Kind::Pings, Kind::Reads];

/// A client that holds the lock at `path` through `server`.
struct Holder<'a> {
    ensemble: &'a Ensemble,
    server: u8,
    path: String,
    /// Until when the client is known to believe that it holds the lock.
    believes_until: Cell<Instant>,
    /// Passed when all locks are held.
    all_hold: &'a Barrier,
}

impl Holder<'_> {
    /// Holds the lock for as long as the client can.
    async fn hold(&self, kind: Kind) {
        match kind {
            Kind::Library => self.hold_with_library().await,
            Kind::Rest => self.hold_with_rest().await,
            Kind::Pings => self.hold_with_zookeeper(&Request::Ping, INTERVAL).await,
            Kind::Reads => {
                self.hold_with_zookeeper(&Request::Exists { path: "/".into(), watch: false }, INTERVAL / 10).await;
            }
        }
    }

    async fn hold_with_library(&self) {
        let session = client(self.ensemble, &[self.server]).open_session(TIMEOUT).await.unwrap();
        let guard = Lock::new(&session, &self.path).acquire().await.unwrap();
        self.all_hold.wait().await;
        loop {
            let now = Instant::now();
            if guard.is_held() {
                self.believes_until.set(now);
            }
            sleep(INTERVAL / 100).await;
        }
    }

    async fn hold_with_rest(&self) {
        let client = client(self.ensemble, &[self.server]);
        let mut ticks = interval(INTERVAL);
        let session = client.open_raw(TIMEOUT).await.unwrap().credential;
        let create = client.create(format!("{}/lock-", self.path), "").mode(CreateMode::EphemeralSequential);
        create.session(session.clone()).await.unwrap();
        let target = format!("/v1/sessions/{:#x}/keepalive", session.session_id);
        let secret = base64::Engine::encode(&base64::prelude::BASE64_URL_SAFE_NO_PAD, &session.secret);
        let rest = self.ensemble.server(self.server).rest();
        let keep_alive = async || {
            let sent = Instant::now();
            let response = rest.send(Method::POST, &target, &[("quorate-session-secret", &secret)], "").await;
            let is_confirmed = response.is_ok_and(|response| response.status.is_success());
            if is_confirmed {
                self.believes_until.set(sent + TIMEOUT);
            }
            is_confirmed
        };
        assert!(keep_alive().await);
        tokio::join!(self.all_hold.wait(), async {
            loop {
                ticks.tick().await;
                keep_alive().await;
            }
        });
    }

    /// ZooKeeper's clients give up when their connection ends, or when they receive nothing for two thirds of the
    /// timeout.
    async fn hold_with_zookeeper(&self, request: &Request<'_>, every: Duration) {
        let address = self.ensemble.server(self.server).address("zookeeper").parse().unwrap();
        let mut ticks = interval(every);
        let new_session = Connection::new_session(TIMEOUT.as_millis() as i32);
        let (mut connection, _) = Connection::connect(address, &new_session).await.unwrap();
        let path = format!("{}/lock-", self.path);
        let acl = Some(vec![OPEN_ACL]);
        let flags = create_flags::EPHEMERAL_SEQUENTIAL;
        let create = Create { opcode: OpCode::Create, path: path.as_str().into(), data: None, acl, flags, ttl_ms: 0 };
        let mut call = async |request: &Request<'_>, limit: Duration| {
            connection.push(1, request);
            let reply = async { connection.flush().await.is_ok() && matches!(connection.message().await, Ok(Some(_))) };
            timeout(limit, reply).await.unwrap_or(false)
        };
        assert!(call(&Request::Create(create), WAIT_MAX).await);
        tokio::join!(self.all_hold.wait(), async {
            while call(request, 2 * INTERVAL - every).await {
                self.believes_until.set(Instant::now() + 2 * INTERVAL);
                ticks.tick().await;
            }
            self.believes_until.set(Instant::now().min(self.believes_until.get()));
        });
    }
}

/// Takes a lock. Returns when it was acquired.
async fn take(session: &Session, path: &str) -> Instant {
    let _guard = Lock::new(session, path).acquire().await.unwrap();
    Instant::now()
}

/// Isolates `server`, and checks that each holder there gives up before its rival gets the lock.
async fn check(ensemble: &Ensemble, server: u8, kinds: &[Kind]) {
    // ZooKeeper's clients count from the arrival of an answer, which is safe only if no process stalls.
    let is_safe = |kind: &Kind| strict::is_on() || matches!(kind, Kind::Library | Kind::Rest);
    let kinds: Vec<Kind> = kinds.iter().copied().filter(is_safe).collect();
    let cases: Vec<(u32, Kind)> = (0..PHASES).flat_map(|phase| kinds.iter().map(move |kind| (phase, *kind))).collect();
    let all_hold = &Barrier::new(cases.len() + 1);
    let holder = |(phase, kind)| {
        let path = format!("/{kind:?}-{phase}");
        let believes_until = Cell::new(Instant::now());
        Holder { ensemble, server, path, believes_until, all_hold }
    };
    let holders: Vec<Holder<'_>> = cases.iter().copied().map(holder).collect();
    let rival = client(ensemble, &ensemble.others(server)).open_session(WAIT_MAX).await.unwrap();
    join_all(holders.iter().map(async |holder| rival.create(&holder.path, "").await.unwrap())).await;
    let holding = join_all(holders.iter().zip(&cases).map(async |(holder, (phase, kind))| {
        sleep(INTERVAL * *phase / PHASES).await;
        holder.hold(*kind).await;
    }));
    let taking = async {
        all_hold.wait().await;
        let began = Instant::now();
        ensemble.network().isolate(server);
        let taken = join_all(holders.iter().map(|holder| take(&rival, &holder.path))).await;
        strict::at_least("the first rival has waited", *taken.iter().min().unwrap() - began, INTERVAL / 2);
        // Time for the last answers of the server.
        sleep(INTERVAL / 2).await;
        taken
    };
    let taken = tokio::select! {
        _ = holding => unreachable!("some holders never stop"),
        taken = wait::on("the sessions to expire", taking) => taken,
    };
    let overlap = |(holder, taken): (&Holder<'_>, Instant)| {
        Some(format!("{} for {:?}", holder.path, holder.believes_until.get().checked_duration_since(taken)?))
    };
    let overlaps: Vec<String> = holders.iter().zip(taken).filter_map(overlap).collect();
    assert!(overlaps.is_empty(), "locks with two holders: {overlaps:#?}");
}

async fn start(options: EnsembleOptions) -> Ensemble {
    let arguments = ["--zookeeper-session-timeout-ms-min", "1000"].map(str::to_owned).into();
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments, is_impatient: true, ..options });
    ensemble.leader().await;
    ensemble.wait_until_serving(&ensemble.ids().collect::<Vec<_>>()).await;
    ensemble
}

#[tokio::test]
async fn strict_at_an_isolated_follower() {
    let ensemble = start(EnsembleOptions::default()).await;
    check(&ensemble, ensemble.others(ensemble.leader().await)[0], ALL_KINDS).await;
}

#[tokio::test]
async fn strict_at_an_isolated_observer() {
    check(&start(EnsembleOptions { observers: 1, ..EnsembleOptions::default() }).await, 4, ALL_KINDS).await;
}

/// Server 1 does not notice that it has been replaced, like a leader at the end of a pause.
#[tokio::test]
async fn strict_at_a_replaced_leader() {
    let own_arguments = [(1, ["--sync-limit-ms", "20000"].map(str::to_owned).into())].into();
    let ensemble = start(EnsembleOptions { own_arguments, ..EnsembleOptions::default() }).await;
    let operator = client(&ensemble, &[1]);
    let leads = async || {
        operator.transfer_leadership().to(1).await.ok();
        (ensemble.current_leader(&[1, 2, 3]).await == Some(1)).then_some(())
    };
    wait::until("server 1 leads", leads).await;
    // As in ZooKeeper, a client that only reads depends on the server's limit.
    check(&ensemble, 1, &[Kind::Library, Kind::Rest, Kind::Pings]).await;
}
