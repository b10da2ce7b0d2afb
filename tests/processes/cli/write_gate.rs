//! `WriteGate`: a proxy that lets a number of a command's writes through, and holds back the next.
//!
//! It also makes the server refuse txns with more than a few changes, so that a small example needs several steps.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::{Buf as _, Bytes, BytesMut};
use prost::Message;
use quorate_jute::OpCode;
use quorate_proto::v1::channel_item::Item;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::{ChannelRequest, ChannelResponse, MultiOperation, multi_operation};
use quorate_tests::harness::Server;
use quorate_types::limits::{ACL_ENTRIES_MAX, MULTI_OPS_MAX};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, Semaphore};

const TXN_CHANGES_MAX: usize = 3;

/// An error means that the command has gone.
type Relayed = Result<(), Box<dyn Error + Send + Sync>>;

pub(super) struct WriteGate {
    pub(super) address: String,
    /// Notified when a write is held back. The server has answered all requests before it.
    pub(super) closed: Notify,
    writes_left: AtomicUsize,
}

impl WriteGate {
    pub(super) async fn start(server: &Server, api: &'static str, writes: usize) -> Arc<WriteGate> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let target = server.address(api).to_owned();
        let address = listener.local_addr().unwrap().to_string();
        let gate = Arc::new(WriteGate { address, closed: Notify::new(), writes_left: writes.into() });
        let own = gate.clone();
        tokio::spawn(async move {
            while let Ok((command, _)) = listener.accept().await {
                let server = TcpStream::connect(&target).await.unwrap();
                command.set_nodelay(true).and(server.set_nodelay(true)).unwrap();
                match api {
                    "grpc" => tokio::spawn(own.clone().relay_grpc(command, server)),
                    _ => tokio::spawn(own.clone().relay_zookeeper(command, server)),
                };
            }
        });
        gate
    }

    async fn admit_write(&self) {
        if self.writes_left.fetch_sub(1, Ordering::SeqCst) == 0 {
            self.closed.notify_one();
            std::future::pending::<()>().await;
        }
    }

    /// The shell waits for each reply by itself.
    async fn relay_zookeeper(self: Arc<Self>, command: TcpStream, server: TcpStream) -> Relayed {
        let (mut requests, mut command) = command.into_split();
        let (mut replies, mut server) = server.into_split();
        tokio::spawn(async move { tokio::io::copy(&mut replies, &mut command).await });
        loop {
            let mut frame = vec![0; requests.read_u32().await? as usize];
            requests.read_exact(&mut frame).await?;
            if frame[4..8] == (OpCode::SetAcl as i32).to_be_bytes() {
                self.admit_write().await;
            }
            server.write_all(&with_length(&frame)).await?;
        }
    }

    async fn relay_grpc(self: Arc<Self>, command: TcpStream, server: TcpStream) -> Relayed {
        let (server, connection) = h2::client::handshake(server).await?;
        tokio::spawn(connection);
        let mut calls = h2::server::handshake(command).await?;
        while let Some((request, mut responder)) = calls.accept().await.transpose()? {
            let (head, mut requests) = request.into_parts();
            let gate = self.clone();
            let is_channel = head.uri.path().ends_with("/Channel");
            let (response, mut upstream) =
                server.clone().ready().await?.send_request(http::Request::from_parts(head, ()), false)?;
            let answers = Arc::new(Semaphore::new(0));
            let answered = answers.clone();
            tokio::spawn(async move {
                let mut buffer = BytesMut::new();
                while let Some(message) = next_message(&mut requests, &mut buffer).await {
                    if !is_channel {
                        upstream.send_data(framed(&message), false)?;
                        continue;
                    }
                    for mut operation in ChannelRequest::decode(message)?.operations {
                        if operation.operation.as_mut().is_some_and(limit_write) {
                            gate.admit_write().await;
                        }
                        let single = ChannelRequest { operations: vec![operation], ..Default::default() };
                        upstream.send_data(framed(&single.encode_to_vec()), false)?;
                        answered.acquire().await?.forget();
                    }
                }
                Relayed::Ok(upstream.send_data(Bytes::new(), true)?)
            });
            tokio::spawn(async move {
                let (head, mut replies) = response.await?.into_parts();
                let mut buffer = BytesMut::new();
                let is_end = head.headers.contains_key("grpc-status");
                let mut downstream = responder.send_response(http::Response::from_parts(head, ()), is_end)?;
                while let Some(message) = next_message(&mut replies, &mut buffer).await {
                    downstream.send_data(framed(&message), false)?;
                    let items = if is_channel { ChannelResponse::decode(message)?.items } else { Vec::new() };
                    answers.add_permits(items.iter().filter(|it| matches!(it.item, Some(Item::Reply(_)))).count());
                }
                Relayed::Ok(downstream.send_trailers(replies.trailers().await?.ok_or("the head had the status")?)?)
            });
        }
        Ok(())
    }
}

/// Inflates a write of many znodes beyond the server's limits. Returns whether the operation is another write.
fn limit_write(operation: &mut Operation) -> bool {
    let is_check = |it: &MultiOperation| matches!(it.operation, Some(multi_operation::Operation::Check(_)));
    match operation {
        Operation::Multi(multi) if multi.operations.iter().filter(|it| !is_check(it)).count() > TXN_CHANGES_MAX => {
            multi.operations.resize_with(MULTI_OPS_MAX + 1, Default::default);
            false
        }
        Operation::SetAcl(set) => {
            let entries = &mut set.acl.as_mut().unwrap().entries;
            let is_for_all = entries.iter().filter(|entry| entry.scheme == "subtree").count() == 1;
            if is_for_all {
                entries.resize(ACL_ENTRIES_MAX + 1, entries[0].clone());
            }
            !is_for_all
        }
        other => {
            matches!(other, Operation::Multi(_) | Operation::Create(_) | Operation::SetData(_) | Operation::Delete(_))
        }
    }
}

async fn next_message(stream: &mut h2::RecvStream, buffer: &mut BytesMut) -> Option<Bytes> {
    loop {
        let end = buffer.get(1..5).map(|mut length| 5 + length.get_u32() as usize);
        if let Some(end) = end.filter(|end| *end <= buffer.len()) {
            return Some(buffer.split_to(end).split_off(5).freeze());
        }
        let data = stream.data().await?.ok()?;
        stream.flow_control().release_capacity(data.len()).ok()?;
        buffer.extend_from_slice(&data);
    }
}

fn with_length(message: &[u8]) -> Vec<u8> {
    [&u32::try_from(message.len()).unwrap().to_be_bytes(), message].concat()
}

fn framed(message: &[u8]) -> Bytes {
    [vec![0], with_length(message)].concat().into()
}
