//! `RealDisk`: a directory of the operating system's file system.
//!
//! All syncs are those of `File`, which on macOS also flush the cache of the drive (`F_FULLFSYNC`), unlike `fsync`.

use std::fs::File;
use std::io;
#[cfg(target_os = "linux")]
use std::io::IoSlice;
use std::num::NonZeroU32;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::{AtFlags, Dir, FlockOperation, Mode, OFlags, Stat};

use crate::{Disk, DiskFile, layout};

/// The number of parts that Linux accepts in one vectored write (`IOV_MAX`).
#[cfg(target_os = "linux")]
const PARTS_MAX: usize = 1024;

/// Only the user that runs the server may read the files, because they hold the data and secrets of all clients.
const FILE_MODE: Mode = Mode::RUSR.union(Mode::WUSR);
const DIR_MODE: Mode = Mode::RWXU;

/// For large temporary files, unless `TMPDIR` is set. Files in `/tmp` often take memory.
const TEMPORARY_DIR: &str = "/var/tmp";

#[derive(Clone, Debug)]
pub struct RealDisk {
    root: Arc<OwnedFd>,
    /// The absolute path, for [`Disk::is_in_place`].
    path: Arc<PathBuf>,
    /// The access mode with which [`Disk::open`] opens files.
    access: OFlags,
    is_durable: bool,
    /// Of new files and directories; `None` for the user of this process.
    owner: Option<Owner>,
}

#[derive(Clone, Copy, Debug)]
struct Owner {
    /// Never root.
    user: NonZeroU32,
    group: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Volume {
    /// The space for ordinary users, used or free.
    pub total_bytes: u64,
    pub free_bytes: u64,
}

impl RealDisk {
    /// Opens a data directory. Creates it and its parents if they are missing, durably: data that is acknowledged in a
    /// new directory must not be lost with the directory.
    pub fn open(path: &Path) -> io::Result<RealDisk> {
        let missing: Vec<&Path> = path.ancestors().take_while(|dir| is_missing(dir)).collect();
        std::fs::create_dir_all(path)?;
        // The name of a new directory is durable once its parent is synced.
        for dir in missing.into_iter().rev() {
            sync_directory_at(parent_of(dir))?;
        }
        let disk = RealDisk::open_existing(path, OFlags::RDWR)?;
        disk.disable_copy_on_write()?;
        Ok(disk)
    }

    /// Like [`RealDisk::open`], for a command that changes the directory of a stopped server. If root runs it, new
    /// files belong to the user who owns the data, or else the directory. Otherwise the server could not read them.
    pub fn open_offline(path: &Path) -> io::Result<RealDisk> {
        let disk = RealDisk::open(path)?;
        if !rustix::process::geteuid().is_root() {
            return Ok(disk);
        }
        let stat = |name| rustix::fs::statat(&disk.root, name, AtFlags::empty()).ok();
        let mut stats: Vec<Stat> = [layout::META, layout::LOCK].into_iter().filter_map(stat).collect();
        // The directory can belong to anyone: a volume is often root's, and a container's mount is a user's of the host.
        if stats.len() < 2 {
            stats.extend(stat("."));
        }
        let owner = stats.iter().find_map(|it| Some(Owner { user: NonZeroU32::new(it.st_uid)?, group: it.st_gid }));
        Ok(RealDisk { owner, ..disk })
    }

    /// Opens an existing data directory, which may be on a read-only volume, and changes nothing. The files that
    /// [`Disk::open`] returns can only be read.
    pub fn open_read_only(path: &Path) -> io::Result<RealDisk> {
        RealDisk::open_existing(path, OFlags::RDONLY)
    }

    /// Opens an existing directory whose data ends with the process, so that nothing has to be synced.
    pub fn open_temporary(path: &Path) -> io::Result<RealDisk> {
        Ok(RealDisk { is_durable: false, ..RealDisk::open_existing(path, OFlags::RDWR)? })
    }

