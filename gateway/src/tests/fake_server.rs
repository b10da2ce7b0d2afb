//! `FakeServer`: a gRPC server whose replies each test defines, and whose requests it can inspect. Connections are in
//! memory.

mod credentials;
mod health;
mod tenants;
mod trees;

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use quorate_client::Client;
use quorate_proto::v1;
use tokio::io::DuplexStream;
use tokio::sync::mpsc;
use tokio_stream::wrappers::{ReceiverStream, UnboundedReceiverStream};
use tonic::service::InterceptorLayer;
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};
use tonic_health::pb::health_server::HealthServer;
use tonic_types::{ErrorDetails, StatusExt as _};
use v1::cluster_service_server::{ClusterService, ClusterServiceServer};
use v1::session_service_server::{SessionService, SessionServiceServer};
use v1::tenant_service_server::TenantServiceServer;
use v1::watch_service_server::{WatchService, WatchServiceServer};
use v1::znode_service_server::ZnodeServiceServer;

pub(super) use self::credentials::Credentials;
pub(super) use self::tenants::{TENANT_MZXID, TenantRequest};
pub(super) use v1::channel_operation::Operation;
pub(super) use v1::channel_reply::Result as Reply;

pub(super) const CLUSTER_ID: u64 = 0x5eed;
/// The newest zxid of the server.
pub(super) const NEWEST_ZXID: u64 = 0x1_0000_0010;
/// The zxid of each reply, older than [`NEWEST_ZXID`].
pub(super) const ZXID: u64 = 0x1_0000_000a;

/// The version of the server's configuration.
pub(super) const CONFIG_VERSION: u64 = 0x1_0000_0003;

type ResponseStream<M> = Pin<Box<dyn Stream<Item = Result<M, Status>> + Send>>;
type Replies = dyn Fn(&Operation) -> Reply + Send + Sync;
type WatchItems = dyn Fn(&v1::WatchCreate) -> Vec<v1::watch_item::Item> + Send + Sync;

#[derive(Clone)]
pub(super) struct FakeServer(Arc<Script>);

/// The replies that a test has defined, and the received requests.
struct Script {
    replies: Box<Replies>,
    watch_items: Box<WatchItems>,
    serving: bool,
    /// See [`FakeServer::requiring_tokens`].
    requires_tokens: bool,
    credentials: Mutex<Vec<Credentials>>,
    operations: Mutex<Vec<Operation>>,
    watches: Mutex<Vec<v1::WatchCreate>>,
    tree_requests: Mutex<Vec<v1::StreamTreeRequest>>,
    reconfigurations: Mutex<Vec<v1::ReconfigureRequest>>,
    restores: Mutex<Vec<v1::RestoreHead>>,
    tenant_requests: Mutex<Vec<TenantRequest>>,
    /// Number of open watch streams.
    open_watch_streams: AtomicUsize,
}

impl FakeServer {
    fn new(replies: Box<Replies>, watch_items: Box<WatchItems>) -> FakeServer {
        let open_watch_streams = AtomicUsize::new(0);
        let operations = Mutex::default();
        let watches = Mutex::default();
        let tree_requests = Mutex::default();
        let reconfigurations = Mutex::default();
        let restores = Mutex::default();
        let tenant_requests = Mutex::default();
        let credentials = Mutex::default();
        FakeServer(Arc::new(Script {
            replies,
            watch_items,
            serving: true,
            requires_tokens: false,
            credentials,
            operations,
            watches,
            tree_requests,
            reconfigurations,
            restores,
            tenant_requests,
            open_watch_streams,
        }))
    }

    /// A server that answers every operation with `replies`.
    pub(super) fn with_replies(replies: impl Fn(&Operation) -> Reply + Send + Sync + 'static) -> FakeServer {
        FakeServer::new(Box::new(replies), Box::new(|_| Vec::new()))
    }

    /// A server that rejects every operation with `reason`.
    pub(super) fn rejecting(reason: v1::ErrorReason) -> FakeServer {
        FakeServer::with_replies(move |_| rejection(reason))
    }

