//! `SnapshotDecoder`: decodes a snapshot as it arrives, and validates all of it.

use alloc::string::String;
use alloc::vec::Vec;

use quorate_types::limits::{HIGHEST_DATA_BYTES, HIGHEST_PATH_BYTES, PATH_COMPONENTS_MAX, STORED_RESULTS_MAX};
use quorate_types::{NodeKind, Zxid};

use super::SnapshotError;
use super::record::{self, Fields, Header, Kind, ZnodeRecord};
use crate::acl_table::AclId;
use crate::digest::Digest;
use crate::slab::Slab;
use crate::stored_results::{ClientKey, ClientResults};
use crate::znode::{self, NewZnode, Znode, ZnodeId};
use crate::{Session, Tree, reply};

/// Maximum number of znodes to reserve capacity for before they arrive.
const RESERVE_MAX: u64 = 1 << 22;

#[derive(Debug)]
pub struct SnapshotDecoder {
    tree: Tree,
    header: Option<Header>,
    last_kind: Option<Kind>,
    /// The client whose results are being decoded.
    client: Option<(ClientKey, ClientResults)>,
    /// ACLs by number. Each has a reference until [`SnapshotDecoder::finish`].
    acls: Vec<AclId>,
    /// Znodes whose children are being decoded, from the root down.
    open: Vec<OpenZnode>,
    /// Path of the current znode; empty for the root.
    path: String,
    /// Length of the longest path so far.
    path_bytes_max: usize,
    /// Number of names in the deepest path so far.
    depth_max: usize,
    /// Beginning of an incomplete record.
    partial_record: Vec<u8>,
}

/// A znode whose children are being decoded.
#[derive(Debug)]
struct OpenZnode {
    id: ZnodeId,
    /// Expected number of children.
    num_children: u32,
    last_child: Option<ZnodeId>,
    path_len: usize,
}

impl SnapshotDecoder {
    #[must_use]
    pub fn new(hash_seed: u64) -> SnapshotDecoder {
        SnapshotDecoder {
            tree: Tree::without_znodes(hash_seed),
            header: None,
            last_kind: None,
            client: None,
            acls: alloc::vec![AclId::OPEN],
            open: Vec::new(),
            path: String::new(),
            path_bytes_max: 0,
            depth_max: 0,
            partial_record: Vec::new(),
        }
    }

    /// Decodes the next chunk of the stream.
    ///
    /// # Errors
    /// [`SnapshotError`]. The decoder is then no longer usable.
    pub fn push(&mut self, chunk: &[u8]) -> Result<(), SnapshotError> {
        if self.partial_record.is_empty() {
            let rest = self.decode_records(chunk)?;
            self.partial_record.extend_from_slice(rest);
            return Ok(());
        }
        let mut bytes = core::mem::take(&mut self.partial_record);
        bytes.extend_from_slice(chunk);
        let rest = self.decode_records(&bytes)?.len();
        bytes.drain(..bytes.len() - rest);
        self.partial_record = bytes;
        Ok(())
    }

    /// The decoded state.
    ///
    /// # Errors
    /// [`SnapshotError`] if the snapshot is incomplete, or its content does not match its header.
    pub fn finish(self) -> Result<Tree, SnapshotError> {
        self.check()?;
        let header = self.header.ok_or(SnapshotError::Incomplete)?;
        let mut tree = self.tree;
        for acl in self.acls {
            tree.acls.release(acl);
        }
        tree.applied = header.zxid;
        tree.last_time_ms = header.last_time_ms;
        tree.load_quotas();
        tree.load_tenants();
        tree.results.estimate_times(header.last_time_ms);
        Ok(tree)
    }

    /// Checks that the snapshot is complete, and that its content matches its header.
    pub(crate) fn check(&self) -> Result<(), SnapshotError> {
        if self.last_kind != Some(Kind::End) || !self.partial_record.is_empty() {
            return Err(SnapshotError::Incomplete);
        }
        let header = self.header.ok_or(SnapshotError::Incomplete)?;
        let tree = &self.tree;
        check_count("znodes", header.znodes, tree.znode_count())?;
        check_count("sessions", header.sessions, tree.session_count())?;
        check_count("results", header.results, tree.result_count())?;
        let expected = header.digest;
        let found = tree.digest();
        if expected != found {
            return Err(SnapshotError::WrongDigest { expected, found });
        }
        Ok(())
    }

    pub(crate) fn memory_in_use(&self) -> usize {
        self.tree.memory_in_use()
    }

    /// The zxid of the snapshot; `None` until the header is decoded.
    pub(crate) fn zxid(&self) -> Option<Zxid> {
        self.header.map(|header| header.zxid)
    }

    /// The state decoded so far, without the quotas and the tenants.
    pub(crate) fn tree(&self) -> &Tree {
        &self.tree
    }

