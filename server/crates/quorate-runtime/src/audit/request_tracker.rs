//! `RequestTracker`: the pending requests of clients, with what the audit log needs of them.

use std::collections::BTreeMap;
use std::ops::RangeBounds;
use std::sync::Arc;
use std::time::Instant;

use quorate_replica::{Delivery, WatchItem};
use quorate_tree::required_scope;
use quorate_types::{
    AclEntry, Caller, Code, Error, LocalOp, Op, Origin, OutboxId, Reply, Request, RequestId, Response, SubtreeEntry,
    Tag, TenantChange, TenantName, Update, WatchId, WatchOp, WriteOp, Zxid,
};

use super::AuditLog;
use super::coverage::{Coverage, RESTORE_FINISH, action};
use super::event::{Event, OK};
use crate::telemetry::operations::{op_name, write_index};
use crate::telemetry::slow::path_of;

/// `result` of a request without a reply, because its client has disconnected or the server has stopped.
const UNKNOWN: &str = "UNKNOWN";

pub(crate) struct RequestTracker {
    log: AuditLog,
    pending: BTreeMap<(OutboxId, Tag), PendingRequest>,
}

struct PendingRequest {
    caller: Arc<Caller>,
    origin: Option<Arc<Origin>>,
    request_id: Option<RequestId>,
    action: &'static str,
    /// Only set if the caller lacks the scope for the request. For other denials, the error has the path.
    path: Option<String>,
    /// See [`Event::subject`].
    subject: Option<String>,
    /// The operations that have a line even if they are not denied. Only a multi can have several.
    covered: Vec<CoveredOp>,
    /// The streaming watch that the request creates.
    new_watch: Option<WatchId>,
    /// Why `new_watch` was denied.
    watch_denial: Option<Error>,
}

struct CoveredOp {
    /// Index in a multi; otherwise 0.
    index: usize,
    action: &'static str,
    path: Option<String>,
    acl: Option<Vec<AclEntry>>,
    must_be_kept: bool,
}

impl RequestTracker {
    pub(crate) fn new(log: AuditLog) -> RequestTracker {
        RequestTracker { log, pending: BTreeMap::new() }
    }

    pub(crate) fn on_request(&mut self, outbox: OutboxId, tag: Tag, request: &Request) {
        let Request { op, caller, origin, request_id, .. } = request;
        let path = || match op {
            Op::Update(Update::Tenant(change)) => tenant_of(change).map(|name| name.root().to_owned()),
            op => path_of(op).map(|path| path.as_str().to_owned()),
        };
        let has_scope = caller.scopes.contains(required_scope(op));
        let pending = PendingRequest {
            caller: Arc::clone(caller),
            origin: origin.clone(),
            request_id: *request_id,
            action: action(op),
            path: if has_scope { None } else { path() },
            subject: match op {
                Op::Update(Update::Tenant(TenantChange::Revoke { subject, .. })) => subject.clone(),
                Op::EndSession(id) => Some(id.to_string()),
                _ => None,
            },
            covered: match op {
                Op::Update(Update::Write(write)) => self.covered_writes(std::slice::from_ref(write)),
                Op::Update(Update::Multi(writes)) => self.covered_writes(writes),
                op => {
                    let coverage = Coverage::of(op);
                    let covered = self.log.covers(coverage).then(|| CoveredOp {
                        index: 0,
                        action: action(op),
                        path: path(),
                        acl: None,
                        must_be_kept: coverage == Coverage::Always,
                    });
                    covered.into_iter().collect()
                }
            },
            new_watch: match op {
                Op::Local(LocalOp::Watch(WatchOp::Create(watch))) => Some(watch.id),
                _ => None,
            },
            watch_denial: None,
        };
        self.pending.insert((outbox, tag), pending);
    }

    fn covered_writes(&self, writes: &[WriteOp]) -> Vec<CoveredOp> {
        let covered = writes.iter().enumerate().filter_map(|(index, write)| {
            let coverage = Coverage::of_write(write);
            self.log.covers(coverage).then(|| CoveredOp {
                index,
                action: op_name(write_index(write)),
                path: Some(write.path().as_str().to_owned()),
                acl: new_acl(write),
                must_be_kept: coverage == Coverage::Always,
            })
        });
        covered.collect()
    }

    pub(crate) fn on_delivery(&mut self, outbox: OutboxId, delivery: &Delivery) {
        match delivery {
            Delivery::Reply { tag, zxid, response } => {
                if let Some(mut request) = self.pending.remove(&(outbox, *tag)) {
                    let denied = request.watch_denial.take().map(Err);
                    request.record(denied.as_ref().unwrap_or(response), *zxid, &self.log);
                }
            }
            // The reply follows, and is not an error.
            Delivery::Watch { watches, item: WatchItem::Canceled { error: Some(error), .. } } if is_denial(error) => {
                let mut requests = self.pending.range_mut(requests_of(outbox));
                let is_denied = |watch: WatchId| watches.contains(&watch);
                if let Some((_, request)) = requests.find(|(_, request)| request.new_watch.is_some_and(is_denied)) {
                    request.watch_denial = Some(error.clone());
                }
            }
            Delivery::Close(error) => self.abandon(requests_of(outbox), error.code().reason()),
            Delivery::Watch { .. } | Delivery::Notify { .. } | Delivery::Tree { .. } | Delivery::Session { .. } => {}
        }
    }

