//! The scope that each operation needs.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use quorate_types::{
    Caller, Code, Error, Identity, Inspection, LeaderOp, LocalOp, Op, Perms, Scopes, TakeoverRequest, TenantChange,
    TenantQuery, Update,
};

use crate::acl::{is_super, is_tenant_admin};

/// Checks that the caller has the scope that the operation needs. The ACLs of its znodes are checked later.
///
/// # Errors
/// [`Code::NoAuth`] with the name of the missing scope, and the grant that would give it.
pub fn check_scope(op: &Op, caller: &Caller) -> Result<(), Error> {
    let required = match op {
        // The administrators of a tenant may revoke its tokens.
        Op::Update(Update::Tenant(TenantChange::Revoke { tenant: tenant @ Some(_), .. }))
            if *tenant == caller.tenant =>
        {
            Scopes::TENANT_ADMIN
        }
        // They may also list and end its sessions.
        Op::Leader(LeaderOp::Sessions(_)) | Op::EndSession(_) if caller.tenant.is_some() => Scopes::TENANT_ADMIN,
        Op::Local(LocalOp::Snapshot) if caller.scopes.contains(Scopes::CLUSTER_BACKUP) => Scopes::CLUSTER_BACKUP,
        // A ZooKeeper client resumes its session before it can authenticate.
        Op::Local(LocalOp::AttachSession { exclusive: true })
            if caller.scopes.is_empty() && caller.identities.iter().all(|identity| identity.scheme != "jwt") =>
        {
            Scopes::NONE
        }
        _ => required_scope(op),
    };
    if scopes_of(caller).contains(required) || is_super(caller) {
        return Ok(());
    }
    let other = if matches!(op, Op::Local(LocalOp::Snapshot)) { "; cluster:backup is enough" } else { "" };
    let mut detail = format!("this needs the scope {required}, which you do not have{other}");
    // No grant gives the scopes of operators to a caller in a tenant.
    let can_be_granted = caller.tenant.is_none() || Scopes::OF_TENANTS.contains(required);
    if let Some(grant) = describe_grant(&caller.identities, required).filter(|_grant| can_be_granted) {
        detail = format!("{detail}; an operator can add {grant}");
    }
    Err(Error::new(Code::NoAuth, detail))
}

/// Describes the grant that gives `scopes` to a caller with these identities; `None` if no grant can name the caller.
#[must_use]
pub fn describe_grant(identities: &[Identity], scopes: Scopes) -> Option<String> {
    let of_scheme = |scheme: &str| identities.iter().find(|identity| identity.scheme == scheme);
    let Identity { scheme, id } = ["jwt", "sasl", "x509"].into_iter().find_map(of_scheme)?;
    let to = format!("{scheme}:{id}");
    let names: Vec<&str> = scopes.names().collect();
    Some(format!("a `[[grant]]` with `to = {to:?}` and `scopes = {names:?}` to the auth file"))
}

/// The permissions on znodes that the caller's scopes allow it to use.
pub(crate) fn usable_permissions(caller: &Caller) -> Perms {
    if is_super(caller) {
        return Perms::ALL;
    }
    let scopes = scopes_of(caller);
    let read = if scopes.contains(Scopes::ZNODE_READ) { Perms::READ } else { Perms(0) };
    let write = if scopes.contains(Scopes::ZNODE_WRITE) { Perms(Perms::ALL.0 & !Perms::READ.0) } else { Perms(0) };
    read.union(write)
}

/// The scopes of the caller, including those that [`Scopes::TENANT_ADMIN`] implies.
fn scopes_of(caller: &Caller) -> Scopes {
    if is_tenant_admin(caller) { caller.scopes.union(Scopes::ZNODES) } else { caller.scopes }
}

/// The scope that the operation needs.
#[must_use]
pub fn required_scope(op: &Op) -> Scopes {
    match op {
        Op::Update(Update::Write(_) | Update::Multi(_) | Update::DeleteTree { .. }) => Scopes::ZNODE_WRITE,
        Op::Update(Update::OpenSession { .. } | Update::BindSession | Update::CloseSession) => Scopes::ZNODE_READ,
        Op::Update(Update::Restore(_) | Update::Tenant(_) | Update::Takeover(_)) | Op::Reconfigure(_) => {
            Scopes::CLUSTER_ADMIN
        }
        Op::Leader(LeaderOp::Members | LeaderOp::Sessions(_)) => Scopes::CLUSTER_READ,
        Op::Leader(LeaderOp::Takeover(request)) if **request == TakeoverRequest::Status => Scopes::CLUSTER_READ,
        Op::Leader(LeaderOp::TransferLeadership { .. } | LeaderOp::Takeover(_)) | Op::EndSession(_) => {
            Scopes::CLUSTER_ADMIN
        }
        Op::Local(
            LocalOp::Read { .. }
            | LocalOp::MultiRead(_)
            | LocalOp::Sync
            | LocalOp::AttachSession { .. }
            | LocalOp::Touch
            | LocalOp::Watch(_)
            | LocalOp::StreamTree(_)
            | LocalOp::History(_)
            | LocalOp::Size(_)
            | LocalOp::Tenants(TenantQuery::Own),
        ) => Scopes::ZNODE_READ,
        Op::Local(LocalOp::Explain(query)) if query.other.is_none() => Scopes::NONE,
        Op::Local(LocalOp::Inspect(Inspection::Operator)) => Scopes::NONE,
        Op::Local(LocalOp::Snapshot | LocalOp::Explain(_)) => Scopes::CLUSTER_ADMIN,
        Op::Local(
            LocalOp::Status | LocalOp::Inspect(_) | LocalOp::Tenants(TenantQuery::One(_) | TenantQuery::All { .. }),
        ) => Scopes::CLUSTER_READ,
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use alloc::collections::BTreeMap;

    use quorate_types::{MembersChange, Reconfigure};

    use super::*;

    #[test]
    fn operations_need_their_scope() {
        let with = |scopes| Caller { scopes, ..Caller::anonymous() };
        let write = Op::from(Update::Multi(vec![]));
        let reconfigure = Op::from(Reconfigure { change: MembersChange::Replace(BTreeMap::new()), if_version: None });
        let status = Op::from(LocalOp::Status);
        for (op, scope) in
            [(&write, Scopes::ZNODE_WRITE), (&reconfigure, Scopes::CLUSTER_ADMIN), (&status, Scopes::CLUSTER_READ)]
        {
            check_scope(op, &with(scope)).unwrap();
            check_scope(op, &Caller::anonymous()).unwrap();
            check_scope(op, &Caller { scopes: Scopes::NONE, ..Caller::server() }).unwrap();
            let others = Scopes::WITHOUT_AUTHENTICATION.names().filter_map(Scopes::parse);
            let others = others.filter(|other| *other != scope).collect();
            let error = check_scope(op, &with(others)).unwrap_err();
            assert_eq!((error.code(), error.detail().contains(&format!("{scope}"))), (Code::NoAuth, true));
        }
    }

    #[test]
    fn permissions_are_limited_by_scopes() {
        let usable = |scopes| usable_permissions(&Caller { scopes, ..Caller::anonymous() });
        assert_eq!(usable(Scopes::default()), Perms::ALL);
        assert_eq!(usable(Scopes::ZNODE_READ.union(Scopes::CLUSTER_ADMIN)), Perms::READ);
        assert_eq!(usable(Scopes::ZNODE_WRITE), Perms(30));
        assert_eq!(usable(Scopes::NONE), Perms(0));
    }
}
