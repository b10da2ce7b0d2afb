//! `SnapshotEncoder`: encodes the state at one zxid in slices, while the tree continues to change.
//!
//! It also sums up the digest of what it encodes, which shows whether the memory still holds what the txns put there.

use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::{Acl, SessionId, Zxid, codec};

use super::CHUNK_BYTES_MAX;
use super::record::{self, Header, Kind};
use crate::acl_table::content_hash;
use crate::digest::{self, Digest, PathHash};
use crate::paged_map::PagedMap;
use crate::sessions::SessionState;
use crate::stored_results::{ClientKey, ClientResults};
use crate::{GradualMap, Session, Tree, ViewId, Walk, sessions, takeover};

/// Holds a view of the tree until [`SnapshotEncoder::close`].
#[derive(Debug)]
pub struct SnapshotEncoder {
    header: Header,
    view: ViewId,
    state: EncoderState,
    /// Those that are still to be encoded.
    sessions: PagedMap<SessionId, SessionState>,
    clients: PagedMap<ClientKey, Arc<ClientResults>>,
    walk: Walk,
    /// The number and the hash of each encoded ACL.
    acls: GradualMap<Acl, (u32, u128)>,
    open_acl_hash: u128,
    /// The sum of the terms that are still to be encoded, if the state has its digest.
    unread: Digest,
    /// Encoded bytes that were not returned yet.
    buffer: Vec<u8>,
    /// Precedes `buffer`: whole chunks of a long record, whose rest is not copied again for each of them.
    long: Bytes,
}

/// The records that are encoded next.
#[derive(Debug)]
enum EncoderState {
    Sessions,
    Clients,
    /// The client's results, and the index of the next result.
    Results(ClientKey, Arc<ClientResults>, usize),
    Znodes,
    Done,
}

impl SnapshotEncoder {
    pub fn new(tree: &mut Tree) -> SnapshotEncoder {
        let view = tree.open_view();
        let header = Header {
            zxid: tree.applied,
            last_time_ms: tree.last_time_ms,
            znodes: tree.znode_count() as u64,
            sessions: tree.session_count() as u64,
            results: tree.result_count() as u64,
            digest: tree.digest(),
        };
        let mut buffer = Vec::new();
        record::put(&mut buffer, Kind::Header, |out| header.put(out));
        if let Some(timeline) = tree.timeline {
            record::put(&mut buffer, Kind::Timeline, |out| record::put_timeline(out, timeline));
        }
        let mut unread = tree.digest;
        if let Some(takeover) = &tree.takeover {
            unread.subtract(takeover::digest_term(takeover));
            record::put(&mut buffer, Kind::Takeover, |out| codec::takeover::put_takeover(out, takeover));
        }
        let walk = tree.walk(view, "/").expect("the root always exists");
        // The map is never iterated over, so its seed has no effect on the output.
        let acls = GradualMap::new(tree.hash_seed);
        SnapshotEncoder {
            header,
            view,
            state: EncoderState::Sessions,
            sessions: tree.sessions.share(),
            clients: tree.results.share(),
            walk,
            acls,
            open_acl_hash: content_hash(&Acl::OPEN),
            unread,
            buffer,
            long: Bytes::new(),
        }
    }

    #[must_use]
    pub fn zxid(&self) -> Zxid {
        self.header.zxid
    }

    #[must_use]
    pub fn view(&self) -> ViewId {
        self.view
    }

    /// The next chunk, of at most `bytes_max` and [`CHUNK_BYTES_MAX`] bytes; `None` at the end. Encodes no more records
    /// than the chunk needs.
    pub fn next_chunk(&mut self, tree: &Tree, bytes_max: usize) -> Option<Bytes> {
        let bytes_max = bytes_max.clamp(1, CHUNK_BYTES_MAX);
        if self.long.is_empty() {
            self.buffer.reserve(bytes_max.saturating_sub(self.buffer.len()));
            while self.buffer.len() < bytes_max && self.put_next(tree) {}
            let whole_chunks = (self.buffer.len() / bytes_max).max(1) * bytes_max;
            let rest = self.buffer.split_off(whole_chunks.min(self.buffer.len()));
            self.long = core::mem::replace(&mut self.buffer, rest).into();
        }
        (!self.long.is_empty()).then(|| self.long.split_to(bytes_max.min(self.long.len())))
    }

    /// After the last chunk: the digest of the state, if the encoded content has it. Otherwise no decoder accepts it.
    #[must_use]
    pub fn verified_digest(&self) -> Option<u128> {
        (self.unread == Digest::default()).then_some(self.header.digest)
    }

    /// Closes the view, whether or not the snapshot is complete.
    pub fn close(self, tree: &mut Tree) {
        tree.close_view(self.view);
    }

    /// Encodes the next record, or advances to the next state. Returns `false` at the end.
    fn put_next(&mut self, tree: &Tree) -> bool {
        let out = &mut self.buffer;
        match &mut self.state {
            EncoderState::Sessions => match self.sessions.pop_first() {
                Some((_, SessionState { session, .. })) => {
                    record::put(out, Kind::Session, |out| record::put_session(out, &session));
                    let Session { id, timeout_ms, secret, tenant, ephemerals: _ } = session;
                    self.unread.subtract(sessions::digest_term(id, timeout_ms, secret, tenant));
                }
                None => self.state = EncoderState::Clients,
            },
            EncoderState::Clients => match self.clients.pop_first() {
                Some((key, client)) => {
                    record::put(out, Kind::Client, |out| record::put_client(out, &key, client.forgotten_through));
                    self.unread.subtract(client.digest_term(key));
                    self.state = EncoderState::Results(key, client, 0);
                }
                None => self.state = EncoderState::Znodes,
            },
            EncoderState::Results(key, client, at) => match client.results.get(*at) {
                Some(result) => {
                    record::put(out, Kind::Result, |out| record::put_result(out, result));
                    self.unread.subtract(result.digest_term(*key));
                    *at += 1;
                }
                None => self.state = EncoderState::Clients,
            },
            EncoderState::Znodes => {
                if !self.put_znode(tree) {
                    record::put(&mut self.buffer, Kind::End, |_| {});
                    self.state = EncoderState::Done;
                }
            }
            EncoderState::Done => return false,
        }
        true
    }

    /// Encodes the next znode, after its ACL if no earlier znode had it. Returns `false` at the end of the walk.
    fn put_znode(&mut self, tree: &Tree) -> bool {
        let Some(visit) = tree.visit_next(&mut self.walk) else { return false };
        let (acl, acl_hash) = match self.acls.get(visit.acl) {
            _ if visit.acl.is_open() => (0, self.open_acl_hash),
            Some(known) => *known,
            None => {
                let new = (self.acls.len() as u32 + 1, content_hash(visit.acl));
                self.acls.insert(visit.acl.clone(), new);
                record::put(&mut self.buffer, Kind::Acl, |out| codec::put_acl(out, visit.acl));
                new
            }
        };
        record::put(&mut self.buffer, Kind::Znode, |out| record::put_znode(out, visit.depth, acl, visit.znode));
        let path = PathHash::of(self.walk.path());
        self.unread.subtract(digest::stat_term(path, visit.znode, acl_hash));
        self.unread.subtract(digest::data_term(path, visit.znode));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acl_hashes_depend_on_the_hash_seed_of_the_tree() {
        let hash = |seed| SnapshotEncoder::new(&mut Tree::new(seed)).acls.hash_of(&Acl::OPEN);
        assert_ne!(hash(1), hash(2));
    }
}
