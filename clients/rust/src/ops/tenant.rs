//! `TenantCall`: reads and changes tenants, and revokes tokens.

use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_proto::v1;

use super::rpc::{self, Retries, RpcOperation};
use crate::{Client, Error, Tenant, TenantLimits, TenantPage};

impl Client {
    /// Creates a tenant with an empty root.
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// use quorate_client::TenantLimits;
    ///
    /// let mut limits = TenantLimits::default();
    /// limits.znodes = Some(5_000);
    /// client.create_tenant("shop").limits(limits).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn create_tenant(&self, name: impl Into<String>) -> TenantCall<CreateTenant> {
        TenantCall::new(self, CreateTenant(v1::CreateTenantRequest { name: name.into(), ..Default::default() }))
    }

    /// Reads a tenant.
    pub fn tenant(&self, name: impl Into<String>) -> TenantCall<GetTenant> {
        TenantCall::new(self, GetTenant(v1::GetTenantRequest { name: name.into() }))
    }

    /// Reads the caller's own tenant.
    pub fn own_tenant(&self) -> TenantCall<GetTenant> {
        self.tenant("")
    }

    /// Lists a page of tenants, sorted by name.
    pub fn tenants(&self) -> TenantCall<ListTenants> {
        TenantCall::new(self, ListTenants(v1::ListTenantsRequest::default()))
    }

    /// Changes the limits of a tenant, suspends it, or resumes it: see the methods of `TenantCall<UpdateTenant>`.
    pub fn update_tenant(&self, name: impl Into<String>) -> TenantCall<UpdateTenant> {
        TenantCall::new(self, UpdateTenant(v1::UpdateTenantRequest { name: name.into(), ..Default::default() }))
    }

    /// Deletes a tenant with all its znodes. Its callers are refused from the reply on; the servers delete its znodes
    /// after the reply.
    pub fn delete_tenant(&self, name: impl Into<String>) -> TenantCall<DeleteTenant> {
        TenantCall::new(self, DeleteTenant(v1::DeleteTenantRequest { name: name.into() }))
    }

    /// Revokes tokens that were issued before the call: those of a tenant, of a subject, or of a subject in a tenant.
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// client.revoke_tokens().subject("corp/alice").await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn revoke_tokens(&self) -> TenantCall<RevokeTokens> {
        TenantCall::new(self, RevokeTokens(v1::RevokeTokensRequest::default()))
    }

    /// Revokes this token, and the others of its subject that were issued before the call. Returns that subject.
    pub fn revoke_leaked_token(&self, token: impl Into<String>) -> TenantCall<RevokeLeakedToken> {
        TenantCall::new(self, RevokeLeakedToken(token.into()))
    }

    /// Lists the revocations in force. `after` is empty, or [`RevocationPage::next`] of the previous page.
    pub fn revocations(&self, after: impl Into<String>) -> TenantCall<ListRevocations> {
        TenantCall::new(self, ListRevocations(v1::ListRevocationsRequest { after: after.into() }))
    }
}

/// Builder of an operation on tenants or tokens. Awaiting the builder sends the request.
///
/// The client retries reads, and changes that were certainly not made. A change that fails may have taken effect: see
/// [`Error::maybe_applied`].
#[must_use = "the request is sent when this is awaited"]
#[derive(Clone, Debug)]
pub struct TenantCall<O> {
    client: Client,
    operation: O,
    timeout: Option<Duration>,
}

impl<O> TenantCall<O> {
    fn new(client: &Client, operation: O) -> TenantCall<O> {
        TenantCall { client: client.clone(), operation, timeout: None }
    }

    /// Sets the time limit.
    pub fn timeout(mut self, timeout: Duration) -> TenantCall<O> {
        self.timeout = Some(timeout);
        self
    }
}

impl TenantCall<CreateTenant> {
    /// Sets the limits. Default: [`TenantLimits::default`].
    pub fn limits(mut self, limits: TenantLimits) -> TenantCall<CreateTenant> {
        self.operation.0.limits = Some(limits.into());
        self
    }

    /// Takes over the znodes that exist at the tenant's root, `/tenants/NAME`. Without this, the call fails if there
    /// are any.
    pub fn adopt(mut self) -> TenantCall<CreateTenant> {
        self.operation.0.adopt = true;
        self
    }
}

impl TenantCall<ListTenants> {
    /// Lists only names after this one: the last name of the previous page.
    pub fn after(mut self, name: impl Into<String>) -> TenantCall<ListTenants> {
        self.operation.0.after = name.into();
        self
    }

    /// Sets the maximum number of tenants; 0 stands for the upper limit, 1,000.
    pub fn limit(mut self, limit: u32) -> TenantCall<ListTenants> {
        self.operation.0.limit = limit;
        self
    }
}

impl TenantCall<UpdateTenant> {
    /// Replaces all limits.
    pub fn limits(mut self, limits: TenantLimits) -> TenantCall<UpdateTenant> {
        self.operation.0.limits = Some(limits.into());
        self
    }

    /// Suspends or resumes the tenant. The callers of a suspended tenant are refused, their streams end, and their
    /// sessions expire.
    pub fn suspended(mut self, is_suspended: bool) -> TenantCall<UpdateTenant> {
        self.operation.0.suspended = Some(is_suspended);
        self
    }

    /// Makes the change only if the tenant has this [`Tenant::mzxid`].
    pub fn mzxid(mut self, mzxid: u64) -> TenantCall<UpdateTenant> {
        self.operation.0.mzxid = Some(mzxid);
        self
    }
}

