//! `EnsembleDirectory`: the directory with the files of all hosts and of the operator.
//!
//! ```text
//! hosts/a.example/   quorate.toml  server.pem  server.key  ca.pem  auth.toml  local.pub  services.pub
//! hosts/b.example/   ..
//! operator/          ca.pem  ca.key  local.key  local.pub  services.key  services.pub  settings.sh
//! removed/3/         the former directory of server 3
//! ```
//!
//! Invariant: no file is lost, and a failure leaves no half result. So all new files are first written to a temporary
//! directory inside this one, and only then moved to their places. The files themselves are the only record of the
//! ensemble, because the user may edit them.

mod members;
mod token_keys;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::{Context as _, ensure};
use tempfile::TempDir;

pub(super) use self::members::{Added, MemberChange};
pub(super) use self::token_keys::NewTokenKey;
use super::authority::{self, HostCertificate};
use super::host::Host;
use super::host_directory::HostDirectory;
use super::new_files;
use super::operator_directory::OperatorDirectory;
use super::replacement::{self, Replacement};

pub(crate) struct EnsembleDirectory(PathBuf);

/// A certificate that was replaced.
pub(crate) struct Renewed {
    pub(super) host: Host,
    pub(super) expires: SystemTime,
    pub(super) ends_with_ca: bool,
    /// The file that has the old certificate now.
    pub(super) old_file: PathBuf,
}

/// What a renewal does with the keys of the hosts.
#[derive(Clone, Copy)]
pub(crate) enum Keys {
    /// A server then needs only one file, and never sees a certificate that does not fit its key.
    Keep,
    Replace,
}

