//! The decisions about access that a restore undoes: the differences between the present ACLs and the restored ones.

use std::collections::HashSet;

use quorate_tree::acl::masked_identity;
use quorate_tree::{Tree, WalkItem, is_own_znode};
use quorate_types::{Acl, AclEntry, Identity, SessionId, SubtreeEntry, path};

/// Keeps the question of `restore` on the screen. The tops of protected subtrees do not count: all are named.
const NAMED_MAX: usize = 20;

/// Returns a warning for each subtree whose ACL changes if `from` in `restored` replaces `root` in `present`.
pub(super) fn describe(mut present: Tree, root: &str, restored: &Tree, from: &str) -> Vec<String> {
    let restored_acl = |at: &str| {
        let source = path::components(at).skip(path::components(root).count());
        let source = source.fold(from.to_owned(), |parent, name| path::join(&parent, name));
        restored.stat(&source).filter(|stat| stat.ephemeral_owner == SessionId(0)).and_then(|_| restored.acl(&source))
    };
    let view = present.open_view();
    // Without one of the two znodes, the servers refuse the restore.
    let Some(mut walk) = restored.stat(from).and(present.walk(view, root)) else { return Vec::new() };
    let changes_with_parent = |at: &str, acl: &Acl, after: &Acl| {
        let parent = if at == root { None } else { path::parent(at) };
        let of_parent = parent.and_then(|parent| present.acl(parent).zip(restored_acl(parent)));
        of_parent.is_some_and(|parent| grant_the_same(&parent.0, acl) && grant_the_same(&parent.1, after))
    };
    let mut warnings = Vec::new();
    let mut others = 0;
    while let Some(WalkItem { path, acl, .. }) = present.walk_next(&mut walk) {
        let is_top = acl.protects_subtree();
        let change = match restored_acl(&path) {
            None if is_top => "loses its protection: the restore deletes it".to_owned(),
            None => continue,
            Some(after) if is_top && !after.protects_subtree() => {
                format!("loses its protection, and gets back the ACL {}", format_acl(&after))
            }
            Some(after) if grant_the_same(&acl, &after) || is_own_znode(&path) => continue,
            Some(after) if !is_top && changes_with_parent(&path, &acl, &after) => continue,
            Some(after) => format!("gets back the ACL {}", format_acl(&after)),
        };
        others += usize::from(!is_top);
        if is_top || others <= NAMED_MAX {
            warnings.push(format!("{path} {change}; its ACL now is {}", format_acl(&acl)));
        }
    }
    if others > NAMED_MAX {
        warnings.push(format!("further subtrees that get back another ACL: {}", others - NAMED_MAX));
    }
    warnings
}

fn grants(acl: &Acl) -> impl Iterator<Item = AclEntry> {
    acl.entries().into_iter().filter(|entry| !SubtreeEntry::Protected.is(entry))
}

fn grant_the_same(one: &Acl, other: &Acl) -> bool {
    one == other || grants(one).collect::<HashSet<_>>() == grants(other).collect()
}

/// Without the hashes of passwords, because the output of a job ends up in logs.
fn format_acl(acl: &Acl) -> String {
    let format = |AclEntry { perms, scheme, id }| {
        format!("{}:{}", masked_identity(&Identity { scheme, id }), quorate_client::Perms(perms.0))
    };
    grants(acl).map(format).collect::<Vec<_>>().join(",")
}
