//! What an operator, or an earlier release, does to the disk of a stopped server.

use quorate_runtime::durable::{Fork, Recovered, assignment_marker};
use quorate_storage::sim::Crash;
use quorate_storage::{Completeness, ReadOnlyLog, Replacement, Salt, SnapshotFooter, SnapshotHeader, Storage};
use quorate_tree::{CHUNK_BYTES_MAX, SnapshotDecoder, SnapshotEncoder, Tree};
use quorate_types::{ClusterId, FrameKind, IncarnationId, Txn, Zxid};
use quorate_zab::{Configs, Lineage};

use super::foreign_disks::ForeignDisk;
use super::server::Id;
use super::world::{CLUSTER, Event, World};

impl World {
    /// `quorate recover`, and the assignment to the configured member with which the next start begins. The checks
    /// take the server for a foreign one.
    pub(crate) fn run_recover(&mut self, id: Id) {
        let disk = self.servers[id.0].disk.clone();
        let (fork, _) = self.read_newest_state(id);
        let last = fork.position.zxid;
        let [cluster, founding, salt] = [(); 3].map(|()| self.rngs.faults.next_u64());
        let locked = Replacement::lock(disk.clone()).unwrap();
        fork.write(locked, ClusterId(cluster), IncarnationId(founding), Salt(salt), |_| ()).unwrap();
        let marker = assignment_marker(id.server_id());
        Storage::reassign(disk.clone(), &self.disk_options(), CLUSTER, id.server_id(), &marker).unwrap();
        self.make_foreign(id, disk, ForeignDisk::recovered(last));
    }

    /// The operator stops the server, runs `quorate set-aside`, and starts the server again.
    pub(crate) fn set_aside(&mut self, id: Id) {
        self.end_process(id, Crash::Process);
        self.give_empty_disk(id, Completeness::New);
        self.schedule(0, None, Event::Start(id));
    }

    /// If members wait for the operator because of a recovery, the operator keeps their data.
    pub(crate) fn choose_old_data(&mut self) {
        let Some(recovered) = self.running_ids().into_iter().find_map(|id| self.status_of(id).defers_to) else {
            return;
        };
        let id = Id::of(recovered.server);
        let was_retired = std::mem::take(&mut self.server(id).is_retired);
        if self.is_foreign(id) {
            self.count("recoveries undone by the operator");
            self.set_aside(id);
        } else if was_retired {
            self.schedule(0, None, Event::Start(id));
        }
    }

    /// Leaves the disk as a release without incarnation ids would, after a snapshot of its whole log.
    pub(crate) fn drop_incarnation_id(&mut self, id: Id) {
        let (Fork { mut tree, position, epochs, promised, .. }, configs) = self.read_newest_state(id);
        let config = configs.with_lineage(Lineage::default()).encode();
        let locked = Replacement::lock(self.servers[id.0].disk.clone()).unwrap();
        let bootstrap = locked.begin(CLUSTER, id.server_id(), Salt(self.rngs.faults.next_u64())).unwrap();
        let header = SnapshotHeader { cluster_id: CLUSTER, position, epochs, config };
        let footer = SnapshotFooter { digest: tree.digest(), counts: [tree.znode_count() as u64, 0, 0, 0] };
        let mut writer = bootstrap.begin_snapshot(&header).unwrap();
        let mut encoder = SnapshotEncoder::new(&mut tree);
        while let Some(chunk) = encoder.next_chunk(&tree, CHUNK_BYTES_MAX) {
            writer.write_chunk(&chunk).unwrap();
        }
        let written = writer.finish(&footer, || true).unwrap().unwrap();
        bootstrap.finish(&written, promised).unwrap();
    }

    /// The state after all records on the disk, committed or not. The disk has no faults afterwards.
    fn read_newest_state(&self, id: Id) -> (Fork, Configs) {
        let disk = &self.servers[id.0].disk;
        disk.set_faults(self.swarm.faultless_disk());
        let Recovered { recovery, snapshots, found, .. } = self.recover(id, disk.clone()).unwrap();
        let mut tree = Tree::new(0);
        if let Some((_, header, _)) = &found.snapshot {
            let mut reader = snapshots.dir().read(header.position.zxid).unwrap();
            let mut decoder = SnapshotDecoder::new(0);
            while let Some(chunk) = reader.next_chunk().unwrap() {
                decoder.push(&chunk).unwrap();
            }
            tree = decoder.finish().unwrap();
        }
        let log = ReadOnlyLog::open_damaged(disk.clone()).unwrap().pop().unwrap();
        let replayed = log.visit(Zxid(tree.applied().0 + 1), |frame| {
            match frame.kind() {
                FrameKind::Txn => drop(tree.apply(frame.zxid(), &Txn::decode(frame.payload()).unwrap())),
                FrameKind::Marker | FrameKind::Reconfig | FrameKind::ConfigFinal => tree.advance(frame.zxid()),
            }
            true
        });
        replayed.unwrap();
        let configs = recovery.configs().expect("the server has a history").clone();
        let lineage = configs.lineage().clone();
        let promised = found.meta.accepted_epoch;
        (Fork { tree, position: found.last, epochs: found.epochs, lineage, promised }, configs)
    }
}
