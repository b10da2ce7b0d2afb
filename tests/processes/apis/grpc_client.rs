//! `GrpcClient` and `Watcher`: short forms of gRPC calls for tests.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_proto::v1;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::watch_item::Item;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_tests::harness::{Server, wait};
use tonic::transport::Channel;
use tonic::{Status, Streaming};
use tonic_types::StatusExt;

/// Maximum size of a response.
const MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A client with one connection.
pub(crate) struct GrpcClient {
    pub(crate) znodes: ZnodeServiceClient<Channel>,
    pub(crate) sessions: SessionServiceClient<Channel>,
}

impl GrpcClient {
    pub(crate) async fn connect(server: &Server) -> GrpcClient {
        let channel = server.grpc().await;
        GrpcClient {
            znodes: ZnodeServiceClient::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX),
            sessions: SessionServiceClient::new(channel),
        }
    }

    pub(crate) async fn create(&mut self, path: &str, mode: v1::CreateMode) -> v1::Stat {
        let create = v1::CreateRequest { path: path.to_owned(), mode: mode.into(), ..v1::CreateRequest::default() };
        self.znodes.create(create).await.unwrap().into_inner().stat.unwrap()
    }

    pub(crate) async fn create_ttl(&mut self, path: &str, ttl: Duration) {
        let path = path.to_owned();
        let mode = v1::CreateMode::Ttl.into();
        let ttl_ms = ttl.as_millis() as u64;
        self.znodes.create(v1::CreateRequest { path, mode, ttl_ms, ..v1::CreateRequest::default() }).await.unwrap();
    }

    pub(crate) async fn set(&mut self, path: &str, data: Vec<u8>) -> v1::Stat {
        let request =
            v1::SetDataRequest { path: path.to_owned(), data: Some(data.into()), ..v1::SetDataRequest::default() };
        self.znodes.set_data(request).await.unwrap().into_inner().stat.unwrap()
    }

    pub(crate) async fn delete(&mut self, path: &str) {
        let request = v1::DeleteRequest { path: path.to_owned(), ..v1::DeleteRequest::default() };
        self.znodes.delete(request).await.unwrap();
    }

    /// The names of the children, sorted.
    pub(crate) async fn children(&mut self, path: &str) -> Vec<String> {
        let request = v1::ListChildrenRequest { path: path.to_owned(), ..v1::ListChildrenRequest::default() };
        let listing = self.znodes.list_children(request).await.unwrap().into_inner();
        listing.children.into_iter().map(|child| child.name).collect()
    }

    pub(crate) async fn open_session(&mut self, timeout_ms: u32) -> v1::SessionCredential {
        let opened = self.sessions.open(v1::OpenRequest { timeout_ms }).await.unwrap().into_inner();
        v1::SessionCredential { session_id: opened.session_id, secret: opened.secret }
    }
}

/// Request options with a session.
pub(crate) fn with_session(session: &v1::SessionCredential) -> Option<v1::RequestOptions> {
    Some(v1::RequestOptions { session: Some(session.clone()), ..v1::RequestOptions::default() })
}

pub(crate) fn reason(status: &Status) -> String {
    status.get_details_error_info().map(|info| info.reason).unwrap_or_default()
}

/// One watch with a stream of its own.
pub(crate) struct Watcher {
    stream: Streaming<v1::SubscribeResponse>,
    items: VecDeque<Item>,
    /// The zxid up to which all events have arrived.
    pub(crate) zxid: u64,
}

impl Watcher {
    /// Watches `path` and its descendants, after `start_zxid` or from now on. Returns when the watch has begun or
    /// failed.
    pub(crate) async fn recursive(server: &Server, path: &str, start_zxid: Option<u64>) -> Watcher {
        let kind = v1::WatchKind::Recursive.into();
        let watch =
            v1::WatchCreate { watch_id: 1, path: path.to_owned(), kind, start_zxid, ..v1::WatchCreate::default() };
        let mut watches = WatchServiceClient::new(server.grpc().await).max_decoding_message_size(MESSAGE_BYTES_MAX);
        let stream = watches.subscribe(v1::SubscribeRequest { watches: vec![watch] }).await.unwrap().into_inner();
        let mut watcher = Watcher { stream, items: VecDeque::new(), zxid: start_zxid.unwrap_or(0) };
        if !matches!(watcher.peek().await, Item::Canceled(_)) {
            let Some(Item::Created(created)) = watcher.items.pop_front() else { panic!("the watch has not begun") };
            watcher.zxid = created.zxid;
        }
        watcher
    }

    async fn peek(&mut self) -> &Item {
        while self.items.is_empty() {
            let message = wait::on("a message of the watch", self.stream.message()).await;
            let message = message.unwrap().expect("the stream is open");
            self.items.extend(message.items.into_iter().filter_map(|item| item.item));
        }
        &self.items[0]
    }

    /// Returns the next item other than progress.
    async fn next(&mut self) -> Item {
        let next = async {
            loop {
                self.peek().await;
                match self.items.pop_front() {
                    Some(Item::Progress(progress)) => self.zxid = progress.zxid,
                    Some(item) => return item,
                    None => unreachable!("`peek` returns only if there is an item"),
                }
            }
        };
        wait::on("an item of the watch", next).await
    }

    /// Returns the events of the next txn: types and paths.
    pub(crate) async fn events(&mut self) -> Vec<(v1::EventType, String)> {
        match self.next().await {
            Item::Events(events) => {
                self.zxid = events.events.last().expect("the server sends no empty list of events").zxid;
                events.events.into_iter().map(|event| (event.r#type(), event.path)).collect()
            }
            other => panic!("expected events, got {other:?}"),
        }
    }

    /// Waits for the end of the watch.
    pub(crate) async fn canceled(&mut self) -> v1::WatchCanceled {
        match self.next().await {
            Item::Canceled(canceled) => canceled,
            other => panic!("expected the end of the watch, got {other:?}"),
        }
    }
}
