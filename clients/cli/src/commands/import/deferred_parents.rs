//! Parents that have an ACL. The ACL could deny the creation of children, even to the creator of the parent. So these
//! parents are created with a further entry for the caller, and with a *mark*: an entry that grants nothing. They get
//! their own ACL after all znodes exist. Until then, they are *unfinished*.

use std::collections::HashSet;
use std::iter::successors;

use quorate_client::{Acl, AclEntry, Client, Consistency, Error, Perms, ReadResult, Reason};

use super::Existing;
use super::leftovers::Leftovers;
use super::throwaway_password::ThrowawayPassword;
use crate::acl_entries::{ACL_ENTRIES_MAX, for_descendants, is_personal, only_for_top};
use crate::commands::export_document::ImportedZnode;
use crate::exposure::parent_of;
use crate::report::print_message;

/// The start of the digest that is the mark. The console and the servers know it, too.
const MARK: &str = "unfinished-import:";

pub(super) fn mark_in(acl: &Acl) -> Option<&AclEntry> {
    acl.0.iter().rfind(|entry| entry.scheme == "digest" && entry.id.starts_with(MARK))
}

/// Returns the paths of the znodes that have an ACL and children.
pub(super) fn parents_with_acl(nodes: &[ImportedZnode]) -> HashSet<String> {
    let parents: HashSet<&str> = nodes.iter().filter_map(|node| Some(node.path.rsplit_once('/')?.0)).collect();
    let with_acl = nodes.iter().filter(|node| node.acl.is_some() && parents.contains(node.path.as_str()));
    with_acl.map(|node| node.path.clone()).collect()
}

/// Returns the znodes without an ACL that have an ancestor with one, each after the nearest such ancestor. In a protected
/// subtree, these *heirs* get the ACL that the ancestor has while it is unfinished.
pub(super) fn heirs(nodes: &[ImportedZnode]) -> Vec<(String, String)> {
    let with_acl = parents_with_acl(nodes);
    let heirs = nodes.iter().filter(|node| node.acl.is_none() && !with_acl.is_empty()).filter_map(|node| {
        let mut ancestors = successors(parent_of(&node.path), |path| parent_of(path));
        Some((ancestors.find(|path| with_acl.contains(*path))?.to_owned(), node.path.clone()))
    });
    heirs.collect()
}

/// The caller who imports.
pub(super) struct Importer {
    pub(super) client: Client,
    /// The znodes that are created unfinished. An import that overwrites must not be locked out of leaves either.
    pub(super) deferred: HashSet<String>,
    pub(super) password: Option<ThrowawayPassword>,
    pub(super) leftovers: Leftovers,
    /// The identities that no other caller has.
    personal: Vec<String>,
    /// What lets the caller finish a znode.
    own_entry: AclEntry,
    overwrites: bool,
}

impl Importer {
    pub(super) async fn new(client: &Client, nodes: &[ImportedZnode], existing: Existing) -> Result<Importer, Error> {
        let overwrites = existing == Existing::Overwrite;
        let with_acl = nodes.iter().filter(|node| node.acl.is_some() && node.path != "/").map(|node| node.path.clone());
        let mut importer = Importer {
            client: client.clone(),
            deferred: if overwrites { with_acl.collect() } else { parents_with_acl(nodes) },
            password: None,
            leftovers: Leftovers::default(),
            personal: Vec::new(),
            own_entry: AclEntry { perms: Perms::ALL, scheme: "auth".into(), id: String::new() },
            overwrites,
        };
        if !importer.deferred.is_empty() {
            importer.identify(&nodes[0].path).await?;
        }
        if !importer.deferred.is_empty() && existing != Existing::Fail {
            importer.leftovers = Leftovers::read(&importer, nodes, existing).await?;
        }
        Ok(importer)
    }

