//! Tests of snapshot transfers.

use bytes::Bytes;
use quorate_storage::{SnapshotFooter, SnapshotHeader, layout};
use quorate_tree::{Pending, PrepareRequest, Prepared, SnapshotEncoder, Tree};
use quorate_types::txn::Route;
use quorate_types::{AclEntry, Caller, CreateMode, LogPosition, Path, Perms, SessionId, Update, WriteOp};

use super::*;

const CHUNK_BYTES: usize = 10_000;

/// Returns a state of about 400 chunks.
fn tree() -> Tree {
    let mut tree = Tree::new(1);
    let mut pending = Pending::new(1);
    tree.advance(Zxid::new(Epoch(3), 0));
    for i in 0..40u8 {
        let zxid = tree.applied().next();
        let op = Update::Write(WriteOp::Create {
            path: Path::new(format!("/znode-{i}")).unwrap(),
            data: Some(Bytes::from(vec![i; 100_000])),
            acl: vec![AclEntry { perms: Perms::ALL, scheme: "world".to_owned(), id: "anyone".to_owned() }],
            mode: CreateMode::Persistent,
            parents: false,
        });
        let request = PrepareRequest {
            op: &op,
            caller: &Caller::anonymous(),
            session: SessionId::NONE,
            request_id: None,
            in_doubt_since_ms: None,
            route: Route::default(),
            zxid,
            wall_ms: 1,
            new_session: SessionId::NONE,
        };
        let Prepared::Txn(txn) = pending.prepare(&tree, &request) else { panic!("not prepared") };
        let _ = tree.apply(zxid, &txn);
        pending.remove_applied(zxid);
    }
    tree
}

fn write_snapshot(server: &mut TestServer, tree: &mut Tree) -> LogPosition {
    let position = LogPosition { zxid: tree.applied(), chain: 99 };
    let header = SnapshotHeader {
        cluster_id: CLUSTER,
        position,
        epochs: vec![(Epoch(1), 5), (Epoch(3), position.zxid.counter())],
        config: Bytes::from_static(b"members"),
    };
    let mut writer = server.snapshots.begin(&header).unwrap();
    let mut encoder = SnapshotEncoder::new(tree);
    while let Some(chunk) = encoder.next_chunk(tree, CHUNK_BYTES) {
        writer.write_chunk(&chunk).unwrap();
    }
    encoder.close(tree);
    let footer = SnapshotFooter { digest: tree.digest(), ..SnapshotFooter::default() };
    server.snapshots.add(writer.finish(&footer, || true).unwrap().unwrap());
    position
}

fn offer(connection: ConnectionId, to: &TestServer, base: LogPosition) -> PeerOutput {
    PeerOutput::SendSnapshot { connection, to: to.id, zxid: base.zxid }
}

fn receive_snapshot(connection: ConnectionId, from: &TestServer, base: LogPosition) -> PeerOutput {
    PeerOutput::ReceiveSnapshot { connection, from: from.id, base }
}

#[tokio::test]
async fn receives_and_stores_snapshot() {
    let learner = TestServer::start(1).await;
    let mut leader = TestServer::start(2).await;
    let mut tree = tree();
    let base = write_snapshot(&mut leader, &mut tree);
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    leader.carry_out([offer(at_leader, &learner, base)]);
    learner.carry_out([receive_snapshot(at_learner, &leader, base)]);
    let received = learner.sink.until(|input| match input {
        Input::SnapshotProgress(connection) => {
            assert_eq!(connection, at_learner);
            None
        }
        other => Some(other),
    });
    let Input::SnapshotReceived { connection, base: found } = received.await else { panic!("not received") };
    assert_eq!((connection, found.position), (at_learner, base));
    assert_eq!(found.epochs, [(Epoch(1), 5), (Epoch(3), 40)]);
    assert_eq!(found.configs, Bytes::from_static(b"members"));

    let (connection, received) = learner.sink.received.lock().pop().unwrap();
    assert_eq!(connection, at_learner);
    let snapshot = &received.snapshot;
    assert!(read_file(&learner, 2, base) == read_file(&leader, 1, base), "the files differ");
    assert_eq!(snapshot.info.generation, 2, "the snapshot is in the next generation");
    assert!(snapshot.info.verified);
    assert_eq!(snapshot.base, found);
    assert_eq!(learner.snapshots.list().len(), 0, "the current generation is unchanged");

    // An offer is valid once.
    learner.carry_out([receive_snapshot(at_learner, &leader, base)]);
    drop(received);
    assert_eq!(learner.sink.next().await, Input::SnapshotFailed(at_learner));
    // The session stays open.
    leader.send(at_leader, [ping(3)]);
    assert_eq!(learner.sink.message().await, ping(3));
    learner.peers.stop().await;
    leader.peers.stop().await;
}

