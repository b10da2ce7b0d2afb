//! Flips bits in the memory of a test's own child processes, as faulty hardware does.

use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;

use regex::bytes::Regex;

use super::send_signal;

/// The amount of memory that is searched at once.
const CHUNK_BYTES: usize = 1 << 20;

/// Flips a bit in the last byte of each copy of `text`, in all these processes at the same moment.
///
/// # Panics
/// If a process has no copy, or the system forbids access to the memory of a child.
pub fn flip_bit(pids: &[u32], text: &str) {
    let found: Vec<(File, Vec<u64>)> = pids.iter().map(|pid| find(*pid, text)).collect();
    pids.iter().for_each(|pid| send_signal(*pid, "STOP"));
    for (memory, addresses) in found {
        let mut copy = vec![0; text.len()];
        for address in addresses {
            // A freed copy may have been reused since the search.
            if memory.read_exact_at(&mut copy, address).is_ok() && copy == text.as_bytes() {
                copy[text.len() - 1] ^= 1;
                memory.write_all_at(&copy, address).expect("the memory of a child can be written");
            }
        }
    }
    pids.iter().for_each(|pid| send_signal(*pid, "CONT"));
}

/// Returns the memory of a process, and the addresses of `text` in it.
fn find(pid: u32, text: &str) -> (File, Vec<u64>) {
    let memory = File::options().read(true).write(true).open(format!("/proc/{pid}/mem"));
    let memory = memory.expect("the memory of a child can be opened");
    let maps = fs::read_to_string(format!("/proc/{pid}/maps")).expect("the process exists");
    let pattern = Regex::new(&regex::escape(text)).expect("the text is escaped");
    // Chunks overlap, so that each copy is in one of them as a whole.
    let mut chunk = vec![0; CHUNK_BYTES + text.len() - 1];
    let mut addresses = Vec::new();
    for (start, end) in maps.lines().filter_map(|line| line.split_once(" rw-p ")?.0.split_once('-')) {
        let [start, end] = [start, end].map(|hex| u64::from_str_radix(hex, 16).expect("an address"));
        for offset in (start..end).step_by(CHUNK_BYTES) {
            let wanted = chunk.len().min((end - offset) as usize);
            // The range may have been unmapped meanwhile.
            let read = memory.read_at(&mut chunk[..wanted], offset).unwrap_or(0);
            addresses.extend(pattern.find_iter(&chunk[..read]).map(|copy| offset + copy.start() as u64));
        }
    }
    assert!(!addresses.is_empty(), "{text:?} is not in the memory of process {pid}");
    (memory, addresses)
}
