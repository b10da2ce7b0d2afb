//! The gRPC services of a fake server.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, future};
use quorate_proto::v1;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};
use v1::channel_item::Item;
use v1::channel_operation::Operation;
use v1::channel_reply::Result as Reply;
use v1::session_service_server::SessionService;
use v1::watch_item::Item as WatchContent;
use v1::watch_service_server::WatchService;
use v1::znode_service_server::ZnodeService;

use super::FakeServer;
use super::state::{Fault, WatchFault, bearer_token, error, matches_watch, refusal};

/// Delay of the operations for [`Fault::CutLate`].
const LATE_DELAY: Duration = Duration::from_secs(4);

pub(super) type ResponseStream<T> = BoxStream<'static, Result<T, Status>>;

impl FakeServer {
    /// Breaks the connection and never returns, so that the client gets no gRPC status.
    async fn cut(&self) -> ! {
        self.cut.notify_one();
        future::pending().await
    }

    /// Returns the server that gets a new stream. Never returns if a proxy passes the stream to a frozen server.
    async fn route(&self) -> FakeServer {
        let Some(server_id) = self.state.lock().routes.pop_front() else { return self.clone() };
        if self.state.lock().frozen.contains(&server_id) {
            return future::pending().await;
        }
        FakeServer { server_id, ..self.clone() }
    }

    /// Processes one message of a Channel. `session_id` is 0 for a Channel without a session. Returns `None` for
    /// [`Fault::Silence`].
    async fn process(&self, message: v1::ChannelRequest, session_id: u64) -> Option<v1::ChannelResponse> {
        let fault = {
            let mut state = self.state.lock();
            state.messages.push((self.server_id, message.clone()));
            if state.looking.contains(&self.server_id) {
                Fault::Refuse(v1::ErrorReason::Unavailable)
            } else if state.frozen.contains(&self.server_id) {
                Fault::Silence
            } else {
                state.next_fault()
            }
        };
        if fault == Fault::CutBefore {
            self.cut().await;
        }
        if fault == Fault::CutLate {
            let state = Arc::clone(&self.state);
            tokio::spawn(async move {
                tokio::time::sleep(LATE_DELAY).await;
                let operations = message.operations.into_iter().filter_map(|operation| operation.operation);
                for operation in operations {
                    drop(state.lock().execute(operation, session_id));
                }
            });
            self.cut().await;
        }
        if fault == Fault::Silence {
            return None;
        }
        let response = {
            let mut state = self.state.lock();
            let mut items = Vec::new();
            for operation in message.operations {
                let result = match (fault, operation.operation) {
                    (Fault::Refuse(reason), _) => Reply::Error(error(reason, "")),
                    (_, Some(operation)) => state.execute(operation, session_id),
                    (_, None) => Reply::Error(error(v1::ErrorReason::Unimplemented, "")),
                };
                let reply = v1::ChannelReply { id: operation.id, zxid: state.zxid, result: Some(result) };
                items.push(v1::ChannelItem { item: Some(Item::Reply(reply)) });
            }
            v1::ChannelResponse { header: Some(state.header(self.server_id)), items }
        };
        if let Fault::Slow(delay) = fault {
            tokio::time::sleep(delay).await;
        }
        if fault == Fault::CutAfter {
            self.cut().await;
        }
        Some(response)
    }

    /// Processes a unary call.
    async fn unary(&self, operation: Operation) -> Result<(v1::ReplyHeader, Reply), Status> {
        let operations = vec![v1::ChannelOperation { id: 0, timeout_ms: 0, operation: Some(operation) }];
        let response = self.process(v1::ChannelRequest { operations, ..Default::default() }, 0).await;
        let Some(response) = response else { return future::pending().await };
        let Some(v1::ChannelItem { item: Some(Item::Reply(reply)) }) = response.items.into_iter().next() else {
            return Err(Status::internal("no reply"));
        };
        match reply.result {
            Some(Reply::Error(error)) => Err(refusal(error.reason(), &error.message, response.header)),
            Some(result) => Ok((response.header.unwrap_or_default(), result)),
            None => Err(Status::internal("no reply")),
        }
    }
}

