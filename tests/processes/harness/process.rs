//! Sends signals to processes, waits for their exit, and reads their resource usage (`ProcessStats`) from the kernel.

use std::fmt;
use std::fs;
use std::process::{Child, Command, ExitStatus};

use super::wait;

/// The current resource usage of a process.
#[derive(Clone, Copy, Debug)]
pub struct ProcessStats {
    /// Resident memory.
    pub resident_bytes: u64,
    /// The highest resident memory since the start.
    pub peak_bytes: u64,
    /// The part of the resident memory that is mapped from files, such as the code.
    pub file_bytes: u64,
    /// CPU time of all threads since the start, in user and kernel mode.
    pub cpu_micros: u64,
    /// Open file descriptors.
    pub descriptors: usize,
}

/// Sends a signal to a process. The name of the signal has no `SIG`, for example `TERM`.
///
/// # Panics
/// If there is no such process.
pub fn send_signal(pid: u32, name: &str) {
    // The shell's own `kill`, because small systems lack the program.
    let sent = Command::new("sh").args(["-c", &format!("kill -{name} {pid}")]).status().expect("the shell runs");
    assert!(sent.success(), "SIG{name} was not sent to process {pid}");
}

/// Whether a process is running. A zombie is not: it has ended, but its parent has not read its exit status yet.
#[must_use]
pub fn is_running(pid: u32) -> bool {
    // The state is after the name, which is in parentheses.
    let is_zombie = |stat: &str| stat.rsplit(')').next().is_some_and(|fields| fields.trim_start().starts_with('Z'));
    fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !is_zombie(&stat))
}

/// Waits until a process exits.
///
/// # Panics
/// If it does not exit in time.
pub fn wait_for_exit(child: &mut Child) -> ExitStatus {
    wait::until_blocking("the exit of a process", || child.try_wait().expect("the process is our child"))
}

impl ProcessStats {
    /// Reads the usage of a process.
    ///
    /// # Panics
    /// If there is no such process, or no `/proc`.
    #[must_use]
    pub fn of(pid: u32) -> ProcessStats {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("the process exists");
        let [resident_bytes, peak_bytes, file_bytes] = ["VmRSS:", "VmHWM:", "RssFile:"].map(|name| {
            let kib = status.lines().find_map(|line| line.strip_prefix(name)).expect("a process has memory");
            1024 * kib.trim().trim_end_matches(" kB").parse::<u64>().expect("a number of KiB")
        });
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).expect("the process exists");
        // The fields after the name. The name is in parentheses, and can contain spaces.
        let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or("").split_whitespace().collect();
        let ticks =
            |index: usize| fields.get(index).and_then(|field| field.parse::<u64>().ok()).expect("a number of ticks");
        let descriptors = fs::read_dir(format!("/proc/{pid}/fd")).expect("the process is ours").count();
        // The fields 11 and 12 are the times in user and kernel mode, in ticks of 10 ms.
        ProcessStats {
            resident_bytes,
            peak_bytes,
            file_bytes,
            cpu_micros: (ticks(11) + ticks(12)) * 10_000,
            descriptors,
        }
    }

    /// The peak without the code, which the system drops when memory is short. A limit of memory is a promise about this.
    #[must_use]
    pub fn anonymous_peak_bytes(&self) -> u64 {
        self.peak_bytes - self.file_bytes
    }
}

impl fmt::Display for ProcessStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mib = self.resident_bytes as f64 / (1024.0 * 1024.0);
        write!(f, "{mib:.1} MiB resident, {} ms CPU, {} descriptors", self.cpu_micros / 1000, self.descriptors)
    }
}
