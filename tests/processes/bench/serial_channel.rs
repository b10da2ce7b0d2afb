//! `SerialChannel`: a client that sends one operation at a time over `SessionService.Channel`.

use quorate_proto::v1;
use quorate_proto::v1::channel_item::Item;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Reply;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use tonic::transport;

pub(crate) struct SerialChannel {
    sender: mpsc::Sender<v1::ChannelRequest>,
    responses: Streaming<v1::ChannelResponse>,
}

impl SerialChannel {
    /// Opens a Channel whose first message is `first`.
    pub(crate) async fn open(
        client: &mut SessionServiceClient<transport::Channel>,
        first: v1::ChannelRequest,
    ) -> SerialChannel {
        let (sender, receiver) = mpsc::channel(4);
        sender.send(first).await.unwrap();
        let responses = client.channel(ReceiverStream::new(receiver)).await.unwrap().into_inner();
        SerialChannel { sender, responses }
    }

    /// Waits for the next reply.
    pub(crate) async fn next_reply(&mut self) -> Reply {
        loop {
            for item in self.responses.message().await.unwrap().unwrap().items {
                if let Some(Item::Reply(reply)) = item.item {
                    return reply.result.unwrap();
                }
            }
        }
    }

    /// Sends one operation and waits for its reply.
    pub(crate) async fn call(&mut self, operation: Operation) -> Reply {
        let operations = vec![v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(operation) }];
        self.sender.send(v1::ChannelRequest { attach: None, operations, token: None }).await.unwrap();
        self.next_reply().await
    }
}