    /// A server that answers each new watch with `watch_items`, and then sends nothing more.
    pub(super) fn with_watch_items(
        watch_items: impl Fn(&v1::WatchCreate) -> Vec<v1::watch_item::Item> + Send + Sync + 'static,
    ) -> FakeServer {
        FakeServer::new(Box::new(|_| rejection(v1::ErrorReason::Internal)), Box::new(watch_items))
    }

    /// A server without a quorum.
    pub(super) fn unready() -> FakeServer {
        FakeServer::unready_rejecting(v1::ErrorReason::Unavailable)
    }

    /// A server without a quorum that rejects every operation with `reason`.
    pub(super) fn unready_rejecting(reason: v1::ErrorReason) -> FakeServer {
        let mut server = FakeServer::rejecting(reason);
        Arc::get_mut(&mut server.0).expect("the server has no clients yet").serving = false;
        server
    }

    fn reply_to(&self, operation: Operation) -> Reply {
        let reply = (self.0.replies)(&operation);
        self.0.operations.lock().unwrap().push(operation);
        reply
    }

    /// Returns the operations since the last call.
    pub(super) fn take_operations(&self) -> Vec<Operation> {
        std::mem::take(&mut self.0.operations.lock().unwrap())
    }

    /// Returns the new watches since the last call.
    pub(super) fn take_watches(&self) -> Vec<v1::WatchCreate> {
        std::mem::take(&mut self.0.watches.lock().unwrap())
    }

    /// Returns the requests for tree streams since the last call.
    pub(super) fn take_tree_requests(&self) -> Vec<v1::StreamTreeRequest> {
        std::mem::take(&mut self.0.tree_requests.lock().unwrap())
    }

    /// Returns the requests for reconfiguration since the last call.
    pub(super) fn take_reconfigurations(&self) -> Vec<v1::ReconfigureRequest> {
        std::mem::take(&mut self.0.reconfigurations.lock().unwrap())
    }

    /// Returns the heads of the restores since the last call.
    pub(super) fn take_restores(&self) -> Vec<v1::RestoreHead> {
        std::mem::take(&mut self.0.restores.lock().unwrap())
    }

    /// Returns the number of open watch streams.
    pub(super) fn open_watch_streams(&self) -> usize {
        self.0.open_watch_streams.load(Ordering::Relaxed)
    }

    /// Returns a client that is connected only to this server.
    pub(super) fn builder(&self) -> quorate_client::Builder {
        let (connections, incoming) = mpsc::unbounded_channel::<DuplexStream>();
        let fake = self.clone();
        let incoming = UnboundedReceiverStream::new(incoming).map(Ok::<_, std::io::Error>);
        let authenticator = self.clone();
        let serve = Server::builder()
            .layer(InterceptorLayer::new(move |call: Request<()>| authenticator.authenticate(call)))
            .add_service(HealthServer::new(fake.clone()))
            .add_service(SessionServiceServer::new(fake.clone()))
            .add_service(WatchServiceServer::new(fake.clone()))
            .add_service(ZnodeServiceServer::new(fake.clone()))
            .add_service(TenantServiceServer::new(fake.clone()))
            .add_service(ClusterServiceServer::new(fake))
            .serve_with_incoming(incoming);
        tokio::spawn(serve);
        let builder = Client::builder();
        let builder = if self.0.requires_tokens { builder.forwards_tokens() } else { builder };
        builder
            .connector(move |_| {
                let (client_end, server_end) = tokio::io::duplex(64 * 1024);
                let sent = connections.send(server_end).map_err(std::io::Error::other);
                async move { sent.map(|()| client_end) }
            })
            .connect_timeout(Duration::from_secs(1))
            .idempotent_writes(false)
    }
}

pub(super) fn rejection(reason: v1::ErrorReason) -> Reply {
    let message = format!("refused: {}", reason.as_str_name());
    Reply::Error(v1::Error { reason: reason.into(), message, ..Default::default() })
}

