//! One bad server costs only that server: scripted runs with foreign disks and flipped bits. Clients work all the time,
//! and each run ends with all checks of `quiescence`.

use std::collections::BTreeSet;
use std::panic::catch_unwind;

use quorate_replica::limits::CHECK_PAUSE_MS;
use quorate_replica::{DiskInput, SpaceLevel};
use quorate_simulation::report;
use quorate_storage::{Completeness, Disk};
use quorate_tree::Flip;
use quorate_types::{Acl, LocalOp, Op, Path, Precondition, Reply, Role, WriteOp, Zxid};

use super::backup::Backup;
use super::network::split_connection_id;
use super::quiescence::LIMIT_MS;
use super::races::call;
use super::server::Id;
use super::swarm::Swarm;
use super::world::World;
use super::{failure_summary, number_from_env};

/// Each scenario gets its own seeds from 0 on, whose remainders choose its variant.
const SCENARIOS: &[fn(u64) -> World] = &[
    foreign_server_in_each_order,
    foreign_server_that_reaches_one_member,
    replaced_first_marker,
    restore_without_a_member,
    flip_in_memory,
    flip_in_digest,
    undecidable_difference,
    copy_of_wrong_leader,
    copy_during_dispute,
    confirmed_copy,
    witness_without_vote,
    failing_majority,
    failures_without_leader,
    futile_repair,
    flip_with_damaged_files,
    unconfirmed_mismatch,
    foreign_server_without_id,
    member_without_id,
    backup_during_dispute,
    flip_in_cached_record,
    joins_that_fail,
    damage_on_full_disk,
];

/// Seeds for each scenario, which cover all variants. `QUORATE_TEST_SCALE` multiplies them.
const SEEDS: u64 = 12;

/// A znode that no client uses.
const KEY: &str = "/key";

/// Time for a poll and a restart.
const REPAIR_MS: u64 = 500;

/// Time within which the next check has found a flip, and the server has repaired itself.
const FOUND_MS: u64 = CHECK_PAUSE_MS + REPAIR_MS;

pub(super) const ELECTION_MS: u64 = 3_000;

/// The orders in which three servers can start.
pub(super) const ORDERS: [[usize; 3]; 6] = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];

impl World {
    /// A serving ensemble in which all servers have [`KEY`]. It writes snapshots only on request.
    pub(super) fn with_key(seed: u64, voters: usize, change: impl FnOnce(&mut Swarm)) -> World {
        let mut world = World::serving(seed, voters, |swarm| {
            swarm.hash_salt = !seed << 8;
            swarm.snapshot_records = 100_000;
            swarm.clients.timeout_ms = 3_000;
            // With the shortest history, servers also lack memory, and put their readings off.
            swarm.history_bytes = 20_000;
            change(swarm);
        });
        world.set(KEY, 10);
        world.advance_by(100_000);
        world
    }

    /// Three servers that an operator has declared new, and that have not started yet.
    fn unfounded(seed: u64) -> World {
        let mut world = World::with(seed, |swarm| {
            let mut swarm = Swarm { voters: 3, has_tenants: false, sync_us: 0, ..swarm.without_faults() };
            swarm.hash_salt = !seed << 8;
            swarm.clients.count = 3;
            swarm.clients.think_us = 300_000;
            swarm
        });
        world.ids().into_iter().for_each(|id| world.give_empty_disk(id, Completeness::Complete));
        world
    }

    /// The leader for 0, and another server for each further number.
    pub(super) fn after_leader(&self, places: u64) -> Id {
        Id((self.leader().expect("the ensemble has a leader").0 + places as usize) % self.servers.len())
    }

    /// Does not expect a reply, since a repair of the leader may come first.
    fn set(&mut self, path: &str, bytes: usize) {
        let path = Path::new(path).unwrap();
        let data = Some(vec![b'v'; bytes].into());
        let set = WriteOp::SetData { path, data, precondition: Precondition::None, create: Some(Acl::OPEN.entries()) };
        call(self, self.after_leader(0), set);
    }

    pub(super) fn take_snapshot(&mut self, id: Id) -> bool {
        matches!(call(self, id, Op::Local(LocalOp::Snapshot)), Some(Ok(_)))
    }

