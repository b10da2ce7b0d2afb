//! `Store`: a file with certificates and keys, in PEM or a Java format.

mod java;

use std::fmt;
use std::path::{Path, PathBuf};

use p12_keystore::{KeyStore, KeyStoreEntry, Pkcs12ImportPolicy};
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, pem};
use x509_cert::der::{Decode, SecretDocument};

use super::TlsError;

/// First and last line of an encrypted private key in PEM.
const ENCRYPTED_KEY: &str = "-----BEGIN ENCRYPTED PRIVATE KEY-----";
const ENCRYPTED_KEY_END: &str = "-----END ENCRYPTED PRIVATE KEY-----";

/// First byte of a PKCS #12 file, which is in DER.
const DER_SEQUENCE: u8 = 0x30;

/// A file with certificates, private keys, or both: PEM, JKS or PKCS #12. The first bytes determine the format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Store {
    pub path: PathBuf,
    pub password: Option<Password>,
}

/// Password of a store.
#[derive(Clone, PartialEq, Eq)]
pub enum Password {
    Text(String),
    /// The content of this file. It is read with the store, because both may change together.
    InFile(PathBuf),
}

enum Entry {
    /// A private key, with its certificate chain.
    Key(PrivateKeyDer<'static>, Vec<CertificateDer<'static>>),
    /// A trusted certificate.
    Trusted(CertificateDer<'static>),
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Password::Text(_) => f.write_str("a password"),
            Password::InFile(path) => write!(f, "the password in {}", path.display()),
        }
    }
}

impl From<PathBuf> for Store {
    fn from(path: PathBuf) -> Store {
        Store { path, password: None }
    }
}

impl From<&Path> for Store {
    fn from(path: &Path) -> Store {
        path.to_owned().into()
    }
}

impl Store {
    /// Returns the files that the content depends on.
    pub fn paths(&self) -> impl Iterator<Item = PathBuf> {
        let password_file = match &self.password {
            Some(Password::InFile(path)) => Some(path.clone()),
            Some(Password::Text(_)) | None => None,
        };
        [self.path.clone()].into_iter().chain(password_file)
    }

