//! Resource usage of the process.

use std::sync::LazyLock;

use quorate_net::text_format::TextFormat;

/// Ticks of a second in `/proc/self/stat`, on Linux always 100.
const TICKS_PER_SECOND: f64 = 100.0;

#[derive(Clone, Copy, Debug)]
pub struct Usage {
    pub(crate) resident_bytes: u64,
    pub(crate) virtual_bytes: u64,
    /// User and system time.
    pub(crate) cpu_seconds: f64,
    pub open_files: u64,
}

/// Returns `None` on systems without `/proc`.
pub fn usage() -> Option<Usage> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    Some(Usage {
        resident_bytes: bytes_of(&status, "VmRSS:")?,
        virtual_bytes: bytes_of(&status, "VmSize:")?,
        cpu_seconds: cpu_seconds(&stat)?,
        open_files: std::fs::read_dir("/proc/self/fd").ok()?.count() as u64,
    })
}

/// Returns the CPU time in seconds and the resident bytes. Unlike [`usage`], it takes no time for each open file.
pub(crate) fn cpu_and_memory() -> Option<(f64, u64)> {
    cpu_seconds(&std::fs::read_to_string("/proc/self/stat").ok()?).zip(resident_bytes())
}

/// Returns `None` on systems without `/proc`, and while the process has too many open files.
pub fn resident_bytes() -> Option<u64> {
    bytes_of(&std::fs::read_to_string("/proc/self/status").ok()?, "VmRSS:")
}

/// Returns the limit of open file descriptors; `None` if there is none.
pub fn open_files_max() -> Option<u64> {
    rustix::process::getrlimit(rustix::process::Resource::Nofile).current
}

impl Usage {
    /// Returns the metrics that Prometheus' own libraries have for every process, under the same names.
    pub fn standard_metrics(&self, format: TextFormat) -> String {
        static START_SECONDS: LazyLock<Option<f64>> = LazyLock::new(|| {
            let system = std::fs::read_to_string("/proc/stat").ok()?;
            start_seconds(&std::fs::read_to_string("/proc/self/stat").ok()?, &system)
        });
        let cpu = match format {
            // The suffix `_total` is not part of a counter's name.
            TextFormat::OpenMetrics => "process_cpu_seconds",
            TextFormat::Prometheus => "process_cpu_seconds_total",
        };
        let mut text = format!(
            "# HELP {cpu} User and system CPU time\n# TYPE {cpu} counter\nprocess_cpu_seconds_total {}\n",
            self.cpu_seconds
        );
        for (name, help, value) in [
            ("process_start_time_seconds", "Start time, in seconds since the Unix epoch", *START_SECONDS),
            ("process_resident_memory_bytes", "Resident memory", Some(self.resident_bytes as f64)),
            ("process_virtual_memory_bytes", "Virtual memory", Some(self.virtual_bytes as f64)),
            ("process_open_fds", "Open file descriptors", Some(self.open_files as f64)),
            ("process_max_fds", "Limit of open file descriptors", open_files_max().map(|max| max as f64)),
        ] {
            if let Some(value) = value {
                text.push_str(&format!("# HELP {name} {help}\n# TYPE {name} gauge\n{name} {value}\n"));
            }
        }
        text
    }
}

/// Parses a field of `/proc/self/status` that has a size.
fn bytes_of(status: &str, field: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix(field))?;
    let kibibytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes * 1024)
}

/// Adds the fields 14 and 15 of `/proc/self/stat`: user and system time.
fn cpu_seconds(stat: &str) -> Option<f64> {
    Some((ticks(stat, 14)? + ticks(stat, 15)?) as f64 / TICKS_PER_SECOND)
}

/// Returns the start time of the process, in seconds since the Unix epoch. `system` is the content of `/proc/stat`.
fn start_seconds(stat: &str, system: &str) -> Option<f64> {
    let boot: f64 = system.lines().find_map(|line| line.strip_prefix("btime "))?.trim().parse().ok()?;
    Some(boot + ticks(stat, 22)? as f64 / TICKS_PER_SECOND)
}

/// Parses a field of `/proc/self/stat`, by its number in proc(5).
fn ticks(stat: &str, field: usize) -> Option<u64> {
    // The program name, in parentheses, may contain spaces and parentheses. Field 3 follows it.
    let (_, fields) = stat.rsplit_once(')')?;
    fields.split_ascii_whitespace().nth(field - 3)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_stat_with_any_program_name() {
        let stat = "7 (a) b (c) S 1 7 7 0 -1 4194560 100 0 0 0 250 50 0 0 20 0 1 0 5 6 7";
        assert_eq!(cpu_seconds(stat), Some(3.0));
        assert_eq!(cpu_seconds("7 (x) S 1"), None);
        assert_eq!(start_seconds(stat, "cpu 1 2\nbtime 1000\nprocesses 9\n"), Some(1000.05));
        assert_eq!(bytes_of("Name:\tx\nVmRSS:\t    2048 kB\n", "VmRSS:"), Some(2 * 1024 * 1024));
        assert_eq!(bytes_of("Name:\tx\n", "VmRSS:"), None);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn standard_metrics_name_the_counter_by_the_format() {
        let usage = usage().unwrap();
        let [open_metrics, prometheus] =
            [TextFormat::OpenMetrics, TextFormat::Prometheus].map(|format| usage.standard_metrics(format));
        assert!(open_metrics.contains("# TYPE process_cpu_seconds counter\nprocess_cpu_seconds_total "));
        assert!(prometheus.contains("# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total "));
        for name in ["process_start_time_seconds", "process_max_fds", "process_open_fds"] {
            assert!(open_metrics.contains(&format!("\n{name} ")), "{name} is missing in\n{open_metrics}");
        }
    }
}
