//! `/v1/znodes/{path}`: reads, writes, creates and deletes a znode.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderValue, LOCATION};
use http::{StatusCode, Uri};
use quorate_client::ops::SetData;
use quorate_client::{Call, CallOptions, Client, CreateMode, Reason, Stat};
use quorate_json::{Mode, StatDocument, ZnodeDocument};
use quorate_net::flow::UNMETERED_BYTES;
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use super::ResponseBuilder;
use crate::condition::etag::{Representation, ZnodeTag};
use crate::condition::{self, Condition};
use crate::gateway::{ForCaller, Gateway};
use crate::header;
use crate::middleware::omitted_body::OmittedBody;
use crate::problem::{Problem, ProblemDocument};
use crate::representation::{self, ENVELOPE_TYPE, RAW_TYPE, SentEnvelope, SentZnode, Written};
use crate::request::options::{self, Consistency, Preference};
use crate::request::{body, path, query};
use crate::response::{Admission, Content, Message, Values};

/// Start of the URL paths of znodes. The path of the znode follows, without its leading slash.
pub(crate) const PREFIX: &str = "/v1/znodes/";

const NO_MATCH: &str = "If-Match does not match the present entity tag of the znode: read the znode to get that tag";

/// The servers' maximum for one recursive delete.
const DELETED_MAX: u32 = 10_000;