#[tokio::test]
async fn next_snapshot_waits_for_receive_permit() {
    let learner = TestServer::start(1).await;
    let mut leader = TestServer::start(2).await;
    let mut tree = tree();
    let base = write_snapshot(&mut leader, &mut tree);
    let is_received = |input| matches!(input, Input::SnapshotReceived { .. }).then_some(());
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    leader.carry_out([offer(at_leader, &learner, base)]);
    learner.carry_out([receive_snapshot(at_learner, &leader, base)]);
    learner.sink.until(is_received).await;
    leader.carry_out([offer(at_leader, &learner, base)]);
    learner.carry_out([receive_snapshot(at_learner, &leader, base)]);
    // Enough time to request the snapshot, if the learner did not wait.
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(learner.peers.shared.receive_permit.available_permits(), 0);
    assert!(
        leader.peers.shared.session(at_leader).unwrap().offered.lock().is_some(),
        "the snapshot was already requested"
    );
    learner.sink.received.lock().clear();
    learner.sink.until(is_received).await;
}

#[tokio::test]
async fn failed_transfers_are_reported() {
    let learner = TestServer::start(1).await;
    let mut leader = TestServer::start(2).await;
    let mut tree = tree();
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    // The leader has offered no snapshot.
    let base = LogPosition { zxid: tree.applied(), chain: 99 };
    learner.carry_out([receive_snapshot(at_learner, &leader, base)]);
    assert_eq!(learner.sink.next().await, Input::SnapshotFailed(at_learner));
    // The offered snapshot does not exist.
    leader.carry_out([offer(at_leader, &learner, base)]);
    learner.carry_out([receive_snapshot(at_learner, &leader, base)]);
    assert_eq!(leader.sink.next().await, Input::SnapshotFailed(at_leader));
    // The learner waits until the leader ends the session.
    leader.carry_out([PeerOutput::Close { connection: at_leader }]);
    assert_eq!(learner.sink.next().await, Input::Disconnected(at_learner));
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    // The snapshot exists, but has another chain hash.
    write_snapshot(&mut leader, &mut tree);
    leader.carry_out([offer(at_leader, &learner, base)]);
    learner.carry_out([receive_snapshot(at_learner, &leader, LogPosition { chain: 98, ..base })]);
    assert_eq!(learner.sink.next().await, Input::SnapshotFailed(at_learner));
}

fn path(server: &TestServer, file: String) -> std::path::PathBuf {
    server.dir.path().join(file)
}

fn read_file(server: &TestServer, generation: u64, base: LogPosition) -> Vec<u8> {
    std::fs::read(path(server, layout::snapshot(generation, base.zxid))).unwrap()
}

/// Inverts a byte of the leader's snapshot. Another call repairs it.
fn invert_byte(leader: &TestServer, base: LogPosition, offset: usize) {
    let mut bytes = read_file(leader, 1, base);
    bytes[offset] = !bytes[offset];
    std::fs::write(path(leader, layout::snapshot(1, base.zxid)), bytes).unwrap();
}

/// Begins a transfer in a new session. Returns the leader's end of the session.
async fn begin_transfer(learner: &TestServer, leader: &TestServer, base: LogPosition) -> ConnectionId {
    let (at_learner, at_leader) = connect(learner, leader).await;
    leader.carry_out([offer(at_leader, learner, base)]);
    learner.carry_out([receive_snapshot(at_learner, leader, base)]);
    at_leader
}