fn error_status(code: tonic::Code, reason: &str) -> Status {
    Status::with_error_details(code, "refused", ErrorDetails::with_error_info(reason, "quorate", HashMap::new()))
}

fn address() -> v1::MemberAddress {
    v1::MemberAddress { peer: "s4:7182".to_owned(), grpc: "s4:7181".to_owned(), ..v1::MemberAddress::default() }
}

/// A leader, and an unreachable observer.
fn members() -> Vec<v1::Member> {
    let leader = v1::Member {
        server_id: 1,
        role: v1::Role::Leading.into(),
        zxid: Some(NEWEST_ZXID),
        membership: v1::Membership::Participant.into(),
        behind: Some(0),
        lag_ms: Some(0),
        ..Default::default()
    };
    let membership = v1::Membership::Observer.into();
    let gone =
        v1::Member { server_id: 4, membership, address: Some(address()), unreachable: true, ..Default::default() };
    vec![leader, gone]
}

fn header() -> Option<v1::ReplyHeader> {
    let role = v1::Role::Leading.into();
    Some(v1::ReplyHeader {
        cluster_id: CLUSTER_ID,
        server_id: 1,
        role,
        epoch: 1,
        zxid: NEWEST_ZXID,
        ..Default::default()
    })
}

/// The response to calls whose routes are tested with real servers.
fn with_real_servers<T>() -> Result<Response<T>, Status> {
    Err(Status::unimplemented("not in this fake"))
}

#[tonic::async_trait]
impl SessionService for FakeServer {
    type KeepAliveStream = ResponseStream<v1::KeepAliveResponse>;
    type ChannelStream = ResponseStream<v1::ChannelResponse>;

    async fn touch(&self, _: Request<v1::TouchRequest>) -> Result<Response<v1::TouchResponse>, Status> {
        with_real_servers()
    }

    async fn list_sessions(
        &self,
        _: Request<v1::ListSessionsRequest>,
    ) -> Result<Response<v1::ListSessionsResponse>, Status> {
        with_real_servers()
    }

    async fn end_session(&self, _: Request<v1::EndSessionRequest>) -> Result<Response<v1::EndSessionResponse>, Status> {
        with_real_servers()
    }

    async fn open(&self, _: Request<v1::OpenRequest>) -> Result<Response<v1::OpenResponse>, Status> {
        Err(Status::unimplemented("the gateway uses the Channel"))
    }

    async fn keep_alive(
        &self,
        _: Request<Streaming<v1::KeepAliveRequest>>,
    ) -> Result<Response<Self::KeepAliveStream>, Status> {
        Err(Status::unimplemented("the gateway uses the Channel"))
    }

    async fn close(&self, _: Request<v1::CloseRequest>) -> Result<Response<v1::CloseResponse>, Status> {
        Err(Status::unimplemented("the gateway uses the Channel"))
    }

    async fn channel(
        &self,
        request: Request<Streaming<v1::ChannelRequest>>,
    ) -> Result<Response<Self::ChannelStream>, Status> {
        let fake = self.clone();
        let replies = request.into_inner().map(move |request| {
            let items = request?.operations.into_iter().filter_map(|operation| {
                let id = operation.id;
                let result = Some(fake.reply_to(operation.operation?));
                let reply = v1::ChannelReply { id, zxid: ZXID, result };
                Some(v1::ChannelItem { item: Some(v1::channel_item::Item::Reply(reply)) })
            });
            Ok(v1::ChannelResponse { header: header(), items: items.collect() })
        });
        Ok(Response::new(Box::pin(replies)))
    }
}

#[tonic::async_trait]
impl WatchService for FakeServer {
    type WatchStream = ResponseStream<v1::WatchResponse>;
    type SubscribeStream = ResponseStream<v1::SubscribeResponse>;

