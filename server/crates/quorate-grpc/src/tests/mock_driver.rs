//! `MockDriver`: replaces the driver and the replica. Tests read the requests that the API sends, and deliver replies.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use hyper::body::Incoming;
use hyper::client::conn::http2::SendRequest;
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_auth::Authenticator;
use quorate_net::connections::connection::Connection;
use quorate_net::flow::Flow;
use quorate_net::text_format::TextFormat;
use quorate_net::threads::ApiThreads;
use quorate_replica::{Delivery, Order};
use quorate_runtime::delivery_queue::DeliveryQueue;
use quorate_runtime::inbox::{Batch, ClientItem};
use quorate_runtime::telemetry::metrics::Queues;
use quorate_storage::{Options, RealDisk, Salt, SnapshotDir, Storage};
use quorate_types::{ClusterId, Identity, OutboxId, Request, Response, ServerId, Tag, Zxid};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;

use crate::{Api, Config};

pub(super) const CLUSTER: ClusterId = ClusterId(0xc1);

/// Flow-control window of the test client.
const WINDOW_BYTES: u32 = 65_535;

/// Returns a snapshot directory without snapshots.
fn empty_snapshot_dir() -> SnapshotDir<RealDisk> {
    let dir = tempfile::tempdir().unwrap();
    let disk = RealDisk::open(dir.path()).unwrap();
    Storage::initialize(disk.clone(), CLUSTER, ServerId(1), quorate_storage::Completeness::Complete, Salt(1)).unwrap();
    let (storage, _) = Storage::open(disk, &Options::default()).unwrap();
    storage.snapshots.dir().clone()
}

/// The driver's end of the inbox.
pub(super) struct MockDriver {
    runtime: quorate_runtime::mock_driver::MockDriver,
}

impl MockDriver {
    /// Returns the mock of a leader's driver, and the API that uses the mock.
    pub(super) fn new(config: Config) -> (MockDriver, Api) {
        let driver = MockDriver { runtime: quorate_runtime::mock_driver::MockDriver::new(CLUSTER) };
        let handles = Arc::clone(&driver.runtime.handles);
        driver.publish(Zxid(0x1_0000_0007), true);
        (driver, Api::new(handles, config, empty_snapshot_dir()))
    }

    /// Returns a connected client of an API with the default configuration.
    pub(super) async fn connected() -> (MockDriver, Client) {
        let (driver, api) = MockDriver::new(Config::default());
        (driver, connect(&api, Connection::new(None, &CancellationToken::new())).await)
    }

    /// Returns a connected client of a server whose auth file permits these scopes without credentials.
    pub(super) async fn connected_with_auth_file(anonymous: &[&str]) -> (MockDriver, Client) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), format!("anonymous = {anonymous:?}\n")).unwrap();
        let (driver, api) = MockDriver::new(Config::default());
        let api = api.with_authenticator(Authenticator::load(file.path()).unwrap());
        (driver, connect(&api, Connection::new(None, &CancellationToken::new())).await)
    }

    /// Returns a client that counts as one on the network, and lets the pool apply its rule.
    pub(super) async fn remote() -> (MockDriver, Client) {
        let (driver, api) = MockDriver::new(Config::default());
        tokio::spawn(driver.flow().clone().run(ApiThreads::start(0).unwrap()));
        (driver, connect(&api, remote_connection()).await)
    }

    pub(super) fn flow(&self) -> &Flow {
        &self.runtime.handles.flow
    }

    /// Publishes the status of the server.
    pub(super) fn publish(&self, zxid: Zxid, serving: bool) {
        self.runtime.publish(zxid, serving);
    }

    /// Returns the metrics as text.
    pub(super) fn metrics(&self) -> String {
        self.runtime.handles.metrics.encode(None, Queues::default(), TextFormat::OpenMetrics).unwrap()
    }

    /// Receives the next item, which must be a unary call.
    pub(super) async fn call(&mut self) -> (Tag, Request) {
        match self.runtime.next().await {
            ClientItem::Call { tag, request } => (tag, request),
            other => panic!("not a call: {}", describe(&other)),
        }
    }

    /// Replies to a unary call.
    pub(super) fn reply(&self, tag: Tag, zxid: Zxid, response: Response) {
        self.runtime.reply(tag, zxid, response);
    }

    /// Receives the next item, which must be a new outbox.
    pub(super) async fn opened(&mut self) -> (MockOutbox, Order) {
        match self.runtime.next().await {
            ClientItem::Open { delivery_queue, order } => (MockOutbox { delivery_queue }, order),
            other => panic!("not a new outbox: {}", describe(&other)),
        }
    }

    /// Receives the next item, which must be a batch of requests.
    pub(super) async fn batch(&mut self) -> Vec<(Tag, Request)> {
        match self.runtime.next().await {
            ClientItem::Requests { delivery_queue, batch } => {
                delivery_queue.release();
                batch.into()
            }
            other => panic!("not a batch of requests: {}", describe(&other)),
        }
    }

    /// Receives the next item, which must be the end of an outbox.
    pub(super) async fn closed(&mut self) -> OutboxId {
        match self.runtime.next().await {
            ClientItem::Closed(delivery_queue) => delivery_queue.id(),
            other => panic!("not the end of an outbox: {}", describe(&other)),
        }
    }
}

