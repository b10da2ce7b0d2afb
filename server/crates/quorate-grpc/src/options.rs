//! `Call`: what the requests of a call have in common, and the conversion of `RequestOptions`.

use std::net::{IpAddr, Ipv6Addr};
use std::num::NonZeroI64;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use http::{HeaderMap, HeaderName};
use quorate_auth::VerifiedToken;
use quorate_proto::v1;
use quorate_runtime::client_origin::ClientOrigin;
use quorate_runtime::inbox::tenant_traffic::{Cost, TenantTraffic};
use quorate_types::limits::PATH_BYTES_MAX;
use quorate_types::{
    Caller, ClusterId, Code, Consistency, LocalOp, Op, Request, RequestId, SessionId, SessionSecret, TenantName,
    TimelineClaim, TimelineId, WatchOp, Zxid,
};
use tonic::metadata::MetadataMap;

use super::convert::{ParsedRequest, Refusal};

/// A session id, and the secret that proves the ownership of the session.
pub(super) type Credential = (SessionId, SessionSecret);

/// Header with the session id, in hexadecimal.
static SESSION_ID: HeaderName = HeaderName::from_static("quorate-session-id");

/// Header with the secret that proves the ownership of the session.
static SESSION_SECRET: HeaderName = HeaderName::from_static("quorate-session-secret-bin");

/// Length of a `traceparent` (W3C Trace Context).
const TRACEPARENT_BYTES: usize = 55;

/// Context that all requests of a call share.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) caller: Arc<Caller>,
    /// Proves the identities of the caller. `None` for a call without a token.
    pub(super) token: Option<Arc<VerifiedToken>>,
    /// Refuses requests above the rates of the caller's tenant. `None` without a tenant, and for a stream whose
    /// requests the server delays instead of refusing them.
    pub(super) traffic: Option<Arc<TenantTraffic>>,
    pub(super) origin: ClientOrigin,
    /// Cluster id that `min_zxid` must have.
    pub(super) cluster: ClusterId,
    /// Session of the requests whose options have none.
    pub(super) session: Option<Credential>,
    /// The session to which the outbox is attached, and requests without a session belong; else [`SessionId::NONE`].
    pub(super) attached: SessionId,
    /// The client of a gateway, for the requests whose options name none.
    pub(super) forwarded_for: Option<IpAddr>,
    /// Consistency of the reads that name neither a consistency nor a `min_zxid`.
    pub(super) consistency: Consistency,
    /// Deadline of the call on the replica's clock; `u64::MAX` for none.
    pub(super) deadline_ms: u64,
}

impl Call {
    /// Reads the session in the metadata of the call.
    pub(super) fn read_session(&mut self, headers: HeaderMap) -> Result<(), Refusal> {
        if !headers.contains_key(&SESSION_ID) && !headers.contains_key(&SESSION_SECRET) {
            return Ok(());
        }
        let metadata = MetadataMap::from_headers(headers);
        let id_name = SESSION_ID.as_str();
        let secret_name = SESSION_SECRET.as_str();
        let id = metadata.get(id_name).ok_or_else(|| Refusal::bad(id_name, "missing"))?;
        let secret = metadata.get_bin(secret_name).ok_or_else(|| Refusal::bad(secret_name, "missing"))?;
        let id =
            id.to_str().ok().and_then(|text| u64::from_str_radix(text.strip_prefix("0x").unwrap_or(text), 16).ok());
        let Some(id) = id else { return Err(Refusal::bad(id_name, "not a hexadecimal number")) };
        let secret = secret.to_bytes().map_err(|_| Refusal::bad(secret_name, "not base64"))?;
        self.session = Some(credential_of(id, &secret)?);
        Ok(())
    }

    /// Returns the request for the replica. In the request of a tenant's caller, `/` becomes the root of the tenant.
    pub(super) fn build_request(&self, parsed: ParsedRequest) -> Result<Request, Refusal> {
        let ParsedRequest { mut op, options } = parsed;
        if let Some(tenant) = &self.caller.tenant {
            tenant.enter(&mut op).map_err(|_| path_too_long(tenant))?;
        }
        let mut request = Request {
            consistency: if has_consistency(&op) { self.consistency } else { Consistency::Session },
            origin: self.origin.of(&op),
            op,
            caller: Arc::clone(&self.caller),
            session: self.session,
            is_by_operator: false,
            min_zxid: Zxid::ZERO,
            timeline: TimelineClaim::AssumedCurrent,
            request_id: None,
            in_doubt_since_ms: None,
            deadline_ms: self.deadline_ms,
        };
        let forwarded_for = forwarded_for(options.as_ref()).or(self.forwarded_for);
        if let Some(origin) = request.origin.as_mut()
            && forwarded_for.is_some()
            && self.origin.audited().is_some()
        {
            Arc::make_mut(origin).forwarded_for = forwarded_for;
        }
        if let Some(options) = options {
            self.apply(&mut request, options).map_err(|refusal| refusal.within("options"))?;
        }
        if let Some(traffic) = &self.traffic {
            traffic.admit(Cost::of(&request.op)).map_err(Refusal::of_request)?;
        }
        self.origin.count(&request, self.attached, forwarded_for);
        Ok(request)
    }

    /// Returns the context of a call without credentials.
    #[cfg(test)]
    pub(super) fn anonymous() -> Call {
        Call {
            caller: Arc::new(Caller::anonymous()),
            token: None,
            traffic: None,
            origin: ClientOrigin::new("grpc", None, false, Arc::default()),
            cluster: ClusterId(1),
            session: None,
            attached: SessionId::NONE,
            forwarded_for: None,
            consistency: Consistency::Linearizable,
            deadline_ms: u64::MAX,
        }
    }

