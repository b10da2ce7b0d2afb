//! A small file with the ages of txns, beside the snapshots of a generation. This module does not interpret the ages.
//! Every write replaces the whole file. If the file is missing or damaged, the ages begin at zero.

use super::SnapshotDir;
use crate::bytes_le::crc32c;
use crate::error::{During, IoError};
use crate::layout;
use crate::{Disk, DiskFile};

const FILE: &str = "ages";
const FILE_TMP: &str = "ages.tmp";
const CRC_BYTES: usize = 4;

/// Limits the memory for a damaged file. Valid ages are shorter.
const BYTES_MAX: u64 = 1024 * 1024;

impl<D: Disk> SnapshotDir<D> {
    pub(super) fn write_ages(&self, ages: &[u8]) -> Result<(), IoError> {
        let disk = &self.data_dir().disk;
        let dir = layout::generation_dir(self.generation());
        let path = format!("{dir}/{FILE}");
        let tmp = format!("{dir}/{FILE_TMP}");
        if disk.list(&dir).during("list", &dir)?.iter().any(|name| name == FILE_TMP) {
            // An earlier attempt has failed.
            self.data_dir().remove(&tmp)?;
        }
        let mut file = disk.create(&tmp).during("create", &tmp)?;
        file.write_at(&[&crc32c(ages).to_le_bytes(), ages], 0).during("write", &tmp)?;
        file.sync_data().during("sync", &tmp)?;
        disk.rename(&tmp, &path).during("rename", &tmp)?;
        self.data_dir().sync_dir(&dir)
    }

    pub(super) fn read_ages(&self) -> Result<Option<Vec<u8>>, IoError> {
        let path = format!("{}/{FILE}", layout::generation_dir(self.generation()));
        let file = match self.data_dir().disk.open(&path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            opened => opened.during("open", &path)?,
        };
        let mut bytes = vec![0; file.len().during("read the length of", &path)?.min(BYTES_MAX) as usize];
        let len = file.read_at(&mut bytes, 0).during("read", &path)?;
        let parts = bytes[..len].split_first_chunk::<CRC_BYTES>();
        let valid = parts.filter(|(crc, ages)| u32::from_le_bytes(**crc) == crc32c(ages));
        Ok(valid.map(|(_, ages)| ages.to_vec()))
    }
}
