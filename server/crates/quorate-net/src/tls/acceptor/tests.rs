//! Tests of handshakes over real sockets.

use std::path::Path;

use quorate_fixtures::authority::{Authority, CertificateFiles};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme, SupportedProtocolVersion};
use tokio::net::TcpListener;
use tokio_rustls::TlsConnector;

use super::*;
use crate::tls::store::tests::sample;
use crate::tls::{ClientVerification, H2, Store, VERSIONS, provider};

/// Connects a client that trusts `authority`. Returns the negotiated protocol.
async fn connect(
    acceptor: &Acceptor,
    authority: &Authority,
    certificate: Option<&CertificateFiles>,
) -> io::Result<Vec<u8>> {
    connect_with_versions(VERSIONS, acceptor, authority, certificate).await
}

async fn connect_with_versions(
    versions: &[&'static SupportedProtocolVersion],
    acceptor: &Acceptor,
    authority: &Authority,
    certificate: Option<&CertificateFiles>,
) -> io::Result<Vec<u8>> {
    let builder = ClientConfig::builder_with_provider(provider()).with_protocol_versions(versions).unwrap();
    let builder = builder.with_root_certificates(Store::from(authority.ca()).roots().unwrap());
    let config = match certificate {
        None => builder.with_no_client_auth(),
        Some(CertificateFiles { cert, key }) => {
            let [cert, key] = [cert, key].map(|path| Store::from(path.clone()));
            builder.with_client_auth_cert(cert.certificates().unwrap(), key.key().unwrap()).unwrap()
        }
    };
    connect_with_config(config, acceptor).await
}

async fn connect_with_config(mut config: ClientConfig, acceptor: &Acceptor) -> io::Result<Vec<u8>> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    config.alpn_protocols = vec![b"http/1.1".to_vec(), H2.to_vec()];
    let accepting = async {
        let Io::Right(mut stream) = acceptor.accept(stream).await.map_err(io::Error::other)? else {
            panic!("the handshake results in TLS")
        };
        stream.write_all(b"!").await?;
        stream.shutdown().await
    };
    let connecting = async {
        let name = ServerName::try_from("127.0.0.1").unwrap();
        let mut stream = TlsConnector::from(Arc::new(config)).connect(name, client).await?;
        // With TLS 1.3, the client learns only from the first bytes whether its certificate was accepted.
        stream.read_exact(&mut [0]).await?;
        Ok(stream.get_ref().1.alpn_protocol().unwrap_or_default().to_vec())
    };
    let (_, connected) = tokio::join!(accepting, connecting);
    connected
}

fn tls_files(authority: &Authority, clients: Option<ClientVerification>) -> TlsFiles {
    let CertificateFiles { cert, key } = authority.certificate("127.0.0.1");
    TlsFiles { cert: cert.into(), key: key.into(), clients }
}

#[tokio::test]
async fn all_apis_accept_tls_1_2() {
    let authority = Authority::new();
    let files = tls_files(&authority, None);
    let old: &[&SupportedProtocolVersion] = &[&rustls::version::TLS12];
    let zookeeper = Acceptor::zookeeper(&files).unwrap();
    assert!(connect_with_versions(old, &zookeeper, &authority, None).await.is_ok());
    assert!(connect(&zookeeper, &authority, None).await.is_ok());
    for acceptor in [Acceptor::http(&files), Acceptor::grpc(&files)] {
        assert!(connect_with_versions(old, &acceptor.unwrap(), &authority, None).await.is_ok());
    }
    assert!(connect_with_versions(old, &Acceptor::zookeeper_tls13(&files).unwrap(), &authority, None).await.is_err());
}

/// Accepts any server certificate, since these tests concern the server's checks.
#[derive(Debug)]
struct AcceptAny;

