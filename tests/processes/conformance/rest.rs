//! `RestApi`: the HTTP API, for all operations that it has routes for.

use std::collections::HashMap;

use crate::harness::{HttpResponse, RestClient, Server, SseReader, escape};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use http::{Method, StatusCode};
use quorate_types::Code;
use serde_json::{Map, Value, json};

use super::api::{Failure, StepRequest};
use super::messages::{self, SessionHandle};
use super::vector::Step;

/// Media type of a JSON document with the data and the stat of a znode.
const ENVELOPE: &str = "application/vnd.quorate+json";

/// The operations for which the HTTP API has a route.
const ROUTED: &[&str] = &[
    "create",
    "get",
    "exists",
    "set",
    "delete",
    "list",
    "get_acl",
    "set_acl",
    "access",
    "multi",
    "multi_read",
    "tree",
    "open_session",
    "keep_alive",
    "close_session",
    "watch",
    "events",
];

pub(super) struct RestApi {
    rest: RestClient,
    cluster_id: Option<u64>,
    watches: HashMap<u64, EventSource>,
}

/// A watch on an event stream of its own.
struct EventSource {
    events: SseReader,
    /// Whether the event `started` was returned. The HTTP API has no such event.
    has_started: bool,
    /// Whether the next bookmark marks the end of the initial state.
    awaits_initial_state: bool,
}

/// An HTTP request under construction.
#[derive(Clone)]
struct HttpRequest {
    method: Method,
    target: String,
    query: Vec<String>,
    headers: Vec<(&'static str, String)>,
    body: Vec<u8>,
}

impl RestApi {
    /// Whether the HTTP API has a route for the operation of a step.
    pub(super) fn has_route(step: &Step) -> bool {
        ROUTED.contains(&step.op.as_str())
    }

    pub(super) fn open(server: &Server) -> RestApi {
        RestApi { rest: server.rest(), cluster_id: None, watches: HashMap::new() }
    }

    pub(super) async fn perform(&mut self, request: &StepRequest<'_>) -> Result<Value, Failure> {
        let path = messages::path(request.arguments);
        match request.op {
            "create" => {
                let http_request = self.new_request(Method::POST, "znodes", &path, request);
                self.write(http_request.with_create(request.arguments)).await
            }
            "set" => {
                let http_request = self.new_request(Method::PUT, "znodes", &path, request);
                self.write(http_request.with_set(request.arguments)).await
            }
            "get" => self.get(request, &path).await,
            "exists" => match self.send(self.new_request(Method::GET, "stats", &path, request)).await {
                Ok(response) => Ok(json!({"stat": stat(&response.json()["stat"])})),
                Err(failure) if failure.reason == "NO_NODE" => Ok(json!({})),
                Err(failure) => Err(failure),
            },
            "delete" => {
                let http_request =
                    self.new_request(Method::DELETE, "znodes", &path, request).with_delete(request.arguments);
                let response = self.send(http_request).await?;
                assert_eq!(response.status, StatusCode::NO_CONTENT);
                Ok(json!({"deleted": response.header("quorate-deleted").parse::<u64>().expect("a number of znodes")}))
            }
            "list" => {
                let response = self
                    .send(self.new_request(Method::GET, "children", &path, request).with_list(request.arguments))
                    .await?;
                Ok(list_result(&response.json()))
            }
            "get_acl" => {
                let response = self.send(self.new_request(Method::GET, "acls", &path, request)).await?;
                let document = response.json();
                assert_eq!(document["path"], path);
                Ok(json!({"acl": acl(&document["acl"]), "stat": stat(&document["stat"])}))
            }
            "access" => {
                let mut http_request = self.new_request(Method::POST, "access-checks", "", request);
                http_request.headers.push(("content-type", "application/json".to_owned()));
                http_request.body = json!({"path": path, "perms": "r"}).to_string().into_bytes();
                let document = self.send(http_request).await?.json();
                let granted = bits(&document["granted"]);
                assert_eq!(document["allowed"], granted & 1 != 0, "{document}");
                Ok(json!({"perms": granted, "entries": acl(&document["entries"])}))
            }
            "multi" => self.multi(request).await,
            "multi_read" => {
                let response = self.send(self.multi_request(request)).await?;
                let document = response.json();
                let results = document["results"].as_array().expect("a list of results");
                Ok(json!({"results": results.iter().map(multi_result).collect::<Value>()}))
            }
            "set_acl" => {
                let http_request =
                    self.new_request(Method::PUT, "acls", &path, request).with_set_acl(request.arguments);
                Ok(json!({"stat": stat(&self.send(http_request).await?.json()["stat"])}))
            }
            other => panic!("the HTTP API has no route for {other}"),
        }
    }

