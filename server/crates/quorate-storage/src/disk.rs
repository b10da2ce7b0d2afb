//! `Disk` and `DiskFile`: the file system operations that storage needs, so that a simulated disk can replace a real
//! one.
//!
//! Paths are relative to the data directory, with `/` between their parts. The empty path is the directory itself.

use std::io;

/// A directory tree on a file system. Clones refer to the same directory.
pub trait Disk: Clone + Send + 'static {
    type File: DiskFile;
    /// An open directory.
    type Dir: Send + 'static;
    /// While this value exists, no other process can lock the directory.
    type Lock: Send + Sync + 'static;

    /// Takes the exclusive lock of the directory, in a file that is created if absent.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if another process holds the lock.
    fn lock(&self, path: &str) -> io::Result<Self::Lock>;

    /// Creates a file, which must not exist, for reading and writing.
    fn create(&self, path: &str) -> io::Result<Self::File>;

    /// Creates a file without a name for about `bytes`, which ends with its last handle. It is on another volume if this
    /// one cannot spare the space.
    fn create_unnamed(&self, bytes: u64) -> io::Result<Self::File>;

    /// Opens an existing file for reading and writing.
    fn open(&self, path: &str) -> io::Result<Self::File>;

    /// The names in a directory, in no particular order.
    fn list(&self, dir: &str) -> io::Result<Vec<String>>;

    /// Renames a file or directory, which stays in the same parent directory. Replaces a file that has the new name.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    fn remove(&self, path: &str) -> io::Result<()>;

    /// Creates a directory, which must not exist.
    fn create_dir(&self, dir: &str) -> io::Result<()>;

    /// Removes an empty directory.
    fn remove_dir(&self, dir: &str) -> io::Result<()>;

    /// Opens a directory, for [`Disk::sync_opened_dir`].
    fn open_dir(&self, dir: &str) -> io::Result<Self::Dir>;

    /// Makes every creation, rename and removal in the directory durable. Needs no free file descriptor.
    fn sync_opened_dir(&self, dir: &Self::Dir) -> io::Result<()>;

    /// Opens a directory, and makes every creation, rename and removal in it durable.
    fn sync_dir(&self, dir: &str) -> io::Result<()> {
        self.sync_opened_dir(&self.open_dir(dir)?)
    }

    /// The number of bytes by which all files together may still grow.
    fn free_bytes(&self) -> io::Result<u64>;

    /// Whether the path of the directory still leads to the directory that was opened.
    fn is_in_place(&self) -> io::Result<bool>;

    /// Whether a path still leads to this open file.
    fn is_file_in_place(&self, path: &str, file: &Self::File) -> io::Result<bool>;
}

/// An open file of a [`Disk`].
#[allow(clippy::len_without_is_empty, reason = "a file's length is an operation that may fail, not a container's size")]
pub trait DiskFile: Sized + Send + 'static {
    /// Another handle of the same file.
    fn try_clone(&self) -> io::Result<Self>;

    /// Writes all parts, one after the other, from `offset` on.
    fn write_at(&mut self, parts: &[&[u8]], offset: u64) -> io::Result<()>;

    /// Fills `buf` from `offset` on and returns the number of bytes read, which is smaller only at the end of the file.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Makes the content durable, and the length if it has changed.
    fn sync_data(&mut self) -> io::Result<()>;

    /// Reserves space for `len` bytes and sets the length of the file. Bytes that were not written read as zero.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`] if there is no space; the file may then have any length.
    fn allocate(&mut self, len: u64) -> io::Result<()>;

    /// Cuts the file to `len`, or extends it with zeros.
    fn set_len(&mut self, len: u64) -> io::Result<()>;

    fn len(&self) -> io::Result<u64>;

    /// Drops the content from the page cache, so that later reads come from the device: all of it, or the whole pages
    /// before the offset `end`. Begins to write content that the device lacks, without waiting for that. Best effort.
    fn drop_cache(&self, end: Option<u64>);
}
