//! Certificates and keys from OpenSSL: the recipes of the manual, the forms of keys, and a proxy with only TLS 1.2.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::Arc;

use quorate_net::tls::provider;
use quorate_tests::harness::{Server, ServerOptions, free_address, quorate_command, wait};
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{RootCertStore, ServerConfig, version};

/// A directory with the manual's CA, and its certificates for the servers and for a client.
struct Files(TempDir);

impl Files {
    fn create() -> Files {
        let files = Files(tempfile::tempdir().unwrap());
        files.follow("tls.md", "## Your own CA", "\n#");
        files.follow("tls.md", "## TLS for clients", "$ quorate");
        files
    }

    /// Runs the commands that a page has between two texts.
    fn follow(&self, page: &str, start: &str, end: &str) {
        let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/operating").join(page);
        let text = fs::read_to_string(page).unwrap().replace("\\\n", "").replace("DNS:a.example", "IP:127.0.0.1");
        let part = text.split_once(start).unwrap().1.split_once(end).unwrap().0;
        part.lines().filter_map(|line| line.strip_prefix("$ ")).for_each(|line| self.shell(line));
    }

    fn shell(&self, line: &str) {
        let output = Command::new("sh").args(["-ec", line]).current_dir(&self.0).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    }

    fn replace_client_key(&self, generate: &str) {
        self.shell(&format!("openssl {generate} -out me.key"));
        self.shell("openssl req -new -key me.key -subj /CN=alice -out me.csr");
        self.shell("openssl x509 -req -in me.csr -CA ca.pem -CAkey ca.key -extfile me.ext -out me.pem");
    }

    fn quorate(&self, line: &str) -> Output {
        quorate_command().args(line.split(' ')).current_dir(&self.0).output().unwrap()
    }

    fn write(&self, address: &str, ca: &str, cert: &str) -> Output {
        self.quorate(&format!("--server {address} --ca {ca} --cert {cert} --key me.key create -s /a"))
    }
}

#[test]
fn ca_is_replaced_as_printed() {
    let files = Files::create();
    files.shell("cp me.pem old.pem");
    let members = [1, 2].map(|id| format!("{id}={}", free_address())).join(",");
    let mut servers = [1, 2].map(|id| {
        let dir = files.0.path().display();
        let arguments = format!(
            "--server-id {id} --member {members} --tls-client-ca {dir}/ca.pem --peer-tls-ca {dir}/ca.pem \
             --tls-cert {dir}/server.pem --tls-key {dir}/server.key \
             --peer-tls-cert {dir}/server.pem --peer-tls-key {dir}/server.key"
        );
        let arguments = arguments.split(' ').map(str::to_owned).collect();
        Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
    });
    let address = servers[0].address("grpc").to_owned();
    let wait_for_write = |ca, cert, is_accepted| {
        wait::until_blocking(&format!("a write with {ca} and {cert}"), || {
            let output = files.write(&address, ca, cert);
            if output.status.success() == is_accepted { Ok(()) } else { Err(output) }
        });
    };
    wait_for_write("ca.pem", "old.pem", true);
    files.follow("tls.md", "**1. Trust", "**2.");
    files.follow("tls.md", "**2. Replace", "**3.");
    wait_for_write("new-ca.pem", "me.pem", true);
    wait_for_write("ca.pem", "old.pem", true);
    files.follow("tls.md", "**3. Stop", "New connections");
    files.shell("openssl verify -x509_strict -CAfile ca.pem server.pem me.pem");
    wait_for_write("ca.pem", "old.pem", false);
    // A write needs both servers, so the first one uses the new CA for its peers without a restart.
    servers[1].kill();
    servers[1].restart();
    wait_for_write("ca.pem", "me.pem", true);
}

#[test]
fn unsupported_curve_is_answered_with_the_supported_ones() {
    let files = Files::create();
    let server = Server::start();
    files.replace_client_key("ecparam -genkey -name secp521r1");
    let serve = "serve --http 127.0.0.1:0 --grpc 127.0.0.1:0 --zookeeper none --tls-cert me.pem --tls-key me.key";
    for output in [files.quorate(serve), files.write(server.address("grpc"), "ca.pem", "me.pem")] {
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(error.contains("me.key") && error.contains("P-256 or P-384"), "{output:?}");
    }
}

/// The command line connects with the Rust library.
#[tokio::test]
async fn keys_in_pkcs1_and_sec1_pass_a_terminator_with_tls_1_2() {
    let files = Files::create();
    let server = Server::start();
    let certificate = |name| CertificateDer::from_pem_file(files.0.path().join(name)).unwrap();
    let key = PrivateKeyDer::from_pem_file(files.0.path().join("server.key")).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(certificate("ca.pem")).unwrap();
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider()).build().unwrap();
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS12])
        .unwrap()
        .with_client_cert_verifier(verifier)
        .with_single_cert(vec![certificate("server.pem")], key)
        .unwrap();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let target = server.address("grpc").to_owned();
    tokio::spawn(async move {
        loop {
            let mut accepted = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
            let mut onward = TcpStream::connect(&target).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut accepted, &mut onward).await });
        }
    });
    let connect = move || {
        for generate in ["genrsa -traditional", "ecparam -genkey -name prime256v1"] {
            files.replace_client_key(generate);
            let output = files.write(&address, "ca.pem", "me.pem");
            assert!(output.status.success(), "{generate}: {output:?}");
        }
    };
    tokio::task::spawn_blocking(connect).await.unwrap();
}
