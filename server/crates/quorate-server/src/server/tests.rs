//! Tests with a whole server in this process.

mod audit;
mod zookeeper;

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use quorate_fixtures::authority::{Authority, CertificateFiles};
use quorate_net::text_format::TextFormat;
use quorate_replica::{Delivery, Order, WatchItem};
use quorate_runtime::inbox::{Answer, DeliveryReceiver};
use quorate_types::{
    Caller, ChangeFilter, Code, CreateMode, LocalOp, Op, Path as ZnodePath, Precondition, ReadOp, Reply, Request,
    Response, StreamWatch, Tag, Update, WatchId, WatchOp, WatchScope, WriteOp, Zxid,
};

use super::*;
use crate::config::{Settings, ZooKeeperSettings};

/// Longer than any step of the tests.
const TIMEOUT: Duration = Duration::from_secs(30);

fn settings(dir: &Path) -> Settings {
    let free = || Some("127.0.0.1:0".to_owned());
    Settings {
        data_dir: Some(dir.to_owned()),
        http: free(),
        grpc: free(),
        threads: Some(0),
        zookeeper: ZooKeeperSettings { zookeeper: free(), ..ZooKeeperSettings::default() },
        segment_bytes: Some("1MiB".parse().unwrap()),
        ..Settings::default()
    }
}

fn config(dir: &Path) -> Config {
    settings(dir).resolve(std::iter::empty()).unwrap()
}

async fn start(dir: &Path) -> Server {
    let server = Server::start(&config(dir)).await.unwrap();
    server.wait_until_serving(TIMEOUT).await;
    server
}

fn request(op: impl Into<Op>) -> Request {
    Request::new(op, Arc::new(Caller::anonymous()))
}

fn create(path: &str, data: impl Into<Bytes>) -> Request {
    request(Update::Write(WriteOp::Create {
        path: ZnodePath::new(path).unwrap(),
        data: Some(data.into()),
        acl: quorate_types::Acl::OPEN.entries(),
        mode: CreateMode::Persistent,
        parents: false,
    }))
}

fn set(path: &str, data: impl Into<Bytes>) -> Request {
    request(Update::Write(WriteOp::SetData {
        path: ZnodePath::new(path).unwrap(),
        data: Some(data.into()),
        precondition: Precondition::None,
        create: None,
    }))
}

fn get(path: &str) -> Request {
    request(LocalOp::Read { op: ReadOp::Get { path: ZnodePath::new(path).unwrap() }, watch: false })
}

fn watch(id: u64, path: &str) -> Request {
    request(LocalOp::Watch(WatchOp::Create(StreamWatch {
        id: WatchId(id),
        path: ZnodePath::new(path).unwrap(),
        scope: WatchScope::Node,
        start: None,
        send_initial: false,
        with_data: true,
        with_previous_data: false,
        exclude: ChangeFilter::default(),
        progress_ms: 0,
        access: None,
    })))
}

fn data_of(response: &Response) -> Bytes {
    match response {
        Ok(Reply::Data { data: Some(data), .. }) => data.clone(),
        other => panic!("{other:?} is not data"),
    }
}

async fn next(receiver: &mut DeliveryReceiver) -> Option<Vec<Delivery>> {
    let mut deliveries = Vec::new();
    let more = tokio::time::timeout(TIMEOUT, receiver.next(&mut deliveries, 64 * 1024)).await.unwrap();
    more.map(|()| deliveries)
}

/// Reads `count` replies. Returns their tags and responses.
async fn replies(receiver: &mut DeliveryReceiver, count: usize) -> Vec<(u64, Response)> {
    let mut replies = Vec::new();
    while replies.len() < count {
        for delivery in next(receiver).await.unwrap() {
            if let Delivery::Reply { tag, response, .. } = delivery {
                replies.push((tag.0, response));
            }
        }
    }
    replies
}

