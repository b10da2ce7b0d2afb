//! `Counters`: how the create of a copy raises the numbers of children ever created. Such a number is the next sequence
//! number of a queue, and tells a container whether it still waits for its first child.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use quorate_client::ops::Create;
use quorate_client::{Acl, AclEntry, Call, Client, CreateMode, Perms};

use crate::commands::export_document::ImportedZnode;
use crate::exposure::parent_of;

const SEQUENCE_DIGITS: usize = 10;

/// For a parent whose stat the file lacks. Ten digits that do not begin with 0 are more likely a time or a date than a
/// sequence number, and could make the parent's `cversion` wrap.
const CREATIONS_ASSUMED: u32 = 1_000_000_000;

/// The mode that exports give the directory of a lock.
pub(crate) const LOCK_DIRECTORY: CreateMode = CreateMode::Ttl(Duration::from_millis(999_999_999_937));

/// Ordinary files have the default, which raises nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Counters {
    /// The sequence number at the end of the name.
    number: Option<u32>,
    /// The number of children ever created under the original.
    creations: Option<u32>,
    /// The original is a container, and has had children that are not copied.
    is_emptied: bool,
}

impl Counters {
    pub(crate) fn of_exported(path: &str, mode: CreateMode, creations: Option<u32>) -> Counters {
        let is_emptied = creations > Some(0) && [CreateMode::Container, LOCK_DIRECTORY].contains(&mode);
        Counters { number: number_in(path), creations, is_emptied }
    }
}

fn number_in(path: &str) -> Option<u32> {
    let end = path.get(path.len().checked_sub(SEQUENCE_DIGITS)?..)?;
    if end.bytes().all(|byte| byte.is_ascii_digit()) { end.parse().ok() } else { None }
}

impl ImportedZnode {
    /// The request that creates the copy, with this ACL. Without one, the copy of an open znode is open also below a
    /// private one, but not in a protected subtree.
    pub(crate) fn create(&self, client: &Client, acl: Option<Acl>) -> Call<Create> {
        let entry = |id: &str| AclEntry { perms: Perms::ALL, scheme: "subtree".into(), id: id.into() };
        let open_unless_protected = || Acl([Acl::open().0, vec![entry("inherit")]].concat());
        let mut acl = acl.or_else(|| (!self.has_default_acl).then(open_unless_protected));
        for (is_set, id) in [(self.counters.number.is_some(), "numbered"), (self.counters.is_emptied, "emptied")] {
            if is_set {
                acl.get_or_insert_with(open_unless_protected).0.push(entry(id));
            }
        }
        acl.into_iter().fold(client.create(&self.path, self.data.clone()).mode(self.mode), |call, acl| call.acl(acl))
    }
}

/// Completes the counters of znodes at their new paths.
pub(crate) fn prepare(nodes: &mut [ImportedZnode]) {
    let parents: HashSet<String> = nodes.iter().filter_map(|node| parent_of(&node.path)).map(str::to_owned).collect();
    let mut creations: HashMap<&str, u32> = HashMap::new();
    for node in nodes.iter() {
        if let Some(parent) = parents.get(&node.path) {
            creations.insert(parent, node.counters.creations.unwrap_or(CREATIONS_ASSUMED));
        }
    }
    for ImportedZnode { path, counters, .. } in nodes.iter_mut() {
        // The parent of the top is not copied, so its counter stays as it is.
        let next = parent_of(path).and_then(|parent| creations.get(parent)).unwrap_or(&0);
        counters.number = counters.number.filter(|number| number < next);
        counters.is_emptied &= !parents.contains(path);
    }
}
