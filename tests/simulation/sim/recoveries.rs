//! Scripted runs in which an operator recovers one server, and that server meets the old members.
//!
//! NoRollback: after a real outage, old members that reach the recovered server serve no client until the operator has
//! chosen. Either choice ends with a serving ensemble that has all writes of the chosen side.
//!
//! QuickVote: without a recovery, a pause of one server does not delay an election.
//!
//! MajorityStays: after a recovery by mistake, the serving majority goes on, and the recovered server accepts no write.

use std::panic::catch_unwind;

use quorate_simulation::report;
use quorate_types::{Acl, CreateMode, LocalOp, Path, WriteOp};

use super::bad_servers::{ELECTION_MS, ORDERS};
use super::foreign_disks::ForeignDisk;
use super::quiescence::LIMIT_MS;
use super::races::call;
use super::server::Id;
use super::world::World;
use super::{failure_summary, number_from_env};

/// Each scenario gets its own seeds from 0 on, whose remainders choose its variant.
const SCENARIOS: &[fn(u64)] = &[
    old_members_return_at_any_time,
    all_start_together,
    old_members_without_id,
    second_recovery,
    old_members_were_cut_off,
    old_members_were_frozen,
    old_members_were_frozen_twice,
    old_members_were_frozen_in_turn,
    one_old_member_was_frozen,
    frozen_member_returns_before_a_partition_heals,
    frozen_member_returns_while_the_others_start,
    frozen_member_returns_with_the_recovered_one,
    pause_without_recovery,
    mistake_and_restarts,
    mistake_without_id,
    mistake_while_no_id_is_possible,
    mistake_during_election,
    mistake_that_a_member_has_missed,
    mistake_that_reaches_one_member,
];

/// Seeds for each scenario, which cover all variants. `QUORATE_TEST_SCALE` multiplies them.
const SEEDS: u64 = 12;

/// Longer than any wait of a server before it votes.
const SETTLE_US: u64 = 12_000_000;

/// The shortest pause that counts as an outage.
const OUTAGE_US: u64 = 3_100_000;

/// An ensemble of which one server is recovered, or will be.
struct Trial {
    world: World,
    recovered: Id,
    old: Vec<Id>,
    /// The znodes whose creation was acknowledged.
    written: Vec<String>,
}

impl Trial {
    fn new(seed: u64, voters: usize) -> Trial {
        let distance_us = [0, 0, 0, 0, 75_000][seed as usize % 5];
        let mut world = World::with_key(seed, voters, |swarm| swarm.network.distance_us = distance_us);
        let recovered = world.random_server();
        let old = world.ids().into_iter().filter(|id| *id != recovered).collect();
        let mut trial = Trial { world, recovered, old, written: Vec::new() };
        trial.expect_write(recovered);
        trial.world.advance_by(1_000_000);
        trial
    }

    /// Returns whether the write was acknowledged.
    fn write(&mut self, id: Id) -> bool {
        let name = format!("/written-{}", self.world.now_us);
        let path = Path::new(name.clone()).unwrap();
        let acl = Acl::OPEN.entries();
        let create = WriteOp::Create { path, data: None, acl, mode: CreateMode::Persistent, parents: false };
        let is_written = self.world.is_running(id) && matches!(call(&mut self.world, id, create), Some(Ok(_)));
        if is_written {
            self.written.push(name);
        }
        is_written
    }

    fn expect_write(&mut self, id: Id) {
        let until_us = self.world.now_us + SETTLE_US;
        while !self.write(id) {
            assert!(self.world.now_us < until_us, "Progress: {id:?} accepts no write: {:#?}", self.world.states());
            self.world.advance_by(100_000);
        }
    }

    /// Returns the old members of an ensemble of three.
    fn old_with_leader_last(&self) -> [Id; 2] {
        let mut old = [self.old[0], self.old[1]];
        old.sort_by_key(|id| self.world.leader() == Some(*id));
        old
    }

    fn pause_up_to(&mut self, us: u64) {
        let pause_us = self.world.rngs.faults.below(us);
        self.world.advance_by(pause_us);
    }

    fn freeze(&mut self, ids: &[Id], us: u64) {
        for id in ids {
            self.world.server(*id).paused_until_us = self.world.now_us + us;
        }
    }

    /// Keeps the announcement of the recovery out of the sockets of these servers.
    fn cut_off_from_recovered(&mut self, ids: &[Id]) {
        for id in ids {
            self.world.network.block_both_ways(*id, self.recovered);
        }
        self.world.check_all_links();
    }

