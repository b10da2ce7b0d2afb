//! Tests with real transports over loopback, and a sink that records all events.

mod distance;
mod links;
mod names;
mod queries;
mod refusals;
mod sessions;
mod snapshots;
mod tls;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use prost::Message as _;
use quorate_proto::peer::v1::MemberAddress;
use quorate_storage::{Options, RealDisk, Salt, Snapshots, Storage};
use quorate_sync::Mutex;
use quorate_types::{ClusterId, Epoch, Features, Role, ServerId, Zxid};
use quorate_zab::{
    ConnectionId, Digest, Input, Member, MemberRole, Members, Message, Notification, Origin, PeerOutput, RollCall,
};
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;

use super::call::Call;
use super::hello::CallKind;
use super::socket::{Io, Socket};
use super::{Config, Identity, LastAddresses, LookUp, PeerTlsFiles, Peers, Received, Sink, Timing};

/// Longer than any test takes.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Timeouts for a machine under load.
const LONG_TIMEOUTS: Timing = Timing { dial: TIMEOUT, hello: TIMEOUT, close: TIMEOUT, keepalive: TIMEOUT };

const CLUSTER: ClusterId = ClusterId(7);

#[derive(Default)]
struct Recorder {
    inputs: Mutex<VecDeque<Input>>,
    /// Measurements, which can come at any time: each with the number of `inputs` at that time.
    measurements: Mutex<Vec<(usize, Input)>>,
    /// The reports on whether a host refuses connections.
    refusals: Mutex<Vec<(ServerId, bool)>>,
    received: Mutex<Vec<(ConnectionId, Received)>>,
    pushed: Notify,
}

impl Sink for Recorder {
    fn found_faster_links(&self, _: Vec<ServerId>) {}

    fn push(&self, input: Input) {
        let mut inputs = self.inputs.lock();
        match input {
            Input::RoundTrip { .. } | Input::Announced { .. } | Input::Arriving(_) => {
                self.measurements.lock().push((inputs.len(), input))
            }
            Input::Refusing { peer, is_refusing } => self.refusals.lock().push((peer, is_refusing)),
            _ => inputs.push_back(input),
        }
        self.pushed.notify_one();
    }

    fn dialed(&self, _: ServerId, _: Option<quorate_proto::v1::ConnectionFailure>) {}

    fn received(&self, connection: ConnectionId, snapshot: Received) {
        let base = snapshot.snapshot.base.clone();
        self.received.lock().push((connection, snapshot));
        self.push(Input::SnapshotReceived { connection, base });
    }

    fn address_checked(&self, number: u64, refusal: Option<String>) {
        panic!("unexpected check {number}: {refusal:?}");
    }
}

impl Recorder {
    async fn next(&self) -> Input {
        let next = async {
            loop {
                if let Some(input) = self.inputs.lock().pop_front() {
                    return input;
                }
                self.pushed.notified().await;
            }
        };
        tokio::time::timeout(TIMEOUT, next).await.expect("an event is reported")
    }

    /// Drops events until `wanted` returns a value.
    async fn until<T>(&self, mut wanted: impl FnMut(Input) -> Option<T>) -> T {
        loop {
            if let Some(found) = wanted(self.next().await) {
                return found;
            }
        }
    }

    async fn until_input(&self, wanted: &Input) {
        self.until(|input| (input == *wanted).then_some(())).await;
    }

    async fn connected(&self, wanted: Origin) -> ConnectionId {
        self.until(|input| match input {
            Input::Connected { connection, origin, .. } if origin == wanted => Some(connection),
            _ => None,
        })
        .await
    }

    async fn message(&self) -> Message {
        self.until(|input| if let Input::Message { message, .. } = input { Some(message) } else { None }).await
    }

    async fn notified(&self) -> (ServerId, Notification) {
        self.until(
            |input| {
                if let Input::Notified { from, notification } = input { Some((from, notification)) } else { None }
            },
        )
        .await
    }
}

/// Options of a test server.
struct Setup {
    cluster: ClusterId,
    tls: Option<PeerTlsFiles>,
    timing: Timing,
    look_up: LookUp,
    last_addresses: LastAddresses,
    features: Features,
}

