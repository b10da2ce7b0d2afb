//! The header fields of the API, and `HeaderBlock`, which writes several of them with one allocation for all values.

pub(crate) mod decimal;

use bytes::{Bytes, BytesMut};
use http::header::{ETAG, HeaderMap, HeaderName, HeaderValue};
use quorate_client::{Stat, Timeline};
use quorate_json::Hex;
use smallvec::SmallVec;

use self::decimal::{write_decimal, write_signed};
use crate::condition::etag::{Representation, ZnodeTag};

/// On responses: cluster id and zxid of the state that the response shows, `0x<cluster id>:0x<zxid>`. Missing until a
/// server has replied.
pub(crate) const ZXID: HeaderName = HeaderName::from_static("quorate-zxid");
/// On requests: [`ZXID`] of an earlier response. The new response must show that state or a later one.
pub(crate) const MIN_ZXID: HeaderName = HeaderName::from_static("quorate-min-zxid");
/// The session that the request belongs to.
pub(crate) const SESSION: HeaderName = HeaderName::from_static("quorate-session");
/// Proves ownership of the session.
pub(crate) const SESSION_SECRET: HeaderName = HeaderName::from_static("quorate-session-secret");
/// On requests: the lock to renew or release. Contains the secret of a session.
pub(crate) const HOLD: HeaderName = HeaderName::from_static("quorate-hold");
/// On requests: the tenant that the caller chooses. See [`crate::caller::chosen_tenant`].
pub(crate) const TENANT: HeaderName = HeaderName::from_static("quorate-tenant");
pub(crate) const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// On a repeated write: the time since its first attempt with this [`IDEMPOTENCY_KEY`].
pub(crate) const IN_DOUBT_MS: HeaderName = HeaderName::from_static("quorate-in-doubt-ms");
/// Preferred content of a write's response (RFC 7240).
pub(crate) const PREFER: HeaderName = HeaderName::from_static("prefer");
/// The applied part of [`PREFER`].
pub(crate) const PREFERENCE_APPLIED: HeaderName = HeaderName::from_static("preference-applied");
/// Identifies the request in logs.
pub(crate) const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// On requests: the id of the last event that the client received from an interrupted event stream.
pub(crate) const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
/// On responses: number of znodes that a delete removed.
pub(crate) const DELETED: HeaderName = HeaderName::from_static("quorate-deleted");
/// On responses: the znode's data is null, as opposed to empty.
pub(crate) const DATA_NULL: HeaderName = HeaderName::from_static("quorate-data-null");

/// For `Cache-Control`: the response is valid only for this caller and this moment.
pub(crate) const NO_STORE: HeaderValue = HeaderValue::from_static("no-store");

/// The fields of a stat with their descriptions, in the order of [`HeaderBlock::push_stat`].
pub(crate) const STAT: [(HeaderName, &str); 11] = [
    (HeaderName::from_static("quorate-stat-czxid"), "The txn that created the znode, `0x..`."),
    (HeaderName::from_static("quorate-stat-mzxid"), "The txn that last changed the znode's data, `0x..`."),
    (
        HeaderName::from_static("quorate-stat-pzxid"),
        "The txn that last created or deleted a child of the znode, `0x..`.",
    ),
    (
        HeaderName::from_static("quorate-stat-ctime-ms"),
        "Time of the znode's creation, in milliseconds since the Unix epoch.",
    ),
    (
        HeaderName::from_static("quorate-stat-mtime-ms"),
        "Time of the last change of the znode's data, in milliseconds since the Unix epoch.",
    ),
    (HeaderName::from_static("quorate-stat-version"), "Number of changes of the data since the znode's creation."),
    (HeaderName::from_static("quorate-stat-cversion"), "Number of creations and deletions of the znode's children."),
    (HeaderName::from_static("quorate-stat-aversion"), "Number of changes of the ACL since the znode's creation."),
    (HeaderName::from_static("quorate-stat-ephemeral-owner"), "The session that owns an ephemeral znode."),
    (HeaderName::from_static("quorate-stat-data-length"), "Size of the znode's data in bytes; 0 for null data."),
    (HeaderName::from_static("quorate-stat-num-children"), "Number of the znode's children."),
];

