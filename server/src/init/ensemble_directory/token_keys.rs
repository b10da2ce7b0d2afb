//! Replaces the key of an issuer in the files of the operator and of all hosts, so that no later host gets the old one.

use anyhow::ensure;

use super::{EnsembleDirectory, move_into_place};
use crate::init::configuration::grpc_urls;
use crate::init::host::Host;
use crate::init::issuer::Issuer;
use crate::init::new_files;
use crate::init::operator_directory::User;
use crate::init::replacement::{self, Replacement};

pub(in crate::init) struct NewTokenKey {
    pub(in crate::init) issuer: Issuer,
    pub(in crate::init) hosts: Vec<Host>,
    /// The auth files have got the issuer only now.
    pub(in crate::init) is_first: bool,
}

impl EnsembleDirectory {
    /// Also adds an issuer of long-lived tokens to auth files that lack it.
    pub(in crate::init) fn replace_token_key(&self, issuer: Issuer) -> anyhow::Result<NewTokenKey> {
        let _lock = self.lock()?;
        let hosts = self.hosts()?;
        let (_temporary, staged) = self.stage()?;
        let operator = self.operator();
        let new = staged.operator();
        new_files::create_private_directory(new.path())?;
        new.generate_token_key(issuer)?;
        let mut replacements = vec![
            Replacement::new(new.token_key(issuer), operator.token_key(issuer)),
            Replacement::new(new.public_token_key(issuer), operator.public_token_key(issuer)),
        ];
        let mut is_first = true;
        for host in &hosts {
            let directory = self.host(host);
            let staged = staged.host(host);
            let new_file = staged.public_token_key(issuer);
            new_files::create_private_directory(staged.path())?;
            new_files::copy(&new.public_token_key(issuer), &new_file)?;
            replacements.push(Replacement::without_copy(new_file, directory.public_token_key(issuer)));
            let Some(text) = directory.auth_file_with(issuer)? else {
                is_first = false;
                continue;
            };
            ensure!(issuer != Issuer::Local, "{} has no issuer {issuer}", directory.auth_file().display());
            new_files::write_like(&directory.auth_file(), &staged.auth_file(), text)?;
            replacements.push(Replacement::without_copy(staged.auth_file(), directory.auth_file()));
        }
        if !operator.path().exists() {
            self.replace_lost_operator(&hosts)?;
        }
        replacement::apply_all(&replacements)?;
        Ok(NewTokenKey { issuer, hosts, is_first })
    }

    /// Writes those files of the operator that are no secret.
    fn replace_lost_operator(&self, hosts: &[Host]) -> anyhow::Result<()> {
        let (_temporary, staged) = self.stage()?;
        let new = staged.operator();
        new_files::create_private_directory(new.path())?;
        new_files::copy(&self.host(&hosts[0]).ca_certificate(), &new.ca_certificate())?;
        new_files::write_public(&new.settings_file(), self.operator().settings(&User::Operator, &grpc_urls(hosts)))?;
        move_into_place(new.path(), self.operator().path())
    }
}
