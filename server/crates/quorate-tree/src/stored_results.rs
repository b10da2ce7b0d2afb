//! `StoredResults`: the results of writes with a request id. A repeated write gets the stored result and is not applied
//! again (RIFL, Lee et al., SOSP 2015).
//!
//! Four rules limit what is stored. They are the same on every server:
//! - Results that a client acknowledges with `acknowledged_through` are deleted.
//! - A client has at most [`limits::STORED_RESULTS_MAX`] results and [`CLIENT_BYTES_MAX`] bytes. The lowest sequences
//!   are deleted first. A repeated request whose result was deleted fails with `RequestIdForgotten`, and is never
//!   applied again.
//! - All callers without a session together have at most [`SESSIONLESS_MAX`] results and [`SESSIONLESS_BYTES_MAX`]
//!   bytes. The oldest are *evicted* first. This rule does not apply to the results of sessions, which are deleted when
//!   the session ends.
//! - Within a tenant, the callers without a session together have at most [`TENANT_MAX`] of these results, and
//!   [`TENANT_BYTES_MAX`] bytes. So the writes of one tenant do not delete the results of others.
//!
//! A repeated write whose result was evicted is refused while it is among the [`EvictedRequests`], and then seems new.
//! For clients that say when they first sent it, each server also notes up to which time it has evicted results.
//! Snapshots lack these times, so a server that loads one assumes each eviction that its results cannot rule out.

pub(crate) mod evicted_requests;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::sync::Arc;

use quorate_types::txn::RequestFingerprint;
use quorate_types::{SessionId, Zxid, limits};
use xxhash_rust::xxh3::{xxh3_128, xxh3_128_with_seed};

use self::evicted_requests::EvictedRequests;
use crate::digest::Digest;
use crate::paged_map::PagedMap;
use crate::reply;

/// Maximum number of results of all callers without a session.
pub(crate) const SESSIONLESS_MAX: usize = 100_000;

pub(crate) const SESSIONLESS_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Maximum number of results of the callers in one tenant that have no session.
pub(crate) const TENANT_MAX: usize = SESSIONLESS_MAX / 10;

/// The newest result is kept even if it is larger.
const TENANT_BYTES_MAX: usize = SESSIONLESS_BYTES_MAX / 10;

/// Maximum bytes of the results of one client. The result with the highest sequence is kept even if it is larger.
pub(crate) const CLIENT_BYTES_MAX: usize = 1024 * 1024;

/// By how much a result can be longer than its txn: it has a stat for each operation.
const STATS_BYTES_MAX: usize = limits::MULTI_OPS_MAX * 128;

/// Identifies a client, whose requests have their own sequence numbers: by the session or, without a session, by the
/// caller and the client id in the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ClientKey {
    /// If this is set, the other fields are 0.
    pub(crate) session: SessionId,
    /// [`RequestFingerprint::caller`].
    pub(crate) caller: u64,
    pub(crate) client: u128,
}

impl ClientKey {
    pub(crate) fn new(session: SessionId, fingerprint: &RequestFingerprint) -> ClientKey {
        if session.is_some() {
            ClientKey::of_session(session)
        } else {
            ClientKey { session, caller: fingerprint.caller, client: fingerprint.id.client }
        }
    }

    pub(crate) fn of_session(session: SessionId) -> ClientKey {
        ClientKey { session, caller: 0, client: 0 }
    }

    fn to_bytes(self) -> [u8; 32] {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&self.session.0.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.caller.to_le_bytes());
        bytes[16..].copy_from_slice(&self.client.to_le_bytes());
        bytes
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredResult {
    pub(crate) sequence: u64,
    pub(crate) zxid: Zxid,
    /// [`RequestFingerprint::operation`].
    pub(crate) operation: u64,
    /// An encoded [`quorate_types::Reply`].
    pub(crate) reply: Box<[u8]>,
}

/// The bytes that count for a result with this encoded reply.
pub(crate) fn memory_of(reply: &[u8]) -> usize {
    size_of::<StoredResult>() + reply.len()
}

impl StoredResult {
    fn bytes(&self) -> usize {
        memory_of(&self.reply)
    }