    fn purge_log_of_leader(&mut self) {
        for _ in 0..5 {
            self.set("/filler", self.swarm.segment_bytes as usize / 2);
            assert!(self.take_snapshot(self.after_leader(0)));
        }
    }

    /// Starts a server after the leader has dropped the log that it needs. It inherits a flip of the leader.
    fn start_from_copy(&mut self, id: Id) {
        self.start(id);
        self.server(id).flipped = self.servers[self.after_leader(0).0].flipped.clone();
        self.server(id).was_flipped |= self.servers[id.0].flipped.is_some();
        self.wait_for("a copy of the leader's state", LIMIT_MS, |world| world.status_of(id).serving);
        assert!(self.count_of("snapshots installed") > 0, "the server has caught up from the log");
    }

    fn expect_backup(&mut self, id: Id) {
        let reply = call(self, id, Op::Local(LocalOp::Snapshot));
        let Some(Ok(Reply::SnapshotTaken { zxid, .. })) = reply else { panic!("Progress: no backup: {reply:?}") };
        let process = self.servers[id.0].process.as_ref().expect("the server runs");
        let backup = process.snapshots.dir().copy(zxid).and_then(Backup::from_file).expect("the backup can be read");
        assert!(backup.value(KEY).is_some(), "SnapshotTruth: the backup lacks a znode");
    }

    fn flip_key(&mut self, id: Id, is_in_digest: bool) {
        assert!(self.flip(id, Flip { path: KEY, bit: 0, is_in_digest }));
    }

    fn wrong_count(&self) -> usize {
        self.servers.iter().filter(|server| server.flipped.is_some()).count()
    }

    fn expect_repair(&mut self, id: Id, ms: u64) {
        let is_repaired = self.advance_until(ms, |world| world.servers[id.0].flipped.is_none());
        assert!(is_repaired, "Repair: {id:?} is still wrong after {ms} ms: {:#?}", self.states());
        assert!(self.status_of(id).repairs > 0, "Repair: the status does not show it");
    }

    /// No server restarts during the next two checks, and writes succeed.
    fn expect_no_repair(&mut self) {
        let starts = |world: &World| world.servers.iter().map(|server| server.incarnation).sum::<u64>();
        let before = starts(self);
        self.advance_by(2 * FOUND_MS * 1000);
        assert_eq!(starts(self), before, "Repair: a server restarts without a good reason");
        self.expect_write(ELECTION_MS);
    }

    fn expect_reported_difference(&self) {
        let is_reported = self.running_ids().into_iter().any(|id| self.status_of(id).differs_since.is_some());
        assert!(is_reported, "AlarmTruth: no status shows that states differ");
    }

    fn expect_refusal_of(&mut self, foreign: Id) {
        self.expect_write(ELECTION_MS);
        self.expect_no_election(|world| world.advance_by(ELECTION_MS * 1000));
        assert!(
            self.count_of("foreign servers halted") > 0,
            "ForeignApart: the foreign server does not halt: {:#?}",
            self.states()
        );
        let is_named = |id| self.status_of(id).foreign_members == [foreign.server_id()];
        assert!(self.running_ids().into_iter().any(is_named), "AlarmTruth: no status names the foreign server");
    }
}

/// Two servers found an ensemble anew while the third is off. Later all three start.
fn foreign_server_in_each_order(seed: u64) -> World {
    start_with_foreign_server(seed, |_, _| ())
}

/// The same, with a disk of a release that has no incarnation ids.
fn foreign_server_without_id(seed: u64) -> World {
    start_with_foreign_server(seed, World::drop_incarnation_id)
}

fn start_with_foreign_server(seed: u64, change_disk: fn(&mut World, Id)) -> World {
    let order = ORDERS[seed as usize % 6].map(Id);
    let was_single = seed / 6 % 2 == 1;
    let foreign = if was_single { Id(0) } else { Id(2) };
    let mut world = World::unfounded(seed);
    world.server(foreign).is_retired = true;
    world.advance_by(1_000_000);
    world.expect_write(ELECTION_MS);
    world.running_ids().into_iter().for_each(|id| world.crash(id));
    world.give_foreign_disk(foreign, was_single);
    change_disk(&mut world, foreign);
    world.server(foreign).is_retired = false;
    for id in order {
        world.start(id);
        let pause_us = world.rngs.faults.below(ELECTION_MS * 1000);
        world.advance_by(pause_us);
    }
    world.expect_refusal_of(foreign);
    world
}