impl TenantCall<RevokeTokens> {
    /// Revokes only tokens of this tenant. Default: the caller's tenant; no restriction if the caller belongs to none.
    pub fn tenant(mut self, name: impl Into<String>) -> TenantCall<RevokeTokens> {
        self.operation.0.tenant = name.into();
        self
    }

    /// Revokes only tokens of this subject: `ISSUER/SUBJECT`, as in an ACL entry with the scheme `jwt`.
    pub fn subject(mut self, subject: impl Into<String>) -> TenantCall<RevokeTokens> {
        self.operation.0.subject = subject.into();
        self
    }
}

impl<O: RpcOperation> TenantCall<O> {
    /// Sends the request.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send(self) -> Result<O::Output, Error> {
        let response = rpc::send(&self.client, self.operation, self.timeout, Retries::WhileHarmless).await?;
        Ok(O::output(response, &self.client))
    }
}

impl<O: RpcOperation> IntoFuture for TenantCall<O> {
    type Output = Result<O::Output, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

/// See [`Client::create_tenant`].
#[derive(Clone, Debug)]
pub struct CreateTenant(v1::CreateTenantRequest);

/// See [`Client::tenant`].
#[derive(Clone, Debug)]
pub struct GetTenant(v1::GetTenantRequest);

/// See [`Client::tenants`].
#[derive(Clone, Debug)]
pub struct ListTenants(v1::ListTenantsRequest);

/// See [`Client::update_tenant`].
#[derive(Clone, Debug)]
pub struct UpdateTenant(v1::UpdateTenantRequest);

/// See [`Client::delete_tenant`].
#[derive(Clone, Debug)]
pub struct DeleteTenant(v1::DeleteTenantRequest);

/// See [`Client::revoke_tokens`].
#[derive(Clone, Debug)]
pub struct RevokeTokens(v1::RevokeTokensRequest);

/// See [`Client::revoke_leaked_token`].
#[derive(Clone)]
pub struct RevokeLeakedToken(String);

/// Without the token.
impl std::fmt::Debug for RevokeLeakedToken {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_tuple("RevokeLeakedToken").finish_non_exhaustive()
    }
}

/// See [`Client::revocations`].
#[derive(Clone, Debug)]
pub struct ListRevocations(v1::ListRevocationsRequest);

/// A part of the revocations in force.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct RevocationPage {
    /// Sorted by tenant and subject.
    pub revocations: Vec<v1::Revocation>,
    /// Where the next page begins; `None` on the last one.
    pub next: Option<String>,
}

impl RpcOperation for CreateTenant {
    type Request = v1::CreateTenantRequest;
    type Output = Tenant;

    fn into_request(self, _: &Client) -> Self::Request {
        self.0
    }

    fn output(response: v1::CreateTenantResponse, _: &Client) -> Tenant {
        let mut tenant = Tenant::from(response.tenant.unwrap_or_default());
        tenant.warning = Some(response.warning).filter(|warning| !warning.is_empty());
        tenant
    }
}

impl RpcOperation for GetTenant {
    type Request = v1::GetTenantRequest;
    type Output = Tenant;

    fn into_request(self, _: &Client) -> Self::Request {
        self.0
    }

    fn output(response: v1::GetTenantResponse, _: &Client) -> Tenant {
        response.tenant.unwrap_or_default().into()
    }
}

impl RpcOperation for ListTenants {
    type Request = v1::ListTenantsRequest;
    type Output = TenantPage;

    fn into_request(self, _: &Client) -> Self::Request {
        self.0
    }

    fn output(response: v1::ListTenantsResponse, _: &Client) -> TenantPage {
        let tenants = response.tenants.into_iter().map(Tenant::from).collect();
        TenantPage { tenants, more: response.more }
    }
}

impl RpcOperation for UpdateTenant {
    type Request = v1::UpdateTenantRequest;
    type Output = Tenant;

    fn into_request(self, _: &Client) -> Self::Request {
        self.0
    }

    fn output(response: v1::UpdateTenantResponse, _: &Client) -> Tenant {
        response.tenant.unwrap_or_default().into()
    }
}

impl RpcOperation for DeleteTenant {
    type Request = v1::DeleteTenantRequest;
    type Output = ();

    fn into_request(self, _: &Client) -> Self::Request {
        self.0
    }

    fn output(_: v1::DeleteTenantResponse, _: &Client) {}
}

impl RpcOperation for RevokeLeakedToken {
    type Request = v1::RevokeLeakedTokenRequest;
    type Output = String;

    fn into_request(self, _: &Client) -> Self::Request {
        v1::RevokeLeakedTokenRequest { token: self.0 }
    }

    fn output(response: v1::RevokeLeakedTokenResponse, _: &Client) -> String {
        response.subject
    }
}

impl RpcOperation for ListRevocations {
    type Request = v1::ListRevocationsRequest;
    type Output = RevocationPage;

    fn into_request(self, _: &Client) -> Self::Request {
        self.0
    }

    fn output(response: v1::ListRevocationsResponse, _: &Client) -> RevocationPage {
        let next = Some(response.next).filter(|next| !next.is_empty());
        RevocationPage { revocations: response.revocations, next }
    }
}

impl RpcOperation for RevokeTokens {
    type Request = v1::RevokeTokensRequest;
    type Output = ();

    fn into_request(self, _: &Client) -> Self::Request {
        self.0
    }

    fn output(_: v1::RevokeTokensResponse, _: &Client) {}
}
