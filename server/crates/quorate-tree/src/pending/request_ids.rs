//! `PendingRequestIds`: the request ids of pending txns, and the fingerprints that identify repeated requests.

use alloc::format;
use alloc::vec::Vec;

use bytes::BufMut;
use foldhash::fast::FixedState;
use hashbrown::HashMap;
use quorate_types::txn::RequestFingerprint;
use quorate_types::{
    AclEntry, Code, CreateMode, Error, Precondition, RequestId, SessionId, SubtreeEntry, Update, WriteOp, Zxid, codec,
};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128, xxh3_128_with_seed};

use super::{CLOCK_SKEW_MAX_MS, PrepareRequest, Prepared};
use crate::stored_results::{ClientKey, RequestLookup};
use crate::{Tree, acl, reply};

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq))]
pub(super) struct PendingRequestIds {
    pending: HashMap<(ClientKey, u64), PendingRequest, FixedState>,
    /// For each client, the highest `acknowledged_through` of its pending requests, and the zxid of the last of these
    /// requests.
    acknowledged: HashMap<ClientKey, (u64, Zxid), FixedState>,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq))]
struct PendingRequest {
    zxid: Zxid,
    operation: u64,
}

impl PendingRequestIds {
    pub(super) fn new(hash_seed: u64) -> PendingRequestIds {
        let hasher = FixedState::with_seed(hash_seed);
        PendingRequestIds { pending: HashMap::with_hasher(hasher.clone()), acknowledged: HashMap::with_hasher(hasher) }
    }

    /// The result of a repeated request; `None` if the request is new.
    pub(super) fn lookup(
        &self,
        tree: &Tree,
        session: SessionId,
        fingerprint: &RequestFingerprint,
    ) -> Result<Option<Prepared>, Error> {
        let RequestId { sequence, acknowledged_through, .. } = fingerprint.id;
        if acknowledged_through >= sequence {
            let detail = format!(
                "acknowledged_through must be less than the request's sequence {sequence}, not {acknowledged_through}"
            );
            return Err(Error::new(Code::BadArguments, detail));
        }
        let key = ClientKey::new(session, fingerprint);
        let acknowledged = self.acknowledged(key);
        if sequence <= acknowledged {
            return Err(forgotten(sequence, acknowledged.max(tree.results.forgotten_through(key))));
        }
        match self.pending.get(&(key, sequence)) {
            Some(pending) if pending.operation == fingerprint.operation => {
                return Ok(Some(Prepared::Pending(pending.zxid)));
            }
            Some(pending) => return Err(reused(sequence, pending.zxid)),
            None => {}
        }
        match tree.results.lookup(key, fingerprint) {
            RequestLookup::New => Ok(None),
            RequestLookup::Done(result) => {
                let reply = reply::decode(&result.reply).expect("stored replies are valid: snapshots are checked");
                Ok(Some(Prepared::Answer(Ok(reply))))
            }
            RequestLookup::Reused(result) => Err(reused(sequence, result.zxid)),
            RequestLookup::Evicted => {
                let detail = "an earlier attempt at this write was applied, but its result is no longer stored";
                Err(Error::new(Code::RequestIdForgotten, detail))
            }
            RequestLookup::Forgotten => Err(forgotten(sequence, acknowledged.max(tree.results.forgotten_through(key)))),
        }
    }

    /// The highest sequence that a pending request of the client acknowledges.
    pub(super) fn acknowledged(&self, key: ClientKey) -> u64 {
        self.acknowledged.get(&key).map_or(0, |(through, _)| *through)
    }

    pub(super) fn add(&mut self, zxid: Zxid, key: ClientKey, fingerprint: &RequestFingerprint) -> (ClientKey, u64) {
        let RequestId { sequence, acknowledged_through, .. } = fingerprint.id;
        self.pending.insert((key, sequence), PendingRequest { zxid, operation: fingerprint.operation });
        let (through, last) = self.acknowledged.entry(key).or_default();
        *through = acknowledged_through.max(*through);
        *last = zxid;
        (key, sequence)
    }

    /// Removes a request whose txn the tree now contains.
    pub(super) fn remove_applied(&mut self, zxid: Zxid, key: ClientKey, sequence: u64) {
        self.pending.remove(&(key, sequence));
        if self.acknowledged.get(&key).is_some_and(|(_, last)| *last <= zxid) {
            self.acknowledged.remove(&key);
        }
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.pending.is_empty() && self.acknowledged.is_empty()
    }

    pub(super) fn clear(&mut self) {
        self.pending.clear();
        self.acknowledged.clear();
    }
}

/// Refuses a write that seems new, if an earlier attempt may have left a result that is deleted by now. The time of
/// that attempt is inexact: it is by the clock of another server, and late by the time that the request has travelled.
pub(super) fn check_doubt(
    tree: &Tree,
    request: &PrepareRequest<'_>,
    fingerprint: &RequestFingerprint,
    txn_bytes_max: usize,
) -> Result<(), Error> {
    let Some(since_ms) = request.in_doubt_since_ms else { return Ok(()) };
    if request.session.is_some() {
        return Ok(());
    }
    if !tree.results.may_have_evicted(fingerprint, since_ms.saturating_sub(CLOCK_SKEW_MAX_MS), txn_bytes_max) {
        return Ok(());
    }
    let detail =
        "an earlier attempt at this write may have been applied, but results of that time are no longer stored";
    Err(Error::new(Code::RequestIdForgotten, detail))
}

