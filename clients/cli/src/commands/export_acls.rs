//! `OpenAcls`: decides for which znodes of a copy the open ACL is spelled out.
//!
//! The copy of a znode without an ACL is open, except in a protected subtree, where it gets the ACL of its parent.
//! That is right for a znode that merely had no ACL. But a znode that was opened inside a protected subtree
//! was meant to be open, so its copy has to ask for that.

use quorate_client::{Acl, TreeNode};

use crate::exposure::is_at_or_below;

pub(super) struct OpenAcls {
    /// The top of the protected subtree that the znodes have reached.
    protected: Option<String>,
}

impl OpenAcls {
    /// `is_in_protected_subtree` tells whether the first znode is below the top of one.
    pub(super) fn new(is_in_protected_subtree: bool) -> OpenAcls {
        OpenAcls { protected: is_in_protected_subtree.then(|| "/".to_owned()) }
    }

    /// Removes the open ACL from a znode outside of protected subtrees. Takes the znodes in the order of their stream.
    pub(super) fn omit_default(&mut self, node: &mut TreeNode) {
        if self.has_default(node) {
            node.acl = None;
        }
    }

    /// Whether [`Self::omit_default`] would remove the ACL.
    pub(super) fn has_default(&mut self, node: &TreeNode) -> bool {
        self.protected.take_if(|top| !is_at_or_below(&node.path, top));
        if self.protected.is_none() && node.acl.as_ref().is_some_and(Acl::is_for_subtree) {
            self.protected = Some(node.path.clone());
        }
        self.protected.is_none() && node.acl == Some(Acl::open())
    }
}
