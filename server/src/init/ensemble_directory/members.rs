//! Adds and removes hosts. Afterwards the configurations of all hosts list the same members.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use quorate_types::ServerId;

use super::{EnsembleDirectory, move_into_place, with_host};
use crate::init::authority::HostCertificate;
use crate::init::configuration::{Configuration, grpc_urls};
use crate::init::host::{self, Host};
use crate::init::new_files;
use crate::init::replacement::{self, Replacement};

/// A server that was added or removed.
pub(in crate::init) struct MemberChange {
    pub(in crate::init) id: ServerId,
    /// The members after the change.
    pub(in crate::init) members: BTreeMap<ServerId, String>,
    /// The hosts of the other servers.
    pub(in crate::init) others: Vec<Host>,
}

pub(in crate::init) struct Added {
    pub(in crate::init) change: MemberChange,
    /// The host whose configuration and auth file the new one has got.
    pub(in crate::init) model: Host,
}

/// The configurations of hosts, ordered by their server ids.
struct Configurations(Vec<(Host, Configuration)>);

impl Configurations {
    /// Returns the members that any of the hosts lists.
    fn members(&self) -> BTreeMap<ServerId, String> {
        self.0.iter().flat_map(|(_, configuration)| configuration.members()).collect()
    }

    fn id_of(&self, host: &Host) -> Option<ServerId> {
        let own = self.0.iter().find(|(owner, _)| owner == host).and_then(|(_, own)| own.server_id());
        let prefix = format!("{}:", host.in_url());
        let listed = || self.members().into_iter().find(|(_, address)| address.starts_with(&prefix)).map(|(id, _)| id);
        own.and_then(|id| u8::try_from(id).ok()).map(ServerId).or_else(listed)
    }
}

impl EnsembleDirectory {
    /// Writes the files of one more host. It gets the next id, the settings of the newest host, and the alternative
    /// names that all hosts have.
    pub(in crate::init) fn add(&self, host: &Host, alt_names: &[Host]) -> anyhow::Result<Added> {
        let _lock = self.lock()?;
        let others = self.hosts()?;
        let target = self.host(host);
        ensure!(
            target.path().symlink_metadata().is_err(),
            "{} exists already. For a new certificate, use --renew {host}. If the host has lost its key, add --new-key",
            target.path().display()
        );
        let hosts = [&others[..], std::slice::from_ref(host)].concat();
        if let Err(reason) = host::check_list(&hosts) {
            bail!(reason);
        }
        let authority = self.operator().authority()?;
        let configurations = self.read_configurations(&others)?;
        if let Some(id) = configurations.id_of(host) {
            bail!(
                "{host} is the host of server {id} already: copy its files back to {}. If that server was removed, first \
                 run this command with --remove {host}",
                target.path().display()
            );
        }
        let (model, configuration) = configurations.0.last().expect("there is at least one host");
        let mut members = configurations.members();
        let id = self.next_id(&members)?;
        members.insert(id, host.with_port(configuration.peer_port()));
        let mut configuration = configuration.for_server(id, host);
        configuration.set_members(&members);
        let mut names = with_host(host, alt_names);
        names.extend(self.shared_alt_names(&others)?);

        let (_temporary, staged) = self.stage()?;
        let directory = staged.host(host);
        directory.create(&names, &authority, &self.operator())?;
        directory.copy_auth_file(&self.host(model))?;
        directory.write_configuration(&configuration)?;
        let mut replacements = self.stage_members(&staged, &configurations, &members)?;
        replacements.extend(self.stage_settings(&staged, &hosts, &hosts)?);
        move_and_replace(directory.path(), target.path(), &replacements)?;
        Ok(Added { change: MemberChange { id, members, others }, model: model.clone() })
    }

