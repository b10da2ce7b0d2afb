//! Keys of identity providers are fetched through the proxy in the environment, as `curl` does it.

use std::fs;

use quorate_tests::harness::{Server, ServerOptions, wait};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::security::auth_files::server_arguments;

/// First byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 22;

async fn accept(listener: &TcpListener) -> TcpStream {
    wait::on("a connection", listener.accept()).await.unwrap().0
}

#[tokio::test]
async fn keys_are_fetched_through_the_proxy() {
    let [proxy, direct] =
        [TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap()];
    let dir = tempfile::tempdir().unwrap();
    let auth_file = dir.path().join("auth.toml");
    let port = direct.local_addr().unwrap().port();
    let issuer = |name: &str, host: &str| format!("[issuer.{name}]\nkeys = \"https://{host}/keys\"\n");
    let text = issuer("proxied", &format!("localhost:{port}")) + &issuer("direct", &format!("127.0.0.1:{port}"));
    fs::write(&auth_file, text).unwrap();
    let proxy_url = format!("http://{}", proxy.local_addr().unwrap());
    let environment = [("HTTPS_PROXY", proxy_url.as_str()), ("NO_PROXY", "10.0.0.0/8,127.0.0.1")];
    let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    let arguments = server_arguments(&auth_file);
    let _server = Server::start_with(ServerOptions { arguments, environment, ..ServerOptions::default() });

    let mut tunnel = accept(&proxy).await;
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(tunnel.read_u8().await.unwrap());
    }
    let head = String::from_utf8(head).unwrap();
    assert!(head.starts_with(&format!("CONNECT localhost:{port} HTTP/1.1\r\n")), "{head}");
    tunnel.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
    assert_eq!(tunnel.read_u8().await.unwrap(), TLS_HANDSHAKE);
    assert_eq!(accept(&direct).await.read_u8().await.unwrap(), TLS_HANDSHAKE);
}
