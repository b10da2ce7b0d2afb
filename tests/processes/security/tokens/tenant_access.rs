//! `TenantCallers`: requests an entry point as callers in several tenants, and checks the outcomes.
//!
//! What an entry point needs is in the same tables as for `access`. All requests are for znodes of the tenant `shop`.

use quorate_client::Client;
use quorate_tests::harness::Server;
use serde_json::json;

use super::access::{Access, Answer, Caller, Callers, Outcome};
use super::issuer::SCOPES;

/// The root of the tenant `shop`. Callers without a tenant, and all ZooKeeper clients, need it in their paths.
pub(super) const SHOP: &str = "/tenants/shop";

/// The tenant of a caller, whose token has all scopes that the auth file permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallerTenant {
    Shop,
    /// Another tenant. With gRPC and HTTP, the caller chooses `shop`.
    Other,
    Suspended,
    Deleted,
    None,
    /// The token names `shop`, but the auth file does not say where tokens of its issuer name their tenant.
    Ignored,
    /// As [`CallerTenant::Ignored`], but there is no tenant of this name, so the claim has another meaning.
    Unrelated,
}

impl CallerTenant {
    pub(super) const ALL: [CallerTenant; 7] = [
        CallerTenant::Shop,
        CallerTenant::Other,
        CallerTenant::Suspended,
        CallerTenant::Deleted,
        CallerTenant::None,
        CallerTenant::Ignored,
        CallerTenant::Unrelated,
    ];

    /// The tenant in which the auth file puts the caller.
    fn name(self) -> Option<&'static str> {
        match self {
            CallerTenant::Shop => Some("shop"),
            CallerTenant::Other => Some("other"),
            CallerTenant::Suspended => Some("suspended"),
            CallerTenant::Deleted => Some("deleted"),
            CallerTenant::None | CallerTenant::Ignored | CallerTenant::Unrelated => None,
        }
    }

    /// Returns the outcome of a request through gRPC or HTTP.
    fn outcome(self, access: Access, names_znode: bool) -> Outcome {
        let is_denied = match self {
            _ if access == Access::Open => false,
            // In a tenant, no caller has the scopes of an operator.
            CallerTenant::Shop => matches!(access, Access::Scope(scope) if scope.starts_with("cluster:")),
            CallerTenant::Other | CallerTenant::Suspended | CallerTenant::Deleted | CallerTenant::Ignored => true,
            // Outside of the tenant, only a token with the scope `super` gives access to its znodes.
            CallerTenant::None | CallerTenant::Unrelated => names_znode,
        };
        if is_denied { Outcome::Denied } else { Outcome::Admitted }
    }
}

pub(super) struct TenantCallers {
    pub(super) callers: Callers,
    /// Has a tenant for each [`CallerTenant::name`].
    pub(super) server: Server,
}

impl TenantCallers {
    pub(super) async fn start(more_arguments: &[&str]) -> TenantCallers {
        let callers = Callers::new();
        let server = callers.issuer.start_server(more_arguments);
        let token = callers.issuer.token(&["cluster:admin"]);
        let operator = Client::builder().addresses([server.address("grpc")]).token(token).build();
        for name in CallerTenant::ALL.into_iter().filter_map(CallerTenant::name) {
            operator.create_tenant(name).await.unwrap();
        }
        operator.update_tenant("suspended").suspended(true).await.unwrap();
        operator.delete_tenant("deleted").await.unwrap();
        TenantCallers { callers, server }
    }

    pub(super) fn token(&self, tenant: CallerTenant) -> String {
        let issuer = &self.callers.issuer;
        let ignored = |name: &str| issuer.token_with(&json!({"tenant": name, "scope": SCOPES.join(" ")}));
        match (tenant, tenant.name()) {
            (CallerTenant::Ignored, _) => ignored("shop"),
            (CallerTenant::Unrelated, _) => ignored("europe"),
            (_, Some(name)) => issuer.token_in(name),
            (_, None) => issuer.token(&SCOPES),
        }
    }

    /// Sends a request to an entry point of the gRPC API or the HTTP API, once for each tenant. Callers in a tenant
    /// send the first of `requests`, and callers without a tenant the second. The two differ at most in the path of a
    /// znode.
    pub(super) async fn check<R: Copy + PartialEq>(
        &self,
        name: &str,
        access: Access,
        requests: [R; 2],
        send: impl AsyncFn(Caller, R) -> Answer,
    ) {
        let [inside, outside] = requests;
        for tenant in CallerTenant::ALL {
            let expected = tenant.outcome(access, inside != outside);
            let chosen = (tenant == CallerTenant::Other).then_some("shop");
            let caller = Caller { token: Some(self.token(tenant)), tenant: chosen };
            let request = if tenant.name().is_none() { outside } else { inside };
            let answer = send(caller, request);
            self.callers.check_outcome(&format!("{name}, tenant {tenant:?}"), expected, answer).await;
        }
    }
}