    /// Lets the frozen old members continue. They reach the recovered server later than each other, but within their
    /// wait.
    fn thaw_before_recovered_is_reached(&mut self) {
        let thaw_us = self.old.iter().map(|id| self.world.servers[id.0].paused_until_us).max().unwrap();
        self.world.advance_by(thaw_us - self.world.now_us);
        self.pause_up_to(700_000);
        self.world.heal();
    }

    fn crash_all(&mut self) {
        for id in self.world.ids() {
            self.world.crash(id);
        }
    }

    fn drop_incarnation_ids(&mut self) {
        self.world.clients_paused = true;
        self.world.wait_for("a common state", LIMIT_MS, World::has_converged);
        self.crash_all();
        for id in self.world.ids() {
            self.world.drop_incarnation_id(id);
        }
    }

    fn recover_and_write(&mut self) {
        self.world.run_recover(self.recovered);
        self.world.start(self.recovered);
        self.expect_write(self.recovered);
    }

    /// The recovered server is stopped, and the others serve.
    fn recover_by_mistake(&mut self) {
        self.world.crash(self.recovered);
        self.expect_write(self.old[0]);
        self.world.advance_by(ELECTION_MS * 1000);
        self.world.run_recover(self.recovered);
    }

    fn start_old_members(&mut self) {
        for id in &self.old {
            self.world.start(*id);
        }
    }

    /// The old members elect no leader while they return, nor afterwards, and the recovered server goes on.
    fn expect_deferral(&mut self, bring_back: impl FnOnce(&mut Trial)) {
        let leaders = self.world.count_of("leaders established");
        bring_back(self);
        self.world.advance_by(SETTLE_US);
        assert_eq!(self.world.count_of("leaders established"), leaders, "NoRollback: the old members have a leader");
        assert_eq!(self.world.count_of("recoveries overruled"), 0, "NoRollback: the recovered server has halted");
        let states = self.world.states();
        for id in &self.old {
            let reason = self.world.status_of(*id).defers_to.map(|recovered| Id::of(recovered.server));
            assert_eq!(reason, Some(self.recovered), "AlarmTruth: {id:?} does not say why it waits: {states:#?}");
        }
        self.expect_write(self.recovered);
    }

    fn expect_overruling(&mut self) {
        let halts = self.world.count_of("recoveries overruled");
        let has_halted = self.world.advance_until(LIMIT_MS, |world| world.count_of("recoveries overruled") > halts);
        assert!(has_halted, "MajorityStays: the recovered server does not halt: {:#?}", self.world.states());
    }

    fn keep_old_data(mut self) {
        self.world.set_aside(self.recovered);
        if self.world.checker.knows_history {
            self.world.check_recovery();
        } else {
            self.expect_all_writes();
        }
    }

    /// The last old member finds a majority with the recovered data before its turn, and halts.
    fn keep_recovered_data(mut self) {
        self.world.checker.knows_history = false;
        self.world.server(self.recovered).foreign_disk = None;
        for id in &self.old {
            let last = self.world.status_of(*id).durable;
            self.world.server(*id).foreign_disk = Some(ForeignDisk::old_member(last));
        }
        for index in 0..self.world.clients.len() {
            self.world.disconnect_client(index);
        }
        let last = self.old.pop().expect("there are old members");
        for id in self.old.clone() {
            self.world.set_aside(id);
            self.pause_up_to(ELECTION_MS * 1000);
        }
        self.world.wait_for("the halt of an old member", LIMIT_MS, |world| world.count_of("old members halted") > 0);
        self.world.set_aside(last);
        self.expect_all_writes();
        // The others have become voters.
        self.world.advance_by(2 * SETTLE_US);
        self.world.crash(self.recovered);
        self.expect_write(last);
    }

    fn choose(mut self) {
        if self.world.rngs.faults.coin() { self.keep_old_data() } else { self.keep_recovered_data() }
    }

    fn expect_all_writes(&mut self) {
        for id in self.world.ids() {
            self.expect_write(id);
            let tree = self.world.servers[id.0].process.as_ref().expect("the server runs").replica.tree();
            for path in &self.written {
                assert!(tree.stat(path).is_some(), "AckedWrites: {id:?} lacks {path}");
            }
        }
    }
}