pub(super) fn unimplemented<T>() -> Result<Response<T>, Status> {
    Err(Status::unimplemented("not in this fake"))
}

#[tonic::async_trait]
impl SessionService for FakeServer {
    type ChannelStream = ResponseStream<v1::ChannelResponse>;
    type KeepAliveStream = ResponseStream<v1::KeepAliveResponse>;

    async fn touch(&self, request: Request<v1::TouchRequest>) -> Result<Response<v1::TouchResponse>, Status> {
        self.state.lock().touches.push(self.server_id);
        let keep_alive = v1::KeepAliveRequest { session: request.into_inner().session, token: None };
        match self.unary(Operation::KeepAlive(keep_alive)).await? {
            (header, Reply::KeepAlive(kept)) if kept.state() == v1::SessionState::Alive => {
                Ok(Response::new(v1::TouchResponse { header: Some(header), timeout_ms: kept.timeout_ms }))
            }
            _ => Err(refusal(v1::ErrorReason::SessionExpired, "the session has ended", None)),
        }
    }

    async fn list_sessions(
        &self,
        _: Request<v1::ListSessionsRequest>,
    ) -> Result<Response<v1::ListSessionsResponse>, Status> {
        unimplemented()
    }

    async fn end_session(&self, _: Request<v1::EndSessionRequest>) -> Result<Response<v1::EndSessionResponse>, Status> {
        unimplemented()
    }

    async fn channel(
        &self,
        request: Request<Streaming<v1::ChannelRequest>>,
    ) -> Result<Response<Self::ChannelStream>, Status> {
        let server = self.route().await;
        let token = bearer_token(request.metadata());
        let initial_state = (request.into_inner(), None, token);
        let responses = stream::unfold(initial_state, move |(mut incoming, mut session_id, mut token)| {
            let server = server.clone();
            async move {
                loop {
                    let mut message = incoming.message().await.ok()??;
                    if let Some(newer) = message.token.take() {
                        server.state.lock().newer_tokens.push(newer.clone());
                        token = newer;
                        if message.attach.is_none() && message.operations.is_empty() {
                            continue;
                        }
                    }
                    let checked = server.state.lock().check_token(&token);
                    if let Err(expired) = checked {
                        return Some((Err(expired), (incoming, session_id, token)));
                    }
                    if let Some(attach) = &message.attach {
                        session_id = Some(attach.session_id);
                    }
                    if session_id.is_some_and(|id| !server.state.lock().sessions.contains(&id)) {
                        let state = v1::SessionState::Expired as i32;
                        let change = v1::KeepAliveResponse { header: None, state, timeout_ms: 0 };
                        let items = vec![v1::ChannelItem { item: Some(Item::Session(change)) }];
                        let response = v1::ChannelResponse { header: None, items };
                        return Some((Ok(response), (incoming, session_id, token)));
                    }
                    if let Some(response) = server.process(message, session_id.unwrap_or(0)).await {
                        return Some((Ok(response), (incoming, session_id, token)));
                    }
                }
            }
        });
        Ok(Response::new(responses.boxed()))
    }

    async fn open(&self, request: Request<v1::OpenRequest>) -> Result<Response<v1::OpenResponse>, Status> {
        match self.unary(Operation::Open(request.into_inner())).await? {
            (header, Reply::Open(reply)) => Ok(Response::new(v1::OpenResponse { header: Some(header), ..reply })),
            _ => unimplemented(),
        }
    }

    async fn keep_alive(
        &self,
        request: Request<Streaming<v1::KeepAliveRequest>>,
    ) -> Result<Response<Self::KeepAliveStream>, Status> {
        let server = self.clone();
        let responses = request.into_inner().then(move |message| {
            let server = server.clone();
            async move {
                match server.unary(Operation::KeepAlive(message?)).await? {
                    (header, Reply::KeepAlive(reply)) => Ok(v1::KeepAliveResponse { header: Some(header), ..reply }),
                    _ => Err(Status::internal("no reply")),
                }
            }
        });
        Ok(Response::new(responses.boxed()))
    }

