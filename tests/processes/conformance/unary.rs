//! `UnaryApi`: one unary call for each operation, and one stream for all watches.

use std::time::Duration;

use crate::harness::Server;
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Reply;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_types::Code;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status, Streaming, transport};
use tonic_types::StatusExt;

use super::api::{Failure, StepRequest};
use super::messages::{self, SessionHandle};
use super::watches::UnreadEvents;

/// Larger than any reply in the vectors.
pub(super) const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;

pub(super) struct UnaryApi {
    connection: transport::Channel,
    cluster_id: u64,
    watches: Option<WatchStream>,
}

struct WatchStream {
    requests: mpsc::Sender<v1::WatchRequest>,
    responses: Streaming<v1::WatchResponse>,
    events: UnreadEvents,
}

impl UnaryApi {
    pub(super) async fn open(server: &Server) -> UnaryApi {
        let connection = server.grpc().await;
        let cluster_id = cluster_id(&connection).await;
        UnaryApi { connection, cluster_id, watches: None }
    }

    pub(super) fn cluster_id(&self) -> u64 {
        self.cluster_id
    }

    pub(super) async fn perform(&self, operation: Operation, timeout: Option<Duration>) -> Result<Value, Failure> {
        let (header, reply) = self.call(operation, timeout).await.map_err(failure)?;
        let header = header.expect("every response has a header");
        assert_eq!(header.cluster_id, self.cluster_id, "the cluster id has changed");
        assert!(header.server_id > 0 && header.epoch > 0, "{header:?}");
        let mut value = messages::result(reply).expect("a failed unary call has a status instead of a reply");
        value["zxid"] = header.zxid.into();
        Ok(value)
    }

