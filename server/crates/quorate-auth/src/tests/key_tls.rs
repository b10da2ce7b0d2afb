//! Tests of key servers with TLS, and of proxies in front of them.

use std::path::Path;

use hyper_util::client::proxy::matcher::Matcher;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::tokens::key_client::{KeyClient, KeyLocation, connect_through};
use crate::tokens::key_url::KeyUrl;

/// A server whose certificate is self-signed, and also that of a CA, as `openssl req -x509` creates it.
struct TlsServer {
    port: u16,
    certificate: String,
}

impl TlsServer {
    /// `common_name` is in the subject; `names` are the subject alternative names.
    async fn start(common_name: &str, names: &[&str]) -> TlsServer {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name = rcgen::DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, common_name);
        let key = KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap();
        let private = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let config =
            ServerConfig::builder_with_provider(quorate_net::tls::provider()).with_safe_default_protocol_versions();
        let config = config.unwrap().with_no_client_auth();
        let config = config.with_single_cert(vec![certificate.der().clone()], private).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let keys = json!({"keys": [Signer::ed25519().jwk()]}).to_string();
        tokio::spawn(async move {
            let acceptor = TlsAcceptor::from(Arc::new(config));
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                // The client may refuse the certificate.
                let Ok(mut stream) = acceptor.accept(stream).await else { continue };
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") {
                    head.push(stream.read_u8().await.unwrap());
                }
                let length = keys.len();
                let response = format!("HTTP/1.1 200 OK\r\nContent-Length: {length}\r\n\r\n{keys}");
                stream.write_all(response.as_bytes()).await.unwrap();
                stream.shutdown().await.unwrap();
            }
        });
        TlsServer { port, certificate: certificate.pem() }
    }

    async fn fetch(&self, ca: &Path) -> Result<(), String> {
        let url = KeyUrl::parse(&format!("https://localhost:{}/keys", self.port)).unwrap();
        let location = KeyLocation { url, openid_issuer: None, ca: Some(ca.to_owned()), token_file: None };
        KeyClient::new(location).fetch().await.map(|_keys| ())
    }
}

#[tokio::test]
async fn certificate_of_the_server_itself_can_be_trusted() {
    let dir = AuthDir::new("");
    for (common_name, names, is_valid) in [
        ("Corp", &["localhost"][..], true),
        ("localhost", &[], true),
        ("login.example", &[], false),
        ("localhost", &["login.example"], false),
    ] {
        let server = TlsServer::start(common_name, names).await;
        dir.write("ca.pem", &server.certificate);
        let fetched = server.fetch(&dir.path("ca.pem")).await;
        assert_eq!(fetched.is_ok(), is_valid, "{common_name} {names:?}: {fetched:?}");
    }
    let [server, other] = [TlsServer::start("a", &["localhost"]).await, TlsServer::start("b", &["localhost"]).await];
    dir.write("ca.pem", &other.certificate);
    let refused = server.fetch(&dir.path("ca.pem")).await.unwrap_err();
    assert!(refused.contains("`keys_ca`"), "{refused}");
}

#[tokio::test]
async fn proxy_connects_to_the_server() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxies = Matcher::builder().https(format!("http://me:word@{}", listener.local_addr().unwrap())).build();
    let url: http::Uri = "https://login.example/keys".parse().unwrap();
    let proxy = proxies.intercept(&url).unwrap();
    for (status, is_connected) in [("200 OK", true), ("403 Forbidden", false)] {
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                head.push(stream.read_u8().await.unwrap());
            }
            stream.write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes()).await.unwrap();
            String::from_utf8(head).unwrap().to_ascii_lowercase()
        };
        let (connected, head) = tokio::join!(connect_through(&proxy, url.clone()), serve);
        assert!(head.starts_with("connect login.example:443 http/1.1\r\n"), "{head}");
        assert!(head.contains("user-agent: quorate/") && head.contains("proxy-authorization: basic "), "{head}");
        match connected {
            Ok(_) => assert!(is_connected),
            Err(error) => {
                assert!(!is_connected && error.contains("the proxy http://127.0.0.1") && !error.contains("word"))
            }
        }
    }
}