impl ServerCertVerifier for AcceptAny {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

#[tokio::test]
async fn zookeeper_api_accepts_x509_v1_certificates() {
    let files = |ca: Store| {
        let clients = Some(ClientVerification { ca, is_required: true });
        TlsFiles { cert: sample("x509-v1.jks"), key: sample("x509-v1.jks"), clients }
    };
    let acceptor = Acceptor::zookeeper(&files(sample("trusted.jks"))).unwrap();
    let other_authority = Acceptor::zookeeper(&files(Authority::new().ca().into())).unwrap();
    let chain = sample("x509-v1.pem").certificates().unwrap();
    let key = sample("x509-v1.pem").key().unwrap();
    let matching_key = provider().key_provider.load_private_key(key).unwrap();
    let other_key = provider().key_provider.load_private_key(sample("x509-v1.jks").key().unwrap()).unwrap();
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        let client = |key: &Arc<dyn rustls::sign::SigningKey>| {
            let builder = ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[version]).unwrap();
            let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(AcceptAny));
            let key = CertifiedKey::new(chain.clone(), Arc::clone(key));
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key)))
        };
        connect_with_config(client(&matching_key), &acceptor).await.unwrap();
        assert!(
            connect_with_config(client(&other_key), &acceptor).await.is_err(),
            "the key does not match the certificate"
        );
        assert!(
            connect_with_config(client(&matching_key), &other_authority).await.is_err(),
            "the authority is not trusted"
        );
    }
    assert!(Acceptor::http(&files(sample("trusted.jks"))).is_err());
}

#[tokio::test]
async fn negotiates_http_2() {
    let authority = Authority::new();
    let files = tls_files(&authority, None);
    let grpc = connect(&Acceptor::grpc(&files).unwrap(), &authority, None).await.unwrap();
    let http = connect(&Acceptor::http(&files).unwrap(), &authority, None).await.unwrap();
    assert_eq!((&*grpc, &*http), (&b"h2"[..], &b"h2"[..]));
    let untrusted = connect(&Acceptor::http(&files).unwrap(), &Authority::new(), None).await.unwrap_err();
    assert!(untrusted.to_string().contains("UnknownIssuer"), "{untrusted}");
}

#[tokio::test]
async fn verifies_client_certificates() {
    let authority = Authority::new();
    let trusted = Authority::new();
    let untrusted = Authority::new();
    let member = trusted.certificate("member");
    let outsider = untrusted.certificate("outsider");
    for is_required in [true, false] {
        let clients = ClientVerification { ca: trusted.ca().into(), is_required };
        let acceptor = Acceptor::grpc(&tls_files(&authority, Some(clients))).unwrap();
        assert!(connect(&acceptor, &authority, Some(&member)).await.is_ok());
        assert!(connect(&acceptor, &authority, Some(&outsider)).await.is_err());
        assert_eq!(connect(&acceptor, &authority, None).await.is_err(), is_required);
    }
}

