//! `Peering`: connects the driver with the transport between servers.

use quorate_peers::relocation::Relocation;
use quorate_peers::{OwnData, Peers, Received};
use quorate_replica::{DiskOp, Effects, Input, Replica};
use quorate_types::{Now, Zxid};
use quorate_zab::PeerOutput;

use crate::disk::Disk;
use crate::inbox::PeerItem;

pub(crate) struct Peering {
    /// `None` for a standalone server.
    peers: Option<Peers>,
    /// Moves the listeners for clients to other addresses.
    relocation: Option<Relocation>,
    /// Version of the configuration whose addresses the listeners have.
    relocated_to: Option<Zxid>,
}

impl Peering {
    /// Starts the connections to the other members.
    pub(crate) fn new(
        peers: Option<Peers>,
        relocation: Option<Relocation>,
        replica: &mut Replica,
        now: Now,
    ) -> Peering {
        if let Some(peers) = &peers {
            if let Some(remembered) = peers.last_features.borrow().clone() {
                replica.step(Input::Peer(quorate_zab::Input::Recalled(remembered)), now);
            }
            peers.set_own_data(own_data(replica));
            peers.carry_out(&mut vec![PeerOutput::MembersChanged(replica.members())]);
        }
        Peering { peers, relocation, relocated_to: None }
    }

    /// Sends the messages of a turn, and starts its address checks.
    pub(crate) fn dispatch(&self, effects: &mut Effects) {
        let outputs = &mut effects.peers;
        let Some(peers) = &self.peers else { return outputs.clear() };
        if let Some(relocation) = &self.relocation {
            for check in effects.addresses.drain(..) {
                peers.check_address(check, relocation.clone());
            }
        }
        peers.carry_out(outputs);
    }

    /// Publishes the members in `/zookeeper/config`, if this server leads. A standalone server publishes no members,
    /// and removes those of a restored state. With `includes_published`, also corrects members that were published
    /// before.
    pub(crate) fn publish_members(&self, includes_published: bool, replica: &mut Replica, now: Now) {
        let published = || replica.published_config().unwrap_or_default();
        let format = |members| self.peers.as_ref().map(|peers| peers.format_members(members, &published()));
        if let Some(lines) = replica.config_to_publish(includes_published).map(format) {
            replica.step(Input::PublishConfig(lines), now);
        }
    }

    /// Moves the APIs to the addresses in the committed configuration.
    pub(crate) fn relocate(&mut self, replica: &Replica) {
        let (Some(peers), Some(relocation)) = (&self.peers, &self.relocation) else { return };
        if let Some(members) = replica.settled_members().filter(|members| self.relocated_to != Some(members.version)) {
            self.relocated_to = Some(members.version);
            peers.relocate(members, relocation);
        }
    }

    /// Has the features of the other members recorded for the next start, if they have changed.
    pub(crate) fn remember_features(&self, replica: &Replica) {
        let Some(Peers { last_features, .. }) = &self.peers else { return };
        if last_features.borrow().as_ref() != replica.remembered_features() {
            last_features.send_replace(replica.remembered_features().cloned());
        }
    }

    pub(crate) fn announce_data(&self, replica: &Replica) {
        if let Some(peers) = &self.peers {
            peers.set_own_data(own_data(replica));
        }
    }

    pub(crate) async fn stop(self) {
        if let Some(peers) = self.peers {
            peers.stop().await;
        }
    }
}

/// Passes an event of the transport to the replica.
pub(crate) fn step(item: PeerItem, replica: &mut Replica, disk: &Disk, now: Now) {
    match item {
        PeerItem::Input(input) => replica.step(Input::Peer(input), now),
        PeerItem::FasterLinks(servers) => replica.step(Input::FasterLinks(servers), now),
        PeerItem::AddressChecked { number, refusal } => {
            replica.step(Input::AddressChecked { number, refusal }, now);
        }
        PeerItem::Received(connection, received) => {
            let Received { snapshot, permit } = *received;
            disk.announce_received(snapshot.info, permit);
            replica.step(Input::SnapshotReceived { connection, base: snapshot.base }, now);
            if !matches!(replica.effects().disk.last(), Some(DiskOp::Install { .. })) {
                // Agreement has ignored the snapshot, for example because this server has closed the connection.
                disk.discard_received();
            }
        }
    }
}

fn own_data(replica: &Replica) -> OwnData {
    OwnData { incarnation: replica.incarnation_id(), is_new: replica.awaits_founding() }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use bytes::Bytes;
    use quorate_replica::Config;

    use quorate_peers::{ReceivePermit, ReceivedSnapshot};
    use quorate_storage::{Completeness, Options, RealDisk, Salt, SnapshotInfo, Storage};
    use quorate_types::{ClusterId, LogPosition, ServerId};
    use quorate_zab::{ConnectionId, SnapshotBase};
    use tokio::sync::Semaphore;

    use super::*;
    use crate::mock_driver::MockDriver;

    use crate::durable::{Recovered, recover};

    #[tokio::test]
    async fn ignored_snapshot_releases_its_permit() {
        let dir = tempfile::tempdir().unwrap();
        let cluster = ClusterId(1);
        let server = ServerId(1);
        let disk = RealDisk::open(dir.path()).unwrap();
        Storage::initialize(disk.clone(), cluster, server, Completeness::Complete, Salt(1)).unwrap();
        let config = |server, cluster| Config::new(server, cluster, 1);
        let Recovered { recovery, log, snapshots, .. } = recover(disk, &Options::default(), config, |_, _| {}).unwrap();
        let handles = MockDriver::new(cluster).handles;
        let mut replica = recovery.finish(handles.clock.now());
        let disk = Disk::start(log, snapshots, &handles.inbox, &handles.metrics).unwrap();

        let position = LogPosition { zxid: Zxid(7), chain: 1 };
        let info = SnapshotInfo { position, generation: 2, file_bytes: 0, verified: true, is_extra: false };
        let base = SnapshotBase { position, epochs: Vec::new(), configs: Bytes::new() };
        let permits = Arc::new(Semaphore::new(1));
        let permit = ReceivePermit(Arc::clone(&permits).try_acquire_owned().unwrap());
        let received = Received { snapshot: ReceivedSnapshot { info, base }, permit };
        // The replica has no such connection.
        let item = PeerItem::Received(ConnectionId(1), Box::new(received));
        step(item, &mut replica, &disk, handles.clock.now());
        let released = tokio::time::timeout(Duration::from_secs(60), permits.acquire()).await;
        assert!(released.is_ok(), "no other snapshot can be received");
        disk.stop().await;
    }
}
