//! `TenantService`: tenants, their limits, and revoked tokens. Only servers with an auth file have tenants.

mod revocations;

use std::sync::Arc;

use quorate_proto::rpc::{RequestMessage, TenantMethod};
use quorate_proto::v1;
use quorate_runtime::handles::Handles;
use quorate_types::{Caller, LocalOp, Reply, Request, Scopes, TenantChange, TenantName, TenantQuery, Update};
use tonic::Status;

use super::convert::{self, ParsedRequest, Refusal, ReplyContext};
use super::error::{self, Idempotency};
use super::incoming_call::IncomingCall;
use super::options::Call;
use super::responses::Answer;
use super::route;

pub(super) async fn serve(method: TenantMethod, call: IncomingCall<'_>) -> Answer {
    if call.router.authenticator.is_none() {
        return Err(error::tenants_unsupported());
    }
    match method {
        TenantMethod::CreateTenant => {
            let auth_file = call.router.auth_file();
            let response = move |v1::GetTenantResponse { header, tenant }| {
                let name = tenant.as_ref().and_then(|tenant| TenantName::new(&tenant.name).ok());
                let warning = name.and_then(|name| auth_file.find_obstacle(&name));
                v1::CreateTenantResponse { header, tenant, warning: warning.unwrap_or_default() }
            };
            change(call, convert::create_tenant, response).await
        }
        TenantMethod::GetTenant => request(call, convert::get_tenant, convert::get_tenant_response).await,
        TenantMethod::ListTenants => call.request(convert::list_tenants, convert::list_tenants_response).await,
        TenantMethod::UpdateTenant => {
            let response = |v1::GetTenantResponse { header, tenant }| v1::UpdateTenantResponse { header, tenant };
            change(call, convert::update_tenant, response).await
        }
        TenantMethod::DeleteTenant => call.request(convert::delete_tenant, convert::delete_tenant_response).await,
        TenantMethod::RevokeTokens => revocations::revoke(call).await,
        TenantMethod::RevokeLeakedToken => revocations::revoke_leaked(call).await,
        TenantMethod::ListRevocations => revocations::list(call).await,
    }
}

/// As [`IncomingCall::request`]. `convert` also gets the caller's own tenant.
async fn request<Q: RequestMessage>(
    incoming: IncomingCall<'_>,
    convert: fn(Q, Option<&TenantName>) -> Result<ParsedRequest, Refusal>,
    convert_reply: fn(Reply, &ReplyContext, Option<v1::ReplyHeader>) -> Option<Q::Response>,
) -> Answer {
    let handles = Arc::clone(&incoming.router.handles);
    let handler = async move |call: Call, request: Q| {
        let parsed = convert(request, call.caller.tenant.as_ref());
        route::call_replica(&handles, &call, parsed, convert_reply).await
    };
    incoming.unary(handler).await
}

/// Changes a tenant, and responds with its new state.
async fn change<Q: RequestMessage>(
    incoming: IncomingCall<'_>,
    convert: fn(Q) -> Result<(TenantName, TenantChange), Refusal>,
    response: impl FnOnce(v1::GetTenantResponse) -> Q::Response + Send + 'static,
) -> Answer {
    let handles = Arc::clone(&incoming.router.handles);
    let handler = async move |call: Call, request: Q| {
        let (name, change) = convert(request).map_err(|refusal| error::refused(&refusal))?;
        change_and_read(&handles, &call, name, change).await.map(response)
    };
    incoming.unary(handler).await
}

async fn change_and_read(
    handles: &Handles,
    call: &Call,
    name: TenantName,
    change: TenantChange,
) -> Result<v1::GetTenantResponse, Status> {
    let write = call.build_request(ParsedRequest::new(Update::Tenant(change), None));
    let changed = handles.inbox.call(write.map_err(|refusal| error::refused(&refusal))?).await;
    if let Err(failed) = changed.response {
        return Err(error::status(&failed, changed.zxid, handles.published.header(), Idempotency::Write));
    }
    // The scope to change a tenant does not include the scope to read it.
    let scopes = call.caller.scopes.union(Scopes::CLUSTER_READ);
    let reader = Caller { scopes, ..Caller::clone(&call.caller) };
    let mut read = Request::new(LocalOp::Tenants(TenantQuery::One(name)), Arc::new(reader));
    read.min_zxid = changed.zxid;
    read.deadline_ms = call.deadline_ms;
    let found = handles.inbox.call(read).await;
    let header = Some(route::reply_header(&handles.published.header()));
    let response = found.response.and_then(|reply| {
        convert::get_tenant_response(reply, &ReplyContext::Plain, header).ok_or_else(convert::unexpected_reply)
    });
    // The tenant was changed, even if this read fails.
    response.map_err(|failed| {
        error::status(&failed.with_maybe_applied(true), found.zxid, handles.published.header(), Idempotency::Write)
    })
}