    pub(super) async fn open_session(&mut self, timeout_ms: u32) -> Result<(SessionHandle, Value), Failure> {
        let mut http_request = HttpRequest::new(Method::POST, "/v1/sessions".to_owned());
        http_request.headers.push(("content-type", "application/json".to_owned()));
        let options = if timeout_ms == 0 { json!({}) } else { json!({"timeout_ms": timeout_ms}) };
        http_request.body = options.to_string().into_bytes();
        let response = self.send(http_request).await?;
        assert_eq!(response.status, StatusCode::CREATED);
        let document = response.json();
        let id = hex(&document["session_id"]);
        assert_eq!(response.header("location"), format!("/v1/sessions/{id:#x}"));
        let secret = URL_SAFE_NO_PAD.decode(document["secret"].as_str().expect("a secret")).expect("base64");
        let result = json!({"session_id": id, "timeout_ms": document["timeout_ms"]});
        Ok((SessionHandle { id, secret: secret.into() }, result))
    }

    pub(super) async fn keep_alive(&mut self, session: &SessionHandle) -> Result<Value, Failure> {
        let mut http_request = HttpRequest::new(Method::POST, format!("/v1/sessions/{:#x}/keepalive", session.id));
        http_request.headers.push(("quorate-session-secret", secret(session)));
        Ok(json!({"timeout_ms": self.send(http_request).await?.json()["timeout_ms"]}))
    }

    pub(super) async fn close_session(&mut self, session: &SessionHandle) -> Result<Value, Failure> {
        let mut http_request = HttpRequest::new(Method::DELETE, format!("/v1/sessions/{:#x}", session.id));
        http_request.headers.push(("quorate-session-secret", secret(session)));
        self.send(http_request).await?;
        Ok(json!({}))
    }

    pub(super) async fn watch(&mut self, request: &StepRequest<'_>, id: u64) {
        let arguments = request.arguments;
        let mut query = vec![format!("path={}", escape(&messages::path(arguments)))];
        match messages::text(arguments, "kind").as_str() {
            "recursive" => query.push("recursive=true".to_owned()),
            "children" => query.push("children=true".to_owned()),
            _ => {}
        }
        let awaits_initial_state = messages::flag(arguments, "send_initial");
        if awaits_initial_state {
            query.push("initial=true".to_owned());
        }
        if messages::flag(arguments, "with_data") {
            query.push("data=true".to_owned());
        }
        if let Some(zxid) = messages::number(arguments, "start_zxid") {
            query.push(format!("from={zxid:#x}"));
        }
        let events = self.rest.events(&format!("/v1/watch?{}", query.join("&")), None).await;
        let events = events.expect("the watch starts");
        self.watches.insert(id, EventSource { events, has_started: false, awaits_initial_state });
    }

    pub(super) async fn next_event(&mut self, id: u64) -> Value {
        let watch = self.watches.get_mut(&id).expect("the watch was started");
        if !watch.has_started {
            watch.has_started = true;
            return json!({"type": "started"});
        }
        loop {
            let event = watch.events.next().await.expect("the stream is open").expect("the stream is open");
            match event.event.as_str() {
                "bookmark" if watch.awaits_initial_state => {
                    watch.awaits_initial_state = false;
                    return json!({"type": "synced", "zxid": hex(&event.json()["zxid"])});
                }
                // Without a name: a comment, or the delay before a reconnect. Other bookmarks only report progress.
                "" | "bookmark" => {}
                name => {
                    let document = event.json();
                    let kind = document["type"].clone();
                    assert!(name == "children" || kind == name, "{event:?}");
                    return json!({
                        "type": kind,
                        "path": document["path"],
                        "zxid": hex(&document["zxid"]),
                        "index": document["index"],
                        "stat": stat(&document["stat"]),
                        "data": data(&document),
                    });
                }
            }
        }
    }

