//! `Peer`: one connection to any API, with at most one watch. It never retries or resumes, so each refusal and each cut
//! is an error.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;

use bytes::{Buf as _, Bytes};
use futures_util::TryStreamExt as _;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use quorate_jute::Request;
use quorate_jute::request::{AUTH_XID, PING_XID};
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::{channel_item, channel_reply, watch_item};
use quorate_tests::harness::zookeeper::Connection;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _};
use tokio::task::JoinSet;
use tokio_util::io::StreamReader;

use super::link::{Link, Socket};

pub(super) type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

type Body = Pin<Box<dyn AsyncBufRead + Send>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Api {
    Http1,
    Http2,
    /// HTTP/1 at a separate gateway.
    Gateway,
    /// Unary calls, and `Subscribe`.
    Grpc,
    /// Reads and writes over `SessionService.Channel`.
    Channel,
    ZooKeeper,
}

impl Api {
    pub(super) const ALL: &[Api] = &[Api::Http1, Api::Http2, Api::Gateway, Api::Grpc, Api::Channel, Api::ZooKeeper];
}

#[derive(Clone)]
pub(super) struct Member {
    pub(super) tenant: &'static str,
    pub(super) token: String,
}

pub(super) struct Peer {
    pub(super) api: Api,
    member: Option<Member>,
    wire: Wire,
    _link: JoinSet<()>,
    watched: String,
    stream: Body,
    events: VecDeque<v1::Event>,
}

enum Wire {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(http2::SendRequest<Full<Bytes>>),
    ZooKeeper(Connection<Socket>),
}

impl Peer {
    pub(super) async fn connect(api: Api, address: &str, link: Link, member: Option<Member>) -> Result<Peer> {
        let mut tasks = JoinSet::new();
        let socket = link.connect(address, &mut tasks).await;
        let wire = match api {
            Api::Http1 | Api::Gateway => {
                let (sender, connection) = http1::handshake(TokioIo::new(socket)).await?;
                tokio::spawn(connection);
                Wire::Http1(sender)
            }
            Api::Http2 | Api::Grpc | Api::Channel => {
                let (sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(socket)).await?;
                tokio::spawn(connection);
                Wire::Http2(sender)
            }
            Api::ZooKeeper => {
                let (mut connection, _) = Connection::begin(socket, &Connection::new_session(300_000)).await?;
                if let credentials @ Some(_) = member.as_ref().map(|member| member.token.as_bytes()) {
                    connection.push(AUTH_XID, &Request::Auth { kind: 0, scheme: "jwt".into(), credentials });
                    next_of_zookeeper(&mut connection).await?;
                }
                Wire::ZooKeeper(connection)
            }
        };
        let stream = Box::pin(tokio::io::empty());
        Ok(Peer { api, member, wire, _link: tasks, watched: String::new(), stream, events: VecDeque::new() })
    }

    /// Reads a znode, which must have this value.
    pub(super) async fn read(&mut self, path: &str, value: &Bytes) -> Result<()> {
        let get = v1::GetRequest { path: path.into(), options: None };
        let data = match self.api {
            Api::Http1 | Api::Http2 | Api::Gateway => self.rest("GET", path, Bytes::new()).await?,
            Api::Grpc => self.unary::<v1::GetResponse>("ZnodeService/Get", get).await?.data.unwrap_or_default(),
            Api::Channel => match self.operate(Operation::Get(get)).await? {
                channel_reply::Result::Get(got) => got.data.unwrap_or_default(),
                other => Err(format!("{other:?}"))?,
            },
            Api::ZooKeeper => {
                let watch = path == self.watched;
                let path = &*self.with_chroot(path);
                let mut reply = self.zookeeper(Some(Request::GetData { path: path.into(), watch })).await?;
                let length = reply.get_u32() as usize;
                reply.slice(..length)
            }
        };
        compare(&data, value)
    }