#[tokio::test]
async fn acknowledged_writes_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path()).await;
    let cluster = server.handles().published.header().cluster;
    let Answer { zxid, response } = server.handles().inbox.call(create("/a", "1")).await;
    assert!(matches!(response, Ok(Reply::Created { .. })), "{response:?}");
    assert!(server.handles().published.header().zxid >= zxid);
    server.stop().await;

    let server = start(dir.path()).await;
    assert_eq!(server.handles().published.header().cluster, cluster);
    assert!(server.handles().published.header().zxid > zxid);
    assert_eq!(data_of(&server.handles().inbox.call(get("/a")).await.response), "1");
    server.stop().await;
}

/// A txn names the outbox that waits for the reply. If the txn is only applied after a restart, no new outbox may get
/// the reply.
#[tokio::test]
async fn outbox_ids_differ_between_processes() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path()).await;
    let first = server.handles().inbox.calls_outbox();
    server.stop().await;
    let server = start(dir.path()).await;
    let second = server.handles().inbox.calls_outbox();
    assert!(first.0.abs_diff(second.0) > u64::from(u32::MAX), "{first:?} and {second:?}");
    server.stop().await;
}

#[tokio::test]
async fn data_directory_is_locked() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path()).await;
    let second = Server::start(&config(dir.path())).await.err().map(|error| format!("{:#}", anyhow::Error::new(error)));
    assert!(second.as_deref().is_some_and(|error| error.contains("in use by another process")), "{second:?}");
    server.stop().await;
    start(dir.path()).await.stop().await;
}

#[tokio::test]
async fn pipelined_requests_need_few_syncs() {
    const COUNT: u64 = 2_000;
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path()).await;
    let (sender, mut receiver) = server.handles().inbox.open(Order::Fifo);
    for batch in 0..COUNT / 100 {
        let requests = (0..50).flat_map(|index| {
            let number = batch * 50 + index;
            let path = format!("/n{number}");
            [(Tag(2 * number), create(&path, number.to_string())), (Tag(2 * number + 1), get(&path))]
        });
        sender.send(requests.collect()).await.unwrap();
    }
    for (expected, (tag, response)) in replies(&mut receiver, COUNT as usize).await.into_iter().enumerate() {
        assert_eq!(tag, expected as u64);
        match tag % 2 {
            0 => assert!(matches!(response, Ok(Reply::Created { .. })), "{response:?}"),
            _ => assert_eq!(data_of(&response), (tag / 2).to_string()),
        }
    }
    let text = server.handles().metrics.encode(None, server.handles().inbox.queues(), TextFormat::OpenMetrics).unwrap();
    let syncs = text.lines().find_map(|line| line.strip_prefix("quorate_log_batch_records_count "));
    assert!(syncs.is_some_and(|syncs| syncs.parse::<u64>().unwrap() < COUNT / 4), "{syncs:?}");
    server.stop().await;
}

#[tokio::test]
async fn call_ends_at_its_deadline() {
    let dir = tempfile::tempdir().unwrap();
    // The second of the two voters never responds. Without a leader, the first one cannot answer the read.
    let other = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let members = format!("1=127.0.0.1:0,2={}", other.local_addr().unwrap());
    let settings = Settings { server_id: Some(1), member: Some(members.parse().unwrap()), ..settings(dir.path()) };
    let server = Server::start(&settings.resolve(std::iter::empty()).unwrap()).await.unwrap();
    let deadline_ms = server.handles().inbox.deadline_ms(Duration::from_millis(20));
    let read = Request { deadline_ms, ..get("/") };
    let answer = tokio::time::timeout(TIMEOUT, server.handles().inbox.call(read)).await.unwrap();
    assert_eq!(answer.response.unwrap_err().code(), Code::DeadlineExceeded);
    assert_eq!(server.handles().inbox.queues().calls, 0);
    server.stop().await;
}