    fn open_existing(path: &Path, access: OFlags) -> io::Result<RealDisk> {
        let root = rustix::fs::open(path, OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?;
        let path = Arc::new(std::path::absolute(path)?);
        Ok(RealDisk { root: Arc::new(root), path, access, is_durable: true, owner: None })
    }

    /// The size of the file system, and its free space.
    pub fn volume(&self) -> io::Result<Volume> {
        let stat = rustix::fs::fstatvfs(&self.root)?;
        if stat.f_blocks == 0 {
            // File systems without a fixed size report 0 blocks, such as a tmpfs without a limit.
            return Ok(Volume { total_bytes: u64::MAX, free_bytes: u64::MAX });
        }
        // Blocks that are reserved for root count neither as free nor as part of the volume.
        let reserved = stat.f_bfree.saturating_sub(stat.f_bavail);
        let total_bytes = stat.f_blocks.saturating_sub(reserved).saturating_mul(stat.f_frsize);
        Ok(Volume { total_bytes, free_bytes: stat.f_bavail.saturating_mul(stat.f_frsize) })
    }

    /// Makes btrfs overwrite preallocated space in place, in files that are created from now on. Copy-on-write would
    /// need new space for each write to a log segment, in spite of the reservation.
    fn disable_copy_on_write(&self) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        {
            let directories = self.list("")?.into_iter().filter(|name| name.starts_with("gen-"));
            for directory in directories.chain([String::new()]) {
                set_nocow_flag(&self.open_at(&directory, OFlags::DIRECTORY)?);
            }
        }
        Ok(())
    }

    fn open_at(&self, path: &str, flags: OFlags) -> io::Result<OwnedFd> {
        let path = if path.is_empty() { "." } else { path };
        Ok(rustix::fs::openat(&self.root, path, flags | OFlags::CLOEXEC, FILE_MODE)?)
    }

    /// Fails for an existing name, so a link cannot make root give away a file elsewhere.
    fn create_at(&self, path: &str) -> io::Result<OwnedFd> {
        let file = self.open_at(path, OFlags::RDWR | OFlags::CREATE | OFlags::EXCL)?;
        self.give_away(path, &file, AtFlags::empty())?;
        Ok(file)
    }

    /// Gives a new file or directory to its owner. Removes it if that fails, because it would be in the server's way.
    fn give_away(&self, path: &str, file: &OwnedFd, unlink_flags: AtFlags) -> io::Result<()> {
        let Some(Owner { user, group }) = self.owner else { return Ok(()) };
        let Err(error) = fchown(file, Some(user.get()), Some(group)) else { return Ok(()) };
        rustix::fs::unlinkat(&self.root, path, unlink_flags)?;
        let text = format!("cannot give the file to user {user}: {error}. Run the command as that user");
        Err(io::Error::new(error.kind(), text))
    }
}

/// The locks of a data directory: one on a file, and one on the directory itself, in case the file is deleted.
pub struct RealLock {
    _file: OwnedFd,
    _dir: OwnedFd,
}

impl Disk for RealDisk {
    type File = RealFile;
    type Dir = File;
    type Lock = RealLock;

    fn lock(&self, path: &str) -> io::Result<RealLock> {
        let file = match self.create_at(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                self.open_at(path, OFlags::RDWR | OFlags::CREATE)?
            }
            created => created?,
        };
        rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        let dir = self.open_at("", OFlags::DIRECTORY)?;
        match rustix::fs::flock(&dir, FlockOperation::NonBlockingLockExclusive) {
            Err(rustix::io::Errno::WOULDBLOCK) => Err(io::ErrorKind::WouldBlock.into()),
            // Some network file systems cannot lock directories.
            Ok(()) | Err(_) => Ok(RealLock { _file: file, _dir: dir }),
        }
    }

    fn create(&self, path: &str) -> io::Result<RealFile> {
        Ok(RealFile { file: File::from(self.create_at(path)?), is_durable: self.is_durable })
    }

