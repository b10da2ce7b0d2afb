//! Entity tags of znodes and ACLs, and conditional reads (RFC 9110, section 13).
//!
//! The tag of a znode is based on the mzxid: unlike a version, an mzxid never recurs after a znode is deleted and
//! created again. The raw representation is only the data, so its tag is only the mzxid. The envelope includes the
//! stat, which changes with the znode's children and ACL, so its tag adds the pzxid and the aversion. A condition on a
//! write is about the data: the leader compares the mzxid, with which both tags begin. Responses with an ACL also show
//! the stat: their tags are those of envelopes, with a prefix.
//!
//! Every tag ends with the id of the [timeline]. Clients may build a tag without this id from the mzxid in a stat.
//! Only `If-Match` accepts that.

mod list;

use bytes::BufMut;
use http::header::{HeaderMap, HeaderValue, IF_MATCH, IF_NONE_MATCH};
use quorate_client::{Stat, Timeline};
use quorate_json::Hex;

pub(crate) use self::list::{Tags, compressed_tag};
use crate::condition::timeline;
use crate::header::write_decimal;

/// The parts of a stat that determine an entity tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ZnodeTag {
    pub(crate) mzxid: u64,
    pub(crate) pzxid: u64,
    pub(crate) aversion: i32,
    /// The timeline of the zxids, if known.
    pub(crate) timeline: Option<Timeline>,
}

/// A representation of a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Representation {
    /// Only the data.
    Raw,
    /// JSON with the data and the stat.
    Envelope,
}

impl ZnodeTag {
    pub(crate) fn new(stat: &Stat, timeline: Option<Timeline>) -> ZnodeTag {
        ZnodeTag { mzxid: stat.mzxid, pzxid: stat.pzxid, aversion: stat.aversion, timeline }
    }

    pub(crate) fn timeline_id(self) -> Option<u64> {
        self.timeline.map(|timeline| timeline.id)
    }

    /// Appends the entity tag of a representation to `out`, with quotes.
    pub(crate) fn write(self, representation: Representation, out: &mut impl BufMut) {
        out.put_u8(b'"');
        Hex(self.mzxid).write(out);
        if representation == Representation::Envelope {
            out.put_u8(b'-');
            Hex(self.pzxid).write(out);
            out.put_u8(b'-');
            write_decimal(self.aversion, out);
        }
        timeline::write(self.timeline_id(), out);
        out.put_u8(b'"');
    }

    /// Returns the entity tag of a representation, without quotes.
    fn text(self, representation: Representation) -> String {
        let mut quoted = Vec::with_capacity(64);
        self.write(representation, &mut quoted);
        String::from_utf8_lossy(&quoted[1..quoted.len() - 1]).into_owned()
    }

    /// Whether `If-None-Match` matches this representation, so that the response is 304.
    pub(crate) fn is_not_modified(self, representation: Representation, headers: &HeaderMap) -> bool {
        is_not_modified(|| self.text(representation), headers)
    }

    /// Whether `If-Match` is absent or matches this representation. Otherwise the response is 412.
    pub(crate) fn satisfies_if_match(self, representation: Representation, headers: &HeaderMap) -> bool {
        match Tags::parse(headers, &IF_MATCH) {
            None | Some(Tags::Any) => true,
            Some(Tags::List(tags)) => {
                let current = self.text(representation);
                let (without_timeline, _) = timeline::split(&current);
                tags.iter().any(|tag| !tag.is_weak && (tag.opaque == current || tag.opaque == without_timeline))
            }
            Some(Tags::Malformed) => false,
        }
    }
}

/// Whether `If-None-Match` matches the tag `current`.
fn is_not_modified(current: impl FnOnce() -> String, headers: &HeaderMap) -> bool {
    match Tags::parse(headers, &IF_NONE_MATCH) {
        Some(Tags::Any) => true,
        // Weak comparison: caches may weaken tags.
        Some(Tags::List(tags)) => {
            let current = current();
            tags.iter().any(|tag| tag.opaque == current)
        }
        None | Some(Tags::Malformed) => false,
    }
}

/// The entity tag of a response with an ACL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AclTag(ZnodeTag);

impl AclTag {
    /// Prefix that distinguishes these tags from those of znodes.
    const PREFIX: &str = "acl-";

    pub(crate) fn new(stat: &Stat, timeline: Option<Timeline>) -> AclTag {
        AclTag(ZnodeTag::new(stat, timeline))
    }

    /// Returns the tag with quotes.
    pub(crate) fn header(self) -> HeaderValue {
        HeaderValue::try_from(format!("\"{}\"", self.text())).expect("digits and letters are visible ASCII")
    }

    /// Whether `If-None-Match` matches this response, so that the status is 304.
    pub(crate) fn is_not_modified(self, headers: &HeaderMap) -> bool {
        is_not_modified(|| self.text(), headers)
    }

    fn text(self) -> String {
        format!("{}{}", AclTag::PREFIX, self.0.text(Representation::Envelope))
    }

    /// Returns the aversion in a tag, and the timeline if the tag names one.
    pub(crate) fn parse(text: &str) -> Option<(i32, Option<u64>)> {
        let (text, timeline) = timeline::split(text);
        let zxids_and_aversion = text.strip_prefix(AclTag::PREFIX)?;
        // The aversion follows the last zxid.
        let last_zxid = zxids_and_aversion.rfind("0x")?;
        let (zxid, aversion) = zxids_and_aversion[last_zxid..].split_once('-')?;
        Hex::parse(zxid).and(aversion.parse().ok()).map(|aversion| (aversion, timeline))
    }
}

#[cfg(test)]
mod tests {
    use http::header::HeaderName;

    use super::*;

