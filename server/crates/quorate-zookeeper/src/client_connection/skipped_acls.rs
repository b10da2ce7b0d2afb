//! `skipACL`: the requests of a connection pass every ACL, as those of the super user do.
//!
//! The super user also passes the boundaries of tenants. So ACLs are skipped only while the ensemble has no tenants and
//! no revoked tokens, which show that other servers have an auth file.

use std::sync::Arc;

use quorate_types::Caller;

use super::{ApiState, ClientConnection};

/// The caller of a connection with the identity of the super user, kept so that no request copies it.
pub(super) struct SuperCaller {
    caller: Arc<Caller>,
    made_from: Arc<Caller>,
}

/// Whether a connection that begins now skips ACLs.
pub(super) fn applies(api: &ApiState) -> bool {
    if !api.config.skips_acls {
        return false;
    }
    let has_tenants = api.handles.published.has_tenants();
    if has_tenants && api.log_limiter.allow("skipACL".to_owned(), std::time::Instant::now()) {
        tracing::warn!("skipACL has no effect, because the ensemble has tenants or revoked tokens");
    }
    !has_tenants
}

impl<I> ClientConnection<I> {
    /// Returns the caller whose rights apply to znodes. The identity of the super user is not the client's own: it
    /// does not count as the authentication that the server may require.
    pub(super) fn acl_caller(&mut self) -> Arc<Caller> {
        if !self.skips_acls || quorate_tree::acl::is_super(&self.caller) {
            return Arc::clone(&self.caller);
        }
        self.super_caller.take_if(|known| !Arc::ptr_eq(&known.made_from, &self.caller));
        let known = self.super_caller.get_or_insert_with(|| {
            let mut caller = Caller::clone(&self.caller);
            caller.identities.extend(Caller::server().identities);
            SuperCaller { caller: Arc::new(caller), made_from: Arc::clone(&self.caller) }
        });
        Arc::clone(&known.caller)
    }

    /// Whether the connection has to end, because its watches would report the znodes of tenants.
    pub(super) fn must_stop_skipping_acls(&self) -> bool {
        self.skips_acls && self.api.handles.published.has_tenants()
    }
}
