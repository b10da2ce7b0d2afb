//! Tests of requests that have not ended when the server responds. Their client sends single HTTP/2 frames.

use quorate_net::connections::connection::Connection;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::mock_driver::MockDriver;
use crate::{Api, Config};

// Types and flags of frames (RFC 9113, section 6).
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

const WHO_AM_I: &str = "/quorate.v1.ClusterService/WhoAmI";

struct FrameClient(DuplexStream);

struct Frame {
    kind: u8,
    flags: u8,
    stream: u32,
}

impl FrameClient {
    async fn connect(api: &Api) -> FrameClient {
        let (near, far) = tokio::io::duplex(64 * 1024);
        let api = api.clone();
        let connection = Connection::new(None, &CancellationToken::new());
        tokio::spawn(async move { api.serve(far, connection, Vec::new(), CancellationToken::new()).await });
        let mut client = FrameClient(near);
        client.0.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.unwrap();
        client.send(SETTINGS, 0, 0, &[]).await;
        // Enough for the responses of a whole test.
        client.send(WINDOW_UPDATE, 0, 0, &1_000_000_u32.to_be_bytes()).await;
        client
    }

    async fn send(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        let length = (payload.len() as u32).to_be_bytes();
        let frame = [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat();
        self.0.write_all(&frame).await.unwrap();
    }

    async fn receive(&mut self) -> Frame {
        let mut header = [0; 9];
        self.0.read_exact(&mut header).await.unwrap();
        let [high, middle, low, kind, flags, stream @ ..] = header;
        let mut payload = vec![0; u32::from_be_bytes([0, high, middle, low]) as usize];
        self.0.read_exact(&mut payload).await.unwrap();
        assert_ne!(kind, GOAWAY, "{}", String::from_utf8_lossy(&payload));
        Frame { kind, flags, stream: u32::from_be_bytes(stream) }
    }

    /// Sends an empty message without ending the request, and receives the whole response.
    async fn call(&mut self, stream: u32, path: &str) {
        // In HPACK (RFC 7541): `:method: POST`, `:scheme: http`, `:path`, and `content-type`.
        let headers =
            [&[0x83, 0x86, 0x04, path.len() as u8], path.as_bytes(), &[0x0f, 0x10, 16], b"application/grpc"].concat();
        self.send(HEADERS, END_HEADERS, stream, &headers).await;
        self.send(DATA, 0, stream, &[0; 5]).await;
        loop {
            let frame = self.receive().await;
            if frame.stream == stream && frame.flags & END_STREAM != 0 {
                return;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn connection_survives_late_ends_of_requests() {
    // h2 remembers 50 reset streams, for a second, and closes a connection after 1,024 frames for other reset streams.
    const CALLS: u32 = 1_200;
    let (_driver, api) = MockDriver::new(Config::default());
    // The server refuses calls of `Get` after their message, and calls of `Unknown` before it.
    for path in [WHO_AM_I, "/quorate.v1.ZnodeService/Get", "/quorate.v1.ZnodeService/Unknown"] {
        let mut client = FrameClient::connect(&api).await;
        for stream in (1..2 * CALLS).step_by(2) {
            client.call(stream, path).await;
            client.send(DATA, END_STREAM, stream, &[]).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn endless_requests_are_reset() {
    let (_driver, api) = MockDriver::new(Config::default());
    let mut client = FrameClient::connect(&api).await;
    // The server waits for the end of a single request: a second before its response, and 2 seconds after it. It resets
    // a stream of requests at once, so that the client sends no more of them.
    for (stream, path, seconds) in [(1, WHO_AM_I, 3), (3, "/quorate.v1.SessionService/KeepAlive", 0)] {
        let started = Instant::now();
        client.call(stream, path).await;
        loop {
            let frame = client.receive().await;
            if (frame.kind, frame.stream) == (RST_STREAM, stream) {
                break;
            }
        }
        assert_eq!(started.elapsed().as_secs(), seconds, "{path}");
    }
}