    fn create_unnamed(&self, bytes: u64) -> io::Result<RealFile> {
        let create_here = || tempfile::tempfile_in(&*self.path);
        let temporary_dir = std::env::var_os("TMPDIR").unwrap_or_else(|| TEMPORARY_DIR.into());
        let file = match self.free_bytes()? {
            // If possible, the file leaves at least half of the free space to the log.
            free_bytes if free_bytes / 2 > bytes => create_here()?,
            free_bytes if free_bytes > bytes => tempfile::tempfile_in(temporary_dir).or_else(|_| create_here())?,
            _ => tempfile::tempfile_in(temporary_dir)?,
        };
        Ok(RealFile { file, is_durable: false })
    }

    fn open(&self, path: &str) -> io::Result<RealFile> {
        Ok(RealFile { file: File::from(self.open_at(path, self.access)?), is_durable: self.is_durable })
    }

    fn list(&self, dir: &str) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in Dir::new(self.open_at(dir, OFlags::DIRECTORY)?)? {
            let entry = entry?;
            let name = entry.file_name().to_bytes();
            if name != b"." && name != b".." {
                names.push(String::from_utf8_lossy(name).into_owned());
            }
        }
        Ok(names)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        Ok(rustix::fs::renameat(&self.root, from, &self.root, to)?)
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        Ok(rustix::fs::unlinkat(&self.root, path, AtFlags::empty())?)
    }

    fn create_dir(&self, dir: &str) -> io::Result<()> {
        rustix::fs::mkdirat(&self.root, dir, DIR_MODE)?;
        if self.owner.is_none() {
            return Ok(());
        }
        self.give_away(dir, &self.open_at(dir, OFlags::DIRECTORY | OFlags::NOFOLLOW)?, AtFlags::REMOVEDIR)
    }

    fn remove_dir(&self, dir: &str) -> io::Result<()> {
        Ok(rustix::fs::unlinkat(&self.root, dir, AtFlags::REMOVEDIR)?)
    }

    fn open_dir(&self, dir: &str) -> io::Result<File> {
        self.open_at(dir, OFlags::DIRECTORY).map(File::from)
    }

    fn sync_opened_dir(&self, dir: &File) -> io::Result<()> {
        if self.is_durable { sync_directory(dir) } else { Ok(()) }
    }

    fn free_bytes(&self) -> io::Result<u64> {
        Ok(self.volume()?.free_bytes)
    }

    fn is_in_place(&self) -> io::Result<bool> {
        Ok(is_same_file(rustix::fs::stat(&*self.path), &rustix::fs::fstat(&self.root)?))
    }

    fn is_file_in_place(&self, path: &str, file: &RealFile) -> io::Result<bool> {
        let found = rustix::fs::statat(&self.root, path, AtFlags::SYMLINK_NOFOLLOW);
        Ok(is_same_file(found, &rustix::fs::fstat(&file.file)?))
    }
}

/// Whether `found`, the result of looking up a path, is `file`. Also `true` after errors that say nothing about the
/// file, such as a lack of permission on a parent.
fn is_same_file(found: rustix::io::Result<Stat>, file: &Stat) -> bool {
    match found {
        Ok(found) => (found.st_dev, found.st_ino) == (file.st_dev, file.st_ino) && file.st_nlink > 0,
        Err(error) => !matches!(error, rustix::io::Errno::NOENT | rustix::io::Errno::NOTDIR),
    }
}

/// Sets the flag if the file system is btrfs. Best effort: without the flag, writes may find the disk full, and the
/// server recovers from that.
#[cfg(target_os = "linux")]
fn set_nocow_flag(directory: &OwnedFd) {
    use rustix::fs::{IFlags, fstatfs, ioctl_getflags, ioctl_setflags};
    const BTRFS_SUPER_MAGIC: u64 = 0x9123_683e;
    if fstatfs(directory).is_ok_and(|found| found.f_type as u64 & 0xffff_ffff == BTRFS_SUPER_MAGIC)
        && let Ok(flags) = ioctl_getflags(directory)
        && !flags.contains(IFlags::NOCOW)
    {
        let _ = ioctl_setflags(directory, flags | IFlags::NOCOW);
    }
}

