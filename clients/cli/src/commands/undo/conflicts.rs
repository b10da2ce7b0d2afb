//! Checks that the chosen txns can be taken back without destroying the work of others, as `git revert` does.

use std::collections::BTreeMap;

use quorate_client::{EventKind, TreeNode};

use super::changes::{Changes, OtherTxn, PathChanges};
use super::selection::Selection;
use crate::commands::apply::present::Present;
use crate::commands::history::txn_fields;
use crate::exit::Failure;
use crate::exposure::lineage_of;
use crate::text::{count_of, escape_line};

/// The error names this many znodes.
const LISTED_MAX: usize = 10;

/// `earlier` has the znodes as they were before their first chosen changes. A znode that is like that again is no
/// conflict, so that a repeated undo writes nothing.
pub(super) fn check(
    changes: &Changes,
    top: &str,
    earlier: &BTreeMap<String, TreeNode>,
    present: &Present,
    selection: &Selection,
) -> Result<(), Failure> {
    let mut conflicts: BTreeMap<&str, Option<&OtherTxn>> = BTreeMap::new();
    for (path, at_path) in &changes.paths {
        let Some(first) = at_path.first else { continue };
        let now = present.znodes.get(path);
        let is_as_wanted = match earlier.get(path) {
            _ if first.kind == EventKind::Created => now.is_none(),
            Some(then) => now.is_some_and(|now| now.data == then.data),
            // The caller may not read it, so it is left alone.
            None => true,
        };
        if is_as_wanted {
            continue;
        }
        // The caller may not have been allowed to see the last change.
        let has_hidden_change = now.is_some_and(|now| !now.stat.is_ephemeral() && now.stat.mzxid > at_path.last_zxid);
        if at_path.overwritten_by.is_some() || has_hidden_change {
            conflicts.insert(path, at_path.overwritten_by.as_ref());
        }
        for parent in lineage_of(path).skip(1).take_while(|parent| present.stat(parent).is_none()) {
            if let Some(other) = changes.at(parent).and_then(PathChanges::conflict_as_parent) {
                conflicts.entry(parent).or_insert(Some(other));
            }
        }
    }
    if conflicts.is_empty() {
        return Ok(());
    }
    let mut lines = vec![format!(
        "nothing was changed, because others have changed {} since:",
        count_of(conflicts.len() as u64, "znode")
    )];
    for (path, other) in conflicts.iter().take(LISTED_MAX) {
        let fields = other.map(|txn| format!(" {}", txn_fields(txn.zxid, txn.time_ms, txn.author.as_ref())));
        lines.push(format!("  {}{}", escape_line(path), fields.unwrap_or_default()));
    }
    // Neither the top nor its ancestors can be excluded.
    if conflicts.keys().all(|path| path.len() > top.len()) {
        lines.push("to keep those changes, add --exclude with each path".to_owned());
    }
    let remedy = if selection.author.is_some() {
        "to take back the changes of all authors, leave out --author"
    } else {
        "to take them back too, name their zxids in --only as well"
    };
    lines.push(remedy.to_owned());
    Err(Failure::Conflict(lines.join("\n")))
}
