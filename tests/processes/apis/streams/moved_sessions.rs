//! A session can be used only with its secret. A session is attached to one Channel, a bidirectional gRPC stream, at a
//! time.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use quorate_proto::v1;
use quorate_proto::v1::channel_item::Item;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Reply;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::{CreateMode, EventType, SessionState};
use quorate_tests::harness::{Ensemble, Server, wait};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};

use crate::apis::grpc_client::{GrpcClient, Watcher, reason, with_session};

/// The timeout of the sessions that expire.
const SHORT_TIMEOUT_MS: u32 = 5_000;

/// A Channel to which the client attaches a session.
struct AttachedChannel {
    requests: mpsc::Sender<v1::ChannelRequest>,
    responses: Streaming<v1::ChannelResponse>,
    items: VecDeque<Item>,
    next_id: u64,
}

impl AttachedChannel {
    /// Opens a Channel, and requests that the session is attached.
    async fn open(server: &Server, session: &v1::SessionCredential) -> AttachedChannel {
        let (requests, receiver) = mpsc::channel(16);
        let attach = v1::ChannelRequest { attach: Some(session.clone()), operations: vec![], token: None };
        requests.send(attach).await.unwrap();
        let mut sessions = SessionServiceClient::new(server.grpc().await);
        let responses = sessions.channel(ReceiverStream::new(receiver)).await.unwrap().into_inner();
        AttachedChannel { requests, responses, items: VecDeque::new(), next_id: 1 }
    }

    /// Opens a Channel, and waits until the session is attached.
    async fn attach(server: &Server, session: &v1::SessionCredential) -> AttachedChannel {
        let mut channel = AttachedChannel::open(server, session).await;
        assert_eq!(channel.state().await, SessionState::Alive);
        channel
    }

    /// Returns the next item; `None` at the end of the Channel.
    async fn item(&mut self) -> Result<Option<Item>, Status> {
        while self.items.is_empty() {
            let message = wait::on("a message of the Channel", self.responses.message()).await;
            let Some(message) = message? else { return Ok(None) };
            self.items.extend(message.items.into_iter().filter_map(|item| item.item));
        }
        Ok(self.items.pop_front())
    }

    /// Waits for the state of the session.
    async fn state(&mut self) -> SessionState {
        match self.item().await.unwrap() {
            Some(Item::Session(session)) => session.state(),
            other => panic!("expected a session state, got {other:?}"),
        }
    }

    /// Checks that the Channel ends after this state of its session.
    async fn check_end(mut self, state: SessionState) {
        assert_eq!(self.state().await, state);
        assert_eq!(self.item().await.unwrap(), None, "the Channel has not ended");
    }

    async fn execute(&mut self, operation: Operation) -> Reply {
        let id = self.next_id;
        self.next_id += 1;
        let operations = vec![v1::ChannelOperation { id, timeout_ms: 0, operation: Some(operation) }];
        self.requests.send(v1::ChannelRequest { attach: None, operations, token: None }).await.unwrap();
        match self.item().await.unwrap() {
            Some(Item::Reply(reply)) if reply.id == id => reply.result.unwrap(),
            other => panic!("expected a reply, got {other:?}"),
        }
    }

    async fn create_ephemeral(&mut self, path: &str) {
        let path = path.to_owned();
        let mode = CreateMode::Ephemeral.into();
        let create = v1::CreateRequest { path, mode, ..v1::CreateRequest::default() };
        let reply = self.execute(Operation::Create(create)).await;
        assert!(matches!(reply, Reply::Create(_)), "{reply:?}");
    }

    async fn ephemerals(&mut self) -> Vec<String> {
        match self.execute(Operation::GetEphemerals(v1::GetEphemeralsRequest::default())).await {
            Reply::GetEphemerals(owned) => owned.paths,
            other => panic!("expected a list, got {other:?}"),
        }
    }
}

#[tokio::test]
async fn second_channel_takes_over_the_session_and_its_ephemerals() {
    let mut server = Server::start();
    let session = GrpcClient::connect(&server).await.open_session(300_000).await;
    let mut first = AttachedChannel::attach(&server, &session).await;
    first.create_ephemeral("/first").await;
    let mut second = AttachedChannel::attach(&server, &session).await;
    first.check_end(SessionState::Moved).await;
    assert_eq!(second.ephemerals().await, ["/first"]);
    second.create_ephemeral("/second").await;

    // After a restart, the session, its secret and its ephemerals are the same.
    server.kill();
    server.restart();
    let mut third = AttachedChannel::attach(&server, &session).await;
    assert_eq!(third.ephemerals().await, ["/first", "/second"]);
    let mut watcher = Watcher::recursive(&server, "/", None).await;
    let close = v1::CloseRequest { session: Some(session.clone()) };
    GrpcClient::connect(&server).await.sessions.close(close).await.unwrap();
    third.check_end(SessionState::Closed).await;
    let mut deleted = watcher.events().await;
    deleted.sort_by(|a, b| a.1.cmp(&b.1));
    let delete_of = |path: &str| (EventType::Deleted, path.to_owned());
    assert_eq!(deleted, [delete_of("/first"), delete_of("/second")], "the ephemerals were not deleted in one txn");
}