    fn is_in_session(&self, request: &Request) -> bool {
        self.attached != SessionId::NONE || request.session.is_some()
    }

    fn apply(&self, request: &mut Request, options: v1::RequestOptions) -> Result<(), Refusal> {
        let v1::RequestOptions {
            min_zxid,
            consistency,
            request_id,
            session,
            traceparent,
            timeline_id,
            forwarded_for: _,
            in_doubt_ms,
        } = options;
        if let Some(session) = session {
            request.session = Some(credential(&session).map_err(|refusal| refusal.within("session"))?);
        }
        if traceparent.len() == TRACEPARENT_BYTES {
            let session = request.session.map(|(id, _)| id);
            tracing::debug!(traceparent, ?session, "traced request received");
            if let Some(origin) = &mut request.origin {
                Arc::make_mut(origin).trace = Some(traceparent);
            }
        }
        if let Some(v1::ZxidBound { cluster_id, zxid }) = &min_zxid {
            if *cluster_id != self.cluster.0 {
                let detail = format!("belongs to ensemble {cluster_id:#x}, but this is {:#x}", self.cluster.0);
                return Err(Refusal::new("min_zxid", Code::ZxidUnknown, detail));
            }
            request.min_zxid = Zxid(*zxid);
        }
        request.timeline = match timeline_id {
            None => TimelineClaim::AssumedCurrent,
            Some(0) => TimelineClaim::WithoutId,
            Some(id) => TimelineClaim::Id(TimelineId(id)),
        };
        let is_in_session = self.is_in_session(request);
        request.consistency = match v1::Consistency::try_from(consistency) {
            Ok(v1::Consistency::Unspecified) if min_zxid.is_none() => request.consistency,
            Ok(v1::Consistency::Unspecified | v1::Consistency::Session) => Consistency::Session,
            Ok(v1::Consistency::Local) => Consistency::Local,
            Ok(v1::Consistency::Linearizable) => Consistency::Linearizable,
            Err(_) => return Err(Refusal::bad("consistency", format!("{consistency} is unknown to this server"))),
        };
        request.request_id = request_id
            .map(|id| request_id_of(&id, is_in_session).map_err(|refusal| refusal.within("request_id")))
            .transpose()?;
        if in_doubt_ms > 0 {
            let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
            request.in_doubt_since_ms = NonZeroI64::new(now_ms.saturating_sub_unsigned(in_doubt_ms).max(1));
        }
        Ok(())
    }
}

/// Whether the operation reads the replicated state, so that its caller can choose how fresh that has to be.
fn has_consistency(op: &Op) -> bool {
    let Op::Local(op) = op else { return false };
    match op {
        LocalOp::Read { .. }
        | LocalOp::MultiRead(_)
        | LocalOp::StreamTree(_)
        | LocalOp::History(_)
        | LocalOp::Size(_)
        | LocalOp::Explain(_)
        | LocalOp::Snapshot
        | LocalOp::Tenants(_) => true,
        LocalOp::Watch(op) => matches!(op, WatchOp::Create(_)),
        LocalOp::Sync | LocalOp::AttachSession { .. } | LocalOp::Touch | LocalOp::Status | LocalOp::Inspect(_) => false,
    }
}

pub(super) fn forwarded_for(options: Option<&v1::RequestOptions>) -> Option<IpAddr> {
    let v1::IpAddress { high, low } = options?.forwarded_for?;
    Some(Ipv6Addr::from_bits(u128::from(high) << 64 | u128::from(low)).to_canonical())
}

/// Returns the error for a path that exceeds the maximum length below the root of the tenant.
fn path_too_long(tenant: &TenantName) -> Refusal {
    let bytes_max = PATH_BYTES_MAX - tenant.root().len();
    Refusal::new("path", Code::InvalidPath, format!("more than the maximum of {bytes_max} bytes for your tenant"))
}

fn request_id_of(id: &v1::RequestId, is_in_session: bool) -> Result<RequestId, Refusal> {
    let v1::RequestId { client_id, sequence, acknowledged_through } = id;
    let client = match <[u8; 16]>::try_from(client_id.as_ref()) {
        Ok(client) if !is_in_session => u128::from_be_bytes(client),
        Ok(_) => return Err(Refusal::bad("client_id", "must be empty within a session, which identifies the client")),
        Err(_) if is_in_session && client_id.is_empty() => 0,
        Err(_) => return Err(Refusal::bad("client_id", "must be 16 random bytes, or empty within a session")),
    };
    if acknowledged_through >= sequence {
        return Err(Refusal::bad("acknowledged_through", "must be less than `sequence`"));
    }
    Ok(RequestId { client, sequence: *sequence, acknowledged_through: *acknowledged_through })
}

pub(super) fn credential(session: &v1::SessionCredential) -> Result<Credential, Refusal> {
    credential_of(session.session_id, &session.secret)
}

fn credential_of(id: u64, secret: &[u8]) -> Result<Credential, Refusal> {
    if id == 0 {
        return Err(Refusal::bad("session_id", "0 is not a session id"));
    }
    let secret = <[u8; 16]>::try_from(secret).map_err(|_| Refusal::bad("secret", "must have 16 bytes"))?;
    Ok((SessionId(id), SessionSecret(secret)))
}
