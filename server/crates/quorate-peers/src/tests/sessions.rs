//! Tests of sessions: order of messages, errors, and close.

use bytes::Bytes;
use quorate_proto::peer::v1;
use quorate_types::{Features, Frame, FrameKind, LogPosition};
use quorate_zab::VotingStatus;
use tokio::io::AsyncReadExt;

use super::*;
use crate::codec::{self, PiecesMut};
use crate::{hello, limits};

fn ack(zxid: u64) -> Message {
    Message::Ack { epoch: Epoch(1), durable: Zxid(zxid), voting_status: VotingStatus::Voter }
}

fn append(zxid: u64, bytes: usize) -> Message {
    let frame = Frame::encode(FrameKind::Txn, Zxid(zxid), 0, &vec![zxid as u8; bytes]);
    let prev = LogPosition::default();
    let digest = Digest::default();
    Message::Append { epoch: Epoch(1), prev, frames: vec![frame], commit: Zxid::ZERO, digest }
}

#[tokio::test]
async fn messages_of_all_sizes_arrive_in_order() {
    let learner = TestServer::start(1).await;
    let leader = TestServer::start(2).await;
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    let sizes = [10, 100_000, 20, 3_900_000, 1_000_000, 0, 16_384, 65_536];
    let down: Vec<Message> = (1..=40u64).map(|i| append(i, sizes[i as usize % sizes.len()])).collect();
    let up: Vec<Message> = (1..=1_000).map(ack).collect();
    let sending = async {
        for batch in down.chunks(3) {
            leader.send(at_leader, batch.iter().cloned());
            tokio::task::yield_now().await;
        }
    };
    let receiving = async {
        for expected in &down {
            assert_eq!(learner.sink.message().await, *expected);
        }
    };
    learner.send(at_learner, up.iter().cloned());
    tokio::join!(sending, receiving);
    for expected in &up {
        assert_eq!(leader.sink.message().await, *expected);
    }
    learner.peers.stop().await;
    leader.sink.until_input(&Input::Disconnected(at_leader)).await;
    leader.peers.stop().await;
}

#[tokio::test]
async fn close_sends_queued_messages_and_ends_reports() {
    let learner = TestServer::start(1).await;
    let leader = TestServer::start(2).await;
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    learner.send(at_learner, (1..=50).map(ack));
    let last = append(7, 2_000_000);
    let messages = (1..=20).map(ping).chain([last.clone()]);
    let outputs = messages.map(|message| PeerOutput::Send { connection: at_leader, message });
    leader.carry_out(outputs.chain([PeerOutput::Close { connection: at_leader }]));
    // The test has not awaited since `connect`, so the leader's transport received no ack before the close.
    for seq in 1..=20 {
        assert_eq!(learner.sink.message().await, ping(seq));
    }
    assert_eq!(learner.sink.message().await, last);
    assert_eq!(learner.sink.next().await, Input::Disconnected(at_learner));
    learner.send(at_learner, [ack(99)]);
    learner.carry_out([PeerOutput::Close { connection: at_learner }]);

    // The next session has other ids at both ends. An event before `Connected` would belong to the closed session.
    learner.carry_out([PeerOutput::Dial { to: leader.id }]);
    let Input::Connected { connection, origin: Origin::Accepted, peer: ServerId(1), features: Features::ALL } =
        leader.sink.next().await
    else {
        panic!("an event of the closed session was reported");
    };
    assert_ne!(connection, at_leader);
    assert!(matches!(learner.sink.next().await, Input::Connected { connection, .. } if connection != at_learner));
    leader.peers.stop().await;
    learner.peers.stop().await;
    assert!(leader.sink.inputs.lock().is_empty(), "a stopped transport reports nothing");
}

#[tokio::test]
async fn both_ends_can_close_at_the_same_time() {
    let learner = TestServer::start(1).await;
    let leader = TestServer::start(2).await;
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    learner.carry_out([PeerOutput::Close { connection: at_learner }]);
    leader.carry_out([PeerOutput::Close { connection: at_leader }]);
    tokio::join!(learner.peers.stop(), leader.peers.stop());
    assert!(learner.sink.inputs.lock().is_empty());
    assert!(leader.sink.inputs.lock().is_empty());
}

