//! `Flood`: the requests of a tenant that uses all capacity of an ensemble, through every server.
//!
//! Its clients run in a thread of their own, so that they do not delay measured clients. They send messages that are
//! encoded only once, so that one thread can saturate several servers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Instant;

use bytes::{Buf, BufMut, Bytes};
use futures_util::Stream;
use futures_util::future::join_all;
use http::uri::PathAndQuery;
use prost::Message;
use quorate_client::Client;
use quorate_proto::v1;
use quorate_tests::harness::Server;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status, Streaming};

use super::channel::to_proto;
use super::load::{Operation, payload};

/// Number of znodes of the tenant: `/0`, `/1` and so on.
const ZNODES: usize = 10_000;

/// Number of clients with a Channel at each server. Together they send more operations than a server queues.
const CHANNELS: usize = 16;

/// Number of operations that a client sends on a Channel without waiting for replies. With several thousand unanswered
/// operations, a server reads no more from the Channel.
const UNANSWERED_MAX: usize = 2_048;

/// Number of operations in a message.
const BATCH: usize = 256;

/// Number of streams with watches at each server.
const WATCH_STREAMS: usize = 9;

/// Number of watches on each stream. By default, a tenant can have 10,000 watches at a server.
const WATCHES_EACH: u64 = 1_000;

/// Number of trees that are streamed at a time from each server, which is the servers' maximum.
const TREE_STREAMS: usize = 64;

#[derive(Clone, Copy, Debug)]
pub(crate) enum FloodKind {
    Reads,
    Writes,
    /// Changes of a znode that has many watches.
    Watches,
    Trees,
}

/// What a client does again and again.
#[derive(Clone, Debug)]
enum Activity {
    /// Sends a message with [`BATCH`] operations again and again on a Channel. Waits for replies while `unanswered_max`
    /// operations have none.
    SendOperations { message: Bytes, unanswered_max: usize },
    /// Sends a request, and reads all responses.
    ReadStream { method: &'static str, request: Bytes },
}

/// A running flood.
pub(crate) struct Flood {
    began: Instant,
    received_bytes: Arc<AtomicU64>,
    /// Ends the thread when it is dropped.
    stop: oneshot::Sender<()>,
    thread: JoinHandle<()>,
}

struct FloodClient {
    connection: Channel,
    authorization: AsciiMetadataValue,
    received_bytes: Arc<AtomicU64>,
}

/// The part of a [`v1::ChannelResponse`] that shows the number of replies.
#[derive(Clone, PartialEq, Message)]
struct EncodedReplies {
    #[prost(bytes = "bytes", repeated, tag = "2")]
    items: Vec<Bytes>,
}

/// A codec for messages that are already encoded.
#[derive(Clone, Copy, Debug)]
struct RawCodec;

/// Creates the znodes that floods need. `client` is in the tenant.
pub(crate) async fn create_znodes(client: &Client) {
    let creates = (0..ZNODES).map(|id| client.create(format!("/{id}"), payload()).send());
    for created in join_all(creates).await {
        created.unwrap();
    }
}

impl FloodKind {
    pub(crate) const ALL: [FloodKind; 4] = [FloodKind::Reads, FloodKind::Writes, FloodKind::Watches, FloodKind::Trees];

    pub(crate) fn describe(self) -> &'static str {
        match self {
            FloodKind::Reads => "reads",
            FloodKind::Writes => "writes",
            FloodKind::Watches => "watch events",
            FloodKind::Trees => "tree streams",
        }
    }

    /// Returns the clients at each server: their number, and what each of them does.
    fn clients(self) -> Vec<(usize, Activity)> {
        let pipeline = |operation: fn(String) -> Operation| {
            let message = encode_operations(operation, BATCH);
            Activity::SendOperations { message, unanswered_max: UNANSWERED_MAX }
        };
        match self {
            FloodKind::Reads => vec![(CHANNELS, pipeline(Operation::Get))],
            FloodKind::Writes => vec![(CHANNELS, pipeline(Operation::Set))],
            FloodKind::Watches => {
                let watch = |id| v1::WatchCreate { watch_id: id, path: "/0".into(), ..v1::WatchCreate::default() };
                let request = v1::SubscribeRequest { watches: (1..=WATCHES_EACH).map(watch).collect() };
                let method = "/quorate.v1.WatchService/Subscribe";
                let subscribe = Activity::ReadStream { method, request: request.encode_to_vec().into() };
                let message = encode_operations(Operation::Set, 1);
                vec![(WATCH_STREAMS, subscribe), (1, Activity::SendOperations { message, unanswered_max: BATCH })]
            }
            FloodKind::Trees => {
                let request =
                    v1::StreamTreeRequest { path: "/".into(), with_data: true, ..v1::StreamTreeRequest::default() };
                let method = "/quorate.v1.ZnodeService/StreamTree";
                vec![(TREE_STREAMS, Activity::ReadStream { method, request: request.encode_to_vec().into() })]
            }
        }
    }
}

