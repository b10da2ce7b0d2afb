//! `/v1/acls/{path}`: the ACL of a znode.

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use http::header::{CACHE_CONTROL, ETAG};
use quorate_json::acl::{self, AclEntryDocument};
use quorate_json::{Hex, StatDocument};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ResponseBuilder;
use super::znodes::{ReadParameters, current_tag};
use crate::condition::AclCondition;
use crate::condition::etag::AclTag;
use crate::gateway::{ForCaller, Gateway};
use crate::header::NO_CACHE;
use crate::problem::{Problem, ProblemDocument};
use crate::representation::Written;
use crate::request::options::{self, Preference};
use crate::request::{body, path, query};
use quorate_client::{Reason, Stat};

const PREFIX: &str = "/v1/acls/";

const NO_MATCH: &str = "If-Match does not match the present entity tag of the ACL: read the ACL to get that tag";

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PutParameters {
    /// Expected `aversion` of the stat. `If-Match` with the entity tag of an ACL has the same meaning.
    #[param(example = 0)]
    aversion: Option<i32>,
}

/// The ACL of a znode. Permissions that no entry grants are denied.
#[derive(Serialize, ToSchema)]
#[schema(as = Acl)]
pub(crate) struct AclDocument<'a> {
    /// The znode.
    #[schema(example = "/app/config")]
    path: &'a str,
    /// The zxid of the state in which the ACL was read.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// The entries.
    acl: Vec<AclEntryDocument>,
    /// The znode's metadata.
    stat: StatDocument,
}

/// A new ACL. The other fields of a read (`path`, `zxid`, `stat`) can be sent back unchanged.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = AclSpec)]
pub(crate) struct SentAcl {
    /// All entries of the new ACL.
    acl: Vec<AclEntryDocument>,
    /// If present, it must equal the path in the URL.
    #[schema(example = "/app/config")]
    path: Option<String>,
    /// Ignored.
    #[serde(default, rename = "zxid")]
    #[schema(value_type = Value)]
    _zxid: serde::de::IgnoredAny,
    /// Ignored.
    #[serde(default, rename = "stat")]
    #[schema(value_type = Value)]
    _stat: serde::de::IgnoredAny,
}

/// Get a znode's ACL.
///
/// Needs the permission to read the znode or to change its ACL.
#[utoipa::path(
    get, path = "/v1/acls/{*path}", tag = "znodes", operation_id = "getAcl", params(ReadParameters),
    responses(
        (status = 200, description = "The ACL", body = AclDocument<'_>),
        (status = 304, description = "Not modified (`If-None-Match`)"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: ReadParameters = query::parse(&parts.uri)?;
    let options = options::parse_read(&gateway.config, &parts.headers, parameters.consistency)?;
    let found = gateway.client.acl(&*path).options(options).send().await;
    let found = found.map_err(|error| Problem::from(error).with_path(&path))?;
    let is_not_modified = AclTag::new(&found.stat, gateway.client.timeline()).is_not_modified(&parts.headers);
    let status = if is_not_modified { StatusCode::NOT_MODIFIED } else { StatusCode::OK };
    let document = AclDocument {
        path: &path,
        zxid: Hex(found.zxid),
        acl: acl::to_documents(&found.acl),
        stat: StatDocument::from(&found.stat),
    };
    let response = add_entity_tag(&gateway, ResponseBuilder::new(&gateway, status, found.zxid), &found.stat);
    Ok(response.json(&document).finish())
}

/// Replace a znode's ACL.
///
/// With `If-Match` and the entity tag of a read, the request fails if the ACL has changed since that read. The servers
/// compare only the `aversion`, which starts at 0 again if the znode is deleted and created again.
#[utoipa::path(
    put, path = "/v1/acls/{*path}", tag = "znodes", operation_id = "putAcl", params(PutParameters),
    request_body(content = SentAcl, description = "The ACL"),
    responses(
        (status = 200, description = "Replaced", body = Written<'_>),
        (status = 204, description = "Replaced, with `Prefer: return=minimal`"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn put(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: PutParameters = query::parse(&parts.uri)?;
    let current = current_tag(&gateway, &parts.headers, &path).await?;
    let condition = AclCondition::parse(&parts.headers, parameters.aversion, current)?;
    let options = options::parse_write(&gateway.config, &parts.headers)?;
    let (sent, _permit): (SentAcl, _) = body::read_json(&gateway, &parts.headers, body, "the ACL").await?;
    if sent.path.is_some_and(|named| named != *path) {
        return Err(Problem::bad_arguments("the path in the body differs from the URL"));
    }
    let call =
        gateway.client_for_timeline(condition.timeline()).set_acl(&*path, acl::parse(sent.acl)?).options(options);
    let call = match condition {
        AclCondition::None | AclCondition::Exists => call,
        AclCondition::Aversion(aversion, _) => call.aversion(aversion),
        AclCondition::Never => {
            return Err(Problem::new(Reason::BadVersion, NO_MATCH).with_path(&path));
        }
    };
    let updated = call.send().await.map_err(|error| map_write_error(error, condition).with_path(&path))?;
    let is_minimal = Preference::of(&parts.headers) == Preference::Minimal;
    let status = if is_minimal { StatusCode::NO_CONTENT } else { StatusCode::OK };
    let response = add_entity_tag(&gateway, ResponseBuilder::new(&gateway, status, updated.zxid), &updated.stat);
    if is_minimal {
        return Ok(response.applied("return=minimal").finish());
    }
    Ok(response.json(&Written { path: &path, stat: StatDocument::from(&updated.stat) }).finish())
}

fn add_entity_tag(gateway: &Gateway, response: ResponseBuilder, stat: &Stat) -> ResponseBuilder {
    let tag = AclTag::new(stat, gateway.client.timeline());
    response.field((ETAG, tag.header())).field((CACHE_CONTROL, NO_CACHE))
}

/// Returns the problem of a failed write. If the caller's condition caused the failure, the status is 412.
fn map_write_error(error: quorate_client::Error, condition: AclCondition) -> Problem {
    let maybe_applied = error.maybe_applied();
    let problem = Problem::from(error);
    match (condition, problem.reason()) {
        (AclCondition::Exists | AclCondition::Aversion(..), Some(Reason::NoNode)) => problem.into_failed_condition(),
        (AclCondition::Aversion(_, Some(_)), Some(Reason::ZxidUnknown)) => {
            Problem::new(Reason::BadVersion, NO_MATCH).with_maybe_applied(maybe_applied)
        }
        _ => problem,
    }
}
