//! `Event`: the content of a line of the audit log.

use std::sync::Arc;
use std::time::SystemTime;

use quorate_tree::acl::{masked_entry, masked_identity, normalize_within};
use quorate_types::limits::HIGHEST_ACL_ENTRIES;
use quorate_types::{Acl, AclEntry, Caller, Origin, RequestId, ServerId, TenantName, Zxid};
use serde::Serialize;

/// `result` of a successful request.
pub(super) const OK: &str = "OK";

/// `action` of a line that stands for lost ones.
const GAP: &str = "gap";

#[derive(Clone, Debug)]
pub(super) struct Event {
    pub(super) time: SystemTime,
    pub(super) origin: Option<Arc<Origin>>,
    pub(super) request_id: Option<RequestId>,
    /// `None` if the credentials were refused, and for events without a caller.
    pub(super) caller: Option<Arc<Caller>>,
    pub(super) action: &'static str,
    /// Path of the znode. For a change of a tenant, the root of the tenant.
    pub(super) path: Option<String>,
    /// Whose tokens were revoked, or the session that was ended.
    pub(super) subject: Option<String>,
    /// The ACL that the request sets, as it was sent: with `auth` expanded, it can be far larger.
    pub(super) acl: Option<Vec<AclEntry>>,
    /// [`OK`], the reason of an error, or `UNKNOWN` without a reply.
    pub(super) result: Option<&'static str>,
    /// Why credentials were refused.
    pub(super) reason: Option<&'static str>,
    /// [`Zxid::ZERO`] if the replica has not replied.
    pub(super) zxid: Zxid,
    /// Number of other events that have no line of their own, and are only counted here.
    pub(super) omitted: u64,
}

impl Event {
    /// An event that happens now.
    pub(super) fn new(action: &'static str) -> Event {
        Event {
            time: SystemTime::now(),
            origin: None,
            request_id: None,
            caller: None,
            action,
            path: None,
            subject: None,
            acl: None,
            result: None,
            reason: None,
            zxid: Zxid::ZERO,
            omitted: 0,
        }
    }

    /// Stands for `lost` lines.
    pub(super) fn gap(lost: u64) -> Event {
        Event { omitted: lost, ..Event::new(GAP) }
    }

    pub(super) fn is_gap(&self) -> bool {
        self.action == GAP
    }

    /// Returns the first identity that the caller has proven, or else its address.
    pub(super) fn caller_name(&self) -> Option<String> {
        let identities = &self.caller.as_ref()?.identities;
        let proven = identities.iter().find(|identity| identity.scheme != "ip");
        proven.or(identities.first()).map(masked_identity)
    }

    pub(super) fn line(&self, server: ServerId) -> Line<'_> {
        let origin = self.origin.as_deref();
        let (address, forwarded_for) = origin.map_or((None, None), |origin| (origin.address, origin.forwarded_for));
        let stored = self
            .acl
            .as_ref()
            .and_then(|sent| normalize_within(sent.iter(), self.caller.as_ref()?, HIGHEST_ACL_ENTRIES).ok());
        let shown = |acl: Acl| acl.entries().into_iter().map(|entry| masked_entry(entry).to_string()).collect();
        Line {
            time: rfc3339(self.time),
            server: server.0,
            api: origin.map(|origin| origin.api),
            client: address.map(|address| address.to_string()).or_else(|| forwarded_for.map(|ip| ip.to_string())),
            // Only the server's own gateway is believed.
            forwarded_for: address.and(forwarded_for).map(|ip| ip.to_string()),
            request_id: self.request_id.map(|RequestId { client, sequence, .. }| format!("{client:x}/{sequence}")),
            trace: origin.and_then(|origin| origin.trace.as_deref()),
            caller: self.caller_name(),
            tenant: self.caller.as_ref().and_then(|caller| caller.tenant.as_ref()).map(TenantName::as_str),
            action: self.action,
            path: self.path.as_deref(),
            subject: self.subject.as_deref(),
            acl: stored.map(shown),
            result: self.result,
            reason: self.reason,
            zxid: (self.zxid != Zxid::ZERO).then(|| self.zxid.to_string()),
            omitted: (self.omitted != 0).then_some(self.omitted),
        }
    }
}

/// A line with its fields in order. Unknown ones are left out.
#[derive(Debug, Serialize)]
pub(super) struct Line<'a> {
    time: String,
    server: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    api: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    client: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    forwarded_for: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    trace: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    caller: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant: Option<&'a str>,
    action: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    acl: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    zxid: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    omitted: Option<u64>,
}

impl Line<'_> {
    /// Appends the line as JSON.
    pub(super) fn append_to(&self, text: &mut Vec<u8>) {
        serde_json::to_writer(&mut *text, self).expect("texts and numbers can be written to memory");
        text.push(b'\n');
    }

    /// Writes the line to the log of the server, which adds the time.
    pub(super) fn log(&self) {
        tracing::info!(
            target: "quorate::audit",
            server = self.server, api = self.api, client = self.client, request_id = self.request_id,
            trace = self.trace, caller = self.caller, tenant = self.tenant, action = self.action, path = self.path,
            subject = self.subject, result = self.result, reason = self.reason, zxid = self.zxid,
            forwarded_for = self.forwarded_for, acl = self.acl.as_ref().map(|entries| entries.join(",")),
            omitted = self.omitted, "audit"
        );
    }
}

/// Formats a time in UTC with milliseconds.
fn rfc3339(time: SystemTime) -> String {
    let prost_types::Timestamp { seconds, nanos } = time.into();
    // Without nanoseconds, the text has no fraction.
    let text = prost_types::Timestamp { seconds, nanos: 0 }.to_string();
    format!("{}.{:03}Z", text.trim_end_matches('Z'), nanos / 1_000_000)
}
