//! `CertificateAuthority`: issues certificates while a test runs.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use quorate_net::tls::provider;
use rcgen::{
    BasicConstraints, Certificate, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, IsCa, KeyPair,
};
use tempfile::TempDir;
use tokio_rustls::rustls::{ClientConfig, ConfigBuilder, ServerConfig, WantsVerifier};

/// Number of authorities that this process has created.
static COUNT: AtomicU64 = AtomicU64::new(0);

/// A certificate authority, and a directory with the CA certificate and the issued certificates.
pub struct CertificateAuthority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    dir: TempDir,
}

/// A certificate and its private key, as PEM files.
#[derive(Clone, Debug)]
pub struct CertificateFiles {
    pub cert: PathBuf,
    pub key: PathBuf,
}

impl CertificateAuthority {
    /// Creates an authority.
    ///
    /// # Panics
    /// If the file of its certificate cannot be written.
    #[must_use]
    pub fn new() -> CertificateAuthority {
        let mut params = CertificateParams::new(Vec::new()).expect("an empty list of names is valid");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        // Clients look up the issuer of a certificate by name. With two authorities of the same name, they could check
        // a signature with the wrong key.
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        params.distinguished_name.push(DnType::CommonName, format!("authority {number}"));
        let key = KeyPair::generate().expect("the system gives random numbers");
        let issuer = CertifiedIssuer::self_signed(params, key).expect("the authority's key can sign");
        let authority = CertificateAuthority { issuer, dir: tempfile::tempdir().expect("a temporary directory") };
        std::fs::write(authority.ca(), authority.pem()).expect("the CA certificate can be written");
        authority
    }

    /// The file of the CA certificate.
    #[must_use]
    pub fn ca(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    /// The CA certificate.
    #[must_use]
    pub fn pem(&self) -> String {
        self.issuer.pem()
    }

    /// The directory with the CA certificate and the issued certificates.
    #[must_use]
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Issues a certificate for a host, in new files named after the host.
    ///
    /// # Panics
    /// If the files cannot be written.
    #[must_use]
    pub fn issue(&self, host: &str) -> CertificateFiles {
        let files = self.files(host);
        self.reissue(host, &files);
        files
    }

    /// Replaces the files with a new certificate for a host. The certificate is written first, then the key.
    ///
    /// # Panics
    /// If the files cannot be written.
    pub fn reissue(&self, host: &str, files: &CertificateFiles) {
        let key = KeyPair::generate().expect("the system gives random numbers");
        let cert = params_for(host).signed_by(&key, &self.issuer).expect("the authority's key can sign");
        write(&cert, &key, files);
    }

    /// Issues a certificate for a host, in new files named after the host, with changed parameters.
    ///
    /// # Panics
    /// If the files cannot be written.
    #[must_use]
    pub fn issue_with(&self, host: &str, change: impl FnOnce(&mut CertificateParams)) -> CertificateFiles {
        let files = self.files(host);
        let mut params = params_for(host);
        let key = KeyPair::generate().expect("the system gives random numbers");
        change(&mut params);
        write(&params.signed_by(&key, &self.issuer).expect("the authority's key can sign"), &key, &files);
        files
    }

    /// Creates a certificate for a host that is its own authority, as `openssl req -x509` does, in new files with this
    /// name. It has a common name, but no subjectAltName.
    ///
    /// # Panics
    /// If the files cannot be written.
    #[must_use]
    pub fn self_signed(&self, name: &str, host: &str) -> CertificateFiles {
        let files = self.files(name);
        let mut params = params_for(host);
        let key = KeyPair::generate().expect("the system gives random numbers");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.subject_alt_names.clear();
        write(&params.self_signed(&key).expect("the key can sign"), &key, &files);
        files
    }

    fn files(&self, name: &str) -> CertificateFiles {
        let file = |kind: &str| self.dir.path().join(format!("{name}-{kind}.pem"));
        CertificateFiles { cert: file("cert"), key: file("key") }
    }
}

fn params_for(host: &str) -> CertificateParams {
    let mut params = CertificateParams::new(vec![host.to_owned()]).expect("a valid host name");
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "Example, Inc.");
    params.distinguished_name.push(DnType::CommonName, host);
    params
}

fn write(cert: &Certificate, key: &KeyPair, files: &CertificateFiles) {
    std::fs::write(&files.cert, cert.pem()).expect("the certificate can be written");
    std::fs::write(&files.key, key.serialize_pem()).expect("the key can be written");
}

impl Default for CertificateAuthority {
    fn default() -> CertificateAuthority {
        CertificateAuthority::new()
    }
}

/// Begins the TLS configuration of a test's own client.
pub fn tls_client() -> ConfigBuilder<ClientConfig, WantsVerifier> {
    ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().expect("ring supports them")
}

/// Begins the TLS configuration of a test's own server.
pub fn tls_server() -> ConfigBuilder<ServerConfig, WantsVerifier> {
    ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().expect("ring supports them")
}
