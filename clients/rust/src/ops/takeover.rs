//! The calls by which operators take over a running ZooKeeper ensemble. They take and return the messages of the
//! protocol.

use std::time::Duration;

use quorate_proto::v1;

use super::rpc::{Rpc, RpcOperation};
use crate::Client;

impl Client {
    /// Reads the phase of the takeover, and what stands in its way. Needs the scope `cluster:read`.
    pub fn takeover(&self) -> Rpc<v1::GetTakeoverRequest> {
        Rpc::new(self, v1::GetTakeoverRequest {})
    }

    /// Makes the ensemble serve ZooKeeper's clients instead of relaying them. Needs the scope `cluster:admin`.
    pub fn take_over(&self, options: v1::TakeOverRequest) -> Rpc<v1::TakeOverRequest> {
        Rpc::new(self, options)
    }

    /// Stops all writes until ZooKeeper runs with an export of the state. Needs the scope `cluster:admin`.
    pub fn return_to_zookeeper(&self) -> Rpc<v1::ReturnToZooKeeperRequest> {
        Rpc::new(self, v1::ReturnToZooKeeperRequest {})
    }

    /// Gives up the way back to ZooKeeper, which must be stopped and have no late writes. Needs the scope `cluster:admin`.
    pub fn end_takeover(&self) -> Rpc<v1::EndTakeoverRequest> {
        Rpc::new(self, v1::EndTakeoverRequest { force: false })
    }

    /// Does the same as [`Client::end_takeover`], although ZooKeeper may still run or has late writes.
    pub fn force_end_of_takeover(&self) -> Rpc<v1::EndTakeoverRequest> {
        Rpc::new(self, v1::EndTakeoverRequest { force: true })
    }
}

impl RpcOperation for v1::GetTakeoverRequest {
    type Request = v1::GetTakeoverRequest;
    type Output = v1::Takeover;

    fn into_request(self, _: &Client) -> Self::Request {
        self
    }

    fn output(response: v1::GetTakeoverResponse, _: &Client) -> v1::Takeover {
        response.takeover.unwrap_or_default()
    }
}

impl RpcOperation for v1::TakeOverRequest {
    type Request = v1::TakeOverRequest;
    /// The state after the call, and the time for which clients had to wait.
    type Output = (v1::Takeover, Duration);

    fn into_request(self, _: &Client) -> Self::Request {
        self
    }

    fn output(response: v1::TakeOverResponse, _: &Client) -> Self::Output {
        (response.takeover.unwrap_or_default(), Duration::from_millis(response.paused_ms))
    }
}

impl RpcOperation for v1::ReturnToZooKeeperRequest {
    type Request = v1::ReturnToZooKeeperRequest;
    type Output = v1::Takeover;

    fn into_request(self, _: &Client) -> Self::Request {
        self
    }

    fn output(response: v1::ReturnToZooKeeperResponse, _: &Client) -> v1::Takeover {
        response.takeover.unwrap_or_default()
    }
}

impl RpcOperation for v1::EndTakeoverRequest {
    type Request = v1::EndTakeoverRequest;
    type Output = v1::Takeover;

    fn into_request(self, _: &Client) -> Self::Request {
        self
    }

    fn output(response: v1::EndTakeoverResponse, _: &Client) -> v1::Takeover {
        response.takeover.unwrap_or_default()
    }
}
