//! The errors of a disk: a failed file system operation ([`IoError`]), or bytes that differ from those written
//! ([`Corruption`]).

use std::{fmt, io};

use quorate_types::Zxid;
use rustix::io::Errno;
use thiserror::Error;

#[derive(Debug, Error)]
#[error("cannot {operation} {path}: {source}")]
pub struct IoError {
    /// The failed operation, such as `create`.
    pub operation: &'static str,
    /// The file or directory, relative to the data directory; `the data directory` for this directory itself.
    pub path: String,
    pub source: io::Error,
}

impl IoError {
    /// Whether the disk or a quota is full.
    #[must_use]
    pub fn is_full(&self) -> bool {
        matches!(self.source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
    }

    /// Whether a file or directory could not be opened because this process, or the machine, has too many open files.
    #[must_use]
    pub fn is_too_many_files(&self) -> bool {
        matches!(Errno::from_io_error(&self.source), Some(Errno::MFILE | Errno::NFILE))
    }

    /// Whether the device has failed, for example to read a sector.
    #[must_use]
    pub fn is_device_error(&self) -> bool {
        Errno::from_io_error(&self.source) == Some(Errno::IO)
    }
}

/// Adds the operation and the file to an [`io::Error`].
pub(crate) trait During<T> {
    fn during(self, operation: &'static str, path: &str) -> Result<T, IoError>;
}

impl<T> During<T> for io::Result<T> {
    fn during(self, operation: &'static str, path: &str) -> Result<T, IoError> {
        let path = if path.is_empty() { "the data directory" } else { path };
        self.map_err(|source| IoError { operation, path: path.to_owned(), source })
    }
}

/// Damage that a crash cannot explain: bytes that were durable are missing or changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Corruption {
    /// Relative to the data directory.
    pub file: String,
    /// The offset in the file at which the damage was noticed.
    pub offset: u64,
    /// The sequence number of the damaged batch, if the file is a log segment.
    pub batch: Option<u64>,
    /// The last record before the damage.
    pub after: Zxid,
    pub reason: String,
}

impl fmt::Display for Corruption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is damaged at offset {}", self.file, self.offset)?;
        if let Some(batch) = self.batch {
            write!(f, " (batch {batch})")?;
        }
        write!(f, ", after zxid {}: {}", self.after, self.reason)
    }
}

impl std::error::Error for Corruption {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_open_files_are_not_a_full_disk() {
        let check = |errno: Errno, is_full, is_too_many_files| {
            let error = IoError { operation: "create", path: String::new(), source: errno.into() };
            assert_eq!((error.is_full(), error.is_too_many_files()), (is_full, is_too_many_files), "{error}");
        };
        check(Errno::NOSPC, true, false);
        check(Errno::DQUOT, true, false);
        check(Errno::MFILE, false, true);
        check(Errno::NFILE, false, true);
        check(Errno::IO, false, false);
    }

    #[test]
    fn error_names_data_directory() {
        let failed = |path| Err::<(), _>(io::Error::other("broken")).during("list", path).unwrap_err().to_string();
        assert_eq!(failed("gen-0000000001"), "cannot list gen-0000000001: broken");
        assert_eq!(failed(""), "cannot list the data directory: broken");
    }
}