    pub(crate) fn digest_term(&self, key: ClientKey) -> u128 {
        let mut bytes = [0; 32 + 3 * 8];
        bytes[..32].copy_from_slice(&key.to_bytes());
        bytes[32..40].copy_from_slice(&self.sequence.to_le_bytes());
        bytes[40..48].copy_from_slice(&self.zxid.0.to_le_bytes());
        bytes[48..].copy_from_slice(&self.operation.to_le_bytes());
        let head = xxh3_128(&bytes);
        head.wrapping_add(xxh3_128_with_seed(&self.reply, head as u64))
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ClientResults {
    /// Requests up to this sequence are never applied again, even if their results are no longer stored.
    pub(crate) forgotten_through: u64,
    /// Sorted by sequence.
    pub(crate) results: VecDeque<StoredResult>,
    bytes: usize,
}

impl ClientResults {
    pub(crate) fn new(forgotten_through: u64) -> ClientResults {
        ClientResults { forgotten_through, ..ClientResults::default() }
    }

    pub(crate) fn digest_term(&self, key: ClientKey) -> u128 {
        // An arbitrary number. A change of it would change the digests.
        const SEED: u64 = 0x666f_7267_6f74_7465;
        xxh3_128_with_seed(&key.to_bytes(), self.forgotten_through ^ SEED)
    }

    fn find(&self, sequence: u64) -> Result<usize, usize> {
        // Nearly every request is newer than all results, and each step of a search would miss the processor's cache.
        if self.results.back().is_none_or(|newest| newest.sequence < sequence) {
            return Err(self.results.len());
        }
        self.results.binary_search_by_key(&sequence, |result| result.sequence)
    }
}

#[derive(Debug, PartialEq)]
pub(crate) enum RequestLookup<'a> {
    /// The request is new.
    New,
    /// The request was applied, with this result.
    Done(&'a StoredResult),
    /// The id was used for another operation, with this result.
    Reused(&'a StoredResult),
    /// The result is no longer stored.
    Forgotten,
    /// The request was applied, but its result has made room for those of other clients.
    Evicted,
}

/// A snapshot that is being written shares the clients' results, which are copied when they change.
#[derive(Debug, Default)]
pub(crate) struct StoredResults {
    clients: PagedMap<ClientKey, Arc<ClientResults>>,
    /// Results of callers without a session, by zxid. A txn has at most one request.
    sessionless: BTreeMap<Zxid, Sessionless>,
    sessionless_bytes: usize,
    evicted: EvictedRequests,
    /// The time of the last result that the limits of all callers have evicted.
    evicted_ms: Option<i64>,
    before_snapshot: Option<PossibleEviction>,
    /// The part of `sessionless` that belongs to each registered tenant, by the hash of the tenant.
    by_tenant: BTreeMap<u64, TenantResults>,
    count: usize,
    bytes: usize,
}

#[derive(Clone, Copy, Debug)]
struct Sessionless {
    key: ClientKey,
    sequence: u64,
    /// The timestamp of the txn, or a later one.
    time_ms: i64,
}

/// The limits of all callers may have evicted results up to `time_ms`, if one result can have `result_bytes`.
#[derive(Clone, Copy, Debug)]
struct PossibleEviction {
    time_ms: i64,
    result_bytes: usize,
}

#[derive(Debug, Default)]
struct TenantResults {
    zxids: BTreeSet<Zxid>,
    bytes: usize,
    /// The time of the last result that the tenant's limits have evicted.
    evicted_ms: Option<i64>,
}

impl TenantResults {
    fn add(&mut self, result: &StoredResult) {
        self.zxids.insert(result.zxid);
        self.bytes += result.bytes();
    }

    fn remove(&mut self, result: &StoredResult) {
        self.zxids.remove(&result.zxid);
        self.bytes -= result.bytes();
    }

    /// The result to delete, if there are too many.
    fn surplus(&self) -> Option<Zxid> {
        let is_too_large = self.bytes > TENANT_BYTES_MAX && self.zxids.len() > 1;
        if is_too_large || self.zxids.len() > TENANT_MAX { self.zxids.first().copied() } else { None }
    }
}

impl StoredResults {
    pub(crate) fn lookup(&self, key: ClientKey, fingerprint: &RequestFingerprint) -> RequestLookup<'_> {
        let without_result = || match self.evicted.contains(key, fingerprint.id.sequence, fingerprint.operation) {
            true => RequestLookup::Evicted,
            false => RequestLookup::New,
        };
        let Some(client) = self.clients.get(&key) else { return without_result() };
        match client.find(fingerprint.id.sequence) {
            Ok(at) if client.results[at].operation == fingerprint.operation => RequestLookup::Done(&client.results[at]),
            Ok(at) => RequestLookup::Reused(&client.results[at]),
            Err(_) if fingerprint.id.sequence <= client.forgotten_through => RequestLookup::Forgotten,
            Err(_) => without_result(),
        }
    }

    /// Whether a request without a session and without a result may have had one, from `since_ms` or later.
    pub(crate) fn may_have_evicted(
        &self,
        fingerprint: &RequestFingerprint,
        since_ms: i64,
        txn_bytes_max: usize,
    ) -> bool {
        let possible = self.before_snapshot.filter(|it| it.result_bytes <= txn_bytes_max + STATS_BYTES_MAX);
        let key = ClientKey::new(SessionId::NONE, fingerprint);
        let of_tenant = self.by_tenant.get(&key.caller).and_then(|tenant| tenant.evicted_ms);
        // Had the request been applied, it would have deleted the results that it acknowledges.
        let oldest = self.clients.get(&key).and_then(|client| client.results.front());
        let is_new = oldest.is_some_and(|result| result.sequence <= fingerprint.id.acknowledged_through);
        !is_new && self.evicted_ms.max(of_tenant).max(possible.map(|it| it.time_ms)) >= Some(since_ms)
    }

    pub(crate) fn forgotten_through(&self, key: ClientKey) -> u64 {
        self.clients.get(&key).map_or(0, |client| client.forgotten_through)
    }

    /// The bytes of a client's results.
    pub(crate) fn bytes_of(&self, key: ClientKey) -> usize {
        self.clients.get(&key).map_or(0, |client| client.bytes)
    }

    /// The bytes of a client's results whose sequences are greater than `after`, and at most `through`.
    pub(crate) fn bytes_in(&self, key: ClientKey, after: u64, through: u64) -> usize {
        let results = self.clients.get(&key).into_iter().flat_map(|client| &client.results);
        results.filter(|result| after < result.sequence && result.sequence <= through).map(StoredResult::bytes).sum()
    }

    /// Stores the result of an applied request, and deletes results by the rules above.
    pub(crate) fn store(
        &mut self,
        digest: &mut Digest,
        key: ClientKey,
        fingerprint: &RequestFingerprint,
        result: StoredResult,
        time_ms: i64,
    ) {
        self.forget_through(digest, key, fingerprint.id.acknowledged_through);
        self.insert(digest, key, result, time_ms);
        self.trim_client(digest, key);
        while let Some(zxid) = self.by_tenant.get(&key.caller).and_then(TenantResults::surplus) {
            let time_ms = self.evict(digest, zxid);
            self.by_tenant.entry(key.caller).or_default().evicted_ms = Some(time_ms);
        }
        while self.sessionless.len() > SESSIONLESS_MAX || self.sessionless_bytes > SESSIONLESS_BYTES_MAX {
            let Some(zxid) = self.sessionless.first_key_value().map(|(zxid, _)| *zxid) else { break };
            self.evicted_ms = Some(self.evict(digest, zxid));
        }
    }

    /// Begins to limit the results of a tenant, whose hash is `tenant`.
    pub(crate) fn add_tenant(&mut self, tenant: u64) {
        let key = |client| ClientKey { session: SessionId::NONE, caller: tenant, client };
        let mut results = TenantResults::default();
        for (_, client) in self.clients.iter_from(key(0)).take_while(|(other, _)| **other <= key(u128::MAX)) {
            for result in &client.results {
                results.add(result);
            }
        }
        self.by_tenant.insert(tenant, results);
    }

    pub(crate) fn remove_tenant(&mut self, tenant: u64) {
        self.by_tenant.remove(&tenant);
    }

    /// Adds a client from a snapshot. Its results are sorted.
    pub(crate) fn add_client(&mut self, digest: &mut Digest, key: ClientKey, client: ClientResults) {
        let ClientResults { forgotten_through, results, bytes: _ } = client;
        self.raise_forgotten(digest, key, forgotten_through);
        for result in results {
            let time_ms = reply::decode(&result.reply).ok().and_then(|reply| reply::time_ms(result.zxid, &reply));
            self.insert(digest, key, result, time_ms.unwrap_or(i64::MAX));
        }
    }

    /// Call this after the clients and tenants of a snapshot are added. A result whose reply shows no time gets that of
    /// the next one, and all evicted results were older than those that are left.
    pub(crate) fn estimate_times(&mut self, mut next_ms: i64) {
        for result in self.sessionless.values_mut().rev() {
            result.time_ms = result.time_ms.min(next_ms);
            next_ms = result.time_ms;
        }
        // A single result can evict all others of its tenant, and the next write evicts it without a trace.
        for tenant in self.by_tenant.values_mut() {
            tenant.evicted_ms = tenant.zxids.first().map(|oldest| self.sessionless[oldest].time_ms);
        }
        self.before_snapshot = self.possible_eviction();
    }

    /// An eviction needs all space. Since then, only tenants and clients that have forgotten results can have freed
    /// some, each at most the bytes of the longest result. The evicted result itself counts as one more of them.
    fn possible_eviction(&self) -> Option<PossibleEviction> {
        let time_ms = self.sessionless.values().next()?.time_ms;
        let clients = self.clients.iter().filter(|(key, client)| {
            !key.session.is_some() && client.forgotten_through > 0 && !self.by_tenant.contains_key(&key.caller)
        });
        let freeing = 1 + clients.count() + self.by_tenant.values().filter(|tenant| !tenant.zxids.is_empty()).count();
        let fills_by_count = self.sessionless.len() + freeing * TENANT_MAX > SESSIONLESS_MAX;
        let free_bytes = if fills_by_count { 0 } else { SESSIONLESS_BYTES_MAX.saturating_sub(self.sessionless_bytes) };
        Some(PossibleEviction { time_ms, result_bytes: free_bytes / freeing })
    }

    pub(crate) fn close_session(&mut self, digest: &mut Digest, session: SessionId) {
        let key = ClientKey::of_session(session);
        let Some(client) = self.clients.remove(&key) else { return };
        for result in &client.results {
            digest.subtract(result.digest_term(key));
        }
        digest.subtract(client.digest_term(key));
        self.count -= client.results.len();
        self.bytes -= client.bytes;
    }

    /// Removes all results from a digest.
    pub(crate) fn subtract_all(&self, digest: &mut Digest) {
        for (key, client) in self.clients.iter() {
            for result in &client.results {
                digest.subtract(result.digest_term(*key));
            }
            digest.subtract(client.digest_term(*key));
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.count
    }

    pub(crate) fn contains(&self, key: ClientKey) -> bool {
        self.clients.get(&key).is_some()
    }

    /// Whether there is a result of a caller without a session for the txn at `zxid`.
    pub(crate) fn has_sessionless_at(&self, zxid: Zxid) -> bool {
        self.sessionless.contains_key(&zxid)
    }

    /// All results, shared, sorted by client.
    pub(crate) fn share(&self) -> PagedMap<ClientKey, Arc<ClientResults>> {
        self.clients.clone()
    }

    /// Estimated length of all allocations.
    pub(crate) fn allocated_bytes(&self) -> usize {
        let client_bytes = self.clients.len() * (size_of::<ClientKey>() + size_of::<ClientResults>());
        self.bytes + client_bytes + self.evicted.allocated_bytes()
    }

    fn forget_through(&mut self, digest: &mut Digest, key: ClientKey, through: u64) {
        let is_acknowledged = |result: &StoredResult| result.sequence <= through;
        while self.clients.get(&key).is_some_and(|client| client.results.front().is_some_and(is_acknowledged)) {
            self.remove(digest, key, |_| Some(0));
        }
        if through > 0 {
            self.raise_forgotten(digest, key, through);
        }
    }

    fn raise_forgotten(&mut self, digest: &mut Digest, key: ClientKey, through: u64) {
        let client = self.client_mut(digest, key);
        if client.forgotten_through < through {
            digest.subtract(client.digest_term(key));
            client.forgotten_through = through;
            digest.add(client.digest_term(key));
        }
    }

    fn insert(&mut self, digest: &mut Digest, key: ClientKey, result: StoredResult, time_ms: i64) {
        digest.add(result.digest_term(key));
        if !key.session.is_some() {
            let before = self.sessionless.insert(result.zxid, Sessionless { key, sequence: result.sequence, time_ms });
            assert!(before.is_none(), "two requests share the zxid {}", result.zxid);
            self.sessionless_bytes += result.bytes();
            if let Some(tenant) = self.by_tenant.get_mut(&key.caller) {
                tenant.add(&result);
            }
        }
        self.bytes += result.bytes();
        let client = self.client_mut(digest, key);
        client.bytes += result.bytes();
        let Err(at) = client.find(result.sequence) else { panic!("request {} is applied twice", result.sequence) };
        client.results.insert(at, result);
        self.count += 1;
    }

    fn trim_client(&mut self, digest: &mut Digest, key: ClientKey) {
        let is_too_large = |client: &ClientResults| {
            let too_many = client.results.len() > limits::STORED_RESULTS_MAX;
            too_many || (client.bytes > CLIENT_BYTES_MAX && client.results.len() > 1)
        };
        while let Some(client) = self.clients.get(&key).filter(|client| is_too_large(client)) {
            let through = client.results[0].sequence;
            self.remove(digest, key, |_| Some(0));
            self.raise_forgotten(digest, key, through);
        }
    }

    /// Removes the result of the txn at `zxid`, whose caller had no session. Returns its time.
    fn evict(&mut self, digest: &mut Digest, zxid: Zxid) -> i64 {
        let Sessionless { key, sequence, time_ms } =
            *self.sessionless.get(&zxid).expect("only results that exist are removed");
        let result = self.remove(digest, key, |client| client.find(sequence).ok());
        self.evicted.add(key, sequence, result.operation);
        time_ms
    }

    /// Removes a result. A client without a session is removed with its last result.
    fn remove(
        &mut self,
        digest: &mut Digest,
        key: ClientKey,
        index: impl FnOnce(&ClientResults) -> Option<usize>,
    ) -> StoredResult {
        let client = self.client_mut(digest, key);
        let result =
            index(client).and_then(|at| client.results.remove(at)).expect("only results that exist are removed");
        client.bytes -= result.bytes();
        // The limits count only the results, so the room for deleted ones must not stay.
        if client.results.capacity() > 4 * (client.results.len() + 2) {
            client.results.shrink_to(2 * (client.results.len() + 2));
        }
        let is_empty = client.results.is_empty();
        digest.subtract(result.digest_term(key));
        self.count -= 1;
        self.bytes -= result.bytes();
        if !key.session.is_some() {
            self.sessionless.remove(&result.zxid);
            self.sessionless_bytes -= result.bytes();
            if let Some(tenant) = self.by_tenant.get_mut(&key.caller) {
                tenant.remove(&result);
            }
            if is_empty {
                let client = self.clients.remove(&key).expect("the client had a result");
                digest.subtract(client.digest_term(key));
            }
        }
        result
    }

    fn client_mut(&mut self, digest: &mut Digest, key: ClientKey) -> &mut ClientResults {
        let client = self.clients.get_or_insert_with(key, || {
            let client = ClientResults::default();
            digest.add(client.digest_term(key));
            Arc::new(client)
        });
        Arc::make_mut(client)
    }
}
