//! `/v1/cluster/servers`, `/v1/cluster/load` and `/v1/cluster/events`: the figures, load and events of all servers.

use std::time::Duration;

use axum::response::Response;
use http::{StatusCode, Uri};
use quorate_client::proto::ListEventsRequest;
use quorate_json::{ClusterProblem, Ensemble, EventsDocument, Hex, LoadDocument, ServerDocument};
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

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct EventsParameters {
    /// Only the events of this time before now. Default: all that the servers keep.
    #[param(minimum = 1, example = 600_000)]
    within_ms: Option<u64>,
    /// Only the locks at or below this path that were freed, and the sessions that ended with a znode there.
    #[param(example = "/locks/billing")]
    path: Option<String>,
    /// Only the end of this session.
    #[param(example = "0x1f00000001", pattern = "^0x[0-9a-f]{1,16}$")]
    session_id: Option<String>,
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

/// Get the causes of elections, and of sessions and locks that were lost.
///
/// The server that answers asks the other members, also without a leader. Needs the scope `cluster:read`. A caller in a
/// tenant needs `tenant:admin`, and gets the ends of its tenant's sessions. With a `path`, any caller gets the releases
/// of locks that it could read in the history.
#[utoipa::path(
    get, path = "/v1/cluster/events", tag = "cluster", operation_id = "getClusterEvents", params(EventsParameters),
    responses(
        (status = 200, description = "The events", body = EventsDocument<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn events(ForCaller(gateway): ForCaller, uri: Uri) -> Result<Response, Problem> {
    let EventsParameters { within_ms, path, session_id } = query::parse(&uri)?;
    if within_ms.is_some_and(|ms| ms == 0 || i64::try_from(ms).is_err()) {
        return Err(Problem::bad_arguments("within_ms is out of range: leave it out to get all events"));
    }
    let session_id = match session_id.as_deref().map(Hex::parse) {
        None => 0,
        Some(Some(Hex(id @ 1..))) => id,
        Some(_) => return Err(Problem::bad_arguments("session_id must be an id such as 0x1f00000001")),
    };
    let request = ListEventsRequest { within_ms: within_ms.unwrap_or(0), path: path.unwrap_or_default(), session_id };
    let response = gateway.client.cluster_events(request.clone()).timeout(gateway.config.request_timeout).await?;
    let document = EventsDocument::new(&request, &response);
    Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::OK).no_store().json(&document).finish())
}