/// The recovered server may have lagged before the outage. Old members keep waiting while it restarts.
fn old_members_return_at_any_time(seed: u64) {
    let mut trial = Trial::new(seed, [3, 3, 5][seed as usize % 3]);
    trial.world.crash(trial.recovered);
    trial.world.advance_by(seed % 2 * ELECTION_MS * 1000);
    trial.crash_all();
    trial.recover_and_write();
    trial.expect_deferral(|trial| {
        for _ in 0..8 {
            let id = trial.old[trial.world.rngs.faults.below(trial.old.len() as u64) as usize];
            if trial.world.is_running(id) {
                trial.world.crash(id)
            } else {
                trial.world.start(id)
            }
            let limit_us = SETTLE_US >> trial.world.rngs.faults.below(12);
            trial.pause_up_to(limit_us);
        }
        trial.start_old_members();
    });
    trial.expect_deferral(|trial| {
        assert!(trial.world.take_snapshot(trial.recovered));
        trial.world.crash(trial.recovered);
        trial.world.advance_by(SETTLE_US);
        trial.world.start(trial.recovered);
    });
    trial.choose();
}

/// The power returns to all three hosts. In half of the runs, the recovered server has not run before.
fn all_start_together(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.crash_all();
    if seed / 6 % 2 == 1 {
        trial.recover_and_write();
        trial.world.crash(trial.recovered);
    } else {
        trial.world.run_recover(trial.recovered);
    }
    trial.expect_deferral(|trial| {
        let servers = [trial.recovered, trial.old[0], trial.old[1]];
        for place in ORDERS[seed as usize % 6] {
            trial.world.start(servers[place]);
            trial.pause_up_to(500_000);
        }
    });
    trial.choose();
}

fn old_members_without_id(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.drop_incarnation_ids();
    trial.recover_and_write();
    trial.expect_deferral(Trial::start_old_members);
    trial.keep_recovered_data();
}

fn second_recovery(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    for _ in 0..2 {
        trial.crash_all();
        trial.recover_and_write();
    }
    trial.expect_deferral(Trial::start_old_members);
    trial.choose();
}

/// The old members were never down, but each was alone. They reach the recovered server before they reach each other.
fn old_members_were_cut_off(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.world.crash(trial.recovered);
    trial.world.network.block_both_ways(trial.old[0], trial.old[1]);
    trial.world.check_all_links();
    trial.world.advance_by(SETTLE_US);
    trial.recover_and_write();
    trial.expect_deferral(|trial| trial.world.heal());
    let synced = call(&mut trial.world, trial.old[0], LocalOp::Sync);
    assert!(!matches!(synced, Some(Ok(_))), "NoRollback: an old member serves a linearizable read");
    trial.choose();
}

/// The old members continue where they had stopped, and believe that they still have a leader.
fn old_members_were_frozen(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.freeze(&trial.old.clone(), 2 * SETTLE_US);
    trial.world.advance_by(ELECTION_MS * 1000);
    trial.world.crash(trial.recovered);
    trial.recover_and_write();
    trial.expect_deferral(|trial| trial.world.advance_by(2 * SETTLE_US));
    trial.choose();
}

/// The second pause begins at any time after the first, so answers from before the recovery may wait in the sockets.
fn old_members_were_frozen_twice(seed: u64) {
    let mut trial = Trial::new(seed, [3, 3, 5][seed as usize % 3]);
    let old = trial.old.clone();
    trial.freeze(&old, OUTAGE_US);
    trial.world.advance_by(OUTAGE_US);
    let limit_us = 2_500_000 >> trial.world.rngs.faults.below(12);
    trial.pause_up_to(limit_us);
    trial.freeze(&old, 2 * SETTLE_US);
    trial.world.advance_by(ELECTION_MS * 1000);
    trial.world.crash(trial.recovered);
    trial.cut_off_from_recovered(&old);
    trial.recover_and_write();
    trial.expect_deferral(Trial::thaw_before_recovered_is_reached);
    trial.choose();
}

/// Both old members have found the port of the third server closed, before they were frozen and it was recovered.
fn old_members_were_frozen_in_turn(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.world.crash(trial.recovered);
    trial.world.advance_by(SETTLE_US);
    let [follower, leader] = trial.old_with_leader_last();
    trial.freeze(&[follower], 3 * SETTLE_US);
    trial.world.advance_by(SETTLE_US);
    trial.freeze(&[leader], 2 * SETTLE_US);
    trial.cut_off_from_recovered(&[follower, leader]);
    trial.recover_and_write();
    trial.expect_deferral(Trial::thaw_before_recovered_is_reached);
    trial.choose();
}