/// Returns the value of a header that must not be repeated; `None` if the header is missing. The error is the detail of
/// a problem.
pub(crate) fn read_single<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Result<Option<&'a str>, String> {
    let mut lines = headers.get_all(name).iter();
    let Some(first) = lines.next() else { return Ok(None) };
    match (first.to_str(), lines.next()) {
        (Ok(text), None) => Ok(Some(text)),
        _ => Err(format!("the header {name} must be one line of ASCII text")),
    }
}

/// Maximum number of fields in a block.
const FIELDS_MAX: usize = 14;
/// Typical total size of the values in a block.
const VALUE_BYTES: usize = 256;

/// Header fields whose values share one buffer.
pub(crate) struct HeaderBlock {
    text: BytesMut,
    /// Each field with the end of its value in `text`. The next value begins there.
    fields: SmallVec<[(HeaderName, usize); FIELDS_MAX]>,
}

impl HeaderBlock {
    pub(crate) fn new() -> HeaderBlock {
        HeaderBlock { text: BytesMut::with_capacity(VALUE_BYTES), fields: SmallVec::new() }
    }

    /// Adds the field [`ZXID`].
    pub(crate) fn push_zxid(&mut self, cluster_id: u64, zxid: u64) {
        Hex(cluster_id).write(&mut self.text);
        self.text.extend_from_slice(b":");
        self.push_hex(ZXID, zxid);
    }

    /// Adds a stat and the entity tag of `representation`.
    pub(crate) fn push_stat(&mut self, stat: &Stat, representation: Representation, timeline: Option<Timeline>) {
        ZnodeTag::new(stat, timeline).write(representation, &mut self.text);
        self.end_value(ETAG);
        let [czxid, mzxid, pzxid, ctime, mtime, version, cversion, aversion, owner, length, children] =
            STAT.map(|(name, _)| name);
        self.push_hex(czxid, stat.czxid);
        self.push_hex(mzxid, stat.mzxid);
        self.push_hex(pzxid, stat.pzxid);
        self.push_signed(ctime, stat.ctime_ms);
        self.push_signed(mtime, stat.mtime_ms);
        self.push_signed(version, stat.version.into());
        self.push_signed(cversion, stat.cversion.into());
        self.push_signed(aversion, stat.aversion.into());
        if stat.ephemeral_owner != 0 {
            self.push_hex(owner, stat.ephemeral_owner);
        }
        self.push_decimal(length, stat.data_length.into());
        self.push_decimal(children, stat.num_children.into());
    }

    /// Adds a field with a decimal number.
    pub(crate) fn push_decimal(&mut self, name: HeaderName, number: u64) {
        write_decimal(number, &mut self.text);
        self.end_value(name);
    }

    /// Inserts all fields into `headers`.
    pub(crate) fn insert_into(self, headers: &mut HeaderMap) {
        let text: Bytes = self.text.freeze();
        headers.reserve(self.fields.len());
        let mut start = 0;
        for (name, end) in self.fields {
            let value =
                HeaderValue::from_maybe_shared(text.slice(start..end)).expect("numbers and tags are visible ASCII");
            headers.insert(name, value);
            start = end;
        }
    }

    fn push_hex(&mut self, name: HeaderName, number: u64) {
        Hex(number).write(&mut self.text);
        self.end_value(name);
    }

    fn push_signed(&mut self, name: HeaderName, number: i64) {
        write_signed(number, &mut self.text);
        self.end_value(name);
    }

    /// Ends the current value, which belongs to the field `name`.
    fn end_value(&mut self, name: HeaderName) {
        self.fields.push((name, self.text.len()));
    }
}
