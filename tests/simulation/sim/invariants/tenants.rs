//! TenantUsage: the reported usage of a tenant is the sum over its znodes and sessions. Clients of a tenant use the
//! same paths below its root as other clients use below `/`.

use quorate_tree::Tree;
use quorate_types::tenant::{TENANTS, name_in_path};
use quorate_types::{Caller, Path, ReadOp, Reply, SessionId, TenantName, TenantUsage, path};

const NAMES: [&str; 2] = ["red", "blue"];

/// The tenant of a client, in runs with tenants. Every third client has none.
pub(crate) fn tenant_of(client: u64) -> Option<TenantName> {
    let index = (client as usize % 3).checked_sub(1)?;
    Some(TenantName::new(NAMES[index]).unwrap())
}

/// The path that clients use for a znode: without the root of its tenant, if the znode belongs to one.
pub(crate) fn path_in_tenant(path: &str) -> &str {
    name_in_path(path).map_or(path, |name| &path[TENANTS.len() + 1 + name.len()..])
}

/// What may come before the path that a client uses, in the path of the whole tree: nothing, or the root of a tenant.
pub(crate) fn roots(tree: &Tree) -> Vec<String> {
    let of_tenants = tree.tenants().iter().map(|tenant| tenant.name.root().to_owned());
    std::iter::once(String::new()).chain(of_tenants).collect()
}

pub(crate) fn check_usage(tree: &Tree) {
    for tenant in tree.tenants().iter() {
        let sessions = tree.sessions().filter(|session| session.tenant == tenant.id).count() as u64;
        let expected = TenantUsage { sessions, ..usage_of_znodes(tree, tenant.name.root()) };
        assert_eq!(tree.tenant_usage(&tenant.name), expected, "TenantUsage: {} at {:?}", tenant.name, tree.applied());
    }
}

fn usage_of_znodes(tree: &Tree, root: &str) -> TenantUsage {
    let mut usage = TenantUsage::default();
    let mut paths = vec![root.to_owned()];
    while let Some(path) = paths.pop() {
        usage.znodes += 1;
        usage.bytes += u64::from(tree.stat(&path).expect("a listed znode exists").data_length);
        let op = ReadOp::ChildNames { path: Path::new(path.as_str()).unwrap() };
        match tree.read(&op, &Caller::server(), SessionId::NONE) {
            Ok(Reply::ChildNames { names, .. }) => paths.extend(names.iter().map(|name| path::join(&path, name))),
            other => panic!("the children of {path} cannot be listed: {other:?}"),
        }
    }
    usage
}