/// The other old member has run throughout, or starts just before the pause ends.
fn one_old_member_was_frozen(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    let [frozen, other] = [trial.old[0], trial.old[1]];
    let thaw_us = trial.world.now_us + 2 * SETTLE_US + trial.world.rngs.faults.below(SETTLE_US);
    trial.world.server(frozen).paused_until_us = thaw_us;
    trial.world.crash(trial.recovered);
    trial.cut_off_from_recovered(&[frozen]);
    if seed % 2 == 1 {
        trial.world.crash(other);
        trial.cut_off_from_recovered(&[other]);
    }
    trial.world.advance_by(SETTLE_US);
    trial.recover_and_write();
    trial.expect_deferral(|trial| {
        if !trial.world.is_running(other) {
            trial.world.advance_by(thaw_us - trial.world.now_us - 100_000);
            trial.world.start(other);
        }
        trial.thaw_before_recovered_is_reached();
    });
    trial.choose();
}

/// The other old member has run throughout, but could not hear of the recovery.
fn frozen_member_returns_before_a_partition_heals(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.world.crash(trial.recovered);
    trial.world.advance_by(seed % 2 * ELECTION_MS * 1000);
    trial.cut_off_from_recovered(&trial.old.clone());
    trial.world.advance_by(SETTLE_US);
    // A leader that returns takes its follower back without an election.
    let [follower, _] = trial.old_with_leader_last();
    trial.freeze(&[follower], 3 * SETTLE_US);
    trial.world.advance_by(SETTLE_US);
    trial.recover_and_write();
    trial.expect_deferral(Trial::thaw_before_recovered_is_reached);
    trial.choose();
}

/// The other old member has just started, and finds the port of the recovered server closed, which is about to start.
fn frozen_member_returns_while_the_others_start(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    let [frozen, other] = trial.old_with_leader_last();
    trial.freeze(&[frozen], SETTLE_US);
    trial.world.crash(other);
    trial.world.crash(trial.recovered);
    trial.world.run_recover(trial.recovered);
    trial.expect_deferral(|trial| {
        trial.world.advance_by(SETTLE_US - 300_000);
        trial.world.start(other);
        trial.pause_up_to(1_000_000);
        trial.world.start(trial.recovered);
    });
    trial.choose();
}

/// No old member has heard of the recovery, so the one that has run throughout vouches for it. Either side may win.
fn frozen_member_returns_with_the_recovered_one(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.freeze(&[trial.old[0]], SETTLE_US);
    trial.world.crash(trial.recovered);
    trial.world.run_recover(trial.recovered);
    trial.world.advance_by(SETTLE_US - 500_000);
    trial.pause_up_to(3_000_000);
    trial.world.start(trial.recovered);
    trial.world.advance_by(SETTLE_US);
    let serving = [trial.recovered, trial.old[0]].map(|id| trial.write(id));
    assert_ne!(serving[0], serving[1], "NoRollback: not exactly one side serves: {:#?}", trial.world.states());
}

/// A follower stops several times. Either the third server is down, or the leader crashes after the last pause.
fn pause_without_recovery(seed: u64) {
    let mut world = World::with_key(seed, 3, |swarm| swarm.network.distance_us = 0);
    world.expect_write(ELECTION_MS);
    world.advance_by(SETTLE_US);
    let leader = world.after_leader(0);
    let paused = world.after_leader(1);
    let third = world.after_leader(2);
    let is_one_down = seed % 2 == 1;
    if is_one_down {
        world.crash(third);
    }
    for _ in 0..=seed % 3 {
        world.advance_by(200_000);
        let pause_us = OUTAGE_US + world.rngs.faults.below(SETTLE_US);
        world.server(paused).paused_until_us = world.now_us + pause_us;
        world.advance_by(pause_us);
    }
    if !is_one_down {
        world.advance_by(200_000);
        world.crash(leader);
    }
    let began_us = world.now_us;
    world.expect_write(ELECTION_MS);
    let outage_us = world.now_us - began_us;
    assert!(outage_us < 1_000_000, "QuickVote: no write for {outage_us} µs");
}

