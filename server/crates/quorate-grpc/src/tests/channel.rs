//! Tests of `SessionService.Channel`.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use http::uri::PathAndQuery;
use prost::Message;
use quorate_proto::v1;
use quorate_proto::v1::channel_item::Item;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Outcome;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_replica::limits::WAITING_PER_OUTBOX_MAX;
use quorate_replica::{Delivery, Order, SessionEnd, WatchItem};
use quorate_types::{
    ChangeKind, Code, Consistency, Error, Event, LocalOp, Reply, Request, SessionId, SessionSecret, Stat, Tag, WatchId,
    Zxid,
};
use tokio::sync::Notify;
use tonic::{Status, Streaming};
use tonic_types::StatusExt;

use super::check_status;
use super::mock_driver::{Client, MockDriver, MockOutbox, Requests, requests};

/// An open Channel, with the driver's end and the client's end.
struct Fixture {
    driver: MockDriver,
    outbox: MockOutbox,
    requests: Requests<v1::ChannelRequest>,
    responses: Streaming<v1::ChannelResponse>,
}

impl Fixture {
    async fn open() -> Fixture {
        let (driver, client) = MockDriver::connected().await;
        Fixture::open_on(driver, client, None).await
    }

    async fn open_on(mut driver: MockDriver, client: Client, timeout: Option<Duration>) -> Fixture {
        let (requests, stream) = requests();
        let mut request = tonic::Request::new(stream);
        if let Some(timeout) = timeout {
            request.set_timeout(timeout);
        }
        let mut sessions = SessionServiceClient::new(client);
        let (responses, (outbox, order)) = tokio::join!(sessions.channel(request), driver.opened());
        assert_eq!(order, Order::Fifo);
        Fixture { driver, outbox, requests, responses: responses.unwrap().into_inner() }
    }

    fn send(&self, operations: impl IntoIterator<Item = (u64, Operation)>) {
        let operation = |(id, operation)| v1::ChannelOperation { id, timeout_ms: 0, operation: Some(operation) };
        let operations = operations.into_iter().map(operation).collect();
        self.requests.send(v1::ChannelRequest { attach: None, operations, token: None });
    }

    /// Returns the items of the next response.
    async fn next_items(&mut self) -> Vec<Item> {
        let message = self.responses.message().await.unwrap().expect("the stream is open");
        assert!(message.header.is_some());
        message.items.into_iter().map(|item| item.item.unwrap()).collect()
    }

    async fn status(&mut self) -> Status {
        self.responses.message().await.unwrap_err()
    }
}

fn get(path: &str) -> Operation {
    Operation::Get(v1::GetRequest { path: path.into(), options: None })
}

fn set(path: &str) -> Operation {
    Operation::SetData(v1::SetDataRequest { path: path.into(), ..Default::default() })
}

/// Returns the id, the zxid and the result of a reply.
fn as_reply(item: &Item) -> (u64, u64, &Outcome) {
    let Item::Reply(reply) = item else { panic!("{item:?}") };
    (reply.id, reply.zxid, reply.result.as_ref().unwrap())
}

fn reply_delivery(tag: Tag, zxid: u64, response: quorate_types::Response) -> Delivery {
    Delivery::Reply { tag, zxid: Zxid(zxid), response }
}

#[tokio::test]
async fn combines_operations_and_replies() {
    let mut channel = Fixture::open().await;
    channel.send([(10, set("/a")), (10, get("/a")), (u64::MAX, get("/b"))]);
    let batch = channel.driver.batch().await;
    let tags: Vec<_> = batch.iter().map(|(tag, _)| *tag).collect();
    assert_eq!(batch.len(), 3);
    channel.outbox.deliver([
        reply_delivery(tags[0], 5, Ok(Reply::Changed { stat: Stat::default() })),
        reply_delivery(tags[1], 5, Ok(Reply::Data { data: Some(Bytes::new()), stat: Stat::default() })),
        reply_delivery(tags[2], 5, Err(Error::at(Code::NoNode, "/b", "gone"))),
    ]);
    let items = channel.next_items().await;
    assert!(matches!(as_reply(&items[0]), (10, 5, Outcome::SetData(set)) if !set.created));
    assert!(matches!(as_reply(&items[1]), (10, 5, Outcome::Get(get)) if get.data == Some(Bytes::new())));
    assert!(matches!(as_reply(&items[2]), (u64::MAX, 5, Outcome::Error(error)) if error.path.as_deref() == Some("/b")));
}