/// A member returns from a release without incarnation ids. It is welcome, even if it has missed a restore meanwhile.
fn member_without_id(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |_| ());
    let member = world.after_leader(1);
    world.crash(member);
    world.drop_incarnation_id(member);
    if seed % 2 == 1 {
        world.swarm.restores.every_ms = 500;
        world.schedule_restore();
        world.wait_for("a restore", LIMIT_MS, |world| world.checker.restores.counts().0 > 0);
        world.swarm.restores.every_ms = 0;
    }
    world.expect_write(ELECTION_MS);
    world.start(member);
    world.wait_for("the return of a member", ELECTION_MS, |world| world.status_of(member).serving);
    world
}

/// The foreign server sees no quorum against it, and keeps running. Its vote must not keep the others from electing.
fn foreign_server_that_reaches_one_member(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |_| ());
    let [foreign, unreached] = [seed, seed + 1].map(|places| world.after_leader(places));
    world.ids().into_iter().for_each(|id| world.crash(id));
    world.give_foreign_disk(foreign, false);
    world.network.block_both_ways(foreign, unreached);
    // A server that has just started would not vote yet.
    world.start(foreign);
    world.advance_by(ELECTION_MS * 1000);
    world.ids().into_iter().for_each(|id| world.start(id));
    for _ in 0..3_000 {
        world.advance_by(100);
        assert_eq!(
            world.status_of(foreign).role,
            Role::Looking,
            "ForeignApart: a foreign server takes part in an election"
        );
    }
    world.expect_write(ELECTION_MS);
    world.heal();
    world.expect_refusal_of(foreign);
    world
}

/// The first leader is cut off with its marker, and the next one chooses another id. That makes no server foreign.
fn replaced_first_marker(seed: u64) -> World {
    let mut world = World::unfounded(seed);
    let first = (0..ELECTION_MS * 100).find_map(|_| {
        world.advance_by(10);
        world.running_ids().into_iter().find(|id| world.status_of(*id).logged > Zxid::ZERO)
    });
    world.isolate(first.expect("a leader has logged its marker"));
    world.check_all_links();
    world.expect_write(LIMIT_MS);
    world.heal();
    world.advance_by(ELECTION_MS * 1000);
    world
}

/// A restore changes the timeline. The member that has missed it still belongs, and a foreign one still does not.
fn restore_without_a_member(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |swarm| {
        swarm.restores.every_ms = 500;
        swarm.restores.foreign = [0, 1_000_000][seed as usize % 2];
    });
    let absent = world.after_leader(1);
    world.crash(absent);
    let restored = world.checker.restores.counts().0;
    world.wait_for("a restore", LIMIT_MS, |world| world.checker.restores.counts().0 > restored);
    world.swarm.restores.every_ms = 0;
    for id in world.running_ids() {
        world.take_snapshot(id);
        world.crash(id);
        world.start(id);
    }
    world.start(absent);
    world.wait_for("the return of a member", LIMIT_MS, World::has_converged);
    world.crash(absent);
    world.give_foreign_disk(absent, false);
    world.start(absent);
    world.expect_refusal_of(absent);
    world
}

/// At a leader, a follower or a single server. A write or a snapshot shows the flip at once, or else a check does.
/// The second flip comes after the first repair has proved itself.
fn flip_in_memory(seed: u64) -> World {
    let (voters, place) = [(3, 0), (3, 1), (1, 0)][seed as usize % 3];
    let mut world = World::with_key(seed, voters, |_| ());
    let wrong = world.after_leader(place);
    for _ in 0..2 {
        world.flip_key(wrong, false);
        let limit_ms = match seed / 3 % 3 {
            0 => {
                world.set(KEY, 20);
                if voters > 1 { REPAIR_MS } else { FOUND_MS }
            }
            1 => {
                assert!(!world.take_snapshot(wrong), "SnapshotTruth: a snapshot of a damaged state counts");
                REPAIR_MS
            }
            _ => FOUND_MS,
        };
        world.expect_repair(wrong, limit_ms);
        world.expect_write(ELECTION_MS);
        world.advance_by(FOUND_MS * 1000);
    }
    world
}