#[tokio::test]
async fn dropped_calls_release_their_slots() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path()).await;
    for number in 0..100 {
        let path = format!("/n{number}");
        let call = server.handles().inbox.call(create(&path, ""));
        let mut call = std::pin::pin!(call);
        assert!(futures_util::poll!(call.as_mut()).is_pending());
    }
    assert_eq!(server.handles().inbox.queues().calls, 0);
    // The replies to dropped calls do not reach later ones.
    for _ in 0..100 {
        let response = server.handles().inbox.call(get("/")).await.response;
        assert!(matches!(response, Ok(Reply::Data { .. })), "{response:?}");
    }
    server.stop().await;
}

#[tokio::test]
async fn slow_reader_gets_all_replies() {
    const REPLIES: usize = 400;
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path()).await;
    let large = Bytes::from(vec![7; 500_000]);
    assert!(server.handles().inbox.call(create("/large", large.clone())).await.response.is_ok());
    let (sender, mut receiver) = server.handles().inbox.open(Order::Fifo);
    sender.send((0..REPLIES as u64).map(|tag| (Tag(tag), get("/large"))).collect()).await.unwrap();
    // Other clients are served meanwhile.
    for _ in 0..20 {
        assert!(server.handles().inbox.call(get("/")).await.response.is_ok());
    }
    let received = replies(&mut receiver, REPLIES).await;
    assert!(received.iter().map(|(tag, _)| *tag).eq(0..REPLIES as u64));
    assert!(received.iter().all(|(_, response)| data_of(response).len() == large.len()));

    // Behind a write, reads do not wait in the driver, but in the replica.
    let (sender, mut receiver) = server.handles().inbox.open(Order::Fifo);
    let reads = (1..=REPLIES as u64).map(|tag| (Tag(tag), get("/large")));
    sender.send(std::iter::once((Tag(0), create("/small", ""))).chain(reads).collect()).await.unwrap();
    for _ in 0..20 {
        assert!(server.handles().inbox.call(get("/")).await.response.is_ok());
    }
    let received = replies(&mut receiver, REPLIES + 1).await;
    assert!(received.iter().map(|(tag, _)| *tag).eq(0..=REPLIES as u64));
    server.stop().await;
}

#[tokio::test]
async fn lagging_watch_is_canceled_with_resume_zxid() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path()).await;
    assert!(server.handles().inbox.call(create("/a", "")).await.response.is_ok());
    let (sender, mut receiver) = server.handles().inbox.open(Order::None);
    sender.send(vec![(Tag(1), watch(9, "/a"))]).await.unwrap();
    let first = next(&mut receiver).await.unwrap();
    let is_created = matches!(first.first(), Some(Delivery::Watch { item: WatchItem::Created(..), .. }));
    assert!(is_created, "{first:?}");
    let mut zxids = Vec::new();
    for _ in 0..12 {
        zxids.push(server.handles().inbox.call(set("/a", vec![1; 200_000])).await.zxid);
    }
    let deliveries = next(&mut receiver).await.unwrap();
    let canceled = deliveries.iter().find_map(|delivery| match delivery {
        Delivery::Watch { item: WatchItem::Canceled { error: Some(error), resume, .. }, .. } => {
            Some((error.code(), *resume))
        }
        _ => None,
    });
    assert_eq!(canceled, Some((Code::Lagged, Zxid(zxids[0].0 - 1))));
    server.stop().await;
}

#[tokio::test]
async fn stop_answers_accepted_requests_and_closes_streams() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path()).await;
    let (sender, mut receiver) = server.handles().inbox.open(Order::Fifo);
    sender.send((0..100).map(|tag| (Tag(tag), create(&format!("/n{tag}"), ""))).collect()).await.unwrap();
    let inbox = server.handles().inbox.clone();
    server.stop().await;
    let mut replies = 0;
    let mut closed = None;
    while let Some(deliveries) = next(&mut receiver).await {
        for delivery in deliveries {
            match delivery {
                Delivery::Reply { response, .. } => {
                    assert!(response.is_ok(), "{response:?}");
                    replies += 1;
                }
                Delivery::Close(error) => closed = Some(error.code()),
                other => panic!("unexpected {other:?}"),
            }
        }
    }
    assert_eq!((replies, closed), (100, Some(Code::Unavailable)));
    assert!(sender.send(vec![(Tag(1), get("/"))]).await.is_err());
    assert_eq!(inbox.call(get("/")).await.response.unwrap_err().code(), Code::Unavailable);
    // The accepted writes are durable.
    let server = start(dir.path()).await;
    assert!(server.handles().inbox.call(get("/n99")).await.response.is_ok());
    server.stop().await;
}

