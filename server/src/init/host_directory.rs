//! `HostDirectory`: the files that one host needs. They include no secret of another host, and none of the operator.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use toml_edit::DocumentMut;

use super::authority::{self, Authority};
use super::configuration::Configuration;
use super::host::Host;
use super::issuer::Issuer;
use super::new_files;
use super::operator_directory::{CA_CERTIFICATE, OperatorDirectory};

const AUTH_FILE: &str = "auth.toml";

pub(crate) struct HostDirectory(PathBuf);

impl HostDirectory {
    pub(super) fn at(path: PathBuf) -> HostDirectory {
        HostDirectory(path)
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn certificate(&self) -> PathBuf {
        self.0.join("server.pem")
    }

    pub(crate) fn key(&self) -> PathBuf {
        self.0.join("server.key")
    }

    pub(crate) fn ca_certificate(&self) -> PathBuf {
        self.0.join(CA_CERTIFICATE)
    }

    pub(crate) fn auth_file(&self) -> PathBuf {
        self.0.join(AUTH_FILE)
    }

    pub(super) fn public_token_key(&self, issuer: Issuer) -> PathBuf {
        self.0.join(issuer.public_key_name())
    }

    pub(super) fn configuration(&self) -> PathBuf {
        self.0.join("quorate.toml")
    }

    /// Creates the directory, with a new key, a certificate for these names, and the certificate of the CA.
    pub(super) fn create(
        &self,
        names: &[Host],
        authority: &Authority,
        operator: &OperatorDirectory,
    ) -> anyhow::Result<()> {
        new_files::create_private_directory(&self.0)?;
        let key = authority::generate_key()?;
        new_files::write_secret(&self.key(), key.serialize_pem())?;
        new_files::write_public(&self.certificate(), authority.issue(names, &key)?.pem)?;
        new_files::copy(&operator.ca_certificate(), &self.ca_certificate())
    }

    /// Writes an auth file that accepts the tokens that the operator signs.
    pub(super) fn write_auth_file(&self, operator: &OperatorDirectory) -> anyhow::Result<()> {
        new_files::write_public(&self.auth_file(), Issuer::INITIAL.map(Issuer::settings).concat())?;
        for issuer in Issuer::INITIAL {
            new_files::copy(&operator.public_token_key(issuer), &self.public_token_key(issuer))?;
        }
        Ok(())
    }

    /// Takes the auth file and the keys for tokens from another host. The user may have changed both.
    pub(super) fn copy_auth_file(&self, other: &HostDirectory) -> anyhow::Result<()> {
        new_files::copy(&other.auth_file(), &self.auth_file())?;
        let cannot_read = || format!("cannot read the directory {}", other.0.display());
        for entry in fs::read_dir(&other.0).with_context(cannot_read)? {
            let name = PathBuf::from(entry.with_context(cannot_read)?.file_name());
            if name.extension().is_some_and(|extension| extension == "pub") {
                new_files::copy(&other.0.join(&name), &self.0.join(&name))?;
            }
        }
        Ok(())
    }

    /// Returns the auth file with this issuer added; `None` if it has the issuer.
    pub(super) fn auth_file_with(&self, issuer: Issuer) -> anyhow::Result<Option<String>> {
        let file = self.auth_file();
        let cannot_read = || format!("cannot read {}", file.display());
        let text = quorate_text::read_to_string(&file).with_context(cannot_read)?;
        let document: DocumentMut = text.parse().with_context(cannot_read)?;
        let Some(settings) = document.get("issuer").and_then(|issuers| issuers.get(issuer.to_string())) else {
            return Ok(Some(format!("{text}\n{}", issuer.settings().trim_start())));
        };
        let keys = settings.get("keys").and_then(|keys| keys.as_str()).unwrap_or_default();
        let name = issuer.public_key_name();
        ensure!(
            Path::new(keys).ends_with(&name),
            "in {}, the keys of issuer {issuer} are not in {name}: replace them with `quorate token keygen`",
            file.display()
        );
        Ok(None)
    }

    pub(super) fn write_configuration(&self, configuration: &Configuration) -> anyhow::Result<()> {
        new_files::write_public(&self.configuration(), configuration.text())
    }
}