    /// Returns the certificates of a PEM file, or the chain of the private key in a key store.
    pub fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let certificates = match self.entries()? {
            None => self.certificates_in_pem()?,
            Some(entries) => entries.into_iter().find_map(Entry::chain).unwrap_or_default(),
        };
        if certificates.is_empty() { Err(TlsError::NoCertificate(self.path.clone())) } else { Ok(certificates) }
    }

    pub fn key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        let missing = || TlsError::NoKey(self.path.clone());
        if let Some(entries) = self.entries()? {
            return entries.into_iter().find_map(Entry::key).ok_or_else(missing);
        }
        let text = self.read_pem()?;
        let text = String::from_utf8_lossy(&text);
        if let Some(key) = text.find(ENCRYPTED_KEY).map(|begin| &text[begin..]) {
            let end = key.find(ENCRYPTED_KEY_END).map_or(key.len(), |end| end + ENCRYPTED_KEY_END.len());
            return self.decrypt(&key[..end]);
        }
        PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|reason| match reason {
            pem::Error::NoItemsFound => missing(),
            reason => TlsError::File { path: self.path.clone(), reason },
        })
    }

    /// Returns the trusted certificates.
    pub(crate) fn authorities(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let authorities = match self.entries()? {
            None => self.certificates_in_pem()?,
            Some(entries) => entries.into_iter().filter_map(Entry::trusted).collect(),
        };
        if authorities.is_empty() { Err(TlsError::NoCertificate(self.path.clone())) } else { Ok(authorities) }
    }

    /// Returns the trusted certificates in the format of rustls' verifiers.
    pub fn roots(&self) -> Result<RootCertStore, TlsError> {
        let mut roots = RootCertStore::empty();
        for certificate in self.authorities()? {
            roots.add(certificate).map_err(|error| TlsError::unusable(&self.path, error))?;
        }
        Ok(roots)
    }

    fn read_pem(&self) -> Result<Vec<u8>, TlsError> {
        quorate_text::read(&self.path).map_err(|error| self.unreadable(error))
    }

    fn unreadable(&self, error: std::io::Error) -> TlsError {
        TlsError::File { path: self.path.clone(), reason: pem::Error::Io(error) }
    }

    fn password(&self) -> Result<String, TlsError> {
        match &self.password {
            None => Ok(String::new()),
            Some(Password::Text(password)) => Ok(password.clone()),
            Some(Password::InFile(path)) => {
                let text = quorate_text::read_to_string(path).map_err(|error| TlsError::unusable(path, error))?;
                Ok(text.trim_end_matches(['\r', '\n']).to_owned())
            }
        }
    }

    fn certificates_in_pem(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let certificates: Result<_, _> = CertificateDer::pem_slice_iter(&self.read_pem()?).collect();
        certificates.map_err(|reason| TlsError::File { path: self.path.clone(), reason })
    }

    /// Returns the entries of a key store; `None` for a PEM file.
    fn entries(&self) -> Result<Option<Vec<Entry>>, TlsError> {
        let bytes = quorate_text::read_text_or_binary(&self.path).map_err(|error| self.unreadable(error))?;
        if java::is_jks(&bytes) {
            let entries = java::entries(&bytes, &self.password()?);
            return entries.map(Some).map_err(|reason| TlsError::unusable(&self.path, reason));
        }
        if bytes.first() != Some(&DER_SEQUENCE) {
            return Ok(None);
        }
        let store = KeyStore::from_pkcs12(&bytes, &self.password()?, Pkcs12ImportPolicy::Relaxed);
        let store =
            store.map_err(|error| TlsError::unusable(&self.path, format!("invalid PKCS #12 key store: {error}")))?;
        let certificate = |certificate: &p12_keystore::Certificate| CertificateDer::from(certificate.as_der().to_vec());
        let entry = |entry: &KeyStoreEntry| match entry {
            KeyStoreEntry::PrivateKeyChain(chain) => {
                let key = PrivatePkcs8KeyDer::from(chain.key().as_der().to_vec());
                Some(Entry::Key(key.into(), chain.certs().iter().map(certificate).collect()))
            }
            KeyStoreEntry::Certificate(trusted) => Some(Entry::Trusted(certificate(trusted))),
            KeyStoreEntry::Secret(_) => None,
        };
        Ok(Some(store.entries().filter_map(|(_, found)| entry(found)).collect()))
    }

    fn decrypt(&self, pem: &str) -> Result<PrivateKeyDer<'static>, TlsError> {
        let unusable = |reason: String| TlsError::unusable(&self.path, format!("private key: {reason}"));
        let (_, document) = SecretDocument::from_pem(pem).map_err(|error| unusable(error.to_string()))?;
        let encrypted = pkcs8::EncryptedPrivateKeyInfoRef::from_der(document.as_bytes());
        let encrypted = encrypted.map_err(|error| unusable(error.to_string()))?;
        let key = encrypted.decrypt(self.password()?).map_err(|error| unusable(error.to_string()))?;
        Ok(PrivatePkcs8KeyDer::from(key.as_bytes().to_vec()).into())
    }
}

impl Entry {
    fn key(self) -> Option<PrivateKeyDer<'static>> {
        match self {
            Entry::Key(key, _) => Some(key),
            Entry::Trusted(_) => None,
        }
    }

    fn chain(self) -> Option<Vec<CertificateDer<'static>>> {
        match self {
            Entry::Key(_, chain) => Some(chain),
            Entry::Trusted(_) => None,
        }
    }

    /// As in Java, the certificate of a private key is trusted, too.
    fn trusted(self) -> Option<CertificateDer<'static>> {
        match self {
            Entry::Key(_, chain) => chain.into_iter().next(),
            Entry::Trusted(certificate) => Some(certificate),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
