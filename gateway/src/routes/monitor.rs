//! `/v1/cluster/servers` and `/v1/cluster/load`: the figures and the load of all servers.

use std::time::Duration;

use axum::response::Response;
use http::{StatusCode, Uri};
use quorate_json::{ClusterProblem, Ensemble, LoadDocument, ServerDocument};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ResponseBuilder;
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};
use crate::request::query;

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ServersParameters {
    /// Also return each server's samples of this time before now. Servers keep those of an hour. Default: 0.
    #[param(example = 60_000)]
    history_ms: Option<u32>,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct LoadParameters {
    /// Maximum length of each list. Default: 20.
    #[param(minimum = 1, maximum = 100, example = 20)]
    limit: Option<u32>,
}

/// All servers of the ensemble, and what is wrong with them.
#[derive(Serialize, ToSchema)]
#[schema(as = Servers)]
pub(crate) struct ServersDocument<'a> {
    /// The server that answered.
    #[schema(example = 1)]
    server_id: u32,
    /// The leader that this server knows; null if it knows none.
    #[schema(required, example = 1)]
    leader_id: Option<u32>,
    /// What is wrong, the most urgent first. Empty if all is well.
    problems: Vec<ClusterProblem>,
    /// Ordered by id.
    servers: Vec<ServerDocument<'a>>,
}

/// Get the figures and the problems of all servers.
///
/// The server that answers asks the other members, also without a leader. Needs the scope `cluster:read`.
#[utoipa::path(
    get, path = "/v1/cluster/servers", tag = "cluster", operation_id = "getServers", params(ServersParameters),
    responses(
        (status = 200, description = "The servers", body = ServersDocument<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn servers(ForCaller(gateway): ForCaller, uri: Uri) -> Result<Response, Problem> {
    let parameters: ServersParameters = query::parse(&uri)?;
    let history_ms = parameters.history_ms.unwrap_or(0);
    if i32::try_from(history_ms).is_err() {
        return Err(Problem::bad_arguments("history_ms is too large: 3600000 returns all samples"));
    }
    let history = Duration::from_millis(history_ms.into());
    let ensemble = Ensemble::from(gateway.client.servers(history).timeout(gateway.config.request_timeout).await?);
    let status = &ensemble.status;
    let document = ServersDocument {
        server_id: status.header.server_id,
        leader_id: (status.leader_id != 0).then_some(status.leader_id),
        problems: ensemble.problems(0),
        servers: ServerDocument::of_all(&ensemble),
    };
    Ok(ResponseBuilder::new(&gateway, StatusCode::OK, status.header.zxid).no_store().json(&document).finish())
}

/// Get the busiest paths and clients, and who watches what.
///
/// Covers the last minute on all servers, and names only paths that the caller may read. Needs the scope `cluster:read`.
/// A caller in a tenant needs `tenant:admin`, and gets the load of its tenant.
#[utoipa::path(
    get, path = "/v1/cluster/load", tag = "cluster", operation_id = "getLoad", params(LoadParameters),
    responses(
        (status = 200, description = "The load", body = LoadDocument<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn load(ForCaller(gateway): ForCaller, uri: Uri) -> Result<Response, Problem> {
    let LoadParameters { limit } = query::parse(&uri)?;
    if !matches!(limit, None | Some(1..=100)) {
        return Err(Problem::bad_arguments("limit must be 1 to 100"));
    }
    let load = gateway.client.load(limit.unwrap_or(0)).timeout(gateway.config.request_timeout).await?;
    Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::OK).no_store().json(&LoadDocument::from(&load)).finish())
}
