//! `Flipped`: a bit that has flipped in the memory of a server. Until its repair, that server may have another digest,
//! and may return that one value wrongly. All other invariants hold as ever.

use bytes::Bytes;
use quorate_replica::Delivery;
use quorate_storage::Completeness;
use quorate_storage::sim::Crash;
use quorate_tree::{Flip, Tree};
use quorate_types::{Caller, Path, ReadOp, Reply, ServerId, SessionId, Zxid};

use super::backup::Backup;
use super::invariants::shared_znodes::SHARED;
use super::quiescence::LIMIT_MS;
use super::server::Id;
use super::world::{Event, World};

/// Longer than a poll waits for a reading.
const POLL_US: u64 = 4_000_000;

#[derive(Clone)]
pub(crate) struct Flipped {
    path: String,
    right: Bytes,
    /// The wrong value, with the zxid of the txn that wrote the right one.
    wrong: (Bytes, Zxid),
    /// The state in which the bit flipped.
    applied: Zxid,
    pub(crate) is_in_digest: bool,
}

impl Flipped {
    /// Puts the right value into a reply that has the wrong one.
    pub(crate) fn excuse(&self, delivery: &mut Delivery) {
        if let Delivery::Reply { response: Ok(Reply::Data { data: Some(data), stat }), .. } = delivery
            && (data.clone(), stat.mzxid) == self.wrong
        {
            *data = self.right.clone();
        }
    }

    /// Whether a state from the files still has the flip, which only one that is in the digest may reach.
    pub(crate) fn survives_in(&self, recovered: &Tree) -> bool {
        self.is_in_digest && self.shows_in(recovered)
    }

    fn shows_in(&self, tree: &Tree) -> bool {
        value(tree, &self.path).as_ref() == Some(&self.wrong)
    }
}

fn value(tree: &Tree, path: &str) -> Option<(Bytes, Zxid)> {
    match tree.read(&ReadOp::Get { path: Path::new(path).unwrap() }, &Caller::server(), SessionId::NONE) {
        Ok(Reply::Data { data, stat }) => Some((data?, stat.mzxid)),
        _ => None,
    }
}

impl World {
    /// Flips a bit at one server at a time. A process that has repaired itself is spared, because it may take that
    /// repair for futile.
    pub(crate) fn flip_if_allowed(&mut self, id: Id) {
        let has_flip = self.servers.iter().any(|server| server.flipped.is_some());
        if has_flip || self.is_foreign(id) || self.servers[id.0].repairs > 0 {
            return;
        }
        let rng = &mut self.rngs.faults;
        let path = match rng.below(4) {
            0 => SHARED[rng.below(SHARED.len() as u64) as usize].to_owned(),
            1 => format!("/r/{}", rng.below(self.clients.len() as u64)),
            _ => format!("/seq/n-{:010}", rng.below(3)),
        };
        let bit = rng.below(1 << 20) as usize;
        self.flip(id, Flip { path: &path, bit, is_in_digest: self.swarm.flips_in_digest });
    }

    /// Returns whether the server runs and has such a value.
    pub(crate) fn flip(&mut self, id: Id, flip: Flip<'_>) -> bool {
        let server = self.server(id);
        let Some(process) = &mut server.process else { return false };
        let right = value(process.replica.tree(), flip.path);
        let Some((right, _)) = right.filter(|_| process.replica.flip(flip)) else { return false };
        let tree = process.replica.tree();
        let Flip { path, is_in_digest, .. } = flip;
        let wrong = value(tree, path).expect("it was just flipped");
        let applied = tree.applied();
        server.flipped = Some(Flipped { path: path.to_owned(), right, wrong, applied, is_in_digest });
        server.was_flipped = true;
        self.print(|| format!("{}: {flip:?}", id.server_id()));
        self.count_fault(id, "flip");
        true
    }

    /// Flips a bit of an applied record, if the server still has it in memory. The newest one has the `age` 0.
    pub(crate) fn flip_record(&mut self, id: Id, age: usize) {
        let bit = self.rngs.faults.below(1 << 20) as usize;
        let server = self.server(id);
        if let Some(zxid) = server.process.as_mut().and_then(|process| process.replica.flip_cached_record(age, bit)) {
            server.flipped_records.push(zxid);
            self.count_fault(id, "flipped record");
        }
    }

    pub(crate) fn repair_from_files(&mut self, id: Id) {
        self.count_fault(id, "unsound");
        self.end_process(id, Crash::Process);
        self.server(id).repairs += 1;
        self.schedule(0, None, Event::Start(id));
    }

    pub(crate) fn repair_from_others(&mut self, id: Id) {
        self.count_fault(id, "outvoted");
        self.end_process(id, Crash::Process);
        self.server(id).repairs += 1;
        self.server(id).completeness = Completeness::Incomplete;
        self.checker.history.on_wipe(id);
        self.discard_damaged_data(id);
    }

    /// SnapshotTruth: a snapshot that counts can be loaded, even if it comes from a memory with a flipped bit.
    pub(crate) fn check_snapshot(&self, id: Id, zxid: Zxid) {
        if let (Some(process), Some(_)) = (&self.servers[id.0].process, &self.servers[id.0].flipped) {
            // Panics for wrong content. An error means that the machine has stopped.
            drop(process.snapshots.dir().copy(zxid).and_then(Backup::from_file));
        }
    }

    /// Repair: once faults have stopped, each wrong state is replaced, and each foreign server halts.
    pub(crate) fn await_repairs(&mut self) {
        self.wait_for("the repair of wrong states, and the halt of foreign servers", LIMIT_MS, |world| {
            world.restart_needed_voters();
            world.choose_old_data();
            for id in world.ids() {
                // An operator has to decide.
                if world.is_wrong(id) && !world.can_repair_itself(id) {
                    world.crash_and_restart(id);
                }
            }
            let is_bad = |id: Id| !world.servers[id.0].is_retired && (world.is_wrong(id) || world.is_foreign(id));
            !world.ids().into_iter().any(is_bad)
        });
        if self.servers.iter().any(|server| server.flipped.is_some()) {
            // A poll may have read the value before it was overwritten.
            self.advance_by(POLL_US);
            self.servers.iter_mut().for_each(|server| server.flipped = None);
        }
    }

    /// Whether a flip still has an effect. A write, a restore or a leader's snapshot may have removed it.
    fn is_wrong(&self, id: Id) -> bool {
        let Some(flipped) = &self.servers[id.0].flipped else { return false };
        let Some(process) = &self.servers[id.0].process else { return true };
        let tree = process.replica.tree();
        let has_right_digest = flipped.is_in_digest
            || self.checker.restores.last(tree.applied()) > flipped.applied
            || self.checker.history.digest_at(tree.applied()) == Some(tree.digest());
        flipped.shows_in(tree) || !has_right_digest
    }

    /// A flip in the digest needs a quorum of other servers, and at least two. Damaged files need a quorum, too.
    fn can_repair_itself(&self, id: Id) -> bool {
        let is_witness = |server: ServerId| server != id.server_id() && !self.servers[Id::of(server).0].is_retired;
        let configs = self.checker.history.configs_of(id);
        let witnesses = configs.servers().into_keys().filter(|server| is_witness(*server)).count();
        match &self.servers[id.0].flipped {
            Some(Flipped { is_in_digest: true, .. }) => witnesses > 1 && configs.is_quorum(is_witness),
            _ => !self.servers[id.0].was_damaged || configs.is_quorum(is_witness),
        }
    }
}