/// The decision outlasts a restart of all servers in each order, from the log or from a snapshot.
fn mistake_and_restarts(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.recover_by_mistake();
    trial.world.start(trial.recovered);
    assert!(!trial.write(trial.recovered), "MajorityStays: the recovered server accepts a write");
    trial.expect_overruling();
    trial.world.expect_write(ELECTION_MS);
    if seed / 6 % 2 == 1 {
        for id in &trial.old {
            assert!(trial.world.take_snapshot(*id));
        }
    }
    trial.crash_all();
    let servers = [trial.recovered, trial.old[0], trial.old[1]];
    for place in ORDERS[seed as usize % 6] {
        trial.world.start(servers[place]);
        trial.pause_up_to(ELECTION_MS * 1000);
    }
    trial.expect_write(trial.old[0]);
    trial.expect_overruling();
    trial.keep_old_data();
}

/// The majority needs an id to record its decision, although the recovered server never connects.
fn mistake_without_id(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.drop_incarnation_ids();
    trial.world.checker.knows_history = false;
    trial.start_old_members();
    trial.recover_by_mistake();
    trial.world.start(trial.recovered);
    trial.expect_overruling();
    trial.world.advance_by(ELECTION_MS * 1000);
    trial.crash_all();
    trial.world.start(trial.recovered);
    trial.start_old_members();
    trial.expect_write(trial.old[0]);
    trial.keep_old_data();
}

/// A history gets no id while a member is down. Its members then remind each other while they restart in turn.
fn mistake_while_no_id_is_possible(seed: u64) {
    let mut trial = Trial::new(seed, 5);
    trial.drop_incarnation_ids();
    trial.world.checker.knows_history = false;
    trial.old.pop();
    trial.start_old_members();
    trial.recover_by_mistake();
    trial.world.start(trial.recovered);
    trial.expect_overruling();
    for id in trial.old.clone() {
        trial.world.advance_by(1_000_000);
        trial.world.crash(id);
        trial.world.start(id);
        trial.expect_write(id);
        trial.expect_overruling();
    }
}

/// The recovered server starts just when the others have lost their leader.
fn mistake_during_election(seed: u64) {
    let mut trial = Trial::new(seed, 5);
    trial.recover_by_mistake();
    let leader = trial.world.after_leader(0);
    trial.world.crash(leader);
    trial.pause_up_to(20_000);
    trial.world.start(trial.recovered);
    trial.expect_overruling();
    trial.world.expect_write(ELECTION_MS);
    trial.keep_old_data();
}

/// A later quorum needs a member that was down when the others overruled the recovery.
fn mistake_that_a_member_has_missed(seed: u64) {
    let mut trial = Trial::new(seed, 5);
    let absent = trial.old[3];
    trial.world.crash(absent);
    trial.recover_by_mistake();
    trial.world.start(trial.recovered);
    trial.expect_overruling();
    trial.world.expect_write(ELECTION_MS);
    trial.crash_all();
    for id in [trial.recovered, absent, trial.old[0], trial.old[1]] {
        trial.world.start(id);
        trial.world.advance_by(1_000_000);
    }
    trial.expect_write(absent);
    trial.keep_old_data();
}

/// The word of the leader alone makes the recovered server halt. That of a follower makes it wait.
fn mistake_that_reaches_one_member(seed: u64) {
    let mut trial = Trial::new(seed, 3);
    trial.recover_by_mistake();
    let unreached = trial.old[seed as usize % 2];
    let reaches_leader = trial.world.leader() != Some(unreached);
    trial.world.network.block_both_ways(trial.recovered, unreached);
    trial.world.start(trial.recovered);
    trial.world.advance_by(SETTLE_US);
    assert!(!trial.write(trial.recovered), "MajorityStays: the recovered server accepts a write");
    trial.world.expect_write(ELECTION_MS);
    if !reaches_leader {
        trial.world.heal();
    }
    trial.expect_overruling();
    trial.keep_old_data();
}

/// The failure of a seed, if it fails.
pub(super) fn failure(seed: u64) -> Option<String> {
    let count = SCENARIOS.len() as u64;
    let run = || SCENARIOS[(seed % count) as usize](seed / count);
    catch_unwind(run).err().map(|panic| failure_summary(&*panic))
}

#[test]
fn recovery_is_neither_rolled_back_nor_stops_a_majority() {
    let all = 0..SEEDS * (SCENARIOS.len() * report::scale()) as u64;
    let seeds = number_from_env("QUORATE_RECOVERY_SEED").map_or(all, |seed| seed..seed + 1);
    let describe = |seed| Some(format!("QUORATE_RECOVERY_SEED={seed}: {}", failure(seed)?));
    let failed: Vec<String> = seeds.filter_map(describe).collect();
    assert!(failed.is_empty(), "failed seeds:\n{}", failed.join("\n"));
}
