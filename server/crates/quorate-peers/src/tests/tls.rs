//! Tests of TLS between servers.

use quorate_fixtures::authority::{Authority, CertificateFiles};
use quorate_net::tls::TlsError;

use super::*;
use crate::dial::{self, DialError, Purpose};
use crate::hello::HelloRefusal;
use crate::tls::{NameCheck, Tls};

/// Returns the files of a server that trusts `trusted`, with a certificate of `authority` for `host`.
pub(super) fn files(authority: &Authority, host: &str, trusted: &Authority) -> PeerTlsFiles {
    let CertificateFiles { cert, key } = authority.certificate(host);
    PeerTlsFiles {
        cert: cert.into(),
        key: key.into(),
        ca: trusted.ca().into(),
        caller_ca: None,
        name_check: NameCheck::Dialed,
        accepts_common_name: true,
    }
}

async fn start(id: u8, files: PeerTlsFiles) -> TestServer {
    TestServer::start_with(id, Setup { tls: Some(files), ..Setup::default() }).await
}

async fn failure(dialer: &TestServer, to: &TestServer) -> DialError {
    dialer.set_addresses(&[(to.id.0, to.address.to_string())]);
    match dial::dial(&dialer.peers.shared, to.id, Purpose::Session).await {
        Err(error) => error,
        Ok(_) => panic!("{} was accepted", to.id),
    }
}

#[tokio::test]
async fn servers_with_common_authority_connect() {
    let authority = Authority::new();
    let learner = start(1, files(&authority, "127.0.0.1", &authority)).await;
    let leader = start(2, files(&authority, "127.0.0.1", &authority)).await;
    let (at_learner, at_leader) = connect(&learner, &leader).await;
    let large = Message::ToLearner { epoch: Epoch(1), payload: vec![3; 3_000_000].into() };
    leader.send(at_leader, [ping(1), large.clone(), ping(2)]);
    for expected in [ping(1), large, ping(2)] {
        assert_eq!(learner.sink.message().await, expected);
    }
    leader.carry_out([PeerOutput::Close { connection: at_leader }]);
    assert_eq!(learner.sink.next().await, Input::Disconnected(at_learner));
}

#[tokio::test]
async fn rejects_servers_without_valid_certificate() {
    let ours = Authority::new();
    let other = Authority::new();
    let server = start(2, files(&ours, "127.0.0.1", &ours)).await;
    // The impostor trusts this ensemble's authority, but has a certificate of another authority.
    let impostor = start(3, files(&other, "127.0.0.1", &ours)).await;
    assert!(matches!(failure(&impostor, &server).await, DialError::OwnCertificate { .. }));
    assert!(matches!(failure(&server, &impostor).await, DialError::Tls { .. }));
    // A valid certificate for another host.
    let elsewhere = start(4, files(&ours, "elsewhere.example", &ours)).await;
    assert!(matches!(failure(&server, &elsewhere).await, DialError::Tls { .. }));
    // With `NameCheck::Off`, a certificate for another host is valid.
    let trusting = start(6, PeerTlsFiles { name_check: NameCheck::Off, ..files(&ours, "127.0.0.1", &ours) }).await;
    trusting.set_addresses(&[(elsewhere.id.0, elsewhere.address.to_string())]);
    assert!(dial::dial(&trusting.peers.shared, elsewhere.id, Purpose::Session).await.is_ok());
    assert!(matches!(failure(&trusting, &impostor).await, DialError::Tls { .. }));
    // No certificate.
    let plain = TestServer::start(5).await;
    for (dialer, to, cause) in [(&plain, &server, "uses TLS"), (&server, &plain, "does not use TLS")] {
        let error = failure(dialer, to).await;
        let names_mismatch =
            error.to_string().contains(cause) && error.to_string().contains("on all servers or on none");
        assert!(names_mismatch || matches!(error, DialError::HandshakeTimedOut { .. }), "{error}");
    }
    assert!(server.sink.inputs.lock().is_empty());
}

#[tokio::test]
async fn certificate_of_caller_must_be_valid_for_its_host() {
    let authority = Authority::new();
    let mutual = PeerTlsFiles { name_check: NameCheck::Mutual, ..files(&authority, "127.0.0.1", &authority) };
    let server = start(2, mutual).await;
    let member = start(1, files(&authority, "127.0.0.1", &authority)).await;
    let client = start(3, files(&authority, "client.example", &authority)).await;
    let dial = async |caller: &TestServer| {
        caller.set_addresses(&[(server.id.0, server.address.to_string())]);
        match dial::dial(&caller.peers.shared, server.id, Purpose::Session).await {
            Ok(_) => Ok(()),
            Err(DialError::Refused { refusal: HelloRefusal::Certificate(reason), .. }) => Err(reason),
            Err(error) => panic!("{error}"),
        }
    };
    // A server that is not a member yet.
    let reason = dial(&member).await.unwrap_err();
    assert!(reason.contains("reconfig --add 1=") && reason.contains("peer_tls_names"), "{reason}");

    server.set_addresses(&[(1, "127.0.0.1:7182".to_owned()), (3, "127.0.0.1:7183".to_owned())]);
    assert_eq!(dial(&member).await, Ok(()));
    let reason = dial(&client).await.unwrap_err();
    for part in ["server 3", "client.example", "127.0.0.1", "peer_tls_names"] {
        assert!(reason.contains(part), "{part} is not in: {reason}");
    }

    // The certificate is valid for the host name in the address. After a change of the address, a certificate for the
    // previous one is still accepted.
    for address in ["client.example:7183", "moved.example:7183"] {
        server.set_addresses(&[(3, address.to_owned())]);
        assert_eq!(dial(&client).await, Ok(()), "{address}");
    }
}