    async fn close(&self, request: Request<v1::CloseRequest>) -> Result<Response<v1::CloseResponse>, Status> {
        let (header, _) = self.unary(Operation::Close(request.into_inner())).await?;
        Ok(Response::new(v1::CloseResponse { header: Some(header) }))
    }
}

/// A watch, and its position in the history.
#[derive(Clone)]
struct Watch {
    id: u64,
    path: String,
    kind: v1::WatchKind,
    /// Number of events in the history that were sent, or are not for this watch.
    passed: usize,
}

/// The task of one stream of watches.
struct WatchTask {
    server: FakeServer,
    incoming: Streaming<v1::WatchRequest>,
    watches: Vec<Watch>,
    out: mpsc::Sender<Result<v1::WatchResponse, Status>>,
    /// Newest token of the client.
    token: String,
    /// A fault, and the number of messages before it.
    fault: Option<(usize, WatchFault)>,
}

impl WatchTask {
    /// Sends an item, unless the fault is due: then the fault happens instead.
    async fn send_or_fail(&mut self, watch_id: u64, item: WatchContent) -> Option<()> {
        match &mut self.fault {
            Some((0, WatchFault::Cut)) => self.server.cut().await,
            Some((0, fault)) => {
                let reason =
                    if *fault == WatchFault::Lag { v1::ErrorReason::Lagged } else { v1::ErrorReason::Unavailable };
                self.fault = None;
                self.watches.retain(|watch| watch.id != watch_id);
                // `resume_zxid` is 0, so the client resumes after the last event that it received.
                let canceled = v1::WatchCanceled { error: Some(error(reason, "")), ..Default::default() };
                return self.send(watch_id, WatchContent::Canceled(canceled)).await;
            }
            Some((left, _)) => *left -= 1,
            None => {}
        }
        self.send(watch_id, item).await
    }

    async fn send(&mut self, watch_id: u64, item: WatchContent) -> Option<()> {
        let header = Some(self.server.state.lock().header(self.server.server_id));
        let items = vec![v1::WatchItem { watch_ids: vec![watch_id], item: Some(item) }];
        self.out.send(Ok(v1::WatchResponse { header, items })).await.ok()
    }

