//! `Znode`: a znode in memory. It has 80 bytes, and an allocation for its name and data. A large value has
//! its own allocation, which readers share.

use alloc::boxed::Box;
use alloc::sync::Arc;
use bytes::{Buf, Bytes};
use quorate_types::{NodeKind, SHARED_VALUE_BYTES, SessionId, Stat, Zxid};

use crate::acl_table::AclId;
use crate::children::Children;
use crate::shared_values::{SHARING_BYTES, SharedValues, StoredValue};

/// Index in the slab. Ids are local to one server and reused, so they are never part of the replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ZnodeId(pub(crate) u32);

impl ZnodeId {
    /// `/` is created first and never deleted.
    pub(crate) const ROOT: ZnodeId = ZnodeId(0);
}

impl From<u32> for ZnodeId {
    fn from(id: u32) -> ZnodeId {
        ZnodeId(id)
    }
}

impl From<ZnodeId> for u32 {
    fn from(id: ZnodeId) -> u32 {
        id.0
    }
}

/// The path is not stored: it follows from the names of the ancestors.
#[derive(Clone, Debug)]
pub(crate) struct Znode {
    pub(crate) czxid: Zxid,
    pub(crate) mzxid: Zxid,
    pub(crate) ctime_ms: i64,
    pub(crate) mtime_ms: i64,
    body: Body,
    /// `None` for most znodes: they are persistent and never had children.
    rare: Option<Box<RareFields>>,
    /// The root is its own parent.
    pub(crate) parent: ZnodeId,
    pub(crate) acl: AclId,
    pub(crate) version: i32,
    pub(crate) aversion: i32,
    /// Number of the last view that was opened before this znode was created or last saved. Only later views need this
    /// version.
    pub(crate) last_view: u32,
    name_len: u16,
    data_is_null: bool,
}

#[derive(Clone, Debug)]
enum Body {
    /// The bytes of the name and of the data, in one allocation of exact size.
    Packed(Box<[u8]>),
    /// For data of at least [`SHARED_VALUE_BYTES`].
    Shared(Arc<SharedBody>),
}

#[derive(Debug)]
struct SharedBody {
    name: Box<[u8]>,
    value: StoredValue,
}

#[derive(Clone, Debug)]
struct RareFields {
    children: Children,
    /// Number of children ever created, which is the next sequence suffix.
    creations: u64,
    /// Last creation or deletion of a child; initially `czxid`.
    pzxid: Zxid,
    kind: NodeKind,
}

/// The arguments of [`Znode::new`].
pub(crate) struct NewZnode<'a> {
    pub(crate) parent: ZnodeId,
    pub(crate) name: &'a str,
    pub(crate) data: Option<&'a [u8]>,
    pub(crate) kind: NodeKind,
    pub(crate) acl: AclId,
    pub(crate) zxid: Zxid,
    pub(crate) time_ms: i64,
    pub(crate) last_view: u32,
}

/// The `cversion` of a stat, which counts the creations and deletions of children: `2 * creations - num_children`,
/// wrapping.
pub(crate) fn cversion(creations: u64, num_children: u32) -> i32 {
    creations.wrapping_mul(2).wrapping_sub(u64::from(num_children)) as i32
}

/// The next version. It wraps, and skips -1, which means "any version" to ZooKeeper's clients.
pub(crate) fn next_version(version: i32) -> i32 {
    match version.wrapping_add(1) {
        -1 => 0,
        next => next,
    }
}

impl Znode {
    pub(crate) fn new(new: &NewZnode<'_>, values: &SharedValues) -> Znode {
        let mut znode = Znode {
            czxid: new.zxid,
            mzxid: new.zxid,
            ctime_ms: new.time_ms,
            mtime_ms: new.time_ms,
            body: Body::new(new.name.as_bytes(), new.data, values),
            rare: None,
            parent: new.parent,
            acl: new.acl,
            version: 0,
            aversion: 0,
            last_view: new.last_view,
            name_len: u16::try_from(new.name.len()).expect("the length of a path, hence of a name, has 16 bits"),
            data_is_null: new.data.is_none(),
        };
        if new.kind != NodeKind::Persistent {
            znode.rare_mut().kind = new.kind;
        }
        znode
    }

    fn rare_mut(&mut self) -> &mut RareFields {
        self.rare.get_or_insert_with(|| {
            let kind = NodeKind::Persistent;
            Box::new(RareFields { children: Children::default(), creations: 0, pzxid: self.czxid, kind })
        })
    }

    /// Number of children ever created.
    pub(crate) fn creations(&self) -> u64 {
        self.rare.as_ref().map_or(0, |rare| rare.creations)
    }