/// The leader or a follower is outvoted, also by a server that has copied the state before the flip.
fn flip_in_digest(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |swarm| swarm.window.cache_bytes = 0);
    let wrong = world.after_leader(seed % 2);
    let copy = world.after_leader(2);
    if seed % 4 >= 2 {
        world.crash(copy);
        world.purge_log_of_leader();
        world.start_from_copy(copy);
        world.advance_by(500_000);
    }
    world.flip_key(wrong, true);
    world.set("/other", 1);
    world.expect_repair(wrong, REPAIR_MS);
    world.expect_write(ELECTION_MS);
    world
}

/// Too few servers run to outvote the wrong one, until another returns: one of three, two of five, or the only voter.
fn undecidable_difference(seed: u64) -> World {
    let (voters, observers, place) = [(3, 0, 0), (3, 0, 1), (5, 0, 1), (1, 2, 1)][seed as usize % 4];
    let mut world = World::with_key(seed, voters, |swarm| {
        swarm.observers = observers;
        swarm.clients.count = 5;
    });
    let wrong = world.after_leader(place);
    let absent = world.after_leader(2);
    world.crash(absent);
    if voters == 5 {
        world.crash(world.after_leader(3));
    }
    world.flip_key(wrong, true);
    world.expect_no_repair();
    world.expect_reported_difference();
    world.start(absent);
    world.expect_repair(wrong, FOUND_MS + ELECTION_MS);
    world
}

/// The third server returns, but has only the word of the wrong leader, also after a restart. The sound follower keeps
/// its data.
fn copy_of_wrong_leader(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |swarm| {
        swarm.window.cache_bytes = 0;
        swarm.snapshot_records = 30;
    });
    let wrong = world.after_leader(0);
    let copy = world.after_leader(2);
    world.crash(copy);
    assert!(world.take_snapshot(wrong));
    world.flip_key(wrong, true);
    world.wait_for("a dispute", LIMIT_MS, |world| world.status_of(world.after_leader(1)).differs_since.is_some());
    // A server that is short of space writes snapshots even of a disputed state.
    world.report(wrong, vec![DiskInput::Space(SpaceLevel::Short)], false);
    for _ in 0..150 {
        world.set("/filler", world.swarm.segment_bytes as usize / 40);
    }
    world.report(wrong, vec![DiskInput::Space(SpaceLevel::Ample)], false);
    world.start_from_copy(copy);
    if seed % 2 == 1 {
        world.crash(copy);
        world.start(copy);
    }
    world.expect_no_repair();
    world.expect_reported_difference();
    world.set(KEY, 20);
    // No server may start from a snapshot with the flip any more.
    world.advance_by(FOUND_MS * 1000);
    assert!(world.take_snapshot(wrong) && world.take_snapshot(copy));
    world
}

/// The wrong leader logs enough for many snapshots. The third server still gets a sound state, and outvotes it.
fn copy_during_dispute(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |swarm| {
        swarm.window.cache_bytes = 0;
        swarm.snapshot_records = 30;
    });
    let wrong = world.after_leader(0);
    let copy = world.after_leader(2);
    world.crash(copy);
    // No snapshot is due before the follower has noticed the flip.
    assert!(world.take_snapshot(wrong));
    world.flip_key(wrong, true);
    for _ in 0..150 {
        world.set("/filler", world.swarm.segment_bytes as usize / 40);
    }
    world.start(copy);
    world.expect_repair(wrong, FOUND_MS + ELECTION_MS);
    world
}

/// The same with backups, which the wrong leader does deliver.
fn backup_during_dispute(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |swarm| swarm.window.cache_bytes = 0);
    let [wrong, copy] = [0, 2].map(|place| world.after_leader(place));
    world.crash(copy);
    world.purge_log_of_leader();
    world.flip_key(wrong, true);
    world.set("/other", 1);
    world.advance_by(REPAIR_MS * 1000);
    if seed % 2 == 1 {
        world.report(wrong, vec![DiskInput::Space(SpaceLevel::Short)], false);
    }
    world.expect_backup(wrong);
    world.start(copy);
    world.expect_repair(wrong, FOUND_MS + ELECTION_MS);
    world
}