    pub(super) async fn write(&mut self, path: &str, value: &Bytes) -> Result<()> {
        let set = v1::SetDataRequest { path: path.into(), data: Some(value.clone()), ..Default::default() };
        match self.api {
            Api::Http1 | Api::Http2 | Api::Gateway => self.rest("PUT", path, value.clone()).await.map(drop),
            Api::Grpc => self.unary::<v1::SetDataResponse>("ZnodeService/SetData", set).await.map(drop),
            Api::Channel => self.operate(Operation::SetData(set)).await.map(drop),
            Api::ZooKeeper => {
                let path = &*self.with_chroot(path);
                let set = Request::SetData { path: path.into(), data: Some(value), version: -1 };
                self.zookeeper(Some(set)).await.map(drop)
            }
        }
    }

    /// Returns when the watch is set. ZooKeeper's protocol has no initial states.
    pub(super) async fn watch(&mut self, path: &str, send_initial: bool) -> Result<()> {
        self.watched = path.into();
        match self.api {
            Api::Http1 | Api::Http2 | Api::Gateway => {
                let target = format!("/v1/watch?path={path}&recursive=true&data=true&initial={send_initial}");
                self.stream = reader(self.send("GET", &target, Bytes::new()).await?);
                while !send_initial && !self.line().await?.starts_with("id:") {}
            }
            Api::Grpc | Api::Channel => {
                let path = path.into();
                let kind = v1::WatchKind::Recursive.into();
                let watches = vec![v1::WatchCreate { path, kind, send_initial, with_data: true, ..Default::default() }];
                self.stream = reader(self.call("WatchService/Subscribe", v1::SubscribeRequest { watches }).await?);
                self.receive_events().await?;
            }
            Api::ZooKeeper => {
                let path = &*self.with_chroot(path);
                self.zookeeper(Some(Request::Exists { path: path.into(), watch: true })).await?;
            }
        }
        Ok(())
    }

