//! Opens the data directory: recovers it, initializes an empty one, or replaces damaged data with a copy from the other
//! servers.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_peers::member_address;
use quorate_runtime::durable::{self, RecoverError, Recovered};
use quorate_storage::{Completeness, InitializeError, MetaError, OpenError, Options, RealDisk, Salt, Storage};
use quorate_types::{ClusterId, ServerId, Zxid};

use super::disk_limits::DiskLimits;
use super::ownership::Ownership;
use super::{StartError, set_aside};
use crate::config::{Config, Ensemble, record_location};

/// Interval of progress reports during recovery.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// Id of a standalone server.
const STANDALONE: ServerId = ServerId(1);

/// Recovers the data directory. Initializes it first if it is empty. Also returns the limits that fit its volume.
pub(super) fn recover(config: &Config, boot_id: u64) -> Result<(Recovered<RealDisk>, DiskLimits), StartError> {
    let path = &config.data_dir;
    let (disk, limits) = open_disk(config)?;
    let started = Instant::now();
    let open = |disk| open(config, limits, disk, boot_id);
    let recovered = match (open(disk.clone()), &config.ensemble) {
        (Err(RecoverError::Open(OpenError::Meta(MetaError::Missing))), _) => {
            initialize(config, disk.clone())?;
            open(disk.clone())
        }
        (Err(error), Some(ensemble))
            if error.is_damage()
                && ensemble.has_others()
                // Data with another owner may come from a standalone server. Then the other servers have no copy.
                && Storage::owner(disk.clone()).is_none_or(|owner| owner == (ensemble.cluster, ensemble.server)) =>
        {
            tracing::error!(
                %error,
                "data directory damaged: setting its data aside, and copying the data of the other servers"
            );
            start_over(config, ensemble)?;
            open(disk.clone())
        }
        (recovered, _) => recovered,
    };
    let failed = |source: RecoverError| match source.is_damage() {
        true => StartError::Damaged { path: path.clone(), source },
        false => StartError::Recover { path: path.clone(), source },
    };
    let recovered = recovered.map_err(failed)?;
    let ownership = Ownership::of(config, &recovered, &disk)?;
    let recovered = match &config.ensemble {
        Some(ensemble) if ownership != Ownership::Own => {
            drop(recovered);
            ownership.take_over(config, ensemble, disk.clone(), &options(limits)).map_err(failed)?;
            open(disk).map_err(failed)?
        }
        _ => recovered,
    };
    log_recovery(&recovered, started);
    record_location(path, &config.zoo_cfg_dirs);
    Ok((recovered, limits))
}

/// Sets the data aside, so that the next start copies the data of the other servers. Until the data is copied, this
/// server does not count in quorums.
pub(super) fn start_over(config: &Config, ensemble: &Ensemble) -> Result<(), StartError> {
    let path = &config.data_dir;
    let (disk, limits) = open_disk(config)?;
    let (storage, _) = Storage::start_over(disk, &options(limits), ensemble.cluster, ensemble.server, random_salt()?)
        .map_err(|error| StartError::Recover { path: path.clone(), source: error.into() })?;
    drop(storage);
    Ok(())
}

fn initialize(config: &Config, disk: RealDisk) -> Result<(), StartError> {
    let path = &config.data_dir;
    let failed = |source| match source {
        InitializeError::NotEmpty(_) => StartError::LostMeta { path: path.clone() },
        InitializeError::Locked | InitializeError::Io(_) => StartError::Initialize { path: path.clone(), source },
    };
    match &config.ensemble {
        None => {
            let cluster = ClusterId(getrandom::u64().map_err(StartError::Random)?);
            Storage::initialize(disk, cluster, STANDALONE, Completeness::Complete, random_salt()?).map_err(failed)?;
            tracing::info!(data_dir = %path.display(), cluster = %cluster, "data directory initialized");
        }
        Some(ensemble) => {
            let completeness = prepare_empty_directory(config, ensemble);
            match Storage::initialize(disk, ensemble.cluster, ensemble.server, completeness, random_salt()?) {
                Ok(()) if ensemble.initialize => {
                    tracing::info!(
                        data_dir = %path.display(),
                        cluster = %ensemble.cluster,
                        "data directory initialized for a new ensemble"
                    );
                }
                Ok(()) if completeness == Completeness::Incomplete => {}
                Ok(()) => tracing::info!(
                    data_dir = %path.display(),
                    cluster = %ensemble.cluster,
                    "empty data directory: this server copies the data of the other servers. If all servers are new, a \
                     new ensemble starts"
                ),
                // The meta record is lost, but other files exist, which may have acknowledged data.
                Err(InitializeError::NotEmpty(file)) if !ensemble.initialize && ensemble.has_others() => {
                    tracing::error!(
                        file,
                        "meta record missing: setting the data aside, and copying the data of the other servers"
                    );
                    start_over(config, ensemble)?;
                }
                Err(error) => return Err(failed(error)),
            }
        }
    }
    Ok(())
}

