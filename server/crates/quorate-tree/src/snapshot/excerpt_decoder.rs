//! `ExcerptDecoder`: decodes the znodes of one scope from a snapshot, and skips the rest.
//!
//! Without the other znodes, it cannot verify the digest. It is for files whose checksums are verified.
//!
//! The record of an ACL comes before the znodes that have it, and all ACLs of a tree can take more memory than the
//! scope. So the decoder keeps only the first ones, and asks for a second pass if a znode needs another.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::ControlFlow;

use quorate_types::{Acl, Timeline};

use super::SnapshotError;
use super::record::{self, Fields, Header, Kind, ZnodeRecord};
use crate::excerpt::{Excerpt, Part, Scope};
use crate::znode::{self, NewZnode, Znode};

/// Estimated memory of an ACL besides the bytes of its record.
const ACL_EXTRA_BYTES: usize = 256;

#[derive(Debug)]
pub struct ExcerptDecoder {
    excerpt: Excerpt,
    hash_seed: u64,
    /// By number.
    acls: BTreeMap<u32, Acl>,
    acl_count: u32,
    /// The numbers of the ACLs that znodes in the scope have, as far as an earlier pass or this one has found them.
    needed: BTreeSet<u32>,
    lacks_acl: bool,
    /// The memory of the ACLs that are kept in case they are needed.
    spare_bytes: usize,
    spare_bytes_max: usize,
    /// The path of the last znode in the scope; empty for the root.
    path: String,
    /// The lengths of that path and of the paths of its ancestors, by depth.
    path_lens: Vec<usize>,
    partial_record: Vec<u8>,
    is_complete: bool,
}

impl ExcerptDecoder {
    #[must_use]
    pub fn new(scope: Scope, hash_seed: u64, spare_bytes_max: usize) -> ExcerptDecoder {
        ExcerptDecoder {
            excerpt: Excerpt::new(scope, hash_seed),
            hash_seed,
            acls: BTreeMap::from([(0, Acl::OPEN)]),
            acl_count: 1,
            needed: BTreeSet::new(),
            lacks_acl: false,
            spare_bytes: 0,
            spare_bytes_max,
            path: String::new(),
            path_lens: Vec::new(),
            partial_record: Vec::new(),
            is_complete: false,
        }
    }

    /// Decodes the next chunk of the stream.
    ///
    /// # Errors
    /// [`SnapshotError`]. The decoder is then no longer usable.
    pub fn push(&mut self, chunk: &[u8]) -> Result<(), SnapshotError> {
        let mut bytes = core::mem::take(&mut self.partial_record);
        bytes.extend_from_slice(chunk);
        let mut rest = &bytes[..];
        while let Some((kind, fields)) = record::take(&mut rest)? {
            self.decode_record(kind, fields)?;
        }
        bytes.drain(..bytes.len() - rest.len());
        self.partial_record = bytes;
        Ok(())
    }

    /// Returns the excerpt, or the decoder for a second pass over the same stream.
    ///
    /// # Errors
    /// [`SnapshotError`].
    pub fn finish(mut self) -> Result<ControlFlow<Excerpt, ExcerptDecoder>, SnapshotError> {
        if !self.is_complete {
            return Err(SnapshotError::Incomplete);
        }
        if self.lacks_acl {
            let second = ExcerptDecoder::new(self.excerpt.scope, self.hash_seed, 0);
            return Ok(ControlFlow::Continue(ExcerptDecoder { needed: self.needed, ..second }));
        }
        self.excerpt.tree.load_quotas();
        self.excerpt.tree.load_tenants();
        Ok(ControlFlow::Break(self.excerpt))
    }

    #[must_use]
    pub fn memory_in_use(&self) -> usize {
        self.excerpt.tree.memory_in_use() + self.spare_bytes
    }

    fn decode_record(&mut self, kind: Kind, mut fields: Fields<'_>) -> Result<(), SnapshotError> {
        match kind {
            Kind::Header => {
                let header = Header::read(&mut fields)?;
                self.excerpt.tree.applied = header.zxid;
                self.excerpt.tree.last_time_ms = header.last_time_ms;
            }
            Kind::Acl => {
                let is_spare = self.spare_bytes < self.spare_bytes_max;
                if is_spare {
                    self.spare_bytes += ACL_EXTRA_BYTES + fields.0.len();
                }
                if is_spare || self.needed.contains(&self.acl_count) {
                    self.acls.insert(self.acl_count, record::read_acl(&mut fields)?);
                }
                self.acl_count += 1;
            }
            Kind::Znode => self.decode_znode(&ZnodeRecord::read(&mut fields)?)?,
            Kind::End => self.is_complete = true,
            Kind::Timeline | Kind::Takeover | Kind::Session | Kind::Client | Kind::Result => {}
        }
        Ok(())
    }

    fn decode_znode(&mut self, record: &ZnodeRecord<'_>) -> Result<(), SnapshotError> {
        let depth = usize::from(record.depth);
        let is_parent_skipped = depth > self.path_lens.len();
        if is_parent_skipped {
            return Ok(());
        }
        let name = core::str::from_utf8(record.name).map_err(|_| SnapshotError::Invalid("znode name is not UTF-8"))?;
        self.path_lens.truncate(depth);
        if let Some(&parent_len) = self.path_lens.last() {
            self.path.truncate(parent_len);
            self.path.push('/');
            self.path.push_str(name);
        }
        let path = if depth == 0 { "/" } else { &self.path };
        let Some(part) = self.excerpt.scope.part_of(path) else { return Ok(()) };
        self.path_lens.push(self.path.len());

        let kind = znode::kind_from_parts(record.kind_tag, record.kind_value);
        let kind = kind.ok_or(SnapshotError::Invalid("unknown kind of znode"))?;
        if record.acl >= self.acl_count {
            return Err(SnapshotError::Invalid("unknown ACL number"));
        }
        self.needed.insert(record.acl);
        self.lacks_acl |= !self.acls.contains_key(&record.acl);
        let acl = self.acls.get(&record.acl).unwrap_or(&self.acls[&0]);
        let data = if part != Part::Name { record.data } else { None };
        self.excerpt.open_session_once(kind.owner());
        let tree = &mut self.excerpt.tree;
        if let Some(reserved) = tree.lookup(path) {
            tree.replace_znode(reserved, path, data, acl, |znode| record.set_stat(znode));
            return Ok(());
        }
        let parent = quorate_types::path::parent(path).and_then(|parent| tree.lookup(parent));
        let parent = parent.ok_or(SnapshotError::Invalid("wrong depth of a znode"))?;
        let acl = tree.acls.acquire(acl);
        let new =
            NewZnode { parent, name, data, kind, acl, zxid: record.czxid, time_ms: record.ctime_ms, last_view: 0 };
        let mut znode = Znode::new(&new, &tree.values);
        record.set_stat(&mut znode);
        tree.insert_znode(path, znode);
        Ok(())
    }
}

/// Reads the time of a snapshot's last txn and its timeline from the first chunk.
///
/// # Errors
/// [`SnapshotError`].
pub fn time_and_timeline(mut first_chunk: &[u8]) -> Result<(i64, Option<Timeline>), SnapshotError> {
    let Some((Kind::Header, mut header)) = record::take(&mut first_chunk)? else {
        return Err(SnapshotError::Incomplete);
    };
    let timeline = match record::take(&mut first_chunk)? {
        Some((Kind::Timeline, mut timeline)) => Some(record::read_timeline(&mut timeline)?),
        _ => None,
    };
    Ok((Header::read(&mut header)?.last_time_ms, timeline))
}
