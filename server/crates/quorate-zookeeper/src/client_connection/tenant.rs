//! The limits of the tenant to which a ZooKeeper client belongs.

use std::time::Instant;

use super::{ClientConnection, Disconnected, Outcome};

impl<I> ClientConnection<I> {
    /// Applies the limits of the client's tenant to all further requests, if the client is in a tenant. These requests
    /// wait in the tenant's queue, where they could overtake earlier requests of the client. So this
    /// function does nothing while a request is pending. No request is pending at the start of the connection, and
    /// right after the session was bound to the tenant.
    ///
    /// The limits do not apply to a read-only connection, which has no session, and ends once there is a quorum.
    pub(super) fn enter_tenant(&mut self) -> Outcome {
        let Some(tenant) = &self.caller.tenant else { return Ok(()) };
        if self.open_stream.is_some() || self.is_read_only || self.is_closing || !self.pending.is_empty() {
            return Ok(());
        }
        let traffic = self.api.handles.traffic.of(tenant);
        match traffic.open_stream() {
            Ok(open_stream) => {
                self.receiver.enter_tenant(tenant.clone());
                self.sender.limit_rates(traffic);
                self.open_stream = Some(open_stream);
                Ok(())
            }
            Err(refused) => {
                // An error would end the client. Without one, it connects again, perhaps to another server.
                if self.api.log_limiter.allow(format!("streams of {tenant}"), Instant::now()) {
                    tracing::warn!(peer = %self.registration.peer(), %tenant, error = %refused, "connection closed");
                }
                Err(Disconnected)
            }
        }
    }
}