    pub(crate) fn pzxid(&self) -> Zxid {
        self.rare.as_ref().map_or(self.czxid, |rare| rare.pzxid)
    }

    pub(crate) fn set_creations_and_pzxid(&mut self, creations: u64, pzxid: Zxid) {
        if (creations, pzxid) != (self.creations(), self.pzxid()) {
            let rare = self.rare_mut();
            rare.creations = creations;
            rare.pzxid = pzxid;
        }
    }

    /// `None` implies that there are no children.
    pub(crate) fn children(&self) -> Option<&Children> {
        self.rare.as_ref().map(|rare| &rare.children)
    }

    pub(crate) fn children_mut(&mut self) -> &mut Children {
        &mut self.rare_mut().children
    }

    pub(crate) fn name(&self) -> &[u8] {
        match &self.body {
            Body::Packed(body) => &body[..usize::from(self.name_len)],
            Body::Shared(body) => &body.name,
        }
    }

    pub(crate) fn name_str(&self) -> &str {
        core::str::from_utf8(self.name()).expect("names are UTF-8: they come from a str, and snapshots are checked")
    }

    /// The data; empty for null data.
    pub(crate) fn bytes(&self) -> &[u8] {
        match &self.body {
            Body::Packed(body) => &body[usize::from(self.name_len)..],
            Body::Shared(body) => &body.value.bytes,
        }
    }

    pub(crate) fn data(&self) -> Option<&[u8]> {
        if self.data_is_null { None } else { Some(self.bytes()) }
    }

    pub(crate) fn data_is_null(&self) -> bool {
        self.data_is_null
    }

    /// The data, if it is large enough to be shared.
    pub(crate) fn shared_data(&self) -> Option<Bytes> {
        match &self.body {
            Body::Packed(_) => None,
            Body::Shared(body) => Some(body.value.bytes.clone()),
        }
    }

    /// The data for a reader: shared if it is large, and otherwise a copy.
    pub(crate) fn read_data(&self) -> Option<Bytes> {
        self.shared_data().or_else(|| self.data().map(Bytes::copy_from_slice))
    }

    /// Length of the name and the data.
    pub(crate) fn body_len(&self) -> usize {
        usize::from(self.name_len) + self.bytes().len()
    }

    /// Memory of the name and the data.
    pub(crate) fn body_bytes(&self) -> usize {
        self.body_len() + if matches!(self.body, Body::Shared(_)) { SHARING_BYTES } else { 0 }
    }

    /// Replaces the data, and returns the old data.
    pub(crate) fn replace_data(&mut self, data: Option<&[u8]>, values: &SharedValues) -> Option<Bytes> {
        // Counters and heartbeats keep their length. Copying their old data into a short-lived allocation causes fewer
        // cache misses than exchanging a long-lived one.
        if let Some(data) = data
            && let Some(stored) = self.packed_data_mut()
            && stored.len() == data.len()
        {
            let old = Bytes::copy_from_slice(stored);
            stored.copy_from_slice(data);
            return Some(old);
        }
        let new = Body::new(self.name(), data, values);
        let old = core::mem::replace(&mut self.body, new);
        let was_null = core::mem::replace(&mut self.data_is_null, data.is_none());
        (!was_null).then(|| old.into_data(self.name_len))
    }

    /// The data, unless it is null or shared.
    fn packed_data_mut(&mut self) -> Option<&mut [u8]> {
        match &mut self.body {
            Body::Packed(body) if !self.data_is_null => Some(&mut body[usize::from(self.name_len)..]),
            Body::Packed(_) | Body::Shared(_) => None,
        }
    }

    /// Returns the data without copying it.
    pub(crate) fn into_data(self) -> Option<Bytes> {
        (!self.data_is_null).then(|| self.body.into_data(self.name_len))
    }

    pub(crate) fn kind(&self) -> NodeKind {
        self.rare.as_ref().map_or(NodeKind::Persistent, |rare| rare.kind)
    }

    /// The kind as a tag and a value, for digests and snapshots.
    pub(crate) fn kind_parts(&self) -> (u8, u64) {
        match self.kind() {
            NodeKind::Persistent => (0, 0),
            NodeKind::Ephemeral(session) => (1, session.0),
            NodeKind::Container => (2, 0),
            NodeKind::Ttl { ttl_ms } => (3, ttl_ms),
        }
    }

    pub(crate) fn num_children(&self) -> u32 {
        self.children().map_or(0, Children::len)
    }

