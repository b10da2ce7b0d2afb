//! Throughput of the transport between two servers: a leader and a learner over loopback, each on its own thread.
//!
//! `cargo run --release -p quorate-server --example peer_throughput`

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate_proto::peer::v1::MemberAddress;
use quorate_server::peers::{Config, Identity, Peers, Received, Sink};
use quorate_storage::{Options, RealDisk, Salt, Storage};
use quorate_types::{ClusterId, Epoch, Frame, FrameKind, LogPosition, ServerId, Zxid};
use quorate_zab::{ConnectionId, Digest, Input, Message, PeerOutput, VotingStatus};
use tokio::net::TcpListener;
use tokio::sync::Notify;

const CLUSTER: ClusterId = ClusterId(1);
const LEARNER: ServerId = ServerId(1);
const LEADER: ServerId = ServerId(2);

/// Queue of inputs from the transport. Like the driver of a server, the reader takes all inputs at once.
#[derive(Default)]
struct Inbox {
    inputs: Mutex<Vec<Input>>,
    pushed: Notify,
}

impl Sink for Inbox {
    fn push(&self, input: Input) {
        self.inputs.lock().push(input);
        self.pushed.notify_one();
    }

    fn dialed(&self, _: ServerId, _: Option<quorate_proto::v1::ConnectionFailure>) {}

    fn received(&self, _: ConnectionId, _: Received) {}

    fn address_checked(&self, _: u64, _: ServerId, _: Option<String>) {}
}

impl Inbox {
    async fn drain(&self, into: &mut Vec<Input>) {
        loop {
            std::mem::swap(&mut *self.inputs.lock(), into);
            if !into.is_empty() {
                return;
            }
            self.pushed.notified().await;
        }
    }
}

/// Appends of one kind, whose throughput is measured.
struct Load {
    name: &'static str,
    /// Records of each append.
    records: usize,
    record_bytes: usize,
    /// Maximum number of unacknowledged appends.
    in_flight: u64,
    appends: u64,
}

const LOADS: [Load; 5] = [
    Load { name: "1 MiB, one record", records: 1, record_bytes: 1 << 20, in_flight: 4, appends: 4_000 },
    Load { name: "1 MiB, 1 KiB records", records: 1_000, record_bytes: 1_024, in_flight: 4, appends: 2_000 },
    Load { name: "200 bytes, 1 in flight", records: 1, record_bytes: 200, in_flight: 1, appends: 20_000 },
    Load { name: "200 bytes, 64 in flight", records: 1, record_bytes: 200, in_flight: 64, appends: 300_000 },
    Load { name: "200 bytes, 1024 in flight", records: 1, record_bytes: 200, in_flight: 1_024, appends: 1_000_000 },
];

fn main() {
    let (address_sender, address) = mpsc::channel();
    let learner = std::thread::spawn(move || block_on_task(learn(&address)));
    block_on_task(lead(&address_sender));
    learner.join().expect("the learner does not panic");
}

fn block_on_task(task: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("the runtime starts").block_on(task);
}

/// Starts the transport of a server. Returns the transport, its inbox and its address.
async fn start_transport(
    server: ServerId,
    addresses: BTreeMap<ServerId, MemberAddress>,
) -> (Peers, Arc<Inbox>, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let address = listener.local_addr().expect("the listener is bound").to_string();
    // The transport needs a directory for snapshots, but this program sends none.
    let dir = std::env::temp_dir().join(format!("quorate-peers-{}-{server}", std::process::id()));
    let disk = RealDisk::open(&dir).expect("the directory can be created");
    Storage::initialize(disk.clone(), CLUSTER, server, quorate_storage::Completeness::Complete, Salt(1))
        .expect("the directory is empty");
    let (Storage { snapshots, .. }, _) = Storage::open(disk, &Options::default()).expect("the storage was initialized");
    let (inbox, identity) = (Arc::new(Inbox::default()), Identity { cluster: CLUSTER, server });
    let config = Config::new(addresses);
    let peers = Peers::start(config, identity, listener, snapshots.dir().clone(), Arc::clone(&inbox) as _);
    std::fs::remove_dir_all(&dir).expect("the directory exists");
    (peers.expect("no certificates are configured"), inbox, address)
}

