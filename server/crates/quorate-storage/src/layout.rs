//! The data directory: its files and their names.
//!
//! ```text
//! LOCK                              locked by the process that uses the directory
//! meta                              identity, accepted epoch, and number of the current generation
//! gen-<n>/log-<segment id>.qlog     a segment of the log
//! gen-<n>/snap-<zxid>.qsnap         the state at a zxid
//! gen-<n>/snap-<zxid>.tmp           a snapshot being written
//! gen-<n>/archive-*                 older segments and snapshots, only for reading the past: see `archive`
//! gen-<n>/ages                      ages of txns, for the lifetimes of znodes; may be lost
//! gen-<n>/reserve.tmp               space reserved for the next snapshot
//! gen-<n>/start-over.tmp            the other generations are damaged, and have yet to be set aside
//! damaged-<n>/                      a damaged generation, kept for an operator: see `damaged`
//! before-recovery-<n>/              a generation and its meta record, replaced by `quorate recover`: see `damaged`
//! set-aside-<n>/                    a whole data directory, left by `quorate set-aside`; no server changes or removes it
//! ```
//! A generation is a log, and snapshots of states within this log. When a server receives a snapshot from the leader,
//! it builds the next generation beside the current one, and one write of `meta` switches to it. So a crash leaves the
//! old generation or the new one, never a mixture.

use std::io::ErrorKind;
use std::sync::Arc;

use quorate_types::Zxid;

use crate::Disk;
use crate::error::{During, IoError};

/// The file whose lock protects the data directory.
pub const LOCK: &str = "LOCK";
pub const META: &str = "meta";
/// The name of the meta record until it is complete.
pub const META_TMP: &str = "meta.tmp";
/// The beginning of the name of a directory that `quorate set-aside` has made.
pub const SET_ASIDE_PREFIX: &str = "set-aside-";
/// The members in the settings of the last start.
pub const MEMBER_LIST: &str = "member-list.toml";
/// The last known addresses and features of the other members.
pub const PEER_ADDRESSES: &str = "peer-addresses.toml";

/// The files that belong to the generations, and have to move with them. The meta record comes last, because a directory
/// with a meta record counts as complete.
pub const RECORDS: [&str; 3] = [MEMBER_LIST, PEER_ADDRESSES, META];

/// The greatest accepted number of a generation or segment. No directory reaches it, and the next number does not
/// overflow.
const NUMBER_MAX: u64 = u64::MAX / 2;

#[must_use]
pub fn generation_dir(generation: u64) -> String {
    format!("gen-{generation:010}")
}

/// The directory of a generation that was set aside as damaged.
#[must_use]
pub fn damaged_dir(generation: u64) -> String {
    format!("damaged-{generation:010}")
}

/// The directory of a generation that an operator has replaced: see [`crate::Replacement`].
#[must_use]
pub fn replaced_dir(generation: u64) -> String {
    format!("before-recovery-{generation:010}")
}

#[must_use]
pub fn segment(generation: u64, id: u64) -> String {
    format!("{}/log-{id:016x}.qlog", generation_dir(generation))
}

#[must_use]
pub fn snapshot(generation: u64, zxid: Zxid) -> String {
    format!("{}/snap-{:016x}.qsnap", generation_dir(generation), zxid.0)
}

/// The path of an archived segment, which holds the records after `after` up to `last`.
#[must_use]
pub fn archived_segment(generation: u64, id: u64, after: Zxid, last: Zxid) -> String {
    format!("{}/archive-log-{id:016x}-{:016x}-{:016x}.qlog", generation_dir(generation), after.0, last.0)
}

#[must_use]
pub fn archived_snapshot(generation: u64, zxid: Zxid) -> String {
    format!("{}/archive-snap-{:016x}.qsnap", generation_dir(generation), zxid.0)
}

/// The path of a snapshot that is being written.
#[must_use]
pub fn snapshot_tmp(generation: u64, zxid: Zxid) -> String {
    format!("{}/snap-{:016x}.tmp", generation_dir(generation), zxid.0)
}

