//! `Ownership`: whether the configured server may use the data directory, and whether it changes the directory's
//! identity.
//!
//! | data directory of another server | result |
//! | --- | --- |
//! | without accepted epoch and records | gets the configured identity; votes at once only with `--initialize` |
//! | standalone, never written to | the same, see `untouched` |
//! | standalone, with writes | its data becomes that of the configured member, see `quorate_zab::expansion` |
//! | member of an ensemble | rejected, see below |
//!
//! The data of a member is never assigned to another member by itself. ZooKeeper does that, and can lose acknowledged
//! writes: the directory may be an old copy, or the one of a server that still runs, and its vote would count twice.
//! Neither the directory nor the configuration shows whether the other members are gone for good. So an operator
//! decides that, with `quorate recover`.

use quorate_runtime::durable::{RecoverError, Recovered, assignment_marker};
use quorate_storage::{Completeness, Options, RealDisk, Storage};
use quorate_types::{Epoch, ServerId, Zxid};
use quorate_zab::Configs;

use super::StartError;
use super::untouched::is_untouched;
use crate::config::{Config, Ensemble};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ownership {
    /// The directory belongs to the configured server.
    Own,
    /// An empty directory, which gets the configured identity.
    Empty,
    /// Data of a standalone server, which gets the configured identity.
    Standalone,
}

impl Ownership {
    /// # Errors
    /// [`StartError::Owner`] or [`StartError::NoMembers`] if the directory belongs to another server.
    pub(super) fn of(
        config: &Config,
        recovered: &Recovered<RealDisk>,
        disk: &RealDisk,
    ) -> Result<Ownership, StartError> {
        let meta = &recovered.found.meta;
        let found = &recovered.found;
        let owner = (meta.server_id, meta.cluster_id);
        let Some(ensemble) = &config.ensemble else {
            return check_standalone(config, recovered.recovery.configs()).map(|()| Ownership::Own);
        };
        let wanted = (ensemble.server, ensemble.cluster);
        let is_blank = meta.accepted_epoch == Epoch(0) && found.last.zxid == Zxid::ZERO;
        if wanted == owner {
            // An empty directory from a start without `--initialize` is assigned again, so that the server votes.
            let initializes = ensemble.initialize && is_blank && meta.completeness != Completeness::Complete;
            return Ok(if initializes { Ownership::Empty } else { Ownership::Own });
        }
        match recovered.recovery.configs() {
            _ if is_blank => Ok(Ownership::Empty),
            Some(configs) if !was_standalone(meta.server_id, configs) => {
                Err(StartError::Owner { path: config.data_dir.clone(), found: owner, wanted })
            }
            Some(_) if is_untouched(disk.clone()) => Ok(Ownership::Empty),
            Some(_) => Ok(Ownership::Standalone),
            // Imported for another server, and never started.
            None => Err(StartError::Owner { path: config.data_dir.clone(), found: owner, wanted }),
        }
    }

    /// Changes the identity of the directory to the configured one.
    pub(super) fn take_over(
        self,
        config: &Config,
        ensemble: &Ensemble,
        disk: RealDisk,
        options: &Options,
    ) -> Result<(), RecoverError> {
        let cluster = ensemble.cluster;
        let server = ensemble.server;
        let path = config.data_dir.display();
        match self {
            Ownership::Own => {}
            Ownership::Empty => {
                let completeness = if ensemble.initialize { Completeness::Complete } else { Completeness::New };
                Storage::reassign_empty(disk, options, cluster, server, completeness)?;
                tracing::info!(
                    data_dir = %path, %server, %cluster,
                    "empty data directory assigned to the configured server"
                );
            }
            Ownership::Standalone => {
                tracing::info!(
                    data_dir = %path, %server, %cluster,
                    "assigning the data of a standalone server to a member of an ensemble"
                );
                Storage::reassign(disk, options, cluster, server, &assignment_marker(server))?;
                tracing::warn!(
                    data_dir = %path,
                    %server,
                    "standalone server joined an ensemble with its data; it serves alone until a quorum of the \
                     configured members has copied the data"
                );
            }
        }
        Ok(())
    }
}

/// Whether `server` was always the only member of its ensemble.
fn was_standalone(server: ServerId, configs: &Configs) -> bool {
    let is_first = configs.newest().is_some_and(|members| members.version == Zxid::ZERO);
    is_first && configs.pending().is_none() && configs.servers().keys().eq([&server])
}

/// Without a configured ensemble, the data of one of several members has no quorum.
fn check_standalone(config: &Config, configs: Option<&Configs>) -> Result<(), StartError> {
    let members: Vec<u8> = configs.map(Configs::servers).unwrap_or_default().keys().map(|server| server.0).collect();
    if members.len() > 1 {
        return Err(StartError::NoMembers { path: config.data_dir.clone(), members });
    }
    Ok(())
}
