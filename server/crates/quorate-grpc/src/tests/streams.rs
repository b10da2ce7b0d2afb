//! Tests of watches, KeepAlive, StreamTree, health and reflection.

use bytes::Bytes;
use quorate_proto::v1;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::watch_request::Action;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_replica::{Delivery, Order, SessionEnd, WatchItem};
use quorate_types::{
    Acl, ChangeFilter, ChangeKind, Code, Error, LocalOp, NodeKind, Op, Reply, Resume, SessionId, Stat, StreamWatch,
    Tag, TreeNode, WatchId, WatchOp, WatchScope, Zxid,
};
use tokio_stream::StreamExt;
use tonic::metadata::{BinaryMetadataValue, MetadataValue};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

use super::check_status;
use super::mock_driver::{MockDriver, requests};

fn delivery(watches: &[u64], item: WatchItem) -> Delivery {
    Delivery::Watch { watches: watches.iter().map(|id| WatchId(*id)).collect(), item }
}

/// The reply to a watch request. The replica sends it after the watch item with the result.
fn done(tag: Tag) -> Delivery {
    Delivery::Reply { tag, zxid: Zxid(5), response: Ok(Reply::WatchDone) }
}

fn canceled(error: Option<Code>) -> WatchItem {
    let error = error.map(|code| Error::new(code, ""));
    WatchItem::Canceled { error, resume: Zxid(7), compacted: None }
}

fn create(id: u64, path: &str) -> v1::WatchCreate {
    v1::WatchCreate { watch_id: id, path: path.into(), ..Default::default() }
}

fn cancel(watch_id: u64) -> v1::WatchRequest {
    v1::WatchRequest { action: Some(Action::Cancel(v1::WatchCancel { watch_id })) }
}