#[tokio::test]
async fn rejected_operation_is_answered_in_order() {
    let mut channel = Fixture::open().await;
    channel.send([(1, get("bad")), (2, get("/a")), (3, get("/a/")), (4, get("/b"))]);
    let batch = channel.driver.batch().await;
    assert_eq!(batch.len(), 2);
    let items = channel.next_items().await;
    assert_eq!(items.len(), 1, "operation 3 waits for operation 2: {items:?}");
    assert!(
        matches!(as_reply(&items[0]), (1, 0, Outcome::Error(error)) if error.reason() == v1::ErrorReason::InvalidPath)
    );
    let data = || Ok(Reply::Data { data: None, stat: Stat::default() });
    channel.outbox.reply(batch[0].0, Zxid(5), data());
    let items = channel.next_items().await;
    assert_eq!(items.iter().map(|item| as_reply(item).0).collect::<Vec<_>>(), [2, 3]);
    channel.outbox.reply(batch[1].0, Zxid(5), data());
    assert_eq!(as_reply(&channel.next_items().await[0]).0, 4);
}

#[tokio::test]
async fn operations_wait_for_attached_session() {
    let mut channel = Fixture::open().await;
    let secret = Bytes::from_static(&[7; 16]);
    let operations = vec![v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(get("/a")) }];
    let attach = Some(v1::SessionCredential { session_id: 0x2a, secret });
    channel.requests.send(v1::ChannelRequest { attach, operations, token: None });
    channel.send([(2, get("/a"))]);
    let attach = channel.driver.batch().await;
    assert_eq!(attach.len(), 1);
    let (tag, Request { op, session, .. }) = &attach[0];
    assert_eq!(*op, LocalOp::AttachSession { exclusive: true }.into());
    assert_eq!(*session, Some((SessionId(0x2a), SessionSecret([7; 16]))));

    channel.outbox.reply(*tag, Zxid(5), Ok(Reply::Session { id: SessionId(0x2a), timeout_ms: 9_000 }));
    let items = channel.next_items().await;
    let Item::Session(session) = &items[0] else { panic!("{items:?}") };
    assert_eq!((session.state(), session.timeout_ms), (v1::SessionState::Alive, 9_000));
    let mut batch = channel.driver.batch().await;
    if batch.len() == 1 {
        batch.extend(channel.driver.batch().await);
    }
    // The outbox is attached to the session, so the requests name no session.
    assert!(batch.iter().all(|(_, request)| request.session.is_none()));
    assert!(batch.iter().all(|(_, request)| request.consistency == Consistency::Session));
    assert_eq!(batch.len(), 2);

    channel.outbox.deliver([Delivery::Session { id: SessionId(0x2a), end: SessionEnd::Moved }]);
    let items = channel.next_items().await;
    let Item::Session(session) = &items[0] else { panic!("{items:?}") };
    assert_eq!(session.state(), v1::SessionState::Moved);
    assert!(channel.responses.message().await.unwrap().is_none());
    assert_eq!(channel.driver.closed().await, channel.outbox.id());
}

#[tokio::test]
async fn failed_attachment_ends_channel() {
    let mut channel = Fixture::open().await;
    channel.requests.send(v1::ChannelRequest {
        attach: Some(v1::SessionCredential { session_id: 0x2a, secret: Bytes::from_static(&[7; 16]) }),
        operations: vec![v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(set("/a")) }],
        token: None,
    });
    let attach = channel.driver.batch().await;
    channel.outbox.reply(attach[0].0, Zxid(5), Err(Error::new(Code::SessionExpired, "")));
    check_status(&channel.status().await, tonic::Code::FailedPrecondition, "SESSION_EXPIRED");
    // The operation was not sent to the replica.
    assert_eq!(channel.driver.closed().await, channel.outbox.id());
}

#[tokio::test]
async fn rejects_attachment_after_the_first_message() {
    let mut channel = Fixture::open().await;
    channel.send([]);
    let attach = Some(v1::SessionCredential { session_id: 0x2a, secret: Bytes::from_static(&[7; 16]) });
    channel.requests.send(v1::ChannelRequest { attach, operations: vec![], token: None });
    check_status(&channel.status().await, tonic::Code::InvalidArgument, "BAD_ARGUMENTS");
}

