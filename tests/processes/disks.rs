//! Data directories and disks: damaged, deleted, full, small or failing, and what survives a crash.

mod compacted;
mod durability;
mod failing_disk;
mod flipped_bits;
mod full_disk;
mod last_batch;
mod malformed_data;
mod recovery;
mod replaced_data;
mod small_volumes;
pub(super) mod snapshots;
