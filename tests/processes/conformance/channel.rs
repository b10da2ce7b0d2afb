//! `ChannelApi`: the `Channel` call, with all operations on one bidirectional stream.

use std::collections::HashMap;
use std::time::Duration;

use crate::harness::{Server, wait};
use quorate_proto::v1;
use quorate_proto::v1::channel_item::Item;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Reply;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use serde_json::Value;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::api::Failure;
use super::messages::{self, SessionHandle};
use super::unary::{self, MESSAGE_BYTES_MAX};
use super::watches::UnreadEvents;

pub(super) struct ChannelApi {
    cluster_id: u64,
    requests: mpsc::Sender<v1::ChannelRequest>,
    responses: Streaming<v1::ChannelResponse>,
    next_id: u64,
    /// Received replies that `call` has not returned yet, by the id of their operation.
    replies: HashMap<u64, v1::ChannelReply>,
    events: UnreadEvents,
}

impl ChannelApi {
    pub(super) async fn open(server: &Server) -> ChannelApi {
        let connection = server.grpc().await;
        let cluster_id = unary::cluster_id(&connection).await;
        let (requests, receiver) = mpsc::channel(16);
        let mut sessions = SessionServiceClient::new(connection).max_decoding_message_size(MESSAGE_BYTES_MAX);
        let stream = sessions.channel(ReceiverStream::new(receiver)).await.expect("the Channel opens");
        let responses = stream.into_inner();
        let replies = HashMap::new();
        let events = UnreadEvents::default();
        ChannelApi { cluster_id, requests, responses, next_id: 1, replies, events }
    }

    pub(super) fn cluster_id(&self) -> u64 {
        self.cluster_id
    }

    pub(super) async fn perform(&mut self, operation: Operation, timeout: Option<Duration>) -> Result<Value, Failure> {
        let (zxid, reply) = self.call(operation, timeout).await;
        let mut value = messages::result(reply).map_err(Failure::of)?;
        value["zxid"] = zxid.into();
        Ok(value)
    }

    pub(super) async fn open_session(&mut self, timeout_ms: u32) -> Result<(SessionHandle, Value), Failure> {
        match self.call(Operation::Open(v1::OpenRequest { timeout_ms }), None).await {
            (_, Reply::Open(reply)) => {
                let handle = SessionHandle { id: reply.session_id, secret: reply.secret.clone() };
                Ok((handle, messages::result(Reply::Open(reply)).expect("the reply is not an error")))
            }
            (_, Reply::Error(error)) => Err(Failure::of(error)),
            (_, other) => panic!("unexpected reply to an open: {other:?}"),
        }
    }

    pub(super) async fn watch(&mut self, create: v1::WatchCreate) {
        self.send(Operation::Watch(create), None).await;
    }

    pub(super) async fn cancel(&mut self, watch_id: u64) {
        self.send(Operation::CancelWatch(v1::WatchCancel { watch_id }), None).await;
    }

    pub(super) async fn next_event(&mut self, id: u64) -> Value {
        loop {
            match self.events.pop(id) {
                Some(event) => return event,
                None => self.receive().await,
            }
        }
    }

    /// Returns the zxid and the result of the reply.
    async fn call(&mut self, operation: Operation, timeout: Option<Duration>) -> (u64, Reply) {
        let id = self.send(operation, timeout).await;
        let reply = async {
            loop {
                match self.replies.remove(&id) {
                    Some(reply) => return (reply.zxid, reply.result.expect("a reply has a result")),
                    None => self.receive().await,
                }
            }
        };
        wait::on(&format!("the reply to operation {id}"), reply).await
    }

    /// Sends an operation, and returns its id.
    async fn send(&mut self, operation: Operation, timeout: Option<Duration>) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        let timeout_ms = timeout.map_or(0, |timeout| timeout.as_millis() as u32);
        let operation = v1::ChannelOperation { id, timeout_ms, operation: Some(operation) };
        let request = v1::ChannelRequest { attach: None, operations: vec![operation], token: None };
        self.requests.send(request).await.expect("the Channel accepts requests");
        id
    }

    /// Stores the replies and events of the next message.
    async fn receive(&mut self) {
        let response = self.responses.message().await.expect("the Channel is open").expect("the Channel is open");
        let cluster_id = response.header.as_ref().map(|header| header.cluster_id);
        assert_eq!(cluster_id, Some(self.cluster_id), "the cluster id has changed");
        for item in response.items {
            match item.item.expect("an item is not empty") {
                Item::Reply(reply) => {
                    let previous = self.replies.insert(reply.id, reply);
                    assert!(previous.is_none(), "two replies to one operation; the first is {previous:?}");
                }
                Item::Watch(item) => self.events.push(vec![item]),
                Item::Session(session) => panic!("unexpected message on a Channel without a session: {session:?}"),
            }
        }
    }
}
