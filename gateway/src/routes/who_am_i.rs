//! `/v1/whoami`: what the servers know of the caller.

use axum::response::Response;
use http::StatusCode;
use quorate_json::WhoAmIDocument;

use super::ResponseBuilder;
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};

/// Get the caller's identities, tenant and scopes.
///
/// If the gateway passes tokens on, these are the identities in the caller's token. Otherwise they are those of the
/// gateway, because the servers cannot tell its HTTP clients apart.
#[utoipa::path(
    get, path = "/v1/whoami", tag = "cluster", operation_id = "whoAmI",
    responses(
        (status = 200, description = "The caller", body = WhoAmIDocument<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller) -> Result<Response, Problem> {
    let caller = gateway.client.caller().timeout(gateway.config.request_timeout).send().await?;
    let document = WhoAmIDocument::new(&caller, gateway.config.uses_tokens().then(|| caller.scopes()));
    Ok(ResponseBuilder::new(&gateway, StatusCode::OK, caller.header().zxid).no_store().json(&document).finish())
}
