//! `RestClient`: a minimal client of the HTTP API.

use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode};
use serde_json::Value;

use super::server::find_secret;
use super::{SseReader, wait};

/// A client of the HTTP API of one server or gateway.
#[derive(Clone, Debug)]
pub struct RestClient {
    base: String,
    client: reqwest::Client,
}

/// A complete response.
#[derive(Clone, Debug)]
pub struct HttpResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl RestClient {
    /// Creates a client for `address`.
    ///
    /// # Panics
    /// If the client cannot be created.
    #[must_use]
    pub fn new(address: &str) -> RestClient {
        let client = reqwest::Client::builder().no_proxy().build().expect("an HTTP client");
        RestClient { base: format!("http://{address}"), client }
    }

    /// Creates a client that sends this token with each request.
    ///
    /// # Panics
    /// If the client cannot be created.
    #[must_use]
    pub fn with_token(&self, token: &str) -> RestClient {
        let value = format!("Bearer {token}").parse().expect("a token consists of visible characters");
        let headers = HeaderMap::from_iter([(http::header::AUTHORIZATION, value)]);
        let client = reqwest::Client::builder().no_proxy().default_headers(headers).build().expect("an HTTP client");
        RestClient { base: self.base.clone(), client }
    }

    /// Sends a request. A response of any status is a success.
    ///
    /// # Errors
    /// If the connection fails or the response is incomplete.
    ///
    /// # Panics
    /// If an error or the metrics contain a secret.
    pub async fn send(
        &self,
        method: Method,
        target: &str,
        headers: &[(&str, &str)],
        body: impl Into<reqwest::Body>,
    ) -> Result<HttpResponse, reqwest::Error> {
        let mut request = self.client.request(method, format!("{}{target}", self.base)).body(body);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let response = wait::on(target, request.send()).await?;
        let status = response.status();
        let headers = response.headers().clone();
        let body = wait::on(target, response.bytes()).await?;
        if !status.is_success() || target == "/metrics" {
            assert_eq!(find_secret(&body), None, "the response to {target} has a secret");
        }
        Ok(HttpResponse { status, headers, body })
    }

    /// Sends a `GET` request.
    ///
    /// # Errors
    /// As [`RestClient::send`].
    pub async fn get(&self, target: &str) -> Result<HttpResponse, reqwest::Error> {
        self.send(Method::GET, target, &[], "").await
    }

    /// Sends a `PUT` request.
    ///
    /// # Errors
    /// As [`RestClient::send`].
    pub async fn put(&self, target: &str, body: impl Into<reqwest::Body>) -> Result<HttpResponse, reqwest::Error> {
        self.send(Method::PUT, target, &[], body).await
    }

    /// Returns the value of a metric without labels.
    ///
    /// # Panics
    /// If there is no such metric.
    pub async fn metric(&self, name: &str) -> u64 {
        let response = self.get("/metrics").await.expect("the metrics can be read");
        let text = String::from_utf8_lossy(&response.body);
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        value.unwrap_or_else(|| panic!("no {name} in {text}")).parse().expect("the value is a whole number")
    }

    /// Opens a stream of server-sent events.
    ///
    /// # Errors
    /// If the connection fails.
    ///
    /// # Panics
    /// If the response is not an event stream.
    pub async fn events(&self, target: &str, last_event_id: Option<&str>) -> Result<SseReader, reqwest::Error> {
        let mut request = self.client.get(format!("{}{target}", self.base)).header("accept", "text/event-stream");
        if let Some(id) = last_event_id {
            request = request.header("last-event-id", id);
        }
        let response = wait::on(target, request.send()).await?.error_for_status()?;
        let content_type = response.headers().get("content-type").and_then(|value| value.to_str().ok());
        let is_event_stream = content_type.is_some_and(|value| value.starts_with("text/event-stream"));
        assert!(is_event_stream, "{target}: status {}, content type {content_type:?}", response.status());
        Ok(SseReader::new(response))
    }
}

impl HttpResponse {
    /// The body as JSON.
    ///
    /// # Panics
    /// If the body is not JSON.
    #[must_use]
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error} in {:?}", self.body))
    }

    /// A header as text; empty if it is missing.
    #[must_use]
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// The `code` of a problem document; empty for other responses.
    #[must_use]
    pub fn reason(&self) -> String {
        let problem: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        problem["code"].as_str().unwrap_or_default().to_owned()
    }
}

/// Percent-encodes a path, except for slashes and unreserved characters.
#[must_use]
pub fn escape(path: &str) -> String {
    let mut escaped = String::new();
    for byte in path.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' | b'/' => escaped.push(byte as char),
            _ => escaped.push_str(&format!("%{byte:02X}")),
        }
    }
    escaped
}
