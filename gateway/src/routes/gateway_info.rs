//! `/v1/gateway`: what a caller has to know before its first request.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use quorate_client::{Error, proto};
use serde::Serialize;
use utoipa::ToSchema;

use crate::gateway::Gateway;
use crate::header::NO_STORE;
use crate::problem::{Problem, ProblemDocument};
use crate::representation::JSON_TYPE;

/// The console needs this document also while no server answers.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(500);

/// The gateway's settings that concern its callers.
#[derive(Serialize, ToSchema)]
#[schema(as = GatewayInfo)]
pub(crate) struct GatewayDocument {
    /// Release of the gateway.
    #[schema(example = json!(env!("CARGO_PKG_VERSION")))]
    version: &'static str,
    /// The gateway refuses all changes.
    read_only: bool,
    /// The gateway passes the tokens of its callers on to the servers.
    tokens: bool,
    /// Where people can sign in to the web console.
    providers: Vec<ProviderDocument>,
}

/// An OpenID Connect provider, and the public client that is registered there.
#[derive(Serialize, ToSchema)]
#[schema(as = Provider)]
pub(crate) struct ProviderDocument {
    /// Name of the issuer in the servers' auth file.
    #[schema(example = "corp")]
    name: String,
    /// The claim `iss` of its tokens.
    #[schema(example = "https://login.example/realms/corp")]
    issuer: String,
    /// Id of the client.
    #[schema(example = "quorate-console")]
    client_id: String,
    /// Not confidential. Null unless the provider demands a secret from clients in a browser.
    #[schema(required, example = json!(null))]
    client_secret: Option<String>,
    /// The scopes to request.
    #[schema(example = json!(["openid", "profile"]))]
    scopes: Vec<String>,
    /// Send the access token if it is a JWT of the issuer with one of these audiences.
    #[schema(example = json!(["quorate"]))]
    audiences: Vec<String>,
    /// Otherwise, the servers accept the ID token.
    accepts_id_tokens: bool,
    /// Where people sign in; null until the servers have reached the provider.
    #[schema(required, example = "https://login.example/realms/corp/auth")]
    authorization_endpoint: Option<String>,
    /// Where the client gets tokens; null until the servers have reached the provider.
    #[schema(required, example = "https://login.example/realms/corp/token")]
    token_endpoint: Option<String>,
    /// Where people sign out. Missing if the provider has no such endpoint, or if the auth file says not to use it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "https://login.example/realms/corp/logout")]
    end_session_endpoint: Option<String>,
    /// Each answer of the authorization endpoint has the parameter `iss` (RFC 9207), so refuse one without it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false, example = true)]
    sends_iss: bool,
}

/// Get the gateway's settings.
///
/// Tells whether the gateway is read-only, and where people can sign in. Needs no token.
#[utoipa::path(
    get, path = "/v1/gateway", tag = "operations", operation_id = "getGateway",
    responses(
        (status = 200, description = "The settings", body = GatewayDocument),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(State(gateway): State<Arc<Gateway>>) -> Result<Response, Problem> {
    gateway.config.auth_file.refresh(&gateway.client, REFRESH_TIMEOUT).await;
    let providers = providers(&gateway, gateway.config.request_timeout).await?;
    let document = GatewayDocument {
        version: env!("CARGO_PKG_VERSION"),
        read_only: gateway.config.is_read_only,
        tokens: gateway.config.uses_tokens(),
        providers: providers.into_iter().map(ProviderDocument::from).collect(),
    };
    Ok(([(CONTENT_TYPE, JSON_TYPE), (CACHE_CONTROL, NO_STORE)], super::to_json(&document)).into_response())
}

/// Asks a server where people can sign in.
pub(crate) async fn providers(gateway: &Gateway, timeout: Duration) -> Result<Vec<proto::Provider>, Error> {
    if !gateway.config.uses_tokens() {
        return Ok(Vec::new());
    }
    gateway.client.providers().timeout(timeout).await
}

impl From<proto::Provider> for ProviderDocument {
    fn from(provider: proto::Provider) -> ProviderDocument {
        let if_set = |text: String| Some(text).filter(|text| !text.is_empty());
        ProviderDocument {
            name: provider.name,
            issuer: provider.issuer,
            client_id: provider.client_id,
            client_secret: if_set(provider.client_secret),
            scopes: provider.scopes,
            audiences: provider.audiences,
            accepts_id_tokens: provider.accepts_id_tokens,
            authorization_endpoint: if_set(provider.authorization_endpoint),
            token_endpoint: if_set(provider.token_endpoint),
            end_session_endpoint: if_set(provider.end_session_endpoint),
            sends_iss: provider.sends_iss,
        }
    }
}
