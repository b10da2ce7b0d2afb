//! `EnsembleState`: the state that all servers of a fake ensemble share.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use quorate_proto::v1;
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::http::{HeaderValue, Response, StatusCode};
use tonic::metadata::MetadataMap;
use tonic::{Request, Status};
use tonic_types::{ErrorDetails, StatusExt as _};
use v1::channel_operation::Operation;
use v1::channel_reply::Result as Reply;

pub(crate) const CLUSTER_ID: u64 = 77;

/// Fault of the next message on a Channel, or of the next unary call.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Fault {
    None,
    /// The connection breaks before the operations are applied.
    CutBefore,
    /// The operations are applied, then the connection breaks without a reply.
    CutAfter,
    /// The connection breaks, and the operations are applied some seconds later.
    CutLate,
    /// The operations are neither applied nor answered.
    Silence,
    /// The reply takes this time.
    Slow(Duration),
    /// All operations fail with this reason.
    Refuse(v1::ErrorReason),
}

pub(crate) struct EnsembleState {
    pub(crate) zxid: u64,
    pub(crate) timeline_id: u64,
    pub(crate) znodes: BTreeMap<String, (Option<Bytes>, v1::Stat)>,
    /// Paths for which `Exists` fails with `NO_AUTH`.
    pub(crate) unreadable: HashSet<String>,
    /// Results of writes with a request id.
    pub(crate) results: HashMap<(Bytes, u64), Reply>,
    /// Per client, the sequence number up to which it has acknowledged results.
    pub(crate) acknowledged: HashMap<Bytes, u64>,
    /// Ids of live sessions.
    pub(crate) sessions: HashSet<u64>,
    /// Per parent, the number of its next sequential child.
    pub(crate) next_numbers: HashMap<String, u64>,
    /// Number of sessions that were opened. It is also the id of the newest session.
    pub(crate) opened: u64,
    /// Events of all changes, in order.
    pub(crate) history: Vec<v1::Event>,
    /// Oldest txn at which a watch can start.
    pub(crate) compacted_zxid: u64,
    /// Incremented by every change of the state.
    pub(crate) changed: watch::Sender<u64>,
    /// Servers that reject connections.
    pub(crate) down: HashSet<u32>,
    /// Servers without a leader, which serve nothing.
    pub(crate) looking: HashSet<u32>,
    /// Servers that accept connections and bytes, and never reply.
    pub(crate) frozen: HashSet<u32>,
    /// Servers whose address is that of an HTTP API, which replies to all calls with 404.
    pub(crate) without_grpc: HashSet<u32>,
    /// Number of accepted connections.
    pub(crate) connections: usize,
    /// Number of those that are still open.
    pub(crate) open_connections: usize,
    /// Servers that get the next Channels and streams of watches on any connection, as behind a proxy.
    pub(crate) routes: VecDeque<u32>,
    /// Whether responses have the header by which a proxy is recognized.
    pub(crate) has_proxy: bool,
    /// Number of health checks.
    pub(crate) health_checks: usize,
    /// For each call of `Touch`, the server that received it.
    pub(crate) touches: Vec<u32>,
    /// Faults of the next messages, one for each.
    pub(crate) faults: VecDeque<Fault>,
    /// Messages on Channels, and unary znode and session calls in the same form. Each has the id of the server that
    /// received it.
    pub(crate) messages: Vec<(u32, v1::ChannelRequest)>,
    /// All watch requests, each with the id of the server that received it.
    pub(crate) watches: Vec<(u32, v1::WatchCreate)>,
    /// Faults of the next streams of watches, each with the number of messages before it.
    pub(crate) watch_faults: VecDeque<(usize, WatchFault)>,
    /// The only token that the servers accept; `None` if they accept all calls.
    pub(crate) accepted_token: Option<String>,
    /// Tokens whose RPCs the servers refuse, with the reason.
    pub(crate) refused_tokens: HashMap<String, v1::ErrorReason>,
    /// Headers `authorization` and `quorate-forwarded` of all RPCs.
    pub(crate) credentials: Vec<(Option<String>, Option<String>)>,
    /// Header `quorate-tenant` of all RPCs.
    pub(crate) chosen_tenants: Vec<Option<String>>,
    /// Tenants by name.
    pub(crate) tenants: BTreeMap<String, v1::Tenant>,
    /// Requests to revoke tokens.
    pub(crate) revocations: Vec<v1::RevokeTokensRequest>,
    /// Tokens that clients have sent on open streams.
    pub(crate) newer_tokens: Vec<String>,
}

