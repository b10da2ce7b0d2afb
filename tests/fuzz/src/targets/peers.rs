//! The messages between servers: calls to the peer port, the messages of a leader, and the payloads that both carry.
//!
//! What is decoded goes no further. Agreement trusts a member that has passed the hello, and the simulator tests it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use flate2::read::GzDecoder;
use prost::Message as _;
use quorate_peers::{Config, Identity, PROTOCOL_VERSION, Peers, Received, Sink, message_from_leader, round_trip};
use quorate_proto::peer::v1;
use quorate_proto::v1::ConnectionFailure;
use quorate_replica::reencode_payload;
use quorate_storage::{Completeness, Options, ReadOnlyLog, RealDisk, Salt, Storage};
use quorate_types::{ClusterId, Features, Frame, Members, ServerId, Txn, Zxid};
use quorate_zab::{ConnectionId, Input, Origin};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use crate::choices::Choices;
use crate::deployment::new_runtime;
use crate::envelope::{Envelope, Version};
use crate::protobuf::{Protos, put_framed};
use crate::vocabulary::Vocabulary;
use crate::{hits, released};

const IDENTITY: Identity = Identity { cluster: ClusterId(1), server: ServerId(1) };

/// The first byte of an input chooses one of these.
const CHECKS: [fn(Choices<'_>); 4] = [call_peer_port, decode_message_of_leader, decode_payload, decode_record];

static PROTOS: LazyLock<Protos> = LazyLock::new(|| Protos::new(v1::FILE_DESCRIPTOR_SET));

thread_local! {
    static PORT: PeerPort = PeerPort::open();
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    // For each kind of message: a call of each method, a message of a leader, and a payload.
    for kind in 0..32 {
        seeds.extend((0..PROTOS.methods.len() as u8).map(|method| vec![0, method, 0, 0, kind]));
        seeds.push(vec![1, kind]);
        seeds.push([vec![2, kind], vec![0; 64]].concat());
    }
    for name in ["tenants.tar.gz", "protected.tar.gz", "restored.tar.gz"] {
        let dir = tempfile::tempdir().expect("a temporary directory can be created");
        tar::Archive::new(GzDecoder::new(&*released::read(name))).unpack(&dir).expect("the archive is valid");
        let disk = RealDisk::open_read_only(&dir.path().join("data")).expect("the directory exists");
        let log = ReadOnlyLog::open(disk).expect("the log is valid");
        let add_seed = |frame: Frame| {
            seeds.push([&[3][..], &frame.payload()].concat());
            true
        };
        log.visit(Zxid::ZERO, add_seed).expect("the log can be read");
    }
    seeds
}

pub(super) fn run(input: &[u8]) {
    let mut choices = Choices::new(input);
    choices.pick(&CHECKS)(choices);
}

fn call_peer_port(mut choices: Choices<'_>) {
    let choices = &mut choices;
    let vocabulary = Vocabulary { cluster_id: IDENTITY.cluster.0, ..Vocabulary::default() };
    let method = choices.pick(&PROTOS.methods);
    let has_valid_hello = !choices.one_in(4);
    let count = *choices.pick(&[1, 0, 2, 3]);
    let further: Vec<_> = (0..count).map(|_| PROTOS.message(&method.request_type, &vocabulary, choices)).collect();
    let mut first = PROTOS.message(&method.request_type, &vocabulary, choices);
    if has_valid_hello {
        // The hello is the field 1 of each request, and the last occurrence of a field counts.
        let hello = v1::Hello {
            protocol_version: PROTOCOL_VERSION,
            cluster_id: IDENTITY.cluster.0,
            server_id: 2,
            wanted_server_id: IDENTITY.server.0.into(),
            features: Features::ALL.bits(),
            incarnation_id: None,
            is_new: false,
        };
        first.extend(v1::QueryRequest { hello: Some(hello), question: None }.encode_to_vec());
    }
    let mut body = Vec::new();
    for message in [first].iter().chain(&further) {
        put_framed(message, choices, &mut body);
    }
    let mut envelope = Envelope::new(Version::Http2, "POST", &*method.path, body);
    envelope.add_header("content-type", "application/grpc");
    envelope.vary(&vocabulary, choices);
    if PORT.with(|port| port.runtime.block_on(envelope.send(port.address))).is_some() {
        hits::count(&method.path, "answered");
    }
}

fn decode_message_of_leader(mut choices: Choices<'_>) {
    let encoded = PROTOS.message(".quorate.peer.v1.SessionResponse", &Vocabulary::default(), &mut choices);
    if let Ok(message) = message_from_leader(choices.vary(encoded).into()) {
        assert_eq!(round_trip(&message, Origin::Accepted), message);
        hits::count("message of a leader", "decoded");
    }
}

/// What the replicas of a leader and of a learner send each other, such as a forwarded request.
fn decode_payload(choices: Choices<'_>) {
    let payload = Bytes::copy_from_slice(choices.rest());
    for sender in [Origin::Dialed, Origin::Accepted] {
        if let Ok(encoded) = reencode_payload(payload.clone(), sender) {
            assert_eq!(reencode_payload(encoded.clone(), sender), Ok(encoded));
            hits::count(format!("payload from {sender:?}"), "decoded");
        }
    }
}

/// A record of the log, and its payload.
fn decode_record(choices: Choices<'_>) {
    let bytes = Bytes::copy_from_slice(choices.rest());
    if let Ok(frame) = Frame::decode(&mut bytes.clone()) {
        let _ = (frame.has_intact_header(), frame.continues(Zxid::ZERO, 0), frame.payload());
    }
    let _ = Members::decode_reconfig(bytes.clone());
    if let Ok(txn) = Txn::decode(bytes) {
        assert_eq!(Txn::decode(txn.encode().into()), Ok(txn));
        hits::count("txn", "decoded");
    }
}

/// The transport of a server without a driver. It knows no other member, so it connects to nobody.
struct PeerPort {
    address: SocketAddr,
    _peers: Peers,
    runtime: Runtime,
    _dir: TempDir,
}

impl PeerPort {
    fn open() -> PeerPort {
        let dir = tempfile::tempdir().expect("a temporary directory can be created");
        let disk = RealDisk::open(dir.path()).expect("the directory exists");
        Storage::initialize(disk.clone(), IDENTITY.cluster, IDENTITY.server, Completeness::Complete, Salt(1))
            .expect("the directory is empty");
        let (storage, _) = Storage::open(disk, &Options::default()).expect("the directory is initialized");
        let runtime = new_runtime();
        let (address, peers) = runtime.block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
            let address = listener.local_addr().expect("a listener has an address");
            let snapshots = storage.snapshots.dir().clone();
            (address, Peers::start(Config::new(BTreeMap::new()), IDENTITY, listener, snapshots, Arc::new(Checker)))
        });
        PeerPort { address, _peers: peers, runtime, _dir: dir }
    }
}

/// Takes the place of the driver.
struct Checker;

impl Sink for Checker {
    fn push(&self, input: Input) {
        if let Input::Message { message, .. } = &input {
            assert_eq!(round_trip(message, Origin::Dialed), *message);
            hits::count("message of a learner", "decoded");
        } else if let Input::Notified { .. } = input {
            hits::count("notification", "decoded");
        }
    }

    fn received(&self, _: ConnectionId, _: Received) {}

    fn found_faster_links(&self, _: Vec<ServerId>) {}

    fn dialed(&self, _: ServerId, _: Option<ConnectionFailure>) {}

    fn address_checked(&self, _: u64, _: Option<String>) {}
}
