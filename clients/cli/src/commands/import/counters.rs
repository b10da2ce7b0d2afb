//! `Counters`: how the create of a copy raises the numbers of children ever created. Such a number is the next sequence
//! number of a queue, and tells a container whether it still waits for its first child.

use std::collections::HashSet;

use quorate_client::ops::Create;
use quorate_client::{Acl, AclEntry, Call, Client, Error, Perms, Reason};

use super::rehearsal::refusal;
use crate::commands::export_document::ImportedZnode;
use crate::exposure::parent_of;
use crate::report::print_message;

const SEQUENCE_DIGITS: usize = 10;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Counters {
    /// The name ends with a sequence number.
    pub(crate) is_numbered: bool,
    /// The original has a lifetime, and has had children that are not copied.
    pub(crate) is_emptied: bool,
}

impl ImportedZnode {
    /// The request that creates the copy, with this ACL or else with that of its place.
    pub(crate) fn create(&self, client: &Client, acl: Option<Acl>) -> Call<Create> {
        let entry = |id: &str| AclEntry { perms: Perms::ALL, scheme: "subtree".into(), id: id.into() };
        let mut acl = acl;
        for (is_set, id) in [(self.counters.is_numbered, "numbered"), (self.counters.is_emptied, "emptied")] {
            if is_set {
                acl.get_or_insert_with(|| Acl([Acl::open().0, vec![entry("inherit")]].concat())).0.push(entry(id));
            }
        }
        acl.into_iter().fold(client.create(&self.path, self.data.clone()).mode(self.mode), |call, acl| call.acl(acl))
    }
}

/// Completes the counters of znodes at their new paths, or clears them if the servers cannot raise any.
pub(super) async fn prepare(client: &Client, nodes: &mut [ImportedZnode]) -> Result<(), Error> {
    let parents: HashSet<String> = nodes.iter().filter_map(|node| parent_of(&node.path)).map(str::to_owned).collect();
    for ImportedZnode { path, counters, .. } in nodes.iter_mut() {
        let end = path.as_bytes().last_chunk::<SEQUENCE_DIGITS>();
        counters.is_numbered = end.is_some_and(|end| end.iter().all(u8::is_ascii_digit));
        counters.is_emptied &= !parents.contains(path);
    }
    let Some(first) = nodes.iter().find(|node| node.counters != Counters::default()) else { return Ok(()) };
    let probe = client.multi().add(first.create(client, None)).add(client.check(&first.path).not_exists());
    if refusal(probe.await, &[Reason::InvalidAcl, Reason::Unimplemented])?.is_some() {
        print_message(
            "warning: not all servers support copies of queues and containers, so new sequence numbers may be below \
             the copied ones, and empty containers stay: update the servers first",
        );
        nodes.iter_mut().for_each(|node| node.counters = Counters::default());
    }
    Ok(())
}
