//! The durability of storage under the faults of a disk: random schedules of operations, crashes and faults over a
//! simulated disk, every crash point of short schedules, and damaged files.
#![allow(clippy::unwrap_used)]

mod crash_points;
mod damage;
mod faulty_disk;
mod full_disk;
mod last_batch;
mod meta_record;
mod model;
mod open_files;
mod real_disk;
mod run;
mod schedule;