fn is_missing(dir: &Path) -> bool {
    !dir.as_os_str().is_empty() && matches!(dir.try_exists(), Ok(false))
}

/// Syncs the directory at `path`. An error names it.
fn sync_directory_at(path: &Path) -> io::Result<()> {
    let synced = File::open(path).and_then(|dir| sync_directory(&dir));
    synced.map_err(|error| io::Error::new(error.kind(), format!("cannot sync {}: {error}", path.display())))
}

fn sync_directory(dir: &File) -> io::Result<()> {
    dir.sync_all().map_err(|error| match rustix::io::Errno::from_io_error(&error) {
        Some(rustix::io::Errno::INVAL | rustix::io::Errno::NOTSUP) => {
            let advice = "this file system cannot sync directories, like some shared folders of virtual machines and \
                          containers. Put the data on a local disk or a volume";
            io::Error::new(error.kind(), format!("{error}: {advice}"))
        }
        _ => error,
    })
}

/// The directory that holds the name of `dir`; for a relative name without a parent, the working directory.
fn parent_of(dir: &Path) -> &Path {
    match dir.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    }
}

#[derive(Debug)]
pub struct RealFile {
    file: File,
    is_durable: bool,
}

impl DiskFile for RealFile {
    fn try_clone(&self) -> io::Result<RealFile> {
        Ok(RealFile { file: self.file.try_clone()?, is_durable: self.is_durable })
    }

