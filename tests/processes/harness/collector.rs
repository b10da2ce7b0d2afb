//! `Collector`: receives spans like an OpenTelemetry collector.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use prost::Message;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::certificates::{CertificateFiles, tls_server};
use super::server::find_secret;

/// The prefix of a gRPC message: compression flag and length.
const PREFIX_BYTES: usize = 5;

/// A collector that listens until the runtime ends. Clones share the spans.
#[derive(Clone, Debug, Default)]
pub struct Collector {
    endpoint: String,
    spans: Arc<Mutex<Vec<Span>>>,
}

/// The fields of a span that tests use (`opentelemetry.proto.trace.v1.Span`).
#[derive(Clone, PartialEq, Message)]
pub struct Span {
    /// 16 bytes.
    #[prost(bytes = "bytes", tag = "1")]
    pub trace_id: Bytes,
    /// 8 bytes.
    #[prost(bytes = "bytes", tag = "2")]
    pub span_id: Bytes,
    /// 8 bytes.
    #[prost(bytes = "bytes", tag = "4")]
    pub parent_span_id: Bytes,
    #[prost(string, tag = "5")]
    pub name: String,
    /// Time since 1970.
    #[prost(fixed64, tag = "7")]
    pub start_ns: u64,
    /// Time since 1970.
    #[prost(fixed64, tag = "8")]
    pub end_ns: u64,
    #[prost(message, repeated, tag = "9")]
    pub attributes: Vec<KeyValue>,
    #[prost(message, repeated, tag = "11")]
    pub events: Vec<SpanEvent>,
    #[prost(message, optional, tag = "15")]
    status: Option<Status>,
}

#[derive(Clone, PartialEq, Message)]
struct Status {
    /// The error of a failed operation.
    #[prost(string, tag = "2")]
    message: String,
}

/// An event within a span.
#[derive(Clone, PartialEq, Message)]
pub struct SpanEvent {
    /// Time since 1970.
    #[prost(fixed64, tag = "1")]
    pub time_ns: u64,
    #[prost(string, tag = "2")]
    pub name: String,
}

/// An attribute of a span.
#[derive(Clone, PartialEq, Message)]
pub struct KeyValue {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<Value>,
}

/// `AnyValue`: a string or an integer.
#[derive(Clone, PartialEq, Message)]
struct Value {
    #[prost(string, tag = "1")]
    text: String,
    #[prost(int64, tag = "3")]
    number: i64,
}

/// `ExportTraceServiceRequest`.
#[derive(Clone, PartialEq, Message)]
struct Export {
    #[prost(message, repeated, tag = "1")]
    resources: Vec<ResourceSpans>,
}

#[derive(Clone, PartialEq, Message)]
struct ResourceSpans {
    #[prost(message, repeated, tag = "2")]
    scopes: Vec<ScopeSpans>,
}

#[derive(Clone, PartialEq, Message)]
struct ScopeSpans {
    #[prost(message, repeated, tag = "2")]
    spans: Vec<Span>,
}

impl Span {
    /// The description of the span's error; `None` unless its status is an error.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        self.status.as_ref().map(|status| status.message.as_str()).filter(|message| !message.is_empty())
    }

    /// The attributes as text, by name.
    #[must_use]
    pub fn attributes(&self) -> BTreeMap<&str, String> {
        let text = |value: &Value| if value.text.is_empty() { value.number.to_string() } else { value.text.clone() };
        let pairs = self.attributes.iter();
        pairs.map(|KeyValue { key, value }| (key.as_str(), value.as_ref().map(text).unwrap_or_default())).collect()
    }
}

impl Collector {
    /// Starts a collector on a free port.
    ///
    /// # Panics
    /// If no port is free.
    pub async fn start() -> Collector {
        Collector::listen(None).await
    }

    /// Starts a collector that accepts only TLS.
    pub async fn start_with_tls(files: &CertificateFiles) -> Collector {
        let chain = CertificateDer::pem_file_iter(&files.cert).expect("a PEM file").flatten().collect();
        let key = PrivateKeyDer::from_pem_file(&files.key).expect("a PEM file");
        let config = tls_server().with_no_client_auth().with_single_cert(chain, key);
        let mut config = config.expect("the key is that of the certificate");
        config.alpn_protocols = vec![b"h2".to_vec()];
        Collector::listen(Some(Arc::new(config).into())).await
    }

    async fn listen(tls: Option<TlsAcceptor>) -> Collector {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("there is a free port");
        let scheme = if tls.is_some() { "https" } else { "http" };
        let endpoint = format!("{scheme}://{}", listener.local_addr().expect("the listener is bound"));
        let collector = Collector { endpoint, spans: Arc::default() };
        let service = collector.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                match &tls {
                    Some(tls) => {
                        drop(tls.accept(stream).await.map(|stream| tokio::spawn(service.clone().serve(stream))))
                    }
                    None => drop(tokio::spawn(service.clone().serve(stream))),
                }
            }
        });
        collector
    }

    /// The endpoint for `--otlp-endpoint`.
    #[must_use]
    pub fn endpoint(&self) -> String {
        self.endpoint.clone()
    }

    /// The spans received so far.
    ///
    /// # Panics
    /// If a span contains a secret.
    #[must_use]
    pub fn spans(&self) -> Vec<Span> {
        let spans = self.spans.lock().unwrap_or_else(PoisonError::into_inner).clone();
        assert_eq!(find_secret(format!("{spans:?}").as_bytes()), None, "a span has a secret");
        spans
    }

    async fn serve(self, stream: impl AsyncRead + AsyncWrite + Unpin) {
        let Ok(mut connection) = h2::server::handshake(stream).await else { return };
        while let Some(Ok((request, respond))) = connection.accept().await {
            let path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
            assert_eq!(request.uri().path(), path, "unexpected request");
            tokio::spawn(self.clone().receive_export(request.into_body(), respond));
        }
    }

    async fn receive_export(self, mut body: RecvStream, mut respond: SendResponse<Bytes>) -> Result<(), h2::Error> {
        let mut message = Vec::new();
        while let Some(chunk) = body.data().await {
            let chunk = chunk?;
            body.flow_control().release_capacity(chunk.len())?;
            message.extend_from_slice(&chunk);
        }
        let is_compressed = message[0] == 1;
        let mut message = message.split_off(PREFIX_BYTES);
        if is_compressed {
            let compressed = std::mem::take(&mut message);
            flate2::read::GzDecoder::new(&compressed[..]).read_to_end(&mut message).expect("the encoding is gzip");
        }
        let export = Export::decode(&message[..]).expect("the request is an export of traces");
        let scopes = export.resources.into_iter().flat_map(|resource| resource.scopes);
        let spans = scopes.flat_map(|scope| scope.spans);
        self.spans.lock().unwrap_or_else(PoisonError::into_inner).extend(spans);
        let response = http::Response::builder().header("content-type", "application/grpc");
        // A gRPC response ends with its trailers.
        let is_end = false;
        let mut sending = respond.send_response(response.body(()).expect("a valid response"), is_end)?;
        sending.send_data(Bytes::from_static(&[0; PREFIX_BYTES]), is_end)?;
        let ok = http::HeaderMap::from_iter([(
            http::HeaderName::from_static("grpc-status"),
            http::HeaderValue::from_static("0"),
        )]);
        sending.send_trailers(ok)
    }
}
