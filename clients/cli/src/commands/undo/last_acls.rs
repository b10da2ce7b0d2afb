//! `LastAcls`: the ACLs with which znodes were deleted. The history does not list changes of ACLs, so each comes from
//! the state just before the deletion.

use std::collections::BTreeMap;

use quorate_client::{Acl, Client, Error, PointInTime, Reason, TreeNode};

use super::changes::{Changes, PastChange};
use super::past_znodes::PastZnodes;
use crate::commands::apply::present::Present;
use crate::exposure::parent_of;
use crate::state::State;

/// The number of deletions at one path whose ACLs are read. Each can take a pass over the log.
const DELETIONS_MAX: usize = 10;

/// An undo from a backup has to end soon, whatever is in the servers' logs. So it makes at most so many passes for ACLs.
const BACKUP_PASSES_MAX: usize = 10;

/// A request takes about as long as this many further znodes in its reply.
const ZNODES_PER_REQUEST: usize = 30;

#[derive(Default)]
pub(super) struct LastAcls {
    /// Oldest first.
    by_path: BTreeMap<String, Vec<Deletion>>,
    pub(super) is_complete: bool,
}

pub(super) struct Deletion {
    pub(super) change: PastChange,
    pub(super) acl: Acl,
    /// From a time at which the znode had that ACL.
    pub(super) parents_acl: Option<Acl>,
}

impl LastAcls {
    /// Reads those that may have taken access to the `znodes` of the `state` away: their own, those of znodes that were
    /// created again at their paths, and those of their former parents.
    pub(super) async fn read(
        znodes: &[TreeNode],
        state: State<'_>,
        changes: &Changes,
        client: &Client,
        top: &str,
        present: &Present,
    ) -> Result<LastAcls, Error> {
        let mut wanted: BTreeMap<&str, BTreeMap<u64, PastChange>> = BTreeMap::new();
        for TreeNode { path, stat, .. } in znodes {
            for last in changes.deletions_at(path) {
                let has_new_acl = last.stat.czxid == stat.czxid && last.stat.aversion != stat.aversion;
                if has_new_acl || last.stat.czxid > stat.czxid {
                    wanted.entry(path).or_default().insert(last.zxid, *last);
                }
            }
            let Some(parent) = parent_of(path) else { continue };
            if present.stat(parent).is_some_and(|now| now.czxid > stat.czxid) {
                let may_differ = |last: &&PastChange| last.stat.aversion != 0 || last.stat.czxid > stat.czxid;
                for last in changes.deletions_at(parent).iter().filter(may_differ) {
                    wanted.entry(parent).or_default().insert(last.zxid, *last);
                }
            }
        }

        let mut passes_left = if matches!(state, State::Offline(_)) { BACKUP_PASSES_MAX } else { usize::MAX };
        let mut last_acls = LastAcls { by_path: BTreeMap::new(), is_complete: true };
        for _ in 0..DELETIONS_MAX {
            let mut oldest = BTreeMap::new();
            for (path, deletions) in &mut wanted {
                oldest.extend(deletions.pop_first().map(|(_, last)| (*path, last)));
            }
            let mut unread = oldest.clone();
            let mut found = znodes_before(&mut unread, &mut passes_left, client, top).await?;
            last_acls.is_complete &= unread.is_empty();
            for (path, change) in oldest.into_iter().filter(|(path, _)| !unread.contains_key(path)) {
                let deleted = found.znodes.remove(path).filter(|znode| znode.stat.czxid == change.stat.czxid);
                let Some(acl) = deleted.and_then(|znode| znode.acl) else { continue };
                let parents_acl = match found.parents.remove(path) {
                    Some(parent) => Some(parent.acl),
                    None => parents_acl_before(path, &change, client, present).await?,
                };
                last_acls.by_path.entry(path.to_owned()).or_default().push(Deletion { change, acl, parents_acl });
            }
        }
        last_acls.is_complete &= wanted.values().all(BTreeMap::is_empty);
        Ok(last_acls)
    }

    /// The deletions at a path, oldest first.
    pub(super) fn at(&self, path: &str) -> impl Iterator<Item = &Deletion> {
        self.by_path.get(path).into_iter().flatten()
    }
}

/// Leaves the deletions in `unread` for which no pass was left. Finds no znode that the caller may not read.
///
/// One state of the subtree mostly has them all. But if each ACL was changed just before its deletion, a state serves
/// only a few znodes. After each such read, twice as many znodes as before are therefore read alone. That is only for
/// the history in memory: on disk, one znode takes as long as the subtree.
async fn znodes_before(
    unread: &mut BTreeMap<&str, PastChange>,
    passes_left: &mut usize,
    client: &Client,
    top: &str,
) -> Result<PastZnodes, Error> {
    let mut found = PastZnodes::default();
    for (ancestor, deletion) in Vec::from_iter(unread.extract_if(.., |path, _| path.len() < top.len())) {
        found.replace(ancestor, State::Past(before(&deletion)).znode(client, ancestor).await?);
    }
    let mut alone = 0;
    let mut skipped = BTreeMap::new();
    while let Some((&path, &first)) = unread.iter().min_by_key(|(_, deletion)| deletion.zxid) {
        let in_memory = client.stream_tree(top).depth_max(0).at(before(&first)).await;
        if in_memory.is_err_and(|error| error.reason() == Reason::Compacted) {
            if *passes_left == 0 {
                skipped.extend(unread.remove_entry(path));
                continue;
            }
            *passes_left -= 1;
        }
        let unread_before = unread.len();
        match found.read_before_first(client, top, unread).await {
            // The caller could not read the top at that time.
            Err(error) if error.reason() == Reason::NoAuth => {
                unread.remove(path);
                found.replace(path, State::Past(before(&first)).znode(client, path).await?);
            }
            read => read?,
        }
        let served = unread_before - unread.len();
        alone = if served * ZNODES_PER_REQUEST < unread.len() { unread.len().min(2 * alone + 1) } else { 0 };
        for (path, deletion) in Vec::from_iter(unread.iter().take(alone).map(|(path, deletion)| (*path, *deletion))) {
            let Some(znode) = State::Recent(before(&deletion)).znode(client, path).await? else { break };
            unread.remove(path);
            found.replace(path, Some(znode));
        }
    }
    *unread = skipped;
    Ok(found)
}

async fn parents_acl_before(
    path: &str,
    deletion: &PastChange,
    client: &Client,
    present: &Present,
) -> Result<Option<Acl>, Error> {
    let Some(parent) = parent_of(path) else {
        let above_chroot = State::Past(before(deletion)).acls_above(client, path).await?;
        return Ok(above_chroot.into_iter().next().flatten());
    };
    if present.stat(parent).is_some_and(|now| now.aversion == 0 && now.czxid < deletion.stat.czxid) {
        return Ok(present.acl(parent).cloned());
    }
    Ok(State::Past(before(deletion)).znode(client, parent).await?.and_then(|parent| parent.acl))
}

fn before(deletion: &PastChange) -> PointInTime {
    PointInTime::Zxid(deletion.zxid - 1)
}