#[test]
fn authority_of_clients_must_differ() {
    let ours = Authority::new();
    let other = Authority::new();
    let files = files(&ours, "127.0.0.1", &ours);
    assert!(files.check_authorities(&other.ca().into()).is_ok());
    let error = files.check_authorities(&ours.ca().into()).unwrap_err().to_string();
    assert!(error.contains("peer_tls_names"), "{error}");
}

#[test]
fn errors_name_unusable_files() {
    let authority = Authority::new();
    let good = files(&authority, "127.0.0.1", &authority);
    let empty = PeerTlsFiles { ca: good.key.clone(), ..good.clone() };
    assert!(matches!(Tls::load(&empty), Err(TlsError::NoCertificate(path)) if path == good.key.path));
    let mismatched = PeerTlsFiles { key: files(&authority, "other", &authority).key, ..good.clone() };
    assert!(matches!(Tls::load(&mismatched), Err(TlsError::Mismatch { .. })));
    assert!(Tls::load(&good).is_ok());
}

#[tokio::test]
async fn reloads_changed_certificates() {
    let before = Authority::new();
    let after = Authority::new();
    let ours = files(&before, "127.0.0.1", &before);
    let server = start(2, ours.clone()).await;
    let newcomer = start(3, files(&after, "127.0.0.1", &after)).await;
    assert!(matches!(failure(&newcomer, &server).await, DialError::Tls { .. }));
    let CertificateFiles { cert, key } = after.certificate("127.0.0.1");
    for (from, to) in [(cert, &ours.cert), (key, &ours.key), (after.ca(), &ours.ca)] {
        std::fs::copy(from, &to.path).unwrap();
    }
    let dialing = async {
        while dial::dial(&newcomer.peers.shared, server.id, Purpose::Session).await.is_err() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        newcomer.id
    };
    assert_eq!(tokio::time::timeout(TIMEOUT, dialing).await, Ok(newcomer.id));
    // The new certificate also works for outgoing connections.
    server.set_addresses(&[(3, newcomer.address.to_string())]);
    assert!(dial::dial(&server.peers.shared, newcomer.id, Purpose::Session).await.is_ok());
}

#[tokio::test]
async fn refused_certificate_does_not_delay_the_removal_of_an_authority() {
    let stolen = Authority::new();
    let new = Authority::new();
    let unknown = Authority::new();
    let ca = new.dir().join("trusted.pem");
    std::fs::write(&ca, [stolen.ca(), new.ca()].map(|file| std::fs::read(file).unwrap()).concat()).unwrap();
    let ours = PeerTlsFiles { ca: ca.clone().into(), ..files(&new, "127.0.0.1", &new) };
    let server = start(2, ours.clone()).await;
    let thief = start(3, files(&stolen, "127.0.0.1", &new)).await;
    let member = start(4, files(&new, "127.0.0.1", &new)).await;
    let is_accepted = async |caller: &TestServer| {
        caller.set_addresses(&[(2, server.address.to_string())]);
        dial::dial(&caller.peers.shared, server.id, Purpose::Session).await.is_ok()
    };
    assert!(is_accepted(&thief).await);
    let CertificateFiles { cert, key } = unknown.certificate("127.0.0.1");
    for (from, to) in [(cert, &ours.cert.path), (key, &ours.key.path), (new.ca(), &ca)] {
        std::fs::copy(from, to).unwrap();
    }
    let refusal = async {
        while is_accepted(&thief).await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, refusal).await.unwrap();
    assert!(is_accepted(&member).await);
    // This comes from a further attempt with the same files, which would also take a certificate that has become valid.
    let status = server.peers.shared.tls.as_ref().unwrap().file_status();
    let report = async {
        while !status.problems().concat().contains("the previous one stays in use. Correct the file") {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, report).await.unwrap();
}

#[test]
fn server_that_trusts_only_the_authorities_of_others_reports_no_problem() {
    let own = Authority::new();
    let other = Authority::new();
    assert!(Tls::load(&files(&own, "127.0.0.1", &other)).unwrap().file_status().problems().is_empty());
}
