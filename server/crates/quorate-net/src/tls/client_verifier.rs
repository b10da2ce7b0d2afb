//! `ClientVerifier`: verifies the certificates of clients, and of servers that connect.

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use webpki::KeyUsage;

use super::trusted::TrustedCertificates;
use super::x509_v1::V1Certificate;

#[derive(Debug)]
pub(super) struct ClientVerifier {
    trusted: TrustedCertificates,
    /// The names of the trusted authorities, by which clients choose a certificate.
    subjects: Vec<DistinguishedName>,
    /// Whether to reject clients without a certificate.
    is_required: bool,
    accepts_x509_v1: bool,
}

impl ClientVerifier {
    pub(super) fn new(trusted: TrustedCertificates, is_required: bool, accepts_x509_v1: bool) -> ClientVerifier {
        ClientVerifier { subjects: trusted.subjects(), trusted, is_required, accepts_x509_v1 }
    }

    /// Returns `None` for other versions of X.509, and if this API does not accept version 1.
    fn read_v1(&self, certificate: &CertificateDer<'_>) -> Option<V1Certificate> {
        if self.accepts_x509_v1 { V1Certificate::read(certificate) } else { None }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match self.read_v1(end_entity) {
            None => self.trusted.verify(end_entity, intermediates, KeyUsage::client_auth(), now)?,
            Some(certificate) => certificate.verify(end_entity, &self.trusted, now)?,
        }
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.read_v1(cert) {
            None => verify_tls12_signature(message, cert, dss, self.trusted.algorithms()),
            Some(certificate) => certificate.verify_message(message, dss, self.trusted.algorithms()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // TLS 1.3 forbids these schemes for handshake messages (RFC 8446, 4.2.3).
        let is_forbidden = matches!(
            dss.scheme,
            SignatureScheme::RSA_PKCS1_SHA256 | SignatureScheme::RSA_PKCS1_SHA384 | SignatureScheme::RSA_PKCS1_SHA512
        );
        match self.read_v1(cert) {
            None => verify_tls13_signature(message, cert, dss, self.trusted.algorithms()),
            Some(_) if is_forbidden => Err(CertificateError::BadSignature.into()),
            Some(certificate) => certificate.verify_message(message, dss, self.trusted.algorithms()),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trusted.algorithms().supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, CertifiedIssuer, DnType, KeyPair, SigningKey as _};
    use x509_cert::Certificate;
    use x509_cert::der::asn1::{AnyRef, BitString};
    use x509_cert::der::pem::LineEnding;
    use x509_cert::der::{Decode, Encode, EncodePem, Tag};

    use super::*;
    use crate::tls::{Store, refusal};

    /// Returns the certificate as one of version 1, which has no extensions.
    fn to_version_1(certificate: &CertificateDer<'_>, issuer: &KeyPair) -> CertificateDer<'static> {
        let sequence = |parts: &[Vec<u8>]| AnyRef::new(Tag::Sequence, &parts.concat()).unwrap().to_der().unwrap();
        let certificate = Certificate::from_der(certificate).unwrap();
        let algorithm = certificate.signature_algorithm().to_der().unwrap();
        let tbs = certificate.tbs_certificate();
        let tbs = sequence(&[
            tbs.serial_number().to_der().unwrap(),
            algorithm.clone(),
            tbs.issuer().to_der().unwrap(),
            tbs.validity().to_der().unwrap(),
            tbs.subject().to_der().unwrap(),
            tbs.subject_public_key_info().to_der().unwrap(),
        ]);
        let signature = BitString::from_bytes(&issuer.sign(&tbs).unwrap()).unwrap().to_der().unwrap();
        sequence(&[tbs, algorithm, signature]).into()
    }

    #[test]
    fn explains_refused_certificates_of_version_1() {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.distinguished_name.push(DnType::CommonName, "authority");
        let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let client = CertificateParams::new(Vec::new()).unwrap().signed_by(&KeyPair::generate().unwrap(), &authority);
        let [authority, client] =
            [authority.der(), client.unwrap().der()].map(|certificate| to_version_1(certificate, authority.key()));
        let file = tempfile::NamedTempFile::new().unwrap();
        let verify = |trusted: &CertificateDer<'_>, accepts_x509_v1: bool| {
            std::fs::write(file.path(), Certificate::from_der(trusted).unwrap().to_pem(LineEnding::LF).unwrap())
                .unwrap();
            let trusted = TrustedCertificates::load(&Store::from(file.path())).unwrap();
            let verifier = ClientVerifier::new(trusted, true, accepts_x509_v1);
            match verifier.verify_client_cert(&client, &[], UnixTime::now()) {
                Ok(_) => "accepted".to_owned(),
                Err(Error::InvalidCertificate(reason)) => refusal::explain_certificate(&reason),
                Err(error) => panic!("{error}"),
            }
        };
        assert!(verify(&authority, true).contains("its authority has a certificate of version 1"));
        assert!(verify(&authority, false).contains("it has version 1"));
        // The certificate itself is trusted.
        assert_eq!(verify(&client, true), "accepted");
    }
}
