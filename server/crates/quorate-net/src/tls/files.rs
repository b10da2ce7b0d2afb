//! Certificate files of a listener, and their errors.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::pki_types::pem;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use thiserror::Error;

use super::client_verifier::ClientVerifier;
use super::trusted::TrustedCertificates;
use super::x509_v1::V1Certificate;
use super::{Store, TlsProfile, provider};

const UNSUPPORTED_KEY: &str = "the key is invalid or not supported: \
    use RSA with 2,048 to 4,096 bits, ECDSA with the curve P-256 or P-384, or Ed25519";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// Server certificate, followed by intermediate certificates.
    pub cert: Store,
    /// Private key of the certificate.
    pub key: Store,
    /// `None` to request no certificates from clients.
    pub clients: Option<ClientVerification>,
}

/// Verification of client certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientVerification {
    /// CA certificate for verifying clients.
    pub ca: Store,
    /// Whether to reject clients without a certificate. Invalid certificates are always rejected.
    pub is_required: bool,
}

#[derive(Debug, Error)]
pub enum TlsError {
    #[error("cannot read {}: {reason}", path.display())]
    File { path: PathBuf, reason: pem::Error },
    #[error("{} has no certificate", .0.display())]
    NoCertificate(PathBuf),
    #[error("{} has no private key", .0.display())]
    NoKey(PathBuf),
    #[error("the private key in {} does not match the certificate in {}", key.display(), cert.display())]
    Mismatch { cert: PathBuf, key: PathBuf },
    /// A certificate or a key is invalid or unsupported.
    #[error("cannot use {}: {reason}", path.display())]
    Unusable { path: PathBuf, reason: String },
}

impl TlsError {
    pub fn unusable(path: &Path, reason: impl fmt::Display) -> TlsError {
        TlsError::Unusable { path: path.to_owned(), reason: reason.to_string() }
    }
}

impl TlsFiles {
    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        let ca = self.clients.iter().map(|clients| &clients.ca);
        [&self.cert, &self.key].into_iter().chain(ca).flat_map(Store::paths).collect()
    }

    /// Returns the rustls configuration of a listener with this profile.
    pub fn server_config(&self, profile: &TlsProfile) -> Result<ServerConfig, TlsError> {
        let provider = provider();
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(profile.versions)
            .map_err(|error| TlsError::unusable(&self.cert.path, error))?;
        let builder = match &self.clients {
            None => builder.with_no_client_auth(),
            Some(ClientVerification { ca, is_required }) => {
                let trusted = TrustedCertificates::load(ca)?;
                let verifier = ClientVerifier::new(trusted, *is_required, profile.accepts_x509_v1);
                builder.with_client_cert_verifier(Arc::new(verifier))
            }
        };
        let chain = self.cert.certificates()?;
        let key = self.key.key()?;
        let key_pair_error = |error| key_pair_error(&self.cert, &self.key, error);
        let version_1 = if profile.accepts_x509_v1 { V1Certificate::read(&chain[0]) } else { None };
        let mut config = match version_1 {
            None => builder.with_single_cert(chain, key).map_err(key_pair_error)?,
            Some(certificate) => {
                let key = provider.key_provider.load_private_key(key).map_err(key_pair_error)?;
                if key.public_key().is_some_and(|public| certificate.public_key().as_deref() != Some(public.as_ref())) {
                    return Err(key_pair_error(rustls::InconsistentKeys::KeyMismatch.into()));
                }
                builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key))))
            }
        };
        config.alpn_protocols = profile.protocols.iter().map(|protocol| protocol.to_vec()).collect();
        Ok(config)
    }
}

/// Converts rustls' error about a certificate and its private key. The result names the file at fault.
pub fn key_pair_error(cert: &Store, key: &Store, error: rustls::Error) -> TlsError {
    match error {
        rustls::Error::InconsistentKeys(_) => TlsError::Mismatch { cert: cert.path.clone(), key: key.path.clone() },
        rustls::Error::InvalidCertificate(_) => TlsError::unusable(&cert.path, error),
        rustls::Error::General(_) => TlsError::unusable(&key.path, UNSUPPORTED_KEY),
        _ => TlsError::unusable(&key.path, error),
    }
}
