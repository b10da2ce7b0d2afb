//! `/v1/stats/{path}`: the metadata of a znode.

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use quorate_client::Reason;
use quorate_json::{Hex, StatDocument};
use serde::Serialize;
use utoipa::ToSchema;

use super::ResponseBuilder;
use super::znodes::ReadParameters;
use crate::condition::etag::{Representation, ZnodeTag};
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};
use crate::request::{options, path, query};

const PREFIX: &str = "/v1/stats/";

/// The metadata of a znode.
#[derive(Serialize, ToSchema)]
#[schema(as = ZnodeStat)]
pub(crate) struct ZnodeStat<'a> {
    /// The path of the znode.
    #[schema(example = "/app/config")]
    path: &'a str,
    /// The zxid of the state in which the metadata was read.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// The metadata.
    stat: StatDocument,
}

/// Get a znode's metadata.
#[utoipa::path(
    get, path = "/v1/stats/{*path}", tag = "znodes", operation_id = "getStat", params(ReadParameters),
    responses(
        (status = 200, description = "The metadata", body = ZnodeStat<'_>),
        (status = 304, description = "Not modified (`If-None-Match`)"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: ReadParameters = query::parse(&parts.uri)?;
    let options = options::parse_read(&gateway.config, &parts.headers, parameters.consistency)?;
    let found = gateway.client.exists(&*path).options(options).send().await;
    let found = found.map_err(|error| Problem::from(error).with_path(&path))?;
    let Some(stat) = found.stat else {
        return Err(Problem::new(Reason::NoNode, "there is no such znode").with_path(&path));
    };
    // The stat changes whenever the data changes, so it has the entity tag of the envelope, which contains both.
    let tag = ZnodeTag::new(&stat, gateway.client.timeline());
    let is_not_modified = tag.is_not_modified(Representation::Envelope, &parts.headers);
    let status = if is_not_modified { StatusCode::NOT_MODIFIED } else { StatusCode::OK };
    let document = ZnodeStat { path: &path, zxid: Hex(found.zxid), stat: StatDocument::from(&stat) };
    Ok(ResponseBuilder::with_stat(&gateway, status, found.zxid, &stat, Representation::Envelope)
        .json(&document)
        .finish())
}