    async fn start_watch(&mut self, create: v1::WatchCreate) -> Option<()> {
        let (initial, passed, zxid, compacted) = {
            let mut state = self.server.state.lock();
            state.watches.push((self.server.server_id, create.clone()));
            let kind = create.kind();
            let path = create.path.as_str();
            let mut initial: Vec<_> =
                state.znodes.iter().map(|(path, (data, stat))| (path.clone(), data.clone(), *stat)).collect();
            initial.retain(|(changed, _, _)| matches_watch(kind, path, changed));
            let position = |event: &v1::Event| (event.zxid, event.index);
            let passed = match create.start_zxid {
                Some(start) => {
                    let start = (start, create.start_index.unwrap_or(u32::MAX));
                    state.history.partition_point(|event| position(event) <= start)
                }
                None => state.history.len(),
            };
            let compacted = create.start_zxid.filter(|start| *start < state.compacted_zxid);
            (initial, passed, state.zxid, compacted.map(|_| state.compacted_zxid))
        };
        let id = create.watch_id;
        if let Some(compacted) = compacted {
            let error = Some(error(v1::ErrorReason::Compacted, ""));
            let canceled = v1::WatchCanceled { error, resume_zxid: 0, compacted_zxid: Some(compacted) };
            return self.send(id, WatchContent::Canceled(canceled)).await;
        }
        self.watches.push(Watch { id, path: create.path.clone(), kind: create.kind(), passed });
        self.send_or_fail(id, WatchContent::Created(v1::WatchCreated { zxid, ..Default::default() })).await?;
        if create.send_initial {
            for (path, data, stat) in initial {
                let r#type = v1::EventType::Created as i32;
                let event = v1::Event { zxid, index: 0, r#type, path, stat: Some(stat), data, previous_data: None };
                self.send_or_fail(id, WatchContent::Events(v1::WatchEvents { events: vec![event] })).await?;
                if !self.watches.iter().any(|watch| watch.id == id) {
                    return Some(());
                }
            }
            self.send_or_fail(id, WatchContent::Synced(v1::WatchSynced { zxid })).await?;
        }
        Some(())
    }

    /// Sends the events of the next txn to each watch. Returns false if no watch has a next txn.
    async fn send_next_txn(&mut self) -> Option<bool> {
        let mut has_txn = false;
        for index in (0..self.watches.len()).rev() {
            let Watch { id, path, kind, passed } = self.watches[index].clone();
            let mut events: Vec<v1::Event> = {
                let state = self.server.state.lock();
                let rest = &state.history[passed..];
                rest.iter().take_while(|event| event.zxid == rest[0].zxid).cloned().collect()
            };
            if events.is_empty() {
                continue;
            }
            has_txn = true;
            self.watches[index].passed += events.len();
            events.retain(|event| matches_watch(kind, &path, &event.path));
            if events.is_empty() {
                continue;
            }
            self.send_or_fail(id, WatchContent::Events(v1::WatchEvents { events })).await?;
        }
        Some(has_txn)
    }

    async fn run(mut self) -> Option<()> {
        let mut changes = self.server.state.lock().changed.subscribe();
        loop {
            changes.borrow_and_update();
            let checked = self.server.state.lock().check_token(&self.token);
            if let Err(expired) = checked {
                self.out.send(Err(expired)).await.ok()?;
                return None;
            }
            while self.send_next_txn().await? {}
            tokio::select! {
                request = self.incoming.message() => match request.ok()??.action? {
                    v1::watch_request::Action::Create(create) => self.start_watch(create).await?,
                    v1::watch_request::Action::Cancel(_) => {}
                    v1::watch_request::Action::Token(newer) => {
                        self.server.state.lock().newer_tokens.push(newer.clone());
                        self.token = newer;
                    }
                },
                changed = changes.changed() => changed.ok()?,
                // As real servers do: progress shows the client that the stream still works.
                () = tokio::time::sleep(Duration::from_secs(5)) => {
                    let zxid = self.server.state.lock().zxid;
                    for id in self.watches.iter().map(|watch| watch.id).collect::<Vec<_>>() {
                        self.send_or_fail(id, WatchContent::Progress(v1::WatchProgress { zxid })).await?;
                    }
                }
            }
        }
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
        let server = self.route().await;
        let (out, responses) = mpsc::channel(4);
        let fault = self.state.lock().watch_faults.pop_front();
        let token = bearer_token(request.metadata());
        let incoming = request.into_inner();
        tokio::spawn(WatchTask { server, incoming, watches: Vec::new(), out, token, fault }.run());
        Ok(Response::new(ReceiverStream::new(responses).boxed()))
    }

    async fn subscribe(&self, _: Request<v1::SubscribeRequest>) -> Result<Response<Self::SubscribeStream>, Status> {
        unimplemented()
    }
}

#[tonic::async_trait]
impl ZnodeService for FakeServer {
    type StreamTreeStream = ResponseStream<v1::StreamTreeResponse>;
    type SearchStream = ResponseStream<v1::SearchResponse>;
    type StreamChangesStream = ResponseStream<v1::StreamChangesResponse>;

    async fn stream_changes(
        &self,
        _: Request<v1::StreamChangesRequest>,
    ) -> Result<Response<Self::StreamChangesStream>, Status> {
        unimplemented()
    }

    async fn search(&self, _: Request<v1::SearchRequest>) -> Result<Response<Self::SearchStream>, Status> {
        unimplemented()
    }

    async fn get_size(&self, _: Request<v1::GetSizeRequest>) -> Result<Response<v1::GetSizeResponse>, Status> {
        unimplemented()
    }

    async fn explain_access(
        &self,
        _: Request<v1::ExplainAccessRequest>,
    ) -> Result<Response<v1::ExplainAccessResponse>, Status> {
        unimplemented()
    }

    async fn list_changes(
        &self,
        _: Request<v1::ListChangesRequest>,
    ) -> Result<Response<v1::ListChangesResponse>, Status> {
        unimplemented()
    }