    /// Reads the znode as [`ENVELOPE`] and as raw data, and compares both.
    async fn get(&mut self, request: &StepRequest<'_>, path: &str) -> Result<Value, Failure> {
        let mut http_request = self.new_request(Method::GET, "znodes", path, request);
        http_request.headers.push(("accept", ENVELOPE.to_owned()));
        let response = self.send(http_request).await?;
        let document = response.json();
        assert_eq!(document["path"], path);
        let raw = self.send(self.new_request(Method::GET, "znodes", path, request)).await?;
        assert_eq!(raw.header("quorate-stat-version"), response.header("quorate-stat-version"));
        let bytes = messages::data_json(Some(&raw.body));
        match &document["data"] {
            Value::Null => assert!(
                raw.body.is_empty() && raw.header("quorate-data-null") == "true",
                "null data of {path}: {raw:?}"
            ),
            _ => assert_eq!(data(&document), bytes, "the envelope and the raw data of {path} differ"),
        }
        Ok(json!({"data": data(&document), "stat": stat(&document["stat"])}))
    }

    /// Reads the tree as one JSON document and as JSON lines, and compares them.
    pub(super) async fn read_tree(&mut self, request: &StepRequest<'_>) -> Result<Value, Failure> {
        let path = messages::path(request.arguments);
        let mut http_request = self.new_request(Method::GET, "tree", &path, request).with_tree(request.arguments);
        let document = self.send(http_request.clone()).await?.json();
        assert_eq!((&document["path"], &document["truncated"]), (&json!(path), &json!(false)));
        http_request.headers.push(("accept", "application/x-ndjson".to_owned()));
        let lines = self.send(http_request).await?;
        let text = String::from_utf8(lines.body.to_vec()).expect("UTF-8");
        let mut lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
        let end = lines.pop().expect("a line for the end");
        assert_eq!(
            (&end["type"], &end["zxid"], &end["znodes"]),
            (&json!("end"), &document["zxid"], &json!(lines.len()))
        );
        let znodes: Vec<Value> = document["znodes"].as_array().expect("a list").iter().map(tree_node).collect();
        assert_eq!(
            znodes,
            lines.iter().map(tree_node).collect::<Vec<_>>(),
            "the document and the JSON lines of {path} differ"
        );
        Ok(json!({"nodes": znodes}))
    }

    /// The problem document of a failed multi names only the failed operation. In the result, the others have the error
    /// `NOT_APPLIED`. If the request itself is invalid (status 400), there is no result, but a [`Failure`].
    async fn multi(&mut self, request: &StepRequest<'_>) -> Result<Value, Failure> {
        let http_request = self.multi_request(request);
        let response = self.fetch(&http_request).await;
        let problem: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        let Some(failed) = problem["operation"].as_u64().filter(|_| response.status != StatusCode::BAD_REQUEST) else {
            let is_conditional = false;
            let document = self.check_response(response, is_conditional)?.json();
            let results: Value = document["results"].as_array().expect("a list").iter().map(multi_result).collect();
            return Ok(json!({"committed": true, "results": results}));
        };
        // The failed operation may have had a precondition.
        let is_conditional = true;
        let reason = failure(&response, is_conditional).reason;
        let result = |index| json!({"error": if index == failed { reason.as_str() } else { "NOT_APPLIED" }});
        let count = messages::operations(request.arguments).len() as u64;
        Ok(json!({"committed": false, "results": (0..count).map(result).collect::<Value>()}))
    }

    fn multi_request(&self, request: &StepRequest<'_>) -> HttpRequest {
        let mut http_request = self.new_request(Method::POST, "multi", "", request);
        let operations: Value = messages::operations(request.arguments).iter().map(operation).collect();
        http_request.headers.push(("content-type", "application/json".to_owned()));
        http_request.body = json!({"operations": operations}).to_string().into_bytes();
        http_request
    }

    async fn write(&mut self, http_request: HttpRequest) -> Result<Value, Failure> {
        let response = self.send(http_request).await?;
        let document = response.json();
        let created = response.status == StatusCode::CREATED;
        Ok(json!({"path": document["path"], "stat": stat(&document["stat"]), "created": created}))
    }

