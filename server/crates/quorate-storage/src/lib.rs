//! Durable storage: the log of txns, the snapshots, and the meta record, over a small [`Disk`] trait.
//!
//! This crate stores bytes by zxid, and depends neither on znodes nor on agreement. Once [`Log::append`],
//! [`Log::truncate_after`], [`MetaFile::write`] or [`SnapshotWriter::finish`] has returned, its effect survives a loss
//! of power. [`Storage::open`] either returns all durable data, or fails with an error that names the damage.
//!
//! Reading order: [`disk`] (the required file system operations), [`layout`] (the files), [`meta`] (the accepted epoch
//! and other promises), [`log`] (the history), [`snapshot`] (states), [`Storage::open`] (recovery). [`ReadOnlyLog`]
//! reads a log without locking the directory, and the [`archive`] keeps older records for reading the past.
//!
//! Requirement on the hardware: after a write that a loss of power has interrupted, each byte of a sector has either
//! the old or the new value. NVMe promises this for a logical block. So a finished batch is safe even if the next batch
//! begins in the same sector.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod archive;
mod bootstrap;
mod bytes_le;
mod damaged;
pub mod disk;
pub mod error;
pub mod layout;
pub mod log;
mod lost_meta;
pub mod meta;
mod read_only_log;
mod real;
mod reassign;
mod salt;
pub mod sim;
mod small_file;
pub mod snapshot;
mod storage;

pub use archive::{Disposal, Retention, StoredLog};
pub use bootstrap::{Bootstrap, Replacement};
pub use disk::{Disk, DiskFile};
pub use error::{Corruption, IoError};
pub use log::{Extent, Log, LogError, Space, TornTail};
pub use meta::{Completeness, Meta, MetaError, MetaFile};
pub use read_only_log::ReadOnlyLog;
pub use real::{RealDisk, Volume};
pub use salt::Salt;
pub use sim::SimDisk;
pub use small_file::replace_record;
pub use snapshot::{
    BackupWriter, Damage, SnapshotCopy, SnapshotDir, SnapshotError, SnapshotFooter, SnapshotFramer, SnapshotHeader,
    SnapshotInfo, SnapshotParser, SnapshotPart, SnapshotReader, SnapshotWriter, Snapshots,
};
pub use storage::{InitializeError, OpenError, Options, Recovered, Storage};
