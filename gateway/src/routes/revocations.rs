//! `/v1/tenants/{name}/revocations` and `/v1/revocations`: revocation of tokens.

use axum::extract::Request;
use axum::response::Response;
use http::{StatusCode, Uri};
use quorate_json::RevocationDocument;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{ResponseBuilder, tenants};
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};
use crate::request::{body, page_token, query};

/// Selects tokens of a tenant.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TenantRevocation {
    /// The subject of the tokens: `issuer/subject`, as in an ACL entry for `jwt`. Default: all subjects.
    #[schema(min_length = 1, example = "corp/alice")]
    subject: Option<String>,
}

/// Selects the tokens of a subject, with one of the two fields.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"subject": "corp/alice"}))]
pub(crate) struct SubjectRevocation {
    /// The subject of the tokens: `issuer/subject`, as in an ACL entry for `jwt`.
    #[schema(nullable = false, min_length = 1, example = "corp/alice")]
    subject: Option<String>,
    /// A leaked token of the subject. It is refused afterwards, even if the clock of its issuer is ahead.
    #[schema(nullable = false, min_length = 1, example = "eyJhbGciOi..")]
    token: Option<String>,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListParameters {
    /// Start of the page: the `next_page_token` of the previous page.
    page_token: Option<String>,
}

/// A page of the revocations in force.
#[derive(Serialize, ToSchema)]
#[schema(as = Revocations)]
pub(crate) struct RevocationsDocument {
    /// At most 1,000, sorted by tenant and subject.
    revocations: Vec<RevocationDocument>,
    /// The `page_token` of the next page; null on the last page.
    #[schema(required, example = json!(null))]
    next_page_token: Option<String>,
}

/// List the revocations.
///
/// Needs the scope to revoke tokens. A caller of a tenant gets only the revocations of that tenant.
#[utoipa::path(
    get, path = "/v1/revocations", tag = "tenants", operation_id = "listRevocations",
    params(ListParameters),
    responses(
        (status = 200, description = "The revocations", body = RevocationsDocument),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn list(ForCaller(gateway): ForCaller, uri: Uri) -> Result<Response, Problem> {
    const LIST: &str = "/v1/revocations";
    let parameters: ListParameters = query::parse(&uri)?;
    let invalid = || Problem::bad_arguments("invalid page_token: send the next_page_token of a list of revocations");
    let after = parameters.page_token.map(|token| page_token::decode(LIST, &token).ok_or_else(invalid)).transpose()?;
    let page = gateway.client.revocations(after.unwrap_or_default()).timeout(gateway.config.request_timeout).await?;
    let document = RevocationsDocument {
        revocations: page.revocations.into_iter().map(RevocationDocument::from).collect(),
        next_page_token: page.next.map(|next| page_token::encode(LIST, &next)),
    };
    Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::OK).no_store().json(&document).finish())
}

/// Revoke the tokens of a tenant.
///
/// Refuses tokens for the tenant that were issued before the request, and ends the streams that depend on them. Callers
/// of the tenant need the scope `tenant:admin`.
#[utoipa::path(
    post, path = "/v1/tenants/{name}/revocations", tag = "tenants", operation_id = "revokeTenantTokens",
    params(("name" = String, Path, description = "The tenant", example = "shop")),
    request_body(content = Option<TenantRevocation>, description = "The tokens; optional"),
    responses(
        (status = 204, description = "Revoked"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn post_for_tenant(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    let tenant = tenants::name_in(&parts.uri);
    // The route also matches `/v1/tenants//revocations`. For the servers, an empty name means the caller's own tenant,
    // or no restriction to a tenant.
    if tenant.is_empty() {
        return Err(Problem::bad_arguments("the name of the tenant is empty: send /v1/tenants/NAME/revocations"));
    }
    let (revocation, _permit): (Option<TenantRevocation>, _) =
        body::read_optional_json(&gateway, &parts.headers, body, "the tokens").await?;
    let call = gateway.client.revoke_tokens().tenant(tenant);
    let call = match revocation.unwrap_or_default().subject {
        Some(subject) => call.subject(validate_subject(subject)?),
        None => call,
    };
    call.timeout(gateway.config.request_timeout).send().await?;
    Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::NO_CONTENT).finish())
}

/// Revoke the tokens of a subject.
///
/// Refuses tokens of the subject that were issued before the request, whether or not they are for a tenant, and ends
/// the streams that depend on them. A caller of a tenant revokes only tokens for that tenant.
#[utoipa::path(
    post, path = "/v1/revocations", tag = "tenants", operation_id = "revokeTokens",
    request_body(content = SubjectRevocation, description = "The tokens"),
    responses(
        (status = 204, description = "Revoked"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn post(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    let (SubjectRevocation { subject, token }, _permit) =
        body::read_json(&gateway, &parts.headers, body, "the subject").await?;
    let timeout = gateway.config.request_timeout;
    match (subject, token) {
        (Some(subject), None) => {
            gateway.client.revoke_tokens().subject(validate_subject(subject)?).timeout(timeout).await?
        }
        (None, Some(token)) => drop(gateway.client.revoke_leaked_token(token).timeout(timeout).await?),
        _ => return Err(Problem::bad_arguments("send either `subject` or `token`")),
    }
    Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::NO_CONTENT).finish())
}

/// Rejects an empty subject, which would mean all subjects to the servers.
fn validate_subject(subject: String) -> Result<String, Problem> {
    if subject.is_empty() {
        return Err(Problem::bad_arguments("subject is empty: send issuer/subject"));
    }
    Ok(subject)
}
