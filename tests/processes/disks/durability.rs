//! A server that is killed repeatedly keeps all acknowledged writes. It applies no refused write, and a write with
//! unknown outcome at most once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use quorate_proto::v1;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_proto::v1::set_data_request::Precondition;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_simulation::report;
use quorate_tests::harness::{Server, wait};
use tonic::transport::{Channel, Endpoint};
use tonic_types::StatusExt;

use crate::random::Random;

const KILLS: usize = 20;
const CLIENTS: usize = 8;

/// The outcome of a write, as known to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Acknowledged,
    Refused,
    Unknown,
}

/// A write of a unique value, which identifies the write.
struct Write {
    value: String,
    outcome: Outcome,
}

/// The writes of one client. Each write was sent once.
#[derive(Default)]
struct WriteLog {
    /// Creates of sequential znodes: a create that is applied twice leaves two znodes.
    creates: Vec<Write>,
    /// The paths of acknowledged creates, by value.
    paths: BTreeMap<String, String>,
    /// Changes of one znode, in order.
    sets: Vec<Write>,
}

#[tokio::test]
async fn acknowledged_writes_survive_every_kill() {
    let mut random = Random::new("durability");
    let mut server = Server::start();
    let endpoint = Endpoint::from_shared(format!("http://{}", server.address("grpc"))).unwrap();
    prepare(&server).await;
    let stop = Arc::new(AtomicBool::new(false));
    let newest_zxid = Arc::new(AtomicU64::new(0));
    let clients: Vec<_> = (0..CLIENTS)
        .map(|number| tokio::spawn(run_client(number, endpoint.clone(), Arc::clone(&stop), Arc::clone(&newest_zxid))))
        .collect();
    let kills = KILLS * report::scale();
    for _ in 0..kills {
        tokio::time::sleep(Duration::from_millis(random.between(5, 250))).await;
        let acknowledged = newest_zxid.load(Ordering::SeqCst);
        server.kill();
        server.restart();
        let applied = applied_zxid(server.grpc().await).await;
        assert!(
            applied >= acknowledged,
            "{acknowledged:#x} was acknowledged, but only {applied:#x} is applied after the kill"
        );
    }
    stop.store(true, Ordering::SeqCst);
    let mut logs = Vec::new();
    for client in clients {
        logs.push(client.await.unwrap());
    }
    server.kill();
    server.restart();
    let summary = check(&server, &logs).await;
    report::note(&format!("durability: {kills} kills, {summary}"));
}

async fn prepare(server: &Server) {
    let mut znodes = ZnodeServiceClient::new(server.grpc().await);
    for number in 0..CLIENTS {
        let path = format!("/durability/{number}/register");
        let request = v1::CreateRequest { path, create_parents: true, ..v1::CreateRequest::default() };
        znodes.create(request).await.unwrap();
    }
}

async fn applied_zxid(channel: Channel) -> u64 {
    let status = ClusterServiceClient::new(channel).status(v1::StatusRequest {}).await.unwrap().into_inner();
    status.header.unwrap().zxid
}

/// Writes until `stop` is set. `newest_zxid` is the greatest acknowledged zxid of all clients.
async fn run_client(number: usize, endpoint: Endpoint, stop: Arc<AtomicBool>, newest_zxid: Arc<AtomicU64>) -> WriteLog {
    let mut log = WriteLog::default();
    let mut znodes = connect(endpoint.clone()).await;
    let mut count = 0_u64;
    while !stop.load(Ordering::SeqCst) {
        count += 1;
        let value = format!("{number}:{count}");
        let outcome = match count % 8 {
            0 | 4 => set(&mut znodes, number, &value, None, &mut log, &newest_zxid).await,
            // No znode has this mzxid, so the server has to refuse the write.
            1 => set(&mut znodes, number, &value, Some(Precondition::Mzxid(1)), &mut log, &newest_zxid).await,
            _ => create(&mut znodes, number, &value, &mut log, &newest_zxid).await,
        };
        if outcome == Outcome::Unknown {
            znodes = connect(endpoint.clone()).await;
        }
    }
    log
}

async fn connect(endpoint: Endpoint) -> ZnodeServiceClient<Channel> {
    ZnodeServiceClient::new(wait::until("a connection", async move || endpoint.connect().await).await)
}

async fn create(
    znodes: &mut ZnodeServiceClient<Channel>,
    number: usize,
    value: &str,
    log: &mut WriteLog,
    newest_zxid: &AtomicU64,
) -> Outcome {
    let path = format!("/durability/{number}/n-");
    let mode = v1::CreateMode::PersistentSequential.into();
    let data = Some(value.to_owned().into());
    let result = znodes.create(v1::CreateRequest { path, data, mode, ..v1::CreateRequest::default() }).await;
    let outcome = match result {
        Ok(response) => {
            let response = response.into_inner();
            newest_zxid.fetch_max(response.stat.unwrap().czxid, Ordering::SeqCst);
            log.paths.insert(value.to_owned(), response.path);
            Outcome::Acknowledged
        }
        Err(status) => outcome_of_error(&status),
    };
    log.creates.push(Write { value: value.to_owned(), outcome });
    outcome
}

