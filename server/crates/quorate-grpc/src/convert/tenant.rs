//! Converts tenants, and requests that read or change them.

use quorate_proto::v1;
use quorate_types::limits::{ACL_ID_BYTES_MAX, TENANTS_PAGE_MAX};
use quorate_types::{
    Code, LocalOp, Reply, Tenant, TenantChange, TenantLimits, TenantName, TenantQuery, TenantState, Update, Zxid,
};

use super::reply::ReplyContext;
use super::{ParsedRequest, Refusal};

type Header = Option<v1::ReplyHeader>;

/// Returns the change, and the name of the tenant.
pub(crate) fn create_tenant(request: v1::CreateTenantRequest) -> Result<(TenantName, TenantChange), Refusal> {
    let v1::CreateTenantRequest { name, limits, adopt } = request;
    let name = parse_name("name", &name)?;
    let limits = limits.map(parse_limits).transpose()?.unwrap_or_default().into();
    Ok((name.clone(), TenantChange::Create { name, limits, adopt }))
}

/// Returns the change, and the name of the tenant.
pub(crate) fn update_tenant(request: v1::UpdateTenantRequest) -> Result<(TenantName, TenantChange), Refusal> {
    let v1::UpdateTenantRequest { name, limits, suspended, mzxid } = request;
    let name = parse_name("name", &name)?;
    let limits = limits.map(parse_limits).transpose()?.map(Box::new);
    Ok((name.clone(), TenantChange::Update { name, limits, suspended, if_mzxid: mzxid.map(Zxid) }))
}

pub(crate) fn delete_tenant(request: v1::DeleteTenantRequest) -> Result<ParsedRequest, Refusal> {
    let name = parse_name("name", &request.name)?;
    Ok(ParsedRequest::new(Update::Tenant(TenantChange::Delete { name }), None))
}

/// `own` is the caller's tenant.
pub(crate) fn revoke_tokens(
    request: v1::RevokeTokensRequest,
    own: Option<&TenantName>,
) -> Result<ParsedRequest, Refusal> {
    let v1::RevokeTokensRequest { tenant, subject } = request;
    let tenant = if tenant.is_empty() { own.cloned() } else { Some(parse_name("tenant", &tenant)?) };
    if subject.len() > ACL_ID_BYTES_MAX {
        let detail = format!("{} bytes, more than the maximum of {ACL_ID_BYTES_MAX}", subject.len());
        return Err(Refusal::new("subject", Code::TooLarge, detail));
    }
    // A subject without its issuer matches no token.
    if !subject.is_empty() && !subject.contains('/') {
        return Err(Refusal::bad("subject", format!("{subject:?} is not ISSUER/SUBJECT")));
    }
    let subject = Some(subject).filter(|subject| !subject.is_empty());
    Ok(ParsedRequest::new(Update::Tenant(TenantChange::Revoke { tenant, subject, issued_s: None }), None))
}

/// `own` is the caller's tenant. Reading it needs another scope than reading other tenants.
pub(crate) fn get_tenant(request: v1::GetTenantRequest, own: Option<&TenantName>) -> Result<ParsedRequest, Refusal> {
    let query = match request.name.as_str() {
        "" => TenantQuery::Own,
        name if own.is_some_and(|own| own.as_str() == name) => TenantQuery::Own,
        name => TenantQuery::One(parse_name("name", name)?),
    };
    Ok(ParsedRequest::new(LocalOp::Tenants(query), None))
}

pub(crate) fn list_tenants(request: v1::ListTenantsRequest) -> Result<ParsedRequest, Refusal> {
    let v1::ListTenantsRequest { after, limit } = request;
    if limit > TENANTS_PAGE_MAX {
        return Err(Refusal::bad("limit", format!("must be at most {TENANTS_PAGE_MAX}")));
    }
    Ok(ParsedRequest::new(LocalOp::Tenants(TenantQuery::All { after, limit }), None))
}

fn parse_name(field: &'static str, name: &str) -> Result<TenantName, Refusal> {
    TenantName::new(name).map_err(|error| Refusal::new(field, error.code(), error.detail()))
}

fn parse_limits(limits: v1::TenantLimits) -> Result<TenantLimits, Refusal> {
    let v1::TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate } = limits;
    // Each tenant has at least one znode, its root. To refuse all requests of a tenant, operators suspend it.
    for (field, limit) in [("znodes", znodes), ("request_rate", request_rate), ("write_rate", write_rate)] {
        if limit == Some(0) {
            return Err(Refusal::bad(field, "must be at least 1, or absent for no limit").within("limits"));
        }
    }
    Ok(TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate })
}

pub(crate) fn get_tenant_response(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::GetTenantResponse> {
    let Reply::Tenants { tenants, more: _ } = reply else { return None };
    Some(v1::GetTenantResponse { header, tenant: Some(wire_tenant(tenants.into_iter().next()?)) })
}

pub(crate) fn list_tenants_response(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::ListTenantsResponse> {
    let Reply::Tenants { tenants, more } = reply else { return None };
    Some(v1::ListTenantsResponse { header, tenants: tenants.into_iter().map(wire_tenant).collect(), more })
}

pub(crate) fn delete_tenant_response(_: Reply, _: &ReplyContext, header: Header) -> Option<v1::DeleteTenantResponse> {
    Some(v1::DeleteTenantResponse { header })
}

pub(crate) fn revoke_tokens_response(_: Reply, _: &ReplyContext, header: Header) -> Option<v1::RevokeTokensResponse> {
    Some(v1::RevokeTokensResponse { header })
}

fn wire_tenant(tenant: Tenant) -> v1::Tenant {
    let Tenant { name, state, limits, usage, overhead, mzxid } = tenant;
    let state = match state {
        TenantState::Active => v1::TenantState::Active,
        TenantState::Suspended => v1::TenantState::Suspended,
        TenantState::Deleting => v1::TenantState::Deleting,
        TenantState::Deleted => v1::TenantState::Deleted,
    };
    let TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate } = limits;
    let limits = Some(v1::TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate });
    let usage = Some(v1::TenantUsage { znodes: usage.znodes, bytes: usage.bytes, sessions: usage.sessions });
    let overhead = Some(v1::TenantOverhead { bytes: overhead.bytes, limit: overhead.limit });
    v1::Tenant { name: name.to_string(), state: state.into(), limits, usage, overhead, mzxid: mzxid.0 }
}
