//! `Tls`: the TLS settings of a client, and advice for users when a handshake fails.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{AlertDescription, CertificateError, ClientConfig, InvalidMessage, RootCertStore};
use tokio_rustls::TlsConnector;

/// Protocol name of HTTP/2 in the TLS handshake.
const H2: &[u8] = b"h2";

const SUPPORTED_KEYS: &str = "use RSA with 2,048 to 4,096 bits, ECDSA with the curve P-256 or P-384, or Ed25519";

/// TLS settings. By default, a server needs a certificate for the host name in its address, signed by a CA that this
/// system trusts, and the client sends no certificate.
///
/// Files are read again for each connection, so certificates can be replaced while the client runs.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    ca: Option<Pem>,
    identity: Option<(Pem, Pem)>,
    server_name: Option<String>,
}

/// PEM data.
#[derive(Clone)]
enum Pem {
    File(PathBuf),
    Text(Bytes),
}

impl Tls {
    /// Trusts the CAs that this system trusts.
    #[must_use]
    pub fn new() -> Tls {
        Tls::default()
    }

    /// Trusts only the CA certificates in this PEM file.
    #[must_use]
    pub fn ca_file(mut self, path: impl Into<PathBuf>) -> Tls {
        self.ca = Some(Pem::File(path.into()));
        self
    }

    /// Trusts only these CA certificates, in PEM.
    #[must_use]
    pub fn ca_pem(mut self, text: impl Into<Bytes>) -> Tls {
        self.ca = Some(Pem::Text(text.into()));
        self
    }

    /// Sends a client certificate. The PEM file `cert` has the certificate, followed by intermediate certificates, and
    /// the PEM file `key` its private key.
    #[must_use]
    pub fn identity_files(mut self, cert: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Tls {
        self.identity = Some((Pem::File(cert.into()), Pem::File(key.into())));
        self
    }

    /// Sends a client certificate. `cert` is the certificate, followed by intermediate certificates, and `key` the
    /// private key, in PEM.
    #[must_use]
    pub fn identity_pem(mut self, cert: impl Into<Bytes>, key: impl Into<Bytes>) -> Tls {
        self.identity = Some((Pem::Text(cert.into()), Pem::Text(key.into())));
        self
    }

    /// Requires server certificates for this name instead of the host name in the server's address.
    #[must_use]
    pub fn server_name(mut self, name: impl Into<String>) -> Tls {
        self.server_name = Some(name.into());
        self
    }

    /// Creates the TLS connector. Reads files. The error is a message for users.
    pub(crate) fn connector(&self) -> Result<TlsConnector, String> {
        #[allow(deprecated, reason = "newer versions of rustls prefer AWS-LC, which takes much longer to build")]
        let provider = rustls::crypto::ring::default_provider();
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])
            .map_err(|error| error.to_string())?
            .with_root_certificates(self.trusted_roots()?);
        let mut config = match &self.identity {
            None => builder.with_no_client_auth(),
            Some((cert, key)) => {
                let chain = cert.certificates()?;
                let private = key.private_key()?;
                let pair = builder.with_client_auth_cert(chain, private);
                pair.map_err(|error| match error {
                    rustls::Error::General(_) => format!("the key in {key} cannot be used: {SUPPORTED_KEYS}"),
                    _ => format!("the certificate in {cert} and the key in {key} cannot be used: {error}"),
                })?
            }
        };
        config.alpn_protocols = vec![H2.to_vec()];
        Ok(Arc::new(config).into())
    }

    /// Returns the name that the server's certificate must have.
    pub(crate) fn server_name_for(&self, host_and_port: &str) -> Result<ServerName<'static>, String> {
        let name = self.server_name.as_deref().unwrap_or_else(|| host(host_and_port));
        ServerName::try_from(name.to_owned()).map_err(|_| format!("{name:?} is not a valid server name"))
    }

    fn trusted_roots(&self) -> Result<RootCertStore, String> {
        let mut roots = RootCertStore::empty();
        match &self.ca {
            Some(ca) => {
                for certificate in ca.certificates()? {
                    roots.add(certificate).map_err(|error| format!("{ca} cannot be used: {error}"))?;
                }
            }
            None => {
                let found = rustls_native_certs::load_native_certs();
                roots.add_parsable_certificates(found.certs);
                if roots.is_empty() {
                    let message = "this system trusts no CA: set the CA certificate of the servers (`ca`)";
                    return Err(message.to_owned());
                }
            }
        }
        Ok(roots)
    }
}

impl Pem {
    fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, String> {
        let read: Result<Vec<_>, pem::Error> = match self {
            Pem::File(path) => quorate_text::read(path)
                .map_err(pem::Error::Io)
                .and_then(|text| CertificateDer::pem_slice_iter(&text).collect()),
            Pem::Text(text) => CertificateDer::pem_slice_iter(text).collect(),
        };
        match read {
            Ok(certificates) if certificates.is_empty() => Err(format!("{self} contains no certificate")),
            Ok(certificates) => Ok(certificates),
            Err(error) => Err(format!("cannot read {self}: {error}")),
        }
    }

    fn private_key(&self) -> Result<PrivateKeyDer<'static>, String> {
        let read = match self {
            Pem::File(path) => {
                quorate_text::read(path).map_err(pem::Error::Io).and_then(|text| PrivateKeyDer::from_pem_slice(&text))
            }
            Pem::Text(text) => PrivateKeyDer::from_pem_slice(text),
        };
        read.map_err(|error| match error {
            pem::Error::NoItemsFound => format!("{self} contains no private key"),
            error => format!("cannot read {self}: {error}"),
        })
    }
}

