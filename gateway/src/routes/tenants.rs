//! `/v1/tenants` and `/v1/tenant`: the tenants with their limits and usage.

use axum::extract::Request;
use axum::response::Response;
use http::header::{ETAG, HeaderMap, HeaderValue, IF_NONE_MATCH, LOCATION};
use http::{StatusCode, Uri};
use quorate_client::{Tenant, TenantPage};
use quorate_json::{LimitsDocument, TenantDocument};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ResponseBuilder;
use crate::condition;
use crate::condition::version_tag;
use crate::gateway::{ForCaller, Gateway};
use crate::problem::{Problem, ProblemDocument};
use crate::request::{body, page_token, query};

/// Start of the URL paths of tenants. The name follows.
const PREFIX: &str = "/v1/tenants/";

/// The servers' maximum for one page.
const LIMIT_MAX: u32 = 1_000;

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListParameters {
    /// Maximum number of tenants. Default: 1,000.
    #[param(minimum = 1, maximum = 1_000, example = 100)]
    limit: Option<u32>,
    /// Start of the page: the `next_page_token` of the previous page.
    #[param(min_length = 1)]
    page_token: Option<String>,
}

/// A page of tenants, ordered by name.
#[derive(Serialize, ToSchema)]
#[schema(as = Tenants)]
pub(crate) struct TenantsDocument<'a> {
    /// The tenants.
    tenants: Vec<TenantDocument<'a>>,
    /// Start of the next page; null for the last page.
    #[schema(required, example = json!(null))]
    next_page_token: Option<String>,
}

/// A new tenant.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = TenantSpec)]
pub(crate) struct NewTenant {
    /// 1 to 63 lowercase letters, digits and `-`, with a letter or a digit at both ends.
    #[schema(example = "shop", pattern = "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$")]
    name: String,
    /// Its limits. A missing limit has its default.
    limits: Option<LimitsDocument>,
    /// Take over the znodes that exist at `/tenants/NAME`. Otherwise the request fails if there are any.
    #[serde(default)]
    #[schema(required = false, example = false)]
    adopt: bool,
}

/// A change of a tenant. It needs at least one field.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TenantChange {
    /// New limits, which replace all present ones: a missing limit has its default. Without this field, the limits do
    /// not change.
    limits: Option<LimitsDocument>,
    /// `true` suspends the tenant: its callers are refused, its streams end, its sessions expire, and its znodes stay.
    /// `false` resumes it.
    #[schema(example = true)]
    suspended: Option<bool>,
}

/// List the tenants.
#[utoipa::path(
    get, path = "/v1/tenants", tag = "tenants", operation_id = "listTenants", params(ListParameters),
    responses(
        (status = 200, description = "A page of tenants", body = TenantsDocument<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn list(ForCaller(gateway): ForCaller, uri: Uri) -> Result<Response, Problem> {
    let parameters: ListParameters = query::parse(&uri)?;
    if let Some(limit) = parameters.limit.filter(|limit| !(1..=LIMIT_MAX).contains(limit)) {
        return Err(Problem::bad_arguments(format!("limit must be 1 to {LIMIT_MAX}, not {limit}")));
    }
    let mut call = gateway.client.tenants().limit(parameters.limit.unwrap_or(0));
    if let Some(token) = &parameters.page_token {
        let invalid = || Problem::bad_arguments("invalid page_token: send the next_page_token of a list of tenants");
        call = call.after(page_token::decode(PREFIX, token).ok_or_else(invalid)?);
    }
    let page = call.timeout(gateway.config.request_timeout).send().await?;
    let document = TenantsDocument {
        tenants: page.tenants.iter().map(TenantDocument::from).collect(),
        next_page_token: next_page_token(&page),
    };
    Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::OK).no_store().json(&document).finish())
}