    /// Discards everything but the znodes, which can be freed one chunk at a time.
    pub(crate) fn into_znodes(self) -> Slab {
        self.tree.slab
    }

    /// Length of the longest decoded path.
    pub(crate) fn path_bytes_max(&self) -> usize {
        self.path_bytes_max
    }

    /// Number of names in the deepest decoded path.
    pub(crate) fn depth_max(&self) -> usize {
        self.depth_max
    }

    /// The digest of the state decoded so far.
    pub(crate) fn digest(&self) -> u128 {
        self.tree.digest()
    }

    /// Whether the state decoded so far contains the znode.
    pub(crate) fn contains(&self, path: &str) -> bool {
        self.tree.znode_count() > 0 && self.tree.lookup(path).is_some()
    }

    /// Decodes all complete records, and returns the rest.
    fn decode_records<'a>(&mut self, mut bytes: &'a [u8]) -> Result<&'a [u8], SnapshotError> {
        while let Some((kind, fields)) = record::take(&mut bytes)? {
            self.decode_record(kind, fields)?;
        }
        Ok(bytes)
    }

    fn decode_record(&mut self, kind: Kind, mut fields: Fields<'_>) -> Result<(), SnapshotError> {
        if !kind.may_follow(self.last_kind) {
            return Err(SnapshotError::Invalid("wrong order of records"));
        }
        self.last_kind = Some(kind);
        if kind != Kind::Result {
            self.add_client_results();
        }
        match kind {
            Kind::Header => {
                let header = Header::read(&mut fields)?;
                self.tree.index.reserve(&self.tree.slab, header.znodes.min(RESERVE_MAX) as usize);
                self.tree.last_time_ms = header.last_time_ms;
                self.header = Some(header);
            }
            Kind::Timeline => self.tree.timeline = Some(record::read_timeline(&mut fields)?),
            Kind::Takeover => self.tree.load_takeover(record::read_takeover(&mut fields)?),
            Kind::Session => self.decode_session(&mut fields)?,
            Kind::Client => self.decode_client(&mut fields)?,
            Kind::Result => self.decode_result(&mut fields)?,
            Kind::Acl => {
                let acl = record::read_acl(&mut fields)?;
                self.acls.push(self.tree.acls.acquire(&acl));
            }
            Kind::Znode => self.decode_znode(&ZnodeRecord::read(&mut fields)?)?,
            Kind::End => self.complete_from_depth(0)?,
        }
        fields.finish()
    }

    fn decode_session(&mut self, fields: &mut Fields<'_>) -> Result<(), SnapshotError> {
        let session = record::read_session(fields)?;
        if !session.id.is_some() || self.tree.session(session.id).is_some() {
            return Err(SnapshotError::Invalid("zero or duplicate session id"));
        }
        let Session { id, timeout_ms, secret, tenant, ephemerals: _ } = session;
        self.tree.open_session(id, timeout_ms, secret, tenant);
        Ok(())
    }

    fn decode_client(&mut self, fields: &mut Fields<'_>) -> Result<(), SnapshotError> {
        let (key, forgotten_through) = record::read_client(fields)?;
        let is_valid = match key.session.is_some() {
            true => self.tree.session(key.session).is_some() && (key.caller, key.client) == (0, 0),
            false => true,
        };
        if !is_valid || self.tree.results.contains(key) {
            return Err(SnapshotError::Invalid("invalid or duplicate client of stored results"));
        }
        self.client = Some((key, ClientResults::new(forgotten_through)));
        Ok(())
    }

    fn decode_result(&mut self, fields: &mut Fields<'_>) -> Result<(), SnapshotError> {
        let result = record::read_result(fields)?;
        let (key, client) = self.client.as_mut().ok_or(SnapshotError::Invalid("wrong order of records"))?;
        let is_sorted = client.results.back().is_none_or(|last| last.sequence < result.sequence);
        // A txn has at most one request, so its zxid belongs to at most one result.
        let has_own_zxid = (key.session.is_some() || !self.tree.results.has_sessionless_at(result.zxid))
            && client.results.iter().all(|other| other.zxid != result.zxid);
        if !is_sorted || !has_own_zxid || reply::decode(&result.reply).is_err() {
            return Err(SnapshotError::Invalid("invalid stored result"));
        }
        client.results.push_back(result);
        if client.results.len() > STORED_RESULTS_MAX {
            return Err(SnapshotError::Invalid("too many stored results of one client"));
        }
        Ok(())
    }

    /// Adds the decoded results of a client to the tree.
    fn add_client_results(&mut self) {
        if let Some((key, client)) = self.client.take() {
            self.tree.results.add_client(&mut self.tree.digest, key, client);
            self.tree.sessions.set_result_bytes(key.session, || self.tree.results.bytes_of(key));
        }
    }

    fn decode_znode(&mut self, record: &ZnodeRecord<'_>) -> Result<(), SnapshotError> {
        let depth = usize::from(record.depth);
        self.complete_from_depth(depth)?;
        let name = core::str::from_utf8(record.name).map_err(|_| SnapshotError::Invalid("znode name is not UTF-8"))?;
        let parent = match (self.open.last(), depth) {
            (None, 0) if self.tree.znode_count() == 0 && name.is_empty() => ZnodeId::ROOT,
            (Some(parent), 1..) if self.open.len() == depth => {
                let parent_id = parent.id;
                let last_child = parent.last_child;
                let path_len = parent.path_len;
                let is_sorted = last_child.is_none_or(|last| self.tree.slab[last].name() < record.name);
                if !is_sorted || name.contains('/') || matches!(name, "" | "." | "..") {
                    return Err(SnapshotError::Invalid("invalid or unsorted znode name"));
                }
                self.path.truncate(path_len);
                self.path.push('/');
                self.path.push_str(name);
                parent_id
            }
            _ => return Err(SnapshotError::Invalid("wrong depth of a znode")),
        };
        let data_len = record.data.map_or(0, <[u8]>::len);
        if self.path.len() > HIGHEST_PATH_BYTES || depth > PATH_COMPONENTS_MAX || data_len > HIGHEST_DATA_BYTES {
            return Err(SnapshotError::Invalid("path or data exceeds the maximum length"));
        }
        self.path_bytes_max = self.path_bytes_max.max(self.path.len());
        self.depth_max = self.depth_max.max(depth);
        let id = self.insert(record, parent, name)?;
        if depth > 0 {
            self.tree.index.insert(&self.tree.slab, id);
            self.tree.link_last(parent, id);
            let open = self.open.last_mut().expect("a znode below the root has an open parent");
            open.last_child = Some(id);
        }
        let open = OpenZnode { id, num_children: record.num_children, last_child: None, path_len: self.path.len() };
        if record.num_children > 0 {
            self.open.push(open);
            return Ok(());
        }
        self.complete(&open)
    }

    fn insert(&mut self, record: &ZnodeRecord<'_>, parent: ZnodeId, name: &str) -> Result<ZnodeId, SnapshotError> {
        let kind = znode::kind_from_parts(record.kind_tag, record.kind_value);
        let kind = kind.ok_or(SnapshotError::Invalid("unknown kind of znode"))?;
        let acl = *self.acls.get(record.acl as usize).ok_or(SnapshotError::Invalid("unknown ACL number"))?;
        let snapshot_zxid = self.header.map_or(Zxid::ZERO, |header| header.zxid);
        if record.czxid.max(record.mzxid).max(record.pzxid) > snapshot_zxid {
            return Err(SnapshotError::Invalid("znode with a later zxid than the snapshot"));
        }
        let owner = kind.owner();
        if owner.is_some() && (self.tree.session(owner).is_none() || record.num_children > 0) {
            return Err(SnapshotError::Invalid("ephemeral without its session, or with children"));
        }
        let zxid = record.czxid;
        let time_ms = record.ctime_ms;
        self.tree.acls.add_reference(acl);
        let new = NewZnode { parent, name, data: record.data, kind, acl, zxid, time_ms, last_view: 0 };
        let mut znode = Znode::new(&new, &self.tree.values);
        record.set_stat(&mut znode);
        let id = self.tree.slab.insert(znode);
        if let NodeKind::Ephemeral(session) = kind {
            self.tree.add_ephemeral(session, id);
        }
        Ok(id)
    }

    /// Completes the open znodes that are at `depth` or deeper.
    fn complete_from_depth(&mut self, depth: usize) -> Result<(), SnapshotError> {
        while self.open.len() > depth
            && let Some(open) = self.open.pop()
        {
            self.path.truncate(open.path_len);
            self.complete(&open)?;
        }
        Ok(())
    }

    /// Checks a znode after its last child, and adds it to the digest, the usage and the deadlines. `self.path` is the
    /// path of the znode.
    fn complete(&mut self, open: &OpenZnode) -> Result<(), SnapshotError> {
        let found = self.tree.slab[open.id].num_children();
        check_count("children of a znode", open.num_children.into(), found as usize)?;
        self.tree.deadlines.update(open.id, &self.tree.slab[open.id]);
        let path = if self.path.is_empty() { "/" } else { &self.path };
        self.tree.update_digest(open.id, path, Digest::add);
        self.tree.add_usage(open.id, path);
        Ok(())
    }
}

fn check_count(what: &'static str, expected: u64, found: usize) -> Result<(), SnapshotError> {
    let found = found as u64;
    if expected == found { Ok(()) } else { Err(SnapshotError::WrongCount { what, expected, found }) }
}