    pub(crate) fn stat(&self) -> Stat {
        let num_children = self.num_children();
        Stat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            pzxid: self.pzxid(),
            ctime_ms: self.ctime_ms,
            mtime_ms: self.mtime_ms,
            version: self.version,
            cversion: cversion(self.creations(), num_children),
            aversion: self.aversion,
            ephemeral_owner: self.kind().owner(),
            data_length: self.bytes().len() as u32,
            num_children,
        }
    }
}

/// The inverse of [`Znode::kind_parts`]; `None` for invalid parts.
pub(crate) fn kind_from_parts(tag: u8, value: u64) -> Option<NodeKind> {
    match (tag, value) {
        (0, 0) => Some(NodeKind::Persistent),
        (1, 1..) => Some(NodeKind::Ephemeral(SessionId(value))),
        (2, 0) => Some(NodeKind::Container),
        (3, ttl_ms) => Some(NodeKind::Ttl { ttl_ms }),
        _ => None,
    }
}

impl Body {
    fn new(name: &[u8], data: Option<&[u8]>, values: &SharedValues) -> Body {
        match data.unwrap_or_default() {
            data if data.len() < SHARED_VALUE_BYTES => Body::Packed([name, data].concat().into()),
            data => Body::Shared(Arc::new(SharedBody { name: name.into(), value: values.store(data) })),
        }
    }

    fn into_data(self, name_len: u16) -> Bytes {
        match self {
            Body::Packed(body) => {
                let mut data = Bytes::from(body);
                data.advance(usize::from(name_len));
                data
            }
            Body::Shared(body) => body.value.bytes.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_znode<'a>(name: &'a str, data: Option<&'a [u8]>, kind: NodeKind) -> NewZnode<'a> {
        NewZnode { parent: ZnodeId::ROOT, name, data, kind, acl: AclId::OPEN, zxid: Zxid(7), time_ms: 9, last_view: 0 }
    }

    #[test]
    fn null_data_differs_from_empty_data() {
        let values = SharedValues::default();
        let mut znode = Znode::new(&new_znode("key", Some(b"old"), NodeKind::Persistent), &values);
        assert_eq!((znode.name(), znode.data()), (&b"key"[..], Some(&b"old"[..])));
        assert_eq!(znode.replace_data(None, &values).as_deref(), Some(&b"old"[..]));
        assert_eq!((znode.name_str(), znode.data(), znode.stat().data_length), ("key", None, 0));
        assert_eq!(znode.replace_data(Some(b""), &values), None);
        assert_eq!(znode.data(), Some(&b""[..]));
        assert_eq!(znode.into_data().as_deref(), Some(&b""[..]));
    }

    #[test]
    fn large_data_is_shared_and_outlives_its_last_version() {
        let values = SharedValues::default();
        let large = [7; SHARED_VALUE_BYTES];
        let mut znode = Znode::new(&new_znode("key", Some(&large), NodeKind::Persistent), &values);
        let old_version = znode.clone();
        let read = znode.replace_data(Some(&large[1..]), &values).unwrap();
        assert_eq!((znode.name_str(), znode.bytes(), znode.shared_data()), ("key", &large[1..], None));
        assert_eq!((read.as_ptr(), values.outliving_bytes()), (old_version.bytes().as_ptr(), 0));
        drop(old_version);
        assert_eq!((&read[..], values.outliving_bytes()), (&large[..], large.len()));
    }

    #[test]
    fn kinds_roundtrip_through_their_parts() {
        for kind in [
            NodeKind::Persistent,
            NodeKind::Container,
            NodeKind::Ephemeral(SessionId(u64::MAX)),
            NodeKind::Ttl { ttl_ms: 3 },
        ] {
            let znode = Znode::new(&new_znode("n", None, kind), &SharedValues::default());
            let (tag, value) = znode.kind_parts();
            assert_eq!((znode.kind(), kind_from_parts(tag, value)), (kind, Some(kind)));
            assert_eq!(znode.stat().ephemeral_owner, kind.owner());
        }
        assert_eq!(kind_from_parts(1, 0), None);
        assert_eq!(kind_from_parts(4, 0), None);
    }

    #[test]
    fn versions_wrap_and_skip_minus_one() {
        assert_eq!(next_version(0), 1);
        assert_eq!(next_version(-1), 0);
        assert_eq!(next_version(-2), 0);
        assert_eq!(next_version(i32::MAX), i32::MIN);
    }

    #[test]
    fn cversion_counts_creations_and_deletions_and_wraps() {
        assert_eq!(cversion(0, 1), -1);
        assert_eq!(cversion(3, 1), 5);
        assert_eq!(cversion(1 << 31, 0), 0);
        assert_eq!(cversion(u64::MAX, 0), -2);
    }
}
