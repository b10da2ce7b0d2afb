//! `Earlier`: a subtree as it was, and which of its znodes an undo puts back.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::mem::replace;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt as _;
use quorate_client::{Acl, Client, CreateMode, Error, EventKind, NeededChanges, PointInTime, Reason, TreeNode};

use super::changes::{Changes, PathChanges};
use super::conflicts;
use super::last_acls::LastAcls;
use super::lost_access::{LostAccess, Narrowed};
use super::past_znodes::{Parent, PastZnodes};
use super::selection::Selection;
use crate::acl_rewrite::print_list;
use crate::commands::apply::present::{Kept, Present};
use crate::commands::export_acls::OpenAcls;
use crate::commands::export_document::ImportedZnode;
use crate::commands::import::counters::{self, LOCK_DIRECTORY};
use crate::exit::Failure;
use crate::exposure::{lineage_of, lineages_of, parent_of};
use crate::hidden_znodes::HiddenZnodes;
use crate::report::print_message;
use crate::state::State;
use crate::text::{count_of, escape_line};

/// The plan fails if one of its znodes has changed since the present was read. So an older present is read again.
const PRESENT_AGE_MAX: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(super) struct Earlier {
    /// The last txn in the state. A znode with a greater czxid was created since.
    pub(super) zxid: u64,
    /// The znodes that an undo puts back, parents first. These are the persistent ones with their ancestors, also those
    /// above the top if they are missing now, and the znodes that still exist.
    pub(super) znodes: Vec<ImportedZnode>,
    /// The tops of the deleted subtrees that had no persistent znode.
    transient: BTreeSet<String>,
    /// Describes the znodes that the caller may not read.
    hidden: Option<String>,
    narrowed: Narrowed,
    /// Whether the history has shown all access that was taken away since.
    pub(super) knows_lost_access: bool,
    /// What has happened since.
    pub(super) changes: Changes,
    /// Whether only the paths that the chosen txns have changed go back. `znodes` then has only those and their missing
    /// ancestors, each as it was before its first such change.
    pub(super) is_partial: bool,
    /// See [`Selection::keep_owners`].
    keeps_owners: bool,
}

impl Earlier {
    /// Reads a whole state. If that takes long, and the user has named the state, brings the `present` up to date.
    pub(super) async fn read(
        state: State<'_>,
        client: &Client,
        top: &str,
        present: &mut Present,
        selection: &Selection,
    ) -> Result<Earlier, Failure> {
        let began = Instant::now();
        let (zxid, subtree): (u64, Vec<TreeNode>) = match state.subtree(client, top).await {
            Ok(subtree) => (subtree.zxid, subtree.znodes.try_collect().await?),
            Err(error) if error.reason() == Reason::NoNode && present.has_root(top) => {
                (zxid_without_top(state, top, present), Vec::new())
            }
            Err(error) => return Err(error.into()),
        };
        let changes_since = async |zxid, present: &Present| {
            let since = PointInTime::Zxid(zxid);
            if let State::Offline(_) = state {
                // Only a znode that comes back has missed changes of access.
                let is_deleted = |znode: &TreeNode| !still_exists(znode, present) && !present.is_reserved(&znode.path);
                let needs_deletions = subtree.iter().any(|znode| is_persistent(znode) && is_deleted(znode));
                return Ok(Changes::read_beside_backup(client, top, since, needs_deletions, present, selection).await);
            }
            let extent = selection.extent(NeededChanges::NotEphemeral, present);
            Changes::read(client, top, since, extent, present, selection).await
        };
        let mut changes = changes_since(zxid, present).await?;
        if began.elapsed() > PRESENT_AGE_MAX && !matches!(state, State::Recent(_)) {
            let outdated = replace(present, Present::read(client, top).await?);
            let older = replace(&mut changes, changes_since(outdated.zxid.max(zxid), present).await?);
            changes.append(older);
        }
        check_exclusions(selection, &changes, &subtree, present)?;
        let hidden = describe_hidden(&subtree, present);
        let subtree = subtree.into_iter().filter(|znode| !selection.excludes(&znode.path)).collect();
        let (wanted, transient) = select(subtree, present);
        let earlier =
            Earlier { zxid, transient, hidden, changes, keeps_owners: selection.keep_owners, ..Earlier::default() };
        let past = PastZnodes::of(zxid, &wanted);
        earlier.with_znodes(wanted, past, state, client, top, present).await
    }