#[tokio::test]
async fn wrong_request_leaves_earlier_writes_in_doubt() {
    let check = |status: &Status, reason: &str, maybe_applied: Option<&str>| {
        check_status(status, tonic::Code::InvalidArgument, reason);
        let details = status.get_error_details();
        let found = details.error_info().unwrap().metadata.get("maybe_applied").map(String::as_str);
        assert_eq!(found, maybe_applied, "{status:?}");
    };
    let operations = vec![v1::ChannelOperation::default(); 4_097];
    let too_many = v1::ChannelRequest { operations, ..Default::default() };
    let attach = Some(v1::SessionCredential { session_id: 0x2a, secret: Bytes::from_static(&[7; 16]) });
    let late_attachment = v1::ChannelRequest { attach, ..Default::default() };
    for (wrong, reason) in [(too_many, "TOO_LARGE"), (late_attachment, "BAD_ARGUMENTS")] {
        for (operation, maybe_applied) in [(set("/a"), Some("true")), (get("/a"), None)] {
            let mut channel = Fixture::open().await;
            channel.send([(1, operation)]);
            channel.driver.batch().await;
            channel.requests.send(wrong.clone());
            check(&channel.status().await, reason, maybe_applied);
        }
    }

    // This client sends a valid ChannelRequest and then a malformed one, both encoded as a SessionCredential: the
    // secret is in the place of an operation, and the session id in the place of `attach`, with another wire type.
    let (mut driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    let codec = tonic_prost::ProstCodec::<v1::SessionCredential, v1::ChannelResponse>::default();
    let path = PathAndQuery::from_static("/quorate.v1.SessionService/Channel");
    let mut grpc = tonic::client::Grpc::new(client);
    let call = grpc.streaming(tonic::Request::new(stream), path, codec);
    let (responses, _outbox) = tokio::join!(call, driver.opened());
    let operation = v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(set("/a")) };
    requests.send(v1::SessionCredential { session_id: 0, secret: operation.encode_to_vec().into() });
    driver.batch().await;
    requests.send(v1::SessionCredential { session_id: 1, secret: Bytes::new() });
    let status = responses.unwrap().into_inner().message().await.unwrap_err();
    check(&status, "BAD_ARGUMENTS", Some("true"));
}

#[tokio::test]
async fn watch_events_and_replies_share_one_order() {
    let mut channel = Fixture::open().await;
    let watch =
        |id, path: &str| Operation::Watch(v1::WatchCreate { watch_id: id, path: path.into(), ..Default::default() });
    channel.send([(1, watch(70, "/a")), (2, watch(71, "a")), (3, set("/a")), (4, watch(72, "/c"))]);
    let batch = channel.driver.batch().await;
    assert_eq!(batch.len(), 3);
    let stat = Stat::default();
    let event = Event {
        kind: ChangeKind::DataChanged,
        zxid: Zxid(6),
        index: 0,
        path: "/a".into(),
        stat,
        data: None,
        previous_data: None,
    };
    channel.outbox.deliver([
        Delivery::Watch { watches: [WatchId(70)].into_iter().collect(), item: WatchItem::Created(Zxid(5), None) },
        Delivery::Watch { watches: [WatchId(70)].into_iter().collect(), item: WatchItem::Events([event].into()) },
        reply_delivery(batch[1].0, 6, Ok(Reply::Changed { stat })),
        // The replica is overloaded and rejects the last watch.
        reply_delivery(batch[2].0, 6, Err(Error::new(Code::Throttled, "busy"))),
    ]);
    let mut items = channel.next_items().await;
    while items.len() < 5 {
        items.extend(channel.next_items().await);
    }
    use v1::watch_item::Item as Update;
    let update = |item: &Item| {
        let Item::Watch(watch) = item else { panic!("{item:?}") };
        (watch.watch_ids.clone(), watch.item.clone().unwrap())
    };
    // The gRPC API itself has rejected watch 71, without a reply from the replica.
    assert!(matches!(update(&items[0]), (ids, Update::Canceled(why)) if ids == [71] && why.error.is_some()));
    assert!(matches!(update(&items[1]), (ids, Update::Created(_)) if ids == [70]));
    assert!(matches!(update(&items[2]), (ids, Update::Events(events)) if ids == [70] && events.events[0].path == "/a"));
    assert_eq!(as_reply(&items[3]).0, 3);
    assert!(matches!(update(&items[4]), (ids, Update::Canceled(why))
        if ids == [72] && why.error.as_ref().unwrap().reason() == v1::ErrorReason::Throttled && why.resume_zxid == 0));
}

#[tokio::test]
async fn half_closed_client_gets_pending_replies() {
    let mut channel = Fixture::open().await;
    channel.send([(1, get("/a"))]);
    let batch = channel.driver.batch().await;
    drop(channel.requests);
    channel.outbox.reply(batch[0].0, Zxid(5), Ok(Reply::Data { data: None, stat: Stat::default() }));
    let message = channel.responses.message().await.unwrap().unwrap();
    assert_eq!(message.items.len(), 1);
    assert!(channel.responses.message().await.unwrap().is_none());
    assert_eq!(channel.driver.closed().await, channel.outbox.id());
}