/// Encodes a message with [`BATCH`] operations on the first `znodes` znodes.
fn encode_operations(operation: fn(String) -> Operation, znodes: usize) -> Bytes {
    let data = payload();
    let operations = (0..BATCH).map(|index| {
        let operation = to_proto(operation(format!("/{}", index % znodes)), &data);
        v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(operation) }
    });
    v1::ChannelRequest { attach: None, operations: operations.collect(), token: None }.encode_to_vec().into()
}

impl Flood {
    /// Starts the clients. `token` is for the tenant.
    pub(crate) fn start(kind: FloodKind, servers: &[Server], token: &str) -> Flood {
        let endpoint = |server: &Server| Endpoint::from_shared(format!("http://{}", server.address("grpc"))).unwrap();
        let endpoints: Vec<Endpoint> = servers.iter().map(endpoint).collect();
        let authorization: AsciiMetadataValue = format!("Bearer {token}").parse().unwrap();
        let received_bytes = Arc::new(AtomicU64::new(0));
        let (stop, stopped) = oneshot::channel();
        let total = Arc::clone(&received_bytes);
        let clients = async move {
            for endpoint in endpoints {
                for (count, activity) in kind.clients() {
                    for _ in 0..count {
                        let connection = endpoint.connect_lazy();
                        let authorization = authorization.clone();
                        let client = FloodClient { connection, authorization, received_bytes: Arc::clone(&total) };
                        tokio::spawn(client.run(activity.clone()));
                    }
                }
            }
            // Waits until the sender is dropped. The end of the runtime then ends the clients.
            let _ = stopped.await;
        };
        let thread = thread::spawn(move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(clients);
        });
        Flood { began: Instant::now(), received_bytes, stop, thread }
    }

    /// Ends the flood. Returns the MiB that its clients have received per second.
    pub(crate) fn stop(self) -> f64 {
        let Flood { began, received_bytes, stop, thread } = self;
        let received = received_bytes.load(Ordering::Relaxed);
        assert!(received > 0, "the servers have not answered the flood");
        let rate = received as f64 / (1 << 20) as f64 / began.elapsed().as_secs_f64();
        drop(stop);
        thread.join().expect("the thread of the flood does not panic");
        rate
    }
}

impl FloodClient {
    async fn run(self, activity: Activity) {
        loop {
            // A server may end a stream, for example if its events are read too slowly.
            let _ = match &activity {
                Activity::SendOperations { message, unanswered_max } => {
                    self.send_operations(message, unanswered_max / BATCH).await
                }
                Activity::ReadStream { method, request } => self.read_stream(method, request).await,
            };
        }
    }

    /// Sends a message again and again on a Channel, `outstanding` at a time.
    async fn send_operations(&self, message: &Bytes, outstanding: usize) -> Result<(), Status> {
        let (sender, receiver) = mpsc::channel(outstanding);
        let send = |count: usize| {
            for _ in 0..count {
                // Fails only after the end of the stream, which the next response shows.
                let _ = sender.try_send(message.clone());
            }
        };
        send(outstanding);
        let mut responses = self.call("/quorate.v1.SessionService/Channel", ReceiverStream::new(receiver)).await?;
        let mut replies = 0;
        while let Some(response) = responses.message().await? {
            self.count(&response);
            replies += EncodedReplies::decode(response).expect("a response is a valid message").items.len();
            send(replies / BATCH);
            replies %= BATCH;
        }
        Ok(())
    }

    async fn read_stream(&self, method: &'static str, request: &Bytes) -> Result<(), Status> {
        let mut responses = self.call(method, tokio_stream::once(request.clone())).await?;
        while let Some(response) = responses.message().await? {
            self.count(&response);
        }
        Ok(())
    }

    async fn call(
        &self,
        method: &'static str,
        requests: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<Streaming<Bytes>, Status> {
        let mut request = Request::new(requests);
        request.metadata_mut().insert("authorization", self.authorization.clone());
        let mut grpc = Grpc::new(self.connection.clone());
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(grpc.streaming(request, PathAndQuery::from_static(method), RawCodec).await?.into_inner())
    }

    fn count(&self, response: &Bytes) {
        self.received_bytes.fetch_add(response.len() as u64, Ordering::Relaxed);
    }
}

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = RawCodec;
    type Decoder = RawCodec;

    fn encoder(&mut self) -> RawCodec {
        RawCodec
    }

    fn decoder(&mut self) -> RawCodec {
        RawCodec
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(message);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, message: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        let length = message.remaining();
        Ok(Some(message.copy_to_bytes(length)))
    }
}
