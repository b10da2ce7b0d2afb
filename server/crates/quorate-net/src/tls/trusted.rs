//! `TrustedCertificates`: the certificates of a CA file or a trust store, and the verification of others with them.
//!
//! The rules are those of Java, and so of ZooKeeper. rustls refuses two kinds of certificates that Java accepts: those
//! that are in the file themselves, if they are authorities (`openssl req -x509` creates such ones) or have another
//! authority, and those with no other purpose than `anyExtendedKeyUsage`. Unlike Java, this module refuses expired
//! certificates that are in the file.

use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, DistinguishedName, Error, OtherError, RootCertStore};
use thiserror::Error;
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeIdIter, KeyUsage};
use x509_cert::Certificate;
use x509_cert::certificate::TbsCertificate;
use x509_cert::der::Decode;

use super::{Store, TlsError, provider};

/// `anyExtendedKeyUsage` (RFC 5280, section 4.2.1.12).
const ANY_PURPOSE: [usize; 5] = [2, 5, 29, 37, 0];

#[derive(Debug)]
pub struct TrustedCertificates {
    certificates: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

/// Why a certificate is refused, if rustls has no text for that.
#[derive(Debug, Error)]
pub(super) enum Unsuitable {
    #[error(
        "it belongs to an authority (CA:TRUE): issue it with basicConstraints=CA:FALSE, or add it to the trusted \
         certificates"
    )]
    Authority,
    #[error(
        "it has version 1 of X.509: create one of version 3, for example with the option -extfile of openssl x509 -req"
    )]
    Version1,
    #[error(
        "its authority has a certificate of version 1, which cannot say whether it belongs to an authority: create a \
         CA certificate of version 3, for example with openssl req -x509"
    )]
    Version1Authority,
    #[error("the name constraints of its authority do not allow all its names, or use dirName, which is not supported")]
    NameConstraints,
    #[error("{0}")]
    Other(webpki::Error),
}

impl From<Unsuitable> for CertificateError {
    fn from(reason: Unsuitable) -> CertificateError {
        CertificateError::Other(OtherError(Arc::new(reason)))
    }
}

impl TrustedCertificates {
    pub fn load(store: &Store) -> Result<TrustedCertificates, TlsError> {
        let algorithms = provider().signature_verification_algorithms;
        Ok(TrustedCertificates { certificates: store.authorities()?, roots: store.roots()?, algorithms })
    }

    #[must_use]
    pub fn certificates(&self) -> &[CertificateDer<'static>] {
        &self.certificates
    }

    /// Whether the certificate itself is in the file.
    pub(super) fn contains(&self, certificate: &CertificateDer<'_>) -> bool {
        self.certificates.iter().any(|trusted| trusted == certificate)
    }

    pub(crate) fn algorithms(&self) -> &WebPkiSupportedAlgorithms {
        &self.algorithms
    }

    /// Returns the names of the authorities.
    pub(super) fn subjects(&self) -> Vec<DistinguishedName> {
        self.roots.subjects()
    }

    /// Verifies a certificate, but not its host names.
    pub(crate) fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        usage: KeyUsage,
        now: UnixTime,
    ) -> Result<(), Error> {
        let parsed = EndEntityCert::try_from(certificate).map_err(to_certificate_error)?;
        if self.contains(certificate) {
            let certificate = Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?;
            return Ok(check_validity(certificate.tbs_certificate(), now)?);
        }
        let algorithms = self.algorithms.all;
        let roots = &self.roots.roots;
        let verified = parsed.verify_for_usage(algorithms, roots, intermediates, now, Purpose(usage), None, None);
        verified.map(drop).map_err(|error| to_certificate_error(error).into())
    }
}

/// Checks the validity period.
pub(super) fn check_validity(certificate: &TbsCertificate, now: UnixTime) -> Result<(), CertificateError> {
    let validity = certificate.validity();
    let now = Duration::from_secs(now.as_secs());
    if now < validity.not_before.to_unix_duration() {
        return Err(CertificateError::NotValidYet);
    }
    if now > validity.not_after.to_unix_duration() {
        return Err(CertificateError::Expired);
    }
    Ok(())
}

/// A purpose that `anyExtendedKeyUsage` includes.
struct Purpose(KeyUsage);

impl ExtendedKeyUsageValidator for Purpose {
    fn validate(&self, purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        match self.0.validate(purposes) {
            Err(webpki::Error::RequiredEkuNotFoundContext(found))
                if found.present.iter().any(|id| *id == ANY_PURPOSE) =>
            {
                Ok(())
            }
            result => result,
        }
    }
}

/// Converts an error as rustls does, so that clients get the same alerts.
fn to_certificate_error(error: webpki::Error) -> CertificateError {
    match error {
        webpki::Error::BadDer | webpki::Error::BadDerTime | webpki::Error::TrailingData(_) => {
            CertificateError::BadEncoding
        }
        webpki::Error::CertExpired { .. } | webpki::Error::InvalidCertValidity => CertificateError::Expired,
        webpki::Error::CertNotValidYet { .. } => CertificateError::NotValidYet,
        webpki::Error::UnknownIssuer => CertificateError::UnknownIssuer,
        webpki::Error::InvalidSignatureForPublicKey => CertificateError::BadSignature,
        webpki::Error::RequiredEkuNotFoundContext(_) => CertificateError::InvalidPurpose,
        webpki::Error::CaUsedAsEndEntity => Unsuitable::Authority.into(),
        webpki::Error::UnsupportedCertVersion => Unsuitable::Version1.into(),
        webpki::Error::NameConstraintViolation => Unsuitable::NameConstraints.into(),
        error => Unsuitable::Other(error).into(),
    }
}