#[tokio::test]
async fn malformed_messages_end_only_their_session() {
    let learner = TestServer::start(1).await;
    let leader = TestServer::start(2).await;
    let (_, at_leader) = connect(&learner, &leader).await;
    let check = async |bytes: &[u8]| {
        let mut call = handshake(&leader, 3).await;
        let other = leader.sink.connected(Origin::Accepted).await;
        let mut out = PiecesMut::default();
        out.put(&Bytes::copy_from_slice(bytes));
        call.send(&mut out).unwrap();
        // Only this session ends, without a report of the malformed message.
        let driven = tokio::spawn(async move { while let Ok(Some(_)) = call.next().await {} });
        assert_eq!(leader.sink.next().await, Input::Disconnected(other));
        driven.await.unwrap();
    };
    // Each begins with the prefix of gRPC: a compression flag, and the length of the message.
    check(&[0, 0, 0, 0, 3, 0xff, 0xff, 0xff]).await;
    check(&[0, 0, 0, 0, 0]).await;
    check(&[1, 0, 0, 0, 1, 0]).await;
    let too_large = (limits::MESSAGE_BYTES_MAX as u32 + 1).to_be_bytes();
    check(&[&[0], &too_large[..]].concat()).await;
    leader.send(at_leader, [ping(5)]);
    assert_eq!(learner.sink.message().await, ping(5));
}

/// Starts a session in which the test can send any bytes, and exchanges the hellos.
async fn handshake(leader: &TestServer, from: u8) -> Call {
    let mut call = call(leader.address, CallKind::Session).await;
    let hello = hello::hello(Identity { cluster: CLUSTER, server: ServerId(from) }, leader.id);
    let mut out = PiecesMut::default();
    let body = Some(v1::session_request::Body::Hello(hello));
    codec::put(&v1::SessionRequest { body }, &mut out);
    call.send(&mut out).unwrap();
    call.next().await.unwrap().expect("the leader replies");
    call
}

#[tokio::test]
async fn peer_that_does_not_read_is_disconnected() {
    let leader = TestServer::start(2).await;
    // This call is never polled again, so it neither reads nor acknowledges.
    let call = handshake(&leader, 3).await;
    let connection = leader.sink.connected(Origin::Accepted).await;
    let message = append(1, 1_000_000);
    let mut sent_bytes = 0;
    let ended = loop {
        leader.send(connection, [message.clone()]);
        sent_bytes += codec::message_bytes(&message);
        assert!(sent_bytes < 3 * limits::SEND_BYTES_MAX, "the unsent bytes are unlimited");
        tokio::task::yield_now().await;
        if let Some(input) = leader.sink.inputs.lock().pop_front() {
            break input;
        }
    };
    assert_eq!(ended, Input::Disconnected(connection));
    assert!(sent_bytes >= limits::SEND_BYTES_MAX, "disconnected after {sent_bytes} bytes");
    drop(call);
    leader.peers.stop().await;
}

#[tokio::test]
async fn close_does_not_wait_for_peer_that_does_not_read() {
    let timing = Timing { close: Duration::from_millis(50), ..LONG_TIMEOUTS };
    let leader = TestServer::start_with(2, Setup { timing, ..Setup::default() }).await;
    let _call = handshake(&leader, 3).await;
    let connection = leader.sink.connected(Origin::Accepted).await;
    leader.send(connection, (0..20).map(|i| append(i + 1, 1_000_000)));
    leader.carry_out([PeerOutput::Close { connection }]);
    tokio::time::timeout(TIMEOUT, leader.peers.stop()).await.expect("the transport stops");
    assert!(leader.sink.inputs.lock().is_empty());
}

#[tokio::test]
async fn broken_connection_ends_session_at_other_end() {
    let leader = TestServer::start(2).await;
    let call = handshake(&leader, 3).await;
    let connection = leader.sink.connected(Origin::Accepted).await;
    drop(call);
    assert_eq!(leader.sink.next().await, Input::Disconnected(connection));
    // Sending and closing have no effect after the end.
    leader.send(connection, [ping(1)]);
    leader.carry_out([PeerOutput::Close { connection }]);
    leader.peers.stop().await;
    assert!(leader.sink.inputs.lock().is_empty());
}

#[tokio::test]
async fn payloads_are_unchanged() {
    let learner = TestServer::start(1).await;
    let leader = TestServer::start(2).await;
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    for bytes in [0, 1, 100, 20_000, 4_000_000] {
        let payload = Bytes::from(vec![9; bytes]);
        let up = Message::ToLeader { epoch: Epoch(3), payload: payload.clone() };
        learner.send(at_learner, [up.clone()]);
        assert_eq!(leader.sink.message().await, up);
        let down = Message::ToLearner { epoch: Epoch(3), payload };
        leader.send(at_leader, [down.clone()]);
        assert_eq!(learner.sink.message().await, down);
    }
}

#[tokio::test]
async fn silent_caller_is_disconnected() {
    let timing = Timing { hello: Duration::from_millis(50), ..LONG_TIMEOUTS };
    let leader = TestServer::start_with(2, Setup { timing, ..Setup::default() }).await;
    let mut silent = TcpStream::connect(leader.address).await.unwrap();
    let mut into = Vec::new();
    let closed = tokio::time::timeout(TIMEOUT, silent.read_to_end(&mut into)).await;
    // The connection may be closed or reset.
    let _ = closed.expect("the connection is closed");
    assert!(leader.sink.inputs.lock().is_empty());
}