impl Default for Setup {
    fn default() -> Setup {
        let Config { look_up, last_addresses, features, .. } = Config::new(BTreeMap::new());
        Setup { cluster: CLUSTER, tls: None, timing: LONG_TIMEOUTS, look_up, last_addresses, features }
    }
}

struct TestServer {
    id: ServerId,
    address: SocketAddr,
    sink: Arc<Recorder>,
    peers: Peers,
    snapshots: Snapshots<RealDisk>,
    dir: TempDir,
}

impl TestServer {
    async fn start(id: u8) -> TestServer {
        TestServer::start_with(id, Setup::default()).await
    }

    async fn start_with(id: u8, setup: Setup) -> TestServer {
        TestServer::start_on(TcpListener::bind("127.0.0.1:0").await.unwrap(), id, setup)
    }

    fn start_on(listener: TcpListener, id: u8, setup: Setup) -> TestServer {
        let Setup { cluster, tls, timing, look_up, last_addresses, features } = setup;
        let id = ServerId(id);
        let dir = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(dir.path()).unwrap();
        Storage::initialize(disk.clone(), cluster, id, quorate_storage::Completeness::Complete, Salt(1)).unwrap();
        let (Storage { snapshots, .. }, _) = Storage::open(disk, &Options::default()).unwrap();
        let address = listener.local_addr().unwrap();
        let sink = Arc::new(Recorder::default());
        let tls = tls.map(|files| crate::tls::Tls::load(&files).unwrap());
        let config = Config { tls, timing, look_up, last_addresses, features, ..Config::new(BTreeMap::new()) };
        let identity = Identity { cluster, server: id };
        let peers = Peers::start(config, identity, listener, snapshots.dir().clone(), sink.clone());
        TestServer { id, address, sink, peers, snapshots, dir }
    }

    fn carry_out(&self, outputs: impl IntoIterator<Item = PeerOutput>) {
        let mut outputs = Vec::from_iter(outputs);
        self.peers.carry_out(&mut outputs);
        assert!(outputs.is_empty());
    }

    /// Sets the addresses of other servers, without starting links.
    fn set_addresses(&self, others: &[(u8, String)]) {
        self.peers.shared.address_book.lock().set_members(&members(others));
    }

    fn send(&self, connection: ConnectionId, messages: impl IntoIterator<Item = Message>) {
        self.carry_out(messages.into_iter().map(|message| PeerOutput::Send { connection, message }));
    }
}

fn members(servers: &[(u8, String)]) -> BTreeMap<ServerId, Member> {
    let member = |peer: &String| {
        let address = MemberAddress { peer: peer.clone(), ..MemberAddress::default() };
        Member { role: MemberRole::Participant, address: address.encode_to_vec().into() }
    };
    servers.iter().map(|(id, peer)| (ServerId(*id), member(peer))).collect()
}

/// Connects a learner with its leader. Returns both ends of their session.
async fn connect(learner: &TestServer, leader: &TestServer) -> (ConnectionId, ConnectionId) {
    learner.set_addresses(&[(leader.id.0, leader.address.to_string())]);
    learner.carry_out([PeerOutput::Dial { to: leader.id }]);
    (learner.sink.connected(Origin::Dialed).await, leader.sink.connected(Origin::Accepted).await)
}

/// Starts a call in which the test can send any bytes.
async fn call(to: SocketAddr, kind: CallKind) -> Call {
    let stream = TcpStream::connect(to).await.unwrap();
    Call::dial(Io::Left(Socket::new(stream).unwrap()), kind).await.unwrap()
}

fn ping(seq: u64) -> Message {
    Message::Ping { epoch: Epoch(1), seq, commit: Zxid(seq), digest: Digest::default() }
}

fn notification(round: u64) -> Notification {
    Notification {
        role: Role::Looking,
        round,
        vote: None,
        epoch: None,
        members: Members::founding([ServerId(1)]),
        is_blank: false,
        is_answer: false,
        roll_call: RollCall::default(),
        may_vote: true,
        unreachable: Vec::new(),
        provenance: Box::default(),
    }
}