async fn set(
    znodes: &mut ZnodeServiceClient<Channel>,
    number: usize,
    value: &str,
    precondition: Option<Precondition>,
    log: &mut WriteLog,
    newest_zxid: &AtomicU64,
) -> Outcome {
    let path = format!("/durability/{number}/register");
    let data = Some(value.to_owned().into());
    let request = v1::SetDataRequest { path, data, precondition, ..v1::SetDataRequest::default() };
    let outcome = match znodes.set_data(request).await {
        Ok(response) => {
            newest_zxid.fetch_max(response.into_inner().stat.unwrap().mzxid, Ordering::SeqCst);
            Outcome::Acknowledged
        }
        Err(status) => outcome_of_error(&status),
    };
    log.sets.push(Write { value: value.to_owned(), outcome });
    outcome
}

/// Only `BAD_VERSION` is a refusal. After a broken connection the outcome is unknown.
fn outcome_of_error(status: &tonic::Status) -> Outcome {
    let reason = status.get_details_error_info().map(|info| info.reason);
    match reason.as_deref() {
        Some("BAD_VERSION") => Outcome::Refused,
        None | Some("UNAVAILABLE") => Outcome::Unknown,
        Some(other) => panic!("unexpected reason {other}: {status:?}"),
    }
}

/// Compares the znodes with the clients' logs. Returns the number of writes by outcome.
async fn check(server: &Server, logs: &[WriteLog]) -> String {
    let mut znodes = ZnodeServiceClient::new(server.grpc().await).max_decoding_message_size(64 << 20);
    let mut acknowledged = 0;
    let mut refused = 0;
    let mut unknown = 0;
    let mut unknown_applied = 0;
    for (number, log) in logs.iter().enumerate() {
        let found = read_znodes(&mut znodes, &format!("/durability/{number}")).await;
        for write in &log.creates {
            let created = found.iter().filter(|(_, (data, _))| *data == write.value).collect::<Vec<_>>();
            match write.outcome {
                Outcome::Acknowledged => {
                    acknowledged += 1;
                    let path = &log.paths[&write.value];
                    assert!(
                        created.len() == 1 && created[0].0 == path,
                        "{} was created at {path}, but the znodes with this data are {created:?}",
                        write.value
                    );
                }
                Outcome::Refused => panic!("a create cannot be refused: {}", write.value),
                Outcome::Unknown => {
                    unknown += 1;
                    unknown_applied += created.len();
                    assert!(created.len() <= 1, "{} was created more than once: {created:?}", write.value);
                }
            }
        }
        let sent = log.creates.len();
        // The register is one more znode.
        assert!(found.len() <= sent + 1, "{} znodes after {sent} creates", found.len());
        let (data, version) = &found[&format!("/durability/{number}/register")];
        let count = |outcome| log.sets.iter().filter(|write| write.outcome == outcome).count();
        acknowledged += count(Outcome::Acknowledged);
        refused += count(Outcome::Refused);
        unknown += count(Outcome::Unknown);
        // The version is the number of applied changes.
        let unacknowledged_sets = (*version as usize)
            .checked_sub(count(Outcome::Acknowledged))
            .unwrap_or_else(|| panic!("an acknowledged change of register {number} is lost"));
        unknown_applied += unacknowledged_sets;
        assert!(
            unacknowledged_sets <= count(Outcome::Unknown),
            "a change of register {number} was applied twice, or although it was refused"
        );
        let last_acknowledged = log.sets.iter().rposition(|write| write.outcome == Outcome::Acknowledged);
        let possible = &log.sets[last_acknowledged.unwrap_or(0)..];
        let is_possible = possible.iter().any(|write| write.value == *data && write.outcome != Outcome::Refused);
        assert!(
            is_possible || (last_acknowledged.is_none() && data.is_empty()),
            "register {number} has wrong data: {data:?}"
        );
    }
    assert!(acknowledged > 400 && refused > 40, "too few writes: {acknowledged} acknowledged, {refused} refused");
    format!(
        "{acknowledged} writes acknowledged (all kept), {refused} refused (none applied), {unknown} unknown \
         ({unknown_applied} applied, each once)"
    )
}

/// Returns the data and version of every znode below `path`.
async fn read_znodes(znodes: &mut ZnodeServiceClient<Channel>, path: &str) -> BTreeMap<String, (String, i32)> {
    let request = v1::StreamTreeRequest { path: path.to_owned(), with_data: true, ..v1::StreamTreeRequest::default() };
    let mut stream = znodes.stream_tree(request).await.unwrap().into_inner();
    let mut found = BTreeMap::new();
    while let Some(part) = stream.message().await.unwrap() {
        for node in part.nodes.into_iter().filter(|node| node.path != path) {
            let data = String::from_utf8(node.data.unwrap_or_default().to_vec()).unwrap();
            found.insert(node.path, (data, node.stat.unwrap().version));
        }
    }
    found
}