    /// Reads the znodes that the chosen txns after `since` have changed.
    pub(super) async fn read_chosen(
        since: PointInTime,
        client: &Client,
        top: &str,
        present: &Present,
        selection: &Selection,
    ) -> Result<Earlier, Failure> {
        let extent = selection.extent(NeededChanges::NotEphemeral, present);
        let changes = Changes::read(client, top, since, extent, present, selection).await?;
        check_exclusions(selection, &changes, &[], present)?;
        let zxid = changes.first_chosen(top, selection)? - 1;
        let firsts = changes.paths.iter().filter_map(|(path, at_path)| Some((path.as_str(), at_path.first?)));
        let existing: BTreeMap<&str, _> = firsts.filter(|(_, first)| first.kind != EventKind::Created).collect();
        let mut past = PastZnodes::before(client, top, existing.clone()).await?;
        // A container comes back only as a parent, so it keeps what other txns wrote to it before its deletion.
        let containers = changes.paths.iter().filter(|(_, at_path)| at_path.first.is_none() && at_path.other.is_some());
        let deletions = containers.filter_map(|(path, at_path)| Some((path.as_str(), at_path.chosen_deletion?)));
        past.take_later_values(client, top, deletions.collect()).await?;
        let found = &past.znodes;
        conflicts::check(&changes, top, found, present, selection)?;

        let unreadable = existing.keys().filter(|path| !found.contains_key(**path)).count() as u64;
        let hidden = (unreadable > 0).then(|| format!("{} that you may not read", count_of(unreadable, "znode")));
        let is_wanted = |znode: &&TreeNode| existing.contains_key(&*znode.path) || !present.has_root(&znode.path);
        let mut wanted: Vec<TreeNode> = found.values().filter(is_wanted).cloned().collect();
        wanted.sort_by(|a, b| a.path.split('/').cmp(b.path.split('/')));
        let earlier = Earlier {
            zxid,
            hidden,
            changes,
            is_partial: true,
            keeps_owners: selection.keep_owners,
            ..Earlier::default()
        };
        earlier.with_znodes(wanted, past, State::Past(PointInTime::Zxid(zxid)), client, top, present).await
    }

    /// Adds the `wanted` znodes of the `state`, and their missing ancestors. `past` has what else is known.
    async fn with_znodes(
        mut self,
        wanted: Vec<TreeNode>,
        mut past: PastZnodes,
        state: State<'_>,
        client: &Client,
        top: &str,
        present: &Present,
    ) -> Result<Earlier, Failure> {
        let mut znodes = match wanted.first() {
            Some(first) if !present.has_root(top) => self.read_above(first, &mut past, state, client, present).await?,
            _ => Vec::new(),
        };
        znodes.extend(wanted);
        let last_acls = match LastAcls::read(&znodes, state, &self.changes, client, top, present).await {
            Err(_) if matches!(state, State::Offline(_)) => LastAcls::default(),
            last_acls => last_acls?,
        };
        self.knows_lost_access = self.changes.is_complete && last_acls.is_complete;
        let caller = client.caller().await?.identities().to_vec();
        let highest = znodes.first().map_or(top, |znode| &znode.path);
        // Below an ancestor that the caller may not read, an open znode may have been opened on purpose.
        let may_protect = |acl: &Option<Acl>| acl.as_ref().is_none_or(Acl::is_for_subtree);
        let was_protected = state.acls_above(client, highest).await?.iter().any(may_protect)
            || past.znodes.values().any(|znode| may_protect(&znode.acl));
        let mut earlier_acls = OpenAcls::new(was_protected);
        let merely_open = znodes.iter().filter(|znode| earlier_acls.has_default(znode));
        let lost_access = LostAccess {
            last: &last_acls,
            caller: &caller,
            keeps_owners: self.keeps_owners,
            above_chroot: State::Present.acls_above(client, "/").await?,
            merely_open: merely_open.map(|znode| znode.path.clone()).collect(),
        };
        self.narrowed = lost_access.take_away(&mut znodes, &past.parents, present)?;

        let mut open_acls = OpenAcls::new(was_protected);
        for znode in &mut znodes {
            open_acls.omit_default(znode);
        }
        self.znodes = znodes.into_iter().map(ImportedZnode::from).collect();
        counters::prepare(&mut self.znodes);
        Ok(self)
    }

    /// Returns the ancestors that were deleted with the `top`, the highest first. Adds their parents and the top's
    /// parent to `past`.
    async fn read_above(
        &self,
        top: &TreeNode,
        past: &mut PastZnodes,
        state: State<'_>,
        client: &Client,
        present: &Present,
    ) -> Result<Vec<TreeNode>, Failure> {
        let state_at = |zxid| if zxid == self.zxid { state } else { State::Past(PointInTime::Zxid(zxid)) };
        // Each with the zxid of its state.
        let mut lineage = Vec::new();
        for ImportedZnode { path, .. } in present.missing_ancestors.iter().rev() {
            let zxid = match self.changes.at(path).and_then(PathChanges::first_to_undo) {
                Some(first) if self.is_partial => first - 1,
                _ => self.zxid,
            };
            let unreadable = || Error::new(Reason::NoAuth, format!("{path} was deleted, too, and you may not read it"));
            lineage.push((state_at(zxid).znode(client, path).await?.ok_or_else(unreadable)?, zxid));
        }
        lineage.push((top.clone(), past.top_zxid));

        for (index, (znode, zxid)) in lineage.iter().enumerate() {
            let parent = parent_of(&znode.path).unwrap_or("/");
            let unchanged = present.stat(parent).filter(|now| now.aversion == 0 && now.czxid < znode.stat.czxid);
            let then = match (lineage[..index].last(), unchanged) {
                (Some((parent, parents_zxid)), _) if parents_zxid == zxid => Parent::of(parent),
                (_, Some(stat)) => present.acl(parent).map(|acl| Parent { stat: *stat, acl: acl.clone() }),
                _ => state_at(*zxid).znode(client, parent).await?.as_ref().and_then(Parent::of),
            };
            past.parents.extend(then.map(|parent| (znode.path.clone(), parent)));
        }
        lineage.pop();
        Ok(lineage.into_iter().map(|(ancestor, _)| ancestor).collect())
    }

