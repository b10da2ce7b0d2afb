//! `LastAcls`: the ACLs with which znodes were deleted. The history does not list changes of ACLs, so each comes from
//! the state just before the deletion.

use std::collections::BTreeMap;

use quorate_client::{Acl, Client, Error, PointInTime, TreeNode};

use super::changes::{Changes, PastChange};
use super::past_znodes::PastZnodes;
use crate::commands::apply::present::Present;
use crate::exposure::parent_of;
use crate::state::State;

/// The number of deletions at one path whose ACLs are read. Each can take a pass over the log.
const DELETIONS_MAX: usize = 10;

/// A request takes about as long as this many further znodes in its reply.
const ZNODES_PER_REQUEST: usize = 30;

#[derive(Default)]
pub(super) struct LastAcls {
    /// Oldest first.
    by_path: BTreeMap<String, Vec<(PastChange, Acl)>>,
    pub(super) is_complete: bool,
}

impl LastAcls {
    /// Reads those that may have taken access to the earlier `znodes` away: their own, those of znodes that were created
    /// again at their paths, and those of their former parents.
    pub(super) async fn read(
        znodes: &[TreeNode],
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

        let mut by_path: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for _ in 0..DELETIONS_MAX {
            let mut oldest = BTreeMap::new();
            for (path, deletions) in &mut wanted {
                oldest.extend(deletions.pop_first().map(|(_, last)| (*path, last)));
            }
            for znode in znodes_before(&oldest, client, top).await? {
                if let (Some(last), Some(acl)) = (oldest.get(znode.path.as_str()), znode.acl) {
                    by_path.entry(znode.path).or_default().push((*last, acl));
                }
            }
        }
        Ok(LastAcls { by_path, is_complete: wanted.values().all(BTreeMap::is_empty) })
    }

    /// The deletions at a path with their ACLs, oldest first.
    pub(super) fn at(&self, path: &str) -> impl Iterator<Item = &(PastChange, Acl)> {
        self.by_path.get(path).into_iter().flatten()
    }
}

/// Leaves out the znodes that the caller may not read.
///
/// One state of the subtree mostly has them all. But if each ACL was changed just before its deletion, a state serves
/// only a few znodes. After each such read, twice as many znodes as before are therefore read alone. That is only for
/// the history in memory: on disk, one znode takes as long as the subtree.
async fn znodes_before(
    deletions: &BTreeMap<&str, PastChange>,
    client: &Client,
    top: &str,
) -> Result<Vec<TreeNode>, Error> {
    let before = |deletion: &PastChange| PointInTime::Zxid(deletion.zxid - 1);
    let mut unread = deletions.clone();
    let mut znodes = Vec::new();
    for (ancestor, deletion) in Vec::from_iter(unread.extract_if(.., |path, _| path.len() < top.len())) {
        znodes.extend(State::Past(before(&deletion)).znode(client, ancestor).await?);
    }
    let mut found = PastZnodes::default();
    let mut alone = 0;
    while !unread.is_empty() {
        let unread_before = unread.len();
        found.read_before_first(client, top, &mut unread).await?;
        let served = unread_before - unread.len();
        alone = if served * ZNODES_PER_REQUEST < unread.len() { 2 * alone + 1 } else { 0 };
        for (path, deletion) in Vec::from_iter(unread.iter().take(alone).map(|(path, deletion)| (*path, *deletion))) {
            let Some(znode) = State::Recent(before(&deletion)).znode(client, path).await? else { break };
            unread.remove(path);
            found.znodes.insert(znode.path.clone(), znode);
        }
    }
    let is_deleted_one =
        |znode: &TreeNode| deletions.get(&*znode.path).is_some_and(|it| it.stat.czxid == znode.stat.czxid);
    znodes.extend(found.znodes.into_values().filter(is_deleted_one));
    Ok(znodes)
}
