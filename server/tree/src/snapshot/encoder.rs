//! `SnapshotEncoder`: encodes the state at one zxid in slices, while the tree continues to change.

use alloc::sync::Arc;
use alloc::vec::{self, Vec};

use bytes::Bytes;
use quorate_types::{Acl, Zxid, codec};

use super::CHUNK_BYTES_MAX;
use super::record::{self, Header, Kind};
use crate::stored_results::{ClientKey, ClientResults};
use crate::{GradualMap, Session, Tree, ViewId, Walk};

/// Holds a view of the tree until [`SnapshotEncoder::close`].
#[derive(Debug)]
pub struct SnapshotEncoder {
    header: Header,
    view: ViewId,
    state: EncoderState,
    /// Copied at the beginning, because there are few.
    sessions: vec::IntoIter<Session>,
    /// Copied at the beginning, except for the results, which are shared with the tree.
    clients: vec::IntoIter<(ClientKey, Arc<ClientResults>)>,
    walk: Walk,
    /// Numbers of the encoded ACLs.
    acls: GradualMap<Acl, u32>,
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
    Results(Arc<ClientResults>, usize),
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
        if let Some(takeover) = &tree.takeover {
            record::put(&mut buffer, Kind::Takeover, |out| codec::takeover::put_takeover(out, takeover));
        }
        let walk = tree.walk(view, "/").expect("the root always exists");
        let sessions: Vec<_> = tree.sessions().collect();
        let (sessions, clients) = (sessions.into_iter(), tree.results.share().into_iter());
        // The map is never iterated over, so its seed has no effect on the output.
        let acls = GradualMap::new(tree.hash_seed);
        SnapshotEncoder {
            header,
            view,
            state: EncoderState::Sessions,
            sessions,
            clients,
            walk,
            acls,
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

    /// Closes the view, whether or not the snapshot is complete.
    pub fn close(self, tree: &mut Tree) {
        tree.close_view(self.view);
    }

    /// Encodes the next record, or advances to the next state. Returns `false` at the end.
    fn put_next(&mut self, tree: &Tree) -> bool {
        let out = &mut self.buffer;
        match &mut self.state {
            EncoderState::Sessions => match self.sessions.next() {
                Some(session) => record::put(out, Kind::Session, |out| record::put_session(out, &session)),
                None => self.state = EncoderState::Clients,
            },
            EncoderState::Clients => match self.clients.next() {
                Some((key, client)) => {
                    record::put(out, Kind::Client, |out| record::put_client(out, &key, client.forgotten_through));
                    self.state = EncoderState::Results(client, 0);
                }
                None => self.state = EncoderState::Znodes,
            },
            EncoderState::Results(client, at) => match client.results.get(*at) {
                Some(result) => {
                    record::put(out, Kind::Result, |out| record::put_result(out, result));
                    *at += 1;
                }
                None => self.state = EncoderState::Clients,
            },
            EncoderState::Znodes => {
                if !put_znode(tree, &mut self.walk, &mut self.acls, out) {
                    record::put(out, Kind::End, |_| {});
                    self.state = EncoderState::Done;
                }
            }
            EncoderState::Done => return false,
        }
        true
    }
}

/// Encodes the next znode, after its ACL if no earlier znode had it. Returns `false` at the end of the walk.
fn put_znode(tree: &Tree, walk: &mut Walk, acls: &mut GradualMap<Acl, u32>, out: &mut Vec<u8>) -> bool {
    let Some(visit) = tree.visit_next(walk) else { return false };
    let acl = match acls.get(visit.acl) {
        _ if visit.acl.is_open() => 0,
        Some(number) => *number,
        None => {
            let number = acls.len() as u32 + 1;
            acls.insert(visit.acl.clone(), number);
            record::put(out, Kind::Acl, |out| codec::put_acl(out, visit.acl));
            number
        }
    };
    record::put(out, Kind::Znode, |out| record::put_znode(out, visit.depth, acl, visit.znode));
    true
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
