//! `Upload`: a request that is sent piece by piece, and the ways in which it can end too early.

use bytes::{Bytes, BytesMut};
use h2::Reason;
use quorate_jute::frame;
use quorate_tests::harness::http2;
use quorate_tests::harness::zookeeper::Connection;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

pub(super) struct Upload {
    pub(super) address: String,
    pub(super) framing: Framing,
    pub(super) head: http::Request<()>,
    pub(super) pieces: Vec<Bytes>,
    /// Whether the pieces are one message with a length of its own, which is whole without the end of the request.
    pub(super) is_self_delimiting: bool,
}

/// `has_length` says whether the request has a `Content-Length`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Framing {
    Http1 { has_length: bool },
    Http2 { has_length: bool },
    ZooKeeper,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Ending {
    /// The regular end of a request.
    End,
    Close,
    /// A reset of TCP.
    Abort,
    Reset(Reason),
}

impl Upload {
    pub(super) fn title(&self) -> String {
        format!("{} over {:?}", self.head.uri().path(), self.framing)
    }

    /// Each number of pieces, with each ending after which a server can tell that the request is incomplete.
    pub(super) fn cuts(&self) -> Vec<(usize, Ending)> {
        let is_grpc = self.head.headers().contains_key("content-type");
        let mut endings = vec![Ending::Close];
        match self.framing {
            Framing::Http2 { has_length } => {
                endings.extend([Reason::NO_ERROR, Reason::CANCEL, Reason::INTERNAL_ERROR].map(Ending::Reset));
                endings.extend((has_length || is_grpc).then_some(Ending::End));
            }
            Framing::Http1 { .. } | Framing::ZooKeeper => endings.push(Ending::Abort),
        }
        let needs_end = !self.is_self_delimiting && !matches!(self.framing, Framing::Http1 { has_length: true });
        let is_incomplete =
            |(count, ending): &(usize, Ending)| *count < self.pieces.len() || needs_end && *ending != Ending::End;
        let all = (0..=self.pieces.len()).flat_map(|count| endings.iter().map(move |ending| (count, *ending)));
        all.filter(is_incomplete).collect()
    }

    /// Sends the first `count` pieces, and then the ending. The server may refuse the request at any time.
    pub(super) async fn send(&self, count: usize, ending: Ending) {
        match self.framing {
            Framing::Http2 { has_length } => drop(self.send_http2(has_length, count, ending).await),
            Framing::Http1 { has_length } => drop(self.send_http1(has_length, count, ending).await),
            Framing::ZooKeeper => drop(self.send_zookeeper(count, ending).await),
        }
    }

    fn length(&self) -> usize {
        self.pieces.iter().map(Bytes::len).sum()
    }

    async fn send_http2(&self, has_length: bool, count: usize, ending: Ending) -> Result<(), h2::Error> {
        let (mut requests, connection) = http2::connect(&self.address, &h2::client::Builder::new()).await;
        let mut head = self.head.clone();
        if has_length {
            head.headers_mut().insert("content-length", self.length().into());
        }
        let (response, mut body) = requests.send_request(head, false)?;
        for piece in &self.pieces[..count] {
            let (piece, taken) = http2::tracked(piece.clone());
            body.send_data(piece, false)?;
            let _ = taken.await;
        }
        round_trip(&mut requests).await?;
        match ending {
            Ending::Close | Ending::Abort => connection.abort(),
            Ending::Reset(reason) => {
                body.send_reset(reason);
                round_trip(&mut requests).await?;
            }
            Ending::End => {
                body.send_data(Bytes::new(), true)?;
                // A Channel sends its head at once, and gives up its requests if the client leaves.
                let mut response = response.await?.into_body();
                while response.data().await.transpose()?.is_some() {}
            }
        }
        Ok(())
    }

    async fn send_http1(&self, has_length: bool, count: usize, ending: Ending) -> std::io::Result<()> {
        let mut head = format!("{} {} HTTP/1.1\r\nhost: localhost\r\n", self.head.method(), self.head.uri().path());
        for (name, value) in self.head.headers() {
            head += &format!("{name}: {}\r\n", value.to_str().unwrap());
        }
        head += &match has_length {
            true => format!("content-length: {}\r\n\r\n", self.length()),
            false => "transfer-encoding: chunked\r\n\r\n".to_owned(),
        };
        let mut socket = TcpStream::connect(&self.address).await.unwrap();
        socket.write_all(head.as_bytes()).await?;
        let last_chunk = (ending == Ending::End).then(Bytes::new);
        for piece in self.pieces[..count].iter().chain(&last_chunk) {
            let chunk = [format!("{:x}\r\n", piece.len()).as_bytes(), piece, b"\r\n"].concat();
            socket.write_all(if has_length { piece } else { &chunk }).await?;
        }
        end(socket, ending).await
    }

    async fn send_zookeeper(&self, count: usize, ending: Ending) -> std::io::Result<()> {
        let mut socket = TcpStream::connect(&self.address).await.unwrap();
        let mut handshake = BytesMut::new();
        frame::put(&mut handshake, |out| Connection::new_session(40_000).encode(out));
        socket.write_all(&handshake).await?;
        let length = socket.read_u32().await?;
        socket.read_exact(&mut vec![0; length as usize]).await?;
        socket.write_all(&self.pieces[..count].concat()).await?;
        end(socket, ending).await
    }
}

/// Returns when the server has read all earlier frames of the connection.
async fn round_trip(requests: &mut h2::client::SendRequest<Bytes>) -> Result<(), h2::Error> {
    std::future::poll_fn(|cx| requests.poll_ready(cx)).await?;
    let (response, _) = requests.send_request(http::Request::get("http://localhost/livez").body(()).unwrap(), true)?;
    response.await.map(drop)
}

/// Except after a reset, returns when the server has answered or closed the connection.
async fn end(mut socket: TcpStream, ending: Ending) -> std::io::Result<()> {
    match ending {
        Ending::Abort | Ending::Reset(_) => return socket.set_zero_linger(),
        Ending::Close => socket.shutdown().await?,
        Ending::End => {}
    }
    socket.read(&mut [0]).await.map(drop)
}
