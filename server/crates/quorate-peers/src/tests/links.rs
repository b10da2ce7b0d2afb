//! Tests of links.

use std::time::Instant;

use quorate_proto::peer::v1;

use super::*;
use crate::codec::{self, PiecesMut};
use crate::{hello, limits};

/// Starts servers 1, 2, ... that know each other.
async fn ensemble(size: u8) -> Vec<TestServer> {
    let mut servers = vec![];
    for id in 1..=size {
        servers.push(TestServer::start(id).await);
    }
    for server in &servers {
        server.carry_out([PeerOutput::MembersChanged(members(&addresses(&servers)))]);
    }
    servers
}

fn addresses(servers: &[TestServer]) -> Vec<(u8, String)> {
    servers.iter().map(|server| (server.id.0, server.address.to_string())).collect()
}

fn notify(to: u8, round: u64) -> PeerOutput {
    PeerOutput::Notify { to: ServerId(to), notification: Box::new(notification(round)) }
}

/// Accepts a link as server 2, and queues the reply to the hello.
async fn accept_link(listener: &TcpListener) -> Call {
    let (stream, _) = listener.accept().await.unwrap();
    let (mut call, kind) = Call::accept(Io::Left(Socket::new(stream).unwrap()), TIMEOUT).await.unwrap();
    assert_eq!(kind, CallKind::Link);
    call.next().await.unwrap().expect("a hello");
    let reply = hello::reply(Identity { cluster: CLUSTER, server: ServerId(2) }, hello::NO_SESSION, None);
    let body = Some(v1::link_response::Body::HelloReply(reply));
    let mut out = PiecesMut::default();
    codec::put(&v1::LinkResponse { body }, &mut out);
    call.send(&mut out).unwrap();
    call
}

#[tokio::test]
async fn all_servers_exchange_notifications() {
    let servers = ensemble(3).await;
    for server in &servers {
        for _ in 0..2 {
            server.sink.until(|input| matches!(input, Input::LinkUp(_)).then_some(())).await;
        }
    }
    for (from, to) in [(0, 1), (1, 2), (2, 0), (0, 2), (2, 1), (1, 0)] {
        let from = &servers[from];
        let to = &servers[to];
        let round = u64::from(from.id.0 * 10 + to.id.0);
        from.carry_out([notify(to.id.0, round)]);
        assert_eq!(to.sink.notified().await, (from.id, notification(round)));
    }
    for server in servers {
        server.peers.stop().await;
    }
}

#[tokio::test]
async fn drops_notifications_from_before_the_link() {
    let first = TestServer::start(1).await;
    // The port accepts connections, but no server answers yet.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    first.carry_out([PeerOutput::MembersChanged(members(&[(2, listener.local_addr().unwrap().to_string())]))]);
    first.carry_out((1..=100).map(|round| notify(2, round)));
    let second = TestServer::start_on(listener, 2, Setup::default());
    assert_eq!(first.sink.next().await, Input::LinkUp(ServerId(2)));
    first.carry_out([notify(2, 101)]);
    assert_eq!(second.sink.notified().await, (first.id, notification(101)));
}

#[tokio::test]
async fn link_recovers_when_server_restarts_elsewhere() {
    let mut servers = ensemble(2).await;
    let second = servers.pop().unwrap();
    let first = servers.pop().unwrap();
    first.sink.until_input(&Input::LinkUp(ServerId(2))).await;
    second.peers.stop().await;
    first.sink.until_input(&Input::LinkDown(ServerId(2))).await;

    let restarted = TestServer::start(2).await;
    assert_ne!(restarted.address, second.address);
    first.carry_out([PeerOutput::MembersChanged(members(&[(2, restarted.address.to_string())]))]);
    first.sink.until_input(&Input::LinkUp(ServerId(2))).await;
    first.carry_out([notify(2, 5)]);
    assert_eq!(restarted.sink.notified().await, (ServerId(1), notification(5)));
}

