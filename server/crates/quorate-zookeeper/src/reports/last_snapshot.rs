//! The report of `last_snapshot`.

use std::fs::{self, DirEntry};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use quorate_storage::layout::{self, Name};
use quorate_types::Zxid;
use serde::Serialize;

/// The newest snapshot, as in ZooKeeper's `LastSnapshotCommand`.
#[derive(Debug, Serialize)]
pub(crate) struct LastSnapshot {
    /// Hexadecimal.
    zxid: String,
    /// When the snapshot was written, in seconds since 1970; -1 if there is no snapshot.
    timestamp: i64,
}

impl LastSnapshot {
    pub(super) fn of(data_dir: &Path, zxid: Zxid) -> LastSnapshot {
        let written = time_of(data_dir, zxid).and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        LastSnapshot { zxid: format!("{:x}", zxid.0), timestamp: written.map_or(-1, |since| since.as_secs() as i64) }
    }
}

/// Returns the modification time of a snapshot's file.
fn time_of(data_dir: &Path, zxid: Zxid) -> Option<SystemTime> {
    let modified = |entry: DirEntry| {
        let Name::Generation(generation) = Name::parse(entry.file_name().to_str()?) else { return None };
        fs::metadata(data_dir.join(layout::snapshot(generation, zxid))).ok()?.modified().ok()
    };
    // Each generation of the data has its own directory. There are two while a received snapshot replaces the state.
    fs::read_dir(data_dir).ok()?.flatten().filter_map(modified).max()
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::time::Duration;

    use super::*;

    #[test]
    fn timestamp_is_the_modification_time_in_seconds() {
        let dir = tempfile::tempdir().unwrap();
        let zxid = Zxid(0x1_0000_002a);
        let report = || serde_json::to_value(LastSnapshot::of(dir.path(), zxid)).unwrap();
        assert_eq!(report(), serde_json::json!({"zxid": "10000002a", "timestamp": -1}));
        let path = dir.path().join(layout::snapshot(3, zxid));
        fs::create_dir(path.parent().unwrap()).unwrap();
        let file = File::create(path).unwrap();
        file.set_modified(UNIX_EPOCH + Duration::from_millis(1_797_606_745_999)).unwrap();
        assert_eq!(report(), serde_json::json!({"zxid": "10000002a", "timestamp": 1_797_606_745}));
    }
}