fn describe(item: &ClientItem) -> &'static str {
    match item {
        ClientItem::Open { .. } => "a new outbox",
        ClientItem::Requests { .. } => "a batch of requests",
        ClientItem::Call { .. } => "a unary call",
        ClientItem::Closed(_) => "the end of an outbox",
    }
}

/// The replica's end of one outbox.
pub(super) struct MockOutbox {
    delivery_queue: Arc<DeliveryQueue>,
}

impl MockOutbox {
    pub(super) fn id(&self) -> OutboxId {
        self.delivery_queue.id()
    }

    /// Makes further requests wait, as the driver does while earlier ones wait for another turn.
    pub(super) fn hold(&self) {
        self.delivery_queue.hold();
    }

    /// Whether the unread data exceeds the limit above which no more requests are read (1 MiB).
    pub(super) fn is_full(&self) -> bool {
        self.delivery_queue.keep_if_full(Batch::new()).is_none()
    }

    pub(super) fn deliver(&self, deliveries: impl IntoIterator<Item = Delivery>) {
        self.delivery_queue.push(deliveries.into_iter(), &mut Vec::new());
    }

    pub(super) fn reply(&self, tag: Tag, zxid: Zxid, response: Response) {
        self.deliver([Delivery::Reply { tag, zxid, response }]);
    }
}

/// Client end of a connection within the process.
#[derive(Clone)]
pub(super) struct Client(SendRequest<Body>);

pub(super) fn remote_connection() -> Connection {
    Connection::new(Some(([127, 0, 0, 1], 1).into()), &CancellationToken::new())
}

pub(super) async fn connect(api: &Api, connection: Connection) -> Client {
    connect_as(api, connection, Vec::new()).await
}

/// Connects a client with these identities in its certificate.
pub(super) async fn connect_as(api: &Api, connection: Connection, identities: Vec<Identity>) -> Client {
    connect_until(api, connection, identities, CancellationToken::new()).await
}

/// The same, for a server that stops when `shutdown` is cancelled.
pub(super) async fn connect_until(
    api: &Api,
    connection: Connection,
    identities: Vec<Identity>,
    shutdown: CancellationToken,
) -> Client {
    let (near, far) = tokio::io::duplex(64 * 1024);
    let api = api.clone();
    tokio::spawn(async move { api.serve(far, connection, identities, shutdown).await });
    let (send, connection) = hyper::client::conn::http2::Builder::new(TokioExecutor::new())
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(4 * WINDOW_BYTES)
        .handshake(TokioIo::new(near))
        .await
        .unwrap();
    tokio::spawn(connection);
    Client(send)
}

impl tower::Service<http::Request<Body>> for Client {
    type Response = http::Response<Incoming>;
    type Error = hyper::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, hyper::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), hyper::Error>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        let path = request.uri().path_and_query().unwrap().clone();
        let uri = http::Uri::builder().scheme("http").authority("test").path_and_query(path).build();
        *request.uri_mut() = uri.unwrap();
        Box::pin(self.0.send_request(request))
    }
}

/// Returns the sender of a stream of requests, and the stream.
pub(super) fn requests<M: Send + 'static>() -> (Requests<M>, tokio_stream::wrappers::UnboundedReceiverStream<M>) {
    let (sender, receiver) = tokio::sync::mpsc::unbounded_channel();
    (Requests(sender), tokio_stream::wrappers::UnboundedReceiverStream::new(receiver))
}

/// Sends the client's requests. Dropping it half-closes the stream.
pub(super) struct Requests<M>(tokio::sync::mpsc::UnboundedSender<M>);

impl<M> Requests<M> {
    pub(super) fn send(&self, message: M) {
        assert!(self.0.send(message).is_ok(), "the call has ended");
    }
}
