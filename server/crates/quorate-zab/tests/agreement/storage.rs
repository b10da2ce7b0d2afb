//! The disks of the world, and the snapshots that servers take, remove, and send to each other.

use quorate_types::{ServerId, Zxid};
use quorate_zab::{ConnectionId, Input, Zab};

use crate::disk::DiskOp;
use crate::invariants;
use crate::world::{Event, Server, World};

impl World {
    /// Submits an operation to the disk of a server.
    pub(crate) fn submit(&mut self, id: ServerId, token: u64, op: DiskOp) {
        self.server(id).disk.in_flight.push_back((token, op));
        self.start_disk(id);
    }

    /// Schedules the completion of operations, if the disk has any and is neither busy nor stalled.
    pub(crate) fn start_disk(&mut self, id: ServerId) {
        let server = self.server(id);
        if !server.is_disk_busy && !server.is_disk_stalled && !server.disk.in_flight.is_empty() {
            server.is_disk_busy = true;
            server.disk_batch = server.disk.in_flight.len();
            let in_ms = self.servers[&id].sync_ms + self.random_in(self.config.disk_ms);
            self.schedule(in_ms, Some(id), Event::Disk(id));
        }
    }

    /// Stops the disk of a server, which completes no operation until [`World::resume_disk`].
    pub(crate) fn stall_disk(&mut self, id: ServerId) {
        self.server(id).is_disk_stalled = true;
    }

    pub(crate) fn resume_disk(&mut self, id: ServerId) {
        self.server(id).is_disk_stalled = false;
        self.start_disk(id);
    }

    /// Completes some of the submitted operations, and reports them to the server.
    pub(crate) fn complete_disk_ops(&mut self, id: ServerId) {
        if self.servers[&id].is_disk_stalled {
            self.server(id).is_disk_busy = false;
            return;
        }
        let Server { disk, disk_batch, sync_ms, .. } = &self.servers[&id];
        let ops = disk.in_flight.len() as u64;
        let is_slow = *sync_ms > 0;
        // A slow disk completes all operations that were submitted before it began.
        let completed = if is_slow { *disk_batch as u64 } else { self.rng.range(1, ops) };
        let mut last = None;
        for _ in 0..completed {
            let commit = self.zab(id).map_or(Zxid::ZERO, Zab::commit);
            let Some((token, op)) = self.server(id).disk.complete(commit) else { break };
            invariants::record_durable(self, id, &op);
            last = Some(token);
        }
        self.server(id).is_disk_busy = false;
        if let Some(token) = last {
            self.step(id, Input::Synced(token));
        }
        self.start_disk(id);
    }

    /// A server takes a snapshot of its delivered state, unless its log does not reach to this state yet.
    pub(crate) fn take_snapshot(&mut self, id: ServerId) {
        let Some(zab) = self.zab(id) else { return };
        let base = zab.history().snapshot_base();
        let Server { disk, .. } = &self.servers[&id];
        let is_installing = disk.in_flight.iter().any(|(_, op)| matches!(op, DiskOp::Install(_)));
        let is_ahead = base.position.zxid > zab.durable();
        if base.position.zxid <= disk.newest_snapshot().position.zxid || is_installing || is_ahead {
            return;
        }
        self.server(id).disk.snapshots.push(base.clone());
        self.step(id, Input::SnapshotTaken(base.position));
    }

    /// A server removes the log up to its newest snapshot.
    pub(crate) fn purge(&mut self, id: ServerId) {
        if self.zab(id).is_some() && self.servers[&id].disk.snapshots.len() > 1 {
            let start = self.server(id).disk.purge();
            self.oracle.count_event("log purged");
            self.step(id, Input::Purged(start));
        }
    }

    /// Delivers a piece of a snapshot, or, after all pieces, the complete snapshot.
    pub(crate) fn transfer_snapshot(
        &mut self,
        connection: ConnectionId,
        from: ServerId,
        to: ServerId,
        zxid: Zxid,
        pieces: u64,
    ) {
        let is_open = self.network.endpoints(connection, to).is_some_and(|(own_end, _)| own_end.is_open);
        if !is_open {
            return;
        }
        if pieces > 0 {
            self.step(to, Input::SnapshotProgress(connection));
            let in_ms = self.rng.range(1, 100);
            let event = Event::Snapshot { connection, from, to, zxid, pieces: pieces - 1 };
            return self.schedule(in_ms, None, event);
        }
        let snapshot = self.servers[&from].disk.snapshots.iter().find(|base| base.position.zxid == zxid).cloned();
        match snapshot {
            Some(base) => {
                self.server(to).received = Some(base.clone());
                self.step(to, Input::SnapshotReceived { connection, base });
            }
            None => self.step(to, Input::SnapshotFailed(connection)),
        }
    }
}
