//! `KeyClient`: fetches public keys over HTTP, also with OpenID Connect Discovery. Where `curl` gets the keys, so does
//! this client: with the same proxies, CAs, and the headers that firewalls expect.

use std::error::Error;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{ACCEPT, ACCEPT_ENCODING, AUTHORIZATION, CONTENT_ENCODING, HOST, USER_AGENT};
use http::{HeaderMap, HeaderValue, Request, StatusCode, Uri};
use http_body_util::{BodyExt, Empty, Limited};
use hyper::client::conn::http1;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use quorate_net::tls::io::Io;
use quorate_net::tls::refusal;
use quorate_sync::Mutex;
use rustls::CertificateError;
use rustls::pki_types::ServerName;
use serde::Deserialize;
use tokio::net::TcpStream;
use tokio::time;
use tokio_rustls::TlsConnector;
use tower::ServiceExt;

use super::key_server_tls;
use super::key_set::KeySet;
use super::key_url::KeyUrl;
use super::provider::Endpoints;
use crate::AuthFileError;
use crate::tokens::proxies::proxy_for;

/// Maximum time for one document.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum size of a document.
const BYTES_MAX: usize = 1024 * 1024;

/// Where an issuer publishes its keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyLocation {
    pub(crate) url: KeyUrl,
    /// The issuer whose OpenID configuration is at `url`. `None` if the keys themselves are at `url`.
    pub(crate) openid_issuer: Option<String>,
    /// CA certificate for verifying the server. By default, the CAs that this system trusts.
    pub(crate) ca: Option<PathBuf>,
    /// File with a bearer token for the server. The token may change.
    pub(crate) token_file: Option<PathBuf>,
}

/// Accepted media types. Kubernetes refuses requests for its keys that lack the first one.
const MEDIA_TYPES: &str = "application/jwk-set+json, application/json;q=0.9";

/// Firewalls refuse requests without this name.
const PROGRAM: &str = concat!("quorate/", env!("CARGO_PKG_VERSION"));

pub(crate) struct KeyClient {
    pub(crate) location: KeyLocation,
    /// From the OpenID configuration that was fetched last.
    pub(crate) endpoints: Mutex<Option<Endpoints>>,
}

#[derive(Debug)]
pub(crate) struct FetchedKeys {
    pub(crate) keys: KeySet,
    /// To keep for the next start. If there is a fault, it has only the usable keys.
    pub(crate) document: Bytes,
    /// What is wrong with the issuer's list. The keys that it lacks are withdrawn all the same.
    pub(crate) fault: Option<String>,
}

/// The part of an OpenID configuration that this client needs.
#[derive(Deserialize)]
struct OpenIdConfiguration {
    issuer: String,
    jwks_uri: String,
}

impl KeyLocation {
    /// Checks the CA certificate, and that there is a token. Each fetch reads both again.
    pub(crate) fn check_files(&self) -> Result<(), AuthFileError> {
        self.ca.as_deref().map_or(Ok(()), key_server_tls::check)?;
        if let Some(file) = &self.token_file {
            read_token(file).map_err(|error| AuthFileError::new(file, error))?;
        }
        Ok(())
    }
}

impl KeyClient {
    pub(crate) fn new(location: KeyLocation) -> KeyClient {
        KeyClient { location, endpoints: Mutex::default() }
    }

    /// Fetches the document with the current keys. The error says what failed, for the log.
    pub(crate) async fn fetch(&self) -> Result<FetchedKeys, String> {
        let KeyLocation { url, openid_issuer, .. } = &self.location;
        let (url, document) = match openid_issuer {
            None => (url.clone(), self.get(url).await?),
            Some(issuer) => {
                let configuration = self.get(url).await?;
                let keys = find_keys(issuer, url, &configuration)?;
                *self.endpoints.lock() = Endpoints::find(&configuration);
                let document = self.get(&keys).await?;
                (keys, document)
            }
        };
        match KeySet::parse(&document).map_err(|reason| format!("{url}: {reason}")) {
            Ok(keys) => Ok(FetchedKeys { keys, document, fault: None }),
            Err(fault) => match KeySet::salvage_response(&document) {
                Some((keys, usable)) => Ok(FetchedKeys { keys, document: usable.into(), fault: Some(fault) }),
                None => Err(fault),
            },
        }
    }

    async fn get(&self, url: &KeyUrl) -> Result<Bytes, String> {
        let fetched = time::timeout(TIMEOUT, self.request(url)).await;
        let fetched = fetched.unwrap_or_else(|_| Err(format!("no answer within {TIMEOUT:?}")));
        fetched.map_err(|reason| format!("{url}: {reason}"))
    }

