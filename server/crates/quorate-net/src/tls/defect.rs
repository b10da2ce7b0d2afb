//! `Defect`: why the other servers of an ensemble would refuse the certificate of this one.
//!
//! Open connections outlast a renewal, so a wrong certificate would show only at the next restart, perhaps months
//! later. Hence a server verifies its own certificate, on the assumption that the others trust what it trusts.

use std::fmt;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, Error};
use webpki::{EndEntityCert, KeyUsage};
use x509_cert::Certificate;
use x509_cert::der::{Decode as _, Encode as _};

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
        if is_self_signed(certificate, trusted) && !trusted.contains(certificate) {
            return None;
        }
        let verify = |usage| trusted.verify(certificate, intermediates, usage, UnixTime::now());
        match verify(KeyUsage::server_auth()).and_then(|()| verify(KeyUsage::client_auth())) {
            Err(Error::InvalidCertificate(reason)) => Some(Defect(reason)),
            Ok(()) | Err(_) => None,
        }
    }

    /// Whether it holds even if the other servers trust other CAs than this one.
    #[must_use]
    pub fn is_certain(&self) -> bool {
        self.0 != CertificateError::UnknownIssuer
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

fn is_self_signed(der: &CertificateDer<'_>, trusted: &TrustedCertificates) -> bool {
    let Ok(certificate) = Certificate::from_der(der) else { return false };
    let Ok(content) = certificate.tbs_certificate().to_der() else { return false };
    let Ok(signer) = EndEntityCert::try_from(der) else { return false };
    let signature = certificate.signature().raw_bytes();
    trusted.algorithms().all.iter().any(|algorithm| signer.verify_signature(*algorithm, &content, signature).is_ok())
}

#[cfg(test)]
mod tests {
    use quorate_fixtures::authority::Authority;
    use rcgen::{CertificateParams, CertifiedIssuer, KeyPair};

    use super::*;
    use crate::tls::Store;

    #[test]
    fn only_its_own_signature_exempts_a_certificate() {
        let trusted = TrustedCertificates::load(&Store::from(Authority::new().ca())).unwrap();
        // Both certificates have the default name, as subject and as issuer.
        let issuer = CertifiedIssuer::self_signed(CertificateParams::default(), KeyPair::generate().unwrap()).unwrap();
        let issued = CertificateParams::default().signed_by(&KeyPair::generate().unwrap(), &issuer).unwrap();
        assert!(Defect::find(std::slice::from_ref(issuer.der()), &trusted).is_none());
        assert!(Defect::find(std::slice::from_ref(issued.der()), &trusted).is_some());
    }
}