#[tokio::test]
async fn wrong_secret_is_refused() {
    let server = Server::start();
    let mut client = GrpcClient::connect(&server).await;
    let session = client.open_session(300_000).await;
    let mut owner = AttachedChannel::attach(&server, &session).await;
    let mut secret = session.secret.to_vec();
    secret[15] ^= 1;
    let forged = v1::SessionCredential { secret: secret.into(), ..session.clone() };

    check_refused(AttachedChannel::open(&server, &forged).await.item().await, Code::Unauthenticated, "AUTH_FAILED");
    let request = v1::GetRequest { path: "/".to_owned(), options: with_session(&forged) };
    check_refused(client.znodes.get(request).await, Code::Unauthenticated, "AUTH_FAILED");
    let create = v1::CreateRequest {
        path: "/forged".to_owned(),
        options: with_session(&forged),
        ..v1::CreateRequest::default()
    };
    check_refused(client.znodes.create(create).await, Code::Unauthenticated, "AUTH_FAILED");
    let close = v1::CloseRequest { session: Some(forged.clone()) };
    check_refused(client.sessions.close(close).await, Code::Unauthenticated, "AUTH_FAILED");
    let keep_alive = Operation::KeepAlive(v1::KeepAliveRequest { session: Some(forged), token: None });
    let refused = owner.execute(keep_alive).await;
    let Reply::Error(error) = &refused else { panic!("{refused:?}") };
    assert_eq!(error.reason(), v1::ErrorReason::AuthFailed);
    // The session is still attached to its owner, and nothing has changed.
    owner.create_ephemeral("/owned").await;
    assert_eq!(owner.ephemerals().await, ["/owned"]);
    assert_eq!(client.children("/").await, ["owned", "zookeeper"]);
}

#[tokio::test]
async fn session_without_keepalives_expires() {
    let server = Server::start();
    let mut client = GrpcClient::connect(&server).await;
    let mut watcher = Watcher::recursive(&server, "/", None).await;
    let session = client.open_session(SHORT_TIMEOUT_MS).await;
    let mut channel = AttachedChannel::attach(&server, &session).await;
    let began = Instant::now();
    channel.create_ephemeral("/lease").await;
    assert_eq!(watcher.events().await, [(EventType::Created, "/lease".to_owned())]);
    // An idle Channel does not keep the session alive.
    channel.check_end(SessionState::Expired).await;
    let elapsed = began.elapsed();
    assert!(elapsed >= Duration::from_millis(SHORT_TIMEOUT_MS.into()), "expired after {elapsed:?}");
    assert_eq!(watcher.events().await, [(EventType::Deleted, "/lease".to_owned())]);

    let expired = "SESSION_EXPIRED";
    check_refused(AttachedChannel::open(&server, &session).await.item().await, Code::FailedPrecondition, expired);
    let request = v1::GetRequest { path: "/".to_owned(), options: with_session(&session) };
    check_refused(client.znodes.get(request).await, Code::FailedPrecondition, expired);
    check_refused(
        client.sessions.close(v1::CloseRequest { session: Some(session) }).await,
        Code::FailedPrecondition,
        expired,
    );
}

#[tokio::test]
async fn every_server_reports_why_a_session_has_ended() {
    let ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let mut channels = Vec::new();
    for id in ensemble.ids() {
        let server = ensemble.server(id);
        let mut client = GrpcClient::connect(server).await;
        let closed = client.open_session(300_000).await;
        let closed_channel = AttachedChannel::attach(server, &closed).await;
        let expired = client.open_session(SHORT_TIMEOUT_MS).await;
        channels.push((AttachedChannel::attach(server, &expired).await, SessionState::Expired));
        client.sessions.close(v1::CloseRequest { session: Some(closed) }).await.unwrap();
        channels.push((closed_channel, SessionState::Closed));
    }
    for (channel, state) in channels {
        channel.check_end(state).await;
    }
}

#[track_caller]
fn check_refused<T: std::fmt::Debug>(response: Result<T, Status>, code: Code, expected: &str) {
    let status = response.unwrap_err();
    assert_eq!((status.code(), reason(&status).as_str()), (code, expected), "{status:?}");
}
