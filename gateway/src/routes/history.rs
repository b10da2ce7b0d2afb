//! `/v1/history/{path}`: the changes of a znode or a subtree that a server still has, in pages.

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use quorate_client::ops::{ListChanges, Rpc};
use quorate_client::{Error, History, PointInTime, Reason};
use quorate_json::{ChangeDocument, Hex, Timestamp};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ResponseBuilder;
use super::tree::parse_point;
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};
use crate::representation::JSON_TYPE;
use crate::request::options::{self, Consistency};
use crate::request::{page_token, path, query};
use crate::response::Values;

const PREFIX: &str = "/v1/history/";

/// Default number of changes in a page.
const LIMIT: u32 = 100;

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct HistoryParameters {
    /// List the changes of all descendants too, as far as the caller may read them.
    #[serde(default)]
    recursive: bool,
    /// Number of changes at which the page ends. Default: 100. It also ends when its data reaches 1 MiB. Only with
    /// `recursive` can it end within a txn.
    #[param(minimum = 1, maximum = 1_000, example = 10)]
    limit: Option<u32>,
    /// Start of the page: the `next_page_token` of the previous page.
    #[param(min_length = 1)]
    page_token: Option<String>,
    /// Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.
    #[param(inline)]
    consistency: Option<Consistency>,
    /// Where the history in memory ends, go on with the log on disk. Each such page can take many seconds.
    #[serde(default)]
    from_disk: bool,
    /// With `from_disk`: list only the changes after this zxid or time (RFC 3339), so that less of the log is read.
    #[param(min_length = 1)]
    since: Option<String>,
}

/// A page of the changes of a znode.
#[derive(Serialize, ToSchema)]
#[schema(as = History)]
pub(crate) struct HistoryPage<'a> {
    /// The znode.
    #[schema(example = "/app/color")]
    path: &'a str,
    /// The server has all changes after this txn.
    #[schema(value_type = String, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    since_zxid: Hex,
    /// About the time of that txn. Missing if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = String, required = false, format = DateTime, example = "2026-11-21T09:10:02.007Z")]
    since_time: Option<Timestamp>,
    /// The history in memory ends at `since_zxid`, but `from_disk` may find earlier changes. Missing if not.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false, example = false)]
    may_continue_on_disk: bool,
    /// Newest first.
    changes: Vec<ChangeDocument<'a>>,
    /// Start of the next page, which may exist even if this one is empty; null for the last page.
    #[schema(required, example = json!(null))]
    next_page_token: Option<String>,
}

/// List the past changes of a znode or a subtree.
///
/// Servers keep the newest changes of all znodes in memory, so that watches can resume. The znode need not exist any
/// more. The caller needs READ on it, now and at the time of each change. Older changes are in the log: see
/// `from_disk`.
#[utoipa::path(
    get, path = "/v1/history/{*path}", tag = "znodes", operation_id = "listChanges", params(HistoryParameters),
    responses(
        (status = 200, description = "A page of changes", body = HistoryPage<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: HistoryParameters = query::parse(&parts.uri)?;
    let options = options::parse_read(&gateway.config, &parts.headers, parameters.consistency)?;
    let list = format!("{}{PREFIX}{path}", if parameters.recursive { "recursive " } else { "" });
    let mut call = gateway.client.history(&*path).options(options).limit(query::limit(parameters.limit, LIMIT)?);
    call = call.recursive(parameters.recursive);
    if let Some(token) = &parameters.page_token {
        let position: u128 = page_token::decode_id(&list, token)?;
        call = call.before(position as u64).before_index((position >> u64::BITS) as u32);
    }
    let since = parameters.since.as_deref().map(|text| parse_point("since", text)).transpose()?;
    let history = match (parameters.from_disk, since) {
        (false, None) => call.send().await,
        (false, Some(_)) => return Err(Problem::bad_arguments("since needs from_disk=true")),
        (true, _) => {
            let _permit = gateway.acquire_stream_permit()?;
            first_page(call, since).await
        }
    };
    let history = history.map_err(|error| Problem::from(error).with_path(&path))?;
    let values = Values::default();
    let position = |zxid| u128::from(history.next_before_index) << u64::BITS | u128::from(zxid);
    let change = |at| ChangeDocument::new(&history, at, |data| values.text(data));
    let document = HistoryPage {
        path: &path,
        since_zxid: Hex(history.since),
        since_time: history.since_time_ms.filter(|time_ms| *time_ms > 0).map(Timestamp),
        may_continue_on_disk: history.may_continue_on_disk,
        changes: (0..history.changes.len()).map(change).collect(),
        next_page_token: history.next_before.map(|zxid| page_token::encode_id(&list, position(zxid))),
    };
    Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::OK)
        .no_store()
        .document(JSON_TYPE, &document, &values)
        .finish())
}

/// Returns the first page that has changes, or else the last one.
async fn first_page(call: Rpc<ListChanges>, since: Option<PointInTime>) -> Result<History, Error> {
    let mut pages = call.continue_on_disk(since, |_| ()).await?;
    while let Some(page) = pages.next().await? {
        if !page.changes.is_empty() || page.next_before.is_none() {
            return Ok(page);
        }
    }
    Err(Error::new(Reason::Protocol, "the server has ended the history without its last page"))
}
