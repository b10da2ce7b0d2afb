//! `Proxy`: an HTTP proxy that forwards connections (RFC 9110, section 9.3.6).

use std::io;
use std::time::Duration;

use futures_util::future;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tonic::codegen::http::Uri;
use tower::ServiceExt as _;

use super::race::Race;
use crate::error::root_cause;

/// Port of proxies whose address has none.
const DEFAULT_PORT: u16 = 80;

/// The proxy for connections to one server.
pub(super) struct Proxy {
    settings: Intercept,
    server: Uri,
}

impl Proxy {
    /// Returns the proxy for connections with TLS to this server, if there is one. Proxies with other protocols than
    /// HTTP are ignored.
    pub(super) fn find(matcher: &Matcher, host_and_port: &str) -> Option<Proxy> {
        let server: Uri = format!("https://{host_and_port}").parse().ok()?;
        let settings = matcher.intercept(&server)?;
        matches!(settings.uri().scheme_str(), Some("http" | "https")).then_some(Proxy { settings, server })
    }

    /// Connects to the server through the proxy.
    pub(super) async fn connect(&self, timeout: Duration) -> io::Result<TcpStream> {
        let connector = tower::service_fn(move |proxy: Uri| async move {
            Race::new(timeout).connect(&address_of(&proxy)?, future::ok).await.map(TokioIo::new)
        });
        let proxy = self.settings.uri();
        if proxy.scheme_str() != Some("http") {
            let text = format!("this client has no TLS to proxies such as {proxy}: use a proxy with http://");
            return Err(io::Error::other(text));
        }
        let tunnel = Tunnel::new(proxy.clone(), connector);
        let tunnel = match self.settings.basic_auth() {
            Some(credentials) => tunnel.with_auth(credentials.clone()),
            None => tunnel,
        };
        match tunnel.oneshot(self.server.clone()).await {
            Ok(stream) => Ok(stream.into_inner()),
            Err(error) => {
                let cause = root_cause(&error);
                Err(io::Error::other(format!("the proxy {proxy} (HTTPS_PROXY or ALL_PROXY) does not connect: {cause}")))
            }
        }
    }
}

/// Returns the address of a proxy as `host:port`.
fn address_of(proxy: &Uri) -> io::Result<String> {
    let host = proxy.host().unwrap_or_default();
    let after_host = proxy.authority().and_then(|authority| authority.as_str().strip_prefix(host));
    let port = match proxy.port_u16() {
        Some(port) => port,
        None if matches!(after_host, Some("" | ":")) => DEFAULT_PORT,
        // `Uri` does not check the port: `port_u16` returns `None` for an invalid port, as for a missing one.
        None => return Err(io::Error::other("the port must be a number up to 65535")),
    };
    Ok(format!("{host}:{port}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxy_with_an_invalid_port_has_no_address() {
        let address = |proxy: &str| {
            let matcher = Matcher::builder().https(proxy).build();
            address_of(Proxy::find(&matcher, "server.example:7181").expect("a proxy").settings.uri()).ok()
        };
        for (proxy, expected) in [
            ("proxy.example:3128", "proxy.example:3128"),
            ("http://proxy.example", "proxy.example:80"),
            ("http://proxy.example:/", "proxy.example:80"),
            ("http://[2001:db8::1]", "[2001:db8::1]:80"),
        ] {
            assert_eq!(address(proxy).as_deref(), Some(expected));
        }
        for invalid in ["http://proxy.example:99999", "http://proxy.example:8x", "http://[2001:db8::1]:99999"] {
            assert_eq!(address(invalid), None, "{invalid}");
        }
    }

    #[tokio::test]
    async fn proxy_with_tls_is_refused() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("https://alice:secret@{}", listener.local_addr().expect("an address"));
        drop(listener);
        let proxy = Proxy::find(&Matcher::builder().https(url).build(), "server.example:7181").expect("a proxy");
        let error = proxy.connect(Duration::MAX).await.expect_err("refused").to_string();
        assert!(error.contains("no TLS to proxies") && !error.contains("secret"), "{error}");
    }

    #[test]
    fn hosts_in_no_proxy_are_reached_directly() {
        let matcher = Matcher::builder().https("proxy.example:3128").no("inside.example, 10.0.0.0/8").build();
        for server in ["outside.example:7181", "192.0.2.1:7181", "[2001:db8::1]:7181"] {
            let proxy = Proxy::find(&matcher, server).expect("a proxy");
            assert_eq!(proxy.settings.uri(), "http://proxy.example:3128/");
        }
        for server in ["inside.example:7181", "quorate-1.inside.example:7181", "10.1.2.3:7181"] {
            assert!(Proxy::find(&matcher, server).is_none(), "{server}");
        }
        let socks = Matcher::builder().https("socks5://proxy.example:1080").build();
        assert!(Proxy::find(&socks, "outside.example:7181").is_none());
    }
}
