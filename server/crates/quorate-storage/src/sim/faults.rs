//! `Faults`: the faults of a simulated disk, and their frequency.

use super::rng::Ppm;

/// The faults of a [`super::SimDisk`]. By default, there is only one: a loss of power may lose or tear data that was
/// not synced.
#[derive(Clone, Debug)]
pub struct Faults {
    /// The size of a sector, a power of two. A loss of power keeps, loses or tears each sector independently.
    pub sector_bytes: usize,
    /// The number of bytes that all files together may occupy.
    pub capacity_bytes: u64,
    /// How often a read fails.
    pub read_error: Ppm,
    /// How often a write fails, after an arbitrary part of it was done.
    pub write_error: Ppm,
    /// How often a write or a sync finds no space although the space was reserved, as on a file system that copies on
    /// write. An arbitrary part of the write is done before.
    pub overcommitted: Ppm,
    /// How often a file cannot be removed, or a directory cannot be synced, for lack of space, as on a full file system
    /// that copies on write.
    pub full_dirs: Ppm,
    /// Whether a file can be shortened only while some space is free, as on a file system that copies on write.
    pub shortening_needs_space: bool,
    /// How often a file or directory cannot be opened, because too many files are open.
    pub too_many_files: Ppm,
    /// How often a sync fails. Its data then counts as clean and is never written to the device: the next sync
    /// succeeds, and reads return the data until a loss of power, even in the next process.
    pub sync_error: Ppm,
    /// How often a write goes to another place of its file, and reports success.
    pub misdirected_write: Ppm,
    /// How often a crash flips one durable bit of a file.
    pub rot: Ppm,
    /// How often a loss of power tears a sector that was not synced, instead of keeping or losing it as a whole.
    pub torn: Ppm,
    /// Whether torn sectors hold garbage instead of old and new bytes. No disk should do this, because it also destroys
    /// durable data in the same sector.
    pub torn_garbage: bool,
}

impl Default for Faults {
    fn default() -> Self {
        Faults {
            sector_bytes: 512,
            capacity_bytes: u64::MAX,
            read_error: 0,
            write_error: 0,
            overcommitted: 0,
            full_dirs: 0,
            shortening_needs_space: false,
            too_many_files: 0,
            sync_error: 0,
            misdirected_write: 0,
            rot: 0,
            torn: 200_000,
            torn_garbage: false,
        }
    }
}

/// How a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Crash {
    /// Only the process ends: all data that it wrote is kept, synced or not.
    Process,
    /// The machine loses power: each sector, length and change of a directory that was not synced is kept or lost
    /// independently.
    Power,
}
