//! `SnapshotEncoder`: writes a [snapshot](super::snapshot) from which ZooKeeper 3.4 to 3.9 starts.

use bytes::{BufMut, BytesMut};
use quorate_types::zookeeper::StoredStat;
use quorate_types::{AclEntry, SessionId};
use simd_adler32::Adler32;

use super::snapshot::{END, MAGIC};
use super::{StoredZnode, VERSION};
use crate::Acl;
use crate::writer::Put;

/// Takes the sessions and ACLs first, then one znode at a time, parents first.
pub struct SnapshotEncoder {
    encoded: BytesMut,
    /// The checksum of all bytes that were taken.
    checksum: Adler32,
}

impl SnapshotEncoder {
    /// `sessions` have their timeouts in ms. The ids of the `acls` are 1, 2, and so on.
    #[must_use]
    pub fn new(sessions: &[(SessionId, u32)], acls: &[&[AclEntry]]) -> SnapshotEncoder {
        let mut out = BytesMut::new();
        out.put_slice(&MAGIC);
        out.put_i32(VERSION);
        // The id of the database, which ZooKeeper does not use.
        out.put_i64(-1);
        out.put_count(Some(sessions.len()));
        for (id, timeout_ms) in sessions {
            out.put_u64(id.0);
            out.put_u32(*timeout_ms);
        }
        out.put_count(Some(acls.len()));
        for (id, entries) in (1..).zip(acls) {
            out.put_i64(id);
            Acl::encode_all(Some(&entries.iter().map(Acl::from).collect::<alloc::vec::Vec<_>>()), &mut out);
        }
        SnapshotEncoder { encoded: out, checksum: Adler32::new() }
    }

    pub fn put_znode(&mut self, StoredZnode { path, data, acl, stat }: &StoredZnode<'_>) {
        let StoredStat { czxid, mzxid, ctime_ms, mtime_ms, version, creations, aversion, owner, pzxid } = *stat;
        let out = &mut self.encoded;
        out.put_text(*path);
        out.put_buffer(*data);
        out.put_i64(*acl);
        for number in [czxid.0, mzxid.0, ctime_ms as u64, mtime_ms as u64] {
            out.put_u64(number);
        }
        for number in [version, creations, aversion] {
            out.put_i32(number);
        }
        out.put_u64(owner);
        out.put_u64(pzxid.0);
    }

    /// Returns the next bytes of the file.
    pub fn take(&mut self) -> BytesMut {
        self.checksum.write(&self.encoded);
        self.encoded.split()
    }

    /// Returns the last bytes of the file.
    #[must_use]
    pub fn finish(mut self) -> BytesMut {
        self.encoded.put_buffer(Some(END));
        let mut out = self.take();
        out.put_i64(self.checksum.finish().into());
        out.put_buffer(Some(END));
        out
    }
}
