//! `HostDirectory`: the files that one host needs. They include no secret of another host, and none of the operator.

use std::path::{Path, PathBuf};

use super::authority::{self, Authority};
use super::configuration::Configuration;
use super::host::Host;
use super::new_files;
use super::operator_directory::{CA_CERTIFICATE, OperatorDirectory, PUBLIC_TOKEN_KEY};

const AUTH_TEMPLATE: &str = include_str!("auth.toml");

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
        new_files::write_public(&self.auth_file(), AUTH_TEMPLATE)?;
        new_files::copy(&operator.public_token_key(), &self.0.join(PUBLIC_TOKEN_KEY))
    }

    /// Takes the auth file and the keys for tokens from another host. The user may have changed both.
    pub(super) fn copy_auth_file(&self, other: &HostDirectory) -> anyhow::Result<()> {
        for name in [AUTH_FILE, PUBLIC_TOKEN_KEY] {
            new_files::copy(&other.0.join(name), &self.0.join(name))?;
        }
        Ok(())
    }

    pub(super) fn write_configuration(&self, configuration: &Configuration) -> anyhow::Result<()> {
        new_files::write_public(&self.configuration(), configuration.text())
    }
}