    /// Called when a client has disconnected. Its pending requests get no reply.
    pub(crate) fn on_closed(&mut self, outbox: OutboxId) {
        self.abandon(requests_of(outbox), UNKNOWN);
    }

    /// Called after the last reply, before the server stops.
    pub(crate) fn on_stopped(&mut self) {
        self.abandon(.., UNKNOWN);
    }

    /// Removes requests that get no reply, and records their covered operations.
    fn abandon(&mut self, requests: impl RangeBounds<(OutboxId, Tag)>, result: &'static str) {
        for (_, mut request) in self.pending.extract_if(requests, |_, _| true) {
            for CoveredOp { index: _, action, path, acl, must_be_kept } in std::mem::take(&mut request.covered) {
                self.log.queue.push(Event { acl, ..request.event(action, path, result, Zxid::ZERO) }, must_be_kept);
            }
        }
    }
}

/// Returns the entries of a changed ACL or of a new protected subtree, without those that are instructions.
fn new_acl(write: &WriteOp) -> Option<Vec<AclEntry>> {
    let entries = match write {
        WriteOp::SetAcl { acl, .. } => acl,
        WriteOp::Create { acl, .. } | WriteOp::SetData { create: Some(acl), .. } if write.protects_subtree() => acl,
        _ => return None,
    };
    let stored = entries.iter().filter(|entry| !SubtreeEntry::is_instruction(entry));
    Some(stored.cloned().collect())
}

fn requests_of(outbox: OutboxId) -> impl RangeBounds<(OutboxId, Tag)> {
    (outbox, Tag(0))..=(outbox, Tag(u64::MAX))
}

/// Returns the path of a created znode. The path in the reply, `created`, also has the digits of a sequential create.
/// The reply to a change of a tenant names a znode of the registry instead, which is ignored.
fn complete_path(requested: String, created: &str) -> String {
    if created.starts_with(&requested) { created.to_owned() } else { requested }
}

impl PendingRequest {
    fn record(mut self, response: &Response, zxid: Zxid, log: &AuditLog) {
        if let Some(denial) = denial_of(response) {
            let path = denial.path().map(str::to_owned).or_else(|| self.path.take());
            let event = self.event(self.action, path, denial.code().reason(), zxid);
            log.queue.push_denial(event, Instant::now());
        }
        let responses: &[Response] = match response {
            Ok(Reply::Multi(responses)) => responses,
            response => std::slice::from_ref(response),
        };
        for CoveredOp { index, action, path, acl, must_be_kept } in std::mem::take(&mut self.covered) {
            // A multi that fails as a whole has one response.
            let Some(response) = responses.get(index).or(responses.first()) else { continue };
            let is_refused = response.as_ref().is_err_and(|error| !error.maybe_applied());
            let (path, result) = match response {
                Ok(Reply::Created { path: created, .. }) => (path.map(|path| complete_path(path, created)), OK),
                // Only a part of a tenant's znodes was restored. The last part has another reply.
                Ok(Reply::Checked) if action == RESTORE_FINISH => continue,
                Ok(_) => (path, OK),
                // Denied, or not applied because another operation has failed.
                Err(error) if is_denial(error) || error.code() == Code::NotApplied => continue,
                Err(error) => (path, error.code().reason()),
            };
            log.queue.push(
                Event { acl: if is_refused { None } else { acl }, ..self.event(action, path, result, zxid) },
                must_be_kept,
            );
        }
    }

    fn event(&self, action: &'static str, path: Option<String>, result: &'static str, zxid: Zxid) -> Event {
        Event {
            origin: self.origin.clone(),
            request_id: self.request_id,
            caller: Some(Arc::clone(&self.caller)),
            path,
            subject: self.subject.clone(),
            result: Some(result),
            zxid,
            ..Event::new(action)
        }
    }
}

/// Returns the tenant that a request changes, or whose tokens it revokes.
fn tenant_of(change: &TenantChange) -> Option<&TenantName> {
    match change {
        TenantChange::Create { name, .. } | TenantChange::Update { name, .. } | TenantChange::Delete { name } => {
            Some(name)
        }
        TenantChange::Revoke { tenant, .. } => tenant.as_ref(),
    }
}

/// Returns the error that denies the request, or one of its operations.
fn denial_of(response: &Response) -> Option<&Error> {
    match response {
        Err(error) => Some(error).filter(|error| is_denial(error)),
        Ok(Reply::Multi(responses) | Reply::MultiRead(responses)) => responses.iter().find_map(denial_of),
        Ok(_) => None,
    }
}

/// Whether the caller lacks a permission or a scope, or has sent a wrong secret of a session.
fn is_denial(error: &Error) -> bool {
    matches!(error.code(), Code::NoAuth | Code::AuthFailed)
}
