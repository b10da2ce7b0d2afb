//! The workloads of the clients: the typical uses of a coordination service.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use quorate_client::{Reason, Session};
use quorate_tests::harness::outage;
use quorate_types::{CreateMode, Precondition, Reply, Update, WriteOp, Zxid};

use super::journal::Answer;
use super::recording_client::{EXPECTED, RecordingClient, create, create_with_mode, delete, get, list, path, set_data};
use crate::random::Random;

/// Time after which clients use new registers and counters. The checker needs a short history of each znode.
const GENERATION_TIME: Duration = Duration::from_secs(2);
const REGISTERS: u64 = 3;

/// Maximum pause between two requests of a client. The average is half of it.
const PAUSE_MS_MAX: u64 = 25;

/// Session timeout of the clients that use the lock.
const SESSION_TIMEOUT: Duration = Duration::from_millis(1_500);

pub(super) const LOCK: &str = "/lock";
pub(super) const GUARDED: &str = "/guarded";
pub(super) const QUEUE: &str = "/queue";
pub(super) const SEQUENCE: &str = "/sequence";
pub(super) const MEMBERS: &str = "/members";
pub(super) const REGISTER: &str = "/register-";
pub(super) const COUNTER: &str = "/counter-";

/// State that the clients share outside of the ensemble.
#[derive(Clone)]
pub(super) struct Shared {
    pub(super) stop: Arc<AtomicBool>,
    pub(super) began: Instant,
    /// The greatest fencing token that the resource has seen. Only the holder of the lock may change the resource, so
    /// changes with smaller tokens are refused.
    pub(super) resource: Arc<AtomicU64>,
    /// Number of changes that the resource has refused.
    pub(super) refused_changes: Arc<AtomicU64>,
}

/// The workload of a client.
#[derive(Clone, Copy, Debug)]
pub(super) enum Workload {
    Register,
    Counter,
    Members,
    Producer,
    Consumer,
    Locker,
}

impl Workload {
    /// The workloads of a run.
    pub(super) const ALL: [Workload; 13] = [
        Workload::Register,
        Workload::Register,
        Workload::Register,
        Workload::Register,
        Workload::Counter,
        Workload::Counter,
        Workload::Members,
        Workload::Producer,
        Workload::Consumer,
        Workload::Consumer,
        Workload::Locker,
        Workload::Locker,
        Workload::Locker,
    ];

    /// Runs until `shared.stop` is set.
    pub(super) async fn run(self, mut client: RecordingClient, mut random: Random, shared: Shared) {
        let mut session = None;
        while !shared.stop.load(Ordering::SeqCst) {
            match self {
                Workload::Register => use_register(&mut client, &mut random, &shared).await,
                Workload::Counter => increment(&mut client, &shared).await,
                Workload::Members => use_members(&mut client, &mut random).await,
                Workload::Producer => {
                    let data = client.unique_data();
                    let mode = CreateMode::PersistentSequential;
                    client.write(create_with_mode(&format!("{QUEUE}/job-"), data, mode)).await;
                }
                Workload::Consumer => {
                    consume(&mut client).await;
                }
                Workload::Locker => use_lock(&mut client, &mut session, &mut random, &shared).await,
            }
            tokio::time::sleep(Duration::from_millis(random.between(0, PAUSE_MS_MAX))).await;
        }
    }
}

fn generation(shared: &Shared) -> u128 {
    shared.began.elapsed().as_millis() / GENERATION_TIME.as_millis()
}

async fn use_register(client: &mut RecordingClient, random: &mut Random, shared: &Shared) {
    let path = format!("{REGISTER}{}-{}", generation(shared), random.between(0, REGISTERS));
    let data = client.unique_data();
    let precondition = match random.between(0, 3) {
        0 => Precondition::Version(random.between(0, 4) as i32),
        _ => Precondition::None,
    };
    match random.between(0, 12) {
        0..2 => client.write(create(&path, data)).await,
        2..6 => client.write(set_data(&path, data, precondition)).await,
        6 => client.write(delete(&path, precondition)).await,
        7..10 => client.read(get(&path)).await,
        _ => client.read_stale(get(&path)).await,
    };
}

