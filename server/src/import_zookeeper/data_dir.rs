//! Writes a tree to a new data directory, and verifies the directory by reading it as a server does.

use std::path::Path;

use bytes::Bytes;
use indicatif::ProgressBar;
use quorate_cli::Failure;
use quorate_runtime::durable;
use quorate_storage::{Bootstrap, Options, RealDisk, Salt, SnapshotFooter, SnapshotHeader};
use quorate_tree::{CHUNK_BYTES_MAX, SnapshotEncoder, Tree};
use quorate_types::{ClusterId, Epoch, LogPosition, ServerId, Zxid};

use crate::random_u64;

/// Number of earlier epochs in the history of the new directory. A server whose log ends in an even earlier epoch has
/// to start with an empty directory.
const EARLIER_EPOCHS: u32 = 1_000;

/// The ensemble and the server that the directory is for.
#[derive(Clone, Copy, Debug)]
pub(super) struct ServerIdentity {
    pub(super) cluster: ClusterId,
    pub(super) server: ServerId,
}

/// Writes the state into an empty directory, for a server that has accepted no epoch after `promised`. Takes ownership
/// of the tree to free its memory before the state is read back.
pub(super) fn write(
    dir: &Path,
    identity: ServerIdentity,
    promised: Epoch,
    mut tree: Tree,
    progress: &ProgressBar,
) -> Result<(), Failure> {
    let failed = |error: &dyn std::fmt::Display| Failure::Other(format!("cannot write {}: {error}", dir.display()));
    let disk = RealDisk::open_offline(dir).map_err(|error| failed(&error))?;
    let salt = Salt(random_u64()?);
    let bootstrap = Bootstrap::new(disk.clone(), identity.cluster, identity.server, salt);
    let bootstrap = bootstrap.map_err(|error| failed(&error))?;
    let zxid = tree.applied();
    let digest = tree.digest();
    let znodes = tree.znode_count() as u64;
    let header = SnapshotHeader {
        cluster_id: identity.cluster,
        position: LogPosition { zxid, chain: chain_hash(digest) },
        epochs: epoch_ends(zxid),
        // Empty: the servers use the members in their settings.
        config: Bytes::new(),
    };
    let mut writer = bootstrap.begin_snapshot(&header).map_err(|error| failed(&error))?;
    let mut encoder = SnapshotEncoder::new(&mut tree);
    while let Some(chunk) = encoder.next_chunk(&tree, CHUNK_BYTES_MAX) {
        writer.write_chunk(&chunk).map_err(|error| failed(&error))?;
        progress.inc(chunk.len() as u64);
    }
    drop((encoder, tree));
    let footer = SnapshotFooter { digest, counts: [znodes, 0, 0, 0] };
    let written = writer.finish(&footer, || true).map_err(|error| failed(&error))?;
    let written = written.ok_or_else(|| failed(&"the snapshot was aborted"))?;
    bootstrap.finish(&written, promised).map_err(|error| failed(&error))?;

    // Also the seed of the replica's hash tables.
    let boot_id = random_u64()?;
    let config = |server, cluster| quorate_replica::Config::new(server, cluster, boot_id);
    let recovered = durable::recover(disk, &Options::default(), config, |_, _| {}).map_err(|error| failed(&error))?;
    let recovered = recovered.recovery.tree();
    match (recovered.applied(), recovered.digest()) == (zxid, digest) {
        true => Ok(()),
        false => Err(failed(&"the state in the new files differs from the state that was written")),
    }
}

/// Returns the counter of the last record in each epoch. ZooKeeper's files do not show where earlier epochs ended, so
/// these have the highest counter, `u32::MAX`. Then a server whose log ends in an earlier epoch, at any record, can
/// replace its state with this one. Nothing is lost: this state contains each record of an earlier epoch, unless a
/// later leader has discarded the record.
fn epoch_ends(zxid: Zxid) -> Vec<(Epoch, u32)> {
    let Epoch(last) = zxid.epoch();
    let earlier = (last.saturating_sub(EARLIER_EPOCHS)..last).map(|epoch| (Epoch(epoch), u32::MAX));
    earlier.chain([(zxid.epoch(), zxid.counter())]).collect()
}

/// Returns the chain hash of the last record. It is derived from the state, so that servers with the same imported
/// state have the same history, and servers with different states have different ones.
fn chain_hash(digest: u128) -> u64 {
    digest as u64 ^ (digest >> 64) as u64
}