    /// Whether an undo deletes this present znode, unless the earlier state has its path.
    pub(super) fn is_new(&self, znode: &TreeNode) -> bool {
        let first = || self.changes.paths.get(&znode.path)?.first;
        match self.is_partial {
            true => first().is_some_and(|first| first.kind == EventKind::Created),
            false => znode.stat.czxid > self.zxid,
        }
    }

    pub(super) fn warn_of_omissions(&self) {
        print_list("these do not come back, because they belonged to sessions or were to expire", &self.transient);
        print_list("these come back without the access that was taken away since", &self.narrowed.paths);
        let warning = "warning: these come back without passwords that you may not see; their owners can add them with \
                       `quorate access add`";
        print_list(warning, &self.narrowed.without_digests);
        if let Some(hidden) = &self.hidden {
            print_message(format_args!("warning: not put back, and neither are the descendants: {hidden}"));
        }
    }
}

/// A mistyped path would let the undo change what the user wants to keep.
fn check_exclusions(
    selection: &Selection,
    changes: &Changes,
    earlier: &[TreeNode],
    present: &Present,
) -> Result<(), Failure> {
    for path in &selection.exclude {
        let exists =
            present.has_root(path) || lineage_of(path).any(|path| present.foreign.get(path) == Some(&Kept::Unreadable));
        if !exists && !changes.exclusions.contains(path) && !earlier.iter().any(|znode| znode.path == *path) {
            let path = escape_line(path);
            return Err(Failure::Usage(format!(
                "--exclude {path}: there is no such znode, and was none since that point"
            )));
        }
    }
    Ok(())
}

/// The zxid of a state in which the top did not exist. For a time, the error of the server does not name that state,
/// but the one just before the creation of the present top is as good.
fn zxid_without_top(state: State<'_>, top: &str, present: &Present) -> u64 {
    match state {
        State::Past(PointInTime::Zxid(zxid)) | State::Recent(PointInTime::Zxid(zxid)) => zxid,
        State::Offline(state) => state.zxid,
        State::Past(_) | State::Recent(_) | State::Present => {
            present.znodes.get(top).map_or(present.zxid, |top| top.stat.czxid.saturating_sub(1))
        }
    }
}

fn describe_hidden(subtree: &[TreeNode], present: &Present) -> Option<String> {
    if subtree.is_empty() {
        return None;
    }
    let mut hidden = HiddenZnodes::new(false);
    for znode in subtree {
        if !present.is_reserved(&znode.path) {
            hidden.on_returned(&znode.path, znode.stat.num_children);
        } else if !parent_of(&znode.path).is_some_and(|parent| present.is_reserved(parent)) {
            // An undo leaves out all that is below it anyway.
            hidden.on_returned(&znode.path, 0);
        }
    }
    hidden.describe()
}

/// Returns the znodes to put back, and the tops of the deleted subtrees that do not come back.
fn select(subtree: Vec<TreeNode>, present: &Present) -> (Vec<TreeNode>, BTreeSet<String>) {
    let needed = subtree.iter().filter(|znode| is_persistent(znode) || still_exists(znode, present));
    let paths: HashSet<String> = lineages_of(needed.map(|znode| &*znode.path)).into_iter().map(str::to_owned).collect();
    let (wanted, others): (Vec<_>, Vec<_>) = subtree.into_iter().partition(|znode| paths.contains(&znode.path));
    let other_paths: HashSet<&str> = others.iter().map(|znode| znode.path.as_str()).collect();
    let is_top = |path: &str| !parent_of(path).is_some_and(|parent| other_paths.contains(parent));
    let is_missing = |path: &str| !present.znodes.contains_key(path) && !present.foreign.contains_key(path);
    let transient = other_paths.iter().filter(|path| is_top(path) && is_missing(path)).map(|path| (*path).to_owned());
    (wanted, transient.collect())
}

fn still_exists(znode: &TreeNode, present: &Present) -> bool {
    present.znodes.get(&znode.path).is_some_and(|now| now.stat.czxid == znode.stat.czxid)
}

/// The directory of a lock is persistent while it has a value.
pub(super) fn is_lasting(mode: CreateMode, has_data: bool) -> bool {
    mode == CreateMode::Persistent || mode == LOCK_DIRECTORY && has_data
}

fn is_persistent(znode: &TreeNode) -> bool {
    is_lasting(znode.mode, znode.stat.data_length > 0)
}