    /// Waits for the next event, which must bring this value. A client of ZooKeeper has to read the value.
    pub(super) async fn event(&mut self, value: &Bytes) -> Result<()> {
        match self.api {
            Api::Http1 | Api::Http2 | Api::Gateway => loop {
                let line = self.line().await?;
                if let Some((_, data)) = line.split_once(r#""data":""#) {
                    return compare(data.rsplit_once(r#"","encoding""#).ok_or("the event is cut")?.0.as_bytes(), value);
                }
            },
            Api::Grpc | Api::Channel => loop {
                match self.events.pop_front() {
                    Some(event) => return compare(event.data(), value),
                    None => self.receive_events().await?,
                }
            },
            Api::ZooKeeper => {
                self.zookeeper(None).await?;
                self.read(&self.watched.clone(), value).await
            }
        }
    }

    async fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        self.stream.read_line(&mut line).await?;
        match &*line {
            "" => Err("the stream has ended")?,
            "event: reset\n" => Err("the stream begins again")?,
            _ => Ok(line),
        }
    }

    async fn receive_events(&mut self) -> Result<()> {
        for item in message::<v1::SubscribeResponse>(&mut self.stream).await?.items {
            match item.item {
                Some(watch_item::Item::Events(events)) => self.events.extend(events.events),
                Some(watch_item::Item::Canceled(canceled)) => Err(format!("{canceled:?}"))?,
                _ => {}
            }
        }
        Ok(())
    }

    async fn operate(&mut self, operation: Operation) -> Result<channel_reply::Result> {
        let response: v1::ChannelResponse = self.unary("SessionService/Channel", on_channel(1, operation)).await?;
        result_of(response.items.into_iter().next().ok_or("no reply")?)
    }

    /// Returns all messages of the response as one, which is how protobuf merges them.
    async fn unary<R: Message + Default>(&mut self, method: &str, request: impl Message) -> Result<R> {
        let body = self.call(method, request).await?.collect().await?;
        if body.trailers().is_none_or(|trailers| trailers["grpc-status"] != "0") {
            Err(format!("{:?}", body.trailers()))?;
        }
        let mut messages = body.to_bytes();
        let mut response = R::default();
        while !messages.is_empty() {
            let length = messages.get_uint(5) as usize;
            response.merge(messages.split_to(length))?;
        }
        Ok(response)
    }

    async fn call(&mut self, method: &str, request: impl Message) -> Result<Incoming> {
        let body = [&[0][..], &(request.encoded_len() as u32).to_be_bytes(), &request.encode_to_vec()].concat();
        self.send("POST", &format!("/quorate.v1.{method}"), body.into()).await
    }

    async fn rest(&mut self, method: &str, path: &str, body: Bytes) -> Result<Bytes> {
        Ok(self.send(method, &format!("/v1/znodes{path}"), body).await?.collect().await?.to_bytes())
    }

    async fn send(&mut self, method: &str, target: &str, body: Bytes) -> Result<Incoming> {
        let is_grpc = matches!(self.api, Api::Grpc | Api::Channel);
        let content_type = if is_grpc { "application/grpc" } else { "application/octet-stream" };
        let mut request = http::Request::builder().method(method).header("content-type", content_type);
        if let Some(Member { token, .. }) = &self.member {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        let response = match &mut self.wire {
            Wire::Http1(sender) => {
                sender.ready().await?;
                sender.send_request(request.uri(target).header("host", "localhost").body(body.into())?).await?
            }
            Wire::Http2(sender) => {
                sender.send_request(request.uri(format!("http://localhost{target}")).body(body.into())?).await?
            }
            Wire::ZooKeeper(_) => unreachable!("ZooKeeper's protocol is not HTTP"),
        };
        if !response.status().is_success() || response.headers().contains_key("grpc-status") {
            let (head, body) = response.into_parts();
            return Err(format!("{head:?}: {:?}", body.collect().await?.to_bytes()).into());
        }
        Ok(response.into_body())
    }

    fn with_chroot(&self, path: &str) -> String {
        self.member.as_ref().map_or(path.into(), |member| format!("/tenants/{}{path}", member.tenant))
    }

    async fn zookeeper(&mut self, request: Option<Request<'_>>) -> Result<Bytes> {
        let Wire::ZooKeeper(connection) = &mut self.wire else { unreachable!("the other APIs are HTTP") };
        request.iter().for_each(|request| connection.push(1, request));
        next_of_zookeeper(connection).await
    }
}

pub(super) fn on_channel(id: u64, operation: Operation) -> v1::ChannelRequest {
    let operations = vec![v1::ChannelOperation { id, timeout_ms: 0, operation: Some(operation) }];
    v1::ChannelRequest { operations, ..Default::default() }
}

pub(super) fn result_of(item: v1::ChannelItem) -> Result<channel_reply::Result> {
    match item.item {
        Some(channel_item::Item::Reply(v1::ChannelReply { result: Some(result), .. }))
            if !matches!(result, channel_reply::Result::Error(_)) =>
        {
            Ok(result)
        }
        other => Err(format!("{other:?}").into()),
    }
}

/// Returns the next message without its header.
async fn next_of_zookeeper(connection: &mut Connection<Socket>) -> Result<Bytes> {
    connection.flush().await?;
    loop {
        let mut message = connection.message().await?.ok_or("the connection is closed")?;
        match (message.get_i32(), message.get_u64(), message.get_i32()) {
            // A sign of life, while a request waits.
            (PING_XID, ..) => {}
            (_, _, 0) => return Ok(message),
            (_, _, error) => Err(format!("error {error}"))?,
        }
    }
}

fn reader(body: Incoming) -> Body {
    Box::pin(StreamReader::new(body.into_data_stream().map_err(io::Error::other)))
}

async fn message<M: Message + Default>(body: &mut Body) -> Result<M> {
    let _is_compressed = body.read_u8().await?;
    let mut message = vec![0; body.read_u32().await? as usize];
    body.read_exact(&mut message).await?;
    Ok(M::decode(Bytes::from(message))?)
}

fn compare(data: &[u8], value: &[u8]) -> Result<()> {
    if data == value { Ok(()) } else { Err(format!("a wrong value of {} bytes", data.len()).into()) }
}