    async fn call(
        &self,
        operation: Operation,
        timeout: Option<Duration>,
    ) -> Result<(Option<v1::ReplyHeader>, Reply), Status> {
        let mut znodes = ZnodeServiceClient::new(self.connection.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
        macro_rules! call {
            ($method:ident, $request:expr, $reply:ident) => {{
                let mut request = Request::new($request);
                if let Some(timeout) = timeout {
                    request.set_timeout(timeout);
                }
                let response = znodes.$method(request).await?.into_inner();
                Ok((response.header.clone(), Reply::$reply(response)))
            }};
        }
        match operation {
            Operation::Get(request) => call!(get, request, Get),
            Operation::SetData(request) => call!(set_data, request, SetData),
            Operation::Create(request) => call!(create, request, Create),
            Operation::Delete(request) => call!(delete, request, Delete),
            Operation::Exists(request) => call!(exists, request, Exists),
            Operation::ListChildren(request) => call!(list_children, request, ListChildren),
            Operation::GetAcl(request) => call!(get_acl, request, GetAcl),
            Operation::SetAcl(request) => call!(set_acl, request, SetAcl),
            Operation::Multi(request) => call!(multi, request, Multi),
            Operation::MultiRead(request) => call!(multi_read, request, MultiRead),
            Operation::Sync(request) => call!(sync, request, Sync),
            Operation::GetEphemerals(request) => call!(get_ephemerals, request, GetEphemerals),
            Operation::CheckAccess(request) => call!(check_access, request, CheckAccess),
            Operation::CountDescendants(request) => call!(count_descendants, request, CountDescendants),
            other => panic!("{other:?} is not a call of ZnodeService"),
        }
    }

    pub(super) async fn read_tree(&self, step: &StepRequest<'_>) -> Result<Value, Failure> {
        let request = v1::StreamTreeRequest {
            at: None,
            from_disk: false,
            path: messages::path(step.arguments),
            with_data: messages::flag(step.arguments, "with_data"),
            with_acl: messages::flag(step.arguments, "with_acl"),
            for_copy: false,
            depth_max: messages::number(step.arguments, "depth").map(|depth| depth as u32),
            options: step.options(self.cluster_id),
        };
        let mut znodes = ZnodeServiceClient::new(self.connection.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
        let mut stream = znodes.stream_tree(request).await.map_err(failure)?.into_inner();
        let mut nodes = Vec::new();
        let mut zxid = None;
        while let Some(part) = stream.message().await.map_err(failure)? {
            assert_eq!(*zxid.get_or_insert(part.zxid), part.zxid, "the parts of a tree have different zxids");
            nodes.extend(part.nodes.iter().map(messages::tree_node));
        }
        Ok(json!({"nodes": nodes}))
    }

    pub(super) async fn open_session(&self, timeout_ms: u32) -> Result<(SessionHandle, Value), Failure> {
        let mut sessions = SessionServiceClient::new(self.connection.clone());
        let reply = sessions.open(v1::OpenRequest { timeout_ms }).await.map_err(failure)?.into_inner();
        let handle = SessionHandle { id: reply.session_id, secret: reply.secret.clone() };
        assert_eq!(handle.secret.len(), 16, "the length of a session secret");
        Ok((handle, messages::result(Reply::Open(reply)).expect("the reply is not an error")))
    }

    pub(super) async fn keep_alive(&self, session: &SessionHandle) -> Result<Value, Failure> {
        let mut sessions = SessionServiceClient::new(self.connection.clone());
        let requests = tokio_stream::iter([v1::KeepAliveRequest { session: Some(session.credential()), token: None }]);
        let mut stream = sessions.keep_alive(requests).await.map_err(failure)?.into_inner();
        let reply = stream.message().await.map_err(failure)?.expect("a keep-alive has a response");
        Ok(messages::keep_alive_result(&reply))
    }

    pub(super) async fn close_session(&self, session: &SessionHandle) -> Result<Value, Failure> {
        let mut sessions = SessionServiceClient::new(self.connection.clone());
        sessions.close(v1::CloseRequest { session: Some(session.credential()) }).await.map_err(failure)?;
        Ok(json!({}))
    }

    pub(super) async fn watch(&mut self, create: v1::WatchCreate) {
        self.watch_action(v1::watch_request::Action::Create(create)).await;
    }

    pub(super) async fn cancel(&mut self, watch_id: u64) {
        self.watch_action(v1::watch_request::Action::Cancel(v1::WatchCancel { watch_id })).await;
    }

    pub(super) async fn next_event(&mut self, id: u64) -> Value {
        let stream = self.watches.as_mut().expect("a watch was started");
        loop {
            if let Some(event) = stream.events.pop(id) {
                return event;
            }
            let response = stream.responses.message().await.expect("the watch stream is open");
            stream.events.push(response.expect("the watch stream is open").items);
        }
    }

    /// Sends a request on the stream of all watches, which the first request opens.
    async fn watch_action(&mut self, action: v1::watch_request::Action) {
        let request = v1::WatchRequest { action: Some(action) };
        if let Some(stream) = &self.watches {
            stream.requests.send(request).await.expect("the watch stream accepts requests");
            return;
        }
        let (requests, receiver) = mpsc::channel(16);
        requests.send(request).await.expect("the receiver exists");
        let mut watches = WatchServiceClient::new(self.connection.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
        let responses =
            watches.watch(ReceiverStream::new(receiver)).await.expect("the watch stream opens").into_inner();
        self.watches = Some(WatchStream { requests, responses, events: UnreadEvents::default() });
    }
}

/// Returns the id of the ensemble.
pub(super) async fn cluster_id(connection: &transport::Channel) -> u64 {
    let status = ClusterServiceClient::new(connection.clone()).status(v1::StatusRequest {}).await;
    status.expect("the server returns its status").into_inner().header.expect("a status has a header").cluster_id
}

/// Returns the reason of a status, and checks that its gRPC status code is that of the [`Code`].
pub(super) fn failure(status: Status) -> Failure {
    let Some(info) = status.get_details_error_info() else {
        panic!("an error without `ErrorInfo`: {status:?}");
    };
    assert_eq!(info.domain, "quorate", "{status:?}");
    let code = Code::ALL.iter().find(|code| code.reason() == info.reason);
    let code = code.unwrap_or_else(|| panic!("unknown reason {}", info.reason));
    assert_eq!(status.code() as i32, i32::from(code.grpc()), "wrong status code for {}: {status:?}", info.reason);
    assert!(!status.message().is_empty(), "the status for {} has no message", info.reason);
    Failure { reason: info.reason, path: info.metadata.get("path").cloned() }
}
