//! `Certificate`: TLS for the servers of a benchmark, and for its clients.

use std::io;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use quorate_client::Tls;
use quorate_tests::harness::{quorate_command, tls_client};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};

pub(crate) struct Certificate {
    pub(crate) cert: String,
    pub(crate) key: String,
    ca: String,
    pub(crate) connector: TlsConnector,
}

impl Certificate {
    /// With an RSA key of 2,048 bits, which is the most common kind, and takes several times as long to sign as an
    /// elliptic one.
    pub(crate) fn create(dir: &Path) -> Certificate {
        let [cert, key] = ["cert.pem", "key.pem"].map(|name| dir.join(name).display().to_string());
        let request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=bench -addext subjectAltName=IP:127.0.0.1 \
                       -addext basicConstraints=CA:FALSE";
        let created = Command::new("openssl").args(request.split(' ')).args(["-out", &cert, "-keyout", &key]).output();
        assert!(created.expect("openssl is installed").status.success());
        Certificate::of_files(cert.clone(), key, cert)
    }

    /// With an ECDSA key, as `quorate init` writes it.
    pub(crate) fn create_with_init(dir: &Path) -> Certificate {
        let created = quorate_command().args(["init", "127.0.0.1", "--dir"]).arg(dir).output().unwrap();
        assert!(created.status.success(), "{created:?}");
        let file = |name| dir.join("hosts/127.0.0.1").join(name).display().to_string();
        Certificate::of_files(file("server.pem"), file("server.key"), file("ca.pem"))
    }

    fn of_files(cert: String, key: String, ca: String) -> Certificate {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(&ca).unwrap()).unwrap();
        let mut config = tls_client().with_root_certificates(roots).with_no_client_auth();
        config.resumption = Resumption::disabled();
        Certificate { cert, key, ca, connector: Arc::new(config).into() }
    }

    /// The arguments of a server with TLS at each API.
    pub(crate) fn arguments(&self) -> [&str; 6] {
        ["--tls-cert", &self.cert, "--tls-key", &self.key, "--zookeeper-tls", "127.0.0.1:0"]
    }

    pub(crate) fn client_settings(&self) -> Tls {
        Tls::new().ca_file(&self.ca)
    }

    /// Performs a full handshake.
    pub(crate) async fn shake_hands(&self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        stream.set_nodelay(true)?;
        self.connector.connect(ServerName::try_from("127.0.0.1").unwrap(), stream).await
    }

    pub(crate) async fn connect(&self, address: &str) -> TlsStream<TcpStream> {
        self.shake_hands(TcpStream::connect(address).await.unwrap()).await.unwrap()
    }
}