fn reused(sequence: u64, zxid: Zxid) -> Error {
    let detail = format!("request id {sequence} was used for another operation, at zxid {zxid}");
    Error::new(Code::RequestIdReused, detail)
}

fn forgotten(sequence: u64, through: u64) -> Error {
    let detail =
        format!("the result of request {sequence} is no longer stored: results up to request {through} are deleted");
    Error::new(Code::RequestIdForgotten, detail)
}

pub(super) fn fingerprint(request: &PrepareRequest<'_>, id: RequestId) -> RequestFingerprint {
    let operation = operation_hash(request.op);
    if request.session.is_some() {
        return RequestFingerprint { id, caller: 0, operation };
    }
    let caller = acl::caller_hash(request.caller);
    let Some(tenant) = &request.caller.tenant else { return RequestFingerprint { id, caller, operation } };
    // The stored results of all callers of a tenant have a common limit. So the tenant takes the place of the caller,
    // whose hash becomes a part of the client id.
    let client = xxh3_128_with_seed(&id.client.to_le_bytes(), caller);
    RequestFingerprint { id: RequestId { client, ..id }, caller: acl::tenant_hash(tenant), operation }
}

fn operation_hash(op: &Update) -> u64 {
    let mut out = Vec::with_capacity(128);
    match op {
        Update::Write(op) => {
            out.put_u8(1);
            put_write(&mut out, op);
        }
        Update::Multi(ops) => {
            out.put_u8(2);
            out.put_u32_le(ops.len() as u32);
            for op in ops {
                put_write(&mut out, op);
            }
        }
        Update::DeleteTree { path, max } => {
            out.put_u8(3);
            codec::put_text(&mut out, path.as_str());
            out.put_u32_le(*max);
        }
        Update::OpenSession { timeout_ms, secret } => {
            out.put_u8(4);
            out.put_u32_le(*timeout_ms);
            out.put_slice(&secret.0);
        }
        Update::CloseSession => out.put_u8(5),
        // Requests with these operations have no id.
        Update::BindSession | Update::Restore(_) | Update::Tenant(_) | Update::Takeover(_) => out.put_u8(0),
    }
    xxh3_64(&out)
}

fn put_write(out: &mut Vec<u8>, op: &WriteOp) {
    match op {
        WriteOp::Create { path, data, acl, mode, parents } => {
            out.put_u8(1);
            codec::put_text(out, path.as_str());
            put_data(out, data.as_deref());
            put_acl(out, acl);
            put_mode(out, *mode);
            out.put_u8(u8::from(*parents));
        }
        WriteOp::Delete { path, precondition } => {
            out.put_u8(2);
            codec::put_text(out, path.as_str());
            put_precondition(out, *precondition);
        }
        WriteOp::SetData { path, data, precondition, create } => {
            out.put_u8(3);
            codec::put_text(out, path.as_str());
            put_data(out, data.as_deref());
            put_precondition(out, *precondition);
            out.put_u8(u8::from(create.is_some()));
            put_acl(out, create.as_deref().unwrap_or_default());
        }
        WriteOp::SetAcl { path, acl, precondition } => {
            out.put_u8(4);
            codec::put_text(out, path.as_str());
            put_acl(out, acl);
            put_precondition(out, *precondition);
        }
        WriteOp::Check { path, precondition } => {
            out.put_u8(5);
            codec::put_text(out, path.as_str());
            put_precondition(out, *precondition);
        }
    }
}

/// Data is represented by its hash.
fn put_data(out: &mut Vec<u8>, data: Option<&[u8]>) {
    out.put_u8(u8::from(data.is_some()));
    out.put_u128_le(data.map_or(0, xxh3_128));
}

fn put_acl(out: &mut Vec<u8>, acl: &[AclEntry]) {
    // The APIs add these entries, which differ between releases. Another server may have got another attempt.
    let acl = acl.iter().filter(|entry| !SubtreeEntry::INHERITING.iter().any(|instruction| instruction.is(entry)));
    out.put_u32_le(acl.clone().count() as u32);
    for AclEntry { perms, scheme, id } in acl {
        out.put_u32_le(perms.0);
        codec::put_text(out, scheme);
        codec::put_text(out, id);
    }
}

fn put_mode(out: &mut Vec<u8>, mode: CreateMode) {
    out.put_u8(u8::from(mode.is_sequential()));
    codec::put_kind(out, mode.kind(SessionId::NONE));
}

fn put_precondition(out: &mut Vec<u8>, precondition: Precondition) {
    match precondition {
        Precondition::None => out.put_u8(0),
        Precondition::Version(version) => {
            out.put_u8(1);
            out.put_i32_le(version);
        }
        Precondition::Mzxid(zxid) => {
            out.put_u8(2);
            out.put_u64_le(zxid.0);
        }
        Precondition::NotExists => out.put_u8(3),
    }
}