/// A follower is wrong from its start on, so it cannot tell that the third server's copy is older than the difference.
fn confirmed_copy(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |swarm| swarm.window.cache_bytes = 0);
    let wrong = world.after_leader(1);
    let copy = world.after_leader(2);
    world.crash(copy);
    world.purge_log_of_leader();
    world.start_from_copy(copy);
    world.advance_by(FOUND_MS * 1000);
    if seed % 2 == 1 {
        world.crash(copy);
        world.start(copy);
    }
    world.crash(wrong);
    world.start(wrong);
    world.flip_key(wrong, true);
    world.expect_repair(wrong, FOUND_MS + ELECTION_MS);
    world
}

/// The third server has lost its disk. The wrong one has to keep its own until the third votes again.
fn witness_without_vote(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |swarm| swarm.check_pause_ms = 100);
    let wrong = world.after_leader(seed % 2);
    let wiped = world.after_leader(2);
    world.crash(wiped);
    world.give_empty_disk(wiped, Completeness::New);
    world.flip_key(wrong, true);
    world.start(wiped);
    world.expect_repair(wrong, LIMIT_MS);
    world.expect_write(ELECTION_MS);
    world
}

/// Two or three servers fail their checks, as they would if the check were at fault.
fn failing_majority(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |_| ());
    let failing: Vec<Id> = (0..3).filter(|place| *place != seed % 4).map(|place| world.after_leader(place)).collect();
    failing.iter().for_each(|id| world.flip_key(*id, false));
    world.expect_no_election(World::expect_no_repair);
    assert!(failing.iter().all(|id| world.status_of(*id).is_corrupt), "AlarmTruth: a failed check is not reported");
    // Polls that reach no other server refute nothing.
    failing.iter().for_each(|id| world.isolate(*id));
    world.advance_by(6 * FOUND_MS * 1000);
    assert_eq!(world.wrong_count(), failing.len(), "Repair: a common failure is forgotten");
    world.heal();
    failing.into_iter().for_each(|id| world.crash(id));
    world
}

/// All servers fail their checks while each can poll only itself. They repair themselves in turn.
fn failures_without_leader(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |_| ());
    for id in world.ids() {
        world.isolate(id);
        world.flip_key(id, false);
    }
    for left in [2, 1, 0] {
        world.wait_for("the next repair", LIMIT_MS, |world| world.wrong_count() <= left);
        world.advance_by(ELECTION_MS * 1000);
        assert_eq!(world.wrong_count(), left, "Repair: servers restart together");
    }
    world.heal();
    world
}

/// The bit is wrong again right after the repair.
fn futile_repair(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |_| ());
    let wrong = world.after_leader(seed % 2);
    world.flip_key(wrong, false);
    world.expect_repair(wrong, FOUND_MS);
    world.flip_key(wrong, false);
    world.expect_no_repair();
    assert!(world.status_of(wrong).is_corrupt, "AlarmTruth: a failed check is not reported");
    world.crash(wrong);
    world
}

/// A single server has not noticed yet that a record is damaged. Unless a snapshot covers that record, the memory is
/// its only copy.
fn flip_with_damaged_files(seed: u64) -> World {
    let mut world = World::with_key(seed, 1, |_| ());
    let id = Id(0);
    let is_covered = seed % 2 == 1 && world.take_snapshot(id);
    let server = world.server(id);
    for segment in server.disk.paths().into_iter().filter(|path| path.ends_with(".qlog")) {
        server.disk.tamper(&segment, |content| {
            if let Some(at) = content.windows(KEY.len()).position(|bytes| bytes == KEY.as_bytes()) {
                content[at] ^= 1;
            }
        });
    }
    server.was_damaged = true;
    world.flip_key(id, false);
    if is_covered {
        world.expect_repair(id, FOUND_MS);
        return world;
    }
    world.expect_no_repair();
    assert!(world.status_of(id).is_corrupt, "AlarmTruth: a failed check is not reported");
    world.flip_key(id, false);
    world.wait_for("a sound reading", FOUND_MS, |world| !world.status_of(id).is_corrupt);
    world.server(id).flipped = None;
    assert!(world.take_snapshot(id));
    world
}

