//! A request overtakes hundreds of TLS handshakes that began before it.

use std::io::Write;
use std::sync::Arc;

use quorate_tests::harness::{CertificateAuthority, Gateway, Server, ServerOptions, send_signal, strict, tls_client};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore};

const HANDSHAKES: usize = 400;

/// Lets process `pid` find the first messages of all handshakes at `address`, and then a request at `http`. Returns the
/// number of handshakes that it has answered before the request.
async fn count_earlier_handshakes(config: &Arc<ClientConfig>, pid: u32, address: &str, http: &str) -> usize {
    let name = ServerName::try_from("127.0.0.1").unwrap();
    let mut hello = Vec::new();
    ClientConnection::new(Arc::clone(config), name.clone()).unwrap().write_tls(&mut hello).unwrap();
    let mut clients: Vec<_> = (0..HANDSHAKES).map(|_| std::net::TcpStream::connect(address).unwrap()).collect();
    let other = TcpStream::connect(http).await.unwrap();
    other.set_nodelay(true).unwrap();
    let mut other = TlsConnector::from(Arc::clone(config)).connect(name, other).await.unwrap();
    let request = b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n";
    other.write_all(request).await.unwrap();
    assert_ne!(other.read(&mut [0; 4_096]).await.unwrap(), 0);

    send_signal(pid, "STOP");
    for client in &mut clients {
        client.write_all(&hello).unwrap();
        client.set_nonblocking(true).unwrap();
    }
    other.write_all(request).await.unwrap();
    send_signal(pid, "CONT");
    other.read_exact(&mut [0]).await.unwrap();
    let earlier = clients.iter().filter(|client| client.peek(&mut [0]).is_ok()).count();
    for client in clients {
        client.set_nonblocking(false).unwrap();
        assert_eq!(client.peek(&mut [0]).unwrap(), 1, "every handshake is answered");
    }
    earlier
}

#[tokio::test]
async fn strict_request_overtakes_handshakes_at_every_port() {
    let authority = CertificateAuthority::new();
    let files = authority.issue("127.0.0.1");
    let tls = ["--tls-cert", files.cert.to_str().unwrap(), "--tls-key", files.key.to_str().unwrap()];
    let arguments = tls.iter().chain(&["--zookeeper-tls", "127.0.0.1:0"]).map(ToString::to_string).collect();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let gateway = Gateway::start(&[server.address("grpc")], &tls);
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(authority.ca()).unwrap()).unwrap();
    let config = Arc::new(tls_client().with_root_certificates(roots).with_no_client_auth());
    let ports =
        ["grpc", "http", "zookeeper_tls"].map(|api| (api, server.pid(), server.address(api), server.address("http")));
    for (api, pid, address, http) in
        ports.into_iter().chain([("gateway", gateway.pid(), gateway.address(), gateway.address())])
    {
        let earlier = count_earlier_handshakes(&config, pid, address, http).await;
        strict::at_most(&format!("{api}: handshakes before the request"), earlier, HANDSHAKES / 2);
    }
}
