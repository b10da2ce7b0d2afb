//! TLS settings of the HTTP and gRPC APIs.

use std::path::Path;

use quorate_net::tls::{ClientVerification, TlsFiles};

use super::{ClientAuth, ConfigError, Settings};

/// TLS settings of a server or a gateway.
#[derive(Clone, Copy, Debug)]
pub struct TlsSettings<'a> {
    pub cert: Option<&'a Path>,
    pub key: Option<&'a Path>,
    pub client_ca: Option<&'a Path>,
    pub client_auth: Option<ClientAuth>,
}

impl<'a> From<&'a Settings> for TlsSettings<'a> {
    fn from(settings: &'a Settings) -> TlsSettings<'a> {
        TlsSettings {
            cert: settings.tls_cert.as_deref(),
            key: settings.tls_key.as_deref(),
            client_ca: settings.tls_client_ca.as_deref(),
            client_auth: settings.tls_client_auth,
        }
    }
}

/// Returns the TLS files of the HTTP and gRPC APIs; `None` without TLS.
pub fn tls_files(settings: TlsSettings<'_>) -> Result<Option<TlsFiles>, ConfigError> {
    let TlsSettings { cert, key, client_ca, client_auth } = settings;
    let incomplete = |setting, value: &str, reason: &str| {
        Err(ConfigError::Invalid { setting, value: value.to_owned(), reason: reason.to_owned() })
    };
    match (cert, key) {
        (Some(cert), Some(key)) => {
            if client_ca.is_none() && client_auth.is_some() {
                return incomplete(
                    "tls_client_auth",
                    "set",
                    "it needs `tls_client_ca`, the CA certificate for verifying clients",
                );
            }
            let is_required = client_auth.unwrap_or_default() == ClientAuth::Required;
            let clients = client_ca.map(|ca| ClientVerification { ca: ca.into(), is_required });
            Ok(Some(TlsFiles { cert: cert.into(), key: key.into(), clients }))
        }
        (Some(_), None) => incomplete("tls_key", "missing", "the certificate in tls_cert needs its private key"),
        (None, Some(_)) => incomplete("tls_cert", "missing", "the private key in tls_key needs its certificate"),
        (None, None) if client_ca.is_some() || client_auth.is_some() => {
            incomplete("tls_cert", "missing", "client certificates need a server certificate")
        }
        (None, None) => Ok(None),
    }
}

/// Whether clients without a valid certificate are rejected.
#[must_use]
pub fn requires_client_certificates(files: Option<&TlsFiles>) -> bool {
    files.and_then(|files| files.clients.as_ref()).is_some_and(|clients| clients.is_required)
}
