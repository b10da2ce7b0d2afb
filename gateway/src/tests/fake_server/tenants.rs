//! The tenants of the fake server: `bank` and `shop`. No call changes them. Getting, updating or deleting
//! `busy` exceeds a rate limit.

use std::time::Duration;

use quorate_proto::v1;
use tonic::{Code, Request, Response, Status};
use tonic_types::{ErrorDetails, StatusExt as _};
use v1::tenant_service_server::TenantService;

use super::{FakeServer, error_status, header};

/// The `mzxid` of each tenant.
pub(in crate::tests) const TENANT_MZXID: u64 = 0x1_0000_0004;

const NAMES: [&str; 2] = ["bank", "shop"];

/// The message of a received call.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::tests) enum TenantRequest {
    Create(v1::CreateTenantRequest),
    Get(v1::GetTenantRequest),
    List(v1::ListTenantsRequest),
    Update(v1::UpdateTenantRequest),
    Delete(v1::DeleteTenantRequest),
    Revoke(v1::RevokeTokensRequest),
}

impl FakeServer {
    /// Returns the requests about tenants since the last call.
    pub(in crate::tests) fn take_tenant_requests(&self) -> Vec<TenantRequest> {
        std::mem::take(&mut self.0.tenant_requests.lock().unwrap())
    }

    fn record(&self, request: TenantRequest) {
        self.0.tenant_requests.lock().unwrap().push(request);
    }
}

fn tenant(name: &str) -> v1::Tenant {
    v1::Tenant {
        name: name.to_owned(),
        state: v1::TenantState::Active.into(),
        limits: Some(v1::TenantLimits { znodes: Some(500), request_rate: Some(20), ..Default::default() }),
        usage: Some(v1::TenantUsage { znodes: 7, bytes: 50, sessions: 1 }),
        overhead: None,
        mzxid: TENANT_MZXID,
    }
}

fn find(name: &str) -> Result<Option<v1::Tenant>, Status> {
    match name {
        "busy" => {
            let metadata = [("name".to_owned(), "TENANT_THROTTLED".to_owned())];
            let mut details = ErrorDetails::with_error_info("THROTTLED", "quorate", metadata);
            details.set_retry_info(Some(Duration::from_millis(1_200)));
            Err(Status::with_error_details(Code::ResourceExhausted, "refused", details))
        }
        name if NAMES.contains(&name) => Ok(Some(tenant(name))),
        _ => Err(error_status(Code::NotFound, "NO_NODE")),
    }
}

#[tonic::async_trait]
impl TenantService for FakeServer {
    async fn create_tenant(
        &self,
        request: Request<v1::CreateTenantRequest>,
    ) -> Result<Response<v1::CreateTenantResponse>, Status> {
        let request = request.into_inner();
        self.record(TenantRequest::Create(request.clone()));
        if NAMES.contains(&request.name.as_str()) {
            return Err(error_status(Code::AlreadyExists, "NODE_EXISTS"));
        }
        Ok(Response::new(v1::CreateTenantResponse {
            header: header(),
            tenant: Some(tenant(&request.name)),
            ..Default::default()
        }))
    }

    /// The caller's own tenant is `shop`.
    async fn get_tenant(
        &self,
        request: Request<v1::GetTenantRequest>,
    ) -> Result<Response<v1::GetTenantResponse>, Status> {
        let request = request.into_inner();
        self.record(TenantRequest::Get(request.clone()));
        let name = if request.name.is_empty() { "shop" } else { request.name.as_str() };
        Ok(Response::new(v1::GetTenantResponse { header: header(), tenant: find(name)? }))
    }

    async fn list_tenants(
        &self,
        request: Request<v1::ListTenantsRequest>,
    ) -> Result<Response<v1::ListTenantsResponse>, Status> {
        let request = request.into_inner();
        self.record(TenantRequest::List(request.clone()));
        let mut tenants: Vec<_> = NAMES.into_iter().filter(|name| *name > request.after.as_str()).map(tenant).collect();
        let limit = if request.limit == 0 { NAMES.len() } else { request.limit as usize };
        let more = tenants.len() > limit;
        tenants.truncate(limit);
        Ok(Response::new(v1::ListTenantsResponse { header: header(), tenants, more }))
    }

    async fn update_tenant(
        &self,
        request: Request<v1::UpdateTenantRequest>,
    ) -> Result<Response<v1::UpdateTenantResponse>, Status> {
        let request = request.into_inner();
        self.record(TenantRequest::Update(request.clone()));
        if request.mzxid.is_some_and(|mzxid| mzxid != TENANT_MZXID) {
            return Err(error_status(Code::Aborted, "BAD_VERSION"));
        }
        Ok(Response::new(v1::UpdateTenantResponse { header: header(), tenant: find(&request.name)? }))
    }

    async fn delete_tenant(
        &self,
        request: Request<v1::DeleteTenantRequest>,
    ) -> Result<Response<v1::DeleteTenantResponse>, Status> {
        let request = request.into_inner();
        self.record(TenantRequest::Delete(request.clone()));
        find(&request.name).map(|_| Response::new(v1::DeleteTenantResponse { header: header() }))
    }

    async fn revoke_leaked_token(
        &self,
        _: Request<v1::RevokeLeakedTokenRequest>,
    ) -> Result<Response<v1::RevokeLeakedTokenResponse>, Status> {
        Err(Status::unimplemented("the fake verifies no tokens"))
    }

    async fn list_revocations(
        &self,
        _: Request<v1::ListRevocationsRequest>,
    ) -> Result<Response<v1::ListRevocationsResponse>, Status> {
        Err(Status::unimplemented("the fake verifies no tokens"))
    }

    async fn revoke_tokens(
        &self,
        request: Request<v1::RevokeTokensRequest>,
    ) -> Result<Response<v1::RevokeTokensResponse>, Status> {
        self.record(TenantRequest::Revoke(request.into_inner()));
        Ok(Response::new(v1::RevokeTokensResponse { header: header() }))
    }
}