/// Fault of a stream of watches.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum WatchFault {
    /// The connection breaks.
    Cut,
    /// The server cancels the watch with the reason `LAGGED`.
    Lag,
    /// The server cancels the watch with the reason `UNAVAILABLE`.
    Unavailable,
}

impl Default for EnsembleState {
    fn default() -> EnsembleState {
        EnsembleState {
            zxid: 1 << 32,
            timeline_id: 0,
            znodes: BTreeMap::new(),
            unreadable: HashSet::new(),
            results: HashMap::new(),
            acknowledged: HashMap::new(),
            sessions: HashSet::new(),
            next_numbers: HashMap::new(),
            opened: 0,
            history: Vec::new(),
            compacted_zxid: 0,
            changed: watch::Sender::new(0),
            down: HashSet::new(),
            looking: HashSet::new(),
            frozen: HashSet::new(),
            without_grpc: HashSet::new(),
            connections: 0,
            open_connections: 0,
            routes: VecDeque::new(),
            has_proxy: false,
            health_checks: 0,
            touches: Vec::new(),
            faults: VecDeque::new(),
            messages: Vec::new(),
            watches: Vec::new(),
            watch_faults: VecDeque::new(),
            accepted_token: None,
            refused_tokens: HashMap::new(),
            credentials: Vec::new(),
            chosen_tenants: Vec::new(),
            tenants: BTreeMap::new(),
            revocations: Vec::new(),
            newer_tokens: Vec::new(),
        }
    }
}

impl EnsembleState {
    pub(crate) fn next_fault(&mut self) -> Fault {
        self.faults.pop_front().unwrap_or(Fault::None)
    }

    pub(crate) fn header(&self, server_id: u32) -> v1::ReplyHeader {
        let role = match server_id {
            looking if self.looking.contains(&looking) => v1::Role::Looking,
            1 => v1::Role::Leading,
            _ => v1::Role::Following,
        };
        let role = role as i32;
        let zxid = self.zxid;
        let timeline_id = self.timeline_id;
        v1::ReplyHeader { cluster_id: CLUSTER_ID, server_id, role, epoch: 1, zxid, timeline_id, unnamed_zxid: 0 }
    }

    /// Accepts only this token from now on. Streams with another one end.
    pub(crate) fn accept_token(&mut self, token: &str) {
        self.accepted_token = Some(token.to_owned());
        self.changed.send_modify(|changes| *changes += 1);
    }

    /// Records the credentials of an RPC, and rejects it if the servers do not accept its token.
    pub(crate) fn authenticate(&mut self, call: Request<()>) -> Result<Request<()>, Status> {
        let value = |name| header(call.metadata(), name).map(str::to_owned);
        self.credentials.push((value("authorization"), value("quorate-forwarded")));
        self.chosen_tenants.push(value("quorate-tenant"));
        let token = bearer_token(call.metadata());
        match self.refused_tokens.get(&token) {
            Some(reason) => Err(refusal(*reason, "refused", None)),
            None => self.check_token(&token).map(|()| call),
        }
    }