    /// Builds a request for a route, with the options of the step.
    fn new_request(&self, method: Method, route: &str, path: &str, request: &StepRequest<'_>) -> HttpRequest {
        let mut http_request = HttpRequest::new(method, format!("/v1/{route}{}", escape(path)));
        if let Some(session) = request.session {
            http_request.headers.push(("quorate-session", format!("{:#x}", session.id)));
            http_request.headers.push(("quorate-session-secret", secret(session)));
        }
        if let Some(id) = request.arguments.get("request_id") {
            let key = match id["client"].as_str() {
                Some(client) => format!("{client}-{}", id["sequence"]),
                None => id["sequence"].to_string(),
            };
            http_request.headers.push(("idempotency-key", key));
        }
        if let Some(zxid) = messages::number(request.arguments, "min_zxid") {
            let cluster_id = messages::number(request.arguments, "min_zxid_cluster_id").or(self.cluster_id);
            let cluster_id = cluster_id.expect("the cluster id is known from an earlier response");
            http_request.headers.push(("quorate-min-zxid", format!("{cluster_id:#x}:{zxid:#x}")));
        }
        let consistency = messages::text(request.arguments, "consistency");
        if !consistency.is_empty() {
            http_request.query.push(format!("consistency={consistency}"));
        }
        http_request
    }

    async fn send(&mut self, http_request: HttpRequest) -> Result<HttpResponse, Failure> {
        let is_conditional = http_request.headers.iter().any(|(name, _)| name.starts_with("if-"));
        let response = self.fetch(&http_request).await;
        self.check_response(response, is_conditional)
    }

    async fn fetch(&self, http_request: &HttpRequest) -> HttpResponse {
        let mut target = http_request.target.clone();
        if !http_request.query.is_empty() {
            target = format!("{target}?{}", http_request.query.join("&"));
        }
        let headers: Vec<(&str, &str)> =
            http_request.headers.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let response = self.rest.send(http_request.method.clone(), &target, &headers, http_request.body.clone()).await;
        response.unwrap_or_else(|error| panic!("no response to a request for {target}: {error:?}"))
    }

    /// Returns an error response as a failure. `is_conditional` is whether a header of the request had a precondition.
    fn check_response(&mut self, response: HttpResponse, is_conditional: bool) -> Result<HttpResponse, Failure> {
        if !response.status.is_success() {
            return Err(failure(&response, is_conditional));
        }
        let (cluster_id, _) = response.header("quorate-zxid").split_once(':').expect("every response has a zxid");
        let cluster_id = hex(&cluster_id.into());
        assert_eq!(*self.cluster_id.get_or_insert(cluster_id), cluster_id, "the cluster id has changed");
        Ok(response)
    }
}

impl HttpRequest {
    fn new(method: Method, target: String) -> HttpRequest {
        HttpRequest { method, target, query: Vec::new(), headers: Vec::new(), body: Vec::new() }
    }

    fn with_create(mut self, arguments: &Map<String, Value>) -> HttpRequest {
        let mode = mode(arguments);
        if !mode.is_empty() {
            self.query.push(format!("mode={mode}"));
        }
        if let Some(ttl_ms) = messages::number(arguments, "ttl_ms") {
            self.query.push(format!("ttl_ms={ttl_ms}"));
        }
        if messages::flag(arguments, "create_parents") {
            self.query.push("parents=true".to_owned());
        }
        self.with_data(arguments)
    }

    /// PUT creates a missing znode, unless a precondition requires an existing one.
    fn with_set(mut self, arguments: &Map<String, Value>) -> HttpRequest {
        if !self.add_precondition(arguments) && !messages::flag(arguments, "upsert") {
            self.headers.push(("if-match", "*".to_owned()));
        }
        self.with_data(arguments)
    }

    fn with_delete(mut self, arguments: &Map<String, Value>) -> HttpRequest {
        self.add_precondition(arguments);
        if messages::flag(arguments, "recursive") {
            self.query.push("recursive=true".to_owned());
        }
        self
    }

    fn with_set_acl(mut self, arguments: &Map<String, Value>) -> HttpRequest {
        if let Some(aversion) = arguments.get("aversion") {
            self.query.push(format!("aversion={aversion}"));
        }
        self.headers.push(("content-type", "application/json".to_owned()));
        self.body = json!({"acl": http_acl(&arguments["acl"])}).to_string().into_bytes();
        self
    }

