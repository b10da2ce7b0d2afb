//! Finds out whether a data directory is empty because an operator has set the data of a member aside.
//!
//! Such a server is not new, and must not help to found an ensemble: its settings may list only the first members, of
//! which all were set aside, while later members have the data.
//!
//! It asks only the members in its settings. Those of the old data may be another ensemble with the same name, which can
//! be the very reason why the data was set aside.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_storage::layout::SET_ASIDE_PREFIX;
use quorate_storage::{RealDisk, Storage};
use quorate_types::Epoch;

use super::recorded_addresses;
use crate::config::Ensemble;

/// Returns the newest directory in `data_dir` with data that was set aside from this ensemble, and that other servers
/// may have, too.
pub(super) fn find_data_of(ensemble: &Ensemble, data_dir: &Path) -> Option<PathBuf> {
    let number_of = |entry: fs::DirEntry| entry.file_name().to_str()?.strip_prefix(SET_ASIDE_PREFIX)?.parse().ok();
    let mut numbers: Vec<u32> = fs::read_dir(data_dir).ok()?.flatten().filter_map(number_of).collect();
    numbers.sort_unstable();
    let mut directories = numbers.iter().rev().map(|number| data_dir.join(format!("{SET_ASIDE_PREFIX}{number}")));
    directories.find(|directory| is_of(ensemble, directory))
}

fn is_of(ensemble: &Ensemble, directory: &Path) -> bool {
    let had_others = recorded_addresses::members(directory).keys().any(|server| *server != ensemble.server);
    // Damaged data, too, shows that there was an ensemble.
    let meta = RealDisk::open_read_only(directory).ok().and_then(Storage::read_meta);
    let had_leader = meta.is_none_or(|meta| meta.cluster_id == ensemble.cluster && meta.accepted_epoch > Epoch(0));
    had_leader && (had_others || ensemble.has_others())
}
