//! Tests of rejected and failed connections.

use std::time::Instant;

use quorate_fixtures::captured_log::CapturedLog;
use quorate_proto::peer::v1;

use super::*;
use crate::codec::{self, PiecesMut};
use crate::dial::{self, DialError, Purpose};
use crate::hello::{self, HelloRefusal};

async fn refused(dialer: &TestServer, to: u8, at: SocketAddr) -> HelloRefusal {
    dialer.set_addresses(&[(to, at.to_string())]);
    match dial::dial(&dialer.peers.shared, ServerId(to), Purpose::Session).await {
        Err(DialError::Refused { address, refusal }) if address == at => refusal,
        Err(error) => panic!("not refused, but: {error}"),
        Ok(_) => panic!("not refused"),
    }
}

#[tokio::test]
async fn rejects_wrong_ensemble_and_wrong_server() {
    let dialer = TestServer::start(1).await;
    let other = TestServer::start(2).await;
    let foreign = TestServer::start_with(2, Setup { cluster: ClusterId(8), ..Setup::default() }).await;
    assert_eq!(refused(&dialer, 2, foreign.address).await, HelloRefusal::Cluster(ClusterId(8)));
    assert_eq!(refused(&dialer, 3, other.address).await, HelloRefusal::Server { wanted: 3, found: 2 });
    assert_eq!(
        refused(&dialer, 1, dialer.address).await,
        HelloRefusal::RejectedByPeer(v1::HelloRefusal::Caller.into())
    );
    dialer.set_addresses(&[(2, foreign.address.to_string())]);
    dialer.carry_out([PeerOutput::Dial { to: ServerId(2) }]);
    assert_eq!(dialer.sink.next().await, Input::DialFailed { peer: ServerId(2) });
    assert!(foreign.sink.inputs.lock().is_empty(), "a rejected caller is not reported");
}

#[tokio::test]
async fn server_of_a_release_before_the_baseline_is_refused_and_both_learn_why() {
    let log = CapturedLog::start();
    let current = TestServer::start(1).await;
    // What 0.1.6 announces.
    let features = Features::from_bits_retain(0x3ff_ff7f);
    let old = TestServer::start_with(2, Setup { features, ..Setup::default() }).await;
    assert_eq!(refused(&current, 2, old.address).await, HelloRefusal::OldRelease(ServerId(2)));
    assert_eq!(refused(&old, 1, current.address).await, HelloRefusal::ProtocolVersion(2));
    let advice = "server 2 runs a release before 0.1.7: upgrade it to 0.1.7 first, or stop all servers";
    while log.count(advice) == 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(current.sink.inputs.lock().is_empty(), "a rejected caller is not reported");
}

