//! Converts ZooKeeper's state to Quorate's tree, and finds the znodes that exceed Quorate's limits.

use std::collections::BTreeMap;
use std::fmt;

use quorate_tree::{Import, ImportError, ImportedZnode, Tree};
use quorate_types::path::PathError;
use quorate_types::zookeeper::password;
use quorate_types::{Acl, Path, Zxid, codec, limits};
use serde::Serialize;

use crate::state::{self as state, State, Znode};

/// ZooKeeper's paths and names for quotas (`Quotas`).
const QUOTAS: &[u8] = b"/zookeeper/quota";
const LIMITS: &[u8] = b"/zookeeper_limits";
const STATS: &[u8] = b"/zookeeper_stats";

/// A znode that Quorate cannot store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RefusedZnode {
    /// Path of the znode, with replacement characters for invalid UTF-8.
    pub path: String,
    pub reason: String,
}

impl fmt::Display for RefusedZnode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.path, self.reason)
    }
}

impl RefusedZnode {
    pub(crate) fn new(path: &[u8], reason: String) -> RefusedZnode {
        let text = String::from_utf8_lossy(path).into_owned();
        // The beginning of a long path is enough to identify it.
        let path = if text.len() > 200 { text.chars().take(200).chain("..".chars()).collect() } else { text };
        RefusedZnode { path, reason }
    }
}

/// Returns the znodes that Quorate cannot store, by their paths in the state.
#[must_use]
pub fn find_refused(state: &State) -> BTreeMap<state::Path, RefusedZnode> {
    let check = |path: &[u8], znode: &Znode| {
        check_path(path)?;
        check_data(znode.data.as_deref())?;
        check_acl(state.acls.get(znode.acl).ok_or("its ACL is missing")?)
    };
    let reasons = state.znodes.iter().filter_map(|(path, znode)| Some((path, check(path, znode).err()?)));
    reasons.map(|(path, reason)| (path.clone(), RefusedZnode::new(path, reason))).collect()
}

// The checks return why Quorate cannot store a znode.

pub(crate) fn check_path(path: &[u8]) -> Result<Path, String> {
    let reason = "its path is not valid UTF-8: ZooKeeper encodes characters above U+FFFF differently";
    Path::new_long(std::str::from_utf8(path).map_err(|_| reason)?).map_err(|error| match error {
        PathError::TooLong { .. } | PathError::TooDeep => format!("a path of {error}"),
        error => error.to_string(),
    })
}

pub(crate) fn check_data(data: Option<&[u8]>) -> Result<(), String> {
    let bytes = data.map_or(0, <[u8]>::len);
    if bytes <= limits::HIGHEST_DATA_BYTES { Ok(()) } else { Err(ImportError::Data(bytes).to_string()) }
}

pub(crate) fn check_acl(acl: &Acl) -> Result<(), String> {
    let entries = acl.restricted().unwrap_or_default();
    let is_long = entries.iter().any(|entry| entry.scheme.len() + entry.id.len() > limits::ACL_ID_BYTES_MAX);
    if entries.len() > limits::HIGHEST_ACL_ENTRIES || is_long {
        let entries = limits::HIGHEST_ACL_ENTRIES;
        let bytes = limits::ACL_ID_BYTES_MAX;
        return Err(format!("its ACL has more than {entries} entries, or an entry of more than {bytes} bytes"));
    }
    if codec::acl_len(acl) > limits::ACL_BYTES_MAX {
        return Err(format!("its ACL has more than {} bytes", limits::ACL_BYTES_MAX));
    }
    Ok(())
}

/// The timeout in Quorate of a session with this timeout in ZooKeeper.
pub(crate) fn session_timeout_ms(timeout_ms: i32) -> u32 {
    u32::try_from(timeout_ms).unwrap_or(0).max(limits::SESSION_TIMEOUT_MS_MIN)
}

/// Builds the tree. Also returns the paths of the znodes that were left out because their parent is missing.
///
/// # Errors
/// A znode that [`find_refused`] returns, or an ephemeral without its session.
pub fn build_tree(
    mut state: State,
    hash_seed: u64,
    zxid: Zxid,
    now_ms: i64,
) -> Result<(Tree, Vec<String>), RefusedZnode> {
    recount_quotas(&mut state);
    let znodes = std::mem::take(&mut state.znodes);
    let times = znodes.values().flat_map(|znode| [znode.stat.ctime_ms, znode.stat.mtime_ms]);
    // Times in the future come from a wrong clock.
    let time_ms = times.filter(|time_ms| *time_ms <= now_ms).max().unwrap_or(0);
    let mut import = Import::new(hash_seed, zxid, time_ms);
    let refuse = |path: String, error: ImportError| RefusedZnode { path, reason: error.to_string() };
    for (&id, timeout_ms) in &state.sessions {
        let session = import.add_session(id, session_timeout_ms(*timeout_ms), password(id));
        session.map_err(|error| refuse(format!("session {id}"), error))?;
    }
    // Depth first: each znode is followed by those below it.
    let mut znodes: Vec<(state::Path, Znode)> = znodes.into_iter().collect();
    let rank = |byte: &u8| if *byte == b'/' { 0 } else { *byte };
    znodes.sort_unstable_by(|(one, _), (other, _)| one.iter().map(rank).cmp(other.iter().map(rank)));
    let mut orphans = Vec::new();
    for (path, znode) in znodes {
        let text = String::from_utf8_lossy(&path).into_owned();
        let Znode { data, acl, stat } = znode;
        let (Ok(path), Some(acl)) = (Path::new_long(text.as_str()), state.acls.get(acl)) else {
            return Err(RefusedZnode { path: text, reason: "it exceeds a limit".to_owned() });
        };
        let imported = ImportedZnode {
            path: &path,
            data: data.as_deref(),
            acl,
            kind: state.kind(stat.owner),
            czxid: stat.czxid,
            mzxid: stat.mzxid,
            pzxid: stat.pzxid,
            ctime_ms: stat.ctime_ms,
            mtime_ms: stat.mtime_ms,
            version: stat.version,
            aversion: stat.aversion,
            // The number of created children has wrapped to negative values in some old ensembles, so it is unsigned
            // here.
            creations: u64::from(stat.creations as u32),
        };
        match import.add_znode(&imported) {
            Ok(()) => {}
            Err(ImportError::Parent) => orphans.push(text),
            Err(error) => return Err(refuse(text, error)),
        }
    }
    Ok((import.finish(), orphans))
}

/// Counts the usage of each quota again, as ZooKeeper does at its start. ZooKeeper's log has no changes of the usage,
/// so the usage in a snapshot is outdated, and differs between servers.
fn recount_quotas(state: &mut State) {
    let paths = state.znodes.keys().filter_map(|path| path.strip_prefix(QUOTAS)?.strip_suffix(LIMITS));
    let mut counts: BTreeMap<state::Path, (u64, u64)> =
        paths.filter(|path| !path.is_empty()).map(|path| (path.into(), (0, 0))).collect();
    if counts.is_empty() {
        return;
    }
    for (path, znode) in &state.znodes {
        let mut at = &path[..];
        while at != b"/" {
            if let Some((znodes, bytes)) = counts.get_mut(at) {
                *znodes += 1;
                *bytes += znode.data.as_ref().map_or(0, |data| data.len() as u64);
            }
            at = state::parent(at);
        }
    }
    for (path, (znodes, bytes)) in counts {
        if let Some(stats) = state.znodes.get_mut(&[QUOTAS, &path, STATS].concat()[..]) {
            stats.data = Some(format!("count={znodes},bytes={bytes}").into_bytes().into());
        }
    }
}