impl EnsembleDirectory {
    pub(crate) fn at(path: &Path) -> EnsembleDirectory {
        EnsembleDirectory(path.to_owned())
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(crate) fn operator(&self) -> OperatorDirectory {
        OperatorDirectory::at(self.0.join("operator"))
    }

    pub(crate) fn host(&self, host: &Host) -> HostDirectory {
        HostDirectory::at(self.hosts_path().join(host.to_string()))
    }

    fn hosts_path(&self) -> PathBuf {
        self.0.join("hosts")
    }

    /// Whether the directory has the files of an ensemble, or some of them.
    pub(crate) fn has_ensemble(&self) -> bool {
        self.hosts_path().symlink_metadata().is_ok() || self.operator().path().symlink_metadata().is_ok()
    }

    /// Returns the hosts that have a directory. There is at least one.
    pub(super) fn hosts(&self) -> anyhow::Result<Vec<Host>> {
        self.require_ensemble()?;
        let path = self.hosts_path();
        let cannot_read = || format!("cannot read the directory {}", path.display());
        let mut hosts = Vec::new();
        for entry in fs::read_dir(&path).with_context(cannot_read)? {
            let name = entry.with_context(cannot_read)?.file_name();
            let host = name.to_str().and_then(|name| name.parse::<Host>().ok());
            hosts.extend(host.filter(|host| self.has_directory_of(host)));
        }
        ensure!(!hosts.is_empty(), "{} has no directory of a host: copy the files back from the hosts", path.display());
        hosts.sort();
        hosts.dedup();
        Ok(hosts)
    }

    /// A copy such as `a.example.bak` has the name of a host, too, but the certificate of another one.
    fn has_directory_of(&self, host: &Host) -> bool {
        let directory = self.host(host);
        let is_copy = HostCertificate::read(&directory.certificate()).is_ok_and(|found| !found.names.contains(host));
        directory.path().is_dir() && !is_copy
    }

    pub(crate) fn certificate_expiry(&self, host: &Host) -> anyhow::Result<SystemTime> {
        Ok(HostCertificate::read(&self.host(host).certificate())?.expires)
    }

    /// Writes the keys, certificates and auth files of a new ensemble. `complete` can add files to the directory that
    /// it gets, which is not yet in its place.
    pub(crate) fn create(
        &self,
        hosts: &[Host],
        alt_names: &[Host],
        complete: impl FnOnce(&EnsembleDirectory) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        ensure!(
            !self.has_ensemble(),
            "{} has the files of an ensemble already, which stay as they are. Use --add HOST for one more server, \
             --renew for new certificates, or --dir DIR for another ensemble",
            self.0.display()
        );
        let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.exists();
        let missing_directories: Vec<&Path> = self.0.ancestors().take_while(is_missing).collect();
        let created = self.stage_and_move(hosts, alt_names, complete);
        if created.is_err() {
            for directory in missing_directories {
                // This fails for a directory that was not created, or is not empty.
                let _ = fs::remove_dir(directory);
            }
        }
        created
    }

    fn stage_and_move(
        &self,
        hosts: &[Host],
        alt_names: &[Host],
        complete: impl FnOnce(&EnsembleDirectory) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        fs::create_dir_all(&self.0).with_context(|| format!("cannot create the directory {}", self.0.display()))?;
        let (_temporary, staged) = self.stage()?;
        let operator = staged.operator();
        let authority = operator.create()?;
        for host in hosts {
            let directory = staged.host(host);
            directory.create(&with_host(host, alt_names), &authority, &operator)?;
            directory.write_auth_file(&operator)?;
        }
        complete(&staged)?;

        // If two commands run at once, only one of them gets past the first move.
        move_into_place(operator.path(), self.operator().path())?;
        let moved = move_into_place(&staged.hosts_path(), &self.hosts_path());
        if moved.is_err() {
            let _ = fs::rename(self.operator().path(), operator.path());
        }
        moved
    }

    /// Replaces the certificates of these hosts. A new certificate has the names of the old one.
    pub(crate) fn renew(&self, hosts: &[Host], alt_names: &[Host], keys: Keys) -> anyhow::Result<Vec<Renewed>> {
        let _lock = self.lock()?;
        let authority = self.operator().authority()?;
        let (_temporary, staged) = self.stage()?;
        let mut replacements = Vec::new();
        let mut renewed = Vec::new();
        for host in hosts {
            let directory = self.host(host);
            let path = directory.path();
            ensure!(path.is_dir(), "there is no directory {}. For a new host, use --add {host}", path.display());
            let old = HostCertificate::read(&directory.certificate())?;
            // A CA is dropped if a key was stolen. A renewal would make that key valid again.
            ensure!(
                authority.has_issuer_of(&old),
                "{} is from a CA that is no longer in {}: copy the certificate that {host} uses now to its place",
                directory.certificate().display(),
                self.operator().ca_certificate().display()
            );
            let names = [old.names, with_host(host, alt_names)].concat();
            let staged = staged.host(host);
            new_files::create_private_directory(staged.path())?;
            let new = match keys {
                Keys::Keep => authority.issue(&names, &old.public_key)?,
                Keys::Replace => {
                    let key = authority::generate_key()?;
                    new_files::write_secret(&staged.key(), key.serialize_pem())?;
                    replacements.push(Replacement::new(staged.key(), directory.key()));
                    authority.issue(&names, &key)?
                }
            };
            new_files::write_public(&staged.certificate(), new.pem)?;
            let replacement = Replacement::new(staged.certificate(), directory.certificate());
            renewed.push(Renewed {
                host: host.clone(),
                expires: new.expires,
                ends_with_ca: authority.ends_soon(),
                old_file: replacement.old_file.clone(),
            });
            replacements.push(replacement);
        }
        replacement::apply_all(&replacements)?;
        Ok(renewed)
    }

    fn require_ensemble(&self) -> anyhow::Result<()> {
        ensure!(
            self.has_ensemble(),
            "{} does not have the files of an ensemble: with --dir, name the directory that has `hosts` and `operator`",
            self.0.display()
        );
        Ok(())
    }

    /// Makes other commands wait until the result is dropped, so that two new hosts cannot get the same id.
    fn lock(&self) -> anyhow::Result<fs::File> {
        self.require_ensemble()?;
        let directory = fs::File::open(&self.0).with_context(|| format!("cannot open {}", self.0.display()))?;
        // Some network file systems cannot lock a directory. That is no reason to refuse the usual single command.
        let _ = directory.lock();
        Ok(directory)
    }

    /// Creates an empty directory on the same file system. It is removed when the first result is dropped.
    fn stage(&self) -> anyhow::Result<(TempDir, EnsembleDirectory)> {
        let temporary = TempDir::with_prefix_in(".unfinished-", &self.0);
        let temporary = temporary.with_context(|| format!("cannot write to the directory {}", self.0.display()))?;
        let staged = EnsembleDirectory::at(temporary.path());
        Ok((temporary, staged))
    }
}

fn with_host(host: &Host, others: &[Host]) -> Vec<Host> {
    std::iter::once(host).chain(others).cloned().collect()
}

/// Renames a file or a directory. A directory never replaces one that has files.
fn move_into_place(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::rename(from, to).with_context(|| format!("cannot create {}", to.display()))
}
