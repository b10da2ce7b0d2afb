//! TLS to the servers of keys. Accepts the certificates that `curl` accepts with the same CA file.

use std::path::Path;
use std::sync::Arc;

use quorate_net::tls::server_verifier::ServerVerifier;
use quorate_net::tls::trusted::TrustedCertificates;
use quorate_net::tls::{self, Store, TlsError};
use rustls::{ClientConfig, RootCertStore};

/// Returns the settings for servers with a certificate of `ca`, or of the CAs of this system. Reads files.
pub(crate) fn config(ca: Option<&Path>) -> Result<ClientConfig, String> {
    // Unlike clients of Quorate, an identity provider may lack TLS 1.3.
    let builder = ClientConfig::builder_with_provider(tls::provider())
        .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])
        .map_err(|error| error.to_string())?;
    let Some(ca) = ca else {
        let builder = builder.with_root_certificates(system_roots()?);
        return Ok(builder.with_no_client_auth());
    };
    // The file can also have the certificate of the server itself.
    let trusted = TrustedCertificates::load(&Store::from(ca)).map_err(|error| error.to_string())?;
    let verifier = ServerVerifier { trusted, checks_dialed_host: true, accepts_common_name: true };
    Ok(builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)).with_no_client_auth())
}

/// Checks that the certificates in `ca` can be used.
pub(crate) fn check(ca: &Path) -> Result<(), TlsError> {
    Store::from(ca).roots().map(|_roots| ())
}

fn system_roots() -> Result<RootCertStore, String> {
    let found = rustls_native_certs::load_native_certs();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    if roots.is_empty() {
        let reason = "this system has no CA certificates: install the package `ca-certificates`, or set `keys_ca`";
        return Err(reason.to_owned());
    }
    Ok(roots)
}
