//! `/v1/cluster/snapshot`: backup of the whole state as a file, and restore of the state or of one tenant.

use std::sync::{Arc, OnceLock};

use axum::body::Body;
use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use http::header::{ALLOW, CONTENT_DISPOSITION, CONTENT_LENGTH, HeaderValue};
use http::{Method, StatusCode};
use http_body_util::BodyExt as _;
use quorate_client::CallOptions;
use quorate_json::Hex;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ResponseBuilder;
use crate::condition;
use crate::gateway::ForCaller;
use crate::problem::{Problem, ProblemDocument, Rejection};
use crate::representation::RAW_TYPE;
use crate::request::options::{self, Consistency};
use crate::request::query;
use crate::response::{Content, Message};

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct SnapshotParameters {
    /// Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.
    #[param(inline)]
    consistency: Option<Consistency>,
}

/// The bytes of a snapshot file.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
#[expect(dead_code, reason = "only for the OpenAPI document: the file is streamed")]
struct SnapshotFile(Vec<u8>);

/// Create a backup.
///
/// The response is a snapshot file with the whole state as of one zxid, while writes continue. By default, it includes
/// every write that was acknowledged before the request. `Quorate-Zxid` has the zxid of the state.
/// The file has checksums, so a restore detects damage. It contains all znodes regardless of ACLs, so protect it like
/// the servers' own data. The request is for operators. A body that is shorter than `Content-Length` was
/// cut off.
#[utoipa::path(
    get, path = "/v1/cluster/snapshot", tag = "cluster", operation_id = "getSnapshot",
    params(SnapshotParameters),
    responses(
        (status = 200, description = "The snapshot file", body = inline(SnapshotFile), content_type = "application/octet-stream"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    if *request.method() == Method::HEAD {
        // By default, axum calls the handler of GET for HEAD, which would write the whole state to a disk for nothing.
        let rejected = Problem::rejection(
            Rejection::MethodNotAllowed,
            "HEAD is not supported, because a snapshot must be written to know its size: use GET",
        );
        return Ok(([(ALLOW, "GET, PUT")], rejected).into_response());
    }
    let SnapshotParameters { consistency } = query::parse(request.uri())?;
    let options = options::parse_read(&gateway.config, request.headers(), consistency)?;
    let permit = gateway.acquire_stream_permit()?;
    // Writing a large state can take longer than `request_timeout`.
    let options = CallOptions { timeout: None, ..options };
    let snapshot = gateway.client.snapshot().options(options).send().await?;
    let name = format!("attachment; filename=\"quorate-{}.snapshot\"", Hex(snapshot.zxid));
    let name = HeaderValue::try_from(name).expect("a number is visible ASCII");
    let zxid = snapshot.zxid;
    let bytes = snapshot.bytes;
    let counted = (gateway.config.metrics.start_stream(), permit);
    let pieces = snapshot.map(move |piece| {
        let _until_the_end = &counted;
        piece.map(Message::own)
    });
    Ok(ResponseBuilder::new(&gateway, StatusCode::OK, zxid)
        .no_store()
        .field((CONTENT_DISPOSITION, name))
        .field((CONTENT_LENGTH, bytes.into()))
        .content(RAW_TYPE, Content::Download(Box::new(pieces)))
        .finish())
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct RestoreParameters {
    /// Accept a backup of another ensemble.
    #[serde(default)]
    force_cluster: bool,
    /// Accept a backup that gives more access to existing znodes than their ACLs do now, or that ends the protection of
    /// a subtree.
    #[serde(default)]
    allow_wider_access: bool,
    /// Replace only the znodes of this tenant, which must be suspended. Default: replace the whole state.
    #[param(min_length = 1, example = "shop")]
    tenant: Option<String>,
    /// With `tenant`: the znode in the backup that becomes the root of the tenant. Default: the tenant's own root.
    #[param(min_length = 1, example = "/apps/shop")]
    from: Option<String>,
}

/// How the body of a restore ended.
enum BodyEnd {
    Complete,
    /// The connection was closed before the end of the body.
    Interrupted,
}

/// The result of a restore.
#[derive(Serialize, ToSchema)]
#[schema(as = Restored)]
pub(crate) struct RestoredDocument {
    /// The txn that replaced the state.
    #[schema(value_type = String, example = "0x10000002a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// The zxid of the state in the backup.
    #[schema(value_type = String, example = "0x100000007", pattern = "^0x[0-9a-f]{1,16}$")]
    backup_zxid: Hex,
    /// With `allow_wider_access`: a sentence for each subtree whose access has widened. Missing if there is none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false, example = json!(["/billing gets back jwt:corp/bob:r"]))]
    warnings: Vec<String>,
}

/// Restore a backup.
///
/// Replaces the whole state by the backup, on all servers at the same zxid. All writes since the backup are lost. Every
/// session ends as if it had expired, and every watch ends. The ensemble keeps its configuration, and its zxids
/// continue to grow. If the request fails, nothing has changed, unless the problem has `maybe_applied`. The request
/// is for operators with every permission on `/`.
///
/// With `tenant`, only the znodes of this tenant are replaced, and only its sessions end. If such a request fails with
/// `maybe_applied`, the tenant may have a part of its znodes: restore the backup again.
#[utoipa::path(
    put, path = "/v1/cluster/snapshot", tag = "cluster", operation_id = "restoreSnapshot",
    params(RestoreParameters),
    request_body(content = inline(SnapshotFile), content_type = "application/octet-stream", description = "The snapshot file"),
    responses(
        (status = 200, description = "The backup was restored", body = RestoredDocument),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn put(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let RestoreParameters { force_cluster, allow_wider_access, tenant, from } = query::parse(request.uri())?;
    condition::reject_conditions(
        request.headers(),
        "a restore supports no conditions: remove If-Match and If-None-Match",
    )?;
    let body_end = Arc::new(OnceLock::new());
    let pieces = pieces_of_whole_body(request.into_body(), Arc::clone(&body_end));
    let mut restore = gateway.client.restore(pieces.boxed());
    if force_cluster {
        restore = restore.force_cluster();
    }
    if allow_wider_access {
        restore = restore.allow_wider_access();
    }
    if let Some(tenant) = tenant {
        restore = restore.tenant(tenant);
    }
    if let Some(from) = from {
        restore = restore.subtree(from);
    }
    let (restored, warnings) = match (restore.send_with_warnings().await, body_end.get()) {
        (Ok(restored), _) => restored,
        (Err(_), Some(BodyEnd::Interrupted)) => {
            return Err(Problem::bad_arguments("the body ended early, so nothing was restored: send the whole backup"));
        }
        (Err(error), Some(BodyEnd::Complete)) => return Err(error.into()),
        // The servers replace nothing before the body is complete.
        (Err(error), None) => return Err(Problem::from(error).with_maybe_applied(false)),
    };
    let document = RestoredDocument { zxid: Hex(restored.zxid), backup_zxid: Hex(restored.backup_zxid), warnings };
    Ok(ResponseBuilder::new(&gateway, StatusCode::OK, restored.zxid).json(&document).finish())
}

/// Returns the pieces of a body, and its last byte only once the body has ended. If it is interrupted, even after all
/// its bytes, the servers get an incomplete backup, and reject it.
fn pieces_of_whole_body(body: Body, body_end: Arc<OnceLock<BodyEnd>>) -> impl Stream<Item = Bytes> {
    stream::unfold(Some((body, Bytes::new(), body_end)), async |state| {
        let (mut body, last_byte, body_end) = state?;
        match body.frame().await {
            Some(Ok(frame)) => {
                // Trailers are ignored.
                let mut piece = Bytes::from([last_byte, frame.into_data().unwrap_or_default()].concat());
                let last_byte = piece.split_off(piece.len().saturating_sub(1));
                Some((piece, Some((body, last_byte, body_end))))
            }
            Some(Err(_)) => {
                body_end.get_or_init(|| BodyEnd::Interrupted);
                None
            }
            None => {
                body_end.get_or_init(|| BodyEnd::Complete);
                Some((last_byte, None))
            }
        }
    })
}