    fn with_list(mut self, arguments: &Map<String, Value>) -> HttpRequest {
        if let Some(limit) = messages::number(arguments, "limit") {
            self.query.push(format!("limit={limit}"));
        }
        let with = ["stat", "data"].into_iter().filter(|part| messages::flag(arguments, &format!("with_{part}")));
        let with: Vec<&str> = with.collect();
        if !with.is_empty() {
            self.query.push(format!("with={}", with.join(",")));
        }
        self
    }

    fn with_tree(mut self, arguments: &Map<String, Value>) -> HttpRequest {
        if let Some(depth) = messages::number(arguments, "depth") {
            self.query.push(format!("depth={depth}"));
        }
        let with = ["data", "acl"].into_iter().filter(|part| messages::flag(arguments, &format!("with_{part}")));
        let with: Vec<&str> = with.collect();
        if !with.is_empty() {
            self.query.push(format!("with={}", with.join(",")));
        }
        self
    }

    /// Returns whether the step has a precondition.
    fn add_precondition(&mut self, arguments: &Map<String, Value>) -> bool {
        if let Some(version) = arguments.get("version") {
            self.query.push(format!("version={version}"));
        }
        if let Some(mzxid) = messages::number(arguments, "mzxid") {
            self.headers.push(("if-match", format!("\"{mzxid:#x}\"")));
        }
        arguments.contains_key("version") || arguments.contains_key("mzxid")
    }

