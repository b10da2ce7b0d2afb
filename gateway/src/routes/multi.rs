//! `/v1/multi`: several changes in one txn, or several reads of one state.

mod batch;
mod operation;
mod result;

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use quorate_client::ops::{Multi, MultiRead};
use quorate_client::{Call, MultiReply, Reason};
use quorate_json::Hex;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use self::batch::{Batch, MultiCall, RequestedOperation};
use self::operation::Operation;
use self::result::ResultDocument;
use super::ResponseBuilder;
use crate::condition;
use crate::gateway::{ForCaller, Gateway};
use crate::middleware::PostedRead;
use crate::problem::{Problem, ProblemDocument};
use crate::representation::JSON_TYPE;
use crate::request::options::{self, Consistency, Preference};
use crate::request::{body, query};
use crate::response::Values;

const BODY_FORM: &str = r#"the body has the form {"operations": [{"op": "set", "path": "/a", "data": "1"}]}"#;

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct MultiParameters {
    /// For reads: required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.
    #[param(inline)]
    consistency: Option<Consistency>,
}

/// The operations of a multi.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Multi)]
pub(crate) struct MultiRequest {
    /// At most 4,096 operations: either changes and checks, or reads. Each change sees the effects of all changes
    /// before it.
    #[schema(value_type = Vec<Operation>, max_items = 4096, example = json!([
        {"op": "check", "path": "/app/lock", "mzxid": "0x100000002"},
        {"op": "create", "path": "/app/jobs/job-", "data": "first", "mode": "sequential"},
        {"op": "set", "path": "/app/config", "data": "hello", "version": 3},
    ]))]
    // Parsed one by one, so that an error can name its operation.
    operations: Vec<Box<RawValue>>,
}

/// The results of a multi.
#[derive(Serialize, ToSchema)]
#[schema(as = MultiResults)]
pub(crate) struct MultiDocument<'a> {
    /// The txn of all changes, or the state that all reads saw.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// One result for each operation, in order.
    results: Vec<ResultDocument<'a>>,
}

/// Apply several changes atomically, or read several znodes from one state.
///
/// If one change fails, none is applied; the problem is that of the failed change, with its position in `operation`.
/// Each read succeeds or fails by itself.
#[utoipa::path(
    post, path = "/v1/multi", tag = "znodes", operation_id = "multi", params(MultiParameters),
    request_body(content = MultiRequest, description = "The operations"),
    responses(
        (status = 200, description = "The changes were applied, or the result of each read", body = MultiDocument<'_>),
        (status = 204, description = "All changes were applied, with `Prefer: return=minimal`"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn post(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    let parameters: MultiParameters = query::parse(&parts.uri)?;
    condition::reject_conditions(
        &parts.headers,
        "a multi supports no conditions in headers: set `version` or `mzxid` of an operation, or add a `check`",
    )?;
    let (request, _permit): (MultiRequest, _) = body::read_json(&gateway, &parts.headers, body, "the operations")
        .await
        .map_err(|problem| problem.with_advice(Reason::BadArguments, BODY_FORM))?;
    let mut batch = Batch::new(&gateway.client);
    for (position, operation) in request.operations.iter().enumerate() {
        batch.add(operation).map_err(|problem| problem.with_operation(position, None))?;
    }
    let (call, requested) = batch.finish();
    match call {
        MultiCall::Changes(_) if parameters.consistency.is_some() => {
            Err(Problem::bad_arguments("consistency is only for reads"))
        }
        MultiCall::Changes(call) => {
            gateway.check_writable()?;
            let call = call.options(options::parse_write(&gateway.config, &parts.headers)?);
            send_changes(&gateway, call, &requested, Preference::of(&parts.headers)).await
        }
        MultiCall::Reads(call) => {
            let options = options::parse_read(&gateway.config, &parts.headers, parameters.consistency)?;
            send_reads(&gateway, call.options(options), &requested).await
        }
    }
}

async fn send_changes(
    gateway: &Gateway,
    call: Call<Multi>,
    requested: &[RequestedOperation],
    preference: Preference,
) -> Result<Response, Problem> {
    let reply = call.outcomes().send().await?;
    if !reply.committed {
        return Err(first_problem(reply, requested));
    }
    if preference == Preference::Minimal {
        return Ok(ResponseBuilder::new(gateway, StatusCode::NO_CONTENT, reply.zxid)
            .applied("return=minimal")
            .finish());
    }
    let results =
        reply.results.iter().zip(requested).map(|(result, requested)| ResultDocument::of_change(requested, result));
    let document = MultiDocument { zxid: Hex(reply.zxid), results: results.collect() };
    Ok(ResponseBuilder::new(gateway, StatusCode::OK, reply.zxid).json(&document).finish())
}

async fn send_reads(
    gateway: &Gateway,
    call: Call<MultiRead>,
    requested: &[RequestedOperation],
) -> Result<Response, Problem> {
    let reply = call.send().await?;
    let values = Values::default();
    let results = reply
        .results
        .iter()
        .zip(requested)
        .map(|(result, requested)| ResultDocument::of_read(requested, result, &values));
    let document = MultiDocument { zxid: Hex(reply.zxid), results: results.collect() };
    let mut response =
        ResponseBuilder::new(gateway, StatusCode::OK, reply.zxid).document(JSON_TYPE, &document, &values).finish();
    response.extensions_mut().insert(PostedRead);
    Ok(response)
}

/// Returns the problem of the operation that made the multi fail.
fn first_problem(mut reply: MultiReply, requested: &[RequestedOperation]) -> Problem {
    let position = reply.first_failure().filter(|position| *position < requested.len());
    match position.map(|position| (position, reply.results.swap_remove(position))) {
        Some((position, Err(error))) => {
            let operation = &requested[position];
            let problem = Problem::from(error).with_path(&operation.path).with_operation(position, Some(operation.op));
            match operation.op {
                "create" => problem.with_advice(Reason::NoParent, r#""parents": true creates the missing parents"#),
                "delete" => problem.with_advice(Reason::NotEmpty, "delete its children in earlier operations"),
                _ => problem,
            }
        }
        Some((_, Ok(_))) | None => {
            Problem::new(Reason::Internal, "the server rejected the multi without a failed operation")
        }
    }
}