    async fn identify(&mut self, top: &str) -> Result<(), Error> {
        let mut identities = self.client.who_am_i().await?.identities;
        if !identities.iter().any(is_personal) {
            let cluster_id = self.client.last_header().map_or(0, |header| header.cluster_id);
            let top = checksum(&self.client.outside_chroot(top).1);
            let password = ThrowawayPassword::find_or_make(&format!("{cluster_id:x}-{top:x}"));
            let client = self.client.with_throwaway_password("import", &password.text);
            match client.who_am_i().await {
                Ok(found) if found.identities.iter().any(is_personal) => {
                    self.client = client;
                    self.password = Some(password);
                    identities = found.identities;
                }
                Err(error) if error.is_retryable() => return Err(error),
                Ok(_) | Err(_) => {
                    let address = identities.iter().find(|identity| identity.scheme == "ip");
                    let (scheme, id) = address.map_or(("world", "anyone"), |address| ("ip", &address.id));
                    let perms = Perms::CREATE | Perms::WRITE | Perms::ADMIN;
                    self.own_entry = AclEntry { perms, scheme: scheme.into(), id: id.into() };
                    print_message(format_args!(
                        "warning: the servers accept no passwords, so {scheme}:{id} can change new znodes until the \
                         import is finished: use a token, a certificate or `quorate apply`"
                    ));
                }
            }
        }
        self.personal =
            identities.into_iter().filter(is_personal).map(|it| format!("{}:{}", it.scheme, it.id)).collect();
        Ok(())
    }

    /// The mark of this caller's imports.
    pub(super) fn mark(&self, overwrites: bool) -> AclEntry {
        let caller = checksum(&format!("{} {overwrites}", self.personal.join(" ")));
        AclEntry { perms: Perms::default(), scheme: "digest".into(), id: format!("{MARK}{caller:x}") }
    }

    /// Creates a znode, unfinished if it is deferred.
    pub(super) async fn create_znode(&self, node: &ImportedZnode) -> Result<(), Error> {
        if !self.deferred.contains(&node.path) {
            return node.create(&self.client, node.acl.clone()).await.map(drop);
        }
        // The entries of the file have to leave room for the caller, the mark and a protection.
        let room = ACL_ENTRIES_MAX - self.personal.len().max(1) - 2;
        let entries = node.acl.iter().flat_map(|acl| &acl.0).enumerate();
        let kept = entries.filter(|(at, entry)| *at < room || entry.scheme == "subtree").map(|(_, entry)| entry);
        let acl = Acl(kept.cloned().chain([self.own_entry.clone(), self.mark(self.overwrites)]).collect());
        // Others who share the caller's entry must not get at the data.
        let data = if self.personal.is_empty() { None } else { node.data.clone() };
        ImportedZnode { data, ..node.clone() }.create(&self.client, Some(acl)).await.map(drop)
    }

    /// Gives an unfinished znode its ACL, and its data if it lacks that.
    pub(super) async fn finish(&self, ImportedZnode { path, data, acl, .. }: &ImportedZnode) -> Result<(), Error> {
        let mut multi = self.client.multi();
        if self.leftovers.unfinished.get(path).copied().unwrap_or(self.personal.is_empty()) {
            multi = multi.add(self.client.set(path, data.clone()));
        }
        let reply = multi.add(self.client.set_acl(path, only_for_top(acl.clone().unwrap_or_default()))).await;
        match reply {
            // Another client has deleted the znode.
            Err(error) if error.reason() == Reason::NoNode => Ok(()),
            result => result.map(drop),
        }
    }
}

fn checksum(text: &str) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(text.as_bytes());
    crc.sum()
}

/// Gives an [heir](heirs) the final ACL of its unfinished ancestor, if it has inherited the present one.
pub(super) async fn finish_heir(client: &Client, ancestor: &ImportedZnode, heir: &str) -> Result<(), Error> {
    let reads = client.multi_read().add(client.acl(&ancestor.path)).add(client.acl(heir));
    let results = reads.consistency(Consistency::Linearizable).send().await?.results;
    let [Ok(ReadResult::Acl(present)), Ok(ReadResult::Acl(found))] = &results[..] else { return Ok(()) };
    let acl = ancestor.acl.as_ref().map(for_descendants).unwrap_or_default();
    if found.acl != for_descendants(&present.acl) || found.acl == Acl::open() || found.acl == acl {
        return Ok(());
    }
    match client.set_acl(heir, acl).await {
        Err(error) if error.reason() != Reason::NoNode => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parents_with_an_acl_are_deferred() {
        let node = |path: &str, acl: Option<&str>| {
            let acl = acl.map(|acl| acl.parse().expect("an ACL"));
            ImportedZnode { path: path.to_owned(), acl, ..ImportedZnode::default() }
        };
        let read = Some("world:anyone:r");
        let nodes = [node("/a", read), node("/a/b", read), node("/a/b/c", read), node("/d", None), node("/d/e", None)];
        assert_eq!(parents_with_acl(&nodes), HashSet::from(["/a".to_owned(), "/a/b".to_owned()]));
    }
}
