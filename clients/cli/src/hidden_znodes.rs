//! `HiddenZnodes`: counts the znodes that a stream of a tree leaves out because the client may not read them.

use quorate_client::{Client, Error, Reason};

use crate::exposure::{lineage_of, parent_of};
use crate::text::count_of;

const TENANTS: &str = "/tenants";

pub(crate) struct HiddenZnodes {
    /// Number of znodes that the stream should return, but has not returned: at first the top of the tree, later also
    /// the children of each returned znode. Descendants of hidden znodes do not count.
    expected: u64,
    /// The same for the children of `/tenants`, if those are reserved.
    other_tenants: u32,
    has_top: bool,
    /// Whether `/zookeeper` has the servers' own znodes, and `/tenants` those of others. Nobody misses these.
    has_reserved: bool,
}

impl HiddenZnodes {
    pub(crate) fn new(has_reserved: bool) -> HiddenZnodes {
        HiddenZnodes { expected: 1, other_tenants: 0, has_top: false, has_reserved }
    }

    /// Prepares for the tree at `top`, as this client sees it.
    pub(crate) async fn below(client: &Client, top: &str) -> Result<HiddenZnodes, Error> {
        let may_have_reserved = (top == "/" || is_reserved(top)) && !has_chroot(client);
        Ok(HiddenZnodes::new(may_have_reserved && client.caller().await?.tenant().is_none()))
    }

    /// Handles a znode that the stream has returned, with the number of children that have to follow.
    pub(crate) fn on_returned(&mut self, path: &str, num_children: u32) {
        let expects_children = |parent: &str| !(self.has_reserved && is_reserved(parent));
        let was_expected = !self.has_top || parent_of(path).is_some_and(expects_children);
        let children = if expects_children(path) { num_children } else { 0 };
        self.expected = (self.expected + u64::from(children)).saturating_sub(was_expected.into());
        self.has_top = true;
        if self.has_reserved && path == TENANTS {
            self.other_tenants = num_children;
        } else if parent_of(path) == Some(TENANTS) {
            self.other_tenants = self.other_tenants.saturating_sub(1);
        }
    }

    /// Describes the hidden znodes after the end of the stream; `None` if there are none.
    pub(crate) fn describe(&self) -> Option<String> {
        (self.expected > 0).then(|| format!("{} that you may not read", count_of(self.expected, "znode")))
    }

    /// Number of tenants whose znodes the stream has not returned.
    pub(crate) fn other_tenants(&self) -> u32 {
        self.other_tenants
    }

    /// Fails if the stream has returned only a part of the tree.
    pub(crate) fn check(&self) -> Result<(), Error> {
        let Some(hidden) = self.describe() else { return Ok(()) };
        Err(Error::new(Reason::NoAuth, format!("left out, with all descendants: {hidden}")))
    }
}

fn is_reserved(path: &str) -> bool {
    path == TENANTS || lineage_of(path).any(|ancestor| ancestor == "/zookeeper")
}

pub(crate) fn has_chroot(client: &Client) -> bool {
    let (_, root) = client.outside_chroot("/");
    root != "/"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(has_reserved: bool, returned: &[(&str, u32)]) -> Option<String> {
        let mut hidden = HiddenZnodes::new(has_reserved);
        for (path, num_children) in returned {
            hidden.on_returned(path, *num_children);
        }
        hidden.describe()
    }

    #[test]
    fn children_that_are_not_returned_are_hidden() {
        assert_eq!(describe(false, &[("/", 0)]), None);
        assert_eq!(describe(false, &[("/", 2), ("/a", 1), ("/a/b", 0), ("/c", 0)]), None);
        assert_eq!(describe(false, &[]).as_deref(), Some("1 znode that you may not read"));
        assert_eq!(describe(false, &[("/", 3), ("/a", 1)]).as_deref(), Some("3 znodes that you may not read"));
    }

    #[test]
    fn znodes_of_the_servers_and_of_other_tenants_are_not_missed() {
        let returned = [("/", 2), ("/tenants", 2), ("/tenants/own", 1), ("/zookeeper", 3), ("/zookeeper/quota", 1)];
        assert_eq!(describe(true, &returned).as_deref(), Some("1 znode that you may not read"));
        assert_eq!(describe(false, &returned).as_deref(), Some("5 znodes that you may not read"));
        assert_eq!(describe(true, &[("/zookeeper/quota", 1)]), None);

        let mut hidden = HiddenZnodes::new(true);
        hidden.on_returned("/tenants", 3);
        hidden.on_returned("/tenants/own", 0);
        assert_eq!(hidden.other_tenants(), 2);
    }
}
