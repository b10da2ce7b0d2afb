//! The header fields of the API, and their values.

use std::sync::LazyLock;

use bytes::{BufMut, Bytes};
use http::header::{CACHE_CONTROL, ETAG, HeaderMap, HeaderName, HeaderValue, VARY};
use quorate_client::{Stat, Timeline};
use quorate_json::Hex;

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

/// For `Cache-Control`: caches may store the response, and must revalidate it.
pub(crate) const NO_CACHE: HeaderValue = HeaderValue::from_static("no-cache");
/// For `Vary`.
pub(crate) const ACCEPT: HeaderValue = HeaderValue::from_static("accept");

/// Only ephemeral znodes have this field of [`STAT`].
const EPHEMERAL_OWNER: HeaderName = HeaderName::from_static("quorate-stat-ephemeral-owner");

/// The fields of a stat with their descriptions, in the order in which [`of_znode`] writes their values.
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
    (EPHEMERAL_OWNER, "The session that owns an ephemeral znode."),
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

/// Enough for two numbers and a separator.
const SHORT_VALUE_BYTES_MAX: usize = 48;
/// Enough for the values of a stat and an entity tag.
const ZNODE_VALUES_BYTES: usize = 256;

/// Appends a decimal number to `out`.
pub(crate) fn write_decimal(number: impl itoa::Integer, out: &mut impl BufMut) {
    out.put_slice(itoa::Buffer::new().format(number).as_bytes());
}

/// Returns a value of a few numbers, which `write` appends to its argument.
pub(crate) fn short_value(write: impl FnOnce(&mut &mut [u8])) -> HeaderValue {
    let mut text = [0; SHORT_VALUE_BYTES_MAX];
    let mut rest = &mut text[..];
    write(&mut rest);
    let length = SHORT_VALUE_BYTES_MAX - rest.len();
    HeaderValue::from_bytes(&text[..length]).expect("numbers are visible ASCII")
}

/// Returns the value of [`ZXID`].
pub(crate) fn zxid(cluster_id: u64, zxid: u64) -> HeaderValue {
    short_value(|text| {
        Hex(cluster_id).write(text);
        text.put_u8(b':');
        Hex(zxid).write(text);
    })
}

/// The fields that every znode has, of which the first ones still lack their values. To copy a map costs much less than
/// to hash all these names again.
static ZNODE_FIELDS: LazyLock<HeaderMap> = LazyLock::new(|| {
    let stat = STAT.into_iter().map(|(name, _)| name).filter(|name| *name != EPHEMERAL_OWNER);
    let blank = [ETAG].into_iter().chain(stat).map(|name| (name, HeaderValue::from_static("")));
    let mut fields = HeaderMap::with_capacity(2 * STAT.len());
    fields.extend(blank.chain([(CACHE_CONTROL, NO_CACHE), (VARY, ACCEPT)]));
    fields
});

/// Returns the fields with a znode's stat and with the entity tag of `representation`. Their values share one buffer.
pub(crate) fn of_znode(stat: &Stat, representation: Representation, timeline: Option<Timeline>) -> HeaderMap {
    let mut text = Vec::with_capacity(ZNODE_VALUES_BYTES);
    ZnodeTag::new(stat, timeline).write(representation, &mut text);
    let tag_end = [text.len()];
    let zxid_ends = [stat.czxid, stat.mzxid, stat.pzxid].map(|zxid| {
        Hex(zxid).write(&mut text);
        text.len()
    });
    let Stat { ctime_ms, mtime_ms, version, cversion, aversion, data_length, num_children, .. } = *stat;
    let numbers =
        [ctime_ms, mtime_ms, version.into(), cversion.into(), aversion.into(), data_length.into(), num_children.into()];
    let number_ends = numbers.map(|number| {
        write_decimal(number, &mut text);
        text.len()
    });
    let mut fields = ZNODE_FIELDS.clone();
    let text = Bytes::from(text);
    let mut start = 0;
    for (value, &end) in fields.values_mut().zip(tag_end.iter().chain(&zxid_ends).chain(&number_ends)) {
        *value = HeaderValue::from_maybe_shared(text.slice(start..end)).expect("numbers and tags are visible ASCII");
        start = end;
    }
    if stat.ephemeral_owner != 0 {
        fields.insert(EPHEMERAL_OWNER, short_value(|text| Hex(stat.ephemeral_owner).write(text)));
    }
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_field_of_a_znode_has_its_value() {
        let stat = Stat {
            czxid: 1,
            mzxid: 2,
            pzxid: 3,
            ctime_ms: 4,
            mtime_ms: 5,
            version: -6,
            cversion: 7,
            aversion: 8,
            ephemeral_owner: 9,
            data_length: 10,
            num_children: 11,
        };
        let fields = of_znode(&stat, Representation::Raw, None);
        assert_eq!(
            STAT.map(|(name, _)| fields[name].clone()),
            ["0x1", "0x2", "0x3", "4", "5", "-6", "7", "8", "0x9", "10", "11"]
        );
        assert_eq!([ETAG, CACHE_CONTROL, VARY].map(|name| fields[name].clone()), ["\"0x2\"", "no-cache", "accept"]);
        let persistent = of_znode(&Stat { ephemeral_owner: 0, ..stat }, Representation::Raw, None);
        assert_eq!((persistent.len(), persistent.get(EPHEMERAL_OWNER)), (fields.len() - 1, None));
    }

    #[test]
    fn largest_numbers_fit() {
        assert_eq!(zxid(u64::MAX, u64::MAX), "0xffffffffffffffff:0xffffffffffffffff");
    }
}