    /// Returns the response as the client gets it: that of an HTTP API for a server in `without_grpc`.
    pub(crate) fn filter_response(&self, server_id: u32, mut response: Response<Body>) -> Response<Body> {
        if self.has_proxy {
            response.headers_mut().insert("server", HeaderValue::from_static("proxy"));
        }
        if !self.without_grpc.contains(&server_id) {
            return response;
        }
        let mut not_found = Response::new(Body::empty());
        *not_found.status_mut() = StatusCode::NOT_FOUND;
        not_found
    }

    pub(crate) fn check_token(&self, token: &str) -> Result<(), Status> {
        if self.accepted_token.as_ref().is_none_or(|accepted| accepted == token) {
            return Ok(());
        }
        let metadata = [("name".to_owned(), "TOKEN_EXPIRED".to_owned())];
        let details = ErrorDetails::with_error_info("AUTH_FAILED", "quorate", metadata);
        Err(Status::with_error_details(tonic::Code::Unauthenticated, "the token has expired", details))
    }

    /// Creates or sets several znodes in one txn. Returns the stat of the last one.
    pub(crate) fn set_all(&mut self, paths: &[&str], data: &str) -> v1::Stat {
        self.zxid += 1;
        let mut last_stat = v1::Stat::default();
        for (index, path) in paths.iter().enumerate() {
            let data = Some(Bytes::copy_from_slice(data.as_bytes()));
            last_stat = self.put(index, path, data, 0);
        }
        self.changed.send_modify(|changes| *changes += 1);
        last_stat
    }

    /// Creates or sets a znode, as the change with this index in the present txn.
    fn put(&mut self, index: usize, path: &str, data: Option<Bytes>, ephemeral_owner: u64) -> v1::Stat {
        let known = self.znodes.get(path).map(|(_, stat)| *stat);
        let stat = match known {
            Some(stat) => v1::Stat { mzxid: self.zxid, version: stat.version + 1, ..stat },
            None => v1::Stat { czxid: self.zxid, mzxid: self.zxid, ephemeral_owner, ..Default::default() },
        };
        let kind = if known.is_some() { v1::EventType::Changed } else { v1::EventType::Created };
        self.znodes.insert(path.to_owned(), (data.clone(), stat));
        self.record(index, kind, path, stat, data);
        stat
    }

    fn record(&mut self, index: usize, kind: v1::EventType, path: &str, stat: v1::Stat, data: Option<Bytes>) {
        self.history.push(v1::Event {
            zxid: self.zxid,
            index: u32::try_from(index).expect("small"),
            r#type: kind as i32,
            path: path.to_owned(),
            stat: Some(stat),
            data,
            previous_data: None,
        });
    }

    /// Deletes several znodes in one txn.
    pub(crate) fn delete_all(&mut self, paths: &[String]) {
        self.zxid += 1;
        for (index, path) in paths.iter().enumerate() {
            let (_, stat) = self.znodes.remove(path).expect("the znode exists");
            self.record(index, v1::EventType::Deleted, path, stat, None);
        }
        self.changed.send_modify(|changes| *changes += 1);
    }

    /// Ends a session and deletes its ephemeral znodes.
    pub(crate) fn end_session(&mut self, id: u64) {
        self.sessions.remove(&id);
        let owned = self.znodes.iter().filter(|(_, (_, stat))| stat.ephemeral_owner == id);
        let paths: Vec<String> = owned.map(|(path, _)| path.clone()).collect();
        self.delete_all(&paths);
    }

    /// Returns the names of a znode's children.
    pub(crate) fn children(&self, path: &str) -> Vec<String> {
        let names = self.znodes.keys().filter(|child| parent(child) == path && *child != "/");
        names.filter_map(|child| child.rsplit('/').next()).map(str::to_owned).collect()
    }

