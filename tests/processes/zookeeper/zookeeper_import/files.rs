//! Copies of recorded ZooKeeper files, which tests can change.

use std::fs;
use std::path::{Path, PathBuf};

use bytes::{BufMut, BytesMut};
use quorate_jute::writer::Put;

use super::recorded_state::RecordedState;

/// Length of the header of a log file.
const HEADER_BYTES: usize = 16;

/// Length of the frame around a record: checksum, length, and an end marker.
const FRAME_BYTES: usize = 8 + 4 + 1;

/// A copy of a ZooKeeper data directory.
pub(super) struct ZooKeeperFiles {
    pub(super) home: tempfile::TempDir,
}

/// Returns the directory of a recording, and the state that ZooKeeper returned.
pub(super) fn read_recording(version: &str) -> (PathBuf, RecordedState) {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("zookeeper/zookeeper_import/recorded").join(version);
    let state = fs::read_to_string(dir.join("state.json")).unwrap();
    (dir, serde_json::from_str(&state).unwrap())
}

/// The recorded versions of ZooKeeper.
pub(super) fn versions() -> Vec<String> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("zookeeper/zookeeper_import/recorded");
    let mut versions: Vec<String> =
        fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    versions.sort();
    versions
}

impl ZooKeeperFiles {
    /// Copies the recorded files of the newest version.
    pub(super) fn new() -> ZooKeeperFiles {
        ZooKeeperFiles::of(versions().last().unwrap())
    }

    pub(super) fn of(version: &str) -> ZooKeeperFiles {
        let (dir, _) = read_recording(version);
        let home = tempfile::tempdir().unwrap();
        fs::create_dir(home.path().join("version-2")).unwrap();
        let files = ZooKeeperFiles { home };
        for entry in fs::read_dir(dir.join("plain/version-2")).unwrap() {
            let entry = entry.unwrap();
            fs::copy(entry.path(), files.path(entry.file_name().to_str().unwrap())).unwrap();
        }
        files
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.home.path().join("version-2").join(name)
    }

    /// The names of the snapshots or logs, newest first.
    pub(super) fn newest_first(&self, prefix: &str) -> Vec<String> {
        let names = fs::read_dir(self.home.path().join("version-2")).unwrap();
        let mut names: Vec<String> = names
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .filter(|name| name.starts_with(prefix))
            .collect();
        names.sort_by_key(|name| std::cmp::Reverse(u64::from_str_radix(&name[prefix.len()..], 16).unwrap()));
        names
    }

    pub(super) fn remove(&self, name: &str) {
        fs::remove_file(self.path(name)).unwrap();
    }

    pub(super) fn change(&self, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut content = fs::read(self.path(name)).unwrap();
        change(&mut content);
        fs::write(self.path(name), content).unwrap();
    }

    /// Returns the name of the newest log, and the offsets at which its records start. The last offset is the end of
    /// the last record.
    pub(super) fn record_offsets(&self) -> (String, Vec<usize>) {
        let name = self.newest_first("log.").swap_remove(0);
        let content = fs::read(self.path(&name)).unwrap();
        let mut offsets = vec![HEADER_BYTES];
        loop {
            let start = offsets[offsets.len() - 1];
            let length = content.get(start + 8..start + 12).map_or([0; 4], |length| length.try_into().unwrap());
            match u32::from_be_bytes(length) as usize {
                0 => return (name, offsets),
                length => offsets.push(start + FRAME_BYTES + length),
            }
        }
    }

    /// Appends the creation of a znode to the newest log, in ZooKeeper's format.
    pub(super) fn create(&self, zxid: u64, path: &str, data: &[u8]) {
        let mut entry = BytesMut::new();
        // The header: session, number of the request, zxid, time and type.
        entry.put_u64(0);
        entry.put_i32(0);
        entry.put_u64(zxid);
        entry.put_i64(1_700_000_000_000);
        entry.put_i32(1);
        // The txn: path, data, ACL, whether the znode is ephemeral, and the cversion of the parent.
        entry.put_text(path.into());
        entry.put_buffer(Some(data));
        entry.put_count(Some(0));
        entry.put_bool(false);
        entry.put_i32(1_000);
        let (name, offsets) = self.record_offsets();
        self.change(&name, |content| {
            content.truncate(offsets[offsets.len() - 1]);
            content.extend(u64::from(adler32(&entry)).to_be_bytes());
            content.extend((entry.len() as u32).to_be_bytes());
            content.extend(&entry[..]);
            content.push(b'B');
        });
    }
}

/// The checksum in the frame of a log record.
pub(super) fn adler32(bytes: &[u8]) -> u32 {
    let (low, high) = bytes.iter().fold((1u64, 0u64), |(low, high), byte| {
        let low = (low + u64::from(*byte)) % 65_521;
        (low, (high + low) % 65_521)
    });
    (high << 16 | low) as u32
}
