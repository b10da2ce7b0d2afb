//! `Faults`: injects faults of the disk and the clocks into a server process.
//!
//! The server is started with a small library in front of libc (`shim/faults.c`). The library maps a file with the
//! faults of its server, so a change of the file takes effect at once.

use std::fs::File;
use std::ops::BitOr;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

/// The position of each fault and counter in the file, in units of 8 bytes, as in `struct faults` of `shim/faults.c`.
mod index {
    pub(super) const SYNC_DELAY_US: u64 = 0;
    pub(super) const WRITE_DELAY_US: u64 = 1;
    pub(super) const HUNG: u64 = 2;
    pub(super) const FULL: u64 = 3;
    pub(super) const OVERCOMMITTED: u64 = 4;
    pub(super) const SYNC_ERRORS: u64 = 5;
    pub(super) const WALL_MS: u64 = 6;
    pub(super) const MONOTONIC_MS: u64 = 7;
    pub(super) const SUSPENDED_MS: u64 = 8;
    pub(super) const DELAYED: u64 = 9;
    pub(super) const HUNG_CALLS: u64 = 10;
    pub(super) const REFUSED: u64 = 11;
    pub(super) const FAILED: u64 = 12;
    /// Number of faults and counters.
    pub(super) const LEN: u64 = 13;
}

/// A set of kinds of files, with the bits in `shim/faults.c`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileKinds(u64);

/// The faults of one server. Initially there are none.
#[derive(Debug)]
pub struct Faults {
    file: File,
    path: PathBuf,
}

/// Numbers of operations that faults have affected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultCounts {
    /// Delayed syncs and writes.
    pub delayed: u64,
    /// Hung syncs and writes.
    pub hung: u64,
    /// Operations that failed with `ENOSPC`.
    pub refused: u64,
    /// Failed syncs.
    pub failed: u64,
}

impl FileKinds {
    /// Log segments.
    pub const LOG: FileKinds = FileKinds(1);
    /// Snapshots.
    pub const SNAPSHOTS: FileKinds = FileKinds(2);
    /// All files.
    pub const ALL: FileKinds = FileKinds(7);
}

impl BitOr for FileKinds {
    type Output = FileKinds;

    fn bitor(self, other: FileKinds) -> FileKinds {
        FileKinds(self.0 | other.0)
    }
}

impl Faults {
    /// Creates the file with the faults.
    ///
    /// # Panics
    /// If the file cannot be created.
    #[must_use]
    pub fn new(path: PathBuf) -> Faults {
        let file =
            File::options().create_new(true).read(true).write(true).open(&path).expect("the file can be created");
        file.set_len(index::LEN * 8).expect("the file can be extended");
        Faults { file, path }
    }

    /// The environment variables for the server process.
    #[must_use]
    pub fn environment(&self) -> [(&'static str, &Path); 2] {
        [("LD_PRELOAD", shim()), ("FAULTS", &self.path)]
    }

    /// Delays each sync and each write.
    pub fn slow_down(&self, sync: Duration, write: Duration) {
        self.set(index::SYNC_DELAY_US, sync.as_micros() as i64);
        self.set(index::WRITE_DELAY_US, write.as_micros() as i64);
    }

    /// Syncs and writes of these files hang until [`Faults::repair_disk`].
    pub fn hang(&self, files: FileKinds) {
        self.set(index::HUNG, files.0 as i64);
    }

    /// Writes to these files beyond the reserved space fail with `ENOSPC` until [`Faults::repair_disk`].
    pub fn fill(&self, files: FileKinds) {
        self.set(index::FULL, files.0 as i64);
    }

    /// All writes to these files fail with `ENOSPC`, even where space is reserved, until [`Faults::repair_disk`].
    pub fn overcommit(&self, files: FileKinds) {
        self.set(index::OVERCOMMITTED, files.0 as i64);
    }

    /// The next sync of each of these kinds of files fails. Later syncs succeed: the kernel reports an error once.
    pub fn fail_next_sync(&self, files: FileKinds) {
        self.set(index::SYNC_ERRORS, files.0 as i64);
    }

    /// Ends all faults of the disk.
    pub fn repair_disk(&self) {
        (index::SYNC_DELAY_US..=index::SYNC_ERRORS).for_each(|index| self.set(index, 0));
    }

    /// Sets the difference between the server's wall clock and the actual time.
    pub fn set_wall_clock(&self, offset_ms: i64) {
        self.set(index::WALL_MS, offset_ms);
    }

    /// Simulates the resume of a machine that was suspended for `duration`: the wall clock and `CLOCK_BOOTTIME` jump
    /// forward, but `CLOCK_MONOTONIC` and all timers do not.
    pub fn suspend(&self, duration: Duration) {
        let before = self.read(index::SUSPENDED_MS) as i64;
        self.set(index::SUSPENDED_MS, before + duration.as_millis() as i64);
    }

    /// Moves all clocks forward, as on a virtual machine whose host was suspended.
    pub fn jump_ahead(&self, duration: Duration) {
        for clock in [index::WALL_MS, index::MONOTONIC_MS] {
            let before = self.read(clock) as i64;
            self.set(clock, before + duration.as_millis() as i64);
        }
    }

    #[must_use]
    pub fn counts(&self) -> FaultCounts {
        FaultCounts {
            delayed: self.read(index::DELAYED),
            hung: self.read(index::HUNG_CALLS),
            refused: self.read(index::REFUSED),
            failed: self.read(index::FAILED),
        }
    }

    fn set(&self, index: u64, value: i64) {
        self.file.write_all_at(&value.to_ne_bytes(), index * 8).expect("the file can be written");
    }

    fn read(&self, index: u64) -> u64 {
        let mut bytes = [0; 8];
        self.file.read_exact_at(&mut bytes, index * 8).expect("the file can be read");
        u64::from_ne_bytes(bytes)
    }
}

/// The library, built with the system's C compiler once per test process.
fn shim() -> &'static Path {
    static SHIM: OnceLock<PathBuf> = OnceLock::new();
    SHIM.get_or_init(|| {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("harness/shim/faults.c");
        let program = std::env::current_exe().expect("the path of this program");
        // The library is beside this program, in the target directory. Several processes may build it at the same time.
        let built = program.with_file_name("quorate-faults.so");
        let building = program.with_file_name(format!("quorate-faults-{}.so", std::process::id()));
        let output = Command::new("cc")
            .args(["-std=gnu11", "-O2", "-Wall", "-Wextra", "-shared", "-fPIC", "-o"])
            .args([&building, &source])
            .output()
            .expect("`cc` runs: a C compiler is needed");
        assert!(output.status.success(), "{} does not build: {output:?}", source.display());
        std::fs::rename(&building, &built).expect("the library can be renamed");
        built
    })
}
