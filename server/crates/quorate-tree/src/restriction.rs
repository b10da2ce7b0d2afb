//! Whether any ACL restricts a caller. Each distinct ACL is stored once, so this visits no znode.

use quorate_types::{Acl, Caller, Perms};

use crate::{Tree, acl, reserved};

/// Maximum number of distinct ACLs that one check visits, which takes about a millisecond.
const ACLS_MAX: usize = 10_000;

impl Tree {
    /// Whether the caller has all permissions on every znode of a user. With more than [`ACLS_MAX`] distinct ACLs, only
    /// the super user counts as such a caller.
    ///
    /// The ACLs that the servers set do not count: that of `/zookeeper/config`, and the empty one of the registry. No
    /// caller may change the contender of a lock, so it is enough to be able to read that.
    #[must_use]
    pub fn is_unrestricted(&self, caller: &Caller) -> bool {
        if acl::is_super(caller) {
            return true;
        }
        let of_config = self.acl(reserved::CONFIG);
        let admits = |(acl, znodes, ephemerals): (&Acl, u32, u32)| {
            let znodes = znodes - u32::from(Some(acl) == of_config.as_ref());
            let needed: &[Perms] = match acl.restricted() {
                None | Some([]) => &[],
                Some(_) if znodes == 0 => &[],
                Some(_) if znodes == ephemerals && acl.is_read_only() => &[Perms::READ],
                Some(_) => &[Perms::READ, Perms::WRITE, Perms::CREATE, Perms::DELETE, Perms::ADMIN],
            };
            needed.iter().all(|permission| acl::permits(acl, caller, *permission))
        };
        self.acls.len() <= ACLS_MAX && self.acls.uses().all(admits)
    }
}
