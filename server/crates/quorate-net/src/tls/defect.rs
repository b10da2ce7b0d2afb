//! `Defect`: why the other servers of an ensemble would refuse the certificate of this one.
//!
//! Open connections outlast a renewal, so a wrong certificate would show only at the next restart, perhaps months
//! later. Hence a server verifies its own certificate, on the assumption that the others trust what it trusts.

use std::fmt;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, Error};
use webpki::KeyUsage;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

use super::refusal;
use super::trusted::TrustedCertificates;

#[derive(Clone, Debug)]
pub struct Defect(CertificateError);

impl Defect {
    /// Verifies a certificate with its intermediate certificates, for both ends of a connection. Ignores host names.
    #[must_use]
    pub fn find(chain: &[CertificateDer<'_>], trusted: &TrustedCertificates) -> Option<Defect> {
        let (certificate, intermediates) = chain.split_first()?;
        // Only the others have to list such a certificate.
        if is_self_issued(certificate) && !trusted.contains(certificate) {
            return None;
        }
        let verify = |usage| trusted.verify(certificate, intermediates, usage, UnixTime::now());
        match verify(KeyUsage::server_auth()).and_then(|()| verify(KeyUsage::client_auth())) {
            Err(Error::InvalidCertificate(reason)) => Some(Defect(reason)),
            Ok(()) | Err(_) => None,
        }
    }

    /// Whether it depends on the clock, which may be wrong while a host starts.
    #[must_use]
    pub fn depends_on_time(&self) -> bool {
        matches!(self.0, CertificateError::Expired | CertificateError::NotValidYet)
    }
}

impl fmt::Display for Defect {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = refusal::explain_certificate(&self.0);
        let remedy = match self.0 {
            CertificateError::UnknownIssuer => ": append its intermediate certificates, or add its CA to peer_tls_ca",
            _ => "",
        };
        write!(formatter, "other servers would refuse this certificate, because {reason}{remedy}")
    }
}

fn is_self_issued(certificate: &CertificateDer<'_>) -> bool {
    let Ok(certificate) = Certificate::from_der(certificate) else { return false };
    certificate.tbs_certificate().issuer() == certificate.tbs_certificate().subject()
}
