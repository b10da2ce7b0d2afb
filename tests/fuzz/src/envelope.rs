//! `Envelope`: an HTTP request with everything around its content: version, pseudo-headers, headers, chunks, trailers
//! and the way it ends. A client library would keep all of these ordinary.

mod http1;
mod http2;

use std::net::SocketAddr;
use std::time::Duration;

use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::choices::Choices;
use crate::vocabulary::Vocabulary;

/// Time for the head of a response. A request may wait for a lock or an event, so a missing response is no finding.
const HEAD_PATIENCE: Duration = Duration::from_millis(if cfg!(test) { 100 } else { 20 });

/// Time without data after which a streamed response is dropped.
const BODY_PATIENCE: Duration = Duration::from_millis(2);

/// The fields that HTTP, gRPC and Quorate give a meaning.
const FIELDS: [&str; 29] = [
    "accept",
    "accept-encoding",
    "access-control-request-headers",
    "access-control-request-method",
    "authorization",
    "content-encoding",
    "content-length",
    "content-range",
    "content-type",
    "expect",
    "forwarded",
    "grpc-accept-encoding",
    "grpc-encoding",
    "grpc-timeout",
    "host",
    "if-none-match",
    "last-event-id",
    "origin",
    "quorate-forwarded",
    "quorate-forwarded-for",
    "quorate-relayed",
    "quorate-session-id",
    "quorate-session-secret-bin",
    "quorate-tenant",
    "quorate-unordered",
    "te",
    "traceparent",
    "x-forwarded-for",
    "x-request-id",
];

/// The fields that gRPC has in trailers.
const TRAILERS: [&str; 3] = ["grpc-status", "grpc-message", "grpc-status-details-bin"];

/// The limits of a URL and of the header, that of the library for URLs, and a size that only the transport still takes.
const HEAD_BYTES: [usize; 4] = [80 * 1024, 64 * 1024, 32 * 1024, 16 * 1024];

const METHODS: [&str; 9] = ["GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PATCH", "CONNECT", "QUERY"];

type Fields = Vec<(String, Vec<u8>)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    Http2,
    Http11,
    Http10,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    Complete,
    /// The client goes silent before the end of the request.
    Missing,
    /// The client resets the stream, or closes its side of an HTTP/1 connection.
    Reset,
}

pub(crate) struct Envelope {
    version: Version,
    method: String,
    scheme: Vec<u8>,
    authority: Vec<u8>,
    /// The path and the query.
    target: Vec<u8>,
    headers: Fields,
    body: Vec<u8>,
    /// The body is sent in this many frames or chunks.
    pieces: usize,
    trailers: Fields,
    ending: Ending,
}

/// What a target needs to know about a response.
pub(crate) struct Response {
    pub(crate) status: u16,
    /// From the headers or the trailers of HTTP/2.
    pub(crate) grpc_status: Option<String>,
}

impl Envelope {
    /// Returns an ordinary request.
    pub(crate) fn new(version: Version, method: &str, target: impl Into<Vec<u8>>, body: Vec<u8>) -> Envelope {
        Envelope {
            version,
            method: method.to_owned(),
            scheme: b"http".to_vec(),
            authority: b"localhost".to_vec(),
            target: target.into(),
            headers: Vec::new(),
            body,
            pieces: 1,
            trailers: Vec::new(),
            ending: Ending::Complete,
        }
    }

    pub(crate) fn add_header(&mut self, name: &str, value: impl Into<Vec<u8>>) {
        self.headers.push((name.to_owned(), value.into()));
    }

    /// Makes some details of the request unusual.
    pub(crate) fn vary(&mut self, vocabulary: &Vocabulary, choices: &mut Choices<'_>) {
        if choices.one_in(32) {
            self.method = (*choices.pick(&METHODS)).to_owned();
        }
        for part in [&mut self.scheme, &mut self.target] {
            if choices.one_in(32) {
                *part = choices.distort(&*part);
            }
        }
        self.authority = choices.vary(&self.authority);
        if choices.one_in(8) {
            self.inflate(choices);
        }
        for _ in 0..choices.below(3) {
            let name = *choices.pick(&FIELDS);
            self.headers.push(field(name, vocabulary, choices));
        }
        if choices.one_in(8) {
            for name in TRAILERS.iter().chain([choices.pick(&FIELDS)]) {
                if !choices.one_in(3) {
                    self.trailers.push(field(name, vocabulary, choices));
                }
            }
        }
        self.pieces = *choices.pick(&[1, 1, 1, 2, 7, 100]);
        if choices.one_in(32) {
            self.ending = *choices.pick(&[Ending::Reset, Ending::Missing]);
        }
    }

    /// Makes one part of the head about as long as a limit, and keeps it well-formed.
    fn inflate(&mut self, choices: &mut Choices<'_>) {
        let padding = b"a.".repeat((choices.pick(&HEAD_BYTES) + choices.below(64) - 32) / 2);
        match choices.below(3) {
            0 => self.authority = [&padding[..], &self.authority].concat(),
            1 => self.target.extend(padding),
            _ => self.add_header(choices.pick::<&str>(&FIELDS), padding),
        }
    }

    /// Sends the request on a new connection. Returns `None` if it cannot be expressed in its version of HTTP, or if no
    /// response arrives.
    pub(crate) async fn send(&self, address: SocketAddr) -> Option<Response> {
        let socket = TcpStream::connect(address).await.expect("the server still accepts connections");
        socket.set_nodelay(true).expect("the socket is open");
        // An orderly close would block a local port for a minute, and a fuzzer would run out of them.
        SockRef::from(&socket).set_linger(Some(Duration::ZERO)).expect("the socket is open");
        match self.version {
            Version::Http2 => http2::exchange(self, socket).await,
            Version::Http11 | Version::Http10 => http1::exchange(self, socket).await,
        }
    }

    fn body_pieces(&self) -> impl Iterator<Item = &[u8]> {
        self.body.chunks(self.body.len().div_ceil(self.pieces).max(1))
    }
}

fn field(name: &str, vocabulary: &Vocabulary, choices: &mut Choices<'_>) -> (String, Vec<u8>) {
    (name.to_owned(), vocabulary.text(name, choices))
}

/// Reads a streamed response for as long as `read_more` soon returns true.
async fn drain(mut read_more: impl AsyncFnMut() -> bool) {
    while timeout(BODY_PATIENCE, read_more()).await == Ok(true) {}
}
