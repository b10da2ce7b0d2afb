//! `SmallDisk`: a small file system, for tests of full disks.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// The usual mount point in the mount namespace of the child process.
const MOUNT_POINT: &str = "/mnt";

/// A file system in memory.
///
/// A child process mounts the file system in a mount namespace of its own. This needs no root where user namespaces are
/// allowed. The file system exists as long as the child process, and tests access it through `/proc`.
pub struct SmallDisk {
    holder: Child,
    path: PathBuf,
}

impl SmallDisk {
    /// Mounts a file system of this size.
    ///
    /// # Panics
    /// If this process has no permission to mount.
    #[must_use]
    pub fn mount(bytes: u64) -> SmallDisk {
        SmallDisk::mount_on(Path::new(MOUNT_POINT), bytes)
    }

    /// As [`SmallDisk::mount`], on a directory of the test: a server writes a file beside the mount point of its data.
    #[must_use]
    pub fn mount_on(dir: &Path, bytes: u64) -> SmallDisk {
        // Some containers forbid user namespaces, but allow root to mount.
        let variants: [&[&str]; 2] = [&["--map-root-user", "--mount"], &["--mount"]];
        let disk = variants.iter().find_map(|flags| SmallDisk::try_mount(flags, dir, bytes));
        disk.expect("this test needs user namespaces, or the permission to mount a file system")
    }

    /// Returns `None` if these flags of `unshare` are not sufficient.
    fn try_mount(flags: &[&str], dir: &Path, bytes: u64) -> Option<SmallDisk> {
        let dir = dir.display();
        let script = format!("mount -t tmpfs -o size={bytes} tmpfs '{dir}' && echo mounted && exec cat");
        let mut holder = Command::new("unshare")
            .args(flags)
            .args(["sh", "-c", &script])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("`unshare` runs");
        let mut line = String::new();
        let mut stdout = BufReader::new(holder.stdout.take().expect("stdout is a pipe"));
        stdout.read_line(&mut line).expect("the output of `unshare` can be read");
        let path = PathBuf::from(format!("/proc/{}/root{dir}", holder.id()));
        let disk = SmallDisk { holder, path };
        (line == "mounted\n").then_some(disk)
    }

    /// The path of the file system.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The child may have ended already. If the test is killed, the child ends because its standard input is closed.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
