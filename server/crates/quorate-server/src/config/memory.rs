//! The memory that the process may use, from the machine and the limits of the process, and the share of the znodes.

use std::fs;
use std::path::{Path, PathBuf};

/// Memory for everything but the state and the watch history: the program, incoming requests and unread responses.
const OTHER_BYTES: u64 = 32 << 20;

/// Minimum of the default limit for the state.
const STATE_BYTES_MIN: u64 = 16 << 20;

/// Default memory limit of the state: three quarters of the memory that the history and the rest of the program leave.
/// The allocator takes an eighth more than the state, and writes in flight also need memory. Returns 0 for no limit if
/// the available memory is unknown.
pub(super) fn state_limit(process_limit: u64, history_bytes: u64) -> u64 {
    let available = available().into_iter().chain((process_limit > 0).then_some(process_limit)).min();
    available.map_or(0, |available| state_share(available, history_bytes))
}

pub(super) fn available() -> Option<u64> {
    [machine_memory(), control_group_limit(Path::new("/sys/fs/cgroup")), address_space_limit()]
        .into_iter()
        .flatten()
        .min()
}

fn state_share(available: u64, history_bytes: u64) -> u64 {
    (available.saturating_sub(history_bytes + OTHER_BYTES) / 4 * 3).max(STATE_BYTES_MIN)
}

/// Half of `ulimit -v`: the allocator reserves about twice as much address space as it uses memory.
fn address_space_limit() -> Option<u64> {
    rustix::process::getrlimit(rustix::process::Resource::As).current.map(|bytes| bytes / 2)
}

/// Total memory (`proc_meminfo(5)`).
fn machine_memory() -> Option<u64> {
    if cfg!(target_os = "macos") {
        let output = std::process::Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]).output().ok()?;
        return str::from_utf8(&output.stdout).ok()?.trim().parse().ok();
    }
    let text = fs::read_to_string("/proc/meminfo").ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

/// Lowest memory limit of the process's control group and its ancestors (`cgroups(7)`). Within a container, the group's
/// path may not exist below `mount`: the files of the container's group are then at the root of `mount`.
fn control_group_limit(mount: &Path) -> Option<u64> {
    let groups = fs::read_to_string("/proc/self/cgroup").ok()?;
    let limits = groups.lines().filter_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        let (root, file) = match controllers {
            "" => (mount.to_owned(), "memory.max"),
            "memory" => (mount.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        lowest_limit(&root, group, file)
    });
    limits.min()
}

fn lowest_limit(root: &Path, group: &str, file: &str) -> Option<u64> {
    let own_group: PathBuf = root.join(group.trim_start_matches('/'));
    let groups = own_group.ancestors().take_while(|ancestor| ancestor.starts_with(root));
    // Without a limit, the file has `max`, or a number above the memory of any machine.
    groups.filter_map(|group| fs::read_to_string(group.join(file)).ok()?.trim().parse().ok()).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowest_control_group_limit_wins() {
        let root = tempfile::tempdir().unwrap();
        let group = root.path().join("outer/inner");
        fs::create_dir_all(&group).unwrap();
        let lowest = || lowest_limit(root.path(), "/outer/inner", "memory.max");
        assert_eq!(lowest(), None);
        fs::write(group.join("memory.max"), "max\n").unwrap();
        assert_eq!(lowest(), None);
        fs::write(root.path().join("outer/memory.max"), "1000\n").unwrap();
        assert_eq!(lowest(), Some(1_000));
        fs::write(group.join("memory.max"), "900\n").unwrap();
        assert_eq!(lowest(), Some(900));
        assert_eq!(lowest_limit(root.path(), "/elsewhere", "memory.max"), None);
    }

    #[test]
    fn state_limit_leaves_memory_for_allocator_and_history() {
        let gib = 1 << 30;
        for available in [gib / 4, gib, 64 * gib] {
            let limit = state_share(available, 16 << 20);
            assert!(limit + limit / 8 + (16 << 20) + OTHER_BYTES <= available, "{limit} of {available}");
        }
        assert_eq!(state_share(0, 0), STATE_BYTES_MIN);
        assert!(state_limit(0, 0) > 0, "this machine has memory");
    }
}
