//! `ExplainAccess`: why a caller may or may not do something at a path.

use quorate_proto::v1;

use super::rpc::{Rpc, RpcOperation};
use crate::Client;

impl Client {
    /// Has a server try each action at a path without changing anything, and say why it is allowed or not. Needs no
    /// scope. The paths in the texts include the chroot.
    pub fn explain_access(&self, path: impl Into<String>) -> Rpc<ExplainAccess> {
        let path = self.root.to_server(path.into());
        Rpc::new(self, ExplainAccess(v1::ExplainAccessRequest { path, ..Default::default() }))
    }
}

/// See [`Client::explain_access`].
#[derive(Clone, Debug)]
pub struct ExplainAccess(v1::ExplainAccessRequest);

impl Rpc<ExplainAccess> {
    /// Asks about another caller, who has these identities, each as `SCHEME:ID`. Needs the scope `cluster:admin`, and
    /// the right to read the ACLs of the znode and of its parent.
    pub fn of(mut self, identities: Vec<String>) -> Rpc<ExplainAccess> {
        self.operation.0.identities = identities;
        self
    }
}

impl RpcOperation for ExplainAccess {
    type Request = v1::ExplainAccessRequest;
    type Output = v1::ExplainAccessResponse;

    fn into_request(mut self, client: &Client) -> Self::Request {
        client.core.observed.require(&mut self.0.options);
        self.0
    }

    fn output(response: v1::ExplainAccessResponse, _: &Client) -> Self::Output {
        response
    }
}
