//! `/v1/tree/{path}`: a znode with its descendants, as of one state.

use std::borrow::Cow;

use axum::extract::Request;
use axum::response::Response;
use quorate_client::{PointInTime, TreeNode};
use quorate_json::acl::{self, AclEntryDocument};
use quorate_json::{Encoding, Hex, Mode, StatDocument, parse_rfc3339};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::znode_stream::{self, Encoder, EndDocument, Format};
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument};
use crate::request::options::{self, Consistency};
use crate::request::{path, query};
use crate::response::{Message, Values};

const PREFIX: &str = "/v1/tree/";

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TreeParameters {
    /// Maximum depth below the root of the subtree: 0 for the root only, 1 for its children too. Default: no limit.
    #[param(example = 1)]
    depth: Option<u32>,
    /// Maximum number of znodes; `truncated` tells whether there are more. Default: no limit.
    #[param(minimum = 1, example = 1000)]
    limit: Option<u64>,
    /// Details of each znode besides its stat: `data`, `acl`, or `data,acl`.
    #[param(pattern = "^(data|acl)(,(data|acl))*$", example = "data")]
    with: Option<String>,
    /// Report the modes with which to create copies. The directory of a lock then has a reserved `ttl_ms`.
    #[param(example = false)]
    for_copy: Option<bool>,
    /// Get the subtree as it was: after the txn with this zxid, which may be decimal, or at this time (RFC 3339). The
    /// status is 410 if the server's history does not reach back that far. Default: the present subtree.
    #[param(min_length = 1)]
    at: Option<String>,
    /// Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.
    #[param(inline)]
    consistency: Option<Consistency>,
    /// If the history in memory does not reach back to `at`, read the log on disk. That can take many seconds.
    #[serde(default)]
    from_disk: bool,
}

/// Parses the parameter with this name.
pub(super) fn parse_point(name: &str, text: &str) -> Result<PointInTime, Problem> {
    if let Some(Hex(zxid)) = Hex::parse_hex_or_decimal(text) {
        return Ok(PointInTime::Zxid(zxid));
    }
    let invalid =
        format!("invalid {name}: send a zxid, 0x.., or a time such as 2026-11-21T09:08:35Z, with %2B for a plus sign");
    parse_rfc3339(text).map(PointInTime::TimeMs).ok_or_else(|| Problem::bad_arguments(invalid))
}

/// The parts of each znode to send.
#[derive(Clone, Copy, Debug)]
struct TreeSelection {
    with_data: bool,
    with_acl: bool,
}

impl TreeSelection {
    /// Parses the comma-separated list `with`.
    fn parse(with: Option<&str>) -> Result<TreeSelection, Problem> {
        let only_stat = TreeSelection { with_data: false, with_acl: false };
        let Some(words) = with else { return Ok(only_stat) };
        words.split(',').try_fold(only_stat, |selection, word| match word {
            "data" => Ok(TreeSelection { with_data: true, ..selection }),
            "acl" => Ok(TreeSelection { with_acl: true, ..selection }),
            _ => Err(Problem::bad_arguments(format!("unknown word {word:?} in with: send data, acl, or data,acl"))),
        })
    }
}

/// A subtree.
#[derive(Serialize, ToSchema)]
#[schema(as = Tree)]
pub(crate) struct TreeDocument<'a> {
    /// The root of the subtree.
    #[schema(example = "/app")]
    path: &'a str,
    /// The zxid of the state that the whole document shows.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// Parents before their children, siblings ordered by the bytes of their names.
    znodes: Vec<NodeDocument<'a>>,
    /// The subtree has more znodes than `limit`.
    #[schema(example = false)]
    truncated: bool,
}

