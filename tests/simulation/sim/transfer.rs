//! `Transfer`: sends a snapshot from the disk of a leader to the disk of a learner, chunk by chunk.

use quorate_peers::SnapshotReceiver;
use quorate_replica::Input;
use quorate_storage::{SimDisk, SnapshotReader};
use quorate_types::LogPosition;
use quorate_zab::ConnectionId;

use super::server::{Id, SnapshotSlot};
use super::world::{Event, World};

type File = <SimDisk as quorate_storage::Disk>::File;

/// Interval between two attempts to start or continue a transfer that has to wait.
const WAIT_US: u64 = 10_000;

/// Maximum time for a chunk on a thin link. Most simulated states are much smaller than a chunk can be.
const CHUNK_US_MAX: u64 = 300_000;

pub(crate) struct Transfer {
    /// The learner's end of the connection.
    connection: ConnectionId,
    learner: Id,
    leader: Id,
    base: LogPosition,
    streams: Option<(SnapshotReader<File>, SnapshotReceiver<SimDisk>)>,
}

/// The result of a step that did not fail.
enum Progress {
    Unfinished,
    Finished,
}

impl World {
    /// A learner starts to fetch a snapshot.
    pub(crate) fn fetch(&mut self, learner: Id, connection: ConnectionId, leader: Id, base: LogPosition) {
        self.count("snapshots requested");
        let transfer = Transfer { connection, learner, leader, base, streams: None };
        self.schedule(WAIT_US / 10, None, Event::Transfer(Box::new(transfer)));
    }

    /// The next step of a transfer.
    pub(crate) fn transfer(&mut self, mut transfer: Transfer) {
        let connection = transfer.connection;
        let learner = transfer.learner;
        let Some((learner_end, leader_end)) = self.network.ends(connection) else { return self.end_transfer(transfer) };
        let leader_connection = leader_end.connection;
        if !learner_end.is_open {
            return self.end_transfer(transfer);
        }
        let is_paused = [learner, transfer.leader].iter().any(|id| self.servers[id.0].paused_until_us > self.now_us);
        if is_paused || !self.network.passes_both_ways(learner, transfer.leader) {
            return self.schedule(WAIT_US, None, Event::Transfer(Box::new(transfer)));
        }
        if !self.is_running(transfer.leader) {
            return self.fail_transfer(transfer);
        }
        let progress = match &transfer.streams {
            None => self.begin_transfer(&mut transfer, leader_connection),
            Some(_) => self.continue_transfer(&mut transfer),
        };
        if self.servers[learner.0].process.is_some() && self.is_stopped(learner) {
            return self.crash_by_disk(learner);
        }
        match progress {
            Some(Progress::Unfinished) => {
                let in_us = match transfer.streams {
                    Some(_) => {
                        let chunk_us = self.transmission_us(quorate_replica::limits::SNAPSHOT_SLICE_BYTES);
                        50 + self.rngs.disk.below(self.swarm.snapshot_us) + chunk_us.min(CHUNK_US_MAX)
                    }
                    None => WAIT_US,
                };
                self.schedule(in_us, None, Event::Transfer(Box::new(transfer)));
            }
            Some(Progress::Finished) => {}
            None => self.fail_transfer(transfer),
        }
    }

    /// Starts a transfer, unless the learner is busy with another one. `None` if the transfer failed.
    fn begin_transfer(&mut self, transfer: &mut Transfer, leader_connection: ConnectionId) -> Option<Progress> {
        let learner = self.servers[transfer.learner.0].process.as_mut()?;
        if !matches!(learner.snapshot_slot, SnapshotSlot::Free) {
            return Some(Progress::Unfinished);
        }
        let leader = self.servers[transfer.leader.0].process.as_mut()?;
        // In a later epoch the leader may have offered a newer snapshot. That offer stays valid.
        let offered = *leader.offered.get(&leader_connection).filter(|zxid| **zxid == transfer.base.zxid)?;
        leader.offered.remove(&leader_connection);
        let Ok(reader) = leader.snapshots.dir().read(offered) else {
            self.push_peer_input(transfer.leader, quorate_zab::Input::SnapshotFailed(leader_connection));
            return None;
        };
        let header = reader.header().clone();
        let learner = self.servers[transfer.learner.0].process.as_mut()?;
        let receiver = SnapshotReceiver::begin(learner.snapshots.dir(), header).ok()?;
        learner.snapshot_slot = SnapshotSlot::Receiving(transfer.connection);
        transfer.streams = Some((reader, receiver));
        Some(Progress::Unfinished)
    }

    /// Sends the next chunk, or passes the complete snapshot to the replica. `None` if the transfer failed.
    fn continue_transfer(&mut self, transfer: &mut Transfer) -> Option<Progress> {
        let (reader, receiver) = transfer.streams.as_mut()?;
        if let Some(chunk) = reader.next_chunk().ok()? {
            receiver.chunk(&chunk).ok()?;
            self.push_peer_input(transfer.learner, quorate_zab::Input::SnapshotProgress(transfer.connection));
            return Some(Progress::Unfinished);
        }
        let (reader, receiver) = transfer.streams.take()?;
        let received = receiver.finish(reader.footer().expect("the file was read to its end"), || ()).ok();
        let process = self.servers[transfer.learner.0].process.as_mut()?;
        let Some(received) = received else {
            process.snapshot_slot = SnapshotSlot::Free;
            return None;
        };
        process.snapshot_slot = SnapshotSlot::Received(transfer.connection);
        process.log.set_received(received.info.clone());
        process.snapshots.set_received(received.info);
        let connection = transfer.connection;
        let base = received.base;
        process.arrivals.push_peer_event(Input::SnapshotReceived { connection, base });
        self.wake(transfer.learner);
        Some(Progress::Finished)
    }

    fn fail_transfer(&mut self, transfer: Transfer) {
        let learner = transfer.learner;
        let connection = transfer.connection;
        self.count("transfers failed");
        self.end_transfer(transfer);
        self.push_peer_input(learner, quorate_zab::Input::SnapshotFailed(connection));
    }

    /// Ends a transfer, and frees the slot of the learner.
    fn end_transfer(&mut self, transfer: Transfer) {
        let Transfer { learner, connection, streams, .. } = transfer;
        drop(streams);
        let Some(process) = &mut self.servers[learner.0].process else { return };
        if matches!(&process.snapshot_slot, SnapshotSlot::Receiving(from) if *from == connection) {
            process.snapshot_slot = SnapshotSlot::Free;
        }
    }
}