#[tokio::test]
async fn missing_server_is_reported_down_once() {
    let first = TestServer::start(1).await;
    let unused = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
    first.carry_out([PeerOutput::MembersChanged(members(&[(2, unused.to_string())]))]);
    assert_eq!(first.sink.next().await, Input::LinkDown(ServerId(2)));
    assert_eq!(*first.sink.refusals.lock(), [(ServerId(2), true)]);
    // Another server at that address does not change the report.
    let listener = TcpListener::bind(unused).await.unwrap();
    let other = TestServer::start_on(listener, 3, Setup::default());
    first.carry_out([PeerOutput::MembersChanged(members(&[(2, unused.to_string()), (3, unused.to_string())]))]);
    assert_eq!(first.sink.next().await, Input::LinkUp(ServerId(3)));
    // Server 2 is dialed again meanwhile.
    tokio::time::sleep(4 * limits::REDIAL_MIN).await;
    assert!(first.sink.inputs.lock().is_empty(), "server 2 was reported again");
    while !first.sink.refusals.lock().contains(&(ServerId(2), false)) {
        tokio::time::timeout(TIMEOUT, first.sink.pushed.notified()).await.expect("the end of the refusal is reported");
    }
    drop(other);
}

#[tokio::test]
async fn removed_member_can_be_added_again() {
    let servers = ensemble(2).await;
    let first = &servers[0];
    let second = &servers[1];
    first.sink.until_input(&Input::LinkUp(ServerId(2))).await;
    first.carry_out([PeerOutput::MembersChanged(members(&[(1, first.address.to_string())])), notify(2, 1)]);
    first.carry_out([PeerOutput::MembersChanged(members(&addresses(&servers)))]);
    assert_eq!(first.sink.next().await, Input::LinkUp(ServerId(2)));
    first.carry_out([notify(2, 2)]);
    second
        .sink
        .until(|input| match input {
            Input::Notified { notification: received, .. } => (received == notification(2)).then_some(()),
            _ => None,
        })
        .await;
}

#[tokio::test]
async fn non_member_is_notified_on_its_own_link() {
    let member = TestServer::start(1).await;
    let joiner = TestServer::start(9).await;
    member.carry_out([PeerOutput::MembersChanged(members(&[(1, member.address.to_string())]))]);
    joiner.carry_out([PeerOutput::MembersChanged(members(&[(1, member.address.to_string())]))]);
    joiner.sink.until_input(&Input::LinkUp(member.id)).await;
    joiner.carry_out([notify(1, 3)]);
    assert_eq!(member.sink.notified().await, (ServerId(9), notification(3)));
    member.carry_out([notify(9, 4)]);
    assert_eq!(joiner.sink.notified().await, (ServerId(1), notification(4)));
}

#[tokio::test]
async fn link_to_frozen_server_goes_down() {
    let timing = Timing { keepalive: Duration::from_millis(50), ..LONG_TIMEOUTS };
    let first = TestServer::start_with(1, Setup { timing, ..Setup::default() }).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    first.carry_out([PeerOutput::MembersChanged(members(&[(2, listener.local_addr().unwrap().to_string())]))]);
    let mut frozen = accept_link(&listener).await;
    // Polled until the reply is sent, and never again.
    let received = tokio::time::timeout(Duration::from_millis(20), frozen.next()).await;
    assert!(received.is_err(), "the link has ended, or a notification was sent");
    assert_eq!(first.sink.next().await, Input::LinkUp(ServerId(2)));
    assert_eq!(first.sink.next().await, Input::LinkDown(ServerId(2)));
    // Dropped only here, because this closes the connection.
    drop(frozen);
}

#[tokio::test]
async fn pauses_grow_while_links_in_both_directions_fail_at_once() {
    let first = TestServer::start(1).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    first.carry_out([PeerOutput::MembersChanged(members(&[(2, listener.local_addr().unwrap().to_string())]))]);
    let began = Instant::now();
    for _ in 0..5 {
        let outgoing = accept_link(&listener).await;
        first.peers.shared.begin_incoming_link(ServerId(2), &Arc::default());
        outgoing.finish(TIMEOUT).await;
    }
    // Each pause is at least half of a delay that doubles.
    let pauses_min = limits::REDIAL_MIN * (1 + 2 + 4 + 8) / 2;
    assert!(began.elapsed() >= pauses_min, "five links within {:?}", began.elapsed());
}