/// The file that reserves space for the next snapshot. A server of a version without a reserve removes this file at its
/// start, like every `.tmp` file.
const RESERVE: &str = "reserve.tmp";

#[must_use]
pub fn reserve(generation: u64) -> String {
    format!("{}/{RESERVE}", generation_dir(generation))
}

/// The file that marks the generation of a server that starts over: see `damaged`.
pub(crate) const START_OVER: &str = "start-over.tmp";

pub(crate) fn start_over(generation: u64) -> String {
    format!("{}/{START_OVER}", generation_dir(generation))
}

/// The meaning of a name in the data directory or in a generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Name {
    Generation(u64),
    /// The directory of a generation that was set aside as damaged.
    Damaged(u64),
    /// The directory of a generation that an operator has replaced.
    Replaced(u64),
    /// A log segment, by its id.
    Segment(u64),
    /// A complete snapshot.
    Snapshot(Zxid),
    /// See [`archived_segment`].
    ArchivedSegment {
        id: u64,
        after: Zxid,
        last: Zxid,
    },
    ArchivedSnapshot(Zxid),
    /// Space for the next snapshot.
    Reserve,
    /// Another `.tmp` file, such as a snapshot that was being written when a process ended.
    Unfinished,
    /// Any other name: `LOCK`, `meta`, `ages`, or a file that is not from Quorate.
    Other,
}

impl Name {
    /// Parses a name. Accepts numbers and zxids only in the form in which this module writes them.
    #[must_use]
    pub fn parse(name: &str) -> Name {
        let hex = |digits: &str| u64::from_str_radix(digits, 16).ok();
        let known = if let Some(digits) = name.strip_prefix("gen-") {
            digits.parse().ok().map(Name::Generation)
        } else if let Some(digits) = name.strip_prefix("damaged-") {
            digits.parse().ok().map(Name::Damaged)
        } else if let Some(digits) = name.strip_prefix("before-recovery-") {
            digits.parse().ok().map(Name::Replaced)
        } else if let Some(rest) = name.strip_prefix("archive-log-") {
            match rest.split(['-', '.']).map_while(hex).collect::<Vec<u64>>()[..] {
                [id, after, last] => Some(Name::ArchivedSegment { id, after: Zxid(after), last: Zxid(last) }),
                _ => None,
            }
        } else if let Some(rest) = name.strip_prefix("archive-snap-") {
            rest.strip_suffix(".qsnap").and_then(hex).map(|zxid| Name::ArchivedSnapshot(Zxid(zxid)))
        } else if let Some(stem) = name.strip_suffix(".qlog") {
            stem.strip_prefix("log-").and_then(hex).map(Name::Segment)
        } else if let Some(stem) = name.strip_suffix(".qsnap") {
            stem.strip_prefix("snap-").and_then(hex).map(|zxid| Name::Snapshot(Zxid(zxid)))
        } else if name == RESERVE {
            Some(Name::Reserve)
        } else if name.ends_with(".tmp") {
            Some(Name::Unfinished)
        } else {
            None
        };
        known.filter(|known| known.is_called(name)).unwrap_or(Name::Other)
    }

    /// Whether this module gives exactly this name to the file or directory.
    fn is_called(self, name: &str) -> bool {
        let file = |path: String| path.rsplit('/').next() == Some(name);
        match self {
            Name::Generation(number) | Name::Damaged(number) | Name::Replaced(number) | Name::Segment(number)
                if number > NUMBER_MAX =>
            {
                false
            }
            Name::Generation(generation) => generation_dir(generation) == name,
            Name::Damaged(generation) => damaged_dir(generation) == name,
            Name::Replaced(generation) => replaced_dir(generation) == name,
            Name::Segment(id) => file(segment(0, id)),
            Name::Snapshot(zxid) => file(snapshot(0, zxid)),
            Name::ArchivedSegment { id, after, last } => file(archived_segment(0, id, after, last)),
            Name::ArchivedSnapshot(zxid) => file(archived_snapshot(0, zxid)),
            Name::Reserve | Name::Unfinished | Name::Other => true,
        }
    }
}

