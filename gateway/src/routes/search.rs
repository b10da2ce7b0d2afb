//! `/v1/search/{path}`: the znodes of a subtree whose name or data contains a text, as of one state.

use axum::extract::Request;
use axum::response::Response;
use quorate_client::Match;
use quorate_json::{Hex, MatchDocument};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::znode_stream::{self, Encoder, EndDocument, Format};
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};
use crate::request::options::{self, Consistency};
use crate::request::{path, query};
use crate::response::Message;

const PREFIX: &str = "/v1/search/";

/// Default number of matches.
const LIMIT: u32 = 1_000;

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct SearchParameters {
    /// The text to find, of at most 1,024 bytes. It is no pattern.
    #[param(value_type = String, required = true, min_length = 1, max_length = 1_024, example = "db-7")]
    text: Option<String>,
    /// Search only names, or only data. Default: both.
    #[param(inline)]
    r#in: Option<Target>,
    /// Distinguish the letters A to Z from a to z. Other letters always have to match exactly. Default: false.
    match_case: Option<bool>,
    /// Maximum number of znodes; `truncated` tells whether there are more. Default: 1,000.
    #[param(minimum = 1, example = 100)]
    limit: Option<u32>,
    /// Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.
    #[param(inline)]
    consistency: Option<Consistency>,
}

#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum Target {
    Names,
    Data,
}

/// The result of a search.
#[derive(Serialize, ToSchema)]
#[schema(as = SearchResult)]
pub(crate) struct SearchDocument<'a> {
    /// The root of the subtree.
    #[schema(example = "/app")]
    path: &'a str,
    /// The zxid of the state that was searched.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// Parents before their children, siblings ordered by the bytes of their names.
    znodes: Vec<MatchDocument<'a>>,
    /// There are more matches than `limit`.
    #[schema(example = false)]
    truncated: bool,
    /// The number of znodes that were not searched, with their descendants, because the client may not read them. A
    /// search that begins further down may find more. Missing if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = 1)]
    unreadable: Option<u64>,
}

/// A line of the response in JSON lines.
#[derive(Serialize, ToSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
#[schema(as = SearchLine)]
pub(crate) enum SearchLine<'a> {
    /// A znode that contains the text.
    Znode(MatchDocument<'a>),
    /// The last line.
    #[expect(dead_code, reason = "only for the OpenAPI document: the encoder writes this line")]
    End(EndDocument),
}

/// Search a subtree.
///
/// Finds the znodes below `path` whose name or data contains a text, and `path` itself if its data does. The search
/// shows one state, while writes continue. Znodes that the client may not read are left out, with their descendants,
/// and counted in `unreadable`. The response is streamed, in the same two forms as a subtree.
#[utoipa::path(
    get, path = "/v1/search/{*path}", tag = "znodes", operation_id = "search", params(SearchParameters),
    responses(
        (status = 200, description = "The znodes that contain the text", content(
            (SearchDocument<'_> = "application/json"),
            (SearchLine<'_> = "application/x-ndjson"),
        )),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: SearchParameters = query::parse(&parts.uri)?;
    let text = parameters.text.ok_or_else(|| Problem::bad_arguments("the parameter text is missing"))?;
    let limit = query::limit(parameters.limit, LIMIT)?;
    let options = options::parse_read(&gateway.config, &parts.headers, parameters.consistency)?;
    let permit = gateway.acquire_stream_permit()?;
    // One more match shows that the response is truncated.
    let call = gateway.client.search(&*path, text).options(options).limit(limit.saturating_add(1));
    let call = if parameters.match_case == Some(true) { call.match_case() } else { call };
    let call = match parameters.r#in {
        None => call,
        Some(Target::Names) => call.names_only(),
        Some(Target::Data) => call.data_only(),
    };
    let matches = znode_stream::start(&gateway, &path, call.send()).await?;
    let zxid = matches.zxid();
    let format = Format::accepted(&parts.headers);
    let empty = SearchDocument { path: &path, zxid: Hex(zxid), znodes: Vec::new(), truncated: false, unreadable: None };
    Ok(Encoder::new(format, &empty, zxid, limit.into(), write_match).respond(&gateway, matches, permit))
}

fn write_match(out: &mut Message, found: &Match, format: Format) {
    match format {
        Format::Document => out.push_json(&MatchDocument::from(found)),
        Format::Lines => out.push_json(&SearchLine::Znode(found.into())),
    }
}