    const TAG: ZnodeTag = ZnodeTag { mzxid: 0x1_0000_0002, pzxid: 0x1_0000_0005, aversion: 3, timeline: None };

    fn headers(lines: &[(HeaderName, &'static str)]) -> HeaderMap {
        lines.iter().map(|(name, value)| (name.clone(), HeaderValue::from_static(value))).collect()
    }

    fn tag(representation: Representation) -> String {
        let mut out = Vec::new();
        TAG.write(representation, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn tags_differ_by_representation() {
        assert_eq!(tag(Representation::Raw), r#""0x100000002""#);
        assert_eq!(tag(Representation::Envelope), r#""0x100000002-0x100000005-3""#);
    }

    #[test]
    fn if_none_match_compares_weakly() {
        let check = |representation, value: &'static str, expected: bool| {
            assert_eq!(
                TAG.is_not_modified(representation, &headers(&[(IF_NONE_MATCH, value)])),
                expected,
                "{representation:?} {value}"
            );
        };
        check(Representation::Raw, "*", true);
        check(Representation::Raw, r#""0x100000002""#, true);
        check(Representation::Raw, r#"W/"0x100000002""#, true);
        check(Representation::Raw, r#""x", "0x100000002""#, true);
        check(Representation::Raw, r#""a,b" ,W/"c","0x100000002""#, true);
        check(Representation::Raw, r#""0x100000002-gzip""#, true);
        check(Representation::Raw, r#""0x100000003""#, false);
        check(Representation::Raw, r#""0x100000002-0x100000005-3""#, false);
        check(Representation::Raw, "0x100000002", false);
        check(Representation::Envelope, r#""0x100000002-0x100000005-3""#, true);
        check(Representation::Envelope, r#"W/"0x100000002-0x100000005-3-gzip""#, true);
        check(Representation::Envelope, r#""0x100000002-0x100000005-4""#, false);
        check(Representation::Envelope, r#""0x100000002""#, false);
        assert!(!TAG.is_not_modified(Representation::Raw, &HeaderMap::new()));
        let lines = headers(&[(IF_NONE_MATCH, r#""x""#), (IF_NONE_MATCH, r#""0x100000002""#)]);
        assert!(TAG.is_not_modified(Representation::Raw, &lines));
    }

    #[test]
    fn acl_tag_covers_the_whole_stat() {
        let tag = AclTag(TAG);
        assert_eq!(tag.header(), r#""acl-0x100000002-0x100000005-3""#);
        let is_match = |value: &'static str| tag.is_not_modified(&headers(&[(IF_NONE_MATCH, value)]));
        assert!(is_match(r#""acl-0x100000002-0x100000005-3""#) && is_match(r#"W/"acl-0x100000002-0x100000005-3""#));
        assert!(is_match("*"));
        for other in [
            r#""acl-0x100000003-0x100000005-3""#,
            r#""acl-0x100000002-0x100000006-3""#,
            r#""acl-0x100000002-0x100000005-4""#,
            r#""0x100000002-0x100000005-3""#,
            r#""acl-0x100000002-3""#,
        ] {
            assert!(!is_match(other), "{other}");
        }
    }

    #[test]
    fn acl_tag_has_an_aversion() {
        for (text, expected) in [
            ("acl-0x100000002-0x100000005-3", Some((3, None))),
            ("acl-0x2-0x5--7-00000000000000ab", Some((-7, Some(0xab)))),
            ("acl-0x2-3", Some((3, None))),
            ("acl-3", None),
            ("0x2-0x5-3", None),
        ] {
            assert_eq!(AclTag::parse(text), expected, "{text}");
        }
    }

    #[test]
    fn if_match_compares_strongly() {
        let check = |value: &'static str, expected: bool| {
            assert_eq!(
                TAG.satisfies_if_match(Representation::Raw, &headers(&[(IF_MATCH, value)])),
                expected,
                "{value}"
            );
        };
        check("*", true);
        check(r#""0x100000002""#, true);
        check(r#""0x1", "0x100000002""#, true);
        check(r#"W/"0x100000002""#, false);
        check(r#""0x1""#, false);
        check("nonsense", false);
        assert!(TAG.satisfies_if_match(Representation::Raw, &HeaderMap::new()));
        // Clients can build this tag from a stat.
        let without_timeline = headers(&[(IF_MATCH, r#""0x100000002""#)]);
        assert!(
            ZnodeTag { timeline: Some(Timeline { id: 1, unnamed_zxid: 0 }), ..TAG }
                .satisfies_if_match(Representation::Raw, &without_timeline)
        );
    }

    #[test]
    fn tag_of_another_timeline_does_not_match() {
        const ID: u64 = 0xab;
        let on = |id| ZnodeTag { timeline: Some(Timeline { id, unnamed_zxid: 0 }), ..TAG };
        let is_match = |tag: ZnodeTag, value: &'static str| {
            tag.is_not_modified(Representation::Raw, &headers(&[(IF_NONE_MATCH, value)]))
        };
        assert_eq!(on(ID).text(Representation::Raw), "0x100000002-00000000000000ab");
        assert_eq!(on(ID).text(Representation::Envelope), "0x100000002-0x100000005-3-00000000000000ab");
        assert!(is_match(on(ID), r#""0x100000002-00000000000000ab-gzip""#));
        assert!(!is_match(on(ID + 1), r#""0x100000002-00000000000000ab""#));
        assert!(!is_match(on(ID), r#""0x100000002""#));
        let acl = AclTag(on(ID));
        assert_eq!(acl.header(), r#""acl-0x100000002-0x100000005-3-00000000000000ab""#);
        assert!(!acl.is_not_modified(&headers(&[(IF_NONE_MATCH, r#""acl-0x100000002-0x100000005-3""#)])));
    }
}
