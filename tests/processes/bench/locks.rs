//! A thousand contenders for one lock, each with a connection and a session: how often the lock is handed over, and how
//! many bytes that takes. etcd's lock service gets the same load.

use std::cell::Cell;
use std::path::Path;
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use prost::Message;
use quorate_proto::v1;
use quorate_proto::v1::lock_service_client::LockServiceClient;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use tokio::time::sleep;

use super::Plan;
use super::etcd::{Etcd, call};
use super::table::Table;

const CONTENDERS: u64 = 1_000;

/// Targets for a handover.
const BYTES_MAX: f64 = 5_000.0;
const RATIO_MIN: f64 = 3.0;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) async fn measure(plan: &Plan, etcd: Option<&Path>, table: &mut Table) {
    super::raise_descriptor_limit();
    let (rate, bytes) = measure_quorate(plan).await;
    table.add_at_most("handover among 1,000 contenders", BYTES_MAX, bytes, "bytes", &format!("{rate:.0}/s"));
    if let Some(etcd) = etcd {
        let (etcd_rate, bytes) = measure_etcd(plan, etcd).await;
        let note = format!("etcd: {etcd_rate:.0}/s, {bytes:.0} bytes");
        table.add_at_least("handovers, compared with etcd", RATIO_MIN, rate / etcd_rate, "x rate", &note);
    }
}

async fn measure_quorate(plan: &Plan) -> (f64, f64) {
    let server = super::start(plan, "locks", &[]);
    run(plan, async |_, handovers| {
        let connection = server.grpc().await;
        let opened = SessionServiceClient::new(connection.clone()).open(v1::OpenRequest::default()).await.unwrap();
        let v1::OpenResponse { session_id, secret, .. } = opened.into_inner();
        let session = v1::SessionCredential { session_id, secret };
        let mut locks = LockServiceClient::new(connection);
        for sequence in 1.. {
            let request_id = Some(v1::RequestId { sequence, acknowledged_through: sequence - 1, ..Default::default() });
            let options = Some(v1::RequestOptions { session: Some(session.clone()), request_id, ..Default::default() });
            let request = v1::AcquireRequest { path: "/lock".into(), wait_ms: 60_000, options, ..Default::default() };
            let hold = locks.acquire(request).await.unwrap().into_inner().hold;
            handovers.update(|count| count + 1);
            locks.release(v1::ReleaseRequest { hold }).await.unwrap();
        }
    })
    .await
}

/// etcd's `LeaseGrantRequest`.
#[derive(Message)]
struct Lease {
    #[prost(uint64, tag = "1")]
    seconds: u64,
    #[prost(uint64, tag = "2")]
    id: u64,
}

/// etcd's `LockRequest`; without a lease, its `UnlockRequest`.
#[derive(Message)]
struct Lock {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(uint64, tag = "2")]
    lease: u64,
}

/// etcd's `LockResponse`.
#[derive(Message)]
struct Locked {
    #[prost(string, tag = "2")]
    key: String,
}

async fn measure_etcd(plan: &Plan, program: &Path) -> (f64, f64) {
    let etcd = Etcd::start(program, &plan.dir.join("etcd"), None);
    run(plan, async |lease, handovers| {
        let connection = etcd.connect().await;
        let () = call(&connection, "/etcdserverpb.Lease/LeaseGrant", Lease { seconds: 3_600, id: lease }).await;
        loop {
            let Locked { key } = call(&connection, "/v3lockpb.Lock/Lock", Lock { name: "/lock".into(), lease }).await;
            handovers.update(|count| count + 1);
            let () = call(&connection, "/v3lockpb.Lock/Unlock", Lock { name: key, lease: 0 }).await;
        }
    })
    .await
}

/// Returns the handovers in a second, and the bytes for each, once the queue has gone round.
async fn run(plan: &Plan, contend: impl AsyncFn(u64, &Cell<u64>)) -> (f64, f64) {
    let handovers = Cell::new(0);
    let mut contenders: FuturesUnordered<_> = (1..=CONTENDERS).map(|number| contend(number, &handovers)).collect();
    let measuring = async {
        while handovers.get() < 2 * CONTENDERS {
            sleep(POLL_INTERVAL).await;
        }
        let began = Instant::now();
        let count = handovers.get();
        let bytes = loopback_bytes();
        sleep(plan.duration).await;
        let count = (handovers.get() - count) as f64;
        (count / began.elapsed().as_secs_f64(), (loopback_bytes() - bytes) / count)
    };
    tokio::select! {
        measured = measuring => measured,
        _ = contenders.next() => unreachable!("contenders do not end"),
    }
}

/// Of both directions, with the headers of TCP and IP.
fn loopback_bytes() -> f64 {
    std::fs::read_to_string("/sys/class/net/lo/statistics/tx_bytes").unwrap().trim().parse().unwrap()
}