    /// Applies an operation, unless the result for its request id is stored. `session_id` is 0 for calls without a
    /// session.
    pub(crate) fn execute(&mut self, operation: Operation, session_id: u64) -> Reply {
        let options = match &operation {
            Operation::SetData(request) => request.options.as_ref(),
            Operation::Create(request) => request.options.as_ref(),
            Operation::Delete(request) => request.options.as_ref(),
            _ => None,
        };
        let request_id = options.and_then(|options| options.request_id.clone()).map(|id| {
            // Within a session, the session id stands for the client id.
            let client =
                if id.client_id.is_empty() { Bytes::copy_from_slice(&session_id.to_be_bytes()) } else { id.client_id };
            (client, id.sequence, id.acknowledged_through)
        });
        let Some((client, sequence, through)) = request_id else { return self.apply(operation, session_id) };
        if let Some(result) = self.results.get(&(client.clone(), sequence)) {
            return result.clone();
        }
        if self.acknowledged.get(&client).is_some_and(|through| sequence <= *through) {
            return Reply::Error(error(v1::ErrorReason::RequestIdForgotten, ""));
        }
        let reply = self.apply(operation, session_id);
        if !matches!(reply, Reply::Error(_)) {
            self.results.insert((client.clone(), sequence), reply.clone());
            let known = self.acknowledged.entry(client).or_default();
            *known = through.max(*known);
        }
        reply
    }

    fn apply(&mut self, operation: Operation, session_id: u64) -> Reply {
        match operation {
            Operation::Get(request) => match self.znodes.get(&request.path) {
                Some((data, stat)) => {
                    Reply::Get(v1::GetResponse { header: None, data: data.clone(), stat: Some(*stat) })
                }
                None => Reply::Error(error(v1::ErrorReason::NoNode, &request.path)),
            },
            Operation::Exists(request) if self.unreadable.contains(&request.path) => {
                Reply::Error(error(v1::ErrorReason::NoAuth, &request.path))
            }
            Operation::Exists(request) => {
                let stat = self.znodes.get(&request.path).map(|(_, stat)| *stat);
                Reply::Exists(v1::ExistsResponse { header: None, stat })
            }
            Operation::Create(request) => self.create(request, session_id),
            Operation::Delete(request) => {
                if !self.znodes.contains_key(&request.path) {
                    return Reply::Error(error(v1::ErrorReason::NoNode, &request.path));
                }
                self.delete_all(&[request.path]);
                Reply::Delete(v1::DeleteResponse { header: None, deleted: 1 })
            }
            Operation::ListChildren(request) => {
                if request.path != "/" && !self.znodes.contains_key(&request.path) {
                    return Reply::Error(error(v1::ErrorReason::NoNode, &request.path));
                }
                let names = self.children(&request.path).into_iter().filter(|name| *name > request.after);
                let child = |name: String| {
                    let (data, stat) = &self.znodes[&format!("{}/{name}", request.path.trim_end_matches('/'))];
                    v1::Child { name, data: data.clone(), stat: Some(*stat) }
                };
                // Short pages, so that tests read more than one.
                let mut children: Vec<_> = names.map(child).take(PAGE_LENGTH + 1).collect();
                let more = children.len() > PAGE_LENGTH;
                children.truncate(PAGE_LENGTH);
                Reply::ListChildren(v1::ListChildrenResponse { header: None, children, stat: None, more })
            }
            Operation::SetData(request) => {
                let text = String::from_utf8(request.data.unwrap_or_default().into()).expect("tests write text");
                let stat = Some(self.set_all(&[&request.path], &text));
                Reply::SetData(v1::SetDataResponse { header: None, stat, created: false })
            }
            Operation::Sync(_) => Reply::Sync(v1::SyncResponse { header: None }),
            Operation::Open(request) => {
                self.opened += 1;
                self.sessions.insert(self.opened);
                let secret = Bytes::from_static(&[7; 16]);
                let timeout_ms = request.timeout_ms;
                Reply::Open(v1::OpenResponse { header: None, session_id: self.opened, secret, timeout_ms })
            }
            Operation::KeepAlive(request) => {
                let is_alive = request.session.is_none_or(|session| self.sessions.contains(&session.session_id));
                let state = if is_alive { v1::SessionState::Alive } else { v1::SessionState::Expired };
                Reply::KeepAlive(v1::KeepAliveResponse { header: None, state: state as i32, timeout_ms: 1000 })
            }
            Operation::Close(request) => {
                let id = request.session.map_or(0, |session| session.session_id);
                if !self.sessions.contains(&id) {
                    return Reply::Error(error(v1::ErrorReason::SessionExpired, ""));
                }
                self.end_session(id);
                Reply::Close(v1::CloseResponse { header: None })
            }
            _ => Reply::Error(error(v1::ErrorReason::Unimplemented, "")),
        }
    }

