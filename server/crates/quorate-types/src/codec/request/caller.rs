//! The binary format of a caller: a list of entries, each with a scheme and an id. Most entries are identities.

use alloc::vec::Vec;
use bytes::BufMut;

use crate::codec::{self, DecodeError, Reader};
use crate::{Caller, Identity, Scopes, TenantName, limits};

/// Schemes of the entries that are no identities: the caller's tenant, and one scope. A follower has checked the scopes,
/// so the leader assumes the default ones. [`Scopes::TENANT_ADMIN`] adds to them. [`Scopes::ZNODE_WRITE`] replaces
/// them.
const TENANT_SCHEME: &str = "tenant";
const SCOPE_SCHEME: &str = "scope";

/// Minimum length of an identity: the length prefixes of its texts.
const IDENTITY_BYTES_MIN: usize = 4 + 4;

pub(super) fn put_caller(
    out: &mut Vec<u8>,
    Caller { identities, scopes, tenant }: &Caller,
    depends_on_admin_scope: bool,
) {
    let scope = match tenant {
        Some(_) => scopes.intersection(Scopes::TENANT_ADMIN),
        None if depends_on_admin_scope && !scopes.contains(Scopes::CLUSTER_ADMIN) => Scopes::ZNODE_WRITE,
        None => Scopes::NONE,
    };
    let count = identities.len() + usize::from(tenant.is_some()) + usize::from(!scope.is_empty());
    out.put_u32_le(count as u32);
    let mut put = |scheme: &str, id: &str| {
        codec::put_text(out, scheme);
        codec::put_text(out, id);
    };
    for identity in identities {
        put(&identity.scheme, &identity.id);
    }
    if let Some(tenant) = tenant {
        put(TENANT_SCHEME, tenant.as_str());
    }
    for name in scope.names() {
        put(SCOPE_SCHEME, name);
    }
}

pub(super) fn read_caller(reader: &mut Reader) -> Result<Caller, DecodeError> {
    let count = reader.count(IDENTITY_BYTES_MIN)?;
    // Besides the identities, there can be a tenant and a scope.
    if count > limits::IDENTITIES_MAX + 2 {
        return Err(DecodeError::Invalid("count of identities"));
    }
    let mut caller = Caller::new(Vec::with_capacity(count));
    for _ in 0..count {
        let scheme = reader.text()?;
        let id = reader.text()?;
        match scheme.as_str() {
            TENANT_SCHEME => caller.tenant = Some(tenant_name(&id)?),
            SCOPE_SCHEME => {
                let scope = Scopes::parse(&id).ok_or(DecodeError::Invalid("scope of a caller"))?;
                caller.scopes = if scope == Scopes::ZNODE_WRITE { scope } else { caller.scopes.union(scope) };
            }
            _ => caller.identities.push(Identity { scheme, id }),
        }
    }
    Ok(caller)
}

pub(super) fn tenant_name(name: &str) -> Result<TenantName, DecodeError> {
    TenantName::new(name).map_err(|_| DecodeError::Invalid("name of a tenant"))
}
