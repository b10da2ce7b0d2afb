//! `VolumeMetrics`: the size and the free space of the data directory's volume.

use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use quorate_storage::{RealDisk, Volume};

const INTERVAL: Duration = Duration::from_secs(1);

/// The size and the free space are 0 for a volume without a fixed size. Clones share their values.
#[derive(Clone, Default)]
pub struct VolumeMetrics {
    capacity: Gauge<u64, AtomicU64>,
    available: Gauge<u64, AtomicU64>,
    pub(crate) archive: Gauge<u64, AtomicU64>,
}

impl VolumeMetrics {
    pub(super) fn register(registry: &mut Registry) -> VolumeMetrics {
        let metrics = VolumeMetrics::default();
        let VolumeMetrics { capacity, available, archive } = metrics.clone();
        registry.register_with_unit("disk_capacity", "Size of the data directory's volume", Unit::Bytes, capacity);
        registry.register_with_unit("disk_available", "Free space on this volume", Unit::Bytes, available);
        registry.register_with_unit("disk_archive", "Size of the archive, which gives way", Unit::Bytes, archive);
        metrics
    }

    /// The size and the free space, in bytes.
    pub fn get(&self) -> (u64, u64) {
        (self.capacity.get(), self.available.get())
    }

    /// Measures again and again, in another thread: a network file system may not answer.
    pub async fn keep_fresh(self, dir: PathBuf) {
        loop {
            let dir = dir.clone();
            let measured = tokio::task::spawn_blocking(move || RealDisk::open_read_only(&dir)?.volume());
            // The log thread reports a directory that is gone.
            if let Ok(Ok(Volume { total_bytes, free_bytes })) = measured.await
                && total_bytes < u64::MAX
            {
                self.capacity.set(total_bytes);
                self.available.set(free_bytes);
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }
}