/// Decides whether a member with an empty directory may found an ensemble.
fn prepare_empty_directory(config: &Config, ensemble: &Ensemble) -> Completeness {
    const REMEDY: &str = "For an ensemble with an empty tree, start a majority of the voters once with --initialize";
    let data_dir = config.data_dir.display();
    if ensemble.initialize {
        return Completeness::Complete;
    }
    if let Some(lost) = &config.lost_data {
        let lost = lost.display();
        tracing::error!(
            %data_dir, %lost,
            "data directory missing: this server copies the data of the other servers. {REMEDY}"
        );
        return Completeness::Incomplete;
    }
    let Some(old_data) = set_aside::find_data_of(ensemble, &config.data_dir) else { return Completeness::New };
    let old_data = old_data.display();
    tracing::info!(
        %data_dir, %old_data,
        "empty data directory: this server copies the data of the other servers, because its own was set aside. {REMEDY}"
    );
    Completeness::Incomplete
}

fn random_salt() -> Result<Salt, StartError> {
    getrandom::u64().map(Salt).map_err(StartError::Random)
}

/// Opens the data directory, and determines the limits that fit its volume.
fn open_disk(config: &Config) -> Result<(RealDisk, DiskLimits), StartError> {
    let path = &config.data_dir;
    let failed = |source| StartError::DataDir { path: path.clone(), source };
    let disk = if config.is_temporary { RealDisk::open_temporary(path) } else { RealDisk::open(path) };
    let disk = disk.map_err(failed)?;
    let volume = disk.volume().map_err(failed)?;
    let limits = DiskLimits::of(config, volume).map_err(|source| StartError::Volume { path: path.clone(), source })?;
    limits.log(config, volume);
    Ok((disk, limits))
}

fn options(limits: DiskLimits) -> Options {
    let DiskLimits { segment_bytes, snapshots_kept, retention, .. } = limits;
    Options { segment_bytes, snapshots_kept, archives: retention.duration_ms > 0, ..Options::default() }
}

fn open(
    config: &Config,
    limits: DiskLimits,
    disk: RealDisk,
    boot_id: u64,
) -> Result<Recovered<RealDisk>, RecoverError> {
    let replica_config = |server, cluster| {
        let defaults = quorate_replica::Config::new(server, cluster, boot_id);
        let ensemble = config.ensemble.as_ref();
        quorate_replica::Config {
            founding: ensemble.map_or(defaults.founding, |ensemble| ensemble.founding.clone()),
            timing: ensemble.map_or(defaults.timing, |ensemble| ensemble.timing),
            history_bytes: config.history_bytes,
            read_timeout_ms: config.read_timeout.as_millis().try_into().unwrap_or(u64::MAX),
            record_authors: config.record_authors,
            operators: super::auth::operators(config),
            enforce_quotas: config.enforce_quotas,
            guesses_quota_enforcement: config.guesses_quota_enforcement,
            write_limits: config.write_limits(),
            expiry_interval_ms: config.expiry_interval_ms,
            memory_limit: config.memory_limit,
            follows_zookeeper: !config.takeover.follow.is_empty(),
            has_peer_listener: ensemble.is_some(),
            addresses: ensemble.map_or_else(BTreeMap::new, |ensemble| {
                ensemble.members.iter().map(|(server, member)| (server, member.address.peer.clone())).collect()
            }),
            peer_address: |address| member_address(address).map(|address| address.peer),
            repairs: config.repairs,
            snapshot_records: limits.snapshot_records,
            snapshot_bytes: limits.snapshot_bytes,
            ..defaults
        }
    };
    let mut last_report = Instant::now();
    durable::recover_real(disk, &options(limits), &replica_config, &mut |reached: Zxid, last: Zxid| {
        if last_report.elapsed() >= PROGRESS_INTERVAL {
            last_report = Instant::now();
            tracing::info!(zxid = %reached, last = %last, "replaying the log");
        }
    })
}

fn log_recovery(recovered: &Recovered<RealDisk>, started: Instant) {
    let found = &recovered.found;
    for damage in &found.damaged_snapshots {
        tracing::error!(damage = %damage, "damaged snapshot ignored: the server does not need it, but check the disk");
    }
    if let Some(damage) = &found.damaged_history {
        tracing::error!(%damage, "damaged txns ignored: a snapshot covers them, but check the disk");
    }
    if let Some(torn) = &found.torn_tail {
        tracing::warn!(
            file = torn.file,
            offset = torn.offset,
            reason = torn.reason,
            "unfinished write removed from the end of the log"
        );
    }
    tracing::info!(
        cluster = %found.meta.cluster_id,
        server = %found.meta.server_id,
        snapshot = %found.snapshot.as_ref().map_or(Zxid::ZERO, |(info, ..)| info.position.zxid),
        last = %found.last.zxid,
        // An empty log has no mark of a shutdown, and nothing to repair.
        clean = found.clean || found.last.zxid == Zxid::ZERO,
        took_ms = started.elapsed().as_millis() as u64,
        "data directory recovered"
    );
}