    async fn request(&self, url: &KeyUrl) -> Result<Bytes, String> {
        let mut request = Request::get(url.path.as_str())
            .header(HOST, url.authority.as_str())
            .header(USER_AGENT, PROGRAM)
            .header(ACCEPT, MEDIA_TYPES)
            .header(ACCEPT_ENCODING, "identity")
            .body(Empty::<Bytes>::new())
            .map_err(|error| error.to_string())?;
        // Only the configured server may receive the token, not a server in `jwks_uri`.
        if let Some(file) = self.location.token_file.clone()
            && url.has_origin_of(&self.location.url)
        {
            let token = tokio::task::spawn_blocking(move || read_token(&file)).await;
            let token = token.map_err(io::Error::other).flatten();
            let token = token.map_err(|error| format!("cannot read keys_token_file: {error}"))?;
            request.headers_mut().insert(AUTHORIZATION, token);
        }
        let io = self.connect(url).await?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(io)).await.map_err(|error| describe(&error))?;
        let mut exchange = pin!(async move {
            let response = sender.send_request(request).await.map_err(|error| describe(&error))?;
            match response.status() {
                StatusCode::OK => {}
                status if status.is_redirection() => {
                    return Err(format!("status {status}: redirects are not followed, so use the final URL"));
                }
                status => return Err(format!("status {status}")),
            }
            if let Some(encoding) = response.headers().get(CONTENT_ENCODING).filter(|encoding| *encoding != "identity")
            {
                return Err(format!("the response has the encoding {encoding:?}, which this server did not accept"));
            }
            let body = Limited::new(response.into_body(), BYTES_MAX).collect().await;
            let body = body.map_err(|error| format!("the response is incomplete, or longer than 1 MiB: {error}"))?;
            Ok(body.to_bytes())
        });
        tokio::select! {
            fetched = &mut exchange => fetched,
            // The response may have arrived completely.
            _ = connection => exchange.await,
        }
    }

    async fn connect(&self, url: &KeyUrl) -> Result<Io, String> {
        if !url.has_tls {
            // The name `localhost` may resolve to an address of another machine, which would need TLS.
            let addresses = tokio::net::lookup_host((url.host(), url.port())).await.map_err(cannot_connect)?;
            let addresses: Vec<_> = addresses.filter(|address| address.ip().is_loopback()).collect();
            return Ok(Io::Left(TcpStream::connect(addresses.as_slice()).await.map_err(cannot_connect)?));
        }
        let uri = url.to_string().parse::<Uri>().map_err(|error| error.to_string())?;
        let stream = match proxy_for(&uri) {
            Some(proxy) => connect_through(&proxy, uri).await?,
            None => TcpStream::connect((url.host(), url.port())).await.map_err(cannot_connect)?,
        };
        let ca = self.location.ca.clone();
        let config = tokio::task::spawn_blocking(move || key_server_tls::config(ca.as_deref())).await;
        let tls = TlsConnector::from(Arc::new(config.map_err(|error| error.to_string())??));
        let name = ServerName::try_from(url.host().to_owned()).map_err(|error| error.to_string())?;
        let stream = tls.connect(name, stream).await.map_err(cannot_connect)?;
        Ok(Io::Right(Box::new(stream.into())))
    }
}

/// Connects to the host of a URL through an HTTP proxy.
pub(crate) async fn connect_through(proxy: &Intercept, url: Uri) -> Result<TcpStream, String> {
    let address = proxy.uri();
    if address.scheme_str() != Some("http") {
        return Err(format!("the proxy {address} cannot be used: its URL must start with http://"));
    }
    let connector = tower::service_fn(|proxy: Uri| async move {
        let host = proxy.host().unwrap_or_default().trim_matches(['[', ']']);
        TcpStream::connect((host, proxy.port_u16().unwrap_or(80))).await.map(TokioIo::new)
    });
    let headers = HeaderMap::from_iter([(USER_AGENT, HeaderValue::from_static(PROGRAM))]);
    let mut tunnel = Tunnel::new(address.clone(), connector).with_headers(headers);
    if let Some(authorization) = proxy.basic_auth() {
        tunnel = tunnel.with_auth(authorization.clone());
    }
    match tunnel.oneshot(url).await {
        Ok(stream) => Ok(stream.into_inner()),
        Err(error) => Err(format!("cannot connect through the proxy {address}: {}", describe(&error))),
    }
}

fn cannot_connect(error: io::Error) -> String {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
    // The others are reasons why a certificate is unsuitable unless it is trusted itself.
    let is_untrusted = matches!(
        cause,
        Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::Other(_)))
    );
    let advice = if is_untrusted { "; set `keys_ca` to the certificate of the server, or of its CA" } else { "" };
    let reason = refusal::explain(&error).unwrap_or_else(|| error.to_string());
    format!("cannot connect: {reason}{advice}")
}

/// Returns the URL of the keys, from the OpenID configuration in `document`, which was fetched from `url`.
fn find_keys(issuer: &str, url: &KeyUrl, document: &[u8]) -> Result<KeyUrl, String> {
    let configuration: OpenIdConfiguration =
        serde_json::from_slice(document).map_err(|_| format!("{url}: it is not an OpenID configuration"))?;
    if configuration.issuer != issuer {
        return Err(format!("{url} is for the issuer {:?}, not for {issuer:?}", configuration.issuer));
    }
    let keys = KeyUrl::parse(&configuration.jwks_uri).map_err(|reason| format!("{url}: jwks_uri: {reason}"))?;
    if url.has_tls && !keys.has_tls {
        return Err(format!("{url}: jwks_uri must start with https://"));
    }
    Ok(keys)
}

/// Returns the value of the header `authorization`, which is not shown in logs.
fn read_token(file: &Path) -> io::Result<HeaderValue> {
    let token = quorate_text::read_to_string(file)?;
    let value = HeaderValue::try_from(format!("Bearer {}", token.trim()));
    let mut value = value.map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "it is not a token"))?;
    value.set_sensitive(true);
    Ok(value)
}

/// Formats an error with its cause.
fn describe(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}