    /// Null data and ACLs need the media type [`ENVELOPE`].
    fn with_data(mut self, arguments: &Map<String, Value>) -> HttpRequest {
        match (messages::data(arguments), arguments.get("acl")) {
            (Some(bytes), None) => self.body = bytes.to_vec(),
            (bytes, acl) => {
                self.headers.push(("content-type", ENVELOPE.to_owned()));
                let data = bytes.map(|bytes| STANDARD.encode(bytes));
                let mut envelope = json!({"data": data, "encoding": "base64"});
                if let Some(acl) = acl {
                    envelope["acl"] = http_acl(acl);
                }
                self.body = envelope.to_string().into_bytes();
            }
        }
        self
    }
}

/// Returns the reason of an error response, and checks that its status is that of the [`Code`]. If `is_conditional`,
/// the status can also be 412.
fn failure(response: &HttpResponse, is_conditional: bool) -> Failure {
    assert_eq!(response.header("content-type"), "application/problem+json", "{response:?}");
    let problem = response.json();
    let reason = response.reason();
    let code = Code::ALL.iter().find(|code| code.reason() == reason);
    let code = code.unwrap_or_else(|| panic!("unknown reason {reason:?}: {problem}"));
    let status = response.status.as_u16();
    assert!(status == code.http() || (is_conditional && status == 412), "wrong status {status} for {reason}");
    assert_eq!(problem["status"], status);
    for field in ["type", "title", "detail", "instance", "request_id"] {
        assert!(problem[field].as_str().is_some_and(|text| !text.is_empty()), "a problem without {field}: {problem}");
    }
    Failure { reason, path: problem["path"].as_str().map(str::to_owned) }
}

fn list_result(document: &Value) -> Value {
    let child_json = |child: &Value| {
        let mut value = json!({"name": child["name"]});
        if child.get("stat").is_some() {
            value["stat"] = stat(&child["stat"]);
        }
        if child.get("data").is_some() {
            value["data"] = data(child);
        }
        value
    };
    let children: Value = document["children"].as_array().expect("a list").iter().map(child_json).collect();
    json!({"children": children, "more": !document["next_page_token"].is_null(), "stat": stat(&document["stat"])})
}

/// Converts an operation of a multi to JSON of the HTTP API.
fn operation(step: &Map<String, Value>) -> Value {
    let mut operation = json!({"op": messages::text(step, "op").replace("list", "children")});
    let encoded = || messages::data(step).map(|bytes| STANDARD.encode(bytes));
    if matches!(operation["op"].as_str(), Some("create" | "set")) {
        operation["data"] = json!(encoded());
        operation["encoding"] = json!("base64");
    }
    for (name, value) in step {
        let (name, value) = match name.as_str() {
            "op" | "data" => continue,
            "mode" => ("mode", json!(mode(step))),
            "mzxid" => ("mzxid", json!(format!("{:#x}", value.as_u64().expect("a zxid")))),
            "acl" => ("acl", http_acl(value)),
            "create_parents" => ("parents", value.clone()),
            other => (other, value.clone()),
        };
        operation[name] = value;
    }
    operation
}

/// Converts the result of one operation of a multi to its form in the vectors.
fn multi_result(result: &Value) -> Value {
    if !result["error"].is_null() {
        return json!({"error": result["error"]["code"]});
    }
    let mut value = match result["op"].as_str() {
        Some("children") => list_result(result),
        Some("get") => json!({"data": data(result)}),
        Some("get_acl") => json!({"acl": acl(&result["acl"])}),
        _ => result.clone(),
    };
    match &result["stat"] {
        Value::Null => value.as_object_mut().expect("an object").retain(|name, _| name != "stat"),
        document => value["stat"] = stat(document),
    }
    value
}

/// Converts a znode of a tree to its form in the vectors.
fn tree_node(node: &Value) -> Value {
    let ttl_ms = node["ttl_ms"].as_u64().unwrap_or(0);
    let mut value = json!({
        "path": node["path"],
        "stat": stat(&node["stat"]),
        "mode": node["mode"],
        "ttl_ms": ttl_ms,
        "data": data(node),
    });
    if !node["acl"].is_null() {
        value["acl"] = acl(&node["acl"]);
    }
    value
}

/// The letters of the permissions, ordered by their bits.
const PERMS: [char; 5] = ['r', 'w', 'c', 'd', 'a'];

/// Converts an ACL of the vectors to JSON of the HTTP API.
fn http_acl(acl: &Value) -> Value {
    let letters = |perms: &Value| -> String {
        let perms = perms.as_u64().expect("a set of permissions");
        PERMS.iter().enumerate().filter(|(bit, _)| perms & (1 << bit) != 0).map(|(_, letter)| letter).collect()
    };
    let convert =
        |entry: &Value| json!({"scheme": entry["scheme"], "id": entry["id"], "perms": letters(&entry["perms"])});
    acl.as_array().expect("a list of entries").iter().map(convert).collect()
}

/// Converts permissions to their form in the vectors.
fn bits(perms: &Value) -> u64 {
    let letters = perms.as_str().expect("letters");
    PERMS.iter().enumerate().filter(|(_, letter)| letters.contains(**letter)).map(|(bit, _)| 1 << bit).sum()
}

/// Converts an ACL to its form in the vectors.
fn acl(acl: &Value) -> Value {
    let convert = |entry: &Value| json!({"perms": bits(&entry["perms"]), "scheme": entry["scheme"], "id": entry["id"]});
    acl.as_array().expect("a list of entries").iter().map(convert).collect()
}

/// Converts a stat to its form in the vectors.
fn stat(document: &Value) -> Value {
    let mut stat = document.clone();
    for field in ["czxid", "mzxid", "pzxid"] {
        stat[field] = hex(&document[field]).into();
    }
    stat["ephemeral_owner"] =
        if document["ephemeral_owner"].is_null() { 0 } else { hex(&document["ephemeral_owner"]) }.into();
    stat
}

/// Converts data to its form in the vectors.
fn data(document: &Value) -> Value {
    match (&document["data"], document["encoding"].as_str()) {
        (Value::String(text), Some("base64")) => {
            messages::data_json(Some(&STANDARD.decode(text).expect("base64").into()))
        }
        (data, _) => data.clone(),
    }
}

fn hex(text: &Value) -> u64 {
    let digits = text.as_str().and_then(|text| text.strip_prefix("0x"));
    digits
        .and_then(|digits| u64::from_str_radix(digits, 16).ok())
        .unwrap_or_else(|| panic!("{text} is not a hexadecimal number with 0x"))
}

fn secret(session: &SessionHandle) -> String {
    URL_SAFE_NO_PAD.encode(&session.secret)
}

/// Returns the mode of a step as HTTP spells it.
fn mode(arguments: &Map<String, Value>) -> String {
    messages::text(arguments, "mode").replace("persistent_", "").replace('_', "-")
}