#[tokio::test]
async fn malformed_watch_cancels_watch_with_same_id() {
    let (mut driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    let mut watches = WatchServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(watches.watch(stream), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    requests.send(v1::WatchRequest { action: Some(Action::Create(create(1, "/a"))) });
    let start = driver.batch().await[0].0;
    outbox.deliver([delivery(&[1], WatchItem::Created(Zxid(5), None)), done(start)]);
    assert_eq!(responses.message().await.unwrap().unwrap().items.len(), 1);
    requests.send(v1::WatchRequest { action: Some(Action::Create(create(1, "relative"))) });
    let batch = driver.batch().await;
    assert!(matches!(batch[0].1.op, Op::Local(LocalOp::Watch(WatchOp::Cancel(WatchId(1))))), "{batch:?}");
    // Items of the watch that are still pending come before its end.
    outbox.deliver([delivery(&[1], WatchItem::Progress(Zxid(6))), delivery(&[1], canceled(None))]);
    let mut items = Vec::new();
    while items.len() < 2 {
        items.extend(responses.message().await.unwrap().unwrap().items);
    }
    let Some(v1::watch_item::Item::Canceled(end)) = &items[1].item else { panic!("{items:?}") };
    assert_eq!(end.error.as_ref().unwrap().reason(), v1::ErrorReason::InvalidPath);
    assert_eq!(end.resume_zxid, 7);
}

#[tokio::test]
async fn watch_stream_ends_with_its_last_watch() {
    let (mut driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    let mut watches = WatchServiceClient::new(client);
    let (responses, (outbox, order)) = tokio::join!(watches.watch(stream), driver.opened());
    assert_eq!(order, Order::None);
    let mut responses = responses.unwrap().into_inner();

    let wanted = v1::WatchCreate {
        kind: v1::WatchKind::Recursive.into(),
        start_zxid: Some(5),
        with_data: true,
        exclude: vec![v1::EventType::Deleted.into()],
        ..create(1, "/a")
    };
    requests.send(v1::WatchRequest { action: Some(Action::Create(wanted)) });
    let batch = driver.batch().await;
    let Op::Local(LocalOp::Watch(WatchOp::Create(watch))) = &batch[0].1.op else { panic!("{batch:?}") };
    let expected = StreamWatch {
        id: WatchId(1),
        path: quorate_types::Path::new("/a").unwrap(),
        scope: WatchScope::Recursive,
        start: Some(Resume { zxid: Zxid(5), index: u32::MAX }),
        send_initial: false,
        with_data: true,
        with_previous_data: false,
        exclude: ChangeFilter::default().with(ChangeKind::Deleted),
        progress_ms: 0,
        access: None,
    };
    assert_eq!(*watch, expected);
    outbox.deliver([delivery(&[1], WatchItem::Created(Zxid(5), None)), done(batch[0].0)]);
    let message = responses.message().await.unwrap().unwrap();
    assert!(message.header.is_some());
    assert_eq!(message.items[0].watch_ids, [1]);

    requests.send(cancel(9));
    let canceling = driver.batch().await[0].0;
    outbox.deliver([delivery(&[9], canceled(Some(Code::NoWatcher))), done(canceling)]);
    responses.message().await.unwrap().unwrap();

    // After a half-close, active watches continue.
    drop(requests);
    outbox.deliver([delivery(&[1], WatchItem::Progress(Zxid(6)))]);
    responses.message().await.unwrap().unwrap();
    outbox.deliver([delivery(&[1], canceled(None))]);
    let message = responses.message().await.unwrap().unwrap();
    let Some(v1::watch_item::Item::Canceled(end)) = &message.items[0].item else { panic!("{message:?}") };
    assert_eq!((end.error.is_none(), end.resume_zxid), (true, 7));
    assert!(responses.message().await.unwrap().is_none());
    assert_eq!(driver.closed().await, outbox.id());
}

#[tokio::test]
async fn rejected_watch_does_not_end_others() {
    let (mut driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    let mut watches = WatchServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(watches.watch(stream), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    requests.send(v1::WatchRequest { action: Some(Action::Create(create(1, "/a"))) });
    requests.send(v1::WatchRequest { action: Some(Action::Create(v1::WatchCreate { kind: 77, ..create(2, "/a") })) });
    let message = responses.message().await.unwrap().unwrap();
    let Some(v1::watch_item::Item::Canceled(end)) = &message.items[0].item else { panic!("{message:?}") };
    assert_eq!(message.items[0].watch_ids, [2]);
    assert_eq!(end.error.as_ref().unwrap().reason(), v1::ErrorReason::BadArguments);
    driver.batch().await;
    outbox.deliver([delivery(&[1], WatchItem::Created(Zxid(5), None))]);
    assert_eq!(responses.message().await.unwrap().unwrap().items[0].watch_ids, [1]);
}

#[tokio::test]
async fn watch_can_be_canceled_after_the_end_of_the_session() {
    let (mut driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    let mut request = tonic::Request::new(stream);
    request.metadata_mut().insert("quorate-session-id", MetadataValue::from_static("0x2a"));
    request.metadata_mut().insert_bin("quorate-session-secret-bin", BinaryMetadataValue::from_bytes(&[7; 16]));
    let mut watches = WatchServiceClient::new(client);
    let (_responses, (outbox, _)) = tokio::join!(watches.watch(request), driver.opened());
    requests.send(v1::WatchRequest { action: Some(Action::Create(create(1, "/a"))) });
    let batch = driver.batch().await;
    assert!(batch[0].1.session.is_some());
    outbox.deliver([delivery(&[1], WatchItem::Created(Zxid(5), None)), done(batch[0].0)]);
    requests.send(cancel(1));
    assert!(driver.batch().await[0].1.session.is_none(), "the replica would reject the request");
}

#[tokio::test]
async fn requests_for_a_watch_wait_for_the_reply_to_its_start() {
    let (mut driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    let mut watches = WatchServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(watches.watch(stream), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    let first = v1::WatchCreate { start_zxid: Some(99), ..create(1, "/a") };
    requests.send(v1::WatchRequest { action: Some(Action::Create(first)) });
    let start = driver.batch().await[0].0;
    // Watch 1 does not exist until the replica has applied the txn 99, so the request to cancel it has to wait.
    requests.send(cancel(1));
    requests.send(v1::WatchRequest { action: Some(Action::Create(create(2, "/a"))) });
    let batch = driver.batch().await;
    assert!(matches!(&batch[0].1.op, Op::Local(LocalOp::Watch(WatchOp::Create(_)))), "{batch:?}");
    outbox.deliver([delivery(&[2], canceled(Some(Code::Compacted))), done(batch[0].0)]);
    drop(requests);

    outbox.reply(start, Zxid(5), Err(Error::new(Code::Unavailable, "behind")));
    let batch = driver.batch().await;
    assert!(matches!(batch[0].1.op, Op::Local(LocalOp::Watch(WatchOp::Cancel(WatchId(1))))), "{batch:?}");
    outbox.deliver([delivery(&[1], canceled(Some(Code::NoWatcher))), done(batch[0].0)]);
    let mut ends = Vec::new();
    while let Some(message) = responses.message().await.unwrap() {
        for item in message.items {
            let Some(v1::watch_item::Item::Canceled(end)) = item.item else { panic!("{item:?}") };
            ends.push((item.watch_ids[0], end.error.unwrap().reason()));
        }
    }
    use v1::ErrorReason::{Compacted, NoWatcher, Unavailable};
    assert_eq!(ends, [(2, Compacted), (1, Unavailable), (1, NoWatcher)]);
}

#[tokio::test]
async fn failed_start_ends_the_watch_with_the_same_id() {
    let (mut driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    let mut watches = WatchServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(watches.watch(stream), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    requests.send(v1::WatchRequest { action: Some(Action::Create(create(1, "/a"))) });
    let start = driver.batch().await[0].0;
    outbox.deliver([delivery(&[1], WatchItem::Created(Zxid(5), None)), done(start)]);
    requests.send(v1::WatchRequest { action: Some(Action::Create(create(1, "/b"))) });
    let start = driver.batch().await[0].0;
    drop(requests);
    outbox.reply(start, Zxid(5), Err(Error::new(Code::Unavailable, "behind")));
    let batch = driver.batch().await;
    assert!(matches!(batch[0].1.op, Op::Local(LocalOp::Watch(WatchOp::Cancel(WatchId(1))))), "{batch:?}");
    outbox.deliver([delivery(&[1], canceled(None)), done(batch[0].0)]);
    let mut items = Vec::new();
    while let Some(message) = responses.message().await.unwrap() {
        items.extend(message.items);
    }
    assert_eq!(items.len(), 2, "{items:?}");
    let Some(v1::watch_item::Item::Canceled(end)) = &items[1].item else { panic!("{items:?}") };
    assert_eq!((end.error.as_ref().unwrap().reason(), end.resume_zxid), (v1::ErrorReason::Unavailable, 7));
}

#[tokio::test]
async fn subscription_ends_with_its_last_watch() {
    let (mut driver, client) = MockDriver::connected().await;
    let mut watches = WatchServiceClient::new(client);
    let request = v1::SubscribeRequest { watches: vec![create(1, "/a"), create(2, "/b")] };
    let (responses, (outbox, _)) = tokio::join!(watches.subscribe(request), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    let batch = driver.batch().await;
    assert_eq!(batch.len(), 2);
    outbox.deliver([
        delivery(&[1], WatchItem::Created(Zxid(5), None)),
        done(batch[0].0),
        delivery(&[2], WatchItem::Created(Zxid(5), None)),
        done(batch[1].0),
        delivery(&[1], canceled(Some(Code::Lagged))),
    ]);
    assert_eq!(responses.message().await.unwrap().unwrap().items.len(), 3);
    outbox.deliver([delivery(&[2], canceled(Some(Code::Compacted)))]);
    assert_eq!(responses.message().await.unwrap().unwrap().items.len(), 1);
    assert!(responses.message().await.unwrap().is_none());

    let status = watches.subscribe(v1::SubscribeRequest { watches: vec![] }).await.unwrap_err();
    check_status(&status, tonic::Code::InvalidArgument, "BAD_ARGUMENTS");
    let request = v1::SubscribeRequest { watches: vec![create(1, "/a"), create(2, "b")] };
    let status = watches.subscribe(request).await.unwrap_err();
    check_status(&status, tonic::Code::InvalidArgument, "INVALID_PATH");
    assert!(status.message().starts_with("watches[1].path: "), "{status:?}");
}

#[tokio::test]
async fn keep_alive_touches_session_and_reports_its_end() {
    let (mut driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    let mut sessions = SessionServiceClient::new(client);
    let (responses, (outbox, order)) = tokio::join!(sessions.keep_alive(stream), driver.opened());
    assert_eq!(order, Order::Fifo);
    let mut responses = responses.unwrap().into_inner();
    let session = v1::SessionCredential { session_id: 0x2a, secret: Bytes::from_static(&[7; 16]) };
    requests.send(v1::KeepAliveRequest { session: Some(session), token: None });
    let batch = driver.batch().await;
    assert_eq!(batch[0].1.op, LocalOp::AttachSession { exclusive: false }.into());
    assert_eq!(batch[1].1.op, LocalOp::Touch.into());
    assert!(batch.iter().all(|(_, request)| request.session.unwrap().0 == SessionId(0x2a)));
    outbox.reply(batch[0].0, Zxid(5), Ok(Reply::Session { id: SessionId(0x2a), timeout_ms: 9_000 }));
    outbox.reply(batch[1].0, Zxid(5), Ok(Reply::Touched { timeout_ms: 9_000 }));
    let message = responses.message().await.unwrap().unwrap();
    assert_eq!((message.state(), message.timeout_ms), (v1::SessionState::Alive, 9_000));
    assert!(message.header.is_some());

    requests.send(v1::KeepAliveRequest { session: None, token: None });
    assert_eq!(driver.batch().await.len(), 1);
    outbox.deliver([Delivery::Session { id: SessionId(0x2a), end: SessionEnd::Expired }]);
    assert_eq!(responses.message().await.unwrap().unwrap().state(), v1::SessionState::Expired);
    assert!(responses.message().await.unwrap().is_none());
}

#[tokio::test]
async fn keep_alive_requires_a_session() {
    let (_driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    requests.send(v1::KeepAliveRequest { session: None, token: None });
    let mut sessions = SessionServiceClient::new(client);
    let mut responses = sessions.keep_alive(stream).await.unwrap().into_inner();
    let status = responses.message().await.unwrap_err();
    check_status(&status, tonic::Code::FailedPrecondition, "SESSION_REQUIRED");
}

#[tokio::test]
async fn streams_tree_in_parts() {
    for with_acl in [false, true] {
        let (mut driver, client) = MockDriver::connected().await;
        let mut znodes = ZnodeServiceClient::new(client);
        let request = v1::StreamTreeRequest { path: "/a".into(), with_data: true, with_acl, ..Default::default() };
        let (responses, (outbox, _)) = tokio::join!(znodes.stream_tree(request), driver.opened());
        let mut responses = responses.unwrap().into_inner();
        let batch = driver.batch().await;
        let tag = batch[0].0;
        let node = |path: &str| TreeNode {
            path: path.into(),
            stat: Stat::default(),
            data: Some(Bytes::new()),
            acl: Acl::OPEN,
            kind: NodeKind::Ttl { ttl_ms: 5 },
        };
        outbox.deliver([Delivery::Tree { tag, zxid: Zxid(5), nodes: vec![node("/a")] }]);
        let message = responses.message().await.unwrap().unwrap();
        let first = &message.nodes[0];
        let header = message.header.unwrap();
        assert_eq!((message.zxid, header.server_id, first.path.as_str(), first.ttl_ms), (5, 1, "/a", 5));
        assert_eq!((first.mode(), first.acl.is_some()), (v1::CreateMode::Ttl, with_acl));
        outbox.deliver([Delivery::Tree { tag, zxid: Zxid(5), nodes: vec![node("/a/b")] }]);
        outbox.reply(tag, Zxid(5), Ok(Reply::TreeStreamed { zxid: Zxid(5), unreadable: 0 }));
        assert_eq!(responses.message().await.unwrap().unwrap().nodes[0].path, "/a/b");
        assert!(responses.message().await.unwrap().is_none());
    }
}

#[tokio::test]
async fn failed_tree_stream_ends_with_an_error() {
    let (mut driver, client) = MockDriver::connected().await;
    let mut znodes = ZnodeServiceClient::new(client);
    let request = v1::StreamTreeRequest { path: "/a".into(), ..Default::default() };
    let (responses, (outbox, _)) = tokio::join!(znodes.stream_tree(request), driver.opened());
    let batch = driver.batch().await;
    outbox.reply(batch[0].0, Zxid(5), Err(Error::new(Code::Lagged, "")));
    let status = responses.unwrap().into_inner().message().await.unwrap_err();
    check_status(&status, tonic::Code::Aborted, "LAGGED");
}

#[tokio::test(start_paused = true)]
async fn health_reports_whether_writes_are_served() {
    let (driver, client) = MockDriver::connected().await;
    let mut health = HealthClient::new(client);
    let request = |service: &str| HealthCheckRequest { service: service.into() };
    let status = health.check(request("")).await.unwrap().into_inner().status();
    assert_eq!(status, ServingStatus::Serving);
    let mut watch = health.watch(request("quorate.v1.ZnodeService")).await.unwrap().into_inner();
    assert_eq!(watch.message().await.unwrap().unwrap().status(), ServingStatus::Serving);
    driver.publish(Zxid(9), false);
    assert_eq!(watch.message().await.unwrap().unwrap().status(), ServingStatus::NotServing);
    let status = health.check(request("quorate.v1.WatchService")).await.unwrap().into_inner().status();
    assert_eq!(status, ServingStatus::NotServing);
    assert_eq!(health.check(request("other")).await.unwrap_err().code(), tonic::Code::NotFound);
}

#[tokio::test]
async fn reflection_lists_all_services() {
    use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
    use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
    use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;
    use tonic_reflection::pb::v1alpha::server_reflection_client::ServerReflectionClient as OldClient;
    let (_driver, client) = MockDriver::connected().await;
    let request = tonic_reflection::pb::v1::ServerReflectionRequest {
        host: String::new(),
        message_request: Some(MessageRequest::ListServices(String::new())),
    };
    let mut reflection = ServerReflectionClient::new(client.clone());
    let stream = tokio_stream::once(request).chain(tokio_stream::pending());
    let mut responses = reflection.server_reflection_info(stream).await.unwrap().into_inner();
    let response = responses.message().await.unwrap().unwrap();
    let Some(MessageResponse::ListServicesResponse(list)) = response.message_response else { panic!("{response:?}") };
    let mut names: Vec<_> = list.service.into_iter().map(|service| service.name).collect();
    names.sort();
    let expected = [
        "grpc.health.v1.Health",
        "grpc.reflection.v1.ServerReflection",
        "grpc.reflection.v1alpha.ServerReflection",
        "quorate.v1.ClusterService",
        "quorate.v1.LockService",
        "quorate.v1.MonitorService",
        "quorate.v1.SessionService",
        "quorate.v1.TakeoverService",
        "quorate.v1.TenantService",
        "quorate.v1.WatchService",
        "quorate.v1.ZnodeService",
    ];
    assert_eq!(names, expected);

    let mut old = OldClient::new(client);
    let request = tonic_reflection::pb::v1alpha::ServerReflectionRequest::default();
    let stream = tokio_stream::once(request).chain(tokio_stream::pending());
    assert!(old.server_reflection_info(stream).await.is_ok());
}

#[tokio::test]
async fn reflection_knows_the_details_of_errors() {
    use tonic_reflection::pb::v1::ServerReflectionRequest;
    use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
    use tonic_reflection::pb::v1::server_reflection_request::MessageRequest::{FileByFilename, FileContainingSymbol};
    use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;
    let (_driver, client) = MockDriver::connected().await;
    let details = ["ErrorInfo", "RetryInfo", "BadRequest", "QuotaFailure", "PreconditionFailure"];
    let symbols = details.map(|name| FileContainingSymbol(format!("google.rpc.{name}")));
    // A tool also asks for the files that the one with the details imports.
    for wanted in symbols.into_iter().chain([FileByFilename("google/protobuf/duration.proto".to_owned())]) {
        let request = ServerReflectionRequest { host: String::new(), message_request: Some(wanted) };
        let mut reflection = ServerReflectionClient::new(client.clone());
        let mut responses = reflection.server_reflection_info(tokio_stream::once(request)).await.unwrap().into_inner();
        let response = responses.message().await.unwrap().unwrap();
        assert!(matches!(response.message_response, Some(MessageResponse::FileDescriptorResponse(_))), "{response:?}");
    }
}