    async fn watch(
        &self,
        request: Request<Streaming<v1::WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let script = self.0.clone();
        let (sender, responses) = mpsc::channel(64);
        let mut requests = request.into_inner();
        script.open_watch_streams.fetch_add(1, Ordering::Relaxed);
        tokio::spawn(async move {
            while let Some(Ok(request)) = requests.next().await {
                let Some(v1::watch_request::Action::Create(create)) = request.action else { continue };
                let items = (script.watch_items)(&create).into_iter();
                let items =
                    items.map(|item| v1::WatchItem { watch_ids: vec![create.watch_id], item: Some(item) }).collect();
                script.watches.lock().unwrap().push(create);
                if sender.send(Ok(v1::WatchResponse { header: header(), items })).await.is_err() {
                    break;
                }
            }
            script.open_watch_streams.fetch_sub(1, Ordering::Relaxed);
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(responses))))
    }

    async fn subscribe(&self, _: Request<v1::SubscribeRequest>) -> Result<Response<Self::SubscribeStream>, Status> {
        Err(Status::unimplemented("the gateway uses Watch"))
    }
}

#[tonic::async_trait]
impl ClusterService for FakeServer {
    async fn report_backup(
        &self,
        _: Request<v1::ReportBackupRequest>,
    ) -> Result<Response<v1::ReportBackupResponse>, Status> {
        with_real_servers()
    }

    async fn list_providers(
        &self,
        _: Request<v1::ListProvidersRequest>,
    ) -> Result<Response<v1::ListProvidersResponse>, Status> {
        with_real_servers()
    }

    async fn status(&self, request: Request<v1::StatusRequest>) -> Result<Response<v1::StatusResponse>, Status> {
        self.require_operator(&request)?;
        Ok(Response::new(v1::StatusResponse {
            header: header(),
            version: "0.1.0".to_owned(),
            serving: self.0.serving,
            leader_id: u32::from(self.0.serving),
            uptime_ms: 1_500,
            state: Some(v1::StateSummary { znodes: 7, digest: vec![0xab; 16].into(), ..Default::default() }),
            storage: Some(v1::StorageSummary { logged_zxid: NEWEST_ZXID, ..Default::default() }),
            members: members(),
            enforces_quotas: self.0.serving.then_some(true),
            cut_links: vec![v1::CutLink { from_id: 1, to_id: 3 }],
            ..Default::default()
        }))
    }

    async fn members(&self, _: Request<v1::MembersRequest>) -> Result<Response<v1::MembersResponse>, Status> {
        Ok(Response::new(v1::MembersResponse {
            header: header(),
            told_by_id: 1,
            leader_id: u32::from(self.0.serving),
            version: CONFIG_VERSION,
            pending_version: None,
            quorum: 2,
            members: members(),
        }))
    }

    /// Fails without a quorum, and if the expected version is not [`CONFIG_VERSION`]. All other requests get the same
    /// result.
    async fn reconfigure(
        &self,
        request: Request<v1::ReconfigureRequest>,
    ) -> Result<Response<v1::ReconfigureResponse>, Status> {
        let request = request.into_inner();
        let serving = self.0.serving;
        let version = request.version;
        self.0.reconfigurations.lock().unwrap().push(request);
        match version {
            _ if !serving => Err(error_status(tonic::Code::Unavailable, "UNAVAILABLE")),
            Some(version) if version != CONFIG_VERSION => Err(error_status(tonic::Code::Aborted, "BAD_VERSION")),
            _ => {
                let participant = v1::Membership::Participant.into();
                let observer = v1::Membership::Observer.into();
                let spec = v1::MemberSpec { server_id: 4, membership: observer, address: Some(address()) };
                let members = vec![v1::MemberSpec { server_id: 1, membership: participant, address: None }, spec];
                Ok(Response::new(v1::ReconfigureResponse { header: header(), version: CONFIG_VERSION + 5, members }))
            }
        }
    }