/// Runs the learner: acknowledges every append until the connection ends.
async fn learn(address: &mpsc::Receiver<String>) {
    let address = address.recv().expect("the leader sends its address");
    let (peers, inbox, _) = start_transport(
        LEARNER,
        BTreeMap::from([(LEADER, MemberAddress { peer: address, ..MemberAddress::default() })]),
    )
    .await;
    let (mut inputs, mut outputs) = (Vec::new(), vec![PeerOutput::Dial { to: LEADER }]);
    peers.carry_out(&mut outputs);
    loop {
        inbox.drain(&mut inputs).await;
        let mut durable = None;
        for input in inputs.drain(..) {
            match input {
                Input::Message { connection, message: Message::Append { commit, .. } } => {
                    durable = Some((connection, commit));
                }
                // The leader pings to read this thread's CPU time, which the reply has in `progress`.
                Input::Message { connection, message: Message::Ping { seq, .. } } => {
                    let message = Message::Pong { epoch: Epoch(1), seq, delivered: Zxid::ZERO, progress: cpu_ns() };
                    outputs.push(PeerOutput::Send { connection, message });
                }
                Input::Disconnected(_) => return peers.stop().await,
                _ => {}
            }
        }
        if let Some((connection, durable)) = durable {
            let message = Message::Ack { epoch: Epoch(1), durable, voting_status: VotingStatus::Voter };
            outputs.push(PeerOutput::Send { connection, message });
        }
        peers.carry_out(&mut outputs);
    }
}

/// Runs the leader: measures all loads.
async fn lead(address_sender: &mpsc::Sender<String>) {
    let (peers, inbox, address) = start_transport(LEADER, BTreeMap::new()).await;
    address_sender.send(address).expect("the learner waits for the address");
    let mut inputs = Vec::new();
    inbox.drain(&mut inputs).await;
    let Some(Input::Connected { connection, .. }) = inputs.pop() else { panic!("no connection") };
    println!(
        "{:<26} {:>10} {:>8} {:>12} {:>12} {:>12}",
        "", "appends/s", "MiB/s", "us/append", "us leader", "us learner"
    );
    for load in &LOADS {
        measure(load, &peers, &inbox, connection).await;
    }
    peers.carry_out(&mut vec![PeerOutput::Close { connection }]);
    peers.stop().await;
}

async fn measure(load: &Load, peers: &Peers, inbox: &Inbox, connection: ConnectionId) {
    let payload = vec![7; load.record_bytes];
    let frames = vec![Frame::encode(FrameKind::Txn, Zxid(1), 0, &payload); load.records];
    let learner_before_ns = learner_cpu_ns(peers, inbox, connection).await;
    let (started, leader_before_ns) = (Instant::now(), cpu_ns());
    let (mut sent, mut acked) = (0, 0);
    let (mut inputs, mut outputs) = (Vec::new(), Vec::new());
    while acked < load.appends {
        while sent < load.appends && sent - acked < load.in_flight {
            sent += 1;
            let (prev, digest) = (LogPosition::default(), Digest::default());
            // Here, `commit` is the number of the append. The learner acknowledges it as durable.
            let message = Message::Append { epoch: Epoch(1), prev, frames: frames.clone(), commit: Zxid(sent), digest };
            outputs.push(PeerOutput::Send { connection, message });
        }
        peers.carry_out(&mut outputs);
        inbox.drain(&mut inputs).await;
        for input in inputs.drain(..) {
            if let Input::Message { message: Message::Ack { durable, .. }, .. } = input {
                acked = durable.0;
            }
        }
    }
    let (took, leader_ns) = (started.elapsed(), cpu_ns() - leader_before_ns);
    let learner_ns = learner_cpu_ns(peers, inbox, connection).await - learner_before_ns;
    report(load, took, leader_ns, learner_ns);
}

fn report(load: &Load, took: Duration, leader_ns: u64, learner_ns: u64) {
    let micros_per_append = |ns: u64| ns as f64 / 1_000.0 / load.appends as f64;
    let mib = (load.records * load.record_bytes) as f64 * load.appends as f64 / 1_048_576.0;
    println!(
        "{:<26} {:>10.0} {:>8.0} {:>12.2} {:>12.2} {:>12.2}",
        load.name,
        load.appends as f64 / took.as_secs_f64(),
        mib / took.as_secs_f64(),
        micros_per_append(took.as_nanos() as u64),
        micros_per_append(leader_ns),
        micros_per_append(learner_ns),
    );
}

/// Returns the CPU time of the learner's thread.
async fn learner_cpu_ns(peers: &Peers, inbox: &Inbox, connection: ConnectionId) -> u64 {
    let message = Message::Ping { epoch: Epoch(1), seq: 1, commit: Zxid::ZERO, digest: Digest::default() };
    peers.carry_out(&mut vec![PeerOutput::Send { connection, message }]);
    let mut inputs = Vec::new();
    loop {
        inbox.drain(&mut inputs).await;
        for input in inputs.drain(..) {
            if let Input::Message { message: Message::Pong { progress, .. }, .. } = input {
                return progress;
            }
        }
    }
}

/// CPU time of this thread.
fn cpu_ns() -> u64 {
    let schedstat = std::fs::read_to_string("/proc/thread-self/schedstat").expect("this runs on Linux");
    schedstat.split(' ').next().and_then(|ns| ns.parse().ok()).expect("the first field is nanoseconds")
}