    async fn get(&self, request: Request<v1::GetRequest>) -> Result<Response<v1::GetResponse>, Status> {
        match self.unary(Operation::Get(request.into_inner())).await? {
            (header, Reply::Get(reply)) => Ok(Response::new(v1::GetResponse { header: Some(header), ..reply })),
            _ => unimplemented(),
        }
    }

    async fn create(&self, request: Request<v1::CreateRequest>) -> Result<Response<v1::CreateResponse>, Status> {
        match self.unary(Operation::Create(request.into_inner())).await? {
            (header, Reply::Create(reply)) => Ok(Response::new(v1::CreateResponse { header: Some(header), ..reply })),
            _ => unimplemented(),
        }
    }

    async fn set_data(&self, request: Request<v1::SetDataRequest>) -> Result<Response<v1::SetDataResponse>, Status> {
        match self.unary(Operation::SetData(request.into_inner())).await? {
            (header, Reply::SetData(reply)) => Ok(Response::new(v1::SetDataResponse { header: Some(header), ..reply })),
            _ => unimplemented(),
        }
    }

    async fn stream_tree(&self, _: Request<v1::StreamTreeRequest>) -> Result<Response<Self::StreamTreeStream>, Status> {
        if let Fault::Refuse(reason) = self.state.lock().next_fault() {
            return Err(refusal(reason, "refused", None));
        }
        let (header, zxid, nodes) = {
            let state = self.state.lock();
            let node = |(path, (data, stat)): (&String, &(Option<bytes::Bytes>, v1::Stat))| v1::TreeNode {
                path: path.clone(),
                stat: Some(*stat),
                data: data.clone(),
                ..Default::default()
            };
            let nodes: Vec<_> = state.znodes.iter().map(node).collect();
            (state.header(self.server_id), state.zxid, nodes)
        };
        let message = move |node| {
            Ok(v1::StreamTreeResponse { header: Some(header), zxid, nodes: vec![node], ..Default::default() })
        };
        Ok(Response::new(stream::iter(nodes.into_iter().map(message)).boxed()))
    }

    async fn exists(&self, _: Request<v1::ExistsRequest>) -> Result<Response<v1::ExistsResponse>, Status> {
        unimplemented()
    }

    async fn delete(&self, _: Request<v1::DeleteRequest>) -> Result<Response<v1::DeleteResponse>, Status> {
        unimplemented()
    }

    async fn list_children(
        &self,
        _: Request<v1::ListChildrenRequest>,
    ) -> Result<Response<v1::ListChildrenResponse>, Status> {
        unimplemented()
    }

    async fn get_acl(&self, _: Request<v1::GetAclRequest>) -> Result<Response<v1::GetAclResponse>, Status> {
        unimplemented()
    }

    async fn set_acl(&self, _: Request<v1::SetAclRequest>) -> Result<Response<v1::SetAclResponse>, Status> {
        unimplemented()
    }

    async fn multi(&self, _: Request<v1::MultiRequest>) -> Result<Response<v1::MultiResponse>, Status> {
        unimplemented()
    }

    async fn multi_read(&self, _: Request<v1::MultiReadRequest>) -> Result<Response<v1::MultiReadResponse>, Status> {
        unimplemented()
    }

    async fn sync(&self, _: Request<v1::SyncRequest>) -> Result<Response<v1::SyncResponse>, Status> {
        unimplemented()
    }

    async fn get_ephemerals(
        &self,
        _: Request<v1::GetEphemeralsRequest>,
    ) -> Result<Response<v1::GetEphemeralsResponse>, Status> {
        unimplemented()
    }

    async fn check_access(
        &self,
        _: Request<v1::CheckAccessRequest>,
    ) -> Result<Response<v1::CheckAccessResponse>, Status> {
        unimplemented()
    }

    async fn count_descendants(
        &self,
        _: Request<v1::CountDescendantsRequest>,
    ) -> Result<Response<v1::CountDescendantsResponse>, Status> {
        unimplemented()
    }
}