#[tokio::test]
async fn large_batches_take_turns_with_other_clients() {
    const COUNT: u64 = 60;
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path()).await;
    let secret = quorate_types::SessionSecret([7; 16]);
    let opened =
        server.handles().inbox.call(request(Update::OpenSession { timeout_ms: 60_000, secret })).await.response;
    let Ok(Reply::Session { id, .. }) = opened else { panic!("{opened:?}") };
    let in_session = |op: Op| Request { session: Some((id, secret)), ..request(op) };
    for parent in 0..8 {
        let create = |i| WriteOp::Create {
            path: ZnodePath::new(format!("/{parent}-{i}")).unwrap(),
            data: None,
            acl: quorate_types::Acl::OPEN.entries(),
            mode: CreateMode::Ephemeral,
            parents: false,
        };
        server
            .handles()
            .inbox
            .call(in_session(Update::Multi((0..4_000).map(create).collect()).into()))
            .await
            .response
            .unwrap();
    }
    // Each request scans 32,000 znodes and returns none.
    let none = ReadOp::Ephemerals { prefix: "/none".to_owned() };
    let (sender, mut receiver) = server.handles().inbox.open(Order::Fifo);
    let batch = (0..COUNT).map(|tag| (Tag(tag), in_session(LocalOp::Read { op: none.clone(), watch: false }.into())));
    sender.send(batch.collect()).await.unwrap();
    server.handles().inbox.call(get("/")).await.response.unwrap();
    let mut answered = Vec::new();
    tokio::time::timeout(TIMEOUT, receiver.next(&mut answered, usize::MAX)).await.unwrap().unwrap();
    assert!(answered.len() < COUNT as usize / 2, "{} were answered first", answered.len());
    while answered.len() < COUNT as usize {
        receiver.next(&mut answered, usize::MAX).await.unwrap();
    }
    let tags = answered.iter().map(|delivery| match delivery {
        Delivery::Reply { tag, response: Ok(Reply::Ephemerals(paths)), .. } if paths.is_empty() => tag.0,
        other => panic!("{other:?}"),
    });
    assert!(tags.eq(0..COUNT), "the replies are in order");
    server.stop().await;
}

#[tokio::test]
async fn clients_must_not_be_able_to_join_as_servers() {
    let authority = Authority::new();
    let dir = tempfile::tempdir().unwrap();
    let CertificateFiles { cert, key } = authority.certificate("127.0.0.1");
    let auth = dir.path().join("auth.toml");
    std::fs::write(&auth, "").unwrap();
    let free = || Some("127.0.0.1:0".to_owned());
    let settings = Settings {
        data_dir: Some(dir.path().join("data")),
        http: free(),
        grpc: free(),
        zookeeper: ZooKeeperSettings { zookeeper: free(), ..ZooKeeperSettings::default() },
        server_id: Some(1),
        member: Some("1=127.0.0.1:0".parse().unwrap()),
        peer_tls_cert: Some(cert.clone()),
        peer_tls_key: Some(key.clone()),
        peer_tls_ca: Some(authority.ca()),
        peer_tls_names: Some(false),
        tls_cert: Some(cert),
        tls_key: Some(key),
        tls_client_ca: Some(authority.ca()),
        auth: Some(auth),
        ..Settings::default()
    };
    let Err(refused) = Server::start(&settings.resolve(std::iter::empty()).unwrap()).await else {
        panic!("the server has started");
    };
    assert!(matches!(refused, StartError::PeerTls(_)), "{refused}");
}
