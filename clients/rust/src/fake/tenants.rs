//! The tenant service of a fake server.

use quorate_proto::v1;
use tonic::{Request, Response, Status};
use v1::tenant_service_server::TenantService;

use super::FakeServer;
use super::state::{EnsembleState, Fault, refusal};

impl FakeServer {
    /// Executes a call, unless the next fault refuses it.
    fn tenant_call<T>(
        &self,
        execute: impl FnOnce(&mut EnsembleState) -> Result<T, v1::ErrorReason>,
    ) -> Result<(Option<v1::ReplyHeader>, T), Status> {
        let mut state = self.state.lock();
        let outcome = match state.next_fault() {
            Fault::Refuse(reason) => Err(reason),
            _ => execute(&mut state),
        };
        let output = outcome.map_err(|reason| refusal(reason, "refused", None))?;
        Ok((Some(state.header(self.server_id)), output))
    }
}

#[tonic::async_trait]
impl TenantService for FakeServer {
    async fn create_tenant(
        &self,
        request: Request<v1::CreateTenantRequest>,
    ) -> Result<Response<v1::CreateTenantResponse>, Status> {
        let v1::CreateTenantRequest { name, limits, adopt: _ } = request.into_inner();
        let (header, tenant) = self.tenant_call(|state| {
            if state.tenants.contains_key(&name) {
                return Err(v1::ErrorReason::NodeExists);
            }
            state.zxid += 1;
            let active = v1::TenantState::Active as i32;
            let usage = Some(v1::TenantUsage { znodes: 1, ..Default::default() });
            let overhead = None;
            let mzxid = state.zxid;
            let tenant = v1::Tenant { name: name.clone(), state: active, limits, usage, overhead, mzxid };
            state.tenants.insert(name, tenant.clone());
            Ok(tenant)
        })?;
        Ok(Response::new(v1::CreateTenantResponse { header, tenant: Some(tenant), ..Default::default() }))
    }

    async fn get_tenant(
        &self,
        request: Request<v1::GetTenantRequest>,
    ) -> Result<Response<v1::GetTenantResponse>, Status> {
        let v1::GetTenantRequest { name } = request.into_inner();
        let (header, tenant) =
            self.tenant_call(|state| state.tenants.get(&name).cloned().ok_or(v1::ErrorReason::NoNode))?;
        Ok(Response::new(v1::GetTenantResponse { header, tenant: Some(tenant) }))
    }

    async fn list_tenants(
        &self,
        request: Request<v1::ListTenantsRequest>,
    ) -> Result<Response<v1::ListTenantsResponse>, Status> {
        let v1::ListTenantsRequest { after, limit } = request.into_inner();
        let (header, rest) = self.tenant_call(|state| {
            let tenants = state.tenants.values().filter(|tenant| tenant.name > after);
            Ok(tenants.cloned().collect::<Vec<_>>())
        })?;
        let length = if limit == 0 { rest.len() } else { limit as usize };
        let more = rest.len() > length;
        let tenants = rest.into_iter().take(length).collect();
        Ok(Response::new(v1::ListTenantsResponse { header, tenants, more }))
    }

    async fn update_tenant(
        &self,
        request: Request<v1::UpdateTenantRequest>,
    ) -> Result<Response<v1::UpdateTenantResponse>, Status> {
        let v1::UpdateTenantRequest { name, limits, suspended, mzxid } = request.into_inner();
        let (header, tenant) = self.tenant_call(|state| {
            let tenant = state.tenants.get_mut(&name).ok_or(v1::ErrorReason::NoNode)?;
            if mzxid.is_some_and(|expected| expected != tenant.mzxid) {
                return Err(v1::ErrorReason::BadVersion);
            }
            state.zxid += 1;
            tenant.mzxid = state.zxid;
            if limits.is_some() {
                tenant.limits = limits;
            }
            match suspended {
                Some(true) => tenant.set_state(v1::TenantState::Suspended),
                Some(false) => tenant.set_state(v1::TenantState::Active),
                None => {}
            }
            Ok(tenant.clone())
        })?;
        Ok(Response::new(v1::UpdateTenantResponse { header, tenant: Some(tenant) }))
    }

    async fn delete_tenant(
        &self,
        request: Request<v1::DeleteTenantRequest>,
    ) -> Result<Response<v1::DeleteTenantResponse>, Status> {
        let v1::DeleteTenantRequest { name } = request.into_inner();
        let (header, _) = self.tenant_call(|state| state.tenants.remove(&name).ok_or(v1::ErrorReason::NoNode))?;
        Ok(Response::new(v1::DeleteTenantResponse { header }))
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
        let request = request.into_inner();
        let (header, ()) = self.tenant_call(|state| {
            state.revocations.push(request);
            Ok(())
        })?;
        Ok(Response::new(v1::RevokeTokensResponse { header }))
    }
}