/// A data directory. If it was opened by [`DataDir::lock`], it stays locked until the last clone is dropped.
pub(crate) struct DataDir<D: Disk> {
    pub(crate) disk: D,
    _lock: Option<Arc<D::Lock>>,
}

impl<D: Disk> Clone for DataDir<D> {
    fn clone(&self) -> Self {
        DataDir { disk: self.disk.clone(), _lock: self._lock.clone() }
    }
}

impl<D: Disk> DataDir<D> {
    pub(crate) fn lock(disk: D) -> Result<DataDir<D>, IoError> {
        let lock = disk.lock(LOCK).during("lock", LOCK)?;
        Ok(DataDir { disk, _lock: Some(Arc::new(lock)) })
    }

    /// For reading while a server may continue to write.
    pub(crate) fn unlocked(disk: D) -> DataDir<D> {
        DataDir { disk, _lock: None }
    }

    pub(crate) fn names(&self, dir: &str) -> Result<Vec<Name>, IoError> {
        Ok(self.disk.list(dir).during("list", dir)?.iter().map(|name| Name::parse(name)).collect())
    }

    pub(crate) fn sync_dir(&self, dir: &str) -> Result<(), IoError> {
        self.disk.sync_dir(dir).during("sync", dir)
    }

    pub(crate) fn remove(&self, path: &str) -> Result<(), IoError> {
        self.disk.remove(path).during("remove", path)
    }

    /// For a file that an operator or another thread may have removed already.
    pub(crate) fn remove_if_present(&self, path: &str) -> Result<(), IoError> {
        match self.remove(path) {
            Err(error) if error.source.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    pub(crate) fn generations(&self) -> Result<Vec<u64>, IoError> {
        let generation = |name| if let Name::Generation(generation) = name { Some(generation) } else { None };
        Ok(self.names("")?.into_iter().filter_map(generation).collect())
    }

    /// Creates the directory of a generation, durably.
    pub(crate) fn create_generation(&self, generation: u64) -> Result<(), IoError> {
        let dir = generation_dir(generation);
        self.disk.create_dir(&dir).during("create directory", &dir)?;
        self.sync_dir("")
    }

    /// Removes every generation except `current`: later ones were never completed, and earlier ones were replaced.
    pub(crate) fn remove_other_generations(&self, current: u64) -> Result<(), IoError> {
        for generation in self.generations()? {
            if generation != current {
                self.remove_generation(generation)?;
            }
        }
        self.sync_dir("")
    }

    pub(crate) fn remove_generation(&self, generation: u64) -> Result<(), IoError> {
        self.remove_dir_with_files(&generation_dir(generation))
    }

    pub(crate) fn remove_dir_with_files(&self, dir: &str) -> Result<(), IoError> {
        for name in self.disk.list(dir).during("list", dir)? {
            self.remove_if_present(&format!("{dir}/{name}"))?;
        }
        self.disk.remove_dir(dir).during("remove directory", dir)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
        let file = |path: String| path.rsplit('/').next().unwrap().to_owned();
        let check = |name: &str, expected| assert_eq!(Name::parse(name), expected, "{name}");
        check(&generation_dir(7), Name::Generation(7));
        check(&damaged_dir(7), Name::Damaged(7));
        check(&replaced_dir(7), Name::Replaced(7));
        check(&file(segment(7, 0xab)), Name::Segment(0xab));
        check(&file(snapshot(7, Zxid(u64::MAX))), Name::Snapshot(Zxid(u64::MAX)));
        check(&file(snapshot_tmp(7, Zxid(1))), Name::Unfinished);
        check(&file(reserve(7)), Name::Reserve);
        check("log-00.qlog", Name::Other);
        check("log-00000000000000AB.qlog", Name::Other);
        check("log-+0000000000000ab.qlog", Name::Other);
        check(&file(segment(7, u64::MAX)), Name::Other);
        check("gen-18446744073709551615", Name::Other);
        check("gen-7", Name::Other);
        check("lost+found", Name::Other);
    }
}
