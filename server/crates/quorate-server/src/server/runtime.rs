//! Recovers the replica, and starts the disk threads and the API threads. The driver starts last, when all other parts
//! run.

use std::sync::Arc;

use quorate_net::flow::Flow;
use quorate_net::threads::ApiThreads;
use quorate_replica::{Control, Input, Replica};
use quorate_runtime::audit::AuditLog;
use quorate_runtime::clock::Clock;
use quorate_runtime::disk::Disk;
use quorate_runtime::disk_history::DiskHistory;
use quorate_runtime::durable::Recovered;
use quorate_runtime::events::observation::Observation;
use quorate_runtime::handles::{Handles, Options};
use quorate_runtime::telemetry::metrics::Metrics;
use quorate_storage::{Meta, RealDisk, SnapshotDir};
use quorate_types::Zxid;

use super::disk_limits::DiskLimits;
use super::tasks::Tasks;
use super::{StartError, data, member_list};
use crate::config::Config;

pub(super) struct Running {
    pub(super) handles: Arc<Handles>,
    pub(super) replica: Replica,
    pub(super) disk: Disk,
    pub(super) snapshots: SnapshotDir<RealDisk>,
    pub(super) disk_limits: DiskLimits,
}

pub(super) fn start(config: &Config, tasks: &Tasks) -> Result<Running, StartError> {
    let clock = Clock::start();
    let boot_id = getrandom::u64().map_err(StartError::Random)?;
    let (Recovered { recovery, log, snapshots, reader, found }, disk_limits) = data::recover(config, boot_id)?;
    let handles = create_handles(config, &found.meta, boot_id, clock)?;
    handles.events.observe(&kind_of_start(config, &found), clock.now());
    let mut replica = recovery.finish(clock.now());
    apply_settings(config, &mut replica, clock)?;
    handles.published.set_recovered(&replica);
    let dir = snapshots.dir().clone();
    let disk = Disk::start(log, snapshots, &handles.inbox, &handles.metrics).map_err(StartError::Thread)?;
    tasks.spawn_until_stop(handles.metrics.volume.clone().keep_fresh(config.data_dir.clone()));
    let last_txn_ms = replica.status().last_txn_ms;
    tasks.spawn_until_stop(DiskHistory::start(Arc::clone(&handles), reader, disk_limits.retention, last_txn_ms));
    Ok(Running { handles, replica, disk, snapshots: dir, disk_limits })
}

fn kind_of_start(config: &Config, found: &quorate_storage::Recovered) -> Observation {
    if config.repairs > 0 {
        Observation::StartedAfterRepair
    } else if found.last.zxid == Zxid::ZERO {
        Observation::StartedEmpty
    } else if found.clean {
        Observation::StartedAfterShutdown
    } else {
        Observation::StartedAfterCrash
    }
}

pub(super) fn start_api_threads(config: &Config, handles: &Handles, tasks: &Tasks) -> Result<ApiThreads, StartError> {
    let threads = ApiThreads::start(config.threads).map_err(StartError::Thread)?;
    threads.spawn_on_each(|| handles.inbox.courier());
    tasks.spawn_until_stop(handles.flow.clone().run(threads.clone()));
    handles.metrics.register(|registry| registry.register_collector(Box::new(threads.clone())));
    Ok(threads)
}

fn create_handles(config: &Config, meta: &Meta, boot_id: u64, clock: Clock) -> Result<Arc<Handles>, StartError> {
    let cluster = meta.cluster_id;
    let server = meta.server_id;
    let metrics = Arc::new(Metrics::default());
    let audit = config.audit_log.as_ref().map(|file| AuditLog::start(file, config.audit_writes, server, &metrics));
    let audit = audit.transpose().map_err(StartError::Thread)?;
    metrics.recovery_ended(clock.uptime_ms());
    let outbox_limits = config.outbox;
    let slow_ms = config.slow_request.as_millis().try_into().unwrap_or(u64::MAX);
    let threads = config.threads;
    let flow = Flow::new(config.read_timeout);
    metrics.register(|registry| registry.register_collector(Box::new(flow.clone())));
    let options = Options { cluster, server, boot_id, threads, clock, outbox_limits, flow, metrics, audit, slow_ms };
    Ok(Handles::new(options))
}

/// Compares the recovered state with the settings of the takeover and of the members.
fn apply_settings(config: &Config, replica: &mut Replica, clock: Clock) -> Result<(), StartError> {
    let path = &config.data_dir;
    if !config.takeover.follow.is_empty() && replica.tree().takeover().is_none() && !replica.tree().is_unused() {
        return Err(StartError::NotEmpty { path: path.clone() });
    }
    if let Some(ensemble) = config.ensemble.as_ref().filter(|ensemble| ensemble.defines_membership) {
        let changed = member_list::detect_change(path, &ensemble.founding, replica.configured_members());
        let changed = changed.map_err(|source| StartError::DataDir { path: path.clone(), source })?;
        if let Some(list) = changed {
            replica.step(Input::Control(Control::MemberList(list)), clock.now());
        }
    }
    Ok(())
}
