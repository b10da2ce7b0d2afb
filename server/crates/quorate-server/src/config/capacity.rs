//! `Capacity`: how much a server or a separate gateway takes on.

use std::time::Duration;

use quorate_net::memory::PROCESS;
use quorate_net::subscribers::{DEFAULT_MIN, Subscribers};
use rustix::process::{Resource, getrlimit};

use super::{ConfigError, Size, check, memory};

/// The program, the history, and what clients get in any case.
const MEMORY_BYTES_MIN: u64 = 128 << 20;

/// Subscribers for each open file in the default of their maximum: the streams that the client libraries have on one connection.
const SUBSCRIBERS_PER_FILE: u64 = 64;

/// Connections that a port has by default beyond one for each subscriber.
const OTHER_CONNECTIONS: usize = 10_000;

/// Time between two looks at the memory of the control group.
const RESIZE_INTERVAL: Duration = Duration::from_secs(2);

/// See the fields of [`super::Settings`].
#[derive(Clone, Copy, Debug)]
pub struct CapacitySettings {
    pub process_memory_limit: Option<Size>,
    pub subscribers_max: Option<usize>,
    pub connections_max: Option<usize>,
    pub watch_age_max_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capacity {
    /// Of the whole process at its start; 0 for no limit.
    pub memory_bytes: u64,
    /// The setting, which a control group that grows does not lift.
    memory_bytes_max: u64,
    pub subscribers_max: usize,
    /// Of each API.
    pub connections_max: usize,
    pub watch_age_max: Option<Duration>,
}

impl CapacitySettings {
    /// By default, there is at most one subscriber for each `subscriber_bytes` of memory.
    pub fn complete(self, subscriber_bytes: u64) -> Result<Capacity, ConfigError> {
        if let Some(Size(bytes @ 1..)) = self.process_memory_limit {
            check(
                "process_memory_limit",
                bytes,
                bytes >= MEMORY_BYTES_MIN,
                "it must be at least 128MiB, or 0 for none",
            )?;
        }
        let age_ms = self.watch_age_max_ms.unwrap_or(0);
        check("watch_age_max_ms", age_ms, !(1..1_000).contains(&age_ms), "it must be at least 1000, or 0 for none")?;
        let set = self.process_memory_limit.map(|size| size.0);
        let usable = memory::available().into_iter().chain(set.filter(|bytes| *bytes > 0)).min();
        let by_files = getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX).saturating_mul(SUBSCRIBERS_PER_FILE);
        let affordable = by_files.min(usable.unwrap_or(u64::MAX) / subscriber_bytes) as usize;
        let subscribers_max = self.subscribers_max.unwrap_or(affordable.max(DEFAULT_MIN));
        let connections_max =
            self.connections_max.unwrap_or(subscribers_max.max(DEFAULT_MIN).saturating_add(OTHER_CONNECTIONS));
        check("connections_max", connections_max, connections_max > 0, "it must be at least 1")?;
        Ok(Capacity {
            memory_bytes: if set == Some(0) { 0 } else { usable.unwrap_or(0) },
            memory_bytes_max: set.unwrap_or(u64::MAX),
            subscribers_max,
            connections_max,
            watch_age_max: (age_ms > 0).then(|| Duration::from_millis(age_ms)),
        })
    }
}

impl Capacity {
    /// Sets the limit of the process. Returns the task that adjusts it when a container is resized in place.
    pub fn limit_memory(self, threads: usize) -> impl Future<Output = ()> {
        PROCESS.set_limit(self.memory_bytes, threads);
        // Only Linux has control groups.
        let available = || cfg!(target_os = "linux").then(memory::available).flatten();
        self.follow_memory(available, move |bytes| PROCESS.set_limit(bytes, threads))
    }

    async fn follow_memory(self, mut available: impl FnMut() -> Option<u64>, mut set_limit: impl FnMut(u64)) {
        let mut limit = self.memory_bytes;
        let mut previous = None;
        loop {
            let found = available().map(|bytes| bytes.min(self.memory_bytes_max));
            // A file that could not be read, for lack of descriptors, looks like a lifted limit.
            if let Some(bytes) = found.filter(|bytes| *bytes < limit || *bytes > limit && found == previous) {
                tracing::info!(before = limit, process_memory_limit = bytes, "the memory of the process was resized");
                set_limit(bytes);
                limit = bytes;
            }
            previous = found;
            tokio::time::sleep(RESIZE_INTERVAL).await;
        }
    }

    /// Returns a new count, for all APIs of the process.
    #[must_use]
    pub fn subscribers(&self) -> Subscribers {
        tracing::info!(process_memory_limit = self.memory_bytes, subscribers_max = self.subscribers_max, "capacity");
        Subscribers::new(self.subscribers_max, self.watch_age_max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn limit_follows_the_control_group_up_to_the_setting() {
        let memory_bytes = 500;
        let memory_bytes_max = 800;
        let capacity =
            Capacity { memory_bytes, memory_bytes_max, subscribers_max: 1, connections_max: 1, watch_age_max: None };
        let mut readings = [500, 9_000, 500, 300, 600, 600, 9_000, 9_000].into_iter();
        let mut limits = Vec::new();
        let following = capacity.follow_memory(|| readings.next(), |bytes| limits.push(bytes));
        tokio::time::timeout(20 * RESIZE_INTERVAL, following).await.unwrap_err();
        assert_eq!(limits, [300, 600, 800]);
    }
}