    /// Takes a host out of the other hosts' files, and moves its own directory to `removed`.
    pub(in crate::init) fn remove(&self, host: &Host) -> anyhow::Result<MemberChange> {
        let _lock = self.lock()?;
        let hosts = self.hosts()?;
        let others: Vec<Host> = hosts.iter().filter(|other| *other != host).cloned().collect();
        ensure!(!others.is_empty(), "{host} is the last host: add another one first");
        let mut configurations = self.read_configurations(&hosts)?;
        let Some(id) = configurations.id_of(host) else {
            bail!("{host} is no host of this ensemble: `ls {}` shows them", self.hosts_path().display());
        };
        let mut members = configurations.members();
        members.remove(&id);
        configurations.0.retain(|(owner, _)| owner != host);

        let (_temporary, staged) = self.stage()?;
        let mut replacements = self.stage_members(&staged, &configurations, &members)?;
        replacements.extend(self.stage_settings(&staged, &with_host(host, &others), &others)?);
        let mut directory = self.host(host);
        if !hosts.contains(host) {
            // An empty directory still keeps the id from being used again.
            directory = staged.host(host);
            new_files::create_private_directory(directory.path())?;
        }
        new_files::create_private_directory(&self.removed_path())?;
        move_and_replace(directory.path(), &self.removed_path().join(id.to_string()), &replacements)?;
        Ok(MemberChange { id, members, others })
    }

    fn removed_path(&self) -> PathBuf {
        self.0.join("removed")
    }

    /// The id of a removed server is not used again, because its host may come back.
    fn next_id(&self, members: &BTreeMap<ServerId, String>) -> anyhow::Result<ServerId> {
        let entries = fs::read_dir(self.removed_path()).into_iter().flatten().flatten();
        let removed = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u8>().ok());
        let last_id = members.keys().map(|id| id.0).chain(removed).max().unwrap_or(0);
        last_id.checked_add(1).map(ServerId).context("there is no id after that of server 255")
    }

    fn read_configurations(&self, hosts: &[Host]) -> anyhow::Result<Configurations> {
        let mut configurations = Vec::new();
        for host in hosts {
            configurations.push((host.clone(), Configuration::read(&self.host(host).configuration())?));
        }
        configurations.sort_by_key(|(_, configuration)| configuration.server_id());
        Ok(Configurations(configurations))
    }

    /// Returns the names that the certificates of all hosts have, besides the names of the hosts themselves.
    fn shared_alt_names(&self, hosts: &[Host]) -> anyhow::Result<Vec<Host>> {
        let mut lists = Vec::new();
        for host in hosts {
            lists.push(HostCertificate::read(&self.host(host).certificate())?.names);
        }
        let is_shared = |name: &&Host| !hosts.contains(name) && lists.iter().all(|names| names.contains(name));
        Ok(lists[0].iter().filter(is_shared).cloned().collect())
    }

    fn stage_members(
        &self,
        staged: &EnsembleDirectory,
        configurations: &Configurations,
        members: &BTreeMap<ServerId, String>,
    ) -> anyhow::Result<Vec<Replacement>> {
        let mut replacements = Vec::new();
        for (host, configuration) in &configurations.0 {
            let mut configuration = configuration.clone();
            configuration.set_members(members);
            let place = self.host(host).configuration();
            let new_file = staged.host(host).configuration();
            new_files::create_private_directory(staged.host(host).path())?;
            new_files::write_like(&place, &new_file, configuration.text())?;
            replacements.push(Replacement::without_copy(new_file, place));
        }
        Ok(replacements)
    }

    /// Gives the operator the addresses of the hosts `after`, unless the settings have others than those of `before`.
    fn stage_settings(
        &self,
        staged: &EnsembleDirectory,
        before: &[Host],
        after: &[Host],
    ) -> anyhow::Result<Option<Replacement>> {
        let Some(text) = self.operator().settings_with_servers(&grpc_urls(before), &grpc_urls(after)) else {
            return Ok(None);
        };
        let place = self.operator().settings_file();
        let new_file = staged.operator().settings_file();
        new_files::create_private_directory(staged.operator().path())?;
        new_files::write_like(&place, &new_file, text)?;
        Ok(Some(Replacement::without_copy(new_file, place)))
    }
}

/// Does both, or neither.
fn move_and_replace(from: &Path, to: &Path, replacements: &[Replacement]) -> anyhow::Result<()> {
    move_into_place(from, to)?;
    let replaced = replacement::apply_all(replacements);
    if replaced.is_err() {
        let _ = fs::rename(to, from);
    }
    replaced
}
