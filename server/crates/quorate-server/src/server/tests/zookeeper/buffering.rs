//! Tests of output that is not written at once: it is buffered, as by TLS, or encoded in pieces.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use quorate_net::connections::connection::Connection;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::*;

/// Sends written bytes only when it is flushed. Each flush is pending at first, as if the client read slowly.
struct BufferingStream {
    stream: TcpStream,
    buffer: BytesMut,
    was_pending: bool,
}

impl AsyncRead for BufferingStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for BufferingStream {
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.buffer.extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.buffer.is_empty() {
            return Poll::Ready(Ok(()));
        }
        this.was_pending = !this.was_pending;
        if this.was_pending {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        while !this.buffer.is_empty() {
            let written = ready!(Pin::new(&mut this.stream).poll_write(cx, &this.buffer))?;
            drop(this.buffer.split_to(written));
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[tokio::test]
async fn pending_flush_is_completed_without_further_output() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = Client::open(listener.local_addr().unwrap()).await;
    let (stream, peer) = listener.accept().await.unwrap();
    let stream = BufferingStream { stream, buffer: BytesMut::new(), was_pending: false };
    let api = server.server.zookeeper().clone();
    let stop = CancellationToken::new();
    let connection = Connection::new(Some(peer), &stop);
    tokio::spawn(async move { api.serve(stream, connection, None, stop).await });
    client.attach(0, &[0; 16], Zxid::ZERO).await.expect("a new session");
    assert_eq!(client.call(create("/a", 0)).await, "Path(\"/a\")");
    assert_eq!(client.call(get("/a", false)).await, "Some(\"x\")");
    server.stop().await;
}

#[tokio::test]
async fn long_list_keeps_its_place() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    client.call(create("/a", 0)).await;
    let names: Vec<String> = (0..600).map(|number| format!("{number:01000}")).collect();
    let paths: Vec<String> = names.iter().map(|name| format!("/a/{name}")).collect();
    client.send(&paths.iter().map(|path| create(path, 0)).collect::<Vec<_>>()).await;
    for _ in &paths {
        client.receive(OpCode::Create).await;
    }
    let list = || Request::GetChildren { path: "/a".into(), watch: false, with_stat: false };
    let reads = Request::MultiRead(vec![list(), get("/a", false), list()]);
    client.send(&[get("/a", true), list(), Request::WhoAmI, reads, Request::CloseSession]).await;
    assert_eq!(client.receive(OpCode::GetData).await, "Some(\"x\")");
    let expected = format!("{:?}", Response::Names(names.iter().map(|name| name.as_str().into()).collect()));
    assert!(client.receive(OpCode::GetChildren).await == expected);
    assert!(client.receive(OpCode::WhoAmI).await.starts_with("Identities("));
    assert!(client.receive(OpCode::MultiRead).await == format!("{expected} Some(\"x\") {expected}"));
    assert_eq!(client.receive(OpCode::CloseSession).await, "Empty");
    server.stop().await;
}