#[tokio::test]
async fn call_to_itself_causes_no_warning_but_another_server_with_the_same_id_does() {
    let log = CapturedLog::start();
    let server = TestServer::start(1).await;
    let shared = &server.peers.shared;
    let idle_tasks = shared.tasks.len();
    // Waits until the rejected calls have ended.
    let count_warnings = async || {
        while shared.tasks.len() > idle_tasks {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        log.count("peer connection rejected")
    };
    assert!(dial::try_reach_this_server(shared, &server.address.to_string()).await);
    assert_eq!(count_warnings().await, 0);
    refused(&TestServer::start(1).await, 1, server.address).await;
    assert_eq!(count_warnings().await, 1);
}

/// Returns the server's reply to a modified hello.
async fn reply_to(server: &TestServer, kind: CallKind, change: impl FnOnce(&mut v1::Hello)) -> v1::HelloReply {
    let mut call = call(server.address, kind).await;
    let mut hello = hello::hello(Identity { cluster: CLUSTER, server: ServerId(9) }, server.id);
    change(&mut hello);
    let mut out = PiecesMut::default();
    match kind {
        CallKind::Link => {
            let body = Some(v1::link_request::Body::Hello(hello));
            codec::put(&v1::LinkRequest { body }, &mut out);
        }
        CallKind::Session => {
            let body = Some(v1::session_request::Body::Hello(hello));
            codec::put(&v1::SessionRequest { body }, &mut out);
        }
        CallKind::Snapshot => {
            let request = v1::SnapshotRequest { hello: Some(hello), session_token: 77, zxid: 1, ..Default::default() };
            codec::put(&request, &mut out);
        }
        CallKind::Query => codec::put(&v1::QueryRequest { hello: Some(hello), question: None }, &mut out),
    }
    call.send(&mut out).unwrap();
    let bytes = call.next().await.unwrap().expect("a reply");
    let reply = match kind {
        CallKind::Link => match v1::LinkResponse::decode(bytes).unwrap().body {
            Some(v1::link_response::Body::HelloReply(reply)) => Some(reply),
            _ => None,
        },
        CallKind::Session => match v1::SessionResponse::decode(bytes).unwrap().body {
            Some(v1::session_response::Body::HelloReply(reply)) => Some(reply),
            _ => None,
        },
        CallKind::Snapshot => match v1::SnapshotResponse::decode(bytes).unwrap().body {
            Some(v1::snapshot_response::Body::HelloReply(reply)) => Some(reply),
            _ => None,
        },
        CallKind::Query => match v1::QueryResponse::decode(bytes).unwrap().body {
            Some(v1::query_response::Body::HelloReply(reply)) => Some(reply),
            _ => None,
        },
    };
    let reply = reply.expect("a reply to the hello");
    if reply.refusal != 0 {
        assert_eq!(call.next().await.unwrap(), None, "nothing follows a refusal");
    }
    reply
}

#[tokio::test]
async fn rejections_have_a_reason_for_every_kind_of_call() {
    use v1::HelloRefusal as Wire;
    let server = TestServer::start(2).await;
    for kind in [CallKind::Link, CallKind::Session, CallKind::Snapshot, CallKind::Query] {
        let check = async |change: fn(&mut v1::Hello), expected: Wire| {
            let reply = reply_to(&server, kind, change).await;
            assert_eq!(Wire::try_from(reply.refusal), Ok(expected), "{kind}");
            assert_eq!((reply.cluster_id, reply.server_id), (CLUSTER.0, 2), "{kind}");
        };
        check(|hello| hello.protocol_version += 1, Wire::ProtocolVersion).await;
        check(|hello| hello.cluster_id += 1, Wire::Cluster).await;
        check(|hello| hello.wanted_server_id = 3, Wire::Server).await;
        check(|hello| hello.server_id = 2, Wire::Caller).await;
        check(|hello| hello.server_id = 256, Wire::Caller).await;
        check(|_| {}, if kind == CallKind::Snapshot { Wire::Snapshot } else { Wire::Unspecified }).await;
    }
    // One link and one session were accepted.
    server.sink.until(|input| matches!(input, Input::Connected { peer: ServerId(9), .. }).then_some(())).await;
    server.sink.until(|input| matches!(input, Input::Disconnected(_)).then_some(())).await;
    assert!(server.sink.inputs.lock().is_empty());
}

#[tokio::test]
async fn rejected_caller_does_not_suppress_messages_about_others() {
    let server = TestServer::start(2).await;
    // More different messages than the log limiter allows in total. Only a few count, because all are about one caller.
    for cluster_id in 100..400 {
        reply_to(&server, CallKind::Link, |hello| hello.cluster_id = cluster_id).await;
    }
    assert!(server.peers.shared.log_limiter.allow("another server".to_owned(), Instant::now()));
}

#[tokio::test]
async fn rejects_malformed_hello() {
    let server = TestServer::start(2).await;
    // Each begins with the prefix of gRPC: a compression flag, and the length of the message.
    for bytes in [&[0u8, 0, 0, 0, 2, 0xff, 0xff][..], &[0, 0, 0, 0, 0], &[0, 0, 1, 0, 0], &[9, 9, 9, 9, 9]] {
        let mut call = call(server.address, CallKind::Session).await;
        let mut out = PiecesMut::default();
        out.put(&bytes::Bytes::copy_from_slice(bytes));
        call.send(&mut out).unwrap();
        assert!(call.next().await.is_err(), "{bytes:?} was answered");
    }
    assert!(server.sink.inputs.lock().is_empty());
}

#[tokio::test]
async fn dial_fails_if_no_server_answers() {
    let dial = Duration::from_millis(100);
    let fails = async |at: Option<SocketAddr>| {
        // A new dialer for each case, since it also tries previous addresses.
        let setup = Setup { timing: Timing { dial, ..LONG_TIMEOUTS }, ..Setup::default() };
        let dialer = TestServer::start_with(1, setup).await;
        let known: Vec<(u8, String)> = at.map(|at| (2, at.to_string())).into_iter().collect();
        dialer.set_addresses(&known);
        dialer.carry_out([PeerOutput::Dial { to: ServerId(2) }]);
        assert_eq!(dialer.sink.next().await, Input::DialFailed { peer: ServerId(2) });
    };
    fails(None).await;
    fails(Some(TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap())).await;
    // The kernel accepts the connection, but no process reads from it.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let began = Instant::now();
    fails(Some(silent.local_addr().unwrap())).await;
    assert!(began.elapsed() >= dial, "failed after {:?}, before the timeout", began.elapsed());
}

#[tokio::test]
async fn names_are_resolved_by_the_system() {
    let dialer = TestServer::start(1).await;
    let server = TestServer::start(2).await;
    dialer.set_addresses(&[(2, format!("localhost:{}", server.address.port()))]);
    dialer.carry_out([PeerOutput::Dial { to: ServerId(2) }]);
    dialer.sink.connected(Origin::Dialed).await;
    let dialer = TestServer::start(1).await;
    dialer.set_addresses(&[(2, "no-such-host.invalid:7182".to_owned())]);
    dialer.carry_out([PeerOutput::Dial { to: ServerId(2) }]);
    assert_eq!(dialer.sink.next().await, Input::DialFailed { peer: ServerId(2) });
}

#[tokio::test]
async fn slow_connection_to_newest_address_continues_while_former_one_is_tried() {
    let timing = Timing { dial: Duration::from_secs(4), ..LONG_TIMEOUTS };
    let dialer = TestServer::start_with(1, Setup { timing, ..Setup::default() }).await;
    let server = TestServer::start(2).await;
    let former = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let newest = TcpListener::bind("127.0.0.1:0").await.unwrap();
    for listener in [&former, &newest] {
        dialer.set_addresses(&[(2, listener.local_addr().unwrap().to_string())]);
    }
    let network = async {
        let (mut slow, _) = newest.accept().await.unwrap();
        let (_silent, _) = former.accept().await.unwrap();
        let mut to_server = TcpStream::connect(server.address).await.unwrap();
        tokio::io::copy_bidirectional(&mut slow, &mut to_server).await
    };
    tokio::select! {
        dialed = dial::dial(&dialer.peers.shared, ServerId(2), Purpose::Session) => {
            assert_eq!(dialed.unwrap().1.reply.server_id, 2);
        }
        ended = network => panic!("the connection to the newest address ended: {ended:?}"),
    }
}