/// The servers' maximum time to live: 40 bits, as in ZooKeeper.
const TTL_MS_MAX: u64 = (1 << 40) - 1;

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ReadParameters {
    /// Required freshness of the state. Default: `linearizable`, but `session` with `Quorate-Min-Zxid`.
    #[param(inline)]
    pub(crate) consistency: Option<Consistency>,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PutParameters {
    /// Expected `version` of the stat. Unlike a version, `If-Match` also detects that the znode was deleted and created
    /// again.
    #[param(example = 3)]
    version: Option<i32>,
    /// Create missing ancestors too.
    #[serde(default)]
    parents: bool,
    /// Kind of the znode if this request creates it. An existing znode keeps its kind and its `ttl_ms`.
    #[serde(default)]
    #[param(inline)]
    mode: PutMode,
    /// For the mode `ttl`: the znode is deleted after this number of milliseconds without children and changes.
    #[param(minimum = 1, maximum = 1_099_511_627_775_u64)]
    ttl_ms: Option<u64>,
}

/// The kinds of znodes that a write can create.
// Not ephemeral ones: the write would also succeed for a znode of another session, which ends with that session.
#[derive(Clone, Copy, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
enum PutMode {
    #[default]
    Persistent,
    Ttl,
}

impl PutParameters {
    fn create_mode(&self) -> Result<CreateMode, Problem> {
        // The servers would find this mistake only when the znode has expired.
        if let Some(ttl_ms) = self.ttl_ms.filter(|ttl_ms| !(1..=TTL_MS_MAX).contains(ttl_ms)) {
            return Err(Problem::bad_arguments(format!("ttl_ms must be 1 to {TTL_MS_MAX}, not {ttl_ms}")));
        }
        let mode = match self.mode {
            PutMode::Persistent => Mode::Persistent,
            PutMode::Ttl => Mode::Ttl,
        };
        Ok(mode.with_ttl(self.ttl_ms)?)
    }
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PostParameters {
    /// Kind of znode.
    #[serde(default)]
    #[param(inline)]
    mode: Mode,
    /// For the TTL modes: the znode is deleted after this number of milliseconds without children and changes.
    #[param(minimum = 1, maximum = 1_099_511_627_775_u64, example = 60_000)]
    ttl_ms: Option<u64>,
    /// Create missing ancestors too.
    #[serde(default)]
    parents: bool,
}

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct DeleteParameters {
    /// Expected `version` of the stat. Not with `recursive`.
    version: Option<i32>,
    /// Delete all descendants too, in one txn.
    #[serde(default)]
    recursive: bool,
    /// With `recursive`: maximum number of znodes to delete. If there are more, the request fails with TOO_MANY.
    /// Default and maximum: 10,000.
    #[param(minimum = 1, maximum = 10_000, example = 100)]
    max: Option<u32>,
}

pub(crate) fn methods() -> MethodRouter<Arc<Gateway>> {
    routing::get(get).head(head).put(put).post(post).delete(delete)
}

/// Read a znode.
///
/// Returns the raw data, or with `Accept: application/vnd.quorate+json` the envelope, which includes the stat. The
/// servers do not store a media type, so raw data is `application/octet-stream`, with two exceptions: JSON is
/// `application/json` for browsers and for callers that accept this type, and other text is `text/plain` for browsers.
#[utoipa::path(
    get, path = "/v1/znodes/{*path}", tag = "znodes", operation_id = "getZnode", params(ReadParameters),
    responses(
        (status = 200, description = "The data, or the envelope", content(
            (String = "application/octet-stream", example = "hello"),
            (ZnodeDocument<'_> = "application/vnd.quorate+json"),
            (Value = "application/json"),
            (String = "text/plain"),
        )),
        (status = 304, description = "Not modified (`If-None-Match`)"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let options = read_options(&gateway, &parts.uri, &parts.headers)?;
    read(&gateway, &path, options, &parts.headers).await
}

/// Reads a znode. The response has the data even if the status is 304: the middleware removes it.
async fn read(gateway: &Gateway, path: &str, options: CallOptions, headers: &HeaderMap) -> Result<Response, Problem> {
    let representation = Representation::accepted(headers);
    let mut reservation = None;
    let (found, status, admitted) = loop {
        let found = gateway.client.get(path).options(options.clone()).send().await;
        let mut found = found.map_err(|error| Problem::from(error).with_path(path))?;
        let status = check_conditions(gateway, path, &found.stat, representation, headers)?;
        let is_kept = !gateway.config.is_in_server && status == StatusCode::OK;
        let Some(data) = found.data.take_if(|data| is_kept && data.len() > UNMETERED_BYTES) else {
            break (found, status, None);
        };
        match Box::pin(gateway.read_values.admit(gateway, data, reservation)).await? {
            Admission::ReadAgain(granted) => reservation = Some(granted),
            Admission::Send(data, admitted) => {
                found.data = Some(data);
                break (found, status, admitted);
            }
        }
    };
    let response = ResponseBuilder::with_stat(gateway, status, found.zxid, &found.stat, representation);
    let raw_type = representation::raw_type(headers, found.data.as_deref().unwrap_or_default());
    let mut response = set_body(response, representation, raw_type, path, found.data, &found.stat).finish();
    if let Some(admitted) = admitted {
        response.extensions_mut().insert(admitted);
    }
    Ok(response)
}

/// Returns the status of a successful read: 304 if the caller has the representation already.
fn check_conditions(
    gateway: &Gateway,
    path: &str,
    stat: &Stat,
    representation: Representation,
    headers: &HeaderMap,
) -> Result<StatusCode, Problem> {
    let tag = ZnodeTag::new(stat, gateway.client.timeline());
    if !tag.satisfies_if_match(representation, headers) {
        return Err(failed_condition(path));
    }
    let is_not_modified = tag.is_not_modified(representation, headers);
    Ok(if is_not_modified { StatusCode::NOT_MODIFIED } else { StatusCode::OK })
}

/// Check whether a znode exists.
///
/// Returns the same headers as a read, without the data.
#[utoipa::path(
    head, path = "/v1/znodes/{*path}", tag = "znodes", operation_id = "headZnode", params(ReadParameters),
    responses(
        (status = 200, description = "The znode exists"),
        (status = 304, description = "Not modified (`If-None-Match`)"),
        (status = "default", description = "Error, without a body"),
    ),
)]
pub(crate) async fn head(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let options = read_options(&gateway, &parts.uri, &parts.headers)?;
    let found = gateway.client.exists(&*path).options(options.clone()).send().await;
    let found = found.map_err(|error| Problem::from(error).with_path(&path))?;
    let Some(stat) = found.stat else {
        return Err(Problem::new(Reason::NoNode, "there is no such znode").with_path(&path));
    };
    let representation = Representation::accepted(&parts.headers);
    // The stat does not show whether the data is null, which type it has, and how long its envelope is.
    let depends_on_data = representation == Representation::Envelope
        || stat.data_length == 0
        || representation::raw_type_depends_on_data(&parts.headers);
    if depends_on_data {
        match read(&gateway, &path, options, &parts.headers).await {
            // Callers without the permission to read the data get the headers that follow from the stat.
            Err(problem) if problem.reason() == Some(Reason::NoAuth) => {}
            response => return response,
        }
    }
    let status = check_conditions(&gateway, &path, &stat, representation, &parts.headers)?;
    let response = ResponseBuilder::with_stat(&gateway, status, found.zxid, &stat, representation);
    Ok(match representation {
        Representation::Raw => response.field((CONTENT_TYPE, RAW_TYPE)).number(CONTENT_LENGTH, stat.data_length.into()),
        Representation::Envelope => response.body(ENVELOPE_TYPE, Body::new(OmittedBody)),
    }
    .finish())
}

/// Write a znode.
///
/// Without a condition, a missing znode is created. With `If-Match` and the entity tag of a read, the write fails if
/// the data has changed since that read. With `If-None-Match: *`, the write fails if the znode exists.
///
/// With `mode=ttl`, the request is a heartbeat: it restarts the time to live, or creates a missing TTL znode.
#[utoipa::path(
    put, path = "/v1/znodes/{*path}", tag = "znodes", operation_id = "putZnode", params(PutParameters),
    request_body(description = "The data, of any type, or the envelope", content(
        (String = "application/octet-stream", example = "hello"),
        (SentEnvelope = "application/vnd.quorate+json"),
    )),
    responses(
        (status = 200, description = "Written", body = Written<'_>, content_type = "application/vnd.quorate+json"),
        (status = 201, description = "Created", body = Written<'_>, content_type = "application/vnd.quorate+json"),
        (status = 204, description = "Written, with `Prefer: return=minimal`"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn put(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: PutParameters = query::parse(&parts.uri)?;
    let mode = parameters.create_mode()?;
    let current = current_tag(&gateway, &parts.headers, &path).await?;
    let condition = Condition::parse(&parts.headers, parameters.version, current)?;
    let options = options::parse_write(&gateway.config, &parts.headers)?;
    let SentBody { znode, permit } = SentBody::read(&gateway, &parts.headers, body, &path).await?;
    if znode.acl.is_some() && !matches!(condition, Condition::None | Condition::Absent) {
        return Err(Problem::bad_arguments("acl is only for a new znode, but the condition requires an existing one"));
    }
    let content = ResponseContent::of(&parts.headers, &znode.data);
    let client = gateway.client_for_timeline(condition.timeline());
    let write = DataWrite { client: &client, path: &path, znode, mode, parents: parameters.parents, options };
    let mut is_in_doubt = false;
    let written = match condition {
        Condition::None => write.set_or_create(&mut is_in_doubt).await,
        Condition::Absent => write.create().await,
        // `parents` and `mode` have no effect from here on: the znode exists.
        Condition::Exists => write.set(|call| call).await,
        Condition::Mzxid(mzxid, _) => write.set(|call| call.mzxid(mzxid)).await,
        Condition::Version(version) => write.set(|call| call.version(version)).await,
        Condition::Never => return Err(failed_condition(&path)),
    };
    let written = written.map_err(|error| {
        let maybe_applied = is_in_doubt || error.maybe_applied();
        map_write_error(error, condition).with_path(&path).with_maybe_applied(maybe_applied)
    })?;
    Ok(written.build_response(&gateway, &path, content, permit.is_some()))
}

/// A write of a znode's data.
struct DataWrite<'a> {
    client: &'a Client,
    path: &'a str,
    znode: SentZnode,
    /// The kind of a new znode.
    mode: CreateMode,
    /// Missing ancestors are created too.
    parents: bool,
    options: CallOptions,
}

impl DataWrite<'_> {
    /// Sets the data, with the options that `configure` adds.
    async fn set(
        &self,
        configure: impl FnOnce(Call<SetData>) -> Call<SetData>,
    ) -> Result<WrittenZnode, quorate_client::Error> {
        let call = self.client.set(self.path, self.znode.data.clone()).options(self.options.clone());
        let updated = configure(call).send().await?;
        Ok(WrittenZnode { created: updated.created, stat: updated.stat, zxid: updated.zxid })
    }

    /// Creates the znode, on request with its missing ancestors.
    async fn create(&self) -> Result<WrittenZnode, quorate_client::Error> {
        let call = self.client.create(self.path, self.znode.data.clone()).mode(self.mode).options(self.options.clone());
        let call = if let Some(acl) = &self.znode.acl { call.acl(acl.clone()) } else { call };
        let call = if self.parents { call.parents() } else { call };
        let created = call.send().await?;
        Ok(WrittenZnode { created: true, stat: created.stat, zxid: created.zxid })
    }

    /// Sets the data, or creates the znode. Sets `is_in_doubt` if a call before the last one may have taken effect.
    async fn set_or_create(&self, is_in_doubt: &mut bool) -> Result<WrittenZnode, quorate_client::Error> {
        // An upsert creates only a persistent znode, and no ancestors.
        let is_persistent = self.mode == CreateMode::Persistent;
        let configure = |call: Call<SetData>| match &self.znode.acl {
            _ if !is_persistent => call,
            Some(acl) => call.acl(acl.clone()).upsert(),
            None => call.upsert(),
        };
        match self.set(configure).await {
            written if is_persistent && !self.parents => return written,
            // If this request is repeated with its `Idempotency-Key`, the servers know the key from the create below.
            Err(error) if matches!(error.reason(), Reason::NoNode | Reason::NoParent | Reason::RequestIdReused) => {
                *is_in_doubt |= error.maybe_applied();
            }
            written => return written,
        }
        match self.create().await {
            // Another client has created the znode since the first call.
            Err(error) if error.reason() == Reason::NodeExists => {
                *is_in_doubt |= error.maybe_applied();
                self.set(configure).await
            }
            written => written,
        }
    }
}

/// Create a znode.
///
/// A sequential mode appends digits to the path, which may then end with `/`. `Location` has the URL of the new znode.
#[utoipa::path(
    post, path = "/v1/znodes/{*path}", tag = "znodes", operation_id = "createZnode", params(PostParameters),
    request_body(description = "The data, of any type, or the envelope", content(
        (String = "application/octet-stream", example = "hello"),
        (SentEnvelope = "application/vnd.quorate+json"),
    )),
    responses(
        (status = 201, description = "Created", body = Written<'_>, content_type = "application/vnd.quorate+json"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn post(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    let parameters: PostParameters = query::parse(&parts.uri)?;
    let mode = parameters.mode.with_ttl(parameters.ttl_ms)?;
    let path = if mode.is_sequential() {
        path::sequential_from_url(parts.uri.path(), PREFIX)?
    } else {
        path::from_url(parts.uri.path(), PREFIX)?
    };
    // A create supports neither `?version=` nor entity tags.
    let version = None;
    let current = None;
    let condition = Condition::parse(&parts.headers, version, current)?;
    if !matches!(condition, Condition::None | Condition::Absent) {
        return Err(Problem::bad_arguments("unsupported condition: a create accepts only If-None-Match: *"));
    }
    let options = options::parse_write(&gateway.config, &parts.headers)?;
    let SentBody { znode: SentZnode { data, acl }, permit } =
        SentBody::read(&gateway, &parts.headers, body, &path).await?;
    let content = ResponseContent::of(&parts.headers, &data);
    let call = gateway.client.create(&*path, data).mode(mode).options(options);
    let call = if let Some(acl) = acl { call.acl(acl) } else { call };
    let call = if parameters.parents { call.parents() } else { call };
    let created = call.send().await.map_err(|error| {
        map_write_error(error, condition).with_path(&path).with_advice(Reason::NodeExists, "PUT replaces its data")
    })?;
    let written = WrittenZnode { created: true, stat: created.stat, zxid: created.zxid };
    Ok(written.build_response(&gateway, &created.path, content, permit.is_some()))
}

/// Delete a znode.
///
/// Without `recursive=true`, the znode must have no children.
#[utoipa::path(
    delete, path = "/v1/znodes/{*path}", tag = "znodes", operation_id = "deleteZnode", params(DeleteParameters),
    responses(
        (status = 204, description = "Deleted", headers(("Quorate-Deleted" = u32, description = "Number of deleted znodes"))),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn delete(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let parameters: DeleteParameters = query::parse(&parts.uri)?;
    let current = current_tag(&gateway, &parts.headers, &path).await?;
    let condition = Condition::parse(&parts.headers, parameters.version, current)?;
    if parameters.max.is_some() && !parameters.recursive {
        return Err(Problem::bad_arguments("max requires recursive=true"));
    }
    if let Some(max) = parameters.max.filter(|max| !(1..=DELETED_MAX).contains(max)) {
        return Err(Problem::bad_arguments(format!("max must be 1 to {DELETED_MAX}, not {max}")));
    }
    if parameters.recursive && matches!(condition, Condition::Mzxid(..) | Condition::Version(_) | Condition::Never) {
        return Err(Problem::bad_arguments(
            "recursive=true cannot be combined with version, or with an entity tag in If-Match",
        ));
    }
    let options = options::parse_write(&gateway.config, &parts.headers)?;
    let call = gateway.client_for_timeline(condition.timeline()).delete(&*path).options(options);
    let call = if parameters.recursive { call.recursive(parameters.max.unwrap_or(0)) } else { call };
    let call = match condition {
        Condition::None | Condition::Exists => call,
        Condition::Mzxid(mzxid, _) => call.mzxid(mzxid),
        Condition::Version(version) => call.version(version),
        Condition::Never => return Err(failed_condition(&path)),
        Condition::Absent => return Err(Problem::bad_arguments("If-None-Match is not supported for a delete")),
    };
    let failed = |error| map_write_error(error, condition).with_path(&path);
    let deleted =
        call.send().await.map_err(|error| failed(error).with_advice(Reason::TooLarge, "delete parts of it first"))?;
    let response = ResponseBuilder::new(&gateway, StatusCode::NO_CONTENT, deleted.zxid);
    Ok(response.number(header::DELETED, deleted.count.into()).finish())
}

/// The content of a write's response.
struct ResponseContent {
    preference: Preference,
    representation: Representation,
    /// The written data, if the caller prefers the representation.
    data: Option<Bytes>,
    /// The media type of `data`.
    raw_type: HeaderValue,
}

impl ResponseContent {
    fn of(headers: &HeaderMap, data: &Option<Bytes>) -> ResponseContent {
        let preference = Preference::of(headers);
        let data = if preference == Preference::Representation { data.clone() } else { None };
        let raw_type = representation::raw_type(headers, data.as_deref().unwrap_or_default());
        ResponseContent { preference, representation: Representation::accepted(headers), data, raw_type }
    }
}

/// The result of a write.
struct WrittenZnode {
    created: bool,
    stat: Stat,
    zxid: u64,
}

impl WrittenZnode {
    /// Builds the response that the caller prefers; by default it has the path and the stat.
    fn build_response(self, gateway: &Gateway, path: &str, content: ResponseContent, is_large: bool) -> Response {
        // The reply to a call of its own has the newest zxid of the server, not that of the write.
        let zxid = if is_large { self.stat.mzxid } else { self.zxid };
        let status = match (self.created, content.preference) {
            (true, _) => StatusCode::CREATED,
            (false, Preference::Minimal) => StatusCode::NO_CONTENT,
            (false, Preference::None | Preference::Representation) => StatusCode::OK,
        };
        let mut response = ResponseBuilder::with_stat(gateway, status, zxid, &self.stat, content.representation);
        if self.created {
            response = response.field((LOCATION, location(path)));
        }
        match content.preference {
            Preference::None => response.envelope(&Written { path, stat: StatDocument::from(&self.stat) }),
            Preference::Minimal => response.applied("return=minimal"),
            Preference::Representation => set_body(
                response.applied("return=representation"),
                content.representation,
                content.raw_type,
                path,
                content.data,
                &self.stat,
            ),
        }
        .finish()
    }
}

/// Sets a representation of a znode as the body.
fn set_body(
    response: ResponseBuilder,
    representation: Representation,
    raw_type: HeaderValue,
    path: &str,
    data: Option<Bytes>,
    stat: &Stat,
) -> ResponseBuilder {
    match (representation, data) {
        (Representation::Raw, Some(data)) if data.len() <= UNMETERED_BYTES => response.body(raw_type, data),
        (Representation::Raw, Some(data)) => response.content(raw_type, Content::Whole(Message::shared(data))),
        (Representation::Raw, None) => {
            response.body(raw_type, Body::empty()).field((header::DATA_NULL, HeaderValue::from_static("true")))
        }
        (Representation::Envelope, data) => {
            let values = Values::default();
            let (text, encoding) = values.text(data.as_ref());
            let document = ZnodeDocument { path, data: text, encoding, stat: StatDocument::from(stat) };
            response.document(ENVELOPE_TYPE, &document, &values)
        }
    }
}

fn read_options(gateway: &Gateway, uri: &Uri, headers: &HeaderMap) -> Result<CallOptions, Problem> {
    let parameters: ReadParameters = query::parse(uri)?;
    options::parse_read(&gateway.config, headers, parameters.consistency)
}

/// Reads the present entity tag of a znode if the condition of a write depends on it: see
/// [`condition::has_alternatives`].
pub(super) async fn current_tag(
    gateway: &Gateway,
    headers: &HeaderMap,
    path: &str,
) -> Result<Option<ZnodeTag>, Problem> {
    if !condition::has_alternatives(headers) {
        return Ok(None);
    }
    let options = options::parse_read(&gateway.config, headers, Some(Consistency::Linearizable))?;
    let found = gateway.client.exists(path).options(options).send().await;
    let found = found.map_err(|error| Problem::from(error).with_path(path))?;
    Ok(found.stat.map(|stat| ZnodeTag::new(&stat, gateway.client.timeline())))
}

/// The content of a write, and the memory permit of its body.
struct SentBody {
    znode: SentZnode,
    permit: body::BodyPermit,
}

impl SentBody {
    async fn read(gateway: &Gateway, headers: &HeaderMap, body: Body, path: &str) -> Result<SentBody, Problem> {
        let representation = Representation::sent(headers)?;
        let body = body::read(gateway, headers, body).await?;
        let znode = match representation {
            Representation::Raw => SentZnode { data: Some(body.bytes), acl: None },
            Representation::Envelope => {
                body::check_unencoded(headers)?;
                SentEnvelope::parse(&body.bytes, path)?
            }
        };
        Ok(SentBody { znode, permit: body.permit })
    }
}

/// Returns the URL of a znode, without scheme and host.
fn location(path: &str) -> HeaderValue {
    let mut url = String::with_capacity(PREFIX.len() + path.len());
    url.push_str(PREFIX.trim_end_matches('/'));
    path::write_url(path, &mut url);
    HeaderValue::try_from(url).expect("a percent-encoded path is visible ASCII")
}

/// Returns the problem of a failed write. If the caller's condition caused the failure, the status is 412.
fn map_write_error(error: quorate_client::Error, condition: Condition) -> Problem {
    let maybe_applied = error.maybe_applied();
    let problem = Problem::from(error)
        .with_advice(Reason::NoParent, "?parents=true creates the missing parents")
        .with_advice(Reason::NotEmpty, "?recursive=true deletes its descendants, too");
    match (condition, problem.reason()) {
        (Condition::Absent, Some(Reason::NodeExists)) => problem.into_failed_condition(),
        (Condition::Exists | Condition::Mzxid(..), Some(Reason::NoNode)) => problem.into_failed_condition(),
        (Condition::Mzxid(_, Some(_)), Some(Reason::ZxidUnknown)) => {
            Problem::new(Reason::BadVersion, NO_MATCH).with_maybe_applied(maybe_applied)
        }
        _ => problem,
    }
}

fn failed_condition(path: &str) -> Problem {
    Problem::new(Reason::BadVersion, NO_MATCH).with_path(path)
}
