//! Replaces the replicated state by ZooKeeper's, in the steps of a restore.

use bytes::Bytes;
use quorate_net::internal_errors::unexpected_reply;
use quorate_runtime::inbox::Inbox;
use quorate_tree::{SnapshotEncoder, is_own_znode};
use quorate_types::limits::RESTORE_CHUNK_BYTES_MAX;
use quorate_types::{Reply, Restore, Update, Zxid};

use super::call;
use super::problem::Problem;
use crate::state::State;
use crate::state::conversion::{RefusedZnode, build_tree, find_refused};

/// A state in the format of a snapshot.
struct Encoded {
    chunks: Vec<Bytes>,
    digest: u128,
    znodes: usize,
}

/// `state` is ZooKeeper's after the txn `zxid`. Returns the number of znodes.
pub(super) async fn load(inbox: &Inbox, state: State, zxid: Zxid, now_ms: i64) -> Result<usize, Problem> {
    if state.acls.has_scheme("ip") {
        tracing::warn!(
            "ZooKeeper has ACLs of the scheme ip, and sees Quorate's address for all relayed clients: check what that \
             address may do before you lead clients through Quorate"
        );
    }
    let hash_seed = getrandom::u64().map_err(std::io::Error::other)?;
    // In another thread, because the observer has to answer pings meanwhile.
    let encoded = tokio::task::spawn_blocking(move || encode(state, zxid, hash_seed, now_ms));
    let encoded = encoded.await.map_err(std::io::Error::other)?;
    let Encoded { chunks, digest, znodes } = encoded.map_err(|refused| Problem::RefusedZnode(refused.to_string()))?;
    let id = send(inbox, Restore::Begin { backup: zxid }).await?;
    let sent = async {
        for (index, bytes) in (0..).zip(chunks) {
            send(inbox, Restore::Chunk { id, index, bytes }).await?;
        }
        send(inbox, Restore::Finish { id, digest }).await
    };
    let sent = sent.await;
    if sent.is_err() {
        // Otherwise the next attempt has to wait until the leader aborts the restore.
        let _ = send(inbox, Restore::Abort { id }).await;
    }
    sent.map(|_| znodes)
}

/// Nothing may be left out: the txns that follow would not fit, and the digests would differ.
fn encode(mut state: State, zxid: Zxid, hash_seed: u64, now_ms: i64) -> Result<Encoded, RefusedZnode> {
    state.znodes.retain(|path, _| !std::str::from_utf8(path).is_ok_and(is_own_znode));
    if let Some((_, refused)) = find_refused(&state).pop_first() {
        return Err(refused);
    }
    let (mut tree, orphans) = build_tree(state, hash_seed, zxid, now_ms)?;
    if let Some(path) = orphans.into_iter().next() {
        return Err(RefusedZnode { path, reason: "its parent is missing or ephemeral".to_owned() });
    }
    tree.mark_as_followed();
    let digest = tree.digest();
    let znodes = tree.znode_count();
    let mut encoder = SnapshotEncoder::new(&mut tree);
    let chunks = std::iter::from_fn(|| encoder.next_chunk(&tree, RESTORE_CHUNK_BYTES_MAX)).collect();
    Ok(Encoded { chunks, digest, znodes })
}

/// Returns the zxid of the step.
async fn send(inbox: &Inbox, step: Restore) -> Result<Zxid, Problem> {
    match call(inbox, Update::Restore(step)).await.map_err(Problem::NotStored)? {
        Reply::RestoreStep { zxid } => Ok(zxid),
        _ => Err(Problem::NotStored(unexpected_reply())),
    }
}