/// A znode of a subtree.
#[derive(Serialize, ToSchema)]
#[schema(as = TreeNode)]
pub(crate) struct NodeDocument<'a> {
    /// The full path.
    #[schema(example = "/app/config")]
    path: &'a str,
    /// The metadata.
    stat: StatDocument,
    /// Kind of znode; never a sequential mode.
    mode: Mode,
    /// For TTL znodes: time without children and changes after which the znode is deleted, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = 60_000)]
    ttl_ms: Option<u64>,
    /// The data, in the given `encoding`; null for null data. Missing unless requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, required = false, example = "hello")]
    data: Option<Option<Cow<'a, str>>>,
    /// Encoding of `data`. Missing if `data` is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    encoding: Option<Encoding>,
    /// The ACL. Missing unless requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    acl: Option<Vec<AclEntryDocument>>,
}

/// A line of the response in JSON lines.
#[derive(Serialize, ToSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
#[schema(as = TreeLine)]
pub(crate) enum LineDocument<'a> {
    /// A znode.
    Znode(NodeDocument<'a>),
    /// The last line.
    #[expect(dead_code, reason = "only for the OpenAPI document: the encoder writes this line")]
    End(EndDocument),
}

impl<'a> NodeDocument<'a> {
    fn new(node: &'a TreeNode, selection: TreeSelection, values: &Values) -> NodeDocument<'a> {
        let (text, encoding) = selection.with_data.then(|| values.text(node.data.as_ref())).unzip();
        let (mode, ttl_ms) = Mode::split(node.mode);
        NodeDocument {
            path: &node.path,
            stat: StatDocument::from(&node.stat),
            mode,
            ttl_ms,
            data: text,
            encoding,
            acl: node.acl.as_ref().map(acl::to_documents),
        }
    }
}

/// Get a subtree.
///
/// Returns the znode and its descendants as of one zxid, while writes continue: parents before their children, siblings
/// ordered by the bytes of their names. Znodes that the client may not read are left out, with their descendants. The
/// response is one JSON document, or with `Accept: application/x-ndjson` one line for each znode and one for the end.
/// A failure can interrupt the response: it is complete only if the document is valid JSON, or if the last line is the
/// one for the end.
///
/// With `at`, the subtree has the znodes that the client could read then and may read now.
#[utoipa::path(
    get, path = "/v1/tree/{*path}", tag = "znodes", operation_id = "getTree", params(TreeParameters),
    responses(
        (status = 200, description = "The subtree", content(
            (TreeDocument<'_> = "application/json"),
            (LineDocument<'_> = "application/x-ndjson"),
        )),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: TreeParameters = query::parse(&parts.uri)?;
    if parameters.limit == Some(0) {
        return Err(Problem::bad_arguments("limit must be at least 1"));
    }
    let selection = TreeSelection::parse(parameters.with.as_deref())?;
    let point = parameters.at.as_deref().map(|text| parse_point("at", text)).transpose()?;
    let options = options::parse_read(&gateway.config, &parts.headers, parameters.consistency)?;
    let permit = gateway.acquire_stream_permit()?;
    let mut call = gateway.client.stream_tree(&*path).options(options);
    if let Some(levels) = parameters.depth {
        call = call.depth_max(levels);
    }
    if let Some(point) = point {
        call = call.at(point);
    }
    let call = if selection.with_data { call.with_data() } else { call };
    let call = if selection.with_acl { call.with_acl() } else { call };
    let call = if parameters.for_copy == Some(true) { call.for_copy() } else { call };
    let tree = match parameters.from_disk {
        // The client limits the time between two reports of the server.
        true => call.or_from_disk(|_| ()).await.map_err(|error| Problem::from(error).with_path(&path))?,
        false => znode_stream::start(&gateway, &path, call.send()).await?,
    };
    let write = move |out: &mut Message, node: &TreeNode, format| {
        let values = Values::default();
        let document = NodeDocument::new(node, selection, &values);
        match format {
            Format::Document => out.push_json_with(&document, &values),
            Format::Lines => out.push_json_with(&LineDocument::Znode(document), &values),
        }
    };
    let zxid = tree.zxid();
    let limit = parameters.limit.unwrap_or(u64::MAX);
    let empty = TreeDocument { path: &path, zxid: Hex(zxid), znodes: Vec::new(), truncated: false };
    Ok(Encoder::new(Format::accepted(&parts.headers), &empty, zxid, limit, write).respond(&gateway, tree, permit))
}