#[tokio::test]
async fn plain_http_gets_an_error_response() {
    let authority = Authority::new();
    let acceptor = Acceptor::http(&tls_files(&authority, None)).unwrap();
    let send = async |request: &[u8]| {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        client.write_all(request).await.unwrap();
        let receiving = async {
            let mut response = Vec::new();
            client.read_to_end(&mut response).await.unwrap();
            drop(client);
            response
        };
        let (accepted, response) = tokio::join!(acceptor.accept(stream), receiving);
        (accepted.expect_err("the handshake fails"), response)
    };
    let (error, response) = send(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
    assert!(matches!(error, HandshakeError::Plain));
    let response = String::from_utf8(response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    assert!(head.starts_with("HTTP/1.1 400 ") && body.contains("https://"), "{response}");
    assert!(head.ends_with(&format!("Content-Length: {}", body.len())), "{response}");
    // HTTP/2 gets a TLS alert.
    let (error, response) = send(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await;
    assert!(matches!(error, HandshakeError::Io(_)));
    assert_eq!((response[0], response[1]), (21, 3));
}

#[tokio::test(start_paused = true)]
async fn silent_client_times_out_without_a_permit() {
    let authority = Authority::new();
    let acceptor = Acceptor::http(&tls_files(&authority, None)).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    let mut accepting = Box::pin(acceptor.accept(stream));
    assert!(time::timeout(HANDSHAKE_TIMEOUT / 2, &mut accepting).await.is_err());
    assert_eq!(acceptor.permits.available_permits(), HANDSHAKES_MAX);
    assert!(matches!(accepting.await, Err(HandshakeError::TimedOut)));
}

#[tokio::test(start_paused = true)]
async fn client_that_gets_its_turn_late_has_time_for_its_handshake() {
    let authority = Authority::new();
    let acceptor = Acceptor::http(&tls_files(&authority, None)).unwrap();
    let permits = acceptor.permits.acquire_many(HANDSHAKES_MAX as u32).await.unwrap();
    let mut connecting = Box::pin(connect(&acceptor, &authority, None));
    assert!(time::timeout(3 * HANDSHAKE_TIMEOUT, &mut connecting).await.is_err());
    time::resume();
    drop(permits);
    connecting.await.unwrap();
}

/// Returns both ends of a connection on which the first byte of a handshake has arrived.
async fn begun_handshake() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    client.write_all(&[22]).await.unwrap();
    stream.readable().await.unwrap();
    (client, stream)
}

#[tokio::test]
async fn stalled_handshake_times_out() {
    let acceptor = Acceptor::http(&tls_files(&Authority::new(), None)).unwrap();
    let (_client, stream) = begun_handshake().await;
    assert!(matches!(acceptor.handshake(stream, Duration::from_millis(1)).await, Err(HandshakeError::TimedOut)));
}

#[tokio::test(start_paused = true)]
async fn wait_for_a_turn_ends() {
    let acceptor = Acceptor::http(&tls_files(&Authority::new(), None)).unwrap();
    let _permits = acceptor.permits.acquire_many(HANDSHAKES_MAX as u32).await.unwrap();
    let (_client, stream) = begun_handshake().await;
    let began = Instant::now();
    assert!(matches!(acceptor.accept(stream).await, Err(HandshakeError::NoTurn)));
    assert_eq!(began.elapsed().as_secs(), WAIT_MAX.as_secs());
}

#[tokio::test]
async fn client_that_has_left_the_queue_gets_no_turn() {
    let acceptor = Acceptor::http(&tls_files(&Authority::new(), None)).unwrap();
    let permits = acceptor.permits.acquire_many(HANDSHAKES_MAX as u32).await.unwrap();
    let (client, stream) = begun_handshake().await;
    let leave = async {
        drop(client);
        while !stream.ready(Interest::READABLE).await.unwrap().is_read_closed() {
            tokio::task::yield_now().await;
        }
        drop(permits);
    };
    let (turn, ()) = tokio::join!(biased; acceptor.wait_for_turn(&stream), leave);
    assert!(matches!(turn, Err(HandshakeError::Io(_))));
}

#[test]
fn errors_name_unusable_files() {
    let authority = Authority::new();
    let good = tls_files(&authority, None);
    let error = |files: TlsFiles| Acceptor::http(&files).err().expect("the files are unusable");
    let missing = error(TlsFiles { cert: Path::new("/nonexistent/cert.pem").into(), ..good.clone() });
    assert!(missing.to_string().contains("/nonexistent/cert.pem"), "{missing}");
    assert!(matches!(error(TlsFiles { cert: good.key.clone(), ..good.clone() }), TlsError::NoCertificate(_)));
    assert!(matches!(error(TlsFiles { key: good.cert.clone(), ..good.clone() }), TlsError::NoKey(_)));
    let other = authority.certificate("other").key;
    assert!(matches!(error(TlsFiles { key: other.into(), ..good.clone() }), TlsError::Mismatch { .. }));
    let garbage = authority.dir().join("garbage.pem");
    std::fs::write(&garbage, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n").unwrap();
    let unusable = error(TlsFiles { cert: garbage.clone().into(), ..good.clone() });
    assert!(matches!(&unusable, TlsError::Unusable { path, .. } if *path == garbage), "{unusable}");
    let clients = Some(ClientVerification { ca: garbage.clone().into(), is_required: true });
    let unusable = error(TlsFiles { clients, ..good.clone() });
    assert!(matches!(&unusable, TlsError::Unusable { path, .. } if *path == garbage), "{unusable}");
}