    #[cfg(target_os = "linux")]
    fn write_at(&mut self, parts: &[&[u8]], mut offset: u64) -> io::Result<()> {
        let mut slices: Vec<IoSlice<'_>> = parts.iter().map(|part| IoSlice::new(part)).collect();
        let mut rest = &mut slices[..];
        // Skips empty parts at the beginning: for empty parts alone, `pwritev` returns 0, which counts as an error.
        IoSlice::advance_slices(&mut rest, 0);
        while !rest.is_empty() {
            match rustix::io::pwritev(&self.file, &rest[..rest.len().min(PARTS_MAX)], offset) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    offset += written as u64;
                    IoSlice::advance_slices(&mut rest, written);
                }
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    #[cfg(not(target_os = "linux"))]
    fn write_at(&mut self, parts: &[&[u8]], mut offset: u64) -> io::Result<()> {
        for part in parts {
            self.file.write_all_at(part, offset)?;
            offset += part.len() as u64;
        }
        Ok(())
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buf.len() {
            match self.file.read_at(&mut buf[filled..], offset + filled as u64) {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }

    fn sync_data(&mut self) -> io::Result<()> {
        if self.is_durable { self.file.sync_data() } else { Ok(()) }
    }

    #[cfg(target_os = "linux")]
    fn allocate(&mut self, len: u64) -> io::Result<()> {
        use rustix::fs::{FallocateFlags, fallocate};
        // On tmpfs, a signal interrupts the call, for example at a shutdown. This is no error of the device.
        let reserved = rustix::io::retry_on_intr(|| fallocate(&self.file, FallocateFlags::empty(), 0, len));
        match reserved {
            // Some network and stacked file systems cannot reserve space. There, writes report a full disk.
            Err(rustix::io::Errno::NOTSUP) => self.file.set_len(len),
            result => Ok(result?),
        }
    }

    /// Reserves nothing, so writes report a full disk. On macOS, `fallocate` would add `len` to the space that the file
    /// has already.
    #[cfg(not(target_os = "linux"))]
    fn allocate(&mut self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn set_len(&mut self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    #[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux has the call"))]
    fn drop_cache(&self, end: Option<u64>) {
        #[cfg(target_os = "linux")]
        // Best effort: if the call fails, reads may come from the page cache.
        let _ = rustix::fs::fadvise(&self.file, 0, end.and_then(std::num::NonZero::new), rustix::fs::Advice::DontNeed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_parents_are_found_and_created() {
        let check = |dir: &str, parent: &str| assert_eq!(parent_of(Path::new(dir)), Path::new(parent));
        check("/data/a/b", "/data/a");
        check("/data", "/");
        check("a/b", "a");
        check("a", ".");
        let directory = tempfile::tempdir().unwrap();
        let inner = directory.path().join("a/b/c");
        let missing: Vec<_> = inner.ancestors().take_while(|dir| is_missing(dir)).collect();
        assert_eq!(missing, [&inner, &directory.path().join("a/b"), &directory.path().join("a")]);
        RealDisk::open(&inner).unwrap();
        assert!(!is_missing(&inner) && !is_missing(Path::new("")));
        RealDisk::open(&inner).unwrap();
    }

    #[test]
    fn directory_stays_locked_without_its_lock_file() {
        let directory = tempfile::tempdir().unwrap();
        let lock = || RealDisk::open(directory.path()).unwrap().lock("LOCK");
        let held = lock().unwrap();
        assert_eq!(lock().err().map(|error| error.kind()), Some(io::ErrorKind::WouldBlock));
        std::fs::remove_file(directory.path().join("LOCK")).unwrap();
        assert_eq!(lock().err().map(|error| error.kind()), Some(io::ErrorKind::WouldBlock));
        drop(held);
        lock().unwrap();
    }

    #[test]
    fn read_only_disk_needs_no_write_access() {
        let directory = tempfile::tempdir().unwrap();
        let missing = directory.path().join("missing");
        RealDisk::open_read_only(&missing).unwrap_err();
        assert!(is_missing(&missing));
        RealDisk::open(directory.path()).unwrap().create("file").unwrap().write_at(&[b"x"], 0).unwrap();
        let mut file = RealDisk::open_read_only(directory.path()).unwrap().open("file").unwrap();
        assert_eq!(file.read_at(&mut [0; 9], 0).unwrap(), 1);
        // The file was opened only for reading: on a read-only volume, it could not be opened for writing.
        file.write_at(&[b"y"], 0).unwrap_err();
    }

    #[test]
    fn deleted_and_replaced_files_are_not_in_place() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("data");
        let disk = RealDisk::open(&path).unwrap();
        let file = disk.create("file").unwrap();
        assert!(disk.is_in_place().unwrap() && disk.is_file_in_place("file", &file).unwrap());
        disk.remove("file").unwrap();
        assert!(!disk.is_file_in_place("file", &file).unwrap(), "deleted");
        let other = disk.create("file").unwrap();
        assert!(!disk.is_file_in_place("file", &file).unwrap(), "replaced");
        assert!(disk.is_file_in_place("file", &other).unwrap());
        std::fs::rename(&path, directory.path().join("moved")).unwrap();
        assert!(!disk.is_in_place().unwrap(), "moved");
        std::fs::create_dir(&path).unwrap();
        assert!(!disk.is_in_place().unwrap(), "replaced");
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn directory_that_cannot_be_synced_is_named_with_the_likely_cause() {
        let error = sync_directory_at(Path::new("/proc")).unwrap_err().to_string();
        assert!(
            error.starts_with("cannot sync /proc: Invalid argument") && error.contains("shared folders"),
            "{error}"
        );
    }

    #[test]
    fn volume_is_at_least_as_large_as_free_space() {
        let directory = tempfile::tempdir().unwrap();
        let volume = RealDisk::open(directory.path()).unwrap().volume().unwrap();
        assert!(volume.total_bytes >= volume.free_bytes && volume.total_bytes > 0, "{volume:?}");
    }
}