/// Twice, a bit is wrong during one reading only. That is the reading for a poll, which another server has caused.
fn unconfirmed_mismatch(seed: u64) -> World {
    let mut world = World::with_key(seed, 5, |swarm| swarm.check_pause_ms = LIMIT_MS);
    let [misread, slow] = [seed % 2, 2].map(|place| world.after_leader(place));
    for wrong in [3, 4].map(|place| world.after_leader(place)) {
        // The poll waits for this server, so the second reading cannot begin before the bit is right again.
        world.server(slow).paused_until_us = world.now_us + 200_000;
        world.flip_key(misread, false);
        world.flip_key(wrong, false);
        world.take_snapshot(wrong);
        world.advance_by(100_000);
        world.flip_key(misread, false);
        world.server(misread).flipped = None;
        world.expect_repair(wrong, REPAIR_MS);
        world.advance_by(1_000_000);
    }
    world
}

/// A member that was down, or has lost its disk, needs a record whose copy in the leader's memory is damaged.
fn flip_in_cached_record(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |swarm| swarm.network.encodes_messages = true);
    let [leader, absent] = [0, 1].map(|place| world.after_leader(place));
    world.crash(absent);
    if seed % 2 == 1 {
        world.give_empty_disk(absent, Completeness::New);
    }
    world.set(KEY, 20);
    world.flip_record(leader, 0);
    world.start(absent);
    world.wait_for("the return of a member", ELECTION_MS, |world| world.status_of(absent).serving);
    assert!(world.status_of(leader).damaged_record.is_some(), "AlarmTruth: a damaged record is not reported");
    world
}

/// For ten seconds, each connection of a follower to its leader breaks at once.
fn joins_that_fail(seed: u64) -> World {
    let mut world = World::with_key(seed, 3, |_| ());
    let [leader, follower] = [0, 1].map(|place| world.after_leader(place));
    let mut attempts = BTreeSet::new();
    for _ in 0..100_000 {
        for connection in world.network.connections_of(follower) {
            let (number, _) = split_connection_id(connection);
            if attempts.insert(number) {
                world.cut(number);
            }
        }
        world.advance_by(100);
    }
    assert!(attempts.len() < 15, "BoundedWork: {} attempts to join", attempts.len());
    let reported = world.status_of(follower).failed_joins.map(|failed| failed.leader);
    assert_eq!(reported, Some(leader.server_id()), "AlarmTruth: failed attempts to join are not reported");
    if seed % 2 == 1 {
        // The pause delays no election.
        world.crash(leader);
        world.expect_write(ELECTION_MS / 3);
    }
    world
}

/// A single server finds its only snapshot damaged, and has no space for another one.
fn damage_on_full_disk(seed: u64) -> World {
    let id = Id(0);
    let mut world = World::with_key(seed, 1, |swarm| swarm.check_pause_ms = 100);
    assert!(world.take_snapshot(id));
    world.set_capacity(id, 0);
    let server = world.server(id);
    server.was_damaged = true;
    for path in server.disk.paths() {
        if path.ends_with(".qsnap") {
            server.disk.tamper(&path, |content| content.truncate(content.len() / 2));
        } else if path.ends_with("reserve.tmp") {
            server.disk.remove(&path).unwrap();
        }
    }
    world.wait_for("the check of the files", LIMIT_MS, |world| world.count_of("damaged files found") > 0);
    world.advance_by(FOUND_MS * 1000);
    world.expect_backup(id);
    assert!(world.status_of(id).has_unrepaired_files, "AlarmTruth: a repair that has not happened counts as done");
    world.set_capacity(id, world.swarm.disk.capacity_bytes);
    world.wait_for("the repair", LIMIT_MS, |world| !world.status_of(id).has_unrepaired_files);
    world.crash(id);
    world
}

/// The failure of a seed, if it fails.
pub(super) fn failure(seed: u64) -> Option<String> {
    let count = SCENARIOS.len() as u64;
    let run = || SCENARIOS[(seed % count) as usize](seed / count).check_recovery();
    catch_unwind(run).err().map(|panic| failure_summary(&*panic))
}

#[test]
fn one_bad_server_costs_only_that_server() {
    let all = 0..SEEDS * (SCENARIOS.len() * report::scale()) as u64;
    let seeds = number_from_env("QUORATE_BAD_SERVER_SEED").map_or(all, |seed| seed..seed + 1);
    let describe = |seed| Some(format!("QUORATE_BAD_SERVER_SEED={seed}: {}", failure(seed)?));
    let failed: Vec<String> = seeds.filter_map(describe).collect();
    assert!(failed.is_empty(), "failed seeds:\n{}", failed.join("\n"));
}