impl fmt::Display for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Pem::File(path) => write!(f, "{}", path.display()),
            Pem::Text(_) => f.write_str("the given PEM data"),
        }
    }
}

/// Omits PEM data, which may be a key.
impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Returns the host of `host:port`, without the brackets of an IPv6 address.
pub(crate) fn host(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _port)| host);
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
}

/// Explains a TLS error, with advice; `None` for other errors.
pub(crate) fn explain(error: &io::Error) -> Option<String> {
    let error = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    let text = match error {
        rustls::Error::InvalidCertificate(error) => explain_certificate(error),
        rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            "the server does not use TLS: write its address without https://".to_owned()
        }
        rustls::Error::AlertReceived(alert) => explain_alert(*alert),
        rustls::Error::PeerIncompatible(_) => {
            format!("the server supports neither TLS 1.3 nor TLS 1.2 with ECDHE: {error}")
        }
        _ => error.to_string(),
    };
    Some(format!("TLS error: {text}"))
}

fn explain_certificate(error: &CertificateError) -> String {
    match error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "the server's certificate is signed by an authority that is not trusted: set its CA certificate (`ca`)"
                .to_owned()
        }
        CertificateError::NotValidForName => {
            "the server's certificate is for another name: use that name in the address, or set it (`server-name`)"
                .to_owned()
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            let presented: Vec<&str> = presented.iter().map(|name| strip_name_type(name)).collect();
            let expected = expected.to_str();
            let presented = presented.join(", ");
            format!(
                "the server's certificate is not for {expected}, but for {presented}: use one of its names in the \
                 address, or set the expected name (`server-name`)"
            )
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "the server's certificate has expired: renew it".to_owned()
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "the server's certificate is not valid yet: check the clocks of both machines".to_owned()
        }
        other => format!("the server's certificate is invalid: {other}"),
    }
}

/// Returns a certificate's name without its type: rustls shows `a` as `DnsName("a")`.
fn strip_name_type(name: &str) -> &str {
    let inner = name.split_once('(').and_then(|(_, rest)| rest.strip_suffix(')'));
    inner.map_or(name, |inner| inner.trim_matches('"'))
}

fn explain_alert(alert: AlertDescription) -> String {
    match alert {
        AlertDescription::CertificateRequired => {
            "the server requires a client certificate: give a certificate and its key (`cert`, `key`)".to_owned()
        }
        AlertDescription::UnknownCA => {
            "the server does not trust the CA of this client's certificate (`cert`): use a certificate of a trusted CA"
                .to_owned()
        }
        AlertDescription::CertificateExpired => "this client's certificate (`cert`) has expired: renew it".to_owned(),
        AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::CertificateRevoked
        | AlertDescription::DecryptError => {
            format!("the server rejected this client's certificate (`cert`): {alert:?}")
        }
        // TLS 1.2 has no alert for a missing certificate.
        AlertDescription::HandshakeFailure => format!(
            "the server refused the handshake: it may require a client certificate (`cert`, `key`), or lack a cipher \
             with ECDHE and AES-GCM or ChaCha20. For its key, {SUPPORTED_KEYS}"
        ),
        AlertDescription::NoApplicationProtocol => {
            "the address belongs to another API: use the gRPC address".to_owned()
        }
        other => format!("the server sent the alert {other:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_name_defaults_to_the_host() {
        let named = |tls: Tls, address| tls.server_name_for(address).map(|name| name.to_str().into_owned());
        assert_eq!(named(Tls::new(), "quorate-1.example:7181").as_deref(), Ok("quorate-1.example"));
        assert_eq!(named(Tls::new(), "10.0.0.1:7181").as_deref(), Ok("10.0.0.1"));
        assert_eq!(named(Tls::new(), "[fe80::1]:7181").as_deref(), Ok("fe80::1"));
        assert_eq!(named(Tls::new().server_name("other.example"), "10.0.0.1:7181").as_deref(), Ok("other.example"));
        assert!(named(Tls::new(), "not a name:1").is_err());
    }

    #[test]
    fn errors_name_the_unusable_file() {
        let error = |tls: Tls| tls.connector().err().expect("the settings are invalid");
        assert!(error(Tls::new().ca_file("/nonexistent/ca.pem")).contains("/nonexistent/ca.pem"));
        assert!(error(Tls::new().ca_pem("nothing")).contains("no certificate"));
        let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        assert!(error(Tls::new().ca_pem(broken)).contains("cannot be used"));
        let key = rcgen::KeyPair::generate().expect("a key");
        let params = rcgen::CertificateParams::new(vec!["localhost".to_owned()]).expect("a valid name");
        let cert = params.self_signed(&key).expect("a certificate").pem();
        let tls = Tls::new().ca_pem(cert.clone());
        assert!(error(tls.clone().identity_pem(cert.clone(), "nothing")).contains("no private key"));
        let other_key = rcgen::KeyPair::generate().expect("a key").serialize_pem();
        assert!(error(tls.clone().identity_pem(cert.clone(), other_key)).contains("cannot be used"));
        assert!(tls.identity_pem(cert, key.serialize_pem()).connector().is_ok());
    }

    #[test]
    fn debug_output_hides_keys() {
        assert!(!format!("{:?}", Tls::new().identity_pem("cert", "a secret")).contains("secret"));
    }
}
