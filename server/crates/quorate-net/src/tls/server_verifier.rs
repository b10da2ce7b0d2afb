//! `ServerVerifier`: verifies the certificates of servers, and their host names.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use webpki::KeyUsage;

use super::subject;
use super::trusted::TrustedCertificates;

#[derive(Debug)]
pub struct ServerVerifier {
    pub trusted: TrustedCertificates,
    /// Whether dialed servers must have a certificate for their host.
    pub checks_dialed_host: bool,
    /// Whether the common name counts as the host name if a certificate has no subjectAltName, as in ZooKeeper.
    pub accepts_common_name: bool,
}

impl ServerVerifier {
    /// Verifies a certificate, except for its host names.
    fn verify_chain(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        self.trusted.verify(certificate, intermediates, KeyUsage::server_auth(), now)
    }

    /// Verifies that a certificate is valid, and for this host.
    pub fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        self.verify_chain(certificate, intermediates, now)?;
        let verified = verify_server_name(&ParsedCertificate::try_from(certificate)?, host);
        match verified {
            Err(error) if is_name_mismatch(&error) && self.accepts_common_name => {
                let name = subject::common_name_without_alternatives(certificate);
                if name.is_some_and(|name| is_name_of(&name, host)) { Ok(()) } else { Err(error) }
            }
            verified => verified,
        }
    }
}

/// Whether a common name, which can begin with `*.`, is the name of the host.
fn is_name_of(name: &str, host: &ServerName<'_>) -> bool {
    let text = host.to_str();
    let parent = match host {
        ServerName::DnsName(_) => text.split_once('.').map(|(_, parent)| parent),
        _ => None,
    };
    match name.strip_prefix("*.") {
        Some(domain) => parent.is_some_and(|parent| parent.eq_ignore_ascii_case(domain)),
        None => name.eq_ignore_ascii_case(&text),
    }
}

pub fn is_name_mismatch(error: &Error) -> bool {
    matches!(
        error,
        Error::InvalidCertificate(CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. })
    )
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.checks_dialed_host {
            true => self.verify(end_entity, intermediates, server_name, now)?,
            false => self.verify_chain(end_entity, intermediates, now)?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, cert, dss, self.trusted.algorithms())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, cert, dss, self.trusted.algorithms())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trusted.algorithms().supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use quorate_fixtures::authority::Authority;

    use super::*;
    use crate::tls::Store;

    #[test]
    fn common_name_counts_only_without_alternatives() {
        let authority = Authority::new();
        let is_valid = |certificate: &CertificateDer<'_>, accepts_common_name: bool| {
            let trusted = TrustedCertificates::load(&Store::from(authority.ca())).unwrap();
            let verifier = ServerVerifier { trusted, checks_dialed_host: true, accepts_common_name };
            let host = ServerName::try_from("a.example").unwrap();
            verifier.verify(certificate, &[], &host, UnixTime::now()).is_ok()
        };
        assert!(is_valid(&authority.issue("a.example", &[]), true));
        assert!(!is_valid(&authority.issue("a.example", &[]), false));
        assert!(!is_valid(&authority.issue("b.example", &[]), true));
        assert!(!is_valid(&authority.issue("a.example", &["b.example"]), true));
        assert!(is_valid(&authority.issue("b.example", &["a.example"]), false));
    }

    #[test]
    fn common_names_match_hosts_as_in_zookeeper() {
        let matches = |name: &str, host: &str| is_name_of(name, &ServerName::try_from(host).unwrap());
        assert!(matches("Zk1.example", "zk1.example") && matches("*.example", "zk1.example"));
        assert!(matches("10.0.0.1", "10.0.0.1"));
        assert!(!matches("zk1", "zk1.example") && !matches("*.example", "a.zk1.example"));
        assert!(!matches("*.0.0.1", "10.0.0.1") && !matches("*", "zk1"));
    }
}