#[tokio::test]
async fn closed_outbox_ends_channel_with_its_error() {
    let mut channel = Fixture::open().await;
    channel.send([(1, get("/a"))]);
    let batch = channel.driver.batch().await;
    channel.outbox.deliver([
        reply_delivery(batch[0].0, 5, Ok(Reply::Data { data: None, stat: Stat::default() })),
        Delivery::Close(Error::new(Code::Unavailable, "no quorum")),
    ]);
    assert_eq!(channel.next_items().await.len(), 1);
    let status = channel.status().await;
    check_status(&status, tonic::Code::Unavailable, "UNAVAILABLE");
    assert_eq!(status.message(), "no quorum");
}

#[tokio::test]
async fn operation_has_own_deadline() {
    let mut channel = Fixture::open().await;
    let with_timeout = |operation| v1::ChannelOperation { id: 1, timeout_ms: 60_000, operation: Some(operation) };
    let watch = Operation::Watch(v1::WatchCreate { watch_id: 1, path: "/a".into(), ..Default::default() });
    let operations = vec![with_timeout(get("/a")), with_timeout(watch)];
    channel.requests.send(v1::ChannelRequest { attach: None, operations, token: None });
    channel.send([(2, get("/a"))]);
    let mut batch = channel.driver.batch().await;
    if batch.len() == 2 {
        batch.extend(channel.driver.batch().await);
    }
    for (_, request) in &batch[..2] {
        assert!((60_000..=70_000).contains(&request.deadline_ms), "{request:?}");
    }
    assert_eq!(batch[2].1.deadline_ms, u64::MAX);
}

#[tokio::test(start_paused = true)]
async fn channel_ends_at_its_deadline() {
    let (driver, client) = MockDriver::connected().await;
    let mut channel = Fixture::open_on(driver, client, Some(Duration::from_millis(700))).await;
    channel.send([(1, get("/a"))]);
    let started = tokio::time::Instant::now();
    check_status(&channel.status().await, tonic::Code::DeadlineExceeded, "DEADLINE_EXCEEDED");
    assert!((699..=701).contains(&started.elapsed().as_millis()), "{:?}", started.elapsed());
    let batch = channel.driver.batch().await;
    assert_eq!(batch.len(), 1);
    assert_eq!(channel.driver.closed().await, channel.outbox.id());
}

#[tokio::test]
async fn disconnected_client_closes_its_outbox() {
    let mut channel = Fixture::open().await;
    channel.send([(1, get("/a"))]);
    channel.driver.batch().await;
    drop((channel.requests, channel.responses));
    assert_eq!(channel.driver.closed().await, channel.outbox.id());
}

#[tokio::test]
async fn channel_limits_its_pending_operations() {
    const SENT: usize = 10 * 4_096;
    let mut channel = Fixture::open().await;
    let get = Operation::Get(v1::GetRequest { path: "/a".into(), options: None });
    channel.send([(0, get)]);
    let first = channel.driver.batch().await[0].0;
    // All these operations are rejected, but their errors wait for the reply to the first operation.
    for _ in 0..10 {
        let operations = vec![v1::ChannelOperation { id: 1, timeout_ms: 0, operation: None }; 4_096];
        channel.requests.send(v1::ChannelRequest { attach: None, operations, token: None });
    }
    for _ in 0..1_000 {
        tokio::task::yield_now().await;
    }
    channel.outbox.reply(first, Zxid(5), Err(Error::new(Code::NoNode, "")));
    let first = channel.next_items().await.len();
    assert!((2..=WAITING_PER_OUTBOX_MAX).contains(&first), "{first} items in the first response");
    let mut received = first;
    while received < 1 + SENT {
        received += channel.next_items().await.len();
    }
    assert_eq!(received, 1 + SENT);
}

#[tokio::test]
async fn reads_no_requests_while_earlier_ones_wait() {
    let (mut driver, client) = MockDriver::connected().await;
    let sent = Arc::new(AtomicUsize::new(0));
    let start = Arc::new(Notify::new());
    let requests = stream::unfold((Arc::clone(&sent), Arc::clone(&start)), |(sent, start)| async move {
        if sent.fetch_add(1, Ordering::Relaxed) == 0 {
            start.notified().await;
        }
        let set = v1::SetDataRequest { path: "/a".into(), data: Some(vec![0; 65_536].into()), ..Default::default() };
        let operation = v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(Operation::SetData(set)) };
        let message = v1::ChannelRequest { attach: None, operations: vec![operation], token: None };
        Some((message, (sent, start)))
    });
    let mut sessions = SessionServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(sessions.channel(requests), driver.opened());
    let _responses = responses.unwrap();
    outbox.hold();
    start.notify_one();
    for _ in 0..5_000 {
        tokio::task::yield_now().await;
    }
    let sent = sent.load(Ordering::Relaxed);
    assert!((2..50).contains(&sent), "{sent} messages of 64 KiB");
}
