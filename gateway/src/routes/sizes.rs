//! `/v1/sizes/{path}`: the space that a subtree takes.

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use quorate_client::CallOptions;
use quorate_json::SizeDocument;
use serde::Deserialize;
use utoipa::IntoParams;

use super::ResponseBuilder;
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};
use crate::request::options::{self, Consistency};
use crate::request::{path, query};

const PREFIX: &str = "/v1/sizes/";

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct SizeParameters {
    /// Maximum number of listed children. Default: 20.
    #[param(minimum = 1, maximum = 1_000, example = 10)]
    limit: Option<u32>,
    /// Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.
    #[param(inline)]
    consistency: Option<Consistency>,
}

/// Measure a subtree.
///
/// Sums up a znode and its descendants as of one zxid, and lists the children whose subtrees are the biggest. The
/// server visits every descendant, while it serves other requests. The caller needs READ on the znode.
#[utoipa::path(
    get, path = "/v1/sizes/{*path}", tag = "znodes", operation_id = "getSize", params(SizeParameters),
    responses(
        (status = 200, description = "The size", body = SizeDocument<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: SizeParameters = query::parse(&parts.uri)?;
    let options = options::parse_read(&gateway.config, &parts.headers, parameters.consistency)?;
    // The library has a longer time limit for this call.
    let options = CallOptions { timeout: None, ..options };
    // For 0, the servers choose the limit.
    let call = gateway.client.size(&*path).options(options).limit(query::limit(parameters.limit, 0)?);
    let size = call.send().await.map_err(|error| Problem::from(error).with_path(&path))?;
    let response = ResponseBuilder::new(&gateway, StatusCode::OK, size.zxid).no_store();
    Ok(response.json(&SizeDocument::new(&path, &size)).finish())
}