    fn create(&mut self, request: v1::CreateRequest, session_id: u64) -> Reply {
        let mode = request.mode();
        let parent = parent(&request.path).to_owned();
        if !request.create_parents && parent != "/" && !self.znodes.contains_key(&parent) {
            return Reply::Error(error(v1::ErrorReason::NoParent, &request.path));
        }
        let mut path = request.path;
        if matches!(mode, v1::CreateMode::PersistentSequential | v1::CreateMode::EphemeralSequential) {
            let number = self.next_numbers.entry(parent).or_default();
            path = format!("{path}{number:010}");
            *number += 1;
        }
        if self.znodes.contains_key(&path) {
            return Reply::Error(error(v1::ErrorReason::NodeExists, &path));
        }
        let is_ephemeral = matches!(mode, v1::CreateMode::Ephemeral | v1::CreateMode::EphemeralSequential);
        self.zxid += 1;
        let stat = self.put(0, &path, request.data, if is_ephemeral { session_id } else { 0 });
        self.changed.send_modify(|changes| *changes += 1);
        Reply::Create(v1::CreateResponse { header: None, path, stat: Some(stat) })
    }
}

fn header<'a>(metadata: &'a MetadataMap, name: &'static str) -> Option<&'a str> {
    metadata.get(name).and_then(|value| value.to_str().ok())
}

/// Returns the token of an RPC; empty if it has none.
pub(crate) fn bearer_token(metadata: &MetadataMap) -> String {
    header(metadata, "authorization").and_then(|value| value.strip_prefix("Bearer ")).unwrap_or_default().to_owned()
}

/// Number of children in a page.
const PAGE_LENGTH: usize = 3;

fn parent(path: &str) -> &str {
    match path.rsplit_once('/') {
        Some(("", _)) | None => "/",
        Some((parent, _)) => parent,
    }
}

/// Whether a watch of this kind at `path` gets the events of the znode at `changed`.
pub(crate) fn matches_watch(kind: v1::WatchKind, path: &str, changed: &str) -> bool {
    match kind {
        v1::WatchKind::Unspecified | v1::WatchKind::Node => changed == path,
        v1::WatchKind::Children => changed == path || parent(changed) == path,
        v1::WatchKind::Recursive => path == "/" || changed == path || changed.starts_with(&format!("{path}/")),
    }
}

/// Returns the status of an RPC that fails for this reason. The details show the state in the header.
pub(crate) fn refusal(reason: v1::ErrorReason, message: &str, header: Option<v1::ReplyHeader>) -> Status {
    let name = reason.as_str_name().trim_start_matches("ERROR_REASON_");
    let mut metadata = HashMap::new();
    if let Some(v1::ReplyHeader { cluster_id, timeline_id, zxid, .. }) = header {
        for (key, value) in [("cluster_id", cluster_id), ("timeline_id", timeline_id), ("zxid", zxid)] {
            metadata.insert(key.to_owned(), format!("{value:#x}"));
        }
    }
    let details = ErrorDetails::with_error_info(name, "quorate", metadata);
    Status::with_error_details(tonic::Code::Unknown, message, details)
}

pub(crate) fn error(reason: v1::ErrorReason, path: &str) -> v1::Error {
    let path = (!path.is_empty()).then(|| path.to_owned());
    v1::Error { reason: reason as i32, message: "fake error".into(), path, ..Default::default() }
}
