//! Tests of output that is not written at once: it is buffered, as by TLS, or encoded in another thread.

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
    let (api, stop) = (server.server.zookeeper().clone(), CancellationToken::new());
    let connection = Connection::new(Some(peer), &stop);
    tokio::spawn(async move { api.serve(stream, connection, None, stop).await });
    client.attach(0, &[0; 16], Zxid::ZERO).await.expect("a new session");
    assert_eq!(client.call(create("/a", 0)).await, "Path(\"/a\")");
    assert_eq!(client.call(get("/a", false)).await, "Some(\"x\")");
    server.stop().await;
}

#[test]
fn large_reply_is_encoded_in_another_thread_and_keeps_its_place() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().max_blocking_threads(1).build();
    runtime.unwrap().block_on(async {
        let server = TestServer::start(ZooKeeperSettings::default()).await;
        let (mut client, mut other) = (server.connect().await, server.connect().await);
        client.call(create("/a", 0)).await;
        let names: Vec<String> = (0..600).map(|number| format!("{number:01000}")).collect();
        let paths: Vec<String> = names.iter().map(|name| format!("/a/{name}")).collect();
        client.send(&paths.iter().map(|path| create(path, 0)).collect::<Vec<_>>()).await;
        for _ in &paths {
            client.receive(OpCode::Create).await;
        }
        // Occupies the only other thread, until `release` is dropped.
        let (release, released) = std::sync::mpsc::channel::<()>();
        tokio::task::spawn_blocking(move || released.recv());
        let list = || Request::GetChildren { path: "/a".into(), watch: false, with_stat: false };
        client.send(&[get("/a", true), list(), Request::WhoAmI, list(), Request::CloseSession]).await;
        assert_eq!(client.receive(OpCode::GetData).await, "Some(\"x\")");
        assert_eq!(other.call(get("/a", false)).await, "Some(\"x\")");
        assert!(client.received.is_empty() && client.stream.try_read(&mut [0]).is_err(), "the list has to wait");
        drop(release);
        let expected = format!("{:?}", Response::Names(names.iter().map(|name| name.as_str().into()).collect()));
        assert!(client.receive(OpCode::GetChildren).await == expected);
        assert!(client.receive(OpCode::WhoAmI).await.starts_with("Identities("));
        assert!(client.receive(OpCode::GetChildren).await == expected);
        assert_eq!(client.receive(OpCode::CloseSession).await, "Empty");
        server.stop().await;
    });
}
