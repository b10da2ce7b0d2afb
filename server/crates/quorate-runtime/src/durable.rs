//! The work of the disk threads: executes the disk operations of a replica. The code is generic over the disk, so that
//! the simulator runs it, too.

mod confirmation;
mod disk_scrubber;
mod fork;
mod log_reader;
mod log_work;
mod recover;
mod snapshot_work;

pub use confirmation::{Confirmation, NextConfirmation};
pub use fork::{Fork, assignment_marker};
pub use log_reader::{LogReader, Progress, Reach, Span};
pub use log_work::{LogDone, LogWork};
pub use recover::{RecoverError, Recovered, recover, recover_real};
pub use snapshot_work::SnapshotWork;