/// Ends the session of a transfer that cannot get beyond its middle, after the learner has written the first chunks.
async fn interrupt_transfer(learner: &TestServer, leader: &TestServer, base: LogPosition) {
    const MIDDLE: usize = 2_000_000;
    invert_byte(leader, base, MIDDLE);
    let connection = begin_transfer(learner, leader, base).await;
    leader.sink.until_input(&Input::SnapshotFailed(connection)).await;
    let partial = path(learner, layout::snapshot_tmp(2, base.zxid));
    while !partial.metadata().is_ok_and(|file| file.len() > 2 * CHUNK_BYTES as u64) {
        tokio::task::yield_now().await;
    }
    leader.carry_out([PeerOutput::Close { connection }]);
    invert_byte(leader, base, MIDDLE);
}

async fn complete_transfer(learner: &TestServer, leader: &TestServer, base: LogPosition) {
    begin_transfer(learner, leader, base).await;
    let is_end = |input: &Input| matches!(input, Input::SnapshotFailed(_) | Input::SnapshotReceived { .. });
    let end = learner.sink.until(|input| Some(input).filter(is_end)).await;
    assert!(matches!(end, Input::SnapshotReceived { .. }), "{end:?}");
}

#[tokio::test]
async fn interrupted_transfer_continues_at_its_offset() {
    let learner = TestServer::start(1).await;
    let mut leader = TestServer::start(2).await;
    let base = write_snapshot(&mut leader, &mut tree());
    let intact = read_file(&leader, 1, base);
    interrupt_transfer(&learner, &leader, base).await;
    // The leader can no longer send the first chunk.
    invert_byte(&leader, base, CHUNK_BYTES / 2);
    complete_transfer(&learner, &leader, base).await;
    assert!(read_file(&learner, 2, base) == intact, "the files differ");
}

#[tokio::test]
async fn transfer_of_another_file_at_the_same_zxid_starts_over() {
    let learner = TestServer::start(1).await;
    let mut leader = TestServer::start(2).await;
    let base = write_snapshot(&mut leader, &mut tree());
    interrupt_transfer(&learner, &leader, base).await;
    // Its chunks begin at the same offsets.
    let mut next_leader = TestServer::start(3).await;
    let mut other = tree();
    other.advance(base.zxid.next());
    let header = leader.snapshots.read(base.zxid).unwrap().header().clone();
    let mut writer = next_leader.snapshots.begin(&header).unwrap();
    let mut encoder = SnapshotEncoder::new(&mut other);
    while let Some(chunk) = encoder.next_chunk(&other, CHUNK_BYTES) {
        writer.write_chunk(&chunk).unwrap();
    }
    next_leader.snapshots.add(writer.finish(&SnapshotFooter::default(), || true).unwrap().unwrap());
    complete_transfer(&learner, &next_leader, base).await;
    assert!(read_file(&learner, 2, base) == read_file(&next_leader, 1, base), "the files differ");
}

#[tokio::test]
async fn transfer_ends_with_its_session() {
    let learner = TestServer::start(1).await;
    let mut leader = TestServer::start(2).await;
    let mut tree = tree();
    let base = write_snapshot(&mut leader, &mut tree);
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    leader.carry_out([offer(at_leader, &learner, base)]);
    learner.carry_out([receive_snapshot(at_learner, &leader, base)]);
    let session = leader.peers.shared.session(at_leader).unwrap();
    while session.offered.lock().is_some() {
        tokio::task::yield_now().await;
    }
    // The transfer has begun.
    learner.carry_out([PeerOutput::Close { connection: at_learner }]);
    leader.sink.until_input(&Input::Disconnected(at_leader)).await;
    // The aborted transfer neither blocks the next one nor reports anything.
    let (again, at_leader) = connect(&learner, &leader).await;
    leader.carry_out([offer(at_leader, &learner, base)]);
    learner.carry_out([receive_snapshot(again, &leader, base)]);
    let received = learner.sink.until(|input| match input {
        Input::SnapshotReceived { connection, .. } => Some(connection),
        Input::SnapshotProgress(connection) => {
            assert_eq!(connection, again);
            None
        }
        other => panic!("{other:?}"),
    });
    assert_eq!(received.await, again);
    learner.peers.stop().await;
    leader.peers.stop().await;
}
