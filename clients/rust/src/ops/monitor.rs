//! The figures, the load and the events of all servers, for operators. The calls return the messages of the protocol.

use std::time::Duration;

use quorate_proto::v1;

use super::rpc::{Rpc, RpcOperation};
use crate::Client;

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
    type Request = v1::ListEventsRequest;
    type Output = v1::ListEventsResponse;

    fn into_request(self, _: &Client) -> Self::Request {
        self
    }

    fn output(response: v1::ListEventsResponse, _: &Client) -> v1::ListEventsResponse {
        response
    }
}

impl RpcOperation for v1::GetLoadRequest {
    type Request = v1::GetLoadRequest;
    type Output = v1::GetLoadResponse;

    fn into_request(self, _: &Client) -> Self::Request {
        self
    }

    fn output(response: v1::GetLoadResponse, _: &Client) -> v1::GetLoadResponse {
        response
    }
}

impl RpcOperation for v1::ListServersRequest {
    type Request = v1::ListServersRequest;
    type Output = v1::ListServersResponse;

    fn into_request(self, _: &Client) -> Self::Request {
        self
    }

    fn header(response: &v1::ListServersResponse) -> Option<v1::ReplyHeader> {
        response.status.as_ref()?.header
    }

    fn output(response: v1::ListServersResponse, _: &Client) -> v1::ListServersResponse {
        response
    }
}