/// Create a tenant.
///
/// The root of the tenant is empty, unless `adopt` takes over existing znodes.
#[utoipa::path(
    post, path = "/v1/tenants", tag = "tenants", operation_id = "createTenant",
    request_body(content = NewTenant, description = "The tenant"),
    responses(
        (status = 201, description = "Created", body = TenantDocument<'_>, headers(("ETag" = String, description = "Entity tag of the tenant"))),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn create(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    let (NewTenant { name, limits, adopt }, _permit) =
        body::read_json(&gateway, &parts.headers, body, "the tenant").await?;
    let mut call = gateway.client.create_tenant(name).timeout(gateway.config.request_timeout);
    if let Some(limits) = limits {
        call = call.limits(limits.into());
    }
    if adopt {
        call = call.adopt();
    }
    let tenant = call.send().await?;
    let location = HeaderValue::try_from(format!("{PREFIX}{}", tenant.name)).expect("a tenant's name is ASCII");
    Ok(describe(&gateway, StatusCode::CREATED, &tenant).field((LOCATION, location)).finish())
}

/// Get a tenant.
#[utoipa::path(
    get, path = "/v1/tenants/{name}", tag = "tenants", operation_id = "getTenant",
    params(("name" = String, Path, description = "The tenant", example = "shop")),
    responses(
        (status = 200, description = "The tenant", body = TenantDocument<'_>, headers(("ETag" = String, description = "Entity tag of the tenant"))),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, uri: Uri) -> Result<Response, Problem> {
    let tenant = gateway.client.tenant(name_in(&uri)).timeout(gateway.config.request_timeout).send().await?;
    Ok(describe(&gateway, StatusCode::OK, &tenant).finish())
}

/// Get the caller's own tenant.
#[utoipa::path(
    get, path = "/v1/tenant", tag = "tenants", operation_id = "getOwnTenant",
    responses(
        (status = 200, description = "The tenant", body = TenantDocument<'_>, headers(("ETag" = String, description = "Entity tag of the tenant"))),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get_own(ForCaller(gateway): ForCaller) -> Result<Response, Problem> {
    let tenant = gateway.client.own_tenant().timeout(gateway.config.request_timeout).send().await?;
    Ok(describe(&gateway, StatusCode::OK, &tenant).finish())
}

/// Change the limits of a tenant, suspend it or resume it.
#[utoipa::path(
    put, path = "/v1/tenants/{name}", tag = "tenants", operation_id = "updateTenant",
    params(
        ("name" = String, Path, description = "The tenant", example = "shop"),
        ("If-Match" = Option<String>, Header, description = "Change the tenant only if it has this entity tag", example = "\"0x100000002\""),
    ),
    request_body(content = TenantChange, description = "The change"),
    responses(
        (status = 200, description = "Changed", body = TenantDocument<'_>, headers(("ETag" = String, description = "Entity tag of the tenant"))),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn put(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    if parts.headers.contains_key(IF_NONE_MATCH) {
        return Err(Problem::bad_arguments("If-None-Match is not supported for a tenant: use If-Match"));
    }
    let current = current_version(&gateway, name_in(&parts.uri));
    let mzxid = version_tag::read_if_match(&gateway, &parts.headers, "the tenant", current).await?;
    let (TenantChange { limits, suspended }, _permit) =
        body::read_json(&gateway, &parts.headers, body, "the change").await?;
    if limits.is_none() && suspended.is_none() {
        return Err(Problem::bad_arguments("the change is empty: send limits, suspended, or both"));
    }
    let mut call = gateway.client.update_tenant(name_in(&parts.uri)).timeout(gateway.config.request_timeout);
    if let Some(limits) = limits {
        call = call.limits(limits.into());
    }
    if let Some(is_suspended) = suspended {
        call = call.suspended(is_suspended);
    }
    if let Some(mzxid) = mzxid {
        call = call.mzxid(mzxid);
    }
    Ok(describe(&gateway, StatusCode::OK, &call.send().await?).finish())
}

/// Delete a tenant with all its znodes.
///
/// Its callers are refused from the response on. The servers delete its znodes after the response. If a tenant of the
/// same name is created later, it refuses earlier tokens.
#[utoipa::path(
    delete, path = "/v1/tenants/{name}", tag = "tenants", operation_id = "deleteTenant",
    params(("name" = String, Path, description = "The tenant", example = "shop")),
    responses(
        (status = 204, description = "Deleted"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn delete(ForCaller(gateway): ForCaller, uri: Uri, headers: HeaderMap) -> Result<Response, Problem> {
    condition::reject_conditions(&headers, "If-Match and If-None-Match are not supported for deleting a tenant")?;
    gateway.client.delete_tenant(name_in(&uri)).timeout(gateway.config.request_timeout).send().await?;
    Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::NO_CONTENT).finish())
}

/// Requests a tenant, and returns the zxid of its present entity tag.
async fn current_version(gateway: &Gateway, name: &str) -> Result<u64, quorate_client::Error> {
    Ok(gateway.client.tenant(name).timeout(gateway.config.request_timeout).send().await?.mzxid)
}

/// Returns the name of the tenant in the URL. A valid name has no escapes, so the servers reject names that have some.
pub(super) fn name_in(uri: &Uri) -> &str {
    let rest = uri.path().strip_prefix(PREFIX).unwrap_or_default();
    rest.split('/').next().unwrap_or_default()
}

/// Returns the token for the page after `page`, if there is one.
fn next_page_token(page: &TenantPage) -> Option<String> {
    let last = page.tenants.last()?;
    page.more.then(|| page_token::encode(PREFIX, &last.name))
}

/// Starts a response with a tenant and its entity tag.
fn describe(gateway: &Gateway, status: StatusCode, tenant: &Tenant) -> ResponseBuilder {
    ResponseBuilder::at_newest_zxid(gateway, status)
        .field((ETAG, version_tag::header(gateway, tenant.mzxid)))
        .no_store()
        .json(&TenantDocument::from(tenant))
}
