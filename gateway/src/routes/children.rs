//! `/v1/children/{path}`: the children of a znode, in pages.

use std::borrow::Cow;

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use quorate_client::ops::ListChildren;
use quorate_client::{Call, Child, Children, Client};
use quorate_json::{Encoding, Hex, StatDocument};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ResponseBuilder;
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};
use crate::representation::JSON_TYPE;
use crate::request::options::{self, Consistency};
use crate::request::{page_token, path, query};
use crate::response::Values;

const PREFIX: &str = "/v1/children/";

/// The servers' maximum for one page.
const LIMIT_MAX: u32 = 10_000;

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListParameters {
    /// Maximum number of children. Default: 10,000. A page also ends when its data and names reach 1 MiB.
    #[param(minimum = 1, maximum = 10_000, example = 100)]
    pub(super) limit: Option<u32>,
    /// Start of the page: the `next_page_token` of the previous page. The listing continues by name and is not a
    /// snapshot: children that are created or deleted meanwhile may appear or not.
    #[param(min_length = 1)]
    pub(super) page_token: Option<String>,
    /// Details of each child besides its name: `stat`, `data`, or `stat,data`. They are included only if the child's
    /// ACL lets the client read it. `data` includes the stat.
    #[param(pattern = "^(stat|data)(,(stat|data))*$", example = "stat,data")]
    pub(super) with: Option<String>,
    /// Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.
    #[param(inline)]
    pub(super) consistency: Option<Consistency>,
}

impl ListParameters {
    /// Builds the call for the children of `path`, and returns it with the requested details.
    pub(super) fn build_call(
        &self,
        client: &Client,
        path: &str,
    ) -> Result<(Call<ListChildren>, ChildDetails), Problem> {
        let details = self.with.as_deref().map_or(Ok(ChildDetails::default()), ChildDetails::parse)?;
        if let Some(limit) = self.limit.filter(|limit| !(1..=LIMIT_MAX).contains(limit)) {
            return Err(Problem::bad_arguments(format!("limit must be 1 to {LIMIT_MAX}, not {limit}")));
        }
        let mut call = client.children(path).limit(self.limit.unwrap_or(0));
        if let Some(token) = &self.page_token {
            let invalid =
                || Problem::bad_arguments("invalid page_token: send the next_page_token of a listing of this znode");
            call = call.after(page_token::decode(path, token).ok_or_else(invalid)?);
        }
        if details.stat {
            call = call.with_stat();
        }
        if details.data {
            call = call.with_data();
        }
        Ok((call, details))
    }
}

/// The requested details of each child besides its name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ChildDetails {
    stat: bool,
    data: bool,
}

impl ChildDetails {
    fn parse(text: &str) -> Result<ChildDetails, Problem> {
        text.split(',').try_fold(ChildDetails::default(), |details, word| match word {
            "stat" => Ok(ChildDetails { stat: true, ..details }),
            "data" => Ok(ChildDetails { data: true, ..details }),
            _ => Err(Problem::bad_arguments(format!("unknown word {word:?} in with: send stat, data, or stat,data"))),
        })
    }
}

/// A page of children, ordered by the bytes of their names.
#[derive(Serialize, ToSchema)]
#[schema(as = Children)]
pub(crate) struct ChildrenPage<'a> {
    /// The parent.
    #[schema(example = "/app")]
    path: &'a str,
    /// The zxid of the state that the page shows.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// The parent's metadata.
    stat: StatDocument,
    /// The children.
    children: Vec<ChildDocument<'a>>,
    /// Start of the next page; null for the last page.
    #[schema(required, example = json!(null))]
    next_page_token: Option<String>,
}

/// A child.
#[derive(Serialize, ToSchema)]
#[schema(as = Child)]
pub(crate) struct ChildDocument<'a> {
    /// Name without the parent's path.
    #[schema(example = "config")]
    name: &'a str,
    /// The metadata. Missing unless requested and permitted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    stat: Option<StatDocument>,
    /// The data, in the given `encoding`; null for null data. Missing unless requested and permitted.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, required = false, example = "hello")]
    data: Option<Option<Cow<'a, str>>>,
    /// Encoding of `data`. Missing if `data` is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    encoding: Option<Encoding>,
}

impl<'a> ChildDocument<'a> {
    pub(super) fn new(child: &'a Child, details: ChildDetails, values: &Values) -> ChildDocument<'a> {
        // Only the stat shows whether the caller may read the child: the data of a readable child can be null.
        let has_data = details.data && child.stat.is_some();
        let (text, encoding) = has_data.then(|| values.text(child.data.as_ref())).unzip();
        ChildDocument { name: &child.name, stat: child.stat.as_ref().map(StatDocument::from), data: text, encoding }
    }
}

/// List a znode's children.
#[utoipa::path(
    get, path = "/v1/children/{*path}", tag = "znodes", operation_id = "listChildren", params(ListParameters),
    responses(
        (status = 200, description = "A page of children", body = ChildrenPage<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: ListParameters = query::parse(&parts.uri)?;
    let options = options::parse_read(&gateway.config, &parts.headers, parameters.consistency)?;
    let (call, details) = parameters.build_call(&gateway.client, &path)?;
    let call = call.options(options);
    let found = call.send().await.map_err(|error| Problem::from(error).with_path(&path))?;
    let values = Values::default();
    let document = ChildrenPage {
        path: &path,
        zxid: Hex(found.zxid),
        stat: StatDocument::from(&found.stat),
        children: found.children.iter().map(|child| ChildDocument::new(child, details, &values)).collect(),
        next_page_token: next_page_token(&path, &found),
    };
    Ok(ResponseBuilder::new(&gateway, StatusCode::OK, found.zxid)
        .no_store()
        .document(JSON_TYPE, &document, &values)
        .finish())
}

/// Returns the token for the page after `page`, if there is one.
pub(super) fn next_page_token(path: &str, page: &Children) -> Option<String> {
    let last = page.children.last()?;
    page.more.then(|| page_token::encode(path, &last.name))
}