    async fn transfer_leadership(
        &self,
        request: Request<v1::TransferLeadershipRequest>,
    ) -> Result<Response<v1::TransferLeadershipResponse>, Status> {
        match request.into_inner().server_id {
            Some(9) => Err(error_status(tonic::Code::NotFound, "NO_SERVER")),
            target => {
                let leader_id = target.unwrap_or(2);
                Ok(Response::new(v1::TransferLeadershipResponse { header: header(), leader_id }))
            }
        }
    }

    type SnapshotStream = ResponseStream<v1::SnapshotResponse>;

    /// Streams a file of nine bytes. A request with a session gets a truncated file.
    async fn snapshot(&self, request: Request<v1::SnapshotRequest>) -> Result<Response<Self::SnapshotStream>, Status> {
        use v1::snapshot_response::Part;
        if !self.0.serving {
            return Err(error_status(tonic::Code::ResourceExhausted, "DISK_FULL"));
        }
        let is_truncated = request.into_inner().options.is_some_and(|options| options.session.is_some());
        let head = v1::SnapshotHead { header: header(), zxid: 0x2a, bytes: 9, znodes: 7, ..Default::default() };
        let pieces = [Part::Piece(b"snap"[..].into()), Part::Piece(b"shots"[..].into())];
        let end = (!is_truncated).then_some(Part::End(v1::SnapshotEnd { bytes: 9 }));
        let sent = if is_truncated { &pieces[..1] } else { &pieces[..] };
        let parts: Vec<_> = [Part::Head(head)].into_iter().chain(sent.iter().cloned()).chain(end).collect();
        let parts = parts.into_iter().map(|part| Ok(v1::SnapshotResponse { part: Some(part) }));
        Ok(Response::new(Box::pin(tokio_stream::iter(parts))))
    }

    /// Accepts files of nine bytes. A file that begins with `x` belongs to another ensemble. The restore of a file that
    /// begins with `l` times out.
    async fn restore(
        &self,
        request: Request<Streaming<v1::RestoreRequest>>,
    ) -> Result<Response<v1::RestoreResponse>, Status> {
        use v1::restore_request::Part;
        let mut requests = request.into_inner();
        let mut file = Vec::new();
        let mut force_cluster = false;
        while let Some(request) = requests.message().await? {
            match request.part {
                Some(Part::Head(head)) => {
                    force_cluster = head.force_cluster;
                    self.0.restores.lock().unwrap().push(head);
                }
                Some(Part::Piece(piece)) if piece.starts_with(b"l") => {
                    return Err(error_status(tonic::Code::DeadlineExceeded, "DEADLINE_EXCEEDED"));
                }
                Some(Part::Piece(piece)) => file.extend_from_slice(&piece),
                None => panic!("an empty message"),
            }
        }
        if file.len() != 9 || (file.starts_with(b"x") && !force_cluster) {
            return Err(error_status(tonic::Code::InvalidArgument, "BAD_ARGUMENTS"));
        }
        Ok(Response::new(v1::RestoreResponse { header: header(), zxid: ZXID, backup_zxid: 7, warnings: Vec::new() }))
    }

    async fn who_am_i(&self, request: Request<v1::WhoAmIRequest>) -> Result<Response<v1::WhoAmIResponse>, Status> {
        let requires_tokens = self.0.requires_tokens;
        let (scheme, id) = if requires_tokens { ("jwt", "corp/alice") } else { ("x509", "CN=gateway") };
        Ok(Response::new(v1::WhoAmIResponse {
            issuers: None,
            header: header(),
            identities: vec![v1::Identity { scheme: scheme.to_owned(), id: id.to_owned() }],
            tenant: request.metadata().get("quorate-tenant").map_or("", |name| name.to_str().unwrap()).to_owned(),
            scopes: vec!["znode:read".to_owned()],
            token_expires_ms: requires_tokens.then_some(1_795_255_715_000),
        }))
    }

    async fn digest(&self, _: Request<v1::DigestRequest>) -> Result<Response<v1::DigestResponse>, Status> {
        Err(Status::unimplemented("the gateway uses Status"))
    }
}
