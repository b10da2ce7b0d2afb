//! X.509 v1 certificates, which have no extensions. Some ZooKeeper clients have them, because Java and OpenSSL accept
//! them, but rustls does not. This module verifies them, for the ZooKeeper API only. A trusted authority must have
//! signed them directly, without intermediate certificates.

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error};
use x509_cert::certificate::Version;
use x509_cert::der::{Decode, Encode, Reader, SliceReader};
use x509_cert::ext::pkix::BasicConstraints;
use x509_cert::spki::AlgorithmIdentifierOwned;

use super::trusted::{TrustedCertificates, Unsuitable, check_validity};

pub(super) struct V1Certificate {
    certificate: x509_cert::Certificate,
    /// DER of the TBSCertificate, which the authority has signed.
    tbs_der: Vec<u8>,
}

impl V1Certificate {
    /// Returns `None` for other versions of X.509.
    pub(super) fn read(der: &CertificateDer<'_>) -> Option<V1Certificate> {
        let certificate = x509_cert::Certificate::from_der(der).ok()?;
        let tbs_der = SliceReader::new(der).ok()?.sequence(|fields| -> Result<Vec<u8>, x509_cert::der::Error> {
            let tbs_der = fields.tlv_bytes()?.to_vec();
            fields.drain(fields.remaining_len())?;
            Ok(tbs_der)
        });
        let is_v1 = certificate.tbs_certificate().version() == Version::V1;
        is_v1.then_some(V1Certificate { certificate, tbs_der: tbs_der.ok()? })
    }

    /// Returns the DER of the SubjectPublicKeyInfo.
    pub(super) fn public_key(&self) -> Option<Vec<u8>> {
        self.certificate.tbs_certificate().subject_public_key_info().to_der().ok()
    }

    /// Checks the validity period, and that one of the authorities has signed the certificate. `der` is the certificate.
    pub(super) fn verify(
        &self,
        der: &CertificateDer<'_>,
        trusted: &TrustedCertificates,
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let tbs = self.certificate.tbs_certificate();
        check_validity(tbs, now)?;
        if trusted.contains(der) {
            return Ok(());
        }
        let signature_algorithm = algorithm_id(self.certificate.signature_algorithm());
        let matches = |algorithm: &&&dyn SignatureVerificationAlgorithm| {
            Some(algorithm.signature_alg_id().as_ref()) == signature_algorithm.as_deref()
        };
        let matching: Vec<_> = trusted.algorithms().all.iter().filter(matches).copied().collect();
        let signature = self.certificate.signature().raw_bytes();
        let parsed = trusted.certificates().iter().filter_map(|der| x509_cert::Certificate::from_der(der).ok());
        let issuers: Vec<_> = parsed
            .filter(|issuer| issuer.tbs_certificate().subject() == tbs.issuer())
            .filter(|issuer| is_signed_by(issuer, &matching, &self.tbs_der, signature))
            .collect();
        let is_authority = |issuer: &x509_cert::Certificate| {
            let constraints = issuer.tbs_certificate().get_extension::<BasicConstraints>();
            matches!(constraints, Ok(Some((_, BasicConstraints { ca: true, .. }))))
        };
        if issuers.iter().any(is_authority) {
            return Ok(());
        }
        let has_v1_issuer = issuers.iter().any(|issuer| issuer.tbs_certificate().version() == Version::V1);
        Err(if has_v1_issuer { Unsuitable::Version1Authority.into() } else { CertificateError::UnknownIssuer })
    }

    /// Verifies the signature of a handshake message.
    pub(super) fn verify_message(
        &self,
        message: &[u8],
        signature: &DigitallySignedStruct,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<HandshakeSignatureValid, Error> {
        let candidates = algorithms.mapping.iter().find(|(scheme, _)| *scheme == signature.scheme);
        let candidates = candidates.map_or(&[][..], |(_, algorithms)| algorithms);
        match is_signed_by(&self.certificate, candidates, message, signature.signature()) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }
}

/// Whether `signer` has signed `message` with one of these algorithms.
fn is_signed_by(
    signer: &x509_cert::Certificate,
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = signer.tbs_certificate().subject_public_key_info();
    let key_algorithm = algorithm_id(&key.algorithm);
    let mut matching =
        algorithms.iter().filter(|algorithm| Some(algorithm.public_key_alg_id().as_ref()) == key_algorithm.as_deref());
    matching.any(|algorithm| algorithm.verify_signature(key.subject_public_key.raw_bytes(), message, signature).is_ok())
}

/// Returns the DER of an AlgorithmIdentifier as rustls has it, without the outer SEQUENCE.
fn algorithm_id(algorithm: &AlgorithmIdentifierOwned) -> Option<Vec<u8>> {
    let der = algorithm.to_der().ok()?;
    let content = SliceReader::new(&der).ok()?.sequence(|fields| -> Result<Vec<u8>, x509_cert::der::Error> {
        Ok(fields.read_slice(fields.remaining_len())?.to_vec())
    });
    content.ok()
}