/// Increments the counter, unless another client does so at the same time.
async fn increment(client: &mut RecordingClient, shared: &Shared) {
    let path = format!("{COUNTER}{}", generation(shared));
    let zero = format!("0:{}", client.unique_number());
    let (data, version) = match client.read(get(&path)).await {
        Answer::Done { reply: Reply::Data { data, stat }, .. } => (data.unwrap_or_default(), stat.version),
        Answer::Refused { reason: Reason::NoNode, .. } => {
            client.write(create(&path, zero.into())).await;
            return;
        }
        _ => return,
    };
    let next = parse_count(&data) + 1;
    let changed = format!("{next}:{}", client.unique_number());
    client.write(set_data(&path, changed.into(), Precondition::Version(version))).await;
}

/// Parses the data of a counter, `COUNT:NUMBER`, and returns the count. The number makes the data unique.
pub(super) fn parse_count(data: &[u8]) -> u64 {
    let text = String::from_utf8_lossy(data);
    text.split(':').next().and_then(|count| count.parse().ok()).expect("a counter starts with a number")
}

/// Creates or lists members, or sequential znodes.
async fn use_members(client: &mut RecordingClient, random: &mut Random) {
    let data = client.unique_data();
    match random.between(0, 4) {
        0 => client.write(create(&format!("{MEMBERS}/{}", client.unique_number()), data)).await,
        1 => {
            let mode = CreateMode::PersistentSequential;
            client.write(create_with_mode(&format!("{SEQUENCE}/n-"), data, mode)).await
        }
        2 => client.read(list(MEMBERS)).await,
        _ => client.read_stale(list(SEQUENCE)).await,
    };
}

/// Takes the first job, unless another client is faster. Returns whether the queue may have more jobs.
pub(super) async fn consume(client: &mut RecordingClient) -> bool {
    match client.read(list(QUEUE)).await {
        Answer::Done { reply: Reply::Children { children, .. }, .. } => match children.first() {
            Some(first) => {
                client.write(delete(&format!("{QUEUE}/{}", first.name), Precondition::None)).await;
                true
            }
            None => false,
        },
        Answer::Refused { reason: Reason::NoNode, .. } => false,
        _ => true,
    }
}

/// Acquires the lock, makes some changes that only the holder of the lock may make, and releases the lock.
async fn use_lock(client: &mut RecordingClient, session: &mut Option<Session>, random: &mut Random, shared: &Shared) {
    let Some(owner) = session else {
        let opened = client.inner.open_session(SESSION_TIMEOUT).await;
        *session = opened.inspect_err(|error| outage::expect(error, &EXPECTED)).ok();
        return;
    };
    let acquire = create_with_mode(LOCK, client.unique_data(), CreateMode::Ephemeral);
    let token = match client.write_in_session(owner, Update::Write(acquire)).await {
        Answer::Done { reply: Reply::Created { stat, .. }, .. } => stat.czxid,
        Answer::Refused { reason: Reason::NodeExists, .. } => return,
        _ => {
            // The session has ended, or the result is unknown. If the lock was acquired, it expires with the session.
            *session = None;
            return;
        }
    };
    for _ in 0..random.between(1, 5) {
        let guard = WriteOp::Check { path: path(LOCK), precondition: Precondition::Mzxid(token) };
        let change = set_data(GUARDED, client.unique_data(), Precondition::None);
        let changed = client.write_in_session(owner, Update::Multi(vec![guard, change])).await;
        if !matches!(changed, Answer::Done { .. }) {
            break;
        }
        change_resource(shared, token);
        tokio::time::sleep(Duration::from_millis(random.between(0, PAUSE_MS_MAX))).await;
    }
    // The precondition prevents the release of a later lock.
    let release = delete(LOCK, Precondition::Mzxid(token));
    if matches!(client.write_in_session(owner, Update::Write(release)).await, Answer::Unknown) {
        *session = None;
    }
}

fn change_resource(shared: &Shared, Zxid(token): Zxid) {
    if shared.resource.fetch_max(token, Ordering::SeqCst) > token {
        shared.refused_changes.fetch_add(1, Ordering::SeqCst);
    }
}
