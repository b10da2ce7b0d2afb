//! The figures, the load and the events of all servers, for operators. The calls return the messages of the protocol.

use std::time::Duration;

use quorate_proto::v1;

use super::rpc::{Reply, Rpc, RpcOperation};
use crate::Client;
use crate::connection::authorized_transport::AuthorizedTransport;

impl Client {
    /// Reads the figures of all servers, with their samples of the last `history`. Needs the scope `cluster:read`.
    pub fn servers(&self, history: Duration) -> Rpc<v1::ListServersRequest> {
        Rpc::new(self, v1::ListServersRequest { history_ms: history.as_millis().try_into().unwrap_or(u64::MAX) })
    }

    /// Reads the busiest paths and clients of the last minute, and the most watched paths: at most `limit` of each, up
    /// to 100. Needs the scope `cluster:read`; in a tenant, `tenant:admin`. A chroot does not apply to the paths.
    pub fn load(&self, limit: u32) -> Rpc<v1::GetLoadRequest> {
        Rpc::new(self, v1::GetLoadRequest { limit })
    }

    /// Reads the recent events of all servers, which say why there was an election or a session ended. The caller's
    /// scopes decide which it gets. A chroot does not apply to the paths.
    pub fn cluster_events(&self, request: v1::ListEventsRequest) -> Rpc<v1::ListEventsRequest> {
        Rpc::new(self, request)
    }
}

impl RpcOperation for v1::ListEventsRequest {
    type Output = v1::ListEventsResponse;

    const WRITES: bool = false;

    async fn call(self, _: &Client, transport: AuthorizedTransport, timeout: Duration) -> Reply<Self::Output> {
        let response = transport.unary(timeout, self).await?;
        Ok((response.header, response))
    }
}

impl RpcOperation for v1::GetLoadRequest {
    type Output = v1::GetLoadResponse;

    const WRITES: bool = false;

    async fn call(self, _: &Client, transport: AuthorizedTransport, timeout: Duration) -> Reply<Self::Output> {
        let response = transport.unary(timeout, self).await?;
        Ok((response.header, response))
    }
}

impl RpcOperation for v1::ListServersRequest {
    type Output = v1::ListServersResponse;

    const WRITES: bool = false;

    async fn call(self, _: &Client, transport: AuthorizedTransport, timeout: Duration) -> Reply<Self::Output> {
        let response = transport.unary(timeout, self).await?;
        Ok((response.status.as_ref().and_then(|status| status.header), response))
    }
}
