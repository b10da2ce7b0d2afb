//! Reserved znodes: the server creates them, and they cannot be deleted.

use quorate_types::{Acl, AclEntry, Perms};

use crate::znode;

/// Parents first.
pub(crate) const PATHS: [&str; 4] = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

/// Parent of the other reserved znodes.
pub(crate) const ZOOKEEPER: &str = PATHS[1];

/// Shows the ensemble's configuration. All clients may read it; only servers and superusers may write it.
pub const CONFIG: &str = PATHS[2];

/// Parent of the znodes that set quotas, see [`crate::quotas`].
pub(crate) const QUOTA: &str = PATHS[3];

/// The registry of tenants, see [`crate::tenants`]. It exists from the first tenant on.
pub(crate) const TENANT_REGISTRY: &str = "/zookeeper/tenants";

/// Initial ACL version of [`CONFIG`], as in ZooKeeper.
pub(crate) const CONFIG_AVERSION: i32 = -1;

/// The data version after a change. As in ZooKeeper, [`CONFIG`] has version -1 once it shows a configuration.
pub(crate) fn next_data_version(path: &str, version: i32) -> i32 {
    if path == CONFIG { -1 } else { znode::next_version(version) }
}

pub(crate) fn config_acl() -> Acl {
    let scheme = "world".into();
    let id = "anyone".into();
    Acl::new(alloc::vec![AclEntry { perms: Perms::READ, scheme, id }])
}

/// Whether a znode describes this ensemble, so that it is neither taken from ZooKeeper nor given to it.
#[must_use]
pub fn is_own_znode(path: &str) -> bool {
    [CONFIG, TENANT_REGISTRY].iter().any(|own| quorate_types::path::is_at_or_below(path, own))
}

/// Whether the subtree at `path` contains a reserved znode.
pub(crate) fn any_in_subtree(path: &str) -> bool {
    PATHS.iter().any(|reserved| quorate_types::path::is_at_or_below(reserved, path))
}

pub(crate) fn contains(path: &str) -> bool {
    PATHS.contains(&path)
}
